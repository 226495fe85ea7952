/* Tracks in haven-data a replica whose replay is paused, either by `haven database pause` or by an
 * administrator's SQL statement.
 *
 * A paused replica still receives and acknowledges every write, so it stays synchronous. A pause is valid for
 * only one epoch (one term of a node as primary). The pause ends before this node is promoted or replicates
 * from another node, so it never prevents a failover. The server itself maintains the pause; the file "pause"
 * next to the state file only lets the next haven-data process keep track of it. */
#include "database/operation.h"

#include "base/file.h"
#include "base/log.h"
#include "base/text.h"
#include "database/error_text.h"

#include <stdio.h>
#include <time.h>

#define REASON_SIZE 128
/* Time that the cluster needs to cancel a switchover that this paused replica has declined, and to return the
 * group to the primary. */
#define SWITCHOVER_CANCEL_MS 3000

static struct {
        bool loaded;
        bool active;
        /* `haven database pause` requested the pause. If the pause ends early, the flag stays set until
         * `haven database resume` has told the operator so. */
        bool requested;
        struct epoch epoch;       /* Epoch of the primary when the pause began. */
        long long until;          /* End of the pause in Unix time; 0 means unlimited. */
        char reason[REASON_SIZE]; /* Why the pause is ending or has ended; "" while it lasts. */
        /* The pause is in effect in this loop iteration: it is active and not ending, and the server's replay
         * state is known. */
        bool holds;
        /* Until this time, a change of the primary or the epoch does not end the pause. The change may come
         * from a switchover to this node that has only been announced, and that the cluster will cancel. */
        uint64_t switchover_until;
        bool runs; /* Replication was running when the server was last inspected. */
        /* In addition, the engine had nothing to do then, so haven cannot have stopped replication itself. */
        bool steady;
} pause_state;

static const char *pause_file_path(const struct data_context *d, char path[static DATA_PATH_SIZE + 8])
{
        return data_state_path(&d->settings, "pause", path, DATA_PATH_SIZE + 8);
}

static void save_pause_state(const struct data_context *d)
{
        char path[DATA_PATH_SIZE + 8], epoch[DATA_EPOCH_TEXT_SIZE], text[REASON_SIZE + 64];
        size_t n = text_format(text, sizeof(text), "%d %d %s %lld %s", pause_state.active,
                               pause_state.requested, data_epoch_format(pause_state.epoch, epoch),
                               pause_state.until, pause_state.reason);
        int r = file_replace(pause_file_path(d, path), text, n, 0600);

        if (r != 0)
                log_error("cannot write %s: %s", path, data_error_text(-r));
}

static void load_pause_state(const struct data_context *d)
{
        char path[DATA_PATH_SIZE + 8], epoch[DATA_EPOCH_TEXT_SIZE], text[REASON_SIZE + 64] = "";
        int active, requested, at = 0;
        long long until;

        ssize_t n = file_read(pause_file_path(d, path), text, sizeof(text) - 1);
        pause_state.loaded = !data_file_note_error(path, n);
        if (n <= 0 || sscanf(text, "%d %d %23s %lld %n", &active, &requested, epoch, &until, &at) != 4 ||
            data_epoch_parse(epoch, &pause_state.epoch) != 0)
                return;
        pause_state.active = active != 0;
        pause_state.requested = requested != 0;
        pause_state.until = until;
        text_copy(pause_state.reason, sizeof(pause_state.reason), text + at);
        text_sanitize(pause_state.reason);
}

static bool is_replay_paused(enum data_replay_state replay)
{
        return replay == DATA_REPLAY_PAUSED || replay == DATA_REPLAY_PAUSED_DISCONNECTED;
}

static void begin_pause(struct data_context *d)
{
        pause_state.active = true;
        pause_state.epoch = d->desired.epoch;
        pause_state.until = 0;
        pause_state.requested = false;
        pause_state.reason[0] = '\0';
        save_pause_state(d);
        data_log_event(d, "replay is paused on this replica");
}

/* Returns the reason why the pause must end, or NULL if it may continue. */
static const char *find_resume_reason(const struct data_context *d, enum data_replay_state replay)
{
        if (d->desired.goal == DATA_GOAL_DOWN)
                return "the group was stopped";
        if (d->desired.goal == DATA_GOAL_PRIMARY)
                return "this node was chosen as the primary";
        /* End the pause if the primary has changed. An announced switchover to this node does not count yet,
         * because the old primary still serves and the switchover may be canceled. */
        if (data_now_ms() >= pause_state.switchover_until &&
            (!data_should_replicate_from_peer(d) || !epoch_equal(d->desired.epoch, pause_state.epoch)))
                return "the primary failed or changed";
        if (data_replay_is_applying(replay))
                return "replay was resumed outside haven";
        if (replay == DATA_REPLAY_OTHER ||
            (replay != DATA_REPLAY_PAUSED && replay != DATA_REPLAY_UNKNOWN && !d->desired.alone))
                return "the server or its replication had to be restarted";
        if (pause_state.until != 0 && time(nullptr) >= pause_state.until)
                return "the time limit of the pause was reached";
        if (d->observed.full && !d->desired.alone)
                return "the disk was almost full";
        return nullptr;
}

/* Returns true if an operator has paused replication, or has stopped it in maintenance mode. haven sometimes
 * stops replication itself, but never in an engine step that returns DATA_STEP_DONE while there is a primary.
 * pause_state.steady is set only after such a step, so a stop that follows must be an operator's. */
static bool is_paused_by_operator(const struct data_context *d, enum data_replay_state replay)
{
        return data_should_replicate_from_peer(d) &&
               (is_replay_paused(replay) ||
                (replay == DATA_REPLAY_STOPPED && d->desired.alone && pause_state.steady));
}

void data_pause_update(struct data_context *d, enum data_replay_state replay)
{
        if (!pause_state.loaded)
                load_pause_state(d);
        if (pause_state.loaded && !pause_state.active && is_paused_by_operator(d, replay))
                begin_pause(d);
        if (replay != DATA_REPLAY_UNKNOWN)
                pause_state.runs = replay == DATA_REPLAY_RUNNING;
        if (!epoch_is_none(d->desired.switchover))
                pause_state.switchover_until = data_now_ms() + SWITCHOVER_CANCEL_MS;
        const char *reason =
                pause_state.active && pause_state.reason[0] == '\0' ? find_resume_reason(d, replay) : nullptr;
        if (reason != nullptr)
                text_copy(pause_state.reason, sizeof(pause_state.reason), reason);
        bool ending = pause_state.active && pause_state.reason[0] != '\0';
        pause_state.holds = pause_state.active && !ending && replay != DATA_REPLAY_UNKNOWN;
        if (ending && is_replay_paused(replay)) {
                d->engine->operations->resume(d);
        } else if (ending && replay != DATA_REPLAY_UNKNOWN) {
                pause_state.active = false;
                save_pause_state(d);
                data_log_event(d, "replay is no longer paused on this replica, because %s",
                               pause_state.reason);
        }
}

void data_pause_after_step(struct data_context *d, enum data_step_result step)
{
        char text[DATA_WARNING_SIZE], limit[48] = "";

        pause_state.steady = pause_state.runs && step == DATA_STEP_DONE && data_should_replicate_from_peer(d);
        if (!pause_state.holds)
                return;
        /* Omit an end time that does not fit into time_t, as after 2038 on a 32-bit system. */
        if (pause_state.until != 0 && (time_t)pause_state.until == pause_state.until)
                strftime(limit, sizeof(limit), " until %Y-%m-%d %H:%M:%S UTC",
                         gmtime_r(&(time_t){(time_t)pause_state.until}, &(struct tm){0}));
        text_format(text, sizeof(text), "replay is paused%s; to continue, run 'haven database resume %s %s'",
                    limit, d->settings.group, d->settings.node[d->settings.self].name);
        data_set_warning(d, DATA_WARN_PAUSED, text);
        if (step == DATA_STEP_DONE)
                data_set_status(d, "%s", text);
}

bool data_pause_blocks_replication(void)
{
        return pause_state.holds;
}

bool data_pause_is_active(void)
{
        return pause_state.active;
}

void data_pause_record_request(struct data_context *d, uint32_t seconds)
{
        pause_state.requested = true;
        pause_state.until = seconds == 0 ? 0 : (long long)time(nullptr) + seconds;
        save_pause_state(d);
}

void data_pause_forget(const struct data_context *d)
{
        pause_state = (typeof(pause_state)){.loaded = true};
        save_pause_state(d);
}

bool data_pause_end(struct data_context *d)
{
        bool early = pause_state.requested && pause_state.reason[0] != '\0';

        if (early)
                data_set_status(
                        d,
                        "the pause ended early, because %s; a backup that relied on the pause might be inconsistent",
                        pause_state.reason);
        else if (pause_state.active)
                text_copy(pause_state.reason, sizeof(pause_state.reason),
                          "an operator ran 'haven database resume'");
        pause_state.requested = false;
        save_pause_state(d);
        return !early;
}
