/* Records an event and sends alerts when a problem is confirmed and when it clears.
 *
 * The node that delivers alerts does this for the whole cluster. Announced problems are kept in the
 * replicated alert state, so that a new leader or a restarted havend does not announce them again. */
#include "daemon/core/monitoring/watch.h"

#include "base/parse.h"
#include "base/text.h"
#include "daemon/core/problems/problems.h"

#include <stdlib.h>
#include <string.h>

/* How long a problem must be absent from the problem list before it is announced as resolved. The delay is
 * needed because a restarted node takes time to detect its problems again. The delay for warnings is longer,
 * because a warning must persist for a while before it is listed again. */
#define PROBLEM_CLEAR_DELAY span_s(5)
#define WARNING_CLEAR_DELAY span_s(40)

/* The problems that cause the events `down` and `up`. */
#define SERVER_PROBLEMS "real-server-down virtual-service-down"
/* An alert with the default events does not report these problems, because it reports another event for them,
 * or because an operator has asked for that state. */
static const char covered_problems[] =
        "real-server-down virtual-service-down node-offline node-check-down node-detached no-quorum group-failed "
        "group-blocked group-check-down resource-failed failure-recorded watch-down watch-unknown maintenance";

#define TITLE_SIZE (PROBLEM_CODE_SIZE + PROBLEM_OBJECT_SIZE + 2 * PROBLEM_NAME_SIZE + 32)

static uint64_t problem_record_key(const struct problem *p)
{
        char name[TITLE_SIZE];

        text_format(name, sizeof(name), "%s\n%s\n%s\n%s", p->code, p->group, p->object, p->node);
        return alert_state_key(ALERT_RECORD_PROBLEM, name);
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

static int write_problem_record(struct monitoring *mon, struct problem p)
{
        uint8_t *bytes;
        size_t n;
        int error = problem_list_encode(&(struct problem_list){.count = 1, .item = &p}, &bytes, &n);

        if (error)
                return error;
        error = monitoring_put_record(mon, problem_record_key(&p), ALERT_RECORD_PROBLEM, bytes, n);
        free(bytes);
        return error;
}

/* Returns the name by which an alert's `for` setting selects the problem: WATCH:SERVICE, a group, a node, or
 * "". */
static const char *get_problem_subject(const struct problem *p)
{
        if (text_starts_with(p->object, "watch "))
                return p->object + strlen("watch ");
        return p->group[0] ? p->group : p->node;
}

/* Records an event about the problem. For a watched service, the event's subject is the name of the watch. */
static void log_problem_event(struct monitoring *mon, const struct problem *p, enum reason_code code,
                              const char *text)
{
        const char *name = get_problem_subject(p);
        char subject[NAME_SIZE];

        text_format(subject, sizeof(subject), "%.*s", (int)strcspn(name, ":"), name);
        core_log_event(mon->core, "problem", code, subject, 0, text);
        file_saver_mark_dirty(mon->saver);
}

/* Returns whether the problem's `cause` text already names the affected object and node. The event message
 * can then omit the location that problem_format_subject() would add. */
static bool cause_includes_location(const struct problem *p)
{
        if (text_starts_with(p->object, "group "))
                return text_has_word("group-failed group-blocked group-not-running failure-recorded",
                                     p->code);
        return text_starts_with(p->object, "node ") &&
               text_has_word(
                       "node-offline node-detached node-paused-repeatedly state-unwritable report-missing maintenance gateway-unreachable",
                       p->code);
}

/* Logs an event and raises alerts for a confirmed problem. `cause` is the problem that explains it, or NULL.
 * Does nothing if the problem was already announced with the same or a higher severity.
 *
 * In the record, `confirmed` is cleared while the alerts with the default events have not reported the problem
 * because it has a cause. They do so if it outlasts the cause. */
static void announce_problem(struct monitoring *mon, const struct problem *p, const struct problem *cause)
{
        char place[PROBLEM_SUBJECT_SIZE], brief[TITLE_SIZE + PROBLEM_TEXT_SIZE];
        char full[sizeof(brief) + PROBLEM_TEXT_SIZE + 16];
        struct problem known = {0}, record = *p;
        bool is_known =
                decode_problem_record(alert_state_get(mon->alert_state, problem_record_key(p)), &known);
        bool is_new = !is_known || known.severity < p->severity;

        /* A warning does not tell anybody that the service is down. */
        if (cause && cause->severity == SEVERITY_WARNING && p->severity == SEVERITY_SERVICE_DOWN)
                cause = NULL;
        if (!is_new && (known.confirmed || cause))
                return;
        record.confirmed = known.confirmed || !cause;
        if (write_problem_record(mon, record) < 0)
                /* Without a record, the problem would be announced again on every call. Skip it; the next
                 * attempt is in a second. */
                return;
        bool named = cause_includes_location(p);
        text_format(brief, sizeof(brief), "%s (%s)%s%s: %s", p->code, problem_severity_name(p->severity),
                    named ? "" : ", ", named ? "" : problem_format_subject(p, place), p->cause);
        if (cause)
                text_format(full, sizeof(full), "%s; caused by %s of %s", brief, cause->code,
                            problem_format_subject(cause, place));
        else
                text_format(full, sizeof(full), "%s; remedy: %s", brief, p->remedy);
        const char *text = strlen(full) < NOTIFICATION_TEXT_SIZE ? full : brief;
        if (!cause && !text_has_word(covered_problems, p->code))
                alert_queue_notify_defaults(mon->alert_queue, ALERT_PROBLEM, "problem",
                                            get_problem_subject(p), text);
        if (!is_new)
                return;
        log_problem_event(mon, p, CODE_PROBLEM_CONFIRMED, full);
        core_raise_alert(mon->core, ALERT_PROBLEM, "problem", get_problem_subject(p), text);
        if (!is_known && text_has_word(SERVER_PROBLEMS, p->code))
                core_raise_alert(mon->core, ALERT_DOWN, "problem", get_problem_subject(p), text);
}

static void announce_problem_cleared(struct monitoring *mon, const struct problem *p)
{
        char place[PROBLEM_SUBJECT_SIZE], text[TITLE_SIZE];

        monitoring_erase_record(mon, problem_record_key(p));
        text_format(text, sizeof(text), "%s has cleared for %s", p->code, problem_format_subject(p, place));
        log_problem_event(mon, p, CODE_PROBLEM_CLEARED, text);
        core_raise_alert(mon->core, ALERT_RESOLVED, "problem", get_problem_subject(p), text);
        if (text_has_word(SERVER_PROBLEMS, p->code))
                core_raise_alert(mon->core, ALERT_UP, "problem", get_problem_subject(p), text);
        else if (p->confirmed && !text_has_word(covered_problems, p->code))
                alert_queue_notify_defaults(mon->alert_queue, ALERT_RESOLVED, "problem",
                                            get_problem_subject(p), text);
}

/* Returns whether the announced problem `p` might still exist. That is the case if it is in the current
 * problem list. It is also the case if too little is known about the problem's node: the node is offline, its
 * problem report or a check result is missing, or it has problems that are not confirmed yet. */
static bool problem_may_still_exist(const struct core *core, const struct problem *p, instant now)
{
        const struct problem_list *list = core_problems_get_list(core);

        for (size_t i = 0; i < list->count; i++) {
                const struct problem *other = &list->item[i];
                if (strcmp(other->node, p->node) != 0)
                        continue;
                if (!other->confirmed || problem_compare(other, p) == 0 ||
                    strcmp(other->code, "report-missing") == 0 ||
                    (strcmp(other->code, "readiness-unknown") == 0 && strcmp(other->object, p->object) == 0))
                        return true;
        }
        int node = p->node[0] ? config_find_node(core->config, p->node) : -1;
        return node >= 0 && node != core->self && core_is_offline(core, node, now);
}

/* Announces as resolved each problem that has been missing from the problem list for long enough. Problems
 * that have been missing for a shorter time are added to `absent`. */
static void announce_cleared_problems(struct monitoring *mon, instant now, struct problem_list *absent)
{
        const struct alert_record *r;
        struct problem p;

        for (struct alert_cursor at = {mon->alert_state, ALERT_RECORD_PROBLEM};
             (r = alert_state_next(&at));) {
                if (!decode_problem_record(r, &p) || problem_may_still_exist(mon->core, &p, now))
                        continue;
                const struct problem *before = problem_list_find(&mon->disappeared_problems, &p);
                instant since = {before ? before->since_us : now.us};
                span needed = p.severity == SEVERITY_WARNING ? WARNING_CLEAR_DELAY : PROBLEM_CLEAR_DELAY;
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

        if (!mon->core->problems || mon->core->exiting)
                return;
        /* Announcing a problem can cause the list to be rebuilt, so fetch the list again in each iteration,
         * and copy the entry. */
        for (size_t i = 0; role != ALERT_QUEUE_STANDBY && i < core_problems_get_list(mon->core)->count; i++) {
                const struct problem p = core_problems_get_list(mon->core)->item[i];
                const struct problem cause =
                        core_problems_get_list(mon->core)->item[p.caused_by ? (size_t)p.caused_by - 1 : i];
                if (p.confirmed)
                        announce_problem(mon, &p, p.caused_by ? &cause : NULL);
        }
        /* A node without a leader sees too little of the cluster to know that a problem has ended. */
        if (role == ALERT_QUEUE_LEADER)
                announce_cleared_problems(mon, instant_now(), &absent);
        problem_list_free(&mon->disappeared_problems);
        mon->disappeared_problems = absent;
}
