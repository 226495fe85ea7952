/* Writes the nftables commands that create, change or delete a director's table. The commands are generated
 * and run by haven-nft. See ruleset.h. */
#include "director/nft/ruleset.h"

#include "base/parse.h"
#include "base/text.h"
#include "config/validate/validate.h"
#include "director/nft/slots.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* --- Object names --- */

static const char *format_ip_for_name(const struct ip *ip, char text[static IP_TEXT_SIZE])
{
        ip_format(ip, text);
        for (char *c = text; *c; c++)
                if (*c == ':')
                        *c = '-';
        return text;
}

/* Formats a service name, such as "tcp/10.0.0.111/80" or "tcp/fd00--111/80". Colons are replaced because
 * nftables names cannot contain them. */
static const char *nft_service_name(const struct lb_service_key *key, char name[static NFT_OBJECT_NAME_SIZE])
{
        char ip[IP_TEXT_SIZE];

        snprintf(name, NFT_OBJECT_NAME_SIZE, "%s/%s/%u", lb_protocol_name(key->protocol),
                 format_ip_for_name(&key->ip, ip), key->port);
        return name;
}

const char *nft_server_name(const struct lb_service_key *key, const struct ip *ip, uint16_t port,
                            char name[static NFT_OBJECT_NAME_SIZE])
{
        char text[IP_TEXT_SIZE];

        nft_service_name(key, name);
        size_t n = strlen(name);
        snprintf(name + n, NFT_OBJECT_NAME_SIZE - n, "/%s/%u", format_ip_for_name(ip, text), port);
        return name;
}

/* --- The ruleset --- */

/* Seed of the hash that selects a client's server. The value is arbitrary, but must be the same on every
 * director. Otherwise a client would hash to a different server after a failover. */
#define HASH_SEED              "0x68617665"
#define PERSISTENT_CLIENTS_MAX 65535 /* maximum number of persistent clients per server */

static_assert(NFT_SERVERS_MAX == SLOTS_MAX - 1 && NFT_HASHED_SERVERS_MAX == HASH_SLOT_COUNT - 1,
              "the configuration is validated against the same limits");

static bool uses_hash_scheduler(const struct virtual_service *s)
{
        return TEXT_IS_ONE_OF(s->scheduler, "sh", "mh");
}

static bool is_scheduler_supported(const struct virtual_service *s)
{
        /* In IPVS, lc, wlc, sed and nq count connections. Here they are treated as weighted round robin. */
        return uses_hash_scheduler(s) || TEXT_IS_ONE_OF(s->scheduler, "rr", "wrr", "lc", "wlc", "sed", "nq");
}

bool nft_supports_service(const struct virtual_service *s, char why[static NFT_ERROR_SIZE])
{
        char key[SERVICE_KEY_TEXT_SIZE];
        char limit[48], scheduler[SCHEDULER_SIZE + 16];
        const char *no = nullptr;
        size_t maximum = uses_hash_scheduler(s) ? NFT_HASHED_SERVERS_MAX : NFT_SERVERS_MAX;

        snprintf(scheduler, sizeof(scheduler), "the scheduler %s", s->scheduler);
        if (s->key.mark)
                no = "firewall marks";
        else if (s->key.port == 0)
                no = "forwarding all ports";
        else if (s->flags & SERVICE_ONE_PACKET)
                no = "one-packet";
        else if (s->persistence_engine[0])
                no = "persistence-engine";
        else if (!is_scheduler_supported(s))
                no = scheduler;
        for (size_t i = 0; i < s->count && !no; i++) {
                const struct real_server *r = &s->server[i];
                if (r->forward != FORWARD_MASQ)
                        no = r->forward == FORWARD_DIRECT ? "forward = direct" : "forward = tunnel";
                else if (r->upper)
                        no = "connection limits";
        }
        if (s->count > maximum && !no) {
                snprintf(limit, sizeof(limit), "more than %zu real servers", maximum);
                no = limit;
        }
        if (no)
                snprintf(why, NFT_ERROR_SIZE,
                         "%s: the nftables backend does not support %s; use backend = ipvs",
                         lb_service_key_format(&s->key, key), no);
        return !no;
}

/* --- names --- */

static uint16_t effective_port(const struct virtual_service *s, const struct real_server *r)
{
        return r->port ? r->port : s->key.port;
}

static const char *server_name(const struct virtual_service *s, const struct real_server *r,
                               char name[static NFT_OBJECT_NAME_SIZE])
{
        return nft_server_name(&s->key, &r->ip, effective_port(s, r), name);
}

static char ip_version_digit(const struct virtual_service *s)
{
        return s->key.family == AF_INET6 ? '6' : '4';
}

/* Returns the nftables keyword for the address family. */
static const char *family_keyword(sa_family_t family)
{
        return family == AF_INET6 ? "ip6" : "ip";
}

/* --- servers --- */

/* Writes the expression that identifies a persistent client: its address, or its network if the service has a
 * mask. */
static void emit_persistent_client_key(const struct virtual_service *s, FILE *to)
{
        unsigned bits = s->key.family == AF_INET6 ? 128 : 32;
        struct ip mask = {.family = s->key.family};
        char text[IP_TEXT_SIZE];

        fprintf(to, "%s saddr", family_keyword(s->key.family));
        if (s->mask_bits == 0 || s->mask_bits >= bits)
                return;
        for (unsigned i = 0; i < s->mask_bits; i++)
                mask.bytes[i / 8] |= (uint8_t)(0x80u >> i % 8);
        fprintf(to, " & %s", ip_format(&mask, text));
}

static void emit_add_server(const struct nft_ruleset_options *style, const struct virtual_service *s,
                            const struct real_server *r, FILE *to)
{
        char name[NFT_OBJECT_NAME_SIZE], ip[IP_TEXT_SIZE];
        bool six = s->key.family == AF_INET6;

        server_name(s, r, name);
        fprintf(to, "add counter inet %s %s\n", style->table, name);
        fprintf(to, "add chain inet %s %s\n", style->table, name);
        if (s->persistence_s)
                fprintf(to, "add set inet %s %s { type %s; size %d; flags dynamic,timeout; timeout %us; }\n",
                        style->table, name, six ? "ipv6_addr" : "ipv4_addr", PERSISTENT_CLIENTS_MAX,
                        s->persistence_s);
        fprintf(to, "add rule inet %s %s ", style->table, name);
        if (s->persistence_s) {
                fprintf(to, "update @%s { ", name);
                emit_persistent_client_key(s, to);
                fputs(" } ", to);
        }
        fprintf(to, "counter name \"%s\" meta l4proto %s ", name, lb_protocol_name(s->key.protocol));
        /* DNAT to a loopback address would be rejected for packets from other hosts. */
        if (ip_is_loopback(&r->ip))
                fprintf(to, "redirect to :%u\n", effective_port(s, r));
        else
                fprintf(to, six ? "dnat ip6 to [%s]:%u\n" : "dnat ip to %s:%u\n", ip_format(&r->ip, ip),
                        effective_port(s, r));
}

/* Deletes a server's objects. The service's chain and map must no longer refer to them. */
static void emit_delete_server(const struct nft_ruleset_options *style, const struct virtual_service *s,
                               const struct real_server *r, FILE *to)
{
        char name[NFT_OBJECT_NAME_SIZE];

        server_name(s, r, name);
        fprintf(to, "delete chain inet %s %s\n", style->table, name);
        if (s->persistence_s)
                fprintf(to, "delete set inet %s %s\n", style->table, name);
        fprintf(to, "delete counter inet %s %s\n", style->table, name);
}

/* Writes a "forget NAME" line for each real server of `actual` that is missing from `wanted`. The line makes
 * haven-nft delete the server's conntrack entries. Changing the rules alone would leave existing connections
 * intact. The connections of a loopback server have one of this node's addresses, which a remaining server can
 * have too. "keep NAME" lines protect those servers. */
static void emit_connection_flushes(const struct lb_table *wanted, const struct virtual_service *actual,
                                    FILE *to)
{
        const struct virtual_service *s = lb_table_find_service(wanted, &actual->key);
        char name[NFT_OBJECT_NAME_SIZE];
        bool has_lost_loopback = false;

        for (size_t i = 0; i < actual->count; i++) {
                const struct real_server *r = &actual->server[i];

                if (s && lb_service_find_server(s, &r->ip, r->port))
                        continue;
                fprintf(to, "forget %s\n", server_name(actual, r, name));
                has_lost_loopback |= ip_is_loopback(&r->ip);
        }
        for (size_t i = 0; s && has_lost_loopback && i < s->count; i++)
                fprintf(to, "keep %s\n", server_name(s, &s->server[i], name));
}

/* --- server selection --- */

static size_t assign_servers_to_slots(const struct virtual_service *s, uint16_t slot[static SLOTS_MAX])
{
        uint32_t *weight = calloc(s->count + 1, sizeof(*weight)), *seed = calloc(s->count + 1, sizeof(*seed));
        char text[SERVER_TEXT_SIZE];
        size_t count = 0;

        for (size_t i = 0; weight && seed && i < s->count; i++) {
                const struct real_server *r = &s->server[i];
                weight[i] = strcmp(s->scheduler, "rr") == 0 ? r->weight != 0 : r->weight;
                seed[i] = text_hash(lb_endpoint_format(&r->ip, effective_port(s, r), text));
        }
        if (weight && seed)
                count = uses_hash_scheduler(s) ? nft_slots_fill_by_hash(weight, seed, s->count, slot)
                                               : nft_slots_fill_round_robin(weight, s->count, slot);
        free(weight);
        free(seed);
        return count;
}

/* Writes the nftables expression that picks a slot in the service's map of real servers. The expression is a
 * hash of the client's address, or a round-robin counter. */
static void emit_slot_expression(const struct virtual_service *s, size_t count, FILE *to)
{
        if (uses_hash_scheduler(s))
                fprintf(to, "jhash %s saddr%s mod %zu seed " HASH_SEED, family_keyword(s->key.family),
                        s->flags & SERVICE_SCHED_FLAG_2 ? " . th sport" : "", count);
        else
                fprintf(to, "numgen inc mod %zu", count);
}

/* Declares the map from slot numbers to servers. The map has the same name as the service's chain. An
 * anonymous map would be slow, because the kernel scans the whole transaction for each one. The keys are
 * single slot numbers: ranges would shorten the commands, but each range needs two map elements. */
static void emit_slot_map(const struct nft_ruleset_options *style, const struct virtual_service *s, FILE *to)
{
        char name[NFT_OBJECT_NAME_SIZE];

        fprintf(to, "add map inet %s %s { typeof numgen inc mod 2 : verdict; }\n", style->table,
                nft_service_name(&s->key, name));
}

static void emit_slot_elements(const struct nft_ruleset_options *style, const struct virtual_service *s,
                               const uint16_t *slot, size_t count, FILE *to)
{
        char name[NFT_OBJECT_NAME_SIZE];
        size_t named = SIZE_MAX;

        fprintf(to, "add element inet %s %s { ", style->table, nft_service_name(&s->key, name));
        for (size_t i = 0; i < count; i++) {
                if (slot[i] != named)
                        server_name(s, &s->server[slot[i]], name);
                named = slot[i];
                fprintf(to, "%s%zu : goto %s", i ? ", " : "", i, name);
        }
        fputs(" }\n", to);
}

/* Writes the rules that select a server. The servers' chains must already exist, because the rules refer to
 * them. */
static void emit_server_selection_rules(const struct nft_ruleset_options *style,
                                        const struct virtual_service *s, FILE *to)
{
        char name[NFT_OBJECT_NAME_SIZE], server[NFT_OBJECT_NAME_SIZE];
        uint16_t slot[SLOTS_MAX];
        size_t count = assign_servers_to_slots(s, slot);

        nft_service_name(&s->key, name);
        for (size_t i = 0; s->persistence_s && i < s->count; i++) {
                if (s->server[i].weight == 0)
                        continue;
                fprintf(to, "add rule inet %s %s ", style->table, name);
                emit_persistent_client_key(s, to);
                server_name(s, &s->server[i], server);
                fprintf(to, " @%s goto %s\n", server, server);
        }
        if (count == 0)
                return; /* With no server available, the packet stays local and is rejected. */
        emit_slot_elements(style, s, slot, count, to);
        fprintf(to, "add rule inet %s %s ", style->table, name);
        emit_slot_expression(s, count, to);
        fprintf(to, " vmap @%s\n", name);
}

/* --- services --- */

/* A builder that combines many elements of one set into a single "add element" command. Separate commands
 * would be slow, because each command has to search all sets of the table to find its own. */
struct set_element_writer {
        FILE *to;
        const struct nft_ruleset_options *style;
        const char *set; /* set name without the IP version, such as "services" */
        char version;    /* '4' or '6' */
        bool has_elements;
};

static FILE *begin_set_element(struct set_element_writer *e)
{
        if (e->has_elements)
                fputs(", ", e->to);
        else
                fprintf(e->to, "add element inet %s %s%c { ", e->style->table, e->set, e->version);
        e->has_elements = true;
        return e->to;
}

static void finish_set_elements(struct set_element_writer *e)
{
        if (e->has_elements)
                fputs(" }\n", e->to);
        e->has_elements = false;
}

static void emit_service_key(const struct virtual_service *s, FILE *to)
{
        char ip[IP_TEXT_SIZE];

        fprintf(to, "%s . %s . %u", ip_format(&s->key.ip, ip), lb_protocol_name(s->key.protocol),
                s->key.port);
}

/* Adds the map elements that direct packets to the services' chains, with one command per address family. The
 * chains must already exist. */
static void emit_dispatch_entries(const struct nft_ruleset_options *style,
                                  const struct virtual_service *service, size_t count, FILE *to)
{
        char name[NFT_OBJECT_NAME_SIZE];

        for (const char *version = "46"; *version; version++) {
                struct set_element_writer services = {to, style, "services", *version, false};
                for (size_t i = 0; i < count; i++)
                        if (ip_version_digit(&service[i]) == *version) {
                                emit_service_key(&service[i], begin_set_element(&services));
                                fprintf(to, " : goto %s", nft_service_name(&service[i].key, name));
                        }
                finish_set_elements(&services);
        }
}

static void emit_add_service(const struct nft_ruleset_options *style, const struct virtual_service *s,
                             FILE *to)
{
        char name[NFT_OBJECT_NAME_SIZE];

        nft_service_name(&s->key, name);
        for (size_t i = 0; i < s->count; i++)
                emit_add_server(style, s, &s->server[i], to);
        fprintf(to, "add chain inet %s %s\n", style->table, name);
        emit_slot_map(style, s, to);
        emit_server_selection_rules(style, s, to);
}

static void emit_delete_service(const struct nft_ruleset_options *style, const struct virtual_service *s,
                                FILE *to)
{
        char name[NFT_OBJECT_NAME_SIZE];

        nft_service_name(&s->key, name);
        fprintf(to, "delete element inet %s services%c { ", style->table, ip_version_digit(s));
        emit_service_key(s, to);
        fputs(" }\n", to);
        fprintf(to, "flush chain inet %s %s\n", style->table, name);
        fprintf(to, "delete map inet %s %s\n", style->table, name);
        for (size_t i = 0; i < s->count; i++)
                emit_delete_server(style, s, &s->server[i], to);
        fprintf(to, "delete chain inet %s %s\n", style->table, name);
}

static void emit_update_service(const struct nft_ruleset_options *style, const struct virtual_service *wanted,
                                const struct virtual_service *actual, FILE *to)
{
        char name[NFT_OBJECT_NAME_SIZE];

        nft_service_name(&wanted->key, name);
        fprintf(to, "flush chain inet %s %s\n", style->table, name);
        fprintf(to, "flush map inet %s %s\n", style->table, name);
        for (size_t i = 0; i < wanted->count; i++) {
                const struct real_server *r = &wanted->server[i];
                if (!lb_service_find_server(actual, &r->ip, r->port))
                        emit_add_server(style, wanted, r, to);
        }
        emit_server_selection_rules(style, wanted, to);
        for (size_t i = 0; i < actual->count; i++) {
                const struct real_server *r = &actual->server[i];
                if (!lb_service_find_server(wanted, &r->ip, r->port))
                        emit_delete_server(style, actual, r, to);
        }
}

/* --- the table --- */

struct service_server_pair {
        const struct virtual_service *service;
        const struct real_server *server;
};

static int compare_by_endpoint(const void *one, const void *two)
{
        const struct service_server_pair *a = one, *b = two;
        int by = memcmp(a->server->ip.bytes, b->server->ip.bytes, ip_size(&a->server->ip));

        if (!by)
                by = (int)a->service->key.protocol - (int)b->service->key.protocol;
        return by ? by
                  : (int)effective_port(a->service, a->server) - (int)effective_port(b->service, b->server);
}

/* Returns an allocated array of all pairs of service and server in one address family, sorted so that entries
 * for the same server are adjacent. Loopback servers are omitted. Returns NULL if out of memory. */
static struct service_server_pair *list_sorted_servers(const struct lb_table *t, char version,
                                                       size_t *ret_count)
{
        size_t capacity = 0, n = 0;

        for (size_t i = 0; i < t->count; i++)
                capacity += t->service[i].count;
        struct service_server_pair *all = calloc(capacity + 1, sizeof(*all));
        for (size_t i = 0; all && i < t->count; i++) {
                const struct virtual_service *s = &t->service[i];
                for (size_t k = 0; ip_version_digit(s) == version && k < s->count; k++)
                        if (!ip_is_loopback(&s->server[k].ip))
                                all[n++] = (struct service_server_pair){s, &s->server[k]};
        }
        if (n)
                qsort(all, n, sizeof(*all), compare_by_endpoint);
        *ret_count = n;
        return all;
}

static void emit_endpoint(const struct service_server_pair *p, FILE *to)
{
        char ip[IP_TEXT_SIZE];

        fprintf(to, "%s . %s . %u", ip_format(&p->server->ip, ip), lb_protocol_name(p->service->key.protocol),
                effective_port(p->service, p->server));
}

/* Returns the number of consecutive entries for the same server, which is the number of services that use the
 * server. */
static size_t count_services_using_server(const struct service_server_pair *at,
                                          const struct service_server_pair *end)
{
        size_t same = 1;

        while (at + same < end && compare_by_endpoint(at, at + same) == 0)
                same++;
        return same;
}

static void emit_server_set_elements(const struct nft_ruleset_options *style, char version,
                                     const struct service_server_pair *all, size_t count, FILE *to)
{
        struct set_element_writer reals = {to, style, "reals", version, false},
                                  back = {to, style, "back", version, false},
                                  shared = {to, style, "shared", version, false};
        const struct service_server_pair *end = all + count;
        char ip[IP_TEXT_SIZE];

        for (const struct service_server_pair *p = all; p < end; p += count_services_using_server(p, end))
                emit_endpoint(p, begin_set_element(&reals));
        finish_set_elements(&reals);
        for (const struct service_server_pair *p = all; p < end; p += count_services_using_server(p, end))
                if (count_services_using_server(p, end) == 1) {
                        emit_endpoint(p, begin_set_element(&back));
                        fprintf(to, " : %s . %u", ip_format(&p->service->key.ip, ip), p->service->key.port);
                }
        finish_set_elements(&back);
        for (const struct service_server_pair *p = all; p < end; p += count_services_using_server(p, end))
                if (count_services_using_server(p, end) > 1)
                        emit_endpoint(p, begin_set_element(&shared));
        finish_set_elements(&shared);
}

/* Refills the sets that classify packets from real servers. `reals` contains all servers. `back` maps a
 * server that belongs to only one service to that service. `shared` contains the servers that belong to
 * several services. */
static void emit_real_server_sets(const struct nft_ruleset_options *style, const struct lb_table *t, FILE *to)
{
        static const char versions[] = {'4', '6'};
        static const char *const sets[] = {"set", "reals", "map", "back", "set", "shared"};

        for (size_t v = 0; v < ARRAY_SIZE(versions); v++) {
                const char version = versions[v];
                size_t count = 0;
                struct service_server_pair *all = list_sorted_servers(t, version, &count);
                for (size_t i = 0; i < ARRAY_SIZE(sets); i += 2)
                        fprintf(to, "flush %s inet %s %s%c\n", sets[i], style->table, sets[i + 1], version);
                emit_server_set_elements(style, version, all, count, to);
                free(all);
        }
}

static void emit_address_family_rules(const struct nft_ruleset_options *style, sa_family_t family, FILE *to)
{
        const char *t = style->table, *ip = family_keyword(family);
        int v = family == AF_INET6 ? 6 : 4;

        fprintf(to, "add map inet %s services%d { type ipv%d_addr . inet_proto . inet_service : verdict; }\n",
                t, v, v);
        fprintf(to, "add set inet %s reals%d { type ipv%d_addr . inet_proto . inet_service; }\n", t, v, v);
        fprintf(to, "add set inet %s shared%d { type ipv%d_addr . inet_proto . inet_service; }\n", t, v, v);
        fprintf(to,
                "add map inet %s back%d { type ipv%d_addr . inet_proto . inet_service : ipv%d_addr . "
                "inet_service; }\n",
                t, v, v, v);
        fprintf(to, "add rule inet %s prerouting %s daddr . meta l4proto . th dport vmap @services%d\n", t,
                ip, v);
        fprintf(to, "add rule inet %s output %s daddr . meta l4proto . th dport vmap @services%d\n", t, ip,
                v);
        /* These two rules let TCP connections survive a failover. The new director has no connection state,
         * and picks up each connection from its next packet.
         *
         * If that packet comes from the client, the normal rules apply. With the schedulers sh and mh, it
         * hashes to the same server as before. If the packet comes from a server, its source is translated to
         * the address of the service that uses this server (the map `back`). If several services use the
         * server (the set `shared`), the packet is dropped, and the director waits for one from the client.
         * Guessing the wrong service would make the client reset the connection. */
        fprintf(to,
                "add rule inet %s forward ct state new tcp flags & (syn|ack) != syn "
                "%s saddr . meta l4proto . th sport @shared%d drop\n",
                t, ip, v);
        fprintf(to,
                "add rule inet %s postrouting ct direction original tcp flags & (syn|ack) != syn "
                "snat %s to %s saddr . meta l4proto . th sport map @back%d\n",
                t, ip, ip, v);
        if (style->masquerade)
                fprintf(to,
                        "add rule inet %s postrouting ct status dnat %s daddr . meta l4proto . th dport "
                        "@reals%d masquerade\n",
                        t, ip, v);
}

void nft_emit_delete_table(const struct nft_ruleset_options *style, FILE *to)
{
        /* Add the table first, so that deleting it cannot fail. */
        fprintf(to, "add table inet %s\ndelete table inet %s\n", style->table, style->table);
}

void nft_emit_replace_table(const struct nft_ruleset_options *style, const struct lb_table *wanted, FILE *to)
{
        const char *t = style->table;

        nft_emit_delete_table(style, to);
        fprintf(to, "add table inet %s\n", t);
        fprintf(to, "add chain inet %s prerouting { type nat hook prerouting priority dstnat; }\n", t);
        fprintf(to, "add chain inet %s output { type nat hook output priority -100; }\n", t);
        fprintf(to, "add chain inet %s forward { type filter hook forward priority filter; }\n", t);
        fprintf(to, "add chain inet %s postrouting { type nat hook postrouting priority srcnat; }\n", t);
        emit_address_family_rules(style, AF_INET, to);
        emit_address_family_rules(style, AF_INET6, to);
        for (size_t i = 0; i < wanted->count; i++)
                emit_add_service(style, &wanted->service[i], to);
        emit_dispatch_entries(style, wanted->service, wanted->count, to);
        emit_real_server_sets(style, wanted, to);
}

static bool has_same_servers(const struct virtual_service *a, const struct virtual_service *b,
                             bool *ret_members)
{
        bool same = a->count == b->count;

        *ret_members = same;
        for (size_t i = 0; i < a->count; i++) {
                const struct real_server *other =
                        lb_service_find_server(b, &a->server[i].ip, a->server[i].port);
                *ret_members &= other != nullptr;
                same = same && other && lb_server_settings_equal(&a->server[i], other);
        }
        return same;
}

bool nft_emit_changes(const struct nft_ruleset_options *style, const struct lb_table *wanted,
                      const struct lb_table *actual, FILE *to)
{
        bool any = false, moved = false, members;

        for (size_t i = 0; i < actual->count; i++) {
                if (lb_table_find_service(wanted, &actual->service[i].key))
                        continue;
                emit_delete_service(style, &actual->service[i], to);
                any = moved = true;
        }
        for (size_t i = 0; i < wanted->count; i++) {
                const struct virtual_service *w = &wanted->service[i],
                                             *a = lb_table_find_service(actual, &w->key);
                if (a && lb_service_settings_equal(w, a)) {
                        bool same = has_same_servers(w, a, &members);
                        if (!same)
                                emit_update_service(style, w, a, to);
                        any |= !same;
                        moved |= !members;
                        continue;
                }
                if (a)
                        emit_delete_service(style, a, to);
                emit_add_service(style, w, to);
                emit_dispatch_entries(style, w, 1, to);
                any = moved = true;
        }
        if (moved)
                emit_real_server_sets(style, wanted, to);
        for (size_t i = 0; moved && i < actual->count; i++)
                emit_connection_flushes(wanted, &actual->service[i], to);
        return any;
}
