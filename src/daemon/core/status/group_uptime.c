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
#define RECORD_VERSION 1
#define RECORD_MAX     (1 + 2 * (1 + NAME_SIZE) + 8 + 8)
#define KEY_NAME       (2 * NAME_SIZE + 1)

struct place {
        char group[NAME_SIZE], node[NAME_SIZE];
        struct epoch epoch;
        int64_t wall_us;
};

/* Returns the key of the record. Each node has its own records, so that no two nodes write the same one. */
static uint64_t key_of(const char *group, const char *node)
{
        char name[KEY_NAME];

        snprintf(name, sizeof(name), "%s@%s", group, node);
        return board_key(BOARD_PLACE, name);
}

static bool read_place(const struct board_record *r, struct place *ret_place)
{
        struct reader in;

        if (!r)
                return false;
        reader_init(&in, r->bytes, r->n);
        uint8_t version = get_u8(&in);
        get_text(&in, ret_place->group, sizeof(ret_place->group));
        get_text(&in, ret_place->node, sizeof(ret_place->node));
        ret_place->epoch.term = get_u32(&in);
        ret_place->epoch.n = get_u32(&in);
        ret_place->wall_us = (int64_t)get_u64(&in);
        return !in.failed && version == RECORD_VERSION;
}

static void write_place(struct watching *w, const struct place *p)
{
        uint8_t bytes[RECORD_MAX];
        struct writer out;

        writer_init(&out, bytes, sizeof(bytes));
        put_u8(&out, RECORD_VERSION);
        put_text(&out, p->group);
        put_text(&out, p->node);
        put_u32(&out, p->epoch.term);
        put_u32(&out, p->epoch.n);
        put_u64(&out, (uint64_t)p->wall_us);
        board_put(w->board, key_of(p->group, p->node), BOARD_PLACE, bytes, (size_t)(out.at - bytes),
                  (uint32_t)(watching_time().wall_us / 1000000));
        keeper_changed(w->keeper);
}

static bool find_place(const struct core *core, int group, int node, struct epoch epoch,
                       struct place *ret_place)
{
        uint64_t key = key_of(core->config->group[group].name, core->config->node[node].name);

        return core->watching && read_place(board_get(core->watching->board, key), ret_place) &&
               epoch_equal(ret_place->epoch, epoch);
}

int64_t core_since(const struct core *core, int group, int node, struct epoch epoch)
{
        struct place p;

        return find_place(core, group, node, epoch, &p) ? p.wall_us : 0;
}

/* --- Recording on the active node --- */

struct search {
        const struct place *place;
        char epoch[24];
        int64_t wall_us; /* 0: not found */
};

static bool has_epoch(const struct view_event *e, const char *epoch)
{
        char text[40];

        if (e->code[0])
                return strcmp(e->epoch, epoch) == 0;
        /* Releases without event codes recorded the epoch only in the text. */
        snprintf(text, sizeof(text), "(epoch %s)", epoch);
        return strstr(e->text, text) != NULL;
}

static void on_event(void *user, const struct view_event *e)
{
        struct search *s = user;

        /* Use the oldest matching event. A restarted haven-core that adopts the group logs another start
         * event with the same epoch. */
        if (s->wall_us == 0 && strcmp(e->subject, s->place->group) == 0 &&
            strcmp(e->kind, note_kind_name(NOTE_GROUP_STARTED)) == 0 && has_epoch(e, s->epoch))
                s->wall_us = e->wall_us;
}

/* Searches the journal for the start time of an adopted group that has no record. This happens if an earlier
 * release started the group, or if the replicated alert state was lost. Returns 0 if the journal has no such
 * event. */
static int64_t look_back(const struct core *core, const struct place *p)
{
        struct search s = {.place = p};

        snprintf(s.epoch, sizeof(s.epoch), "%u.%u", p->epoch.term, p->epoch.n);
        journal_read(core->journal, 0, JOURNAL_READ_MAX, on_event, &s);
        return s.wall_us;
}

/* Erases the records of groups and nodes that are no longer configured. */
static void forget_strangers(struct watching *w)
{
        const struct config *config = w->core->config;
        const struct board_record *r;
        struct place p;

        for (uint64_t from = 0; (r = board_next(w->board, BOARD_PLACE, from));) {
                from = r->key + 1;
                if (read_place(r, &p) &&
                    (config_find_group(config, p.group) < 0 || config_find_node(config, p.node) < 0))
                        board_erase(w->board, r->key, (uint32_t)(watching_time().wall_us / 1000000));
        }
}

static bool was_here_before(const struct core *core, const struct cluster_tenure *t)
{
        for (uint8_t i = 0; i < core->found.tenure_count; i++)
                if (core->found.tenure[i].group == t->group)
                        return epoch_equal(core->found.tenure[i].epoch, t->epoch);
        return false;
}

/* Returns the index of the group of entry `t` if that group runs on this node and its start time has not been
 * recorded yet. Otherwise returns -1. */
static int unsaid(const struct core *core, const struct cluster_tenure *t)
{
        struct place p;

        for (int g = 0; t->hold == HOLD_STARTED && g < (int)core->config->group_count; g++)
                if (core->config->group[g].id == t->group)
                        return find_place(core, g, core->self, t->epoch, &p) ? -1 : g;
        return -1;
}

/* A jump of the wall clock by at least this many microseconds causes the recorded start times to be
 * adjusted. */
#define CLOCK_IS_SET 60000000

/* Adjusts this node's records after a step of the wall clock. For example, a machine without a real-time
 * clock boots in the year 2000 and gets the correct time later. */
static void follow_clock(struct core *core, const struct cluster_promise *promise)
{
        struct watching *w = core->watching;
        struct watch_time t = watching_time();
        int64_t at_zero = t.wall_us - t.now.us, step = w->wall_at_zero_us ? at_zero - w->wall_at_zero_us : 0;
        struct place p;

        if (w->wall_at_zero_us && llabs(step) < CLOCK_IS_SET)
                return;
        w->wall_at_zero_us = at_zero;
        for (int g = 0; step && g < (int)core->config->group_count; g++)
                for (uint8_t i = 0; i < promise->tenure_count; i++)
                        if (core->config->group[g].id == promise->tenure[i].group &&
                            find_place(core, g, core->self, promise->tenure[i].epoch, &p)) {
                                p.wall_us += step;
                                write_place(w, &p);
                        }
}

void core_since_turn(struct core *core)
{
        const struct cluster_promise *promise = cluster_promise(core->brain);

        if (!core->watching)
                return;
        follow_clock(core, promise);
        /* In the first call, every group on this node was left running by the previous haven-core. Remember
         * these groups, because they were started earlier than now. */
        if (!core->looked)
                core->found = *promise;
        core->looked = true;
        for (uint8_t i = 0; i < promise->tenure_count; i++) {
                const struct cluster_tenure *t = &promise->tenure[i];
                struct place p = {.epoch = t->epoch};
                int group = unsaid(core, t);

                if (group < 0)
                        continue;
                text_copy(p.group, sizeof(p.group), core->config->group[group].name);
                text_copy(p.node, sizeof(p.node), core->config->node[core->self].name);
                p.wall_us = was_here_before(core, t) ? look_back(core, &p) : watching_time().wall_us;
                write_place(core->watching, &p);
                forget_strangers(core->watching);
        }
}
