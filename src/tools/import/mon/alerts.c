/* Imports the alerts of mon's services as alert sections. Called from mon.c. */
#include "tools/import/mon/mon_internal.h"

#include "base/text.h"
#include "config/config.h"

#include <ctype.h>
#include <string.h>

/* The settings of a period that apply to all of its alerts. */
struct terms {
        const char *period, *after, *every;
};

static const struct {
        const char *word, *event;
} kinds[] = {{"alert", "down"}, {"upalert", "up"}, {"ackalert", "acknowledged"}};

static const char *after_of(struct import *im, struct directive *period)
{
        const struct directive *d = directive_use(period, "alertafter");

        if (!d)
                return NULL;
        return d->count > 2 ? arena_format(&im->arena, "%s in %s", d->word[1], d->word[2])
                            : directive_word(d, 1);
}

/* Returns whether the arguments of mail.alert, from index `from`, are one or more addresses without any
 * options. */
static bool only_addresses(const struct directive *d, size_t from)
{
        for (size_t w = from; w < d->count; w++)
                if (d->word[w][0] == '-')
                        return false;
        return d->count > from;
}

/* Returns the alert section for the line, and creates it if necessary. Identical alerts of different services
 * share a section, because haven supports only ALERTS_MAX alerts. Returns NULL if that limit is reached. */
static struct item *find_alert(struct mon *m, const struct directive *d, const struct terms *t,
                               unsigned events)
{
        size_t from = 1 + (strncmp(directive_word(d, 1), "exit=", 5) == 0);
        const char *program = directive_word(d, from);
        bool is_mail = strcmp(program, "mail.alert") == 0 && only_addresses(d, from + 1);
        struct growing key = {.arena = &m->im->arena};

        if (from == 2)
                remark(m->im, REMARK_LEFT, d->at, NULL,
                       "alert exit=...: haven sends the alert regardless of the monitor's exit status");
        if (events & 1 && !t->every)
                remark(m->im, REMARK_OTHER, d->at, NULL,
                       "without alertevery, mon alerts after every failed run, whereas haven alerts once; set "
                       "'every' in the alert section to repeat the alert");
        grow_text(&key, "%u;%s;%s;%s", events, t->period ? t->period : "", t->after ? t->after : "",
                  t->every ? t->every : "");
        for (size_t w = from; w < d->count; w++)
                import_argument(m->im, &key, d->word[w]);
        struct item *alert = names_find(&m->alerts, key.text);
        if (alert)
                return alert;
        if (m->alert_count == ALERTS_MAX) {
                remark(m->im, REMARK_UNSAFE, d->at, NULL,
                       "alert %.100s is not imported: haven supports at most %d different alerts", program,
                       ALERTS_MAX);
                return NULL;
        }
        m->alert_count++;
        alert = item_section(m->im, NULL, "alert", is_mail ? "mail" : "mon");
        for (size_t w = from + 1; is_mail && w < d->count; w++)
                item_add(m->im, alert, "to",
                         strchr(d->word[w], '@') ? d->word[w]
                                                 : arena_format(&m->im->arena, "%s@localhost", d->word[w]));
        if (!is_mail) {
                struct growing command = {.arena = &m->im->arena};
                import_argument(m->im, &command, mon_program(m, "alert.d", program));
                for (size_t w = from + 1; w < d->count; w++)
                        /* ";;" ends a monitor line, and some files add it to alert lines too. */
                        if (strcmp(d->word[w], ";;") != 0)
                                import_argument(m->im, &command, d->word[w]);
                item_set(m->im, alert, "command", "%s", command.text);
        }
        if (t->period)
                item_set(m->im, alert, "period", "%s", t->period);
        if (t->after)
                item_set(m->im, alert, "after", "%s", t->after);
        if (t->every)
                item_set(m->im, alert, "every", "%s", t->every);
        for (size_t i = 0; i < COUNT(kinds); i++)
                if (events & 1U << i)
                        item_add(m->im, alert, "on", kinds[i].event);
        if (events & 1 && t->every)
                item_add(m->im, alert, "on", "failing");
        names_put(&m->alerts, key.text, alert);
        return alert;
}

/* Imports the alerts of one period. Lines that run the same command for different events, such as alert and
 * upalert, become one alert section. */
static void take_period(struct mon *m, struct directive *period, const char *about)
{
        const struct directive *every = directive_use(period, "alertevery");
        struct terms terms = {.after = after_of(m->im, period),
                              .every = every ? directive_word(every, 1) : NULL};
        struct names events = {.arena = &m->im->arena};

        terms.period = strcmp(directive_word(period, 0), "period") == 0 ? mon_period(m->im, period) : NULL;
        for (size_t i = 0; i < COUNT(kinds); i++)
                for (struct directive *d = directive_use(period, kinds[i].word); d;
                     d = directive_next(d, kinds[i].word)) {
                        const char *text = directive_text(m->im, d);
                        unsigned *bits = names_find(&events, text);
                        if (!bits)
                                names_put(&events, text, bits = arena_new(&m->im->arena, sizeof(*bits)));
                        *bits |= 1U << i;
                }
        for (size_t i = 0; i < COUNT(kinds); i++)
                for (const struct directive *d = directive_use(period, kinds[i].word); d;
                     d = directive_next((struct directive *)d, kinds[i].word)) {
                        struct item *alert = find_alert(
                                m, d, &terms, *(unsigned *)names_find(&events, directive_text(m->im, d)));
                        const char *key = arena_format(&m->im->arena, "%p %s", (void *)alert, about);
                        if (alert && !names_find(&m->alerts, key))
                                item_add(m->im, alert, "for", about);
                        names_put(&m->alerts, key, m);
                }
}

void mon_alerts(struct mon *m, struct directive *service, const char *about)
{
        for (struct directive *d = service->first; d; d = d->next)
                if (strcmp(directive_word(d, 0), "period") == 0) {
                        d->used = true;
                        take_period(m, d, about);
                }
        take_period(m, service, about); /* Import the alerts that are outside any period. */
}
