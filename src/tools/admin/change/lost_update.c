/* Compares a new configuration with the last change (lost_update.h). */
#include "tools/admin/change/lost_update.h"

#include "base/json.h"
#include "config/output/diff.h"
#include "tools/admin/snapshot.h"
#include "tools/admin/version_store.h"

#include <stdlib.h>
#include <string.h>

/* Returns the differences between two snapshots as the keys of an object. */
static json_t *list_differences(const json_t *from, const json_t *to)
{
        struct config *a = snapshot_parse_config(from), *b = snapshot_parse_config(to);
        json_t *set = json_object();
        char *text = NULL;
        size_t size;
        FILE *stream = open_memstream(&text, &size);

        if (!stream)
                abort();
        if (a && b)
                config_diff(a, b, stream);
        fclose(stream);
        for (char *line, *rest = text; (line = strsep(&rest, "\n"));)
                if (line[0])
                        json_object_set_new(set, line, json_true());
        free(text);
        config_free(a);
        config_free(b);
        return set;
}

static bool has_same_member(const json_t *a, const json_t *b, const char *name)
{
        return json_equal(json_object_get(a, name), json_object_get(b, name));
}

bool admin_check_for_lost_update(const json_t *current, const json_t *fresh, json_int_t file_time,
                                 char why[static ADMIN_ERROR_SIZE])
{
        const json_t *in_effect = json_object_get(current, "next");
        const char *line = NULL, *each;
        json_t *unused;

        if (!current || version_get_state(current) == VERSION_REVERTED ||
            (has_same_member(current, fresh, "user") && has_same_member(current, fresh, "node")) ||
            !has_same_member(in_effect, json_object_get(fresh, "previous"), "digest"))
                return true;
        json_t *undo = list_differences(in_effect, json_object_get(current, "previous"));
        json_t *change = list_differences(in_effect, json_object_get(fresh, "next"));
        bool undoes = json_object_size(change) > json_object_size(undo) ||
                      file_time < json_get_integer(current, "time");
        json_object_foreach(undo, each, unused)
        {
                undoes &= json_object_get(change, each) != NULL;
                line = line ? line : each;
        }
        if (undoes && line)
                admin_fail(why,
                           "the file would undo version %lld, which %s applied on %s (%s)\n"
                           "make your change again with 'haven edit'; to undo that version, add --force",
                           (long long)json_get_integer(current, "number"), json_get_string(current, "user"),
                           json_get_string(current, "node"), line);
        json_decref(undo);
        json_decref(change);
        return !undoes || !line;
}
