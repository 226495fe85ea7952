/* The part of haven-gluster that finds out which nodes have the bricks of a volume, and whether all bricks
 * are connected and up to date. */
#include "storage/gluster/gluster.h"

#include "base/parse.h"
#include "base/text.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

/* Returns the index of the node that has a brick such as "10.0.0.1:/srv/brick", or -1 if it is not in the
 * group. */
static int find_brick_node(const struct gluster_params *params, const char *brick)
{
        for (size_t i = 0; i < params->count; i++) {
                size_t n = strlen(params->address[i]);
                if (strncmp(brick, params->address[i], n) == 0 && brick[n] == ':')
                        return (int)i;
        }
        return -1;
}

/* Moves `node` forward to index `place`, shifting the nodes in between back by one. */
static void move_node_to_index(struct gluster_params *params, size_t place, size_t node)
{
        const char *name = params->name[node], *address = params->address[node];

        for (size_t i = node; i > place; i--) {
                params->name[i] = params->name[i - 1];
                params->address[i] = params->address[i - 1];
        }
        params->name[place] = name;
        params->address[place] = address;
        if (params->self == node)
                params->self = place;
        else if (params->self >= place && params->self < node)
                params->self++;
}

void gluster_parse_brick_nodes(struct gluster_params *params, const char *info)
{
        size_t place = 0;

        for (const char *line = info; line; line = strchr(line, '\n') ? strchr(line, '\n') + 1 : nullptr) {
                const char *message = text_skip_prefix(line, "Brick");
                const char *brick =
                        message && isdigit((unsigned char)*message) ? strstr(message, ": ") : nullptr;
                int node = brick && place < BRICK_COUNT ? find_brick_node(params, brick + 2) : -1;
                if (node >= (int)place)
                        move_node_to_index(params, place++, (size_t)node);
        }
}

static void update_maximum(unsigned long long *count, const char *number)
{
        /* Gluster prints "-" if it has no count, which parses as 0. */
        unsigned long long n = strtoull(number, nullptr, 10);

        if (n > *count)
                *count = n;
}

/* The output of `gluster volume heal VOLUME info summary` has one paragraph per brick, with a count of the
 * files that need healing. If one brick lacks a file, each of the other bricks counts that file. The function
 * therefore takes the largest count, not the sum. */
bool gluster_parse_heal_status(const struct gluster_params *params, const char *text, struct heal_status *ret)
{
        int node = -1;
        size_t copies = 0;

        *ret = (struct heal_status){0};
        for (const char *line = text, *end; *line; line = *end ? end + 1 : end) {
                const char *message;
                end = line + strcspn(line, "\n");
                if ((message = text_skip_prefix(line, "Brick "))) {
                        node = find_brick_node(params, message);
                        copies++;
                } else if ((message = text_skip_prefix(line, "Status: ")) && node >= 0) {
                        ret->offline[node] = !text_skip_prefix(message, "Connected");
                } else if ((message = text_skip_prefix(line, "Total Number of entries: "))) {
                        update_maximum(&ret->unhealed_files, message);
                } else if ((message = text_skip_prefix(line, "Number of entries in split-brain: "))) {
                        update_maximum(&ret->split_brain_files, message);
                }
        }
        return copies > 0;
}

bool gluster_query_heal_status(const struct gluster_params *params, struct heal_status *ret)
{
        static char text[GLUSTER_OUTPUT_SIZE];

        return GLUSTER_CLI(text, "volume", "heal", (char *)params->volume, "info", "summary") == 0 &&
               gluster_parse_heal_status(params, text, ret);
}

void gluster_trigger_heal(const struct gluster_params *params, const struct heal_status *h)
{
        static char text[GLUSTER_OUTPUT_SIZE];

        for (size_t i = 0; i < params->count; i++)
                if (h->offline[i])
                        return;
        if (params->self < BRICK_COUNT && h->unhealed_files > h->split_brain_files)
                (void)GLUSTER_CLI(text, "volume", "heal", (char *)params->volume);
}

bool gluster_describe_heal_status(const struct gluster_params *params, const struct heal_status *h,
                                  char *text, size_t size)
{
        size_t n = 0;

        text[0] = '\0';
        for (size_t i = 0; i < params->count; i++)
                if (h->offline[i])
                        n += text_format(text + n, size - n, "%s%s is not connected", n ? ", " : "",
                                         params->name[i]);
        if (h->unhealed_files > h->split_brain_files)
                n += text_format(text + n, size - n, "%s%llu files are being healed", n ? ", " : "",
                                 h->unhealed_files - h->split_brain_files);
        if (h->split_brain_files)
                n += text_format(
                        text + n, size - n,
                        "%s%llu files are in split brain; run: gluster volume heal %s info split-brain",
                        n ? ", " : "", h->split_brain_files, params->volume);
        return n > 0;
}
