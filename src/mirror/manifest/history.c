/* Keeps the replication history of this node's tree in the manifest, across role changes and crashes (mirror
 * rules M7, M9, M22, M28). A timeline is the sequence of changes that one primary publishes from its start
 * until it stops. The history says up to which version the tree has the changes of each timeline. The
 * functions are declared in mirror.h. */
#include "mirror/mirror.h"

#include "base/log.h"
#include "base/system/boot_id.h"
#include "base/text.h"
#include "mirror/integrity/damage.h"
#include "mirror/integrity/emptied.h"
#include "mirror/scan/content.h"
#include "mirror/scan/name_history.h"
#include "mirror/snapshot/scan.h"

#include <sodium.h>
#include <string.h>

/* The named values that this file keeps in the manifest:
 *   seed         The seed of the content hashes.
 *   mine         The timelines that this tree contains; on a primary, as of its promotion.
 *   line         The timeline that this node ran as primary and has not yet added to `mine`, or 0.
 *   version      The newest version in that timeline.
 *   floor        The version at the end of that timeline's first scan.
 *   synced       The newest version that is known to be on disk.
 *   shared       The newest version that a replica may have received.
 *   damaged      The timeline from which a power failure has lost such versions.
 *   unpublished  1 while changes have been unpublished for several seconds.
 *   incomplete   1 while only a full scan can find some earlier changes (mirror rule M15).
 *   boot, epoch  The machine's boot ID and the group's epoch when the timeline began.
 *   opened       The newest timeline that this node began; 0 once it has replicated another.
 *   rebuilt      1 while history_is_manifest_rebuilt() is true.
 *   seen         The newest timeline that this node has begun or replicated (mirror rule M10).
 *   strict       1 if this node has started alone or has refused a primary since it last replicated; only an
 *                operator can then decide against its changes (mirror rule M32). */

bool mirror_init_hash_seed(struct mirror *m, const uint8_t *seed)
{
        uint8_t own[HASH_SEED_SIZE];

        manifest_begin(m->manifest);
        bool known = manifest_get_bytes(m->manifest, "seed", own, sizeof(own)) == sizeof(own);
        if (seed && (!known || memcmp(own, seed, sizeof(own)) != 0)) {
                /* Hashes that were computed with another seed are useless, so the next scan starts from an
                 * empty manifest. */
                manifest_reset(m->manifest);
                manifest_set_bytes(m->manifest, "seed", seed, HASH_SEED_SIZE);
                /* Treat this as a rebuild of the manifest, so that the list of damaged files is kept while
                 * the scan recreates the entries. */
                if (damage_count() > 0)
                        manifest_set_number(m->manifest, "rebuilt", 1);
                memcpy(own, seed, sizeof(own));
                m->fully_scanned = false;
                hash_free(m->hash);
                m->hash = nullptr;
                known = true;
        }
        bool committed = manifest_commit(m->manifest) == 0;
        if (known && committed && !m->hash) {
                memcpy(m->seed, own, sizeof(own));
                m->hash = hash_new(own);
        }
        return m->hash != nullptr;
}

static bool mark_content_missing(void *user, const struct content_record *c)
{
        manifest_content_add(user, CONTENT_MISSING, c);
        return true;
}

/* Adds two lists of the previous primary to CONTENT_MISSING, the file versions that this node has lost
 * (mirror rule M9). CONTENT_VANISHED has files that had disappeared and had not been found under another name
 * when that primary stopped; they may exist nowhere. CONTENT_MISSING_ON_PRIMARY has the versions that the
 * previous primary had itself lost. Both lists are then emptied, because their version numbers refer to that
 * primary's timeline. */
static void inherit_lost_file_versions(struct manifest *m)
{
        manifest_content_for_each(m, CONTENT_VANISHED, mark_content_missing, m);
        manifest_content_prune(m, CONTENT_VANISHED, INT64_MAX);
        manifest_content_for_each(m, CONTENT_MISSING_ON_PRIMARY, mark_content_missing, m);
        manifest_content_prune(m, CONTENT_MISSING_ON_PRIMARY, INT64_MAX);
}

/* Records the disk images of running virtual machines as lost, so that other nodes keep their copies (mirror
 * rule M9). This node no longer has the content that was last replicated, because the virtual machine has
 * written to the image since then, and a power failure may have lost those writes. Every file that a former
 * primary stopped replicating (VERSION_SKIPPED) is recorded too, because another node may have a newer state
 * of it. */
static void mark_skipped_files_missing(struct mirror *m, const struct timelines *mine)
{
        struct scan l = {.hash = m->hash, .manifest = m->manifest};

        MANIFEST_FOR_EACH (c, manifest_find_vm_images(m->manifest))
                name_history_mark_version_lost(&l, c.dir, &c.row);
        for (size_t i = 0; i < mine->count; i++) {
                struct version_stamp after = {mine->entries[i].timeline, VERSION_SKIPPED - 1};
                MANIFEST_FOR_EACH (c, manifest_find_changes(m->manifest, after))
                        name_history_mark_version_lost(&l, c.dir, &c.row);
        }
}

static bool has_rebooted(struct manifest *m)
{
        char boot[BOOT_ID_SIZE], then[BOOT_ID_SIZE] = "";

        (void)boot_id_read(boot);
        manifest_get_bytes(m, "boot", then, sizeof(then) - 1);
        return !boot[0] || strcmp(boot, then) != 0;
}

/* Adds `line`, the timeline that this node ran as primary, to the history `mine`. The timeline ends at its
 * last version if `whole` is set, and otherwise at the last version that was synced to disk. Returns that end
 * position. `mine` stays unchanged if the timeline's first full scan had not finished by that position
 * (mirror rule M8). */
static struct version_stamp add_timeline_to_history(struct manifest *m, uint64_t line, bool whole,
                                                    struct timelines *mine)
{
        struct version_stamp end = {.timeline = line,
                                    .version = manifest_get_number(m, whole ? "version" : "synced")};
        uint64_t floor = manifest_get_number(m, "floor");

        if (floor > 0 && end.version >= floor)
                timelines_set_version(mine, end);
        return end;
}

/* Returns true if the file has survived a reboot. It must still have the content recorded in the manifest row
 * `r`, or must have been modified later and be at least as large. */
static bool is_file_intact_after_reboot(struct scan *l, int fd, const struct manifest_row *r)
{
        struct stat st;

        if (fd < 0 || tree_stat(l->tree, fd, r->name, &st) == -1)
                return false;
        if (r->item.type != ITEM_FILE)
                return r->item.type == ITEM_SYMLINK
                               ? S_ISLNK(st.st_mode) && item_timespec_ns(&st.st_mtim) >= r->item.mtime
                               : S_ISDIR(st.st_mode);
        if (!S_ISREG(st.st_mode) || (uint64_t)st.st_size < r->item.size ||
            item_timespec_ns(&st.st_ctim) < r->ctime)
                return false;
        return item_timespec_ns(&st.st_mtim) > r->item.mtime || content_starts_with(l, fd, r->name, &r->item);
}

static void verify_unsynced_files(struct mirror *m, uint64_t line)
{
        struct scan l = {.tree = &m->tree, .hash = m->hash};
        uint64_t synced = manifest_get_number(m->manifest, "synced"), lost = 0;
        char first_lost_path[ITEM_PATH_SIZE] = "";

        MANIFEST_FOR_EACH (c, manifest_find_changes(m->manifest, (struct version_stamp){line, synced})) {
                if (c.row.item.type == ITEM_DELETED || c.row.item.type == ITEM_SKIPPED || c.row.missing)
                        continue;
                bool intact = false;
                /* The verdict is stored, so it must not rest on one failed read. */
                for (int attempt = 0; attempt < 2 && !intact; attempt++) {
                        auto_close int fd = tree_open_directory(&m->tree, c.dir);
                        intact = is_file_intact_after_reboot(&l, fd, &c.row) ||
                                 snapshot_is_database_intact(&l, fd, &c.row);
                        if (!intact && attempt == 0)
                                emptied_record(&m->tree, fd, c.dir, &c.row);
                }
                if (!intact && lost++ == 0)
                        (void)item_path_join(c.dir, c.row.name, first_lost_path);
        }
        if (lost == 0) {
                manifest_set_number(m->manifest, "synced", manifest_get_number(m->manifest, "version"));
                return;
        }
        log_warning(
                "%s: %llu files are missing or incomplete (for example, %s), because they were not flushed to disk before this machine rebooted. As the next primary, haven prefers a node that still has these files",
                m->tree.path, (unsigned long long)lost, text_sanitize(first_lost_path));
        if (manifest_get_number(m->manifest, "shared") > synced)
                manifest_set_number(m->manifest, "damaged", line);
}

struct mirror_reboot_check history_verify_after_reboot(struct mirror *m)
{
        struct manifest *k = m->manifest;

        emptied_forget_all();
        manifest_begin(k);
        uint64_t line = manifest_get_number(k, "line"), opened = manifest_get_number(k, "opened");
        if (line && m->hash && manifest_get_number(k, "floor") > 0 && has_rebooted(k))
                verify_unsynced_files(m, line);
        struct mirror_reboot_check r = {.damaged = opened && manifest_get_number(k, "damaged") == opened,
                                        .unpublished = opened && manifest_get_number(k, "unpublished")};
        r.damaged |= manifest_commit(k) < 0;
        return r;
}

struct version_stamp history_get_position(struct mirror *m)
{
        struct timelines mine;

        manifest_begin(m->manifest);
        manifest_get_timelines(m->manifest, "mine", &mine);
        uint64_t line = manifest_get_number(m->manifest, "line");
        if (line)
                (void)add_timeline_to_history(m->manifest, line, !has_rebooted(m->manifest), &mine);
        (void)manifest_commit(m->manifest);
        return timelines_newest(&mine);
}

/* Returns the timeline that this node last ran as primary if only haven-mirror has restarted since, and
 * otherwise 0 (mirror rule M9). After a mere restart, no other node has been the primary in between, so all
 * differences between the tree and the manifest are this node's own changes. The result is also 0 if the
 * first scan of that timeline did not complete, because some differences may then come from other nodes.
 * `heard` is the newest timeline that another node has reported. */
static uint64_t find_continued_timeline(struct mirror *m, uint64_t heard)
{
        char epoch[sizeof(m->epoch)] = "";

        manifest_begin(m->manifest);
        uint64_t line = manifest_get_number(m->manifest, "line");
        manifest_get_bytes(m->manifest, "epoch", epoch, sizeof(epoch) - 1);
        bool same = line > 0 && line == manifest_get_number(m->manifest, "seen") && heard <= line &&
                    manifest_get_number(m->manifest, "floor") > 0 && epoch[0] &&
                    strcmp(epoch, m->epoch) == 0 && !has_rebooted(m->manifest);
        return manifest_commit(m->manifest) == 0 && same ? line : 0;
}

void history_mark_tree_unavailable(struct mirror *m)
{
        char epoch[sizeof(m->epoch)];

        manifest_begin(m->manifest);
        if (manifest_get_bytes(m->manifest, "epoch", epoch, sizeof(epoch)) > 0)
                manifest_set_bytes(m->manifest, "epoch", "", 0);
        (void)manifest_commit(m->manifest);
}

int history_rebuild_manifest(struct mirror *m)
{
        struct manifest *k = m->manifest;
        int error = manifest_begin_rebuild(k);

        if (error)
                return error;
        uint64_t line = manifest_get_number(k, "line"), synced = manifest_get_number(k, "synced");
        /* After a reboot, the changes made since the last flush to disk may be lost. The rebuild has erased
         * the manifest rows that could verify them, so claim only the versions up to that flush (mirror rule
         * M22). */
        if (line && has_rebooted(k)) {
                if (manifest_get_number(k, "shared") > synced)
                        manifest_set_number(k, "damaged", line);
                manifest_set_number(k, "version", synced);
        }
        if (m->hash)
                manifest_set_bytes(k, "seed", m->seed, HASH_SEED_SIZE);
        manifest_set_bytes(k, "epoch", "", 0);
        manifest_set_number(k, "rebuilt", 1);
        error = manifest_commit(k);
        return error ? error : manifest_sync(k);
}

bool history_is_manifest_rebuilt(struct mirror *m)
{
        return manifest_get_number(m->manifest, "rebuilt") != 0;
}

void history_reset_if_rebuilt(struct mirror *m, struct timelines *history)
{
        if (!history_is_manifest_rebuilt(m))
                return;
        *history = (struct timelines){0};
        manifest_set_timelines(m->manifest, "mine", history);
        manifest_set_number(m->manifest, "rebuilt", 0);
}

void history_clear_rebuilt_flag(struct mirror *m)
{
        manifest_begin(m->manifest);
        if (history_is_manifest_rebuilt(m))
                manifest_set_number(m->manifest, "rebuilt", 0);
        (void)manifest_commit(m->manifest);
}

/* Adds `line`, the timeline that this node has finished as primary, to the history `mine` (mirror rule M7).
 * The file system is flushed to disk first; otherwise a later power failure could undo changes to files that
 * no scan rereads. If the machine has rebooted or the flush fails, the timeline counts only up to its last
 * successful flush, and all newer entries are marked to be read again. */
static void sync_and_close_timeline(struct mirror *m, uint64_t line, struct timelines *mine)
{
        bool whole = !has_rebooted(m->manifest) && tree_sync_file_system(&m->tree) == 0;
        struct version_stamp end = add_timeline_to_history(m->manifest, line, whole, mine);

        if (!whole)
                manifest_invalidate_newer_entries(m->manifest, end);
        manifest_set_timelines(m->manifest, "mine", mine);
        manifest_set_number(m->manifest, "line", 0);
}

static void close_previous_timeline(struct mirror *m, bool same, struct timelines *ret_mine)
{
        manifest_begin(m->manifest);
        manifest_get_timelines(m->manifest, "mine", ret_mine);
        uint64_t line = manifest_get_number(m->manifest, "line");
        if (line)
                sync_and_close_timeline(m, line, ret_mine);
        if (line && !same)
                inherit_lost_file_versions(m->manifest);
        (void)manifest_commit(m->manifest);
}

void history_close_timeline(struct mirror *m, struct timelines *ret_mine)
{
        close_previous_timeline(m, false, ret_mine);
}

bool history_keeps_fork(struct mirror *m, const struct timelines *theirs, uint64_t line)
{
        struct manifest *k = m->manifest;
        bool strict = manifest_get_number(k, "strict"), found = false;

        if (!atomic_load(&m->keep_fork) ||
            !timelines_is_fork(theirs, line, manifest_get_number(k, "seen"), strict))
                return false;
        if (m->fork.timeline == line)
                return true;
        /* The version of the timeline does not tell, because a power failure can have reverted the manifest.
         * The scan has then recorded the later files as local changes. */
        manifest_begin(k);
        MANIFEST_FOR_EACH (c, manifest_find_all(k))
                if ((found = !timelines_may_include(theirs, c.row.stamp.timeline)))
                        break;
        if (found)
                manifest_set_number(k, "strict", 1);
        bool failed = manifest_commit(k) < 0 || manifest_sync(k) < 0;
        return found || failed;
}

int history_begin_timeline(struct mirror *m, uint64_t heard, uint64_t *ret_line,
                           struct timelines *ret_history, uint64_t *ret_before)
{
        char boot[BOOT_ID_SIZE];
        struct timelines mine;

        heard = heard > m->timeline_floor ? heard : m->timeline_floor;
        *ret_before = find_continued_timeline(m, heard);
        close_previous_timeline(m, *ret_before != 0, &mine);
        manifest_begin(m->manifest);
        if (!*ret_before) {
                /* As a replica, this node received the previous primary's lists of vanished and lost files.
                 * Add them to this node's own list of lost files. */
                inherit_lost_file_versions(m->manifest);
                mark_skipped_files_missing(m, &mine);
        }
        uint64_t seen = manifest_get_number(m->manifest, "seen");
        uint64_t line = timelines_next_id(&mine, seen > heard ? seen : heard, (uint16_t)randombytes_random());
        manifest_stamp_unknown_versions(m->manifest, &mine,
                                        (struct version_stamp){.timeline = line, .version = 1});
        (void)boot_id_read(boot);
        manifest_set_bytes(m->manifest, "boot", boot, strlen(boot));
        manifest_set_bytes(m->manifest, "epoch", m->epoch, strlen(m->epoch));
        manifest_set_number(m->manifest, "line", line);
        manifest_set_number(m->manifest, "seen", line);
        manifest_set_number(m->manifest, "version", 1);
        manifest_set_number(m->manifest, "floor", 0);
        manifest_set_number(m->manifest, "synced", 0);
        manifest_set_number(m->manifest, "shared", 0);
        manifest_set_number(m->manifest, "unpublished", 0);
        manifest_set_number(m->manifest, "pruned", 0);
        manifest_set_number(m->manifest, "opened", line);
        if (m->alone)
                manifest_set_number(m->manifest, "strict", 1);
        atomic_store(&m->last_primary_timeline, line);
        mirror_set_fork(m, (struct mirror_fork_status){.changed_line = timelines_last_changed(&mine)});
        *ret_line = line;
        *ret_history = mine;
        int error = manifest_commit(m->manifest);
        return error ? error : manifest_sync(m->manifest);
}
