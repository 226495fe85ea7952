/* Finds the damage to a backing store that one node can prove by itself. DRBD notices none of it, because its metadata is
 * elsewhere. haven-data then has the whole copy replaced (replication rule K18).
 *
 * The file `volume.identity` describes the backing files as they were last seen: "INODE BIRTH METADATA_INODE SIZE ALLOCATED". */
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/io.h"
#include "base/path.h"
#include "base/text.h"
#include "resource/types/volume/settings.h"
#include "storage/volume/volume.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define RECORD_SIZE         128
#define EXT4_MAGIC_OFFSET   0x438
#define STATE_PATH(v, name) PATH_FORMAT("%s/%s", (v)->state_dir, name)

struct identity {
        uint64_t inode, birth, metadata_inode, size, allocated;
};

/* A missing file has only zeros. The time of birth tells a new file from a deleted one whose inode it has received. */
static struct identity examine_files(const struct volume *v)
{
        struct statx data = {0}, metadata = {0};

        (void)statx(AT_FDCWD, STATE_PATH(v, VOLUME_DATA_FILE), 0, STATX_BASIC_STATS | STATX_BTIME, &data);
        (void)statx(AT_FDCWD, STATE_PATH(v, VOLUME_METADATA_FILE), 0, STATX_INO, &metadata);
        return (struct identity){.inode = data.stx_ino,
                                 .birth = data.stx_mask & STATX_BTIME ? (uint64_t)data.stx_btime.tv_sec : 0,
                                 .metadata_inode = metadata.stx_ino,
                                 .size = data.stx_size,
                                 .allocated = data.stx_blocks * 512 / MIB * MIB};
}

/* Returns false if there is no record, as for a new store. */
static bool read_record(const struct volume *v, struct identity *ret_identity)
{
        char text[RECORD_SIZE];

        return file_read_line(STATE_PATH(v, VOLUME_IDENTITY_FILE), text, sizeof(text)) == 0 &&
               sscanf(text, "%" SCNu64 " %" SCNu64 " %" SCNu64 " %" SCNu64 " %" SCNu64, &ret_identity->inode,
                      &ret_identity->birth, &ret_identity->metadata_inode, &ret_identity->size,
                      &ret_identity->allocated) == 5;
}

static int write_record(const struct volume *v, struct identity now)
{
        const char *path = STATE_PATH(v, VOLUME_IDENTITY_FILE);
        char text[RECORD_SIZE];
        size_t n = text_format(text, sizeof(text),
                               "%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 "\n", now.inode,
                               now.birth, now.metadata_inode, now.size, now.allocated);

        return file_has_content(path, text, n) ? 0
                                               : file_replace_preallocated(path, text, n, sizeof(text), 0600);
}

/* Returns what has happened to the files, or NULL. The loop device deallocates some blocks too, but never half of them. */
static const char *compare_identities(struct identity was, struct identity now)
{
        if (now.inode != was.inode || (now.birth != 0 && was.birth != 0 && now.birth != was.birth))
                return VOLUME_DATA_FILE " was deleted or replaced";
        if (now.metadata_inode != was.metadata_inode && was.metadata_inode != 0)
                return VOLUME_METADATA_FILE " was deleted or replaced";
        return now.size < was.size || now.allocated < was.allocated / 2 ? VOLUME_DATA_FILE
                       " was truncated or emptied"
                                                                        : nullptr;
}

bool damage_is_suspected(const struct volume *v)
{
        struct identity was;

        return read_record(v, &was) && compare_identities(was, examine_files(v)) != nullptr;
}

/* The file is empty, so it needs no free block. */
void damage_report(const struct volume *v, const char *what)
{
        const char *path = STATE_PATH(v, VOLUME_DAMAGED_FILE);
        auto_close int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

        volume_require(fd != -1 && directory_sync_parent(path) == 0, "create %s", path);
        agent_log_event("this node's copy does not count until it has been rebuilt: %s", what);
}

/* Without its disk, a primary reads from the replica, and so writes nothing that derives from the damage. DRBD refuses that
 * if there is no replica. */
static void stop_using_disk(const struct volume *v)
{
        if (v->device[0])
                (void)volume_try((const char *[]){"drbdsetup", "detach", v->device, nullptr});
}

void damage_check_files(const struct volume *v)
{
        struct identity was, now = examine_files(v);
        const char *what = read_record(v, &was) ? compare_identities(was, now) : nullptr;

        if (what) {
                damage_report(v, STATE_PATH(v, what));
                stop_using_disk(v);
                volume_require(now.size >= was.size ||
                                       truncate(STATE_PATH(v, VOLUME_DATA_FILE), (off_t)was.size) == 0,
                               "extend %s", STATE_PATH(v, VOLUME_DATA_FILE));
                now = examine_files(v);
        }
        errno = -write_record(v, now);
        /* A store of the previous release must work although its disk is too full for the first record. */
        volume_require(errno == 0 || !what, "write %s", STATE_PATH(v, VOLUME_IDENTITY_FILE));
}

void damage_check_superblock(const struct volume *v)
{
        static alignas(4096) char block[VOLUME_FIRST_BLOCK_SIZE];
        const char *disk = PATH_FORMAT("%s/" VOLUME_DATA_LINK, v->run_dir);
        auto_close int fd = open(disk, O_RDONLY | O_DIRECT | O_CLOEXEC);

        volume_require(fd != -1 && io_pread_all(fd, block, sizeof(block), 0) == 0, "read %s", disk);
        if (memcmp(block + EXT4_MAGIC_OFFSET, "\x53\xef", 2) != 0)
                damage_report(v, "the backing store has lost the superblock of its file system");
        else
                (void)file_write_text(PATH_FORMAT("%s" VOLUME_COMPARABLE_SUFFIX, disk),
                                      PATH_FORMAT("%" PRIu64, store_decode_filesystem_size(block)), 0600);
}
