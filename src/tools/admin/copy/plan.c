/* The decisions of `haven copy` about one path and one node (plan.h). */
#include "tools/admin/copy/plan.h"

#include "base/json.h"
#include "base/path.h"
#include "tools/admin/file_access.h"

#include <stdlib.h>
#include <string.h>

/* Returns the entry of the directory that contains `path`, or NULL if that is outside the tree. */
static const json_t *find_parent(const json_t *tree, const char *path)
{
        return json_object_get(tree, PATH_FORMAT("%.*s", (int)(strrchr(path, '/') - path), path));
}

json_t *copy_plan_tree(const struct copy_side *from, const struct copy_side *to, bool only_missing)
{
        json_t *tree = only_missing ? json_copy(to->tree) : json_object(), *entry;
        const char *name;

        json_object_foreach (from->tree, name, entry) {
                const json_t *present = json_object_get(to->tree, name);
                if (json_object_get(tree, name) ||
                    (find_parent(from->tree, name) &&
                     !json_has_string(find_parent(tree, name), "type", "directory")))
                        continue;
                json_t *fresh = json_copy(entry);
                if (!json_object_get(fresh, "labels")) /* Only the other node may use labels. */
                        json_object_set(fresh, "labels", json_object_get(present, "labels"));
                /* A tree without this entry would delete the file. */
                if (json_object_set_new(tree, name, fresh) != 0)
                        abort();
        }
        return tree;
}

static void keep_with_directories(const json_t *from, const char *name, json_t *tree)
{
        const char *parent = PATH_FORMAT("%.*s", (int)(strrchr(name, '/') - name), name);

        if (json_object_get(from, parent) &&
            !json_has_string(json_object_get(tree, parent), "type", "directory"))
                keep_with_directories(from, parent, tree);
        if (json_object_set(tree, name, json_object_get(from, name)) != 0)
                abort();
}

const char *copy_plan_keep_foreign(const struct copy_side *to, const json_t *deleted, json_t *tree)
{
        const char *name, *kept = nullptr;
        json_t *entry;

        json_object_foreach (to->tree, name, entry) {
                if (json_object_get(tree, name) || json_object_get(deleted, name))
                        continue;
                keep_with_directories(to->tree, name, tree);
                if (!kept || !json_has_string(entry, "type", "directory"))
                        kept = name;
        }
        return kept;
}

/* Returns whether the entry has one of the permissions `read`, and each directory of the tree above it one of
 * `search`. */
static bool is_readable(const json_t *tree, const char *path, mode_t read, mode_t search)
{
        for (const char *slash = path; (slash = strchr(slash + 1, '/'));) {
                const json_t *directory =
                        json_object_get(tree, PATH_FORMAT("%.*s", (int)(slash - path), path));
                if (directory && !(json_get_integer(directory, "mode") & search))
                        return false;
        }
        return json_get_integer(json_object_get(tree, path), "mode") & read;
}

bool copy_is_public(const struct copy_side *side, const char *path)
{
        const char *directory;
        json_t *access;

        json_object_foreach (side->parents, directory, access) {
                if (!(json_get_integer(access, "mode") & S_IXOTH))
                        return false;
        }
        /* An access control list can keep out single users. */
        for (const char *end = path; *end;) {
                end = strchrnul(end + 1, '/');
                if (json_object_get(json_object_get(side->tree, PATH_FORMAT("%.*s", (int)(end - path), path)),
                                    "acl"))
                        return false;
        }
        return is_readable(side->tree, path, S_IROTH, S_IXOTH);
}

/* Returns a directory above the path that keeps out a user whom the directories of `to` might admit, or NULL. */
static const char *find_lost_protection(const struct copy_side *from, const struct copy_side *to)
{
        const char *directory, *other;
        json_t *original, *copy;

        json_object_foreach (from->parents, directory, original) {
                bool is_lost = !(json_get_integer(original, "mode") & S_IXOTH);
                json_object_foreach (to->parents, other, copy) {
                        is_lost &= file_access_is_wider(copy, original);
                }
                if (is_lost)
                        return directory;
        }
        return nullptr;
}

bool copy_plan_check(const struct copy_side *from, const struct copy_side *to, json_t *tree,
                     char why[static ADMIN_ERROR_SIZE])
{
        const char *directory = find_lost_protection(from, to), *name;
        const json_t *access = directory ? json_object_get(from->parents, directory) : nullptr;
        json_t *entry;

        json_object_foreach (tree, name, entry) {
                bool is_changed = !json_equal(entry, json_object_get(to->tree, name));
                if (!directory || !is_changed || !json_has_string(entry, "type", "file") ||
                    !is_readable(tree, name, S_IRGRP | S_IROTH, S_IXGRP | S_IXOTH))
                        continue;
                return admin_fail(
                        why,
                        "node %s: %s would not protect the copied files; run 'install -d -m %o -o %s -g %s %s' there",
                        to->node, directory, (unsigned)json_get_integer(access, "mode"),
                        json_get_string(access, "user")[0] ? json_get_string(access, "user") : "root",
                        json_get_string(access, "group")[0] ? json_get_string(access, "group") : "root",
                        directory);
        }
        return true;
}

const char *copy_find_missing(json_t *tree, const json_t *other)
{
        const char *name, *directory = nullptr;
        json_t *entry;

        json_object_foreach (tree, name, entry) {
                if (json_object_get(other, name))
                        continue;
                if (!json_has_string(entry, "type", "directory"))
                        return name;
                directory = name;
        }
        return directory;
}

const char *copy_find_type_conflict(json_t *tree, const json_t *other)
{
        const char *name;
        json_t *entry;

        json_object_foreach (tree, name, entry) {
                const json_t *present = json_object_get(other, name);
                if (present && json_has_string(entry, "type", "directory") !=
                                       json_has_string(present, "type", "directory"))
                        return name;
        }
        return nullptr;
}
