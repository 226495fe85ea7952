/* Serves the replicas' connections on the primary, and tracks how far each replica has caught up. */
#include "resource/mirror/primary/server.h"

#include "base/clock.h"
#include "base/text.h"
#include "resource/mirror/fs/attributes.h"
#include "resource/mirror/scan/exclude.h"
#include "resource/mirror/net/gcm.h"
#include "resource/mirror/fs/id_map.h"
#include "resource/mirror/scan/pattern.h"
#include "resource/mirror/scan/renames.h"
#include "resource/mirror/primary/file_sender.h"
#include "resource/mirror/ipc.h"
#include "resource/mirror/primary/upload.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define PATIENCE 2000 /* maximum ms for which a request waits for changes */
#define HURRY    5    /* replaces PATIENCE while a stopping primary waits for the replicas to catch up */

#define WORTH_A_REASON 1000 /* replicas are told why a change is unpublished once it is this many ms old */

#define MOMENTS 64
#define MOMENT  100 /* minimum ms between two entries of `moment` */

struct serve {
        struct serve_setup setup;
        char manifest[ITEM_PATH];
        pthread_mutex_t lock;
        pthread_cond_t news;
        bool open;
        bool prepared;      /* `seed` is valid although `open` is false */
        bool settles;       /* serve_settle() has been called */
        char why[TREE_WHY]; /* the reason for refusing replicas while `open` is false */
        const struct tree *tree;
        char epoch[24];
        uint8_t seed[HASH_SEED];
        uint64_t line, floor, version, sight, heard, before;
        struct lines past;
        struct moment { /* ring of recent versions with their times, for computing a replica's lag */
                uint64_t version;
                /* when the version was recorded, and the time up to which it includes all changes */
                int64_t at_ms, level_ms;
        } moment[MOMENTS];
        size_t moments;         /* number of entries ever added to `moment` */
        int64_t unpublished_ms; /* set by serve_unpublished() */
        char unpublished[SAY_WHY];
        struct serve_best best;
        char nodes[MIRROR_COPIES], heir[64];
        size_t whole_count; /* number of replicas that have been up to date in this timeline */
        char whole[RECEIVERS_MAX][64];
        struct receiver receiver[RECEIVERS_MAX];
        struct wire *wire[RECEIVERS_MAX];
        _Atomic uint64_t rate;
        struct snapshots *snapshots;
};

struct serve *serve_new(const struct serve_setup *setup)
{
        struct serve *s = calloc(1, sizeof(*s));
        pthread_condattr_t clock;

        if (!s)
                return NULL;
        s->snapshots = snapshots_new();
        if (!s->snapshots) {
                free(s);
                return NULL;
        }
        s->setup = *setup;
        text_copy(s->manifest, sizeof(s->manifest), setup->manifest);
        text_copy(s->why, sizeof(s->why), "is not ready to send files yet");
        pthread_mutex_init(&s->lock, NULL);
        pthread_condattr_init(&clock);
        pthread_condattr_setclock(&clock, CLOCK_MONOTONIC);
        pthread_cond_init(&s->news, &clock);
        pthread_condattr_destroy(&clock);
        return s;
}

void serve_free(struct serve *s)
{
        if (!s)
                return;
        serve_end(s, "ends");
        snapshots_free(s->snapshots);
        pthread_cond_destroy(&s->news);
        pthread_mutex_destroy(&s->lock);
        explicit_bzero(s, sizeof(*s));
        free(s);
}

struct snapshots *serve_snapshots(struct serve *s)
{
        return s->snapshots;
}

void serve_pace(struct serve *s, uint64_t rate)
{
        s->rate = rate;
}

/* --- Updates from the primary's thread --- */

void serve_prepare(struct serve *s, const uint8_t seed[static HASH_SEED])
{
        pthread_mutex_lock(&s->lock);
        memcpy(s->seed, seed, HASH_SEED);
        s->prepared = true;
        pthread_mutex_unlock(&s->lock);
}

void serve_begin(struct serve *s, const struct tree *t, const char *epoch,
                 const uint8_t seed[static HASH_SEED], uint64_t line, uint64_t floor,
                 const struct lines *past, uint64_t before)
{
        pthread_mutex_lock(&s->lock);
        s->tree = t;
        text_copy(s->epoch, sizeof(s->epoch), epoch);
        memcpy(s->seed, seed, HASH_SEED);
        s->line = line;
        s->floor = s->version = floor;
        s->sight = 0;
        memset(s->moment, 0, sizeof(s->moment));
        s->past = *past;
        s->before = before;
        s->whole_count = 0;
        s->best = (struct serve_best){0};
        s->open = true;
        pthread_mutex_unlock(&s->lock);
}

/* Returns the time up to which the published version covers all changes. */
static int64_t published_until(const struct serve *s, int64_t now)
{
        return s->unpublished_ms < now ? s->unpublished_ms : now;
}

void serve_news(struct serve *s, uint64_t version, uint64_t sight)
{
        pthread_mutex_lock(&s->lock);
        const struct moment *last = &s->moment[(s->moments + MOMENTS - 1) % MOMENTS];
        int64_t now = clock_now_ms(CLOCK_BOOTTIME);
        if (s->version > last->version && now - last->at_ms >= MOMENT)
                s->moment[s->moments++ % MOMENTS] = (struct moment){
                        .version = s->version, .at_ms = now, .level_ms = published_until(s, now)};
        s->version = version;
        s->sight = sight;
        pthread_cond_broadcast(&s->news);
        pthread_mutex_unlock(&s->lock);
}

void serve_unpublished(struct serve *s, int64_t since_ms, const char *why)
{
        pthread_mutex_lock(&s->lock);
        s->unpublished_ms = since_ms;
        text_copy(s->unpublished, sizeof(s->unpublished), why);
        pthread_mutex_unlock(&s->lock);
}

/* --- Progress of the replicas --- */

struct serve_best serve_best(struct serve *s)
{
        pthread_mutex_lock(&s->lock);
        struct serve_best best = s->best;
        pthread_mutex_unlock(&s->lock);
        return best;
}

void serve_name_heir(struct serve *s, const char *node)
{
        pthread_mutex_lock(&s->lock);
        text_copy(s->heir, sizeof(s->heir), node);
        pthread_mutex_unlock(&s->lock);
}

bool serve_has_heir(struct serve *s)
{
        pthread_mutex_lock(&s->lock);
        bool has = s->heir[0] != '\0';
        pthread_mutex_unlock(&s->lock);
        return has;
}

static bool was_whole(const struct serve *s, const char *name)
{
        for (size_t i = 0; i < s->whole_count; i++)
                if (strcmp(s->whole[i], name) == 0)
                        return true;
        return false;
}

static void note_whole(struct serve *s, const char *name)
{
        if (s->whole_count < RECEIVERS_MAX && !was_whole(s, name))
                text_copy(s->whole[s->whole_count++], sizeof(s->whole[0]), name);
}

void serve_name_nodes(struct serve *s, const char *nodes)
{
        pthread_mutex_lock(&s->lock);
        text_copy(s->nodes, sizeof(s->nodes), nodes);
        pthread_mutex_unlock(&s->lock);
}

bool serve_had_all(struct serve *s)
{
        char name[64];

        pthread_mutex_lock(&s->lock);
        bool all = s->nodes[0] != '\0';
        for (const char *at = s->nodes; *at && all; at += strcspn(at, " "), at += *at == ' ') {
                text_format(name, sizeof(name), "%.*s", (int)strcspn(at, " "), at);
                all = was_whole(s, name);
        }
        for (size_t i = 0; i < s->setup.guest_count && all; i++)
                all = was_whole(s, s->setup.guest[i].name);
        pthread_mutex_unlock(&s->lock);
        return all;
}

static bool is_empty(const struct serve *s)
{
        for (size_t i = 0; i < RECEIVERS_MAX; i++)
                if (s->wire[i])
                        return false;
        return true;
}

void serve_end(struct serve *s, const char *why)
{
        pthread_mutex_lock(&s->lock);
        s->open = s->prepared = s->settles = false;
        text_copy(s->why, sizeof(s->why), why);
        for (size_t i = 0; i < RECEIVERS_MAX; i++)
                if (s->wire[i])
                        wire_interrupt(s->wire[i]);
        pthread_cond_broadcast(&s->news);
        while (!is_empty(s))
                pthread_cond_wait(&s->news, &s->lock);
        s->tree = NULL;
        pthread_mutex_unlock(&s->lock);
}

static void wait_ms(struct serve *s, int64_t ms)
{
        struct timespec until;

        clock_gettime(CLOCK_MONOTONIC, &until);
        until.tv_sec += ms / 1000;
        until.tv_nsec += ms % 1000 * 1000000;
        if (until.tv_nsec >= 1000000000) {
                until.tv_nsec -= 1000000000;
                until.tv_sec++;
        }
        pthread_cond_timedwait(&s->news, &s->lock, &until);
}

static struct serve_settled settled(const struct serve *s, uint64_t version, uint64_t sight)
{
        struct serve_settled is = {.connected = true,
                                   .heir_named = s->heir[0] != '\0',
                                   .heir_any = strcmp(s->heir, MIRROR_ANY_HEIR) == 0};
        bool any = !is.heir_named || is.heir_any;
        char have[RECEIVERS_MAX * 64] = "", name[64];
        size_t used = 0;

        for (size_t i = 0; i < RECEIVERS_MAX; i++) {
                const struct receiver *r = &s->receiver[i];
                if (!s->wire[i] || r->guest)
                        continue;
                bool heir = any || strcmp(r->node, s->heir) == 0;
                is.connected &= r->reach >= version && r->sight >= sight && r->informed;
                is.heir |= heir && r->reach >= version;
                if (r->reach >= version)
                        used += text_format(have + used, sizeof(have) - used, "%s,", r->node);
                /* Retries of a file that never arrives do not count as progress. */
                if (heir && r->tried < version && r->active_ms > is.heir_active_ms)
                        is.heir_active_ms = r->active_ms;
        }
        is.all = s->nodes[0] != '\0';
        for (const char *at = s->nodes; *at && is.all; at += strcspn(at, " "), at += *at == ' ') {
                text_format(name, sizeof(name), "%.*s", (int)strcspn(at, " "), at);
                is.all = text_has_word(have, name);
        }
        return is;
}

struct serve_settled serve_settle(struct serve *s, uint64_t version, uint64_t sight, int ms)
{
        int64_t until = clock_now_ms(CLOCK_BOOTTIME) + ms;

        pthread_mutex_lock(&s->lock);
        s->settles = true;
        pthread_cond_broadcast(&s->news);
        struct serve_settled is = settled(s, version, sight);
        while (!(is.connected && is.heir) && clock_now_ms(CLOCK_BOOTTIME) < until) {
                wait_ms(s, until - clock_now_ms(CLOCK_BOOTTIME) + 1);
                is = settled(s, version, sight);
        }
        pthread_mutex_unlock(&s->lock);
        return is;
}

uint64_t serve_heard(struct serve *s)
{
        pthread_mutex_lock(&s->lock);
        uint64_t heard = s->heard;
        pthread_mutex_unlock(&s->lock);
        return heard;
}

size_t serve_receivers(struct serve *s, struct receiver to[static RECEIVERS_MAX])
{
        size_t n = 0;

        pthread_mutex_lock(&s->lock);
        for (size_t i = 0; i < RECEIVERS_MAX; i++)
                if (s->wire[i] && s->receiver[i].node[0])
                        to[n++] = s->receiver[i];
        pthread_mutex_unlock(&s->lock);
        return n;
}

/* --- One connection --- */

struct connection {
        struct serve *serve;
        struct wire *wire;
        const struct serve_guest *guest; /* NULL if the peer is a node */
        struct receiver *receiver;
        const struct tree *tree;
        struct manifest *manifest;
        uint64_t line;
        uint8_t seed[HASH_SEED];
        uint64_t sight;   /* the value of `sight` in the last reply */
        bool informed;    /* the last reply was sent after the stopping primary's final scan */
        uint32_t along;   /* bytes of inline content that the current reply may still carry */
        struct item root; /* the root's attributes as last sent; ITEM_GONE until then */
        struct snapshot_reader snapshots;
        uint32_t features; /* the replica's feature bits */
        struct owners owners;
        char exclude[MIRROR_EXCLUDE_BYTES]; /* the primary's exclude patterns */
};

static int place_for(struct serve *s, struct wire *w)
{
        int found = -1;

        pthread_mutex_lock(&s->lock);
        for (int i = 0; i < RECEIVERS_MAX && found == -1; i++)
                if (!s->wire[i])
                        found = i;
        if (found != -1) {
                s->wire[found] = w;
                s->receiver[found] = (struct receiver){0};
        }
        pthread_mutex_unlock(&s->lock);
        return found;
}

static void give_back(struct serve *s, int place)
{
        pthread_mutex_lock(&s->lock);
        s->wire[place] = NULL;
        pthread_cond_broadcast(&s->news);
        pthread_mutex_unlock(&s->lock);
}

static bool say_wanting(void *user, const struct content *k)
{
        say_hash(user, SAY_WANTING, k);
        return true;
}

/* Performs the handshake. Refuses a node that expects another epoch or knows a newer timeline. */
static int welcome(struct connection *c)
{
        struct serve *s = c->serve;
        struct say_hello hello;
        struct say_welcome w = {.cuts = true};
        char why[TREE_WHY] = "";
        struct reader r;
        uint8_t tag;
        int error = wire_next(c->wire, &tag, &r);

        if (error || tag != SAY_HELLO)
                return error ? error : -EBADMSG;
        hear_hello(&r, &hello);
        if (r.failed)
                return -EBADMSG;
        pthread_mutex_lock(&s->lock);
        if (!s->open)
                text_copy(why, sizeof(why), s->why);
        else if (!c->guest && strcmp(s->epoch, hello.epoch) != 0)
                text_copy(
                        why, sizeof(why),
                        "and this node have different versions of the cluster state; replication resumes automatically when both have the latest version");
        else if (!c->guest && hello.newest > s->line)
                text_copy(
                        why, sizeof(why),
                        "is restarting replication, because this replica has files from another node that became the primary more recently");
        if (!c->guest && hello.newest > s->heard)
                s->heard = hello.newest;
        text_copy(c->receiver->node, sizeof(c->receiver->node), c->guest ? c->guest->name : hello.node);
        c->receiver->guest = c->guest != NULL;
        c->tree = s->tree;
        c->line = w.line = s->line;
        w.floor = s->floor;
        w.past = s->past;
        w.before = s->before;
        memcpy(w.seed, s->seed, sizeof(w.seed));
        memcpy(c->seed, s->seed, sizeof(c->seed));
        bool prepared = !s->open && s->prepared;
        pthread_mutex_unlock(&s->lock);
        if (why[0]) {
                say_refused(c->wire, why, prepared ? c->seed : NULL);
                error = wire_flush(c->wire);
                return error ? error : -EAGAIN;
        }
        error = manifest_open(s->manifest, false, &c->manifest);
        if (error)
                return error;
        c->features = hello.features;
        c->owners.by_name = hello.features & SAY_MAPS_OWNERS;
        manifest_begin(c->manifest);
        exclude_read_primary(c->manifest, w.exclude);
        error = manifest_commit(c->manifest);
        if (error)
                return error;
        text_copy(c->exclude, sizeof(c->exclude), w.exclude);
        say_welcome(c->wire, &w);
        manifest_begin(c->manifest);
        manifest_content(c->manifest, CONTENT_LACKED, say_wanting, c->wire);
        (void)manifest_commit(c->manifest);
        say_ready(c->wire);
        return wire_flush(c->wire);
}

static bool say_left(void *user, const struct content *k)
{
        say_hash(user, SAY_LEFT, k);
        return true;
}

static bool say_moved(void *user, const struct former *f)
{
        say_former(user, f);
        return true;
}

static void note(struct connection *c, const struct say_ask *a)
{
        struct receiver *r = c->receiver;
        struct serve_best *best = &c->serve->best;

        if (a->after != r->tried)
                r->active_ms = clock_now_ms(CLOCK_BOOTTIME);
        r->tried = a->after;
        r->reach = a->reach;
        r->sight = c->sight; /* A new request shows that the replica has processed the last reply. */
        r->informed = c->informed;
        r->unfinished = a->unfinished;
        r->heard_ms = clock_now_ms(CLOCK_BOOTTIME);
        for (int i = 0; i < MOMENTS; i++) {
                const struct moment *then = &c->serve->moment[i];
                if (then->version && then->version <= a->reach && then->level_ms > r->level_ms)
                        r->level_ms = then->level_ms;
        }
        if (a->reach >= c->serve->version && published_until(c->serve, r->heard_ms) > r->level_ms)
                r->level_ms = published_until(c->serve, r->heard_ms);
        if (!r->guest && r->reach > best->reach)
                best->reach = r->reach;
        if (!r->guest && r->level_ms > best->level_ms)
                best->level_ms = r->level_ms;
        if (a->reach >= c->serve->floor && a->unfinished == 0)
                note_whole(c->serve, r->node);
        pthread_cond_broadcast(&c->serve->news);
}

/* Sends a small file's content inline with its entry, if this version introduced the content. A replica
 * already has content from earlier versions. If the file has changed meanwhile, the replica detects that by
 * the hash. */
static void send_along(struct connection *c, const char *dir, const struct row *r)
{
        static _Thread_local uint8_t bytes[SAY_SMALL];
        struct say_get g = {.size = r->is.size};

        if (r->is.kind != ITEM_FILE || r->born != r->stamp.version || r->is.size == 0 ||
            r->is.size > sizeof(bytes) || r->is.size > c->along)
                return;
        text_copy(g.dir, sizeof(g.dir), dir);
        text_copy(g.name, sizeof(g.name), r->name);
        int fd = serve_open_file(c->tree, &c->snapshots, &g);
        if (fd == -1)
                return;
        if (pread(fd, bytes, g.size, 0) == (ssize_t)g.size) {
                say_along(c->wire, bytes, g.size);
                c->along -= (uint32_t)g.size;
        }
        close(fd);
}

/* Sends the names of the item's owners, and returns the item in a form that this replica accepts. The caller
 * must release `*ret_copy`. */
static struct item prepare_item(struct connection *c, const struct item *is, struct item *ret_copy)
{
        *ret_copy = (struct item){0};
        if (c->features & SAY_KNOWS_OWNERS)
                owners_send(&c->owners, c->wire, is);
        return !(c->features & SAY_TAKES_SECURITY) && attributes_strip(is, ret_copy) == 0 ? *ret_copy : *is;
}

static bool say_row(void *user, const char *dir, const struct row *r)
{
        struct connection *c = user;
        struct row sent = *r;
        struct item copy;

        snapshot_reader_announce(&c->snapshots, dir, r->name, r->is.hash);
        sent.is = prepare_item(c, &r->is, &copy);
        say_entry(c->wire, dir, &sent, renames_has_replaced(c->manifest, r));
        item_done(&copy);
        c->receiver->active_ms = clock_now_ms(CLOCK_BOOTTIME);
        send_along(c, dir, r);
        return true;
}

/* Sends the root directory's attributes if they have changed. The root has no name, and therefore no manifest
 * entry. */
static void tell_root(struct connection *c, bool all)
{
        struct item is = {.kind = ITEM_DIRECTORY};
        struct stat st;

        if (fstat(c->tree->root, &st) == -1 || tree_extra(c->tree->root, &is.extra, &is.extra_size) < 0)
                return;
        is.mode = st.st_mode & 07777;
        is.uid = st.st_uid;
        is.gid = st.st_gid;
        if (!all && item_equal(&is, &c->root)) {
                item_done(&is);
                return;
        }
        item_done(&c->root);
        c->root = is;
        struct item copy, sent = prepare_item(c, &is, &copy);
        say_root(c->wire, &sent);
        item_done(&copy);
}

static int answer(struct connection *c, const struct say_ask *a)
{
        struct serve *s = c->serve;
        struct say_told told = {.all = a->all};

        snapshot_reader_turn(&c->snapshots, a->unfinished == 0);
        pthread_mutex_lock(&s->lock);
        note(c, a);
        uint32_t most = s->settles ? HURRY : PATIENCE;
        if (!a->all && s->open && s->version <= a->after && s->sight == c->sight && a->patience > 0)
                wait_ms(s, a->patience < most ? a->patience : most);
        /* Read `sight` before the manifest. The value is still true then, because content that goes out of
         * sight in between belongs to a later version. */
        told.sight = c->sight = s->sight;
        int64_t now = clock_now_ms(CLOCK_BOOTTIME), age = now - published_until(s, now);
        told.unpublished_ms = age < UINT32_MAX ? (uint32_t)age : UINT32_MAX;
        text_copy(told.why, sizeof(told.why), age >= WORTH_A_REASON ? s->unpublished : "");
        c->informed = s->settles;
        bool open = s->open;
        pthread_mutex_unlock(&s->lock);
        if (!open)
                return -ESHUTDOWN;
        manifest_begin(c->manifest);
        told.version = manifest_number(c->manifest, "version");
        /* Send the full listing if deletions were pruned, or if the replica is ahead because this machine was
         * reverted to a snapshot. */
        told.all |= a->after < manifest_number(c->manifest, "pruned") || a->after > told.version;
        /* A replica that gets the full listing probably has most contents already. */
        c->along = told.all ? 0 : a->along;
        if (c->features & SAY_KNOWS_OWNERS)
                owners_send_changes(&c->owners, c->wire, c->manifest);
        if (told.all)
                manifest_all(c->manifest, say_row, c);
        else
                manifest_changes(c->manifest, (struct stamp){.line = c->line, .version = a->after}, say_row,
                                 c);
        manifest_content(c->manifest, CONTENT_LEFT, say_left, c->wire);
        if (!c->guest) {
                struct stamp after = {.line = told.all ? 0 : c->line, .version = told.all ? 0 : a->after};
                manifest_former(c->manifest, after, say_moved, c->wire);
        }
        if (c->features & SAY_PREFETCHES && s->rate == 0 && !c->informed)
                upload_announce(c->wire, c->tree, c->manifest);
        int error = manifest_commit(c->manifest);
        if (told.all)
                manifest_relax(c->manifest);
        if (error)
                return error;
        tell_root(c, told.all);
        if (c->owners.unresolved)
                return -EAGAIN;
        say_told(c->wire, &told);
        return wire_flush(c->wire);
}

/* Returns true if the file is excluded. Excluded files are never announced, but a replica could guess their
 * names. */
static bool is_excluded(const struct connection *c, const struct say_get *g)
{
        char path[ITEM_PATH];

        return c->exclude[0] &&
               (!item_path(g->dir, g->name, path) || pattern_excludes(c->exclude, path, false));
}

static int talk(struct connection *c)
{
        int error = welcome(c);
        struct serve_sender sender = {.wire = c->wire,
                                      .tree = c->tree,
                                      .snapshots = &c->snapshots,
                                      .seed = c->seed,
                                      .large = c->features & SAY_TAKES_LARGE && gcm_is_fast(),
                                      .active_ms = &c->receiver->active_ms};

        while (!error) {
                struct say_ask a;
                struct say_get g;
                struct reader r;
                uint8_t tag;
                error = wire_next(c->wire, &tag, &r);
                if (error)
                        break;
                if (tag == SAY_ASK) {
                        hear_ask(&r, &a);
                        error = r.failed ? -EBADMSG : answer(c, &a);
                } else if (tag == SAY_GET || tag == SAY_SUMS || tag == SAY_CHUNKS || tag == SAY_PART) {
                        hear_get(&r, &g);
                        if (!r.failed && is_excluded(c, &g))
                                say_got(c->wire, false);
                        else if (!r.failed)
                                serve_file(&sender, tag, &g);
                        /* Flush only when no further request is waiting, so that the replies go out
                         * together. */
                        error = r.failed ? -EBADMSG : wire_wait(c->wire, 0) ? 0 : wire_flush(c->wire);
                }
        }
        return error;
}

void serve_connection(struct serve *s, int fd)
{
        struct connection c = {.serve = s, .snapshots.snapshots = s->snapshots};
        size_t who = 0;

        c.wire = wire_answer(fd, s->setup.secret, 1 + s->setup.guest_count, &who);
        c.guest = who > 0 ? &s->setup.guest[who - 1] : NULL;
        int place = c.wire ? place_for(s, c.wire) : -1;
        if (place != -1) {
                c.receiver = &s->receiver[place];
                wire_pace(c.wire, &s->rate);
                (void)talk(&c);
                snapshot_reader_turn(&c.snapshots, false);
                manifest_close(c.manifest);
                owners_clear(&c.owners);
                item_done(&c.root);
                give_back(s, place);
        }
        wire_close(c.wire);
}
