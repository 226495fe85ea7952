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
#include "monitor/reason.h"
#include "monitor/verdict.h"

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

struct checker;

struct check_result {
        enum verdict_state state;
        bool changed; /* The state differs from that of the previous result. */
        /* The state is unknown because of a fault that should be reported: `fall` probes in a row could not
         * be performed, or haven-checker keeps exiting. */
        bool blind;
        instant since;      /* When the check entered this state. */
        instant at;         /* Time of the last probe, or INSTANT_LONG_AGO if none has been reported. */
        enum reason reason; /* Outcome of the latest probe. */
        int detail;         /* Its meaning depends on `reason` (reason.h). */
        span took;          /* Duration of the latest probe. */
        instant told;       /* When a trap check last received a message, or zero. */
        int failures;       /* Consecutive failures that haven-checker has counted. */
        const char *said;   /* Further details from the probe, or NULL. Valid only during the call. */
        /* A message for the operator, such as "http://10.0.0.111/: unexpected status 503, expected 200-399".
         * Valid only during the call. */
        const char *text;
};

/* Called from the event loop whenever the state or the reason changes, after the first probe, and
 * periodically if nothing changes. It is called from within checker_start() only if the process cannot be
 * started. The callback may start and stop checks, but must not free the checker. */
typedef void check_result_fn(void *user, uint32_t id, const struct check_result *result);

/* Creates a checker without starting the process. `program` is the absolute path of haven-checker. Returns 0
 * or a negative errno. */
int checker_new(uv_loop_t *loop, const char *program, check_result_fn *on_result, void *user,
                struct checker **ret_checker);
/* Kills the process and frees the checker. The event loop must run once more to close the handles. */
void checker_free(struct checker *c);

/* Starts a check under `id`, which the caller chooses and which must be below UINT32_MAX. The definition is
 * copied.
 *
 * Reusing an `id` reloads the check. An identical definition continues undisturbed. If only the timing
 * differs, the check keeps its state. If anything else differs, the check restarts as unknown.
 *
 * Returns 0, -EINVAL or -E2BIG as check_encode() does, -ENOMEM, or -ENOSPC if there are TABLE_MAX checks. A
 * failure to start the process is not returned here, but is reported as an unknown result with
 * REASON_NO_CHECKER. The call takes a few microseconds, regardless of the number of checks. */
int checker_start(struct checker *c, uint32_t id, const struct config_check *check);
/* Restores the last message that a trap check received where it ran before. The arguments are the fields of
 * an earlier struct check_result. Call this directly after checker_start(). A newer message is not
 * overwritten. A restarted haven-checker receives the message again automatically. */
void checker_remember(struct checker *c, uint32_t id, instant told, int detail, const char *said);
/* Requests a separate result for each of the first `failures` consecutive failures, for callers that count
 * them. The default is 0. */
void checker_count(struct checker *c, uint32_t id, int failures);
/* Stops a check. No further result is reported for it. An unknown `id` is ignored. */
void checker_stop(struct checker *c, uint32_t id);

/* Gets the current result of a check. Its `text` member points into `text`. Returns false if the check is not
 * running. */
bool checker_result(const struct checker *c, uint32_t id, struct check_result *ret_result,
                    char text[static REASON_TEXT]);

/* Saves the check states to `path` for the next haven-core process of this boot. From then on, the file's
 * timestamp is renewed every few seconds to show that the states are still current. Returns 0 or a negative
 * errno. */
int checker_save(struct checker *c, const char *path);
/* Saves the check states automatically from now on, shortly after each change. `path` should be in the run
 * directory, which is on tmpfs, so that writes are cheap. */
void checker_keep(struct checker *c, const char *path);
/* Loads the saved check states. Call this before checker_start().
 *
 * A check with the same ID and target resumes from its saved state, which checker_result() returns at once.
 * This requires that the check is started within 15 s (or its interval, if longer) after the state was last
 * current. Otherwise the state may be outdated, and the check begins as unknown.
 *
 * Returns 0, -ENOENT, -ESTALE if the file is from another boot, or -EBADMSG if it is invalid. On error, no
 * saved state is used. */
int checker_load(struct checker *c, const char *path);
/* Discards the saved state of a check if it contradicts `fails`, which is a more recent result from
 * elsewhere. Call this before checker_start(). */
void checker_doubt(struct checker *c, uint32_t id, bool fails);

/* Returns the process ID of haven-checker, or 0 if it is not running. */
int checker_pid(const struct checker *c);
