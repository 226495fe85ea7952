/* Reads the nodes' addresses from corosync.conf for the Pacemaker importer, because a CIB contains only their
 * names. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include "base/parse.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

static char *trim_whitespace(char *text)
{
        size_t n;

        text += strspn(text, " \t");
        for (n = strlen(text); n && isspace((unsigned char)text[n - 1]); n--)
                ;
        text[n] = '\0';
        return text;
}

/* Stores a link address, given as an IP address or as a name that this machine can resolve. Loopback
 * addresses, as in Debian's default file, are ignored. */
static void parse_link_address(struct import *im, struct corosync_node *node, unsigned link,
                               const char *value)
{
        const struct ip *known = import_resolve_host(im, value);
        struct ip ip;

        if (link >= LINKS_MAX || (ip_parse(value, &ip) != 0 && !known))
                return;
        ip = known ? *known : ip;
        if (!ip_is_loopback(&ip))
                node->address[link] = import_format_ip(im, &ip);
}

static void parse_node_setting(struct import *im, struct corosync_node *node, const char *key,
                               const char *value)
{
        unsigned link;

        value = arena_strdup(&im->arena, value);
        if (strcmp(key, "name") == 0)
                node->name = value;
        else if (strcmp(key, "nodeid") == 0)
                node->id = value;
        else if (sscanf(key, "ring%u_addr", &link) == 1)
                parse_link_address(im, node, link, value);
}

struct corosync_node *pcm_read_corosync(struct import *im, const char *path,
                                        struct input_location *ret_device)
{
        struct corosync_node *first = nullptr, **end = &first, *open = nullptr;
        char *text = import_read_file(im, path);
        int line_number = 0;

        for (char *line; text && (line = strsep(&text, "\n"));) {
                char *colon, *brace;
                line_number++;
                line = trim_whitespace(line);
                if (line[0] == '#')
                        continue;
                if ((brace = strchr(line, '{'))) {
                        *brace = '\0';
                        open = nullptr;
                        if (strcmp(trim_whitespace(line), "device") == 0)
                                *ret_device = (struct input_location){path, line_number};
                        if (strcmp(trim_whitespace(line), "node") == 0) {
                                open = arena_alloc(&im->arena, sizeof(*open));
                                open->location = (struct input_location){path, line_number};
                                *end = open;
                                end = &open->next;
                        }
                } else if (line[0] == '}') {
                        open = nullptr;
                } else if (open && (colon = strchr(line, ':'))) {
                        *colon = '\0';
                        parse_node_setting(im, open, trim_whitespace(line), trim_whitespace(colon + 1));
                } else if (text_starts_with(line, "token") && line[5 + strspn(line + 5, " \t")] == ':') {
                        import_add_remark(
                                im, REMARK_NOT_IMPORTED, (struct input_location){path, line_number}, nullptr,
                                "token: haven chooses its own failure timeout; to keep this one, set 'dead' in the cluster section");
                }
        }
        return first;
}
