/* Builds the request for haven-inspect. monitor/inspect/inspect.h describes its members. */
#include "daemon/core/problems/inspection.h"

#include "api/view_json.h"
#include "base/text.h"
#include "config/node_overrides.h"
#include "config/resource_type.h"
#include "daemon/core/problems/problems.h"
#include "resource/engine/exec/cgroup.h"
#include "resource/engine/prerequisites.h"

#include <unistd.h>

#define DESCRIPTION_MAX_AGE span_s(60)

int core_group_running_node(const struct core *core, int group, instant now)
{
        const struct config_group *g = &core->config->group[group];
        const struct assignment *a = document_find_group_const(cluster_document(core->cluster), g->id);
        struct state_reason reason;

        return !g->everywhere && a && a->owner != NODE_NONE &&
                               cluster_group_status(core->cluster, (uint8_t)group, now, &reason) ==
                                       GROUP_STARTED
                       ? a->owner
                       : -1;
}

static bool is_member(const struct config_group *g, int node)
{
        return !g->everywhere && memchr(g->node, node, g->node_count);
}

bool core_is_standby_for(const struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];

        return is_member(g, core->self) && !cluster_holds_group(core->cluster, g->id);
}

static json_t *strings_to_json(char *const *list)
{
        json_t *array = list ? json_array() : NULL;

        for (; list && *list; list++)
                json_array_append_new(array, view_json_string(*list));
        return array;
}

static json_t *program_to_json(const struct core *core, const struct config_group *g,
                               const struct config_resource *r)
{
        const char *root = core->inherited.shared->cgroup_root;
        char object[PROBLEM_OBJECT_SIZE], cgroup[CGROUP_PATH_SIZE] = "";

        text_format(object, sizeof(object), "%s %s", config_resource_type_name(r->kind), r->name);
        if (r->kind == RESOURCE_SERVICE)
                return json_pack("{s:s, s:s, s:o*}", "object", object, "unit", r->service.unit, "test",
                                 strings_to_json(r->service.test));
        if (resource_kind_is_database(r->kind))
                return json_pack("{s:s, s:o}", "object", object, "data", view_json_string(r->database.data));
        if (root[0])
                resource_cgroup_path(root, g->name, r->name, cgroup);
        return json_pack("{s:s, s:s, s:s, s:o, s:o, s:o*, s:o*}", "object", object, "cgroup", cgroup, "user",
                         r->process.user, "directory", view_json_string(r->process.directory), "argv",
                         strings_to_json(r->process.argv), "environment",
                         strings_to_json(r->process.environment), "test", strings_to_json(r->process.test));
}

static json_t *programs_to_json(const struct core *core, const struct config_group *g)
{
        /* What the groups before this one do is not examined. */
        bool after_mount = g->after && g->after[0], after_program = after_mount;
        json_t *programs = json_array();
        char path[PATH_MAX];

        for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++) {
                if ((r->kind == RESOURCE_SERVICE || r->kind == RESOURCE_PROCESS ||
                     resource_kind_is_database(r->kind)) &&
                    !r->stopped) {
                        json_t *program = program_to_json(core, g, r);
                        json_object_set_new(program, "optional", json_boolean(r->optional));
                        json_object_set_new(program, "after_mount", json_boolean(after_mount));
                        json_object_set_new(program, "after_program", json_boolean(after_program));
                        json_array_append_new(programs, program);
                }
                after_mount |= r->kind == RESOURCE_SCRIPT || r->kind == RESOURCE_OCF ||
                               (r->kind != RESOURCE_MIRROR && resource_provides_directory(r, path));
                after_program |= resource_type_of(r)->runs_user_program;
        }
        return programs;
}

/* Returns the interface of the group's first required IPv6 address, "all" if it is not configured, or "". */
static const char *find_ipv6_interface(const struct config_group *g)
{
        for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                if (r->kind == RESOURCE_ADDRESS && r->address.ip.family == AF_INET6 && !r->optional &&
                    !r->stopped)
                        return r->address.device[0] ? r->address.device : "all";
        return "";
}

/* A script or agent might add routes, rules and mounts, or start servers, while its group runs. */
static bool has_scripts(const struct config_group *g)
{
        bool found = g->notify;

        for (size_t i = 0; i < g->resource_count; i++)
                found |= g->resource[i].kind == RESOURCE_SCRIPT || g->resource[i].kind == RESOURCE_OCF;
        return found;
}

static json_t *group_to_json(const struct core *core, int group, instant now)
{
        const struct config *c = core->config;
        const struct config_group *g = &c->group[group];
        int owner = core_group_running_node(core, group, now);
        json_t *nodes = json_array(), *apart = json_array();

        for (size_t i = 0; i < g->node_count; i++)
                json_array_append_new(nodes, json_string(c->node[g->node[i]].name));
        for (size_t i = 0; i < c->group_count; i++)
                if (core->settings->group[group].apart >> i & 1)
                        json_array_append_new(apart, json_string(c->group[i].name));
        return json_pack("{s:s, s:s, s:b, s:o, s:o, s:s, s:b, s:o}", "name", g->name, "owner",
                         owner < 0 ? "" : c->node[owner].name, "is_standby", core_is_standby_for(core, group),
                         "nodes", nodes, "apart", apart, "ipv6", find_ipv6_interface(g), "has_scripts",
                         has_scripts(g), "programs", programs_to_json(core, g));
}

/* Returns the node's address on the network of a virtual IP, where clients would reach it, or else its first
 * address. Returns NULL if the node has no address that can be used without an interface. */
static json_t *node_address_to_json(const struct config *c, int node)
{
        const struct config_node *n = &c->node[node];
        const struct ip *found = n->address_count > 0 ? &n->address[0] : NULL;
        char text[IP_TEXT_SIZE];

        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        for (size_t i = 0; r->kind == RESOURCE_ADDRESS && i < n->address_count; i++)
                                if (n->address[i].family == r->address.ip.family &&
                                    ip_same_network(&n->address[i], &r->address.ip, r->address.prefix))
                                        found = &n->address[i];
        return found && !ip_is_link_local(found) ? json_string(ip_format(found, text)) : NULL;
}

/* Appends the node's addresses on the heartbeat links. */
static json_t *append_link_addresses(json_t *list, const struct config *c, int node)
{
        char text[IP_TEXT_SIZE];

        for (int link = 0; link < (int)c->link_count; link++) {
                const struct ip *ip = config_link_local_ip(c, link, node);
                if (ip && !ip_is_link_local(ip))
                        json_array_append_new(list, json_string(ip_format(ip, text)));
        }
        return list;
}

/* Returns NULL unless the node shares a group with this one. */
static json_t *peer_to_json(const struct core *core, int node, const uint8_t *description, instant now)
{
        const struct config *c = core->config;
        bool shares = false, runs_scripts = false;

        for (size_t i = 0; i < c->group_count; i++) {
                const struct config_group *g = &c->group[i];
                shares |= is_member(g, node) && is_member(g, core->self);
                runs_scripts |= has_scripts(g) && core_group_running_node(core, (int)i, now) == node;
        }
        return shares ? json_pack("{s:o*, s:o, s:o*, s:b}", "address", node_address_to_json(c, node), "links",
                                  append_link_addresses(json_array(), c, node), "description",
                                  description ? json_string((const char *)description) : NULL, "has_scripts",
                                  runs_scripts)
                      : NULL;
}

static void add_addresses(json_t *request, const struct config *c)
{
        json_t *addresses = json_array(), *virtual = json_array();
        char text[IP_TEXT_SIZE];

        for (int i = 0; i < (int)c->node_count; i++)
                if (c->node[i].name[0])
                        append_link_addresses(addresses, c, i);
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        if (r->kind == RESOURCE_ADDRESS)
                                json_array_append_new(virtual, json_string(ip_format(&r->address.ip, text)));
        json_object_set_new(request, "addresses", addresses);
        json_object_set_new(request, "virtual", virtual);
        json_object_set_new(request, "admin_port",
                            json_integer(c->apply == APPLY_NO ? 0 : config_admin_port(c)));
}

static json_t *boot_to_json(const struct core *core)
{
        char digest[24], running[PATH_SIZE], copy[PATH_SIZE], deadline[PATH_SIZE];

        text_format(digest, sizeof(digest), "%llx", (unsigned long long)core->config->digest);
        json_t *boot = json_pack("{s:o, s:s, s:i}", "config", view_json_string(core->options.config),
                                 "digest", digest, "havend", (int)getppid());
        if (!core->rollback_config && path_join(core->options.run_dir, PATH_APPLY_DEADLINE, deadline) == 0 &&
            access(deadline, F_OK) == -1 &&
            path_join(core->options.run_dir, PATH_RUNNING_CONFIG, running) == 0 &&
            path_join(core->options.state_dir, PATH_LAST_CONFIG, copy) == 0) {
                json_object_set_new(boot, "running", json_string(running));
                json_object_set_new(boot, "copy", json_string(copy));
        }
        return boot;
}

json_t *core_build_inspection_request(const struct core *core, const struct transfer *descriptions,
                                      instant now)
{
        const struct config *c = core->config;
        json_t *groups = json_array(), *provided = json_array(), *peers = json_object(),
               *offline = json_object();
        char path[PATH_MAX];
        size_t size;

        for (size_t g = 0; g < c->group_count; g++) {
                if (is_member(&c->group[g], core->self))
                        json_array_append_new(groups, group_to_json(core, (int)g, now));
                for (size_t i = 0; i < c->group[g].resource_count; i++)
                        if (resource_provides_directory(&c->group[g].resource[i], path))
                                json_array_append_new(provided, json_string(path));
        }
        /* jansson does not add a member whose value is NULL. */
        for (int i = 0; i < (int)c->node_count; i++) {
                if (core_is_online_peer(core, i, now))
                        json_object_set_new(peers, c->node[i].name,
                                            peer_to_json(core, i,
                                                         transfer_peer_report(descriptions, i, now,
                                                                              DESCRIPTION_MAX_AGE, &size),
                                                         now));
                else if (i != core->self && c->node[i].name[0])
                        json_object_set_new(offline, c->node[i].name, node_address_to_json(c, i));
        }
        json_t *request = json_pack("{s:s, s:s, s:o, s:o, s:o, s:o, s:o}", "self", c->node[core->self].name,
                                    "secret", core->data_secret, "boot", boot_to_json(core), "provided",
                                    provided, "offline", offline, "peers", peers, "groups", groups);
        add_addresses(request, c);
        return request;
}
