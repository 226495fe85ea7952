/* The connection table of haven-tcp, and its copy on another node over an unreliable network. */
#include "../../cluster/sample.h"
#include "net/tcp/stream.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define SESSION_OFFSET 9
#define TOKEN_OFFSET   17
#define QUEUE_MAX      256

static struct network {
        struct table *table[2];
        struct stream *stream[2];
        struct datagram {
                int to;
                size_t size;
                uint8_t bytes[STREAM_MESSAGE_MAX];
        } queue[QUEUE_MAX], last;
        size_t queued, orphans;
        uint64_t seed;
        instant now;
} net;

static void enqueue(void *user, int node, const uint8_t *bytes, size_t n, bool is_retry)
{
        net.last = (struct datagram){.to = node, .size = n};
        memcpy(net.last.bytes, bytes, n);
        if (net.queued < QUEUE_MAX)
                net.queue[net.queued++] = net.last;
}

static bool count_orphan(void *user, int node, const struct connection *id, bool is_orphan)
{
        net.orphans += is_orphan;
        return false;
}

static void restart(int node)
{
        stream_free(net.stream[node]);
        net.stream[node] = stream_new(&(struct stream_setup){.table = net.table[node],
                                                             .own_id = 10 + (uint32_t)node,
                                                             .peer_id = 11 - (uint32_t)node,
                                                             .send = enqueue,
                                                             .offer = count_orphan,
                                                             .node = 1 - node});
        stream_resume(net.stream[node], net.now);
}

static int set_up(void **state)
{
        net = (struct network){.seed = 1, .now = {1000000}, .table = {table_new(), table_new()}};
        restart(0);
        restart(1);
        return 0;
}

static int tear_down(void **state)
{
        for (int node = 0; node < 2; node++) {
                stream_free(net.stream[node]);
                free(net.table[node]);
        }
        return 0;
}

static struct connection numbered(uint32_t number)
{
        const uint32_t local[4] = {1, 2, 3, 4}, peer[4] = {number, 5, 6, 7};
        int family = number % 3 ? AF_INET : AF_INET6;

        return (struct connection){connection_pack_address(family, local),
                                   connection_pack_address(family, peer), 80, (uint16_t)number};
}

static void toggle(uint32_t number)
{
        struct connection id = numbered(number);
        struct table_entry *e = table_find(net.table[0], &id);

        if (e)
                table_remove(net.table[0], e);
        else
                e = table_add(net.table[0], &id, 0);
        stream_mark(net.stream[0], (uint32_t)(e - net.table[0]->entry));
}

/* Lets 20 ms pass. Each datagram is lost, delayed or repeated with the given probability each. */
static bool step(unsigned percent)
{
        static struct datagram arriving[QUEUE_MAX];
        bool is_busy = false;

        net.now = instant_add(net.now, span_ms(20));
        for (int node = 0; node < 2; node++)
                is_busy |= instant_before(stream_flush(net.stream[node], net.now), INSTANT_NEVER);
        size_t count = net.queued;
        memcpy(arriving, net.queue, count * sizeof(*arriving));
        net.queued = 0;
        for (const struct datagram *d = arriving; d < arriving + count; d++) {
                uint64_t fate = sample_number(&net.seed) % 100;
                if (fate >= percent && fate < 3 * (uint64_t)percent)
                        enqueue(nullptr, d->to, d->bytes, d->size, false);
                if (fate >= 2 * (uint64_t)percent)
                        assert_true(stream_receive(net.stream[d->to], d->bytes, d->size, net.now));
        }
        return is_busy || count > 0;
}

static void check_copy(void)
{
        uint32_t count;

        for (int i = 0; step(0); i++)
                assert_true(i < 2000);
        const struct connection *list = stream_get_list(net.stream[1], &count);
        for (uint32_t slot = 0; slot < net.table[0]->used; slot++) {
                const struct connection *id = &net.table[0]->entry[slot].id;
                if (id->local_port)
                        assert_true(slot < count && memcmp(&list[slot], id, sizeof(*id)) == 0);
                else
                        assert_true(slot >= count || !list[slot].local_port);
        }
}

static void the_copy_converges_despite_loss_and_restarts(void **state)
{
        for (int round = 0; round < 40; round++) {
                for (int i = 0; i < 50; i++) {
                        for (int j = 0; j < 40; j++)
                                toggle((uint32_t)(sample_number(&net.seed) % 3000));
                        if (sample_number(&net.seed) % 40 == 0)
                                restart((int)(sample_number(&net.seed) % 2));
                        step(15);
                }
                check_copy();
        }
}

static void a_full_table_keeps_the_oldest_and_is_copied(void **state)
{
        struct connection extra = numbered(TCP_CONNECTIONS_MAX), first = numbered(0);

        for (uint32_t i = 0; i < TCP_CONNECTIONS_MAX; i++)
                toggle(i);
        assert_null(table_add(net.table[0], &extra, 0));
        assert_non_null(table_find(net.table[0], &first));
        check_copy();
        toggle(7);
        toggle(TCP_CONNECTIONS_MAX);
        check_copy();
}

static void the_old_list_is_handed_on_when_the_sender_restarts(void **state)
{
        for (uint32_t i = 0; i < 100; i++)
                toggle(i);
        check_copy();
        assert_int_equal(net.orphans, 0);
        for (uint32_t i = 0; i < 100; i++)
                toggle(i);
        restart(0);
        check_copy();
        assert_int_equal(net.orphans, 100);
}

static void recorded_messages_change_nothing(void **state)
{
        static struct datagram recorded[20];
        size_t count = 0;

        toggle(1);
        do {
                stream_flush(net.stream[0], net.now);
                for (size_t i = 0; i < net.queued && count < 20; i++)
                        recorded[count++] = net.queue[i];
        } while (step(0));
        toggle(1);
        toggle(2);
        restart(0);
        check_copy();
        for (const struct datagram *d = recorded; d < recorded + count; d++)
                stream_receive(net.stream[d->to], d->bytes, d->size, net.now);
        check_copy();
        assert_int_equal(net.orphans, 1);
}

static void a_receiver_that_does_not_answer_is_silent(void **state)
{
        check_copy();
        net.now = instant_add(net.now, span_s(100));
        toggle(1);
        step(100);
        assert_false(stream_is_silent(net.stream[0], net.now));
        for (int i = 0; i < 200; i++)
                step(100);
        assert_true(stream_is_silent(net.stream[0], net.now));
        check_copy();
        assert_false(stream_is_silent(net.stream[0], net.now));
}

static void the_recorded_sample_is_read_and_written(void **state)
{
        uint8_t sample[STREAM_MESSAGE_MAX], ack[STREAM_MESSAGE_MAX];
        size_t size = sample_golden(GOLDEN "/changes-1.hex", sample, sizeof(sample));
        char text[IP_TEXT_SIZE];
        uint32_t count;

        assert_false(stream_receive(net.stream[0], sample, size, net.now));
        assert_true(stream_receive(net.stream[1], sample, size, net.now));
        assert_null(stream_get_list(net.stream[1], &count)); /* The token was not the receiver's. */
        memcpy(sample + TOKEN_OFFSET, net.last.bytes + TOKEN_OFFSET, 8);
        assert_false(stream_receive(net.stream[1], sample, size - 1, net.now));
        assert_true(stream_receive(net.stream[1], sample, size, net.now));
        const struct connection *list = stream_get_list(net.stream[1], &count);
        assert_int_equal(count, 3);
        struct ip local = connection_unpack_address(&list[0].local),
                  peer = connection_unpack_address(&list[2].peer);
        assert_string_equal(ip_format(&local, text), "10.77.0.111");
        assert_string_equal(ip_format(&peer, text), "fd77::200");
        assert_true(list[0].local_port == 5432 && !list[1].local_port && list[2].peer_port == 50001);
        net.queued = 0;
        stream_flush(net.stream[1], net.now);
        assert_int_equal(net.queue[0].size, sample_golden(GOLDEN "/ack-1.hex", ack, sizeof(ack)));
        assert_memory_equal(net.queue[0].bytes, ack, net.queue[0].size);

        for (uint32_t slot = 0; slot < count; slot++) {
                table_add(net.table[0], &list[slot], 0);
                stream_mark(net.stream[0], slot);
        }
        stream_flush(net.stream[0], net.now);
        memcpy(sample + SESSION_OFFSET, net.last.bytes + SESSION_OFFSET, 16);
        assert_int_equal(net.last.size, size);
        assert_memory_equal(net.last.bytes, sample, size);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(the_copy_converges_despite_loss_and_restarts, set_up,
                                                tear_down),
                cmocka_unit_test_setup_teardown(a_full_table_keeps_the_oldest_and_is_copied, set_up,
                                                tear_down),
                cmocka_unit_test_setup_teardown(the_old_list_is_handed_on_when_the_sender_restarts, set_up,
                                                tear_down),
                cmocka_unit_test_setup_teardown(recorded_messages_change_nothing, set_up, tear_down),
                cmocka_unit_test_setup_teardown(a_receiver_that_does_not_answer_is_silent, set_up, tear_down),
                cmocka_unit_test_setup_teardown(the_recorded_sample_is_read_and_written, set_up, tear_down),
        };

        return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, nullptr, nullptr);
}
