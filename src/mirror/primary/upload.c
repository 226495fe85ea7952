/* Recognizes uploads during the primary's scans, hashes them in slices, and announces them to the replicas. */
#include "mirror/primary/upload.h"

#include "base/clock.h"
#include "base/text.h"
#include "mirror/apply/apply.h"
#include "mirror/fs/sparse.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

/* A smaller file is hashed and transferred quickly enough once it is complete. */
#define SLOW_FILE_BYTES (32 << 20)
#define HASH_STEP_BYTES (4 << 20)
#define HASH_SLICE_NS   50000000 /* time for which one scan hashes one upload */
#define SETTLE_NS       20000000 /* two ticks of the slowest timestamp clock (mirror rule M4) */
/* A file is published as it is if its writer pauses for so long, because other changes may be waiting. */
#define PAUSE_MAX_NS       3000000000LL
#define NEW_FILE_AGE_S     600
#define SAMPLE_COUNT       256
#define SAMPLE_INTERVAL_NS 1000000000LL
/* A file that is filled more slowly (100 kB/s) is probably a preallocated log, and is published as it changes. */
#define FILL_NS_PER_BYTE 10000
#define FILL_GRACE_NS    10000000000LL
/* The manifest's value "uploads" has one null-terminated "INODE PATH" for each upload. */
#define LIST_SIZE (TRANSFERS_MAX * (ITEM_PATH_SIZE + 24))

static uint64_t get_published_size(struct manifest *m, const char *dir, const char *name)
{
        auto_row struct manifest_row r = {0};

        return manifest_get(m, dir, name, &r) ? r.item.size : 0;
}

static int64_t ns_since_change(const struct stat *st)
{
        return llabs(clock_now_ns(CLOCK_REALTIME) - item_timespec_ns(&st->st_ctim));
}

/* Estimates the unwritten bytes. After fallocate(), only the content shows them. */
static uint64_t count_empty_bytes(int fd, const struct stat *st)
{
        uint64_t size = (uint64_t)st->st_size, step = size / SAMPLE_COUNT, empty = 0;
        uint8_t sample[64];

        for (uint64_t i = 1; i <= SAMPLE_COUNT; i++)
                if (pread(fd, sample, sizeof(sample), (off_t)(i * step - sizeof(sample))) == sizeof(sample) &&
                    sparse_is_all_zero(sample, sizeof(sample)))
                        empty += step;
        return empty;
}

/* Returns 0 if the file system does not record the time of the file's creation. */
static int64_t get_birth_time_ns(int fd)
{
        struct statx st;

        if (statx(fd, "", AT_EMPTY_PATH, STATX_BTIME, &st) == -1 || !(st.stx_mask & STATX_BTIME))
                return 0;
        return st.stx_btime.tv_sec * NS_PER_SECOND + st.stx_btime.tv_nsec;
}

static bool was_just_created(int fd)
{
        return time(nullptr) - get_birth_time_ns(fd) / NS_PER_SECOND < NEW_FILE_AGE_S;
}

bool upload_is_being_filled(struct scan *l, int fd, const char *dir, const char *name, const struct stat *st)
{
        uint64_t size = (uint64_t)st->st_size;
        int64_t now = clock_now_ns(CLOCK_MONOTONIC);

        if (size < SLOW_FILE_BYTES || l->has_waiters || ns_since_change(st) > PAUSE_MAX_NS ||
            (!content_seems_written(st) && !content_has_writer(fd)))
                return false;
        struct busy_file *f = busy_files_add(l->busy_files, dir, name);
        if (!f)
                return false;
        struct fill_state *s = &f->fill;
        bool first = s->inode != st->st_ino;
        if (first)
                *s = (struct fill_state){.inode = st->st_ino};
        if (first ? !was_just_created(fd) : now >= s->until_ns || now - s->sampled_ns < SAMPLE_INTERVAL_NS)
                return now < s->until_ns;
        uint64_t empty = count_empty_bytes(fd, st);
        bool advanced = first ? empty > size / 2
                              : size == s->size &&
                                        empty + (uint64_t)(now - s->marked_ns) / FILL_NS_PER_BYTE <= s->empty;
        s->sampled_ns = now;
        if (advanced) /* The slowest writer needs this long to reach two more samples. */
                s->until_ns = now + FILL_GRACE_NS +
                              (int64_t)(MIN(size, 1ULL << 32) / SAMPLE_COUNT) * 2 * FILL_NS_PER_BYTE;
        if (advanced || size != s->size) {
                s->size = size;
                s->empty = empty;
                s->marked_ns = now;
        }
        return now < s->until_ns;
}

/* File systems reuse an inode number at once, so a new file often has that of one that was just deleted. */
static bool may_have_other_name(struct scan *l, int fd, const char *dir, const char *name, uint64_t inode)
{
        return (manifest_is_inode_out_of_sight(l->manifest, inode) ||
                manifest_find_other_hard_link(l->manifest, inode, dir, name, (char[ITEM_PATH_SIZE]){""})) &&
               !manifest_is_inode_reused(l->manifest, inode, get_birth_time_ns(fd));
}

/* A file that has at most doubled in size since it was published, like a log, is no upload. Neither is a file
 * that a request or a first scan is waiting for (mirror rule M8), or that may have been moved here (rule M6). */
static bool is_upload(struct scan *l, int fd, const char *dir, const char *name, const struct stat *st,
                      bool filling)
{
        uint64_t size = (uint64_t)st->st_size;
        size_t count = 0;

        if (!l->timeline || l->has_waiters || size < APPLY_LARGE_FILE_BYTES)
                return false;
        uint64_t published = get_published_size(l->manifest, dir, name);
        if (!filling && published <= size && published >= size / 2)
                return false;
        for (const struct busy_file *f = nullptr; (f = busy_files_next(l->busy_files, f));) {
                if (f->pending == PENDING_UPLOAD && f->upload.inode == st->st_ino)
                        return true;
                count += f->pending == PENDING_UPLOAD;
        }
        return count < TRANSFERS_MAX && !may_have_other_name(l, fd, dir, name, st->st_ino);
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
        hash_save_state(l->hash, continues ? u->hash : nullptr);
        hash_end(l->hash, u->hash);
        u->hashed = at;
        return true;
}

bool upload_read_file(struct scan *l, int fd, const char *dir, const char *name, const struct stat *st,
                      enum content_result *ret_result, uint8_t ret_hash[static MIRROR_HASH_SIZE])
{
        int64_t ctime = item_timespec_ns(&st->st_ctim);
        uint64_t size = (uint64_t)st->st_size;
        bool has_writer = content_has_writer(fd), filling = upload_is_being_filled(l, fd, dir, name, st);
        struct stat after;

        if ((!has_writer && size < SLOW_FILE_BYTES) || (has_writer && ns_since_change(st) > PAUSE_MAX_NS) ||
            !is_upload(l, fd, dir, name, st, filling))
                return false;
        struct busy_file *f = busy_files_add(l->busy_files, dir, name);
        if (!f)
                return false;
        struct upload_state *u = &f->upload;
        bool unsettled = has_writer || ns_since_change(st) < SETTLE_NS;
        if (unsettled || u->inode != st->st_ino || u->ctime != ctime) {
                if (filling) /* This wait does not make the file overdue if a later read is disturbed. */
                        busy_files_remove(l->busy_files, dir, name);
                else if (busy_files_record_deferral(l->busy_files, dir, name, clock_now_ns(CLOCK_MONOTONIC),
                                                    size))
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
        for (const struct busy_file *f = nullptr;
             (f = busy_files_next(l->busy_files, f)) && n < sizeof(list);)
                if (f->pending == PENDING_UPLOAD)
                        n += 1 + text_format(list + n, sizeof(list) - n, "%llu %s",
                                             (unsigned long long)f->upload.inode, f->path);
        if (manifest_get_bytes(l->manifest, "uploads", saved, sizeof(saved)) != n ||
            memcmp(saved, list, n) != 0)
                manifest_set_bytes(l->manifest, "uploads", list, n);
}

/* Nothing is fetched in advance if the replicas have an older version of similar size, because a delta transfer
 * probably costs less. */
static void describe_upload(const struct mirror_tree *t, struct manifest *m, bool prefetch,
                            struct proto_upload *u)
{
        auto_close int dir = tree_open_directory(t, u->file.dir);
        struct stat st;

        if (dir < 0 || tree_stat(t, dir, u->file.name, &st) == -1 || st.st_ino != u->inode)
                return;
        uint64_t size = (uint64_t)st.st_size;
        if (prefetch && size >= SLOW_FILE_BYTES &&
            get_published_size(m, u->file.dir, u->file.name) < size / 4)
                u->file.size = size;
        if (item_timespec_ns(&st.st_mtim) == item_timespec_ns(&st.st_ctim))
                u->written_ns = item_timespec_ns(&st.st_mtim);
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
                describe_upload(t, m, prefetch, &u);
                proto_send_upload(w, &u);
        }
}
