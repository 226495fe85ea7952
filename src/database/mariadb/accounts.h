/* Manages haven's accounts in the local MariaDB server. family.h explains the purpose of each account. */
#pragma once

#include "database/engine.h"

/* Each haven-data holds this user lock (GET_LOCK) on its server, and a replica holds the lock followed by its node
 * name on the primary. Without them, release 0.6.0 would let haven's accounts log in from any host. */
#define MARIA_RESTRICT_HOSTS_LOCK "haven:narrow:"

/* Creates or corrects haven's replication accounts in the local server, and drops those that are no longer
 * needed. Returns false and sets `sql_error` on failure. */
bool maria_accounts_create(struct data_context *d);
/* Checks and repairs haven's database accounts every few seconds, because a restored dump or an administrator
 * can remove them. */
void maria_accounts_repair(struct data_context *d);
/* If the audit plugin logs every query, adds the accounts that poll the server to server_audit_excl_users. */
void maria_accounts_exclude_from_audit(struct data_context *d);
/* Unlocks the account with which `node` acknowledges commits, and locks those of the other nodes. Returns
 * false and sets `sql_error` on failure. */
bool maria_accounts_allow_acks_only_from(struct data_context *d, uint8_t node);
/* Handles the replication error that `node` reports when it cannot connect to the local server. If the local
 * server has blocked the node's host, unblocks it. If the node connects from an unexpected host, lets the
 * node's accounts log in from there. */
void maria_accounts_handle_refusal(struct data_context *d, uint8_t node, unsigned code, const char *message);
