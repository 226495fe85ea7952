/* A notification ("notice") is one event that must be reported to one destination, which is configured in an
 * `alert` section. This header declares how notifications are encoded in the replicated alert state, and how
 * they are formatted in messages. The alert queue in haven-core uses these functions, which have no side
 * effects. */
#pragma once

#include "config/config.h"
#include "monitor/watch/watch.h"

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

#define NOTICE_TEXT 256
#define NOTICE_ONLY 128

struct notice {
        char alert[NAME_SIZE]; /* Name of the alert. */
        unsigned on;   /* The class of the event, such as ALERT_DOWN: exactly one bit of enum alert_on. */
        char kind[24]; /* The event type (api/view.h), or "watch". */
        char subject[WATCHED_NAME];
        char text[NOTICE_TEXT];
        char node[NAME_SIZE];   /* The node that reported the event. */
        int64_t wall_us;        /* Time of the event, in microseconds since 1970. */
        char only[NOTICE_ONLY]; /* The single mail recipient to retry, or empty for all recipients. */
};

#define NOTICE_RECORD_MAX 780
/* Encodes the notification as a record and returns the record's length. */
size_t notice_encode(const struct notice *n, uint8_t bytes[static NOTICE_RECORD_MAX]);
/* Returns 0, or -EBADMSG if the record is invalid. */
int notice_decode(const uint8_t *bytes, size_t size, struct notice *ret_notice);

#define NOTICE_TIME 24
/* Formats a time as "2026-11-21T12:00:05Z". Returns `text`. */
const char *notice_time(int64_t wall_us, char text[static NOTICE_TIME]);

/* notices_subject() returns the subject line of a mail about `count` notifications, and notices_body()
 * returns its body, with one paragraph per notification. The caller frees each result. */
char *notices_subject(const char *cluster, const struct notice *n, size_t count);
char *notices_body(const char *cluster, const struct notice *n, size_t count);
/* Returns `text` as a JSON string. Invalid UTF-8 is replaced, so that one bad byte does not cause the loss of
 * the whole message. */
json_t *notice_json_text(const char *text);
/* Returns the JSON body for a webhook. `id` is the message ID, which stays the same across retries. */
json_t *notices_json(const char *cluster, const char *id, const struct notice *n, size_t count);

/* The parts of a subject of the form WATCH:SERVICE@HOST. All are empty if the subject is a node or a
 * group. */
struct notice_parts {
        char watch[NAME_SIZE];
        char service[NAME_SIZE];
        char host[64];
};
void notice_split(const struct notice *n, struct notice_parts *ret_parts);
