/* Encodes service failures and suppressions (services that operators have acknowledged, silenced or disabled)
 * as records of the replicated alert state. Runs in haven-core.
 *
 * Times are stored as wall-clock times, because two machines or two boots share no other clock. If the clocks
 * of two nodes differ, a node that takes over a watch may therefore send a reminder too early or too late. */
#include "monitor/watch/watch_internal.h"

#include "base/bytes.h"
#include "base/text.h"

#include <errno.h>

/* Record format of a service: version u8, name string, state u8, flags u8 (FLAG_FLAPPING, FLAG_UNCHECKABLE),
 * since u64, message string, and the entries of incident_encode(). */
#define RECORD_VERSION 1

/* WATCH_TARGET_UNCHECKABLE is stored as WATCH_TARGET_UNKNOWN with FLAG_UNCHECKABLE. An older release takes
 * that for a service without a result. */
enum { FLAG_FLAPPING = 1, FLAG_UNCHECKABLE = 2 };

size_t watch_encode_target(const struct watches *w, size_t i, uint8_t bytes[static WATCH_RECORD_MAX])
{
        const struct watch_target *t = &w->targets[i];
        char name[WATCH_TARGET_NAME_SIZE];
        struct writer out;

        if (watch_target_is_settled(t))
                return 0;
        writer_init(&out, bytes, WATCH_RECORD_MAX);
        writer_put_u8(&out, RECORD_VERSION);
        writer_put_text(&out, watch_target_name(w, t, name));
        writer_put_u8(&out,
                      (uint8_t)(t->state == WATCH_TARGET_UNCHECKABLE ? WATCH_TARGET_UNKNOWN : t->state));
        writer_put_u8(&out, (uint8_t)((t->incident.flapping ? FLAG_FLAPPING : 0) |
                                      (t->state == WATCH_TARGET_UNCHECKABLE ? FLAG_UNCHECKABLE : 0)));
        writer_put_u64(&out, (uint64_t)t->since_wall_us);
        writer_put_text(&out, t->text);
        incident_encode(&t->incident, w->config, t->since_wall_us - t->since.us,
                        watches_max_failures_before_alert(w, i) > 0 ? (uint32_t)watch_target_failure_streak(t)
                                                                    : 0,
                        &out);
        return out.failed ? 0 : (size_t)(out.at - bytes);
}

int watch_apply_target_record(struct watches *w, const uint8_t *bytes, size_t n,
                              const struct watch_time *time)
{
        char name[WATCH_TARGET_NAME_SIZE], text[WATCH_TARGET_TEXT_SIZE];
        struct reader r;

        reader_init(&r, bytes, n);
        uint8_t version = reader_get_u8(&r);
        reader_get_text(&r, name, sizeof(name));
        uint8_t state = reader_get_u8(&r), flags = reader_get_u8(&r);
        int64_t since = (int64_t)reader_get_u64(&r);
        reader_get_text(&r, text, sizeof(text));
        if (r.failed || version != RECORD_VERSION || state > WATCH_TARGET_DOWN)
                return -EBADMSG;
        int i = watches_find_target(w, name);
        if (i < 0)
                return -ENOENT;
        struct watch_target *t = &w->targets[i];
        if (w->runs_locally[t->watch])
                return -EBUSY;
        struct watch_target fresh = *t;
        fresh.state = state == WATCH_TARGET_UNKNOWN && flags & FLAG_UNCHECKABLE
                              ? WATCH_TARGET_UNCHECKABLE
                              : (enum watch_target_state)state;
        fresh.incident.flapping = flags & FLAG_FLAPPING;
        fresh.since_wall_us = since;
        fresh.since = incident_wall_to_instant(since, time->now, time->wall_us);
        /* This node has just learned of the failure, for example after a restart, and cannot know whether a
         * dependency was failing a moment ago. Assume that one was, which delays the notification until the
         * service has had time to recover. */
        if (watch_target_is_failing(&fresh) && !watch_target_is_failing(t))
                fresh.dependencies_recovered_at = time->now;
        text_copy(fresh.text, sizeof(fresh.text), text);
        uint32_t failures = incident_decode(&fresh.incident, w->config, time->now, time->wall_us, &r);
        watch_inherit_failure_streak(&fresh, failures < WATCH_FAILURE_STREAK_MAX ? (int)failures
                                                                                 : WATCH_FAILURE_STREAK_MAX);
        if (r.failed)
                return -EBADMSG;
        *t = fresh;
        return i;
}

void watch_reset_target_to_up(struct watches *w, size_t i, const struct watch_time *time)
{
        struct watch_target *t = &w->targets[i];

        if (w->runs_locally[t->watch])
                return;
        /* A service without a record is either up or has no result yet. Only the node that runs its checks
         * knows which, so assume that it is up. */
        t->state = WATCH_TARGET_UP;
        t->since = time->now;
        t->since_wall_us = time->wall_us;
        t->incident = (struct incident){0};
        watch_inherit_failure_streak(t, 0);
        t->text[0] = '\0';
}

/* Record format of a suppression (acknowledgment, silence or disabling): version u8, kind u8, about string,
 * since u64, until u64, who string, text string, left u64.
 *
 * The expiry is stored twice. `left` is the remaining duration. Readers use it, because it does not depend on
 * the wall clock, which may differ between nodes or be corrected. `until` is the expiry time on the writer's
 * wall clock, or 0 if the suppression does not expire. Older releases do not know `left`, and use `until`
 * instead. */

size_t watch_encode_suppression(const struct watch_suppression *suppression, const struct watch_time *time,
                                uint8_t bytes[static WATCH_RECORD_MAX])
{
        bool ends = suppression->until.us != INSTANT_NEVER.us;
        int64_t left = ends ? span_max(span_between(time->now, suppression->until), span_us(1)).us : 0;
        struct writer out;

        writer_init(&out, bytes, WATCH_RECORD_MAX);
        writer_put_u8(&out, RECORD_VERSION);
        writer_put_u8(&out, (uint8_t)suppression->type);
        writer_put_text(&out, suppression->about);
        writer_put_u64(&out, (uint64_t)suppression->since_wall_us);
        writer_put_u64(&out, (uint64_t)(ends ? time->wall_us + left : 0));
        writer_put_text(&out, suppression->who);
        writer_put_text(&out, suppression->text);
        writer_put_u64(&out, (uint64_t)left);
        return (size_t)(out.at - bytes);
}

int watch_decode_suppression(const uint8_t *bytes, size_t n, span ago, const struct watch_time *time,
                             struct watch_suppression *ret_suppression)
{
        struct watch_suppression m = {0};
        struct reader r;

        reader_init(&r, bytes, n);
        uint8_t version = reader_get_u8(&r), kind = reader_get_u8(&r);
        reader_get_text(&r, m.about, sizeof(m.about));
        m.since_wall_us = (int64_t)reader_get_u64(&r);
        uint64_t until = reader_get_u64(&r);
        reader_get_text(&r, m.who, sizeof(m.who));
        reader_get_text(&r, m.text, sizeof(m.text));
        /* Older releases do not store the remaining time `left`. They write the record when the suppression
         * begins, so the remaining time equals its whole duration. */
        int64_t left = reader_remaining(&r) > 0 ? (int64_t)reader_get_u64(&r)
                                                : (int64_t)(until - (uint64_t)m.since_wall_us);
        if (r.failed || version != RECORD_VERSION || kind > SUPPRESSION_DISABLED || m.about[0] == '\0' ||
            left > SPAN_FOREVER.us || left < -SPAN_FOREVER.us)
                return -EBADMSG;
        m.type = (enum watch_suppression_type)kind;
        m.until = until == 0 ? INSTANT_NEVER : instant_add(time->now, span_sub(span_us(left), ago));
        *ret_suppression = m;
        return 0;
}
