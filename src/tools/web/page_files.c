/* Embeds the dashboard's files (page_files.h).
 *
 * ccache 4.7 does not track embedded files. The word __TIME__ makes it compare the preprocessed source instead. */
#include "tools/web/page_files.h"

#include "base/text.h"

#include <string.h>

static const unsigned char page_index[] = {
#embed "page/index.html"
};
static const unsigned char page_style[] = {
#embed "page/page.css"
};
static const unsigned char page_well[] = {
#embed "page/well.svg"
};
static const unsigned char page_trouble[] = {
#embed "page/trouble.svg"
};
static const unsigned char page_cluster[] = {
#embed "page/cluster.js"
};
static const unsigned char page_details[] = {
#embed "page/details.js"
};
static const unsigned char page_dom[] = {
#embed "page/dom.js"
};
static const unsigned char page_feed[] = {
#embed "page/feed.js"
};
static const unsigned char page_filter[] = {
#embed "page/filter.js"
};
static const unsigned char page_main[] = {
#embed "page/main.js"
};
static const unsigned char page_orders[] = {
#embed "page/orders.js"
};
static const unsigned char page_panels[] = {
#embed "page/panels.js"
};
static const unsigned char page_problems[] = {
#embed "page/problems.js"
};
static const unsigned char page_timeline[] = {
#embed "page/timeline.js"
};
static const unsigned char page_words[] = {
#embed "page/words.js"
};

#define PAGE_FILE(url_path, content_type, bytes) {url_path, content_type, bytes, sizeof(bytes)}
#define SCRIPT_TYPE                              "text/javascript; charset=utf-8"

static const struct dashboard_file files[] = {
        PAGE_FILE("/", "text/html; charset=utf-8", page_index),
        PAGE_FILE("/page/page.css", "text/css; charset=utf-8", page_style),
        PAGE_FILE("/page/well.svg", "image/svg+xml", page_well),
        PAGE_FILE("/page/trouble.svg", "image/svg+xml", page_trouble),
        PAGE_FILE("/page/cluster.js", SCRIPT_TYPE, page_cluster),
        PAGE_FILE("/page/details.js", SCRIPT_TYPE, page_details),
        PAGE_FILE("/page/dom.js", SCRIPT_TYPE, page_dom),
        PAGE_FILE("/page/feed.js", SCRIPT_TYPE, page_feed),
        PAGE_FILE("/page/filter.js", SCRIPT_TYPE, page_filter),
        PAGE_FILE("/page/main.js", SCRIPT_TYPE, page_main),
        PAGE_FILE("/page/orders.js", SCRIPT_TYPE, page_orders),
        PAGE_FILE("/page/panels.js", SCRIPT_TYPE, page_panels),
        PAGE_FILE("/page/problems.js", SCRIPT_TYPE, page_problems),
        PAGE_FILE("/page/timeline.js", SCRIPT_TYPE, page_timeline),
        PAGE_FILE("/page/words.js", SCRIPT_TYPE, page_words),
};

const struct dashboard_file *dashboard_find_file(const char *url_path)
{
        for (size_t i = 0; i < ARRAY_SIZE(files); i++)
                if (strcmp(files[i].url_path, url_path) == 0)
                        return &files[i];
        return nullptr;
}
