/* Finds the NAT servers whose replies do not return through IPVS, from the counters of two reads of the table.
 *
 * Only TCP guarantees a reply, and a firewall mark can have any protocol. A server of such a service therefore counts only
 * if the list of connections has a TCP handshake with it, and the server has not replied in any other service. */
#include "base/child/worker.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/text.h"
#include "director/director_internal.h"
#include "director/ipvs/connection_list.h"

#include <stdlib.h>
#include <string.h>

/* The list is in random order, so its beginning is a sample. */
#define SAMPLE_SIZE 4096

struct server_set {
        size_t count;
        struct ip ip[16];
};

struct ipvs_replies {
        struct worker_thread *worker;
        struct server_set silent, found; /* belong to the worker while it is busy */
        struct server_set confirmed;     /* the silent servers that have TCP handshakes */
};

static bool set_contains(const struct server_set *set, const struct ip *ip)
{
        for (size_t i = 0; i < set->count; i++)
                if (ip_equal(&set->ip[i], ip))
                        return true;
        return false;
}

static void set_add(struct server_set *set, const struct ip *ip)
{
        if (set->count < ARRAY_SIZE(set->ip) && !set_contains(set, ip))
                set->ip[set->count++] = *ip;
}

static void find_handshakes(void *user)
{
        struct ipvs_replies *r = user;
        auto_fclose FILE *list = file_open_stream(IPVS_CONNECTION_LIST);
        struct ipvs_connection c;
        char line[512];

        r->found.count = 0;
        for (int i = 0; list && i < SAMPLE_SIZE && fgets(line, sizeof(line), list); i++)
                if (ipvs_parse_connection(line, &c) && strcmp(c.state, "SYN_RECV") == 0 &&
                    set_contains(&r->silent, &c.server))
                        set_add(&r->found, &c.server);
}

static void on_handshakes_found(void *user)
{
        struct ipvs_replies *r = user;

        r->confirmed = r->found;
}

static void begin_search(struct director *d, const struct server_set *silent)
{
        if (!d->ipvs.replies && !(d->ipvs.replies = calloc(1, sizeof(*d->ipvs.replies))))
                return;
        struct ipvs_replies *r = d->ipvs.replies;
        const struct worker_setup setup = {
                .loop = d->setup.loop, .work = find_handshakes, .on_done = on_handshakes_found, .user = r};
        if ((!r->worker && worker_new(&setup, &r->worker) < 0) || worker_is_busy(r->worker))
                return;
        r->silent = *silent;
        worker_request_run(r->worker);
}

static void count_unanswered_connections(struct virtual_service *s, const struct lb_table *last)
{
        const struct virtual_service *before = lb_table_find_service(last, &s->key);

        for (size_t i = 0; before && i < s->count; i++) {
                struct real_server *r = &s->server[i];
                const struct real_server *was = lb_service_find_server(before, &r->ip, r->port);
                r->has_replied = was && r->traffic.packets_out > was->traffic.packets_out;
                if (was && r->traffic.packets_out == was->traffic.packets_out &&
                    r->traffic.connections >= was->traffic.connections)
                        r->unanswered = was->unanswered + r->traffic.connections - was->traffic.connections;
        }
}

static bool has_replied_in_any_service(const struct lb_table *t, const struct ip *ip)
{
        for (const struct virtual_service *s = t->service; s < t->service + t->count; s++)
                for (size_t i = 0; i < s->count; i++)
                        if (s->server[i].has_replied && ip_equal(&s->server[i].ip, ip))
                                return true;
        return false;
}

void director_count_replies(struct director *d, struct lb_table *t)
{
        struct server_set silent = {0};

        for (size_t i = 0; i < t->count; i++)
                count_unanswered_connections(&t->service[i], &d->ipvs.last_read);
        for (const struct virtual_service *s = t->service; d->active && s < t->service + t->count; s++)
                for (size_t i = 0; s->key.mark && i < s->count && silent.count < ARRAY_SIZE(silent.ip); i++) {
                        const struct real_server *r = &s->server[i];
                        if (r->forward == FORWARD_MASQ && r->unanswered &&
                            !has_replied_in_any_service(t, &r->ip))
                                set_add(&silent, &r->ip);
                }
        if (silent.count)
                begin_search(d, &silent);
        else if (d->ipvs.replies)
                d->ipvs.replies->confirmed.count = 0;
}

bool director_has_unanswered_handshakes(const struct director *d, const struct ip *server)
{
        return d->ipvs.replies && set_contains(&d->ipvs.replies->confirmed, server);
}

void director_free_replies(struct ipvs_replies *r)
{
        if (r && r->worker)
                worker_abandon(r->worker, free);
        else
                free(r);
}
