/* Finds the unit of a database server, installs haven's drop-in, and starts the unit (control.h). */
#include "database/unit/control.h"

#include "base/child/run.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/text.h"
#include "database/unit/protocol.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define SYSTEMCTL(...)                                                                                       \
        (child_run_tool((char *[]){"/usr/bin/env", "systemctl", __VA_ARGS__, NULL}, span_s(60), output,      \
                        sizeof(output)) == 0)

#define DROP_IN_PATH(name) PATH_FORMAT("/etc/systemd/system/%s.d/zz-haven.conf", name)
#define DROP_IN_HEADER                                                                                       \
        "# Written by haven, which overwrites changes. To use this unit without haven, see haven-databases(5).\n"

static char unit[UNIT_NAME_SIZE], program[PATH_MAX], output[2048];

/* Returns the mode of a unit's file, or 0. A masked unit and an alias are links. Does not ask systemd, which might hang. */
static mode_t unit_file_mode(const char *name)
{
        static const char *const places[] = {"/etc", "/run", "/usr/local/lib", "/usr/lib", "/lib"};
        struct stat st;

        for (size_t i = 0; i < ARRAY_SIZE(places); i++)
                if (lstat(PATH_FORMAT("%s/systemd/system/%s", places[i], name), &st) == 0)
                        return st.st_mode;
        return 0;
}

/* Sets `unit`, and returns true if that unit exists. */
static bool find_unit(const struct unit_server *s)
{
        char version[32], cluster[32];

        if (strcmp(s->engine, "postgresql") != 0) {
                /* RPM packages of MySQL use the name mysqld. */
                bool rpm = strcmp(s->engine, "mysql") == 0 && !S_ISREG(unit_file_mode("mysql.service"));

                if (TEXT_IS_ONE_OF(s->config, "", "/etc/mysql/my.cnf", "/etc/my.cnf"))
                        text_format(unit, sizeof(unit), "%s.service", rpm ? "mysqld" : s->engine);
        } else if (sscanf(s->config, "/etc/postgresql/%31[0-9]/%31[^/]", version, cluster) == 2 ||
                   sscanf(s->data, "/var/lib/postgresql/%31[0-9]/%31[^/]", version, cluster) == 2) {
                /* The unit asserts that this file exists, and turns each hyphen of its name into a slash. */
                const char *config = PATH_FORMAT("/etc/postgresql/%s/%s/postgresql.conf", version, cluster);

                text_format(unit, sizeof(unit), "postgresql@%s-%s.service", version, cluster);
                return access(config, F_OK) == 0 && !strchr(cluster, '-') && !S_ISLNK(unit_file_mode(unit)) &&
                       S_ISREG(unit_file_mode("postgresql@.service"));
        } else if (sscanf(s->data, "/var/lib/pgsql/%31[0-9]", version) == 1) {
                text_format(unit, sizeof(unit), "postgresql-%s.service", version);
        } else if (strcmp(s->data, "/var/lib/pgsql/data") == 0) {
                text_copy(unit, sizeof(unit), "postgresql.service");
        }
        return S_ISREG(unit_file_mode(unit));
}

static bool write_drop_in(const char *name, const char *text)
{
        const char *path = DROP_IN_PATH(name);

        if (file_has_content(path, text, strlen(text)))
                return true;
        directory_create_parents(path);
        int r = file_replace(path, text, strlen(text), 0644);
        if (r != 0)
                text_format(output, sizeof(output), "cannot write %s: %s", path, strerror(-r));
        return r == 0 && SYSTEMCTL("daemon-reload");
}

/* docs/internals/processes.md gives the reasons for these settings. */
static bool install_drop_in(const struct unit_server *s)
{
        const char *release = getenv("HAVEN_RELEASE");
        char text[4 * PATH_MAX], arguments[3 * UNIT_NAME_SIZE];

        text_format(arguments, sizeof(arguments), "%s %s %%n", s->name, s->user);
        text_format(text, sizeof(text),
                    DROP_IN_HEADER
                    "[Unit]\nBefore=havend.service\nStartLimitIntervalSec=0\n"
                    "[Service]\nType=exec\nPIDFile=\nRestart=no\nRuntimeDirectoryPreserve=yes\n"
                    "Environment=HAVEN_RELEASE=%s\nKillSignal=%s\n"
                    "ExecCondition=+%s ask %s\n"
                    "ExecStart=\nExecStart=%s run %s\nExecStartPost=\n"
                    "ExecStop=\nExecStop=-%s stop %s\n",
                    release ? release : "", strcmp(s->engine, "postgresql") == 0 ? "SIGINT" : "SIGTERM",
                    program, arguments, program, arguments, program, arguments);
        return write_drop_in(unit, text);
}

/* Debian enables mariadb.socket. systemd would hold the port on which a replica receives its full copy, and would let
 * clients wait for a stopped server. The socket works again as soon as the service's drop-in is deleted. */
static bool disable_socket_activation(void)
{
        char socket[UNIT_NAME_SIZE], text[PATH_MAX];

        text_format(socket, sizeof(socket), "%.*s.socket", (int)(strrchr(unit, '.') - unit), unit);
        text_format(text, sizeof(text), DROP_IN_HEADER "[Unit]\nConditionPathExists=!%s\n",
                    DROP_IN_PATH(unit));
        return !S_ISREG(unit_file_mode(socket)) || (write_drop_in(socket, text) && SYSTEMCTL("stop", socket));
}

/* Without haven's ExecStart=, the unit would start a server that accepts writes. */
static bool is_drop_in_effective(void)
{
        return SYSTEMCTL("show", "--property=ExecStart,ActiveState", unit) && strstr(output, program) != NULL;
}

/* Never cancels a stop that an administrator or a package has requested. haven-data repeats its order. */
static bool start_unit(const struct unit_server *s)
{
        if (!install_drop_in(s))
                return false;
        if (!is_drop_in_effective() && !(SYSTEMCTL("daemon-reload") && is_drop_in_effective())) {
                if (strstr(output, "ActiveState=") != NULL)
                        text_format(
                                output, sizeof(output),
                                "the unit is masked, or another file overrides zz-haven.conf; see 'systemctl cat %s'",
                                unit);
                return false;
        }
        if (strstr(output, "ActiveState=deactivating") != NULL)
                return true;
        /* Debian's postgresql.service passes a reload on to its instances only while it is active. */
        if (strchr(unit, '@') != NULL)
                (void)SYSTEMCTL("start", "--no-block", "--job-mode=ignore-requirements",
                                "postgresql.service");
        return SYSTEMCTL("start", "--job-mode=fail", unit);
}

static void answer(const char *text)
{
        (void)!write(STDOUT_FILENO, text, strlen(text) + 1);
}

int unit_control(const struct unit_server *server)
{
        char order;

        umask(022);
        if (read(STDIN_FILENO, &order, 1) != 1 ||
            readlink("/proc/self/exe", program, sizeof(program) - 1) <= 0)
                return EXIT_FAILURE;
        if (order != UNIT_ADOPT || !find_unit(server)) {
                unlink(UNIT_PATH(server->name, "cgroup"));
                unlink(UNIT_PATH(server->name, "environment"));
                return EXIT_SUCCESS;
        }
        answer(unit);
        if (!install_drop_in(server) || !disable_socket_activation())
                fprintf(stderr, "haven-unit: cannot take control of %s: %s\n", unit, output);
        while (read(STDIN_FILENO, &order, 1) == 1)
                answer(start_unit(server) ? "" : output[0] ? output : "systemd does not respond");
        return EXIT_SUCCESS;
}
