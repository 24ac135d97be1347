// Loads libnftables at run time.
#include "packet_rules.h"

#include <dirent.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <linux/netlink.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

static struct {
  struct clinux_packet_rules *(*begin)(uint32_t flags);
  int (*buffer_errors)(struct clinux_packet_rules *);
  int (*unbuffer_errors)(struct clinux_packet_rules *);
  const char *(*errors)(struct clinux_packet_rules *);
  void (*set_dry_run)(struct clinux_packet_rules *, bool);
  int (*run)(struct clinux_packet_rules *, const char *script);
} library;

static bool is_available;
static pthread_mutex_t loading = PTHREAD_MUTEX_INITIALIZER;

static void find(void *handle, const char *name, void *function) {
  void *found = dlsym(handle, name);
  // POSIX guarantees that pointers to functions and to data have the same size here, but C has no cast between them.
  memcpy(function, &found, sizeof found);
  if (!found) is_available = false;
}

static void load(void) {
  void *handle = dlopen("libnftables.so.1", RTLD_NOW | RTLD_LOCAL);
  if (!handle) return;
  is_available = true;
  find(handle, "nft_ctx_new", &library.begin);
  find(handle, "nft_ctx_buffer_error", &library.buffer_errors);
  find(handle, "nft_ctx_unbuffer_error", &library.unbuffer_errors);
  find(handle, "nft_ctx_get_error_buffer", &library.errors);
  find(handle, "nft_ctx_set_dry_run", &library.set_dry_run);
  find(handle, "nft_run_cmd_from_buffer", &library.run);
}

static bool is_packet_filter_socket(int descriptor) {
  int domain = 0, protocol = 0;
  socklen_t size = sizeof domain;
  if (getsockopt(descriptor, SOL_SOCKET, SO_DOMAIN, &domain, &size) != 0 || domain != AF_NETLINK) return false;
  size = sizeof protocol;
  return getsockopt(descriptor, SOL_SOCKET, SO_PROTOCOL, &protocol, &size) == 0 && protocol == NETLINK_NETFILTER;
}

// libnftables does not set close-on-exec on its socket. Programs that this process starts, or a new vipd that replaces
// it, would inherit the socket and keep the rules alive.
static void close_on_exec(void) {
  DIR *descriptors = opendir("/proc/self/fd");
  if (!descriptors) return;
  for (struct dirent *each; (each = readdir(descriptors));) {
    int descriptor = atoi(each->d_name);
    if (is_packet_filter_socket(descriptor)) fcntl(descriptor, F_SETFD, FD_CLOEXEC);
  }
  closedir(descriptors);
}

struct clinux_packet_rules *clinux_packet_rules_open(void) {
  pthread_mutex_lock(&loading);
  if (!is_available) load();
  struct clinux_packet_rules *rules = is_available ? library.begin(0) : NULL;
  pthread_mutex_unlock(&loading);
  if (rules) close_on_exec();
  return rules;
}

const char *clinux_packet_rules_change(struct clinux_packet_rules *rules, const char *script, bool is_dry_run) {
  library.set_dry_run(rules, is_dry_run);
  // A new buffer, because the old one still contains the errors of earlier scripts.
  library.unbuffer_errors(rules);
  library.buffer_errors(rules);
  if (library.run(rules, script) == 0) return NULL;
  const char *words = library.errors(rules);
  return words ? words : "";
}
