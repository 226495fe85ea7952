/* Handles `haven mirror restore` on the primary. The primary asks every node which deleted files it keeps,
 * chooses one version of each path, and fetches the paths that are missing from its tree.
 *
 * The reply has a row for each such path, with "path", "node", "state" (restored, exists or failed) and, if
 * the administrator has to act, "reason". */
#include "resource/mirror/trash/requests.h"

#include "base/json.h"
#include "base/log.h"
#include "base/text.h"
#include "resource/mirror/trash/restore_entry.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* maximum total bytes of the trash paths in one `fetch-deleted` request; JSON encoding may make them four
 * times as long */
#define BATCH_BYTES       8000
#define JSON_BYTES_PER_ID 8

/* A file or directory in one node's trash that might be restored. */
struct restore_candidate {
        char *id;
        const char *path; /* points into `id` */
        size_t node;      /* index into the request's array "nodes" of the node that has the file */
        bool directory;
        bool optional; /* a directory that was not deleted; it is needed only for entries below it */
        int64_t deleted_ns, mtime, inode;
        /* an earlier candidate that is a hard link to the same file, or NULL */
        const struct restore_candidate *link;
        bool restored, failed;
        struct restored_file file;
};

struct restore_job {
        struct mirror_request *request;
        const json_t *nodes;
        struct mirror_tree tree;
        struct restore_candidate *candidate;
        size_t count, capacity, restored;
};

static const char *get_node_field(const struct restore_job *s, size_t node, const char *key)
{
        return json_get_string(json_array_get(s->nodes, node), key);
}

static bool add_candidate(struct restore_job *s, size_t node, const json_t *row)
{
        const char *type = json_string_value(json_object_get(row, "type"));
        char id[ITEM_PATH_SIZE], dir[ITEM_PATH_SIZE];

        if (!request_get_file_name(row, "id", id, sizeof(id)) || !type || !strchr(id, '/'))
                return false;
        size_t offset = strcspn(id, "/") + 1;
        const char *name = item_path_split(id + offset, dir);
        if (!item_path_is_valid(dir, name) || tree_is_reserved_path(dir, name))
                return false;
        if (s->count == s->capacity) {
                struct restore_candidate *larger =
                        reallocarray(s->candidate, 2 * s->capacity + 64, sizeof(*larger));

                if (!larger)
                        return false;
                s->candidate = larger;
                s->capacity = 2 * s->capacity + 64;
        }
        char *copy = strdup(id);
        if (copy)
                s->candidate[s->count++] = (struct restore_candidate){
                        .id = copy,
                        .path = copy + offset,
                        .node = node,
                        .directory = strcmp(type, "directory") == 0,
                        .optional = json_is_true(json_object_get(row, "parent")),
                        .deleted_ns = json_integer_value(json_object_get(row, "deleted_ns")),
                        .mtime = json_integer_value(json_object_get(row, "mtime")),
                        .inode = json_integer_value(json_object_get(row, "inode"))};
        return copy != NULL;
}

/* Asks one node for the deleted entries that it keeps, and adds them to `s->candidate`. If the node does not
 * answer, the other nodes' files are still restored, but the operation reports a failure. */
static void fetch_node_candidates(struct restore_job *s, size_t node)
{
        struct mirror_request *r = s->request;
        json_t *arguments = json_pack("{s:s, s:b, s:b, s:O*}", "operation", "deleted", "restore", true,
                                      "parents", true, "since_ms", json_object_get(r->arguments, "since_ms"));
        char why[MIRROR_REQUEST_ERROR_SIZE];
        struct channel *call = request_send_to_node(r->mirror, get_node_field(s, node, "address"),
                                                    request_set_file_name(arguments, "path", r->path), why);
        bool complete = true;

        for (json_t *row; call && (row = request_next_remote_row(call, r, why)); json_decref(row))
                complete &= add_candidate(s, node, row);
        if (why[0] || !complete)
                request_fail(
                        r, "deleted files that are kept only on node %s were not restored: %s",
                        get_node_field(s, node, "name"),
                        why[0] ? why
                               : "that node's list of deleted files is invalid, or too large for the available memory");
        channel_close(call);
        json_decref(arguments);
}

/* Sorts by path, then by node, with each node's latest deletion first. A directory sorts before its
 * entries. */
static int compare_candidates(const void *a, const void *b)
{
        const struct restore_candidate *x = a, *y = b;
        int order = strcmp(x->path, y->path);

        if (order || x->node != y->node)
                return order ? order : x->node < y->node ? -1 : 1;
        return x->deleted_ns != y->deleted_ns ? (x->deleted_ns < y->deleted_ns ? 1 : -1)
                                              : strcmp(y->id, x->id);
}

/* Chooses which version of each path to restore. Of one node's versions, the one that was deleted last wins.
 * Between nodes, the newest mtime wins. The deletion time would mislead there, because a node that was
 * offline deletes its outdated version later than the others. */
static void choose_versions(struct restore_job *s)
{
        size_t kept = 0, node = 0;

        if (s->count > 0)
                qsort(s->candidate, s->count, sizeof(*s->candidate), compare_candidates);
        for (size_t i = 0; i < s->count; i++) {
                struct restore_candidate c = s->candidate[i], *best = kept ? &s->candidate[kept - 1] : NULL;
                bool is_first = !best || strcmp(best->path, c.path) != 0;

                if (!is_first)
                        c.optional = best->optional = c.optional && best->optional;
                if (is_first) {
                        s->candidate[kept++] = c;
                } else if (c.node != node && c.mtime > best->mtime) {
                        free(best->id);
                        *best = c;
                } else {
                        free(c.id);
                }
                node = c.node;
        }
        s->count = kept;
}

static int compare_path(const void *path, const void *candidate)
{
        return strcmp(path, ((const struct restore_candidate *)candidate)->path);
}

static struct restore_candidate *find_candidate(const struct restore_job *s, const char *path)
{
        return bsearch(path, s->candidate, s->count, sizeof(*s->candidate), compare_path);
}

/* Drops the candidates that are mere parent directories (`optional`) and have nothing to restore below them.
 * The sorted array is traversed backward, so that a directory's entries are seen before the directory. */
static void drop_unneeded_parents(struct restore_job *s)
{
        char path[ITEM_PATH_SIZE];
        size_t kept = 0;

        for (size_t i = s->count; i-- > 0;) {
                struct restore_candidate *above = NULL;

                if (s->candidate[i].optional)
                        continue;
                text_copy(path, sizeof(path), s->candidate[i].path);
                for (char *slash; !above && (slash = strrchr(path, '/'));) {
                        *slash = '\0';
                        above = find_candidate(s, path);
                }
                if (above)
                        above->optional = false;
        }
        for (size_t i = 0; i < s->count; i++)
                if (s->candidate[i].optional)
                        free(s->candidate[i].id);
                else
                        s->candidate[kept++] = s->candidate[i];
        s->count = kept;
}

static void find_hard_links(struct restore_job *s)
{
        json_t *first = json_object();
        char key[48];

        for (size_t i = 0; i < s->count; i++) {
                struct restore_candidate *c = &s->candidate[i];

                if (!c->inode)
                        continue;
                text_format(key, sizeof(key), "%zu %lld %lld", c->node, (long long)c->inode,
                            (long long)c->mtime);
                const json_t *index = json_object_get(first, key);
                if (index)
                        c->link = &s->candidate[json_integer_value(index)];
                else
                        json_object_set_new(first, key, json_integer((json_int_t)i));
        }
        json_decref(first);
}

static void send_result_row(struct restore_job *s, size_t node, const char *path, const char *state,
                            const char *reason)
{
        json_t *row = json_pack("{s:s, s:s}", "node", get_node_field(s, node, "name"), "state", state);

        if (reason)
                request_set_file_name(row, "reason", reason);
        request_send_reply_row(s->request, request_set_file_name(row, "path", path));
}

static const char *describe_error(int error)
{
        switch (error) {
        case -ENOTUNIQ:
                return "the file's owner is ambiguous, because its user or group ID stood for two different owners on the node that keeps the file; copy the file manually (see haven-mirror(5), COMMANDS)";
        case -EAGAIN:
                return "the name service did not answer a lookup of the file's user or group; run the command again";
        case -ENOTCONN:
                return "the connection to the node that keeps the deleted file has failed; run the command again";
        case -ENOENT:
                return "the parent directory could not be restored, or the saved copy of the file has just been removed";
        default: return strerror(-error);
        }
}

static void report_result(struct restore_job *s, struct restore_candidate *c, int error, const char *why)
{
        if (error == -EEXIST && c->directory)
                return;
        c->restored = !error;
        c->failed = error && error != -EEXIST;
        s->restored += !error;
        send_result_row(s, c->node, c->path,
                        c->restored ? "restored"
                        : c->failed ? "failed"
                                    : "exists",
                        !c->failed ? NULL
                        : why[0]   ? why
                                   : describe_error(error));
}

/* Creates the missing parent directories of `c` whose owner and mode no node has recorded. A directory whose
 * restore has just failed is left missing, so that a later restore can still create it with its recorded
 * attributes. */
static void create_unrecorded_parent_dirs(struct restore_job *s, const struct restore_candidate *c)
{
        char path[ITEM_PATH_SIZE];

        (void)item_path_split(c->path, path);
        if (!path[0] || restore_path_exists(&s->tree, path))
                return;
        for (const char *slash = c->path; (slash = strchr(slash + 1, '/'));) {
                text_format(path, sizeof(path), "%.*s", (int)(slash - c->path), c->path);
                const struct restore_candidate *known = find_candidate(s, path);
                if (known && known->failed)
                        return;
                if (restore_create_root_only_dir(s->request->mirror, &s->tree, path) == 0)
                        send_result_row(
                                s, c->node, path, "restored",
                                "only root can enter this directory, because its owner and mode are unknown; set them with chown and chmod");
        }
}

static bool may_continue_restore(struct restore_job *s)
{
        struct request_node_state now;

        request_get_node_state(&now);
        if (now.role != MIRROR_GOAL_PRIMARY || now.desired.goal != MIRROR_GOAL_PRIMARY ||
            !tree_is_available(&s->tree))
                return request_fail(s->request, "the primary has stopped; run the command again");
        return !request_is_cancelled(s->request);
}

/* Restores `s->candidate[first]` and some of the following entries of the same node with one request. Returns
 * the index after the last entry that was requested. */
static size_t fetch_and_restore_batch(struct restore_job *s, size_t first)
{
        struct restore_candidate *c = s->candidate;
        struct id_map owners = {.by_name = s->request->settings->options.owners == MIRROR_OWNERS_NAME};
        json_t *entries = json_array();
        size_t end = first, bytes = 0;
        char why[MIRROR_REQUEST_ERROR_SIZE];

        do {
                json_array_append_new(entries, request_set_file_name(json_object(), "id", c[end].id));
                bytes += strlen(c[end++].id) + JSON_BYTES_PER_ID;
        } while (end < s->count && bytes + strlen(c[end].id) < BATCH_BYTES && c[end].node == c[first].node &&
                 !c[end].link && !restore_path_exists(&s->tree, c[end].path));
        json_t *arguments = json_pack("{s:s, s:o}", "operation", "fetch-deleted", "entries", entries);
        struct channel *call = request_send_to_node(
                s->request->mirror, get_node_field(s, c[first].node, "address"), arguments, why);
        int error = call ? 0 : -ENOTCONN;
        for (size_t i = first; i < end && may_continue_restore(s); i++) {
                char reason[RESTORE_ERROR_SIZE] = "";

                if (error != -ENOTCONN) {
                        create_unrecorded_parent_dirs(s, &c[i]);
                        error = restore_receive_entry(s->request->mirror, &s->tree, call, &owners, c[i].path,
                                                      &c[i].file, reason);
                }
                report_result(s, &c[i], error, reason);
        }
        channel_close(call);
        id_map_clear(&owners);
        json_decref(arguments);
        return end;
}

static void restore_all(struct restore_job *s)
{
        for (size_t i = 0; i < s->count && may_continue_restore(s);) {
                struct restore_candidate *c = &s->candidate[i];
                bool linked = c->link && c->link->restored;

                if (linked)
                        create_unrecorded_parent_dirs(s, c);
                if (restore_path_exists(&s->tree, c->path))
                        report_result(s, c, -EEXIST, "");
                else if (linked && restore_hard_link(s->request->mirror, &s->tree, c->link->path,
                                                     &c->link->file, c->path) == 0)
                        report_result(s, c, 0, "");
                else
                        i = fetch_and_restore_batch(s, i) - 1;
                i++;
        }
}

void trash_handle_restore_request(struct mirror_request *r)
{
        struct restore_job s = {.request = r, .nodes = json_object_get(r->arguments, "nodes")};
        bool any = false;

        if (r->node.role != MIRROR_GOAL_PRIMARY) {
                request_fail(r, "no node is the primary; see 'haven status'");
                return;
        }
        if (!request_open_tree(r, &s.tree))
                return;
        for (size_t node = 0; node < json_array_size(s.nodes); node++)
                fetch_node_candidates(&s, node);
        choose_versions(&s);
        drop_unneeded_parents(&s);
        find_hard_links(&s);
        for (size_t i = 0; i < s.count; i++)
                any |= request_path_is_below(s.candidate[i].path, r->path);
        if (any)
                restore_all(&s);
        if (s.restored > 0)
                log_info("%s: restored %zu deleted files and directories", r->settings->path, s.restored);
        for (size_t i = 0; i < s.count; i++)
                free(s.candidate[i].id);
        free(s.candidate);
        tree_close(&s.tree);
}
