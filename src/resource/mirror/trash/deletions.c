/* Distinguishes deletions from renames on a replica, moves deleted files to the trash, and detects mass
 * deletions (M30). */
#include "resource/mirror/trash/deletions.h"

#include "base/log.h"
#include "base/text.h"
#include "resource/mirror/trash/arrivals.h"
#include "resource/mirror/trash/mass_deletion.h"
#include "resource/mirror/mirror.h"
#include "resource/mirror/problems.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <xxhash.h>

#define PROBLEM    "mirror-mass-deletion"
#define PROBLEM_MS 3600000
/* minimum time for which a received entry is remembered as the possible new name of a renamed file */
#define RENAME_MS      2000
#define RENAME_HELD_MS 60000 /* replaces RENAME_MS while replaced files are held back (M14) */
#define COUNT_EVERY_MS 1000  /* minimum interval between counts of the tree's files */
#define COUNT_SHARE    100   /* counting may use at most 1/100 of the time */
/* Maximum number of files with the same content to examine in search of a deleted file's new name. If there
 * are more, the file is assumed to have been renamed. */
#define TWINS_MAX 100
#define LARGE     (COPY_LARGE / 2)

struct deletions {
        struct trash *trash;
        int64_t keep_ms;
        struct arrivals arrivals;
        int64_t aged_ms, count_ms, warn_ms;
        uint64_t deleted, arrived; /* files deleted and received since the last count_files() */
        uint64_t dropped;          /* deleted files that could not be kept, since the last warning */
        pthread_mutex_t lock;      /* protects `mass` */
        struct mass_deletion mass;
};

struct deletions *deletions_new(struct trash *trash, int64_t keep_ms)
{
        struct deletions *d = calloc(1, sizeof(*d));

        if (d) {
                d->trash = trash;
                d->keep_ms = keep_ms;
                pthread_mutex_init(&d->lock, NULL);
        }
        return d;
}

/* Returns a key for the content and the mtime, both of which a rename preserves. */
static uint64_t key_of(const struct item *is)
{
        uint64_t seed = (uint64_t)is->mtime * ITEM_KINDS + is->kind;

        if (is->kind == ITEM_LINK)
                return XXH3_64bits_withSeed(is->extra, is->extra_size, seed);
        return XXH3_64bits_withSeed(is->hash, is->kind == ITEM_FILE ? MIRROR_HASH : 0, seed);
}

/* Returns a key for the inode. A large file that was renamed and then extended keeps its inode on the
 * replica. */
static uint64_t key_of_inode(uint64_t inode)
{
        return XXH3_64bits(&inode, sizeof(inode));
}

void deletions_note_arrival(struct copy *c, const struct wanted *w, uint64_t inode)
{
        struct deletions *d = c->deletions;
        char path[ITEM_PATH];

        if (!d || c->mine.count == 0) /* The initial synchronization contains no renames. */
                return;
        d->arrived++;
        /* was_renamed() must find the entry again. It can look up a regular file by its hash, so only
         * directories and symbolic links need their path stored. */
        arrivals_add(&d->arrivals, key_of(&w->is),
                     w->is.kind != ITEM_FILE && item_path(w->dir, w->name, path) ? path : NULL);
        if (w->is.size >= LARGE)
                arrivals_add(&d->arrivals, key_of_inode(inode), NULL);
}

struct twin_search {
        struct copy *copy;
        const char *path;
        uint64_t key;
        unsigned rows;
        bool found;
};

static bool check_twin(void *user, const char *dir, const struct row *r)
{
        struct twin_search *s = user;
        char path[ITEM_PATH];

        s->found = ++s->rows > TWINS_MAX ||
                   (key_of(&r->is) == s->key && item_path(dir, r->name, path) && strcmp(path, s->path) != 0 &&
                    !wanted_is_gone(s->copy->manifest, dir, r->name));
        return !s->found;
}

/* Returns true if the same entry has recently arrived under another name and still exists there. */
static bool was_renamed(struct copy *c, const char *path, const struct item *is)
{
        struct twin_search s = {.copy = c, .path = path, .key = key_of(is)};
        struct arrival *arrival = arrivals_find(&c->deletions->arrivals, s.key);
        char dir[ITEM_PATH];
        struct row r;

        if (!arrival)
                return false;
        const char *name = arrival->path ? item_split(arrival->path, dir) : NULL;
        if (is->kind == ITEM_FILE) {
                manifest_with_hash(c->manifest, is->hash, check_twin, &s);
        } else if (name && manifest_get(c->manifest, dir, name, &r)) {
                (void)check_twin(&s, dir, &r);
                row_done(&r);
        }
        arrival->count -= s.found;
        return s.found;
}

static bool note_row(void *user, const char *dir, const struct row *r)
{
        *(bool *)user = true;
        return false;
}

static void keep(struct copy *c, int at, const char *file, const char *path, const struct item *is,
                 const struct stat *st)
{
        struct deletions *d = c->deletions;
        bool in_use = false;

        if (st->st_nlink > 1)
                manifest_with_inode(c->manifest, st->st_ino, note_row, &in_use);
        if (was_renamed(c, path, is) || (in_use && arrivals_find(&d->arrivals, key_of_inode(st->st_ino))))
                return;
        d->deleted += is->kind == ITEM_FILE;
        if (d->keep_ms && !trash_keep(d->trash, c->tree, c->owners, at, file, path, in_use) && !in_use)
                d->dropped++;
}

void deletions_dispose(struct copy *c, int at, const char *file, const char *path, const struct item *is)
{
        struct stat st;

        if (c->deletions && tree_stat(c->tree, at, file, &st) == 0)
                keep(c, at, file, path, is, &st);
        unlinkat(at, file, 0);
}

static bool was_replaced(struct copy *c, const char *path)
{
        char dir[ITEM_PATH];
        const char *name = item_split(path, dir);
        struct row r;

        if (!manifest_get(c->manifest, dir, name, &r))
                return false;
        bool replaced = item_is_file(&r.is);
        row_done(&r);
        return replaced;
}

void deletions_release(struct copy *c, const struct held *h)
{
        int at = c->tree->part[TREE_HELD];
        char file[COPY_FILE];
        struct stat st;

        copy_file(h->number, file);
        if (c->deletions && !was_replaced(c, h->path) && tree_stat(c->tree, at, file, &st) == 0) {
                struct item is = {.kind = ITEM_FILE, .mtime = item_time(&st.st_mtim)};

                memcpy(is.hash, h->hash, MIRROR_HASH);
                keep(c, at, file, h->path, &is, &st);
        }
        unlinkat(at, file, 0);
}

void deletions_note_directory(struct copy *c, const char *path, const struct item *is)
{
        struct deletions *d = c->deletions;

        if (d && d->keep_ms && !was_renamed(c, path, is))
                trash_keep_directory(d->trash, c->tree, c->owners, path, is);
}

static void forget_old_arrivals(struct copy *c, int64_t now)
{
        struct deletions *d = c->deletions;
        struct held h;

        if (now - d->aged_ms < RENAME_MS ||
            (now - d->aged_ms < RENAME_HELD_MS && manifest_held(c->manifest, INT64_MAX, &h)))
                return;
        arrivals_age(&d->arrivals);
        d->aged_ms = now;
}

static void report(const struct copy *c, bool was_raised)
{
        const struct deletions *d = c->deletions;
        char cause[256];

        if (!d->mass.raised_ms) {
                mirror_problem_clear(PROBLEM);
                return;
        }
        text_format(cause, sizeof(cause), "%llu of %llu files were deleted; %s",
                    (unsigned long long)d->mass.lost, (unsigned long long)d->mass.peak,
                    d->keep_ms ? "'haven mirror deleted' lists those that the replicas still keep"
                               : "the replicas do not keep deleted files (setting keep-deleted = off)");
        mirror_problem_set(PROBLEM, "%s", cause);
        if (!was_raised)
                log_warning("%s: %s", c->tree->path, cause);
}

static void count_files(struct copy *c, int64_t now)
{
        struct deletions *d = c->deletions;

        manifest_begin(c->manifest);
        uint64_t files = manifest_count_files(c->manifest);
        int error = manifest_commit(c->manifest);
        int64_t pause = COUNT_SHARE * (mirror_now_ms() - now);
        d->count_ms = now + (pause > COUNT_EVERY_MS ? pause : COUNT_EVERY_MS);
        if (error)
                return;
        pthread_mutex_lock(&d->lock);
        bool was_raised = d->mass.raised_ms != 0;
        mass_deletion_count(&d->mass, now, d->deleted, files);
        report(c, was_raised);
        pthread_mutex_unlock(&d->lock);
        d->deleted = d->arrived = 0;
}

void deletions_review(struct copy *c)
{
        struct deletions *d = c->deletions;
        int64_t now = mirror_now_ms();

        if (!d)
                return;
        forget_old_arrivals(c, now);
        pthread_mutex_lock(&d->lock);
        bool due = now >= d->count_ms && (d->deleted > 0 || (d->mass.raised_ms && d->arrived > 0));
        pthread_mutex_unlock(&d->lock);
        if (due)
                count_files(c, now);
        if (d->dropped > 0 && now >= d->warn_ms) {
                log_warning(
                        "%s: %llu deleted files were not kept, because they exceed the setting keep-deleted-size or the disk is almost full; 'haven mirror restore' cannot restore them from this node",
                        c->tree->path, (unsigned long long)d->dropped);
                d->dropped = 0;
                d->warn_ms = now + PROBLEM_MS;
        }
}

void deletions_expire(struct deletions *d)
{
        int64_t lasts = d->keep_ms && d->keep_ms < PROBLEM_MS ? d->keep_ms : PROBLEM_MS;

        pthread_mutex_lock(&d->lock);
        if (d->mass.raised_ms && mirror_now_ms() - d->mass.raised_ms > lasts) {
                d->mass = (struct mass_deletion){0};
                mirror_problem_clear(PROBLEM);
        }
        pthread_mutex_unlock(&d->lock);
}
