/* Prepares the start of the MySQL server, and each new server process. mysql_family/server.c starts and stops it. */
#include "database/mysql/mysqld.h"
#include "database/mysql/persisted.h"
#include "database/mysql_family/replication/binlog.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "database/error_text.h"
#include "database/package/unit.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FAILED_STARTS_BEFORE_COPY 2
#define ERROR_LOCKED_FOR_BACKUP   3857
#define PRELOADED_LIBRARY         "/haven-preload-mysql.so"
/* Has a second copy of that library, which AppArmor lets every program load. */
#define SYSTEM_LIBRARY_DIR "/usr/lib/haven"

enum data_step_result mysqld_report_failure(struct data_context *d, const char *action)
{
        struct mysqld_engine *y = mysqld_get_engine(d);

        y->timed_out = y->base.sql == nullptr || y->base.sql_code == ER_LOCK_WAIT_TIMEOUT ||
                       y->base.sql_code == ERROR_LOCKED_FOR_BACKUP;
        data_set_status(d, "cannot %s: %s", action, y->base.sql_error);
        return y->timed_out ? DATA_STEP_PENDING : DATA_STEP_FAILED;
}

/* The clone plugin copies neither the certificates and keys nor the persisted variables. */
bool mysqld_is_node_file(const char *name)
{
        return strcmp(name, MYSQLD_PERSISTED_FILE) == 0 || text_ends_with(name, ".pem");
}

static bool remove_overriding_variables(struct data_context *d)
{
        static struct maria_cmdline o;
        struct mysqld_persisted persisted;
        const char *path = PATH_FORMAT("%s/" MYSQLD_PERSISTED_FILE, d->settings.data);

        mysqld_build_command_line(d, &o, false, false);
        int r = mysqld_persisted_examine(path, o.argv + 1, true, &persisted);
        if (r != 0)
                data_set_status(d, "cannot start the server: cannot check the persisted variables in %s: %s",
                                path, data_error_text(-r));
        else if (persisted.overriding[0] != '\0')
                data_log_event(
                        d, "removed these variables from %s, because they would override haven's options: %s",
                        path, persisted.overriding);
        return r == 0;
}

/* Returns the environment entry that preloads postgresql/freebind.c and shutdown_guard.c. */
static char *preload_entry(void)
{
        static char entry[3 * DATA_PATH_SIZE];
        const char *others = data_unit_getenv("LD_PRELOAD"), *directory = data_program_directory();

        if (TEXT_IS_ONE_OF(directory, "/usr/libexec/haven", "/usr/local/libexec/haven") &&
            access(SYSTEM_LIBRARY_DIR PRELOADED_LIBRARY, R_OK) == 0)
                directory = SYSTEM_LIBRARY_DIR;
        text_format(entry, sizeof(entry), "LD_PRELOAD=%s" PRELOADED_LIBRARY " %s", directory,
                    others != nullptr ? others : "");
        return entry;
}

/* The dynamic linker starts the server even if a security policy denies access to the library. */
static bool has_preloaded_library(pid_t pid)
{
        auto_fclose FILE *mappings = proc_open_mappings(pid);

        for (struct proc_mapping m; proc_next_mapping(mappings, &m);)
                if (strstr(m.path, PRELOADED_LIBRARY) != nullptr)
                        return true;
        return false;
}

static void warn_if_unguarded(struct data_context *d)
{
        struct mysqld_engine *y = mysqld_get_engine(d);

        if (y->base.guarded_pid == y->base.state.pid || has_preloaded_library(y->base.state.pid))
                y->base.guarded_pid = y->base.state.pid;
        else
                data_set_warning(
                        d, DATA_WARN_UNSAFE_SHUTDOWN,
                        "mysqld has not loaded haven-preload-mysql.so, so a shutdown outside haven can acknowledge commits that no replica has");
}

/* Crash recovery commits the transactions at the end of the binary log without syncing them. A power failure could then
 * leave the log without transactions that the tables have. */
static bool sync_last_binlog(struct data_context *d)
{
        const struct maria_config *c = &maria_get_engine(d)->config;
        char path[BINLOG_PATH_SIZE];
        int r = binlog_find_newest(c->log_index, c->log_bin, path) == 0 ? file_sync(path) : 0;

        if (r == 0 || r == -ENOENT)
                return true;
        return data_fail(d, "cannot write the binary log %s to disk: %s", path, data_error_text(-r));
}

bool mysqld_prepare_start(struct data_context *d, char **ret_environment)
{
        /* Data that haven has not used yet lacks its account. This saves a second start. */
        maria_get_engine(d)->account_missing |= !maria_data_belongs_to_group(&d->settings);
        (void)mkdir(MARIA_PRIVATE_PATH(&d->settings, ""), 0700);
        *ret_environment = preload_entry();
        return sync_last_binlog(d) && remove_overriding_variables(d);
}

/* As with the distributions' packages, root logs in through the Unix socket, without a password. */
bool mysqld_start_creation(struct data_context *d, const char *directory)
{
        static const char statements[] =
                "insert into mysql.plugin values ('auth_socket', 'auth_socket.so');\n"
                "update mysql.user set plugin = 'auth_socket', authentication_string = '', password_expired = 'N' where user = 'root';\n";
        static struct maria_cmdline o;
        const char *path = MARIA_PRIVATE_PATH(&d->settings, "create.sql");
        int r = file_replace(path, statements, strlen(statements), 0600);

        if (r != 0)
                return data_fail(d, "cannot write %s: %s", path, data_error_text(-r));
        o.argc = o.used = 0;
        if (!mysqld_add_scratch_command(d, &o, directory))
                return false;
        maria_cmdline_add(&o, "--initialize");
        maria_cmdline_add(&o, "--init-file=%s", path);
        maria_get_engine(d)->account_missing = true;
        return data_job_start_step(d, "create", o.argv, nullptr) != DATA_STEP_FAILED;
}

/* MySQL never starts on a new copy whose first start was interrupted. */
enum data_step_result mysqld_start_replica_server(struct data_context *d)
{
        const struct maria_engine *m = maria_get_engine(d);
        char why[DATA_TEXT_SIZE];

        if (!data_should_replicate_from_peer(d) || m->failed_starts < FAILED_STARTS_BEFORE_COPY ||
            (!m->damaged && access(MARIA_PRIVATE_PATH(&d->settings, MYSQLD_NEW_COPY_MARKER), F_OK) == -1))
                return maria_start_server(d, true);
        text_copy(why, sizeof(why), d->observed.text);
        return maria_clone_from_primary(d, why);
}

/* Restores the variables that haven requires, because SET GLOBAL can undo what the command line has set. */
static enum data_step_result restore_required_variables(struct data_context *d)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        struct maria_engine *m = &y->base;
        bool promoting = d->promoting && d->desired.goal == DATA_GOAL_PRIMARY;

        if (m->state.read_only && m->state.is_primary) {
                if (!maria_execute(m, "set global read_only = 0"))
                        return mysqld_report_failure(d, "turn read_only off on the primary");
                data_log_event(d, "haven turned read_only off, because this server is the primary");
                return DATA_STEP_PENDING;
        }
        if (m->state.read_only && !y->super_read_only && !promoting &&
            !maria_execute(m, "set global super_read_only = 1"))
                return mysqld_report_failure(d, "keep privileged accounts from writing to this replica");
        if (m->state.changed_variable[0] == '\0')
                return DATA_STEP_DONE;
        if (!maria_execute(m, "set global %s = %s", m->state.changed_variable,
                           strcmp(m->state.changed_variable, "binlog_format") == 0       ? "'ROW'"
                           : strcmp(m->state.changed_variable, "replica_exec_mode") == 0 ? "'STRICT'"
                                                                                         : "1"))
                return mysqld_report_failure(d, "reset a server variable to the value that haven requires");
        data_log_event(
                d,
                "haven reset the server variable %s, because its value had been changed to one that could lose data in a failover; see haven-databases(5)",
                m->state.changed_variable);
        return DATA_STEP_DONE;
}

/* A relay log that the previous server process wrote can end inside an event, and the applier would never get past
 * that to anything that is appended. The log is therefore applied and deleted first. */
static enum data_step_result finish_old_relay_log(struct data_context *d)
{
        const struct maria_engine *m = maria_get_engine(d);

        if (!m->state.read_only || !m->state.slave.configured || m->state.slave.io_running ||
            (maria_is_delayed_replica(d) && d->desired.goal != DATA_GOAL_PRIMARY))
                return DATA_STEP_DONE;
        enum data_step_result step = mysqld_drain_relay_log(d);
        return step != DATA_STEP_DONE || m->relay_lost ? step : mysqld_reset_replication(d, false);
}

enum data_step_result mysqld_prepare_server(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        const char *marker = MARIA_PRIVATE_PATH(&d->settings, MYSQLD_NEW_COPY_MARKER);

        m->transition_start = 0;
        mysqld_strict_end_lockout_if_done(d);
        if (m->prepared_pid == m->state.pid) {
                warn_if_unguarded(d);
                mysqld_accounts_repair(d);
                return restore_required_variables(d);
        }
        m->failed_starts = 0;
        m->damaged = false;
        if (access(marker, F_OK) == 0)
                unlink(marker);
        enum data_step_result step = mysqld_accounts_reconcile(d);
        if (step == DATA_STEP_FAILED)
                return mysqld_report_failure(d, "create haven's database accounts");
        if (step == DATA_STEP_DONE)
                step = finish_old_relay_log(d);
        if (step != DATA_STEP_DONE)
                return step;
        m->prepared_pid = m->state.pid;
        return DATA_STEP_PENDING;
}
