/* Finds, sends and installs the files that a configuration names (named_files.h). */
#include "tools/admin/change/named_files.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/text.h"
#include "config/parser/syntax_tree.h"
#include "tools/admin/file_access.h"

#include <sodium.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define DEFAULT_DIRECTORY "/etc/haven/"
#define FILE_SIZE_MAX     (1 << 20)
#define FILES_MAX         64
#define BASE64_VARIANT    sodium_base64_VARIANT_ORIGINAL

/* Returns the length of the configuration directory that `path` begins with, or 0. A directory that other programs
 * share, as with the file /etc/haven.conf, does not count. */
static size_t directory_prefix(const char *main, const char *path)
{
        const char *slash = strrchr(main, '/');
        size_t n = slash ? (size_t)(slash + 1 - main) : 0;

        if (text_starts_with(path, DEFAULT_DIRECTORY))
                return strlen(DEFAULT_DIRECTORY);
        return main[0] == '/' && memmem(main, n, "/haven/", strlen("/haven/")) && strncmp(path, main, n) == 0
                       ? n
                       : 0;
}

static bool is_in_directory(const char *main, const char *path)
{
        return directory_prefix(main, path) && !strstr(path, "/../") && text_is_sanitized(path);
}

/* --- The sender --- */

static json_t *read_named_file(const char *path, const struct stat *st)
{
        size_t size = sodium_base64_encoded_len(FILE_SIZE_MAX, BASE64_VARIANT);
        auto_free uint8_t *bytes = config_xcalloc(FILE_SIZE_MAX + 1, 1);
        auto_free char *encoded = config_xcalloc(size, 1);
        ssize_t n = file_read(path, bytes, FILE_SIZE_MAX + 1);
        json_t *parents = n < 0 || n > FILE_SIZE_MAX ? nullptr : file_access_describe_parents(path);

        if (!parents)
                return nullptr;
        json_t *file = file_access_describe(st);
        json_object_set_new(file, "path", json_string(path));
        json_object_set_new(file, "parents", parents);
        json_object_set_new(file, "bytes",
                            json_string(sodium_bin2base64(encoded, size, bytes, (size_t)n, BASE64_VARIANT)));
        return file;
}

/* Copies the path that begins at `at` in the text of a configuration. It may be followed by arguments, or contain
 * spaces, so the longest candidate that names a regular file is taken. */
static bool find_named_file(const char *at, char path[static PATH_MAX], struct stat *ret_st)
{
        for (size_t n = strcspn(at, "\n"); n > 0; n--) {
                if (n >= PATH_MAX || !strchr(" \t\n\"'\\,;:}", at[n]))
                        continue;
                text_format(path, PATH_MAX, "%.*s", (int)n, at);
                if (lstat(path, ret_st) == 0)
                        return S_ISREG(ret_st->st_mode);
        }
        return false;
}

json_t *named_files_collect(const struct config *c, const char *main, json_t *notes)
{
        json_t *files = json_array(), *seen = json_object();
        char path[PATH_MAX];
        struct stat st;

        for (const char *at = c->text; (at = strchr(at, '/')); at++) {
                if (!directory_prefix(main, at) || (at > c->text && !strchr(" \t\"'={,:@<", at[-1])) ||
                    !find_named_file(at, path, &st) || !is_in_directory(main, path) ||
                    strcmp(path, c->key_path) == 0 || strcmp(path, main) == 0 || json_object_get(seen, path))
                        continue;
                json_object_set_new(seen, path, json_true());
                json_t *file = json_array_size(files) < FILES_MAX ? read_named_file(path, &st) : nullptr;
                if (file)
                        json_array_append_new(files, file);
                else
                        json_array_append_new(
                                notes,
                                json_sprintf(
                                        "warning: %s is not copied to the other nodes; the limit is %d readable files of %d MiB each",
                                        path, FILES_MAX, FILE_SIZE_MAX >> 20));
        }
        json_decref(seen);
        return files;
}

/* --- The receiver --- */

static const char *hidden_path(const char *path, const char *suffix, char hidden[static PATH_MAX])
{
        const char *name = strrchr(path, '/') + 1;

        text_format(hidden, PATH_MAX, "%.*s.%s.%s", (int)(name - path), path, name, suffix);
        return hidden;
}

static bool write_named_file(const char *path, const json_t *file, const uint8_t *bytes, size_t size,
                             json_t *notes, char why[static ADMIN_ERROR_SIZE])
{
        mode_t mask = file_access_create_parents(path, json_object_get(file, "parents")) ? 0777 : 0700;
        int error = file_replace(path, bytes, size, 0600) ?: file_access_apply(path, file, mask);

        if ((mode_t)json_get_integer(file, "mode") & ~mask)
                json_array_append_new(
                        notes,
                        json_sprintf(
                                "warning: only its owner can access %s, because the original is in a private directory whose owner or mode differs on this node",
                                json_get_string(file, "path")));
        return !error || admin_fail(why, "cannot write %s: %s", path, strerror(-error));
}

static bool stage_named_file(const json_t *request, const json_t *file, const uint8_t *bytes, size_t size,
                             json_t *pending, json_t *notes, char why[static ADMIN_ERROR_SIZE])
{
        const char *path = json_get_string(file, "path");
        char written[PATH_MAX];
        struct stat st;
        bool exists = lstat(path, &st) == 0;

        if (exists && file_has_content(path, bytes, size))
                return true;
        if (exists && (!json_get_bool(request, "replace") || !S_ISREG(st.st_mode))) {
                json_array_append_new(notes, json_sprintf("warning: %s differs from the file on %s%s", path,
                                                          json_get_string(request, "from"),
                                                          S_ISREG(st.st_mode)
                                                                  ? "; to replace it, add --replace-files"
                                                                  : ", and is not a regular file"));
                return true;
        }
        json_array_append_new(notes, json_sprintf("%s %s", exists ? "replacing" : "receiving", path));
        if (json_get_bool(request, "dry_run"))
                return true;
        text_copy(written, sizeof(written),
                  exists ? hidden_path(path, "haven-new", (char[PATH_MAX]){0}) : path);
        json_array_append_new(pending, json_pack("{s:s, s:s}", "path", path, "written", written));
        return write_named_file(written, file, bytes, size, notes, why);
}

bool named_files_stage(const char *main, const json_t *request, json_t *pending, json_t *notes,
                       char why[static ADMIN_ERROR_SIZE])
{
        const json_t *files = json_object_get(request, "files");
        auto_free uint8_t *bytes = config_xcalloc(FILE_SIZE_MAX, 1);
        bool good = true;
        size_t size;

        for (size_t i = 0; good && i < json_array_size(files); i++) {
                const json_t *file = json_array_get(files, i);
                const char *encoded = json_get_string(file, "bytes");
                if (is_in_directory(main, json_get_string(file, "path")) &&
                    sodium_base642bin(bytes, FILE_SIZE_MAX, encoded, strlen(encoded), nullptr, &size, nullptr,
                                      BASE64_VARIANT) == 0)
                        good = stage_named_file(request, file, bytes, size, pending, notes, why);
        }
        return good;
}

bool named_files_commit(json_t *pending, char why[static ADMIN_ERROR_SIZE])
{
        char backup[PATH_MAX];

        for (; json_array_size(pending) > 0; json_array_remove(pending, 0)) {
                const char *path = json_get_string(json_array_get(pending, 0), "path"),
                           *written = json_get_string(json_array_get(pending, 0), "written");
                if (strcmp(path, written) == 0)
                        continue;
                unlink(hidden_path(path, "before-apply", backup));
                if (link(path, backup) == -1 || rename(written, path) == -1 ||
                    directory_sync_parent(path) != 0) {
                        admin_fail(why, "cannot replace %s: %m", path);
                        named_files_discard(pending);
                        return false;
                }
        }
        return true;
}

void named_files_discard(json_t *pending)
{
        for (size_t i = 0; i < json_array_size(pending); i++)
                unlink(json_get_string(json_array_get(pending, i), "written"));
        json_array_clear(pending);
}
