/* Encodes service failures and suppressions (services that operators have acknowledged, silenced or disabled)
 * as records of the replicated alert state. Runs in haven-core.
 *
 * Times are stored as wall-clock times, because two machines or two boots share no other clock. If the clocks
 * of two nodes differ, a node that takes over a watch may therefore send a reminder too early or too late. */
#include "monitor/watch/watch_internal.h"

#include "base/bytes.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* Record format of a service: version u8, name string, state u8, flags u8 (FLAG_FLAPPING, FLAG_UNCHECKABLE),
 * since u64, message string. One entry follows for each alert that was notified: text_hash() of its name u32,
 * flags u8 (FLAG_ACK_NOTIFIED), times u32, when u64.
 *
 * Later additions to the format are entries of the same form, with names that no alert can have. An older
 * release skips them like the entries of an unknown alert. */
#define RECORD_VERSION 1
/* The name of the entry in a service's record whose `times` field holds the number of consecutive
 * failures. */
#define ENTRY_FAILURES "(failures)"
/* The name of an entry in a service's record whose `when` field holds the time of a change between up and
 * down. The newest such entry comes first. */
#define ENTRY_TRANSITION "(flip)"
/* In a service's record, this prefix is added to an alert's name if the alert reported that the service is
 * "unknown" rather than down. */
#define ENTRY_UNCHECKABLE "(blind)"

/* WATCH_TARGET_UNCHECKABLE is stored as WATCH_TARGET_UNKNOWN with FLAG_UNCHECKABLE. An older release takes
 * that for a service without a result. */
enum { FLAG_FLAPPING = 1, FLAG_UNCHECKABLE = 2, FLAG_ACK_NOTIFIED = 1 };

/* Returns the hash that identifies this alert's entry in a service's record. `uncheckable` means that the
 * alert reported that the service cannot be checked. */
static uint32_t alert_entry_id(const struct config_alert *a, bool uncheckable)
{
        char name[sizeof(ENTRY_UNCHECKABLE) + NAME_SIZE];

        snprintf(name, sizeof(name), "%s%s", uncheckable ? ENTRY_UNCHECKABLE : "", a->name);
        return text_hash(name);
}

static int64_t instant_to_wall_us(instant at, const struct watch_target *t)
{
        return t->since_wall_us + span_between(t->since, at).us;
}

instant watch_wall_to_instant(int64_t wall_us, const struct watch_time *time)
{
        int64_t ago = time->wall_us - wall_us;

        return (instant){ago < 0 ? time->now.us : ago >= time->now.us ? 1 : time->now.us - ago};
}

static void encode_entry(struct writer *out, const struct watch_target *t, uint32_t name, unsigned flags,
                         uint32_t times, instant at)
{
        writer_put_u32(out, name);
        writer_put_u8(out, (uint8_t)flags);
        writer_put_u32(out, times);
        writer_put_u64(out, (uint64_t)instant_to_wall_us(at, t));
}

size_t watch_encode_target(const struct watches *w, size_t i, uint8_t bytes[static WATCH_RECORD_MAX])
{
        const struct watch_target *t = &w->targets[i];
        char name[WATCH_TARGET_NAME_SIZE];
        struct writer out;
        bool notified = false;

        for (int a = 0; a < ALERTS_MAX; a++)
                notified |= t->notify_state[a].notified;
        if (!watch_target_is_failing(t) && !t->flapping && !notified && t->transition_count == 0)
                return 0;
        writer_init(&out, bytes, WATCH_RECORD_MAX);
        writer_put_u8(&out, RECORD_VERSION);
        writer_put_text(&out, watch_target_name(w, t, name));
        writer_put_u8(&out,
                      (uint8_t)(t->state == WATCH_TARGET_UNCHECKABLE ? WATCH_TARGET_UNKNOWN : t->state));
        writer_put_u8(&out, (uint8_t)((t->flapping ? FLAG_FLAPPING : 0) |
                                      (t->state == WATCH_TARGET_UNCHECKABLE ? FLAG_UNCHECKABLE : 0)));
        writer_put_u64(&out, (uint64_t)t->since_wall_us);
        writer_put_text(&out, t->text);
        for (size_t a = 0; a < w->config->alert_count; a++)
                if (t->notify_state[a].notified)
                        encode_entry(&out, t,
                                     alert_entry_id(&w->config->alert[a], t->notify_state[a].uncheckable),
                                     t->notify_state[a].ack_notified ? FLAG_ACK_NOTIFIED : 0,
                                     t->notify_state[a].reminder_count, t->notify_state[a].notified_at);
        if (watches_max_failures_before_alert(w, i) > 0 && watch_target_failure_streak(t) > 0)
                encode_entry(&out, t, text_hash(ENTRY_FAILURES), 0, (uint32_t)watch_target_failure_streak(t),
                             t->since);
        for (int k = 0; k < t->transition_count; k++)
                encode_entry(&out, t, text_hash(ENTRY_TRANSITION), 0, 0, t->transition_at[k]);
        return out.failed ? 0 : (size_t)(out.at - bytes);
}

static void decode_entries(const struct watches *w, struct watch_target *t, struct reader *r,
                           const struct watch_time *time)
{
        memset(t->notify_state, 0, sizeof(t->notify_state));
        watch_inherit_failure_streak(t, 0);
        t->transition_count = 0;
        while (!r->failed && reader_remaining(r) > 0) {
                uint32_t name = reader_get_u32(r);
                uint8_t flags = reader_get_u8(r);
                uint32_t times = reader_get_u32(r);
                instant at = watch_wall_to_instant((int64_t)reader_get_u64(r), time);

                if (r->failed)
                        return;
                if (name == text_hash(ENTRY_FAILURES))
                        watch_inherit_failure_streak(
                                t, times < WATCH_FAILURE_STREAK_MAX ? (int)times : WATCH_FAILURE_STREAK_MAX);
                else if (name == text_hash(ENTRY_TRANSITION) && t->transition_count < WATCH_TRANSITIONS_MAX)
                        t->transition_at[t->transition_count++] = at;
                for (size_t a = 0; a < w->config->alert_count; a++)
                        if (alert_entry_id(&w->config->alert[a], false) == name ||
                            alert_entry_id(&w->config->alert[a], true) == name)
                                t->notify_state[a] = (struct watch_notify_state){
                                        .notified = true,
                                        .uncheckable = alert_entry_id(&w->config->alert[a], true) == name,
                                        .ack_notified = flags & 1,
                                        .reminder_count = times,
                                        .notified_at = at};
        }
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
        fresh.flapping = flags & FLAG_FLAPPING;
        fresh.since_wall_us = since;
        fresh.since = watch_wall_to_instant(since, time);
        /* This node has just learned of the failure, for example after a restart, and cannot know whether a
         * dependency was failing a moment ago. Assume that one was, which delays the notification until the
         * service has had time to recover. */
        if (watch_target_is_failing(&fresh) && !watch_target_is_failing(t))
                fresh.dependencies_recovered_at = time->now;
        text_copy(fresh.text, sizeof(fresh.text), text);
        decode_entries(w, &fresh, &r, time);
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
        t->flapping = false;
        t->transition_count = 0;
        watch_inherit_failure_streak(t, 0);
        t->text[0] = '\0';
        memset(t->notify_state, 0, sizeof(t->notify_state));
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
