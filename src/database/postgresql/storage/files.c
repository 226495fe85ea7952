/* Durable file operations in and next to the PostgreSQL data directory. Functions that return int return 0 or
 * a negative errno. */
#include "database/postgresql/postgresql_internal.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

/* Offsets in global/pg_control. They are the same in all supported versions. */
#define CONTROL_STATE_OFFSET      16
#define CONTROL_CHECKPOINT_OFFSET 32

char *pg_data_path(const struct data_context *d, const char *file, char to[static PG_PATH_SIZE])
{
        text_format(to, PG_PATH_SIZE, "%s/%s", d->settings.data, file);
        return to;
}

static char *sibling_path(const struct data_context *d, const char *suffix, char to[static PG_PATH_SIZE])
{
        text_copy(to, DATA_PATH_SIZE, d->settings.data);
        size_t n = strlen(to);
        while (n > 1 && to[n - 1] == '/')
                n--;
        text_format(to + n, PG_PATH_SIZE - n, ".%s", suffix);
        return to;
}

char *pg_path_outside_data_dir(const struct data_context *d, const char *suffix, char to[static PG_PATH_SIZE])
{
        char parent[PG_PATH_SIZE];

        text_copy(parent, sizeof(parent), sibling_path(d, suffix, to));
        strrchr(parent, '/')[1] = '\0';
        if (access(to, F_OK) == -1 && access(parent, W_OK | X_OK) == -1)
                data_state_path(&d->settings, suffix, to, PG_PATH_SIZE);
        return to;
}

bool pg_is_file_absent(const char *path)
{
        return access(path, F_OK) == -1 && errno == ENOENT;
}

int pg_touch_file(const char *path)
{
        auto_close int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

        return fd == -1 || fsync(fd) == -1 ? -errno : directory_sync_parent(path);
}

int pg_make_directory(const char *path)
{
        if (mkdir(path, 0700) == -1)
                return errno == EEXIST ? 0 : -errno;
        return directory_sync_parent(path);
}

int pg_copy_file(const char *from, const char *to)
{
        char partial[PG_PATH_SIZE + 8];
        ssize_t n = -1;
        auto_close int in = open(from, O_RDONLY | O_CLOEXEC);

        if (in == -1)
                return -errno;
        text_format(partial, sizeof(partial), "%s.new", to);
        int out = open(partial, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
        while (out != -1 && (n = sendfile(out, in, nullptr, 1 << 24)) > 0)
                ;
        int r = n == -1 || fsync(out) == -1 || rename(partial, to) == -1 ? -errno : 0;
        cleanup_close(&out);
        if (r != 0)
                (void)unlink(partial);
        return r != 0 ? r : directory_sync_parent(to);
}

int pg_read_cluster_state(const struct data_context *d, uint32_t *ret_state, uint64_t *ret_checkpoint)
{
        char head[CONTROL_CHECKPOINT_OFFSET + sizeof(*ret_checkpoint)];
        auto_close int fd = open(PG_DATA_PATH(d, "global/pg_control"), O_RDONLY | O_CLOEXEC);

        if (fd == -1)
                return -errno;
        if (pread(fd, head, sizeof(head), 0) != sizeof(head))
                return -EIO;
        memcpy(ret_state, head + CONTROL_STATE_OFFSET, sizeof(*ret_state));
        memcpy(ret_checkpoint, head + CONTROL_CHECKPOINT_OFFSET, sizeof(*ret_checkpoint));
        return 0;
}
