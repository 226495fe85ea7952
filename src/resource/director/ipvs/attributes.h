/* Converts services, servers and sync daemons to and from the attributes of IPVS netlink messages. Used only
 * by ipvs.c. */
#pragma once

#include "resource/director/ipvs/ipvs.h"

void service_put_key(struct nlmsghdr *request, const struct virtual_key *key);
void service_put(struct nlmsghdr *request, const struct virtual_service *s);
void server_put_key(struct nlmsghdr *request, const struct real_server *r);
void server_put(struct nlmsghdr *request, const struct real_server *r);
/* Appends the attributes of a sync daemon. If `d` is NULL, appends only the role. */
void sync_put(struct nlmsghdr *request, enum sync_role role, const struct sync_daemon *d);

/* Parses a virtual service. Returns false if the message contains no IPv4 or IPv6 service. */
bool service_get(const struct nlmsghdr *message, struct virtual_service *ret_service);
/* Parses a real server. `family` is the address family to assume if the message has none, as with old
 * kernels. Returns false if the message contains no IPv4 or IPv6 server. */
bool server_get(const struct nlmsghdr *message, sa_family_t family, struct real_server *ret_server);
/* Parses a sync daemon into the element of `daemon` that corresponds to its role. */
void sync_get(const struct nlmsghdr *message, struct sync_daemon daemon[static 2]);
