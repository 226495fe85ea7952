/* `haven copy`: shows how the paths of the setting `same` differ on the other nodes, and replaces them with this
 * node's. No node changes a file before all of them have prepared the change, and a later failure is undone on all. */
#include "api/view_json.h"
#include "base/cleanup.h"
#include "base/json.h"
#include "base/path.h"
#include "base/system/memory_file.h"
#include "base/text.h"
#include "config/same.h"
#include "tools/admin/copy/plan.h"
#include "tools/admin/copy/projects.h"
#include "tools/admin/copy/units.h"
#include "tools/admin/session.h"
#include "tools/transfer/send.h"

#include <sodium.h>
#include <string.h>
#include <unistd.h>

struct copy {
        struct admin_session *session;
        const json_t *args;
        json_t *trees;                 /* {PATH: this node's response to "read-path"} */
        json_t *implied;               /* {PATH: group} of the files of compose projects */
        json_t *images;                /* the images of those projects; see copy_read_projects() */
        json_t *transfers;             /* [{node, image}] */
        json_t *differences;           /* [{node, path, change}] */
        json_t *saved;                 /* {NODE: the directory with its replaced files} */
        json_t *outdated[NODES_MAX];   /* {PATH: new tree} of the listed paths that differ on the node */
        crypto_generichash_state seen; /* of all trees that were compared */
        bool prints, prints_contents, changes_units;
        char unfinished[ADMIN_ERROR_SIZE]; /* what is left to do after a successful copy */
};

static bool runs_on(const struct admin_session *s, const char *group, int node)
{
        return json_has_string(view_json_find(s->status, "groups", group), "node", s->node[node].name);
}

static bool keeps_same(const struct copy *c, const struct config_group *g, int node, const char *path)
{
        return config_group_keeps_same(g, node, path) ||
               (json_has_string(c->implied, path, g->name) && memchr(g->node, node, g->node_count));
}

/* Returns whether the path belongs to a group of this node and `node`. With `active`, the group must run there. */
static bool is_shared_with(const struct copy *c, int node, const char *path, bool active)
{
        const struct admin_session *s = c->session;

        for (const struct config_group *g = s->config->group; g < s->config->group + s->config->group_count;
             g++)
                if (keeps_same(c, g, s->self, path) && keeps_same(c, g, node, path) &&
                    (!active || runs_on(s, g->name, node)))
                        return true;
        return false;
}

/* A hook that names a path of `same` must not depend on Docker. */
static bool select_projects(struct copy *c, char why[static ADMIN_ERROR_SIZE])
{
        const json_t *wanted = json_object_get(c->args, "paths");
        bool needs_projects = json_array_size(wanted) == 0;

        for (size_t i = 0; i < json_array_size(wanted); i++)
                needs_projects |= !is_shared_with(c, c->session->self,
                                                  json_string_value(json_array_get(wanted, i)), false);
        if (needs_projects && !copy_read_projects(c->session, c->implied, c->images, why))
                return false;
        if (json_array_size(wanted) > 0)
                json_array_clear(c->images);
        else
                json_object_update(c->trees, c->implied);
        return true;
}

static bool select_paths(struct copy *c, char why[static ADMIN_ERROR_SIZE])
{
        const struct admin_session *s = c->session;
        const json_t *wanted = json_object_get(c->args, "paths");

        for (size_t i = 0; i < json_array_size(wanted); i++) {
                const char *path = json_string_value(json_array_get(wanted, i));
                if (!is_shared_with(c, s->self, path, false))
                        return admin_fail(
                                why,
                                "%s is not listed in the setting 'same' of a group of this node; name a listed path, or none",
                                path);
                json_object_set_new(c->trees, path, json_null());
        }
        for (size_t g = 0; json_array_size(wanted) == 0 && g < s->config->group_count; g++)
                for (char **path = s->config->group[g].same; path && *path; path++)
                        if (is_shared_with(c, s->self, *path, false))
                                json_object_set_new(c->trees, *path, json_null());
        return json_object_size(c->trees) + json_array_size(c->images) > 0 ||
               admin_fail(
                       why,
                       "no group of this node has the setting 'same'; add a line such as same = {/etc/nginx}");
}

/* Returns a memory file with the content of a file in the node's last tree, or -1. */
static int fetch_content(struct copy *c, int node, const char *path)
{
        char ignored[ADMIN_ERROR_SIZE];
        const json_t *response = admin_session_request(
                c->session, node, json_pack("{s:s, s:s}", "op", "read-file", "path", path), ignored);
        size_t size = 0;
        auto_free char *data =
                response ? file_tree_decode(json_object_get(response, "data"), &size) : nullptr;

        return data ? memory_file_create("content", data, size) : -1;
}

static void print_content_difference(struct copy *c, int node, const char *path)
{
        auto_close int old = fetch_content(c, node, path), fresh = fetch_content(c, c->session->self, path);

        if (old < 0 || fresh < 0)
                return;
        char *argv[] = {"/usr/bin/diff",
                        "-U1",
                        "--label=there",
                        "--label=here",
                        (char *)PATH_FORMAT("/proc/%d/fd/%d", getpid(), old),
                        (char *)PATH_FORMAT("/proc/%d/fd/%d", getpid(), fresh),
                        nullptr};
        bool equal;
        auto_free char *text = admin_run_program(argv, &equal);
        char *rest = text;

        for (int i = 0; rest; i++) {
                char *line = strsep(&rest, "\n");
                if (i >= 2 && line[0])
                        printf("      %s\n", text_sanitize(line));
        }
}

static const char *name_change(const json_t *own, const json_t *other)
{
        static const char *const members[][2] = {
                {"type", "type"},       {"digest", "content"}, {"data", "content"},
                {"user", "owner"},      {"group", "owner"},    {"acl", "acl"},
                {"default_acl", "acl"}, {"mode", "mode"},      {"capability", "capabilities"}};

        for (size_t i = 0; own && other && i < ARRAY_SIZE(members); i++)
                if ((json_object_get(own, members[i][0]) || json_object_get(other, members[i][0])) &&
                    !json_equal(json_object_get(own, members[i][0]), json_object_get(other, members[i][0])))
                        return members[i][1];
        return !own ? "remove" : !other ? "create" : "labels";
}

/* `own` is the entry that the node gets. */
static void add_difference(struct copy *c, int node, const struct copy_side *from, const struct copy_side *to,
                           const char *path, const json_t *own)
{
        const json_t *other = json_object_get(to->tree, path);
        const char *change = name_change(own, other);

        json_array_append_new(c->differences,
                              json_pack("{s:s, s:s, s:s}", "node", to->node, "path", path, "change", change));
        c->changes_units |= copy_is_unit_path(path);
        if (c->prints)
                printf("%s: %s%s%s %s\n", to->node, own && other ? "change the " : "", change,
                       own && other ? " of" : "", path);
        if (c->prints_contents && strcmp(change, "content") == 0 && json_has_string(own, "type", "file") &&
            copy_is_public(from, path) && copy_is_public(to, path))
                print_content_difference(c, node, path);
}

/* Returns the node's response. */
static json_t *fetch_tree(struct copy *c, int node, const char *path, char why[static ADMIN_ERROR_SIZE])
{
        json_t *response = admin_session_request(
                c->session, node,
                json_pack("{s:s, s:s, s:b}", "op", "read-path", "path", path, "streams", true), why);

        if (response && !json_get_bool(response, "streams")) {
                admin_fail(
                        why,
                        "node %s: its release of haven is older, and copies files in another way; nothing was changed; upgrade all nodes first",
                        c->session->node[node].name);
                return nullptr;
        }
        json_t *tree = json_object_get(response, "tree");
        auto_free char *text = file_tree_is_valid(tree, path) ? json_dumps(tree, JSON_COMPACT) : nullptr;

        if (text)
                crypto_generichash_update(&c->seen, (const uint8_t *)text, strlen(text));
        else if (response)
                admin_fail(why, "node %s: the files received for %s are malformed",
                           c->session->node[node].name, path);
        return text ? json_incref(response) : nullptr;
}

static struct copy_side get_side(const struct copy *c, int node, const json_t *response)
{
        return (struct copy_side){.node = c->session->node[node].name,
                                  .tree = json_object_get(response, "tree"),
                                  .parents = json_object_get(response, "parents")};
}

/* A hook or a new node must not replace the files that are in use with older ones. If both nodes use the path, each
 * may replace the other's files. The refusal must not suggest a copy that removes a file from this node. */
static bool check_replaceable(const struct copy *c, int node, const char *path, const json_t *other,
                              char why[static ADMIN_ERROR_SIZE])
{
        const struct admin_session *s = c->session;
        const char *name = s->node[node].name,
                   *missing =
                           copy_find_missing(json_object_get(json_object_get(c->trees, path), "tree"), other);

        if (json_get_bool(c->args, "force") || json_get_bool(c->args, "if_missing") ||
            !is_shared_with(c, node, path, true) || is_shared_with(c, s->self, path, true))
                return true;
        if (missing)
                return admin_fail(
                        why,
                        "%s runs the group, but lacks %s; run 'haven copy --if-missing %s' here to add what it lacks, or add --force to replace its files",
                        name, missing, path);
        return admin_fail(
                why,
                "%s uses %s, because the group runs there; run 'haven copy %s' on %s, or add --force to replace its files",
                name, path, path, name);
}

/* Nobody reviews what a hook removes, so a hook passes on only the deletions that were made on this node. */
static void keep_foreign_files(struct copy *c, const struct copy_side *to, const char *path, json_t *tree)
{
        if (!json_get_bool(c->args, "yes") || json_get_bool(c->args, "force"))
                return;
        const char *kept =
                copy_plan_keep_foreign(to, json_object_get(json_object_get(c->trees, path), "deleted"), tree);
        if (kept)
                admin_fail(
                        c->unfinished,
                        "%s\n%s may have the only copy of %s, and keeps it; run 'haven copy --if-missing %s' there, or add --force to remove it",
                        c->unfinished, to->node, kept, path);
}

static bool compare_with_node(struct copy *c, int node, const char *path, char why[static ADMIN_ERROR_SIZE])
{
        json_auto_t *response = fetch_tree(c, node, path, why);
        const struct copy_side from = get_side(c, c->session->self, json_object_get(c->trees, path)),
                               to = get_side(c, node, response);
        const char *name;
        json_t *entry;

        if (!to.tree)
                return false;
        json_auto_t *tree = copy_plan_tree(&from, &to, json_get_bool(c->args, "if_missing"));
        keep_foreign_files(c, &to, path, tree);
        json_object_foreach (tree, name, entry) {
                if (!json_equal(entry, json_object_get(to.tree, name)))
                        add_difference(c, node, &from, &to, name, entry);
        }
        json_object_foreach (to.tree, name, entry) {
                if (!json_object_get(tree, name))
                        add_difference(c, node, &from, &to, name, nullptr);
        }
        const char *conflict = copy_find_type_conflict(from.tree, tree);
        if (conflict)
                admin_fail(
                        c->unfinished,
                        "%s\n%s is a directory on only one of %s and %s; rename the wrong one, and repeat the command",
                        c->unfinished, conflict, from.node, to.node);
        if (json_equal(tree, to.tree))
                return true;
        if (c->prints_contents && copy_find_missing(to.tree, tree))
                printf("%s may have the only copy of the files to remove; to keep them, first run 'haven copy --if-missing %s' on %s\n",
                       to.node, path, to.node);
        json_object_set(c->outdated[node], path, tree);
        return json_get_bool(c->args, "dry_run") ||
               (check_replaceable(c, node, path, to.tree, why) && copy_plan_check(&from, &to, tree, why));
}

static bool compare_all(struct copy *c, char why[static ADMIN_ERROR_SIZE])
{
        struct admin_session *s = c->session;
        const char *path;
        json_t *unused;

        json_object_foreach (c->trees, path, unused) {
                if (json_object_set_new(c->trees, path, fetch_tree(c, s->self, path, why)) != 0)
                        return false;
                for (int i = 0; i < s->count; i++) {
                        if (i == s->self || !is_shared_with(c, i, path, false))
                                continue;
                        if (!s->node[i].online)
                                admin_fail(
                                        c->unfinished,
                                        "%s\nnode %s is offline, so its %s is unknown; repeat the command when the node is back",
                                        c->unfinished, s->node[i].name, path);
                        else if (!compare_with_node(c, i, path, why))
                                return false;
                }
        }
        return true;
}

static bool compare_image(struct copy *c, int node, json_t *image, char why[static ADMIN_ERROR_SIZE])
{
        struct admin_session *s = c->session;
        const char *name = json_get_string(image, "name"), *group = json_get_string(image, "group");
        const json_t *there = copy_compare_image(s, node, image, why);

        if (!there || json_get_bool(there, json_get_bool(c->args, "if_missing") ? "has_name" : "is_equal"))
                return there;
        crypto_generichash_update(&c->seen, (const uint8_t *)json_get_string(image, "id"),
                                  strlen(json_get_string(image, "id")));
        json_array_append_new(c->differences, json_pack("{s:s, s:s, s:s}", "node", s->node[node].name, "path",
                                                        name, "change", "image"));
        json_array_append_new(c->transfers, json_pack("{s:i, s:O}", "node", node, "image", image));
        if (c->prints)
                printf("%s: %s the image %s\n", s->node[node].name,
                       json_get_bool(there, "has_name") ? "replace" : "create", name);
        return !runs_on(s, group, node) || !json_get_bool(there, "has_name") ||
               json_get_bool(c->args, "force") || json_get_bool(c->args, "dry_run") ||
               admin_fail(
                       why,
                       "%s uses the image %s, because the group runs there; run 'haven copy' on %s, or add --force to replace it",
                       s->node[node].name, name, s->node[node].name);
}

static bool compare_images(struct copy *c, char why[static ADMIN_ERROR_SIZE])
{
        const struct admin_session *s = c->session;

        for (size_t i = 0; i < json_array_size(c->images); i++) {
                json_t *image = json_array_get(c->images, i);
                const struct config_group *g =
                        &s->config->group[config_find_group(s->config, json_get_string(image, "group"))];
                for (const uint8_t *node = g->node; node < g->node + g->node_count; node++)
                        if (!s->node[*node].online)
                                admin_fail(
                                        c->unfinished, "%s\nnode %s is offline, so its image %s is unknown",
                                        c->unfinished, s->node[*node].name, json_get_string(image, "name"));
                        else if (*node != s->self && !compare_image(c, *node, image, why))
                                return false;
        }
        return true;
}

/* An image that cannot be sent does not keep the others back. */
static void send_images(struct copy *c)
{
        char why[ADMIN_ERROR_SIZE];

        for (size_t i = 0; i < json_array_size(c->transfers); i++) {
                const json_t *transfer = json_array_get(c->transfers, i),
                             *image = json_object_get(transfer, "image");
                int node = (int)json_get_integer(transfer, "node");
                fflush(stdout);
                if (!copy_send_image(c->session, node, image, why))
                        admin_fail(c->unfinished, "%s\n%s", c->unfinished, why);
                else if (!json_get_bool(c->args, "json"))
                        printf("%s: copied the image %s\n", c->session->node[node].name,
                               json_get_string(image, "name"));
        }
}

static json_t *send_operation(struct copy *c, int node, const char *operation,
                              char why[static ADMIN_ERROR_SIZE])
{
        return admin_session_request(c->session, node, json_pack("{s:s}", "op", operation), why);
}

struct destination {
        struct admin_session *session;
        int node;
        char *why;
};

static bool send_piece(const void *bytes, size_t n, void *user)
{
        const struct destination *to = user;

        return admin_session_request(
                to->session, to->node,
                json_pack("{s:s, s:o}", "op", "stage-data", "data", file_tree_encode(bytes, n)), to->why);
}

/* Returns the response to "save-paths". */
static json_t *stage_on_node(struct copy *c, int node, char why[static ADMIN_ERROR_SIZE])
{
        struct destination to = {.session = c->session, .node = node, .why = why};
        const char *path;
        json_t *tree;

        json_object_foreach (c->outdated[node], path, tree) {
                const json_t *own = json_object_get(c->trees, path);
                json_t *request =
                        json_pack("{s:s, s:s, s:O}", "op", "stage-path", "path", path, "tree", tree);
                if (json_object_get(c->implied, path))
                        json_object_set(request, "parents", json_object_get(own, "parents"));
                json_auto_t *response = json_incref(admin_session_request(c->session, node, request, why));
                if (!response ||
                    !file_transfer_send(json_object_get(own, "tree"), json_object_get(response, "wanted"),
                                        send_piece, &to, why))
                        return nullptr;
        }
        return send_operation(c, node, "save-paths", why);
}

/* Undoes the copy on the first `count` nodes, of which `committed` have been asked to commit. Adds the outcome to
 * `why`, and returns false. */
static bool undo_on_nodes(struct copy *c, const int *nodes, int count, int committed,
                          char why[static ADMIN_ERROR_SIZE])
{
        char failure[ADMIN_ERROR_SIZE];
        bool is_undone = true;

        for (int i = 0; i < count; i++) {
                int node = nodes[i];
                bool good = send_operation(c, node, "undo-paths", failure) || i >= committed;
                const char *saved = json_get_string(c->saved, c->session->node[node].name);
                if (!good)
                        is_undone = admin_fail(why, "%s\n%s%s%s", why, failure,
                                               saved[0] ? "; the replaced files are in " : "", saved);
        }
        return admin_fail(why, "%s\n%s", why,
                          is_undone ? "nothing was changed"
                                    : "the copy is incomplete; remove the cause, and run 'haven copy' again");
}

static bool replace_on_nodes(struct copy *c, char why[static ADMIN_ERROR_SIZE])
{
        struct admin_session *s = c->session;
        int nodes[NODES_MAX], count = 0;

        for (int i = 0; i < s->count; i++) {
                if (json_object_size(c->outdated[i]) == 0)
                        continue;
                nodes[count++] = i;
                if (json_object_set(c->saved, s->node[i].name,
                                    json_object_get(stage_on_node(c, i, why), "saved")) != 0)
                        return undo_on_nodes(c, nodes, count, 0, why);
        }
        for (int i = 0; i < count; i++)
                if (!send_operation(c, nodes[i], "commit-paths", why))
                        return undo_on_nodes(c, nodes, count, i + 1, why);
        for (int i = 0; i < count; i++) {
                const char *name = s->node[nodes[i]].name, *saved = json_get_string(c->saved, name);
                (void)send_operation(c, nodes[i], "keep-paths", why);
                if (!json_get_bool(c->args, "json"))
                        printf("%s: copied%s%s\n", name, saved[0] ? "; the replaced files are in " : "",
                               saved);
        }
        /* Otherwise this node might still run the former version of a unit. */
        if (c->changes_units && !copy_reload_units(why))
                admin_fail(c->unfinished, "%s\nnode %s: %s", c->unfinished, s->node[s->self].name, why);
        return true;
}

/* A node that cannot record its names merely passes on fewer deletions. */
static void record_on_nodes(struct copy *c)
{
        struct admin_session *s = c->session;
        bool is_partial = c->unfinished[0] || json_get_bool(c->args, "if_missing");
        char ignored[ADMIN_ERROR_SIZE];
        const char *path;
        json_t *unused;

        json_object_foreach (c->trees, path, unused) {
                for (int i = 0; i < s->count; i++)
                        if (s->node[i].online && is_shared_with(c, i, path, false))
                                (void)admin_session_request(s, i,
                                                            json_pack("{s:s, s:s, s:b}", "op", "record-path",
                                                                      "path", path, "partial", is_partial),
                                                            ignored);
        }
}

/* Compares the nodes in a new session. Writes a digest of everything that was compared. */
static bool begin_copy(struct copy *c, const char *run_dir, bool lock,
                       uint8_t digest[static crypto_generichash_BYTES], char why[static ADMIN_ERROR_SIZE])
{
        c->trees = json_object();
        c->implied = json_object();
        c->images = json_array();
        c->transfers = json_array();
        c->differences = json_array();
        c->saved = json_object();
        for (int i = 0; i < NODES_MAX; i++)
                c->outdated[i] = json_object();
        crypto_generichash_init(&c->seen, nullptr, 0, crypto_generichash_BYTES);
        c->session = admin_session_new(run_dir, why);
        return c->session && select_projects(c, why) && select_paths(c, why) &&
               admin_session_connect(c->session, true, why) &&
               (!lock || admin_session_lock(c->session, why)) && compare_all(c, why) &&
               compare_images(c, why) &&
               crypto_generichash_final(&c->seen, digest, crypto_generichash_BYTES) == 0;
}

static void end_copy(struct copy *c)
{
        admin_session_free(c->session);
        json_decref(c->trees);
        json_decref(c->implied);
        json_decref(c->images);
        json_decref(c->transfers);
        json_decref(c->differences);
        json_decref(c->saved);
        for (int i = 0; i < NODES_MAX; i++)
                json_decref(c->outdated[i]);
}

/* Shows the differences and asks. No node is locked meanwhile. */
static bool confirm_copy(const char *run_dir, const json_t *a,
                         uint8_t digest[static crypto_generichash_BYTES], char why[static ADMIN_ERROR_SIZE])
{
        struct copy c = {.args = a, .prints = true, .prints_contents = true};
        bool good = begin_copy(&c, run_dir, false, digest, why), differs = json_array_size(c.differences) > 0;
        char line[64];

        end_copy(&c);
        if (!good || !differs)
                return good;
        fflush(stdout);
        fputs("Make these changes? [y]es, [N]o: ", stderr);
        return (fgets(line, sizeof(line), stdin) && (line[strspn(line, " \t")] | 0x20) == 'y') ||
               admin_fail(why, "nothing was changed%s",
                          isatty(STDIN_FILENO) ? "" : "; add --yes to copy without a question");
}

/* Without a difference, a path that this node lacks exists nowhere. */
static void print_equality(const struct copy *c)
{
        const char *path;
        json_t *response;

        json_object_foreach (c->trees, path, response) {
                if (json_object_size(json_object_get(response, "tree")) == 0 &&
                    !json_object_get(c->implied, path))
                        printf("%s exists on no node; correct the setting 'same'\n", path);
        }
        puts("the paths are equal on all nodes");
}

bool admin_copy_main(const char *run_dir, const json_t *a, char why[static ADMIN_ERROR_SIZE])
{
        bool dry_run = json_get_bool(a, "dry_run"), json = json_get_bool(a, "json"),
             asks = !dry_run && !json_get_bool(a, "yes");
        struct copy c = {.args = a, .prints = !json && !asks, .prints_contents = !json && dry_run};
        uint8_t shown[crypto_generichash_BYTES], present[crypto_generichash_BYTES];

        if (asks && !confirm_copy(run_dir, a, shown, why))
                return false;
        bool good =
                begin_copy(&c, run_dir, !dry_run, present, why) &&
                (!asks || memcmp(shown, present, sizeof(shown)) == 0 ||
                 admin_fail(
                         why,
                         "the files have changed since they were compared; nothing was copied, so run 'haven copy' again"));
        bool differs = json_array_size(c.differences) > 0;
        if (good && differs && !dry_run)
                good = replace_on_nodes(&c, why);
        if (good && !dry_run) {
                record_on_nodes(&c);
                send_images(&c);
        }
        if (good && json) {
                json_auto_t *result = json_pack("{s:b, s:O, s:O}", "changed", differs && !dry_run,
                                                "differences", c.differences, "saved", c.saved);
                admin_print_json(result);
        } else if (good && !differs && !c.unfinished[0]) {
                if (json_get_bool(a, "if_missing"))
                        puts("no node lacks a file of this node");
                else
                        print_equality(&c);
        }
        end_copy(&c);
        return good && (!c.unfinished[0] || admin_fail(why, "%s", c.unfinished));
}
