/* Reads the chains, rules and sets of an nftables table over netlink, and hashes them. See digest.h. */
#include "director/nft/digest.h"

#include "base/array.h"
#include "base/hash.h"
#include "base/text.h"

#include <arpa/inet.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <stdlib.h>
#include <string.h>

#define DIGEST_ATTEMPTS_MAX 5
#define REPLY_SIZE          (1 << 16)
#define ATTRIBUTES_MAX      32 /* limit for netlink attribute type numbers; the digest needs none above it */

struct set_entry {
        char name[256]; /* NFT_SET_MAXNAMELEN */
};

struct digest_context {
        struct mnl_socket *socket;
        const char *table;
        uint32_t sequence;
        uint64_t sum; /* sum of the hashes of all objects; a sum, because set elements arrive in any order */
        uint64_t chain_hash;    /* hash of the name of the chain that contains the last rule read */
        uint64_t rule_position; /* position of the last rule read within its chain */
        bool found;             /* the nftables table exists */
        struct set_entry *set;
        size_t set_count, set_capacity;
        uint64_t set_name_hash; /* hash of the name of the set whose elements are being read */
};

/* The Murmur3 finalizer, through which hashes go before they are summed. */
static uint64_t finalize_hash(uint64_t x)
{
        x = (x ^ x >> 33) * UINT64_C(0xff51afd7ed558ccd);
        x = (x ^ x >> 33) * UINT64_C(0xc4ceb9fe1a85ec53);
        return x ^ x >> 33;
}

static uint64_t hash_attribute(uint64_t digest, const struct nlattr *a)
{
        uint16_t type;

        if (!a)
                return hash_bytes(digest, "", 1);
        type = mnl_attr_get_type(a);
        digest = hash_bytes(digest, &type, sizeof(type));
        return hash_bytes(digest, mnl_attr_get_payload(a), mnl_attr_get_payload_len(a));
}

/* --- reply handlers --- */

static void index_attributes(const struct nlmsghdr *message, const struct nlattr *by[static ATTRIBUTES_MAX])
{
        const struct nlattr *a;

        for (size_t i = 0; i < ATTRIBUTES_MAX; i++)
                by[i] = nullptr;
        mnl_attr_for_each (a, message, sizeof(struct nfgenmsg)) {
                if (mnl_attr_get_type(a) < ATTRIBUTES_MAX)
                        by[mnl_attr_get_type(a)] = a;
        }
}

static bool is_target_table(const struct digest_context *context, const struct nlattr *table)
{
        return table && strcmp(mnl_attr_get_str(table), context->table) == 0;
}

static int on_chain_reply(const struct nlmsghdr *message, void *user)
{
        static const unsigned counts[] = {NFTA_CHAIN_NAME, NFTA_CHAIN_HOOK, NFTA_CHAIN_POLICY,
                                          NFTA_CHAIN_TYPE, NFTA_CHAIN_FLAGS};
        const struct nlattr *by[ATTRIBUTES_MAX];
        struct digest_context *context = user;
        uint64_t digest = 1;

        index_attributes(message, by);
        if (!is_target_table(context, by[NFTA_CHAIN_TABLE]))
                return MNL_CB_OK;
        for (size_t i = 0; i < ARRAY_SIZE(counts); i++)
                digest = hash_attribute(digest, by[counts[i]]);
        context->sum += finalize_hash(digest);
        context->found = true;
        return MNL_CB_OK;
}

/* Hashes a rule together with its position. The kernel sends the rules of a chain in order. */
static int on_rule_reply(const struct nlmsghdr *message, void *user)
{
        const struct nlattr *by[ATTRIBUTES_MAX];
        struct digest_context *context = user;

        index_attributes(message, by);
        if (!is_target_table(context, by[NFTA_RULE_TABLE]))
                return MNL_CB_OK;
        uint64_t chain = hash_attribute(2, by[NFTA_RULE_CHAIN]);
        context->rule_position = chain == context->chain_hash ? context->rule_position + 1 : 0;
        context->chain_hash = chain;
        chain = hash_bytes(chain, &context->rule_position, sizeof(context->rule_position));
        context->sum += finalize_hash(hash_attribute(chain, by[NFTA_RULE_EXPRESSIONS]));
        return MNL_CB_OK;
}

static int on_set_reply(const struct nlmsghdr *message, void *user)
{
        static const unsigned counts[] = {NFTA_SET_NAME,    NFTA_SET_FLAGS,     NFTA_SET_KEY_TYPE,
                                          NFTA_SET_KEY_LEN, NFTA_SET_DATA_TYPE, NFTA_SET_DATA_LEN,
                                          NFTA_SET_TIMEOUT};
        const struct nlattr *by[ATTRIBUTES_MAX];
        struct digest_context *context = user;
        uint64_t digest = 3;

        index_attributes(message, by);
        if (!is_target_table(context, by[NFTA_SET_TABLE]) || !by[NFTA_SET_NAME])
                return MNL_CB_OK;
        for (size_t i = 0; i < ARRAY_SIZE(counts); i++)
                digest = hash_attribute(digest, by[counts[i]]);
        context->sum += finalize_hash(digest);
        if (by[NFTA_SET_FLAGS] && ntohl(mnl_attr_get_u32(by[NFTA_SET_FLAGS])) & NFT_SET_EVAL)
                return MNL_CB_OK; /* Skip the elements of a dynamic set, because traffic changes them. */
        if (!ARRAY_RESERVE(context->set, context->set_capacity, context->set_count + 1))
                return MNL_CB_ERROR;
        struct set_entry *s = &context->set[context->set_count++];
        text_copy(s->name, sizeof(s->name), mnl_attr_get_str(by[NFTA_SET_NAME]));
        return MNL_CB_OK;
}

static void hash_set_element(struct digest_context *context, const struct nlattr *element)
{
        uint64_t digest = context->set_name_hash;
        const struct nlattr *a;

        mnl_attr_for_each_nested (a, element) {
                switch (mnl_attr_get_type(a)) {
                case NFTA_SET_ELEM_KEY:
                case NFTA_SET_ELEM_KEY_END:
                case NFTA_SET_ELEM_DATA:
                case NFTA_SET_ELEM_FLAGS: digest = hash_attribute(digest, a); break;
                default: break;
                }
        }
        context->sum += finalize_hash(digest);
}

static int on_elements_reply(const struct nlmsghdr *message, void *user)
{
        const struct nlattr *list, *element;
        struct digest_context *context = user;

        mnl_attr_for_each (list, message, sizeof(struct nfgenmsg)) {
                if (mnl_attr_get_type(list) != NFTA_SET_ELEM_LIST_ELEMENTS)
                        continue;
                mnl_attr_for_each_nested (element, list) {
                        hash_set_element(context, element);
                }
        }
        return MNL_CB_OK;
}

static int on_generation_reply(const struct nlmsghdr *message, void *user)
{
        const struct nlattr *by[ATTRIBUTES_MAX];

        index_attributes(message, by);
        if (by[NFTA_GEN_ID])
                *(uint32_t *)user = ntohl(mnl_attr_get_u32(by[NFTA_GEN_ID]));
        return MNL_CB_OK;
}

/* --- requests --- */

static struct nlmsghdr *init_request(struct digest_context *context, void *buffer, int what, uint16_t flags)
{
        struct nlmsghdr *request = mnl_nlmsg_put_header(buffer);
        struct nfgenmsg *head = mnl_nlmsg_put_extra_header(request, sizeof(*head));

        request->nlmsg_type = (uint16_t)(NFNL_SUBSYS_NFTABLES << 8 | what);
        request->nlmsg_flags = NLM_F_REQUEST | flags;
        request->nlmsg_seq = ++context->sequence;
        head->nfgen_family = NFPROTO_INET;
        head->version = NFNETLINK_V0;
        return request;
}

int nft_netlink_query(struct mnl_socket *socket, const struct nlmsghdr *request, mnl_cb_t on_message,
                      void *user)
{
        static char reply[REPLY_SIZE];
        unsigned port = mnl_socket_get_portid(socket);
        int r = MNL_CB_OK;

        if (mnl_socket_sendto(socket, request, request->nlmsg_len) == -1)
                return -errno;
        while (r > MNL_CB_STOP) {
                ssize_t n = mnl_socket_recvfrom(socket, reply, sizeof(reply));
                if (n == -1)
                        return -errno;
                r = mnl_cb_run(reply, (size_t)n, request->nlmsg_seq, port, on_message, user);
        }
        return r == MNL_CB_ERROR ? -errno : 0;
}

static int query_generation(struct digest_context *context, uint32_t *ret_generation)
{
        char buffer[256];

        return nft_netlink_query(context->socket, init_request(context, buffer, NFT_MSG_GETGEN, NLM_F_ACK),
                                 on_generation_reply, ret_generation);
}

static int dump_objects(struct digest_context *context, int what, unsigned table_attribute,
                        mnl_cb_t on_message)
{
        char buffer[512];
        struct nlmsghdr *request = init_request(context, buffer, what, NLM_F_DUMP);

        mnl_attr_put_strz(request, (uint16_t)table_attribute, context->table);
        return nft_netlink_query(context->socket, request, on_message, context);
}

static int dump_elements(struct digest_context *context, const char *set)
{
        char buffer[1024];
        struct nlmsghdr *request = init_request(context, buffer, NFT_MSG_GETSETELEM, NLM_F_DUMP);

        mnl_attr_put_strz(request, NFTA_SET_ELEM_LIST_TABLE, context->table);
        mnl_attr_put_strz(request, NFTA_SET_ELEM_LIST_SET, set);
        context->set_name_hash = hash_bytes(4, set, strlen(set));
        return nft_netlink_query(context->socket, request, on_elements_reply, context);
}

static int hash_table_objects(struct digest_context *context)
{
        int error;

        context->sum = context->chain_hash = context->rule_position = 0;
        context->set_count = 0;
        context->found = false;
        error = dump_objects(context, NFT_MSG_GETCHAIN, NFTA_CHAIN_TABLE, on_chain_reply);
        if (!error && !context->found)
                return -ENOENT;
        if (!error)
                error = dump_objects(context, NFT_MSG_GETRULE, NFTA_RULE_TABLE, on_rule_reply);
        if (!error)
                error = dump_objects(context, NFT_MSG_GETSET, NFTA_SET_TABLE, on_set_reply);
        for (size_t i = 0; i < context->set_count && !error; i++)
                error = dump_elements(context, context->set[i].name);
        return error;
}

/* --- public functions --- */

static int open_socket(struct digest_context *context)
{
        context->socket = mnl_socket_open2(NETLINK_NETFILTER, SOCK_CLOEXEC);
        if (!context->socket)
                return -errno;
        return mnl_socket_bind(context->socket, 0, MNL_SOCKET_AUTOPID) == -1 ? -errno : 0;
}

static void close_socket(struct digest_context *context)
{
        if (context->socket)
                mnl_socket_close(context->socket);
        context->socket = nullptr;
}

int nft_read_generation(uint32_t *ret_generation)
{
        struct digest_context context = {0};
        int error = open_socket(&context);

        *ret_generation = 0;
        if (!error)
                error = query_generation(&context, ret_generation);
        close_socket(&context);
        return error;
}

/* Makes one attempt to read and hash the nftables table. Returns -EAGAIN if the ruleset changed during the
 * read. */
static int try_compute_digest(struct digest_context *context, uint32_t *ret_generation)
{
        uint32_t after = 0;
        int error = open_socket(context), read;

        if (!error)
                error = query_generation(context, ret_generation);
        if (error)
                return error;
        read = hash_table_objects(context);
        close_socket(context); /* Discard the unread replies of an aborted dump. */
        error = open_socket(context);
        if (!error)
                error = query_generation(context, &after);
        if (!error && after != *ret_generation)
                error = -EAGAIN;
        return error ? error : read;
}

int nft_compute_table_digest(const char *table, uint64_t *ret_digest, uint32_t *ret_generation)
{
        struct digest_context context = {.table = table};
        int error = -EAGAIN;

        for (int i = 0; i < DIGEST_ATTEMPTS_MAX && error == -EAGAIN; i++) {
                error = try_compute_digest(&context, ret_generation);
                close_socket(&context);
        }
        *ret_digest = context.sum;
        free(context.set);
        return error;
}
