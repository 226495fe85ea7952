/* Distinguishes damage from changes during a scan, and protects the replicas' intact versions of damaged
 * files (mirror rule M27). */
#include "resource/mirror/integrity/damage_filter.h"

#include "base/log.h"
#include "base/path.h"
#include "base/text.h"
#include "resource/mirror/integrity/damage.h"
#include "resource/mirror/scan/content.h"
#include "resource/mirror/scan/file_events.h"
#include "resource/mirror/scan/name_history.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

/* A changed file counts as damaged only if no write event was seen in the period that the scan covers. That
 * period is extended backward by this many ms, because a scan runs some time after the event that triggers
 * it. */
#define WRITE_EVENT_MARGIN_MS 500
/* replaces WRITE_EVENT_MARGIN_MS for hard-linked files, whose other names are scanned later */
#define HARD_LINK_MARGIN_MS 60000

bool damage_filter_is_unwritten(struct scan *l, int fd, bool linked)
{
        const struct busy_file *oldest = busy_files_oldest_pending(l->busy_files);
        int64_t since =
                oldest && oldest->since_ms < l->changes_since_ms ? oldest->since_ms : l->changes_since_ms;

        if (!l->file_events)
                return false;
        if (reread_oldest_change(l) < since)
                since = reread_oldest_change(l);
        /* Read the queued events, so that the record of writes is current. Their paths go into `event_paths`,
         * not `rescan_paths`, because the changes listed in `rescan_paths` may be older than
         * `changes_since_ms`. */
        file_events_read(l->file_events, l->event_paths);
        return file_events_unwritten_since(l->file_events, fd,
                                           since - (linked ? HARD_LINK_MARGIN_MS : WRITE_EVENT_MARGIN_MS));
}

/* Returns true if the changed content is certainly damage. A program may rewrite a file and restore its
 * mtime, and only the absence of write events rules that out. */
static bool is_certain_damage(struct scan *l, int at, const char *name, bool linked)
{
        auto_close int fd = tree_open_entry(at, name);

        if (fd < 0)
                return false;
        bool corrupt = damage_classify(fd) == DAMAGE_CORRUPT;
        return damage_filter_is_unwritten(l, fd, linked) && corrupt;
}

static bool find_new_damage(struct scan *l, const struct scan_target *t, struct damaged_file *ret)
{
        bool found = false, linked = t->st.st_nlink > 1;
        uint8_t previous[MIRROR_HASH_SIZE];

        /* Damage cannot be proved without file events. If the mtime equals the ctime, the last change was a
         * write, which explains the new content. */
        if (!l->file_events || t->item->mtime == item_timespec_ns(&t->st.st_ctim))
                return false;
        MANIFEST_FOR_EACH (c, manifest_find_by_inode(l->manifest, t->st.st_ino)) {
                if (item_same_content(&c.row.item, t->item))
                        return false;
                if (c.row.ctime != 0 && c.row.item.size == t->item->size &&
                    c.row.item.mtime == t->item->mtime) {
                        found = true;
                        linked |= c.row.item.hard_link_id != 0;
                        memcpy(previous, c.row.item.hash, MIRROR_HASH_SIZE);
                }
        }
        if (!found || !is_certain_damage(l, t->dir_fd, t->name, linked))
                return false;
        *ret = (struct damaged_file){.inode = t->st.st_ino,
                                     .mtime = t->item->mtime,
                                     .size = t->item->size,
                                     .kind = DAMAGE_CORRUPT,
                                     .automatic = true};
        memcpy(ret->recorded, previous, MIRROR_HASH_SIZE);
        memcpy(ret->found, t->item->hash, MIRROR_HASH_SIZE);
        return true;
}

/* Returns true if the file is already listed as damaged, with the same size and the same mismatching hash.
 * After a rebuild of the manifest, an unchanged ctime suffices instead of the hash. The scan then rereads
 * every file, and damaged data can read differently each time. */
static bool is_known_damage(struct scan *l, const struct scan_target *t, struct damaged_file *ret)
{
        return damage_get(t->st.st_ino, ret) && ret->size == t->item->size &&
               (memcmp(ret->found, t->item->hash, MIRROR_HASH_SIZE) == 0 ||
                (ret->ctime == item_timespec_ns(&t->st.st_ctim) &&
                 manifest_get_number(l->manifest, "rebuilt") != 0));
}

void damage_filter_check_content(struct scan *l, const struct scan_target *t)
{
        struct damaged_file d;
        bool known = is_known_damage(l, t, &d);

        if ((!known && (t->ctime == 0 || !find_new_damage(l, t, &d))) ||
            !item_path_join(t->dir, t->name, d.path))
                return;
        /* So far it was unclear whether the file or its recorded checksum is right. An operator confirms the
         * file by changing its mtime, for example with `touch`. Its content is then sent to the replicas
         * automatically. */
        if (l->timeline && d.kind == DAMAGE_AMBIGUOUS && d.mtime != t->item->mtime) {
                d.kind = DAMAGE_MANIFEST_WRONG;
                d.automatic = true;
                d.failure[0] = '\0';
        }
        d.ctime = item_timespec_ns(&t->st.st_ctim);
        d.mtime = t->item->mtime;
        memcpy(t->item->hash, d.recorded, MIRROR_HASH_SIZE);
        (void)damage_put(&d);
        if (!known)
                log_warning(
                        "%s/%s is damaged (checksum mismatch); its content is not replicated; 'haven mirror verify --repair' fetches an intact copy from a replica",
                        l->tree->path, text_sanitize(d.path));
}

bool damage_filter_check_unreadable(const struct scan_target *t)
{
        struct damaged_file d;

        if (!S_ISREG(t->st.st_mode) || !damage_get(t->st.st_ino, &d) || d.size != (uint64_t)t->st.st_size ||
            d.mtime != item_timespec_ns(&t->st.st_mtim) || !item_path_join(t->dir, t->name, d.path))
                return false;
        auto_close int file = tree_open_entry(t->dir_fd, t->name);
        if (file < 0 || tree_get_xattrs(file, &t->item->extra, &t->item->extra_size) < 0)
                return false;
        t->item->type = ITEM_FILE;
        t->item->size = d.size;
        memcpy(t->item->hash, d.recorded, MIRROR_HASH_SIZE);
        d.ctime = item_timespec_ns(&t->st.st_ctim);
        (void)damage_put(&d);
        return true;
}

/* Checks whether the new item `is` replaces the recorded content of a damaged file with this inode. `is` is
 * NULL for a deletion. If so, records the intact version as lost on this node, so that the replicas keep
 * their copies (mirror rule M9), and returns true. */
static bool preserve_intact_version(struct scan *l, uint64_t inode, const struct item *is)
{
        struct content_record intact = {.version = l->version};
        struct damaged_file d;
        bool found = false;

        if (!damage_get(inode, &d) || (is && memcmp(d.recorded, is->hash, MIRROR_HASH_SIZE) == 0))
                return false;
        bool logged =
                manifest_content_get(l->manifest, CONTENT_MISSING, d.recorded, &(struct content_record){0});
        memcpy(intact.hash, d.recorded, MIRROR_HASH_SIZE);
        MANIFEST_FOR_EACH (c, manifest_find_by_inode(l->manifest, inode)) {
                if (memcmp(c.row.item.hash, d.recorded, MIRROR_HASH_SIZE) != 0)
                        continue;
                found = true;
                manifest_content_add(l->manifest, CONTENT_MISSING, &intact);
                /* Replicas keep only versions that are older than the one recorded as lost. Add 1, so that they
 * keep the intact version too. */
                c.row.stamp.version++;
                name_history_mark_version_lost(l, c.dir, &c.row);
        }
        if (found && !logged)
                log_warning(
                        "%s/%s was changed or removed while it was damaged. Any new version might still contain the damage, so the replicas keep their previous versions in quarantine (see 'haven files')",
                        l->tree->path, text_sanitize(d.path));
        return found;
}

bool damage_filter_must_delay_change(struct scan *l, const struct scan_target *t)
{
        if (!l->timeline || damage_count() == 0)
                return false;
        bool supersedes = preserve_intact_version(l, t->st.st_ino, t->item);
        /* The damaged file may also have been replaced by a new inode, as `sed -i` does. */
        if (t->old && t->old->item.type == ITEM_FILE && t->old->inode != t->st.st_ino)
                supersedes |= preserve_intact_version(l, t->old->inode, t->item);
        if (!supersedes || l->is_initial)
                return false;
        l->needs_new_timeline = true;
        return true;
}

/* Handles a damaged file whose remaining names were all at or below the path `gone`. */
static void check_removed_inode(struct scan *l, const char *gone, uint64_t inode)
{
        char path[ITEM_PATH_SIZE];
        bool affected = false;

        MANIFEST_FOR_EACH (c, manifest_find_by_inode(l->manifest, inode))
                if (item_path_join(c.dir, c.row.name, path) && path_is_within(path, gone))
                        affected = true;
                else if (!c.row.missing)
                        return;
        if (affected && preserve_intact_version(l, inode, NULL) && !l->is_initial)
                l->needs_new_timeline = true;
}

void damage_filter_check_deletion(struct scan *l, const char *dir, const struct manifest_row *r)
{
        char path[ITEM_PATH_SIZE];
        struct damaged_file d = {0};

        if (!l->timeline || damage_count() == 0 || !item_path_join(dir, r->name, path))
                return;
        if (r->item.type == ITEM_FILE)
                check_removed_inode(l, path, r->inode);
        while (r->item.type == ITEM_DIRECTORY && damage_next(d.inode, &d))
                check_removed_inode(l, path, d.inode);
}
