/* Carries the owner and mode of a file and of its directories to another node, so that the copy is accessible
 * to nobody who cannot access the original. */
#pragma once

#include <jansson.h>
#include <sys/stat.h>

/* Returns {"mode", "user", "group"}. */
json_t *file_access_describe(const struct stat *st);
/* Gives `path` the described owner, and those bits of the described mode that are in `mask`. A user or group
 * that this node lacks is replaced by root. Returns 0 or a negative errno. */
[[nodiscard]] int file_access_apply(const char *path, const json_t *access, mode_t mask);

/* Returns an array that describes the directories above `path`, from the innermost outward, or NULL if one of
 * them cannot be examined. */
json_t *file_access_describe_parents(const char *path);
/* Returns {DIRECTORY: description} of the directories above `path` that exist. */
json_t *file_access_describe_existing_parents(const char *path);
/* Returns whether a user other than root might enter the directory `copy`, but not `original`. */
bool file_access_is_wider(const json_t *copy, const json_t *original);
/* Creates the missing directories above `path` as `parents` describes them, or with mode 0755 if that is NULL.
 * Returns false if a directory admits more users than its original; the file's own mode must then protect it.
 * Errors are ignored, because the caller's attempt to create `path` reports them. */
bool file_access_create_parents(const char *path, const json_t *parents);
