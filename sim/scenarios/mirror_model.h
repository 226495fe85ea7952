/* Mirrors in group0 of a simulated cluster. Each node runs the real decision (mirror_placement.h) and the real
 * rules for histories (timelines.h). The model replaces haven-mirror, the notes and the resource driver.
 *
 * The model checks one invariant: a node gives up a write only if the write was made within `loss` before its
 * primary stopped serving, or if an operator has chosen other files. */
#pragma once

#include "cluster/replication/mirror_placement.h"
#include "mirror/manifest/timelines.h"
#include "scenarios/scenario.h"

#define MODEL_NODES      3
#define MODEL_MIRRORS    2
#define MODEL_WRITES_MAX 8192
#define MODEL_LOSS       span_s(5)
#define MODEL_START_WAIT span_s(20)

struct model_copy {
        /* On disk. */
        struct timelines history;
        uint64_t seen, opened;
        bool strict, damaged;
        unsigned files; /* identifies the directory's contents from before the mirror; 0 if there were none */
        char note[MODEL_NODES][MIRROR_REPORT_SIZE];
        /* In memory. */
        struct model_process {
                struct mirror_memory memory;
                struct mirror_decision decision;
                struct mirror_copy status;
                struct epoch served;
                bool promoted, is_source;
        } process;
};

struct model_write {
        int mirror;
        struct version_stamp stamp;
        span at;
        span served_until; /* when its primary last served under that timeline */
};

struct mirror_model {
        struct scenario_context *s;
        uint8_t nodes;
        bool weak_arbiter;
        bool writes[MODEL_MIRRORS];               /* the service writes to the mirror */
        bool stalled[MODEL_NODES][MODEL_MIRRORS]; /* the replica receives nothing */
        bool operator_decided;
        bool skips_database; /* mirror 0 has one, on the node that has served last */
        bool ready[MODEL_NODES], degraded[MODEL_NODES]; /* as last reported to the cluster */
        bool removed[MODEL_NODES][MODEL_MIRRORS];       /* the node's configuration lacks the mirror */
        /* What each node knows about the last run of the group. */
        struct mirror_last_use last_use[MODEL_NODES][MODEL_MIRRORS];
        struct model_copy copy[MODEL_NODES][MODEL_MIRRORS];
        size_t write_count;
        struct model_write write[MODEL_WRITES_MAX];
};

/* Returns a model in which node 0 serves and the others have all files. The caller frees it. */
struct mirror_model *mirror_model_new(struct scenario_context *s, uint8_t nodes, bool weak_arbiter);
void mirror_model_run(struct mirror_model *m, span length);
/* Runs until a node serves, and returns that node, or NODE_NONE after `timeout`. */
uint8_t mirror_model_await_service(struct mirror_model *m, span timeout);
uint8_t mirror_model_server(const struct mirror_model *m);
/* A primary loses its unsynced writes to each mirror in the mask `loses`. */
void mirror_model_power_off(struct mirror_model *m, uint8_t node, unsigned loses);
void mirror_model_power_on(struct mirror_model *m, uint8_t node);
/* Reloads a configuration with or without the mirror. The node keeps its manifest. */
void mirror_model_configure(struct mirror_model *m, uint8_t node, int k, bool present);
/* Runs `haven files --accept-loss` for each mirror. */
void mirror_model_accept_loss(struct mirror_model *m, uint8_t node);
bool mirror_model_is_forked(const struct mirror_model *m, uint8_t node);
/* Returns true if the node has the newest write to each mirror. */
bool mirror_model_has_last_writes(const struct mirror_model *m, uint8_t node);
