/* The main loop of the replica role: connects to the primary, requests its changes, and applies them to the
 * local tree. */
#include "resource/mirror/replica/replica.h"

#include "base/text.h"
#include "base/net/vrf.h"
#include "resource/mirror/trash/deletions.h"
#include "resource/mirror/apply/symlink_order.h"
#include "resource/mirror/replica/change_hook.h"
#include "resource/mirror/integrity/repair.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define CALL_PATIENCE 2000 /* connect timeout, in ms */
#define PATIENCE      500  /* ms for which the primary may delay its reply to wait for changes */
/* replaces PATIENCE while applied changes await a sync, which a batch that follows soon can share */
#define LINGER 50
#define ALONG  (4 << 20) /* maximum bytes of inline file content in one reply */
#define AGAIN  300       /* ms between connection attempts */
#define FULL   3000      /* ms before a retry when the disk is full */
#define WORD   1000      /* ms to wait for haven-core to name a primary */
/* ms after which a receiver accepts a primary with older files than its own (M10) */
#define OLDER 60000
/* Replaced files stay held back while any entry is unapplied, but at most for this many ms, because some
 * entries can never be applied. */
#define HOLD  60000
#define NAMES 10000 /* the former names are pruned each time this many have arrived */
#define JUMP  2000  /* if the lag drops by more ms than this, haven-core is notified at once */

/* --- Callbacks for struct copy_owner --- */

static int ask_for(void *user, const struct wanted *w, uint64_t offset)
{
        struct follow *f = user;

        return follow_ask(f, offset > 0 ? SAY_PART : SAY_GET, w, offset, w->is.size);
}

static const void *along(void *user, const struct wanted *w)
{
        struct follow *f = user;

        return f->along ? along_get(f->along, w->is.hash, w->is.size) : NULL;
}

static int receive(void *user, const struct wanted *w, int fd)
{
        const struct follow *f = user;

        if (w->is.size >= COPY_LARGE)
                trash_make_room(f->m->trash, w->is.size);
        int error = fd < 0 ? -EIO : ftruncate(fd, (off_t)w->is.size) == -1 ? -errno : 0;

        return follow_receive(user, w, fd, error);
}

/* --- One connection to the primary --- */

static int call(const struct mirror *m, const struct ip *owner)
{
        struct sockaddr_storage address;
        socklen_t size = ip_to_sockaddr(owner, m->port, &address);
        int fd = socket(address.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), error = 0;
        socklen_t n = sizeof(error);

        if (fd == -1)
                return -errno;
        if (vrf_bind(fd, vrf_toward(owner, &m->own)) == -1 ||
            (connect(fd, (struct sockaddr *)&address, size) == -1 && errno != EINPROGRESS))
                error = errno;
        struct pollfd p = {.fd = fd, .events = POLLOUT};
        for (int waited = 0; !error && poll(&p, 1, 50) != 1; waited += 50)
                if (waited >= CALL_PATIENCE || atomic_load(&m->stop))
                        error = ETIMEDOUT;
        if (!error)
                getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &n);
        if (error) {
                close(fd);
                return -error;
        }
        fcntl(fd, F_SETFL, 0);
        return fd;
}

static int hear_wanting(struct follow *f)
{
        struct manifest *m = f->m->manifest;
        struct content c;
        struct reader r;
        uint8_t tag;
        int error;

        manifest_begin(m);
        manifest_content_drop(m, CONTENT_WANTING, INT64_MAX);
        while ((error = wire_next(f->wire, &tag, &r)) == 0 && tag != SAY_READY) {
                if (tag != SAY_WANTING)
                        continue;
                hear_hash(&r, &c);
                if (!r.failed)
                        manifest_content_add(m, CONTENT_WANTING, &c);
        }
        int failed = manifest_commit(m);
        return error ? error : failed;
}

/* Switches to the primary's timeline if it has changed. Local files are then evaluated against the history of
 * that timeline (M10, M18). */
static int follow_line(struct follow *f, const struct say_welcome *w)
{
        struct copy *c = &f->copy;

        if (w->line == c->line)
                return 0;
        uint64_t seen = manifest_number(f->m->manifest, "seen");
        bool again = w->line == seen;
        c->line = w->line;
        c->floor = w->floor;
        c->past = w->past;
        f->oldest = f->newest = (struct due){0};
        f->done_ms = mirror_now_ms(); /* Restart the HOLD timer for the new timeline. */
        copy_follow(c, again, w->before && w->before == seen);
        manifest_begin(f->m->manifest);
        manifest_set_number(f->m->manifest, "seen", w->line);
        /* Another node has been the primary since this one. */
        manifest_set_number(f->m->manifest, "opened", 0);
        atomic_store(&f->m->opened, 0);
        int error = manifest_commit(f->m->manifest);
        return error ? error : manifest_sync(f->m->manifest);
}

/* Refuses a primary whose timeline is older than this replica's (M10). A receiver, which is not a cluster
 * node, makes an exception: its previous primary may never return, and no node begins a new timeline for a
 * receiver's sake. After OLDER ms, the receiver therefore starts over and treats all its files as local
 * changes. */
static int hear_older(struct follow *f, bool older)
{
        struct mirror *m = f->m;
        int64_t now = mirror_now_ms();

        if (!older || m->node_count == 0) {
                f->older_ms = 0;
                return older ? -EBADMSG : 0;
        }
        f->older_ms = f->older_ms ? f->older_ms : now;
        mirror_say(
                m,
                "replication is paused, because the primary has older files than this replica. After one minute, this replica will copy the primary's files and move its own newer files to quarantine (see 'haven files')");
        if (now - f->older_ms < OLDER)
                return -EHOSTDOWN;
        f->copy.mine = (struct lines){0};
        f->copy.line = 0;
        manifest_begin(m->manifest);
        manifest_set_lines(m->manifest, "mine", &f->copy.mine);
        manifest_set_number(m->manifest, "seen", 0);
        return manifest_commit(m->manifest);
}

/* Reads the hash seed from the refusal of a primary that is still scanning, so that this replica can scan its
 * own tree meanwhile. A new seed resets the manifest, so only a replica without a position adopts it. */
static void prepare(struct follow *f, struct reader *r)
{
        const uint8_t *seed = reader_left(r) >= HASH_SEED ? get_bytes(r, HASH_SEED) : NULL;

        if (seed && !r->failed && !lines_newest(&f->copy.mine).line)
                (void)account_seed(f->m, seed);
}

/* Performs the handshake. Returns 0 or a negative errno: -EAGAIN if the primary is not ready or the replica
 * must scan first, and -EHOSTDOWN if a receiver should try another node. */
static int greet(struct follow *f)
{
        struct mirror *m = f->m;
        struct say_hello hello;
        struct say_welcome w;
        char why[256];
        struct reader r;
        uint8_t tag;

        text_copy(hello.node, sizeof(hello.node), m->node);
        text_copy(hello.epoch, sizeof(hello.epoch), m->epoch);
        hello.newest = manifest_number(m->manifest, "seen");
        hello.features = follow_features(m);
        say_hello(f->wire, &hello);
        int error = wire_flush(f->wire);
        error = error ? error : wire_next(f->wire, &tag, &r);
        if (error)
                return error;
        if (tag == SAY_REFUSED) {
                hear_text(&r, why, sizeof(why));
                prepare(f, &r);
                if (m->node_count == 0) {
                        mirror_say(m, "the primary %s", why);
                        return -EAGAIN;
                }
                if (f->node + 1 == m->node_count)
                        mirror_say(m, "waiting for a node to become the primary");
                return -EHOSTDOWN;
        }
        if (tag != SAY_WELCOME)
                return -EBADMSG;
        hear_welcome(&r, &w);
        if (r.failed)
                return -EBADMSG;
        error = hear_older(f, w.line < hello.newest);
        if (error)
                return error;
        bool looked = m->looked;
        if (!account_seed(m, w.seed))
                return -ENOMEM;
        if (looked && !m->looked) { /* The hash seed has changed, so the whole tree must be scanned again. */
                f->copy.mine = (struct lines){0};
                f->copy.line = 0;
        }
        error = hear_wanting(f);
        error = error ? error : follow_exclude(f, w.exclude);
        if (error || !m->looked)
                return error ? error : -EAGAIN;
        f->cuts = w.cuts;
        error = follow_line(f, &w);
        /* Discard the unapplied entries of the previous connection. The primary sends them again, starting
         * from this replica's position. */
        struct stamp newest = lines_newest(&f->copy.mine);
        f->told = newest.line == w.line ? newest.version : 0;
        f->all |= f->told == 0 || account_is_rebuilt(m);
        manifest_begin(m->manifest);
        wanted_clear(m->manifest);
        owners_begin(&f->owners, m->manifest, m->options.owners == MIRROR_OWNERS_NAME);
        int failed = manifest_commit(m->manifest);
        return error ? error : failed;
}

/* Updates the replica's status for haven-core. */
static void show(struct follow *f)
{
        struct copy *c = &f->copy;
        struct mirror_is is = {.reach = lines_newest(&c->mine),
                               .unfinished = wanted_count(f->m->manifest),
                               .level_ms = f->level_ms,
                               .received_ms = f->received_ms,
                               .files = f->look.files,
                               .kept_aside = c->kept_aside};
        bool jumped = is.level_ms - f->m->is.level_ms > JUMP;

        text_copy(is.text, sizeof(is.text), c->why[0] ? c->why : f->unread);
        text_copy(is.lacks, sizeof(is.lacks), c->unfinished > 0 && c->why[0] ? c->why : f->unpublished);
        text_copy(is.left, sizeof(is.left), f->look.left);
        mirror_set(f->m, &is);
        if (jumped)
                mirror_ring(f->m);
}

static void leave_alone(const struct follow *f, struct wanted *w)
{
        w->is = (struct item){.kind = ITEM_LEFT};
        w->stamp = (struct stamp){.line = f->copy.line, .version = 1};
        w->born = w->first = 0;
        w->order = 0;
}

/* Stores a file's former name, which this replica needs if it becomes the next primary (M9). */
static void hear_name(struct follow *f, struct reader *r)
{
        struct former name;

        hear_former(r, &name);
        if (r->failed)
                return;
        manifest_former_put(f->m->manifest, &name);
        if (++f->names % NAMES == 0)
                manifest_former_prune(f->m->manifest);
}

/* Receives the primary's reply to SAY_ASK, and stores its entries as wanted. */
static int hear_news(struct follow *f, struct say_told *ret_told)
{
        struct manifest *m = f->m->manifest;
        struct wanted w, last = {0};
        bool links = false;
        struct content k;
        struct reader r;
        uint8_t tag;
        int error;

        manifest_begin(m);
        manifest_content_drop(m, CONTENT_LEFT, INT64_MAX);
        while ((error = wire_next(f->wire, &tag, &r)) == 0 && tag != SAY_TOLD) {
                if (tag == SAY_ENTRY) {
                        hear_entry(&r, &w);
                        if (r.failed && !w.name[0])
                                continue; /* The name is not valid, so no such entry can exist here. */
                        /* If the item cannot be decoded, keep the local entry as it is; omitting it could
                         * cause its deletion. */
                        if (r.failed)
                                leave_alone(f, &w);
                        follow_adapt(f, &w);
                        links |= w.is.kind == ITEM_LINK;
                        wanted_put(m, &w);
                        item_done(&last.is);
                        last = w;
                } else if (tag == SAY_ROOT) {
                        struct item root;
                        hear_root(&r, &root);
                        if (r.failed)
                                continue;
                        item_done(&f->root);
                        owners_translate(&f->owners, &root);
                        f->root = root;
                        f->root_is_new = true;
                } else if (tag == SAY_ALONG && f->along) {
                        size_t n = reader_left(&r);
                        along_put(f->along, last.is.hash, get_bytes(&r, n), n);
                        small_add(&f->copy.small, &last);
                } else if (tag == SAY_OWNER) {
                        owners_hear(&f->owners, &r);
                } else if (tag == SAY_UPLOAD) {
                        prefetch_hear(f, &r);
                } else if (tag == SAY_FORMER) {
                        hear_name(f, &r);
                } else if (tag == SAY_LEFT) {
                        hear_hash(&r, &k);
                        if (!r.failed)
                                manifest_content_add(m, CONTENT_LEFT, &k);
                }
        }
        item_done(&last.is);
        if (!error)
                hear_told(&r, ret_told);
        if (!error && r.failed)
                error = -EBADMSG;
        error = error ? error : follow_check_owners(f);
        if (!error && links)
                link_order(m, f->m->tree.path);
        if (!error && ret_told->all)
                wanted_complete(m, (struct stamp){.line = f->copy.line, .version = ret_told->version});
        int failed = manifest_commit(m);
        return error ? error : failed;
}

/* Applies the primary's mode, owner and attributes to the root directory. */
static void dress_root(struct follow *f)
{
        struct item *is = &f->root;
        int root = f->m->tree.root;
        struct stat st;

        if (is->kind != ITEM_DIRECTORY || fstat(root, &st) == -1 ||
            (!f->root_is_new && is->mode == (st.st_mode & 07777) && is->uid == st.st_uid &&
             is->gid == st.st_gid))
                return;
        is->mtime = item_time(&st.st_mtim);
        int error = copy_dress(root, is);
        if (error)
                text_format(f->copy.why, sizeof(f->copy.why),
                            "cannot set the permissions and owner of %s: %s", f->m->tree.path,
                            strerror(-error));
        f->root_is_new = error != 0;
}

static bool has(const struct follow *f, const struct due *d)
{
        struct stamp newest = lines_newest(&f->copy.mine);

        return d->asked_ms > 0 && newest.line == f->copy.line && newest.version >= d->version;
}

/* Updates the lag without comparing the clocks of two machines. A replica that has reached the version in a
 * reply has everything that was published when it sent the request. Several replies may arrive during one
 * sync, so the oldest target is checked if the newest has not been reached. */
static void note_level(struct follow *f)
{
        struct due reached = {0};

        if (has(f, &f->newest)) {
                reached = f->newest;
                f->oldest = f->newest = (struct due){0};
        } else if (has(f, &f->oldest)) {
                reached = f->oldest;
                f->oldest = f->newest;
        }
        if (reached.ms > f->level_ms)
                f->level_ms = reached.ms;
        if (reached.asked_ms > f->received_ms)
                f->received_ms = reached.asked_ms;
}

/* Makes the position durable and then reports it. A position is reported only when it would survive a power
 * failure (M17). */
static int save_position(struct follow *f)
{
        struct stamp newest = lines_newest(&f->copy.mine);
        struct mirror *m = f->m;

        if (stamp_compare(newest, f->durable) == 0)
                return 0;
        int error = manifest_sync(m->manifest);
        if (error)
                return error;
        f->durable = newest;
        pthread_mutex_lock(&m->lock);
        m->is.reach = newest;
        pthread_mutex_unlock(&m->lock);
        mirror_ring(m);
        return 0;
}

/* Syncs outstanding changes and reports the resulting position, by which the cluster compares the replicas if
 * the primary has failed. */
static int settle(struct follow *f)
{
        struct mirror *m = f->m;

        if (!copy_owes(&f->copy))
                return 0;
        int error = copy_settle(&f->copy);
        error = error ? error : save_position(f);
        if (error)
                return error;
        note_level(f);
        pthread_mutex_lock(&m->lock);
        m->is.level_ms = f->level_ms;
        m->is.received_ms = f->received_ms;
        pthread_mutex_unlock(&m->lock);
        mirror_ring(m);
        return 0;
}

/* Reports the number of wanted entries before they are applied, because the transfer may take a long time. */
static void show_wanted(const struct follow *f)
{
        struct mirror *m = f->m;
        uint64_t wanted = wanted_count(m->manifest);

        pthread_mutex_lock(&m->lock);
        m->is.unfinished = wanted;
        m->is.heard_ms = mirror_now_ms();
        pthread_mutex_unlock(&m->lock);
}

static int apply_batch(struct follow *f, const struct say_told *told)
{
        on_change_begin_batch(f->m->on_change);
        int error = copy_batch(&f->copy, told->version, told->sight);
        on_change_end_batch(f->m->on_change, f->copy.done > f->copy.unchanged);
        return error;
}

int follow_turn(struct follow *f)
{
        struct stamp newest = lines_newest(&f->copy.mine);
        bool owes = copy_owes(&f->copy);
        struct say_ask ask = {.after = f->told,
                              .all = f->all,
                              .patience = owes && f->patience > LINGER ? LINGER : f->patience,
                              .along = f->along ? ALONG : 0,
                              .unfinished = wanted_count(f->m->manifest),
                              .reach = newest.line == f->copy.line ? newest.version : 0};
        struct say_told told = {0};
        int64_t now = mirror_now_ms();

        if (ask.all) {
                manifest_begin(f->m->manifest);
                wanted_clear(f->m->manifest);
                (void)manifest_commit(f->m->manifest);
        }
        if (prefetch_is_due(&f->prefetch))
                ask.patience = 0;
        f->prefetch.announced = false;
        say_ask(f->wire, &ask);
        int error = wire_flush(f->wire);
        /* A failed primary never replies. If the reply is late, sync the applied changes now, so that the
         * position is up to date for a failover. */
        if (!error && owes && !wire_wait(f->wire, 2 * LINGER))
                error = settle(f);
        small_begin(&f->copy.small, &f->copy);
        error = error ? error : hear_news(f, &told);
        if (!error)
                show_wanted(f);
        error = error ? error : apply_batch(f, &told);
        small_end(&f->copy.small);
        if (f->along)
                along_clear(f->along);
        error = error ? error : save_position(f);
        if (error)
                return error;
        if (f->copy.unfinished == 0)
                f->done_ms = now;
        /* Keep the held-back files while entries are unfinished, unless the disk is full or HOLD has elapsed.
         * A file that was moved and changed may be gone from its old name but incomplete under its new
         * name. */
        if (f->copy.unfinished == 0)
                copy_sight(&f->copy, f->copy.sight);
        else if (f->copy.full || now - f->done_ms > HOLD)
                copy_sight(&f->copy, told.sight);
        /* If the manifest's disk is the full one, name the manifest in the error; the tree's disk may have
         * space. */
        if (f->copy.full && !manifest_has_room(f->m->manifest))
                text_format(f->copy.why, sizeof(f->copy.why), "%s: %s", f->m->manifest_path,
                            strerror(ENOSPC));
        deletions_review(&f->copy);
        f->told = told.version;
        f->compares |= told.all;
        f->all = owners_review(&f->owners, f->m->manifest, told.all, f->compares && f->copy.unfinished == 0);
        if (f->compares && f->copy.unfinished == 0) {
                f->compares = false;
                account_compared(f->m);
        }
        dress_root(f);
        note_level(f); /* This batch's sync may have reached an earlier target. */
                       /* Unpublished changes count as lag (M20). */
        f->newest = (struct due){.version = told.version, .ms = now - told.unpublished_ms, .asked_ms = now};
        text_copy(f->unpublished, sizeof(f->unpublished), told.why);
        if (f->oldest.asked_ms == 0)
                f->oldest = f->newest;
        note_level(f);
        show(f);
        error = prefetch_continue(f);
        /* The disk is full. Shrink the trash, or else pause, so that the same files are not transferred again
         * and again in vain. The connection stays open, because deletions may free space. */
        if (f->copy.full) {
                if (!manifest_has_room(f->m->manifest) || !trash_shrink(f->m->trash))
                        mirror_wait(f->m, FULL);
                return 0;
        }
        manifest_spare(f->m->manifest_path, true);
        f->m->looked &= !f->copy.ahead;
        f->copy.ahead = false;
        return error;
}

int follow_connect(struct follow *f, int fd)
{
        mirror_hang_on(f->m, fd);
        f->wire = wire_call(fd, f->m->secret, f->m->id);
        if (!f->wire) {
                int error = -errno;
                mirror_hang_on(f->m, -1);
                return error;
        }
        int error = greet(f);
        if (error)
                follow_disconnect(f);
        else
                atomic_store(&f->m->connected, true);
        return error;
}

void follow_disconnect(struct follow *f)
{
        if (atomic_exchange(&f->m->connected, false))
                mirror_ring(f->m);
        mirror_hang_on(f->m, -1);
        prefetch_drop(&f->prefetch);
        wire_close(f->wire);
        f->wire = NULL;
}

void follow_prepare(struct follow *f, struct mirror *m)
{
        *f = (struct follow){.m = m,
                             .patience = PATIENCE,
                             .done_ms = mirror_now_ms(),
                             .look_at = mirror_now_ms() + FOLLOW_SCAN_EVERY,
                             .copy = {.tree = &m->tree,
                                      .manifest = m->manifest,
                                      .hash = m->hash,
                                      .exclude = &m->exclude,
                                      .stop = &m->stop,
                                      .deletions = m->deletions,
                                      .owners = &f->owners,
                                      .number = (uint64_t)mirror_now_ms() << 20,
                                      .kept_aside = m->is.kept_aside,
                                      .owner = {.ask = ask_for,
                                                .receive = receive,
                                                .change = follow_change,
                                                .along = along,
                                                .prefetched = prefetch_take,
                                                .user = f}},
                             .look = {.tree = &m->tree,
                                      .manifest = m->manifest,
                                      .exclude = &m->exclude,
                                      .stop = &m->stop,
                                      .busy = m->busy}};
        f->along = along_new();
        /* An error can be ignored, because each handshake repeats this call. */
        (void)follow_exclude(f, NULL);
        account_settle(m, &f->copy.mine);
        (void)save_position(f);
        copy_recover(&f->copy);
}

void follow_end(struct follow *f)
{
        follow_disconnect(f);
        (void)settle(f);
        owners_end(&f->owners);
        along_free(f->along);
        f->along = NULL;
        item_done(&f->root);
        f->root = (struct item){0};
        marks_move(&f->look.again, &f->m->marks);
        marks_move(&f->look.resting, &f->m->marks);
}

/* Connects to the primary, and replicates until the connection ends. */
static int follow_once(struct follow *f)
{
        struct mirror *m = f->m;

        if (m->hash && !follow_look(f))
                return -EAGAIN;
        const struct ip *owner = m->node_count > 0 ? &m->nodes[f->node] : &m->owner;
        int fd = owner->family ? call(m, owner) : -EAGAIN;
        int error = fd < 0 ? fd : follow_connect(f, fd);
        /* A receiver tries the next node, which may be the primary. */
        if (error && error != -EAGAIN && m->node_count > 0)
                f->node = (f->node + 1) % m->node_count;
        while (!error && !atomic_load(&m->stop))
                error = repair_on_replica(f) == 0 && follow_look(f) ? follow_turn(f) : -EAGAIN;
        follow_disconnect(f);
        (void)settle(f);
        return error;
}

static void tell_error(const struct follow *f, int error)
{
        struct mirror *m = f->m;

        switch (error) {
        case 0:
        case -EAGAIN:
        case -EHOSTDOWN:
        case -EUCLEAN: /* main.c rebuilds the manifest. */
        case -ECANCELED: return;
        case -EACCES:
                mirror_say(
                        m,
                        "authentication with the primary failed: this replica and the primary have different keys; install the same key on both servers");
                return;
        case -ENOSPC: manifest_spare(m->manifest_path, false); __attribute__((fallthrough));
        case -EDQUOT:
        case -EIO:
        case -ENOMEM:
        case -EROFS:
                mirror_say(
                        m,
                        "this replica cannot write the mirrored files or the manifest (file index) %s: %s; check the free space and the state of this server's disks",
                        m->manifest_path, strerror(-error));
                return;
        default:
                /* A receiver tries all nodes in turn. Report the error once per cycle, so that the log does
                 * not repeat every node's error forever. */
                if (f->node == 0)
                        mirror_say(
                                m,
                                "the primary does not answer on TCP port %u: %s; check that havend is running there and that no firewall blocks the port",
                                m->port, strerror(-error));
        }
}

/* Waits briefly before the replica role starts without a known primary. A restarted haven-core may be about
 * to say that this node is still the primary, and starting as a replica would prevent it from continuing its
 * timeline (M9). */
static void wait_for_word(const struct mirror *m)
{
        for (int waited = 0; waited < WORD && !atomic_load(&m->stop); waited += 50)
                usleep(50000);
}

void follow_run(struct mirror *m)
{
        struct follow f;

        if (!m->owner.family && m->node_count == 0)
                wait_for_word(m);
        if (atomic_load(&m->stop))
                return;
        follow_prepare(&f, m);
        while (!atomic_load(&m->stop)) {
                tell_error(&f, follow_once(&f));
                mirror_wait(m, AGAIN);
        }
        follow_end(&f);
}
