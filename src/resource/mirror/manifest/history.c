/* Keeps the replication history of this node's tree in the manifest, across role changes and crashes (M7, M9,
 * M22, M28). A timeline is the sequence of changes that one primary publishes from its start until it stops.
 * The history says up to which version the tree has the changes of each timeline. The functions are declared
 * in mirror.h. */
#include "resource/mirror/mirror.h"

#include "base/boot_id.h"
#include "base/log.h"
#include "base/text.h"
#include "resource/mirror/scan/content.h"
#include "resource/mirror/integrity/damage.h"
#include "resource/mirror/scan/name_history.h"
#include "resource/mirror/snapshot/scan.h"

#include <errno.h>
#include <sodium.h>
#include <string.h>
#include <unistd.h>

/* The named values that this file keeps in the manifest:
 *   seed         The seed of the content hashes.
 *   mine         The timelines that this tree contains; on a primary, as of its promotion (`past`).
 *   line         The timeline that this node ran as primary and has not yet added to `mine`, or 0.
 *   version      The newest version in that timeline.
 *   floor        The version at the end of that timeline's first scan.
 *   synced       The newest version that is known to be on disk.
 *   shared       The newest version that a replica may have received.
 *   damaged      The timeline from which a power failure has lost such versions.
 *   unpublished  1 while changes have been unpublished for several seconds.
 *   boot, epoch  The machine's boot ID and the group's epoch when the timeline began.
 *   opened       The newest timeline that this node began; 0 once it has replicated another.
 *   rebuilt      1 while account_is_rebuilt() is true.
 *   seen         The newest timeline that this node has begun or replicated (M10). */

bool account_seed(struct mirror *m, const uint8_t *seed)
{
        uint8_t own[HASH_SEED];

        manifest_begin(m->manifest);
        bool known = manifest_bytes(m->manifest, "seed", own, sizeof(own)) == sizeof(own);
        if (seed && (!known || memcmp(own, seed, sizeof(own)) != 0)) {
                /* Hashes that were computed with another seed are useless, so the next scan starts from an
                 * empty manifest. */
                manifest_reset(m->manifest);
                manifest_set_bytes(m->manifest, "seed", seed, HASH_SEED);
                /* Treat this as a rebuild of the manifest, so that the list of damaged files is kept while
                 * the scan recreates the entries. */
                if (damage_count() > 0)
                        manifest_set_number(m->manifest, "rebuilt", 1);
                memcpy(own, seed, sizeof(own));
                m->looked = false;
                hash_free(m->hash);
                m->hash = NULL;
                known = true;
        }
        bool kept = manifest_commit(m->manifest) == 0;
        if (known && kept && !m->hash) {
                memcpy(m->seed, own, sizeof(own));
                m->hash = hash_new(own);
        }
        return m->hash != NULL;
}

static bool lack(void *user, const struct content *c)
{
        manifest_content_add(user, CONTENT_LACKED, c);
        return true;
}

/* Moves the contents of two lists to the list of contents that this node is missing (M9). CONTENT_LEFT has
 * files that had vanished from their names, and had not been found again when the previous primary stopped;
 * they may exist nowhere. CONTENT_WANTING has what the previous primary was itself missing. Both lists are
 * emptied, because their version numbers refer to the previous primary's timeline. */
static void lack_more(struct manifest *m)
{
        manifest_content(m, CONTENT_LEFT, lack, m);
        manifest_content_drop(m, CONTENT_LEFT, INT64_MAX);
        manifest_content(m, CONTENT_WANTING, lack, m);
        manifest_content_drop(m, CONTENT_WANTING, INT64_MAX);
}

static bool lack_name(void *user, const char *dir, const struct row *r)
{
        names_lack(user, dir, r);
        return true;
}

/* Records the disk images of running virtual machines as missing (M9). This node does not have their
 * published content, because the virtual machine has written to them since, and a power failure may have lost
 * those writes. Does the same for every file that a former primary stopped replicating (STAMP_LEFT), because
 * another node may have a newer state of that file. */
static void lack_left(struct mirror *m, const struct lines *mine)
{
        struct look l = {.hash = m->hash, .manifest = m->manifest};

        manifest_run(m->manifest, lack_name, &l);
        for (size_t i = 0; i < mine->count; i++)
                manifest_changes(m->manifest,
                                 (struct stamp){.line = mine->at[i].line, .version = STAMP_LEFT - 1},
                                 lack_name, &l);
}

static bool has_booted_since(struct manifest *m)
{
        char boot[BOOT_ID_SIZE], then[BOOT_ID_SIZE] = "";

        boot_id_read(boot);
        manifest_bytes(m, "boot", then, sizeof(then) - 1);
        return !boot[0] || strcmp(boot, then) != 0;
}

/* Adds `line`, the timeline that this node ran as primary, to the history `mine`. The timeline ends at its
 * last version if `whole` is set, and otherwise at the last version that was synced to disk. Returns that end
 * position. `mine` stays unchanged if the timeline's first full scan had not finished by that position
 * (M8). */
static struct stamp count_run(struct manifest *m, uint64_t line, bool whole, struct lines *mine)
{
        struct stamp end = {.line = line, .version = manifest_number(m, whole ? "version" : "synced")};
        uint64_t floor = manifest_number(m, "floor");

        if (floor > 0 && end.version >= floor)
                lines_set(mine, end);
        return end;
}

struct verification {
        struct look look;
        uint64_t lost;
        char first[ITEM_PATH];
};

/* Returns true if the file has the published content, or has been modified since and is at least as large. */
static bool is_intact(struct look *l, int fd, const struct row *r)
{
        struct stat st;

        if (fd < 0 || tree_stat(l->tree, fd, r->name, &st) == -1)
                return false;
        if (r->is.kind != ITEM_FILE)
                return r->is.kind == ITEM_LINK ? S_ISLNK(st.st_mode) && item_time(&st.st_mtim) >= r->is.mtime
                                               : S_ISDIR(st.st_mode);
        if (!S_ISREG(st.st_mode) || (uint64_t)st.st_size < r->is.size || item_time(&st.st_ctim) < r->ctime)
                return false;
        return item_time(&st.st_mtim) > r->is.mtime || content_begins(l, fd, r->name, &r->is);
}

static bool verify_row(void *user, const char *dir, const struct row *r)
{
        struct verification *v = user;

        if (r->is.kind == ITEM_GONE || r->is.kind == ITEM_LEFT || r->missing)
                return true;
        int fd = tree_directory(v->look.tree, dir);
        if (!is_intact(&v->look, fd, r) && !snapshot_is_intact(&v->look, fd, r) && v->lost++ == 0)
                (void)item_path(dir, r->name, v->first);
        if (fd >= 0)
                close(fd);
        return true;
}

static void verify_run(struct mirror *m, uint64_t line)
{
        struct verification v = {.look = {.tree = &m->tree, .hash = m->hash}};
        uint64_t synced = manifest_number(m->manifest, "synced");

        manifest_changes(m->manifest, (struct stamp){.line = line, .version = synced}, verify_row, &v);
        if (v.lost == 0) {
                manifest_set_number(m->manifest, "synced", manifest_number(m->manifest, "version"));
                return;
        }
        log_warning(
                "%s: %llu files are missing or incomplete (for example, %s), because they were not flushed to disk before this machine rebooted. As the next primary, haven prefers a node that still has these files",
                m->tree.path, (unsigned long long)v.lost, text_clean(v.first));
        if (manifest_number(m->manifest, "shared") > synced)
                manifest_set_number(m->manifest, "damaged", line);
}

struct mirror_reboot account_verify(struct mirror *m)
{
        struct manifest *k = m->manifest;

        manifest_begin(k);
        uint64_t line = manifest_number(k, "line"), opened = manifest_number(k, "opened");
        if (line && m->hash && manifest_number(k, "floor") > 0 && has_booted_since(k))
                verify_run(m, line);
        struct mirror_reboot r = {.damaged = opened && manifest_number(k, "damaged") == opened,
                                  .unpublished = opened && manifest_number(k, "unpublished")};
        r.damaged |= manifest_commit(k) < 0;
        return r;
}

struct stamp account_reach(struct mirror *m)
{
        struct lines mine;

        manifest_begin(m->manifest);
        manifest_lines(m->manifest, "mine", &mine);
        uint64_t line = manifest_number(m->manifest, "line");
        if (line)
                (void)count_run(m->manifest, line, !has_booted_since(m->manifest), &mine);
        (void)manifest_commit(m->manifest);
        return lines_newest(&mine);
}

/* Returns the timeline that this node last ran as primary if only haven-mirror has restarted since, and
 * otherwise 0 (M9). After a mere restart, no other node has been the primary in between, so all differences
 * between the tree and the manifest are this node's own changes. The result is also 0 if the first scan of
 * that timeline did not complete, because some differences may then come from other nodes. `heard` is the
 * newest timeline that another node has reported. */
static uint64_t goes_on(struct mirror *m, uint64_t heard)
{
        char epoch[sizeof(m->epoch)] = "";

        manifest_begin(m->manifest);
        uint64_t line = manifest_number(m->manifest, "line");
        manifest_bytes(m->manifest, "epoch", epoch, sizeof(epoch) - 1);
        bool same = line > 0 && line == manifest_number(m->manifest, "seen") && heard <= line &&
                    manifest_number(m->manifest, "floor") > 0 && epoch[0] && strcmp(epoch, m->epoch) == 0 &&
                    !has_booted_since(m->manifest);
        return manifest_commit(m->manifest) == 0 && same ? line : 0;
}

void account_away(struct mirror *m)
{
        char epoch[sizeof(m->epoch)];

        manifest_begin(m->manifest);
        if (manifest_bytes(m->manifest, "epoch", epoch, sizeof(epoch)) > 0)
                manifest_set_bytes(m->manifest, "epoch", "", 0);
        (void)manifest_commit(m->manifest);
}

int account_rebuild(struct mirror *m)
{
        struct manifest *k = m->manifest;
        int error = manifest_begin_rebuild(k);

        if (error)
                return error;
        uint64_t line = manifest_number(k, "line"), synced = manifest_number(k, "synced");
        /* After a reboot, the changes since the last sync may be lost. The manifest rows that could verify
         * them are gone, so the timeline counts only up to that sync (M22). */
        if (line && has_booted_since(k)) {
                if (manifest_number(k, "shared") > synced)
                        manifest_set_number(k, "damaged", line);
                manifest_set_number(k, "version", synced);
        }
        if (m->hash)
                manifest_set_bytes(k, "seed", m->seed, HASH_SEED);
        manifest_set_bytes(k, "epoch", "", 0);
        manifest_set_number(k, "rebuilt", 1);
        error = manifest_commit(k);
        return error ? error : manifest_sync(k);
}

bool account_is_rebuilt(struct mirror *m)
{
        return manifest_number(m->manifest, "rebuilt") != 0;
}

void account_publish_rebuilt(struct mirror *m, struct lines *past)
{
        if (!account_is_rebuilt(m))
                return;
        *past = (struct lines){0};
        manifest_set_lines(m->manifest, "mine", past);
        manifest_set_number(m->manifest, "rebuilt", 0);
}

void account_compared(struct mirror *m)
{
        manifest_begin(m->manifest);
        if (account_is_rebuilt(m))
                manifest_set_number(m->manifest, "rebuilt", 0);
        (void)manifest_commit(m->manifest);
}

/* Adds `line`, the timeline that this node has finished as primary, to the history `mine` (M7). The tree is
 * synced first; otherwise a later power failure could undo changes to files that no scan rereads. If the
 * machine has rebooted or the sync fails, the timeline counts only up to its last successful sync, and all
 * newer entries are marked to be read again. */
static void settle_run(struct mirror *m, uint64_t line, struct lines *mine)
{
        bool whole = !has_booted_since(m->manifest) && tree_sync(&m->tree) == 0;
        struct stamp end = count_run(m->manifest, line, whole, mine);

        if (!whole)
                manifest_doubt(m->manifest, end);
        manifest_set_lines(m->manifest, "mine", mine);
        manifest_set_number(m->manifest, "line", 0);
}

static void settle(struct mirror *m, bool same, struct lines *ret_mine)
{
        manifest_begin(m->manifest);
        manifest_lines(m->manifest, "mine", ret_mine);
        uint64_t line = manifest_number(m->manifest, "line");
        if (line)
                settle_run(m, line, ret_mine);
        if (line && !same)
                lack_more(m->manifest);
        (void)manifest_commit(m->manifest);
}

void account_settle(struct mirror *m, struct lines *ret_mine)
{
        settle(m, false, ret_mine);
}

int account_open(struct mirror *m, uint64_t heard, uint64_t *ret_line, struct lines *ret_past,
                 uint64_t *ret_before)
{
        char boot[BOOT_ID_SIZE];
        struct lines mine;

        *ret_before = goes_on(m, heard);
        settle(m, *ret_before != 0, &mine);
        manifest_begin(m->manifest);
        if (!*ret_before) {
                /* Also move the lists that this node received as a replica of the previous primary. */
                lack_more(m->manifest);
                lack_left(m, &mine);
        }
        uint64_t seen = manifest_number(m->manifest, "seen");
        uint64_t line = lines_begin(&mine, seen > heard ? seen : heard, (uint16_t)randombytes_random());
        manifest_restamp(m->manifest, &mine, (struct stamp){.line = line, .version = 1});
        boot_id_read(boot);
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
        atomic_store(&m->opened, line);
        *ret_line = line;
        *ret_past = mine;
        int error = manifest_commit(m->manifest);
        return error ? error : manifest_sync(m->manifest);
}
