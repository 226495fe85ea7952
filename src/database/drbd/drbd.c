/* The DRBD engine of haven-data: runs drbdadm for each action of plan.c, based on the state that inspect.c
 * has read. */
#include "database/drbd/engine_internal.h"

#include "base/cleanup.h"
#include "base/parse.h"
#include "base/text.h"
#include "database/drbd/drbd.h"
#include "database/error_text.h"
#include "database/keep_data.h"
#include "database/operation_protocol.h"
#include "database/role.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/* --- Blank disks --- */

/* Checks whether a DRBD backing disk is blank. Reads bypass the page cache, because the cache does not
 * reflect the writes that DRBD makes below it. */

#define BLANK_CHECK_BYTES   (1024 * 1024)
#define DIRECT_IO_ALIGNMENT 4096

static int is_region_zeroed(int fd, off_t at, char *bytes)
{
        ssize_t n = pread(fd, bytes, BLANK_CHECK_BYTES, at);

        if (n < 0)
                return -errno;
        for (ssize_t i = 0; i < n; i++)
                if (bytes[i] != 0)
                        return 0;
        return n > 0;
}

/* Returns 1 if the first megabyte of the disk, and with `whole` also the last megabyte, contains only zeros.
 * Returns 0 if not, and a negative errno if the disk cannot be read. */
static int drbd_disk_is_blank(const char *path, bool whole)
{
        auto_close int fd = open(path, O_RDONLY | O_DIRECT | O_CLOEXEC);

        if (fd == -1)
                return -errno;
        char *bytes = aligned_alloc(DIRECT_IO_ALIGNMENT, BLANK_CHECK_BYTES);
        if (bytes == nullptr)
                abort();
        off_t size = lseek(fd, 0, SEEK_END);
        int blank = is_region_zeroed(fd, 0, bytes);
        if (blank == 1 && whole && size > BLANK_CHECK_BYTES)
                blank = is_region_zeroed(
                        fd, (size - BLANK_CHECK_BYTES) / DIRECT_IO_ALIGNMENT * DIRECT_IO_ALIGNMENT, bytes);
        free(bytes);
        return blank;
}

/* --- The engine --- */

#define CONNECT_RETRY_MS    2000  /* Interval between connection attempts. */
#define REFUSED_RETRY_MS    10000 /* Interval between attempts after DRBD has refused the replica. */
#define DEVICE_UP_RETRY_MS  5000
#define SHOW_INTERVAL_MS    10000
#define RESTORE_RETRY_MS    2000
#define FIRST_CONNECTION_MS 20000
/* Interval between attempts to read the DRBD metadata of an unusable disk. */
#define METADATA_PROBE_INTERVAL_MS 3000
#define COMMAND_ATTEMPTS_MAX       5 /* Failures in a row before haven gives up on an action. */

const char *drbd_peer_name(const struct data_context *d)
{
        const struct drbd_engine *drbd = d->engine_state;

        return drbd->setup.peer == DATA_NO_NODE ? "the other node" : d->settings.node[drbd->setup.peer].name;
}

static int engine_init(struct data_context *d)
{
        struct drbd_engine *drbd = calloc(1, sizeof(*drbd));

        if (drbd == nullptr)
                abort();
        d->engine_state = drbd;
        if (!drbd_setup_init(d, &drbd->setup))
                return -1;
        data_marker_reserve_space(&d->settings);
        int r = drbd_handler_listen(&drbd->handler, drbd->setup.socket);
        if (r != 0) {
                data_set_status(d, "cannot create socket %s: %s", drbd->setup.socket, data_error_text(-r));
                return -1;
        }
        d->wakeup_fd = drbd->handler.listen_fd;
        drbd_refusal_open_kernel_log(&drbd->refusal);
        /* If the state file shows that this node was primary when haven-data restarted, report that role
         * until the device has been inspected. */
        if (!epoch_is_none(d->persistent.led) && !d->persistent.left)
                drbd->last_observed.role = DATA_ROLE_PRIMARY;
        return 0;
}

/* Running DRBD's programs. */

static const struct {
        const char *word, *option;
} action_commands[DRBD_ACTION_COUNT] = {
        [DRBD_ACTION_UP] = {"adjust", nullptr}, /* Also completes a partly configured device. */
        [DRBD_ACTION_DOWN] = {"down", nullptr},
        [DRBD_ACTION_CONNECT] = {"connect", nullptr},
        [DRBD_ACTION_DISCARD_MY_DATA] = {"connect", "--discard-my-data"},
        [DRBD_ACTION_DISCONNECT] = {"disconnect", "--force"},
        [DRBD_ACTION_PROMOTE] = {"primary", nullptr},
        [DRBD_ACTION_FORCE_PROMOTE] = {"primary", "--force"},
        [DRBD_ACTION_DEMOTE] = {"secondary", nullptr},
        [DRBD_ACTION_RESUME_IO] = {"resume-io", nullptr},
        [DRBD_ACTION_DETACH] = {"detach", "--force"},
        [DRBD_ACTION_INVALIDATE_PEER] = {"invalidate-remote", nullptr},
};

/* Creates the DRBD device and attaches its disk without connecting to the peer; a later `drbdadm adjust`
 * connects. DRBD 8.4 has no `adjust --skip-net`, so it needs three separate commands. */
static enum data_step_result attach_disk(struct data_context *d, const struct drbd_engine *drbd)
{
        char *adm = (char *)drbd->setup.drbdadm, *config = (char *)drbd->setup.config,
             *resource = d->settings.resource;
        char *steps = "\"$0\" -c \"$1\" new-resource \"$2\"; \"$0\" -c \"$1\" new-minor \"$2\"; "
                      "exec \"$0\" -c \"$1\" attach \"$2\"";
        char *eight[] = {"/bin/sh", "-c", steps, adm, config, resource, nullptr};
        char *nine[] = {adm, "-c", config, "adjust", "--skip-net", resource, nullptr};

        return data_job_start_step(d, "attach", drbd->setup.version >= 9 ? nine : eight, nullptr);
}

static enum data_step_result start_drbdadm(struct data_context *d, const char *word, const char *option)
{
        struct drbd_engine *drbd = drbd_get_engine(d);
        char *argv[] = {drbd->setup.drbdadm,
                        "-c",
                        drbd->setup.config,
                        (char *)word,
                        (char *)(option ? option : d->settings.resource),
                        option ? d->settings.resource : nullptr,
                        nullptr};

        return data_job_start_step(d, word, argv, nullptr);
}

/* Returns the last line of the job's output, which states the result. */
static const char *last_output_line(struct data_job *job)
{
        size_t n = strlen(job->output_tail);

        while (n > 0 && (job->output_tail[n - 1] == '\n' || job->output_tail[n - 1] == ' '))
                job->output_tail[--n] = '\0';
        char *line = strrchr(job->output_tail, '\n');
        return line ? line + 1 : job->output_tail[0] ? job->output_tail : "no error output";
}

/* Sets drbd->has_existing_data if a never synchronized disk contains data from before DRBD was set up. The check
 * is skipped if DRBD itself may have written to the disk. Returns false if the disk is unreadable, so that
 * the disk is not reported as empty. */
static bool detect_existing_data(struct data_context *d, struct drbd_engine *drbd)
{
        bool receives = drbd_is_peer_connected(drbd) && drbd->state.peer_disk > DRBD_DISK_INCONSISTENT;

        if (!drbd->never_synced || receives || drbd->state.primary)
                return true;
        int blank = drbd_disk_is_blank(d->settings.disk, false);
        if (blank < 0)
                data_set_status(d, "cannot read %s: %s", d->settings.disk, data_error_text(-blank));
        drbd->has_existing_data = blank != 1;
        return blank >= 0;
}

/* Handles a data generation that has begun without the peer. That is normal on the last primary, and on a
 * secondary whose primary has lost its disk. Otherwise the device was promoted outside haven, and may have
 * lost acknowledged writes (replication rule K7). Returns true if the generation is legitimate. */
static bool accept_new_generation(struct data_context *d, const struct drbd_engine *drbd)
{
        const struct data_persistent_state *p = &d->persistent;

        if (p->unproven)
                return false;
        if (drbd->stayed_secondary || epoch_compare(p->led, p->epoch) >= 0 ||
            d->desired.begin != DATA_START_VERIFIED)
                return true;
        data_log_event(d, "this replica was promoted outside haven, so it cannot take over until it has been "
                          "resynchronized");
        (void)data_invalidate_replica(d);
        return false;
}

static void check_and_save_data_generation(struct data_context *d, struct drbd_engine *drbd,
                                           const uint64_t generation[static DRBD_GENERATION_COUNT])
{
        bool whole = drbd->state.exists &&
                     (drbd->state.primary ||
                      (drbd_is_peer_connected(drbd) && drbd->state.disk == DRBD_DISK_UP_TO_DATE));
        uint64_t remembered = strtoull(d->persistent.note, nullptr, 16);

        /* DRBD keeps the identifier at which the nodes parted in the second place. */
        if (remembered != 0 && generation[0] != remembered && generation[1] == remembered)
                whole |= accept_new_generation(d, drbd);
        drbd->stayed_secondary = !drbd->state.primary;
        drbd->wrote_alone = generation[1] != 0;
        drbd->never_synced = generation[0] == DRBD_GENERATION_JUST_CREATED;
        drbd->data_outdated = !whole && remembered != 0;
        for (size_t i = 0; i < DRBD_GENERATION_COUNT; i++)
                drbd->data_outdated &= generation[i] != remembered;
        if (!whole || drbd->never_synced || generation[0] == remembered)
                return;
        text_format(d->persistent.note, sizeof(d->persistent.note), "%016" PRIx64, generation[0]);
        (void)data_state_save(&d->settings, &d->persistent);
}

static enum data_step_result start_metadata_probe(struct data_context *d, struct drbd_engine *drbd)
{
        drbd->probed_state = drbd->state;
        return start_drbdadm(d, "get-gi", nullptr);
}

/* Processes the output of `get-gi`: the generation identifiers, or nothing if there is no metadata. */
static bool handle_metadata_probe_result(struct data_context *d, struct drbd_engine *drbd)
{
        uint64_t generation[DRBD_GENERATION_COUNT];

        /* The device was promoted outside haven meanwhile, so the output may describe the earlier data. */
        if (drbd->state.primary && !drbd->probed_state.primary)
                return true;
        drbd->resize_checked = false;
        drbd->probe_next = data_now_ms() + METADATA_PROBE_INTERVAL_MS;
        for (const char *at = d->job.output_tail; *at; at += strcspn(at, "\n"), at += *at == '\n')
                if (drbd_generations_parse(at, generation)) {
                        check_and_save_data_generation(d, drbd, generation);
                        drbd->has_metadata = true;
                        return drbd->probed = detect_existing_data(d, drbd);
                }
        /* The device came up or lost its disk while get-gi was running. handle_steady_state() runs get-gi
         * again. */
        if (drbd->state.exists)
                return true;
        drbd->has_metadata = false;
        /* get-gi prints nothing if the disk has no metadata. */
        drbd->probed =
                WIFEXITED(d->job.status) && d->job.output_tail[strspn(d->job.output_tail, " \n")] == '\0';
        if (!drbd->probed)
                data_set_status(d, "cannot read the DRBD metadata on %s: %s", d->settings.disk,
                                last_output_line(&d->job));
        return drbd->probed;
}

static void record_success(struct data_context *d, struct drbd_engine *drbd, const char *name)
{
        if (strcmp(name, "primary") == 0)
                drbd->failed_promotions = 0;
        else if (strcmp(name, "adjust") == 0)
                drbd->detached = drbd->needs_adjust = false;
        else if (strcmp(name, "attach") == 0)
                drbd->detached = false, drbd->needs_adjust = true;
        else if (strcmp(name, "create-md") == 0)
                drbd->probed = d->persistent.suspect = false, drbd->probe_next = drbd->up_next = 0;
        else if (strcmp(name, "invalidate-remote") == 0)
                d->persistent.resync_peer = false;
        else if (strcmp(name, "mkfs") == 0)
                drbd->needs_mkfs = false;
        else if (strcmp(name, "connect") == 0)
                drbd->handler.split_brain = false;
        if (TEXT_IS_ONE_OF(name, "create-md", "invalidate-remote"))
                (void)data_save_persistent_state(d);
}

static bool handle_job_result(struct data_context *d, struct drbd_engine *drbd)
{
        const char *name = d->job.name;
        bool good = d->job.status == 0;

        drbd->state_valid = false; /* The command may have changed the state. */
        drbd_hide_secret(d->job.output_tail, drbd->setup.secret);
        if (strcmp(name, "verify") == 0) {
                drbd_compare_handle_job_result(d, drbd, good ? nullptr : last_output_line(&d->job));
                return true;
        }
        if (strcmp(name, "get-gi") == 0)
                return handle_metadata_probe_result(d, drbd);
        /* The next `drbdadm get-gi` shows whether check-resize has found the metadata. */
        if (strcmp(name, "check-resize") == 0) {
                drbd->resize_checked = true;
                drbd->probe_next = 0;
                return true;
        }
        if (strcmp(name, "show") == 0) {
                drbd->unsafe_options = good && drbd->state.disk == DRBD_DISK_UP_TO_DATE &&
                                       drbd_is_peer_connected(drbd) &&
                                       !drbd_options_are_safe(d->job.output_tail);
                return true;
        }
        if (strncmp(name, "lv", 2) == 0) {
                drbd_snapshot_handle_job_result(d, &drbd->snapshot, drbd->state.out_of_sync_bytes);
                return true;
        }
        if (!good) {
                /* Demotion is expected to fail until the users of the device have been stopped. */
                drbd->failure_count += strcmp(name, "secondary") != 0;
                drbd->failed_promotions += strcmp(name, "primary") == 0;
                drbd->detached &= strcmp(name, "detach") != 0;
                return data_fail(d, "%s%s failed: %s", strcmp(name, "mkfs") == 0 ? "" : "drbdadm ", name,
                                 last_output_line(&d->job));
        }
        drbd->failure_count = 0;
        record_success(d, drbd, name);
        return true;
}

/* Steps toward the desired state. */

static enum data_step_result start_create_md(struct data_context *d, struct drbd_engine *drbd)
{
        char *argv[] = {drbd->setup.drbdadm, "-c",        drbd->setup.config,   "--",
                        "--force",           "create-md", d->settings.resource, nullptr};

        return data_job_start_step(d, "create-md", argv, nullptr);
}

/* `drbdadm invalidate` would not do, because DRBD refuses a disk whose generations the primary has forgotten. */
static enum data_step_result reset_metadata(struct data_context *d, struct drbd_engine *drbd)
{
        if (drbd->failure_count == 0)
                data_log_event(d, "replacing this node's copy with a complete copy from %s",
                               drbd_peer_name(d));
        drbd->handler.split_brain = false;
        return start_create_md(d, drbd);
}

/* Creates DRBD metadata, but only on a blank disk. An operator must decide about a disk with data. */
static enum data_step_result create_metadata(struct data_context *d, struct drbd_engine *drbd)
{
        int blank = drbd_disk_is_blank(d->settings.disk, true);

        if (blank == 1) {
                data_set_status(d, "creating DRBD metadata on the empty disk %s", d->settings.disk);
                return start_create_md(d, drbd);
        }
        drbd->probed = false; /* Probe again: an operator may create the metadata manually. */
        if (blank < 0)
                data_set_status(d, "cannot read %s: %s", d->settings.disk, data_error_text(-blank));
        else if (data_state_node_ever_had_data(&d->persistent))
                data_set_status(
                        d,
                        "%s contains data but no DRBD metadata at its end. If the disk was "
                        "enlarged, see \"Growing a disk\" in haven-databases(5). Run 'drbdadm create-md %s' only if it is a replacement disk",
                        d->settings.disk, d->settings.resource);
        else
                data_set_status(
                        d,
                        "%s contains data but no DRBD metadata. To create the metadata, run 'drbdadm create-md %s'; that command explains the effect on the data before it writes to the disk",
                        d->settings.disk, d->settings.resource);
        return DATA_STEP_FAILED;
}

/* Creates a file system on a blank device, so that the device can be mounted. */
static enum data_step_result create_filesystem(struct data_context *d, struct drbd_engine *drbd)
{
        char program[DATA_PATH_SIZE];
        char *argv[] = {program, "-q", drbd->setup.device, nullptr};

        text_format(program, sizeof(program), "/sbin/mkfs.%s", d->settings.filesystem);
        data_set_status(d, "creating an empty %s file system", d->settings.filesystem);
        return data_job_start_step(d, "mkfs", argv, nullptr);
}

static bool is_rate_limited(uint64_t *next, unsigned pause)
{
        uint64_t now = data_now_ms();

        if (now < *next)
                return true;
        *next = now + pause;
        return false;
}

/* Declares the two blank disks of a new volume equal. That needs a connection. Without one, the promotion is forced, and
 * DRBD later copies every block. */
static enum data_step_result skip_initial_sync(struct data_context *d, struct drbd_engine *drbd)
{
        const struct drbd_state *s = &drbd->state;
        char *argv[] = {drbd->setup.drbdsetup, "new-current-uuid", drbd->setup.device, "--clear-bitmap",
                        nullptr};

        if (!drbd->setup.is_volume || !drbd->never_synced || drbd->has_existing_data ||
            d->desired.begin == DATA_START_VERIFIED || !s->exists || s->primary ||
            s->disk != DRBD_DISK_INCONSISTENT)
                return DATA_STEP_NEXT;
        if (drbd->first_connection_deadline == 0)
                drbd->first_connection_deadline = data_now_ms() + FIRST_CONNECTION_MS;
        if (data_now_ms() > drbd->first_connection_deadline)
                return DATA_STEP_NEXT;
        if (s->connection != DRBD_CONNECTED || s->peer_disk != DRBD_DISK_INCONSISTENT) {
                data_set_status(d, "waiting for DRBD to connect to %s on port %u", drbd_peer_name(d),
                                d->settings.port);
                return DATA_STEP_PENDING;
        }
        if (!d->promoting && !data_role_enter_epoch(d))
                return DATA_STEP_FAILED;
        return data_job_start_step(d, "new-current-uuid", argv, nullptr);
}

static enum data_step_result promote_device(struct data_context *d, struct drbd_engine *drbd,
                                            enum drbd_action action)
{
        /* Give up the promotion. The cluster must then assign the group again, in a new epoch (replication
         * rule K5). */
        if (drbd->failed_promotions >= COMMAND_ATTEMPTS_MAX) {
                drbd->failed_promotions = 0;
                data_end_primary_epoch(d);
                return DATA_STEP_FAILED;
        }
        if (!d->promoting && !data_role_enter_epoch(d))
                return DATA_STEP_FAILED;
        drbd->needs_mkfs = d->desired.begin == DATA_START_EMPTY && d->settings.filesystem[0] != '\0' &&
                           drbd_disk_is_blank(d->settings.disk, false) == 1;
        data_set_status(d, "promoting to primary");
        return start_drbdadm(d, action_commands[action].word, action_commands[action].option);
}

static bool has_changed_since_probe(const struct drbd_engine *drbd)
{
        const struct drbd_state *a = &drbd->state, *b = &drbd->probed_state;

        return a->exists != b->exists || a->primary != b->primary || a->disk != b->disk ||
               a->connection != b->connection || a->peer_disk != b->peer_disk ||
               a->io_suspended != b->io_suspended;
}

/* An administrator can change the options of a running device. Only DRBD 8.4 shows the protocol as part of the state. */
static enum data_step_result enforce_safe_options(struct data_context *d, struct drbd_engine *drbd)
{
        char *show[] = {drbd->setup.drbdsetup, "show", d->settings.resource, nullptr};

        if (!drbd->state.primary || drbd->state.disk != DRBD_DISK_UP_TO_DATE || !drbd_is_peer_connected(drbd))
                return DATA_STEP_DONE;
        if (!is_rate_limited(&drbd->show_next, SHOW_INTERVAL_MS))
                return data_job_start_step(d, "show", show, nullptr);
        if (!(drbd->state.asynchronous || drbd->unsafe_options) ||
            is_rate_limited(&drbd->restore_next, RESTORE_RETRY_MS))
                return DATA_STEP_DONE;
        data_log_event(
                d,
                "DRBD's protocol or fencing policy was changed outside haven, so a failover could lose writes; restoring the options");
        drbd->show_next = 0;
        return start_drbdadm(d, "adjust", nullptr);
}

static enum data_step_result handle_steady_state(struct data_context *d, struct drbd_engine *drbd)
{
        const char *peer = drbd_peer_name(d);
        unsigned long long missing = (unsigned long long)(drbd->state.out_of_sync_bytes >> 20);

        if (drbd->state.disk >= DRBD_DISK_INCONSISTENT && has_changed_since_probe(drbd))
                return start_metadata_probe(d, drbd);
        /* The data was marked as invalid, but DRBD has resynchronized it so quickly that this node never left
         * the synchronous set. Mark the data as valid again. */
        if (d->persistent.unproven && !d->persistent.suspect && !drbd->state.primary &&
            drbd_is_peer_connected(drbd) && drbd->state.disk == DRBD_DISK_UP_TO_DATE &&
            d->desired.set >> d->settings.self & 1)
                (void)data_revalidate_replica(d);
        if (!drbd->state.exists)
                data_set_status(d, "DRBD device is down");
        else if (drbd->refusal.text[0] != '\0')
                data_set_status(d, "%s; %s",
                                drbd->state.primary ? "primary; no synchronous replica" : "replica",
                                drbd->refusal.text);
        else if (!drbd_is_peer_connected(drbd) && d->desired.slow != 0)
                data_set_status(d, "primary; no synchronous replica: the disk of %s is too slow", peer);
        else if (!drbd_is_peer_connected(drbd) && drbd->state.primary)
                data_set_status(d, "primary; no synchronous replica: %s is not connected", peer);
        else if (!drbd_is_peer_connected(drbd) && drbd->state.disk == DRBD_DISK_INCONSISTENT &&
                 !drbd->never_synced)
                data_set_status(
                        d, "replica with incomplete data; not connected to %s, which has the complete data",
                        peer);
        else if (!drbd_is_peer_connected(drbd))
                data_set_status(
                        d,
                        "DRBD is not connected to %s; check that %s is online and that its DRBD port is reachable",
                        peer, peer);
        else if (drbd->state.primary && drbd->state.peer_disk == DRBD_DISK_UP_TO_DATE)
                data_set_status(d, "primary; synchronous replica: %s", peer);
        else if (drbd->state.primary)
                data_set_status(d, "primary; %s is catching up, %llu MB remaining", peer, missing);
        else if (drbd->state.disk == DRBD_DISK_UP_TO_DATE)
                data_set_status(d, "replicating from %s", peer);
        else
                data_set_status(d, "replica; resynchronizing from %s, %llu MB remaining", peer, missing);
        drbd_compare_show_progress(d, drbd);
        enum data_step_result step = enforce_safe_options(d, drbd);
        return step == DATA_STEP_DONE ? drbd_compare_step(d, drbd) : step;
}

static enum data_step_result resolve_split_brain(struct data_context *d, struct drbd_engine *drbd)
{
        enum data_step_result kept =
                drbd_snapshot_create(d, &drbd->snapshot, drbd->state.disk == DRBD_DISK_INCONSISTENT);

        if (kept != DATA_STEP_DONE)
                return kept;
        if (is_rate_limited(&drbd->connect_next, CONNECT_RETRY_MS))
                return handle_steady_state(d, drbd);
        data_log_event(
                d, "split brain: replacing the data of this node with the data of %s%s", drbd_peer_name(d),
                drbd_snapshot_exists(&d->persistent) ? ""
                                                     : ", without keeping a snapshot of the replaced data");
        return start_drbdadm(d, action_commands[DRBD_ACTION_DISCARD_MY_DATA].word,
                             action_commands[DRBD_ACTION_DISCARD_MY_DATA].option);
}

/* Takes one step toward keeping the data from before an operator's choice (replication rule K12). Returns
 * DATA_STEP_DONE if nothing more can be done for that now. */
static enum data_step_result keep_data_before_connecting(struct data_context *d, struct drbd_engine *drbd)
{
        drbd->snapshot.whole = data_must_be_kept(d) && !d->desired.stale &&
                               drbd->setup.peer != DATA_NO_NODE && d->desired.owner == drbd->setup.peer;
        if (!drbd->snapshot.whole || !drbd->state.exists || drbd->state.primary ||
            drbd->state.disk < DRBD_DISK_INCONSISTENT)
                return DATA_STEP_DONE;
        if (d->settings.keep && drbd_has_data_to_lose(drbd)) {
                if (drbd->state.connection != DRBD_STANDALONE)
                        return DATA_STEP_DONE;
                enum data_step_result step = drbd_snapshot_create(d, &drbd->snapshot, false);
                if (step != DATA_STEP_DONE)
                        return step;
        }
        data_keep_release(d, d->desired.choice);
        return DATA_STEP_PENDING;
}

static enum data_step_result execute_planned_action(struct data_context *d, struct drbd_engine *drbd,
                                                    const struct drbd_plan *plan)
{
        switch (plan->action) {
        case DRBD_ACTION_NONE: return handle_steady_state(d, drbd);
        case DRBD_ACTION_WAIT: data_set_status(d, "%s", plan->wait_reason); return DATA_STEP_PENDING;
        case DRBD_ACTION_PROMOTE:
        case DRBD_ACTION_FORCE_PROMOTE: return promote_device(d, drbd, plan->action);
        case DRBD_ACTION_DISCARD_MY_DATA: return resolve_split_brain(d, drbd);
        case DRBD_ACTION_CONNECT:
                if (is_rate_limited(&drbd->connect_next, drbd->state.primary && drbd->refusal.text[0] != '\0'
                                                                 ? REFUSED_RETRY_MS
                                                                 : CONNECT_RETRY_MS))
                        return handle_steady_state(d, drbd);
                break;
        case DRBD_ACTION_UP:
        case DRBD_ACTION_UP_STANDALONE:
                if (is_rate_limited(&drbd->up_next, DEVICE_UP_RETRY_MS))
                        return DATA_STEP_PENDING;
                if (plan->action == DRBD_ACTION_UP_STANDALONE)
                        return attach_disk(d, drbd);
                break;
        case DRBD_ACTION_DETACH:
                data_log_event(
                        d,
                        "this node no longer runs the group; writes that are still waiting for an acknowledgment from %s fail with an I/O error",
                        drbd_peer_name(d));
                /* Set the flag before the command runs. Otherwise inspect.c would mistake the detach for a
                 * disk failure. */
                drbd->detached = true;
                break;
        default: break;
        }
        return start_drbdadm(d, action_commands[plan->action].word, action_commands[plan->action].option);
}

/* Collects the result of the last command, and reads or creates the metadata. */
static enum data_step_result prepare_device(struct data_context *d, enum data_goal goal)
{
        struct drbd_engine *drbd = drbd_get_engine(d);
        struct drbd_desired_state desired = drbd_build_desired_state(d, goal);

        if (data_job_is_running(d))
                return DATA_STEP_PENDING;
        if (d->job.name != nullptr) {
                bool good = handle_job_result(d, drbd);
                data_job_clear(d);
                return good || drbd->failure_count < COMMAND_ATTEMPTS_MAX ? DATA_STEP_PENDING
                                                                          : DATA_STEP_FAILED;
        }
        if (!drbd->state_valid) {
                data_set_status(d, "cannot read the state of the DRBD device; retrying");
                return DATA_STEP_PENDING;
        }
        if (goal == DATA_GOAL_DOWN)
                return drbd->state.exists ? DATA_STEP_NEXT : handle_steady_state(d, drbd);
        drbd->needs_adjust |= drbd->setup.config_changed;
        drbd->setup.config_changed = false;
        /* `adjust` also connects. */
        if (drbd->needs_adjust && drbd->state.exists && !desired.stay_disconnected &&
            !(desired.in_sync_set && drbd->state.connection == DRBD_STANDALONE) &&
            !(desired.holds_connection && drbd->state.connection != DRBD_CONNECTED))
                return start_drbdadm(d, "adjust", nullptr);
        if ((!drbd->state.exists || drbd->never_synced) && !drbd->probed && data_now_ms() < drbd->probe_next)
                return DATA_STEP_FAILED; /* The status text already has the reason. */
        /* DRBD expects its metadata at the end of the disk. check-resize moves it there if the disk has
         * grown. */
        if (!drbd->probed && !drbd->state.exists && !drbd->resize_checked && !drbd->setup.is_volume)
                return start_drbdadm(d, "check-resize", nullptr);
        if (!drbd->probed && (!drbd->state.exists || drbd->state.disk >= DRBD_DISK_INCONSISTENT))
                return start_metadata_probe(d, drbd);
        if (desired.must_reset && !drbd->state.exists && (drbd->has_metadata || drbd->setup.is_volume))
                return reset_metadata(d, drbd);
        if (!drbd->has_metadata && !drbd->state.exists)
                return create_metadata(d, drbd);
        return DATA_STEP_NEXT;
}

static enum data_step_result plan_and_execute(struct data_context *d, enum data_goal goal)
{
        struct drbd_engine *drbd = drbd_get_engine(d);
        struct drbd_desired_state desired = drbd_build_desired_state(d, goal);
        struct drbd_plan plan = drbd_plan_next_action(&drbd->state, &desired);

        return execute_planned_action(d, drbd, &plan);
}

static enum data_step_result start_as_primary(struct data_context *d)
{
        struct drbd_engine *drbd = drbd_get_engine(d);
        enum data_step_result step = prepare_device(d, DATA_GOAL_PRIMARY);

        return step == DATA_STEP_NEXT && drbd->state.primary && drbd->needs_mkfs ? create_filesystem(d, drbd)
                                                                                 : step;
}

/* A device that stayed primary while haven was not running gets a new epoch. If the cluster counts the peer as
 * synchronous in that epoch, DRBD must be connected to the peer or have suspended I/O. If neither is true, DRBD
 * is acknowledging writes that the peer lacks, so this node gives up the primary role instead. */
static enum data_step_result update_sync_set(struct data_context *d)
{
        const struct drbd_engine *drbd = drbd_get_engine(d);

        if (!data_role_has_newer_epoch(d) || drbd_build_desired_state(d, DATA_GOAL_PRIMARY).peer_removed ||
            drbd->state.connection == DRBD_CONNECTED || drbd->state.io_suspended)
                return DATA_STEP_NEXT;
        data_end_primary_epoch(d);
        return data_fail_step(
                d,
                "cannot remain primary: DRBD is not replicating to %s, which the cluster still counts as a synchronous replica. A failover could lose writes, so haven stops the group on this node",
                drbd_peer_name(d));
}

static enum data_step_result serve(struct data_context *d)
{
        /* The device has just entered a new epoch, which the next inspection takes into account. */
        return d->promoting ? DATA_STEP_PENDING : plan_and_execute(d, DATA_GOAL_PRIMARY);
}

static enum data_step_result promote(struct data_context *d)
{
        enum data_step_result step = skip_initial_sync(d, drbd_get_engine(d));

        if (step != DATA_STEP_NEXT)
                return step;
        /* The next inspection reports the epoch, which lets the cluster remove the former primary. */
        if (!drbd_get_engine(d)->state.primary && d->desired.begin == DATA_START_VERIFIED && !d->promoting)
                return data_role_enter_epoch(d) ? DATA_STEP_PENDING : DATA_STEP_FAILED;
        if (!drbd_get_engine(d)->state.primary || !data_role_has_newer_epoch(d))
                return plan_and_execute(d, DATA_GOAL_PRIMARY);
        return update_sync_set(d) == DATA_STEP_NEXT && data_role_enter_epoch(d) ? DATA_STEP_PENDING
                                                                                : DATA_STEP_FAILED;
}

static enum data_step_result start_as_replica(struct data_context *d)
{
        enum data_step_result step = prepare_device(d, DATA_GOAL_REPLICA);

        if (step != DATA_STEP_NEXT)
                return step;
        step = keep_data_before_connecting(d, drbd_get_engine(d));
        return step == DATA_STEP_DONE ? DATA_STEP_NEXT : step;
}

static enum data_step_result follow(struct data_context *d)
{
        return plan_and_execute(d, DATA_GOAL_REPLICA);
}

static enum data_step_result step_to_shutdown(struct data_context *d)
{
        enum data_step_result step = prepare_device(d, DATA_GOAL_DOWN);

        return step == DATA_STEP_NEXT ? plan_and_execute(d, DATA_GOAL_DOWN) : step;
}

static bool begin_operation(struct data_context *d, const struct data_operation_request *call)
{
        return call->operation == DATA_OP_VERIFY
                       ? drbd_compare_begin(d, drbd_get_engine(d))
                       : drbd_rebuild_begin(d, drbd_get_engine(d), call->accept_loss);
}

static enum data_step_result follow_operation(struct data_context *d,
                                              const struct data_operation_request *call)
{
        return call->operation == DATA_OP_VERIFY ? drbd_compare_follow(d, drbd_get_engine(d))
                                                 : drbd_rebuild_follow(d, drbd_get_engine(d));
}

/* plan.c also demotes the device, and DRBD resynchronizes it. */
static const struct data_role_phases phases = {
        .start_as_primary = start_as_primary,
        .promote = promote,
        .update_sync_set = update_sync_set,
        .serve = serve,
        .start_as_replica = start_as_replica,
        .follow = follow,
};

const struct data_engine data_engine = {
        .init = engine_init,
        .inspect = drbd_inspect_device,
        .phases = &phases,
        .step_to_shutdown = step_to_shutdown,
        .begin_operation = begin_operation,
        .follow_operation = follow_operation,
};
