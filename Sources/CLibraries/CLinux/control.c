// The credentials of a Unix socket's peer, and descriptors as messages. control.h describes the functions.
#define _GNU_SOURCE
#include "control.h"

#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include <errno.h>

pid_t clinux_peer_process(int descriptor) {
  struct ucred credentials = {0};
  socklen_t size = sizeof credentials;
  if (getsockopt(descriptor, SOL_SOCKET, SO_PEERCRED, &credentials, &size) != 0) return 0;
  return credentials.pid;
}

int clinux_peer_identity(int descriptor, uid_t *user, gid_t *group, gid_t *groups, int capacity) {
  struct ucred credentials = {0};
  socklen_t size = sizeof credentials;
  if (getsockopt(descriptor, SOL_SOCKET, SO_PEERCRED, &credentials, &size) != 0) return -1;
  *user = credentials.uid;
  *group = credentials.gid;
  size = (socklen_t)(sizeof(gid_t) * (size_t)capacity);
  if (getsockopt(descriptor, SOL_SOCKET, SO_PEERGROUPS, groups, &size) != 0) return -1;
  return (int)(size / sizeof(gid_t));
}

union rights {
  struct cmsghdr header;
  char bytes[CMSG_SPACE(sizeof(int))];
};

void clinux_send_descriptor(int socket, unsigned char byte, int descriptor) {
  union rights rights = {.header = {.cmsg_len = CMSG_LEN(sizeof(int)), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS}};
  memcpy(CMSG_DATA(&rights.header), &descriptor, sizeof descriptor);
  struct msghdr message = {.msg_iov = &(struct iovec){&byte, 1}, .msg_iovlen = 1, .msg_control = &rights, .msg_controllen = sizeof rights};
  sendmsg(socket, &message, MSG_DONTWAIT | MSG_NOSIGNAL);
}

int clinux_receive_descriptor(int socket, unsigned char *byte) {
  union rights rights = {0};
  struct msghdr message = {.msg_iov = &(struct iovec){byte, 1}, .msg_iovlen = 1, .msg_control = &rights, .msg_controllen = sizeof rights};
  if (TEMP_FAILURE_RETRY(recvmsg(socket, &message, MSG_CMSG_CLOEXEC)) != 1) return -1;
  if (rights.header.cmsg_type != SCM_RIGHTS || rights.header.cmsg_len != CMSG_LEN(sizeof(int))) return -1;
  int descriptor;
  memcpy(&descriptor, CMSG_DATA(&rights.header), sizeof descriptor);
  return descriptor;
}
