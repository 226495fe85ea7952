/* Keeps this node's latest pauses in the run directory (saved_pauses.h). */
#include "daemon/core/saved_pauses.h"

#include "base/file.h"
#include "cluster/timing/restart_cost.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define LINE_SIZE 42

static instant last_saved_end;

void core_saved_pauses_load(struct core *core)
{
        char text[4 * PAUSES_REPEAT_THRESHOLD * LINE_SIZE], *rest;
        struct interruption pause;

        (void)file_read_text(CORE_RUN_PATH(core, PATH_PAUSES), text, sizeof(text));
        for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(nullptr, "\n", &rest))
                if (sscanf(line, "%" SCNd64 " %" SCNd64, &pause.end.us, &pause.length.us) == 2 &&
                    pause.length.us > 0 && pause.length.us <= pause.end.us &&
                    instant_reached(instant_now(), pause.end))
                        cluster_restore_pause(core->cluster, pause);
}

/* A failure only makes the next haven-core forget the pauses. */
void core_saved_pauses_update(struct core *core)
{
        struct interruption newest = cluster_recent_pause(core->cluster, 0);

        if (newest.length.us == 0 || newest.end.us == last_saved_end.us)
                return;
        last_saved_end = newest.end;
        FILE *file = fopen(CORE_RUN_PATH(core, PATH_PAUSES), "we");
        if (!file)
                return;
        for (size_t i = PAUSES_REPEAT_THRESHOLD; i > 0; i--) {
                struct interruption pause = cluster_recent_pause(core->cluster, i - 1);
                if (pause.length.us > 0)
                        fprintf(file, "%" PRId64 " %" PRId64 "\n", pause.end.us, pause.length.us);
        }
        fclose(file);
}
