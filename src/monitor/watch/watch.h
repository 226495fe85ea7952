/* Tracks the state of the monitored services (`watch` sections), and decides which notifications are due.
 * Used by haven-core.
 *
 * A service on a host is down if any of its checks is down, and up if all are up. Otherwise it keeps its
 * previous state, unless a check cannot be performed any more. The service is then uncheckable, which
 * operators see as unknown and which is notified like a failure.
 *
 * Each alert (an `alert` section, which names a recipient) is notified of a failure once, when all its
 * conditions hold (`after`, `period`, `unacknowledged` and so on). It is notified of the recovery only if it
 * was notified of the failure. No failure is notified while a dependency fails, or while the service is
 * silenced, disabled or flapping.
 *
 * Every node keeps all states, so that the node that runs a watch next can continue. watch_encode_target()
 * encodes a failure for the replicated alert state (alert_state.h), and watch_apply_target_record() applies
 * such a record. These functions read no clock and make no system calls. They take the time and check
 * results, and produce notifications. */
#pragma once

#include "base/instant.h"
#include "config/config.h"
#include "monitor/watch/incident.h"

#include <stddef.h>
#include <stdint.h>

#define WATCH_TARGET_NAME_SIZE   160 /* Buffer size for "WATCH:SERVICE@HOST". */
#define WATCH_TARGET_TEXT_SIZE   200
#define WATCH_FAILURE_STREAK_MAX 1000000 /* The count of consecutive failures stops here. */

enum watch_target_state {
        WATCH_TARGET_UNKNOWN, /* There is no result yet. */
        WATCH_TARGET_UP,
        WATCH_TARGET_DOWN,
        WATCH_TARGET_UNCHECKABLE /* Cannot be checked, for example because a plugin or certificate is missing. */
};

/* The current time in the forms that the watch functions need. The caller reads the clocks, because these
 * functions never do. */
struct watch_time {
        instant now;
        int64_t wall_us; /* Microseconds since 1970, the only clock that nodes share. */
        int weekday;     /* Local day of the week, as in tm_wday. */
        int minute;      /* Local minute of the day. */
};

/* The consecutive failures of a check. */
struct failure_streak {
        /* Failures that were counted earlier, on another node or by an earlier haven-checker process. */
        int inherited;
        int current;
};

/* The state of one monitored service on one host. Code outside the watch module must not modify it. */
struct watch_target {
        int watch, service, host; /* Indices into the configuration. */
        enum watch_target_state state;
        instant since;
        int64_t since_wall_us;
        enum watch_target_state check[CHECKS_MAX];
        struct failure_streak streak[CHECKS_MAX];
        /* The times of the latest failures that this node has seen, newest first. */
        instant failed_at[ALERT_AFTER_COUNT_MAX];
        int failed_count;                  /* The number of entries in `failed_at`. */
        char text[WATCH_TARGET_TEXT_SIZE]; /* The latest message from the service's checks. */
        /* The service was already down when this node took over its monitoring, and has been down ever
         * since. */
        bool inherited_failure;
        instant checked_since; /* When this node began to run the checks of the service. */
        /* A service on which this one depends is failing, so failures of this one are not notified. */
        bool dependency_failing;
        instant dependencies_recovered_at; /* When this node last saw the dependencies recover. */
        struct incident incident;
};

enum watch_suppression_type { SUPPRESSION_ACKNOWLEDGED, SUPPRESSION_SILENCED, SUPPRESSION_DISABLED };
#define SUPPRESSIONS_MAX 256

/* An operator's acknowledgment, silence or disabling of monitored services. */
struct watch_suppression {
        enum watch_suppression_type type;
        /* The services affected: WATCH, WATCH:SERVICE, WATCH:SERVICE@HOST or @HOST. */
        char about[WATCH_TARGET_NAME_SIZE];
        int64_t since_wall_us;
        instant until; /* Expiry on this node's clock, or INSTANT_NEVER to last until it is removed. */
        char who[32];
        char text[64];
};

struct watch_notification {
        int alert;      /* Index into config.alert. */
        unsigned event; /* One bit of enum alert_event. */
        const struct watch_target *target;
        char id[WATCH_TARGET_NAME_SIZE + 96]; /* Identical on every node that creates this notification. */
};

/* Called for each notification that is due. */
typedef void watch_notification_fn(void *user, const struct watch_notification *notice);

struct watches;

/* Creates the state for all watches. `config` must outlive it. Returns NULL if out of memory. */
struct watches *watches_new(const struct config *config);
void watches_free(struct watches *w);
/* Carries state over a configuration reload. Copies from `from` the state of the services that still exist,
 * and all suppressions (services that operators have acknowledged, silenced or disabled). */
void watches_inherit_state(struct watches *w, const struct watches *from);

size_t watches_target_count(const struct watches *w);
const struct watch_target *watches_get_target(const struct watches *w, size_t i);
/* Returns the index of the service with this name, or -1. */
int watches_find_target(const struct watches *w, const char *name);
/* Formats the name as "WATCH:SERVICE@HOST". Returns `text`. */
const char *watch_target_name(const struct watches *w, const struct watch_target *t,
                              char text[static WATCH_TARGET_NAME_SIZE]);

const char *watches_get_check_name(const struct watches *w, const struct watch_target *t, int check);

/* Sets whether this node runs the checks of the watch. */
void watches_set_run_locally(struct watches *w, int watch, bool here, const struct watch_time *time);
bool watches_is_run_locally(const struct watches *w, int watch);
/* Records the result of the check with index `check` of service `i`. `failures` is the number of consecutive
 * failures, or -1 if the check could not be performed. */
void watches_record_result(struct watches *w, size_t i, int check, enum watch_target_state state,
                           int failures, const char *text, const struct watch_time *time);
/* An alert can require a number of consecutive failures before it reports a service (setting `after`).
 * Returns the largest such number among the alerts for service `i`, or 0 if there is none. Failures must be
 * counted exactly up to this number. */
int watches_max_failures_before_alert(const struct watches *w, size_t i);
/* Returns true if the failures of service `i` meet the `after` setting of one of its alerts. For a plain
 * count, the number of consecutive failures must equal that count exactly. For a count within a time window,
 * enough failures must have occurred in the window. */
bool watches_has_enough_failures_to_alert(const struct watches *w, size_t i);
/* Returns true if the service is down or cannot be checked. */
bool watch_target_is_failing(const struct watch_target *t);
/* Returns the highest number of consecutive failures among the service's checks. */
int watch_target_failure_streak(const struct watch_target *t);

/* Returns true if the latest `failures` failures all occurred within `window`. */
bool watch_target_failed_within(const struct watch_target *t, int failures, span window);

/* Calls `on_notice` for each notification that is due. Returns the time at which this function must be called
 * again, or INSTANT_NEVER if nothing is pending. */
instant watches_send_due_notifications(struct watches *w, const struct watch_time *time,
                                       watch_notification_fn *on_notice, void *user);

/* Records that an operator has acknowledged, silenced or disabled services. Replaces an existing suppression
 * with the same `type` and `about`. Returns 0 or -ENOSPC. */
int watches_add_suppression(struct watches *w, const struct watch_suppression *mark);
void watches_remove_suppression(struct watches *w, enum watch_suppression_type kind, const char *about);
size_t watches_suppression_count(const struct watches *w);
const struct watch_suppression *watches_get_suppression(const struct watches *w, size_t i);
/* Returns the unexpired suppression of type `kind` (acknowledged, silenced or disabled) that applies to the
 * service, or NULL. */
const struct watch_suppression *watches_find_suppression(const struct watches *w,
                                                         const struct watch_target *t,
                                                         enum watch_suppression_type kind, instant now);
/* Returns true if the selector `about` (WATCH, WATCH:SERVICE, WATCH:SERVICE@HOST or @HOST) matches any
 * monitored service. */
bool watches_has_matching_target(const struct watches *w, const char *about);

/* --- Records for the replicated alert state --- */

#define WATCH_RECORD_MAX 1000
/* Encodes the state of service `i` for the other nodes, and returns the length. Returns 0 if the service
 * needs no record, because it is not failing, has not changed state recently, and no alert is waiting for its
 * recovery. */
size_t watch_encode_target(const struct watches *w, size_t i, uint8_t bytes[static WATCH_RECORD_MAX]);
/* Applies the record of a service that another node checks. Returns the service's index, -EBADMSG, -ENOENT if
 * the service is not configured, or -EBUSY if this node checks the service itself and has better
 * information. */
int watch_apply_target_record(struct watches *w, const uint8_t *bytes, size_t n,
                              const struct watch_time *time);
/* Resets service `i` to up after another node has erased the service's record from the replicated alert
 * state. A service without a record is not failing. */
void watch_reset_target_to_up(struct watches *w, size_t i, const struct watch_time *time);
size_t watch_encode_suppression(const struct watch_suppression *suppression, const struct watch_time *time,
                                uint8_t bytes[static WATCH_RECORD_MAX]);
/* Decodes the record of a suppression (an acknowledgment, silence or disabling). `ago` is the age of the
 * record, and is subtracted from the remaining duration stored in it. Returns 0 or -EBADMSG. */
int watch_decode_suppression(const uint8_t *bytes, size_t n, span ago, const struct watch_time *time,
                             struct watch_suppression *ret_suppression);

/* Returns true if service `i` has changed since the last call, so that its record in the replicated alert
 * state must be rewritten. */
bool watches_test_and_clear_changed(struct watches *w, size_t i);
/* Forces the service's record in the replicated alert state to be rewritten, because another node has
 * overwritten it. */
void watches_mark_changed(struct watches *w, size_t i);
/* Returns true if any service that this suppression covers is failing. */
bool watches_suppression_covers_failure(const struct watches *w, const struct watch_suppression *mark);
/* Returns whether the alert with this name has reported the present failure of the service. */
bool watch_target_has_notified(const struct watches *w, const struct watch_target *t, const char *alert);
