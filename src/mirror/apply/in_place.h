/* Appends to a file on a replica, overwrites some of its blocks or changes its attributes, without copying the
 * file's content (mirror rules M25, M40). */
#pragma once

#include "mirror/apply/apply.h"

/* The minimum size in bytes of a file that a replica appends to in place. Replacing a smaller file costs no
 * more than appending to it. */
#define APPEND_FILE_SIZE_MIN 32768

struct in_place_update {
        uint64_t old_size;              /* size of the local content */
        uint8_t hash[MIRROR_HASH_SIZE]; /* hash of the local content */
        /* the file was renamed on the primary, and is updated through a hard link in the staging directory */
        bool moved;
        int spool_fd; /* holds the appended data, at the same offset as in the file; negative if there is none */
        int64_t mtime;              /* the file's mtime before the update */
        struct installed_file file; /* the file's inode and ctime after the last step of this update */
};

enum update_plan {
        UPDATE_NONE,
        UPDATE_REUSED_RENAMED_FILE, /* a renamed file was reused, and is complete in the staging directory */
        UPDATE_ATTRIBUTES,          /* only the attributes differ; in_place_apply_update() can set them */
        UPDATE_APPEND /* the bytes from `old_size` on must be requested for in_place_receive_appended_data() */
};

/* Decides whether the change `w` can be applied by reusing an existing local file: by renaming it, appending
 * to it or changing its attributes. Prepares `*ret_update` accordingly. */
enum update_plan in_place_plan_update(struct applier *c, const struct queued_change *w, uint64_t number,
                                      struct in_place_update *ret_update);

#define UPDATE_IN_PLACE 1
/* Reads the appended data from the primary's next reply. Returns UPDATE_IN_PLACE if in_place_apply_update()
 * must follow, or 0 if the file is complete in the staging directory. Returns -ENOENT if the file changed in
 * other ways than by appending. Other errors are as for apply_stage_from_reply(). */
int in_place_receive_appended_data(struct applier *c, const struct queued_change *w, uint64_t number,
                                   struct in_place_update *u);
/* Appends any received data to the existing file, and sets its attributes. Whatever the result,
 * in_place_finish_update() must follow. */
int in_place_apply_update(struct applier *c, const struct queued_change *w, uint64_t number,
                          struct in_place_update *u);
/* Waits for the data to reach the disk, and records the file in the manifest. If `error` is set, undoes the
 * append instead. */
int in_place_finish_update(struct applier *c, const struct queued_change *w, uint64_t number,
                           struct in_place_update *u, int error);

/* Undoes an append that a crash has interrupted, if `name` in the staging directory is the undo record of an
 * append. */
void in_place_recover_append(const struct applier *c, const char *name);
/* The replica remembers the contents that it has recently changed in place. It has a newer version of the same
 * file, so such a content does not limit its position while it is out of sight (mirror rule M6). */
void in_place_record_update(struct applier *c, const uint8_t hash[static MIRROR_HASH_SIZE]);
bool in_place_was_updated(const struct applier *c, const uint8_t hash[static MIRROR_HASH_SIZE]);
/* Sets the attributes of a file that applications can already access. */
int in_place_set_attributes(int fd, const struct item *is);

/* --- patch.c --- */

/* A patch writes each block three times, and makes readers wait. A larger change replaces the file. */
#define PATCH_BYTES_MAX (256U << 20)
static inline uint64_t patch_size_max(uint64_t file_size)
{
        return file_size / 4 < PATCH_BYTES_MAX ? file_size / 4 : PATCH_BYTES_MAX;
}

struct patch {
        int fd, base_fd;
        const struct item *base; /* describes the replica's file, `base_fd` */
        /* the primary has named the blocks that differ between the two hashes, so the file need not be read */
        bool is_exact;
        uint64_t hashed_bytes; /* so many unchanged bytes at the beginning are already in applier.hash */
};

/* Adds new content, or zeros if `bytes` is NULL. The offsets must ascend. Returns 0 or a negative errno. */
[[nodiscard]] int patch_add(struct patch *p, uint64_t offset, const uint8_t *bytes, uint64_t size);
/* Works like apply_stage_from_delta(), but the staged file is a patch for patch_apply(). */
int patch_stage(struct applier *c, const struct queued_change *w, uint64_t number);
/* Returns UPDATE_IN_PLACE if the file in the tree has been patched; `*ret_file` must then be recorded in the
 * manifest. Returns 0 if the staged file is now a complete new file on disk, or else a negative errno. */
[[nodiscard]] int patch_apply(struct applier *c, const struct queued_change *w, uint64_t number,
                              struct installed_file *ret_file);
/* Undoes a patch that a crash has interrupted. Returns 0, or a negative errno if a file might remain partly patched. */
[[nodiscard]] int patch_recover(const struct mirror_tree *tree);
/* Waits until no file is partly patched, and blocks further patches. */
void patch_prepare_exit(void);
/* Leaves a link to the tree beside the manifest, for patch_recover_main(). */
void patch_register_tree(const struct mirror_tree *tree, const char *manifest_path);
/* `haven-mirror --recover`: calls patch_recover() for the trees whose manifests are in the NULL-terminated list of
 * directories. Returns the exit status. */
int patch_recover_main(char *const *state_dirs);
