/* Tracks in haven-data a replica whose replay is paused, either by `haven database pause` or by an
 * administrator's SQL statement.
 *
 * A paused replica still receives and acknowledges every write, so it stays synchronous. A pause belongs to
 * one epoch of the primary. It ends before this node is promoted or replicates from another node, so it never
 * prevents a failover. The server itself maintains the pause; the file "pause" next to the state file only
 * lets the next haven-data process keep track of it. */
#include "resource/database/operation.h"

#include "base/file.h"
#include "base/log.h"
#include "base/text.h"
#include "resource/database/error_text.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#define REASON 128
#define CANCEL_MS                                                                                            \
        3000 /* Time that the cluster needs to cancel a switchover that this paused replica has declined, and to return the group to the primary. */

static struct {
        bool loaded;
        bool active;
        /* `haven database pause` requested the pause. If the pause ends early, the flag stays set until
         * `haven database resume` has told the operator so. */
        bool requested;
        struct epoch epoch;  /* Epoch of the primary when the pause began. */
        long long until;     /* End of the pause in Unix time; 0 means unlimited. */
        char reason[REASON]; /* Why the pause is ending or has ended; "" while it lasts. */
        bool holds;          /* The pause is in effect in this loop iteration. */
        /* Until this time, a change of the primary or the epoch does not end the pause, because a switchover
         * to this node is only announced or is being canceled. */
        uint64_t switchover_until;
        bool runs,
                /* `runs`: replication was running at the last look. `steady`: in addition, the step after
                 * that look had nothing to do, so haven cannot have stopped replication itself. */
                steady;
} state;

static const char *file_path(const struct data *d, char path[static DATA_PATH + 8])
{
        const char *memory = d->settings.memory;

        text_format(path, DATA_PATH + 8, "%.*s/pause", (int)(strrchr(memory, '/') - memory), memory);
        return path;
}

static void save(const struct data *d)
{
        char path[DATA_PATH + 8], epoch[DATA_EPOCH_TEXT], text[REASON + 64];
        size_t n = text_format(text, sizeof(text), "%d %d %s %lld %s", state.active, state.requested,
                               data_epoch_format(state.epoch, epoch), state.until, state.reason);
        int r = file_replace(file_path(d, path), text, n, 0600);

        if (r != 0)
                log_error("cannot write %s: %s", path, data_error_text(-r));
}

static void load(const struct data *d)
{
        char path[DATA_PATH + 8], epoch[DATA_EPOCH_TEXT], text[REASON + 64] = "";
        int active, requested, at = 0;
        long long until;

        state.loaded = true;
        if (file_read(file_path(d, path), text, sizeof(text) - 1) <= 0 ||
            sscanf(text, "%d %d %23s %lld %n", &active, &requested, epoch, &until, &at) != 4 ||
            data_epoch_parse(epoch, &state.epoch) != 0)
                return;
        state.active = active != 0;
        state.requested = requested != 0;
        state.until = until;
        text_copy(state.reason, sizeof(state.reason), text + at);
        text_clean(state.reason);
}

static bool needs_resume(enum data_replay replay)
{
        return replay == DATA_REPLAY_PAUSED || replay == DATA_REPLAY_CUT_OFF;
}

static void begin(struct data *d)
{
        state.active = true;
        state.epoch = d->want.epoch;
        state.until = 0;
        state.requested = false;
        state.reason[0] = '\0';
        save(d);
        data_event(d, "replay is paused on this replica");
}

/* Returns the reason why the pause must end, or NULL if it may continue. */
static const char *reason_to_end(const struct data *d, enum data_replay replay)
{
        if (d->want.goal == DATA_DOWN)
                return "the group was stopped";
        if (d->want.goal == DATA_LEAD)
                return "this node was chosen as the primary";
        /* End the pause if the primary has changed. An announced switchover to this node does not count yet,
         * because the old primary still serves and the switchover may be canceled. */
        if (data_now_ms() >= state.switchover_until &&
            (!data_has_primary(d) || !epoch_equal(d->want.epoch, state.epoch)))
                return "the primary failed or changed";
        if (data_replay_applies(replay))
                return "replay was resumed outside haven";
        if (replay == DATA_REPLAY_OTHER ||
            (replay != DATA_REPLAY_PAUSED && replay != DATA_REPLAY_UNKNOWN && !d->want.alone))
                return "the server or its replication had to be restarted";
        if (state.until != 0 && time(NULL) >= state.until)
                return "the time limit of the pause was reached";
        if (d->is.full && !d->want.alone)
                return "the disk was almost full";
        return NULL;
}

/* Returns true if an operator has paused replication, or has stopped it in maintenance mode. haven sometimes
 * stops replication itself, but never in a step that returns DATA_DONE while there is a primary. state.steady
 * therefore tells an operator's stop from haven's own. */
static bool has_begun(const struct data *d, enum data_replay replay)
{
        return data_has_primary(d) &&
               (needs_resume(replay) || (replay == DATA_REPLAY_STOPPED && d->want.alone && state.steady));
}

void data_pause_look(struct data *d, enum data_replay replay)
{
        if (!state.loaded)
                load(d);
        if (!state.active && has_begun(d, replay))
                begin(d);
        if (replay != DATA_REPLAY_UNKNOWN)
                state.runs = replay == DATA_REPLAY_RUNS;
        if (!epoch_none(d->want.switchover))
                state.switchover_until = data_now_ms() + CANCEL_MS;
        const char *reason = state.active && state.reason[0] == '\0' ? reason_to_end(d, replay) : NULL;
        if (reason != NULL)
                text_copy(state.reason, sizeof(state.reason), reason);
        bool ending = state.active && state.reason[0] != '\0';
        state.holds = state.active && !ending && replay != DATA_REPLAY_UNKNOWN;
        if (ending && needs_resume(replay)) {
                d->engine->operations->resume(d);
        } else if (ending && replay != DATA_REPLAY_UNKNOWN) {
                state.active = false;
                save(d);
                data_event(d, "replay is no longer paused on this replica, because %s", state.reason);
        }
}

void data_pause_after_step(struct data *d, enum data_step step)
{
        char text[DATA_WARNING_TEXT], limit[48] = "";

        state.steady = state.runs && step == DATA_DONE && data_has_primary(d);
        if (!state.holds)
                return;
        /* Omit an end time that does not fit into time_t, as after 2038 on a 32-bit system. */
        if (state.until != 0 && (time_t)state.until == state.until)
                strftime(limit, sizeof(limit), " until %Y-%m-%d %H:%M:%S UTC",
                         gmtime_r(&(time_t){(time_t)state.until}, &(struct tm){0}));
        text_format(text, sizeof(text), "replay is paused%s; to continue, run 'haven database resume %s %s'",
                    limit, d->settings.group, d->settings.node[d->settings.self].name);
        data_warn(d, DATA_WARN_PAUSED, text);
        if (step == DATA_DONE)
                data_text(d, "%s", text);
}

bool data_pause_holds(void)
{
        return state.holds;
}

bool data_pause_is_active(void)
{
        return state.active;
}

void data_pause_confirm(struct data *d, uint32_t seconds)
{
        state.requested = true;
        state.until = seconds == 0 ? 0 : (long long)time(NULL) + seconds;
        save(d);
}

bool data_pause_end(struct data *d)
{
        bool early = state.requested && state.reason[0] != '\0';

        if (early)
                data_text(
                        d,
                        "the pause ended early, because %s; a backup that relied on the pause might be inconsistent",
                        state.reason);
        else if (state.active)
                text_copy(state.reason, sizeof(state.reason), "an operator ran 'haven database resume'");
        state.requested = false;
        save(d);
        return !early;
}
