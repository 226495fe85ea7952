/* pattern.h - matches paths against a list of patterns by the rules of gitignore(5). Pure. */
#pragma once

#include <stdbool.h>

/* `list` has a newline after each pattern. `path` is relative to the root of the tree. The last matching pattern decides. */
bool pattern_excludes_entry(const char *list, const char *path, bool is_directory);
/* Also true if a directory above the path is excluded. */
bool pattern_excludes(const char *list, const char *path, bool is_directory);
/* Whether `after` certainly excludes every path that `before` excludes. */
bool pattern_covers(const char *after, const char *before);
