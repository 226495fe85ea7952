/* Starts and stops a volume, and moves paths into and out of it while it runs.
 *
 * A volume counts as started as soon as each path has its current data, whether in the volume or still on this node's
 * own disk. Copies are made afterward, so neither a start nor a reload waits for one. */
#include "resource/types/volume/volume_internal.h"

#include "base/file.h"
#include "base/path.h"
#include "base/text.h"
#include "resource/agent/agent.h"
#include "state/paths.h"

#include <string.h>
#include <unistd.h>

#define COPY_RETRY_DELAY   span_s(10)
#define ROLLBACK_TIME      span_s(60)
#define SWITCH_DELAY_MAX   span_s(24 * 3600)
#define SWITCH_DELAY_RATIO 6

void volume_set_joining(const struct volume_resource *v, bool joining)
{
        char path[PATH_MAX];

        (void)resource_state_path(&v->r, "joining", path);
        if (joining)
                (void)file_write_text(path, "", 0600);
        else
                (void)unlink(path);
}

bool volume_is_joining(const struct volume_resource *v)
{
        char path[PATH_MAX];

        return access(resource_state_path(&v->r, "joining", path), F_OK) == 0;
}

/* A restart would demote DRBD, which then needs a new epoch anyway (replication rule K5). */
void volume_fail(struct volume_resource *v, const char *why)
{
        resource_report(
                &v->r, v->r.state == RESOURCE_STARTING ? RESOURCE_EV_START_REFUSED : RESOURCE_EV_PRIMARY_LOST,
                "%s", why);
}

static void end_pause(struct volume_resource *v)
{
        if (v->is_paused)
                resource_end_pause(&v->r);
        v->is_paused = false;
}

/* --- Starting --- */

bool volume_awaits_choice(const struct volume_resource *v)
{
        return v->instructions.serial != 0 && v->instructions.initial_data == INITIAL_DATA_MARKED &&
               v->own.content == CONTENT_NONE && v->peer.content == CONTENT_NONE && v->has_placeholders &&
               !v->view.is_new;
}

/* A volume that has joined a running group waits for the cluster's choice, because a refused promotion stops the group. */
static bool may_promote(const struct volume_resource *v)
{
        return v->r.state != RESOURCE_STARTED || resource_was_seen_running(&v->r) ||
               (v->instructions.sync_set >> v->r.context->setup.self & 1 &&
                (v->instructions.initial_data != INITIAL_DATA_MARKED ||
                 v->view.status.data == DATA_REPLICA_VERIFIED));
}

/* Returns true if the part has started. */
static bool start_part(struct volume_resource *v, struct resource *part)
{
        if (resource_should_be_primary(part) || part->state == RESOURCE_STOPPING)
                return part->state == RESOURCE_STARTED;
        resource_set_timeout(&v->r, SPAN_ZERO); /* Each further step has its own timeout. */
        resource_set_seen_running(&v->r, true);
        part->epoch = v->r.epoch;
        if (v->r.state == RESOURCE_PROBING)
                resource_probe(part, false);
        else
                resource_start(part, v->r.epoch, v->r.probe);
        return false;
}

static void on_formatted(struct volume_resource *v, int status, const char *output)
{
        if (status == 0)
                v->phase = PHASE_MOUNT;
        else if (v->r.state != RESOURCE_STARTED)
                volume_fail(v, v->step.error);
}

/* The other node has failed while it was adding a path. This node stays the primary until that node has caught up, so
 * that the group can go back there. */
static void wait_for_files_of_peer(struct volume_resource *v)
{
        v->step.due = instant_add(instant_now(), VOLUME_RETRY_DELAY);
        if (v->r.state != RESOURCE_STARTING ||
            (v->view.status.complete && v->instructions.sync_set >> v->peer_node & 1))
                volume_fail(v, v->step.error);
}

static void on_mounted(struct volume_resource *v, int status, const char *output)
{
        if (status != 0) {
                if (v->r.state != RESOURCE_STARTED || v->is_paused || status == AGENT_NOT_RUNNING)
                        volume_fail(v, v->step.error);
                return;
        }
        v->own.is_mounted = volume_read_fact(output, "paths", v->own.paths, sizeof(v->own.paths));
        v->own.incoming = (unsigned)volume_read_number(output, "incoming", 0);
        v->outgoing = (unsigned)volume_read_number(output, "outgoing", 0);
        if (volume_read_fact(output, "elsewhere", v->step.error, sizeof(v->step.error))) {
                v->own.incoming = 0; /* The other node must remain eligible. */
                wait_for_files_of_peer(v);
                return;
        }
        v->phase = PHASE_SERVE;
        volume_set_joining(v, false);
        end_pause(v);
        if (v->r.state != RESOURCE_STARTED)
                resource_report(&v->r,
                                v->r.state == RESOURCE_STARTING ? RESOURCE_EV_STARTED
                                                                : RESOURCE_EV_FOUND_RUNNING,
                                "%s", "");
}

static void mount_paths(struct volume_resource *v)
{
        /* A service that was started by hand has read an empty directory, unless the volume is new. */
        if (v->r.state == RESOURCE_STARTING && v->instructions.initial_data == INITIAL_DATA_MARKED &&
            !resource_stop_stray_services(&v->r))
                return;
        if (volume_job_start(&v->step, "mount", v->r.config.start_timeout, on_mounted))
                v->paths_changed = false;
}

static void on_flush_ended(struct volume_resource *v, int status, const char *output)
{
        if (status == 0)
                v->check.due = INSTANT_LONG_AGO;
        else
                v->flush.due = instant_add(instant_now(), span_s(1));
}

/* --- Moving paths --- */

bool volume_awaits_confirmation(const struct volume_resource *v)
{
        const char *run_dir = v->r.context->setup.run_dir;

        return access(PATH_FORMAT("%s/" PATH_APPLY_DEADLINE, run_dir), F_OK) == 0 ||
               access(PATH_FORMAT("%s/" PATH_ROLLBACK_CONFIG, run_dir), F_OK) == 0;
}

static void record_transfer_result(struct volume_resource *v, span retry_delay)
{
        if (v->step.error[0] && !v->transfer_error[0])
                resource_report(&v->r, RESOURCE_EV_INFO, "%s", v->step.error);
        text_copy(v->transfer_error, sizeof(v->transfer_error), v->step.error);
        v->copy_due = v->step.error[0] ? instant_add(instant_now(), retry_delay) : INSTANT_LONG_AGO;
        volume_job_cancel(&v->step);
}

static void on_copied(struct volume_resource *v, int status, const char *output)
{
        v->phase = status == 0 ? PHASE_PAUSE : PHASE_SERVE;
        v->needed_size = volume_read_number(output, "needed", 0);
        if (v->needed_size != 0)
                v->check.due = INSTANT_LONG_AGO;
        record_transfer_result(v, COPY_RETRY_DELAY);
}

/* Whatever the result, the action "mount" makes the paths usable again. */
static void on_switched(struct volume_resource *v, int status, const char *output)
{
        v->switch_delay = status == 0 ? SPAN_ZERO
                                      : span_min(span_max(span_multiply(v->switch_delay, SWITCH_DELAY_RATIO),
                                                          COPY_RETRY_DELAY),
                                                 SWITCH_DELAY_MAX);
        v->phase = PHASE_MOUNT;
        record_transfer_result(v, v->switch_delay);
}

static void pause_services(struct volume_resource *v)
{
        const char *why = nullptr;

        if (!v->is_paused) {
                if (!resource_is_group_settled(&v->r))
                        return;
                why = resource_begin_pause(&v->r);
                v->is_paused = !why;
        }
        enum resource_pause pause = why ? RESOURCE_PAUSE_FAILED : resource_get_pause(&v->r, &why);
        if (pause == RESOURCE_PAUSE_PENDING)
                return;
        if (pause == RESOURCE_PAUSE_IN_EFFECT) {
                volume_job_cancel(&v->check);
                v->phase = PHASE_SWITCH;
                (void)volume_job_start(&v->step, "switch", SPAN_ZERO, on_switched);
                return;
        }
        end_pause(v);
        text_format(v->step.error, sizeof(v->step.error), "cannot stop the services to complete the copy: %s",
                    why);
        on_copied(v, -1, "");
}

void volume_step_as_primary(struct volume_resource *v)
{
        /* When a change expires, its deadline disappears some time before the reload that undoes the change. */
        if (volume_awaits_confirmation(v))
                v->copy_due = instant_add(instant_now(), ROLLBACK_TIME);
        if (v->own.size == 0 || !may_promote(v) || !start_part(v, v->drbd))
                return;
        if (v->phase == PHASE_FORMAT) {
                (void)volume_job_start(&v->step, "format", SPAN_ZERO, on_formatted);
                return;
        }
        if (!start_part(v, v->filesystem))
                return;
        if (v->own.is_mounted)
                (void)volume_job_start(&v->flush, "flush", SPAN_ZERO, on_flush_ended);
        if (v->paths_changed && (v->phase == PHASE_SERVE || v->phase == PHASE_PAUSE)) {
                volume_job_cancel(&v->step);
                v->phase = PHASE_MOUNT;
        }
        if (v->phase == PHASE_MOUNT)
                mount_paths(v);
        else if (v->phase == PHASE_PAUSE)
                pause_services(v);
        else if (v->phase == PHASE_SERVE && v->own.incoming + v->outgoing > 0 && !v->r.maintenance &&
                 instant_reached(instant_now(), v->copy_due))
                (void)volume_job_start(&v->step, "copy", SPAN_ZERO, on_copied);
}

/* --- Stopping --- */

static void on_quiesced(struct volume_resource *v, int status, const char *output)
{
        v->phase = PHASE_STOP; /* If an action still hangs, the unmount fails. */
        volume_job_cancel(&v->step);
}

/* Returns true if the part has stopped. */
static bool stop_part(struct resource *part)
{
        if (part->state != RESOURCE_STOPPED && part->state != RESOURCE_STOPPING)
                resource_stop(part);
        return part->state == RESOURCE_STOPPED;
}

void volume_step_stopping(struct volume_resource *v)
{
        if (v->drbd) {
                resource_set_timeout(&v->r, SPAN_ZERO);
                if (v->phase == PHASE_QUIESCE) {
                        (void)volume_job_start(&v->step, "quiesce", v->r.config.stop_timeout, on_quiesced);
                        return;
                }
                if (!stop_part(v->filesystem) || !stop_part(v->drbd))
                        return;
        } else if (resource_was_seen_running(&v->r)) {
                return; /* An earlier haven-core has started the parts, which exist again once the store is attached. */
        }
        end_pause(v);
        resource_set_seen_running(&v->r, false);
        resource_report(&v->r, RESOURCE_EV_STOPPED, "%s", "");
}
