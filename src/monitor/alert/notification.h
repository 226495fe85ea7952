/* A notification is one event that must be reported to one destination, which is configured in an `alert`
 * section. This header declares how notifications are encoded in the replicated alert state, and how they are
 * formatted in messages. The alert queue in haven-core uses these functions, which have no side effects. */
#pragma once

#include "config/config.h"
#include "monitor/watch/watch.h"

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

#define NOTIFICATION_TEXT_SIZE      INCIDENT_TEXT_SIZE
#define NOTIFICATION_RECIPIENT_SIZE 128

struct notification {
        char alert[NAME_SIZE]; /* Name of the `alert` section that is the destination. */
        unsigned event; /* The class of the event, such as ALERT_DOWN: exactly one bit of enum alert_event. */
        char kind[24];  /* The event type (api/view.h), or "watch". */
        char subject[WATCH_TARGET_NAME_SIZE];
        char text[NOTIFICATION_TEXT_SIZE];
        char node[NAME_SIZE]; /* The node that reported the event. */
        int64_t wall_us;      /* Time of the event, in microseconds since 1970. */
        /* The single mail recipient to retry, or empty for all recipients. */
        char recipient[NOTIFICATION_RECIPIENT_SIZE];
        /* The following members are zero for a watched service, and in the records of older releases. */
        char summary[INCIDENT_SUMMARY_SIZE]; /* What has happened, for the subject line. */
        enum problem_severity severity;
        uint64_t incident; /* The same for all notifications about one object. */
        int64_t since_us;  /* When the failure or the recovery began. */
};

/* The types of events that no recovery follows. */
#define SINGULAR_TYPES      (ALERT_SPLIT_BRAIN | ALERT_FENCED | ALERT_BLOCKED)
#define INFORMATIONAL_TYPES (ALERT_UP | ALERT_MOVED | ALERT_ACKNOWLEDGED | ALERT_RESOLVED)
/* Returns true if the notification needs no action: something has recovered, moved, or been acknowledged or
 * resolved. */
bool notification_is_informational(const struct notification *n);
/* Returns the notification that the subject line of a message describes: the most severe failure that has not
 * ended, or else a recovery. */
const struct notification *notification_find_lead(const struct notification *n, size_t count);

#define NOTIFICATION_RECORD_MAX 1000
/* Encodes the notification as a record for the replicated alert state, and returns the record's length. The text
 * is shortened if the names are so long that the record would not fit. */
size_t notification_encode(const struct notification *n, uint8_t bytes[static NOTIFICATION_RECORD_MAX]);
/* Decodes the output of notification_encode(). Returns 0, or -EBADMSG if the record is invalid. */
int notification_decode(const uint8_t *bytes, size_t size, struct notification *ret_notice);

#define NOTIFICATION_TIME_SIZE 24
/* Formats a time as "2026-11-21T12:00:05Z". Returns `text`. */
const char *notification_format_time(int64_t wall_us, char text[static NOTIFICATION_TIME_SIZE]);

/* notification_format_subject() returns the subject line of a mail about `count` notifications, and
 * notification_format_body() returns its body, with one paragraph per notification. The caller frees each
 * result. `impact` says whether clients are served, or is NULL. */
char *notification_format_subject(const char *cluster, const struct notification *n, size_t count,
                                  const char *impact);
char *notification_format_body(const char *cluster, const struct notification *n, size_t count);
/* Sets a string member of a JSON object. `text` need not be valid UTF-8. */
void alert_json_set(json_t *object, const char *key, const char *text);
/* Returns the JSON body for a webhook. `id` is the message ID, which stays the same across retries. */
json_t *notification_batch_to_json(const char *cluster, const char *id, const struct notification *n,
                                   size_t count);

/* The parts of a subject of the form WATCH:SERVICE@HOST. All are empty if the subject is a node or a
 * group. */
struct notification_subject {
        char watch[NAME_SIZE];
        char service[NAME_SIZE];
        char host[64];
};
void notification_split_subject(const struct notification *n, struct notification_subject *ret_parts);
