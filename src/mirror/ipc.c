/* Encodes and decodes the JSON messages between haven-core and haven-mirror. Both programs link this file. */
#include "mirror/ipc.h"

#include "base/json_map.h"
#include "base/text.h"

static const char *const goal_names[MIRROR_GOAL_COUNT] = {"rest", "follow", "lead"};
static const char *const role_names[MIRROR_ROLE_COUNT] = {"idle", "follows", "leads", "failed"};
static const char *const services_names[MIRROR_SERVICES_COUNT] = {"running", "changing", "stopped", "failed"};
static const char *const tree_state_names[MIRROR_TREE_STATE_COUNT] = {"unknown", "empty", "found", "copy",
                                                                      "lost"};

void mirror_format_name(const char *cluster, const char *group, const char *path,
                        char ret_name[static MIRROR_NAME_SIZE])
{
        text_format(ret_name, MIRROR_NAME_SIZE, "%s %s %s", cluster, group, path);
}

static void join_lines(char *const *list, char *to, size_t size)
{
        for (size_t n = 0; list && *list; list++)
                n += text_format(to + n, size - n, "%s\n", *list);
}

void mirror_options_from_config(const struct config_mirror *config, struct mirror_options *ret)
{
        *ret = (struct mirror_options){.scrub_ms = config->scrub.us / 1000,
                                       .scrub_rate = config->scrub_rate,
                                       .keep_deleted_ms = config->keep_deleted.us / 1000,
                                       .keep_deleted_size = config->keep_deleted_size,
                                       .on_change_delay_ms = config->on_change_delay.us / 1000,
                                       .owners = config->owners,
                                       .security_attributes = config->security_attributes};
        join_lines(config->exclude, ret->exclude, sizeof(ret->exclude));
        join_lines(config->on_change, ret->on_change, sizeof(ret->on_change));
        join_lines(config->check_from, ret->check_from, sizeof(ret->check_from));
}

/* Returns false if a member that is being read is missing or too long. */
#define MAP_REQUIRED_TEXT(map, key, field)                                                                   \
        ((map).reading ? json_copy_string((map).json, key, field, sizeof(field))                             \
                       : (JSON_MAP_TEXT(map, key, field), true))

static bool map_options(struct json_map map, struct mirror_options *o)
{
        bool by_name = !map.reading && o->owners == MIRROR_OWNERS_NAME;
        bool security = !map.reading && o->security_attributes == MIRROR_SECURITY_REPLICATE;
        bool valid = MAP_REQUIRED_TEXT(map, "exclude", o->exclude);

        JSON_MAP_INT(map, "scrub_ms", o->scrub_ms);
        JSON_MAP_INT(map, "scrub_rate", o->scrub_rate);
        JSON_MAP_INT(map, "keep_deleted_ms", o->keep_deleted_ms);
        JSON_MAP_INT(map, "keep_deleted_size", o->keep_deleted_size);
        valid &= MAP_REQUIRED_TEXT(map, "on_change", o->on_change);
        JSON_MAP_INT(map, "on_change_delay_ms", o->on_change_delay_ms);
        JSON_MAP_BOOL(map, "owners_by_name", by_name);
        JSON_MAP_BOOL(map, "replicate_security", security);
        JSON_MAP_OPTIONAL_TEXT(map, "check_from", o->check_from);
        if (map.reading) {
                o->owners = by_name ? MIRROR_OWNERS_NAME : MIRROR_OWNERS_NUMBER;
                o->security_attributes = security ? MIRROR_SECURITY_REPLICATE : MIRROR_SECURITY_REPORT;
        }
        return valid;
}

static bool map_settings(struct json_map message, struct mirror_settings *s)
{
        struct json_map map = json_map_object(message, "settings");
        bool valid = MAP_REQUIRED_TEXT(map, "cluster", s->cluster);

        valid &= MAP_REQUIRED_TEXT(map, "node", s->node);
        valid &= MAP_REQUIRED_TEXT(map, "path", s->path);
        valid &= MAP_REQUIRED_TEXT(map, "name", s->name);
        valid &= MAP_REQUIRED_TEXT(map, "manifest", s->manifest);
        valid &= MAP_REQUIRED_TEXT(map, "address", s->address);
        JSON_MAP_INT(map, "port", s->port);
        valid &= MAP_REQUIRED_TEXT(map, "secret", s->secret);
        valid &= MAP_REQUIRED_TEXT(map, "receivers", s->receivers);
        valid &= MAP_REQUIRED_TEXT(map, "owners", s->owners);
        JSON_MAP_TEXT(map, "run_dir", s->run_dir);
        JSON_MAP_TEXT(map, "more_addresses", s->more_addresses);
        JSON_MAP_OPTIONAL_TEXT(map, "managed", s->managed);
        return map_options(json_map_object(map, "options"), &s->options) && valid && s->path[0] == '/';
}

size_t mirror_settings_encode(const struct mirror_settings *s, char *text, size_t size)
{
        struct json_map map = {.json = json_object(), .incomplete = &(bool){false}};

        map_settings(map, (struct mirror_settings *)s);
        return json_map_encode(map, text, size);
}

bool mirror_settings_decode(const char *text, size_t n, struct mirror_settings *ret)
{
        json_auto_t *json = json_loadb(text, n, 0, nullptr);

        return map_settings(json_map_reader(json), ret);
}

static bool map_desired_state(struct json_map map, struct mirror_desired_state *w)
{
        JSON_MAP_ENUM(map, "want", w->goal, goal_names);
        bool valid = json_has_string(map.json, "want", goal_names[w->goal]);
        JSON_MAP_TEXT(map, "heir", w->successor);
        JSON_MAP_TEXT(map, "others", w->others);
        JSON_MAP_TEXT(map, "peers", w->peers);
        valid &= MAP_REQUIRED_TEXT(map, "epoch", w->epoch);
        valid &= MAP_REQUIRED_TEXT(map, "owner", w->owner);
        JSON_MAP_BOOL(map, "begin", w->begin);
        JSON_MAP_INT(map, "settle_ms", w->settle_ms);
        JSON_MAP_INT(map, "rate", w->rate);
        JSON_MAP_INT(map, "loss_ms", w->loss_ms);
        JSON_MAP_INT(map, "order", w->order);
        JSON_MAP_TEXT(map, "more_owners", w->more_owners);
        JSON_MAP_BOOL(map, "keep_fork", w->keep_fork);
        JSON_MAP_INT(map, "timeline_floor", w->timeline_floor);
        JSON_MAP_BOOL(map, "alone", w->alone);
        JSON_MAP_INT(map, "pause", w->pause.request);
        JSON_MAP_ENUM(map, "services", w->pause.services, services_names);
        JSON_MAP_OPTIONAL_TEXT(map, "pause_error", w->pause.why);
        JSON_MAP_OPTIONAL_TEXT(map, "cluster_addresses", w->cluster_addresses);
        return valid;
}

size_t mirror_desired_state_encode(const struct mirror_desired_state *w, char *text, size_t size)
{
        struct json_map map = {.json = json_object(), .incomplete = &(bool){false}};

        map_desired_state(map, (struct mirror_desired_state *)w);
        return json_map_encode(map, text, size);
}

bool mirror_desired_state_decode(const char *text, size_t n, struct mirror_desired_state *ret)
{
        json_auto_t *json = json_loadb(text, n, 0, nullptr);

        return map_desired_state(json_map_reader(json), ret);
}

static void map_replica(struct json_map map, struct mirror_replica_status *r)
{
        JSON_MAP_TEXT(map, "node", r->node);
        JSON_MAP_INT(map, "unfinished", r->unfinished);
        JSON_MAP_INT(map, "behind_ms", r->behind_ms);
        JSON_MAP_OPTIONAL_TEXT(map, "progress", r->progress);
        if (map.reading) {
                text_sanitize(r->node);
                text_sanitize(r->progress);
        }
}

static void map_problems(struct json_map map, struct mirror_status *s)
{
        for (size_t i = 0; i < s->problem_count; i++)
                JSON_MAP_TEXT(map, s->problem[i].code, s->problem[i].cause);
}

static void map_status(struct json_map map, struct mirror_status *s, int *replica_count)
{
        JSON_MAP_ENUM(map, "role", s->role, role_names);
        JSON_MAP_INT(map, "order", s->order);
        JSON_MAP_ENUM(map, "mark", s->mark, tree_state_names);
        JSON_MAP_INT(map, "line", s->line);
        JSON_MAP_INT(map, "version", s->version);
        JSON_MAP_BOOL(map, "chosen", s->chosen);
        JSON_MAP_INT(map, "unfinished", s->unfinished);
        JSON_MAP_INT(map, "behind_ms", s->behind_ms);
        JSON_MAP_INT(map, "aside", s->quarantined_count);
        JSON_MAP_TEXT(map, "text", s->text);
        JSON_MAP_TEXT(map, "lacks", s->lacks);
        JSON_MAP_ARRAY(map, "receivers", s->replicas, *replica_count, map_replica);
        JSON_MAP_INT(map, "opened", s->opened);
        JSON_MAP_BOOL(map, "damaged", s->reboot.damaged);
        JSON_MAP_BOOL(map, "unpublished", s->reboot.unpublished);
        JSON_MAP_INT(map, "last_line", s->handover.line);
        JSON_MAP_INT(map, "last_version", s->handover.version);
        JSON_MAP_BOOL(map, "heir_has_last", s->handover.successor);
        JSON_MAP_BOOL(map, "all_have_last", s->handover.all);
        JSON_MAP_INT(map, "fork_line", s->fork.timeline);
        JSON_MAP_INT(map, "base_line", s->fork.base_line);
        JSON_MAP_INT(map, "base_version", s->fork.base_version);
        JSON_MAP_INT(map, "changed_line", s->fork.changed_line);
        JSON_MAP_OPTIONAL_TEXT(map, "database", s->database.text);
        JSON_MAP_BOOL(map, "database_is_known", s->database.is_known);
        JSON_MAP_BOOL(map, "database_on_primary", s->database.on_primary);
        JSON_MAP_INT(map, "pause", s->pause);
        JSON_MAP_BOOL(map, "connected", s->connected);
        JSON_MAP_INT(map, "sent_ms", s->sent_ms);
        JSON_MAP_INT(map, "received_ms", s->received_ms);
        JSON_MAP_INT(map, "idle_ms", s->idle_ms);
        JSON_MAP_OPTIONAL_TEXT(map, "large_files", s->large_files);
        JSON_MAP_OPTIONAL_TEXT(map, "progress", s->progress);
        if (s->problem_count > 0)
                map_problems(json_map_object(map, "problems"), s);
}

size_t mirror_status_encode(const struct mirror_status *s, char *text, size_t size)
{
        struct json_map map = {.json = json_object(), .sanitizes = true, .incomplete = &(bool){false}};
        int replica_count = (int)s->replica_count;

        map_status(map, (struct mirror_status *)s, &replica_count);
        return json_map_encode(map, text, size);
}

bool mirror_status_decode(const char *text, size_t n, struct mirror_status *ret)
{
        json_auto_t *json = json_loadb(text, n, 0, nullptr);
        json_t *problems = json_object_get(json, "problems");
        int replica_count = 0;

        if (json_get_enum(json, "role", role_names, MIRROR_ROLE_COUNT) < 0 ||
            json_get_enum(json, "mark", tree_state_names, MIRROR_TREE_STATE_COUNT) < 0 ||
            !json_is_string(json_object_get(json, "text")))
                return false;
        ret->problem_count = 0;
        for (void *at = json_object_iter(problems); at && ret->problem_count < MIRROR_PROBLEMS_MAX;
             at = json_object_iter_next(problems, at))
                text_copy(ret->problem[ret->problem_count++].code, sizeof(ret->problem->code),
                          json_object_iter_key(at));
        map_status(json_map_reader(json), ret, &replica_count);
        ret->replica_count = (size_t)replica_count;
        text_sanitize(ret->text);
        text_sanitize(ret->lacks);
        text_sanitize(ret->database.text);
        text_sanitize(ret->large_files);
        text_sanitize(ret->progress);
        for (size_t i = 0; i < ret->problem_count; i++)
                text_sanitize(ret->problem[i].cause);
        return true;
}
