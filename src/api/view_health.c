/* Prints the list of problems, for 'haven health' and the beginning of 'haven status'. */
#include "api/view_health.h"

#include "base/parse.h"
#include "base/text.h"

#include <string.h>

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

void view_print_problems(const struct styled_output *out, const struct view *v)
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
