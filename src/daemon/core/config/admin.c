/* Listens on the TCP port of `haven apply` on request, and starts haven-admin to serve connections and to
 * distribute configuration versions. */
#include "daemon/core/config/admin.h"

#include "base/child/child.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/file.h"
#include "base/log.h"
#include "base/net/vrf.h"
#include "base/text.h"
#include "cluster/append.h"
#include "config/node_overrides.h"
#include "daemon/core/problems/problems.h"
#include "daemon/core/quorum/quorum.h"
#include "resource/engine/group/group.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define PORT_OPEN_DURATION          span_s(30)
#define CONFIG_SYNC_RETRY_DELAY_MIN span_s(2)
#define CONFIG_SYNC_RETRY_DELAY_MAX span_s(60)
#define ORIGIN_LIFETIME             span_s(60)
#define ADMIN_CONNECTIONS_MAX       (NODES_MAX + 8)
/* Number of heartbeats that carry a request to open the TCP port for `haven apply`. It is more than one
 * because a heartbeat can be lost. */
#define LISTEN_REQUEST_REPEATS 3

struct listener {
        uv_poll_t poll;
        int fd;
        bool open; /* true until libuv has closed the handle */
};

static struct {
        struct core *core; /* NULL while the module is closed */
        struct listener listener[LINKS_MAX];
        instant open_until;
        int listen_error; /* last errno that was logged */
        uint8_t asks[NODES_MAX];
        struct child *session[ADMIN_CONNECTIONS_MAX];

        bool has_version;
        bool sync_wanted;
        struct child *sync; /* running `haven-admin sync`, or NULL */
        instant sync_at;
        span retry;
        /* Which version the next reload installs, and who has applied it. It is valid until `origin_expires`. */
        char origin[160];
        instant origin_expires;
        uint32_t online; /* bit i: node i was online at the last core_admin_tick() */
} admin;

static int spawn_admin_helper(const char *mode, int input, child_exit_fn *on_exit, void *user,
                              struct child **ret_child)
{
        char program[PATH_SIZE], *argv[1 + OPTIONS_ARGV_SIZE] = {program}, *environment[2] = {nullptr},
                                           journal[64];
        int error = path_find_program("haven-admin", program);

        if (error)
                return error;
        if (getenv("JOURNAL_STREAM")) {
                text_format(journal, sizeof(journal), "JOURNAL_STREAM=%s", getenv("JOURNAL_STREAM"));
                environment[0] = journal;
        }
        options_to_argv(&admin.core->options, mode, argv + 1);
        return child_start(&(struct child_setup){.loop = admin.core->loop,
                                                 .argv = argv,
                                                 .environment = environment,
                                                 .stdin_fd = input,
                                                 .extra_fd = -1,
                                                 .on_exit = on_exit,
                                                 .user = user},
                           ret_child);
}

/* --- The TCP port --- */

static bool is_node_address(const struct config *c, int self, const struct ip *ip)
{
        for (int link = 0; link < (int)c->link_count; link++)
                for (int node = 0; node < (int)c->node_count; node++) {
                        const struct ip *source = node == self ? config_link_local_ip(c, link, node)
                                                               : config_link_ip(c, link, node);
                        if (source && ip_equal(source, ip))
                                return true;
                }
        return false;
}

static void on_session_exit(void *user, int status)
{
        *(struct child **)user = nullptr;
}

static void on_connection(uv_poll_t *poll, int status, int events)
{
        const struct listener *l = poll->data;
        const struct config *c = admin.core->config;
        struct sockaddr_storage from = {0};
        socklen_t size = sizeof(from);
        size_t slot = 0;
        struct ip ip = {0};
        int fd = accept4(l->fd, (struct sockaddr *)&from, &size, SOCK_CLOEXEC);

        if (fd == -1) {
                if (errno == EMFILE || errno == ENFILE || errno == ENOMEM || errno == ENOBUFS)
                        /* Stop polling the listening socket. It stays readable while accept4() lacks file
                         * descriptors or memory, so the event loop would spin. The next call of
                         * core_admin_open_port() resumes polling. */
                        uv_poll_stop(poll);
                return;
        }
        ip_from_sockaddr((struct sockaddr *)&from, &ip);
        while (slot < ADMIN_CONNECTIONS_MAX && admin.session[slot])
                slot++;
        int error = slot < ADMIN_CONNECTIONS_MAX && c->apply != APPLY_NO &&
                                    is_node_address(c, admin.core->self, &ip)
                            ? spawn_admin_helper("serve", fd, on_session_exit, &admin.session[slot],
                                                 &admin.session[slot])
                            : 0;
        if (error)
                log_error("cannot start haven-admin: %s", strerror(-error));
        close(fd);
}

static int listen_on(struct listener *l, const struct ip *ip, uint16_t port)
{
        struct sockaddr_storage address;
        socklen_t size = ip_to_sockaddr(ip, port, &address);
        int one = 1;
        auto_close int fd = socket(ip->family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

        if (fd == -1)
                return errno;
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one));
        if (vrf_bind(fd, vrf_for_local_address(ip)) == -1 ||
            bind(fd, (struct sockaddr *)&address, size) == -1 || listen(fd, ADMIN_CONNECTIONS_MAX) == -1)
                return errno;
        int error = -uv_poll_init(admin.core->loop, &l->poll, fd);
        if (error)
                return error;
        l->fd = take_fd(&fd);
        l->open = true;
        l->poll.data = l;
        return 0;
}

/* Returns whether `link` is the first heartbeat link on which this node has the address `ip`. Several links
 * can share an address, but only one socket can listen on it. */
static bool is_first_link_with_ip(const struct core *core, int link, const struct ip *ip)
{
        for (int i = 0; i < link; i++)
                if (config_link_local_ip(core->config, i, core->self) &&
                    ip_equal(config_link_local_ip(core->config, i, core->self), ip))
                        return false;
        return true;
}

void core_admin_open_port(struct core *core)
{
        if (!admin.core || core->config->apply == APPLY_NO)
                return;
        admin.open_until = instant_add(instant_now(), PORT_OPEN_DURATION);
        for (int link = 0; link < (int)core->config->link_count; link++) {
                const struct ip *ip = config_link_local_ip(core->config, link, core->self);
                struct listener *l = &admin.listener[link];
                int error = ip && !l->open && is_first_link_with_ip(core, link, ip)
                                    ? listen_on(l, ip, config_admin_port(core->config))
                                    : 0;
                if (error && error != admin.listen_error)
                        log_warning("cannot listen on TCP port %u for 'haven apply': %s",
                                    config_admin_port(core->config), strerror(error));
                admin.listen_error = error ? error : admin.listen_error;
                if (l->open && !uv_is_closing((uv_handle_t *)&l->poll))
                        uv_poll_start(&l->poll, UV_READABLE, on_connection);
        }
}

bool core_admin_take_listen_request(int node)
{
        if (admin.asks[node] == 0)
                return false;
        admin.asks[node]--;
        return true;
}

static void on_closed(uv_handle_t *handle)
{
        struct listener *l = handle->data;

        close(l->fd);
        l->open = false;
}

static void close_port(void)
{
        for (struct listener *l = admin.listener; l < admin.listener + LINKS_MAX; l++)
                if (l->open && !uv_is_closing((uv_handle_t *)&l->poll))
                        uv_close((uv_handle_t *)&l->poll, on_closed);
}

/* --- Running haven-admin sync --- */

static void schedule_config_sync_retry(void)
{
        if (admin.sync_wanted)
                return;
        admin.sync_wanted = true;
        admin.sync_at = instant_add(instant_now(), admin.retry);
        admin.retry = span_min(span_multiply(admin.retry, 2), CONFIG_SYNC_RETRY_DELAY_MAX);
}

static void on_config_sync_exit(void *user, int status)
{
        admin.sync = nullptr;
        if (status != 0)
                schedule_config_sync_retry();
}

static void request_config_sync(void)
{
        admin.sync_wanted = true;
        admin.sync_at = instant_now();
        admin.retry = CONFIG_SYNC_RETRY_DELAY_MIN;
}

static void start_config_sync_if_due(void)
{
        if (!admin.sync_wanted || admin.sync || instant_before(instant_now(), admin.sync_at))
                return;
        admin.sync_wanted = false;
        if (spawn_admin_helper("sync", -1, on_config_sync_exit, nullptr, &admin.sync) != 0)
                schedule_config_sync_retry();
}

void core_admin_tick(struct core *core)
{
        instant now = instant_now();
        uint32_t online = 0;

        if (instant_reached(now, admin.open_until))
                close_port();
        if (!admin.has_version)
                return;
        for (size_t i = 0; i < core->config->node_count; i++)
                online |= (uint32_t)!core_is_offline(core, (int)i, now) << i;
        if (online & ~admin.online)
                request_config_sync();
        admin.online = online;
        start_config_sync_if_due();
}

/* --- Control socket requests --- */

/* Appends to `names` the resources of `a` that `b` lacks or has with different settings. Skips names that are
 * already in the array. */
static void add_changed_resources(const struct config_group *a, const struct config_group *b, json_t *names)
{
        for (size_t i = 0; i < a->resource_count; i++) {
                json_t *name = json_sprintf("%s %s", config_resource_type_name(a->resource[i].kind),
                                            a->resource[i].name);
                bool skip = false;
                for (size_t k = 0; k < b->resource_count && !skip; k++)
                        skip = resource_configs_compatible(&a->resource[i], &b->resource[k]) &&
                               a->resource[i].optional == b->resource[k].optional &&
                               a->resource[i].stopped == b->resource[k].stopped;
                for (size_t k = 0; k < json_array_size(names) && !skip; k++)
                        skip = json_equal(json_array_get(names, k), name);
                if (!skip)
                        json_array_append(names, name);
                json_decref(name);
        }
}

json_t *core_admin_changed_resources(const struct config *old, const struct config *fresh)
{
        json_t *changed = json_object();

        for (size_t i = 0; i < fresh->group_count; i++) {
                const struct config_group *g = &fresh->group[i];
                int same = config_find_group(old, g->name);
                if (same < 0 || !group_resources_differ(&old->group[same], g))
                        continue;
                json_t *names = json_array();
                add_changed_resources(g, &old->group[same], names);
                add_changed_resources(&old->group[same], g, names);
                json_object_set_new(changed, g->name, names);
        }
        return changed;
}

void core_admin_log_reload(struct core *core, const char *changes)
{
        const size_t shown_max = 4;
        bool has_origin = instant_before(instant_now(), admin.origin_expires);
        char text[sizeof(((struct view_event *)nullptr)->text) - 32];
        size_t count = 0, shown = 0;

        admin.origin_expires = INSTANT_LONG_AGO;
        if (!changes)
                return;
        text_format(text, sizeof(text), "reloaded%s%s", has_origin ? " " : "",
                    has_origin ? admin.origin : "");
        for (size_t n; *changes; changes += n + (changes[n] == '\n'), count++) {
                n = strcspn(changes, "\n");
                if (count == shown && shown < shown_max &&
                    (shown == 0 || strlen(text) + n + 2 < sizeof(text)))
                        append_formatted(text, sizeof(text), "%s%.*s", shown++ ? "; " : ": ", (int)n,
                                         changes);
        }
        char whole[sizeof(text) + 32];
        text_trim_partial_utf8(text);
        text_copy(whole, sizeof(whole), text);
        if (count > shown)
                append_formatted(whole, sizeof(whole), "; and %zu more", count - shown);
        core_log_event(core, "config", CODE_CONFIG_RELOADED, "", 0, whole);
}

/* Asks the cluster to record its present arbiter. Replies with an error until this node has saved the record. */
static void record_arbiter(struct core *core, struct api_reply *reply)
{
        bool recorded = cluster_record_arbiter(core->cluster, instant_now());

        core_dispatch_event(core, &(struct cluster_event){.type = CLUSTER_EV_TIME});
        api_reply_send(
                reply, recorded ? 0 : -EAGAIN,
                recorded
                        ? ""
                        : "the cluster leader has not prepared the change of the arbiter; see 'haven status'");
}

static void confirm_witness_keys(const struct core *core, struct api_reply *reply)
{
        static const char *const texts[] = {
                [WITNESS_KEYS_UNKNOWN] =
                        "the witness does not respond, and would be locked out; see 'haven health'",
                [WITNESS_KEYS_EARLIER_RELEASE] = "the witness runs an earlier release; upgrade haven there",
                [WITNESS_KEYS_BEHIND] =
                        "the witness has not saved the keys; see its log, and make sure that all nodes have been upgraded",
                [WITNESS_KEYS_CURRENT] = "done",
        };
        enum witness_key_state state = core_arbiter_witness_key_state(core);

        api_reply_send(reply, state == WITNESS_KEYS_CURRENT ? 0 : -EAGAIN, texts[state]);
}

void core_admin_handle_request(struct core *core, const struct request *r, struct api_reply *reply)
{
        if (strcmp(r->operation, "check") == 0) {
                core_reload_dry_run(core, r->duration, reply);
        } else if (strcmp(r->operation, "record-arbiter") == 0) {
                record_arbiter(core, reply);
        } else if (strcmp(r->operation, "listen") == 0) {
                memset(admin.asks, LISTEN_REQUEST_REPEATS, sizeof(admin.asks));
                core_admin_open_port(core);
                api_reply_send(reply, 0, "done");
        } else if (strcmp(r->operation, "sync") == 0) {
                admin.has_version = true;
                request_config_sync();
                start_config_sync_if_due();
                api_reply_send(reply, 0, "done");
        } else if (strcmp(r->operation, "recheck") == 0) {
                core_problems_recheck(core);
                api_reply_send(reply, 0, "done");
        } else if (strcmp(r->operation, "witness-keys") == 0) {
                confirm_witness_keys(core, reply);
        } else if (strcmp(r->operation, "origin") == 0) {
                text_copy(admin.origin, sizeof(admin.origin), r->about);
                admin.origin_expires = instant_add(instant_now(), ORIGIN_LIFETIME);
                api_reply_send(reply, 0, "done");
        } else {
                api_reply_send(
                        reply, -EINVAL,
                        "the operation of admin must be check, record-arbiter, listen, sync, recheck, witness-keys or origin");
        }
}

/* Reads the deadline of `haven apply --confirm`, and returns false if there is none. The file is in the run
 * directory, and contains "ID DEADLINE" (tools/admin/version_store.c). */
static bool read_confirm_deadline(const struct core *core, instant *ret_deadline)
{
        char line[64] = "";

        if (!admin.has_version ||
            file_read(CORE_RUN_PATH(core, PATH_APPLY_DEADLINE), line, sizeof(line) - 1) <= 0)
                return false;
        *ret_deadline = (instant){strtoll(line + strcspn(line, " "), nullptr, 10)};
        return true;
}

void core_admin_show_confirm_deadline(const struct core *core, instant now, struct view_node *v)
{
        const char *separator = v->text[0] ? "; " : "";
        instant deadline = core->confirm_deadline;
        char left[DURATION_TEXT_SIZE];

        if (!core->rollback_config && !read_confirm_deadline(core, &deadline))
                return;
        if (instant_reached(now, deadline))
                append_formatted(v->text, sizeof(v->text),
                                 "%sthe configuration was not confirmed in time and is being reverted",
                                 separator);
        else
                append_formatted(v->text, sizeof(v->text),
                                 "%sthe configuration is reverted in %s unless you run 'haven confirm'",
                                 separator, duration_format(span_between(now, deadline), left));
}

void core_admin_open(struct core *core)
{
        admin.core = core;
        admin.has_version = access(PATH_FORMAT("%s/" PATH_CONFIG_VERSIONS "/" PATH_VERSION_CURRENT,
                                               core->options.state_dir),
                                   F_OK) == 0;
        if (admin.has_version)
                request_config_sync();
}

/* The haven-admin processes that serve connections are left running. One of them may have requested the
 * reload that makes this process exit, and must be able to finish its work. */
void core_admin_close(void)
{
        close_port();
        for (size_t i = 0; i < ADMIN_CONNECTIONS_MAX; i++)
                if (admin.session[i])
                        child_detach(admin.session[i]);
        if (admin.sync)
                child_abandon_and_kill(admin.sync, 0);
        admin.core = nullptr;
}
