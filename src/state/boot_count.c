/* Reads and writes the boot count, which counts the starts of havend on this node. The functions are declared
 * in state_file.h. */
#include "base/file.h"
#include "state/paths.h"
#include "state/state_file.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define BOOT_COUNT_TEXT_SIZE 24 /* 20 digits, a newline and the NUL */

static int parse_boot_count(const char *text, uint64_t *ret_boot)
{
        char *end;

        if (!isdigit((unsigned char)text[0]))
                return -EBADMSG;
        errno = 0;
        uint64_t boot = strtoull(text, &end, 10);
        if (errno != 0 || *end != '\n' || end[1] != '\0' || boot == 0 || boot == UINT64_MAX)
                return -EBADMSG;
        *ret_boot = boot;
        return 0;
}

int state_read_boot_count(const char *dir, uint64_t *ret_boot)
{
        char path[PATH_SIZE], text[BOOT_COUNT_TEXT_SIZE];

        *ret_boot = 0;
        int error = path_join(dir, PATH_BOOT_COUNT, path);
        if (error)
                return error;
        ssize_t n = file_read(path, text, sizeof(text) - 1);
        if (n < 0)
                return n == -EFBIG ? -EBADMSG : (int)n;
        text[n] = '\0';
        return parse_boot_count(text, ret_boot);
}

int state_write_boot_count(const char *dir, uint64_t boot)
{
        char path[PATH_SIZE], text[BOOT_COUNT_TEXT_SIZE];

        int error = path_join(dir, PATH_BOOT_COUNT, path);
        if (error)
                return error;
        int n = snprintf(text, sizeof(text), "%" PRIu64 "\n", boot);
        error = file_replace_preallocated(path, text, (size_t)n, sizeof(text), 0600);
        /* file_replace_preallocated() normally works on a full disk, because it reserves spare blocks in
         * advance. If the disk filled up before it could do so, overwrite the file in place. */
        return error == -ENOSPC || error == -EDQUOT ? file_overwrite(path, text, (size_t)n) : error;
}

int state_increment_boot_count(const char *dir, uint64_t *ret_boot)
{
        uint64_t boot;

        *ret_boot = 0;
        int error = state_read_boot_count(dir, &boot);
        if (error)
                return error == -ENOENT ? 0 : error;
        error = state_write_boot_count(dir, boot + 1);
        if (error)
                return error;
        *ret_boot = boot + 1;
        return 0;
}
