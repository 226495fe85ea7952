/* Verifies file contents against the manifest's checksums, for the periodic scrub, `haven mirror verify` and
 * repairs. */
#include "resource/mirror/integrity/checker.h"

#include "base/log.h"
#include "base/text.h"
#include "resource/mirror/fs/sparse.h"
#include "resource/mirror/scan/content.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

#define DIRECT_IO_ALIGNMENT  4096
#define BUFFER_SIZE          (256 << 10)
#define HOLE_HASH_STEP_BYTES (256 << 20) /* maximum bytes of a hole to hash between two progress reports */
#define OPEN_COST_BYTES      16384 /* for the rate limit, opening a file counts as reading this many bytes */
#define LINK_CACHE_SIZE      1024

struct verified_hard_link {
        uint64_t inode;
        int64_t ctime;
        uint8_t hash[MIRROR_HASH_SIZE];
};

/* Recreates the hash state if the manifest's seed has changed. This happens when a replica adopts a different
 * seed from its primary. */
static void reload_hash_seed(struct checker *c)
{
        uint8_t seed[HASH_SEED_SIZE];

        if (manifest_get_bytes(c->manifest, "seed", seed, sizeof(seed)) != sizeof(seed) ||
            (c->hash && memcmp(seed, c->seed, sizeof(seed)) == 0))
                return;
        hash_free(c->hash);
        c->hash = hash_new(seed);
        memcpy(c->seed, seed, sizeof(seed));
}

bool checker_open(struct checker *c, const char *directory, char why[static TREE_ERROR_SIZE])
{
        c->manifest = NULL;
        c->hash = NULL;
        c->stopped = false;
        if (tree_open(directory, &c->tree, why) < 0)
                return false;
        c->buffer = aligned_alloc(DIRECT_IO_ALIGNMENT, BUFFER_SIZE);
        c->links = calloc(LINK_CACHE_SIZE, sizeof(*c->links));
        int error = c->buffer && c->links ? manifest_open(c->mirror->manifest_path, false, &c->manifest)
                                          : -ENOMEM;
        if (!error) {
                manifest_begin(c->manifest);
                reload_hash_seed(c);
                error = manifest_commit(c->manifest);
        }
        if (!error && c->hash)
                return true;
        if (error)
                text_format(why, TREE_ERROR_SIZE, "cannot read the manifest %s: %s", c->mirror->manifest_path,
                            strerror(-error));
        else
                text_copy(
                        why, TREE_ERROR_SIZE,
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

bool checker_report_progress(struct checker *c, uint64_t bytes)
{
        c->stopped = c->stopped || !c->progress(c->user, bytes);
        return !c->stopped;
}

/* --- Looking up rows --- */

static int finish_manifest_lookup(struct checker *c, bool found, struct manifest_row *r)
{
        reload_hash_seed(c);
        int error = manifest_commit(c->manifest);

        if (!error && !c->hash)
                error = -ENOMEM;
        if (found && (error || r->item.type != ITEM_FILE)) {
                manifest_row_destroy(r);
                found = false;
        }
        return error ? error : found;
}

int checker_next_file(struct checker *c, struct checker_cursor *cursor, struct manifest_row *ret_row)
{
        manifest_begin(c->manifest);
        int result = finish_manifest_lookup(
                c, manifest_next_file(c->manifest, cursor->dir, cursor->name, ret_row), ret_row);

        if (result > 0)
                memcpy(cursor->name, ret_row->name, strlen(ret_row->name) + 1);
        return result;
}

int checker_find_file(struct checker *c, const char *path, struct checker_cursor *ret_cursor,
                      struct manifest_row *ret_row)
{
        const char *name = item_path_split(path, ret_cursor->dir);

        manifest_begin(c->manifest);
        return finish_manifest_lookup(c, manifest_get(c->manifest, ret_cursor->dir, name, ret_row), ret_row);
}

/* --- Reading contents --- */

static bool matches_manifest_row(const struct mirror_tree *t, int fd, const struct manifest_row *r)
{
        struct stat st;

        return tree_stat(t, fd, "", &st) == 0 && scan_is_unchanged(r, &st);
}

int checker_open_file(const struct mirror_tree *t, const char *dir, const struct manifest_row *r)
{
        auto_close int at = r->ctime != 0 ? tree_open_directory(t, dir) : -ESTALE;

        if (at < 0)
                return at;
        auto_close int fd = content_open(at, r->name);
        return fd == -1 ? -errno : matches_manifest_row(t, fd, r) ? take_fd(&fd) : -ESTALE;
}

static ssize_t read_block(struct checker *c, int fd, uint64_t offset)
{
        ssize_t n = pread(fd, c->buffer, BUFFER_SIZE, (off_t)offset);

        /* Fall back to buffered I/O if direct I/O requires a different alignment. */
        if (n == -1 && errno == EINVAL && fcntl(fd, F_SETFL, 0) == 0)
                n = pread(fd, c->buffer, BUFFER_SIZE, (off_t)offset);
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

int checker_hash_file(struct checker *c, int fd, uint64_t size, uint8_t ret_hash[static MIRROR_HASH_SIZE])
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
                if (at < size && sparse_is_all_zero(c->buffer, used)) {
                        uint64_t hole = (sparse_hole_end(fd, at, size) - at) / DIRECT_IO_ALIGNMENT *
                                        DIRECT_IO_ALIGNMENT;
                        hole = hole < HOLE_HASH_STEP_BYTES ? hole : HOLE_HASH_STEP_BYTES;
                        hash_add_zeros(c->hash, hole);
                        at += hole;
                }
                if (!checker_report_progress(c, used))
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

/* `error` is a negative errno or 0. Some errors only mean that the file has changed or the work was stopped. */
static enum checker_result skip_file(struct checker *c, int error)
{
        bool changed = error == -ESTALE || error == -ENOENT || error == -ENOTDIR || error == -ELOOP;

        c->read_error = changed || c->stopped ? 0 : -error;
        return CHECKER_SKIPPED;
}

/* Compares the file with its recorded hash. A mismatch counts only if a second read gives the same result and
 * the file has not changed in the meantime. */
static enum checker_result verify_hash(struct checker *c, int fd, const struct manifest_row *r,
                                       struct damaged_file *d)
{
        uint8_t again[MIRROR_HASH_SIZE] = {0};
        int error = checker_hash_file(c, fd, r->item.size, d->found);
        struct stat st;

        if (!error && memcmp(d->found, r->item.hash, MIRROR_HASH_SIZE) == 0)
                return CHECKER_INTACT;
        if ((error && !is_media_error(error)) || checker_hash_file(c, fd, r->item.size, again) != error ||
            memcmp(again, d->found, MIRROR_HASH_SIZE) != 0 || fstat(fd, &st) == -1 ||
            !matches_manifest_row(&c->tree, fd, r))
                return skip_file(c, error);
        d->mtime = item_timespec_ns(&st.st_mtim);
        d->kind = error ? DAMAGE_UNREADABLE : damage_classify(fd);
        /* Disk corruption does not change the mtime. If the mtime differs, the manifest row may describe a
         * different file, so corruption is not certain. */
        if (d->kind == DAMAGE_CORRUPT && d->mtime != r->item.mtime)
                d->kind = DAMAGE_AMBIGUOUS;
        return CHECKER_MISMATCH;
}

static void record_damage(const struct checker *c, struct damaged_file *d)
{
        char reason[2 * DAMAGE_REASON_SIZE], path[ITEM_PATH_SIZE];
        struct damaged_file known;

        if (damage_get(d->inode, &known) && memcmp(known.found, d->found, MIRROR_HASH_SIZE) == 0 &&
            memcmp(known.recorded, d->recorded, MIRROR_HASH_SIZE) == 0) {
                /* This mismatch is already in the list of damaged files, so keep its kind. If a process had
                 * the file open for writing, the kind is DAMAGE_AMBIGUOUS, and it must not turn into
                 * DAMAGE_CORRUPT just because that process has closed the file. */
                d->kind = known.kind;
                d->automatic |= known.automatic;
                text_copy(d->failure, sizeof(d->failure), known.failure);
        } else {
                damage_describe(d, reason, sizeof(reason));
                text_copy(path, sizeof(path), d->path);
                log_warning("%s/%s %s", c->tree.path, text_sanitize(path), reason);
        }
        (void)damage_put(d);
}

enum checker_result checker_verify_file(struct checker *c, const char *dir, const struct manifest_row *r,
                                        struct damaged_file *ret_damage)
{
        struct verified_hard_link *link = &c->links[r->inode % LINK_CACHE_SIZE];
        struct damaged_file *d = ret_damage;

        if (r->item.hard_link_id && link->inode == r->inode && link->ctime == r->ctime &&
            memcmp(link->hash, r->item.hash, MIRROR_HASH_SIZE) == 0)
                return CHECKER_INTACT;
        *d = (struct damaged_file){
                .inode = r->inode, .ctime = r->ctime, .size = r->item.size, .automatic = c->auto_repair};
        memcpy(d->recorded, r->item.hash, MIRROR_HASH_SIZE);
        if (!checker_report_progress(c, OPEN_COST_BYTES) || !item_path_join(dir, r->name, d->path))
                return skip_file(c, 0);
        auto_close int fd = checker_open_file(&c->tree, dir, r);
        if (fd < 0)
                return skip_file(c, fd);
        enum checker_result result = verify_hash(c, fd, r, d);
        if (result == CHECKER_MISMATCH)
                record_damage(c, d);
        if (result == CHECKER_INTACT)
                damage_remove(r->inode);
        if (result == CHECKER_INTACT && r->item.hard_link_id) {
                *link = (struct verified_hard_link){.inode = r->inode, .ctime = r->ctime};
                memcpy(link->hash, r->item.hash, MIRROR_HASH_SIZE);
        }
        return result;
}
