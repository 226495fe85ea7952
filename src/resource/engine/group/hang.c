/* Shortens the stop of a program that is hung. The programs are examined when a check stalls, because its
 * requests are then still in progress. The result takes effect only if the check goes down. */
#include "resource/engine/group/group_internal.h"

#include "config/resource/ocf.h"
#include "resource/engine/hang/diagnosis.h"

#include <stdlib.h>

/* Stores the resources that have processes to examine, and returns their number. */
static int list_programs(const struct resource_group *g, struct resource *ret_list[static HANG_PROGRAMS_MAX])
{
        int count = 0;

        for (size_t i = 0; i < g->count && count < HANG_PROGRAMS_MAX; i++)
                if (g->resource[i]->ops->get_processes)
                        ret_list[count++] = g->resource[i];
        return count;
}

/* A program on a disk of the group might be a database, whose crash recovery takes longer than its stop. A raised
 * timeout says the same of any program. A warm one holds no exclusive data. A script or an agent has its own way to stop. */
static bool needs_whole_stop_timeout(const struct resource_group *g, const struct resource *r)
{
        bool is_on_disk = false;

        if (r->config.kind == RESOURCE_SCRIPT || r->config.kind == RESOURCE_OCF)
                return true;
        for (size_t i = 0; g->resource[i] != r; i++) {
                const struct config_resource *c = &g->resource[i]->config;
                is_on_disk |= c->kind == RESOURCE_FILESYSTEM || c->kind == RESOURCE_VOLUME ||
                              (c->kind == RESOURCE_OCF && config_ocf_manages_disk(c->ocf.agent));
        }
        return !r->config.warm && (is_on_disk || r->config.stop_timeout.us > span_s(60).us);
}

static void on_diagnosis(void *user, uint64_t hung)
{
        struct check_stall *stall = user;

        stall->diagnosis = nullptr;
        stall->hung = hung;
}

static void forget_stall(struct resource_group *g, int check)
{
        hang_diagnosis_cancel(g->stall[check].diagnosis);
        g->stall[check] = (struct check_stall){0};
        for (size_t i = 0; i < g->count; i++)
                g->resource[i]->hung_checks &= ~(1U << check);
}

void group_forget_stalls(struct resource_group *g)
{
        for (int check = 0; check < CHECKS_MAX; check++)
                forget_stall(g, check);
}

void engine_set_check_stalled(struct engine *e, int group, int check, const struct hang_target *target)
{
        struct resource_group *g = engine_group(e, group);
        struct check_stall *stall = &g->stall[check];
        struct resource *list[HANG_PROGRAMS_MAX];

        /* The stop of a healthy proxy ends the stall, but not the hang. */
        if (g->state != GROUP_UP || stall->is_stalled == (target != nullptr))
                return;
        forget_stall(g, check);
        int count = target ? list_programs(g, list) : 0;
        struct hang_question *question = count > 0 ? calloc(1, sizeof(*question)) : nullptr;
        if (!question)
                return;
        question->target = *target;
        question->count = count;
        for (int i = 0; i < count; i++)
                if (list[i]->state == RESOURCE_STARTED)
                        list[i]->ops->get_processes(list[i], &question->program[i]);
        stall->is_stalled = true;
        stall->diagnosis = hang_diagnosis_start(g->context->setup.loop, question, on_diagnosis, stall);
}

void engine_on_hang(struct engine *e, int group, int check)
{
        struct resource_group *g = engine_group(e, group);
        struct resource *list[HANG_PROGRAMS_MAX];

        for (int i = list_programs(g, list); i-- > 0;)
                if (g->stall[check].hung & UINT64_C(1) << i && !needs_whole_stop_timeout(g, list[i]))
                        list[i]->hung_checks |= 1U << check;
        g->stall[check].hung = 0;
}

void group_on_hung_program(struct resource_group *g, struct resource *r, bool is_certain)
{
        if (g->ignores_failures || group_is_migrating(g) ||
            group_maintenance_defers_recovery(g, resource_list_find(g->resource, g->count, r)))
                return;
        if (is_certain && !needs_whole_stop_timeout(g, r))
                r->hung_checks |= 1U << CHECKS_MAX;
        resource_report_phrase(r, RESOURCE_EV_FAILED, "is hung: %s", r->sockets.stall);
}
