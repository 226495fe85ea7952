/* Loads and self-tests the eBPF lease filter with libbpf, and updates its deadline and address map. This code
 * runs in haven-core. */
#include "net/address/lease_gate/gate.h"

#include "base/cleanup.h"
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
#define SELF_TEST_ATTEMPTS 5
#define SELF_TEST_LEASE_MS 50

#define PROGRAM_MAPS_MAX 8
#define OBJECT_NAME      "gate_bpf"

/* The compiled form of gate.bpf.c. ccache 4.7 does not track embedded files; the word __TIME__ makes it compare the
 * preprocessed source instead. */
static alignas(8) const unsigned char object_file[] = {
#embed "gate.bpf"
};

struct lease_gate {
        struct bpf_object *bpf;
        int program[GATE_DIRECTIONS]; /* The descriptors of the programs, owned by `bpf`. */
        int addresses;                /* The descriptor of the map gate_guarded, owned by `bpf`. */
        int macs;                     /* The descriptor of the map gate_macs, owned by `bpf`. */
        int handovers;                /* The descriptor of the map gate_handovers, owned by `bpf`. */
        bool has_handovers;           /* That map has had an entry. */
        struct gate_shared *shared;   /* The eBPF programs' only global variable, mapped into this process. */
        uint32_t instance;
};

__attribute__((format(printf, 2, 0))) static int on_libbpf_log(enum libbpf_print_level level,
                                                               const char *format, va_list args)
{
        log_line_va(LOG_LEVEL_DEBUG, format, args);
        return 0;
}

static struct gate_key ip_to_key(const struct ip *ip)
{
        struct gate_key key = {.bytes = {[10] = 0xff, [11] = 0xff}};

        if (ip->family == AF_INET)
                memcpy(key.bytes + 12, ip->bytes, 4);
        else
                memcpy(key.bytes, ip->bytes, 16);
        return key;
}

static struct ip key_to_ip(const struct gate_key *key)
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

static uint64_t to_nanoseconds(instant t)
{
        if (t.us <= 0)
                return 0;
        return (uint64_t)t.us > UINT64_MAX / 1000 ? UINT64_MAX : (uint64_t)t.us * 1000;
}

void lease_gate_set_expiry(struct lease_gate *g, instant end)
{
        __atomic_store_n(&g->shared->lease_end_ns, to_nanoseconds(end), __ATOMIC_RELEASE);
}

static bool is_marked_removed(const struct gate_entry *e)
{
        return e->mode == GATE_REMOVED || e->mode == GATE_REAL_SERVER;
}

/* Frees space in a full map by deleting the entries of addresses that have been removed from this node. Only
 * such leftover entries can have filled the map. Returns 0, or -E2BIG if nothing could be deleted. */
static int evict_removed_entries(int map)
{
        struct gate_key keys[GATE_ADDRESSES_MAX], *before = nullptr;
        struct gate_entry entry;
        size_t count = 0, removed = 0;

        while (count < GATE_ADDRESSES_MAX && bpf_map_get_next_key(map, before, &keys[count]) == 0)
                before = &keys[count++];
        for (size_t i = 0; i < count; i++)
                if (bpf_map_lookup_elem(map, &keys[i], &entry) == 0 && is_marked_removed(&entry))
                        removed += bpf_map_delete_elem(map, &keys[i]) == 0;
        return removed ? 0 : -E2BIG;
}

static int set_address_entry(struct lease_gate *g, const struct ip *ip, const struct gate_entry *entry)
{
        int map = g->addresses;
        struct gate_key key = ip_to_key(ip);
        int r = bpf_map_update_elem(map, &key, entry, BPF_ANY);

        if (r == -E2BIG && evict_removed_entries(map) == 0)
                r = bpf_map_update_elem(map, &key, entry, BPF_ANY);
        return r;
}

int lease_gate_add_address(struct lease_gate *g, const struct ip *ip, uint8_t prefix, bool leased)
{
        const struct gate_key key = ip_to_key(ip);
        struct gate_handover h;
        const struct gate_entry entry = {.mode = leased ? GATE_LEASED : GATE_BLOCKED,
                                         .prefix = prefix,
                                         .has_handover = g->has_handovers &&
                                                         bpf_map_lookup_elem(g->handovers, &key, &h) == 0 &&
                                                         h.keeper_count > 0};

        return set_address_entry(g, ip, &entry);
}

static int set_handover(struct lease_gate *g, const struct ip *ip, const struct gate_handover *h)
{
        const struct gate_key key = ip_to_key(ip);

        g->has_handovers = true;
        return bpf_map_update_elem(g->handovers, &key, h, BPF_ANY);
}

int lease_gate_keep_connections(struct lease_gate *g, const struct ip *ip, uint8_t prefix, unsigned ifindex,
                                const struct ip *own, instant until)
{
        const struct gate_entry entry = {.mode = GATE_KEEPING,
                                         .prefix = prefix,
                                         .has_handover = true,
                                         .until_ns = to_nanoseconds(until)};
        int r = set_handover(g, ip, &(struct gate_handover){.ifindex = ifindex, .own = ip_to_key(own)});

        return r == 0 ? set_address_entry(g, ip, &entry) : r;
}

int lease_gate_set_keepers(struct lease_gate *g, const struct ip *ip, unsigned ifindex,
                           const struct mac *keeper, size_t count)
{
        const struct gate_key key = ip_to_key(ip);
        struct gate_handover h = {0};
        struct gate_entry entry;

        (void)bpf_map_lookup_elem(g->handovers, &key, &h);
        h.ifindex = ifindex;
        h.keeper_count = count < GATE_KEEPERS_MAX ? (uint32_t)count : GATE_KEEPERS_MAX;
        for (size_t i = 0; i < h.keeper_count; i++)
                memcpy(h.keeper[i], keeper[i].bytes, sizeof(h.keeper[i]));
        int r = set_handover(g, ip, &h);
        if (r < 0 || bpf_map_lookup_elem(g->addresses, &key, &entry) != 0 || entry.mode != GATE_LEASED)
                return r;
        entry.has_handover = count > 0;
        return set_address_entry(g, ip, &entry);
}

bool lease_gate_has_copy_arrived(struct lease_gate *g, const struct ip *ip, struct mac owner)
{
        const struct gate_key key = ip_to_key(ip);
        struct gate_handover h;

        if (bpf_map_lookup_elem(g->handovers, &key, &h) != 0)
                return false;
        if (memcmp(h.owner, owner.bytes, sizeof(h.owner)) == 0)
                return h.has_copy_arrived;
        memcpy(h.owner, owner.bytes, sizeof(h.owner));
        h.has_copy_arrived = false;
        (void)set_handover(g, ip, &h);
        return false;
}

void lease_gate_mark_removed(struct lease_gate *g, const struct ip *ip, bool served)
{
        const struct gate_entry entry = {
                .mode = served ? GATE_REAL_SERVER : GATE_REMOVED,
                .until_ns = to_nanoseconds(instant_add(instant_now(), span_s(GATE_REMOVED_LINGER_S)))};

        /* A failure, which means that the map is full, is ignored. The only consequence is that packets from
         * the address that are still queued in this host can be sent. */
        set_address_entry(g, ip, &entry);
}

void lease_gate_mark_real_server(struct lease_gate *g, const struct ip *ip)
{
        struct gate_key key = ip_to_key(ip);
        struct gate_entry entry;

        if (bpf_map_lookup_elem(g->addresses, &key, &entry) != 0 || entry.mode != GATE_REMOVED)
                return;
        entry.mode = GATE_REAL_SERVER;
        set_address_entry(g, ip, &entry);
}

static struct gate_mac_key make_mac_key(unsigned ifindex, struct mac mac)
{
        struct gate_mac_key key = {.ifindex = ifindex};

        memcpy(key.mac, mac.bytes, sizeof(key.mac));
        return key;
}

int lease_gate_add_mac(struct lease_gate *g, unsigned ifindex, struct mac mac, bool leased)
{
        const struct gate_mac_key key = make_mac_key(ifindex, mac);
        const uint8_t mode = leased ? GATE_LEASED : GATE_BLOCKED;

        __atomic_store_n(&g->shared->has_macs, 1, __ATOMIC_RELEASE);
        return bpf_map_update_elem(g->macs, &key, &mode, BPF_ANY);
}

void lease_gate_remove_mac(struct lease_gate *g, unsigned ifindex, struct mac mac)
{
        const struct gate_mac_key key = make_mac_key(ifindex, mac);

        bpf_map_delete_elem(g->macs, &key);
}

int lease_gate_test_frame(struct lease_gate *g, enum gate_direction direction, const void *frame, size_t size,
                          bool *ret_dropped)
{
        struct bpf_test_run_opts run = {.sz = sizeof(run), .data_in = frame, .data_size_in = (uint32_t)size};
        int r = bpf_prog_test_run_opts(g->program[direction], &run);

        *ret_dropped = run.retval == TC_ACT_SHOT;
        return r;
}

/* Tests whether a packet to `ip` is dropped at ingress. */
static int run_test_packet(struct lease_gate *g, const struct ip *ip, bool *ret_dropped)
{
        struct {
                struct ethhdr ethernet;
                struct iphdr ip;
        }
        __attribute__((packed)) frame = {.ethernet.h_proto = htons(ETH_P_IP), .ip = {.ihl = 5, .version = 4}};

        memcpy(&frame.ip.daddr, ip->bytes, sizeof(frame.ip.daddr));
        return lease_gate_test_frame(g, GATE_INGRESS, &frame, sizeof(frame), ret_dropped);
}

/* Returns 1 if the filter passes a packet before the lease expiry and drops one after it, by this process's
 * clock. Otherwise returns 0 or a negative errno. */
static int self_test_once(struct lease_gate *g, const struct ip *ip)
{
        bool early, late;

        lease_gate_set_expiry(g, instant_add(instant_now(), span_ms(SELF_TEST_LEASE_MS)));
        int r = run_test_packet(g, ip, &early);
        if (r < 0)
                return r;
        lease_gate_set_expiry(g, instant_sub(instant_now(), span_us(1)));
        r = run_test_packet(g, ip, &late);
        if (r < 0)
                return r;
        return !early && late;
}

static int run_self_test(struct lease_gate *g)
{
        const struct ip ip = {.family = AF_INET, .bytes = {192, 0, 2, 1}}; /* Reserved by RFC 5737. */
        const struct gate_key key = ip_to_key(&ip);
        int r = lease_gate_add_address(g, &ip, 32, true);

        for (int i = 0; r == 0 && i < SELF_TEST_ATTEMPTS; i++)
                r = self_test_once(g, &ip);
        lease_gate_set_expiry(g, INSTANT_LONG_AGO);
        bpf_map_delete_elem(g->addresses, &key);
        return r;
}

static int fail_load(struct lease_gate *g, char *reason, const char *what, int error, const char *advice)
{
        snprintf(reason, LEASE_GATE_ERROR_SIZE, "%s: %s%s", what, strerror(-error), advice);
        lease_gate_free(g);
        return error;
}

/* Finds the programs and maps of the loaded object, and maps its global variable. */
static int find_programs_and_maps(struct lease_gate *g)
{
        const struct bpf_program *in = bpf_object__find_program_by_name(g->bpf, "haven_gate_in");
        const struct bpf_program *out = bpf_object__find_program_by_name(g->bpf, "haven_gate_out");
        const struct bpf_map *globals = bpf_object__find_map_by_name(g->bpf, OBJECT_NAME ".bss");

        g->addresses = bpf_object__find_map_fd_by_name(g->bpf, "gate_guarded");
        g->macs = bpf_object__find_map_fd_by_name(g->bpf, "gate_macs");
        g->handovers = bpf_object__find_map_fd_by_name(g->bpf, "gate_handovers");
        if (!in || !out || g->handovers < 0 || g->macs < 0 || !globals ||
            bpf_map__value_size(globals) != sizeof(*g->shared) || g->addresses < 0)
                return -ENOENT;
        g->program[GATE_INGRESS] = bpf_program__fd(in);
        g->program[GATE_EGRESS] = bpf_program__fd(out);
        void *shared = mmap(nullptr, sizeof(*g->shared), PROT_READ | PROT_WRITE, MAP_SHARED,
                            bpf_map__fd(globals), 0);
        if (shared == MAP_FAILED)
                return -errno;
        g->shared = shared;
        return 0;
}

int lease_gate_new(uint32_t instance, struct lease_gate **ret_gate, char reason[static LEASE_GATE_ERROR_SIZE])
{
        const struct bpf_object_open_opts options = {.sz = sizeof(options), .object_name = OBJECT_NAME};
        struct lease_gate *g = calloc(1, sizeof(*g));

        if (!g)
                return fail_load(g, reason, "bpf", -ENOMEM, "");
        g->instance = instance;
        libbpf_set_print(on_libbpf_log);
        g->bpf = bpf_object__open_mem(object_file, sizeof(object_file), &options);
        if (!g->bpf)
                return fail_load(g, reason, "cannot open the eBPF program", -errno, "");
        int r = bpf_object__load(g->bpf);
        if (r == -EPERM || r == -EACCES)
                return fail_load(
                        g, reason, "bpf", r,
                        privilege_in_user_namespace()
                                ? " (CAP_BPF has no effect in a user namespace; use a privileged container, or set gate = off to run without the filter)"
                                : " (the filter requires CAP_BPF, CAP_PERFMON and CAP_NET_ADMIN; in a container, use --cap-add "
                                  "BPF --cap-add PERFMON --cap-add NET_ADMIN, or set gate = off)");
        if (r == -ENOSYS || r == -EINVAL)
                return fail_load(g, reason, "bpf", r,
                                 " (requires Linux 5.8 or later with CONFIG_BPF_SYSCALL)");
        if (r < 0)
                return fail_load(g, reason, "the kernel rejected the eBPF program", r, "");
        r = find_programs_and_maps(g);
        if (!g->shared)
                return fail_load(g, reason, "cannot map the memory of the eBPF program", r, "");
        g->shared->instance = instance;
        r = run_self_test(g);
        if (r < 0)
                return fail_load(g, reason, "cannot run the self-test of the eBPF program", r, "");
        if (r == 0)
                return fail_load(
                        g, reason,
                        "the self-test of the eBPF program failed, because haven and the kernel use different clocks",
                        -ETIME, " (is havend running in a time namespace?)");
        *ret_gate = g;
        return 0;
}

void lease_gate_free(struct lease_gate *g)
{
        if (!g)
                return;
        if (g->shared)
                munmap(g->shared, sizeof(*g->shared));
        bpf_object__close(g->bpf);
        free(g);
}

const int *lease_gate_program_fds(const struct lease_gate *g)
{
        return g->program;
}

int lease_gate_attach(struct lease_gate *g, struct netlink *n, unsigned ifindex)
{
        return gate_hook_attach_clsact(n, ifindex, g->instance, g->program);
}

const char *lease_gate_attach_error_text(int error)
{
        switch (error) {
        case -EMEDIUMTYPE:
                return "the interface has an ingress qdisc, but clsact is required (tc qdisc replace ... "
                       "clsact)";
        case -EINVAL: return "another type of tc filter already uses priority 1 of the clsact qdisc";
        case -ENOENT:
                return "the kernel lacks the clsact qdisc or the bpf classifier (modules sch_ingress, "
                       "cls_bpf)";
        case GATE_ERROR_EXCLUDED: return "the interface has a virtual IP, but is listed in 'gate-exclude'";
        case -EPERM: return "permission denied; CAP_NET_ADMIN is required";
        default: return strerror(-error);
        }
}

/* --- The filter of an earlier process --- */

/* Returns a descriptor of the program's address map, or a negative errno. */
static int open_address_map(uint32_t program_id)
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

int lease_gate_for_each_leftover_ip(uint32_t instance, struct netlink *n, unsigned ifindex,
                                    lease_gate_address_fn *on_found, void *user)
{
        struct gate_key key, *before = nullptr;
        struct gate_entry entry;
        uint32_t id;

        if (gate_hook_find_program(n, ifindex, instance, true, &id) < 0)
                return 0;
        auto_close int map = open_address_map(id);
        if (map < 0)
                return map;
        while (bpf_map_get_next_key(map, before, &key) == 0) {
                struct ip ip = key_to_ip(&key);
                if (bpf_map_lookup_elem(map, &key, &entry) == 0 &&
                    (!is_marked_removed(&entry) || entry.until_ns > to_nanoseconds(instant_now())))
                        on_found(user, &ip, entry.prefix);
                before = &key;
        }
        return 0;
}
