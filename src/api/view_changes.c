/* Compares two snapshots of the cluster status (struct view) and prints one line for each difference, for the
 * command-line tool. */
#include "api/view_text.h"

#include "api/print.h"
#include "base/text.h"

#include <string.h>

static const char *text_or_none(const char *text)
{
        return text[0] ? text : "none";
}

static int print_node_changes(const struct view_node *old, const struct view_node *now, FILE *to)
{
        int n = 0;

        if (!old || strcmp(old->state, now->state) != 0 || old->maintenance != now->maintenance) {
                fprintf(to, "node %s: %s%s%s\n", now->name, now->state, now->text[0] ? ", " : "", now->text);
                n++;
        }
        for (int i = 0; i < now->link_count; i++) {
                if (old && i < old->link_count && strcmp(old->link[i].state, now->link[i].state) == 0)
                        continue;
                fprintf(to, "link to %s, %s: %s\n", now->name, now->link[i].name, now->link[i].state);
                n++;
        }
        return n;
}

static int print_replica_changes(const struct view_group *old, const struct view_group *now, FILE *to)
{
        int n = 0;

        for (int i = 0; old && i < now->replica_count && i < old->replica_count; i++) {
                const struct view_replica *was = &old->replica[i], *is = &now->replica[i];
                if (strcmp(was->role, is->role) == 0 && was->counts == is->counts)
                        continue;
                fprintf(to, "group %s: copy on %s: %s%s\n", now->name, is->node, print_role_label(is->role),
                        print_sync_mode_label(is));
                n++;
        }
        return n;
}

static int print_group_changes(const struct view_group *old, const struct view_group *now, FILE *to)
{
        if (old && strcmp(old->state, now->state) == 0 && strcmp(old->node, now->node) == 0 &&
            strcmp(old->text, now->text) == 0)
                return 0;
        fprintf(to, "group %s: %s", now->name, now->state);
        if (now->node[0])
                fprintf(to, " on %s", now->node);
        fprintf(to, "%s%s\n", now->text[0] ? "; " : "", now->text);
        return 1;
}

static bool has_confirmed_problem(const struct view *v, const struct problem *p)
{
        for (int i = 0; i < v->problem_count; i++)
                if (v->problem[i].confirmed && problem_compare(&v->problem[i], p) == 0)
                        return true;
        return false;
}

/* Prints the confirmed problems that the status snapshot `v` has and the snapshot `other` lacks. If `are_new`
 * is set, they are printed with their cause, and otherwise as no longer listed. Returns the number of
 * lines. */
static int print_problem_changes(const struct view *v, const struct view *other, bool are_new, FILE *to)
{
        char place[PROBLEM_SUBJECT_SIZE],
                line[PROBLEM_CODE_SIZE + PROBLEM_SUBJECT_SIZE + PROBLEM_TEXT_SIZE + 16];
        int n = 0;

        for (int i = 0; i < v->problem_count; i++) {
                const struct problem *p = &v->problem[i];
                if (!p->confirmed || has_confirmed_problem(other, p))
                        continue;
                text_format(line, sizeof(line), "problem %s, %s: %s", p->code,
                            problem_format_subject(p, place), are_new ? p->cause : "no longer listed");
                text_print_sanitized(to, line);
                fputc('\n', to);
                n++;
        }
        return n;
}

int view_print_changes(const struct view *old, const struct view *now, FILE *to)
{
        int n = 0;

        if (strcmp(old->leader, now->leader) != 0) {
                fprintf(to, "leader: %s, term %u\n", text_or_none(now->leader), now->term);
                n++;
        }
        if (old->quorum_held != now->quorum_held) {
                fprintf(to, "quorum: %s\n", now->quorum_held ? "held" : "lost");
                n++;
        }
        if (old->maintenance != now->maintenance) {
                fprintf(to, "maintenance: %s\n", now->maintenance ? "on" : "off");
                n++;
        }
        for (int i = 0; i < now->node_count; i++)
                n += print_node_changes(view_find_node(old, now->node[i].name), &now->node[i], to);
        for (int i = 0; i < now->group_count; i++)
                n += print_group_changes(view_find_group(old, now->group[i].name), &now->group[i], to) +
                     print_replica_changes(view_find_group(old, now->group[i].name), &now->group[i], to);
        n += print_problem_changes(old, now, false, to);
        return n + print_problem_changes(now, old, true, to);
}
