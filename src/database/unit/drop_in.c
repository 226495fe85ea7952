/* Writes, finds and removes haven's drop-ins (drop_in.h). */
#include "database/unit/drop_in.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define DROP_IN_ROOT            "/etc/systemd/system"
#define DROP_IN_DIRECTORY(unit) PATH_FORMAT(DROP_IN_ROOT "/%s.d", unit)
#define DROP_IN_PATH(unit)      PATH_FORMAT(DROP_IN_ROOT "/%s.d/zz-haven.conf", unit)
#define DROP_IN_HEADER                                                                                       \
        "# Written by haven, which overwrites changes. To use this unit without haven, see haven-databases(5).\n"

#define POSTGRESQL_SETTINGS "KillMode=mixed\nTimeoutStopFailureMode=abort\nWatchdogSignal=SIGTERM\n"

/* The words with which each command of the drop-in begins. */
#define COMMAND_PREFIX                                                                                       \
        PATH_FORMAT("%s/haven-unit-env %s/haven-unit", program_directory(), program_directory())

char unit_output[2048];

bool unit_run_systemctl(const char *const *words, span limit)
{
        auto_free char *output = nullptr;
        bool succeeded =
                !systemd_is_running() ||
                systemd_run((struct systemd_options){.limit = limit, .errors = true}, words, &output);

        text_copy(unit_output, sizeof(unit_output), output != nullptr ? output : "");
        return succeeded;
}

mode_t unit_file_mode(const char *unit)
{
        static const char *const places[] = {"/etc", "/run", "/usr/local/lib", "/usr/lib", "/lib"};
        struct stat st;

        for (size_t i = 0; i < ARRAY_SIZE(places); i++)
                if (lstat(PATH_FORMAT("%s/systemd/system/%s", places[i], unit), &st) == 0)
                        return st.st_mode;
        return 0;
}

bool unit_is_postgresql(const char *unit)
{
        return text_starts_with(unit, "postgresql");
}

/* Returns "" without /proc. */
static const char *program_directory(void)
{
        static char path[PATH_MAX];

        if (path[0] == '\0' && readlink("/proc/self/exe", path, sizeof(path) - 1) > 0)
                *strrchr(path, '/') = '\0';
        return path;
}

static char *companion_unit(const struct drop_in *d, char name[static 2 * UNIT_NAME_SIZE])
{
        text_format(name, 2 * (size_t)UNIT_NAME_SIZE, "haven-announces-%s", d->unit);
        for (char *at = name; (at = strchr(at, '@')) != nullptr;)
                *at = '-';
        return name;
}

/* Sets *changed unless the file is current. */
static bool write_file(const char *path, const char *text, bool *changed)
{
        if (file_has_content(path, text, strlen(text)))
                return true;
        *changed = true;
        directory_create_parents(path);
        int r = file_replace(path, text, strlen(text), 0644);
        if (r != 0)
                text_format(unit_output, sizeof(unit_output), "cannot write %s: %s", path, strerror(-r));
        return r == 0;
}

/* A stop of Debian's postgresql.service must not return while a start could still replace the job of the instance. */
static bool write_companion(const struct drop_in *d, const char *companion, bool *changed)
{
        char text[2 * PATH_MAX];

        text_format(
                text, sizeof(text),
                DROP_IN_HEADER
                "[Unit]\nDescription=Announces a stop or restart of %s to haven\nPartOf=%s\nAfter=%s%s\n"
                "DefaultDependencies=no\nConflicts=shutdown.target\nBefore=shutdown.target\nStartLimitIntervalSec=0\n"
                "[Service]\nType=oneshot\nRemainAfterExit=yes\nTimeoutStopSec=1h\n"
                "LogExtraFields=OBJECT_SYSTEMD_UNIT=%s\nExecStop=-%s/haven-unit announce %s %s %s\n",
                d->unit, d->unit, d->unit, strchr(d->unit, '@') ? " " UNIT_OF_ALL_CLUSTERS : "", d->unit,
                program_directory(), d->name, d->user, d->unit);
        return write_file(PATH_FORMAT(DROP_IN_ROOT "/%s", companion), text, changed);
}

/* docs/internals/processes.md gives the reasons for these settings. */
bool drop_in_install(const struct drop_in *d)
{
        const char *prefix = COMMAND_PREFIX;
        char text[8 * PATH_MAX], arguments[3 * UNIT_NAME_SIZE], companion[2 * UNIT_NAME_SIZE];
        bool changed = false;

        if (program_directory()[0] == '\0') {
                text_copy(unit_output, sizeof(unit_output), "/proc is not mounted");
                return false;
        }
        text_format(arguments, sizeof(arguments), "%s %s %%n", d->name, d->user);
        text_format(text, sizeof(text),
                    DROP_IN_HEADER
                    "[Unit]\nWants=%s\nStartLimitIntervalSec=0\n"
                    "[Service]\nType=exec\nPIDFile=\nRestart=no\nRuntimeDirectoryPreserve=yes\n"
                    "TimeoutStartSec=infinity\nKillSignal=SIGTERM\nRestartKillSignal=SIGTERM\n%s%s"
                    "ExecCondition=%s ask %s\n"
                    "ExecStart=\nExecStart=%s run %s\nExecStartPost=\nExecStartPost=%s ready %s\n"
                    "ExecStop=\nExecStop=-%s stop %s\n",
                    companion_unit(d, companion), unit_is_postgresql(d->unit) ? POSTGRESQL_SETTINGS : "",
                    d->state[0] != '\0' ? PATH_FORMAT("ReadWritePaths=\"-%s\"\n", d->state) : "", prefix,
                    arguments, prefix, arguments, prefix, arguments, prefix, arguments);
        if (!write_companion(d, companion, &changed) || !write_file(DROP_IN_PATH(d->unit), text, &changed))
                return false;
        /* A server that is already running needs its companion too. */
        return !changed || (SYSTEMCTL("daemon-reload") && SYSTEMCTL("start", "--no-block", companion));
}

bool drop_in_is_effective(const struct drop_in *d)
{
        return SYSTEMCTL("show", "--property=ExecStart,ActiveState", d->unit) &&
               strstr(unit_output, COMMAND_PREFIX) != nullptr;
}

static char *socket_unit(const struct drop_in *d, char socket[static UNIT_NAME_SIZE])
{
        text_format(socket, UNIT_NAME_SIZE, "%.*s.socket", (int)(strrchr(d->unit, '.') - d->unit), d->unit);
        return socket;
}

/* Debian enables mariadb.socket. systemd would hold the port on which a replica receives its full copy, and would let
 * clients wait for a stopped server. */
bool drop_in_disable_socket(const struct drop_in *d)
{
        char socket[UNIT_NAME_SIZE], text[PATH_MAX];
        bool changed = false;

        text_format(text, sizeof(text), DROP_IN_HEADER "[Unit]\nConditionPathExists=!%s\n",
                    DROP_IN_PATH(d->unit));
        return !S_ISREG(unit_file_mode(socket_unit(d, socket))) ||
               (write_file(DROP_IN_PATH(socket), text, &changed) &&
                (!changed || SYSTEMCTL("daemon-reload")) && SYSTEMCTL("stop", socket));
}

static bool remove_file(const char *unit)
{
        const char *path = DROP_IN_PATH(unit);

        if (unlink(path) == -1 && errno != ENOENT) {
                text_format(unit_output, sizeof(unit_output), "cannot remove %s: %s", path, strerror(errno));
                return false;
        }
        (void)directory_sync_parent(path);
        (void)rmdir(DROP_IN_DIRECTORY(unit));
        return true;
}

bool drop_in_remove(const struct drop_in *d)
{
        char socket[UNIT_NAME_SIZE], companion[2 * UNIT_NAME_SIZE];

        (void)SYSTEMCTL("stop", companion_unit(d, companion));
        (void)unlink(PATH_FORMAT(DROP_IN_ROOT "/%s", companion));
        return remove_file(socket_unit(d, socket)) && remove_file(d->unit) && SYSTEMCTL("daemon-reload");
}

bool drop_in_read(const char *unit, struct drop_in *ret_drop_in)
{
        char text[8 * PATH_MAX];

        if (!text_copy(ret_drop_in->unit, UNIT_NAME_SIZE, unit))
                return false;
        (void)file_read_text(DROP_IN_PATH(ret_drop_in->unit), text, sizeof(text));
        const char *command = strstr(text, "/haven-unit run "), *paths = strstr(text, "ReadWritePaths=");
        if (paths == nullptr || sscanf(paths, "ReadWritePaths=\"-%511[^\"]", ret_drop_in->state) != 1)
                ret_drop_in->state[0] = '\0';
        ret_drop_in->is_ours =
                strstr(text, PATH_FORMAT("%s/haven-unit run ", program_directory())) != nullptr;
        return command != nullptr &&
               sscanf(command, "/haven-unit run %95s %95s", ret_drop_in->name, ret_drop_in->user) == 2;
}

bool drop_in_for_each(bool (*visit)(const struct drop_in *d))
{
        auto_closedir DIR *dir = opendir(DROP_IN_ROOT);
        struct drop_in d;
        bool all = true;

        for (const struct dirent *entry; (entry = directory_next(dir));)
                if (text_ends_with(entry->d_name, ".service.d") &&
                    drop_in_read(PATH_FORMAT("%.*s", (int)strlen(entry->d_name) - 2, entry->d_name), &d))
                        all &= visit(&d);
        return all;
}
