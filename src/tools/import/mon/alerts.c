/* Imports the alerts of mon's services as alert sections. Called from mon.c. */
#include "tools/import/mon/mon_internal.h"

#include "base/text.h"
#include "config/config.h"

#include <ctype.h>
#include <string.h>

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
