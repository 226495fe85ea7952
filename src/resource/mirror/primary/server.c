/* Manages the server through which a mirror's primary serves its replicas: publishes new versions, and tracks
 * how far each replica has caught up. connection.c serves the individual connections. */
#include "resource/mirror/primary/server_internal.h"

#include "base/clock.h"
#include "base/text.h"
#include "resource/mirror/ipc.h"
#include "resource/mirror/mirror.h"
#include "resource/mirror/snapshot/snapshot.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* minimum ms between two of the version samples from which a replica's lag is computed */
#define SAMPLE_INTERVAL_MS 100

struct mirror_server *mirror_server_new(const struct mirror_server_config *setup)
{
        struct mirror_server *s = calloc(1, sizeof(*s));
        pthread_condattr_t clock;

        if (!s)
                return NULL;
        s->snapshots = snapshots_new();
        if (!s->snapshots) {
                free(s);
                return NULL;
        }
        s->config = *setup;
        text_copy(s->manifest_path, sizeof(s->manifest_path), setup->manifest_path);
        text_copy(s->refusal_reason, sizeof(s->refusal_reason), "is not ready to send files yet");
        pthread_mutex_init(&s->lock, NULL);
        pthread_condattr_init(&clock);
        pthread_condattr_setclock(&clock, CLOCK_MONOTONIC);
        pthread_cond_init(&s->cond, &clock);
        pthread_condattr_destroy(&clock);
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
        memcpy(s->seed, seed, HASH_SEED_SIZE);
        s->has_seed = true;
        pthread_mutex_unlock(&s->lock);
}

void mirror_server_start(struct mirror_server *s, const struct mirror_tree *t, const char *epoch,
                         const uint8_t seed[static HASH_SEED_SIZE], uint64_t line, uint64_t floor,
                         const struct timelines *history, uint64_t before)
{
        pthread_mutex_lock(&s->lock);
        s->tree = t;
        text_copy(s->epoch, sizeof(s->epoch), epoch);
        memcpy(s->seed, seed, HASH_SEED_SIZE);
        s->timeline = line;
        s->base_version = s->version = floor;
        s->resolved_version = 0;
        memset(s->samples, 0, sizeof(s->samples));
        s->history = *history;
        s->continued_timeline = before;
        s->caught_up_count = 0;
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

static bool has_caught_up_once(const struct mirror_server *s, const char *name)
{
        for (size_t i = 0; i < s->caught_up_count; i++)
                if (strcmp(s->caught_up_names[i], name) == 0)
                        return true;
        return false;
}

void mirror_server_record_caught_up(struct mirror_server *s, const char *name)
{
        if (s->caught_up_count < SERVER_REPLICAS_MAX && !has_caught_up_once(s, name))
                text_copy(s->caught_up_names[s->caught_up_count++], sizeof(s->caught_up_names[0]), name);
}

void mirror_server_set_nodes(struct mirror_server *s, const char *nodes)
{
        pthread_mutex_lock(&s->lock);
        text_copy(s->nodes, sizeof(s->nodes), nodes);
        pthread_mutex_unlock(&s->lock);
}

bool mirror_server_all_caught_up_once(struct mirror_server *s)
{
        char name[64];

        pthread_mutex_lock(&s->lock);
        bool all = s->nodes[0] != '\0';
        for (const char *at = s->nodes; *at && all; at += strcspn(at, " "), at += *at == ' ') {
                text_format(name, sizeof(name), "%.*s", (int)strcspn(at, " "), at);
                all = has_caught_up_once(s, name);
        }
        for (size_t i = 0; i < s->config.receiver_count && all; i++)
                all = has_caught_up_once(s, s->config.receivers[i].name);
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
        s->tree = NULL;
        mirror_problem_clear("mirror-diverged");
        pthread_mutex_unlock(&s->lock);
}

void mirror_server_wait_ms(struct mirror_server *s, int64_t ms)
{
        struct timespec until;

        clock_gettime(CLOCK_MONOTONIC, &until);
        until.tv_sec += ms / 1000;
        until.tv_nsec += ms % 1000 * 1000000;
        if (until.tv_nsec >= 1000000000) {
                until.tv_nsec -= 1000000000;
                until.tv_sec++;
        }
        pthread_cond_timedwait(&s->cond, &s->lock, &until);
}

static struct catch_up_status get_catch_up_status(const struct mirror_server *s, uint64_t version,
                                                  uint64_t resolved)
{
        struct catch_up_status is = {.connected_caught_up = true,
                                     .has_successor = s->successor[0] != '\0',
                                     .any_successor = strcmp(s->successor, MIRROR_ANY_SUCCESSOR) == 0};
        bool any = !is.has_successor || is.any_successor;
        char have[SERVER_REPLICAS_MAX * 64] = "", name[64];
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
                        used += text_format(have + used, sizeof(have) - used, "%s,", r->node);
                /* Retries of a file that never arrives do not count as progress. */
                if (is_successor && (r->attempted_version < version || r->transferring) &&
                    r->active_ms > is.successor_active_ms)
                        is.successor_active_ms = r->active_ms;
        }
        is.all_caught_up = s->nodes[0] != '\0';
        for (const char *at = s->nodes; *at && is.all_caught_up; at += strcspn(at, " "), at += *at == ' ') {
                text_format(name, sizeof(name), "%.*s", (int)strcspn(at, " "), at);
                is.all_caught_up = text_list_contains(have, name);
        }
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
        pthread_mutex_lock(&s->lock);
        uint64_t heard = s->newest_peer_timeline;
        pthread_mutex_unlock(&s->lock);
        return heard;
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
