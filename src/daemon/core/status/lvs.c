/* Reports the state of this node's directors (load balancers) for `haven lvs`. */
#include "daemon/core/core.h"

#include "api/view_json.h"
#include "director/director.h"

#include <string.h>

static void set_json_string(json_t *object, const char *name, const char *text)
{
        json_object_set_new(object, name, view_json_string(text));
}

static void set_json_number(json_t *object, const char *name, uint64_t number)
{
        json_object_set_new(object, name, json_integer((json_int_t)number));
}

static json_t *add_json_array(json_t *object, const char *name)
{
        json_t *array = json_array();

        json_object_set_new(object, name, array);
        return array;
}

/* Returns the traffic counters as a JSON object. If `bytes` is false, packet and byte counts are omitted; the
 * nftables backend counts only connections. */
static json_t *traffic_json(const struct traffic_counters *t, bool bytes)
{
        json_t *json = json_object();

        set_json_number(json, "connections", t->connections);
        set_json_number(json, "connections_s", t->connections_s);
        if (!bytes)
                return json;
        set_json_number(json, "packets_in", t->packets_in);
        set_json_number(json, "packets_out", t->packets_out);
        set_json_number(json, "bytes_in", t->bytes_in);
        set_json_number(json, "bytes_out", t->bytes_out);
        set_json_number(json, "bytes_in_s", t->bytes_in_s);
        set_json_number(json, "bytes_out_s", t->bytes_out_s);
        return json;
}

/* Describes a real server as a JSON object. `wanted` is its desired state. `actual` is its entry in the
 * kernel's table, or NULL if it has none. */
static json_t *server_json(const struct real_server *wanted, const struct real_server *actual, bool bytes)
{
        char text[SERVER_TEXT_SIZE];
        json_t *json = json_object();

        set_json_string(json, "address", lb_endpoint_format(&wanted->ip, wanted->port, text));
        set_json_string(json, "forward", lb_forward_method_name(wanted->forward));
        set_json_number(json, "weight_wanted", wanted->weight);
        if (!actual)
                return json;
        set_json_number(json, "weight", actual->weight);
        set_json_number(json, "active", actual->active);
        set_json_number(json, "inactive", actual->inactive);
        set_json_number(json, "persistent", actual->persistent);
        json_object_set_new(json, "traffic", traffic_json(&actual->traffic, bytes));
        return json;
}

static void add_check_results(const struct director *d, const struct plan_server *s, json_t *to)
{
        json_t *array = add_json_array(to, "checks");
        char text[REASON_TEXT_SIZE];
        struct check_result result;

        for (size_t i = 0; i < s->check_count; i++) {
                json_t *json = json_object();
                json_array_append_new(array, json);
                set_json_string(json, "name", director_get_plan(d)->check[s->check[i]].check.name);
                bool known = director_get_check_result(d, s->check[i], &result, text);
                set_json_string(json, "state", check_state_name(known ? result.state : CHECK_STATE_UNKNOWN));
                set_json_string(json, "text", known ? text : "");
        }
}

/* Describes one configured real server: its desired state, its state in the kernel, and its check results. */
static json_t *configured_server_json(const struct director *d, size_t service, size_t server,
                                      const struct virtual_service *wanted,
                                      const struct virtual_service *actual)
{
        const struct plan_server *s = &director_get_plan(d)->service[service].server[server];
        const struct real_server *is_wanted = lb_service_find_server(wanted, &s->real.ip, s->real.port);
        const struct real_server *is =
                actual ? lb_service_find_server(actual, &s->real.ip, s->real.port) : nullptr;
        const struct real_server *to_be = is_wanted ? is_wanted : &s->real;
        json_t *json = server_json(to_be, is, director_counts_bytes(d));

        if (!is_wanted)
                /* The server is meant to be absent from the kernel's table, so it has no desired weight. */
                json_object_del(json, "weight_wanted");
        set_json_string(json, "state",
                        farm_server_state_name(farm_server_state(director_get_farm(d), service, server)));
        add_check_results(d, s, json);
        return json;
}

static json_t *service_json(const struct director *d, size_t i, const struct lb_table *actual)
{
        const struct plan_service *p = &director_get_plan(d)->service[i];
        const struct virtual_service *is = lb_table_find_service(actual, &p->service.key);
        const struct farm *farm = director_get_farm(d);
        struct virtual_service wanted;
        char text[SERVICE_KEY_TEXT_SIZE];
        json_t *json = json_object(), *servers = add_json_array(json, "servers");

        set_json_string(json, "service", lb_service_key_format(&p->service.key, text));
        set_json_string(json, "scheduler", p->service.scheduler);
        set_json_number(json, "persistence_s", p->service.persistence_s);
        set_json_string(json, "state", farm_is_service_up(farm, i) ? "up" : "down");
        set_json_number(json, "working", farm_count_usable_servers(farm, i));
        set_json_number(json, "quorum", p->quorum);
        json_object_set_new(json, "in_kernel", json_boolean(is));
        if (director_has_standby_table(d))
                set_json_string(json, "standing", standby_scope_name(director_standby_scope(d, i)));
        if (is)
                json_object_set_new(json, "traffic", traffic_json(&is->traffic, director_counts_bytes(d)));
        if (director_build_service(d, i, instant_now(), &wanted) < 0)
                return json;
        for (size_t j = 0; j < p->server_count; j++)
                json_array_append_new(servers, configured_server_json(d, i, j, &wanted, is));
        if (p->has_fallback) {
                const struct real_server *f = &p->fallback;
                const struct real_server *on = is ? lb_service_find_server(is, &f->ip, f->port) : nullptr;
                json_t *fallback = server_json(f, on, director_counts_bytes(d));
                set_json_string(fallback, "state", farm_is_service_up(farm, i) ? "waiting" : "serving");
                json_object_set_new(json, "fallback", fallback);
        }
        lb_service_free_servers(&wanted);
        return json;
}

static json_t *director_json(const struct config_group *g, struct director *d)
{
        struct lb_table actual = {0};
        size_t foreign = 0;
        span age;
        json_t *json = json_object(), *files = add_json_array(json, "files"),
               *services = add_json_array(json, "services");
        int error = director_read_table(d, &actual, &foreign, &age);

        set_json_string(json, "group", g->name);
        set_json_string(json, "name", director_name(d));
        set_json_string(json, "state", director_is_active(d) ? "active" : "standby");
        json_object_set_new(json, "ready", json_boolean(director_has_standby_table(d)));
        set_json_string(json, "trouble", error ? strerror(-error) : director_error_text(d));
        set_json_string(json, "backend", director_backend_name(d));
        set_json_number(json, "foreign", foreign);
        set_json_number(json, "read_ms_ago", (uint64_t)span_to_ms(age));
        for (size_t i = 0; i < director_get_plan(d)->file_count; i++)
                json_array_append_new(files, view_json_string(director_get_plan(d)->file[i].path));
        for (size_t i = 0; i < director_get_plan(d)->service_count; i++)
                json_array_append_new(services, service_json(d, i, &actual));
        lb_table_free(&actual);
        return json;
}

json_t *core_lvs_to_json(void *user)
{
        struct core *core = user;
        json_t *json = json_object(), *directors = add_json_array(json, "directors");
        struct director *d;

        set_json_string(json, "node", core->config->node[core->self].name);
        for (size_t g = 0; g < core->config->group_count; g++)
                for (size_t i = 0; (d = engine_get_director(core->engine, (int)g, i)); i++)
                        json_array_append_new(directors, director_json(&core->config->group[g], d));
        return json;
}
