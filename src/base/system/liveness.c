/* Reads the start time of a process from /proc, and whether a cgroup is populated from cgroup.events. */
#include "base/system/liveness.h"

#include "base/file.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#define PROC_STAT_BUFFER_SIZE     1024
#define CGROUP_EVENTS_BUFFER_SIZE 256

unsigned long long liveness_process_start_time(pid_t pid)
{
        char path[64], text[PROC_STAT_BUFFER_SIZE];
        unsigned long long ticks = 0;

        snprintf(path, sizeof(path), "/proc/%d/stat", (int)pid);
        ssize_t n = file_read(path, text, sizeof(text) - 1);
        if (n <= 0)
                return 0;
        text[n] = '\0';
        char *at = strrchr(text, ')'); /* Skip the command name, which can contain any character. */
        for (int field = 2; at && field < 22; field++)
                at = strchr(at + 1, ' ');
        return at && sscanf(at, "%llu", &ticks) == 1 ? ticks : 0;
}

bool liveness_cgroup_is_populated(const char *path)
{
        char events[PATH_MAX], text[CGROUP_EVENTS_BUFFER_SIZE];

        if (!path[0])
                return false;
        if ((size_t)snprintf(events, sizeof(events), "%s/cgroup.events", path) >= sizeof(events))
                return true;
        ssize_t n = file_read(events, text, sizeof(text) - 1);
        if (n < 0)
                /* ENODEV means that the cgroup was removed during the read. */
                return n != -ENOENT && n != -ENODEV;
        text[n] = '\0';
        return !strstr(text, "populated 0");
}
