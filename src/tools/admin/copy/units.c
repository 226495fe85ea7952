/* Makes copied unit files take effect (units.h). */
#include "tools/admin/copy/units.h"

#include "base/cleanup.h"
#include "base/system/libsystemd.h"
#include "base/system/systemd.h"

#include <fnmatch.h>
#include <string.h>

/* A unit can be linked from any directory. */
#define UNIT_PATHS                                                                                           \
        "@(*/systemd?(/*)|/etc/init.d/*|*.@(service|socket|timer|path|mount|automount|swap|target|slice)?(.d/*))"

bool copy_is_unit_path(const char *path)
{
        return fnmatch(UNIT_PATHS, path, FNM_EXTMATCH) == 0;
}

bool copy_reload_units(char why[static ADMIN_ERROR_SIZE])
{
        const struct systemd_options options = {.limit = span_s(60), .errors = true};
        auto_free char *output = nullptr;

        if (!libsystemd_has_manager() || systemd_run(options, SYSTEMD_WORDS("daemon-reload"), &output))
                return true;
        const char *cause = output[0] ? output : "systemd does not respond";
        return admin_fail(why, "'systemctl daemon-reload' has failed: %.*s", (int)strcspn(cause, "\n"),
                          cause);
}
