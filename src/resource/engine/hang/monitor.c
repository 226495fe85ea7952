/* Runs the survey of the programs' sockets, and acts on its results (monitor.h). */
#include "resource/engine/hang/monitor.h"

#include "base/array.h"
#include "base/child/worker.h"
#include "base/path.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "resource/engine/group/group_internal.h"
#include "resource/engine/hang/diagnosis.h"
#include "resource/engine/hang/replies.h"

#include <sched.h>
#include <stdlib.h>

struct socket_monitor {
        struct resource_context *context;
        struct worker_thread *worker;
        struct loop_timer *timer;
        struct survey survey;         /* Belongs to the worker during a round. */
        uint64_t *run;                /* For each program of the survey, its resource's `sockets.run`. */
        struct reply_sampler replies; /* Belongs to the worker too. */
        size_t run_capacity, virtual_ip_capacity, program_capacity, activity_capacity;
};

static bool is_watched(const struct resource_group *g, const struct resource *r)
{
        /* The replica of a promotable resource runs while the resource is stopped. */
        if (r->state != RESOURCE_STARTED)
                return r->ops->get_part;
        return (r->ops->get_processes || r->ops->get_part) && g->state == GROUP_UP;
}

static bool get_program(const struct resource *r, size_t index, struct program_processes *ret_processes)
{
        *ret_processes = (struct program_processes){0};
        if (r->ops->get_part)
                return r->ops->get_part(r, index, ret_processes);
        r->ops->get_processes(r, ret_processes);
        return index == 0;
}

/* ---- Results ---- */

/* A program can listen long before it serves, also after a restart by an administrator. */
static bool is_starting(const struct resource *r)
{
        return instant_before(instant_sub(instant_now(), r->config.start_timeout),
                              instant_max(r->sockets.since, r->external_restart_end));
}

static void describe_queue(const struct listening_socket *l, const struct program_processes *program,
                           char *text, size_t size)
{
        int rounds = l->verdict == QUEUE_BLOCKED ? l->stall.blocked_rounds : l->stall.unread_rounds;

        text_format(
                text, size, "clients are waiting at %s, but %s has %s for %d s",
                l->protocol ? PATH_FORMAT("%s port %u", l->protocol == IPPROTO_TCP ? "TCP" : "UDP", l->port)
                            : "a Unix socket",
                program->container[0] ? PATH_FORMAT("the container %s", program->container) : "the program",
                l->verdict == QUEUE_BLOCKED ? "been suspended or deadlocked" : "taken no request",
                rounds * SURVEY_INTERVAL_S);
}

static void handle_hang(struct resource_group *g, struct resource *r, const struct program_processes *program,
                        bool is_certain)
{
        if (!r->ops->on_hung_part)
                group_on_hung_program(g, r, is_certain);
        else if (!g->ignores_failures && !r->maintenance && !group_in_maintenance(g))
                r->ops->on_hung_part(r, program, r->sockets.stall, is_certain);
}

static void apply_results(const struct socket_monitor *m, struct resource_group *g, struct resource *r)
{
        enum queue_verdict worst = QUEUE_DRAINS;
        const struct program_processes *stalled = nullptr;
        int newest_reply = 0;

        r->sockets.stall[0] = '\0';
        r->sockets.misaddressed_port = 0;
        for (size_t i = 0; i < m->survey.socket_count; i++) {
                const struct listening_socket *l = &m->survey.socket[i];
                int program = survey_find_responder(&m->survey, l);
                if (program == HANG_NOBODY || m->run[program] != r->sockets.run)
                        continue;
                r->sockets.has_listened |= l->is_server;
                if (l->wrong_reply.rounds_left > newest_reply) {
                        newest_reply = l->wrong_reply.rounds_left;
                        r->sockets.misaddressed_port = l->port;
                        r->sockets.asked = l->wrong_reply.asked;
                        r->sockets.replied_from = l->wrong_reply.source;
                }
                if (l->verdict <= worst)
                        continue;
                worst = l->verdict;
                stalled = &m->survey.program[program];
                describe_queue(l, stalled, r->sockets.stall, sizeof(r->sockets.stall));
        }
        if (worst == QUEUE_BLOCKED || (worst == QUEUE_ABANDONED && !is_starting(r)))
                handle_hang(g, r, stalled, worst == QUEUE_BLOCKED);
}

static void on_round_done(void *user)
{
        const struct socket_monitor *m = user;

        for (struct resource_group *g = m->context->groups; g; g = g->next)
                for (size_t i = 0; i < g->count; i++)
                        if (is_watched(g, g->resource[i]))
                                apply_results(m, g, g->resource[i]);
}

/* ---- Rounds ---- */

static void run_round(void *user)
{
        struct socket_monitor *m = user;

        survey_run(&m->survey);
        reply_sampler_run(&m->replies, &m->survey);
}

/* Stores the program at index `*count`. Returns whether the last round had another one there. */
static bool add_program(struct socket_monitor *m, const struct resource *r,
                        const struct program_processes *program, size_t *count)
{
        struct survey *s = &m->survey;
        size_t i = *count;

        if (!ARRAY_RESERVE(m->run, m->run_capacity, i + 1) ||
            !ARRAY_RESERVE(s->program, m->program_capacity, i + 1) ||
            !ARRAY_RESERVE(s->activity, m->activity_capacity, i + 1))
                return true;
        bool is_new = i >= (size_t)s->program_count || m->run[i] != r->sockets.run ||
                      strcmp(s->program[i].container, program->container) != 0;
        m->run[i] = r->sockets.run;
        s->program[i] = *program;
        ++*count;
        return is_new;
}

static void list_virtual_ips(struct socket_monitor *m)
{
        struct reply_sampler *to = &m->replies;

        to->virtual_ip_count = 0;
        for (const struct resource_group *g = m->context->groups; g; g = g->next)
                for (size_t i = 0; i < g->count; i++) {
                        const struct config_resource *c = &g->resource[i]->config;
                        if ((c->kind == RESOURCE_ADDRESS || c->kind == RESOURCE_ANYCAST) &&
                            g->resource[i]->state == RESOURCE_STARTED &&
                            ARRAY_RESERVE(to->virtual_ip, m->virtual_ip_capacity, to->virtual_ip_count + 1))
                                to->virtual_ip[to->virtual_ip_count++] =
                                        c->kind == RESOURCE_ADDRESS ? c->address.ip : c->anycast.ip;
                }
}

static void begin_round(void *user)
{
        struct socket_monitor *m = user;
        struct program_processes program;
        bool has_changed = false;
        size_t count = 0;

        if (worker_is_busy(m->worker))
                return;
        for (const struct resource_group *g = m->context->groups; g; g = g->next)
                for (size_t i = 0; i < g->count; i++)
                        for (size_t k = 0;
                             is_watched(g, g->resource[i]) && get_program(g->resource[i], k, &program); k++)
                                has_changed |= add_program(m, g->resource[i], &program, &count);
        m->survey.has_new_programs = has_changed || count != (size_t)m->survey.program_count;
        m->survey.program_count = (int)count;
        list_virtual_ips(m);
        if (count > 0 || m->survey.has_new_programs)
                worker_request_run(m->worker);
}

static void free_monitor(void *user)
{
        struct socket_monitor *m = user;

        free(m->survey.program);
        free(m->survey.activity);
        free(m->survey.socket);
        free(m->run);
        reply_sampler_close(&m->replies);
        free(m->replies.virtual_ip);
        free(m);
}

void socket_monitor_free(struct socket_monitor *m)
{
        if (!m)
                return;
        loop_timer_free(m->timer);
        if (m->worker && worker_is_busy(m->worker)) {
                worker_abandon(m->worker, free_monitor);
                return;
        }
        worker_free(m->worker);
        free_monitor(m);
}

static struct socket_monitor *create_monitor(struct resource_context *context)
{
        struct socket_monitor *m = calloc(1, sizeof(*m));
        const struct worker_setup setup = {.loop = context->setup.loop,
                                           .policy = SCHED_OTHER,
                                           .work = run_round,
                                           .on_done = on_round_done,
                                           .user = m};

        if (!m)
                return nullptr;
        m->context = context;
        (void)program_find_helper(&context->setup, "haven-replies", m->replies.helper);
        m->timer = loop_timer_new(setup.loop, begin_round, m);
        if (!m->timer || worker_new(&setup, &m->worker) != 0) {
                socket_monitor_free(m);
                return nullptr;
        }
        loop_timer_start(m->timer, SPAN_ZERO, span_s(SURVEY_INTERVAL_S));
        return m;
}

/* ---- Problems ---- */

static void raise_problems(const struct resource *r, const struct problem_sink *to)
{
        char object[PROBLEM_OBJECT_SIZE], asked[IP_TEXT_SIZE], source[IP_TEXT_SIZE];
        struct problem_sink about = *to;

        text_format(object, sizeof(object), "%s %s", r->ops->name, r->config.name);
        about.group = r->group;
        about.object = object;
        about.warnings_only =
                config_resource_is_independent(&r->config) || r->maintenance || r->state != RESOURCE_STARTED;
        if (r->sockets.misaddressed_port)
                problem_raise(
                        &about, &problem_udp_reply_source,
                        "requests to UDP port %u of %s are answered from %s, and clients discard such replies",
                        r->sockets.misaddressed_port, ip_format(&r->sockets.asked, asked),
                        ip_format(&r->sockets.replied_from, source));
        if (r->sockets.stall[0] && r->state != RESOURCE_STARTED)
                problem_set_remedy(
                        problem_raise(&about, &problem_service_unresponsive, "%s", r->sockets.stall),
                        "find out what the replica is waiting for, or kill it; haven then restarts it");
        else if (r->sockets.stall[0])
                problem_set_remedy(
                        problem_raise(&about, &problem_service_unresponsive, "%s", r->sockets.stall),
                        "find out what the program is waiting for, or run 'haven restart %s %s'", r->group,
                        r->config.name);
}

void socket_monitor_report_problems(struct resource_context *context, const struct problem_sink *to)
{
        for (const struct resource_group *g = context->groups; g; g = g->next)
                for (size_t i = 0; i < g->count; i++) {
                        if (!is_watched(g, g->resource[i]))
                                continue;
                        if (!context->socket_monitor)
                                context->socket_monitor = create_monitor(context);
                        raise_problems(g->resource[i], to);
                }
}

bool engine_has_misaddressed_replies(const struct engine *e, int group, uint16_t port)
{
        for (const struct resource_group *g = engine_group(e, group)->context->groups; g && port; g = g->next)
                for (size_t i = 0; i < g->count; i++)
                        if (g->resource[i]->sockets.misaddressed_port == port)
                                return true;
        return false;
}
