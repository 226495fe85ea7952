/* check_record.h - the result of a node's or a group's health check, as a record of the replicated alert state. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CHECK_RECORD_TEXT 256
#define CHECK_RECORD_MAX  (32 + CHECK_RECORD_TEXT)

struct check_record {
        uint64_t
                boot; /* with `core`, the incarnation that has written the record; it is void for any other */
        uint32_t core;
        bool up;
        uint8_t reason;   /* only compared, to notice when the text is out of date */
        int64_t since_us; /* wall clock */
        char text[CHECK_RECORD_TEXT];
};

/* Returns the length. */
size_t check_record_encode(const struct check_record *r, uint8_t bytes[static CHECK_RECORD_MAX]);
/* False: the record is damaged, or has an unknown version. */
bool check_record_decode(const uint8_t *bytes, size_t n, struct check_record *ret_record);
