/* The helper program haven-nft, which performs one nftables operation for a director and exits. It is a
 * separate process because a transaction, a listing or a scan of all connections can take arbitrarily
 * long.
 *
 * Usage: haven-nft TABLE apply|look|counts
 *
 *   apply    Changes the table atomically as standard input describes, and then prints the same as
 *            `look`. The first input line has "nothing", "whole" or "changes", and 1 or 0 for whether
 *            to masquerade. The desired table follows, and for "changes" the current one (protocol.h).
 *   look     Prints "digest HEX GENERATION" (digest.h), or "none" if the table does not exist.
 *   counts   Prints "NAME CONNECTIONS ACTIVE INACTIVE UNANSWERED" for each server (ruleset.h).
 *
 * On failure, the program prints one line to standard output and exits with status 1. */
#include "base/array.h"
#include "base/json.h"
#include "base/parse.h"
#include "director/nft/conntrack.h"
#include "director/nft/digest.h"
#include "director/nft/protocol.h"
#include "director/nft/ruleset.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <nftables/libnftables.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CONNTRACK_FLUSH_PREFIX "forget "
#define CONNTRACK_KEEP_PREFIX  "keep "

struct conntrack_flush_list {
        struct nft_server_connections *list;
        size_t count, capacity;
};

static int report_error(const char *what, const char *why)
{
        printf("%s: %.*s\n", what, (int)strcspn(why, "\n"), why);
        return EXIT_FAILURE;
}

static int compare_names(const void *a, const void *b)
{
        return strcmp(((const struct nft_server_connections *)a)->name,
                      ((const struct nft_server_connections *)b)->name);
}

/* Runs nftables commands. The location that precedes "Error: " in an error message is dropped, because it
 * refers to generated text that the operator never sees. */
static int run_nft_commands(struct nft_ctx *nft, const char *text, const char *what)
{
        if (nft_run_cmd_from_buffer(nft, text) == 0)
                return 0;
        const char *why = nft_ctx_get_error_buffer(nft), *error = strstr(why, "Error: ");

        return report_error(what, error ? error + strlen("Error: ") : why);
}

/* --- look --- */

static int print_table_digest(const char *table)
{
        uint32_t generation;
        uint64_t digest;
        int error = nft_compute_table_digest(table, &digest, &generation);

        if (error == -ENOENT)
                puts("none");
        else if (error)
                return report_error("cannot read the nftables table", strerror(-error));
        else
                printf("digest %016" PRIx64 " %" PRIu32 "\n", digest, generation);
        return EXIT_SUCCESS;
}

/* --- apply --- */

static int convert_stdin_tables_to_commands(const struct nft_ruleset_options *style, const char *how,
                                            FILE *to)
{
        struct lb_table wanted = {0}, actual = {0};
        bool changes = strcmp(how, "changes") == 0;
        int error = nft_protocol_read_table(stdin, &wanted);

        if (!error && changes)
                error = nft_protocol_read_table(stdin, &actual);
        if (!error && changes)
                nft_emit_changes(style, &wanted, &actual, to);
        else if (!error)
                nft_emit_replace_table(style, &wanted, to);
        lb_table_free(&wanted);
        lb_table_free(&actual);
        return error;
}

/* Reads standard input and returns the allocated nftables commands. Returns NULL if the input is invalid or
 * memory is exhausted. */
static char *build_commands_from_stdin(const char *table)
{
        struct nft_ruleset_options style = {.table = table};
        unsigned masquerade = 0;
        char how[16], *text = nullptr;
        size_t n = 0;
        FILE *to = open_memstream(&text, &n);
        int error = to && scanf("%15s %u\n", how, &masquerade) == 2 ? 0 : -EBADMSG;

        style.masquerade = masquerade != 0;
        if (!error && strcmp(how, "nothing") == 0)
                nft_emit_delete_table(&style, to);
        else if (!error)
                error = convert_stdin_tables_to_commands(&style, how, to);
        if (to && fclose(to) == EOF)
                error = -ENOMEM;
        if (!error)
                return text;
        free(text);
        return nullptr;
}

/* Removes the "forget NAME" and "keep NAME" lines from `text` and adds their names to `f`. Such a line is not an
 * nftables command; it says whether a real server's connections must be deleted. Returns false if out of memory. */
static bool extract_conntrack_flush_list(char *text, struct conntrack_flush_list *f)
{
        char *to = text;

        for (char *line = text; *line;) {
                size_t n = strcspn(line, "\n"), whole = n + (line[n] == '\n');
                const char *flushed = text_skip_prefix(line, CONNTRACK_FLUSH_PREFIX),
                           *name = flushed ? flushed : text_skip_prefix(line, CONNTRACK_KEEP_PREFIX);
                if (!name) {
                        memmove(to, line, whole);
                        to += whole;
                } else {
                        if (!ARRAY_RESERVE(f->list, f->capacity, f->count + 1))
                                return false;
                        struct nft_server_connections *c = &f->list[f->count++];
                        *c = (struct nft_server_connections){.flush = flushed != nullptr};
                        snprintf(c->name, sizeof(c->name), "%.*s", (int)(line + n - name), name);
                }
                line += whole;
        }
        *to = '\0';
        return true;
}

static int apply_table(struct nft_ctx *nft, const char *table)
{
        struct conntrack_flush_list f = {0};
        char *text = build_commands_from_stdin(table);
        int error =
                text && extract_conntrack_flush_list(text, &f)
                        ? 0
                        : report_error(
                                  "cannot process the nftables table",
                                  "the helper process haven-nft received invalid commands on its standard input; after an upgrade of haven, run 'haven restart'");

        if (!error)
                error = run_nft_commands(nft, text, "nftables");
        free(text);
        if (!error && f.count) {
                qsort(f.list, f.count, sizeof(*f.list), compare_names);
                /* Errors are ignored: without conntrack, there are no connections to delete. */
                (void)nft_conntrack_scan(f.list, f.count);
        }
        free(f.list);
        return error ? error : print_table_digest(table);
}

/* --- counts --- */

/* Extracts the table's counters from the JSON listing, and returns their number. Each counter is named after
 * a server, so the result is also the list of servers. */
static size_t parse_counters(const json_t *all, const char *table, struct nft_server_connections *list,
                             unsigned long *made)
{
        const json_t *object, *counter;
        size_t i, count = 0;

        json_array_foreach (all, i, object) {
                counter = json_object_get(object, "counter");
                const char *in = json_string_value(json_object_get(counter, "table")),
                           *name = json_string_value(json_object_get(counter, "name"));
                if (!in || !name || strcmp(in, table) != 0)
                        continue;
                list[count] = (struct nft_server_connections){0};
                snprintf(list[count].name, sizeof(list[count].name), "%s", name);
                made[count++] = (unsigned long)json_get_integer(counter, "packets");
        }
        return count;
}

static int print_server_counters(const json_t *all, const char *table)
{
        size_t capacity = json_array_size(all) + 1;
        struct nft_server_connections *list = calloc(capacity, sizeof(*list)),
                                      *sorted = calloc(capacity, sizeof(*sorted));
        unsigned long *made = calloc(capacity, sizeof(*made));
        int error = list && sorted && made
                            ? 0
                            : report_error("cannot process the nftables table", strerror(ENOMEM));

        if (!error) {
                size_t count = parse_counters(all, table, list, made);
                memcpy(sorted, list, count * sizeof(*list));
                qsort(sorted, count, sizeof(*sorted), compare_names);
                (void)nft_conntrack_scan(sorted, count);
                for (size_t i = 0; i < count; i++) {
                        const struct nft_server_connections *c =
                                bsearch(&list[i], sorted, count, sizeof(*sorted), compare_names);
                        printf("%s %lu %lu %lu %lu\n", c->name, made[i], c->active, c->inactive,
                               c->unanswered);
                }
        }
        free(list);
        free(sorted);
        free(made);
        return error;
}

static int list_counters(struct nft_ctx *nft, const char *table)
{
        json_t *all;

        nft_ctx_output_set_flags(nft, NFT_CTX_OUTPUT_JSON);
        int error = run_nft_commands(nft, "list counters", "cannot read the nftables counters");
        if (error)
                return error;
        all = json_loads(nft_ctx_get_output_buffer(nft), 0, nullptr);
        error = print_server_counters(json_object_get(all, "nftables"), table);
        json_decref(all);
        return error;
}

int main(int argc, char **argv)
{
        struct nft_ctx *nft = nft_ctx_new(NFT_CTX_DEFAULT);
        int status = EXIT_FAILURE;

        if (argc != 3 || !nft || nft_ctx_buffer_output(nft) != 0 || nft_ctx_buffer_error(nft) != 0)
                puts("usage: haven-nft TABLE apply|look|counts");
        else if (strcmp(argv[2], "apply") == 0)
                status = apply_table(nft, argv[1]);
        else if (strcmp(argv[2], "look") == 0)
                status = print_table_digest(argv[1]);
        else if (strcmp(argv[2], "counts") == 0)
                status = list_counters(nft, argv[1]);
        if (nft)
                nft_ctx_free(nft);
        return status;
}
