/* Verifies file contents against the manifest's checksums, for the periodic scrub, `haven mirror verify` and
 * repairs. */
#include "resource/mirror/integrity/checker.h"

#include "base/log.h"
#include "base/text.h"
#include "resource/mirror/fs/sparse.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

#define ALIGNMENT 4096
#define BUFFER    (256 << 10)
#define HOLE_STEP (256 << 20) /* maximum bytes of a hole to hash between two progress reports */
#define FILE_COST 16384       /* cost of opening a file, expressed in bytes read */
#define LINKS     1024

struct checker_link {
        uint64_t inode;
        int64_t ctime;
        uint8_t hash[MIRROR_HASH];
};

/* Recreates the hash state if the manifest's seed has changed. This happens when a replica adopts a different
 * seed from its primary. */
static void renew_hash(struct checker *c)
{
        uint8_t seed[HASH_SEED];

        if (manifest_bytes(c->manifest, "seed", seed, sizeof(seed)) != sizeof(seed) ||
            (c->hash && memcmp(seed, c->seed, sizeof(seed)) == 0))
                return;
        hash_free(c->hash);
        c->hash = hash_new(seed);
        memcpy(c->seed, seed, sizeof(seed));
}

bool checker_open(struct checker *c, const char *directory, char why[static TREE_WHY])
{
        c->manifest = NULL;
        c->hash = NULL;
        c->stopped = false;
        if (tree_open(directory, &c->tree, why) < 0)
                return false;
        c->buffer = aligned_alloc(ALIGNMENT, BUFFER);
        c->links = calloc(LINKS, sizeof(*c->links));
        int error = c->buffer && c->links ? manifest_open(c->m->manifest_path, false, &c->manifest) : -ENOMEM;
        if (!error) {
                manifest_begin(c->manifest);
                renew_hash(c);
                error = manifest_commit(c->manifest);
        }
        if (!error && c->hash)
                return true;
        if (error)
                text_format(why, TREE_WHY, "cannot read the manifest (file index) %s: %s",
                            c->m->manifest_path, strerror(-error));
        else
                text_copy(
                        why, TREE_WHY,
                        "the initial synchronization has not begun, so there are no checksums to compare yet; see 'haven status'");
        checker_close(c);
        return false;
}

void checker_close(struct checker *c)
{
        tree_close(&c->tree);
        manifest_close(c->manifest);
        hash_free(c->hash);
        free(c->buffer);
        free(c->links);
}

bool checker_continues(struct checker *c, uint64_t bytes)
{
        c->stopped = c->stopped || !c->progress(c->user, bytes);
        return !c->stopped;
}

/* --- Looking up rows --- */

static int end_query(struct checker *c, bool found, struct row *r)
{
        renew_hash(c);
        int error = manifest_commit(c->manifest);

        if (!error && !c->hash)
                error = -ENOMEM;
        if (found && (error || r->is.kind != ITEM_FILE)) {
                row_done(r);
                found = false;
        }
        return error ? error : found;
}

int checker_next(struct checker *c, struct checker_cursor *cursor, struct row *ret_row)
{
        manifest_begin(c->manifest);
        int result =
                end_query(c, manifest_next_file(c->manifest, cursor->dir, cursor->name, ret_row), ret_row);

        if (result > 0)
                memcpy(cursor->name, ret_row->name, strlen(ret_row->name) + 1);
        return result;
}

int checker_find(struct checker *c, const char *path, struct checker_cursor *ret_cursor, struct row *ret_row)
{
        const char *name = item_split(path, ret_cursor->dir);

        manifest_begin(c->manifest);
        return end_query(c, manifest_get(c->manifest, ret_cursor->dir, name, ret_row), ret_row);
}

/* --- Reading contents --- */

static bool is_as_recorded(const struct tree *t, int fd, const struct row *r)
{
        struct stat st;

        return r->ctime != 0 && tree_stat(t, fd, "", &st) == 0 && S_ISREG(st.st_mode) &&
               st.st_ino == r->inode && item_time(&st.st_ctim) == r->ctime &&
               (uint64_t)st.st_size == r->is.size;
}

int checker_open_file(const struct tree *t, const char *dir, const struct row *r)
{
        static const int flags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
        int at = r->ctime != 0 ? tree_directory(t, dir) : -1;

        if (at < 0)
                return -1;
        int fd = openat(at, r->name, flags | O_NOATIME);
        if (fd == -1 && errno == EPERM)
                fd = openat(at, r->name, flags);
        close(at);
        if (fd == -1 || is_as_recorded(t, fd, r))
                return fd;
        close(fd);
        return -1;
}

static ssize_t read_block(struct checker *c, int fd, uint64_t offset)
{
        ssize_t n = pread(fd, c->buffer, BUFFER, (off_t)offset);

        /* Fall back to buffered I/O if direct I/O requires a different alignment. */
        if (n == -1 && errno == EINVAL && fcntl(fd, F_SETFL, 0) == 0)
                n = pread(fd, c->buffer, BUFFER, (off_t)offset);
        return n;
}

/* Enables direct I/O, which reads the disk without evicting the application's pages. btrfs may still answer
 * from the page cache, so the file's cached pages are dropped there. */
static void bypass_cache(int fd)
{
        struct statfs fs;

        if (fstatfs(fd, &fs) == 0 && (uint32_t)fs.f_type == BTRFS_SUPER_MAGIC)
                (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
        (void)fcntl(fd, F_SETFL, O_DIRECT);
}

int checker_hash(struct checker *c, int fd, uint64_t size, uint8_t ret_hash[static MIRROR_HASH])
{
        bypass_cache(fd);
        hash_begin(c->hash);
        for (uint64_t at = 0; at < size;) {
                ssize_t n = read_block(c, fd, at);
                if (n <= 0)
                        return n == 0 ? -ESTALE : -errno;
                size_t used = (uint64_t)n < size - at ? (size_t)n : (size_t)(size - at);
                hash_add(c->hash, c->buffer, used);
                at += used;
                if (at < size && is_zero(c->buffer, used)) {
                        uint64_t hole = (hole_end(fd, at, size) - at) / ALIGNMENT * ALIGNMENT;
                        hole = hole < HOLE_STEP ? hole : HOLE_STEP;
                        hash_add_zeros(c->hash, hole);
                        at += hole;
                }
                if (!checker_continues(c, used))
                        return -ECANCELED;
        }
        hash_end(c->hash, ret_hash);
        (void)fcntl(fd, F_SETFL, 0);
        return 0;
}

static bool is_media_error(int error)
{
        return error == -EIO || error == -EBADMSG || error == -EUCLEAN || error == -EILSEQ ||
               error == -ENODATA;
}

/* Compares the file with its recorded hash. A mismatch counts only if a second read gives the same result and
 * the file has not changed in the meantime. */
static enum checker_result compare(struct checker *c, int fd, const struct row *r, struct damage *d)
{
        uint8_t again[MIRROR_HASH] = {0};
        int error = checker_hash(c, fd, r->is.size, d->found);
        struct stat st;

        if (!error && memcmp(d->found, r->is.hash, MIRROR_HASH) == 0)
                return CHECKER_INTACT;
        if ((error && !is_media_error(error)) || checker_hash(c, fd, r->is.size, again) != error ||
            memcmp(again, d->found, MIRROR_HASH) != 0 || fstat(fd, &st) == -1 ||
            !is_as_recorded(&c->tree, fd, r))
                return CHECKER_SKIPPED;
        d->mtime = item_time(&st.st_mtim);
        d->kind = error ? DAMAGE_UNREADABLE : damage_classify(fd);
        /* Damage does not change the mtime, so the manifest row may describe a different file. */
        if (d->kind == DAMAGE_CORRUPT && d->mtime != r->is.mtime)
                d->kind = DAMAGE_AMBIGUOUS;
        return CHECKER_MISMATCH;
}

static void record(const struct checker *c, struct damage *d)
{
        char reason[2 * DAMAGE_REASON], path[ITEM_PATH];
        struct damage known;

        if (damage_get(d->inode, &known) && memcmp(known.found, d->found, MIRROR_HASH) == 0 &&
            memcmp(known.recorded, d->recorded, MIRROR_HASH) == 0) {
                /* This mismatch is already listed, so keep its classification. Otherwise a change by a writer
                 * would be reclassified as damage once the writer has closed the file. */
                d->kind = known.kind;
                d->automatic |= known.automatic;
                text_copy(d->failure, sizeof(d->failure), known.failure);
        } else {
                damage_describe(d, reason, sizeof(reason));
                text_copy(path, sizeof(path), d->path);
                log_warning("%s/%s %s", c->tree.path, text_clean(path), reason);
        }
        (void)damage_put(d);
}

enum checker_result checker_check(struct checker *c, const char *dir, const struct row *r,
                                  struct damage *ret_damage)
{
        struct checker_link *link = &c->links[r->inode % LINKS];
        struct damage *d = ret_damage;

        if (r->is.shared && link->inode == r->inode && link->ctime == r->ctime &&
            memcmp(link->hash, r->is.hash, MIRROR_HASH) == 0)
                return CHECKER_INTACT;
        *d = (struct damage){
                .inode = r->inode, .ctime = r->ctime, .size = r->is.size, .automatic = c->automatic};
        memcpy(d->recorded, r->is.hash, MIRROR_HASH);
        int fd = checker_continues(c, FILE_COST) && item_path(dir, r->name, d->path)
                         ? checker_open_file(&c->tree, dir, r)
                         : -1;
        if (fd == -1)
                return CHECKER_SKIPPED;
        enum checker_result result = compare(c, fd, r, d);
        close(fd);
        if (result == CHECKER_MISMATCH)
                record(c, d);
        if (result == CHECKER_INTACT)
                damage_remove(r->inode);
        if (result == CHECKER_INTACT && r->is.shared) {
                *link = (struct checker_link){.inode = r->inode, .ctime = r->ctime};
                memcpy(link->hash, r->is.hash, MIRROR_HASH);
        }
        return result;
}
