/* Fetches the state of a DRBD device for inspect.c: from drbdsetup for DRBD 9, and from /proc/drbd for DRBD
 * 8.4. */
#include "resource/database/drbd/drbd.h"

#include "base/file.h"

#include <string.h>

#define PROC_DRBD_BUFFER_SIZE (256 * 1024) /* /proc/drbd has 200 to 400 bytes for each device. */

static bool is_unknown_resource_error(const char *message)
{
        return strcasestr(message, "no such resource") != NULL ||
               strcasestr(message, "unknown resource") != NULL;
}

static bool query_drbdsetup(const struct drbd_setup *at, const char *resource, struct drbd_state *ret_state)
{
        char message[DRBD_OUTPUT_SIZE];
        char *argv[] = {(char *)at->drbdsetup, "events2", "--now", "--statistics", (char *)resource, NULL};
        int status = drbd_run_program(argv, message);

        if (status < 0 || (status > 0 && !is_unknown_resource_error(message)))
                return false;
        drbd_state_parse_events(status == 0 ? message : "", ret_state);
        return true;
}

static bool read_proc_drbd(const struct drbd_setup *at, struct drbd_state *ret_state)
{
        static char message[PROC_DRBD_BUFFER_SIZE];
        ssize_t n = file_read(DRBD_PROC_PATH, message, sizeof(message) - 1);

        if (n <= 0)
                return false;
        message[n] = '\0';
        drbd_state_parse_proc(message, at->minor, ret_state);
        return true;
}

bool drbd_query_state(const struct drbd_setup *at, const char *resource, struct drbd_state *ret_state)
{
        return at->version >= 9 ? query_drbdsetup(at, resource, ret_state) : read_proc_drbd(at, ret_state);
}
