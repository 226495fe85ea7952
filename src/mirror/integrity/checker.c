/* Verifies file contents against the manifest's checksums, for the periodic scrub, `haven mirror verify` and
 * repairs. */
#include "mirror/integrity/checker.h"

#include "base/file.h"
#include "base/json.h"
#include "base/log.h"
#include "base/text.h"
#include "mirror/fs/sparse.h"
#include "mirror/integrity/repair.h"
#include "mirror/scan/content.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/vfs.h>
#include <time.h>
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
        c->manifest = nullptr;
        c->hash = nullptr;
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
                        uint64_t hole = sparse_hole_end(fd, at, size) - at;
                        hole = MIN(hole - hole % DIRECT_IO_ALIGNMENT, HOLE_HASH_STEP_BYTES);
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

/* --- The scrub ---
 *
 * Runs two background threads: one verifies all files periodically, and the other reports and repairs the
 * damage that is found. */

/* maximum delay, in seconds, between the creation of a mirror and the first verification of all its files */
#define FIRST_PASS_DELAY_S  600
#define SAVE_INTERVAL_MS    5000 /* ms between two saves of the verification's progress */
#define PROBE_INTERVAL_MS   500
#define RECHECK_INTERVAL_MS 5000
#define RETRY_MIN_MS        5000
#define RETRY_MAX_MS        600000
/* after an idle period, a worker may run ahead of the rate limit by at most this many microseconds */
#define RATE_LIMIT_BURST_US 100000
#define SUSPECT_FILES_MAX   16
#define FETCH_COUNTER_SLOTS 256
#define TIMESTAMP_MARGIN_NS 60000000000LL /* a write sets the ctime when it begins */
#define SYNC_PROBLEM_CODE   "mirror-sync-failed"

static struct {
        const struct mirror *m;
        const char *directory;
        _Atomic int64_t ended;
        pthread_mutex_t lock; /* protects `suspects` */
        struct path_set suspects;
} scrub = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* --- State files --- */

static json_t *load_state_file(const char *suffix)
{
        return json_load_file(PATH_FORMAT("%s-%s", scrub.m->manifest_path, suffix), 0, nullptr);
}

/* Writes a state file atomically, and steals the reference to `json`. */
static bool save_state_file(const char *suffix, json_t *json)
{
        auto_free char *text = json_dumps(json, JSON_COMPACT | JSON_SORT_KEYS);

        json_decref(json);
        return text && file_replace(PATH_FORMAT("%s-%s", scrub.m->manifest_path, suffix), text, strlen(text),
                                    0600) == 0;
}

json_t *scrub_progress_to_json(const struct scrub_progress *p)
{
        json_t *json =
                json_pack("{s:I, s:I, s:I, s:b}", "created", (json_int_t)p->created, "began",
                          (json_int_t)p->began, "ended", (json_int_t)p->ended, "running", (int)p->running);

        return request_set_file_name(request_set_file_name(json, "directory", p->cursor.dir), "name",
                                     p->cursor.name);
}

void scrub_progress_from_json(const json_t *json, struct scrub_progress *ret)
{
        *ret = (struct scrub_progress){.created = json_get_integer(json, "created"),
                                       .began = json_get_integer(json, "began"),
                                       .ended = json_get_integer(json, "ended"),
                                       .running = json_get_bool(json, "running")};
        if (!request_get_file_name(json, "directory", ret->cursor.dir, sizeof(ret->cursor.dir)) ||
            !request_get_file_name(json, "name", ret->cursor.name, sizeof(ret->cursor.name)))
                ret->cursor.dir[0] = ret->cursor.name[0] = '\0';
}

/* --- Code for both threads --- */

static bool is_mirroring(void)
{
        struct request_node_state node = request_get_node_state();

        return node.tree_is_open && node.role != MIRROR_GOAL_IDLE;
}

struct scrub_worker {
        struct checker checker;
        uint64_t rate;
        int64_t throttled_until_us, probed_ms;
};

static bool may_continue(struct scrub_worker *w)
{
        if (mirror_now_ms() < w->probed_ms + PROBE_INTERVAL_MS)
                return true;
        w->probed_ms = mirror_now_ms();
        return is_mirroring() && tree_is_available(&w->checker.tree);
}

static bool throttle_reads(void *user, uint64_t bytes)
{
        struct scrub_worker *w = user;
        int64_t now = mirror_now_ms() * 1000;

        w->throttled_until_us = MAX(w->throttled_until_us, now - RATE_LIMIT_BURST_US);
        if (w->rate > 0)
                w->throttled_until_us += (int64_t)(bytes * 1000000 / w->rate);
        for (; may_continue(w); now = mirror_now_ms() * 1000) {
                if (w->throttled_until_us <= now)
                        return true;
                usleep((useconds_t)MIN(w->throttled_until_us - now + 1000, RATE_LIMIT_BURST_US));
        }
        return false;
}

static bool open_worker(struct scrub_worker *w, uint64_t rate)
{
        char why[TREE_ERROR_SIZE];

        *w = (struct scrub_worker){.checker = {.mirror = scrub.m, .progress = throttle_reads, .user = w},
                                   .rate = rate};
        return is_mirroring() && checker_open(&w->checker, scrub.directory, why);
}

/* --- Verification passes --- */

bool scrub_is_due(const struct scrub_progress *p, int64_t interval_s, int64_t now)
{
        int64_t since = p->began ? p->began : p->created;
        int64_t wait = p->began || interval_s < FIRST_PASS_DELAY_S ? interval_s : FIRST_PASS_DELAY_S;

        /* The last condition starts a pass if the clock has been set far back. */
        return p->running || now >= since + wait || now < since - wait;
}

/* Runs or resumes the verification of all files. The saved cursor advances only after a file has been
 * checked, so a restart skips no file. */
static void run_verification_pass(struct checker *c, struct scrub_progress *p)
{
        int64_t saved_ms = mirror_now_ms();
        struct checker_cursor next = p->cursor;
        struct damaged_file d;
        struct manifest_row r;
        int found;

        while ((found = checker_next_file(c, &next, &r)) > 0) {
                (void)checker_verify_file(c, next.dir, &r, &d);
                manifest_row_destroy(&r);
                if (c->stopped)
                        return;
                p->cursor = next;
                if (mirror_now_ms() >= saved_ms + SAVE_INTERVAL_MS) {
                        (void)save_state_file("scrub", scrub_progress_to_json(p));
                        saved_ms = mirror_now_ms();
                }
        }
        if (found < 0)
                return;
        p->running = false;
        p->cursor.dir[0] = p->cursor.name[0] = '\0';
        scrub.ended = p->ended = time(nullptr);
}

static void *run_scrub_thread(void *user)
{
        const struct mirror_options *options = &scrub.m->options;
        static struct scrub_progress p;
        json_t *stored = load_state_file("scrub");
        struct scrub_worker w;

        scrub_progress_from_json(stored, &p);
        json_decref(stored);
        scrub.ended = p.ended;
        if (!p.created) {
                p.created = time(nullptr);
                (void)save_state_file("scrub", scrub_progress_to_json(&p));
        }
        for (;; sleep(1)) {
                if (!scrub_is_due(&p, options->scrub_ms / 1000, time(nullptr)) ||
                    !open_worker(&w, (uint64_t)options->scrub_rate))
                        continue;
                if (!p.running) {
                        p.running = true;
                        p.began = time(nullptr);
                        manifest_check_integrity(w.checker.manifest);
                        (void)repair_request_full_comparison();
                }
                w.checker.auto_repair = true;
                run_verification_pass(&w.checker, &p);
                checker_close(&w.checker);
                (void)save_state_file("scrub", scrub_progress_to_json(&p));
        }
        return nullptr;
}

int64_t scrub_last_completion_time(void)
{
        return scrub.ended;
}

/* --- Known and suspected damage --- */

void scrub_record_fetch(const char *dir, const char *name, uint64_t size)
{
        /* thread-local, so that fetches are counted per replica: each replica is served by its own thread */
        static thread_local struct {
                uint32_t id, count;
        } fetches[FETCH_COUNTER_SLOTS];
        uint32_t id = text_hash(dir) * 31 + text_hash(name) + (uint32_t)size;
        size_t i = id % FETCH_COUNTER_SLOTS;

        fetches[i].count = fetches[i].id == id ? fetches[i].count + 1 : 1;
        fetches[i].id = id;
        if (!scrub.m || fetches[i].count < 4 || (fetches[i].count & (fetches[i].count - 1)) != 0)
                return;
        LOCK_SCOPE(&scrub.lock);
        if (scrub.suspects.count < SUSPECT_FILES_MAX)
                path_set_add_name(&scrub.suspects, dir, name);
}

static void verify_file_at_path(struct checker *c, const char *path, bool automatic)
{
        struct checker_cursor at;
        struct damaged_file d;
        auto_row struct manifest_row r = {0};

        if (checker_find_file(c, path, &at, &r) <= 0)
                return;
        c->auto_repair = automatic;
        /* If the damage is already due for repair, reading the file again would add nothing. */
        if (!automatic || !damage_get(r.inode, &d) || !d.automatic)
                (void)checker_verify_file(c, at.dir, &r, &d);
}

static void verify_repeatedly_fetched_files(void)
{
        auto_paths struct path_set suspects = {0};
        char path[ITEM_PATH_SIZE];
        struct scrub_worker w;

        pthread_mutex_lock(&scrub.lock);
        path_set_move(&scrub.suspects, &suspects);
        pthread_mutex_unlock(&scrub.lock);
        if (suspects.count > 0 && open_worker(&w, 0)) {
                for (size_t i = 0; i < suspects.count; i++)
                        if (item_path_join(suspects.dir[i], path_set_entry_name(suspects.dir[i]), path))
                                verify_file_at_path(&w.checker, path, true);
                checker_close(&w.checker);
        }
}

/* Returns true while the manifest may lack entries because of a rebuild. A rebuild first erases everything,
 * including the hash seed, and then restores the seed together with the "rebuilt" flag. The two tests
 * therefore cover both phases. */
static bool is_manifest_incomplete(struct manifest *m)
{
        uint8_t seed[HASH_SEED_SIZE];

        return manifest_is_damaged() || manifest_get_bytes(m, "seed", seed, sizeof(seed)) != sizeof(seed) ||
               manifest_get_number(m, "rebuilt") != 0;
}

void scrub_recheck_damaged_files(struct checker *c)
{
        struct damaged_file d = {0};

        while (checker_report_progress(c, 0) && damage_next(d.inode, &d)) {
                bool found = false, same_checksum = false, unchanged = false;
                char path[ITEM_PATH_SIZE];

                manifest_begin(c->manifest);
                MANIFEST_FOR_EACH (link, manifest_find_by_inode(c->manifest, d.inode)) {
                        bool same = memcmp(link.row.item.hash, d.recorded, MIRROR_HASH_SIZE) == 0;
                        if ((found && link.row.missing) || (same_checksum && !same) ||
                            !item_path_join(link.dir, link.row.name, path))
                                continue;
                        found = true;
                        same_checksum = same;
                        unchanged = same && link.row.ctime == d.ctime && strcmp(path, d.path) == 0;
                        if (unchanged)
                                break;
                }
                bool incomplete = is_manifest_incomplete(c->manifest);
                if (manifest_commit(c->manifest) < 0 || unchanged)
                        continue;
                if (!same_checksum && !incomplete)
                        damage_remove(d.inode);
                /* Verify the file again even if the manifest now has a different checksum for it. The file
                 * may only have been appended to, which leaves the damaged part in place. */
                if (found)
                        verify_file_at_path(c, path, !same_checksum && d.automatic);
        }
}

struct auto_repair_state {
        /* the value of damage_generation() when the damaged files were last reported, saved to disk, and
         * submitted for repair */
        uint64_t reported, saved, attempted;
        int64_t review_at, repair_at, retry_ms;
};

static void report_and_save_damage(struct auto_repair_state *a, bool always)
{
        uint64_t generation = damage_generation();

        if (always || generation != a->reported)
                damage_report();
        a->reported = generation;
        if (generation != a->saved && save_state_file("damage", damage_to_json()))
                a->saved = generation;
}

/* Reviews the damaged files and tries to repair them. A repair that keeps failing is retried with exponential
 * backoff, because each attempt may transfer the file. */
static void recheck_and_repair(struct auto_repair_state *a)
{
        struct scrub_worker w;

        if (damage_count() == 0 || mirror_now_ms() < a->review_at || !open_worker(&w, 0))
                return;
        scrub_recheck_damaged_files(&w.checker);
        if (damage_generation() != a->attempted) {
                a->retry_ms = RETRY_MIN_MS;
                a->repair_at = 0;
        }
        report_and_save_damage(a, true);
        if (mirror_now_ms() >= a->repair_at) {
                repair_files(&w.checker, "", false);
                a->attempted = damage_generation();
                a->repair_at = mirror_now_ms() + a->retry_ms;
                a->retry_ms = MIN(2 * a->retry_ms, RETRY_MAX_MS);
        }
        checker_close(&w.checker);
        a->review_at = mirror_now_ms() + RECHECK_INTERVAL_MS;
}

void scrub_verify_unsynced_files(struct checker *c)
{
        struct tree_sync_failure failure = tree_get_sync_failure();
        struct checker_cursor next = {0};
        struct damaged_file d;
        struct manifest_row r;
        int found = syncfs(c->tree.root);

        c->auto_repair = true;
        c->read_error = 0;
        while (found >= 0 && !c->stopped && !c->read_error && (found = checker_next_file(c, &next, &r)) > 0) {
                if (r.ctime >= failure.good_ns - TIMESTAMP_MARGIN_NS)
                        (void)checker_verify_file(c, next.dir, &r, &d);
                manifest_row_destroy(&r);
        }
        if (found == 0)
                tree_clear_sync_failure(failure.count);
}

static void handle_sync_failure(void)
{
        int error = tree_get_sync_failure().error;
        struct scrub_worker w;

        if (!error) {
                mirror_problem_clear(SYNC_PROBLEM_CODE);
                return;
        }
        mirror_problem_set(SYNC_PROBLEM_CODE, "cannot flush %s to disk: %s", scrub.directory,
                           strerror(-error));
        if (open_worker(&w, 0)) {
                scrub_verify_unsynced_files(&w.checker);
                checker_close(&w.checker);
        }
}

static void *run_repair_thread(void *user)
{
        struct auto_repair_state a = {.saved = damage_generation()};

        for (;; sleep(1)) {
                handle_sync_failure();
                verify_repeatedly_fetched_files();
                recheck_and_repair(&a);
                report_and_save_damage(&a, false);
        }
        return nullptr;
}

void scrub_start(const struct mirror *m, const char *directory)
{
        scrub.m = m;
        scrub.directory = directory;
        json_auto_t *stored = load_state_file("damage");
        damage_from_json(stored);
        int error = mirror_start_thread(run_repair_thread, nullptr);
        if (!error && m->options.scrub_ms > 0)
                error = mirror_start_thread(run_scrub_thread, nullptr);
        if (error)
                log_error(
                        "%s: cannot start the background verification: %s; replication continues, but damaged files are found only by 'haven mirror verify'",
                        scrub.directory, strerror(-error));
}
