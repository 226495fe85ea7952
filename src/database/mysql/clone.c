/* Transfers a full copy of the primary's data with MySQL's clone plugin, for mysql_family/clone/replace.c.
 *
 * The plugin needs a running server to receive the copy, and that server refuses to write into its own data
 * directory. haven therefore creates an empty scratch server in DATA/.haven/scratch, which also works if the real data
 * is missing or damaged. The scratch server has no TCP port, and only the database user can reach its socket. */
#include "database/mysql/mysqld.h"

#include "base/text.h"
#include "database/keep_data.h"
#include "database/mysql_family/directory.h"
#include "database/replace_data.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define SCRATCH_DIRECTORY    "scratch"
#define SCRATCH_SOCKET       "s" /* Short, because the path of a socket is limited to 107 bytes. */
#define PROGRESS_INTERVAL_MS 2000
/* The plugin waits five minutes for a primary that has disappeared. */
#define PRIMARY_ABSENCE_MAX_MS 10000
#define ERROR_NOT_ENOUGH_SPACE 3873
#define ERROR_FROM_PRIMARY     3862
/* The primary sends one copy at a time. Its error number is a part of the message of ERROR_FROM_PRIMARY. */
#define PRIMARY_IS_BUSY " 3634 :"
#define BUSY_RETRY_MS   2000

/* Each stage runs as the job "clone". */
enum stage {
        STAGE_CREATE,   /* The scratch server is being created. */
        STAGE_TRANSFER, /* The scratch server runs. */
        STAGE_STOP,     /* The scratch server has been killed, and `error` has the result of the transfer. */
        STAGE_SYNC,     /* The copy is being written to disk. */
};

static struct {
        enum stage stage;
        MYSQL *sql; /* The connection on which CLONE INSTANCE is running, or NULL. */
        char error[DATA_TEXT_SIZE];
        bool lacks_space;
        uint64_t primary_seen_at, next_progress, next_attempt;
} copy;

static enum data_step_result start_stage(struct data_context *d, enum stage stage, char *const argv[])
{
        enum data_step_result step = data_job_start_step(d, "clone", argv, nullptr);

        copy.stage = stage;
        if (step == DATA_STEP_FAILED)
                data_job_clear(d);
        return step;
}

/* Nothing of the scratch server has to survive a crash. STAGE_SYNC writes the copy to disk. */
static bool add_scratch_server(struct data_context *d, struct maria_cmdline *o)
{
        if (!mysqld_add_scratch_command(d, o, MARIA_PRIVATE_PATH(&d->settings, SCRATCH_DIRECTORY)))
                return false;
        maria_cmdline_add(o, "--innodb-flush-method=nosync");
        maria_cmdline_add(o, "--innodb-flush-log-at-trx-commit=0");
        maria_cmdline_add(o, "--innodb-doublewrite=0");
        return true;
}

/* The scratch server of an earlier haven-data process could otherwise write into the new copy. */
static bool kill_stray_scratch_server(struct data_context *d)
{
        bool hidden = false;
        pid_t pid = maria_find_data_lock_holder(MARIA_PRIVATE_PATH(&d->settings, SCRATCH_DIRECTORY), &hidden);

        if (pid > 0)
                kill(pid, SIGKILL);
        return pid > 0;
}

/* After maria_preserve_old_data(), the directory "before" has nothing that must be kept. */
enum data_step_result mysqld_begin_copy(struct data_context *d)
{
        static struct maria_cmdline o;
        struct maria_engine *m = maria_get_engine(d);

        maria_close(&copy.sql);
        if (kill_stray_scratch_server(d))
                return DATA_STEP_PENDING;
        (void)mkdir(MARIA_PRIVATE_PATH(&d->settings, ""), 0700);
        m->old_data_redundant = mysqld_preserve_diverged_transactions(d);
        maria_cmdline_begin_script(&o, MARIA_PRIVATE_PATH(&d->settings, ""),
                                   "cd \"$0\" && rm -rf --one-file-system before new " SCRATCH_DIRECTORY
                                   " " SCRATCH_SOCKET ".lock && exec \"$@\"");
        if (!maria_preserve_old_data(d) || !add_scratch_server(d, &o))
                return DATA_STEP_FAILED;
        maria_cmdline_add(&o, "--initialize-insecure");
        data_replacement_begin(d);
        copy = (typeof(copy)){0};
        data_set_status(d, "preparing to take a full copy of the data from %s%s%s", data_primary_name(d),
                        d->replacement.error[0] != '\0' ? "; the last attempt failed: " : "",
                        d->replacement.error);
        return start_stage(d, STAGE_CREATE, o.argv);
}

static enum data_step_result start_scratch_server(struct data_context *d)
{
        static struct maria_cmdline o;

        o.argc = o.used = 0;
        data_job_clear(d);
        if (!add_scratch_server(d, &o))
                return DATA_STEP_FAILED;
        maria_cmdline_add(&o, "--socket=%s", MARIA_PRIVATE_PATH(&d->settings, SCRATCH_SOCKET));
        maria_cmdline_add(&o, "--plugin-load=mysql_clone.so");
        maria_cmdline_add(&o, "--clone-valid-donor-list=%s:%u",
                          d->settings.node[d->replacement.source].address,
                          maria_node_port(d, d->replacement.source));
        if (d->settings.tls == DATA_TLS_VERIFY)
                maria_cmdline_add(&o, "--clone-ssl-ca=%s", d->settings.ca);
        return start_stage(d, STAGE_TRANSFER, o.argv);
}

/* `error` is "" if the copy is complete. */
static void end_transfer(struct data_context *d, const char *error)
{
        text_copy(copy.error, sizeof(copy.error), error);
        maria_close(&copy.sql);
        kill(d->job.pid, SIGKILL);
        copy.stage = STAGE_STOP;
}

/* Does nothing while the scratch server is still starting. */
static void send_clone_statement(struct data_context *d)
{
        char directory[2 * MARIA_PATH_SIZE + 4], statement[sizeof(directory) + 256];
        unsigned seconds = DATA_TIMEOUT_MS / 1000;

        maria_quote(MARIA_PRIVATE_PATH(&d->settings, "new"), '\'', directory, sizeof(directory));
        size_t n = text_format(statement, sizeof(statement),
                               "clone instance from '" MYSQLD_CLONE_USER
                               "'@'%s':%u identified by '%s' data directory %s require ssl",
                               d->settings.node[d->replacement.source].address,
                               maria_node_port(d, d->replacement.source), maria_get_engine(d)->password,
                               directory);
        copy.next_progress = data_now_ms() + PROGRESS_INTERVAL_MS;
        copy.sql = mysql_init(nullptr);
        if (copy.sql == nullptr)
                return;
        mysql_options(copy.sql, MYSQL_OPT_CONNECT_TIMEOUT, &seconds);
        mysql_options(copy.sql, MYSQL_OPT_READ_TIMEOUT, &seconds);
        mysql_options(copy.sql, MYSQL_SET_CHARSET_NAME, "utf8mb4");
        mysql_options(copy.sql, MYSQL_INIT_COMMAND, mysqld_get_engine(d)->primary.charsets_sql);
        if (mysql_real_connect(copy.sql, nullptr, "root", nullptr, nullptr, 0,
                               MARIA_PRIVATE_PATH(&d->settings, SCRATCH_SOCKET), 0) == nullptr ||
            mysql_send_query(copy.sql, statement, n) != 0)
                maria_close(&copy.sql);
}

/* Keeps the scratch server, which takes far longer to create than a small copy takes. */
static void wait_for_turn(struct data_context *d)
{
        const char *path = MARIA_PRIVATE_PATH(&d->settings, "new");

        maria_close(&copy.sql);
        /* The plugin refuses a directory that exists. */
        (void)maria_dir_clear(path);
        rmdir(path);
        copy.next_attempt = data_now_ms() + BUSY_RETRY_MS;
        data_set_status(d, "waiting to take a full copy of the data until %s has finished another copy",
                        data_primary_name(d));
}

static void read_result(struct data_context *d)
{
        bool failed = mysql_read_query_result(copy.sql) != 0;
        const char *error = mysql_error(copy.sql);

        copy.lacks_space = mysql_errno(copy.sql) == ERROR_NOT_ENOUGH_SPACE;
        if (!failed)
                end_transfer(d, "");
        else if (mysql_errno(copy.sql) == ERROR_FROM_PRIMARY && strstr(error, PRIMARY_IS_BUSY) != nullptr)
                wait_for_turn(d);
        else
                end_transfer(d, error[0] != '\0' ? error : "the transfer failed");
}

static void poll_transfer(struct data_context *d)
{
        if (poll(&(struct pollfd){.fd = (int)mysql_get_socket(copy.sql), .events = POLLIN}, 1, 0) > 0) {
                read_result(d);
        } else if (data_now_ms() >= copy.next_progress) {
                copy.next_progress = data_now_ms() + PROGRESS_INTERVAL_MS;
                data_set_status(
                        d, "taking a full copy of the data from %s: %llu MB received", data_primary_name(d),
                        (unsigned long long)maria_dir_size(MARIA_PRIVATE_PATH(&d->settings, "new"), nullptr) /
                                1000000);
        }
}

static void supervise_transfer(struct data_context *d)
{
        if (mysqld_knows_primary(d))
                copy.primary_seen_at = data_now_ms();
        if (d->desired.owner != d->replacement.source ||
            (copy.sql != nullptr && data_now_ms() > copy.primary_seen_at + PRIMARY_ABSENCE_MAX_MS))
                end_transfer(d, "the primary has changed or does not respond");
        else if (copy.sql != nullptr)
                poll_transfer(d);
        else if (!mysqld_knows_primary(d))
                (void)maria_wait_for_promotion(d);
        else if (data_now_ms() >= copy.next_attempt)
                send_clone_statement(d);
}

/* Parses the error "Clone estimated database size is 1.50 GiB. Available space ...". Returns 0 if that fails. */
static uint64_t parse_needed_space(const char *error)
{
        static const char words[] = "size is ", units[] = "KMGT";
        const char *at = strstr(error, words);
        char *end = nullptr;

        if (at == nullptr)
                return 0;

        double size = strtod(at + strlen(words), &end);
        const char *unit = size > 0 && end[0] == ' ' && end[1] != '\0' ? strchr(units, end[1]) : nullptr;

        return unit == nullptr ? 0 : (uint64_t)(size * (double)(UINT64_C(1) << 10 * (unit - units + 1)));
}

static bool would_fit_without_old_data(const struct data_settings *s)
{
        uint64_t needed = parse_needed_space(copy.error);
        struct statvfs fs;

        return needed > 0 && statvfs(s->data, &fs) == 0 &&
               (uint64_t)fs.f_bavail * fs.f_frsize + maria_dir_size(s->data, MARIA_PRIVATE_DIR) > needed;
}

/* Replaces the old data with nothing, which is safe against a crash. The next attempt deletes that data. */
static enum data_step_result make_room(struct data_context *d)
{
        const char *path = MARIA_PRIVATE_PATH(&d->settings, "new");

        if (maria_dir_clear(path) != 0 || (mkdir(path, 0700) == -1 && errno != EEXIST) ||
            maria_install_new_data(d, "before") != 0)
                return DATA_STEP_FAILED;
        unlink(MARIA_PRIVATE_PATH(&d->settings, "group"));
        data_replacement_finish(d);
        maria_mark_old_data_redundant(&d->settings);
        data_log_event(d, "deleting the old data on this replica to make room for a new copy");
        return DATA_STEP_PENDING;
}

static enum data_step_result report_failure(struct data_context *d)
{
        const struct maria_engine *m = maria_get_engine(d);
        const char *logged = strstr(d->job.output_tail, "[ERROR] ");
        const char *why = copy.error[0] != '\0'           ? copy.error
                          : logged != nullptr             ? logged
                          : d->job.output_tail[0] != '\0' ? d->job.output_tail
                                                          : "the copy was interrupted";

        data_replacement_fail(d, "%.*s", (int)strcspn(why, "\n"), why);
        maria_close(&copy.sql);
        data_job_clear(d);
        bool old_data_is_in_the_way =
                copy.lacks_space && !d->empty && would_fit_without_old_data(&d->settings);
        /* There may be no further attempt, if this one was part of a rebuild. */
        (void)maria_dir_clear(MARIA_PRIVATE_PATH(&d->settings, SCRATCH_DIRECTORY));
        (void)maria_dir_clear(MARIA_PRIVATE_PATH(&d->settings, "new"));
        if (!old_data_is_in_the_way)
                return DATA_STEP_FAILED;
        if (d->desired.owner == d->replacement.source &&
            epoch_equal(d->desired.choice, d->replacement.choice) &&
            (m->old_data_redundant || m->may_discard_old_data))
                return make_room(d);
        data_keep_offer_deletion(d);
        return DATA_STEP_FAILED;
}

static enum data_step_result start_sync(struct data_context *d)
{
        static struct maria_cmdline o;

        maria_cmdline_begin_script(&o, MARIA_PRIVATE_PATH(&d->settings, ""),
                                   "cd \"$0\" && rm -rf --one-file-system " SCRATCH_DIRECTORY
                                   " " SCRATCH_SOCKET " " SCRATCH_SOCKET ".lock && : >" MYSQLD_NEW_COPY_MARKER
                                   " && exec sync -f new");
        return start_stage(d, STAGE_SYNC, o.argv);
}

enum data_step_result mysqld_continue_copy(struct data_context *d)
{
        if (data_job_is_running(d)) {
                if (copy.stage == STAGE_TRANSFER)
                        supervise_transfer(d);
                return DATA_STEP_PENDING;
        }
        if (copy.stage == STAGE_CREATE && d->job.status == 0)
                return start_scratch_server(d);
        if (copy.stage == STAGE_STOP && copy.error[0] == '\0')
                return start_sync(d);
        if (copy.stage != STAGE_SYNC || d->job.status != 0)
                return report_failure(d);
        data_job_clear(d);
        mysqld_get_engine(d)->executed_known = false;
        return maria_install_copy(d);
}
