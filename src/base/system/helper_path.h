/* Locates haven's own helper programs, both in an installation and in a build tree. */
#pragma once

#include <stddef.h>

/* Finds the program `name` and writes its path to `path`. `folder` is the directory of another of haven's
 * programs. An installation has all programs in that directory, whereas a build tree has one directory for
 * each module. Returns 0, -ENOENT or -ENAMETOOLONG. */
int own_program(const char *folder, const char *name, char *path, size_t size);
