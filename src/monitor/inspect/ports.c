/* Finds the ports on which a group's programs listen, and reports those that are taken on a standby node. A
 * socket is assigned to a program by its cgroup, which requires Linux 5.8. */
#include "monitor/inspect/inspect.h"

#include "base/text.h"

#include <ftw.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>

#define LISTENERS_MAX  4096
#define DIAG_CGROUP_ID 21 /* INET_DIAG_CGROUP_ID, which older headers lack */

struct listener {
        const char *protocol;
        struct ip ip;
        uint16_t port;
        bool has_ipv4; /* An IPv6 socket that also accepts IPv4. */
        uint64_t cgroup;
        const struct program *program; /* NULL if haven does not manage the socket's process. */
};

static struct listener listeners[LISTENERS_MAX];
static size_t listener_count;

static int on_socket(const struct nlmsghdr *m, void *user)
{
        const struct inet_diag_msg *s = mnl_nlmsg_get_payload(m);
        const struct nlattr *cgroup = inspect_netlink_attribute(m, sizeof(*s), DIAG_CGROUP_ID);
        const struct nlattr *only = inspect_netlink_attribute(m, sizeof(*s), INET_DIAG_SKV6ONLY);
        struct listener l = {
                .protocol = user, .ip.family = s->idiag_family, .port = ntohs(s->id.idiag_sport)};

        /* A UDP client is indistinguishable from a server, except by its port. */
        if (!cgroup || listener_count == LISTENERS_MAX ||
            (s->idiag_state != TCP_LISTEN && l.port >= EPHEMERAL_PORTS_MIN))
                return MNL_CB_OK;
        memcpy(l.ip.bytes, s->id.idiag_src, ip_size(&l.ip));
        l.has_ipv4 = only && !mnl_attr_get_u8(only);
        l.cgroup = mnl_attr_get_u64(cgroup);
        listeners[listener_count++] = l;
        return MNL_CB_OK;
}

/* The kernel might lack IPv6 or the module for UDP, so only a failure for TCP over IPv4 is reported. */
static void read_listeners(struct inspection *in)
{
        for (int i = 0; i < 4; i++) {
                bool is_tcp = i < 2;
                struct inet_diag_req_v2 request = {.sdiag_family = i % 2 ? AF_INET6 : AF_INET,
                                                   .sdiag_protocol = is_tcp ? IPPROTO_TCP : IPPROTO_UDP,
                                                   .idiag_states = 1U << (is_tcp ? TCP_LISTEN : TCP_CLOSE)};
                if (!inspect_netlink_dump(NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY, &request, sizeof(request),
                                          on_socket, (void *)(is_tcp ? "TCP" : "UDP")) &&
                    i == 0)
                        inspect_report_skipped(in, "ports", "the kernel does not list the listening sockets");
        }
        if (listener_count == LISTENERS_MAX)
                inspect_report_skipped(in, "ports", "only %d listening sockets are examined", LISTENERS_MAX);
}

/* nftw() passes no argument of the caller to its callback. The ID of a cgroup is the inode of its directory. */
static struct {
        const struct program *program;
        uint64_t wanted;
        char name[128];
} walk;

static int assign_cgroup(const char *path, const struct stat *st, int type, struct FTW *position)
{
        for (size_t i = 0; type == FTW_D && i < listener_count; i++)
                if ((ino_t)listeners[i].cgroup == st->st_ino)
                        listeners[i].program = walk.program;
        return 0;
}

static int match_cgroup(const char *path, const struct stat *st, int type, struct FTW *position)
{
        if (type != FTW_D || (ino_t)walk.wanted != st->st_ino || position->level == 0)
                return 0;
        text_copy(walk.name, sizeof(walk.name), path + position->base);
        return 1;
}

static const char *name_holder(const struct listener *l)
{
        if (l->program)
                return l->program->object;
        walk.wanted = l->cgroup;
        return nftw("/sys/fs/cgroup", match_cgroup, 8, FTW_PHYS) == 1 ? walk.name : "another program";
}

static bool is_wildcard(const struct ip *ip)
{
        return ip_equal(ip, &(struct ip){.family = ip->family});
}

static bool overlaps(const struct listener *a, const struct listener *b)
{
        if (a->port != b->port || strcmp(a->protocol, b->protocol) != 0)
                return false;
        if (a->ip.family != b->ip.family)
                return (a->has_ipv4 && is_wildcard(&a->ip)) || (b->has_ipv4 && is_wildcard(&b->ip));
        return is_wildcard(&a->ip) || is_wildcard(&b->ip) || ip_equal(&a->ip, &b->ip);
}

/* Returns a socket that would keep the group from listening like `wanted`, or NULL. */
static const struct listener *find_rival(const json_t *group, const struct listener *wanted)
{
        for (const struct listener *l = listeners; l < listeners + listener_count; l++) {
                const json_t *other = l->program ? l->program->group : nullptr;
                if (overlaps(l, wanted) && other != group &&
                    !inspect_list_contains(json_object_get(group, "apart"), json_get_string(other, "name")))
                        return l;
        }
        return nullptr;
}

static json_t *describe_listener(const struct listener *l)
{
        char ip[IP_TEXT_SIZE];

        return json_pack("{s:s, s:s, s:i, s:b}", "protocol", l->protocol, "address", ip_format(&l->ip, ip),
                         "port", l->port, "ipv4", l->has_ipv4);
}

/* Omits a port that the program shares with another one, because it evidently can. */
static void describe_ports(struct inspection *in, const struct program *p)
{
        json_t *ports = json_object();
        char ip[IP_TEXT_SIZE], key[IP_TEXT_SIZE + 16];

        for (const struct listener *l = listeners; l < listeners + listener_count; l++) {
                if (l->program != p || find_rival(p->group, l))
                        continue;
                text_format(key, sizeof(key), "%s %u %s", l->protocol, l->port, ip_format(&l->ip, ip));
                json_object_set_new(ports, key, describe_listener(l));
        }
        json_object_set_new(inspect_group_member(in, p->group, "ports"), p->object, ports);
}

static void check_ports(struct inspection *in, const struct program *p)
{
        json_t *ports = inspect_program_view(in, p, "ports");
        const char *key;
        json_t *port;

        json_object_foreach (ports, key, port) {
                struct listener wanted = {.protocol = json_get_string(port, "protocol"),
                                          .port = (uint16_t)json_get_integer(port, "port"),
                                          .has_ipv4 = json_get_bool(port, "ipv4")};
                const struct listener *rival = ip_parse(json_get_string(port, "address"), &wanted.ip) == 0
                                                       ? find_rival(p->group, &wanted)
                                                       : nullptr;
                const char *holder = rival ? name_holder(rival) : nullptr;
                /* systemd holds the sockets of socket units, and passes them on to the service. */
                if (holder && strcmp(holder, "init.scope") != 0 && !strstr(holder, ".socket"))
                        inspect_report(in, "port-in-use", p, nullptr,
                                       "%s listens on %s port %u, which %s uses on %s", holder,
                                       wanted.protocol, wanted.port, p->object,
                                       json_get_string(p->group, "owner"));
        }
}

bool inspect_port_is_managed(uint16_t port)
{
        for (const struct listener *l = listeners; l < listeners + listener_count; l++)
                if (l->port == port && l->program)
                        return true;
        return false;
}

void inspect_find_listeners(struct inspection *in, const struct program *programs, size_t count)
{
        if (count == 0)
                return;
        read_listeners(in);
        for (size_t i = 0; i < count; i++) {
                walk.program = &programs[i];
                if (walk.program->cgroup[0])
                        (void)nftw(walk.program->cgroup, assign_cgroup, 8, FTW_PHYS);
        }
}

json_t *inspect_list_listeners(const struct program *p)
{
        json_t *list = json_array();

        for (const struct listener *l = listeners; l < listeners + listener_count; l++)
                if (l->program == p)
                        json_array_append_new(list, describe_listener(l));
        return list;
}

void inspect_ports(struct inspection *in, const struct program *programs, size_t count)
{
        inspect_find_listeners(in, programs, count);
        for (size_t i = 0; i < count; i++) {
                const struct program *p = &programs[i];
                if (json_has_string(p->group, "owner", in->self))
                        describe_ports(in, p);
                else if (json_get_bool(p->group, "is_standby"))
                        check_ports(in, p);
        }
}
