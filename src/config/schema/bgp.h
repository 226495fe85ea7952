/* The BGP settings that the tables of `address` and `anycast` resources share. */
#pragma once

#include "config/schema/schema.h"

extern const char *const config_bgp_daemons[]; /* Indexed by enum bgp_daemon_kind; NULL-terminated. */
extern const struct value_type type_bgp_sessions, type_bgp_daemon;

#define BGP_DAEMON_WORDS(section, offset_of_bgp)                                                             \
        {section,                                                                                            \
         "bgp-socket",                                                                                       \
         &type_path,                                                                                         \
         .offset = (offset_of_bgp) + offsetof(struct config_bgp, socket),                                    \
         .most = sizeof(((struct config_bgp *)0)->socket),                                                   \
         .fallback = "",                                                                                     \
         .at_first = "",                                                                                     \
         .help = "control socket of the routing daemon; default: that of its package"},                      \
        {                                                                                                    \
                section, "bgp-sessions", &type_bgp_sessions,                                                 \
                        .list = true, .offset = (offset_of_bgp) + offsetof(struct config_bgp, sessions),     \
                        .fallback = "", .at_first = "",                                                      \
                        .help = "BGP sessions through which clients reach the address; default: all"         \
        }
