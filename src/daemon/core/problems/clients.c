/* Decides whether clients can reach a group on this node (clients.h). */
#include "daemon/core/problems/clients.h"

#include "base/parse.h"
#include "base/path.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "config/node_overrides.h"
#include "daemon/core/problems/problems.h"
#include "director/director.h"

#include <stdarg.h>
#include <string.h>

/* How long a node that has lost a port ranks last, if the fault cannot be observed without the virtual IP. */
#define RETRY_DELAY span_s(600)

/* The best that is known about a port of a virtual IP. */
enum port_history { NEVER_REACHED, REACHED_ELSEWHERE, REACHED_HERE };

#define NETWORK_KEY(r)                                                                                       \
        PATH_FORMAT("%s/%u", ip_format(&(r)->address.ip, (char[IP_TEXT_SIZE]){0}), (r)->address.prefix)

/* An address that a provider or a router delivers might not be reachable from the other nodes. */
static bool is_plain_virtual_ip(const struct config_resource *r)
{
        return r->kind == RESOURCE_ADDRESS && !r->address.provider.type && !r->address.bgp.daemon &&
               !r->optional && !r->stopped;
}

uint16_t core_check_tcp_port(const struct config_check *check)
{
        const char *start = check->type == CHECK_HTTP ? strstr(check->http.url, "://") : nullptr;
        char host[256];
        uint16_t port;

        if (check->socket || check->type == CHECK_SIP || check->type == CHECK_RADIUS ||
            check->type == CHECK_TRAP)
                return 0;
        if (!start || check->port)
                return check->port;
        text_format(host, sizeof(host), "%.*s", (int)strcspn(start + 3, "/?#"), start + 3);
        const char *colon = strrchr(host, ':');
        if (colon && number_parse_u16(colon + 1, &port))
                return port;
        return strncasecmp(check->http.url, "https", 5) == 0 ? 443 : 80;
}

/* --- The request --- */

static bool is_link_silent(const struct core *core, int link, instant now)
{
        for (int node = 0; node < (int)core->config->node_count; node++)
                if (core_is_online_peer(core, node, now) && !core_link_works(core, node, link, now))
                        return true;
        return false;
}

/* Returns this node's address on a heartbeat link that is down, in the network of the virtual IP; or NULL. */
static const struct ip *find_silent_address(const struct core *core, const struct config_resource *r)
{
        for (int link = 0; link < (int)core->config->link_count; link++) {
                const struct ip *own = config_link_local_ip(core->config, link, core->self);
                if (own && ip_same_network(own, &r->address.ip, r->address.prefix) &&
                    is_link_silent(core, link, instant_now()))
                        return own;
        }
        return nullptr;
}

/* Returns 1 if a director of the group reaches a real server, 0 if all have failed a check, and otherwise -1. */
static int rate_real_servers(const struct core *core, int group)
{
        const struct director *d;
        bool failed = false;

        for (size_t i = 0; (d = engine_get_director(core->engine, group, i)); i++) {
                const struct director_plan *plan = director_get_plan(d);
                for (size_t s = 0; s < plan->service_count; s++)
                        for (size_t k = 0; k < plan->service[s].server_count; k++) {
                                enum server_state state = farm_server_state(director_get_farm(d), s, k);
                                if (ip_is_loopback(&plan->service[s].server[k].real.ip))
                                        continue;
                                if (state == SERVER_UP || state == SERVER_SLOW_START)
                                        return 1;
                                failed |= farm_find_failed_check(director_get_farm(d), s, k) != SIZE_MAX;
                        }
        }
        return failed ? 0 : -1;
}

uint32_t core_clients_situation(const struct core *core, instant now)
{
        uint32_t digest = 0;

        for (int link = 0; link < (int)core->config->link_count; link++)
                digest = digest * 3 + is_link_silent(core, link, now);
        for (int g = 0; g < (int)core->config->group_count; g++)
                digest = digest * 3 + (uint32_t)(rate_real_servers(core, g) + 1);
        return digest;
}

static json_t *list_configured_ports(const struct config_group *g)
{
        json_t *ports = json_object();

        for (const struct config_check *check = g->check; check < g->check + g->check_count; check++)
                if (core_check_tcp_port(check) && !check->report_only)
                        json_object_set_new(ports, PATH_FORMAT("%u", core_check_tcp_port(check)),
                                            json_true());
        for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++) {
                int usual = r->kind == RESOURCE_POSTGRESQL ? 5432 : 3306;
                if (resource_kind_is_database(r->kind))
                        json_object_set_new(ports,
                                            PATH_FORMAT("%d", r->database.port ? r->database.port : usual),
                                            json_true());
        }
        return ports;
}

static bool is_first_in_network(const struct config_group *g, const struct config_resource *r)
{
        for (const struct config_resource *other = g->resource; other < r; other++)
                if (is_plain_virtual_ip(other) &&
                    ip_same_network(&other->address.ip, &r->address.ip, r->address.prefix))
                        return false;
        return true;
}

void core_clients_extend_request(const struct core *core, int group, const json_t *history, json_t *request)
{
        const struct config_group *g = &core->config->group[group];
        int servers = rate_real_servers(core, group), count[2] = {0};
        json_t *networks = json_object();

        for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++) {
                if (!is_plain_virtual_ip(r) || !is_first_in_network(g, r))
                        continue;
                count[r->address.ip.family == AF_INET6] += r->address.prefix < 8 * ip_size(&r->address.ip);
                json_object_set_new(
                        networks, NETWORK_KEY(r),
                        json_pack("{s:b, s:b}", "is_silent", find_silent_address(core, r) != nullptr,
                                  "is_lost",
                                  json_get_bool(json_object_get(history, NETWORK_KEY(r)), "is_lost")));
        }
        json_object_set_new(request, "networks", networks);
        json_object_set_new(request, "ports", list_configured_ports(g));
        json_object_set_new(request, "servers", servers < 0 ? nullptr : json_boolean(servers));
        json_object_set_new(request, "is_router", json_boolean(count[0] > 1 || count[1] > 1));
}

/* --- The conclusions --- */

/* The measurements of one group, or of one of its virtual IPs. */
struct survey {
        const struct core *core;
        const struct config_group *group;
        json_t *reply, *peers;
        const char *self, *key; /* `key` is the member of `clients` in the descriptions. */
        json_t *own, *history;
};

static json_t *get_view(const json_t *description, const char *key)
{
        return json_object_get(json_object_get(description, "clients"), key);
}

static json_t *ensure_object(json_t *parent, const char *key)
{
        if (!json_object_get(parent, key))
                json_object_set_new(parent, key, json_object());
        return json_object_get(parent, key);
}

__attribute__((format(printf, 4, 5))) static json_t *add_finding(const struct survey *s,
                                                                 const struct problem_type *type,
                                                                 const char *object, const char *format, ...)
{
        char cause[PROBLEM_TEXT_SIZE];
        va_list args;

        va_start(args, format);
        vsnprintf(cause, sizeof(cause), format, args);
        va_end(args);
        json_t *finding = json_pack("{s:s, s:s, s:s, s:s, s:b, s:b}", "code", type->code, "group",
                                    s->group->name, "object", object, "cause", cause, "ranks_last", true,
                                    "outage", cluster_holds_group(s->core->cluster, s->group->id));
        json_array_insert_new(json_object_get(s->reply, "findings"), 0, finding);
        return finding;
}

static bool has_network_problem(const struct core *core, const char *node)
{
        const struct problem_list *list = core_problems_get_list(core);

        for (const struct problem *p = list->item; p < list->item + list->count; p++)
                if (problem_type_of(p->code)->lacks_network && strcmp(p->node, node) == 0)
                        return true;
        return false;
}

/* Returns the name of the first member that is true, or NULL. */
static const char *find_true(json_t *object)
{
        const char *key;
        json_t *value;

        json_object_foreach (object, key, value) {
                if (json_is_true(value))
                        return key;
        }
        return nullptr;
}

/* Finds out whether this node is the reason why a heartbeat link in the network of the virtual IP is down. */
static void evaluate_interface(const struct survey *s, const struct config_resource *r)
{
        const struct ip *own = find_silent_address(s->core, r);
        char ip[IP_TEXT_SIZE], device[VIP_IFNAME_SIZE];
        json_t *hosts = json_object_get(s->own, "hosts"), *peer;
        const char *node;
        bool carrier;

        if (!own || !hosts || has_network_problem(s->core, s->self))
                return;
        if (!vip_find_interface(s->core->vip_manager, own, device, &carrier)) {
                json_object_del(add_finding(s, &problem_interface_unusable,
                                            PATH_FORMAT("address %s", ip_format(own, ip)),
                                            "%s has lost its own address", s->self),
                                "outage");
                return;
        }
        json_object_foreach (s->peers, node, peer) {
                const char *host = find_true(json_object_get(get_view(peer, s->key), "hosts"));
                if (host && json_is_false(json_object_get(hosts, host)) && !find_true(hosts))
                        add_finding(s, &problem_interface_unusable, PATH_FORMAT("interface %s", device),
                                    "%s reaches no host on %s, but %s reaches %s", s->self, device, node,
                                    host);
        }
}

struct answers {
        int yes, no, rechecked;
};

/* Counts the other nodes' results for a port of the virtual IP on this node. */
static struct answers count_answers(const struct survey *s, const char *port)
{
        struct answers count = {0};
        const char *node;
        json_t *peer;

        json_object_foreach (s->peers, node, peer) {
                const json_t *view = get_view(peer, s->key),
                             *answer = json_object_get(json_object_get(view, "ports"), port);
                if (!answer || !json_has_string(view, "owner", s->self) || has_network_problem(s->core, node))
                        continue;
                count.yes += json_is_true(answer);
                count.no += !json_is_true(answer);
                count.rechecked += json_get_bool(view, "is_recheck");
        }
        return count;
}

/* Returns whether a probe of a node's own address has had the result `wanted`: this node's probe of another node,
 * or with `inbound` the reverse. */
static bool is_admitted(const struct survey *s, const char *port, bool inbound, const json_t *wanted)
{
        const char *node;
        json_t *peer;

        json_object_foreach (s->peers, node, peer) {
                const json_t *admitted = json_object_get(
                        inbound ? peer : json_object_get(s->reply, "description"), "admitted");
                if (json_object_get(json_object_get(admitted, inbound ? s->self : node), port) == wanted)
                        return true;
        }
        return false;
}

/* The group moves only if it is out of service, has worked on this node, and another node admits the port. */
static void report_lost_port(const struct survey *s, const char *port, bool is_essential,
                             const json_t *traffic)
{
        bool is_outage = is_essential && json_get_integer(traffic, "active") <= 0;
        bool moves = is_outage &&
                     json_get_integer(json_object_get(s->history, "ports"), port) == REACHED_HERE &&
                     is_admitted(s, port, false, json_true());
        json_t *finding =
                add_finding(s, &problem_group_unreachable, PATH_FORMAT("port %s", port),
                            "TCP port %s of %.*s answers on %s, but the other nodes no longer reach it", port,
                            (int)strcspn(s->key, "/"), s->key, s->self);

        json_object_update_new(finding, json_pack("{s:b, s:b, s:b}", "ranks_last", moves, "outage", is_outage,
                                                  "repeated", true));
        if (moves)
                json_object_set_new(s->history, "left",
                                    json_pack("{s:s, s:I}", "port", port, "until",
                                              (json_int_t)instant_add(instant_now(), RETRY_DELAY).us));
}

/* A port is lost if it has been reached before, and no node reaches it now. That is reported after all have tested
 * it again. A new client shows that the firewall excludes only the nodes. */
static void evaluate_ports_as_owner(const struct survey *s)
{
        const json_t *traffic = json_object_get(json_object_get(s->reply, "traffic"), s->key);
        json_t *known = ensure_object(s->history, "ports"), *answer;
        json_auto_t *configured = list_configured_ports(s->group), *lost = json_object();
        bool is_any_reached = false;
        const char *port;

        json_object_del(s->history, "left");
        json_object_foreach (json_object_get(s->own, "ports"), port, answer) {
                struct answers count = count_answers(s, port);
                if (!json_is_true(answer) || count.yes + count.no == 0)
                        continue;
                is_any_reached |= count.yes > 0;
                if (count.yes > 0 || json_get_integer(json_object_get(traffic, "new"), port) > 0)
                        json_object_set_new(known, port,
                                            json_integer(count.yes > 0 ? REACHED_HERE : NEVER_REACHED));
                if (json_get_integer(known, port) == NEVER_REACHED)
                        json_object_set_new(ensure_object(s->own, "unverified"), port, json_true());
                else if (count.yes == 0)
                        json_object_set_new(lost, port, json_boolean(traffic && count.rechecked == count.no));
        }
        json_object_set_new(s->own, "is_lost", json_boolean(json_object_size(lost) > 0));
        json_object_foreach (lost, port, answer) {
                if (json_is_true(answer))
                        report_lost_port(s, port, !is_any_reached || json_object_get(configured, port),
                                         traffic);
        }
}

/* After the group has left, this node ranks last until its firewall opens. If its own address has never shown the
 * fault, that ends after RETRY_DELAY. */
static void evaluate_ports_as_standby(const struct survey *s)
{
        json_t *known = ensure_object(s->history, "ports"), *left = json_object_get(s->history, "left"),
               *answer;
        const char *port;

        json_object_foreach (json_object_get(s->own, "ports"), port, answer) {
                if (json_is_true(answer) && json_get_integer(known, port) == NEVER_REACHED)
                        json_object_set_new(known, port, json_integer(REACHED_ELSEWHERE));
        }
        port = json_get_string(left, "port");
        bool is_open = is_admitted(s, port, true, json_true());
        if (!is_open && is_admitted(s, port, true, json_false()))
                json_object_update_new(left,
                                       json_pack("{s:b, s:I}", "was_closed", true, "until",
                                                 (json_int_t)instant_add(instant_now(), RETRY_DELAY).us));
        if ((is_open && json_get_bool(left, "was_closed")) ||
            instant_now().us >= json_get_integer(left, "until"))
                json_object_del(s->history, "left");
        else
                json_object_set_new(
                        add_finding(s, &problem_port_filtered, PATH_FORMAT("port %s", port),
                                    "the other nodes did not reach TCP port %s while the group ran on %s",
                                    port, s->self),
                        "repeated", json_true());
}

static void evaluate_director(const struct survey *s)
{
        const char *node;
        json_t *peer;

        json_object_foreach (s->peers, node, peer) {
                if (json_is_false(s->own) && json_is_true(get_view(peer, s->key)))
                        add_finding(s, &problem_director_cut_off, PATH_FORMAT("group %s", s->key),
                                    "all real servers fail their checks from %s, but not from %s", s->self,
                                    node);
        }
}

void core_clients_evaluate(const struct core *core, json_t *history, json_t *reply)
{
        const struct config *c = core->config;
        const json_t *description = json_object_get(reply, "description");

        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++) {
                struct survey s = {.core = core,
                                   .group = g,
                                   .reply = reply,
                                   .peers = json_object_get(reply, "peers"),
                                   .self = c->node[core->self].name,
                                   .key = g->name,
                                   .own = get_view(description, g->name)};
                evaluate_director(&s);
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count;
                     r++) {
                        if (!is_plain_virtual_ip(r))
                                continue;
                        s.key = NETWORK_KEY(r);
                        s.own = get_view(description, s.key);
                        if (!s.own)
                                continue;
                        s.history = ensure_object(history, s.key);
                        evaluate_interface(&s, r);
                        if (json_has_string(s.own, "owner", s.self))
                                evaluate_ports_as_owner(&s);
                        else
                                evaluate_ports_as_standby(&s);
                        json_object_set_new(s.history, "is_lost",
                                            json_boolean(json_get_bool(s.own, "is_lost")));
                }
        }
}

bool core_clients_list_unverified(const struct core *core, const json_t *reply, int owner,
                                  const struct config_resource *address, char *text, size_t size)
{
        const json_t *description = owner == core->self ? json_object_get(reply, "description")
                                                        : json_object_get(json_object_get(reply, "peers"),
                                                                          core->config->node[owner].name);
        json_t *ports = json_object_get(get_view(description, NETWORK_KEY(address)), "unverified"), *unused;
        size_t used = 0;
        const char *port;

        json_object_foreach (ports, port, unused) {
                used += text_format(text + used, size - used, "%s%s", used ? ", " : "TCP port ", port);
        }
        return used > 0;
}
