/* Recognizes uploads during the primary's scans, hashes them in slices, and announces them to the replicas. */
#include "resource/mirror/primary/upload.h"

#include "base/clock.h"
#include "base/text.h"
#include "resource/mirror/apply/apply.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* A smaller file is hashed and transferred quickly enough once it is complete. */
#define SLOW_FILE_BYTES (32 << 20)
#define HASH_STEP_BYTES (4 << 20)
#define HASH_SLICE_NS   50000000 /* time for which one scan hashes one upload */
#define SETTLE_NS       20000000 /* two ticks of the slowest timestamp clock (mirror rule M4) */
/* The manifest's value "uploads" has one null-terminated "INODE PATH" for each upload. */
#define LIST_SIZE (TRANSFERS_MAX * (ITEM_PATH_SIZE + 24))

static uint64_t get_published_size(struct manifest *m, const char *dir, const char *name)
{
        auto_row struct manifest_row r = {0};

        return manifest_get(m, dir, name, &r) ? r.item.size : 0;
}

/* A file that has at most doubled in size since it was published, like a log, is no upload. Neither is a file
 * that a request or a first scan is waiting for (mirror rule M8), or that may have been moved here (rule M6). */
static bool is_upload(struct scan *l, const char *dir, const char *name, const struct stat *st)
{
        uint64_t size = (uint64_t)st->st_size;
        size_t count = 0;

        if (!l->timeline || l->has_waiters || size < APPLY_LARGE_FILE_BYTES)
                return false;
        uint64_t published = get_published_size(l->manifest, dir, name);
        if (published <= size && published >= size / 2)
                return false;
        for (const struct busy_file *f = NULL; (f = busy_files_next(l->busy_files, f));) {
                if (f->pending == PENDING_UPLOAD && f->upload.inode == st->st_ino)
                        return true;
                count += f->pending == PENDING_UPLOAD;
        }
        return count < TRANSFERS_MAX && !manifest_is_inode_out_of_sight(l->manifest, st->st_ino) &&
               !manifest_find_other_hard_link(l->manifest, st->st_ino, dir, name, (char[ITEM_PATH_SIZE]){""});
}

/* Continues to hash a file that has not changed since `u->ctime`. Returns false after a read error. */
static bool hash_slice(struct scan *l, int fd, uint64_t size, struct upload_state *u)
{
        int64_t until = clock_now_ns(CLOCK_MONOTONIC) + HASH_SLICE_NS;
        bool continues = u->hashed > 0 && hash_restore_state(l->hash, u->hash);
        uint64_t at = continues ? u->hashed : 0;

        if (!continues)
                hash_begin(l->hash);
        for (uint64_t end; at < size && clock_now_ns(CLOCK_MONOTONIC) < until; at = end) {
                end = size - at < HASH_STEP_BYTES ? size : at + HASH_STEP_BYTES;
                if (content_hash_range(l, fd, at, end) < 0)
                        return false;
        }
        hash_save_state(l->hash, continues ? u->hash : NULL);
        hash_end(l->hash, u->hash);
        u->hashed = at;
        return true;
}

bool upload_read_file(struct scan *l, int fd, const char *dir, const char *name, const struct stat *st,
                      enum content_result *ret_result, uint8_t ret_hash[static MIRROR_HASH_SIZE])
{
        int64_t ctime = item_timespec_ns(&st->st_ctim);
        uint64_t size = (uint64_t)st->st_size;
        bool has_writer = content_has_writer(fd);
        struct stat after;

        if ((!has_writer && size < SLOW_FILE_BYTES) || !is_upload(l, dir, name, st))
                return false;
        struct busy_file *f = busy_files_add(l->busy_files, dir, name);
        if (!f)
                return false;
        struct upload_state *u = &f->upload;
        bool unsettled = has_writer || llabs(clock_now_ns(CLOCK_REALTIME) - ctime) < SETTLE_NS;
        if (unsettled || u->inode != st->st_ino || u->ctime != ctime) {
                if (busy_files_record_deferral(l->busy_files, dir, name, clock_now_ns(CLOCK_MONOTONIC), size))
                        return false;
                *u = (struct upload_state){.inode = st->st_ino, .ctime = ctime};
        }
        if (!unsettled && !hash_slice(l, fd, size, u))
                return false;
        bool done = u->hashed == size && fstat(fd, &after) == 0 && item_timespec_ns(&after.st_ctim) == ctime;
        memcpy(ret_hash, u->hash, MIRROR_HASH_SIZE);
        *ret_result = done ? CONTENT_OK : CONTENT_UPLOAD;
        return true;
}

void upload_save_list(struct scan *l)
{
        char list[LIST_SIZE], saved[LIST_SIZE];
        size_t n = 0;

        list[0] = '\0';
        for (const struct busy_file *f = NULL; (f = busy_files_next(l->busy_files, f)) && n < sizeof(list);)
                if (f->pending == PENDING_UPLOAD)
                        n += 1 + text_format(list + n, sizeof(list) - n, "%llu %s",
                                             (unsigned long long)f->upload.inode, f->path);
        if (manifest_get_bytes(l->manifest, "uploads", saved, sizeof(saved)) != n ||
            memcmp(saved, list, n) != 0)
                manifest_set_bytes(l->manifest, "uploads", list, n);
}

/* Returns how many bytes of the upload a replica should fetch in advance. If the replicas have an older
 * version of similar size, a delta transfer probably costs less. */
static uint64_t get_prefetch_size(const struct mirror_tree *t, struct manifest *m,
                                  const struct proto_file_request *g)
{
        auto_close int dir = tree_open_directory(t, g->dir);
        struct stat st;

        uint64_t size = dir >= 0 && tree_stat(t, dir, g->name, &st) == 0 ? (uint64_t)st.st_size : 0;
        return size >= SLOW_FILE_BYTES && get_published_size(m, g->dir, g->name) < size / 4 ? size : 0;
}

void upload_announce(struct channel *w, const struct mirror_tree *t, struct manifest *m, bool prefetch)
{
        char list[LIST_SIZE + 1];
        size_t n = manifest_get_bytes(m, "uploads", list, LIST_SIZE);

        list[n] = '\0';
        for (char *at = list; at < list + n; at += strlen(at) + 1) {
                struct proto_upload u = {.inode = strtoull(at, &at, 10)};
                if (*at != ' ' || strlen(at) > ITEM_PATH_SIZE)
                        return;
                text_copy(u.file.name, sizeof(u.file.name), item_path_split(at + 1, u.file.dir));
                u.file.size = prefetch ? get_prefetch_size(t, m, &u.file) : 0;
                proto_send_upload(w, &u);
        }
}
