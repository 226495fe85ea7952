/* Records which units were enabled and running before haven, takes them over, and restores them (former.h). */
#include "tools/cli/teardown/former.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/system/systemd.h"
#include "base/text.h"
#include "config/resource_type.h"
#include "tools/cli/cli.h"
#include "tools/cli/tools.h"

#include <errno.h>
#include <unistd.h>

json_t *former_load(void)
{
        json_error_t error;

        if (access(FORMER_PATH, F_OK) == -1 && errno == ENOENT)
                return json_object();
        json_t *record = json_load_file(FORMER_PATH, 0, &error);
        if (!record)
                cli_fail("cannot read %s: %s; delete that file to continue without it", FORMER_PATH,
                         error.text);
        return record;
}

bool former_save(const json_t *record)
{
        auto_free char *text = json_dumps(record, JSON_INDENT(2));
        int error = directory_create(PATH_STATE_DEFAULT, 0700);

        if (!error)
                error = text ? file_replace(FORMER_PATH, text, strlen(text), 0600) : -ENOMEM;
        if (error)
                cli_fail("cannot write %s: %s", FORMER_PATH, strerror(-error));
        return !error;
}

const char *former_database_unit(const struct config_resource *r)
{
        static char unit[128];
        char version[32], cluster[32];

        if (r->kind != RESOURCE_POSTGRESQL) {
                if (!TEXT_IS_ONE_OF(r->database.config_file, "", "/etc/mysql/my.cnf", "/etc/my.cnf"))
                        return "";
                if (r->kind == RESOURCE_MARIADB)
                        return "mariadb.service";
                return access("/usr/lib/systemd/system/mysqld.service", F_OK) == 0 ? "mysqld.service"
                                                                                   : "mysql.service";
        }
        if (sscanf(r->database.config_file, "/etc/postgresql/%31[0-9]/%31[^/]", version, cluster) == 2 ||
            sscanf(r->database.data, "/var/lib/postgresql/%31[0-9]/%31[^/]", version, cluster) == 2)
                text_format(unit, sizeof(unit), "postgresql@%s-%s.service", version, cluster);
        else if (sscanf(r->database.data, "/var/lib/pgsql/%31[0-9]", version) == 1)
                text_format(unit, sizeof(unit), "postgresql-%s.service", version);
        else
                return text_starts_with(r->database.data, "/var/lib/pgsql/") ? "postgresql.service" : "";
        return unit;
}

static bool is_running(const char *unit)
{
        return systemd_read_activity(unit) != SYSTEMD_INACTIVE;
}

static void add_unit(json_t *units, const char *unit, bool is_trigger, bool as_found)
{
        json_object_set_new(units, unit,
                            json_pack("{s:b, s:b, s:b}", "enabled",
                                      as_found ? systemd_is_enabled(unit) : !is_trigger, "running",
                                      as_found ? is_running(unit) : !is_trigger, "is_trigger", is_trigger));
}

/* A unit such as postgresql.service exists only to start its parts. It must be left alone if one of them stays. */
static bool only_starts(const char *whole, const json_t *units)
{
        json_auto_t *properties = tool_show_unit(whole, "ConsistsOf,ExecStart"), *parts = json_object();

        set_add_words(parts, json_get_string(properties, "ConsistsOf"));
        SET_FOREACH (parts, part)
                if (!json_object_get(units, part) && is_running(part))
                        return false;
        return strstr(json_get_string(properties, "ExecStart"), "/bin/true ");
}

/* Adds the unit under its real name, because systemctl does not enable an alias. */
static void add_resource_unit(json_t *units, json_t *wholes, const char *name, bool as_found)
{
        json_auto_t *properties = tool_show_unit(name, "Id,LoadState,TriggeredBy,PartOf"),
                    *triggers = json_object();

        if (!json_has_string(properties, "LoadState", "loaded"))
                return;
        set_add_words(triggers, json_get_string(properties, "TriggeredBy"));
        SET_FOREACH (triggers, trigger)
                if (!json_object_get(units, trigger))
                        add_unit(units, trigger, true, as_found);
        add_unit(units, json_get_string(properties, "Id"), false, as_found);
        set_add_words(wholes, json_get_string(properties, "PartOf"));
}

json_t *former_list_units(const struct config *c, bool as_found)
{
        json_auto_t *wholes = json_object();
        json_t *units = json_object();

        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        if (r->kind == RESOURCE_SERVICE && (as_found || !r->stopped))
                                add_resource_unit(units, wholes, r->service.unit, as_found);
                        else if (resource_kind_is_database(r->kind) && former_database_unit(r)[0])
                                add_resource_unit(units, wholes, former_database_unit(r), as_found);
        SET_FOREACH (wholes, whole)
                if (!json_object_get(units, whole) && only_starts(whole, units))
                        add_unit(units, whole, false, as_found);
        return units;
}

json_t *former_select_units(const json_t *units, const char *member)
{
        json_t *selected = json_object();

        SET_FOREACH (units, unit)
                if (json_get_bool(json_object_get(units, unit), member))
                        set_add(selected, unit);
        return selected;
}

bool former_record(const struct config *planned)
{
        json_auto_t *record = former_load(), *units = former_list_units(planned, true);

        if (!record)
                return false;
        if (!json_object_get(record, "units"))
                json_object_set_new(record, "is_handing_over", json_true());
        json_object_update(units, json_object_get(record, "units"));
        json_object_set(record, "units", units);
        return former_save(record);
}

bool former_disable_units(void)
{
        json_auto_t *record = former_load(),
                    *enabled = former_select_units(json_object_get(record, "units"), "enabled"),
                    *triggers = former_select_units(json_object_get(record, "units"), "is_trigger");

        return record && tool_run(TOOL_ARGV("systemctl", "disable", "--"), enabled) &&
               tool_run(TOOL_ARGV("systemctl", "stop", "--job-mode=ignore-dependencies", "--"), triggers);
}

bool former_stop_units(void)
{
        json_auto_t *record = former_load();
        const json_t *units = json_object_get(record, "units");

        return record && (!units || tool_run(TOOL_ARGV("systemctl", "stop", "--"), units));
}

bool former_complete_handover(void)
{
        json_auto_t *record = former_load();

        return record && (json_object_del(record, "is_handing_over") != 0 || former_save(record));
}

bool former_restore_units(const json_t *units)
{
        json_auto_t *enabled = former_select_units(units, "enabled"),
                    *running = former_select_units(units, "running");
        bool good = true;

        SET_FOREACH (running, unit) {
                /* systemd refuses to start the socket of a service that is running. */
                if (json_get_bool(json_object_get(units, unit), "is_trigger"))
                        (void)TOOL_TEST("systemctl", "start", "--", unit);
                else
                        good = TOOL_RUN("systemctl", "start", "--", unit) && good;
        }
        return tool_run(TOOL_ARGV("systemctl", "enable", "--"), enabled) && good;
}
