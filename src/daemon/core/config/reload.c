/* Reloads the configuration of haven-core. The new configuration is read in a worker thread (loader.h),
 * compared with the current one and checked against the running cluster. Only then does it replace the
 * current configuration. */
#include "base/cleanup.h"
#include "base/log.h"
#include "base/system/memory_file.h"
#include "config/node_overrides.h"
#include "config/output/diff.h"
#include "daemon/core/config/admin.h"
#include "daemon/core/config/loader.h"
#include "daemon/core/control/detach.h"
#include "daemon/core/core.h"
#include "daemon/core/group/encryption.h"
#include "daemon/core/group/health.h"
#include "daemon/core/group/verification.h"
#include "daemon/core/monitoring/watch.h"
#include "daemon/core/problems/problems.h"
#include "daemon/core/quorum/quorum.h"
#include "daemon/core/quorum/unfence.h"
#include "daemon/core/status/simulate.h"
#include "director/director.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

/* Maximum size of the list of differences in a response. Further lines are only counted. */
#define RESPONSE_SIZE_MAX (64 * 1024)

struct reload_report {
        FILE *to;
        char **text;  /* what has been written to `to`, after fflush() */
        bool dry_run; /* only test whether the reload would succeed */
};

/* A queued reload request. It comes from `haven reload`, from SIGHUP, or from `haven apply`, which only tests
 * a proposed configuration. */
struct reload_request {
        struct reload_request *next;
        struct api_reply *reply; /* NULL: log the result instead */
        span confirm;
        bool dry_run;  /* only test PATH_CANDIDATE_CONFIG, for `haven apply` */
        bool is_retry; /* the file is being read a second time; see postpone_if_key_mismatch() */
};

struct reload_queue {
        struct core *core;
        struct config_loader *loader;
        uv_timer_t retry_timer;
        struct reload_request *first; /* the request whose file is being read; the others wait */
};

/* Checks during a reload that the new configuration is compatible with the cluster locks in use. The state
 * machine treats a lock like a group. Locks therefore count toward the limit on the number of groups, and the
 * name of a group must not have the same hash (ID) as the name of a lock. */

/* Returns the group that is defined last in the configuration files. The error about too many groups is
 * reported at that group's line. */
static const struct config_group *last_defined_group(const struct config *c)
{
        const struct config_group *last = &c->group[0];

        for (size_t i = 1; i < c->group_count; i++) {
                const struct config_location *at = &c->group[i].place, *end = &last->place;
                if (at->file > end->file || (at->file == end->file && at->line > end->line))
                        last = &c->group[i];
        }
        return last;
}

static void print_group_error(const struct config *c, const struct config_group *g, const char *text,
                              FILE *to)
{
        config_print_error(to, c->file[g->place.file], g->place.line, text);
}

/* Prints each lock with the node that holds it, for example "nightly (alpha), reports". */
static void print_locks(const struct core *core, FILE *to)
{
        const struct cluster_ownership *ownership = cluster_get_shared_state(core->cluster)->ownership;
        size_t first = core->config->group_count;

        fputs("locks: ", to);
        for (size_t i = first; i < cluster_group_count(core->cluster); i++) {
                struct cluster_lock_info lock;
                fprintf(to, "%s%s", i > first ? ", " : "", ownership[i].lock + 1);
                if (cluster_get_lock_info(core->cluster, (uint8_t)i, &lock) && lock.owner != NODE_NONE)
                        fprintf(to, " (%s)", core->config->node[lock.owner].name);
        }
        fputs("; 'haven unlock NAME' releases a lock\n", to);
}

static bool check_group_limit(const struct core *core, const struct config *fresh, size_t locks, FILE *to)
{
        size_t all = fresh->group_count + locks;
        char text[160];

        if (all <= GROUPS_MAX)
                return true;
        if (to) {
                snprintf(
                        text, sizeof(text),
                        "too many groups (by %zu): the number of groups plus the number of cluster locks in use must not exceed %d",
                        all - GROUPS_MAX, GROUPS_MAX);
                print_group_error(fresh, last_defined_group(fresh), text, to);
                print_locks(core, to);
        }
        return false;
}

static bool check_no_id_collision(const char *lock, uint32_t id, const struct config *fresh, FILE *to)
{
        int g = core_group_index(fresh, id);
        char text[160];

        if (g >= 0 && to) {
                snprintf(
                        text, sizeof(text),
                        "the name of group %s has the same hash as the lock '%s', which is in use; rename the group",
                        fresh->group[g].name, lock);
                print_group_error(fresh, &fresh->group[g], text, to);
        }
        return g < 0;
}

bool core_locks_allow_reload(const struct core *core, const struct config *fresh, FILE *to)
{
        const struct cluster_ownership *ownership = cluster_get_shared_state(core->cluster)->ownership;
        size_t first = core->config->group_count, end = cluster_group_count(core->cluster);
        bool fits = check_group_limit(core, fresh, end - first, to);

        for (size_t i = first; i < end; i++)
                fits &= check_no_id_collision(ownership[i].lock + 1, ownership[i].group, fresh, to);
        return fits;
}

static bool new_config_keeps_running_groups(struct core *core, const struct config *fresh, FILE *to)
{
        bool keeps = true;

        for (size_t i = 0; i < core->config->group_count; i++) {
                const struct config_group *g = &core->config->group[i];
                int same = config_find_group(fresh, g->name);
                if (!cluster_holds_group(core->cluster, g->id))
                        continue;
                if (same >= 0 && fresh->group[same].everywhere == g->everywhere)
                        continue;
                if (same >= 0)
                        fprintf(to,
                                "cannot change 'everywhere' while group %s runs on this node; run 'haven "
                                "stop %s' first\n",
                                g->name, g->name);
                else
                        fprintf(to,
                                "cannot remove group %s while it runs on this node; run 'haven stop --wait %s' "
                                "first\n",
                                g->name, g->name);
                keeps = false;
        }
        return keeps;
}

/* Returns false, and prints the reason, if the new configuration adds a mirror to a group that runs here, and
 * the mirror's directory does not exist. Such a reload is refused because it could leave the group unable to
 * start on any node. */
static bool has_mirror_directories(const struct core *core, const struct loaded_config *fresh, FILE *to)
{
        bool has = true;

        for (size_t i = 0; i < fresh->missing_dir_count; i++) {
                const struct config_group *g = &fresh->config->group[fresh->missing_dir[i].group];
                const char *path = g->resource[fresh->missing_dir[i].resource].name;
                int same = config_find_group(core->config, g->name);
                if (!cluster_holds_group(core->cluster, g->id) || same < 0 ||
                    config_has_mirror(&core->config->group[same], path))
                        continue;
                fprintf(to,
                        "group %s runs on this node, but its new mirror %s is not a directory; "
                        "create it on all nodes first\n",
                        g->name, path);
                has = false;
        }
        return has;
}

static bool new_config_keeps_database_names(const struct core *core, const struct config *fresh, FILE *to)
{
        auto_free char *names = core_list_database_names(core);

        return core_validate_database_names(names, fresh, to);
}

static bool are_resource_changes_allowed(const struct core *core, const struct config *fresh, FILE *to)
{
        char why[512];

        if (!engine_refuses_reload(core->engine, fresh, why, sizeof(why)))
                return core_unfence_allows_reload(core, fresh, to) &&
                       core_detach_allows_reload(core, fresh, to);
        fprintf(to, "%s\n", why);
        return false;
}

static bool is_arbiter_change(const struct core *core, const struct config *fresh)
{
        return core->config->arbiter_digest != fresh->arbiter_digest;
}

/* No arbiter votes during the change, so the nodes that stay must be online and form a majority. */
static bool are_enough_nodes_online(const struct core *core, const struct config *fresh, FILE *to)
{
        unsigned voters = 0, staying = 0;

        for (uint8_t i = 0; i < core->settings->node_count; i++) {
                const char *name = core->config->node[i].name;
                bool stays = config_find_node(fresh, name) >= 0;
                if (stays && core_is_offline(core, i, instant_now())) {
                        fprintf(to, "cannot change the arbiter while node %s is offline\n", name);
                        return false;
                }
                voters += cluster_is_voter(core->cluster, i);
                staying += stays && cluster_is_voter(core->cluster, i);
        }
        if (2 * staying <= voters)
                fputs("cannot change the arbiter and remove half of the nodes at once; make one change at a time\n",
                      to);
        return 2 * staying > voters;
}

/* Returns whether the arbiter stays, or may change now (cluster/arbiter/arbiter.c). Prints the reason if not.
 * `dry_run` is set for the test that precedes `haven apply`. */
static bool arbiter_allows_reload(const struct core *core, const struct config *fresh, bool dry_run, FILE *to)
{
        if (!is_arbiter_change(core, fresh))
                return true;
        if (dry_run)
                return are_enough_nodes_online(core, fresh, to);
        if (cluster_document(core->cluster)->arbiter.state != DOCUMENT_ARBITER_UNRECORDED)
                return true;
        fputs("the arbiter cannot be changed on one node at a time; run 'haven apply', which changes it on all nodes\n",
              to);
        return false;
}

static struct config *reject_config(struct cluster_settings *settings, const char *why, FILE *to)
{
        if (to)
                fprintf(to, "%s\n", why);
        free(settings);
        return nullptr;
}

struct config *core_apply_config(struct core *core, struct config *fresh, const span *confirm, FILE *to)
{
        struct cluster_settings *settings = malloc(sizeof(*settings));
        struct config *old = core->config;

        if (!settings)
                return reject_config(nullptr, "out of memory", to);
        core_loop_latency_set_cause(core, "a reload");
        core_build_cluster_settings(fresh, core->self, settings);
        if (cluster_reconfigure(core->cluster, settings) < 0)
                return reject_config(
                        settings,
                        "a group that is no longer configured is still stopping on this node; try "
                        "again in a few seconds",
                        to);
        free(core->settings);
        core->settings = settings;
        core_problems_suspend(core);
        core_verification_before_reload(core);
        core->config = fresh;
        core_start_times_reindex(core, old);
        core_record_added_exclusive_data(core);
        if (confirm)
                core_confirm_prepare_rollback(core, old, *confirm);
        if (core_checks_open(core) < 0)
                log_error(
                        "reload: cannot start haven-checker, so no health checks run on this node; check that haven-checker is installed, and reload again");
        core_encryption_reload(core);
        int error = engine_reload(core->engine, fresh);
        if (error) {
                /* Some resources already use the new configuration, so the reload cannot be undone. Abort
                 * instead: the supervisor starts a new haven-core, which reads the new file and adopts the
                 * running resources. */
                log_error(
                        "reload: could not update all resources (%s); restarting the haven-core process to apply the new configuration",
                        strerror(-error));
                abort();
        }
        core_health_record_added_groups(core, old);
        core_lease_gate_configure(core, old);
        core_addresses_reload(core);
        core_control_socket_reload(core);
        core_checks_reload(core, old);
        core_health_open(core, old);
        core_unfence_reload(core);
        if (core_watch_reload(core) < 0)
                abort(); /* Out of memory; the next haven-core reads the new file at startup. */
        core_apply_drains(core, nullptr);
        core_problems_resume(core);
        core_dispatch_event(core, &(struct cluster_event){.type = CLUSTER_EV_TIME});
        core_saved_config_write(core);
        return old;
}

static void on_restart_timer(uv_timer_t *timer)
{
        struct core *core = timer->data;

        core->exiting = core->has_successor = true;
        uv_stop(core->loop);
}

void core_schedule_restart(struct core *core, const char *why)
{
        if (core->restart_scheduled)
                return;
        core->restart_scheduled = true;
        /* A command that arrived now would get no response. Its client waits for the successor's socket. */
        api_remove_socket(core->api);
        api_remove_socket(core->readonly_api);
        log_info("%s; restarting the haven-core process (services keep running)", why);
        uv_timer_start(&core->confirm_timer, on_restart_timer, 20, 0);
}

/* Returns how many node indices the new configuration needs. Removed nodes keep their indices, and new nodes
 * get the next free ones. */
static size_t count_node_slots_needed(const struct core *core, const struct config *fresh)
{
        size_t n = core->config->node_count;

        for (size_t i = 0; i < fresh->node_count; i++)
                n += config_find_node(core->config, fresh->node[i].name) < 0;
        return n;
}

static bool arbiter_allows_node_change(struct core *core, const struct config *fresh, FILE *to)
{
        size_t needed = count_node_slots_needed(core, fresh);

        if (fresh->arbiter.type == ARBITER_FENCE) {
                fprintf(to,
                        "nodes cannot be changed by a reload while 'arbiter fence' is configured; stop havend on all nodes, install the new file, and start havend again\n");
                return false;
        }
        if (fresh->arbiter.type != ARBITER_DISK || is_arbiter_change(core, fresh) ||
            (core->disk && disk_arbiter_slot_count(core->disk) >= needed))
                return true;
        if (!core->disk || disk_arbiter_slot_count(core->disk) == 0)
                fprintf(to,
                        "the arbiter disk has not been opened yet, so it is unknown whether it has slots for the new nodes; check the disk with 'haven status', then reload again\n");
        else
                fprintf(to,
                        "the arbiter disk has %u node slots, but %zu are needed (removed nodes still occupy their slots); stop havend on all nodes, run 'haven disk init DEVICE --nodes %zu --force', and start havend again\n",
                        disk_arbiter_slot_count(core->disk), needed, needed);
        return false;
}

/* Returns whether the reload may add or remove these nodes, and prints the reasons if not. Such a change
 * restarts haven-core, which then renumbers the nodes and reopens the links. */
static bool are_node_changes_allowed(struct core *core, const struct config *fresh, span confirm, FILE *to)
{
        bool may = true;

        if (config_find_node(fresh, core->options.node) < 0) {
                fprintf(to,
                        "this node is not in the new configuration; to remove this node from the cluster, stop havend here instead\n");
                may = false;
        }
        may &= arbiter_allows_node_change(core, fresh, to);
        if (confirm.us || core->rollback_config) {
                fprintf(to, "adding or removing nodes cannot be reverted automatically; reload without "
                            "--confirm\n");
                may = false;
        }
        for (size_t i = 0; i < core->config->node_count; i++) {
                const struct config_node *n = &core->config->node[i];
                if (!core_is_online_peer(core, (int)i, instant_now()) ||
                    config_find_node(fresh, n->name) >= 0)
                        continue;
                fprintf(to, "cannot remove node %s while it is online; stop havend there first\n", n->name);
                may = false;
        }
        return may;
}

/* Applies a change of the node list by restarting haven-core; with r->dry_run, only tests whether that is
 * possible. Returns a short summary for the response, or NULL if the change is rejected. */
static const char *apply_node_changes(struct core *core, const struct config *fresh, span confirm,
                                      const struct reload_report *r)
{
        if (!are_node_changes_allowed(core, fresh, confirm, r->to))
                return nullptr;
        if (r->dry_run) {
                fputs("(changes to other settings are not listed together with a change of nodes)\n", r->to);
                return "";
        }
        core_admin_log_reload(core, "nodes were added or removed");
        core_schedule_restart(core, "the list of nodes has changed");
        return "reloaded; the new list of nodes takes effect when all voting nodes have reloaded this file";
}

/* Returns whether at least one working heartbeat link to `node` is unchanged in the new configuration
 * `fresh`. The nodes reload one after the other, and need such a link to stay connected in between. Also
 * returns true if `node` is offline, because there is then no connection to lose. */
static bool new_config_keeps_working_link(const struct core *core, const struct config *fresh, int node)
{
        instant now = instant_now();
        span silent;

        if (!core_is_online_peer(core, node, now))
                return true;
        for (int l = 0; l < (int)core->config->link_count; l++)
                if (config_link_is_unchanged(core->config, fresh, l, core->self, node) &&
                    cluster_link_state(core->cluster, (uint8_t)node, (uint8_t)l, now, &silent) == LINK_UP)
                        return true;
        return false;
}

/* Applies a change of the heartbeat links or the arbiter by restarting haven-core, which then opens them; with
 * r->dry_run, only tests whether that is possible. Returns a short summary for the response, or NULL if the
 * change is rejected. */
static const char *apply_by_restart(struct core *core, const struct config *fresh, span confirm,
                                    const struct reload_report *r)
{
        FILE *to = r->to;
        bool may = true, same_links = config_links_equal(core->config, fresh);

        if (confirm.us || core->rollback_config) {
                fprintf(to, "%s changes cannot be reverted automatically; reload without --confirm\n",
                        same_links ? "arbiter" : "heartbeat link");
                may = false;
        }
        for (int i = 0; i < (int)core->config->node_count; i++) {
                if (same_links || new_config_keeps_working_link(core, fresh, i))
                        continue;
                fprintf(to,
                        "node %s: this change affects every working link to the node and would disconnect it. Change one address at a time. If the node has only one address, first append a second address on all nodes (see 'reload' in haven(8))\n",
                        core->config->node[i].name);
                may = false;
        }
        if (!may)
                return nullptr;
        if (r->dry_run) {
                fputs(same_links ? "" : "the heartbeat links change\n", to);
                config_diff(core->config, fresh, to);
                return "";
        }
        core_admin_log_reload(core, same_links ? "the arbiter has changed"
                                               : "the heartbeat addresses have changed");
        core_schedule_restart(core,
                              same_links ? "the arbiter has changed" : "the heartbeat links have changed");
        return "reloaded; now reload the other nodes";
}

int core_renumber_nodes(const struct core *core, struct config *fresh)
{
        uint32_t ids[NODES_MAX];

        for (size_t i = 0; i < core->config->node_count; i++)
                ids[i] = core->config->node[i].id;
        return config_renumber_nodes(fresh, ids, core->config->node_count);
}

/* Switches to the keys from the key file: the first key is used for encryption, and all keys are accepted.
 * Returns false if the keys are unchanged. */
static bool apply_key_changes(struct core *core, const struct keyring *keys, FILE *to)
{
        char text[128];

        if (!transport_set_keys(core->transport, keys))
                return false;
        core_arbiter_disk_set_keys(core, keys);
        core_pill_set_keys(core, keys);
        core_replication_set_keys(core, keys);
        core_encryption_renew_keys(core);
        core_arbiter_witness_set_keys(core, keys);
        if (keys->count > 1)
                snprintf(text, sizeof(text), "now encrypting with key %u; key %u is also accepted",
                         keys->key[0].number, keys->key[1].number);
        else
                snprintf(text, sizeof(text), "now encrypting with key %u; no other key is accepted",
                         keys->key[0].number);
        fprintf(to, "%s\n", text);
        core_log_event(core, "config", CODE_KEYS_CHANGED, "", 0, text);
        return true;
}

/* Returns whether `node` is online and encrypts with a key that is not in `keys`. Switching to these keys
 * would disconnect the node. With an arbiter that can grant quorum to both sides, such as `ping`, each side
 * would then elect its own leader. */
static bool would_keys_exclude_node(const struct core *core, int node, const struct keyring *keys)
{
        return node != core->self && !transport_keyring_has_peer_key(core->transport, node, keys) &&
               !core_is_offline(core, node, instant_now());
}

static bool has_keys_of_all_online_nodes(const struct core *core, const struct keyring *keys, FILE *to)
{
        bool all = true;

        for (size_t i = 0; i < core->config->node_count; i++) {
                if (!would_keys_exclude_node(core, (int)i, keys))
                        continue;
                if (to)
                        fprintf(to,
                                "node %s uses a key that is not in %s and would be disconnected; first "
                                "add the new key as a second line on all nodes and reload (see 'reload' "
                                "in haven(8))\n",
                                core->config->node[i].name, core->config->key_path);
                all = false;
        }
        return all;
}

/* Reports, during a reload, what has changed in the ldirectord configuration files of load balancers
 * (`director` resources). haven.conf contains only the names of these files, so comparing the configurations
 * does not reveal such changes. */

/* Builds a table of those virtual services of the load balancer that are defined in ldirectord files. All
 * real servers are included, regardless of their health. */
static void build_service_table(const struct director_plan *p, struct lb_table *ret_table)
{
        const struct virtual_service *twin;

        *ret_table = (struct lb_table){0};
        for (size_t i = 0; i < p->service_count; i++) {
                const struct plan_service *s = &p->service[i];
                struct virtual_service *to =
                        s->file == SIZE_MAX ? nullptr : lb_table_add_service(ret_table, &s->service);
                for (size_t k = 0; to && k < s->server_count; k++)
                        if (lb_service_add_server(to, &s->server[k].real) < 0)
                                abort();
        }
        lb_table_sort(ret_table, &twin);
}

static void print_changes(const struct director_plan *old, const struct director_plan *fresh, const char *who,
                          FILE *to)
{
        struct lb_change_list changes = {0};
        struct lb_table actual, wanted;
        char text[CHANGE_TEXT_SIZE];

        build_service_table(old, &actual);
        build_service_table(fresh, &wanted);
        if (lb_table_diff(&wanted, &actual, &actual, false, &changes) < 0)
                abort();
        for (size_t i = 0; i < changes.count; i++)
                fprintf(to, "%s: %s\n", who, lb_change_format(&changes.change[i], text));
        lb_change_list_free(&changes);
        lb_table_free(&wanted);
        lb_table_free(&actual);
}

static uint32_t find_file_digest(const struct director_plan *p, const char *path)
{
        for (size_t i = 0; i < p->file_count; i++)
                if (strcmp(p->file[i].path, path) == 0)
                        return p->file[i].digest;
        return 0;
}

static bool print_changed_files(const struct director_plan *old, const struct director_plan *fresh,
                                const char *who, FILE *to)
{
        bool any = false;

        for (size_t i = 0; i < fresh->file_count; i++) {
                const struct plan_file *file = &fresh->file[i];
                if (file->digest == find_file_digest(old, file->path))
                        continue;
                fprintf(to, "%s: %s has changed\n", who, file->path);
                any = true;
        }
        return any;
}

/* Returns the group's running load balancer (`director` resource) with this name, or NULL. */
static struct director *find_director(const struct core *core, int group, const char *name)
{
        struct director *d;

        for (size_t i = 0; (d = engine_get_director(core->engine, group, i)); i++)
                if (strcmp(director_name(d), name) == 0)
                        return d;
        return nullptr;
}

/* Returns whether any ldirectord configuration file of a load balancer (`director` resource) has changed, and
 * prints one line for each change to `to`. Sets *ret_wrong, and prints the reason, if a file is unusable. */
static bool core_diff_ldirectord_files(const struct core *core, const struct loaded_config *fresh, FILE *to,
                                       bool *ret_wrong)
{
        bool any = false;

        *ret_wrong = false;
        for (size_t i = 0; i < fresh->plan_count; i++) {
                const struct loaded_director_plan *f = &fresh->plan[i];
                const struct config_group *g = &fresh->config->group[f->group];
                const char *name = g->resource[f->resource].name;
                const struct prebuilt_plan *made = f->prebuilt;
                int group = config_find_group(core->config, g->name);
                struct director *d = group < 0 ? nullptr : find_director(core, group, name);
                char who[256];
                snprintf(who, sizeof(who), "group %s, director %s", g->name, name);
                if (made->error) {
                        fprintf(to, "%s: keeping the current table of virtual services: %s\n", who,
                                made->error_text);
                        *ret_wrong = true;
                } else if (d && print_changed_files(director_get_plan(d), &made->plan, who, to)) {
                        print_changes(director_get_plan(d), &made->plan, who, to);
                        any = true;
                }
        }
        return any;
}

/* The result of validate_and_apply_config() if nothing differs. It is compared by address. */
static const char no_difference[] = "no difference";

/* Validates the new configuration against the running cluster, and applies it unless r->dry_run is set.
 * Returns a short summary for the response, or NULL if the reload is rejected. Takes ownership of
 * fresh->config if that configuration is put into effect. */
static const char *validate_and_apply_config(struct core *core, struct loaded_config *fresh, span confirm,
                                             struct reload_report *r)
{
        config_apply_interface_names(fresh->config, core->options.node);
        if (!config_can_reload(core->config, fresh->config, config_loader_print_error, r->to) ||
            !new_config_keeps_running_groups(core, fresh->config, r->to) ||
            !has_mirror_directories(core, fresh, r->to) ||
            !arbiter_allows_reload(core, fresh->config, r->dry_run, r->to) ||
            !new_config_keeps_database_names(core, fresh->config, r->to) ||
            !core_locks_allow_reload(core, fresh->config, r->to) ||
            !are_resource_changes_allowed(core, fresh->config, r->to) ||
            !has_keys_of_all_online_nodes(core, &fresh->keys, r->to))
                return nullptr;
        bool same_links = config_links_equal(core->config, fresh->config);
        if (config_diff_membership(core->config, fresh->config, r->to)) {
                if (same_links)
                        return apply_node_changes(core, fresh->config, confirm, r);
                fprintf(r->to,
                        "the list of nodes and the heartbeat links cannot change in the same reload; make one change at a time\n");
                return nullptr;
        }
        if (core_renumber_nodes(core, fresh->config) < 0)
                return nullptr;
        if (!same_links || is_arbiter_change(core, fresh->config))
                return apply_by_restart(core, fresh->config, confirm, r);
        bool wrong, differs = config_diff(core->config, fresh->config, r->to) != 0;
        differs |= core_diff_ldirectord_files(core, fresh, r->to, &wrong);
        if (r->dry_run)
                return wrong && !differs ? nullptr : "";
        struct config *old = differs ? core_apply_config(core, fresh->config, &confirm, r->to) : nullptr;
        if (differs && !old)
                return nullptr;
        if (!differs) {
                core_problems_recheck(core);
                alert_queue_retry_now(core->monitoring->alert_queue, nullptr);
        }
        bool others = apply_key_changes(core, &fresh->keys, r->to);
        if (!differs)
                return others ? "no other difference" : wrong ? nullptr : no_difference;
        fresh->config = nullptr;
        fflush(r->to);
        core_admin_log_reload(core, *r->text + strlen(fresh->messages));
        return core_confirm_finish_reload(core, old);
}

/* Truncates a text that is too long for one response, and appends the number of omitted lines. */
static void truncate_response(char *text)
{
        const size_t suffix_size = 64;
        char *end = strlen(text) > RESPONSE_SIZE_MAX ? memrchr(text, '\n', RESPONSE_SIZE_MAX - suffix_size)
                                                     : nullptr;
        size_t more = 0;

        if (!end)
                return;
        for (const char *c = end + 1; *c; c++)
                more += *c == '\n';
        snprintf(end + 1, suffix_size, "and %zu more lines\n", more);
}

static void finish_request(struct reload_request *request, int error, char *text)
{
        if (request->reply)
                api_reply_send(request->reply, error, text);
        else
                for (char *line; (line = strsep(&text, "\n"));)
                        log_line(error ? LOG_LEVEL_ERROR : LOG_LEVEL_INFO, "reload: %s", line);
        free(request);
}

static void start_next_load(const struct reload_queue *reload)
{
        const char *candidate = CORE_RUN_PATH(reload->core, PATH_CANDIDATE_CONFIG);

        config_loader_start(reload->loader, reload->first->dry_run ? candidate : reload->core->config->path,
                            reload->core->data_dir);
}

static void on_retry_timer(uv_timer_t *timer)
{
        const struct reload_queue *reload = timer->data;

        if (!reload->core->restart_scheduled)
                start_next_load(reload);
}

/* Postpones the reload and returns true if an online node encrypts with a key that is not in the new key
 * file. That node may just have switched to a new key without having sent a packet with it yet. The files are
 * read again after three heartbeat intervals. A reload is postponed only once. */
static bool postpone_if_key_mismatch(struct reload_queue *reload, const struct loaded_config *fresh)
{
        const struct core *core = reload->core;

        if (!fresh->config || reload->first->is_retry ||
            has_keys_of_all_online_nodes(core, &fresh->keys, nullptr))
                return false;
        reload->first->is_retry = true;
        uv_timer_start(&reload->retry_timer, on_retry_timer,
                       (uint64_t)(3 * core->config->heartbeat.us / 1000 + 1), 0);
        return true;
}

static json_t *describe_change(const struct core *core, struct config *fresh, const char *difference)
{
        json_t *changed = core_admin_changed_resources(core->config, fresh);

        return json_pack("{s:s, s:b, s:o, s:o*}", "difference", difference, "changes_arbiter",
                         is_arbiter_change(core, fresh), "resources", changed, "placement",
                         core_renumber_nodes(core, fresh) == 0 ? core_simulate_config(core, fresh, changed)
                                                               : nullptr);
}

static void complete_dry_run(struct core *core, struct reload_request *request, struct loaded_config *fresh)
{
        char *text = nullptr;
        size_t size;
        struct reload_report r = {.to = memory_stream_open(&text, &size), .dry_run = true};

        fputs(fresh->messages, r.to);
        if (core->rollback_config)
                fputs("'haven reload --confirm' is waiting for confirmation; run 'haven confirm' on this node first\n",
                      r.to);
        bool possible = fresh->config && !core->rollback_config &&
                        validate_and_apply_config(core, fresh, request->confirm, &r);
        fclose(r.to);
        truncate_response(text);
        if (possible)
                api_reply_object(request->reply, "check", describe_change(core, fresh->config, text));
        else
                api_reply_send(request->reply, -EINVAL, text);
        free(text);
        free(request);
}

static void complete_reload(struct reload_queue *reload, struct reload_request *request,
                            struct loaded_config *fresh)
{
        const char *end = nullptr;
        char *text = nullptr, *whole;
        size_t size;
        struct reload_report r = {.to = memory_stream_open(&text, &size), .text = &text};

        fputs(fresh->messages, r.to);
        if (fresh->config)
                end = validate_and_apply_config(reload->core, fresh, request->confirm, &r);
        else
                fputs("until the configuration errors above are fixed, havend might fail to start when this machine boots\n",
                      r.to);
        fclose(r.to);
        truncate_response(text);
        if (asprintf(&whole, "%s%s", text,
                     end ? end : "the reload was rejected as a whole, so nothing was changed") == -1)
                abort();
        core_admin_log_reload(reload->core, nullptr);
        if (end == no_difference && request->reply)
                api_reply_mark_unchanged(request->reply);
        finish_request(request, end ? 0 : -EINVAL, whole);
        free(whole);
        free(text);
}

static void on_config_loaded(void *user, struct loaded_config *fresh)
{
        struct reload_queue *reload = user;

        if (postpone_if_key_mismatch(reload, fresh))
                return;
        struct reload_request *request = reload->first;
        reload->first = request->next;
        /* Check for waiting requests before the response is sent, because the response can make the client's
         * next request arrive at once. If that request finds the queue empty, enqueue_reload() starts to load
         * the configuration for it, and the code below must not start a second load. */
        bool more = reload->first != nullptr;
        if (request->dry_run)
                complete_dry_run(reload->core, request, fresh);
        else
                complete_reload(reload, request, fresh);
        if (more && !reload->core->restart_scheduled)
                start_next_load(reload);
}

static int create_reload_queue(struct core *core)
{
        struct reload_queue *reload = calloc(1, sizeof(*reload));
        int error =
                reload ? config_loader_new(core->loop, on_config_loaded, reload, &reload->loader) : -ENOMEM;

        if (error) {
                free(reload);
                return error;
        }
        uv_timer_init(core->loop, &reload->retry_timer);
        reload->retry_timer.data = reload;
        reload->core = core;
        core->reload = reload;
        return 0;
}

static void enqueue_reload(struct core *core, span confirm, bool check, struct api_reply *reply)
{
        struct reload_request *request = calloc(1, sizeof(*request));
        int error = core->reload ? 0 : create_reload_queue(core);
        char text[] = "cannot start a thread to read the configuration: out of memory or threads";

        if (!request)
                abort();
        *request = (struct reload_request){.reply = reply, .confirm = confirm, .dry_run = check};
        if (error) {
                finish_request(request, error, text);
                return;
        }
        LL_APPEND(core->reload->first, request);
        if (core->reload->first == request)
                start_next_load(core->reload);
}

void core_reload(struct core *core, span confirm, struct api_reply *reply)
{
        enqueue_reload(core, confirm, false, reply);
}

void core_reload_dry_run(struct core *core, span confirm, struct api_reply *reply)
{
        enqueue_reload(core, confirm, true, reply);
}

void core_reload_close(struct core *core)
{
        if (!core->reload)
                return;
        uv_timer_stop(&core->reload->retry_timer);
        config_loader_free(core->reload->loader);
        while (core->reload->first) {
                struct reload_request *request = core->reload->first;
                char text[] = "havend is stopping or restarting; try again in a moment";
                core->reload->first = request->next;
                finish_request(request, -EAGAIN, text);
        }
}
