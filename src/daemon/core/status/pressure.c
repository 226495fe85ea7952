/* Reads /proc/pressure for the events of haven-core. */
#include "daemon/core/status/pressure.h"

#include "base/file.h"
#include "base/path.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Pressure below this percentage is normal on a busy machine, and is not mentioned. */
#define REPORT_THRESHOLD_PERCENT 10.0

/* Returns the percentage of the last ten seconds in which some task was waiting for the resource, or 0 if it
 * is unknown. */
static double read_pressure_avg10(const char *resource)
{
        char text[512];

        (void)file_read_text(PATH_FORMAT("/proc/pressure/%s", resource), text, sizeof(text));
        const char *avg10 = strstr(text, "avg10=");
        return avg10 ? strtod(avg10 + strlen("avg10="), NULL) : 0;
}

void pressure_describe(char *text, size_t size)
{
        static const char *const resources[] = {"cpu", "io", "memory"};
        size_t n = 0;

        text[0] = '\0';
        for (size_t i = 0; i < sizeof(resources) / sizeof(resources[0]); i++) {
                double percent = read_pressure_avg10(resources[i]);
                if (percent < REPORT_THRESHOLD_PERCENT || n >= size)
                        continue;
                n += (size_t)snprintf(text + n, size - n, "%s%s %.0f%%",
                                      n ? ", " : " (resource pressure on this node: ", resources[i], percent);
        }
        if (n > 0 && n < size)
                snprintf(text + n, size - n, " of the last 10 s)");
}
