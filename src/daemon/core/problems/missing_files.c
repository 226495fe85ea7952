/* Exchanges and evaluates the reports of missing files (missing_files.h). docs/internals/protocol.md describes a
 * report, and monitor/inspect/names.c writes it. */
#include "daemon/core/problems/missing_files.h"

#include "base/child/child.h"
#include "base/cleanup.h"
#include "base/path.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "config/same.h"
#include "daemon/core/group/verification.h"
#include "daemon/core/problems/inspection.h"

#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#define SCAN_INTERVAL  span_s(10)
#define RETURN_TIMEOUT span_s(90)

static struct {
        struct transfer *transfer;
        json_t *report[NODES_MAX]; /* NULL if there is none */
        bool takes_part[NODES_MAX];
        uint32_t asked; /* this node's latest request for new reports */
        uint32_t recheck_generation;
        uint64_t online;
        instant silent_until; /* After this time, a node that has sent nothing is not awaited. */

        struct child *child;
        int reply_fd;
        instant scan_at;

        struct core_pending_command delayed[CORE_PENDING_COMMANDS_MAX];
        size_t delayed_count;
        instant delayed_until;
        bool is_resuming;

        uint32_t returning_group;
        instant returning_until;
} files;

static bool is_used(const struct config *c)
{
        for (size_t g = 0; g < c->group_count; g++)
                if (c->group[g].same)
                        return true;
        return false;
}

static const char *node_name(const struct core *core, int node)
{
        return core->config->node[node].name;
}

static instant answer_deadline(const struct core *core)
{
        return instant_add(instant_now(),
                           span_max(span_s(5), span_multiply(cluster_timing(core->cluster).heartbeat, 30)));
}

static void ask_for_reports(void)
{
        files.asked++;
        files.scan_at = INSTANT_LONG_AGO;
}

/* --- Evaluation --- */

/* Returns the latest request of the node that this node knows of, or -1. */
static json_int_t find_request(const struct core *core, int node)
{
        return node == core->self ? files.asked
                                  : json_get_integer_or(json_object_get(files.report[node], "asked"),
                                                        node_name(core, node), -1);
}

/* Returns whether the node has read its files after all known requests, or sends no reports. */
static bool is_current(const struct core *core, int node)
{
        const json_t *asked = json_object_get(files.report[node], "asked");

        if (!asked)
                return node != core->self && !files.takes_part[node] &&
                       instant_reached(instant_now(), files.silent_until);
        for (int i = 0; i < (int)core->config->node_count; i++)
                if (files.online >> i & 1 && find_request(core, i) >= 0 &&
                    json_get_integer_or(asked, node_name(core, i), -1) != find_request(core, i))
                        return false;
        return true;
}

static const json_t *find_path(int node, const char *path)
{
        return json_object_get(json_object_get(files.report[node], "paths"), path);
}

struct comparison {
        enum verification result;
        const char *file, *public_name; /* what is missing, or NULL */
};

/* Determines whether the node `to` has all files of the node `from`. */
static struct comparison compare(const struct core *core, int from, int to, const char *path)
{
        const json_t *source = find_path(from, path), *target = find_path(to, path),
                     *lacks = json_object_get(json_object_get(source, "lacks"), node_name(core, to));
        const char *digest = json_get_string(target, "digest");

        if (!source || !target || json_has_string(source, "digest", digest))
                return (struct comparison){VERIFICATION_PASSED};
        if (json_object_get(source, "error") || json_object_get(target, "error"))
                return (struct comparison){VERIFICATION_FAILED};
        if (!json_has_string(lacks, "digest", digest))
                return (struct comparison){VERIFICATION_PENDING};
        if (!json_get_string(lacks, "file")[0])
                return (struct comparison){VERIFICATION_PASSED};
        return (struct comparison){VERIFICATION_FAILED, json_get_string(lacks, "file"),
                                   json_get_string(lacks, "public")};
}

/* Returns the online node whose files the group uses, or -1. */
static int find_owner(const struct core *core, int group)
{
        const struct assignment *a = core_assignment(core, group);

        return a && !core->config->group[group].everywhere && a->owner != NODE_NONE &&
                               files.online >> a->owner & 1
                       ? a->owner
                       : -1;
}

/* Returns the node's verification, and in `ret_path` the path that causes it, if any. A node with a failure record
 * is no target anyway, and its verification tells whether a retry is worthwhile. */
static enum verification verify_node(const struct core *core, int group, int node, const char **ret_path)
{
        const struct config_group *g = &core->config->group[group];
        int owner = g->same ? find_owner(core, group) : -1;
        enum verification worst = VERIFICATION_PASSED;

        if (owner < 0 || owner == node || !core_group_has_node(g, node) ||
            core_assignment(core, group)->failed >> node & 1)
                return VERIFICATION_PASSED;
        if (!is_current(core, owner) || !is_current(core, node))
                return VERIFICATION_PENDING;
        for (char **path = g->same; *path; path++) {
                enum verification v = compare(core, owner, node, *path).result;
                if (v > worst && !problem_is_accepted(core->config->accept, problem_same_path_differs.code,
                                                      PATH_FORMAT("path %s", *path))) {
                        worst = v;
                        *ret_path = *path;
                }
        }
        return worst;
}

enum verification core_missing_files_verify(const struct core *core, int group)
{
        const struct cluster_group *g = &core->settings->group[group];
        const char *path;

        for (uint64_t unit = files.returning_group ? g->with | 1ULL << group : 0; unit; unit &= unit - 1)
                if (core->settings->group[__builtin_ctzll(unit)].id == files.returning_group)
                        return VERIFICATION_PASSED;
        return verify_node(core, group, core->self, &path);
}

void core_missing_files_expect_return(uint32_t group_id)
{
        files.returning_group = group_id;
        files.returning_until = instant_add(instant_now(), RETURN_TIMEOUT);
}

/* --- Messages --- */

/* Returns the option that keeps `haven copy` on the node from removing a file, unless it is known to remove none. */
static const char *choose_copy_option(const struct core *core, int node, const char *path)
{
        for (int i = 0; i < (int)core->config->node_count; i++)
                if (files.online >> i & 1 &&
                    (!files.report[i] || compare(core, i, node, path).result != VERIFICATION_PASSED))
                        return "--if-missing ";
        return "";
}

bool core_missing_files_describe(const struct core *core, uint64_t groups, int node, bool is_public,
                                 char *text, size_t size)
{
        for (; groups && files.online >> node & 1; groups &= groups - 1) {
                int group = __builtin_ctzll(groups), owner = find_owner(core, group);
                const char *path = nullptr;
                if (verify_node(core, group, node, &path) == VERIFICATION_PASSED)
                        continue;
                struct comparison c =
                        path ? compare(core, owner, node, path) : (struct comparison){VERIFICATION_PENDING};
                if (c.file)
                        text_format(text, size, "%s lacks %s; run 'haven copy %s%s' on %s",
                                    node_name(core, node), is_public ? c.public_name : c.file,
                                    choose_copy_option(core, owner, path), path, node_name(core, owner));
                else if (c.result == VERIFICATION_PENDING)
                        text_format(text, size,
                                    "%s and %s have not finished comparing the files of 'same'; try again",
                                    node_name(core, owner), node_name(core, node));
                else
                        text_format(text, size, "cannot compare %s",
                                    json_get_string(find_path(json_object_get(find_path(node, path), "error")
                                                                      ? node
                                                                      : owner,
                                                              path),
                                                    "error"));
                text_sanitize(text);
                return true;
        }
        return false;
}

/* A file that only this node has comes first, because the usual copy from the owner would remove it. */
void core_missing_files_explain_problem(const struct core *core, int group, const char *path,
                                        struct problem *p)
{
        const char *self = node_name(core, core->self);
        int owner = find_owner(core, group);

        for (int i = 0; i < (int)core->config->node_count; i++) {
                if ((owner >= 0 && i != owner) ||
                    !config_group_keeps_same(&core->config->group[group], i, path))
                        continue;
                const char *other = node_name(core, i), *own = compare(core, core->self, i, path).public_name,
                           *file = own ? own : compare(core, i, core->self, path).public_name;
                if (!file)
                        continue;
                text_format(p->cause, sizeof(p->cause), "%s differs: %s lacks %s, which %s has%s", path,
                            own ? other : self, file, own ? self : other,
                            !own && i == owner ? "; planned moves to that node are refused" : "");
                text_sanitize(p->cause);
                if (own) {
                        problem_set_remedy(
                                p,
                                "run 'haven copy --if-missing %s' on %s, or delete the file there if it is obsolete",
                                path, self);
                        return;
                }
                problem_set_remedy(p, "run 'haven copy %s%s' on %s", choose_copy_option(core, i, path), path,
                                   other);
        }
}

/* --- The exchange --- */

int core_missing_files_open(void)
{
        files.transfer = transfer_new(randombytes_random());
        files.asked = randombytes_random();
        files.scan_at = INSTANT_LONG_AGO;
        return files.transfer ? 0 : -ENOMEM;
}

void core_missing_files_close(void)
{
        for (size_t i = 0; i < files.delayed_count; i++)
                api_reply_send(files.delayed[i].reply, -EBUSY, "havend is stopping or restarting; try again");
        if (files.child) {
                child_abandon_and_kill(files.child, 0);
                cleanup_close(&files.reply_fd);
        }
        for (int i = 0; i < NODES_MAX; i++)
                json_decref(files.report[i]);
        transfer_free(files.transfer);
        memset(&files, 0, sizeof(files));
}

void core_missing_files_reset_peer(const struct core *core, int node)
{
        if (node == core->self)
                return;
        transfer_reset_peer(files.transfer, node);
        json_decref(files.report[node]);
        files.report[node] = nullptr;
        files.takes_part[node] = false;
}

bool core_missing_files_write(int node, struct writer *w)
{
        return files.transfer && transfer_write(files.transfer, node, instant_now(), w);
}

/* No heartbeat may acknowledge or answer a report before it shows the verification that follows from it. */
static void store_report(struct core *core, int node, json_t *report)
{
        json_decref(files.report[node]);
        files.report[node] = report;
        core_verification_update(core);
}

void core_missing_files_read(struct core *core, int node, struct reader *r)
{
        instant now = instant_now();
        size_t size;

        if (!files.transfer)
                return;
        files.takes_part[node] = true;
        const uint8_t *text = transfer_read(files.transfer, node, now, r)
                                      ? transfer_peer_report(files.transfer, node, now, span_s(1), &size)
                                      : nullptr;
        if (!text)
                return;
        files.scan_at = INSTANT_LONG_AGO;
        store_report(core, node, json_loadb((const char *)text, size, 0, nullptr));
}

static void on_scan_exit(void *user, int status)
{
        struct core *core = user;
        json_auto_t *report = core_inspection_take_reply(&files.reply_fd, status);
        bool is_new = json_object_get(report, "asked") && !json_equal(report, files.report[core->self]);
        char *text = is_new ? json_dumps(report, JSON_COMPACT) : nullptr;

        files.child = nullptr;
        if (!text || strlen(text) > TRANSFER_BYTES_MAX) {
                free(text);
                return;
        }
        store_report(core, core->self, json_incref(report));
        transfer_publish(files.transfer, (uint8_t *)text, strlen(text), instant_now());
}

/* A failure leaves this node's verification pending, and the periodic inspection reports the cause. */
static void start_scan(struct core *core)
{
        const struct config *c = core->config;
        json_t *paths = json_array(), *asked = json_object(), *reports = json_object();
        json_auto_t *request = json_pack("{s:s, s:o, s:o, s:o}", "self", node_name(core, core->self), "names",
                                         paths, "asked", asked, "reports", reports);

        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (char **path = g->same; path && *path && core_group_has_node(g, core->self); path++)
                        json_array_append_new(paths, json_string(*path));
        for (int i = 0; i < (int)c->node_count; i++) {
                if (find_request(core, i) >= 0)
                        json_object_set_new(asked, node_name(core, i), json_integer(find_request(core, i)));
                json_object_set(reports, node_name(core, i), files.report[i]);
        }
        files.scan_at = instant_add(instant_now(), SCAN_INTERVAL);
        (void)core_inspection_start_helper(core, request, on_scan_exit, &files.child, &files.reply_fd);
}

/* --- Commands --- */

static bool may_cause_planned_move(const struct request *r)
{
        return !r->force && !r->accept_loss &&
               (r->type == REQUEST_MOVE || r->type == REQUEST_STANDBY || r->type == REQUEST_ONLINE ||
                r->type == REQUEST_CLEAR || (r->type == REQUEST_DRILL && strcmp(r->text, "end") != 0));
}

bool core_missing_files_delay_command(struct core *core, const struct request *request,
                                      struct api_reply *reply)
{
        if (!files.transfer || files.is_resuming || !may_cause_planned_move(request) ||
            !is_used(core->config))
                return false;
        if (files.delayed_count == CORE_PENDING_COMMANDS_MAX) {
                api_reply_send(reply, -EBUSY, cluster_command_error_text(COMMAND_ERR_BUSY));
                return true;
        }
        files.delayed[files.delayed_count++] =
                (struct core_pending_command){.reply = reply, .command = *request};
        files.delayed_until = answer_deadline(core);
        ask_for_reports();
        return true;
}

/* Returns whether all online nodes have compared their files, and have received this node's report. */
static bool is_settled(const struct core *core)
{
        const char *path;

        for (int node = 0; node < (int)core->config->node_count; node++) {
                if (!(files.online >> node & 1))
                        continue;
                if (!is_current(core, node))
                        return false;
                for (int g = 0; g < (int)core->config->group_count; g++) {
                        int owner = find_owner(core, g);
                        if (verify_node(core, g, node, &path) == VERIFICATION_PENDING)
                                return false;
                        /* choose_copy_option() needs the other direction. */
                        for (char **each = core->config->group[g].same; owner >= 0 && each && *each; each++)
                                if (compare(core, node, owner, *each).result == VERIFICATION_PENDING)
                                        return false;
                }
        }
        return !transfer_is_pending(files.transfer, instant_now());
}

static void resume_commands(struct core *core)
{
        files.is_resuming = true;
        for (size_t i = 0; i < files.delayed_count; i++)
                core_handle_command(core, &files.delayed[i].command, files.delayed[i].reply);
        files.delayed_count = 0;
        files.is_resuming = false;
}

void core_missing_files_update(struct core *core, uint32_t recheck_generation)
{
        instant now = instant_now();
        uint64_t online = 1ULL << core->self;

        for (int i = 0; i < (int)core->config->node_count; i++)
                online |= (uint64_t)core_is_online_peer(core, i, now) << i;
        if (online & ~files.online || recheck_generation != files.recheck_generation) {
                files.silent_until = answer_deadline(core);
                ask_for_reports();
        }
        files.online = online;
        files.recheck_generation = recheck_generation;
        if (files.returning_group && (instant_reached(now, files.returning_until) ||
                                      cluster_holds_group(core->cluster, files.returning_group)))
                files.returning_group = 0;
        if (!files.child && instant_reached(now, files.scan_at) && is_used(core->config))
                start_scan(core);
        if (files.delayed_count > 0 && !files.is_resuming &&
            (is_settled(core) || instant_reached(now, files.delayed_until)))
                resume_commands(core);
}
