/* `haven join`: fetches the cluster key and the configuration from the inviting node, and installs them. The
 * helper haven-join (helper_main.c) handles the network. */
#include "tools/cli/connection.h"

#include "api/view_json.h"
#include "base/child/connect.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/json.h"
#include "base/path.h"
#include "base/system/systemd.h"
#include "base/text.h"
#include "config/witness_config.h"
#include "state/paths.h"
#include "state/state_file.h"
#include "tools/cli/firewall_open.h"
#include "tools/cli/join/bundle.h"
#include "tools/cli/join/install.h"
#include "tools/cli/join/join.h"
#include "tools/cli/join/packages.h"
#include "tools/cli/join/prepare.h"
#include "tools/cli/join/token.h"
#include "tools/cli/json_result.h"
#include "tools/cli/offline.h"
#include "tools/cli/teardown/former.h"
#include "tools/cli/tools.h"

#include <errno.h>
#include <limits.h>
#include <sodium.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define WITNESS_STATE_DIRECTORY PATH_STATE_DEFAULT "-witness"
#define WITNESS_IDLE_TIME       span_s(5)

/* --- Shared with `haven invite` --- */

int join_start_helper(char *const *argv, int listening, pid_t *ret_pid)
{
        char program[PATH_SIZE];
        int error = path_find_program(argv[0], program);

        return error ? error : child_spawn_with_socket(program, argv, SOCK_STREAM, listening, ret_pid);
}

void join_stop_helper(int fd, pid_t pid)
{
        close(fd);
        waitpid(pid, nullptr, 0);
}

bool join_has_persistent_state(void)
{
        char text[STATE_ERROR_SIZE];
        struct persistent_state s;

        return state_load(CLI_STATE_DIR, &s, text) == 0 && s.valid;
}

void join_print_next_steps(bool init)
{
        bool systemd = systemd_is_running();

        printf("next, run on this node: %s%s\n", init ? "haven init && " : "",
               systemd ? "systemctl enable --now havend" : "havend");
}

/* --- arguments --- */

/* Parses the address that the user typed, and builds the message "HOST ADDRESS PORT" for haven-join. Returns
 * false if the address is invalid. */
static bool format_connect_message(const char *typed, char *text, size_t size)
{
        char host[HOST_NAME_MAX + 1] = "", where[256];
        unsigned port = HAVEN_PORT;
        int end = 0;

        gethostname(host, sizeof(host) - 1);
        const char *colon = strrchr(typed, ':');
        bool six = colon && strchr(typed, ':') != colon && typed[0] != '[';
        if (strpbrk(typed, " \t\n/") || !typed[0] || strlen(typed) >= sizeof(where))
                return false;
        if (typed[0] == '[') { /* a bracketed IPv6 address, such as [fd00::1]:694 */
                /* `end` is set after the bracket, and again after the port if there is one. */
                if (sscanf(typed, "[%255[^]]]%n:%5u%n", where, &end, &port, &end) < 1 || !end || typed[end])
                        return false;
        } else if (colon && !six) {
                if (sscanf(typed, "%255[^:]:%5u%n", where, &port, &end) != 2 || typed[end])
                        return false;
        } else {
                text_copy(where, sizeof(where), typed);
        }
        if (port == 0 || port > UINT16_MAX)
                return false;
        snprintf(text, size, "%s %s %u", host[0] ? host : "?", where, port);
        return true;
}

/* Reads the join token from the second argument or, if there is none, from standard input. The latter keeps
 * the token out of the process list. Returns false if the token is mistyped. */
static bool read_join_token(const struct arguments *a, char word[static JOIN_TOKEN_SIZE])
{
        char typed[128] = "";

        if (a->count > 1)
                return join_token_parse(a->positional[1], word);
        if (isatty(STDIN_FILENO))
                cli_print_prompt(stderr, "token: ");
        return fgets(typed, sizeof(typed), stdin) && join_token_parse(typed, word);
}

/* --- installing the bundle --- */

/* Computes the local path of a configuration file that was received from the inviting node. A relative name
 * is resolved against the directory of the main file `first`, and "" is the main file itself. */
static int resolve_local_path(const char *first, const char *name, char path[static PATH_SIZE])
{
        const char *slash = strrchr(first, '/');
        int n = !name[0] ? snprintf(path, PATH_SIZE, "%s", first)
                : name[0] == '/' || !slash
                        ? snprintf(path, PATH_SIZE, "%s", name)
                        : snprintf(path, PATH_SIZE, "%.*s/%s", (int)(slash - first), first, name);

        return n < PATH_SIZE ? 0 : -ENAMETOOLONG;
}

struct install_context {
        const struct join_bundle *bundle;
        const json_t *needs;  /* NULL if the bundle has none */
        int fd;               /* to haven-join */
        const json_t *status; /* NULL unless havend is running */
        bool is_confirmed;
        bool is_setup;
        bool is_prepared; /* The needs have been provided, at least in part. */
        struct join_undo_log undo_log;
        struct config *config;
        /* this machine already had the same cluster key, so any persistent state here belongs to this
         * cluster */
        bool had_same_key;
        char error[PATH_SIZE + 160]; /* the reason for a failure; "" on success */
};

__attribute__((format(printf, 2, 3))) static bool set_install_error(struct install_context *install,
                                                                    const char *format, ...)
{
        va_list args;

        va_start(args, format);
        vsnprintf(install->error, sizeof(install->error), format, args);
        va_end(args);
        return false;
}

static bool install_bundle_file(struct install_context *install, const char *path, const struct join_file *f,
                                unsigned mode)
{
        int error = join_install_file(&install->undo_log, path, f->bytes, f->size, mode);

        return error ? set_install_error(install, "%s: %s", path, strerror(-error)) : true;
}

static bool install_config_files(struct install_context *install)
{
        const char *first = cli_default_config_path();
        char path[PATH_SIZE];

        for (size_t i = 0; i < install->bundle->file_count; i++) {
                const struct join_file *f = &install->bundle->file[i];
                if (resolve_local_path(first, f->path, path) < 0)
                        return set_install_error(install, "%s: %s", f->path, strerror(ENAMETOOLONG));
                if (!install_bundle_file(install, path, f, 0400 | (f->mode & 0644)))
                        return false;
        }
        install->config = config_load(first, config_error_to_stderr, nullptr);
        if (!install->config)
                return set_install_error(
                        install,
                        "haven " HAVEN_VERSION
                        " rejects the received configuration (see the errors above); if %s runs a newer version of haven, install that version on this machine",
                        install->bundle->inviter);
        return true;
}

static bool install_cluster_key(struct install_context *install)
{
        const char *path = install->config->key_path;
        size_t before = install->undo_log.count;

        if (!install_bundle_file(install, path, &install->bundle->key, 0600))
                return false;
        install->had_same_key = install->undo_log.count > before && !install->undo_log.entry[before].created;
        return true;
}

/* Moves the existing persistent state to a backup, unless this machine already had this cluster's key. If the
 * key was different or missing, the state belongs to another cluster, whose votes and alert state would be
 * meaningless in this one. */
static bool move_old_cluster_state_to_backup(struct install_context *install)
{
        static const char *const names[] = {PATH_CLUSTER_STATE, "watch"};
        char path[PATH_SIZE];

        for (size_t i = 0; !install->had_same_key && i < ARRAY_SIZE(names); i++) {
                path_join(CLI_STATE_DIR, names[i], path);
                int error = join_move_to_backup(&install->undo_log, path);
                if (error)
                        return set_install_error(install, "%s: %s", path, strerror(-error));
        }
        return true;
}

/* `haven setup` has shown the same findings on the first server. */
static bool check_installed_config(struct install_context *install)
{
        fflush(stdout);
        return (install->is_setup ? TOOL_RUN(PATH_FORMAT("/proc/%d/exe", (int)getpid()), "check")
                                  : command_check(command_find("check"),
                                                  &(struct arguments){.socket = PATH_RUN_DEFAULT
                                                                      "/" PATH_SOCKET}) == CLI_OK) ||
               set_install_error(
                       install,
                       "'haven check' failed with the received configuration; fix the problems listed above, then run 'haven invite' and 'haven join' again");
}

static void print_services_not_to_enable(const struct install_context *install)
{
        const struct config *c = install->config;
        const char *before = "services that only haven may start (do not enable them in systemd): ";

        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count;
                     r++) {
                        if (r->kind == RESOURCE_SERVICE)
                                printf("%s%s", before, r->name);
                        else if (resource_kind_is_database(r->kind) && former_database_unit(r)[0])
                                printf("%s%s", before, former_database_unit(r));
                        else if (resource_kind_is_database(r->kind))
                                printf("%sthe server of %s %s", before, config_resource_type_name(r->kind),
                                       r->name);
                        else
                                continue;
                        before = ", ";
                }
        if (before[0] == ',')
                putchar('\n');
}

/* `haven join` is in a package that both roles share. */
static bool provide_role(struct install_context *install, const char *unit, const char *package)
{
        json_auto_t *packages = json_pack("{s:{}}", package), *unavailable = json_object();

        if (!systemd_is_running() || TOOL_TEST("systemctl", "cat", unit))
                return true;
        if ((install->is_setup || install->is_confirmed) && join_install_packages(packages, unavailable) &&
            json_object_size(unavailable) == 0)
                return TOOL_RUN("systemctl", "daemon-reload") ||
                       set_install_error(install, "systemd does not load %s", unit);
        return set_install_error(install,
                                 "the unit %s does not exist; install the package %s, and repeat the command",
                                 unit, package);
}

/* --- becoming a witness --- */

/* Returns whether no node uses the witness for this cluster any more, as after `haven teardown`. */
static bool has_cluster_ended(const char *name)
{
        for (instant until = instant_add(instant_now(), span_multiply(WITNESS_IDLE_TIME, 2));; sleep(1)) {
                json_auto_t *status = cli_request_quietly(PATH_RUN_DEFAULT "/" PATH_WITNESS_SOCKET, "status");
                const json_t *cluster = view_json_find(json_object_get(status, "witness"), "clusters", name);
                json_int_t silent_us = json_get_integer_or(cluster, "silent_us", -1);
                if (silent_us == -1 || silent_us >= WITNESS_IDLE_TIME.us)
                        return true;
                if (instant_reached(instant_now(), until))
                        return false;
        }
}

/* Stores the key, and adds the cluster to witness.conf. Whatever serves another cluster stays as it is. */
static bool install_witness_files(struct install_context *install)
{
        static struct witness_config present;
        const struct join_bundle *b = install->bundle;
        char path[PATH_SIZE], key[PATH_SIZE], name[NAME_SIZE + 8], port[32] = "";
        auto_free char *old = nullptr, *text = nullptr;

        if (!provide_role(install, "haven-witness", "haven-witness"))
                return false;
        text_format(name, sizeof(name), "%s.key", b->cluster);
        if (!text_is_valid_name(b->cluster) ||
            resolve_local_path(cli_default_config_path(), "witness.conf", path) < 0 ||
            resolve_local_path(path, name, key) < 0)
                return set_install_error(install, "the name of the cluster cannot be used as a file name");
        bool exists = file_read_all(path, JOIN_MESSAGE_SIZE_MAX, &old) != -ENOENT, listed = false;
        if (exists && (!old || witness_config_load(path, &present, config_error_to_stderr, nullptr) != 0))
                return set_install_error(install, "%s is invalid; correct or remove that file", path);
        if (exists && present.port != b->witness_port)
                return set_install_error(
                        install,
                        "this witness uses port %u; set that port in the cluster's 'arbiter' section",
                        present.port);
        for (size_t i = 0; i < present.cluster_count; i++)
                if (strcmp(present.cluster[i].name, b->cluster) == 0)
                        listed = text_copy(key, sizeof(key), present.cluster[i].key_path);
        install->had_same_key = file_has_content(key, b->key.bytes, b->key.size);
        if (access(key, F_OK) == 0 && !install->had_same_key &&
            !(install->is_setup && has_cluster_ended(b->cluster)))
                return set_install_error(
                        install, "%s has another key; remove that file if no other cluster uses it", key);
        if (!exists && b->witness_port != WITNESS_PORT)
                text_format(port, sizeof(port), "port = %u\n", b->witness_port);
        int n = asprintf(&text, "%s%scluster %s { key = \"%s\" }\n", exists ? old : port,
                         old && old[0] && old[strlen(old) - 1] != '\n' ? "\n" : "", b->cluster, key);
        if (n < 0)
                abort();
        return install_bundle_file(install, key, &b->key, 0600) &&
               (listed || install_bundle_file(
                                  install, path,
                                  &(struct join_file){.bytes = (uint8_t *)text, .size = (size_t)n}, 0644)) &&
               (witness_config_load(path, &present, config_error_to_stderr, nullptr) == 0 ||
                set_install_error(install, "the cluster cannot be added to %s (see the errors above)", path));
}

/* A witness reads its configuration only when it starts. Its votes are on disk, so a restart is safe. */
static bool start_witness(struct install_context *install)
{
        const struct join_bundle *b = install->bundle;
        const json_t *nodes = json_object_get(install->needs, "nodes");
        const char *votes = PATH_FORMAT(WITNESS_STATE_DIRECTORY "/%s.witness", b->cluster);

        printf("this machine is now the witness of cluster %s; the nodes must reach its UDP port %u\n",
               b->cluster, b->witness_port);
        if (!systemd_is_running()) {
                puts("next, start or restart on this machine: havend --witness");
                return true;
        }
        if (nodes && (install->is_setup || install->is_confirmed) &&
            !firewall_open_witness_port(b->cluster, nodes, b->witness_port))
                return set_install_error(install, "the port cannot be opened in the firewall");
        /* A new cluster must not inherit the state of one that `haven teardown` has ended. */
        if (install->is_setup && !install->had_same_key && access(votes, F_OK) == 0 &&
            (!TOOL_RUN("systemctl", "stop", "haven-witness") ||
             join_move_to_backup(&install->undo_log, votes) != 0))
                return set_install_error(install, "%s cannot be renamed", votes);
        if (!TOOL_RUN("systemctl", "enable", "haven-witness") ||
            !TOOL_RUN("systemctl", "restart", "haven-witness"))
                return set_install_error(install,
                                         "the witness does not start; see 'journalctl -u haven-witness'");
        puts("started haven-witness.service, and enabled it");
        return true;
}

/* --- becoming a node --- */

static bool provide_needs(struct install_context *install)
{
        if (!json_object_get(install->needs, "configuration") || !systemd_is_running())
                return !install->is_setup ||
                       set_install_error(install, "'haven setup' requires systemd on both servers");
        enum join_preparation result = join_prepare_node(install->fd, install->needs,
                                                         install->bundle->inviter, install->is_confirmed);
        install->is_prepared = result != JOIN_DECLINED;
        if (result == JOIN_PREPARATION_FAILED)
                return set_install_error(
                        install,
                        "this machine could not be prepared; correct the error above, and repeat the command");
        return install->is_prepared || !install->is_setup ||
               set_install_error(install, "the changes were not confirmed");
}

/* An earlier join has started havend, and `haven setup` was interrupted before this node could run a group. */
static bool is_repeated_setup(const struct install_context *install)
{
        auto_config struct config *c = config_load(cli_default_config_path(), nullptr, nullptr);
        const json_t *view = json_object_get(install->status, "view"),
                     *groups = json_object_get(view, "groups");

        for (size_t i = 0; i < json_array_size(groups); i++)
                if (json_has_string(json_array_get(groups, i), "node", json_get_string(view, "self")))
                        return false;
        int self = c ? config_find_node(c, install->bundle->node) : -1;
        return install->is_setup && self >= 0 && c->node[self].initial_state == NODE_INITIAL_STANDBY &&
               strcmp(c->cluster, install->bundle->cluster) == 0;
}

static bool install_node_files(struct install_context *install)
{
        if (install->status && !is_repeated_setup(install))
                return set_install_error(
                        install,
                        "havend is running, so this machine is already a cluster node; stop havend before joining another cluster");
        if ((install->is_setup && !provide_role(install, "havend", "haven")) || !provide_needs(install))
                return false;
        if (install->status && !TOOL_RUN("systemctl", "stop", "havend"))
                return set_install_error(install, "havend cannot be stopped");
        return install_config_files(install) && install_cluster_key(install) &&
               move_old_cluster_state_to_backup(install) && check_installed_config(install);
}

static bool start_node(struct install_context *install)
{
        const struct join_bundle *b = install->bundle;
        bool needs_init = !b->cluster_started && !join_has_persistent_state();
        char why[STATE_ERROR_SIZE];

        printf("this machine is now node %s of cluster %s\n", b->node, b->cluster);
        for (size_t i = 0; i < install->undo_log.count; i++)
                if (install->undo_log.entry[i].backup_path[0])
                        printf("the previous %s was saved as %s\n", install->undo_log.entry[i].path,
                               install->undo_log.entry[i].backup_path);
        if (!install->is_setup) {
                print_services_not_to_enable(install);
                join_print_next_steps(needs_init);
                return true;
        }
        if (needs_init && state_init(CLI_STATE_DIR, b->node, true, why) != 0)
                return set_install_error(install, "%s", why);
        if (!TOOL_RUN("systemctl", "enable", "havend") || !TOOL_RUN("systemctl", "start", "havend"))
                return set_install_error(install, "havend does not start; see 'journalctl -u havend'");
        printf("started havend; the set-up continues on %s\n", b->inviter);
        return true;
}

/* --- installing either role --- */

/* Only the bundle shows the role. A node of one cluster can be the witness of another. */
static enum cli_status install_bundle(const struct join_message *m, int fd, const struct arguments *a)
{
        struct join_bundle bundle;

        if (join_bundle_decode(m->bytes, m->size, &bundle) != 0)
                return cli_fail(
                        "cannot decode the received data; this machine might have an older version of haven than the inviting node; install the same version on both");
        if (bundle.has_former_version)
                return cli_fail(
                        "the inviting node has an older version of haven than this machine; nothing was changed; install the same version on both");
        json_auto_t *needs = bundle.needs_size
                                     ? json_loadb((const char *)bundle.needs, bundle.needs_size, 0, nullptr)
                                     : nullptr,
                    *status = cli_request_quietly(a->socket, "status");
        struct install_context install = {.bundle = &bundle,
                                          .needs = needs,
                                          .fd = fd,
                                          .status = status,
                                          .is_confirmed = a->given[OPTION_YES],
                                          .is_setup = json_get_bool(needs, "is_setup")};
        bool is_installed =
                bundle.witness_port ? install_witness_files(&install) : install_node_files(&install);
        if (is_installed)
                cli_result_mark_changed();
        else
                join_undo_install(&install.undo_log);
        bool good = is_installed && (bundle.witness_port ? start_witness(&install) : start_node(&install));
        join_ipc_send_text(fd, JOIN_MSG_INSTALL_RESULT, install.error);
        config_free(install.config);
        if (good)
                return CLI_OK;
        return cli_fail("cannot join%s: %s",
                        is_installed || install.is_prepared ? ""
                                                            : ", and nothing was changed on this machine",
                        install.error);
}

/* --- the command --- */

static enum cli_status fetch_and_install_bundle(const char *word, const char *hello,
                                                const struct arguments *a)
{
        char *argv[] = {"haven-join", "call", nullptr};
        struct join_message m;
        enum cli_status status;
        pid_t pid = 0;

        int fd = join_start_helper(argv, -1, &pid);
        if (fd < 0)
                return cli_fail("cannot run haven-join: %s; check that haven is installed completely",
                                strerror(-fd));
        join_ipc_send_text(fd, JOIN_MSG_TOKEN, word);
        join_ipc_send_text(fd, JOIN_MSG_CONNECT, hello);
        int error = join_ipc_receive(fd, &m);
        if (error) {
                status = cli_fail("haven-join exited unexpectedly");
        } else {
                status = m.type == JOIN_MSG_BUNDLE ? install_bundle(&m, fd, a)
                                                   : cli_fail("%s", text_sanitize((char *)m.bytes));
                sodium_memzero(m.bytes, m.size);
                free(m.bytes);
        }
        join_stop_helper(fd, pid);
        return status;
}

enum cli_status command_join_cluster(const struct command *command, const struct arguments *a)
{
        char word[JOIN_TOKEN_SIZE], hello[HOST_NAME_MAX + 300];

        if (geteuid() != 0)
                return cli_fail("only root can join a cluster; try again with sudo");
        if (!format_connect_message(a->positional[0], hello, sizeof(hello)))
                return command_usage_error(
                        command, "'%s' is not a valid address; use the address that 'haven invite' printed",
                        a->positional[0]);
        if (sodium_init() == -1)
                return cli_fail(
                        "cannot initialize the random number generator (libsodium), which is needed to encrypt the connection; check that /dev/urandom is readable");
        if (!read_join_token(a, word))
                return cli_fail(
                        "the token is mistyped; compare it with the command that 'haven invite' printed");
        setvbuf(stdout, nullptr, _IOLBF, 0);
        enum cli_status status = fetch_and_install_bundle(word, hello, a);
        sodium_memzero(word, sizeof(word));
        return status;
}
