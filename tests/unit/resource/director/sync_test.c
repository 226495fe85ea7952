/* The messages of a replay are those of the samples, and a standby knows when it has all of them. */
#include "director/ipvs/sync.c" /* NOLINT(bugprone-suspicious-include) */

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define TOKEN 0x0123456789abcdef

static char list[] =
        "Pro FromIP   FPrt ToIP     TPrt DestIP   DPrt State       Expires PEName PEData\n"
        "TCP 0A000009 C001 0A00006F 0050 C0A8000B 1F90 ESTABLISHED     899\n"
        "TCP 0A000009 C002 0A00006F 0050 C0A8000B 1F90 TIME_WAIT       100\n"
        "TCP 0A000009 C003 0A00006F 0050 C0A8000C 1F90 ESTABLISHED     899\n"
        "TCP 0A000009 0000 0A00006F 0050 C0A8000B 1F90 ASSURED          12\n"
        "TCP 0A000009 C004 0A000070 7530 C0A8000D 7530 FIN_WAIT         59\n"
        "IP  0A000009 0000 00000015 0000 C0A8000D 0000 NONE             12\n"
        "UDP fd00:0000:0000:0000:0000:0000:0000:0009 C005 fd00:0000:0000:0000:0000:0000:0000:0111 0035 "
        "fd00:0000:0000:0000:0000:0000:0000:0011 0035 UDP             299\n";

static void add_service(struct lb_table *t, struct virtual_service s, const char *address, const char *server,
                        enum forward_method forward)
{
        struct real_server r = {.forward = forward};

        assert_int_equal(ip_parse(server, &r.ip), 0);
        assert_true(!address || ip_parse(address, &s.key.ip) == 0);
        s.key.family = r.ip.family;
        assert_int_equal(lb_service_add_server(lb_table_add_service(t, &s), &r), 0);
}

static size_t read_sample(const char *path, uint8_t sample[static MESSAGE_MAX])
{
        auto_fclose FILE *file = file_open_stream(path);
        char line[256];
        size_t n = 0;
        int used;

        assert_non_null(file);
        while (fgets(line, sizeof(line), file))
                for (const char *at = line; sscanf(at, " %2hhx%n", &sample[n], &used) == 1; at += used)
                        n++;
        return n;
}

static void test_replay_equals_the_recorded_one(void **state)
{
        auto_close int fd = socket(AF_INET, SOCK_DGRAM, 0);
        struct ipvs_sync s = {
                .fd = fd, .id = 7, .token = TOKEN, .group = {AF_INET, 0, {htonl(INADDR_LOOPBACK)}}};
        auto_fclose FILE *file = fmemopen(list, strlen(list), "r");
        uint8_t sent[MESSAGE_MAX], sample[MESSAGE_MAX];
        socklen_t size = sizeof(s.group);
        const struct virtual_service *twin;

        assert_int_equal(bind(fd, (struct sockaddr *)&s.group, size), 0);
        assert_int_equal(getsockname(fd, (struct sockaddr *)&s.group, &size), 0);
        add_service(
                &s.table,
                (struct virtual_service){.key = {.protocol = IPPROTO_TCP, .port = 80}, .persistence_s = 300},
                "10.0.0.111", "192.168.0.11", FORWARD_MASQ);
        add_service(&s.table, (struct virtual_service){.key.mark = 21, .persistence_s = 900}, nullptr,
                    "192.168.0.13", FORWARD_DIRECT);
        add_service(&s.table, (struct virtual_service){.key = {.protocol = IPPROTO_UDP, .port = 53}},
                    "fd00::111", "fd00::11", FORWARD_TUNNEL);
        assert_true(lb_table_sort(&s.table, &twin));
        send_connections(&s, file);
        size_t n = read_sample(SAMPLES "/sync-replay-token.hex", sample);
        assert_int_equal(recv(fd, sent, sizeof(sent), 0), n);
        assert_memory_equal(sent, sample, n);
        lb_table_free(&s.table);
}

static void test_standby_waits_for_a_replay_without_gaps(void **state)
{
        static struct director d;
        struct ipvs_sync s = {.d = &d, .switchover_until = INSTANT_NEVER};

        d.ipvs.sync = &s;
        assert_true(director_lacks_connections(&d));
        assert_false(director_awaits_connections(&d).reason[0]);
        on_message(&s, 2, FROM_ACTIVE | LAST_PART);
        assert_true(director_awaits_connections(&d).reason[0]);
        on_message(&s, 1, FROM_ACTIVE);
        on_message(&s, 3, FROM_ACTIVE | LAST_PART);
        assert_true(director_awaits_connections(&d).reason[0]);
        s.wait_until = instant_now();
        assert_false(director_awaits_connections(&d).reason[0]);
        assert_true(director_lacks_connections(&d));

        on_message(&s, 1, FROM_ACTIVE);
        on_message(&s, 0, FROM_ACTIVE);
        on_message(&s, 2, FROM_ACTIVE | LAST_PART);
        assert_false(director_awaits_connections(&d).reason[0] || director_lacks_connections(&d));

        s.active_until = instant_now();
        on_message(&s, 0, FROM_ACTIVE);
        assert_true(director_awaits_connections(&d).reason[0]);
        on_message(&s, 0, HAS_STOPPED);
        assert_false(director_awaits_connections(&d).reason[0]);
}

static bool is_peer_token(void *user, uint64_t token)
{
        return token == *(uint64_t *)user;
}

static bool counts_as_replay(uint64_t peer_token)
{
        static struct director d;
        struct ipvs_sync s = {.d = &d, .id = 7};
        uint8_t sample[MESSAGE_MAX];

        d = (struct director){.setup = {.is_peer_token = is_peer_token, .user = &peer_token}};
        handle_datagram(&s, sample, read_sample(SAMPLES "/sync-replay-token.hex", sample));
        d.setup.user = nullptr;
        return d.ipvs.has_connections;
}

static void test_replay_counts_only_with_the_token_of_a_peer(void **state)
{
        assert_true(counts_as_replay(TOKEN));
        assert_false(counts_as_replay(TOKEN + 1));
}

int main(void)
{
        const struct CMUnitTest tests[] = {cmocka_unit_test(test_replay_equals_the_recorded_one),
                                           cmocka_unit_test(test_replay_counts_only_with_the_token_of_a_peer),
                                           cmocka_unit_test(test_standby_waits_for_a_replay_without_gaps)};

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
