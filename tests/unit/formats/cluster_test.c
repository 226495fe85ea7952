/* The recorded state of a node and of the arbiters. */
#include "recording.h"

#include "base/cleanup.h"
#include "base/io.h"
#include "base/parse.h"
#include "base/text.h"
#include "cluster/arbiter/cas_arbiter.h"
#include "net/heartbeat/packet.h"
#include "net/heartbeat/witness_protocol.h"
#include "quorum/etcd/ipc.h"
#include "state/shared_state.h"
#include "state/state_file.h"

#include <sys/mman.h>

#define STATE   "4301bd2a/state.txt"
#define HISTORY "next/history.txt"
#define BOOT    1798979569

enum { ALPHA, BETA };

static void assert_version(struct version v, uint32_t term, uint8_t author, uint32_t n)
{
        assert_true(v.term == term && v.author == author && v.n == n);
}

static void assert_assignment(const struct assignment *a, const char *group, uint8_t owner,
                              struct epoch epoch)
{
        assert_int_equal(a->group, text_hash(group));
        assert_int_equal(a->owner, owner);
        assert_int_equal(a->owner_boot, BOOT);
        assert_true(epoch_equal(a->epoch, epoch));
}

static void test_state_file(void **state)
{
        static struct persistent_state s;
        char error[STATE_ERROR_SIZE];
        uint64_t boot;

        recording_save(recording_get(STATE, "beta/boot"), "boot");
        recording_save(recording_get(STATE, "beta/cluster"), "cluster");
        assert_int_equal(state_read_boot_count(recording_directory(), &boot), 0);
        assert_int_equal(boot, BOOT);
        assert_int_equal(state_load(recording_directory(), &s, error), 0);
        assert_string_equal(s.node, "beta");
        assert_true(s.valid && s.term == 2 && s.voted_for == BETA && s.arbiter_watermark.term == 2);
        assert_version(s.committed, 2, BETA, 4);
        assert_version(s.arbiter_watermark.version, 2, BETA, 4);
        assert_version(s.document.version, 2, BETA, 4);
        assert_true(s.document.feature_level == 4 && s.document.voters == 3 && s.document.unknown_size == 0);
        assert_true(s.document.member_count == 2 && s.document.group_count == 2);
        assert_int_equal(s.document.timing.dead.us, span_s(10).us);
        assert_assignment(&s.document.group[0], "page", ALPHA, (struct epoch){1, 128});
        assert_assignment(&s.document.group[1], "web", BETA, (struct epoch){2, 129});
        assert_true(s.document.group[0].maintenance.on && s.document.group[1].move_target == BETA);

        assert_int_equal(state_save(recording_directory(), &s), 0);
        assert_file_as_recorded(recording_get(STATE, "beta/cluster"), "cluster");
}

static void test_shared_state(void **state)
{
        const struct shared_state *recorded =
                recording_get_struct("4301bd2a/shared-state.txt", "memory", SHARED_STATE_SIZE);
        auto_close int fd = memfd_create("sample", MFD_CLOEXEC);
        struct shared_state *s;
        struct ip ip;

        assert_int_equal(recorded->version, 8);
        assert_int_equal(io_write_all(fd, recorded, SHARED_STATE_SIZE), 0);
        assert_int_equal(shared_state_map(fd, &s), 0);
        assert_true(s->boot > 1700000000 && s->core == 1 && s->term == 1 && s->is_leader &&
                    s->heard == 1 << BETA);
        assert_true(s->last_ack_us > 0 && s->last_ack_us < s->next_wakeup_us);
        assert_in_range(shared_state_lease_end(s).us - s->next_wakeup_us, 1, span_s(10).us);
        assert_true(s->wake_fd > 2 && s->forced_releases == 0 && s->reset_wanted == 0 &&
                    s->watchdog_state == 0);
        assert_true(text_starts_with(s->cgroup_root, "/sys/fs/cgroup/haven"));

        struct shared_group *g = shared_group_find_or_add(s, text_hash("web"));
        assert_ptr_equal(g, &s->group[0]);
        assert_int_equal(shared_entry_get_state(&g->state), SHARED_ENTRY_HELD);
        assert_true(g->epoch_term == 1 && g->epoch_n > 0 && g->sealed_n == 0 && g->ownership == 3);
        assert_int_equal(ip_parse("10.77.0.111", &ip), 0);
        assert_ptr_equal(shared_address_find(s, &ip, 24, s->address[0].ifindex), &s->address[0]);
        assert_int_equal(shared_entry_get_state(&s->address[0].state), SHARED_ENTRY_HELD);

        assert_true(s->has_newest_state && s->has_extra_addresses && s->can_detach);
        shared_state_unmap(s);
}

static void test_witness_packets(void **state)
{
        struct recording r = recording_get("4301bd2a/witness-packets.txt", "request");
        struct witness_request request;
        struct witness_reply reply;
        uint8_t body[PACKET_BODY_MAX];

        assert_int_equal(witness_request_decode(r.bytes, r.size, &request), PACKET_ACCEPTED);
        assert_true(request.from == text_hash("alpha") && request.incarnation.boot == BOOT &&
                    request.incarnation.core == 2 && request.seq == 1 && request.run_id == 0);
        assert_true(request.type == 2 && request.term == 2 && request.dead.us == span_s(10).us);
        assert_version(request.newest, 1, ALPHA, 7);
        assert_version(request.watermark.version, 1, ALPHA, 2);
        assert_bytes_as_recorded(r, body, (size_t)witness_request_encode(&request, body, sizeof(body)));

        r = recording_get("4301bd2a/witness-packets.txt", "reply");
        assert_int_equal(witness_reply_decode(r.bytes, r.size, &reply), PACKET_ACCEPTED);
        assert_true(reply.to == text_hash("alpha") && reply.seq == 7 && reply.run_id == 0xf2e4428da41830ec);
        assert_true(reply.term == 2 && reply.highest_term == 2 && !reply.retry && !reply.state_lost);
        assert_int_equal(reply.age.us, 0xedd8);
        assert_version(reply.stored, 2, BETA, 3);
        assert_bytes_as_recorded(r, body, (size_t)witness_reply_encode(&reply, body, sizeof(body)));
}

static void assert_mark(struct history_mark mark, uint64_t lineage, uint64_t count)
{
        assert_int_equal(mark.lineage, lineage);
        assert_int_equal(mark.count, count);
}

static void test_history(void **state)
{
        const uint64_t first = 1799569657, second = 1799569723;
        static struct persistent_state s;
        static struct message m;
        struct witness_request request;
        struct witness_reply reply;
        uint8_t body[PACKET_BODY_MAX];
        char error[STATE_ERROR_SIZE];

        recording_save(recording_get(HISTORY, "cluster"), "cluster");
        assert_int_equal(state_load(recording_directory(), &s, error), 0);
        assert_true(!s.valid && s.history.reverted && s.history.lineage == second);
        assert_true(s.history.count == 18 && s.history.arbiter_count == 10);
        assert_true(s.history.peer[0].id == text_hash("alpha") && s.history.peer[0].count == 18);
        assert_mark(s.history.peer[0].heard, first, 14);
        assert_int_equal(state_save(recording_directory(), &s), 0);
        assert_file_as_recorded(recording_get(HISTORY, "cluster"), "cluster");

        struct recording r = recording_get(HISTORY, "heartbeat");
        assert_int_equal(packet_decode(r.bytes, r.size, &m), PACKET_ACCEPTED);
        assert_true(m.history.present && !m.history.reverted);
        assert_mark(m.history.own, first, 18);
        assert_mark(m.history.heard, first, 14);
        /* The recorded body ends with a size test, which is not a part of the message. */
        assert_int_equal(packet_encode(&m, body, sizeof(body)), r.size - 7);
        assert_memory_equal(body, r.bytes, r.size - 7);

        r = recording_get(HISTORY, "request");
        assert_int_equal(witness_request_decode(r.bytes, r.size, &request), PACKET_ACCEPTED);
        assert_true(request.has_mark);
        assert_mark(request.mark, second, 12);
        assert_bytes_as_recorded(r, body, (size_t)witness_request_encode(&request, body, sizeof(body)));

        r = recording_get(HISTORY, "reply");
        assert_int_equal(witness_reply_decode(r.bytes, r.size, &reply), PACKET_ACCEPTED);
        assert_true(reply.has_mark);
        assert_mark(reply.mark, second, 12);
        assert_bytes_as_recorded(r, body, (size_t)witness_reply_encode(&reply, body, sizeof(body)));
}

static void test_register_in_etcd(void **state)
{
        const struct etcd_request *request =
                recording_get_struct("4301bd2a/etcd.txt", "request", sizeof(*request));
        const struct etcd_reply *reply = recording_get_struct("4301bd2a/etcd.txt", "reply", sizeof(*reply));
        static struct cas_arbiter cas;
        static struct document d;

        assert_true(reply->id == 1 && reply->result == ETCD_VALUE && reply->revision == 7 && reply->n == 162);
        assert_true(!reply->quiet && !reply->full);
        assert_string_equal(reply->text, "http://10.77.0.241:2379");
        assert_true(request->id == 195 && request->timeout_ms == 10000 && request->op == ETCD_SWAP);
        assert_true(request->revision == 101 && request->n == 177);

        assert_true(cas_arbiter_on_read(&cas, instant_now(), 102, false, request->bytes, request->n));
        assert_true(cas.state.voter && cas.state.term == 3 && cas.state.vote == text_hash("alpha"));
        assert_true(cas.lease_holder == text_hash("alpha") && cas.renewal == 0x558115ab64d94a84);
        assert_version(cas.state.version, 3, ALPHA, 2);
        assert_int_equal(document_decode(cas.state.document, cas.state.document_size, &d), 0);
        assert_true(d.group_count == 1 && d.group[0].group == text_hash("web") &&
                    d.group[0].owner == NODE_NONE);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_state_file),       cmocka_unit_test(test_shared_state),
                cmocka_unit_test(test_witness_packets),  cmocka_unit_test(test_history),
                cmocka_unit_test(test_register_in_etcd),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
