/* `haven mirror`: operations on mirrored directories. Each operation runs for the mirrored directory that
 * contains a PATH argument, and leaves its exit status in `run->status`. */
#include "tools/cli/mirror/mirror.h"
#include "api/print.h"
#include "base/json.h"
#include "base/text.h"
#include "tools/cli/offline.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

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
                                print_replica, NULL))
                cli_mirror_report_error(run, MIRROR_NODE_PRIMARY);
        else if (!run->arguments->given[OPTION_JSON])
                printf("%s: all replicas are up to date\n", run->mirror->name);
}

/* --- haven mirror verify --- */

/* `haven mirror verify`: compares the files of every node with their checksums, and repairs them on
 * request. */

#define REPLY_ROW_TIMEOUT span_s(300)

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
        struct verify_result *o = user;

        text_copy(o->node, sizeof(o->node), json_get_string(row, "node"));
        if (!summary && strcmp(type, "file") != 0)
                return;
        if (run->arguments->given[OPTION_JSON])
                cli_mirror_print_json(run, row);
        else if (summary)
                print_summary(run, row);
        else
                print_mismatched_file(run, row);
        fflush(stdout);
        o->unrepaired |= summary && json_get_integer(row, "repaired") < json_get_integer(row, "mismatches");
        if (summary &&
            (o->unrepaired || json_get_integer(row, "missing") > 0 || !json_get_bool(row, "compared")))
                run->status = CLI_FAILED;
}

static bool verify_node(struct cli_mirror_context *run, int node, struct verify_result *o)
{
        json_t *request = json_pack("{s:s, s:b}", "operation", "verify", "repair",
                                    (int)run->arguments->given[OPTION_REPAIR]);

        o->node[0] = '\0';
        return cli_mirror_request(run, node, request, REPLY_ROW_TIMEOUT, on_verify_reply_row, o);
}

/* Verifies the checksums of the mirrored files on all nodes. The primary comes first, because the replicas
 * are repaired from its files. */
static void cli_mirror_verify(struct cli_mirror_context *run)
{
        struct verify_result o = {0};
        bool verified = verify_node(run, MIRROR_NODE_PRIMARY, &o);
        int primary = o.node[0] ? config_find_node(run->config, o.node) : MIRROR_NODE_PRIMARY;

        if (!verified && (primary >= 0 || run->status == CLI_NO_DAEMON))
                cli_mirror_report_error(run, primary);
        for (size_t i = 0; i < run->group->node_count && run->status != CLI_NO_DAEMON; i++)
                if (run->group->node[i] != primary && !verify_node(run, run->group->node[i], &o))
                        cli_mirror_report_error(run, run->group->node[i]);
        if (o.unrepaired && !run->arguments->given[OPTION_REPAIR] && !run->arguments->given[OPTION_JSON])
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
             run->group++, run->mirror = NULL) {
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
        if (a->given[OPTION_FORCE] && !a->given[OPTION_QUARANTINED])
                return command_usage_error(command, "--force requires --quarantined");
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
        struct config *c = cli_load_config_file(NULL);
        if (!c)
                return CLI_FAILED;
        status = a->count > 1 ? run_on_paths(subcommand, a, c) : run_on_all_mirrors(subcommand, a, c);
        config_free(c);
        return status;
}
