/* Tracks since when each group has been running on its node. The node that starts a group writes the time and
 * the epoch to the replicated alert state. The time is therefore known to every node, including a new leader,
 * and survives a restart of haven-core. */
#include "daemon/core/monitoring/watch.h"

#include "base/bytes.h"
#include "base/text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Record format: version u8, group text, node text, epoch (two u32), start time u64 (UTC in microseconds).
 * Later releases may append fields. */
#define RECORD_VERSION        1
#define START_RECORD_SIZE_MAX (1 + 2 * (1 + NAME_SIZE) + 8 + 8)
#define RECORD_NAME_SIZE      (2 * NAME_SIZE + 1)

struct start_record {
        char group[NAME_SIZE], node[NAME_SIZE];
        struct epoch epoch;
        int64_t wall_us;
};

/* Returns the key of a group's start time in the replicated alert state. The key includes the node's name, so
 * that no two nodes write the same record. */
static uint64_t start_record_key(const char *group, const char *node)
{
        char name[RECORD_NAME_SIZE];

        snprintf(name, sizeof(name), "%s@%s", group, node);
        return alert_state_key(ALERT_RECORD_GROUP_PLACEMENT, name);
}

static bool read_start_record(const struct alert_record *r, struct start_record *ret_record)
{
        struct reader in;

        if (!r)
                return false;
        reader_init(&in, r->bytes, r->size);
        uint8_t version = reader_get_u8(&in);
        reader_get_text(&in, ret_record->group, sizeof(ret_record->group));
        reader_get_text(&in, ret_record->node, sizeof(ret_record->node));
        ret_record->epoch.term = reader_get_u32(&in);
        ret_record->epoch.n = reader_get_u32(&in);
        ret_record->wall_us = (int64_t)reader_get_u64(&in);
        return !in.failed && version == RECORD_VERSION;
}

static void write_start_record(struct monitoring *mon, const struct start_record *record)
{
        uint8_t bytes[START_RECORD_SIZE_MAX];
        struct writer out;

        writer_init(&out, bytes, sizeof(bytes));
        writer_put_u8(&out, RECORD_VERSION);
        writer_put_text(&out, record->group);
        writer_put_text(&out, record->node);
        writer_put_u32(&out, record->epoch.term);
        writer_put_u32(&out, record->epoch.n);
        writer_put_u64(&out, (uint64_t)record->wall_us);
        monitoring_put_record(mon, start_record_key(record->group, record->node),
                              ALERT_RECORD_GROUP_PLACEMENT, bytes, (size_t)(out.at - bytes));
        monitoring_schedule_save(mon);
}

static bool find_start_record(const struct core *core, int group, int node, struct epoch epoch,
                              struct start_record *ret_record)
{
        uint64_t key = start_record_key(core->config->group[group].name, core->config->node[node].name);

        return core->monitoring &&
               read_start_record(alert_state_get(core->monitoring->alert_state, key), ret_record) &&
               epoch_equal(ret_record->epoch, epoch);
}

int64_t core_group_start_time(const struct core *core, int group, int node, struct epoch epoch)
{
        struct start_record p;

        return find_start_record(core, group, node, epoch, &p) ? p.wall_us : 0;
}

bool monitoring_has_group_run(const struct monitoring *mon, const char *group)
{
        const struct config *c = mon->core->config;

        for (size_t node = 0; node < c->node_count; node++)
                if (alert_state_get(mon->alert_state, start_record_key(group, c->node[node].name)))
                        return true;
        return false;
}

/* --- Recording on the active node --- */

struct journal_search {
        const struct start_record *record;
        char epoch[24];
        int64_t wall_us; /* 0: not found */
};

static bool has_epoch(const struct view_event *e, const char *epoch)
{
        char text[40];

        if (e->code[0])
                return strcmp(e->epoch, epoch) == 0;
        /* Older releases of haven wrote events without a `code`, and had the epoch only in the message
         * text. */
        snprintf(text, sizeof(text), "(epoch %s)", epoch);
        return strstr(e->text, text) != nullptr;
}

static void on_journal_event(void *user, const struct view_event *e)
{
        struct journal_search *s = user;

        /* Use the oldest matching event. A restarted haven-core that adopts the group logs another start
         * event with the same epoch. */
        if (s->wall_us == 0 && strcmp(e->subject, s->record->group) == 0 &&
            strcmp(e->kind, cluster_log_event_type_name(EVENT_GROUP_STARTED)) == 0 && has_epoch(e, s->epoch))
                s->wall_us = e->wall_us;
}

/* Searches the event journal for the start time of a group that the previous haven-core left running. This is
 * needed if the replicated alert state has no start time, because an older release started the group or
 * because that state was lost. Returns 0 if the journal has no such event. */
static int64_t find_start_in_journal(const struct core *core, const struct start_record *record)
{
        struct journal_search s = {.record = record};

        snprintf(s.epoch, sizeof(s.epoch), "%u.%u", record->epoch.term, record->epoch.n);
        journal_read(core->journal, 0, JOURNAL_READ_MAX, on_journal_event, &s);
        return s.wall_us;
}

/* Erases the recorded start times of groups and nodes that are no longer configured. */
static void prune_stale_records(struct monitoring *mon)
{
        const struct config *config = mon->core->config;
        const struct alert_record *r;
        struct start_record p;

        for (struct alert_cursor at = {mon->alert_state, ALERT_RECORD_GROUP_PLACEMENT};
             (r = alert_state_next(&at));) {
                if (read_start_record(r, &p) &&
                    (config_find_group(config, p.group) < 0 || config_find_node(config, p.node) < 0))
                        monitoring_erase_record(mon, r->key);
        }
}

static bool is_adopted_group(const struct core *core, const struct cluster_ownership *ownership)
{
        for (uint8_t i = 0; i < core->adopted_state.ownership_count; i++)
                if (core->adopted_state.ownership[i].group == ownership->group)
                        return epoch_equal(core->adopted_state.ownership[i].epoch, ownership->epoch);
        return false;
}

/* Returns the index of the group of entry `ownership` if that group runs on this node and its start time has not been
 * recorded yet. Otherwise returns -1. */
static int find_group_without_start_time(const struct core *core, const struct cluster_ownership *ownership)
{
        struct start_record p;

        for (int g = 0; ownership->state == OWNERSHIP_STARTED && g < (int)core->config->group_count; g++)
                if (core->config->group[g].id == ownership->group)
                        return find_start_record(core, g, core->self, ownership->epoch, &p) ? -1 : g;
        return -1;
}

/* A jump of the wall clock by at least this many microseconds causes the recorded start times to be
 * adjusted. */
#define CLOCK_STEP_THRESHOLD_US 60000000

/* Adjusts the recorded start times of this node's groups after the wall clock has jumped. For example, a
 * machine without a real-time clock boots in the year 2000 and gets the correct time later. */
static void adjust_for_clock_step(struct core *core, const struct cluster_shared_state *shared)
{
        struct monitoring *mon = core->monitoring;
        struct watch_time t = monitoring_now();
        int64_t at_zero = t.wall_us - t.now.us,
                step = mon->wall_offset_us ? at_zero - mon->wall_offset_us : 0;
        struct start_record p;

        if (mon->wall_offset_us && llabs(step) < CLOCK_STEP_THRESHOLD_US)
                return;
        mon->wall_offset_us = at_zero;
        for (int g = 0; step && g < (int)core->config->group_count; g++)
                for (uint8_t i = 0; i < shared->ownership_count; i++)
                        if (core->config->group[g].id == shared->ownership[i].group &&
                            find_start_record(core, g, core->self, shared->ownership[i].epoch, &p)) {
                                p.wall_us += step;
                                write_start_record(mon, &p);
                        }
}

void core_group_uptime_update(struct core *core)
{
        const struct cluster_shared_state *shared = cluster_get_shared_state(core->cluster);

        if (!core->monitoring)
                return;
        adjust_for_clock_step(core, shared);
        /* At the first call, any group on this node was left running by the previous haven-core. Remember
         * these groups, so that the current time is not recorded as their start time. */
        if (!core->has_adopted_state)
                core->adopted_state = *shared;
        core->has_adopted_state = true;
        for (uint8_t i = 0; i < shared->ownership_count; i++) {
                const struct cluster_ownership *ownership = &shared->ownership[i];
                struct start_record p = {.epoch = ownership->epoch};
                int group = find_group_without_start_time(core, ownership);

                if (group < 0)
                        continue;
                text_copy(p.group, sizeof(p.group), core->config->group[group].name);
                text_copy(p.node, sizeof(p.node), core->config->node[core->self].name);
                p.wall_us = is_adopted_group(core, ownership) ? find_start_in_journal(core, &p)
                                                              : monitoring_now().wall_us;
                write_start_record(core->monitoring, &p);
                prune_stale_records(core->monitoring);
        }
}
