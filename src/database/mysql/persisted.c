/* Reads and edits MySQL's file of persisted variables (persisted.h). It is a JSON object with groups, whose names and
 * nesting depend on the release. A variable is an object with the member "Value". */
#include "database/mysql/persisted.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/text.h"

#include <errno.h>
#include <jansson.h>
#include <string.h>
#include <unistd.h>

#define NAME_SIZE 96

/* Spells the name of a variable or an option with underscores, and with "replica" and "source" for the former words. */
static void normalize_name(const char *name, char to[static NAME_SIZE])
{
        size_t n = 0;

        to[0] = '\0';
        for (name += strspn(name, "-"); *name != '\0' && *name != '='; name += strspn(name, "-_")) {
                size_t length = strcspn(name, "-_=");

                if (length == 5 && strncmp(name, "slave", length) == 0)
                        n += text_format(to + n, NAME_SIZE - n, "_replica");
                else if (length == 6 && strncmp(name, "master", length) == 0)
                        n += text_format(to + n, NAME_SIZE - n, "_source");
                else
                        n += text_format(to + n, NAME_SIZE - n, "_%.*s", (int)length, name);
                name += length;
        }
}

static bool is_among_options(const char *variable, char *const options[])
{
        char wanted[NAME_SIZE], each[NAME_SIZE];

        normalize_name(variable, wanted);
        for (size_t i = 0; options[i] != nullptr; i++) {
                normalize_name(options[i], each);
                if (strcmp(each, wanted) == 0)
                        return true;
        }
        return false;
}

/* Also deletes a group that becomes empty, because the server never writes one. */
static void remove_overriding(json_t *group, char *const options[], struct mysqld_persisted *found)
{
        const char *name;
        json_t *member;
        void *next;

        json_object_foreach_safe (group, next, name, member) {
                const char *value = json_string_value(json_object_get(member, "Value"));
                size_t n = strlen(found->overriding);

                if (value == nullptr && json_is_object(member) &&
                    strcmp(name, "mysql_sensitive_variables") != 0) {
                        remove_overriding(member, options, found);
                        if (json_object_size(member) == 0)
                                json_object_del(group, name);
                } else if (value != nullptr && strcmp(name, "event_scheduler") == 0 &&
                           strcmp(value, "ON") != 0) {
                        found->disables_events = true;
                } else if (value != nullptr && is_among_options(name, options)) {
                        text_format(found->overriding + n, sizeof(found->overriding) - n, "%s%s",
                                    n > 0 ? ", " : "", name);
                        json_object_del(group, name);
                }
        }
}

static int write_file(const char *path, const json_t *all)
{
        if (json_object_size(all) <= 1) /* Only "Version" is left. */
                return unlink(path) == 0 ? 0 : -errno;
        auto_free char *text = json_dumps(all, JSON_PRESERVE_ORDER);
        return text == nullptr ? -ENOMEM : file_replace(path, text, strlen(text), 0600);
}

int mysqld_persisted_examine(const char *path, char *const options[], bool remove,
                             struct mysqld_persisted *ret_found)
{
        *ret_found = (struct mysqld_persisted){0};
        if (access(path, R_OK) == -1)
                return errno == ENOENT ? 0 : -errno;
        json_auto_t *all = json_load_file(path, 0, nullptr);
        if (!json_is_object(all))
                return -EBADMSG;
        remove_overriding(all, options, ret_found);
        return remove && ret_found->overriding[0] != '\0' ? write_file(path, all) : 0;
}
