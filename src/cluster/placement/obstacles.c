/* Ranks a node by its obstacles. */
#include "cluster/placement/obstacles.h"

enum obstacle_rank {
        LOCAL_RANK_NOT_READY,      /* the group cannot run here */
        LOCAL_RANK_OUT_OF_SERVICE, /* the group could start, but would serve no clients */
        LOCAL_RANK_IMPAIRED, /* degraded, even among the nodes that can serve only some of the addresses */
        LOCAL_RANK_DEGRADED, /* the group runs here only if no other node can run it */
        LOCAL_RANK_ELIGIBLE
};

static const enum obstacle_rank obstacle_rank[OBSTACLE_COUNT + 1] = {
        [OBSTACLE_NO_STORAGE_ACCESS] = LOCAL_RANK_NOT_READY,
        [OBSTACLE_REPLICA_LAGS] = LOCAL_RANK_NOT_READY,
        [OBSTACLE_RESOURCE] = LOCAL_RANK_NOT_READY,
        [OBSTACLE_DATABASE_STOPPED] = LOCAL_RANK_OUT_OF_SERVICE,
        [OBSTACLE_LOCAL_SERVICE] = LOCAL_RANK_OUT_OF_SERVICE,
        [OBSTACLE_CUT_OFF] = LOCAL_RANK_OUT_OF_SERVICE,
        [OBSTACLE_DATABASE_STOPPING] = LOCAL_RANK_OUT_OF_SERVICE,
        [OBSTACLE_NO_ROUTE] = LOCAL_RANK_IMPAIRED,
        [OBSTACLE_NODE_CHECK] = LOCAL_RANK_IMPAIRED,
        [OBSTACLE_DISK_FULL] = LOCAL_RANK_IMPAIRED,
        [OBSTACLE_OUTDATED] = LOCAL_RANK_IMPAIRED,
        [OBSTACLE_TOLERATED_CHECK] = LOCAL_RANK_DEGRADED,
        [OBSTACLE_PROBLEM] = LOCAL_RANK_DEGRADED,
        [OBSTACLE_DRILL] = LOCAL_RANK_DEGRADED,
        [OBSTACLE_UPGRADED] = LOCAL_RANK_DEGRADED,
        [OBSTACLE_READS_PRIMARY] = LOCAL_RANK_DEGRADED,
        [OBSTACLE_COUNT] = LOCAL_RANK_ELIGIBLE,
};

enum obstacle obstacles_find_worst(uint32_t present)
{
        return (enum obstacle)__builtin_ctz(present | 1U << OBSTACLE_COUNT);
}

/* Returns the value for group_report.partial. A group is worth running if it, or a group that runs with it,
 * has an address that the node can serve. */
static uint8_t rate_partial_service(const struct obstacle_facts *f)
{
        if (obstacles_find_worst(f->present) != OBSTACLE_RESOURCE || f->lacks_more || f->missing == 0 ||
            f->served + f->served_with == 0)
                return 0;
        enum obstacle_rank otherwise =
                obstacle_rank[obstacles_find_worst(f->present & ~(1U << OBSTACLE_RESOURCE))];
        return (uint8_t)((f->missing < PARTIAL_DEGRADED ? f->missing : PARTIAL_DEGRADED - 1) |
                         (otherwise <= LOCAL_RANK_IMPAIRED ? PARTIAL_DEGRADED : 0));
}

struct eligibility_report obstacles_rate(const struct obstacle_facts *facts)
{
        enum obstacle worst = obstacles_find_worst(facts->present);
        enum obstacle_rank rank = obstacle_rank[worst];
        uint8_t partial = rate_partial_service(facts);
        bool is_cut_off = facts->cut_off > 0 && facts->cut_off == facts->served;

        if (rank == LOCAL_RANK_ELIGIBLE)
                return (struct eligibility_report){0};
        return (struct eligibility_report){.degraded = true,
                                           .not_ready = rank == LOCAL_RANK_NOT_READY,
                                           .partial = partial,
                                           .links_down = partial && facts->links_down,
                                           .out_of_service = rank == LOCAL_RANK_OUT_OF_SERVICE || is_cut_off,
                                           .still_serves = worst == OBSTACLE_DATABASE_STOPPING && !is_cut_off,
                                           .files_missing = facts->files_missing};
}

struct cluster_event obstacles_make_event(struct eligibility_report report, uint8_t group, const char *text)
{
        return (struct cluster_event){.type = CLUSTER_EV_ELIGIBILITY,
                                      .group = group,
                                      .yes = !report.degraded,
                                      .not_ready = report.not_ready,
                                      .partial = report.partial,
                                      .links_down = report.links_down,
                                      .out_of_service = report.out_of_service,
                                      .still_serves = report.still_serves,
                                      .files_missing = report.files_missing,
                                      .text = text};
}
