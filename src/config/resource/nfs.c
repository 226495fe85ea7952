/* Parses the exports and clients of an NFS server, and validates the server against the other resources. */
#include "config/resource/nfs.h"

#include "base/path.h"
#include "base/text.h"
#include "config/strict.h"
#include "config/validate/validate.h"

#include <string.h>

/* Value types. */

/* Accepts only paths that can be written in the NFS server's own configuration file, which cannot represent a
 * quote. */
static int parse_export(const struct config_setting *setting, const struct setting_target *to,
                        const char *text, char *why, size_t size)
{
        if (text[0] != '/' || strstr(text, "/../") || strstr(text, "//") || strpbrk(text, "\"'\\") ||
            !text_is_sanitized(text) || strlen(text) > 255 || (text[1] && text[strlen(text) - 1] == '/'))
                return value_reject(
                        why, size,
                        "is not a valid export path; use an absolute path such as /srv/data, without "
                        "quotes, backslashes or a trailing slash");
        return config_list_add_unique(SETTING_FIELD(char **, setting, to), text, (size_t)setting->max, why,
                                      size);
}

const struct value_type value_type_exports = {"directories", parse_export, config_list_format};

static int parse_client(const struct config_setting *setting, const struct setting_target *to,
                        const char *text, char *why, size_t size)
{
        struct ip ip;
        uint8_t bits;

        if (ip_parse(text, &ip) < 0 && ip_parse_prefix(text, &ip, &bits) < 0)
                return value_reject(
                        why, size,
                        "is not a valid IP address or network; write, for example, 10.0.0.7 or 10.0.0.0/24");
        return config_list_add_unique(SETTING_FIELD(char **, setting, to), text, (size_t)setting->max, why,
                                      size);
}

const struct value_type value_type_clients = {"addresses and networks", parse_client, config_list_format};

/* Validation. */

const char *config_nfs_mirrored_export(const struct config_group *g, const struct config_resource *r)
{
        for (char **e = r->nfs.exports; g->node_count > 1 && e && *e; e++)
                for (const struct config_resource *m = g->resource; m < g->resource + g->resource_count; m++)
                        if (m->kind == RESOURCE_MIRROR &&
                            (path_is_within(*e, m->name) || path_is_within(m->name, *e)))
                                return *e;
        return nullptr;
}

/* Requires the exported directories and the clients' recovery state to be on storage that fails over with the
 * group. Otherwise the new node would have different files, and clients would get "stale file handle"
 * errors. */
static void validate_storage_paths(struct config_tree *t, const struct config_group *g,
                                   const struct config_resource *r)
{
        const struct config_resource *disk = config_first_filesystem(g);
        const char *mirrored = config_nfs_mirrored_export(g, r);

        if (mirrored)
                config_warning(
                        t, r->place,
                        "nfs %s: export %s is mirrored, so NFS clients must mount it again after every move; use a filesystem on DRBD or a shared disk",
                        r->name, mirrored);
        for (char **e = r->nfs.exports; e && *e; e++) {
                bool moves = !disk;
                for (size_t i = 0; i < g->resource_count && &g->resource[i] != r; i++)
                        moves |= g->resource[i].kind == RESOURCE_FILESYSTEM &&
                                 path_is_within(*e, g->resource[i].name);
                if (!moves)
                        config_error(
                                t, r->place,
                                "nfs %s: export %s is not on a filesystem that group %s mounts before it starts "
                                "the NFS server, so the exported files would differ between nodes; put a "
                                "filesystem section that contains this directory before the nfs section",
                                r->name, *e, g->name);
                if (path_is_within(*e, "/run"))
                        config_error(
                                t, r->place,
                                "nfs %s: cannot export %s, because the NFS server has a private /run directory; "
                                "export a directory outside /run",
                                r->name, *e);
        }
        if (!disk && !r->nfs.state_directory[0] && g->node_count > 1)
                config_error(
                        t, r->place,
                        "nfs %s: group %s has no filesystem on which to store the client recovery state; set "
                        "'state' to a directory on storage that fails over with the group, such as "
                        "/srv/data/.nfs",
                        r->name, g->name);
}

/* Rejects an NFS server that listens on a virtual IP which comes later in the group. The address would not
 * yet exist when the server starts. */
static void require_listen_address_first(struct config_tree *t, const struct config_group *g,
                                         const struct config_resource *r)
{
        char address[IP_TEXT_SIZE];

        for (const struct config_resource *later = r + 1;
             config_is_strict() && later < g->resource + g->resource_count; later++)
                if (later->kind == RESOURCE_ADDRESS && r->nfs.ip.family &&
                    ip_equal(&later->address.ip, &r->nfs.ip))
                        config_error(
                                t, r->place,
                                "nfs %s listens on %s, but group %s adds that virtual IP only after the NFS server "
                                "has started; put the address section before the nfs section",
                                r->name, ip_format(&r->nfs.ip, address), g->name);
}

static void validate_nfsv3(struct config_tree *t, const struct config_group *g,
                           const struct config_resource *r)
{
        bool has_virtual_ip = false;

        for (size_t i = 0; i < g->resource_count; i++)
                has_virtual_ip |= g->resource[i].kind == RESOURCE_ADDRESS;
        if (!has_virtual_ip)
                config_error(
                        t, r->place,
                        "nfs %s: NFSv3 clients are asked to reclaim their locks from the group's virtual IP, but group %s has none; add an address section after the nfs section",
                        r->name, g->name);
        if (r->nfs.ip.family)
                config_error(
                        t, r->place,
                        "nfs %s: 'address' cannot be combined with 'nfsv3', because rpc.statd must reach the server on the loopback interface; remove 'address', and restrict access with 'clients'",
                        r->name);
}

/* Rejects two servers that can run on the same node and would compete for a port or for NFSv3. */
static void report_server_conflict(struct config_tree *t, const struct config_group *og,
                                   const struct config_resource *o, const struct config_group *g,
                                   const struct config_resource *r)
{
        bool apart = o->nfs.ip.family && r->nfs.ip.family && !ip_equal(&o->nfs.ip, &r->nfs.ip);

        if (o->nfs.nfsv3 && r->nfs.nfsv3 && config_groups_share_node(og, g))
                config_error(
                        t, r->place,
                        "nfs %s and nfs %s of group %s could run on the same node, but a node can run only one NFSv3 server; list all exports in one nfs section, or remove 'nfsv3' from one of them",
                        r->name, o->name, og->name);
        else if (o->nfs.port == r->nfs.port && !apart && (o->nfs.nfsv3 || r->nfs.nfsv3) &&
                 config_groups_share_node(og, g))
                config_error(
                        t, r->place,
                        "nfs %s and nfs %s of group %s could run on the same node, and a server with 'nfsv3' listens on port %d of all addresses; set another 'port' in one of them",
                        r->name, o->name, og->name, r->nfs.port);
        else if (o->nfs.port == r->nfs.port && !apart && config_groups_share_node(og, g))
                config_error(
                        t, r->place,
                        "nfs %s and nfs %s of group %s could run on the same node, and both listen on port %d; "
                        "in each nfs section, set 'address' to the virtual IP of its group, and define that "
                        "virtual IP before the nfs section",
                        r->name, o->name, og->name, r->nfs.port);
}

static void validate_nfs_server(struct config_tree *t, const struct config *c, const struct config_group *g,
                                const struct config_resource *r)
{
        validate_storage_paths(t, g, r);
        require_listen_address_first(t, g, r);
        if (r->nfs.nfsv3)
                validate_nfsv3(t, g, r);
        config_validate_against_earlier(t, c, g, r, report_server_conflict);
}

void config_validate_nfs(struct config_tree *t, const struct config *c)
{
        config_validate_each(t, c, RESOURCE_NFS, validate_nfs_server);
}
