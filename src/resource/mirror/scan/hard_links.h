/* Lets a scan read a file only once, however many hard links it has (mirror rule M5). */
#pragma once

#include "resource/mirror/scan/content.h"

/* Works like content_read_file(), but takes the content hash from another name of the file if possible, and
 * sets `i->hard_link_id`. */
enum content_result hard_links_read_file(struct scan *l, int fd, const char *dir, const char *name,
                                         const struct stat *st, struct item *i, int64_t *ret_ctime);
