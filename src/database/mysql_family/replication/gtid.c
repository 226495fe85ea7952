/* Parses, formats and compares MariaDB GTID positions. */
#include "database/mysql_family/replication/gtid.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct gtid *find_domain(const struct gtid_set *s, uint32_t domain)
{
        for (uint8_t i = 0; i < s->count; i++)
                if (s->entry[i].domain == domain)
                        return &s->entry[i];
        return nullptr;
}

struct gtid gtid_set_get(const struct gtid_set *s, uint32_t domain)
{
        const struct gtid *last = find_domain(s, domain);

        return last != nullptr ? *last : (struct gtid){.domain = domain};
}

bool gtid_set_add(struct gtid_set *s, struct gtid g)
{
        struct gtid *same = (struct gtid *)find_domain(s, g.domain);

        if (same != nullptr) {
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

                if (mine == nullptr || mine->sequence < other->entry[i].sequence)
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

bool gtid_history_next(const char **at, struct gtid *ret)
{
        *at = skip_whitespace(*at + (**at == ','));
        return parse_gtid(at, ret);
}

uint64_t gtid_history_sequence(const char *history, struct gtid of)
{
        for (struct gtid last; history != nullptr && gtid_history_next(&history, &last);)
                if (last.domain == of.domain && last.server == of.server)
                        return last.sequence;
        return 0;
}

bool gtid_history_contains(const char *history, struct gtid g)
{
        for (struct gtid last; history != nullptr && gtid_history_next(&history, &last);)
                if (last.domain == g.domain && last.server == g.server)
                        return last.sequence >= g.sequence;
        return false;
}

bool gtid_set_ends_with(const struct gtid_set *s, struct gtid g)
{
        const struct gtid *last = find_domain(s, g.domain);

        return last != nullptr && last->server == g.server && last->sequence == g.sequence;
}

bool gtid_set_covers(const struct gtid_set *s, struct gtid g)
{
        const struct gtid *last = find_domain(s, g.domain);

        return gtid_set_ends_with(s, g) || (last != nullptr && last->sequence > g.sequence);
}

/* What a history records about one domain. */
struct domain_summary {
        bool exists, has_server;
        uint64_t lowest_sequence;
        struct gtid last;
};

static struct domain_summary summarize_domain(const char *history, struct gtid of)
{
        struct domain_summary s = {.lowest_sequence = UINT64_MAX};

        for (struct gtid g; gtid_history_next(&history, &g);) {
                if (g.domain != of.domain)
                        continue;
                if (!s.exists || g.sequence > s.last.sequence)
                        s.last = g;
                if (g.sequence < s.lowest_sequence)
                        s.lowest_sequence = g.sequence;
                s.exists = true;
                s.has_server |= g.server == of.server;
        }
        return s;
}

/* Returns true if the primary has the data of `g`, a transaction that its history does not list. */
static bool is_forgotten(const struct gtid_comparison *c, struct gtid g)
{
        if (gtid_history_contains(c->forgotten, g))
                return true;
        const struct domain_summary primary = summarize_domain(c->primary, g);
        const struct gtid last = summarize_domain(c->replica, g).last;

        /* The domain was deleted, if the primary once applied its last transaction or sent it to the
         * replica. A transaction that came from an earlier primary may never have reached this one. */
        if (!primary.exists)
                return gtid_set_ends_with(c->primary_applied, last) ||
                       (c->same_primary && gtid_set_covers(c->replica_applied, last));
        /* The history of a full copy begins with the last transaction of each domain. The first comparison
         * with a primary finds everything that is older. */
        return !c->same_primary && !primary.has_server && g.sequence < primary.lowest_sequence &&
               g.sequence < last.sequence;
}

bool gtid_history_find_missing(const struct gtid_comparison *c, struct gtid *ret_missing, char *ret_forgotten,
                               size_t size)
{
        const char *at = c->replica;
        size_t n = 0;

        ret_forgotten[0] = '\0';
        for (struct gtid g; gtid_history_next(&at, &g);) {
                if (gtid_history_contains(c->primary, g))
                        continue;
                if (!is_forgotten(c, g)) {
                        *ret_missing = g;
                        return true;
                }
                if (n > 0 && n + 1 < size)
                        ret_forgotten[n++] = ',';
                n += strlen(gtid_set_format(&(struct gtid_set){.count = 1, .entry = {g}}, ret_forgotten + n,
                                            size - n));
        }
        return false;
}
