/* Locates the programs and files of the local PostgreSQL server, and reads its state from global/pg_control
 * and postmaster.pid. */
#include "database/postgresql/postgresql_internal.h"

#include "base/child/run.h"
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/proc.h"
#include "base/text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define ORPHAN_GRACE_MS    5000
#define DEBIAN_DATA_ROOT   "/var/lib/postgresql/"
#define PROGRAM_TIMEOUT_MS 5000

bool pg_run_and_capture(char *const argv[], char *to, size_t size, uint32_t ms)
{
        struct child_run run = {.argv = argv, .limit = span_ms(ms), .output = to, .size = size};

        return child_run(&run) == 0 && run.status == 0;
}

int pg_data_version(const struct data_context *d)
{
        char text[32] = "";

        return data_file_read(PATH_FORMAT("%s/PG_VERSION", d->settings.data), text, sizeof(text) - 1) > 0
                       ? atoi(text)
                       : 0;
}

bool pg_has_data(const struct data_context *d)
{
        return pg_data_version(d) != 0;
}

int pg_check_data_dir(const struct data_context *d)
{
        auto_closedir DIR *folder = opendir(d->settings.data);
        int error = folder != nullptr || errno == ENOENT ? 0 : errno;
        bool any = false;

        for (const struct dirent *entry; !any && (entry = directory_next(folder));)
                any = entry->d_name[0] != '.' && strcmp(entry->d_name, "lost+found") != 0;
        return error != 0 ? error : any && !pg_has_data(d) ? ENOTEMPTY : 0;
}

/* Returns true if the data directory has a Debian path, such as /var/lib/postgresql/15/main, and extracts the
 * version and cluster name. */
static bool parse_debian_data_path(const struct data_context *d, int *ret_version,
                                   char name[static DATA_NAME_SIZE])
{
        const char *rest = text_skip_prefix(d->settings.data, DEBIAN_DATA_ROOT);
        int n = 0;

        return rest != nullptr && sscanf(rest, "%d/%31[^/]%n", ret_version, name, &n) == 2 &&
               strspn(rest + n, "/") == strlen(rest + n);
}

/* Returns the major version of the postgres executable in `directory`, or 0 if there is none. */
static int query_program_version(const char *directory)
{
        char path[DATA_PATH_SIZE + 16], message[256];
        char *argv[] = {path, "-V", nullptr};
        const char *number;

        text_format(path, sizeof(path), "%s/postgres", directory);
        if (access(path, X_OK) == -1 ||
            !pg_run_and_capture(argv, message, sizeof(message), PROGRAM_TIMEOUT_MS))
                return 0;
        number = strpbrk(message, "0123456789");
        return number == nullptr ? 0 : atoi(number);
}

/* Finds the directory that really contains the postgres executable of `directory`. /usr/local/bin often has
 * links to only some of the programs. */
static bool resolve_bin_directory(const char *directory, char ret_path[static PATH_MAX])
{
        const char *server = PATH_FORMAT("%s/postgres", directory);

        if (access(server, X_OK) == -1 || realpath(server, ret_path) == nullptr)
                return false;
        *strrchr(ret_path, '/') = '\0';
        return true;
}

/* Finds the PostgreSQL programs of the major version `version`, or the newest ones if `version` is 0. For a
 * distribution package, the version is taken from the directory name instead of `postgres -V`. A timeout of
 * that command could otherwise make haven choose the wrong programs. */
static void find_programs(struct pg_installation *p, int version)
{
        static const char *const single[] = {"/usr/bin", "/usr/local/pgsql/bin", "/usr/local/bin"};
        char path[64], real[PATH_MAX];

        for (int v = version == 0 ? 40 : version; v >= (version == 0 ? PG_VERSION_MIN : version); v--)
                for (int i = 0; i < 2; i++) {
                        text_format(path, sizeof(path),
                                    i == 0 ? "/usr/lib/postgresql/%d/bin" : "/usr/pgsql-%d/bin", v);
                        if (resolve_bin_directory(path, real)) {
                                text_copy(p->bin_dir, sizeof(p->bin_dir), path);
                                p->version = v;
                                return;
                        }
                }
        for (size_t i = 0; i < ARRAY_SIZE(single); i++) {
                int v = resolve_bin_directory(single[i], real) ? query_program_version(real) : 0;

                if (v != 0 && (version == 0 || v == version)) {
                        text_copy(p->bin_dir, sizeof(p->bin_dir), real);
                        p->version = v;
                        return;
                }
        }
}

/* Uses Debian's usual log file if possible, and otherwise a file next to the state file. */
static void choose_log_file(const struct data_context *d, struct pg_installation *p, int version,
                            const char *name)
{
        if (name[0] != '\0') {
                text_format(p->log, sizeof(p->log), "/var/log/postgresql/postgresql-%d-%s.log", version,
                            name);
                int fd = open(p->log, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0640);
                if (fd != -1) {
                        close(fd);
                        return;
                }
        }
        data_state_path(&d->settings, "postgresql.log", p->log, sizeof(p->log));
}

void pg_find_installation(struct data_context *d)
{
        struct pg_installation *p = &pg_get_engine(d)->install;
        int version = pg_data_version(d), named = 0;
        char name[DATA_NAME_SIZE] = "";
        bool debian = parse_debian_data_path(d, &named, name);

        if (version == 0 && debian)
                version = named;
        if (p->bin_dir[0] == '\0' || p->version == 0 || (version != 0 && p->version != version)) {
                p->bin_dir[0] = '\0';
                p->version = version;
                if (d->settings.programs[0] == '\0')
                        find_programs(p, version);
                else {
                        text_copy(p->bin_dir, sizeof(p->bin_dir), d->settings.programs);
                        p->version = query_program_version(p->bin_dir);
                }
        }
        text_copy(p->config, sizeof(p->config), d->settings.config);
        if (p->config[0] == '\0' && debian)
                text_format(p->config, sizeof(p->config), "/etc/postgresql/%d/%s/postgresql.conf", named,
                            name);
        if (d->settings.config[0] == '\0' && (p->config[0] == '\0' || access(p->config, F_OK) == -1))
                text_format(p->config, sizeof(p->config), "%s/postgresql.conf", d->settings.data);
        if (p->log[0] == '\0')
                choose_log_file(d, p, named, debian ? name : "");
        data_state_path(&d->settings, "replica.pgpass", p->passfile, sizeof(p->passfile));
}

bool pg_check_program_version(struct data_context *d)
{
        const struct pg_installation *p = &pg_get_engine(d)->install;
        int data = pg_data_version(d);

        if (p->bin_dir[0] == '\0')
                return data_fail(
                        d,
                        "PostgreSQL %d is not installed on this node; install postgresql-%d, or set 'programs' in haven.conf to the directory of its executables",
                        p->version, p->version);
        if (p->version == 0)
                return data_fail(
                        d,
                        "'programs' is set to %s, which contains no working postgres executable; correct that setting in haven.conf",
                        p->bin_dir);
        if (data != 0 && data != p->version)
                return data_fail(
                        d,
                        "the data directory requires PostgreSQL %d, but %s contains PostgreSQL %d; correct the setting 'programs' in haven.conf",
                        data, p->bin_dir, p->version);
        if (p->version < PG_VERSION_MIN)
                return data_fail(
                        d,
                        "PostgreSQL %d is not supported; version %d or later is required; upgrade PostgreSQL",
                        p->version, PG_VERSION_MIN);
        return true;
}

/* Returns the value of a line such as "Database system identifier: 7642011472967116994", or NULL if there is
 * no such line. */
static const char *find_field_value(const char *text, const char *name)
{
        const char *at = strstr(text, name);

        if (at == nullptr)
                return nullptr;
        at += strlen(name);
        return at + strspn(at, ": \t");
}

static uint32_t parse_numeric_field(const char *text, const char *name)
{
        const char *at = find_field_value(text, name);

        return at == nullptr ? 0 : (uint32_t)strtoul(at, nullptr, 10);
}

static uint64_t parse_lsn(const char *text)
{
        unsigned int high, low;

        return text != nullptr && sscanf(text, "%X/%X", &high, &low) == 2 ? (uint64_t)high << 32 | low : 0;
}

void pg_control_read(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        char message[16384];
        char *argv[] = {PG_PROGRAM_PATH(d, "pg_controldata"), d->settings.data, nullptr};

        pg->control = (struct pg_control_data){0};
        if (!pg_has_data(d) || !pg_run_and_capture(argv, message, sizeof(message), PROGRAM_TIMEOUT_MS))
                return;
        const char *system = find_field_value(message, "Database system identifier"),
                   *state = find_field_value(message, "Database cluster state");
        const char *level = find_field_value(message, "wal_level setting");
        if (system == nullptr || state == nullptr)
                return;
        pg->control = (struct pg_control_data){
                .valid = true,
                .system_id = strtoull(system, nullptr, 10),
                .next_oid = parse_numeric_field(message, "Latest checkpoint's NextOID"),
                .checkpoint = parse_lsn(find_field_value(message, "Latest checkpoint location")),
                .timeline = parse_numeric_field(message, "Latest checkpoint's TimeLineID"),
                .min_recovery_lsn = parse_lsn(find_field_value(message, "Minimum recovery ending location")),
                .min_recovery_timeline = parse_numeric_field(message, "Min recovery ending loc's timeline"),
                .in_production = !text_starts_with(state, "shut down"),
                .max_connections = parse_numeric_field(message, "max_connections setting"),
                .max_workers = parse_numeric_field(message, "max_worker_processes setting"),
                .max_wal_senders = parse_numeric_field(message, "max_wal_senders setting"),
                .max_prepared_xacts = parse_numeric_field(message, "max_prepared_xacts setting"),
                .max_locks = parse_numeric_field(message, "max_locks_per_xact setting"),
                .wal_minimal = level != nullptr && text_starts_with(level, "minimal"),
        };
}

/* Returns true if `pid` is a PostgreSQL process whose working directory is `data`. The check is needed
 * because the process ID in an old PID file may have been reused. */
static bool is_server_process(pid_t pid, const char *data)
{
        char there[PATH_MAX], name[32] = "";

        return proc_read_name(pid, name, sizeof(name)) && text_starts_with(name, "post") &&
               proc_read_working_directory(pid, there) && strcmp(there, data) == 0;
}

static bool has_server_process(const char *data)
{
        auto_closedir DIR *proc = proc_open_all();

        for (pid_t pid; (pid = proc_next_pid(proc));)
                if (is_server_process(pid, data))
                        return true;
        return false;
}

static void watch_server_exit(struct data_context *d, pid_t pid)
{
        cleanup_close(&d->wakeup_fd);
        d->wakeup_fd = pid == 0 ? -1 : (int)syscall(SYS_pidfd_open, pid, 0);
}

/* The first lines of postmaster.pid are the process ID, data directory, start time, port and socket
 * directory. */
void pg_read_pid_file(struct data_context *d)
{
        struct pg_postmaster *r = &pg_get_engine(d)->postmaster;
        char data[PATH_MAX], text[2048] = "", *line[8] = {0}, *at = text;
        struct pg_postmaster was = *r;

        *r = (struct pg_postmaster){0};
        if (realpath(d->settings.data, data) == nullptr)
                text_copy(data, sizeof(data), d->settings.data);
        (void)data_file_read(PATH_FORMAT("%s/postmaster.pid", data), text, sizeof(text) - 1);
        for (size_t i = 0; i < ARRAY_SIZE(line); i++)
                line[i] = at == nullptr ? nullptr : strsep(&at, "\n");
        pid_t pid = line[0] == nullptr ? 0 : (pid_t)atoi(line[0]);
        if (pid > 0 && is_server_process(pid, data)) {
                r->pid = pid;
                r->port = line[3] == nullptr ? 0 : (uint16_t)atoi(line[3]);
                text_copy(r->socket_dir, sizeof(r->socket_dir), line[4] == nullptr ? "" : line[4]);
                if (line[7] != nullptr && strcmp(line[7], "stopping") == 0)
                        r->stopping_since =
                                pid == was.pid && was.stopping_since ? was.stopping_since : data_now_ms();
                r->starting = r->stopping_since != 0 ? pid == was.pid && was.starting
                                                     : line[7] != nullptr && strcmp(line[7], "starting") == 0;
                if (pid != was.pid)
                        watch_server_exit(d, pid);
        } else if (was.pid != 0 && d->wakeup_fd != -1 &&
                   poll(&(struct pollfd){.fd = d->wakeup_fd, .events = POLLIN}, 1, 0) == 0) {
                *r = was; /* The PID file is missing or unreadable, but the process has not exited. */
        } else if (was.pid != 0 || was.has_orphans || pid > 0) {
                r->has_orphans = has_server_process(data);
                if (r->has_orphans && pid >= 0)
                        r->orphaned_at = was.orphaned_at ? was.orphaned_at : data_now_ms();
        }
        if (r->pid == 0)
                watch_server_exit(d, 0);
}

void pg_kill_lingering_orphans(struct data_context *d)
{
        uint64_t since = pg_get_engine(d)->postmaster.orphaned_at;
        char data[PATH_MAX];

        if (since == 0 || data_now_ms() < since + ORPHAN_GRACE_MS || data_job_is_running(d) ||
            realpath(d->settings.data, data) == nullptr)
                return;
        auto_closedir DIR *proc = proc_open_all();
        for (pid_t pid; (pid = proc_next_pid(proc));)
                if (is_server_process(pid, data))
                        kill(pid, SIGKILL);
}
