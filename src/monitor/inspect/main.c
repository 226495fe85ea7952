/* haven-inspect: reads the request, runs each inspection, and writes the reply. */
#include "monitor/inspect/inventory/inventory.h"

#include "base/path.h"
#include "base/problem/problem.h"
#include "base/problem/transfer.h"
#include "base/text.h"

#include <fcntl.h>
#include <limits.h>
#include <sodium.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#define REPLY_FD     3
#define FINDINGS_MAX 256

json_t *inspect_report(struct inspection *in, const char *code, const struct program *p, const char *object,
                       const char *format, ...)
{
        char cause[PROBLEM_TEXT_SIZE], subject[PROBLEM_OBJECT_SIZE];
        va_list args;

        if (json_array_size(in->findings) >= FINDINGS_MAX && strcmp(code, "service-file-differs") == 0)
                return nullptr; /* haven-core lists fewer than these, and says so. */
        va_start(args, format);
        text_abridge_vformat(cause, sizeof(cause), format, args);
        va_end(args);
        text_copy(subject, sizeof(subject), object || !p ? object : p->object);
        json_array_append_new(in->findings,
                              json_pack("{s:s, s:s, s:s, s:s, s:b}", "code", code, "group",
                                        p ? json_get_string(p->group, "name") : "", "object",
                                        text_sanitize(subject), "cause", text_sanitize(cause), "optional",
                                        p && json_get_bool(p->settings, "optional")));
        return json_array_get(in->findings, json_array_size(in->findings) - 1);
}

void inspect_report_skipped(struct inspection *in, const char *subject, const char *format, ...)
{
        char cause[PROBLEM_TEXT_SIZE];
        va_list args;

        va_start(args, format);
        vsnprintf(cause, sizeof(cause), format, args);
        va_end(args);
        inspect_report(in, "inspection-incomplete", nullptr, PATH_FORMAT("inspection %s", subject), "%s",
                       cause);
}

bool inspect_is_provided(const struct inspection *in, const char *path)
{
        const json_t *list = json_object_get(in->request, "provided");

        for (size_t i = 0; i < json_array_size(list); i++)
                if (path_is_within(path, json_string_value(json_array_get(list, i))))
                        return true;
        return false;
}

bool inspect_stat(const struct inspection *in, const char *path, struct stat *ret_st)
{
        char target[PATH_MAX];

        /* A link might lead to a file system of the group, which must not be kept busy. */
        return !inspect_is_provided(in, path) && realpath(path, target) && !inspect_is_provided(in, target) &&
               stat(path, ret_st) == 0;
}

bool inspect_list_contains(const json_t *list, const char *text)
{
        for (size_t i = 0; i < json_array_size(list); i++)
                if (strcmp(string_at(list, i), text) == 0)
                        return true;
        return false;
}

const json_t *inspect_owner_view(const struct inspection *in, const json_t *group)
{
        const char *owner = json_get_string(group, "owner");
        const json_t *description =
                strcmp(owner, in->self) == 0
                        ? in->description
                        : json_object_get(json_object_get(in->peers, owner), "description");

        return json_object_get(json_object_get(description, "groups"), json_get_string(group, "name"));
}

json_t *inspect_ensure_object(json_t *parent, const char *key)
{
        if (!json_object_get(parent, key))
                json_object_set_new(parent, key, json_object());
        return json_object_get(parent, key);
}

json_t *inspect_group_member(struct inspection *in, const json_t *group, const char *key)
{
        json_t *groups = inspect_ensure_object(in->description, "groups");

        return inspect_ensure_object(inspect_ensure_object(groups, json_get_string(group, "name")), key);
}

json_t *inspect_program_view(const struct inspection *in, const struct program *p, const char *key)
{
        return json_object_get(json_object_get(inspect_owner_view(in, p->group), key), p->object);
}

bool inspect_is_in_network(const char *address, const char *network)
{
        struct ip ip, base;
        uint8_t bits;

        return ip_parse(address, &ip) == 0 && ip_parse_prefix(network, &base, &bits) == 0 &&
               ip_same_network(&ip, &base, bits);
}

bool inspect_is_node_address(const struct inspection *in, const char *text)
{
        return json_object_get(json_object_get(in->request, "addresses"), text);
}

const char *inspect_digest(const struct inspection *in, const void *bytes, size_t n,
                           char text[static DIGEST_TEXT_SIZE])
{
        const char *secret = json_get_string(in->request, "secret");
        unsigned char key[crypto_generichash_KEYBYTES], digest[crypto_generichash_BYTES_MIN];

        crypto_generichash(key, sizeof(key), (const unsigned char *)secret, strlen(secret), nullptr, 0);
        crypto_generichash(digest, sizeof(digest), bytes, n, key, sizeof(key));
        return sodium_bin2hex(text, DIGEST_TEXT_SIZE, digest, DIGEST_TEXT_SIZE / 2);
}

bool inspect_has_same_secret(const struct inspection *in, const json_t *part)
{
        char key[DIGEST_TEXT_SIZE];

        return json_has_string(part, "key", inspect_digest(in, "", 0, key));
}

/* The descriptions are authenticated with the cluster key, whose holders can also change the configuration.
 * Returns the member `peers` of the reply. */
static json_t *parse_peer_descriptions(struct inspection *in)
{
        const char *name;
        json_t *peer, *for_reply = json_object();

        in->peers = json_object_get(in->request, "peers");
        json_object_foreach (in->peers, name, peer) {
                json_t *parsed = json_loads(json_get_string(peer, "description"), 0, nullptr);
                json_object_set_new(peer, "description", parsed ? parsed : json_null());
                json_object_set_new(for_reply, name,
                                    json_pack("{s:O*, s:O*}", "clients", json_object_get(parsed, "clients"),
                                              "admitted", json_object_get(parsed, "admitted")));
        }
        return for_reply;
}

static void inspect_programs(struct inspection *in)
{
        size_t count;
        struct program *programs = inventory_take(in, &count);

        for (size_t i = 0; i < count; i++) {
                const struct program *p = &programs[i];
                inventory_report_late_writes(in, p);
                inspect_paths(in, p);
                inspect_access(in, p);
                inspect_modules(in, p);
                inspect_packages(in, p);
                inspect_plugins(in, p);
                inspect_needed_units(in, p, programs, count);
                inspect_hosts(in, p);
                if (!json_get_bool(p->group, "is_standby"))
                        continue;
                inspect_unit(in, p);
                inspect_stray_containers(in, p);
                inspect_test_configuration(in, p);
        }
        inspect_ports(in, programs, count);
        for (size_t i = 0; i < count; i++)
                inspect_backends(in, &programs[i]);
        inventory_free(in, programs, count);
}

/* Another node inspects itself again when this description changes. The number of findings is part of it, so
 * that a difference from an outdated description does not last. */
static void finish_description(struct inspection *in)
{
        json_t *groups = json_object_get(in->description, "groups"), *group;
        const char *name;

        /* This is the release of the running havend, which can be older than the installed programs. */
        json_object_set_new(in->description, "release", json_string(getenv("HAVEN_RELEASE")));
        json_object_set_new(in->description, "findings",
                            json_integer((json_int_t)json_array_size(in->findings)));
        if (json_dumpb(in->description, nullptr, 0, JSON_COMPACT) > TRANSFER_BYTES_MAX)
                json_object_del(in->description, "same_files");
        json_object_foreach (groups, name, group) {
                if (json_dumpb(in->description, nullptr, 0, JSON_COMPACT) <= TRANSFER_BYTES_MAX)
                        break;
                json_object_del(group, "configuration");
                json_object_del(group, "paths");
                json_object_del(group, "modules");
                json_object_del(group, "packages");
                json_object_del(group, "plugins");
                json_object_del(group, "access");
                inspect_report_skipped(in, name, "the services of %s use too many files to be compared",
                                       in->self);
        }
        if (json_dumpb(in->description, nullptr, 0, JSON_COMPACT) > TRANSFER_BYTES_MAX)
                inspect_report_skipped(in, "description", "the description of %s is too large to be sent",
                                       in->self);
}

static json_int_t used_cpu_us(int who)
{
        struct rusage u;

        if (getrusage(who, &u) == -1)
                return 0;
        return (json_int_t)(u.ru_utime.tv_sec + u.ru_stime.tv_sec) * 1000000 + u.ru_utime.tv_usec +
               u.ru_stime.tv_usec;
}

static json_t *inspect_node(json_t *request)
{
        struct inspection in = {.request = request,
                                .self = json_get_string(request, "self"),
                                .description = json_object(),
                                .findings = json_array(),
                                .answers = json_object(),
                                .traffic = json_object(),
                                .memory = inspect_ensure_object(request, "memory")};
        json_t *peers = parse_peer_descriptions(&in);

        inspect_boot(&in);
        inspect_programs(&in);
        inspect_same_paths(&in);
        inspect_network(&in);
        inspect_open_ports(&in);
        finish_description(&in);
        return json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:O, s:I}", "description", in.description,
                         "findings", in.findings, "answering", inspect_ping_offline_nodes(&in), "answers",
                         in.answers, "traffic", in.traffic, "peers", peers, "memory", in.memory, "cpu_us",
                         used_cpu_us(RUSAGE_SELF) + used_cpu_us(RUSAGE_CHILDREN));
}

/* --- The inventory alone --- */

static json_t *describe_program(const struct inspection *in, const struct program *p)
{
        json_t *files = json_array(), *unused;
        const char *path;

        json_object_foreach (p->files, path, unused) {
                if (path_is_within(path, "/etc") || path_is_within(path, "/run"))
                        json_array_append_new(files, json_string(path));
        }
        return json_pack("{s:s, s:s, s:b, s:O, s:o, s:o, s:O, s:O, s:o, s:o}", "group",
                         json_get_string(p->group, "name"), "object", p->object, "is_running",
                         p->started_us != 0, "directories", p->directories, "configuration", files,
                         "packages", inventory_describe_packages(in, p), "accounts", p->accounts, "units",
                         p->units, "listeners", inspect_list_listeners(p), "installed",
                         inventory_list_installed(in, p));
}

/* Returns NULL after printing an error. */
static json_t *build_inventory_request(char *const *names)
{
        json_auto_t *programs = json_array();

        for (; *names; names++) {
                bool has_type = text_has_word(".path .service .socket .target .timer",
                                              strrchr(*names, '.') ? strrchr(*names, '.') : *names);
                const char *unit = PATH_FORMAT("%s%s", *names, has_type ? "" : ".service");
                if (strcmp(unit_state(unit, "LoadState"), "loaded") != 0) {
                        fprintf(stderr, "haven-inspect: systemd cannot load the unit %s\n", unit);
                        return nullptr;
                }
                json_array_append_new(programs,
                                      json_pack("{s:s+, s:s}", "object", "service ", *names, "unit", unit));
        }
        return json_pack("{s:s, s:[{s:O}]}", "self", "this machine", "groups", "programs", programs);
}

static int print_inventory(char *const *names)
{
        if (geteuid() != 0) {
                fputs("haven-inspect: the inventory requires root\n", stderr);
                return EXIT_FAILURE;
        }
        json_auto_t *request =
                strcmp(names[0], "-") == 0 ? json_loadf(stdin, 0, nullptr) : build_inventory_request(names);
        if (!json_is_object(request) || sodium_init() < 0)
                return EXIT_FAILURE;
        json_auto_t *description = json_object(), *reply = json_pack("{s:[], s:[]}", "programs", "findings");
        struct inspection in = {.request = request,
                                .self = json_get_string(request, "self"),
                                .description = description,
                                .findings = json_object_get(reply, "findings"),
                                .memory = inspect_ensure_object(request, "memory"),
                                .is_single_run = true};
        size_t count;
        struct program *programs = inventory_take(&in, &count);
        inspect_find_listeners(&in, programs, count);
        for (size_t i = 0; i < count; i++)
                json_array_append_new(json_object_get(reply, "programs"),
                                      describe_program(&in, &programs[i]));
        inventory_free(&in, programs, count);
        return json_dumpf(reply, stdout, JSON_INDENT(2)) == 0 && puts("") >= 0 && fflush(stdout) == 0
                       ? EXIT_SUCCESS
                       : EXIT_FAILURE;
}

int main(int argc, char **argv)
{
        if (argc > 2 && strcmp(argv[1], "--inventory") == 0)
                return print_inventory(argv + 2);
        json_t *request = fcntl(REPLY_FD, F_SETFD, FD_CLOEXEC) == 0 ? json_loadf(stdin, 0, nullptr) : nullptr;

        if (!request || sodium_init() < 0) {
                fputs("haven-inspect is started by havend and cannot be run directly, except with --inventory UNIT...\n",
                      stderr);
                return EXIT_FAILURE;
        }
        json_t *reply = json_object_get(request, "names") ? inspect_names(request) : inspect_node(request);
        FILE *to = fdopen(REPLY_FD, "w");
        bool written = to && json_dumpf(reply, to, JSON_COMPACT) == 0;
        if (to && fclose(to) != 0)
                written = false;
        json_decref(reply);
        json_decref(request);
        return written ? EXIT_SUCCESS : EXIT_FAILURE;
}
