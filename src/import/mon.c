#include "import/mon.h"

#include "import/mon_inside.h"

#include <ctype.h>
#include <string.h>

static bool is_host(const char *text)
{
        return isalnum((unsigned char)text[0]) &&
               !text[strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:")];
}

/* The enabled members of a hostgroup. */
struct members {
        struct growing text;
        bool odd; /* one of them is not a host name */
};

static void add_host(struct mon *m, struct item *watch, const char *host, struct place at,
                     struct members *members)
{
        if (host[0] == '*')
                remark(m->im, REMARK_LEFT, at, NULL,
                       "disabled host %.100s: add it to 'hosts' and run 'haven disable @HOST' instead", host);
        else if (is_host(host))
                item_add(m->im, watch, "hosts", host);
        if (host[0] != '*')
                grow_text(&members->text, " %s", host);
        members->odd |= host[0] != '*' && !is_host(host);
}

/* If a member is not a host, such as a file system, all members go on the monitor's command line. Returns them then, or NULL. */
static const char *draft_hosts(struct mon *m, struct item *watch, const struct directive *d)
{
        struct directive *group = names_find(&m->hosts, directive_word(d, 1));
        struct members members = {.text.arena = &m->im->arena};

        if (!group) {
                item_add(m->im, watch, "hosts", directive_word(d, 1));
                return NULL;
        }
        group->used = true;
        if (mon_is_local(d)) {
                remark(m->im, REMARK_OTHER, d->at, watch,
                       "watch %.100s: no monitor receives the hosts of the hostgroup as arguments, so the only "
                       "host of the watch is localhost",
                       directive_word(d, 1));
                item_add(m->im, watch, "hosts", "localhost");
                return NULL;
        }
        for (size_t w = 2; w < group->count; w++)
                add_host(m, watch, group->word[w], group->at, &members);
        for (const struct directive *more = group->first; more; more = more->next)
                for (size_t w = 0; w < more->count; w++)
                        add_host(m, watch, more->word[w], more->at, &members);
        if (!item_find(watch, "hosts"))
                item_add(m->im, watch, "hosts", "localhost");
        return members.odd ? members.text.text : NULL;
}

/* "SELF:ping && routers:ping": only what has to work as a whole. */
static void draft_depends(struct mon *m, struct item *service, struct directive *d, const char *self)
{
        static const char *const words[] = {"depend", "alertdepend", "monitordepend", "hostdepend"};

        for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
                const struct directive *depend = directive_use(d, words[i]);
                if (!depend)
                        continue;
                const char *text = directive_text(m->im, depend);
                char *copy = arena_text(&m->im->arena, text, strlen(text)), *save = NULL;
                if (strpbrk(text, "|!")) {
                        remark(m->im, REMARK_LEFT, depend->at, NULL,
                               "%s with 'or' or 'not': 'depends' supports only a list of services that must all be up",
                               words[i]);
                        continue;
                }
                for (char *w = strtok_r(copy, " \t&()", &save); w; w = strtok_r(NULL, " \t&()", &save)) {
                        char *colon = strchr(w, ':');
                        if (!colon) {
                                remark(m->im, REMARK_LEFT, depend->at, NULL,
                                       "%s %.100s: a dependency must have the form WATCH:SERVICE", words[i],
                                       w);
                                continue;
                        }
                        *colon = '\0';
                        const char *watch = strcmp(w, "SELF") == 0 ? self : names_find(&m->watches, w);
                        item_add(m->im, service, "depends",
                                 arena_format(&m->im->arena, "%s:%s", watch ? watch : w, colon + 1));
                }
        }
}

static void draft_watch(struct mon *m, struct directive *d)
{
        struct import *im = m->im;
        const char *name = names_find(&m->watches, directive_word(d, 1));
        struct item *watch = item_section(im, NULL, "watch", name);
        const char *odd = draft_hosts(m, watch, d);

        watch->comment = d->comment;
        for (struct directive *s = directive_use(d, "service"); s; s = directive_next(s, "service")) {
                const char *title = import_name(im, name, directive_word(s, 1));
                struct item *service = item_section(im, watch, "service", title);
                const struct directive *description = directive_use(s, "description");
                service->comment = description ? directive_text(im, description) : s->comment;
                draft_depends(m, service, s, name);
                mon_check(m, service, s, d, odd);
                mon_alerts(m, s, arena_format(&im->arena, "%s:%s", name, title));
        }
}

static const struct reason reasons[] = {
        {"cfbasedir", NULL},
        {"basedir", NULL},
        {"pidfile", NULL},
        {"statedir", NULL},
        {"logdir", NULL},
        {"dtlogfile", NULL},
        {"dtlogging", NULL},
        {"maxprocs", NULL},
        {"histlength", NULL},
        {"randstart", NULL},
        {"randskew", NULL},
        {"authtype", NULL},
        {"authfile", NULL},
        {"userfile", NULL},
        {"alertdir", NULL},
        {"mondir", NULL},
        {"serverport", NULL},
        {"allow_empty_group", NULL},
        {"comp_alerts", NULL},
        {"trapport", "set 'port' in a 'check trap' instead"},
        {"hostgroup", "no watch uses it, or a later hostgroup has the same name"},
        {"numalerts", "with 'every', haven repeats an alert until it is acknowledged with 'haven ack'"},
        {"startupalert", "'haven events' shows when a node has started"},
        {"disablealert", "'haven disable' sends no alert"},
        {"exclude_hosts", "put these hosts into a separate watch instead"},
        {"exclude_period", "use 'period' in an alert to choose when it is sent"},
        {"failure_interval",
         "the closest equivalent is 'quick' in a check, the interval that applies while a state change is being confirmed"},
        {"redistribute", "programs can read the results with 'haven checks --json'"},
        {"upalertafter", "haven sends a recovery alert to every recipient of the failure alert"},
        {"dep_behavior",
         "haven continues to check a service whose dependency is down, but sends no alert for it"},
        {"view", "'haven checks' always lists all services"},
        {"alias", NULL},
        {NULL, NULL},
};

void import_mon(struct import *im, int count, char *const *word)
{
        struct mon m = {.im = im, .conf = mon_read(im, word[0])};

        m.hosts.arena = m.alerts.arena = m.watches.arena = &im->arena;
        if (!m.conf)
                return;
        if (count > 1)
                refuse(im, (struct place){word[1], 0}, "too many files: specify a single mon.cf");
        m.monitors = directive_use(m.conf, "mondir");
        m.programs = directive_use(m.conf, "alertdir");
        item_section(im, NULL, "cluster", "mon");
        const char *host = im->machine.host[0] ? im->machine.host : "localhost";
        import_node(im, import_node_name(im, host, m.conf->at), NULL, m.conf->at);
        for (struct directive *d = m.conf->first; d; d = d->next)
                if (strcmp(directive_word(d, 0), "hostgroup") == 0)
                        names_put(&m.hosts, directive_word(d, 1), d);
                else if (strcmp(directive_word(d, 0), "watch") == 0 &&
                         !names_find(&m.watches, directive_word(d, 1)))
                        names_put(&m.watches, directive_word(d, 1),
                                  (void *)import_name(im, "watch", directive_word(d, 1)));
        struct directive *first = directive_use(m.conf, "watch");
        if (!first)
                remark(im, REMARK_WRITE, m.conf->at, item_section(im, NULL, "watch", "NAME"),
                       "add a watch: the file defines none");
        for (struct directive *d = first; d; d = directive_next(d, "watch"))
                draft_watch(&m, d);
        directive_report(im, m.conf, reasons);
        remark(im, REMARK_OTHER, m.conf->at, NULL,
               "you can also copy the watches and alerts into the haven.conf of a cluster; the cluster leader then runs them");
}
