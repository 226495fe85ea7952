/* The entry point of validation. This file covers timing, resources, groups, the arbiter, fence devices and
 * the web section, and calls the other files in validate/ for the rest. */
#include "config/validate/validate.h"

#include "base/parse.h"
#include "base/text.h"
#include "config/node_overrides.h"
#include "config/parser/syntax_tree.h"
#include "config/resource/mac.h"
#include "config/resource/ocf.h"
#include "config/resource_type.h"
#include "config/same.h"

#include <stdio.h>
#include <string.h>

/* Returns the position of a setting, or of its section if the setting is absent. */
static struct config_location setting_location(const struct config_tree *t, const char *section,
                                               const char *word)
{
        const struct config_entry *e = config_entry_find(t->root, section);
        const struct config_entry *w = e ? config_entry_find(e, word) : nullptr;

        return w ? w->place : e ? e->place : (struct config_location){0};
}

void config_validate_each(struct config_tree *t, const struct config *c, enum resource_type_id kind,
                          resource_validate_fn *validate)
{
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (size_t i = 0; i < g->resource_count; i++)
                        if (g->resource[i].kind == kind)
                                validate(t, c, g, &g->resource[i]);
}

void config_validate_against_earlier(struct config_tree *t, const struct config *c,
                                     const struct config_group *g, const struct config_resource *r,
                                     resource_pair_validate_fn *validate)
{
        for (const struct config_group *og = c->group; og <= g; og++)
                for (size_t i = 0; i < og->resource_count && &og->resource[i] != r; i++)
                        if (og->resource[i].kind == r->kind)
                                validate(t, og, &og->resource[i], g, r);
}

/* Timing. */

static void validate_heartbeat_timing(struct config_tree *t, const struct config *c)
{
        char dead[SPAN_TEXT_SIZE], heartbeat[SPAN_TEXT_SIZE], minimum[SPAN_TEXT_SIZE], better[SPAN_TEXT_SIZE],
                warn[SPAN_TEXT_SIZE];

        span_format(c->dead, dead);
        span_format(c->heartbeat, heartbeat);
        if (c->dead.us < 3 * c->heartbeat.us)
                config_error(
                        t, setting_location(t, "cluster", "dead"),
                        "dead: the failure timeout of %s is less than three heartbeat intervals of %s, so a "
                        "single lost packet could cause a failover; set 'dead' to at least %s, preferably %s",
                        dead, heartbeat, span_format(span_multiply(c->heartbeat, 3), minimum),
                        span_format(span_multiply(c->heartbeat, 5), better));
        else if (c->warn.us <= c->heartbeat.us || c->warn.us >= c->dead.us)
                config_error(
                        t, setting_location(t, "cluster", "warn"),
                        "warn: the delay before a missed-heartbeat warning (%s) must be longer than the "
                        "heartbeat interval (%s) and shorter than the failure timeout 'dead' (%s); change or remove 'warn'",
                        span_format(c->warn, warn), heartbeat, dead);
}

static void validate_min_failure_timeout(struct config_tree *t, const struct config *c)
{
        struct config_location place = setting_location(t, "cluster", "dead-least");
        char wanted[SPAN_TEXT_SIZE], possible[SPAN_TEXT_SIZE];

        if (c->dead_least.us == 0)
                return;
        span_format(c->dead_least, wanted);
        if (!c->auto_tuning)
                config_error(
                        t, place,
                        "dead-least applies only to automatic tuning of the failure timeout; set profile "
                        "= auto, or remove 'dead-least'");
        else if (c->dead_least.us < span_ms(30).us)
                config_error(t, place,
                             "dead-least: %s is out of range; this lower limit of the "
                             "automatically tuned failure timeout must be 30ms to 1s",
                             wanted);
        else if (config_min_failure_timeout(c).us > c->dead_least.us)
                config_error(t, place,
                             "dead-least: %s is too short; this configuration needs a failure timeout of at "
                             "least %s, so increase 'dead-least' to that value. The minimum depends on the "
                             "arbiter, fencing, watchdog, databases and number of virtual services",
                             wanted, span_format(config_min_failure_timeout(c), possible));
}

/* Minimum for `ungated-wait`. Without the eBPF filter, a hung node loses its virtual IPs only when their
 * kernel lifetime of one second runs out, and a failover must wait for that. The kernel removes such an
 * address late: after up to 1.24 s in measurements, and after up to 2 s according to the kernel source. */
#define UNGATED_WAIT_MIN span_ms(2500)

static void validate_ungated_wait(struct config_tree *t, const struct config *c)
{
        struct config_location place = setting_location(t, "cluster", "ungated-wait");
        char wait[SPAN_TEXT_SIZE], minimum[SPAN_TEXT_SIZE];

        if (c->ungated_wait.us == 0)
                return;
        if (c->gate == LEASE_GATE_POLICY_REQUIRE)
                config_error(t, place,
                             "ungated-wait has no effect with gate = require; remove 'ungated-wait'. This "
                             "extra failover delay is only for nodes without haven's eBPF packet filter, and "
                             "gate = require makes that filter mandatory");
        else if (c->ungated_wait.us < UNGATED_WAIT_MIN.us)
                config_error(t, place,
                             "ungated-wait: %s is too short; use at least %s, so that a hung node's virtual "
                             "IPs expire before another node takes them over. To disable this failover delay "
                             "and risk a duplicate IP address, use 0s",
                             span_format(c->ungated_wait, wait), span_format(UNGATED_WAIT_MIN, minimum));
}

/* Resources. */

/* Returns the reason why two resources conflict because they control the same underlying object, or NULL if
 * they do not conflict. */
static const char *conflict_reason(const struct config_group *g, const struct config_resource *r,
                                   const struct config_group *og, const struct config_resource *o,
                                   bool share_node)
{
        bool both_run =
                r->kind != o->kind && resource_type_of(r)->has_cgroup && resource_type_of(o)->has_cgroup;

        if (both_run && g == og && strcmp(r->name, o->name) == 0)
                return "the two resources would share a cgroup, so stopping one would kill the other; rename "
                       "one of them";
        if (r->kind != o->kind || !resource_type_of(r)->conflict)
                return nullptr;
        return resource_type_of(r)->conflict(r, o, share_node);
}

/* Reports a conflict at the position of `r`, which must be the later of the two resources in the files. */
static void report_conflict(struct config_tree *t, const struct config_resource *r,
                            const struct config_group *og, const struct config_resource *o, const char *why)
{
        char place[LOCATION_TEXT_SIZE];

        config_format_location(t, r->place.file, o->place, place);
        if (r->kind == o->kind)
                config_error(t, r->place, "%s %s is already defined in group %s on %s: %s",
                             config_resource_type_name(r->kind), r->name, og->name, place, why);
        else
                config_error(t, r->place, "%s %s has the same name as the %s on %s: %s",
                             config_resource_type_name(r->kind), r->name, config_resource_type_name(o->kind),
                             place, why);
}

static bool is_location_before(struct config_location a, struct config_location b)
{
        return a.file != b.file ? a.file < b.file : a.line < b.line;
}

static void validate_resource_conflicts(struct config_tree *t, const struct config *c, size_t group,
                                        size_t resource)
{
        const struct config_group *g = &c->group[group];
        const struct config_resource *r = &g->resource[resource];

        for (size_t i = 0; i <= group; i++) {
                const struct config_group *og = &c->group[i];
                bool share_node = config_groups_share_node(g, og);
                for (size_t j = 0; j < (i == group ? resource : og->resource_count); j++) {
                        const struct config_resource *o = &og->resource[j];
                        const char *why = conflict_reason(g, r, og, o, share_node);
                        if (why && is_location_before(r->place, o->place))
                                report_conflict(t, o, g, r, why);
                        else if (why)
                                report_conflict(t, r, og, o, why);
                }
        }
}

static void validate_resource(struct config_tree *t, const struct config *c, size_t group, size_t resource)
{
        const struct config_resource *r = &c->group[group].resource[resource];
        const struct resource_type *type = resource_type_of(r);

        /* Order the checks so that errors in the section's title are reported first. For an address,
         * type->validate() checks the title. For other resources, the only possible error in the title is
         * that it duplicates another resource. */
        if (!type->is_address)
                validate_resource_conflicts(t, c, group, resource);
        if (type->validate)
                type->validate(t, c, r);
        if (type->is_address)
                validate_resource_conflicts(t, c, group, resource);
}

/* Groups. */

static void validate_group(struct config_tree *t, const struct config *c, size_t index)
{
        const struct config_group *g = &c->group[index];
        const struct config_resource *data = config_find_exclusive_data_resource(g);

        for (size_t o = 0; o < index; o++)
                if (c->group[o].id == g->id)
                        config_error(t, g->place,
                                     "the group names %s and %s hash to the same internal ID; rename one of "
                                     "the groups",
                                     c->group[o].name, g->name);
        if (g->resource_count == 0 && !t->incomplete)
                config_error(t, g->place,
                             "group %s has no resources; add at least one, such as an address, service, "
                             "process or script",
                             g->name);
        if (g->exclusive == EXCLUSIVE_DATA && !config_first_filesystem(g) && !g->policy.accept_split &&
            !config_can_fence_group(c, g) && config_risks_split_brain(c))
                config_error(
                        t, g->place,
                        "group %s has exclusive = data%s%s, so it must never run on two nodes at once. With "
                        "an even number of nodes and arbiter %s, a network partition could start the group "
                        "on both sides (split brain). Do one of the following: add a node; use arbiter "
                        "witness, disk or etcd; add fence devices for all nodes of the group; or set "
                        "accept-split = yes to accept the risk",
                        g->name, data ? " for ocf " : "", data ? data->name : "",
                        config_arbiter_type_name(c->arbiter.type));
        if (g->preference_count && g->preference_count != g->node_count)
                config_error(t, g->place,
                             "group %s: the number of values in 'preference' (%zu) differs from the number "
                             "of nodes (%zu); specify one value per node",
                             g->name, g->preference_count, g->node_count);
        if (g->exclusive == EXCLUSIVE_ADDRESS && g->policy.accept_split && !config_replicated_resource(g))
                config_error(t, g->place,
                             "group %s: the 'accept-split' setting applies only to a group with exclusive = "
                             "data or a replicated database, where split brain could damage data; remove the "
                             "setting",
                             g->name);
        for (size_t i = 0; i < g->resource_count; i++)
                validate_resource(t, c, index, i);
        if (data && data->kind == RESOURCE_OCF && g->everywhere)
                config_warning(
                        t, data->place,
                        "ocf %s runs on all nodes of group %s at once; this is safe only if each node has "
                        "its own data or the resource supports concurrent access",
                        data->name, g->name);
        for (size_t i = 0; i < g->resource_count; i++)
                if (config_as_ocf(&g->resource[i])->promotable && g->everywhere)
                        config_error(
                                t, g->resource[i].place,
                                "ocf %s: promotable = yes already runs the resource on all nodes of the group "
                                "and promotes it on one; remove 'everywhere' from the group",
                                g->resource[i].name);
        if (data && data->warm)
                config_error(
                        t, data->place,
                        "ocf %s: warm = yes starts the resource on the new node before it has stopped on the "
                        "old node, which would corrupt its data; remove 'warm'",
                        data->name);
        for (size_t i = 0; i < g->check_count; i++) {
                config_validate_check(t, &g->check[i]);
                if (g->everywhere)
                        config_reject_everywhere_check(t, &g->check[i]);
        }
}

/* Rejects an arbiter disk whose failure timeout (`dead`) is shorter than the cluster's. A lease that was
 * renewed through the disk must last at least as long as one that was renewed by another node. */
static void validate_disk_lease_time(struct config_tree *t, const struct config *c)
{
        const struct config_arbiter *a = &c->arbiter;
        char own[SPAN_TEXT_SIZE], dead[SPAN_TEXT_SIZE];

        if (a->type == ARBITER_DISK && a->disk_lease_time.us && a->disk_lease_time.us < c->dead.us)
                config_error(
                        t, a->place,
                        "arbiter disk: the timeout in this section (dead = %s) is shorter than the cluster's failure timeout (dead = %s); use at least the cluster's value, or remove 'dead' from the arbiter section",
                        span_format(a->disk_lease_time, own), span_format(c->dead, dead));
}

static void validate_arbiter(struct config_tree *t, const struct config *c)
{
        const struct config_arbiter *a = &c->arbiter;
        const char *word = a->type == ARBITER_PING ? "target" : "address";
        char text[IP_TEXT_SIZE];

        if (a->type != ARBITER_NONE && c->node_count % 2 && c->node_count)
                config_error(
                        t, a->place,
                        "arbiter %s cannot be used with %zu node%s, because an odd number of nodes needs "
                        "no tiebreaker and an extra vote would allow a tie; remove the arbiter section",
                        config_arbiter_type_name(a->type), c->node_count, c->node_count == 1 ? "" : "s");
        for (size_t n = 0; a->type == ARBITER_FENCE && n < c->node_count; n++)
                if (!config_can_fence(c, (int)n))
                        config_error(
                                t, a->place,
                                "arbiter fence: no fence device can power off node %s; add a fence section for that node",
                                c->node[n].name);
        if (a->type == ARBITER_MAJORITY && c->node_count == 2)
                config_error(
                        t, a->place,
                        "arbiter majority cannot be used with two nodes, because the failure of either node "
                        "would stop all groups; use another arbiter type, such as witness or fence");
        if (a->type == ARBITER_FENCE && c->node_count > 2)
                config_error(t, a->place,
                             "arbiter fence supports only two nodes, but the cluster has %zu; use an odd "
                             "number of nodes or another arbiter type, such as witness",
                             c->node_count);
        for (size_t i = 0; i < a->target_count; i++) {
                const char *why = config_host_address_error(&a->target[i]);
                ip_format(&a->target[i], text);
                if (why)
                        config_error(t, a->place, "arbiter: %s %s %s", word, text, why);
                for (size_t n = 0; n < c->node_count; n++)
                        for (size_t l = 0; l < c->node[n].address_count; l++)
                                if (ip_equal(&c->node[n].address[l], &a->target[i]))
                                        config_error(t, a->place,
                                                     "arbiter: %s %s is an address of node %s; use a host "
                                                     "outside the cluster, such as the router",
                                                     word, text, c->node[n].name);
                for (size_t g = 0; g < c->group_count; g++)
                        for (size_t r = 0; r < c->group[g].resource_count; r++)
                                if (c->group[g].resource[r].kind == RESOURCE_ADDRESS &&
                                    ip_equal(&c->group[g].resource[r].address.ip, &a->target[i]))
                                        config_error(t, a->place,
                                                     "arbiter: %s %s is a virtual IP of group %s; use a host "
                                                     "outside the cluster",
                                                     word, text, c->group[g].name);
        }
}

static void validate_fence_plugs(struct config_tree *t, const struct config *c, const struct config_fence *f)
{
        char name[NAME_SIZE];

        for (char **p = f->plug; p && *p; p++) {
                size_t n = strcspn(*p, "=");
                snprintf(name, sizeof(name), "%.*s", (int)n, *p);
                int node = config_find_node(c, name);
                if (node < 0 || !memchr(f->node, node, f->node_count))
                        config_error(
                                t, f->place,
                                "fence %s: the 'plug' entry %s refers to '%s', which is not in the node list of "
                                "this device; correct the name, or add the node to the 'node' setting of this "
                                "fence section",
                                f->name, *p, name);
        }
}

/* Validates a poison pill device. All such devices must use the same disk, because a single process reads the
 * pills. A watchdog is required, because only it guarantees that a hung node is reset. */
static void validate_poison_pill(struct config_tree *t, const struct config *c, const struct config_fence *f)
{
        const char *device = config_poison_pill_device(c), *own = c->arbiter.device;
        span minimum =
                span_add(span_add(span_multiply(c->watchdog.timeout, 2), c->watchdog.reset), span_s(10));
        char text[SPAN_TEXT_SIZE], needed[SPAN_TEXT_SIZE];

        for (char **o = f->option; o && *o; o++)
                if (text_starts_with(*o, "device="))
                        own = *o + 7;
        if (device[0] != '/')
                config_error(t, f->place,
                             "fence %s: agent = disk requires a shared disk; add option = "
                             "{\"device=/dev/disk/by-id/...\"} or an 'arbiter disk' section",
                             f->name);
        else if (strcmp(device, own) != 0)
                config_error(t, f->place,
                             "fence %s uses the disk %s, but another fence section uses %s; all sections "
                             "with agent = disk must use the same disk",
                             f->name, own, device);
        if (!c->watchdog.present)
                config_error(
                        t, f->place,
                        "fence %s: agent = disk relies on a watchdog to reset a node that cannot read its "
                        "poison pill; add a watchdog { } section",
                        f->name);
        else if (f->timeout.us < minimum.us)
                config_error(t, f->place,
                             "fence %s: timeout %s is too short for agent = disk; use at least %s (twice the "
                             "watchdog's timeout, plus the time that the watchdog needs to reset the "
                             "machine, plus 10s)",
                             f->name, span_format(f->timeout, text), span_format(minimum, needed));
        if (f->action == FENCE_ACTION_OFF || c->arbiter.type == ARBITER_FENCE)
                config_error(
                        t, f->place,
                        "fence %s: agent = disk reboots a node and cannot keep it powered off, but action "
                        "= off and 'arbiter fence' both require the node to stay off; use a fence agent "
                        "that switches the power off",
                        f->name);
}

static void validate_fence_devices(struct config_tree *t, const struct config *c)
{
        for (size_t i = 0; i < c->fence_count; i++) {
                const struct config_fence *f = &c->fence[i];
                validate_fence_plugs(t, c, f);
                if (config_fence_is_poison_pill(f))
                        validate_poison_pill(t, c, f);
                for (char **o = f->option; o && *o; o++)
                        if (f->password_file[0] &&
                            (text_starts_with(*o, "passwd=") || text_starts_with(*o, "password=")))
                                config_error(
                                        t, f->place,
                                        "fence %s: the password is set in both 'option' and 'password-file'; "
                                        "remove the password from 'option'",
                                        f->name);
                for (char **o = f->option; o && *o; o++)
                        if (text_starts_with(*o, "action=") || text_starts_with(*o, "option="))
                                config_error(
                                        t, f->place,
                                        "fence %s: option %s is not allowed, because haven itself tells the "
                                        "agent which action to perform; remove the option",
                                        f->name, *o);
        }
}

static bool has_web_address(const struct config_web *w, const struct config_node *n)
{
        for (size_t i = 0; i < w->address_count; i++)
                for (size_t k = 0; k < n->address_count; k++)
                        if (ip_equal(&w->address[i], config_local_ip(n, &n->address[k])))
                                return true;
        return false;
}

/* Warns if the `address` list of the web section contains addresses of some nodes but not of all. All nodes
 * use the same list, so the dashboard would become unreachable when the listed nodes fail. */
static void warn_nodes_without_web_address(struct config_tree *t, const struct config *c)
{
        size_t named = 0;

        for (size_t i = 0; i < c->node_count; i++)
                named += has_web_address(&c->web, &c->node[i]);
        for (size_t i = 0; i < c->node_count && named; i++)
                if (c->node[i].address_count && !has_web_address(&c->web, &c->node[i]))
                        config_warning(
                                t, setting_location(t, "web", "address"),
                                "address: the list contains no address of node %s, so the dashboard (haven-web) will be unreachable on that node; list one address of each node",
                                c->node[i].name);
}

static void validate_web(struct config_tree *t, const struct config *c)
{
        const struct config_web *w = &c->web;

        warn_nodes_without_web_address(t, c);

        if (!w->certificate[0] && ((w->users[0] && !w->proxy_count) || w->key[0]))
                config_error(
                        t, setting_location(t, "web", w->key[0] ? "key" : "users"),
                        "the '%s' setting requires TLS, because passwords and commands are never sent unencrypted; "
                        "add the 'certificate' setting to the web section%s",
                        w->key[0] ? "key" : "users",
                        w->key[0] ? "" : ", or list a reverse proxy that provides TLS under 'proxies'");
        if (w->certificate[0] && w->port == w->tls_port)
                config_error(t, setting_location(t, "web", "tls-port"),
                             "tls-port: %u is already the port for plain HTTP; choose a different port",
                             w->port);
}

/* Rejects independent resources without which their group must not run. */

/* Returns why safety depends on the resource, or NULL. */
static const char *find_safety_role(const struct config_resource *r)
{
        const char *suffix = r->kind == RESOURCE_SERVICE ? strrchr(r->service.unit, '.') : nullptr;

        if (suffix && strcmp(suffix, ".mount") == 0)
                return "it mounts a file system";
        if (r->kind != RESOURCE_OCF)
                return nullptr;
        if (r->ocf.promotable)
                return "it replicates data (promotable = yes)";
        if (r->ocf.live_migration)
                return "it is migrated live";
        return config_ocf_protects_data(r->ocf.agent) ? "its agent manages or protects data" : nullptr;
}

static void validate_independent_resource(struct config_tree *t, const struct config_group *g,
                                          const struct config_resource *r)
{
        const char *type = config_resource_type_name(r->kind), *role = find_safety_role(r);
        const char *setting = r->stopped ? "stopped" : "optional";

        if (role)
                config_error(t, r->place,
                             "%s %s: %s = yes is not allowed, because %s, and group %s must not run without "
                             "it; remove the setting",
                             type, r->name, setting, role, g->name);
        for (const struct config_resource *guest = r + 1; guest < g->resource + g->resource_count; guest++)
                if (config_resource_runs_in(guest, r) && !guest->stopped && (r->stopped || !guest->optional))
                        config_error(t, r->place,
                                     "%s %s: %s = yes is not allowed, because ocf %s runs in it; remove the "
                                     "setting, or add it to ocf %s too",
                                     type, r->name, setting, guest->name, guest->name);
}

static void config_validate_independent_resources(struct config_tree *t, const struct config *c)
{
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (size_t i = 0; i < g->resource_count; i++)
                        if (config_resource_is_independent(&g->resource[i]))
                                validate_independent_resource(t, g, &g->resource[i]);
}

bool config_resource_runs_in(const struct config_resource *r, const struct config_resource *host)
{
        bool is_program = resource_type_of(host)->runs_user_program && !config_as_ocf(host)->promotable;
        const char *name = config_as_ocf(r)->runs_in;

        return is_program && name[0] && strcmp(name, host->name) == 0;
}

static bool is_docker_daemon(const struct config_resource *r)
{
        return r->kind == RESOURCE_SERVICE && strcmp(r->service.unit, "docker.service") == 0;
}

/* Verifies that `runs-in` names exactly one earlier resource of the group. */
static void validate_runs_in(struct config_tree *t, const struct config *c, const struct config_group *g,
                             const struct config_resource *r)
{
        const struct config_resource *docker = nullptr;
        size_t hosts = 0;

        for (const struct config_resource *earlier = g->resource; earlier < r; earlier++) {
                hosts += config_resource_runs_in(r, earlier);
                docker = is_docker_daemon(earlier) ? earlier : docker;
        }
        if (r->ocf.runs_in[0] && r->ocf.promotable)
                config_error(
                        t, r->place,
                        "ocf %s: a promotable resource runs on all nodes, so it cannot run in %s; remove 'runs-in'",
                        r->name, r->ocf.runs_in);
        else if (r->ocf.runs_in[0] && hosts == 0)
                config_error(
                        t, r->place,
                        "ocf %s: runs-in = %s names no service, process, script or ocf resource that is listed earlier in group %s; correct the name or the order",
                        r->name, r->ocf.runs_in, g->name);
        else if (hosts > 1)
                config_error(
                        t, r->place,
                        "ocf %s: runs-in = %s names several resources of group %s; give them different names",
                        r->name, r->ocf.runs_in, g->name);
        else if (!r->ocf.runs_in[0] && docker && strcmp(r->ocf.agent, "heartbeat:docker") == 0)
                config_warning(
                        t, r->place,
                        "ocf %s: the agent cannot confirm that the container is stopped while service %s is not running, which blocks group %s; add runs-in = %s, and do not enable Docker's live-restore",
                        r->name, docker->name, g->name, docker->name);
}

static void validate_accepted_codes(struct config_tree *t, const struct config *c)
{
        static const char codes[] = "network-differs" /* which only earlier releases raise */
#define PROBLEM(name, code, ...) " " code
#include "base/problem/problems.def"
                ;
        char code[64];

        for (char **entry = c->accept; entry && *entry; entry++) {
                text_format(code, sizeof(code), "%.*s", (int)strcspn(*entry, " "), *entry);
                if (!text_has_word(codes, code))
                        config_warning(
                                t, setting_location(t, "cluster", "accept"),
                                "accept: '%s' has no effect, because no problem has this code; see problems.md",
                                code);
        }
}

void config_validate(struct config_tree *t, const struct config *c)
{
        if (c->node_count == 0 && !t->incomplete)
                config_error(t, (struct config_location){0},
                             "no nodes are defined; add node NAME { address = {10.0.0.1} } for each machine");
        validate_accepted_codes(t, c);
        validate_heartbeat_timing(t, c);
        validate_min_failure_timeout(t, c);
        validate_ungated_wait(t, c);
        config_validate_links(t, c);
        validate_arbiter(t, c);
        validate_disk_lease_time(t, c);
        for (size_t i = 0; i < c->node_count; i++)
                for (size_t k = 0; k < c->node[i].check_count; k++)
                        config_validate_node_check(t, &c->node[i].check[k]);
        for (size_t g = 0; g < c->group_count; g++)
                validate_group(t, c, g);
        config_validate_each(t, c, RESOURCE_ADDRESS, config_validate_vip_link_layer);
        config_validate_bgp(t, c);
        config_validate_node_overrides(t, c);
        config_validate_macs(t, c);
        config_validate_providers(t, c);
        validate_fence_devices(t, c);
        config_validate_fence_targets(t, c);
        config_validate_replication(t, c);
        config_validate_filesystems(t, c);
        config_validate_drbd(t, c);
        for (size_t k = 0; k < resource_type_count; k++)
                if (resource_types[k]->validate_all)
                        resource_types[k]->validate_all(t, c);
        config_validate_each(t, c, RESOURCE_OCF, validate_runs_in);
        config_validate_independent_resources(t, c);
        config_validate_constraints(t, c);
        config_validate_same_paths(t, c);
        config_validate_directors(t, c);
        config_validate_watches(t, c);
        validate_web(t, c);
}
