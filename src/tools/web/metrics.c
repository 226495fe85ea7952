/* Converts havend's JSON responses to Prometheus metrics for haven-web. A value such as a node's state is
 * exported as one series for each possible state, with the value 0 or 1, because numeric state codes are hard
 * to use in queries. Label values can contain text that operators have chosen, so they are escaped as the
 * format requires. */
#include "tools/web/metrics.h"

#include "base/json.h"
#include "base/parse.h"
#include "base/text.h"

#include <assert.h>
#include <stdint.h>
#include <string.h>

static const char *const node_states[] = {"online", "standby", "offline", "leaving", nullptr};
static const char *const group_states[] = {"started", "starting", "stopping", "stopped",
                                           "failed",  "blocked",  "unknown",  nullptr};
static const char *const health_states[] = {"ok", "warning", "critical", "unknown", nullptr};
static const char *const severities[] = {"warning", "redundancy-lost", "service-down", nullptr};

static const struct metric {
        const char *name, *type, *labels, *help;
} metric_list[] = {
#include "tools/web/metric_list.def"
        {nullptr, nullptr, nullptr, nullptr},
};

static void print_metric_header(FILE *to, const char *name)
{
        const struct metric *m = metric_list;

        while (m->name && strcmp(m->name, name) != 0)
                m++;
        assert(m->name);
        fprintf(to, "# HELP haven_%s %s\n# TYPE haven_%s %s\n", name, m->help, name, m->type);
}

/* The labels of a sample, as alternating names and values. */
#define LABELS(...) ((const char *const[]){__VA_ARGS__, nullptr})

static void print_label(FILE *to, const char *before, const char *name, const char *value)
{
        fprintf(to, "%s%s=\"", before, name);
        for (const char *c = value; *c; c++) {
                if (*c == '\n')
                        fputs("\\n", to);
                else if (*c == '"' || *c == '\\')
                        fprintf(to, "\\%c", *c);
                else
                        fputc(*c, to);
        }
        fputc('"', to);
}

/* Prints one sample in the form haven_NAME{A="x",B="y"} VALUE. `labels` is from LABELS(), or NULL. */
static void print_sample(FILE *to, const char *name, const char *const *labels, double value)
{
        fprintf(to, "haven_%s", name);
        for (size_t i = 0; labels && labels[i]; i += 2)
                print_label(to, i == 0 ? "{" : ",", labels[i], labels[i + 1]);
        fprintf(to, "%s %.15g\n", labels ? "}" : "", value);
}

static void print_gauge(FILE *to, const char *name, double value)
{
        print_metric_header(to, name);
        print_sample(to, name, nullptr, value);
}

static void print_cluster_metrics(const json_t *view, FILE *to)
{
        const json_t *quorum = json_object_get(view, "quorum");

        print_metric_header(to, "info");
        print_sample(to, "info",
                     LABELS("version", json_get_string(view, "version"), "cluster",
                            json_get_string(view, "cluster"), "node", json_get_string(view, "self")),
                     1);
        print_gauge(to, "quorum", json_get_bool(quorum, "held"));
        print_gauge(to, "votes", (double)json_get_integer(quorum, "votes"));
        print_gauge(to, "votes_needed", (double)json_get_integer(quorum, "needed"));
        print_gauge(to, "heartbeat_seconds",
                    (double)json_get_integer(json_object_get(view, "speed"), "heartbeat_us") / 1e6);
        print_gauge(to, "dead_seconds",
                    (double)json_get_integer(json_object_get(view, "speed"), "dead_us") / 1e6);
        print_gauge(to, "maintenance", json_get_bool(json_object_get(view, "maintenance"), "on"));
        print_gauge(to, "alerts_waiting",
                    (double)json_get_integer(json_object_get(view, "alerts"), "waiting"));
}

static void print_problem(const json_t *problem, FILE *to)
{
        static const char *const labels[] = {"code", "severity", "object", "group", "node"};

        fputs("haven_problem", to);
        for (size_t i = 0; i < ARRAY_SIZE(labels); i++)
                print_label(to, i == 0 ? "{" : ",", labels[i], json_get_string(problem, labels[i]));
        fputs("} 1\n", to);
}

static int count_problems(const json_t *problems, const char *severity)
{
        int count = 0;

        for (size_t i = 0; i < json_array_size(problems); i++)
                count += strcmp(json_get_string(json_array_get(problems, i), "severity"), severity) == 0;
        return count;
}

static void print_health_metrics(const json_t *view, FILE *to)
{
        const json_t *problems = json_object_get(view, "problems");
        const char *health = problems ? json_get_string(view, "health") : "unknown";

        print_metric_header(to, "health");
        for (const char *const *s = health_states; *s; s++)
                print_sample(to, "health", LABELS("state", *s), strcmp(health, *s) == 0);
        if (!problems) /* havend does not respond. */
                return;
        print_metric_header(to, "problems");
        for (const char *const *s = severities; *s; s++)
                print_sample(to, "problems", LABELS("severity", *s), count_problems(problems, *s));
        print_metric_header(to, "problem");
        for (size_t i = 0; i < json_array_size(problems); i++)
                print_problem(json_array_get(problems, i), to);
}

static void print_states(const json_t *list, const char *name, const char *what, const char *const *states,
                         FILE *to)
{
        const json_t *one;
        size_t i;

        print_metric_header(to, name);
        json_array_foreach (list, i, one) {
                for (const char *const *s = states; *s; s++)
                        print_sample(to, name, LABELS(what, json_get_string(one, "name"), "state", *s),
                                     strcmp(json_get_string(one, "state"), *s) == 0);
        }
}

/* For each object in the array `outer`, calls `each` with that object and every element of its array member
 * `key`. */
static void for_each_nested(const json_t *outer, const char *key,
                            void each(const json_t *, const json_t *, FILE *), FILE *to)
{
        const json_t *one, *inner;
        size_t i, k;

        json_array_foreach (outer, i, one) {
                json_array_foreach (json_object_get(one, key), k, inner) {
                        each(one, inner, to);
                }
        }
}

static void print_link_up(const json_t *node, const json_t *link, FILE *to)
{
        print_sample(to, "link_up",
                     LABELS("peer", json_get_string(node, "name"), "link", json_get_string(link, "name")),
                     json_has_string(link, "state", "up"));
}

static void print_heartbeat_age(const json_t *node, const json_t *link, FILE *to)
{
        if (json_get_integer(link, "silent_us") >= 0)
                print_sample(
                        to, "link_silent_seconds",
                        LABELS("peer", json_get_string(node, "name"), "link", json_get_string(link, "name")),
                        (double)json_get_integer(link, "silent_us") / 1e6);
}

static void print_link_metrics(const json_t *view, FILE *to)
{
        print_metric_header(to, "link_up");
        for_each_nested(json_object_get(view, "nodes"), "links", print_link_up, to);
        print_metric_header(to, "link_silent_seconds");
        for_each_nested(json_object_get(view, "nodes"), "links", print_heartbeat_age, to);
}

/* Returns true if the group is started on this node. For a group that runs on several nodes at once
 * (`everywhere`), only the state of the local instance is considered. */
static bool is_group_active(const json_t *view, const json_t *group)
{
        const char *self = json_get_string(view, "self");
        const json_t *place;
        size_t i;

        json_array_foreach (json_object_get(group, "everywhere"), i, place) {
                if (strcmp(json_get_string(place, "node"), self) == 0)
                        return json_has_string(place, "state", "started");
        }
        return strcmp(json_get_string(group, "node"), self) == 0 &&
               json_has_string(group, "state", "started");
}

static void print_check_up(const json_t *group, const json_t *check, FILE *to)
{
        if (!json_has_string(check, "state", "unknown"))
                print_sample(to, "check_up",
                             LABELS("group", json_get_string(group, "name"), "check",
                                    json_get_string(check, "name")),
                             json_has_string(check, "state", "up"));
}

static void print_group_metrics(const json_t *view, FILE *to)
{
        const json_t *groups = json_object_get(view, "groups"), *group;
        size_t i;

        print_metric_header(to, "group_active");
        json_array_foreach (groups, i, group) {
                print_sample(to, "group_active", LABELS("group", json_get_string(group, "name")),
                             is_group_active(view, group));
        }
        print_metric_header(to, "group_everywhere");
        json_array_foreach (groups, i, group) {
                print_sample(to, "group_everywhere", LABELS("group", json_get_string(group, "name")),
                             json_object_get(group, "everywhere") != nullptr);
        }
        print_metric_header(to, "group_started_timestamp_seconds");
        json_array_foreach (groups, i, group) {
                if (json_get_integer(group, "since_us") > 0)
                        print_sample(to, "group_started_timestamp_seconds",
                                     LABELS("group", json_get_string(group, "name")),
                                     (double)json_get_integer(group, "since_us") / 1e6);
        }
        print_metric_header(to, "check_up");
        for_each_nested(groups, "checks", print_check_up, to);
}

static void print_failover_samples(const json_t *group, const char *reason, FILE *to)
{
        const json_t *t = json_object_get(json_object_get(group, "takeovers"), reason);
        const char *const *labels = LABELS("group", json_get_string(group, "name"), "reason", reason);

        print_sample(to, "takeover_seconds_sum", labels, (double)json_get_integer(t, "total_us") / 1e6);
        print_sample(to, "takeover_seconds_count", labels, (double)json_get_integer(t, "count"));
}

static void print_failover_metrics(const json_t *view, FILE *to)
{
        const json_t *group;
        size_t i;

        print_metric_header(to, "takeover_seconds");
        json_array_foreach (json_object_get(view, "groups"), i, group) {
                if (json_object_get(group, "everywhere"))
                        continue;
                print_failover_samples(group, "lost", to);
                print_failover_samples(group, "planned", to);
        }
}

/* Prints whether each group has failed on each node. The member "failed_on" is a space-separated list of node
 * names. */
static void print_group_failures(const json_t *view, FILE *to)
{
        const json_t *group, *node;
        size_t i, k;

        print_metric_header(to, "group_failed");
        json_array_foreach (json_object_get(view, "groups"), i, group) {
                json_array_foreach (json_object_get(view, "nodes"), k, node) {
                        const char *name = json_get_string(node, "name");
                        print_sample(to, "group_failed",
                                     LABELS("group", json_get_string(group, "name"), "node", name),
                                     text_has_word(json_get_string(group, "failed_on"), name));
                }
        }
}

static void print_replica_in_sync(const json_t *group, const json_t *copy, FILE *to)
{
        print_sample(to, "copy_counts",
                     LABELS("group", json_get_string(group, "name"), "node", json_get_string(copy, "node")),
                     json_get_bool(copy, "counts"));
}

static void print_replica_lag(const json_t *group, const json_t *copy, FILE *to)
{
        if (json_get_integer(copy, "behind_seconds") >= 0)
                print_sample(to, "copy_behind_seconds",
                             LABELS("group", json_get_string(group, "name"), "node",
                                    json_get_string(copy, "node")),
                             (double)json_get_integer(copy, "behind_seconds"));
}

static void print_replica_delay(const json_t *group, const json_t *copy, FILE *to)
{
        print_sample(to, "copy_delay_seconds",
                     LABELS("group", json_get_string(group, "name"), "node", json_get_string(copy, "node")),
                     json_get_integer(copy, "delay_us") > 0 ? (double)json_get_integer(copy, "delay_us") / 1e6
                                                            : 0);
}

static void print_replica_metrics(const json_t *view, FILE *to)
{
        print_metric_header(to, "copy_counts");
        for_each_nested(json_object_get(view, "groups"), "copies", print_replica_in_sync, to);
        print_metric_header(to, "copy_behind_seconds");
        for_each_nested(json_object_get(view, "groups"), "copies", print_replica_lag, to);
        print_metric_header(to, "copy_delay_seconds");
        for_each_nested(json_object_get(view, "groups"), "copies", print_replica_delay, to);
}

static void print_watch_and_packet_counts(const json_t *view, FILE *to)
{
        static const char *const states[] = {"up", "down", "unknown"};
        const json_t *one;
        size_t i;

        print_metric_header(to, "watch_services");
        json_array_foreach (json_object_get(view, "watches"), i, one) {
                for (size_t s = 0; s < 3; s++)
                        print_sample(to, "watch_services",
                                     LABELS("watch", json_get_string(one, "name"), "state", states[s]),
                                     (double)json_get_integer(one, states[s]));
        }
        print_metric_header(to, "packets_refused_total");
        json_array_foreach (json_object_get(view, "refused"), i, one) {
                print_sample(to, "packets_refused_total", LABELS("reason", json_get_string(one, "reason")),
                             (double)json_get_integer(one, "count"));
        }
}

static double service_up_value(const json_t *service)
{
        return json_has_string(service, "state", "up");
}

static double service_usable_servers(const json_t *service)
{
        return (double)json_get_integer(service, "working");
}

static double service_active_connections(const json_t *service)
{
        const json_t *server;
        int64_t sum = 0;
        size_t i;

        json_array_foreach (json_object_get(service, "servers"), i, server) {
                sum += json_get_integer(server, "active");
        }
        return (double)sum;
}

static double service_total_connections(const json_t *service)
{
        return (double)json_get_integer(json_object_get(service, "traffic"), "connections");
}

static void print_virtual_service_metrics(const json_t *directors, FILE *to)
{
        static const struct {
                const char *name;
                double (*value)(const json_t *service);
        } rows[] = {{"virtual_up", service_up_value},
                    {"virtual_servers_working", service_usable_servers},
                    {"virtual_active_connections", service_active_connections},
                    {"virtual_connections_total", service_total_connections}};
        const json_t *director, *service;
        size_t i, k;

        for (size_t r = 0; json_array_size(directors) && r < ARRAY_SIZE(rows); r++) {
                print_metric_header(to, rows[r].name);
                json_array_foreach (directors, i, director) {
                        json_array_foreach (json_object_get(director, "services"), k, service) {
                                print_sample(to, rows[r].name,
                                             LABELS("group", json_get_string(director, "group"), "virtual",
                                                    json_get_string(service, "service")),
                                             rows[r].value(service));
                        }
                }
        }
}

/* Returns 1 if the real server is healthy, and 0 if it is down. This function and the other server_*()
 * functions below return a negative value if the value is unknown; the series is then omitted. */
static double server_up_value(const json_t *server)
{
        const json_t *checks = json_object_get(server, "checks");
        double up = json_array_size(checks) > 0 ? 1 : -1;

        if (json_has_string(server, "state", "unknown") || json_has_string(server, "state", "off"))
                return -1;
        if (!json_has_string(server, "state", "drained"))
                return !json_has_string(server, "state", "down");
        /* A drained server has the state "drained" whether or not it is healthy, so derive its health from
         * its checks. */
        for (size_t i = 0; i < json_array_size(checks); i++) {
                if (json_has_string(json_array_get(checks, i), "state", "down"))
                        return 0;
                if (!json_has_string(json_array_get(checks, i), "state", "up"))
                        up = -1;
        }
        return up;
}

static double server_drained_value(const json_t *server)
{
        return json_has_string(server, "state", "drained");
}

static double server_weight(const json_t *server)
{
        return (double)json_get_integer_or(server, "weight", -1);
}

static double server_active_connections(const json_t *server)
{
        return (double)json_get_integer_or(server, "active", -1);
}

static double server_total_connections(const json_t *server)
{
        return (double)json_get_integer_or(json_object_get(server, "traffic"), "connections", -1);
}

struct server_metric {
        const char *name;
        double (*value)(const json_t *server);
};

static void print_server_metric(const struct server_metric *m, const json_t *director, FILE *to)
{
        const json_t *service, *server;
        size_t i, k;

        json_array_foreach (json_object_get(director, "services"), i, service) {
                json_array_foreach (json_object_get(service, "servers"), k, server) {
                        double value = m->value(server);
                        if (value < 0)
                                continue;
                        print_sample(to, m->name,
                                     LABELS("group", json_get_string(director, "group"), "virtual",
                                            json_get_string(service, "service"), "server",
                                            json_get_string(server, "address")),
                                     value);
                }
        }
}

static void print_real_server_metrics(const json_t *directors, FILE *to)
{
        static const struct server_metric metrics[] = {
                {"real_server_up", server_up_value},
                {"real_server_drained", server_drained_value},
                {"real_server_weight", server_weight},
                {"real_server_active_connections", server_active_connections},
                {"real_server_connections_total", server_total_connections}};

        for (size_t m = 0; json_array_size(directors) && m < ARRAY_SIZE(metrics); m++) {
                print_metric_header(to, metrics[m].name);
                for (size_t i = 0; i < json_array_size(directors); i++)
                        print_server_metric(&metrics[m], json_array_get(directors, i), to);
        }
}

/* Prints the metrics of the arbiter. They exist only for the types witness, disk and etcd, because only those
 * are contacted continuously. */
static void print_arbiter_metrics(const json_t *view, FILE *to)
{
        const json_t *quorum = json_object_get(view, "quorum");
        const char *type = json_get_string(quorum, "arbiter");
        bool fails = json_get_string(quorum, "arbiter_code")[0],
             answered = json_get_integer(quorum, "age_us") >= 0;

        if (!TEXT_IS_ONE_OF(type, "witness", "disk", "etcd"))
                return;
        print_metric_header(to, "arbiter_up");
        if (fails || answered)
                print_sample(to, "arbiter_up", LABELS("type", type), !fails);
        print_metric_header(to, "arbiter_silent_seconds");
        if (answered)
                print_sample(to, "arbiter_silent_seconds", LABELS("type", type),
                             (double)json_get_integer(quorum, "age_us") / 1e6);
}

static int count_words(const char *words)
{
        int count = 0;

        for (const char *c = words; *c; c++)
                count += *c != ' ' && (c == words || c[-1] == ' ');
        return count;
}

static void print_lock_metrics(const json_t *view, FILE *to)
{
        /* Export the cluster-wide locks only with a quorum, because this node's list of locks may otherwise
         * be outdated. */
        bool current = json_get_bool(json_object_get(view, "quorum"), "held");
        const json_t *locks = current ? json_object_get(view, "locks") : nullptr, *lock;
        size_t i;

        print_metric_header(to, "lock_held");
        json_array_foreach (locks, i, lock) {
                if (json_get_string(lock, "node")[0])
                        print_sample(to, "lock_held",
                                     LABELS("lock", json_get_string(lock, "name"), "node",
                                            json_get_string(lock, "node")),
                                     1);
        }
        print_metric_header(to, "lock_waiting_nodes");
        json_array_foreach (locks, i, lock) {
                print_sample(to, "lock_waiting_nodes", LABELS("lock", json_get_string(lock, "name")),
                             count_words(json_get_string(lock, "waiting")));
        }
}

static void print_monitored_service_sample(const char *name, const json_t *watched, bool value, FILE *to)
{
        print_sample(to, name,
                     LABELS("watch", json_get_string(watched, "watch"), "service",
                            json_get_string(watched, "service"), "host", json_get_string(watched, "host")),
                     value);
}

static void print_health_check_metrics(const json_t *checks, FILE *to)
{
        const json_t *one;
        size_t i;

        print_metric_header(to, "node_check_up");
        json_array_foreach (json_object_get(checks, "own"), i, one) {
                if (!json_has_string(one, "state", "unknown"))
                        print_sample(to, "node_check_up", LABELS("check", json_get_string(one, "name")),
                                     json_has_string(one, "state", "up"));
        }
        print_metric_header(to, "watched_up");
        json_array_foreach (json_object_get(checks, "watched"), i, one) {
                if (!json_has_string(one, "state", "unknown"))
                        print_monitored_service_sample("watched_up", one, json_has_string(one, "state", "up"),
                                                       to);
        }
        print_metric_header(to, "watched_suppressed");
        json_array_foreach (json_object_get(checks, "watched"), i, one) {
                print_monitored_service_sample("watched_suppressed", one, json_get_string(one, "quiet")[0],
                                               to);
        }
}

void web_metrics_print(const json_t *view, const json_t *checks, const json_t *directors, FILE *to)
{
        print_cluster_metrics(view, to);
        print_health_metrics(view, to);
        print_states(json_object_get(view, "nodes"), "node_state", "peer", node_states, to);
        print_link_metrics(view, to);
        print_states(json_object_get(view, "groups"), "group_state", "group", group_states, to);
        print_group_metrics(view, to);
        print_failover_metrics(view, to);
        print_group_failures(view, to);
        print_replica_metrics(view, to);
        print_watch_and_packet_counts(view, to);
        print_arbiter_metrics(view, to);
        print_lock_metrics(view, to);
        print_health_check_metrics(checks, to);
        print_virtual_service_metrics(directors, to);
        print_real_server_metrics(directors, to);
}
