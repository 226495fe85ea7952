/* Compares the paths of the setting `same` with those on another node. Digests of whole paths are sent, and
 * short ones of their files while the paths differ. */
#include "monitor/inspect/inspect.h"

#include "base/cleanup.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <stdlib.h>
#include <string.h>

#define FILE_DIGEST_LENGTH 8
#define NAMED_FILES_MAX    2000

static const json_t *find_published_digests(const struct inspection *in, const char *node, const char *part)
{
        return json_object_get(json_object_get(json_object_get(in->peers, node), "description"), part);
}

/* Returns the node that the others compare themselves with: the owner, or else the first online node. */
static const char *find_reference_node(const struct inspection *in, const json_t *group)
{
        const json_t *nodes = json_object_get(group, "nodes");
        const char *name = json_get_string(group, "owner");

        for (size_t i = 0; !name[0] && i < json_array_size(nodes); i++) {
                const char *node = json_string_value(json_array_get(nodes, i));
                if (strcmp(node, in->self) == 0 || find_published_digests(in, node, "same"))
                        name = node;
        }
        return name;
}

/* files.c compares the backups that a program includes, and `haven copy` lists all. */
static bool is_backup(const char *path, const struct stat *st, const void *root)
{
        return S_ISREG(st->st_mode) && inspect_is_backup(path) && strcmp(path, root) != 0;
}

/* The content is embedded because the digest of the tree must equal that of release 0.6.0. */
json_t *inspect_read_same_path(const char *root, bool names_only, char why[static FILE_TREE_ERROR_SIZE])
{
        const struct file_tree_options options = {.hides_names = true,
                                                  .names_only = names_only,
                                                  .embeds_content = true,
                                                  .skips = is_backup,
                                                  .user = root};

        return file_tree_read(root, &options, why);
}

static void check_cron(struct inspection *in, const char *unit)
{
        const char *state = unit_state(unit, "UnitFileState");

        if (strcmp(state, "enabled") == 0)
                state = unit_state(unit, "ActiveState");
        if (text_has_word("disabled masked inactive failed", state))
                inspect_report(in, "cron-not-running", nullptr, PATH_FORMAT("unit %s", unit),
                               "'same' lists cron jobs, but %s is %s on %s", unit, state, in->self);
}

/* Adds the digest of `value` to the member `part` of the description. Returns whether the node's is another. */
static bool publish_and_compare(struct inspection *in, const char *node, const char *part, const char *path,
                                const json_t *value)
{
        const json_t *other = find_published_digests(in, node, part);
        auto_free char *text = json_dumps(value, JSON_COMPACT);
        char digest[DIGEST_TEXT_SIZE];

        if (!text)
                abort();
        if (!json_object_get(in->description, part))
                json_object_set_new(in->description, part,
                                    json_pack("{s:s}", "key", inspect_digest(in, "", 0, digest)));
        json_object_set_new(json_object_get(in->description, part), path,
                            json_string(inspect_digest(in, text, strlen(text), digest)));
        return inspect_has_same_secret(in, other) && json_object_get(other, path) &&
               !json_has_string(other, path, digest);
}

static bool differs_from_any_node(const struct inspection *in, const char *path)
{
        const char *node;
        json_t *unused;

        json_object_foreach (in->peers, node, unused) {
                const json_t *other = json_object_get(find_published_digests(in, node, "same"), path);
                if (other &&
                    !json_equal(other, json_object_get(json_object_get(in->description, "same"), path)))
                        return true;
        }
        return false;
}

/* Publishes the digests of the tree's entries. Returns the first entry that differs on the node, or else `path`. */
static const char *find_differing_file(struct inspection *in, const char *node, const char *path,
                                       json_t *tree)
{
        const char *other = json_get_string(find_published_digests(in, node, "same_files"), path), *file,
                   *found = path;
        char digests[NAMED_FILES_MAX * FILE_DIGEST_LENGTH + DIGEST_TEXT_SIZE] = "", *end = digests;
        json_t *entry;

        if (json_object_size(tree) > NAMED_FILES_MAX || !differs_from_any_node(in, path))
                return path;
        json_object_foreach (tree, file, entry) {
                json_auto_t *named = json_pack("[s, O]", file, entry);
                auto_free char *text = json_dumps(named, JSON_COMPACT);
                if (!text)
                        abort();
                inspect_digest(in, text, strlen(text), end);
                end[FILE_DIGEST_LENGTH] = '\0';
                if (found == path && other[0] && !strstr(other, end))
                        found = file;
                end += FILE_DIGEST_LENGTH;
        }
        json_object_set_new(inspect_ensure_object(in->description, "same_files"), path, json_string(digests));
        return found;
}

static bool is_equal_on_all_nodes(const struct inspection *in, const json_t *group, const char *path)
{
        const json_t *nodes = json_object_get(group, "nodes");
        const char *own = json_get_string(json_object_get(in->description, "same"), path);

        for (size_t i = 0; i < json_array_size(nodes); i++) {
                const char *node = json_string_value(json_array_get(nodes, i));
                if (strcmp(node, in->self) != 0 &&
                    !json_has_string(find_published_digests(in, node, "same"), path, own))
                        return false;
        }
        return true;
}

static void inspect_path(struct inspection *in, const json_t *group, const char *path)
{
        char why[FILE_TREE_ERROR_SIZE], name[PATH_MAX];
        const char *node = find_reference_node(in, group), *object = PATH_FORMAT("path %s", path);
        const struct program of_group = {.group = group};
        json_auto_t *tree = inspect_read_same_path(path, false, why);

        if ((text_starts_with(path, "/etc/cron") || path_is_within(path, "/var/spool/cron")) &&
            !json_get_bool(in->request, "runs_cron"))
                check_cron(in,
                           unit_state("cron.service", "UnitFileState")[0] ? "cron.service" : "crond.service");
        if (!tree) {
                inspect_report(in, "same-path-differs", &of_group, object, "cannot compare %s", why);
                return;
        }
        /* Labels depend on each node's policy, and on the user who has created the file. Capabilities have their
         * own digest, because that of the tree must equal an earlier release's. */
        json_decref(file_tree_take_member(tree, "labels"));
        json_auto_t *capabilities = file_tree_take_member(tree, "capability");
        bool files_differ = publish_and_compare(in, node, "same", path, tree);
        const char *file = find_differing_file(in, node, path, tree);
        if (publish_and_compare(in, node, "capabilities", path, capabilities) || files_differ)
                inspect_report(in, "same-path-differs", &of_group, object, "%s differs between %s and %s%s",
                               strcmp(file, path) == 0 ? path : file_tree_public_name(file, name), in->self,
                               node, files_differ ? "" : " in its file capabilities");
        else if (json_object_size(tree) == 0 && strcmp(node, in->self) == 0 &&
                 inspect_list_contains(json_object_get(group, "listed_same"), path) &&
                 is_equal_on_all_nodes(in, group, path))
                inspect_report(in, "same-path-missing", &of_group, object,
                               "'same' lists %s, which exists on no node of the group", path);
}

void inspect_same_paths(struct inspection *in)
{
        const json_t *groups = json_object_get(in->request, "same");

        for (size_t g = 0; g < json_array_size(groups); g++) {
                const json_t *group = json_array_get(groups, g), *paths = json_object_get(group, "same");
                for (size_t i = 0; i < json_array_size(paths); i++)
                        inspect_path(in, group, json_string_value(json_array_get(paths, i)));
        }
}

bool inspect_is_same_path(const json_t *group, const char *path)
{
        const json_t *paths = json_object_get(group, "same");

        for (size_t i = 0; i < json_array_size(paths); i++)
                if (path_is_within(path, json_string_value(json_array_get(paths, i))))
                        return true;
        return false;
}
