/* `haven apply` and `haven confirm`: the coordinator of a configuration change, which runs in haven-admin.
 *
 * The coordinator locks all online nodes, has each of them check and stage the new version, and then has all
 * of them commit. The change is decided as soon as one node has committed, because that node passes the
 * version on to the others (sync.c). If a node fails to reload, or a group that served before does
 * not come up again, the coordinator reverts the version. */
#include "base/cleanup.h"
#include "base/json.h"
#include "base/system/memory_file.h"
#include "config/output/diff.h"
#include "tools/admin/admin.h"
#include "tools/admin/change/named_files.h"
#include "tools/admin/change/prediction.h"
#include "tools/admin/change/verification.h"
#include "tools/admin/snapshot.h"
#include "tools/admin/version_store.h"

#include <signal.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

/* --- Lost updates --- */

/* Detects a configuration file that is based on an older version than the one in effect. */

/* Returns the differences between two snapshots as the keys of an object. */
static json_t *list_differences(const json_t *from, const json_t *to)
{
        auto_config struct config *a = snapshot_parse_config(from), *b = snapshot_parse_config(to);
        json_t *set = json_object();
        auto_free char *text = nullptr;
        size_t size;
        FILE *stream = memory_stream_open(&text, &size);

        if (a && b)
                config_diff(a, b, stream);
        fclose(stream);
        for (char *line, *rest = text; (line = strsep(&rest, "\n"));)
                if (line[0])
                        json_object_set_new(set, line, json_true());
        return set;
}

static bool has_same_member(const json_t *a, const json_t *b, const char *name)
{
        return json_equal(json_object_get(a, name), json_object_get(b, name));
}

/* Fails if the new version `fresh` would undo all changes of the version `current` by accident. That is assumed if
 * `current` comes from another user or node, and `fresh` either has further changes or was read from a file that is
 * older than `current`. `file_time` is the time at which that file was written. */
static bool admin_check_for_lost_update(const json_t *current, const json_t *fresh, json_int_t file_time,
                                        char why[static ADMIN_ERROR_SIZE])
{
        const json_t *in_effect = json_object_get(current, "next");
        const char *line = nullptr, *each;
        json_t *unused;

        if (!current || version_get_state(current) == VERSION_REVERTED ||
            (has_same_member(current, fresh, "user") && has_same_member(current, fresh, "node")) ||
            !has_same_member(in_effect, json_object_get(fresh, "previous"), "digest"))
                return true;
        json_auto_t *undo = list_differences(in_effect, json_object_get(current, "previous"));
        json_auto_t *change = list_differences(in_effect, json_object_get(fresh, "next"));
        bool undoes = json_object_size(change) > json_object_size(undo) ||
                      file_time < json_get_integer(current, "time");
        json_object_foreach (undo, each, unused) {
                undoes &= json_object_get(change, each) != nullptr;
                line = line ? line : each;
        }
        if (undoes && line)
                admin_fail(why,
                           "the file would undo version %lld, which %s applied on %s (%s)\n"
                           "make your change again with 'haven edit'; to undo that version, add --force",
                           (long long)json_get_integer(current, "number"), json_get_string(current, "user"),
                           json_get_string(current, "node"), line);
        return !undoes || !line;
}

/* --- The transaction --- */

#define EARLIER_CONFIG_DIGESTS_MAX 64

struct apply_transaction {
        struct admin_session *session;
        struct admin_session *hold; /* the unlocked session that holds new volumes back, or NULL */
        const json_t *args;
        /* each node's configuration state, from its response to the request "lock"; NULL for an offline
         * node */
        json_t *node_state[NODES_MAX];
        /* the newest configuration version that any node has, or NULL; points into `node_state` */
        json_t *current_version;
        json_t *version;            /* the configuration version that is being applied */
        json_t *result;             /* the output for --json */
        struct config *fresh;       /* the configuration of `version` */
        struct service_watch watch; /* the groups that must serve after the change */
        int64_t committed_us;       /* UTC time at which the commit began */
        size_t notes_shown;
        bool changes_arbiter, adds_volume;
        bool quiet; /* --json is set, so no text is printed */
};

static bool begin_transaction(struct apply_transaction *apply, const char *run_dir,
                              char why[static ADMIN_ERROR_SIZE])
{
        struct admin_session *s = apply->session = admin_session_new(run_dir, why);

        apply->quiet = json_get_bool(apply->args, "json");
        if (!s)
                return false;
        if (!json_get_string(s->status, "leader")[0])
                return admin_fail(why, "the cluster has no leader; see 'haven status'");
        if (!admin_session_connect(s, true, why) || !admin_session_lock(s, why))
                return false;
        for (int i = 0; i < s->count; i++) {
                apply->node_state[i] = json_incref(s->node[i].response);
                if (admin_compare_versions(json_object_get(apply->node_state[i], "version"),
                                           apply->current_version) > 0)
                        apply->current_version = json_object_get(apply->node_state[i], "version");
        }
        json_auto_t *digest = snapshot_digest(s->config);
        bool same = json_equal(digest, json_object_get(apply->node_state[s->self], "running"));
        return same ||
               admin_fail(
                       why,
                       "another command has just changed the configuration; review that change, and try again");
}

static void end_transaction(struct apply_transaction *apply)
{
        for (int i = 0; i < NODES_MAX; i++)
                json_decref(apply->node_state[i]);
        json_decref(apply->version);
        json_decref(apply->result);
        config_free(apply->fresh);
        admin_session_free(apply->session);
}

/* --- The new version --- */

/* Returns a snapshot of this node's configuration files from which `node` has been deleted, or NULL with the
 * reason in `why`. The files must match the running configuration, so that unrelated edits do not take effect
 * along with the removal. */
static json_t *build_config_without_node(const struct apply_transaction *apply, const char *node,
                                         char why[static ADMIN_ERROR_SIZE])
{
        const json_t *own = apply->node_state[apply->session->self], *disk = json_object_get(own, "disk");

        if (apply->session->count == 2 && apply->session->config->arbiter.type != ARBITER_NONE)
                admin_fail(
                        why,
                        "cannot remove node %s, because the arbiter needs two nodes; add a node first, or see haven-apply(8) to continue with one",
                        node);
        else if (apply->session->node[config_find_node(apply->session->config, node)].online)
                admin_fail(
                        why,
                        "cannot remove node %s while it is online; stop havend there, and run this command on another node",
                        node);
        else if (!snapshot_matches_config(disk, apply->session->config))
                admin_fail(why, "%s has changes that are not in effect; apply or undo them first",
                           json_get_string(own, "path"));
        else
                return snapshot_without_node(disk, json_get_string(own, "path"), node, why);
        return nullptr;
}

static json_t *build_new_config_snapshot(struct apply_transaction *apply, char why[static ADMIN_ERROR_SIZE])
{
        const char *file = json_get_string(apply->args, "file");

        if (json_get_string(apply->args, "remove_node")[0])
                return build_config_without_node(apply, json_get_string(apply->args, "remove_node"), why);
        if (!json_get_integer(apply->args, "restore"))
                return snapshot_from_validated_files(
                        file[0] ? file : json_get_string(apply->node_state[apply->session->self], "path"),
                        json_object_get(apply->result, "notes"), why);
        json_auto_t *request =
                json_pack("{s:s, s:I}", "op", "snapshot", "number", json_get_integer(apply->args, "restore"));
        json_t *snapshot = nullptr;
        /* Ask the online nodes in turn for the version to restore. A single node may lack it, if that node
         * was offline when the version was applied. */
        for (int i = 0; i < apply->session->count && !snapshot; i++)
                if (apply->node_state[i])
                        snapshot = json_object_get(
                                admin_session_request(apply->session, i, json_incref(request), why),
                                "snapshot");
        return json_incref(snapshot);
}

/* Returns a snapshot of the configuration that is in effect before the change. The original files, with their
 * comments, are used if the current version or any node's disk still has them. Otherwise the text is
 * generated from the loaded configuration. */
static json_t *find_running_config_snapshot(const struct apply_transaction *apply)
{
        if (snapshot_matches_config(version_snapshot_to_install(apply->current_version),
                                    apply->session->config))
                return json_incref(version_snapshot_to_install(apply->current_version));
        for (int i = 0; i < apply->session->count; i++)
                if (snapshot_matches_config(json_object_get(apply->node_state[i], "disk"),
                                            apply->session->config))
                        return json_incref(json_object_get(apply->node_state[i], "disk"));
        return snapshot_from_config(apply->session->config);
}

static json_t *list_earlier_config_digests(const struct apply_transaction *apply)
{
        json_t *ancestors = json_array();

        json_array_extend(ancestors, json_object_get(apply->current_version, "ancestors"));
        json_array_append(ancestors,
                          json_object_get(json_object_get(apply->current_version, "next"), "digest"));
        json_array_append_new(ancestors, snapshot_digest(apply->session->config));
        while (json_array_size(ancestors) > EARLIER_CONFIG_DIGESTS_MAX)
                json_array_remove(ancestors, 0);
        return ancestors;
}

/* Builds the record of the new configuration version, whose files are the snapshot `next`. Takes over the
 * caller's reference to `next`. */
static json_t *build_new_config_version(const struct apply_transaction *apply, json_t *next)
{
        json_int_t term = json_get_integer(apply->session->status, "term"), number = 0;
        json_t *previous = find_running_config_snapshot(apply);
        bool found = previous != version_snapshot_to_install(apply->current_version);
        uint8_t random[8];
        char id[2 * sizeof(random) + 1];

        /* Never use a lower election term than the current version has, because versions are ordered by term
         * first. The cluster's term can be lower, because terms start over if all nodes lose their persistent
         * state. */
        if (term < json_get_integer(apply->current_version, "term"))
                term = json_get_integer(apply->current_version, "term");
        for (int i = 0; i < apply->session->count; i++)
                if (number < json_get_integer(json_object_get(apply->node_state[i], "version"), "number"))
                        number = json_get_integer(json_object_get(apply->node_state[i], "version"), "number");
        randombytes_buf(random, sizeof(random));
        json_t *version =
                json_pack("{s:i, s:I, s:I, s:s, s:I, s:s, s:s, s:o, s:o, s:b, s:o}", "format", VERSION_FORMAT,
                          "term", term, "number", number + 1 + found, "id",
                          sodium_bin2hex(id, sizeof(id), random, sizeof(random)), "time",
                          (json_int_t)time(nullptr), "user", json_get_string(apply->args, "user"), "node",
                          apply->session->node[apply->session->self].name, "next", next, "previous", previous,
                          "found", found, "ancestors", list_earlier_config_digests(apply));
        version_set_state(version, json_get_integer(apply->args, "confirm_ms") ? VERSION_UNCONFIRMED
                                                                               : VERSION_APPLIED);
        return version;
}

/* Returns true if the snapshot `next` is already in effect, so that no new version is needed. Every online
 * node must have these files on disk and be running them. If a node is offline, the current version must also
 * contain `next`, because that node can only catch up by receiving a recorded version. */
static bool is_snapshot_in_effect(const struct apply_transaction *apply, const json_t *next)
{
        for (int i = 0; i < apply->session->count; i++)
                if (apply->node_state[i]
                            ? !snapshot_files_equal(json_object_get(apply->node_state[i], "disk"), next) ||
                                      !json_equal(json_object_get(apply->node_state[i], "running"),
                                                  json_object_get(next, "digest"))
                            : !snapshot_files_equal(version_snapshot_to_install(apply->current_version),
                                                    next))
                        return false;
        return true;
}

/* --- Output --- */

static void print_prefixed_lines(const char *prefix, const char *text)
{
        for (size_t n; *text; text += n + (text[n] == '\n')) {
                n = strcspn(text, "\n");
                printf("%s%.*s\n", prefix, (int)n, text);
        }
}

static void add_node_notes(struct apply_transaction *apply, int node, const json_t *response)
{
        const json_t *notes = json_object_get(response, "notes");

        for (size_t k = 0; k < json_array_size(notes); k++)
                json_array_append_new(json_object_get(apply->result, "notes"),
                                      json_sprintf("node %s: %s", apply->session->node[node].name,
                                                   json_string_value(json_array_get(notes, k))));
}

static void print_new_notes(struct apply_transaction *apply)
{
        const json_t *all = json_object_get(apply->result, "notes");

        for (; apply->notes_shown < json_array_size(all); apply->notes_shown++)
                if (!apply->quiet)
                        puts(json_string_value(json_array_get(all, apply->notes_shown)));
}

/* Adds the notes (messages for the operator) from each node's latest response to the JSON result, and prints
 * the notes that have not been printed yet. */
static void show_node_messages(struct apply_transaction *apply)
{
        for (int i = 0; i < apply->session->count; i++)
                add_node_notes(apply, i, apply->session->node[i].response);
        print_new_notes(apply);
}

/* Prints the settings that the new version changes. A node's list is printed separately if it differs from
 * this node's, which happens if that node was reloaded by hand or has missed an earlier change. */
static void show_differences(struct apply_transaction *apply)
{
        const char *own = json_get_string(
                json_object_get(apply->session->node[apply->session->self].response, "check"), "difference");
        json_t *differences = json_object();

        if (!apply->quiet) {
                puts("Changes:");
                print_prefixed_lines("  ", own[0] ? own : "no setting changes");
        }
        for (int i = 0; i < apply->session->count; i++) {
                const char *text = json_get_string(json_object_get(apply->session->node[i].response, "check"),
                                                   "difference");
                if (!apply->node_state[i])
                        continue;
                json_object_set_new(differences, apply->session->node[i].name, json_string(text));
                if (apply->quiet || strcmp(text, own) == 0)
                        continue;
                printf("Changes on %s, which has another configuration now:\n", apply->session->node[i].name);
                print_prefixed_lines("  ", text[0] ? text : "no setting changes");
        }
        json_object_set_new(apply->result, "differences", differences);
}

static void show_group_effects(struct apply_transaction *apply)
{
        const json_t *check = json_object_get(apply->session->node[apply->session->self].response, "check");
        const struct config *fresh = apply->fresh;
        json_t *effects = admin_predict_effects(apply->session, fresh, json_object_get(check, "resources"));

        for (size_t i = 0; i < json_array_size(effects) && !apply->quiet; i++)
                printf("%s  group %s %s\n", i ? "" : "Effects:\n",
                       json_get_string(json_array_get(effects, i), "group"),
                       json_get_string(json_array_get(effects, i), "text"));
        json_object_set_new(apply->result, "effects", effects);
        if (config_risks_split_brain(fresh) && !config_risks_split_brain(apply->session->config))
                json_array_append_new(
                        json_object_get(apply->result, "notes"),
                        json_sprintf(
                                "warning: with %zu nodes, a network partition can run a group on both sides (split brain); to prevent this, add a node, or an arbiter of type witness, disk, etcd or fence",
                                fresh->node_count));
}

static bool keeps_an_address(const struct config *old, const struct config *fresh, const char *name)
{
        const struct config_node *a = &old->node[config_find_node(old, name)],
                                 *b = &fresh->node[config_find_node(fresh, name)];

        for (size_t i = 0; i < a->address_count && i < b->address_count; i++)
                if (ip_equal(&a->address[i], &b->address[i]))
                        return true;
        return a->address_count == 0;
}

/* Lists the nodes that will receive the new configuration version later: offline nodes that stay in the
 * cluster, and nodes whose connection broke. */
static void show_pending_nodes(struct apply_transaction *apply)
{
        for (int i = 0; i < apply->session->count; i++) {
                const struct session_node *n = &apply->session->node[i];
                if (n->connection || config_find_node(apply->fresh, n->name) < 0)
                        continue;
                json_array_append_new(json_object_get(apply->result, "waiting"), json_string(n->name));
                if (!apply->quiet)
                        printf("node %s: %s; %s\n", n->name, n->error,
                               keeps_an_address(apply->session->config, apply->fresh, n->name)
                                       ? "it receives the change when it is back"
                                       : "its address changes, so copy the configuration to it before you start havend there");
        }
        for (size_t i = 0; i < apply->fresh->node_count && !apply->quiet; i++)
                if (config_find_node(apply->session->config, apply->fresh->node[i].name) < 0)
                        printf("node %s: the node is new; copy the configuration to it before you start havend there, or use 'haven invite'\n",
                               apply->fresh->node[i].name);
}

/* --- The two phases --- */

/* Sets the state of `version` to `state` (reverted or confirmed), and sends the version to all nodes. Returns
 * true if at least one node has recorded the new state. Even then, `why` names any nodes that could not
 * install the version. */
static bool broadcast_version_state(struct apply_transaction *apply, json_t *version,
                                    enum version_state state, char why[static ADMIN_ERROR_SIZE])
{
        bool recorded = false;

        version_set_state(version, state);
        (void)admin_session_request_all(apply->session,
                                        json_pack("{s:s, s:O}", "op", "offer", "version", version), why);
        for (int i = 0; i < apply->session->count; i++) {
                const struct session_node *n = &apply->session->node[i];
                recorded |= n->connection && n->response;
                if (n->connection && json_get_string(n->response, "failure")[0])
                        admin_fail(why, "%s%snode %s: %s", why, why[0] ? "\n" : "", n->name,
                                   json_get_string(n->response, "failure"));
        }
        return recorded;
}

static bool commit_on_all_nodes(struct apply_transaction *apply, char why[static ADMIN_ERROR_SIZE])
{
        char undo[ADMIN_ERROR_SIZE];
        bool refused = false, committed = false;

        (void)admin_session_request_all(apply->session,
                                        json_pack("{s:s, s:I}", "op", "commit", "remaining_ms",
                                                  json_get_integer(apply->args, "confirm_ms")),
                                        why);
        for (int i = 0; i < apply->session->count; i++) {
                refused |= apply->session->node[i].connection && !apply->session->node[i].response;
                committed |= apply->session->node[i].connection && apply->session->node[i].response;
        }
        if (committed && !refused)
                return true;
        if (!refused || !broadcast_version_state(apply, apply->version, VERSION_REVERTED, undo))
                return admin_fail(
                        why,
                        "%s\nthe outcome is unknown, but will be the same on all nodes; see 'haven apply --list'",
                        why);
        if (undo[0])
                return admin_fail(why, "%s\nthe change is being reverted, but that is not complete yet:\n%s",
                                  why, undo);
        return admin_fail(why, "%s\nthe change was reverted on all nodes", why);
}

/* --- Preparation --- */

static bool takes_files(const struct apply_transaction *apply, int node)
{
        return node != apply->session->self && json_get_bool(apply->node_state[node], "takes_files");
}

/* Sends `request` to the other nodes that know it, and collects their notes. Releases `request`. */
static bool send_files_request(struct apply_transaction *apply, json_t *request,
                               char why[static ADMIN_ERROR_SIZE])
{
        bool good = true;

        for (int i = 0; good && i < apply->session->count; i++) {
                if (!takes_files(apply, i))
                        continue;
                const json_t *response = admin_session_request(apply->session, i, json_incref(request), why);
                good = response != nullptr;
                add_node_notes(apply, i, response);
        }
        json_decref(request);
        return good;
}

static bool stage_named_files(struct apply_transaction *apply, char why[static ADMIN_ERROR_SIZE])
{
        const struct admin_session *s = apply->session;
        json_t *notes = json_object_get(apply->result, "notes");
        json_t *files =
                named_files_collect(apply->fresh, json_get_string(apply->node_state[s->self], "path"), notes);

        for (int i = 0; json_array_size(files) > 0 && i < s->count; i++)
                if (i != s->self && !takes_files(apply, i) &&
                    config_find_node(apply->fresh, s->node[i].name) >= 0)
                        json_array_append_new(
                                notes,
                                json_sprintf(
                                        "node %s: files such as %s are not copied now; run 'haven apply' again when the node is online",
                                        s->node[i].name, json_get_string(json_array_get(files, 0), "path")));
        return send_files_request(apply,
                                  json_pack("{s:s, s:o, s:s, s:b, s:b}", "op", "files", "files", files,
                                            "from", s->node[s->self].name, "replace",
                                            json_get_bool(apply->args, "replace_files"), "dry_run",
                                            json_get_bool(apply->args, "dry_run")),
                                  why);
}

static bool keep_named_files(struct apply_transaction *apply, char why[static ADMIN_ERROR_SIZE])
{
        return send_files_request(apply, json_pack("{s:s}", "op", "keep-files"), why);
}

static bool is_based_on_current_version(const struct apply_transaction *apply,
                                        char why[static ADMIN_ERROR_SIZE])
{
        const json_t *base = json_object_get(apply->args, "base"),
                     *own = apply->node_state[apply->session->self];
        const char *file = json_get_string(apply->args, "file");
        struct stat st;

        if (base)
                return json_equal(base, json_object_get(own, "running")) ||
                       admin_fail(
                               why,
                               "the configuration was changed while you were editing it, and your file would undo that; see 'haven apply --list', and run 'haven edit' again");
        if (json_get_integer(apply->args, "restore") || json_get_string(apply->args, "remove_node")[0] ||
            stat(file[0] ? file : json_get_string(own, "path"), &st) == -1)
                return true;
        return admin_check_for_lost_update(apply->current_version, apply->version, st.st_mtime, why);
}

static bool has_added_volume(const struct config *old, const struct config *fresh)
{
        for (const struct config_group *g = fresh->group; g < fresh->group + fresh->group_count; g++) {
                int same = config_find_group(old, g->name);
                const struct config_resource *r = config_replicated_resource(g),
                                             *was = same < 0 ? nullptr
                                                             : config_replicated_resource(&old->group[same]);
                if (r && r->kind == RESOURCE_VOLUME &&
                    (!was || was->kind != r->kind || strcmp(was->name, r->name) != 0))
                        return true;
        }
        return false;
}

/* Selects the groups to verify. Fails if the nodes predict that one of them would stop. */
static bool predict_groups(struct apply_transaction *apply, char why[static ADMIN_ERROR_SIZE])
{
        auto_free struct view *status = admin_fetch_status(apply->session->run_dir, why);

        if (status)
                admin_watch_serving_groups(status, &apply->watch);
        return status && admin_judge_start_obstacles(apply->session, apply->fresh, &apply->watch, why);
}

static bool prepare_on_all_nodes(struct apply_transaction *apply, char why[static ADMIN_ERROR_SIZE])
{
        const char *removed = json_get_string(apply->args, "remove_node");
        bool force = json_get_bool(apply->args, "force");

        if (version_get_state(apply->current_version) == VERSION_UNCONFIRMED)
                return admin_fail(
                        why,
                        "version %lld is waiting for confirmation; run 'haven confirm', or wait until it is reverted",
                        (long long)json_get_integer(apply->current_version, "number"));
        if (!force &&
            admin_compare_versions(json_object_get(apply->node_state[apply->session->self], "version"),
                                   apply->current_version) < 0)
                return admin_fail(why,
                                  "this node has not received version %lld yet; try again in a few seconds",
                                  (long long)json_get_integer(apply->current_version, "number"));
        if (removed[0] && config_find_node(apply->session->config, removed) < 0)
                return true;
        json_auto_t *next = build_new_config_snapshot(apply, why);
        if (!next)
                return false;
        if (!is_snapshot_in_effect(apply, next))
                apply->version = build_new_config_version(apply, json_incref(next));
        apply->fresh = snapshot_parse_config(next);
        if (!apply->fresh)
                return admin_fail(why, "this release cannot read that configuration");
        apply->changes_arbiter = apply->fresh->arbiter_digest != apply->session->config->arbiter_digest;
        apply->adds_volume = has_added_volume(apply->session->config, apply->fresh);
        if ((apply->version && !force && !is_based_on_current_version(apply, why)) ||
            !stage_named_files(apply, why))
                return false;
        return !apply->version ||
               (admin_session_request_all(apply->session,
                                          json_pack("{s:s, s:O, s:b, s:b, s:b, s:O*}", "op", "prepare",
                                                    "version", apply->version, "force", force, "predict",
                                                    !force, "dry_run", json_get_bool(apply->args, "dry_run"),
                                                    "merged", json_object_get(apply->args, "merged")),
                                          why) &&
                (force || predict_groups(apply, why)));
}

/* --- The change --- */

/* A volume that has taken a path could not be removed again, so it takes none until the change has been verified. */
static bool hold_added_volumes(struct apply_transaction *apply, char why[static ADMIN_ERROR_SIZE])
{
        return !apply->adds_volume ||
               admin_session_request_all(apply->session, json_pack("{s:s}", "op", "hold-volumes"), why) ||
               admin_fail(why, "%s\nnothing was changed", why);
}

/* Releases the locks on all nodes. */
static void end_session(struct apply_transaction *apply)
{
        char ignored[ADMIN_ERROR_SIZE];

        if (apply->adds_volume) {
                /* The change is verified, and possibly its reversal too. */
                span quiet = span_multiply(admin_verification_time_limit(apply->fresh), 2);
                (void)admin_session_request_all(
                        apply->session,
                        json_pack("{s:s, s:I}", "op", "unlock", "quiet_ms", (json_int_t)span_to_ms(quiet)),
                        ignored);
                apply->hold = apply->session;
        } else {
                admin_session_free(apply->session);
        }
        apply->session = nullptr;
}

static bool show_and_commit_change(struct apply_transaction *apply, char why[static ADMIN_ERROR_SIZE])
{
        bool dry_run = json_get_bool(apply->args, "dry_run");
        char text[SPAN_TEXT_SIZE];

        apply->quiet |= json_get_bool(apply->args, "previewed");
        show_differences(apply);
        show_group_effects(apply);
        show_node_messages(apply);
        apply->quiet = json_get_bool(apply->args, "json");
        fflush(stdout);
        apply->committed_us = instant_wall_clock_us();
        if (!dry_run) {
                /* The change may break the administrator's connection, and must then still be verified. */
                signal(SIGHUP, SIG_IGN);
                if (!hold_added_volumes(apply, why) || !keep_named_files(apply, why) ||
                    !commit_on_all_nodes(apply, why))
                        return false;
                admin_start_added_groups(apply->session, apply->fresh,
                                         json_object_get(apply->result, "added"));
                show_node_messages(apply);
                json_object_set(apply->result, "version", json_object_get(apply->version, "number"));
        }
        show_pending_nodes(apply);
        if (apply->quiet || json_get_bool(apply->args, "preview"))
                return true;
        if (dry_run)
                puts("all online nodes would accept the change; nothing was changed (--dry-run)");
        else
                printf("applied version %lld\n", (long long)json_get_integer(apply->version, "number"));
        if (!dry_run && json_get_integer(apply->args, "confirm_ms"))
                printf("run 'haven confirm' within %s, or the change is reverted\n",
                       span_format(span_ms(json_get_integer(apply->args, "confirm_ms")), text));
        return true;
}

/* --- Verification --- */

/* Marks the version as reverted on the nodes that can still be reached, which pass that on to the others. */
static bool revert_version(struct apply_transaction *apply, const char *run_dir, const struct config *old,
                           char why[static ADMIN_ERROR_SIZE])
{
        admin_stop_added_groups(run_dir, old, apply->fresh);
        apply->session = admin_session_new(run_dir, why);
        if (!apply->session)
                return false;
        (void)admin_session_connect(apply->session, true, why);
        bool good = admin_session_lock(apply->session, why);
        const json_t *current =
                json_object_get(apply->session->node[apply->session->self].response, "version");
        if (good && (!json_equal(json_object_get(current, "id"), json_object_get(apply->version, "id")) ||
                     version_get_state(current) == VERSION_CONFIRMED))
                good = admin_fail(why,
                                  "another command has changed or confirmed the configuration meanwhile");
        good = good && broadcast_version_state(apply, apply->version, VERSION_REVERTED, why) && !why[0];
        admin_session_free(apply->session);
        apply->session = nullptr;
        return good;
}

/* Waits until the groups that served before the change serve again. If one does not, undoes the change. */
static bool verify_or_revert(struct apply_transaction *apply, const char *run_dir,
                             char why[static ADMIN_ERROR_SIZE])
{
        long long number = json_get_integer(apply->version, "number");
        char undo[ADMIN_ERROR_SIZE];

        if ((!apply->changes_arbiter || admin_verify_arbiter(run_dir, apply->fresh, why)) &&
            admin_verify_groups(run_dir, apply->fresh, &apply->watch, why))
                return true;
        auto_config struct config *old = snapshot_parse_config(json_object_get(apply->version, "previous"));
        bool reverted = old ? revert_version(apply, run_dir, old, undo)
                            : admin_fail(undo, "the previous version is unreadable");
        apply->watch.is_returning = true;
        bool is_back = reverted && (!apply->changes_arbiter || admin_verify_arbiter(run_dir, old, undo)) &&
                       admin_verify_groups(run_dir, old, &apply->watch, undo);
        json_object_set_new(apply->result, "reverted", json_boolean(reverted));
        admin_append_failure_cause(run_dir, apply->committed_us, &apply->watch, why);
        if (is_back)
                return admin_fail(
                        why,
                        "%s\nversion %lld was reverted, and the groups are running again; 'haven apply --restore %lld' tries it again",
                        why, number, number);
        return admin_fail(why, "%s\nversion %lld %s: %s\nsee 'haven status'", why, number,
                          reverted ? "was reverted, but the service is not back yet"
                                   : "could not be reverted on all nodes",
                          undo);
}

/* Waits for the added groups to start. With `--confirm`, the wait takes at most a quarter of the time that the
 * administrator has for the confirmation. */
static bool await_added_groups(struct apply_transaction *apply, const char *run_dir,
                               char why[static ADMIN_ERROR_SIZE])
{
        json_t *added = json_object_get(apply->result, "added");
        json_int_t confirm_ms = json_get_integer(apply->args, "confirm_ms");

        bool good = admin_wait_for_added_groups(run_dir, added,
                                                confirm_ms ? span_ms(confirm_ms / 4) : SPAN_FOREVER, why);
        for (size_t i = 0; i < json_array_size(added) && !apply->quiet; i++)
                printf("group %s is %s\n", json_get_string(json_array_get(added, i), "group"),
                       json_get_string(json_array_get(added, i), "text"));
        return good || admin_fail(why, "%sthe new configuration is in effect as version %lld", why,
                                  (long long)json_get_integer(apply->version, "number"));
}

bool admin_apply_main(const char *run_dir, const json_t *a, char why[static ADMIN_ERROR_SIZE])
{
        struct apply_transaction apply = {.args = a};

        apply.result = json_pack("{s:b, s:b, s:n, s:{}, s:[], s:[], s:[], s:[]}", "changed", false, "dry_run",
                                 json_get_bool(a, "dry_run"), "version", "differences", "effects", "notes",
                                 "waiting", "added");
        bool good = (begin_transaction(&apply, run_dir, why) && prepare_on_all_nodes(&apply, why)) ||
                    admin_fail(why, "%s\nnothing was changed", why);
        json_object_set_new(apply.result, "changed", json_boolean(good && apply.version));
        good = good && (apply.version ? show_and_commit_change(&apply, why) : keep_named_files(&apply, why));
        if (good && !apply.version)
                print_new_notes(&apply);
        end_session(&apply);
        fflush(stdout);
        bool waits = apply.version && !json_get_bool(a, "dry_run") && !json_get_bool(a, "no_wait");
        bool is_kept = good && (!waits || verify_or_revert(&apply, run_dir, why));
        admin_session_free(apply.hold);
        bool started = is_kept && (!waits || await_added_groups(&apply, run_dir, why));
        if (!started)
                json_object_set_new(apply.result, "error", admin_sanitize_text(why));
        if (apply.quiet)
                admin_print_json(apply.result);
        else if (good && !apply.version && json_get_string(a, "remove_node")[0])
                printf("no change: the cluster has no node %s\n", json_get_string(a, "remove_node"));
        else if (good && !apply.version)
                puts("no change: this configuration is already in effect");
        end_transaction(&apply);
        return started;
}

bool admin_confirm_main(const char *run_dir, const json_t *a, char why[static ADMIN_ERROR_SIZE])
{
        struct apply_transaction apply = {.args = a};
        bool good = begin_transaction(&apply, run_dir, why);
        long long number = json_get_integer(apply.current_version, "number");
        bool changed = version_get_state(apply.current_version) == VERSION_UNCONFIRMED;

        if (good && !changed && version_get_state(apply.current_version) != VERSION_CONFIRMED)
                good = admin_fail(why, "no version is waiting for confirmation; see 'haven apply --list'");
        good = good &&
               (!changed || broadcast_version_state(&apply, apply.current_version, VERSION_CONFIRMED, why));
        apply.result = json_pack("{s:b, s:I}", "changed", changed, "version", (json_int_t)number);
        if (good && apply.quiet)
                admin_print_json(apply.result);
        else if (good)
                printf("confirmed version %lld\n", number);
        end_transaction(&apply);
        return good;
}
