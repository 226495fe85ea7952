/* Runs the phases of an engine's roles (role.h). */
#include "database/role.h"

#include "database/error_text.h"

#include <assert.h>

bool data_role_enter_epoch(struct data_context *d)
{
        if (data_file_error() != nullptr && d->observed.role != DATA_ROLE_PRIMARY)
                return data_fail(d, "%s", data_file_error());
        int r = data_begin_primary_epoch(d);
        if (r != 0)
                data_set_status(d, "cannot write %s or %s/%s: %s", d->settings.memory, d->settings.data,
                                DATA_MARKER_FILE, data_error_text(-r));
        return r == 0;
}

static enum data_step_result lead(struct data_context *d)
{
        enum data_step_result step = d->engine->phases->update_sync_set(d);

        if (step != DATA_STEP_NEXT)
                return step;
        if (data_role_has_newer_epoch(d) && !data_role_enter_epoch(d))
                return DATA_STEP_FAILED;
        return d->engine->phases->serve(d);
}

enum data_step_result data_role_step_as_primary(struct data_context *d)
{
        enum data_step_result step = d->engine->phases->start_as_primary(d);

        if (step == DATA_STEP_NEXT)
                step = d->observed.role == DATA_ROLE_PRIMARY ? lead(d) : d->engine->phases->promote(d);
        assert(step != DATA_STEP_NEXT);
        return step;
}

enum data_step_result data_role_step_as_replica(struct data_context *d)
{
        const struct data_role_phases *p = d->engine->phases;
        enum data_step_result step = p->demote != nullptr ? p->demote(d) : DATA_STEP_NEXT;

        if (step == DATA_STEP_NEXT && p->resynchronize != nullptr)
                step = p->resynchronize(d);
        if (step == DATA_STEP_NEXT)
                step = p->start_as_replica(d);
        if (step == DATA_STEP_NEXT)
                step = p->follow(d);
        assert(step != DATA_STEP_NEXT);
        return step;
}
