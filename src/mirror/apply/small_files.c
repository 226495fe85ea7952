/* Creates the small files on a replica whose content the primary sends together with the change. A helper
 * thread writes the files and starts their writeback, while the replica's thread receives further entries and
 * puts finished files into the tree. If the replica's thread would have to wait for a file, it creates
 * another one in the meantime.
 *
 * The files are unnamed (O_TMPFILE) until they are put into the tree, because a name in the work area would
 * cost as much as the file itself. */
#include "mirror/apply/apply.h"

#include "base/io.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define OPEN_FILES_MAX   128 /* maximum number of files that are created but not yet in the tree */
#define HELPER_MIN_FILES 8   /* number of files that justifies a helper thread */

static int write_file(int fd, const struct small_file *f)
{
        int error = fd < 0 ? fd : io_pwrite_all(fd, f->bytes, f->item.size, 0);

        if (!error && f->unnamed)
                (void)sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE);
        return error ? error : apply_file_attributes(fd, &f->item);
}

int small_files_stage(const struct applier *c, const struct small_file *f, uint64_t number)
{
        auto_close int fd = apply_create_staged_file(c, number);
        int error = write_file(fd, f);

        if (error)
                apply_remove_staged_file(c, number);
        return error;
}

/* Creates one file. The caller holds the lock, which is released during the I/O. */
static void create_file(struct small_files *s, struct small_file *f)
{
        f->started = true;
        s->open_count++;
        pthread_mutex_unlock(&s->lock);
        auto_close int fd = openat(s->applier->tree->work_fd[WORK_DIR_STAGING], ".",
                                   O_RDWR | O_TMPFILE | O_CLOEXEC, 0600);
        int error = fd == -1 ? -errno : write_file(fd, f);
        pthread_mutex_lock(&s->lock);
        f->fd = error ? error : take_fd(&fd);
        f->created = true;
        pthread_cond_broadcast(&s->cond);
}

/* Creates the next file. The caller holds the lock. Returns false if no file can be started now. */
static bool create_next_file(struct small_files *s)
{
        while (s->next < s->count && (s->file[s->next].started || !s->file[s->next].unnamed))
                s->next++;
        if (s->next == s->count || s->open_count >= OPEN_FILES_MAX || s->stopping)
                return false;
        create_file(s, &s->file[s->next]);
        return true;
}

static void *run_helper_thread(void *user)
{
        struct small_files *s = user;

        pthread_mutex_lock(&s->lock);
        while (!s->stopping)
                if (!create_next_file(s))
                        pthread_cond_wait(&s->cond, &s->lock);
        pthread_mutex_unlock(&s->lock);
        return nullptr;
}

void small_files_begin(struct small_files *s, const struct applier *c)
{
        s->applier = c;
        s->count = s->next = s->open_count = s->bytes = 0;
        s->helper_running = s->stopping = false;
        pthread_mutex_init(&s->lock, nullptr);
        pthread_cond_init(&s->cond, nullptr);
}

void small_files_add(struct small_files *s, const struct queued_change *w, struct reader *content)
{
        const struct applier *c = s->applier;
        size_t size = reader_remaining(content);
        const void *bytes = reader_get_bytes(content, size);
        /* The names of a hard-linked file must share one file. If the file system does not order its writes
 * (fs/tree.h), one sync for the whole batch is cheaper than one per file. */
        struct small_file f = {.version = w->stamp.version,
                               .unnamed = c->tree->has_ordered_writes && !w->item.hard_link_id,
                               .fd = -1};

        if (w->item.type != ITEM_FILE || size == 0 || size != w->item.size || s->count == SMALL_FILES_MAX ||
            s->bytes + size > SMALL_FILES_BYTES_MAX ||
            (s->count > 0 && s->file[s->count - 1].version >= f.version))
                return;
        hash_begin(c->hash);
        hash_add(c->hash, bytes, size);
        f.bytes = apply_hash_matches(c, &w->item) ? malloc(size) : nullptr;
        if (!f.bytes || item_copy(&w->item, &f.item) < 0) {
                free(f.bytes);
                return;
        }
        memcpy(f.bytes, bytes, size);
        s->bytes += size;
        pthread_mutex_lock(&s->lock);
        s->file[s->count++] = f;
        pthread_cond_signal(&s->cond);
        pthread_mutex_unlock(&s->lock);
        if (s->count == HELPER_MIN_FILES && c->tree->has_ordered_writes)
                s->helper_running = pthread_create(&s->helper, nullptr, run_helper_thread, s) == 0;
}

static int compare_version(const void *version, const void *file)
{
        uint64_t a = *(const uint64_t *)version, b = ((const struct small_file *)file)->version;

        return (a > b) - (a < b);
}

struct small_file *small_files_find(struct small_files *s, const struct queued_change *w)
{
        struct small_file *f = bsearch(&w->stamp.version, s->file, s->count, sizeof(*f), compare_version);

        return f && item_equal(&f->item, &w->item) ? f : nullptr;
}

int small_files_take(struct small_files *s, struct small_file *f)
{
        pthread_mutex_lock(&s->lock);
        if (!f->started)
                create_file(s, f);
        while (!f->created)
                if (!create_next_file(s))
                        pthread_cond_wait(&s->cond, &s->lock);
        auto_close int fd = take_fd(&f->fd);
        s->open_count--;
        pthread_cond_signal(&s->cond);
        pthread_mutex_unlock(&s->lock);
        /* The data must be on disk before the file is visible (mirror rule M12). */
        int error = fd < 0 ? fd : apply_sync_file(s->applier, fd);
        return error ? error : take_fd(&fd);
}

void small_files_end(struct small_files *s)
{
        pthread_mutex_lock(&s->lock);
        s->stopping = true;
        pthread_cond_broadcast(&s->cond);
        pthread_mutex_unlock(&s->lock);
        if (s->helper_running)
                pthread_join(s->helper, nullptr);
        for (size_t i = 0; i < s->count; i++) {
                cleanup_close(&s->file[i].fd);
                free(s->file[i].bytes);
                item_destroy(&s->file[i].item);
        }
        pthread_cond_destroy(&s->cond);
        pthread_mutex_destroy(&s->lock);
}
