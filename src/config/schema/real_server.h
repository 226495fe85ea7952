/* Macros for the rows that several sections of a director share. Included only by the table in schema.c. */
#pragma once

#define SERVER_WORDS(section)                                                                                \
        {section,                                                                                            \
         "forward",                                                                                          \
         &type_choice,                                                                                       \
         .choices = forwards,                                                                                \
         .offset = REAL(forward),                                                                            \
         .fallback = "masq",                                                                                 \
         .help = "packet forwarding method"},                                                                \
                {section,                                                                                    \
                 "tunnel",                                                                                   \
                 &type_choice,                                                                               \
                 .choices = tunnels,                                                                         \
                 .offset = REAL(tunnel),                                                                     \
                 .fallback = "ipip",                                                                         \
                 .help = "encapsulation for forward = tunnel"},                                              \
                {section,    "tunnel-port", &type_int,       .offset = REAL(tunnel_port),                    \
                 .least = 0, .most = 65535, .fallback = "0", .help = "UDP port of a gue tunnel"},            \
                {section,                                                                                    \
                 "tunnel-checksum",                                                                          \
                 &type_choice,                                                                               \
                 .choices = tunnel_checksums,                                                                \
                 .offset = REAL(checksum),                                                                   \
                 .fallback = "none",                                                                         \
                 .help = "checksum mode of gue and gre tunnels"},                                            \
                {section,    "weight",      &type_int,       .offset = REAL(weight),                         \
                 .least = 0, .most = 65535, .fallback = "1", .help = "share of the new connections"},        \
                {section,         "connections",                                                             \
                 &type_int,       .offset = REAL(upper),                                                     \
                 .least = 0,      .most = 1000000000,                                                        \
                 .fallback = "0", .help = "upper connection threshold; 0 is unlimited"},                     \
        {                                                                                                    \
                section, "connections-again", &type_int,                                                     \
                        .offset = REAL(lower), .least = 0, .most = 1000000000, .fallback = "0",              \
                        .help = "lower connection threshold; 0 is three quarters of the upper one"           \
        }
#define HOOK_WORD(section, word, at, text)                                                                   \
        {                                                                                                    \
                section, word, &type_command, .offset = (at), .fallback = "", .at_first = "", .help = (text) \
        }
#define HOOK_WORDS(section, at, subject)                                                                     \
        HOOK_WORD(section, "on-up", (at) + offsetof(struct config_hooks, on_up),                             \
                  "command to run when the " subject " recovers"),                                           \
                HOOK_WORD(section, "on-down", (at) + offsetof(struct config_hooks, on_down),                 \
                          "command to run when the " subject " goes down")
