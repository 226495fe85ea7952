/* Schedules haven-inspect, and turns its findings into problems. A finding counts once two consecutive runs
 * have it. */
#include "daemon/core/problems/inspection.h"

#include "api/view_json.h"
#include "base/child/child.h"
#include "base/child/environment.h"
#include "base/cleanup.h"
#include "base/path.h"
#include "base/problem/readiness.h"
#include "base/problem/types.h"
#include "base/redact.h"
#include "base/system/libsystemd.h"
#include "base/system/memory_file.h"
#include "base/text.h"
#include "cluster/consensus/old_peers.h"
#include "config/node_overrides.h"
#include "config/resource_type.h"
#include "daemon/core/problems/clients.h"
#include "daemon/core/problems/missing_files.h"
#include "daemon/core/problems/problems.h"
#include "monitor/inspect/request.h"
#include "resource/engine/exec/cgroup.h"
#include "resource/engine/prerequisites.h"
#include "resource/types/compose/compose.h"
#include "resource/types/compose/settings.h"
#include "resource/types/volume/settings.h"

#include <errno.h>
#include <signal.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define INTERVAL             span_s(20)
#define INTERVAL_MAX         span_s(600)
#define CPU_SHARE            100       /* The interval is at least this multiple of the CPU time of a run. */
#define REPEAT_DELAY         span_s(3) /* after a new finding, or a change in the cluster */
#define RUN_TIMEOUT          span_s(120)
#define LISTED_MAX           5 /* problems with the same code */
#define CLOCK_DIFFERENCE_MAX span_s(10)

struct inspector {
        struct transfer *descriptions;
        char *description; /* as last published */
        json_t *reply;     /* of the last run; each finding has the additional member "repeated" */
        json_t *memory;    /* that member of the last reply; it outlasts a failed run */
        json_t *history;   /* belongs to clients.c */
        struct readiness_check readiness;
        struct child *child;
        int reply_fd;
        uint32_t situation; /* digest of the groups' owners and the online nodes; a change causes a run */
        instant repeat_at;
        span clock_offset[NODES_MAX];
};

/* Builds the request for haven-inspect. monitor/inspect/inspect.h describes its members. */

#define DESCRIPTION_MAX_AGE span_s(60)

int core_group_running_node(const struct core *core, int group, instant now)
{
        const struct config_group *g = &core->config->group[group];
        const struct assignment *a = core_assignment(core, group);
        struct state_reason reason;

        return !g->everywhere && a && a->owner != NODE_NONE &&
                               cluster_group_status(core->cluster, (uint8_t)group, now, &reason) ==
                                       GROUP_STARTED
                       ? a->owner
                       : -1;
}

static bool is_member(const struct config_group *g, int node)
{
        return !g->everywhere && core_group_has_node(g, node);
}

bool core_is_standby_for(const struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];

        return is_member(g, core->self) && !cluster_holds_group(core->cluster, g->id);
}

static json_t *last_stop_to_json(const struct core *core, int group, const struct config_resource *r)
{
        size_t index = (size_t)(r - core->config->group[group].resource);

        if (index >= engine_resource_count(core->engine, group))
                return nullptr;
        struct engine_resource_view view = engine_get_resource_view(core->engine, group, index);
        /* A program that is being restarted, as for a volume, has not opened its journal yet. */
        if (core_group_running_node(core, group, instant_now()) == core->self &&
            strcmp(view.state, "started") != 0)
                return nullptr;
        return view.stop_ended_us && strcmp(view.name, r->name) == 0
                       ? json_pack("{s:I, s:I}", "began_us", (json_int_t)view.stop_began_us, "ended_us",
                                   (json_int_t)view.stop_ended_us)
                       : nullptr;
}

/* Returns NULL unless the resource is a program. */
static json_t *program_to_json(const struct core *core, const struct config_group *g,
                               const struct config_resource *r)
{
        const char *root = core->inherited.shared->cgroup_root;
        json_t *program = inspect_request_program(r);
        char cgroup[CGROUP_PATH_SIZE];

        if (!program || resource_kind_is_database(r->kind))
                return program;
        if (r->kind == RESOURCE_PROCESS && root[0]) {
                resource_cgroup_path(root, g->name, r->name, cgroup);
                json_object_set_new(program, "cgroup", json_string(cgroup));
        }
        json_object_set_new(program, "stop", last_stop_to_json(core, (int)(g - core->config->group), r));
        return program;
}

static json_t *programs_to_json(const struct core *core, const struct config_group *g)
{
        /* What the groups before this one do is not examined. */
        bool after_mount = g->after && g->after[0], after_program = after_mount;
        json_t *programs = json_array();
        char path[PATH_MAX];

        for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++) {
                json_t *program = program_to_json(core, g, r);
                if (program) {
                        json_object_set_new(program, "optional", json_boolean(r->optional));
                        json_object_set_new(program, "after_mount", json_boolean(after_mount));
                        json_object_set_new(program, "after_program", json_boolean(after_program));
                        json_array_append_new(programs, program);
                }
                after_mount |= r->kind == RESOURCE_SCRIPT || r->kind == RESOURCE_VOLUME ||
                               r->kind == RESOURCE_OCF ||
                               (r->kind != RESOURCE_MIRROR && resource_provides_directory(r, path));
                after_program |= resource_type_of(r)->runs_user_program;
        }
        if (g->same)
                json_array_append_new(programs,
                                      json_pack("{s:s, s:o, s:b, s:b}", "object", "a file in 'same'", "files",
                                                inspect_request_strings(g->same), "after_mount", after_mount,
                                                "after_program", true));
        return programs;
}

/* A promotable agent replicates its data itself. */
static json_t *agents_to_json(const struct core *core, const struct config_group *g)
{
        const char *root = core->inherited.shared->cgroup_root;
        json_t *agents = json_array();
        char cgroup[CGROUP_PATH_SIZE];

        for (const struct config_resource *r = g->resource; root[0] && r < g->resource + g->resource_count;
             r++) {
                if (r->stopped ||
                    !(r->kind == RESOURCE_SCRIPT || (r->kind == RESOURCE_OCF && !r->ocf.promotable)))
                        continue;
                resource_cgroup_path(root, g->name, r->name, cgroup);
                json_array_append_new(agents,
                                      json_pack("{s:s++, s:s}", "object", config_resource_type_name(r->kind),
                                                " ", r->name, "cgroup", cgroup));
        }
        return agents;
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

/* Returns NULL if the group has no such paths. */
static json_t *same_paths_to_json(const struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        json_t *same = g->same                       ? inspect_request_strings(g->same)
                       : config_group_has_compose(g) ? json_array()
                                                     : nullptr;

        compose_add_same_paths(core->engine, group, same);
        return same;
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
        json_t *request = json_pack("{s:s, s:s, s:b, s:o, s:o, s:s, s:b, s:o, s:o*}", "name", g->name,
                                    "owner", owner < 0 ? "" : c->node[owner].name, "is_standby",
                                    core_is_standby_for(core, group), "nodes", nodes, "apart", apart, "ipv6",
                                    find_ipv6_interface(g), "has_scripts", has_scripts(g), "programs",
                                    programs_to_json(core, g), "same", same_paths_to_json(core, group));
        json_object_set_new(request, "agents", agents_to_json(core, g));
        if (g->same) /* The paths that a project implies are left out, because they can be optional. */
                json_object_set_new(request, "listed_same", inspect_request_strings(g->same));
        core_clients_extend_request(core, group, core->inspector->history, request);
        return request;
}

/* Returns the node's address on the network of a virtual IP, where clients would reach it, or else its first
 * address. Returns NULL if the node has no address that can be used without an interface. */
static json_t *node_address_to_json(const struct config *c, int node)
{
        const struct config_node *n = &c->node[node];
        const struct ip *found = n->address_count > 0 ? &n->address[0] : nullptr;
        char text[IP_TEXT_SIZE];

        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        for (size_t i = 0; r->kind == RESOURCE_ADDRESS && i < n->address_count; i++)
                                if (ip_same_network(&n->address[i], &r->address.ip, r->address.prefix))
                                        found = &n->address[i];
        return found && !ip_is_link_local(found) ? json_string(ip_format(found, text)) : nullptr;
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
                shares |= (!g->everywhere || g->same) && core_group_has_node(g, node) &&
                          core_group_has_node(g, core->self);
                runs_scripts |= has_scripts(g) && core_group_running_node(core, (int)i, now) == node;
        }
        return shares ? json_pack("{s:o*, s:o, s:o*, s:b}", "address", node_address_to_json(c, node), "links",
                                  append_link_addresses(json_array(), c, node), "description",
                                  description ? json_string((const char *)description) : nullptr,
                                  "has_scripts", runs_scripts)
                      : nullptr;
}

static void add_addresses(json_t *request, const struct config *c)
{
        json_t *addresses = json_object(), *links = json_array(), *virtual = json_array();
        char text[IP_TEXT_SIZE];

        for (int i = 0; i < (int)c->node_count; i++)
                if (c->node[i].name[0])
                        append_link_addresses(links, c, i);
        for (size_t i = 0; i < json_array_size(links); i++)
                json_object_set_new(addresses, json_string_value(json_array_get(links, i)), json_true());
        json_decref(links);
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
        char digest[24], copy[PATH_SIZE];

        text_format(digest, sizeof(digest), "%llx", (unsigned long long)core->config->digest);
        json_t *boot = json_pack("{s:o, s:s, s:i}", "config", view_json_string(core->options.config),
                                 "digest", digest, "havend", (int)getppid());
        if (!core->rollback_config && access(CORE_RUN_PATH(core, PATH_APPLY_DEADLINE), F_OK) == -1 &&
            path_join(core->options.state_dir, PATH_LAST_CONFIG, copy) == 0) {
                json_object_set_new(boot, "running", json_string(CORE_RUN_PATH(core, PATH_RUNNING_CONFIG)));
                json_object_set_new(boot, "copy", json_string(copy));
        }
        return boot;
}

/* Returns the request for haven-inspect. `descriptions` has those of the other nodes. */
static json_t *core_build_inspection_request(const struct core *core, const struct transfer *descriptions,
                                             instant now)
{
        const struct config *c = core->config;
        json_t *groups = json_array(), *provided = json_array(), *peers = json_object(),
               *offline = json_object(), *same = json_array();
        char path[PATH_MAX];
        bool runs_cron = false;
        size_t size;

        for (size_t g = 0; g < c->group_count; g++) {
                if (is_member(&c->group[g], core->self))
                        json_array_append_new(groups, group_to_json(core, (int)g, now));
                if ((c->group[g].same || config_group_has_compose(&c->group[g])) &&
                    core_group_has_node(&c->group[g], core->self))
                        json_array_append_new(same, group_to_json(core, (int)g, now));
                for (size_t i = 0; i < c->group[g].resource_count; i++) {
                        const struct config_resource *r = &c->group[g].resource[i];
                        if (resource_provides_directory(r, path))
                                json_array_append_new(provided, json_string(path));
                        for (char *const *held = config_volume_paths(r); *held; held++)
                                json_array_append_new(provided, json_string(*held));
                        runs_cron |= r->kind == RESOURCE_SERVICE &&
                                     text_has_word("cron.service crond.service", r->service.unit);
                }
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
        json_object_set_new(request, "same", same);
        json_object_set_new(request, "runs_cron", json_boolean(runs_cron));
        json_object_set(request, "answers", json_object_get(core->inspector->reply, "answers"));
        json_object_set(request, "memory", core->inspector->memory);
        inspect_request_add_storage(request, c);
        add_addresses(request, c);
        return request;
}

int core_inspection_open(struct core *core)
{
        struct inspector *in = calloc(1, sizeof(*in));

        if (!in)
                return -ENOMEM;
        core->inspector = in;
        in->readiness = (struct readiness_check){.subject = "the node",
                                                 .interval = INTERVAL,
                                                 .retry_interval = INTERVAL,
                                                 .expected_duration = span_s(20)};
        in->repeat_at = INSTANT_NEVER;
        in->history = json_object();
        in->descriptions = transfer_new(randombytes_random());
        return in->descriptions ? 0 : -ENOMEM;
}

void core_inspection_close(struct core *core)
{
        struct inspector *in = core->inspector;

        if (!in)
                return;
        core->inspector = nullptr;
        if (in->child) {
                child_abandon_and_kill(in->child, 0);
                cleanup_close(&in->reply_fd);
        }
        transfer_free(in->descriptions);
        json_decref(in->reply);
        json_decref(in->memory);
        json_decref(in->history);
        free(in->description);
        free(in);
}

/* --- The exchange --- */

static void repeat_soon(struct inspector *in, span delay)
{
        in->repeat_at = instant_min(in->repeat_at, instant_add(instant_now(), delay));
}

void core_inspection_reset_peer(struct core *core, int node)
{
        transfer_reset_peer(core->inspector->descriptions, node);
        core->inspector->clock_offset[node] = SPAN_ZERO;
}

bool core_inspection_write(struct core *core, int node, struct writer *w)
{
        writer_put_u64(w, (uint64_t)instant_wall_clock_us());
        return core->inspector && transfer_write(core->inspector->descriptions, node, instant_now(), w);
}

/* Releases up to 0.6.0 do not name themselves. `links` is from 0.4.0, and the members of a group from 0.5.0, which
 * is thus recognized only while it runs a service. */
static bool describes_old_release(const json_t *description)
{
        const char *release = json_get_string(description, "release"), *name;
        json_t *groups = json_object_get(description, "groups"), *group;

        if (release[0])
                return strverscmp(release, OLDEST_PEER_RELEASE) < 0;
        json_object_foreach (groups, name, group) {
                if (json_object_get(group, "config") ||
                    (json_object_get(group, "packages") && !json_object_get(group, "versions")))
                        return true;
        }
        return json_object_get(description, "links");
}

static void on_peer_described(struct core *core, int node)
{
        size_t size;
        const uint8_t *text = transfer_peer_report(core->inspector->descriptions, node, instant_now(),
                                                   DESCRIPTION_MAX_AGE, &size);
        json_auto_t *description = text ? json_loadb((const char *)text, size, 0, nullptr) : nullptr;

        repeat_soon(core->inspector, span_s(1));
        core_dispatch_event(core, &(struct cluster_event){.type = CLUSTER_EV_PEER_DESCRIBED,
                                                          .node = (uint8_t)node,
                                                          .yes = describes_old_release(description)});
}

void core_inspection_read(struct core *core, int node, struct reader *r)
{
        uint64_t offset = reader_get_u64(r) - (uint64_t)instant_wall_clock_us();

        if (!core->inspector || r->failed)
                return;
        core->inspector->clock_offset[node] = span_us((int64_t)offset);
        if (transfer_read(core->inspector->descriptions, node, instant_now(), r))
                on_peer_described(core, node);
}

static void publish_description(struct inspector *in, const json_t *description)
{
        char *text = json_dumps(description, JSON_COMPACT | JSON_SORT_KEYS), *copy = nullptr;

        if (text && strlen(text) <= TRANSFER_BYTES_MAX &&
            !(in->description && strcmp(in->description, text) == 0))
                copy = strdup(text);
        if (!copy) {
                free(text);
                return;
        }
        transfer_publish(in->descriptions, (uint8_t *)copy, strlen(copy), instant_now());
        free(in->description);
        in->description = text;
}

/* --- Running haven-inspect --- */

/* Returns whether the reply has a finding with this code about the object of `finding`. */
static bool has_finding(const json_t *reply, const char *code, const json_t *finding)
{
        const json_t *list = json_object_get(reply, "findings");

        for (size_t i = 0; i < json_array_size(list); i++) {
                const json_t *other = json_array_get(list, i);
                if (json_has_string(other, "code", code) &&
                    json_has_string(other, "object", json_get_string(finding, "object")) &&
                    json_has_string(other, "group", json_get_string(finding, "group")))
                        return true;
        }
        return false;
}

static void accept_reply(struct inspector *in, json_t *reply)
{
        const json_t *findings = json_object_get(reply, "findings");

        for (size_t i = 0; i < json_array_size(findings); i++) {
                json_t *finding = json_array_get(findings, i);
                bool repeated = json_get_bool(finding, "repeated") ||
                                has_finding(in->reply, json_get_string(finding, "code"), finding);
                json_object_set_new(finding, "repeated", json_boolean(repeated));
                if (!repeated)
                        repeat_soon(in, REPEAT_DELAY);
        }
        json_decref(in->reply);
        in->reply = reply;
        json_decref(in->memory);
        in->memory = json_incref(json_object_get(reply, "memory"));
        in->readiness.interval = span_min(
                span_max(INTERVAL, span_multiply(span_us(json_get_integer(reply, "cpu_us")), CPU_SHARE)),
                INTERVAL_MAX);
        readiness_record_success(&in->readiness, instant_now());
        publish_description(in, json_object_get(reply, "description"));
}

json_t *core_inspection_take_reply(int *fd, int status)
{
        FILE *from = status == 0 && lseek(*fd, 0, SEEK_SET) == 0 ? fdopen(*fd, "r") : nullptr;
        json_t *reply = from ? json_loadf(from, 0, nullptr) : nullptr;

        if (from) {
                fclose(from);
                *fd = -1;
        }
        cleanup_close(fd);
        return reply;
}

static void on_inspection_exit(void *user, int status)
{
        struct core *core = user;
        struct inspector *in = core->inspector;
        json_t *reply = core_inspection_take_reply(&in->reply_fd, status);
        char text[CHILD_STATUS_TEXT_SIZE];

        in->child = nullptr;
        if (reply) {
                core_clients_evaluate(core, in->history, reply);
                accept_reply(in, reply);
                return;
        }
        json_decref(in->reply);
        in->reply = nullptr;
        readiness_record_failure(&in->readiness, instant_now(), &problem_inspection_failed,
                                 "haven-inspect has failed: %s", child_status_format(status, text));
}

int core_inspection_start_helper(struct core *core, const json_t *request,
                                 void (*on_exit)(void *core, int status), struct child **ret_child,
                                 int *ret_reply_fd)
{
        auto_free char *text = json_dumps(request, JSON_COMPACT);
        char program[PATH_SIZE];
        const char *bus = secure_getenv(SYSTEMD_BUS_VARIABLE);
        char variable[PATH_SIZE],
                *environment[] = {CHILD_PATH_VARIABLE, "LC_ALL=C", bus ? variable : nullptr, nullptr};
        int error = text ? path_find_program("haven-inspect", program) : -ENOMEM;

        if (bus)
                text_format(variable, sizeof(variable), "%s=%s", SYSTEMD_BUS_VARIABLE, bus);
        auto_close int input = error ? error : memory_file_create("request", text, strlen(text));
        if (input < 0)
                return input;
        *ret_reply_fd = memfd_create("reply", MFD_CLOEXEC);
        if (*ret_reply_fd == -1)
                return -errno;
        error = child_start(&(struct child_setup){.loop = core->loop,
                                                  .argv = (char *[]){program, nullptr},
                                                  .environment = environment,
                                                  .stdin_fd = input,
                                                  .extra_fd = *ret_reply_fd,
                                                  .on_exit = on_exit,
                                                  .user = core},
                            ret_child);
        if (error)
                cleanup_close(ret_reply_fd);
        return error;
}

static uint32_t compute_situation(const struct core *core, instant now)
{
        uint32_t digest = core_clients_situation(core, now);

        for (int g = 0; g < (int)core->config->group_count; g++)
                digest = digest * 67 + (uint32_t)(core_group_running_node(core, g, now) + 1) * 2 +
                         core_is_standby_for(core, g);
        for (int node = 0; node < (int)core->config->node_count; node++)
                digest = digest * 3 + core_is_online_peer(core, node, now);
        return digest;
}

static void schedule_inspection(struct core *core, const struct problem_sink *to)
{
        struct inspector *in = core->inspector;
        uint32_t situation = compute_situation(core, to->now);

        if (situation != in->situation)
                repeat_soon(in, REPEAT_DELAY);
        in->situation = situation;
        if (in->child && instant_reached(to->now, instant_add(in->readiness.started, RUN_TIMEOUT)))
                child_signal(in->child, SIGKILL);
        if (!in->child && instant_reached(to->now, in->repeat_at))
                in->readiness.recheck_generation = to->recheck_generation - 1;
        if (core->exiting || !readiness_begin_if_due(&in->readiness, to))
                return;
        in->repeat_at = INSTANT_NEVER;
        json_auto_t *request = core_build_inspection_request(core, in->descriptions, to->now);
        int error =
                core_inspection_start_helper(core, request, on_inspection_exit, &in->child, &in->reply_fd);
        if (error)
                readiness_record_failure(&in->readiness, to->now, &problem_inspection_failed,
                                         "cannot run haven-inspect: %s", strerror(-error));
}

/* --- Problems --- */

bool core_inspection_node_answers_ping(const struct core *core, int node)
{
        return json_object_get(json_object_get(core->inspector->reply, "answering"),
                               core->config->node[node].name);
}

const json_t *core_inspection_reply(const struct core *core)
{
        return core->inspector->reply;
}

const char *core_inspection_find_silent_node(const struct core *core, struct mac mac)
{
        const json_t *answering = json_object_get(core->inspector->reply, "answering");
        char text[MAC_TEXT_SIZE];

        for (size_t i = 0; answering && i < core->config->node_count; i++)
                if (json_has_string(answering, core->config->node[i].name, mac_format(mac, text)))
                        return core->config->node[i].name;
        return "";
}

/* Returns whether the finding counts. `listed` is the number of those with the same code that have counted. */
static bool raise_finding(const struct core *core, const struct problem_sink *to,
                          const struct problem_type *type, const json_t *finding, size_t listed)
{
        struct problem_sink about = *to;
        bool repeated = json_get_bool(finding, "repeated"), ranks_last = json_get_bool(finding, "ranks_last");
        char cause[PROBLEM_TEXT_SIZE], remedy[PROBLEM_TEXT_SIZE];

        about.group = json_get_string(finding, "group");
        about.object = json_get_string(finding, "object");
        about.warnings_only = json_get_bool(finding, "optional");
        /* These problems belong to the group, and must not end and begin again with each move. */
        if (type->effect == EFFECT_LOSES_DATA)
                about.node = "";
        int group = about.group[0] ? config_find_group(core->config, about.group) : -1;
        if ((about.group[0] && group < 0) ||
            (problem_type_disqualifies(type) && !core_is_standby_for(core, group)) ||
            (type->severity == SEVERITY_WARNING &&
             problem_is_accepted(to->accepted, type->code, about.object)))
                return false;
        if (listed >= LISTED_MAX && !problem_type_disqualifies(type) && !ranks_last) {
                about.object = PATH_FORMAT("inspection %s", type->code);
                problem_raise(&about, &problem_inspection_incomplete,
                              "only %d problems with the code %s are listed", LISTED_MAX, type->code);
                return true;
        }
        text_copy(cause, sizeof(cause), json_get_string(finding, "cause"));
        struct problem *p = problem_raise(&about, type, "%s", redact_secrets(cause));
        /* The checks of a director run at different times on each node, so that difference must last. */
        p->confirmed = repeated && (p->confirmed || json_get_bool(finding, "is_certain") ||
                                    (ranks_last && type != &problem_director_cut_off));
        /* A move restarts the delay of a comparison. A closed port needs none once it has had an effect. */
        p->confirmed |= type == &problem_port_filtered &&
                        has_finding(core->inspector->reply, problem_group_unreachable.code, finding);
        p->disqualifies |= ranks_last;
        if (ranks_last || json_get_bool(finding, "outage"))
                p->severity =
                        json_get_bool(finding, "outage") ? SEVERITY_SERVICE_DOWN : SEVERITY_REDUNDANCY_LOST;
        if (type == &problem_same_path_differs && group >= 0)
                core_missing_files_explain_problem(core, group, about.object + strlen("path "), p);
        text_copy(remedy, sizeof(remedy), p->remedy);
        if (json_object_get(finding, "remedy"))
                problem_set_remedy(p, "%s", json_get_string(finding, "remedy"));
        else if (type->delay_s == COMPARISON_DELAY_S)
                problem_set_remedy(p,
                                   "%s; if this is intended, add \"%s %s\" to the cluster's 'accept' setting",
                                   remedy, type->code, about.object + strcspn(about.object, " ") + 1);
        return true;
}

static void raise_clock_problems(const struct core *core, const struct problem_sink *to)
{
        struct problem_sink about = *to;
        char object[PROBLEM_OBJECT_SIZE];

        about.node = "";
        about.object = object;
        for (int i = 0; i < (int)core->config->node_count; i++) {
                int64_t seconds = core->inspector->clock_offset[i].us / span_s(1).us;
                const char *other = core->config->node[i].name;
                /* The node that is ahead reports the difference. */
                if (-seconds <= CLOCK_DIFFERENCE_MAX.us / span_s(1).us)
                        continue;
                text_format(object, sizeof(object), "clock of %s and %s", to->node, other);
                problem_raise(&about, &problem_clock_differs,
                              "the clock of %s is about %lld %s ahead of that of %s", to->node,
                              (long long)(-seconds < 120 ? -seconds : (30 - seconds) / 60),
                              -seconds < 120 ? "s" : "min", other);
        }
}

/* Until the first result, a failback does not know whether a group's programs could start. */
static void report_readiness(const struct core *core, const struct problem_sink *to)
{
        const struct readiness_check *readiness = &core->inspector->readiness;
        struct problem_sink about = *to;

        readiness_report(readiness, to);
        for (size_t g = 0; !readiness->has_result && g < core->config->group_count; g++) {
                about.group = core->config->group[g].name;
                if (core_is_standby_for(core, (int)g) &&
                    instant_before(to->now, instant_add(readiness->started, readiness->expected_duration)))
                        readiness_report(readiness, &about);
        }
}

void core_raise_inspection_problems(struct core *core, const struct problem_sink *to)
{
        schedule_inspection(core, to);
        const json_t *findings = json_object_get(core->inspector->reply, "findings");
        for (const struct problem_type *const *type = problem_types; *type; type++)
                for (size_t i = 0, listed = 0;
                     (*type)->helper == PROBLEM_HELPER_INSPECT && i < json_array_size(findings); i++)
                        if (json_has_string(json_array_get(findings, i), "code", (*type)->code))
                                listed += raise_finding(core, to, *type, json_array_get(findings, i), listed);
        report_readiness(core, to);
        raise_clock_problems(core, to);
}
