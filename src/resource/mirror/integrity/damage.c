/* Keeps the process-wide list of damaged files, classifies the damage, and reports it to operators. */
#include "resource/mirror/integrity/damage.h"

#include "base/json.h"
#include "base/log.h"
#include "base/system/mount_table.h"
#include "base/text.h"
#include "resource/mirror/backlog.h"
#include "resource/mirror/lock.h"
#include "resource/mirror/problems.h"
#include "resource/mirror/request/format.h"
#include "resource/mirror/scan/content.h"

#include <linux/fs.h>
#include <linux/magic.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#define PATH_DISPLAY_MAX        80 /* trailing bytes of a path that fit into a problem's message */
#define ENTRY_SIZE_WITHOUT_PATH offsetof(struct damaged_file, path)

static const char *const damage_type_names[DAMAGE_TYPE_COUNT] = {"damaged", "unreadable", "unrecorded",
                                                                 "ambiguous"};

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
        char *bytes = known || damage_list.count < DAMAGE_ENTRIES_MAX ? malloc(size) : NULL;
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
                                : NULL;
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

const char *damage_type_name(enum damage_type kind)
{
        return damage_type_names[kind];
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

        return sodium_hex2bin(hash, MIRROR_HASH_SIZE, hex, strlen(hex), NULL, &n, NULL) == 0 &&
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
