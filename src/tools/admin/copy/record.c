/* The record of copied names (record.h), which is the JSON object {NAME: true}. */
#include "tools/admin/copy/record.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/path.h"

#include <errno.h>
#include <string.h>

#define RECORD_PATH(state_dir) PATH_FORMAT("%s/copied.json", state_dir)

json_t *copy_record_find_deleted(const char *state_dir, const char *path, const json_t *tree)
{
        json_auto_t *record = json_load_file(RECORD_PATH(state_dir), 0, nullptr);
        json_t *deleted = json_object(), *value;
        const char *name;

        json_object_foreach (record, name, value) {
                if (path_is_within(name, path) && !json_object_get(tree, name))
                        json_object_set(deleted, name, value);
        }
        return deleted;
}

bool copy_record_update(const char *state_dir, const char *path, json_t *tree, bool keeps_deleted,
                        char why[static ADMIN_ERROR_SIZE])
{
        json_auto_t *old = json_load_file(RECORD_PATH(state_dir), 0, nullptr);
        json_auto_t *record = json_object();
        const char *name;
        json_t *value;

        json_object_foreach (old, name, value) {
                if (keeps_deleted || !path_is_within(name, path))
                        json_object_set(record, name, value);
        }
        json_object_foreach (tree, name, value) {
                json_object_set_new(record, name, json_true());
        }
        if (json_equal(record, old))
                return true;
        auto_free char *text = json_dumps(record, JSON_COMPACT | JSON_SORT_KEYS);
        int error = text ? file_replace(RECORD_PATH(state_dir), text, strlen(text), 0600) : -ENOMEM;
        if (error)
                return admin_fail(why, "cannot write %s: %s", RECORD_PATH(state_dir), strerror(-error));
        return true;
}
