/* The state of a `service` resource, which is a systemd unit. Shared by the driver (service.c) and its
 * readiness check (readiness.c). */
#pragma once

#include "base/problem/readiness.h"
#include "resource/engine/prerequisites.h"
#include "resource/engine/resource_ops.h"
#include "resource/types/service/systemd_bus.h"
#include "resource/types/service/unit_command.h"

#define JOB_PATH_SIZE 96

struct service_resource {
        struct resource r;
        struct systemd_unit *unit;
        struct loop_timer *retry_timer; /* Repeats the pending state query or command to systemd. */
        /* The last command that was sent to systemd during the current start or stop. */
        enum systemd_command last_command;
        bool command_sent;       /* `last_command` is valid. */
        bool command_answered;   /* systemd has responded to `last_command`. */
        char job[JOB_PATH_SIZE]; /* The path of systemd's job for `last_command`; "" if unknown. */
        char stop_error[160];    /* systemd's reason for refusing the stop, or "". */
        /* Since when the systemd unit of a started resource has been down or unstable; 0 if it is healthy. */
        instant unstable_since;
        bool up; /* The systemd unit was active at the last query. Used only while `unstable_since` is set. */
        bool stopped_externally; /* The systemd unit was stopped outside haven, and no job is starting it. */
        bool frozen_externally;  /* The unit was frozen outside haven when it was last seen not up. */
        /* The descriptor of the file whose lock keeps the unit running at system shutdown
         * (systemd_unit_delay_shutdown()), or -1. */
        int shutdown_lock_fd;
        /* A systemd job for this unit that haven did not request has finished since the unit was last up. */
        bool external_job_seen;
        bool running; /* At the last query, the unit was a service with a running process. */
        /* At the last query, the unit had died while it was frozen, and systemd refused every job for it. */
        bool stuck;
        uint64_t active_since; /* From the last query before haven froze the unit. */
        bool freezer_busy;     /* systemd has not answered SYSTEMD_FREEZE or SYSTEMD_THAW yet. */
        bool frozen;           /* haven has frozen the systemd unit, so the next start only thaws it. */
        bool exited;           /* At the last query, the unit was active although its process had exited. */
        const char *freeze_blocker; /* Why systemd cannot freeze any unit on this machine, or NULL. */
        struct readiness_check readiness;
        struct unit_command command; /* The unit's command, as systemd last reported it. */
        struct prerequisites *prerequisites;
};

static inline struct service_resource *as_service_resource(struct resource *r)
{
        return (struct service_resource *)r;
}

/* Implements systemd_unit_callbacks.on_load_failed: records that systemd is unreachable. `user` is the struct
 * service_resource. */
void service_resource_on_load_failed(void *user, const char *error);
/* Implements systemd_unit_callbacks.on_load_state: records the unit's command, and whether systemd can load
 * the unit. `user` is the struct service_resource. */
void service_resource_on_load_state(void *user, const char *load_state, const struct unit_command *command);
/* Implements resource_ops.report_problems: reports to `to` why this node could not start the unit, and
 * queries systemd again when that is due. */
void service_resource_report_problems(struct resource *r, const struct problem_sink *to);
