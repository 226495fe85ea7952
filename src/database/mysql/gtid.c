/* Parses and compares sets of MySQL's GTIDs (gtid.h). */
#include "database/mysql/gtid.h"

#include "base/parse.h"
#include "base/text.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define DIGITS "0123456789"

void mysqld_gtids_clear(struct mysqld_gtids *s)
{
        free(s->range);
        s->range = nullptr;
        s->count = 0;
}

static void append_range(struct mysqld_gtids *s, const struct mysqld_gtid_range *range)
{
        s->range = reallocarray(s->range, s->count + 1, sizeof(*s->range));
        if (s->range == nullptr)
                abort();
        s->range[s->count++] = *range;
}

static int compare_ranges(const void *left, const void *right)
{
        const struct mysqld_gtid_range *a = left, *b = right;
        int order = strcmp(a->source, b->source);

        return order != 0 ? order : (a->first > b->first) - (a->first < b->first);
}

static void normalize(struct mysqld_gtids *s)
{
        size_t n = 0;

        if (s->count == 0)
                return;
        qsort(s->range, s->count, sizeof(*s->range), compare_ranges);
        for (size_t i = 1; i < s->count; i++) {
                struct mysqld_gtid_range *kept = &s->range[n], next = s->range[i];

                if (strcmp(kept->source, next.source) != 0 || next.first > kept->last + 1)
                        s->range[++n] = next;
                else if (next.last > kept->last)
                        kept->last = next.last;
        }
        s->count = n + 1;
}

/* Returns 0 unless a number from 1 to INT64_MAX follows. */
static uint64_t parse_number(const char **at)
{
        size_t n = strspn(*at, DIGITS);
        uint64_t number = n == 0 ? 0 : strtoull(*at, nullptr, 10);

        *at += n;
        return number <= INT64_MAX ? number : 0;
}

static bool parse_range(const char **at, struct mysqld_gtid_range *range)
{
        range->first = range->last = parse_number(at);
        if (**at == '-') {
                ++*at;
                range->last = parse_number(at);
        }
        if (**at == '#')
                *at += 1 + strspn(*at + 1, DIGITS);
        return range->first != 0 && range->first <= range->last;
}

static bool parse_tag(const char **at, struct mysqld_gtid_range *range)
{
        size_t n = strspn(*at, "abcdefghijklmnopqrstuvwxyz_" DIGITS);

        text_format(range->source + MYSQLD_UUID_LENGTH, sizeof(range->source) - MYSQLD_UUID_LENGTH, ":%.*s",
                    (int)n, *at);
        *at += n;
        return n > 0 && n <= MYSQLD_TAG_LENGTH_MAX && **at == ':';
}

/* Parses a UUID with its tags and ranges. */
static bool parse_source(const char **at, struct mysqld_gtids *s)
{
        struct mysqld_gtid_range range = {0};

        if (strspn(*at, "abcdef-" DIGITS) != MYSQLD_UUID_LENGTH || (*at)[MYSQLD_UUID_LENGTH] != ':')
                return false;
        memcpy(range.source, *at, MYSQLD_UUID_LENGTH);
        for (*at += MYSQLD_UUID_LENGTH; **at == ':';) {
                bool is_range = isdigit((unsigned char)*++*at);

                if (!(is_range ? parse_range(at, &range) : parse_tag(at, &range)))
                        return false;
                if (is_range)
                        append_range(s, &range);
        }
        return **at == ',' || **at == '\0';
}

bool mysqld_gtids_add_text(struct mysqld_gtids *s, const char *text)
{
        while (*(text += strspn(text, ", \n")) != '\0')
                if (!parse_source(&text, s)) {
                        mysqld_gtids_clear(s);
                        return false;
                }
        normalize(s);
        return true;
}

void mysqld_gtids_copy(struct mysqld_gtids *to, const struct mysqld_gtids *from)
{
        mysqld_gtids_clear(to);
        for (size_t i = 0; i < from->count; i++)
                append_range(to, &from->range[i]);
}

void mysqld_gtids_subtract(struct mysqld_gtids *s, const struct mysqld_gtids *other)
{
        struct mysqld_gtids result = {0};

        for (size_t i = 0; i < s->count; i++) {
                struct mysqld_gtid_range rest = s->range[i];
                bool has_rest = true;

                for (size_t k = 0; has_rest && k < other->count; k++) {
                        const struct mysqld_gtid_range *hole = &other->range[k];
                        struct mysqld_gtid_range before = rest;

                        if (hole->last < rest.first || hole->first > rest.last ||
                            strcmp(hole->source, rest.source) != 0)
                                continue;
                        before.last = hole->first - 1;
                        if (hole->first > rest.first)
                                append_range(&result, &before);
                        has_rest = hole->last < rest.last;
                        rest.first = hole->last + 1;
                }
                if (has_rest)
                        append_range(&result, &rest);
        }
        mysqld_gtids_clear(s);
        *s = result;
}

uint64_t mysqld_gtids_size(const struct mysqld_gtids *s)
{
        return mysqld_gtids_count_missing(&(struct mysqld_gtids){0}, s, "");
}

static uint64_t count_overlap(const struct mysqld_gtids *s, const char *source, uint64_t first, uint64_t last)
{
        uint64_t n = 0;

        for (size_t i = 0; i < s->count; i++) {
                const struct mysqld_gtid_range *r = &s->range[i];

                if (r->first <= last && first <= r->last && strcmp(r->source, source) == 0)
                        n += (r->last < last ? r->last : last) - (r->first > first ? r->first : first) + 1;
        }
        return n;
}

uint64_t mysqld_gtids_count_missing(const struct mysqld_gtids *s, const struct mysqld_gtids *other,
                                    const char *prefix)
{
        uint64_t n = 0;

        for (size_t i = 0; i < other->count; i++) {
                const struct mysqld_gtid_range *r = &other->range[i];

                if (!text_starts_with(r->source, prefix))
                        continue;
                uint64_t missing = r->last - r->first + 1 - count_overlap(s, r->source, r->first, r->last);
                n = missing > UINT64_MAX - n ? UINT64_MAX : n + missing;
        }
        return n;
}

bool mysqld_gtids_include(const struct mysqld_gtids *s, const struct mysqld_gtids *other)
{
        return mysqld_gtids_count_missing(s, other, "") == 0;
}

bool mysqld_gtids_contain(const struct mysqld_gtids *s, const char *source, uint64_t number)
{
        return count_overlap(s, source, number, number) != 0;
}
