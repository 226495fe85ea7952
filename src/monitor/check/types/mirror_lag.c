/* Encodes and decodes the replication lag query, for both haven-checker and haven-mirror. */
#include "monitor/check/types/mirror_lag.h"

#include "base/text.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define ROLE_NAME_SIZE 8 /* Buffer size for a name in `role_names`. */

/* The first bytes of a request for the replication lag, without a terminating NUL. Replication connections
 * arrive on the same port and begin with different magic bytes of the same length
 * (mirror/net/channel.c), so haven-mirror can tell the two apart. */
[[gnu::nonstring]] static const uint8_t magic[16] = "haven mirror ?\r\n";

static const char *const role_names[LAG_ROLE_COUNT] = {[LAG_PRIMARY] = "owner",
                                                       [LAG_REPLICA] = "copy",
                                                       [LAG_NEW_REPLICA] = "new",
                                                       [LAG_NO_REPLICA] = "none"};

/* The path is normalized as in the configuration, so "/srv//www/" has the same ID as "/srv/www". */
uint32_t lag_directory_id(const char *path)
{
        char text[1024] = "lag ";
        size_t n = strlen(text);

        for (const char *c = path; *c && n < sizeof(text) - 1; c++)
                if (c[0] != '/' || (c[1] != '/' && c[1] != '\0'))
                        text[n++] = *c;
        text[n] = '\0';
        return text_hash(text);
}

void lag_encode_request(const char *path, uint8_t question[static LAG_REQUEST_SIZE])
{
        uint32_t to = htonl(lag_directory_id(path));

        memset(question, 0, LAG_REQUEST_SIZE);
        memcpy(question, magic, sizeof(magic));
        memcpy(question + sizeof(magic), &to, sizeof(to));
}

bool lag_is_request(const uint8_t question[static LAG_REQUEST_SIZE])
{
        return memcmp(question, magic, sizeof(magic)) == 0;
}

size_t lag_format_response(const struct lag_response *l, char line[static LAG_RESPONSE_SIZE])
{
        return text_format(line, LAG_RESPONSE_SIZE, "haven mirror 1 %s %" PRIu64 " %" PRId64 " %" PRId64 "\n",
                           role_names[l->role], l->missing_files, l->behind_ms, l->since_contact_ms);
}

bool lag_parse_response(const char *line, struct lag_response *ret)
{
        char word[ROLE_NAME_SIZE];

        if (sscanf(line, "haven mirror 1 %7s %18" SCNu64 " %15" SCNd64 " %15" SCNd64, word,
                   &ret->missing_files, &ret->behind_ms, &ret->since_contact_ms) != 4 ||
            ret->behind_ms < 0 || ret->since_contact_ms < 0)
                return false;
        for (int c = 0; c < LAG_ROLE_COUNT; c++)
                if (strcmp(role_names[c], word) == 0) {
                        ret->role = (enum lag_role)c;
                        return true;
                }
        return false;
}
