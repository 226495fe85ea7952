/* Finds the unit of a database server, installs haven's drop-in, and starts the unit (control.h). */
#include "database/unit/control.h"

#include "base/child/process.h"
#include "base/parse.h"
#include "base/text.h"
#include "database/unit/drop_in.h"
#include "database/unit/option_file.h"

#include <err.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define QUERY_TIMEOUT span_s(10)

static bool is_same_directory(const char *a, const char *b)
{
        struct stat x, y;

        return strcmp(a, b) == 0 ||
               (stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino);
}

/* Gives a unit that runs other data back to its package. */
static bool runs_data_directory(const struct unit_server *s, char *unit)
{
        struct drop_in old;
        bool was_ours = drop_in_read(unit, &old) && strcmp(old.name, s->name) == 0;

        if (!unit_run_systemctl(SYSTEMD_WORDS("show", "--value", "--property=Environment", unit),
                                QUERY_TIMEOUT))
                return was_ours;
        /* SUSE's unit has its default elsewhere. */
        const char *data = strcmp(unit, "postgresql.service") == 0 ? "/var/lib/pgsql/data" : "";
        for (char *at = unit_output, *entry; at != nullptr;) {
                bool is_quoted = at[0] == '"';

                at += is_quoted;
                entry = strsep(&at, is_quoted ? "\"" : " \n");
                if (text_starts_with(entry, "PGDATA="))
                        data = entry + strlen("PGDATA=");
        }
        if (is_same_directory(data, s->data))
                return true;
        if (was_ours && !drop_in_remove(&old))
                warnx("cannot return %s to its package: %s", unit, unit_output);
        return false;
}

/* Debian's postgresql.service runs no server. */
static bool find_unit_by_pgdata(const struct unit_server *s, char unit[static UNIT_NAME_SIZE])
{
        bool is_debian = access("/usr/bin/pg_ctlcluster", F_OK) == 0;
        glob_t files = {0};

        unit[0] = '\0';
        (void)glob("{/etc,/usr/local/lib,/usr/lib}/systemd/system/postgresql*.service", GLOB_BRACE, nullptr,
                   &files);
        for (size_t i = 0; i < files.gl_pathc; i++) {
                char *name = strrchr(files.gl_pathv[i], '/') + 1;

                if (!text_ends_with(name, "@.service") &&
                    !(is_debian && strcmp(name, "postgresql.service") == 0) &&
                    S_ISREG(unit_file_mode(name)) && runs_data_directory(s, name) && unit[0] == '\0')
                        text_copy(unit, UNIT_NAME_SIZE, name);
        }
        globfree(&files);
        return unit[0] != '\0';
}

/* Sets `unit`, and returns true if that unit exists. If a configuration file names the unit's data directory, haven-data
 * has compared it, because the server's account may be able to write that file. */
static bool find_unit(const struct unit_server *s, char unit[static UNIT_NAME_SIZE])
{
        char version[32], cluster[32];

        if (strcmp(s->engine, "postgresql") != 0) {
                /* RPM packages of MySQL use the name mysqld. */
                bool rpm = strcmp(s->engine, "mysql") == 0 && !S_ISREG(unit_file_mode("mysql.service"));

                if (TEXT_IS_ONE_OF(s->config, "", "/etc/mysql/my.cnf", "/etc/my.cnf"))
                        text_format(unit, UNIT_NAME_SIZE, "%s.service", rpm ? "mysqld" : s->engine);
        } else if (sscanf(s->config, "/etc/postgresql/%31[0-9]/%31[^/]", version, cluster) == 2 ||
                   sscanf(s->data, "/var/lib/postgresql/%31[0-9]/%31[^/]", version, cluster) == 2) {
                /* The unit asserts that this file exists, and turns each hyphen of its name into a slash. */
                const char *config = PATH_FORMAT("/etc/postgresql/%s/%s/postgresql.conf", version, cluster);

                text_format(unit, UNIT_NAME_SIZE, "postgresql@%s-%s.service", version, cluster);
                return access(config, F_OK) == 0 && !strchr(cluster, '-') && !S_ISLNK(unit_file_mode(unit)) &&
                       S_ISREG(unit_file_mode("postgresql@.service"));
        } else {
                return find_unit_by_pgdata(s, unit);
        }
        return S_ISREG(unit_file_mode(unit));
}

/* Without haven's ExecStart=, the unit would start a server that accepts writes. */
static bool enforce_drop_in(const struct drop_in *d)
{
        if (!drop_in_install(d))
                return false;
        if (drop_in_is_effective(d) || (SYSTEMCTL("daemon-reload") && drop_in_is_effective(d)))
                return true;
        if (strstr(unit_output, "ActiveState=") != nullptr)
                text_format(
                        unit_output, sizeof(unit_output),
                        "the unit is masked, or another file overrides zz-haven.conf; see 'systemctl cat %s'",
                        d->unit);
        return false;
}

/* The options of an earlier removal keep a former replica read-only, so they must stay until the drop-in does that. */
static bool take_control(const struct drop_in *d)
{
        char path[PATH_MAX];

        if (!enforce_drop_in(d))
                return false;
        int r = unit_is_postgresql(d->unit) ? 0 : option_file_set_block("", path);
        if (r != 0)
                text_format(unit_output, sizeof(unit_output), "cannot remove haven's options from %s: %s",
                            path, strerror(-r));
        return r == 0;
}

/* Never cancels a stop that an administrator or a package has requested. haven-data repeats its order. */
static bool start_unit(const struct drop_in *d)
{
        if (!take_control(d))
                return false;
        if (strstr(unit_output, "ActiveState=deactivating") != nullptr)
                return true;
        /* Debian's postgresql.service passes a reload on to its instances only while it is active. */
        if (strchr(d->unit, '@') != nullptr)
                (void)SYSTEMCTL("start", "--no-block", "--job-mode=ignore-requirements",
                                "postgresql.service");
        return SYSTEMCTL("start", "--job-mode=fail", d->unit);
}

/* With this link, haven-core kills the server without the help of systemd. */
static void record_cgroup(struct drop_in *d)
{
        const char *link = UNIT_PATH(d->name, "cgroup"), *new = UNIT_PATH(d->name, "cgroup.new");

        if (!SYSTEMCTL("show", "--value", "--property=ControlGroup", d->unit))
                return;
        unit_output[strcspn(unit_output, "\n")] = '\0';
        if (unit_output[0] != '/' || !text_ends_with(unit_output, d->unit))
                return;
        unlink(new);
        if (symlink(PATH_FORMAT("/sys/fs/cgroup%s%s",
                                access("/sys/fs/cgroup/unified", F_OK) == 0 ? "/unified" : "", unit_output),
                    new) == -1 ||
            rename(new, link) == -1)
                warn("cannot create %s", link);
}

static void answer(const char *text)
{
        (void)!write(STDOUT_FILENO, text, strlen(text) + 1);
}

/* Runs in a process of its own, because the start lasts until the server accepts connections. */
static int start_unit_and_answer(const void *drop_in)
{
        answer(start_unit(drop_in) ? "" : unit_output[0] ? unit_output : "systemd does not respond");
        return EXIT_SUCCESS;
}

/* A masked unit loads no drop-in, and haven-data starts its server directly. */
static void remove_options_of_masked_unit(const struct drop_in *d)
{
        char path[PATH_MAX];

        if (d->unit[0] != '\0' && !unit_is_postgresql(d->unit))
                (void)option_file_set_block("", path);
}

int unit_control(const struct unit_server *server)
{
        struct drop_in d = {0};
        char order;

        umask(022);
        if (read(STDIN_FILENO, &order, 1) != 1)
                return EXIT_FAILURE;
        text_copy(d.name, sizeof(d.name), server->name);
        text_copy(d.user, sizeof(d.user), server->user);
        text_copy(d.state, sizeof(d.state), server->state);
        if (order != UNIT_ADOPT || !find_unit(server, d.unit)) {
                remove_options_of_masked_unit(&d);
                unlink(UNIT_PATH(server->name, "cgroup"));
                unlink(UNIT_PATH(server->name, "environment"));
                return EXIT_SUCCESS;
        }
        answer(d.unit);
        if (!take_control(&d) || !drop_in_disable_socket(&d))
                warnx("cannot take control of %s: %s", d.unit, unit_output);
        for (pid_t starter = -1; read(STDIN_FILENO, &order, 1) == 1;) {
                if (order == UNIT_RECORD_CGROUP) {
                        record_cgroup(&d);
                        continue;
                }
                if (order == UNIT_REPEAT_START) {
                        (void)SYSTEMCTL("restart", "--no-block", "--job-mode=ignore-dependencies", d.unit);
                        continue;
                }
                (void)child_wait(starter);
                starter = child_fork(start_unit_and_answer, &d);
                if (starter < 0)
                        answer(strerror(-starter));
        }
        return EXIT_SUCCESS;
}

static bool refresh_drop_in(const struct drop_in *d)
{
        if (!d->is_ours || drop_in_install(d))
                return true;
        warnx("cannot update the drop-in of %s: %s", d->unit, unit_output);
        return false;
}

int unit_refresh(void)
{
        umask(022);
        return drop_in_for_each(refresh_drop_in) ? EXIT_SUCCESS : EXIT_FAILURE;
}
