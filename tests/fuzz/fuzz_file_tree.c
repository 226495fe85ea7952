/* The files that `haven copy` sends. An accepted tree names nothing outside its root, and nothing below a link. */
#include "monitor/inspect/file_tree.h"

#include "base/json.h"
#include "base/path.h"

#include <assert.h>
#include <stdint.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
        json_auto_t *tree = json_loadb((const char *)data, n, 0, nullptr);
        const char *path;
        json_t *entry;

        if (!file_tree_is_valid(tree, "/etc/app"))
                return 0;
        json_object_foreach (tree, path, entry) {
                const char *closed = PATH_FORMAT("%s/", path);
                const char *parent = PATH_FORMAT("%.*s", (int)(strrchr(path, '/') - path), path);

                assert(path_is_within(path, "/etc/app") && !strstr(closed, "/../") && !strstr(closed, "//"));
                assert(strcmp(path, "/etc/app") == 0 ||
                       json_has_string(json_object_get(tree, parent), "type", "directory"));
        }
        return 0;
}
