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

#include "base/duration.h"
#include "base/file.h"
#include "base/handle.h"
#include "base/log.h"
#include "base/text.h"
#include "daemon/core/control/run_cgroup.h"
#include "api/library/run_commands.h"
#include "resource/engine/exec/cgroup.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define CLIENTS_MAX  128
#define LINE_MAX_    256 /* maximum length of a request */
#define GRACE        span_s(10)
#define GRACE_MOST   span_s(3600)
#define LOOK_EACH_MS 10
#define CLAIM        span_s(5)  /* time for a holder to reconnect after a restart of haven-core */
#define TELL_EACH    span_s(60) /* minimum interval between journal entries for one lock */

struct client {
        uv_pipe_t pipe;
        struct locks *locks;
        struct client *next;
        char name[DOCUMENT_NAME]; /* lock name with LOCK_MARK; "" before the request */
        pid_t pid;
        uid_t uid;
        struct run_cgroup_move *move;  /* move into a cgroup that is in progress, or NULL */
        char who[64];                  /* the program's name and PID, for messages */
        char waits_for[NAME_SIZE + 1]; /* holder last reported to the client; "?": none yet */
        span grace;
        size_t used;
        char input[LINE_MAX_];
};

/* A lock that this node holds or is releasing. */
struct lock_here {
        uint32_t id; /* 0: unused entry */
        char name[DOCUMENT_NAME];
        struct epoch epoch;
        struct client *client; /* the holder; NULL if it has gone or has not reconnected */
        bool unclaimed;        /* a holder from the previous haven-core may still be running */
        bool stopping;
        bool away;      /* revoked: the status file does not list the lock */
        instant end_at; /* deadline for the holder to release (if `stopping`) or reconnect (if `unclaimed`) */
        instant free_at; /* with `away`: when the program must have noticed the revocation */
        instant began;
        bool told;
};

struct locks {
        struct core *core;
        uv_pipe_t *server; /* freed by its close callback */
        uv_timer_t timer;
        bool closing;
        int error; /* last logged error of the socket, or 0 */
        size_t client_count;
        struct client *first; /* clients in the order of their connection */
        struct lock_here held[CLUSTER_LOCKS_MAX];
        struct {
                uint32_t id;
                instant at;
        } told[CLUSTER_LOCKS_MAX]; /* when each lock's acquisition was last logged */
};

static struct ledger_group *entry(struct locks *l, uint32_t id)
{
        return ledger_group(l->core->inherited.ledger, id);
}

static struct lock_here *find_held(struct locks *l, uint32_t id)
{
        for (size_t i = 0; i < COUNT(l->held); i++)
                if (l->held[i].id == id)
                        return &l->held[i];
        return NULL;
}

/* --- Messages and events --- */

/* Sends a line and frees `json`. The line fits into the socket buffer unless the client is not reading. */
static void say(struct client *c, json_t *json)
{
        char *text = json_dumps(json, JSON_COMPACT);
        size_t n = text ? strlen(text) : 0;

        json_decref(json);
        if (!text)
                return;
        text[n] = '\n'; /* Replaces the NUL; the line is sent by length. */
        uv_buf_t buffer = uv_buf_init(text, (unsigned)n + 1);
        if (uv_try_write((uv_stream_t *)&c->pipe, &buffer, 1) != (int)n + 1)
                log_debug("lock %s: the client (%s) is not reading the responses of havend", c->name, c->who);
        free(text);
}

static void say_state(struct client *c, const char *state, const char *key, const char *value)
{
        say(c, json_pack("{s:s, s:s, s:s*}", "lock", c->name + 1, "state", state, key, value));
}

static void say_held(struct client *c, struct epoch e)
{
        char token[24];

        snprintf(token, sizeof(token), "%llu", (unsigned long long)e.term << 32 | e.n);
        say_state(c, "held", "token", token);
}

static void tell_taken(struct locks *l, struct lock_here *h)
{
        instant now = instant_now();
        size_t oldest = 0;
        char text[160];

        for (size_t i = 0; i < COUNT(l->told); i++) {
                if (l->told[i].id == h->id) {
                        oldest = i;
                        break;
                }
                if (instant_before(l->told[i].at, l->told[oldest].at))
                        oldest = i;
        }
        h->told = l->told[oldest].id != h->id ||
                  instant_reached(now, instant_add(l->told[oldest].at, TELL_EACH));
        if (!h->told)
                return;
        l->told[oldest].id = h->id;
        l->told[oldest].at = now;
        snprintf(text, sizeof(text), "acquired on this node by %s", h->client->who);
        core_tell(l->core, "lock", CODE_LOCK_ACQUIRED, h->name + 1, 0, text);
}

static void tell_over(struct locks *l, const struct lock_here *h)
{
        char text[160], span_text[SPAN_TEXT];
        span length = span_between(h->began, instant_now());

        if (!h->told && !h->away)
                return;
        snprintf(text, sizeof(text), "%s after %s", h->away ? "revoked" : "released",
                 duration_readable(length, span_text));
        core_tell(l->core, "lock", h->away ? CODE_LOCK_REVOKED : CODE_LOCK_RELEASED, h->name + 1, 0, text);
}

/* --- Events for the state machine --- */

static void report(struct locks *l, const struct lock_here *h, enum cluster_event_kind kind)
{
        core_event(l->core, &(struct cluster_event){.kind = kind, .lock = h->id, .epoch = h->epoch});
}

static void ask(struct locks *l, const char *name)
{
        bool wanted = false;

        for (const struct client *c = l->first; c; c = c->next)
                wanted |= strcmp(c->name, name) == 0;
        core_event(l->core, &(struct cluster_event){.kind = CLUSTER_EV_LOCK, .text = name, .yes = wanted});
}

/* --- Client connections --- */

static void part(struct client *c)
{
        struct locks *l = c->locks;
        struct lock_here *h = c->name[0] ? find_held(l, text_id(c->name)) : NULL;
        char name[DOCUMENT_NAME];

        for (struct client **at = &l->first; *at; at = &(*at)->next)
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
        ask(l, name);
        if (h && !h->stopping)
                report(l, h, CLUSTER_EV_ENDED);
}

/* Sends an error and closes the connection, which releases the client's lock. */
static void refuse(struct client *c, enum api_error code, const char *why)
{
        say(c, api_refusal(code, why));
        part(c);
}

/* Returns COMMAND from the arguments of `haven lock NAME -- COMMAND`, or NULL if there is none. */
static const char *command_of(const char *words, size_t n, const char *lock)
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
static void name_program(struct client *c)
{
        char path[64], name[32] = "", words[2048] = "";
        const char *command = NULL;

        snprintf(path, sizeof(path), "/proc/%d/comm", (int)c->pid);
        if (file_read(path, name, sizeof(name) - 1) > 0)
                name[strcspn(name, "\n")] = '\0';
        snprintf(path, sizeof(path), "/proc/%d/cmdline", (int)c->pid);
        ssize_t n = strcmp(name, "haven") == 0 ? file_read(path, words, sizeof(words) - 1) : 0;
        if (n > 0)
                command = command_of(words, (size_t)n, c->name + 1);
        if (command)
                text_copy(name, sizeof(name), strrchr(command, '/') ? strrchr(command, '/') + 1 : command);
        text_format(c->who, sizeof(c->who), "%s, process %d", text_clean(name), (int)c->pid);
}

/* Returns the lock to the client that held it under the previous haven-core, if the token matches. */
static bool claims(struct client *c, const char *token)
{
        struct lock_here *h = find_held(c->locks, text_id(c->name));
        unsigned long long n = strtoull(token, NULL, 10);

        if (!h || !h->unclaimed || h->away || n != ((unsigned long long)h->epoch.term << 32 | h->epoch.n))
                return false;
        h->client = c;
        h->unclaimed = false;
        h->end_at = h->stopping ? instant_add(instant_now(), c->grace) : INSTANT_NEVER;
        say_held(c, h->epoch);
        if (h->stopping)
                say_state(c, "leaving", "node", NULL);
        return true;
}

static void on_confined(void *user, int error)
{
        struct client *c = user;
        char why[160];

        c->move = NULL;
        snprintf(why, sizeof(why), "havend cannot put the command into a cgroup: %s",
                 error == -EOPNOTSUPP ? "havend has no writable cgroup on this node" : strerror(-error));
        json_t *response = error ? api_refusal(API_ERROR_FAILED, why) : json_pack("{s:b}", "ok", 1);
        json_object_set_new(response, "confine", json_boolean(!error));
        say(c, response);
        part(c);
}

static bool may_confine(const struct client *c, const char *name)
{
        const struct config *config = c->locks->core->config;
        const struct lock_here *h = find_held(c->locks, text_id(name));

        if (name[0] == LOCK_MARK)
                return h && strcmp(h->name, name) == 0;
        for (size_t g = 0; c->uid == 0 && g < config->group_count; g++)
                if (strcmp(config->group[g].name, name) == 0)
                        return true;
        return false;
}

static void confine(struct client *c, const char *name)
{
        struct core *core = c->locks->core;
        struct run_cgroup_request request = {.loop = core->loop,
                                             .root = core->inherited.ledger->cgroup_root,
                                             .name = name,
                                             .pid = c->pid,
                                             .uid = c->uid,
                                             .on_done = on_confined,
                                             .user = c};
        int error = may_confine(c, name) ? run_cgroup_move(&request, &c->move) : -EPERM;

        uv_read_stop((uv_stream_t *)&c->pipe);
        if (error)
                on_confined(c, error);
}

static void take_request(struct client *c, const char *line, size_t n)
{
        const char *name = "", *token = "";
        json_int_t grace = span_to_ms(GRACE);
        char why[NOTE_TEXT];
        json_t *json = json_loadb(line, n, JSON_REJECT_DUPLICATES, NULL);

        if (!c->name[0] && json_unpack(json, "{s:s !}", "confine", &name) == 0)
                confine(c, name);
        else if (json_unpack(json, "{s:s, s?:s, s?:I !}", "lock", &name, "token", &token, "grace", &grace) !=
                 0)
                refuse(c, API_ERROR_INVALID_REQUEST,
                       "invalid request; expected {\"lock\": \"NAME\"}, optionally with \"token\" "
                       "and \"grace\" (milliseconds)");
        else if (c->name[0])
                refuse(c, API_ERROR_INVALID_REQUEST, "each connection can request only one lock");
        else if (!text_is_name(name) || strlen(name) > sizeof(c->name) - 2)
                refuse(c, API_ERROR_INVALID_REQUEST,
                       "a lock name must consist of 1 to 30 letters, digits, '.', '_' and '-'");
        else if (grace < 0 || grace > span_to_ms(GRACE_MOST))
                refuse(c, API_ERROR_INVALID_REQUEST,
                       "the lock's grace period (JSON member 'grace', in milliseconds) must be between 0 and 1 hour");
        else {
                snprintf(c->name, sizeof(c->name), "%c%s", LOCK_MARK, name);
                name_program(c);
                c->grace = span_ms(grace);
                if (*token && !claims(c, token))
                        refuse(c, API_ERROR_LOCK_LOST,
                               "the 'token' in this request is outdated, because the lock has been released since; request the lock again without 'token'");
                else if (!*token && cluster_lock_refused(c->locks->core->brain, c->name, why, sizeof(why)))
                        refuse(c, API_ERROR_LOCK_REFUSED, why);
                else
                        ask(c->locks, c->name);
        }
        json_decref(json);
}

static void on_room(uv_handle_t *handle, size_t suggested, uv_buf_t *ret_buffer)
{
        struct client *c = handle->data;

        *ret_buffer = uv_buf_init(c->input + c->used, (unsigned)(sizeof(c->input) - c->used));
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buffer)
{
        struct client *c = stream->data;

        if (n == 0)
                return;
        if (n < 0) {
                if (n == UV_ENOBUFS)
                        refuse(c, API_ERROR_INVALID_REQUEST,
                               "a request must be one line of at most 255 bytes");
                else
                        part(c);
                return;
        }
        c->used += (size_t)n;
        const char *end = memchr(c->input, '\n', c->used);
        if (!end)
                return;
        size_t length = (size_t)(end - c->input);
        c->used = 0; /* A connection carries only one request. */
        take_request(c, c->input, length);
}

static void on_connection(uv_stream_t *server, int status)
{
        struct locks *l = server->data;
        struct client *c = calloc(1, sizeof(*c));
        struct peer who;
        uv_os_fd_t fd;

        if (status < 0 || !c) {
                free(c);
                return;
        }
        c->locks = l;
        text_copy(c->waits_for, sizeof(c->waits_for), "?");
        uv_pipe_init(l->core->loop, &c->pipe, 0);
        c->pipe.data = c;
        if (uv_accept(server, (uv_stream_t *)&c->pipe) != 0) {
                uv_close((uv_handle_t *)&c->pipe, loop_free_data);
                return;
        }
        struct client **last = &l->first;
        while (*last)
                last = &(*last)->next;
        *last = c;
        l->client_count++;
        if (uv_fileno((uv_handle_t *)&c->pipe, &fd) != 0 || peer_of(fd, &who) != 0 ||
            !core_may_lock(l->core, &who)) {
                refuse(c, API_ERROR_PERMISSION_DENIED,
                       "permission denied: only root and the users listed under 'operators' or 'lockers' in haven.conf may take locks");
                return;
        }
        c->pid = who.pid;
        c->uid = who.uid;
        if (l->client_count > CLIENTS_MAX)
                refuse(c, API_ERROR_BUSY, "too many programs are requesting locks on this node; try again");
        else
                uv_read_start((uv_stream_t *)&c->pipe, on_room, on_read);
}

/* --- Releasing locks --- */

static void cgroup_of(const struct locks *l, const struct lock_here *h, char path[static CGROUP_PATH])
{
        runs_cgroup(l->core->inherited.ledger->cgroup_root, h->name, path);
}

/* Revokes the lock, because its holder has not released it in time or might have gone. The caller then kills
 * the program if it is in haven's cgroup. Any other program learns of the revocation from the status file. It
 * may trust the lease that it last read there, so the lock stays unavailable to others until that lease ends
 * (`free_at`). */
static void take_from_program(struct locks *l, struct lock_here *h)
{
        struct client *c = h->client;

        h->away = true;
        h->free_at = ledger_lease_end(l->core->inherited.ledger);
        core_page_write(l->core);
        h->client = NULL;
        if (c)
                refuse(c, API_ERROR_LOCK_LOST, "the lock was revoked");
}

/* Performs one step of the release. Returns true when no program can be using the lock any more. */
static bool let_go(struct locks *l, struct lock_here *h)
{
        instant now = instant_now();
        char path[CGROUP_PATH];

        if (!h->away && (h->client || h->unclaimed) &&
            (instant_reached(now, h->end_at) ||
             instant_reached(now, ledger_lease_end(l->core->inherited.ledger))))
                take_from_program(l, h);
        if (!h->away && h->client)
                return false;
        cgroup_of(l, h, path);
        if (cgroup_populated(path)) {
                resource_cgroup_kill(path);
                return false;
        }
        run_cgroup_remove(l->core->inherited.ledger->cgroup_root, h->name);
        return !h->away || instant_reached(now, h->free_at);
}

static void on_look(uv_timer_t *timer)
{
        struct locks *l = timer->data;
        bool more = false;

        for (size_t i = 0; i < COUNT(l->held); i++) {
                struct lock_here *h = &l->held[i];
                if (h->id && h->stopping && let_go(l, h)) {
                        struct lock_here over = *h;
                        tell_over(l, h);
                        *h = (struct lock_here){0};
                        ledger_group_free(entry(l, over.id));
                        report(l, &over, CLUSTER_EV_STOPPED);
                } else if (h->id && h->unclaimed && !h->stopping &&
                           instant_reached(instant_now(), h->end_at)) {
                        h->end_at = INSTANT_NEVER;
                        report(l, h, CLUSTER_EV_ENDED);
                }
        }
        for (size_t i = 0; i < COUNT(l->held); i++)
                more |= l->held[i].id && (l->held[i].stopping || l->held[i].unclaimed);
        if (!more)
                uv_timer_stop(timer);
}

/* Schedules on_look(). It is not called directly because its events can lead back here, which would re-enter
 * it. */
static void look_soon(struct locks *l)
{
        uv_timer_start(&l->timer, on_look, 0, LOOK_EACH_MS);
}

/* --- Actions of the state machine --- */

/* Initializes the lock's entry, replacing any earlier one. Returns NULL if the table is full. */
static struct lock_here *begin(struct locks *l, const struct cluster_action *a)
{
        struct lock_here *h = find_held(l, a->lock);

        if (!h)
                h = find_held(l, 0);
        if (h)
                *h = (struct lock_here){
                        .id = a->lock, .epoch = a->epoch, .began = instant_now(), .end_at = INSTANT_NEVER};
        if (h)
                text_copy(h->name, sizeof(h->name), cluster_promise(l->core->brain)->tenure[a->group].lock);
        return h;
}

static void start(struct locks *l, const struct cluster_action *a)
{
        struct ledger *ledger = l->core->inherited.ledger;
        struct ledger_group *g = entry(l, a->lock);
        struct lock_here *h = begin(l, a);

        if (!h)
                abort(); /* The table has an entry for every possible lock. */
        for (h->client = l->first; h->client && strcmp(h->client->name, h->name) != 0;)
                h->client = h->client->next;
        ledger->group_data[g - ledger->group] = 0;
        if (!h->client || !ledger_group_hold(ledger, g, a->epoch)) {
                h->client = NULL; /* The client has gone, or the lock cannot be held in this epoch. */
                report(l, h, CLUSTER_EV_ENDED);
                return;
        }
        say_held(h->client, a->epoch);
        tell_taken(l, h);
        report(l, h, CLUSTER_EV_STARTED);
}

static void adopt(struct locks *l, const struct cluster_action *a)
{
        struct lock_here *h = begin(l, a);

        if (!h)
                abort();
        h->unclaimed = true;
        h->end_at = instant_add(instant_now(), CLAIM);
        report(l, h, CLUSTER_EV_STARTED);
        look_soon(l);
}

static void stop(struct locks *l, const struct cluster_action *a)
{
        struct lock_here *h = find_held(l, a->lock);

        if (!h) { /* The previous haven-core began the release; the program may still be running. */
                h = begin(l, a);
                if (!h)
                        abort();
                h->unclaimed = true;
        }
        if (h->stopping)
                return;
        h->stopping = true;
        h->end_at = instant_now();
        if (h->client) {
                h->end_at = instant_add(h->end_at, span_add(h->client->grace, span_s(1)));
                say_state(h->client, "leaving", "node", NULL);
        }
        look_soon(l);
}

void core_locks_act(struct core *core, const struct cluster_action *a)
{
        switch (a->kind) {
        case ACTION_WARM: /* A lock has no part that could be started in advance. */
                core_event(core, &(struct cluster_event){
                                         .kind = CLUSTER_EV_WARMED, .lock = a->lock, .epoch = a->epoch});
                break;
        case ACTION_START: start(core->locks, a); break;
        case ACTION_ADOPT: adopt(core->locks, a); break;
        case ACTION_STOP: stop(core->locks, a); break;
        case ACTION_ANNOUNCE:
        case ACTION_ASK:
        case ACTION_ASK_NO_MORE:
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
static const char *owner_of(const struct core *core, const char *name)
{
        struct cluster_lock lock;

        for (int g = (int)core->config->group_count; g < cluster_group_count(core->brain); g++)
                if (cluster_lock(core->brain, (uint8_t)g, &lock) && strcmp(lock.name, name) == 0 && lock.held)
                        return core->config->node[lock.owner].name;
        return "";
}

void core_locks_turn(struct core *core)
{
        for (struct client *c = core->locks->first; c; c = c->next) {
                const struct lock_here *h = c->name[0] ? find_held(core->locks, text_id(c->name)) : NULL;
                if (!c->name[0] || (h && h->client == c))
                        continue;
                const char *node = owner_of(core, c->name + 1);
                if (strcmp(node, c->waits_for) == 0)
                        continue;
                text_copy(c->waits_for, sizeof(c->waits_for), node);
                say_state(c, "waiting", "node", node);
        }
}

bool core_lock_is_away(const struct core *core, uint32_t id)
{
        const struct lock_here *h = find_held(core->locks, id);

        return h && h->away;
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

static void open_socket(struct locks *l)
{
        char path[PATH_SIZE];
        int error = path_join(l->core->options.run_dir, PATH_LOCKS, path);

        l->server = malloc(sizeof(*l->server));
        if (!l->server)
                abort(); /* Out of memory; the supervisor restarts this process. */
        uv_pipe_init(l->core->loop, l->server, 0);
        l->server->data = l;
        if (!error)
                error = listen_on(l->server, path);
        if (error && error != l->error)
                log_warning("cannot open socket %s/%s: %s; locks are unavailable on this node",
                            l->core->options.run_dir, PATH_LOCKS, strerror(-error));
        l->error = error;
}

int core_locks_open(struct core *core)
{
        struct locks *l = calloc(1, sizeof(*l));

        if (!l)
                return -ENOMEM;
        l->core = core;
        core->locks = l;
        uv_timer_init(core->loop, &l->timer);
        l->timer.data = l;
        open_socket(l);
        return 0;
}

void core_locks_look(struct core *core)
{
        char path[PATH_SIZE];

        if (path_join(core->options.run_dir, PATH_LOCKS, path) < 0 || access(path, F_OK) == 0 ||
            errno != ENOENT)
                return;
        uv_close((uv_handle_t *)core->locks->server, loop_free_handle);
        open_socket(core->locks);
}

void core_locks_close(struct core *core)
{
        struct locks *l = core->locks;
        char path[PATH_SIZE];

        if (!l)
                return;
        l->closing = true;
        while (l->first)
                part(l->first);
        if (!l->error && path_join(core->options.run_dir, PATH_LOCKS, path) == 0)
                unlink(path);
        uv_close((uv_handle_t *)l->server, loop_free_handle);
        uv_close((uv_handle_t *)&l->timer, loop_free_data);
        core->locks = NULL;
}
