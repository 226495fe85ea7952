/* The rtnetlink traffic control requests that attach, find and detach the lease filter. */
#include "net/address/lease_gate/hook.h"

#include "base/cleanup.h"
#include "net/address/lease_gate/tcx.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_ether.h>
#include <linux/pkt_cls.h>
#include <linux/pkt_sched.h>
#include <linux/rtnetlink.h>
#include <unistd.h>

/* The lease filter must run first, because an earlier filter could accept a packet that must be dropped. */
#define FILTER_PRIORITY 1

/* The lowest bit of a tc filter handle is set if haven created the clsact qdisc. */
#define CLSACT_FOREIGN 0U
#define CLSACT_OWNED   1U

static const char *const program_names[GATE_DIRECTIONS] = {[GATE_INGRESS] = "haven_gate_in",
                                                           [GATE_EGRESS] = "haven_gate_out"};

static uint32_t tc_parent_for_direction(enum gate_direction direction)
{
        return TC_H_MAKE(TC_H_CLSACT, direction == GATE_INGRESS ? TC_H_MIN_INGRESS : TC_H_MIN_EGRESS);
}

static uint32_t make_filter_handle(uint32_t instance, uint32_t ownership)
{
        uint32_t handle = (instance & ~1U) | ownership;

        return handle > 1 ? handle : 2 | ownership; /* Handle 0 would make the kernel choose one. */
}

static struct nlmsghdr *begin_tc_request(struct netlink *n, void *buffer, uint16_t type, uint16_t flags,
                                         const struct tcmsg *place)
{
        struct nlmsghdr *request = netlink_begin_request(n, buffer, type, (uint16_t)(NLM_F_ACK | flags));
        struct tcmsg *head = mnl_nlmsg_put_extra_header(request, sizeof(*head));

        *head = *place;
        return request;
}

static int clsact_request(struct netlink *n, uint16_t type, uint16_t flags, unsigned ifindex)
{
        const struct tcmsg place = {.tcm_ifindex = (int)ifindex,
                                    .tcm_parent = TC_H_CLSACT,
                                    .tcm_handle = TC_H_MAKE(TC_H_CLSACT, 0)};
        char buffer[NETLINK_REQUEST_SIZE];
        struct nlmsghdr *request = begin_tc_request(n, buffer, type, flags, &place);

        mnl_attr_put_strz(request, TCA_KIND, "clsact");
        return netlink_transact(n, request, nullptr, nullptr);
}

static struct tcmsg make_filter_tcmsg(unsigned ifindex, enum gate_direction direction, uint32_t handle)
{
        return (struct tcmsg){.tcm_ifindex = (int)ifindex,
                              .tcm_parent = tc_parent_for_direction(direction),
                              .tcm_handle = handle,
                              .tcm_info = TC_H_MAKE(FILTER_PRIORITY << 16, htons(ETH_P_ALL))};
}

static int set_tc_filter(struct netlink *n, unsigned ifindex, enum gate_direction direction, uint32_t handle,
                         int program)
{
        const struct tcmsg place = make_filter_tcmsg(ifindex, direction, handle);
        char buffer[NETLINK_REQUEST_SIZE];
        struct nlmsghdr *request = begin_tc_request(n, buffer, RTM_NEWTFILTER, NLM_F_CREATE, &place);

        mnl_attr_put_strz(request, TCA_KIND, "bpf");
        struct nlattr *options = mnl_attr_nest_start(request, TCA_OPTIONS);
        mnl_attr_put_u32(request, TCA_BPF_FD, (uint32_t)program);
        mnl_attr_put_strz(request, TCA_BPF_NAME, program_names[direction]);
        mnl_attr_put_u32(request, TCA_BPF_FLAGS, TCA_BPF_FLAG_ACT_DIRECT);
        mnl_attr_nest_end(request, options);
        return netlink_transact(n, request, nullptr, nullptr);
}

static int parse_filter_program_id(const struct nlmsghdr *message, void *user)
{
        const struct nlattr *attribute, *option;
        uint32_t *id = user;

        if (message->nlmsg_type != RTM_NEWTFILTER)
                return MNL_CB_OK;
        mnl_attr_for_each (attribute, message, sizeof(struct tcmsg)) {
                if (mnl_attr_get_type(attribute) != TCA_OPTIONS)
                        continue;
                mnl_attr_for_each_nested (option, attribute) {
                        if (mnl_attr_get_type(option) == TCA_BPF_ID &&
                            mnl_attr_validate(option, MNL_TYPE_U32) == 0)
                                *id = mnl_attr_get_u32(option);
                }
        }
        return MNL_CB_OK;
}

static int get_tc_filter_program_id(struct netlink *n, unsigned ifindex, enum gate_direction direction,
                                    uint32_t handle, uint32_t *ret_id)
{
        const struct tcmsg place = make_filter_tcmsg(ifindex, direction, handle);
        char buffer[NETLINK_REQUEST_SIZE];
        struct nlmsghdr *request = begin_tc_request(n, buffer, RTM_GETTFILTER, 0, &place);

        *ret_id = 0;
        mnl_attr_put_strz(request, TCA_KIND, "bpf");
        int r = netlink_transact(n, request, parse_filter_program_id, ret_id);
        return r < 0 || *ret_id == 0 ? -ENOENT : 0;
}

/* Returns a descriptor of this instance's TCX program, or -ENOENT. */
static int open_tcx_program(unsigned ifindex, enum gate_direction direction, uint32_t instance)
{
        struct tcx_list list;

        return tcx_list_programs(ifindex, direction, &list) < 0 ? -ENOENT
                                                                : tcx_open_lease_filter(&list, instance);
}

int gate_hook_find_program(struct netlink *n, unsigned ifindex, uint32_t instance, bool tcx_too,
                           uint32_t *ret_id)
{
        for (enum gate_direction direction = 0; direction < GATE_DIRECTIONS; direction++) {
                if (get_tc_filter_program_id(n, ifindex, direction,
                                             make_filter_handle(instance, CLSACT_OWNED), ret_id) == 0 ||
                    get_tc_filter_program_id(n, ifindex, direction,
                                             make_filter_handle(instance, CLSACT_FOREIGN), ret_id) == 0)
                        return 0;
                auto_close int program = tcx_too ? open_tcx_program(ifindex, direction, instance) : -ENOENT;
                if (program < 0)
                        continue;
                *ret_id = tcx_program_id(program);
                return 0;
        }
        return -ENOENT;
}

/* Replaces this instance's ingress or egress program on the interface, in both TCX and clsact. Returns 1 if
 * such a program was attached, 0 if not, or a negative errno. */
static int replace_program_for_direction(struct netlink *n, unsigned ifindex, enum gate_direction direction,
                                         uint32_t instance, int program)
{
        int old = open_tcx_program(ifindex, direction, instance), r = 0;
        bool found = old >= 0;
        uint32_t id;

        if (old >= 0) {
                if (tcx_program_id(old) != tcx_program_id(program))
                        r = tcx_replace(ifindex, direction, old, program);
                close(old);
        }
        for (uint32_t ownership = CLSACT_FOREIGN; ownership <= CLSACT_OWNED && r == 0; ownership++) {
                if (get_tc_filter_program_id(n, ifindex, direction, make_filter_handle(instance, ownership),
                                             &id) < 0)
                        continue;
                found = true;
                r = set_tc_filter(n, ifindex, direction, make_filter_handle(instance, ownership), program);
        }
        return r < 0 ? r : found;
}

int gate_hook_replace(struct netlink *n, unsigned ifindex, uint32_t instance,
                      const int program[static GATE_DIRECTIONS])
{
        int in = replace_program_for_direction(n, ifindex, GATE_INGRESS, instance, program[GATE_INGRESS]);
        int out = replace_program_for_direction(n, ifindex, GATE_EGRESS, instance, program[GATE_EGRESS]);

        return in < out ? in : out;
}

int gate_hook_attach_clsact(struct netlink *n, unsigned ifindex, uint32_t instance,
                            const int program[static GATE_DIRECTIONS])
{
        uint32_t ownership = CLSACT_OWNED, id;
        int r = clsact_request(n, RTM_NEWQDISC, NLM_F_CREATE | NLM_F_EXCL, ifindex);

        if (r == -EEXIST) {
                /* This request changes nothing, but fails if the existing qdisc has another type. */
                r = clsact_request(n, RTM_NEWQDISC, NLM_F_CREATE, ifindex);
                if (r == -EINVAL)
                        return -EMEDIUMTYPE;
                if (get_tc_filter_program_id(n, ifindex, GATE_INGRESS,
                                             make_filter_handle(instance, CLSACT_OWNED), &id) < 0)
                        ownership = CLSACT_FOREIGN;
        }
        for (enum gate_direction direction = 0; r == 0 && direction < GATE_DIRECTIONS; direction++)
                r = set_tc_filter(n, ifindex, direction, make_filter_handle(instance, ownership),
                                  program[direction]);
        return r;
}

static int count_filters(const struct nlmsghdr *message, void *user)
{
        unsigned *count = user;

        *count += message->nlmsg_type == RTM_NEWTFILTER;
        return MNL_CB_OK;
}

static bool has_no_filters(struct netlink *n, unsigned ifindex)
{
        unsigned count = 0;
        int r = 0;

        for (enum gate_direction direction = 0; r == 0 && direction < GATE_DIRECTIONS; direction++) {
                const struct tcmsg place = {.tcm_ifindex = (int)ifindex,
                                            .tcm_parent = tc_parent_for_direction(direction)};
                char buffer[NETLINK_REQUEST_SIZE];
                struct nlmsghdr *request = begin_tc_request(n, buffer, RTM_GETTFILTER, NLM_F_DUMP, &place);
                r = netlink_transact(n, request, count_filters, &count);
        }
        return r == 0 && count == 0;
}

static int detach_tcx(unsigned ifindex, uint32_t instance)
{
        int result = 0;

        for (enum gate_direction direction = 0; direction < GATE_DIRECTIONS; direction++) {
                auto_close int old = open_tcx_program(ifindex, direction, instance);
                if (old < 0)
                        continue;
                int r = tcx_detach(ifindex, direction, old);
                if (r < 0)
                        result = r;
        }
        return result;
}

int gate_hook_detach_clsact(struct netlink *n, unsigned ifindex, uint32_t instance)
{
        int result = 0;

        for (uint32_t ownership = CLSACT_FOREIGN; ownership <= CLSACT_OWNED; ownership++) {
                bool was_there = false;
                for (enum gate_direction direction = 0; direction < GATE_DIRECTIONS; direction++) {
                        uint32_t id, handle = make_filter_handle(instance, ownership);
                        const struct tcmsg place = make_filter_tcmsg(ifindex, direction, handle);
                        char buffer[NETLINK_REQUEST_SIZE];
                        if (get_tc_filter_program_id(n, ifindex, direction, handle, &id) < 0)
                                continue;
                        was_there = true;
                        struct nlmsghdr *request = begin_tc_request(n, buffer, RTM_DELTFILTER, 0, &place);
                        mnl_attr_put_strz(request, TCA_KIND, "bpf");
                        int r = netlink_transact(n, request, nullptr, nullptr);
                        if (r < 0)
                                result = r;
                }
                if (was_there && ownership == CLSACT_OWNED && has_no_filters(n, ifindex))
                        /* A failure is ignored, because an empty qdisc is harmless. */
                        clsact_request(n, RTM_DELQDISC, 0, ifindex);
        }
        return result;
}

int gate_hook_detach(struct netlink *n, unsigned ifindex, uint32_t instance)
{
        int tcx = detach_tcx(ifindex, instance), clsact = gate_hook_detach_clsact(n, ifindex, instance);

        return tcx < 0 ? tcx : clsact;
}
