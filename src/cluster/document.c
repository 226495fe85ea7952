/* Lookup, encoding and decoding of the replicated state (document.h). */
#include "cluster/document.h"

#include "base/bytes.h"
#include "cluster/message.h"
#include "cluster/timing/timing.h"
#include "cluster/version.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

/* The encoding is big-endian. A fixed header is followed by fields (base/bytes.h), each with a tag and a length.
 * The encoding is canonical, so equal documents have equal bytes: tags are in ascending order, and fields
 * that have their default value are omitted.
 *
 *   document  format u8 (1), feature_level u8, members u32, version, fields of enum document_field
 *   node      a length-prefixed part: boot u64, fields of enum node_field
 *   group     a part: group u32, owner u8, owner_boot u64, epoch, fields of enum group_field
 *   version   term u32, author u8, n u32
 *   epoch     term u32, n u32
 *   left      u64, remaining microseconds; 0: until an operator ends it
 *
 * To add a field, append it to its enum, and handle it in put_..._fields() and get_..._field(). Older
 * releases keep an unknown field in place and pass it on (docs/rules.md, rule 27). A known field must have
 * exactly the content that is listed below. If ignoring a field would be unsafe, it is written only after the
 * document's feature level has reached that of the release that introduced it. */
#define FORMAT_VERSION 1

enum document_field {
        DOCUMENT_FIELD_MAINTENANCE = 1, /* left */
        DOCUMENT_FIELD_NODES,           /* node, node, ... */
        DOCUMENT_FIELD_GROUPS,          /* group, group, ... */
        DOCUMENT_FIELD_TIMING,          /* heartbeat u64, dead u64, lease_dead u64, microseconds */
        DOCUMENT_FIELD_VOTERS,          /* voters u64, before u64 */
        DOCUMENT_FIELD_RETRANSMIT_TIMING, /* as DOCUMENT_FIELD_TIMING, for timing that needs retransmission; see needs_retransmission() */
        DOCUMENT_FIELD_AUTO_TUNING, /* no content */
        DOCUMENT_FIELD_COUNT
};

enum node_field {
        NODE_FIELD_STANDBY = 1, /* left */
        NODE_FIELD_WATCHDOG,    /* watchdog u64, microseconds */
        NODE_FIELD_FENCING,     /* no content */
        NODE_FIELD_FENCED,      /* fenced u64 */
        NODE_FIELD_NAME,        /* name u32 */
        NODE_FIELD_MAINTENANCE, /* left; from level 4 on */
        NODE_FIELD_DETACHED,    /* no content; from level 6 on */
        NODE_FIELD_COUNT
};

enum group_field {
        GROUP_FIELD_DISABLED = 1,      /* no content */
        GROUP_FIELD_FROM,              /* from u8, from_epoch */
        GROUP_FIELD_MOVE_TARGET,       /* wanted u8 */
        GROUP_FIELD_FAILED,            /* failed u64 */
        GROUP_FIELD_UNCONFIRMED_STOPS, /* node u8, boot u64, epoch; repeated for each debt */
        GROUP_FIELD_RUN_MODE,          /* spread u8, not GROUP_SINGLE_OWNER */
        GROUP_FIELD_SYNC_SET,          /* current u64, serial u32, begin u8, not all 0; from level 2 on */
        GROUP_FIELD_LOCK,              /* the lock's name, 2 to 31 bytes; from level 3 on */
        GROUP_FIELD_MAINTENANCE,       /* left, resource u32; from level 4 on */
        GROUP_FIELD_MIGRATION,         /* source u8, target u8, source_epoch, epoch; from level 5 on */
        GROUP_FIELD_COUNT
};

void document_copy(struct document *to, const struct document *from)
{
        memcpy(to, from, offsetof(struct document, group) + from->group_count * sizeof(from->group[0]));
        to->unknown_size = from->unknown_size;
        memcpy(to->unknown_fields, from->unknown_fields, from->unknown_size);
}

int version_compare(struct version a, struct version b)
{
        if (a.term != b.term)
                return a.term < b.term ? -1 : 1;
        if (a.author != b.author)
                return a.author < b.author ? -1 : 1;
        return a.n == b.n ? 0 : a.n < b.n ? -1 : 1;
}

int epoch_compare(struct epoch a, struct epoch b)
{
        if (a.term != b.term)
                return a.term < b.term ? -1 : 1;
        return a.n == b.n ? 0 : a.n < b.n ? -1 : 1;
}

const struct assignment *document_find_group_const(const struct document *d, uint32_t group)
{
        for (size_t i = 0; i < d->group_count; i++)
                if (d->group[i].group == group)
                        return &d->group[i];
        return NULL;
}

const struct assignment *document_find_group_hinted(const struct document *d, uint32_t group, size_t place)
{
        if (place < d->group_count && d->group[place].group == group)
                return &d->group[place];
        return document_find_group_const(d, group);
}

struct assignment *document_find_group(struct document *d, uint32_t group)
{
        return (struct assignment *)document_find_group_const(d, group);
}

struct assignment *document_add_group(struct document *d, uint32_t group)
{
        struct assignment *a = document_find_group(d, group);

        if (a || d->group_count == DOCUMENT_GROUPS_MAX)
                return a;
        a = &d->group[d->group_count++];
        *a = (struct assignment){
                .group = group, .owner = NODE_NONE, .from = NODE_NONE, .move_target = NODE_NONE};
        return a;
}

/* `kept` holds the fields that this release does not know. Each entry consists of place u8, id u32 (the
 * group's ID or the node's index), and a part with the fields as they were received. */
enum field_scope { FIELD_SCOPE_DOCUMENT, FIELD_SCOPE_NODE, FIELD_SCOPE_GROUP };

/* Finds an entry of `kept`, and returns its content, its start and its end. If there is no such entry, the
 * content is empty and both pointers are the end of `kept`. */
static void find_unknown_fields(const struct document *d, enum field_scope place, uint32_t id,
                                struct reader *ret_content, const uint8_t **ret_at, const uint8_t **ret_next)
{
        struct reader r;

        reader_init(&r, d->unknown_fields, d->unknown_size);
        while (reader_remaining(&r) > 0) {
                *ret_at = r.at;
                uint8_t its_place = reader_get_u8(&r);
                uint32_t its_id = reader_get_u32(&r);
                reader_get_part(&r, ret_content);
                assert(!r.failed); /* Only save_unknown_fields() writes these entries. */
                *ret_next = r.at;
                if (its_place == place && its_id == id)
                        return;
        }
        *ret_at = *ret_next = r.end;
        reader_init(ret_content, r.end, 0);
}

static void drop_unknown_fields(struct document *d, enum field_scope place, uint32_t id)
{
        const uint8_t *at, *next;
        struct reader content;

        find_unknown_fields(d, place, id, &content, &at, &next);
        memmove(d->unknown_fields + (at - d->unknown_fields), next,
                (size_t)(d->unknown_fields + d->unknown_size - next));
        d->unknown_size = (uint16_t)(d->unknown_size - (next - at));
}

void document_remove_group(struct document *d, struct assignment *a)
{
        drop_unknown_fields(d, FIELD_SCOPE_GROUP, a->group);
        *a = d->group[--d->group_count];
}

/* --- Encoding --- */

static void put_unknown_fields(struct state_writer *w, const struct document *d, enum field_scope place,
                               uint32_t id)
{
        const uint8_t *at, *next;
        struct reader content;

        find_unknown_fields(d, place, id, &content, &at, &next);
        writer_put_bytes(w, content.at, reader_remaining(&content));
}

static void put_epoch(struct state_writer *w, struct epoch e)
{
        writer_put_u32(w, e.term);
        writer_put_u32(w, e.n);
}

static void put_duration_field(struct state_writer *w, uint8_t tag, span left)
{
        uint8_t *content = writer_begin_field(w, tag);

        assert(left.us >= 0);
        writer_put_u64(w, (uint64_t)left.us);
        writer_end_part(w, content);
}

static void put_previous_owner(struct state_writer *w, const struct assignment *a)
{
        uint8_t *content = writer_begin_field(w, GROUP_FIELD_FROM);

        writer_put_u8(w, a->from);
        put_epoch(w, a->from_epoch);
        writer_end_part(w, content);
}

static void put_unconfirmed_stops(struct state_writer *w, const struct assignment *a)
{
        uint8_t *content = writer_begin_field(w, GROUP_FIELD_UNCONFIRMED_STOPS);

        assert(a->unconfirmed_count <= UNCONFIRMED_STOPS_MAX);
        for (size_t i = 0; i < a->unconfirmed_count; i++) {
                writer_put_u8(w, a->unconfirmed[i].node);
                writer_put_u64(w, a->unconfirmed[i].boot);
                put_epoch(w, a->unconfirmed[i].epoch);
        }
        writer_end_part(w, content);
}

static void put_group_fields(struct state_writer *w, const struct assignment *a)
{
        uint8_t *content;

        if (a->admin == GROUP_DISABLED)
                writer_end_part(w, writer_begin_field(w, GROUP_FIELD_DISABLED));
        if (a->from != NODE_NONE)
                put_previous_owner(w, a);
        if (a->move_target != NODE_NONE) {
                content = writer_begin_field(w, GROUP_FIELD_MOVE_TARGET);
                writer_put_u8(w, a->move_target);
                writer_end_part(w, content);
        }
        if (a->failed) {
                content = writer_begin_field(w, GROUP_FIELD_FAILED);
                writer_put_u64(w, a->failed);
                writer_end_part(w, content);
        }
        if (a->unconfirmed_count)
                put_unconfirmed_stops(w, a);
        if (a->run_mode != GROUP_SINGLE_OWNER) {
                content = writer_begin_field(w, GROUP_FIELD_RUN_MODE);
                writer_put_u8(w, (uint8_t)a->run_mode);
                writer_end_part(w, content);
        }
        if (a->sync_set || a->serial) {
                content = writer_begin_field(w, GROUP_FIELD_SYNC_SET);
                writer_put_u64(w, a->sync_set);
                writer_put_u32(w, a->serial);
                writer_put_u8(w, (uint8_t)a->initial_data);
                writer_end_part(w, content);
        }
        if (a->lock[0]) {
                content = writer_begin_field(w, GROUP_FIELD_LOCK);
                writer_put_bytes(w, a->lock, strlen(a->lock));
                writer_end_part(w, content);
        }
        if (a->maintenance.on) {
                content = writer_begin_field(w, GROUP_FIELD_MAINTENANCE);
                writer_put_u64(w, (uint64_t)a->maintenance.remaining.us);
                writer_put_u32(w, a->maintenance.resource);
                writer_end_part(w, content);
        }
        if (!epoch_is_none(a->migration.epoch)) {
                content = writer_begin_field(w, GROUP_FIELD_MIGRATION);
                writer_put_u8(w, a->migration.source);
                writer_put_u8(w, a->migration.target);
                put_epoch(w, a->migration.source_epoch);
                put_epoch(w, a->migration.epoch);
                writer_end_part(w, content);
        }
}

static void put_groups(struct state_writer *w, const struct document *d)
{
        uint8_t *groups = writer_begin_field(w, DOCUMENT_FIELD_GROUPS);

        for (size_t i = 0; i < d->group_count; i++) {
                const struct assignment *a = &d->group[i];
                uint8_t *group = writer_begin_part(w);
                writer_put_u32(w, a->group);
                writer_put_u8(w, a->owner);
                writer_put_u64(w, a->owner_boot);
                put_epoch(w, a->epoch);
                put_group_fields(w, a);
                put_unknown_fields(w, d, FIELD_SCOPE_GROUP, a->group);
                writer_end_part(w, group);
        }
        writer_end_part(w, groups);
}

static void put_node_fields(struct state_writer *w, const struct member *m)
{
        if (m->standby)
                put_duration_field(w, NODE_FIELD_STANDBY, m->standby_left);
        if (m->watchdog.us)
                put_duration_field(w, NODE_FIELD_WATCHDOG, m->watchdog);
        if (m->fencing)
                writer_end_part(w, writer_begin_field(w, NODE_FIELD_FENCING));
        if (m->fenced) {
                uint8_t *content = writer_begin_field(w, NODE_FIELD_FENCED);
                writer_put_u64(w, m->fenced);
                writer_end_part(w, content);
        }
        if (m->name) {
                uint8_t *content = writer_begin_field(w, NODE_FIELD_NAME);
                writer_put_u32(w, m->name);
                writer_end_part(w, content);
        }
        if (m->maintenance.on)
                put_duration_field(w, NODE_FIELD_MAINTENANCE, m->maintenance.remaining);
        if (m->detached)
                writer_end_part(w, writer_begin_field(w, NODE_FIELD_DETACHED));
}

static void put_nodes(struct state_writer *w, const struct document *d)
{
        uint8_t *nodes = writer_begin_field(w, DOCUMENT_FIELD_NODES);

        for (size_t i = 0; i < d->member_count; i++) {
                uint8_t *node = writer_begin_part(w);
                writer_put_u64(w, d->member[i].boot);
                put_node_fields(w, &d->member[i]);
                put_unknown_fields(w, d, FIELD_SCOPE_NODE, (uint32_t)i);
                writer_end_part(w, node);
        }
        writer_end_part(w, nodes);
}

/* Returns whether heartbeats are so infrequent that lost messages must be retransmitted (timing/timing.h). Older
 * releases cannot retransmit, so DOCUMENT_FIELD_TIMING then gives them a shorter interval, and DOCUMENT_FIELD_RETRANSMIT_TIMING has
 * the real one. */
static bool needs_retransmission(const struct document_timing *t)
{
        struct timing derived = timing_derive_transitional(t->heartbeat, t->dead, t->lease_dead);

        return timing_uses_retransmission(&derived);
}

static void put_timing_field(struct state_writer *w, enum document_field tag, span heartbeat,
                             const struct document_timing *t)
{
        uint8_t *content = writer_begin_field(w, tag);

        writer_put_u64(w, (uint64_t)heartbeat.us);
        writer_put_u64(w, (uint64_t)t->dead.us);
        writer_put_u64(w, (uint64_t)t->lease_dead.us);
        writer_end_part(w, content);
}

span document_legacy_heartbeat(const struct document_timing *t)
{
        return needs_retransmission(t) ? span_us(t->lease_dead.us / 5) : t->heartbeat;
}

static void put_voters(struct state_writer *w, const struct document *d)
{
        uint8_t *content = writer_begin_field(w, DOCUMENT_FIELD_VOTERS);

        writer_put_u64(w, d->voters);
        writer_put_u64(w, d->old_voters);
        writer_end_part(w, content);
}

static void put_document_fields(struct state_writer *w, const struct document *d)
{
        if (d->maintenance)
                put_duration_field(w, DOCUMENT_FIELD_MAINTENANCE, d->maintenance_left);
        if (d->member_count)
                put_nodes(w, d);
        if (d->group_count)
                put_groups(w, d);
        if (d->timing.heartbeat.us)
                put_timing_field(w, DOCUMENT_FIELD_TIMING, document_legacy_heartbeat(&d->timing), &d->timing);
        if (d->voters)
                put_voters(w, d);
        if (d->timing.heartbeat.us && needs_retransmission(&d->timing))
                put_timing_field(w, DOCUMENT_FIELD_RETRANSMIT_TIMING, d->timing.heartbeat, &d->timing);
        if (d->auto_tuning)
                writer_end_part(w, writer_begin_field(w, DOCUMENT_FIELD_AUTO_TUNING));
}

int document_encode(const struct document *d, uint8_t *bytes, size_t size)
{
        struct state_writer w;

        assert(d->member_count <= DOCUMENT_NODES_MAX && d->group_count <= DOCUMENT_GROUPS_MAX);
        writer_init(&w, bytes, size);
        writer_put_u8(&w, FORMAT_VERSION);
        writer_put_u8(&w, d->feature_level);
        writer_put_u32(&w, d->members);
        version_put(&w, d->version);
        put_document_fields(&w, d);
        put_unknown_fields(&w, d, FIELD_SCOPE_DOCUMENT, 0);
        return w.failed ? -EMSGSIZE : (int)(w.at - bytes);
}

/* --- Decoding. A value that is out of range fails the reader, as missing data does. --- */

static void fail_unless(struct reader *r, bool good)
{
        if (!good)
                r->failed = true;
}

static struct version get_version(struct reader *r)
{
        struct version v = version_get(r);

        fail_unless(r, v.author < DOCUMENT_NODES_MAX || v.author == NODE_NONE);
        return v;
}

static struct epoch get_epoch(struct reader *r)
{
        struct epoch e;

        e.term = reader_get_u32(r);
        e.n = reader_get_u32(r);
        return e;
}

static uint8_t get_node(struct reader *r)
{
        uint8_t node = reader_get_u8(r);

        fail_unless(r, node < DOCUMENT_NODES_MAX);
        return node;
}

static uint8_t get_node_or_none(struct reader *r)
{
        uint8_t node = reader_get_u8(r);

        fail_unless(r, node < DOCUMENT_NODES_MAX || node == NODE_NONE);
        return node;
}

static span get_duration(struct reader *r)
{
        uint64_t left = reader_get_u64(r);

        fail_unless(r, left <= (uint64_t)SPAN_FOREVER.us);
        return span_us(r->failed ? 0 : (int64_t)left);
}

/* Returns the tag of the next field, which must be higher than `before`. Returns 0 at the end or on an
 * error. */
static uint8_t get_field(struct reader *r, uint8_t before, struct reader *ret_content)
{
        if (r->failed || reader_remaining(r) == 0)
                return 0;
        uint8_t tag = reader_get_u8(r);
        reader_get_part(r, ret_content);
        fail_unless(r, tag > before);
        return r->failed ? 0 : tag;
}

/* Fails the reader unless the content of a known field was read exactly to its end. */
static void close_field(struct reader *r, const struct reader *content)
{
        fail_unless(r, !content->failed && reader_remaining(content) == 0);
}

/* Saves the rest of the input, starting with the first unknown field at `from`. That field, whose tag is
 * `tag`, has already been read. */
static void save_unknown_fields(struct document *d, enum field_scope place, uint32_t id, struct reader *r,
                                uint8_t tag, const uint8_t *from)
{
        struct reader content;
        struct state_writer w;

        while ((tag = get_field(r, tag, &content)) != 0)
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

static void get_unconfirmed_stops(struct reader *r, struct assignment *a)
{
        fail_unless(r, reader_remaining(r) > 0);
        while (!r->failed && reader_remaining(r) > 0) {
                if (a->unconfirmed_count == UNCONFIRMED_STOPS_MAX) {
                        r->failed = true;
                        return;
                }
                struct unconfirmed_stop *debt = &a->unconfirmed[a->unconfirmed_count++];
                debt->node = get_node(r);
                debt->boot = reader_get_u64(r);
                debt->epoch = get_epoch(r);
        }
}

static void get_lock_name(struct reader *r, struct assignment *a)
{
        size_t n = reader_remaining(r);
        const uint8_t *name = reader_get_bytes(r, n);

        fail_unless(r, n > 1 && n < sizeof(a->lock) && name[0] == LOCK_NAME_PREFIX && !memchr(name, 0, n));
        if (!r->failed)
                memcpy(a->lock, name, n); /* The buffer is already zeroed, which terminates the name. */
}

static void get_group_field(enum group_field tag, struct reader *r, struct assignment *a)
{
        switch (tag) {
        case GROUP_FIELD_DISABLED: a->admin = GROUP_DISABLED; break;
        case GROUP_FIELD_FROM:
                a->from = get_node(r);
                a->from_epoch = get_epoch(r);
                break;
        case GROUP_FIELD_MOVE_TARGET: a->move_target = get_node(r); break;
        case GROUP_FIELD_FAILED:
                a->failed = reader_get_u64(r);
                fail_unless(r, a->failed != 0);
                break;
        case GROUP_FIELD_UNCONFIRMED_STOPS: get_unconfirmed_stops(r, a); break;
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
        case GROUP_FIELD_LOCK: get_lock_name(r, a); break;
        case GROUP_FIELD_MAINTENANCE:
                a->maintenance = (struct maintenance){.on = true, .remaining = get_duration(r)};
                a->maintenance.resource = reader_get_u32(r);
                break;
        case GROUP_FIELD_MIGRATION:
                a->migration.source = get_node(r);
                a->migration.target = get_node(r);
                a->migration.source_epoch = get_epoch(r);
                a->migration.epoch = get_epoch(r);
                fail_unless(r, !epoch_is_none(a->migration.epoch));
                break;
        case GROUP_FIELD_COUNT: break;
        }
}

static void get_group(struct reader *r, struct document *d)
{
        struct assignment *a = &d->group[d->group_count];
        struct reader content;
        uint8_t tag = 0;

        *a = (struct assignment){.group = reader_get_u32(r), .from = NODE_NONE, .move_target = NODE_NONE};
        a->owner = get_node_or_none(r);
        a->owner_boot = reader_get_u64(r);
        a->epoch = get_epoch(r);
        /* A group that is listed twice could have two owners. */
        fail_unless(r, !document_find_group_const(d, a->group));
        d->group_count++;
        const uint8_t *at = r->at;
        while ((tag = get_field(r, tag, &content)) != 0 && tag < GROUP_FIELD_COUNT) {
                get_group_field((enum group_field)tag, &content, a);
                close_field(r, &content);
                at = r->at;
        }
        if (tag)
                save_unknown_fields(d, FIELD_SCOPE_GROUP, a->group, r, tag, at);
}

static void get_node_field(enum node_field tag, struct reader *r, struct member *m)
{
        switch (tag) {
        case NODE_FIELD_STANDBY:
                m->standby = true;
                m->standby_left = get_duration(r);
                break;
        case NODE_FIELD_WATCHDOG:
                m->watchdog = get_duration(r);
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
                m->maintenance = (struct maintenance){.on = true, .remaining = get_duration(r)};
                break;
        case NODE_FIELD_DETACHED: m->detached = true; break;
        case NODE_FIELD_COUNT: break;
        }
}

static void get_node_entry(struct reader *r, struct document *d)
{
        struct member *m = &d->member[d->member_count];
        struct reader content;
        uint8_t tag = 0;

        m->boot = reader_get_u64(r);
        const uint8_t *at = r->at;
        while ((tag = get_field(r, tag, &content)) != 0 && tag < NODE_FIELD_COUNT) {
                get_node_field((enum node_field)tag, &content, m);
                close_field(r, &content);
                at = r->at;
        }
        if (tag)
                save_unknown_fields(d, FIELD_SCOPE_NODE, d->member_count, r, tag, at);
        d->member_count++;
}

/* Reads a sequence of parts. An empty list is invalid, because the field would have been omitted. */
static void get_list(struct reader *r, struct document *d, const uint8_t *count, uint8_t max,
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
                close_field(r, &entry);
        }
}

static void get_timing(struct reader *r, struct document_timing *t)
{
        t->heartbeat = get_duration(r);
        t->dead = get_duration(r);
        t->lease_dead = get_duration(r);
        fail_unless(r, !r->failed && timing_is_feasible(t->heartbeat, t->dead, t->lease_dead));
}

/* Reads the real heartbeat interval from DOCUMENT_FIELD_RETRANSMIT_TIMING, but only if that field matches DOCUMENT_FIELD_TIMING. A
 * leader with an older release may have changed DOCUMENT_FIELD_TIMING, and passed on the outdated DOCUMENT_FIELD_RETRANSMIT_TIMING
 * as an unknown field. */
static void get_retransmit_timing(struct reader *r, struct document_timing *t)
{
        struct document_timing seldom;

        get_timing(r, &seldom);
        if (!r->failed && needs_retransmission(&seldom) && seldom.dead.us == t->dead.us &&
            seldom.lease_dead.us == t->lease_dead.us &&
            document_legacy_heartbeat(&seldom).us == t->heartbeat.us)
                t->heartbeat = seldom.heartbeat;
}

static void get_voters(struct reader *r, struct document *d)
{
        uint64_t members = d->member_count == 64 ? UINT64_MAX : (1ULL << d->member_count) - 1;

        d->voters = reader_get_u64(r);
        d->old_voters = reader_get_u64(r);
        fail_unless(r, d->voters != 0 && ((d->voters | d->old_voters) & ~members) == 0);
}

static void get_document_field(enum document_field tag, struct reader *r, struct document *d)
{
        switch (tag) {
        case DOCUMENT_FIELD_MAINTENANCE:
                d->maintenance = true;
                d->maintenance_left = get_duration(r);
                break;
        case DOCUMENT_FIELD_NODES:
                get_list(r, d, &d->member_count, DOCUMENT_NODES_MAX, get_node_entry);
                break;
        case DOCUMENT_FIELD_GROUPS: get_list(r, d, &d->group_count, DOCUMENT_GROUPS_MAX, get_group); break;
        case DOCUMENT_FIELD_TIMING: get_timing(r, &d->timing); break;
        case DOCUMENT_FIELD_VOTERS: get_voters(r, d); break;
        case DOCUMENT_FIELD_RETRANSMIT_TIMING: get_retransmit_timing(r, &d->timing); break;
        case DOCUMENT_FIELD_AUTO_TUNING: d->auto_tuning = true; break;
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
        d.version = get_version(&r);
        const uint8_t *at = r.at;
        while ((tag = get_field(&r, tag, &content)) != 0 && tag < DOCUMENT_FIELD_COUNT) {
                get_document_field((enum document_field)tag, &content, &d);
                close_field(&r, &content);
                at = r.at;
        }
        if (tag)
                save_unknown_fields(&d, FIELD_SCOPE_DOCUMENT, 0, &r, tag, at);
        if (r.failed)
                return -EBADMSG;
        *ret_document = d;
        return 0;
}
