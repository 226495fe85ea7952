/* Tracks in the manifest which timelines this node's tree contains, across role changes and crashes (M7, M9,
 * M22, M28). The functions are declared in mirror.h. */
#include "mirror/mirror.h"

#include "base/file.h"
#include "base/log.h"
#include "base/text.h"
#include "mirror/content.h"
#include "mirror/damage.h"
#include "mirror/names.h"
#include "mirror/snapshot_look.h"

#include <errno.h>
#include <sodium.h>
#include <string.h>
#include <unistd.h>

#define BOOT 40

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

static void read_boot(char boot[static BOOT])
{
        ssize_t n = file_read("/proc/sys/kernel/random/boot_id", boot, BOOT - 1);

        boot[n > 0 ? n : 0] = '\0';
}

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
                /* The list of damaged files must survive that scan, as in a rebuild. */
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

/* Records two kinds of content as missing (M9). Content that was out of sight when the previous primary
 * stopped may exist nowhere. Content that the previous primary was missing is also missing on the node that
 * continues its timeline. The lists are then emptied, because their versions refer to that timeline. */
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
 * those writes. Of an image that a former primary stopped replicating, another node may have a newer
 * state. */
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
        char boot[BOOT], then[BOOT] = "";

        read_boot(boot);
        manifest_bytes(m, "boot", then, sizeof(then) - 1);
        return !boot[0] || strcmp(boot, then) != 0;
}

/* Adds the timeline that this node ran as primary to `mine`, provided that its first scan is covered. The
 * timeline counts up to its last version if `whole` is set, and otherwise up to the last sync. Returns that
 * position. */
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

/* Returns true if the file has the published content, or was completely rewritten later. */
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

/* Returns the previous timeline if this node simply continues it after a process restart, or 0 (M9). In that
 * case no other node has been the primary in between, so all differences in the tree are this node's own
 * changes. The first scan of that timeline must have completed, because until then other nodes may have
 * caused differences. */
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
        /* Without the entries, nothing after the last sync can be verified (M22). */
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

/* Adds the finished timeline to `mine` (M7). Its last changes count only once they are on disk; otherwise the
 * next power failure could undo changes to files that no later scan rereads. After a reboot, all entries that
 * are newer than the last sync are marked for rereading. */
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
        char boot[BOOT];
        struct lines mine;

        *ret_before = goes_on(m, heard);
        settle(m, *ret_before != 0, &mine);
        manifest_begin(m->manifest);
        if (!*ret_before) {
                lack_more(m->manifest); /* This covers the lists received from the previous primary. */
                lack_left(m, &mine);
        }
        uint64_t seen = manifest_number(m->manifest, "seen");
        uint64_t line = lines_begin(&mine, seen > heard ? seen : heard, (uint16_t)randombytes_random());
        manifest_restamp(m->manifest, &mine, (struct stamp){.line = line, .version = 1});
        read_boot(boot);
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
