/* The resource types `postgresql`, `mariadb` and `drbd`: replicated data, of which each node of the group has
 * a copy.
 *
 * haven-data (src/resource/database) manages the server on every node of the group for as long as havend runs. This file
 * sends the desired state to haven-data, and turns haven-data's reports into resource events. The resource is
 * `started` on the primary, and `stopped` on the replicas.
 *
 * An epoch is one assignment of the group to a node. A server that has stopped being the primary may not
 * become the primary again in the same epoch (rule K5 in docs/rules.md). A failed primary is therefore never
 * restarted in place; the cluster assigns the group to this or another node with a new epoch. */
#include "resource/types/database/database.h"

#include "base/log.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "config/node_overrides.h"
#include "config/resource/replicas.h"
#include "resource/database/settings.h"
#include "resource/types/database/hang_detector.h"
#include "resource/types/database/replica_health.h"
#include "resource/types/database/data_helper.h"
#include "resource/types/database/replica_switchover.h"
#include "resource/engine/resource_ops.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* If a resource that uses the data has not stopped after this time, haven assumes that the resource is
 * blocked in a write that no replica will confirm. See is_lost(). */
#define GIVES_UP span_s(10)
#define TICK     span_ms(500)
#define KILLS_IN span_s(3) /* The time for haven-data to kill a hung primary. */

struct database {
        struct resource r;
        /* The supervisor of haven-data. NULL if this node has no copy, or before the first call of
         * copies(). */
        struct copy_process *process;
        const struct config *of; /* The configuration from which the settings were built. */
        uint64_t named;          /* A bit mask of the nodes whose names are in haven-data's settings. */
        struct data_node node[NODES_MAX];
        struct cluster_copies copies; /* The desired state according to the cluster. */
        bool rests;            /* The server is to be shut down, because no clients are to be served. */
        bool closes;           /* The resources that use the data are being stopped. */
        instant closing;       /* When `closes` became true. */
        struct data_want want; /* The last desired state that was sent to haven-data. */
        uint32_t orders;
        /* The command number (`order`) of the first command that asked haven-data for the current goal. A
         * report with a lower number predates that goal. */
        uint64_t since;
        struct copy_view view;
        struct copy_health health;
        struct copy_placement placement;
        struct copy_switchover switchover;
        struct copy_hang hang;
        struct epoch hung; /* The last epoch whose primary was declared hung. */
        struct loop_timer *tick;
        struct resource_cgroup_await *emptied;
        char cgroup[CGROUP_PATH];
};

static struct database *of(struct resource *r)
{
        return (struct database *)r;
}

static struct epoch epoch_of(const struct resource *r)
{
        return (struct epoch){.term = r->epoch.term, .n = r->epoch.n};
}

/* --- Commands to haven-data --- */

static const struct config_group *find_group(const struct resource *r)
{
        const struct config *c = r->world->setup.config;
        int g = config_find_group(c, r->group);

        return g < 0 ? NULL : &c->group[g];
}

/* Returns a bit mask of the nodes whose names haven-data needs. These are the group's nodes, plus any node
 * that has been removed from the group but is still recorded as a synchronous replica, or whose confirmation
 * of writes the primary still waits for (K2). haven-data needs the name of such a node to remove it from the
 * database's list of synchronous replicas. */
static uint64_t nodes_of(const struct database *c, const struct config_group *g)
{
        uint64_t nodes = c->copies.current | c->copies.wait | c->view.is.waits;

        for (size_t i = 0; i < g->node_count; i++)
                nodes |= 1ULL << g->node[i];
        return nodes;
}

/* Updates the names and addresses of the nodes. A node that is no longer in the configuration keeps its
 * previous name. */
static void name_nodes(struct database *c, const struct config_group *g)
{
        const struct config *config = c->r.world->setup.config;

        c->named = nodes_of(c, g);
        for (size_t i = 0; i < config->node_count; i++) {
                const struct config_node *n = &config->node[i];
                int link = config_as_drbd(&c->r.config)->link;
                const struct ip *ip = link > 1 && (size_t)link <= n->address_count ? &n->address[link - 1]
                                                                                   : config_node_ip(n);
                if (!(c->named >> i & 1))
                        memset(&c->node[i], 0, sizeof(c->node[i]));
                if (!(c->named >> i & 1) || !n->name[0])
                        continue;
                text_copy(c->node[i].name, DATA_NAME, n->name);
                if (ip)
                        ip_format(ip, c->node[i].address);
                c->node[i].local[0] = '\0';
                if (ip && (int)i == c->r.world->setup.self && !ip_equal(config_local_ip(n, ip), ip))
                        ip_format(config_local_ip(n, ip), c->node[i].local);
        }
}

/* Adds the settings for DRBD. Managing the kernel device requires root, and haven-data must know which file
 * system the group mounts on the device. */
static void set_disk(const struct database *c, struct data_settings *s)
{
        const struct config_group *g = find_group(&c->r);

        if (c->r.config.kind != RESOURCE_DRBD)
                return;
        text_copy(s->user, sizeof(s->user), "root");
        text_copy(s->disk, sizeof(s->disk), c->r.config.drbd.disk);
        s->keep = c->r.config.drbd.keep;
        const struct config_resource *mounted = g ? config_filesystem(g) : NULL;
        if (mounted)
                text_copy(s->filesystem, sizeof(s->filesystem),
                          mounted->filesystem.fstype[0] ? mounted->filesystem.fstype : "ext4");
}

static void make_settings(const struct database *c, struct data_settings *s)
{
        const struct resource *r = &c->r;
        const struct engine_setup *setup = &r->world->setup;

        memset(s, 0, sizeof(*s)); /* The settings are compared byte by byte. */
        data_settings_configure(s, setup->config, find_group(r), &r->config);
        text_copy(s->group, sizeof(s->group), r->group);
        text_copy(s->secret, sizeof(s->secret), setup->data_secret);
        text_format(s->memory, sizeof(s->memory), "%s/%s.%s/memory", setup->data_dir, r->group,
                    r->config.name);
        s->self = (uint8_t)setup->self;
        memcpy(s->node, c->node, sizeof(c->node));
        set_disk(c, s);
}

static enum data_begin begin_with(enum copies_begin begin)
{
        switch (begin) {
        case COPIES_EMPTY: return DATA_EMPTY;
        case COPIES_CHOSEN: return DATA_CHOSEN;
        default: return DATA_KEPT;
        }
}

/* Returns true if haven-data may abort, with an error, the writes that are waiting for a replica's
 * confirmation.
 *
 * This is necessary while the resources that use the data are being stopped. At that stage, this node may no
 * longer ask the leader to remove a failed replica from the synchronous set (rule 12). A process whose write
 * waits for that replica would therefore block forever and could not be stopped. The writes are given up once
 * the lease has expired, the cluster has issued a newer epoch, or the stop has lasted for GIVES_UP. Aborting
 * them is safe, because they have not been acknowledged. */
static bool is_lost(const struct database *c)
{
        instant now = instant_now();

        return c->closes && resource_is_to_lead(&c->r) &&
               (instant_reached(now, c->r.world->lease_end) ||
                epoch_compare(c->copies.epoch, epoch_of(&c->r)) > 0 ||
                instant_reached(now, instant_add(c->closing, GIVES_UP)));
}

/* Returns the number of seconds by which this node's replica must delay applying changes, as configured for a
 * delayed replica. Returns 0 while the replica is still recorded as synchronous (K9). */
static uint32_t delay_of(const struct database *c)
{
        int self = c->r.world->setup.self;

        if (!(c->copies.asynchronous >> self & 1))
                return 0;
        return (uint32_t)(config_replica_on(&c->r.config, c->node[self].name).delay.us / span_s(1).us);
}

static struct data_want wanted(const struct database *c)
{
        const struct cluster_copies *k = &c->copies;
        struct data_want w = {.goal = c->rests ? DATA_DOWN : DATA_FOLLOW,
                              .epoch = k->epoch,
                              .owner = k->follow == NODE_NONE ? DATA_NOBODY : k->follow,
                              .set = k->current,
                              .serial = k->serial,
                              .committed = k->current != 0,
                              .mark = k->mark,
                              .strict = k->strict,
                              .asynchronous = k->asynchronous,
                              .delay = delay_of(c),
                              .alone = c->r.maintenance,
                              .lost = is_lost(c),
                              .switchover = c->switchover.epoch,
                              .hung = c->hung,
                              .begin = begin_with(k->begin)};

        snprintf(w.document, sizeof(w.document), "%08x%02x%08x", k->version.term, k->version.author,
                 k->version.n);
        if (!resource_is_to_lead(&c->r))
                return w;
        w.goal = DATA_LEAD;
        w.epoch = epoch_of(&c->r);
        w.owner = (uint8_t)c->r.world->setup.self;
        w.wait = k->wait;
        w.may_join = k->may_join;
        return w;
}

static bool is_same(const struct data_want *a, const struct data_want *b)
{
        return a->goal == b->goal && epoch_equal(a->epoch, b->epoch) && a->owner == b->owner &&
               a->wait == b->wait && a->may_join == b->may_join && a->set == b->set &&
               a->serial == b->serial && a->committed == b->committed && a->mark == b->mark &&
               a->begin == b->begin && a->alone == b->alone && a->lost == b->lost &&
               epoch_equal(a->switchover, b->switchover) && epoch_equal(a->hung, b->hung) &&
               a->strict == b->strict && a->asynchronous == b->asynchronous && a->delay == b->delay &&
               strcmp(a->document, b->document) == 0;
}

static bool is_same_goal(const struct data_want *a, const struct data_want *b)
{
        return a->goal == b->goal && (a->goal != DATA_LEAD || epoch_equal(a->epoch, b->epoch));
}

/* Each command to haven-data has a number (`order`), which haven-data repeats in its reports. The low 32 bits
 * are a counter. The bits above them hold the low REVISION_BITS bits of `copies.revision`, so that a report
 * also shows which revision of the cluster's instructions it answers. No more bits are used, because JSON
 * numbers are exact only up to 53 bits. */
#define REVISION_BITS 20
#define REVISION_MASK ((1U << REVISION_BITS) - 1)

static uint64_t next_order(struct database *c)
{
        return (uint64_t)(c->copies.revision & REVISION_MASK) << 32 | ++c->orders;
}

static uint32_t number_of(uint64_t order)
{
        return (uint32_t)order;
}

static uint32_t revision_of(const struct database *c, uint64_t order)
{
        uint32_t now = c->copies.revision;

        return now - ((now - (uint32_t)(order >> 32)) & REVISION_MASK);
}

static void pass_on(struct database *c)
{
        struct data_want want = wanted(c);

        if (!c->process || (c->orders && is_same(&want, &c->want)))
                return;
        want.order = next_order(c);
        if (!c->orders || !is_same_goal(&want, &c->want))
                c->since = want.order;
        c->want = want;
        copy_process_want(c->process, &want);
}

/* --- Reports from haven-data --- */

static bool has_left(const struct database *c)
{
        const struct epoch left = c->view.is.left;

        return c->view.heard && !epoch_none(left) && epoch_compare(left, epoch_of(&c->r)) >= 0;
}

/* Returns true if the server may keep accepting writes although haven has not made it the primary. This
 * applies to a server that was already running before haven began to manage it. Such a server keeps serving
 * until the cluster assigns the group to a node, but does not count as the primary of any epoch (see
 * take_step() in src/resource/database/iteration.c). The exception does not apply to a server that has ever been the cluster's
 * primary, or that must replicate from another node. */
static bool serves_on(const struct database *c)
{
        const struct data_is *is = &c->view.is;

        return c->want.goal == DATA_FOLLOW && c->want.owner == DATA_NOBODY && epoch_none(is->left) &&
               (is->data == DATA_COPY_FOUND || is->data == DATA_COPY_NONE);
}

/* Returns true if the resource counts as stopped. That is the case when haven-data has received the current
 * goal, and reports that the server is not the primary of any epoch. The server itself can still be running,
 * for example as a replica. */
static bool has_stopped(const struct database *c)
{
        const struct data_is *is = &c->view.is;

        return c->view.heard && number_of(is->order) >= number_of(c->since) && epoch_none(is->epoch) &&
               (is->role != DATA_ROLE_LEADER || serves_on(c));
}

static void judge(struct database *c)
{
        struct resource *r = &c->r;
        const struct data_is *is = &c->view.is;
        bool leads = is->role == DATA_ROLE_LEADER && epoch_equal(is->epoch, epoch_of(r));

        if (r->state == RESOURCE_STOPPING && has_stopped(c))
                resource_say(r, RESOURCE_EV_STOPPED, "%s", is->text);
        else if (resource_is_to_lead(r) && has_left(c))
                resource_say(r, RESOURCE_EV_ENDED, "%s", is->text[0] ? is->text : "the server has stopped");
        else if (r->state == RESOURCE_STARTING && leads)
                resource_say(r, RESOURCE_EV_STARTED, "%s", is->text);
        else if (r->state == RESOURCE_LOOKING && leads)
                resource_say(r, RESOURCE_EV_PRESENT, "%s", is->text);
}

static void on_is(void *user, const struct data_is *is)
{
        struct database *c = user;

        c->view.heard = true;
        c->view.heard_at = instant_now();
        c->view.revision = revision_of(c, is->order);
        c->view.is = *is;
        copy_health_update(&c->health, &c->want, is);
        copy_hang_report(&c->hang, is);
        copy_switchover_step(&c->switchover, &c->r, &c->placement);
        judge(c);
        resource_say(&c->r, RESOURCE_EV_COPY, "%s", "");
}

static void on_event(void *user, const char *text)
{
        struct database *c = user;

        resource_say(&c->r, RESOURCE_EV_NOTE, "%s", text);
}

static void on_trouble(void *user, const char *text)
{
        struct database *c = user;

        /* `stalled` means that haven-data's probe of the server is waiting for a reply. That probe ended when
         * haven-data exited. */
        c->view.is.stalled = false;
        c->hang.silent = SPAN_ZERO;
        /* If haven-data has exited without ever reporting, it could not start, and has already logged the
         * reason itself. */
        if (!c->view.heard)
                return;
        log_warning("%s %s: %s; starting it again", c->r.kind->name, c->r.config.name, text);
}

static const struct copy_process_events events = {
        .on_is = on_is, .on_event = on_event, .on_trouble = on_trouble};

/* --- Hung primaries --- */

static bool is_given_up(const struct database *c)
{
        return !epoch_none(c->hung) && epoch_equal(c->hung, epoch_of(&c->r));
}

/* Kills a hung primary, but only if a replica can take over. Otherwise the kill would only add crash recovery
 * to the outage. */
static void check_for_hang(struct database *c)
{
        struct resource *r = &c->r;

        copy_hang_count(&c->hang, r, c->process);
        c->view.unresponsive = copy_hang_is_suspected(&c->hang, r);
        if (!c->view.unresponsive || !c->placement.alternative || r->maintenance || is_given_up(c))
                return;
        if (r->state == RESOURCE_STARTED && copy_hang_has_expired(&c->hang, r)) {
                c->hung = epoch_of(r);
                resource_say(r, RESOURCE_EV_ENDED,
                             "did not respond within the time set by 'hang-timeout', so haven kills it");
        } else if (r->state == RESOURCE_STOPPING && r->config.status_timeout.us > 0 &&
                   !epoch_none(c->view.is.epoch) && epoch_equal(c->view.is.epoch, epoch_of(r))) {
                c->hung = epoch_of(r);
                resource_timer(r, KILLS_IN);
                resource_say(
                        r, RESOURCE_EV_NOTE,
                        "killing the server, because it does not respond and a replica is waiting to take over");
        }
        pass_on(c);
}

/* Reports a hung primary as stopped without waiting for its processes, which can survive SIGKILL while they
 * wait for a disk. The failover is safe anyway: the former primary cannot acknowledge a write without the
 * replica that takes over (K2). */
static void abandon(struct database *c)
{
        resource_cgroup_kill(c->cgroup);
        c->view.is.role = DATA_ROLE_FAILED;
        c->view.is.epoch = (struct epoch){0};
        text_copy(c->view.is.text, sizeof(c->view.is.text), "the server or its disk does not respond");
        resource_say(&c->r, RESOURCE_EV_STOPPED, "had to be killed, because it did not stop normally");
}

static void on_tick(void *user)
{
        struct database *c = user;

        loop_timer_set(c->tick, TICK);
        copy_switchover_step(&c->switchover, &c->r, &c->placement);
        if (c->process)
                check_for_hang(c);
        /* The group is waiting for this replica to catch up. Send an event so that the group calls
         * catches_up() again, which sets `delays` again if the wait continues. */
        if (c->switchover.delays) {
                c->switchover.delays = false;
                resource_say(&c->r, RESOURCE_EV_COPY, "%s", "");
        }
}

/* --- Resource operations --- */

static int init(struct resource *r)
{
        char root[CGROUP_PATH] = "";

        if (r->world->setup.cgroup_root[0])
                text_format(root, sizeof(root), "%s.data", r->world->setup.cgroup_root);
        resource_cgroup_path(root, r->group, r->config.name, of(r)->cgroup);
        /* DRBD needs no periodic timer. It has no server process that could hang, and its replica never has
         * to catch up before a switchover, because each write is applied before it is confirmed. */
        if (r->config.kind == RESOURCE_DRBD)
                return 0;
        of(r)->tick = loop_timer_new(r->world->setup.loop, on_tick, r);
        if (!of(r)->tick)
                return -ENOMEM;
        loop_timer_set(of(r)->tick, TICK);
        return 0;
}

static void done(struct resource *r)
{
        resource_cgroup_await_free(of(r)->emptied);
        copy_process_free(of(r)->process);
        loop_timer_free(of(r)->tick);
}

static void forget_kill(struct database *c)
{
        resource_cgroup_await_free(c->emptied);
        c->emptied = NULL;
}

/* Asks haven-data to make the server the primary. If a reload has just added the resource, haven-data is not
 * running yet, and the request is sent by the next call of copies(). */
static void start(struct resource *r)
{
        forget_kill(of(r));
        pass_on(of(r));
        judge(of(r));
}

static void stop(struct resource *r)
{
        forget_kill(of(r));
        pass_on(of(r));
        if (is_given_up(of(r)))
                resource_timer(r, KILLS_IN);
        if (!of(r)->process)
                resource_say(r, RESOURCE_EV_STOPPED, "%s", "");
        else
                judge(of(r));
}

/* Probes whether the server that an earlier haven-core has left running is still the primary. The answer
 * arrives in a report from the new haven-data, which takes over that server. The probe may take up to the
 * start timeout, because the new haven-data might first have to wait for the previous one to exit. */
static void look(struct resource *r)
{
        pass_on(of(r));
        resource_timer(r, r->config.start_timeout);
        if (!of(r)->process)
                resource_say(r, RESOURCE_EV_ABSENT, "%s", "");
}

static void on_killed(void *user)
{
        struct database *c = user;

        forget_kill(c);
        if (c->r.state == RESOURCE_STOPPING)
                resource_say(&c->r, RESOURCE_EV_STOPPED,
                             "had to be killed, because it did not stop normally");
}

static bool expired(struct resource *r)
{
        struct database *c = of(r);

        if (resource_is_to_lead(r)) {
                resource_say(r, RESOURCE_EV_ENDED, "did not become the primary within start-timeout%s%s",
                             c->view.is.text[0] ? "; last status: " : "", c->view.is.text);
                return true;
        }
        if (r->state == RESOURCE_STOPPING && is_given_up(c)) {
                abandon(c);
                return true;
        }
        if (r->state != RESOURCE_STOPPING || !c->cgroup[0] || c->emptied)
                return false;
        resource_cgroup_kill(c->cgroup);
        c->emptied = resource_cgroup_await_new(r->world->setup.loop, c->cgroup, on_killed, c);
        resource_timer(r, span_s(5));
        return c->emptied != NULL;
}

/* Shuts down the server and haven-data. The shutdown can continue after the resource has been freed. */
static void withdraw(struct resource *r)
{
        struct database *c = of(r);

        if (c->process)
                copy_process_end(c->process, r->config.stop_timeout);
        c->process = NULL;
        c->orders = 0;
        c->view = (struct copy_view){0};
        c->health = (struct copy_health){0};
        c->hang = (struct copy_hang){0};
}

static void renew_settings(struct database *c, const struct config_group *g)
{
        struct resource *r = &c->r;
        struct data_settings *s = malloc(sizeof(*s));

        if (!s)
                return; /* The next call of copies() tries again. */
        name_nodes(c, g);
        make_settings(c, s);
        if (c->process)
                copy_process_renew(c->process, s);
        else
                c->process = copy_process_new(r->world, r->kind->name, c->cgroup, s, &events, c);
        c->view.process = c->process;
        c->of = r->world->setup.config;
        explicit_bzero(s, sizeof(*s));
        free(s);
}

static void copies(struct resource *r, const struct cluster_copies *wish, bool rests, bool closes)
{
        struct database *c = of(r);
        const struct config_group *g = find_group(r);

        if (!wish || !g) {
                withdraw(r);
                if (r->state == RESOURCE_STARTING)
                        resource_say(
                                r, RESOURCE_EV_START_REFUSED,
                                "this node has no copy of the data, because it is not among the group's configured nodes");
                return;
        }
        c->copies = *wish;
        c->rests = rests;
        c->closing = closes && !c->closes ? instant_now() : c->closing;
        c->closes = closes;
        if (!c->process || c->of != r->world->setup.config || c->named != nodes_of(c, g))
                renew_settings(c, g);
        pass_on(c);
}

static int renew(struct resource *r, const struct config_resource *config)
{
        if (config->kind == RESOURCE_DRBD)
                r->config.drbd = config->drbd;
        else
                r->config.database = config->database;
        of(r)->of = NULL;
        return 0;
}

static const char *shown(const struct resource *r)
{
        const struct database *c = (const struct database *)r;

        return r->state == RESOURCE_STOPPED && c->view.heard && c->view.is.role == DATA_ROLE_FOLLOWER
                       ? "follows"
                       : NULL;
}

static void readiness(struct resource *r, const struct problem_sink *to)
{
        if (!of(r)->process)
                return;
        copy_problems(&of(r)->health, r, &of(r)->want, to);
        copy_hang_problems(&of(r)->hang, r, to);
        copy_switchover_problems(r, to);
}

static bool catches_up(struct resource *r, struct engine_epoch epoch)
{
        return copy_switchover_delays(&of(r)->switchover);
}

void resource_copy_place(struct resource *r, const struct copy_placement *placement)
{
        if (!resource_kind_is_copy(r->config.kind) || !of(r)->tick)
                return;
        if (!epoch_equal(placement->switchover, of(r)->placement.switchover))
                loop_timer_set_next(of(r)->tick);
        of(r)->placement = *placement;
        copy_switchover_place(&of(r)->switchover, placement);
}

const struct copy_view *resource_copy(const struct resource *r)
{
        return resource_kind_is_copy(r->config.kind) ? &((const struct database *)r)->view : NULL;
}

#define KIND(called)                                                                                         \
        {                                                                                                    \
                .name = (called), .size = sizeof(struct database), .init = init, .done = done,               \
                .start = start, .stop = stop, .look = look, .expired = expired, .renew = renew,              \
                .withdraw = withdraw, .shown = shown, .copies = copies, .readiness = readiness,              \
                .catches_up = catches_up,                                                                    \
        }

const struct kind kind_postgresql = KIND("postgresql");
const struct kind kind_mariadb = KIND("mariadb");
const struct kind kind_drbd = KIND("drbd");
