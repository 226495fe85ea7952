/* The state of the server through which a mirror's primary serves its replicas. It is shared by the primary's
 * thread (server.c) and the threads of the connections (connection.c). */
#pragma once

#include "mirror/ipc.h"
#include "mirror/net/protocol.h"
#include "mirror/primary/server.h"

#include <pthread.h>

#define VERSION_SAMPLES_MAX 64

struct mirror_server {
        struct mirror_server_config config;
        pthread_mutex_t lock;
        pthread_cond_t cond;
        bool serving;
        bool has_seed; /* `welcome.seed` is valid although `serving` is false */
        bool draining; /* the primary is stopping, and is waiting for the replicas to catch up */
        char refusal_reason[TREE_ERROR_SIZE]; /* the reason for refusing replicas while `serving` is false */
        const struct mirror_tree *tree;
        char epoch[24];
        struct proto_welcome welcome;
        uint64_t version, resolved_version;
        _Atomic uint64_t newest_peer_timeline;
        struct version_sample { /* ring of recent versions with their times, for computing a replica's lag */
                uint64_t version;
                /* when the version was recorded, and the time up to which it includes all changes */
                int64_t at_ms, covers_until_ms;
        } samples[VERSION_SAMPLES_MAX];
        size_t sample_count; /* number of entries ever added to `samples` */
        /* changes made after this time may not have been announced to the replicas yet */
        int64_t unpublished_ms;
        char unpublished_reason[PROTO_REASON_SIZE];
        struct best_replica_progress best;
        char nodes[MIRROR_NODE_LIST_SIZE], successor[64];
        char caught_up[SERVER_REPLICAS_MAX *
                       65]; /* the replicas that have been up to date in this timeline */
        struct connected_replica replicas[SERVER_REPLICAS_MAX];
        struct channel *channels[SERVER_REPLICAS_MAX];
        _Atomic uint64_t rate;
        struct snapshot_table *snapshots;
};

/* The caller of each of these functions must hold `s->lock`. */

/* Returns the time up to which all local changes have been announced to the replicas. */
int64_t mirror_server_published_until(const struct mirror_server *s, int64_t now);
/* Waits until `s->cond` is signaled, for at most `ms` milliseconds. Releases the lock while waiting. */
void mirror_server_wait_ms(struct mirror_server *s, int64_t ms);
