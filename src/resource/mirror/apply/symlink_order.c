/* Reorders the symbolic links in a replica's batch, so that each link follows its target (M15). */
#include "resource/mirror/apply/symlink_order.h"

#include "base/text.h"

#include <search.h>
#include <stdlib.h>
#include <string.h>

struct target {
        char *path;
        int64_t newest; /* the highest `order` of a wanted file at or below the path */
};

struct link {
        struct link *next;
        const struct target *target;
        char *dir, *name;
        int64_t order;
};

struct search {
        const char *root;
        void *targets;
        struct link *links;
};

static int by_path(const void *a, const void *b)
{
        return strcmp(((const struct target *)a)->path, ((const struct target *)b)->path);
}

/* Resolves the link's target without following other links. Returns false if the target is not below the root
 * of the tree. */
static bool resolve(const char *root, const struct wanted *w, char path[static 2 * ITEM_PATH])
{
        char target[ITEM_PATH], *rest = target;
        size_t n = strlen(root);

        text_format(target, sizeof(target), "%.*s", (int)w->is.extra_size, (const char *)w->is.extra);
        if (target[0] == '/' && (strncmp(target, root, n) != 0 || target[n] != '/'))
                return false;
        rest += target[0] == '/' ? n : 0;
        text_copy(path, ITEM_PATH, target[0] == '/' ? "" : w->dir);
        for (const char *name; (name = strsep(&rest, "/"));) {
                n = strlen(path);
                if (strcmp(name, "..") == 0) {
                        char *slash = strrchr(path, '/');
                        if (n == 0)
                                return false;
                        *(slash ? slash : path) = '\0';
                } else if (name[0] && strcmp(name, ".") != 0) {
                        text_format(path + n, 2 * (size_t)ITEM_PATH - n, "%s%s", n ? "/" : "", name);
                }
        }
        return path[0] != '\0';
}

static const struct target *add_target(struct search *s, const char *path)
{
        size_t size = strlen(path) + 1;
        struct target *t = malloc(sizeof(*t) + size);

        if (!t)
                return NULL;
        *t = (struct target){.path = memcpy(t + 1, path, size)};
        struct target **found = tsearch(t, &s->targets, by_path);
        if (!found || *found != t)
                free(t);
        return found ? *found : NULL;
}

static bool collect_link(void *user, const struct wanted *w)
{
        struct search *s = user;
        char path[2 * ITEM_PATH];

        if (w->is.kind != ITEM_LINK || !resolve(s->root, w, path))
                return true;
        const struct target *target = add_target(s, path);
        size_t dir_size = strlen(w->dir) + 1, name_size = strlen(w->name) + 1;
        struct link *l = target ? malloc(sizeof(*l) + dir_size + name_size) : NULL;
        if (!l)
                return false;
        *l = (struct link){.next = s->links, .target = target, .order = w->order};
        l->dir = memcpy(l + 1, w->dir, dir_size);
        l->name = memcpy(l->dir + dir_size, w->name, name_size);
        s->links = l;
        return true;
}

static bool note_file(void *user, const struct wanted *w)
{
        const struct search *s = user;
        char path[ITEM_PATH];

        if (!item_path(w->dir, w->name, path))
                return true;
        for (char *end = path + strlen(path); end; end = strrchr(path, '/')) {
                *end = '\0';
                struct target **found = tfind(&(struct target){.path = path}, &s->targets, by_path);
                if (found && (*found)->newest < w->order)
                        (*found)->newest = w->order;
        }
        return true;
}

void link_order(struct manifest *m, const char *root)
{
        struct search s = {.root = root};

        wanted_each(m, WANTED_FILES, WANTED_WAITS, collect_link, &s);
        if (s.links)
                wanted_each(m, WANTED_FILES, WANTED_WAITS, note_file, &s);
        for (struct link *l = s.links, *next; l; l = next) {
                if (l->order <= l->target->newest && l->target->newest < INT64_MAX)
                        wanted_reorder(m, l->dir, l->name, l->target->newest + 1);
                next = l->next;
                free(l);
        }
        tdestroy(s.targets, free);
}
