/* Merges, sorts and encodes lists of problems. */
#include "base/problem/list.h"

#include "base/array.h"
#include "base/bytes.h"
#include "base/parse.h"
#include "base/problem/transfer.h"
#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* The encoded size of a problem without long texts. */
#define ENTRY_SIZE_MAX                                                                                       \
        (12 + PROBLEM_CODE_SIZE + 2 * PROBLEM_NAME_SIZE + PROBLEM_OBJECT_SIZE + 2 * PROBLEM_SHORT_TEXT_SIZE)
static_assert((size_t)PROBLEM_REPORT_ENTRIES_MAX * ENTRY_SIZE_MAX <= TRANSFER_BYTES_MAX);

enum { FLAG_CONFIRMED = 1, FLAG_DISQUALIFIES_NODE = 2, FLAG_LOSES_DATA = 4, FLAG_LONG_TEXTS = 8 };

void problem_list_free(struct problem_list *list)
{
        free(list->item);
        *list = (struct problem_list){0};
}

static int insert_at(struct problem_list *list, size_t at, const struct problem *p)
{
        if (!ARRAY_RESERVE(list->item, list->capacity, list->count + 1))
                return -ENOMEM;
        memmove(&list->item[at + 1], &list->item[at], (list->count - at) * sizeof(*p));
        list->item[at] = *p;
        list->count++;
        return 0;
}

int problem_list_append(struct problem_list *list, const struct problem *p)
{
        return insert_at(list, list->count, p);
}

struct problem *problem_list_find(const struct problem_list *list, const struct problem *p)
{
        for (size_t i = 0; i < list->count; i++)
                if (problem_compare(&list->item[i], p) == 0)
                        return &list->item[i];
        return nullptr;
}

/* Returns the index of the first item that does not sort before `p`. */
static size_t lower_bound(const struct problem_list *list, const struct problem *p)
{
        size_t low = 0, high = list->count;

        while (low < high) {
                size_t middle = low + (high - low) / 2;
                if (problem_compare(&list->item[middle], p) < 0)
                        low = middle + 1;
                else
                        high = middle;
        }
        return low;
}

static void merge_problem(struct problem *known, const struct problem *other, const char *reporter)
{
        struct problem before = *known;
        /* Only the node that runs a group can add the details of its resources to the common cause. */
        bool knows_more = strcmp(other->node, reporter) == 0 ||
                          (!other->node[0] && strlen(other->cause) > strlen(known->cause) &&
                           text_starts_with(other->cause, known->cause));

        if (other->confirmed != known->confirmed ? other->confirmed : knows_more)
                *known = *other;
        known->since_us = before.since_us < other->since_us ? before.since_us : other->since_us;
        if (before.confirmed != other->confirmed)
                return;
        known->severity = before.severity > other->severity ? before.severity : other->severity;
        known->disqualifies = before.disqualifies || other->disqualifies;
        known->loses_data = before.loses_data || other->loses_data;
}

int problem_list_merge(struct problem_list *cluster, const struct problem_list *report, const char *reporter)
{
        for (size_t i = 0; i < report->count; i++) {
                const struct problem *p = &report->item[i];
                size_t at = lower_bound(cluster, p);
                if (at < cluster->count && problem_compare(&cluster->item[at], p) == 0)
                        merge_problem(&cluster->item[at], p, reporter);
                else if (insert_at(cluster, at, p) < 0)
                        return -ENOMEM;
        }
        return 0;
}

static int compare_by_priority(const void *left, const void *right)
{
        const struct problem *a = left, *b = right;

        if (a->confirmed != b->confirmed)
                return a->confirmed ? -1 : 1;
        if (a->severity != b->severity)
                return a->severity > b->severity ? -1 : 1;
        if (a->since_us != b->since_us)
                return a->since_us < b->since_us ? -1 : 1;
        return problem_compare(a, b);
}

void problem_list_sort_by_priority(struct problem_list *list)
{
        if (list->count > 1)
                qsort(list->item, list->count, sizeof(*list->item), compare_by_priority);
}

static void put_long_text(struct writer *w, const char *text)
{
        uint8_t *part = writer_begin_part(w);

        if (strlen(text) >= PROBLEM_SHORT_TEXT_SIZE)
                writer_put_bytes(w, text, strlen(text));
        writer_end_part(w, part);
}

static void encode_problem(struct writer *w, const struct problem *p, bool with_long_texts)
{
        uint8_t *part = writer_begin_part(w);
        char text[PROBLEM_SHORT_TEXT_SIZE];

        writer_put_u8(w, (uint8_t)p->severity);
        writer_put_u8(
                w, (p->confirmed ? FLAG_CONFIRMED : 0) | (p->disqualifies ? FLAG_DISQUALIFIES_NODE : 0) |
                           (p->loses_data ? FLAG_LOSES_DATA : 0) | (with_long_texts ? FLAG_LONG_TEXTS : 0));
        writer_put_u64(w, (uint64_t)p->since_us);
        writer_put_text(w, p->code);
        writer_put_text(w, p->group);
        writer_put_text(w, p->object);
        writer_put_text(w, p->node);
        writer_put_text(w, text_abridge(text, sizeof(text), p->cause));
        writer_put_text(w, text_abridge(text, sizeof(text), p->remedy));
        if (with_long_texts) {
                put_long_text(w, p->cause);
                put_long_text(w, p->remedy);
        }
        writer_end_part(w, part);
}

int problem_list_encode(const struct problem_list *list, uint8_t **ret_bytes, size_t *ret_n)
{
        size_t size = list->count * (ENTRY_SIZE_MAX + 2 * (PROBLEM_TEXT_SIZE + 2)) + 1;
        uint8_t *bytes = malloc(size);
        struct writer w;

        if (!bytes)
                return -ENOMEM;
        writer_init(&w, bytes, size);
        for (size_t i = 0; i < list->count; i++) {
                const struct problem *p = &list->item[i];
                const struct writer before = w;
                encode_problem(&w, p,
                               strlen(p->cause) >= PROBLEM_SHORT_TEXT_SIZE ||
                                       strlen(p->remedy) >= PROBLEM_SHORT_TEXT_SIZE);
                if ((size_t)(w.at - bytes) + (list->count - i - 1) * ENTRY_SIZE_MAX > TRANSFER_BYTES_MAX) {
                        w = before;
                        encode_problem(&w, p, false);
                }
        }
        assert(!w.failed);
        *ret_bytes = bytes;
        *ret_n = (size_t)(w.at - bytes);
        return 0;
}

/* Keeps the short text if the long one is empty, or too long for this release. */
static void get_long_text(struct reader *r, char text[static PROBLEM_TEXT_SIZE])
{
        size_t n = reader_get_u16(r);
        const uint8_t *bytes = reader_get_bytes(r, n);

        if (!bytes || n == 0 || n >= PROBLEM_TEXT_SIZE)
                return;
        memcpy(text, bytes, n);
        text[n] = '\0';
        text_sanitize(text);
}

/* Decodes one problem. Any bytes after the known members come from a later release, and are ignored. */
static bool decode_problem(struct reader *r, struct problem *p)
{
        uint8_t severity = reader_get_u8(r), flags = reader_get_u8(r);

        *p = (struct problem){.severity = severity < SEVERITY_SERVICE_DOWN ? severity : SEVERITY_SERVICE_DOWN,
                              .confirmed = flags & FLAG_CONFIRMED,
                              .disqualifies = flags & FLAG_DISQUALIFIES_NODE,
                              .loses_data = flags & FLAG_LOSES_DATA,
                              .since_us = (int64_t)(reader_get_u64(r) & INT64_MAX)};
        reader_get_text(r, p->code, sizeof(p->code));
        reader_get_text(r, p->group, sizeof(p->group));
        reader_get_text(r, p->object, sizeof(p->object));
        reader_get_text(r, p->node, sizeof(p->node));
        reader_get_text(r, p->cause, sizeof(p->cause));
        reader_get_text(r, p->remedy, sizeof(p->remedy));
        if (flags & FLAG_LONG_TEXTS) {
                get_long_text(r, p->cause);
                get_long_text(r, p->remedy);
        }
        return !r->failed;
}

int problem_list_decode(struct problem_list *list, const uint8_t *bytes, size_t n)
{
        struct reader r, part;
        struct problem p;
        int error = 0;

        list->count = 0;
        reader_init(&r, bytes, n);
        while (!error && reader_remaining(&r) > 0) {
                reader_get_part(&r, &part);
                bool valid =
                        !r.failed && list->count < PROBLEM_REPORT_ENTRIES_MAX && decode_problem(&part, &p);
                error = valid ? problem_list_append(list, &p) : -EBADMSG;
        }
        if (error)
                problem_list_free(list);
        return error;
}
