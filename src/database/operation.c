/* Runs one operation of `haven database` at a time in haven-data, and reports its state to haven-core
 * (operation_protocol.h).
 *
 * Operations are not stored on disk. If haven-data exits, the command reports that, and the next haven-data
 * process returns the server to its usual role. */
#include "database/operation.h"

#include "base/text.h"
#include "database/disk_space.h"
#include "database/package/mounts.h"
#include "database/package/upgrade.h"
#include "database/replay_target.h"

#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

/* An operation is abandoned after this many failed steps. Single failures are common while a server
 * starts. */
#define FAILED_STEPS_MAX 3
/* How long a replica may take to pause its replay. It must first finish applying the current transaction. */
#define PAUSE_TIMEOUT_MS 60000
/* A replica must be ready for this long before that is reported, because the cluster may be about to remove
 * it from the synchronous set. */
#define READY_DEBOUNCE_MS 1000
/* Within this time, a replica that restarts for an upgrade is back, or has left the synchronous set. */
#define UPGRADE_TURN_MS     10000
#define UPGRADE_WAIT_MAX_MS 600000

/* The `haven database` request that is waiting to be handled. Its ID is 0 if there is none. */
static struct data_operation_request pending_request;
static struct data_operation_report report;

static struct {
        struct data_operation_request call;
        uint64_t began;
        struct epoch epoch; /* Epoch of the primary when the operation began. */
        /* The primary when the operation began. The epoch alone does not identify it, because in a switchover
         * the primary changes later than the epoch. */
        uint8_t primary;
        /* The operation has done its own work: it has stopped the server, or put the new data in place. The
         * normal steps of the main loop do the rest. */
        bool acted;
        unsigned failures;
        bool trial_began; /* Adopt has begun its trial start of the server. */
} current_op;

static bool is_operation_running(enum data_operation operation)
{
        return report.state == DATA_OP_STATE_RUNNING && report.operation == operation;
}

/* Returns true if a restart, a rebuild or an adopt operation is running. Until they have stopped the server
 * or put the new data in place (current_op.acted), these operations control the server in place of the normal
 * steps of the main loop. */
static bool is_disruptive_op_running(void)
{
        return is_operation_running(DATA_OP_RESTART) || is_operation_running(DATA_OP_REBUILD) ||
               is_operation_running(DATA_OP_ADOPT);
}

static void fail_operation(const char *why, const char *more)
{
        report.state = DATA_OP_STATE_FAILED;
        text_format(report.error, sizeof(report.error), "%s%s", why, more);
}

static void finish_operation_if(bool done)
{
        if (done && report.state == DATA_OP_STATE_RUNNING)
                report.state = DATA_OP_STATE_DONE;
}

static bool is_replica_ready(const struct data_context *d, enum data_replay_state replay)
{
        uint64_t self = UINT64_C(1) << d->settings.self;
        bool set_is_full = d->engine->sync_set_max != 0 &&
                           __builtin_popcountll(d->desired.set) >= d->engine->sync_set_max;

        if (!data_should_replicate_from_peer(d))
                return false;
        /* Do not require a delayed replica to be connected. PostgreSQL connects to the primary only after it
         * has replayed its own WAL. */
        if (current_op.call.delayed)
                return d->observed.role == DATA_ROLE_REPLICA && replay != DATA_REPLAY_UNKNOWN;
        if (replay != DATA_REPLAY_RUNNING)
                return false;
        return (d->desired.set & self) != 0 ? d->observed.data == DATA_REPLICA_VERIFIED
                                            : set_is_full || current_op.call.asynchronous;
}

static void update_replica_ready_flag(const struct data_context *d, enum data_replay_state replay)
{
        static uint64_t since;
        bool ready = is_replica_ready(d, replay);

        since = !ready ? 0 : since == 0 ? data_now_ms() : since;
        report.ready = ready && data_now_ms() >= since + READY_DEBOUNCE_MS;
}

/* Checks the preconditions of a `haven database` request that apply to all engines. Returns the reason to
 * refuse the request, or NULL. */
static const char *find_refusal_reason(const struct data_context *d,
                                       const struct data_operation_request *call,
                                       enum data_replay_state replay)
{
        const struct data_desired_state *w = &d->desired;
        enum data_operation operation = call->operation;

        if (operation == DATA_OP_RESUME)
                return nullptr;
        if (d->replay_target != 0 && operation != DATA_OP_REPLAY)
                return "replay is stopped at a point in time on this replica; run 'haven database resume GROUP NODE' first";
        if (operation == DATA_OP_ADOPT && !call->accept_loss)
                return "'adopt' discards any writes that are newer than this node's data; to confirm, set accept_loss to true in the API request";
        if (operation == DATA_OP_ADOPT)
                return w->goal == DATA_GOAL_DOWN
                               ? nullptr
                               : "the group is not stopped; run 'haven stop --wait GROUP' before you restore the data";
        if (w->goal == DATA_GOAL_DOWN)
                return "the group is stopped; start it with 'haven start GROUP' first";
        if (data_is_stopped_by_unit(d))
                return "the server's unit is stopped; start it with systemctl first";
        if (operation != DATA_OP_CHECK_RESTART &&
            (w->goal == DATA_GOAL_PRIMARY || d->observed.role == DATA_ROLE_PRIMARY))
                return "this node is the primary; choose a replica, or move the group to another node first";
        if (operation == DATA_OP_REPLAY)
                return d->desired.delay != 0
                               ? nullptr
                               : "this replica is not delayed; choose a node that the setting 'delay' names";
        if (operation != DATA_OP_CHECK_RESTART && !data_should_replicate_from_peer(d))
                return "the group has no primary; 'haven explain GROUP' shows why";
        if (operation == DATA_OP_PAUSE)
                return data_replay_is_applying(replay) || data_pause_blocks_replication()
                               ? nullptr
                               : "this node is not replicating, so there is no replay to pause";
        if (w->alone)
                return "maintenance mode is on; end it first, as 'haven status' describes";
        if (data_pause_is_active())
                return "replay is paused on this replica; run 'haven database resume GROUP' first";
        if (operation == DATA_OP_REBUILD && call->delayed && !call->accept_loss)
                return "this delayed replica might still have data that was deleted on the primary, and a rebuild would discard that data; to rebuild anyway, add --accept-loss";
        return nullptr;
}

static bool begin_replay(struct data_context *d, uint32_t target)
{
        char text[DATA_TIME_TEXT_SIZE];

        data_target_format(target, text);
        if (target == 0 || (int64_t)target > (int64_t)time(nullptr))
                return data_fail(d, "cannot replay until %s; give a time in the recent past", text);
        if (d->replay_target == 0 &&
            (d->observed.role != DATA_ROLE_REPLICA || d->inspection.unresponsive || data_job_is_running(d)))
                return data_fail(d, "the replica is not ready; see 'haven database status GROUP'");
        const char *why = d->engine->operations->check_target(d, target);
        if (why != nullptr)
                return data_fail(d, "cannot replay until %s: %s", text, why);
        if (!data_target_set(d, target))
                return false;
        data_pause_forget(d);
        return true;
}

/* Starts the requested `haven database` operation. Returns false and sets the status text if the request is
 * refused. */
static bool start_operation(struct data_context *d, const struct data_operation_request *call,
                            enum data_replay_state replay)
{
        const struct data_operations *engine = d->engine->operations;
        bool unused;

        if (engine == nullptr)
                return d->engine->begin_operation(d, call);
        const char *why = find_refusal_reason(d, call, replay);
        if (is_disruptive_op_running() && !current_op.acted && call->operation != report.operation)
                return data_fail(d, "the operation '%s' is still running; wait until it has finished",
                                 data_operation_name(report.operation));
        if (why != nullptr)
                return data_fail(d, "%s", why);
        switch (call->operation) {
        case DATA_OP_RESUME: data_target_release(d); return data_pause_end(d);
        case DATA_OP_REPLAY: return begin_replay(d, call->seconds);
        case DATA_OP_CHECK_RESTART: return engine->check_restart(d, &report.lowers_limits);
        case DATA_OP_RESTART: return engine->check_restart(d, &unused);
        case DATA_OP_REBUILD: return data_mounts_forget(d) && engine->rebuild_begin(d, call->accept_loss);
        case DATA_OP_ADOPT:
                data_job_clear(d); /* The result of an earlier attempt says nothing about this data. */
                return true;
        default: return true;
        }
}

static void start_or_refuse_operation(struct data_context *d, const struct data_operation_request *call,
                                      enum data_replay_state replay)
{
        char status[DATA_TEXT_SIZE];

        memcpy(status, d->observed.text, sizeof(status));
        report.call = call->id;
        report.refusal[0] = '\0';
        if (!start_operation(d, call, replay)) {
                memcpy(report.refusal, d->observed.text, sizeof(report.refusal));
                memcpy(d->observed.text, status, sizeof(status));
                return;
        }
        current_op = (typeof(current_op)){.call = *call,
                                          .began = data_now_ms(),
                                          .epoch = d->desired.epoch,
                                          .primary = d->desired.owner};
        report.id = call->id;
        report.operation = call->operation;
        report.state = call->operation == DATA_OP_CHECK_RESTART ? DATA_OP_STATE_DONE : DATA_OP_STATE_RUNNING;
        report.error[0] = '\0';
}

static bool primary_has_changed(const struct data_context *d)
{
        return !data_should_replicate_from_peer(d) || d->desired.owner != current_op.primary ||
               !epoch_equal(d->desired.epoch, current_op.epoch);
}

static void step_pause_operation(struct data_context *d, enum data_replay_state replay)
{
        if (data_pause_blocks_replication()) {
                data_pause_record_request(d, current_op.call.seconds);
                finish_operation_if(true);
        } else if (primary_has_changed(d)) {
                fail_operation("the operation was canceled, because the primary failed or changed", "");
        } else if (data_now_ms() > current_op.began + PAUSE_TIMEOUT_MS) {
                fail_operation("the replica did not pause replay within 60 s, but might still pause later",
                               "; run 'haven database resume GROUP' to cancel the pause");
        } else if (d->observed.full) {
                fail_operation(
                        "cannot pause replay, because the disk is almost full; free space on that node first",
                        "");
        } else if (data_replay_is_applying(replay) && d->engine->operations->pause(d) == DATA_STEP_FAILED) {
                fail_operation(d->observed.text, "");
        }
}

static void follow_replay_operation(const struct data_context *d, enum data_step_result step)
{
        if (step == DATA_STEP_FAILED)
                fail_operation(d->observed.text, "; replay stays stopped until 'haven database resume'");
        else if (step == DATA_STEP_NEXT)
                fail_operation(
                        "the operation was interrupted, because the server was stopped or its role has changed",
                        "");
        finish_operation_if(step == DATA_STEP_DONE);
}

/* Starts the server on the adopted data. The cluster chooses that data only afterwards, so the other nodes'
 * data remains the group's data if the server cannot start. */
static enum data_step_result try_adopted_data(struct data_context *d)
{
        uint8_t owner = d->desired.owner;

        d->desired.owner = DATA_NO_NODE; /* The server must not be configured to replicate. */
        enum data_step_result step = d->engine->operations->adopt_try_start(d);
        d->desired.owner = owner;
        return step;
}

static enum data_step_result run_adopt_step(struct data_context *d)
{
        const struct data_operations *engine = d->engine->operations;
        enum data_step_result step = DATA_STEP_PENDING;

        if (current_op.acted) {
                /* Report the operation as finished only after haven-core has been told that the data exists,
                 * which takes one more iteration. The cluster cannot choose this data before then. */
                finish_operation_if(d->engine->step_to_shutdown(d) == DATA_STEP_DONE &&
                                    d->observed.data >= DATA_REPLICA_UNVERIFIED &&
                                    d->previous.data == d->observed.data);
        } else if (current_op.trial_began) {
                step = try_adopted_data(d);
                current_op.acted = step == DATA_STEP_DONE;
                if (current_op.acted)
                        d->engine->step_to_shutdown(d);
        } else if (d->inspection.pid != 0) {
                d->engine->step_to_shutdown(d);
        } else {
                step = engine->adopt(d);
                current_op.trial_began = step == DATA_STEP_DONE;
        }
        if (step == DATA_STEP_FAILED)
                fail_operation(d->observed.text, "");
        return DATA_STEP_PENDING;
}

static void abort_operation(struct data_context *d, const char *why)
{
        bool copying = is_operation_running(DATA_OP_REBUILD) && !current_op.acted;

        if (is_operation_running(DATA_OP_ADOPT))
                data_job_terminate(d);
        if (copying && d->engine->operations->rebuild_cancel(d))
                fail_operation(why, "; the replica keeps its previous data");
        else
                fail_operation(why, current_op.failures >= FAILED_STEPS_MAX ? "; haven keeps retrying" : "");
}

/* Returns the reason to cancel the operation because the desired state has changed, or NULL if there is
 * none. */
static const char *find_cancel_reason(const struct data_context *d)
{
        if (is_operation_running(DATA_OP_ADOPT))
                return d->desired.goal == DATA_GOAL_DOWN
                               ? nullptr
                               : "the operation was canceled, because the group was started before the data was ready";
        if (d->desired.goal != DATA_GOAL_REPLICA)
                return d->desired.goal == DATA_GOAL_PRIMARY
                               ? "the operation was canceled, because this node was chosen as the primary"
                               : "the operation was canceled, because the group was stopped";
        if (data_is_stopped_by_unit(d))
                return "the operation was canceled, because the server's unit was stopped";
        if (!current_op.acted && primary_has_changed(d))
                return "the operation was canceled, because the primary failed or changed";
        return nullptr;
}

/* Takes one step of a restart or a rebuild. Returns DATA_STEP_DONE if the caller should also take the main
 * loop's normal step in this iteration. */
static enum data_step_result step_restart_or_rebuild(struct data_context *d)
{
        const struct data_operations *engine = d->engine->operations;

        if (current_op.acted) {
                finish_operation_if(report.ready);
                return DATA_STEP_DONE;
        }
        if (report.operation == DATA_OP_REBUILD) {
                current_op.acted = engine->rebuild_is_done(d);
                return current_op.acted ? DATA_STEP_DONE : engine->rebuild_prepare(d);
        }
        enum data_step_result step = d->engine->step_to_shutdown(d);
        current_op.acted = step == DATA_STEP_DONE;
        return step == DATA_STEP_FAILED ? step : DATA_STEP_PENDING;
}

/* Returns true if a message from haven-core is pending. Such a message makes the engine abort a long database
 * query. A step that fails for that reason is not counted as a failure of the operation. */
static bool has_pending_core_message(const struct data_context *d)
{
        return poll(&(struct pollfd){.fd = d->ipc_fd, .events = POLLIN}, 1, 0) > 0;
}

bool data_operation_check_restart(struct data_context *d, char why[static DATA_TEXT_SIZE])
{
        char status[DATA_TEXT_SIZE];
        bool unused;

        memcpy(status, d->observed.text, sizeof(status));
        bool possible = d->engine->operations->check_restart(d, &unused);
        memcpy(why, d->observed.text, DATA_TEXT_SIZE);
        memcpy(d->observed.text, status, sizeof(status));
        return possible;
}

static bool check_restart_or_postpone_upgrade(struct data_context *d)
{
        char why[DATA_TEXT_SIZE];

        if (data_operation_check_restart(d, why))
                return true;
        data_upgrade_postpone(why);
        d->observed.upgrade = DATA_UPGRADE_NONE;
        return false;
}

/* Returns true if it is this server's turn to restart for an upgrade, and otherwise holds DATA_UPGRADE_DUE back. The
 * replicas go in the order of the nodes, and the primary last. Each also waits while the synchronous set has shrunk. */
static bool take_turn_for_upgrade(struct data_context *d)
{
        static uint64_t due_since;
        static int members_before;
        uint8_t self = d->settings.self, owner = d->desired.owner;
        int members = __builtin_popcountll(d->desired.set | UINT64_C(1) << self);
        uint64_t delay = 0;

        if (d->observed.upgrade == DATA_UPGRADE_NONE)
                members_before = members;
        if (d->observed.upgrade != DATA_UPGRADE_DUE ||
            (due_since == 0 && !check_restart_or_postpone_upgrade(d))) {
                due_since = 0;
                return false;
        }
        due_since = due_since == 0 ? data_now_ms() : due_since;
        for (uint8_t i = 0; i < DATA_NODES_MAX; i++)
                if (d->settings.node[i].name[0] != '\0' && i != owner && (i < self || self == owner))
                        delay += UPGRADE_TURN_MS;
        if (data_now_ms() < due_since + (members < members_before ? UPGRADE_WAIT_MAX_MS : delay))
                d->observed.upgrade = DATA_UPGRADE_COMING;
        return d->observed.upgrade == DATA_UPGRADE_DUE;
}

/* Stops a replica whose program was replaced. The usual step then starts it again. A replica that is about to
 * be promoted, or that has no primary, keeps running. */
static enum data_step_result step_or_stop_for_upgrade(
        struct data_context *d, enum data_step_result (*usual_step)(struct data_context *d))
{
        static pid_t stopping;

        if (stopping != d->inspection.pid)
                stopping = 0;
        if (stopping == 0 && take_turn_for_upgrade(d) && d->observed.role == DATA_ROLE_REPLICA &&
            data_should_replicate_from_peer(d) && epoch_is_none(d->desired.switchover) &&
            report.state != DATA_OP_STATE_RUNNING && !data_job_is_running(d) &&
            check_restart_or_postpone_upgrade(d)) {
                data_log_event(d, "restarting the replica, because its program was replaced");
                stopping = d->inspection.pid;
        }
        if (stopping == 0)
                return usual_step(d);
        return d->engine->step_to_shutdown(d) == DATA_STEP_FAILED ? DATA_STEP_FAILED : DATA_STEP_PENDING;
}

static enum data_step_result run_operation_step(struct data_context *d,
                                                enum data_step_result (*usual_step)(struct data_context *d))
{
        if (!is_disruptive_op_running())
                return step_or_stop_for_upgrade(d, usual_step);
        if (find_cancel_reason(d) != nullptr) {
                abort_operation(d, find_cancel_reason(d));
                return usual_step(d);
        }
        if (is_operation_running(DATA_OP_ADOPT))
                return run_adopt_step(d);
        enum data_step_result step = step_restart_or_rebuild(d);
        if (step == DATA_STEP_DONE)
                step = usual_step(d);
        if (step == DATA_STEP_FAILED && !has_pending_core_message(d) &&
            ++current_op.failures >= FAILED_STEPS_MAX)
                abort_operation(d, d->observed.text);
        return step;
}

static void send_operation_report(const struct data_context *d)
{
        static char last[8 * DATA_TEXT_SIZE];
        static size_t last_n;
        char text[sizeof(last)];
        size_t n = report.call == 0 ? 0 : data_report_encode(&report, text, sizeof(text));

        if (n == 0 || (n == last_n && memcmp(text, last, n) == 0) ||
            send(d->ipc_fd, text, n, MSG_NOSIGNAL | MSG_DONTWAIT) != (ssize_t)n)
                return;
        memcpy(last, text, n);
        last_n = n;
}

void data_operation_enqueue(const struct data_operation_request *call)
{
        pending_request = *call;
}

static void handle_pending_request(struct data_context *d, enum data_replay_state replay)
{
        if (pending_request.id != 0 && data_now_ms() < pending_request.expires)
                start_or_refuse_operation(d, &pending_request, replay);
        pending_request.id = 0;
}

static enum data_step_result step_beside_operation(
        struct data_context *d, enum data_step_result (*usual_step)(struct data_context *d))
{
        char status[DATA_TEXT_SIZE];
        enum data_step_result step = usual_step(d);

        memcpy(status, d->observed.text, sizeof(status));
        if (report.state == DATA_OP_STATE_RUNNING) {
                enum data_step_result progress = d->engine->follow_operation(d, &current_op.call);
                if (progress == DATA_STEP_FAILED)
                        fail_operation(d->observed.text, "");
                finish_operation_if(progress == DATA_STEP_DONE);
        }
        memcpy(d->observed.text, status, sizeof(status));
        handle_pending_request(d, DATA_REPLAY_OTHER);
        send_operation_report(d);
        return step;
}

enum data_step_result data_operation_step(struct data_context *d,
                                          enum data_step_result (*usual_step)(struct data_context *d))
{
        const struct data_operations *engine = d->engine->operations;

        if (!d->has_desired)
                return usual_step(d);
        if (engine == nullptr)
                return step_beside_operation(d, usual_step);
        enum data_replay_state replay = engine->get_replay_state(d);
        if (d->replay_target == 0)
                data_pause_update(d, replay);
        update_replica_ready_flag(d, replay);
        handle_pending_request(d, replay);
        if (is_operation_running(DATA_OP_PAUSE))
                step_pause_operation(d, replay);
        if (is_operation_running(DATA_OP_RESUME))
                finish_operation_if(!data_pause_is_active() && d->replay_target == 0);
        enum data_step_result step = data_target_step(d);
        if (is_operation_running(DATA_OP_REPLAY))
                follow_replay_operation(d, step);
        if (step == DATA_STEP_NEXT)
                step = run_operation_step(d, usual_step);
        data_pause_after_step(d, step);
        data_disk_warn_of_kept_copies(d);
        report.pid = (uint32_t)d->inspection.pid;
        send_operation_report(d);
        return step;
}
