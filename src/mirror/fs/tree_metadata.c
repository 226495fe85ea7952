/* Recognizes the mirrored directory, and restores its identifying extended attribute and work area after
 * another program has removed them. */
#include "mirror/fs/tree_metadata.h"

#include "base/log.h"
#include "base/text.h"
#include "mirror/mirror.h"

#include <fcntl.h>
#include <string.h>
#include <sys/statvfs.h>

#define IDENTITY_SIZE 96
/* Delay before the work area is recreated. A recursive removal that is still running would fail if the
 * directories reappeared. */
#define RECREATE_DELAY_MS 300

/* Formats the root's file system ID, inode and creation time. The result is "" if the file system does not
 * record creation times. */
static void format_root_identity(const struct mirror_tree *t, char identity[static IDENTITY_SIZE])
{
        struct statvfs fs;
        struct statx st;

        identity[0] = '\0';
        if (statx(t->root, "", AT_EMPTY_PATH, STATX_INO | STATX_BTIME, &st) == 0 &&
            st.stx_mask & STATX_BTIME && st.stx_btime.tv_sec > 0 && fstatvfs(t->root, &fs) == 0)
                text_format(identity, IDENTITY_SIZE, "%llx %llu %lld.%09u", (unsigned long long)fs.f_fsid,
                            (unsigned long long)st.stx_ino, (long long)st.stx_btime.tv_sec,
                            st.stx_btime.tv_nsec);
}

static bool restore_marker(const struct tree_metadata *s, const struct mirror_tree *t)
{
        if (tree_set_marker(t, s->marker) < 0)
                return false;
        log_info(
                "%s: restored the extended attribute that marks the mirrored directory, which another program had changed; no action is needed",
                t->path);
        return true;
}

/* Only a missing marker attribute is restored here. A marker with a different value is left alone, because
 * the disk might be a clone of another node's disk. */
bool tree_metadata_verify_identity(struct tree_metadata *s, const struct mirror_tree *t, struct manifest *m,
                                   const char *found, const char *known)
{
        char identity[IDENTITY_SIZE], recorded[IDENTITY_SIZE] = "";
        bool marked = strcmp(found, known) == 0;

        text_copy(s->marker, sizeof(s->marker), known);
        format_root_identity(t, identity);
        manifest_begin(m);
        manifest_get_bytes(m, "directory", recorded, sizeof(recorded) - 1);
        bool same = strcmp(identity, recorded) == 0;
        if (marked && !same)
                manifest_set_bytes(m, "directory", identity, strlen(identity));
        (void)manifest_commit(m);
        return marked || (!found[0] && identity[0] && same && restore_marker(s, t));
}

void tree_metadata_repair_marker(const struct tree_metadata *s, const struct mirror_tree *t)
{
        char mark[TREE_MARKER_SIZE];

        if (tree_get_marker(t, mark) < 0 || strcmp(mark, s->marker) != 0)
                (void)restore_marker(s, t);
}

void tree_metadata_repair_work_area(struct tree_metadata *s, const struct mirror_tree *t)
{
        int64_t now = mirror_now_ms();

        if (tree_has_work_area(t)) {
                s->work_area_missing_ms = 0;
        } else if (!s->work_area_missing_ms) {
                s->work_area_missing_ms = now;
        } else if (now - s->work_area_missing_ms >= RECREATE_DELAY_MS) {
                s->work_area_missing_ms = now;
                if (tree_restore_work_area(t) == 0)
                        log_warning(
                                "%s: created the work directory %s again; another program had removed it, with any quarantined files in it, or had opened it to other users; exclude that directory from cleanup and deployment jobs",
                                t->path, t->work_path);
        }
}
