// Releases memory that only the dynamic loader needs. process.h describes the function.
#define _GNU_SOURCE
#include "include/process.h"

#include <link.h>
#include <sys/mman.h>
#include <unistd.h>

/// Unmaps the whole pages of a table, but only in a read-only segment: the file then still has their contents.
static void release_table(const struct dl_phdr_info *object, ElfW(Addr) start, size_t size) {
  ElfW(Addr) page = (ElfW(Addr))getpagesize();
  ElfW(Addr) first = (start + page - 1) / page * page;
  ElfW(Addr) end = (start + size) / page * page;
  for (int index = 0; index < object->dlpi_phnum; index++) {
    const ElfW(Phdr) *segment = &object->dlpi_phdr[index];
    if (segment->p_type != PT_LOAD || segment->p_flags & PF_W) continue;
    ElfW(Addr) base = object->dlpi_addr + segment->p_vaddr;
    if (base <= first && first < end && end <= base + segment->p_filesz) madvise((void *)first, end - first, MADV_DONTNEED);
  }
}

static int release_relocations(struct dl_phdr_info *object, size_t object_size, void *context) {
  for (int index = 0; index < object->dlpi_phnum; index++) {
    const ElfW(Phdr) *segment = &object->dlpi_phdr[index];
    if (segment->p_type != PT_DYNAMIC) continue;
    ElfW(Addr) start = 0;
    size_t size = 0;
    for (const ElfW(Dyn) *entry = (void *)(object->dlpi_addr + segment->p_vaddr); entry->d_tag != DT_NULL; entry++) {
      if (entry->d_tag == DT_RELA) start = entry->d_un.d_ptr;
      if (entry->d_tag == DT_RELASZ) size = entry->d_un.d_val;
    }
    release_table(object, start, size);
  }
  return 0;
}

void clinux_release_relocations(void) { dl_iterate_phdr(release_relocations, NULL); }
