/* Sets of MySQL's global transaction IDs (GTIDs). A GTID consists of a source and a number. The source is the UUID
 * of the server that first committed the transaction, optionally followed by a tag. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define MYSQLD_UUID_LENGTH    36
#define MYSQLD_TAG_LENGTH_MAX 32

struct mysqld_gtid_range {
        char source[MYSQLD_UUID_LENGTH + 1 + MYSQLD_TAG_LENGTH_MAX + 1]; /* "UUID" or "UUID:TAG". */
        uint64_t first, last;
};

/* A zeroed struct is the empty set. The ranges are sorted, and neither overlap nor touch. */
struct mysqld_gtids {
        size_t count;
        struct mysqld_gtid_range *range;
};

/* Makes the set empty, and frees its memory. */
void mysqld_gtids_clear(struct mysqld_gtids *s);
/* Adds a list such as "UUID:1-5:8:TAG:1,\nUUID:3". A number may be followed by "#THREAD", as in gtid_owned. Returns
 * false, and leaves the set empty, if the text is invalid. */
bool mysqld_gtids_add_text(struct mysqld_gtids *s, const char *text);
void mysqld_gtids_copy(struct mysqld_gtids *to, const struct mysqld_gtids *from);
void mysqld_gtids_subtract(struct mysqld_gtids *s, const struct mysqld_gtids *other);

/* Returns the number of transactions in the set. */
uint64_t mysqld_gtids_size(const struct mysqld_gtids *s);
/* Returns the number of transactions of `other` that `s` lacks. Only sources that begin with `prefix` count. */
uint64_t mysqld_gtids_count_missing(const struct mysqld_gtids *s, const struct mysqld_gtids *other,
                                    const char *prefix);
bool mysqld_gtids_include(const struct mysqld_gtids *s, const struct mysqld_gtids *other);
bool mysqld_gtids_contain(const struct mysqld_gtids *s, const char *source, uint64_t number);
