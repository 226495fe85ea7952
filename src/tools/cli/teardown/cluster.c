/* The steps of `haven teardown` that need the running cluster (teardown.h). They use haven's other commands. */
#include "tools/cli/teardown/teardown.h"

#include "api/view.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/memory_file.h"
#include "base/text.h"
#include "resource/types/volume/settings.h"
#include "state/paths.h"
#include "tools/cli/connection.h"
#include "tools/cli/tools.h"

#include <libgen.h>
#include <stdlib.h>
#include <unistd.h>

#define EMPTYING_CONFIG  (PATH_STATE_DEFAULT "/teardown.conf")
#define INDENT           "    "
#define POLL_INTERVAL_US 200000
#define KEEPER_TIMEOUT   span_s(120)
#define SETTLE_TIMEOUT   span_s(60)
#define HAVEN(socket, ...)                                                                                   \
        TOOL_ARGV(PATH_FORMAT("/proc/%d/exe", (int)getpid()), "--socket", socket, __VA_ARGS__)

struct view *teardown_fetch_status(const char *socket)
{
        json_auto_t *answer = cli_send_quietly(socket, "command", "status", CLI_QUERY_TIMEOUT_S);

        return answer ? cli_decode_status(answer) : nullptr;
}

static bool is_elsewhere(const struct view *v, const struct view_group *g)
{
        return !g->everywhere && g->node[0] && strcmp(g->node, v->self) != 0;
}

/* A primary has the current data, even if a later resource of its group fails. */
static bool has_current_data(const struct view *v, const struct view_group *g)
{
        if (g->everywhere)
                return true;
        if (strcmp(g->node, v->self) != 0 || g->maintenance[0] || v->maintenance)
                return false;
        for (const struct view_replica *r = g->replica; r < g->replica + g->replica_count; r++)
                if (strcmp(r->node, v->self) == 0)
                        return strcmp(r->role, "leads") == 0;
        return strcmp(g->state, "started") == 0;
}

static const struct view_group *find_unproven_group(const struct view *v, bool is_trusted)
{
        for (const struct view_group *g = v->group; g < v->group + v->group_count; g++)
                if (is_elsewhere(v, g) || (!is_trusted && !has_current_data(v, g)))
                        return g;
        return nullptr;
}

static bool move_groups_here(const char *socket, const struct config *c, bool is_trusted)
{
        for (const struct config_group *group = c->group; group < c->group + c->group_count; group++) {
                auto_free struct view *v = teardown_fetch_status(socket);
                const struct view_group *g = v ? view_find_group(v, group->name) : nullptr;
                if (!g || !is_elsewhere(v, g))
                        continue;
                const char *force = is_trusted && g->forecast.switchover_loses ? "--force" : nullptr;
                if (!tool_run_visibly(HAVEN(socket, "move", g->name, v->self, force), nullptr))
                        return false;
        }
        return true;
}

/* Waits while a group is only starting. */
static bool verify_groups(const char *socket, bool is_trusted)
{
        for (instant until = instant_add(instant_now(), SETTLE_TIMEOUT);; usleep(POLL_INTERVAL_US)) {
                auto_free struct view *v = teardown_fetch_status(socket);
                if (!v || !v->quorum_held) {
                        cli_fail("this node has lost its quorum; see 'haven status'");
                        return false;
                }
                const struct view_group *g = find_unproven_group(v, is_trusted);
                if (!g)
                        return true;
                if (TEXT_IS_ONE_OF(g->state, "starting", "stopping") && instant_before(instant_now(), until))
                        continue;
                cli_fail(
                        "group %s is stopped or in maintenance here, so another node might have newer data; start it on this node, or add --force to use this node's data",
                        g->name);
                return false;
        }
}

bool teardown_gather_groups(const char *socket, const struct config *c, bool is_trusted)
{
        if (!move_groups_here(socket, c, is_trusted) || !verify_groups(socket, is_trusted))
                return false;
        auto_free struct view *v = teardown_fetch_status(socket);
        for (int i = 0; v && i < v->node_count; i++)
                if (!v->node[i].self &&
                    !tool_run(HAVEN(socket, "standby", "--force", v->node[i].name), nullptr))
                        return false;
        return v && verify_groups(socket, is_trusted);
}

/* --- Volumes --- */

static bool holds_data(const struct config_group *g, const struct config_resource *r)
{
        return r->kind == RESOURCE_VOLUME &&
               access(PATH_FORMAT(PATH_STATE_DEFAULT "-data/%s.%s/" VOLUME_IN_USE_FILE, g->name, r->name),
                      F_OK) == 0;
}

static bool any_volume_holds_data(const struct config *c)
{
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (size_t i = 0; i < g->resource_count; i++)
                        if (holds_data(g, &g->resource[i]))
                                return true;
        return false;
}

/* Edits the canonical text, in which each setting has a line, and the indentation shows the nesting. A volume is emptied only
 * while its group runs, so a group that fails loses its other sections. */
static char *build_emptying_text(const struct config *c, const struct view *v)
{
        auto_free char *canonical = config_reparsable_text(c);
        bool is_failing = false, in_volume = false, skips = false;
        char *text = nullptr, name[NAME_SIZE];
        size_t size;
        FILE *to = memory_stream_open(&text, &size);

        for (char *rest = canonical, *line; (line = strsep(&rest, "\n"));) {
                if (line[0] != ' ') {
                        const struct view_group *g =
                                sscanf(line, "group %31s", name) == 1 ? view_find_group(v, name) : nullptr;
                        is_failing = g && strcmp(g->state, "started") != 0;
                } else if (strspn(line, " ") == strlen(INDENT) && text_ends_with(line, "{")) {
                        in_volume = text_starts_with(line, INDENT "volume ");
                        skips = is_failing && !in_volume;
                }
                if (in_volume && strcmp(line, INDENT "}") == 0)
                        fputs(INDENT INDENT "empty = yes\n", to);
                if (!skips && !(in_volume && text_starts_with(line, INDENT INDENT "empty = ")))
                        fprintf(to, "%s\n", line);
                if (strcmp(line, INDENT "}") == 0)
                        in_volume = skips = false;
        }
        fclose(to);
        return text;
}

/* Returns what keeps the volumes from being emptied, or "". */
static const char *find_obstacle(const struct view *v)
{
        for (const struct problem *p = v->problem; p < v->problem + v->problem_count; p++)
                if (strcmp(p->code, "volume-failing") == 0)
                        return p->cause;
        for (const struct view_group *g = v->group; g < v->group + v->group_count; g++)
                if (TEXT_IS_ONE_OF(g->state, "blocked", "stopped") || g->maintenance[0])
                        return g->maintenance[0] ? "a group is in maintenance" : g->text;
        return "";
}

/* The copy has no time limit. */
static bool wait_for_empty_volumes(const char *socket, const struct config *c)
{
        char reported[PROBLEM_TEXT_SIZE] = "";

        for (; any_volume_holds_data(c); usleep(POLL_INTERVAL_US)) {
                auto_free struct view *v = teardown_fetch_status(socket);
                if (!v) {
                        cli_fail("havend has stopped; run 'systemctl start havend', and repeat this command");
                        return false;
                }
                const char *obstacle = find_obstacle(v);
                if (obstacle[0] && strncmp(obstacle, reported, sizeof(reported) / 2) != 0) {
                        text_copy(reported, sizeof(reported), obstacle);
                        printf("waiting until this is corrected: %s\n", reported);
                }
        }
        return true;
}

bool teardown_empty_volumes(const char *socket, const struct config *c)
{
        if (!any_volume_holds_data(c))
                return true;
        auto_free struct view *v = teardown_fetch_status(socket);
        if (!v || !v->quorum_held) {
                cli_fail(
                        "a volume holds data, and can be emptied only while havend runs and has a quorum; see 'haven status'");
                return false;
        }
        auto_free char *text = build_emptying_text(c, v);
        int error = file_replace(EMPTYING_CONFIG, text, strlen(text), 0600);
        if (error) {
                cli_fail("cannot write %s: %s", EMPTYING_CONFIG, strerror(-error));
                return false;
        }
        puts("copying the volumes to this server's own disks");
        return tool_run(HAVEN(socket, "apply", "--force", "--no-wait", EMPTYING_CONFIG), nullptr) &&
               wait_for_empty_volumes(socket, c);
}

/* --- The other nodes --- */

void teardown_dismiss_nodes(const char *socket, const json_t *plan)
{
        json_auto_t *request = json_pack("{s:O}", "teardown", plan);
        auto_free char *text = json_dumps(request, JSON_COMPACT);
        auto_free struct view *v = teardown_fetch_status(socket);
        char helper[PATH_SIZE], directory[PATH_SIZE];

        if (!v)
                return;
        (void)tool_test(HAVEN(socket, "silence", "10m", v->cluster, "the cluster is being ended"));
        text_copy(directory, sizeof(directory), socket);
        auto_free char *output = text && path_find_program("haven-admin", helper) == 0
                                         ? TOOL_READ(helper, "teardown", dirname(directory), text)
                                         : nullptr;
        json_auto_t *leaving = json_object();
        set_add_words(leaving, output ? output : "");
        for (const struct view_node *n = v->node; n < v->node + v->node_count; n++)
                if (json_object_get(leaving, n->name))
                        printf("%s leaves the cluster, and stops havend\n", n->name);
                else if (!n->self)
                        printf("%s cannot be reached, and has outdated data; on %s, run: systemctl disable --now havend\n",
                               n->name, n->name);
}

void teardown_wait_for_keeper(const char *socket, const json_t *plan)
{
        for (instant until = instant_add(instant_now(), KEEPER_TIMEOUT); instant_before(instant_now(), until);
             usleep(POLL_INTERVAL_US)) {
                auto_free struct view *v = teardown_fetch_status(socket);
                const struct view_node *keeper =
                        v ? view_find_node(v, json_get_string(plan, "keeper")) : nullptr;
                if (!keeper || strcmp(keeper->state, "offline") == 0)
                        return;
        }
}
