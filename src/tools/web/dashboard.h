/* The files of the dashboard, which are compiled into haven-web. */
#pragma once

struct page_file {
        const char *address, *type;
        const char *text, *end;
};

/* Returns the file for a URL path, or NULL if there is none. */
const struct page_file *page_find(const char *address);
