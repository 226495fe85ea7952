/* Finds the files of the setting `same` that other nodes lack. docs/internals/protocol.md describes the report.
 *
 * Normally a node sends one digest of all names in a path. If the digests of two nodes differ, each sends a hash
 * of every name, until the other has replied with a file that the hashes lack. */
#include "monitor/inspect/inspect.h"

#include "base/text.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#define HASH_LENGTH 8
#define DIGEST_SIZE 33
/* Keeps a report below TRANSFER_BYTES_MAX. The hashes of further paths follow in later reports. */
#define HASHES_LENGTH_MAX ((size_t)FILE_TREE_ENTRIES_MAX * HASH_LENGTH)

static const char *hash_text(const char *text, char digest[static DIGEST_SIZE])
{
        unsigned char bytes[DIGEST_SIZE / 2];

        crypto_generichash(bytes, sizeof(bytes), (const unsigned char *)text, strlen(text), nullptr, 0);
        return sodium_bin2hex(digest, DIGEST_SIZE, bytes, sizeof(bytes));
}

/* Returns the hashes of all entries, in the tree's order. A directory is no substitute for a file. */
static char *hash_names(json_t *tree)
{
        char *hashes = calloc(json_object_size(tree) + 1, HASH_LENGTH), *end = hashes;
        char text[PATH_MAX + 1], digest[DIGEST_SIZE];
        const char *name;
        json_t *entry;

        if (!hashes)
                abort();
        json_object_foreach (tree, name, entry) {
                text_format(text, sizeof(text), "%s%s", name,
                            json_has_string(entry, "type", "directory") ? "/" : "");
                end = mempcpy(end, hash_text(text, digest), HASH_LENGTH);
        }
        return hashes;
}

/* Returns an entry whose hash is not in `other`, preferably not a directory, or "". */
static const char *find_missing(json_t *tree, const char *own, const char *other)
{
        json_auto_t *present = json_object();
        const char *name, *directory = "";
        char hash[HASH_LENGTH + 1] = "";
        size_t index = 0;
        json_t *entry;

        for (size_t i = 0, length = strlen(other); i + HASH_LENGTH <= length; i += HASH_LENGTH)
                json_object_set_new(present, memcpy(hash, other + i, HASH_LENGTH), json_true());
        json_object_foreach (tree, name, entry) {
                memcpy(hash, own + HASH_LENGTH * index++, HASH_LENGTH);
                if (json_object_get(present, hash))
                        continue;
                if (!json_has_string(entry, "type", "directory"))
                        return name;
                directory = name;
        }
        return directory;
}

static const json_t *find_path(const json_t *report, const char *path)
{
        return json_object_get(json_object_get(report, "paths"), path);
}

static const json_t *find_result(const json_t *part, const char *node, const char *digest)
{
        const json_t *result = json_object_get(json_object_get(part, "lacks"), node);

        return json_has_string(result, "digest", digest) ? result : nullptr;
}

/* `room` is the length of the hashes that still fit into the report. */
static json_t *describe_path(const json_t *request, const char *path, size_t *room)
{
        const char *self = json_get_string(request, "self"), *node;
        json_t *reports = json_object_get(request, "reports"), *report;
        const json_t *previous = find_path(json_object_get(reports, self), path);
        char why[FILE_TREE_ERROR_SIZE], digest[DIGEST_SIZE], name[PATH_MAX];
        json_auto_t *tree = inspect_read_same_path(path, true, why);

        if (!tree)
                return json_pack("{s:s}", "error", why);
        char *hashes = hash_names(tree);
        json_t *lacks = json_object(),
               *part = json_pack("{s:s, s:o}", "digest", hash_text(hashes, digest), "lacks", lacks);
        json_object_foreach (reports, node, report) {
                const json_t *other = find_path(report, path);
                const char *other_digest = json_get_string(other, "digest"), *file = nullptr;
                if (strcmp(node, self) == 0 || !other_digest[0] || strcmp(other_digest, digest) == 0)
                        continue;
                if (!find_result(other, self, digest) && !json_object_get(part, "hashes") &&
                    strlen(hashes) <= *room) {
                        json_object_set_new(part, "hashes", json_string(hashes));
                        *room -= strlen(hashes);
                }
                if (json_object_get(other, "hashes"))
                        file = find_missing(tree, hashes, json_get_string(other, "hashes"));
                else if (json_has_string(previous, "digest", digest) &&
                         find_result(previous, node, other_digest))
                        file = json_get_string(find_result(previous, node, other_digest), "file");
                if (file)
                        json_object_set_new(lacks, node,
                                            json_pack("{s:s, s:s, s:s}", "digest", other_digest, "file", file,
                                                      "public",
                                                      file[0] && strcmp(file, path) != 0
                                                              ? file_tree_public_name(file, name)
                                                              : file));
        }
        free(hashes);
        return part;
}

json_t *inspect_names(const json_t *request)
{
        const json_t *list = json_object_get(request, "names");
        json_t *paths = json_object();
        size_t room = HASHES_LENGTH_MAX;

        for (size_t i = 0; i < json_array_size(list); i++)
                if (!json_object_get(paths, string_at(list, i)))
                        json_object_set_new(paths, string_at(list, i),
                                            describe_path(request, string_at(list, i), &room));
        return json_pack("{s:O, s:o}", "asked", json_object_get(request, "asked"), "paths", paths);
}
