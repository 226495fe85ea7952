/* Sends the requests of `haven mirror` to haven-mirror, and prints the rows (JSON objects) of the replies. */
#include "tools/cli/mirror/mirror.h"

#include "base/json.h"
#include "base/net/ip.h"
#include "base/text.h"

#include <errno.h>
#include <libgen.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define REPLY_ROW_TIMEOUT span_s(60)
#define PATH_SIZE         (2 * PATH_MAX)

static int connect_to_mirror(struct cli_mirror_context *run)
{
        char socket_path[PATH_MAX];

        text_copy(socket_path, sizeof(socket_path), run->arguments->socket);
        int fd = request_socket_connect(dirname(socket_path), run->mirror->name), error = fd < 0 ? -fd : 0;
        if (!error && request_peer_is_trusted(fd))
                return fd;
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
        if (fd >= 0)
                close(fd);
        return -1;
}

static void set_request_target(const struct cli_mirror_context *run, int node, json_t *request)
{
        const struct ip *ip = node >= 0 ? config_node_ip(&run->config->node[node]) : NULL;
        char address[IP_TEXT_SIZE] = "-";

        if (ip)
                ip_format(ip, address);
        if (node >= 0)
                json_object_set_new(request, "address", json_string(address));
        else if (node == MIRROR_NODE_PRIMARY)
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
        json_t *message = n > 0 ? json_loadb(text, (size_t)n, 0, NULL) : NULL;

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

bool cli_mirror_request(struct cli_mirror_context *run, int node, json_t *request, span silence,
                        mirror_row_fn *on_row, void *user)
{
        int fd = connect_to_mirror(run);
        bool succeeded = false, more = fd != -1;

        set_request_target(run, node, request);
        char *text = json_dumps(request, JSON_COMPACT);
        json_decref(request);
        if (more && (!text || send(fd, text, strlen(text), MSG_NOSIGNAL) == -1))
                shutdown(fd, SHUT_RDWR);
        free(text);
        while (more) {
                json_t *message = receive_message(run, fd, silence);
                const json_t *row = json_object_get(message, "row");

                more = row != NULL;
                if (row)
                        on_row(run, row, user);
                else if (json_object_get(message, "error"))
                        text_copy(run->error, sizeof(run->error), json_get_string(message, "error"));
                else
                        succeeded = message != NULL;
                json_decref(message);
        }
        if (fd != -1)
                close(fd);
        return succeeded;
}

void cli_mirror_report_error(struct cli_mirror_context *run, int node)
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

void cli_mirror_query_and_print(struct cli_mirror_context *run, json_t *request,
                                void (*print)(const struct cli_mirror_context *run, const json_t *row),
                                const char *none)
{
        json_t *rows = query_all_group_nodes(run, request);
        bool as_json = run->arguments->given[OPTION_JSON];

        for (size_t i = 0; i < json_array_size(rows); i++)
                (as_json ? cli_mirror_print_json : print)(run, json_array_get(rows, i));
        if (!as_json && json_array_size(rows) == 0 && run->status == CLI_OK)
                printf("%s: %s\n", run->mirror->name, none);
        json_decref(rows);
}

static void build_absolute_path(const struct cli_mirror_context *run, const json_t *row,
                                char path[static PATH_SIZE])
{
        size_t n = text_format(path, PATH_SIZE, "%s/", run->mirror->name);

        if (!request_get_file_name(row, "path", path + n, PATH_SIZE - n) || !path[n])
                path[n - 1] = '\0';
}

/* Returns true if `row`, a result from haven-mirror, says that a file was repaired, restored or discarded. The member
 * "repaired" is a boolean in the row for a single file, and a count in a summary row. */
static bool row_reports_change(const json_t *row)
{
        return json_is_true(json_object_get(row, "repaired")) || json_get_integer(row, "repaired") > 0 ||
               strcmp(json_get_string(row, "state"), "restored") == 0 ||
               strcmp(json_get_string(row, "state"), "discarded") == 0;
}

void cli_mirror_print_json(const struct cli_mirror_context *run, const json_t *row)
{
        json_t *copy = json_deep_copy(row);
        char path[PATH_SIZE];

        json_object_set_new(copy, "mirror", json_string(run->mirror->name));
        json_object_set_new(copy, "changed", json_boolean(row_reports_change(row)));
        if (json_object_get(row, "path")) {
                build_absolute_path(run, row, path);
                request_set_file_name(copy, "path", path);
        }
        json_dumpf(copy, stdout, JSON_COMPACT | JSON_SORT_KEYS);
        putchar('\n');
        json_decref(copy);
}

void cli_mirror_print_path(const struct cli_mirror_context *run, const json_t *row)
{
        char path[PATH_SIZE];

        build_absolute_path(run, row, path);
        text_print_sanitized(stdout, path);
}
