/* Compares the paths of the setting `same` with those on another node. Only one digest of each path is sent. */
#include "monitor/inspect/inspect.h"

#include "base/cleanup.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "monitor/inspect/file_tree.h"

#include <string.h>

static const json_t *find_published_digests(const struct inspection *in, const char *node)
{
        return json_object_get(json_object_get(json_object_get(in->peers, node), "description"), "same");
}

/* Returns the node that the others compare themselves with: the owner, or else the first online node. */
static const char *find_reference_node(const struct inspection *in, const json_t *group)
{
        const json_t *nodes = json_object_get(group, "nodes");
        const char *name = json_get_string(group, "owner");

        for (size_t i = 0; !name[0] && i < json_array_size(nodes); i++) {
                const char *node = json_string_value(json_array_get(nodes, i));
                if (strcmp(node, in->self) == 0 || find_published_digests(in, node))
                        name = node;
        }
        return name;
}

/* files.c compares the backups that a program includes, and `haven copy` lists all. */
static json_t *remove_backups(json_t *tree, const char *root)
{
        const char *path;
        json_t *entry;
        void *next;

        json_object_foreach_safe(tree, next, path, entry)
        {
                if (json_has_string(entry, "type", "file") && inspect_is_backup(path) &&
                    strcmp(path, root) != 0)
                        json_object_del(tree, path);
        }
        return tree;
}

static void check_cron(struct inspection *in, const char *unit)
{
        const char *state = unit_state(unit, "UnitFileState");

        if (strcmp(state, "enabled") == 0)
                state = unit_state(unit, "ActiveState");
        if (text_has_word("disabled masked inactive failed", state))
                inspect_report(in, "cron-not-running", NULL, PATH_FORMAT("unit %s", unit),
                               "'same' lists cron jobs, but %s is %s on %s", unit, state, in->self);
}

static void inspect_path(struct inspection *in, const json_t *group, const char *path, json_t *own)
{
        char why[FILE_TREE_ERROR_SIZE], digest[DIGEST_TEXT_SIZE];
        const char *node = find_reference_node(in, group), *object = PATH_FORMAT("path %s", path);
        const json_t *other = find_published_digests(in, node);
        const struct program of_group = {.group = group};
        json_auto_t *tree = remove_backups(file_tree_read(path, why), path);
        auto_free char *text = tree ? json_dumps(tree, JSON_COMPACT) : NULL;

        if ((text_starts_with(path, "/etc/cron") || path_is_within(path, "/var/spool/cron")) &&
            !json_get_bool(in->request, "runs_cron"))
                check_cron(in,
                           unit_state("cron.service", "UnitFileState")[0] ? "cron.service" : "crond.service");
        if (!text) {
                inspect_report(in, "same-path-differs", &of_group, object, "cannot compare %s",
                               tree ? path : why);
                return;
        }
        json_object_set_new(own, path, json_string(inspect_digest(in, text, strlen(text), digest)));
        if (inspect_has_same_secret(in, other) && json_object_get(other, path) &&
            !json_has_string(other, path, digest))
                inspect_report(in, "same-path-differs", &of_group, object, "%s differs between %s and %s",
                               path, in->self, node);
}

void inspect_same_paths(struct inspection *in)
{
        const json_t *groups = json_object_get(in->request, "same");
        char key[DIGEST_TEXT_SIZE];
        json_auto_t *own = json_pack("{s:s}", "key", inspect_digest(in, "", 0, key));

        for (size_t g = 0; g < json_array_size(groups); g++) {
                const json_t *group = json_array_get(groups, g), *paths = json_object_get(group, "same");
                for (size_t i = 0; i < json_array_size(paths); i++)
                        inspect_path(in, group, json_string_value(json_array_get(paths, i)), own);
                json_object_set(in->description, "same", own);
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
