/* Stores the replicated alert state in haven-core, synchronizes it with the other nodes, and serializes it
 * for the disk. */
#include "monitor/watch/alert_state.h"

#include "base/array.h"
#include "base/bytes.h"
#include "base/hash.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* The format of an update message to a peer. Each node numbers the changes to its own copy
 * of the alert state with a sequence number, and sends a peer the changes that the peer has not acknowledged.
 * An "instance" identifies one run of a node, because the sequence numbers start again after a restart. A
 * message consists of this header, followed by records:
 *
 *     instance u64   the sender's instance
 *     peer u64       the receiver's instance as the sender last saw it, or 0
 *     ack u32        the sender has the receiver's changes up to this sequence number
 *     base u32       the receiver has acknowledged the sender's changes up to this number
 *     last u32       with this update, the receiver has the sender's changes up to this number
 *     whole u32      the sender's current sequence number
 *
 * A record is: key u64, kind u8 (with RECORD_ERASED), clock u64, author u32, wall u32, and the value with a
 * length prefix. */
#define UPDATE_HEADER_SIZE (8 + 8 + 4 * 4)
#define RECORD_HEADER_SIZE (8 + 1 + 8 + 4 + 4 + 2)
#define RECORD_ERASED      0x80
#define FILE_MAGIC         0x48415642U /* "HAVB" */
#define FILE_VERSION       1

struct peer_sync_state {
        /* Identifies the peer's current run, and changes when the peer restarts. 0 if nothing has been
         * received from the peer. */
        uint64_t instance;
        uint32_t received_seq;      /* This node has the peer's changes up to this number. */
        uint32_t acked_seq;         /* The peer has this node's changes up to this number. */
        uint32_t initial_peer_seq;  /* The peer's sequence number at first contact. */
        uint32_t initial_local_seq; /* This node's sequence number at first contact. */
        /* The peer's updates carry this node's current instance ID, so the peer knows of this node's latest
         * restart. */
        bool knows_our_instance;
        bool ack_pending; /* The peer needs an acknowledgment. */
};

struct alert_state {
        uint32_t author;
        uint64_t instance;
        uint64_t clock;
        uint32_t seq;
        size_t count, capacity;
        struct alert_record **record; /* Sorted by key. */
        struct peer_sync_state peer[ALERT_STATE_PEERS_MAX];
        alert_record_lost_fn *on_lost;
        void *user;
};

struct alert_state *alert_state_new(uint32_t author, uint64_t instance)
{
        struct alert_state *state = calloc(1, sizeof(*state));

        if (state == nullptr)
                return nullptr;
        state->author = author;
        state->instance = instance != 0 ? instance : 1;
        return state;
}

void alert_state_free(struct alert_state *state)
{
        if (state == nullptr)
                return;
        for (size_t i = 0; i < state->count; i++)
                free(state->record[i]);
        free(state->record);
        free(state);
}

uint64_t alert_state_key(enum alert_record_type kind, const char *name)
{
        uint64_t hash = hash_bytes(HASH_INITIAL, &(uint8_t){kind}, 1);

        hash = hash_bytes(hash, name, strlen(name));
        /* Exclude UINT64_MAX, so that key + 1 never overflows when a caller iterates over the records. */
        return hash == UINT64_MAX ? 0 : hash;
}

/* Returns the index of the key, or the index at which it would be inserted. */
static size_t lower_bound(const struct alert_state *state, uint64_t key)
{
        size_t low = 0, high = state->count;

        while (low < high) {
                size_t middle = low + (high - low) / 2;

                if (state->record[middle]->key < key)
                        low = middle + 1;
                else
                        high = middle;
        }
        return low;
}

static struct alert_record *find_record(const struct alert_state *state, uint64_t key)
{
        size_t i = lower_bound(state, key);

        return i < state->count && state->record[i]->key == key ? state->record[i] : nullptr;
}

static void remove_record_at(struct alert_state *state, size_t i)
{
        free(state->record[i]);
        memmove(&state->record[i], &state->record[i + 1],
                (state->count - i - 1) * sizeof(struct alert_record *));
        state->count--;
}

/* Drops the expired tombstones, and the oldest one if there are too many. */
static void prune_tombstones(struct alert_state *state, uint32_t wall)
{
        size_t marks = 0, oldest = 0;

        for (size_t i = state->count; i-- > 0;) {
                const struct alert_record *r = state->record[i];

                if (!r->erased)
                        continue;
                if (wall > r->wall_s && wall - r->wall_s > ALERT_STATE_TOMBSTONE_TTL_S) {
                        remove_record_at(state, i);
                        oldest--; /* The entries after `i` have moved down by one. */
                        continue;
                }
                if (marks++ == 0 || r->wall_s < state->record[oldest]->wall_s)
                        oldest = i;
        }
        if (marks > ALERT_STATE_TOMBSTONES_MAX)
                remove_record_at(state, oldest);
}

/* Stores a copy of a record, replacing any earlier version. Returns NULL if out of memory. */
static struct alert_record *store_record(struct alert_state *state, const struct alert_record *like,
                                         const void *bytes, int8_t from)
{
        size_t i = lower_bound(state, like->key);
        bool there = i < state->count && state->record[i]->key == like->key;

        if (!there && !ARRAY_RESERVE(state->record, state->capacity, state->count + 1))
                return nullptr;
        struct alert_record *r = malloc(sizeof(*r) + like->size);
        if (r == nullptr)
                return nullptr;
        *r = *like;
        r->from_peer = from;
        r->seq = ++state->seq;
        if (like->size > 0)
                memcpy(r->bytes, bytes, like->size);
        if (there) {
                free(state->record[i]);
        } else {
                memmove(&state->record[i + 1], &state->record[i],
                        (state->count - i) * sizeof(struct alert_record *));
                state->count++;
        }
        state->record[i] = r;
        return r;
}

int alert_state_put(struct alert_state *state, uint64_t key, enum alert_record_type kind, const void *bytes,
                    size_t n, uint32_t wall)
{
        const struct alert_record *old = find_record(state, key);
        struct alert_record fresh = {
                .key = key, .type = (uint8_t)kind, .author = state->author, .wall_s = wall};

        if (n > ALERT_STATE_VALUE_MAX)
                return -EMSGSIZE;
        if (old != nullptr && !old->erased && old->size == n && memcmp(old->bytes, bytes, n) == 0)
                return -EALREADY;
        if (old == nullptr && state->count >= ALERT_STATE_RECORDS_MAX)
                return -ENOSPC;
        fresh.clock = ++state->clock;
        fresh.size = (uint16_t)n;
        return store_record(state, &fresh, bytes, -1) != nullptr ? 0 : -ENOMEM;
}

void alert_state_erase(struct alert_state *state, uint64_t key, uint32_t wall)
{
        const struct alert_record *old = find_record(state, key);
        struct alert_record mark = {.key = key, .erased = true, .author = state->author, .wall_s = wall};

        if (old == nullptr || old->erased)
                return;
        mark.type = old->type;
        mark.clock = ++state->clock;
        store_record(state, &mark, nullptr, -1);
        prune_tombstones(state, wall);
}

const struct alert_record *alert_state_get(const struct alert_state *state, uint64_t key)
{
        const struct alert_record *r = find_record(state, key);

        return r != nullptr && !r->erased ? r : nullptr;
}

bool alert_state_is_erased(const struct alert_state *state, uint64_t key)
{
        const struct alert_record *r = find_record(state, key);

        return r != nullptr && r->erased;
}

const struct alert_record *alert_state_next(struct alert_cursor *at)
{
        for (size_t i = lower_bound(at->state, at->next_key); !at->finished && i < at->state->count; i++) {
                const struct alert_record *r = at->state->record[i];

                if (r->type != at->type || r->erased)
                        continue;
                at->next_key = r->key + 1;
                at->finished = r->key == UINT64_MAX;
                return r;
        }
        return nullptr;
}

size_t alert_state_count(const struct alert_state *state, enum alert_record_type kind)
{
        size_t n = 0;

        for (size_t i = 0; i < state->count; i++)
                n += state->record[i]->type == kind && !state->record[i]->erased;
        return n;
}

uint32_t alert_state_sequence(const struct alert_state *state)
{
        return state->seq;
}

/* --- Synchronization --- */

static void encode_record(struct writer *w, const struct alert_record *r)
{
        writer_put_u64(w, r->key);
        writer_put_u8(w, (uint8_t)(r->type | (r->erased ? RECORD_ERASED : 0)));
        writer_put_u64(w, r->clock);
        writer_put_u32(w, r->author);
        writer_put_u32(w, r->wall_s);
        uint8_t *content = writer_begin_part(w);
        writer_put_bytes(w, r->bytes, r->size);
        writer_end_part(w, content);
}

/* Decodes a record, and returns false if it is invalid. `*ret_bytes` points into the reader's buffer. */
static bool decode_record(struct reader *from, struct alert_record *ret, const uint8_t **ret_bytes)
{
        struct reader value;

        memset(ret, 0, sizeof(*ret));
        ret->key = reader_get_u64(from);
        ret->type = reader_get_u8(from);
        ret->erased = (ret->type & RECORD_ERASED) != 0;
        ret->type &= (uint8_t)~RECORD_ERASED;
        ret->clock = reader_get_u64(from);
        ret->author = reader_get_u32(from);
        ret->wall_s = reader_get_u32(from);
        reader_get_part(from, &value);
        ret->size = (uint16_t)reader_remaining(&value);
        *ret_bytes = value.at;
        return !from->failed && ret->key != UINT64_MAX && ret->size <= ALERT_STATE_VALUE_MAX &&
               ret->clock < UINT64_MAX / 2 && (!ret->erased || ret->size == 0);
}

/* Returns the next record to send to `peer`: the one with the lowest sequence number above `seq`. Records
 * that came from that peer are skipped. Returns NULL if there is none. */
static const struct alert_record *next_record_for_peer(const struct alert_state *state, uint32_t seq,
                                                       int peer)
{
        const struct alert_record *best = nullptr;

        for (size_t i = 0; i < state->count; i++) {
                const struct alert_record *r = state->record[i];

                if (r->seq > seq && r->from_peer != peer && (best == nullptr || r->seq < best->seq))
                        best = r;
        }
        return best;
}

size_t alert_state_encode_update(struct alert_state *state, int peer, uint8_t *bytes, size_t size)
{
        assert(peer >= 0 && peer < ALERT_STATE_PEERS_MAX && size >= ALERT_STATE_UPDATE_SIZE_MIN);
        struct peer_sync_state *p = &state->peer[peer];
        const struct alert_record *r;
        uint32_t last = p->acked_seq;
        struct writer w;

        if (p->instance != 0 && p->knows_our_instance && p->acked_seq == state->seq && !p->ack_pending)
                return 0;
        if (p->instance == 0 && state->seq == 0)
                return 0; /* There are no records, and the peer has not made contact. */
        writer_init(&w, bytes + UPDATE_HEADER_SIZE, size - UPDATE_HEADER_SIZE);
        while (p->instance != 0 && (r = next_record_for_peer(state, last, peer)) != nullptr) {
                if ((size_t)(w.end - w.at) < RECORD_HEADER_SIZE + (size_t)r->size)
                        break;
                encode_record(&w, r);
                last = r->seq;
        }
        if (p->instance != 0 && next_record_for_peer(state, last, peer) == nullptr)
                last = state->seq;
        size_t n = UPDATE_HEADER_SIZE + (size_t)(w.at - (bytes + UPDATE_HEADER_SIZE));
        writer_init(&w, bytes, UPDATE_HEADER_SIZE);
        writer_put_u64(&w, state->instance);
        writer_put_u64(&w, p->instance);
        writer_put_u32(&w, p->received_seq);
        writer_put_u32(&w, p->acked_seq);
        writer_put_u32(&w, last);
        writer_put_u32(&w, state->seq);
        p->ack_pending = false;
        return n;
}

static bool is_newer_record(const struct alert_record *r, const struct alert_record *than)
{
        if (than == nullptr)
                return true;
        return r->clock != than->clock ? r->clock > than->clock : r->author > than->author;
}

/* Returns true if all records in `r` are valid. */
static bool are_records_valid(struct reader r)
{
        struct alert_record record;
        const uint8_t *value;

        while (reader_remaining(&r) > 0)
                if (!decode_record(&r, &record, &value))
                        return false;
        return true;
}

void alert_state_on_lost_write(struct alert_state *state, alert_record_lost_fn *on_lost, void *user)
{
        state->on_lost = on_lost;
        state->user = user;
}

static void report_lost_write(const struct alert_state *state, enum alert_record_type type,
                              const uint8_t *bytes, size_t n)
{
        if (state->on_lost != nullptr && n > 0)
                state->on_lost(state->user, type, bytes, n);
}

/* Of two versions that were written apart, the older one is reported: by its receiver, or else by the node that
 * replaces it before it was sent. */
static void merge_record(struct alert_state *state, int8_t from, const struct alert_record *record,
                         const uint8_t *value, alert_record_changed_fn *on_changed, void *user)
{
        const struct alert_record *old = find_record(state, record->key);
        uint8_t unsent[ALERT_STATE_VALUE_MAX];
        size_t unsent_size = 0;

        if (!is_newer_record(record, old)) {
                if (is_newer_record(old, record))
                        report_lost_write(state, record->type, value, record->size);
                return;
        }
        if (old == nullptr && state->count >= ALERT_STATE_RECORDS_MAX)
                return;
        if (old != nullptr && from >= 0 && old->author != record->author &&
            !alert_state_peer_has_record(state, old->key, from)) {
                unsent_size = old->size;
                memcpy(unsent, old->bytes, unsent_size);
        }
        const struct alert_record *fresh = store_record(state, record, value, from);
        if (fresh != nullptr && on_changed != nullptr)
                on_changed(user, fresh);
        report_lost_write(state, record->type, unsent, unsent_size);
}

static void merge_records(struct alert_state *state, int8_t from, struct reader *r,
                          alert_record_changed_fn *on_changed, void *user)
{
        struct alert_record record;
        const uint8_t *value;

        while (reader_remaining(r) > 0 && decode_record(r, &record, &value)) {
                if (record.clock > state->clock)
                        state->clock = record.clock;
                merge_record(state, from, &record, value, on_changed, user);
        }
}

/* Resets the state of a peer that has restarted. Its sequence numbers start again, and it has acknowledged
 * nothing. */
static void reset_peer_sync_state(struct alert_state *state, struct peer_sync_state *p, uint64_t instance,
                                  uint32_t whole)
{
        /* The peer may have lost the records that it once sent, so they must be sent back too. */
        for (size_t i = 0; i < state->count; i++)
                if (state->record[i]->from_peer == p - state->peer)
                        state->record[i]->from_peer = -1;
        *p = (struct peer_sync_state){
                .instance = instance, .initial_peer_seq = whole, .initial_local_seq = state->seq};
}

int alert_state_merge_update(struct alert_state *state, int peer, const uint8_t *bytes, size_t n,
                             alert_record_changed_fn *on_changed, void *user)
{
        assert(peer >= 0 && peer < ALERT_STATE_PEERS_MAX);
        struct peer_sync_state *p = &state->peer[peer];
        struct reader r;

        reader_init(&r, bytes, n);
        uint64_t instance = reader_get_u64(&r), of_us = reader_get_u64(&r);
        uint32_t ack = reader_get_u32(&r), base = reader_get_u32(&r), last = reader_get_u32(&r),
                 whole = reader_get_u32(&r);
        if (r.failed || instance == 0 || base > last || last > whole || !are_records_valid(r))
                return -EBADMSG;
        if (p->instance != instance) {
                reset_peer_sync_state(state, p, instance, whole);
                p->ack_pending = true;
        }
        p->knows_our_instance = of_us == state->instance;
        if (p->knows_our_instance && ack <= state->seq && ack > p->acked_seq)
                p->acked_seq = ack;
        if (!p->knows_our_instance)
                /* Reply, so that the peer learns the instance ID of this node's current run. */
                p->ack_pending = true;
        /* The update builds on changes that this node lacks, because the peer sent them before this node
         * restarted. Ignore the records. The peer sends all records again once it has seen this node's new
         * instance ID. */
        if (base > p->received_seq)
                return 0;
        if (last > p->received_seq || base < p->received_seq)
                p->ack_pending = true;
        if (last > p->received_seq)
                p->received_seq = last;
        merge_records(state, (int8_t)peer, &r, on_changed, user);
        return 0;
}

bool alert_state_is_peer_synced(const struct alert_state *state, int peer)
{
        const struct peer_sync_state *p = &state->peer[peer];

        return p->instance != 0 && p->knows_our_instance && p->received_seq >= p->initial_peer_seq &&
               p->acked_seq >= p->initial_local_seq;
}

bool alert_state_any_peer_has_record(const struct alert_state *state, const struct alert_record *record)
{
        for (int i = 0; i < ALERT_STATE_PEERS_MAX; i++)
                if (state->peer[i].instance != 0 &&
                    (record->from_peer == i ||
                     (state->peer[i].knows_our_instance && state->peer[i].acked_seq >= record->seq)))
                        return true;
        return false;
}

bool alert_state_peer_has_record(const struct alert_state *state, uint64_t key, int peer)
{
        const struct alert_record *r = find_record(state, key);
        const struct peer_sync_state *p = &state->peer[peer];

        return r == nullptr || r->from_peer == peer ||
               (p->instance != 0 && p->knows_our_instance && p->acked_seq >= r->seq);
}

/* --- Persistence --- */

/* File format: magic u32, version u8, clock u64, number of records u32, the records, and a u64 checksum of
 * all preceding bytes. */
#define FILE_HEADER_SIZE (4 + 1 + 8 + 4)

int alert_state_encode(const struct alert_state *state, uint8_t **ret_bytes, size_t *ret_n)
{
        size_t size = FILE_HEADER_SIZE + 8;
        struct writer w;

        for (size_t i = 0; i < state->count; i++)
                size += RECORD_HEADER_SIZE + state->record[i]->size;
        uint8_t *bytes = malloc(size);
        if (bytes == nullptr)
                return -ENOMEM;
        writer_init(&w, bytes, size);
        writer_put_u32(&w, FILE_MAGIC);
        writer_put_u8(&w, FILE_VERSION);
        writer_put_u64(&w, state->clock);
        writer_put_u32(&w, (uint32_t)state->count);
        for (size_t i = 0; i < state->count; i++)
                encode_record(&w, state->record[i]);
        writer_put_u64(&w, hash_bytes(HASH_INITIAL, bytes, (size_t)(w.at - bytes)));
        assert(!w.failed);
        *ret_bytes = bytes;
        *ret_n = (size_t)(w.at - bytes);
        return 0;
}

int alert_state_decode(struct alert_state *state, const uint8_t *bytes, size_t n)
{
        struct reader r, end;

        assert(state->count == 0);
        if (n < FILE_HEADER_SIZE + 8)
                return -EBADMSG;
        reader_init(&end, bytes + n - 8, 8);
        reader_init(&r, bytes, n - 8);
        if (reader_get_u64(&end) != hash_bytes(HASH_INITIAL, bytes, n - 8) ||
            reader_get_u32(&r) != FILE_MAGIC || reader_get_u8(&r) != FILE_VERSION)
                return -EBADMSG;
        uint64_t clock = reader_get_u64(&r);
        (void)reader_get_u32(&r);
        if (clock >= UINT64_MAX / 2 || !are_records_valid(r))
                return -EBADMSG;
        state->clock = clock;
        merge_records(state, -1, &r, nullptr, nullptr);
        return 0;
}
