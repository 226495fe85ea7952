/* OpenStack: floating IPs of the network service (Neutron), with a token that the identity service (Keystone)
 * issues for an application credential. The holder of an address is a port. */
#include "base/cleanup.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/redact.h"
#include "base/text.h"
#include "net/cloud/helper/http.h"

#include <net/if.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define STATUS_DOWN_MAX span_s(10)
#define PATH_SIZE       192

#define LOGIN_RETRY_INTERVAL span_s(30)

/* When to log in although there is a token. Each process does so once, to test the current credentials. */
static instant login_due;

/* Returns `json` if the response reports a success. Otherwise frees it and returns NULL. */
static json_t *check_response(struct cloud_job *j, const char *what, long status, json_t *json)
{
        enum cloud_result result = cloud_http_classify_status(status);
        const json_t *error =
                json_object_get(json, json_object_get(json, "error") ? "error" : "NeutronError");
        const char *message = json_get_string(error, "message");

        if (result == CLOUD_OK && json_is_object(json))
                return json;
        cloud_job_fail(j, result == CLOUD_OK ? CLOUD_FAILED : result,
                       "OpenStack answered %s with status %ld: %s", what, status,
                       message[0] ? message : "invalid response");
        json_decref(json);
        return nullptr;
}

/* Copies the URL of a service, and appends `version` unless the URL already ends with it. */
static void copy_versioned_url(char *to, size_t size, const char *url, const char *version)
{
        size_t n = strlen(url), m = strlen(version);

        while (n > 0 && url[n - 1] == '/')
                n--;
        text_format(to, size, "%.*s%s", (int)n, url,
                    n >= m && strncmp(url + n - m, version, m) == 0 ? "" : version);
}

static bool find_network_service(struct cloud_job *j, const json_t *catalog)
{
        const char *region = j->account->region, *url = nullptr;
        json_t *service, *endpoint;
        size_t count = 0;

        for (size_t s = 0; (service = json_array_get(catalog, s)); s++)
                for (size_t e = 0; (endpoint = json_array_get(json_object_get(service, "endpoints"), e)); e++)
                        if (json_has_string(service, "type", "network") &&
                            json_has_string(endpoint, "interface", "public") &&
                            (!region[0] || strcmp(json_get_string(endpoint, "region_id"), region) == 0)) {
                                url = json_get_string(endpoint, "url");
                                count++;
                        }
        if (!url || (count > 1 && !region[0]))
                return cloud_job_fail(
                        j, CLOUD_REFUSED,
                        "the catalog of OpenStack has %s%s; set 'provider-region' to the nodes' region",
                        url         ? "network services in several regions"
                        : region[0] ? "no network service in the region "
                                    : "no network service",
                        region);
        if (text_starts_with(j->account->url, "https:") && !text_starts_with(url, "https:"))
                return cloud_job_fail(
                        j, CLOUD_REFUSED,
                        "the network service %s does not use https, so the token is not sent to it", url);
        copy_versioned_url(j->session->network_url, sizeof(j->session->network_url), url, "/v2.0");
        return true;
}

static bool has_only_reader_role(const json_t *roles)
{
        return json_array_size(roles) == 1 && json_has_string(json_array_get(roles, 0), "name", "reader");
}

static bool log_in(struct cloud_job *j)
{
        char base[PROVIDER_TEXT_SIZE + 8], url[HTTP_URL_SIZE], id[CREDENTIAL_VALUE_SIZE],
                secret[CREDENTIAL_VALUE_SIZE];
        struct http_response response;
        json_t *json;

        if (!credentials_find(j->credentials, "OS_APPLICATION_CREDENTIAL_ID", id) ||
            !credentials_find(j->credentials, "OS_APPLICATION_CREDENTIAL_SECRET", secret))
                return cloud_job_fail(j, CLOUD_REFUSED,
                                      "the credentials file %s must set OS_APPLICATION_CREDENTIAL_ID and "
                                      "OS_APPLICATION_CREDENTIAL_SECRET",
                                      j->account->credentials);
        copy_versioned_url(base, sizeof(base), j->account->url, "/v3");
        text_format(url, sizeof(url), "%s/auth/tokens", base);
        json_t *body =
                json_pack("{s{s{s[s]s{ssss}}}}", "auth", "identity", "methods", "application_credential",
                          "application_credential", "id", id, "secret", secret);
        if (!cloud_http_call_json(j, &(struct http_request){.method = "POST", .url = url}, body, &response,
                                  &json))
                return false;
        json = check_response(j, "the login", response.status, json);
        const json_t *token = json_object_get(json, "token");
        bool ok = json && find_network_service(j, json_object_get(token, "catalog"));
        ok = ok && (response.subject_token[0] ||
                    cloud_job_fail(j, CLOUD_FAILED, "OpenStack answered the login without a token"));
        if (ok) {
                j->session->is_read_only = has_only_reader_role(json_object_get(token, "roles"));
                text_copy(j->session->token, sizeof(j->session->token), response.subject_token);
                redact_add_secret(j->session->token, strlen(j->session->token));
                login_due = INSTANT_NEVER;
        }
        json_decref(json);
        return ok;
}

/* A token is kept until there is a new one. An assignment does not wait for the identity service. */
static bool find_token(struct cloud_job *j)
{
        if (!j->session->token[0])
                return log_in(j);
        if (j->operation == CLOUD_ASSIGN || j->refusal[0] || instant_before(instant_now(), login_due) ||
            log_in(j))
                return true;
        if (j->reply.result != CLOUD_REFUSED)
                login_due = instant_add(instant_now(), LOGIN_RETRY_INTERVAL);
        return cloud_job_tolerate_failure(j);
}

/* Calls the network service, and returns the response or NULL. `body` is NULL for a read. */
static json_t *call_network_api(struct cloud_job *j, const char *path, json_t *body)
{
        char url[HTTP_URL_SIZE], what[PATH_SIZE];
        struct http_request request = {.method = body ? "PUT" : nullptr,
                                       .url = url,
                                       .header = "X-Auth-Token",
                                       .header_value = j->session->token,
                                       .assigns = body != nullptr};
        struct http_response response;
        json_t *json;

        text_format(what, sizeof(what), "%s %.*s", body ? "PUT" : "GET", (int)strcspn(path, "?"), path);
        if (!find_token(j))
                return nullptr;
        for (bool renewed = false;; renewed = true) {
                text_format(url, sizeof(url), "%s%s", j->session->network_url, path);
                if (!cloud_http_call_json(j, &request, json_incref(body), &response, &json))
                        return nullptr;
                if (response.status != 401 || renewed)
                        return check_response(j, what, response.status, json);
                json_decref(json);
                if (!log_in(j))
                        return nullptr;
        }
}

/* Returns the entries of a collection whose attribute has this value, or NULL. */
static json_t *list_collection(struct cloud_job *j, const char *collection, const char *attribute,
                               const char *value)
{
        char path[PATH_SIZE];

        text_format(path, sizeof(path), "/%s?%s=%s", collection, attribute, value);
        json_auto_t *json = call_network_api(j, path, nullptr);
        json_t *entries = json_object_get(json, collection);
        if (json_is_array(entries))
                return json_incref(entries);
        cloud_job_fail(j, CLOUD_FAILED, "OpenStack sent no list of %s", collection);
        return nullptr;
}

static const char *first_ipv4(const json_t *port)
{
        json_t *fixed;
        struct ip ip;

        for (size_t i = 0; (fixed = json_array_get(json_object_get(port, "fixed_ips"), i)); i++)
                if (ip_parse(json_get_string(fixed, "ip_address"), &ip) == 0 && ip.family == AF_INET)
                        return json_get_string(fixed, "ip_address");
        return nullptr;
}

/* The subports of a trunk usually have the MAC address of their parent. Returns the port whose fixed address is
 * that of the interface, or NULL. */
static const json_t *choose_port(const json_t *ports, const char *device)
{
        struct ifreq request = {0};
        struct ip own = {0}, fixed;

        if (json_array_size(ports) <= 1)
                return json_array_get(ports, 0);
        text_copy(request.ifr_name, sizeof(request.ifr_name), device);
        auto_close int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        if (fd == -1)
                return nullptr;
        if (ioctl(fd, SIOCGIFADDR, &request) == 0)
                (void)ip_from_sockaddr(&request.ifr_addr, &own);
        for (size_t i = 0; i < json_array_size(ports); i++) {
                const char *text = first_ipv4(json_array_get(ports, i));
                if (text && ip_parse(text, &fixed) == 0 && ip_equal(&fixed, &own))
                        return json_array_get(ports, i);
        }
        return nullptr;
}

/* Caches the ID of the Neutron port that corresponds to the address's interface, and the port's fixed IP
 * address, to which OpenStack translates the floating IP. */
static bool find_own_port(struct cloud_job *j)
{
        char mac[CLOUD_MAC_TEXT_SIZE];

        if (j->cache->own_id[0])
                return true;
        json_auto_t *ports =
                cloud_job_get_mac(j, mac) ? list_collection(j, "ports", "mac_address", mac) : nullptr;
        const json_t *port = choose_port(ports, j->vip->device);
        const char *fixed = first_ipv4(port);
        return fixed ? cloud_job_store_id(j, j->cache->network, fixed, "address") &&
                               cloud_job_store_id(j, j->cache->own_id, json_get_string(port, "id"), "port ID")
                     : cloud_job_fail(
                               j, CLOUD_REFUSED,
                               "the project has no port with the MAC address and the IPv4 address of %s",
                               j->vip->device);
}

/* Returns false while Neutron might still be working on an assignment to this node. Some drivers leave the
 * status DOWN although the address works, so that status counts only for a while. */
static bool is_routed(struct cloud_job *j, const char *status)
{
        bool is_here = j->reply.location == CLOUD_ASSIGNED_HERE;

        if (!is_here || strcmp(status, "DOWN") != 0) {
                j->cache->action[0] = '\0';
                return !is_here || strcmp(status, "ACTIVE") == 0;
        }
        if (!j->cache->action[0])
                j->cache->action_began = instant_now();
        text_copy(j->cache->action, sizeof(j->cache->action), status);
        return instant_reached(instant_now(), instant_add(j->cache->action_began, STATUS_DOWN_MAX));
}

static bool floating_ip_read_assignment(struct cloud_job *j)
{
        json_auto_t *entries =
                find_own_port(j) ? list_collection(j, "floatingips", "floating_ip_address", j->ip) : nullptr;
        const json_t *entry = json_array_get(entries, 0);
        bool ok = cloud_job_matches_address(j, json_get_string(entry, "floating_ip_address"))
                          ? cloud_job_store_id(j, j->cache->address_id, json_get_string(entry, "id"),
                                               "floating IP") &&
                                    cloud_job_set_assigned_machine(j, json_get_string(entry, "port_id"))
                          : cloud_job_fail(j, CLOUD_REFUSED,
                                           "%s is not a floating IP of the OpenStack project", j->ip);

        if (ok && !is_routed(j, json_get_string(entry, "status")))
                cloud_job_set_location(j, CLOUD_ASSIGNMENT_PENDING, json_get_string(entry, "status"));
        return ok;
}

/* Checks that the port has no other floating IP and that the credential is not read-only. Write access is not
 * tested directly, because no update of a floating IP is known to be free of side effects. */
static bool floating_ip_check_assignable(struct cloud_job *j)
{
        json_t *entries = list_collection(j, "floatingips", "port_id", j->cache->own_id), *entry;

        for (size_t i = 0; (entry = json_array_get(entries, i)); i++)
                if (strcmp(json_get_string(entry, "fixed_ip_address"), j->cache->network) == 0 &&
                    !cloud_job_matches_address(j, json_get_string(entry, "floating_ip_address")))
                        cloud_job_fail(j, CLOUD_REFUSED,
                                       "%s already has the floating IP %s, and can have only one",
                                       j->vip->device, json_get_string(entry, "floating_ip_address"));
        json_decref(entries);
        if (j->session->is_read_only)
                cloud_job_fail(
                        j, CLOUD_REFUSED,
                        "the application credential has only the role reader, and needs the role member");
        return j->reply.result == CLOUD_OK;
}

static bool floating_ip_assign(struct cloud_job *j)
{
        char path[PATH_SIZE];

        if (!j->cache->address_id[0] && !floating_ip_read_assignment(j))
                return false;
        text_format(path, sizeof(path), "/floatingips/%s", j->cache->address_id);
        json_auto_t *body = json_pack("{s{ssss}}", "floatingip", "port_id", j->cache->own_id,
                                      "fixed_ip_address", j->cache->network);
        json_auto_t *json = body ? call_network_api(j, path, body) : nullptr;
        j->reply.accepted = json || cloud_job_fail(j, CLOUD_FAILED, "out of memory");
        return j->reply.accepted;
}

const struct cloud_provider_ops openstack_floating_ip_ops = {
        floating_ip_read_assignment, floating_ip_check_assignable, floating_ip_assign};
