/* The functions of libsystemd.so.0 that haven uses. resource/types/service/systemd_bus.c loads them with
 * dlopen() when they are first needed. */
#pragma once

#include <systemd/sd-bus.h>

#define LIBSYSTEMD_SYMBOLS(X)                                                                                \
        X(sd_bus_new)                                                                                        \
        X(sd_bus_open_system)                                                                                \
        X(sd_bus_set_address)                                                                                \
        X(sd_bus_set_bus_client)                                                                             \
        X(sd_bus_start)                                                                                      \
        X(sd_bus_close_unref)                                                                                \
        X(sd_bus_get_fd)                                                                                     \
        X(sd_bus_get_events)                                                                                 \
        X(sd_bus_get_timeout)                                                                                \
        X(sd_bus_process)                                                                                    \
        X(sd_bus_add_match_async)                                                                            \
        X(sd_bus_match_signal_async)                                                                         \
        X(sd_bus_call_method_async)                                                                          \
        X(sd_bus_message_read)                                                                               \
        X(sd_bus_message_skip)                                                                               \
        X(sd_bus_message_enter_container)                                                                    \
        X(sd_bus_message_exit_container)                                                                     \
        X(sd_bus_message_at_end)                                                                             \
        X(sd_bus_message_get_error)                                                                          \
        X(sd_bus_slot_unref)

struct libsystemd {
        void *handle;
/* NOLINTNEXTLINE(bugprone-macro-parentheses): it declares; a name in parentheses would be none */
#define X(name) typeof(name) *name;
        LIBSYSTEMD_SYMBOLS(X)
#undef X
};
