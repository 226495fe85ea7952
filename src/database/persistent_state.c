/* Reads and writes haven-data's state file and the marker in the data directory. Both are JSON files. */
#include "database/persistent_state.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/json_map.h"
#include "base/path.h"
#include "base/text.h"
#include "database/file_errors.h"

#include <dirent.h>
#include <errno.h>
#include <jansson.h>
#include <string.h>
#include <sys/stat.h>

#define FILE_SIZE_MAX 4096

static int last_save_error;

static json_t *identity_to_json(const struct data_settings *s)
{
        return json_pack("{s:s, s:s, s:s, s:s}", "cluster", s->cluster, "group", s->group, "resource",
                         s->resource, "node", s->node[s->self].name);
}

static bool is_for_this_group_and_node(const struct data_settings *s, const json_t *json)
{
        return json_has_string(json, "cluster", s->cluster) && json_has_string(json, "group", s->group) &&
               json_has_string(json, "node", s->node[s->self].name);
}

static bool is_for_this_resource(const struct data_settings *s, const json_t *json)
{
        return is_for_this_group_and_node(s, json) && json_has_string(json, "resource", s->resource);
}

/* Returns false if the member cannot be read. */
static bool map_epoch(struct json_map map, const char *key, struct epoch *epoch)
{
        char text[DATA_EPOCH_TEXT_SIZE];

        if (map.reading)
                return data_epoch_parse(json_get_string(map.json, key), epoch) == 0;
        json_map_write(map, key, json_string(data_epoch_format(*epoch, text)));
        return true;
}

/* Maps the version of the synchronous set, which both files have. Returns false if the epoch cannot be read. */
static bool map_sync_set(struct json_map map, struct epoch *epoch, uint32_t *serial)
{
        bool valid = map_epoch(map, "epoch", epoch);

        JSON_MAP_INT(map, "serial", *serial);
        return valid;
}

/* Returns false if a required member cannot be read. */
static bool map_state(struct json_map map, struct data_persistent_state *state)
{
        bool valid = map_sync_set(map, &state->epoch, &state->serial);

        JSON_MAP_BOOL(map, "unproven", state->unproven);
        JSON_MAP_BOOL(map, "seen_out", state->seen_out);
        JSON_MAP_TEXT(map, "followed", state->followed);
        valid &= map_epoch(map, "led", &state->led);
        JSON_MAP_BOOL(map, "left", state->left);
        (void)map_epoch(map, "choice", &state->choice); /* Earlier releases do not write it. */
        JSON_MAP_BOOL(map, "restored", state->restored);
        if (json_map_optional(map, state->sole_copy))
                JSON_MAP_BOOL(map, "sole_copy", state->sole_copy);
        if (json_map_optional(map, state->lineage != 0))
                JSON_MAP_INT(map, "lineage", state->lineage);
        if (json_map_optional(map, state->suspect))
                JSON_MAP_BOOL(map, "suspect", state->suspect);
        if (json_map_optional(map, state->resync_peer))
                JSON_MAP_BOOL(map, "resync_peer", state->resync_peer);
        JSON_MAP_OPTIONAL_TEXT(map, "mount", state->mount);
        JSON_MAP_TEXT(map, "note", state->note);
        return valid;
}

/* Parses a JSON file. Returns 0 or a negative errno. A missing file yields 0 and NULL. */
static int load_json_file(const char *path, json_t **ret_json)
{
        char text[FILE_SIZE_MAX];
        ssize_t n = file_read(path, text, sizeof(text));

        *ret_json = nullptr;
        if (n < 0)
                return n == -ENOENT ? 0 : (int)n;
        *ret_json = json_loadb(text, (size_t)n, JSON_REJECT_DUPLICATES, nullptr);
        return *ret_json == nullptr ? -EBADMSG : 0;
}

/* With `reserve`, the file can also be replaced while its disk is full. */
static int save_json_file(const char *path, json_t *json, bool reserve)
{
        char text[FILE_SIZE_MAX];
        size_t n = json == nullptr ? 0 : json_dumpb(json, text, sizeof(text), JSON_INDENT(1));

        json_decref(json);
        if (n == 0 || n > sizeof(text))
                return -EMSGSIZE;
        return reserve ? file_replace_preallocated(path, text, n, sizeof(text), 0600)
                       : file_replace(path, text, n, 0600);
}

char *data_state_path(const struct data_settings *s, const char *name, char *to, size_t size)
{
        text_format(to, size, "%.*s/%s", (int)(strrchr(s->memory, '/') - s->memory), s->memory, name);
        return to;
}

int data_state_load(const struct data_settings *s, struct data_persistent_state *ret_memory)
{
        struct data_persistent_state m = {0};
        json_auto_t *json = nullptr;
        int r = load_json_file(s->memory, &json);

        *ret_memory = m;
        if (json == nullptr)
                return r;
        bool valid = map_state(json_map_reader(json), &m);
        if (!json_has_string(json, "data", s->data))
                m.mount[0] = '\0'; /* The mount point is that of another data directory. */
        if (!valid || !is_for_this_resource(s, json))
                r = -EBADMSG;
        else
                *ret_memory = m;
        return r;
}

int data_state_identify(const char *path, struct data_settings *ret_settings)
{
        json_auto_t *json = nullptr;
        int r = load_json_file(path, &json);

        if (json == nullptr)
                return r != 0 ? r : -ENOENT;
        struct json_map map = json_map_reader(json);
        ret_settings->self = 0;
        JSON_MAP_TEXT(map, "cluster", ret_settings->cluster);
        JSON_MAP_TEXT(map, "group", ret_settings->group);
        JSON_MAP_TEXT(map, "resource", ret_settings->resource);
        JSON_MAP_TEXT(map, "node", ret_settings->node[0].name);
        JSON_MAP_TEXT(map, "data", ret_settings->data);
        return text_copy(ret_settings->memory, sizeof(ret_settings->memory), path) ? 0 : -ENAMETOOLONG;
}

/* Returns true if the subdirectory `called` (GROUP.NAME) has the state file for s->data. The database user
 * owns that directory, so only a regular file is opened; a FIFO would block the caller. */
static bool has_matching_state_file(const struct data_settings *s, const char *directory, const char *called,
                                    char name[static DATA_NAME_SIZE])
{
        const char *path = PATH_FORMAT("%s/%s/memory", directory, called);
        char right[2 * DATA_NAME_SIZE];
        struct stat st;
        json_auto_t *json = nullptr;

        if (lstat(path, &st) == -1 || !S_ISREG(st.st_mode) || load_json_file(path, &json) != 0 ||
            json == nullptr)
                return false;
        const char *resource = json_get_string(json, "resource");
        text_format(right, sizeof(right), "%s.%s", s->group, resource);
        return text_is_valid_name(resource) && is_for_this_group_and_node(s, json) &&
               json_has_string(json, "data", s->data) && strcmp(called, right) == 0 &&
               text_copy(name, DATA_NAME_SIZE, resource);
}

void data_state_find_resource_name(const struct data_settings *s, const char *directory,
                                   char ret_name[static DATA_NAME_SIZE])
{
        auto_closedir DIR *dir = opendir(directory);

        for (const struct dirent *entry; (entry = directory_next(dir));)
                if (has_matching_state_file(s, directory, entry->d_name, ret_name))
                        return;
        ret_name[0] = '\0';
}

int data_state_save(const struct data_settings *s, const struct data_persistent_state *m)
{
        json_t *json = identity_to_json(s);

        json_object_set_new(json, "data", json_string(s->data));
        map_state((struct json_map){.json = json}, (struct data_persistent_state *)m);
        return last_save_error = save_json_file(s->memory, json, true);
}

int data_state_last_save_error(void)
{
        return last_save_error;
}

bool data_state_node_ever_had_data(const struct data_persistent_state *m)
{
        return m->unproven || !epoch_is_none(m->epoch);
}

/* Returns true if one version of the synchronous set (epoch `a`, serial `a_serial`) is older than another
 * (epoch `b`, serial `b_serial`). */
static bool is_sync_set_older(struct epoch a, uint32_t a_serial, struct epoch b, uint32_t b_serial)
{
        int order = epoch_compare(a, b);

        return order < 0 || (order == 0 && a_serial < b_serial);
}

enum data_replica_state data_marker_validate(const struct data_settings *s,
                                             const struct data_persistent_state *m)
{
        struct epoch epoch = {0};
        json_auto_t *json = nullptr;

        const char *path = PATH_FORMAT("%s/" DATA_MARKER_FILE, s->data);
        int r = load_json_file(path, &json);
        if (r != 0)
                return !m->unproven && r != -EBADMSG && data_file_note_error(path, r) ? DATA_REPLICA_UNKNOWN
                                                                                      : DATA_REPLICA_STALE;
        if (json == nullptr)
                return data_state_node_ever_had_data(m) ? DATA_REPLICA_STALE : DATA_REPLICA_UNVERIFIED;
        uint32_t serial = 0;
        bool good = is_for_this_resource(s, json) && map_sync_set(json_map_reader(json), &epoch, &serial) &&
                    !epoch_is_none(epoch) && !is_sync_set_older(epoch, serial, m->epoch, m->serial) &&
                    !m->unproven;
        /* The marker is well-formed, but the state file has no record to compare it with. The data could be
         * an old backup, so it does not count as up to date. */
        if (good && !data_state_node_ever_had_data(m))
                return DATA_REPLICA_UNVERIFIED;
        return good ? DATA_REPLICA_VERIFIED : DATA_REPLICA_STALE;
}

/* Writes the marker file in the data directory, which names the latest synchronous set that included this
 * node. The caller updates the state file afterwards. A crash in between does no harm in this order, because
 * a marker that is newer than the state file is accepted. */
static int write_marker(const struct data_settings *s, struct epoch epoch, uint32_t serial)
{
        json_t *json = identity_to_json(s);

        map_sync_set((struct json_map){.json = json}, &epoch, &serial);
        return save_json_file(PATH_FORMAT("%s/" DATA_MARKER_FILE, s->data), json, s->disk[0] != '\0');
}

void data_marker_reserve_space(const struct data_settings *s)
{
        const char *path = PATH_FORMAT("%s/" DATA_MARKER_FILE, s->data);
        json_t *json = nullptr;

        if (load_json_file(path, &json) == 0 && json != nullptr)
                (void)save_json_file(path, json, true);
}

int data_marker_write(const struct data_settings *s, struct data_persistent_state *m,
                      const struct data_desired_state *want)
{
        int r = write_marker(s, want->epoch, want->serial);

        if (r != 0)
                return r;
        /* An existing replica that becomes synchronous for the first time as it is has followed the choice
         * with which haven took over the database. */
        if (!data_state_node_ever_had_data(m))
                m->choice = want->choice;
        m->epoch = want->epoch;
        m->serial = want->serial;
        m->unproven = false;
        m->seen_out = false;
        return data_state_save(s, m);
}

/* The invalidation is recorded only in the state file. The marker file is in the data directory, so a record
 * there could be overwritten together with the data. */
int data_state_mark_invalid(const struct data_settings *s, struct data_persistent_state *m)
{
        m->unproven = true;
        m->seen_out = false;
        return data_state_save(s, m);
}
