/* Creates and compares snapshots of the configuration files for haven-admin. */
#include "tools/admin/snapshot.h"

#include "api/view_json.h"
#include "base/cleanup.h"
#include "base/json.h"
#include "base/text.h"
#include "config/parser/parser.h"
#include "config/parser/source_file.h"
#include "tools/admin/file_access.h"
#include "tools/admin/remove_node.h"

#include <inttypes.h>
#include <sys/stat.h>

/* maximum total size of a configuration file and its included files, in bytes */
#define CONFIG_FILES_TOTAL_SIZE_MAX (16 << 20)

static int directory_prefix_length(const char *path)
{
        const char *slash = strrchr(path, '/');

        return slash ? (int)(slash + 1 - path) : 0;
}

/* Appends the main file and its included files to the array `files`. Returns their total size, or -1 if a
 * file had to be left out. */
static ssize_t read_config_files(const char *path, json_t *files)
{
        size_t prefix = (size_t)directory_prefix_length(path), total = 0;
        bool complete = true;
        char why[SOURCE_REASON_SIZE];
        struct config_tree t;

        config_tree_init(&t, "root");
        config_tree_parse_file(&t, path);
        for (size_t i = 0; i < t.file_count; i++) {
                const char *name = strncmp(path, t.file[i], prefix) == 0 ? t.file[i] + prefix : t.file[i];
                auto_free char *text = config_source_read_file(t.file[i], why);
                struct stat st;
                complete &= text && stat(t.file[i], &st) == 0 &&
                            json_array_append_new(files, json_pack("{s:s, s:o, s:i, s:o}", "name",
                                                                   i ? name : "", "parents",
                                                                   file_access_describe_parents(t.file[i]),
                                                                   "mode", (int)(st.st_mode & 0644), "text",
                                                                   admin_encode_base64(text))) == 0;
                total += text ? strlen(text) : 0;
        }
        config_tree_destroy(&t);
        return complete ? (ssize_t)total : -1;
}

json_t *snapshot_digest(const struct config *c)
{
        return json_sprintf("%016" PRIx64, c->digest);
}

/* Builds the JSON snapshot of a configuration, and takes over the reference to the array `files`. `c` is the
 * parsed configuration, or NULL if the files have errors. */
static json_t *build_snapshot(const struct config *c, json_t *files)
{
        if (!c)
                return json_pack("{s:s, s:s, s:o}", "digest", "", "flat", "", "files", files);
        auto_free char *text = config_reparsable_text(c);
        auto_free char *flat = config_xasprintf(SNAPSHOT_FLATTENED_CONFIG_HEADER "%s", text);
        return json_pack("{s:o, s:o, s:o}", "digest", snapshot_digest(c), "flat", admin_encode_base64(flat),
                         "files", files);
}

static void add_warnings(struct config *c, json_t *notes)
{
        for (char *line, *rest = c->warnings; (line = strsep(&rest, "\n"));)
                if (line[0])
                        json_array_append_new(notes, json_sprintf("warning: %s", text_sanitize(line)));
}

json_t *snapshot_from_validated_files(const char *path, json_t *notes, char why[static ADMIN_ERROR_SIZE])
{
        json_auto_t *files = json_array(), *again = json_array();
        json_t *snapshot = nullptr;
        ssize_t total = read_config_files(path, files);
        auto_config struct config *c = total > CONFIG_FILES_TOTAL_SIZE_MAX
                                               ? nullptr
                                               : config_load(path, config_error_to_stderr, nullptr);

        if (total > CONFIG_FILES_TOTAL_SIZE_MAX)
                admin_fail(why, "%s and its included files are larger than %d MiB", path,
                           CONFIG_FILES_TOTAL_SIZE_MAX >> 20);
        else if (!c)
                admin_fail(why, "%s has errors", path);
        else if (total < 0)
                admin_fail(why, "%s includes a file that is unreadable or whose name is not UTF-8", path);
        else if (read_config_files(path, again) < 0 || !json_equal(files, again))
                admin_fail(why, "%s changed while it was being read; try again", path);
        else
                snapshot = build_snapshot(c, json_incref(files));
        if (snapshot)
                add_warnings(c, notes);
        return snapshot;
}

json_t *snapshot_without_node(const json_t *disk, const char *path, const char *node,
                              char why[static ADMIN_ERROR_SIZE])
{
        auto_free char *old = admin_decode_base64(json_object_get(snapshot_find_file(disk, ""), "text")),
                       *text = remove_node_from_text(old, node, false);
        auto_config struct config *c = config_parse(text, path, nullptr, nullptr);

        if (c && config_find_node(c, node) < 0) {
                json_t *files = json_deep_copy(json_object_get(disk, "files"));
                json_object_set_new(json_array_get(files, 0), "text", admin_encode_base64(text));
                return build_snapshot(c, files);
        }
        /* The removal has failed. Repeat it without deleting emptied lines, so that the printed
                 * errors have the line numbers of the original file. */
        auto_free char *numbered = remove_node_from_text(old, node, true);
        config_free(config_parse(numbered, path, config_error_to_stderr, nullptr));
        admin_fail(
                why,
                "cannot remove node %s automatically, because %s; edit the configuration, and run 'haven apply'",
                node, c ? "its section is in an included file" : "that would cause the errors above");
        return nullptr;
}

json_t *snapshot_from_disk(const char *path)
{
        json_t *files = json_array();
        bool good;
        auto_config struct config *c = read_config_files(path, files) < 0
                                               ? nullptr
                                               : config_load_lenient(path, nullptr, nullptr, &good);

        return build_snapshot(c, files);
}

json_t *snapshot_from_config(const struct config *c)
{
        json_t *snapshot = build_snapshot(c, json_array());

        json_array_append_new(json_object_get(snapshot, "files"),
                              json_pack("{s:s, s:i, s:O}", "name", "", "mode", 0600, "text",
                                        json_object_get(snapshot, "flat")));
        return snapshot;
}

const json_t *snapshot_find_file(const json_t *snapshot, const char *name)
{
        return view_json_find(snapshot, "files", name);
}

bool snapshot_files_equal(const json_t *a, const json_t *b)
{
        const json_t *files = json_object_get(a, "files");

        if (!a || !b || json_array_size(files) != json_array_size(json_object_get(b, "files")))
                return false;
        for (size_t i = 0; i < json_array_size(files); i++) {
                const json_t *file = json_array_get(files, i),
                             *other = snapshot_find_file(b, json_get_string(file, "name"));
                if (!other || strcmp(json_get_string(file, "text"), json_get_string(other, "text")) != 0)
                        return false;
        }
        return true;
}

bool snapshot_matches_config(const json_t *snapshot, const struct config *c)
{
        json_auto_t *digest = snapshot_digest(c);

        return json_equal(digest, json_object_get(snapshot, "digest"));
}

const char *snapshot_file_path(const char *main, const json_t *file, char path[static PATH_MAX])
{
        const char *name = json_get_string(file, "name");

        text_format(path, PATH_MAX, "%.*s%s", name[0] && name[0] != '/' ? directory_prefix_length(main) : 0,
                    main, name[0] ? name : main);
        return path;
}

struct config *snapshot_parse_config(const json_t *snapshot)
{
        auto_free char *text = admin_decode_base64(json_object_get(snapshot, "flat"));

        return config_parse(text, "configuration", nullptr, nullptr);
}
