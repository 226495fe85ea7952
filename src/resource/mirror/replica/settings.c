/* Applies the settings exclude, owners and security-attributes on a replica. */
#include "resource/mirror/replica/replica.h"

#include "resource/mirror/net/gcm.h"

#include <errno.h>

uint32_t follow_features(const struct mirror *m)
{
        /* A cluster node always accepts security attributes, because it would publish them as the next
         * primary. */
        bool security = m->node_count == 0 || m->options.security_attributes == MIRROR_SECURITY_REPLICATE;

        return SAY_KNOWS_OWNERS | SAY_PREFETCHES |
               (m->options.owners == MIRROR_OWNERS_NAME ? SAY_MAPS_OWNERS : 0) |
               (security ? SAY_TAKES_SECURITY : 0) | (gcm_is_fast() ? SAY_TAKES_LARGE : 0);
}

int follow_exclude(struct follow *f, const char *primary)
{
        struct mirror *m = f->m;
        int result = exclude_apply(&m->exclude, m->manifest, m->options.exclude, primary);

        m->looked &= result == 0;
        return result < 0 ? result : 0;
}

void follow_adapt(const struct follow *f, struct wanted *w)
{
        bool is_directory =
                w->is.kind == ITEM_DIRECTORY || (w->is.kind == ITEM_LEFT && !item_is_file(&w->is));

        if (w->is.kind == ITEM_GONE || !exclude_has(&f->m->exclude, w->dir, w->name, is_directory)) {
                owners_translate(&f->owners, &w->is);
                return;
        }
        /* The entry is excluded on this replica, so turn it into a deletion. Excluded files have no manifest
         * row, and a deletion leaves them alone. If the name does have a row, the local entry has another
         * type that no pattern matches, and is outdated. */
        item_done(&w->is);
        w->is = (struct item){.kind = ITEM_GONE};
}

int follow_check_owners(const struct follow *f)
{
        if (!f->owners.unresolved)
                return 0;
        mirror_say(
                f->m,
                "cannot look up a user or group on this node (setting owners = name); check the name service");
        return -EAGAIN;
}
