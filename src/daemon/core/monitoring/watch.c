/* Runs the `watch` sections in haven-core. The results of the checks on this node determine the states of
 * the watched services, and changes of state cause notifications (src/monitor/watch). The replicated alert
 * state carries both to the other nodes (watch_state.c). */
#include "daemon/core/monitoring/watch.h"

#include "base/duration.h"
#include "base/handle.h"
#include "base/log.h"
#include "base/text.h"
#include "config/alert.h"
#include "daemon/core/group/waits.h"
#include "daemon/core/monitoring/excuses.h"
#include "monitor/watch/trap_record.h"

#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define TICK_MS             1000
#define EVALUATION_DELAY_MS 5
/* After this long without a leader, a node delivers its alerts itself. */
#define NO_LEADER_TIMEOUT span_s(10)
/* A new leader waits at least this long before it delivers alerts, so that it can learn which ones the
 * previous leader has delivered. */
#define NEW_LEADER_ALERT_DELAY_MIN span_s(1)
/* A new leader starts to deliver alerts after this time, even if the alert state of some online node has not
 * arrived. */
#define NEW_LEADER_ALERT_DELAY_MAX span_s(5)
#define SILENCE_UPDATE_INTERVAL    span_s(60)

struct watch_time monitoring_now(void)
{
        struct watch_time t = {.now = instant_now()};
        struct timespec ts;
        struct tm tm;

        clock_gettime(CLOCK_REALTIME, &ts);
        localtime_r(&ts.tv_sec, &tm);
        t.wall_us = ts.tv_sec * 1000000LL + ts.tv_nsec / 1000;
        t.weekday = tm.tm_wday;
        t.minute = tm.tm_hour * 60 + tm.tm_min;
        return t;
}

static void on_evaluation_timer(uv_timer_t *timer);

static void arm_evaluation_timer(struct monitoring *mon, int64_t ms)
{
        if (uv_is_active((uv_handle_t *)&mon->evaluation_timer) &&
            uv_timer_get_due_in(&mon->evaluation_timer) <= (uint64_t)ms)
                return;
        uv_update_time(mon->core->loop);
        uv_timer_start(&mon->evaluation_timer, on_evaluation_timer, (uint64_t)ms, 0);
}

void monitoring_schedule_notifications(struct monitoring *mon)
{
        arm_evaluation_timer(mon, EVALUATION_DELAY_MS);
}

/* --- Check IDs --- */

static int compare_ids(const void *a, const void *b)
{
        const struct watch_check_id *x = a, *y = b;

        if (x->id != y->id)
                return x->id < y->id ? -1 : 1;
        return x->watched != y->watched ? (x->watched < y->watched ? -1 : 1) : x->check - y->check;
}

/* Builds `mon->id` (the check IDs) and `mon->key` (each monitored service's key in the replicated alert state).
 * The ID of a check is a hash of the names of its watch, service, host and check. It thus stays the same
 * after a reload or a restart of haven-core, so that the check's saved result is found again. If two hashes
 * collide, one check gets the next free ID. */
static int build_check_ids(struct monitoring *mon)
{
        const struct config *c = mon->core->config;
        size_t count = watches_target_count(mon->watches), n = 0;
        char name[WATCH_TARGET_NAME_SIZE], text[WATCH_TARGET_NAME_SIZE + NAME_SIZE];

        free(mon->id);
        free(mon->key);
        mon->id_count = 0;
        mon->id = calloc(count * CHECKS_MAX + 1, sizeof(*mon->id));
        mon->key = calloc(count + 1, sizeof(*mon->key));
        if (!mon->id || !mon->key)
                return -ENOMEM;
        for (size_t i = 0; i < count; i++) {
                const struct watch_target *t = watches_get_target(mon->watches, i);
                const struct config_service *s = &c->watch[t->watch].service[t->service];
                watch_target_name(mon->watches, t, name);
                mon->key[i] = alert_state_key(ALERT_RECORD_SERVICE_STATE, name);
                for (size_t k = 0; k < s->check_count; k++) {
                        text_format(text, sizeof(text), "%s/%s", name, s->check[k].name);
                        mon->id[n++] =
                                (struct watch_check_id){.id = WATCH_CHECK_ID_FLAG | text_hash(text) >> 2,
                                                        .watched = (uint32_t)i,
                                                        .check = (uint8_t)k};
                }
        }
        qsort(mon->id, n, sizeof(*mon->id), compare_ids);
        for (size_t i = 1; i < n; i++)
                if (mon->id[i].id <= mon->id[i - 1].id)
                        mon->id[i].id = mon->id[i - 1].id + 1;
        mon->id_count = n;
        return 0;
}

static int compare_with_id(const void *key, const void *entry)
{
        uint32_t a = *(const uint32_t *)key, b = ((const struct watch_check_id *)entry)->id;

        return a < b ? -1 : a > b;
}

static const struct watch_check_id *find_check_id(const struct monitoring *mon, uint32_t id)
{
        return mon->id ? bsearch(&id, mon->id, mon->id_count, sizeof(*mon->id), compare_with_id) : nullptr;
}

/* --- Deciding on notifications --- */

static void on_notification(void *user, const struct watch_notification *n)
{
        struct monitoring *mon = user;
        const struct watch_target *t = n->target;
        const struct watch_suppression *suppression;
        char name[WATCH_TARGET_NAME_SIZE], text[WATCH_TARGET_TEXT_SIZE + 96], lasted[SPAN_TEXT_SIZE];
        struct watch_time time = monitoring_now();

        duration_format(span_between(t->since, time.now), lasted);
        switch ((enum alert_event)n->event) {
        case ALERT_FAILING: text_format(text, sizeof(text), "for %s: %s", lasted, t->text); break;
        case ALERT_FLAPPING:
                text_format(text, sizeof(text),
                            "flapping; no further alerts until the state is stable; last result: %s",
                            t->text);
                break;
        case ALERT_ACKNOWLEDGED:
                suppression = watches_find_suppression(mon->watches, t, SUPPRESSION_ACKNOWLEDGED, time.now);
                text_format(text, sizeof(text), "by %s%s%s",
                            suppression ? suppression->who : "an unknown user",
                            suppression && suppression->text[0] ? ": " : "",
                            suppression ? suppression->text : "");
                break;
        case ALERT_DOWN:
        case ALERT_UNKNOWN:
        case ALERT_UP:
        case ALERT_MOVED:
        case ALERT_SPLIT_BRAIN:
        case ALERT_BLOCKED:
        case ALERT_FENCED:
        case ALERT_PROBLEM:
        case ALERT_RESOLVED:
        case ALERT_QUORUM_LOST: text_copy(text, sizeof(text), t->text); break;
        }
        alert_queue_add(mon->alert_queue, n->alert, n->event, "watch",
                        watch_target_name(mon->watches, t, name), text, n->id);
}

/* On the leader, removes the acknowledgments of failures that have ended, and the silences that have
 * expired. */
static void expire_suppressions(struct monitoring *mon)
{
        instant now = instant_now();

        if (!instant_reached(now, mon->leader_since))
                return;
        for (size_t i = watches_suppression_count(mon->watches); i-- > 0;) {
                struct watch_suppression m = *watches_get_suppression(mon->watches, i);
                if (instant_reached(now, m.until) || (m.type == SUPPRESSION_ACKNOWLEDGED &&
                                                      !watches_suppression_covers_failure(mon->watches, &m) &&
                                                      !monitoring_covers_incident(mon, &m)))
                        monitoring_remove_suppression(mon, m.type, m.about);
        }
}

/* On the leader, writes the remaining time of each alert silence (`haven silence`) to the replicated alert
 * state once a minute. Only the leader's clock decides when a silence ends. A node that joins later or
 * becomes the leader continues from the recorded value. */
static void publish_remaining_silence_times(struct monitoring *mon, instant now)
{
        bool any = false;

        if (!instant_reached(now, mon->leader_since) ||
            !instant_reached(now, instant_add(mon->silences_updated, SILENCE_UPDATE_INTERVAL)))
                return;
        mon->silences_updated = now;
        expire_suppressions(mon);
        for (size_t i = 0; i < watches_suppression_count(mon->watches); i++) {
                struct watch_suppression m = *watches_get_suppression(mon->watches, i);
                if (m.until.us == INSTANT_NEVER.us)
                        continue;
                (void)monitoring_add_suppression(mon, &m);
                any = true;
        }
        if (any)
                monitoring_schedule_save(mon);
}

static void on_evaluation_timer(uv_timer_t *timer)
{
        struct monitoring *mon = timer->data;
        struct watch_time time = monitoring_now();

        /* Replicate a service's failure to the other nodes before queuing a notification about it. */
        monitoring_publish_changed_services(mon);
        instant next = watches_send_due_notifications(mon->watches, &time, on_notification, mon);
        monitoring_publish_changed_services(mon);
        expire_suppressions(mon);
        alert_queue_deliver_due(mon->alert_queue);
        if (next.us != INSTANT_NEVER.us)
                arm_evaluation_timer(mon, span_to_ms(span_between(time.now, next)));
}

/* Keeps the last result of each `trap` check in the replicated alert state, and restores it when such a check
 * starts on this node. A `trap` check does not probe anything, and instead waits for a result (a trap) that
 * an outside program sends. Without the record, that result would be lost when the check moves to another
 * node. */

#define TIME_TOLERANCE_US 100000

static bool read_trap_record(const struct monitoring *mon, const char *name, struct trap_record *ret_trap)
{
        const struct alert_record *r =
                alert_state_get(mon->alert_state, alert_state_key(ALERT_RECORD_LAST_TRAP, name));

        return r && trap_record_decode(r->bytes, r->size, ret_trap) == 0;
}

/* Returns whether both records describe the same trap (a check result sent by an outside program). The
 * timestamps may differ slightly, because each is converted to wall clock time from two clocks that are not
 * read at the same moment. */
static bool is_same_trap(const struct trap_record *a, const struct trap_record *b)
{
        int64_t apart = a->wall_us - b->wall_us;

        return a->status == b->status && strcmp(a->message, b->message) == 0 && apart < TIME_TOLERANCE_US &&
               apart > -TIME_TOLERANCE_US;
}

/* Records the last trap that a `trap` check has received, in the replicated alert state. A trap is a result
 * that an outside program sends to haven. */
static void monitoring_record_trap(struct monitoring *mon, const struct watch_check_id *id,
                                   const struct check_result *result)
{
        const struct watch_target *t = watches_get_target(mon->watches, id->watched);
        struct watch_time time = monitoring_now();
        struct trap_record history = {.status = result->detail}, known;
        uint8_t bytes[TRAP_RECORD_SIZE_MAX];

        if (result->trap_at.us == 0)
                return;
        trap_record_format_name(mon->watches, t, id->check, history.name);
        text_copy(history.message, sizeof(history.message), result->message ? result->message : "");
        history.wall_us = time.wall_us - span_between(result->trap_at, time.now).us;
        if (read_trap_record(mon, history.name, &known) && is_same_trap(&history, &known))
                return;
        monitoring_put_record(mon, alert_state_key(ALERT_RECORD_LAST_TRAP, history.name),
                              ALERT_RECORD_LAST_TRAP, bytes, trap_record_encode(&history, bytes));
        monitoring_schedule_save(mon);
}

/* Initializes a `trap` check that is starting on this node with the last result that an outside program sent
 * for it, possibly to another node. */
static void monitoring_restore_trap(struct monitoring *mon, const struct watch_check_id *id)
{
        const struct watch_target *t = watches_get_target(mon->watches, id->watched);
        struct watch_time time = monitoring_now();
        char name[TRAP_RECORD_NAME_SIZE];
        struct trap_record history;

        if (read_trap_record(mon, trap_record_format_name(mon->watches, t, id->check, name), &history))
                checker_restore_trap(mon->core->checker, id->id,
                                     incident_wall_to_instant(history.wall_us, time.now, time.wall_us),
                                     history.status, history.message);
}

/* Erases the saved results of `trap` checks that are no longer configured from the replicated alert state. */
static void monitoring_prune_traps(struct monitoring *mon)
{
        const struct alert_record *r;

        for (struct alert_cursor at = {mon->alert_state, ALERT_RECORD_LAST_TRAP};
             (r = alert_state_next(&at));) {
                struct trap_record history;

                if (trap_record_decode(r->bytes, r->size, &history) < 0 ||
                    !trap_record_check_is_configured(mon->core->config, history.name))
                        monitoring_erase_record(mon, r->key);
        }
}

void core_watch_on_check_result(struct core *core, uint32_t id, const struct check_result *result)
{
        static const enum watch_target_state states[] = {[CHECK_STATE_UNKNOWN] = WATCH_TARGET_UNKNOWN,
                                                         [CHECK_STATE_UP] = WATCH_TARGET_UP,
                                                         [CHECK_STATE_DOWN] = WATCH_TARGET_DOWN};
        struct monitoring *mon = core->monitoring;
        const struct watch_check_id *k = mon ? find_check_id(mon, id) : nullptr;
        struct watch_time time = monitoring_now();
        char text[WATCH_TARGET_TEXT_SIZE + 96];

        if (!k)
                return;
        const struct watch_target *t = watches_get_target(mon->watches, k->watched);
        const struct config_watch *c = &core->config->watch[t->watch];
        enum watch_target_state before = t->state;
        int failures = result->reason == REASON_NO_CHECKER || result->cannot_probe ? -1 : result->failures;
        watches_record_result(mon->watches, k->watched, k->check,
                              result->cannot_probe ? WATCH_TARGET_UNCHECKABLE : states[result->state],
                              failures, result->text, &time);
        monitoring_record_trap(mon, k, result);
        if (t->state == WATCH_TARGET_DOWN && watches_has_enough_failures_to_alert(mon->watches, k->watched))
                monitoring_schedule_notifications(mon);
        if (t->state == before)
                return;
        text_format(text, sizeof(text), "%s@%s: %s", c->service[t->service].name, c->host[t->host], t->text);
        if (t->state == WATCH_TARGET_DOWN)
                core_log_event(core, "watch-down", CODE_WATCH_FAILED, c->name, 0, text);
        else if (t->state == WATCH_TARGET_UNCHECKABLE)
                core_log_event(core, "watch-unknown", CODE_WATCH_UNKNOWN, c->name, 0, text);
        else if (before == WATCH_TARGET_DOWN || before == WATCH_TARGET_UNCHECKABLE)
                core_log_event(core, "watch-up", CODE_WATCH_RECOVERED, c->name, 0, text);
        monitoring_schedule_notifications(mon);
}

/* --- Which node runs a watch --- */

static void start_or_stop_checks(struct monitoring *mon, int watch, bool here)
{
        struct core *core = mon->core;

        for (size_t i = 0; i < mon->id_count && core->checker; i++) {
                const struct watch_target *t = watches_get_target(mon->watches, mon->id[i].watched);
                const struct config_service *s = &core->config->watch[t->watch].service[t->service];
                if (t->watch != watch)
                        continue;
                if (!here) {
                        checker_stop_check(core->checker, mon->id[i].id);
                        continue;
                }
                checker_discard_stale_state(core->checker, mon->id[i].id, t->state == WATCH_TARGET_DOWN);
                int error = checker_start_check(core->checker, mon->id[i].id,
                                                s->check[mon->id[i].check].check[t->host]);
                if (error)
                        log_error(
                                "watch %s: check %s of %s cannot be started: %s; this check will not detect any failure until you fix the cause and run 'haven restart'",
                                core->config->watch[watch].name, s->check[mon->id[i].check].name,
                                core->config->watch[watch].host[t->host], strerror(-error));
                checker_report_each_failure(
                        core->checker, mon->id[i].id,
                        watches_max_failures_before_alert(mon->watches, mon->id[i].watched));
                monitoring_restore_trap(mon, &mon->id[i]);
        }
}

static bool should_run_watch_locally(const struct core *core, const struct config_watch *watch, bool leads)
{
        int g = watch->group[0] ? config_find_group(core->config, watch->group) : -1;

        if (g < 0)
                return leads;
        return cluster_holds_group(core->cluster, core->config->group[g].id) &&
               !cluster_is_group_parked(core->cluster, (uint8_t)g);
}

bool monitoring_is_synced_with_peers(const struct monitoring *mon, instant now)
{
        for (int i = 0; i < (int)mon->core->config->node_count; i++)
                if (!alert_state_is_peer_synced(mon->alert_state, i) &&
                    core_is_online_peer(mon->core, i, now))
                        return false;
        return true;
}

static enum alert_queue_role get_alert_delivery_role(const struct monitoring *mon, instant now)
{
        if (mon->leader_since.us == INSTANT_NEVER.us)
                return instant_reached(now, instant_add(mon->leader_seen, NO_LEADER_TIMEOUT))
                               ? ALERT_QUEUE_LEADERLESS
                               : ALERT_QUEUE_STANDBY;
        if (instant_reached(now, instant_add(mon->leader_since, NEW_LEADER_ALERT_DELAY_MAX)))
                return ALERT_QUEUE_LEADER;
        return instant_reached(now, instant_add(mon->leader_since, NEW_LEADER_ALERT_DELAY_MIN)) &&
                               monitoring_is_synced_with_peers(mon, now)
                       ? ALERT_QUEUE_LEADER
                       : ALERT_QUEUE_STANDBY;
}

/* Returns whether a link to the node works that carries the alert state. Serial and disk links do not. */
static bool shares_alert_state(const struct core *core, uint8_t node, instant now)
{
        span silent;

        for (uint8_t i = 0; node != core->self && i < (uint8_t)core->config->link_count; i++)
                if (core->config->link[i].type != LINK_SERIAL && core->config->link[i].type != LINK_DISK &&
                    cluster_link_state(core->cluster, node, i, now, &silent) == LINK_UP)
                        return true;
        return node == core->self;
}

void core_watch_update(struct core *core)
{
        struct monitoring *mon = core->monitoring;
        instant now = instant_now();

        if (!mon)
                return;
        uint8_t leader = cluster_leader(core->cluster);
        bool leads = leader == core->self && cluster_has_lease(core->cluster, now);
        /* After a pause, the other nodes have probably announced what this node still has pending. */
        span gap = span_between(instant_max(mon->updated_at, mon->leader_seen), now);
        if (gap.us > span_ms(2 * TICK_MS).us)
                mon->leader_seen = instant_add(mon->leader_seen, gap);
        mon->updated_at = now;
        if (leader != NODE_NONE && shares_alert_state(core, leader, now))
                mon->leader_seen = now;
        if (!leads)
                mon->leader_since = INSTANT_NEVER;
        else if (mon->leader_since.us == INSTANT_NEVER.us)
                mon->leader_since = now;
        for (int i = 0; i < (int)core->config->watch_count; i++) {
                bool here = should_run_watch_locally(core, &core->config->watch[i], leads);
                if (here == watches_is_run_locally(mon->watches, i))
                        continue;
                struct watch_time time = monitoring_now();
                log_info("watch %s: %s", core->config->watch[i].name,
                         here ? "now runs on this node" : "no longer runs on this node");
                watches_set_run_locally(mon->watches, i, here, &time);
                start_or_stop_checks(mon, i, here);
                monitoring_schedule_notifications(mon);
        }
        publish_remaining_silence_times(mon, now);
        uint32_t peers = 0;
        for (uint8_t i = 0; i < (uint8_t)core->config->node_count; i++)
                if (i != core->self && shares_alert_state(core, i, now))
                        peers |= 1U << i;
        alert_queue_set_peers(mon->alert_queue, peers, leader == NODE_NONE ? core->self : leader);
        alert_queue_set_role(mon->alert_queue, get_alert_delivery_role(mon, now));
}

static void on_tick(void *user)
{
        struct monitoring *mon = user;

        core_watch_update(mon->core);
        if (mon->core->problems && !mon->core->exiting) {
                core_waits_update(mon->core);
                monitoring_update_excuses(mon);
                monitoring_announce_problems(mon, get_alert_delivery_role(mon, instant_now()));
                monitoring_update_incidents(mon, get_alert_delivery_role(mon, instant_now()));
                alert_queue_resolve_abandoned_keys(mon->alert_queue);
        }
        monitoring_publish_check_results(mon);
}

/* --- Setup and shutdown --- */

static void on_delivery_error(void *user, const char *alert, const char *text)
{
        struct monitoring *mon = user;

        core_log_event(mon->core, "alert", CODE_ALERT_DELIVERY, alert, 0, text);
}

static void on_alert_queue_change(void *user)
{
        monitoring_schedule_save(user);
}

int core_watch_open(struct core *core)
{
        struct monitoring *mon = calloc(1, sizeof(*mon));
        char program[PATH_SIZE];
        const struct alert_queue_hooks hooks = {.on_delivery_event = on_delivery_error,
                                                .on_change = on_alert_queue_change,
                                                .describe_impact = monitoring_describe_impact,
                                                .user = mon};
        uint64_t instance;

        if (!mon)
                return -ENOMEM;
        core->monitoring = mon;
        mon->core = core;
        mon->leader_since = INSTANT_NEVER;
        mon->leader_seen = instant_now();
        randombytes_buf(&instance, sizeof(instance));
        uv_timer_init(core->loop, &mon->evaluation_timer);
        mon->evaluation_timer.data = mon;
        mon->tick = loop_timer_new(core->loop, on_tick, mon);
        mon->alert_state = alert_state_new(core->config->node[core->self].id, instance);
        mon->watches = watches_new(core->config);
        int error = mon->tick && mon->alert_state && mon->watches ? build_check_ids(mon) : -ENOMEM;
        if (!error) {
                alert_state_on_lost_write(mon->alert_state, monitoring_on_lost_write, mon);
                error = monitoring_open_file(mon);
        }
        if (!error)
                error = path_find_program("haven-alert", program);
        if (!error)
                error = alert_queue_new(core->loop, core->config, core->self, mon->alert_state, program,
                                        &hooks, &mon->alert_queue);
        if (error)
                return error;
        monitoring_load_alert_state(mon);
        monitoring_note_first_start(mon);
        loop_timer_start(mon->tick, span_ms(TICK_MS), span_ms(TICK_MS));
        return 0;
}

/* Closes the incidents that pagers have for the services that a reload has removed. */
static void resolve_removed_services(struct monitoring *mon, const struct watches *before)
{
        const struct config *c = mon->core->config;
        char name[WATCH_TARGET_NAME_SIZE], id[WATCH_TARGET_NAME_SIZE + NAME_SIZE + 40];

        for (size_t i = 0; i < watches_target_count(before); i++) {
                const struct watch_target *t = watches_get_target(before, i);

                for (int k = 0; k < (int)c->alert_count; k++) {
                        if (!watch_target_has_notified(before, t, c->alert[k].name) ||
                            !config_alert_is_pager(&c->alert[k]) ||
                            watches_find_target(mon->watches, watch_target_name(before, t, name)) >= 0)
                                continue;
                        text_format(id, sizeof(id), "%s removed %s %lld", c->alert[k].name, name,
                                    (long long)t->since_wall_us);
                        alert_queue_add(mon->alert_queue, k, ALERT_RESOLVED, "watch", name,
                                        "no longer monitored", id);
                }
        }
}

int core_watch_reload(struct core *core)
{
        struct monitoring *mon = core->monitoring;
        struct watches *before = mon->watches, *fresh = watches_new(core->config);
        struct watch_check_id *old = mon->id;
        size_t old_count = mon->id_count;

        if (!fresh)
                return -ENOMEM;
        watches_inherit_state(fresh, before);
        mon->watches = fresh;
        mon->id = nullptr;
        int error = build_check_ids(mon);
        alert_queue_reload(mon->alert_queue, core->config, core->self);
        resolve_removed_services(mon, before);
        watches_free(before);
        for (size_t i = 0; core->checker && i < old_count; i++)
                if (!find_check_id(mon, old[i].id))
                        checker_stop_check(core->checker, old[i].id);
        free(old);
        monitoring_prune_traps(mon);
        for (int i = 0; i < (int)core->config->watch_count; i++)
                if (watches_is_run_locally(mon->watches, i))
                        start_or_stop_checks(mon, i, true);
        core_watch_update(core);
        monitoring_schedule_notifications(mon);
        return error;
}

void core_watch_close(struct core *core)
{
        struct monitoring *mon = core->monitoring;

        if (!mon)
                return;
        core->monitoring = nullptr;
        if (mon->test) {
                delivery_abort(mon->test);
                api_reply_send(mon->test_reply, -ECANCELED, "havend is stopping");
        }
        alert_probes_free(mon->probes);
        alert_queue_free(mon->alert_queue);
        monitoring_close_file(mon);
        watches_free(mon->watches);
        alert_state_free(mon->alert_state);
        problem_list_free(&mon->disappeared_problems);
        free(mon->id);
        free(mon->key);
        loop_timer_free(mon->tick);
        uv_close((uv_handle_t *)&mon->evaluation_timer, loop_free_handle_data);
}
