/* Answers `haven mirror list` from the list of unreplicated paths (backlog.h). On the primary, it also lists
 * the changes that the replicas have not confirmed. */
#include "resource/mirror/request/list.h"

#include "base/text.h"
#include "resource/mirror/backlog.h"
#include "resource/mirror/request/replica_list.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#define UNCONFIRMED_CHANGES_MAX 10000 /* maximum number of changes listed for one replica */

struct list_context {
        struct mirror_request *request;
        struct mirror_tree tree;
        const char *replica; /* the replica whose unconfirmed changes are being listed */
        size_t count;        /* number of changes listed for `replica` so far */
};

/* Returns true if the path no longer exists. A scan does not visit the entries below a directory that was
 * moved away, so they can remain in the list of unreplicated paths. */
static bool has_disappeared(const struct mirror_tree *t, const char *path)
{
        struct stat st;

        return path[0] && fstatat(t->root, path, &st, AT_SYMLINK_NOFOLLOW) == -1 &&
               (errno == ENOENT || errno == ENOTDIR);
}

static bool send_backlog_row(void *user, const struct backlog_entry *e)
{
        const struct list_context *l = user;

        if (!request_path_is_below(e->path, l->request->path) ||
            ((e->source == BACKLOG_SCAN || e->source == BACKLOG_SQLITE_SIDECARS) &&
             has_disappeared(&l->tree, e->path)))
                return true;
        json_t *row = json_pack("{s:s, s:s, s:I}", "state", backlog_state_name(e->state), "reason", e->reason,
                                "since", (json_int_t)e->since);
        return request_send_reply_row(l->request, request_set_file_name(row, "path", e->path));
}

static bool send_pending_path_row(const struct list_context *l, const char *path, const char *reason)
{
        json_t *row = json_pack("{s:s, s:s, s:s, s:n}", "state", backlog_state_name(BACKLOG_PENDING), "node",
                                l->replica, "reason", reason, "since");

        return request_send_reply_row(l->request, request_set_file_name(row, "path", path));
}

static bool send_unconfirmed_change_row(void *user, const char *dir, const struct manifest_row *r)
{
        struct list_context *l = user;
        char path[ITEM_PATH_SIZE];

        if (r->item.type == ITEM_SKIPPED || !item_path_join(dir, r->name, path) ||
            !request_path_is_below(path, l->request->path))
                return true;
        if (++l->count <= UNCONFIRMED_CHANGES_MAX)
                return send_pending_path_row(l, path,
                                             r->item.type == ITEM_DELETED
                                                     ? "the replica has not confirmed the deletion yet"
                                                     : "the replica has not confirmed the latest change yet");
        send_pending_path_row(
                l, l->request->path,
                "the list is truncated: further changes are waiting for the replica's confirmation");
        return false;
}

static void list_changes_after_version(struct list_context *l, uint64_t after)
{
        struct mirror *m = l->request->mirror;
        struct manifest *manifest;
        int error = manifest_open(m->manifest_path, false, &manifest);

        if (!error) {
                l->count = 0;
                manifest_begin(manifest);
                manifest_for_each_change(
                        manifest,
                        (struct version_stamp){.timeline = atomic_load(&m->last_primary_timeline),
                                               .version = after},
                        send_unconfirmed_change_row, l);
                error = manifest_commit(manifest);
                manifest_close(manifest);
        }
        if (error)
                request_fail(l->request, "cannot read the manifest %s: %s", m->manifest_path,
                             strerror(-error));
}

/* Lists the changes that each replica has not confirmed. A replica can list only the changes that it has
 * tried to apply; only the primary knows the others. */
static void list_unconfirmed_changes(struct list_context *l)
{
        struct configured_replica replica[MIRROR_REPLICAS_MAX];
        size_t count = request_list_replicas(l->request, replica);
        char reason[128];

        for (const struct configured_replica *r = replica; r < replica + count; r++) {
                l->replica = r->name;
                if (!r->connected)
                        send_pending_path_row(l, l->request->path,
                                              "the replica is not connected to the primary");
                else if (r->state.attempted_version == 0)
                        send_pending_path_row(l, l->request->path,
                                              "the replica is comparing all its files with the primary's");
                else
                        list_changes_after_version(l, r->state.attempted_version);
                if (!r->state.is_external || r->state.unfinished == 0)
                        continue;
                text_format(reason, sizeof(reason), "the receiver is missing %llu file%s; see its log",
                            (unsigned long long)r->state.unfinished, r->state.unfinished > 1 ? "s" : "");
                send_pending_path_row(l, "", reason);
        }
        l->replica = NULL;
}

void request_handle_list(struct mirror_request *r)
{
        struct list_context l = {.request = r};

        if (!request_open_tree(r, &l.tree))
                return;
        if (!backlog_for_each(send_backlog_row, &l))
                request_fail(
                        r,
                        "the list is incomplete, because it has more than %d entries; run the command again when the listed files are resolved",
                        BACKLOG_MAX);
        if (r->node.role == MIRROR_GOAL_PRIMARY)
                list_unconfirmed_changes(&l);
        tree_close(&l.tree);
}
