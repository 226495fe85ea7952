/* Starts and stops the local PostgreSQL server on behalf of haven-data, and explains a failed start. */
#include "resource/database/postgresql/config/settings.h"

#include "base/file.h"
#include "base/text.h"
#include "base/child/run.h"
#include "resource/database/error_text.h"
#include "resource/database/postgresql/replication/history_check.h"
#include "resource/database/postgresql/storage/layout.h"
#include "resource/database/postgresql/sessions.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define START_MS   300000 /* After this time, the status reports a slow start. */
#define STOP_MS    60000
#define HURRY_MS   5000
#define FLUSH_MS   10000
#define SENDERS_MS 2000 /* Time for replication clients outside the cluster to confirm the last WAL. */
#define LOCK_AGE_S 2
#define LOG_MAX    (64 * 1024 * 1024)
#define LOG_READ   16384
#define FREEBIND   "haven-freebind.so"

static off_t size_of(const char *path)
{
        struct stat st;

        return stat(path, &st) == 0 ? st.st_size : 0;
}

/* Finds the reason for a failed start in the log output since that start. Uses the last FATAL or PANIC
 * message, or else the first line with "postgres: ". */
static void read_why(const struct data *d, char *to, size_t size)
{
        const struct pg *pg = pg_of(d);
        char text[LOG_READ + 1], *at = text, *line;
        int fd = open(pg->place.log, O_RDONLY | O_CLOEXEC);
        off_t end = size_of(pg->place.log),
              start = end - LOG_READ > pg->log_before ? end - LOG_READ : pg->log_before;
        ssize_t n = fd == -1 ? 0 : pread(fd, text, LOG_READ, start);

        if (fd != -1)
                close(fd);
        text[n > 0 ? n : 0] = '\0';
        text_copy(to, size, "");
        while ((line = strsep(&at, "\n")) != NULL) {
                const char *fatal = strstr(line, "FATAL:  "), *panic = strstr(line, "PANIC:  ");
                const char *said = fatal != NULL ? fatal + 8 : panic != NULL ? panic + 8 : NULL;

                if (said != NULL && strstr(pg->why, said) != NULL)
                        /* This message only rejected an early connection attempt by haven-data; it is not why
                         * the start failed. */
                        continue;
                if (said != NULL)
                        text_copy(to, size, said);
                else if (to[0] == '\0' && strstr(line, "postgres: ") != NULL)
                        text_copy(to, size, line);
        }
        text_clean(to);
}

/* Returns true if the port is in use for IPv4 or IPv6. The server would start if only one of them were free,
 * but be unreachable over the other. */
static bool port_is_taken(uint16_t port)
{
        struct sockaddr_in any4 = {.sin_family = AF_INET, .sin_port = htons(port)};
        struct sockaddr_in6 any6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
        bool taken = false;
        int one = 1;

        for (int i = 0; i < 2 && !taken; i++) {
                int fd = socket(i == 0 ? AF_INET : AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);

                if (fd == -1)
                        continue;
                setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one));
                if (i == 1)
                        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &one, sizeof(one));
                taken = (i == 0 ? bind(fd, (struct sockaddr *)&any4, sizeof(any4))
                                : bind(fd, (struct sockaddr *)&any6, sizeof(any6))) == -1 &&
                        errno == EADDRINUSE;
                close(fd);
        }
        return taken;
}

/* Removes an empty lock file unless it is new. A starting server has an empty lock file too, but only for a
 * moment. */
static bool remove_if_empty(struct data *d, const char *lock)
{
        struct stat st;

        if (lstat(lock, &st) == -1 || !S_ISREG(st.st_mode) || st.st_size != 0 ||
            llabs((long long)(time(NULL) - st.st_mtime)) < LOCK_AGE_S || unlink(lock) == -1)
                return false;
        data_event(d, "removed the empty lock file %s, which a crash had left behind", lock);
        return true;
}

/* Returns true if it has removed any empty lock file. A power failure can leave one behind, and PostgreSQL
 * then refuses to start. */
static bool remove_empty_locks(struct data *d)
{
        char path[PG_PATH], directories[2048], directory[DATA_PATH];
        bool any = remove_if_empty(d, pg_path(d, "postmaster.pid", path));
        const char *at = directories;

        if (!pg_setting_read(d, "unix_socket_directories", directories, sizeof(directories)))
                return any;
        if (directories[0] == '\0')
                at = d->settings.data;
        while (pg_conf_next_item(&at, directory, sizeof(directory))) {
                text_format(path, sizeof(path), "%s/.s.PGSQL.%u.lock", directory, pg_port(d));
                any |= directory[0] == '/' && remove_if_empty(d, path);
        }
        return any;
}

static enum data_step failed_start(struct data *d)
{
        struct pg *pg = pg_of(d);
        char why[DATA_TEXT];

        pg->start_began = 0;
        if (remove_empty_locks(d))
                return DATA_AGAIN;
        pg->starts_failed++;
        read_why(d, why, sizeof(why));
        data_text(d, "the server failed to start: %s (see %s)", why[0] == '\0' ? "no error was logged" : why,
                  pg->place.log);
        return DATA_FAILED;
}

/* Rotates a large log file, keeping one old file. Files in /var/log are left to the system. */
static void turn_log(const struct pg *pg)
{
        char old[sizeof(pg->place.log) + 4];

        if (strncmp(pg->place.log, "/var/log/", 9) == 0 || size_of(pg->place.log) < LOG_MAX)
                return;
        text_format(old, sizeof(old), "%s.1", pg->place.log);
        (void)rename(pg->place.log, old);
}

/* Prepares the data directory for a start as a standby. Such a start would destroy the contents of UNLOGGED
 * tables and recycle unarchived WAL, so both are saved first. It would also hide that the server was a
 * primary outside haven, so that is recorded in a flag file. */
static bool prepare_files(struct data *d, bool *ret_spooled)
{
        char path[PG_PATH];
        uint64_t checkpoint;
        uint32_t state;
        int r = pg_state_read(d, &state, &checkpoint);

        if (r != 0) {
                data_text(d, "cannot read %s/global/pg_control: %s", d->settings.data, data_error_text(-r));
                return false;
        }
        /* In a base backup, PG_MARK_PROMOTED was inherited from the primary. Remove it, because it would keep
         * the server from fetching the WAL that it needs to start. */
        if (access(pg_path(d, "backup_label", path), F_OK) == 0)
                pg_unmark(d, PG_MARK_PROMOTED);
        r = pg_is_foreign(d) ? pg_mark(d, PG_MARK_FOREIGN) : 0;
        if (r != 0) {
                data_text(d, "cannot create a file in %s: %s", d->settings.data, data_error_text(-r));
                return false;
        }
        pg_history_before_start(d);
        return pg_unlogged_stash(d, state, checkpoint) && pg_settings_write(d) &&
               pg_archive_spool(d, state, ret_spooled);
}

static bool read_settings(struct data *d)
{
        const struct pg *pg = pg_of(d);
        char why[DATA_TEXT];

        if (access(pg->place.config, R_OK) == -1)
                data_text(d, "cannot read the server's configuration file %s: %s%s", pg->place.config,
                          strerror(errno),
                          errno == ENOENT
                                  ? "; copy it from another node, or set 'config' in haven.conf to its path"
                                  : "");
        else if (!pg_settings_read(d))
                data_text(d, "PostgreSQL rejects the configuration in %s: %s", pg->place.config,
                          pg->files.error);
        else if (pg_prevents_start(d, why))
                data_text(d, "cannot start the server: %s", why);
        else
                return true;
        return false;
}

/* Lets a server start whose data was last used with wal_level = minimal, which a standby refuses. If the
 * server was a primary outside haven and was shut down cleanly, the function runs it once in single-user mode
 * with a higher wal_level. That records the new level, and no client can connect. Returns false and sets the
 * status text if the level is still minimal. */
static bool raise_wal_level(struct data *d)
{
        const struct pg *pg = pg_of(d);
        char program[PG_PATH], config[PG_PATH], path[PG_PATH], output[256];
        char *argv[] = {program,
                        (char[]){"--single"},
                        (char[]){"-D"},
                        d->settings.data,
                        config,
                        (char[]){"--wal_level=replica"},
                        (char[]){"template1"},
                        NULL};
        struct child_run run = {
                .argv = argv, .limit = span_ms(STOP_MS), .output = output, .size = sizeof(output)};

        if (!pg->control.wal_minimal)
                return true;
        text_format(program, sizeof(program), "%s/postgres", pg->place.programs);
        text_format(config, sizeof(config), "--config_file=%s", pg->place.config);
        if (!pg->control.in_production && pg_is_absent(pg_path(d, "standby.signal", path)) &&
            child_run(&run) == 0)
                pg_control_read(d);
        if (pg->control.wal_minimal)
                data_text(d, "cannot start the server, because it last ran with wal_level = minimal; "
                             "set wal_level = replica, remove standby.signal if it exists, and then "
                             "start and stop PostgreSQL once without haven");
        return !pg->control.wal_minimal;
}

/* Starts the postmaster with protection from the OOM killer. PG_OOM_ADJUST_FILE makes its children give up
 * that protection. */
static int run_postmaster(struct data *d, char *const argv[])
{
        const char *addresses = pg_conf_value(&pg_of(d)->files.conf, "listen_addresses", "");
        char preload[PG_PATH];
        char *environment[] = {(char[]){"PG_OOM_ADJUST_FILE=/proc/self/oom_score_adj"}, NULL, NULL};
        Dl_info module;

        if (strcmp(addresses, "*") != 0 && dladdr(&data_engine, &module) != 0 &&
            strrchr(module.dli_fname, '/') != NULL) {
                text_format(preload, sizeof(preload), "LD_PRELOAD=%.*s/" FREEBIND,
                            (int)(strrchr(module.dli_fname, '/') - module.dli_fname), module.dli_fname);
                environment[1] = preload;
        }
        data_oom_protect(true);
        int r = data_server_start(d, argv, environment, pg_of(d)->place.log);
        data_oom_protect(false);
        return r;
}

/* Starts the server with haven's overrides. `control` is NULL for a start as a primary. With `spooled`, the
 * server must not recycle WAL segments. */
static enum data_step launch(struct data *d, const struct pg_control *control, bool spooled)
{
        static char options[PG_OVERRIDES_MAX][sizeof(((struct pg_override *)NULL)->value) + 64];
        struct pg *pg = pg_of(d);
        const struct pg_overrides *all = pg_overrides_make(d, control);
        char program[PG_PATH], config[PG_PATH], set[] = "-c", keep[] = "wal_recycle=off";
        char *argv[8 + 2 * PG_OVERRIDES_MAX] = {program, (char[]){"-D"}, d->settings.data, set, config};
        size_t n = 5;

        text_format(program, sizeof(program), "%s/postgres", pg->place.programs);
        text_format(config, sizeof(config), "config_file=%s/" PG_MAIN_FILE, d->settings.data);
        for (size_t i = 0; i < all->count; i++) {
                if (!all->item[i].on_command_line)
                        continue;
                text_format(options[i], sizeof(options[i]), "%s=%s", all->item[i].name, all->item[i].value);
                argv[n++] = set;
                argv[n++] = options[i];
        }
        if (spooled) {
                argv[n++] = set;
                argv[n] = keep;
        }
        turn_log(pg);
        pg->log_before = size_of(pg->place.log);
        int r = run_postmaster(d, argv);
        if (r != 0) {
                data_text(d, "cannot start %s: %s", program, data_error_text(-r));
                return DATA_FAILED;
        }
        pg->start_began = data_now_ms();
        /* synchronous_standby_names is nonempty from the start, so commits honor it (replication/synchronous.c). */
        pg->defined = true;
        pg->defined_for[0] = '\0';
        /* Run the periodic checks at once, because the warnings describe the previous server process. */
        pg->house_due = 0;
        if (pg->starts_failed == 0)
                data_text(d, "starting the server");
        return DATA_AGAIN;
}

static enum data_step begin_start(struct data *d)
{
        struct pg *pg = pg_of(d);
        bool spooled;

        pg_place_find(d);
        if (!pg_programs_fit(d))
                return DATA_FAILED;
        pg_control_read(d);
        if (!pg_layout_settle(d) || !read_settings(d) || !raise_wal_level(d) || !prepare_files(d, &spooled))
                return DATA_FAILED;
        if (port_is_taken(pg_port(d))) {
                data_text(
                        d,
                        "cannot start the server: port %u is in use by another program; stop that program, or configure another port",
                        pg_port(d));
                return DATA_FAILED;
        }
        pg->hurries_until = data_now_ms() + HURRY_MS;
        pg->start_owner = pg_has_owner(d) ? d->want.owner : DATA_NOBODY;
        pg->asked_any = false;
        return launch(d, &pg->control, spooled);
}

/* The list of synchronous replicas is still in haven's files, so it is in effect from the first commit on. */
enum data_step pg_start_as_primary(struct data *d)
{
        char path[PG_PATH];
        uint64_t checkpoint;
        uint32_t state;

        if (pg_state_read(d, &state, &checkpoint) != 0 || state != PG_SHUT_DOWN) {
                data_text(
                        d,
                        "cannot apply a lowered value of max_connections or a similar limit, because the server did not shut down cleanly; run 'haven database restart GROUP' later to apply the value");
                return DATA_FAILED;
        }
        int r = pg_mark(d, PG_MARK_PROMOTING);
        if (r == 0)
                r = pg_sync(d->settings.data);
        /* Remove recovery.signal too. The promotion of a restored backup leaves it behind, and it would begin
         * another recovery. */
        if (r == 0 && unlink(pg_path(d, "recovery.signal", path)) == -1 && errno != ENOENT)
                r = -errno;
        if (r == 0 && unlink(pg_path(d, "standby.signal", path)) == -1 && errno != ENOENT)
                r = -errno;
        if (r == 0)
                return launch(d, NULL, false);
        data_text(d, "cannot write to %s: %s", d->settings.data, data_error_text(-r));
        return DATA_FAILED;
}

enum data_step pg_start(struct data *d)
{
        struct pg *pg = pg_of(d);
        uint64_t limit = d->settings.start_timeout == 0 ? START_MS : d->settings.start_timeout * 1000ULL;

        if (pg->running.leftovers) {
                data_text(d,
                          "waiting for the processes of the previous PostgreSQL server on this node to exit");
                return DATA_AGAIN;
        }
        if (pg->running.pid == 0 && d->server.pid == 0)
                return pg->start_began != 0 ? failed_start(d) : begin_start(d);
        if (pg->seen.up) {
                pg->start_began = 0;
                pg->starts_failed = 0;
                return DATA_DONE;
        }
        if (pg->start_began != 0 && data_now_ms() > pg->start_began + limit)
                data_text(d, "the server has been starting for %llu s; see %s for its progress",
                          (unsigned long long)(data_now_ms() - pg->start_began) / 1000, pg->place.log);
        return DATA_AGAIN;
}

/* Runs a checkpoint before a shutdown, and returns true while it is in progress. Clients are still served
 * during this checkpoint, which shortens the one in the shutdown. */
static bool writes_pages(struct data *d)
{
        struct pg *pg = pg_of(d);

        if (d->is.role != DATA_ROLE_LEADER || d->is.answers == 0 || !pg->seen.up)
                return false;
        if (pg->flush_began == 0) {
                pg->flush_began = data_now_ms();
                pg_checkpoint(d, false);
                data_text(d, "running a checkpoint before the shutdown");
        }
        return pg->side != NULL && data_now_ms() < pg->flush_began + FLUSH_MS;
}

/* Once pg_control shows a clean shutdown, the remaining processes only reject clients. The final WAL has
 * reached the replicas when no WAL sender is left. */
bool pg_has_ended(const struct data *d)
{
        char path[64], children[4096] = "", title[8192], *at = children, *child;
        pid_t pid = pg_of(d)->running.pid;
        uint64_t checkpoint;
        uint32_t state;

        text_format(path, sizeof(path), "/proc/%d/task/%d/children", (int)pid, (int)pid);
        if (pg_state_read(d, &state, &checkpoint) != 0 || state != PG_SHUT_DOWN ||
            file_read(path, children, sizeof(children) - 1) < 0)
                return false;
        while ((child = strsep(&at, " ")) != NULL) {
                text_format(path, sizeof(path), "/proc/%d/cmdline", atoi(child));
                ssize_t n = file_read(path, title, sizeof(title) - 1);
                title[n > 0 ? n : 0] = '\0';
                if ((n < 0 && n != -ENOENT && n != -ESRCH) || strstr(title, "walsender") != NULL)
                        return false;
        }
        return true;
}

/* Waits briefly for the shutdown, so that the next look can report it at once to the nodes that are waiting
 * for it. */
static void await_end(const struct data *d)
{
        uint64_t until = data_now_ms() + DATA_PATIENCE_MS / 2;

        while (data_now_ms() < until && !pg_has_ended(d) && kill(pg_of(d)->running.pid, 0) == 0)
                usleep(5000);
}

/* The function begins with a fast shutdown, which sends all WAL to the connected replicas. That shutdown gets
 * only four fifths of the stop timeout, because haven-core kills all processes when the timeout expires. It
 * is followed by an immediate shutdown and finally by SIGKILL, both of which require crash recovery at the
 * next start. */
enum data_step pg_stop(struct data *d)
{
        struct pg *pg = pg_of(d);
        uint64_t now = data_now_ms(),
                 limit = d->settings.stop_timeout == 0 ? STOP_MS : d->settings.stop_timeout * 800ULL;
        pid_t pid = pg->running.pid != 0 ? pg->running.pid : d->server.pid;

        if (pid == 0 && !pg->running.leftovers) {
                /* Keep pg_start() from mistaking this exit for a failed start. */
                pg->start_began = pg->flush_began = 0;
                return DATA_DONE;
        }
        if (pid == 0 || (pg->stopping != pid && writes_pages(d)))
                return DATA_AGAIN;
        if (pg->stopping != pid)
                pg_wait_give_up(d);
        pg_disconnect(d);
        if (pg->stopping != pid) {
                pg->stopping = pid;
                pg->stop_began = now;
                kill(pid, SIGINT);
                data_text(d, "shutting down the server");
                d->is.answers = 0;
                await_end(d);
        } else if (now > pg->stop_began + limit) {
                kill(pid, now > pg->stop_began + limit + 5000 ? SIGKILL : SIGQUIT);
                data_text(
                        d,
                        "the shutdown is taking too long; forcing an immediate shutdown, which requires crash recovery at the next start");
        } else if (now > pg->stop_began + SENDERS_MS) {
                pg_end_foreign_senders(d);
        }
        return DATA_AGAIN;
}
