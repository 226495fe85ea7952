/* AWS: secondary private addresses, Elastic IPs, and routes in the route tables of a VPC. The holder of an
 * address is a network interface (ENI). */
#include "base/json.h"
#include "base/parse.h"
#include "base/redact.h"
#include "base/text.h"
#include "net/cloud/helper/http.h"
#include "net/cloud/helper/xml.h"

/* --- API requests --- */

/* Obtains the credentials and the region for AWS, and makes signed calls to EC2. */

enum aws_mode {
        AWS_READ,
        /* The call changes an assignment, so haven-core must first confirm that the node has a lease. */
        AWS_WRITE,
        AWS_DRY_RUN, /* Changes nothing, and succeeds if AWS would authorize the call. */
};

#define API_VERSION "2016-11-15"
/* How often the IAM role's credentials are fetched again. This is always in time, because AWS publishes new
 * credentials at least five minutes before the current ones expire. */
#define CREDENTIALS_REFRESH_INTERVAL span_s(120)
#define CREDENTIALS_RETRY_INTERVAL   span_s(30)

static struct {
        char metadata_token[512];
        instant metadata_token_due;
        instant key_due;
} aws_session;

static bool get_metadata(struct cloud_job *j, const char *path, const char *what, char *text, size_t size)
{
        char url[HTTP_URL_SIZE];
        struct http_request login = {.method = "PUT",
                                     .url = url,
                                     .body = "",
                                     .header = "X-aws-ec2-metadata-token-ttl-seconds",
                                     .header_value = "600"};
        struct http_request get = {
                .url = url, .header = "X-aws-ec2-metadata-token", .header_value = aws_session.metadata_token};

        if (instant_reached(instant_now(), aws_session.metadata_token_due)) {
                text_format(url, sizeof(url), "%s/api/token", j->account->metadata_url);
                if (!cloud_http_get_metadata(j, &login, "a session token", aws_session.metadata_token,
                                             sizeof(aws_session.metadata_token)))
                        return false;
                aws_session.metadata_token_due = instant_add(instant_now(), CREDENTIALS_REFRESH_INTERVAL);
        }
        text_format(url, sizeof(url), "%s/meta-data/%s", j->account->metadata_url, path);
        return cloud_http_get_metadata(j, &get, what, text, size);
}

/* Reads a key of the metadata that describes the address's interface, such as "interface-id". */
static bool aws_interface_metadata(struct cloud_job *j, const char *key, char *text, size_t size)
{
        char mac[CLOUD_MAC_TEXT_SIZE], path[128], what[64];

        if (!cloud_job_get_mac(j, mac))
                return false;
        text_format(path, sizeof(path), "network/interfaces/macs/%s/%s", mac, key);
        text_format(what, sizeof(what), "the %s of %s", key, j->vip->device);
        return get_metadata(j, path, what, text, size);
}

static bool find_region(struct cloud_job *j)
{
        char region[PROVIDER_ID_SIZE];

        if (j->account->region[0])
                text_copy(j->session->region, sizeof(j->session->region), j->account->region);
        return j->session->region[0] ||
               (get_metadata(j, "placement/region", "the region", region, sizeof(region)) &&
                cloud_job_store_id(j, j->session->region, region, "region"));
}

static bool fetch_role_credentials(struct cloud_job *j)
{
        char role[128], path[192], text[CREDENTIALS_SIZE];

        if (!get_metadata(j, "iam/security-credentials/", "an IAM role; attach one to the instance", role,
                          sizeof(role)))
                return false;
        text_format(path, sizeof(path), "iam/security-credentials/%s", role);
        if (!get_metadata(j, path, "the credentials of the IAM role", text, sizeof(text)))
                return false;
        json_auto_t *json = json_loads(text, 0, nullptr);
        const char *key_id = json_get_string(json, "AccessKeyId"),
                   *key = json_get_string(json, "SecretAccessKey");
        if (!key_id[0] || !key[0])
                return cloud_job_fail(j, CLOUD_REFUSED,
                                      "the metadata service has no credentials for the IAM role %s", role);
        text_copy(j->session->key_id, sizeof(j->session->key_id), key_id);
        text_copy(j->session->key, sizeof(j->session->key), key);
        text_copy(j->session->token, sizeof(j->session->token), json_get_string(json, "Token"));
        redact_add_secret(j->session->key, strlen(j->session->key));
        redact_add_secret(j->session->token, strlen(j->session->token));
        aws_session.key_due = instant_add(instant_now(), CREDENTIALS_REFRESH_INTERVAL);
        return true;
}

/* A key is kept until there is a new one, because it is valid for hours. An assignment does not wait for the
 * metadata service. If the key has expired, the read that follows the refusal renews it. */
static bool find_role_key(struct cloud_job *j)
{
        if (!j->session->key[0])
                return fetch_role_credentials(j);
        if (j->operation == CLOUD_ASSIGN || j->refusal[0] ||
            instant_before(instant_now(), aws_session.key_due) || fetch_role_credentials(j))
                return true;
        if (j->reply.result != CLOUD_REFUSED)
                aws_session.key_due = instant_add(instant_now(), CREDENTIALS_RETRY_INTERVAL);
        return cloud_job_tolerate_failure(j);
}

static bool find_access_key(struct cloud_job *j)
{
        if (!j->account->credentials[0])
                return find_role_key(j);
        if (!credentials_find(j->credentials, "AWS_SESSION_TOKEN", j->session->token))
                j->session->token[0] = '\0';
        return (credentials_find(j->credentials, "AWS_ACCESS_KEY_ID", j->session->key_id) &&
                credentials_find(j->credentials, "AWS_SECRET_ACCESS_KEY", j->session->key)) ||
               cloud_job_fail(j, CLOUD_REFUSED,
                              "the credentials file %s must set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
                              j->account->credentials);
}

static enum cloud_result classify_error(long status, const char *code)
{
        if (strcmp(code, "RequestLimitExceeded") == 0 || text_starts_with(code, "Throttling"))
                return CLOUD_THROTTLED;
        if (status == 200 || strcmp(code, "IncorrectState") == 0 ||
            strcmp(code, "IncorrectInstanceState") == 0)
                return CLOUD_FAILED;
        return cloud_http_classify_status(status);
}

/* Returns the response if it reports a success, and otherwise NULL. */
static json_t *parse_response(struct cloud_job *j, enum aws_mode mode, const char *action,
                              const struct http_response *response)
{
        json_t *xml = cloud_xml_to_json(response->body, response->size);
        const json_t *error = json_object_get(json_object_get(xml, "Errors"), "Error");
        const char *code = json_get_string(error, "Code");

        if (mode == AWS_DRY_RUN ? strcmp(code, "DryRunOperation") == 0
                                : response->status == 200 && json_get_string(xml, "requestId")[0])
                return xml;
        cloud_job_fail(j, classify_error(response->status, code), "AWS answered %s with status %ld: %s: %s",
                       action, response->status, code[0] ? code : "invalid response",
                       json_get_string(error, "Message"));
        json_decref(xml);
        return nullptr;
}

/* Calls an EC2 API action. `parameters` is a query string that begins with '&'. Returns the response (xml.h),
 * or NULL after cloud_job_fail(). */
static json_t *aws_call(struct cloud_job *j, enum aws_mode mode, const char *action, const char *parameters)
{
        char url[HTTP_URL_SIZE], body[2048], signature[PROVIDER_ID_SIZE + 16];
        struct http_response response;

        if (!find_region(j) || !find_access_key(j))
                return nullptr;
        if (j->account->url[0])
                text_format(url, sizeof(url), "%s/", j->account->url);
        else
                text_format(url, sizeof(url), "https://ec2.%s.amazonaws.com%s/", j->session->region,
                            text_starts_with(j->session->region, "cn-") ? ".cn" : "");
        text_format(body, sizeof(body), "Action=%s&Version=" API_VERSION "%s%s", action, parameters,
                    mode == AWS_DRY_RUN ? "&DryRun=true" : "");
        text_format(signature, sizeof(signature), "aws:amz:%s:ec2", j->session->region);
        struct http_request request = {.url = url,
                                       .body = body,
                                       .content_type = "application/x-www-form-urlencoded",
                                       .header = "X-Amz-Security-Token",
                                       .header_value = j->session->token[0] ? j->session->token : nullptr,
                                       .signature = signature,
                                       .key_id = j->session->key_id,
                                       .key = j->session->key,
                                       .assigns = mode == AWS_WRITE};
        return cloud_http_call(j, &request, &response) ? parse_response(j, mode, action, &response) : nullptr;
}

/* --- Addresses --- */

#define QUERY_SIZE 1024

static bool find_interface_id(struct cloud_job *j, const char *key, char to[static PROVIDER_ID_SIZE])
{
        char id[PROVIDER_ID_SIZE];

        return to[0] ||
               (aws_interface_metadata(j, key, id, sizeof(id)) && cloud_job_store_id(j, to, id, key));
}

static bool find_own_interface(struct cloud_job *j)
{
        return find_interface_id(j, "interface-id", j->cache->own_id);
}

/* Calls an EC2 API action and discards the response. Returns true on success. */
static bool call_ec2_action(struct cloud_job *j, enum aws_mode mode, const char *action,
                            const char *parameters)
{
        json_auto_t *xml = aws_call(j, mode, action, parameters);

        return xml != nullptr;
}

/* Calls a Describe action, and returns the list `name` of its response, or NULL. */
static json_t *call_describe_action(struct cloud_job *j, const char *action, const char *parameters,
                                    const char *name)
{
        json_auto_t *xml = aws_call(j, AWS_READ, action, parameters);
        json_t *list = json_incref(json_object_get(xml, name));

        if (!list)
                cloud_job_fail(j, CLOUD_FAILED, "the response of AWS to %s has no %s", action, name);
        return list;
}

/* Returns the list that contains the description of this node's interface, or NULL. */
static json_t *describe_own_interface(struct cloud_job *j)
{
        char query[QUERY_SIZE];

        text_format(query, sizeof(query), "&NetworkInterfaceId.1=%s", j->cache->own_id);
        return call_describe_action(j, "DescribeNetworkInterfaces", query, "networkInterfaceSet");
}

/* --- Secondary private addresses --- */

/* Reports the address as assigned to this node if the instance metadata lists it, and as pending otherwise.
 * AWS assigns addresses asynchronously, and only the metadata shows that it has finished. If the metadata
 * service fails, the word of the API counts. */
static bool confirm_assignment_in_metadata(struct cloud_job *j)
{
        char list[4096], *rest = nullptr;

        if (!aws_interface_metadata(j, "local-ipv4s", list, sizeof(list)))
                return cloud_job_tolerate_failure(j) && cloud_job_set_assigned_machine(j, j->cache->own_id);
        for (const char *line = strtok_r(list, "\r\n", &rest); line; line = strtok_r(nullptr, "\r\n", &rest))
                if (cloud_job_matches_address(j, line))
                        return cloud_job_set_location(j, CLOUD_ASSIGNED_HERE, j->cache->own_id);
        return cloud_job_set_location(j, CLOUD_ASSIGNMENT_PENDING, "");
}

static bool private_ip_read_assignment(struct cloud_job *j)
{
        char query[QUERY_SIZE];

        if (!find_own_interface(j) || !find_interface_id(j, "vpc-id", j->cache->network))
                return false;
        text_format(query, sizeof(query),
                    "&Filter.1.Name=addresses.private-ip-address&Filter.1.Value.1=%s"
                    "&Filter.2.Name=vpc-id&Filter.2.Value.1=%s",
                    j->ip, j->cache->network);
        json_auto_t *list =
                call_describe_action(j, "DescribeNetworkInterfaces", query, "networkInterfaceSet");
        if (!list)
                return false;
        const json_t *interface = json_array_get(list, 0);
        const char *holder = json_get_string(interface, "networkInterfaceId");
        return cloud_job_matches_address(j, json_get_string(interface, "privateIpAddress"))
                       ? cloud_job_fail(j, CLOUD_REFUSED,
                                        "%s is the primary address of %s, and cannot be moved", j->ip, holder)
               : strcmp(holder, j->cache->own_id) == 0 ? confirm_assignment_in_metadata(j)
                                                       : cloud_job_set_assigned_machine(j, holder);
}

/* Checks that the address is in the subnet of this node's interface. The IAM permission for
 * AssignPrivateIpAddresses cannot be tested, because that action has no dry run. */
static bool private_ip_check_assignable(struct cloud_job *j)
{
        char *subnet = j->cache->subnet;
        struct ip ip;
        uint8_t bits;

        if (!aws_interface_metadata(j, "subnet-ipv4-cidr-block", subnet, PROVIDER_ID_SIZE) &&
            !(subnet[0] && cloud_job_tolerate_failure(j)))
                return false;
        return (ip_parse_prefix(subnet, &ip, &bits) == 0 && ip_same_network(&ip, &j->vip->ip, bits)) ||
               cloud_job_fail(j, CLOUD_REFUSED,
                              "%s is outside the subnet %s of %s; use provider = aws-route across subnets",
                              j->ip, subnet, j->vip->device);
}

static bool private_ip_assign(struct cloud_job *j)
{
        char query[QUERY_SIZE], ip[IP_TEXT_SIZE];

        if (!find_own_interface(j))
                return false;
        size_t used = text_format(query, sizeof(query),
                                  "&NetworkInterfaceId=%s&AllowReassignment=true&PrivateIpAddress.1=%s",
                                  j->cache->own_id, j->ip);
        for (uint32_t i = 0; i < j->companion_count; i++)
                used += text_format(query + used, sizeof(query) - used, "&PrivateIpAddress.%u=%s", i + 2,
                                    ip_format(&j->companion[i], ip));
        j->reply.accepted = call_ec2_action(j, AWS_WRITE, "AssignPrivateIpAddresses", query);
        j->reply.companions = j->reply.accepted ? (1U << j->companion_count) - 1 : 0;
        return j->reply.accepted;
}

const struct cloud_provider_ops aws_private_ip_ops = {private_ip_read_assignment, private_ip_check_assignable,
                                                      private_ip_assign};

/* --- Elastic IPs --- */

static bool elastic_ip_read_assignment(struct cloud_job *j)
{
        char query[QUERY_SIZE];

        text_format(query, sizeof(query), "&PublicIp.1=%s", j->ip);
        json_auto_t *list = find_own_interface(j)
                                    ? call_describe_action(j, "DescribeAddresses", query, "addressesSet")
                                    : nullptr;
        const json_t *address = json_array_get(list, 0);

        return list &&
               cloud_job_store_id(j, j->cache->address_id, json_get_string(address, "allocationId"),
                                  "allocation ID") &&
               cloud_job_set_assigned_machine(j, json_get_string(address, "networkInterfaceId"));
}

/* Fails the job if the interface's primary address already has a different Elastic IP. Associating the
 * virtual IP would displace that one. If the interface cannot be read, an assignment uses the last result. */
static bool has_no_other_elastic_ip(struct cloud_job *j)
{
        json_auto_t *list = describe_own_interface(j);
        const json_t *association = json_object_get(json_array_get(list, 0), "association");
        const char *other = json_get_string(association, "publicIp");

        if (!list)
                return j->operation == CLOUD_ASSIGN && j->cache->is_vacant && cloud_job_tolerate_failure(j);
        j->cache->is_vacant =
                !json_get_string(association, "allocationId")[0] || cloud_job_matches_address(j, other);
        return j->cache->is_vacant ||
               cloud_job_fail(j, CLOUD_REFUSED, "%s already has the Elastic IP %s, and can have only one",
                              j->vip->device, other);
}

static bool associate_address(struct cloud_job *j, enum aws_mode mode)
{
        char query[QUERY_SIZE];

        text_format(query, sizeof(query), "&AllocationId=%s&NetworkInterfaceId=%s&AllowReassociation=true",
                    j->cache->address_id, j->cache->own_id);
        return has_no_other_elastic_ip(j) && call_ec2_action(j, mode, "AssociateAddress", query);
}

static bool elastic_ip_check_assignable(struct cloud_job *j)
{
        return associate_address(j, AWS_DRY_RUN);
}

static bool elastic_ip_assign(struct cloud_job *j)
{
        j->reply.accepted =
                (j->cache->address_id[0] || elastic_ip_read_assignment(j)) && associate_address(j, AWS_WRITE);
        return j->reply.accepted;
}

const struct cloud_provider_ops aws_elastic_ip_ops = {elastic_ip_read_assignment, elastic_ip_check_assignable,
                                                      elastic_ip_assign};

/* --- Routes --- */

static bool is_ipv6(const struct cloud_job *j)
{
        return j->vip->ip.family == AF_INET6;
}

/* Returns the route to the virtual IP in the route table `id`, or NULL. Only a host route (/32 or /128)
 * matches, whatever prefix length the address has on its interface. */
static const json_t *find_route(const struct cloud_job *j, const json_t *tables, const char *id)
{
        const char *name = is_ipv6(j) ? "destinationIpv6CidrBlock" : "destinationCidrBlock";
        json_t *table, *route;
        struct ip ip;
        uint8_t bits;

        for (size_t t = 0; (table = json_array_get(tables, t)); t++)
                for (size_t r = 0; (route = json_array_get(json_object_get(table, "routeSet"), r)); r++)
                        if (strcmp(json_get_string(table, "routeTableId"), id) == 0 &&
                            ip_parse_prefix(json_get_string(route, name), &ip, &bits) == 0 &&
                            ip_equal(&ip, &j->vip->ip) && bits == 8 * ip_size(&ip))
                                return route;
        return nullptr;
}

/* Returns the configured route tables, or NULL. `parameter` is the name under which their IDs are sent. */
static json_t *describe_route_tables(struct cloud_job *j, const char *prefix, const char *parameter)
{
        char query[QUERY_SIZE];
        size_t used = text_format(query, sizeof(query), "%s", prefix);

        for (uint32_t i = 0; i < j->vip->route_table_count; i++)
                used += text_format(query + used, sizeof(query) - used, "&%s.%u=%s", parameter, i + 1,
                                    j->vip->route_table[i]);
        return call_describe_action(j, "DescribeRouteTables", query, "routeTableSet");
}

/* The address is here if all of its routes lead here. A table that lacks the route or has been deleted cannot
 * be changed, so it only fails the check. */
static bool route_read_assignment(struct cloud_job *j)
{
        const struct cloud_vip *s = j->vip;
        const char *holder = nullptr;

        if (!find_own_interface(j))
                return false;
        json_auto_t *tables = describe_route_tables(j, "", "RouteTableId");
        /* AWS refuses the whole request if one ID does not exist. A filter skips such an ID. */
        if (!tables && j->reply.calls > 0 && j->reply.result == CLOUD_REFUSED &&
            cloud_job_tolerate_failure(j))
                tables = describe_route_tables(j, "&Filter.1.Name=route-table-id", "Filter.1.Value");
        for (uint32_t i = 0; tables && i < s->route_table_count; i++) {
                const json_t *route = find_route(j, tables, s->route_table[i]);
                bool active = json_has_string(route, "state", "active");
                if (!route)
                        cloud_job_fail(j, CLOUD_REFUSED,
                                       "the route table %s has no route for %s/%zu; create the route",
                                       s->route_table[i], j->ip, 8 * ip_size(&s->ip));
                else if (!holder || strcmp(holder, j->cache->own_id) == 0)
                        holder = active ? json_get_string(route, "networkInterfaceId") : "";
        }
        return holder && cloud_job_tolerate_failure(j) && cloud_job_set_assigned_machine(j, holder);
}

static bool replace_route(struct cloud_job *j, enum aws_mode mode, const char *table)
{
        char query[QUERY_SIZE];

        text_format(query, sizeof(query), "&RouteTableId=%s&%s=%s%%2F%zu&NetworkInterfaceId=%s", table,
                    is_ipv6(j) ? "DestinationIpv6CidrBlock" : "DestinationCidrBlock", j->ip,
                    8 * ip_size(&j->vip->ip), j->cache->own_id);
        return call_ec2_action(j, mode, "ReplaceRoute", query);
}

static bool route_check_assignable(struct cloud_job *j)
{
        json_auto_t *list = describe_own_interface(j);
        bool ok = json_has_string(json_array_get(list, 0), "sourceDestCheck", "false");

        if (!ok)
                return cloud_job_fail(
                        j, CLOUD_REFUSED,
                        "the source/destination check of %s (%s) would drop the traffic; disable that check",
                        j->vip->device, j->cache->own_id);
        for (uint32_t i = 0; ok && i < j->vip->route_table_count; i++)
                ok = replace_route(j, AWS_DRY_RUN, j->vip->route_table[i]);
        return ok;
}

/* Changes every table that can be changed. The job fails with the first error. */
static bool route_assign(struct cloud_job *j)
{
        if (!find_own_interface(j))
                return false;
        for (uint32_t i = 0; i < j->vip->route_table_count; i++) {
                j->reply.accepted |= replace_route(j, AWS_WRITE, j->vip->route_table[i]);
                if (j->reply.result == CLOUD_THROTTLED || j->reply.calls == 0)
                        break; /* The cause is not in the table. */
        }
        return j->reply.result == CLOUD_OK;
}

const struct cloud_provider_ops aws_route_ops = {route_read_assignment, route_check_assignable, route_assign};
