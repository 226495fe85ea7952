/* The schedule, the encoding and the results of the packet size tests (size_test.h). */
#include "net/heartbeat/size_test.h"

#include "net/heartbeat/packet.h"
#include "net/heartbeat/section.h"

#include <string.h>

#define TEST_INTERVAL  span_s(20)
#define RETRY_INTERVAL span_s(2)
/* A link counts as dropping large packets after this many lost test packets in a row, so that random loss is
 * not mistaken for a size limit. */
#define LOSSES_TO_CONFIRM_SIZE_LIMIT 6

static bool request_is_due(const struct size_test *t, instant now)
{
        bool passed = t->announced;

        for (int i = 0; i < WINDOW_LINKS_MAX; i++)
                passed &= t->link[i].missed == 0;
        return t->requested.us == 0 ||
               instant_reached(now, instant_add(t->requested, passed ? TEST_INTERVAL : RETRY_INTERVAL));
}

bool size_test_next_section(struct size_test *t, instant now, uint16_t padding,
                            struct size_test_section *ret_section)
{
        bool request = padding > 0 && request_is_due(t, now);

        /* Never put the size test section into two heartbeats in a row. The section displaces the piggybacked
         * data, which would otherwise never be sent. */
        t->in_last_heartbeat = !t->in_last_heartbeat && (request || t->pending_padding);
        if (!t->in_last_heartbeat)
                return false;
        *ret_section = (struct size_test_section){.request = request ? padding : 0,
                                                  .announcement = t->pending_padding};
        t->pending_padding = 0;
        if (request) {
                t->requested = now;
                t->announced = false;
        }
        return true;
}

static size_t append_section(uint8_t *body, size_t n, const struct size_test_section *section, size_t zeros)
{
        struct writer w;

        writer_init(&w, body + n, PACKET_BODY_MAX - n);
        uint8_t *content = writer_begin_field(&w, SECTION_SIZE_TEST);
        writer_put_u16(&w, section->request);
        writer_put_u16(&w, section->announcement);
        if (w.failed || w.at == w.end)
                return n;
        if (zeros > (size_t)(w.end - w.at))
                zeros = (size_t)(w.end - w.at);
        memset(w.at, 0, zeros);
        w.at += zeros;
        writer_end_part(&w, content);
        return (size_t)(w.at - body);
}

size_t size_test_append_section(uint8_t *body, size_t n, const struct size_test_section *section)
{
        return append_section(body, n, section, 0);
}

size_t size_test_append_padding(uint8_t *body, size_t n, uint16_t padding)
{
        return append_section(body, n, &(struct size_test_section){0}, padding);
}

/* Reads the size test section, if the body has one. *ret_rest is the number of bytes after its fixed
 * members. */
static bool find_section(const uint8_t *body, size_t n, struct size_test_section *ret_section,
                         size_t *ret_rest)
{
        struct reader r;

        if (!packet_find_section(body, n, SECTION_SIZE_TEST, &r))
                return false;
        ret_section->request = reader_get_u16(&r);
        ret_section->announcement = reader_get_u16(&r);
        *ret_rest = reader_remaining(&r);
        return !r.failed;
}

bool size_test_is_test_packet(const uint8_t *body, size_t n)
{
        struct size_test_section section;
        size_t rest;

        return find_section(body, n, &section, &rest) && rest > 0;
}

void size_test_record_success(struct size_test *t, int link)
{
        t->link[link].missed = 0;
}

void size_test_receive(struct size_test *t, int link, struct incarnation peer, const uint8_t *body, size_t n)
{
        struct size_test_section section;
        size_t rest;

        if (peer.boot != t->peer.boot || peer.core != t->peer.core)
                *t = (struct size_test){.peer = peer};
        if (!find_section(body, n, &section, &rest))
                return;
        if (section.request > 0)
                t->pending_padding = section.request;
        if (section.announcement == 0)
                return;
        size_t size = n + section.announcement < PACKET_BODY_MAX ? n + section.announcement : PACKET_BODY_MAX;
        t->announced = true;
        t->link[link].size = (uint16_t)(PACKET_HEADER_SIZE + size + PACKET_TAG_SIZE);
        if (t->link[link].missed < LOSSES_TO_CONFIRM_SIZE_LIMIT)
                t->link[link].missed++;
}

size_t size_test_dropped_packet_size(const struct size_test *t, int link)
{
        return t->link[link].missed == LOSSES_TO_CONFIRM_SIZE_LIMIT ? t->link[link].size : 0;
}
