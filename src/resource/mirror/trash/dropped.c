/* Writes, reads and expires the records of the deleted files that the trash has dropped. */
#include "resource/mirror/trash/dropped.h"

#include "base/text.h"
#include "resource/mirror/request/format.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NS_PER_SECOND     1000000000LL
#define PREFIX            "dropped-"
#define INCOMPLETE_SUFFIX ".incomplete"
#define LOG_NAME_SIZE     48
#define LOG_BYTES_MAX     (64 << 20) /* for all minutes together */

static _Atomic uint64_t dropped_count;

static int is_log(const struct dirent *e)
{
        return strncmp(e->d_name, PREFIX, strlen(PREFIX)) == 0;
}

static int64_t minute_end_ns(const char *log)
{
        char generation[TRASH_GENERATION_SIZE];

        text_copy(generation, sizeof(generation), log + strlen(PREFIX));
        return (trash_parse_generation_time(generation) + 60) * NS_PER_SECOND;
}

/* Replaces the log by an empty file, which fits on a full disk. */
static void mark_incomplete(int trash, const char *log)
{
        char name[LOG_NAME_SIZE];

        text_format(name, sizeof(name), "%s" INCOMPLETE_SUFFIX, log);
        (void)unlinkat(trash, log, 0);
        (void)mknodat(trash, name, S_IFREG | 0600, 0);
}

void trash_dropped_add(int trash, const char *path, int64_t deleted_ns, int64_t mtime)
{
        char log[LOG_NAME_SIZE] = PREFIX, record[ITEM_PATH_SIZE + 48];
        size_t n = 1 + text_format(record, sizeof(record), "%lld %lld %s", (long long)deleted_ns,
                                   (long long)mtime, path);

        dropped_count++;
        trash_format_generation(deleted_ns / NS_PER_SECOND, 0, log + strlen(PREFIX));
        int fd = openat(trash, log, O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
        if (fd == -1 || write(fd, record, n) != (ssize_t)n)
                mark_incomplete(trash, log);
        if (fd != -1)
                close(fd);
}

uint64_t trash_dropped_take_count(void)
{
        return atomic_exchange(&dropped_count, 0);
}

void trash_dropped_expire(int trash, int64_t until_ns)
{
        struct dirent **names = NULL;
        int64_t bytes = 0;
        struct stat st;

        for (int i = scandirat(trash, ".", &names, is_log, alphasort); i-- > 0; free(names[i])) {
                const char *log = names[i]->d_name;

                if (minute_end_ns(log) <= until_ns)
                        (void)unlinkat(trash, log, 0);
                else if (fstatat(trash, log, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_size > 0 &&
                         (bytes += st.st_size) > LOG_BYTES_MAX)
                        mark_incomplete(trash, log);
        }
        free(names);
}

static int read_log(int trash, const char *log, const char *top, trash_entry_fn *on_entry, void *user)
{
        int fd = openat(trash, log, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
        FILE *f = fd == -1 ? NULL : fdopen(fd, "r");
        int error = f || errno == ENOENT ? 0 : -errno;
        char *record = NULL, *end;
        size_t size = 0;
        bool more = f != NULL;

        while (more && getdelim(&record, &size, '\0', f) > 0) {
                struct trash_entry e = {.deleted_ns = strtoll(record, &end, 10)};

                e.mtime = strtoll(end, &end, 10);
                e.path = end + (*end == ' ');
                more = !e.path[0] || !request_path_is_below(e.path, top) || on_entry(user, &e);
        }
        free(record);
        if (f && ferror(f))
                error = -EIO;
        if (f)
                fclose(f);
        else if (fd != -1)
                close(fd);
        return error;
}

int trash_dropped_walk(int trash, const char *top, trash_entry_fn *on_entry, void *user)
{
        struct dirent **names = NULL;
        int count = scandirat(trash, ".", &names, is_log, alphasort), error = count == -1 ? -errno : 0;

        for (int i = 0; i < count; free(names[i++])) {
                const char *log = names[i]->d_name;

                if (strstr(log, INCOMPLETE_SUFFIX))
                        (void)on_entry(user,
                                       &(struct trash_entry){.path = "", .deleted_ns = minute_end_ns(log)});
                else if (!error)
                        error = read_log(trash, log, top, on_entry, user);
        }
        free(names);
        return error;
}
