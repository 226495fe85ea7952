/* The part of haven-gluster that finds out which nodes have the bricks of a volume, and whether all bricks
 * are connected and up to date. */
#include "resource/gluster/gluster.h"

#include "base/text.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

/* Returns the index of the node that has a brick such as "10.0.0.1:/srv/brick", or -1 if it is not in the
 * group. */
static int node_of(const struct work *w, const char *brick)
{
        for (size_t i = 0; i < w->count; i++) {
                size_t n = strlen(w->address[i]);
                if (strncmp(brick, w->address[i], n) == 0 && brick[n] == ':')
                        return (int)i;
        }
        return -1;
}

/* Returns the rest of `line` if it begins with `mark`, and NULL otherwise. */
static const char *after(const char *line, const char *mark)
{
        size_t n = strlen(mark);

        return strncmp(line, mark, n) == 0 ? line + n : NULL;
}

/* Moves `node` forward to index `place`, shifting the nodes in between back by one. */
static void put_at(struct work *w, size_t place, size_t node)
{
        const char *name = w->name[node], *address = w->address[node];

        for (size_t i = node; i > place; i--) {
                w->name[i] = w->name[i - 1];
                w->address[i] = w->address[i - 1];
        }
        w->name[place] = name;
        w->address[place] = address;
        if (w->self == node)
                w->self = place;
        else if (w->self >= place && w->self < node)
                w->self++;
}

void copies_read(struct work *w, const char *info)
{
        size_t place = 0;

        for (const char *line = info; line; line = strchr(line, '\n') ? strchr(line, '\n') + 1 : NULL) {
                const char *said = after(line, "Brick");
                const char *brick = said && isdigit((unsigned char)*said) ? strstr(said, ": ") : NULL;
                int node = brick && place < COPIES ? node_of(w, brick + 2) : -1;
                if (node >= (int)place)
                        put_at(w, place++, (size_t)node);
        }
}

static void at_least(unsigned long long *count, const char *number)
{
        /* Gluster prints "-" if it has no count, which parses as 0. */
        unsigned long long n = strtoull(number, NULL, 10);

        if (n > *count)
                *count = n;
}

/* The output has one paragraph per brick, with a count of the files that need healing. If one brick lacks a
 * file, each of the other bricks counts that file. The function therefore takes the largest count, not the
 * sum. */
bool heal_read(const struct work *w, const char *text, struct heal *ret)
{
        int node = -1;
        size_t copies = 0;

        *ret = (struct heal){0};
        for (const char *line = text, *end; *line; line = *end ? end + 1 : end) {
                const char *said;
                end = line + strcspn(line, "\n");
                if ((said = after(line, "Brick "))) {
                        node = node_of(w, said);
                        copies++;
                } else if ((said = after(line, "Status: ")) && node >= 0) {
                        ret->away[node] = !after(said, "Connected");
                } else if ((said = after(line, "Total Number of entries: "))) {
                        at_least(&ret->files, said);
                } else if ((said = after(line, "Number of entries in split-brain: "))) {
                        at_least(&ret->split, said);
                }
        }
        return copies > 0;
}

bool heal_ask(const struct work *w, struct heal *ret)
{
        static char text[ANSWER_TEXT];

        return ASK(text, "volume", "heal", (char *)w->volume, "info", "summary") == 0 &&
               heal_read(w, text, ret);
}

void heal_hurry(const struct work *w, const struct heal *h)
{
        static char text[ANSWER_TEXT];

        for (size_t i = 0; i < w->count; i++)
                if (h->away[i])
                        return;
        if (w->self < COPIES && h->files > h->split)
                (void)ASK(text, "volume", "heal", (char *)w->volume);
}

bool heal_describe(const struct work *w, const struct heal *h, char *text, size_t size)
{
        size_t n = 0;

        text[0] = '\0';
        for (size_t i = 0; i < w->count; i++)
                if (h->away[i])
                        n += text_format(text + n, size - n, "%s%s is not connected", n ? ", " : "",
                                         w->name[i]);
        if (h->files > h->split)
                n += text_format(text + n, size - n, "%s%llu files are being healed", n ? ", " : "",
                                 h->files - h->split);
        if (h->split)
                n += text_format(
                        text + n, size - n,
                        "%s%llu files are in split brain; run: gluster volume heal %s info split-brain",
                        n ? ", " : "", h->split, w->volume);
        return n > 0;
}
