/* Describes a path, with everything below it, as a JSON object: the *tree*. Health compares trees, and `haven copy` and
 * `haven join` send them (tools/transfer/stage.h).
 *
 * A tree is {PATH: {type, mode, user, group}}, where a directory precedes its contents. The tree of a missing path is empty.
 * `type` is "file", "directory" or "link". `user` and `group` are names, or numbers if they have no name. The other members:
 *
 *   size, digest      of a file's content
 *   data              the target of a link, in base64; "" for a directory
 *   capability        the extended attribute security.capability, in base64; optional, like the following members
 *   labels            {NAME: value in base64} of the other security attributes
 *   acl, default_acl  see file_acl.h
 *   mtime             of a file, in seconds
 *
 * No symbolic link is ever followed, so a user who may write a directory cannot direct root to another. */
#pragma once

#include <jansson.h>
#include <limits.h>
#include <sodium.h>
#include <sys/stat.h>

/* The limits of a path of the setting `same`, which every inspection reads. */
#define FILE_TREE_ENTRIES_MAX 10000
#define FILE_TREE_BYTES_MAX   (1 << 30)
#define FILE_TREE_DEPTH_MAX   32
/* The most content that is held in memory, and the largest path that haven itself chooses for `same`. */
#define FILE_TREE_SMALL_BYTES (16 << 20)
#define FILE_TREE_ERROR_SIZE  512
/* The directory in which new files are prepared. Trees do not contain it. */
#define FILE_TREE_STAGE_NAME ".haven-copy"
#define FILE_TREE_CAPABILITY "security.capability"

/* All members are zero for `haven copy`. */
struct file_tree_options {
        bool hides_names; /* `why` may be shown to all users. */
        bool names_only; /* No content or attribute is read, and the files need not be suitable for a copy. */
        /* Files have their content in `data`, as far as FILE_TREE_SMALL_BYTES allows. Such a tree cannot be sent. */
        bool embeds_content;
        /* The limits do not apply. Labels, special files, unprintable names and the contents of mount points are left out.
         * A file may grow while it is read. */
        bool is_lenient;
        bool has_times;
        bool is_shallow; /* The contents of a directory are left out. */
        bool (*skips)(const char *path, const struct stat *st, const void *user);
        const void *user;
};

/* Takes a piece of content. Returns 0 or a negative errno. */
typedef int file_tree_consumer(const void *bytes, size_t n, void *user);

/* Returns the tree, or NULL with the reason in `why`. `options` may be NULL. */
json_t *file_tree_read(const char *path, const struct file_tree_options *options,
                       char why[static FILE_TREE_ERROR_SIZE]);
/* Passes the content of the file that `entry` describes to `consume`. Returns 0 or a negative errno, which is -ESTALE if
 * the content is no longer the described one. */
[[nodiscard]] int file_tree_read_content(const char *path, const json_t *entry, file_tree_consumer *consume,
                                         void *user);
/* Like strerror(), for a negative errno that can be -ESTALE. */
const char *file_tree_error_text(int error);
/* A file's `digest` is computed from crypto_generichash_update() between these two calls. */
void file_tree_begin_digest(crypto_generichash_state *state);
json_t *file_tree_end_digest(crypto_generichash_state *state);

/* Returns `path`, or "a file in DIRECTORY" if not all users may list that directory. */
const char *file_tree_public_name(const char *path, char text[static PATH_MAX]);
/* Removes a member from all entries. Returns {PATH: its former value}. */
json_t *file_tree_take_member(json_t *tree, const char *member);
/* Returns whether a tree from another node is well-formed, and confined to `root`. */
bool file_tree_is_valid(const json_t *tree, const char *root);
/* Returns whether a tree has at most FILE_TREE_ENTRIES_MAX entries, and at most `bytes` in its files. */
bool file_tree_fits(const json_t *tree, json_int_t bytes);
/* Returns the bytes as a string in base64. */
json_t *file_tree_encode(const void *data, size_t size);
/* Returns the decoded value, followed by a NUL, or NULL if it is malformed. The caller frees it. */
char *file_tree_decode(const json_t *value, size_t *ret_size);
/* Opens the directory that contains the absolute `path`. Returns a descriptor, -ENOTDIR if a component is a
 * symbolic link, or another negative errno. */
[[nodiscard]] int file_tree_open_parent(const char *path);
