/* Distinguishes damage from changes during a scan, and protects the replicas' intact versions of damaged
 * files (M27). */
#include "resource/mirror/integrity/damage_filter.h"

#include "base/log.h"
#include "base/text.h"
#include "resource/mirror/integrity/damage.h"
#include "resource/mirror/scan/name_history.h"
#include "resource/mirror/scan/file_events.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

/* Writes up to this many ms before the start of the scanned period also count, because a scan follows its
 * file event with a delay. */
#define MARGIN        500
#define LINKED_MARGIN 60000 /* replaces MARGIN for hard-linked files, whose other names are scanned later */

struct predecessor {
        const struct item *now;
        bool found, published;
        bool linked;
        uint8_t hash[MIRROR_HASH];
};

static bool find_predecessor(void *user, const char *dir, const struct row *r)
{
        struct predecessor *p = user;

        p->published = item_same_content(&r->is, p->now);
        if (!p->published && r->ctime != 0 && r->is.size == p->now->size && r->is.mtime == p->now->mtime) {
                p->found = true;
                p->linked |= r->is.shared != 0;
                memcpy(p->hash, r->is.hash, MIRROR_HASH);
        }
        return !p->published;
}

/* Returns true if the changed content is certainly damage. A program may rewrite a file and restore its
 * mtime, and only the absence of write events rules that out. */
static bool is_certain_damage(struct look *l, int at, const char *name, bool linked)
{
        const struct pending_file *oldest = pending_oldest(&l->pending);
        int64_t since = oldest && oldest->since_ms < l->after_ms ? oldest->since_ms : l->after_ms;
        int fd = openat(at, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

        if (fd == -1)
                return false;
        bool corrupt = damage_classify(fd) == DAMAGE_CORRUPT;
        /* Read the queued events, so that the record of writes is current. Their paths go into `events`, not
         * `again`, because the changes listed in `again` may be older than `after_ms`. */
        watch_read(l->watch, l->events);
        corrupt = corrupt &&
                  writes_none_since(watch_writes(l->watch), fd, since - (linked ? LINKED_MARGIN : MARGIN));
        close(fd);
        return corrupt;
}

static bool find_new_damage(struct look *l, int fd, const char *name, const struct stat *st,
                            const struct item *is, struct damage *ret)
{
        struct predecessor p = {.now = is};

        /* Damage cannot be proved without file events. If the mtime equals the ctime, the last change was a
         * write, which explains the new content. */
        if (!l->watch || is->mtime == item_time(&st->st_ctim))
                return false;
        manifest_with_inode(l->manifest, st->st_ino, find_predecessor, &p);
        if (!p.found || p.published || !is_certain_damage(l, fd, name, p.linked || st->st_nlink > 1))
                return false;
        *ret = (struct damage){.inode = st->st_ino,
                               .mtime = is->mtime,
                               .size = is->size,
                               .kind = DAMAGE_CORRUPT,
                               .automatic = true};
        memcpy(ret->recorded, p.hash, MIRROR_HASH);
        memcpy(ret->found, is->hash, MIRROR_HASH);
        return true;
}

/* Returns true if the file is already listed as damaged, with the same size and the same mismatching hash.
 * After a rebuild of the manifest, an unchanged ctime suffices instead of the hash. The scan then rereads
 * every file, and damaged data can read differently each time. */
static bool is_listed(struct look *l, const struct stat *st, const struct item *is, struct damage *ret)
{
        return damage_get(st->st_ino, ret) && ret->size == is->size &&
               (memcmp(ret->found, is->hash, MIRROR_HASH) == 0 ||
                (ret->ctime == item_time(&st->st_ctim) && manifest_number(l->manifest, "rebuilt") != 0));
}

void screen_content(struct look *l, int fd, const char *dir, const char *name, const struct stat *st,
                    bool at_rest, struct item *is)
{
        struct damage d;
        bool known = is_listed(l, st, is, &d);

        if ((!known && (!at_rest || !find_new_damage(l, fd, name, st, is, &d))) ||
            !item_path(dir, name, d.path))
                return;
        /* It was unclear whether the file or the manifest is right. A new mtime, as `touch` sets it, confirms
         * the file's content, which is then published automatically. */
        if (l->line && d.kind == DAMAGE_AMBIGUOUS && d.mtime != is->mtime) {
                d.kind = DAMAGE_UNRECORDED;
                d.automatic = true;
                d.failure[0] = '\0';
        }
        d.ctime = item_time(&st->st_ctim);
        d.mtime = is->mtime;
        memcpy(is->hash, d.recorded, MIRROR_HASH);
        (void)damage_put(&d);
        if (!known)
                log_warning(
                        "%s/%s is damaged (checksum mismatch); its content is not replicated; 'haven mirror verify --repair' fetches an intact copy from a replica",
                        l->tree->path, text_clean(d.path));
}

bool screen_unreadable(int fd, const char *dir, const char *name, const struct stat *st, struct item *is)
{
        struct damage d;

        if (!S_ISREG(st->st_mode) || !damage_get(st->st_ino, &d) || d.size != (uint64_t)st->st_size ||
            d.mtime != item_time(&st->st_mtim) || !item_path(dir, name, d.path))
                return false;
        int file = openat(fd, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        if (file == -1)
                return false;
        int error = tree_extra(file, &is->extra, &is->extra_size);
        close(file);
        if (error)
                return false;
        is->kind = ITEM_FILE;
        is->size = d.size;
        memcpy(is->hash, d.recorded, MIRROR_HASH);
        d.ctime = item_time(&st->st_ctim);
        (void)damage_put(&d);
        return true;
}

struct protection {
        struct look *look;
        struct damage damage;
        bool found;
};

static bool protect_name(void *user, const char *dir, const struct row *r)
{
        struct protection *p = user;
        struct content intact = {.version = p->look->version};
        struct row next = *r;

        if (memcmp(r->is.hash, p->damage.recorded, MIRROR_HASH) != 0)
                return true;
        p->found = true;
        memcpy(intact.hash, r->is.hash, MIRROR_HASH);
        manifest_content_add(p->look->manifest, CONTENT_LACKED, &intact);
        /* Replicas keep versions that are older than this stamp, so add 1 to include the intact version. */
        next.stamp.version++;
        names_lack(p->look, dir, &next);
        return true;
}

/* Checks whether the new item `is` replaces the recorded content of a damaged file with this inode. `is` is
 * NULL for a deletion. If so, lists the recorded content as missing on this node, so that the replicas keep
 * it (M9), and returns true. */
static bool protect(struct look *l, uint64_t inode, const struct item *is)
{
        struct protection p = {.look = l};

        if (!damage_get(inode, &p.damage) || (is && memcmp(p.damage.recorded, is->hash, MIRROR_HASH) == 0))
                return false;
        bool logged =
                manifest_content_get(l->manifest, CONTENT_LACKED, p.damage.recorded, &(struct content){0});
        manifest_with_inode(l->manifest, inode, protect_name, &p);
        if (p.found && !logged)
                log_warning(
                        "%s/%s was changed or removed while it was damaged. Any new version might still contain the damage, so the replicas keep their previous versions in quarantine (see 'haven files')",
                        l->tree->path, text_clean(p.damage.path));
        return p.found;
}

bool screen_withholds(struct look *l, const struct row *old, const struct stat *st, const struct item *is)
{
        if (!l->line || damage_count() == 0)
                return false;
        bool supersedes = protect(l, st->st_ino, is);
        /* The damaged file may also have been replaced by a new inode, as `sed -i` does. */
        if (old && old->is.kind == ITEM_FILE && old->inode != st->st_ino)
                supersedes |= protect(l, old->inode, is);
        if (!supersedes || l->opening)
                return false;
        l->needs_timeline = true;
        return true;
}

struct removal {
        char path[ITEM_PATH]; /* the file or directory that is gone */
        bool affected;        /* the damaged file had that path, or a path below it */
        bool present;         /* the damaged file still has another name */
};

static bool classify_name(void *user, const char *dir, const struct row *r)
{
        struct removal *x = user;
        size_t n = strlen(x->path);
        char path[ITEM_PATH];
        bool gone = item_path(dir, r->name, path) && strncmp(path, x->path, n) == 0 &&
                    (path[n] == '\0' || path[n] == '/');

        x->affected |= gone;
        x->present |= !gone && !r->missing;
        return !x->present;
}

static void screen_removal(struct look *l, struct removal *x, uint64_t inode)
{
        x->affected = x->present = false;
        manifest_with_inode(l->manifest, inode, classify_name, x);
        if (x->affected && !x->present && protect(l, inode, NULL) && !l->opening)
                l->needs_timeline = true;
}

void screen_deletion(struct look *l, const char *dir, const struct row *r)
{
        struct removal x;
        struct damage d = {0};

        if (!l->line || damage_count() == 0 || !item_path(dir, r->name, x.path))
                return;
        if (r->is.kind == ITEM_FILE)
                screen_removal(l, &x, r->inode);
        while (r->is.kind == ITEM_DIRECTORY && damage_next(d.inode, &d))
                screen_removal(l, &x, d.inode);
}
