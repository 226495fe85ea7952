/* The protocol by which a `mirror` check asks haven-mirror how far its replica lags. The check sends one
 * request and receives one line.
 *
 * The exchange is not encrypted, because a check has no cluster key and may run on a machine that is not a
 * node. The response therefore contains only numbers, and no file names. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Size of a request in bytes. haven-mirror receives these requests on the port that it also uses for
 * replication. A request therefore has the same size as the first message of a replication connection (the
 * greeting in resource/mirror/net/channel.h). */
#define LAG_QUESTION 100
#define LAG_LINE     160 /* Buffer size for the response, including the terminator. */

enum lag_copy {
        LAG_OWNER, /* The primary, where the directory is written. */
        LAG_COPY,
        LAG_NEW,  /* A replica that has not been up to date since its process started. */
        LAG_NONE, /* There is no complete replica yet, or something else has replaced it. */
};
#define LAG_COPIES (LAG_NONE + 1)

struct lag {
        enum lag_copy copy;
        uint64_t missing;  /* Files that the primary has announced but that have not arrived. */
        int64_t behind_ms; /* Time since the replica was up to date, or since its process started. */
        int64_t silent_ms; /* Time since the primary was last heard, or 0 if there is no primary. */
};

/* Returns the ID that identifies the mirrored directory `path` in a request. */
uint32_t lag_id(const char *path);
void lag_question_write(const char *path, uint8_t question[static LAG_QUESTION]);
bool lag_is_question(const uint8_t question[static LAG_QUESTION]);
/* Writes the response as one line with a newline, and returns its length. */
size_t lag_write(const struct lag *l, char line[static LAG_LINE]);
/* Parses a response. Returns false if it is invalid. Fields that a newer release appends are ignored. */
bool lag_read(const char *line, struct lag *ret);
