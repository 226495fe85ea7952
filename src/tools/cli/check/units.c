/* The part of `haven check` that finds the systemd units which would start a resource without haven: its own unit,
 * the sockets, timers and path units that trigger it, and the services that depend on it. */
#include "tools/cli/offline.h"

#include "base/child/environment.h"
#include "base/child/run.h"
#include "base/text.h"
#include "tools/cli/check/obstacles.h"

#include <string.h>

#define OUTPUT_SIZE 65536
#define LIST_SIZE   4096
#define NAMES_MAX   128

struct search {
        const struct config *config;
        const struct config_resource *resource;
        char reported[LIST_SIZE];
};

/* Asks systemd for the units in `names`, a list of names and patterns, which is overwritten. `output` receives a
 * paragraph for each unit, or "" on failure. */
static void show_units(char *names, char output[static OUTPUT_SIZE])
{
        char *argv[NAMES_MAX + 1] = {
                "/usr/bin/env", "systemctl", "show",
                "--property=Id,UnitFileState,SourcePath,ActiveState,TriggeredBy,WantedBy,RequiredBy,BoundBy,UpheldBy,ConsistsOf,ExecStart",
                "--"};
        struct child_run run = {.argv = argv,
                                .env = (char *[]){CHILD_PATH_VARIABLE, "LC_ALL=C", NULL},
                                .limit = span_s(5),
                                .output = output,
                                .size = OUTPUT_SIZE};
        size_t first = 5, n = first;
        char *rest;

        for (char *name = strtok_r(names, " ", &rest); name && n < NAMES_MAX;
             name = strtok_r(NULL, " ", &rest))
                argv[n++] = name;
        if (n == first || child_run(&run) != 0 || run.status != 0)
                output[0] = '\0';
}

static char *next_paragraph(char **rest)
{
        char *start = *rest, *end = start ? strstr(start, "\n\n") : NULL;

        *rest = end ? end + 2 : NULL;
        if (end)
                *end = '\0';
        return start;
}

static void append_word(char list[static LIST_SIZE], const char *word)
{
        size_t n = strlen(list);

        text_format(list + n, LIST_SIZE - n, "%s ", word);
}

static bool is_started_by_haven(const struct config *c, const char *unit)
{
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        if (r->kind == RESOURCE_SERVICE && strcmp(r->service.unit, unit) == 0)
                                return true;
        return false;
}

/* The unit of an init script is "generated", and the script's run levels make targets want it. */
static bool is_enabled(const char *properties)
{
        if (strcmp(cli_get_unit_property(properties, "UnitFileState"), "generated") == 0)
                return strstr(cli_get_unit_property(properties, "SourcePath"), "/init.d/") &&
                       strstr(cli_get_unit_property(properties, "WantedBy"), ".target");
        return strcmp(cli_get_unit_property(properties, "UnitFileState"), "enabled") == 0;
}

enum relation { ITSELF, TRIGGER, DEPENDENT };

static void examine_unit(struct search *s, const char *properties, enum relation relation)
{
        const struct config_resource *r = s->resource;
        bool enabled = is_enabled(properties);
        bool active = strcmp(cli_get_unit_property(properties, "ActiveState"), "active") == 0;
        /* A unit such as postfix.service exists only to start its parts. */
        bool is_whole = r->kind == RESOURCE_SERVICE &&
                        text_has_word(cli_get_unit_property(properties, "ConsistsOf"), r->service.unit);
        const char *unit = cli_get_unit_property(properties, "Id"),
                   *type = config_resource_type_name(r->kind);
        bool competes = enabled || (relation == TRIGGER && active);

        /* A unit that haven starts may start another service of haven, but not a second database server. */
        if (relation != ITSELF && is_started_by_haven(s->config, unit))
                competes = r->kind != RESOURCE_SERVICE;
        if (!competes || text_has_word(s->reported, unit) || strstr(unit, ".target"))
                return;
        append_word(s->reported, unit);
        if (relation == DEPENDENT && !is_whole)
                fprintf(stderr,
                        "on this machine: %s %s: %s has a dependency that would start this resource outside haven; remove it with 'systemctl edit --full %s'%s\n",
                        type, r->name, unit, unit,
                        r->kind == RESOURCE_SERVICE ? ", or disable that unit and add it to the group" : "");
        else
                fprintf(stderr,
                        "on this machine: %s %s: %s is %s in systemd, but only haven may start this resource; run: systemctl disable --now %s\n",
                        type, r->name, unit, enabled ? "enabled" : "active", unit);
}

/* Every start of a unit that has haven's drop-in goes through haven (database/unit/protocol.h). */
static bool has_controlled_unit(const char *units, const struct config_group *g,
                                const struct config_resource *r)
{
        char command[2 * NAME_SIZE + 32];

        text_format(command, sizeof(command), "/haven-unit run %s.%s ", g->name, r->name);
        return strstr(units, command);
}

static void check_resource(const struct config *c, const struct config_group *g,
                           const struct config_resource *r)
{
        static const char *const dependencies[] = {"WantedBy", "RequiredBy", "BoundBy", "UpheldBy"};
        static char output[OUTPUT_SIZE];
        char names[DEPENDENT + 1][LIST_SIZE] = {""};
        struct search s = {.config = c, .resource = r};

        append_word(
                names[ITSELF],
                r->kind == RESOURCE_SERVICE ? r->service.unit
                : r->kind == RESOURCE_POSTGRESQL
                        ? "postgresql.service postgresql@*.service postgresql-[0-9]*.service"
                        : "mariadb.service mysql.service mysqld.service mariadb@*.service mysql@*.service mysqld@*.service");
        if (r->kind == RESOURCE_MARIADB)
                append_word(names[TRIGGER], "mariadb.socket mariadb-extra.socket");
        for (enum relation relation = ITSELF; relation <= DEPENDENT; relation++) {
                show_units(names[relation], output);
                if (relation == ITSELF && has_controlled_unit(output, g, r))
                        return;
                for (char *rest = output, *unit; (unit = next_paragraph(&rest));) {
                        examine_unit(&s, unit, relation);
                        if (relation != ITSELF)
                                continue;
                        append_word(names[TRIGGER], cli_get_unit_property(unit, "TriggeredBy"));
                        for (size_t i = 0; i < ARRAY_SIZE(dependencies); i++)
                                append_word(names[DEPENDENT], cli_get_unit_property(unit, dependencies[i]));
                }
        }
}

void cli_check_competing_units(const struct config *c, int self)
{
        for (const struct config_group *g = c->group; self >= 0 && g < c->group + c->group_count; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        if (memchr(g->node, self, g->node_count) &&
                            (r->kind == RESOURCE_SERVICE || resource_kind_is_database(r->kind)))
                                check_resource(c, g, r);
}
