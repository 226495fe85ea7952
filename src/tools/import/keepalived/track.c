/* Imports keepalived's tracked scripts, processes and interfaces as health checks of the nodes. Called from
 * keepalived.c. */
#include "tools/import/keepalived/keepalived_internal.h"

#include "base/text.h"
#include "config/config.h"

#include <stdlib.h>
#include <string.h>

/* A tracked script, process or interface, and the nodes on which it is tracked. */
struct tracked {
        const char *name;
        struct directive *of[KA_NODES]; /* its definition, or the line in track_interface */
        bool counts[KA_NODES];
        int groups[KA_NODES];  /* number of groups that track it on each node */
        int penalty[KA_NODES]; /* priority lost on failure; 0 makes the node ineligible */
        void (*draft)(struct ka *k, int node, struct directive *d);
        struct tracked *next;
};

struct tracking {
        struct ka *k;
        struct names by_name;
        struct names defined[KA_NODES]; /* definitions, with keys such as "vrrp_script NAME" */
        struct tracked *first, **end;
};

/* Recognizes commands such as "killall -0 haproxy" and "pidof haproxy", which test whether a program is
 * running. Returns the program's name, or NULL. killall qualifies only if it runs as root, because only root
 * can signal every process. */
static const char *program_asked_for(struct import *im, const char *command, bool as_root)
{
        char *copy = arena_text(&im->arena, command, strlen(command)), *save = NULL;
        char *program = strtok_r(copy, " \t", &save), *base = program ? strrchr(program, '/') : NULL;
        const char *name = NULL;
        bool has_zero = false;

        base = base ? base + 1 : program;
        for (char *w; base && (w = strtok_r(NULL, " \t", &save));) {
                if (strcmp(w, "-0") == 0 || strcmp(w, "-s0") == 0) {
                        has_zero = true;
                } else if (name || w[0] == '-' || strpbrk(w, "|&;<>()$`*?[]{}~#'\"\\")) {
                        return NULL;
                } else {
                        name = w;
                }
        }
        if (!name)
                return NULL;
        if (strcmp(base, "killall") == 0)
                return has_zero && as_root ? name : NULL;
        return strcmp(base, "pidof") == 0 ? name : NULL;
}

/* Recognizes "</dev/tcp/127.0.0.1/80", the bash idiom for testing whether a port accepts connections, and
 * adds a TCP check for it. */
static bool draft_listening(struct import *im, struct item *in, const char *command, struct item **ret_check)
{
        char host[64], port[8], more;

        if (sscanf(command, " < /dev/tcp/%63[^/ ]/%7[0-9]%c", host, port, &more) != 2)
                return false;
        *ret_check = item_section(im, in, "check", "tcp");
        item_set(im, *ret_check, "address", "%s", host);
        item_set(im, *ret_check, "port", "%s", port);
        return true;
}

static void draft_rhythm(struct ka *k, struct item *check, struct directive *d)
{
        int64_t interval = ka_time(directive_use(d, "interval"), 1000000);
        int64_t timeout = ka_time(directive_use(d, "timeout"), interval);

        if (interval % 1000000 || timeout % 1000000)
                remark(k->im, REMARK_OTHER, d->at, check,
                       "keepalived 2.2 accepts only whole seconds for the interval and timeout of a script, whereas haven "
                       "uses the fractions as written; check that the script finishes within the timeout");
        interval = interval < 50000 ? 50000 : interval;
        item_set(k->im, check, "interval", "%s", ka_time_text(k->im, interval));
        item_set(k->im, check, "timeout", "%s", ka_time_text(k->im, timeout));
        item_set(k->im, check, "fall", "%d", ka_number(directive_use(d, "fall"), 1));
        item_set(k->im, check, "rise", "%d", ka_number(directive_use(d, "rise"), 1));
}

static void draft_script(struct ka *k, int node, struct directive *d)
{
        struct item *in = k->node[node].item;
        const struct directive *script = directive_use(d, "script"),
                               *init_fail = directive_use(d, "init_fail");
        bool as_root = strcmp(ka_account(k, node, directive_use(d, "user"), 1).user, "root") == 0;
        const char *command = script ? directive_word(script, 1) : "",
                   *program = program_asked_for(k->im, command, as_root);
        struct item *check = NULL;
        bool is_port = draft_listening(k->im, in, command, &check);

        if (!is_port)
                check = item_section(k->im, in, "check", program ? "process" : "command");

        check->comment = d->comment;
        item_set(k->im, check, "name", "%s", import_name(k->im, in->title, directive_word(d, 1)));
        if (program)
                item_set(k->im, check, "program", "%s", program);
        else if (!is_port)
                item_set(k->im, check, "command", "%s", ka_command(k, command, script ? script->at : d->at));
        draft_rhythm(k, check, d);
        if (!program && !is_port)
                ka_draft_user(k, node, d, check);
        if (init_fail)
                remark(k->im, REMARK_LEFT, init_fail->at, NULL,
                       "init_fail: haven does not start a check in the failed state; a check has no effect "
                       "until it has produced its first result");
}

static void draft_process(struct ka *k, int node, struct directive *d)
{
        struct item *in = k->node[node].item;
        const struct directive *process = directive_use(d, "process");
        struct item *check = item_section(k->im, in, "check", "process");

        check->comment = d->comment;
        item_set(k->im, check, "name", "%s", import_name(k->im, in->title, directive_word(d, 1)));
        item_set(k->im, check, "program", "%s", process ? directive_word(process, 1) : directive_word(d, 1));
        if (process && process->count > 2)
                remark(k->im, REMARK_LEFT, process->at, NULL,
                       "the program arguments in the 'process' line are not imported, because haven finds the process by its "
                       "program name only");
        int quorum = ka_number(directive_use(d, "quorum"), 1);
        if (quorum > 1)
                item_set(k->im, check, "least", "%d", quorum);
        item_set(k->im, check, "interval", "1s"); /* keepalived reacts immediately. */
        item_set(k->im, check, "fall", "1");
        item_set(k->im, check, "rise", "1");
}

static void draft_interface(struct ka *k, int node, struct directive *d)
{
        struct item *in = k->node[node].item;
        const char *device = directive_word(d, 0);
        struct item *check = item_section(k->im, in, "check", "interface");

        check->comment = d->comment;
        item_set(k->im, check, "name", "%s", import_name(k->im, in->title, device));
        item_set(k->im, check, "device", "%s", device);
        item_set(k->im, check, "fall", "1");
        item_set(k->im, check, "rise", "1");
}

static struct tracked *find_tracked(struct tracking *t, const char *kind, const char *name)
{
        const char *key = arena_format(&t->k->im->arena, "%s %s", kind, name);
        struct tracked *found = names_find(&t->by_name, key);

        if (!found) {
                found = arena_new(&t->k->im->arena, sizeof(*found));
                found->name = name;
                names_put(&t->by_name, key, found);
                *t->end = found;
                t->end = &found->next;
        }
        return found;
}

/* Returns the number after "weight" in the track entry, or else the weight in the definition. */
static int weight_of(const struct directive *line, struct directive *of)
{
        for (size_t w = 1; w + 1 < line->count; w++)
                if (strcmp(line->word[w], "weight") == 0)
                        return atoi(line->word[w + 1]);
        return ka_number(directive_use(of, "weight"), 0);
}

/* Records a tracked item's weight as the `penalty` of its check. keepalived subtracts a negative weight on
 * failure, and adds a positive weight on success. In both cases, a failure lowers the priority by the
 * absolute value. A positive weight is therefore also added to the node's base preference (`bonus`). */
static void weigh(struct tracked *what, struct ka_group *g, int node, int weight, struct place at)
{
        what->penalty[node] = weight > 1000 ? 1000 : weight < -1000 ? 1000 : abs(weight);
        g->bonus[node] += weight > 0 ? what->penalty[node] : 0;
        g->counts |= weight != 0;
        if (weight && !g->weighs)
                g->at = at;
        g->weighs |= weight != 0;
}

static void read_definitions(struct tracking *t, int node, const char *word)
{
        for (struct directive *d = directive_use(t->k->node[node].conf, word); d;
             d = directive_next(d, word)) {
                const char *key = arena_format(&t->k->im->arena, "%s %s", word, directive_word(d, 1));
                if (!names_find(&t->defined[node], key))
                        names_put(&t->defined[node], key, d);
        }
}

static struct directive *definition(struct tracking *t, int node, const char *word, const char *name)
{
        return names_find(&t->defined[node], arena_format(&t->k->im->arena, "%s %s", word, name));
}

static const struct {
        const char *track, *define;
        void (*draft)(struct ka *k, int node, struct directive *d);
} kinds[] = {
        {"track_script", "vrrp_script", draft_script},
        {"track_process", "vrrp_track_process", draft_process},
        {"track_interface", NULL, draft_interface},
};

#define TRACK_INTERFACE 2 /* index in `kinds` */

/* An entry in a track block. */
struct entry {
        size_t kind;
        struct directive *line, *of; /* the entry, and its definition */
        int weight;
};

static void add_tracked(struct tracking *t, struct ka_group *g, int node, const struct entry *e)
{
        struct import *im = t->k->im;
        struct tracked *what = find_tracked(t, kinds[e->kind].track, directive_word(e->line, 0));
        const char *key = arena_format(&im->arena, "%p %p %d", (void *)what, (void *)g, node);

        if (what->counts[node] && what->penalty[node] != abs(e->weight))
                remark(im, REMARK_OTHER, e->line->at, NULL,
                       "%.100s is tracked with different weights on node %s, but a check in haven has one penalty "
                       "(its equivalent of a weight) for all groups; set 'penalty' in the new check to a value that "
                       "suits all of them",
                       what->name, t->k->node[node].name);
        if (names_find(&t->by_name, key))
                return;
        names_put(&t->by_name, key, what);
        what->draft = kinds[e->kind].draft;
        what->of[node] = e->of;
        what->groups[node]++;
        what->counts[node] = true;
        weigh(what, g, node, e->weight, e->line->at);
}

static bool is_reversed(const struct entry *e)
{
        const struct directive *d =
                e->line->count > 1 || e->of == e->line ? e->line : directive_use(e->of, "weight");

        return d && d->count > 1 && strcmp(d->word[d->count - 1], "reverse") == 0;
}

/* Applies keepalived's rules for weights. `i` is NULL for an entry of a sync group. Returns false if the
 * entry is not imported. */
static bool apply_weight_rules(struct ka *k, const struct ka_instance *i, int node, struct entry *e)
{
        struct directive *sync = i ? i->group->sync[node] : NULL;
        bool in_sync = sync && !directive_use(sync, "sync_group_tracking_weight") &&
                       !directive_use(sync, "global_tracking");

        if (e->weight && in_sync && e->kind == TRACK_INTERFACE) {
                remark(k->im, REMARK_LEFT, e->line->at, NULL,
                       "keepalived ignores the weight of an interface in a sync group, and so does the new "
                       "configuration; the group leaves a node on which this interface is down");
                e->weight = 0;
        }
        if (e->weight && (in_sync || (i && i->priority[node] == KA_OWNER))) {
                remark(k->im, REMARK_LEFT, e->line->at, NULL,
                       "%.100s is not imported, because keepalived ignores an entry with a weight %s; if a failure "
                       "of the tracked item should cause a failover, add a check for it to the node section",
                       directive_word(e->line, 0),
                       in_sync ? "in a sync group without sync_group_tracking_weight" : "at priority 255");
                return false;
        }
        if (is_reversed(e)) {
                remark(k->im, REMARK_UNSAFE, e->line->at, NULL,
                       "%.100s is not imported, because haven has no 'reverse' option; in the node section, add a "
                       "'check command' that runs the same test and inverts its exit status",
                       directive_word(e->line, 0));
                return false;
        }
        return true;
}

/* Collects what one instance, or the sync group if `i` is NULL, tracks on one node. */
static void collect(struct tracking *t, struct ka_group *g, const struct ka_instance *i, int node)
{
        struct directive *in = i ? i->of[node] : g->sync[node],
                         *own = i ? directive_use(in, "interface") : NULL;

        for (size_t kind = 0; kind < COUNT(kinds); kind++) {
                struct directive *block = directive_use(in, kinds[kind].track);
                for (struct directive *line = block ? block->first : NULL; line; line = line->next) {
                        const char *name = directive_word(line, 0), *define = kinds[kind].define;
                        struct entry e = {kind, line, define ? definition(t, node, define, name) : line, 0};
                        line->used = true;
                        if (!define && own && strcmp(directive_word(own, 1), name) == 0)
                                continue; /* keepalived ignores this entry; see track_own_interface(). */
                        if (!e.of) {
                                remark(t->k->im, REMARK_LEFT, line->at, NULL,
                                       "%s: no %s named %.100s is defined, so keepalived ignores this entry and it is not imported",
                                       kinds[kind].track, define, name);
                                continue;
                        }
                        e.weight = weight_of(line, define ? e.of : NULL);
                        if (apply_weight_rules(t->k, i, node, &e))
                                add_tracked(t, g, node, &e);
                }
        }
}

static bool has_address_on(struct directive *instance, const char *word, const char *device)
{
        const struct directive *block = directive_use(instance, word);

        for (const struct directive *d = block ? block->first : NULL; d; d = d->next) {
                size_t w = 1;
                while (w < d->count && strcmp(d->word[w], "dev") != 0)
                        w++;
                if (w == d->count || strcmp(directive_word(d, w + 1), device) == 0)
                        return true;
        }
        return false;
}

/* Adds a check of the instance's own interface if haven needs one. keepalived always tracks that interface.
 * haven does so automatically only if the interface has a virtual IP. */
static void track_own_interface(struct tracking *t, const struct ka_instance *i, int node)
{
        struct directive *own = directive_use(i->of[node], "interface");

        if (!own || own->count < 2 || has_address_on(i->of[node], "virtual_ipaddress", own->word[1]) ||
            has_address_on(i->of[node], "virtual_ipaddress_excluded", own->word[1]) ||
            directive_use(i->of[node], "dont_track_primary"))
                return;
        struct directive *line = directive_new(t->k->im, NULL, own->at, 1, own->word + 1);
        add_tracked(t, i->group, node, &(struct entry){TRACK_INTERFACE, line, line, 0});
}

/* Adds the tracked item as a check in the node sections, rather than in a group. As in keepalived, such a
 * check runs on every node all the time, so the group can return to a node when the check recovers there. The
 * drawback is that a node's check affects all groups on that node. */
static void draft(struct ka *k, struct tracked *what)
{
        for (int n = 0; n < k->node_count; n++) {
                if (!what->counts[n])
                        continue;
                if (++k->check_count[n] > CHECKS_MAX) {
                        remark(k->im, REMARK_UNSAFE, what->of[n]->at, NULL,
                               "check %.100s is not imported: a node can have at most %d checks; combine several tests in one command",
                               what->name, CHECKS_MAX);
                        continue;
                }
                what->draft(k, n, what->of[n]);
                if (what->penalty[n])
                        item_set(k->im, k->node[n].item->last, "penalty", "%d", what->penalty[n]);
                if (what->groups[n] < k->group_count[n])
                        remark(k->im, REMARK_OTHER, what->of[n]->at, NULL,
                               "%.100s is tracked by only some vrrp_instances on node %s, but in haven its failure affects "
                               "all groups on that node. To limit the effect to one group, move the check into that group; "
                               "the check then runs only on the group's active node",
                               what->name, k->node[n].name);
        }
}

/* Reports the definitions that no instance tracks. */
static void report_idle(struct tracking *t, int node, const char *track, const char *word)
{
        struct ka *k = t->k;

        for (struct directive *d = directive_use(k->node[node].conf, word); d; d = directive_next(d, word)) {
                const struct tracked *what = names_find(
                        &t->by_name, arena_format(&k->im->arena, "%s %s", track, directive_word(d, 1)));
                if (what && what->of[node] == d)
                        continue;
                directive_use_all(d);
                remark(k->im, REMARK_LEFT, d->at, NULL,
                       "%s %.100s is not imported, because no instance tracks it", word,
                       directive_word(d, 1));
        }
}

void ka_track(struct ka *k)
{
        struct tracking t = {.k = k, .by_name.arena = &k->im->arena};

        t.end = &t.first;
        for (int n = 0; n < k->node_count; n++) {
                t.defined[n].arena = &k->im->arena;
                read_definitions(&t, n, "vrrp_script");
                read_definitions(&t, n, "vrrp_track_process");
        }
        for (const struct ka_instance *i = k->instance; i; i = i->next)
                for (int n = 0; n < k->node_count; n++) {
                        collect(&t, i->group, i, n);
                        collect(&t, i->group, NULL, n);
                        track_own_interface(&t, i, n);
                }
        for (struct tracked *what = t.first; what; what = what->next)
                draft(k, what);
        for (int n = 0; n < k->node_count; n++) {
                report_idle(&t, n, "track_script", "vrrp_script");
                report_idle(&t, n, "track_process", "vrrp_track_process");
        }
}
