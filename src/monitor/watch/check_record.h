/* The result of a node's or a group's health check, as a record in the replicated alert state. Used by
 * daemon/core/monitoring/check_results.c. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define CHECK_RECORD_TEXT_SIZE 256
#define CHECK_RECORD_MAX       (32 + CHECK_RECORD_TEXT_SIZE)

struct check_record {
        /* `boot` and `core` identify the boot of the machine and the run of haven-core that wrote the record.
         * The record becomes invalid when either restarts. */
        uint64_t boot;
        uint32_t core;
        bool up;
        /* The reason code of the result. It is used only to detect that `text` is outdated. */
        uint8_t reason;
        int64_t since_us; /* wall-clock time at which the result began */
        char text[CHECK_RECORD_TEXT_SIZE];
};

/* Encodes the record into `bytes`, and returns its length. */
size_t check_record_encode(const struct check_record *r, uint8_t bytes[static CHECK_RECORD_MAX]);
/* Decodes a record. Returns false if it is damaged or has an unknown version. */
bool check_record_decode(const uint8_t *bytes, size_t n, struct check_record *ret_record);
