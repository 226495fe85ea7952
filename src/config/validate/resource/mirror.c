/* Validates the directory, nodes and receivers of each mirror. Called by config_validate(). */
#include "config/validate/resource/mirror.h"

#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "config/validate/validate.h"

#include <string.h>

#define TRANSFER_RATE_MIN 10240

bool config_is_system_directory(const char *path)
{
        static const char *const whole[] = {"/",    "/bin",     "/boot",    "/dev",     "/etc",    "/home",
                                            "/lib", "/lib64",   "/mnt",     "/opt",     "/proc",   "/root",
                                            "/run", "/sbin",    "/srv",     "/sys",     "/tmp",    "/usr",
                                            "/var", "/var/lib", "/var/log", "/var/run", "/var/tmp"};
        static const char *const below[] = {"/boot/", "/dev/", "/proc/", "/run/", "/sys/"};

        for (size_t i = 0; i < ARRAY_SIZE(below); i++)
                if (text_starts_with(path, below[i]))
                        return true;
        return text_index(path, whole, ARRAY_SIZE(whole)) >= 0;
}

/* Returns the reason why an exclude pattern cannot match, or NULL. */
static const char *find_pattern_mistake(const char *pattern, bool is_first)
{
        const char *body = pattern + (pattern[0] == '!'), *path = PATH_FORMAT("/%s/", body);

        if (pattern[0] == '#')
                return "it is a comment; write [#] for that character";
        if (pattern[0] == '!' && is_first)
                return "no earlier pattern excludes anything; put it after the pattern that it limits";
        if (strstr(body, "//") || strstr(path, "/./") || strstr(path, "/../"))
                return "it contains '.', '..' or '//'; write a path such as /cache/";
        for (const char *at = body; *at; at++) {
                if (*at == '[' && at[strcspn(at, "]/")] != ']')
                        return "a bracket is not closed; write [[] for that character";
                if (*at == '\\' && !*++at)
                        return "it ends with a backslash; remove the backslash";
        }
        return nullptr;
}

static void check_exclude_patterns(struct config_tree *t, const struct config_resource *r)
{
        for (char **pattern = r->mirror.options.exclude; pattern && *pattern; pattern++) {
                const char *mistake = find_pattern_mistake(*pattern, pattern == r->mirror.options.exclude);
                const char *body = *pattern + (**pattern == '!');

                if (mistake)
                        config_warning(t, r->place, "mirror %s: exclude \"%s\" matches nothing, because %s",
                                       r->name, *pattern, mistake);
                else if (path_is_within(body, r->name))
                        config_warning(
                                t, r->place,
                                "mirror %s: exclude \"%s\" means %s%s, because patterns are relative to the mirror; remove the leading %s",
                                r->name, *pattern, r->name, body, r->name);
        }
}

/* Reports an overlap of `r` with the earlier mirror `o`. */
static void reject_overlapping_mirrors(struct config_tree *t, const struct config_group *og,
                                       const struct config_resource *o, const struct config_group *g,
                                       const struct config_resource *r)
{
        char place[LOCATION_TEXT_SIZE];

        if (!config_groups_share_node(og, g) ||
            (!path_is_within(o->name, r->name) && !path_is_within(r->name, o->name)))
                return;
        config_format_location(t, r->place.file, o->place, place);
        config_error(t, r->place,
                     "mirror %s overlaps a mirror of group %s (%s, defined on %s); mirrors cannot be nested, "
                     "so remove one of the two",
                     r->name, og->name, o->name, place);
}

/* Rejects a mirror on one of the group's own file systems, which is mounted only on the owner. */
static void reject_mirror_on_shared_disk(struct config_tree *t, const struct config_group *g,
                                         const struct config_resource *r)
{
        for (size_t i = 0; i < g->resource_count; i++)
                if (g->resource[i].kind == RESOURCE_FILESYSTEM &&
                    path_is_within(r->name, g->resource[i].name))
                        config_error(t, r->place,
                                     "mirror %s is on filesystem %s, which is mounted on only one node at a "
                                     "time; use a directory on each node's local disk",
                                     r->name, g->resource[i].name);
}

static void validate_mirror(struct config_tree *t, const struct config *c, const struct config_group *g,
                            const struct config_resource *r)
{
        bool travels = g->node_count > 1 || (r->mirror.receivers && r->mirror.receivers[0]);

        if (config_is_system_directory(r->name))
                config_error(t, r->place,
                             "mirror %s: a system directory cannot be mirrored; use an application "
                             "directory, as in mirror /srv/www { }",
                             r->name);
        if (g->everywhere)
                config_error(
                        t, r->place,
                        "mirror %s: a mirrored directory is writable on only one node at a time, but group %s runs on all of its nodes (everywhere = yes); move the mirror to a separate group",
                        r->name, g->name);
        if (r->mirror.rate > 0 && r->mirror.rate < TRANSFER_RATE_MIN)
                config_error(
                        t, r->place,
                        "mirror %s: rate = %lld bytes per second is too low; the minimum is 10K. For two megabytes per second, write rate = 2M",
                        r->name, (long long)r->mirror.rate);
        for (char **name = r->mirror.receivers; name && *name; name++)
                if (config_find_node_by_hostname(c, *name) >= 0)
                        config_error(
                                t, r->place,
                                "mirror %s: receiver %s is a cluster node, but receivers must be servers "
                                "outside the cluster; list the node in the group's 'nodes' setting instead",
                                r->name, *name);
        if (!travels)
                config_warning(
                        t, r->place,
                        "mirror %s has only one node, so its files are not replicated; add a second node to the group's 'nodes' setting",
                        r->name);
        for (size_t i = 0; i < g->node_count && travels; i++)
                if (config_node_lacks_ip(&c->node[g->node[i]]))
                        config_error(t, r->place,
                                     "mirror %s: replication requires an IP network, but node %s has only "
                                     "serial links; add an address to the node",
                                     r->name, c->node[g->node[i]].name);
        reject_mirror_on_shared_disk(t, g, r);
        check_exclude_patterns(t, r);
        config_validate_against_earlier(t, c, g, r, reject_overlapping_mirrors);
}

void config_validate_mirrors(struct config_tree *t, const struct config *c)
{
        config_validate_each(t, c, RESOURCE_MIRROR, validate_mirror);
}
