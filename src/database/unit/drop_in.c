/* Writes, finds and removes haven's drop-ins (drop_in.h). */
#include "database/unit/drop_in.h"

#include "base/child/run.h"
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

/* The words with which each command of the drop-in begins. */
#define COMMAND_PREFIX                                                                                       \
        PATH_FORMAT("%s/haven-unit-env %s/haven-unit", program_directory(), program_directory())

char unit_output[2048];

bool unit_run_systemctl(char *const *argv, span limit)
{
        unit_output[0] = '\0';
        return access("/run/systemd/system", F_OK) != 0 ||
               child_run_tool(argv, limit, unit_output, sizeof(unit_output)) == 0;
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

static bool write_file(const char *unit, const char *text)
{
        const char *path = DROP_IN_PATH(unit);

        if (file_has_content(path, text, strlen(text)))
                return true;
        directory_create_parents(path);
        int r = file_replace(path, text, strlen(text), 0644);
        if (r != 0)
                text_format(unit_output, sizeof(unit_output), "cannot write %s: %s", path, strerror(-r));
        return r == 0 && SYSTEMCTL("daemon-reload");
}

/* docs/internals/processes.md gives the reasons for these settings. */
bool drop_in_install(const struct drop_in *d)
{
        const char *prefix = COMMAND_PREFIX;
        char text[8 * PATH_MAX], arguments[3 * UNIT_NAME_SIZE];

        if (program_directory()[0] == '\0') {
                text_copy(unit_output, sizeof(unit_output), "/proc is not mounted");
                return false;
        }
        text_format(arguments, sizeof(arguments), "%s %s %%n", d->name, d->user);
        text_format(text, sizeof(text),
                    DROP_IN_HEADER
                    "[Unit]\nBefore=havend.service\nStartLimitIntervalSec=0\n"
                    "[Service]\nType=exec\nPIDFile=\nRestart=no\nRuntimeDirectoryPreserve=yes\n"
                    "KillSignal=SIGTERM\nRestartKillSignal=SIGTERM\n%s"
                    "ExecCondition=%s ask %s\n"
                    "ExecStart=\nExecStart=%s run %s\nExecStartPost=\n"
                    "ExecStop=\nExecStop=-%s stop %s\n",
                    unit_is_postgresql(d->unit) ? "KillMode=mixed\n" : "", prefix, arguments, prefix,
                    arguments, prefix, arguments);
        return write_file(d->unit, text);
}

bool drop_in_is_effective(const struct drop_in *d)
{
        return SYSTEMCTL("show", "--property=ExecStart,ActiveState", (char *)d->unit) &&
               strstr(unit_output, COMMAND_PREFIX) != NULL;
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

        text_format(text, sizeof(text), DROP_IN_HEADER "[Unit]\nConditionPathExists=!%s\n",
                    DROP_IN_PATH(d->unit));
        return !S_ISREG(unit_file_mode(socket_unit(d, socket))) ||
               (write_file(socket, text) && SYSTEMCTL("stop", socket));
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
        char socket[UNIT_NAME_SIZE];

        return remove_file(socket_unit(d, socket)) && remove_file(d->unit) && SYSTEMCTL("daemon-reload");
}

static bool read_drop_in(const char *directory, struct drop_in *ret_drop_in)
{
        char text[8 * PATH_MAX];

        if (!text_ends_with(directory, ".service.d") || strlen(directory) >= UNIT_NAME_SIZE)
                return false;
        text_format(ret_drop_in->unit, UNIT_NAME_SIZE, "%.*s", (int)strlen(directory) - 2, directory);
        (void)file_read_text(DROP_IN_PATH(ret_drop_in->unit), text, sizeof(text));
        const char *command = strstr(text, "/haven-unit run ");
        ret_drop_in->is_ours = strstr(text, PATH_FORMAT("%s/haven-unit run ", program_directory())) != NULL;
        return command != NULL &&
               sscanf(command, "/haven-unit run %95s %95s", ret_drop_in->name, ret_drop_in->user) == 2;
}

bool drop_in_for_each(bool (*visit)(const struct drop_in *d))
{
        auto_closedir DIR *dir = opendir(DROP_IN_ROOT);
        struct drop_in d;
        bool all = true;

        for (const struct dirent *entry; (entry = directory_next(dir));)
                if (read_drop_in(entry->d_name, &d))
                        all &= visit(&d);
        return all;
}
