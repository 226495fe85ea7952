/* The part of `haven check` that finds the systemd units which would start a resource without haven: its own unit,
 * the sockets, timers and path units that trigger it, and the services that depend on it. */
#include "tools/cli/offline.h"

#include "base/json.h"
#include "base/system/systemd_units.h"
#include "base/text.h"
#include "tools/cli/tools.h"

#include <string.h>

#define PROPERTIES                                                                                           \
        "Id,UnitFileState,SourcePath,ActiveState,TriggeredBy,WantedBy,RequiredBy,BoundBy,UpheldBy,ConsistsOf,ExecStart"

struct search {
        const struct config *config;
        const struct config_resource *resource;
        json_t *reported;
};

static bool is_started_by_haven(const struct config *c, const char *unit)
{
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        if (r->kind == RESOURCE_SERVICE && strcmp(r->service.unit, unit) == 0)
                                return true;
        return false;
}

/* The unit of an init script is "generated", and the script's run levels make targets want it. */
static bool is_enabled(const json_t *properties)
{
        if (strcmp(json_get_string(properties, "UnitFileState"), "generated") == 0)
                return strstr(json_get_string(properties, "SourcePath"), "/init.d/") &&
                       strstr(json_get_string(properties, "WantedBy"), ".target");
        return strcmp(json_get_string(properties, "UnitFileState"), "enabled") == 0;
}

enum relation { ITSELF, TRIGGER, DEPENDENT };

static void examine_unit(struct search *s, const json_t *properties, enum relation relation)
{
        const struct config_resource *r = s->resource;
        bool enabled = is_enabled(properties);
        bool active = strcmp(json_get_string(properties, "ActiveState"), "active") == 0;
        /* A unit such as postfix.service exists only to start its parts. */
        bool is_whole = r->kind == RESOURCE_SERVICE &&
                        text_has_word(json_get_string(properties, "ConsistsOf"), r->service.unit);
        const char *unit = json_get_string(properties, "Id"), *type = config_resource_type_name(r->kind);
        bool competes = enabled || (relation == TRIGGER && active);

        /* A unit that haven starts may start another service of haven, but not a second database server. */
        if (relation != ITSELF && is_started_by_haven(s->config, unit))
                competes = r->kind != RESOURCE_SERVICE;
        if (!competes || json_object_get(s->reported, unit) || strstr(unit, ".target"))
                return;
        set_add(s->reported, unit);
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
static bool has_controlled_unit(const json_t *units, const struct config_group *g,
                                const struct config_resource *r)
{
        char command[2 * NAME_SIZE + 32];

        text_format(command, sizeof(command), "/haven-unit run %s.%s ", g->name, r->name);
        for (size_t i = 0; i < json_array_size(units); i++)
                if (strstr(json_get_string(json_array_get(units, i), "ExecStart"), command))
                        return true;
        return false;
}

static void check_resource(const struct config *c, const struct config_group *g,
                           const struct config_resource *r)
{
        static const char *const dependencies[] = {"WantedBy", "RequiredBy", "BoundBy", "UpheldBy"};
        json_auto_t *own = json_object(), *triggers = json_object(), *dependents = json_object(),
                    *reported = json_object();
        json_t *const names[] = {[ITSELF] = own, [TRIGGER] = triggers, [DEPENDENT] = dependents};
        struct search s = {.config = c, .resource = r, .reported = reported};

        set_add_words(
                names[ITSELF],
                r->kind == RESOURCE_SERVICE ? r->service.unit
                : r->kind == RESOURCE_POSTGRESQL
                        ? "postgresql.service postgresql@*.service postgresql-[0-9]*.service"
                        : "mariadb.service mysql.service mysqld.service mariadb@*.service mysql@*.service mysqld@*.service");
        if (r->kind == RESOURCE_MARIADB)
                set_add_words(names[TRIGGER], "mariadb.socket mariadb-extra.socket");
        for (enum relation relation = ITSELF; relation <= DEPENDENT; relation++) {
                json_auto_t *units = systemd_read_units((struct systemd_options){.limit = span_s(5)},
                                                        names[relation], PROPERTIES);
                if (relation == ITSELF && has_controlled_unit(units, g, r))
                        return;
                for (size_t u = 0; u < json_array_size(units); u++) {
                        const json_t *unit = json_array_get(units, u);
                        examine_unit(&s, unit, relation);
                        if (relation != ITSELF)
                                continue;
                        set_add_words(names[TRIGGER], json_get_string(unit, "TriggeredBy"));
                        for (size_t i = 0; i < ARRAY_SIZE(dependencies); i++)
                                set_add_words(names[DEPENDENT], json_get_string(unit, dependencies[i]));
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
