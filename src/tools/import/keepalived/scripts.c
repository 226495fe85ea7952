/* Imports the scripts that keepalived runs. */
#include "tools/import/keepalived/keepalived_internal.h"

#include "base/text.h"

#include <pwd.h>
#include <string.h>

/* --- Commands and accounts --- */

/* Imports keepalived's script commands and the accounts under which they run. keepalived executes a script
 * directly, so characters that are special to a shell are ordinary arguments. */

/* Returns the next word without its quotes, or NULL at the end. */
static const char *next_word(struct import *im, const char **at)
{
        const char *c = *at + strspn(*at, " \t\n");
        struct arena_string word = {.arena = &im->arena};
        char quote = 0;

        if (!*c)
                return nullptr;
        for (; *c && (quote || !strchr(" \t\n", *c)); c++)
                if (quote ? *c == quote : *c == '"' || *c == '\'')
                        quote = quote ? 0 : *c;
                else if (*c == '\\' && c[1])
                        arena_string_append(&word, "%c", keepalived_unescape(&c));
                else
                        arena_string_append(&word, "%c", *c);
        *at = c;
        return word.text ? word.text : "";
}

/* Returns true if a command that starts with this word can only be meant for a shell, because the word is a
 * shell keyword or contains shell syntax. */
static bool is_shell_syntax(const char *word)
{
        return word[0] != '/' && (strpbrk(word, SHELL_SPECIAL_CHARS "=") ||
                                  text_list_contains("if,for,while,case,exit,exec,cd,!,:,.", word));
}

const char *ka_convert_command(struct keepalived_importer *k, const char *text, struct input_location at)
{
        struct import *im = k->im;
        struct arena_string command = {.arena = &im->arena};
        const char *rest = text, *word = next_word(im, &rest);
        bool special = false;

        if (word && word[0] != '<' && is_shell_syntax(word))
                import_add_remark(
                        im, REMARK_CHANGED, at, nullptr,
                        "this command begins with shell syntax; keepalived 1 ran such commands, but keepalived 2 "
                        "does not. haven runs the command with a shell; remove it from the new configuration if it should not run");
        if (!word || is_shell_syntax(word))
                return import_convert_command(im, text);
        if (word[0] != '/')
                arena_string_append(&command, "/usr/bin/env");
        for (; word; word = next_word(im, &rest)) {
                special |= *word && strchr("|&;<>$`", *word);
                import_append_argument(im, &command, word);
        }
        if (special)
                import_add_remark(
                        im, REMARK_CHANGED, at, nullptr,
                        "shell operators in this command are passed as ordinary arguments, as in keepalived "
                        "2; if a shell should interpret the operators, run the command with /bin/sh -c '...'");
        return command.text;
}

/* Returns whether enable_script_security is set. Does not mark the line as used, so that the import report
 * still warns that haven has no such option. */
static bool has_script_security(const struct keepalived_importer *k, int node)
{
        return directive_peek(k->node[node].global, "enable_script_security");
}

struct ka_account ka_get_script_account(struct keepalived_importer *k, int node, const struct directive *d,
                                        size_t word)
{
        const struct directive *global = directive_lookup(k->node[node].global, "script_user");

        if (d && word < d->count)
                return (struct ka_account){d->word[word], directive_word(d, word + 1), true};
        if (global && global->count > 1)
                return (struct ka_account){global->word[1], directive_word(global, 2), true};
        /* No user is configured. With enable_script_security, keepalived then uses keepalived_script and
         * never falls back to root. */
        if (has_script_security(k, node))
                return (struct ka_account){"keepalived_script", "", false};
        return (struct ka_account){getpwnam("keepalived_script") ? "keepalived_script" : "root", "", false};
}

void ka_convert_script_user(struct keepalived_importer *k, int node, struct directive *script,
                            struct import_item *check)
{
        struct ka_account a = ka_get_script_account(k, node, directive_lookup(script, "user"), 1);

        import_set_value(k->im, check, "user", "%s%s%s", a.user, *a.group ? ":" : "", a.group);
        if (!a.is_explicit && has_script_security(k, node))
                import_add_remark(
                        k->im, REMARK_CHANGED, script->location, check,
                        "the script names no user and enable_script_security is set, so haven runs the script as "
                        "user keepalived_script, as keepalived did; create that user on every node, or change 'user' "
                        "in the new check");
        else if (!a.is_explicit)
                import_add_remark(
                        k->im, REMARK_CHANGED, script->location, check,
                        "the script names no user, so keepalived ran it as keepalived_script if that user exists, "
                        "and otherwise as root. The new check has 'user = %s'; change that setting if the script "
                        "must run as another user",
                        a.user);
        import_add_remark(
                k->im, REMARK_CHANGED, script->location, check,
                "haven uses only the exit status of the script, and kills the processes that it leaves "
                "behind. To cause a failover, the script must exit with status 1 instead of stopping "
                "keepalived. To start a daemon, the script must use systemctl");
}

/* --- Notification --- */

/* Imports keepalived's notify scripts, virtual routes and rules. */

/* Shell commands to run when a node becomes master, and when it stops being master. */
struct start_stop_commands {
        struct arena_string start, stop;
        /* the input line that the commands came from; `location.file` is NULL if there are no commands */
        struct input_location location;
};

static struct start_stop_commands empty_start_stop_commands(struct keepalived_importer *k)
{
        struct arena_string nothing = {.arena = &k->im->arena};

        return (struct start_stop_commands){.start = nothing, .stop = nothing};
}

static bool runs_as_root(struct keepalived_importer *k, int node, const struct directive *d)
{
        struct ka_account a = ka_get_script_account(k, node, d, 2);

        return strcmp(a.user, "root") == 0 && (!*a.group || strcmp(a.group, "root") == 0);
}

/* Converts "COMMAND [USER [GROUP]]" to a shell command that runs COMMAND with `arguments` under that
 * account. */
static const char *build_notify_command(struct keepalived_importer *k, int node, const struct directive *d,
                                        const char *arguments)
{
        struct ka_account a = ka_get_script_account(k, node, d, 2);
        const char *command = ka_convert_command(k, directive_word(d, 1), d->location);

        if (runs_as_root(k, node, d))
                return arena_format(&k->im->arena, "%s%s", command, arguments);
        return arena_format(&k->im->arena, "runuser -u %s%s%s -- %s%s", import_shell_quote(k->im, a.user),
                            *a.group ? " -g " : "", *a.group ? import_shell_quote(k->im, a.group) : "",
                            command, arguments);
}

void ka_convert_notify_hook(struct keepalived_importer *k, int node, const struct directive *d,
                            struct import_item *in, const char *setting)
{
        if (!d || d->count < 2)
                return;
        const char *command = build_notify_command(k, node, d, "");
        import_set_value(k->im, in, setting, "%s%s", runs_as_root(k, node, d) ? "" : "/usr/bin/env ",
                         command);
}

/* A group's notify scripts on one node, combined into one shell script. haven passes it the same arguments as
 * keepalived does: type, name, state and priority. */
struct notify_script {
        struct arena_string text;
        /* the input line of a notify script; `location.file` is NULL if there are no scripts */
        struct input_location location;
        /* the command line if there is just one notify script and it can run without a shell wrapper;
         * otherwise NULL */
        const char *single_command;
};

static void append_notify_commands(struct keepalived_importer *k, int node, struct directive *in,
                                   const char *kind, const char *name, bool alone,
                                   struct notify_script *script)
{
        static const char *const states[][2] = {{"notify_master", "MASTER"},
                                                {"notify_backup", "BACKUP"},
                                                {"notify_fault", "FAULT"},
                                                {"notify_stop", "STOP"}};
        const struct directive *always = directive_lookup(in, "notify");
        bool any = false;

        for (size_t i = 0; i < 4; i++) {
                const struct directive *d = directive_lookup(in, states[i][0]);
                if (!d)
                        continue;
                arena_string_append(&script->text, "%s%s) %s;; ", any ? "" : "case $3 in ", states[i][1],
                                    build_notify_command(k, node, d, ""));
                any = true;
                script->location = d->location;
        }
        if (any)
                arena_string_append(&script->text, "esac; ");
        if (!always)
                return;
        const char *arguments =
                arena_format(&k->im->arena, " %s %s \"$3\" %s", kind, import_shell_quote(k->im, name),
                             strcmp(kind, "GROUP") == 0 ? "0" : "\"$4\"");
        script->single_command = alone && !script->text.text && runs_as_root(k, node, always)
                                         ? build_notify_command(k, node, always, "")
                                         : nullptr;
        script->location = always->location;
        arena_string_append(&script->text, "%s; ", build_notify_command(k, node, always, arguments));
}

/* A route or rule in the syntax of ip(8), which keepalived also uses. */
struct route_spec {
        struct arena_string text;
        const char *verb, *family;
        bool has_protocol;
};

static struct route_spec parse_route(struct keepalived_importer *k, const struct directive *d,
                                     const char *verb)
{
        struct route_spec r = {.text.arena = &k->im->arena, .verb = verb, .family = ""};

        for (size_t w = 0; w < d->count; w++) {
                const char *message = strcmp(d->word[w], "gw") == 0 ? "via" : d->word[w];
                w += strcmp(message, "track_group") == 0;
                /* Omit keepalived's tracking options, which ip(8) does not accept. */
                if (text_list_contains("no_track,no-track,track_group", message))
                        continue;
                if (text_list_contains("add,append,prepend,replace", message)) {
                        r.verb = message;
                        continue;
                }
                if (strcmp(message, "or") == 0)
                        import_add_remark(
                                k->im, REMARK_NEEDS_EDIT, d->location, nullptr,
                                "ip(8) does not accept 'or' in a route; rewrite the route in the group's "
                                "script with 'nexthop via ADDRESS' for each gateway");
                r.has_protocol |= text_list_contains("proto,protocol", message);
                r.family = strchr(message, ':') ? " -6" : r.family;
                import_append_argument(k->im, &r.text, message);
        }
        return r;
}

/* Appends to `s` the ip(8) commands that add and remove the entries of the block `word`. `object` is "route"
 * or "rule". As in keepalived, a route is added in front of any existing route to the same destination, and
 * is marked with keepalived's routing protocol number, 18. The node's own route to that destination is
 * therefore neither replaced nor deleted. */
static void append_route_commands(struct keepalived_importer *k, struct directive *in, const char *word,
                                  const char *object, struct start_stop_commands *s)
{
        struct directive *block = directive_lookup(in, word);
        bool is_rule = strcmp(object, "rule") == 0;

        for (struct directive *d = block ? block->first : nullptr; d; d = d->next) {
                struct route_spec r = parse_route(k, d, is_rule ? "add" : "prepend");
                d->used = true;
                if (!r.text.text)
                        continue;
                const char *text = arena_format(&k->im->arena, "%s%s",
                                                is_rule || r.has_protocol ? "" : "proto 18 ", r.text.text);
                arena_string_append(&s->start, "ip%s %s del %s 2>/dev/null; ", r.family, object, text);
                arena_string_append(&s->start, "ip%s %s %s %s || exit 1; ", r.family, object, r.verb, text);
                arena_string_append(&s->stop, "ip%s %s del %s; ", r.family, object, text);
                s->location = d->location;
        }
}

/* Adds to the group a `script` resource that runs the shell commands `s->start` when the group starts and
 * `s->stop` when it stops. The script answers the "status" action from a marker file in /run. */
static void add_start_stop_script_resource(struct keepalived_importer *k, const struct ka_group *g,
                                           const struct start_stop_commands *s, const char *what,
                                           const char *name)
{
        struct import *im = k->im;

        if (!s->location.file)
                return;
        const char *title = import_unique_name(im, "script", arena_format(&im->arena, "%s-%s", what, name));
        const char *text = arena_format(
                &im->arena,
                "f=/run/haven.%s; case $1 in start) %s: >$f;; stop) %srm -f $f;; status) test -e $f && "
                "echo running || echo stopped;; esac",
                title, s->start.text ? s->start.text : "", s->stop.text ? s->stop.text : "");
        struct import_item *script = import_add_section(im, g->item, "script", title);
        import_set_value(im, script, "command", "/bin/sh -c %s %s", import_shell_quote(im, text), title);
        import_set_value(im, script, "style", "heartbeat");
        import_add_remark(
                im, REMARK_CHANGED, s->location, script,
                "virtual_routes and virtual_rules became a 'script' resource, which adds the routes and rules "
                "when the group starts and removes them when the group stops");
}

static void report_route_differences(struct keepalived_importer *k, const struct start_stop_commands *a,
                                     const struct start_stop_commands *b, const char *name)
{
        const char *const at[] = {a->start.text, b->start.text, a->stop.text, b->stop.text};

        for (int i = 0; i < 4; i += 2)
                if (b->location.file && strcmp(at[i] ? at[i] : "", at[i + 1] ? at[i + 1] : "") != 0) {
                        import_add_remark(
                                k->im, REMARK_NOT_IMPORTED, b->location, nullptr,
                                "the routes or rules of %.100s in this file are not imported, because they "
                                "differ from those of the first node; haven uses the first node's routes and "
                                "rules on all nodes",
                                name);
                        return;
                }
}

static void convert_routes(struct keepalived_importer *k, const struct ka_instance *i)
{
        struct start_stop_commands first = empty_start_stop_commands(k);
        bool lacks = false;

        for (int at = 0; at < i->group->node_count; at++) {
                int n = i->group->order[at];
                struct start_stop_commands routes = empty_start_stop_commands(k);
                append_route_commands(k, i->block[n], "virtual_routes", "route", &routes);
                append_route_commands(k, i->block[n], "virtual_rules", "rule", &routes);
                if (!first.location.file)
                        first = routes;
                report_route_differences(k, &first, &routes, i->name);
                lacks |= i->block[n] && !routes.location.file;
        }
        if (lacks && first.location.file)
                import_add_remark(
                        k->im, REMARK_CHANGED, first.location, nullptr,
                        "only some nodes have routes or rules for %.100s, but haven adds them on whichever node runs the "
                        "group; check that they are valid on every node",
                        i->name);
        add_start_stop_script_resource(k, i->group, &first, "routes", i->name);
}

/* Collects the notify scripts of the group on one node: those of its instances, and those of the sync
 * group. */
static struct notify_script collect_notify_scripts(struct keepalived_importer *k, const struct ka_group *g,
                                                   int node)
{
        struct notify_script script = {.text.arena = &k->im->arena};

        for (const struct ka_instance *i = k->instance; i; i = i->next)
                if (i->group == g && i->block[node])
                        append_notify_commands(k, node, i->block[node], "INSTANCE", i->name,
                                               strcmp(i->name, g->item->title) == 0, &script);
        if (g->sync_block[node]) {
                script.single_command = nullptr;
                append_notify_commands(k, node, g->sync_block[node], "GROUP", g->name, false, &script);
        }
        return script;
}

static bool has_resources(const struct ka_group *g)
{
        for (const struct import_item *i = g->item->first; i; i = i->next)
                if (i->is_section)
                        return true;
        return false;
}

/* Imports the notify scripts as a `script` resource, so that starting or stopping the group waits for them.
 * This is done if the group has no other resources. That is typical in a cloud, where the scripts themselves
 * move the IP address. */
static void add_notify_resource(struct keepalived_importer *k, const struct ka_group *g,
                                const struct notify_script *notify)
{
        struct import *im = k->im;
        const char *title = import_unique_name(im, "script", arena_format(&im->arena, "notify-%s", g->name));
        const char *text = arena_format(
                &im->arena,
                "f=/run/haven.%s; case $1 in start) s=MASTER;; stop) s=BACKUP;; *) test -e $f && echo running || "
                "echo stopped; exit;; esac; set -- INSTANCE %s $s %d; %s case $s in MASTER) : >$f;; *) rm -f $f;; "
                "esac",
                title, import_shell_quote(im, g->name), g->priority[g->order[0]], notify->text.text);
        struct import_item *script = import_add_section(im, g->item, "script", title);

        import_set_value(im, script, "command", "/bin/sh -c %s %s", import_shell_quote(im, text), title);
        import_set_value(im, script, "style", "heartbeat");
        /* keepalived has no limit. A stop keeps the default, because a failover waits for it. */
        import_set_value(im, script, "start-timeout", "1h");
        import_add_remark(
                im, REMARK_CHANGED, notify->location, script,
                "this vrrp_instance has no virtual IP, so its notify scripts became a 'script' resource, "
                "which haven runs with MASTER when the group starts and with BACKUP when it stops. haven "
                "never reports FAULT or STOP to these scripts, so make sure that their BACKUP action undoes "
                "their MASTER action");
}

static void convert_notify_scripts(struct keepalived_importer *k, struct ka_group *g)
{
        struct notify_script first = {0};
        bool lacks = false;

        for (int at = 0; at < g->node_count; at++) {
                struct notify_script script = collect_notify_scripts(k, g, g->order[at]);
                if (!first.location.file)
                        first = script;
                lacks |= !script.location.file;
                if (script.location.file && strcmp(first.text.text, script.text.text) != 0)
                        import_add_remark(
                                k->im, REMARK_NOT_IMPORTED, script.location, nullptr,
                                "the notify scripts of %.100s in this file are not imported, because they "
                                "differ from those of the first node; haven uses the first node's scripts on "
                                "all nodes",
                                g->name);
        }
        if (!first.location.file)
                return;
        if (lacks)
                import_add_remark(
                        k->im, REMARK_CHANGED, first.location, nullptr,
                        "only some nodes have notify scripts for %.100s, but haven runs them on all nodes of the group; "
                        "install the scripts on every node, or remove the group's 'notify' setting",
                        g->name);
        if (!has_resources(g)) {
                add_notify_resource(k, g, &first);
                return;
        }
        /* The notify scripts receive the VRRP priority as an argument, so the priorities must be written to
         * the group's `preference` setting. */
        g->needs_preference = true;
        if (first.single_command)
                import_set_value(k->im, g->item, "notify", "%s", first.single_command);
        else
                import_set_value(k->im, g->item, "notify", "/bin/sh -c %s notify",
                                 import_shell_quote(k->im, first.text.text));
}

void ka_convert_routes_and_notify(struct keepalived_importer *k)
{
        for (const struct ka_instance *i = k->instance; i; i = i->next)
                convert_routes(k, i);
        for (struct ka_group *g = k->group; g; g = g->next)
                convert_notify_scripts(k, g);
}
