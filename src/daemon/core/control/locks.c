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
 * of a group (run_cgroup.h). {"turn": "backup"} asks whether another node has just had the lock (lock_turns.c).
 *
 * Each holder gets a new epoch, even on the same node, so that a storage system can tell holders apart.
 * lock_ownership.c grants and releases the locks. */
#include "daemon/core/core.h"

#include "base/cleanup.h"
#include "base/handle.h"
#include "base/log.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "daemon/core/control/locks_internal.h"
#include "daemon/core/control/run_cgroup.h"
#include "daemon/core/group/killed_jobs.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utlist.h>

#define CLIENTS_MAX          128
#define GRACE_PERIOD_DEFAULT span_s(10)
#define GRACE_PERIOD_MAX     span_s(3600)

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

void core_locks_send_state(struct lock_client *c, const char *state, const char *key, const char *value)
{
        send_json(c, json_pack("{s:s, s:s, s:s*}", "lock", c->name + 1, "state", state, key, value));
}

void core_locks_send_granted(struct lock_client *c, struct epoch e)
{
        char token[24];

        snprintf(token, sizeof(token), "%llu", (unsigned long long)e.term << 32 | e.n);
        core_locks_send_state(c, "held", "token", token);
}

static void report_whether_lock_is_wanted(struct lock_server *l, const char *name)
{
        bool wanted = false;

        for (const struct lock_client *c = l->first; c; c = c->next)
                wanted |= strcmp(c->name, name) == 0;
        core_dispatch_event(l->core, &(struct cluster_event){
                                             .type = CLUSTER_EV_LOCK_REQUEST, .text = name, .yes = wanted});
}

/* --- Client connections --- */

static void close_client(struct lock_client *c)
{
        struct lock_server *l = c->locks;
        struct local_lock *lock = c->name[0] ? core_locks_find_held(l, text_hash(c->name)) : nullptr;
        char name[DOCUMENT_NAME_SIZE];

        LL_DELETE(l->first, c);
        l->client_count--;
        if (c->move)
                run_cgroup_cancel_move(c->move);
        text_copy(name, sizeof(name), c->name);
        uv_close((uv_handle_t *)&c->pipe, loop_free_handle_data);
        if (!name[0] || l->closing)
                return;
        if (lock && lock->client == c)
                lock->client = nullptr;
        else
                lock = nullptr;
        report_whether_lock_is_wanted(l, name);
        if (lock && !lock->stopping)
                core_locks_post_event(l, lock, CLUSTER_EV_EPOCH_ENDED);
}

void core_locks_reject_client(struct lock_client *c, enum api_error code, const char *why)
{
        send_json(c, api_error_response(code, why));
        close_client(c);
}

/* Returns COMMAND from the arguments of `haven lock NAME -- COMMAND`, or NULL if there is none. */
static const char *find_command_in_cmdline(char *const *arguments, const char *lock)
{
        bool named = false;

        for (char *const *word = arguments; word && *word; word++) {
                if (named && strcmp(*word, "--") != 0)
                        return *word;
                named |= strcmp(*word, lock) == 0;
        }
        return nullptr;
}

/* Sets `c->description`, for example to "backup.sh, process 4711". This is safe in the event loop, because
 * reading /proc does not wait for a disk. */
static void describe_client_process(struct lock_client *c)
{
        char name[32] = "";

        (void)proc_read_name(c->pid, name, sizeof(name));
        auto_free char **arguments = strcmp(name, "haven") == 0 ? proc_read_arguments(c->pid) : nullptr;
        const char *command = find_command_in_cmdline(arguments, c->name + 1);
        if (command)
                text_copy(name, sizeof(name), strrchr(command, '/') ? strrchr(command, '/') + 1 : command);
        text_format(c->description, sizeof(c->description), "%s, process %d", text_sanitize(name),
                    (int)c->pid);
}

/* Gives a lock back to a client that has reconnected after a restart of haven-core. `token` must be the token
 * with which the lock was granted. Returns whether the client holds the lock again. */
static bool try_reclaim_lock(struct lock_client *c, const char *token)
{
        struct local_lock *lock = core_locks_find_held(c->locks, text_hash(c->name));
        unsigned long long n = strtoull(token, nullptr, 10);

        if (!lock || !lock->awaiting_reconnect || lock->revoked ||
            n != ((unsigned long long)lock->epoch.term << 32 | lock->epoch.n))
                return false;
        lock->client = c;
        lock->awaiting_reconnect = false;
        lock->deadline = lock->stopping ? instant_add(instant_now(), c->grace) : INSTANT_NEVER;
        core_locks_send_granted(c, lock->epoch);
        if (lock->stopping)
                core_locks_send_state(c, "leaving", "node", nullptr);
        return true;
}

static void on_cgroup_move_done(void *user, int error)
{
        struct lock_client *c = user;
        char why[160];

        c->move = nullptr;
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
        const struct local_lock *lock = core_locks_find_held(c->locks, text_hash(name));

        if (name[0] == LOCK_NAME_PREFIX)
                return lock && strcmp(lock->name, name) == 0;
        return c->uid == 0 && config_find_group(config, name) >= 0;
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

/* `job` is the name of the group or lock, a space, and the program. A lock can have ended already. */
static void log_killed_job(struct lock_client *c, const char *job)
{
        char name[NAME_SIZE];
        int n = (int)strcspn(job, " ");

        text_format(name, sizeof(name), "%.*s", n, job);
        if (!job[n] ||
            !(name[0] == LOCK_NAME_PREFIX ? text_is_valid_name(name + 1) : may_join_cgroup(c, name))) {
                core_locks_reject_client(
                        c, API_ERROR_INVALID_REQUEST,
                        "'killed' must name a lock or, for root, a group, and then a program");
                return;
        }
        core_log_killed_job(c->locks->core, name, job + n + 1);
        send_json(c, json_pack("{s:b}", "ok", 1));
        close_client(c);
}

static void send_turn(struct lock_client *c, const char *name)
{
        send_json(c, json_pack("{s:b, s:s}", "ok", 1, "node", core_locks_find_other_turn(c->locks, name)));
        close_client(c);
}

static void handle_request(struct lock_client *c, const char *line, size_t n)
{
        const char *name = "", *token = "";
        json_int_t grace = span_to_ms(GRACE_PERIOD_DEFAULT);
        char why[CLUSTER_TEXT_SIZE];
        json_t *json = json_loadb(line, n, JSON_REJECT_DUPLICATES, nullptr);

        if (!c->name[0] && json_unpack(json, "{s:s !}", "confine", &name) == 0)
                move_client_to_cgroup(c, name);
        else if (!c->name[0] && json_unpack(json, "{s:s !}", "killed", &name) == 0)
                log_killed_job(c, name);
        else if (!c->name[0] && json_unpack(json, "{s:s !}", "turn", &name) == 0)
                send_turn(c, name);
        else if (json_unpack(json, "{s:s, s?:s, s?:I !}", "lock", &name, "token", &token, "grace", &grace) !=
                 0)
                core_locks_reject_client(
                        c, API_ERROR_INVALID_REQUEST,
                        "invalid request; expected {\"lock\": \"NAME\"}, optionally with \"token\" "
                        "and \"grace\" (milliseconds)");
        else if (c->name[0])
                core_locks_reject_client(c, API_ERROR_INVALID_REQUEST,
                                         "each connection can request only one lock");
        else if (!text_is_valid_name(name) || strlen(name) > sizeof(c->name) - 2)
                core_locks_reject_client(
                        c, API_ERROR_INVALID_REQUEST,
                        "a lock name must consist of 1 to 30 letters, digits, '.', '_' and '-'");
        else if (grace < 0 || grace > span_to_ms(GRACE_PERIOD_MAX))
                core_locks_reject_client(
                        c, API_ERROR_INVALID_REQUEST,
                        "the lock's grace period (JSON member 'grace', in milliseconds) must be between 0 and 1 hour");
        else {
                snprintf(c->name, sizeof(c->name), "%c%s", LOCK_NAME_PREFIX, name);
                describe_client_process(c);
                c->grace = span_ms(grace);
                if (*token && !try_reclaim_lock(c, token))
                        core_locks_reject_client(
                                c, API_ERROR_LOCK_LOST,
                                "the 'token' in this request is outdated, because the lock has been released since; request the lock again without 'token'");
                else if (!*token &&
                         cluster_is_lock_refused(c->locks->core->cluster, c->name, why, sizeof(why)))
                        core_locks_reject_client(c, API_ERROR_LOCK_REFUSED, why);
                else
                        report_whether_lock_is_wanted(c->locks, c->name);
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
                        core_locks_reject_client(c, API_ERROR_INVALID_REQUEST,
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
                uv_close((uv_handle_t *)&c->pipe, loop_free_handle_data);
                return;
        }
        LL_APPEND(l->first, c);
        l->client_count++;
        if (uv_fileno((uv_handle_t *)&c->pipe, &fd) != 0 || peer_get_credentials(fd, &who) != 0 ||
            !core_client_may_use_locks(l->core, &who)) {
                core_locks_reject_client(
                        c, API_ERROR_PERMISSION_DENIED,
                        "permission denied: only root and the users listed under 'operators' or 'lockers' in haven.conf may take locks");
                return;
        }
        c->pid = who.pid;
        c->uid = who.uid;
        if (l->client_count > CLIENTS_MAX)
                core_locks_reject_client(c, API_ERROR_BUSY,
                                         "too many programs are requesting locks on this node; try again");
        else
                uv_read_start((uv_stream_t *)&c->pipe, on_alloc, on_read);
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

void core_locks_update(struct core *core)
{
        core_locks_update_turns(core->locks);
        for (struct lock_client *c = core->locks->first; c; c = c->next) {
                const struct local_lock *lock =
                        c->name[0] ? core_locks_find_held(core->locks, text_hash(c->name)) : nullptr;
                if (!c->name[0] || (lock && lock->client == c))
                        continue;
                const char *node = lock_owner_name(core, c->name + 1);
                if (strcmp(node, c->reported_holder) == 0)
                        continue;
                text_copy(c->reported_holder, sizeof(c->reported_holder), node);
                core_locks_send_state(c, "waiting", "node", node);
        }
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
        l->server = malloc(sizeof(*l->server));
        if (!l->server)
                abort(); /* Out of memory; the supervisor restarts this process. */
        uv_pipe_init(l->core->loop, l->server, 0);
        l->server->data = l;
        int error = listen_on(l->server, CORE_RUN_PATH(l->core, PATH_LOCKS_SOCKET));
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
        if (access(CORE_RUN_PATH(core, PATH_LOCKS_SOCKET), F_OK) == 0 || errno != ENOENT)
                return;
        uv_close((uv_handle_t *)core->locks->server, loop_free_handle);
        open_socket(core->locks);
}

void core_locks_close(struct core *core)
{
        struct lock_server *l = core->locks;

        if (!l)
                return;
        l->closing = true;
        while (l->first)
                close_client(l->first);
        if (!l->error)
                unlink(CORE_RUN_PATH(core, PATH_LOCKS_SOCKET));
        uv_close((uv_handle_t *)l->server, loop_free_handle);
        uv_close((uv_handle_t *)&l->timer, loop_free_handle_data);
        core->locks = nullptr;
}
