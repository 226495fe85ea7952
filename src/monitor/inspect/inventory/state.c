/* Reports the state that no resource replicates. A standby does so too, because a move leaves the files there. */
#include "monitor/inspect/inventory/inventory.h"

#include "base/instant.h"
#include "base/path.h"
#include "base/text.h"

#include <fcntl.h>
#include <glob.h>
#include <unistd.h>

#define CODE             "state-not-replicated"
#define TEMPORARY_AGE    span_s(30) /* A file that is older is taken to stay. */
#define PLAIN_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-"

/* A volume needs DRBD, and cannot take the place of a mount point. */
static bool can_be_in_volume(const char *path)
{
        struct statx st;
        glob_t found = {0};
        bool has_drbd = glob("{/sys/module/drbd,/lib/modules/*/kernel/drivers/block/drbd}", GLOB_BRACE,
                             nullptr, &found) == 0;

        globfree(&found);
        return has_drbd && access("/run/systemd/container", F_OK) == -1 &&
               statx(AT_FDCWD, path, 0, 0, &st) == 0 && !(st.stx_attributes & STATX_ATTR_MOUNT_ROOT);
}

/* Returns the change to haven.conf that replicates the directory. `word` is the path, quoted if necessary. A volume is
 * preferred, because a mirror loses the last writes and skips databases. */
static json_t *recommend_resource(const struct inspection *in, const struct program *p, const char *path,
                                  const char *word)
{
        const char *group = json_get_string(p->group, "name");
        const json_t *volume = json_object_get(json_object_get(in->request, "volumes"), group);

        if (json_object_get(p->settings, "used_by"))
                return json_sprintf("add %s to the group, and replicate %s",
                                    json_get_string(p->settings, "unit"), word);
        if (json_is_false(volume) || !can_be_in_volume(path))
                return json_sprintf("add 'mirror %s { }' before %s", word, p->object);
        if (json_is_string(volume))
                return json_sprintf("add %s to the 'paths' of volume %s", word, json_string_value(volume));
        return json_sprintf("add 'volume %s { paths = {%s} }' before %s", group[0] ? group : "data", word,
                            p->object);
}

static json_t *format_remedy(const struct inspection *in, const struct program *p, const char *path,
                             const json_t *directory)
{
        json_auto_t *quoted = path[strspn(path, PLAIN_CHARACTERS)] ? json_string(path) : nullptr;
        char word[PATH_MAX] = "";

        if (quoted)
                (void)json_dumpb(quoted, word, sizeof(word) - 1, JSON_ENCODE_ANY);
        json_auto_t *change = recommend_resource(in, p, path, quoted ? word : path);
        return json_sprintf("%s; if the data may be lost, add \"" CODE
                            " %s\" to the cluster's 'accept' setting",
                            json_get_bool(directory, "is_file") ? "keep the file in a replicated directory"
                                                                : json_string_value(change),
                            path);
}

/* Programs that share an account have the same directories. The first program is named, because the new resource
 * must precede it. */
static bool is_reported_for_another(const struct program *p, const char *path, const struct program *programs,
                                    size_t count)
{
        for (const struct program *other = programs; other < programs + count; other++) {
                const char *found = other->group == p->group
                                            ? inventory_find_enclosing(other->directories, path)
                                            : nullptr;
                if (found &&
                    json_has_string(json_object_get(other->directories, found), "content", "state") &&
                    (other < p || strcmp(found, path) != 0))
                        return true;
        }
        return false;
}

static void report_directory(struct inspection *in, const struct program *p, const char *path,
                             const json_t *directory)
{
        json_t *finding = inspect_report(
                in, CODE, p, PATH_FORMAT("path %s", path),
                "%s keeps data in %s, which nothing replicates; a failover or move leaves it behind",
                p->object, path);

        json_object_set_new(finding, "remedy", format_remedy(in, p, path, directory));
        json_object_set_new(finding, "is_certain",
                            json_boolean(json_get_bool(directory, "is_open") ||
                                         instant_wall_clock_us() - json_get_integer(directory, "written_us") >
                                                 TEMPORARY_AGE.us));
}

void inventory_report_state(struct inspection *in, const struct program *programs, size_t count)
{
        const char *path;
        json_t *directory;

        for (const struct program *p = programs; p < programs + count; p++) {
                if (json_array_size(json_object_get(p->group, "nodes")) == 1)
                        continue;
                json_object_foreach (p->directories, path, directory) {
                        if (json_has_string(directory, "content", "state") &&
                            !is_reported_for_another(p, path, programs, count))
                                report_directory(in, p, path, directory);
                }
        }
}
