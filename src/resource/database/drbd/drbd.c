/* The DRBD engine of haven-data: reads the device's state and runs drbdadm for each action of plan.c. */
#include "resource/database/drbd/drbd.h"

#include "base/text.h"
#include "resource/database/error_text.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define CONNECT_RETRY_MS         2000  /* Interval between connection attempts. */
#define REFUSED_RETRY_MS         10000 /* Interval between attempts after DRBD has refused the replica. */
#define DEVICE_UP_RETRY_MS       5000
#define PROBE_INTERVAL_MS        3000 /* Interval between probes of an unusable disk. */
#define FENCE_REQUEST_TIMEOUT_MS 2000
#define DETACH_TIMEOUT_MS        30000 /* Longest wait for a detach, which never completes if the disk hangs. */
#define ATTEMPTS_MAX             5     /* Failures in a row before haven gives up on an action. */

struct drbd_engine {
        struct drbd_setup setup;
        struct drbd_handler_socket handler;

        struct drbd_state state;
        bool state_valid; /* The last attempt to read `state` succeeded. */
        struct data_observed_state last_observed;
        bool waited_for_peer,
                peer_unreachable; /* The last look had to wait for the peer; see also drbd_desired_state.dropped. */
        uint64_t suspended_since; /* Start of a needless I/O suspension without a handler request, or 0. */
        uint64_t detach_deadline; /* End of the wait for the detach that is in progress, or 0. */

        bool needs_adjust;              /* The kernel uses an outdated configuration. */
        bool probed;                    /* get-gi has read the metadata, so the next four fields are valid. */
        bool has_metadata;              /* The disk has DRBD metadata. */
        bool never_synced;              /* The disk was never synchronized. */
        bool has_existing_data;         /* The disk was never synchronized, but contains data. */
        bool data_outdated;             /* The data is older than the generation in the state file. */
        struct drbd_state probed_state; /* State at the time of the last probe. */
        bool attached;                  /* The disk has been attached since the device was created. */
        uint64_t connect_next, up_next, probe_next;
        unsigned failure_count;     /* Consecutive failed commands. */
        unsigned failed_promotions; /* Consecutive failed promotions. */
        bool detached;              /* haven detached the disk; the disk has not failed. */
        bool needs_mkfs;            /* A file system must be created before the device is used. */
        bool resize_checked;        /* check-resize has run since the last get-gi. */
        struct drbd_snapshot snapshot;
        struct drbd_refusal refusal;
};

static struct drbd_engine *get_engine(struct data_context *d)
{
        return d->engine_state;
}

static const char *peer_name(const struct data_context *d)
{
        const struct drbd_engine *m = d->engine_state;

        return m->setup.peer == DATA_NO_NODE ? "the other node" : d->settings.node[m->setup.peer].name;
}

static uint64_t peer_bit(const struct drbd_engine *m)
{
        return m->setup.peer == DATA_NO_NODE ? 0 : UINT64_C(1) << m->setup.peer;
}

static int engine_init(struct data_context *d)
{
        struct drbd_engine *m = calloc(1, sizeof(*m));

        if (m == NULL)
                abort();
        d->engine_state = m;
        if (drbd_setup_init(d, &m->setup) != 0)
                return -1;
        m->needs_adjust = m->setup.config_changed;
        int r = drbd_handler_listen(&m->handler, m->setup.socket);
        if (r != 0) {
                data_set_status(d, "cannot create socket %s: %s", m->setup.socket, data_error_text(-r));
                return -1;
        }
        d->wakeup_fd = m->handler.listen_fd;
        drbd_refusal_open_log(&m->refusal);
        /* Assume that a primary is still the primary after a restart of haven-data. */
        if (!epoch_is_none(d->persistent.led) && !d->persistent.left)
                m->last_observed.role = DATA_ROLE_PRIMARY;
        return 0;
}

/* Observing the device. */

static void refresh_device_state(struct data_context *d, struct drbd_engine *m)
{
        m->state_valid = drbd_query_state(&m->setup, d->settings.resource, &m->state);
        if (!m->state_valid)
                return;
        m->state.never_synced = m->never_synced;
        if (!m->state.detaching)
                m->detach_deadline = 0;
        else if (m->detach_deadline == 0)
                m->detach_deadline = data_now_ms() + DETACH_TIMEOUT_MS;
        m->handler.split_brain &= m->state.connection != DRBD_CONNECTED;
        m->attached = m->state.exists && (m->attached || m->state.disk >= DRBD_DISK_INCONSISTENT);
        if (m->state.primary)
                drbd_snapshot_forget(d);
}

static bool is_peer_connected(const struct drbd_engine *m)
{
        return m->state.connection == DRBD_CONNECTED && m->state.peer_disk >= DRBD_DISK_INCONSISTENT &&
               m->state.peer_disk != DRBD_DISK_UNKNOWN;
}

static bool has_valid_primary_epoch(const struct data_context *d)
{
        return d->desired.goal == DATA_GOAL_PRIMARY &&
               (epoch_compare(d->desired.epoch, d->persistent.led) > 0 ||
                (epoch_equal(d->desired.epoch, d->persistent.led) && !d->persistent.left));
}

static struct drbd_desired_state build_desired_state(const struct data_context *d, enum data_goal goal)
{
        const struct drbd_engine *m = d->engine_state;

        return (struct drbd_desired_state){
                .goal = goal,
                .detach_overdue = m->detach_deadline != 0 && data_now_ms() > m->detach_deadline,
                .peer_removed =
                        goal == DATA_GOAL_PRIMARY && !(d->desired.wait & ~(UINT64_C(1) << d->settings.self)),
                .peer_unreachable = m->peer_unreachable,
                .force_primary = d->desired.begin != DATA_START_VERIFIED,
                .no_fence_request = m->suspended_since != 0 &&
                                    data_now_ms() - m->suspended_since > FENCE_REQUEST_TIMEOUT_MS,
                .may_fail_writes = d->desired.lost,
                .discard_local_writes = m->handler.split_brain && m->setup.peer != DATA_NO_NODE &&
                                        d->desired.owner == m->setup.peer,
                .in_sync_set = goal == DATA_GOAL_REPLICA && d->desired.committed &&
                               m->setup.peer != DATA_NO_NODE && d->desired.owner == m->setup.peer &&
                               d->desired.set >> d->settings.self & 1};
}

/* Replies to fence-peer requests, in which DRBD asks whether it may continue without the peer. It may do so
 * only after the cluster has committed the peer's removal from the synchronous set (K2). */
static void reply_to_fence_requests(struct data_context *d, struct drbd_engine *m)
{
        struct drbd_desired_state wish = build_desired_state(d, d->desired.goal);
        bool entered = epoch_equal(d->desired.epoch, d->persistent.led) && !d->persistent.left;
        bool waits = d->desired.goal == DATA_GOAL_PRIMARY && !wish.peer_removed;
        int said = drbd_choose_fence_reply(&m->state, &wish, entered);

        m->peer_unreachable = d->desired.goal == DATA_GOAL_PRIMARY && m->state.connection == DRBD_CONNECTED &&
                              (m->peer_unreachable || (m->waited_for_peer && !waits));
        m->waited_for_peer = waits;
        if (m->handler.pending_count > 0 && said != DRBD_FENCE_PENDING) {
                if (said == DRBD_FENCE_PEER_OUTDATED)
                        data_log_event(
                                d,
                                "continuing without %s, which is no longer a synchronous replica; writes are now stored on this node only",
                                peer_name(d));
                drbd_handler_reply_all(&m->handler, said);
                m->suspended_since = data_now_ms();
        }
        if (!m->state.primary || !m->state.io_suspended || !wish.peer_removed || m->handler.pending_count > 0)
                m->suspended_since = 0;
        else if (m->suspended_since == 0)
                m->suspended_since = data_now_ms();
}

/* Returns whether a disk that DRBD has never synchronized has data. It does if it was written before DRBD was
 * set up, or if the first promotion was interrupted after haven had written its marker file but before it had
 * recorded DRBD's data generation. */
static enum data_replica_state classify_unsynced_disk(const struct data_context *d,
                                                      const struct drbd_engine *m)
{
        bool begun = data_state_has_history(&d->persistent) && d->persistent.note[0] == '\0';

        return m->has_existing_data || begun ? DATA_REPLICA_UNVERIFIED : DATA_REPLICA_EMPTY;
}

static enum data_replica_state classify_local_data(const struct data_context *d, const struct drbd_engine *m)
{
        if (!m->probed || !m->has_metadata)
                return DATA_REPLICA_UNKNOWN;
        if (!m->state.exists)
                return m->never_synced ? classify_unsynced_disk(d, m) : DATA_REPLICA_UNKNOWN;
        switch (m->state.disk) {
        case DRBD_DISK_ATTACHING: return DATA_REPLICA_UNKNOWN;
        case DRBD_DISK_DETACHED:
                return m->detached || !m->attached ? DATA_REPLICA_UNKNOWN : DATA_REPLICA_STALE;
        case DRBD_DISK_INCONSISTENT: /* Incomplete data without a peer counts as no data. */
                return m->never_synced        ? classify_unsynced_disk(d, m)
                       : is_peer_connected(m) ? DATA_REPLICA_STALE
                                              : DATA_REPLICA_EMPTY;
        case DRBD_DISK_OUTDATED: return DATA_REPLICA_STALE;
        default: return m->data_outdated && !m->state.primary ? DATA_REPLICA_STALE : DATA_REPLICA_UNVERIFIED;
        }
}

/* Returns true while `drbdadm resume-io` runs. The command lets writes continue without the peer and may take
 * effect late, so the peer must not become synchronous until the command has exited (K1). */
static bool is_resuming_io(const struct data_context *d)
{
        return data_job_is_running(d) && strcmp(d->job.name, "resume-io") == 0;
}

static void report_peer_state(struct data_context *d, const struct drbd_engine *m)
{
        const uint64_t peer = peer_bit(m);
        const bool linked = is_peer_connected(m);
        struct data_replica_progress *f = &d->observed.replica[m->setup.peer];

        if (linked || (m->state.primary && m->state.io_suspended) ||
            (!m->state.primary && d->desired.wait & peer))
                d->observed.waits = peer;
        if (linked && m->state.peer_disk == DRBD_DISK_UP_TO_DATE && !is_resuming_io(d))
                d->observed.complete = peer;
        if (linked)
                d->observed.answers = peer;
        if (!m->state.primary)
                return;
        d->observed.reported_replicas = peer;
        f->stream = !linked                ? DATA_STREAM_DISCONNECTED
                    : d->observed.complete ? DATA_STREAM_STREAMING
                                           : DATA_STREAM_CATCHING_UP;
        f->behind_bytes = m->state.out_of_sync_bytes;
}

/* Handles a failed disk. The data is marked as invalid, because the disk could come back with its old
 * contents and look up to date (K7). A primary also gives up its role (K5), although DRBD could keep serving
 * from the peer's disk. Otherwise this node could later remove the peer, which has the only remaining copy,
 * from the synchronous set. */
static void handle_disk_failure(struct data_context *d, const struct drbd_engine *m)
{
        if (!d->persistent.unproven && data_state_has_history(&d->persistent))
                data_invalidate_replica(d);
        if (!m->state.primary || d->persistent.left)
                return;
        data_set_status(d, "the backing disk %s is detached or has failed; see dmesg", d->settings.disk);
        data_end_primary_epoch(d);
}

static void report_device_state(struct data_context *d, const struct drbd_engine *m)
{
        d->observed.role = !m->state.exists    ? DATA_ROLE_DOWN
                           : !m->state.primary ? DATA_ROLE_REPLICA
                           : m->needs_mkfs     ? DATA_ROLE_STARTING
                                               : DATA_ROLE_PRIMARY;
        d->observed.data = classify_local_data(d, m);
        if (d->observed.data == DATA_REPLICA_STALE && m->state.disk == DRBD_DISK_DETACHED)
                handle_disk_failure(d, m);
        if (m->setup.peer != DATA_NO_NODE)
                report_peer_state(d, m);
}

static void inspect_device(struct data_context *d)
{
        struct drbd_engine *m = get_engine(d);

        drbd_handler_accept_requests(&m->handler);
        refresh_device_state(d, m);
        if (m->state_valid) {
                reply_to_fence_requests(d, m);
                report_device_state(d, m);
                m->last_observed = d->observed;
        } else { /* A failed query, as on a busy machine, must not change the reported state. */
                memcpy(m->last_observed.text, d->observed.text, sizeof(d->observed.text));
                d->observed = m->last_observed;
        }
        drbd_refusal_update(d, &m->refusal, m->setup.minor, peer_name(d), is_peer_connected(m));
        /* If the data is usable, report the epoch even before the promotion, because DRBD may not be
         * promotable until the cluster has removed the peer from the synchronous set. */
        if (d->observed.role != DATA_ROLE_PRIMARY && d->observed.data == DATA_REPLICA_UNVERIFIED &&
            has_valid_primary_epoch(d))
                d->observed.epoch = d->desired.epoch;
}

/* Running DRBD's programs. */

static const struct {
        const char *word, *option;
} action_commands[DRBD_ACTION_COUNT] = {
        [DRBD_ACTION_UP] = {"adjust", NULL}, /* Also completes a partly configured device. */
        [DRBD_ACTION_DOWN] = {"down", NULL},
        [DRBD_ACTION_CONNECT] = {"connect", NULL},
        [DRBD_ACTION_DISCARD_MY_DATA] = {"connect", "--discard-my-data"},
        [DRBD_ACTION_DISCONNECT] = {"disconnect", "--force"},
        [DRBD_ACTION_PROMOTE] = {"primary", NULL},
        [DRBD_ACTION_FORCE_PROMOTE] = {"primary", "--force"},
        [DRBD_ACTION_DEMOTE] = {"secondary", NULL},
        [DRBD_ACTION_RESUME_IO] = {"resume-io", NULL},
        [DRBD_ACTION_DETACH] = {"detach", "--force"},
};

static enum data_step_result start_job(struct data_context *d, char *const argv[], const char *name)
{
        int r = data_job_start(d, name, argv, NULL);

        if (r == 0)
                return DATA_STEP_PENDING;
        data_set_status(d, "cannot run %s: %s", argv[0], data_error_text(-r));
        return DATA_STEP_FAILED;
}

/* Sets up everything except the network, which `adjust` adds later. DRBD 8.4 has no `--skip-net`. */
static enum data_step_result attach_disk(struct data_context *d, const struct drbd_engine *m)
{
        char *adm = (char *)m->setup.drbdadm, *config = (char *)m->setup.config,
             *resource = d->settings.resource;
        char *steps = "\"$0\" -c \"$1\" new-resource \"$2\"; \"$0\" -c \"$1\" new-minor \"$2\"; "
                      "exec \"$0\" -c \"$1\" attach \"$2\"";
        char *eight[] = {"/bin/sh", "-c", steps, adm, config, resource, NULL};
        char *nine[] = {adm, "-c", config, "adjust", "--skip-net", resource, NULL};

        return start_job(d, m->setup.version >= 9 ? nine : eight, "attach");
}

static enum data_step_result start_drbdadm(struct data_context *d, const char *word, const char *option)
{
        struct drbd_engine *m = get_engine(d);
        char *argv[] = {m->setup.drbdadm,
                        "-c",
                        m->setup.config,
                        (char *)word,
                        (char *)(option ? option : d->settings.resource),
                        option ? d->settings.resource : NULL,
                        NULL};

        return start_job(d, argv, word);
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

/* Sets m->holds if a disk that DRBD has never synchronized has older data on it. The check is skipped if the
 * device is already up and DRBD may have written to the disk. Returns false if the disk is unreadable, so
 * that it is not reported as empty. */
static bool detect_existing_data(struct data_context *d, struct drbd_engine *m)
{
        bool receives = is_peer_connected(m) && m->state.peer_disk > DRBD_DISK_INCONSISTENT;

        if (!m->never_synced || receives || m->state.primary)
                return true;
        int blank = drbd_disk_is_blank(d->settings.disk, false);
        if (blank < 0)
                data_set_status(d, "cannot read %s: %s", d->settings.disk, data_error_text(-blank));
        m->has_existing_data = blank != 1;
        return blank >= 0;
}

static void record_generation(struct data_context *d, struct drbd_engine *m,
                              const uint64_t generation[static DRBD_GENERATION_COUNT])
{
        bool whole = m->state.exists &&
                     (m->state.primary || (is_peer_connected(m) && m->state.disk == DRBD_DISK_UP_TO_DATE));
        uint64_t remembered = strtoull(d->persistent.note, NULL, 16);
        char text[DATA_ENGINE_NOTE_SIZE];

        m->never_synced = generation[0] == DRBD_GENERATION_JUST_CREATED;
        m->data_outdated = !whole && remembered != 0;
        for (size_t i = 0; i < DRBD_GENERATION_COUNT; i++)
                m->data_outdated &= generation[i] != remembered;
        if (!whole || m->never_synced || generation[0] == remembered)
                return;
        snprintf(text, sizeof(text), "%016" PRIx64, generation[0]);
        text_copy(d->persistent.note, sizeof(d->persistent.note), text);
        data_state_save(&d->settings, &d->persistent);
}

/* Processes the output of `get-gi`: the generation identifiers, or nothing if there is no metadata. */
static bool handle_probe_result(struct data_context *d, struct drbd_engine *m)
{
        uint64_t generation[DRBD_GENERATION_COUNT];

        m->probed_state = m->state;
        m->resize_checked = false;
        m->probe_next = data_now_ms() + PROBE_INTERVAL_MS;
        for (const char *at = d->job.output_tail; *at; at += strcspn(at, "\n"), at += *at == '\n')
                if (drbd_generations_parse(at, generation)) {
                        record_generation(d, m, generation);
                        m->has_metadata = true;
                        return m->probed = detect_existing_data(d, m);
                }
        if (m->state.exists) /* The device came up or lost its disk meanwhile; handle_steady_state() probes again. */
                return true;
        m->has_metadata = false;
        /* get-gi prints nothing if the disk has no metadata. */
        m->probed = WIFEXITED(d->job.status) && d->job.output_tail[strspn(d->job.output_tail, " \n")] == '\0';
        if (!m->probed)
                data_set_status(d, "cannot read the DRBD metadata on %s: %s", d->settings.disk,
                                last_output_line(&d->job));
        return m->probed;
}

static bool handle_job_result(struct data_context *d, struct drbd_engine *m)
{
        const char *name = d->job.name;
        bool good = WIFEXITED(d->job.status) && WEXITSTATUS(d->job.status) == 0;

        m->state_valid = false; /* The command may have changed the state. */
        if (strcmp(name, "get-gi") == 0)
                return handle_probe_result(d, m);
        if (strcmp(name, "check-resize") == 0) { /* The next get-gi shows the result. */
                m->resize_checked = true;
                m->probe_next = 0;
                return true;
        }
        if (strncmp(name, "lv", 2) == 0) {
                drbd_snapshot_handle_result(d, &m->snapshot, m->state.out_of_sync_bytes);
                return true;
        }
        if (!good) {
                /* Demotion is expected to fail until the users of the device have been stopped. */
                m->failure_count += strcmp(name, "secondary") != 0;
                m->failed_promotions += strcmp(name, "primary") == 0;
                m->detached &= strcmp(name, "detach") != 0;
                data_set_status(d, "%s%s failed: %s", strcmp(name, "mkfs") == 0 ? "" : "drbdadm ", name,
                                last_output_line(&d->job));
                return false;
        }
        m->failure_count = 0;
        if (strcmp(name, "primary") == 0)
                m->failed_promotions = 0;
        else if (strcmp(name, "adjust") == 0)
                m->detached = m->needs_adjust = false;
        else if (strcmp(name, "attach") == 0)
                m->detached = false, m->needs_adjust = true;
        else if (strcmp(name, "create-md") == 0)
                m->probed = false, m->probe_next = 0;
        else if (strcmp(name, "mkfs") == 0)
                m->needs_mkfs = false;
        else if (strcmp(name, "connect") == 0)
                m->handler.split_brain = false;
        return true;
}

/* Steps toward the desired state. */

/* Creates DRBD metadata, but only on a blank disk. An operator must decide about a disk with data. */
static enum data_step_result create_metadata(struct data_context *d, struct drbd_engine *m)
{
        char *argv[] = {m->setup.drbdadm, "-c",        m->setup.config,      "--",
                        "--force",        "create-md", d->settings.resource, NULL};
        int blank = drbd_disk_is_blank(d->settings.disk, true);

        if (blank == 1) {
                data_set_status(d, "creating DRBD metadata on the empty disk %s", d->settings.disk);
                return start_job(d, argv, "create-md");
        }
        m->probed = false; /* Probe again: an operator may create the metadata manually. */
        if (blank < 0)
                data_set_status(d, "cannot read %s: %s", d->settings.disk, data_error_text(-blank));
        else if (data_state_has_history(&d->persistent))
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
static enum data_step_result create_filesystem(struct data_context *d, struct drbd_engine *m)
{
        char program[DATA_PATH_SIZE];
        char *argv[] = {program, "-q", m->setup.device, NULL};

        text_format(program, sizeof(program), "/sbin/mkfs.%s", d->settings.filesystem);
        data_set_status(d, "creating an empty %s file system", d->settings.filesystem);
        return start_job(d, argv, "mkfs");
}

static bool is_rate_limited(uint64_t *next, unsigned pause)
{
        uint64_t now = data_now_ms();

        if (now < *next)
                return true;
        *next = now + pause;
        return false;
}

static enum data_step_result promote_device(struct data_context *d, struct drbd_engine *m,
                                            enum drbd_action deed)
{
        if (m->failed_promotions >=
            ATTEMPTS_MAX) { /* End the epoch; the cluster must reassign the group (K5). */
                m->failed_promotions = 0;
                data_end_primary_epoch(d);
                return DATA_STEP_FAILED;
        }
        int r = d->promoting ? 0 : data_begin_primary_epoch(d);
        if (r != 0) {
                data_set_status(d, "cannot write the state file %s: %s", d->settings.memory,
                                data_error_text(-r));
                return DATA_STEP_FAILED;
        }
        m->needs_mkfs = d->desired.begin == DATA_START_EMPTY && d->settings.filesystem[0] != '\0' &&
                        drbd_disk_is_blank(d->settings.disk, false) == 1;
        data_set_status(d, "promoting to primary");
        return start_drbdadm(d, action_commands[deed].word, action_commands[deed].option);
}

static bool has_changed_since_probe(const struct drbd_engine *m)
{
        const struct drbd_state *a = &m->state, *b = &m->probed_state;

        return a->exists != b->exists || a->primary != b->primary || a->disk != b->disk ||
               a->connection != b->connection || a->peer_disk != b->peer_disk ||
               a->io_suspended != b->io_suspended;
}

static enum data_step_result handle_steady_state(struct data_context *d, struct drbd_engine *m)
{
        const char *peer = peer_name(d);
        unsigned long long missing = (unsigned long long)(m->state.out_of_sync_bytes >> 20);

        if (m->state.disk >= DRBD_DISK_INCONSISTENT && has_changed_since_probe(m))
                return start_drbdadm(d, "get-gi", NULL);
        /* The data was marked as invalid, but DRBD has resynchronized it so quickly that this node never left
         * the synchronous set. Mark the data as valid again. */
        if (d->persistent.unproven && !m->state.primary && is_peer_connected(m) &&
            m->state.disk == DRBD_DISK_UP_TO_DATE && d->desired.set >> d->settings.self & 1)
                data_revalidate_replica(d);
        if (!m->state.exists)
                data_set_status(d, "DRBD device is down");
        else if (m->refusal.text[0] != '\0')
                data_set_status(d, "%s; %s", m->state.primary ? "primary; no synchronous replica" : "replica",
                                m->refusal.text);
        else if (!is_peer_connected(m) && m->state.primary)
                data_set_status(d, "primary; no synchronous replica: %s is not connected", peer);
        else if (!is_peer_connected(m) && m->state.disk == DRBD_DISK_INCONSISTENT && !m->never_synced)
                data_set_status(
                        d, "replica with incomplete data; not connected to %s, which has the complete data",
                        peer);
        else if (!is_peer_connected(m))
                data_set_status(
                        d,
                        "DRBD is not connected to %s; check that %s is online and that its DRBD port is reachable",
                        peer, peer);
        else if (m->state.primary && m->state.peer_disk == DRBD_DISK_UP_TO_DATE)
                data_set_status(d, "primary; synchronous replica: %s", peer);
        else if (m->state.primary)
                data_set_status(d, "primary; %s is catching up, %llu MB remaining", peer, missing);
        else if (m->state.disk == DRBD_DISK_UP_TO_DATE)
                data_set_status(d, "replicating from %s", peer);
        else
                data_set_status(d, "replica; resynchronizing from %s, %llu MB remaining", peer, missing);
        return DATA_STEP_DONE;
}

static enum data_step_result resolve_split_brain(struct data_context *d, struct drbd_engine *m)
{
        enum data_step_result kept =
                drbd_snapshot_create(d, &m->snapshot, m->state.disk == DRBD_DISK_INCONSISTENT);

        if (kept != DATA_STEP_DONE)
                return kept;
        if (is_rate_limited(&m->connect_next, CONNECT_RETRY_MS))
                return handle_steady_state(d, m);
        data_log_event(d, "split brain: replacing the data of this node with the data of %s%s", peer_name(d),
                       drbd_snapshot_exists(&d->persistent)
                               ? ""
                               : ", without keeping a snapshot of the replaced data");
        return start_drbdadm(d, action_commands[DRBD_ACTION_DISCARD_MY_DATA].word,
                             action_commands[DRBD_ACTION_DISCARD_MY_DATA].option);
}

static enum data_step_result execute_plan(struct data_context *d, struct drbd_engine *m,
                                          const struct drbd_plan *plan)
{
        switch (plan->action) {
        case DRBD_ACTION_NONE: return handle_steady_state(d, m);
        case DRBD_ACTION_WAIT: data_set_status(d, "%s", plan->wait_reason); return DATA_STEP_PENDING;
        case DRBD_ACTION_PROMOTE:
        case DRBD_ACTION_FORCE_PROMOTE: return promote_device(d, m, plan->action);
        case DRBD_ACTION_DISCARD_MY_DATA: return resolve_split_brain(d, m);
        case DRBD_ACTION_CONNECT:
                if (is_rate_limited(&m->connect_next, m->state.primary && m->refusal.text[0] != '\0'
                                                              ? REFUSED_RETRY_MS
                                                              : CONNECT_RETRY_MS))
                        return handle_steady_state(d, m);
                break;
        case DRBD_ACTION_UP:
        case DRBD_ACTION_UP_STANDALONE:
                if (is_rate_limited(&m->up_next, DEVICE_UP_RETRY_MS))
                        return DATA_STEP_PENDING;
                if (plan->action == DRBD_ACTION_UP_STANDALONE)
                        return attach_disk(d, m);
                break;
        case DRBD_ACTION_DETACH:
                data_log_event(
                        d,
                        "this node no longer runs the group; writes that are still waiting for an acknowledgment from %s fail with an I/O error",
                        peer_name(d));
                m->detached = true; /* Set in advance, or the detach would look like a disk failure. */
                break;
        default: break;
        }
        return start_drbdadm(d, action_commands[plan->action].word, action_commands[plan->action].option);
}

/* Records a new epoch on a device that stayed primary while haven was not running. If the peer is synchronous
 * in that epoch, DRBD must be connected to it or have suspended I/O. Otherwise DRBD is acknowledging writes
 * that the peer lacks, and the node gives up the primary role. */
static enum data_step_result enter_new_epoch(struct data_context *d, const struct drbd_engine *m,
                                             const struct drbd_desired_state *w)
{
        if (!w->peer_removed && m->state.connection != DRBD_CONNECTED && !m->state.io_suspended) {
                data_end_primary_epoch(d);
                data_set_status(
                        d,
                        "cannot remain primary: DRBD is not replicating to %s, which the cluster still counts as a synchronous replica. A failover could lose writes, so haven stops the group on this node",
                        peer_name(d));
                return DATA_STEP_FAILED;
        }
        int r = data_begin_primary_epoch(d);
        if (r == 0)
                return DATA_STEP_PENDING;
        data_set_status(d, "cannot write the state file %s: %s", d->settings.memory, data_error_text(-r));
        return DATA_STEP_FAILED;
}

static enum data_step_result step_toward_goal(struct data_context *d, enum data_goal goal)
{
        struct drbd_engine *m = get_engine(d);
        struct drbd_desired_state wish = build_desired_state(d, goal);

        if (data_job_is_running(d))
                return DATA_STEP_PENDING;
        if (d->job.name != NULL) {
                bool good = handle_job_result(d, m);
                data_job_clear(d);
                return good || m->failure_count < ATTEMPTS_MAX ? DATA_STEP_PENDING : DATA_STEP_FAILED;
        }
        if (!m->state_valid) {
                data_set_status(d, "cannot read the state of the DRBD device; retrying");
                return DATA_STEP_PENDING;
        }
        if (goal == DATA_GOAL_DOWN && !m->state.exists)
                return handle_steady_state(d, m);
        if (m->needs_adjust && m->state.exists &&
            !(wish.in_sync_set && m->state.connection == DRBD_STANDALONE))
                return start_drbdadm(d, "adjust", NULL);
        if ((!m->state.exists || m->never_synced) && !m->probed && data_now_ms() < m->probe_next)
                return DATA_STEP_FAILED; /* The status text already has the reason. */
        /* DRBD expects its metadata at the end of the disk. check-resize moves it there if the disk has
         * grown. */
        if (!m->probed && !m->state.exists && !m->resize_checked)
                return start_drbdadm(d, "check-resize", NULL);
        if (!m->probed && (!m->state.exists || m->state.disk >= DRBD_DISK_INCONSISTENT))
                return start_drbdadm(d, "get-gi", NULL);
        if (!m->has_metadata && !m->state.exists)
                return create_metadata(d, m);
        if (goal == DATA_GOAL_PRIMARY && m->state.primary && m->needs_mkfs)
                return create_filesystem(d, m);
        if (goal == DATA_GOAL_PRIMARY && m->state.primary &&
            epoch_compare(d->desired.epoch, d->persistent.led) > 0)
                return enter_new_epoch(d, m, &wish);
        struct drbd_plan plan = drbd_plan_next_action(&m->state, &wish);
        return execute_plan(d, m, &plan);
}

static enum data_step_result step_as_replica(struct data_context *d)
{
        return step_toward_goal(d, DATA_GOAL_REPLICA);
}

static enum data_step_result step_as_primary(struct data_context *d)
{
        return step_toward_goal(d, DATA_GOAL_PRIMARY);
}

static enum data_step_result step_to_shutdown(struct data_context *d)
{
        return step_toward_goal(d, DATA_GOAL_DOWN);
}

const struct data_engine data_engine = {
        .name = "drbd",
        .sync_set_max = 0,
        .init = engine_init,
        .inspect = inspect_device,
        .step_as_replica = step_as_replica,
        .step_as_primary = step_as_primary,
        .step_to_shutdown = step_to_shutdown,
};
