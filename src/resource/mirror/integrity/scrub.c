/* Runs two background threads: one verifies all files periodically, and the other reports and repairs the
 * damage that is found. */
#include "resource/mirror/integrity/scrub.h"

#include "base/file.h"
#include "base/log.h"
#include "base/text.h"
#include "resource/mirror/integrity/repair.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define FIRST_PASS_S  600  /* maximum delay of the first pass after the first start */
#define SAVE_EVERY    5000 /* this and the following four intervals are in ms */
#define PROBE_EVERY   500
#define REVIEW_EVERY  5000
#define RETRY_FIRST   5000
#define RETRY_LONGEST 600000
/* after an idle period, a worker may run ahead of the rate limit by at most this many microseconds */
#define BURST_US 100000
#define SUSPECTS 16
#define FETCHES  256

static struct {
        const struct mirror *m;
        const char *directory;
        _Atomic int64_t ended;
        pthread_mutex_t lock; /* protects `suspects` */
        struct marks suspects;
} scrub = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* --- State files --- */

static json_t *load(const char *suffix)
{
        char path[ITEM_PATH];

        text_format(path, sizeof(path), "%s-%s", scrub.m->manifest_path, suffix);
        return json_load_file(path, 0, NULL);
}

/* Writes a state file atomically, and steals the reference to `json`. */
static bool save(const char *suffix, json_t *json)
{
        char path[ITEM_PATH], *text = json_dumps(json, JSON_COMPACT | JSON_SORT_KEYS);

        text_format(path, sizeof(path), "%s-%s", scrub.m->manifest_path, suffix);
        bool saved = text && file_replace(path, text, strlen(text), 0600) == 0;
        free(text);
        json_decref(json);
        return saved;
}

json_t *scrub_progress_to_json(const struct scrub_progress *p)
{
        json_t *json =
                json_pack("{s:I, s:I, s:I, s:b}", "created", (json_int_t)p->created, "began",
                          (json_int_t)p->began, "ended", (json_int_t)p->ended, "running", (int)p->running);

        return request_set_name(request_set_name(json, "directory", p->cursor.dir), "name", p->cursor.name);
}

void scrub_progress_from_json(const json_t *json, struct scrub_progress *ret)
{
        *ret = (struct scrub_progress){.created = json_integer_value(json_object_get(json, "created")),
                                       .began = json_integer_value(json_object_get(json, "began")),
                                       .ended = json_integer_value(json_object_get(json, "ended")),
                                       .running = json_is_true(json_object_get(json, "running"))};
        if (!request_get_name(json, "directory", ret->cursor.dir, sizeof(ret->cursor.dir)) ||
            !request_get_name(json, "name", ret->cursor.name, sizeof(ret->cursor.name)))
                ret->cursor.dir[0] = ret->cursor.name[0] = '\0';
}

/* --- Code for both threads --- */

static bool is_mirroring(void)
{
        struct request_node node;

        request_get_node(&node);
        return node.tree_is_open && node.role != MIRROR_REST;
}

struct worker {
        struct checker checker;
        uint64_t rate;
        int64_t free_us, probed_ms;
};

static bool may_continue(struct worker *w)
{
        if (mirror_now_ms() < w->probed_ms + PROBE_EVERY)
                return true;
        w->probed_ms = mirror_now_ms();
        return is_mirroring() && tree_is_there(&w->checker.tree);
}

static bool throttle(void *user, uint64_t bytes)
{
        struct worker *w = user;
        int64_t now = mirror_now_ms() * 1000;

        if (w->free_us < now - BURST_US)
                w->free_us = now - BURST_US;
        if (w->rate > 0)
                w->free_us += (int64_t)(bytes * 1000000 / w->rate);
        for (; may_continue(w); now = mirror_now_ms() * 1000) {
                if (w->free_us <= now)
                        return true;
                usleep((useconds_t)(w->free_us - now < BURST_US ? w->free_us - now + 1000 : BURST_US));
        }
        return false;
}

static bool open_worker(struct worker *w, uint64_t rate)
{
        char why[TREE_WHY];

        *w = (struct worker){.checker = {.m = scrub.m, .progress = throttle, .user = w}, .rate = rate};
        return is_mirroring() && checker_open(&w->checker, scrub.directory, why);
}

/* --- Verification passes --- */

bool scrub_is_due(const struct scrub_progress *p, int64_t interval_s, int64_t now)
{
        int64_t since = p->began ? p->began : p->created;
        int64_t wait = p->began || interval_s < FIRST_PASS_S ? interval_s : FIRST_PASS_S;

        /* The last condition starts a pass if the clock has been set far back. */
        return p->running || now >= since + wait || now < since - wait;
}

/* Runs or resumes a pass. The stored cursor is never ahead of the files that have been checked. */
static void run_pass(struct checker *c, struct scrub_progress *p)
{
        int64_t saved_ms = mirror_now_ms();
        struct checker_cursor next = p->cursor;
        struct damage d;
        struct row r;
        int found;

        while ((found = checker_next(c, &next, &r)) > 0) {
                (void)checker_check(c, next.dir, &r, &d);
                row_done(&r);
                if (c->stopped)
                        return;
                p->cursor = next;
                if (mirror_now_ms() >= saved_ms + SAVE_EVERY) {
                        (void)save("scrub", scrub_progress_to_json(p));
                        saved_ms = mirror_now_ms();
                }
        }
        if (found < 0)
                return;
        p->running = false;
        p->cursor.dir[0] = p->cursor.name[0] = '\0';
        scrub.ended = p->ended = time(NULL);
}

static void *run_scrub(void *user)
{
        const struct mirror_options *options = &scrub.m->options;
        static struct scrub_progress p;
        json_t *stored = load("scrub");
        struct worker w;

        scrub_progress_from_json(stored, &p);
        json_decref(stored);
        scrub.ended = p.ended;
        if (!p.created) {
                p.created = time(NULL);
                (void)save("scrub", scrub_progress_to_json(&p));
        }
        for (;; sleep(1)) {
                if (!scrub_is_due(&p, options->scrub_ms / 1000, time(NULL)) ||
                    !open_worker(&w, (uint64_t)options->scrub_rate))
                        continue;
                if (!p.running) {
                        p.running = true;
                        p.began = time(NULL);
                        manifest_check(w.checker.manifest);
                        (void)repair_request_comparison();
                }
                w.checker.automatic = true;
                run_pass(&w.checker, &p);
                checker_close(&w.checker);
                (void)save("scrub", scrub_progress_to_json(&p));
        }
        return NULL;
}

int64_t scrub_last_ended(void)
{
        return scrub.ended;
}

/* --- Known and suspected damage --- */

void scrub_note_fetch(const char *dir, const char *name, uint64_t size)
{
        static _Thread_local struct {
                uint32_t id, count;
        } fetches[FETCHES]; /* per replica, because each is served by its own thread */
        uint32_t id = text_id(dir) * 31 + text_id(name) + (uint32_t)size;
        size_t i = id % FETCHES;

        fetches[i].count = fetches[i].id == id ? fetches[i].count + 1 : 1;
        fetches[i].id = id;
        if (!scrub.m || fetches[i].count < 4 || (fetches[i].count & (fetches[i].count - 1)) != 0)
                return;
        pthread_mutex_lock(&scrub.lock);
        if (scrub.suspects.count < SUSPECTS)
                marks_add_name(&scrub.suspects, dir, name);
        pthread_mutex_unlock(&scrub.lock);
}

static void check_path(struct checker *c, const char *path, bool automatic)
{
        struct checker_cursor at;
        struct damage d;
        struct row r;

        if (checker_find(c, path, &at, &r) <= 0)
                return;
        c->automatic = automatic;
        /* The damage is already due for repair, so reading the file again would add nothing. */
        if (automatic && damage_get(r.inode, &d) && d.automatic) {
                row_done(&r);
                return;
        }
        (void)checker_check(c, at.dir, &r, &d);
        row_done(&r);
}

static void check_suspects(void)
{
        struct marks suspects = {0};
        char path[ITEM_PATH];
        struct worker w;

        pthread_mutex_lock(&scrub.lock);
        marks_move(&scrub.suspects, &suspects);
        pthread_mutex_unlock(&scrub.lock);
        if (suspects.count > 0 && open_worker(&w, 0)) {
                for (size_t i = 0; i < suspects.count; i++)
                        if (item_path(suspects.dir[i], marks_name(suspects.dir[i]), path))
                                check_path(&w.checker, path, true);
                checker_close(&w.checker);
        }
        marks_clear(&suspects);
}

struct sighting {
        const struct damage *damage;
        bool found, same_checksum, unchanged;
        char path[ITEM_PATH];
};

static bool sight(void *user, const char *dir, const struct row *r)
{
        struct sighting *s = user;
        bool same_checksum = memcmp(r->is.hash, s->damage->recorded, MIRROR_HASH) == 0;

        if ((s->found && r->missing) || (s->same_checksum && !same_checksum) ||
            !item_path(dir, r->name, s->path))
                return true;
        s->found = true;
        s->same_checksum = same_checksum;
        s->unchanged = same_checksum && r->ctime == s->damage->ctime && strcmp(s->path, s->damage->path) == 0;
        return !s->unchanged;
}

/* Returns true while the manifest may lack entries because of a rebuild. A rebuild first erases everything,
 * including the hash seed, and then restores the seed together with the "rebuilt" flag. The two tests
 * therefore cover both phases. */
static bool is_incomplete(struct manifest *m)
{
        uint8_t seed[HASH_SEED];

        return manifest_is_damaged() || manifest_bytes(m, "seed", seed, sizeof(seed)) != sizeof(seed) ||
               manifest_number(m, "rebuilt") != 0;
}

void scrub_review(struct checker *c)
{
        struct damage d = {0};

        while (checker_continues(c, 0) && damage_next(d.inode, &d)) {
                struct sighting s = {.damage = &d};

                manifest_begin(c->manifest);
                manifest_with_inode(c->manifest, d.inode, sight, &s);
                bool incomplete = is_incomplete(c->manifest);
                if (manifest_commit(c->manifest) < 0 || s.unchanged)
                        continue;
                if (!s.same_checksum && !incomplete)
                        damage_remove(d.inode);
                /* Check the file again even if its checksum is new, because an append in place keeps the
                 * damage. */
                if (s.found)
                        check_path(c, s.path, !s.same_checksum && d.automatic);
        }
}

struct attendant {
        uint64_t reported, saved, attempted; /* values of damage_generation() */
        int64_t review_at, repair_at, retry_ms;
};

static void report(struct attendant *a, bool always)
{
        uint64_t generation = damage_generation();

        if (always || generation != a->reported)
                damage_report();
        a->reported = generation;
        if (generation != a->saved && save("damage", damage_to_json()))
                a->saved = generation;
}

/* Reviews the damaged files and tries to repair them. A repair that keeps failing is retried with exponential
 * backoff, because each attempt may transfer the file. */
static void attend(struct attendant *a)
{
        struct worker w;

        if (damage_count() == 0 || mirror_now_ms() < a->review_at || !open_worker(&w, 0))
                return;
        scrub_review(&w.checker);
        if (damage_generation() != a->attempted) {
                a->retry_ms = RETRY_FIRST;
                a->repair_at = 0;
        }
        report(a, true);
        if (mirror_now_ms() >= a->repair_at) {
                repair_files(&w.checker, "", false);
                a->attempted = damage_generation();
                a->repair_at = mirror_now_ms() + a->retry_ms;
                a->retry_ms = 2 * a->retry_ms < RETRY_LONGEST ? 2 * a->retry_ms : RETRY_LONGEST;
        }
        checker_close(&w.checker);
        a->review_at = mirror_now_ms() + REVIEW_EVERY;
}

static void *run_attendant(void *user)
{
        struct attendant a = {.saved = damage_generation()};

        for (;; sleep(1)) {
                check_suspects();
                attend(&a);
                report(&a, false);
        }
        return NULL;
}

static void start_thread(void *(*run)(void *user))
{
        pthread_t thread;
        int error = pthread_create(&thread, NULL, run, NULL);

        if (error)
                log_error(
                        "%s: cannot start the background verification: %s; replication continues, but damaged files are found only by 'haven mirror verify'",
                        scrub.directory, strerror(error));
        else
                pthread_detach(thread);
}

void scrub_start(const struct mirror *m, const char *directory)
{
        scrub.m = m;
        scrub.directory = directory;
        json_t *stored = load("damage");
        damage_from_json(stored);
        json_decref(stored);
        start_thread(run_attendant);
        if (m->options.scrub_ms > 0)
                start_thread(run_scrub);
}
