/* Internal header of the haven-nfs program, which runs the NFS server of a group. */
#pragma once

#include "base/bytes.h"

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/types.h>

#define PAUSE 50000 /* Microseconds between probes of a daemon that is starting or stopping. */

/* NFSv3 clients ask rpcbind for these ports. They are the same on every node, so that a firewall can admit
 * them. */
enum { PORT_RPCBIND = 111, PORT_NLM = 4045, PORT_STATD = 4046, PORT_MOUNT = 20048 };
enum { RPC_RPCBIND = 100000, RPC_NFS = 100003, RPC_MOUNT = 100005, RPC_NLM = 100021, RPC_STATD = 100024 };

struct rpc_call {
        uint32_t id, program, version, procedure;
        bool as_root; /* Use AUTH_SYS credentials of root. */
};

/* The parameters of the server. */
struct server {
        /* The server's host name. It is the same on every node, so that clients reclaim their locks after a
         * failover. */
        const char *name;
        const char *exports;     /* Exported directories, one per line. */
        const char *clients;     /* Allowed clients, one per line. Empty to allow all. */
        const char *filesystems; /* The group's mount points, one per line. */
        const char *squash;      /* The value of ganesha's Squash option. */
        const char *address;     /* The listening address, or empty for all addresses. */
        const char *virtual_ips; /* The group's virtual IPs, one per line. */
        const char *state;       /* The state directory, which moves with the exports. */
        const char *record;      /* The resource's PID file for this boot. */
        const char *log;         /* Path of ganesha's log. */
        int port;
        int lease; /* NFS lease time in seconds. */
        bool read_only;
        bool nfsv3;
};

/* Writes ganesha's configuration file. Returns 0 or a negative errno, which is -EEXIST if two exports would
 * get the same ID. */
int settings_write(const struct server *s, FILE *to);
/* Returns the length of the grace period in seconds. This is the time after the server's start in which
 * clients may reclaim their locks. */
int settings_grace_period(const struct server *s);

/* Returns the local IP address that the health checks connect to, and also use as their source address. */
const char *probe_address(const struct server *s);
/* Returns true if an NFS server answers on the server's port within `ms` milliseconds. */
bool ask_null(const struct server *s, int ms);
/* Looks up a path as a client does when it mounts. Returns the NFS status, or -1 if there is no valid
 * reply. */
int ask_lookup(const struct server *s, const char *path, int ms);
/* Returns the TCP port of a program according to this node's rpcbind, 0 if it is not registered, or -1 if
 * rpcbind does not answer. */
int ask_port(uint32_t program, uint32_t version, int ms);
/* Returns true if the program answers on that port of the loopback interface. */
bool ask_program(uint32_t program, uint32_t version, int port, int ms);
void rpc_put_call(struct writer *w, const struct rpc_call *call);
void rpc_put_string(struct writer *w, const char *text, size_t length);
#define RPCBIND_GETPORT 3
/* Writes the arguments of the GETPORT procedure of rpcbind version 2. */
void rpc_put_mapping(struct writer *w, uint32_t program, uint32_t version, uint32_t protocol);
/* Reads the header of a reply, from after its ID up to its results. Returns false if the call was not
 * executed. */
bool rpc_get_reply(struct reader *r);

/* Returns the PID in the file `record` if that daemon is running, and 0 otherwise. */
pid_t process_find(const char *record);
void process_stop(const char *record);
/* The following four functions are for a newly forked child. On failure, they write to the child's log and
 * exit. process_detach() turns the child into a daemon whose output goes to `log_path`. */
void process_detach(const char *log_path);
/* Logs `what` together with errno and exits if `result` is -1. */
void must(int result, const char *what);
/* Moves the process into private namespaces, with the server's host name and an empty /run. */
void set_apart(const struct server *s);
/* Bind-mounts the descriptor `source` on `target`, and closes `source`. */
void bind_mount(int source, const char *target);

/* Returns false, with the reason in `why`, if this node cannot serve NFSv3 locks. Lock services that are
 * already running on the node normally count as a conflict. If `is_shared` is set they are accepted, because
 * they may belong to another haven group. */
bool locks_can_start(const struct server *s, bool is_shared, char *why, size_t size);
/* locks_start() starts rpc.statd, and must run before ganesha starts. locks_recover() starts the process that
 * asks the clients to reclaim their locks, and runs after ganesha has started. locks_check() verifies that
 * all NFSv3 services respond. Each of the three exits on failure. */
void locks_start(const struct server *s);
void locks_recover(const struct server *s, pid_t ganesha);
void locks_check(const struct server *s);
bool locks_are_running(const struct server *s);
/* Stops rpc.statd and the notifier. Call this before ganesha stops. */
void locks_stop(const struct server *s);

/* Asks the clients that are recorded in the directory to reclaim their locks, and then removes their records.
 * `state` is the number that the notifications carry, which must grow with each start of the server. Returns
 * when the work is done, or as soon as the descriptor `cancel` is readable. */
void notify_clients(const struct server *s, const char *directory, uint32_t state, int cancel);

/* Copies the next line of a list and advances `at`. Returns false at the end of the list. */
bool next_line(const char **at, char line[static PATH_MAX]);
/* Returns the directory to export as `path`. ganesha does not follow symbolic links, so they are resolved
 * here, unless they lead out of the group's file systems. */
const char *export_directory(const struct server *s, const char *path, char real[static PATH_MAX]);
/* Returns false, with the reason in `why`, if an export is unavailable. Exits if all of them are. */
bool exports_check(const struct server *s, char *why, size_t size);
/* Returns false, with the reason in `why`, if the server cannot store its client records. */
bool state_check(const struct server *s, char *why, size_t size);
