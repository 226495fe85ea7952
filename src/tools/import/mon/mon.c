/* The main file of the mon importer. It imports the watches with their hosts, services and dependencies;
 * monitors.c and alerts.c import the checks and alerts. */
#include "tools/import/mon/mon.h"

#include "tools/import/mon/mon_internal.h"

#include <ctype.h>
#include <string.h>

static bool is_host_name(const char *text)
{
        return isalnum((unsigned char)text[0]) &&
               !text[strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:")];
}

/* The enabled members of a hostgroup. */
struct hostgroup_members {
        struct arena_string text;
        bool has_non_host; /* at least one member is not a host name */
};

static void add_host(struct mon_importer *m, struct import_item *watch, const char *host,
                     struct input_location at, struct hostgroup_members *members)
{
        if (host[0] == '*')
                import_add_remark(
                        m->im, REMARK_NOT_IMPORTED, at, NULL,
                        "disabled host %.100s is not imported; to keep it as a disabled host, add it to the "
                        "'hosts' setting of the watch and run 'haven disable @HOST'",
                        host);
        else if (is_host_name(host))
                import_append_value(m->im, watch, "hosts", host);
        if (host[0] != '*')
                import_append_argument(m->im, &members->text, host);
        members->has_non_host |= host[0] != '*' && !is_host_name(host);
}

/* Adds the members of the watch's hostgroup to its `hosts` setting, and normally returns NULL. A mon
 * hostgroup can also have members that are not hosts, such as file systems. In that case, returns all members
 * as a string of arguments, which the caller must put on the monitor's command line. */
static const char *convert_hostgroup(struct mon_importer *m, struct import_item *watch,
                                     const struct directive *d)
{
        struct directive *group = arena_map_get(&m->hostgroups, directive_word(d, 1));
        struct hostgroup_members members = {.text.arena = &m->im->arena};

        if (!group) {
                import_append_value(m->im, watch, "hosts", directive_word(d, 1));
                return NULL;
        }
        group->used = true;
        if (mon_watch_passes_no_hosts(d)) {
                import_add_remark(
                        m->im, REMARK_CHANGED, d->location, watch,
                        "watch %.100s: mon passes no host names to any monitor of this watch, so the "
                        "imported watch lists only localhost",
                        directive_word(d, 1));
                import_append_value(m->im, watch, "hosts", "localhost");
                return NULL;
        }
        for (size_t w = 2; w < group->count; w++)
                add_host(m, watch, group->word[w], group->location, &members);
        for (const struct directive *more = group->first; more; more = more->next)
                for (size_t w = 0; w < more->count; w++)
                        add_host(m, watch, more->word[w], more->location, &members);
        if (!import_find_item(watch, "hosts"))
                import_append_value(m->im, watch, "hosts", "localhost");
        return members.has_non_host ? members.text.text : NULL;
}

/* Imports dependencies such as "SELF:ping && routers:ping". Only "&&" is supported, not "||" or "!". */
static void convert_dependencies(struct mon_importer *m, struct import_item *service, struct directive *d,
                                 const char *self)
{
        static const char *const words[] = {"depend", "alertdepend", "monitordepend", "hostdepend"};

        for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
                const struct directive *depend = directive_lookup(d, words[i]);
                if (!depend)
                        continue;
                const char *text = directive_join_args(m->im, depend);
                char *copy = arena_strndup(&m->im->arena, text, strlen(text)), *save = NULL;
                if (strpbrk(text, "|!")) {
                        import_add_remark(
                                m->im, REMARK_NOT_IMPORTED, depend->location, NULL,
                                "%s with 'or' or 'not' is not imported, because haven's 'depends' setting "
                                "supports only a list of services that must all be up",
                                words[i]);
                        continue;
                }
                for (char *w = strtok_r(copy, " \t&()", &save); w; w = strtok_r(NULL, " \t&()", &save)) {
                        char *colon = strchr(w, ':');
                        if (!colon) {
                                import_add_remark(
                                        m->im, REMARK_NOT_IMPORTED, depend->location, NULL,
                                        "%s %.100s is not imported, because a dependency must have the form "
                                        "WATCH:SERVICE",
                                        words[i], w);
                                continue;
                        }
                        *colon = '\0';
                        const char *watch = strcmp(w, "SELF") == 0 ? self : arena_map_get(&m->watches, w);
                        import_append_value(
                                m->im, service, "depends",
                                arena_format(&m->im->arena, "%s:%s", watch ? watch : w, colon + 1));
                }
        }
}

static void convert_watch(struct mon_importer *m, struct directive *d)
{
        struct import *im = m->im;
        const char *name = arena_map_get(&m->watches, directive_word(d, 1));
        struct import_item *watch = import_add_section(im, NULL, "watch", name);
        const char *odd = convert_hostgroup(m, watch, d);

        watch->comment = d->comment;
        for (struct directive *s = directive_lookup(d, "service"); s;
             s = directive_lookup_next(s, "service")) {
                const char *title = import_unique_name(im, name, directive_word(s, 1));
                struct import_item *service = import_add_section(im, watch, "service", title);
                const struct directive *description = directive_lookup(s, "description");
                service->comment = description ? directive_join_args(im, description) : s->comment;
                convert_dependencies(m, service, s, name);
                mon_convert_monitor(m, service, s, d, odd);
                mon_convert_alerts(m, s, arena_format(&im->arena, "%s:%s", name, title));
        }
}

static const struct skip_reason skip_reasons[] = {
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
        struct mon_importer m = {.im = im, .conf = mon_parse_config(im, word[0])};

        m.hostgroups.arena = m.alerts.arena = m.watches.arena = &im->arena;
        if (!m.conf)
                return;
        if (count > 1)
                import_reject_input(im, (struct input_location){word[1], 0},
                                    "too many files: specify a single mon.cf");
        m.mondir = directive_lookup(m.conf, "mondir");
        m.alertdir = directive_lookup(m.conf, "alertdir");
        import_add_section(im, NULL, "cluster", "mon");
        const char *host = im->machine.host[0] ? im->machine.host : "localhost";
        import_add_node(im, import_unique_node_name(im, host, m.conf->location), NULL, m.conf->location);
        for (struct directive *d = m.conf->first; d; d = d->next)
                if (strcmp(directive_word(d, 0), "hostgroup") == 0)
                        arena_map_put(&m.hostgroups, directive_word(d, 1), d);
                else if (strcmp(directive_word(d, 0), "watch") == 0 &&
                         !arena_map_get(&m.watches, directive_word(d, 1)))
                        arena_map_put(&m.watches, directive_word(d, 1),
                                      (void *)import_unique_name(im, "watch", directive_word(d, 1)));
        struct directive *first = directive_lookup(m.conf, "watch");
        if (!first)
                import_add_remark(
                        im, REMARK_NEEDS_EDIT, m.conf->location,
                        import_add_section(im, NULL, "watch", "NAME"),
                        "add a watch section to the new configuration: the mon configuration defines no watch");
        for (struct directive *d = first; d; d = directive_lookup_next(d, "watch"))
                convert_watch(&m, d);
        directive_report_unused(im, m.conf, skip_reasons);
        import_add_remark(im, REMARK_CHANGED, m.conf->location, NULL,
                          "the new configuration runs on this machine alone; if you copy its watch and "
                          "alert sections into the haven.conf of a cluster, one node at a time (the "
                          "cluster leader) runs the checks and sends the alerts");
}
