/* Lists the files that a power failure has emptied, and fetches their contents from the replicas (emptied.h). */
#include "mirror/integrity/emptied.h"

#include "base/array.h"
#include "base/log.h"
#include "base/text.h"
#include "mirror/apply/apply.h"
#include "mirror/integrity/repair.h"
#include "mirror/snapshot/sqlitedb.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define REFILL_TIMEOUT_MS 15000 /* half of the default start-timeout */

struct emptied_file {
        char *path;
        struct item published;
        uint64_t inode;
        int64_t ctime;
};

static struct {
        struct emptied_file *file;
        size_t count, capacity;
} list;

struct refill {
        struct checker checker;
        int64_t deadline_ms;
        char peer[MIRROR_NODES_MAX][IP_TEXT_SIZE]; /* "" once the node has not answered */
};

/* A database may be empty while its log has all pages. */
void emptied_record(const struct mirror_tree *tree, int fd, const char *dir, const struct manifest_row *r)
{
        char path[ITEM_PATH_SIZE];
        struct stat st;

        if (r->item.type != ITEM_FILE || r->item.size == 0 || tree_stat(tree, fd, r->name, &st) == -1 ||
            !S_ISREG(st.st_mode) || st.st_size != 0 || sqlitedb_has_log(fd, r->name, SIDECAR_WAL) ||
            sqlitedb_has_log(fd, r->name, SIDECAR_JOURNAL))
                return;
        struct emptied_file f = {.inode = st.st_ino, .ctime = item_timespec_ns(&st.st_ctim)};
        /* The row of a file that was still open has no ctime. */
        if ((r->ctime ? f.ctime > r->ctime : item_timespec_ns(&st.st_mtim) > r->item.mtime) ||
            !item_path_join(dir, r->name, path) || !ARRAY_RESERVE(list.file, list.capacity, list.count + 1))
                return;
        f.path = strdup(path);
        if (f.path && item_copy(&r->item, &f.published) == 0)
                list.file[list.count++] = f;
        else
                free(f.path);
}

void emptied_forget_all(void)
{
        for (size_t i = 0; i < list.count; i++) {
                free(list.file[i].path);
                item_destroy(&list.file[i].published);
        }
        free(list.file);
        list = (typeof(list)){0};
}

static bool may_continue(void *user, uint64_t bytes)
{
        const struct refill *r = user;
        const struct mirror *m = r->checker.mirror;

        return mirror_now_ms() < r->deadline_ms && !atomic_load(&m->stop) &&
               !atomic_load(&m->shutdown_requested);
}

/* Fetches the published content into `fd` or, if no node has that, an earlier version. */
static bool fetch(struct refill *r, struct damaged_file *d, int fd)
{
        for (int accepts_older = 0; accepts_older < 2; accepts_older++)
                for (size_t i = 0; i < ARRAY_SIZE(r->peer) && checker_report_progress(&r->checker, 0); i++) {
                        int error = r->peer[i][0] ? repair_fetch_from_node(&r->checker, r->peer[i], d,
                                                                           accepts_older, fd)
                                                  : -ESTALE;
                        if (!error)
                                return true;
                        if (error == -EHOSTUNREACH)
                                r->peer[i][0] = '\0';
                }
        return false;
}

/* The file is written in place, which keeps its hard links. */
static bool refill_file(struct refill *r, const struct emptied_file *f)
{
        const struct mirror_tree *tree = &r->checker.tree;
        struct damaged_file d = {.size = f->published.size, .mtime = f->published.mtime};
        auto_close int fd = tree_open_path(tree, f->path, O_WRONLY | O_NOFOLLOW | O_NONBLOCK);
        struct item is = f->published;
        struct stat st;

        if (fd < 0 || tree_stat(tree, fd, "", &st) == -1)
                return false;
        if (st.st_ino != f->inode || item_timespec_ns(&st.st_ctim) != f->ctime)
                return st.st_size > 0;
        memcpy(d.recorded, is.hash, MIRROR_HASH_SIZE);
        text_copy(d.path, sizeof(d.path), f->path);
        auto_close int content = tree_create_scratch_file(tree);
        if (content < 0 || !fetch(r, &d, content))
                return false;
        is.mtime = d.mtime;
        if (apply_clone_or_copy(nullptr, content, fd, d.size) < 0 || apply_file_attributes(fd, &is) < 0) {
                if (ftruncate(fd, 0) == -1)
                        log_error("%s/%s is incomplete, because haven cannot write it: %s; check the disk",
                                  tree->path, text_sanitize(d.path), strerror(errno));
                return false;
        }
        if (memcmp(d.recorded, is.hash, MIRROR_HASH_SIZE) != 0)
                log_warning(
                        "%s/%s was emptied by a power failure, and has got an earlier version from a replica",
                        tree->path, text_sanitize(d.path));
        return true;
}

static size_t refill_files(struct mirror *m, const char *addresses)
{
        struct refill r = {.checker = {.mirror = m, .progress = may_continue, .user = &r},
                           .deadline_ms = mirror_now_ms() + REFILL_TIMEOUT_MS};
        char why[TREE_ERROR_SIZE];
        size_t count = 0;

        for (size_t i = 0; i < ARRAY_SIZE(r.peer); i++)
                (void)mirror_next_word(&addresses, r.peer[i], sizeof(r.peer[i]));
        if (!checker_open(&r.checker, m->tree.path, why))
                return 0;
        for (const struct emptied_file *f = list.file; f < list.file + list.count; f++) {
                count += refill_file(&r, f);
                path_set_add_path(&m->dirty_paths,
                                  f->path); /* This process gets no events for its own writes. */
        }
        checker_close(&r.checker);
        (void)tree_sync_file_system(&m->tree);
        return count;
}

/* A node that has followed another primary since the reboot has that primary's files. */
void emptied_refill_all(struct mirror *m, const char *addresses)
{
        if (list.count > 0 && atomic_load(&m->last_primary_timeline))
                log_warning(
                        "%s: the replicas have supplied %zu of the %zu files that a power failure had emptied",
                        m->tree.path, refill_files(m, addresses), list.count);
        emptied_forget_all();
}
