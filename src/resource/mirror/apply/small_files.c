/* Creates the small files on a replica whose content the primary sends together with the change. A helper
 * thread writes the files and starts their writeback, while the replica's thread receives further entries and
 * puts finished files into the tree. If the replica's thread would have to wait for a file, it creates
 * another one in the meantime.
 *
 * The files are unnamed (O_TMPFILE) until they are put into the tree, because a name in the work area would
 * cost as much as the file itself. */
#include "resource/mirror/apply/apply.h"

#include "base/io.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define OPEN_FILES_MAX   128 /* maximum number of files that are created but not yet in the tree */
#define HELPER_MIN_FILES 8   /* number of files that justifies a helper thread */

static int write_temporary_file(const struct applier *c, const struct small_file *f)
{
        int fd = openat(c->tree->work_fd[WORK_DIR_STAGING], ".", O_RDWR | O_TMPFILE | O_CLOEXEC, 0600);

        if (fd == -1)
                return -errno;
        int error = io_pwrite_all(fd, f->bytes, f->item.size, 0);
        if (!error)
                (void)sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE);
        if (!error)
                error = apply_file_attributes(fd, &f->item);
        if (!error)
                return fd;
        close(fd);
        return error;
}

/* Creates one file. The caller holds the lock, which is released during the I/O. */
static void create_file(struct small_files *s, struct small_file *f)
{
        f->started = true;
        s->open_count++;
        pthread_mutex_unlock(&s->lock);
        int fd = write_temporary_file(s->applier, f);
        pthread_mutex_lock(&s->lock);
        f->fd = fd;
        f->created = true;
        if (s->has_waiter)
                pthread_cond_broadcast(&s->cond);
}

/* Creates the next file. The caller holds the lock. Returns false if no file can be started now. */
static bool create_next_file(struct small_files *s)
{
        while (s->next < s->count && s->file[s->next].started)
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
        return NULL;
}

void small_files_begin(struct small_files *s, const struct applier *c)
{
        s->applier = c;
        s->count = s->next = s->open_count = 0;
        s->helper_running = s->has_waiter = s->stopping = false;
        pthread_mutex_init(&s->lock, NULL);
        pthread_cond_init(&s->cond, NULL);
}

void small_files_add(struct small_files *s, const struct queued_change *w)
{
        struct small_file f = {.version = w->stamp.version};

        /* Skip hard-linked files, because their names must share one file. Also skip all files if the file
         * system does not order its writes (fs/tree.h), because one sync for the whole batch is then
         * cheaper than one per file. */
        if (s->applier->tree->has_ordered_writes && w->item.type == ITEM_FILE && !w->item.hard_link_id &&
            s->count < SMALL_FILES_MAX && (s->count == 0 || s->file[s->count - 1].version < f.version))
                f.bytes = apply_get_inline_content(s->applier, w);
        if (!f.bytes || item_copy(&w->item, &f.item) < 0)
                return;
        pthread_mutex_lock(&s->lock);
        s->file[s->count++] = f;
        if (s->helper_running)
                pthread_cond_signal(&s->cond);
        pthread_mutex_unlock(&s->lock);
        if (s->count == HELPER_MIN_FILES)
                s->helper_running = pthread_create(&s->helper, NULL, run_helper_thread, s) == 0;
}

struct small_file *small_files_find(struct small_files *s, const struct queued_change *w)
{
        size_t from = 0, to = s->count;

        while (from < to) {
                size_t at = from + (to - from) / 2;
                if (s->file[at].version < w->stamp.version)
                        from = at + 1;
                else
                        to = at;
        }
        struct small_file *f = &s->file[from];
        return from < s->count && f->version == w->stamp.version && item_equal(&f->item, &w->item) ? f : NULL;
}

int small_files_take(struct small_files *s, struct small_file *f)
{
        pthread_mutex_lock(&s->lock);
        if (!f->started)
                create_file(s, f);
        while (!f->created) {
                if (create_next_file(s))
                        continue;
                s->has_waiter = true;
                pthread_cond_wait(&s->cond, &s->lock);
                s->has_waiter = false;
        }
        int fd = f->fd;
        f->fd = -1;
        s->open_count--;
        if (s->helper_running)
                pthread_cond_signal(&s->cond);
        pthread_mutex_unlock(&s->lock);
        /* The data must be on disk before the file is visible (mirror rule M12). */
        int error = fd < 0 ? fd : apply_sync_file(s->applier, fd);
        if (error && fd >= 0)
                close(fd);
        return error ? error : fd;
}

void small_files_end(struct small_files *s)
{
        pthread_mutex_lock(&s->lock);
        s->stopping = true;
        pthread_cond_broadcast(&s->cond);
        pthread_mutex_unlock(&s->lock);
        if (s->helper_running)
                pthread_join(s->helper, NULL);
        for (size_t i = 0; i < s->count; i++) {
                if (s->file[i].created && s->file[i].fd >= 0)
                        close(s->file[i].fd);
                item_destroy(&s->file[i].item);
        }
        pthread_cond_destroy(&s->cond);
        pthread_mutex_destroy(&s->lock);
}
