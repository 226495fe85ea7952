#include "play.h"

#include "base/text.h"
#include "resource/mirror/scan/content.h"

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

static _Noreturn void fail(const char *what, int error)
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
        if (content_learn(dir))
                rest = 0;
        close(dir);
}

static void turn_on(struct play *p, int i)
{
        struct node *n = &p->node[i];
        struct serve_setup setup = {.manifest = n->manifest};
        char why[TREE_WHY];

        memset(&n->m, 0, sizeof(n->m));
        n->m.options = n->options;
        text_format(n->m.node, sizeof(n->m.node), "node%d", i);
        memset(n->m.secret, 7, sizeof(n->m.secret));
        memset(&setup.secret[0], 7, sizeof(setup.secret[0]));
        if (tree_open(n->path, &n->m.tree, why) < 0)
                fail(why, 0);
        n->m.tree.ordered =
                i % 2 == 1; /* in memory there is nothing to be kept in order: both ways are gone */
        int error = manifest_open(n->manifest, true, &n->m.manifest);
        if (error)
                fail(n->manifest, error);
        n->m.line = -1;
        n->m.manifest_path = n->manifest;
        n->m.busy = busy_new();
        n->m.serve = serve_new(&setup);
        n->m.bell = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
        pthread_mutex_init(&n->m.lock, NULL);
        account_seed(&n->m, NULL);
        n->m.opened = manifest_number(n->m.manifest, "opened");
}

static void turn_off(struct node *n)
{
        if (n->leads)
                serve_end(n->m.serve, "is off");
        if (n->follows)
                follow_disconnect(&n->follow);
        marks_clear(&n->lead.look.again);
        marks_clear(&n->lead.look.resting);
        pending_clear(&n->lead.look.pending);
        marks_clear(&n->follow.look.again);
        marks_clear(&n->follow.look.resting);
        n->leads = n->follows = false;
        if (n->follow.copy.syncs)
                pthread_join(n->follow.copy.syncer, NULL);
        n->follow.copy.syncs = false;
        owners_end(&n->follow.owners);
        along_free(n->follow.along);
        n->follow.along = NULL;
        item_done(&n->follow.root);
        n->follow.root = (struct item){0};
        watch_free(n->m.watch);
        manifest_close(n->m.manifest);
        hash_free(n->m.hash);
        busy_free(n->m.busy);
        serve_free(n->m.serve);
        tree_close(&n->m.tree);
        marks_clear(&n->m.marks);
        close(n->m.bell);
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
        serve_name_nodes(n->m.serve, others);
}

void play_lead(struct play *p, int i)
{
        struct node *n = &p->node[i];
        uint8_t seed[HASH_SEED];

        if (p->owner >= 0)
                play_crash(p, p->owner);
        for (int k = 0; k < NODES; k++)
                if (p->node[k].follows)
                        follow_disconnect(&p->node[k].follow);
        if (n->follows)
                follow_end(&n->follow);
        n->follows = false;
        if (!n->m.hash) {
                randombytes_buf(seed, sizeof(seed));
                account_seed(&n->m, seed);
        }
        if (p->watches) {
                n->m.watch = watch_new(&n->m.tree);
                if (!n->m.watch)
                        fail("fanotify", errno);
                watch_own(n->m.watch);
        }
        p->epoch += !p->same;
        p->same = false;
        text_format(n->m.epoch, sizeof(n->m.epoch), "1.%d", p->epoch);
        lead_prepare(&n->lead, &n->m);
        int error = lead_open(&n->lead);
        if (error)
                fail("the first look", error);
        n->leads = true;
        p->owner = i;
        name_others(n, i);
}

void play_look(struct play *p)
{
        struct lead *l = &p->node[p->owner].lead;

        for (int i = 0; i < 200; i++) {
                usleep(rest);
                uint64_t before = l->look.version;
                bool whole = l->m->watch && mirror_now_ms() < l->whole_at ? true : lead_look_whole(l);
                lead_look(l);
                if (lead_end_timeline_if_needed(l) && lead_open(l) != 0)
                        fail("another timeline", EIO);
                if (whole && l->whole_at != 0 && l->look.version == before && l->sight == before &&
                    !marks_any(&l->look.again))
                        return;
        }
        fail("the owner finds no end", 0);
}

struct answer {
        struct serve *serve;
        int fd;
};

static void *answer(void *user)
{
        struct answer a = *(struct answer *)user;

        free(user);
        serve_connection(a.serve, a.fd);
        return NULL;
}

static int connect_to(struct play *p, struct follow *f)
{
        struct answer *a = malloc(sizeof(*a));
        pthread_t thread;
        int ends[2];

        if (!a || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == -1)
                fail("socketpair", errno);
        *a = (struct answer){.serve = p->node[p->owner].m.serve, .fd = ends[1]};
        if (pthread_create(&thread, NULL, answer, a) != 0)
                fail("pthread_create", errno);
        pthread_detach(thread);
        return follow_connect(f, ends[0]);
}

/* A copy knows a timeline that its owner did not: as lead_run() does it. */
static void open_again(struct play *p)
{
        struct node *n = &p->node[p->owner];

        serve_end(n->m.serve, "begins a new timeline");
        int error = lead_open(&n->lead);
        if (error)
                fail("another timeline", error);
}

/* What was changed a moment ago is put off until the coarse clock has gone on, and that lags behind a sleep. */
static void look_at_own(struct node *n)
{
        for (int i = 0; i < 20; i++) {
                n->m.marks.whole = true; /* nobody tells what was changed here */
                if (!follow_look(&n->follow))
                        fail(n->follow.look.why, 0);
                if (!marks_any(&n->follow.look.again))
                        return;
                usleep(rest);
        }
}

bool play_follow(struct play *p, int i)
{
        struct node *n = &p->node[i];
        struct follow *f = &n->follow;
        int error = 0;

        if (i == p->owner || p->owner < 0)
                return true;
        text_copy(n->m.epoch, sizeof(n->m.epoch), p->node[p->owner].m.epoch);
        if (!n->follows) {
                follow_prepare(f, &n->m);
                f->patience = 0;
                n->follows = true;
        }
        n->m.marks.whole = true; /* nobody tells what was changed here */
        for (int try = 0; try < 5 && !f->wire; try++) {
                if (n->m.hash && !follow_look(f))
                        fail(f->look.why, 0);
                error = connect_to(p, f);
                if (error && error != -EAGAIN)
                        fail("follow_connect", error);
                if (serve_heard(p->node[p->owner].m.serve) > p->node[p->owner].lead.look.line)
                        open_again(p);
        }
        if (!f->wire)
                fail("no connection", error);
        look_at_own(n);
        error = follow_turn(f);
        error = error ? error : copy_settle(&f->copy);
        if (error == -EPIPE || error == -ECONNRESET) { /* the owner has ended it */
                follow_disconnect(f);
                return false;
        }
        if (error)
                fail("follow_turn", error);
        struct lead *l = &p->node[p->owner].lead;
        struct stamp reach = lines_newest(&f->copy.mine);
        return reach.line == l->look.line && reach.version >= l->look.version;
}

void play_level(struct play *p)
{
        play_look(p);
        for (int i = 0; i < NODES; i++) {
                bool level = false;
                for (int k = 0; k < 50 && !level; k++)
                        level = play_follow(p, i);
                if (!level) {
                        fprintf(stderr, "node %d: %s\n", i, p->node[i].follow.copy.why);
                        fail("a copy does not come level", 0);
                }
        }
}

int play_furthest(const struct play *p, int but)
{
        struct stamp best = {0};
        int found = -1;

        for (int i = 0; i < NODES; i++) {
                struct lines mine;
                manifest_lines(p->node[i].m.manifest, "mine", &mine);
                if (i != but && lines_newest(&mine).line &&
                    (found < 0 || stamp_compare(lines_newest(&mine), best) > 0)) {
                        best = lines_newest(&mine);
                        found = i;
                }
        }
        return found;
}
