/* The table of the dashboard's files in haven-web. page_files.inc lists the files, and page_files.S embeds
 * their contents. */
#include "tools/web/dashboard.h"

#include "base/text.h"

#include <string.h>

#define PAGE_FILE(name, address, file, type) extern const char page_##name[], page_##name##_end[];
#include "tools/web/page_files.inc"
#undef PAGE_FILE

static const struct dashboard_file embedded_files[] = {
#define PAGE_FILE(name, address, file, type) {address, type, page_##name, page_##name##_end},
#include "tools/web/page_files.inc"
};

const struct dashboard_file *dashboard_find_file(const char *address)
{
        for (size_t i = 0; i < ARRAY_SIZE(embedded_files); i++)
                if (strcmp(embedded_files[i].url_path, address) == 0)
                        return &embedded_files[i];
        return NULL;
}
