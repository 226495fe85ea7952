/* The model of the etcd arbiter: a single linearizable key with compare-and-swap. The store makes no
 * decisions; each node evaluates the value with src/cluster/arbiter/cas_arbiter.c. A request can be lost
 * before it is executed, and its reply can be lost afterwards. */

#include "world/arbiter_model.h"

#include "cluster/arbiter/cas_arbiter.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* After this many consecutive lease renewals, the leader renews by reading etcd instead of writing to it
 * (rule 24). The leader reaches this number after a few seconds. */
#define READ_ONLY_AFTER_RENEWALS 25

struct sim_etcd_exchange;

/* The etcd client of one node. It handles one arbiter request at a time, with a read and possibly a
 * compare-and-swap. Of the requests that are made in the meantime, only the newest is kept, in `next`. */
struct sim_etcd_client {
        struct cas_arbiter view;
        uint64_t incarnation; /* identifies the haven-core process that owns this client */
        bool busy;
        struct sim_etcd_exchange *next;
};

struct etcd_model {
        bool up;
        struct arbiter_network_path path;
        struct etcd_store {
                int64_t revision, key_revision; /* `key_revision` is 0 if the key does not exist */
                /* The value is stored under the second etcd key, which is used while the leader renews its
                 * lease by reading only. */
                bool quiet;
                size_t n;
                uint8_t bytes[CAS_VALUE_SIZE_MAX];
        } store, backup;
        struct sim_etcd_client client[]; /* one per node */
};

enum exchange_step { STEP_READ, STEP_SWAP, STEP_READ_REPLY, STEP_SWAPPED, STEP_NOT_SWAPPED, STEP_FAILED };

struct sim_etcd_exchange {
        enum exchange_step step;
        uint64_t incarnation;
        uint8_t tries;
        instant requested_at;
        struct witness_request request;
        struct witness_reply reply;
        int64_t revision; /* the expected revision in a request; the key's revision in a reply */
        bool quiet;
        size_t n;
        /* The following buffers are large, and are initialized only as far as they are used. */
        uint8_t document[DOCUMENT_BYTES_MAX];
        uint8_t bytes[CAS_VALUE_SIZE_MAX];
};

static void *create_model(struct world *w)
{
        struct etcd_model *e = calloc(1, sizeof(*e) + w->config.nodes * sizeof(e->client[0]));

        /* The encoded state of an arbiter that may vote, but has not voted in any term yet. */
        static const uint8_t empty[38] = {'H', 'V', 'R', 'G', 1};

        assert(e);
        e->up = e->path.is_tcp = true;
        e->store.key_revision = e->store.revision = 1;
        e->store.n = sizeof(empty);
        memcpy(e->store.bytes, empty, sizeof(empty));
        return e;
}

static void destroy_model(struct world *w, void *self)
{
        struct etcd_model *e = self;

        for (uint8_t i = 0; i < w->config.nodes; i++)
                free(e->client[i].next);
        free(e);
}

static bool is_in_transit_to_etcd(const struct sim_etcd_exchange *x)
{
        return x->step == STEP_READ || x->step == STEP_SWAP;
}

/* Makes the etcd request fail after one failure timeout, without a reply. */
static void time_out_exchange(struct world *w, uint8_t node, struct sim_etcd_exchange *x)
{
        x->step = STEP_FAILED;
        arbiter_model_schedule_event(w, w->config.dead, node, 0, x);
}

static void transmit_exchange(struct world *w, const struct etcd_model *e, uint8_t node,
                              struct sim_etcd_exchange *x)
{
        if (!arbiter_model_transmit(w, &e->path, node, is_in_transit_to_etcd(x), x))
                time_out_exchange(w, node, x);
}

static void begin_next_exchange(struct world *w, struct etcd_model *e, uint8_t node)
{
        struct sim_etcd_client *r = &e->client[node];
        struct sim_etcd_exchange *x = r->next;

        r->busy = x != nullptr;
        r->next = nullptr;
        if (x)
                transmit_exchange(w, e, node, x);
}

static void on_request(struct world *w, void *self, uint8_t node)
{
        const struct machine *m = &w->machine[node];
        struct sim_etcd_client *r = &((struct etcd_model *)self)->client[node];
        struct sim_etcd_exchange *x = malloc(sizeof(*x));

        assert(x);
        memset(x, 0, offsetof(struct sim_etcd_exchange, document));
        free(r->next);
        if (r->incarnation != m->incarnation)
                *r = (struct sim_etcd_client){.incarnation = m->incarnation,
                                              .view = {.quiet_after = READ_ONLY_AFTER_RENEWALS}};
        x->incarnation = m->incarnation;
        x->requested_at = machine_clock(w, m);
        x->request = witness_from_arbiter_request(&w->output.arbiter_request, world_node_name(w, node),
                                                  (struct incarnation){.boot = m->boot, .core = m->core},
                                                  x->document);
        r->next = x;
        if (!r->busy)
                begin_next_exchange(w, self, node);
}

/* --- At etcd --- */

static void execute_etcd_read_or_swap(struct world *w, struct etcd_model *e, uint8_t node,
                                      struct sim_etcd_exchange *x)
{
        if (!e->up || e->path.cut[node]) {
                time_out_exchange(w, node, x);
                return;
        }
        if (x->step == STEP_SWAP && x->revision == e->store.key_revision) {
                e->store.key_revision = ++e->store.revision;
                e->store.quiet = x->quiet;
                e->store.n = x->n;
                memcpy(e->store.bytes, x->bytes, x->n);
                x->step = STEP_SWAPPED;
        } else {
                x->step = x->step == STEP_SWAP ? STEP_NOT_SWAPPED : STEP_READ_REPLY;
                x->quiet = e->store.quiet;
                x->n = e->store.n;
                memcpy(x->bytes, e->store.bytes, e->store.n);
        }
        x->revision = e->store.key_revision;
        transmit_exchange(w, e, node, x);
}

/* --- Back at the node --- */

static void deliver_reply(struct world *w, struct etcd_model *e, uint8_t node, struct sim_etcd_exchange *x)
{
        arbiter_model_deliver_reply(w, node, &x->reply, x->requested_at);
        free(x);
        begin_next_exchange(w, e, node);
}

static void abandon_exchange(struct world *w, struct etcd_model *e, uint8_t node, struct sim_etcd_exchange *x)
{
        free(x);
        begin_next_exchange(w, e, node);
}

static void reply_or_send_compare_and_swap(struct world *w, struct etcd_model *e, uint8_t node,
                                           struct sim_etcd_exchange *x)
{
        struct machine *m = &w->machine[node];
        struct cas_arbiter *cas = &e->client[node].view;

        x->request.document = x->document;
        enum cas_action action = cas_arbiter_grant_or_deny(cas, machine_clock(w, m), x->requested_at,
                                                           &x->request, &x->reply, x->bytes, &x->n);
        if (action == CAS_ACTION_REPLY) {
                deliver_reply(w, e, node, x);
                return;
        }
        if (x->tries++ == 3) {
                abandon_exchange(w, e, node, x);
                return;
        }
        x->step = STEP_SWAP;
        x->quiet = action == CAS_ACTION_SWAP_QUIET;
        x->revision = cas->revision;
        transmit_exchange(w, e, node, x);
}

static void handle_etcd_response(struct world *w, struct etcd_model *e, uint8_t node,
                                 struct sim_etcd_exchange *x)
{
        struct machine *m = &w->machine[node];
        struct cas_arbiter *cas = &e->client[node].view;

        if (x->incarnation != m->incarnation || x->incarnation != e->client[node].incarnation) {
                free(x);
        } else if (m->paused) { /* the reply waits until the core resumes */
                arbiter_model_schedule_event(w, span_ms(5), node, 0, x);
        } else if (x->step == STEP_FAILED) {
                abandon_exchange(w, e, node, x);
        } else if (e->path.cut[node]) {
                time_out_exchange(w, node, x);
        } else if (x->step == STEP_SWAPPED) {
                cas_arbiter_on_swapped(cas, machine_clock(w, m), x->revision);
                deliver_reply(w, e, node, x);
        } else {
                bool ok =
                        cas_arbiter_on_read(cas, machine_clock(w, m), x->revision, x->quiet, x->bytes, x->n);
                assert(ok);
                reply_or_send_compare_and_swap(w, e, node, x);
        }
}

static void on_event(struct world *w, void *self, struct sim_event *h)
{
        struct sim_etcd_exchange *x = h->data;

        h->data = nullptr;
        if (is_in_transit_to_etcd(x))
                execute_etcd_read_or_swap(w, self, h->node, x);
        else
                handle_etcd_response(w, self, h->node, x);
}

/* --- Faults --- */

static void inject_fault(struct world *w, void *self)
{
        struct etcd_model *e = self;

        switch (world_random(w, 5)) {
        case 0:
        case 1: e->path.cut[world_random(w, w->config.nodes)] = world_random(w, 2); break;
        case 2: e->up = false; break;
        case 3: e->up = true; break;
        case 4:
                e->path.request_delay[world_random(w, w->config.nodes)] =
                        span_ms(world_random(w, 2) ? world_random(w, 150) : 0);
                break;
        }
}

static void repair_faults(struct world *w, void *self)
{
        struct etcd_model *e = self;

        (void)w;
        e->path = (struct arbiter_network_path){.is_tcp = true};
        e->up = true;
}

static void cut_link(void *self, uint8_t node, bool cut)
{
        ((struct etcd_model *)self)->path.cut[node] = cut;
}

static struct version stored_version(const struct world *w, const void *self)
{
        static struct cas_arbiter read;
        const struct etcd_model *e = self;

        (void)w;
        read.seen = false;
        (void)cas_arbiter_on_read(&read, INSTANT_LONG_AGO, e->store.key_revision, e->store.quiet,
                                  e->store.bytes, e->store.n);
        return read.state.version;
}

void world_etcd_set_delay(struct world *w, uint8_t node, span there, span back)
{
        struct arbiter_network_path *path = &((struct etcd_model *)w->arbiter_state)->path;

        path->request_delay[node] = there;
        path->reply_delay[node] = back;
}

int64_t world_etcd_revision(const struct world *w)
{
        return ((const struct etcd_model *)w->arbiter_state)->store.key_revision;
}

/* Deletes the key, or makes or restores a backup of the store. After a restore, the revisions continue from
 * those of the backup, so the same numbers occur again. */
static void back_up_restore_or_delete_store(struct world *w, void *self, enum arbiter_state_op operation)
{
        struct etcd_model *e = self;

        (void)w;
        switch (operation) {
        case ARBITER_STATE_BACK_UP: e->backup = e->store; break;
        case ARBITER_STATE_RESTORE: e->store = e->backup; break;
        case ARBITER_STATE_DELETE:
                e->store.revision++;
                e->store.key_revision = 0;
                e->store.n = 0;
                break;
        case ARBITER_STATE_RELOAD: break;
        }
}

const struct arbiter_model arbiter_etcd = {
        .name = "etcd",
        .description = "strong: compare-and-swap on one etcd key",
        .type = CLUSTER_ARBITER_STRONG,
        .create = create_model,
        .destroy = destroy_model,
        .on_request = on_request,
        .on_event = on_event,
        .inject_fault = inject_fault,
        .repair = repair_faults,
        .cut_link = cut_link,
        .stored_version = stored_version,
        .change_state = back_up_restore_or_delete_store,
};
