/* Asks the server of a promotable resource whether it replicates, through haven-agent, and ensures that a
 * switchover loses no write:
 *
 * 1. The target sets the attribute "haven-switchover-RESOURCE" to a serial number. The primary answers with
 *    its position in the note "position/RESOURCE/TARGET". This is repeated until the target reaches such a
 *    position quickly. Only then does the target let the source stop.
 * 2. After its demotion, the source publishes its last position in the note "final/RESOURCE". The source
 *    keeps its addresses until the target has reached that position and has deleted its attribute.
 * 3. A replica that lacks the final position is not promoted. The next primary clears the note.
 *
 * For a server that haven cannot ask, the target only has to be running. */
#include "resource/types/ocf/promotable_internal.h"

#include "base/text.h"
#include "resource/agent/replication.h"
#include "resource/types/ocf/accept_loss.h"
#include "resource/types/ocf/crm_tools.h"

#include <errno.h>
#include <string.h>
#include <sys/wait.h>

#define QUERY_INTERVAL        span_s(5)
#define URGENT_QUERY_INTERVAL span_ms(250)
#define QUERY_TIMEOUT         span_s(20)
/* A new replica needs some time to connect, and a failed primary some time to be noticed. */
#define BROKEN_AFTER span_s(15)
/* The longest time that a switchover waits for the replica to catch up. It must be less than 90 s, because
 * during a shutdown havend waits only that long for its groups to begin stopping. */
#define CATCH_UP_TIMEOUT  span_s(60)
#define LAG_MAX           span_s(10) /* The target has caught up if it reaches a position within this time. */
#define HANDOVER_TIMEOUT  span_s(30)
#define REQUEST_ATTRIBUTE "haven-switchover-"
#define REACHED_ATTRIBUTE "haven-reached-" /* The final position that a replica has reached. */
#define FINAL_NOTE        "final/%s"
#define UNKNOWN_HISTORY   "unknown" /* No replica reaches a position in this history. */

/* --- Notes --- */

/* Formats the name of the note with the position for `node`, or with the final position if `node` is -1. */
static const char *format_note_name(const struct promotable_resource *p, int node,
                                    char name[static CRM_TEXT_SIZE])
{
        if (node < 0)
                text_format(name, CRM_TEXT_SIZE, FINAL_NOTE, p->r.config.name);
        else
                text_format(name, CRM_TEXT_SIZE, "position/%s/%s", p->r.config.name,
                            promotable_node_name(p, node));
        return name;
}

static const char *read_note(const struct promotable_resource *p, int node)
{
        const struct engine_setup *s = &p->r.context->setup;
        char name[CRM_TEXT_SIZE];
        const char *text = s->notes->get(s->user, format_note_name(p, node, name));

        return text ? text : "";
}

static void write_note(const struct promotable_resource *p, int node, const char *text)
{
        const struct engine_setup *s = &p->r.context->setup;
        char name[CRM_TEXT_SIZE];

        (void)s->notes->put(s->user, format_note_name(p, node, name), text);
}

/* Publishes the local server's position as "LABEL HISTORY OFFSET". */
static void publish_position(const struct promotable_resource *p, int node, const char *label)
{
        char text[REPLICATION_NOTE_SIZE];

        text_format(text, sizeof(text), "%s %s %llu", label, p->replication.position.history,
                    p->replication.position.offset);
        write_note(p, node, text);
}

static bool has_label(const char *note, const char *label)
{
        size_t n = strlen(label);

        return strncmp(note, label, n) == 0 && note[n] == ' ';
}

static bool has_reached(const struct promotable_resource *p, const char *note)
{
        const struct replication_position *own = &p->replication.position;
        struct replication_position wanted;

        return sscanf(note, "%*s %47s %llu", wanted.history, &wanted.offset) == 2 &&
               strcmp(own->history, UNKNOWN_HISTORY) != 0 && strcmp(own->history, wanted.history) == 0 &&
               own->offset >= wanted.offset;
}

static const char *read_request(const struct promotable_resource *p, int node)
{
        return promotion_get_attribute(p, node, REQUEST_ATTRIBUTE);
}

/* Asks the primary for its position, or withdraws the request. */
static void set_request(struct promotable_resource *p, bool wanted)
{
        char serial[sizeof(p->replication.request)];

        p->replication.requested_at = wanted ? instant_now() : INSTANT_LONG_AGO;
        text_format(serial, sizeof(serial), "%llx", (unsigned long long)p->replication.requested_at.us);
        promotion_set_attribute(p, REQUEST_ATTRIBUTE, wanted ? serial : nullptr);
}

int ocf_replication_find_demoted_node(const struct promotable_resource *p)
{
        const char *note = read_note(p, -1);
        char name[NAME_SIZE];

        text_format(name, sizeof(name), "%.*s", (int)strcspn(note, " "), note);
        return name[0] ? config_find_node(p->r.context->setup.config, name) : -1;
}

bool ocf_replication_has_final_position(const struct promotable_resource *p)
{
        return p->replication.reached[0] && strcmp(p->replication.reached, read_note(p, -1)) == 0;
}

/* The node takes the place of the demoted one, so no other replica is promoted instead. */
bool ocf_replication_accept_loss(const struct engine_note_store *notes, void *user, const char *resource,
                                 const char *node)
{
        char name[CRM_TEXT_SIZE], text[REPLICATION_NOTE_SIZE];

        text_format(name, sizeof(name), FINAL_NOTE, resource);
        text_format(text, sizeof(text), "%s " UNKNOWN_HISTORY " 0", node);
        const char *final = notes->get(user, name);
        return final && final[0] && notes->put(user, name, text) == 0;
}

/* --- Asking the server --- */

static void on_query_done(void *user, const struct action_result *result)
{
        struct promotable_resource *p = user;
        struct replication_state *s = &p->replication;
        int replicating, empty, at = 0;
        bool ok =
                action_succeeded(result) && sscanf(result->output, "%d %d %47s %llu %n", &replicating, &empty,
                                                   s->position.history, &s->position.offset, &at) == 4;

        bool was_unknown = strcmp(s->position.history, UNKNOWN_HISTORY) == 0, had_copy = s->has_copy;

        s->query = nullptr;
        s->query_ended = instant_now();
        s->answered = s->query_started;
        s->timed_out = !ok && promotable_has_elapsed(s->query_started, QUERY_INTERVAL);
        if (p->role != ROLE_FAILED)
                ocf_set_unresponsive(p->instance, s->timed_out && p->role == ROLE_PROMOTED);
        s->replicating = ok && replicating;
        s->empty = ok && empty;
        s->has_copy = ok && strstr(result->output, "\n" AGENT_HAS_COPY);
        s->has_joined |= s->replicating || (s->has_copy && !had_copy);
        s->is_stopped = result->status != -1 && WIFEXITED(result->status) &&
                        WEXITSTATUS(result->status) == AGENT_NOT_RUNNING;
        s->lacks_copy = s->is_stopped || (ok && !s->has_copy && !strstr(result->output, "\n" AGENT_LOADING));
        if (ok) {
                text_format(s->error, sizeof(s->error), "%.*s", (int)strcspn(result->output + at, "\n"),
                            result->output + at);
                text_sanitize(s->error);
        } else {
                agent_describe_result(-1, result->output, result->text, s->error);
                s->position = (struct replication_position){.history = UNKNOWN_HISTORY};
        }
        if (s->handover == HANDOVER_QUERYING) {
                publish_position(p, -1, promotable_node_name(p, p->r.context->setup.self));
                s->handover = HANDOVER_WAITING;
        }
        if (!ok && ((s->requester >= 0 && !was_unknown) || s->handover == HANDOVER_WAITING))
                promotable_notice(p, "the position of the primary is unknown: %s", s->error);
        if (s->requester >= 0)
                publish_position(p, s->requester, s->request);
        promotable_schedule_step(p);
}

static void start_query(struct promotable_resource *p, const char *command, int requester)
{
        const struct engine_setup *setup = &p->r.context->setup;
        const struct agent_call call = {.resource = &p->r.config, .action = command, .node = ""};
        char path[PROGRAM_PATH_SIZE];
        struct action_request want = {
                .argv = (char *[]){path, (char *)command, p->r.config.ocf.agent, nullptr},
                .env = agent_build_environment(&call),
                .cgroup = "",
                .timeout = QUERY_TIMEOUT};
        int error = !want.env ? -ENOMEM : program_find_helper(setup, "haven-agent", path) ? 0 : -ENOENT;

        p->replication.requester = requester;
        p->replication.query_started = instant_now();
        if (!error)
                error = action_run(setup->loop, &want, on_query_done, p, &p->replication.query);
        argv_free((char **)want.env);
        if (error)
                on_query_done(p, &(struct action_result){
                                         .status = -1, .output = "", .text = "cannot run haven-agent"});
}

bool ocf_replication_is_current(const struct promotable_resource *p)
{
        return p->server == AGENT_SERVER_NONE || instant_before(p->primary_seen_at, p->replication.answered);
}

bool ocf_replication_is_joining(const struct promotable_resource *p)
{
        return p->server == AGENT_SERVER_REDIS && p->role == ROLE_UNPROMOTED && !p->replication.has_joined;
}

bool ocf_replication_has_asked_orphan(const struct promotable_resource *p)
{
        return p->orphaned_at.us != INSTANT_LONG_AGO.us &&
               instant_reached(p->replication.answered, p->orphaned_at) &&
               (p->replication.has_copy || p->replication.lacks_copy);
}

bool ocf_replication_is_unanswered(const struct promotable_resource *p)
{
        const struct replication_state *s = &p->replication;

        return s->timed_out || (s->query && promotable_has_elapsed(s->query_started, QUERY_INTERVAL));
}

static void watch_replica(struct promotable_resource *p, bool has_primary)
{
        struct replication_state *s = &p->replication;
        const char *final = read_note(p, -1);

        if (ocf_replication_is_current(p) && has_reached(p, final))
                text_copy(s->reached, sizeof(s->reached), final);
        bool awaited = final[0] && !promotable_has_elapsed(p->primary_seen_at, HANDOVER_TIMEOUT) &&
                       !ocf_replication_has_final_position(p);
        bool urgent = s->target == TARGET_CATCHING_UP ||
                      (has_primary && ocf_replication_is_joining(p) && !s->broken) ||
                      (!has_primary && (awaited || !ocf_replication_is_current(p)));

        s->broken &= !s->replicating;
        /* A primary that is being demoted ends the replication. */
        if (s->replicating || !has_primary || s->target == TARGET_ACCEPTED)
                s->failing_since = INSTANT_LONG_AGO;
        else if (s->failing_since.us == INSTANT_LONG_AGO.us)
                s->failing_since = instant_now();
        else if (span_between(s->failing_since, s->answered).us >= BROKEN_AFTER.us)
                s->broken = true;
        if (!s->query &&
            promotable_has_elapsed(s->query_ended, urgent ? URGENT_QUERY_INTERVAL : QUERY_INTERVAL))
                start_query(p, "replica", -1);
}

/* --- The source of a switchover --- */

/* Answers the targets' requests. Otherwise, asks the server only to see that it answers. */
static void watch_primary(struct promotable_resource *p)
{
        struct replication_state *s = &p->replication;

        for (int n = -1; !s->query && (n = promotion_next_peer(p, n)) >= 0;) {
                const char *request = read_request(p, n);
                if (!request)
                        continue;
                text_copy(s->request, sizeof(s->request), request);
                if (!has_label(read_note(p, n), s->request))
                        start_query(p, "primary", n);
        }
        if (!s->query && promotable_has_elapsed(s->query_ended, QUERY_INTERVAL))
                start_query(p, "primary", -1);
}

void ocf_replication_begin_handover(struct promotable_resource *p)
{
        /* An instance that was promoted outside haven, or has lost its lease, might have been replaced. */
        if (p->server == AGENT_SERVER_NONE || !p->planned || !p->held || !promotable_has_lease(p) ||
            promotion_find_primary(p) >= 0)
                return;
        p->replication.handover = HANDOVER_DUE;
        p->replication.has_target = false;
        for (int n = -1; (n = promotion_next_peer(p, n)) >= 0;)
                p->replication.has_target |= read_request(p, n) != nullptr;
        p->replication.handover_deadline = instant_add(instant_now(), HANDOVER_TIMEOUT);
}

/* Without a target, any replica might become the next primary. */
static bool is_awaited(const struct promotable_resource *p, int node)
{
        if (p->replication.has_target)
                return read_request(p, node) != nullptr;
        if (promotion_get_standing(p, node) != STANDING_SURVIVOR)
                return false;
        const char *reached = promotion_get_attribute(p, node, REACHED_ATTRIBUTE);
        return !reached || strcmp(reached, read_note(p, -1)) != 0;
}

static void step_handover(struct promotable_resource *p)
{
        const struct engine_setup *setup = &p->r.context->setup;
        struct replication_state *s = &p->replication;
        char name[CRM_TEXT_SIZE];
        int node;

        if (s->handover == HANDOVER_DUE && !s->query) {
                s->handover = HANDOVER_QUERYING;
                start_query(p, "demoted", -1);
        }
        if (s->handover != HANDOVER_WAITING)
                return;
        bool waits = setup->notes->is_propagating(setup->user, format_note_name(p, -1, name), &node);
        for (int n = -1; (n = promotion_next_peer(p, n)) >= 0;)
                waits |= is_awaited(p, n);
        if (!waits || !promotable_has_lease(p) || instant_reached(instant_now(), s->handover_deadline))
                s->handover = HANDOVER_NONE;
}

/* --- The target of a switchover --- */

struct wait ocf_replication_delays_switchover(struct resource *r, struct engine_epoch epoch)
{
        struct promotable_resource *p = (struct promotable_resource *)r;
        struct replication_state *s = &p->replication;

        if (p->managed && (s->epoch.term != epoch.term || s->epoch.n != epoch.n)) {
                s->epoch = epoch;
                s->source = promotion_find_primary(p);
                s->target = s->source >= 0 && p->planned ? TARGET_CATCHING_UP : TARGET_NONE;
                s->target_since = instant_now();
                s->requested_at = INSTANT_LONG_AGO;
                promotable_schedule_step(p);
        }
        if (s->target != TARGET_CATCHING_UP && s->target != TARGET_DECLINED)
                return NO_WAIT;
        return wait_until(s->target == TARGET_DECLINED ? INSTANT_NEVER
                                                       : instant_add(s->target_since, CATCH_UP_TIMEOUT),
                          "the replica of %s has caught up", r->config.name);
}

bool ocf_replication_is_accepted_target(const struct promotable_resource *p)
{
        return p->replication.target == TARGET_ACCEPTED && p->role == ROLE_UNPROMOTED &&
               !resource_is_peer_absent(&p->r, p->replication.source);
}

static bool has_caught_up(struct promotable_resource *p)
{
        struct replication_state *s = &p->replication;
        int self = p->r.context->setup.self;
        char serial[sizeof(s->request)];

        if (p->role != ROLE_UNPROMOTED || (p->server != AGENT_SERVER_NONE && !s->replicating))
                return false;
        if (p->server == AGENT_SERVER_NONE)
                return true;
        if (s->requested_at.us == INSTANT_LONG_AGO.us || promotable_has_elapsed(s->requested_at, LAG_MAX))
                set_request(p, true);
        text_format(serial, sizeof(serial), "%llx", (unsigned long long)s->requested_at.us);
        return has_label(read_note(p, self), serial) && has_reached(p, read_note(p, self));
}

/* A notice makes the group call ocf_replication_delays_switchover() again. A target that has declined keeps
 * measuring its lag, and is ineligible until it has caught up. */
static void step_target(struct promotable_resource *p, int primary)
{
        struct replication_state *s = &p->replication;

        if (s->target == TARGET_ACCEPTED) {
                if (!p->held || p->role != ROLE_UNPROMOTED)
                        s->target = TARGET_NONE;
        } else if (s->target != TARGET_NONE) {
                if (primary != s->source || !p->planned || (!p->held && s->target == TARGET_CATCHING_UP)) {
                        s->target = TARGET_NONE;
                        if (p->held)
                                promotable_notice(
                                        p,
                                        "the replica has stopped catching up, because the primary is not healthy");
                } else if (has_caught_up(p)) {
                        s->target = p->held ? TARGET_ACCEPTED : TARGET_NONE;
                        promotable_notice(p, "%s",
                                          p->server == AGENT_SERVER_NONE
                                                  ? "the replica is running, but replication is not verified"
                                                  : "the replica has caught up with the primary");
                } else if (promotable_has_elapsed(s->target_since, CATCH_UP_TIMEOUT)) {
                        s->target = TARGET_DECLINED;
                }
        }
        if (s->target == TARGET_NONE || ocf_replication_has_final_position(p))
                set_request(p, false);
}

void ocf_replication_step(struct promotable_resource *p)
{
        struct replication_state *s = &p->replication;
        int primary = promotion_find_primary(p), demoted = ocf_replication_find_demoted_node(p);

        step_target(p, primary);
        if (p->server == AGENT_SERVER_NONE)
                return;
        if (p->role != ROLE_UNPROMOTED) {
                s->replicating = s->broken = false;
                s->failing_since = INSTANT_LONG_AGO;
                s->reached[0] = '\0';
        }
        /* The final position is obsolete once there is a primary, or its data is gone. */
        bool lost = p->role == ROLE_UNPROMOTED && !p->demoted && s->empty && ocf_replication_is_current(p);
        if ((demoted >= 0 && p->role == ROLE_PROMOTED) ||
            (demoted == p->r.context->setup.self && (primary >= 0 || lost)))
                write_note(p, -1, "");
        promotion_set_attribute(p, REACHED_ATTRIBUTE,
                                ocf_replication_has_final_position(p) ? s->reached : nullptr);
        if (s->handover != HANDOVER_NONE)
                step_handover(p);
        else if (p->role == ROLE_PROMOTED)
                watch_primary(p);
        else if (p->role == ROLE_UNPROMOTED)
                watch_replica(p, primary >= 0);
        else if (!s->query && p->orphaned_at.us != INSTANT_LONG_AGO.us &&
                 !ocf_replication_has_asked_orphan(p) &&
                 promotable_has_elapsed(s->query_ended, URGENT_QUERY_INTERVAL))
                start_query(p, "replica", -1);
}
