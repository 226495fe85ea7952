/* When a virtual IP is removed, the kernel keeps its policy rules, its blackhole routes and the routes in its
 * own table, which would go on diverting or discarding packets. This file finds them without the configuration,
 * so that the supervisor can remove them:
 *
 * - A route belongs to its preferred source. The kernel clears that of an IPv6 route with the address.
 * - A source rule (PROTOCOL_HAVEN) belongs to the address that it matches.
 * - Any other rule (PROTOCOL_HAVEN_SELECTOR) belongs to the source rule with the same table.
 * - The host routes of outgoing.c belong to its other routes.
 *
 * If an entry is removed just as its address arrives, haven-core adds it again with the next lifetime update. */
#include "net/address/orphans.h"

#include "base/array.h"
#include "base/log.h"
#include "net/address/netlink/interfaces.h"
#include "net/address/netlink/netlink.h"

#include <errno.h>
#include <linux/fib_rules.h>
#include <linux/rtnetlink.h>
#include <stdlib.h>

/* One of haven's routes or rules. */
struct entry {
        uint8_t protocol;
        struct ip owner;
        uint32_t table;    /* Only for a rule. */
        bool is_exemption; /* A host route of outgoing.c. */
        alignas(struct nlmsghdr) char message[NETLINK_REQUEST_SIZE];
};

struct entries {
        struct entry *item;
        size_t count;
        uint8_t protocol;
};

/* struct rtmsg and struct fib_rule_hdr have the same size, and both begin with the family. */
static void parse_entry(const struct nlmsghdr *message, struct entry *e)
{
        const struct rtmsg *head = mnl_nlmsg_get_payload(message);
        bool is_rule = message->nlmsg_type == RTM_NEWRULE;
        const struct nlattr *a;

        e->protocol = is_rule ? 0 : head->rtm_protocol;
        e->is_exemption = e->protocol == PROTOCOL_HAVEN_OUTGOING &&
                          head->rtm_dst_len == (head->rtm_family == AF_INET ? 32 : 128);
        mnl_attr_for_each (a, message, sizeof(*head)) {
                uint16_t type = mnl_attr_get_type(a), size = mnl_attr_get_payload_len(a);
                if (type == (is_rule ? FRA_SRC : RTA_PREFSRC) && size <= sizeof(e->owner.bytes)) {
                        e->owner.family = head->rtm_family;
                        memcpy(e->owner.bytes, mnl_attr_get_payload(a), size);
                } else if (is_rule && type == FRA_TABLE) {
                        e->table = mnl_attr_get_u32(a);
                } else if (is_rule && type == FRA_PROTOCOL) {
                        e->protocol = mnl_attr_get_u8(a);
                }
        }
}

static int collect_entry(const struct nlmsghdr *message, void *user)
{
        struct entries *list = user;
        struct entry e = {0};

        parse_entry(message, &e);
        bool is_selector = message->nlmsg_type == RTM_NEWRULE && e.protocol == PROTOCOL_HAVEN_SELECTOR;
        if ((e.protocol != list->protocol && !is_selector) || message->nlmsg_len > sizeof(e.message))
                return MNL_CB_OK;
        struct entry *item = ARRAY_APPEND(list->item, list->count);
        if (!item)
                return MNL_CB_ERROR;
        memcpy(e.message, message, message->nlmsg_len);
        *item = e;
        return MNL_CB_OK;
}

static int list_entries(struct netlink *n, uint16_t type, sa_family_t family, struct entries *list)
{
        char buffer[NETLINK_REQUEST_SIZE];
        struct nlmsghdr *request = netlink_begin_request(n, buffer, type, NLM_F_DUMP);
        struct rtmsg *head = mnl_nlmsg_put_extra_header(request, sizeof(*head));

        head->rtm_family = (uint8_t)family;
        if (type == RTM_GETROUTE)
                head->rtm_protocol = list->protocol; /* A router can have a million other routes. */
        int error = netlink_transact(n, request, collect_entry, list);
        return error == -EINTR || error == -EAFNOSUPPORT || error == -EOPNOTSUPP ? 0 : error;
}

static bool names_its_owner(const struct entry *e)
{
        return e->protocol != PROTOCOL_HAVEN_SELECTOR && !e->is_exemption;
}

static bool has_owner(const struct entry *e, const struct interfaces *all)
{
        return names_its_owner(e) && e->owner.family &&
               address_table_find(&all->addresses, &e->owner, nullptr);
}

static bool is_orphan(const struct entry *e, const struct entries *list, const struct interfaces *all)
{
        if (names_its_owner(e))
                return !has_owner(e, all);
        for (size_t i = 0; i < list->count; i++)
                if (list->item[i].table == e->table && has_owner(&list->item[i], all))
                        return false;
        return true;
}

/* Sends the kernel's own description of the entry back as a request for removal. */
static int remove_entry(struct netlink *n, struct entry *e)
{
        struct nlmsghdr *request = (struct nlmsghdr *)e->message;

        request->nlmsg_type = request->nlmsg_type == RTM_NEWRULE ? RTM_DELRULE : RTM_DELROUTE;
        request->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK;
        request->nlmsg_seq = ++n->sequence;
        int error = netlink_transact(n, request, nullptr, nullptr);
        return error == -ENOENT || error == -ESRCH ? 0 : error;
}

static int remove_orphans(struct netlink *n, const struct interfaces *all, uint16_t type, sa_family_t family,
                          uint8_t protocol)
{
        struct entries list = {.protocol = protocol};
        int error = list_entries(n, type, family, &list);

        for (size_t i = 0; i < list.count; i++) {
                int r = is_orphan(&list.item[i], &list, all) ? remove_entry(n, &list.item[i]) : 0;
                error = error ? error : r;
        }
        free(list.item);
        return error;
}

static int remove_all_orphans(struct netlink *n, struct interfaces *all)
{
        int error = netlink_dump(n, RTM_GETADDR, interfaces_on_message, all);

        if (error && error != -EAGAIN)
                return error;
        error = 0;
        /* The rules go first, so that none selects a table that has lost its routes. */
        for (int i = 0; i < 6; i++) {
                int r = remove_orphans(n, all, i < 2 ? RTM_GETRULE : RTM_GETROUTE, i % 2 ? AF_INET6 : AF_INET,
                                       i < 4 ? PROTOCOL_HAVEN : PROTOCOL_HAVEN_OUTGOING);
                error = error ? error : r;
        }
        return error;
}

void vip_remove_orphaned_routes(void)
{
        struct interfaces all = {0};
        struct netlink n;
        int error = netlink_open(&n);

        if (!error)
                error = remove_all_orphans(&n, &all);
        if (error)
                log_warning("cannot remove the routes and rules of former virtual IPs: %s; look for "
                            "'proto 94' to 'proto 96' in 'ip rule' and 'ip route show table all'",
                            strerror(-error));
        interfaces_free(&all);
        netlink_close(&n);
}
