/* The driver of the test-only resource type `marker`. For brevity, it accesses the file on the event loop. A
 * real driver must use a worker thread or a child process for anything that can block. */
#include "settings.h"

#include "resource/engine/resource_ops.h"

#include <errno.h>
#include <unistd.h>

static int init(struct resource *r)
{
        return 0;
}

static void done(struct resource *r)
{
}

static void start(struct resource *r)
{
        const struct marker_settings *settings = marker_settings(&r->config);
        FILE *file = fopen(settings->path, "we");

        for (char **line = settings->lines; file && *line; line++)
                fprintf(file, "%s\n", *line);
        if (file && fclose(file) == 0)
                resource_report(r, RESOURCE_EV_STARTED, "was created");
        else
                resource_report(r, RESOURCE_EV_START_FAILED, "cannot write %s", settings->path);
}

static void stop(struct resource *r)
{
        if (unlink(marker_settings(&r->config)->path) == 0 || errno == ENOENT)
                resource_report(r, RESOURCE_EV_STOPPED, "was removed");
        else
                resource_report(r, RESOURCE_EV_STOP_FAILED, "cannot remove the file");
}

static void look(struct resource *r)
{
        if (access(marker_settings(&r->config)->path, F_OK) == 0)
                resource_report(r, RESOURCE_EV_FOUND_RUNNING, "exists");
        else
                resource_report(r, errno == ENOENT ? RESOURCE_EV_FOUND_STOPPED : RESOURCE_EV_PROBE_FAILED,
                                "was not found");
}

const struct resource_ops kind_marker = {
        .name = "marker",
        .size = sizeof(struct resource),
        .init = init,
        .destroy = done,
        .start = start,
        .stop = stop,
        .probe = look,
};
