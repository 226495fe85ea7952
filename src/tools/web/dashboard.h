/* The files of the dashboard, which are compiled into haven-web. */
#pragma once

struct dashboard_file {
        const char *url_path, *content_type;
        const char *text, *end;
};

/* Returns the file for a URL path, or NULL if there is none. */
const struct dashboard_file *dashboard_find_file(const char *address);
