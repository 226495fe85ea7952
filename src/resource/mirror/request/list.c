/* Answers `haven mirror list` from the backlog. On the primary, it also lists the changes that the replicas
 * have not confirmed. */
#include "resource/mirror/request/list.h"

#include "base/text.h"
#include "resource/mirror/backlog.h"
#include "resource/mirror/request/replica_list.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#define UNCONFIRMED_MAX 10000 /* maximum number of changes listed for one replica */

struct listing {
        struct mirror_request *request;
        struct tree tree;
        const char *replica; /* the replica whose unconfirmed changes are being listed */
        size_t count;        /* number of changes listed for that replica */
};

/* Returns true if the path no longer exists. A scan does not visit the entries below a directory that was
 * moved away, so their backlog entries can be stale. */
static bool has_disappeared(const struct tree *t, const char *path)
{
        struct stat st;

        return path[0] && fstatat(t->root, path, &st, AT_SYMLINK_NOFOLLOW) == -1 &&
               (errno == ENOENT || errno == ENOTDIR);
}

static bool send_entry(void *user, const struct backlog_entry *e)
{
        const struct listing *l = user;

        if (!request_path_is_below(e->path, l->request->path) ||
            ((e->source == BACKLOG_SCAN || e->source == BACKLOG_SIDECARS) &&
             has_disappeared(&l->tree, e->path)))
                return true;
        json_t *row = json_pack("{s:s, s:s, s:I}", "state", backlog_state_name(e->state), "reason", e->reason,
                                "since", (json_int_t)e->since);
        return request_reply(l->request, request_set_name(row, "path", e->path));
}

static bool send_pending(const struct listing *l, const char *path, const char *reason)
{
        json_t *row = json_pack("{s:s, s:s, s:s, s:n}", "state", backlog_state_name(BACKLOG_PENDING), "node",
                                l->replica, "reason", reason, "since");

        return request_reply(l->request, request_set_name(row, "path", path));
}

static bool send_change(void *user, const char *dir, const struct row *r)
{
        struct listing *l = user;
        char path[ITEM_PATH];

        if (r->is.kind == ITEM_LEFT || !item_path(dir, r->name, path) ||
            !request_path_is_below(path, l->request->path))
                return true;
        if (++l->count <= UNCONFIRMED_MAX)
                return send_pending(l, path,
                                    r->is.kind == ITEM_GONE
                                            ? "the replica has not confirmed the deletion yet"
                                            : "the replica has not confirmed the latest change yet");
        send_pending(l, l->request->path,
                     "the list is truncated: further changes are waiting for the replica's confirmation");
        return false;
}

static void send_changes(struct listing *l, uint64_t after)
{
        struct mirror *m = l->request->m;
        struct manifest *manifest;
        int error = manifest_open(m->manifest_path, false, &manifest);

        if (!error) {
                l->count = 0;
                manifest_begin(manifest);
                manifest_changes(manifest, (struct stamp){.line = atomic_load(&m->opened), .version = after},
                                 send_change, l);
                error = manifest_commit(manifest);
                manifest_close(manifest);
        }
        if (error)
                request_fail(l->request, "cannot read the manifest (file index) %s: %s", m->manifest_path,
                             strerror(-error));
}

/* Lists the changes that each replica has not confirmed. A replica can list only the changes that it has
 * tried to apply; only the primary knows the others. */
static void send_unconfirmed(struct listing *l)
{
        struct replica replica[REPLICAS_MAX];
        size_t count = replicas_of(l->request, replica);
        char reason[128];

        for (const struct replica *r = replica; r < replica + count; r++) {
                l->replica = r->name;
                if (!r->connected)
                        send_pending(l, l->request->path, "the replica is not connected to the primary");
                else if (r->state.tried == 0)
                        send_pending(l, l->request->path,
                                     "the replica is comparing all its files with the primary's");
                else
                        send_changes(l, r->state.tried);
                if (!r->state.guest || r->state.unfinished == 0)
                        continue;
                text_format(reason, sizeof(reason), "the receiver is missing %llu file%s; see its log",
                            (unsigned long long)r->state.unfinished, r->state.unfinished > 1 ? "s" : "");
                send_pending(l, "", reason);
        }
        l->replica = NULL;
}

void list_serve(struct mirror_request *r)
{
        struct listing l = {.request = r};

        if (!request_open_tree(r, &l.tree))
                return;
        if (!backlog_each(send_entry, &l))
                request_fail(
                        r,
                        "the list is incomplete, because it has more than %d entries; run the command again when the listed files are resolved",
                        BACKLOG_MAX);
        if (r->node.role == MIRROR_LEAD)
                send_unconfirmed(&l);
        tree_close(&l.tree);
}
