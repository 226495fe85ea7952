/* The haven-etcd helper program. It sends haven-core's arbiter requests to etcd through etcd's JSON gateway
 * (/v3/kv/range and /v3/kv/txn; see api_grpc_gateway in the etcd documentation).
 *
 *     haven-etcd KEY CA CERT CERT-KEY ENDPOINT...
 *
 * This unprivileged process parses the responses of etcd, and haven-core receives only a revision and the
 * bytes of the value. Only haven-core starts the program, which exits when haven-core closes the socket. */
#include "base/child/sandbox.h"
#include "base/file.h"
#include "base/json.h"
#include "base/log.h"
#include "base/system/privilege.h"
#include "base/text.h"
#include "config/value/url.h"
#include "quorum/etcd/ipc.h"

#include <curl/curl.h>
#include <errno.h>
#include <jansson.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

/* The size limit for a response from etcd. haven's largest value is 17 kB, or 23 kB in base64. */
#define RESPONSE_SIZE_MAX (256 * 1024)
#define BASE64_VALUE_SIZE (sodium_base64_ENCODED_LEN(CAS_VALUE_SIZE_MAX, sodium_base64_VARIANT_ORIGINAL))
#define TLS_FILE_SIZE_MAX (256 * 1024)

#define ALARM_CHECK_INTERVAL_S 10

/* One of the two etcd keys that can hold haven's vote data, as it was last read. */
struct etcd_key {
        char name64[300];
        int64_t revision; /* 0 if the key does not exist. */
        char value64[BASE64_VALUE_SIZE];
};

struct etcd_client {
        CURL *curl;
        struct curl_slist *require_leader;
        /* key[0] is the normal key. key[1] is the "quiet" key, which holds the value instead while the leader
         * renews its lease by reading rather than writing (cluster/arbiter/cas_arbiter.h). */
        struct etcd_key key[2];
        /* The exclusive end of the etcd key range that covers both entries of `key`, in base64. */
        char end64[300];
        struct curl_blob ca, cert, cert_key; /* `data` is NULL if no file is configured. */
        /* `endpoint` is the index of the endpoint to try first, which is the one that answered last. */
        int endpoint_count, endpoint;
        char **endpoints;
        size_t response_size;
        char response[RESPONSE_SIZE_MAX];
        int64_t seen_revision;   /* Revision of the current value, or -1 before the first read. */
        time_t alarm_checked_at; /* Time of the last check for the NOSPACE alarm. */
        struct etcd_request request;
        /* True if the current request is sent as a compare-and-swap. A swap needs the expected value as well
         * as the expected revision. If this process has not read that revision, it sends a plain read
         * instead, and haven-core sees the result as a failed swap. */
        bool swapping;
        struct etcd_reply reply;
};

static size_t on_response_data(char *bytes, size_t size, size_t count, void *user)
{
        struct etcd_client *client = user;
        size_t n = size * count;

        if (n > sizeof(client->response) - 1 - client->response_size)
                return 0; /* The response is too long to be valid; make libcurl abort. */
        memcpy(client->response + client->response_size, bytes, n);
        client->response_size += n;
        return n;
}

/* --- JSON --- */

static void encode_base64(const void *bytes, size_t n, char *text, size_t size)
{
        sodium_bin2base64(text, size, bytes, n, sodium_base64_VARIANT_ORIGINAL);
}

/* Returns an integer member. The JSON mapping of protobuf encodes int64 as a string. */
static int64_t get_int64_member(const json_t *object, const char *name)
{
        const char *text = json_string_value(json_object_get(object, name));

        return text ? strtoll(text, nullptr, 10) : json_get_integer(object, name);
}

/* Writes the current endpoint, without its password, to reply.text. Returns the length. */
static size_t format_endpoint_without_password(struct etcd_client *client)
{
        const char *url = client->endpoints[client->endpoint];
        FILE *to = fmemopen(client->reply.text, sizeof(client->reply.text), "w");

        if (!to)
                abort();
        url_print_masked(url, strlen(url), false, to);
        fclose(to);
        client->reply.text[sizeof(client->reply.text) - 1] = '\0';
        return strlen(client->reply.text);
}

static int set_reply_error(struct etcd_client *client, const char *what)
{
        size_t n = format_endpoint_without_password(client);

        text_format(client->reply.text + n, sizeof(client->reply.text) - n, ": %s", what);
        text_sanitize(client->reply.text);
        return -EPROTO;
}

static int reject_response(struct etcd_client *client)
{
        return set_reply_error(client,
                               "invalid response from etcd; check that the endpoint is an etcd v3 server");
}

/* Reports etcd's own error message. It is in the member `error` up to etcd 3.5, in `message` from 3.6 on, and
 * is plain text if the gateway itself rejects the request. */
static int report_etcd_error(struct etcd_client *client, const json_t *json, long status)
{
        const char *text = json_string_value(json_object_get(json, "error"));
        char plain[120];

        if (!text)
                text = json_string_value(json_object_get(json, "message"));
        if (text)
                return set_reply_error(client, text);
        client->response[client->response_size] = '\0';
        text_format(plain, sizeof(plain), "not an etcd response: HTTP %ld %s", status,
                    json ? "" : client->response);
        return set_reply_error(client, plain);
}

static void parse_key_value(struct etcd_key *k, const json_t *kv)
{
        if (!json_has_string(kv, "key", k->name64))
                return;
        k->revision = get_int64_member(kv, "mod_revision");
        snprintf(k->value64, sizeof(k->value64), "%s", json_get_string(kv, "value"));
}

static int parse_range_response(struct etcd_client *client, const json_t *range)
{
        const json_t *kv;
        size_t i, n = 0;

        client->key[0].revision = client->key[1].revision = 0;
        json_array_foreach (json_object_get(range, "kvs"), i, kv) {
                parse_key_value(&client->key[0], kv);
                parse_key_value(&client->key[1], kv);
        }
        client->reply.result = ETCD_VALUE;
        client->reply.quiet = client->key[0].revision == 0 && client->key[1].revision != 0;
        const struct etcd_key *k = &client->key[client->reply.quiet];
        if (k->revision < 0 ||
            (k->revision && sodium_base642bin(client->reply.bytes, sizeof(client->reply.bytes), k->value64,
                                              strlen(k->value64), nullptr, &n, nullptr,
                                              sodium_base64_VARIANT_ORIGINAL) != 0))
                return reject_response(client);
        client->reply.n = (uint32_t)n;
        client->reply.revision = client->seen_revision = k->revision;
        return 0;
}

static int parse_response(struct etcd_client *client, const json_t *json)
{
        if (client->request.op == ETCD_TEST_WRITE) {
                client->reply.result = ETCD_VALUE;
                return json_object_get(json, "header") ? 0 : reject_response(client);
        }
        if (!client->swapping)
                return parse_range_response(client, json);
        if (!json_get_bool(json, "succeeded")) {
                const json_t *response = json_array_get(json_object_get(json, "responses"), 0);
                const json_t *range = json_object_get(response, "response_range");
                return range ? parse_range_response(client, range) : reject_response(client);
        }
        client->reply.result = ETCD_SWAPPED;
        client->reply.revision = get_int64_member(json_object_get(json, "header"), "revision");
        client->reply.n = 0;
        return client->reply.revision > 0 ? 0 : reject_response(client);
}

/* Returns an etcd range request that reads both keys under which haven's vote data can be stored. */
static json_t *build_range_request(const struct etcd_client *client)
{
        return json_pack("{s:s,s:s}", "key", client->key[0].name64, "range_end", client->end64);
}

/* Appends to `conditions` the transaction conditions that hold only if key `k` has not changed since it was
 * read. The value is compared as well as the revision, because an etcd that was restored from a backup reuses
 * revision numbers. A key that does not exist has the modification revision 0. */
static void add_unchanged_conditions(json_t *conditions, const struct etcd_key *k)
{
        char revision[24];

        snprintf(revision, sizeof(revision), "%lld", (long long)k->revision);
        json_array_append_new(conditions, json_pack("{s:s,s:s,s:s,s:s}", "key", k->name64, "target", "MOD",
                                                    "result", "EQUAL", "mod_revision", revision));
        if (k->revision)
                json_array_append_new(conditions, json_pack("{s:s,s:s,s:s,s:s}", "key", k->name64, "target",
                                                            "VALUE", "result", "EQUAL", "value", k->value64));
}

/* Returns a transaction that tests write access. Its condition requires a negative key version, which is
 * impossible, so the put is never executed and the revision does not grow. etcd still checks the permission
 * and the quota, and commits the transaction to its log. */
static json_t *build_write_test_request(const struct etcd_client *client)
{
        return json_pack("{s:[{s:s,s:s,s:s,s:s}],s:[{s:{s:s}}]}", "compare", "key", client->key[0].name64,
                         "target", "VERSION", "result", "EQUAL", "version", "-1", "success", "request_put",
                         "key", client->key[0].name64);
}

static json_t *build_request(struct etcd_client *client)
{
        static char value[BASE64_VALUE_SIZE];

        if (client->request.op == ETCD_TEST_WRITE)
                return build_write_test_request(client);
        if (!client->swapping)
                return build_range_request(client);
        const bool quiet = client->request.op == ETCD_SWAP_QUIET;
        const struct etcd_key *other = &client->key[!quiet];
        encode_base64(client->request.bytes, client->request.n, value, sizeof(value));
        json_t *conditions = json_array();
        json_t *done =
                json_pack("[{s:{s:s,s:s}}]", "request_put", "key", client->key[quiet].name64, "value", value);
        add_unchanged_conditions(conditions, &client->key[0]);
        add_unchanged_conditions(conditions, &client->key[1]);
        if (other->revision)
                json_array_append_new(done,
                                      json_pack("{s:{s:s}}", "request_delete_range", "key", other->name64));
        return json_pack("{s:o,s:o,s:[{s:o}]}", "compare", conditions, "success", done, "failure",
                         "request_range", build_range_request(client));
}

/* --- Requests --- */

static void set_curl_options(struct etcd_client *client, const char *url, const char *body, long timeout_ms)
{
        CURL *c = client->curl;

        curl_easy_reset(c);
        curl_easy_setopt(c, CURLOPT_URL, url);
        curl_easy_setopt(c, CURLOPT_PROTOCOLS_STR, "http,https");
        curl_easy_setopt(c, CURLOPT_POSTFIELDS, body);
        curl_easy_setopt(c, CURLOPT_WRITEFUNCTION, on_response_data);
        curl_easy_setopt(c, CURLOPT_WRITEDATA, client);
        curl_easy_setopt(c, CURLOPT_TIMEOUT_MS, timeout_ms);
        curl_easy_setopt(c, CURLOPT_NOSIGNAL, 1L);
        curl_easy_setopt(c, CURLOPT_NOPROXY, "*");
        curl_easy_setopt(c, CURLOPT_TCP_NODELAY, 1L);
        /* This HTTP header makes an etcd member that has lost its quorum report "no leader" at once, instead
         * of letting the request time out. */
        if (client->request.op == ETCD_PROBE)
                curl_easy_setopt(c, CURLOPT_HTTPHEADER, client->require_leader);
        if (client->ca.data)
                curl_easy_setopt(c, CURLOPT_CAINFO_BLOB, &client->ca);
        if (client->cert.data)
                curl_easy_setopt(c, CURLOPT_SSLCERT_BLOB, &client->cert);
        if (client->cert_key.data)
                curl_easy_setopt(c, CURLOPT_SSLKEY_BLOB, &client->cert_key);
}

/* Posts `body` to `path` on the current endpoint. Returns the JSON response, or NULL with the reason in
 * `reply.text`. */
static json_t *post_json(struct etcd_client *client, const char *path, const char *body, long timeout_ms)
{
        char url[600];
        long status = 0;

        snprintf(url, sizeof(url), "%s/v3/%s", client->endpoints[client->endpoint], path);
        set_curl_options(client, url, body, timeout_ms);
        client->response_size = 0;
        CURLcode code = curl_easy_perform(client->curl);
        if (code != CURLE_OK) {
                set_reply_error(client, curl_easy_strerror(code));
                return nullptr;
        }
        curl_easy_getinfo(client->curl, CURLINFO_RESPONSE_CODE, &status);
        json_t *json = json_loadb(client->response, client->response_size, 0, nullptr);
        if (status == 200 && json_is_object(json))
                return json;
        report_etcd_error(client, json, status);
        json_decref(json);
        return nullptr;
}

/* Checks whether etcd is full (NOSPACE alarm), and returns an error if it is. The check is made only for
 * ETCD_PROBE requests, and is not repeated for ALARM_CHECK_INTERVAL_S seconds after it has passed. haven
 * stores nothing in etcd in normal operation, so a full etcd would otherwise go unnoticed until its vote is
 * needed. */
static int check_nospace_alarm(struct etcd_client *client, long timeout_ms)
{
        const json_t *error;
        size_t i;
        bool full = false;

        if (client->request.op != ETCD_PROBE ||
            time(nullptr) - client->alarm_checked_at < ALARM_CHECK_INTERVAL_S)
                return 0;
        json_auto_t *json = post_json(client, "maintenance/status", "{}", timeout_ms);
        json_array_foreach (json_object_get(json, "errors"), i, error)
                full |= json_is_string(error) && strstr(json_string_value(error), "NOSPACE");
        client->reply.full |= full;
        if (full)
                return set_reply_error(
                        client,
                        "etcd is full (alarm NOSPACE) and cannot vote; compact and defragment etcd, then run 'etcdctl alarm disarm'");
        client->alarm_checked_at = time(nullptr);
        return 0;
}

static int query_endpoint(struct etcd_client *client, const char *body, long timeout_ms)
{
        bool transaction = client->swapping || client->request.op == ETCD_TEST_WRITE;
        json_auto_t *json = post_json(client, transaction ? "kv/txn" : "kv/range", body, timeout_ms);

        if (!json)
                return -EPROTO;
        int error = parse_response(client, json);
        return error ? error : check_nospace_alarm(client, timeout_ms);
}

/* Performs the current request, trying each endpoint at most once. Repeating a compare-and-swap on the next
 * endpoint is safe even if the first attempt was executed and only its response was lost: the second attempt
 * then finds a different revision, changes nothing and returns the current value. */
static void perform_request(struct etcd_client *client)
{
        client->swapping = (client->request.op == ETCD_SWAP || client->request.op == ETCD_SWAP_QUIET) &&
                           client->request.revision == client->seen_revision;
        json_t *json = build_request(client);
        char *body = json ? json_dumps(json, JSON_COMPACT) : nullptr;
        int error = body ? 0 : -ENOMEM;

        json_decref(json);
        client->reply.id = client->request.id;
        client->reply.full = false;
        for (int i = 0; body && i < client->endpoint_count; i++) {
                error = query_endpoint(client, body,
                                       (long)(client->request.timeout_ms / (unsigned)client->endpoint_count) +
                                               1);
                if (!error)
                        break;
                client->endpoint = (client->endpoint + 1) % client->endpoint_count;
        }
        free(body);
        if (error)
                client->reply.result = ETCD_FAILED;
        else
                format_endpoint_without_password(client);
}

/* Loads a certificate or key file. Must be called before privileges are dropped, because only root can read a
 * private key. */
static int load_tls_file(const char *path, struct curl_blob *ret_blob)
{
        if (!path[0])
                return 0;
        char *bytes;
        ssize_t n = file_read_all(path, TLS_FILE_SIZE_MAX - 1, &bytes);
        if (n <= 0) {
                log_error(
                        "etcd: cannot read %s, a TLS certificate or key file of the arbiter; check that the file exists, is readable and is not empty",
                        path);
                free(bytes);
                return -EIO;
        }
        *ret_blob = (struct curl_blob){.data = bytes, .len = (size_t)n, .flags = CURL_BLOB_NOCOPY};
        return 0;
}

/* Computes the base64 names of haven's two etcd keys, and the end of a key range that covers both. The second
 * key is `key` with '!' appended, so few unrelated keys can sort between the two. The range end is exclusive,
 * so it is the second key followed by a NUL byte. */
static void init_key_names(struct etcd_client *client, const char *key)
{
        char name[200];
        size_t n = (size_t)snprintf(name, sizeof(name), "%s" ETCD_QUIET_KEY_SUFFIX, key);

        encode_base64(key, strlen(key), client->key[0].name64, sizeof(client->key[0].name64));
        encode_base64(name, n, client->key[1].name64, sizeof(client->key[1].name64));
        encode_base64(name, n + 1, client->end64, sizeof(client->end64));
}

int main(int argc, char **argv)
{
        static struct etcd_client client; /* Too large for the stack. */
        struct etcd_client *a = &client;
        int type = 0;
        socklen_t size = sizeof(type);

        log_open("haven-etcd", true, LOG_LEVEL_INFO);
        if (argc < 6 || getsockopt(ETCD_SOCKET_FD, SOL_SOCKET, SO_TYPE, &type, &size) == -1 ||
            type != SOCK_SEQPACKET) {
                fprintf(stderr, "haven-etcd is an internal helper of havend; do not run it directly\n");
                return 2;
        }
        close_range(ETCD_SOCKET_FD + 1, ~0U, 0);
        a->seen_revision = -1;
        a->endpoints = argv + 5;
        a->endpoint_count = argc - 5;
        init_key_names(a, argv[1]);
        if (sodium_init() == -1 || load_tls_file(argv[2], &a->ca) || load_tls_file(argv[3], &a->cert) ||
            load_tls_file(argv[4], &a->cert_key))
                return 1;
        curl_global_init(CURL_GLOBAL_DEFAULT);
        a->curl = curl_easy_init();
        a->require_leader = curl_slist_append(nullptr, "Grpc-Metadata-hasleader: true");
        int error = a->curl ? sandbox_enter_urgent() : -ENOMEM;
        if (error) {
                char cause[PRIVILEGE_TEXT_SIZE];

                log_error("etcd: initialization failed: %s", privilege_explain_user_switch(error, cause));
                return 1;
        }
        while (recv(ETCD_SOCKET_FD, &a->request, sizeof(a->request), 0) == (ssize_t)sizeof(a->request)) {
                perform_request(a);
                if (send(ETCD_SOCKET_FD, &a->reply, sizeof(a->reply), MSG_NOSIGNAL) == -1)
                        break;
        }
        curl_easy_cleanup(a->curl);
        curl_slist_free_all(a->require_leader);
        return 0;
}
