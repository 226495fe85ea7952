/* Prints the state of the directors (load balancers) as text, either in full or as a list of changes. */
#include "tools/cli/lvs_format.h"

#include "base/json.h"

#include <string.h>

/* Prints a data rate, such as "1.2 MB/s". */
static void print_data_rate(long long bytes_s, FILE *to)
{
        static const char *const units[] = {"B/s", "kB/s", "MB/s", "GB/s"};
        double rate = (double)bytes_s;
        size_t unit = 0;

        for (; rate >= 1000 && unit < 3; unit++)
                rate /= 1000;
        fprintf(to, rate < 10 && unit ? "%.1f %s" : "%.0f %s", rate, units[unit]);
}

static void print_traffic(const json_t *traffic, FILE *to)
{
        fprintf(to, ", %lld/s new", json_get_integer(traffic, "connections_s"));
        if (!json_object_get(traffic, "bytes_in_s"))
                return;
        fprintf(to, ", ");
        print_data_rate(json_get_integer(traffic, "bytes_in_s"), to);
        fprintf(to, " in, ");
        print_data_rate(json_get_integer(traffic, "bytes_out_s"), to);
        fprintf(to, " out");
}

static void print_unhealthy_checks(const json_t *server, FILE *to)
{
        const json_t *check;
        size_t i;

        json_array_foreach (json_object_get(server, "checks"), i, check) {
                if (!json_has_string(check, "state", "up"))
                        fprintf(to, "        check %s is %s%s%s\n", json_get_string(check, "name"),
                                json_get_string(check, "state"),
                                json_get_string(check, "text")[0] ? ": " : "",
                                json_get_string(check, "text"));
        }
}

static void print_server(const json_t *server, bool there, const char *before, FILE *to)
{
        const json_t *wanted = json_object_get(server, "weight_wanted"),
                     *weight = json_object_get(server, "weight");

        fprintf(to, "    %s%-24s %-6s %-10s", before, json_get_string(server, "address"),
                json_get_string(server, "forward"), json_get_string(server, "state"));
        if (weight)
                fprintf(to, " weight %lld, %lld active, %lld inactive", json_get_integer(server, "weight"),
                        json_get_integer(server, "active"), json_get_integer(server, "inactive"));
        else if (wanted && !there)
                fprintf(to, " weight %lld", json_get_integer(server, "weight_wanted"));
        else
                fprintf(to, " not in the kernel's load-balancing table");
        if (weight)
                print_traffic(json_object_get(server, "traffic"), to);
        if (weight && wanted &&
            json_get_integer(server, "weight") != json_get_integer(server, "weight_wanted"))
                fprintf(to, "; intended weight %lld", json_get_integer(server, "weight_wanted"));
        putc('\n', to);
        print_unhealthy_checks(server, to);
}

/* A standby node normally loads the virtual services into its kernel in advance. If it has loaded this
 * service only partly or not at all, prints the reason. */
static void print_standby_preload_note(const json_t *service, FILE *to)
{
        if (json_has_string(service, "standing", "self"))
                fprintf(to,
                        "; this standby node is itself a real server, so the other real servers get connections from it only when it takes over the group");
        else if (json_has_string(service, "standing", "out"))
                fprintf(to,
                        "; this standby node already has the service's IP address, so the virtual service is added to the kernel's table only when this node takes over the group");
}

/* Prints a virtual service and its real servers. `there` is true if the service is expected to be in the
 * kernel's load-balancing table. */
static void print_service(const json_t *service, bool there, FILE *to)
{
        const json_t *server, *fallback = json_object_get(service, "fallback");
        size_t i, count = json_array_size(json_object_get(service, "servers"));

        fprintf(to, "  %s  %s, scheduler %s, %lld of %zu servers up", json_get_string(service, "service"),
                json_get_string(service, "state"), json_get_string(service, "scheduler"),
                json_get_integer(service, "working"), count);
        if (json_get_integer(service, "persistence_s"))
                fprintf(to, ", persistent %llds", json_get_integer(service, "persistence_s"));
        if (!json_has_string(service, "standing", "out") && there && !json_get_bool(service, "in_kernel"))
                fprintf(to, "; missing from the kernel's load-balancing table");
        print_standby_preload_note(service, to);
        putc('\n', to);
        json_array_foreach (json_object_get(service, "servers"), i, server) {
                print_server(server, there, "", to);
        }
        if (fallback && json_has_string(fallback, "state", "serving"))
                print_server(fallback, there, "fallback ", to);
}

static void print_director(const json_t *director, FILE *to)
{
        bool active = json_has_string(director, "state", "active"), ready = json_get_bool(director, "ready");
        const json_t *service;
        size_t i;

        fprintf(to, "director %s of group %s: %s", json_get_string(director, "name"),
                json_get_string(director, "group"), json_get_string(director, "state"));
        if (active && json_has_string(director, "backend", "nft"))
                fprintf(to, " (nftables)");
        if (ready)
                fprintf(to, ", ready to take over (its load-balancing table is loaded in the kernel)");
        if (json_get_integer(director, "foreign"))
                fprintf(to, "; %lld other virtual services are not managed by haven",
                        json_get_integer(director, "foreign"));
        putc('\n', to);
        if (json_get_string(director, "trouble")[0])
                fprintf(to, "  %s\n", json_get_string(director, "trouble"));
        json_array_foreach (json_object_get(director, "services"), i, service) {
                print_service(service, active || ready, to);
        }
}

bool lvs_has_directors(const json_t *lvs)
{
        return json_array_size(json_object_get(lvs, "directors")) > 0;
}

void lvs_print(const json_t *lvs, FILE *to)
{
        const json_t *director;
        size_t i;

        json_array_foreach (json_object_get(lvs, "directors"), i, director) {
                print_director(director, to);
        }
}

/* --- changes --- */

#define DESCRIPTION_SIZE 256

/* Returns the element of `list` whose members `key` and `other` equal those of `like`, or NULL. `other` may
 * be NULL. */
static const json_t *find_matching_element(const json_t *list, const json_t *like, const char *key,
                                           const char *other)
{
        const json_t *element;
        size_t i;

        json_array_foreach (list, i, element) {
                if (strcmp(json_get_string(element, key), json_get_string(like, key)) == 0 &&
                    (!other || strcmp(json_get_string(element, other), json_get_string(like, other)) == 0))
                        return element;
        }
        return nullptr;
}

static void print_state_change(const char *who, const char *old, const char *now, FILE *to)
{
        if (!old[0])
                fprintf(to, "%s: %s\n", who, now);
        else if (strcmp(old, now) != 0)
                fprintf(to, "%s: %s -> %s\n", who, old, now);
}

static const char *format_server_state(const json_t *server, bool active, char what[static DESCRIPTION_SIZE])
{
        what[0] = '\0';
        if (server && json_object_get(server, "weight"))
                snprintf(what, DESCRIPTION_SIZE, "%s, weight %lld", json_get_string(server, "state"),
                         json_get_integer(server, "weight"));
        else if (server)
                snprintf(what, DESCRIPTION_SIZE, "%s%s", json_get_string(server, "state"),
                         active ? ", not in the table" : "");
        return what;
}

static bool is_director_active(const json_t *director)
{
        return json_has_string(director, "state", "active");
}

static void print_service_changes(const char *director, const json_t *old, bool was_active, const json_t *now,
                                  bool active, FILE *to)
{
        char who[DESCRIPTION_SIZE], before[DESCRIPTION_SIZE], after[DESCRIPTION_SIZE];
        const json_t *server;
        size_t i;

        snprintf(who, sizeof(who), "director %.60s, %.80s", director, json_get_string(now, "service"));
        print_state_change(who, json_get_string(old, "state"), json_get_string(now, "state"), to);
        json_array_foreach (json_object_get(now, "servers"), i, server) {
                const json_t *was =
                        find_matching_element(json_object_get(old, "servers"), server, "address", nullptr);
                snprintf(who, sizeof(who), "director %.60s, %.80s, server %.60s", director,
                         json_get_string(now, "service"), json_get_string(server, "address"));
                print_state_change(who, format_server_state(was, was_active, before),
                                   format_server_state(server, active, after), to);
        }
        server = json_object_get(now, "fallback");
        snprintf(who, sizeof(who), "director %.60s, %.80s, fallback", director,
                 json_get_string(now, "service"));
        if (server)
                print_state_change(who, json_get_string(json_object_get(old, "fallback"), "state"),
                                   json_get_string(server, "state"), to);
}

void lvs_print_changes(const json_t *old, const json_t *now, FILE *to)
{
        const json_t *director, *service;
        char who[DESCRIPTION_SIZE];
        size_t i, k;

        json_array_foreach (json_object_get(now, "directors"), i, director) {
                const json_t *was =
                        find_matching_element(json_object_get(old, "directors"), director, "name", "group");
                snprintf(who, sizeof(who), "director %.60s", json_get_string(director, "name"));
                print_state_change(who, json_get_string(was, "state"), json_get_string(director, "state"),
                                   to);
                if (json_get_string(director, "trouble")[0])
                        print_state_change(who, json_get_string(was, "trouble"),
                                           json_get_string(director, "trouble"), to);
                json_array_foreach (json_object_get(director, "services"), k, service) {
                        print_service_changes(json_get_string(director, "name"),
                                              find_matching_element(json_object_get(was, "services"), service,
                                                                    "service", nullptr),
                                              is_director_active(was), service, is_director_active(director),
                                              to);
                }
        }
}
