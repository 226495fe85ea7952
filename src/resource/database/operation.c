/* Runs one operation of `haven database` at a time in haven-data, and reports its state to haven-core
 * (operation_protocol.h).
 *
 * Operations are not stored on disk. If haven-data exits, the command reports that, and the next haven-data
 * process returns the server to its usual role. */
#include "resource/database/operation.h"

#include "base/text.h"

#include <poll.h>
#include <string.h>
#include <sys/socket.h>

/* An operation is abandoned after this many failed steps. Single failures are common while a server
 * starts. */
#define FAILURES_MAX 3
#define PAUSE_MS     60000 /* Time limit for pausing; the current transaction must be applied first. */
/* A replica must be ready for this long before that is reported, because the cluster may be about to remove
 * it from the synchronous set. */
#define STABLE_MS 1000

static struct data_call waiting; /* The call that has not been handled yet; none if its ID is 0. */
static struct data_report report;

static struct {
        struct data_call call;
        uint64_t began;
        struct epoch epoch; /* Epoch of the primary when the operation began. */
        /* The primary when the operation began. The epoch alone does not identify it, because in a switchover
         * the primary changes later than the epoch. */
        uint8_t primary;
        /* The operation has done its own work: it has stopped the server, or put the new data in place. The
         * normal steps of the main loop do the rest. */
        bool acted;
        unsigned failures;
} current;

static bool is_running(enum data_operation operation)
{
        return report.state == DATA_STATE_RUNNING && report.operation == operation;
}

/* Returns true if a restart, a rebuild or an adopt operation is running. Until current.acted is set, these
 * operations control the server in place of the normal steps of the main loop. */
static bool is_changing_server(void)
{
        return is_running(DATA_OP_RESTART) || is_running(DATA_OP_REBUILD) || is_running(DATA_OP_ADOPT);
}

static void fail(const char *why, const char *more)
{
        report.state = DATA_STATE_FAILED;
        text_format(report.error, sizeof(report.error), "%s%s", why, more);
}

static void finish_if(bool done)
{
        if (done && report.state == DATA_STATE_RUNNING)
                report.state = DATA_STATE_DONE;
}

static bool is_ready(const struct data *d, enum data_replay replay)
{
        uint64_t self = UINT64_C(1) << d->settings.self;
        bool set_is_full = d->engine->set_max != 0 && __builtin_popcountll(d->want.set) >= d->engine->set_max;

        if (!data_has_primary(d))
                return false;
        /* Do not require a delayed replica to be connected. PostgreSQL connects to the primary only after it
         * has replayed its own WAL. */
        if (current.call.delayed)
                return d->is.role == DATA_ROLE_FOLLOWER && replay != DATA_REPLAY_UNKNOWN;
        if (replay != DATA_REPLAY_RUNS)
                return false;
        return (d->want.set & self) != 0 ? d->is.data == DATA_COPY_MARKED
                                         : set_is_full || current.call.asynchronous;
}

static void update_ready(const struct data *d, enum data_replay replay)
{
        static uint64_t since;
        bool ready = is_ready(d, replay);

        since = !ready ? 0 : since == 0 ? data_now_ms() : since;
        report.ready = ready && data_now_ms() >= since + STABLE_MS;
}

/* Returns the engine-independent reason to refuse the call, or NULL if there is none. */
static const char *obstacle(const struct data *d, const struct data_call *call, enum data_replay replay)
{
        const struct data_want *w = &d->want;
        enum data_operation operation = call->operation;

        if (operation == DATA_OP_RESUME)
                return NULL;
        if (operation == DATA_OP_ADOPT && !call->accept_loss)
                return "'adopt' discards any writes that are newer than this node's data; to confirm, set accept_loss to true in the API request";
        if (operation == DATA_OP_ADOPT)
                return w->goal == DATA_DOWN
                               ? NULL
                               : "the group is not stopped; run 'haven stop GROUP' before you restore the data";
        if (w->goal == DATA_DOWN)
                return "the group is stopped; start it with 'haven start GROUP' first";
        if (operation != DATA_OP_CHECK && (w->goal == DATA_LEAD || d->is.role == DATA_ROLE_LEADER))
                return "this node is the primary; choose a replica, or move the group to another node first";
        if (operation != DATA_OP_CHECK && !data_has_primary(d))
                return "the group has no primary; 'haven explain GROUP' shows why";
        if (operation == DATA_OP_PAUSE)
                return data_replay_applies(replay) || data_pause_holds()
                               ? NULL
                               : "this node is not replicating, so there is no replay to pause";
        if (w->alone)
                return "maintenance mode is on; run 'haven maintenance off' first";
        if (data_pause_is_active())
                return "replay is paused on this replica; run 'haven database resume GROUP' first";
        if (operation == DATA_OP_REBUILD && call->delayed && !call->accept_loss)
                return "this delayed replica might still have data that was deleted on the primary, and a rebuild would discard that data; to rebuild anyway, add --accept-loss";
        return NULL;
}

/* Starts the operation. Returns false and sets the status text if the call is refused. */
static bool begin(struct data *d, const struct data_call *call, enum data_replay replay)
{
        const struct data_operations *engine = d->engine->operations;
        const char *why = obstacle(d, call, replay);
        bool unused;

        if (is_changing_server() && !current.acted && call->operation != report.operation) {
                data_text(d, "the operation '%s' is still running; wait until it has finished",
                          data_operation_name(report.operation));
                return false;
        }
        if (why != NULL) {
                data_text(d, "%s", why);
                return false;
        }
        switch (call->operation) {
        case DATA_OP_RESUME: return data_pause_end(d);
        case DATA_OP_CHECK: return engine->check(d, &report.lowers_limits);
        case DATA_OP_RESTART: return engine->check(d, &unused);
        case DATA_OP_REBUILD: return engine->rebuild_begin(d, call->accept_loss);
        default: return true;
        }
}

static void take_call(struct data *d, const struct data_call *call, enum data_replay replay)
{
        char status[DATA_TEXT];

        memcpy(status, d->is.text, sizeof(status));
        report.call = call->id;
        report.refusal[0] = '\0';
        if (!begin(d, call, replay)) {
                memcpy(report.refusal, d->is.text, sizeof(report.refusal));
                memcpy(d->is.text, status, sizeof(status));
                return;
        }
        current = (typeof(current)){
                .call = *call, .began = data_now_ms(), .epoch = d->want.epoch, .primary = d->want.owner};
        report.id = call->id;
        report.operation = call->operation;
        report.state = call->operation == DATA_OP_CHECK ? DATA_STATE_DONE : DATA_STATE_RUNNING;
        report.error[0] = '\0';
}

static bool primary_has_changed(const struct data *d)
{
        return !data_has_primary(d) || d->want.owner != current.primary ||
               !epoch_equal(d->want.epoch, current.epoch);
}

static void continue_pause(struct data *d, enum data_replay replay)
{
        if (data_pause_holds()) {
                data_pause_confirm(d, current.call.seconds);
                finish_if(true);
        } else if (primary_has_changed(d)) {
                fail("the operation was canceled, because the primary failed or changed", "");
        } else if (data_now_ms() > current.began + PAUSE_MS) {
                fail("the replica did not pause replay within 60 s, but might still pause later",
                     "; run 'haven database resume GROUP' to cancel the pause");
        } else if (d->is.full) {
                fail("cannot pause replay, because the disk is almost full; free space on that node first",
                     "");
        } else if (data_replay_applies(replay) && d->engine->operations->pause(d) == DATA_FAILED) {
                fail(d->is.text, "");
        }
}

static enum data_step step_to_adopt(struct data *d)
{
        /* Finish only after the previous iteration has reported the data to haven-core, so that the cluster
         * can choose this data. */
        if (current.acted) {
                finish_if(d->is.data >= DATA_COPY_FOUND && d->was.data == d->is.data);
                return DATA_AGAIN;
        }
        if (d->engine->operations->server(d) != 0) {
                d->engine->down(d);
                return DATA_AGAIN;
        }
        enum data_step step = d->engine->operations->adopt(d);
        if (step == DATA_FAILED)
                fail(d->is.text, "");
        current.acted = step == DATA_DONE;
        return DATA_AGAIN;
}

static void abandon(struct data *d, const char *why)
{
        bool copying = is_running(DATA_OP_REBUILD) && !current.acted;

        if (is_running(DATA_OP_ADOPT))
                data_job_end(d);
        if (copying && d->engine->operations->rebuild_cancel(d))
                fail(why, "; the replica keeps its previous data");
        else
                fail(why, current.failures >= FAILURES_MAX ? "; haven keeps retrying" : "");
}

/* Returns the reason to cancel the operation because the desired state has changed, or NULL if there is
 * none. */
static const char *interruption(const struct data *d)
{
        if (is_running(DATA_OP_ADOPT))
                return d->want.goal == DATA_DOWN
                               ? NULL
                               : "the operation was canceled, because the group was started before the data was ready";
        if (d->want.goal != DATA_FOLLOW)
                return d->want.goal == DATA_LEAD
                               ? "the operation was canceled, because this node was chosen as the primary"
                               : "the operation was canceled, because the group was stopped";
        if (!current.acted && primary_has_changed(d))
                return "the operation was canceled, because the primary failed or changed";
        return NULL;
}

/* Takes one step of a restart or a rebuild. Returns DATA_DONE if the caller should also take the main loop's
 * normal step in this iteration. */
static enum data_step step_on_replica(struct data *d)
{
        const struct data_operations *engine = d->engine->operations;

        if (current.acted) {
                finish_if(report.ready);
                return DATA_DONE;
        }
        if (report.operation == DATA_OP_REBUILD) {
                current.acted = engine->rebuild_is_done(d);
                return current.acted ? DATA_DONE : engine->rebuild_prepare(d);
        }
        enum data_step step = d->engine->down(d);
        current.acted = step == DATA_DONE;
        return step == DATA_FAILED ? step : DATA_AGAIN;
}

/* Returns true if a message from haven-core is pending. Such a message interrupts a long query, which does
 * not count as a failure of the operation. */
static bool was_interrupted(const struct data *d)
{
        return poll(&(struct pollfd){.fd = d->talk, .events = POLLIN}, 1, 0) > 0;
}

static enum data_step take_step(struct data *d, enum data_step (*usual_step)(struct data *d))
{
        if (!is_changing_server())
                return usual_step(d);
        if (interruption(d) != NULL) {
                abandon(d, interruption(d));
                return usual_step(d);
        }
        if (is_running(DATA_OP_ADOPT))
                return step_to_adopt(d);
        enum data_step step = step_on_replica(d);
        if (step == DATA_DONE)
                step = usual_step(d);
        if (step == DATA_FAILED && !was_interrupted(d) && ++current.failures >= FAILURES_MAX)
                abandon(d, d->is.text);
        return step;
}

static void send_report(const struct data *d)
{
        static char last[8 * DATA_TEXT];
        static size_t last_n;
        char text[sizeof(last)];
        size_t n = report.call == 0 ? 0 : data_report_write(&report, text, sizeof(text));

        if (n == 0 || (n == last_n && memcmp(text, last, n) == 0) ||
            send(d->talk, text, n, MSG_NOSIGNAL | MSG_DONTWAIT) != (ssize_t)n)
                return;
        memcpy(last, text, n);
        last_n = n;
}

void data_operation_call(const struct data_call *call)
{
        waiting = *call;
}

enum data_step data_operation_turn(struct data *d, enum data_step (*usual_step)(struct data *d))
{
        const struct data_operations *engine = d->engine->operations;

        if (engine == NULL || !d->wanted)
                return usual_step(d);
        enum data_replay replay = engine->replay(d);
        data_pause_look(d, replay);
        update_ready(d, replay);
        if (waiting.id != 0 && data_now_ms() < waiting.expires)
                take_call(d, &waiting, replay);
        waiting.id = 0;
        if (is_running(DATA_OP_PAUSE))
                continue_pause(d, replay);
        if (is_running(DATA_OP_RESUME))
                finish_if(!data_pause_is_active());
        enum data_step step = take_step(d, usual_step);
        data_pause_after_step(d, step);
        report.pid = (uint32_t)engine->server(d);
        send_report(d);
        return step;
}
