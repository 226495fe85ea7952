/* haven-inspect describes this node, and compares it with the descriptions of the other nodes. haven-core
 * runs it periodically (daemon/core/problems/inspection.c). docs/internals/protocol.md has the format of a
 * description.
 *
 * The request, on standard input, is a JSON object:
 *   self      the name of this node
 *   secret    the key for digests of files
 *   boot      what havend needs at its next start; see boot.c
 *   provided  the directories that resources mount or mirror
 *   offline   {NODE: address} of the nodes that send no heartbeats
 *   peers     {NODE: {address, description, has_scripts}} of the online nodes that share a group with this one
 *   groups    [{name, owner, is_standby, nodes, apart, ipv6, programs}]; `owner` is "" unless the group runs
 * A program is {object, unit} for a service and {object, cgroup, argv, environment, user} for a process. It
 * also has `test`, `optional`, and `after_mount` and `after_program` for what starts before it.
 *
 * The reply, on descriptor 3, is {description, findings, answering, cpu_us}. */
#pragma once

#include "base/json.h"
#include "base/net/ip.h"

#include <libmnl/libmnl.h>

struct inspection {
        const json_t *request;
        const char *self;
        json_t *peers;       /* As in the request, with each description parsed. */
        json_t *description; /* Of this node. */
        json_t *findings;    /* [{code, group, object, cause, optional}] */
};

/* A service or process of a group. */
struct program {
        const json_t *group, *settings;
        const char *object;  /* such as "service nginx" */
        json_t *unit;        /* The unit's properties, or NULL. */
        json_t *argv;        /* The command, with variables expanded. */
        json_t *environment; /* {NAME: VALUE} */
        char cgroup[1024];   /* The directory of its cgroup, or "". */
};

/* main.c */
/* Adds a finding. `p` is NULL unless the finding concerns one program, and `object` is NULL for that program
 * itself. */
void inspect_report(struct inspection *in, const char *code, const struct program *p, const char *object,
                    const char *format, ...) __attribute__((format(printf, 5, 6)));
/* Returns whether a resource mounts or mirrors the path. */
bool inspect_is_provided(const struct inspection *in, const char *path);
bool inspect_list_contains(const json_t *list, const char *text);
/* Returns the description of the group by its owner, which may be this node, or NULL. */
const json_t *inspect_owner_view(const struct inspection *in, const json_t *group);
/* Returns the member `key` of this node's description of the group, which it creates as an empty object. */
json_t *inspect_group_member(struct inspection *in, const json_t *group, const char *key);
/* Sends a netlink dump request, and passes each reply to `on_reply`. Returns false on failure. */
bool inspect_netlink_dump(int bus, uint16_t type, const void *request, size_t size, mnl_cb_t on_reply,
                          void *user);
/* Returns the attribute of a netlink message whose header has `header_size` bytes, or NULL. */
const struct nlattr *inspect_netlink_attribute(const struct nlmsghdr *m, size_t header_size, uint16_t type);

/* unit.c */
/* Fills in the rest of a program that has `group` and `settings`. */
void program_load(struct program *p);
void program_free(struct program *p);
/* Reports what would keep systemd from starting the program's unit. */
void inspect_unit(struct inspection *in, const struct program *p);
/* Returns the UnitFileState of a unit, or "" if it is unknown. */
const char *unit_file_state(const char *name);

/* config_test.c */
void inspect_test_configuration(struct inspection *in, const struct program *p);
/* Returns the NULL-terminated usual locations of the configuration of a well-known program, or NULL. */
const char *const *program_config_paths(const struct program *p);

/* Each of these functions adds to the description, and reports what this node lacks. */
void inspect_files(struct inspection *in, const struct program *p);
void inspect_ports(struct inspection *in, const struct program *programs, size_t count);
void inspect_network(struct inspection *in);
void inspect_mounts(struct inspection *in);
void inspect_firewalls(struct inspection *in); /* Requires inspect_ports(). */
void inspect_boot(struct inspection *in);

/* probe.c. Returns {NODE: true} for the offline nodes that answer a ping. */
json_t *inspect_ping_offline_nodes(const struct inspection *in);
