/* Prints the table of heartbeat links, the list of health checks, events, and the changes between two views
 * as text. */
#include "api/print.h"

#include "api/view_text.h"
#include "base/text.h"

#include <string.h>
#include <time.h>

/* For each link state, whether heartbeats arrive in each direction, and advice on what to check. */
static const struct {
        const char *state;
        const char *we_hear;
        const char *they_hear;
        const char *remark; /* Printed below the link's row; may be NULL. */
} link_directions[] = {
        {"up", "yes", "yes", nullptr},
        {"late", "late", "yes", "the link is slow or loses packets, or the node is overloaded"},
        {"one-way-in", "yes", "no",
         "that node does not receive this node's heartbeats; check its firewall and the network between the two nodes"},
        {"one-way-out", "no", "yes",
         "this node receives no heartbeats from that node; check the local firewall and the network between the two nodes"},
        {"down", "no", "no",
         "no heartbeats in either direction; check that the node is running, then the "
         "cable, switch, address and firewall"},
};

static void print_link_row(const struct styled_output *out, const struct view_node *n,
                           const struct view_link *link, int node_width, int link_width)
{
        const char *we_hear = "?", *they_hear = "?", *remark = nullptr;
        enum text_style tint = print_style_for_state(link->state);
        char heard[48];

        for (size_t i = 0; i < ARRAY_SIZE(link_directions); i++) {
                if (strcmp(link->state, link_directions[i].state) != 0)
                        continue;
                we_hear = link_directions[i].we_hear;
                they_hear = link_directions[i].they_hear;
                remark = link_directions[i].remark;
        }
        fputs("  ", out->to);
        print_cell(out, STYLE_NONE, n->name, node_width);
        print_cell(out, STYLE_NONE, link->name, link_width);
        print_cell(out, we_hear[0] == 'n' ? STYLE_BAD : STYLE_NONE, we_hear, 10);
        print_cell(out, they_hear[0] == 'n' ? STYLE_BAD : STYLE_NONE, they_hear, 10);
        print_cell(out, tint, link->state, 11);
        fputs(print_format_last_heartbeat(link->silent_us, heard, sizeof(heard)), out->to);
        fputc('\n', out->to);
        if (remark) {
                print_spaces(out, 2 + node_width + 2);
                fprintf(out->to, "^ %s\n", remark);
        }
}

void view_print_links(const struct view *v, bool colour, FILE *to)
{
        const struct styled_output p = {to, colour};
        int node_width = (int)strlen("node");
        int link_width = (int)strlen("link");
        int rows = 0;

        for (int i = 0; i < v->node_count; i++) {
                node_width = print_widen_column(node_width, v->node[i].name);
                for (int k = 0; k < v->node[i].link_count; k++)
                        link_width = print_widen_column(link_width, v->node[i].link[k].name);
        }
        print_text(to, "links of %s", v->self);
        fputs("\n  ", to);
        print_cell(&p, STYLE_HEADING, "node", node_width);
        print_cell(&p, STYLE_HEADING, "link", link_width);
        print_cell(&p, STYLE_HEADING, "inbound", 10);
        print_cell(&p, STYLE_HEADING, "outbound", 10);
        print_heading(&p, "state");
        for (int i = 0; i < v->node_count; i++) {
                for (int k = 0; k < v->node[i].link_count && !v->node[i].self; k++, rows++)
                        print_link_row(&p, &v->node[i], &v->node[i].link[k], node_width, link_width);
        }
        if (rows == 0)
                fputs("  no heartbeat links: this cluster has only one node\n", to);
}

void view_print_checks(const struct view *v, bool colour, FILE *to)
{
        const struct styled_output p = {to, colour};
        int group_width = 0, name_width = 0, rows = 0;
        char age[AGE_TEXT_SIZE];

        for (int i = 0; i < v->group_count; i++) {
                group_width = print_widen_column(group_width, v->group[i].name);
                for (int k = 0; k < v->group[i].check_count; k++)
                        name_width = print_widen_column(name_width, v->group[i].check[k].name);
        }
        for (int i = 0; i < v->group_count; i++) {
                for (int k = 0; k < v->group[i].check_count; k++, rows++) {
                        const struct view_check *c = &v->group[i].check[k];
                        print_cell(&p, STYLE_NONE, v->group[i].name, group_width);
                        print_cell(&p, STYLE_NONE, c->name, name_width);
                        print_styled(&p, print_style_for_state(c->state), c->state);
                        if (c->age_us >= 0)
                                fprintf(to, " for %s", view_format_age(c->age_us, age));
                        print_line_end(to, ": ", c->text);
                }
        }
        if (rows == 0)
                fputs("the configuration has no checks\n", to);
}

void view_event_print(const struct view_event *e, bool colour, FILE *to)
{
        view_event_print_with_node(e, nullptr, 0, colour, to);
}

void view_event_print_with_node(const struct view_event *e, const char *node, int width, bool colour,
                                FILE *to)
{
        const struct styled_output p = {to, colour};
        time_t s = (time_t)(e->wall_us / 1000000);
        struct tm tm;
        char when[32];

        localtime_r(&s, &tm);
        strftime(when, sizeof(when), "%Y-%m-%d %H:%M:%S", &tm);
        fprintf(to, "%s.%03d  ", when, (int)(e->wall_us / 1000 % 1000));
        if (node)
                print_cell(&p, STYLE_NONE, node, width);
        print_cell(&p, STYLE_HEADING, e->kind, 14);
        print_line(to, 0, "%s%s%s", e->subject, e->subject[0] && e->text[0] ? ": " : "", e->text);
}

/* Compares two snapshots of the cluster status (struct view) and prints one line for each difference, for the
 * command-line tool. */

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
        char place[PROBLEM_SUBJECT_SIZE];
        int n = 0;

        for (int i = 0; i < v->problem_count; i++) {
                const struct problem *p = &v->problem[i];
                if (!p->confirmed || has_confirmed_problem(other, p))
                        continue;
                print_line(to, 0, "problem %s, %s: %s", p->code, problem_format_subject(p, place),
                           are_new ? p->cause : "no longer listed");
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
