/* Detects a replaced server program or library (upgrade.h). */
#include "database/package/upgrade.h"

#include "base/cleanup.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "database/operation.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define CHECK_INTERVAL_MS         1000
#define LIBRARY_CHECK_INTERVAL_MS 10000
/* The time without a package manager after which the upgrade counts as complete. apt runs dpkg several times.
 * The primary waits longer, so that the replicas go first if all nodes are upgraded together. */
#define REPLICA_QUIET_MS 5000
#define PRIMARY_QUIET_MS 10000
#define POSTPONE_MS      60000

static struct {
        pid_t pid;
        uint64_t next_check, next_library_check;
        char library[PATH_MAX]; /* A library that was replaced, or "". */
        char program[PATH_MAX]; /* "" unless the program was replaced. */
        uint64_t quiet_since;
        char obstacle[DATA_WARNING_SIZE];
        uint64_t postponed_until;
} upgrade;

/* Returns false if the file has not been removed. */
static bool remove_deleted_suffix(char *path)
{
        static const char suffix[] = " (deleted)";

        if (!text_ends_with(path, suffix))
                return false;
        path[strlen(path) - strlen(suffix)] = '\0';
        return true;
}

static void check_program(void)
{
        char *program = upgrade.program;
        bool was_replaced = program[0] != '\0';

        (void)proc_read_program(upgrade.pid, program);
        if (!remove_deleted_suffix(program))
                program[0] = '\0';
        if (program[0] && (!was_replaced || access(program, X_OK) != 0 || proc_is_package_manager_running()))
                upgrade.quiet_since = data_now_ms();
}

/* haven's own preloaded library does not count, because an upgrade of haven requires no restart of a server. */
static void check_libraries(void)
{
        auto_fclose FILE *mappings = proc_open_mappings(upgrade.pid);

        for (struct proc_mapping m; !upgrade.library[0] && proc_next_mapping(mappings, &m);)
                if (remove_deleted_suffix(m.path) && strcmp(m.permissions, "r-xp") == 0 &&
                    strstr(m.path, ".so") && !strstr(m.path, "/haven-preload-"))
                        text_copy(upgrade.library, PATH_MAX, m.path);
}

static const char *find_obstacle(const struct data_context *d)
{
        if (access(upgrade.program, X_OK) != 0)
                return "the program no longer exists";
        if (d->desired.manual_restart)
                return "'manual-restart' is set";
        if (d->desired.alone)
                return "maintenance mode is on";
        if (d->desired.stays)
                return "a switchover would lose data";
        if (data_pause_is_active() || d->replay_target != 0)
                return "replay is paused";
        return data_now_ms() < upgrade.postponed_until ? upgrade.obstacle : nullptr;
}

void data_upgrade_inspect(struct data_context *d)
{
        uint64_t now = data_now_ms();
        char text[DATA_WARNING_SIZE];

        if (upgrade.pid != d->inspection.pid)
                upgrade = (typeof(upgrade)){.pid = d->inspection.pid};
        if (upgrade.pid > 0 && now >= upgrade.next_check) {
                upgrade.next_check = now + CHECK_INTERVAL_MS;
                check_program();
        }
        if (upgrade.pid > 0 && now >= upgrade.next_library_check) {
                upgrade.next_library_check = now + LIBRARY_CHECK_INTERVAL_MS;
                check_libraries();
        }
        if (upgrade.library[0] && !upgrade.program[0]) {
                text_format(
                        text, sizeof(text),
                        "%s was replaced after the server started; the server uses the old library until it restarts",
                        upgrade.library);
                data_set_warning(d, DATA_WARN_RESTART_NEEDED, text);
        }
        if (!upgrade.program[0] || !d->has_desired)
                return;
        const char *obstacle = find_obstacle(d);
        uint64_t quiet = d->observed.role == DATA_ROLE_PRIMARY ? PRIMARY_QUIET_MS : REPLICA_QUIET_MS;
        d->observed.upgrade = obstacle                             ? DATA_UPGRADE_NONE
                              : now >= upgrade.quiet_since + quiet ? DATA_UPGRADE_DUE
                                                                   : DATA_UPGRADE_COMING;
        text_format(text, sizeof(text), "%s was replaced after the server started; %s%s", upgrade.program,
                    obstacle ? "haven does not restart the server: " : "haven restarts the server ",
                    obstacle                                ? obstacle
                    : d->observed.role == DATA_ROLE_PRIMARY ? "when a replica can take over"
                                                            : "when the upgrade has finished");
        data_set_warning(d, DATA_WARN_RESTART_NEEDED, text);
}

void data_upgrade_postpone(const char *why)
{
        text_copy(upgrade.obstacle, sizeof(upgrade.obstacle), why);
        upgrade.postponed_until = data_now_ms() + POSTPONE_MS;
}
