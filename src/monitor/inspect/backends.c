/* Tests whether a standby reaches the servers that a program's configuration names as HOST:PORT, if the owner
 * reaches them. A server in the Internet gets no packets; only its name is resolved. */
#include "monitor/inspect/inspect.h"

#include "base/instant.h"
#include "base/text.h"

#include <netdb.h>

/* A name server or a back end that does not answer must not hold up the other inspections. */
#define TIME_LIMIT span_s(10)

enum reachability { UNRESOLVED, RESOLVED, REACHED };

static bool is_private(const struct ip *ip)
{
        static const char *const networks[] = {"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16",
                                               "100.64.0.0/10", "fc00::/7"};
        struct ip network;
        uint8_t bits;

        for (size_t i = 0; i < ARRAY_SIZE(networks); i++)
                if (ip_parse_prefix(networks[i], &network, &bits) == 0 && ip_same_network(ip, &network, bits))
                        return true;
        return false;
}

/* A local server counts only if it must already run when the group starts. */
static bool is_probed(const struct program *p, const struct ip *ip, uint16_t port)
{
        if (ip_is_loopback(ip))
                return !program_is_prepared(p, "") && !json_get_bool(p->group, "has_scripts") &&
                       !inspect_port_is_managed(port);
        return is_private(ip) && !probe_is_own_address(ip);
}

/* Sets `detail` to the reason why the result is not better. */
static enum reachability test_backend(const struct program *p, const char *name, char detail[static 128])
{
        const char *port = strrchr(name, ':') + 1;
        struct addrinfo *found;
        char host[256], text[IP_TEXT_SIZE];
        bool is_bracketed = name[0] == '[', reached = false;
        struct ip ip;

        text_format(host, sizeof(host), "%.*s", (int)(port - name) - 1 - 2 * is_bracketed,
                    name + is_bracketed);
        int error = getaddrinfo(host, port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found);
        if (error) {
                text_copy(detail, 128, gai_strerror(error));
                return UNRESOLVED;
        }
        for (const struct addrinfo *a = found; a && !reached; a = a->ai_next) {
                uint16_t number = ip_from_sockaddr(a->ai_addr, &ip);
                reached = is_probed(p, &ip, number) && inspect_is_listening(&ip, number);
                text_format(detail, 128, "no server answers at %s", ip_format(&ip, text));
        }
        freeaddrinfo(found);
        return reached ? REACHED : RESOLVED;
}

void inspect_backends(struct inspection *in, const struct program *p)
{
        const char *owner = json_get_string(p->group, "owner"), *name;
        const json_t *on_owner = inspect_program_view(in, p, "backends");
        instant deadline = instant_add(instant_now(), TIME_LIMIT);
        bool is_owner = strcmp(owner, in->self) == 0;
        json_t *results = json_object(), *unused;
        char key[DIGEST_TEXT_SIZE], detail[128], object[300];

        json_object_foreach (p->backends, name, unused) {
                inspect_digest(in, name, strlen(name), key);
                if (!is_owner && !json_get_integer(on_owner, key))
                        continue;
                if (instant_reached(instant_now(), deadline)) {
                        inspect_report_skipped(in, p->object,
                                               "not all servers that %s names can be tested within 10 s",
                                               p->object);
                        break;
                }
                enum reachability result = test_backend(p, name, detail);
                json_object_set_new(results, key, json_integer(result));
                text_format(object, sizeof(object), "server %s", name);
                if (!is_owner && result < json_get_integer(on_owner, key))
                        inspect_report(in, "backend-unreachable", p, object,
                                       "%s reaches this server from %s, but would not from %s: %s", p->object,
                                       owner, in->self, detail);
        }
        if (is_owner)
                json_object_set(inspect_group_member(in, p->group, "backends"), p->object, results);
        json_decref(results);
}
