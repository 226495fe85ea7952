/* Copies what a file has besides its contents. The functions return false and set errno on failure. */
#pragma once

#include <sys/stat.h>

/* The extended attribute of the empty directory that stands in for a path of a volume. It is never copied. */
#define PLACEHOLDER_ATTRIBUTE "trusted.haven.placeholder"

/* A name for the file of a descriptor, which is valid until the end of the enclosing block. Nobody can redirect it. */
#define DESCRIPTOR_PATH_SIZE 32
#define DESCRIPTOR_PATH(fd)  metadata_format_descriptor_path((char[DESCRIPTOR_PATH_SIZE]){0}, fd)
const char *metadata_format_descriptor_path(char path[static DESCRIPTOR_PATH_SIZE], int fd);

/* Copies the owner, mode, times, ACLs and extended attributes. `st` describes `from`. Accepts O_PATH descriptors. */
bool metadata_copy(int from, const struct stat *st, int to);
/* Returns the flags of chattr(1), or 0 if the file system has none. */
unsigned metadata_get_flags(int fd);
/* Sets the flags in `mask` as they are in `flags`. */
bool metadata_change_flags(int fd, unsigned mask, unsigned flags);
