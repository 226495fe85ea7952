/* Evaluates the cluster status for the endpoints /node, /group/NAME/replica and /group/NAME/read-only of
 * haven-web. */
#include "tools/web/health.h"

#include "base/instant.h"
#include "base/json.h"
#include "base/text.h"

#include <ctype.h>
#include <errno.h>
#include <microhttpd.h>
#include <stdlib.h>
#include <string.h>

#define DEFAULT_LAG_LIMIT span_s(30)

struct lag_limit {
        span time;
        int64_t amount; /* lag in bytes or transactions; -1 for no limit */
        bool bytes;     /* `amount` was given with a size unit such as MB, so it cannot mean transactions */
};

static const struct health_response invalid_lag_response = {
        MHD_HTTP_BAD_REQUEST,
        "invalid value for 'lag'; use a duration such as 5s, a size such as 16MB, or a whole number"};

static struct health_response unavailable_response(const char *text)
{
        return (struct health_response){MHD_HTTP_SERVICE_UNAVAILABLE, text};
}

static bool parse_lag_amount(const char *text, struct lag_limit *limit)
{
        static const struct {
                const char *name;
                int shift;
        } units[] = {{"", 0},     {"B", 0},   {"kB", 10},  {"KiB", 10}, {"MB", 20},
                     {"MiB", 20}, {"GB", 30}, {"GiB", 30}, {"TB", 40},  {"TiB", 40}};
        char *unit;

        errno = 0;
        long long number = strtoll(text, &unit, 10);
        if (!isdigit((unsigned char)text[0]) || errno)
                return false;
        for (size_t i = 0; i < ARRAY_SIZE(units); i++)
                if (strcasecmp(unit, units[i].name) == 0 && number <= INT64_MAX >> units[i].shift) {
                        limit->amount = number << units[i].shift;
                        limit->bytes = unit[0] != '\0';
                        return true;
                }
        return false;
}

static bool parse_lag_limit(const char *text, struct lag_limit *ret_limit)
{
        *ret_limit = (struct lag_limit){.time = DEFAULT_LAG_LIMIT, .amount = -1};
        return !text || parse_lag_amount(text, ret_limit) || span_parse(text, &ret_limit->time) == 0;
}

struct health_response web_validate_lag_limit(const char *lag)
{
        struct lag_limit limit;

        return parse_lag_limit(lag, &limit) ? (struct health_response){MHD_HTTP_OK, "valid"}
                                            : invalid_lag_response;
}

static const json_t *find_by_field(const json_t *list, const char *key, const char *name)
{
        for (size_t i = 0; i < json_array_size(list); i++)
                if (json_has_string(json_array_get(list, i), key, name))
                        return json_array_get(list, i);
        return nullptr;
}

static const char *local_node_name(const json_t *view)
{
        return json_string_value(json_object_get(view, "self"));
}

static bool has_quorum(const json_t *view)
{
        return json_get_bool(json_object_get(view, "quorum"), "held");
}

static struct health_response check_lag_limit(const json_t *copy, const struct lag_limit *limit)
{
        int64_t lag_us = json_get_integer_or(copy, "lag_us", -1),
                amount = json_get_integer_or(copy, "behind", -1);

        if (lag_us < 0 || (limit->amount >= 0 && amount < 0))
                return unavailable_response("the replication lag is unknown");
        if (lag_us > limit->time.us || (limit->amount >= 0 && amount > limit->amount))
                return unavailable_response("the replication lag exceeds the limit");
        return (struct health_response){MHD_HTTP_OK, json_get_bool(copy, "counts") ? "synchronous replica"
                                                                                   : "asynchronous replica"};
}

/* Returns true if `copy` is an asynchronous replica and the request allows such a replica to be used. A
 * client allows that by giving a limit for the lag. If the replica applies changes with a configured delay,
 * the limit must be a duration. A limit in bytes or transactions would not detect the delay, because such a
 * replica receives changes on time and only applies them late. */
static bool is_acceptable_async_replica(const json_t *copy, const char *lag, const struct lag_limit *limit)
{
        return json_get_bool(copy, "asynchronous") && lag &&
               (limit->amount < 0 || json_get_integer_or(copy, "delay_us", -1) <= 0);
}

struct health_response web_replica_health(const json_t *view, const char *group, const char *lag)
{
        const json_t *found = find_by_field(json_object_get(view, "groups"), "name", group);
        const json_t *copy = find_by_field(json_object_get(found, "copies"), "node", local_node_name(view));
        struct lag_limit limit;

        if (!parse_lag_limit(lag, &limit))
                return invalid_lag_response;
        if (!view)
                return unavailable_response("havend does not respond");
        if (!found)
                return (struct health_response){MHD_HTTP_NOT_FOUND, "there is no such group"};
        if (copy && limit.bytes && !json_has_string(copy, "unit", "bytes"))
                return (struct health_response){
                        MHD_HTTP_BAD_REQUEST,
                        "invalid value for 'lag': this database measures replication lag in transactions, "
                        "not in bytes; use a number without a unit, or a duration"};
        if (!has_quorum(view))
                return unavailable_response("this node has no quorum");
        if (!json_has_string(copy, "role", "follows") ||
            !(json_get_bool(copy, "counts") || is_acceptable_async_replica(copy, lag, &limit)))
                return unavailable_response("not a synchronous replica");
        return check_lag_limit(copy, &limit);
}

struct health_response web_node_health(const json_t *view)
{
        const json_t *node = find_by_field(json_object_get(view, "nodes"), "name", local_node_name(view));

        if (!view)
                return unavailable_response("havend does not respond");
        if (!json_has_string(node, "state", "online") || !has_quorum(view))
                return unavailable_response("this node is offline, in standby or without a quorum");
        return (struct health_response){MHD_HTTP_OK, "online, with a quorum"};
}
