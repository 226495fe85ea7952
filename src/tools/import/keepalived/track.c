/* Imports keepalived's tracked scripts, processes and interfaces as health checks of the nodes. Called from
 * keepalived.c. */
#include "tools/import/keepalived/keepalived_internal.h"

#include "base/parse.h"
#include "base/text.h"
#include "config/config.h"

#include <stdlib.h>
#include <string.h>

/* --- Priorities --- */

/* Imports the nodes' VRRP priorities as `preference`, and the weights of tracked items as `penalty`, so that a
 * failure moves a group in the cases in which keepalived moves it. */

#define ADJUSTED_PRIORITY_MAX (VRRP_OWNER_PRIORITY - 1)

/* Returns keepalived's effective priority of the node while failures subtract `lost`. */
static int effective_priority(const struct ka_group *g, int node, int lost)
{
        int total = g->priority[node] + g->positive_weight_sum[node] - lost;

        if (g->priority[node] == VRRP_OWNER_PRIORITY)
                return VRRP_OWNER_PRIORITY;
        return total > ADJUSTED_PRIORITY_MAX ? ADJUSTED_PRIORITY_MAX : total;
}

/* Returns a node that outranks `node` while failures subtract `lost` there, or -1. `preempts` selects the
 * nodes without or with nopreempt. */
static int find_higher_node(const struct ka_group *g, int node, int lost, bool preempts)
{
        for (int at = 0; at < g->node_count; at++) {
                int other = g->order[at];
                if (other != node && g->preempts[other] == preempts &&
                    effective_priority(g, other, 0) > effective_priority(g, node, lost))
                        return other;
        }
        return -1;
}

static bool has_manual_failback(const struct ka_group *g)
{
        return import_has_value(g->item, "failback", "manual");
}

/* Returns the `penalty` for the tracked item `name`, whose failure lowers the node's priority in the group by
 * `weight`. Returns 0 if the check must have no penalty, and -1 if it must be left out. */
static int ka_convert_weight(struct keepalived_importer *k, struct ka_group *g, int node, int weight,
                             const char *name, struct input_location at)
{
        int penalty = effective_priority(g, node, 0) - effective_priority(g, node, weight);
        int successor = find_higher_node(g, node, weight, true);

        /* No penalty moves a group with failback = manual, but a failing check without a penalty does. */
        if (has_manual_failback(g) && successor >= 0) {
                import_add_remark(
                        k->im, REMARK_CHANGED, at, nullptr,
                        "%.100s has no penalty on node %s, because node %s, where nopreempt does not apply, takes over when "
                        "the check fails. All groups then leave %s, and notify scripts get FAULT instead of BACKUP",
                        name, k->node[node].name, k->node[successor].name, k->node[node].name);
                return 0;
        }
        g->penalized_weight_sum[node] += weight;
        if (penalty > 0)
                return penalty;
        import_add_remark(
                k->im, REMARK_NOT_IMPORTED, at, nullptr,
                "%.100s is not imported for node %s, because keepalived limits the priority to 254, which a failure "
                "of this item alone does not lower; to let it cause a failover, lower the priorities and repeat the import",
                name, k->node[node].name);
        return -1;
}

/* haven has one `failback` setting for a group, whereas each node has its own nopreempt. */
static void report_preemption(struct keepalived_importer *k, const struct ka_group *g, int node)
{
        int lost = g->penalized_weight_sum[node];
        int eager = find_higher_node(g, node, lost, true), passive = find_higher_node(g, node, lost, false);

        if (has_manual_failback(g) && eager >= 0)
                import_add_remark(
                        k->im, REMARK_CHANGED, g->weight_location, g->item,
                        "nopreempt with weight: in keepalived, node %s takes over if several tracked items fail on %s, but "
                        "with 'failback = manual' the group stays; to fail over, remove 'penalty' from one of the checks",
                        k->node[eager].name, k->node[node].name);
        else if (has_manual_failback(g))
                import_add_remark(
                        k->im, REMARK_CHANGED, g->weight_location, g->item,
                        "nopreempt with weight: as in keepalived, a failing check with a penalty causes no failover from "
                        "node %s; to fail over in that case, remove 'penalty' from the check",
                        k->node[node].name);
        else if (passive >= 0 && eager < 0)
                import_add_remark(
                        k->im, REMARK_CHANGED, g->weight_location, g->item,
                        "nopreempt with weight: in keepalived, node %s does not take over when a tracked item fails on %s, "
                        "but haven moves the group; to keep it there, set 'failback = manual' in the group",
                        k->node[passive].name, k->node[node].name);
}

void ka_convert_priorities(struct keepalived_importer *k)
{
        for (const struct ka_group *g = k->group; g; g = g->next)
                for (int at = 0; g->needs_preference && at < g->node_count; at++) {
                        int n = g->order[at];
                        import_append_value(k->im, g->item, "preference",
                                            arena_format(&k->im->arena, "%d", effective_priority(g, n, 0)));
                        if (g->penalized_weight_sum[n])
                                report_preemption(k, g, n);
                }
}

/* --- Trackers --- */

/* A script, process or interface that keepalived monitors through a track_* block, and the nodes on which it
 * does so. */
struct tracked_item {
        const char *name;
        /* per node: the vrrp_script or vrrp_track_process block, or the entry in track_interface */
        struct directive *definition[KA_NODES_MAX];
        /* per node: the groups that track this script, process or interface, and their number */
        struct tracking_group {
                struct ka_group *group;
                struct tracking_group *next;
        } *groups[KA_NODES_MAX];
        int group_count[KA_NODES_MAX];
        /* per node: how much a failure lowers the node's priority; 0 means that a failure bars the node from
         * running groups */
        int penalty[KA_NODES_MAX];
        void (*convert)(struct keepalived_importer *k, int node, struct directive *d);
        struct tracked_item *next;
};

struct track_context {
        struct keepalived_importer *importer;
        struct arena_map by_name;
        /* per node: the vrrp_script and vrrp_track_process blocks, with keys such as "vrrp_script NAME" */
        struct arena_map definitions[KA_NODES_MAX];
        struct tracked_item *first, **tail;
};

/* Recognizes commands such as "killall -0 haproxy" and "pidof haproxy", which test whether a program is
 * running. Returns the program's name, or NULL. killall qualifies only if it runs as root, because only root
 * can signal every process. */
static const char *parse_process_running_test(struct import *im, const char *command, bool as_root)
{
        char *copy = arena_strdup(&im->arena, command), *save = nullptr;
        char *program = strtok_r(copy, " \t", &save), *base = program ? strrchr(program, '/') : nullptr;
        const char *name = nullptr;
        bool has_zero = false;

        base = base ? base + 1 : program;
        for (char *w; base && (w = strtok_r(nullptr, " \t", &save));) {
                if (TEXT_IS_ONE_OF(w, "-0", "-s0")) {
                        has_zero = true;
                } else if (name || w[0] == '-' || strpbrk(w, "|&;<>()$`*?[]{}~#'\"\\")) {
                        return nullptr;
                } else {
                        name = w;
                }
        }
        if (!name)
                return nullptr;
        if (strcmp(base, "killall") == 0)
                return has_zero && as_root ? name : nullptr;
        return strcmp(base, "pidof") == 0 ? name : nullptr;
}

/* Recognizes "</dev/tcp/127.0.0.1/80", the bash idiom for testing whether a port accepts connections, and
 * adds a TCP check for it. Returns the check, or NULL for any other command. */
static struct import_item *convert_dev_tcp_test(struct import *im, struct import_item *in,
                                                const char *command)
{
        char host[64], port[8], more;

        if (sscanf(command, " < /dev/tcp/%63[^/ ]/%7[0-9]%c", host, port, &more) != 2)
                return nullptr;
        struct import_item *check = import_add_section(im, in, "check", "tcp");
        import_set_value(im, check, "address", "%s", host);
        import_set_value(im, check, "port", "%s", port);
        return check;
}

static void convert_check_timing(struct keepalived_importer *k, struct import_item *check,
                                 struct directive *d)
{
        int64_t interval = ka_parse_time_us(directive_lookup(d, "interval"), 1000000);
        int64_t timeout = ka_parse_time_us(directive_lookup(d, "timeout"), interval);

        if (interval % 1000000 || timeout % 1000000)
                import_add_remark(
                        k->im, REMARK_CHANGED, d->location, check,
                        "keepalived 2.2 accepts only whole seconds for the interval and timeout of a script, whereas haven "
                        "uses the fractions as written; check that the script finishes within the timeout");
        interval = interval < 50000 ? 50000 : interval;
        import_set_value(k->im, check, "interval", "%s", ka_format_time_us(k->im, interval));
        import_set_value(k->im, check, "timeout", "%s", ka_format_time_us(k->im, timeout));
        import_set_value(k->im, check, "fall", "%d", ka_parse_int(directive_lookup(d, "fall"), 1));
        import_set_value(k->im, check, "rise", "%d", ka_parse_int(directive_lookup(d, "rise"), 1));
}

static void convert_track_script(struct keepalived_importer *k, int node, struct directive *d)
{
        struct import_item *in = k->node[node].item;
        const struct directive *script = directive_lookup(d, "script"),
                               *init_fail = directive_lookup(d, "init_fail");
        bool as_root =
                strcmp(ka_get_script_account(k, node, directive_lookup(d, "user"), 1).user, "root") == 0;
        const char *command = script ? directive_word(script, 1) : "",
                   *program = parse_process_running_test(k->im, command, as_root);
        struct import_item *check = convert_dev_tcp_test(k->im, in, command);
        bool is_port = check != nullptr;

        if (!is_port)
                check = import_add_section(k->im, in, "check", program ? "process" : "command");

        check->comment = d->comment;
        import_set_value(k->im, check, "name", "%s",
                         import_unique_name(k->im, in->title, directive_word(d, 1)));
        if (program)
                import_set_value(k->im, check, "program", "%s", program);
        else if (!is_port)
                import_set_value(k->im, check, "command", "%s",
                                 ka_convert_command(k, command, script ? script->location : d->location));
        convert_check_timing(k, check, d);
        if (!program && !is_port)
                ka_convert_script_user(k, node, d, check);
        if (init_fail)
                import_add_remark(
                        k->im, REMARK_NOT_IMPORTED, init_fail->location, nullptr,
                        "init_fail: haven does not start a check in the failed state; a check has no effect "
                        "until it has produced its first result");
}

static void convert_track_process(struct keepalived_importer *k, int node, struct directive *d)
{
        struct import_item *in = k->node[node].item;
        const struct directive *process = directive_lookup(d, "process");
        struct import_item *check = import_add_section(k->im, in, "check", "process");

        check->comment = d->comment;
        import_set_value(k->im, check, "name", "%s",
                         import_unique_name(k->im, in->title, directive_word(d, 1)));
        import_set_value(k->im, check, "program", "%s",
                         process ? directive_word(process, 1) : directive_word(d, 1));
        if (process && process->count > 2)
                import_add_remark(
                        k->im, REMARK_NOT_IMPORTED, process->location, nullptr,
                        "the program arguments in the 'process' line are not imported, because haven finds the process by its "
                        "program name only");
        int quorum = ka_parse_int(directive_lookup(d, "quorum"), 1);
        if (quorum > 1)
                import_set_value(k->im, check, "least", "%d", quorum);
        /* Poll often, because keepalived notices the exit of a process immediately. */
        import_set_value(k->im, check, "interval", "1s");
        import_set_value(k->im, check, "fall", "1");
        import_set_value(k->im, check, "rise", "1");
}

static void convert_track_interface(struct keepalived_importer *k, int node, struct directive *d)
{
        struct import_item *in = k->node[node].item;
        const char *device = directive_word(d, 0);
        struct import_item *check = import_add_section(k->im, in, "check", "interface");

        check->comment = d->comment;
        import_set_value(k->im, check, "name", "%s", import_unique_name(k->im, in->title, device));
        import_set_value(k->im, check, "device", "%s", device);
        import_set_value(k->im, check, "fall", "1");
        import_set_value(k->im, check, "rise", "1");
}

static struct tracked_item *find_or_add_tracked_item(struct track_context *t, const char *kind,
                                                     const char *name)
{
        const char *key = arena_format(&t->importer->im->arena, "%s %s", kind, name);
        struct tracked_item *found = arena_map_get(&t->by_name, key);

        if (!found) {
                found = arena_alloc(&t->importer->im->arena, sizeof(*found));
                found->name = name;
                arena_map_put(&t->by_name, key, found);
                *t->tail = found;
                t->tail = &found->next;
        }
        return found;
}

/* Returns the weight (the change of VRRP priority) of an entry `line` in a track_* block. If the entry has
 * none, returns the weight in `of`, the block that defines the script or process, or else 0. */
static int get_track_weight(const struct directive *line, struct directive *of)
{
        for (size_t w = 1; w + 1 < line->count; w++)
                if (strcmp(line->word[w], "weight") == 0)
                        return atoi(line->word[w + 1]);
        return ka_parse_int(directive_lookup(of, "weight"), 0);
}

/* Converts the keepalived weight of a tracked script, process or interface to haven's `penalty`, the priority
 * that a node loses while the check fails. keepalived subtracts a negative weight on failure, and adds a
 * positive weight on success. In both cases, a failure lowers the priority by the absolute value. A positive
 * weight is therefore also added to the node's base preference (`positive_weight_sum`). */
static void record_track_weight(struct tracked_item *what, struct ka_group *g, int node, int weight,
                                struct input_location at)
{
        what->penalty[node] = weight > 1000 ? 1000 : weight < -1000 ? 1000 : abs(weight);
        g->positive_weight_sum[node] += weight > 0 ? what->penalty[node] : 0;
        g->needs_preference |= weight != 0;
        if (weight && !g->weight_location.file)
                g->weight_location = at;
}

static void index_track_definitions(struct track_context *t, int node, const char *word)
{
        for (struct directive *d = directive_lookup(t->importer->node[node].conf, word); d;
             d = directive_lookup_next(d)) {
                const char *key = arena_format(&t->importer->im->arena, "%s %s", word, directive_word(d, 1));
                if (!arena_map_get(&t->definitions[node], key))
                        arena_map_put(&t->definitions[node], key, d);
        }
}

static struct directive *find_track_definition(struct track_context *t, int node, const char *word,
                                               const char *name)
{
        return arena_map_get(&t->definitions[node],
                             arena_format(&t->importer->im->arena, "%s %s", word, name));
}

static const struct {
        const char *track, *define;
        void (*draft)(struct keepalived_importer *k, int node, struct directive *d);
} track_types[] = {
        {"track_script", "vrrp_script", convert_track_script},
        {"track_process", "vrrp_track_process", convert_track_process},
        {"track_interface", nullptr, convert_track_interface},
};

#define TRACK_INTERFACE 2 /* index of the "track_interface" entry in `track_types` */

/* One line of a track_script, track_process or track_interface block. */
struct track_entry {
        size_t type;
        /* the line itself, and the block that defines the script or process; both are the same for an
         * interface */
        struct directive *line, *definition;
        int weight;
};

static void add_track_entry(struct track_context *t, struct ka_group *g, int node,
                            const struct track_entry *e)
{
        struct import *im = t->importer->im;
        struct tracked_item *what =
                find_or_add_tracked_item(t, track_types[e->type].track, directive_word(e->line, 0));
        const char *key = arena_format(&im->arena, "%p %p %d", (void *)what, (void *)g, node);

        if (what->groups[node] && what->penalty[node] != abs(e->weight))
                import_add_remark(
                        im, REMARK_CHANGED, e->line->location, nullptr,
                        "%.100s is tracked with different weights on node %s, but a check in haven has one penalty "
                        "(its equivalent of a weight) for all groups; set 'penalty' in the new check to a value that "
                        "suits all of them",
                        what->name, t->importer->node[node].name);
        if (arena_map_get(&t->by_name, key))
                return;
        arena_map_put(&t->by_name, key, what);
        what->convert = track_types[e->type].draft;
        what->definition[node] = e->definition;
        struct tracking_group *tracking = arena_alloc(&im->arena, sizeof(*tracking));
        *tracking = (struct tracking_group){g, what->groups[node]};
        what->groups[node] = tracking;
        what->group_count[node]++;
        record_track_weight(what, g, node, e->weight, e->line->location);
}

static bool has_reverse_weight(const struct track_entry *e)
{
        const struct directive *d = e->line->count > 1 || e->definition == e->line
                                            ? e->line
                                            : directive_lookup(e->definition, "weight");

        return d && d->count > 1 && strcmp(d->word[d->count - 1], "reverse") == 0;
}

/* Handles the cases in which keepalived ignores the weight of a track_* entry, or the whole entry, and
 * rejects the unsupported option `reverse`. `i` is the VRRP instance, or NULL for an entry of a sync group.
 * Returns false if the entry is not imported. */
static bool apply_track_weight_rules(struct keepalived_importer *k, const struct ka_instance *i, int node,
                                     struct track_entry *e)
{
        struct directive *sync = i ? i->group->sync_block[node] : nullptr;
        bool in_sync = sync && !directive_lookup(sync, "sync_group_tracking_weight") &&
                       !directive_lookup(sync, "global_tracking");

        if (e->weight && in_sync && e->type == TRACK_INTERFACE) {
                import_add_remark(
                        k->im, REMARK_NOT_IMPORTED, e->line->location, nullptr,
                        "keepalived ignores the weight of an interface in a sync group, and so does the new "
                        "configuration; the group leaves a node on which this interface is down");
                e->weight = 0;
        }
        if (e->weight && (in_sync || (i && i->priority[node] == VRRP_OWNER_PRIORITY))) {
                import_add_remark(
                        k->im, REMARK_NOT_IMPORTED, e->line->location, nullptr,
                        "%.100s is not imported, because keepalived ignores an entry with a weight %s; if a failure "
                        "of the tracked item should cause a failover, add a check for it to the node section",
                        directive_word(e->line, 0),
                        in_sync ? "in a sync group without sync_group_tracking_weight" : "at priority 255");
                return false;
        }
        if (has_reverse_weight(e)) {
                import_add_remark(
                        k->im, REMARK_UNSAFE, e->line->location, nullptr,
                        "%.100s is not imported, because haven has no 'reverse' option; in the node section, add a "
                        "'check command' that runs the same test and inverts its exit status",
                        directive_word(e->line, 0));
                return false;
        }
        return true;
}

/* Returns whether keepalived accepts the entry of the block `in`, and reports the entry if not. */
static bool is_entry_accepted(struct import *im, const struct directive *in, const struct track_entry *e)
{
        const char *track = track_types[e->type].track, *define = track_types[e->type].define,
                   *name = directive_word(e->line, 0);
        const struct directive *later = define ? e->definition : in;

        while (later && later != in)
                later = later->next;
        if (!e->definition)
                import_add_remark(
                        im, REMARK_NOT_IMPORTED, e->line->location, nullptr,
                        "%s: no %s named %.100s is defined, so keepalived ignores this entry and it is not imported",
                        track, define, name);
        else if (!later)
                import_add_remark(
                        im, REMARK_NOT_IMPORTED, e->line->location, nullptr,
                        "%s: keepalived ignores this entry, because %s %.100s is defined after it; to import the check, "
                        "move the definition up and repeat the import",
                        track, define, name);
        else if (e->line->count == 2 || (e->line->count > 2 && strcmp(e->line->word[1], "weight") != 0))
                import_add_remark(
                        im, REMARK_NOT_IMPORTED, e->line->location, nullptr,
                        "%s: keepalived ignores this entry, because only 'weight NUMBER' may follow %.100s; to import the "
                        "check, correct the line and repeat the import",
                        track, name);
        else
                return true;
        return false;
}

/* Collects the track_script, track_process and track_interface entries of the VRRP instance `i` in one node's
 * file. If `i` is NULL, collects those of the sync group `g`. */
static void collect_track_entries(struct track_context *t, struct ka_group *g, const struct ka_instance *i,
                                  int node)
{
        struct directive *in = i ? i->block[node] : g->sync_block[node],
                         *own = i ? directive_lookup(in, "interface") : nullptr;

        for (size_t kind = 0; kind < ARRAY_SIZE(track_types); kind++) {
                struct directive *block = directive_lookup(in, track_types[kind].track);
                for (struct directive *line = block ? block->first : nullptr; line; line = line->next) {
                        const char *name = directive_word(line, 0), *define = track_types[kind].define;
                        struct track_entry e = {
                                kind, line, define ? find_track_definition(t, node, define, name) : line, 0};
                        line->used = true;
                        if (!define && own && strcmp(directive_word(own, 1), name) == 0)
                                /* keepalived ignores an entry for the instance's own interface, which it
                                 * always tracks; see track_instance_interface(). */
                                continue;
                        if (!is_entry_accepted(t->importer->im, in, &e))
                                continue;
                        e.weight = get_track_weight(line, define ? e.definition : nullptr);
                        if (apply_track_weight_rules(t->importer, i, node, &e))
                                add_track_entry(t, g, node, &e);
                }
        }
}

static bool has_vip_on_interface(struct directive *instance, const char *word, const char *device)
{
        const struct directive *block = directive_lookup(instance, word);

        for (const struct directive *d = block ? block->first : nullptr; d; d = d->next) {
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
static void track_instance_interface(struct track_context *t, const struct ka_instance *i, int node)
{
        struct directive *own = directive_lookup(i->block[node], "interface");

        if (!own || own->count < 2 ||
            has_vip_on_interface(i->block[node], "virtual_ipaddress", own->word[1]) ||
            has_vip_on_interface(i->block[node], "virtual_ipaddress_excluded", own->word[1]) ||
            directive_lookup(i->block[node], "dont_track_primary"))
                return;
        struct directive *line = directive_new(t->importer->im, nullptr, own->location, 1, own->word + 1);
        add_track_entry(t, i->group, node, &(struct track_entry){TRACK_INTERFACE, line, line, 0});
}

/* Returns the item's penalty on the node, as ka_convert_weight() does. If the groups need different values, the
 * one with the strongest effect applies. */
static int choose_penalty(struct keepalived_importer *k, const struct tracked_item *what, int node)
{
        int strongest = -1;

        if (!what->penalty[node])
                return 0;
        for (const struct tracking_group *t = what->groups[node]; t; t = t->next) {
                int penalty = ka_convert_weight(k, t->group, node, what->penalty[node], what->name,
                                                what->definition[node]->location);
                if (strongest != 0 && (penalty == 0 || penalty > strongest))
                        strongest = penalty;
        }
        return strongest;
}

/* Adds a script, process or interface that keepalived tracks as a health check in the node sections, rather
 * than in a group. As in keepalived, such a check runs on every node all the time, so the group can return to
 * a node when the check recovers there. The drawback is that a node's check affects all groups on that
 * node. */
static void add_node_checks(struct keepalived_importer *k, struct tracked_item *what)
{
        for (int n = 0; n < k->node_count; n++) {
                if (!what->groups[n])
                        continue;
                int penalty = choose_penalty(k, what, n);
                if (penalty < 0) {
                        directive_mark_all_used(what->definition[n]);
                        continue;
                }
                if (++k->check_count[n] > CHECKS_MAX) {
                        import_add_remark(
                                k->im, REMARK_UNSAFE, what->definition[n]->location, nullptr,
                                "check %.100s is not imported: a node can have at most %d checks; combine several tests in one command",
                                what->name, CHECKS_MAX);
                        continue;
                }
                what->convert(k, n, what->definition[n]);
                if (penalty)
                        import_set_value(k->im, k->node[n].item->last, "penalty", "%d", penalty);
                if (what->group_count[n] < k->group_count[n])
                        import_add_remark(
                                k->im, REMARK_CHANGED, what->definition[n]->location, nullptr,
                                "%.100s is tracked by only some vrrp_instances on node %s, but in haven its failure affects "
                                "all groups on that node. To limit the effect to one group, move the check into that group; "
                                "the check then runs only on the group's active node",
                                what->name, k->node[n].name);
        }
}

/* Reports the vrrp_script or vrrp_track_process blocks that are not imported because no VRRP instance tracks
 * them. */
static void report_unused_definitions(struct track_context *t, int node, const char *track, const char *word)
{
        struct keepalived_importer *k = t->importer;

        for (struct directive *d = directive_lookup(k->node[node].conf, word); d;
             d = directive_lookup_next(d)) {
                const struct tracked_item *what = arena_map_get(
                        &t->by_name, arena_format(&k->im->arena, "%s %s", track, directive_word(d, 1)));
                if (what && what->definition[node] == d)
                        continue;
                directive_mark_all_used(d);
                import_add_remark(k->im, REMARK_NOT_IMPORTED, d->location, nullptr,
                                  "%s %.100s is not imported, because no instance tracks it", word,
                                  directive_word(d, 1));
        }
}

void ka_convert_track_blocks(struct keepalived_importer *k)
{
        struct track_context t = {.importer = k, .by_name.arena = &k->im->arena};

        t.tail = &t.first;
        for (int n = 0; n < k->node_count; n++) {
                t.definitions[n].arena = &k->im->arena;
                index_track_definitions(&t, n, "vrrp_script");
                index_track_definitions(&t, n, "vrrp_track_process");
        }
        for (const struct ka_instance *i = k->instance; i; i = i->next)
                for (int n = 0; n < k->node_count; n++) {
                        collect_track_entries(&t, i->group, i, n);
                        collect_track_entries(&t, i->group, nullptr, n);
                        track_instance_interface(&t, i, n);
                }
        for (struct tracked_item *what = t.first; what; what = what->next)
                add_node_checks(k, what);
        for (int n = 0; n < k->node_count; n++) {
                report_unused_definitions(&t, n, "track_script", "vrrp_script");
                report_unused_definitions(&t, n, "track_process", "vrrp_track_process");
        }
}
