/* Implements `haven database adopt` for PostgreSQL: prepares a restored data directory to become the
 * primary's.
 *
 * A base backup is first verified against its manifest, and then recovered in single-user mode, where no
 * client can connect. haven otherwise starts every server as a standby, which would replay past a recovery
 * target, and would wait forever for WAL that the backup lacks. */
#include "database/postgresql/operations.h"
#include "database/postgresql/postgresql_internal.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/text.h"
#include "database/error_text.h"
#include "database/keep_data.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define RECOVERY_JOB         "recover"
#define RECOVERY_SIGNAL_FILE "recovery.signal"
#define FILE_SIZE_MAX        (1024 * 1024)

/* The administrator has created recovery.signal for the running recovery. Otherwise haven has created it. */
static bool recovery_was_requested;

/* --- Verification with pg_verifybackup ---
 *
 * Configuration files, logs and haven's own files are left out, because a restore may change them. So is the
 * WAL, which may come from an archive; the recovery that follows the verification reads it. */

#define VERIFY_JOB          "verify"
#define MANIFEST_FILE       "backup_manifest"
#define MANIFEST_TAIL_BYTES 8192 /* The WAL ranges are at the end of the manifest. */
#define ARGUMENTS_MAX       512
#define IGNORE_OPTION       "--ignore="

/* Returns the WAL position that follows the last occurrence of `key`, or 0. */
static uint64_t parse_last_lsn(const char *text, const char *key)
{
        unsigned int high, low;
        uint64_t lsn = 0;

        for (const char *at = text; (at = strstr(at, key)) != nullptr;)
                if (sscanf(at += strlen(key), "%X/%X", &high, &low) == 2)
                        lsn = (uint64_t)high << 32 | low;
        return lsn;
}

/* Returns the position at which the backup with the label file `name` began, or 0. */
static uint64_t read_label_start(const struct data_context *d, const char *name)
{
        char text[4096] = "";

        (void)file_read(PG_DATA_PATH(d, name), text, sizeof(text) - 1);
        return parse_last_lsn(text, "START WAL LOCATION: ");
}

/* Returns true if the data directory has a manifest that describes its present contents. PostgreSQL never
 * removes the file, so a directory can also have the manifest of a backup from which it was once created. */
static bool has_current_manifest(const struct data_context *d)
{
        char tail[MANIFEST_TAIL_BYTES + 1] = "";
        uint64_t checkpoint = 0, label = read_label_start(d, "backup_label");
        uint32_t state;
        int fd = open(PG_DATA_PATH(d, MANIFEST_FILE), O_RDONLY | O_CLOEXEC);

        if (fd == -1)
                return errno != ENOENT;
        off_t size = lseek(fd, 0, SEEK_END);
        (void)!pread(fd, tail, MANIFEST_TAIL_BYTES,
                     size > MANIFEST_TAIL_BYTES ? size - MANIFEST_TAIL_BYTES : 0);
        close(fd);
        /* The ranges are listed from the newest timeline to the oldest. */
        uint64_t start = parse_last_lsn(tail, "\"Start-LSN\": \""),
                 end = parse_last_lsn(tail, "\"End-LSN\": \"");
        if (start == 0) /* The manifest is damaged, which pg_verifybackup reports. */
                return true;
        if (label != 0)
                return label == start;
        /* Either a server has run on this directory, or the restore has lost the label. */
        (void)pg_read_cluster_state(d, &state, &checkpoint);
        return read_label_start(d, "backup_label.old") != start && checkpoint < end;
}

/* Creates the links to the tablespaces of a backup in tar format. The server would do so at its start. */
static void link_mapped_tablespaces(const struct data_context *d)
{
        char path[PG_PATH_SIZE], line[PG_PATH_SIZE], link[2 * PG_PATH_SIZE];
        auto_fclose FILE *map = file_open_stream(pg_data_path(d, "tablespace_map", path));

        while (map != nullptr && fgets(line, sizeof(line), map) != nullptr) {
                size_t digits = strspn(line, "0123456789"), n = 0;

                if (digits == 0 || line[digits] != ' ')
                        continue;
                for (const char *c = line + digits + 1; *c != '\0' && *c != '\n'; c++)
                        path[n++] = c[0] == '\\' && c[1] != '\0' ? *++c : *c;
                path[n] = '\0';
                text_format(link, sizeof(link), "%s/pg_tblspc/%.*s", d->settings.data, (int)digits, line);
                (void)unlink(link);
                (void)!symlink(path, link); /* pg_verifybackup reports the files that it cannot reach. */
        }
}

struct argument_list {
        char *argv[ARGUMENTS_MAX + 1];
        size_t count;
};

static void add_argument(struct argument_list *list, const char *prefix, const char *text, size_t n)
{
        char *word;

        if (asprintf(&word, "%s%.*s", prefix, (int)n, text) == -1)
                abort();
        bool skip = list->count == ARGUMENTS_MAX;
        for (size_t i = 0; i < list->count && !skip; i++)
                skip = strcmp(list->argv[i], word) == 0;
        if (skip)
                free(word);
        else
                list->argv[list->count++] = word;
}

/* Excludes the entry of the data directory whose name is the first `n` bytes of `name`, unless the database's
 * contents depend on it. */
static void ignore_unless_database_entry(struct argument_list *list, const char *name, size_t n)
{
        static const char *const verified[] = {"PG_VERSION", "backup_label", "base",
                                               "global",     "pg_commit_ts", "pg_multixact",
                                               "pg_tblspc",  "pg_twophase",  "pg_xact"};

        for (size_t i = 0; i < ARRAY_SIZE(verified); i++)
                if (strlen(verified[i]) == n && strncmp(name, verified[i], n) == 0)
                        return;
        add_argument(list, IGNORE_OPTION, name, n);
}

static void ignore_other_entries(const struct data_context *d, struct argument_list *list)
{
        static const char key[] = "\"Path\": \"";
        char line[2 * PG_PATH_SIZE];
        auto_fclose FILE *manifest = file_open_stream(PG_DATA_PATH(d, MANIFEST_FILE));
        auto_closedir DIR *dir = opendir(d->settings.data);

        while (manifest != nullptr && fgets(line, sizeof(line), manifest) != nullptr) {
                const char *name = strstr(line, key);

                if (name != nullptr)
                        ignore_unless_database_entry(list, name + strlen(key),
                                                     strcspn(name + strlen(key), "/\""));
        }
        for (const struct dirent *e; (e = directory_next(dir));)
                ignore_unless_database_entry(list, e->d_name, strlen(e->d_name));
}

/* Starts pg_verifybackup as the job VERIFY_JOB. */
static enum data_step_result start_verification(struct data_context *d)
{
        static const char *const options[] = {"--quiet", "--exit-on-error", "--no-parse-wal"};
        char *environment[] = {"LC_ALL=C", nullptr}; /* The output is parsed. */
        struct argument_list list = {0};

        link_mapped_tablespaces(d);
        add_argument(&list, pg_get_engine(d)->install.bin_dir, "/pg_verifybackup",
                     strlen("/pg_verifybackup"));
        add_argument(&list, d->settings.data, "", 0);
        for (size_t i = 0; i < ARRAY_SIZE(options); i++)
                add_argument(&list, options[i], "", 0);
        ignore_other_entries(d, &list);
        data_set_status(d, "verifying the backup against its manifest");
        enum data_step_result step = data_job_start_step(d, VERIFY_JOB, list.argv, environment);
        for (size_t i = 0; i < list.count; i++)
                free(list.argv[i]);
        return step;
}

/* Returns true if that job has succeeded. Otherwise quotes its error in the status text. Clears the job. */
static bool finish_verification(struct data_context *d)
{
        const char *why =
                d->job.output_tail[0] != '\0' ? d->job.output_tail : "pg_verifybackup was interrupted";
        bool verified = d->job.status == 0;

        if (verified)
                data_log_event(d, "verified the restored backup against its manifest");
        else
                data_set_status(
                        d,
                        "the backup does not match its manifest: %.*s; restore it again. To adopt the data as it is, delete %s/" MANIFEST_FILE,
                        (int)strcspn(why, "\n"), why, d->settings.data);
        data_job_clear(d);
        return verified;
}

/* --- Recovery --- */

static bool data_file_exists(const struct data_context *d, const char *file)
{
        return !pg_is_file_absent(PG_DATA_PATH(d, file));
}

/* Returns the name of the recovery target parameter that is set, or NULL if there is none. */
static const char *find_recovery_target(struct data_context *d)
{
        static const char *const names[] = {"recovery_target", "recovery_target_lsn", "recovery_target_name",
                                            "recovery_target_time", "recovery_target_xid"};
        char value[256];

        for (size_t i = 0; i < ARRAY_SIZE(names); i++)
                if (pg_read_startup_parameter(d, names[i], value, sizeof(value)) && value[0] != '\0')
                        return names[i];
        return nullptr;
}

static bool is_restored_data_usable(struct data_context *d)
{
        if (pg_report_unusable_data_dir(d))
                return false;
        if (!pg_has_data(d) || !data_file_exists(d, "global/pg_control") || !data_file_exists(d, "base"))
                return data_fail(d, "%s contains no complete database; restore the backup into it first",
                                 d->settings.data);
        pg_find_installation(d);
        if (!pg_check_program_version(d))
                return false;
        const char *target = data_file_exists(d, "backup_label") && !data_file_exists(d, RECOVERY_SIGNAL_FILE)
                                     ? find_recovery_target(d)
                                     : nullptr;
        if (target != nullptr)
                data_set_status(
                        d,
                        "%s is set, but %s/" RECOVERY_SIGNAL_FILE
                        " does not exist; create that file to run a point-in-time recovery, or remove the setting",
                        target, d->settings.data);
        return target == nullptr;
}

/* Discards what this node knew about the previous data. Also flags the restored data as existing on no other
 * node, so that haven never deletes it. */
static bool forget_previous_data(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);

        pg->replacing = pg->needs_clone = pg->diverged = pg->redundant = pg->installing_copy =
                pg->verified_before_rewind = false;
        pg->control.valid = pg->rewound = false;
        pg->starts_failed = 0;
        pg->position = pg->position_next = pg->last_position = 0;
        pg_save_engine_state(d);
        int r = pg_create_marker(d, PG_MARKER_UNREPLICATED_DATA);
        if (r == 0)
                r = data_keep_restored(d);
        if (r != 0)
                data_set_status(d, "cannot write to %s or %s: %s", d->settings.data, d->settings.memory,
                                data_error_text(-r));
        return r == 0;
}

/* Returns true unless the data is a copy of a stopped server that has the WAL of its last checkpoint. Such a
 * copy is not recovered, because a recovery empties the UNLOGGED tables. */
static bool needs_recovery(const struct data_context *d)
{
        uint64_t checkpoint;
        uint32_t state;

        return data_file_exists(d, RECOVERY_SIGNAL_FILE) || data_file_exists(d, "backup_label") ||
               pg_read_cluster_state(d, &state, &checkpoint) != 0 || !pg_can_save_diverged_wal(d, checkpoint);
}

static enum data_step_result start_recovery(struct data_context *d)
{
        char config[PG_PATH_SIZE], command[PG_PATH_SIZE];
        /* PostgreSQL requires a restore_command, even if all WAL is in pg_wal. */
        bool lacks_command = pg_read_startup_parameter(d, "restore_command", command, sizeof(command)) &&
                             command[0] == '\0';
        char *argv[] = {PG_PROGRAM_PATH(d, "postgres"), "--single", "-D", d->settings.data, config,
                        "--recovery_target_action=promote",
                        /* With hot standby, max_connections would have to be as high as on the server that
                         * was backed up. */
                        "--hot_standby=off", "--synchronous_standby_names=", "--log_destination=stderr",
                        "--log_min_messages=log", "--lc_messages=C", "template1", nullptr, nullptr};

        if (lacks_command) {
                argv[ARRAY_SIZE(argv) - 2] = argv[ARRAY_SIZE(argv) - 3];
                argv[ARRAY_SIZE(argv) - 3] = "--restore_command=false";
        }
        text_format(config, sizeof(config), "--config_file=%s", pg_get_engine(d)->install.config);
        /* Remove standby.signal, which takes precedence over recovery.signal. A backup of a server under
         * haven always contains that file. */
        (void)unlink(PG_DATA_PATH(d, "standby.signal"));
        recovery_was_requested = data_file_exists(d, RECOVERY_SIGNAL_FILE);
        int r = recovery_was_requested ? 0 : pg_touch_file(PG_DATA_PATH(d, RECOVERY_SIGNAL_FILE));
        if (r == 0)
                r = data_job_start(d, RECOVERY_JOB, argv, pg_build_environment(d, false));
        if (r != 0)
                return data_fail_step(d, "cannot run %s: %s", argv[0], data_error_text(-r));
        data_set_status(d, "starting the recovery");
        return DATA_STEP_PENDING;
}

/* Copies the last message of the given severity in the server's output to `to`, or "" if there is none.
 * Returns `to`. */
static const char *find_last_log_message(const struct data_context *d, const char *severity,
                                         char to[static DATA_TEXT_SIZE])
{
        const char *last = "";

        for (const char *at = d->job.output_tail; (at = strstr(at, severity)) != nullptr;)
                last = at += strlen(severity);
        text_format(to, DATA_TEXT_SIZE, "%.*s", (int)strcspn(last, "\n"), last);
        return to;
}

static bool is_recovery_setting(const char *line)
{
        line += strspn(line, " \t");
        return strncasecmp(line, "recovery_target", strlen("recovery_target")) == 0 ||
               strncasecmp(line, "restore_command", strlen("restore_command")) == 0;
}

/* Comments out the recovery settings in postgresql.auto.conf, because the replicas would inherit them with
 * the data. */
static bool disable_recovery_settings(struct data_context *d)
{
        char path[PG_PATH_SIZE], *old = calloc(1, FILE_SIZE_MAX + 1), *at = old, *line, *text = nullptr;
        size_t size = 0;
        FILE *to = open_memstream(&text, &size);

        if (old == nullptr || to == nullptr)
                abort();
        ssize_t n = file_read(pg_data_path(d, "postgresql.auto.conf", path), old, FILE_SIZE_MAX);
        while (n > 0 && (line = strsep(&at, "\n")) != nullptr)
                fprintf(to, "%s%s%s", is_recovery_setting(line) ? "# " : "", line, at == nullptr ? "" : "\n");
        if (fclose(to) != 0)
                abort();
        int r = n > 0 ? file_replace(path, text, size, 0600) : n == -ENOENT ? 0 : (int)n;
        free(text);
        free(old);
        if (r != 0)
                data_set_status(d, "cannot remove the recovery settings from %s: %s", path,
                                data_error_text(-r));
        return r == 0;
}

static enum data_step_result finish_recovery(struct data_context *d)
{
        char why[DATA_TEXT_SIZE];
        bool complete = d->job.status == 0 && !data_file_exists(d, RECOVERY_SIGNAL_FILE);

        if (!complete && find_last_log_message(d, "FATAL:  ", why)[0] == '\0' &&
            find_last_log_message(d, "PANIC:  ", why)[0] == '\0')
                text_copy(why, sizeof(why), "the server exited without an error message");
        data_job_clear(d);
        pg_get_engine(d)->control.valid = false;
        if (!recovery_was_requested)
                (void)unlink(PG_DATA_PATH(d, RECOVERY_SIGNAL_FILE));
        if (!complete)
                return data_fail_step(
                        d,
                        "the recovery failed: %s; correct the backup or the recovery settings, and run 'haven database adopt' again",
                        why);
        if (!recovery_was_requested)
                return DATA_STEP_DONE;
        if (!disable_recovery_settings(d))
                return DATA_STEP_FAILED;
        data_log_event(
                d,
                "completed the recovery of the restored backup, and disabled restore_command and the recovery target in postgresql.auto.conf");
        return DATA_STEP_DONE;
}

enum data_step_result pg_adopt_restored_data(struct data_context *d)
{
        char message[DATA_TEXT_SIZE];

        if (data_job_is_running(d) && strcmp(d->job.name, RECOVERY_JOB) == 0) {
                if (find_last_log_message(d, "LOG:  ", message)[0] != '\0')
                        data_set_status(d, "recovering: %s", message);
                return DATA_STEP_PENDING;
        }
        if (!pg_clone_cancel(d) || data_job_is_running(d) || !pg_archive_is_idle(d) ||
            pg_get_engine(d)->postmaster.has_orphans)
                return DATA_STEP_PENDING;
        if (data_job_has_exited(d, RECOVERY_JOB))
                return finish_recovery(d);
        if (data_job_has_exited(d, VERIFY_JOB)) {
                if (!finish_verification(d))
                        return DATA_STEP_FAILED;
        } else if (!is_restored_data_usable(d) || !forget_previous_data(d)) {
                return DATA_STEP_FAILED;
        } else if (has_current_manifest(d)) {
                return start_verification(d);
        }
        return needs_recovery(d) ? start_recovery(d) : DATA_STEP_DONE;
}

enum data_step_result pg_adopt_try_start(struct data_context *d)
{
        enum data_step_result step = pg_start_standby(d);

        /* With a recorded WAL position, the state of a stopped server's data is unknown, and the cluster would
         * not choose that data. */
        if (step == DATA_STEP_DONE) {
                pg_get_engine(d)->position = 0;
                pg_save_engine_state(d);
        }
        return step;
}
