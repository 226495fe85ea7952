/* The model of the etcd arbiter: a single linearizable key with compare-and-swap. The store makes no
 * decisions; each node evaluates the value with src/cluster/arbiter/cas_arbiter.c. A request can be lost before it is
 * executed, and its reply can be lost afterwards. */
#include "world/etcd_arbiter.h"

#include "world/arbiter_model.h"

#include "cluster/arbiter/cas_arbiter.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* The number of consecutive renewals after which the leader renews by reading instead of writing (rule 24).
 * The leader reaches this number after a few seconds. */
#define QUIET_AFTER 25

struct exchange;

/* The etcd client of one node. It performs one exchange at a time. Of the requests that are made in the
 * meantime, only the newest is kept, in `next`. */
struct reader_of_key {
        struct register_arbiter view;
        uint64_t life; /* `life` of the core that owns this client */
        bool busy;
        struct exchange *next;
};

struct etcd {
        bool up;
        struct arbiter_way way;
        struct store {
                int64_t revision, key_revision; /* `key_revision` is 0 if the key does not exist */
                bool quiet;                     /* the value is in the second (quiet) key */
                size_t n;
                uint8_t bytes[REGISTER_BYTES_MAX];
        } store, copy;
        struct reader_of_key reader[]; /* one per node */
};

enum step { STEP_READ, STEP_SWAP, STEP_READ_BACK, STEP_SWAPPED, STEP_NOT_SWAPPED, STEP_FAILED };

struct exchange {
        enum step step;
        uint64_t life;
        uint8_t tries;
        instant asked;
        struct witness_question q;
        struct witness_answer answer;
        int64_t revision; /* the expected revision in a request; the key's revision in a reply */
        bool quiet;
        size_t n;
        /* The following buffers are large, and are initialized only as far as they are used. */
        uint8_t document[DOCUMENT_BYTES_MAX];
        uint8_t bytes[REGISTER_BYTES_MAX];
};

static void *begin(struct world *w)
{
        struct etcd *e = calloc(1, sizeof(*e) + w->config.nodes * sizeof(e->reader[0]));

        static const uint8_t empty[38] = {'H', 'V', 'R', 'G',
                                          1}; /* the value after the first readmission: no term yet */

        assert(e);
        e->up = e->way.connected = true;
        e->store.key_revision = e->store.revision = 1;
        e->store.n = sizeof(empty);
        memcpy(e->store.bytes, empty, sizeof(empty));
        return e;
}

static void end(struct world *w, void *self)
{
        struct etcd *e = self;

        for (uint8_t i = 0; i < w->config.nodes; i++)
                free(e->reader[i].next);
        free(e);
}

static bool goes_there(const struct exchange *x)
{
        return x->step == STEP_READ || x->step == STEP_SWAP;
}

/* Makes the exchange time out after `dead`, without a reply. */
static void fail(struct world *w, uint8_t node, struct exchange *x)
{
        x->step = STEP_FAILED;
        arbiter_later(w, w->config.dead, node, 0, x);
}

static void travel(struct world *w, const struct etcd *e, uint8_t node, struct exchange *x)
{
        if (!arbiter_travel(w, &e->way, node, goes_there(x), x))
                fail(w, node, x);
}

static void begin_next(struct world *w, struct etcd *e, uint8_t node)
{
        struct reader_of_key *r = &e->reader[node];
        struct exchange *x = r->next;

        r->busy = x != NULL;
        r->next = NULL;
        if (x)
                travel(w, e, node, x);
}

static void asked(struct world *w, void *self, uint8_t node)
{
        const struct machine *m = &w->machine[node];
        struct reader_of_key *r = &((struct etcd *)self)->reader[node];
        struct exchange *x = malloc(sizeof(*x));

        assert(x);
        memset(x, 0, offsetof(struct exchange, document));
        free(r->next);
        if (r->life != m->life)
                *r = (struct reader_of_key){.life = m->life, .view = {.quiet_after = QUIET_AFTER}};
        x->life = m->life;
        x->asked = machine_clock(w, m);
        x->q = witness_question_of(&w->todo.question, world_name(w, node),
                                   (struct incarnation){.boot = m->boot, .core = m->core}, x->document);
        r->next = x;
        if (!r->busy)
                begin_next(w, self, node);
}

/* --- At etcd --- */

static void at_etcd(struct world *w, struct etcd *e, uint8_t node, struct exchange *x)
{
        if (!e->up || e->way.cut[node]) {
                fail(w, node, x);
                return;
        }
        if (x->step == STEP_SWAP && x->revision == e->store.key_revision) {
                e->store.key_revision = ++e->store.revision;
                e->store.quiet = x->quiet;
                e->store.n = x->n;
                memcpy(e->store.bytes, x->bytes, x->n);
                x->step = STEP_SWAPPED;
        } else {
                x->step = x->step == STEP_SWAP ? STEP_NOT_SWAPPED : STEP_READ_BACK;
                x->quiet = e->store.quiet;
                x->n = e->store.n;
                memcpy(x->bytes, e->store.bytes, e->store.n);
        }
        x->revision = e->store.key_revision;
        travel(w, e, node, x);
}

/* --- Back at the node --- */

static void tell(struct world *w, struct etcd *e, uint8_t node, struct exchange *x)
{
        arbiter_tell(w, node, &x->answer, x->asked);
        free(x);
        begin_next(w, e, node);
}

static void give_up(struct world *w, struct etcd *e, uint8_t node, struct exchange *x)
{
        free(x);
        begin_next(w, e, node);
}

static void judge(struct world *w, struct etcd *e, uint8_t node, struct exchange *x)
{
        struct machine *m = &w->machine[node];
        struct register_arbiter *r = &e->reader[node].view;

        x->q.document = x->document;
        enum register_verdict verdict =
                register_judge(r, machine_clock(w, m), x->asked, &x->q, &x->answer, x->bytes, &x->n);
        if (verdict == REGISTER_ANSWER) {
                tell(w, e, node, x);
                return;
        }
        if (x->tries++ == 3) {
                give_up(w, e, node, x);
                return;
        }
        x->step = STEP_SWAP;
        x->quiet = verdict == REGISTER_SWAP_QUIET;
        x->revision = r->revision;
        travel(w, e, node, x);
}

static void at_node(struct world *w, struct etcd *e, uint8_t node, struct exchange *x)
{
        struct machine *m = &w->machine[node];
        struct register_arbiter *r = &e->reader[node].view;

        if (x->life != m->life || x->life != e->reader[node].life) {
                free(x);
        } else if (m->paused) { /* the reply waits until the core resumes */
                arbiter_later(w, span_ms(5), node, 0, x);
        } else if (x->step == STEP_FAILED) {
                give_up(w, e, node, x);
        } else if (e->way.cut[node]) {
                fail(w, node, x);
        } else if (x->step == STEP_SWAPPED) {
                register_swapped(r, machine_clock(w, m), x->revision);
                tell(w, e, node, x);
        } else {
                bool ok = register_observed(r, machine_clock(w, m), x->revision, x->quiet, x->bytes, x->n);
                assert(ok);
                judge(w, e, node, x);
        }
}

static void happens(struct world *w, void *self, struct happening *h)
{
        struct exchange *x = h->data;

        h->data = NULL;
        if (goes_there(x))
                at_etcd(w, self, h->node, x);
        else
                at_node(w, self, h->node, x);
}

/* --- Faults --- */

static void fault(struct world *w, void *self)
{
        struct etcd *e = self;

        switch (world_random(w, 5)) {
        case 0:
        case 1: e->way.cut[world_random(w, w->config.nodes)] = world_random(w, 2); break;
        case 2: e->up = false; break;
        case 3: e->up = true; break;
        case 4:
                e->way.late[world_random(w, w->config.nodes)] =
                        span_ms(world_random(w, 2) ? world_random(w, 150) : 0);
                break;
        }
}

static void mend(struct world *w, void *self)
{
        struct etcd *e = self;

        (void)w;
        e->way = (struct arbiter_way){.connected = true};
        e->up = true;
}

static void cut_off(void *self, uint8_t node, bool cut)
{
        ((struct etcd *)self)->way.cut[node] = cut;
}

static struct version kept(const struct world *w, const void *self)
{
        static struct register_arbiter read;
        const struct etcd *e = self;

        (void)w;
        read.seen = false;
        (void)register_observed(&read, INSTANT_LONG_AGO, e->store.key_revision, e->store.quiet,
                                e->store.bytes, e->store.n);
        return read.kept.version;
}

void etcd_late(struct world *w, uint8_t node, span there, span back)
{
        struct arbiter_way *way = &((struct etcd *)w->arbiter_memory)->way;

        way->late[node] = there;
        way->back[node] = back;
}

int64_t etcd_revision(const struct world *w)
{
        return ((const struct etcd *)w->arbiter_memory)->store.key_revision;
}

/* Deletes the key, or makes or restores a backup of the store. After a restore, the revisions continue from
 * those of the backup, so the same numbers occur again. */
static void memory(struct world *w, void *self, enum arbiter_fate fate)
{
        struct etcd *e = self;

        (void)w;
        switch (fate) {
        case ARBITER_KEPT: e->copy = e->store; break;
        case ARBITER_PUT_BACK: e->store = e->copy; break;
        case ARBITER_LOST:
                e->store.revision++;
                e->store.key_revision = 0;
                e->store.n = 0;
                break;
        case ARBITER_RESTARTED: break;
        }
}

const struct arbiter_model arbiter_etcd = {
        .name = "etcd",
        .about = "strong: one key, compared and swapped",
        .kind = CLUSTER_ARBITER_STRONG,
        .begin = begin,
        .end = end,
        .asked = asked,
        .happens = happens,
        .fault = fault,
        .mend = mend,
        .cut = cut_off,
        .kept = kept,
        .memory = memory,
};
