/* Encodes, decodes and formats the notifications of haven-core's alert queue. */
#include "monitor/alert/notification.h"

#include "base/bytes.h"
#include "base/json_map.h"
#include "base/system/memory_file.h"
#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

/* Record format: version u8, event u16, wall_us u64, then the strings alert, kind, subject, text and node.
 * Older releases may end the record there or after the string `recipient`. Then follow summary string, severity
 * u8, incident u64 and since_us u64. A text of more than 255 bytes continues in a last string. */
#define RECORD_VERSION 1

size_t notification_encode(const struct notification *n, uint8_t bytes[static NOTIFICATION_RECORD_MAX])
{
        char part[UINT8_MAX + 1];
        struct writer w;

        text_copy(part, sizeof(part), n->text);
        writer_init(&w, bytes, NOTIFICATION_RECORD_MAX);
        writer_put_u8(&w, RECORD_VERSION);
        writer_put_u16(&w, (uint16_t)n->event);
        writer_put_u64(&w, (uint64_t)n->wall_us);
        writer_put_text(&w, n->alert);
        writer_put_text(&w, n->kind);
        writer_put_text(&w, n->subject);
        writer_put_text(&w, part);
        writer_put_text(&w, n->node);
        writer_put_text(&w, n->recipient);
        writer_put_text(&w, n->summary);
        writer_put_u8(&w, (uint8_t)n->severity);
        writer_put_u64(&w, n->incident);
        writer_put_u64(&w, (uint64_t)n->since_us);
        size_t room = NOTIFICATION_RECORD_MAX - (size_t)(w.at - bytes);
        text_copy(part, MIN(sizeof(part), room), n->text + strlen(part));
        if (part[0])
                writer_put_text(&w, part);
        assert(!w.failed); /* NOTIFICATION_RECORD_MAX is large enough for all fields. */
        return (size_t)(w.at - bytes);
}

int notification_decode(const uint8_t *bytes, size_t size, struct notification *ret_notice)
{
        struct notification n = {0};
        struct reader r;

        reader_init(&r, bytes, size);
        uint8_t version = reader_get_u8(&r);
        n.event = reader_get_u16(&r);
        n.wall_us = (int64_t)reader_get_u64(&r);
        reader_get_text(&r, n.alert, sizeof(n.alert));
        reader_get_text(&r, n.kind, sizeof(n.kind));
        reader_get_text(&r, n.subject, sizeof(n.subject));
        reader_get_text(&r, n.text, sizeof(n.text));
        reader_get_text(&r, n.node, sizeof(n.node));
        if (reader_remaining(&r) > 0)
                reader_get_text(&r, n.recipient, sizeof(n.recipient));
        if (reader_remaining(&r) > 0) {
                reader_get_text(&r, n.summary, sizeof(n.summary));
                n.severity = (enum problem_severity)reader_get_u8(&r);
                n.incident = reader_get_u64(&r);
                n.since_us = (int64_t)(reader_get_u64(&r) & INT64_MAX);
        }
        if (reader_remaining(&r) > 0)
                reader_get_text(&r, n.text + strlen(n.text), sizeof(n.text) - strlen(n.text));
        if (r.failed || n.severity > SEVERITY_SERVICE_DOWN || version != RECORD_VERSION || n.event == 0 ||
            (n.event & (n.event - 1)) != 0 || n.event >= 1U << ALERT_EVENT_COUNT)
                return -EBADMSG;
        *ret_notice = n;
        return 0;
}

const char *notification_format_time(int64_t wall_us, char text[static NOTIFICATION_TIME_SIZE])
{
        time_t s = (time_t)(wall_us / 1000000);
        struct tm tm;

        strftime(text, NOTIFICATION_TIME_SIZE, "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&s, &tm));
        return text;
}

void notification_split_subject(const struct notification *n, struct notification_subject *ret_parts)
{
        const char *colon = strchr(n->subject, ':'), *at = colon ? strchr(colon, '@') : nullptr;

        memset(ret_parts, 0, sizeof(*ret_parts));
        if (at == nullptr)
                return;
        snprintf(ret_parts->watch, sizeof(ret_parts->watch), "%.*s", (int)(colon - n->subject), n->subject);
        snprintf(ret_parts->service, sizeof(ret_parts->service), "%.*s", (int)(at - colon - 1), colon + 1);
        text_copy(ret_parts->host, sizeof(ret_parts->host), at + 1);
}

bool notification_is_informational(const struct notification *n)
{
        return n->event & INFORMATIONAL_TYPES;
}

enum { RANK_DETAIL, RANK_ENDED_FAILURE, RANK_RECOVERY, RANK_FAILURE };

/* A failure whose recovery is in the same message describes both. */
static int rank_in_message(const struct notification *one, const struct notification *n, size_t count)
{
        const unsigned recoveries = ALERT_UP | ALERT_RESOLVED;
        bool informational = notification_is_informational(one);

        for (const struct notification *other = n; one->incident && other < n + count; other++) {
                if (other->incident != one->incident)
                        continue;
                if (!informational && other->event & recoveries && other->wall_us > one->wall_us)
                        return RANK_ENDED_FAILURE;
                if (informational && other->event == ALERT_DOWN &&
                    other->since_us >= one->since_us - 60000000)
                        return RANK_DETAIL;
        }
        if (informational)
                return one->event == ALERT_MOVED ? RANK_DETAIL : RANK_RECOVERY;
        /* The condition may have ended by now, and the failure that has caused it says more. */
        if (one->event & SINGULAR_TYPES)
                return RANK_FAILURE;
        return RANK_FAILURE + 2 * (int)one->severity + (one->event == ALERT_FLAPPING);
}

const struct notification *notification_find_lead(const struct notification *n, size_t count)
{
        const struct notification *lead = n;

        for (size_t i = 1; i < count; i++)
                if (rank_in_message(&n[i], n, count) > rank_in_message(lead, n, count))
                        lead = &n[i];
        return lead;
}

#define UTF8_CHARACTER_MAX 4

static void write_summary(FILE *to, const struct notification *n, size_t count, const char *impact)
{
        const struct notification *lead = notification_find_lead(n, count);
        size_t more = 0;

        if (lead->event & (ALERT_FAILING | ALERT_FLAPPING | ALERT_ACKNOWLEDGED | ALERT_RESOLVED))
                fprintf(to, "%s: ", config_alert_event_name(lead->event));
        else if (rank_in_message(lead, n, count) == RANK_ENDED_FAILURE)
                fputs("recovered: ", to);
        /* A summary without room for another character may have been cut within a word. */
        const char *last_space = strrchr(lead->summary, ' ');
        if (last_space && strlen(lead->summary) + UTF8_CHARACTER_MAX >= sizeof(lead->summary))
                fprintf(to, "%.*s ...", (int)(last_space - lead->summary), lead->summary);
        else
                fputs(lead->summary, to);
        for (size_t i = 0; i < count; i++)
                more += n[i].incident != lead->incident && n[i].event & (ALERT_DOWN | ALERT_PROBLEM) &&
                        rank_in_message(&n[i], n, count) >= RANK_FAILURE;
        if (more > 0)
                fprintf(to, " (and %zu more)", more);
        if (impact && impact[0])
                fprintf(to, "; %s", impact);
}

static void write_counts(FILE *to, const struct notification *n, size_t count)
{
        bool first = true;

        for (int i = 0; i < ALERT_EVENT_COUNT; i++) {
                size_t of_this = 0;

                for (size_t k = 0; k < count; k++)
                        of_this += n[k].event == 1U << i;
                if (of_this > 0)
                        fprintf(to, "%s%zu %s", first ? "" : ", ", of_this, config_alert_event_name(1U << i));
                first = first && of_this == 0;
        }
        fprintf(to, ": %s...", n->subject[0] ? n->subject : n->kind);
}

char *notification_format_subject(const char *cluster, const struct notification *n, size_t count,
                                  const char *impact)
{
        char *text = nullptr;
        size_t size;
        FILE *to = memory_stream_open(&text, &size);

        fprintf(to, "[%s] ", cluster);
        if (notification_find_lead(n, count)->summary[0])
                write_summary(to, n, count, impact);
        else if (count == 1)
                fprintf(to, "%s: %s", config_alert_event_name(n->event),
                        n->subject[0] ? n->subject : n->kind);
        else
                write_counts(to, n, count);
        fclose(to);
        return text;
}

char *notification_format_body(const char *cluster, const struct notification *n, size_t count)
{
        char *text = nullptr, when[NOTIFICATION_TIME_SIZE];
        size_t size;
        FILE *to = memory_stream_open(&text, &size);

        for (size_t i = 0; i < count; i++)
                fprintf(to, "%s  %s  %s\n    %s\n    reported by %s\n\n",
                        notification_format_time(n[i].wall_us, when), config_alert_event_name(n[i].event),
                        n[i].subject[0] ? n[i].subject : n[i].kind, n[i].text, n[i].node);
        fprintf(to,
                "-- \n"
                "cluster %s: run 'haven status' and 'haven checks' to see the current state\n",
                cluster);
        fclose(to);
        return text;
}

void alert_json_set(json_t *object, const char *key, const char *text)
{
        int r = json_object_set_new(object, key, json_string_sanitized(text));
        assert(r == 0);
}

json_t *notification_batch_to_json(const char *cluster, const char *id, const struct notification *n,
                                   size_t count)
{
        json_t *message = json_object(), *list = json_array();
        char when[NOTIFICATION_TIME_SIZE];

        assert(message && list);
        alert_json_set(message, "cluster", cluster);
        alert_json_set(message, "id", id);
        for (size_t i = 0; i < count; i++) {
                json_t *one = json_object();
                struct notification_subject parts;

                notification_split_subject(&n[i], &parts);
                alert_json_set(one, "alert", config_alert_event_name(n[i].event));
                alert_json_set(one, "event", n[i].kind);
                alert_json_set(one, "subject", n[i].subject);
                alert_json_set(one, "watch", parts.watch);
                alert_json_set(one, "service", parts.service);
                alert_json_set(one, "host", parts.host);
                alert_json_set(one, "text", n[i].text);
                alert_json_set(one, "node", n[i].node);
                alert_json_set(one, "time", notification_format_time(n[i].wall_us, when));
                json_array_append_new(list, one);
        }
        json_object_set_new(message, "alerts", list);
        return message;
}
