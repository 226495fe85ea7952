/* Reads the input files of `haven import`, whose encoding and line endings it normalizes, and this machine's
 * network configuration. */
#include "tools/import/import.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "config/config.h"
#include "config/parser/source_file.h"
#include "config/parser/unicode.h"

#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* --- Files --- */

static int line_number_at(const char *bytes, const char *at)
{
        int line = 1;

        for (; bytes < at; bytes++)
                line += *bytes == '\n';
        return line;
}

static void strip_carriage_returns(char *text)
{
        char *to = text;

        for (; *text; text++)
                if (text[0] != '\r' || (text[1] && text[1] != '\n'))
                        *to++ = *text;
        *to = '\0';
}

/* Converts bytes that are not valid UTF-8 from Latin-1, the usual encoding of old configuration files. */
static char *convert_to_utf8(struct import *im, const char *path, char *text)
{
        size_t strange = 0, n;
        const char *first = nullptr;
        uint32_t code;

        for (char *c = text; *c; c += n ? n : 1)
                if ((n = unicode_decode_utf8(c, &code)) == 0 && strange++ == 0)
                        first = c;
        if (!first)
                return text;
        import_add_remark(
                im, REMARK_CHANGED, (struct input_location){path, line_number_at(text, first)}, nullptr,
                "the file is not valid UTF-8 and was read as Latin-1; check any non-ASCII characters in the "
                "new configuration");
        char *result = arena_alloc(&im->arena, strlen(text) + strange + 1), *to = result;
        for (char *c = text; *c; c += n ? n : 1) {
                n = unicode_decode_utf8(c, &code);
                if (n == 0) {
                        *to++ = (char)(0xc0 | (unsigned char)*c >> 6);
                        *to++ = (char)(0x80 | ((unsigned char)*c & 0x3f));
                } else {
                        memcpy(to, c, n);
                        to += n;
                }
        }
        return result;
}

char *import_read_fd(struct import *im, int fd, const char *name)
{
        char why[SOURCE_REASON_SIZE], *text = config_source_read_fd(fd, why);

        if (!text) {
                import_reject_input(im, (struct input_location){name, 0}, "%s", why);
                return nullptr;
        }
        char *copy = arena_strdup(&im->arena, text);
        free(text);
        strip_carriage_returns(copy);
        return convert_to_utf8(im, name, copy);
}

char *import_read_file(struct import *im, const char *path)
{
        if (strcmp(path, "-") == 0)
                return import_read_fd(im, STDIN_FILENO, "standard input");
        /* O_NONBLOCK keeps a FIFO without a writer from blocking the open. */
        auto_close int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
        if (fd == -1) {
                import_reject_input(im, (struct input_location){path, 0}, "%s", strerror(errno));
                return nullptr;
        }
        return import_read_fd(im, fd, path);
}

/* --- This machine --- */

/* Reads this machine's host name, interfaces and /etc/hosts, from which the importers fill in addresses and
 * prefix lengths that the imported files omit. */

static uint8_t netmask_prefix_length(const struct sockaddr *mask)
{
        struct ip ip;

        ip_from_sockaddr(mask, &ip);
        return ip_mask_bits(&ip);
}

static void read_interfaces(struct import *im)
{
        struct machine_address **end = &im->machine.address;
        struct ifaddrs *all;

        if (getifaddrs(&all) == -1)
                return;
        for (struct ifaddrs *i = all; i; i = i->ifa_next) {
                if (!i->ifa_addr || !i->ifa_netmask || i->ifa_flags & IFF_LOOPBACK ||
                    (i->ifa_addr->sa_family != AF_INET && i->ifa_addr->sa_family != AF_INET6))
                        continue;
                struct machine_address *a = arena_alloc(&im->arena, sizeof(*a));
                a->device = arena_strdup(&im->arena, i->ifa_name);
                ip_from_sockaddr(i->ifa_addr, &a->ip);
                a->prefix_length = netmask_prefix_length(i->ifa_netmask);
                if (ip_is_link_local(&a->ip))
                        continue;
                *end = a;
                end = &a->next;
        }
        freeifaddrs(all);
}

/* Parses a line "ADDRESS NAME..." of /etc/hosts. Loopback addresses are skipped: Debian assigns one to the
 * machine's own name, and other nodes cannot use it. */
static void parse_hosts_line(struct import *im, char *line)
{
        char *save = nullptr, *word = strtok_r(line, " \t\r\n", &save);
        struct ip ip;

        if (!word || ip_parse(word, &ip) != 0 || ip_is_loopback(&ip) || ip_is_link_local(&ip))
                return;
        struct ip *copy = arena_alloc(&im->arena, sizeof(*copy));
        *copy = ip;
        while ((word = strtok_r(nullptr, " \t\r\n", &save)))
                if (!arena_map_get(&im->machine.hosts, word))
                        arena_map_put(&im->machine.hosts, arena_strdup(&im->arena, word), copy);
}

void import_read_machine_info(struct import *im, const char *hosts)
{
        auto_fclose FILE *f = file_open_stream(hosts);
        char *line = nullptr;
        size_t size = 0;

        gethostname(im->machine.host, sizeof(im->machine.host) - 1);
        read_interfaces(im);
        while (f && getline(&line, &size, f) != -1) {
                line[strcspn(line, "#")] = '\0';
                parse_hosts_line(im, line);
        }
        free(line);
}

const struct ip *import_resolve_host(const struct import *im, const char *name)
{
        const struct ip *ip = arena_map_get(&im->machine.hosts, name);

        if (!ip && im->machine.host[0] && config_hostname_matches(name, im->machine.host) &&
            im->machine.address)
                return &im->machine.address->ip;
        return ip;
}

const struct machine_address *import_find_local_address(const struct import *im, const struct ip *ip)
{
        for (const struct machine_address *a = im->machine.address; a; a = a->next)
                if (ip_equal(&a->ip, ip))
                        return a;
        return nullptr;
}

const struct machine_address *import_find_local_network(const struct import *im, const struct ip *ip)
{
        for (const struct machine_address *a = im->machine.address; a; a = a->next)
                if (a->ip.family == ip->family && a->prefix_length < 8 * ip_size(ip) &&
                    ip_same_network(&a->ip, ip, a->prefix_length))
                        return a;
        return nullptr;
}

const char *import_format_ip(struct import *im, const struct ip *ip)
{
        char text[IP_TEXT_SIZE];

        return arena_strdup(&im->arena, ip_format(ip, text));
}

const char *import_netmask_to_prefix(struct import *im, const char *text)
{
        struct ip mask;

        return strchr(text, '.') && ip_parse(text, &mask) == 0
                       ? arena_format(&im->arena, "%d", ip_mask_bits(&mask))
                       : text;
}
