/* Keeps the process-wide list of damaged files, classifies the damage, and reports it to operators. */
#include "mirror/integrity/damage.h"

#include "base/json.h"
#include "base/log.h"
#include "base/system/mount_table.h"
#include "base/text.h"
#include "mirror/backlog.h"
#include "mirror/lock.h"
#include "mirror/mirror.h"
#include "mirror/request/format.h"
#include "mirror/scan/content.h"
#include "mirror/scan/file_events.h"
#include "mirror/scan/name_history.h"

#include <linux/fs.h>
#include <linux/magic.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/vfs.h>

#define PATH_DISPLAY_MAX        80 /* trailing bytes of a path that fit into a problem's message */
#define ENTRY_SIZE_WITHOUT_PATH offsetof(struct damaged_file, path)

const char *const damage_type_names[DAMAGE_TYPE_COUNT] = {"damaged", "unreadable", "unrecorded", "ambiguous"};

/* The list of damaged files, sorted by inode. Each entry is a `struct damaged_file` that is truncated after
 * the null byte of its path. */
static struct {
        pthread_mutex_t lock;
        _Atomic size_t count;
        _Atomic uint64_t generation;
        struct entry {
                uint64_t inode;
                char *bytes;
        } entry[DAMAGE_ENTRIES_MAX];
} damage_list = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* --- The list --- */

static size_t lower_bound(uint64_t inode)
{
        size_t from = 0, to = damage_list.count;

        while (from < to) {
                size_t middle = from + (to - from) / 2;
                if (damage_list.entry[middle].inode < inode)
                        from = middle + 1;
                else
                        to = middle;
        }
        return from;
}

static bool has_inode_at(size_t i, uint64_t inode)
{
        return i < damage_list.count && damage_list.entry[i].inode == inode;
}

/* Gets the first entry whose inode is between `first` and `last`. */
static bool get_in_range(uint64_t first, uint64_t last, struct damaged_file *ret)
{
        LOCK_SCOPE(&damage_list.lock);
        const struct entry *e = &damage_list.entry[lower_bound(first)];
        bool found = e < damage_list.entry + damage_list.count && e->inode <= last;
        if (found)
                memcpy(ret, e->bytes,
                       ENTRY_SIZE_WITHOUT_PATH + strlen(e->bytes + ENTRY_SIZE_WITHOUT_PATH) + 1);
        return found;
}

bool damage_put(const struct damaged_file *d)
{
        size_t size = ENTRY_SIZE_WITHOUT_PATH + strlen(d->path) + 1;

        LOCK_SCOPE(&damage_list.lock);
        size_t i = lower_bound(d->inode);
        struct entry *e = &damage_list.entry[i];
        bool known = has_inode_at(i, d->inode);
        char *bytes = known || damage_list.count < DAMAGE_ENTRIES_MAX ? malloc(size) : nullptr;
        damage_list.generation++;
        if (!bytes)
                return false;
        if (known)
                free(e->bytes);
        else
                memmove(e + 1, e, (damage_list.count++ - i) * sizeof(*e));
        *e = (struct entry){.inode = d->inode, .bytes = memcpy(bytes, d, size)};
        return true;
}

bool damage_get(uint64_t inode, struct damaged_file *ret)
{
        return damage_list.count > 0 && get_in_range(inode, inode, ret);
}

bool damage_next(uint64_t after, struct damaged_file *ret)
{
        return after < UINT64_MAX && get_in_range(after + 1, UINT64_MAX, ret);
}

void damage_remove(uint64_t inode)
{
        if (damage_list.count == 0)
                return;
        LOCK_SCOPE(&damage_list.lock);
        size_t i = lower_bound(inode);
        if (has_inode_at(i, inode)) {
                free(damage_list.entry[i].bytes);
                damage_list.count--;
                memmove(&damage_list.entry[i], &damage_list.entry[i + 1],
                        (damage_list.count - i) * sizeof(damage_list.entry[0]));
                damage_list.generation++;
        }
}

void damage_discard_all(const char *tree)
{
        struct damaged_file d = {0};

        while (damage_next(d.inode, &d)) {
                log_warning(
                        "%s/%s did not match its checksum and might be damaged. haven now replicates the file without repairing it, because the manifest with the checksums was lost. Compare the file with a backup or with the quarantined versions on the replicas ('haven files')",
                        tree, text_sanitize(d.path));
                damage_remove(d.inode);
        }
}

void damage_set_repair_error(uint64_t inode, const char *why)
{
        char text[DAMAGE_REASON_SIZE];

        text_copy(text, sizeof(text), why);
        LOCK_SCOPE(&damage_list.lock);
        size_t i = lower_bound(inode);
        char *failure = has_inode_at(i, inode)
                                ? damage_list.entry[i].bytes + offsetof(struct damaged_file, failure)
                                : nullptr;
        if (failure && strcmp(failure, text_sanitize(text)) != 0) {
                text_copy(failure, DAMAGE_REASON_SIZE, text);
                damage_list.generation++;
        }
}

size_t damage_count(void)
{
        return damage_list.count;
}

uint64_t damage_generation(void)
{
        return damage_list.generation;
}

/* --- Causes of a mismatch --- */

/* Returns true if any btrfs file system is mounted with nodatasum. All mounts are checked, because the option
 * leaves no visible flag on a file, and a subvolume cannot be matched to its mount by its device number. */
static bool any_btrfs_lacks_checksums(void)
{
        struct mount_table t;
        bool lacks = false;

        if (mount_table_read("/proc/self/mountinfo", &t) < 0)
                return true;
        for (size_t i = 0; i < t.count; i++)
                lacks |= strcmp(t.entry[i].type, "btrfs") == 0 &&
                         text_list_contains(t.entry[i].super_options, "nodatasum");
        mount_table_free(&t);
        return lacks;
}

/* The result depends on what the file system guarantees:
 * - btrfs has its own checksums and fails a read of damaged data. Readable content is therefore what was
 *   written, and the manifest is wrong.
 * - ext4 and XFS update the timestamps for every write, so different content is damage. The exception is ext4
 *   with 128-byte inodes, which stores whole seconds and misses a second write within one second.
 * - Other file systems, such as tmpfs, may miss a write through a memory mapping, so the cause is unknown. */
enum damage_type damage_classify(int fd)
{
        struct statfs fs;
        struct stat st;
        int flags = 0;

        if (fstatfs(fd, &fs) == -1 || content_has_writer(fd))
                return DAMAGE_AMBIGUOUS;
        if (fs.f_type == EXT4_SUPER_MAGIC || fs.f_type == XFS_SUPER_MAGIC)
                return fstat(fd, &st) == 0 && st.st_ctim.tv_nsec != 0 ? DAMAGE_CORRUPT : DAMAGE_AMBIGUOUS;
        bool checksummed = (uint32_t)fs.f_type == BTRFS_SUPER_MAGIC &&
                           ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && !(flags & FS_NOCOW_FL) &&
                           !any_btrfs_lacks_checksums();
        return checksummed ? DAMAGE_MANIFEST_WRONG : DAMAGE_AMBIGUOUS;
}

void damage_describe(const struct damaged_file *d, char *text, size_t size)
{
        static const char *const phrases[DAMAGE_TYPE_COUNT] = {
                [DAMAGE_CORRUPT] = "is damaged (checksum mismatch)",
                [DAMAGE_UNREADABLE] = "is damaged (read error)",
                [DAMAGE_MANIFEST_WRONG] = "is intact, but the other nodes have a different version",
                [DAMAGE_AMBIGUOUS] =
                        "does not match its checksum, so it is damaged or a program changed it without updating its timestamp"};

        text_format(text, size, "%s%s%s", phrases[d->kind], d->failure[0] ? "; not repaired: " : "",
                    d->failure);
}

/* --- Reports --- */

/* Reports either the files that are certainly damaged, or the others, as the problem `code`. */
static void report_files(const char *code, bool certain)
{
        char reason[2 * DAMAGE_REASON_SIZE], first[2 * DAMAGE_REASON_SIZE];
        size_t count = 0;

        for (struct damaged_file d = {0}; damage_next(d.inode, &d);) {
                size_t n = strlen(d.path), cut = n > PATH_DISPLAY_MAX ? n - PATH_DISPLAY_MAX : 0;

                if (certain != (d.kind == DAMAGE_CORRUPT || d.kind == DAMAGE_UNREADABLE))
                        continue;
                damage_describe(&d, reason, sizeof(reason));
                backlog_set(BACKLOG_VERIFY, "", d.path, BACKLOG_FAILED, "%s", reason);
                if (count++ == 0)
                        text_format(first, sizeof(first), "%s%s %s", cut ? "..." : "", d.path + cut, reason);
        }
        if (count == 0)
                mirror_problem_clear(code);
        else if (count == 1)
                mirror_problem_set(code, "%s", first);
        else
                mirror_problem_set(code, "%zu files are affected; for example, %s", count, first);
}

void damage_report(void)
{
        backlog_pass_begin(BACKLOG_VERIFY);
        report_files("mirror-files-damaged", true);
        report_files("mirror-files-differ", false);
        backlog_pass_end(BACKLOG_VERIFY);
}

/* --- The stored form --- */

json_t *damage_to_json(void)
{
        char recorded[2 * MIRROR_HASH_SIZE + 1], found[2 * MIRROR_HASH_SIZE + 1];
        json_t *files = json_array();
        struct damaged_file d = {0};

        while (damage_next(d.inode, &d)) {
                sodium_bin2hex(recorded, sizeof(recorded), d.recorded, MIRROR_HASH_SIZE);
                sodium_bin2hex(found, sizeof(found), d.found, MIRROR_HASH_SIZE);
                json_t *file =
                        json_pack("{s:I, s:I, s:I, s:I, s:s, s:s, s:s, s:b}", "inode", (json_int_t)d.inode,
                                  "ctime", (json_int_t)d.ctime, "mtime", (json_int_t)d.mtime, "size",
                                  (json_int_t)d.size, "recorded", recorded, "found", found, "kind",
                                  damage_type_names[d.kind], "automatic", (int)d.automatic);
                json_array_append_new(files, request_set_file_name(file, "path", d.path));
        }
        return json_pack("{s:o}", "files", files);
}

static bool parse_hex_hash(const char *hex, uint8_t hash[static MIRROR_HASH_SIZE])
{
        size_t n = 0;

        return sodium_hex2bin(hash, MIRROR_HASH_SIZE, hex, strlen(hex), nullptr, &n, nullptr) == 0 &&
               n == MIRROR_HASH_SIZE;
}

static void load_damaged_file_from_json(json_t *file)
{
        int kind = json_get_enum(file, "kind", damage_type_names, DAMAGE_TYPE_COUNT);
        struct damaged_file d = {.inode = (uint64_t)json_get_integer(file, "inode"),
                                 .ctime = json_get_integer(file, "ctime"),
                                 .mtime = json_get_integer(file, "mtime"),
                                 .size = (uint64_t)json_get_integer(file, "size"),
                                 .kind = (enum damage_type)kind,
                                 .automatic = json_get_bool(file, "automatic")};

        if (d.inode && kind >= 0 && parse_hex_hash(json_get_string(file, "recorded"), d.recorded) &&
            parse_hex_hash(json_get_string(file, "found"), d.found) &&
            request_get_file_name(file, "path", d.path, sizeof(d.path)))
                (void)damage_put(&d);
}

void damage_from_json(const json_t *json)
{
        const json_t *files = json_object_get(json, "files");

        for (size_t i = 0; i < json_array_size(files); i++)
                load_damaged_file_from_json(json_array_get(files, i));
}

/* --- Damage during a scan --- */

/* A changed file counts as damaged only if no write event was seen in the period that the scan covers. That
 * period is extended backward by this many ms, because a scan runs some time after the event that triggers
 * it. */
#define WRITE_EVENT_MARGIN_MS 500
/* replaces WRITE_EVENT_MARGIN_MS for hard-linked files, whose other names are scanned later */
#define HARD_LINK_MARGIN_MS 60000

bool damage_filter_is_unwritten(struct scan *l, int fd, bool linked)
{
        const struct busy_file *oldest = busy_files_oldest_pending(l->busy_files);
        int64_t since = MIN(l->changes_since_ms, reread_oldest_change(l));

        if (!l->file_events)
                return false;
        if (oldest)
                since = MIN(since, oldest->since_ms);
        /* Read the queued events, so that the record of writes is current. Their paths go into `event_paths`,
         * not `rescan_paths`, because the changes listed in `rescan_paths` may be older than
         * `changes_since_ms`. */
        file_events_read(l->file_events, l->event_paths);
        return file_events_unwritten_since(l->file_events, fd,
                                           since - (linked ? HARD_LINK_MARGIN_MS : WRITE_EVENT_MARGIN_MS));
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
        auto_close int fd = found ? tree_open_entry(t->dir_fd, t->name) : -1;
        bool corrupt = fd >= 0 && damage_classify(fd) == DAMAGE_CORRUPT;
        /* A program may rewrite a file and restore its mtime. Only the absence of write events rules that out. */
        if (fd < 0 || !damage_filter_is_unwritten(l, fd, linked) || !corrupt)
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

/* Handles a damaged file whose remaining names were all at or below the path `gone`. Returns true if that
 * must be left to a later scan. */
static bool check_removed_inode(struct scan *l, const char *gone, uint64_t inode)
{
        char path[ITEM_PATH_SIZE];
        bool affected = false;

        MANIFEST_FOR_EACH (c, manifest_find_by_inode(l->manifest, inode))
                if (item_path_join(c.dir, c.row.name, path) && path_is_within(path, gone))
                        affected = true;
                else if (!c.row.missing)
                        return false;
        if (!affected || !damage_get(inode, &(struct damaged_file){0}))
                return false;
        if (l->in_full_scan && !l->is_initial)
                return true;
        if (preserve_intact_version(l, inode, nullptr) && !l->is_initial)
                l->needs_new_timeline = true;
        return false;
}

bool damage_filter_must_delay_deletion(struct scan *l, const char *dir, const struct manifest_row *r)
{
        char path[ITEM_PATH_SIZE];
        struct damaged_file d = {0};

        if (!l->timeline || damage_count() == 0 || !item_path_join(dir, r->name, path))
                return false;
        if (r->item.type == ITEM_FILE)
                return check_removed_inode(l, path, r->inode);
        while (r->item.type == ITEM_DIRECTORY && damage_next(d.inode, &d))
                if (check_removed_inode(l, path, d.inode))
                        return true;
        return false;
}
