#include "play.h"

#include "base/text.h"
#include "mirror/scan/content.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

[[noreturn]] static void fail(const char *what, int error)
{
        fprintf(stderr, "%s: %s\n", what, strerror(error < 0 ? -error : error));
        abort();
}

static useconds_t rest = 9000; /* two changes in one tick are told apart by nobody */

void play_fast(void)
{
        const char *tmp = getenv("TMPDIR");
        int dir = open(tmp ? tmp : "/tmp", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

        if (dir == -1)
                fail("TMPDIR", errno);
        if (content_detect_fine_timestamps(dir))
                rest = 0;
        close(dir);
}

static void turn_on(struct play *p, int i)
{
        struct node *n = &p->node[i];
        struct mirror_server_config setup = {.manifest_path = n->manifest};
        char why[TREE_ERROR_SIZE];

        memset(&n->m, 0, sizeof(n->m));
        n->m.options = n->options;
        text_format(n->m.node, sizeof(n->m.node), "node%d", i);
        memset(n->m.secret, 7, sizeof(n->m.secret));
        memset(&setup.secret[0], 7, sizeof(setup.secret[0]));
        if (tree_open(n->path, &n->m.tree, why) < 0)
                fail(why, 0);
        n->m.tree.has_ordered_writes =
                i % 2 == 1; /* in memory there is nothing to be kept in order: both ways are gone */
        int error = manifest_open(n->manifest, true, &n->m.manifest);
        if (error)
                fail(n->manifest, error);
        n->m.replica_socket = -1;
        n->m.manifest_path = n->manifest;
        n->m.busy_files = busy_files_new();
        n->m.server = mirror_server_new(&setup);
        n->m.wakeup_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
        pthread_mutex_init(&n->m.lock, nullptr);
        mirror_init_hash_seed(&n->m, nullptr);
        n->m.last_primary_timeline = manifest_get_number(n->m.manifest, "opened");
}

static void turn_off(struct node *n)
{
        if (n->leads)
                mirror_server_stop(n->m.server, "is off");
        if (n->follows)
                replica_disconnect_primary(&n->follow);
        primary_finish_flush(&n->lead, true);
        path_set_clear(&n->lead.scan.rescan_paths);
        path_set_clear(&n->lead.scan.busy_paths);
        path_set_clear(&n->follow.scan.rescan_paths);
        path_set_clear(&n->follow.scan.busy_paths);
        n->leads = n->follows = false;
        if (n->follow.applier.sync_running)
                pthread_join(n->follow.applier.sync_thread, nullptr);
        n->follow.applier.sync_running = false;
        id_map_end(&n->follow.id_map);
        item_destroy(&n->follow.root);
        n->follow.root = (struct item){0};
        file_events_free(n->m.file_events);
        manifest_close(n->m.manifest);
        hash_free(n->m.hash);
        busy_files_free(n->m.busy_files);
        mirror_server_free(n->m.server);
        tree_close(&n->m.tree);
        path_set_clear(&n->m.dirty_paths);
        close(n->m.wakeup_fd);
}

void play_begin(struct play *p)
{
        const char *tmp = getenv("TMPDIR");

        memset(p, 0, sizeof(*p));
        signal(SIGIO, SIG_IGN);
        p->owner = -1;
        text_format(p->place, sizeof(p->place), "%s/haven-mirror-XXXXXX", tmp ? tmp : "/tmp");
        if (!mkdtemp(p->place) || sodium_init() < 0)
                fail(p->place, errno);
        for (int i = 0; i < NODES; i++) {
                char dir[200];
                text_format(dir, sizeof(dir), "%s/%d", p->place, i);
                mkdir(dir, 0755);
                text_format(p->node[i].path, sizeof(p->node[i].path), "%s/tree", dir);
                text_format(p->node[i].manifest, sizeof(p->node[i].manifest), "%s/manifest", dir);
                if (mkdir(p->node[i].path, 0755) == -1)
                        fail(p->node[i].path, errno);
                turn_on(p, i);
        }
}

void play_end(struct play *p)
{
        char command[200];

        for (int i = 0; i < NODES; i++)
                turn_off(&p->node[i]);
        text_format(command, sizeof(command), "rm -rf '%s'", p->place);
        if (system(command) != 0)
                fprintf(stderr, "%s stays\n", p->place);
}

void play_crash(struct play *p, int i)
{
        turn_off(&p->node[i]);
        if (p->owner == i)
                p->owner = -1;
        turn_on(p, i);
}

void play_power_cut(struct play *p, int i)
{
        struct manifest *m = p->node[i].m.manifest;

        manifest_begin(m);
        manifest_set_bytes(m, "boot", "another", 7);
        if (manifest_commit(m) < 0)
                fail(p->node[i].manifest, EIO);
        play_crash(p, i);
}

static void name_others(struct node *n, int self)
{
        char others[64] = "";
        size_t used = 0;

        for (int i = 0; i < NODES; i++)
                if (i != self)
                        used += text_format(others + used, sizeof(others) - used, "node%d ", i);
        mirror_server_set_nodes(n->m.server, others);
}

void play_lead(struct play *p, int i)
{
        struct node *n = &p->node[i];
        uint8_t seed[HASH_SEED_SIZE];

        if (p->owner >= 0)
                play_crash(p, p->owner);
        for (int k = 0; k < NODES; k++)
                if (p->node[k].follows)
                        replica_disconnect_primary(&p->node[k].follow);
        if (n->follows)
                replica_role_end(&n->follow);
        n->follows = false;
        if (!n->m.hash) {
                randombytes_buf(seed, sizeof(seed));
                mirror_init_hash_seed(&n->m, seed);
        }
        if (p->watches) {
                n->m.file_events = file_events_new(&n->m.tree);
                if (!n->m.file_events)
                        fail("fanotify", errno);
                file_events_include_own_changes(n->m.file_events);
        }
        p->epoch += !p->same;
        p->same = false;
        text_format(n->m.epoch, sizeof(n->m.epoch), "1.%d", p->epoch);
        n->m.fully_scanned &= p->trusts;
        p->trusts = false;
        primary_role_init(&n->lead, &n->m);
        int error = primary_begin_timeline(&n->lead);
        if (error)
                fail("the first look", error);
        n->leads = true;
        p->owner = i;
        name_others(n, i);
}

void play_look(struct play *p)
{
        struct mirror_primary *l = &p->node[p->owner].lead;

        for (int i = 0; i < 200; i++) {
                usleep(rest);
                uint64_t before = l->scan.version;
                bool whole = l->mirror->file_events && mirror_now_ms() < l->next_full_scan_ms &&
                                             !manifest_get_number(l->mirror->manifest, "incomplete")
                                     ? true
                                     : primary_scan_full(l);
                primary_scan_and_publish(l);
                whole &= !manifest_get_number(l->mirror->manifest, "incomplete");
                if (primary_end_timeline_if_needed(l) && primary_begin_timeline(l) != 0)
                        fail("another timeline", EIO);
                if (whole && l->next_full_scan_ms != 0 && l->scan.version == before &&
                    l->resolved_version == before && !path_set_has_entries(&l->scan.rescan_paths))
                        return;
        }
        fail("the owner finds no end", 0);
}

struct answer {
        struct mirror_server *serve;
        int fd;
};

static void *answer(void *user)
{
        struct answer a = *(struct answer *)user;

        free(user);
        mirror_server_handle_connection(a.serve, a.fd);
        return nullptr;
}

static int connect_to(struct play *p, struct mirror_replica *f)
{
        struct answer *a = malloc(sizeof(*a));
        pthread_t thread;
        int ends[2];

        if (!a || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == -1)
                fail("socketpair", errno);
        *a = (struct answer){.serve = p->node[p->owner].m.server, .fd = ends[1]};
        if (pthread_create(&thread, nullptr, answer, a) != 0)
                fail("pthread_create", errno);
        pthread_detach(thread);
        return replica_connect_primary(f, ends[0]);
}

/* A copy knows a timeline that its owner did not: as primary_role_run() does it. */
static void open_again(struct play *p)
{
        struct node *n = &p->node[p->owner];

        mirror_server_stop(n->m.server, "begins a new timeline");
        int error = primary_begin_timeline(&n->lead);
        if (error)
                fail("another timeline", error);
}

/* What was changed a moment ago is put off until the coarse clock has gone on, and that lags behind a sleep. */
static void look_at_own(struct node *n)
{
        for (int i = 0; i < 20; i++) {
                n->m.dirty_paths.needs_full_scan = true; /* nobody tells what was changed here */
                if (!replica_scan_tree(&n->follow))
                        fail(n->follow.scan.error_text, 0);
                if (!path_set_has_entries(&n->follow.scan.rescan_paths))
                        return;
                usleep(rest);
        }
}

uint64_t play_slice_bytes;

static int fetch_fixed_slice(void *user, const struct queued_change *w, int fd, uint64_t offset, uint32_t ms,
                             uint64_t *ret_end)
{
        struct queued_change part = *w;

        if (play_slice_bytes && part.item.size > offset + play_slice_bytes)
                part.item.size = offset + play_slice_bytes;
        return replica_fetch_slice(user, &part, fd, offset, UINT32_MAX, ret_end);
}

void play_start_replica(struct play *p, int i)
{
        struct node *n = &p->node[i];
        struct mirror_replica *f = &n->follow;

        text_copy(n->m.epoch, sizeof(n->m.epoch), p->node[p->owner].m.epoch);
        replica_role_init(f, &n->m);
        f->long_poll_ms = 0;
        f->applier.source.fetch_slice = fetch_fixed_slice;
        n->follows = true;
        if (f->scan_pending && replica_scan_tree(f) && connect_to(p, f) == 0 && replica_pull_changes(f) != 0)
                replica_disconnect_primary(f);
}

bool play_follow(struct play *p, int i)
{
        struct node *n = &p->node[i];
        struct mirror_replica *f = &n->follow;
        int error = 0;

        if (i == p->owner || p->owner < 0)
                return true;
        text_copy(n->m.epoch, sizeof(n->m.epoch), p->node[p->owner].m.epoch);
        if (!n->follows)
                play_start_replica(p, i);
        n->m.dirty_paths.needs_full_scan = true; /* nobody tells what was changed here */
        for (int try = 0; try < 5 && !f->channel; try++) {
                if (n->m.hash && !replica_scan_tree(f))
                        fail(f->scan.error_text, 0);
                error = connect_to(p, f);
                if (error && error != -EAGAIN)
                        fail("follow_connect", error);
                if (mirror_server_newest_timeline(p->node[p->owner].m.server) >
                    p->node[p->owner].lead.scan.timeline)
                        open_again(p);
        }
        if (!f->channel)
                fail("no connection", error);
        look_at_own(n);
        error = replica_pull_changes(f);
        error = error ? error : apply_flush(&f->applier);
        if (error == -EPIPE || error == -ECONNRESET) { /* the owner has ended it */
                replica_disconnect_primary(f);
                return false;
        }
        if (error)
                fail("follow_turn", error);
        struct mirror_primary *l = &p->node[p->owner].lead;
        struct version_stamp reach = timelines_newest(&f->applier.local_history);
        return reach.timeline == l->scan.timeline && reach.version >= l->scan.version;
}

void play_level(struct play *p)
{
        play_look(p);
        for (int i = 0; i < NODES; i++) {
                bool level = false;
                for (int k = 0; k < 50 && !level; k++)
                        level = play_follow(p, i);
                if (!level) {
                        fprintf(stderr, "node %d: %s\n", i, p->node[i].follow.applier.error_text);
                        fail("a copy does not come level", 0);
                }
        }
}

int play_furthest(const struct play *p, int but)
{
        struct version_stamp best = {0};
        int found = -1;

        for (int i = 0; i < NODES; i++) {
                struct timelines mine;
                manifest_get_timelines(p->node[i].m.manifest, "mine", &mine);
                if (i != but && timelines_newest(&mine).timeline &&
                    (found < 0 || timelines_compare_stamps(timelines_newest(&mine), best) > 0)) {
                        best = timelines_newest(&mine);
                        found = i;
                }
        }
        return found;
}
