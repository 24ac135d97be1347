// Reads the state of links with ioctl and rtnetlink. Both use the caller's network namespace, which a mounted sysfs
// might not.
#define _GNU_SOURCE
#include "links.h"

#include <errno.h>
#include <linux/filter.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>
#include <net/if.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

enum clinux_link_state clinux_link_state(const char *name) {
  struct ifreq request = {0};
  if (strlen(name) >= sizeof request.ifr_name) return CLINUX_LINK_MISSING;
  strcpy(request.ifr_name, name);
  int descriptor = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (descriptor < 0 && errno == EAFNOSUPPORT) descriptor = socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (descriptor < 0) return CLINUX_LINK_MISSING;
  int result = ioctl(descriptor, SIOCGIFFLAGS, &request);
  close(descriptor);
  if (result < 0) return CLINUX_LINK_MISSING;
  if (!(request.ifr_flags & IFF_UP)) return CLINUX_LINK_DOWN;
  return request.ifr_flags & IFF_RUNNING ? CLINUX_LINK_RUNNING : CLINUX_LINK_WITHOUT_CARRIER;
}

static int watch(int service, unsigned mask) {
  int descriptor = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, service);
  if (descriptor < 0) return -1;
  struct sockaddr_nl groups = {.nl_family = AF_NETLINK, .nl_groups = mask};
  if (bind(descriptor, (struct sockaddr *)&groups, sizeof groups) == 0) return descriptor;
  int error = errno;
  close(descriptor);
  errno = error;
  return -1;
}

int clinux_watch_links(void) { return watch(NETLINK_ROUTE, RTMGRP_LINK); }

int clinux_watch_listeners(unsigned short port) {
  int descriptor = watch(NETLINK_SOCK_DIAG, 1 << (SKNLGRP_INET_TCP_DESTROY - 1) | 1 << (SKNLGRP_INET6_TCP_DESTROY - 1));
  if (descriptor < 0) return -1;
  // The local port, and the remote one, which is 0 for a listener.
  struct sock_filter steps[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, NLMSG_HDRLEN + offsetof(struct inet_diag_msg, id.idiag_sport)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, (unsigned)port << 16, 0, 1),
      // The whole message. All subscribers share one copy, so a shorter length would trim it for the others too.
      BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
      BPF_STMT(BPF_RET | BPF_K, 0),
  };
  struct sock_fprog filter = {.len = sizeof steps / sizeof *steps, .filter = steps};
  if (setsockopt(descriptor, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof filter) == 0) return descriptor;
  close(descriptor);
  return -1;
}
