/* Finds the pages that SQLite's commits have changed, from the journal or WAL (mirror rule M41).
 *
 * SQLite deletes a journal after each commit, and a WAL when the last connection ends. A fanotify event for
 * the closed file carries a descriptor, through which the deleted file can still be read.
 *
 * SQLite counts its commits: in the database's header or, in WAL mode, in the -shm file. The marked pages are
 * complete only if the logs have shown as many commits as SQLite has counted. */
#include "mirror/snapshot/snapshot.h"

#include "base/cleanup.h"
#include "base/io.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fanotify.h>
#include <unistd.h>

#define EVENTS_MAX 16384 /* the size of a full queue; a busy directory never stops producing events */

/* The header of the -shm file, which stores it twice, in the byte order of the machine. */
struct wal_index {
        uint32_t version, unused, commits, flags, frames, pages, frame_sum[2], salt[2], sum[2];
};

struct commit_watch {
        int events;
        char name[ITEM_NAME_SIZE];
        struct sqlitedb_pages *changed;
        int sidecar[SQLITEDB_SIDECAR_COUNT]; /* the newest file of each kind, or -1 */
        struct sqlitedb_wal_position wal;
        pid_t wal_users[64]; /* processes that have closed the WAL, indexed by their lowest bits */
        bool uses_wal;
        int64_t log_ctime; /* the last change, which may be the deletion, of a log with a commit */
        uint32_t seen;     /* commits found in the WALs */
        uint32_t counted;  /* commits according to the earlier -shm files */
        /* the commit counter in the header page of the last journal, or -1 if it lacked that page */
        int64_t journal_counter;
        bool foreign_write; /* the database may have been written without a log */
        /* as of the last commit_watch_check(), and as of the last one that was accepted */
        struct commit_balance {
                uint32_t unseen; /* commits that were counted, but not found in a WAL */
                /* the header's commit counter, or -2 in WAL mode; each journal that begins there advances it */
                int64_t counter;
                int64_t ctime;
                bool journal_open; /* a journal existed, and has not been closed since */
        } checked, accepted;
};

struct commit_watch *commit_watch_new(int dir, const char *name, struct sqlitedb_pages *changed)
{
        struct commit_watch *w = malloc(sizeof(*w));

        if (!w)
                return nullptr;
        *w = (struct commit_watch){.changed = changed, .sidecar = {-1, -1, -1}};
        text_copy(w->name, sizeof(w->name), name);
        w->events = fanotify_init(FAN_CLASS_NOTIF | FAN_CLOEXEC | FAN_NONBLOCK,
                                  O_NONBLOCK | O_LARGEFILE | O_CLOEXEC /* read-only */);
        if (fanotify_mark(w->events, FAN_MARK_ADD, FAN_CLOSE_WRITE | FAN_EVENT_ON_CHILD, dir, ".") == -1)
                cleanup_close(&w->events);
        return w;
}

void commit_watch_free(struct commit_watch *w)
{
        for (size_t i = 0; i < SQLITEDB_SIDECAR_COUNT; i++)
                cleanup_close(&w->sidecar[i]);
        cleanup_close(&w->events);
        free(w);
}

/* --- Reading the logs --- */

static int mark_wal_page(void *user, uint32_t page, const uint8_t *bytes, uint32_t size)
{
        sqlitedb_mark_page(user, page);
        return 0;
}

/* SQLite does not journal a free page that it reuses, but only the trunk page of the free list that names it.
 * A trunk page holds the number of the next one, a count, and the numbers of free pages. A B-tree page begins
 * with a nonzero byte, which would be too high a page number. */
static int mark_journal_page(void *user, uint32_t page, const uint8_t *bytes, uint32_t size)
{
        struct commit_watch *w = user;
        uint32_t count = load_be32(bytes + 4);

        sqlitedb_mark_page(w->changed, page);
        if (page == 1)
                w->journal_counter = load_be32(bytes + 24);
        for (size_t i = 0; bytes[0] == 0 && count <= size / 4 - 2 && i < count; i++)
                sqlitedb_mark_page(w->changed, load_be32(bytes + 8 + 4 * i));
        return 0;
}

static void read_journal(struct commit_watch *w, int fd)
{
        uint8_t header[SQLITEDB_LOG_HEADER_SIZE] = {0};

        w->journal_counter = -1;
        w->foreign_write |= io_pread_all(fd, header, sizeof(header), 0) < 0 ||
                            sqlitedb_read_journal(fd, header, mark_journal_page, w) < 0;
        /* Pages beyond the former end of the database are not journaled. */
        for (uint32_t page = w->changed->count; page > load_be32(header + 16); page--)
                sqlitedb_mark_page(w->changed, page);
}

static bool read_wal_index(const struct commit_watch *w, struct wal_index *ret_index)
{
        struct wal_index copy[2] = {0};
        bool valid = io_pread_all(w->sidecar[SIDECAR_SHM], copy, sizeof(copy), 0) == 0 &&
                     memcmp(&copy[0], &copy[1], sizeof(copy[0])) == 0;

        *ret_index = copy[0];
        return valid;
}

static void note_log_ctime(struct commit_watch *w, int fd)
{
        struct stat st;

        if (fstat(fd, &st) == 0 && item_timespec_ns(&st.st_ctim) > w->log_ctime)
                w->log_ctime = item_timespec_ns(&st.st_ctim);
}

static bool describes_wal(const struct wal_index *index, const uint8_t *header)
{
        return memcmp(index->salt, header + 16, sizeof(index->salt)) == 0;
}

static void read_new_frames(struct commit_watch *w, const struct wal_index *index)
{
        uint32_t before = w->wal.commits;

        (void)sqlitedb_read_wal(w->sidecar[SIDECAR_WAL], &w->wal,
                                index && describes_wal(index, w->wal.header) ? index->frames : UINT32_MAX,
                                mark_wal_page, w->changed);
        w->seen += w->wal.commits - before;
        if (w->wal.commits > 0)
                note_log_ctime(w, w->sidecar[SIDECAR_WAL]);
}

/* Reads the commits that `index` has counted, or all if it is NULL. SQLite restarts a WAL by overwriting its
 * beginning, so the last frames from before a restart are usually still there. */
static void read_wal(struct commit_watch *w, const struct wal_index *index)
{
        struct sqlitedb_wal_position start = {0};

        read_new_frames(w, index);
        if (io_pread_all(w->sidecar[SIDECAR_WAL], start.header, sizeof(start.header), 0) < 0 ||
            memcmp(start.header, w->wal.header, sizeof(start.header)) == 0 ||
            (index && !describes_wal(index, start.header)))
                return;
        w->wal = start;
        read_new_frames(w, index);
}

/* Makes a duplicate of `fd`, which may be -1, the newest file of its kind. Finishes reading the previous one. */
static void switch_sidecar(struct commit_watch *w, size_t kind, int fd)
{
        struct wal_index index;
        struct stat old, new;

        if (fstat(fd, &new) == 0 && fstat(w->sidecar[kind], &old) == 0 && old.st_ino == new.st_ino)
                return;
        if (kind == SIDECAR_WAL) {
                read_wal(w, nullptr);
                w->wal = (struct sqlitedb_wal_position){0};
        }
        if (kind == SIDECAR_SHM && read_wal_index(w, &index))
                w->counted += index.commits;
        cleanup_close(&w->sidecar[kind]);
        w->sidecar[kind] = fcntl(fd, F_DUPFD_CLOEXEC, 0);
}

/* --- Events --- */

static bool has_suffix(const char *name, const char *database, const char *suffix)
{
        size_t n = strlen(database), end = n + strlen(suffix);

        return strncmp(name, database, n) == 0 && strncmp(name + n, suffix, end - n) == 0 &&
               (!name[end] || strcmp(name + end, " (deleted)") == 0);
}

static bool is_linked(int fd)
{
        struct stat st;

        return fstat(fd, &st) == 0 && st.st_nlink > 0;
}

/* A journal that SQLite does not delete may already belong to a later transaction. */
static void handle_closed_journal(struct commit_watch *w, int fd)
{
        w->foreign_write |= is_linked(fd) || w->uses_wal;
        w->accepted.journal_open = false;
        read_journal(w, fd);
        w->accepted.counter += w->journal_counter == w->accepted.counter;
}

static void handle_closed_file(struct commit_watch *w, int fd, pid_t pid)
{
        pid_t *wal_user = &w->wal_users[(size_t)pid % ARRAY_SIZE(w->wal_users)];
        char path[LONG_PATH_SIZE];
        const char *name = fd >= 0 && long_path_from_fd(fd, 0, path) > 0 ? strrchr(path, '/') : nullptr;

        /* SQLite closes the WAL before the database. A program such as cp closes only the database. */
        w->foreign_write |= !name || (has_suffix(name + 1, w->name, "") && w->uses_wal && *wal_user != pid);
        for (size_t kind = 0; name && kind < SQLITEDB_SIDECAR_COUNT; kind++) {
                if (!has_suffix(name + 1, w->name, sqlitedb_suffixes[kind]))
                        continue;
                switch_sidecar(w, kind, fd);
                if (kind == SIDECAR_WAL)
                        *wal_user = pid;
                if (kind == SIDECAR_JOURNAL)
                        handle_closed_journal(w, fd);
        }
}

void commit_watch_read_events(struct commit_watch *w)
{
        struct fanotify_event_metadata event;

        for (int reads = 0; w->events != -1; reads++) {
                /* One event at a time, because the kernel reports a failure only for the first of a read. */
                ssize_t n = reads < EVENTS_MAX ? read(w->events, &event, sizeof(event)) : 0;
                if (n != sizeof(event)) {
                        w->foreign_write |= n != -1 || errno != EAGAIN;
                        return;
                }
                handle_closed_file(w, event.fd, event.pid);
                cleanup_close(&event.fd);
        }
}

/* Processes the closed files, and then those that SQLite still has open. Returns true if a journal exists. */
static bool update_sidecars(struct commit_watch *w, int dir)
{
        int live[SQLITEDB_SIDECAR_COUNT];

        for (size_t kind = 0; kind < SQLITEDB_SIDECAR_COUNT; kind++)
                live[kind] = sqlitedb_open_sidecar(dir, w->name, kind, &(struct stat){0});
        commit_watch_read_events(w);
        note_log_ctime(w, w->sidecar[SIDECAR_JOURNAL]);
        for (size_t kind = 0; kind < SQLITEDB_SIDECAR_COUNT; kind++) {
                if (is_linked(live[kind]))
                        switch_sidecar(w, kind, live[kind]);
                cleanup_close(&live[kind]);
        }
        return is_linked(w->sidecar[SIDECAR_JOURNAL]);
}

enum commit_coverage commit_watch_check(struct commit_watch *w, int dir, int fd, const struct sqlitedb *db)
{
        struct commit_balance *now = &w->checked;
        struct wal_index index;
        uint8_t header[28] = {0};

        now->journal_open = update_sidecars(w, dir);
        now->ctime = item_timespec_ns(&db->file.st_ctim);
        w->foreign_write |= io_pread_all(fd, header, sizeof(header), 0) < 0;
        w->uses_wal = header[18] == 2;
        w->journal_counter = -1;
        if (db->log_type == SQLITEDB_JOURNAL)
                read_journal(w, db->log_fd);
        bool indexed = read_wal_index(w, &index);
        read_wal(w, is_linked(w->sidecar[SIDECAR_WAL]) ? &index : nullptr);
        now->unseen = w->counted + index.commits - w->seen;
        now->counter = w->uses_wal                ? -2
                       : w->journal_counter != -1 ? w->journal_counter
                                                  : (int64_t)load_be32(header + 24);
        /* With locking_mode EXCLUSIVE, SQLite neither closes the journal nor counts the commits. Otherwise it
         * deletes the log after its last write to the database. */
        if (w->foreign_write ||
            (now->ctime != w->accepted.ctime &&
             (w->accepted.journal_open || (db->log_type == SQLITEDB_NO_LOG && now->ctime > w->log_ctime))))
                return COMMITS_BYPASSED;
        bool countable = w->events != -1 &&
                         (db->log_type != SQLITEDB_WAL || (indexed && is_linked(w->sidecar[SIDECAR_SHM])));
        return countable && now->unseen == w->accepted.unseen && now->counter == w->accepted.counter
                       ? COMMITS_ALL_SEEN
                       : COMMITS_MISSED;
}

void commit_watch_accept(struct commit_watch *w)
{
        w->accepted = w->checked;
        w->foreign_write = false;
}
