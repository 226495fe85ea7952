/* The state of a `service` resource, which the files of this directory share. */
#pragma once

#include "base/problem/readiness.h"
#include "resource/engine/resource_ops.h"
#include "resource/types/service/systemd_bus.h"
#include "resource/types/service/unit_command.h"
#include "resource/types/service/unit_processes.h"

#define STATE_POLL_INTERVAL span_s(1)
#define JOB_PATH_SIZE       96

/* The Debian package that has the unit's file. It is known only while `awaits_package` is set. */
struct unit_package {
        char name[128];  /* "" until dpkg has answered. */
        bool is_unknown; /* No package has the file, or the machine lacks dpkg. */
        struct action *query;
};

struct service_resource {
        struct resource r;
        struct systemd_unit *unit;
        struct loop_timer *retry_timer; /* Repeats the pending state query or command to systemd. */
        /* The last command that was sent to systemd during the current start or stop. */
        enum systemd_command last_command;
        bool command_sent;     /* `last_command` is valid. */
        bool command_answered; /* systemd has responded to `last_command`. */
        bool triggers_stopping; /* The current stop has dealt with the units that could start this one again. */
        char job[JOB_PATH_SIZE]; /* The path of systemd's job for `last_command`; "" if unknown. */
        char stop_error[160];    /* systemd's reason for refusing the stop, or "". */
        /* Since when the systemd unit of a started resource has been down or unstable; 0 if it is healthy. */
        instant unstable_since;
        bool up; /* The systemd unit was active at the last query. Used only while `unstable_since` is set. */
        bool stopped_externally; /* The systemd unit was stopped outside haven, and no job is starting it. */
        bool awaits_package;     /* That stop happened during the installation of packages. */
        bool frozen_externally;  /* The unit was frozen outside haven when it was last seen not up. */
        /* The descriptor of the file whose lock keeps the unit running at system shutdown
         * (systemd_unit_delay_shutdown()), or -1. */
        int shutdown_lock_fd;
        /* A systemd job for this unit that haven did not request has finished since the unit was last up. */
        bool external_job_seen;
        bool awaits_next_run; /* The program has exited successfully, and systemd is about to run it again. */
        bool running;         /* At the last query, the unit was a service with a running process. */
        /* At the last query, the unit had died while it was frozen, and systemd refused every job for it. */
        bool stuck;
        uint64_t active_since; /* From the last query before haven froze the unit. */
        bool freezer_busy;     /* systemd has not answered SYSTEMD_FREEZE or SYSTEMD_THAW yet. */
        bool frozen;           /* haven has frozen the systemd unit, so the next start only thaws it. */
        bool exited;           /* At the last query, the unit was active although its process had exited. */
        bool timed_out;        /* See struct systemd_unit_state; from the last query. */
        const char *freeze_blocker; /* Why systemd cannot freeze any unit on this machine, or NULL. */
        struct readiness_check readiness;
        struct unit_command command; /* The unit's command, as systemd last reported it. */
        struct unit_processes processes;
        struct unit_package package;
        struct prerequisites *prerequisites;
};

/* ---- service.c ---- */

/* Ends the wait for a package, and starts the unit. */
void service_start_after_package(struct service_resource *s);

/* ---- package.c ---- */

/* Called repeatedly during the wait for a package. Ends the wait once the unit's own package has been upgraded. */
void service_query_package(struct service_resource *s);
void service_forget_package(struct service_resource *s);

/* ---- restarts.c ---- */

/* Returns how long a restarted unit must stay up to count as recovered. A unit that keeps crashing is briefly
 * active after each restart. */
span service_required_stable_uptime(const struct resource *r);
/* Returns whether a unit that is down now has been crashing for that long. */
bool service_keeps_crashing(const struct service_resource *s);
/* Sets the timeout by which an unstable unit must be up again. */
void service_await_recovery(struct service_resource *s);
void service_mark_stable(struct service_resource *s);
/* Records an administrator's restart or reload of the started unit. A restart can be so short that only the end of
 * its job is seen. */
void service_track_external_restart(struct service_resource *s, const struct systemd_unit_state *state);
/* These implement systemd_unit_callbacks.on_auto_restart and resource_ops.status_name. */
void service_on_auto_restart(void *user, bool has_succeeded);
const char *service_resource_status_name(const struct resource *r);
