/* Tells haven-data whether systemd is about to stop or to restart a server's unit (announce.h). */
#include "database/unit/announce.h"

#include "base/parse.h"
#include "base/text.h"
#include "database/unit/drop_in.h"

#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define HAVEND_POLL_US 500000

struct job {
        char id[16], type[32]; /* "" if the unit has no job. */
};

static void list_jobs(char *unit)
{
        (void)SYSTEMCTL("list-jobs", "--no-legend", "--full", unit, "havend.service", UNIT_OF_ALL_CLUSTERS);
}

/* Searches the output of list_jobs(). */
static struct job find_job(const char *unit)
{
        char name[UNIT_NAME_SIZE];
        struct job job;

        for (const char *line = unit_output; line[0] != '\0'; line = strchrnul(line + 1, '\n'))
                if (sscanf(line, " %15[0-9] %95s %31s", job.id, name, job.type) == 3 &&
                    strcmp(name, unit) == 0)
                        return job;
        return (struct job){0};
}

int unit_announce(char *unit, bool (*is_refused)(const char *word))
{
        /* At a shutdown, havend must stop the group's services before the server. */
        for (list_jobs(unit); strcmp(find_job("havend.service").type, "stop") == 0; list_jobs(unit))
                usleep(HAVEND_POLL_US);
        struct job job = find_job(unit), parent = find_job(UNIT_OF_ALL_CLUSTERS);

        if (strcmp(job.type, "stop") == 0) {
                (void)is_refused("stopping");
                if (S_ISLNK(unit_file_mode(unit))) /* A masked unit has no ExecStop=. */
                        (void)is_refused("stop");
        } else if (text_ends_with(job.type, "restart") && is_refused("restarting")) {
                bool has_parent = strchr(unit, '@') != nullptr && text_ends_with(parent.type, "restart");

                if (!SYSTEMCTL("cancel", job.id, has_parent ? parent.id : nullptr))
                        warnx("cannot cancel the restart of %s: %s", unit, unit_output);
        }
        return EXIT_SUCCESS;
}
