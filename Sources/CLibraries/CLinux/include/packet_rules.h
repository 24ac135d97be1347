// Changes the kernel's packet filter with libnftables. vipd is not linked to the library, so that it also runs without
// it.
#pragma once

#include <stdbool.h>

/// A session, which lasts as long as the program. Tables that it creates with `flags owner` end with it, even in a
/// crash.
struct clinux_packet_rules;

/// Loads libnftables, and opens a session. Returns NULL if the library cannot be loaded. The next call tries again.
struct clinux_packet_rules *clinux_packet_rules_open(void);

/// Performs a script in nft's language, completely or not at all. Returns NULL, or an error message that is valid until
/// the next call. In a dry run, the kernel checks everything and changes nothing.
const char *clinux_packet_rules_change(struct clinux_packet_rules *rules, const char *script, bool is_dry_run);
