// libnl's headers, and the kernel's definitions for routing and connection tracking over netlink.
#pragma once
#include <linux/fib_rules.h>
#include <linux/if_addr.h>
#include <linux/if_link.h>
#include <linux/ip.h>
#include <linux/neighbour.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter/nf_conntrack_tcp.h>
#include <linux/netfilter/nfnetlink_conntrack.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <netlink/errno.h>
#include <netlink/netlink.h>
#include <netlink/route/addr.h>
#include <netlink/route/link.h>

// The kernel's header makes each multicast group an enumerator and a macro of the same name, and Swift then imports
// neither.
static const int clibnl_group_link = RTNLGRP_LINK;
static const int clibnl_group_ipv4_address = RTNLGRP_IPV4_IFADDR;
static const int clibnl_group_ipv6_address = RTNLGRP_IPV6_IFADDR;
static const int clibnl_group_ipv4_route = RTNLGRP_IPV4_ROUTE;
static const int clibnl_group_ipv6_route = RTNLGRP_IPV6_ROUTE;
static const int clibnl_group_ipv4_rule = RTNLGRP_IPV4_RULE;
static const int clibnl_group_ipv6_rule = RTNLGRP_IPV6_RULE;
static const int clibnl_group_conntrack_update = NFNLGRP_CONNTRACK_UPDATE;
static const int clibnl_group_conntrack_destroy = NFNLGRP_CONNTRACK_DESTROY;
