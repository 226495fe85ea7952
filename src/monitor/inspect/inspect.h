/* haven-inspect describes this node, and compares it with the descriptions of the other nodes. haven-core
 * runs it periodically (daemon/core/problems/inspection.c). docs/internals/protocol.md has the format of a
 * description.
 *
 * The request, on standard input, is a JSON object:
 *   self      the name of this node
 *   secret    the key for digests of files
 *   boot      what havend needs at its next start; see boot.c
 *   provided  the directories that resources mount or mirror
 *   addresses {IP: true} of all nodes
 *   virtual   the virtual IPs of all groups
 *   offline   {NODE: address} of the nodes that send no heartbeats
 *   peers     {NODE: {address, links, description, has_scripts}} of the online nodes that share a group with
 *             this one; `links` has the addresses at which a node must admit `admin_port`
 *   groups    [{name, owner, is_standby, is_router, nodes, apart, ipv6, has_scripts, programs, same, networks,
 *             ports, servers}]; `owner` is "" unless the group runs; for the last three, see
 *             daemon/core/problems/clients.h
 *   same      likewise, the groups that have the setting `same`, including those that run everywhere
 *   runs_cron whether cron is a service of a group
 *   replicated {PATH: group, or ""} of the paths that survive a failover; see request.c
 *   volumes   by group: the name of its volume, or whether it could have one
 *   may_mount whether a resource might mount a file system at another path
 *   answers, memory  those members of the previous reply
 * A program is {object, unit} for a service, {object, cgroup, argv, environment, user} for a process, and
 * {object, data} for a database. It also has `test`, `optional`, and `after_mount` and `after_program` for what
 * starts before it, and `stop`, {began_us, ended_us} of its last stop on this node.
 * A group's `agents` are its scripts and OCF agents, each as {object, cgroup}. Only their state is examined.
 * {object, files} stands for the unknown programs that read the paths of `same`.
 *
 * The reply, on descriptor 3, is {description, findings, answering, answers, traffic, peers, memory, cpu_us}. `peers` has
 * the members `clients` and `admitted` of each other node's description.
 *
 * A request with the member `names`, a list of paths, only compares the names of their files, which is quick
 * (daemon/core/problems/missing_files.h). It also has `self`, `asked` for the reply, and the latest `reports` by
 * node. The reply is this node's new report.
 *
 * `haven-inspect --inventory UNIT...` prints the inventory of these units (inventory/inventory.h). With `-` for the
 * units, it reads a request that needs only `groups`, with `name` and `programs`, and the members of request.h. */
#pragma once

#include "base/json.h"
#include "base/net/ip.h"
#include "monitor/inspect/file_tree.h"
#include "net/address/mac.h"
#include "net/probe/probe.h"

#include <libmnl/libmnl.h>
#include <sys/stat.h>

#define DIGEST_TEXT_SIZE 17

struct inspection {
        const json_t *request;
        const char *self;
        json_t *peers;       /* As in the request, with each description parsed. */
        json_t *description; /* Of this node. */
        json_t *findings;    /* [{code, group, object, cause, optional, ranks_last}] */
        json_t *answers;     /* When each port of another node last answered. */
        json_t *traffic;     /* What clients send to each virtual IP that is lost; see probe.h. */
        json_t *memory;      /* The inventory's notes for the next run. */
        json_t *replicated;  /* As in the request, with symbolic links resolved. */
        json_t *foreign;     /* {PATH: true} of the mount points that the inventory does not enter */
        json_t *hosts;       /* The result of inspect_read_hosts(). */
        bool is_single_run;
};

/* A service or process of a group. */
struct program {
        const json_t *group, *settings;
        const char *object;       /* such as "service nginx" */
        json_t *unit;             /* The unit's properties, or NULL. */
        json_t *argv;             /* The command, with variables expanded. */
        json_t *environment;      /* {NAME: VALUE} */
        json_t *paths, *backends; /* {WORD: true} of what its configuration names, from inspect_files() */
        bool is_state_only; /* It is an agent or a unit outside the group, and is not compared between nodes. */
        char cgroup[1024]; /* The directory of its cgroup, or "". */

        /* The inventory */
        json_t *memory;     /* The program's part of the inspection's memory. */
        json_t *accounts;   /* {NAME: {uid, gid, groups}} */
        json_t *open_files; /* {PATH: false for standard output and error, else true} if open for writing */
        json_t *sockets;    /* {"socket:[INODE]": true} */
        json_t *packages,
                *package_paths; /* {NAME: true} of its own packages, and {PATH: true} of their paths */
        json_t *embedded_paths; /* The result of inventory_list_embedded_paths(). */
        json_t *files;          /* {PATH: digest} of its configuration */
        json_t *hosts;          /* {NAME: true} of the names in /etc/hosts that the configuration has */
        json_t *directories;    /* {PATH: {content, evidence}} */
        json_t *units;          /* {UNIT: endpoint} */
        int64_t started_us;     /* When its oldest process started, in UTC; 0 if it has none. */
        bool has_written;       /* One of its processes has written to a disk. Not determined for a unit. */
};

static inline const char *string_at(const json_t *array, size_t i)
{
        return json_is_string(json_array_get(array, i)) ? json_string_value(json_array_get(array, i)) : "";
}

static inline int64_t inspect_time_us(struct timespec time)
{
        return (int64_t)time.tv_sec * 1000000 + time.tv_nsec / 1000;
}

/* main.c */
/* Returns the member `key`, which it creates as an empty object. */
json_t *inspect_ensure_object(json_t *parent, const char *key);
/* Adds a finding. `p` is NULL unless the finding concerns one program, and `object` is NULL for that program
 * itself. Returns the finding, or NULL if there are too many. */
json_t *inspect_report(struct inspection *in, const char *code, const struct program *p, const char *object,
                       const char *format, ...) __attribute__((format(printf, 5, 6)));
/* Reports that the inspection of `subject` could not be done. */
void inspect_report_skipped(struct inspection *in, const char *subject, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Returns whether a resource mounts or mirrors the path. */
bool inspect_is_provided(const struct inspection *in, const char *path);
/* Like stat(2), but returns false if the path does not exist or a resource provides it. */
bool inspect_stat(const struct inspection *in, const char *path, struct stat *ret_st);
bool inspect_list_contains(const json_t *list, const char *text);
/* Returns the description of the group by its owner, which may be this node, or NULL. */
const json_t *inspect_owner_view(const struct inspection *in, const json_t *group);
/* Returns the member `key` of this node's description of the group, which it creates as an empty object. */
json_t *inspect_group_member(struct inspection *in, const json_t *group, const char *key);
/* Returns the part `key` of the owner's description of the program, or NULL. */
json_t *inspect_program_view(const struct inspection *in, const struct program *p, const char *key);
/* Returns whether the address is in a network that is written with a prefix length. */
bool inspect_is_in_network(const char *address, const char *network);
bool inspect_is_node_address(const struct inspection *in, const char *text);
/* Returns a digest that is keyed, so that it does not help to guess a password. */
const char *inspect_digest(const struct inspection *in, const void *bytes, size_t n,
                           char text[static DIGEST_TEXT_SIZE]);
/* Returns whether the digests in a part of a description are comparable, judging by its member `key`. They are
 * not while the cluster key is replaced. */
bool inspect_has_same_secret(const struct inspection *in, const json_t *part);

/* kernel.c */
/* Sends a netlink dump request, and passes each reply to `on_reply`. Returns false on failure. */
bool inspect_netlink_dump(int bus, uint16_t type, const void *request, size_t size, mnl_cb_t on_reply,
                          void *user);
/* Returns the attribute of a netlink message whose header has `header_size` bytes, or NULL. */
const struct nlattr *inspect_netlink_attribute(const struct nlmsghdr *m, size_t header_size, uint16_t type);
/* Returns {IP: MAC address, or ""} from the neighbor table. */
json_t *inspect_read_neighbors(void);

/* unit.c */
/* Fills in the rest of a program that has `group` and `settings`. */
void program_load(struct program *p);
void program_free(struct program *p);
/* Returns whether something that runs before the program might create the path or, if that is "", start servers. */
bool program_is_prepared(const struct program *p, const char *path);
/* Reports what would keep systemd from starting the program's unit. */
void inspect_unit(struct inspection *in, const struct program *p);
/* Returns a state of a unit, such as its UnitFileState, or "" if it is unknown. The next call overwrites it. */
const char *unit_state(const char *unit, const char *name);
/* Returns `path` with the directory of a service's cgroup, or with "". */
const char *unit_cgroup(const char *name, char *path, size_t size);
/* Returns whether the unit does not run, and no socket or other unit would start it on demand. */
bool unit_is_unavailable(const char *name);
/* Returns the words of a service's first ExecStart=, or NULL. */
json_t *unit_command_line(const char *name);

/* containers.c. On a standby, reports the running containers of a unit that runs Compose. */
void inspect_stray_containers(struct inspection *in, const struct program *p);

/* config_test.c */
void inspect_test_configuration(struct inspection *in, const struct program *p);
/* Returns the NULL-terminated usual locations of the configuration of a well-known program, or NULL. */
const char *const *program_config_paths(const struct program *p);

/* Each of these functions adds to the description, and reports what this node lacks. */
void inspect_files(struct inspection *in, struct program *p);
void inspect_paths(struct inspection *in, const struct program *p); /* Requires inspect_files(). */
void inspect_modules(struct inspection *in, const struct program *p);
void inspect_packages(struct inspection *in, const struct program *p); /* Requires inspect_paths(). */
void inspect_plugins(struct inspection *in, const struct program *p);  /* Requires inspect_packages(). */
void inspect_access(struct inspection *in, const struct program *p);   /* Requires inspect_paths(). */
/* Adds {PATH: package} for what an administrator or another package has put into the package's plugin directories. */
void inspect_add_plugins(const struct inspection *in, const char *package, json_t *plugins);
void inspect_needed_units(struct inspection *in, const struct program *p, const struct program *programs,
                          size_t count);
void inspect_hosts(struct inspection *in, const struct program *p);
void inspect_ports(struct inspection *in, const struct program *programs, size_t count);
void inspect_backends(struct inspection *in, const struct program *p); /* Requires inspect_ports(). */
void inspect_open_ports(struct inspection *in);                        /* Requires inspect_ports(). */
void inspect_network(struct inspection *in);
void inspect_boot(struct inspection *in);
void inspect_same_paths(struct inspection *in);

/* same.c. Returns whether the group's setting `same` covers the path. */
bool inspect_is_same_path(const json_t *group, const char *path);
/* same.c. Returns the tree without backup files. `why` may be shown to all users. */
json_t *inspect_read_same_path(const char *root, bool names_only, char why[static FILE_TREE_ERROR_SIZE]);
/* files.c. Returns whether the file is named like a backup by an editor, a package or an administrator. */
bool inspect_is_backup(const char *path);
/* names.c. Returns the reply to a request with `names`. */
json_t *inspect_names(const json_t *request);
/* paths.c. Returns whether an administrator installs the files at this path, as opposed to a running program. */
bool inspect_is_installed(const char *path);
/* paths.c. Returns {mode, user, group, condition}. */
json_t *inspect_describe_path(const char *path, const struct stat *st);
/* paths.c. Returns whether /etc/fstab has the mount point, without `noauto`. */
bool inspect_is_mounted_at_boot(const char *path);
/* needs.c. Returns {NAME: true} of the other machines in /etc/hosts. */
json_t *inspect_read_hosts(const struct inspection *in);
/* ports.c. Assigns the listening sockets to the programs, as inspect_ports() also does. */
void inspect_find_listeners(struct inspection *in, const struct program *programs, size_t count);
/* ports.c. Returns the program's sockets as [{protocol, address, port, ipv4}]. */
json_t *inspect_list_listeners(const struct program *p);
/* ports.c. Returns whether a service or process of a group listens on the port. */
bool inspect_port_is_managed(uint16_t port);

/* probe.c */
/* Returns whether a server answers a SYN packet. */
bool inspect_is_listening(const struct ip *ip, uint16_t port);
/* Returns {NODE: MAC address, or ""} for the offline nodes that answer a ping. */
json_t *inspect_ping_offline_nodes(const struct inspection *in);
