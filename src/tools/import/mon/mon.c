/* The main file of the mon importer. It imports the watches with their hosts, services and dependencies;
 * monitors.c and alerts.c import the checks and alerts. */
#include "tools/import/mon/mon.h"

#include "tools/import/mon/mon_internal.h"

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
        bool odd; /* at least one member is not a host name */
};

static void add_host(struct mon *m, struct item *watch, const char *host, struct place at,
                     struct members *members)
{
        if (host[0] == '*')
                remark(m->im, REMARK_LEFT, at, NULL,
                       "disabled host %.100s is not imported; to keep it as a disabled host, add it to the "
                       "'hosts' setting of the watch and run 'haven disable @HOST'",
                       host);
        else if (is_host(host))
                item_add(m->im, watch, "hosts", host);
        if (host[0] != '*')
                import_argument(m->im, &members->text, host);
        members->odd |= host[0] != '*' && !is_host(host);
}

/* Adds the members of the watch's hostgroup to its `hosts` setting, and normally returns NULL. A mon
 * hostgroup can also have members that are not hosts, such as file systems. In that case, returns all members
 * as a string of arguments, which the caller must put on the monitor's command line. */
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
                       "watch %.100s: mon passes no host names to any monitor of this watch, so the "
                       "imported watch lists only localhost",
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

/* Imports dependencies such as "SELF:ping && routers:ping". Only conjunctions are supported. */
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
                               "%s with 'or' or 'not' is not imported, because haven's 'depends' setting "
                               "supports only a list of services that must all be up",
                               words[i]);
                        continue;
                }
                for (char *w = strtok_r(copy, " \t&()", &save); w; w = strtok_r(NULL, " \t&()", &save)) {
                        char *colon = strchr(w, ':');
                        if (!colon) {
                                remark(m->im, REMARK_LEFT, depend->at, NULL,
                                       "%s %.100s is not imported, because a dependency must have the form "
                                       "WATCH:SERVICE",
                                       words[i], w);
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
        {"trapport", "set 'port' in each 'check trap' section instead"},
        {"hostgroup", "no watch uses this hostgroup, or a later hostgroup has the same name"},
        {"numalerts", "haven does not limit how many times an alert is sent; if the alert section "
                      "sets a repeat interval ('every'), haven repeats the alert until the failure "
                      "is acknowledged with 'haven ack'"},
        {"startupalert", "haven sends no alert at startup; 'haven events' shows when a node has started"},
        {"disablealert", "haven sends no alert when you disable a check with 'haven disable'"},
        {"exclude_hosts", "haven cannot exclude hosts from one service of a watch; move the excluded "
                          "hosts to a separate watch section that does not define this service"},
        {"exclude_period", "haven does not pause checks; set 'period' in an alert section to choose the "
                           "times at which alerts are sent"},
        {"failure_interval",
         "the closest equivalent is the 'quick' setting of a check, which is the check interval while haven "
         "confirms a failure or a recovery"},
        {"redistribute",
         "haven cannot run a program after every check; programs can read the check results with "
         "'haven checks --json'"},
        {"upalertafter", "regardless of how long the failure lasted, haven sends a recovery alert to every "
                         "recipient of the failure alert"},
        {"dep_behavior",
         "haven's behavior is fixed: while a dependency is down, haven continues to check the dependent "
         "service but sends no alert for that service"},
        {"view", "haven has no equivalent of mon's views (named subsets of the status display); "
                 "'haven checks' always lists all services"},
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
                       "add a watch section to the new configuration: the mon configuration defines no watch");
        for (struct directive *d = first; d; d = directive_next(d, "watch"))
                draft_watch(&m, d);
        directive_report(im, m.conf, reasons);
        remark(im, REMARK_OTHER, m.conf->at, NULL,
               "the new configuration runs on this machine alone; if you copy its watch and "
               "alert sections into the haven.conf of a cluster, one node at a time (the "
               "cluster leader) runs the checks and sends the alerts");
}
