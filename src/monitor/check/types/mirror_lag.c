/* Encodes and decodes the replication lag query, for both haven-checker and haven-mirror. */
#include "monitor/check/types/mirror_lag.h"

#include "base/text.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define WORD 8 /* Buffer size for a name in `copies`. */

/* The first bytes of a request, without a terminating NUL. They have the same length as the magic bytes that
 * begin a replication connection (resource/mirror/net/channel.c), and distinguish the request from such a connection. */
static const uint8_t magic[16] = "haven mirror ?\r\n";

static const char *const copies[LAG_COPIES] = {
        [LAG_OWNER] = "owner", [LAG_COPY] = "copy", [LAG_NEW] = "new", [LAG_NONE] = "none"};

/* The path is normalized as in the configuration, so "/srv//www/" has the same ID as "/srv/www". */
uint32_t lag_id(const char *path)
{
        char text[1024] = "lag ";
        size_t n = strlen(text);

        for (const char *c = path; *c && n < sizeof(text) - 1; c++)
                if (c[0] != '/' || (c[1] != '/' && c[1] != '\0'))
                        text[n++] = *c;
        text[n] = '\0';
        return text_id(text);
}

void lag_question_write(const char *path, uint8_t question[static LAG_QUESTION])
{
        uint32_t to = htonl(lag_id(path));

        memset(question, 0, LAG_QUESTION);
        memcpy(question, magic, sizeof(magic));
        memcpy(question + sizeof(magic), &to, sizeof(to));
}

bool lag_is_question(const uint8_t question[static LAG_QUESTION])
{
        return memcmp(question, magic, sizeof(magic)) == 0;
}

size_t lag_write(const struct lag *l, char line[static LAG_LINE])
{
        return text_format(line, LAG_LINE, "haven mirror 1 %s %" PRIu64 " %" PRId64 " %" PRId64 "\n",
                           copies[l->copy], l->missing, l->behind_ms, l->silent_ms);
}

bool lag_read(const char *line, struct lag *ret)
{
        char word[WORD];

        if (sscanf(line, "haven mirror 1 %7s %18" SCNu64 " %15" SCNd64 " %15" SCNd64, word, &ret->missing,
                   &ret->behind_ms, &ret->silent_ms) != 4 ||
            ret->behind_ms < 0 || ret->silent_ms < 0)
                return false;
        for (int c = 0; c < LAG_COPIES; c++)
                if (strcmp(copies[c], word) == 0) {
                        ret->copy = (enum lag_copy)c;
                        return true;
                }
        return false;
}
