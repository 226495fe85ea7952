/* Decides which programs are examined, and takes their inventory step by step. */
#include "monitor/inspect/inventory/inventory.h"

#include "base/array.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <stdlib.h>

struct program_list {
        struct inspection *in;
        json_t *memory; /* That of the previous run, which can still have programs that were removed. */
        struct program *item;
        size_t count;
};

/* Otherwise it is a database, or a unit such as a timer. */
static bool has_own_processes(const struct program *p)
{
        return json_array_size(p->argv) > 0 || p->is_state_only;
}

static void add_program(struct program_list *list, const json_t *group, const json_t *settings,
                        bool is_state_only)
{
        struct program *p = ARRAY_APPEND(list->item, list->count);

        if (!p)
                abort();
        *p = (struct program){.group = group, .settings = settings, .is_state_only = is_state_only};
        program_load(p);
        const char *key = PATH_FORMAT("%s %s", json_get_string(group, "name"), p->object);
        p->memory = inspect_ensure_object(list->memory, key);
        json_object_set(inspect_ensure_object(list->in->memory, "programs"), key, p->memory);
        if (has_own_processes(p)) {
                inventory_read_processes(p);
                inventory_find_packages(list->in, p);
                p->embedded_paths = inventory_list_embedded_paths(list->in, p);
        }
        /* Any program of the group might read the paths of `same`, which come last. */
        for (const struct program *other = list->item; json_object_get(settings, "files") && other < p;
             other++)
                if (other->group == group)
                        json_object_update(p->accounts, other->accounts);
        inspect_files(list->in, p);
}

static void add_members(struct program_list *list, const char *member, bool is_state_only)
{
        const json_t *groups = json_object_get(list->in->request, "groups");

        for (size_t g = 0; g < json_array_size(groups); g++) {
                const json_t *group = json_array_get(groups, g), *programs = json_object_get(group, member);
                for (size_t i = 0; i < json_array_size(programs); i++)
                        add_program(list, group, json_array_get(programs, i), is_state_only);
        }
}

static bool has_unit(const struct program_list *list, const char *unit)
{
        for (const struct program *p = list->item; p < list->item + list->count; p++)
                if (inspect_list_contains(json_object_get(p->unit, "Names"), unit) ||
                    inspect_list_contains(json_object_get(p->unit, "ConsistsOf"), unit))
                        return true;
        return false;
}

/* A mail relay, a resolver and the directory of users serve the machine, whichever groups run there. */
static bool serves_the_machine(const char *endpoint)
{
        return TEXT_IS_ONE_OF(endpoint, "port 25", "port 587", "port 53") || strstr(endpoint, "/sss/") ||
               strstr(endpoint, "/winbindd") || strstr(endpoint, "/nslcd/");
}

/* A program's data can be in a server that the user has forgotten to declare. `kept` holds the new settings. */
static void add_used_units(struct program_list *list, size_t user, json_t *kept)
{
        const struct program p = list->item[user]; /* The list can move. */
        const char *unit;
        json_t *endpoint;

        json_object_foreach (p.units, unit, endpoint) {
                if (has_unit(list, unit) || serves_the_machine(json_string_value(endpoint)))
                        continue;
                json_t *settings = json_pack("{s:s+++, s:s, s:s}", "object", unit, " (used by ", p.object,
                                             ")", "unit", unit, "used_by", p.object);
                if (json_array_append_new(kept, settings) == 0)
                        add_program(list, p.group, settings, true);
        }
}

struct program *inventory_take(struct inspection *in, size_t *ret_count)
{
        json_auto_t *memory = json_incref(inspect_ensure_object(in->memory, "programs")),
                    *kept = json_array();
        struct program_list list = {.in = in, .memory = memory};

        json_object_del(in->memory, "programs");
        inventory_read_places(in);
        in->hosts = inspect_read_hosts(in);
        add_members(&list, "programs", false);
        *ret_count = list.count;
        add_members(&list, "agents", true);
        if (list.count == 0)
                return nullptr;
        inventory_find_units(in, list.item, list.count);
        for (size_t i = 0, declared = list.count; i < declared; i++)
                add_used_units(&list, i, kept);
        json_t *writable = inventory_search(in, list.item, list.count);
        for (size_t i = 0; i < list.count; i++)
                if (has_own_processes(&list.item[i]))
                        inventory_find_directories(in, &list.item[i], writable);
        inventory_report_state(in, list.item, list.count);
        while (list.count > *ret_count)
                program_free(&list.item[--list.count]);
        return list.item;
}

void inventory_free(struct inspection *in, struct program *programs, size_t count)
{
        while (count > 0)
                program_free(&programs[--count]);
        free(programs);
        json_decref(in->replicated);
        json_decref(in->foreign);
        json_decref(in->hosts);
}
