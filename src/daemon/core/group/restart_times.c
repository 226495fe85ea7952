/* Keeps the measured restart times of the groups (cluster/timing/restart_cost.h) in the run directory.
 * Without them, a restart of haven-core would lower the tuned failure timeout until each group has been
 * started again.
 *
 * The file has one line per group: the group ID in hexadecimal, and the durations of the latest start and
 * stop in microseconds. */
#include "daemon/core/core.h"

#include "base/file.h"
#include "base/log.h"
#include "cluster/timing/restart_cost.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define LINE_SIZE        52
#define RESTART_TIME_MAX span_s(30 * 86400LL) /* a longer duration means that the file is corrupt */

/* Returns the group's measured start and stop durations. Returns zeros if the group restarts quickly, so that
 * such groups do not cause the file to be rewritten. */
static struct restart_times get_restart_times_if_slow(const struct core *core, size_t group)
{
        struct restart_times t = cluster_restart_times(core->cluster, (uint8_t)group);

        return span_add(t.start, t.stop).us >= RESTART_SLOW_THRESHOLD.us ? t : (struct restart_times){0};
}

/* Writes the groups' start and stop durations to the run directory. There is no fsync(), because the file is
 * not needed after a power failure. */
static void save_restart_times(const struct core *core)
{
        FILE *file = fopen(CORE_RUN_PATH(core, PATH_RESTART_TIMES), "we");

        for (size_t g = 0; file && g < core->config->group_count; g++) {
                struct restart_times t = get_restart_times_if_slow(core, g);
                if (t.start.us || t.stop.us)
                        fprintf(file, "%08" PRIx32 " %" PRId64 " %" PRId64 "\n", core->config->group[g].id,
                                t.start.us, t.stop.us);
        }
        if (!file || fclose(file) != 0)
                log_warning(
                        "cannot write %s/%s: %s; after 'haven restart', automatic tuning might choose a failure timeout that is too short for slow groups",
                        core->options.run_dir, PATH_RESTART_TIMES, strerror(errno));
}

void core_restart_times_update(struct core *core)
{
        int64_t sum = 0;

        for (size_t g = 0; g < core->config->group_count; g++) {
                struct restart_times t = get_restart_times_if_slow(core, g);
                sum += t.start.us + t.stop.us;
        }
        if (sum != core->restart_times_sum)
                save_restart_times(core);
        core->restart_times_sum = sum;
}

static void parse_times_line(struct core *core, const char *line)
{
        struct restart_times t;
        uint32_t id;

        if (sscanf(line, "%" SCNx32 " %" SCNd64 " %" SCNd64, &id, &t.start.us, &t.stop.us) != 3 ||
            t.start.us < 0 || t.stop.us < 0 || t.start.us > RESTART_TIME_MAX.us ||
            t.stop.us > RESTART_TIME_MAX.us)
                return;
        for (size_t g = 0; g < core->config->group_count; g++)
                if (core->config->group[g].id == id)
                        cluster_restart_times_restore(core->cluster, (uint8_t)g, t);
}

void core_restart_times_load(struct core *core)
{
        char text[GROUPS_MAX * LINE_SIZE + 1], *rest;

        (void)file_read_text(CORE_RUN_PATH(core, PATH_RESTART_TIMES), text, sizeof(text));
        for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(nullptr, "\n", &rest))
                parse_times_line(core, line);
}
