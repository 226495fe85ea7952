/* The driver of the resource type `volume`: its operations, its backing store, and the two resources of which it
 * consists (volume_internal.h). */
#include "resource/types/volume/volume_internal.h"

#include "base/text.h"
#include "config/resource_section.h"
#include "resource/agent/agent.h"
#include "resource/types/compose/compose.h"

#include <errno.h>
#include <string.h>

#define TICK_INTERVAL    span_ms(500)
#define POLL_INTERVAL    span_ms(20) /* While clients are waiting for services to stop. */
#define MONITOR_INTERVAL span_s(10)
#define MONITOR_TIMEOUT  span_s(60)

static struct volume_resource *as_volume(struct resource *r)
{
        return (struct volume_resource *)r;
}

/* --- The parts --- */

static void on_part_event(void *user, struct resource *part, enum resource_event event, const char *text,
                          const char *message)
{
        struct volume_resource *v = user;

        if (event < RESOURCE_EV_INELIGIBLE)
                volume_wake(v);
        switch (event) {
        case RESOURCE_EV_START_FAILED:
        case RESOURCE_EV_START_REFUSED:
        case RESOURCE_EV_FAILED:
        case RESOURCE_EV_FOUND_STOPPED:
        case RESOURCE_EV_PROBE_FAILED:
                v->r.needs_repair = part->needs_repair;
                volume_fail(v, text[0] ? text : "the volume is not mounted");
                break;
        case RESOURCE_EV_REPLICA_STATUS: volume_update_view(v); [[fallthrough]];
        case RESOURCE_EV_PRIMARY_LOST:
        case RESOURCE_EV_STOP_FAILED:
        case RESOURCE_EV_INFO:
        case RESOURCE_EV_KILLED: resource_report(&v->r, event, "%s", text); break;
        default: break;
        }
}

static void configure_parts(struct volume_resource *v)
{
        const struct config_resource *own = &v->r.config;
        struct config_resource drbd = v->drbd->config;

        drbd.drbd.port = config_as_volume(own)->port;
        drbd.drbd.link = config_as_volume(own)->link;
        (void)v->drbd->ops->reconfigure(v->drbd, &drbd);
        v->drbd->config.start_timeout = v->filesystem->config.start_timeout = own->start_timeout;
        v->drbd->config.stop_timeout = v->filesystem->config.stop_timeout = own->stop_timeout;
}

/* Returns 0 or a negative errno. */
static int create_parts(struct volume_resource *v, const char *device)
{
        const struct resource *r = &v->r;
        struct config_resource drbd = {.kind = RESOURCE_DRBD, .drbd.keep = true};
        /* Initializing the inode tables would write, and replicate, blocks that nothing reads. */
        struct config_resource filesystem = {
                .kind = RESOURCE_FILESYSTEM,
                .status_interval = MONITOR_INTERVAL,
                .status_timeout = MONITOR_TIMEOUT,
                .filesystem = {.fstype = "ext4", .mount_options = "noinit_itable"}};

        text_copy(drbd.name, sizeof(drbd.name), r->config.name);
        text_copy(drbd.drbd.device, sizeof(drbd.drbd.device), device);
        text_format(drbd.drbd.disk, sizeof(drbd.drbd.disk), VOLUME_RUN_DIR "/%s/disk", r->config.name);
        text_format(filesystem.name, sizeof(filesystem.name), VOLUME_RUN_DIR "/%s/root", r->config.name);
        text_copy(filesystem.filesystem.device, sizeof(filesystem.filesystem.device), device);
        int error = v->filesystem ? 0
                                  : resource_new(r->context, r->group, &filesystem, on_part_event, v,
                                                 &v->filesystem);
        if (!error)
                error = resource_new(r->context, r->group, &drbd, on_part_event, v, &v->drbd);
        if (!error)
                configure_parts(v);
        return error;
}

/* A lost store is replaced while the other node serves the data. */
static bool must_replace_store(const struct volume_resource *v)
{
        return v->lost_file[0] && v->peer.is_mounted && v->r.state == RESOURCE_STOPPED && !v->r.maintenance;
}

static void instruct_drbd(struct volume_resource *v)
{
        if (v->own.size == 0)
                return;
        v->drbd->maintenance = v->filesystem->maintenance = v->r.maintenance;
        v->drbd->ops->set_replication(v->drbd, &v->instructions, v->shut_down || must_replace_store(v),
                                      v->users_stopping || v->r.state == RESOURCE_STOPPING);
}

/* --- The backing store --- */

/* A primary with a lost store gives the group to a replica that has an intact one. */
void volume_read_store_facts(struct volume_resource *v, const char *output)
{
        v->is_in_use = volume_read_number(output, "in-use", 0);
        v->lost_file[0] = '\0';
        bool is_lost = volume_read_fact(output, "lost", v->lost_file, sizeof(v->lost_file));
        if (is_lost != v->r.less_preferred)
                resource_report_phrase(
                        &v->r, is_lost ? RESOURCE_EV_PREFERENCE_LOWERED : RESOURCE_EV_PREFERENCE_RESTORED,
                        "%s", is_lost ? "has lost a backing file" : "has its backing files again");
}

static void on_attached(struct volume_resource *v, int status, const char *output)
{
        char device[32];

        v->lacks_store = status == AGENT_NOT_RUNNING;
        if (v->lacks_store)
                volume_job_cancel(&v->store);
        if (status != 0 || !volume_read_fact(output, "device", device, sizeof(device)) ||
            (!v->drbd && create_parts(v, device) != 0))
                return;
        v->own.size = volume_read_number(output, "size", 0);
        v->own.encryption = volume_read_number(output, "encryption", 0);
        volume_read_store_facts(v, output);
        instruct_drbd(v);
        /* Otherwise the first command to haven-data could demote a primary that this haven-core is adopting. */
        if (resource_should_be_primary(&v->r))
                volume_step_as_primary(v);
}

static void on_measured(struct volume_resource *v, int status, const char *output)
{
        v->is_measured = status == 0;
        v->own.data_bytes = volume_read_number(output, "data", 0);
        v->has_placeholders = volume_read_number(output, "placeholders", 1) > 0;
}

static void on_created(struct volume_resource *v, int status, const char *output)
{
        v->lacks_store = status != 0;
}

/* Whatever the result, the action "attach" finds out what is left. */
static void on_discarded(struct volume_resource *v, int status, const char *output)
{
}

static void discard_lost_store(struct volume_resource *v)
{
        if (v->view.status.role != DATA_ROLE_DOWN ||
            v->instructions.sync_set >> v->r.context->setup.self & 1 ||
            !volume_job_start(&v->store, "discard", SPAN_ZERO, on_discarded))
                return;
        volume_job_cancel(&v->check);
        v->own.size = 0; /* DRBD gets no instruction until a store is attached. */
}

/* Takes over `paths`. */
static void set_paths(struct volume_resource *v, char **paths)
{
        struct volume_settings *s = RESOURCE_PRIVATE(struct volume_settings, &v->r.config);

        if (!resource_string_lists_equal(config_volume_paths(&v->r.config), paths)) {
                v->paths_changed = true;
                v->is_measured = false;
                v->check.due = INSTANT_LONG_AGO;
        }
        argv_free(s->paths);
        s->paths = paths;
}

static void follow_projects(struct volume_resource *v)
{
        bool follows = config_volume_follows_projects(resource_find_group(&v->r));
        char **paths = follows ? compose_list_volume_paths(&v->r) : nullptr;

        v->paths_changed |= follows != v->follows_projects;
        v->follows_projects = follows;
        v->awaits_projects = follows && !paths;
        if (paths)
                set_paths(v, paths);
}

static void provide_store(struct volume_resource *v)
{
        if (v->own.size != 0 && must_replace_store(v))
                discard_lost_store(v);
        if (v->awaits_projects && !v->is_measured && (v->lacks_store || v->own.content == CONTENT_NONE))
                return;
        if (!v->is_measured && (v->lacks_store || v->own.content == CONTENT_NONE))
                (void)volume_job_start(&v->store, "measure", SPAN_ZERO, on_measured);
        else if (v->lacks_store && volume_choose_size(v) != 0)
                (void)volume_job_start(&v->store, "create", SPAN_ZERO, on_created);
        else if (!v->lacks_store && v->own.size == 0)
                (void)volume_job_start(&v->store, "attach", SPAN_ZERO, on_attached);
}

static void on_timer(void *user)
{
        struct volume_resource *v = user;
        struct resource *r = &v->r;

        loop_timer_set(v->timer, v->phase == PHASE_PAUSE ? POLL_INTERVAL : TICK_INTERVAL);
        follow_projects(v);
        instruct_drbd(v);
        if (r->state == RESOURCE_STOPPING)
                volume_step_stopping(v);
        else if (resource_should_be_primary(r))
                volume_step_as_primary(v);
        if (!v->has_copy)
                return;
        volume_exchange_facts(v);
        provide_store(v);
        volume_check_if_due(v);
        bool lacks_files = v->peer.is_mounted && v->peer.incoming > 0;
        if (lacks_files != r->ineligible)
                resource_report_phrase(r, lacks_files ? RESOURCE_EV_INELIGIBLE : RESOURCE_EV_ELIGIBLE, "%s",
                                       lacks_files ? "does not have all files of the active node yet"
                                                   : "is no longer waiting for files");
}

/* --- Operations --- */

static int volume_init(struct resource *r)
{
        struct volume_resource *v = as_volume(r);

        v->store.volume = v->step.volume = v->check.volume = v->flush.volume = v;
        (void)program_find_helper(&r->context->setup, "haven-volume", v->program);
        v->timer = loop_timer_new(r->context->setup.loop, on_timer, v);
        return v->timer ? 0 : -ENOMEM;
}

static void volume_destroy(struct resource *r)
{
        struct volume_resource *v = as_volume(r);

        action_free(v->store.action);
        action_free(v->step.action);
        action_free(v->check.action);
        action_free(v->flush.action);
        resource_free(v->filesystem);
        resource_free(v->drbd);
        loop_timer_free(v->timer);
}

static void forget_failed_transfers(struct volume_resource *v)
{
        v->transfer_error[0] = '\0';
        v->switch_delay = SPAN_ZERO;
        v->copy_due = INSTANT_LONG_AGO;
}

/* Cancels the work of the former role. */
static void change_role(struct volume_resource *v, enum volume_phase phase)
{
        volume_job_cancel(&v->step);
        volume_job_cancel(&v->check);
        volume_job_cancel(&v->flush);
        forget_failed_transfers(v);
        memset(v->finding, 0, sizeof(v->finding));
        v->own.is_mounted = v->own.incoming = v->outgoing = 0;
        v->own.wanted_size = v->needed_size = 0;
        v->phase = phase;
        volume_wake(v);
}

void volume_join_running_group(struct resource *r, struct engine_epoch epoch)
{
        as_volume(r)->joined_epoch = epoch;
}

static void volume_start(struct resource *r)
{
        struct volume_resource *v = as_volume(r);
        bool joins = v->joined_epoch.term == r->epoch.term && v->joined_epoch.n == r->epoch.n;

        v->joined_epoch = (struct engine_epoch){0};
        change_role(v, PHASE_FORMAT);
        volume_set_joining(v, joins);
        if (joins)
                resource_report(r, RESOURCE_EV_STARTED, "%s", "");
}

static void volume_probe(struct resource *r)
{
        struct volume_resource *v = as_volume(r);
        bool joins = volume_is_joining(v);

        change_role(v, joins ? PHASE_FORMAT : PHASE_MOUNT);
        resource_set_timeout(r, r->config.start_timeout);
        if (joins)
                resource_report(r, RESOURCE_EV_FOUND_RUNNING, "%s", "");
}

static void volume_stop(struct resource *r)
{
        change_role(as_volume(r), PHASE_QUIESCE);
        volume_set_joining(as_volume(r), false);
}

static void volume_teardown(struct resource *r)
{
        struct volume_resource *v = as_volume(r);
        struct volume_job detach = {.volume = v};

        volume_job_cancel(&v->store);
        volume_job_cancel(&v->check);
        if (v->own.size != 0) {
                resource_teardown(v->drbd);
                (void)volume_job_start(&detach, "detach", SPAN_ZERO, nullptr);
                action_free(detach.action);
        }
        v->has_copy = v->lacks_store = false;
        v->lost_file[0] = '\0';
        v->own.size = 0;
        v->view = (struct replica_view){0};
}

static void volume_set_replication(struct resource *r, const struct replication_instructions *instructions,
                                   bool shut_down, bool closes)
{
        struct volume_resource *v = as_volume(r);

        if (!instructions) {
                if (v->has_copy)
                        volume_teardown(r);
                return;
        }
        if (!v->has_copy)
                volume_wake(v);
        v->has_copy = true;
        v->instructions = *instructions;
        v->shut_down = shut_down;
        v->users_stopping = closes;
        instruct_drbd(v);
}

static int volume_reconfigure(struct resource *r, const struct config_resource *config)
{
        struct volume_resource *v = as_volume(r);
        struct volume_settings *s = RESOURCE_PRIVATE(struct volume_settings, &r->config);
        bool follows = v->follows_projects && config_volume_follows_projects(resource_find_group(r));
        char **paths = resource_strv_copy(config_volume_paths(follows ? &r->config : config));

        if (!paths)
                return -ENOMEM;
        set_paths(v, paths);
        *s = *config_as_volume(config);
        s->paths = paths;
        if (v->drbd)
                configure_parts(v);
        forget_failed_transfers(v);
        v->check.due = INSTANT_LONG_AGO;
        volume_wake(v);
        return 0;
}

const struct replica_view *volume_get_replica_view(const struct resource *r)
{
        return &((const struct volume_resource *)r)->view;
}

static const char *volume_status_name(const struct resource *r)
{
        const struct replica_view *view = volume_get_replica_view(r);

        return r->state == RESOURCE_STOPPED && view->has_report && view->status.role == DATA_ROLE_REPLICA
                       ? "follows"
                       : nullptr;
}

const struct resource_ops resource_ops_volume = {
        .name = "volume",
        .size = sizeof(struct volume_resource),
        .init = volume_init,
        .destroy = volume_destroy,
        .start = volume_start,
        .stop = volume_stop,
        .probe = volume_probe,
        .reconfigure = volume_reconfigure,
        .teardown = volume_teardown,
        .set_replication = volume_set_replication,
        .status_name = volume_status_name,
        .status_detail = volume_status_detail,
        .report_problems = volume_report_problems,
};
