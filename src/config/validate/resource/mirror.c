/* Validates the directory, nodes and receivers of each mirror. Called by judge(). */
#include "config/validate/resource/mirror.h"

#include "base/text.h"
#include "config/validate/constraints.h"

#include <string.h>

#define RATE_LEAST 10240

/* Returns true for a directory that the operating system itself depends on. */
static bool is_the_systems(const char *path)
{
        static const char *const whole[] = {"/",    "/bin",     "/boot",    "/dev",     "/etc",    "/home",
                                            "/lib", "/lib64",   "/mnt",     "/opt",     "/proc",   "/root",
                                            "/run", "/sbin",    "/srv",     "/sys",     "/tmp",    "/usr",
                                            "/var", "/var/lib", "/var/log", "/var/run", "/var/tmp"};
        static const char *const below[] = {"/boot/", "/dev/", "/proc/", "/run/", "/sys/"};

        for (size_t i = 0; i < COUNT(whole); i++)
                if (strcmp(path, whole[i]) == 0)
                        return true;
        for (size_t i = 0; i < COUNT(below); i++)
                if (strncmp(path, below[i], strlen(below[i])) == 0)
                        return true;
        return false;
}

static void judge_one(struct tree *t, const struct config *c, const struct config_group *g,
                      const struct config_resource *r)
{
        bool travels = g->node_count > 1 || (r->mirror.receivers && r->mirror.receivers[0]);

        if (is_the_systems(r->name))
                tree_mistake(t, r->place,
                             "mirror %s: a system directory cannot be mirrored; use an application "
                             "directory, as in mirror /srv/www { }",
                             r->name);
        if (g->everywhere)
                tree_mistake(
                        t, r->place,
                        "mirror %s: a mirrored directory is writable on only one node at a time, but group %s runs on all of its nodes (everywhere = yes); move the mirror to a separate group",
                        r->name, g->name);
        if (r->mirror.rate > 0 && r->mirror.rate < RATE_LEAST)
                tree_mistake(
                        t, r->place,
                        "mirror %s: rate = %lld bytes per second is too low; the minimum is 10K. For two megabytes per second, write rate = 2M",
                        r->name, (long long)r->mirror.rate);
        for (char **name = r->mirror.receivers; name && *name; name++)
                if (config_find_host(c, *name) >= 0)
                        tree_mistake(
                                t, r->place,
                                "mirror %s: receiver %s is a cluster node, but receivers must be servers "
                                "outside the cluster; list the node in the group's 'nodes' setting instead",
                                r->name, *name);
        if (!travels)
                tree_note(
                        t, r->place,
                        "mirror %s has only one node, so its files are not replicated; add a second node to the group's 'nodes' setting",
                        r->name);
        for (size_t i = 0; i < g->node_count && travels; i++)
                if (config_node_lacks_ip(&c->node[g->node[i]]))
                        tree_mistake(t, r->place,
                                     "mirror %s: replication requires an IP network, but node %s has only "
                                     "serial links; add an address to the node",
                                     r->name, c->node[g->node[i]].name);
}

static bool is_below(const char *path, const char *of)
{
        size_t n = strlen(of);

        return strncmp(path, of, n) == 0 && (path[n] == '/' || path[n] == '\0');
}

/* Reports an overlap of `r` with the earlier mirror `o`. */
static void judge_pair(struct tree *t, const struct config_group *og, const struct config_resource *o,
                       const struct config_group *g, const struct config_resource *r)
{
        char place[PLACE_TEXT];

        if (!judge_share_a_node(og, g) || (!is_below(o->name, r->name) && !is_below(r->name, o->name)))
                return;
        tree_place(t, r->place.file, o->place, place);
        tree_mistake(t, r->place,
                     "mirror %s overlaps a mirror of group %s (%s, defined on %s); mirrors cannot be nested, "
                     "so remove one of the two",
                     r->name, og->name, o->name, place);
}

/* Rejects a mirror on one of the group's own file systems, which is mounted only on the owner. */
static void judge_filesystem(struct tree *t, const struct config_group *g, const struct config_resource *r)
{
        for (size_t i = 0; i < g->resource_count; i++)
                if (g->resource[i].kind == RESOURCE_FILESYSTEM && is_below(r->name, g->resource[i].name))
                        tree_mistake(t, r->place,
                                     "mirror %s is on filesystem %s, which is mounted on only one node at a "
                                     "time; use a directory on each node's local disk",
                                     r->name, g->resource[i].name);
}

void judge_mirrors(struct tree *t, const struct config *c)
{
        for (size_t g = 0; g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++) {
                        const struct config_resource *r = &c->group[g].resource[i];
                        if (r->kind != RESOURCE_MIRROR)
                                continue;
                        judge_one(t, c, &c->group[g], r);
                        judge_filesystem(t, &c->group[g], r);
                        for (size_t og = 0; og <= g; og++)
                                for (size_t o = 0; o < (og == g ? i : c->group[og].resource_count); o++)
                                        if (c->group[og].resource[o].kind == RESOURCE_MIRROR)
                                                judge_pair(t, &c->group[og], &c->group[og].resource[o],
                                                           &c->group[g], r);
                }
}
