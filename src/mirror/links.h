/* links.h - reads a file once, however many names it has (M5). */
#pragma once

#include "mirror/content.h"

/* As content_of(), but takes the content from another name of the file if possible, and sets `i->shared`. */
enum content_read links_read_file(struct look *l, int fd, const char *dir, const char *name,
                                  const struct stat *st, struct item *i, int64_t *ret_ctime);
