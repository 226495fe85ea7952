/* Checks that IP forwarding is enabled for the NAT servers in a director's table. The kernel accepts the
 * table even if forwarding is disabled, and reports no error. */
#include "resource/director/director_internal.h"

#include "base/file.h"
#include "base/text.h"

#include <string.h>
#include <unistd.h>

/* Returns whether the sysctl file contains 0. An unreadable setting is not treated as an error. */
static bool is_sysctl_off(const char *setting)
{
        return file_read_number(setting, 1) == 0;
}

/* Returns a NAT server of this address family that is on another machine and so requires forwarding, or
 * NULL. */
static const struct real_server *find_remote_nat_server(const struct lb_table *t, sa_family_t family,
                                                        const struct local_addresses *own)
{
        for (size_t i = 0; i < t->count; i++)
                for (size_t j = 0; j < t->service[i].count; j++) {
                        const struct real_server *r = &t->service[i].server[j];
                        if (r->forward == FORWARD_MASQ && r->ip.family == family && !ip_is_loopback(&r->ip) &&
                            !local_addresses_contain(own, &r->ip))
                                return r;
                }
        return NULL;
}

bool director_forwarding_is_off(const struct lb_table *table, char text[static FORWARDING_ERROR_SIZE])
{
        static const struct {
                sa_family_t family;
                const char *name, *path;
        } setting[] = {{AF_INET, "net.ipv4.ip_forward", "/proc/sys/net/ipv4/ip_forward"},
                       {AF_INET6, "net.ipv6.conf.all.forwarding", "/proc/sys/net/ipv6/conf/all/forwarding"}};
        char ip[IP_TEXT_SIZE];
        struct local_addresses own = {0};

        text[0] = '\0';
        for (size_t i = 0; !text[0] && i < sizeof(setting) / sizeof(setting[0]); i++) {
                if (!is_sysctl_off(setting[i].path) || (own.count == 0 && local_addresses_read(&own) < 0))
                        continue;
                const struct real_server *r = find_remote_nat_server(table, setting[i].family, &own);
                if (r)
                        text_format(text, FORWARDING_ERROR_SIZE,
                                    "sysctl %s is 0, so clients cannot reach %s; set it to 1",
                                    setting[i].name, ip_format(&r->ip, ip));
        }
        local_addresses_free(&own);
        return text[0];
}

void director_check_ip_forwarding(struct director *d)
{
        char text[sizeof(d->forwarding_error)] = "";

        if (d->active)
                director_forwarding_is_off(&d->actual, text);
        if (strcmp(text, d->forwarding_error) == 0)
                return;
        memcpy(d->forwarding_error, text, sizeof(text));
        if (text[0])
                d->setup.on_event(d->setup.user, DIRECTOR_EV_MESSAGE, d->forwarding_error);
}
