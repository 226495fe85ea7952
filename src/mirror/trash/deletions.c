/* Distinguishes deletions from renames on a replica, moves deleted files to the trash, and detects mass
 * deletions (mirror rule M30). */
#include "mirror/trash/deletions.h"

#include "base/log.h"
#include "base/text.h"
#include "mirror/mirror.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>
#include <xxhash.h>

/* --- Arrivals ---
 *
 * Remembers the files, links and directories that a replica has received recently ("arrivals"). A rename
 * reaches the replica as a new name followed by a deletion. A deletion that matches an arrival is therefore a
 * rename, and the file does not go to the trash (mirror rule M30). */

struct arrival {
        uint64_t key; /* hash of the file's content and mtime, or of its inode; 0 if the slot is free */
        /* how often the key was added; the caller decrements this for each deletion that it recognizes as a
         * rename */
        uint32_t count;
        char *path; /* path of the last file that was received with this key; may be NULL */
};

/* The recently received files, in two hash tables. A zeroed struct is empty. */
struct arrivals {
        struct arrival_set {
                struct arrival *slot;
                size_t used, size;
        } set[2]; /* the newer set, then the older set */
};

#define SLOTS_MAX (1U << 22)
#define USED_BIT  (1ULL << 63)

static struct arrival *find_slot(const struct arrival_set *s, uint64_t key)
{
        size_t i = (size_t)key & (s->size - 1);

        while (s->slot[i].key && s->slot[i].key != (key | USED_BIT))
                i = (i + 1) & (s->size - 1);
        return &s->slot[i];
}

static bool grow_table(struct arrival_set *s)
{
        struct arrival_set larger = {.used = s->used, .size = s->size ? 2 * s->size : 256};

        larger.slot = larger.size <= SLOTS_MAX ? calloc(larger.size, sizeof(*larger.slot)) : nullptr;
        if (!larger.slot)
                return false;
        for (size_t i = 0; i < s->size; i++)
                if (s->slot[i].key)
                        *find_slot(&larger, s->slot[i].key) = s->slot[i];
        free(s->slot);
        *s = larger;
        return true;
}

/* Records that a file with this key has arrived from the primary. `path` may be NULL. The arrival is ignored
 * if the table is full or memory is exhausted. */
static void arrivals_add(struct arrivals *a, uint64_t key, const char *path)
{
        struct arrival_set *s = &a->set[0];

        if (4 * s->used >= 3 * s->size && !grow_table(s))
                return;
        struct arrival *slot = find_slot(s, key);
        s->used += slot->key == 0;
        free(slot->path);
        *slot = (struct arrival){
                .key = key | USED_BIT, .count = slot->count + 1, .path = path ? strdup(path) : nullptr};
}

/* Returns the record for `key`, or NULL if the key is unknown or its `count` has dropped to 0. */
static struct arrival *arrivals_find(struct arrivals *a, uint64_t key)
{
        for (int i = 0; i < 2; i++) {
                struct arrival *slot = a->set[i].size ? find_slot(&a->set[i], key) : nullptr;

                if (slot && slot->count > 0)
                        return slot;
        }
        return nullptr;
}

/* Forgets the keys that were added before the previous call of this function. A key thus survives exactly one
 * call. */
static void arrivals_expire(struct arrivals *a)
{
        for (size_t i = 0; i < a->set[1].size; i++)
                free(a->set[1].slot[i].path);
        free(a->set[1].slot);
        a->set[1] = a->set[0];
        a->set[0] = (struct arrival_set){0};
}

/* --- The thresholds of a mass deletion --- */

/* Returns true if the loss of `lost` out of `base` files is a mass deletion. The limits are high enough to
 * ignore routine deletions, such as removing one of several releases of an application. */
static bool is_mass_deletion(uint64_t lost, uint64_t base)
{
        return lost >= 100000 || (lost >= 50 && 3 * lost > base) || (lost >= 10 && 10 * lost >= 9 * base);
}

void mass_deletion_update(struct mass_deletion *d, int64_t now_ms, uint64_t deleted, uint64_t files)
{
        bool is_known = d->window_start_ms && now_ms - d->counted_ms <= MASS_DELETION_WINDOW_MS;

        if (!d->raised_ms && (!is_known || now_ms - d->window_start_ms > MASS_DELETION_WINDOW_MS)) {
                uint64_t before = is_known ? d->files : files + deleted;
                *d = (struct mass_deletion){.window_start_ms = now_ms,
                                            .initial = before,
                                            .base = is_known ? MIN(before, d->initial) : before};
        }
        d->counted_ms = now_ms;
        d->files = files;
        d->deleted += deleted;
        d->lost = files < d->base ? MIN(d->base - files, d->deleted) : 0;
        if (d->lost > d->reported + d->reported / 10 && is_mass_deletion(d->lost, d->base)) {
                d->raised_ms = now_ms;
                d->reported = d->lost;
        } else if (d->raised_ms && d->lost <= d->reported / 10) {
                *d = (struct mass_deletion){0};
        }
}

/* --- Deletions --- */

#define MASS_DELETION_PROBLEM "mirror-mass-deletion"
#define PROBLEM_LIFETIME_MS   3600000
/* minimum time for which a received entry is remembered as the possible new name of a renamed file */
#define RENAME_WINDOW_MS 2000
/* used instead of RENAME_WINDOW_MS while removed files still wait in the work area (mirror rule M14) */
#define RENAME_WINDOW_HELD_MS  60000
#define FILE_COUNT_INTERVAL_MS 1000 /* minimum interval between counts of the tree's files */
/* after counting the tree's files, wait this many times as long as the count took */
#define FILE_COUNT_PAUSE_FACTOR 100
/* Maximum number of files with the same content to examine in search of a deleted file's new name. If there
 * are more, the file is assumed to have been renamed. */
#define RENAME_CANDIDATES_MAX 100
#define LARGE_FILE_BYTES      (APPLY_LARGE_FILE_BYTES / 2)

struct deletion_tracker {
        struct trash *trash;
        int64_t keep_ms;
        struct arrivals arrivals;
        int64_t arrivals_expired_ms, next_count_ms, warn_ms;
        uint64_t deleted, arrived; /* files deleted and received since the last check_for_mass_deletion() */
        pthread_mutex_t lock;      /* protects `mass_deletion` */
        struct mass_deletion mass_deletion;
};

struct deletion_tracker *deletions_new(struct trash *trash, int64_t keep_ms)
{
        struct deletion_tracker *d = calloc(1, sizeof(*d));

        if (d) {
                d->trash = trash;
                d->keep_ms = keep_ms;
                pthread_mutex_init(&d->lock, nullptr);
        }
        return d;
}

/* Returns a hash of the file's content and mtime. A rename preserves both, so the old and the new name get
 * the same key. */
static uint64_t content_key(const struct item *is)
{
        uint64_t seed = (uint64_t)is->mtime * ITEM_TYPE_COUNT + is->type;

        if (is->type == ITEM_SYMLINK)
                return XXH3_64bits_withSeed(is->extra, is->extra_size, seed);
        return XXH3_64bits_withSeed(is->hash, is->type == ITEM_FILE ? MIRROR_HASH_SIZE : 0, seed);
}

/* Returns a key for struct arrivals that is based on the inode. This recognizes a large file that was renamed
 * and then extended: its content has changed, but its inode on the replica has not. */
static uint64_t inode_key(uint64_t inode)
{
        return XXH3_64bits(&inode, sizeof(inode));
}

void deletions_record_received_file(struct applier *c, const struct queued_change *w, uint64_t inode)
{
        struct deletion_tracker *d = c->deletions;
        auto_row struct manifest_row old = {0};
        char path[ITEM_PATH_SIZE];

        if (!d || c->local_history.count == 0) /* The initial synchronization contains no renames. */
                return;
        d->arrived++;
        /* A file that has only changed its attributes or its other names is not the target of a rename. */
        if (w->item.type == ITEM_FILE && manifest_get(c->manifest, w->dir, w->name, &old) &&
            old.item.type == ITEM_FILE && content_key(&old.item) == content_key(&w->item))
                return;
        /* was_renamed() must find the entry again. It can look up a regular file by its hash, so only
         * directories and symbolic links need their path stored. */
        arrivals_add(&d->arrivals, content_key(&w->item),
                     w->item.type != ITEM_FILE && item_path_join(w->dir, w->name, path) ? path : nullptr);
        if (w->item.size >= LARGE_FILE_BYTES)
                arrivals_add(&d->arrivals, inode_key(inode), nullptr);
}

static bool is_new_name(struct applier *c, const char *dir, const struct manifest_row *r,
                        const char *old_path, uint64_t key)
{
        char path[ITEM_PATH_SIZE];

        return content_key(&r->item) == key && item_path_join(dir, r->name, path) &&
               strcmp(path, old_path) != 0 && !change_queue_has_explicit_deletion(c->manifest, dir, r->name);
}

/* Returns true if the deleted `path` was only renamed, that is, if an identical file has recently arrived
 * from the primary under another name and still exists there. */
static bool was_renamed(struct applier *c, const char *path, const struct item *is)
{
        uint64_t key = content_key(is), rows = 0;
        struct arrival *arrival = arrivals_find(&c->deletions->arrivals, key);
        auto_row struct manifest_row r = {0};
        char dir[ITEM_PATH_SIZE];
        bool found = false;

        if (!arrival)
                return false;
        if (is->type == ITEM_FILE) {
                MANIFEST_FOR_EACH (f, manifest_find_by_hash(c->manifest, is->hash)) {
                        found = ++rows > RENAME_CANDIDATES_MAX || is_new_name(c, f.dir, &f.row, path, key);
                        if (found)
                                break;
                }
        } else if (arrival->path && manifest_get(c->manifest, dir, item_path_split(arrival->path, dir), &r)) {
                found = is_new_name(c, dir, &r, path, key);
        }
        arrival->count -= found;
        return found;
}

static void trash_unless_renamed(struct applier *c, int at, const char *file, const char *path,
                                 const struct item *is, const struct stat *st)
{
        struct deletion_tracker *d = c->deletions;
        bool in_use =
                st->st_nlink > 1 && manifest_first(manifest_find_by_inode(c->manifest, st->st_ino), nullptr);

        if (was_renamed(c, path, is) || (in_use && arrivals_find(&d->arrivals, inode_key(st->st_ino))))
                return;
        d->deleted += is->type == ITEM_FILE;
        if (d->keep_ms)
                (void)trash_add_file(d->trash, c->tree, c->id_map, at, file, path, in_use);
}

void deletions_remove_file(struct applier *c, int at, const char *file, const char *path,
                           const struct item *is)
{
        struct stat st;

        if (c->deletions && tree_stat(c->tree, at, file, &st) == 0)
                trash_unless_renamed(c, at, file, path, is, &st);
        unlinkat(at, file, 0);
}

void deletions_release_held_file(struct applier *c, const struct held_file *h)
{
        int at = c->tree->work_fd[WORK_DIR_HELD];
        auto_row struct manifest_row r = {0};
        char file[WORK_NAME_SIZE];
        struct stat st;

        apply_work_file_name(h->work_number, file);
        bool replaced = c->deletions && manifest_get_path(c->manifest, h->path, &r) && item_is_file(&r.item);
        if (c->deletions && !replaced && tree_stat(c->tree, at, file, &st) == 0) {
                struct item is = {.type = ITEM_FILE, .mtime = item_timespec_ns(&st.st_mtim)};

                memcpy(is.hash, h->hash, MIRROR_HASH_SIZE);
                trash_unless_renamed(c, at, file, h->path, &is, &st);
        }
        unlinkat(at, file, 0);
}

void deletions_trash_directory(struct applier *c, const char *path, const struct item *is)
{
        struct deletion_tracker *d = c->deletions;

        if (d && d->keep_ms && !was_renamed(c, path, is))
                trash_add_directory(d->trash, c->tree, c->id_map, path, is);
}

void deletions_make_room(struct applier *c, const struct queued_change *w, int error)
{
        char path[ITEM_PATH_SIZE];

        if (c->deletions && error == -ENOSPC)
                trash_reclaim_space(c->deletions->trash, w->item.size);
        else if (c->deletions && item_path_join(w->dir, w->name, path))
                trash_shrink_share(c->deletions->trash, path, w->item.uid);
}

static void forget_old_arrivals(struct applier *c, int64_t now)
{
        struct deletion_tracker *d = c->deletions;
        struct held_file h;

        if (now - d->arrivals_expired_ms < RENAME_WINDOW_MS ||
            (now - d->arrivals_expired_ms < RENAME_WINDOW_HELD_MS &&
             manifest_find_expired_held_file(c->manifest, INT64_MAX, &h)))
                return;
        arrivals_expire(&d->arrivals);
        d->arrivals_expired_ms = now;
}

static void report_mass_deletion(const struct applier *c, bool was_raised)
{
        const struct deletion_tracker *d = c->deletions;
        char cause[256];

        if (!d->mass_deletion.raised_ms) {
                mirror_problem_clear(MASS_DELETION_PROBLEM);
                return;
        }
        text_format(cause, sizeof(cause), "%llu of %llu files were deleted; %s",
                    (unsigned long long)d->mass_deletion.lost, (unsigned long long)d->mass_deletion.base,
                    d->keep_ms ? "'haven mirror deleted' lists those that the replicas still keep"
                               : "the replicas do not keep deleted files (setting keep-deleted = off)");
        mirror_problem_set(MASS_DELETION_PROBLEM, "%s", cause);
        if (!was_raised)
                log_warning("%s: %s", c->tree->path, cause);
}

static void check_for_mass_deletion(struct applier *c, int64_t now)
{
        struct deletion_tracker *d = c->deletions;

        manifest_begin(c->manifest);
        uint64_t files = manifest_count_files(c->manifest);
        int error = manifest_commit(c->manifest);
        int64_t pause = FILE_COUNT_PAUSE_FACTOR * (mirror_now_ms() - now);
        d->next_count_ms = now + (pause > FILE_COUNT_INTERVAL_MS ? pause : FILE_COUNT_INTERVAL_MS);
        if (error)
                return;
        LOCK_SCOPE(&d->lock);
        bool was_raised = d->mass_deletion.raised_ms != 0;
        mass_deletion_update(&d->mass_deletion, now, d->deleted, files);
        report_mass_deletion(c, was_raised);
        d->deleted = d->arrived = 0;
}

/* A directory with the mode of /tmp, such as that of PHP's sessions, is emptied regularly. */
static bool is_for_temporary_files(const struct mirror_tree *tree)
{
        struct stat st;

        return fstat(tree->root, &st) == 0 && st.st_mode & S_ISVTX && st.st_mode & S_IWOTH;
}

void deletions_housekeeping(struct applier *c)
{
        struct deletion_tracker *d = c->deletions;
        int64_t now = mirror_now_ms();

        if (!d)
                return;
        forget_old_arrivals(c, now);
        pthread_mutex_lock(&d->lock);
        bool is_outdated = !d->mass_deletion.counted_ms ||
                           now - d->mass_deletion.counted_ms > MASS_DELETION_WINDOW_MS / 2;
        bool due = now >= d->next_count_ms &&
                   (d->deleted > 0 || (d->mass_deletion.raised_ms && d->arrived > 0) ||
                    (is_outdated && c->local_history.count > 0));
        pthread_mutex_unlock(&d->lock);
        if (due && !is_for_temporary_files(c->tree))
                check_for_mass_deletion(c, now);
        uint64_t dropped = d->keep_ms && now >= d->warn_ms ? trash_dropped_take_count() : 0;
        if (dropped > 0) {
                log_warning(
                        "%s: %llu deleted files were not kept, because they exceed the setting keep-deleted-size or the disk is almost full; 'haven mirror restore' cannot restore them from this node",
                        c->tree->path, (unsigned long long)dropped);
                d->warn_ms = now + PROBLEM_LIFETIME_MS;
        }
}

void deletions_expire_problem(struct deletion_tracker *d)
{
        int64_t duration = d->keep_ms && d->keep_ms < PROBLEM_LIFETIME_MS ? d->keep_ms : PROBLEM_LIFETIME_MS;

        LOCK_SCOPE(&d->lock);
        if (d->mass_deletion.raised_ms && mirror_now_ms() - d->mass_deletion.raised_ms > duration) {
                d->mass_deletion = (struct mass_deletion){0};
                mirror_problem_clear(MASS_DELETION_PROBLEM);
        }
}
