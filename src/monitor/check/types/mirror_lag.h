/* The protocol by which a `mirror` check asks haven-mirror how far its replica lags. The check sends one
 * request and receives one line.
 *
 * The exchange is not encrypted, because a check has no cluster key and may run on a machine that is not a
 * node. haven-mirror therefore answers only known addresses, and sends no file names. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* Size in bytes of the request with which a `mirror` check asks for the replication lag. haven-mirror
 * receives these requests on the port that it also uses for replication. A request therefore has the same
 * size as the first message of a replication connection (the greeting in mirror/net/channel.h). */
#define LAG_REQUEST_SIZE  100
#define LAG_RESPONSE_SIZE 160 /* Buffer size for the response, including the terminator. */

enum lag_role {
        LAG_PRIMARY, /* The primary, where the directory is written. */
        LAG_REPLICA,
        LAG_NEW_REPLICA, /* A replica that has not been up to date since its process started. */
        /* This node has no complete copy of the directory yet, or something else has replaced the copy. */
        LAG_NO_REPLICA,
};
#define LAG_ROLE_COUNT (LAG_NO_REPLICA + 1)

struct lag_response {
        enum lag_role role;
        uint64_t missing_files;   /* Files that the primary has announced but that have not arrived. */
        int64_t behind_ms;        /* Time since the replica was up to date, or since its process started. */
        int64_t since_contact_ms; /* Time since the primary was last heard, or 0 if there is no primary. */
};

/* Returns the ID that identifies the mirrored directory `path` in a request for the replication lag. */
uint32_t lag_directory_id(const char *path);
void lag_encode_request(const char *path, uint8_t question[static LAG_REQUEST_SIZE]);
bool lag_is_request(const uint8_t question[static LAG_REQUEST_SIZE]);
/* Formats haven-mirror's report of its replication lag as one line with a newline, and returns its length. */
size_t lag_format_response(const struct lag_response *l, char line[static LAG_RESPONSE_SIZE]);
/* Parses haven-mirror's report of its replication lag. Returns false if it is invalid. Fields that a newer
 * release appends are ignored. */
bool lag_parse_response(const char *line, struct lag_response *ret);
