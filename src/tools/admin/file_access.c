/* Describes and reproduces the access to a file (file_access.h). */
#include "tools/admin/file_access.h"

#include "base/directory.h"
#include "base/json.h"
#include "base/path.h"
#include "base/text.h"

#include <errno.h>
#include <grp.h>
#include <libgen.h>
#include <limits.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

json_t *file_access_describe(const struct stat *st)
{
        const struct passwd *user = getpwuid(st->st_uid);
        const struct group *group = getgrgid(st->st_gid);

        return json_pack("{s:i, s:s, s:s}", "mode", (int)(st->st_mode & (S_ISVTX | 0777)), "user",
                         user ? user->pw_name : "", "group", group ? group->gr_name : "");
}

int file_access_apply(const char *path, const json_t *access, mode_t mask)
{
        const struct passwd *user = getpwnam(json_get_string(access, "user"));
        const struct group *group = getgrnam(json_get_string(access, "group"));

        if (geteuid() == 0 && chown(path, user ? user->pw_uid : 0, group ? group->gr_gid : 0) == -1)
                return -errno;
        return chmod(path, (mode_t)json_get_integer(access, "mode") & mask) == -1 ? -errno : 0;
}

json_t *file_access_describe_parents(const char *path)
{
        json_auto_t *parents = json_array();
        char real[PATH_MAX];
        struct stat st;

        if (!realpath(path, real))
                return nullptr;
        for (char *directory = dirname(real); directory[1]; directory = dirname(directory))
                if (stat(directory, &st) == -1 ||
                    json_array_append_new(parents, file_access_describe(&st)) != 0)
                        return nullptr;
        return json_incref(parents);
}

json_t *file_access_describe_existing_parents(const char *path)
{
        json_t *parents = json_object();
        struct stat st;

        for (const char *slash = path; *slash && (slash = strchr(slash + 1, '/'));) {
                const char *directory = PATH_FORMAT("%.*s", (int)(slash - path), path);
                if (stat(directory, &st) == 0)
                        json_object_set_new(parents, directory, file_access_describe(&st));
        }
        return parents;
}

bool file_access_is_wider(const json_t *copy, const json_t *original)
{
        json_int_t mode = json_get_integer(copy, "mode"), allowed = json_get_integer(original, "mode");

        if (allowed & S_IXOTH)
                return false;
        return mode & ~allowed & (S_IXGRP | S_IXOTH) ||
               (mode & S_IXGRP && !json_has_string(copy, "group", json_get_string(original, "group"))) ||
               (!json_has_string(copy, "user", "root") &&
                !json_has_string(copy, "user", json_get_string(original, "user")));
}

static bool admits_more_users(const char *directory, const json_t *original)
{
        struct stat st;

        if (json_get_integer(original, "mode") & S_IXOTH)
                return false;
        json_auto_t *here = stat(directory, &st) == 0 ? file_access_describe(&st) : nullptr;
        return !json_equal(here, original);
}

bool file_access_create_parents(const char *path, const json_t *parents)
{
        char copy[PATH_MAX], *directory = copy;
        size_t depth = 0;

        text_copy(copy, sizeof(copy), path);
        for (const char *slash = copy; (slash = strchr(slash + 1, '/'));)
                depth++;
        for (char *slash = copy; (slash = strchr(slash + 1, '/')); *slash = '/') {
                const json_t *original = json_array_get(parents, --depth);
                *slash = '\0';
                if (mkdir(copy, original ? 0700 : 0755) == 0 &&
                    ((original && file_access_apply(copy, original, S_ISVTX | 0777) != 0) ||
                     directory_sync_parent(copy) != 0))
                        rmdir(copy);
        }
        for (size_t i = 0; i < json_array_size(parents); i++) {
                directory = dirname(directory);
                if (admits_more_users(directory, json_array_get(parents, i)))
                        return false;
        }
        return true;
}
