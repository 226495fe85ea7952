/* Remembers which node has the turn of each lock, so that `haven lock` does not repeat a job that another node has
 * just finished. A grant begins a turn, and further grants to the same node extend it. A grant to another node during
 * the turn changes nothing: that program has either waited for the lock, or gives it back unused.
 *
 * Each node derives the turns from the replicated state, with its own monotonic clock. */
#include "base/text.h"
#include "daemon/core/control/locks_internal.h"

#include <string.h>

/* A systemd timer can fire up to a minute apart on two nodes. The length is no usual period of a job, because the
 * nodes disagree for a moment on whether a turn has ended. */
#define TURN_LENGTH span_s(90)

/* Returns the lock's entry or, if it has none, the one whose lock has been unused for the longest time. */
static struct lock_turn *find_turn(struct lock_server *l, uint32_t id)
{
        struct lock_turn *oldest = l->turn;

        for (struct lock_turn *t = l->turn; t < l->turn + ARRAY_SIZE(l->turn); t++) {
                if (t->id == id)
                        return t;
                if (instant_before(t->seen_at, oldest->seen_at))
                        oldest = t;
        }
        return oldest;
}

static void record_grant(struct lock_server *l, const struct cluster_lock_info *lock, instant now)
{
        uint32_t id = text_hash(lock->name);
        struct lock_turn *t = find_turn(l, id);
        const char *owner = l->core->config->node[lock->owner].name;

        if (t->id != id)
                *t = (struct lock_turn){.id = id};
        if (!epoch_equal(t->epoch, lock->epoch) &&
            (instant_reached(now, t->end) || strcmp(t->node, owner) == 0)) {
                text_copy(t->node, sizeof(t->node), owner);
                t->end = instant_add(now, TURN_LENGTH);
        }
        t->epoch = lock->epoch;
        t->seen_at = now;
}

void core_locks_update_turns(struct lock_server *l)
{
        const struct core *core = l->core;
        struct cluster_lock_info lock;

        for (int g = (int)core->config->group_count; g < cluster_group_count(core->cluster); g++)
                if (cluster_get_lock_info(core->cluster, (uint8_t)g, &lock) && lock.owner != NODE_NONE)
                        record_grant(l, &lock, instant_now());
}

const char *core_locks_find_other_turn(struct lock_server *l, const char *name)
{
        const struct lock_turn *t = find_turn(l, text_hash(name));

        if (t->id != text_hash(name) || instant_reached(instant_now(), t->end) ||
            strcmp(t->node, l->core->config->node[l->core->self].name) == 0)
                return "";
        return t->node;
}
