/* Imports the alerts of mon's services as alert sections. Called from mon.c. */
#include "tools/import/mon/mon_internal.h"

#include "base/text.h"
#include "config/config.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

/* --- Time periods --- */

/* Converts mon's time periods, such as "wd {Mon-Fri} hr {7am-10pm}", to the `period` setting of an alert. */

/* The set of weekdays, or of hours, that a period names. */
struct time_bitset {
        unsigned bits; /* one bit per day or hour; 0 if unrestricted */
        int count;
};

static int parse_weekday(const char *text)
{
        static const char days[] = "sumotuwethfrsa";

        if (isdigit((unsigned char)text[0]))
                return (atoi(text) + 6) % 7; /* In mon, 1 is Sunday. */
        for (int i = 0; i < 7; i++)
                if (strncasecmp(text, days + 2 * i, 2) == 0)
                        return i;
        return -1;
}

static int parse_hour(const char *text)
{
        char *end;
        long hour = strtol(text, &end, 10);

        if (end == text || hour < 0 || hour > 23)
                return -1;
        if (strncasecmp(end, "am", 2) == 0 || strncasecmp(end, "pm", 2) == 0 ||
            strncasecmp(end, "noon", 4) == 0)
                return (int)(hour % 12) + (tolower((unsigned char)*end) == 'a' ? 0 : 12);
        return (int)hour;
}

/* Parses ranges such as "Mon-Fri Sun" or "7am-10pm". Returns false if the text is invalid. */
static bool parse_ranges(char *text, int (*value_of)(const char *), struct time_bitset *s)
{
        char *save = NULL;

        for (char *w = strtok_r(text, " \t", &save); w; w = strtok_r(NULL, " \t", &save)) {
                char *dash = strchr(w, '-');
                int from = value_of(w), to = dash ? value_of(dash + 1) : from;
                if (from < 0 || to < 0)
                        return false;
                for (int i = from;; i = (i + 1) % s->count) {
                        s->bits |= 1U << i;
                        if (i == to)
                                break;
                }
        }
        return true;
}

static void print_days(const struct time_bitset *s, struct arena_string *to)
{
        static const char *const days[] = {"sun", "mon", "tue", "wed", "thu", "fri", "sat"};

        if (s->bits == 0 || s->bits == 0x7f)
                return;
        for (int i = 1; i <= 7; i++) {
                int last = i;
                if (!(s->bits & 1U << i % 7))
                        continue;
                while (last < 7 && s->bits & 1U << (last + 1) % 7)
                        last++;
                arena_string_append(to, "%s%s", to->length ? " " : "", days[i % 7]);
                if (last > i)
                        arena_string_append(to, "-%s", days[last % 7]);
                i = last;
        }
}

/* Writes the ranges of consecutive hours, which can span midnight. A range includes the whole of its last
 * hour. */
static void print_hours(const struct time_bitset *s, struct arena_string *to)
{
        if (s->bits == 0 || s->bits == 0xffffff)
                return;
        for (int i = 0; i < 24; i++) {
                int end = i;
                if (!(s->bits & 1U << i) || s->bits & 1U << (i + 23) % 24)
                        continue;
                while (s->bits & 1U << end)
                        end = (end + 1) % 24;
                arena_string_append(to, "%s%d:00-%d:00", to->length ? " " : "", i, end ? end : 24);
        }
}

/* Converts the days and hours of a mon period to haven's syntax. Returns NULL if the period is unrestricted
 * or cannot be imported. */
static const char *mon_convert_period(struct import *im, const struct directive *period)
{
        struct time_bitset days = {0, 7}, hours = {0, 24};
        struct arena_string text = {.arena = &im->arena};
        const char *message = directive_join_args(im, period);
        char *at = arena_strndup(&im->arena, message, strlen(message)), *label = strchr(at, ':');

        if (label && !memchr(at, '{', (size_t)(label - at)))
                at = label + 1;
        while (*(at += strspn(at, " \t"))) {
                char *open = strchr(at, '{'), *close = open ? strchr(open, '}') : NULL;
                bool is_day = strncasecmp(at, "wd", 2) == 0 || strncasecmp(at, "wday", 4) == 0,
                     is_hour = strncasecmp(at, "hr", 2) == 0 || strncasecmp(at, "hour", 4) == 0;
                if (close)
                        *close = '\0';
                if (!close || !(is_day || is_hour) ||
                    !parse_ranges(open + 1, is_day ? parse_weekday : parse_hour, is_day ? &days : &hours) ||
                    close[1] == ',') {
                        import_add_remark(
                                im, REMARK_NOT_IMPORTED, period->location, NULL,
                                "period %.100s is not imported, because haven supports only days of the week and times of "
                                "day; this alert will be sent at any time of any day, unless you set 'period' in its alert section",
                                message);
                        return NULL;
                }
                at = close + 1;
        }
        print_days(&days, &text);
        print_hours(&hours, &text);
        return text.text;
}

/* --- Alerts --- */

/* The settings of a `period` block in mon.cf, which apply to all alerts in it: the time window, alertafter
 * and alertevery. */
struct period_settings {
        const char *period, *after, *every;
};

static const struct {
        const char *word, *event;
} alert_keywords[] = {{"alert", "down"}, {"upalert", "up"}, {"ackalert", "acknowledged"}};

static const char *convert_alertafter(struct import *im, struct directive *period)
{
        const struct directive *d = directive_lookup(period, "alertafter");

        if (!d)
                return NULL;
        return d->count > 2 ? arena_format(&im->arena, "%s in %s", d->word[1], d->word[2])
                            : directive_word(d, 1);
}

/* Returns whether the arguments of mail.alert, from index `from`, are one or more addresses without any
 * options. */
static bool has_only_mail_addresses(const struct directive *d, size_t from)
{
        for (size_t w = from; w < d->count; w++)
                if (d->word[w][0] == '-')
                        return false;
        return d->count > from;
}

/* Returns the generated `alert` section for the mon.cf alert line `d`, and creates it if necessary. Identical
 * alerts of different services share a section, because haven supports only ALERTS_MAX alerts. Returns NULL
 * if that limit is reached. */
static struct import_item *find_or_add_alert(struct mon_importer *m, const struct directive *d,
                                             const struct period_settings *t, unsigned events)
{
        size_t from = 1 + (strncmp(directive_word(d, 1), "exit=", 5) == 0);
        const char *program = directive_word(d, from);
        bool is_mail = strcmp(program, "mail.alert") == 0 && has_only_mail_addresses(d, from + 1);
        struct arena_string key = {.arena = &m->im->arena};

        if (from == 2)
                import_add_remark(
                        m->im, REMARK_NOT_IMPORTED, d->location, NULL,
                        "alert exit=...: haven sends the alert regardless of the monitor's exit status");
        if (events & 1 && !t->every)
                import_add_remark(
                        m->im, REMARK_CHANGED, d->location, NULL,
                        "without alertevery, mon alerts after every failed run, whereas haven alerts once; set "
                        "'every' in the alert section to repeat the alert");
        arena_string_append(&key, "%u;%s;%s;%s", events, t->period ? t->period : "", t->after ? t->after : "",
                            t->every ? t->every : "");
        for (size_t w = from; w < d->count; w++)
                import_append_argument(m->im, &key, d->word[w]);
        struct import_item *alert = arena_map_get(&m->alerts, key.text);
        if (alert)
                return alert;
        if (m->alert_count == ALERTS_MAX) {
                import_add_remark(m->im, REMARK_UNSAFE, d->location, NULL,
                                  "alert %.100s is not imported: haven supports at most %d different alerts",
                                  program, ALERTS_MAX);
                return NULL;
        }
        m->alert_count++;
        alert = import_add_section(m->im, NULL, "alert", is_mail ? "mail" : "mon");
        for (size_t w = from + 1; is_mail && w < d->count; w++)
                import_append_value(m->im, alert, "to",
                                    strchr(d->word[w], '@')
                                            ? d->word[w]
                                            : arena_format(&m->im->arena, "%s@localhost", d->word[w]));
        if (!is_mail) {
                struct arena_string command = {.arena = &m->im->arena};
                import_append_argument(m->im, &command, mon_find_program(m, "alert.d", program));
                for (size_t w = from + 1; w < d->count; w++)
                        /* Drop ";;". mon gives it a meaning only at the end of a monitor line, but some files
                         * add it to alert lines too. */
                        if (strcmp(d->word[w], ";;") != 0)
                                import_append_argument(m->im, &command, d->word[w]);
                import_set_value(m->im, alert, "command", "%s", command.text);
        }
        if (t->period)
                import_set_value(m->im, alert, "period", "%s", t->period);
        if (t->after)
                import_set_value(m->im, alert, "after", "%s", t->after);
        if (t->every)
                import_set_value(m->im, alert, "every", "%s", t->every);
        for (size_t i = 0; i < ARRAY_SIZE(alert_keywords); i++)
                if (events & 1U << i)
                        import_append_value(m->im, alert, "on", alert_keywords[i].event);
        if (events & 1 && t->every)
                import_append_value(m->im, alert, "on", "failing");
        arena_map_put(&m->alerts, key.text, alert);
        return alert;
}

/* Imports the alerts of one `period` block of mon.cf. Lines that run the same command for different events,
 * such as alert and upalert, become one alert section. */
static void convert_period_alerts(struct mon_importer *m, struct directive *period, const char *about)
{
        const struct directive *every = directive_lookup(period, "alertevery");
        struct period_settings terms = {.after = convert_alertafter(m->im, period),
                                        .every = every ? directive_word(every, 1) : NULL};
        struct arena_map events = {.arena = &m->im->arena};

        terms.period =
                strcmp(directive_word(period, 0), "period") == 0 ? mon_convert_period(m->im, period) : NULL;
        for (size_t i = 0; i < ARRAY_SIZE(alert_keywords); i++)
                for (struct directive *d = directive_lookup(period, alert_keywords[i].word); d;
                     d = directive_lookup_next(d, alert_keywords[i].word)) {
                        const char *text = directive_join_args(m->im, d);
                        unsigned *bits = arena_map_get(&events, text);
                        if (!bits)
                                arena_map_put(&events, text,
                                              bits = arena_alloc(&m->im->arena, sizeof(*bits)));
                        *bits |= 1U << i;
                }
        for (size_t i = 0; i < ARRAY_SIZE(alert_keywords); i++)
                for (const struct directive *d = directive_lookup(period, alert_keywords[i].word); d;
                     d = directive_lookup_next((struct directive *)d, alert_keywords[i].word)) {
                        struct import_item *alert = find_or_add_alert(
                                m, d, &terms,
                                *(unsigned *)arena_map_get(&events, directive_join_args(m->im, d)));
                        const char *key = arena_format(&m->im->arena, "%p %s", (void *)alert, about);
                        if (alert && !arena_map_get(&m->alerts, key))
                                import_append_value(m->im, alert, "for", about);
                        arena_map_put(&m->alerts, key, m);
                }
}

void mon_convert_alerts(struct mon_importer *m, struct directive *service, const char *about)
{
        for (struct directive *d = service->first; d; d = d->next)
                if (strcmp(directive_word(d, 0), "period") == 0) {
                        d->used = true;
                        convert_period_alerts(m, d, about);
                }
        convert_period_alerts(m, service, about); /* Import the alerts that are outside any period. */
}
