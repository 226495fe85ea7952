/* The functions of libsystemd.so.0 that haven uses. They are loaded on demand, because haven also runs on
 * machines without systemd. */
#pragma once

#include <systemd/sd-bus.h>

/* The environment variable that selects another address instead of the system bus. */
#define SYSTEMD_BUS_VARIABLE "HAVEN_SYSTEMD_BUS"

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
        X(sd_bus_path_encode)                                                                                \
        X(sd_bus_call_method)                                                                                \
        X(sd_bus_call_method_async)                                                                          \
        X(sd_bus_message_read)                                                                               \
        X(sd_bus_message_read_basic)                                                                         \
        X(sd_bus_message_peek_type)                                                                          \
        X(sd_bus_message_unref)                                                                              \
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

/* Loads the library, unless `lib` already has it. Returns 0 or a negative errno. */
[[nodiscard]] int libsystemd_load(struct libsystemd *lib);
/* Returns true if systemd is running or a bus address is configured. */
bool libsystemd_has_manager(void);
/* Connects to systemd without a broker, which only root can do. Returns 0 or a negative errno. */
[[nodiscard]] int libsystemd_open_private_socket(const struct libsystemd *lib, sd_bus **ret_bus);
/* Connects to systemd over the system bus or, if there is none, its private socket. Returns 0 or a negative
 * errno. */
[[nodiscard]] int libsystemd_open_bus(const struct libsystemd *lib, sd_bus **ret_bus);
