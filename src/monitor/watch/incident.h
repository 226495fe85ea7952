/* An incident is a failure from its beginning to its observed recovery. This module decides which notification
 * an alert is due for an incident, whether the incident concerns a watched service or the cluster itself. The
 * functions read no clock and make no system calls. */
#pragma once

#include "base/bytes.h"
#include "base/problem/problem.h"
#include "config/config.h"

#define INCIDENT_TRANSITIONS_MAX 16

/* The notifications that one alert has received about the current failure. */
struct incident_notify_state {
        bool notified;
        /* The alert reported that the service cannot be checked ("unknown"), rather than that it is down. For an
         * incident of the cluster: the alert has reported a lower severity. The failure is then reported again. */
        bool uncheckable;
        bool ack_notified;
        uint32_t reminder_count; /* The number of reminders sent because the failure continues. */
        instant notified_at;     /* Time of the last notification. */
};

struct incident {
        bool flapping;
        int transition_count;
        instant transition_at[INCIDENT_TRANSITIONS_MAX]; /* The latest changes of state, newest first. */
        struct incident_notify_state notify_state[ALERTS_MAX];
        bool changed; /* The record in the replicated alert state must be rewritten. */
};

/* The present state of the object of an incident. */
struct incident_status {
        instant now;
        instant since;
        unsigned failure; /* The notification type that reports the failure, or 0 after the recovery. */
        bool acknowledged;
        bool premature; /* The failure does not meet the alert's `after` yet. */
};

void incident_record_transition(struct incident *incident, instant now);
/* Forgets the transitions that are older than `window`, and returns the number of the others. */
int incident_count_transitions(struct incident *incident, instant now, span window);
/* Returns the notification type that is due for the alert with this index, or 0, and records it as sent: the
 * failure, ALERT_FAILING, ALERT_ACKNOWLEDGED or ALERT_UP. The alert's `on` is left to the caller. */
unsigned incident_next_notification(struct incident *incident, const struct config *config, int alert,
                                    const struct incident_status *status);

/* Converts a wall-clock time to the clock of `now`. The result is never in the future. */
instant incident_wall_to_instant(int64_t wall_us, instant now, int64_t now_wall_us);
/* Writes the entries that end a record. `wall_offset_us` is the wall clock minus the clock of the instants.
 * `failures` is a count of consecutive failures, or 0. */
void incident_encode(const struct incident *incident, const struct config *config, int64_t wall_offset_us,
                     uint32_t failures, struct writer *out);
/* Reads the output of incident_encode() up to the end of `in`, and returns the count of failures. */
uint32_t incident_decode(struct incident *incident, const struct config *config, instant now,
                         int64_t now_wall_us, struct reader *in);

/* --- Incidents of the cluster --- */

#define INCIDENT_SUMMARY_SIZE 112
#define INCIDENT_TEXT_SIZE    508 /* A record stores the text as two strings. */
/* A record has room for this many transitions, which here are the beginnings of failures. */
#define CLUSTER_INCIDENT_TRANSITIONS_MAX 4

/* An incident of a node, a group or another object of the cluster. Every node can update its record, so all its
 * instants are readings of the wall clock. */
struct cluster_incident {
        struct problem problem;        /* The object, the severity and the beginning. */
        char text[INCIDENT_TEXT_SIZE]; /* The text of the notifications. */
        char summary[INCIDENT_SUMMARY_SIZE];
        char kind[24]; /* The kind of the event that began the incident. */
        bool failing;
        bool announced;
        bool consequence;   /* Another incident or planned work has explained the failure. */
        bool withheld;      /* A silence has kept the failure from the alerts. */
        instant wait_until; /* The end of the present delay, or zero if there is none. */
        struct incident state;
};

#define CLUSTER_INCIDENT_RECORD_MAX 1000
/* Shortens the text if the record would not fit otherwise. */
size_t cluster_incident_encode(const struct cluster_incident *incident, const struct config *config,
                               uint8_t bytes[static CLUSTER_INCIDENT_RECORD_MAX]);
/* Returns false if the record is invalid. */
bool cluster_incident_decode(const uint8_t *bytes, size_t n, const struct config *config, instant now,
                             struct cluster_incident *ret_incident);
