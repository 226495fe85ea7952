/* Manages haven's accounts in the local MariaDB server. mariadb.h explains the purpose of each account. */
#pragma once

#include "data/engine.h"

#define MARIA_HOST 256

/* Name of user locks on the primary. A replica holds MARIA_NARROW followed by its node name, to show that it
 * supports accounts that are restricted to one host. The primary holds MARIA_NARROW itself while its accounts
 * are restricted. */
#define MARIA_NARROW "haven:narrow:"

struct maria_accounts {
        uint64_t next;         /* Time of the next check, as data_now_ms(). */
        uint64_t unblock_next; /* Earliest time at which blocked hosts are unblocked again. */
        char aborted[24];      /* Value of Aborted_connects when hosts were last unblocked. */
        unsigned error;        /* Error code of the last repair; 0 if it succeeded. */
        bool any_host; /* The accounts have the host '%', which nodes of an earlier release require. */
        struct {
                /* Source of the node's replication connection; "" if that is the node's own address. */
                char host[MARIA_HOST];
                /* Since when the node has been refused under an unexpected host; 0 if it is not refused. */
                uint64_t named_since;
        } source[DATA_NODES_MAX];
};

/* Creates or corrects the accounts, and drops those that are no longer needed. Returns false and sets
 * `sql_error` on failure. */
bool maria_make_accounts(struct data *d);
/* Checks and repairs the accounts every few seconds, because a restored dump or an administrator can remove
 * them. */
void maria_accounts_repair(struct data *d);
/* Unlocks the account with which `node` acknowledges commits, and locks those of the other nodes. Returns
 * false and sets `sql_error` on failure. */
bool maria_accounts_admit(struct data *d, uint8_t node);
/* Adapts the accounts to the release that `node` runs. Must be called before `node` gets a copy of the data,
 * which includes the accounts. Returns false and sets `sql_error` on failure. */
bool maria_accounts_prepare_copy(struct data *d, uint8_t node);
/* Handles the error with which the server of `node` fails to connect to the local server, by unblocking or
 * admitting its host. */
void maria_accounts_refused(struct data *d, uint8_t node, unsigned code, const char *message);
