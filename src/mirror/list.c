#include "mirror/list.h"

#include "mirror/backlog.h"

#include <errno.h>
#include <fcntl.h>

struct listing {
        struct mirror_request *request;
        struct tree tree;
};

/* A scan does not visit the entries below a directory that was moved away, so those are checked here. */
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
            (e->source == BACKLOG_SCAN && has_disappeared(&l->tree, e->path)))
                return true;
        json_t *row = json_pack("{s:s, s:s, s:I}", "state", backlog_state_name(e->state), "reason", e->reason,
                                "since", (json_int_t)e->since);
        return request_reply(l->request, request_set_name(row, "path", e->path));
}

void list_serve(struct mirror_request *r)
{
        struct listing l = {.request = r};

        if (!request_open_tree(r, &l.tree))
                return;
        if (!backlog_each(send_entry, &l))
                request_fail(r, "the list is incomplete, because it has more than %d entries", BACKLOG_MAX);
        tree_close(&l.tree);
}
