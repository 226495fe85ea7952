#include "bench.h"

#include "base/text.h"
#include "cluster/cluster_internal.h"

#include <stdlib.h>
#include <string.h>

const struct incarnation self = {.boot = 7, .core = 1};

struct bench *bench_new(uint8_t nodes)
{
        struct bench *b = calloc(1, sizeof(*b));
        static const char *const names[] = {"alpha", "beta", "gamma"};

        assert_non_null(b);
        b->c = malloc(cluster_size());
        assert_non_null(b->c);
        b->now = (instant){50000000};
        b->settings = (struct cluster_settings){
                .self = ALPHA,
                .node_count = nodes,
                .link_count = 1,
                .timing = timing_derive(span_ms(100), span_ms(500)),
                .warn = span_ms(300),
                .members = 1,
                .arbiter = CLUSTER_ARBITER_ABSENT,
                .group_count = 1,
                .group[0] = {.name = "web", .node_count = nodes, .node = {ALPHA, BETA, GAMMA}},
        };
        b->settings.group[0].id = text_hash("web");
        for (uint8_t i = 0; i < nodes && i < ARRAY_SIZE(names); i++) {
                text_copy(b->settings.node_name[i], CLUSTER_NAME_SIZE, names[i]);
                b->peer[i] = (struct incarnation){.boot = 1000, .core = 1};
        }
        struct cluster_start_params start = {
                .incarnation = self,
                .state_valid = true,
                .state = {.voted_for = NODE_NONE},
                .first_core = true,
                .shared = {.last_ack = b->now},
                .now = b->now,
        };
        start.state.document.members = 1;
        cluster_init(b->c, &b->settings, &start, &b->todo);
        b->c->has_joined = true; /* The peers send no descriptions. */
        return b;
}

void bench_take_settings(struct bench *b)
{
        b->c->own_settings = b->settings;
        b->c->timing = b->settings.timing;
}

void bench_free(struct bench *b)
{
        free(b->c);
        free(b);
}

void step(struct bench *b, struct cluster_event ev)
{
        ev.now = b->now;
        cluster_step(b->c, &ev, &b->todo);
}

void pass(struct bench *b, span length)
{
        b->now = instant_add(b->now, length);
        step(b, (struct cluster_event){.type = CLUSTER_EV_TIME});
}

const struct message *say(struct bench *b, uint8_t to)
{
        cluster_build_message(b->c, b->now, to, &b->said);
        b->heard[to] = b->said.seq;
        return &b->said;
}

void saved(struct bench *b)
{
        struct cluster_state state;
        uint32_t serial;

        cluster_state_to_save(b->c, &state, &serial);
        step(b, (struct cluster_event){.type = CLUSTER_EV_SAVED, .serial = serial});
}

/* What a healthy peer says, to be changed by each test. */
struct message *message_from(struct bench *b, uint8_t from)
{
        static struct message m;

        memset(&m, 0, sizeof(m));
        m.from = from;
        m.to = ALPHA;
        m.incarnation = b->peer[from];
        m.seq = ++b->seq[from];
        m.members = 1;
        m.feature_level = FEATURE_BASE;
        m.working_links = 1;
        m.term = cluster_term(b->c);
        m.leader = NODE_NONE;
        m.echo = (struct message_echo){.incarnation = self, .seq = b->heard[from]};
        m.group_count = 1;
        m.group[0].group = text_hash("web");
        return &m;
}

void hear(struct bench *b, const struct message *m)
{
        step(b, (struct cluster_event){.type = CLUSTER_EV_MESSAGE, .message = m});
}

void meet(struct bench *b, uint8_t node)
{
        say(b, node);
        hear(b, message_from(b, node));
}

enum node_state seen(const struct bench *b, uint8_t node)
{
        char text[256];

        return cluster_node_state(b->c, node, b->now, text, sizeof(text));
}

void reply(struct bench *b, uint8_t from, enum ballot_type kind)
{
        struct message *m = message_from(b, from);

        m->ballot = (struct ballot){.type = kind,
                                    .term = cluster_term(b->c) + (kind == BALLOT_PREVOTE),
                                    .reply = true,
                                    .granted = true,
                                    .age = span_s(1)};
        hear(b, m);
}

void elect_alpha(struct bench *b)
{
        meet(b, BETA);
        pass(b, span_ms(230));
        say(b, BETA);
        assert_int_equal(b->said.ballot.type, BALLOT_PREVOTE);
        reply(b, BETA, BALLOT_PREVOTE);
        say(b, BETA);
        assert_int_equal(b->said.ballot.type, BALLOT_VOTE);
        reply(b, BETA, BALLOT_VOTE);
        assert_int_not_equal(cluster_leader(b->c), ALPHA); /* its own vote is not on disk yet */
        saved(b);
        assert_int_equal(cluster_leader(b->c), ALPHA);
}

void answer(struct bench *b, uint8_t from)
{
        struct message *m = message_from(b, from);

        m->newest = m->committed = cluster_document(b->c)->version;
        m->ack = (struct heartbeat_ack){.present = true, .term = cluster_term(b->c), .seq = b->heard[from]};
        hear(b, m);
        saved(b);
}
