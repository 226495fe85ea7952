/* Implements kernel.h with XFRM's netlink messages. */
#include "net/ipsec/kernel.h"

#include "base/array.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/xfrm.h>

/* AES-GCM is several times slower on a processor without instructions for it, and both nodes need the same cipher. */
#define CIPHER "rfc7539esp(chacha20,poly1305)"
constexpr unsigned TAG_BITS = 128;
constexpr uint32_t REPLAY_WINDOW = 4096; /* packets; the kernel's maximum */
constexpr uint32_t POLICY_PRIORITY =
        694; /* Lower values take precedence. Those of IKE daemons are much higher. */
constexpr size_t REQUEST_SIZE = 2048;

/* Sequence numbers have 64 bits, so an association never has to end. */
static const struct xfrm_lifetime_cfg unlimited = {.soft_byte_limit = XFRM_INF,
                                                   .hard_byte_limit = XFRM_INF,
                                                   .soft_packet_limit = XFRM_INF,
                                                   .hard_packet_limit = XFRM_INF};

static xfrm_address_t encode_address(const struct ip *ip)
{
        xfrm_address_t address = {};

        memcpy(&address, ip->bytes, ip_size(ip));
        return address;
}

static struct ip decode_address(const xfrm_address_t *address, sa_family_t family)
{
        struct ip ip = {.family = family};

        memcpy(ip.bytes, address, ip_size(&ip));
        return ip;
}

int ipsec_kernel_open(struct ipsec_kernel *k)
{
        return k->netlink.socket ? 0 : netlink_open_protocol(&k->netlink, NETLINK_XFRM);
}

/* The payload is copied, because netlink does not align the 64-bit fields of XFRM's structs. */
static struct nlmsghdr *begin_request(struct ipsec_kernel *k, void *buffer, uint16_t type,
                                      const void *payload, size_t size)
{
        struct nlmsghdr *request = netlink_begin_request(&k->netlink, buffer, type, NLM_F_ACK);

        memcpy(mnl_nlmsg_put_extra_header(request, size), payload, size);
        return request;
}

static struct xfrm_selector encode_selector(const struct ipsec_policy *policy)
{
        const struct ipsec_path *path = &policy->path;
        uint8_t bits = (uint8_t)(8 * ip_size(&path->local));
        struct xfrm_selector s = {.saddr = encode_address(policy->is_inbound ? &path->remote : &path->local),
                                  .daddr = encode_address(policy->is_inbound ? &path->local : &path->remote),
                                  .family = path->local.family,
                                  .prefixlen_s = bits,
                                  .prefixlen_d = bits,
                                  .proto = policy->protocol};
        bool is_destination_port = policy->is_inbound == policy->is_local_port;

        *(is_destination_port ? &s.dport : &s.sport) = htons(policy->port);
        *(is_destination_port ? &s.dport_mask : &s.sport_mask) = UINT16_MAX;
        return s;
}

static struct ipsec_policy decode_policy(const struct xfrm_userpolicy_info *info)
{
        const struct xfrm_selector *s = &info->sel;
        bool is_inbound = info->dir == XFRM_POLICY_IN;

        return (struct ipsec_policy){
                .path = {.local = decode_address(is_inbound ? &s->daddr : &s->saddr, s->family),
                         .remote = decode_address(is_inbound ? &s->saddr : &s->daddr, s->family)},
                .protocol = s->proto,
                .is_inbound = is_inbound,
                .is_local_port = is_inbound == (s->dport_mask != 0),
                .port = ntohs(s->dport_mask ? s->dport : s->sport)};
}

int ipsec_kernel_add_policy(struct ipsec_kernel *k, const struct ipsec_policy *policy)
{
        alignas(struct nlmsghdr) char buffer[REQUEST_SIZE];
        const struct xfrm_userpolicy_info info = {.sel = encode_selector(policy),
                                                  .lft = unlimited,
                                                  .priority = POLICY_PRIORITY,
                                                  .dir = policy->is_inbound ? XFRM_POLICY_IN
                                                                            : XFRM_POLICY_OUT};
        const struct xfrm_user_tmpl needs = {.id.proto = IPPROTO_ESP,
                                             .family = policy->path.local.family,
                                             .reqid = k->owner,
                                             .mode = XFRM_MODE_TRANSPORT,
                                             .aalgos = UINT32_MAX,
                                             .ealgos = UINT32_MAX,
                                             .calgos = UINT32_MAX};
        struct nlmsghdr *request = begin_request(k, buffer, XFRM_MSG_NEWPOLICY, &info, sizeof(info));

        mnl_attr_put(request, XFRMA_TMPL, sizeof(needs), &needs);
        return netlink_transact(&k->netlink, request, nullptr, nullptr);
}

int ipsec_kernel_remove_policy(struct ipsec_kernel *k, const struct ipsec_policy *policy)
{
        alignas(struct nlmsghdr) char buffer[REQUEST_SIZE];
        const struct xfrm_userpolicy_id id = {.sel = encode_selector(policy),
                                              .dir = policy->is_inbound ? XFRM_POLICY_IN : XFRM_POLICY_OUT};

        return netlink_transact(&k->netlink, begin_request(k, buffer, XFRM_MSG_DELPOLICY, &id, sizeof(id)),
                                nullptr, nullptr);
}

int ipsec_kernel_add_association(struct ipsec_kernel *k, const struct ipsec_association *a)
{
        alignas(struct nlmsghdr) char buffer[REQUEST_SIZE];
        const struct xfrm_usersa_info info = {
                .sel.family = a->to.family,
                .id = {.daddr = encode_address(&a->to), .spi = htonl(a->spi), .proto = IPPROTO_ESP},
                .saddr = encode_address(&a->from),
                .lft = unlimited,
                .reqid = k->owner,
                .family = a->to.family,
                .mode = XFRM_MODE_TRANSPORT,
                .flags = XFRM_STATE_ESN};
        const struct xfrm_algo_aead cipher = {
                .alg_name = CIPHER, .alg_key_len = 8 * sizeof(a->key), .alg_icv_len = TAG_BITS};
        const struct xfrm_replay_state_esn replay = {.bmp_len = REPLAY_WINDOW / 32,
                                                     .replay_window = REPLAY_WINDOW};
        struct nlmsghdr *request = begin_request(k, buffer, XFRM_MSG_NEWSA, &info, sizeof(info));
        uint8_t keyed[sizeof(cipher) + sizeof(a->key)];

        memcpy(keyed, &cipher, sizeof(cipher));
        memcpy(keyed + sizeof(cipher), a->key, sizeof(a->key));
        mnl_attr_put(request, XFRMA_ALG_AEAD, sizeof(keyed), keyed);
        mnl_attr_put(request, XFRMA_REPLAY_ESN_VAL, sizeof(replay), &replay);
        int error = netlink_transact(&k->netlink, request, nullptr, nullptr);
        explicit_bzero(keyed, sizeof(keyed));
        explicit_bzero(buffer, sizeof(buffer));
        return error;
}

int ipsec_kernel_remove_association(struct ipsec_kernel *k, const struct ipsec_association *a)
{
        alignas(struct nlmsghdr) char buffer[REQUEST_SIZE];
        const struct xfrm_usersa_id id = {.daddr = encode_address(&a->to),
                                          .spi = htonl(a->spi),
                                          .family = a->to.family,
                                          .proto = IPPROTO_ESP};

        return netlink_transact(&k->netlink, begin_request(k, buffer, XFRM_MSG_DELSA, &id, sizeof(id)),
                                nullptr, nullptr);
}

struct listing {
        uint32_t owner;
        void *array; /* The address of the caller's pointer. */
        size_t count, capacity;
};

static int append_entry(struct listing *l, const void *entry, size_t size)
{
        char *first;

        if (!array_reserve(l->array, &l->capacity, l->count + 1, size))
                return errno = ENOMEM, MNL_CB_ERROR;
        memcpy(&first, l->array, sizeof(first));
        memcpy(first + size * l->count++, entry, size);
        return MNL_CB_OK;
}

static int on_policy(const struct nlmsghdr *message, void *user)
{
        struct listing *l = user;
        struct xfrm_userpolicy_info info;
        struct xfrm_user_tmpl needs = {};
        struct nlattr *attribute;

        memcpy(&info, mnl_nlmsg_get_payload(message), sizeof(info));
        mnl_attr_for_each (attribute, message, sizeof(info))
                if (mnl_attr_get_type(attribute) == XFRMA_TMPL &&
                    mnl_attr_get_payload_len(attribute) == sizeof(needs))
                        memcpy(&needs, mnl_attr_get_payload(attribute), sizeof(needs));
        if (needs.reqid != l->owner)
                return MNL_CB_OK;
        struct ipsec_policy policy = decode_policy(&info);
        return append_entry(l, &policy, sizeof(policy));
}

static int on_association(const struct nlmsghdr *message, void *user)
{
        struct listing *l = user;
        struct xfrm_usersa_info info;

        memcpy(&info, mnl_nlmsg_get_payload(message), sizeof(info));
        /* An entry without an SPI is the kernel's request to an IKE daemon. */
        if (info.reqid != l->owner || info.id.spi == 0)
                return MNL_CB_OK;
        struct ipsec_association a = {.from = decode_address(&info.saddr, info.family),
                                      .to = decode_address(&info.id.daddr, info.family),
                                      .spi = ntohl(info.id.spi)};
        return append_entry(l, &a, sizeof(a));
}

static int list_table(struct ipsec_kernel *k, uint16_t type, mnl_cb_t on_entry, void *array, size_t *count)
{
        alignas(struct nlmsghdr) char buffer[REQUEST_SIZE];
        struct listing l = {.owner = k->owner, .array = array, .capacity = *count};
        int error = netlink_transact(
                &k->netlink, netlink_begin_request(&k->netlink, buffer, type, NLM_F_DUMP), on_entry, &l);

        *count = l.count;
        return error;
}

int ipsec_kernel_list_policies(struct ipsec_kernel *k, struct ipsec_policy **list, size_t *count)
{
        return list_table(k, XFRM_MSG_GETPOLICY, on_policy, list, count);
}

int ipsec_kernel_list_associations(struct ipsec_kernel *k, struct ipsec_association **list, size_t *count)
{
        return list_table(k, XFRM_MSG_GETSA, on_association, list, count);
}
