/* haven-core's interface to the health checks: it starts and stops checks and receives their results.
 *
 * The checks run in a separate process, haven-checker, which is started with the first check and stopped
 * after the last. If that process exits or sends nothing for 20 s, every check becomes unknown (never down),
 * and the process is restarted with an increasing delay. Command checks with a `user` setting run in a second
 * haven-checker process.
 *
 * haven-core never waits for the process. This module tracks which checks should run and which ones the
 * process already knows, and sends the difference when the socket is writable. */
#pragma once

#include "base/instant.h"
#include "config/config.h"
#include "monitor/check/check_health.h"
#include "monitor/check/reason.h"

#include <stdint.h>
#include <uv.h>

struct checker;

struct check_result {
        enum check_state state;
        bool changed; /* The state differs from that of the previous result. */
        /* True if the state is unknown because of a fault that operators should hear about. Either several
         * probes in a row (setting `fall`) could not be performed, or haven-checker keeps exiting. */
        bool cannot_probe;
        instant since;            /* When the check entered this state. */
        instant probed_at;        /* Time of the last probe, or INSTANT_LONG_AGO if none has been reported. */
        enum probe_reason reason; /* The reason code of the latest probe, such as a refused connection. */
        enum check_condition condition;
        /* When the first of the consecutive failed probes began. Valid while `failures` is not 0. */
        instant failing_since;
        int detail;    /* A number that goes with `reason`, such as an errno or an HTTP status (reason.h). */
        span duration; /* Duration of the latest probe. */
        instant trap_at;     /* When a passive (`trap`) check last received a result, or zero. */
        int failures;        /* Consecutive failures that haven-checker has counted. */
        const char *message; /* Further details from the probe, or NULL. Valid only during the call. */
        /* A message for the operator, such as "http://10.0.0.111/: unexpected status 503, expected 200-399".
         * Valid only during the call. */
        const char *text;
};

/* Receives the result of a check. The function is called after the first probe, whenever the state or the
 * reason changes, and periodically while nothing changes. It is normally called from the event loop. The
 * exception is that checker_start_check() calls it directly if haven-checker cannot be started. The callback
 * may start and stop checks, but must not free the checker. */
typedef void check_result_fn(void *user, uint32_t id, const struct check_result *result);

/* Creates a checker without starting haven-checker yet. `program` is the absolute path of haven-checker.
 * Returns 0 or a negative errno. */
[[nodiscard]] int checker_new(uv_loop_t *loop, const char *program, check_result_fn *on_result, void *user,
                              struct checker **ret_checker);
/* Kills haven-checker and frees the checker. The event loop must run once more to close the handles. */
void checker_free(struct checker *c);

/* Starts a check under `id`, which the caller chooses and which must be below UINT32_MAX. The definition is
 * copied.
 *
 * Reusing an `id` reloads the check. An identical definition continues undisturbed. If only the timing
 * differs, the check keeps its state. If anything else differs, the check restarts as unknown.
 *
 * Returns 0, -EINVAL or -E2BIG as config_check_encode() does, -ENOMEM, or -ENOSPC if there are
 * CHECK_MAP_ENTRIES_MAX checks. A failure to start the process is not returned here, but is reported as an
 * unknown result with REASON_NO_CHECKER. The call takes a few microseconds, regardless of the number of
 * checks. */
int checker_start_check(struct checker *c, uint32_t id, const struct config_check *check);
/* Gives a passive (`trap`) check the last result that it received before a restart or on another node.
 * `received_at`, `detail` and `message` come from the fields `trap_at`, `detail` and `message` of an earlier
 * struct check_result. Call this directly after checker_start_check(). If the check already has a newer
 * result, the call has no effect. If haven-checker is restarted, this module passes the result to the new
 * process automatically. */
void checker_restore_trap(struct checker *c, uint32_t id, instant received_at, int detail,
                          const char *message);
/* Makes the check report each failed probe individually, until `failures` probes in a row have failed.
 * Otherwise repeated failures with the same reason are reported only occasionally, so a caller could not
 * count them. The default is 0. */
void checker_report_each_failure(struct checker *c, uint32_t id, int failures);
/* Stops a check. No further result is reported for it. An unknown `id` is ignored. */
void checker_stop_check(struct checker *c, uint32_t id);

/* Gets the current result of a check. Its `text` member points into `text`. Returns false if the check is not
 * running. */
bool checker_get_result(const struct checker *c, uint32_t id, struct check_result *ret_result,
                        char text[static REASON_TEXT_SIZE]);

/* Saves the check states to `path` so that a restarted haven-core can resume them. From then on, the file's
 * timestamp is renewed every few seconds to show that the states are still current. Returns 0 or a negative
 * errno. */
int checker_save_states(struct checker *c, const char *path);
/* Saves the check states automatically from now on, shortly after each change. `path` should be in the run
 * directory, which is on tmpfs, so that writes are cheap. */
void checker_enable_autosave(struct checker *c, const char *path);
/* Loads the saved check states. Call this before checker_start_check().
 *
 * A check that is then started with the same ID and the same settings (apart from its timing) resumes from
 * its saved state, which checker_get_result() returns at once. The saved states expire 15 s after the file's
 * timestamp, or after the check's interval if that is longer. A check that is started later than that begins
 * as unknown.
 *
 * Returns 0, -ENOENT, -ESTALE if the file is from another boot, or -EBADMSG if it is invalid. On error, no
 * saved state is used. */
int checker_load_states(struct checker *c, const char *path);
/* Discards the loaded state of a check if the caller has more recent information that contradicts it. `fails`
 * is true if the caller knows that the check is down, and false if it is not down. Call this after
 * checker_load_states() and before checker_start_check(). */
void checker_discard_stale_state(struct checker *c, uint32_t id, bool fails);

/* Returns the process ID of haven-checker, or 0 if it is not running. */
int checker_pid(const struct checker *c);
