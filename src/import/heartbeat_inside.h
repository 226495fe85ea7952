/* heartbeat_inside.h - what the parts of the heartbeat import share, and no one else. */
#pragma once

#include "config/config.h"
#include "import/directive.h"

struct hb {
        struct import *im;
        const char *directory; /* where its files lie, and its scripts */
        struct directive *conf;
        int node_count;
        const char *node[NODES_MAX];
        struct place node_at[NODES_MAX];
        struct item *node_item[NODES_MAX];
        bool protected;       /* heartbeat used fencing or a quorum server */
        const char *failback; /* of all groups */
};

/* Keeps a line that is nothing but a comment for what it stands before. False: it is more. An empty line parts the two, and so does a
 * sign alone: that is how the packaged files, which explain every word, begin what they have in effect. */
bool hb_comment(struct growing *waiting, const char *line);
/* A line's words, what follows '#' cut off. NULL: the line has none. */
struct directive *hb_line(struct import *im, struct directive *in, char *line, struct place at);
void hb_links(struct hb *h); /* nodes with their addresses */
void hb_groups(struct hb *h, const char *path);
