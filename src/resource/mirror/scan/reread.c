/* Spreads the reading of files whose attributes have changed over many scans (mirror rule M42). A program can
 * write a file and restore its mtime, so the timestamps only decide which files can wait. */
#include "resource/mirror/scan/content.h"

#include "base/cleanup.h"
#include "base/clock.h"
#include "resource/mirror/integrity/damage_filter.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#define SCAN_BUDGET_BYTES (16 << 20)  /* what one scan reads of such files */
#define FILE_COST_BYTES   (128 << 10) /* added for each file */
#define REPLICA_WAIT_MS   500         /* the longest time for which busy replicas suspend the work */
#define QUEUED_FILES_MAX  100000      /* of further files, only the directories are remembered */
#define RESTARTS_MAX      3           /* a file that changes more often is read at once */
#define SETTLE_NS         20000000    /* two ticks of the slowest timestamp clock (mirror rule M4) */

/* A write sets the mtime and the ctime to the same value. touch(1) sets the atime too. */
static bool seems_unwritten(const struct manifest_row *old, const struct stat *st)
{
        int64_t mtime = item_timespec_ns(&st->st_mtim);

        return old->item.type == ITEM_FILE && S_ISREG(st->st_mode) && old->ctime != 0 &&
               old->inode == st->st_ino && old->item.size == (uint64_t)st->st_size &&
               (mtime != item_timespec_ns(&st->st_ctim) || mtime == item_timespec_ns(&st->st_atim));
}

bool reread_postpone(struct scan *l, const struct scan_target *t)
{
        struct reread_queue *q = &l->reread;
        char path[ITEM_PATH_SIZE];

        if (!l->timeline || l->has_waiters || l->is_initial ||
            item_timespec_ns(&t->st.st_ctim) < l->promoted_ns || !seems_unwritten(t->old, &t->st) ||
            !item_path_join(t->dir, t->name, path))
                return false;
        /* A replica links a new name only if the old one is published with it. Further names cost no reading. */
        if (t->old->item.hard_link_id ? t->old->item.size <= FILE_COST_BYTES : t->st.st_nlink > 1)
                return false;
        if (q->current && strcmp(q->current, t->dir) == 0 &&
            strcmp(path_set_entry_name(q->current), t->name) == 0)
                return !q->is_due;
        if (q->spent + t->old->item.size + FILE_COST_BYTES <= SCAN_BUDGET_BYTES / 2) {
                q->spent += t->old->item.size + FILE_COST_BYTES;
                return false;
        }
        int64_t since = busy_files_get_change_time(l->busy_files, path, l->changes_since_ms);
        q->since_ms = since < reread_oldest_change(l) ? since : q->since_ms;
        if (q->files.count < QUEUED_FILES_MAX || q->is_due)
                path_set_add_name(&q->files, t->dir, t->name);
        else
                path_set_add_dir(&q->dirs, t->dir);
        return !q->files.needs_full_scan && !q->dirs.needs_full_scan;
}

void reread_renew_budget(struct scan *l, bool replicas_are_busy)
{
        int64_t now = clock_now_ms(CLOCK_MONOTONIC);

        if (replicas_are_busy && now - l->reread.renewed_ms < REPLICA_WAIT_MS)
                return;
        l->reread.spent = 0;
        l->reread.renewed_ms = now;
}

int64_t reread_oldest_change(const struct scan *l)
{
        const struct reread_queue *q = &l->reread;

        return q->current || q->files.count > 0 || q->dirs.count > 0 ? q->since_ms : INT64_MAX;
}

/* Continues to hash the open file. Returns false if a later scan must continue. */
static bool hash_slice(struct scan *l, int fd, const struct manifest_row *old)
{
        struct reread_queue *q = &l->reread;
        struct reread_progress *p = &q->progress;
        struct stat st;

        if (tree_stat(l->tree, fd, "", &st) == -1 || !seems_unwritten(old, &st))
                return true;
        int64_t ctime = item_timespec_ns(&st.st_ctim);
        if (p->ctime != ctime || p->inode != st.st_ino)
                *p = (struct reread_progress){.inode = st.st_ino, .ctime = ctime, .starts = p->starts + 1};
        if (ctime == old->ctime || p->starts > RESTARTS_MAX)
                return true;
        if (llabs(clock_now_ns(CLOCK_REALTIME) - ctime) < SETTLE_NS)
                return false;
        if (content_has_writer(fd))
                return true;
        if (st.st_nlink == 1 && old->item.mtime == item_timespec_ns(&st.st_mtim) &&
            damage_filter_is_unwritten(l, fd, old->item.hard_link_id != 0)) {
                memcpy(p->hash, old->item.hash, MIRROR_HASH_SIZE);
                p->hashed = old->item.size;
                return true;
        }
        if (p->hashed == 0 || !hash_restore_state(l->hash, p->hash)) {
                p->hashed = 0;
                hash_begin(l->hash);
        }
        uint64_t left = old->item.size - p->hashed, n = left < SCAN_BUDGET_BYTES ? left : SCAN_BUDGET_BYTES;
        if (content_hash_range(l, fd, p->hashed, p->hashed + n) < 0)
                return true;
        if (n < left)
                hash_save_state(l->hash, p->hash);
        hash_end(l->hash, p->hash);
        p->hashed += n;
        q->spent += n;
        return n == left;
}

/* Returns true if the scan can now examine `l->reread.current`. That scan also reports any error. */
static bool prepare_current(struct scan *l)
{
        const char *dir = l->reread.current, *name = path_set_entry_name(dir);
        auto_row struct manifest_row old = {0};

        if (l->has_waiters || !manifest_get(l->manifest, dir, name, &old) || old.item.size <= FILE_COST_BYTES)
                return true;
        auto_close int at = tree_open_directory(l->tree, dir);
        auto_close int fd = openat(at, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOATIME | O_CLOEXEC);
        return fd == -1 || hash_slice(l, fd, &old);
}

char *reread_next(struct scan *l)
{
        struct reread_queue *q = &l->reread;

        if (q->is_due || !q->current) {
                free(q->current);
                q->current = path_set_pop(q->files.count > 0 ? &q->files : &q->dirs);
                q->progress = (struct reread_progress){0};
        }
        q->is_due = q->current && (l->has_waiters || q->spent < SCAN_BUDGET_BYTES) && prepare_current(l);
        q->spent += q->is_due ? FILE_COST_BYTES : 0;
        if (!q->current)
                reread_end(l);
        else if (!q->is_due) /* Make another scan follow. */
                path_set_add_name(&l->rescan_paths, q->current, path_set_entry_name(q->current));
        return q->is_due ? q->current : NULL;
}

bool reread_get_hash(const struct scan *l, const struct stat *st, uint8_t ret_hash[static MIRROR_HASH_SIZE])
{
        const struct reread_progress *p = &l->reread.progress;

        memcpy(ret_hash, p->hash, MIRROR_HASH_SIZE);
        return p->hashed > 0 && p->hashed == (uint64_t)st->st_size && p->inode == st->st_ino &&
               p->ctime == item_timespec_ns(&st->st_ctim);
}

void reread_end(struct scan *l)
{
        struct reread_queue *q = &l->reread;

        path_set_move(&q->files, &l->rescan_paths);
        path_set_move(&q->dirs, &l->rescan_paths);
        free(q->current);
        q->current = NULL;
}
