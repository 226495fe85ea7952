/* gtid.h - MariaDB's positions: for each replication domain the last transaction, "0-3405691582-17".
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define GTID_DOMAINS_MAX 16
#define GTID_TEXT        704 /* a whole set as text */

struct gtid {
        uint32_t domain, server;
        uint64_t sequence;
};

struct gtid_set {
        uint8_t n;
        struct gtid at[GTID_DOMAINS_MAX]; /* one for each domain */
};

/* "0-1-5,1-7-2", blanks around commas allowed; the later one of a domain that is named twice. False when it
 * is something else or has too many domains: then the set is empty. */
bool gtid_set_read(const char *text, struct gtid_set *ret_set);
/* Returns `text`; what does not fit is left out by whole domains. */
const char *gtid_set_write(const struct gtid_set *s, char *text, size_t size);
/* Takes it for its domain when it is later than what is there. False: there is no room. */
bool gtid_set_add(struct gtid_set *s, struct gtid g);
void gtid_set_join(struct gtid_set *s, const struct gtid_set *other);
/* Whether `s` has everything up to `other`, by sequence: they must be of one history. */
bool gtid_set_reaches(const struct gtid_set *s, const struct gtid_set *other);
/* One number that grows with each transaction. */
uint64_t gtid_set_sum(const struct gtid_set *s);
/* Whether a server has executed the transaction. `history` is its gtid_binlog_state: the last transaction of
 * each pair of domain and server ID, in the format of a set but without a limit. */
bool gtid_history_has(const char *history, struct gtid g);
/* Whether the set ends with exactly this transaction in its domain. */
bool gtid_set_ends_with(const struct gtid_set *s, struct gtid g);
