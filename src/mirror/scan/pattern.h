/* Matches paths against a list of exclude patterns by the rules of gitignore(5). The functions have no side
 * effects. */
#pragma once

#include <stddef.h>

/* The name to test for whether all contents of a directory are excluded. Only wildcards match it. */
#define PATTERN_ANY_NAME "\1\1\1\1"

/* Returns true if the patterns exclude this entry itself. `list` has a newline after each pattern, and `path`
 * is relative to the root of the tree. The last matching pattern decides. */
bool pattern_excludes_entry(const char *list, const char *path, bool is_directory);
/* Returns true if the patterns exclude the entry or one of its ancestors. */
bool pattern_excludes(const char *list, const char *path, bool is_directory);
/* Returns true if the list `after` is certain to exclude every path that `before` excludes. */
bool pattern_excludes_superset(const char *after, const char *before);
/* Advances `*at` over the next excluding pattern of `list`, or returns false. Sets `dir` to the directory that
 * holds all matches of the pattern and whose contents are excluded, or to "" if there is no such directory. */
bool pattern_next_directory(const char *list, const char **at, char *dir, size_t size);
