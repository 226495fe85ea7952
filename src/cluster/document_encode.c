/* Encodes the replicated state for heartbeats and the state file. document_internal.h describes the
 * format. */
#include "cluster/document_internal.h"
#include "cluster/message.h"
#include "cluster/timing/timing.h"
#include "cluster/version.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

static void put_unknown_fields(struct writer *w, const struct document *d, enum field_scope place,
                               uint32_t id)
{
        const uint8_t *at, *next;
        struct reader content;

        document_find_unknown_fields(d, place, id, &content, &at, &next);
        writer_put_bytes(w, content.at, reader_remaining(&content));
}

static void put_duration_field(struct writer *w, uint8_t tag, span left)
{
        uint8_t *content = writer_begin_field(w, tag);

        assert(left.us >= 0);
        writer_put_u64(w, (uint64_t)left.us);
        writer_end_part(w, content);
}

static void put_previous_owner(struct writer *w, const struct assignment *a)
{
        uint8_t *content = writer_begin_field(w, GROUP_FIELD_FROM);

        writer_put_u8(w, a->from);
        epoch_put(w, a->from_epoch);
        writer_end_part(w, content);
}

static void put_unconfirmed_stops(struct writer *w, const struct assignment *a)
{
        uint8_t *content = writer_begin_field(w, GROUP_FIELD_UNCONFIRMED_STOPS);

        assert(a->unconfirmed_count <= UNCONFIRMED_STOPS_MAX);
        for (size_t i = 0; i < a->unconfirmed_count; i++) {
                writer_put_u8(w, a->unconfirmed[i].node);
                writer_put_u64(w, a->unconfirmed[i].boot);
                epoch_put(w, a->unconfirmed[i].epoch);
        }
        writer_end_part(w, content);
}

static void put_owner_history(struct writer *w, const struct owner_history *history)
{
        uint8_t *content = writer_begin_field(w, GROUP_FIELD_OWNER_HISTORY);

        epoch_put(w, history->epoch);
        epoch_put(w, history->last_run);
        writer_put_u64(w, history->owners);
        writer_end_part(w, content);
}

static void put_group_fields(struct writer *w, const struct assignment *a)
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
                epoch_put(w, a->migration.source_epoch);
                epoch_put(w, a->migration.epoch);
                writer_end_part(w, content);
        }
        if (!epoch_is_none(a->data_choice)) {
                content = writer_begin_field(w, GROUP_FIELD_DATA_CHOICE);
                epoch_put(w, a->data_choice);
                writer_end_part(w, content);
        }
        if (a->files_in_doubt)
                writer_end_part(w, writer_begin_field(w, GROUP_FIELD_FILES_IN_DOUBT));
        if (a->last_known.set) {
                content = writer_begin_field(w, GROUP_FIELD_LAST_SYNC_SET);
                last_sync_set_put(w, &a->last_known);
                writer_end_part(w, content);
        }
        if (a->repair) {
                content = writer_begin_field(w, GROUP_FIELD_REPAIR);
                writer_put_u8(w, a->repair_node);
                writer_put_u32(w, a->repair);
                writer_end_part(w, content);
        }
        if (a->history.owners)
                put_owner_history(w, &a->history);
}

static void put_groups(struct writer *w, const struct document *d)
{
        uint8_t *groups = writer_begin_field(w, DOCUMENT_FIELD_GROUPS);

        for (size_t i = 0; i < d->group_count; i++) {
                const struct assignment *a = &d->group[i];
                uint8_t *group = writer_begin_part(w);
                writer_put_u32(w, a->group);
                writer_put_u8(w, a->owner);
                writer_put_u64(w, a->owner_boot);
                epoch_put(w, a->epoch);
                put_group_fields(w, a);
                put_unknown_fields(w, d, FIELD_SCOPE_GROUP, a->group);
                writer_end_part(w, group);
        }
        writer_end_part(w, groups);
}

static void put_node_fields(struct writer *w, const struct member *m)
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

static void put_nodes(struct writer *w, const struct document *d)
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

static void put_timing(struct writer *w, const struct document_timing *t)
{
        uint8_t *content = writer_begin_field(w, DOCUMENT_FIELD_TIMING);

        writer_put_u64(w, (uint64_t)t->heartbeat.us);
        writer_put_u64(w, (uint64_t)t->dead.us);
        writer_put_u64(w, (uint64_t)t->lease_dead.us);
        writer_end_part(w, content);
}

static void put_voters(struct writer *w, const struct document *d)
{
        uint8_t *content = writer_begin_field(w, DOCUMENT_FIELD_VOTERS);

        writer_put_u64(w, d->voters);
        writer_put_u64(w, d->old_voters);
        writer_end_part(w, content);
}

static void put_arbiter(struct writer *w, const struct document_arbiter *a)
{
        uint8_t *content = writer_begin_field(w, DOCUMENT_FIELD_ARBITER);

        writer_put_u8(w, (uint8_t)a->state);
        writer_put_u32(w, a->id);
        writer_put_u32(w, a->first_id);
        writer_end_part(w, content);
}

static void put_document_fields(struct writer *w, const struct document *d)
{
        if (d->maintenance)
                put_duration_field(w, DOCUMENT_FIELD_MAINTENANCE, d->maintenance_left);
        if (d->member_count)
                put_nodes(w, d);
        if (d->group_count)
                put_groups(w, d);
        if (d->timing.heartbeat.us)
                put_timing(w, &d->timing);
        if (d->voters)
                put_voters(w, d);
        if (d->auto_tuning)
                writer_end_part(w, writer_begin_field(w, DOCUMENT_FIELD_AUTO_TUNING));
        if (d->arbiter.state != DOCUMENT_ARBITER_UNRECORDED)
                put_arbiter(w, &d->arbiter);
}

int document_encode(const struct document *d, uint8_t *bytes, size_t size)
{
        struct writer w;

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
