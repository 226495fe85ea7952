/* Applies the settings exclude, owners and security-attributes on a replica. */
#include "resource/mirror/replica/replica.h"

#include "resource/mirror/net/gcm.h"

#include <errno.h>

uint32_t replica_feature_flags(const struct mirror *m)
{
        /* A cluster node always accepts security attributes, because it must pass them on if it becomes the
         * next primary. */
        bool security = m->node_count == 0 || m->options.security_attributes == MIRROR_SECURITY_REPLICATE;

        return PROTO_FEATURE_OWNER_NAMES | PROTO_FEATURE_PREFETCH | PROTO_FEATURE_FORK_CHECK |
               (m->options.owners == MIRROR_OWNERS_NAME ? PROTO_FEATURE_ID_MAPPING : 0) |
               (security ? PROTO_FEATURE_SECURITY_XATTRS : 0) |
               (gcm_is_accelerated() ? PROTO_FEATURE_LARGE_MESSAGES : 0);
}

int replica_apply_excludes(struct mirror_replica *f, const char *primary)
{
        struct mirror *m = f->mirror;
        int result = exclude_apply_patterns(&m->exclude, m->manifest, m->options.exclude, primary);

        m->fully_scanned &= result == 0;
        return result < 0 ? result : 0;
}

void replica_translate_entry(const struct mirror_replica *f, struct queued_change *w)
{
        bool is_directory =
                w->item.type == ITEM_DIRECTORY || (w->item.type == ITEM_SKIPPED && !item_is_file(&w->item));

        if (w->item.type == ITEM_DELETED ||
            !exclude_matches(&f->mirror->exclude, w->dir, w->name, is_directory)) {
                id_map_translate(&f->id_map, &w->item);
                return;
        }
        /* This replica excludes the entry, so turn the change into a deletion. That does not remove an
         * excluded local file, because a deletion affects only entries with a manifest row. If the name does
         * have a row, the local entry is of another type (for example, a file where the pattern matches only
         * directories). That entry is outdated and should be deleted. */
        item_destroy(&w->item);
        w->item = (struct item){.type = ITEM_DELETED};
}

int replica_check_id_map(const struct mirror_replica *f)
{
        if (!f->id_map.unresolved)
                return 0;
        mirror_set_status_text(
                f->mirror,
                "cannot look up a user or group on this node (setting owners = name); check the name service");
        return -EAGAIN;
}
