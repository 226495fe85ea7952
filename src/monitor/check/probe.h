/* The interface that every check type implements in haven-checker. A probe is one execution of a check.
 *
 * A probe is started with `start`. It ends by calling its callback once from the event loop, never from
 * within `start`. Alternatively it is aborted with `abort`, and reports how far it got. A probe has no timer
 * of its own, because the runner aborts it at the timeout. An idle check needs no memory besides its
 * definition; everything else is allocated per probe.
 *
 * Check types that need an external library are in shared objects. An object is loaded with the first check
 * that needs it (runner/type_registry.c), so that other nodes do not load the library. */
#pragma once

#include "config/check.h"
#include "monitor/check/reason.h"
#include "monitor/check/runner/poller.h"

#include <uv.h>

/* The resources of haven-checker that probes can use. */
struct probe_context {
        uv_loop_t *loop;
        struct poller *poller; /* Polls short-lived sockets on `loop`. */
        int icmp4, icmp6;      /* Sockets opened before privileges were dropped, or a negative errno. */
        int command_host_fd;   /* Socket to haven-commands (runner/command_host.h), or a negative errno. */
        const char *directory; /* Contains haven-checker, its shared objects and haven-look. */
        /* This haven-checker runs the command checks that have a `user` setting (CHECKER_AS_USERS_OPTION). */
        bool as_users;
};

/* The result of a probe. */
struct probe_result {
        enum probe_reason reason;
        int detail; /* Its meaning depends on `reason`; 0 if unused. */
        /* Details for the operator, or empty. Set with probe_set_message(). */
        char message[PROBE_MESSAGE_SIZE];
        /* When a passive (`trap`) check last received a result, or zero. `detail` has its status. */
        instant trap_at;
        /* The probe has no result, because the built-in implementation of the check type cannot handle the
         * response. The implementation in the shared object (libcurl, for `http`) must repeat this probe and
         * perform all later ones. */
        bool needs_plugin;
        bool announces_maintenance; /* The failure is a response that asks clients to come back later. */
};

/* Formats the details of a result. The arguments may be untrusted, because the text is sanitized with
 * text_sanitize() and truncated. */
void probe_set_message(struct probe_result *result, const char *format, ...)
        __attribute__((format(printf, 2, 3)));

typedef void probe_done_fn(void *user, const struct probe_result *result);

struct probe; /* Defined separately by each check type. */

struct probe_ops {
        /* Returns true if this implementation supports the check. Some check types have two implementations:
         * a small built-in one, and a complete one in a shared object. The complete one is used if this
         * function returns false. If the pointer is NULL, all checks are supported. */
        bool (*supports)(const struct config_check *check);
        /* Creates the state that all checks of the type share, when the first one runs. `open` and `close`
         * may be NULL. */
        int (*open)(const struct probe_context *probe_context, void **ret_shared);
        void (*close)(void *shared); /* Called after the last probe has ended. */

        /* Starts a probe. `check` outlives the probe, and the probe is invalid once `on_done` is called.
         * Returns 0, or a negative errno if the probe could not be started; `on_done` is then not called. */
        int (*start)(void *shared, const struct probe_context *probe_context,
                     const struct config_check *check, probe_done_fn *on_done, void *user,
                     struct probe **ret_probe);
        /* Aborts and frees the probe without calling `on_done`. This is called when the probe times out or
         * the check is stopped. Stores in `ret_ending` the result to report for a timeout, which usually says
         * what the probe was still waiting for. The caller has zeroed `ret_ending`. */
        void (*abort)(struct probe *probe, struct probe_result *ret_ending);
        /* Returns true if the probe is still connecting, so that another address of the host can be tried
         * instead. NULL if the type does not support this. */
        bool (*is_connecting)(const struct probe *probe);
        /* For a passive (`trap`) check, restores the last result that it received before this process
         * started. `past` holds that result. NULL for all other check types. */
        void (*restore)(void *shared, const struct config_check *check, const struct probe_result *past);
        /* Frees whatever the type has kept from earlier probes of a check that is being removed. May be
         * NULL. */
        void (*remove_check)(void *shared, const struct config_check *check);
        bool runs_alone; /* A check must not have two probes at once. */
};

/* Starts a non-blocking TCP connection, from `source` unless its family is 0. The socket becomes writable
 * when the attempt has succeeded or failed. Returns the socket or a negative errno. */
[[nodiscard]] int probe_connect(const struct ip *ip, uint16_t port, const struct ip *source);
/* Stores the result of a probe that could not connect to a Unix socket. `error` is a positive errno. */
void probe_set_unix_error(struct probe_result *result, int error);

/* Marks the struct probe_ops of a check type in a shared object. */
#define PROBE_EXPORT __attribute__((visibility("default")))

/* Finds the implementation for a check, and loads its shared object from `object_dir` if necessary. Returns
 * 0, or logs the cause and returns a negative errno. */
[[nodiscard]] int probe_find_ops(const struct config_check *check, const char *object_dir,
                                 const struct probe_ops **ret_ops);
/* Like probe_find_ops(), but skips the built-in implementation of the check type and returns the one in the
 * shared object. Used when the built-in implementation has given up on a check (`needs_plugin` in struct
 * probe_result). */
int probe_find_plugin_ops(const struct config_check *check, const char *object_dir,
                          const struct probe_ops **ret_ops);
