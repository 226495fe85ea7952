/* The director's IPVS backend (backend.h). It reads, compares and changes the kernel's table in small
 * batches, one batch per iteration of the event loop. */
#include "director/director_internal.h"

#include "base/file.h"
#include "base/log.h"
#include "base/path.h"
#include "director/ipvs/ipvs.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* --- Sysctls --- */

/* Sets net.ipv4.vs.NAME to `value`, for all users of IPVS. A failure is logged together with its `consequence`. */
static void ipvs_set_sysctl(const char *name, const char *value, const char *consequence)
{
        const char *path = PATH_FORMAT("/proc/sys/net/ipv4/vs/%s", name);
        int error = file_write_value(path, value);

        if (error)
                log_warning(
                        "director: cannot set %s to %s: %s; load balancing continues, but %s until you set this sysctl manually",
                        path, value, strerror(-error), consequence);
}

/* Enables the sysctls `sloppy_tcp` and `sloppy_sctp` if any service uses a hashing scheduler (sh or mh).
 * These sysctls let the kernel choose a server for a packet from the middle of a connection. After a
 * failover, the hash often selects the same server as before, which saves a connection that was never synchronized. */
static void enable_sloppy_mode_if_hashing(const struct director *d)
{
        bool hashed = false;

        for (size_t i = 0; i < d->plan->service_count; i++) {
                const struct virtual_service *s = &d->plan->service[i].service;
                hashed = hashed || strcmp(s->scheduler, "sh") == 0 || strcmp(s->scheduler, "mh") == 0;
        }
        if (!hashed)
                return;
        ipvs_set_sysctl("sloppy_tcp", "1", "a failover can break established TCP connections");
        ipvs_set_sysctl("sloppy_sctp", "1", "a failover can break established SCTP connections");
}

/* Writes to `text` a string that identifies the loaded IPVS module and the network namespace by their inode
 * numbers. If the string changes, the sysctls must be set again, because a reloaded module or a new namespace
 * begins with the kernel's defaults. */
static void format_ipvs_instance_id(char text[static 64])
{
        struct stat module = {0}, space = {0};

        if (stat("/sys/module/ip_vs", &module) == -1 || stat("/proc/self/ns/net", &space) == -1)
                log_warning(
                        "director: cannot check whether the IPVS sysctl settings are already applied, because "
                        "/sys/module/ip_vs or /proc/self/ns/net is not accessible (%s). Load balancing continues. "
                        "Check with sysctl that net.ipv4.vs.expire_nodest_conn and net.ipv4.vs.expire_quiescent_template are 1",
                        strerror(errno));
        snprintf(text, 64, "%llu %llu\n", (unsigned long long)module.st_ino,
                 (unsigned long long)space.st_ino);
}

/* Makes IPVS reassign clients whose server was removed or has weight 0. By default, IPVS keeps sending them
 * to that server. The sysctls are set only once, so that an administrator can change them afterwards. */
static void enable_connection_expiry(const struct director *d)
{
        char now[64], before[64];
        const char *slash = strrchr(d->state_prefix, '/');
        const char *path =
                slash ? PATH_FORMAT("%.*s/ipvs-settings", (int)(slash - d->state_prefix), d->state_prefix)
                      : "./ipvs-settings";

        format_ipvs_instance_id(now);
        (void)file_read_text(path, before, sizeof(before));
        if (strcmp(now, before) == 0)
                return;
        ipvs_set_sysctl("expire_nodest_conn", "1", "connections to a removed real server can hang");
        ipvs_set_sysctl("expire_quiescent_template", "1",
                        "persistent clients can stay on a real server whose weight is 0");
        int error = file_write_text(path, now, 0666);
        if (error)
                log_warning(
                        "director: cannot write %s: %s; load balancing is not affected, because the file only "
                        "records that the IPVS sysctl settings were applied",
                        path, strerror(-error));
}

/* --- Connection synchronization --- */

/* Configures when the kernel sends a connection's state to the standby node (ip_vs_sync_conn_needed()). By
 * default, the kernel does so at exactly the 3rd packet and then every 50 packets. One retransmission can
 * make it miss the 3rd packet, and a failover would then break the connection until the 53rd. With these
 * settings, the state is sent when the connection is established, and then every ten seconds while it is in
 * use. It is also repeated once, because multicast packets can be lost. */
static void set_sync_sysctls(void)
{
        const char *consequence = "a failover can break recently opened connections";

        ipvs_set_sysctl("sync_refresh_period", "10", consequence);
        ipvs_set_sysctl("sync_retries", "1", consequence);
        ipvs_set_sysctl("sync_threshold", "0\t0", consequence);
}

/* Starts or stops the sync daemon with the given role. Every node runs the backup daemon, and the active node
 * also runs the master. Does nothing if no sync interface is configured. Errors are logged. */
static void director_set_sync_daemon(struct director *d, enum sync_role role, bool run)
{
        struct sync_daemon there[2];
        int error;

        if (!d->setup.sync.interface[0] || !d->ipvs.kernel.socket || d->setup.never_active)
                return;
        director_begin_sync(d);
        error = ipvs_read_sync_daemons(&d->ipvs.kernel, there);
        if (!error && run != there[role].running) {
                error = run ? ipvs_start_sync_daemon(&d->ipvs.kernel, role, &d->setup.sync)
                            : ipvs_stop_sync_daemon(&d->ipvs.kernel, role);
                if (run && !error)
                        set_sync_sysctls();
        }
        if (error && error != d->ipvs.sync_error[role])
                log_warning(
                        "director: cannot configure connection synchronization %s on interface %s: %s; established connections can be lost in a failover; check the 'sync-interface' setting and the interface",
                        role == SYNC_MASTER ? "to the standby node" : "from the active node",
                        d->setup.sync.interface, strerror(-error));
        d->ipvs.sync_error[role] = error;
}

void director_restart_sync_daemons(struct director *d)
{
        director_set_sync_daemon(d, SYNC_MASTER, false);
        director_set_sync_daemon(d, SYNC_BACKUP, false);
        director_set_sync_daemon(d, SYNC_BACKUP, true);
        director_set_sync_daemon(d, SYNC_MASTER, d->active);
}

void director_retry_sync_daemons(struct director *d)
{
        if (d->ipvs.sync_error[SYNC_BACKUP])
                director_set_sync_daemon(d, SYNC_BACKUP, true);
        if (d->ipvs.sync_error[SYNC_MASTER])
                director_set_sync_daemon(d, SYNC_MASTER, d->active);
}

/* The kernel drops the connections of a removed server, and ties none to a server that is added later. */
static void request_replay_for_added_servers(struct director *d, const struct lb_change_list *c)
{
        for (size_t i = 0; i < c->count; i++)
                if (c->change[i].type == CHANGE_SERVER_ADD)
                        d->ipvs.parts = d->ipvs.has_connections = false;
}

/* --- The backend --- */

#define READ_BATCH_SIZE   16  /* services whose servers are read per step */
#define APPLY_BATCH_SIZE  128 /* changes that are applied per step */
#define UPDATE_BATCH_SIZE 16  /* changed services that are updated per step */

/* --- changes --- */

static void on_change_rejected(void *user, const struct lb_change *c, int error)
{
        struct director *d = user;
        char what[CHANGE_TEXT_SIZE], why[IPVS_ERROR_SIZE];

        /* Removing an entry that is already gone counts as success. */
        if ((c->type == CHANGE_SERVER_REMOVE || c->type == CHANGE_SERVICE_REMOVE) &&
            (error == -ESRCH || error == -ENOENT))
                return;
        if (d->ipvs.rejected_count++ == 0)
                snprintf(d->ipvs.rejection_text, sizeof(d->ipvs.rejection_text), "%s: %s",
                         lb_change_format(c, what), ipvs_explain_error(c, error, why));
}

/* Adds the configured virtual services to the saved list of services that this director owns and may
 * therefore remove from the kernel. Services that the director set up earlier stay on the list until they are
 * removed. */
static int record_planned_services_as_owned(struct director *d)
{
        struct lb_table fresh = {0};
        char path[DIRECTOR_PATH_SIZE];
        int error = 0;

        for (size_t i = 0; i < d->plan->service_count && !error; i++) {
                const struct virtual_service *s = &d->plan->service[i].service;
                if (!lb_table_find_service(&d->ipvs.owned, &s->key) && !lb_table_add_service(&fresh, s))
                        error = -ENOMEM;
        }
        for (size_t i = 0; i < fresh.count && !error; i++)
                error = lb_table_add_service(&d->ipvs.owned, &fresh.service[i]) ? 0 : -ENOMEM;
        lb_table_sort(&d->ipvs.owned, nullptr);
        if (!error && fresh.count)
                error = director_save_services(director_state_path(d, "services", path), &d->ipvs.owned);
        lb_table_free(&fresh);
        return error;
}

static void forget_all_owned_services(struct director *d)
{
        char path[DIRECTOR_PATH_SIZE];

        lb_table_free(&d->ipvs.owned);
        director_save_services(director_state_path(d, "services", path), &d->ipvs.owned);
}

/* Drops the virtual services that are no longer configured from the list of services that this director owns.
 * Drops all of them if the director is neither active nor eligible to take over. Called once the kernel's
 * table is up to date. */
static void forget_unused_owned_services(struct director *d)
{
        if (!d->active && !d->eligible) {
                forget_all_owned_services(d);
        } else if (d->ipvs.owned.count != d->plan->service_count) {
                lb_table_free(&d->ipvs.owned);
                record_planned_services_as_owned(d);
        }
}

static void fail_with_errno(struct director *d, const char *what, int error)
{
        char text[160];

        snprintf(text, sizeof(text), "%s: %s", what, strerror(-error));
        director_fail_task(d, text);
}

static void report_table_restored(struct director *d)
{
        char change[CHANGE_TEXT_SIZE], text[CHANGE_TEXT_SIZE + 160];

        snprintf(text, sizeof(text),
                 "the IPVS table was modified outside haven and has been restored (%zu changes; the first "
                 "was %s)",
                 d->ipvs.changes.count, lb_change_format(&d->ipvs.changes.change[0], change));
        d->setup.on_event(d->setup.user, DIRECTOR_EV_MESSAGE, text);
}

/* Records a successful update of the kernel's table. The desired table becomes the cached table `d->actual`.
 * If this task has read the kernel's table, that copy is kept in `d->ipvs.last_read`, because it has the
 * traffic counters. */
static void update_cached_table(struct director *d)
{
        d->error_text[0] = '\0';
        director_note_table_change(d);
        d->plan_changed = false;
        d->ipvs.cache_valid = true;
        if (d->ipvs.uses_cache) {
                lb_table_free(&d->actual);
                if (d->task == TASK_START)
                        d->verify_due = INSTANT_LONG_AGO;
        } else {
                d->verify_due = instant_add(d->now, TABLE_VERIFY_INTERVAL);
                director_count_replies(d, &d->actual);
                lb_table_free(&d->ipvs.last_read);
                d->ipvs.last_read = d->actual;
                d->counters_read_at = d->now;
        }
        d->actual = d->desired;
        d->desired = (struct lb_table){0};
        forget_unused_owned_services(d);
        bool preloaded = !d->active && d->actual.count > 0;
        if (preloaded && !d->preloaded)
                log_info(
                        "director: ready to take over; %zu virtual services are preloaded into the IPVS table",
                        d->actual.count);
        d->preloaded = preloaded;
}

/* Completes the task after all changes have been sent to the kernel. */
static void complete_task(struct director *d)
{
        char text[sizeof(d->error_text)];

        if (d->ipvs.rejected_count && d->ipvs.uses_cache) {
                /* The kernel rejected changes that were computed from the cached table, so the cache was
                 * stale. Begin again by reading the kernel's table. */
                director_begin_task(d, d->task);
                return;
        }
        if (d->ipvs.rejected_count) {
                snprintf(text, sizeof(text), "the kernel rejected %zu of %zu IPVS changes; the first was %s",
                         d->ipvs.rejected_count, d->ipvs.changes.count, d->ipvs.rejection_text);
                director_fail_task(d, text);
                return;
        }
        if (d->ipvs.changes.count && d->task == TASK_VERIFY && !d->plan_changed)
                report_table_restored(d);
        for (size_t i = 0; i < d->ipvs.changes.count && d->setup.on_change; i++)
                d->setup.on_change(d->setup.user, &d->ipvs.changes.change[i]);
        request_replay_for_added_servers(d, &d->ipvs.changes);
        director_note_removals(d, &d->ipvs.changes);
        d->ipvs.has_served = d->active = d->active || d->task == TASK_START;
        if (d->task == TASK_START || d->plan_changed) {
                enable_sloppy_mode_if_hashing(d);
                enable_connection_expiry(d);
        }
        update_cached_table(d);
        if (d->task != TASK_STOP)
                director_set_sync_daemon(d, d->active ? SYNC_MASTER : SYNC_BACKUP, true);
        director_check_ip_forwarding(d);
        switch (d->task) {
        case TASK_START:
                d->changes_pending = true;
                director_finish_task(d, DIRECTOR_EV_STARTED, "");
                break;
        case TASK_STOP: director_finish_task(d, DIRECTOR_EV_STOPPED, ""); break;
        case TASK_VERIFY: director_begin_task(d, TASK_NONE); break;
        case TASK_PROBE:
        case TASK_NONE: break;
        }
}

static void skip_keep_on_stop_services(struct director *d)
{
        size_t kept = 0;

        for (size_t i = 0; i < d->ipvs.changes.count; i++) {
                const struct plan_service *s =
                        plan_find_service(d->plan, &d->ipvs.changes.change[i].service->key);
                if (!s || !s->keep_on_stop)
                        d->ipvs.changes.change[kept++] = d->ipvs.changes.change[i];
        }
        d->ipvs.changes.count = kept;
}

static void compute_changes(struct director *d)
{
        bool sweep = d->setup.remove_foreign_services && (d->active || d->task != TASK_VERIFY);
        int error = director_build_desired_table(d);

        if (!d->active && d->task != TASK_START)
                director_omit_forgotten_servers(d, &d->desired);
        if (!error && d->ipvs.uses_cache)
                error = record_planned_services_as_owned(d);
        if (!error)
                error = lb_table_diff(&d->desired, &d->actual, &d->ipvs.owned, sweep, &d->ipvs.changes);
        if (d->task == TASK_STOP && d->setup.allow_keep_on_stop)
                skip_keep_on_stop_services(d);
        d->ipvs.phase = PHASE_APPLY;
        if (error)
                fail_with_errno(d, "cannot compare the kernel's IPVS table with the configuration", error);
        else if (d->ipvs.changes.count == 0)
                complete_task(d);
}

static bool are_all_services_in_kernel(const struct director *d)
{
        for (size_t i = 0; i < d->plan->service_count; i++)
                if (!lb_table_find_service(&d->actual, &d->plan->service[i].service.key))
                        return false;
        return d->plan->service_count > 0;
}

/* Completes TASK_PROBE. If all of the plan's services are in the kernel, the director adopts them and becomes
 * active. */
static void finish_probe(struct director *d)
{
        if (!are_all_services_in_kernel(d)) {
                director_finish_task(
                        d, DIRECTOR_EV_TABLE_ABSENT,
                        "the load balancer is not running on this node (the virtual services are not in the kernel's IPVS table)");
                return;
        }
        d->active = d->plan_changed = true;
        d->preloaded = false;
        d->task = TASK_VERIFY;
        d->setup.on_event(d->setup.user, DIRECTOR_EV_TABLE_PRESENT, "");
}

/* Loads the list of services that a previous process set up. */
static void load_owned_services(struct director *d)
{
        char path[DIRECTOR_PATH_SIZE];

        if (!d->ipvs.owned.count)
                director_load_services(director_state_path(d, "services", path), &d->ipvs.owned);
}

static int open_ipvs(struct director *d)
{
        int error = d->ipvs.kernel.socket ? 0 : ipvs_open(&d->ipvs.kernel);

        if (error)
                return error;
        load_owned_services(d);
        return record_planned_services_as_owned(d);
}

static void read_services(struct director *d)
{
        int error = open_ipvs(d);

        d->ipvs.cache_valid = false;
        lb_table_free(&d->actual);
        if (error == -ENOENT && !d->ipvs.kernel.socket) {
                if (d->task == TASK_STOP) /* Without IPVS, there is nothing to remove. */
                        director_finish_task(d, DIRECTOR_EV_STOPPED, "");
                else
                        director_fail_task(
                                d,
                                "the kernel does not support IPVS; load the ip_vs module, or set backend = nft in the director section");
                return;
        }
        if (!error)
                error = ipvs_read_services(&d->ipvs.kernel, &d->actual);
        d->ipvs.phase = PHASE_READ_SERVERS;
        if (error)
                fail_with_errno(d, "cannot read the IPVS table", error);
        else if (d->task == TASK_PROBE)
                finish_probe(d);
        else if (d->task == TASK_STOP && !d->eligible)
                /* All services will be removed, and their servers with them, so the servers need not be
                 * read. */
                d->ipvs.phase = PHASE_COMPARE;
}

static void read_servers(struct director *d)
{
        int error = 0;

        for (size_t n = 0; n < READ_BATCH_SIZE && d->ipvs.read_count < d->actual.count && !error;
             d->ipvs.read_count++) {
                struct virtual_service *s = &d->actual.service[d->ipvs.read_count];
                if (!lb_table_find_service(&d->ipvs.owned, &s->key))
                        continue;
                error = ipvs_read_servers(&d->ipvs.kernel, s);
                n++;
        }
        if (error)
                fail_with_errno(d, "cannot read the IPVS table", error);
        else if (d->ipvs.read_count == d->actual.count)
                d->ipvs.phase = PHASE_COMPARE;
}

static void apply_change_batch(struct director *d)
{
        size_t left = d->ipvs.changes.count - d->ipvs.applied_count,
               n = left < APPLY_BATCH_SIZE ? left : APPLY_BATCH_SIZE;
        int error = ipvs_apply_changes(&d->ipvs.kernel, d->ipvs.changes.change + d->ipvs.applied_count, n,
                                       on_change_rejected, d);

        d->ipvs.applied_count += n;
        if (error)
                fail_with_errno(d, "cannot update the IPVS table", error);
        else if (d->ipvs.applied_count == d->ipvs.changes.count)
                complete_task(d);
}

/* Resets the backend's state for a new task. A task normally starts by reading the kernel's table. In two
 * cases, it trusts the cached copy instead:
 *
 * - A standby director with a preloaded table is started. It begins serving clients first, and reads the
 *   table immediately afterwards.
 * - An active director gets a new plan. Changes by other programs are then detected by the periodic
 *   verification, or when they cause the kernel to reject one of the director's changes. */
static void reset_task_state(struct director *d)
{
        bool was_preloaded = d->task == TASK_START && d->preloaded;
        bool renews = d->task == TASK_VERIFY && d->active && d->plan_changed;

        lb_change_list_free(&d->ipvs.changes);
        d->ipvs.applied_count = d->ipvs.read_count = d->ipvs.rejected_count = 0;
        d->ipvs.rejection_text[0] = '\0';
        d->ipvs.uses_cache = d->ipvs.cache_valid && (was_preloaded || renews);
        d->ipvs.cache_valid = false;
        d->ipvs.phase = d->ipvs.uses_cache ? PHASE_COMPARE : PHASE_READ_SERVICES;
        d->ipvs.task_serial = d->task_serial;
        if (d->task == TASK_STOP)
                director_set_sync_daemon(d, SYNC_MASTER, false);
        if (d->ipvs.has_served && !d->active)
                director_hand_connections_over(d);
        d->ipvs.has_served = d->active;
}

static void step_task(struct director *d)
{
        if (d->ipvs.task_serial != d->task_serial)
                reset_task_state(d);
        switch (d->ipvs.phase) {
        case PHASE_READ_SERVICES: read_services(d); break;
        case PHASE_READ_SERVERS: read_servers(d); break;
        case PHASE_COMPARE: compute_changes(d); break;
        case PHASE_APPLY: apply_change_batch(d); break;
        }
}

/* --- incremental updates --- */

/* A batch of services to update, each with its current and its desired state. */
struct update_batch {
        size_t count;
        struct {
                struct virtual_service *actual, wanted;
        } service[UPDATE_BATCH_SIZE];
        struct lb_change_list changes;
};

/* Adds service `i` of the plan to the batch, together with the changes that bring its entry up to date.
 * Usually there is only one change. Returns 0 or a negative errno. */
static int add_service_to_batch(struct director *d, size_t i, struct update_batch *to)
{
        struct virtual_service *actual = lb_table_find_service(&d->actual, &d->plan->service[i].service.key);
        struct virtual_service *wanted = &to->service[to->count].wanted;

        if (!actual && !d->active && director_standby_scope(d, i) == STANDBY_SERVICE_OMITTED)
                return 0;
        int error = actual ? director_build_service(d, i, d->now, wanted) : -ENOENT;
        if (error)
                return error;
        to->service[to->count++].actual = actual;
        return lb_service_diff(wanted, actual, &to->changes);
}

/* Finishes a batch. On success, updates the cached table. On failure, the kernel's state is unknown, so
 * schedules a verification that reads and repairs the whole table. */
static void finish_batch(struct director *d, struct update_batch *batch, bool made)
{
        if (made)
                director_report_changes(d, &batch->changes);
        request_replay_for_added_servers(d, &batch->changes);
        director_note_removals(d, &batch->changes);
        if (batch->count > 0)
                director_note_table_change(d);
        for (size_t i = 0; i < batch->count; i++) {
                lb_service_free_servers(made ? batch->service[i].actual : &batch->service[i].wanted);
                if (made)
                        *batch->service[i].actual = batch->service[i].wanted;
        }
        if (!made) {
                d->ipvs.cache_valid = false;
                d->verify_due = INSTANT_LONG_AGO;
        }
        lb_change_list_free(&batch->changes);
}

/* Updates in the kernel the services whose desired state has changed, up to UPDATE_BATCH_SIZE in one request.
 * Starts a verification of the whole table if one is due. */
static void maintain_table(struct director *d)
{
        struct update_batch s = {0};
        size_t i = 0;
        int error = 0;

        if (d->ipvs.forget_steps && !d->active) { /* The next step updates the whole table. */
                d->verify_due = instant_add(d->now, TABLE_VERIFY_INTERVAL);
                return;
        }
        while (s.count < UPDATE_BATCH_SIZE && !error && (i = farm_pop_changed_service(d->farm)) != SIZE_MAX)
                error = add_service_to_batch(d, i, &s);
        d->changes_pending = s.count == UPDATE_BATCH_SIZE;
        d->ipvs.rejected_count = 0;
        if (!error)
                error = ipvs_apply_changes(&d->ipvs.kernel, s.changes.change, s.changes.count,
                                           on_change_rejected, d);
        if (error != -ENOENT && (error || d->ipvs.rejected_count))
                log_warning(
                        "director: cannot update the IPVS table: %s; haven reads the table again and retries",
                        error ? strerror(-error) : d->ipvs.rejection_text);
        finish_batch(d, &s, !error && !d->ipvs.rejected_count);
        d->ipvs.rejected_count = 0;
        if (!d->changes_pending && instant_reached(d->now, d->verify_due))
                director_begin_task(d, TASK_VERIFY);
}

static bool is_busy(const struct director *d)
{
        return d->ipvs.is_handing_over;
}

/* --- status information --- */

/* Copies the director's own services from `from`, and counts the others in `ret_foreign`. If `fresh` is set,
 * the servers are read from the kernel; otherwise they are copied too. */
static int copy_owned_services(struct director *d, const struct lb_table *from, bool fresh,
                               struct lb_table *to, size_t *ret_foreign)
{
        int error = 0;

        for (size_t i = 0; i < from->count && !error; i++) {
                const struct virtual_service *s = &from->service[i];
                if (!lb_table_find_service(&d->ipvs.owned, &s->key)) {
                        ++*ret_foreign;
                        continue;
                }
                struct virtual_service *copy = lb_table_add_service(to, s);
                error = !copy ? -ENOMEM : fresh ? ipvs_read_servers(&d->ipvs.kernel, copy) : 0;
                for (size_t k = 0; !fresh && k < s->count && !error; k++)
                        error = lb_service_add_server(copy, &s->server[k]);
        }
        return error;
}

/* Implements director_read_table(). A large table takes too long to read here, so this function returns the
 * cached copy and has the event loop refresh it. A later call then gets recent counters. */
static int read_table(struct director *d, struct lb_table *ret_table, size_t *ret_foreign, span *ret_age)
{
        bool fresh = d->plan->service_count <= READ_BATCH_SIZE;
        struct lb_table now = {0};

        if (!d->ipvs.kernel.socket)
                return -ENOENT;
        int error = fresh ? ipvs_read_services(&d->ipvs.kernel, &now) : 0;

        *ret_age = fresh ? SPAN_ZERO : span_between(d->counters_read_at, instant_now());
        if (!error)
                error = copy_owned_services(d, fresh ? &now : &d->ipvs.last_read, fresh, ret_table,
                                            ret_foreign);
        lb_table_free(&now);
        if (ret_age->us > span_s(1).us && d->task == TASK_NONE)
                d->verify_due = instant_min(d->verify_due, instant_now());
        return error;
}

/* --- backend interface --- */

static void free_backend(struct director *d)
{
        if (d->ipvs.sync)
                director_end_sync(d->ipvs.sync);
        director_free_replies(d->ipvs.replies);
        ipvs_close(&d->ipvs.kernel);
        lb_table_free(&d->ipvs.idle);
        lb_table_free(&d->ipvs.forgotten);
        lb_change_list_free(&d->ipvs.changes);
        lb_table_free(&d->ipvs.owned);
        lb_table_free(&d->ipvs.last_read);
}

bool director_ipvs_is_available(struct director *d)
{
        return d->ipvs.kernel.socket || ipvs_open(&d->ipvs.kernel) != -ENOENT;
}

/* Begins to receive connections. A kernel without IPVS is reported only when the table is set up. */
static void prepare_standby(struct director *d)
{
        struct lb_table kept;
        char path[DIRECTOR_PATH_SIZE];

        director_load_services(director_state_path(d, "services", path), &kept);
        d->preloaded = kept.count > 0;
        lb_table_free(&kept);
        if (director_ipvs_is_available(d))
                director_set_sync_daemon(d, SYNC_BACKUP, true);
}

static void remove_standby_table(struct director *d)
{
        struct lb_change_list c = {0};
        struct lb_table none = {0};

        d->ipvs.cache_valid = false;
        if (!d->ipvs.kernel.socket)
                return; /* Without IPVS, there is nothing to remove. */
        load_owned_services(d);
        int error = lb_table_diff(&none, &d->ipvs.owned, &d->ipvs.owned, false, &c);
        if (!error)
                error = ipvs_apply_changes(&d->ipvs.kernel, c.change, c.count, on_change_rejected, d);
        if (error)
                log_warning(
                        "director: cannot remove the virtual services from the IPVS table: %s; list them with 'ipvsadm -Ln', and remove them with 'ipvsadm -D'",
                        strerror(-error));
        else
                forget_all_owned_services(d);
        lb_change_list_free(&c);
        director_set_sync_daemon(d, SYNC_BACKUP, false);
}

const struct director_backend_ops director_ipvs_backend = {
        .name = "ipvs",
        .counts_bytes = true,
        .can_preload = true,
        .free = free_backend,
        .prepare_standby = prepare_standby,
        .remove_standby_table = remove_standby_table,
        .step_task = step_task,
        .maintain_table = maintain_table,
        .is_busy = is_busy,
        .read_table = read_table,
};
