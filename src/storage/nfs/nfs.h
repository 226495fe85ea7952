/* Internal header of the haven-nfs program, which runs the NFS server of a group. */
#pragma once

#include "base/bytes.h"

#include <limits.h>
#include <stdio.h>
#include <sys/types.h>

#define NFS_POLL_INTERVAL_US 50000 /* Microseconds between probes of a daemon that is starting or stopping. */

/* NFSv3 clients ask rpcbind for these ports. They are the same on every node, so that a firewall can admit
 * them. */
enum { PORT_RPCBIND = 111, PORT_NLM = 4045, PORT_STATD = 4046, PORT_MOUNT = 20048 };
enum { RPC_RPCBIND = 100000, RPC_NFS = 100003, RPC_MOUNT = 100005, RPC_NLM = 100021, RPC_STATD = 100024 };

struct rpc_call {
        uint32_t id, program, version, procedure;
        bool as_root; /* Use AUTH_SYS credentials of root. */
};

/* The settings of a group's NFS server. */
struct nfs_server {
        /* The server's host name. It is the same on every node, so that clients reclaim their locks after a
         * failover. */
        const char *name;
        const char *exports;     /* Exported directories, one per line. */
        const char *clients;     /* Allowed clients, one per line. Empty to allow all. */
        const char *filesystems; /* The group's mount points, one per line. */
        const char *squash;      /* The value of ganesha's Squash option. */
        const char *address;     /* The listening address, or empty for all addresses. */
        const char *virtual_ips; /* The group's virtual IPs, one per line. */
        /* The directory for the clients' lock recovery records. It is on the group's file system, so it fails
         * over with the exports. */
        const char *state_directory;
        const char *pid_file; /* Path of ganesha's PID file, which does not survive a reboot. */
        const char *log_path; /* Path of ganesha's log. */
        int port;
        int lease; /* NFS lease time in seconds. */
        bool read_only;
        bool nfsv3;
};

/* These two functions write ganesha's configuration file. The second returns 0 or a negative errno, which is
 * -EEXIST if two exports would get the same ID. */
void nfs_write_server_settings(const struct nfs_server *s, FILE *to);
int nfs_write_exports(const struct nfs_server *s, FILE *to);
/* Returns the length of the grace period in seconds. This is the time after the server's start in which
 * clients may reclaim their locks. */
int nfs_grace_period(const struct nfs_server *s);

/* Returns the local IP address that the health checks connect to, and also use as their source address. */
const char *nfs_health_check_address(const struct nfs_server *s);
/* Returns true if an NFS server answers on the server's port within `ms` milliseconds. */
bool nfs_rpc_ping_server(const struct nfs_server *s, int ms);
/* Looks up a path as a client does when it mounts. Returns the NFS status, or -1 if there is no valid
 * reply. */
int nfs_rpc_lookup(const struct nfs_server *s, const char *path, int ms);
/* Returns the TCP port of an RPC program according to this node's rpcbind, 0 if it is not registered, or -1
 * if rpcbind does not answer. */
int nfs_rpc_get_port(uint32_t program, uint32_t version, int ms);
/* Returns true if the RPC program answers on `port` of the loopback interface. */
bool nfs_rpc_ping_program(uint32_t program, uint32_t version, int port, int ms);
void nfs_rpc_put_call_header(struct writer *w, const struct rpc_call *call);
void nfs_rpc_put_string(struct writer *w, const char *text, size_t length);
#define RPCBIND_GETPORT 3
/* Writes the arguments of the GETPORT procedure of rpcbind version 2. */
void nfs_rpc_put_getport_args(struct writer *w, uint32_t program, uint32_t version, uint32_t protocol);
/* Parses the header of an RPC reply. `r` must be positioned after the call ID, and is left at the results.
 * Returns false if the call was not executed. */
bool nfs_rpc_parse_reply_header(struct reader *r);

/* Returns the PID in the PID file `record` if that daemon is running, and 0 otherwise. */
pid_t nfs_running_daemon_pid(const char *record);
void nfs_stop_daemon(const char *record);
/* The following four functions are for a newly forked child. On failure, they write to the child's log and
 * exit. nfs_daemonize() turns the child into a daemon whose output goes to `log_path`. */
void nfs_daemonize(const char *log_path);
/* Logs `what` together with errno and exits if `result` is -1. */
void nfs_exit_on_error(int result, const char *what);
/* Moves the process into private namespaces, with the server's host name and an empty /run. */
void nfs_enter_namespaces(const struct nfs_server *s);
/* Bind-mounts the descriptor `source` on `target`, and closes `source`. */
void nfs_bind_mount(int source, const char *target);

/* Returns false, with the reason in `why`, if this node cannot serve NFSv3 locks. Lock services that are
 * already running on the node normally count as a conflict. If `is_shared` is set they are accepted, because
 * they may belong to another haven group. */
bool nfs_locking_can_start(const struct nfs_server *s, bool is_shared, char *why, size_t size);
/* nfs_locking_start() starts rpc.statd, and must run before ganesha starts. nfs_locking_recover() starts the
 * process that asks the clients to reclaim their locks, and runs after ganesha has started.
 * nfs_locking_check() verifies that all NFSv3 services respond. Each of the three exits on failure. */
void nfs_locking_start(const struct nfs_server *s);
void nfs_locking_recover(const struct nfs_server *s, pid_t ganesha);
void nfs_locking_check(const struct nfs_server *s);
bool nfs_locking_is_running(const struct nfs_server *s);
/* Stops rpc.statd and the process that asks clients to reclaim their locks. Call this before ganesha
 * stops. */
void nfs_locking_stop(const struct nfs_server *s);

/* Asks the clients that are recorded in the directory to reclaim their locks, and then removes their records.
 * `state` is the number that the notifications carry, which must grow with each start of the server. Returns
 * when the work is done, or as soon as the descriptor `cancel` is readable. */
void nfs_notify_clients(const struct nfs_server *s, const char *directory, uint32_t state, int cancel);

/* Copies the next line of a list and advances `at`. Returns false at the end of the list. */
bool nfs_next_line(const char **at, char line[static PATH_MAX]);
/* Returns false, with the reason in `why`, if an export is unavailable. Exits if all of them are. */
bool nfs_check_exports(const struct nfs_server *s, char *why, size_t size);
/* Returns false, with the reason in `why`, if the server cannot store the records that let clients reclaim
 * their locks after a failover. */
bool nfs_check_state_directory(const struct nfs_server *s, char *why, size_t size);
