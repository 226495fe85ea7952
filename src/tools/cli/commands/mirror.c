/* `haven mirror`: operations on mirrored directories. Each operation runs for the mirrored directory that
 * contains a PATH argument, and leaves its exit status in `run->status`. */
#include "api/print.h"
#include "base/cleanup.h"
#include "base/instant.h"
#include "base/json.h"
#include "base/net/ip.h"
#include "base/parse.h"
#include "base/text.h"
#include "config/config.h"
#include "mirror/request/format.h"
#include "tools/cli/cli.h"
#include "tools/cli/offline.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

/* Passed in place of a node index, to address the mirror's current primary. */
#define MIRROR_NODE_PRIMARY (-1)

/* The state of one `haven mirror` subcommand while it processes one path in a mirrored directory. */
struct cli_mirror_context {
        const struct arguments *arguments;
        const struct config *config;
        const struct config_group *group;
        const struct config_resource *mirror;
        char path[PATH_MAX]; /* relative to the mirrored directory; "" for the whole directory */
        enum cli_status status;
        char error[MIRROR_REQUEST_ERROR_SIZE]; /* the reason why the last request to haven-mirror failed */
};

typedef void mirror_row_fn(struct cli_mirror_context *run, const json_t *row, void *user);

/* --- Requests to haven-mirror --- */

#define REPLY_ROW_TIMEOUT  span_s(60)
#define ABSOLUTE_PATH_SIZE (2 * PATH_MAX)

static int connect_to_mirror(struct cli_mirror_context *run)
{
        char socket_path[PATH_MAX];

        text_copy(socket_path, sizeof(socket_path), run->arguments->socket);
        auto_close int fd = request_socket_connect(dirname(socket_path), run->mirror->name);
        int error = fd < 0 ? -fd : 0;
        if (!error && request_peer_is_trusted(fd))
                return take_fd(&fd);
        if (error == EACCES) {
                text_copy(run->error, sizeof(run->error),
                          "cannot connect to haven-mirror: permission denied; run the command as root");
        } else if (error == ECONNREFUSED || error == ENOENT) {
                run->status = CLI_NO_DAEMON;
                text_format(
                        run->error, sizeof(run->error),
                        "haven-mirror is not running on this machine; run the command on a node of group %s on which havend is running",
                        run->group->name);
        } else {
                text_format(run->error, sizeof(run->error), "cannot connect to haven-mirror: %s",
                            error ? strerror(error)
                                  : "its socket belongs to another user and is therefore not trusted");
        }
        return -1;
}

static void set_request_target(const struct cli_mirror_context *run, int node, json_t *request)
{
        const struct ip *ip = node >= 0 ? config_node_ip(&run->config->node[node]) : nullptr;
        char address[IP_TEXT_SIZE] = "-";

        if (ip)
                ip_format(ip, address);
        if (node >= 0)
                json_object_set_new(request, "address", json_string(address));
        else
                json_object_set_new(request, "primary", json_true());
        request_set_file_name(request, "path", run->path);
}

/* Waits for the next JSON message from haven-mirror, for at most `silence` (0 means no limit), and returns it
 * as a new reference. On failure, returns NULL and stores the reason in `run->error`. */
static json_t *receive_message(struct cli_mirror_context *run, int fd, span silence)
{
        static char text[REQUEST_MESSAGE_MAX];
        struct pollfd p = {.fd = fd, .events = POLLIN};
        int64_t ms = silence.us / 1000;
        int ready = poll(&p, 1, ms <= 0 || ms > INT_MAX ? -1 : (int)ms);
        ssize_t n = ready > 0 ? recv(fd, text, sizeof(text), 0) : 0;
        json_t *message = n > 0 ? json_loadb(text, (size_t)n, 0, nullptr) : nullptr;

        if (!message)
                text_copy(
                        run->error, sizeof(run->error),
                        ready == 0
                                ? "haven-mirror does not answer and might be hung; look for disk errors in 'dmesg' and in havend's log"
                        : geteuid() != 0
                                ? "haven-mirror has refused the request; run the command as root"
                                : "haven-mirror exited before it completed the request; see havend's log, and run the command again");
        return message;
}

/* Sends a request to `node`, an index into `config->node`, by way of this node's haven-mirror. The reply is a
 * series of JSON objects ("rows"), and `on_row` is called for each. The function adds `run->path` to
 * `request`, and consumes the reference. `silence` is the timeout for each row; 0 means no timeout. On
 * failure, returns false and stores the reason in `run->error` without printing it. */
static bool cli_mirror_request(struct cli_mirror_context *run, int node, json_t *request, span silence,
                               mirror_row_fn *on_row, void *user)
{
        auto_close int fd = connect_to_mirror(run);
        bool succeeded = false, more = fd != -1;

        set_request_target(run, node, request);
        char *text = json_dumps(request, JSON_COMPACT);
        json_decref(request);
        if (more && (!text || send(fd, text, strlen(text), MSG_NOSIGNAL) == -1))
                shutdown(fd, SHUT_RDWR);
        free(text);
        while (more) {
                json_auto_t *message = receive_message(run, fd, silence);
                const json_t *row = json_object_get(message, "row");

                more = row != nullptr;
                if (row)
                        on_row(run, row, user);
                else if (json_object_get(message, "error"))
                        text_copy(run->error, sizeof(run->error), json_get_string(message, "error"));
                else
                        succeeded = message != nullptr;
        }
        return succeeded;
}

/* Prints `run->error`, the reason why a request to `node` failed, and sets the exit status in
 * `run->status`. */
static void cli_mirror_report_error(struct cli_mirror_context *run, int node)
{
        bool named = node >= 0 && run->status != CLI_NO_DAEMON;

        fflush(stdout);
        (void)cli_fail("mirror %s%s%s: %s", run->mirror->name, named ? " on " : "",
                       named ? run->config->node[node].name : "", text_sanitize(run->error));
        if (run->status == CLI_OK)
                run->status = CLI_FAILED;
}

struct row_collector {
        json_t *rows;
        const char *node;
};

static void collect_row(struct cli_mirror_context *run, const json_t *row, void *user)
{
        const struct row_collector *c = user;
        json_t *copy = json_deep_copy(row);

        if (!json_object_get(copy, "node"))
                json_object_set_new(copy, "node", json_string(c->node));
        json_array_append_new(c->rows, copy);
}

static int compare_rows(const void *a, const void *b)
{
        const json_t *x = *(json_t *const *)a, *y = *(json_t *const *)b;
        int order = strcmp(json_get_string(x, "path"), json_get_string(y, "path"));

        return order ? order : strcmp(json_get_string(x, "node"), json_get_string(y, "node"));
}

/* Returns the rows sorted by path and node. Consumes `rows`. */
static json_t *sort_rows(json_t *rows)
{
        size_t count = json_array_size(rows);
        json_t **row = calloc(count + 1, sizeof(json_t *));

        if (!row)
                return rows;
        json_t *sorted = json_array();
        for (size_t i = 0; i < count; i++)
                row[i] = json_array_get(rows, i);
        qsort(row, count, sizeof(json_t *), compare_rows);
        for (size_t i = 0; i < count; i++)
                json_array_append(sorted, row[i]);
        free(row);
        json_decref(rows);
        return sorted;
}

static json_t *query_all_group_nodes(struct cli_mirror_context *run, json_t *request)
{
        struct row_collector c = {.rows = json_array()};

        for (size_t i = 0; i < run->group->node_count && run->status != CLI_NO_DAEMON; i++) {
                int node = run->group->node[i];

                c.node = run->config->node[node].name;
                if (!cli_mirror_request(run, node, json_deep_copy(request), REPLY_ROW_TIMEOUT, collect_row,
                                        &c))
                        cli_mirror_report_error(run, node);
        }
        json_decref(request);
        return sort_rows(c.rows);
}

static void build_absolute_path(const struct cli_mirror_context *run, const json_t *row,
                                char path[static ABSOLUTE_PATH_SIZE])
{
        size_t n = text_format(path, ABSOLUTE_PATH_SIZE, "%s/", run->mirror->name);

        if (!request_get_file_name(row, "path", path + n, ABSOLUTE_PATH_SIZE - n) || !path[n])
                path[n - 1] = '\0';
}

/* Returns true if `row`, a result from haven-mirror, says that a file was repaired, restored or discarded. The member
 * "repaired" is a boolean in the row for a single file, and a count in a summary row. */
static bool row_reports_change(const json_t *row)
{
        return json_get_bool(row, "repaired") || json_get_integer(row, "repaired") > 0 ||
               json_has_string(row, "state", "restored") || json_has_string(row, "state", "discarded");
}

/* Prints one result (row) from haven-mirror as a line of JSON. Adds the members "mirror" and "changed", and
 * makes "path" absolute. */
static void cli_mirror_print_json(const struct cli_mirror_context *run, const json_t *row)
{
        json_auto_t *copy = json_deep_copy(row);
        char path[ABSOLUTE_PATH_SIZE];

        json_object_set_new(copy, "mirror", json_string(run->mirror->name));
        json_object_set_new(copy, "changed", json_boolean(row_reports_change(row)));
        if (json_object_get(row, "path")) {
                build_absolute_path(run, row, path);
                request_set_file_name(copy, "path", path);
        }
        cli_print_json(copy, JSON_COMPACT | JSON_SORT_KEYS);
}

/* Sends `request` to every node of the group, and consumes the reference. Adds the member "node" to each row
 * of the replies, and prints the rows sorted by path. With --json the rows are printed as JSON, and otherwise
 * by calling `print`. `none` is the message to print if there are no rows. */
static void cli_mirror_query_and_print(struct cli_mirror_context *run, json_t *request,
                                       void (*print)(const struct cli_mirror_context *run, const json_t *row),
                                       const char *none)
{
        json_auto_t *rows = query_all_group_nodes(run, request);
        bool as_json = run->arguments->given[OPTION_JSON];

        for (size_t i = 0; i < json_array_size(rows); i++)
                (as_json ? cli_mirror_print_json : print)(run, json_array_get(rows, i));
        if (!as_json && json_array_size(rows) == 0 && run->status == CLI_OK)
                printf("%s: %s\n", run->mirror->name, none);
}

/* Prints the absolute path of the file that `row`, a result from haven-mirror, refers to. */
static void cli_mirror_print_path(const struct cli_mirror_context *run, const json_t *row)
{
        char path[ABSOLUTE_PATH_SIZE];

        build_absolute_path(run, row, path);
        text_print_sanitized(stdout, path);
}

/* --- Deleted and quarantined files --- */

/* `haven mirror deleted`, `quarantined`, `restore` and `discard`: the operations on the files that the nodes of
 * a mirror keep outside the mirrored directory. */

static json_t *new_deleted_files_request(const struct cli_mirror_context *run, const char *operation)
{
        span since = {0};

        if (run->arguments->given[OPTION_SINCE])
                (void)span_parse(run->arguments->value[OPTION_SINCE], &since);
        return json_pack("{s:s, s:I}", "operation", operation, "since_ms",
                         (json_int_t)((since.us + 999) / 1000));
}

#define DATE_SIZE 32

static const char *format_date(const json_t *row, const char *key, char date[static DATE_SIZE])
{
        time_t when = (time_t)json_get_integer(row, key);
        struct tm tm;

        return localtime_r(&when, &tm) && strftime(date, DATE_SIZE, "%Y-%m-%d %H:%M:%S", &tm) ? date : "";
}

static void print_deleted_file(const struct cli_mirror_context *run, const json_t *row)
{
        char date[DATE_SIZE];

        printf("%s  %12lld  %s  ", format_date(row, "deleted", date), json_get_integer(row, "size"),
               json_get_string(row, "node"));
        cli_mirror_print_path(run, row);
        puts(json_has_string(row, "type", "directory") ? "/" : "");
}

static void cli_mirror_list_deleted(struct cli_mirror_context *run)
{
        cli_mirror_query_and_print(run, new_deleted_files_request(run, "deleted"), print_deleted_file,
                                   "no matching deleted files are kept on any node");
}

static void cli_mirror_list_quarantined(struct cli_mirror_context *run)
{
        cli_mirror_query_and_print(run, new_deleted_files_request(run, "quarantined"), print_deleted_file,
                                   "no matching files are quarantined on any node");
}

static void print_discarded_file(const struct cli_mirror_context *run, const json_t *row)
{
        printf("discarded  %s  ", json_get_string(row, "node"));
        cli_mirror_print_path(run, row);
        putchar('\n');
}

static void cli_mirror_discard(struct cli_mirror_context *run)
{
        cli_mirror_query_and_print(run, json_pack("{s:s}", "operation", "discard"), print_discarded_file,
                                   "no matching files are quarantined on any node");
}

static json_t *group_nodes_to_json(const struct cli_mirror_context *run)
{
        json_t *nodes = json_array();

        for (size_t i = 0; i < run->group->node_count; i++) {
                const struct config_node *node = &run->config->node[run->group->node[i]];
                char address[IP_TEXT_SIZE] = "-";

                if (config_node_ip(node))
                        ip_format(config_node_ip(node), address);
                json_array_append_new(nodes, json_pack("{s:s, s:s}", "name", node->name, "address", address));
        }
        return nodes;
}

/* Appends one JSON object (row) of haven-mirror's reply to the array `user`. The rows are printed only after
 * the whole reply has arrived, so that a slow reader of the output, such as a pager, cannot block
 * haven-mirror on the primary. */
static void append_reply_row(struct cli_mirror_context *run, const json_t *row, void *user)
{
        json_array_append_new(user, json_deep_copy(row));
}

static size_t print_files_in_state(const struct cli_mirror_context *run, const json_t *rows,
                                   const char *state)
{
        const json_t *row;
        size_t i, count = 0;
        char date[DATE_SIZE];

        json_array_foreach (rows, i, row) {
                if (strcmp(json_get_string(row, "state"), state) != 0)
                        continue;
                count++;
                if (run->arguments->given[OPTION_JSON]) {
                        cli_mirror_print_json(run, row);
                        continue;
                }
                printf("%-8s  ", state);
                cli_mirror_print_path(run, row);
                if (json_object_get(row, "replaced"))
                        printf(" (replaces the version of %s)", format_date(row, "replaced", date));
                fputs(json_object_get(row, "reason") ? ": " : "", stdout);
                text_print_sanitized(stdout, json_get_string(row, "reason"));
                putchar('\n');
        }
        return count;
}

/* Says what the restore means for the services and for their recent writes. */
static void explain_restore(const struct cli_mirror_context *run, const json_t *rows, size_t restored)
{
        const struct config *c = run->config;
        const struct config_group *g = run->group;
        bool restarted = false, replaced = false, has_services = false;

        for (size_t i = 0; i < json_array_size(rows); i++) {
                restarted |= json_has_string(json_array_get(rows, i), "state", "restarted");
                replaced |= json_object_get(json_array_get(rows, i), "replaced") != nullptr;
        }
        for (const struct config_resource *r = run->mirror; r < g->resource + g->resource_count; r++)
                has_services |= r->kind != RESOURCE_MIRROR && r->kind != RESOURCE_ADDRESS;
        for (size_t i = 0; i < c->group_count; i++)
                has_services |= text_is_listed(g->name, c->group[i].after);
        fflush(stdout);
        if (replaced)
                fputs("The replaced files have the writes since the failover or deletion, and are now quarantined; see 'haven mirror quarantined'.\n",
                      stderr);
        if (has_services && restarted)
                fprintf(stderr, "The services after mirror %s were stopped during the restore.\n",
                        run->mirror->name);
        else if (has_services && restored > 0 && !run->arguments->given[OPTION_FORCE])
                fprintf(stderr,
                        "The services after mirror %s were not restarted. If one reads a file only at its start, restore that file again with --force.\n",
                        run->mirror->name);
}

static void cli_mirror_restore(struct cli_mirror_context *run)
{
        bool quarantined = run->arguments->given[OPTION_QUARANTINED],
             force = run->arguments->given[OPTION_FORCE];
        json_t *request = new_deleted_files_request(run, force         ? "replace"
                                                         : quarantined ? "restore-quarantined"
                                                                       : "restore"),
               *rows = json_array();

        json_object_set_new(request, "force", json_boolean(force));
        json_object_set_new(request, "quarantined", json_boolean(quarantined));
        json_object_set_new(request, "nodes", group_nodes_to_json(run));
        bool succeeded =
                cli_mirror_request(run, MIRROR_NODE_PRIMARY, request, span_us(0), append_reply_row, rows);
        size_t restored = print_files_in_state(run, rows, "restored"),
               existing = print_files_in_state(run, rows, "exists");
        (void)print_files_in_state(run, rows, "skipped");
        size_t failed = print_files_in_state(run, rows, "failed");
        if (!run->arguments->given[OPTION_JSON])
                explain_restore(run, rows, restored);
        json_decref(rows);
        if (succeeded && failed > 0)
                text_format(run->error, sizeof(run->error),
                            "%zu file%s could not be restored; see the reasons in the list above", failed,
                            failed > 1 ? "s" : "");
        else if (succeeded && restored == 0)
                text_format(
                        run->error, sizeof(run->error), "nothing was restored at %s/%s: %s",
                        run->mirror->name, run->path,
                        existing
                                ? "a file of that name exists, and haven does not overwrite files; rename the existing file first, or add --force"
                        : quarantined
                                ? "no matching files are quarantined; see 'haven mirror quarantined'"
                                : "no matching deleted files are kept on any node; see 'haven mirror deleted'");
        else if (succeeded)
                return;
        cli_mirror_report_error(run, MIRROR_NODE_PRIMARY);
}

/* --- haven mirror list --- */

/* `haven mirror list`: lists the files whose replication is pending, has failed or was skipped on any
 * node. */

static void print_unreplicated_file(const struct cli_mirror_context *run, const json_t *row)
{
        print_text(stdout, "%-7s  %s  ", json_get_string(row, "state"), json_get_string(row, "node"));
        cli_mirror_print_path(run, row);
        print_line(stdout, 0, ": %s", json_get_string(row, "reason"));
}

static void cli_mirror_list(struct cli_mirror_context *run)
{
        cli_mirror_query_and_print(run, json_pack("{s:s}", "operation", "list"), print_unreplicated_file,
                                   "no files are pending, failed or skipped");
}

/* --- haven mirror wait --- */

/* `haven mirror wait`: waits until all replicas have the changes that were made before the call. */

#define DEFAULT_TIMEOUT span_s(300)
/* haven-mirror on the primary enforces --timeout. This process waits for the reply TIMEOUT_MARGIN longer, to
 * allow for the time needed to reach the primary. */
#define TIMEOUT_MARGIN span_s(15)

static void print_replica(struct cli_mirror_context *run, const json_t *row, void *user)
{
        if (run->arguments->given[OPTION_JSON])
                cli_mirror_print_json(run, row);
}

static void cli_mirror_wait_for_replicas(struct cli_mirror_context *run)
{
        span timeout = DEFAULT_TIMEOUT;

        if (run->arguments->given[OPTION_TIMEOUT])
                (void)span_parse(run->arguments->value[OPTION_TIMEOUT], &timeout);
        json_t *request =
                json_pack("{s:s, s:I}", "operation", "wait", "timeout_ms", (json_int_t)(timeout.us / 1000));
        if (!cli_mirror_request(run, MIRROR_NODE_PRIMARY, request, span_add(timeout, TIMEOUT_MARGIN),
                                print_replica, nullptr))
                cli_mirror_report_error(run, MIRROR_NODE_PRIMARY);
        else if (!run->arguments->given[OPTION_JSON])
                printf("%s: all replicas are up to date\n", run->mirror->name);
}

/* --- haven mirror verify --- */

/* `haven mirror verify`: compares the files of every node with their checksums, and repairs them on
 * request. */

#define VERIFY_ROW_TIMEOUT span_s(300)

struct verify_result {
        char node[64]; /* the node that answered the last request */
        bool unrepaired;
};

static void print_mismatched_file(const struct cli_mirror_context *run, const json_t *row)
{
        print_text(stdout, "%s: ", json_get_string(row, "node"));
        cli_mirror_print_path(run, row);
        print_text(stdout, " %s", json_get_string(row, "reason"));
        puts(json_get_bool(row, "repaired") ? "; repaired" : "");
}

static void print_summary(const struct cli_mirror_context *run, const json_t *row)
{
        long long files = json_get_integer(row, "files"), mismatches = json_get_integer(row, "mismatches");

        print_text(stdout, "%s (%s): %s: verified %lld file%s, %lld bytes; ", json_get_string(row, "node"),
                   json_get_bool(row, "primary") ? "primary" : "replica", run->mirror->name, files,
                   files == 1 ? "" : "s", json_get_integer(row, "bytes"));
        if (mismatches == 0)
                fputs("no mismatches", stdout);
        else
                printf("%lld mismatch%s, %lld repaired", mismatches, mismatches == 1 ? "" : "es",
                       json_get_integer(row, "repaired"));
        if (json_get_integer(row, "skipped") > 0)
                printf("; files skipped because they are being written or cannot be opened: %lld",
                       json_get_integer(row, "skipped"));
        if (json_get_integer(row, "missing") > 0)
                printf("; files not received yet: %lld (see 'haven mirror list')",
                       json_get_integer(row, "missing"));
        puts(json_get_bool(row, "compared")
                     ? ""
                     : "; not compared with the primary, because the replica is not connected");
}

static void on_verify_reply_row(struct cli_mirror_context *run, const json_t *row, void *user)
{
        const char *type = json_get_string(row, "type");
        bool summary = strcmp(type, "summary") == 0;
        struct verify_result *result = user;

        text_copy(result->node, sizeof(result->node), json_get_string(row, "node"));
        if (!summary && strcmp(type, "file") != 0)
                return;
        if (run->arguments->given[OPTION_JSON])
                cli_mirror_print_json(run, row);
        else if (summary)
                print_summary(run, row);
        else
                print_mismatched_file(run, row);
        fflush(stdout);
        result->unrepaired |=
                summary && json_get_integer(row, "repaired") < json_get_integer(row, "mismatches");
        if (summary &&
            (result->unrepaired || json_get_integer(row, "missing") > 0 || !json_get_bool(row, "compared")))
                run->status = CLI_FAILED;
}

static bool verify_node(struct cli_mirror_context *run, int node, struct verify_result *result)
{
        json_t *request = json_pack("{s:s, s:b}", "operation", "verify", "repair",
                                    (int)run->arguments->given[OPTION_REPAIR]);

        result->node[0] = '\0';
        return cli_mirror_request(run, node, request, VERIFY_ROW_TIMEOUT, on_verify_reply_row, result);
}

/* Verifies the checksums of the mirrored files on all nodes. The primary comes first, because the replicas
 * are repaired from its files. */
static void cli_mirror_verify(struct cli_mirror_context *run)
{
        struct verify_result result = {0};
        bool verified = verify_node(run, MIRROR_NODE_PRIMARY, &result);
        int primary = result.node[0] ? config_find_node(run->config, result.node) : MIRROR_NODE_PRIMARY;

        if (!verified && (primary >= 0 || run->status == CLI_NO_DAEMON))
                cli_mirror_report_error(run, primary);
        for (size_t i = 0; i < run->group->node_count && run->status != CLI_NO_DAEMON; i++)
                if (run->group->node[i] != primary && !verify_node(run, run->group->node[i], &result))
                        cli_mirror_report_error(run, run->group->node[i]);
        if (result.unrepaired && !run->arguments->given[OPTION_REPAIR] && !run->arguments->given[OPTION_JSON])
                puts("To repair the files, run the command with --repair. Replaced versions are quarantined.");
}

/* --- The command --- */

#define BIT(option) (1ULL << (option))

static const struct mirror_subcommand {
        const char *name;
        void (*run)(struct cli_mirror_context *run);
        uint64_t options; /* allowed options, in addition to --json */
        bool needs_path;
} operations[] = {
        {"list", cli_mirror_list, 0, false},
        {"verify", cli_mirror_verify, BIT(OPTION_REPAIR), false},
        {"wait", cli_mirror_wait_for_replicas, BIT(OPTION_TIMEOUT), false},
        {"deleted", cli_mirror_list_deleted, BIT(OPTION_SINCE), false},
        {"quarantined", cli_mirror_list_quarantined, BIT(OPTION_SINCE), false},
        {"restore", cli_mirror_restore, BIT(OPTION_SINCE) | BIT(OPTION_QUARANTINED) | BIT(OPTION_FORCE),
         true},
        {"discard", cli_mirror_discard, 0, true},
};

/* Makes `given` absolute, and removes empty components, "." and "..". The file need not exist. */
static bool normalize_path(const char *given, char path[static PATH_MAX])
{
        if (given[0] == '/')
                path[0] = '\0';
        else if (!given[0] || !getcwd(path, PATH_MAX))
                return false;
        size_t used = strcmp(path, "/") == 0 ? 0 : strlen(path);
        for (size_t n; *given; given += n + (given[n] == '/')) {
                n = strcspn(given, "/");
                if (n == 2 && strncmp(given, "..", n) == 0) {
                        while (used > 0 && path[--used] != '/')
                                ;
                } else if (n > 1 || (n == 1 && given[0] != '.')) {
                        if (used + n + 2 > PATH_MAX)
                                return false;
                        path[used++] = '/';
                        memcpy(path + used, given, n);
                        used += n;
                }
        }
        path[used] = '\0';
        return true;
}

/* Writes to `resolved` a copy of `path` in which symbolic links in the parent directories are resolved.
 * Parent directories that do not exist, and the last component, are kept as they are. Returns false if no
 * parent could be resolved. */
static bool resolve_parent_symlinks(const char *path, char resolved[static PATH_MAX])
{
        char parent[PATH_MAX];

        text_copy(parent, sizeof(parent), path);
        for (char *slash; (slash = strrchr(parent, '/')) && slash != parent;) {
                *slash = '\0';
                if (!realpath(parent, resolved))
                        continue;
                size_t n = strcmp(resolved, "/") == 0 ? 0 : strlen(resolved);
                return text_copy(resolved + n, PATH_MAX - n, path + (slash - parent));
        }
        return false;
}

static bool set_path_if_inside_mirror(struct cli_mirror_context *run, const char *directory, const char *path)
{
        size_t n = strlen(directory);

        return request_path_is_below(path, directory) &&
               text_copy(run->path, sizeof(run->path), path + n + (path[n] == '/'));
}

/* Sets `run->group` and `run->mirror` to the next mirror resource in the configuration. Returns false if
 * there is none. */
static bool next_mirror(struct cli_mirror_context *run)
{
        const struct config *c = run->config;

        for (run->group = run->group ? run->group : c->group; run->group < c->group + c->group_count;
             run->group++, run->mirror = nullptr) {
                const struct config_group *g = run->group;

                for (size_t i = run->mirror ? (size_t)(run->mirror - g->resource) + 1 : 0;
                     i < g->resource_count; i++)
                        if (g->resource[i].kind == RESOURCE_MIRROR) {
                                run->mirror = &g->resource[i];
                                return true;
                        }
        }
        return false;
}

static bool find_mirror_containing_path(struct cli_mirror_context *run, const char *given)
{
        char path[PATH_MAX], resolved[PATH_MAX], directory[PATH_MAX];

        if (!normalize_path(given, path))
                return false;
        if (!resolve_parent_symlinks(path, resolved))
                text_copy(resolved, sizeof(resolved), path);
        while (next_mirror(run))
                if ((realpath(run->mirror->name, directory) &&
                     set_path_if_inside_mirror(run, directory, resolved)) ||
                    set_path_if_inside_mirror(run, run->mirror->name, path))
                        return true;
        return false;
}

static enum cli_status run_on_paths(const struct mirror_subcommand *subcommand, const struct arguments *a,
                                    const struct config *c)
{
        enum cli_status status = CLI_OK;

        for (int i = 1; i < a->count; i++) {
                struct cli_mirror_context run = {.arguments = a, .config = c};

                if (find_mirror_containing_path(&run, a->positional[i]))
                        subcommand->run(&run);
                else
                        run.status = cli_fail(
                                "%s is not in a mirrored directory; specify a path that belongs to a mirror section in %s",
                                a->positional[i], c->path);
                status = status == CLI_OK ? run.status : status;
        }
        return status;
}

static enum cli_status run_on_all_mirrors(const struct mirror_subcommand *subcommand,
                                          const struct arguments *a, const struct config *c)
{
        struct cli_mirror_context run = {.arguments = a, .config = c};
        enum cli_status status = CLI_OK;
        bool any = false;

        for (; next_mirror(&run); any = true) {
                run.status = CLI_OK;
                subcommand->run(&run);
                status = status == CLI_OK ? run.status : status;
        }
        return any ? status
                   : cli_fail("%s has no mirror; to add one, write 'mirror /srv/www { }' in a group",
                              c->path);
}

static enum cli_status check_arguments(const struct command *command, const struct arguments *a,
                                       const struct mirror_subcommand *subcommand)
{
        span duration;

        if (subcommand->needs_path && a->count < 2)
                return command_usage_error(command, "'%s' requires a PATH", subcommand->name);
        for (int option = 0; option < NUM_CLI_OPTIONS; option++) {
                if (!a->given[option] || option == OPTION_JSON)
                        continue;
                if (!(subcommand->options & BIT(option)))
                        return command_usage_error(command, "--%s does not apply to '%s'",
                                                   arguments_option_name((enum cli_option)option),
                                                   subcommand->name);
                if ((option == OPTION_TIMEOUT || option == OPTION_SINCE) &&
                    (span_parse(a->value[option], &duration) != 0 || duration.us <= 0))
                        return command_usage_error(command, "'%s' is not a duration such as 90s, 20m or 2h",
                                                   a->value[option]);
        }
        return CLI_OK;
}

enum cli_status command_mirror(const struct command *command, const struct arguments *a)
{
        const struct mirror_subcommand *subcommand = operations;

        while (subcommand < operations + ARRAY_SIZE(operations) &&
               strcmp(subcommand->name, a->positional[0]) != 0)
                subcommand++;
        if (subcommand == operations + ARRAY_SIZE(operations))
                return command_usage_error(command, "unknown operation '%s'", a->positional[0]);
        enum cli_status status = check_arguments(command, a, subcommand);
        if (status != CLI_OK)
                return status;
        auto_config struct config *c = cli_load_config_file(nullptr);
        if (!c)
                return CLI_FAILED;
        return a->count > 1 ? run_on_paths(subcommand, a, c) : run_on_all_mirrors(subcommand, a, c);
}
