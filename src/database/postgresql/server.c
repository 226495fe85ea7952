/* Starts and stops the local PostgreSQL server on behalf of haven-data, and explains a failed start. */
#include "database/postgresql/config/settings.h"

#include "base/child/run.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "database/error_text.h"
#include "database/postgresql/replication/history_check.h"
#include "database/postgresql/replication/recovery_target.h"
#include "database/postgresql/storage/layout.h"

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

#define START_TIMEOUT_MS         300000 /* After this time, the status reports a slow start. */
#define STOP_TIMEOUT_MS          60000
#define WAL_INIT_ZERO_RESTORE_MS 5000
#define CHECKPOINT_TIMEOUT_MS    10000
/* During a shutdown, replication clients outside the cluster have this long to confirm the last WAL before
 * haven disconnects them. */
#define EXTERNAL_WAL_SENDER_GRACE_MS 2000
#define STALE_LOCK_AGE_S             2
#define LOG_TAIL_BYTES               16384

/* Finds the reason for a failed start in the log output since that start. Uses the last FATAL or PANIC
 * message, or else the first line with "postgres: ". */
static void read_startup_error(const struct data_context *d, char *to, size_t size)
{
        const struct pg_engine *pg = pg_get_engine(d);
        char text[LOG_TAIL_BYTES + 1], *at = text, *line;
        auto_close int fd = open(pg->install.log, O_RDONLY | O_CLOEXEC);
        off_t tail = lseek(fd, 0, SEEK_END) - LOG_TAIL_BYTES;
        off_t start = tail > d->server.log_start ? tail : d->server.log_start;
        ssize_t n = fd == -1 ? 0 : pread(fd, text, LOG_TAIL_BYTES, start);

        text[n > 0 ? n : 0] = '\0';
        text_copy(to, size, "");
        while ((line = strsep(&at, "\n")) != nullptr) {
                const char *fatal = strstr(line, "FATAL:  "), *panic = strstr(line, "PANIC:  ");
                const char *message = fatal != nullptr ? fatal + 8 : panic != nullptr ? panic + 8 : nullptr;

                if (message != nullptr && strstr(pg->query_error, message) != nullptr)
                        /* This message only rejected an early connection attempt by haven-data; it is not why
                         * the start failed. */
                        continue;
                if (message != nullptr)
                        text_copy(to, size, message);
                else if (to[0] == '\0' && strstr(line, "postgres: ") != nullptr)
                        text_copy(to, size, line);
        }
        text_sanitize(to);
}

/* Returns true if the port is in use for IPv4 or IPv6. The server would start if only one of them were free,
 * but be unreachable over the other. */
static bool is_port_in_use(uint16_t port)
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
static bool remove_lock_file_if_empty(struct data_context *d, const char *lock)
{
        struct stat st;

        if (lstat(lock, &st) == -1 || !S_ISREG(st.st_mode) || st.st_size != 0 ||
            llabs((long long)(time(nullptr) - st.st_mtime)) < STALE_LOCK_AGE_S || unlink(lock) == -1)
                return false;
        data_log_event(d, "removed the empty lock file %s, which a crash had left behind", lock);
        return true;
}

/* Returns true if it has removed any empty lock file. A power failure can leave one behind, and PostgreSQL
 * then refuses to start. */
static bool remove_empty_lock_files(struct data_context *d)
{
        char path[PG_PATH_SIZE], directories[2048], directory[DATA_PATH_SIZE];
        bool any = remove_lock_file_if_empty(d, pg_data_path(d, "postmaster.pid", path));
        const char *at = directories;

        if (!pg_read_startup_parameter(d, "unix_socket_directories", directories, sizeof(directories)))
                return any;
        if (directories[0] == '\0')
                at = d->settings.data;
        while (pg_conf_next_item(&at, directory, sizeof(directory))) {
                text_format(path, sizeof(path), "%s/.s.PGSQL.%u.lock", directory, pg_port(d));
                any |= directory[0] == '/' && remove_lock_file_if_empty(d, path);
        }
        return any;
}

static enum data_step_result handle_start_failure(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        char why[DATA_TEXT_SIZE];

        pg->started_at = 0;
        if (d->suspension == DATA_SUSPENDED)
                (void)pg_create_standby_signal(d);
        if (remove_empty_lock_files(d))
                return DATA_STEP_PENDING;
        pg->starts_failed++;
        read_startup_error(d, why, sizeof(why));
        return data_fail_step(d, "the server failed to start: %s (see %s)",
                              why[0] == '\0' ? "no error was logged" : why, pg->install.log);
}

/* Prepares the data directory for a start as a standby. Such a start would destroy the contents of UNLOGGED
 * tables and recycle unarchived WAL, so both are saved first. Creating standby.signal would also erase the
 * evidence that the server ran as a primary outside haven's control, so a flag file records that fact. */
static bool prepare_data_directory(struct data_context *d, bool *ret_spooled)
{
        uint64_t checkpoint;
        uint32_t state;
        int r = pg_read_cluster_state(d, &state, &checkpoint);

        if (r != 0)
                return data_fail(d, "cannot read %s/global/pg_control: %s", d->settings.data,
                                 data_error_text(-r));
        /* In a base backup, PG_MARKER_PROMOTED was inherited from the primary. Remove it, because it would
         * keep the server from fetching the WAL that it needs to start. */
        if (data_file_may_exist(PG_DATA_PATH(d, "backup_label")) && data_file_error() == nullptr)
                pg_remove_marker(d, PG_MARKER_PROMOTED);
        bool unmanaged = pg_has_run_unmanaged(d);
        if (data_file_error() != nullptr)
                return data_fail(d, "%s", data_file_error());
        r = unmanaged ? pg_create_marker(d, PG_MARKER_RAN_UNMANAGED) : 0;
        if (r != 0)
                return data_fail(d, "cannot create a file in %s: %s", d->settings.data, data_error_text(-r));
        pg_history_reset_check_state(d);
        return pg_unlogged_stash(d, state, checkpoint) && pg_settings_write(d) &&
               pg_archive_spool_unarchived_wal(d, state, ret_spooled);
}

static bool read_and_check_server_config(struct data_context *d)
{
        const struct pg_engine *pg = pg_get_engine(d);
        char why[DATA_TEXT_SIZE];

        if (access(pg->install.config, R_OK) == -1)
                return data_fail(
                        d, "cannot read the server's configuration file %s: %s%s", pg->install.config,
                        strerror(errno),
                        errno == ENOENT
                                ? "; copy it from another node, or set 'config' in haven.conf to its path"
                                : "");
        if (!pg_settings_read(d))
                return data_fail(d, "PostgreSQL rejects the configuration in %s: %s", pg->install.config,
                                 pg->files.error);
        if (pg_config_prevents_start(d, why))
                return data_fail(d, "cannot start the server: %s", why);
        return true;
}

/* A standby refuses to start if the data was last used with wal_level = minimal, so this function raises the
 * recorded level. If the server was a primary outside haven and was shut down cleanly, the function runs it
 * once in single-user mode with a higher wal_level. That records the new level, and no client can connect.
 * Returns false and sets the status text if the level is still minimal. */
static bool raise_wal_level(struct data_context *d)
{
        const struct pg_engine *pg = pg_get_engine(d);
        char config[PG_PATH_SIZE], output[256];
        char *argv[] = {PG_PROGRAM_PATH(d, "postgres"), "--single",  "-D",   d->settings.data, config,
                        "--wal_level=replica",          "template1", nullptr};
        struct child_run run = {
                .argv = argv, .limit = span_ms(STOP_TIMEOUT_MS), .output = output, .size = sizeof(output)};

        if (!pg->control.wal_minimal)
                return true;
        text_format(config, sizeof(config), "--config_file=%s", pg->install.config);
        if (!pg->control.in_production && pg_is_file_absent(PG_DATA_PATH(d, "standby.signal")) &&
            child_run(&run) == 0)
                pg_control_read(d);
        if (pg->control.wal_minimal)
                data_set_status(d, "cannot start the server, because it last ran with wal_level = minimal; "
                                   "set wal_level = replica, remove standby.signal if it exists, and then "
                                   "start and stop PostgreSQL once without haven");
        return !pg->control.wal_minimal;
}

/* Starts the server with haven's overrides. `control` is NULL for a start as a primary. `spooled` means that
 * haven holds hard links to unarchived WAL segments, so the server must not recycle segments. */
static enum data_step_result launch_server(struct data_context *d, const struct pg_control_data *control,
                                           bool spooled)
{
        static char options[PG_OVERRIDES_MAX][sizeof(((struct pg_override *)nullptr)->value) + 64];
        struct pg_engine *pg = pg_get_engine(d);
        const struct pg_overrides *all = pg_overrides_compute(d, control);
        char config[PG_PATH_SIZE], set[] = "-c", keep[] = "wal_recycle=off";
        char *argv[8 + PG_TARGET_OPTIONS_MAX + 2 * PG_OVERRIDES_MAX] = {PG_PROGRAM_PATH(d, "postgres"), "-D",
                                                                        d->settings.data, set, config};
        size_t n = 5;

        text_format(config, sizeof(config), "config_file=%s/" PG_MAIN_CONF_FILE, d->settings.data);
        for (size_t i = 0; i < all->count; i++) {
                if (!all->item[i].on_command_line)
                        continue;
                text_format(options[i], sizeof(options[i]), "%s=%s", all->item[i].name, all->item[i].value);
                argv[n++] = set;
                argv[n++] = options[i];
        }
        if (d->replay_target != 0)
                n += pg_target_add_options(d, argv + n);
        if (spooled) {
                argv[n++] = set;
                argv[n] = keep;
        }
        char ignored[DATA_TEXT_SIZE];
        if (pg->starts_failed == 0 && pg_find_pg_ctl_options(d, ignored))
                data_log_event(d, "%s", ignored);
        pg_create_runtime_directories(d);
        int r = data_server_start(d, argv, pg_build_environment(d, true));
        if (r != 0)
                return data_fail_step(d, "cannot start %s: %s", argv[0], data_error_text(-r));
        pg->started_at = data_now_ms();
        /* synchronous_standby_names is nonempty from the start, so commits honor it
         * (replication/synchronous.c). */
        pg->sync_enforced = true;
        pg->sync_enforced_for[0] = '\0';
        /* Run the periodic checks at once, because the warnings describe the previous server process. */
        pg->housekeeping_due = 0;
        if (pg->starts_failed == 0)
                data_set_status(d, "starting the server");
        return DATA_STEP_PENDING;
}

static enum data_step_result prepare_and_launch(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        enum data_step_result step = data_server_await_unit(d);
        bool spooled = false, resumes = d->suspension == DATA_SUSPENDED;

        if (step != DATA_STEP_NEXT)
                return step;
        pg_find_installation(d);
        if (!pg_check_program_version(d))
                return DATA_STEP_FAILED;
        pg_control_read(d);
        if (!pg_layout_move_into_place(d) || !read_and_check_server_config(d) || !raise_wal_level(d) ||
            !(resumes ? pg_settings_write(d) : prepare_data_directory(d, &spooled)))
                return DATA_STEP_FAILED;
        if (is_port_in_use(pg_port(d)))
                return data_fail_step(
                        d,
                        "cannot start the server: port %u is in use by another program; stop that program, or configure another port",
                        pg_port(d));
        pg->wal_init_zero_due = data_now_ms() + WAL_INIT_ZERO_RESTORE_MS;
        pg->primary_at_start = data_should_replicate_from_peer(d) ? d->desired.owner : DATA_NO_NODE;
        pg->sync_requested = false;
        return resumes ? pg_start_as_primary(d) : launch_server(d, &pg->control, spooled);
}

/* Replication rule K4 must hold from the start of a server that is not promoted. */
static bool would_wait_for_replicas(const struct data_context *d)
{
        struct pg_conf conf = {0};

        pg_conf_read_variables(&conf, PG_DATA_PATH(d, PG_REPLICATION_CONF_FILE));
        const char *names = pg_conf_value(&conf, "synchronous_standby_names", "");
        bool waits = !conf.incomplete && (names[0] != '\0' || !d->desired.strict) &&
                     (d->desired.wait & ~d->desired.may_join & ~pg_sync_names_parse(d, names)) == 0;
        pg_conf_free(&conf);
        return waits;
}

bool pg_can_resume(struct data_context *d)
{
        uint64_t checkpoint;
        uint32_t state;

        return pg_read_cluster_state(d, &state, &checkpoint) == 0 && state == PG_STATE_SHUT_DOWN &&
               checkpoint >= pg_get_engine(d)->last_position && !pg_has_run_unmanaged(d) &&
               pg_uses_generated_config(d) && would_wait_for_replicas(d);
}

/* synchronous_standby_names need not be set here. haven's configuration files still have the value from the
 * promotion, so it is in effect from the first commit on. */
enum data_step_result pg_start_as_primary(struct data_context *d)
{
        uint64_t checkpoint;
        uint32_t state;

        if (pg_read_cluster_state(d, &state, &checkpoint) != 0 || state != PG_STATE_SHUT_DOWN)
                return data_fail_step(
                        d,
                        "cannot apply a lowered value of max_connections or a similar limit, because the server did not shut down cleanly; run 'haven database restart GROUP' later to apply the value");
        int r = pg_create_marker(d, PG_MARKER_PROMOTING);
        if (r == 0)
                r = file_sync(d->settings.data);
        /* Remove recovery.signal too. The promotion of a restored backup leaves it behind, and it would begin
         * another recovery. */
        if (r == 0 && unlink(PG_DATA_PATH(d, "recovery.signal")) == -1 && errno != ENOENT)
                r = -errno;
        if (r == 0 && unlink(PG_DATA_PATH(d, "standby.signal")) == -1 && errno != ENOENT)
                r = -errno;
        if (r == 0)
                return launch_server(d, nullptr, false);
        return data_fail_step(d, "cannot write to %s: %s", d->settings.data, data_error_text(-r));
}

enum data_step_result pg_start_standby(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        uint64_t limit =
                d->settings.start_timeout == 0 ? START_TIMEOUT_MS : d->settings.start_timeout * 1000ULL;

        if (pg->postmaster.has_orphans) {
                pg_kill_lingering_orphans(d);
                data_set_status(
                        d,
                        "waiting for the processes of the previous PostgreSQL server on this node to exit");
                return DATA_STEP_PENDING;
        }
        if (pg->postmaster.pid == 0 && d->server.pid == 0)
                return pg->started_at != 0 ? handle_start_failure(d) : prepare_and_launch(d);
        if (pg->state.responsive) {
                pg->started_at = 0;
                pg->starts_failed = 0;
                return DATA_STEP_DONE;
        }
        if (pg->started_at != 0 && data_now_ms() > pg->started_at + limit)
                data_set_status(d, "the server has been starting for %llu s; see %s for its progress",
                                (unsigned long long)(data_now_ms() - pg->started_at) / 1000, pg->install.log);
        return DATA_STEP_PENDING;
}

/* Runs a checkpoint before a shutdown, and returns true while it is in progress. Clients are still served
 * during this checkpoint, which shortens the one in the shutdown. */
static bool checkpoint_before_stop(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);

        if (d->observed.role != DATA_ROLE_PRIMARY || d->observed.answers == 0 || !pg->state.responsive)
                return false;
        if (pg->checkpoint_started_at == 0) {
                pg->checkpoint_started_at = data_now_ms();
                pg_start_checkpoint(d, false);
                data_set_status(d, "running a checkpoint before the shutdown");
        }
        return pg->checkpoint_conn != nullptr &&
               data_now_ms() < pg->checkpoint_started_at + CHECKPOINT_TIMEOUT_MS;
}

static bool may_be_wal_sender(pid_t pid)
{
        auto_free char **title = proc_read_arguments(pid);

        if (title == nullptr)
                return errno != ENOENT && errno != ESRCH;
        return title[0] != nullptr && strstr(title[0], "walsender") != nullptr;
}

/* Once global/pg_control shows a clean shutdown, the remaining processes only reject clients. The final WAL
 * has reached the replicas when no WAL sender is left. */
bool pg_is_shutdown_complete(const struct data_context *d)
{
        uint64_t checkpoint;
        uint32_t state;

        if (pg_read_cluster_state(d, &state, &checkpoint) != 0 || state != PG_STATE_SHUT_DOWN)
                return false;
        auto_free pid_t *children = proc_read_children(pg_get_engine(d)->postmaster.pid);
        for (const pid_t *child = children; child != nullptr && *child != 0; child++)
                if (may_be_wal_sender(*child))
                        return false;
        return children != nullptr;
}

/* Waits briefly for the shutdown, so that the next loop iteration can report it at once to the nodes that are
 * waiting for it. */
static void wait_for_shutdown(const struct data_context *d)
{
        uint64_t until = data_now_ms() + DATA_TIMEOUT_MS / 2;

        while (data_now_ms() < until && !pg_is_shutdown_complete(d) &&
               kill(pg_get_engine(d)->postmaster.pid, 0) == 0)
                usleep(5000);
}

/* The function begins with a fast shutdown, which sends all WAL to the connected replicas. That shutdown gets
 * only four fifths of the stop timeout, because haven-core kills all processes when the timeout expires. It
 * is followed by an immediate shutdown and finally by SIGKILL, both of which require crash recovery at the
 * next start. A server that was still starting gets as long as it needs. */
enum data_step_result pg_stop_server(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        uint64_t now = data_now_ms(),
                 limit = d->settings.stop_timeout == 0 ? STOP_TIMEOUT_MS : d->settings.stop_timeout * 800ULL;
        pid_t pid = pg->postmaster.pid != 0 ? pg->postmaster.pid : d->server.pid;

        if (pid == 0 && !pg->postmaster.has_orphans) {
                /* Keep pg_start_standby() from mistaking this exit for a failed start. */
                pg->started_at = pg->checkpoint_started_at = 0;
                return DATA_STEP_DONE;
        }
        pg_kill_lingering_orphans(d);
        if (pid == 0 || (pg->stopping_pid != pid && checkpoint_before_stop(d)))
                return DATA_STEP_PENDING;
        if (pg->stopping_pid != pid)
                pg_disconnect_slow_replicas(d);
        pg_disconnect(d);
        if (pg->stopping_pid != pid) {
                pg->stopping_pid = pid;
                pg->stop_started_at = now;
                kill(pid, SIGINT);
                data_set_status(d, "shutting down the server");
                d->observed.answers = 0;
                wait_for_shutdown(d);
        } else if (now > pg->stop_started_at + limit && !pg->postmaster.starting) {
                kill(pid, now > pg->stop_started_at + limit + 5000 ? SIGKILL : SIGQUIT);
                data_set_status(
                        d,
                        "the shutdown is taking too long; forcing an immediate shutdown, which requires crash recovery at the next start");
        } else if (now > pg->stop_started_at + EXTERNAL_WAL_SENDER_GRACE_MS) {
                pg_kill_external_wal_senders(d);
        }
        return DATA_STEP_PENDING;
}
