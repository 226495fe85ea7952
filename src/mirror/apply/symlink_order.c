/* Reorders the symbolic links in a replica's batch, so that each link follows its target (mirror rule
 * M15). */
#include "mirror/apply/apply.h"

#include "base/text.h"

#include <search.h>
#include <stdlib.h>
#include <string.h>

struct symlink_target {
        char *path;
        int64_t max_order; /* the highest sort key among the queued files at or below `path` */
};

struct queued_symlink {
        struct queued_symlink *next;
        const struct symlink_target *target;
        char *dir, *name;
        int64_t order;
};

struct symlink_search {
        const char *root;
        void *targets;
        struct queued_symlink *links;
};

static int compare_by_path(const void *a, const void *b)
{
        return strcmp(((const struct symlink_target *)a)->path, ((const struct symlink_target *)b)->path);
}

/* Resolves the link's target without following other links. Returns false if the target is not below the root
 * of the tree. */
static bool resolve_target(const char *root, const struct queued_change *w,
                           char path[static 2 * ITEM_PATH_SIZE])
{
        char target[ITEM_PATH_SIZE], *rest = target;
        size_t n = strlen(root);

        text_format(target, sizeof(target), "%.*s", (int)w->item.extra_size, (const char *)w->item.extra);
        if (target[0] == '/' && (strncmp(target, root, n) != 0 || target[n] != '/'))
                return false;
        rest += target[0] == '/' ? n : 0;
        text_copy(path, ITEM_PATH_SIZE, target[0] == '/' ? "" : w->dir);
        for (const char *name; (name = strsep(&rest, "/"));) {
                n = strlen(path);
                if (strcmp(name, "..") == 0) {
                        char *slash = strrchr(path, '/');
                        if (n == 0)
                                return false;
                        *(slash ? slash : path) = '\0';
                } else if (name[0] && strcmp(name, ".") != 0) {
                        text_format(path + n, 2 * (size_t)ITEM_PATH_SIZE - n, "%s%s", n ? "/" : "", name);
                }
        }
        return path[0] != '\0';
}

static const struct symlink_target *add_target(struct symlink_search *s, const char *path)
{
        size_t size = strlen(path) + 1;
        struct symlink_target *t = malloc(sizeof(*t) + size);

        if (!t)
                return nullptr;
        *t = (struct symlink_target){.path = memcpy(t + 1, path, size)};
        struct symlink_target **found = tsearch(t, &s->targets, compare_by_path);
        if (!found || *found != t)
                free(t);
        return found ? *found : nullptr;
}

static bool collect_link(void *user, const struct queued_change *w)
{
        struct symlink_search *s = user;
        char path[2 * ITEM_PATH_SIZE];

        if (w->item.type != ITEM_SYMLINK || !resolve_target(s->root, w, path))
                return true;
        const struct symlink_target *target = add_target(s, path);
        size_t dir_size = strlen(w->dir) + 1, name_size = strlen(w->name) + 1;
        struct queued_symlink *l = target ? malloc(sizeof(*l) + dir_size + name_size) : nullptr;
        if (!l)
                return false;
        *l = (struct queued_symlink){.next = s->links, .target = target, .order = w->sort_key};
        l->dir = memcpy(l + 1, w->dir, dir_size);
        l->name = memcpy(l->dir + dir_size, w->name, name_size);
        s->links = l;
        return true;
}

static bool update_target_order(void *user, const struct queued_change *w)
{
        const struct symlink_search *s = user;
        char path[ITEM_PATH_SIZE];

        if (!item_path_join(w->dir, w->name, path))
                return true;
        for (char *end = path + strlen(path); end; end = strrchr(path, '/')) {
                *end = '\0';
                struct symlink_target **found =
                        tfind(&(struct symlink_target){.path = path}, &s->targets, compare_by_path);
                if (found && (*found)->max_order < w->sort_key)
                        (*found)->max_order = w->sort_key;
        }
        return true;
}

void symlink_order_after_targets(struct manifest *m, const char *root)
{
        struct symlink_search s = {.root = root};

        change_queue_for_each(m, BATCH_FILES, CHANGE_WAITING, collect_link, &s);
        if (s.links)
                change_queue_for_each(m, BATCH_FILES, CHANGE_WAITING, update_target_order, &s);
        for (struct queued_symlink *l = s.links, *next; l; l = next) {
                if (l->order <= l->target->max_order && l->target->max_order < INT64_MAX)
                        change_queue_reorder(m, l->dir, l->name, l->target->max_order + 1);
                next = l->next;
                free(l);
        }
        tdestroy(s.targets, free);
}

bool symlink_order_must_wait(struct applier *c, const struct queued_change *w)
{
        char path[2 * ITEM_PATH_SIZE];

        c->link_waits |= resolve_target(c->tree->path, w, path) &&
                         transfer_oldest_version(&c->transfers, path) < w->stamp.version;
        return c->link_waits;
}
