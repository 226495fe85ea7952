/* Parses, formats and compares MariaDB GTID positions. */
#include "resource/database/mariadb/replication/gtid.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct gtid *find_domain(const struct gtid_set *s, uint32_t domain)
{
        for (uint8_t i = 0; i < s->count; i++)
                if (s->entry[i].domain == domain)
                        return &s->entry[i];
        return NULL;
}

bool gtid_set_add(struct gtid_set *s, struct gtid g)
{
        struct gtid *same = (struct gtid *)find_domain(s, g.domain);

        if (same != NULL) {
                if (g.sequence > same->sequence)
                        *same = g;
                return true;
        }
        if (s->count == GTID_DOMAINS_MAX)
                return false;
        s->entry[s->count++] = g;
        return true;
}

static const char *skip_whitespace(const char *at)
{
        while (isspace((unsigned char)*at))
                at++;
        return at;
}

/* Parses a number of at most `maximum`. Unless `after` is NUL, also consumes that character, which must
 * follow the number. */
static bool parse_number(const char **at, char after, uint64_t maximum, uint64_t *ret)
{
        char *end;

        if (!isdigit((unsigned char)**at))
                return false;
        *ret = strtoull(*at, &end, 10);
        if (*ret > maximum || (after != '\0' && *end != after))
                return false;
        *at = after == '\0' ? end : end + 1;
        return true;
}

static bool parse_gtid(const char **at, struct gtid *ret)
{
        uint64_t domain, server;

        if (!parse_number(at, '-', UINT32_MAX, &domain) || !parse_number(at, '-', UINT32_MAX, &server) ||
            !parse_number(at, '\0', UINT64_MAX, &ret->sequence))
                return false;
        ret->domain = (uint32_t)domain;
        ret->server = (uint32_t)server;
        return true;
}

bool gtid_set_parse(const char *text, struct gtid_set *ret_set)
{
        const char *at = skip_whitespace(text);
        struct gtid g;

        *ret_set = (struct gtid_set){0};
        while (*at != '\0') {
                if (!parse_gtid(&at, &g) || !gtid_set_add(ret_set, g))
                        goto bad;
                at = skip_whitespace(at);
                if (*at == ',')
                        at = skip_whitespace(at + 1);
                else if (*at != '\0')
                        goto bad;
        }
        return true;
bad:
        *ret_set = (struct gtid_set){0};
        return false;
}

const char *gtid_set_format(const struct gtid_set *s, char *text, size_t size)
{
        char one[64];
        size_t n = 0;

        text[0] = '\0';
        for (uint8_t i = 0; i < s->count; i++) {
                size_t add = (size_t)snprintf(one, sizeof(one), "%s%u-%u-%llu", n == 0 ? "" : ",",
                                              s->entry[i].domain, s->entry[i].server,
                                              (unsigned long long)s->entry[i].sequence);

                if (n + add >= size)
                        break;
                memcpy(text + n, one, add + 1);
                n += add;
        }
        return text;
}

void gtid_set_merge(struct gtid_set *s, const struct gtid_set *other)
{
        for (uint8_t i = 0; i < other->count; i++)
                gtid_set_add(s, other->entry[i]);
}

bool gtid_set_includes(const struct gtid_set *s, const struct gtid_set *other)
{
        for (uint8_t i = 0; i < other->count; i++) {
                const struct gtid *mine = find_domain(s, other->entry[i].domain);

                if (mine == NULL || mine->sequence < other->entry[i].sequence)
                        return false;
        }
        return true;
}

uint64_t gtid_set_sequence_sum(const struct gtid_set *s)
{
        uint64_t sum = 0;

        for (uint8_t i = 0; i < s->count; i++)
                sum += s->entry[i].sequence;
        return sum;
}

bool gtid_history_contains(const char *history, struct gtid g)
{
        struct gtid last;

        for (const char *at = skip_whitespace(history); parse_gtid(&at, &last);
             at = skip_whitespace(at + (*at == ',')))
                if (last.domain == g.domain && last.server == g.server)
                        return last.sequence >= g.sequence;
        return false;
}

bool gtid_set_ends_with(const struct gtid_set *s, struct gtid g)
{
        const struct gtid *last = find_domain(s, g.domain);

        return last != NULL && last->server == g.server && last->sequence == g.sequence;
}
