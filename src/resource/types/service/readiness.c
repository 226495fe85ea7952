/* Checks whether this node could start a `service` resource: systemd must be reachable and able to load the
 * unit, and the unit's user and program must exist. The driver (service.c) installs these functions as
 * callbacks. */
#include "resource/types/service/service_internal.h"

#include "base/problem/readiness.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "resource/engine/prerequisites.h"
#include "resource/engine/resource_ops.h"
#include "resource/types/service/systemd_bus.h"
#include "resource/types/service/unit_command.h"

#include <string.h>

#define LOAD_STATE_QUERY_TIMEOUT span_s(15)

void service_resource_on_load_failed(void *user, const char *error)
{
        struct service_resource *s = user;

        readiness_record_failure(&s->readiness, instant_now(), &problem_systemd_unreachable,
                                 "cannot query systemd: %s", error);
}

void service_resource_on_load_state(void *user, const char *load_state, const struct unit_command *command)
{
        struct service_resource *s = user;

        if (strcmp(s->command.program, command->program) != 0 ||
            strcmp(s->command.user, command->user) != 0) {
                /* The systemd unit's program or user has changed, so discard the cached check that they
                 * exist. */
                prerequisites_free(s->prerequisites);
                s->prerequisites = NULL;
        }
        s->command = *command;
        /* systemd does not signal every change of FreezerState. */
        if (s->stuck || s->r.state == RESOURCE_STARTED)
                systemd_unit_query_state(s->unit);
        if (strcmp(load_state, "loaded") == 0)
                readiness_record_success(&s->readiness, instant_now());
        else
                readiness_record_failure(&s->readiness, instant_now(), &problem_unit_not_loadable,
                                         "systemd cannot load %s: its load state is '%s'",
                                         s->r.config.service.unit, load_state);
}

/* Checks that the systemd unit's user and program exist. The user's access to the program is not tested,
 * because the unit can grant groups and privileges. */
static void check_unit_prerequisites(struct service_resource *s, const struct problem_sink *to)
{
        const struct unit_command *c = &s->command;
        const struct prerequisite list[] = {
                {PREREQUISITE_USER, c->user},
                {PREREQUISITE_PRE_START_MARKER, c->has_preparation ? s->r.config.service.unit : NULL},
                {PREREQUISITE_SYSTEMD_PROGRAM, c->program},
        };

        if (c->program[0] || c->user[0])
                prerequisites_check(&s->prerequisites, &s->r, list, ARRAY_SIZE(list), to);
}

void service_resource_report_problems(struct resource *r, const struct problem_sink *to)
{
        struct readiness_check *check = &as_service_resource(r)->readiness;
        struct problem_sink about = *to;

        if (check->running && instant_reached(to->now, instant_add(check->started, LOAD_STATE_QUERY_TIMEOUT)))
                readiness_record_failure(check, to->now, &problem_systemd_unreachable,
                                         "systemd has not answered within 15 s");
        if (readiness_begin_if_due(check, to) &&
            systemd_unit_query_load_state(as_service_resource(r)->unit) < 0)
                readiness_record_failure(check, to->now, &problem_systemd_unreachable, "%s",
                                         systemd_bus_last_error(r->context->bus));
        if (check->failures > 0 && check->type == &problem_systemd_unreachable)
                /* Report the problem against systemd itself, so that all services of the group share one
                 * entry. */
                about.object = "program systemd";
        readiness_report(check, &about);
        if (as_service_resource(r)->stuck)
                problem_raise(to, &problem_unit_stuck_frozen,
                              "the process of %s died while the unit was frozen", r->config.service.unit);
        check_unit_prerequisites(as_service_resource(r), to);
}
