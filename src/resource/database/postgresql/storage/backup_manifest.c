/* Runs pg_verifybackup on the database files of a restored backup (backup_manifest.h).
 *
 * Configuration files, logs and haven's own files are left out, because a restore may change them. So is the
 * WAL, which may come from an archive; the recovery that follows the verification reads it. */
#include "resource/database/postgresql/storage/backup_manifest.h"
#include "resource/database/postgresql/postgresql_internal.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MANIFEST_FILE       "backup_manifest"
#define MANIFEST_TAIL_BYTES 8192 /* The WAL ranges are at the end of the manifest. */
#define ARGUMENTS_MAX       512
#define IGNORE_OPTION       "--ignore="

/* Returns the WAL position that follows the last occurrence of `key`, or 0. */
static uint64_t parse_last_lsn(const char *text, const char *key)
{
        unsigned int high, low;
        uint64_t lsn = 0;

        for (const char *at = text; (at = strstr(at, key)) != NULL;)
                if (sscanf(at += strlen(key), "%X/%X", &high, &low) == 2)
                        lsn = (uint64_t)high << 32 | low;
        return lsn;
}

/* Returns the position at which the backup with the label file `name` began, or 0. */
static uint64_t read_label_start(const struct data_context *d, const char *name)
{
        char path[PG_PATH_SIZE], text[4096] = "";

        (void)file_read(pg_data_path(d, name, path), text, sizeof(text) - 1);
        return parse_last_lsn(text, "START WAL LOCATION: ");
}

bool pg_manifest_is_current(const struct data_context *d)
{
        char path[PG_PATH_SIZE], tail[MANIFEST_TAIL_BYTES + 1] = "";
        int fd = open(pg_data_path(d, MANIFEST_FILE, path), O_RDONLY | O_CLOEXEC);
        uint64_t checkpoint = 0, label = read_label_start(d, "backup_label");
        uint32_t state;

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

        while (map != NULL && fgets(line, sizeof(line), map) != NULL) {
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
        char path[PG_PATH_SIZE], line[2 * PG_PATH_SIZE];
        auto_fclose FILE *manifest = file_open_stream(pg_data_path(d, MANIFEST_FILE, path));
        auto_closedir DIR *dir = opendir(d->settings.data);

        while (manifest != NULL && fgets(line, sizeof(line), manifest) != NULL) {
                const char *name = strstr(line, key);

                if (name != NULL)
                        ignore_unless_database_entry(list, name + strlen(key),
                                                     strcspn(name + strlen(key), "/\""));
        }
        for (const struct dirent *e; (e = directory_next(dir));)
                ignore_unless_database_entry(list, e->d_name, strlen(e->d_name));
}

enum data_step_result pg_manifest_start_verification(struct data_context *d)
{
        static const char *const options[] = {"--quiet", "--exit-on-error", "--no-parse-wal"};
        char *environment[] = {(char[]){"LC_ALL=C"}, NULL}; /* The output is parsed. */
        struct argument_list list = {0};

        link_mapped_tablespaces(d);
        add_argument(&list, pg_get_engine(d)->install.bin_dir, "/pg_verifybackup",
                     strlen("/pg_verifybackup"));
        add_argument(&list, d->settings.data, "", 0);
        for (size_t i = 0; i < ARRAY_SIZE(options); i++)
                add_argument(&list, options[i], "", 0);
        ignore_other_entries(d, &list);
        data_set_status(d, "verifying the backup against its manifest");
        enum data_step_result step = data_job_start_step(d, PG_VERIFY_JOB, list.argv, environment);
        for (size_t i = 0; i < list.count; i++)
                free(list.argv[i]);
        return step;
}

bool pg_manifest_finish_verification(struct data_context *d)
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
