/* Computes the changes that turn the kernel's table into the desired table, and formats table entries for
 * messages. Both tables are sorted, so they can be compared like a merge. See lb_table.h. */
#include "resource/director/lb_table.h"

#include "base/array.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void lb_change_list_free(struct lb_change_list *c)
{
        free(c->change);
        *c = (struct lb_change_list){0};
}

static int append_change(struct lb_change_list *to, enum lb_change_type kind,
                         const struct virtual_service *service, const struct real_server *server)
{
        if (!ARRAY_RESERVE(to->change, to->capacity, to->count + 1))
                return -ENOMEM;
        to->change[to->count++] = (struct lb_change){.type = kind, .service = service, .server = server};
        return 0;
}

/* Compares the servers of one service, and appends the resulting changes to `to`. If `going` is false,
 * appends only the additions and updates. If `going` is true, appends only the removals. */
static int diff_servers(struct lb_change_list *to, const struct virtual_service *wanted,
                        const struct virtual_service *actual, bool going)
{
        size_t w = 0, a = 0;
        int error = 0;

        while (!error && (w < wanted->count || a < actual->count)) {
                const struct real_server *new = w < wanted->count ? &wanted->server[w] : NULL;
                const struct real_server *old = a < actual->count ? &actual->server[a] : NULL;
                int by = !new ? 1 : !old ? -1 : lb_server_compare(new, old);
                w += by <= 0;
                a += by >= 0;
                if (by < 0 && !going)
                        error = append_change(to, CHANGE_SERVER_ADD, wanted, new);
                else if (by > 0 && going)
                        error = append_change(to, CHANGE_SERVER_REMOVE, actual, old);
                else if (by == 0 && !going && !lb_server_settings_equal(new, old))
                        error = append_change(to, CHANGE_SERVER_UPDATE, wanted, new);
        }
        return error;
}

int lb_service_diff(const struct virtual_service *wanted, const struct virtual_service *actual,
                    struct lb_change_list *to)
{
        int error = lb_service_settings_equal(wanted, actual)
                            ? 0
                            : append_change(to, CHANGE_SERVICE_UPDATE, wanted, NULL);

        if (!error)
                error = diff_servers(to, wanted, actual, false);
        return error ? error : diff_servers(to, wanted, actual, true);
}

static int append_new_service(struct lb_change_list *to, const struct virtual_service *wanted)
{
        int error = append_change(to, CHANGE_SERVICE_ADD, wanted, NULL);

        for (size_t i = 0; i < wanted->count && !error; i++)
                error = append_change(to, CHANGE_SERVER_ADD, wanted, &wanted->server[i]);
        return error;
}

int lb_table_diff(const struct lb_table *wanted, const struct lb_table *actual, const struct lb_table *mine,
                  bool sweep, struct lb_change_list *to)
{
        size_t w = 0, a = 0;
        int error = 0;

        while (!error && (w < wanted->count || a < actual->count)) {
                const struct virtual_service *new = w < wanted->count ? &wanted->service[w] : NULL;
                const struct virtual_service *old = a < actual->count ? &actual->service[a] : NULL;
                int by = !new ? 1 : !old ? -1 : lb_service_key_compare(&new->key, &old->key);
                w += by <= 0;
                a += by >= 0;
                if (by < 0)
                        error = append_new_service(to, new);
                else if (by == 0)
                        error = lb_service_diff(new, old, to);
                else if (sweep || (mine && lb_table_find_service(mine, &old->key)))
                        continue; /* Removals are appended last, in the loop below. */
                else
                        to->foreign++;
        }
        for (a = 0; a < actual->count && !error; a++) {
                const struct lb_service_key *key = &actual->service[a].key;
                if (!lb_table_find_service(wanted, key) &&
                    (sweep || (mine && lb_table_find_service(mine, key))))
                        error = append_change(to, CHANGE_SERVICE_REMOVE, &actual->service[a], NULL);
        }
        return error;
}

const char *lb_forward_method_name(enum forward_method forward)
{
        static const char *const names[] = {"masq", "direct", "tunnel"};

        return names[forward];
}

const char *lb_protocol_name(uint8_t protocol)
{
        switch (protocol) {
        case IPPROTO_TCP: return "tcp";
        case IPPROTO_UDP: return "udp";
        case IPPROTO_SCTP: return "sctp";
        default: return "?";
        }
}

const char *lb_endpoint_format(const struct ip *ip, uint16_t port, char text[static SERVER_TEXT_SIZE])
{
        char address[IP_TEXT_SIZE];

        snprintf(text, SERVER_TEXT_SIZE, ip->family == AF_INET6 ? "[%s]:%u" : "%s:%u", ip_format(ip, address),
                 port);
        return text;
}

const char *lb_service_key_format(const struct lb_service_key *key, char text[static SERVICE_KEY_TEXT_SIZE])
{
        char endpoint[SERVER_TEXT_SIZE];

        if (key->mark)
                snprintf(text, SERVICE_KEY_TEXT_SIZE, "mark%s %u", key->family == AF_INET6 ? "6" : "",
                         key->mark);
        else
                snprintf(text, SERVICE_KEY_TEXT_SIZE, "%s %s", lb_protocol_name(key->protocol),
                         lb_endpoint_format(&key->ip, key->port, endpoint));
        return text;
}

const char *lb_change_format(const struct lb_change *c, char text[static CHANGE_TEXT_SIZE])
{
        char key[SERVICE_KEY_TEXT_SIZE], server[SERVER_TEXT_SIZE] = "", how[80] = "";
        static const char *const verb[] = {
                [CHANGE_SERVICE_ADD] = "added",      [CHANGE_SERVICE_UPDATE] = "changed",
                [CHANGE_SERVER_ADD] = "adding",      [CHANGE_SERVER_UPDATE] = "setting",
                [CHANGE_SERVER_REMOVE] = "removing", [CHANGE_SERVICE_REMOVE] = "removed",
        };

        lb_service_key_format(&c->service->key, key);
        if (c->server)
                lb_endpoint_format(&c->server->ip, c->server->port, server);
        if (c->server && (c->type == CHANGE_SERVER_ADD || c->type == CHANGE_SERVER_UPDATE))
                snprintf(how, sizeof(how), " %s weight %u", lb_forward_method_name(c->server->forward),
                         c->server->weight);
        else if (c->type == CHANGE_SERVICE_ADD || c->type == CHANGE_SERVICE_UPDATE)
                snprintf(how, sizeof(how), ", scheduler %s", c->service->scheduler);
        snprintf(text, CHANGE_TEXT_SIZE, "%s: %s%s%s%s", key, verb[c->type], server[0] ? " " : "", server,
                 how);
        return text;
}
