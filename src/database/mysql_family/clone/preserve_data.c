/* Preserves MariaDB data that may exist on no other node.
 *
 * A full copy moves the previous data to DATA/.haven/before. The next copy deletes that directory only if it
 * contains the file haven.redundant, which records that the primary had all of its transactions. That record
 * expires when an operator chooses other data (keep_data.h). Otherwise the directory is renamed and left to
 * the operator. */
#include "database/mysql_family/directory.h"
#include "database/mysql_family/family.h"
#include "database/mysql_family/replication/binlog.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/path.h"
#include "base/text.h"
#include "database/error_text.h"
#include "database/keep_data.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define OLD_DATA_REDUNDANT_FILE "before/haven.redundant"
/* Name of the symbolic link in a preserved data directory that points to its binary logs, if those were
 * stored outside the data directory. */
#define BINLOG_LINK_NAME "haven.binlog"

const char *maria_make_unique_path(const char *prefix, char path[static MARIA_PATH_SIZE])
{
        char date[32];
        time_t now = time(nullptr);
        struct stat st;
        struct tm utc;

        strftime(date, sizeof(date), "%Y%m%d-%H%M%S", gmtime_r(&now, &utc));
        text_format(path, MARIA_PATH_SIZE, "%s-%s", prefix, date);
        for (unsigned n = 2; lstat(path, &st) == 0; n++)
                text_format(path, MARIA_PATH_SIZE, "%s-%s-%u", prefix, date, n);
        return path;
}

static int find_divergence(struct data_context *d, char path[static BINLOG_PATH_SIZE],
                           struct binlog_divergence *ret_surplus)
{
        const struct maria_engine *m = maria_get_engine(d);
        int r = binlog_find_newest(m->config.log_index, m->config.log_bin, path);

        return r != 0 ? r : binlog_find_divergence(path, m->primary.history, ret_surplus);
}

bool maria_preserve_diverged_binlog(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        struct binlog_divergence surplus = {0};
        char log[BINLOG_PATH_SIZE], path[MARIA_PATH_SIZE];

        if (m->divergence_saved)
                return true;
        int r = find_divergence(d, log, &surplus);
        if (r == -ENOENT || (r == 0 && surplus.first_offset == 0 && !surplus.in_earlier_files))
                return true;
        /* Let crash recovery roll nothing back if the whole data directory will be preserved, as it is when
         * the primary also lacks transactions in earlier log files. */
        if (r == 0 && (surplus.in_earlier_files || (data_must_be_kept(d) && !d->desired.stale))) {
                m->keep_unacked = true;
                return true;
        }
        bool parsed = r == 0;
        if (!parsed) /* Save the whole file if it cannot be parsed, for example because it is encrypted. */
                surplus = (struct binlog_divergence){0};
        r = binlog_save_diverged_events(
                log, &surplus,
                maria_make_unique_path(MARIA_PRIVATE_PATH(&d->settings, "unreplicated"), path));
        if (r == 0)
                r = file_sync(MARIA_PRIVATE_PATH(&d->settings, ""));
        if (r != 0)
                return data_fail(d, "cannot save the end of the binary log to %s before crash recovery: %s",
                                 path, data_error_text(-r));
        m->divergence_saved = true;
        data_log_event(
                d,
                "the binary log %s transactions that %s does not have; they are saved in %s (read that file with mariadb-binlog)",
                parsed ? "ends with" : "might end with", data_primary_name(d), path);
        return true;
}

bool maria_data_is_redundant(struct data_context *d)
{
        const struct maria_engine *m = maria_get_engine(d);
        struct binlog_divergence surplus = {0};
        char log[BINLOG_PATH_SIZE];

        /* If the primary has recovered from a crash, its tables may be damaged while those on this node are
         * intact. The data is then not redundant. */
        if (data_must_be_kept(d) || !maria_data_belongs_to_group(&d->settings) || m->recovery_id_differs ||
            m->tables_differ || find_divergence(d, log, &surplus) != 0 || surplus.in_earlier_files)
                return false;
        return !surplus.changes_data || (m->divergence_saved && maria_has_crashed_tables(&d->settings) &&
                                         data_file_error() == nullptr);
}

static void format_redundancy_record(struct epoch choice, char to[static DATA_TEXT_SIZE])
{
        char number[DATA_EPOCH_TEXT_SIZE];
        size_t n = text_format(
                to, DATA_TEXT_SIZE,
                "The primary had all transactions in this directory. The next full copy deletes it.\n");

        if (!epoch_is_none(choice))
                text_format(to + n, DATA_TEXT_SIZE - n, "choice %s\n", data_epoch_format(choice, number));
}

void maria_mark_old_data_redundant(const struct data_settings *s)
{
        char text[DATA_TEXT_SIZE];
        struct data_persistent_state state;

        /* The record is valid for the choice from which the new data derives. */
        (void)data_state_load(s, &state);
        format_redundancy_record(state.choice, text);
        /* Ignore errors: without the marker file, the old data is kept instead of deleted. */
        (void)file_replace(MARIA_PRIVATE_PATH(s, OLD_DATA_REDUNDANT_FILE), text, strlen(text), 0600);
}

static bool is_old_data_redundant(const struct data_context *d)
{
        char valid[DATA_TEXT_SIZE];

        format_redundancy_record(d->desired.choice, valid);
        return file_has_content(MARIA_PRIVATE_PATH(&d->settings, OLD_DATA_REDUNDANT_FILE), valid,
                                strlen(valid));
}

static void remove_old_external_binlogs(const struct data_settings *s)
{
        char target[MARIA_PATH_SIZE] = "";

        if (readlink(MARIA_PRIVATE_PATH(s, "before/" BINLOG_LINK_NAME), target, sizeof(target) - 1) > 0 &&
            maria_dir_clear(target) == 0)
                rmdir(target);
}

bool maria_preserve_old_data(struct data_context *d)
{
        const char *before = MARIA_PRIVATE_PATH(&d->settings, "before");
        char path[MARIA_PATH_SIZE];

        if (is_old_data_redundant(d)) {
                remove_old_external_binlogs(&d->settings);
                return true;
        }
        (void)unlink(MARIA_PRIVATE_PATH(&d->settings, OLD_DATA_REDUNDANT_FILE));
        if (rmdir(before) == 0 || errno == ENOENT)
                return true;
        if (rename(before, maria_make_unique_path(MARIA_PRIVATE_PATH(&d->settings, "kept"), path)) == -1)
                return data_fail(d, "cannot rename %s to %s: %s", before, path, data_error_text(errno));
        data_file_sync_parent_or_log(path); /* At worst, the directory is renamed again. */
        data_log_event(
                d,
                "renamed %s to %s, because it might contain data that no other node has; delete the renamed directory when you no longer need that data",
                before, path);
        return true;
}

/* Returns true for "NAME.000001", with any further extension, and for "NAME.state". */
static bool is_file_of_log(const char *file, const char *name)
{
        size_t n = strlen(name);

        return strncmp(file, name, n) == 0 && file[n] == '.' &&
               (isdigit((unsigned char)file[n + 1]) || strcmp(file + n, ".state") == 0);
}

bool maria_is_relay_file(const char *file)
{
        return is_file_of_log(file, MARIA_RELAY_LOG_NAME);
}

/* Creates the directory for the preserved binary logs, and a symbolic link to it in `preserved`. The link is
 * created first, so that a retry after an interruption finds and uses the same directory. */
static int make_preserved_binlog_directory(const char *base, const char *preserved,
                                           char target[static MARIA_PATH_SIZE])
{
        const char *link = PATH_FORMAT("%s/" BINLOG_LINK_NAME, preserved),
                   *prefix = PATH_FORMAT("%s.haven", base);

        ssize_t n = readlink(link, target, MARIA_PATH_SIZE - 1);
        if (n > 0)
                target[n] = '\0';
        else if (symlink(maria_make_unique_path(prefix, target), link) == -1)
                return -errno;
        return directory_create(target, 0700) != 0 ? -errno : file_sync(preserved);
}

int maria_preserve_external_logs(const struct maria_config *c, const char *preserved)
{
        char directory[DATA_PATH_SIZE], target[MARIA_PATH_SIZE] = "";
        const char *name = maria_split_path(c->log_bin, directory, sizeof(directory));
        auto_closedir DIR *dir = opendir(directory);
        int r = 0;

        if (dir == nullptr && errno != ENOENT)
                return -errno;
        for (const struct dirent *e; dir != nullptr && r == 0 && (e = directory_next(dir));) {
                if (!is_file_of_log(e->d_name, name))
                        continue;
                if (target[0] == '\0')
                        r = make_preserved_binlog_directory(c->log_bin, preserved, target);
                if (r == 0 &&
                    renameat(dirfd(dir), e->d_name, AT_FDCWD, PATH_FORMAT("%s/%s", target, e->d_name)) == -1)
                        r = -errno;
        }
        if (r == 0 && target[0] != '\0' && (r = file_sync(target)) == 0)
                r = file_sync(directory);
        if (r != 0)
                return r;
        /* Delete the index, because all files that it lists have been moved. */
        if (unlink(c->log_index) == -1)
                return errno == ENOENT ? 0 : -errno;
        maria_split_path(c->log_index, directory, sizeof(directory));
        return file_sync(directory);
}

bool maria_preserve_relay_log(struct data_context *d)
{
        char preserved[MARIA_PATH_SIZE];
        auto_closedir DIR *dir = opendir(d->settings.data);
        int r = dir == nullptr ? -errno : 0;

        maria_make_unique_path(MARIA_PRIVATE_PATH(&d->settings, "relay-log"), preserved);
        for (const struct dirent *e; dir != nullptr && r == 0 && (e = directory_next(dir));) {
                const char *path = PATH_FORMAT("%s/%s", preserved, e->d_name);

                if (maria_is_relay_file(e->d_name) && (directory_create(preserved, 0700) != 0 ||
                                                       renameat(dirfd(dir), e->d_name, AT_FDCWD, path) == -1))
                        r = -errno;
        }
        if (r != 0)
                data_set_status(d, "cannot move the relay log to %s: %s", preserved, data_error_text(-r));
        else if (file_sync(preserved) == 0)
                data_log_event(d, "the relay log that could not be applied is saved in %s", preserved);
        return r == 0;
}
