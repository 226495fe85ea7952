/* Records an event when a problem is confirmed and when it clears, and describes problems for notifications.
 *
 * The node that delivers alerts does this for the whole cluster. Announced problems are kept in the
 * replicated alert state, so that a new leader or a restarted havend does not announce them again. */
#include "daemon/core/monitoring/watch.h"

#include "base/parse.h"
#include "base/path.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "daemon/core/problems/problems.h"
#include "director/director.h"

#include <stdlib.h>
#include <string.h>

/* How long a problem must be absent from the problem list before it is announced as resolved. The delay is
 * needed because a restarted node takes time to detect its problems again. The delay for warnings is longer,
 * because a warning must persist for a while before it is listed again. */
#define PROBLEM_CLEAR_DELAY span_s(5)
#define WARNING_CLEAR_DELAY span_s(40)

#define TITLE_SIZE (PROBLEM_CODE_SIZE + PROBLEM_OBJECT_SIZE + 2 * PROBLEM_NAME_SIZE + 32)

uint64_t monitoring_problem_key(enum alert_record_type type, const struct problem *p)
{
        char name[TITLE_SIZE];

        text_format(name, sizeof(name), "%s\n%s\n%s\n%s", p->code, p->group, p->object, p->node);
        return alert_state_key(type, name);
}

static bool decode_problem_record(const struct alert_record *r, struct problem *ret_problem)
{
        struct problem_list list = {0};
        bool valid = r && problem_list_decode(&list, r->bytes, r->size) == 0 && list.count == 1;

        if (valid)
                *ret_problem = list.item[0];
        problem_list_free(&list);
        return valid;
}

/* Long texts would exceed ALERT_STATE_VALUE_MAX. */
static int write_problem_record(struct monitoring *mon, const struct problem *whole)
{
        struct problem p = *whole;
        uint8_t *bytes;
        size_t n;

        text_abridge(p.cause, PROBLEM_SHORT_TEXT_SIZE, whole->cause);
        text_abridge(p.remedy, PROBLEM_SHORT_TEXT_SIZE, whole->remedy);
        int error = problem_list_encode(&(struct problem_list){.count = 1, .item = &p}, &bytes, &n);
        if (error)
                return error;
        error = monitoring_put_record(mon, monitoring_problem_key(ALERT_RECORD_PROBLEM, &p),
                                      ALERT_RECORD_PROBLEM, bytes, n);
        free(bytes);
        return error;
}

const char *monitoring_problem_subject(const struct problem *p)
{
        if (text_starts_with(p->object, "watch "))
                return p->object + strlen("watch ");
        return p->group[0] ? p->group : p->node;
}

/* Records an event about the problem. For a watched service, the event's subject is the name of the watch. */
static void log_problem_event(struct monitoring *mon, const struct problem *p, enum reason_code code,
                              const char *text)
{
        const char *name = monitoring_problem_subject(p);
        char subject[NAME_SIZE];

        text_format(subject, sizeof(subject), "%.*s", (int)strcspn(name, ":"), name);
        core_log_event(mon->core, "problem", code, subject, 0, text);
        monitoring_schedule_save(mon);
}

/* Returns whether the problem's `cause` text already names the affected object and node. The event message
 * can then omit the location that problem_format_subject() would add. */
static bool cause_includes_location(const struct problem *p)
{
        return problem_type_of(p->code)->names_subject &&
               (text_starts_with(p->object, "group ") || text_starts_with(p->object, "node "));
}

/* These problems cause the events `down` and `up`. */
static bool is_server_problem(const struct problem *p)
{
        return problem_type_of(p->code)->incident == INCIDENT_SERVER_DOWN;
}

struct notification monitoring_describe_problem(const struct problem *p, unsigned type)
{
        struct notification n = {
                .event = type, .kind = "problem", .severity = p->severity, .since_us = p->since_us};
        char place[PROBLEM_SUBJECT_SIZE];
        bool named = cause_includes_location(p), is_node = problem_is(p, &problem_node_offline);
        int clause = (int)strcspn(p->cause, is_node ? ":" : ";");

        problem_format_subject(p, place);
        text_copy(n.subject, sizeof(n.subject), monitoring_problem_subject(p));
        if (type == ALERT_RESOLVED)
                text_format(n.summary, sizeof(n.summary), "%s no longer has the problem %s", place, p->code);
        else if (is_server_problem(p) && strchr(p->object, ':'))
                text_format(n.summary, sizeof(n.summary), "%s%s is %s",
                            problem_is(p, &problem_real_server_down) ? "real server" : "virtual service",
                            strchrnul(p->object, ' '), type == ALERT_UP ? "up again" : "down");
        else if (type == ALERT_UP)
                text_format(n.summary, sizeof(n.summary), "%s %s", is_node ? p->node : place,
                            is_node ? "is online again" : "has recovered");
        else if (named || (p->node[0] ? strstr(p->cause, p->node) != nullptr : !p->group[0]))
                text_format(n.summary, sizeof(n.summary), "%.*s", clause, p->cause);
        else
                text_format(n.summary, sizeof(n.summary), "%s: %.*s", place, clause, p->cause);
        if (type & (ALERT_UP | ALERT_RESOLVED)) {
                text_format(n.text, sizeof(n.text), "%s has cleared for %s", p->code, place);
                n.since_us = instant_wall_clock_us();
                return n;
        }
        text_abridge(n.text, sizeof(n.text),
                     PATH_FORMAT("%s (%s)%s%s: %s; remedy: %s", p->code, problem_severity_name(p->severity),
                                 named ? "" : ", ", named ? "" : place, p->cause, p->remedy));
        return n;
}

/* Logs an event for a confirmed problem. `cause` is the problem that explains it, or NULL. Does nothing if the
 * problem was already announced with the same or a higher severity. */
static void announce_problem(struct monitoring *mon, const struct problem *p, const struct problem *cause)
{
        char place[PROBLEM_SUBJECT_SIZE], full[TITLE_SIZE + 2 * PROBLEM_TEXT_SIZE + 16];
        struct problem known = {0}, record = *p;
        bool is_known = decode_problem_record(
                alert_state_get(mon->alert_state, monitoring_problem_key(ALERT_RECORD_PROBLEM, p)), &known);

        if (is_known && known.severity >= p->severity)
                return;
        record.confirmed = !cause; /* Release 0.6.0 takes a confirmed record for an announced incident. */
        if (write_problem_record(mon, &record) < 0)
                /* Without a record, the problem would be announced again on every call. Skip it; the next
                 * attempt is in a second. */
                return;
        bool named = cause_includes_location(p);
        size_t used = text_format(full, sizeof(full), "%s (%s)%s%s: %s; ", p->code,
                                  problem_severity_name(p->severity), named ? "" : ", ",
                                  named ? "" : problem_format_subject(p, place), p->cause);
        if (cause)
                text_format(full + used, sizeof(full) - used, "caused by %s of %s", cause->code,
                            problem_format_subject(cause, place));
        else
                text_format(full + used, sizeof(full) - used, "remedy: %s", p->remedy);
        log_problem_event(mon, p, CODE_PROBLEM_CONFIRMED, full);
        struct notification n = monitoring_describe_problem(p, ALERT_PROBLEM);
        if (strlen(full) < sizeof(n.text))
                text_copy(n.text, sizeof(n.text), full);
        monitoring_notify_problem(mon, p, n);
        n.event = ALERT_DOWN;
        if (!is_known && is_server_problem(p))
                monitoring_notify_problem(mon, p, n);
}

/* `states` has a bit for each value of enum server_state that counts. */
static int count_real_servers(const struct core *core, const char *endpoint, unsigned states)
{
        const struct director *d;
        struct ip ip;
        uint16_t port;
        int count = 0;

        if (ip_parse_endpoint(endpoint, &ip, &port) < 0)
                return 0;
        for (int g = 0; g < (int)core->config->group_count; g++)
                for (size_t i = 0; (d = engine_get_director(core->engine, g, i)); i++) {
                        const struct director_plan *plan = director_get_plan(d);
                        for (size_t s = 0; s < plan->service_count; s++)
                                for (size_t k = 0; k < plan->service[s].server_count; k++) {
                                        const struct real_server *r = &plan->service[s].server[k].real;
                                        count += ip_equal(&r->ip, &ip) && (port == 0 || port == r->port) &&
                                                 states & 1U << farm_server_state(director_get_farm(d), s, k);
                                }
                }
        return count;
}

int monitoring_count_real_servers(const struct core *core, const char *endpoint, bool drained_too)
{
        return count_real_servers(core, endpoint, drained_too ? ~0U : ~(1U << SERVER_DRAINED));
}

bool monitoring_is_real_server_down(const struct core *core, const struct problem *p)
{
        if (!text_starts_with(p->object, "real "))
                return false;
        const char *endpoint = p->object + strlen("real ");
        return count_real_servers(core, endpoint, 1U << SERVER_DOWN) > 0 &&
               count_real_servers(core, endpoint, ~(1U << SERVER_DOWN)) == 0;
}

bool monitoring_is_group_running(const struct core *core, int group)
{
        struct state_reason reason;

        return group >= 0 &&
               cluster_group_status(core->cluster, (uint8_t)group, instant_now(), &reason) == GROUP_STARTED;
}

bool monitoring_has_recovered(const struct core *core, const struct problem *p)
{
        int group = config_find_group(core->config, p->group);

        if (p->group[0] && !monitoring_is_group_running(core, group))
                return false;
        return group < 0 || !text_starts_with(p->object, "real ") ||
               !core_group_has_node(&core->config->group[group], core->self) ||
               monitoring_count_real_servers(core, p->object + strlen("real "), false) > 0;
}

static void announce_problem_cleared(struct monitoring *mon, const struct problem *p)
{
        struct notification n = monitoring_describe_problem(p, ALERT_RESOLVED);

        monitoring_erase_record(mon, monitoring_problem_key(ALERT_RECORD_PROBLEM, p));
        log_problem_event(mon, p, CODE_PROBLEM_CLEARED, n.text);
        monitoring_notify_problem(mon, p, n);
        if (is_server_problem(p) && monitoring_has_recovered(mon->core, p))
                monitoring_notify_problem(mon, p, monitoring_describe_problem(p, ALERT_UP));
}

/* Returns whether the other problem hides whether `p` still exists. */
static bool hides_problem(const struct problem *other, const struct problem *p)
{
        /* Nothing is observed of a group that is down. A virtual service that is down omits its servers. */
        if (other->severity == SEVERITY_SERVICE_DOWN && p->group[0] && strcmp(other->group, p->group) == 0)
                return !problem_is(other, &problem_virtual_service_down) ||
                       problem_is(p, &problem_real_server_down);
        return strcmp(other->node, p->node) == 0 &&
               (!other->confirmed || problem_is(other, &problem_report_missing) ||
                (problem_is(other, &problem_readiness_unknown) && strcmp(other->object, p->object) == 0));
}

span monitoring_problem_clear_delay(const struct core *core, const struct problem *p)
{
        const struct problem_list *list = core_problems_get_list(core);
        int node = config_find_node(core->config, p->node), group = config_find_group(core->config, p->group);
        const struct assignment *a = group >= 0 ? core_assignment(core, group) : nullptr;

        for (size_t i = 0; i < list->count; i++)
                if (problem_compare(&list->item[i], p) == 0 || hides_problem(&list->item[i], p))
                        return SPAN_FOREVER;
        if (p->node[0] && node >= 0 && node != core->self && core_is_offline(core, node, instant_now()))
                return SPAN_FOREVER;
        /* A director that has been running for a while lists a failed server within seconds. */
        if (problem_is(p, &problem_real_server_down) && a && a->owner != NODE_NONE) {
                int64_t started_us = core_group_start_time(core, group, a->owner, a->epoch);
                if (started_us && instant_wall_clock_us() - started_us > WARNING_CLEAR_DELAY.us)
                        return PROBLEM_CLEAR_DELAY;
        }
        return p->severity == SEVERITY_WARNING ? WARNING_CLEAR_DELAY : PROBLEM_CLEAR_DELAY;
}

/* Announces as resolved each problem that has been missing from the problem list for long enough. Problems
 * that have been missing for a shorter time are added to `absent`. */
static void announce_cleared_problems(struct monitoring *mon, instant now, struct problem_list *absent)
{
        const struct alert_record *r;
        struct problem p;

        for (struct alert_cursor at = {mon->alert_state, ALERT_RECORD_PROBLEM};
             (r = alert_state_next(&at));) {
                span needed = decode_problem_record(r, &p) ? monitoring_problem_clear_delay(mon->core, &p)
                                                           : SPAN_FOREVER;
                if (needed.us == SPAN_FOREVER.us)
                        continue;
                const struct problem *before = problem_list_find(&mon->disappeared_problems, &p);
                instant since = {before ? before->since_us : now.us};
                if (instant_reached(now, instant_add(since, needed))) {
                        announce_problem_cleared(mon, &p);
                        continue;
                }
                p.since_us = since.us;
                /* Running out of memory is harmless: it only restarts the delay before this problem is
                 * announced as resolved. */
                (void)problem_list_append(absent, &p);
        }
}

void monitoring_announce_problems(struct monitoring *mon, enum alert_queue_role role)
{
        struct problem_list absent = {0};

        /* Announcing a problem can cause the list to be rebuilt, so fetch the list again in each iteration,
         * and copy the entry. */
        for (size_t i = 0; role != ALERT_QUEUE_STANDBY && i < core_problems_get_list(mon->core)->count; i++) {
                const struct problem p = core_problems_get_list(mon->core)->item[i];
                const struct problem cause =
                        core_problems_get_list(mon->core)->item[p.caused_by ? (size_t)p.caused_by - 1 : i];
                if (p.confirmed)
                        announce_problem(mon, &p, p.caused_by ? &cause : nullptr);
        }
        /* A node without a leader sees too little of the cluster to know that a problem has ended. */
        if (role == ALERT_QUEUE_LEADER)
                announce_cleared_problems(mon, instant_now(), &absent);
        problem_list_free(&mon->disappeared_problems);
        mon->disappeared_problems = absent;
}
