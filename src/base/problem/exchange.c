/* Decides when this node's problems are sent again, and decodes those of the other nodes. */
#include "base/problem/exchange.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* Minimum interval between two problem reports that list the same problems and differ only in the texts of
 * causes and remedies. */
#define TEXT_UPDATE_INTERVAL span_s(5)

struct problem_exchange {
        struct transfer *transfer;
        bool published;
        instant published_at;
        struct problem_list report;
        struct {
                bool is_valid;
                struct problem_list report;
        } peer[PROBLEM_PEERS_MAX];
};

struct problem_exchange *problem_exchange_new(uint32_t instance)
{
        struct problem_exchange *exchange = calloc(1, sizeof(*exchange));

        if (exchange)
                exchange->transfer = transfer_new(instance);
        if (exchange && exchange->transfer)
                return exchange;
        free(exchange);
        return nullptr;
}

void problem_exchange_reset_peer(struct problem_exchange *exchange, int peer)
{
        transfer_reset_peer(exchange->transfer, peer);
        problem_list_free(&exchange->peer[peer].report);
}

void problem_exchange_free(struct problem_exchange *exchange)
{
        if (!exchange)
                return;
        for (int i = 0; i < PROBLEM_PEERS_MAX; i++)
                problem_exchange_reset_peer(exchange, i);
        problem_list_free(&exchange->report);
        transfer_free(exchange->transfer);
        free(exchange);
}

enum report_difference { REPORTS_EQUAL, TEXTS_DIFFER, PROBLEMS_DIFFER };

static enum report_difference compare_reports(const struct problem_list *before,
                                              const struct problem_list *after)
{
        enum report_difference result = REPORTS_EQUAL;

        if (before->count != after->count)
                return PROBLEMS_DIFFER;
        for (size_t i = 0; i < after->count; i++) {
                const struct problem *a = &before->item[i], *b = &after->item[i];
                if (problem_compare(a, b) != 0 || a->severity != b->severity ||
                    a->confirmed != b->confirmed || a->disqualifies != b->disqualifies ||
                    a->loses_data != b->loses_data || a->since_us != b->since_us)
                        return PROBLEMS_DIFFER;
                if (strcmp(a->cause, b->cause) != 0 || strcmp(a->remedy, b->remedy) != 0)
                        result = TEXTS_DIFFER;
        }
        return result;
}

static bool should_send_new_report(const struct problem_exchange *exchange, const struct problem_list *report,
                                   instant now)
{
        if (!exchange->published)
                return true;
        enum report_difference difference = compare_reports(&exchange->report, report);
        if (difference == REPORTS_EQUAL || transfer_is_pending(exchange->transfer, now))
                return false;
        return difference == PROBLEMS_DIFFER ||
               instant_reached(now, instant_add(exchange->published_at, TEXT_UPDATE_INTERVAL));
}

int problem_exchange_publish(struct problem_exchange *exchange, const struct problem_list *report,
                             instant now)
{
        struct problem_list copy = {0};
        uint8_t *bytes = nullptr;
        size_t size = 0;
        int error = 0;

        assert(report->count <= PROBLEM_REPORT_ENTRIES_MAX);
        if (!should_send_new_report(exchange, report, now))
                return 0;
        for (size_t i = 0; !error && i < report->count; i++)
                error = problem_list_append(&copy, &report->item[i]);
        if (!error)
                error = problem_list_encode(report, &bytes, &size);
        if (error) {
                problem_list_free(&copy);
                return error;
        }
        problem_list_free(&exchange->report);
        exchange->report = copy;
        exchange->published = true;
        exchange->published_at = now;
        transfer_publish(exchange->transfer, bytes, size, now);
        return 0;
}

bool problem_exchange_write(struct problem_exchange *exchange, int peer, instant now, struct writer *w)
{
        return transfer_write(exchange->transfer, peer, now, w);
}

bool problem_exchange_read(struct problem_exchange *exchange, int peer, instant now, struct reader *r)
{
        size_t size;

        if (!transfer_read(exchange->transfer, peer, now, r))
                return false;
        const uint8_t *bytes = transfer_peer_report(exchange->transfer, peer, now, span_s(1), &size);
        exchange->peer[peer].is_valid =
                bytes && problem_list_decode(&exchange->peer[peer].report, bytes, size) == 0;
        return true;
}

const struct problem_list *problem_exchange_peer_report(const struct problem_exchange *exchange, int peer,
                                                        instant now, span max_age)
{
        size_t size;

        return exchange->peer[peer].is_valid &&
                               transfer_peer_report(exchange->transfer, peer, now, max_age, &size)
                       ? &exchange->peer[peer].report
                       : nullptr;
}
