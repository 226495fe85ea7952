/* Writes a proposal as haven.conf, with a reason beside each line. */
#include "tools/cli/setup/proposal.h"

#include "base/cleanup.h"
#include "base/json.h"
#include "base/path.h"
#include "base/system/memory_file.h"
#include "base/text.h"
#include "config/schema/schema.h"
#include "tools/cli/tools.h"

#include <stdarg.h>

#define REASON_COLUMN 56
#define QUOTED(text)  quote((char[PATH_MAX]){0}, text)

static const char *quote(char word[static PATH_MAX], const char *text)
{
        auto_free char *quoted = nullptr;
        size_t size;
        FILE *to = memory_stream_open(&quoted, &size);

        config_print_quoted(text, to);
        fclose(to);
        text_copy(word, PATH_MAX, quoted);
        return word;
}

__attribute__((format(printf, 3, 4))) static void write_line(FILE *to, const char *reason, const char *format,
                                                             ...)
{
        va_list args;

        va_start(args, format);
        int n = vfprintf(to, format, args);
        va_end(args);
        fprintf(to, "%*s# %s\n", n + 2 < REASON_COLUMN ? REASON_COLUMN - n : 2, "", reason);
}

static const char *or_placeholder(const char *address, const char *placeholder)
{
        return address[0] ? address : placeholder;
}

static bool keeps_address(const struct proposal *p)
{
        return strcmp(p->network.virtual, p->network.present) == 0;
}

static void write_cluster(const struct proposal *p, FILE *to)
{
        const struct proposed_network *n = &p->network;

        fprintf(to, "cluster %s { }\n\n", p->name);
        write_line(to, keeps_address(p) ? "this server, with an address that does not move" : "this server",
                   "node %s { address = {%s} }", p->self, or_placeholder(n->own, "OWN-ADDRESS"));
        write_line(to, "the second server", "node %s { address = {%s} }", p->peer,
                   or_placeholder(n->peer, "NODE-ADDRESS"));
        if (p->has_witness)
                write_line(to, "the third vote, which prevents split brain",
                           "arbiter witness { address = {%s} }",
                           or_placeholder(n->witness, "WITNESS-ADDRESS"));
        else
                write_line(to, "a node that reaches the gateway may serve", "arbiter ping { target = {%s} }",
                           n->gateway);
}

static void write_paths(const json_t *paths, const char *indent, FILE *to)
{
        SET_FOREACH (paths, path)
                write_line(to, json_get_string(paths, path), "%s%s,", indent, QUOTED(path));
}

static void begin_group(const struct proposal *p, const char *name, FILE *to)
{
        fprintf(to, "\ngroup %s {\n", name);
        write_line(to, "in order of preference", "    nodes    = {%s, %s}", p->self, p->peer);
        write_line(to, "a return would interrupt the clients again", "    failback = manual");
}

static void write_database(const struct proposal *p, const char *unit, FILE *to)
{
        const json_t *database = json_object_get(p->databases, unit);

        write_line(to, PATH_FORMAT("%s, with a synchronous replica", proposal_short_name(unit)),
                   "    %s main { data = %s%s }", json_get_string(database, "type"),
                   QUOTED(json_get_string(database, "data")),
                   json_get_bool(database, "is_local") ? "  local = yes" : "");
}

/* A group has one database or volume. Each further database gets a group, whose name is added to `names`. */
static void write_database_groups(const struct proposal *p, const char *main_unit, json_t *names, FILE *to)
{
        SET_FOREACH (p->databases, unit) {
                if (unit == main_unit)
                        continue;
                size_t earlier = json_object_size(names);
                const char *name =
                        PATH_FORMAT("%s-db%s", p->name, earlier ? PATH_FORMAT("%zu", earlier + 1) : "");
                set_add(names, name);
                begin_group(p, name, to);
                write_line(to, "runs on the node of the application", "    with     = {%s}", p->name);
                write_database(p, unit, to);
                fputs("}\n", to);
        }
}

static void write_address(const struct proposal *p, FILE *to)
{
        const struct proposed_network *n = &p->network;

        if (keeps_address(p))
                write_line(to, "the present address, for clients and for outgoing connections",
                           "    address %s/%d { source = yes }", n->virtual, n->prefix);
        else
                write_line(to, "the new address for the clients", "    address %s/%d { }",
                           or_placeholder(n->virtual, "ADDRESS"), n->prefix);
}

static json_t *list_data_of_projects(const struct proposal *p)
{
        json_t *data = json_object();

        SET_FOREACH (p->projects, name)
                json_object_update(data, json_object_get(json_object_get(p->projects, name), "data"));
        return data;
}

/* Without `paths`, a volume follows the changes of the compose files. */
static bool has_volume_of_projects(const struct proposal *p)
{
        json_auto_t *data = list_data_of_projects(p);

        SET_FOREACH (p->volume, path)
                if (!json_object_get(data, path))
                        return false;
        return json_object_size(data) > 0 && json_object_size(data) == json_object_size(p->volume);
}

/* With `owners = name`, the accounts of the second server can keep their IDs. A container knows only numbers. */
static void write_mirrors(const struct proposal *p, FILE *to)
{
        json_auto_t *of_projects = list_data_of_projects(p);

        SET_FOREACH (p->mirrors, path)
                write_line(to, json_get_string(p->mirrors, path), "    mirror %s { %s}", QUOTED(path),
                           json_object_get(of_projects, path) ? "" : "owners = name ");
}

static void write_project(const struct proposal *p, const char *name, FILE *to)
{
        char list[PATH_MAX] = "";
        json_t *file;
        size_t i, n = 0;

        json_array_foreach (json_object_get(json_object_get(p->projects, name), "files"), i, file) {
                n += text_format(list + n, sizeof(list) - n, "%s%s", i ? ", " : "",
                                 QUOTED(json_string_value(file)));
        }
        write_line(to, "has running containers", "    compose %s { file = {%s} }", name, list);
}

static void write_service(const struct proposal *p, const char *unit, FILE *to)
{
        const char *reason = json_get_string(p->services, unit), *name = QUOTED(proposal_short_name(unit));
        span timeout = proposal_choose_start_timeout(json_object_get(p->units, unit));
        char text[SPAN_TEXT_SIZE];

        if (timeout.us == 0)
                write_line(to, reason, "    service %s { }", name);
        else
                write_line(to, PATH_FORMAT("%s, and can be slow to start", reason),
                           "    service %s { start-timeout = %s }", name, span_format(timeout, text));
}

static void write_resources(const struct proposal *p, FILE *to)
{
        if (has_volume_of_projects(p)) {
                write_line(to, "all that the containers write, replicated synchronously", "    volume %s { }",
                           p->name);
        } else if (json_object_size(p->volume) > 0) {
                write_line(to, "replicates synchronously, without a spare disk", "    volume %s { paths = {",
                           p->name);
                write_paths(p->volume, "        ", to);
                fputs("    } }\n", to);
        }
        write_address(p, to);
        write_mirrors(p, to);
        SET_FOREACH (p->projects, name)
                write_project(p, name, to);
        SET_FOREACH (p->services, unit)
                write_service(p, unit, to);
        SET_FOREACH (p->timers, unit)
                write_line(to, json_get_string(p->timers, unit), "    service %s { optional = yes }",
                           QUOTED(unit));
        SET_FOREACH (p->checks, section)
                write_line(to, json_get_string(p->checks, section), "    %s", section);
}

static void write_groups(const struct proposal *p, FILE *to)
{
        const char *database = json_object_size(p->volume) > 0
                                       ? nullptr
                                       : json_object_iter_key(json_object_iter(p->databases));
        json_auto_t *earlier = json_object();

        write_database_groups(p, database, earlier, to);
        begin_group(p, p->name, to);
        if (json_object_size(earlier) > 0) {
                const char *separator = "    after    = {";
                SET_FOREACH (earlier, name) {
                        fprintf(to, "%s%s", separator, name);
                        separator = ", ";
                }
                fputs("}\n", to);
        }
        if (json_object_size(p->same) > 0) {
                write_line(to, "must be equal on both nodes; see 'haven copy'", "    same     = {");
                write_paths(p->same, "        ", to);
                fputs("    }\n", to);
        }
        fputc('\n', to);
        if (database)
                write_database(p, database, to);
        write_resources(p, to);
        fputs("}\n", to);
}

static void write_remarks(const char *heading, const json_t *sentences, FILE *to)
{
        if (json_object_size(sentences) > 0)
                fprintf(to, "\n# %s\n", heading);
        SET_FOREACH (sentences, sentence)
                fprintf(to, "# - %s\n", sentence);
}

void proposal_write(const struct proposal *p, FILE *to)
{
        write_cluster(p, to);
        write_groups(p, to);
        if (p->recipient) {
                fputc('\n', to);
                write_line(to, "reports failures and recoveries", "alert mail { to = {%s}  server = %s }",
                           QUOTED(p->recipient), QUOTED(p->mail_server));
        }
        write_remarks("A power cut can lose:", p->losses, to);
        write_remarks(
                PATH_FORMAT(
                        "These cron jobs would run on both nodes. Put 'haven run %s --' before each command:",
                        p->name),
                p->cron_jobs, to);
        write_remarks("Please verify:", p->doubts, to);
}
