/* Describes a wait. */
#include "cluster/wait.h"

#include "base/text.h"

#include <stdarg.h>
#include <stdio.h>

struct wait wait_until(instant deadline, const char *format, ...)
{
        struct wait wait = {.deadline = deadline};
        va_list args;

        va_start(args, format);
        vsnprintf(wait.reason, sizeof(wait.reason), format, args);
        va_end(args);
        text_trim_partial_utf8(wait.reason);
        return wait;
}
