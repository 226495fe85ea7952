/* Decides when a node writes a ballot or a lease renewal to the arbiter disk, and derives the disk's vote
 * from the records that it reads. Runs in haven-core; voter.h explains the algorithm. */
#include "quorum/disk/voter.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static void set_status_text(struct disk_voter *v, const char *format, ...)
        __attribute__((format(printf, 2, 3)));
static void set_status_text(struct disk_voter *v, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        vsnprintf(v->text, sizeof(v->text), format, args);
        va_end(args);
}

void disk_voter_init(struct disk_voter *v, uint8_t self, uint8_t node_count, struct incarnation writer,
                     span interval, instant now)
{
        assert(node_count <= DISK_NODES_MAX && self < node_count);
        memset(v, 0, sizeof(*v));
        v->self = self;
        v->node_count = node_count;
        v->writer = writer;
        v->interval = interval;
        v->read_due = now;
        set_status_text(v, "not read yet");
}

void disk_voter_set_slot_count(struct disk_voter *v, uint8_t slots)
{
        assert(!v->ready && !v->busy && slots <= DISK_NODES_MAX && slots >= v->node_count);
        v->node_count = slots;
}

void disk_voter_submit_request(struct disk_voter *v, const struct arbiter_request *question)
{
        v->request = *question;
        v->request.document = nullptr;
        v->request_document_n = 0;
        if (!question->document)
                return;
        int n = document_encode(question->document, v->request_document, sizeof(v->request_document));
        assert(n > 0); /* DOCUMENT_BYTES_MAX is enough for any replicated state. */
        v->request_document_n = (uint16_t)n;
        v->request.newest = question->document->version;
}

/* --- Evaluating the records --- */

static bool is_self(const struct disk_voter *v, uint8_t node)
{
        return node == v->self;
}

static uint32_t highest_peer_term(const struct disk_voter *v)
{
        uint32_t term = 0;

        for (uint8_t i = 0; i < v->node_count; i++)
                if (!is_self(v, i) && v->node[i].term > term)
                        term = v->node[i].term;
        return term;
}

static uint32_t highest_known_term(const struct disk_voter *v)
{
        uint32_t others = highest_peer_term(v), own = v->node[v->self].term;

        return own > others ? own : others;
}

/* Returns the latest time at which any node, including this one, can have renewed its lease. This is the time
 * at which a record was last seen to change, because every renewal changes a record. */
static instant last_record_change_time(const struct disk_voter *v)
{
        instant at = INSTANT_LONG_AGO;

        for (uint8_t i = 0; i < v->node_count; i++)
                at = instant_max(at, v->node[i].changed);
        return at;
}

/* Returns true if another node has renewed its lease so recently that it still counts as the active leader.
 * This node must not write a ballot against such a leader.
 *
 * "Recently" means within the longest of three times. The first is the election timeout. The second is the
 * time in which the leader's next renewal should become visible: one interval plus two disk operations. The
 * third is the amount by which the `promise_duration` in the leader's record exceeds the failure timeout; a
 * ballot before that time would not let this node take over any sooner. */
static bool has_active_leader(const struct disk_voter *v, const struct arbiter_request *request, instant now)
{
        span near = span_max(request->election, span_add(v->interval, span_multiply(v->last_duration, 2)));

        for (uint8_t i = 0; i < v->node_count; i++) {
                const struct voter_peer *p = &v->node[i];
                if (!is_self(v, i) && p->renewed.us != 0 &&
                    span_between(p->renewed, now).us <
                            span_max(near, span_sub(p->promise_duration, request->dead)).us)
                        return true;
        }
        return false;
}

/* Returns how much longer this node must wait before it may take over from the other nodes. Each node's
 * record forbids a takeover for the time `promise_duration` after its last change. This node's own record is
 * skipped, because for its own earlier lease the node never has to wait longer than the failure timeout. */
static span remaining_lease_wait(const struct disk_voter *v, instant now)
{
        span left = SPAN_ZERO;

        for (uint8_t i = 0; i < v->node_count; i++)
                if (!is_self(v, i) && v->node[i].exists)
                        left = span_max(left, span_sub(v->node[i].promise_duration,
                                                       span_between(v->node[i].changed, now)));
        return left;
}

static void cache_record(struct voter_peer *p, const struct disk_record *r)
{
        p->exists = true;
        p->writer = r->writer;
        p->seq = r->seq;
        /* The term never decreases, because a vote cannot be withdrawn. */
        p->term = r->term > p->term ? r->term : p->term;
        p->kind = r->kind;
        p->version = r->version;
        p->written = r->written;
        p->promise_duration = r->promise_duration;
}

static void track_newest_replicated_state(struct disk_voter *v, const struct disk_record *r)
{
        if (!r->document_n || version_compare(r->version, v->newest) <= 0)
                return;
        v->newest = r->version;
        v->newest_readable = document_decode(r->document, r->document_n, &v->newest_document) == 0;
}

/* Initializes this node's state from its own record on the disk, which an earlier run (incarnation) of this
 * node wrote. The next write continues the sequence numbers and goes to the other one of the two records. */
static void restore_from_own_record(struct disk_voter *v, const struct disk_record *r, unsigned which,
                                    instant ended)
{
        cache_record(&v->node[v->self], r);
        v->node[v->self].changed = ended;
        v->last_seq = r->seq;
        v->next_index = !which;
        v->stored_n = r->document_n;
        v->stored_version = r->version;
        memcpy(v->stored, r->document, r->document_n);
}

static bool check_own_record(struct disk_voter *v, const struct voter_result *result)
{
        const struct disk_record *r = &result->found[v->self].record;
        const struct voter_peer *own = &v->node[v->self];
        bool there = result->found[v->self].status == DISK_OK;

        if (there)
                track_newest_replicated_state(v, r);
        /* Until this run of haven-core has written a record, reload this node's state from the disk at every
         * read. The last write of the previous run may reach the disk late. */
        if (!v->written) {
                if (there)
                        restore_from_own_record(v, r, result->found[v->self].index, result->read_ended);
                return true;
        }
        if (there && r->seq > v->last_seq) {
                set_status_text(
                        v,
                        "another machine writes to this node's slot on the arbiter disk; check for a duplicate node name or a cloned machine");
                return false;
        }
        if (own->exists && (!there || r->seq < own->seq)) {
                set_status_text(
                        v,
                        "the record that this node last wrote to the arbiter disk is missing; check whether the disk was overwritten or restored from a snapshot");
                return false;
        }
        return true;
}

static void track_peer_record_change(struct disk_voter *v, uint8_t node, const struct voter_result *result)
{
        const struct disk_record *r = &result->found[node].record;
        struct voter_peer *p = &v->node[node];
        bool changed = result->found[node].status == DISK_OK &&
                       (!p->exists || p->seq != r->seq || p->writer.boot != r->writer.boot ||
                        p->writer.core != r->writer.core);

        /* Treat every change of a record, whatever its content, as a possible lease renewal. Assume the
         * latest time at which the change can have happened, which is the end of this read
         * (docs/internals/rules.md, rule 21). */
        if (!v->ready || changed)
                p->changed = result->read_ended;
        if (!changed)
                return;
        if (r->kind == DISK_RENEWAL && v->ready)
                p->renewed = result->read_ended;
        cache_record(p, r);
        track_newest_replicated_state(v, r);
}

/* Updates the cached state of each node from the records just read. Returns false if a record is invalid or
 * this node's own record is not what it wrote. No vote may be derived from the read in that case. */
static bool validate_and_cache_records(struct disk_voter *v, const struct voter_result *result)
{
        for (uint8_t i = 0; i < v->node_count; i++)
                if (result->found[i].status != DISK_OK && result->found[i].status != DISK_BLANK) {
                        set_status_text(v, "the area of node number %u on the arbiter disk is invalid: %s", i,
                                        disk_decode_result_text(result->found[i].status));
                        return false;
                }
        if (!check_own_record(v, result))
                return false;
        for (uint8_t i = 0; i < v->node_count; i++)
                if (!is_self(v, i))
                        track_peer_record_change(v, i, result);
        v->ready = true;
        return true;
}

/* --- Deciding --- */

/* Checks whether the records read so far forbid this node to be elected, or to stay leader, in the term of
 * `request`. Returns the reason as a message, or NULL if nothing forbids it. */
static const char *find_denial_reason(const struct disk_voter *v, const struct arbiter_request *request)
{
        if (highest_peer_term(v) >= request->term || v->node[v->self].term > request->term)
                return "another node is also a candidate for cluster leader, or a later election has begun";
        if (request->type != ARBITER_RENEW && version_compare(v->newest, request->newest) > 0)
                return "the arbiter disk holds newer information about the cluster than this node has";
        return nullptr;
}

/* Returns true if this node's record already holds a ballot or a renewal for `term`. */
static bool has_record_for_term(const struct disk_voter *v, uint32_t term)
{
        return v->node[v->self].exists && v->node[v->self].term == term;
}

static bool request_needs_write(const struct disk_voter *v, const struct arbiter_request *request,
                                instant now)
{
        switch (request->type) {
        case ARBITER_NO_REQUEST:
        case ARBITER_PROBE:
        case ARBITER_PREVOTE: return false;
        case ARBITER_VOTE:
                return !has_record_for_term(v, request->term) && !find_denial_reason(v, request) &&
                       !has_active_leader(v, request, now);
        case ARBITER_RENEW: return !find_denial_reason(v, request);
        }
        return false;
}

static void keep_request_state_for_record(struct disk_voter *v)
{
        if (!v->request_document_n || version_compare(v->request.newest, v->stored_version) < 0)
                return;
        memcpy(v->stored, v->request_document, v->request_document_n);
        v->stored_n = v->request_document_n;
        v->stored_version = v->request.newest;
}

static void prepare_own_record(struct disk_voter *v, enum disk_record_type kind, uint32_t term)
{
        v->written = true;
        v->op.record = (struct disk_record){.node = v->self,
                                            .kind = kind,
                                            .writer = v->writer,
                                            .seq = ++v->last_seq,
                                            .term = term,
                                            .promise_duration = v->request.promise_duration,
                                            .version = v->stored_version,
                                            .document_n = v->stored_n,
                                            .document = v->stored};
}

void disk_voter_schedule_read_now(struct disk_voter *v, instant now)
{
        v->read_due = instant_min(v->read_due, now);
}

bool disk_voter_begin_operation(struct disk_voter *v, instant now, struct voter_operation *ret_operation)
{
        bool asked = v->ready && v->request.type != ARBITER_NO_REQUEST;

        if (v->busy || (!asked && !instant_reached(now, v->read_due)))
                return false;
        v->busy = true;
        v->op.began = now;
        v->op.wrote = false;
        v->op.request.type = ARBITER_NO_REQUEST;
        if (asked) {
                v->op.request = v->request;
                v->op.wrote = request_needs_write(v, &v->request, now);
                if (v->op.wrote) {
                        keep_request_state_for_record(v);
                        prepare_own_record(v, v->request.type == ARBITER_VOTE ? DISK_BALLOT : DISK_RENEWAL,
                                           v->request.term);
                }
                v->request.type = ARBITER_NO_REQUEST;
        } else if (v->needs_rekey && v->usable) {
                /* The cluster key is being rotated, so write this node's record again with the same content
                 * and the new key. If the record is a renewal, the other nodes mistake it for a new renewal.
                 * That is safe, because it only makes them wait longer before they take over. */
                v->op.wrote = true;
                prepare_own_record(v, v->node[v->self].kind, v->node[v->self].term);
                v->op.record.promise_duration = v->node[v->self].promise_duration;
        }
        *ret_operation = (struct voter_operation){
                .write = v->op.wrote, .index = v->next_index, .record = v->op.record};
        return true;
}

static bool decide_grant_from_records(struct disk_voter *v, const struct voter_result *result,
                                      struct arbiter_reply *answer)
{
        const struct arbiter_request *request = &v->op.request;
        const char *in_the_way = find_denial_reason(v, request);

        switch (request->type) {
        case ARBITER_NO_REQUEST:
        case ARBITER_PROBE: set_status_text(v, "the arbiter disk was read successfully"); return true;
        case ARBITER_PREVOTE:
        case ARBITER_VOTE:
                if (!in_the_way &&
                    !(request->type == ARBITER_VOTE && has_record_for_term(v, request->term)) &&
                    has_active_leader(v, request, result->read_began))
                        in_the_way =
                                "the arbiter disk shows that a cluster leader is still active, so this node cannot take over yet";
                answer->age =
                        span_max(SPAN_ZERO, span_between(last_record_change_time(v), result->read_began));
                answer->lease_remaining = remaining_lease_wait(v, result->read_began);
                break;
        case ARBITER_RENEW: answer->vote_conflict = highest_peer_term(v) >= request->term; break;
        }
        set_status_text(v, "%s",
                        in_the_way ? in_the_way
                                   : "the arbiter disk shows no other candidate for cluster leader");
        return !in_the_way && (request->type == ARBITER_PREVOTE || has_record_for_term(v, request->term));
}

/* Records that the write of the current operation has succeeded. */
static void on_write_succeeded(struct disk_voter *v)
{
        cache_record(&v->node[v->self], &v->op.record);
        if (v->op.record.kind == DISK_RENEWAL)
                v->node[v->self].changed = v->op.began;
        track_newest_replicated_state(v, &v->op.record);
        v->next_index = !v->next_index;
}

bool disk_voter_complete_operation(struct disk_voter *v, const struct voter_result *result,
                                   struct arbiter_reply *ret_answer, instant *ret_asked)
{
        const struct arbiter_request *request = &v->op.request;

        assert(v->busy);
        v->busy = false;
        v->read_due = instant_add(v->op.began, v->interval);
        if (v->op.wrote && result->wrote)
                on_write_succeeded(v);
        v->usable = result->read && validate_and_cache_records(v, result);
        v->needs_rekey = result->own_record_has_old_key;
        if (!v->usable || (v->op.wrote && !result->wrote)) {
                /* Wait for a full interval after a failure. */
                v->read_due = instant_max(v->read_due, instant_add(result->read_ended, v->interval));
                return false;
        }
        v->last_duration = span_between(v->op.began, result->read_ended);
        if (request->type == ARBITER_NO_REQUEST)
                return false;
        *ret_answer = (struct arbiter_reply){.type = request->type,
                                             .term = request->term,
                                             .highest_term = highest_known_term(v),
                                             .stored = v->newest};
        ret_answer->granted = decide_grant_from_records(v, result, ret_answer);
        if (request->type == ARBITER_RENEW && !v->op.wrote)
                /* No renewal was written, because find_denial_reason() forbade it when the operation began.
                 * Without a write before the read the lease is not renewed, even if find_denial_reason() has
                 * no objection after the read. */
                ret_answer->granted = false;
        if (version_compare(v->newest, request->newest) > 0 && v->newest_readable)
                ret_answer->document = &v->newest_document;
        *ret_asked = v->op.began;
        return true;
}

instant disk_voter_deadline(const struct disk_voter *v)
{
        if (v->busy)
                return INSTANT_NEVER;
        return v->ready && v->request.type != ARBITER_NO_REQUEST ? INSTANT_LONG_AGO : v->read_due;
}
