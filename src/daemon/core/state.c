/* Loads the state file when haven-core starts, and saves it in a worker thread when the state machine asks
 * for that. */
#include "daemon/core/core.h"

#include "base/child/worker.h"
#include "base/log.h"
#include "base/text.h"
#include "state/state_file.h"
#include "state/supervisor_ipc.h"

#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

/* Time between attempts to write the state file after a failure. A full disk usually stays full for a while,
 * so faster retries would be wasted. */
#define SAVE_RETRY_MS   1000
#define SAVE_TIMEOUT_MS 10000 /* a write that takes longer is reported as failed */
/* An unchanged state is written again after this time, so that a failing disk is noticed within a minute. */
#define SAVE_INTERVAL_MS 45000

struct state_writer {
        const char *dir;
        struct core *core;
        struct worker_thread *worker;
        bool is_awaited; /* The state machine needs the present write, or the next one, for more than its history. */
        /* The following fields belong to the worker thread while it is busy. */
        uint64_t new_boot; /* a boot count that must be written too, or 0 */
        struct persistent_state state;
        int error;
};

static void save_in_worker(void *user)
{
        struct state_writer *w = user;

        w->error = w->new_boot ? state_write_boot_count(w->dir, w->new_boot) : 0;
        if (!w->error)
                w->error = state_save(w->dir, &w->state);
}

static void report_save_failure(struct core *core, int error)
{
        if (core->save_error != error)
                log_error("state: cannot write to the state directory %s: %s; retrying every second",
                          core->options.state_dir, strerror(-error));
        core->save_error = error;
        core_dispatch_event(core,
                            &(struct cluster_event){.type = CLUSTER_EV_SAVE_FAILED,
                                                    .error = (uint8_t)(-error < UINT8_MAX ? -error : EIO)});
}

static void on_save_timer(uv_timer_t *timer)
{
        struct core *core = timer->data;

        if (core->saving)
                report_save_failure(core, -ETIMEDOUT);
        else
                core_save_state(core);
}

static void on_saved(void *user)
{
        const struct state_writer *w = user;
        struct core *core = w->core;
        int error = w->error;

        core->saving = false;
        uv_timer_start(&core->save_timer, on_save_timer, error ? SAVE_RETRY_MS : SAVE_INTERVAL_MS, 0);
        if (error) {
                /* Until a write succeeds, this node can neither vote nor store a new version of the
                 * replicated state. */
                report_save_failure(core, error);
                return;
        }
        if (core->save_error)
                log_info("state: %s can be written again", core->options.state_dir);
        core->save_error = 0;
        core_dispatch_event(core,
                            &(struct cluster_event){.type = CLUSTER_EV_SAVED, .serial = core->save_serial});
}

int core_state_writer_open(struct core *core)
{
        struct state_writer *w = calloc(1, sizeof(*w));

        if (!w)
                return -ENOMEM;
        *w = (struct state_writer){.dir = core->options.state_dir, .core = core};
        core->writer = w;
        /* Use real-time priority if permitted. In a leader election, this node sends its vote only after the
         * state file has been written, so the write must not wait for a CPU on a busy machine. */
        return worker_new(&(struct worker_setup){.loop = core->loop,
                                                 .policy = SCHED_RR,
                                                 .priority = PRIORITY_CORE - 1,
                                                 .work = save_in_worker,
                                                 .on_done = on_saved,
                                                 .user = w},
                          &w->worker);
}

void core_state_writer_close(struct core *core)
{
        if (core->writer)
                worker_free(core->writer->worker);
        free(core->writer);
}

void core_schedule_state_save(struct core *core)
{
        if (!core->saving)
                uv_timer_start(&core->save_timer, on_save_timer, SAVE_RETRY_MS, 0);
}

static void begin_save(struct core *core)
{
        struct cluster_state from;
        struct persistent_state s = {0};

        cluster_state_to_save(core->cluster, &from, &core->save_serial);
        text_copy(s.node, sizeof(s.node), core->config->node[core->self].name);
        s.valid = from.voter;
        s.term = from.term;
        s.voted_for = from.voted_for;
        s.committed = from.committed;
        s.arbiter_watermark = from.arbiter_watermark;
        s.history = from.history;
        s.document = from.document;
        core->saving = !worker_is_busy(core->writer->worker);
        if (core->saving) {
                core->writer->state = s;
                core->writer->new_boot =
                        s.history.reverted && s.history.lineage > core->inherited.shared->boot
                                ? s.history.lineage
                                : 0;
                worker_request_run(core->writer->worker);
        }
}

void core_save_state(struct core *core)
{
        if (!core->saving)
                begin_save(core);
        else if (core->writer->is_awaited)
                return; /* The state machine asks again when the current write has ended. */
        core->writer->is_awaited = true;
        uv_timer_start(&core->save_timer, on_save_timer, SAVE_TIMEOUT_MS, 0);
}

void core_save_history(struct core *core)
{
        if (core->saving)
                return;
        begin_save(core);
        core->writer->is_awaited = false;
        /* A disk that is frozen for a snapshot is no fault until a write is needed. */
        uv_timer_start(&core->save_timer, on_save_timer, SAVE_INTERVAL_MS, 0);
}

/* Discards the nodes and the group assignments of a saved state. The caller does this when the node list has
 * changed, so that the saved node indices may refer to different nodes.
 *
 * This is safe because such a change requires stopping all nodes, and each node stops its leftover resources
 * at startup. No group can therefore have an owner. The version number of the state is kept, so that future
 * versions are newer than any that was committed before. */
static void discard_assignments(const struct core *core, struct document *d)
{
        if (d->version.n)
                log_warning(
                        "state: the list of nodes or the heartbeat timing has changed since havend last ran here, so the saved placement of groups is discarded; the cluster leader will place all groups again");
        d->members = core->config->members_digest;
        d->group_count = d->member_count = 0;
        memset(d->member, 0, sizeof(d->member));
}

bool core_is_saved_state_supported(const struct persistent_state *state)
{
        if (state->document.feature_level <= release_max_feature_level())
                return true;
        fprintf(stderr,
                "the cluster uses feature level %u, but haven %s supports only level %u; a downgrade is not possible, so install the newer release\n",
                state->document.feature_level, HAVEN_VERSION, release_max_feature_level());
        return false;
}

void core_load_state(struct core *core, struct cluster_start_params *ret_start)
{
        struct cluster_state *to = &ret_start->state;
        char text[STATE_ERROR_SIZE];
        struct persistent_state s;

        *to = (struct cluster_state){.voted_for = NODE_NONE};
        to->document.members = core->config->members_digest;
        ret_start->state_valid = false;
        int error = state_load(core->options.state_dir, &s, text);
        if (error) {
                log_warning("state: %s", text);
                return;
        }
        if (!config_hostname_matches(s.node, core->config->node[core->self].name)) {
                log_warning(
                        "state: ignoring the saved state in %s, because it belongs to node %s and not to this node; check the node name (havend -n) and the state directory (--state-dir)",
                        core->options.state_dir, s.node);
                return;
        }
        to->history = s.history;
        if (core->inherited.shared->boot == 0)
                /* The supervisor could not increment the persistent count of havend starts (`boot`), and has
                 * already logged that. Without this count, the node starts without the right to vote. */
                return;
        ret_start->state_valid = s.valid;
        to->term = s.term;
        to->voted_for = s.voted_for;
        to->committed = s.committed;
        to->arbiter_watermark = s.arbiter_watermark;
        to->document = s.document;
        /* Early releases did not store the members in the replicated state (`voters` is 0), and numbered the
         * nodes according to the configuration file. The indices in such a state are meaningless if the node
         * list has changed since. */
        if (s.document.members != core->config->members_digest && s.document.voters == 0)
                discard_assignments(core, &to->document);
}
