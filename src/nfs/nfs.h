/* nfs.h - what the parts of haven-nfs share. */
#pragma once

#include "base/bytes.h"

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/types.h>

#define PAUSE 50000 /* microseconds between two probes of a daemon that is starting or stopping */

/* NFSv3 clients ask rpcbind for these ports. They are the same on every node, so that a firewall can admit them. */
enum { PORT_RPCBIND = 111, PORT_NLM = 4045, PORT_STATD = 4046, PORT_MOUNT = 20048 };
enum { RPC_RPCBIND = 100000, RPC_NFS = 100003, RPC_MOUNT = 100005, RPC_NLM = 100021, RPC_STATD = 100024 };

struct rpc_call {
        uint32_t id, program, version, procedure;
        bool as_root; /* with AUTH_SYS credentials */
};

struct server {
        const char
                *name; /* what clients take it for: the same on each node, so that they ask for their locks */
        const char *exports;     /* a line each */
        const char *clients;     /* a line each; "": everybody */
        const char *filesystems; /* the group's mount points, a line each */
        const char *squash;      /* as ganesha calls it */
        const char *address;     /* "": all */
        const char *virtual_ips; /* of the group, a line each */
        const char *state;       /* directory that moves with the exports */
        const char *record;      /* a file of this resource's, for this boot: its pid */
        const char *log;         /* what it says */
        int port;
        int lease; /* seconds */
        bool read_only;
        bool nfsv3;
};

/* settings.c: ganesha's own file. 0 or a negative errno; -EEXIST: two exports would have one number. */
int settings_write(const struct server *s, FILE *to);
/* The seconds after a start in which clients may reclaim their locks. */
int settings_grace_period(const struct server *s);

/* ask.c: the source and destination address of health checks. */
const char *probe_address(const struct server *s);
/* Whether an NFS server answers on the server's port within `ms`. */
bool ask_null(const struct server *s, int ms);
/* Looks up a path as a client does when it mounts. Returns the NFS status, or -1 if there is no valid reply. */
int ask_lookup(const struct server *s, const char *path, int ms);
/* The TCP port that this node's rpcbind has for a program. 0: it is not registered; -1: rpcbind does not answer. */
int ask_port(uint32_t program, uint32_t version, int ms);
/* Whether the program answers on that port of the loopback interface. */
bool ask_program(uint32_t program, uint32_t version, int port, int ms);
void rpc_put_call(struct writer *w, const struct rpc_call *call);
void rpc_put_string(struct writer *w, const char *text, size_t length);
/* The arguments of the procedure GETPORT of rpcbind, version 2. */
#define RPCBIND_GETPORT 3
void rpc_put_mapping(struct writer *w, uint32_t program, uint32_t version, uint32_t protocol);
/* Reads a reply from after its ID to its results. False: the call was not executed. */
bool rpc_get_reply(struct reader *r);

/* process.c: the daemon whose process ID is in the file `record`, or 0. */
pid_t process_find(const char *record);
void process_stop(const char *record);
/* The following are for a new child. A failure is written to its log, and ends it. */
void process_detach(const char *log_path);
void must(int result, const char *what);
void set_apart(const struct server *s);
/* Closes `source`. */
void bind_mount(int source, const char *target);

/* locks.c: NFSv3 locks. False with the reason in `why`: this node cannot serve them. `is_shared`: the lock services that are
 * running may belong to another group. */
bool locks_can_start(const struct server *s, bool is_shared, char *why, size_t size);
/* Before ganesha starts, and after it has started. These functions and locks_check() end the program on a failure. */
void locks_start(const struct server *s);
void locks_recover(const struct server *s, pid_t ganesha);
void locks_check(const struct server *s);
bool locks_are_running(const struct server *s);
/* Before ganesha stops. */
void locks_stop(const struct server *s);

/* notify.c: asks the clients that are recorded in the directory to reclaim their locks, and removes their records. `state` is
 * the number of this start. Returns when that is done, or as soon as the descriptor `cancel` is readable. */
void notify_clients(const struct server *s, const char *directory, uint32_t state, int cancel);

/* exports.c: copies the next line of a list and advances `at`. False at the end of the list. */
bool next_line(const char **at, char line[static PATH_MAX]);
/* The directory to export as `path`. ganesha does not follow symbolic links, so they are resolved here, unless they lead
 * out of the group's file systems. */
const char *export_directory(const struct server *s, const char *path, char real[static PATH_MAX]);
/* False with the reason in `why` if an export is unavailable. Ends the program if all of them are. */
bool exports_check(const struct server *s, char *why, size_t size);
/* False with the reason in `why` if the server cannot store its client records. */
bool state_check(const struct server *s, char *why, size_t size);
