/* `haven mirror verify`: compares the files of every node with their checksums, and repairs them on
 * request. */
#include "tools/cli/mirror/mirror.h"

#include "base/json.h"
#include "base/text.h"

#include <string.h>

#define REPLY_ROW_TIMEOUT span_s(300)

struct verify_result {
        char node[64]; /* the node that answered the last request */
        bool unrepaired;
};

static void print_mismatched_file(const struct cli_mirror_context *run, const json_t *row)
{
        text_print_sanitized(stdout, json_get_string(row, "node"));
        fputs(": ", stdout);
        cli_mirror_print_path(run, row);
        putchar(' ');
        text_print_sanitized(stdout, json_get_string(row, "reason"));
        puts(json_get_bool(row, "repaired") ? "; repaired" : "");
}

static void print_summary(const struct cli_mirror_context *run, const json_t *row)
{
        long long files = json_get_integer(row, "files"), mismatches = json_get_integer(row, "mismatches");

        text_print_sanitized(stdout, json_get_string(row, "node"));
        printf(" (%s): %s: verified %lld file%s, %lld bytes; ",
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
void cli_mirror_verify(struct cli_mirror_context *run)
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
