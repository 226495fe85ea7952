/* bench.h - one brain, alpha's, spoken to by hand: its peers beta and gamma say what a test lets them say. */
#pragma once

#include "cluster/cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { ALPHA, BETA, GAMMA };

struct bench {
        struct cluster *c; /* alpha */
        struct cluster_settings settings;
        struct cluster_output todo;
        instant now;
        struct incarnation peer[3]; /* who beta and gamma are */
        uint32_t seq[3];            /* the newest they sent, */
        uint32_t heard[3];          /* and the newest of ours that they heard */
        struct message said;        /* the newest of ours */
};

extern const struct incarnation self; /* alpha */

struct bench *bench_new(uint8_t nodes);
/* What a test has changed in `settings`, as if it had been so from the start. */
void bench_take_settings(struct bench *b);
void bench_free(struct bench *b);
void step(struct bench *b, struct cluster_event ev);
void pass(struct bench *b, span length);
const struct message *say(struct bench *b, uint8_t to);
void saved(struct bench *b);
struct message *message_from(struct bench *b, uint8_t from);
void hear(struct bench *b, const struct message *m);
void meet(struct bench *b, uint8_t node);
enum node_state seen(const struct bench *b, uint8_t node);
void reply(struct bench *b, uint8_t from, enum ballot_type kind);
void elect_alpha(struct bench *b);
void answer(struct bench *b, uint8_t from);
