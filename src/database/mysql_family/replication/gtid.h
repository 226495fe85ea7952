/* MariaDB replication positions. A position lists the last transaction of each replication domain as a global
 * transaction ID (GTID) of the form DOMAIN-SERVER-SEQUENCE, such as "0-3405691582-17". */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define GTID_DOMAINS_MAX 16
#define GTID_TEXT_SIZE   704 /* Buffer size for a complete set as text. */

struct gtid {
        uint32_t domain, server;
        uint64_t sequence;
};

struct gtid_set {
        uint8_t count;
        struct gtid entry[GTID_DOMAINS_MAX]; /* One entry for each domain. */
};

/* Parses a list such as "0-1-5,1-7-2", with optional spaces around the commas. If a domain appears twice, the
 * later transaction is kept. Returns false and an empty set if the text is invalid or has too many
 * domains. */
bool gtid_set_parse(const char *text, struct gtid_set *ret_set);
/* Formats the set and returns `text`. Domains that do not fit are omitted entirely. */
const char *gtid_set_format(const struct gtid_set *s, char *text, size_t size);
/* Returns the last transaction of the domain. Its sequence number is 0 if there is none. */
struct gtid gtid_set_get(const struct gtid_set *s, uint32_t domain);
/* Adds `g` unless the set has a later transaction of its domain. Returns false if the set is full. */
bool gtid_set_add(struct gtid_set *s, struct gtid g);
void gtid_set_merge(struct gtid_set *s, const struct gtid_set *other);
/* Returns true if `s` includes everything up to `other`. Only sequence numbers are compared, so both sets
 * must come from servers whose data has not diverged. */
bool gtid_set_includes(const struct gtid_set *s, const struct gtid_set *other);
/* Returns the sum of the sequence numbers, which increases with each transaction. */
uint64_t gtid_set_sequence_sum(const struct gtid_set *s);
/* Returns true if a server has executed the transaction `g`. `history` is the server's gtid_binlog_state,
 * which lists the last transaction of each pair of domain and server ID. It has the format of a set, but no
 * size limit. NULL is an empty history. */
bool gtid_history_contains(const char *history, struct gtid g);
/* Returns the last sequence number that the history has for the domain and the server ID of `of`, or 0. */
uint64_t gtid_history_sequence(const char *history, struct gtid of);
/* Reads the next entry of a history, and advances `at`. Returns false at its end. */
bool gtid_history_next(const char **at, struct gtid *ret);
/* Returns true if `g` is exactly the last transaction of its domain in the set. */
bool gtid_set_ends_with(const struct gtid_set *s, struct gtid g);
/* Returns true if the set ends with `g`, or with a later transaction of its domain. */
bool gtid_set_covers(const struct gtid_set *s, struct gtid g);

struct gtid_comparison {
        const char *replica, *primary;                            /* gtid_binlog_state of each server. */
        const struct gtid_set *replica_applied, *primary_applied; /* gtid_slave_pos of each server. */
        const char *forgotten; /* The GTIDs that the last successful comparison returned as forgotten. */
        bool same_primary;     /* That comparison was with the same primary. */
};

/* Looks for a transaction that the replica has and the primary lacks, in every domain and for every server
 * ID. Returns true and sets `ret_missing` if there is one. Otherwise lists in `ret_forgotten` the GTIDs that
 * are absent from the primary's history although the primary has their data. That is the case if their domain
 * was deleted there, or if they precede the full copy from which the primary was created. */
bool gtid_history_find_missing(const struct gtid_comparison *c, struct gtid *ret_missing, char *ret_forgotten,
                               size_t size);
