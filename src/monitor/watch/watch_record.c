/* Encodes failures and the operators' marks as records of the replicated alert state. Runs in haven-core.
 *
 * Times are stored as wall-clock times, because two machines or two boots share no other clock. If the clocks
 * of two nodes differ, a node that takes over a watch may therefore send a reminder too early or too late. */
#include "monitor/watch/watch_internal.h"

#include "base/bytes.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* Record format of a service: version u8, name string, state u8, flags u8 (FLAG_FLAPPING, FLAG_BLIND), since
 * u64, message string. One entry follows for each alert that was notified: text_id() of its name u32, flags
 * u8 (FLAG_TOLD_ACKNOWLEDGED), times u32, when u64.
 *
 * Later additions to the format are entries of the same form, with names that no alert can have. An older
 * release skips them like the entries of an unknown alert. */
#define RECORD_VERSION 1
#define ENTRY_FAILURES "(failures)" /* An entry whose `times` field is the number of consecutive failures. */
/* An entry whose `when` field is the time of a change between up and down. The newest comes first. */
#define ENTRY_FLIP "(flip)"
/* Precedes an alert's name if the alert was told that the service is "unknown" rather than down. */
#define ENTRY_BLIND "(blind)"

/* WATCHED_BLIND is stored as WATCHED_UNKNOWN with FLAG_BLIND. An older release takes that for a service
 * without a result. */
enum { FLAG_FLAPPING = 1, FLAG_BLIND = 2, FLAG_TOLD_ACKNOWLEDGED = 1 };

/* Returns the name under which the entry of this alert is stored. */
static uint32_t told_name(const struct config_alert *a, bool blind)
{
        char name[sizeof(ENTRY_BLIND) + NAME_SIZE];

        snprintf(name, sizeof(name), "%s%s", blind ? ENTRY_BLIND : "", a->name);
        return text_id(name);
}

static int64_t to_wall(instant at, const struct watched *t)
{
        return t->since_wall_us + span_between(t->since, at).us;
}

instant watch_instant(int64_t wall_us, const struct watch_time *time)
{
        int64_t ago = time->wall_us - wall_us;

        return (instant){ago < 0 ? time->now.us : ago >= time->now.us ? 1 : time->now.us - ago};
}

static void put_entry(struct writer *out, const struct watched *t, uint32_t name, unsigned flags,
                      uint32_t times, instant at)
{
        put_u32(out, name);
        put_u8(out, (uint8_t)flags);
        put_u32(out, times);
        put_u64(out, (uint64_t)to_wall(at, t));
}

size_t watch_record(const struct watches *w, size_t i, uint8_t bytes[static WATCH_RECORD_MAX])
{
        const struct watched *t = &w->watched[i];
        char name[WATCHED_NAME];
        struct writer out;
        bool told = false;

        for (int a = 0; a < ALERTS_MAX; a++)
                told |= t->told[a].told;
        if (!watched_fails(t) && !t->flapping && !told && t->flip_count == 0)
                return 0;
        writer_init(&out, bytes, WATCH_RECORD_MAX);
        put_u8(&out, RECORD_VERSION);
        put_text(&out, watched_name(w, t, name));
        put_u8(&out, (uint8_t)(t->state == WATCHED_BLIND ? WATCHED_UNKNOWN : t->state));
        put_u8(&out,
               (uint8_t)((t->flapping ? FLAG_FLAPPING : 0) | (t->state == WATCHED_BLIND ? FLAG_BLIND : 0)));
        put_u64(&out, (uint64_t)t->since_wall_us);
        put_text(&out, t->text);
        for (size_t a = 0; a < w->config->alert_count; a++)
                if (t->told[a].told)
                        put_entry(&out, t, told_name(&w->config->alert[a], t->told[a].blind),
                                  t->told[a].told_acknowledged ? FLAG_TOLD_ACKNOWLEDGED : 0, t->told[a].times,
                                  t->told[a].at);
        if (watches_counted(w, i) > 0 && watched_failures(t) > 0)
                put_entry(&out, t, text_id(ENTRY_FAILURES), 0, (uint32_t)watched_failures(t), t->since);
        for (int k = 0; k < t->flip_count; k++)
                put_entry(&out, t, text_id(ENTRY_FLIP), 0, 0, t->flip[k]);
        return out.failed ? 0 : (size_t)(out.at - bytes);
}

static void learn_entries(const struct watches *w, struct watched *t, struct reader *r,
                          const struct watch_time *time)
{
        memset(t->told, 0, sizeof(t->told));
        rows_continue(t, 0);
        t->flip_count = 0;
        while (!r->failed && reader_left(r) > 0) {
                uint32_t name = get_u32(r);
                uint8_t flags = get_u8(r);
                uint32_t times = get_u32(r);
                instant at = watch_instant((int64_t)get_u64(r), time);

                if (r->failed)
                        return;
                if (name == text_id(ENTRY_FAILURES))
                        rows_continue(t, times < WATCHED_ROW ? (int)times : WATCHED_ROW);
                else if (name == text_id(ENTRY_FLIP) && t->flip_count < WATCHED_FLIPS)
                        t->flip[t->flip_count++] = at;
                for (size_t a = 0; a < w->config->alert_count; a++)
                        if (told_name(&w->config->alert[a], false) == name ||
                            told_name(&w->config->alert[a], true) == name)
                                t->told[a] = (struct watched_told){
                                        .told = true,
                                        .blind = told_name(&w->config->alert[a], true) == name,
                                        .told_acknowledged = flags & 1,
                                        .times = times,
                                        .at = at};
        }
}

int watch_learn(struct watches *w, const uint8_t *bytes, size_t n, const struct watch_time *time)
{
        char name[WATCHED_NAME], text[WATCHED_TEXT];
        struct reader r;

        reader_init(&r, bytes, n);
        uint8_t version = get_u8(&r);
        get_text(&r, name, sizeof(name));
        uint8_t state = get_u8(&r), flags = get_u8(&r);
        int64_t since = (int64_t)get_u64(&r);
        get_text(&r, text, sizeof(text));
        if (r.failed || version != RECORD_VERSION || state > WATCHED_DOWN)
                return -EBADMSG;
        int i = watches_find(w, name);
        if (i < 0)
                return -ENOENT;
        struct watched *t = &w->watched[i];
        if (w->here[t->watch])
                return -EBUSY;
        struct watched fresh = *t;
        fresh.state =
                state == WATCHED_UNKNOWN && flags & FLAG_BLIND ? WATCHED_BLIND : (enum watched_state)state;
        fresh.flapping = flags & FLAG_FLAPPING;
        fresh.since_wall_us = since;
        fresh.since = watch_instant(since, time);
        /* This node has just learned of the failure, for example after a restart, and cannot know whether a
         * dependency was failing a moment ago. Assume that one was, which delays the notification until the
         * service has had time to recover. */
        if (watched_fails(&fresh) && !watched_fails(t))
                fresh.unblocked = time->now;
        text_copy(fresh.text, sizeof(fresh.text), text);
        learn_entries(w, &fresh, &r, time);
        if (r.failed)
                return -EBADMSG;
        *t = fresh;
        return i;
}

void watch_forget(struct watches *w, size_t i, const struct watch_time *time)
{
        struct watched *t = &w->watched[i];

        if (w->here[t->watch])
                return;
        /* The real state may also be unknown. Only the node that runs the watch can tell the two apart. */
        t->state = WATCHED_UP;
        t->since = time->now;
        t->since_wall_us = time->wall_us;
        t->flapping = false;
        t->flip_count = 0;
        rows_continue(t, 0);
        t->text[0] = '\0';
        memset(t->told, 0, sizeof(t->told));
}

/* Record format of a mark: version u8, kind u8, about string, since u64, until u64, who string, text string,
 * left u64.
 *
 * The expiry is stored twice. `left` is the remaining duration. Readers use it, because it does not depend on
 * the wall clock, which may differ between nodes or be corrected. `until` is the expiry time on the writer's
 * wall clock, or 0 if the mark does not expire. Older releases do not know `left`, and use `until`
 * instead. */

size_t watch_mark_record(const struct watch_mark *m, const struct watch_time *time,
                         uint8_t bytes[static WATCH_RECORD_MAX])
{
        bool ends = m->until.us != INSTANT_NEVER.us;
        int64_t left = ends ? span_max(span_between(time->now, m->until), span_us(1)).us : 0;
        struct writer out;

        writer_init(&out, bytes, WATCH_RECORD_MAX);
        put_u8(&out, RECORD_VERSION);
        put_u8(&out, (uint8_t)m->kind);
        put_text(&out, m->about);
        put_u64(&out, (uint64_t)m->since_wall_us);
        put_u64(&out, (uint64_t)(ends ? time->wall_us + left : 0));
        put_text(&out, m->who);
        put_text(&out, m->text);
        put_u64(&out, (uint64_t)left);
        return (size_t)(out.at - bytes);
}

int watch_mark_read(const uint8_t *bytes, size_t n, span ago, const struct watch_time *time,
                    struct watch_mark *ret_mark)
{
        struct watch_mark m = {0};
        struct reader r;

        reader_init(&r, bytes, n);
        uint8_t version = get_u8(&r), kind = get_u8(&r);
        get_text(&r, m.about, sizeof(m.about));
        m.since_wall_us = (int64_t)get_u64(&r);
        uint64_t until = get_u64(&r);
        get_text(&r, m.who, sizeof(m.who));
        get_text(&r, m.text, sizeof(m.text));
        /* Older releases do not store `left`. They write the record when the mark begins, so the remaining
         * time is the mark's whole duration. */
        int64_t left =
                reader_left(&r) > 0 ? (int64_t)get_u64(&r) : (int64_t)(until - (uint64_t)m.since_wall_us);
        if (r.failed || version != RECORD_VERSION || kind > MARK_DISABLED || m.about[0] == '\0' ||
            left > SPAN_FOREVER.us || left < -SPAN_FOREVER.us)
                return -EBADMSG;
        m.kind = (enum watch_mark_kind)kind;
        m.until = until == 0 ? INSTANT_NEVER : instant_add(time->now, span_sub(span_us(left), ago));
        *ret_mark = m;
        return 0;
}
