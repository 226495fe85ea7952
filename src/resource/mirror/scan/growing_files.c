/* Hashes growing files, such as logs, on the primary without rereading their old part where possible
 * (M25). */
#include "resource/mirror/scan/growing_files.h"

#include "resource/mirror/scan/append_watch.h"
#include "resource/mirror/scan/content.h"
#include "resource/mirror/integrity/damage.h"
#include "resource/mirror/mirror.h"

#include <string.h>
#include <unistd.h>

#define LEAST      (1 << 20) /* minimum file size in bytes */
#define LOGS       32        /* maximum number of watched files; each needs its own fanotify group */
#define TRUSTED_MS 300000    /* interval after which a log is read completely again */
#define ENDING     256       /* number of trailing bytes that are remembered */

static struct log {
        int watch;
        dev_t device;
        uint64_t inode;
        uint8_t hash[MIRROR_HASH]; /* hash of the content that was read last */
        /* the last bytes of that content; if they change, the file was truncated and rewritten */
        uint8_t ending[ENDING];
        int64_t read_ms; /* when the file was last read completely */
} logs[LOGS];
static size_t log_count;

static void forget(struct log *g)
{
        close(g->watch);
        *g = logs[--log_count];
}

void growth_forget(void)
{
        while (log_count > 0)
                forget(logs);
}

/* Returns the record for the file, and starts watching the file if necessary. Returns NULL if it cannot be
 * watched. */
static struct log *observe(int file, const struct stat *st)
{
        int64_t now = mirror_now_ms();

        for (size_t i = log_count; i-- > 0;)
                if (now - logs[i].read_ms > 2 * (int64_t)TRUSTED_MS)
                        forget(&logs[i]);
        for (size_t i = 0; i < log_count; i++)
                if (logs[i].device == st->st_dev && logs[i].inode == st->st_ino)
                        return &logs[i];
        int watch = log_count < LOGS && content_is_written(file) ? appenders_watch(file) : -1;
        if (watch == -1)
                return NULL;
        logs[log_count] =
                (struct log){.watch = watch, .device = st->st_dev, .inode = st->st_ino, .read_ms = now};
        return &logs[log_count++];
}

static bool read_ending(int file, uint64_t size, uint8_t ret_bytes[static ENDING])
{
        return pread(file, ret_bytes, ENDING, (off_t)(size - ENDING)) == ENDING;
}

static bool hash_range(struct look *l, int file, uint64_t from, uint64_t to,
                       uint8_t ret_hash[static MIRROR_HASH])
{
        bool whole = content_hash_more(l, file, from, to) == 0;

        hash_end(l->hash, ret_hash);
        return whole;
}

/* Hashes only the appended part, continuing from the cached hash state. Sets `*ret_untouched` if no program
 * has written to the old part. Returns false if the whole file must be read. */
static bool read_new_part(struct look *l, int file, const struct log *g, const struct item *old,
                          uint64_t size, uint8_t ret_hash[static MIRROR_HASH], bool *ret_untouched)
{
        uint8_t ending[ENDING];
        bool hashed = !l->awaited && mirror_now_ms() - g->read_ms <= TRUSTED_MS &&
                      hash_resume(l->hash, old->hash) && hash_range(l, file, old->size, size, ret_hash);
        bool continues = memcmp(g->hash, old->hash, MIRROR_HASH) == 0 &&
                         read_ending(file, old->size, ending) && memcmp(ending, g->ending, ENDING) == 0;

        /* Call appenders_only() after reading, so that its answer covers the data just read. Call it even if
         * the whole file must be read anyway, because that consumes the events from before the complete
         * read. */
        *ret_untouched = appenders_only(g->watch, file) && continues;
        return *ret_untouched && hashed;
}

/* Records possible damage if the old part of a log has changed although the log was only appended to (M27). A
 * write through a memory mapping could also explain the change. */
static void suspect_damage(struct look *l, int file, const char *dir, const struct row *old)
{
        struct damage d = {
                .inode = old->inode, .mtime = old->is.mtime, .size = old->is.size, .kind = DAMAGE_AMBIGUOUS};

        memcpy(d.recorded, old->is.hash, MIRROR_HASH);
        if (item_path(dir, old->name, d.path) && content_hash(l, file, d.size, d.found) == 0 &&
            memcmp(d.found, d.recorded, MIRROR_HASH) != 0)
                (void)damage_put(&d);
}

/* Hashes the whole file, and verifies that it has only grown. The old part must still have its recorded hash.
 * The new part must hash identically before and after the full read. */
static bool read_all(struct look *l, int file, const struct item *old, uint64_t size,
                     uint8_t ret_hash[static MIRROR_HASH])
{
        uint8_t before[MIRROR_HASH], after[MIRROR_HASH], beginning[MIRROR_HASH];

        hash_begin(l->hash);
        if (!hash_range(l, file, old->size, size, before))
                return false;
        hash_begin(l->hash);
        if (!hash_range(l, file, 0, old->size, beginning) || memcmp(beginning, old->hash, MIRROR_HASH) != 0 ||
            !hash_range(l, file, old->size, size, ret_hash))
                return false;
        hash_keep(l->hash, old->hash);
        hash_begin(l->hash);
        return hash_range(l, file, old->size, size, after) && memcmp(before, after, MIRROR_HASH) == 0;
}

static bool read_grown(struct look *l, int file, const struct stat *st, const char *dir,
                       const struct row *row, uint8_t ret_hash[static MIRROR_HASH])
{
        const struct item *old = &row->is;
        uint64_t size = (uint64_t)st->st_size;
        struct log *g = observe(file, st);
        uint8_t ending[ENDING];
        bool known = read_ending(file, size, ending), untouched = false;
        bool appended = known && g && read_new_part(l, file, g, old, size, ret_hash, &untouched);

        if (appended)
                hash_keep(l->hash, old->hash);
        known = appended || (known && read_all(l, file, old, size, ret_hash));
        if (!known && untouched)
                suspect_damage(l, file, dir, row);
        if (g && !known)
                forget(g);
        if (!g || !known)
                return known;
        memcpy(g->hash, ret_hash, MIRROR_HASH);
        memcpy(g->ending, ending, ENDING);
        if (!appended)
                g->read_ms = mirror_now_ms();
        return true;
}

bool growth_read(struct look *l, int file, const char *dir, const char *name, const struct stat *st,
                 uint8_t ret_hash[static MIRROR_HASH])
{
        uint64_t size = (uint64_t)st->st_size;
        struct row old;

        if (!l->line || size < LEAST || st->st_nlink != 1 || !manifest_get(l->manifest, dir, name, &old))
                return false;
        bool read = old.is.kind == ITEM_FILE && old.inode == st->st_ino && old.is.size < size &&
                    old.is.size >= size / 2 && read_grown(l, file, st, dir, &old, ret_hash);
        row_done(&old);
        return read;
}
