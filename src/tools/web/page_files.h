/* The dashboard's files, which are embedded unchanged in haven-web. */
#pragma once

#include <stddef.h>

struct dashboard_file {
        const char *url_path, *content_type;
        const unsigned char *bytes;
        size_t size;
};

/* Returns the file for a URL path, or NULL if there is none. */
const struct dashboard_file *dashboard_find_file(const char *url_path);
