/* Converts services, servers and sync daemons to and from the attributes of IPVS netlink messages. Used only
 * by ipvs.c. */
#pragma once

#include "resource/director/ipvs/ipvs.h"

void ipvs_put_service_key(struct nlmsghdr *request, const struct lb_service_key *key);
void ipvs_put_service(struct nlmsghdr *request, const struct virtual_service *s);
void ipvs_put_server_key(struct nlmsghdr *request, const struct real_server *r);
void ipvs_put_server(struct nlmsghdr *request, const struct real_server *r);
/* Appends the attributes of a sync daemon. If `d` is NULL, appends only the role. */
void ipvs_put_sync_daemon(struct nlmsghdr *request, enum sync_role role, const struct sync_daemon *d);

/* Parses a virtual service. Returns false if the message contains no IPv4 or IPv6 service. */
bool ipvs_parse_service(const struct nlmsghdr *message, struct virtual_service *ret_service);
/* Parses a real server. `family` is the address family to assume if the message has none, as with old
 * kernels. Returns false if the message contains no IPv4 or IPv6 server. */
bool ipvs_parse_server(const struct nlmsghdr *message, sa_family_t family, struct real_server *ret_server);
/* Parses a sync daemon into the element of `daemon` that corresponds to its role. */
void ipvs_parse_sync_daemon(const struct nlmsghdr *message, struct sync_daemon daemon[static 2]);
