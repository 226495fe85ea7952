/* Implements the helpers for scenarios with replicated data. */
#include "scenarios/replication_helpers.h"

void scenario_expect_group_writes(struct scenario_context *s, uint8_t group, span within)
{
        uint32_t before = world_acked_write_count(s->w, group);

        for (int64_t ms = 0; ms < within.us / 1000 && world_acked_write_count(s->w, group) == before; ms++)
                scenario_run_for(s, span_ms(1));
        scenario_expect(s, world_acked_write_count(s->w, group) != before,
                        "no write of group%u is acknowledged within %.0f ms", group,
                        (double)within.us / 1000);
}

void scenario_expect_writes(struct scenario_context *s, span within)
{
        scenario_expect_group_writes(s, 0, within);
}

uint64_t scenario_group_sync_set(const struct scenario_context *s, uint8_t group)
{
        uint8_t leader = world_leader(s->w);

        return leader == NODE_NONE
                       ? 0
                       : document_find_group_const(cluster_document(world_node_cluster(s->w, leader)),
                                                   world_group_id(group))
                                 ->sync_set;
}

uint64_t scenario_sync_set(const struct scenario_context *s)
{
        return scenario_group_sync_set(s, 0);
}

void scenario_expect_group_sync_set(struct scenario_context *s, uint8_t group, uint64_t nodes)
{
        uint64_t are = scenario_group_sync_set(s, group);

        scenario_expect(s, are == nodes, "the synchronous set of group%u is 0x%llx, expected 0x%llx", group,
                        (unsigned long long)are, (unsigned long long)nodes);
}

void scenario_expect_sync_set(struct scenario_context *s, uint64_t nodes)
{
        scenario_expect_group_sync_set(s, 0, nodes);
}
