/* The periodic check of a volume on both nodes, its problems, and its status text. */
#include "resource/types/volume/volume_internal.h"

#include "base/problem/types.h"
#include "base/text.h"
#include "resource/agent/agent.h"

#define CHECK_INTERVAL span_s(10)

static const struct problem_type *const finding_types[VOLUME_FINDINGS] = {
        &problem_volume_full, &problem_volume_host_disk_full, &problem_volume_lagging,
        &problem_volume_owners_differ, &problem_volume_written_on_standby};

static void on_checked(struct volume_resource *v, int status, const char *output)
{
        char key[PROBLEM_CODE_SIZE + 16];

        for (size_t i = 0; i < VOLUME_FINDINGS; i++) {
                text_format(key, sizeof(key), "problem:%s:", finding_types[i]->code);
                v->finding[i][0] = '\0';
                (void)volume_read_fact(output, key, v->finding[i], sizeof(v->finding[i]));
        }
        if (v->own.size == 0) /* The store has been discarded meanwhile. */
                return;
        if (volume_read_number(output, "size", v->own.size) != v->own.size)
                v->check.due = INSTANT_LONG_AGO;
        v->own.size = volume_read_number(output, "size", v->own.size);
        v->own.device_size = volume_read_number(output, "device-size", 0);
        v->own.wanted_size = volume_read_number(output, "wanted", 0);
        volume_read_store_facts(v, output);
        (void)volume_read_fact(output, "owners", v->own.owners, sizeof(v->own.owners));
        v->is_mountable = volume_read_number(output, "mountable", v->own.is_mounted);
        if (status == AGENT_NOT_RUNNING)
                volume_fail(v, v->check.error);
}

/* The check has no timeout, because it also grows the volume, and because slow is not dead. */
void volume_check_if_due(struct volume_resource *v)
{
        bool is_primary = v->r.state == RESOURCE_STARTED && v->own.is_mounted && !v->is_paused;
        bool is_standby = v->r.state == RESOURCE_STOPPED || v->r.state == RESOURCE_UNKNOWN;

        if (v->own.size != 0 && (is_primary || is_standby) && !v->r.maintenance &&
            volume_job_start(&v->check, is_primary ? "check-primary" : "check-standby", SPAN_ZERO,
                             on_checked))
                v->check.due = instant_add(instant_now(), CHECK_INTERVAL);
}

/* Returns why the volume cannot do what is configured, or NULL. */
static const char *find_error(const struct volume_resource *v)
{
        const char *const errors[] = {v->store.error, v->step.error, v->transfer_error, v->check.error};

        for (size_t i = 0; i < ARRAY_SIZE(errors); i++)
                if (errors[i][0])
                        return errors[i];
        return nullptr;
}

/* Returns the work that must be finished before the group can fail over, or NULL. */
static const char *describe_preparation(const struct volume_resource *v)
{
        if (v->lacks_store && v->awaits_projects)
                return "waiting until Compose accepts the project's files";
        if (v->lacks_store)
                return volume_choose_size(v) != 0 ? "creating the backing store"
                                                  : "waiting for the other node, to choose the size";
        if (v->r.state == RESOURCE_STARTED && !v->own.is_mounted)
                return "setting up DRBD; the files are still only on this node";
        if (v->own.incoming > 0 && volume_awaits_confirmation(v))
                return "waiting for 'haven confirm'; the files are still only on this node";
        return v->own.incoming > 0 ? "copying files into the volume; they are still only on this node"
                                   : nullptr;
}

const char *volume_status_detail(const struct resource *r)
{
        const struct volume_resource *v = (const struct volume_resource *)r;
        const struct volume_facts *primary = v->own.is_mounted ? &v->own : &v->peer;

        if (r->state == RESOURCE_FAILED || r->state == RESOURCE_STOP_FAILED)
                return r->text;
        if (find_error(v))
                return find_error(v);
        if (describe_preparation(v))
                return describe_preparation(v);
        if (v->outgoing > 0)
                return "copying files out of the volume";
        if (v->filesystem &&
            (v->filesystem->state == RESOURCE_STARTING || v->filesystem->state == RESOURCE_STOPPING) &&
            v->filesystem->text[0])
                return v->filesystem->text;
        return primary->is_mounted && !primary->paths[0] && primary->incoming == 0 ? "empty" : nullptr;
}

static void raise_lost_store(const struct volume_resource *v, const struct problem_sink *to)
{
        struct problem *p = problem_raise(
                to, &problem_volume_store_lost,
                "%s was deleted or replaced, so this node's copy ends with its next reboot", v->lost_file);

        if (!v->own.is_mounted && !v->peer.is_mounted)
                problem_set_remedy(
                        p,
                        "do not reboot this node; run 'haven start %s', so that haven can copy the data to a new file",
                        v->r.group);
}

void volume_report_problems(struct resource *r, const struct problem_sink *to)
{
        const struct volume_resource *v = (const struct volume_resource *)r;

        if (!v->has_copy)
                return;
        if (find_error(v))
                problem_raise(to, &problem_volume_failing, "%s", find_error(v))->severity =
                        v->store.error[0] || (v->check.error[0] && !v->is_mountable)
                                ? SEVERITY_REDUNDANCY_LOST
                                : SEVERITY_WARNING;
        else if (volume_awaits_choice(v) && v->view.status.data == DATA_REPLICA_UNVERIFIED)
                problem_set_remedy(
                        problem_raise(
                                to, &problem_volume_failing,
                                "the files were moved into a volume whose backing store is missing on both nodes"),
                        "restore it, or to start from this node's own files, run 'haven move %s %s --accept-loss'",
                        r->group, r->context->setup.config->node[r->context->setup.self].name);
        if (v->lost_file[0])
                raise_lost_store(v, to);
        if (describe_preparation(v))
                problem_raise(to, &problem_volume_incomplete, "%s", describe_preparation(v));
        for (size_t i = 0; i < VOLUME_FINDINGS; i++)
                if (v->finding[i][0])
                        problem_raise(to, finding_types[i], "%s", v->finding[i]);
        if (v->drbd)
                v->drbd->ops->report_problems(v->drbd, to);
        if (v->filesystem && v->filesystem->state == RESOURCE_STARTED)
                v->filesystem->ops->report_problems(v->filesystem, to);
}
