/* Tracks the state of the monitored services (`watch` sections), and decides which notifications are due.
 * Used by haven-core.
 *
 * A service on a host is down if any of its checks is down, and up if all are up. Otherwise it keeps its
 * previous state, unless a check cannot be performed any more. The service is then "blind", which operators
 * see as unknown and which is notified like a failure.
 *
 * Each alert is notified of a failure once, when all its conditions hold (`after`, `period`, `unacknowledged`
 * and so on). It is notified of the recovery only if it was notified of the failure. No failure is notified
 * while a dependency fails, or while the service is silenced, disabled or flapping.
 *
 * Every node keeps all states, so that the node that runs a watch next can continue. watch_record() encodes a
 * failure for the replicated alert state (alert_state.h), and watch_learn() applies such a record. These functions
 * read no clock and make no system calls. They take the time and check results, and produce notifications. */
#pragma once

#include "base/instant.h"
#include "config/config.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define WATCHED_NAME  160 /* Buffer size for "WATCH:SERVICE@HOST". */
#define WATCHED_TEXT  200
#define WATCHED_FLIPS 16
#define WATCHED_ROW   1000000 /* The count of consecutive failures stops here. */

enum watched_state {
        WATCHED_UNKNOWN, /* There is no result yet. */
        WATCHED_UP,
        WATCHED_DOWN,
        WATCHED_BLIND /* Cannot be checked, for example because a plugin or certificate is missing. */
};

/* The current time, which the caller reads once per step. */
struct watch_time {
        instant now;
        int64_t wall_us; /* Microseconds since 1970, the only clock that nodes share. */
        int weekday;     /* Local day of the week, as in tm_wday. */
        int minute;      /* Local minute of the day. */
};

/* What one alert has been notified of about a failure. */
struct watched_told {
        bool told;
        /* The alert was told that the service cannot be checked ("unknown"), rather than that it is down. */
        bool blind;
        bool told_acknowledged;
        uint32_t times; /* Number of reminders that the failure continues. */
        instant at;     /* Time of the last notification. */
};

/* The consecutive failures of a check. */
struct watched_row {
        /* Failures that were counted earlier, on another node or by an earlier haven-checker process. */
        int before;
        int now;
};

/* One service on one host. Read-only for callers. */
struct watched {
        int watch, service, host; /* Indices into the configuration. */
        enum watched_state state;
        instant since;
        int64_t since_wall_us;
        enum watched_state check[CHECKS_MAX];
        struct watched_row row[CHECKS_MAX];
        int failed_count;
        instant failed[AFTER_RATE_MAX]; /* Times of the latest failures seen by this node, newest first. */
        char text[WATCHED_TEXT];        /* The latest message from its checks. */
        /* The service was down when this node took over the watch, and has been down ever since. */
        bool taken_over;
        instant looked_from; /* When this node began to run the checks of the service. */
        bool blocked;        /* A dependency is failing. */
        instant unblocked;   /* When this node last saw the dependencies recover. */
        bool flapping;
        int flip_count;
        instant flip[WATCHED_FLIPS]; /* Times of the latest changes between up and down, newest first. */
        struct watched_told told[ALERTS_MAX];
        bool changed; /* Changed since its record was last written. */
};

enum watch_mark_kind { MARK_ACKNOWLEDGED, MARK_SILENCED, MARK_DISABLED };
#define MARKS_MAX 256

/* An operator's acknowledgment, silence or disabling of monitored services. */
struct watch_mark {
        enum watch_mark_kind kind;
        char about[WATCHED_NAME]; /* WATCH, WATCH:SERVICE, WATCH:SERVICE@HOST or @HOST. */
        int64_t since_wall_us;
        instant until; /* Expiry on this node's clock, or INSTANT_NEVER to last until it is removed. */
        char who[32];
        char text[64];
};

struct watch_notice {
        int alert;   /* Index into config.alert. */
        unsigned on; /* One bit of enum alert_on. */
        const struct watched *watched;
        char id[WATCHED_NAME + 96]; /* Identical on every node that creates this notification. */
};

/* Called for each notification that is due. */
typedef void watch_notice_fn(void *user, const struct watch_notice *notice);

struct watches;

/* Creates the state for all watches. `config` must outlive it. Returns NULL if out of memory. */
struct watches *watches_new(const struct config *config);
void watches_free(struct watches *w);
/* Applies a reload. Copies from `from` the state of the services that still exist, and all marks. */
void watches_inherit(struct watches *w, const struct watches *from);

size_t watches_count(const struct watches *w);
const struct watched *watches_get(const struct watches *w, size_t i);
/* Returns the index of the service with this name, or -1. */
int watches_find(const struct watches *w, const char *name);
/* Formats the name as "WATCH:SERVICE@HOST". Returns `text`. */
const char *watched_name(const struct watches *w, const struct watched *t, char text[static WATCHED_NAME]);

const char *watches_check_name(const struct watches *w, const struct watched *t, int check);

/* Converts a wall-clock time to an `instant` of this node. The result is never in the future. */
instant watch_instant(int64_t wall_us, const struct watch_time *time);

/* Sets whether this node runs the checks of the watch. */
void watches_run(struct watches *w, int watch, bool here, const struct watch_time *time);
bool watches_runs(const struct watches *w, int watch);
/* Records the result of the check with index `check` of service `i`. `failures` is the number of consecutive
 * failures, or -1 if the check could not be performed. */
void watches_result(struct watches *w, size_t i, int check, enum watched_state state, int failures,
                    const char *text, const struct watch_time *time);
/* Returns the largest number of consecutive failures that any alert requires (setting `after`) before it
 * reports service `i`, or 0 if no alert requires a number. Failures must be counted exactly up to this
 * number. */
int watches_counted(const struct watches *w, size_t i);
/* Returns true if the failures of service `i` meet the `after` setting of one of its alerts. For a plain
 * count, the number of consecutive failures must equal that count exactly. For a count within a time window,
 * enough failures must have occurred in the window. */
bool watches_reached(const struct watches *w, size_t i);
/* Returns true if the service is down or cannot be checked. */
bool watched_fails(const struct watched *t);
/* Returns the highest number of consecutive failures among the service's checks. */
int watched_failures(const struct watched *t);

/* Returns true if the latest `failures` failures all occurred within `window`. */
bool watched_failed_within(const struct watched *t, int failures, span window);

/* Calls `on_notice` for each notification that is due. Returns the time at which this function must be called
 * again, or INSTANT_NEVER if nothing is pending. */
instant watches_step(struct watches *w, const struct watch_time *time, watch_notice_fn *on_notice,
                     void *user);

/* Sets a mark, replacing one with the same type and subject. Returns 0 or -ENOSPC. */
int watches_mark(struct watches *w, const struct watch_mark *mark);
void watches_unmark(struct watches *w, enum watch_mark_kind kind, const char *about);
size_t watches_mark_count(const struct watches *w);
const struct watch_mark *watches_mark_get(const struct watches *w, size_t i);
/* Returns the unexpired mark of this type that applies to the service, or NULL. */
const struct watch_mark *watches_marked(const struct watches *w, const struct watched *t,
                                        enum watch_mark_kind kind, instant now);
/* Returns true if `about` matches any monitored service. */
bool watches_knows(const struct watches *w, const char *about);

/* --- Records for the replicated alert state --- */

#define WATCH_RECORD_MAX 1000
/* Encodes the state of service `i` for the other nodes, and returns the length. Returns 0 if the service
 * needs no record, because it is not failing, has not changed state recently, and no alert is waiting for its
 * recovery. */
size_t watch_record(const struct watches *w, size_t i, uint8_t bytes[static WATCH_RECORD_MAX]);
/* Applies the record of a service that another node checks. Returns the service's index, -EBADMSG, -ENOENT if
 * the service is not configured, or -EBUSY if this node checks the service itself and has better
 * information. */
int watch_learn(struct watches *w, const uint8_t *bytes, size_t n, const struct watch_time *time);
/* Resets service `i` to up, because another node has erased its record. */
void watch_forget(struct watches *w, size_t i, const struct watch_time *time);
size_t watch_mark_record(const struct watch_mark *m, const struct watch_time *time,
                         uint8_t bytes[static WATCH_RECORD_MAX]);
/* Decodes a mark that was written `ago` before now, and subtracts that time from its remaining duration.
 * Returns 0 or -EBADMSG. */
int watch_mark_read(const uint8_t *bytes, size_t n, span ago, const struct watch_time *time,
                    struct watch_mark *ret_mark);

/* Returns true if the service's record has changed since the last call. */
bool watches_take_changed(struct watches *w, size_t i);
/* Forces the service's record to be rewritten, because another node has overwritten it. */
void watches_insist(struct watches *w, size_t i);
/* Returns true if any service that the mark applies to is failing. */
bool watches_mark_matters(const struct watches *w, const struct watch_mark *mark);
