/* Implements `haven database adopt` for PostgreSQL: prepares a restored data directory to become the
 * primary's.
 *
 * haven starts every server as a standby, which would replay past a recovery target. If the restore has
 * requested recovery with recovery.signal, that recovery therefore runs first, in single-user mode, where no
 * client can connect. */
#include "resource/database/postgresql/operations.h"
#include "resource/database/postgresql/postgresql_internal.h"

#include "base/file.h"
#include "base/text.h"
#include "resource/database/error_text.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define JOB      "recover"
#define SIGNAL   "recovery.signal"
#define FILE_MAX (1024 * 1024)

static bool exists(const struct data *d, const char *file)
{
        char path[PG_PATH];

        return !pg_is_absent(pg_path(d, file, path));
}

/* Returns the name of the recovery target parameter that is set, or NULL if there is none. */
static const char *find_target(struct data *d)
{
        static const char *const names[] = {"recovery_target", "recovery_target_lsn", "recovery_target_name",
                                            "recovery_target_time", "recovery_target_xid"};
        char value[256];

        for (size_t i = 0; i < COUNT(names); i++)
                if (pg_setting_read(d, names[i], value, sizeof(value)) && value[0] != '\0')
                        return names[i];
        return NULL;
}

static bool is_usable(struct data *d)
{
        if (pg_data_refuses(d))
                return false;
        if (!pg_has_data(d) || !exists(d, "global/pg_control") || !exists(d, "base")) {
                data_text(d, "%s contains no complete database; restore the backup into it first",
                          d->settings.data);
                return false;
        }
        pg_place_find(d);
        if (!pg_programs_fit(d))
                return false;
        const char *target = exists(d, "backup_label") && !exists(d, SIGNAL) ? find_target(d) : NULL;
        if (target != NULL)
                data_text(
                        d,
                        "%s is set, but %s/" SIGNAL
                        " does not exist; create that file to run a point-in-time recovery, or remove the setting",
                        target, d->settings.data);
        return target == NULL;
}

/* Discards what this node knew about the previous data. Also flags the restored data as existing on no other
 * node, so that haven never deletes it. */
static bool forget_previous_data(struct data *d)
{
        struct pg *pg = pg_of(d);

        pg->replacing = pg->needs_clone = pg->diverged = pg->worthless = pg->swapping = pg->was_marked =
                false;
        pg->control.known = false;
        pg->position = pg->position_next = pg->last_position = 0;
        pg_note_write(d);
        int r = pg_mark(d, PG_MARK_UNIQUE);
        if (r == 0)
                r = data_copy_void(d);
        if (r != 0)
                data_text(d, "cannot write to %s or %s: %s", d->settings.data, d->settings.memory,
                          data_error_text(-r));
        return r == 0;
}

static enum data_step start_recovery(struct data *d)
{
        char program[PG_PATH], config[PG_PATH], path[PG_PATH];
        char *argv[] = {program, (char[]){"--single"}, (char[]){"-D"}, d->settings.data, config,
                        (char[]){"--recovery_target_action=promote"},
                        /* With hot standby, max_connections would have to be as high as on the server that
                         * was backed up. */
                        (char[]){"--hot_standby=off"}, (char[]){"--synchronous_standby_names="},
                        (char[]){"--log_destination=stderr"}, (char[]){"--log_min_messages=log"},
                        (char[]){"--lc_messages=C"}, (char[]){"template1"}, NULL};

        text_format(program, sizeof(program), "%s/postgres", pg_of(d)->place.programs);
        text_format(config, sizeof(config), "--config_file=%s", pg_of(d)->place.config);
        /* Remove standby.signal, which takes precedence over recovery.signal. A backup of a server under
         * haven always contains that file. */
        (void)unlink(pg_path(d, "standby.signal", path));
        int r = data_job_start(d, JOB, argv, NULL);
        if (r != 0) {
                data_text(d, "cannot run %s: %s", program, data_error_text(-r));
                return DATA_FAILED;
        }
        data_text(d, "starting the recovery");
        return DATA_AGAIN;
}

/* Copies the last message of the given severity in the server's output to `to`, or "" if there is none.
 * Returns `to`. */
static const char *last_message(const struct data *d, const char *severity, char to[static DATA_TEXT])
{
        const char *last = "";

        for (const char *at = d->job.said; (at = strstr(at, severity)) != NULL;)
                last = at += strlen(severity);
        text_format(to, DATA_TEXT, "%.*s", (int)strcspn(last, "\n"), last);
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
static bool disable_recovery_settings(struct data *d)
{
        char path[PG_PATH], *old = calloc(1, FILE_MAX + 1), *at = old, *line, *text = NULL;
        size_t size = 0;
        FILE *to = open_memstream(&text, &size);

        if (old == NULL || to == NULL)
                abort();
        ssize_t n = file_read(pg_path(d, "postgresql.auto.conf", path), old, FILE_MAX);
        while (n > 0 && (line = strsep(&at, "\n")) != NULL)
                fprintf(to, "%s%s%s", is_recovery_setting(line) ? "# " : "", line, at == NULL ? "" : "\n");
        if (fclose(to) != 0)
                abort();
        int r = n > 0 ? file_replace(path, text, size, 0600) : n == -ENOENT ? 0 : (int)n;
        free(text);
        free(old);
        if (r != 0)
                data_text(d, "cannot remove the recovery settings from %s: %s", path, data_error_text(-r));
        return r == 0;
}

static enum data_step end_recovery(struct data *d)
{
        char why[DATA_TEXT];
        bool complete = d->job.status == 0 && !exists(d, SIGNAL);

        if (!complete && last_message(d, "FATAL:  ", why)[0] == '\0' &&
            last_message(d, "PANIC:  ", why)[0] == '\0')
                text_copy(why, sizeof(why), "the server exited without an error message");
        data_job_clear(d);
        if (!complete) {
                data_text(
                        d,
                        "the recovery failed: %s; correct the backup or the recovery settings, and run 'haven database adopt' again",
                        why);
                return DATA_FAILED;
        }
        if (!disable_recovery_settings(d))
                return DATA_FAILED;
        pg_of(d)->control.known = false;
        data_event(
                d,
                "completed the recovery of the restored backup, and disabled restore_command and the recovery target in postgresql.auto.conf");
        return DATA_DONE;
}

enum data_step pg_adopt(struct data *d)
{
        char message[DATA_TEXT];

        if (data_job_runs(d) && strcmp(d->job.name, JOB) == 0) {
                if (last_message(d, "LOG:  ", message)[0] != '\0')
                        data_text(d, "recovering: %s", message);
                return DATA_AGAIN;
        }
        if (!pg_clone_end(d) || data_job_runs(d) || !pg_archive_is_idle(d) || pg_of(d)->running.leftovers)
                return DATA_AGAIN;
        if (data_job_ended(d, JOB))
                return end_recovery(d);
        if (!is_usable(d) || !forget_previous_data(d))
                return DATA_FAILED;
        return exists(d, SIGNAL) ? start_recovery(d) : DATA_DONE;
}
