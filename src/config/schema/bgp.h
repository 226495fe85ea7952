/* The BGP settings that the tables of `address` and `anycast` resources share. */
#pragma once

#include "config/schema/schema.h"

extern const char *const config_bgp_daemons[]; /* Indexed by enum bgp_daemon_type; NULL-terminated. */
extern const struct value_type type_bgp_sessions, type_bgp_daemon;

#define BGP_DAEMON_WORDS(section, offset_of_bgp)                                                             \
        {section,                                                                                            \
         "bgp-socket",                                                                                       \
         &value_type_path,                                                                                   \
         .offset = (offset_of_bgp) + offsetof(struct config_bgp, socket),                                    \
         .max = sizeof(((struct config_bgp *)0)->socket),                                                    \
         .default_value = "",                                                                                \
         .original_default = "",                                                                             \
         .help = "control socket of the routing daemon; default: that of its package"},                      \
                {section,                                                                                    \
                 "bgp-sessions",                                                                             \
                 &type_bgp_sessions,                                                                         \
                 .is_list = true,                                                                            \
                 .offset = (offset_of_bgp) + offsetof(struct config_bgp, sessions),                          \
                 .default_value = "",                                                                        \
                 .original_default = "",                                                                     \
                 .help = "BGP sessions through which clients reach the address; default: all"}
