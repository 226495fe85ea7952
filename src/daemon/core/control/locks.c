/* Serves cluster locks to local programs (`haven lock`, haven_lock()). A program opens one connection to
 * locks.sock for each lock, and releases the lock by closing the connection or by exiting. The connection
 * only tells the program that it holds the lock, and with which token. The expiry time is in the status file
 * (status/status_file.c), as for groups. The messages are lines of JSON:
 *
 *     {"lock": "backup"}                                      request; with "token" to reclaim a held lock
 *     {"lock": "backup", "state": "waiting", "node": "web2"}  another program holds the lock
 *     {"lock": "backup", "state": "held", "token": "1099511627904"}
 *     {"lock": "backup", "state": "leaving"}                  release the lock within "grace" (ms)
 *     {"ok": false, "error": "..."}                           havend then closes the connection
 *
 * On a separate connection, {"confine": "@backup"} moves the calling process into the cgroup of that lock, or
 * of a group (run_cgroup.h).
 *
 * Each holder gets a new epoch, even on the same node, so that a storage system can tell holders apart. */
#include "daemon/core/core.h"

#include "api/library/run_commands.h"
#include "base/duration.h"
#include "base/file.h"
#include "base/handle.h"
#include "base/log.h"
#include "base/text.h"
#include "daemon/core/control/run_cgroup.h"
#include "resource/engine/exec/cgroup.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define CLIENTS_MAX          128
#define REQUEST_LINE_MAX     256 /* maximum length of a request */
#define GRACE_PERIOD_DEFAULT span_s(10)
#define GRACE_PERIOD_MAX     span_s(3600)
#define POLL_INTERVAL_MS     10
#define RECLAIM_TIMEOUT      span_s(5)  /* time for a holder to reconnect after a restart of haven-core */
#define LOG_INTERVAL_MIN     span_s(60) /* minimum interval between journal entries for one lock */

struct lock_client {
        uv_pipe_t pipe;
        struct lock_server *locks;
        struct lock_client *next;
        char name[DOCUMENT_NAME_SIZE]; /* lock name with LOCK_NAME_PREFIX; "" before the request */
        pid_t pid;
        uid_t uid;
        struct run_cgroup_move *move;        /* move into a cgroup that is in progress, or NULL */
        char description[64];                /* the program's name and PID, for messages */
        char reported_holder[NAME_SIZE + 1]; /* holder last reported to the client; "?": none yet */
        span grace;
        size_t used;
        char input[REQUEST_LINE_MAX];
};

/* A lock that this node holds or is releasing. */
struct local_lock {
        uint32_t id; /* 0: unused entry */
        char name[DOCUMENT_NAME_SIZE];
        struct epoch epoch;
        struct lock_client *client; /* the holder; NULL if it has gone or has not reconnected */
        bool unclaimed;             /* a holder from the previous haven-core may still be running */
        bool stopping;
        bool revoked;     /* revoked: the status file does not list the lock */
        instant deadline; /* deadline for the holder to release (if `stopping`) or reconnect (if `unclaimed`) */
        instant free_at; /* with `revoked`: when the program must have noticed the revocation */
        instant acquired_at;
        bool logged;
};

struct lock_server {
        struct core *core;
        uv_pipe_t *server; /* freed by its close callback */
        uv_timer_t timer;
        bool closing;
        int error; /* last logged error of the socket, or 0 */
        size_t client_count;
        struct lock_client *first; /* clients in the order of their connection */
        struct local_lock held[CLUSTER_LOCKS_MAX];
        struct {
                uint32_t id;
                instant at;
        } last_logged[CLUSTER_LOCKS_MAX]; /* when each lock's acquisition was last logged */
};

static struct shared_group *get_shared_lock(struct lock_server *l, uint32_t id)
{
        return shared_group_find_or_add(l->core->inherited.shared, id);
}

static struct local_lock *find_held_lock(struct lock_server *l, uint32_t id)
{
        for (size_t i = 0; i < ARRAY_SIZE(l->held); i++)
                if (l->held[i].id == id)
                        return &l->held[i];
        return NULL;
}

/* --- Messages and events --- */

/* Sends a line and frees `json`. The line fits into the socket buffer unless the client is not reading. */
static void send_json(struct lock_client *c, json_t *json)
{
        char *text = json_dumps(json, JSON_COMPACT);
        size_t n = text ? strlen(text) : 0;

        json_decref(json);
        if (!text)
                return;
        text[n] = '\n'; /* Replaces the NUL; the line is sent by length. */
        uv_buf_t buffer = uv_buf_init(text, (unsigned)n + 1);
        if (uv_try_write((uv_stream_t *)&c->pipe, &buffer, 1) != (int)n + 1)
                log_debug("lock %s: the client (%s) is not reading the responses of havend", c->name,
                          c->description);
        free(text);
}

static void send_lock_state(struct lock_client *c, const char *state, const char *key, const char *value)
{
        send_json(c, json_pack("{s:s, s:s, s:s*}", "lock", c->name + 1, "state", state, key, value));
}

static void send_lock_granted(struct lock_client *c, struct epoch e)
{
        char token[24];

        snprintf(token, sizeof(token), "%llu", (unsigned long long)e.term << 32 | e.n);
        send_lock_state(c, "held", "token", token);
}

static void log_lock_acquired(struct lock_server *l, struct local_lock *h)
{
        instant now = instant_now();
        size_t oldest = 0;
        char text[160];

        for (size_t i = 0; i < ARRAY_SIZE(l->last_logged); i++) {
                if (l->last_logged[i].id == h->id) {
                        oldest = i;
                        break;
                }
                if (instant_before(l->last_logged[i].at, l->last_logged[oldest].at))
                        oldest = i;
        }
        h->logged = l->last_logged[oldest].id != h->id ||
                    instant_reached(now, instant_add(l->last_logged[oldest].at, LOG_INTERVAL_MIN));
        if (!h->logged)
                return;
        l->last_logged[oldest].id = h->id;
        l->last_logged[oldest].at = now;
        snprintf(text, sizeof(text), "acquired on this node by %s", h->client->description);
        core_log_event(l->core, "lock", CODE_LOCK_ACQUIRED, h->name + 1, 0, text);
}

static void log_lock_released(struct lock_server *l, const struct local_lock *h)
{
        char text[160], span_text[SPAN_TEXT_SIZE];
        span length = span_between(h->acquired_at, instant_now());

        if (!h->logged && !h->revoked)
                return;
        snprintf(text, sizeof(text), "%s after %s", h->revoked ? "revoked" : "released",
                 duration_format(length, span_text));
        core_log_event(l->core, "lock", h->revoked ? CODE_LOCK_REVOKED : CODE_LOCK_RELEASED, h->name + 1, 0,
                       text);
}

/* --- Events for the state machine --- */

static void post_lock_event(struct lock_server *l, const struct local_lock *h, enum cluster_event_type kind)
{
        core_dispatch_event(l->core, &(struct cluster_event){.type = kind, .lock = h->id, .epoch = h->epoch});
}

static void update_lock_demand(struct lock_server *l, const char *name)
{
        bool wanted = false;

        for (const struct lock_client *c = l->first; c; c = c->next)
                wanted |= strcmp(c->name, name) == 0;
        core_dispatch_event(l->core,
                            &(struct cluster_event){.type = CLUSTER_EV_LOCK, .text = name, .yes = wanted});
}

/* --- Client connections --- */

static void close_client(struct lock_client *c)
{
        struct lock_server *l = c->locks;
        struct local_lock *h = c->name[0] ? find_held_lock(l, text_hash(c->name)) : NULL;
        char name[DOCUMENT_NAME_SIZE];

        for (struct lock_client **at = &l->first; *at; at = &(*at)->next)
                if (*at == c) {
                        *at = c->next;
                        break;
                }
        l->client_count--;
        if (c->move)
                run_cgroup_cancel(c->move);
        text_copy(name, sizeof(name), c->name);
        uv_close((uv_handle_t *)&c->pipe, loop_free_data);
        if (!name[0] || l->closing)
                return;
        if (h && h->client == c)
                h->client = NULL;
        else
                h = NULL;
        update_lock_demand(l, name);
        if (h && !h->stopping)
                post_lock_event(l, h, CLUSTER_EV_EPOCH_ENDED);
}

/* Sends an error and closes the connection, which releases the client's lock. */
static void reject_client(struct lock_client *c, enum api_error code, const char *why)
{
        send_json(c, api_error_response(code, why));
        close_client(c);
}

/* Returns COMMAND from the arguments of `haven lock NAME -- COMMAND`, or NULL if there is none. */
static const char *find_command_in_cmdline(const char *words, size_t n, const char *lock)
{
        bool named = false;

        for (const char *word = words; word < words + n; word += strlen(word) + 1) {
                if (named && strcmp(word, "--") != 0)
                        return word;
                named |= strcmp(word, lock) == 0;
        }
        return NULL;
}

/* Sets `who`, for example to "backup.sh, process 4711". Reading /proc does not wait for a disk. */
static void describe_client_process(struct lock_client *c)
{
        char path[64], name[32] = "", words[2048] = "";
        const char *command = NULL;

        snprintf(path, sizeof(path), "/proc/%d/comm", (int)c->pid);
        if (file_read(path, name, sizeof(name) - 1) > 0)
                name[strcspn(name, "\n")] = '\0';
        snprintf(path, sizeof(path), "/proc/%d/cmdline", (int)c->pid);
        ssize_t n = strcmp(name, "haven") == 0 ? file_read(path, words, sizeof(words) - 1) : 0;
        if (n > 0)
                command = find_command_in_cmdline(words, (size_t)n, c->name + 1);
        if (command)
                text_copy(name, sizeof(name), strrchr(command, '/') ? strrchr(command, '/') + 1 : command);
        text_format(c->description, sizeof(c->description), "%s, process %d", text_sanitize(name),
                    (int)c->pid);
}

/* Returns the lock to the client that held it under the previous haven-core, if the token matches. */
static bool try_reclaim_lock(struct lock_client *c, const char *token)
{
        struct local_lock *h = find_held_lock(c->locks, text_hash(c->name));
        unsigned long long n = strtoull(token, NULL, 10);

        if (!h || !h->unclaimed || h->revoked || n != ((unsigned long long)h->epoch.term << 32 | h->epoch.n))
                return false;
        h->client = c;
        h->unclaimed = false;
        h->deadline = h->stopping ? instant_add(instant_now(), c->grace) : INSTANT_NEVER;
        send_lock_granted(c, h->epoch);
        if (h->stopping)
                send_lock_state(c, "leaving", "node", NULL);
        return true;
}

static void on_cgroup_move_done(void *user, int error)
{
        struct lock_client *c = user;
        char why[160];

        c->move = NULL;
        snprintf(why, sizeof(why), "havend cannot put the command into a cgroup: %s",
                 error == -EOPNOTSUPP ? "havend has no writable cgroup on this node" : strerror(-error));
        json_t *response = error ? api_error_response(API_ERROR_FAILED, why) : json_pack("{s:b}", "ok", 1);
        json_object_set_new(response, "confine", json_boolean(!error));
        send_json(c, response);
        close_client(c);
}

static bool may_join_cgroup(const struct lock_client *c, const char *name)
{
        const struct config *config = c->locks->core->config;
        const struct local_lock *h = find_held_lock(c->locks, text_hash(name));

        if (name[0] == LOCK_NAME_PREFIX)
                return h && strcmp(h->name, name) == 0;
        for (size_t g = 0; c->uid == 0 && g < config->group_count; g++)
                if (strcmp(config->group[g].name, name) == 0)
                        return true;
        return false;
}

static void move_client_to_cgroup(struct lock_client *c, const char *name)
{
        struct core *core = c->locks->core;
        struct run_cgroup_request request = {.loop = core->loop,
                                             .root = core->inherited.shared->cgroup_root,
                                             .name = name,
                                             .pid = c->pid,
                                             .uid = c->uid,
                                             .on_done = on_cgroup_move_done,
                                             .user = c};
        int error = may_join_cgroup(c, name) ? run_cgroup_move(&request, &c->move) : -EPERM;

        uv_read_stop((uv_stream_t *)&c->pipe);
        if (error)
                on_cgroup_move_done(c, error);
}

static void handle_request(struct lock_client *c, const char *line, size_t n)
{
        const char *name = "", *token = "";
        json_int_t grace = span_to_ms(GRACE_PERIOD_DEFAULT);
        char why[CLUSTER_TEXT_SIZE];
        json_t *json = json_loadb(line, n, JSON_REJECT_DUPLICATES, NULL);

        if (!c->name[0] && json_unpack(json, "{s:s !}", "confine", &name) == 0)
                move_client_to_cgroup(c, name);
        else if (json_unpack(json, "{s:s, s?:s, s?:I !}", "lock", &name, "token", &token, "grace", &grace) !=
                 0)
                reject_client(c, API_ERROR_INVALID_REQUEST,
                              "invalid request; expected {\"lock\": \"NAME\"}, optionally with \"token\" "
                              "and \"grace\" (milliseconds)");
        else if (c->name[0])
                reject_client(c, API_ERROR_INVALID_REQUEST, "each connection can request only one lock");
        else if (!text_is_valid_name(name) || strlen(name) > sizeof(c->name) - 2)
                reject_client(c, API_ERROR_INVALID_REQUEST,
                              "a lock name must consist of 1 to 30 letters, digits, '.', '_' and '-'");
        else if (grace < 0 || grace > span_to_ms(GRACE_PERIOD_MAX))
                reject_client(
                        c, API_ERROR_INVALID_REQUEST,
                        "the lock's grace period (JSON member 'grace', in milliseconds) must be between 0 and 1 hour");
        else {
                snprintf(c->name, sizeof(c->name), "%c%s", LOCK_NAME_PREFIX, name);
                describe_client_process(c);
                c->grace = span_ms(grace);
                if (*token && !try_reclaim_lock(c, token))
                        reject_client(
                                c, API_ERROR_LOCK_LOST,
                                "the 'token' in this request is outdated, because the lock has been released since; request the lock again without 'token'");
                else if (!*token &&
                         cluster_is_lock_refused(c->locks->core->cluster, c->name, why, sizeof(why)))
                        reject_client(c, API_ERROR_LOCK_REFUSED, why);
                else
                        update_lock_demand(c->locks, c->name);
        }
        json_decref(json);
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *ret_buffer)
{
        struct lock_client *c = handle->data;

        *ret_buffer = uv_buf_init(c->input + c->used, (unsigned)(sizeof(c->input) - c->used));
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buffer)
{
        struct lock_client *c = stream->data;

        if (n == 0)
                return;
        if (n < 0) {
                if (n == UV_ENOBUFS)
                        reject_client(c, API_ERROR_INVALID_REQUEST,
                                      "a request must be one line of at most 255 bytes");
                else
                        close_client(c);
                return;
        }
        c->used += (size_t)n;
        const char *end = memchr(c->input, '\n', c->used);
        if (!end)
                return;
        size_t length = (size_t)(end - c->input);
        c->used = 0; /* A connection carries only one request. */
        handle_request(c, c->input, length);
}

static void on_connection(uv_stream_t *server, int status)
{
        struct lock_server *l = server->data;
        struct lock_client *c = calloc(1, sizeof(*c));
        struct peer_credentials who;
        uv_os_fd_t fd;

        if (status < 0 || !c) {
                free(c);
                return;
        }
        c->locks = l;
        text_copy(c->reported_holder, sizeof(c->reported_holder), "?");
        uv_pipe_init(l->core->loop, &c->pipe, 0);
        c->pipe.data = c;
        if (uv_accept(server, (uv_stream_t *)&c->pipe) != 0) {
                uv_close((uv_handle_t *)&c->pipe, loop_free_data);
                return;
        }
        struct lock_client **last = &l->first;
        while (*last)
                last = &(*last)->next;
        *last = c;
        l->client_count++;
        if (uv_fileno((uv_handle_t *)&c->pipe, &fd) != 0 || peer_get_credentials(fd, &who) != 0 ||
            !core_may_lock(l->core, &who)) {
                reject_client(
                        c, API_ERROR_PERMISSION_DENIED,
                        "permission denied: only root and the users listed under 'operators' or 'lockers' in haven.conf may take locks");
                return;
        }
        c->pid = who.pid;
        c->uid = who.uid;
        if (l->client_count > CLIENTS_MAX)
                reject_client(c, API_ERROR_BUSY,
                              "too many programs are requesting locks on this node; try again");
        else
                uv_read_start((uv_stream_t *)&c->pipe, on_alloc, on_read);
}

/* --- Releasing locks --- */

static void lock_cgroup_path(const struct lock_server *l, const struct local_lock *h,
                             char path[static CGROUP_PATH_SIZE])
{
        run_commands_cgroup_path(l->core->inherited.shared->cgroup_root, h->name, path);
}

/* Revokes the lock, because its holder has not released it in time or might have gone. The caller then kills
 * the program if it is in haven's cgroup. Any other program learns of the revocation from the status file. It
 * may trust the lease that it last read there, so the lock stays unavailable to others until that lease ends
 * (`free_at`). */
static void revoke_lock(struct lock_server *l, struct local_lock *h)
{
        struct lock_client *c = h->client;

        h->revoked = true;
        h->free_at = shared_state_lease_end(l->core->inherited.shared);
        core_status_file_write(l->core);
        h->client = NULL;
        if (c)
                reject_client(c, API_ERROR_LOCK_LOST, "the lock was revoked");
}

/* Performs one step of the release. Returns true when no program can be using the lock any more. */
static bool try_release_lock(struct lock_server *l, struct local_lock *h)
{
        instant now = instant_now();
        char path[CGROUP_PATH_SIZE];

        if (!h->revoked && (h->client || h->unclaimed) &&
            (instant_reached(now, h->deadline) ||
             instant_reached(now, shared_state_lease_end(l->core->inherited.shared))))
                revoke_lock(l, h);
        if (!h->revoked && h->client)
                return false;
        lock_cgroup_path(l, h, path);
        if (liveness_cgroup_is_populated(path)) {
                resource_cgroup_kill(path);
                return false;
        }
        run_cgroup_remove(l->core->inherited.shared->cgroup_root, h->name);
        return !h->revoked || instant_reached(now, h->free_at);
}

static void on_poll_timer(uv_timer_t *timer)
{
        struct lock_server *l = timer->data;
        bool more = false;

        for (size_t i = 0; i < ARRAY_SIZE(l->held); i++) {
                struct local_lock *h = &l->held[i];
                if (h->id && h->stopping && try_release_lock(l, h)) {
                        struct local_lock over = *h;
                        log_lock_released(l, h);
                        *h = (struct local_lock){0};
                        shared_group_mark_free(get_shared_lock(l, over.id));
                        post_lock_event(l, &over, CLUSTER_EV_STOPPED);
                } else if (h->id && h->unclaimed && !h->stopping &&
                           instant_reached(instant_now(), h->deadline)) {
                        h->deadline = INSTANT_NEVER;
                        post_lock_event(l, h, CLUSTER_EV_EPOCH_ENDED);
                }
        }
        for (size_t i = 0; i < ARRAY_SIZE(l->held); i++)
                more |= l->held[i].id && (l->held[i].stopping || l->held[i].unclaimed);
        if (!more)
                uv_timer_stop(timer);
}

/* Schedules on_poll_timer(). It is not called directly because its events can lead back here, which would re-enter
 * it. */
static void start_poll_timer(struct lock_server *l)
{
        uv_timer_start(&l->timer, on_poll_timer, 0, POLL_INTERVAL_MS);
}

/* --- Actions of the state machine --- */

/* Initializes the lock's entry, replacing any earlier one. Returns NULL if the table is full. */
static struct local_lock *init_lock_entry(struct lock_server *l, const struct cluster_action *a)
{
        struct local_lock *h = find_held_lock(l, a->lock);

        if (!h)
                h = find_held_lock(l, 0);
        if (h)
                *h = (struct local_lock){.id = a->lock,
                                         .epoch = a->epoch,
                                         .acquired_at = instant_now(),
                                         .deadline = INSTANT_NEVER};
        if (h)
                text_copy(h->name, sizeof(h->name),
                          cluster_get_shared_state(l->core->cluster)->ownership[a->group].lock);
        return h;
}

static void grant_lock(struct lock_server *l, const struct cluster_action *a)
{
        struct shared_state *ledger = l->core->inherited.shared;
        struct shared_group *g = get_shared_lock(l, a->lock);
        struct local_lock *h = init_lock_entry(l, a);

        if (!h)
                abort(); /* The table has an entry for every possible lock. */
        for (h->client = l->first; h->client && strcmp(h->client->name, h->name) != 0;)
                h->client = h->client->next;
        ledger->exclusive_data[g - ledger->group] = 0;
        if (!h->client || !shared_group_mark_held(ledger, g, a->epoch)) {
                h->client = NULL; /* The client has gone, or the lock cannot be held in this epoch. */
                post_lock_event(l, h, CLUSTER_EV_EPOCH_ENDED);
                return;
        }
        send_lock_granted(h->client, a->epoch);
        log_lock_acquired(l, h);
        post_lock_event(l, h, CLUSTER_EV_STARTED);
}

static void adopt_lock(struct lock_server *l, const struct cluster_action *a)
{
        struct local_lock *h = init_lock_entry(l, a);

        if (!h)
                abort();
        h->unclaimed = true;
        h->deadline = instant_add(instant_now(), RECLAIM_TIMEOUT);
        post_lock_event(l, h, CLUSTER_EV_STARTED);
        start_poll_timer(l);
}

static void begin_lock_release(struct lock_server *l, const struct cluster_action *a)
{
        struct local_lock *h = find_held_lock(l, a->lock);

        if (!h) { /* The previous haven-core began the release; the program may still be running. */
                h = init_lock_entry(l, a);
                if (!h)
                        abort();
                h->unclaimed = true;
        }
        if (h->stopping)
                return;
        h->stopping = true;
        h->deadline = instant_now();
        if (h->client) {
                h->deadline = instant_add(h->deadline, span_add(h->client->grace, span_s(1)));
                send_lock_state(h->client, "leaving", "node", NULL);
        }
        start_poll_timer(l);
}

void core_locks_execute_action(struct core *core, const struct cluster_action *a)
{
        switch (a->type) {
        case ACTION_WARM: /* A lock has no part that could be started in advance. */
                core_dispatch_event(core, &(struct cluster_event){.type = CLUSTER_EV_WARMED,
                                                                  .lock = a->lock,
                                                                  .epoch = a->epoch});
                break;
        case ACTION_START: grant_lock(core->locks, a); break;
        case ACTION_ADOPT: adopt_lock(core->locks, a); break;
        case ACTION_STOP: begin_lock_release(core->locks, a); break;
        case ACTION_ANNOUNCE:
        case ACTION_PROBE_ADDRESSES:
        case ACTION_CANCEL_PROBE:
        case ACTION_MIGRATE_PREPARE:
        case ACTION_MIGRATE_TO:
        case ACTION_MIGRATE_ABORT:
        case ACTION_MIGRATE_FROM:
        case ACTION_FREEZE:
        case ACTION_STOP_LATER:
        case ACTION_FENCE: break;
        }
}

/* Returns the name of the node that holds the lock or is releasing it, or "". */
static const char *lock_owner_name(const struct core *core, const char *name)
{
        struct cluster_lock_info lock;

        for (int g = (int)core->config->group_count; g < cluster_group_count(core->cluster); g++)
                if (cluster_get_lock_info(core->cluster, (uint8_t)g, &lock) && strcmp(lock.name, name) == 0 &&
                    lock.held)
                        return core->config->node[lock.owner].name;
        return "";
}

void core_locks_notify_waiters(struct core *core)
{
        for (struct lock_client *c = core->locks->first; c; c = c->next) {
                const struct local_lock *h =
                        c->name[0] ? find_held_lock(core->locks, text_hash(c->name)) : NULL;
                if (!c->name[0] || (h && h->client == c))
                        continue;
                const char *node = lock_owner_name(core, c->name + 1);
                if (strcmp(node, c->reported_holder) == 0)
                        continue;
                text_copy(c->reported_holder, sizeof(c->reported_holder), node);
                send_lock_state(c, "waiting", "node", node);
        }
}

bool core_lock_is_revoked(const struct core *core, uint32_t id)
{
        const struct local_lock *h = find_held_lock(core->locks, id);

        return h && h->revoked;
}

/* --- The listening socket --- */

static int listen_on(uv_pipe_t *server, const char *path)
{
        unlink(path); /* Any socket here is stale, because a lock file ensures that only one havend runs. */
        int error = uv_pipe_bind(server, path);
        if (!error && chmod(path, 0666) == -1) /* on_connection() checks each client's rights. */
                error = -errno;
        return error ? error : uv_listen((uv_stream_t *)server, CLIENTS_MAX, on_connection);
}

static void open_socket(struct lock_server *l)
{
        char path[PATH_SIZE];
        int error = path_join(l->core->options.run_dir, PATH_LOCKS_SOCKET, path);

        l->server = malloc(sizeof(*l->server));
        if (!l->server)
                abort(); /* Out of memory; the supervisor restarts this process. */
        uv_pipe_init(l->core->loop, l->server, 0);
        l->server->data = l;
        if (!error)
                error = listen_on(l->server, path);
        if (error && error != l->error)
                log_warning("cannot open socket %s/%s: %s; locks are unavailable on this node",
                            l->core->options.run_dir, PATH_LOCKS_SOCKET, strerror(-error));
        l->error = error;
}

int core_locks_open(struct core *core)
{
        struct lock_server *l = calloc(1, sizeof(*l));

        if (!l)
                return -ENOMEM;
        l->core = core;
        core->locks = l;
        uv_timer_init(core->loop, &l->timer);
        l->timer.data = l;
        open_socket(l);
        return 0;
}

void core_locks_ensure_socket(struct core *core)
{
        char path[PATH_SIZE];

        if (path_join(core->options.run_dir, PATH_LOCKS_SOCKET, path) < 0 || access(path, F_OK) == 0 ||
            errno != ENOENT)
                return;
        uv_close((uv_handle_t *)core->locks->server, loop_free_handle);
        open_socket(core->locks);
}

void core_locks_close(struct core *core)
{
        struct lock_server *l = core->locks;
        char path[PATH_SIZE];

        if (!l)
                return;
        l->closing = true;
        while (l->first)
                close_client(l->first);
        if (!l->error && path_join(core->options.run_dir, PATH_LOCKS_SOCKET, path) == 0)
                unlink(path);
        uv_close((uv_handle_t *)l->server, loop_free_handle);
        uv_close((uv_handle_t *)&l->timer, loop_free_data);
        core->locks = NULL;
}
