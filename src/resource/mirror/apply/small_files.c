/* Creates the small files whose content arrives inline on a replica. A helper thread writes the files and
 * starts their writeback, while the replica's thread receives further entries and puts finished files into
 * the tree. If the replica's thread would have to wait for a file, it creates another one in the meantime.
 *
 * The files are unnamed (O_TMPFILE) until they are put into the tree, because a name in the work area would
 * cost as much as the file itself. */
#include "resource/mirror/apply/apply.h"

#include "base/io.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define OPEN 128 /* maximum number of files that are created but not yet in the tree */
#define MANY 8   /* number of files that justifies a helper thread */

static int make(const struct copy *c, const struct small_file *f)
{
        int fd = openat(c->tree->part[TREE_NEW], ".", O_RDWR | O_TMPFILE | O_CLOEXEC, 0600);

        if (fd == -1)
                return -errno;
        int error = io_pwrite_all(fd, f->bytes, f->is.size, 0);
        if (!error)
                (void)sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE);
        if (!error)
                error = copy_dress(fd, &f->is);
        if (!error)
                return fd;
        close(fd);
        return error;
}

/* Creates one file. The caller holds the lock, which is released during the I/O. */
static void make_one(struct small_files *s, struct small_file *f)
{
        f->begun = true;
        s->open++;
        pthread_mutex_unlock(&s->lock);
        int fd = make(s->copy, f);
        pthread_mutex_lock(&s->lock);
        f->fd = fd;
        f->made = true;
        if (s->waits)
                pthread_cond_broadcast(&s->news);
}

/* Creates the next file. The caller holds the lock. Returns false if no file can be started now. */
static bool make_next(struct small_files *s)
{
        while (s->next < s->count && s->file[s->next].begun)
                s->next++;
        if (s->next == s->count || s->open >= OPEN || s->ends)
                return false;
        make_one(s, &s->file[s->next]);
        return true;
}

static void *help(void *user)
{
        struct small_files *s = user;

        pthread_mutex_lock(&s->lock);
        while (!s->ends)
                if (!make_next(s))
                        pthread_cond_wait(&s->news, &s->lock);
        pthread_mutex_unlock(&s->lock);
        return NULL;
}

void small_begin(struct small_files *s, const struct copy *c)
{
        s->copy = c;
        s->count = s->next = s->open = 0;
        s->helped = s->waits = s->ends = false;
        pthread_mutex_init(&s->lock, NULL);
        pthread_cond_init(&s->news, NULL);
}

void small_add(struct small_files *s, const struct wanted *w)
{
        struct small_file f = {.version = w->stamp.version};

        /* Skip hard-linked files, because their names must share one file. Also skip all files if the file
         * system does not order its writes (fs/write_order.h), because one sync for the whole batch is then cheaper
         * than one per file. */
        if (s->copy->tree->ordered && w->is.kind == ITEM_FILE && !w->is.shared && s->count < SMALL_MOST &&
            (s->count == 0 || s->file[s->count - 1].version < f.version))
                f.bytes = copy_came(s->copy, w);
        if (!f.bytes || item_copy(&w->is, &f.is) < 0)
                return;
        pthread_mutex_lock(&s->lock);
        s->file[s->count++] = f;
        if (s->helped)
                pthread_cond_signal(&s->news);
        pthread_mutex_unlock(&s->lock);
        if (s->count == MANY)
                s->helped = pthread_create(&s->helper, NULL, help, s) == 0;
}

struct small_file *small_find(struct small_files *s, const struct wanted *w)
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
        return from < s->count && f->version == w->stamp.version && item_equal(&f->is, &w->is) ? f : NULL;
}

int small_take(struct small_files *s, struct small_file *f)
{
        pthread_mutex_lock(&s->lock);
        if (!f->begun)
                make_one(s, f);
        while (!f->made) {
                if (make_next(s))
                        continue;
                s->waits = true;
                pthread_cond_wait(&s->news, &s->lock);
                s->waits = false;
        }
        int fd = f->fd;
        f->fd = -1;
        s->open--;
        if (s->helped)
                pthread_cond_signal(&s->news);
        pthread_mutex_unlock(&s->lock);
        /* The data must be on disk before the file is visible (M12). */
        int error = fd < 0 ? fd : copy_wait_for(s->copy, fd);
        if (error && fd >= 0)
                close(fd);
        return error ? error : fd;
}

void small_end(struct small_files *s)
{
        pthread_mutex_lock(&s->lock);
        s->ends = true;
        pthread_cond_broadcast(&s->news);
        pthread_mutex_unlock(&s->lock);
        if (s->helped)
                pthread_join(s->helper, NULL);
        for (size_t i = 0; i < s->count; i++) {
                if (s->file[i].made && s->file[i].fd >= 0)
                        close(s->file[i].fd);
                item_done(&s->file[i].is);
        }
        pthread_cond_destroy(&s->news);
        pthread_mutex_destroy(&s->lock);
}
