/* The operator's interface to watches: their part of the status, the list for `haven checks`, and the
 * commands that acknowledge failures and suppress alerts. */
#include "daemon/core/monitoring/watch.h"

#include "api/view_json.h"
#include "base/duration.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static const char *const state_names[] = {[WATCHED_UNKNOWN] = "unknown",
                                          [WATCHED_UP] = "up",
                                          [WATCHED_DOWN] = "down",
                                          [WATCHED_BLIND] = "unknown"};
static const char *const mark_names[] = {
        [MARK_ACKNOWLEDGED] = "acknowledged", [MARK_SILENCED] = "silenced", [MARK_DISABLED] = "disabled"};

/* Returns whether `t` ranks before `than`: down comes before unknown, and then the oldest failure comes
 * first. */
static bool is_worse(const struct watched *t, const struct watched *than)
{
        return t->state != than->state ? t->state == WATCHED_DOWN : instant_before(t->since, than->since);
}

static void view_watch(const struct watching *w, int watch, struct view_watch *v)
{
        const struct config_watch *c = &w->core->config->watch[watch];
        const struct watched *oldest = NULL;
        struct watch_time time = watching_time();
        struct watch_summary summary;
        char age[SPAN_TEXT], rest[48] = "";
        int more = -1;

        text_copy(v->name, sizeof(v->name), c->name);
        if (watching_summary(w, watch, &summary)) {
                text_copy(v->node, sizeof(v->node), summary.node);
                v->up = summary.up;
                v->down = summary.down;
                v->unknown = summary.unknown;
        }
        for (size_t i = 0; i < watches_count(w->watches); i++) {
                const struct watched *t = watches_get(w->watches, i);
                if (t->watch != watch || !watched_fails(t))
                        continue;
                more++;
                if (!oldest || is_worse(t, oldest))
                        oldest = t;
        }
        if (!oldest)
                return;
        const struct watch_mark *m = watches_marked(w->watches, oldest, MARK_ACKNOWLEDGED, time.now);
        if (more > 0)
                text_format(rest, sizeof(rest), "; %d more, see 'haven checks'", more);
        size_t n = text_format(v->text, sizeof(v->text) - strlen(rest), "%s@%s %s for %s%s%s: %s",
                               c->service[oldest->service].name, c->host[oldest->host],
                               state_names[oldest->state],
                               duration_readable(span_between(oldest->since, time.now), age),
                               m ? ", acknowledged by " : "", m ? m->who : "", oldest->text);
        text_copy(v->text + n, sizeof(v->text) - n, rest);
}

void core_watch_view(const struct core *core, struct view *v)
{
        const struct watching *w = core->watching;
        struct desk_view desk;
        char age[SPAN_TEXT];

        if (!w)
                return;
        v->watch_count = (int)core->config->watch_count;
        for (int i = 0; i < v->watch_count; i++)
                view_watch(w, i, &v->watch[i]);
        desk_view(w->desk, &desk);
        v->alerts_waiting = (int)desk.waiting;
        int64_t old = desk.oldest_wall_us ? watching_time().wall_us - desk.oldest_wall_us : 0;
        if (old < 10000000 && desk.trouble[0] == '\0' && desk.dropped == 0)
                return; /* Delivery is working normally. */
        text_format(v->alerts_text, sizeof(v->alerts_text), "%zu pending (oldest %s)%s%s%s", desk.waiting,
                    duration_readable(span_us(old), age), desk.trouble[0] ? "; " : "", desk.trouble,
                    desk.dropped ? "; some alerts were dropped, see the log" : "");
}

static void set_text(json_t *object, const char *key, const char *text)
{
        json_object_set_new(object, key, text_to_json(text));
}

/* Returns the reason why the service's alerts are suppressed, or "". */
static const char *quiet_of(const struct watching *w, const struct watched *t, const struct watch_time *time)
{
        static const enum watch_mark_kind kinds[] = {MARK_DISABLED, MARK_SILENCED, MARK_ACKNOWLEDGED};

        for (size_t i = 0; i < COUNT(kinds); i++)
                if (watches_marked(w->watches, t, kinds[i], time->now))
                        return mark_names[kinds[i]];
        return t->blocked ? "behind a failure" : t->flapping ? "flapping" : "";
}

/* Counts, for each watch, the services whose check is known to be unable to run (WATCHED_BLIND). */
static void count_blind(const struct watching *w, int count[static WATCHES_MAX])
{
        memset(count, 0, WATCHES_MAX * sizeof(*count));
        for (size_t i = 0; i < watches_count(w->watches); i++)
                count[watches_get(w->watches, i)->watch] +=
                        watches_get(w->watches, i)->state == WATCHED_BLIND;
}

/* Returns the service's state as far as this node knows it. `blind` is the result of count_blind().
 *
 * If another node runs the watch, this node knows only which services are failing or cannot be checked, and
 * the total number in each state. Any other service is either up or has no result yet. It is shown as up if
 * the services that cannot be checked account for the whole "unknown" count. */
static enum watched_state state_seen(const struct watching *w, const struct watched *t, const int *blind)
{
        struct watch_summary summary;

        if (watches_runs(w->watches, t->watch) || watched_fails(t))
                return t->state;
        return watching_summary(w, t->watch, &summary) && summary.unknown <= blind[t->watch]
                       ? WATCHED_UP
                       : WATCHED_UNKNOWN;
}

/* Returns whether this node's text and age for the service are current. They are if this node runs the watch.
 * Otherwise they are current only for a failing service, because only failures are sent to other nodes in
 * detail. */
static bool knows_details(const struct watching *w, const struct watched *t)
{
        return watches_runs(w->watches, t->watch) || watched_fails(t);
}

static json_t *report_watched(const struct watching *w, const struct watched *t, const int *blind,
                              const struct watch_time *time)
{
        const struct config_watch *c = &w->core->config->watch[t->watch];
        bool knows_age = knows_details(w, t) && t->since.us != 0;
        json_t *one = json_object();

        set_text(one, "watch", c->name);
        set_text(one, "service", c->service[t->service].name);
        set_text(one, "host", c->host[t->host]);
        set_text(one, "state", state_names[state_seen(w, t, blind)]);
        json_object_set_new(one, "age_us",
                            json_integer(knows_age ? span_between(t->since, time->now).us : -1));
        json_object_set_new(one, "failures", json_integer(watched_failures(t)));
        set_text(one, "text", knows_details(w, t) ? t->text : "");
        set_text(one, "quiet", quiet_of(w, t, time));
        return one;
}

static json_t *report_marks(const struct watching *w, const struct watch_time *time)
{
        json_t *marks = json_array();

        for (size_t i = 0; i < watches_mark_count(w->watches); i++) {
                const struct watch_mark *m = watches_mark_get(w->watches, i);
                json_t *one = json_object();
                set_text(one, "kind", mark_names[m->kind]);
                set_text(one, "about", m->about);
                set_text(one, "who", m->who);
                set_text(one, "text", m->text);
                json_object_set_new(
                        one, "left_us",
                        json_integer(m->until.us == INSTANT_NEVER.us
                                             ? -1
                                             : span_max(span_between(time->now, m->until), SPAN_ZERO).us));
                json_array_append_new(marks, one);
        }
        return marks;
}

json_t *core_watch_report(void *user)
{
        struct core *core = user;
        const struct watching *w = core->watching;
        struct watch_time time = watching_time();
        json_t *report = json_object(), *watched = json_array(), *alerts = json_object();
        struct desk_view desk;
        int blind[WATCHES_MAX];

        json_object_set_new(report, "own", core_health_report(core));
        if (!w)
                return report;
        count_blind(w, blind);
        for (size_t i = 0; i < watches_count(w->watches); i++)
                json_array_append_new(watched, report_watched(w, watches_get(w->watches, i), blind, &time));
        desk_view(w->desk, &desk);
        json_object_set_new(alerts, "waiting", json_integer((json_int_t)desk.waiting));
        json_object_set_new(alerts, "dropped", json_integer((json_int_t)desk.dropped));
        set_text(alerts, "text", desk.trouble);
        json_object_set_new(report, "others", watching_report_checks(w));
        json_object_set_new(report, "watched", watched);
        json_object_set_new(report, "marks", report_marks(w, &time));
        json_object_set_new(report, "alerts", alerts);
        return report;
}

/* --- Commands --- */

static void enable(struct watching *w, const char *about, const char *who, struct api_reply *reply)
{
        char text[320];
        int taken = 0;

        for (size_t i = watches_mark_count(w->watches); i-- > 0;) {
                struct watch_mark m = *watches_mark_get(w->watches, i);
                if (strcmp(m.about, about) != 0)
                        continue;
                watching_unmark(w, m.kind, m.about);
                text_format(text, sizeof(text), "no longer %s, by %s", mark_names[m.kind], who);
                core_tell(w->core, "order", CODE_ALERTS_RESUMED, about, 0, text);
                taken++;
        }
        text_format(
                text, sizeof(text),
                "'%s' itself is not acknowledged, silenced or disabled, so nothing was changed; 'haven checks' shows the objects whose alerts are suppressed",
                about);
        api_reply_send(reply, taken ? 0 : -ENOENT, taken ? "alerts are enabled again" : text);
}

static bool has_mark(const struct watching *w, const struct watch_mark *mark)
{
        for (size_t i = 0; i < watches_mark_count(w->watches); i++) {
                const struct watch_mark *m = watches_mark_get(w->watches, i);
                if (m->kind == mark->kind && strcmp(m->about, mark->about) == 0 &&
                    strcmp(m->text, mark->text) == 0)
                        return true;
        }
        return false;
}

/* Returns whether every current failure is acknowledged. An acknowledgment does not cover failures that begin
 * after it. */
static bool all_are_acknowledged(const struct watching *w, instant now)
{
        for (size_t i = 0; i < watches_count(w->watches); i++) {
                const struct watched *t = watches_get(w->watches, i);
                if (watched_fails(t) && !watches_marked(w->watches, t, MARK_ACKNOWLEDGED, now))
                        return false;
        }
        return true;
}

void core_watch_order(struct core *core, const struct request *c, struct api_reply *reply)
{
        struct watching *w = core->watching;
        struct watch_time time = watching_time();
        struct watch_mark m = {.since_wall_us = time.wall_us, .until = INSTANT_NEVER};
        char text[320];

        m.kind = c->kind == REQUEST_ACK       ? MARK_ACKNOWLEDGED
                 : c->kind == REQUEST_SILENCE ? MARK_SILENCED
                                              : MARK_DISABLED;
        text_copy(m.about, sizeof(m.about), c->about);
        text_copy(m.who, sizeof(m.who), c->who[0] ? c->who : "somebody");
        text_copy(m.text, sizeof(m.text), c->text);
        if (c->kind == REQUEST_SILENCE)
                m.until = instant_add(time.now, c->lasts);
        if (c->kind == REQUEST_ENABLE) {
                enable(w, c->about, m.who, reply);
                return;
        }
        if (!watches_knows(w->watches, c->about)) {
                text_format(text, sizeof(text),
                            "there is no monitored object '%s'; 'haven checks' lists them all", c->about);
                api_reply_send(reply, -ENOENT, text);
                return;
        }
        if (c->kind == REQUEST_ACK && !watches_mark_matters(w->watches, &m)) {
                text_format(text, sizeof(text), "%s has no failure to acknowledge", c->about);
                api_reply_send(reply, -ENOENT, text);
                return;
        }
        if (has_mark(w, &m) &&
            (c->kind == REQUEST_DISABLE || (c->kind == REQUEST_ACK && all_are_acknowledged(w, time.now))))
                api_reply_unchanged(reply);
        int error = watching_mark(w, &m);
        text_format(text, sizeof(text), "%s by %s%s%s", mark_names[m.kind], m.who, m.text[0] ? ": " : "",
                    m.text);
        if (!error)
                core_tell(core, "order", CODE_ALERTS_SUPPRESSED, c->about, 0, text);
        api_reply_send(reply, error, error ? strerror(-error) : mark_names[m.kind]);
}
