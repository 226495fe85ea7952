/* Shares the results of the health checks of nodes and groups, so that every node can show all of them. Each
 * result is a record in the replicated alert state, and is used only for display. A record is written only
 * when a result changes. It is valid only while the node that wrote it is online and has not restarted. */
#include "daemon/core/monitoring/watch.h"

#include "api/view_json.h"
#include "base/text.h"
#include "monitor/watch/check_record.h"

/* cluster-wide limit on shared check results, to leave room for alert records */
#define CHECK_RESULT_RECORDS_MAX 1024

/* Returns the key of a check's result in the replicated alert state. `g` is NULL for a check of the node
 * itself. The key changes whenever haven-core restarts on that node. This is necessary because the logical
 * clock that orders the records can repeat a value after a restart, so the other nodes would ignore a new
 * record with the old key. */
static uint64_t check_record_key(const struct monitoring *mon, int node, const struct config_group *g,
                                 const struct config_check *check)
{
        struct incarnation now = cluster_incarnation(mon->core->cluster, (uint8_t)node);
        char name[256];

        text_format(name, sizeof(name), "%s\n%llu.%u\n%s\n%s", mon->core->config->node[node].name,
                    (unsigned long long)now.boot, (unsigned)now.core, g ? g->name : "", check->name);
        return alert_state_key(ALERT_RECORD_CHECK_RESULT, name);
}

static bool read_check_record_if_current(const struct monitoring *mon, int node, uint64_t key,
                                         struct check_record *ret_record)
{
        struct incarnation now = cluster_incarnation(mon->core->cluster, (uint8_t)node);
        const struct alert_record *r = alert_state_get(mon->alert_state, key);

        return r && check_record_decode(r->bytes, r->size, ret_record) && ret_record->boot == now.boot &&
               ret_record->core == now.core;
}

/* Updates the check's record in the replicated alert state if the result has changed. Returns false if the
 * check has no result on this node, or if the record cannot be stored. */
static bool publish_check_result(struct monitoring *mon, uint64_t key, const struct config_check *check)
{
        const struct core *core = mon->core;
        uint8_t bytes[CHECK_RECORD_MAX];
        char text[REASON_TEXT_SIZE];
        struct check_result result;
        struct check_record r;

        if (!core->checker || !checker_get_result(core->checker, check->id, &result, text) ||
            result.state == CHECK_STATE_UNKNOWN)
                return false;
        bool up = result.state == CHECK_STATE_UP;
        if (read_check_record_if_current(mon, core->self, key, &r) && r.up == up &&
            (up || r.reason == (uint8_t)result.reason))
                return true;
        if (!alert_state_get(mon->alert_state, key) &&
            alert_state_count(mon->alert_state, ALERT_RECORD_CHECK_RESULT) >= CHECK_RESULT_RECORDS_MAX)
                return false;
        struct incarnation self = cluster_incarnation(core->cluster, (uint8_t)core->self);
        int64_t wall_us = monitoring_now().wall_us;
        r = (struct check_record){.boot = self.boot,
                                  .core = self.core,
                                  .up = up,
                                  .reason = (uint8_t)result.reason,
                                  .since_us = wall_us - span_between(result.since, instant_now()).us};
        /* Do not replicate the message of a successful check. It contains a response time or another
         * measurement, which would soon be outdated. */
        text_copy(r.text, sizeof(r.text), up ? "" : text);
        return monitoring_put_record(mon, key, ALERT_RECORD_CHECK_RESULT, bytes,
                                     check_record_encode(&r, bytes)) == 0;
}

static bool contains_key(const uint64_t *keys, size_t count, uint64_t key)
{
        for (size_t i = 0; i < count; i++)
                if (keys[i] == key)
                        return true;
        return false;
}

void monitoring_publish_check_results(struct monitoring *mon)
{
        const struct config *c = mon->core->config;
        const struct config_node *n = &c->node[mon->core->self];
        uint64_t keys[CHECK_RESULT_RECORDS_MAX];
        const struct alert_record *r;
        size_t count = 0;

        for (size_t i = 0; i <= c->group_count; i++) {
                const struct config_group *g = i > 0 ? &c->group[i - 1] : nullptr;
                for (size_t k = 0;
                     k < (g ? g->check_count : n->check_count) && count < CHECK_RESULT_RECORDS_MAX; k++) {
                        const struct config_check *check = g ? &g->check[k] : &n->check[k];
                        uint64_t key = check_record_key(mon, mon->core->self, g, check);
                        if (publish_check_result(mon, key, check))
                                keys[count++] = key;
                }
        }
        for (struct alert_cursor at = {mon->alert_state, ALERT_RECORD_CHECK_RESULT};
             (r = alert_state_next(&at));)
                if (r->author == n->id && !contains_key(keys, count, r->key))
                        monitoring_erase_record(mon, r->key);
}

/* Appends the result of one check on `node` to `report`. A group's check is omitted if it has no result on
 * that node, because it usually runs on one node only. */
static void append_check_json(const struct monitoring *mon, int node, bool online,
                              const struct config_group *g, const struct config_check *check, json_t *report)
{
        const struct config_node *n = &mon->core->config->node[node];
        struct check_record r = {0};
        bool known =
                online && read_check_record_if_current(mon, node, check_record_key(mon, node, g, check), &r);
        int64_t age = known ? span_max(span_us(monitoring_now().wall_us - r.since_us), SPAN_ZERO).us : -1;
        const char *state = r.up ? "up" : "down", *no_result = online ? "" : "the node is offline";

        if (known || !g)
                json_array_append_new(report,
                                      json_pack("{s:s, s:s?, s:s, s:s, s:I, s:o}", "node", n->name, "group",
                                                g ? g->name : nullptr, "name", check->name, "state",
                                                known ? state : "unknown", "age_us", (json_int_t)age, "text",
                                                view_json_string(known ? r.text : no_result)));
}

json_t *monitoring_remote_checks_json(const struct monitoring *mon)
{
        const struct core *core = mon->core;
        const struct config *c = core->config;
        json_t *report = json_array();

        for (int node = 0; node < (int)c->node_count; node++) {
                const struct config_node *n = &c->node[node];
                if (node == core->self || !n->name[0])
                        continue;
                bool online = !core_is_offline(core, node, instant_now());
                for (size_t k = 0; k < n->check_count; k++)
                        append_check_json(mon, node, online, nullptr, &n->check[k], report);
                for (const struct config_group *g = c->group; online && g < c->group + c->group_count; g++)
                        for (size_t k = 0; k < g->check_count; k++)
                                append_check_json(mon, node, online, g, &g->check[k], report);
        }
        return report;
}
