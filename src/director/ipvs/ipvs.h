/* A client for the kernel's IPVS generic netlink family (linux/ip_vs.h).
 *
 * This module only translates requests and replies; it caches nothing and makes no decisions. Every call
 * waits for the kernel's reply. A process that must stay responsive should therefore read one service at a
 * time, and apply changes in small batches. Functions return 0, or the kernel's error as a negative errno. */
#pragma once

#include "director/lb_table.h"

#include <libmnl/libmnl.h>

#define IPVS_IFNAME_SIZE 16 /* IP_VS_IFNAME_MAXLEN */

struct ipvs_client {
        struct mnl_socket *socket; /* NULL when closed */
        unsigned port;
        uint32_t sequence;
        uint16_t family;
};

/* Opens the netlink socket. Returns -ENOENT if the kernel has no IPVS or the module ip_vs is not loaded. */
int ipvs_open(struct ipvs_client *ipvs);
void ipvs_close(struct ipvs_client *ipvs);

/* Reads the virtual services, sorted, without their servers. The caller frees the table with
 * lb_table_free(). */
int ipvs_read_services(struct ipvs_client *ipvs, struct lb_table *ret_table);
/* Replaces the servers of `s` with those in the kernel, sorted. */
int ipvs_read_servers(struct ipvs_client *ipvs, struct virtual_service *s);
/* Reads all services with their servers. On failure, the table is empty. */
int ipvs_read_table(struct ipvs_client *ipvs, struct lb_table *ret_table);

/* Reports a change that the kernel rejected. `error` is a negative errno. */
typedef void ipvs_rejected_fn(void *user, const struct lb_change *c, int error);
/* Applies the changes in order. A rejected change does not stop the rest; each rejection is passed to
 * `on_refused`, in order. Returns 0, or a negative errno if it is unknown which changes were applied. */
[[nodiscard]] int ipvs_apply_changes(struct ipvs_client *ipvs, const struct lb_change *change, size_t count,
                                     ipvs_rejected_fn *on_refused, void *user);
/* Size of the message from ipvs_explain_error(), which explains why the kernel rejected a change and how to
 * fix the problem. */
#define IPVS_ERROR_SIZE 200
const char *ipvs_explain_error(const struct lb_change *c, int error, char text[static IPVS_ERROR_SIZE]);

/* The kernel's two sync daemons: the master sends connection state to other directors, and the backup
 * receives it. Both can run at the same time. */
enum sync_role { SYNC_MASTER, SYNC_BACKUP };

struct sync_daemon {
        bool running;
        char interface[IPVS_IFNAME_SIZE];
        /* The IPVS sync ID. The master daemon sends it with each message, and the backup daemon accepts only
         * messages with this ID, or all messages if it is 0. */
        uint8_t id;
};

/* Reads the state of both sync daemons into `ret_daemon`, which is indexed by enum sync_role. */
int ipvs_read_sync_daemons(struct ipvs_client *ipvs, struct sync_daemon ret_daemon[static 2]);
/* Starts a sync daemon. Returns -EEXIST if it is already running. */
int ipvs_start_sync_daemon(struct ipvs_client *ipvs, enum sync_role role, const struct sync_daemon *d);
/* Stops a sync daemon. Returns -ESRCH if it is not running. */
int ipvs_stop_sync_daemon(struct ipvs_client *ipvs, enum sync_role role);
