/* Makes copied unit files take effect (units.h). */
#include "tools/admin/copy/units.h"

#include "base/cleanup.h"
#include "base/system/libsystemd.h"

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
        bool good;

        if (!libsystemd_has_manager())
                return true;
        auto_free char *output =
                admin_run_program((char *[]){"/usr/bin/env", "systemctl", "daemon-reload", NULL}, &good);
        return good || admin_fail(why, "'systemctl daemon-reload' has failed: %.*s",
                                  (int)strcspn(output, "\n"), output);
}
