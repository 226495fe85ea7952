/* Stops the replay of a delayed replica at a point in time (replay_target.h). */
#include "database/replay_target.h"

#include "base/directory.h"
#include "base/file.h"
#include "base/text.h"
#include "database/error_text.h"
#include "database/operation.h"
#include "database/package/mounts.h"

#include <errno.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define TARGET_PATH(d)                                                                                       \
        data_state_path(&(d)->settings, "replay-target", (char[DATA_PATH_SIZE + 16]){0}, DATA_PATH_SIZE + 16)

static bool is_released;

const char *data_target_format(uint32_t time, char text[static DATA_TIME_TEXT_SIZE])
{
        strftime(text, DATA_TIME_TEXT_SIZE, "%Y-%m-%d %H:%M:%S+00",
                 gmtime_r(&(time_t){(time_t)time}, &(struct tm){0}));
        return text;
}

int data_target_load(struct data_context *d)
{
        char text[16] = "";
        ssize_t n = file_read_text(TARGET_PATH(d), text, sizeof(text));

        d->replay_target = (uint32_t)strtoul(text, nullptr, 10);
        return n >= 0 || n == -ENOENT ? 0 : (int)n;
}

bool data_target_set(struct data_context *d, uint32_t time)
{
        char text[16];
        int r = file_replace(TARGET_PATH(d), text, text_format(text, sizeof(text), "%u\n", time), 0600);

        if (r != 0)
                return data_fail(d, "cannot write %s: %s", TARGET_PATH(d), data_error_text(-r));
        d->replay_target = time;
        is_released = false;
        return true;
}

void data_target_release(struct data_context *d)
{
        is_released = d->replay_target != 0;
}

/* The restart discards whatever the engine has set for the target. */
static enum data_step_result leave_target(struct data_context *d)
{
        enum data_step_result step = d->engine->step_to_shutdown(d);

        if (step != DATA_STEP_DONE)
                return step;
        if (unlink(TARGET_PATH(d)) == -1 && errno != ENOENT)
                return data_fail_step(d, "cannot remove %s: %s", TARGET_PATH(d), data_error_text(errno));
        (void)directory_sync_parent(TARGET_PATH(d));
        d->replay_target = 0;
        data_log_event(d, "replay is no longer stopped at a point in time");
        return DATA_STEP_PENDING;
}

enum data_step_result data_target_step(struct data_context *d)
{
        char time[DATA_TIME_TEXT_SIZE], text[DATA_WARNING_SIZE];

        if (d->replay_target == 0)
                return DATA_STEP_NEXT;
        is_released |= d->desired.goal == DATA_GOAL_PRIMARY || (d->desired.set >> d->settings.self & 1);
        if (is_released)
                return leave_target(d);
        if (d->desired.goal == DATA_GOAL_DOWN || data_is_stopped_by_unit(d))
                return DATA_STEP_NEXT;
        if (data_mounts_are_missing(d))
                return DATA_STEP_FAILED;
        enum data_step_result step = d->engine->operations->replay_to_target(d);
        text_format(text, sizeof(text),
                    "replay stops before %s; to continue, run 'haven database resume %s %s'",
                    data_target_format(d->replay_target, time), d->settings.group,
                    d->settings.node[d->settings.self].name);
        data_set_warning(d, DATA_WARN_PAUSED, text);
        if (step == DATA_STEP_DONE)
                data_set_status(d, "%s", text);
        return step;
}
