/* The table of the dashboard's files in haven-web. page_files.inc lists the files, and page_files.S embeds
 * their contents. */
#include "tools/web/dashboard.h"

#include "base/text.h"

#include <string.h>

#define PAGE_FILE(name, address, file, type) extern const char page_##name[], page_##name##_end[];
#include "tools/web/page_files.inc"
#undef PAGE_FILE

static const struct page_file files[] = {
#define PAGE_FILE(name, address, file, type) {address, type, page_##name, page_##name##_end},
#include "tools/web/page_files.inc"
};

const struct page_file *page_find(const char *address)
{
        for (size_t i = 0; i < COUNT(files); i++)
                if (strcmp(files[i].address, address) == 0)
                        return &files[i];
        return NULL;
}
