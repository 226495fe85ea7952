/* The model of the witness arbiter. It runs src/cluster/arbiter/witness_vote.c on a separate simulated machine, which has
 * a lossy network path, a drifting clock and a disk with write latency. */
#include "world/witness.h"

#include "world/arbiter_model.h"

#include "cluster/arbiter/witness_vote.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

struct third {
        bool up, writes;
        int64_t clock_offset;
        double clock_rate;
        uint64_t life;
        struct witness witness;
        struct witness_kept disk, copy;
        struct arbiter_way way;
        span slow;                        /* additional delay of disk writes */
        uint32_t seq[WORLD_NODES];        /* sequence number of each node's last request */
        uint64_t known_life[WORLD_NODES]; /* the witness's `life` in its last reply to each node */
};

enum stage_of_inquiry { ON_THE_WAY, BEING_KEPT, ON_THE_WAY_BACK };

/* A request to the witness, and later the reply to it. */
struct inquiry {
        enum stage_of_inquiry stage;
        struct witness_question question;
        struct witness_answer answer;
        instant asked;       /* on the requester's clock */
        bool repeated;       /* already repeated once, because the witness's `life` had changed */
        uint64_t asker_life; /* `life` of the requesting core */
        uint64_t life;       /* BEING_KEPT: `life` of the witness that is saving */
        uint8_t bytes[DOCUMENT_BYTES_MAX];
};

static instant third_clock(const struct world *w, const struct third *t)
{
        return (instant){t->clock_offset + (int64_t)((double)w->now * t->clock_rate)};
}

static void boot(struct world *w, struct third *t)
{
        t->up = true;
        t->writes = false;
        t->life += 2; /* skips a value, because a witness without state adds 1 when its wait ends */
        witness_init(&t->witness, &t->disk, t->life, third_clock(w, t));
}

static void *begin(struct world *w)
{
        struct third *t = calloc(1, sizeof(*t));

        assert(t);
        t->clock_offset = 1000000 + world_random(w, 100000000);
        t->clock_rate = 1 + w->config.drift * ((double)world_random(w, 2001) / 1000 - 1);
        t->disk.voter = true;
        boot(w, t);
        return t;
}

static void end(struct world *w, void *self)
{
        (void)w;
        free(self);
}

/* --- Sending a request --- */

static void ask(struct world *w, struct third *t, uint8_t node, struct inquiry *i)
{
        i->asked = machine_clock(w, &w->machine[node]);
        i->stage = ON_THE_WAY;
        i->question.seq = ++t->seq[node];
        i->question.life = t->known_life[node];
        if (!arbiter_travel(w, &t->way, node, true, i))
                free(i);
}

static void asked(struct world *w, void *self, uint8_t node)
{
        const struct machine *m = &w->machine[node];
        struct inquiry *i = malloc(sizeof(*i));

        assert(i);
        memset(i, 0, offsetof(struct inquiry, bytes));
        i->asker_life = m->life;
        i->question = witness_question_of(&w->todo.question, world_name(w, node),
                                          (struct incarnation){.boot = m->boot, .core = m->core}, i->bytes);
        ask(w, self, node, i);
}

/* --- At the witness --- */

static void answer(struct world *w, struct third *t, uint8_t node, struct inquiry *i)
{
        if (i->answer.document) /* copy it as a packet would, because the witness's state may change */
                memcpy(i->bytes, i->answer.document, i->answer.document_size);
        i->stage = ON_THE_WAY_BACK;
        if (!arbiter_travel(w, &t->way, node, false, i))
                free(i);
}

static void arrives(struct world *w, struct third *t, uint8_t node, struct inquiry *i)
{
        if (!t->up || t->way.cut[node]) {
                free(i);
                return;
        }
        if (t->writes) { /* the witness handles one request at a time */
                arbiter_later(w, span_us(200), node, 0, i);
                return;
        }
        if (witness_judge(&t->witness, third_clock(w, t), &i->question, &i->answer) == WITNESS_OLD) {
                free(i);
                return;
        }
        if (!t->witness.dirty) {
                answer(w, t, node, i);
                return;
        }
        t->writes = true;
        i->stage = BEING_KEPT;
        i->life = t->life;
        arbiter_later(w, span_add(world_random_span(w, w->config.save_min, w->config.save_max), t->slow),
                      node, 0, i);
}

static void is_kept(struct world *w, struct third *t, uint8_t node, struct inquiry *i)
{
        if (!t->up || i->life != t->life) {
                free(i);
                return;
        }
        t->writes = false;
        witness_kept_copy(&t->disk, &t->witness.kept);
        t->witness.dirty = false;
        answer(w, t, node, i);
}

/* --- Back at the node --- */

static void comes_back(struct world *w, struct third *t, uint8_t node, struct inquiry *i)
{
        struct machine *m = &w->machine[node];
        struct witness_answer *a = &i->answer;

        if (!m->core_up || m->paused || i->asker_life != m->life || t->way.cut[node]) {
                free(i);
                return;
        }
        t->known_life[node] = a->life;
        if (a->again && !i->repeated) {
                i->repeated = true;
                i->question.without = false; /* the leader's lease without the witness may have ended since */
                ask(w, t, node, i);
                return;
        }
        if (a->document)
                a->document = i->bytes;
        arbiter_tell(w, node, a, i->asked);
        free(i);
}

static void happens(struct world *w, void *self, struct happening *h)
{
        struct inquiry *i = h->data;

        h->data = NULL;
        switch (i->stage) {
        case ON_THE_WAY: arrives(w, self, h->node, i); break;
        case BEING_KEPT: is_kept(w, self, h->node, i); break;
        case ON_THE_WAY_BACK: comes_back(w, self, h->node, i); break;
        }
}

/* --- Faults --- */

static void fault(struct world *w, void *self)
{
        struct third *t = self;

        switch (world_random(w, 7)) {
        case 0:
        case 1: t->way.cut[world_random(w, w->config.nodes)] = world_random(w, 2); break;
        case 2: t->up = false; break;
        case 3:
                if (!t->up)
                        boot(w, t);
                break;
        case 5:
        case 6:
                t->way.late[world_random(w, w->config.nodes)] =
                        span_ms(world_random(w, 3) ? world_random(w, 900) : 0);
                break;
        case 4: t->slow = span_ms(world_random(w, 2) ? world_random(w, 300) : 0); break;
        }
}

static void mend(struct world *w, void *self)
{
        struct third *t = self;

        t->way = (struct arbiter_way){0};
        t->slow = SPAN_ZERO;
        if (!t->up)
                boot(w, t);
}

static void cut_off(void *self, uint8_t node, bool cut)
{
        ((struct third *)self)->way.cut[node] = cut;
}

void witness_off(struct world *w)
{
        ((struct third *)w->arbiter_memory)->up = false;
}

void witness_on(struct world *w)
{
        struct third *t = w->arbiter_memory;

        if (!t->up)
                boot(w, t);
}

/* Backs up, restores or deletes the witness's state on disk. The witness reads its disk only at startup, so
 * it is restarted after a change. */
static void memory(struct world *w, void *self, enum arbiter_fate fate)
{
        struct third *t = self;

        switch (fate) {
        case ARBITER_KEPT: t->copy = t->disk; return;
        case ARBITER_PUT_BACK: t->disk = t->copy; break;
        case ARBITER_LOST: t->disk = (struct witness_kept){0}; break;
        case ARBITER_RESTARTED: break;
        }
        boot(w, t);
}

void witness_slow(struct world *w, span more)
{
        ((struct third *)w->arbiter_memory)->slow = more;
}

void witness_late(struct world *w, uint8_t node, span more)
{
        ((struct third *)w->arbiter_memory)->way.late[node] = more;
}

static struct version kept(const struct world *w, const void *self)
{
        (void)w;
        return ((const struct third *)self)->disk.version;
}

const struct arbiter_model arbiter_witness = {
        .name = "witness",
        .about = "strong: a third machine that votes and keeps the document",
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
