/* Implements the helpers for scenarios with replicated data. */
#include "scenarios/replication_helpers.h"

void expect_writes_of(struct stage *s, uint8_t group, span within)
{
        uint32_t before = world_acknowledged(s->w, group);

        for (int64_t ms = 0; ms < within.us / 1000 && world_acknowledged(s->w, group) == before; ms++)
                stage_run(s, span_ms(1));
        expect(s, world_acknowledged(s->w, group) != before,
               "no write of group%u is acknowledged within %.0f ms", group, (double)within.us / 1000);
}

void expect_writes(struct stage *s, span within)
{
        expect_writes_of(s, 0, within);
}

uint64_t stage_current_of(const struct stage *s, uint8_t group)
{
        uint8_t leader = world_leader(s->w);

        return leader == NODE_NONE ? 0
                                   : document_group_const(cluster_document(world_brain(s->w, leader)),
                                                          world_group_id(group))
                                             ->current;
}

uint64_t stage_current(const struct stage *s)
{
        return stage_current_of(s, 0);
}

void expect_current_of(struct stage *s, uint8_t group, uint64_t nodes)
{
        uint64_t are = stage_current_of(s, group);

        expect(s, are == nodes, "current of group%u are %llx, not %llx", group, (unsigned long long)are,
               (unsigned long long)nodes);
}

void expect_current(struct stage *s, uint64_t nodes)
{
        expect_current_of(s, 0, nodes);
}
