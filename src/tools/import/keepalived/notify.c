/* Imports keepalived's notify scripts, virtual routes and rules, and the nodes' priorities. Called from
 * keepalived.c. */
#include "tools/import/keepalived/keepalived_internal.h"

#include "base/text.h"

#include <string.h>

/* Shell commands to run when a node becomes master, and when it stops being master. */
struct steps {
        struct growing start, stop;
        struct place at; /* at.file is NULL if there are no commands */
};

static struct steps no_steps(struct ka *k)
{
        struct growing nothing = {.arena = &k->im->arena};

        return (struct steps){.start = nothing, .stop = nothing};
}

static bool runs_as_root(struct ka *k, int node, const struct directive *d)
{
        struct ka_account a = ka_account(k, node, d, 2);

        return strcmp(a.user, "root") == 0 && (!*a.group || strcmp(a.group, "root") == 0);
}

/* Converts "COMMAND [USER [GROUP]]" to a shell command that runs COMMAND with `arguments` under that
 * account. */
static const char *told_command(struct ka *k, int node, const struct directive *d, const char *arguments)
{
        struct ka_account a = ka_account(k, node, d, 2);
        const char *command = ka_command(k, directive_word(d, 1), d->at);

        if (runs_as_root(k, node, d))
                return arena_format(&k->im->arena, "%s%s", command, arguments);
        return arena_format(&k->im->arena, "runuser -u %s%s%s -- %s%s", shell_quote(k->im, a.user),
                            *a.group ? " -g " : "", *a.group ? shell_quote(k->im, a.group) : "", command,
                            arguments);
}

void ka_draft_hook(struct ka *k, int node, const struct directive *d, struct item *in, const char *setting)
{
        if (!d || d->count < 2)
                return;
        const char *command = told_command(k, node, d, "");
        item_set(k->im, in, setting, "%s%s", runs_as_root(k, node, d) ? "" : "/usr/bin/env ", command);
}

/* A group's notify scripts on one node, combined into one shell script. haven passes its notification
 * arguments as $1 to $4. */
struct told {
        struct growing text;
        struct place at;   /* at.file is NULL if there are no scripts */
        const char *plain; /* the only script, if it needs no wrapper; otherwise NULL */
};

static void take_told(struct ka *k, int node, struct directive *in, const char *kind, const char *name,
                      bool alone, struct told *t)
{
        static const char *const states[][2] = {{"notify_master", "MASTER"},
                                                {"notify_backup", "BACKUP"},
                                                {"notify_fault", "FAULT"},
                                                {"notify_stop", "STOP"}};
        const struct directive *always = directive_use(in, "notify");
        bool any = false;

        for (size_t i = 0; i < 4; i++) {
                const struct directive *d = directive_use(in, states[i][0]);
                if (!d)
                        continue;
                grow_text(&t->text, "%s%s) %s;; ", any ? "" : "case $3 in ", states[i][1],
                          told_command(k, node, d, ""));
                any = true;
                t->at = d->at;
        }
        if (any)
                grow_text(&t->text, "esac; ");
        if (!always)
                return;
        const char *arguments =
                arena_format(&k->im->arena, " %s %s \"$3\" %s", kind, shell_quote(k->im, name),
                             strcmp(kind, "GROUP") == 0 ? "0" : "\"$4\"");
        t->plain = alone && !t->text.text && runs_as_root(k, node, always) ? told_command(k, node, always, "")
                                                                           : NULL;
        t->at = always->at;
        grow_text(&t->text, "%s; ", told_command(k, node, always, arguments));
}

/* A route or rule in the syntax of ip(8), which keepalived also uses. */
struct route_words {
        struct growing text;
        const char *verb, *family;
        bool has_protocol;
};

static struct route_words read_route(struct ka *k, const struct directive *d, const char *verb)
{
        struct route_words r = {.text.arena = &k->im->arena, .verb = verb, .family = ""};

        for (size_t w = 0; w < d->count; w++) {
                const char *said = strcmp(d->word[w], "gw") == 0 ? "via" : d->word[w];
                w += strcmp(said, "track_group") == 0;
                /* These options exist only in keepalived. */
                if (text_has_word("no_track,no-track,track_group", said))
                        continue;
                if (text_has_word("add,append,prepend,replace", said)) {
                        r.verb = said;
                        continue;
                }
                if (strcmp(said, "or") == 0)
                        remark(k->im, REMARK_WRITE, d->at, NULL,
                               "ip(8) does not accept 'or' in a route; rewrite the route in the group's "
                               "script with 'nexthop via ADDRESS' for each gateway");
                r.has_protocol |= text_has_word("proto,protocol", said);
                r.family = strchr(said, ':') ? " -6" : r.family;
                import_argument(k->im, &r.text, said);
        }
        return r;
}

/* Appends to `s` the ip(8) commands that add and remove the entries of the block `word`. `object` is "route"
 * or "rule". As in keepalived, a route is added in front of any existing route to the same destination, and
 * is marked with protocol 18. The node's own route to that destination is therefore neither replaced nor
 * deleted. */
static void take_routes(struct ka *k, struct directive *in, const char *word, const char *object,
                        struct steps *s)
{
        struct directive *block = directive_use(in, word);
        bool is_rule = strcmp(object, "rule") == 0;

        for (struct directive *d = block ? block->first : NULL; d; d = d->next) {
                struct route_words r = read_route(k, d, is_rule ? "add" : "prepend");
                d->used = true;
                if (!r.text.text)
                        continue;
                const char *text = arena_format(&k->im->arena, "%s%s",
                                                is_rule || r.has_protocol ? "" : "proto 18 ", r.text.text);
                grow_text(&s->start, "ip%s %s del %s 2>/dev/null; ", r.family, object, text);
                grow_text(&s->start, "ip%s %s %s %s || exit 1; ", r.family, object, r.verb, text);
                grow_text(&s->stop, "ip%s %s del %s; ", r.family, object, text);
                s->at = d->at;
        }
}

/* Adds a Heartbeat-style script resource that runs the steps. The script is a single line, and records in
 * /run whether it has been started. */
static void draft_steps(struct ka *k, const struct ka_group *g, const struct steps *s, const char *what,
                        const char *name)
{
        struct import *im = k->im;

        if (!s->at.file)
                return;
        const char *title = import_name(im, "script", arena_format(&im->arena, "%s-%s", what, name));
        const char *text = arena_format(
                &im->arena,
                "f=/run/haven.%s; case $1 in start) %s: >$f;; stop) %srm -f $f;; status) test -e $f && "
                "echo running || echo stopped;; esac",
                title, s->start.text ? s->start.text : "", s->stop.text ? s->stop.text : "");
        struct item *script = item_section(im, g->item, "script", title);
        item_set(im, script, "command", "/bin/sh -c %s %s", shell_quote(im, text), title);
        item_set(im, script, "style", "heartbeat");
        remark(im, REMARK_OTHER, s->at, script,
               "virtual_routes and virtual_rules became a 'script' resource, which adds the routes and rules "
               "when the group starts and removes them when the group stops");
}

static void compare(struct ka *k, const struct steps *a, const struct steps *b, const char *name)
{
        const char *const at[] = {a->start.text, b->start.text, a->stop.text, b->stop.text};

        for (int i = 0; i < 4; i += 2)
                if (b->at.file && strcmp(at[i] ? at[i] : "", at[i + 1] ? at[i + 1] : "") != 0) {
                        remark(k->im, REMARK_LEFT, b->at, NULL,
                               "the routes or rules of %.100s in this file are not imported, because they "
                               "differ from those of the first node; haven uses the first node's routes and "
                               "rules on all nodes",
                               name);
                        return;
                }
}

static void draft_routes(struct ka *k, const struct ka_instance *i)
{
        struct steps first = no_steps(k);
        bool lacks = false;

        for (int at = 0; at < i->group->node_count; at++) {
                int n = i->group->order[at];
                struct steps routes = no_steps(k);
                take_routes(k, i->of[n], "virtual_routes", "route", &routes);
                take_routes(k, i->of[n], "virtual_rules", "rule", &routes);
                if (!first.at.file)
                        first = routes;
                compare(k, &first, &routes, i->name);
                lacks |= i->of[n] && !routes.at.file;
        }
        if (lacks && first.at.file)
                remark(k->im, REMARK_OTHER, first.at, NULL,
                       "only some nodes have routes or rules for %.100s, but haven adds them on whichever node runs the "
                       "group; check that they are valid on every node",
                       i->name);
        draft_steps(k, i->group, &first, "routes", i->name);
}

/* Collects the notify scripts of the group on one node: those of its instances, and those of the sync
 * group. */
static struct told told_on(struct ka *k, const struct ka_group *g, int node)
{
        struct told t = {.text.arena = &k->im->arena};

        for (const struct ka_instance *i = k->instance; i; i = i->next)
                if (i->group == g && i->of[node])
                        take_told(k, node, i->of[node], "INSTANCE", i->name,
                                  strcmp(i->name, g->item->title) == 0, &t);
        if (g->sync[node]) {
                t.plain = NULL;
                take_told(k, node, g->sync[node], "GROUP", g->name, false, &t);
        }
        return t;
}

static bool holds_something(const struct ka_group *g)
{
        for (const struct item *i = g->item->first; i; i = i->next)
                if (i->section)
                        return true;
        return false;
}

/* Imports the notify scripts as a script resource, which haven waits for. This is used if the group has no
 * other resources, as in a cloud, where the scripts move the address themselves. */
static void draft_work(struct ka *k, const struct ka_group *g, const struct told *told)
{
        struct import *im = k->im;
        const char *title = import_name(im, "script", arena_format(&im->arena, "notify-%s", g->name));
        const char *text = arena_format(
                &im->arena,
                "f=/run/haven.%s; case $1 in start) s=MASTER;; stop) s=BACKUP;; *) test -e $f && echo running || "
                "echo stopped; exit;; esac; set -- INSTANCE %s $s %d; %s case $s in MASTER) : >$f;; *) rm -f $f;; "
                "esac",
                title, shell_quote(im, g->name), g->priority[g->order[0]], told->text.text);
        struct item *script = item_section(im, g->item, "script", title);

        item_set(im, script, "command", "/bin/sh -c %s %s", shell_quote(im, text), title);
        item_set(im, script, "style", "heartbeat");
        remark(im, REMARK_OTHER, told->at, script,
               "this vrrp_instance has no virtual IP, so its notify scripts became a 'script' resource, "
               "which haven runs with MASTER when the group starts and with BACKUP when it stops. haven "
               "never reports FAULT or STOP to these scripts, so make sure that their BACKUP action undoes "
               "their MASTER action");
}

static void draft_told(struct ka *k, struct ka_group *g)
{
        struct told first = {0};
        bool lacks = false;

        for (int at = 0; at < g->node_count; at++) {
                struct told t = told_on(k, g, g->order[at]);
                if (!first.at.file)
                        first = t;
                lacks |= !t.at.file;
                if (t.at.file && strcmp(first.text.text, t.text.text) != 0)
                        remark(k->im, REMARK_LEFT, t.at, NULL,
                               "the notify scripts of %.100s in this file are not imported, because they "
                               "differ from those of the first node; haven uses the first node's scripts on "
                               "all nodes",
                               g->name);
        }
        if (!first.at.file)
                return;
        if (lacks)
                remark(k->im, REMARK_OTHER, first.at, NULL,
                       "only some nodes have notify scripts for %.100s, but haven runs them on all nodes of the group; "
                       "install the scripts on every node, or remove the group's 'notify' setting",
                       g->name);
        if (!holds_something(g)) {
                draft_work(k, g, &first);
                return;
        }
        /* Keep the priority values in `preference`, because the scripts receive the priority as an
         * argument. */
        g->counts = true;
        if (first.plain)
                item_set(k->im, g->item, "notify", "%s", first.plain);
        else
                item_set(k->im, g->item, "notify", "/bin/sh -c %s notify",
                         shell_quote(k->im, first.text.text));
        remark(k->im, REMARK_OTHER, first.at, g->item,
               "haven calls the notify scripts in the same way as keepalived; if a script starts a service, "
               "define a 'service' in the group instead, so that haven detects when the service fails");
}

void ka_notify(struct ka *k)
{
        for (const struct ka_instance *i = k->instance; i; i = i->next)
                draft_routes(k, i);
        for (struct ka_group *g = k->group; g; g = g->next)
                draft_told(k, g);
}

void ka_prefer(struct ka *k)
{
        for (const struct ka_group *g = k->group; g; g = g->next) {
                const struct item *failback = g->item ? item_find(g->item, "failback") : NULL;
                if (g->weighs && failback && strcmp(failback->value->text, "manual") == 0)
                        remark(k->im, REMARK_OTHER, g->at, g->item,
                               "nopreempt with weight: as in keepalived, a failing track script with a weight "
                               "causes no failover while the master is running; to fail over in that case, set "
                               "'failback = auto' in the group, which also enables preemption");
                for (int at = 0; g->counts && at < g->node_count; at++) {
                        int n = g->order[at];
                        item_add(k->im, g->item, "preference",
                                 arena_format(&k->im->arena, "%d", g->priority[n] + g->bonus[n]));
                }
        }
}
