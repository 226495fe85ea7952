/* Recorded messages between haven-core and its smaller helpers. Most are structs, so their layout is the format. */
#include "recording.h"

#include "director/nft/backend.c" /* NOLINT(bugprone-suspicious-include) */

#include "base/cleanup.h"
#include "base/text.h"
#include "director/nft/protocol.h"
#include "director/saved_state.h"
#include "net/address/lease_gate/maps.h"
#include "net/cloud/ipc.h"
#include "net/tcp/ipc.h"
#include "quorum/disk/ipc.h"

#include <string.h>

#define CLOUD    "4301bd2a/cloud-helper.txt"
#define TCP      "4301bd2a/tcp-helper.txt"
#define DIRECTOR "4301bd2a/director.txt"
#define FILTER   "4301bd2a/lease-filter.txt"

enum { ALPHA, BETA };

static void assert_ip(const struct ip *ip, const char *expected)
{
        char text[IP_TEXT_SIZE];

        assert_string_equal(ip_format(ip, text), expected);
}

static void test_cloud_helper(void **state)
{
        const struct cloud_request_message *m = recording_get_struct(CLOUD, "request", sizeof(*m));
        const struct cloud_reply *question = recording_get_struct(CLOUD, "question", sizeof(*question));
        const struct cloud_permission *permission =
                recording_get_struct(CLOUD, "permission", sizeof(*permission));
        const struct cloud_reply_message *r = recording_get_struct(CLOUD, "reply", sizeof(*r));

        assert_true(m->request.version == CLOUD_IPC_VERSION && m->request.operation == CLOUD_ASSIGN);
        assert_non_null(strstr(m->request.account.credentials, "/hetzner-floating.credentials"));
        assert_string_equal(m->request.account.url, "http://10.77.0.254:54721/v1");
        assert_string_equal(m->request.account.metadata_url, "http://10.77.0.254:54721/metadata");
        assert_string_equal(m->request.account.node, "beta");
        assert_ip(&m->request.vip.ip, "203.0.113.10");
        assert_string_equal(m->request.vip.device, "front");
        assert_true(m->request.vip.type == 1 && m->request.vip.prefix == 32 &&
                    m->request.vip.timeout.us == span_s(120).us);
        assert_string_equal(m->ids.own_id, "1002");
        assert_string_equal(m->ids.address_id, "3");
        assert_string_equal(m->session.file, "hetznerTokenOfTheLab0123456789\n");
        assert_true(question->result == CLOUD_NEEDS_PERMISSION && permission->until.us == 0x65f97214);
        assert_true(r->reply.result == CLOUD_OK && r->reply.calls == 1 && r->reply.accepted == 1);
        assert_string_equal(r->ids.action, "2");
        assert_true(r->ids.action_began.us == 0x657339f1 && r->ids.has_primary_ip == 1);
}

static void test_companions_of_a_check(void **state)
{
        const struct cloud_request_message *m =
                recording_get_struct("55e97e63/cloud-companions.txt", "request", sizeof(*m));

        assert_true(m->request.operation == CLOUD_CHECK_ASSIGNABLE && m->companion_count == 1);
        assert_ip(&m->request.vip.ip, "10.77.0.111");
        assert_ip(&m->companion[0], "10.77.0.112");
}

static void test_lease_filter(void **state)
{
        const struct gate_key *key = recording_get_struct(FILTER, "gate_guarded/key", sizeof(*key));
        const struct gate_entry *entry = recording_get_struct(FILTER, "gate_guarded/value", sizeof(*entry));
        const struct gate_shared *shared =
                recording_get_struct(FILTER, "gate_bpf.bss/value", sizeof(*shared));

        assert_memory_equal(key->bytes + 10, "\xff\xff\x0a\x4d\x00\x6f", 6);
        assert_true(entry->mode == GATE_LEASED && entry->prefix == 24 && !entry->has_handover);
        assert_true(shared->lease_end_ns == 4316103295000 && shared->instance == 0x8a8f9e6a &&
                    !shared->has_macs);
}

static void test_disk_helper(void **state)
{
        static struct disk_shared_memory aligned;
        struct disk_shared_memory *m = &aligned;
        const uint8_t *packet;
        uint64_t number;
        size_t n;

        memcpy(m, recording_get_struct("4301bd2a/disk-helper.txt", "memory", sizeof(*m)), sizeof(*m));
        assert_string_equal(m->header.cluster, "lab");
        assert_true(m->header.node_count == 2 && m->header.made == 0x6b3a4267 && m->direct &&
                    !m->block_device);
        assert_true(m->read_began_us == 0x64861107 && m->read_ended_us == 0x64861133 && m->read_error == 0);
        assert_true(m->write_n == 0 && m->outbox_n[BETA] == DISK_BLOCK_SIZE &&
                    m->read_n[BETA][1] == DISK_BLOCK_SIZE);
        assert_int_equal(
                disk_message_decode(m->outbox[BETA], m->outbox_n[BETA], m->header.uuid, &number, &packet, &n),
                DISK_OK);
        assert_true(number == 0x1d7c74652e49051b && n == 179);
        assert_int_equal(
                disk_message_decode(m->inbox[BETA], m->inbox_n[BETA], m->header.uuid, &number, &packet, &n),
                DISK_OK);
        assert_int_equal(n, 158);
        assert_memory_equal(packet, "HAVN\1", 5);
}

static void test_tcp_helper(void **state)
{
        const struct tcp_setup *setup = recording_get_struct(TCP, "setup", sizeof(*setup));
        const struct tcp_state *s = recording_get_struct(TCP, "state", sizeof(*s));
        const struct tcp_report *report = recording_get_struct(TCP, "report", sizeof(*report));
        const int web = 1;

        assert_true(setup->keys.count == 1 && setup->port == 694 && setup->self == ALPHA);
        assert_true(setup->node_id[ALPHA] == text_hash("alpha") && setup->node_id[BETA] == text_hash("beta"));
        assert_ip(&setup->link_address[BETA][1], "10.77.1.2");
        assert_true(setup->address_count == 1 && setup->address[0].group == web &&
                    !setup->address[0].is_translated);
        assert_ip(&setup->address[0].ip, "10.77.0.111");
        assert_true(s->links[BETA] == 3 && s->keeping == 1U << web && s->group[web].recipients == 1 << BETA);
        assert_true(s->group[web].role == TCP_ROLE_STANDBY && s->group[web].settled_on == -1);
        assert_true(report->type == TCP_REPORT_STATUS && report->silent == 0 && !report->is_full);
}

static void test_director(void **state)
{
        struct recording input = recording_get(DIRECTOR, "input");
        auto_fclose FILE *from = fmemopen((void *)input.text, input.size, "r");
        struct drain_list drains;
        struct lb_table table;
        char line[32];

        assert_string_equal(fgets(line, sizeof(line), from), "changes 1\n");
        for (uint32_t weight = 0; weight < 2; weight++) { /* the wanted table, and then the present one */
                assert_int_equal(nft_protocol_read_table(from, &table), 0);
                const struct virtual_service *s = table.service;
                assert_true(table.count == 1 && s->key.protocol == IPPROTO_TCP && s->key.port == 80);
                assert_true(s->persistence_s == 300 && s->mask_bits == 32 && s->count == 2);
                assert_string_equal(s->scheduler, "wrr");
                assert_ip(&s->key.ip, "10.77.0.111");
                assert_ip(&s->server[0].ip, "10.77.0.200");
                assert_true(s->server[0].port == 7777 && s->server[0].weight == 5 &&
                            s->server[1].weight == weight);
                lb_table_free(&table);
        }
        assert_int_equal(fgetc(from), EOF);

        director_load_drains(recording_save(recording_get(DIRECTOR, "director.lb.front.drained"), "drained"),
                             &drains);
        assert_true(drains.count == 1 && drains.server[0].port == 80 && !drains.server[0].exception);
        assert_ip(&drains.server[0].ip, "10.77.0.202");
        director_drains_free(&drains);
}

/* A restarted director keeps the kernel's table if the saved hash is that of the table that it wants. */
static void test_digests_of_a_table(void **state)
{
        struct recording input = recording_get(DIRECTOR, "input");
        const char *first_table = strchr(input.text, '\n') + 1;
        auto_fclose FILE *from = fmemopen((void *)first_table, strlen(first_table), "r");
        static struct director d;
        struct saved_state saved;
        struct lb_table table;

        recording_save(recording_get(DIRECTOR, "director.lb.front.nft"), "front.nft");
        text_format(d.state_prefix, sizeof(d.state_prefix), "%s/front", recording_directory());
        assert_true(load_saved_state(&d, &saved));
        assert_string_equal(saved.digest, "d8c9c58de035d685");
        assert_int_equal(nft_protocol_read_table(from, &table), 0);
        assert_int_equal(hash_table_contents(&table), saved.table_hash);
        lb_table_free(&table);
}

static void test_services_of_a_director(void **state)
{
        struct recording r = recording_get("4301bd2a/director-services.txt", "services");
        struct lb_table table;

        director_load_services(recording_save(r, "services"), &table);
        assert_int_equal(table.count, 3);
        const struct lb_service_key *tcp = &table.service[0].key, *udp = &table.service[1].key;
        assert_true(tcp->protocol == IPPROTO_TCP && tcp->port == 80);
        assert_ip(&tcp->ip, "10.77.0.111");
        assert_true(udp->protocol == IPPROTO_UDP && udp->port == 53);
        assert_ip(&udp->ip, "2001:db8::111");
        assert_true(table.service[2].key.family == AF_INET6 && table.service[2].key.mark == 21);
        lb_table_free(&table);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_cloud_helper),
                cmocka_unit_test(test_disk_helper),
                cmocka_unit_test(test_tcp_helper),
                cmocka_unit_test(test_director),
                cmocka_unit_test(test_companions_of_a_check),
                cmocka_unit_test(test_lease_filter),
                cmocka_unit_test(test_digests_of_a_table),
                cmocka_unit_test(test_services_of_a_director),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
