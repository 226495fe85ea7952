/* Finds the local units that a program connects to: those with which it has a connection, and those whose port or
 * socket its configuration names. An endpoint is "port N" or the path of a Unix socket. */
#include "monitor/inspect/inventory/inventory.h"

#include "base/cleanup.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/proc.h"
#include "base/text.h"

#include <fnmatch.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <linux/unix_diag.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <unistd.h>

#define SOCKETS_MAX        20000 /* in one listing of the kernel */
#define DESCRIPTORS_MAX    256   /* A server opens its listening sockets early. */
#define SOCKET_NAME(inode) PATH_FORMAT("socket:[%u]", (unsigned)(inode))

/* Sockets are named as in /proc/PID/fd. */
struct sockets {
        json_t *listeners; /* {ENDPOINT: socket} */
        json_t *clients;   /* {socket: ENDPOINT} */
        int left;
};

static int on_tcp_socket(const struct nlmsghdr *m, void *user)
{
        const struct inet_diag_msg *s = mnl_nlmsg_get_payload(m);
        struct sockets *all = user;

        if (s->idiag_state == TCP_LISTEN)
                json_object_set_new(all->listeners, PATH_FORMAT("port %u", ntohs(s->id.idiag_sport)),
                                    json_string(SOCKET_NAME(s->idiag_inode)));
        else if (memcmp(s->id.idiag_src, s->id.idiag_dst, sizeof(s->id.idiag_src)) == 0 ||
                 (s->idiag_family == AF_INET && ntohl(s->id.idiag_dst[0]) >> 24 == IN_LOOPBACKNET))
                json_object_set_new(all->clients, SOCKET_NAME(s->idiag_inode),
                                    json_sprintf("port %u", ntohs(s->id.idiag_dport)));
        return --all->left > 0 ? MNL_CB_OK : MNL_CB_STOP;
}

/* An accepted socket has the name of its listener. Every program uses the journal, the bus and the name service. */
static int on_unix_socket(const struct nlmsghdr *m, void *user)
{
        const struct unix_diag_msg *s = mnl_nlmsg_get_payload(m);
        const struct nlattr *name = inspect_netlink_attribute(m, sizeof(*s), UNIX_DIAG_NAME),
                            *peer = inspect_netlink_attribute(m, sizeof(*s), UNIX_DIAG_PEER);
        struct sockets *all = user;
        char text[128] = "";

        if (name)
                text_format(text, sizeof(text), "%.*s", (int)mnl_attr_get_payload_len(name),
                            (const char *)mnl_attr_get_payload(name));
        const char *path = text + (text_starts_with(text, "/var/run/") ? strlen("/var") : 0);
        bool counts = path[0] == '/' && text_is_sanitized(path) &&
                      fnmatch("/run/@(dbus|nscd|systemd)/*", path, FNM_EXTMATCH) != 0;
        if (counts && s->udiag_state == TCP_LISTEN)
                json_object_set_new(all->listeners, path, json_string(SOCKET_NAME(s->udiag_ino)));
        else if (counts && peer)
                json_object_set_new(all->clients, SOCKET_NAME(mnl_attr_get_u32(peer)), json_string(path));
        return --all->left > 0 ? MNL_CB_OK : MNL_CB_STOP;
}

static void read_sockets(struct sockets *all)
{
        const uint32_t states = 1U << TCP_LISTEN | 1U << TCP_ESTABLISHED;
        const struct unix_diag_req local = {.sdiag_family = AF_UNIX,
                                            .udiag_states = states,
                                            .udiag_show = UDIAG_SHOW_NAME | UDIAG_SHOW_PEER};

        for (int i = 0; i < 2; i++) {
                const struct inet_diag_req_v2 tcp = {.sdiag_family = i ? AF_INET : AF_INET6,
                                                     .sdiag_protocol = IPPROTO_TCP,
                                                     .idiag_states = states};
                all->left = SOCKETS_MAX;
                (void)inspect_netlink_dump(NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY, &tcp, sizeof(tcp),
                                           on_tcp_socket, all);
        }
        all->left = SOCKETS_MAX;
        (void)inspect_netlink_dump(NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY, &local, sizeof(local),
                                   on_unix_socket, all);
}

static bool has_socket(pid_t pid, const char *socket)
{
        auto_closedir DIR *files = proc_open_files(pid);
        int left = DESCRIPTORS_MAX;

        for (struct proc_file f; left-- > 0 && proc_next_file(files, &f);)
                if (strcmp(f.target, socket) == 0)
                        return true;
        return false;
}

/* Returns {socket, unit, directory} of the service that has the socket. The unit is "" if there is none. */
static json_t *find_server(const char *socket)
{
        auto_closedir DIR *proc = proc_open_all();
        char cgroup[PATH_MAX], directory[PATH_MAX];

        for (pid_t pid; (pid = proc_next_pid(proc));) {
                if (!proc_read_service_cgroup(pid, cgroup) || !strstr(cgroup, "/system.slice/") ||
                    !has_socket(pid, socket))
                        continue;
                (void)proc_read_working_directory(pid, directory);
                return json_pack("{s:s, s:s, s:s}", "socket", socket, "unit", basename(cgroup), "directory",
                                 text_sanitize(directory));
        }
        return json_pack("{s:s}", "socket", socket);
}

/* The server is remembered, because a connection can be short. */
static void add_endpoint(const struct program *p, const struct sockets *all, const char *endpoint)
{
        json_t *servers = inspect_ensure_object(p->memory, "servers");
        const char *socket = json_get_string(all->listeners, endpoint);

        if (!socket[0] || json_object_get(p->sockets, socket))
                json_object_del(servers, endpoint);
        else if (!json_has_string(json_object_get(servers, endpoint), "socket", socket))
                json_object_set_new(servers, endpoint, find_server(socket));
}

static void find_units(const struct inspection *in, struct program *p, const struct sockets *all)
{
        json_t *servers = inspect_ensure_object(p->memory, "servers"), *value;
        const char *name;
        void *next;

        json_object_foreach_safe (servers, next, name, value) {
                add_endpoint(p, all, name);
        }
        json_object_foreach (p->sockets, name, value) {
                add_endpoint(p, all, json_get_string(all->clients, name));
        }
        json_object_foreach (p->paths, name, value) {
                add_endpoint(p, all, name + (text_starts_with(name, "/var/run/") ? strlen("/var") : 0));
        }
        json_object_foreach (p->backends, name, value) {
                if (fnmatch("@(localhost|127.*|\\[::1\\]):*", name, FNM_EXTMATCH) == 0)
                        add_endpoint(p, all, PATH_FORMAT("port %s", strrchr(name, ':') + 1));
        }
        /* A database server that haven manages works in its data directory. */
        json_object_foreach (servers, name, value) {
                const char *unit = json_get_string(value, "unit");
                if (unit[0] && strcmp(unit, "havend.service") != 0 && !json_has_string(p->unit, "Id", unit) &&
                    !inventory_find_enclosing(in->replicated, json_get_string(value, "directory")))
                        json_object_set_new(p->units, unit, json_string(name));
        }
}

void inventory_find_units(const struct inspection *in, struct program *programs, size_t count)
{
        json_auto_t *listeners = json_object(), *clients = json_object();
        struct sockets all = {.listeners = listeners, .clients = clients};
        bool is_read = false;

        for (struct program *p = programs; p < programs + count; p++) {
                if (!p->started_us)
                        continue;
                if (!is_read)
                        read_sockets(&all);
                is_read = true;
                find_units(in, p, &all);
        }
}
