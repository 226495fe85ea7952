/* Starts the groups that `haven apply` has added, and polls the status of havend until they have started.
 * Runs in haven-admin. */
#include "tools/admin/change/added_groups.h"

#include "base/json.h"

#include <unistd.h>

/* How long to keep waiting for a group that is stopped or failed. It can be in that state briefly between two
 * attempts to start it. */
#define GROUP_STATE_SETTLE_TIME span_s(3)

/* A new group needs an explicit start request. A group of the same name may have been stopped and removed
 * earlier, for example by a rollback, and the cluster still remembers that it was stopped. */
void admin_start_added_groups(const struct admin_session *s, const struct config *fresh, json_t *added)
{
        char why[ADMIN_ERROR_SIZE];

        for (size_t i = 0; i < fresh->group_count; i++) {
                const struct config_group *g = &fresh->group[i];
                if (g->policy.initial_state != INITIAL_STARTED || config_find_group(s->config, g->name) >= 0)
                        continue;
                json_t *response = admin_daemon_request(
                        s->run_dir, json_pack("{s:s, s:s}", "command", "start", "group", g->name), why);
                json_array_append_new(added, json_pack("{s:s, s:o*}", "group", g->name, "error",
                                                       response ? NULL : admin_sanitize_text(why)));
                json_decref(response);
        }
}

static bool has_state(const json_t *entry, const char *state)
{
        return strcmp(json_get_string(entry, "state"), state) == 0;
}

/* Copies the group's state from `status` to `entry`. `missing` is the reason to report if the status lacks
 * the group. */
static void update_group_state(json_t *entry, const json_t *status, const char *missing)
{
        const json_t *groups = json_object_get(status, "groups"), *g = NULL;

        for (size_t i = 0; i < json_array_size(groups); i++)
                if (strcmp(json_get_string(json_array_get(groups, i), "name"),
                           json_get_string(entry, "group")) == 0)
                        g = json_array_get(groups, i);
        const char *state = g ? json_get_string(g, "state") : "unknown", *node = json_get_string(g, "node"),
                   *reason = g ? json_get_string(g, "text") : missing;
        json_object_set_new(entry, "state", json_string(state));
        json_object_set_new(entry, "text",
                            json_sprintf("%s%s%s%s%s", state, node[0] ? " on " : "", node,
                                         reason[0] ? ": " : "", reason));
}

static void wait_for_stable_group_states(const char *run_dir, json_t *added, span limit)
{
        instant end = instant_add(instant_now(), limit),
                settled = instant_add(instant_now(), GROUP_STATE_SETTLE_TIME);

        for (;; usleep(100000)) {
                char why[ADMIN_ERROR_SIZE] = "the group is not in the status of this node";
                json_t *response =
                        admin_daemon_request(run_dir, json_pack("{s:s}", "command", "status"), why);
                instant now = instant_now();
                bool all_started = true;

                for (size_t i = 0; i < json_array_size(added); i++) {
                        json_t *entry = json_array_get(added, i);
                        update_group_state(entry, json_object_get(response, "view"), why);
                        all_started &= has_state(entry, "started");
                        if (has_state(entry, "starting") || has_state(entry, "stopping") ||
                            has_state(entry, "unknown"))
                                settled = instant_add(now, GROUP_STATE_SETTLE_TIME);
                }
                json_decref(response);
                if (all_started || instant_reached(now, settled) || instant_reached(now, end))
                        return;
        }
}

bool admin_wait_for_added_groups(const char *run_dir, json_t *added, span limit,
                                 char why[static ADMIN_ERROR_SIZE])
{
        why[0] = '\0';
        if (json_array_size(added) > 0)
                wait_for_stable_group_states(run_dir, added, limit);
        for (size_t i = 0; i < json_array_size(added); i++) {
                json_t *entry = json_array_get(added, i);
                const char *name = json_get_string(entry, "group");

                if (has_state(entry, "failed") || has_state(entry, "blocked") || has_state(entry, "unknown"))
                        admin_fail(why, "%sgroup %s has not started; see 'haven explain %s'\n", why, name,
                                   name);
                else if (has_state(entry, "stopped") && json_get_string(entry, "error")[0])
                        admin_fail(why, "%scannot start group %s: %s; run 'haven start %s'\n", why, name,
                                   json_get_string(entry, "error"), name);
                json_object_del(entry, "error");
        }
        return why[0] == '\0';
}
