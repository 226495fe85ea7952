/* Runs the actions "on" and "status" of each unfencing device for this node, and raises the related
 * problems. */
#include "quorum/fence/unfencer.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "config/unfence.h"
#include "quorum/fence/agent.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define STATUS_INTERVAL span_s(20) /* time between status queries */
#define RETRY_INTERVAL  span_s(5)
/* Retry interval after FAST_RETRIES_MAX failures of a device with a password, so that refused logins do not
 * lock the account. */
#define SLOW_RETRY_INTERVAL span_s(900)
#define FAST_RETRIES_MAX    3

enum access_state {
        ACCESS_UNKNOWN,
        ACCESS_GRANTED,
        ACCESS_FAILED, /* the unfencing has failed and will be retried */
        /* The fence device reports "off" for this node, so the node has no access to the storage. */
        ACCESS_REVOKED,
};

/* The state of this node's access to the storage that one fence device controls. */
struct device_access {
        struct device_access *next;
        struct unfencer *unfencer;
        char device[NAME_SIZE];
        uint32_t digest;
        /* Set by unfencer_run() if the device is still configured. Otherwise the entry is removed. */
        bool wanted;
        enum access_state state;
        bool unfenced; /* "on" has succeeded since havend started */
        bool verifying;
        unsigned failures; /* consecutive failures of the action "on" */
        instant due;
        char cause[FENCE_AGENT_TEXT_SIZE];
        enum fence_agent_action action;
        struct fence_agent_call *call;
        struct fence_agent agent; /* parameters of the running call */
};

struct unfencer {
        uv_loop_t *loop;
        const struct fence_cache *cache;
        const char *run_dir;
        unfencer_event_fn *on_event;
        void *user;
        struct device_access *first;
        /* The last seen value of problem_sink.recheck_generation. A change makes all agent calls due at
         * once. */
        uint32_t recheck;
        uint64_t boot;
        enum unfencer_storage_use use;
        const char *obstacle;
        bool out_of_memory;
};

/* --- The record of a successful unfencing --- */

static const char *unfenced_marker_path(const struct device_access *a, char path[static PATH_MAX])
{
        text_format(path, PATH_MAX, "%s/unfenced.%08" PRIx32, a->unfencer->run_dir, a->digest);
        return path;
}

static void read_unfenced_marker(struct device_access *a)
{
        char path[PATH_MAX];
        uint64_t boot = 0;

        a->unfenced = file_read(unfenced_marker_path(a, path), &boot, sizeof(boot)) == sizeof(boot) &&
                      boot == a->unfencer->boot;
        a->state = a->unfenced ? ACCESS_GRANTED : ACCESS_UNKNOWN;
}

/* Records in the run directory that the node has been unfenced. Write errors are ignored: without the record,
 * the next haven-core unfences the node again, which it does only when that is safe. */
static void write_unfenced_marker(struct device_access *a)
{
        char path[PATH_MAX];
        auto_close int fd =
                open(unfenced_marker_path(a, path), O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);

        a->unfenced = true;
        if (fd == -1)
                return;
        if (write(fd, &a->unfencer->boot, sizeof(a->unfencer->boot)) == -1)
                unlink(path);
}

/* --- Calling the agent --- */

static void emit_access_event(const struct device_access *a, const char *what)
{
        char text[256];

        text_format(text, sizeof(text), "fence %s: %s", a->device, what);
        a->unfencer->on_event(a->unfencer->user, a->state == ACCESS_GRANTED, text);
}

static void on_unfence_result(struct device_access *a, enum fence_agent_result result, const char *text)
{
        if (result != AGENT_DONE) {
                bool logs_in = a->agent.cache_key.password_file[0] || strstr(a->agent.input, "passw");
                a->state = ACCESS_FAILED;
                a->due = instant_add(instant_now(), ++a->failures >= FAST_RETRIES_MAX && logs_in
                                                            ? SLOW_RETRY_INTERVAL
                                                            : RETRY_INTERVAL);
                text_copy(a->cause, sizeof(a->cause), text);
                return;
        }
        a->state = ACCESS_GRANTED;
        a->failures = 0;
        write_unfenced_marker(a);
        emit_access_event(a, "the node was unfenced and has access to the storage");
}

/* Handles the result of a status query. A failed query changes nothing, because the other nodes query the
 * same device and report the failure. */
static void on_status_result(struct device_access *a, enum fence_agent_result result)
{
        enum access_state before = a->state;

        if (result == AGENT_DONE)
                a->state = ACCESS_GRANTED;
        else if (result == AGENT_NODE_IS_OFF)
                a->state = ACCESS_REVOKED;
        if (a->state == ACCESS_REVOKED && before != ACCESS_REVOKED)
                emit_access_event(
                        a,
                        "the node has no access to the storage, and starts no groups with exclusive = data");
}

static void on_agent_result(void *user, enum fence_agent_result result, const char *text)
{
        struct device_access *a = user;

        a->call = nullptr;
        a->verifying = false;
        a->due = instant_add(instant_now(), STATUS_INTERVAL);
        if (a->action == AGENT_ON)
                on_unfence_result(a, result, text);
        else
                on_status_result(a, result);
        fence_agent_wipe(&a->agent);
}

static void start_agent_call(struct device_access *a, const struct unfencer_input *view,
                             const struct config_fence *f, enum fence_agent_action action)
{
        char text[FENCE_AGENT_TEXT_SIZE];
        struct fence_cache_key needs;

        fence_agent_cache_key(f, nullptr, &needs);
        const struct fence_cache_entry *known = fence_cache_find(a->unfencer->cache, &needs);
        if (!known)
                return; /* The password and the user are still being read. */
        a->action = action;
        int error = fence_agent_prepare(view->config, f, view->self, nullptr, &a->agent, text);
        a->agent.readiness_check = action == AGENT_STATUS;
        if (!error)
                error = fence_agent_add_credentials(&a->agent, known, text);
        if (!error &&
            (error = fence_agent_start(a->unfencer->loop, &a->agent, action, on_agent_result, a, &a->call)))
                text_format(text, sizeof(text), "cannot start the agent: %s", strerror(-error));
        if (error)
                on_agent_result(a, AGENT_FAILED, text);
}

/* Starts the next call of the device's agent, if one is due: "on" until the node has been unfenced, and
 * "status" afterwards. If havend has adopted a running group with exclusive data, the storage is in use
 * although this havend never unfenced the node. "on" must not run then, so only the status is queried. */
static void start_agent_call_if_due(struct device_access *a, const struct unfencer_input *view,
                                    const struct config_fence *f)
{
        bool due = instant_reached(instant_now(), a->due);

        if (a->call)
                return;
        if (a->unfenced || view->use == UNFENCER_STORAGE_IN_USE) {
                if (due)
                        start_agent_call(a, view, f, AGENT_STATUS);
        } else if (!view->obstacle && (due || a->state != ACCESS_FAILED)) {
                start_agent_call(a, view, f, AGENT_ON);
        }
}

/* --- The list of devices --- */

static struct device_access *find_or_add_device(struct unfencer *u, uint32_t digest)
{
        struct device_access **at = &u->first;

        while (*at && (*at)->digest != digest)
                at = &(*at)->next;
        if (!*at && (*at = calloc(1, sizeof(**at)))) {
                (*at)->unfencer = u;
                (*at)->digest = digest;
                (*at)->due = INSTANT_LONG_AGO;
                read_unfenced_marker(*at);
        }
        return *at;
}

static void remove_device(struct device_access **at)
{
        struct device_access *a = *at;

        *at = a->next;
        if (a->call)
                fence_agent_cancel(a->call);
        fence_agent_wipe(&a->agent);
        free(a);
}

void unfencer_run(struct unfencer *u, const struct unfencer_input *view)
{
        const struct config *c = view->config;
        char path[PATH_MAX];

        u->boot = view->boot;
        u->use = view->use;
        u->obstacle = view->obstacle;
        u->out_of_memory = false;
        for (const struct config_fence *f = c->fence; f < c->fence + c->fence_count; f++) {
                if (!config_unfence_is_required(f, view->self))
                        continue;
                struct device_access *a = find_or_add_device(u, config_unfence_digest(c, f, view->self));
                u->out_of_memory |= !a;
                if (!a)
                        continue;
                a->wanted = true;
                text_copy(a->device, sizeof(a->device), f->name);
                start_agent_call_if_due(a, view, f);
        }
        for (struct device_access **at = &u->first; *at;) {
                if ((*at)->wanted) {
                        (*at)->wanted = false;
                        at = &(*at)->next;
                        continue;
                }
                unlink(unfenced_marker_path(*at, path));
                remove_device(at);
        }
}

void unfencer_verify_access(struct unfencer *u)
{
        for (struct device_access *a = u->first; a; a = a->next) {
                if (!a->unfenced)
                        continue;
                /* Cancel a running status query and start a new one. The running query may have read the
                 * device's state before the node was fenced. */
                if (a->call)
                        fence_agent_cancel(a->call);
                a->call = nullptr;
                a->verifying = true;
                a->due = INSTANT_LONG_AGO;
        }
}

bool unfencer_is_verifying(const struct unfencer *u)
{
        for (const struct device_access *a = u->first; a; a = a->next)
                if (a->verifying)
                        return true;
        return false;
}

static bool has_usable_storage_access(const struct device_access *a)
{
        return a->state == ACCESS_GRANTED && (a->unfenced || a->unfencer->use == UNFENCER_STORAGE_IN_USE);
}

bool unfencer_has_access(const struct unfencer *u)
{
        for (const struct device_access *a = u->first; a; a = a->next)
                if (!has_usable_storage_access(a))
                        return false;
        return !u->out_of_memory;
}

bool unfencer_has_failed(const struct unfencer *u)
{
        for (const struct device_access *a = u->first; a; a = a->next)
                if (a->state == ACCESS_FAILED || a->state == ACCESS_REVOKED)
                        return true;
        return false;
}

void unfencer_report_problems(struct unfencer *u, const struct problem_sink *to)
{
        char object[PROBLEM_OBJECT_SIZE];
        struct problem_sink about = *to;

        about.object = object;
        for (struct device_access *a = u->first; a && u->recheck != to->recheck_generation; a = a->next)
                a->due = INSTANT_LONG_AGO;
        u->recheck = to->recheck_generation;
        for (const struct device_access *a = u->first; a; a = a->next) {
                text_format(object, sizeof(object), "fence %s", a->device);
                if (a->state == ACCESS_FAILED)
                        problem_raise(&about, &problem_unfence_failed, "cannot get access to the storage: %s",
                                      a->cause);
                else if (a->state == ACCESS_REVOKED && a->unfenced)
                        problem_raise(
                                &about, &problem_storage_access_revoked,
                                "the node was fenced, or the storage has lost its registration, so it can neither use the storage nor fence other nodes");
                else if (!has_usable_storage_access(a))
                        problem_raise(&about, &problem_unfence_postponed,
                                      "the node has not been unfenced yet, because %s",
                                      u->obstacle ? u->obstacle : "the fence agent has not finished");
        }
}

struct unfencer *unfencer_new(uv_loop_t *loop, const struct fence_cache *known, const char *run_dir,
                              unfencer_event_fn *on_event, void *user)
{
        struct unfencer *u = calloc(1, sizeof(*u));

        if (u)
                *u = (struct unfencer){
                        .loop = loop, .cache = known, .run_dir = run_dir, .on_event = on_event, .user = user};
        return u;
}

void unfencer_free(struct unfencer *u)
{
        while (u && u->first)
                remove_device(&u->first);
        free(u);
}
