/* AWS: secondary private addresses, Elastic IPs, and routes in the route tables of a VPC. The holder of an
 * address is a network interface (ENI). */
#include "base/json.h"
#include "base/text.h"
#include "net/cloud/helper/aws_api.h"

#define QUERY_SIZE 1024

static bool find_interface_id(struct job *j, const char *key, char to[static PROVIDER_ID_SIZE])
{
        char id[PROVIDER_ID_SIZE];

        return to[0] || (aws_interface_metadata(j, key, id, sizeof(id)) && job_keep_id(j, to, id, key));
}

static bool find_self(struct job *j)
{
        return find_interface_id(j, "interface-id", j->memory->self);
}

/* Calls an action whose response has no information. */
static bool act(struct job *j, enum aws_mode mode, const char *action, const char *parameters)
{
        json_t *xml = aws_call(j, mode, action, parameters);
        bool ok = xml != NULL;

        json_decref(xml);
        return ok;
}

/* Calls a Describe action, and returns the list `name` of its response, or NULL. */
static json_t *describe(struct job *j, const char *action, const char *parameters, const char *name)
{
        json_t *xml = aws_call(j, AWS_READ, action, parameters),
               *list = json_incref(json_object_get(xml, name));

        json_decref(xml);
        if (!list)
                job_fail(j, CLOUD_FAILED, "the response of AWS to %s has no %s", action, name);
        return list;
}

/* Returns the list that contains the description of this node's interface, or NULL. */
static json_t *describe_self(struct job *j)
{
        char query[QUERY_SIZE];

        text_format(query, sizeof(query), "&NetworkInterfaceId.1=%s", j->memory->self);
        return describe(j, "DescribeNetworkInterfaces", query, "networkInterfaceSet");
}

/* --- Secondary private addresses --- */

/* An assignment is asynchronous, and is complete only when the metadata lists the address. */
static bool confirm_in_metadata(struct job *j)
{
        char list[4096], *rest = NULL;

        if (!aws_interface_metadata(j, "local-ipv4s", list, sizeof(list)))
                return false;
        for (const char *line = strtok_r(list, "\r\n", &rest); line; line = strtok_r(NULL, "\r\n", &rest))
                if (job_is_address(j, line))
                        return job_found(j, CLOUD_HERE, j->memory->self);
        return job_found(j, CLOUD_MOVING, "");
}

static bool private_read(struct job *j)
{
        char query[QUERY_SIZE];

        if (!find_self(j) || !find_interface_id(j, "vpc-id", j->memory->network))
                return false;
        text_format(query, sizeof(query),
                    "&Filter.1.Name=addresses.private-ip-address&Filter.1.Value.1=%s"
                    "&Filter.2.Name=vpc-id&Filter.2.Value.1=%s",
                    j->ip, j->memory->network);
        json_t *list = describe(j, "DescribeNetworkInterfaces", query, "networkInterfaceSet");
        if (!list)
                return false;
        const json_t *interface = json_array_get(list, 0);
        const char *holder = json_get_string(interface, "networkInterfaceId");
        bool ok = job_is_address(j, json_get_string(interface, "privateIpAddress"))
                          ? job_fail(j, CLOUD_REFUSED, "%s is the primary address of %s, and cannot be moved",
                                     j->ip, holder)
                  : strcmp(holder, j->memory->self) == 0 ? confirm_in_metadata(j)
                                                         : job_found_at(j, holder);
        json_decref(list);
        return ok;
}

/* AssignPrivateIpAddresses has no dry run, so its permission is not tested. */
static bool private_check(struct job *j)
{
        char subnet[PROVIDER_ID_SIZE];
        struct ip ip;
        uint8_t bits;

        if (!aws_interface_metadata(j, "subnet-ipv4-cidr-block", subnet, sizeof(subnet)))
                return false;
        return (ip_parse_prefix(subnet, &ip, &bits) == 0 && ip_same_network(&ip, &j->subject->ip, bits)) ||
               job_fail(j, CLOUD_REFUSED,
                        "%s is outside the subnet %s of %s; use provider = aws-route across subnets", j->ip,
                        subnet, j->subject->device);
}

static bool private_assign(struct job *j)
{
        char query[QUERY_SIZE];

        if (!find_self(j))
                return false;
        text_format(query, sizeof(query),
                    "&NetworkInterfaceId=%s&PrivateIpAddress.1=%s&AllowReassignment=true", j->memory->self,
                    j->ip);
        return act(j, AWS_WRITE, "AssignPrivateIpAddresses", query);
}

const struct job_provider aws_private = {private_read, private_check, private_assign};

/* --- Elastic IPs --- */

static bool elastic_read(struct job *j)
{
        char query[QUERY_SIZE];

        text_format(query, sizeof(query), "&PublicIp.1=%s", j->ip);
        json_t *list = find_self(j) ? describe(j, "DescribeAddresses", query, "addressesSet") : NULL;
        const json_t *address = json_array_get(list, 0);
        bool ok = list &&
                  job_keep_id(j, j->memory->object, json_get_string(address, "allocationId"),
                              "allocation ID") &&
                  job_found_at(j, json_get_string(address, "networkInterfaceId"));

        json_decref(list);
        return ok;
}

/* The association would displace another Elastic IP of the interface's primary address. */
static bool has_no_other_elastic_ip(struct job *j)
{
        json_t *list = describe_self(j);
        const json_t *association = json_object_get(json_array_get(list, 0), "association");
        const char *other = json_get_string(association, "publicIp");
        bool ok = list != NULL;

        if (json_get_string(association, "allocationId")[0] && !job_is_address(j, other))
                ok = job_fail(j, CLOUD_REFUSED, "%s already has the Elastic IP %s, and can have only one",
                              j->subject->device, other);
        json_decref(list);
        return ok;
}

static bool associate(struct job *j, enum aws_mode mode)
{
        char query[QUERY_SIZE];

        text_format(query, sizeof(query), "&AllocationId=%s&NetworkInterfaceId=%s&AllowReassociation=true",
                    j->memory->object, j->memory->self);
        return has_no_other_elastic_ip(j) && act(j, mode, "AssociateAddress", query);
}

static bool elastic_check(struct job *j)
{
        return associate(j, AWS_DRY_RUN);
}

static bool elastic_assign(struct job *j)
{
        return (j->memory->object[0] || elastic_read(j)) && associate(j, AWS_WRITE);
}

const struct job_provider aws_elastic = {elastic_read, elastic_check, elastic_assign};

/* --- Routes --- */

static bool is_ipv6(const struct job *j)
{
        return j->subject->ip.family == AF_INET6;
}

/* The route is a host route, whatever the address's prefix length on its interface is. */
static const json_t *find_route(const struct job *j, const json_t *tables, const char *id)
{
        const char *name = is_ipv6(j) ? "destinationIpv6CidrBlock" : "destinationCidrBlock";
        json_t *table, *route;
        struct ip ip;
        uint8_t bits;

        for (size_t t = 0; (table = json_array_get(tables, t)); t++)
                for (size_t r = 0; (route = json_array_get(json_object_get(table, "routeSet"), r)); r++)
                        if (strcmp(json_get_string(table, "routeTableId"), id) == 0 &&
                            ip_parse_prefix(json_get_string(route, name), &ip, &bits) == 0 &&
                            ip_equal(&ip, &j->subject->ip) && bits == 8 * ip_size(&ip))
                                return route;
        return NULL;
}

/* Finds the interface to which each table routes the address: "" if the route has no working one. */
static bool get_targets(struct job *j, char target[static PROVIDER_TABLES_MAX][PROVIDER_ID_SIZE])
{
        const struct cloud_subject *s = j->subject;
        char query[QUERY_SIZE];
        size_t used = 0;

        for (uint32_t i = 0; i < s->route_table_count; i++)
                used += text_format(query + used, sizeof(query) - used, "&RouteTableId.%u=%s", i + 1,
                                    s->route_table[i]);
        json_t *tables =
                used && find_self(j) ? describe(j, "DescribeRouteTables", query, "routeTableSet") : NULL;
        bool ok = tables != NULL;
        for (uint32_t i = 0; ok && i < s->route_table_count; i++) {
                const json_t *route = find_route(j, tables, s->route_table[i]);
                bool active = strcmp(json_get_string(route, "state"), "active") == 0;
                text_copy(target[i], PROVIDER_ID_SIZE,
                          active ? json_get_string(route, "networkInterfaceId") : "");
                if (!route)
                        ok = job_fail(j, CLOUD_REFUSED,
                                      "the route table %s has no route for %s/%zu; create the route",
                                      s->route_table[i], j->ip, 8 * ip_size(&s->ip));
        }
        json_decref(tables);
        return ok;
}

static bool route_read(struct job *j)
{
        char target[PROVIDER_TABLES_MAX][PROVIDER_ID_SIZE];

        if (!get_targets(j, target))
                return false;
        for (uint32_t i = 0; i < j->subject->route_table_count; i++)
                if (strcmp(target[i], j->memory->self) != 0)
                        return job_found_at(j, target[i]);
        return job_found_at(j, j->memory->self);
}

static bool replace_route(struct job *j, enum aws_mode mode, const char *table)
{
        char query[QUERY_SIZE];

        text_format(query, sizeof(query), "&RouteTableId=%s&%s=%s%%2F%zu&NetworkInterfaceId=%s", table,
                    is_ipv6(j) ? "DestinationIpv6CidrBlock" : "DestinationCidrBlock", j->ip,
                    8 * ip_size(&j->subject->ip), j->memory->self);
        return act(j, mode, "ReplaceRoute", query);
}

static bool route_check(struct job *j)
{
        json_t *list = describe_self(j);
        bool ok = strcmp(json_get_string(json_array_get(list, 0), "sourceDestCheck"), "false") == 0;

        json_decref(list);
        if (!ok)
                return job_fail(
                        j, CLOUD_REFUSED,
                        "the source/destination check of %s (%s) would drop the traffic; disable that check",
                        j->subject->device, j->memory->self);
        for (uint32_t i = 0; ok && i < j->subject->route_table_count; i++)
                ok = replace_route(j, AWS_DRY_RUN, j->subject->route_table[i]);
        return ok;
}

static bool route_assign(struct job *j)
{
        char target[PROVIDER_TABLES_MAX][PROVIDER_ID_SIZE];
        bool ok = get_targets(j, target);

        for (uint32_t i = 0; ok && i < j->subject->route_table_count; i++)
                if (strcmp(target[i], j->memory->self) != 0)
                        ok = replace_route(j, AWS_WRITE, j->subject->route_table[i]);
        return ok;
}

const struct job_provider aws_route = {route_read, route_check, route_assign};
