/* Tracks when each group was started on this node. The health checks need this, because a server that has
 * just been started and is not listening yet must not count as failed.
 *
 * The times are also saved in the run directory, where a restarted haven-core reads them. Without them, the
 * new process would regard a service that is still starting up as failed, and restart it. */
#include "daemon/core/core.h"

#include "base/file.h"
#include "base/log.h"
#include "config/resource_type.h"
#include "daemon/core/group/health.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* One line of the file: the group's ID, and its start time in microseconds of CLOCK_BOOTTIME. */
#define LINE_FORMAT "%08" PRIx32 " %" PRId64 "\n"
#define LINE_SIZE   32

/* Saves the groups' start times in the run directory. There is no fsync(), because the file is not needed
 * after a power failure. */
static void save_start_times(const struct core *core)
{
        FILE *file = fopen(CORE_RUN_PATH(core, PATH_START_TIMES), "we");

        for (size_t g = 0; file && g < core->config->group_count; g++)
                if (core->started[g].at.us > 0)
                        fprintf(file, LINE_FORMAT, core->config->group[g].id, core->started[g].at.us);
        if (!file || fclose(file) != 0)
                log_warning(
                        "cannot write %s/%s; check that the directory is writable and has free space. Without this file, a restart of havend might also restart a service that is still starting",
                        core->options.run_dir, PATH_START_TIMES);
}

void core_start_times_load(struct core *core)
{
        char text[GROUPS_MAX * LINE_SIZE + 1], *rest;
        uint32_t id;
        instant at;

        if (core->inherited.shared->core <= 1)
                return;
        (void)file_read_text(CORE_RUN_PATH(core, PATH_START_TIMES), text, sizeof(text));
        for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(nullptr, "\n", &rest)) {
                if (sscanf(line, "%" SCNx32 " %" SCNd64, &id, &at.us) != 2)
                        continue;
                int g = core_group_index(core->config, id);
                if (g >= 0 && instant_reached(instant_now(), at))
                        core->started[g].at = at;
        }
}

void core_record_group_start(struct core *core, int group)
{
        core->started[group].at = instant_now();
        if (core->config->group[group].check_count > 0)
                save_start_times(core);
}

void core_start_times_reindex(struct core *core, const struct config *old)
{
        struct group_runtime before[GROUPS_MAX];

        memcpy(before, core->started, sizeof(before));
        memset(core->started, 0, sizeof(core->started));
        for (size_t was = 0; was < old->group_count; was++) {
                int g = core_group_index(core->config, old->group[was].id);
                if (g >= 0)
                        core->started[g] = before[was];
                else
                        core_obstacles_free(&before[was].obstacles);
        }
}

/* Returns how long a group that has just started may take to begin listening, which is the longest start
 * timeout of the programs that it runs. A program can be reported as started before it listens; an example is
 * a systemd unit with Type=simple. */
static span startup_grace_period(const struct config_group *g)
{
        span longest = SPAN_ZERO;

        for (size_t i = 0; i < g->resource_count; i++)
                if (resource_type_of(&g->resource[i])->runs_user_program)
                        longest = span_max(longest, g->resource[i].start_timeout);
        return longest;
}

bool core_check_in_startup_grace(const struct core *core, int group, int check)
{
        instant until =
                instant_add(core->started[group].at, startup_grace_period(&core->config->group[group]));

        return !(core->started[group].passed_checks & 1U << check) && !instant_reached(instant_now(), until);
}
