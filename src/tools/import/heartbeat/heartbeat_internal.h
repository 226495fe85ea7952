/* Declarations shared by the files of the Heartbeat importer. Private to that importer. */
#pragma once

#include "config/config.h"
#include "tools/import/directive.h"

struct heartbeat_importer {
        struct import *im;
        const char *directory; /* directory of Heartbeat's configuration files and scripts */
        struct directive *conf;
        int node_count;
        const char *node[NODES_MAX];
        struct input_location node_location[NODES_MAX];
        struct import_item *node_item[NODES_MAX];
        bool had_split_brain_protection; /* Heartbeat used fencing or a quorum server */
        const char *failback;            /* failback setting for all groups */
};

/* Returns true if the line is blank or contains only a comment. A comment is added to `waiting`, which
 * collects the comments for the next directive. A blank line, or a comment line without text, discards the
 * collected comments. In Heartbeat's sample files, such a line follows each long explanation of a keyword, so
 * those explanations are not copied. */
bool hb_parse_comment(struct arena_string *waiting, const char *line);
/* Splits a line into words, ignoring anything after '#', and appends it to `in`. Returns NULL if the line has
 * no words. */
struct directive *hb_parse_line(struct import *im, struct directive *in, char *line,
                                struct input_location at);
/* Adds a group for each line of the haresources file at `path`. */
void hb_convert_haresources(struct heartbeat_importer *h, const char *path);
