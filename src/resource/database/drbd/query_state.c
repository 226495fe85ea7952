/* Fetches the state of a DRBD device for drbd.c: from drbdsetup for DRBD 9, and from /proc/drbd for DRBD 8.4. */
#include "resource/database/drbd/drbd.h"

#include "base/file.h"

#include <string.h>

#define KERNEL_SAID (256 * 1024) /* /proc/drbd has 200 to 400 bytes for each device. */

static bool is_missing(const char *said)
{
        return strcasestr(said, "no such resource") != NULL || strcasestr(said, "unknown resource") != NULL;
}

static bool ask_programs(const struct drbd_setup *at, const char *resource, struct drbd_state *ret_state)
{
        char said[DRBD_SAID];
        char *argv[] = {(char *)at->setup, "events2", "--now", "--statistics", (char *)resource, NULL};
        int status = drbd_run(argv, said);

        if (status < 0 || (status > 0 && !is_missing(said)))
                return false;
        drbd_state_read(status == 0 ? said : "", ret_state);
        return true;
}

static bool ask_kernel(const struct drbd_setup *at, struct drbd_state *ret_state)
{
        static char said[KERNEL_SAID];
        ssize_t n = file_read(DRBD_KERNEL, said, sizeof(said) - 1);

        if (n <= 0)
                return false;
        said[n] = '\0';
        drbd_state_read_kernel(said, at->minor, ret_state);
        return true;
}

bool drbd_query(const struct drbd_setup *at, const char *resource, struct drbd_state *ret_state)
{
        return at->version >= 9 ? ask_programs(at, resource, ret_state) : ask_kernel(at, ret_state);
}
