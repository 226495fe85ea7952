/* Macros for the rows that several sections of a director share. Included only by the table in schema.c. */
#pragma once

#define REAL_SERVER_SETTINGS(section)                                                                        \
        {section,                                                                                            \
         "forward",                                                                                          \
         &value_type_choice,                                                                                 \
         .choices = forward_methods,                                                                         \
         .offset = REAL_SERVER_OFFSET(forward),                                                              \
         .default_value = "masq",                                                                            \
         .help = "packet forwarding method"},                                                                \
                {section,                                                                                    \
                 "tunnel",                                                                                   \
                 &value_type_choice,                                                                         \
                 .choices = tunnel_types,                                                                    \
                 .offset = REAL_SERVER_OFFSET(tunnel),                                                       \
                 .default_value = "ipip",                                                                    \
                 .help = "encapsulation for forward = tunnel"},                                              \
                {section,  "tunnel-port", &value_type_int,      .offset = REAL_SERVER_OFFSET(tunnel_port),   \
                 .min = 0, .max = 65535,  .default_value = "0", .help = "UDP port of a gue tunnel"},         \
                {section,                                                                                    \
                 "tunnel-checksum",                                                                          \
                 &value_type_choice,                                                                         \
                 .choices = tunnel_checksums,                                                                \
                 .offset = REAL_SERVER_OFFSET(checksum),                                                     \
                 .default_value = "none",                                                                    \
                 .help = "checksum mode of gue and gre tunnels"},                                            \
                {section,  "weight",     &value_type_int,      .offset = REAL_SERVER_OFFSET(weight),         \
                 .min = 0, .max = 65535, .default_value = "1", .help = "share of the new connections"},      \
                {section,                                                                                    \
                 "connections",                                                                              \
                 &value_type_int,                                                                            \
                 .offset = REAL_SERVER_OFFSET(upper_threshold),                                              \
                 .min = 0,                                                                                   \
                 .max = 1000000000,                                                                          \
                 .default_value = "0",                                                                       \
                 .help = "upper connection threshold; 0 is unlimited"},                                      \
        {                                                                                                    \
                section, "connections-again", &value_type_int,                                               \
                        .offset = REAL_SERVER_OFFSET(lower_threshold), .min = 0, .max = 1000000000,          \
                        .default_value = "0",                                                                \
                        .help = "lower connection threshold; 0 is three quarters of the upper one"           \
        }
#define HOOK_SETTING(section, word, at, text)                                                                \
        {                                                                                                    \
                section, word, &value_type_command, .offset = (at), .default_value = "",                     \
                                                    .original_default = "", .help = (text)                   \
        }
#define HOOK_SETTINGS(section, at, subject)                                                                  \
        HOOK_SETTING(section, "on-up", (at) + offsetof(struct config_hooks, on_up),                          \
                     "command to run when the " subject " recovers"),                                        \
                HOOK_SETTING(section, "on-down", (at) + offsetof(struct config_hooks, on_down),              \
                             "command to run when the " subject " goes down")
