/* haven-inspect: reads the request, runs each inspection, and writes the reply. */
#include "monitor/inspect/inspect.h"

#include "base/problem/problem.h"
#include "base/system/mount_table.h"
#include "base/text.h"

#include <fcntl.h>
#include <sodium.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#define REPLY_FD     3
#define FINDINGS_MAX 256

void inspect_report(struct inspection *in, const char *code, const struct program *p, const char *object,
                    const char *format, ...)
{
        char cause[PROBLEM_TEXT_SIZE], subject[PROBLEM_OBJECT_SIZE];
        va_list args;

        if (json_array_size(in->findings) >= FINDINGS_MAX)
                return;
        va_start(args, format);
        vsnprintf(cause, sizeof(cause), format, args);
        va_end(args);
        text_trim_partial_utf8(cause);
        text_copy(subject, sizeof(subject), object || !p ? object : p->object);
        json_array_append_new(in->findings,
                              json_pack("{s:s, s:s, s:s, s:s, s:b}", "code", code, "group",
                                        p ? json_get_string(p->group, "name") : "", "object",
                                        text_sanitize(subject), "cause", text_sanitize(cause), "optional",
                                        p && json_get_bool(p->settings, "optional")));
}

bool inspect_is_provided(const struct inspection *in, const char *path)
{
        const json_t *list = json_object_get(in->request, "provided");

        for (size_t i = 0; i < json_array_size(list); i++)
                if (mount_path_is_within(path, json_string_value(json_array_get(list, i))))
                        return true;
        return false;
}

bool inspect_list_contains(const json_t *list, const char *text)
{
        for (size_t i = 0; i < json_array_size(list); i++) {
                const char *item = json_string_value(json_array_get(list, i));
                if (item && strcmp(item, text) == 0)
                        return true;
        }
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

static json_t *ensure_object(json_t *parent, const char *key)
{
        if (!json_object_get(parent, key))
                json_object_set_new(parent, key, json_object());
        return json_object_get(parent, key);
}

json_t *inspect_group_member(struct inspection *in, const json_t *group, const char *key)
{
        json_t *groups = ensure_object(in->description, "groups");

        return ensure_object(ensure_object(groups, json_get_string(group, "name")), key);
}

bool inspect_netlink_dump(int bus, uint16_t type, const void *request, size_t size, mnl_cb_t on_reply,
                          void *user)
{
        static _Alignas(struct nlmsghdr) char buffer[32768];
        struct mnl_socket *s = mnl_socket_open2(bus, SOCK_CLOEXEC);
        struct nlmsghdr *m = mnl_nlmsg_put_header(buffer);

        if (!s)
                return false;
        m->nlmsg_type = type;
        m->nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP;
        memcpy(mnl_nlmsg_put_extra_header(m, size), request, size);
        int result = mnl_socket_sendto(s, m, m->nlmsg_len) < 0 ? MNL_CB_ERROR : MNL_CB_OK;
        while (result == MNL_CB_OK) {
                ssize_t n = mnl_socket_recvfrom(s, buffer, sizeof(buffer));
                result = n <= 0 ? MNL_CB_ERROR : mnl_cb_run(buffer, (size_t)n, 0, 0, on_reply, user);
        }
        mnl_socket_close(s);
        return result == MNL_CB_STOP;
}

const struct nlattr *inspect_netlink_attribute(const struct nlmsghdr *m, size_t header_size, uint16_t type)
{
        const struct nlattr *a;

        mnl_attr_for_each(a, m, header_size)
        {
                if (mnl_attr_get_type(a) == type)
                        return a;
        }
        return NULL;
}

static void parse_peer_descriptions(struct inspection *in)
{
        const char *name;
        json_t *peer;

        in->peers = json_object_get(in->request, "peers");
        json_object_foreach(in->peers, name, peer)
        {
                json_t *parsed = json_loads(json_get_string(peer, "description"), 0, NULL);
                json_object_set_new(peer, "description", parsed ? parsed : json_null());
        }
}

static void inspect_programs(struct inspection *in)
{
        const json_t *groups = json_object_get(in->request, "groups");
        struct program *programs = NULL;
        size_t count = 0;

        for (size_t g = 0; g < json_array_size(groups); g++) {
                const json_t *group = json_array_get(groups, g), *list = json_object_get(group, "programs");
                programs = reallocarray(programs, count + json_array_size(list) + 1, sizeof(*programs));
                if (!programs)
                        abort();
                for (size_t i = 0; i < json_array_size(list); i++) {
                        struct program *p = &programs[count++];
                        *p = (struct program){.group = group, .settings = json_array_get(list, i)};
                        program_load(p);
                        inspect_files(in, p);
                        if (!json_get_bool(group, "is_standby"))
                                continue;
                        inspect_unit(in, p);
                        inspect_test_configuration(in, p);
                }
        }
        inspect_ports(in, programs, count);
        while (count > 0)
                program_free(&programs[--count]);
        free(programs);
}

static json_int_t used_cpu_us(int who)
{
        struct rusage u;

        if (getrusage(who, &u) == -1)
                return 0;
        return (json_int_t)(u.ru_utime.tv_sec + u.ru_stime.tv_sec) * 1000000 + u.ru_utime.tv_usec +
               u.ru_stime.tv_usec;
}

int main(void)
{
        json_t *request = fcntl(REPLY_FD, F_SETFD, FD_CLOEXEC) == 0 ? json_loadf(stdin, 0, NULL) : NULL;

        if (!request || sodium_init() < 0) {
                fputs("haven-inspect is started by havend and cannot be run directly\n", stderr);
                return EXIT_FAILURE;
        }
        struct inspection in = {.request = request,
                                .self = json_get_string(request, "self"),
                                .description = json_object(),
                                .findings = json_array()};
        parse_peer_descriptions(&in);
        inspect_boot(&in);
        inspect_programs(&in);
        inspect_network(&in);
        inspect_mounts(&in);
        inspect_firewalls(&in);
        json_t *reply = json_pack("{s:o, s:o, s:o, s:I}", "description", in.description, "findings",
                                  in.findings, "answering", inspect_ping_offline_nodes(&in), "cpu_us",
                                  used_cpu_us(RUSAGE_SELF) + used_cpu_us(RUSAGE_CHILDREN));
        FILE *to = fdopen(REPLY_FD, "w");
        bool written = to && json_dumpf(reply, to, JSON_COMPACT) == 0;
        if (to && fclose(to) != 0)
                written = false;
        json_decref(reply);
        json_decref(request);
        return written ? EXIT_SUCCESS : EXIT_FAILURE;
}
