/* Compares the encryption and quotas of disks, and carries mount options over (protection.h). */
#include "storage/volume/protection.h"

#include "base/compat/mount_api.h"
#include "base/path.h"
#include "base/system/disk_protection.h"
#include "base/text.h"
#include "resource/types/volume/settings.h"
#include "storage/volume/metadata.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define OPTIONS_SIZE        128
#define STATVFS_NOSYMFOLLOW 0x2000 /* glibc has no name for it before version 2.37. */

/* --- Encryption and quotas --- */

static bool accepts_unencrypted(void)
{
        return agent_get_parameter("VOLUME_ACCEPTS_UNENCRYPTED")[0];
}

static enum encryption find_own_encryption(const struct volume *v)
{
        return encryption_of_device(PATH_FORMAT("%s/" VOLUME_DATA_LINK, v->run_dir));
}

static enum encryption get_peer_encryption(void)
{
        return (enum encryption)strtoul(agent_get_parameter("VOLUME_PEER_ENCRYPTION"), nullptr, 10);
}

void protection_print_encryption(const struct volume *v)
{
        volume_print_fact("encryption", "%d", (int)find_own_encryption(v));
}

void protection_require_for_store(const struct volume *v)
{
        if (accepts_unencrypted() || !agent_get_parameter("VOLUME_PEER_HAS_DATA")[0] ||
            get_peer_encryption() != ENCRYPTION_FULL)
                return;
        if ((v->volume_group[0] ? encryption_of_volume_group(v->volume_group)
                                : encryption_of_directory(v->state_dir)) != ENCRYPTION_FULL)
                agent_fail(
                        AGENT_FAILED,
                        "the other node's backing store is encrypted, but %s on %s is not; " VOLUME_ENCRYPTION_ADVICE,
                        v->volume_group[0] ? v->volume_group : v->state_dir, v->node);
}

void protection_require_for_adding(const struct volume *v, const char *path)
{
        bool is_encrypted_here = find_own_encryption(v) == ENCRYPTION_FULL;

        if (!agent_get_parameter("VOLUME_ACCEPTS_NO_QUOTAS")[0] && quotas_are_enforced(path))
                agent_fail(AGENT_FAILED, VOLUME_QUOTA_REFUSAL, path);
        if (accepts_unencrypted() || (is_encrypted_here && get_peer_encryption() == ENCRYPTION_FULL) ||
            !encryption_is_used_in(path))
                return;
        if (is_encrypted_here && get_peer_encryption() == ENCRYPTION_UNKNOWN)
                agent_fail(
                        AGENT_FAILED,
                        "%s is encrypted, and waits until the other node reports that its backing store is encrypted too",
                        path);
        agent_fail(AGENT_FAILED,
                   "%s is encrypted, but the backing store on %s is not; " VOLUME_ENCRYPTION_ADVICE, path,
                   is_encrypted_here ? "the other node" : v->node);
}

void protection_require_for_removing(const struct volume *v, const struct local_path *p)
{
        if (!accepts_unencrypted() && find_own_encryption(v) == ENCRYPTION_FULL &&
            encryption_of_directory(DESCRIPTOR_PATH(p->parent)) != ENCRYPTION_FULL)
                agent_fail(
                        AGENT_FAILED,
                        "the backing store is encrypted, but the own disk of %s on %s is not; " VOLUME_ENCRYPTION_ADVICE,
                        p->path, v->node);
}

/* --- Mount options --- */

static const struct {
        const char *name;
        unsigned long flag, attribute;
} restrictions[] = {
        {"nosuid", ST_NOSUID, MOUNT_ATTR_NOSUID},
        {"nodev", ST_NODEV, MOUNT_ATTR_NODEV},
        {"noexec", ST_NOEXEC, MOUNT_ATTR_NOEXEC},
        {"nosymfollow", STATVFS_NOSYMFOLLOW, MOUNT_ATTR_NOSYMFOLLOW},
};

/* The path is no mount point, so it has the options of its parent. */
static const char *read_own_options(const struct local_path *p, char options[static OPTIONS_SIZE])
{
        size_t used = text_format(options, OPTIONS_SIZE, "rw");
        struct statvfs disk = {0};

        volume_require(fstatvfs(p->parent, &disk) == 0, "read the mount options of %s", p->path);
        for (size_t i = 0; i < ARRAY_SIZE(restrictions); i++)
                if (disk.f_flag & restrictions[i].flag)
                        used += text_format(options + used, OPTIONS_SIZE - used, ",%s", restrictions[i].name);
        return options;
}

/* A symbolic link appears in one step, and needs no block. */
bool protection_record_options(const struct local_path *p, int directory, const char *name)
{
        char options[OPTIONS_SIZE];

        (void)unlinkat(directory, name, 0);
        return symlinkat(read_own_options(p, options), directory, name) == 0;
}

void protection_apply_options(const struct local_path *p, int directory, const char *name, int mount)
{
        char options[OPTIONS_SIZE] = "";
        struct mount_attr change = {0};

        if (readlinkat(directory, name, options, sizeof(options) - 1) == -1)
                (void)!symlinkat(read_own_options(p, options), directory,
                                 name); /* A full volume must start too. */
        for (size_t i = 0; i < ARRAY_SIZE(restrictions); i++)
                if (text_list_contains(options, restrictions[i].name))
                        change.attr_set |= restrictions[i].attribute;
        volume_require(change.attr_set == 0 ||
                               mount_setattr(mount, "", AT_EMPTY_PATH, &change, sizeof(change)) == 0,
                       "set the mount options of %s", p->path);
}
