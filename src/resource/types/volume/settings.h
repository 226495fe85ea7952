/* The settings of the resource type `volume`, and the limits that its driver shares with haven-volume. */
#pragma once

#include "config/resource_type.h"

#define VOLUME_PATHS_MAX  32
#define VOLUME_GROUP_SIZE 128
#define VOLUME_HASHES_SIZE                                                                                   \
        (VOLUME_PATHS_MAX * 9 + 1) /* text_hash() of each path, in hexadecimal, with a space. */
#define VOLUME_OWNERS_SIZE 480
/* This is not in havend's run directory, which the removal of the package deletes with all that is mounted in it. */
#define VOLUME_RUN_DIR "/run/haven-volumes"
/* This file exists in a volume's state directory while the volume might hold a path. */
#define VOLUME_IN_USE_FILE "volume-in-use"
/* haven-volume creates this file there when it has found the backing store damaged. haven-data removes it. */
#define VOLUME_DAMAGED_FILE "volume-damaged"
/* On the replica, the link to the backing device with this suffix is a file with the number of bytes that must be equal on
 * both nodes. That is the size of the file system, which grows only into blocks that are equal. */
#define VOLUME_COMPARABLE_SUFFIX ".comparable"
/* While `haven apply` might undo a change that has added a volume, it has a shared lock on this file in havend's run
 * directory. No path is moved meanwhile. */
#define VOLUME_HOLD_FILE "volume.hold"
#define VOLUME_MIRROR_ADVICE                                                                                 \
        "use a mirror, which can lose the last 5 s of acknowledged writes and skips databases"
#define VOLUME_ENCRYPTION_ADVICE "encrypt that disk, or set 'accept-unencrypted = yes' for the volume"
#define VOLUME_QUOTA_REFUSAL                                                                                 \
        "the disk of %s enforces quotas, but a volume has none; use a mirror, or set 'accept-no-quotas = yes' for the volume"

struct volume_settings {
        char **paths;
        int64_t size; /* 0 if haven chooses it. */
        char volume_group[VOLUME_GROUP_SIZE];
        int port, link;
        bool is_emptied, accepts_unencrypted, accepts_no_quotas;
};
static_assert(sizeof(struct volume_settings) <= RESOURCE_PRIVATE_SIZE, "the settings must fit in a resource");

/* Returns all zeros for a resource of another type. */
static inline const struct volume_settings *config_as_volume(const struct config_resource *r)
{
        static const struct volume_settings none;

        return r->kind == RESOURCE_VOLUME ? RESOURCE_PRIVATE(const struct volume_settings, r) : &none;
}

/* Returns the NULL-terminated paths of a volume, and an empty list for a resource of another type. */
char *const *config_volume_paths(const struct config_resource *r);
/* Returns true if the group, which may be NULL, has a volume that takes its paths from the group's compose projects. */
bool config_volume_follows_projects(const struct config_group *g);
/* Returns whether the setting `paths` could list this path. */
bool config_is_valid_volume_path(const char *text);
/* Returns false, and explains why on `to`, if the configuration lacks a volume that holds data on this node. Its
 * services would start on empty directories. Reads `data_dir`, and so can block. */
bool config_keeps_used_volumes(const struct config *c, const char *data_dir, FILE *to);
