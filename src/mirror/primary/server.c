/* Manages the server through which a mirror's primary serves its replicas: publishes new versions, and tracks
 * how far each replica has caught up. connection.c serves the individual connections. */
#include "mirror/primary/server_internal.h"

#include "base/clock.h"
#include "base/text.h"
#include "mirror/ipc.h"
#include "mirror/mirror.h"
#include "mirror/snapshot/snapshot.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* minimum ms between two of the version samples from which a replica's lag is computed */
#define SAMPLE_INTERVAL_MS 100

struct mirror_server *mirror_server_new(const struct mirror_server_config *setup)
{
        struct mirror_server *s = calloc(1, sizeof(*s));

        if (!s || !(s->snapshots = snapshots_new())) {
                free(s);
                return nullptr;
        }
        s->config = *setup;
        text_copy(s->refusal_reason, sizeof(s->refusal_reason), "is not ready to send files yet");
        pthread_mutex_init(&s->lock, nullptr);
        pthread_cond_init(&s->cond, nullptr);
        return s;
}

void mirror_server_free(struct mirror_server *s)
{
        if (!s)
                return;
        mirror_server_stop(s, "ends");
        snapshots_free(s->snapshots);
        pthread_cond_destroy(&s->cond);
        pthread_mutex_destroy(&s->lock);
        explicit_bzero(s, sizeof(*s));
        free(s);
}

struct snapshot_table *mirror_server_snapshots(struct mirror_server *s)
{
        return s->snapshots;
}

void mirror_server_set_rate_limit(struct mirror_server *s, uint64_t rate)
{
        s->rate = rate;
}

/* --- Updates from the primary's thread --- */

void mirror_server_announce_seed(struct mirror_server *s, const uint8_t seed[static HASH_SEED_SIZE])
{
        pthread_mutex_lock(&s->lock);
        memcpy(s->welcome.seed, seed, HASH_SEED_SIZE);
        s->has_seed = true;
        pthread_mutex_unlock(&s->lock);
}

void mirror_server_start(struct mirror_server *s, const struct mirror_tree *t, const char *epoch,
                         const struct proto_welcome *welcome)
{
        pthread_mutex_lock(&s->lock);
        s->tree = t;
        text_copy(s->epoch, sizeof(s->epoch), epoch);
        s->welcome = *welcome;
        s->version = welcome->base_version;
        s->resolved_version = 0;
        memset(s->samples, 0, sizeof(s->samples));
        s->caught_up[0] = '\0';
        s->best = (struct best_replica_progress){0};
        s->serving = true;
        pthread_mutex_unlock(&s->lock);
}

int64_t mirror_server_published_until(const struct mirror_server *s, int64_t now)
{
        return s->unpublished_ms < now ? s->unpublished_ms : now;
}

void mirror_server_publish(struct mirror_server *s, uint64_t version, uint64_t resolved)
{
        pthread_mutex_lock(&s->lock);
        const struct version_sample *last =
                &s->samples[(s->sample_count + VERSION_SAMPLES_MAX - 1) % VERSION_SAMPLES_MAX];
        int64_t now = clock_now_ms(CLOCK_BOOTTIME);
        if (s->version > last->version && now - last->at_ms >= SAMPLE_INTERVAL_MS)
                s->samples[s->sample_count++ % VERSION_SAMPLES_MAX] =
                        (struct version_sample){.version = s->version,
                                                .at_ms = now,
                                                .covers_until_ms = mirror_server_published_until(s, now)};
        s->version = version;
        s->resolved_version = resolved;
        pthread_cond_broadcast(&s->cond);
        pthread_mutex_unlock(&s->lock);
}

void mirror_server_set_unpublished_since(struct mirror_server *s, int64_t since_ms, const char *why)
{
        pthread_mutex_lock(&s->lock);
        s->unpublished_ms = since_ms;
        text_copy(s->unpublished_reason, sizeof(s->unpublished_reason), why);
        pthread_mutex_unlock(&s->lock);
}

/* --- Progress of the replicas --- */

struct best_replica_progress mirror_server_best_progress(struct mirror_server *s)
{
        pthread_mutex_lock(&s->lock);
        struct best_replica_progress best = s->best;
        pthread_mutex_unlock(&s->lock);
        return best;
}

void mirror_server_set_successor(struct mirror_server *s, const char *node)
{
        pthread_mutex_lock(&s->lock);
        text_copy(s->successor, sizeof(s->successor), node);
        pthread_mutex_unlock(&s->lock);
}

bool mirror_server_has_successor(struct mirror_server *s)
{
        pthread_mutex_lock(&s->lock);
        bool has = s->successor[0] != '\0';
        pthread_mutex_unlock(&s->lock);
        return has;
}

/* Returns true if the nodes are known, and all are among the space-separated `names`. */
static bool includes_all_nodes(const struct mirror_server *s, const char *names)
{
        char name[64];

        for (const char *at = s->nodes; mirror_next_word(&at, name, sizeof(name));)
                if (!text_has_word(names, name))
                        return false;
        return s->nodes[0] != '\0';
}

void mirror_server_set_nodes(struct mirror_server *s, const char *nodes)
{
        pthread_mutex_lock(&s->lock);
        text_copy(s->nodes, sizeof(s->nodes), nodes);
        pthread_mutex_unlock(&s->lock);
}

bool mirror_server_all_caught_up_once(struct mirror_server *s)
{
        pthread_mutex_lock(&s->lock);
        bool all = includes_all_nodes(s, s->caught_up);
        for (size_t i = 0; i < s->config.receiver_count && all; i++)
                all = text_has_word(s->caught_up, s->config.receivers[i].name);
        pthread_mutex_unlock(&s->lock);
        return all;
}

static bool has_no_connections(const struct mirror_server *s)
{
        for (size_t i = 0; i < SERVER_REPLICAS_MAX; i++)
                if (s->channels[i])
                        return false;
        return true;
}

void mirror_server_stop(struct mirror_server *s, const char *why)
{
        pthread_mutex_lock(&s->lock);
        s->serving = s->has_seed = s->draining = false;
        text_copy(s->refusal_reason, sizeof(s->refusal_reason), why);
        for (size_t i = 0; i < SERVER_REPLICAS_MAX; i++)
                if (s->channels[i])
                        channel_interrupt(s->channels[i]);
        pthread_cond_broadcast(&s->cond);
        while (!has_no_connections(s))
                pthread_cond_wait(&s->cond, &s->lock);
        s->tree = nullptr;
        pthread_mutex_unlock(&s->lock);
}

void mirror_server_wait_ms(struct mirror_server *s, int64_t ms)
{
        int64_t until = clock_now_ns(CLOCK_MONOTONIC) + ms * 1000000;

        pthread_cond_clockwait(
                &s->cond, &s->lock, CLOCK_MONOTONIC,
                &(struct timespec){.tv_sec = until / 1000000000, .tv_nsec = until % 1000000000});
}

static struct catch_up_status get_catch_up_status(const struct mirror_server *s, uint64_t version,
                                                  uint64_t resolved)
{
        struct catch_up_status is = {.connected_caught_up = true,
                                     .has_successor = s->successor[0] != '\0',
                                     .any_successor = strcmp(s->successor, MIRROR_ANY_SUCCESSOR) == 0};
        bool any = !is.has_successor || is.any_successor;
        char have[SERVER_REPLICAS_MAX * 64] = "";
        size_t used = 0;

        for (size_t i = 0; i < SERVER_REPLICAS_MAX; i++) {
                const struct connected_replica *r = &s->replicas[i];
                if (!s->channels[i] || r->is_external)
                        continue;
                bool is_successor = any || strcmp(r->node, s->successor) == 0;
                is.connected_caught_up &=
                        r->position >= version && r->resolved_version >= resolved && r->has_final_reply;
                is.successor_caught_up |= is_successor && r->position >= version;
                if (r->position >= version)
                        used += text_format(have + used, sizeof(have) - used, "%s ", r->node);
                /* Retries of a file that never arrives do not count as progress. */
                if (is_successor && (r->attempted_version < version || r->transferring) &&
                    r->active_ms > is.successor_active_ms)
                        is.successor_active_ms = r->active_ms;
        }
        is.all_caught_up = includes_all_nodes(s, have);
        return is;
}

struct catch_up_status mirror_server_wait_for_replicas(struct mirror_server *s, uint64_t version,
                                                       uint64_t resolved, int ms)
{
        int64_t until = clock_now_ms(CLOCK_BOOTTIME) + ms;

        pthread_mutex_lock(&s->lock);
        s->draining = true;
        pthread_cond_broadcast(&s->cond);
        struct catch_up_status is = get_catch_up_status(s, version, resolved);
        while (!(is.connected_caught_up && is.successor_caught_up) && clock_now_ms(CLOCK_BOOTTIME) < until) {
                mirror_server_wait_ms(s, until - clock_now_ms(CLOCK_BOOTTIME) + 1);
                is = get_catch_up_status(s, version, resolved);
        }
        pthread_mutex_unlock(&s->lock);
        return is;
}

uint64_t mirror_server_newest_timeline(struct mirror_server *s)
{
        return s->newest_peer_timeline;
}

size_t mirror_server_get_replicas(struct mirror_server *s,
                                  struct connected_replica to[static SERVER_REPLICAS_MAX])
{
        size_t n = 0;

        pthread_mutex_lock(&s->lock);
        for (size_t i = 0; i < SERVER_REPLICAS_MAX; i++)
                if (s->channels[i] && s->replicas[i].node[0])
                        to[n++] = s->replicas[i];
        pthread_mutex_unlock(&s->lock);
        return n;
}
