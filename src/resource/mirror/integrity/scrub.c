/* Runs two background threads: one verifies all files periodically, and the other reports and repairs the
 * damage that is found. */
#include "resource/mirror/integrity/scrub.h"

#include "base/file.h"
#include "base/json.h"
#include "base/log.h"
#include "base/text.h"
#include "resource/mirror/integrity/repair.h"

#include <string.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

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
        return json_load_file(PATH_FORMAT("%s-%s", scrub.m->manifest_path, suffix), 0, NULL);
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
        scrub.ended = p->ended = time(NULL);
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
                p.created = time(NULL);
                (void)save_state_file("scrub", scrub_progress_to_json(&p));
        }
        for (;; sleep(1)) {
                if (!scrub_is_due(&p, options->scrub_ms / 1000, time(NULL)) ||
                    !open_worker(&w, (uint64_t)options->scrub_rate))
                        continue;
                if (!p.running) {
                        p.running = true;
                        p.began = time(NULL);
                        manifest_check_integrity(w.checker.manifest);
                        (void)repair_request_full_comparison();
                }
                w.checker.auto_repair = true;
                run_verification_pass(&w.checker, &p);
                checker_close(&w.checker);
                (void)save_state_file("scrub", scrub_progress_to_json(&p));
        }
        return NULL;
}

int64_t scrub_last_completion_time(void)
{
        return scrub.ended;
}

/* --- Known and suspected damage --- */

void scrub_record_fetch(const char *dir, const char *name, uint64_t size)
{
        /* thread-local, so that fetches are counted per replica: each replica is served by its own thread */
        static _Thread_local struct {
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

static void *run_repair_thread(void *user)
{
        struct auto_repair_state a = {.saved = damage_generation()};

        for (;; sleep(1)) {
                verify_repeatedly_fetched_files();
                recheck_and_repair(&a);
                report_and_save_damage(&a, false);
        }
        return NULL;
}

void scrub_start(const struct mirror *m, const char *directory)
{
        scrub.m = m;
        scrub.directory = directory;
        json_auto_t *stored = load_state_file("damage");
        damage_from_json(stored);
        int error = mirror_start_thread(run_repair_thread, NULL);
        if (!error && m->options.scrub_ms > 0)
                error = mirror_start_thread(run_scrub_thread, NULL);
        if (error)
                log_error(
                        "%s: cannot start the background verification: %s; replication continues, but damaged files are found only by 'haven mirror verify'",
                        scrub.directory, strerror(-error));
}
