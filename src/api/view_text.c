/* Prints the table of heartbeat links, the list of health checks, and events as text. */
#include "api/print.h"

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
        {"up", "yes", "yes", NULL},
        {"late", "late", "yes", "the link is slow or loses packets, or the node is overloaded"},
        {"one-way-in", "yes", "no",
         "that node does not receive this node's heartbeats; check its firewall and the network between the two nodes"},
        {"one-way-out", "no", "yes",
         "this node receives no heartbeats from that node; check the local firewall and the network between the two nodes"},
        {"down", "no", "no",
         "no heartbeats in either direction; check that the node is running, then the "
         "cable, switch, address and firewall"},
};

static void print_link_row(const struct styled_output *p, const struct view_node *n,
                           const struct view_link *link, int node_width, int link_width)
{
        const char *we_hear = "?", *they_hear = "?", *remark = NULL;
        enum text_style tint = print_style_for_state(link->state);
        char heard[48];

        for (size_t i = 0; i < ARRAY_SIZE(link_directions); i++) {
                if (strcmp(link->state, link_directions[i].state) != 0)
                        continue;
                we_hear = link_directions[i].we_hear;
                they_hear = link_directions[i].they_hear;
                remark = link_directions[i].remark;
        }
        fputs("  ", p->to);
        print_cell(p, STYLE_NONE, n->name, node_width);
        print_cell(p, STYLE_NONE, link->name, link_width);
        print_cell(p, we_hear[0] == 'n' ? STYLE_BAD : STYLE_NONE, we_hear, 10);
        print_cell(p, they_hear[0] == 'n' ? STYLE_BAD : STYLE_NONE, they_hear, 10);
        print_cell(p, tint, link->state, 11);
        fputs(print_format_last_heartbeat(link->silent_us, heard, sizeof(heard)), p->to);
        fputc('\n', p->to);
        if (remark) {
                print_spaces(p, 2 + node_width + 2);
                fprintf(p->to, "^ %s\n", remark);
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
        fputs("links of ", to);
        text_print_sanitized(to, v->self);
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
                        fputs(c->text[0] ? ": " : "", to);
                        text_print_sanitized(to, c->text);
                        fputc('\n', to);
                }
        }
        if (rows == 0)
                fputs("the configuration has no checks\n", to);
}

void view_event_print(const struct view_event *e, bool colour, FILE *to)
{
        view_event_print_with_node(e, NULL, 0, colour, to);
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
        text_print_sanitized(to, e->subject);
        fputs(e->subject[0] && e->text[0] ? ": " : "", to);
        text_print_sanitized(to, e->text);
        fputc('\n', to);
}
