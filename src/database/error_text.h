/* Formats system errors for haven-data's messages about files and programs. */
#pragma once

#include "base/text.h"

#include <errno.h>
#include <string.h>

/* Returns the text of strerror(), followed by advice for the administrator if there is any. The result is
 * valid until the next call. */
static inline const char *data_error_text(int error)
{
        static char text[160];
        const char *advice;

        switch (error) {
        case ENOSPC: advice = "free space on that file system"; break;
        case EDQUOT: advice = "raise the quota, or free space on that file system"; break;
        case EACCES:
        case EPERM: advice = "check the owner and permissions of the path and its parent directory"; break;
        case EROFS: advice = "check the mount options, and look for disk errors in dmesg"; break;
        case EIO: advice = "look for disk errors in dmesg"; break;
        case ENOENT: advice = "check that the path exists and that its disk is mounted"; break;
        case EAGAIN:
        case ENOMEM: advice = "check the node's free memory and process limit"; break;
        default: return strerror(error);
        }
        text_format(text, sizeof(text), "%s; %s", strerror(error), advice);
        return text;
}
