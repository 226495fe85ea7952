/* Archives the WAL that a PostgreSQL primary had not archived when it stopped.
 *
 * With archive_mode = on, such segments would never reach the archive. The former primary restarts as a
 * standby, which archives nothing and recycles them, and the next primary considers them archived already.
 * haven-data therefore keeps them in a subdirectory of pg_wal (the "spool"), and runs archive_command for
 * them itself.
 *
 * If the server is promoted again, its own archiver takes over the segments that are still in pg_wal. A
 * rewind or a new copy replaces pg_wal, so the spooled files are moved out of the data directory in the
 * meantime. */
#include "database/postgresql/postgresql_internal.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/text.h"
#include "database/error_text.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Directory in which haven keeps WAL files that are not archived yet. pg_rewind does not copy names that
 * begin with "pgsql_tmp" from its source. */
#define UNARCHIVED_WAL_DIR    "pg_wal/pgsql_tmp.haven-unarchived"
#define EXTERNAL_SPOOL_SUFFIX "haven-unarchived"
#define ARCHIVE_STATUS_DIR    "pg_wal/archive_status"
#define READY_SUFFIX          ".ready"
#define ARCHIVE_RETRY_MS      2000
/* After a promotion, haven waits this long for the former primary to reconnect before it warns of a possible
 * gap in the WAL archive. After a switchover, the former primary reconnects sooner. */
#define FORMER_PRIMARY_GRACE_MS    10000
#define ARCHIVE_COMMAND_TIMEOUT_MS 20000

/* These paths are valid until the end of the enclosing block. */
#define WAL_PATH(d, name)   PATH_FORMAT("%s/pg_wal/%s", (d)->settings.data, name)
#define SPOOL_PATH(d, name) PATH_FORMAT("%s/" UNARCHIVED_WAL_DIR "/%s", (d)->settings.data, name)
#define STATUS_PATH(d, name, suffix)                                                                         \
        PATH_FORMAT("%s/" ARCHIVE_STATUS_DIR "/%s%s", (d)->settings.data, name, suffix)

/* Returns true for a WAL segment, or a .partial, .backup or .history file. Such a name is safe in a shell
 * command. */
static bool is_wal_file(const char *name)
{
        size_t n = strlen(name);

        return n < PG_WAL_NAME_SIZE && strspn(name, "0123456789ABCDEF") >= 8 &&
               strspn(name, "0123456789ABCDEF.abcdefghijklmnopqrstuvwxyz") == n &&
               strcmp(name + n - 4, ".new") != 0;
}

/* Returns the number of WAL files in a directory, and stores the first name after `after` in `ret_name` (""
 * if there is none). */
static unsigned int find_next_wal_file(const char *directory, const char *after,
                                       char ret_name[static PG_WAL_NAME_SIZE])
{
        auto_closedir DIR *dir = opendir(directory);
        unsigned int count = 0;

        ret_name[0] = '\0';
        for (const struct dirent *entry; (entry = directory_next(dir));) {
                if (!is_wal_file(entry->d_name))
                        continue;
                count++;
                if (strcmp(entry->d_name, after) > 0 &&
                    (ret_name[0] == '\0' || strcmp(entry->d_name, ret_name) < 0))
                        text_copy(ret_name, PG_WAL_NAME_SIZE, entry->d_name);
        }
        return count;
}

static bool has_archive_status(const struct data_context *d, const char *name, const char *suffix)
{
        return !pg_is_file_absent(STATUS_PATH(d, name, suffix));
}

static void mark_archived(const struct data_context *d, const char *name)
{
        const char *done = STATUS_PATH(d, name, ".done");

        if (rename(STATUS_PATH(d, name, READY_SUFFIX), done) == 0)
                data_file_sync_parent_or_log(done); /* At worst, the file is archived twice. */
}

/* Saves an unarchived WAL file in UNARCHIVED_WAL_DIR, as a hard link if `by_link` is set and otherwise as a
 * copy. A link is safe only if the server will not recycle the segment, which would overwrite it.
 *
 * Returns 0 or a negative errno. Without `by_link`, returns 1 after it has copied a file; copying is slow, so
 * the caller should continue in a later iteration. */
static int spool_file(const struct data_context *d, const char *name, bool by_link)
{
        const char *from = WAL_PATH(d, name), *to = SPOOL_PATH(d, name);

        if (!pg_is_file_absent(to))
                return 0;
        int r = pg_make_directory(PG_DATA_PATH(d, UNARCHIVED_WAL_DIR));
        if (r != 0)
                return r;
        if (by_link && link(from, to) == 0)
                return 0;
        r = pg_copy_file(from, to);
        return r != 0 ? r : !by_link;
}

/* Saves all unarchived WAL files in UNARCHIVED_WAL_DIR. PostgreSQL does not fsync its .ready files, so after
 * a crash, a complete segment without any status also counts as unarchived. */
static int spool_unarchived_files(const struct data_context *d, bool by_link, bool crashed)
{
        char wal[PG_PATH_SIZE];
        auto_closedir DIR *dir = opendir(pg_data_path(d, "pg_wal", wal));
        int r = 0;

        if (dir == nullptr)
                return -errno;
        for (const struct dirent *entry; r == 0 && (entry = directory_next(dir));) {
                const char *name = entry->d_name;

                if (!is_wal_file(name) || has_archive_status(d, name, ".done"))
                        continue;
                if (has_archive_status(d, name, READY_SUFFIX) ||
                    (crashed && pg_wal_segment_is_complete(wal, name)))
                        r = spool_file(d, name, by_link);
        }
        if (r == 0 && !pg_is_file_absent(pg_data_path(d, UNARCHIVED_WAL_DIR, wal)))
                r = file_sync(wal);
        return r;
}

/* Moves the first WAL file from the directory `from` to `to`. Returns 1 if a file was moved, 0 if there is
 * none, or a negative errno. A file that shares its inode with a segment in pg_wal is copied, because
 * pg_rewind overwrites segments in place. */
static int move_first_wal_file(const char *from, const char *to)
{
        char name[PG_WAL_NAME_SIZE], source[PG_PATH_SIZE], target[PG_PATH_SIZE];
        struct stat st;

        if (find_next_wal_file(from, "", name) == 0)
                return rmdir(from) == 0 || errno == ENOENT || errno == ENOTEMPTY ? 0 : -errno;
        text_format(source, sizeof(source), "%s/%s", from, name);
        text_format(target, sizeof(target), "%s/%s", to, name);
        int r = pg_make_directory(to);
        if (r != 0)
                return r;
        if (stat(source, &st) == 0 && st.st_nlink == 1 && rename(source, target) == 0)
                r = file_sync(to);
        else if ((r = pg_copy_file(source, target)) == 0 && unlink(source) == -1)
                r = -errno;
        return r != 0 ? r : 1;
}

static void report_failure(struct data_context *d, int r)
{
        data_set_status(d, "cannot preserve the WAL files that %s/%s lists as not archived yet: %s",
                        d->settings.data, ARCHIVE_STATUS_DIR, data_error_text(-r));
}

bool pg_archive_spool_unarchived_wal(struct data_context *d, uint32_t state, bool *ret_any)
{
        char name[PG_WAL_NAME_SIZE];
        enum pg_archive_mode mode = pg_get_engine(d)->archive.mode;
        bool crashed = state == PG_STATE_IN_PRODUCTION && pg_is_file_absent(PG_DATA_PATH(d, "backup_label"));
        int r = mode == PG_ARCHIVE_ON ? spool_unarchived_files(d, true, crashed) : 0;

        if (r != 0)
                report_failure(d, r);
        *ret_any = find_next_wal_file(PG_DATA_PATH(d, UNARCHIVED_WAL_DIR), "", name) > 0;
        return r == 0;
}

/* An interrupted archive_command may leave a partial file in the archive, so the command gets time to
 * finish. */
bool pg_archive_is_idle(struct data_context *d)
{
        if (d->side_job.pid != 0 &&
            data_now_ms() > pg_get_engine(d)->archive.started_at + ARCHIVE_COMMAND_TIMEOUT_MS)
                data_side_job_terminate(d);
        return d->side_job.pid == 0;
}

static void handle_archive_command_result(struct data_context *d)
{
        struct pg_archive_state *a = &pg_get_engine(d)->archive;
        const char *path = SPOOL_PATH(d, a->name);

        if (d->side_job.pid != 0 || d->side_job.name == nullptr)
                return;
        if (d->side_job.status == 0) {
                mark_archived(d, a->name);
                if (unlink(path) == 0)
                        data_file_sync_parent_or_log(path); /* At worst, the file is archived twice. */
                a->error[0] = '\0';
        } else {
                text_format(a->error, sizeof(a->error), "archive_command failed for %s%s%.60s", a->name,
                            d->side_job.output_tail[0] == '\0' ? "" : ": ", d->side_job.output_tail);
                a->due = data_now_ms() + ARCHIVE_RETRY_MS;
        }
        d->side_job.name = nullptr;
}

static bool is_on_conflicting_timeline(const struct data_context *d, const char *name)
{
        char timeline[9];

        text_format(timeline, sizeof(timeline), "%08X",
                    (unsigned int)pg_get_engine(d)->archive.conflicting_timeline);
        return pg_get_engine(d)->archive.conflicting_timeline != 0 && strncmp(name, timeline, 8) >= 0;
}

enum data_step_result pg_archive_move_spool_out_of_datadir(struct data_context *d)
{
        char from[PG_PATH_SIZE], to[PG_PATH_SIZE], name[PG_WAL_NAME_SIZE];

        if (!pg_archive_is_idle(d))
                return DATA_STEP_PENDING;
        handle_archive_command_result(d);
        /* The WAL of a server that ran outside haven does not belong in the archive. It is kept with its data
         * directory. */
        if (pg_is_file_absent(pg_data_path(d, ARCHIVE_STATUS_DIR, from)) || pg_has_run_unmanaged(d))
                return DATA_STEP_DONE;
        /* Save any remaining unarchived WAL files in UNARCHIVED_WAL_DIR. Skip this after an interrupted
         * pg_rewind, because the .ready files may then have been copied from the primary. */
        int r = pg_get_engine(d)->archive.mode == PG_ARCHIVE_OFF || pg_get_engine(d)->replacing
                        ? 0
                        : spool_unarchived_files(d, true, false);
        if (r == 0 && find_next_wal_file(pg_data_path(d, UNARCHIVED_WAL_DIR, from), "", name) > 0) {
                /* The primary uses this file's timeline number for different WAL, so neither this file nor
                 * the later ones may be archived. They stay in the old data directory. */
                if (is_on_conflicting_timeline(d, name))
                        return DATA_STEP_DONE;
                mark_archived(d, name); /* Keeps the file from being spooled again. */
        }
        if (r == 0)
                r = move_first_wal_file(from, pg_path_outside_data_dir(d, EXTERNAL_SPOOL_SUFFIX, to));
        if (r < 0)
                report_failure(d, r);
        return r < 0 ? DATA_STEP_FAILED : r > 0 ? DATA_STEP_PENDING : DATA_STEP_DONE;
}

void pg_archive_after_rewind(const struct data_context *d)
{
        auto_closedir DIR *dir = pg_get_engine(d)->archive.mode == PG_ARCHIVE_ALWAYS
                                         ? nullptr
                                         : opendir(PG_DATA_PATH(d, "pg_wal"));

        for (const struct dirent *entry; (entry = directory_next(dir));)
                if (is_wal_file(entry->d_name))
                        mark_archived(d, entry->d_name);
}

/* Passes a spooled file to the server's archiver, which takes any file that has a .ready status. */
static bool queue_for_archiver(const struct data_context *d, const char *name)
{
        const char *to = WAL_PATH(d, name);

        if (link(SPOOL_PATH(d, name), to) == 0) {
                if (directory_sync_parent(to) != 0)
                        return false;
        } else if (errno != EEXIST) {
                return false;
        }
        if (has_archive_status(d, name, READY_SUFFIX))
                return true;
        (void)unlink(STATUS_PATH(d, name, ".done"));
        return pg_touch_file(STATUS_PATH(d, name, READY_SUFFIX)) == 0;
}

/* Nothing is flushed to disk, because that would delay the promotion. A file that reappears in the spool
 * after a crash does no harm. */
void pg_archive_requeue_spooled(const struct data_context *d)
{
        auto_closedir DIR *dir = pg_get_engine(d)->archive.mode == PG_ARCHIVE_OFF
                                         ? nullptr
                                         : opendir(PG_DATA_PATH(d, UNARCHIVED_WAL_DIR));

        for (const struct dirent *entry; (entry = directory_next(dir));) {
                const char *name = entry->d_name;

                if (d->side_job.name != nullptr && strcmp(name, pg_get_engine(d)->archive.name) == 0)
                        /* haven's own archive_command is working on this file, so keep the server's archiver
                         * away from it. The file stays in the spool if the command fails. */
                        mark_archived(d, name);
                else if (is_wal_file(name) && access(STATUS_PATH(d, name, READY_SUFFIX), F_OK) == 0 &&
                         access(WAL_PATH(d, name), F_OK) == 0)
                        (void)unlink(SPOOL_PATH(d, name));
        }
}

/* Handles an unarchived WAL file in UNARCHIVED_WAL_DIR when there is no archive_command that haven could run,
 * for example because the server uses an archive_library. A primary passes the file to its own archiver.
 * Otherwise the operator is asked to archive the file. */
static void handle_missing_archive_command(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);

        if (!pg->state.in_recovery && pg->archive.mode != PG_ARCHIVE_OFF &&
            queue_for_archiver(d, pg->archive.name)) {
                (void)unlink(SPOOL_PATH(d, pg->archive.name));
                pg->archive.due = 0;
                return;
        }
        text_copy(
                pg->archive.error, sizeof(pg->archive.error),
                "PostgreSQL has no active archive_command; copy these WAL files to your archive manually, then delete them");
}

void pg_archive_expand_command(const char *command, const char *name, char *to, size_t size)
{
        size_t n = 0;

        to[0] = '\0';
        for (const char *c = command; *c != '\0'; c++) {
                if (c[0] == '%' && c[1] == 'p')
                        n += text_format(to + n, size - n, "%s/%s", UNARCHIVED_WAL_DIR, name);
                else if (c[0] == '%' && c[1] == 'f')
                        n += text_format(to + n, size - n, "%s", name);
                else if (n + 1 < size)
                        n += (size_t)snprintf(to + n, size - n, "%c", *c);
                if (c[0] == '%' && (c[1] == 'p' || c[1] == 'f' || c[1] == '%'))
                        c++;
        }
}

/* Runs archive_command as the server would: with the shell, in the data directory. */
static void start_archive_command(struct data_context *d)
{
        static char command[8192];
        struct pg_archive_state *a = &pg_get_engine(d)->archive;
        auto_pqclear PGresult *r = pg_select(
                pg_get_engine(d)->conn,
                "select current_setting('archive_command'), current_setting('archive_mode') = 'off' or "
                "coalesce(current_setting('archive_library', true), '') <> ''");
        char *argv[] = {"/bin/sh",        "-c",    "cd \"$0\" && exec /bin/sh -c \"$1\"",
                        d->settings.data, command, nullptr};
        int error = 0;

        pg_archive_expand_command(pg_get_string(r, 0, 0), a->name, command, sizeof(command));
        a->due = data_now_ms() + ARCHIVE_RETRY_MS;
        if (r != nullptr && (command[0] == '\0' || pg_get_bool(r, 0, 1)))
                handle_missing_archive_command(d);
        else if (r != nullptr)
                error = strlen(command) == sizeof(command) - 1
                                ? -E2BIG
                                : data_side_job_start(d, "archive", argv, pg_build_environment(d, false));
        if (error != 0)
                text_format(a->error, sizeof(a->error), "cannot run archive_command: %s", strerror(-error));
        a->started_at = data_now_ms();
        if (d->side_job.pid != 0)
                a->due = 0;
}

/* Archives the next WAL file in UNARCHIVED_WAL_DIR, and updates the warning about unarchived files. A file
 * that fails does not hold up the later ones, because it may already be in the archive, and some archive
 * commands refuse duplicates. */
static void archive_next_spooled_file(struct data_context *d, unsigned int outside, bool may_begin)
{
        struct pg_archive_state *a = &pg_get_engine(d)->archive;
        char path[PG_PATH_SIZE], next[PG_WAL_NAME_SIZE];
        unsigned int count = find_next_wal_file(pg_data_path(d, UNARCHIVED_WAL_DIR, path), a->name, next);

        a->spooled = count + outside > 0;
        if (!a->spooled) {
                if (pg_get_engine(d)->warning[PG_WARN_ARCHIVE][0] != '\0' && rmdir(path) == 0)
                        data_log_event(
                                d,
                                "all WAL files left over from this node's time as the primary have now been archived");
                pg_clear_warning(d, PG_WARN_ARCHIVE);
                a->error[0] = '\0';
                return;
        }
        if (count > 0 && may_begin && d->side_job.pid == 0 && data_now_ms() >= a->due) {
                if (next[0] == '\0')
                        find_next_wal_file(path, "", next);
                text_copy(a->name, sizeof(a->name), next);
                start_archive_command(d);
        }
        if (count == 0)
                pg_path_outside_data_dir(d, EXTERNAL_SPOOL_SUFFIX, path);
        pg_set_warning(d, PG_WARN_ARCHIVE, "WAL files not archived yet: %u (kept in %s)%s%s", count + outside,
                       path, a->error[0] == '\0' ? "" : "; ", a->error);
}

/* Warns if the primary's archiver is failing, because only this node can archive the WAL files that are
 * waiting. */
static void warn_if_archiver_failing(struct data_context *d)
{
        auto_pqclear PGresult *r = pg_select(
                pg_get_engine(d)->conn,
                "select last_failed_wal from pg_stat_archiver where current_setting('archive_mode') <> 'off' "
                "and last_failed_time > coalesce(last_archived_time, '-infinity')");

        if (PQntuples(r) == 1 && has_archive_status(d, pg_get_string(r, 0, 0), READY_SUFFIX))
                pg_set_warning(d, PG_WARN_ARCHIVE, "archiving fails for WAL file %s; see %s for the error",
                               pg_get_string(r, 0, 0), pg_get_engine(d)->install.log);
        else if (r != nullptr)
                pg_clear_warning(d, PG_WARN_ARCHIVE);
}

/* Warns of a possible gap in the archive while the former primary is down. Nothing on this node shows how far
 * that node had archived. */
static void warn_about_archive_gap(struct data_context *d)
{
        struct pg_archive_state *a = &pg_get_engine(d)->archive;

        if (d->observed.answers & a->former_primary || a->mode != PG_ARCHIVE_ON)
                a->former_primary = 0;
        if (a->former_primary == 0 || pg_get_engine(d)->state.in_recovery)
                pg_clear_warning(d, PG_WARN_ARCHIVE_GAP);
        else if (data_now_ms() > a->gap_warning_due)
                pg_set_warning(
                        d, PG_WARN_ARCHIVE_GAP,
                        "the WAL archive might have a gap until the former primary %s returns; if that node does not return, take a new base backup",
                        d->settings.node[__builtin_ctzll(a->former_primary)].name);
}

void pg_archive_maintain(struct data_context *d, bool thorough)
{
        struct pg_engine *pg = pg_get_engine(d);
        char outside[PG_PATH_SIZE], name[PG_WAL_NAME_SIZE];
        bool leaving = pg->needs_clone || pg->diverged || pg->installing_copy;

        if (pg->state.streaming && data_should_replicate_from_peer(d))
                pg->archive.former_primary = UINT64_C(1) << d->desired.owner;
        if (pg->state.in_recovery)
                pg->archive.gap_warning_due = data_now_ms() + FORMER_PRIMARY_GRACE_MS;
        warn_about_archive_gap(d);
        handle_archive_command_result(d);
        pg_path_outside_data_dir(d, EXTERNAL_SPOOL_SUFFIX, outside);
        if (!leaving && !pg_is_file_absent(outside))
                (void)move_first_wal_file(outside, PG_DATA_PATH(d, UNARCHIVED_WAL_DIR));
        if (!pg->state.in_recovery) {
                if (pg->archive.spooled ||
                    find_next_wal_file(PG_DATA_PATH(d, UNARCHIVED_WAL_DIR), "", name) > 0)
                        archive_next_spooled_file(d, 0, true);
                else if (thorough)
                        warn_if_archiver_failing(d);
                return;
        }
        if (d->promoting)
                return;
        /* Spool unarchived files while the standby runs, too. After one of its processes has crashed, a
         * primary restarts as a standby by itself, so haven had no chance to spool them before the start. */
        if (pg->archive.mode == PG_ARCHIVE_ON && (thorough || pg->archive.copying))
                pg->archive.copying = spool_unarchived_files(d, false, false) > 0;
        /* A former primary must not archive until its history has been compared with the new primary's (which
         * removes PG_MARKER_PROMOTED). Its WAL files could have the same names as the new primary's, but
         * different contents. */
        archive_next_spooled_file(d, find_next_wal_file(outside, "", name),
                                  d->desired.goal == DATA_GOAL_REPLICA && !leaving &&
                                          !pg_has_run_unmanaged(d) && !pg_has_marker(d, PG_MARKER_PROMOTED));
}
