/* Encodes and decodes the JSON messages between haven-core and haven-mirror. Both programs link this file. */
#include "resource/mirror/ipc.h"

#include "base/json.h"
#include "base/text.h"

#include <jansson.h>
#include <string.h>

static const char *const goal_names[MIRROR_GOAL_COUNT] = {"rest", "follow", "lead"};
static const char *const role_names[MIRROR_ROLE_COUNT] = {"idle", "follows", "leads", "failed"};
static const char *const tree_state_names[MIRROR_TREE_STATE_COUNT] = {"unknown", "empty", "found", "copy",
                                                                      "lost"};

void mirror_format_name(const char *cluster, const char *group, const char *path,
                        char ret_name[static MIRROR_NAME_SIZE])
{
        text_format(ret_name, MIRROR_NAME_SIZE, "%s %s %s", cluster, group, path);
}

size_t mirror_settings_encode(const struct mirror_settings *s, char *text, size_t size)
{
        return json_encode_and_release(
                json_pack("{s:{s:s, s:s, s:s, s:s, s:s, s:s, s:i, s:s, s:s, s:s, s:s, s:s, s:o}}", "settings",
                          "cluster", s->cluster, "node", s->node, "path", s->path, "name", s->name,
                          "manifest", s->manifest, "address", s->address, "port", (int)s->port, "secret",
                          s->secret, "receivers", s->receivers, "owners", s->owners, "run_dir", s->run_dir,
                          "more_addresses", s->more_addresses, "options",
                          mirror_options_to_json(&s->options)),
                text, size);
}

size_t mirror_desired_state_encode(const struct mirror_desired_state *w, char *text, size_t size)
{
        return json_encode_and_release(
                json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:b, s:I, s:I, s:I, s:I, s:s, s:b, s:I, s:b}",
                          "want", goal_names[w->goal], "heir", w->successor, "others", w->others, "peers",
                          w->peers, "epoch", w->epoch, "owner", w->owner, "begin", (int)w->begin, "settle_ms",
                          (json_int_t)w->settle_ms, "rate", (json_int_t)w->rate, "loss_ms",
                          (json_int_t)w->loss_ms, "order", (json_int_t)w->order, "more_owners",
                          w->more_owners, "keep_fork", (int)w->keep_fork, "timeline_floor",
                          (json_int_t)w->timeline_floor, "alone", (int)w->alone),
                text, size);
}

static json_t *encode_problems(const struct mirror_status *s)
{
        json_t *problems = json_object();

        for (size_t i = 0; i < s->problem_count; i++)
                json_object_set_new(problems, s->problem[i].code, json_string(s->problem[i].cause));
        return problems;
}

size_t mirror_status_encode(const struct mirror_status *s, char *text, size_t size)
{
        json_t *list = json_array();

        for (size_t i = 0; i < s->replica_count; i++)
                json_array_append_new(list,
                                      json_pack("{s:s, s:I, s:I, s:s*}", "node", s->replicas[i].node,
                                                "unfinished", (json_int_t)s->replicas[i].unfinished,
                                                "behind_ms", (json_int_t)s->replicas[i].behind_ms, "progress",
                                                s->replicas[i].progress[0] ? s->replicas[i].progress : NULL));
        json_t *json = json_pack(
                "{s:s, s:I, s:s, s:I, s:I, s:b, s:I, s:I, s:I, s:s, s:s, s:o}", "role", role_names[s->role],
                "order", (json_int_t)s->order, "mark", tree_state_names[s->mark], "line", (json_int_t)s->line,
                "version", (json_int_t)s->version, "chosen", (int)s->chosen, "unfinished",
                (json_int_t)s->unfinished, "behind_ms", (json_int_t)s->behind_ms, "aside",
                (json_int_t)s->quarantined_count, "text", s->text, "lacks", s->lacks, "receivers", list);
        json_object_set_new(json, "opened", json_integer((json_int_t)s->opened));
        json_object_set_new(json, "damaged", json_boolean(s->reboot.damaged));
        json_object_set_new(json, "unpublished", json_boolean(s->reboot.unpublished));
        json_object_set_new(json, "last_line", json_integer((json_int_t)s->handover.line));
        json_object_set_new(json, "last_version", json_integer((json_int_t)s->handover.version));
        json_object_set_new(json, "heir_has_last", json_boolean(s->handover.successor));
        json_object_set_new(json, "all_have_last", json_boolean(s->handover.all));
        json_object_set_new(json, "fork_line", json_integer((json_int_t)s->fork.timeline));
        json_object_set_new(json, "base_line", json_integer((json_int_t)s->fork.base_line));
        json_object_set_new(json, "base_version", json_integer((json_int_t)s->fork.base_version));
        json_object_set_new(json, "changed_line", json_integer((json_int_t)s->fork.changed_line));
        json_object_set_new(json, "connected", json_boolean(s->connected));
        json_object_set_new(json, "sent_ms", json_integer(s->sent_ms));
        json_object_set_new(json, "received_ms", json_integer(s->received_ms));
        json_object_set_new(json, "idle_ms", json_integer(s->idle_ms));
        if (s->large_files[0])
                json_object_set_new(json, "large_files", json_string(s->large_files));
        if (s->progress[0])
                json_object_set_new(json, "progress", json_string(s->progress));
        if (s->problem_count > 0)
                json_object_set_new(json, "problems", encode_problems(s));
        return json_encode_and_release(json, text, size);
}

/* --- Decoding --- */

static char *copy_optional_string(const json_t *json, const char *key, char *text, size_t size)
{
        if (!json_copy_string(json, key, text, size))
                text[0] = '\0';
        return text;
}

bool mirror_settings_decode(const char *text, size_t n, struct mirror_settings *ret)
{
        json_t *json = json_loadb(text, n, 0, NULL), *s = json_object_get(json, "settings");
        bool good = json_copy_string(s, "cluster", ret->cluster, sizeof(ret->cluster)) &&
                    json_copy_string(s, "node", ret->node, sizeof(ret->node)) &&
                    json_copy_string(s, "path", ret->path, sizeof(ret->path)) &&
                    json_copy_string(s, "name", ret->name, sizeof(ret->name)) &&
                    json_copy_string(s, "manifest", ret->manifest, sizeof(ret->manifest)) &&
                    json_copy_string(s, "address", ret->address, sizeof(ret->address)) &&
                    json_copy_string(s, "secret", ret->secret, sizeof(ret->secret)) &&
                    json_copy_string(s, "receivers", ret->receivers, sizeof(ret->receivers)) &&
                    json_copy_string(s, "owners", ret->owners, sizeof(ret->owners)) && ret->path[0] == '/' &&
                    mirror_options_from_json(json_object_get(s, "options"), &ret->options);

        copy_optional_string(s, "run_dir", ret->run_dir, sizeof(ret->run_dir));
        copy_optional_string(s, "more_addresses", ret->more_addresses, sizeof(ret->more_addresses));
        ret->port = (uint16_t)json_get_integer(s, "port");
        json_decref(json);
        return good;
}

bool mirror_desired_state_decode(const char *text, size_t n, struct mirror_desired_state *ret)
{
        json_t *json = json_loadb(text, n, 0, NULL);
        int goal = json_get_enum(json, "want", goal_names, MIRROR_GOAL_COUNT);
        bool good = goal >= 0 && json_copy_string(json, "epoch", ret->epoch, sizeof(ret->epoch)) &&
                    json_copy_string(json, "owner", ret->owner, sizeof(ret->owner));

        if (good)
                ret->goal = (enum mirror_goal)goal;
        copy_optional_string(json, "others", ret->others, sizeof(ret->others));
        copy_optional_string(json, "peers", ret->peers, sizeof(ret->peers));
        copy_optional_string(json, "heir", ret->successor, sizeof(ret->successor));
        copy_optional_string(json, "more_owners", ret->more_owners, sizeof(ret->more_owners));
        ret->keep_fork = json_is_true(json_object_get(json, "keep_fork"));
        ret->timeline_floor = (uint64_t)json_get_integer(json, "timeline_floor");
        ret->alone = json_is_true(json_object_get(json, "alone"));
        ret->begin = json_is_true(json_object_get(json, "begin"));
        ret->settle_ms = (uint32_t)json_get_integer(json, "settle_ms");
        ret->rate = (uint64_t)json_get_integer(json, "rate");
        ret->loss_ms = json_get_integer(json, "loss_ms");
        ret->order = (uint64_t)json_get_integer(json, "order");
        json_decref(json);
        return good;
}

static void decode_replicas(const json_t *list, struct mirror_status *s)
{
        const json_t *one;
        size_t i;

        s->replica_count = 0;
        json_array_foreach(list, i, one)
        {
                struct mirror_replica_status *r = &s->replicas[s->replica_count];
                if (s->replica_count == ARRAY_SIZE(s->replicas) ||
                    !json_copy_string(one, "node", r->node, sizeof(r->node)))
                        break;
                text_sanitize(r->node);
                r->unfinished = (uint64_t)json_get_integer(one, "unfinished");
                r->behind_ms = json_get_integer(one, "behind_ms");
                text_sanitize(copy_optional_string(one, "progress", r->progress, sizeof(r->progress)));
                s->replica_count++;
        }
}

static void decode_problems(json_t *problems, struct mirror_status *s)
{
        const char *code;
        const json_t *cause;

        s->problem_count = 0;
        json_object_foreach(problems, code, cause)
        {
                if (s->problem_count == MIRROR_PROBLEMS_MAX || !json_is_string(cause))
                        break;
                struct mirror_problem *p = &s->problem[s->problem_count++];
                text_copy(p->code, sizeof(p->code), code);
                text_copy(p->cause, sizeof(p->cause), json_string_value(cause));
                text_sanitize(p->cause);
        }
}

bool mirror_status_decode(const char *text, size_t n, struct mirror_status *ret)
{
        json_t *json = json_loadb(text, n, 0, NULL);
        int role = json_get_enum(json, "role", role_names, MIRROR_ROLE_COUNT),
            mark = json_get_enum(json, "mark", tree_state_names, MIRROR_TREE_STATE_COUNT);
        bool good = role >= 0 && mark >= 0 && json_is_string(json_object_get(json, "text"));

        if (good) {
                ret->role = (enum mirror_role)role;
                ret->mark = (enum mirror_tree_state)mark;
                ret->order = (uint64_t)json_get_integer(json, "order");
                ret->line = (uint64_t)json_get_integer(json, "line");
                ret->version = (uint64_t)json_get_integer(json, "version");
                ret->opened = (uint64_t)json_get_integer(json, "opened");
                ret->reboot.damaged = json_is_true(json_object_get(json, "damaged"));
                ret->reboot.unpublished = json_is_true(json_object_get(json, "unpublished"));
                ret->handover.line = (uint64_t)json_get_integer(json, "last_line");
                ret->handover.version = (uint64_t)json_get_integer(json, "last_version");
                ret->handover.successor = json_is_true(json_object_get(json, "heir_has_last"));
                ret->handover.all = json_is_true(json_object_get(json, "all_have_last"));
                ret->fork.timeline = (uint64_t)json_get_integer(json, "fork_line");
                ret->fork.base_line = (uint64_t)json_get_integer(json, "base_line");
                ret->fork.base_version = (uint64_t)json_get_integer(json, "base_version");
                ret->fork.changed_line = (uint64_t)json_get_integer(json, "changed_line");
                ret->connected = json_is_true(json_object_get(json, "connected"));
                ret->sent_ms = json_get_integer(json, "sent_ms");
                ret->received_ms = json_get_integer(json, "received_ms");
                ret->idle_ms = json_get_integer(json, "idle_ms");
                ret->chosen = json_is_true(json_object_get(json, "chosen"));
                ret->unfinished = (uint64_t)json_get_integer(json, "unfinished");
                ret->behind_ms = json_get_integer(json, "behind_ms");
                ret->quarantined_count = (uint64_t)json_get_integer(json, "aside");
                text_copy(ret->text, sizeof(ret->text), json_string_value(json_object_get(json, "text")));
                text_sanitize(ret->text);
                text_sanitize(copy_optional_string(json, "lacks", ret->lacks, sizeof(ret->lacks)));
                text_sanitize(copy_optional_string(json, "large_files", ret->large_files,
                                                   sizeof(ret->large_files)));
                text_sanitize(copy_optional_string(json, "progress", ret->progress, sizeof(ret->progress)));
                decode_replicas(json_object_get(json, "receivers"), ret);
                decode_problems(json_object_get(json, "problems"), ret);
        }
        json_decref(json);
        return good;
}
