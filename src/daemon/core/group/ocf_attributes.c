/* Stores the named values that the instances of promotable OCF agents share between nodes (struct
 * engine_notes). Each value is a record of the replicated alert state, which every node has. */
#include "daemon/core/monitoring/watch.h"

#include "base/text.h"
#include "base/child/worker.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* Returns the valid record with this name, or NULL. A record consists of the name and the value, each
 * terminated by a NUL. */
static const struct board_record *find(const struct core *core, const char *name)
{
        const struct board_record *r =
                core->watching ? board_get(core->watching->board, board_key(BOARD_NOTE, name)) : NULL;
        size_t n = strlen(name) + 1;

        return r && r->n > n && memcmp(r->bytes, name, n) == 0 && r->bytes[r->n - 1] == '\0' ? r : NULL;
}

static int put(void *user, const char *name, const char *text)
{
        struct core *core = user;
        struct watching *w = core->watching;
        uint32_t wall = (uint32_t)(watching_time().wall_us / 1000000);
        char bytes[BOARD_VALUE_MAX];

        if (!w)
                return -EAGAIN;
        int n = snprintf(bytes, sizeof(bytes), "%s%c%s", name, '\0', text ? text : "");
        if (n >= (int)sizeof(bytes))
                return -EMSGSIZE;
        int error = 0;
        if (text)
                error = board_put(w->board, board_key(BOARD_NOTE, name), BOARD_NOTE, bytes, (size_t)n + 1,
                                  wall);
        else
                board_erase(w->board, board_key(BOARD_NOTE, name), wall);
        keeper_changed(w->keeper);
        return error == -EALREADY ? 0 : error;
}

static const char *get(void *user, const char *name)
{
        const struct board_record *r = find(user, name);

        return r ? (const char *)r->bytes + strlen(name) + 1 : NULL;
}

static bool is_heard(const struct core *core, size_t node)
{
        char text[NOTE_TEXT];

        return (int)node != core->self && core->config->node[node].name[0] &&
               cluster_node(core->brain, (uint8_t)node, instant_now(), text, sizeof(text)) != NODE_OFFLINE;
}

static bool is_late(void *user, const char *name, int *ret_node)
{
        struct core *core = user;
        uint64_t key = board_key(BOARD_NOTE, name);

        for (size_t i = 0; i < core->config->node_count; i++)
                if (is_heard(core, i) && core->watching &&
                    !board_reached(core->watching->board, key, (int)i)) {
                        *ret_node = (int)i;
                        return true;
                }
        return false;
}

static bool is_whole(void *user)
{
        struct core *core = user;

        for (size_t i = 0; i < core->config->node_count; i++)
                if (is_heard(core, i) && core->watching && !board_met(core->watching->board, (int)i))
                        return false;
        return core->watching != NULL;
}

static uint32_t incarnation(void *user, int node)
{
        const struct core *core = user;
        const struct ledger *l = core->inherited.ledger;
        struct incarnation of = node == core->self ? (struct incarnation){.boot = l->boot, .core = l->core}
                                                   : cluster_incarnation(core->brain, (uint8_t)node);

        return (uint32_t)(of.boot * 65599 + of.core);
}

const struct engine_notes core_notes = {
        .put = put, .get = get, .is_late = is_late, .is_whole = is_whole, .incarnation = incarnation};
