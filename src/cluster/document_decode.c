/* Decodes and validates the replicated state. document_internal.h describes the format. A value that is out
 * of range sets the reader's `failed` flag, just as truncated input does. */
#include "cluster/document_internal.h"
#include "cluster/message.h"
#include "cluster/timing/timing.h"
#include "cluster/version.h"

#include <errno.h>
#include <string.h>

static void fail_unless(struct reader *r, bool good)
{
        if (!good)
                r->failed = true;
}

static struct version decode_version(struct reader *r)
{
        struct version v = version_get(r);

        fail_unless(r, v.author < DOCUMENT_NODES_MAX || v.author == NODE_NONE);
        return v;
}

static uint8_t decode_node_index(struct reader *r)
{
        uint8_t node = reader_get_u8(r);

        fail_unless(r, node < DOCUMENT_NODES_MAX);
        return node;
}

static uint8_t decode_node_index_or_none(struct reader *r)
{
        uint8_t node = reader_get_u8(r);

        fail_unless(r, node < DOCUMENT_NODES_MAX || node == NODE_NONE);
        return node;
}

static span decode_duration(struct reader *r)
{
        uint64_t left = reader_get_u64(r);

        fail_unless(r, left <= (uint64_t)SPAN_FOREVER.us);
        return span_us(r->failed ? 0 : (int64_t)left);
}

/* Reads the next field, and returns its tag. Tags must ascend, so the tag must be higher than the previous
 * one, `before`. Returns 0 at the end of the input or on an error. */
static uint8_t read_next_field(struct reader *r, uint8_t before, struct reader *ret_content)
{
        if (r->failed || reader_remaining(r) == 0)
                return 0;
        uint8_t tag = reader_get_u8(r);
        reader_get_part(r, ret_content);
        fail_unless(r, tag > before);
        return r->failed ? 0 : tag;
}

/* Marks the reader `r` as failed unless the field's `content` was read without error and exactly to its
 * end. */
static void require_field_fully_read(struct reader *r, const struct reader *content)
{
        fail_unless(r, !content->failed && reader_remaining(content) == 0);
}

/* Copies the fields that only a later release understands to d->unknown_fields, so that they can be passed
 * on. They extend from `from` to the end of the input. The first of them, whose tag is `tag`, has already
 * been read. */
static void save_unknown_fields(struct document *d, enum field_scope place, uint32_t id, struct reader *r,
                                uint8_t tag, const uint8_t *from)
{
        struct reader content;
        struct writer w;

        while ((tag = read_next_field(r, tag, &content)) != 0)
                ;
        if (r->failed)
                return;
        writer_init(&w, d->unknown_fields + d->unknown_size, sizeof(d->unknown_fields) - d->unknown_size);
        writer_put_u8(&w, (uint8_t)place);
        writer_put_u32(&w, id);
        uint8_t *kept = writer_begin_part(&w);
        writer_put_bytes(&w, from, (size_t)(r->end - from));
        writer_end_part(&w, kept);
        fail_unless(r, !w.failed);
        if (!w.failed)
                d->unknown_size = (uint16_t)(w.at - d->unknown_fields);
}

static void decode_unconfirmed_stops(struct reader *r, struct assignment *a)
{
        fail_unless(r, reader_remaining(r) > 0);
        while (!r->failed && reader_remaining(r) > 0) {
                if (a->unconfirmed_count == UNCONFIRMED_STOPS_MAX) {
                        r->failed = true;
                        return;
                }
                struct unconfirmed_stop *unconfirmed = &a->unconfirmed[a->unconfirmed_count++];
                unconfirmed->node = decode_node_index(r);
                unconfirmed->boot = reader_get_u64(r);
                unconfirmed->epoch = epoch_get(r);
        }
}

static void decode_lock_name(struct reader *r, struct assignment *a)
{
        size_t n = reader_remaining(r);
        const uint8_t *name = reader_get_bytes(r, n);

        fail_unless(r, n > 1 && n < sizeof(a->lock) && name[0] == LOCK_NAME_PREFIX && !memchr(name, 0, n));
        if (!r->failed)
                memcpy(a->lock, name, n); /* The buffer is already zeroed, which terminates the name. */
}

static void decode_group_field(enum group_field tag, struct reader *r, struct assignment *a)
{
        switch (tag) {
        case GROUP_FIELD_DISABLED: a->admin = GROUP_DISABLED; break;
        case GROUP_FIELD_FROM:
                a->from = decode_node_index(r);
                a->from_epoch = epoch_get(r);
                break;
        case GROUP_FIELD_MOVE_TARGET: a->move_target = decode_node_index(r); break;
        case GROUP_FIELD_FAILED:
                a->failed = reader_get_u64(r);
                fail_unless(r, a->failed != 0);
                break;
        case GROUP_FIELD_UNCONFIRMED_STOPS: decode_unconfirmed_stops(r, a); break;
        case GROUP_FIELD_RUN_MODE:
                a->run_mode = reader_get_u8(r);
                fail_unless(r, a->run_mode != GROUP_SINGLE_OWNER && a->run_mode < GROUP_RUN_MODE_COUNT);
                break;
        case GROUP_FIELD_SYNC_SET:
                a->sync_set = reader_get_u64(r);
                a->serial = reader_get_u32(r);
                a->initial_data = reader_get_u8(r);
                fail_unless(r, (a->sync_set || a->serial) && a->initial_data < INITIAL_DATA_COUNT);
                break;
        case GROUP_FIELD_LOCK: decode_lock_name(r, a); break;
        case GROUP_FIELD_MAINTENANCE:
                a->maintenance = (struct maintenance){.on = true, .remaining = decode_duration(r)};
                a->maintenance.resource = reader_get_u32(r);
                break;
        case GROUP_FIELD_MIGRATION:
                a->migration.source = decode_node_index(r);
                a->migration.target = decode_node_index(r);
                a->migration.source_epoch = epoch_get(r);
                a->migration.epoch = epoch_get(r);
                fail_unless(r, !epoch_is_none(a->migration.epoch));
                break;
        case GROUP_FIELD_DATA_CHOICE:
                a->data_choice = epoch_get(r);
                fail_unless(r, !epoch_is_none(a->data_choice));
                break;
        case GROUP_FIELD_FILES_IN_DOUBT: a->files_in_doubt = true; break;
        case GROUP_FIELD_LAST_SYNC_SET: fail_unless(r, last_sync_set_get(r, &a->last_known)); break;
        case GROUP_FIELD_REPAIR:
                a->repair_node = decode_node_index(r);
                a->repair = reader_get_u32(r);
                fail_unless(r, a->repair != 0);
                break;
        case GROUP_FIELD_OWNER_HISTORY:
                a->history.epoch = epoch_get(r);
                a->history.last_run = epoch_get(r);
                a->history.owners = reader_get_u64(r);
                fail_unless(r, a->history.owners != 0);
                break;
        case GROUP_FIELD_COUNT: break;
        }
}

static void decode_group_entry(struct reader *r, struct document *d)
{
        struct assignment *a = &d->group[d->group_count];
        struct reader content;
        uint8_t tag = 0;

        *a = (struct assignment){.group = reader_get_u32(r), .from = NODE_NONE, .move_target = NODE_NONE};
        a->owner = decode_node_index_or_none(r);
        a->owner_boot = reader_get_u64(r);
        a->epoch = epoch_get(r);
        /* Reject a group that is listed twice, because it could have two owners. */
        fail_unless(r, !document_find_group_const(d, a->group));
        d->group_count++;
        const uint8_t *at = r->at;
        while ((tag = read_next_field(r, tag, &content)) != 0 && tag < GROUP_FIELD_COUNT) {
                decode_group_field((enum group_field)tag, &content, a);
                require_field_fully_read(r, &content);
                at = r->at;
        }
        if (tag)
                save_unknown_fields(d, FIELD_SCOPE_GROUP, a->group, r, tag, at);
}

static void decode_node_field(enum node_field tag, struct reader *r, struct member *m)
{
        switch (tag) {
        case NODE_FIELD_STANDBY:
                m->standby = true;
                m->standby_left = decode_duration(r);
                break;
        case NODE_FIELD_WATCHDOG:
                m->watchdog = decode_duration(r);
                fail_unless(r, m->watchdog.us != 0);
                break;
        case NODE_FIELD_FENCING: m->fencing = true; break;
        case NODE_FIELD_FENCED:
                m->fenced = reader_get_u64(r);
                fail_unless(r, m->fenced != 0);
                break;
        case NODE_FIELD_NAME:
                m->name = reader_get_u32(r);
                fail_unless(r, m->name != 0);
                break;
        case NODE_FIELD_MAINTENANCE:
                m->maintenance = (struct maintenance){.on = true, .remaining = decode_duration(r)};
                break;
        case NODE_FIELD_DETACHED: m->detached = true; break;
        case NODE_FIELD_COUNT: break;
        }
}

static void decode_node_entry(struct reader *r, struct document *d)
{
        struct member *m = &d->member[d->member_count];
        struct reader content;
        uint8_t tag = 0;

        m->boot = reader_get_u64(r);
        const uint8_t *at = r->at;
        while ((tag = read_next_field(r, tag, &content)) != 0 && tag < NODE_FIELD_COUNT) {
                decode_node_field((enum node_field)tag, &content, m);
                require_field_fully_read(r, &content);
                at = r->at;
        }
        if (tag)
                save_unknown_fields(d, FIELD_SCOPE_NODE, d->member_count, r, tag, at);
        d->member_count++;
}

/* Decodes a list of length-prefixed entries by calling `get` for each. An empty list is invalid, because the
 * encoder would have omitted the field. */
static void decode_entry_list(struct reader *r, struct document *d, const uint8_t *count, uint8_t max,
                              void (*get)(struct reader *, struct document *))
{
        struct reader entry;

        fail_unless(r, reader_remaining(r) > 0);
        while (!r->failed && reader_remaining(r) > 0) {
                reader_get_part(r, &entry);
                fail_unless(r, *count < max);
                if (r->failed)
                        return;
                get(&entry, d);
                require_field_fully_read(r, &entry);
        }
}

static void decode_timing(struct reader *r, struct document_timing *t)
{
        t->heartbeat = decode_duration(r);
        t->dead = decode_duration(r);
        t->lease_dead = decode_duration(r);
        fail_unless(r, !r->failed && timing_is_feasible(t->heartbeat, t->dead, t->lease_dead));
}

/* Releases up to 0.6.0 write a fifth of the failure timeout into DOCUMENT_FIELD_TIMING, and the real heartbeat
 * interval here. In a stored state, this field is outdated unless it matches the other one. */
static void decode_retransmit_timing(struct reader *r, struct document_timing *t)
{
        struct document_timing extended;

        decode_timing(r, &extended);
        if (!r->failed && extended.dead.us == t->dead.us && extended.lease_dead.us == t->lease_dead.us &&
            t->heartbeat.us == t->lease_dead.us / 5)
                t->heartbeat = extended.heartbeat;
}

static void decode_voters(struct reader *r, struct document *d)
{
        uint64_t members = d->member_count == 64 ? UINT64_MAX : (1ULL << d->member_count) - 1;

        d->voters = reader_get_u64(r);
        d->old_voters = reader_get_u64(r);
        fail_unless(r, d->voters != 0 && ((d->voters | d->old_voters) & ~members) == 0);
}

static void decode_arbiter(struct reader *r, struct document_arbiter *a)
{
        uint8_t state = reader_get_u8(r);

        fail_unless(r, state != DOCUMENT_ARBITER_UNRECORDED && state < DOCUMENT_ARBITER_STATE_COUNT);
        a->state = (enum document_arbiter_state)state;
        a->id = reader_get_u32(r);
        a->first_id = reader_get_u32(r);
}

static void decode_document_field(enum document_field tag, struct reader *r, struct document *d)
{
        switch (tag) {
        case DOCUMENT_FIELD_MAINTENANCE:
                d->maintenance = true;
                d->maintenance_left = decode_duration(r);
                break;
        case DOCUMENT_FIELD_NODES:
                decode_entry_list(r, d, &d->member_count, DOCUMENT_NODES_MAX, decode_node_entry);
                break;
        case DOCUMENT_FIELD_GROUPS:
                decode_entry_list(r, d, &d->group_count, DOCUMENT_GROUPS_MAX, decode_group_entry);
                break;
        case DOCUMENT_FIELD_TIMING: decode_timing(r, &d->timing); break;
        case DOCUMENT_FIELD_VOTERS: decode_voters(r, d); break;
        case DOCUMENT_FIELD_RETRANSMIT_TIMING: decode_retransmit_timing(r, &d->timing); break;
        case DOCUMENT_FIELD_AUTO_TUNING: d->auto_tuning = true; break;
        case DOCUMENT_FIELD_ARBITER: decode_arbiter(r, &d->arbiter); break;
        case DOCUMENT_FIELD_COUNT: break;
        }
}

int document_decode(const uint8_t *bytes, size_t n, struct document *ret_document)
{
        struct document d = {0};
        struct reader r, content;
        uint8_t tag = 0;

        reader_init(&r, bytes, n);
        fail_unless(&r, reader_get_u8(&r) == FORMAT_VERSION);
        d.feature_level = reader_get_u8(&r);
        d.members = reader_get_u32(&r);
        d.version = decode_version(&r);
        const uint8_t *at = r.at;
        while ((tag = read_next_field(&r, tag, &content)) != 0 && tag < DOCUMENT_FIELD_COUNT) {
                decode_document_field((enum document_field)tag, &content, &d);
                require_field_fully_read(&r, &content);
                at = r.at;
        }
        if (tag)
                save_unknown_fields(&d, FIELD_SCOPE_DOCUMENT, 0, &r, tag, at);
        if (r.failed)
                return -EBADMSG;
        *ret_document = d;
        return 0;
}
