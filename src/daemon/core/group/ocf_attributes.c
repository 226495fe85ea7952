/* Stores the named values that the instances of promotable OCF agents share between nodes (struct
 * engine_note_store). Each value is a record of the replicated alert state, which every node has. */
#include "daemon/core/monitoring/watch.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* Looks up the OCF attribute `name` in the replicated alert state. Returns NULL if its record is missing or
 * malformed. A record consists of the name and the value, each terminated by a NUL. */
static const struct alert_record *find_attribute_record(const struct core *core, const char *name)
{
        const struct alert_record *r =
                core->monitoring ? alert_state_get(core->monitoring->alert_state,
                                                   alert_state_key(ALERT_RECORD_AGENT_SHARED_DATA, name))
                                 : nullptr;
        size_t n = strlen(name) + 1;

        return r && r->size > n && memcmp(r->bytes, name, n) == 0 && r->bytes[r->size - 1] == '\0' ? r
                                                                                                   : nullptr;
}

static int set_attribute(void *user, const char *name, const char *text)
{
        struct core *core = user;
        struct monitoring *mon = core->monitoring;
        uint64_t key = alert_state_key(ALERT_RECORD_AGENT_SHARED_DATA, name);
        char bytes[ALERT_STATE_VALUE_MAX];

        if (!mon)
                return -EAGAIN;
        int n = snprintf(bytes, sizeof(bytes), "%s%c%s", name, '\0', text ? text : "");
        if (n >= (int)sizeof(bytes))
                return -EMSGSIZE;
        int error = 0;
        if (text)
                error = monitoring_put_record(mon, key, ALERT_RECORD_AGENT_SHARED_DATA, bytes, (size_t)n + 1);
        else
                monitoring_erase_record(mon, key);
        monitoring_schedule_save(mon);
        return error == -EALREADY ? 0 : error;
}

static const char *get_attribute(void *user, const char *name)
{
        const struct alert_record *r = find_attribute_record(user, name);

        return r ? (const char *)r->bytes + strlen(name) + 1 : nullptr;
}

static bool is_replication_pending(void *user, const char *name, int *ret_node)
{
        struct core *core = user;
        uint64_t key = alert_state_key(ALERT_RECORD_AGENT_SHARED_DATA, name);

        for (size_t i = 0; i < core->config->node_count; i++)
                if (core_is_online_peer(core, (int)i, instant_now()) && core->monitoring &&
                    !alert_state_peer_has_record(core->monitoring->alert_state, key, (int)i)) {
                        *ret_node = (int)i;
                        return true;
                }
        return false;
}

static bool is_synced_with_peers(void *user)
{
        const struct core *core = user;

        return core->monitoring && monitoring_is_synced_with_peers(core->monitoring, instant_now());
}

static uint32_t get_node_incarnation(void *user, int node)
{
        const struct core *core = user;
        struct incarnation of = node == core->self ? core_own_incarnation(core)
                                                   : cluster_incarnation(core->cluster, (uint8_t)node);

        return (uint32_t)(of.boot * 65599 + of.core);
}

const struct engine_note_store core_attribute_ops = {.put = set_attribute,
                                                     .get = get_attribute,
                                                     .is_propagating = is_replication_pending,
                                                     .is_synced = is_synced_with_peers,
                                                     .incarnation = get_node_incarnation};
