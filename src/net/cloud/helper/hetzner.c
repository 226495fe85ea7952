/* Hetzner Cloud: floating IPs, and alias IPs in a private network.
 *
 * Each change is an action that runs in the background. An alias IP moves in two steps, because it must be
 * removed from its server before another one can get it. */
#include "base/json.h"
#include "base/secret.h"
#include "base/text.h"
#include "net/cloud/helper/http.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define PATH_SIZE        160
#define ENTRIES_PER_PAGE 50
#define ALIASES_MAX      5 /* For one server in one network. */
#define PAGES_MAX        100
/* How long haven waits for a background operation ("action") of the Hetzner API to finish. */
#define ACTION_TIMEOUT span_s(60)

/* Makes an API call, and returns the response or NULL. Takes over the reference to `body`. */
static __attribute__((format(printf, 4, 5))) json_t *call_api(struct cloud_job *j, const char *method,
                                                              json_t *body, const char *path_format, ...)
{
        char path[PATH_SIZE], url[HTTP_URL_SIZE], token[CREDENTIALS_SIZE], bearer[HTTP_TOKEN_SIZE];
        struct http_request request = {.method = method,
                                       .url = url,
                                       .header = "Authorization",
                                       .header_value = bearer,
                                       .assigns = method && strcmp(method, "POST") == 0};
        struct http_response response;
        json_t *json;
        va_list args;

        va_start(args, path_format);
        vsnprintf(path, sizeof(path), path_format, args);
        va_end(args);
        memcpy(token, j->credentials->text, sizeof(token));
        const char *why = secret_extract_first_line(token, j->credentials->size, sizeof(token));
        if (why) {
                json_decref(body);
                cloud_job_fail(j, CLOUD_REFUSED, "the credentials file %s %s", j->account->credentials, why);
                return nullptr;
        }
        text_format(bearer, sizeof(bearer), "Bearer %s", token);
        text_format(url, sizeof(url), "%s%s", j->account->url, path);
        if (!cloud_http_call_json(j, &request, body, &response, &json))
                return nullptr;
        enum cloud_result result = cloud_http_classify_status(response.status);
        if (result == CLOUD_OK && json_is_object(json))
                return json;
        const json_t *error = json_object_get(json, "error");
        const char *code = json_get_string(error, "code");
        /* Treat an invalid response and "ip_not_available" as temporary failures. The previous server can
         * still hold an alias IP for a while after the API has shown it as free. */
        if (result == CLOUD_OK || strcmp(code, "ip_not_available") == 0)
                result = CLOUD_FAILED;
        cloud_job_fail(j, result, "Hetzner Cloud answered %s %s with status %ld: %s: %s",
                       method ? method : "GET", path, response.status, code[0] ? code : "invalid response",
                       json_get_string(error, "message"));
        json_decref(json);
        return nullptr;
}

/* Formats the numeric member `name` of `object`, or returns "" if there is none. */
static const char *format_id_member(const json_t *object, const char *name,
                                    char text[static PROVIDER_ID_SIZE])
{
        const json_t *id = json_object_get(object, name);

        text[0] = '\0';
        if (json_is_integer(id))
                text_format(text, PROVIDER_ID_SIZE, "%" JSON_INTEGER_FORMAT, json_integer_value(id));
        return text;
}

static json_int_t parse_id(const char *id)
{
        return strtoll(id, nullptr, 10);
}

static bool find_own_server_id(struct cloud_job *j)
{
        char url[HTTP_URL_SIZE], id[PROVIDER_ID_SIZE];

        text_format(url, sizeof(url), "%s/instance-id", j->account->metadata_url);
        return j->cache->own_id[0] || (cloud_http_get_metadata(j, &(struct http_request){.url = url},
                                                               "the ID of this server", id, sizeof(id)) &&
                                       cloud_job_store_id(j, j->cache->own_id, id, "server ID"));
}

static bool record_assigned_server(struct cloud_job *j, const char *server)
{
        cloud_job_set_assigned_machine(j, server);
        if (server[0])
                text_format(j->reply.holder, sizeof(j->reply.holder), "server %s", server);
        return true;
}

/* Reads the status of the background operation ("action") in an API response. Caches the action's ID while it
 * is running, and fails the job if the action has failed. Releases `json`. */
static bool record_api_action_status(struct cloud_job *j, json_t *json)
{
        const json_t *action = json_object_get(json, "action"), *error = json_object_get(action, "error");
        bool ok = json != nullptr;

        j->reply.aborted = json_has_string(action, "status", "error");
        if (j->reply.aborted)
                ok = cloud_job_fail(j, CLOUD_FAILED, "the action %s failed at Hetzner Cloud: %s: %s",
                                    json_get_string(action, "command"), json_get_string(error, "code"),
                                    json_get_string(error, "message"));
        j->cache->action[0] = '\0';
        if (json_has_string(action, "status", "running"))
                format_id_member(action, "id", j->cache->action);
        json_decref(json);
        return ok;
}

static bool start_api_action(struct cloud_job *j, const char *path, json_t *body)
{
        j->cache->action_began = instant_now();
        return record_api_action_status(j, call_api(j, "POST", body, "%s", path));
}

/* Polls the background operation ("action") that this process has started at Hetzner, if any.
 * `j->cache->action` keeps its ID for as long as it is running. */
static bool poll_running_api_action(struct cloud_job *j)
{
        if (span_between(j->cache->action_began, instant_now()).us > ACTION_TIMEOUT.us)
                j->cache->action[0] = '\0';
        if (!j->cache->action[0])
                return true;
        json_t *json = call_api(j, nullptr, nullptr, "/actions/%s", j->cache->action);
        return json && record_api_action_status(j, json);
}

/* Returns true if this entry of a collection matches the search. */
typedef bool match_fn(struct cloud_job *j, const json_t *entry);

/* Searches all pages of an API listing, such as "servers". Sets `*ret_entry` to a new reference, or to NULL
 * if nothing matches. */
static bool search_collection(struct cloud_job *j, const char *collection, match_fn *matches,
                              json_t **ret_entry)
{
        json_t *entry;

        *ret_entry = nullptr;
        for (int page = 1; page <= PAGES_MAX; page++) {
                json_auto_t *json = call_api(j, nullptr, nullptr, "/%s?page=%d&per_page=%d", collection, page,
                                             ENTRIES_PER_PAGE);
                const json_t *list = json_object_get(json, collection);
                const json_t *pagination = json_object_get(json_object_get(json, "meta"), "pagination");
                bool valid = json_is_array(list),
                     more = json_is_integer(json_object_get(pagination, "next_page"));
                for (size_t i = 0; (entry = json_array_get(list, i)); i++)
                        if (!*ret_entry && matches(j, entry))
                                *ret_entry = json_incref(entry);
                if (!valid)
                        return cloud_job_fail(j, CLOUD_FAILED, "Hetzner Cloud sent no list of %s",
                                              collection);
                if (*ret_entry || !more)
                        return true;
        }
        return cloud_job_fail(j, CLOUD_REFUSED,
                              "cannot search the project: it exceeds haven's limit of %d %s",
                              PAGES_MAX * ENTRIES_PER_PAGE, collection);
}

/* --- Floating IPs --- */

/* Returns true if the floating IP `entry` covers the job's address. Prefixes are compared, because an IPv6
 * floating IP is a whole network. */
static bool floating_ip_covers_address(struct cloud_job *j, const json_t *entry)
{
        struct ip ip;
        uint8_t bits;

        return ip_parse_prefix(json_get_string(entry, "ip"), &ip, &bits) == 0 &&
               ip_same_network(&ip, &j->vip->ip, bits);
}

/* Returns the floating IP's description, or NULL. */
static json_t *get_floating_ip(struct cloud_job *j)
{
        char id[PROVIDER_ID_SIZE];
        json_t *entry = nullptr;

        if (j->cache->address_id[0]) {
                json_auto_t *json = call_api(j, nullptr, nullptr, "/floating_ips/%s", j->cache->address_id);
                entry = json_incref(json_object_get(json, "floating_ip"));
        } else if (search_collection(j, "floating_ips", floating_ip_covers_address, &entry) && !entry) {
                cloud_job_fail(j, CLOUD_REFUSED,
                               "%s is not a floating IP of the token's Hetzner Cloud project", j->ip);
        }
        if (cloud_job_store_id(j, j->cache->address_id, format_id_member(entry, "id", id), "floating IP"))
                return entry;
        json_decref(entry);
        return nullptr;
}

static bool floating_ip_read_assignment(struct cloud_job *j)
{
        char server[PROVIDER_ID_SIZE];

        if (!find_own_server_id(j) || !poll_running_api_action(j))
                return false;
        if (j->cache->action[0])
                return cloud_job_set_location(j, CLOUD_ASSIGNMENT_PENDING, "");
        json_auto_t *entry = get_floating_ip(j);
        if (!entry)
                return false;
        bool blocked = json_get_bool(entry, "blocked");
        record_assigned_server(j, format_id_member(entry, "server", server));
        return !blocked ||
               cloud_job_fail(j, CLOUD_REFUSED, "Hetzner Cloud has blocked the floating IP %s", j->ip);
}

/* Hetzner Cloud assigns a floating IP only to a server with a primary IP of the same family. That changes only
 * while the server is off, so one successful check suffices. */
static bool check_primary_ip(struct cloud_job *j)
{
        const char *family = strchr(j->ip, ':') ? "ipv6" : "ipv4";

        json_auto_t *json = call_api(j, nullptr, nullptr, "/servers/%s", j->cache->own_id);
        const json_t *addresses = json_object_get(json_object_get(json, "server"), "public_net");
        return json &&
               (!json_is_null(json_object_get(addresses, family)) ||
                cloud_job_fail(j, CLOUD_REFUSED,
                               "this server has no primary IP of type %s, which a floating IP requires",
                               family));
}

/* Tests that the API token has write access, by sending an empty update of the floating IP. */
static bool floating_ip_check_assignable(struct cloud_job *j)
{
        if (!j->cache->has_primary_ip && !check_primary_ip(j))
                return false;
        j->cache->has_primary_ip = 1;
        json_auto_t *json = call_api(j, "PUT", json_object(), "/floating_ips/%s", j->cache->address_id);
        return json != nullptr;
}

static bool floating_ip_assign(struct cloud_job *j)
{
        char path[PATH_SIZE];

        if (!j->cache->address_id[0])
                json_decref(get_floating_ip(j));
        if (!j->cache->address_id[0] || !find_own_server_id(j))
                return false;
        text_format(path, sizeof(path), "/floating_ips/%s/actions/assign", j->cache->address_id);
        j->reply.accepted =
                start_api_action(j, path, json_pack("{sI}", "server", parse_id(j->cache->own_id)));
        return j->reply.accepted;
}

const struct cloud_provider_ops hetzner_floating_ip_ops = {floating_ip_read_assignment,
                                                           floating_ip_check_assignable, floating_ip_assign};

/* --- Alias IPs --- */

/* Returns the server's alias IPs in the address's network, or NULL if it is not attached to that network. */
static json_t *get_alias_ips(const struct cloud_job *j, const json_t *server)
{
        char id[PROVIDER_ID_SIZE];
        json_t *attachment;

        for (size_t i = 0; (attachment = json_array_get(json_object_get(server, "private_net"), i)); i++)
                if (strcmp(format_id_member(attachment, "network", id), j->cache->network) == 0)
                        return json_object_get(attachment, "alias_ips");
        return nullptr;
}

static bool server_has_alias_ip(struct cloud_job *j, const json_t *server)
{
        json_t *alias;

        for (size_t i = 0; (alias = json_array_get(get_alias_ips(j, server), i)); i++)
                if (cloud_job_matches_address(j, json_string_value(alias)))
                        return true;
        return false;
}

/* Returns this server's API object, or NULL on failure. Also caches the ID of the private network to which
 * the address's interface belongs. */
static json_t *get_own_server(struct cloud_job *j)
{
        char mac[CLOUD_MAC_TEXT_SIZE];
        json_t *attachment;

        if (!find_own_server_id(j) || !cloud_job_get_mac(j, mac))
                return nullptr;
        json_auto_t *json = call_api(j, nullptr, nullptr, "/servers/%s", j->cache->own_id);
        json_t *server = json_object_get(json, "server");
        for (size_t i = 0; (attachment = json_array_get(json_object_get(server, "private_net"), i)); i++)
                if (strcasecmp(json_get_string(attachment, "mac_address"), mac) == 0 &&
                    format_id_member(attachment, "network", j->cache->network)[0])
                        return json_incref(server);
        cloud_job_fail(j, server ? CLOUD_REFUSED : CLOUD_FAILED,
                       "%s is not an interface of this server in a private network of Hetzner Cloud",
                       j->vip->device);
        return nullptr;
}

/* Returns a bit for the alias IP if the job is to assign it, and otherwise 0. Bit 0 stands for the job's own
 * address, and the higher bits for its companions. */
static uint32_t alias_bit(const struct cloud_job *j, const json_t *alias)
{
        struct ip ip;

        if (!json_is_string(alias) || ip_parse(json_string_value(alias), &ip) != 0)
                return 0;
        for (uint32_t i = 0; i < j->companion_count; i++)
                if (ip_equal(&ip, &j->companion[i]))
                        return 2U << i;
        return ip_equal(&ip, &j->vip->ip);
}

static uint32_t wanted_aliases_of(const struct cloud_job *j, const json_t *server)
{
        uint32_t bits = 0;
        json_t *alias;

        for (size_t i = 0; (alias = json_array_get(get_alias_ips(j, server), i)); i++)
                bits |= alias_bit(j, alias);
        return bits;
}

/* Returns the server that has the alias IP, or this server if none has it; NULL after a failure. */
static json_t *get_alias_server_or_self(struct cloud_job *j)
{
        json_t *own = get_own_server(j), *other = nullptr;

        j->own_aliases = (unsigned)json_array_size(get_alias_ips(j, own));
        j->missing_aliases = j->companion_count + 1 - (unsigned)__builtin_popcount(wanted_aliases_of(j, own));
        if (!own || server_has_alias_ip(j, own) ||
            (search_collection(j, "servers", server_has_alias_ip, &other) && !other))
                return own;
        json_decref(own);
        return other;
}

static bool alias_read_assignment(struct cloud_job *j)
{
        char id[PROVIDER_ID_SIZE];

        if (!poll_running_api_action(j))
                return false;
        if (j->cache->action[0])
                return cloud_job_set_location(j, CLOUD_ASSIGNMENT_PENDING, "");
        json_auto_t *server = get_alias_server_or_self(j);
        if (!server)
                return false;
        record_assigned_server(j, server_has_alias_ip(j, server) ? format_id_member(server, "id", id) : "");
        return true;
}

static bool is_in_subnet(const struct cloud_job *j, const json_t *network)
{
        json_t *subnet;
        struct ip ip;
        uint8_t bits;

        for (size_t i = 0; (subnet = json_array_get(json_object_get(network, "subnets"), i)); i++)
                if (ip_parse_prefix(json_get_string(subnet, "ip_range"), &ip, &bits) == 0 &&
                    ip_same_network(&ip, &j->vip->ip, bits))
                        return true;
        return false;
}

/* Tests that the API token has write access, by sending an empty update of the network. Then checks that the
 * address is in one of the subnets that the response lists. */
static bool alias_check_assignable(struct cloud_job *j)
{
        if (j->missing_aliases > 0 && j->own_aliases + j->missing_aliases > ALIASES_MAX)
                return cloud_job_fail(
                        j, CLOUD_REFUSED,
                        "this server has %u of at most %d alias IPs, and the group needs %u more; remove some from the server",
                        j->own_aliases, ALIASES_MAX, j->missing_aliases);
        json_auto_t *json = call_api(j, "PUT", json_object(), "/networks/%s", j->cache->network);
        bool ok = is_in_subnet(j, json_object_get(json, "network"));
        return ok || cloud_job_fail(j, CLOUD_REFUSED, "%s is in no subnet of the private network of %s",
                                    j->ip, j->vip->device);
}

static bool is_previous_holder(struct cloud_job *j, const json_t *server)
{
        char id[PROVIDER_ID_SIZE];

        return strcmp(format_id_member(server, "id", id), j->cache->own_id) != 0 &&
               wanted_aliases_of(j, server);
}

/* Removes the job's alias IPs from the server, or adds them if `add` is set. The server's other alias IPs are
 * sent too, because the API replaces the whole list. */
static bool change_alias_ips(struct cloud_job *j, const json_t *server, bool add)
{
        char path[PATH_SIZE], id[PROVIDER_ID_SIZE], ip[IP_TEXT_SIZE];
        json_t *list = json_array(), *alias;

        for (size_t i = 0; (alias = json_array_get(get_alias_ips(j, server), i)); i++)
                if (!alias_bit(j, alias))
                        json_array_append(list, alias);
        for (uint32_t i = 0; add && i <= j->companion_count; i++)
                json_array_append_new(list, json_string(i ? ip_format(&j->companion[i - 1], ip) : j->ip));
        text_format(path, sizeof(path), "/servers/%s/actions/change_alias_ips",
                    format_id_member(server, "id", id));
        return start_api_action(
                j, path, json_pack("{sIso}", "network", parse_id(j->cache->network), "alias_ips", list));
}

/* Takes the next step: frees the alias IPs that one other server has, or adds all of them to this server. */
static bool alias_assign(struct cloud_job *j)
{
        uint32_t moved = (2U << j->companion_count) - 1;
        json_auto_t *own = get_own_server(j), *other = nullptr;
        bool ok = own != nullptr;

        if (ok && wanted_aliases_of(j, own) != moved)
                ok = search_collection(j, "servers", is_previous_holder, &other) &&
                     change_alias_ips(j, other ? other : own, !other);
        if (other)
                moved = wanted_aliases_of(j, other);
        j->reply.accepted = ok && !other;
        j->reply.companions = ok ? moved >> 1 : 0;
        return ok;
}

const struct cloud_provider_ops hetzner_alias_ip_ops = {alias_read_assignment, alias_check_assignable,
                                                        alias_assign};
