/* Prints the output of 'haven health' and 'haven status'. */
#include "api/print.h"

#include "api/view_text.h"
#include "base/duration.h"
#include "base/instant.h"
#include "base/parse.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "net/address/tcp_reset.h"

#include <string.h>
#include <time.h>

/* --- Problems --- */

#define LABEL_WIDTH 15
#define INDENT      (2 + LABEL_WIDTH + 2)

static const char *const severity_labels[] = {[SEVERITY_WARNING] = "warning",
                                              [SEVERITY_REDUNDANCY_LOST] = "redundancy lost",
                                              [SEVERITY_SERVICE_DOWN] = "service down"};

/* Counts the problems that have persisted long enough to be confirmed. They are at the beginning of the
 * list. */
static int count_confirmed_problems(const struct view *v)
{
        int n = 0;

        while (n < v->problem_count && v->problem[n].confirmed)
                n++;
        return n;
}

static void print_detail(const struct styled_output *out, const char *label, const char *text)
{
        if (text[0])
                print_line(out->to, INDENT, "%s%s", label, text);
}

/* Returns the index of the problem that explains problem `i`, or `i` itself. */
static int find_cause(const struct view *v, int i)
{
        return v->problem[i].caused_by ? v->problem[i].caused_by - 1 : i;
}

/* A cause is listed at the place of its most severe consequence. */
static bool is_first_with_its_cause(const struct view *v, int i)
{
        for (int k = 0; k < i; k++)
                if (find_cause(v, k) == find_cause(v, i))
                        return false;
        return true;
}

static void print_consequences(const struct styled_output *out, const struct view *v, int cause)
{
        char place[PROBLEM_SUBJECT_SIZE], text[PROBLEM_SUBJECT_SIZE + PROBLEM_CODE_SIZE + 8];

        for (const struct problem *c = v->problem; c < v->problem + v->problem_count; c++) {
                if (c->caused_by != cause + 1)
                        continue;
                text_format(text, sizeof(text), "%s (%s)", problem_format_subject(c, place), c->code);
                print_detail(out,
                             strcmp(c->code, v->problem[cause].code) == 0 ? "also: " : "affects: ", text);
        }
}

static void print_problem(const struct styled_output *out, const struct problem *problem,
                          enum problem_severity severity, int64_t now_us)
{
        char place[PROBLEM_SUBJECT_SIZE], age[AGE_TEXT_SIZE];
        enum text_style tint = severity == SEVERITY_SERVICE_DOWN ? STYLE_BAD : STYLE_WARN;

        fputs("  ", out->to);
        print_cell(out, problem->confirmed ? tint : STYLE_NONE,
                   problem->confirmed ? severity_labels[severity] : "unconfirmed", LABEL_WIDTH);
        print_styled(out, STYLE_HEADING, problem_format_subject(problem, place));
        print_line(out->to, 0, ", for %s (%s)",
                   view_format_age((now_us / 1000000 - problem->since_us / 1000000) * 1000000, age),
                   problem->code);
        print_detail(out, "cause: ", problem->cause);
        if (problem->confirmed)
                print_detail(out, "remedy: ", problem->remedy);
}

static void print_problem_list(const struct styled_output *out, const struct view *v, int count,
                               int64_t now_us)
{
        for (int i = 0; i < count; i++) {
                if (!is_first_with_its_cause(v, i))
                        continue;
                print_problem(out, &v->problem[find_cause(v, i)], v->problem[i].severity, now_us);
                print_consequences(out, v, find_cause(v, i));
        }
        if (count == v->problem_count && v->problems_omitted > 0)
                fprintf(out->to, "  %d more not shown\n", v->problems_omitted);
}

/* Prints a heading, the confirmed problems and an empty line. Prints nothing if there are no confirmed
 * problems. */
static void view_print_problems(const struct styled_output *out, const struct view *v)
{
        int count = count_confirmed_problems(v);

        if (count == 0)
                return;
        print_heading(out, "problems");
        print_problem_list(out, v, count, instant_wall_clock_us());
        fputc('\n', out->to);
}

enum view_health view_get_health(const struct view *v)
{
        static const char *const names[] = {
                [HEALTH_OK] = "ok", [HEALTH_WARNING] = "warning", [HEALTH_CRITICAL] = "critical"};

        int i = text_index(v->health, names, ARRAY_SIZE(names));
        return i < 0 ? HEALTH_UNKNOWN : (enum view_health)i;
}

/* Prints the summary line. Monitoring systems often show only this line, so it names the most severe
 * problem. */
static void print_summary(const struct styled_output *out, const struct view *v)
{
        static const struct {
                const char *word;
                enum text_style tint;
        } states[] = {[HEALTH_OK] = {"HAVEN OK", STYLE_GOOD},
                      [HEALTH_WARNING] = {"HAVEN WARNING", STYLE_WARN},
                      [HEALTH_CRITICAL] = {"HAVEN CRITICAL", STYLE_BAD},
                      [HEALTH_UNKNOWN] = {"HAVEN UNKNOWN", STYLE_WARN}};
        enum view_health health = view_get_health(v);
        int count = count_confirmed_problems(v);
        char place[PROBLEM_SUBJECT_SIZE];

        print_styled(out, states[health].tint, states[health].word);
        print_text(out->to, " - cluster %s", v->cluster);
        if (count == 0) {
                fputs(health == HEALTH_OK ? " has no problems\n"
                                          : " has health checks whose result is not known yet\n",
                      out->to);
                return;
        }
        if (count == v->problem_count)
                count += v->problems_omitted;
        for (int i = 0; i < v->problem_count; i++)
                count -= v->problem[i].caused_by != 0;
        const struct problem *first = &v->problem[find_cause(v, 0)];
        print_line(out->to, 0, " has %d problem%s: %s: %s", count, count == 1 ? "" : "s, the most severe",
                   problem_format_subject(first, place), first->cause);
}

void view_print_health(const struct view *v, int64_t now_us, bool colour, FILE *to)
{
        const struct styled_output p = {to, colour};

        print_summary(&p, v);
        print_problem_list(&p, v, v->problem_count, now_us);
}

/* --- The status --- */

/* Prints the output of 'haven status': the problems, the groups, the nodes, the cluster, the locks and the monitored
 * services (watches). */

#define NAME_COLUMN_WIDTH_MIN 6 /* Minimum width of the column of names. */

/* Begins a line of the cluster section with its label. The caller prints the rest. */
static void print_label(const struct styled_output *out, const char *label)
{
        fputs("  ", out->to);
        print_cell(out, STYLE_NONE, label, 11);
}

static void print_row(const struct styled_output *out, const char *label, enum text_style tint,
                      const char *text)
{
        print_label(out, label);
        print_styled(out, tint, text);
        fputc('\n', out->to);
}

/* Prints " at 02:14", and includes the weekday if the time is not today. */
static void print_time(const struct styled_output *out, int64_t wall_us)
{
        time_t then = (time_t)(wall_us / 1000000), now = time(nullptr);
        struct tm tm, today;
        char text[32];

        localtime_r(&now, &today);
        localtime_r(&then, &tm);
        strftime(text, sizeof(text), tm.tm_yday == today.tm_yday ? " at %H:%M" : " on %A at %H:%M", &tm);
        fputs(text, out->to);
}

/* Completes the "timing" line of the status. Explains that the failure timeout cannot be shorter because a
 * group takes long to restart. */
static void print_min_timeout_reason(const struct styled_output *out, const struct view_timing *timing)
{
        char limit[SPAN_TEXT_SIZE];

        if (timing->dead_us == timing->restart_least_us)
                fputs(" (auto-tuned); the timeout is not shorter because ", out->to);
        else
                fprintf(out->to, " (auto-tuned); once all nodes are online, the timeout rises to %s because ",
                        duration_format_exact(span_us(timing->restart_least_us), limit));
        print_line(out->to, 0, "%s", timing->restart_cause);
}

/* Prints the heartbeat interval and the failure timeout, and why an auto-tuned timeout is not shorter. */
static void print_timing(const struct styled_output *out, const struct view_timing *timing)
{
        char heartbeat[SPAN_TEXT_SIZE], dead[SPAN_TEXT_SIZE], other[SPAN_TEXT_SIZE];

        print_label(out, "timing");
        fprintf(out->to, "heartbeat interval %s, failure timeout %s",
                duration_format_exact(span_us(timing->heartbeat_us), heartbeat),
                duration_format_exact(span_us(timing->dead_us), dead));
        if (!timing->chosen) {
                fputs(" (as configured)\n", out->to);
                return;
        }
        if (timing->dead_us <= timing->restart_least_us) {
                print_min_timeout_reason(out, timing);
                return;
        }
        if (timing->dead_us <= timing->least_us) {
                fputs(" (auto-tuned; the timeout is at its minimum)\n", out->to);
                return;
        }
        if (timing->could_us < timing->dead_us) {
                fputs(" (auto-tuned; the timeout might still decrease)\n", out->to);
                return;
        }
        if (timing->cause[0]) {
                print_text(out->to, " (auto-tuned); the timeout is not shorter because %s", timing->cause);
                print_time(out, timing->wall_us);
        }
        if (timing->cause[0] && timing->without_us < timing->dead_us)
                fprintf(out->to, "; without that delay, the timeout would be %s",
                        duration_format_exact(span_us(timing->without_us), other));
        fputc('\n', out->to);
}

/* Prints the state of the eBPF lease filter, which enforces the lease in the kernel. Without the filter, a
 * node on which all processes hang keeps answering for its virtual IPs until their lifetime in the kernel
 * expires. */
static void print_lease_filter_state(const struct styled_output *out, const struct view *v)
{
        bool in_force = strcmp(v->gate, "in-force") == 0;

        print_label(out, "VIP filter");
        print_styled(out, in_force ? STYLE_GOOD : STYLE_WARN,
                     in_force                             ? "active"
                     : strcmp(v->gate, "impossible") == 0 ? "unavailable"
                                                          : v->gate);
        if (v->gate_text[0])
                fputs(in_force ? " on " : ": ", out->to);
        text_print_sanitized(out->to, v->gate_text);
        fputs(in_force
                      ? "; this packet filter blocks the node's virtual IPs if haven hangs"
                      : "; without this packet filter, a node on which haven hangs might keep its virtual IPs for up to 2 s after a failover",
              out->to);
        fputc('\n', out->to);
}

/* Prints only the names of the features for which havend lacks the privileges. The log and the JSON output
 * have the cause and the remedy of each. */
static void print_unavailable_features(const struct styled_output *out, const struct view *v)
{
        if (v->unavailable_count == 0)
                return;
        print_label(out, "privileges");
        fputs("havend is running, but lacks the privileges for these features: ", out->to);
        for (int i = 0; i < v->unavailable_count; i++) {
                fputs(i > 0 ? ", " : "", out->to);
                print_styled(out, STYLE_WARN, v->unavailable[i].name);
        }
        fputs("; 'haven status --json' shows the effects and remedies\n", out->to);
}

static void print_arbiter(const struct styled_output *out, const struct view *v, bool weak)
{
        char age[AGE_TEXT_SIZE];

        if (strcmp(v->arbiter, "none") == 0) {
                fputs("; no arbiter configured", out->to);
                return;
        }
        if (strcmp(v->arbiter, "majority") == 0) {
                fputs("; more than half of the nodes are required (arbiter majority)", out->to);
                return;
        }
        print_text(out->to, "; %stiebreaker (arbiter %s)", weak ? "weak " : "", v->arbiter);
        if (!v->arbiter_text[0])
                return;
        print_text(out->to, ": %s", v->arbiter_text);
        if (v->arbiter_age_us > 0)
                fprintf(out->to, "; last response %s ago", view_format_age(v->arbiter_age_us, age));
}

static bool links_all_up(const struct view_node *n)
{
        for (int i = 0; i < n->link_count; i++)
                if (strcmp(n->link[i].state, "up") != 0)
                        return false;
        return true;
}

/* Returns whether the nodes fit in one line, because there is nothing to say about them. */
static bool are_nodes_plain(const struct view *v)
{
        for (const struct view_node *n = v->node; n < v->node + v->node_count; n++)
                if (strcmp(n->state, "online") != 0 || n->text[0] || n->config_differs || !links_all_up(n))
                        return false;
        return true;
}

static void print_plain_nodes(const struct styled_output *out, const struct view *v)
{
        print_label(out, "nodes");
        for (int i = 0; i < v->node_count; i++)
                print_text(out->to, "%s%s", v->node[i].name, i + 1 < v->node_count ? ", " : " ");
        print_styled(out, STYLE_GOOD, "online");
        fputc('\n', out->to);
}

/* Returns whether a group is meant to fail over, but could not. havend then includes `stops` in `survives`. */
static bool has_group_without_failover(const struct view *v)
{
        for (const struct view_group *g = v->group; g < v->group + v->group_count; g++)
                if (g->forecast.answer == SURVIVES_NO && !g->everywhere && g->eligibility_count > 1)
                        return true;
        return false;
}

/* Unless `verbose` is set, prints only the quorum and what needs attention. */
static void print_cluster(const struct styled_output *out, const struct view *v, bool verbose)
{
        bool weak = strcmp(v->strength, "strong") != 0, tolerant = v->votes > v->votes_needed && !v->stops[0];

        print_styled(out, STYLE_HEADING, v->cluster);
        print_line(out->to, 0, ", as seen by %s", v->self);

        if (!verbose && are_nodes_plain(v))
                print_plain_nodes(out, v);
        if (verbose || !v->leader[0]) {
                print_label(out, "leader");
                print_styled(out, v->leader[0] ? STYLE_NONE : STYLE_BAD, v->leader[0] ? v->leader : "none");
                fprintf(out->to, ", term %u\n", v->term);
        }

        print_label(out, "quorum");
        print_styled(out, v->quorum_held ? STYLE_GOOD : STYLE_BAD, v->quorum_held ? "held" : "lost");
        print_arbiter(out, v, weak);
        fputc('\n', out->to);

        if (v->survives[0] && (verbose || !tolerant)) {
                print_label(out, "tolerance");
                print_styled(out, tolerant ? STYLE_NONE : STYLE_WARN, v->survives);
                if (v->stops[0] && !has_group_without_failover(v)) {
                        print_styled(out, STYLE_WARN, "; but ");
                        print_styled(out, STYLE_WARN, v->stops);
                }
                fputc('\n', out->to);
        }

        /* A weak arbiter does not prevent split brain. Always warn about that, with a default text if havend
         * sent none. */
        if (weak || (verbose && v->promise[0]))
                print_row(out, weak ? "warning" : "guarantee", weak ? STYLE_WARN : STYLE_NONE,
                          v->promise[0] ? v->promise : VIEW_SPLIT_BRAIN_WARNING);
        if (v->timing_pending)
                print_row(out, "timing", STYLE_WARN, v->timing);
        if (verbose && (v->speed.chosen || (v->speed.dead_us > 0 && !v->timing_pending)))
                print_timing(out, &v->speed);
        if (v->gate[0] && (verbose || strcmp(v->gate, "in-force") != 0))
                print_lease_filter_state(out, v);
        print_unavailable_features(out, v);
        if (v->maintenance) {
                print_label(out, "maintenance");
                print_styled(out, STYLE_WARN, "on");
                print_line(
                        out->to, 0,
                        "%s%s; no group is started, stopped or moved until you run 'haven maintenance off'",
                        v->maintenance_text[0] ? ": " : "", v->maintenance_text);
        }
}

static void print_node_links(const struct styled_output *out, const struct view_node *n, int indent)
{
        char heard[48];
        int width = 0;

        for (int i = 0; i < n->link_count; i++)
                width = print_widen_column(width, n->link[i].name);
        for (int i = 0; i < n->link_count; i++) {
                print_spaces(out, indent);
                print_cell(out, STYLE_NONE, n->link[i].name, width);
                print_styled(out, print_style_for_state(n->link[i].state), n->link[i].state);
                fprintf(out->to, ", %s\n",
                        print_format_last_heartbeat(n->link[i].silent_us, heard, sizeof(heard)));
        }
}

static void print_node(const struct styled_output *out, const struct view_node *n, int width)
{
        const char *before = "";

        fputs("  ", out->to);
        print_cell(out, STYLE_NONE, n->name, width);
        if (!n->self && !n->text[0] && !n->watchdog[0] && !n->config_differs && n->link_count == 0) {
                print_styled(out, print_style_for_state(n->state), n->state);
                fputc('\n', out->to);
                return;
        }
        print_cell(out, print_style_for_state(n->state), n->state, 8);
        if (n->self) {
                fputs("this node", out->to);
                before = "; ";
        } else if (n->link_count > 0) {
                int up = 0;
                for (int i = 0; i < n->link_count; i++)
                        up += strcmp(n->link[i].state, "up") == 0;
                if (up < n->link_count)
                        fprintf(out->to, "%d of ", up);
                fprintf(out->to, "%d %s up", n->link_count, n->link_count == 1 ? "link" : "links");
                before = "; ";
        }
        if (n->text[0]) {
                print_text(out->to, "%s%s", before, n->text);
                before = "; ";
        }
        if (n->watchdog[0]) {
                print_text(out->to, "%swatchdog %s", before, n->watchdog);
                before = "; ";
        }
        if (n->config_differs) {
                fputs(before, out->to);
                print_styled(
                        out, STYLE_WARN,
                        "its configuration differs from this node's; use the same file on both nodes and run 'haven reload'");
        }
        fputc('\n', out->to);
        if (!n->self && !links_all_up(n))
                print_node_links(out, n, 2 + width + 2 + 8 + 2);
}

static bool is_state(const char *state, const char *name)
{
        return strcmp(state, name) == 0;
}

/* Returns true if any of the group's resources has a known state other than `except`. Only the group's owner
 * knows these states, but every node knows which resources are kept stopped. */
static bool has_resource_states(const struct view_group *g, const char *except)
{
        for (int i = 0; i < g->resource_count; i++)
                if (!is_state(g->resource[i].state, "unknown") && !is_state(g->resource[i].state, except))
                        return true;
        return false;
}

static void print_resources(const struct styled_output *out, const struct view_group *g, int indent)
{
        /* If every resource has the same state as the group and has no message, list only their names on one
         * line. */
        bool quiet = true;
        int width = 0;

        for (int i = 0; i < g->resource_count; i++) {
                quiet = quiet && is_state(g->resource[i].state, g->state) && !g->resource[i].text[0];
                width = print_widen_column(width, g->resource[i].name);
        }
        for (int i = 0; i < g->resource_count; i++) {
                const struct view_resource *r = &g->resource[i];
                if (!quiet && is_state(r->state, "unknown") && !r->text[0])
                        continue; /* Only the node that runs the group knows this resource's state. */
                if (quiet) {
                        print_spaces(out, i == 0 ? indent : 0);
                        print_text(out->to, "%s%s", i == 0 ? "" : ", ", r->name);
                        continue;
                }
                print_spaces(out, indent);
                print_cell(out, STYLE_NONE, r->name, width);
                print_styled(out, print_style_for_state(r->state), print_role_label(r->state));
                print_line_end(out->to, ": ", r->text);
        }
        if (quiet && g->resource_count > 0)
                fputc('\n', out->to);
}

static void print_group_checks(const struct styled_output *out, const struct view_group *g, int indent)
{
        char age[AGE_TEXT_SIZE];

        for (int i = 0; i < g->check_count; i++) {
                const struct view_check *c = &g->check[i];
                print_spaces(out, indent);
                print_text(out->to, "check %s ", c->name);
                print_styled(out, print_style_for_state(c->state), c->state);
                if (c->age_us >= 0)
                        fprintf(out->to, " for %s", view_format_age(c->age_us, age));
                print_line_end(out->to, ": ", c->text);
        }
}

/* Prints a line such as "replica at 50323784, 8192 bytes and 2 s behind, not synchronous". */
static void print_replica(const struct styled_output *out, const struct view_group *g,
                          const struct view_replica *replica)
{
        bool leads = strcmp(replica->role, "leads") == 0,
             late = replica->behind > 0 || replica->behind_seconds > 0;
        char age[AGE_TEXT_SIZE];
        enum text_style lagging =
                replica->asynchronous && strcmp(replica->role, "follows") == 0 ? STYLE_NONE : STYLE_WARN;

        print_styled(out, leads || replica->counts ? STYLE_GOOD : lagging, print_role_label(replica->role));
        if (replica->position)
                fprintf(out->to, " at %llu", (unsigned long long)replica->position);
        if (late && !leads) {
                print_text(out->to, ", %lld %s", (long long)(replica->behind > 0 ? replica->behind : 0),
                           g->copies_unit);
                if (replica->behind_seconds > 0)
                        fprintf(out->to, " and %s", view_format_age(replica->behind_seconds * 1000000, age));
                fputs(" behind", out->to);
        }
        fputs(print_sync_mode_label(replica), out->to);
        if (replica->delay_us > 0 && !leads && !replica->counts)
                fprintf(out->to, ", delayed by %s", view_format_age(replica->delay_us, age));
        if (replica->text[0] && !leads && !replica->counts)
                print_text(out->to, ": %s", replica->text);
        fputc('\n', out->to);
}

static void print_replicas(const struct styled_output *out, const struct view_group *g, int indent)
{
        int width = 0;

        for (int i = 0; i < g->replica_count; i++)
                width = print_widen_column(width, g->replica[i].node);
        for (int i = 0; i < g->replica_count; i++) {
                print_spaces(out, indent);
                fputs("copy on ", out->to);
                print_cell(out, STYLE_NONE, g->replica[i].node, width);
                print_replica(out, g, &g->replica[i]);
        }
}

static void print_last_failover_drill(const struct styled_output *out, const struct view_drill *d, int indent)
{
        char age[AGE_TEXT_SIZE], outage[AGE_TEXT_SIZE];

        if (d->since_us)
                print_line(out->to, indent, "last failover drill %s ago, %s to %s: outage of %s",
                           view_format_age(d->age_us, age), d->from, d->to,
                           view_format_age(d->outage_us, outage));
}

const char *view_format_wait(const struct view_wait *wait, char text[static VIEW_WAIT_TEXT_SIZE])
{
        char left[DURATION_TEXT_SIZE];
        size_t n = text_format(text, VIEW_WAIT_TEXT_SIZE, "%s waits until %s, ", wait->node, wait->reason);

        if (wait->left_us < 0)
                text_copy(text + n, VIEW_WAIT_TEXT_SIZE - n, "without a time limit");
        else
                text_format(text + n, VIEW_WAIT_TEXT_SIZE - n, "for at most %s",
                            duration_format(span_s((wait->left_us - 1) / span_s(1).us + 1), left));
        return text;
}

static void print_wait(const struct styled_output *out, const struct view_group *g, int indent)
{
        char text[VIEW_WAIT_TEXT_SIZE];

        if (g->wait.reason[0])
                print_line(out->to, indent, "%s", view_format_wait(&g->wait, text));
}

static void print_kept_connections(const struct styled_output *out, const struct view_group *g, int indent)
{
        if (g->kept_connections > 0)
                print_line(out->to, indent, "%s%u earlier %s on %s",
                           g->kept_connections >= TCP_COUNT_MAX ? "at least " : "", g->kept_connections,
                           g->kept_connections == 1 ? "connection continues" : "connections continue",
                           g->kept_on);
}

static void print_failure(const struct styled_output *out, const struct view_group *g, int indent)
{
        if (!g->failed_on[0])
                return;
        print_spaces(out, indent);
        fputs("failed on ", out->to);
        print_styled(out, STYLE_BAD, g->failed_on);
        print_line(out->to, 0, "; see 'haven events --all %s', fix the cause, then run 'haven clear %s'",
                   g->name, g->name);
        if (g->failure[0])
                print_line(out->to, indent, "last error on this node: %s", g->failure);
}

static void print_data_at_risk(const struct styled_output *out, const struct view *v, const char *group,
                               int indent)
{
        for (const struct problem *p = v->problem; p < v->problem + v->problem_count; p++) {
                if (strcmp(p->group, group) != 0)
                        continue;
                if (problem_is(p, &problem_state_not_replicated))
                        print_line(out->to, indent, "would leave behind: %s", strchrnul(p->object, '/'));
                else if (problem_is(p, &problem_state_saved_at_stop))
                        print_line(out->to, indent, "would lose: all changes that are not yet saved to %s",
                                   strchrnul(p->object, '/'));
        }
}

static void print_failover_forecast(const struct styled_output *out,
                                    const struct view_failover_forecast *forecast, int indent)
{
        if (!forecast->node[0] && !forecast->text[0])
                return;
        print_spaces(out, indent);
        if (forecast->answer == SURVIVES_YES) {
                print_text(out->to, "would fail over to %s", forecast->node);
        } else {
                print_styled(out, STYLE_WARN,
                             forecast->answer == SURVIVES_NO ? "would not fail over: "
                                                             : "failover is uncertain: ");
                text_print_sanitized(out->to, forecast->text);
        }
        fputc('\n', out->to);
        if (forecast->unverified[0])
                print_line(out->to, indent, "not verified: %s", forecast->unverified);
        if (forecast->loss[0])
                print_line(out->to, indent, "data at risk: %s", forecast->loss);
        if (forecast->switchover_loses)
                print_line(out->to, indent,
                           "a switchover requires --force, and the group does not fail back");
}

/* Prints why the group cannot be frozen during a short fault, but only if its own settings would allow
 * freezing. `haven explain` shows the reason in all cases. */
static void print_why_group_cannot_freeze(const struct styled_output *out,
                                          const struct view_freeze_forecast *f, int indent)
{
        if (f->configured && !f->possible)
                print_line(out->to, indent, "cannot be frozen, so a short disturbance restarts the group: %s",
                           f->text);
}

/* Returns true if the status should say that the group is "on" its assigned node. This is omitted when there
 * is no quorum, the node is unreachable or recovery is suspended, because the group might not actually be
 * running there. */
static bool should_show_owner(const struct view_group *g)
{
        return g->node[0] && !TEXT_IS_ONE_OF(g->code, "no-quorum", "owner-unreachable", "recovery-suspended");
}

/* Returns whether the group's resources and checks fit in one line. The message of an address only says how it
 * was verified, unless there is a problem. */
static bool is_group_plain(const struct view *v, const struct view_group *g)
{
        bool has_problems = v->problem_count > 0 && v->problem[0].confirmed;
        bool plain = is_state(g->state, "started") && !has_problems && g->resource_count > 0;

        for (const struct view_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                plain &= is_state(r->state, "started") && (!r->text[0] || strcmp(r->kind, "address") == 0);
        for (int i = 0; i < g->check_count; i++)
                plain &= is_state(g->check[i].state, "up");
        return plain;
}

static void print_plain_resources(const struct styled_output *out, const struct view_group *g, int indent)
{
        print_spaces(out, indent);
        for (int i = 0; i < g->resource_count; i++)
                print_text(out->to, "%s%s", i > 0 ? ", " : "", g->resource[i].name);
        for (int i = 0; i < g->check_count; i++) {
                print_text(out->to, "%s%s ", i > 0 ? ", check " : "; check ", g->check[i].name);
                print_styled(out, STYLE_GOOD, "up");
        }
        fputc('\n', out->to);
}

static void print_group(const struct styled_output *out, const struct view *v, const struct view_group *g,
                        int width, bool plain)
{
        char age[AGE_TEXT_SIZE];
        int indent = 2 + width + 2 + 8 + 2;
        bool rest = g->node[0] || g->text[0];

        fputs("  ", out->to);
        print_cell(out, STYLE_NONE, g->name, width);
        print_styled(out, print_style_for_state(g->state), g->state);
        if (rest)
                print_spaces(out, 8 - (int)strlen(g->state) + 2);
        if (should_show_owner(g)) {
                print_text(out->to, "on %s", g->node);
                if (g->age_us >= 0)
                        fprintf(out->to, " for %s", view_format_age(g->age_us, age));
        }
        print_line_end(out->to, should_show_owner(g) ? "; " : "", g->text);
        print_wait(out, g, indent);
        print_kept_connections(out, g, indent);
        print_failure(out, g, indent);
        print_last_failover_drill(out, &g->drill, indent);
        if (plain)
                print_plain_resources(out, g, indent);
        else if (has_resource_states(g, ""))
                print_resources(out, g, indent);
        if (!plain && has_resource_states(g, "stopped"))
                print_group_checks(out, g, indent);
        print_replicas(out, g, indent);
        print_failover_forecast(out, &g->forecast, indent);
        print_data_at_risk(out, v, g->name, indent);
        print_why_group_cannot_freeze(out, &g->freezing, indent);
}

const char *view_packet_rejection_hint(const char *reason)
{
        static const struct {
                const char *reason, *hint;
        } hints[] = {
#define PACKET_RESULT(result, name, hint) {name, hint},
#include "net/heartbeat/packet_results.def"
#undef PACKET_RESULT
        };

        for (size_t i = 0; i < ARRAY_SIZE(hints); i++)
                if (strcmp(hints[i].reason, reason) == 0)
                        return hints[i].hint;
        return nullptr;
}

static void print_rejected_packets(const struct styled_output *out, const struct view *v)
{
        int width = 0;

        for (int i = 0; i < v->refusal_count; i++)
                width = print_widen_column(width, v->refusal[i].reason);
        fputc('\n', out->to);
        print_heading(out, "refused packets");
        for (int i = 0; i < v->refusal_count; i++) {
                fputs("  ", out->to);
                print_cell(out, STYLE_WARN, v->refusal[i].reason, width);
                fprintf(out->to, "%8llu", (unsigned long long)v->refusal[i].count);
                if (v->refusal[i].last_from[0])
                        print_text(out->to, "  last from %s", v->refusal[i].last_from);
                const char *hint = view_packet_rejection_hint(v->refusal[i].reason);
                if (hint)
                        fprintf(out->to, "  (%s)", hint);
                fputc('\n', out->to);
        }
}

static void print_locks(const struct styled_output *out, const struct view *v, int width)
{
        if (v->lock_count > 0) {
                fputc('\n', out->to);
                print_heading(out, "locks");
        }
        for (int i = 0; i < v->lock_count; i++) {
                const struct view_lock *l = &v->lock[i];
                fputs("  ", out->to);
                print_cell(out, STYLE_NONE, l->name, width);
                if (!v->quorum_held) {
                        fputs("unknown: no quorum\n", out->to);
                        continue;
                }
                print_text(out->to, "%s%s", l->node[0] ? "held on " : "free", l->node);
                print_line_end(out->to, "; programs are waiting for this lock on ", l->waiting);
        }
}

static void print_watch(const struct styled_output *out, const struct view_watch *w, int width)
{
        fputs("  ", out->to);
        print_cell(out, STYLE_NONE, w->name, width);
        if (w->node[0] == '\0') {
                print_styled(out, STYLE_WARN, "not running on any node");
                fputc('\n', out->to);
                return;
        }
        fprintf(out->to, "%d up", w->up);
        if (w->down > 0) {
                char down[24];
                snprintf(down, sizeof(down), "%d down", w->down);
                fputs(", ", out->to);
                print_styled(out, STYLE_BAD, down);
        }
        if (w->unknown > 0)
                fprintf(out->to, ", %d unknown", w->unknown);
        print_line(out->to, 0, ", checked by %s", w->node);
        if (w->text[0])
                print_line(out->to, 2 + width + 2, "%s", w->text);
}

static void print_watches(const struct styled_output *out, const struct view *v, int width)
{
        if (v->watch_count > 0) {
                fputc('\n', out->to);
                print_heading(out, "watches");
        }
        for (int i = 0; i < v->watch_count; i++)
                print_watch(out, &v->watch[i], width);
        if (v->alerts_text[0]) {
                fputc('\n', out->to);
                print_styled(out, STYLE_BAD, "alerts not delivered");
                print_line(out->to, 0, ": %s", v->alerts_text);
        }
}

static void print_status(const struct view *v, bool verbose, bool colour, FILE *to)
{
        const struct styled_output p = {to, colour};
        int width = NAME_COLUMN_WIDTH_MIN;

        for (int i = 0; i < v->node_count; i++)
                width = print_widen_column(width, v->node[i].name);
        for (int i = 0; i < v->group_count; i++)
                width = print_widen_column(width, v->group[i].name);
        for (int i = 0; i < v->lock_count; i++)
                width = print_widen_column(width, v->lock[i].name);
        for (int i = 0; i < v->watch_count; i++)
                width = print_widen_column(width, v->watch[i].name);

        view_print_problems(&p, v);
        print_heading(&p, "groups");
        for (int i = 0; i < v->group_count; i++)
                print_group(&p, v, &v->group[i], width, !verbose && is_group_plain(v, &v->group[i]));
        if (v->group_count == 0)
                fputs("  no group is configured\n", to);
        fputc('\n', to);
        if (verbose || !are_nodes_plain(v)) {
                print_heading(&p, "nodes");
                for (int i = 0; i < v->node_count; i++)
                        print_node(&p, &v->node[i], width);
                fputc('\n', to);
        }
        print_cluster(&p, v, verbose);
        print_locks(&p, v, width);
        print_watches(&p, v, width);
        if (v->refusal_count > 0)
                print_rejected_packets(&p, v);
}

void view_print_status(const struct view *v, bool colour, FILE *to)
{
        print_status(v, false, colour, to);
}

void view_print_verbose_status(const struct view *v, bool colour, FILE *to)
{
        print_status(v, true, colour, to);
}
