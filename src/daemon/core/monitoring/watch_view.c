/* The operator's interface to service monitoring (`watch` sections): its part of the status, the list for
 * `haven checks`, and the commands that acknowledge failures and suppress alerts. */
#include "daemon/core/monitoring/watch.h"

#include "api/view_json.h"
#include "base/duration.h"
#include "base/text.h"

#include <errno.h>
#include <string.h>

static const char *const state_names[] = {[WATCH_TARGET_UNKNOWN] = "unknown",
                                          [WATCH_TARGET_UP] = "up",
                                          [WATCH_TARGET_DOWN] = "down",
                                          [WATCH_TARGET_UNCHECKABLE] = "unknown"};
static const char *const suppression_names[] = {[SUPPRESSION_ACKNOWLEDGED] = "acknowledged",
                                                [SUPPRESSION_SILENCED] = "silenced",
                                                [SUPPRESSION_DISABLED] = "disabled"};

/* Returns whether the failure of the monitored service `t` is more severe than that of `than`. A service that
 * is down outranks one that cannot be checked. If the states are equal, the older failure is the more
 * severe. */
static bool is_more_severe(const struct watch_target *t, const struct watch_target *than)
{
        return t->state != than->state ? t->state == WATCH_TARGET_DOWN
                                       : instant_before(t->since, than->since);
}

static void fill_watch_status(const struct monitoring *mon, int watch, struct view_watch *v)
{
        const struct config_watch *c = &mon->core->config->watch[watch];
        const struct watch_target *oldest = nullptr;
        struct watch_time time = monitoring_now();
        struct watch_summary summary;
        char age[SPAN_TEXT_SIZE], rest[48] = "";
        int more = -1;

        text_copy(v->name, sizeof(v->name), c->name);
        if (monitoring_get_watch_summary(mon, watch, &summary)) {
                text_copy(v->node, sizeof(v->node), summary.node);
                v->up = summary.up;
                v->down = summary.down;
                v->unknown = summary.unknown;
        }
        for (size_t i = 0; i < watches_target_count(mon->watches); i++) {
                const struct watch_target *t = watches_get_target(mon->watches, i);
                if (t->watch != watch || !watch_target_is_failing(t))
                        continue;
                more++;
                if (!oldest || is_more_severe(t, oldest))
                        oldest = t;
        }
        if (!oldest)
                return;
        const struct watch_suppression *suppression =
                watches_find_suppression(mon->watches, oldest, SUPPRESSION_ACKNOWLEDGED, time.now);
        if (more > 0)
                text_format(rest, sizeof(rest), "; %d more, see 'haven checks'", more);
        size_t n = text_format(
                v->text, sizeof(v->text) - strlen(rest), "%s@%s %s for %s%s%s: %s",
                c->service[oldest->service].name, c->host[oldest->host], state_names[oldest->state],
                duration_format(span_between(oldest->since, time.now), age),
                suppression ? ", acknowledged by " : "", suppression ? suppression->who : "", oldest->text);
        text_copy(v->text + n, sizeof(v->text) - n, rest);
}

void core_watch_view(const struct core *core, struct view *v)
{
        const struct monitoring *mon = core->monitoring;
        struct alert_queue_status queue;
        char age[SPAN_TEXT_SIZE];

        if (!mon)
                return;
        v->watch_count = (int)core->config->watch_count;
        for (int i = 0; i < v->watch_count; i++)
                fill_watch_status(mon, i, &v->watch[i]);
        alert_queue_get_status(mon->alert_queue, &queue);
        v->alerts_waiting = (int)queue.waiting;
        int64_t old = queue.oldest_wall_us ? monitoring_now().wall_us - queue.oldest_wall_us : 0;
        if (old < 10000000 && queue.delivery_problem[0] == '\0' && queue.dropped == 0)
                return; /* Alert delivery is working normally, so the status needs no text about it. */
        text_format(v->alerts_text, sizeof(v->alerts_text), "%zu pending (oldest %s)%s%s%s", queue.waiting,
                    duration_format(span_us(old), age), queue.delivery_problem[0] ? "; " : "",
                    queue.delivery_problem, queue.dropped ? "; some alerts were dropped, see the log" : "");
}

/* Returns the reason why the service's alerts are suppressed, or "". */
static const char *suppression_reason(const struct monitoring *mon, const struct watch_target *t,
                                      const struct watch_time *time)
{
        static const enum watch_suppression_type kinds[] = {SUPPRESSION_DISABLED, SUPPRESSION_SILENCED,
                                                            SUPPRESSION_ACKNOWLEDGED};

        for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
                if (watches_find_suppression(mon->watches, t, kinds[i], time->now))
                        return suppression_names[kinds[i]];
        return t->dependency_failing ? "behind a failure" : t->incident.flapping ? "flapping" : "";
}

/* Adds up, for each `watch` section, the monitored services whose check cannot be run
 * (WATCH_TARGET_UNCHECKABLE). */
static void count_uncheckable_services(const struct monitoring *mon, int count[static WATCHES_MAX])
{
        for (size_t i = 0; i < watches_target_count(mon->watches); i++)
                count[watches_get_target(mon->watches, i)->watch] +=
                        watches_get_target(mon->watches, i)->state == WATCH_TARGET_UNCHECKABLE;
}

/* Returns whether this node has the latest check message and the time of the last state change of a monitored
 * service. It does if it runs the checks itself. Otherwise it does only while the service is failing, because
 * only failures are replicated in detail. */
static bool has_current_details(const struct monitoring *mon, const struct watch_target *t)
{
        return watches_is_run_locally(mon->watches, t->watch) || watch_target_is_failing(t);
}

/* Returns the service's state as far as this node knows it. `uncheckable` is the result of
 * count_uncheckable_services().
 *
 * If another node runs the watch, this node knows only which services are failing or cannot be checked, and
 * the total number in each state. Any other service is either up or has no result yet. It is shown as up if
 * the services that cannot be checked account for the whole "unknown" count. */
static enum watch_target_state infer_service_state(const struct monitoring *mon, const struct watch_target *t,
                                                   const int *uncheckable)
{
        struct watch_summary summary;

        if (has_current_details(mon, t))
                return t->state;
        return monitoring_get_watch_summary(mon, t->watch, &summary) &&
                               summary.unknown <= uncheckable[t->watch]
                       ? WATCH_TARGET_UP
                       : WATCH_TARGET_UNKNOWN;
}

static json_t *service_to_json(const struct monitoring *mon, const struct watch_target *t,
                               const int *uncheckable, const struct watch_time *time)
{
        const struct config_watch *c = &mon->core->config->watch[t->watch];
        bool knows_age = has_current_details(mon, t) && t->since.us != 0;
        json_int_t age_us = knows_age ? span_between(t->since, time->now).us : -1;

        return json_pack("{s:o, s:o, s:o, s:s, s:I, s:I, s:o, s:s}", "watch", view_json_string(c->name),
                         "service", view_json_string(c->service[t->service].name), "host",
                         view_json_string(c->host[t->host]), "state",
                         state_names[infer_service_state(mon, t, uncheckable)], "age_us", age_us, "failures",
                         (json_int_t)watch_target_failure_streak(t), "text",
                         view_json_string(has_current_details(mon, t) ? t->text : ""), "quiet",
                         suppression_reason(mon, t, time));
}

static json_t *suppressions_to_json(const struct monitoring *mon, const struct watch_time *time)
{
        json_t *marks = json_array();

        for (size_t i = 0; i < watches_suppression_count(mon->watches); i++) {
                const struct watch_suppression *s = watches_get_suppression(mon->watches, i);
                json_int_t left_us = s->until.us == INSTANT_NEVER.us
                                             ? -1
                                             : span_max(span_between(time->now, s->until), SPAN_ZERO).us;
                json_array_append_new(
                        marks, json_pack("{s:s, s:o, s:o, s:o, s:I}", "kind", suppression_names[s->type],
                                         "about", view_json_string(s->about), "who", view_json_string(s->who),
                                         "text", view_json_string(s->text), "left_us", left_us));
        }
        return marks;
}

json_t *core_watch_to_json(void *user)
{
        struct core *core = user;
        const struct monitoring *mon = core->monitoring;
        struct watch_time time = monitoring_now();
        json_t *report = json_object();
        struct alert_queue_status queue;
        int uncheckable[WATCHES_MAX] = {0};

        json_object_set_new(report, "own", core_health_to_json(core));
        if (!mon)
                return report;
        json_t *watched = json_array(), *alerts = json_object();
        count_uncheckable_services(mon, uncheckable);
        for (size_t i = 0; i < watches_target_count(mon->watches); i++)
                json_array_append_new(watched, service_to_json(mon, watches_get_target(mon->watches, i),
                                                               uncheckable, &time));
        alert_queue_get_status(mon->alert_queue, &queue);
        json_object_set_new(alerts, "waiting", json_integer((json_int_t)queue.waiting));
        json_object_set_new(alerts, "dropped", json_integer((json_int_t)queue.dropped));
        json_object_set_new(alerts, "text", view_json_string(queue.delivery_problem));
        json_t *names = json_array();
        for (size_t i = 0; i < core->config->alert_count; i++)
                json_array_append_new(names, view_json_string(core->config->alert[i].name));
        json_object_set_new(alerts, "names", names);
        json_object_set_new(report, "others", monitoring_remote_checks_json(mon));
        json_object_set_new(report, "watched", watched);
        json_object_set_new(report, "marks", suppressions_to_json(mon, &time));
        json_object_set_new(report, "alerts", alerts);
        return report;
}

/* --- Commands --- */

static void remove_suppressions(struct monitoring *mon, const char *about, const char *who,
                                struct api_reply *reply)
{
        char text[320];
        int taken = 0;

        for (size_t i = watches_suppression_count(mon->watches); i-- > 0;) {
                struct watch_suppression m = *watches_get_suppression(mon->watches, i);
                if (strcmp(m.about, about) != 0)
                        continue;
                monitoring_remove_suppression(mon, m.type, m.about);
                text_format(text, sizeof(text), "no longer %s, by %s", suppression_names[m.type], who);
                core_log_event(mon->core, "order", CODE_ALERTS_RESUMED, about, 0, text);
                taken++;
        }
        text_format(
                text, sizeof(text),
                "'%s' itself is not acknowledged, silenced or disabled, so nothing was changed; 'haven checks' shows the objects whose alerts are suppressed",
                about);
        api_reply_send(reply, taken ? 0 : -ENOENT, taken ? "alerts are enabled again" : text);
}

static bool has_suppression(const struct monitoring *mon, const struct watch_suppression *mark)
{
        for (size_t i = 0; i < watches_suppression_count(mon->watches); i++) {
                const struct watch_suppression *suppression = watches_get_suppression(mon->watches, i);
                if (suppression->type == mark->type && strcmp(suppression->about, mark->about) == 0 &&
                    strcmp(suppression->text, mark->text) == 0)
                        return true;
        }
        return false;
}

/* Returns whether every current failure is acknowledged. An acknowledgment does not cover failures that begin
 * after it. */
static bool are_all_failures_acknowledged(const struct monitoring *mon, instant now)
{
        for (size_t i = 0; i < watches_target_count(mon->watches); i++) {
                const struct watch_target *t = watches_get_target(mon->watches, i);
                if (watch_target_is_failing(t) &&
                    !watches_find_suppression(mon->watches, t, SUPPRESSION_ACKNOWLEDGED, now))
                        return false;
        }
        return true;
}

static void on_test_done(void *user, enum delivery_result end, const char *why, const char *left)
{
        struct monitoring *mon = user;

        mon->test = nullptr;
        /* After a success, `why` names the mail recipients that were refused. */
        api_reply_send(mon->test_reply, end == DELIVERY_SUCCEEDED && !why[0] ? 0 : -EIO,
                       why[0] ? why : "delivered");
}

/* Delivers a test notification from this node. It bypasses the queue, so that the reply can have the result. */
static void test_alert(struct monitoring *mon, const struct request *request, struct api_reply *reply)
{
        const struct config *c = mon->core->config;
        struct notification n = {.event = ALERT_PROBLEM, .kind = "test", .wall_us = instant_wall_clock_us()};
        char program[PATH_SIZE], id[24];
        struct delivery_setup setup = {.loop = mon->core->loop,
                                       .config = c,
                                       .program = program,
                                       .notifications = &n,
                                       .count = 1,
                                       .id = id,
                                       .on_done = on_test_done,
                                       .user = mon};

        for (size_t i = 0; i < c->alert_count; i++)
                if (strcmp(c->alert[i].name, request->about) == 0)
                        setup.alert = &c->alert[i];
        if (!setup.alert || mon->test) {
                api_reply_send(reply, setup.alert ? -EBUSY : -ENOENT,
                               setup.alert ? "another test is in progress; try again later"
                                           : "there is no such alert; omit the name to test all alerts");
                return;
        }
        text_copy(n.node, sizeof(n.node), c->node[mon->core->self].name);
        text_format(n.summary, sizeof(n.summary), "test of alert %s from %s", setup.alert->name, n.node);
        text_format(n.text, sizeof(n.text), "%s has run 'haven test-alert'; nothing has failed",
                    request->who[0] ? request->who : "an operator");
        text_format(id, sizeof(id), "%016llx", (unsigned long long)n.wall_us);
        int error = path_find_program("haven-alert", program);
        if (!error)
                error = delivery_start(&setup, &mon->test);
        mon->test_reply = reply;
        if (error)
                api_reply_send(reply, error, strerror(-error));
}

/* Returns whether `about` names the cluster, or one of its nodes, groups or real servers. */
static bool names_cluster_object(const struct core *core, const char *about)
{
        if (about[0] == '@')
                return monitoring_count_real_servers(core, about + 1, true) > 0;
        return strcmp(about, core->config->cluster) == 0 || config_find_node(core->config, about) >= 0 ||
               config_find_group(core->config, about) >= 0;
}

void core_handle_monitoring_command(struct core *core, const struct request *request, struct api_reply *reply)
{
        struct monitoring *mon = core->monitoring;
        struct watch_time time = monitoring_now();
        struct watch_suppression m = {.since_wall_us = time.wall_us, .until = INSTANT_NEVER};
        char text[320];

        if (request->type == REQUEST_TEST_ALERT) {
                test_alert(mon, request, reply);
                return;
        }
        m.type = request->type == REQUEST_ACK       ? SUPPRESSION_ACKNOWLEDGED
                 : request->type == REQUEST_SILENCE ? SUPPRESSION_SILENCED
                                                    : SUPPRESSION_DISABLED;
        text_copy(m.about, sizeof(m.about), request->about);
        text_copy(m.who, sizeof(m.who), request->who[0] ? request->who : "somebody");
        text_copy(m.text, sizeof(m.text), request->text);
        if (request->type == REQUEST_SILENCE)
                m.until = instant_add(time.now, request->duration);
        if (request->type == REQUEST_ENABLE) {
                remove_suppressions(mon, request->about, m.who, reply);
                return;
        }
        bool covers_incident = monitoring_covers_incident(mon, &m);
        if (!covers_incident && !watches_has_matching_target(mon->watches, m.about) &&
            !names_cluster_object(core, m.about)) {
                text_format(
                        text, sizeof(text),
                        "there is no monitored object '%s'; name a node, a group, a real server as @ADDRESS, the code of a current problem, or a service that 'haven checks' lists",
                        request->about);
                api_reply_send(reply, -ENOENT, text);
                return;
        }
        if (request->type == REQUEST_ACK && !covers_incident &&
            !watches_suppression_covers_failure(mon->watches, &m)) {
                text_format(text, sizeof(text), "%s has no failure to acknowledge", request->about);
                api_reply_send(reply, -ENOENT, text);
                return;
        }
        if (has_suppression(mon, &m) &&
            (request->type == REQUEST_DISABLE || (request->type == REQUEST_ACK && !covers_incident &&
                                                  are_all_failures_acknowledged(mon, time.now))))
                api_reply_mark_unchanged(reply);
        int error = monitoring_add_suppression(mon, &m);
        text_format(text, sizeof(text), "%s by %s%s%s", suppression_names[m.type], m.who,
                    m.text[0] ? ": " : "", m.text);
        if (!error)
                core_log_event(core, "order", CODE_ALERTS_SUPPRESSED, request->about, 0, text);
        api_reply_send(reply, error, error ? strerror(-error) : suppression_names[m.type]);
}
