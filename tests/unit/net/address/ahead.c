/* Programs of others in front of the gate (TCX), in a real kernel. Needs root and Linux 6.6; skipped
 * otherwise. */

#include "lab.h"
#include "net/address/lease_gate/tcx.h"

#include <bpf/bpf.h>
#include <linux/bpf.h>
#include <net/if.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define INSTANCE 0x1234

struct node {
        uv_loop_t loop;
        struct vip_manager *takeover;
        struct address *address;
};

static unsigned v0;
static int other; /* lets everything pass, and nobody behind it is asked */

static void on_event(void *user, struct address *a, enum address_event event, const char *text)
{
}

static instant in_s(int64_t s)
{
        return instant_add(instant_now(), span_s(s));
}

static void begin(struct node *n, bool adopts)
{
        struct address_spec want = {.device = "v0"};
        char why[VIP_GATE_TEXT_SIZE];

        uv_loop_init(&n->loop);
        assert_int_equal(vip_manager_new(&n->loop, &n->takeover), 0);
        assert_int_equal(vip_gate_load(n->takeover, INSTANCE, why), 0);
        vip_set_lease_expiry(n->takeover, in_s(60));
        assert_int_equal(ip_parse_prefix("10.9.0.111/24", &want.ip, &want.prefix), 0);
        if (adopts)
                assert_int_equal(vip_gate_add_address(n->takeover, &want.ip, want.prefix, true), 0);
        vip_gate_attach_all(n->takeover);
        assert_true(vip_gate_get_status(n->takeover, why));
        assert_int_equal(address_new(n->takeover, &want, on_event, nullptr, &n->address), 0);
        (adopts ? address_adopt(n->address, in_s(60)) : address_acquire(n->address, false, in_s(60)));
}

/* As a core that dies: what hangs in the kernel stays. */
static void end(struct node *n)
{
        address_free(n->address);
        vip_manager_free(n->takeover);
        uv_run(&n->loop, UV_RUN_DEFAULT);
        assert_int_equal(uv_loop_close(&n->loop), 0);
}

static bool answers(void)
{
        return peer_is("ping -c 2 -i 0.2 -W 1 10.9.0.111 >/dev/null");
}

static bool is_first(enum gate_direction way)
{
        struct tcx_list list;

        assert_int_equal(tcx_list_programs(v0, way, &list), 0);
        int gate = tcx_open_lease_filter(&list, INSTANCE);
        bool first = gate >= 0 && tcx_program_id(gate) == list.id[0];
        if (gate >= 0)
                close(gate);
        return first;
}

static void await_first(void)
{
        for (int i = 0; !(is_first(GATE_INGRESS) && is_first(GATE_EGRESS)); i++) {
                assert_true(i < 1000);
                usleep(10000);
        }
}

static void gate_moves_ahead_of_an_accepting_filter(void **state)
{
        struct node n;

        begin(&n, false);
        assert_true(answers());
        await_first();
        assert_int_equal(tcx_attach_first(v0, GATE_INGRESS, other), 0);
        assert_int_equal(tcx_attach_first(v0, GATE_EGRESS, other), 0);
        await_first();
        assert_true(answers());
        vip_set_lease_expiry(n.takeover, instant_sub(instant_now(), span_s(1)));
        assert_false(answers());
        end(&n);
}

static void restarted_core_replaces_the_gate(void **state)
{
        struct tcx_list list;
        struct node n;

        assert_true(is_first(GATE_INGRESS)); /* and shut */
        begin(&n, true);
        assert_true(is_first(GATE_INGRESS) && is_first(GATE_EGRESS));
        assert_int_equal(tcx_list_programs(v0, GATE_INGRESS, &list), 0);
        assert_int_equal(list.count, 2);
        assert_true(answers());
        assert_int_equal(address_release(n.address), 0);
        vip_gate_close(n.takeover, INSTANCE);
        end(&n);
        assert_int_equal(tcx_list_programs(v0, GATE_INGRESS, &list), 0);
        assert_int_equal(list.count, 1);
        assert_int_equal(list.id[0], tcx_program_id(other));
}

static int load_other(void)
{
        const struct bpf_insn pass[] = {{.code = BPF_ALU64 | BPF_MOV | BPF_K}, {.code = BPF_JMP | BPF_EXIT}};

        return bpf_prog_load(BPF_PROG_TYPE_SCHED_CLS, "other_pass", "GPL", pass, 2, nullptr);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(gate_moves_ahead_of_an_accepting_filter),
                cmocka_unit_test(restarted_core_replaces_the_gate),
        };
        struct tcx_list list;
        const char *why;

        if (!lab_open(&why)) {
                printf("skipped: %s\n", why);
                return 77;
        }
        lab_plug();
        v0 = if_nametoindex("v0");
        other = load_other();
        int r = 77;
        if (other < 0 || tcx_list_programs(v0, GATE_INGRESS, &list) < 0)
                printf("skipped: no bpf here, or no TCX\n");
        else
                r = cmocka_run_group_tests(tests, nullptr, nullptr);
        lab_unplug();
        lab_close();
        return r;
}
