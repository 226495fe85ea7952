/* Records an event and sends alerts when a problem is confirmed and when it clears.
 *
 * The node that delivers alerts does this for the whole cluster. Announced problems are kept in the
 * replicated alert state, so that a new leader or a restarted havend does not announce them again. */
#include "daemon/core/monitoring/watch.h"

#include "base/text.h"
#include "daemon/core/problems/problems.h"

#include <stdlib.h>
#include <string.h>

/* How long a problem must be absent from the list before its end is announced. The delay is needed because a
 * restarted node takes time to find its problems again. The delay for warnings is longer, because a warning
 * does not reappear in the list until it has been confirmed again. */
#define ABSENT_FOR         span_s(5)
#define WARNING_ABSENT_FOR span_s(40)

#define TITLE_SIZE (PROBLEM_CODE_SIZE + PROBLEM_OBJECT_SIZE + 2 * PROBLEM_NAME_SIZE + 32)

static uint64_t key_of(const struct problem *p)
{
        char name[TITLE_SIZE];

        text_format(name, sizeof(name), "%s\n%s\n%s\n%s", p->code, p->group, p->object, p->node);
        return board_key(BOARD_PROBLEM, name);
}

static bool read_record(const struct board_record *r, struct problem *ret_problem)
{
        struct problem_list list = {0};
        bool valid = r && problem_list_decode(&list, r->bytes, r->n) == 0 && list.count == 1;

        if (valid)
                *ret_problem = list.item[0];
        problem_list_free(&list);
        return valid;
}

static int write_record(struct watching *w, struct problem p)
{
        uint8_t *bytes;
        size_t n;
        int error = problem_list_encode(&(struct problem_list){.count = 1, .item = &p}, &bytes, &n);

        if (error)
                return error;
        error = board_put(w->board, key_of(&p), BOARD_PROBLEM, bytes, n, (uint32_t)(wall_now_us() / 1000000));
        free(bytes);
        return error;
}

/* Returns the name by which an alert's `for` setting selects the problem: WATCH:SERVICE, a group, a node, or
 * "". */
static const char *subject_of(const struct problem *p)
{
        if (strncmp(p->object, "watch ", strlen("watch ")) == 0)
                return p->object + strlen("watch ");
        return p->group[0] ? p->group : p->node;
}

/* Records an event about the problem. For a watched service, the event's subject is the name of the watch. */
static void record_event(struct watching *w, const struct problem *p, enum code code, const char *text)
{
        const char *name = subject_of(p);
        char subject[NAME_SIZE];

        text_format(subject, sizeof(subject), "%.*s", (int)strcspn(name, ":"), name);
        core_tell(w->core, "problem", code, subject, 0, text);
        keeper_changed(w->keeper);
}

/* Returns whether the message can omit where the problem is (the text from problem_place()), because the
 * event's subject and the problem's cause already name the object and the node. */
static bool cause_names_place(const struct problem *p)
{
        const char *subject = subject_of(p), *name = strchr(p->object, ' ');
        size_t n = strlen(subject);

        return name && strcmp(name + 1, subject) == 0 && strncmp(p->cause, subject, n) == 0 &&
               p->cause[n] == ' ' && strstr(p->cause, p->node);
}

/* Announces a confirmed problem once, and again if it becomes more severe. */
static void announce(struct watching *w, const struct problem *p)
{
        char place[PROBLEM_PLACE_SIZE], brief[TITLE_SIZE + PROBLEM_TEXT_SIZE];
        char full[sizeof(brief) + PROBLEM_TEXT_SIZE + 16];
        struct problem known;

        if (read_record(board_get(w->board, key_of(p)), &known) && known.severity >= p->severity)
                return;
        if (write_record(w, *p) < 0)
                /* Do not announce a problem that could not be recorded. It is tried again in a second. */
                return;
        bool named = cause_names_place(p);
        text_format(brief, sizeof(brief), "%s (%s)%s%s: %s", p->code, problem_severity_name(p->severity),
                    named ? "" : ", ", named ? "" : problem_place(p, place), p->cause);
        text_format(full, sizeof(full), "%s; remedy: %s", brief, p->remedy);
        record_event(w, p, CODE_PROBLEM_CONFIRMED, full);
        core_watch_raise(w->core, ALERT_PROBLEM, "problem", subject_of(p),
                         strlen(full) < NOTICE_TEXT ? full : brief);
}

static void announce_end(struct watching *w, const struct problem *p)
{
        char place[PROBLEM_PLACE_SIZE], text[TITLE_SIZE];

        board_erase(w->board, key_of(p), (uint32_t)(wall_now_us() / 1000000));
        text_format(text, sizeof(text), "%s has cleared for %s", p->code, problem_place(p, place));
        record_event(w, p, CODE_PROBLEM_CLEARED, text);
        core_watch_raise(w->core, ALERT_RESOLVED, "problem", subject_of(p), text);
}

static bool is_offline(const struct core *core, const char *name, instant now)
{
        char text[NOTE_TEXT];

        for (int i = 0; name[0] && i < (int)core->config->node_count; i++)
                if (i != core->self && strcmp(core->config->node[i].name, name) == 0)
                        return cluster_node(core->brain, (uint8_t)i, now, text, sizeof(text)) == NODE_OFFLINE;
        return false;
}

/* Returns whether the announced problem `p` might still exist. That is the case if it is in the list. It is
 * also the case if the list is incomplete for the problem's node: the node is offline, its report or a check
 * result is missing, or it has unconfirmed problems. */
static bool may_persist(const struct core *core, const struct problem *p, instant now)
{
        const struct problem_list *list = core_problems(core);

        for (size_t i = 0; i < list->count; i++) {
                const struct problem *other = &list->item[i];
                if (strcmp(other->node, p->node) != 0)
                        continue;
                if (!other->confirmed || problem_compare(other, p) == 0 ||
                    strcmp(other->code, "report-missing") == 0 ||
                    (strcmp(other->code, "readiness-unknown") == 0 && strcmp(other->object, p->object) == 0))
                        return true;
        }
        return is_offline(core, p->node, now);
}

/* Announces the end of each problem that has been absent for long enough. Adds those that have been absent
 * for a shorter time to `absent`. */
static void announce_ends(struct watching *w, instant now, struct problem_list *absent)
{
        const struct board_record *r;
        struct problem p;

        for (uint64_t from = 0; (r = board_next(w->board, BOARD_PROBLEM, from));) {
                from = r->key + 1;
                if (!read_record(r, &p) || may_persist(w->core, &p, now))
                        continue;
                const struct problem *before = problem_list_find(&w->absent, &p);
                instant since = {before ? before->since_us : now.us};
                span needed = p.severity == SEVERITY_WARNING ? WARNING_ABSENT_FOR : ABSENT_FOR;
                if (instant_reached(now, instant_add(since, needed))) {
                        announce_end(w, &p);
                        continue;
                }
                p.since_us = since.us;
                /* If memory runs out, the problem's absence is simply timed from the start again. */
                (void)problem_list_append(absent, &p);
        }
}

void watching_announce_problems(struct watching *w, enum desk_role role)
{
        struct problem_list absent = {0};

        if (!w->core->problems || w->core->exiting)
                return;
        /* Announcing a problem can cause the list to be rebuilt, so fetch the list again in each iteration,
         * and copy the entry. */
        for (size_t i = 0; role != DESK_WAITS && i < core_problems(w->core)->count; i++) {
                const struct problem p = core_problems(w->core)->item[i];
                if (p.confirmed)
                        announce(w, &p);
        }
        /* A node without a leader sees too little of the cluster to know that a problem has ended. */
        if (role == DESK_LEADS)
                announce_ends(w, instant_now(), &absent);
        problem_list_free(&w->absent);
        w->absent = absent;
}
