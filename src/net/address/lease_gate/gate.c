/* Loads and self-tests the eBPF lease filter with libbpf, and updates its deadline and address map. This code
 * runs in haven-core. */
#include "net/address/lease_gate/gate.h"

#include "base/log.h"
#include "base/system/privilege.h"
#include "net/address/lease_gate/maps.h"

#include <arpa/inet.h>
#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <errno.h>
#include <linux/if_ether.h>
#include <linux/ip.h>
#include <linux/pkt_cls.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* The number of attempts at the self-test. One attempt can fail spuriously if the process is preempted
 * between reading the clock and running the test packet. */
#define TRIAL_TRIES 5
#define TRIAL_MS    50

#define PROGRAM_MAPS_MAX 8
#define OBJECT_NAME      "gate_bpf"

/* The compiled form of gate.bpf.c. */
static _Alignas(8) const unsigned char object_file[] = {
#include "gate.bpf.inc"
};

struct gate {
        struct bpf_object *bpf;
        int program[GATE_WAYS];     /* The descriptors of the programs, owned by `bpf`. */
        int guarded;                /* The descriptor of the map gate_guarded, owned by `bpf`. */
        int macs;                   /* The same for the map gate_macs. */
        struct gate_shared *shared; /* A mapping of the programs' only global variable. */
        uint32_t instance;
};

__attribute__((format(printf, 2, 0))) static int on_libbpf(enum libbpf_print_level level, const char *format,
                                                           va_list args)
{
        log_line_va(LOG_LEVEL_DEBUG, format, args);
        return 0;
}

static struct gate_key key_of(const struct ip *ip)
{
        struct gate_key key = {.bytes = {[10] = 0xff, [11] = 0xff}};

        if (ip->family == AF_INET)
                memcpy(key.bytes + 12, ip->bytes, 4);
        else
                memcpy(key.bytes, ip->bytes, 16);
        return key;
}

static struct ip ip_of(const struct gate_key *key)
{
        static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
        struct ip ip = {.family = AF_INET6};

        if (memcmp(key->bytes, mapped, sizeof(mapped)) == 0) {
                ip.family = AF_INET;
                memcpy(ip.bytes, key->bytes + 12, 4);
        } else {
                memcpy(ip.bytes, key->bytes, 16);
        }
        return ip;
}

static uint64_t nanoseconds(instant t)
{
        if (t.us <= 0)
                return 0;
        return (uint64_t)t.us > UINT64_MAX / 1000 ? UINT64_MAX : (uint64_t)t.us * 1000;
}

uint32_t gate_instance(const struct gate *g)
{
        return g->instance;
}

void gate_lease(struct gate *g, instant end)
{
        __atomic_store_n(&g->shared->lease_end_ns, nanoseconds(end), __ATOMIC_RELEASE);
}

static bool has_left(const struct gate_entry *e)
{
        return e->mode == GATE_LEFT || e->mode == GATE_SERVED;
}

/* Frees space in a full map by deleting the entries of addresses that have been removed from this node. Only
 * such leftover entries can have filled the map. Returns 0, or -E2BIG if nothing could be deleted. */
static int make_room(int map)
{
        struct gate_key keys[GATE_ADDRESSES_MAX], *before = NULL;
        struct gate_entry entry;
        size_t count = 0, removed = 0;

        while (count < GATE_ADDRESSES_MAX && bpf_map_get_next_key(map, before, &keys[count]) == 0)
                before = &keys[count++];
        for (size_t i = 0; i < count; i++)
                if (bpf_map_lookup_elem(map, &keys[i], &entry) == 0 && has_left(&entry))
                        removed += bpf_map_delete_elem(map, &keys[i]) == 0;
        return removed ? 0 : -E2BIG;
}

static int set_entry(struct gate *g, const struct ip *ip, const struct gate_entry *entry)
{
        int map = g->guarded;
        struct gate_key key = key_of(ip);
        int r = bpf_map_update_elem(map, &key, entry, BPF_ANY);

        if (r == -E2BIG && make_room(map) == 0)
                r = bpf_map_update_elem(map, &key, entry, BPF_ANY);
        return r;
}

int gate_guard(struct gate *g, const struct ip *ip, uint8_t prefix, bool leased)
{
        const struct gate_entry entry = {.mode = leased ? GATE_LEASED : GATE_SHUT, .prefix = prefix};

        return set_entry(g, ip, &entry);
}

void gate_leave(struct gate *g, const struct ip *ip, bool served)
{
        const struct gate_entry entry = {
                .mode = served ? GATE_SERVED : GATE_LEFT,
                .until_ns = nanoseconds(instant_add(instant_now(), span_s(GATE_LEFT_S)))};

        /* A failure, which means that the map is full, is ignored. The only consequence is that packets from
         * the address that are still queued in this host can be sent. */
        set_entry(g, ip, &entry);
}

void gate_serve(struct gate *g, const struct ip *ip)
{
        struct gate_key key = key_of(ip);
        struct gate_entry entry;

        if (bpf_map_lookup_elem(g->guarded, &key, &entry) != 0 || entry.mode != GATE_LEFT)
                return;
        entry.mode = GATE_SERVED;
        set_entry(g, ip, &entry);
}

static struct gate_mac_key mac_key_of(unsigned ifindex, struct mac mac)
{
        struct gate_mac_key key = {.ifindex = ifindex};

        memcpy(key.mac, mac.bytes, sizeof(key.mac));
        return key;
}

int gate_guard_mac(struct gate *g, unsigned ifindex, struct mac mac, bool leased)
{
        const struct gate_mac_key key = mac_key_of(ifindex, mac);
        const uint8_t mode = leased ? GATE_LEASED : GATE_SHUT;

        __atomic_store_n(&g->shared->has_macs, 1, __ATOMIC_RELEASE);
        return bpf_map_update_elem(g->macs, &key, &mode, BPF_ANY);
}

void gate_forget_mac(struct gate *g, unsigned ifindex, struct mac mac)
{
        const struct gate_mac_key key = mac_key_of(ifindex, mac);

        bpf_map_delete_elem(g->macs, &key);
}

static void forget(struct gate *g, const struct ip *ip)
{
        struct gate_key key = key_of(ip);

        bpf_map_delete_elem(g->guarded, &key);
}

int gate_try(struct gate *g, enum gate_way way, const void *frame, size_t size, bool *ret_dropped)
{
        struct bpf_test_run_opts run = {.sz = sizeof(run), .data_in = frame, .data_size_in = (uint32_t)size};
        int r = bpf_prog_test_run_opts(g->program[way], &run);

        *ret_dropped = run.retval == TC_ACT_SHOT;
        return r;
}

/* Tests whether a packet to `ip` is dropped at ingress. */
static int trial_packet(struct gate *g, const struct ip *ip, bool *ret_dropped)
{
        struct {
                struct ethhdr ethernet;
                struct iphdr ip;
        } __attribute__((packed))
        frame = {.ethernet.h_proto = htons(ETH_P_IP), .ip = {.ihl = 5, .version = 4}};

        memcpy(&frame.ip.daddr, ip->bytes, sizeof(frame.ip.daddr));
        return gate_try(g, GATE_IN, &frame, sizeof(frame), ret_dropped);
}

/* Returns 1 if the filter passes a packet before the deadline and drops one after it, by this process's
 * clock. Otherwise returns 0 or a negative errno. */
static int trial(struct gate *g, const struct ip *ip)
{
        bool early, late;

        gate_lease(g, instant_add(instant_now(), span_ms(TRIAL_MS)));
        int r = trial_packet(g, ip, &early);
        if (r < 0)
                return r;
        gate_lease(g, instant_sub(instant_now(), span_us(1)));
        r = trial_packet(g, ip, &late);
        if (r < 0)
                return r;
        return !early && late;
}

static int prove(struct gate *g)
{
        const struct ip ip = {.family = AF_INET, .bytes = {192, 0, 2, 1}}; /* Reserved by RFC 5737. */
        int r = gate_guard(g, &ip, 32, true);

        for (int i = 0; r == 0 && i < TRIAL_TRIES; i++)
                r = trial(g, &ip);
        gate_lease(g, INSTANT_LONG_AGO);
        forget(g, &ip);
        return r;
}

static int refuse(struct gate *g, char *reason, const char *what, int error, const char *advice)
{
        snprintf(reason, GATE_REASON, "%s: %s%s", what, strerror(-error), advice);
        gate_free(g);
        return error;
}

/* Finds the programs and maps of the loaded object, and maps its global variable. */
static int find_parts(struct gate *g)
{
        const struct bpf_program *in = bpf_object__find_program_by_name(g->bpf, "haven_gate_in");
        const struct bpf_program *out = bpf_object__find_program_by_name(g->bpf, "haven_gate_out");
        const struct bpf_map *globals = bpf_object__find_map_by_name(g->bpf, OBJECT_NAME ".bss");

        g->guarded = bpf_object__find_map_fd_by_name(g->bpf, "gate_guarded");
        g->macs = bpf_object__find_map_fd_by_name(g->bpf, "gate_macs");
        if (!in || !out || g->macs < 0 || !globals || bpf_map__value_size(globals) != sizeof(*g->shared) ||
            g->guarded < 0)
                return -ENOENT;
        g->program[GATE_IN] = bpf_program__fd(in);
        g->program[GATE_OUT] = bpf_program__fd(out);
        void *shared =
                mmap(NULL, sizeof(*g->shared), PROT_READ | PROT_WRITE, MAP_SHARED, bpf_map__fd(globals), 0);
        if (shared == MAP_FAILED)
                return -errno;
        g->shared = shared;
        return 0;
}

int gate_new(uint32_t instance, struct gate **ret_gate, char reason[static GATE_REASON])
{
        const struct bpf_object_open_opts options = {.sz = sizeof(options), .object_name = OBJECT_NAME};
        struct gate *g = calloc(1, sizeof(*g));

        if (!g)
                return refuse(g, reason, "bpf", -ENOMEM, "");
        g->instance = instance;
        libbpf_set_print(on_libbpf);
        g->bpf = bpf_object__open_mem(object_file, sizeof(object_file), &options);
        if (!g->bpf)
                return refuse(g, reason, "cannot open the eBPF program", -errno, "");
        int r = bpf_object__load(g->bpf);
        if (r == -EPERM || r == -EACCES)
                return refuse(
                        g, reason, "bpf", r,
                        privilege_in_user_namespace()
                                ? " (CAP_BPF has no effect in a user namespace; use a privileged container, or set gate = off to run without the filter)"
                                : " (the filter requires CAP_BPF, CAP_PERFMON and CAP_NET_ADMIN; in a container, use --cap-add "
                                  "BPF --cap-add PERFMON --cap-add NET_ADMIN, or set gate = off)");
        if (r == -ENOSYS || r == -EINVAL)
                return refuse(g, reason, "bpf", r, " (requires Linux 5.8 or later with CONFIG_BPF_SYSCALL)");
        if (r < 0)
                return refuse(g, reason, "the kernel rejected the eBPF program", r, "");
        r = find_parts(g);
        if (!g->shared)
                return refuse(g, reason, "cannot map the memory of the eBPF program", r, "");
        g->shared->instance = instance;
        r = prove(g);
        if (r < 0)
                return refuse(g, reason, "cannot run the self-test of the eBPF program", r, "");
        if (r == 0)
                return refuse(
                        g, reason,
                        "the self-test of the eBPF program failed, because haven and the kernel use different clocks",
                        -ETIME, " (is havend running in a time namespace?)");
        *ret_gate = g;
        return 0;
}

void gate_free(struct gate *g)
{
        if (!g)
                return;
        if (g->shared)
                munmap(g->shared, sizeof(*g->shared));
        bpf_object__close(g->bpf);
        free(g);
}

void gate_programs(const struct gate *g, int ret_program[static GATE_WAYS])
{
        memcpy(ret_program, g->program, sizeof(g->program));
}

int gate_hang(struct gate *g, struct netlink *n, unsigned ifindex)
{
        int program[GATE_WAYS];

        gate_programs(g, program);
        return gate_hook_hang(n, ifindex, g->instance, program);
}

const char *gate_hang_error(int error)
{
        switch (error) {
        case -EMEDIUMTYPE:
                return "the interface has an ingress qdisc, but clsact is required (tc qdisc replace ... "
                       "clsact)";
        case -EINVAL: return "another type of tc filter already uses priority 1 of the clsact qdisc";
        case -ENOENT:
                return "the kernel lacks the clsact qdisc or the bpf classifier (modules sch_ingress, "
                       "cls_bpf)";
        case GATE_EXCLUDED: return "the interface has a virtual IP, but is listed in 'gate-exclude'";
        case -EPERM: return "permission denied; CAP_NET_ADMIN is required";
        default: return strerror(-error);
        }
}

/* --- The filter of an earlier process --- */

/* Returns a descriptor of the program's address map, or a negative errno. */
static int guarded_of(uint32_t program_id)
{
        uint32_t ids[PROGRAM_MAPS_MAX] = {0};
        struct bpf_prog_info program = {.nr_map_ids = PROGRAM_MAPS_MAX, .map_ids = (uintptr_t)ids};
        uint32_t size = sizeof(program);
        int fd = bpf_prog_get_fd_by_id(program_id);

        if (fd < 0)
                return fd;
        int r = bpf_obj_get_info_by_fd(fd, &program, &size);
        close(fd);
        for (uint32_t i = 0; r == 0 && i < program.nr_map_ids && i < PROGRAM_MAPS_MAX; i++) {
                struct bpf_map_info map = {0};
                size = sizeof(map);
                fd = bpf_map_get_fd_by_id(ids[i]);
                if (fd < 0)
                        return fd;
                if (bpf_obj_get_info_by_fd(fd, &map, &size) == 0 && strcmp(map.name, "gate_guarded") == 0 &&
                    map.key_size == sizeof(struct gate_key) && map.value_size == sizeof(struct gate_entry))
                        return fd;
                close(fd);
        }
        return r < 0 ? r : -ENOENT;
}

int gate_each_left(uint32_t instance, struct netlink *n, unsigned ifindex, gate_found_fn *on_found,
                   void *user)
{
        struct gate_key key, *before = NULL;
        struct gate_entry entry;
        uint32_t id;

        if (gate_hook_find(n, ifindex, instance, true, &id) < 0)
                return 0;
        int map = guarded_of(id);
        if (map < 0)
                return map;
        while (bpf_map_get_next_key(map, before, &key) == 0) {
                struct ip ip = ip_of(&key);
                if (bpf_map_lookup_elem(map, &key, &entry) == 0 &&
                    (!has_left(&entry) || entry.until_ns > nanoseconds(instant_now())))
                        on_found(user, &ip, entry.prefix);
                before = &key;
        }
        close(map);
        return 0;
}
