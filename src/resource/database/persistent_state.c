/* Reads and writes haven-data's state file and the marker in the data directory. Both are JSON files. */
#include "resource/database/persistent_state.h"

#include "base/file.h"
#include "base/json.h"
#include "base/text.h"

#include <dirent.h>
#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_MAX 4096

static json_t *identity(const struct data_settings *s)
{
        return json_pack("{s:s, s:s, s:s, s:s}", "cluster", s->cluster, "group", s->group, "resource",
                         s->resource, "node", s->node[s->self].name);
}

static bool is_of_group(const struct data_settings *s, const json_t *json)
{
        return json_has_string(json, "cluster", s->cluster) && json_has_string(json, "group", s->group) &&
               json_has_string(json, "node", s->node[s->self].name);
}

static bool is_ours(const struct data_settings *s, const json_t *json)
{
        return is_of_group(s, json) && json_has_string(json, "resource", s->resource);
}

static void set_epoch(json_t *json, const char *key, struct epoch e)
{
        char text[DATA_EPOCH_TEXT];

        json_object_set_new(json, key, json_string(data_epoch_format(e, text)));
}

static bool get_epoch(const json_t *json, const char *key, struct epoch *ret_epoch)
{
        const char *text = json_string_value(json_object_get(json, key));

        return text != NULL && data_epoch_parse(text, ret_epoch) == 0;
}

/* Parses a JSON file. Returns 0 or a negative errno. A missing file yields 0 and NULL. */
static int load(const char *path, json_t **ret_json)
{
        char text[FILE_MAX];
        ssize_t n = file_read(path, text, sizeof(text));

        *ret_json = NULL;
        if (n < 0)
                return n == -ENOENT ? 0 : (int)n;
        *ret_json = json_loadb(text, (size_t)n, JSON_REJECT_DUPLICATES, NULL);
        return *ret_json == NULL ? -EBADMSG : 0;
}

static int save(const char *path, json_t *json)
{
        char text[FILE_MAX];
        size_t n = json == NULL ? 0 : json_dumpb(json, text, sizeof(text), JSON_INDENT(1));

        json_decref(json);
        return n == 0 || n > sizeof(text) ? -EMSGSIZE : file_replace(path, text, n, 0600);
}

int data_memory_load(const struct data_settings *s, struct data_memory *ret_memory)
{
        struct data_memory m = {0};
        json_t *json;
        int r = load(s->memory, &json);

        *ret_memory = m;
        if (json == NULL)
                return r;
        m.unproven = json_is_true(json_object_get(json, "unproven"));
        m.seen_out = json_is_true(json_object_get(json, "seen_out"));
        m.left = json_is_true(json_object_get(json, "left"));
        m.serial = (uint32_t)json_integer_value(json_object_get(json, "serial"));
        text_copy(m.note, sizeof(m.note),
                  json_is_string(json_object_get(json, "note"))
                          ? json_string_value(json_object_get(json, "note"))
                          : "");
        const char *followed = json_string_value(json_object_get(json, "followed"));
        text_copy(m.followed, sizeof(m.followed), followed == NULL ? "" : followed);
        if (!is_ours(s, json) || !get_epoch(json, "epoch", &m.epoch) || !get_epoch(json, "led", &m.led))
                r = -EBADMSG;
        else
                *ret_memory = m;
        json_decref(json);
        return r;
}

/* Returns true if the subdirectory `called` (GROUP.NAME) has the state file for s->data. The database user
 * owns that directory, so only a regular file is opened; a FIFO would block the caller. */
static bool is_memory_of(const struct data_settings *s, const char *directory, const char *called,
                         char name[static DATA_NAME])
{
        char path[DATA_PATH + 300], right[2 * DATA_NAME];
        struct stat st;
        json_t *json;

        text_format(path, sizeof(path), "%s/%s/memory", directory, called);
        if (lstat(path, &st) == -1 || !S_ISREG(st.st_mode) || load(path, &json) != 0 || json == NULL)
                return false;
        const char *resource = json_string_value(json_object_get(json, "resource"));
        text_format(right, sizeof(right), "%s.%s", s->group, resource == NULL ? "" : resource);
        bool found = resource != NULL && text_is_name(resource) && is_of_group(s, json) &&
                     json_has_string(json, "data", s->data) && strcmp(called, right) == 0 &&
                     text_copy(name, DATA_NAME, resource);
        json_decref(json);
        return found;
}

void data_memory_find(const struct data_settings *s, const char *directory, char ret_name[static DATA_NAME])
{
        DIR *dir = opendir(directory);
        const struct dirent *entry;
        bool found = false;

        while (dir != NULL && !found && (entry = readdir(dir)) != NULL)
                found = is_memory_of(s, directory, entry->d_name, ret_name);
        if (dir != NULL)
                closedir(dir);
        if (!found)
                ret_name[0] = '\0';
}

int data_memory_save(const struct data_settings *s, const struct data_memory *m)
{
        json_t *json = identity(s);

        json_object_set_new(json, "data", json_string(s->data));
        set_epoch(json, "epoch", m->epoch);
        json_object_set_new(json, "serial", json_integer(m->serial));
        json_object_set_new(json, "unproven", json_boolean(m->unproven));
        json_object_set_new(json, "seen_out", json_boolean(m->seen_out));
        json_object_set_new(json, "followed", json_string(m->followed));
        set_epoch(json, "led", m->led);
        json_object_set_new(json, "left", json_boolean(m->left));
        json_object_set_new(json, "note", json_string(m->note));
        return save(s->memory, json);
}

bool data_memory_knows(const struct data_memory *m)
{
        return m->unproven || !epoch_none(m->epoch);
}

static void mark_path(const struct data_settings *s, char path[static DATA_PATH + 16])
{
        text_format(path, DATA_PATH + 16, "%s/%s", s->data, DATA_MARK_FILE);
}

/* Returns true if the synchronous set identified by `a` and `a_serial` precedes the one identified by `b` and
 * `b_serial`. */
static bool older(struct epoch a, uint32_t a_serial, struct epoch b, uint32_t b_serial)
{
        int order = epoch_compare(a, b);

        return order < 0 || (order == 0 && a_serial < b_serial);
}

enum data_copy data_mark_judge(const struct data_settings *s, const struct data_memory *m)
{
        char path[DATA_PATH + 16];
        struct epoch epoch = {0};
        json_t *json;

        mark_path(s, path);
        if (load(path, &json) != 0)
                return DATA_COPY_STALE;
        if (json == NULL)
                return data_memory_knows(m) ? DATA_COPY_STALE : DATA_COPY_FOUND;
        uint32_t serial = (uint32_t)json_integer_value(json_object_get(json, "serial"));
        bool good = is_ours(s, json) && get_epoch(json, "epoch", &epoch) && !epoch_none(epoch) &&
                    !older(epoch, serial, m->epoch, m->serial) && !m->unproven;
        json_decref(json);
        /* The marker is well-formed, but the state file has no record to compare it with. The data could be
         * an old backup, so it does not count as up to date. */
        if (good && !data_memory_knows(m))
                return DATA_COPY_FOUND;
        return good ? DATA_COPY_MARKED : DATA_COPY_STALE;
}

/* Writes the marker. The caller updates the state file afterwards. A crash in between does no harm in this
 * order, because a marker that is newer than the state file is accepted. */
static int write_mark(const struct data_settings *s, struct epoch epoch, uint32_t serial)
{
        char path[DATA_PATH + 16];
        json_t *json = identity(s);

        mark_path(s, path);
        set_epoch(json, "epoch", epoch);
        json_object_set_new(json, "serial", json_integer(serial));
        return save(path, json);
}

int data_mark_write(const struct data_settings *s, struct data_memory *m, const struct data_want *want)
{
        int r = write_mark(s, want->epoch, want->serial);

        if (r != 0)
                return r;
        m->epoch = want->epoch;
        m->serial = want->serial;
        m->unproven = false;
        m->seen_out = false;
        return data_memory_save(s, m);
}

/* Only the state file is changed, because the marker may be replaced together with the data. */
int data_mark_void(const struct data_settings *s, struct data_memory *m)
{
        m->unproven = true;
        m->seen_out = false;
        return data_memory_save(s, m);
}
