#include "mirror/screen.h"

#include "base/log.h"
#include "base/text.h"
#include "mirror/damage.h"
#include "mirror/watch.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define MARGIN        500   /* ms between an event and the scan that it causes */
#define LINKED_MARGIN 60000 /* the other names of a file are scanned later */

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

/* A program may rewrite a file and restore its modification time. Only the absence of write events rules that out. */
static bool is_certain_damage(struct look *l, int at, const char *name, bool linked)
{
        const struct pending_file *oldest = pending_oldest(&l->pending);
        int64_t since = oldest && oldest->since_ms < l->after_ms ? oldest->since_ms : l->after_ms;
        int fd = openat(at, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

        if (fd == -1)
                return false;
        bool corrupt = damage_classify(fd) == DAMAGE_CORRUPT;
        watch_read(l->watch, l->events); /* not into `again`, whose changes may be older than `after_ms` */
        corrupt = corrupt &&
                  writes_none_since(watch_writes(l->watch), fd, since - (linked ? LINKED_MARGIN : MARGIN));
        close(fd);
        return corrupt;
}

static bool find_new_damage(struct look *l, int fd, const char *name, const struct stat *st,
                            const struct item *is, struct damage *ret)
{
        struct predecessor p = {.now = is};

        if (!l->watch || is->mtime == item_time(&st->st_ctim)) /* the last change was a write */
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

void screen_content(struct look *l, int fd, const char *dir, const char *name, const struct stat *st,
                    bool at_rest, struct item *is)
{
        struct damage d;
        bool known = damage_get(st->st_ino, &d) && d.size == is->size &&
                     memcmp(d.found, is->hash, MIRROR_HASH) == 0;

        if ((!known && (!at_rest || !find_new_damage(l, fd, name, st, is, &d))) ||
            !item_path(dir, name, d.path))
                return;
        if (l->line && d.kind == DAMAGE_AMBIGUOUS && d.mtime != is->mtime) { /* touch confirms the content */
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
