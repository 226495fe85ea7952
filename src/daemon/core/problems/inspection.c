/* Schedules haven-inspect, and turns its findings into problems. A finding counts once two consecutive runs
 * have it. */
#include "daemon/core/problems/inspection.h"

#include "base/child/child.h"
#include "base/child/environment.h"
#include "base/io.h"
#include "base/problem/readiness.h"
#include "base/problem/types.h"
#include "base/redact.h"
#include "base/system/libsystemd.h"
#include "base/text.h"
#include "daemon/core/problems/problems.h"

#include <errno.h>
#include <signal.h>
#include <sodium.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define INTERVAL             span_s(20)
#define INTERVAL_MAX         span_s(600)
#define CPU_SHARE            100       /* The interval is at least this multiple of the CPU time of a run. */
#define REPEAT_DELAY         span_s(3) /* after a new finding, or a change in the cluster */
#define RUN_TIMEOUT          span_s(120)
#define LISTED_MAX           5 /* problems with the same code */
#define CLOCK_DIFFERENCE_MAX span_s(10)

struct inspector {
        struct transfer *descriptions;
        char *description; /* as last published */
        json_t *reply;     /* of the last run; each finding has the additional member "repeated" */
        struct readiness_check readiness;
        struct child *child;
        int request_fd, reply_fd;
        uint32_t situation; /* digest of the groups' owners and the online nodes; a change causes a run */
        instant repeat_at;
        span clock_offset[NODES_MAX];
        struct standby_checks standby_checks;
};

static const struct problem_type *const finding_types[] = {
        &problem_unit_cannot_start,      &problem_service_test_failed,
        &problem_service_test_unknown,   &problem_port_in_use,
        &problem_ipv6_disabled,          &problem_service_file_differs,
        &problem_port_filtered,          &problem_route_missing,
        &problem_forwarding_differs,     &problem_mount_differs,
        &problem_config_file_invalid,    &problem_config_file_pending,
        &problem_havend_would_not_start, &problem_havend_not_enabled,
        &problem_admin_port_filtered,    &problem_firewall_differs,
        &problem_backend_unreachable,    &problem_network_differs,
        &problem_inspection_incomplete};

int core_inspection_open(struct core *core)
{
        struct inspector *in = calloc(1, sizeof(*in));

        if (!in)
                return -ENOMEM;
        core->inspector = in;
        in->readiness = (struct readiness_check){.subject = "the node",
                                                 .interval = INTERVAL,
                                                 .retry_interval = INTERVAL,
                                                 .expected_duration = span_s(20)};
        in->repeat_at = INSTANT_NEVER;
        in->descriptions = transfer_new(randombytes_random());
        return in->descriptions ? 0 : -ENOMEM;
}

static void close_files(struct inspector *in)
{
        if (in->request_fd != -1)
                close(in->request_fd);
        if (in->reply_fd != -1)
                close(in->reply_fd);
}

void core_inspection_close(struct core *core)
{
        struct inspector *in = core->inspector;

        if (!in)
                return;
        core->inspector = NULL;
        if (in->child) {
                child_abandon_and_kill(in->child, 0);
                close_files(in);
        }
        transfer_free(in->descriptions);
        json_decref(in->reply);
        free(in->description);
        free(in);
}

struct standby_checks *core_standby_checks(const struct core *core)
{
        return &core->inspector->standby_checks;
}

/* --- The exchange --- */

static void repeat_soon(struct inspector *in, span delay)
{
        instant at = instant_add(instant_now(), delay);

        if (instant_before(at, in->repeat_at))
                in->repeat_at = at;
}

void core_inspection_reset_peer(struct core *core, int node)
{
        transfer_reset_peer(core->inspector->descriptions, node);
        core->inspector->clock_offset[node] = SPAN_ZERO;
}

bool core_inspection_write(struct core *core, int node, struct writer *w)
{
        writer_put_u64(w, (uint64_t)instant_wall_clock_us());
        return core->inspector && transfer_write(core->inspector->descriptions, node, instant_now(), w);
}

void core_inspection_read(struct core *core, int node, struct reader *r)
{
        uint64_t offset = reader_get_u64(r) - (uint64_t)instant_wall_clock_us();

        if (!core->inspector || r->failed)
                return;
        core->inspector->clock_offset[node] = span_us((int64_t)offset);
        if (transfer_read(core->inspector->descriptions, node, instant_now(), r))
                repeat_soon(core->inspector, span_s(1));
}

static void publish_description(struct inspector *in, const json_t *description)
{
        char *text = json_dumps(description, JSON_COMPACT | JSON_SORT_KEYS), *copy = NULL;

        if (text && strlen(text) <= TRANSFER_BYTES_MAX &&
            !(in->description && strcmp(in->description, text) == 0))
                copy = strdup(text);
        if (!copy) {
                free(text);
                return;
        }
        transfer_publish(in->descriptions, (uint8_t *)copy, strlen(copy), instant_now());
        free(in->description);
        in->description = text;
}

/* --- Running haven-inspect --- */

static bool has_finding(const json_t *reply, const json_t *finding)
{
        const json_t *list = json_object_get(reply, "findings");

        for (size_t i = 0; i < json_array_size(list); i++) {
                const json_t *other = json_array_get(list, i);
                if (json_has_string(other, "code", json_get_string(finding, "code")) &&
                    json_has_string(other, "object", json_get_string(finding, "object")) &&
                    json_has_string(other, "group", json_get_string(finding, "group")))
                        return true;
        }
        return false;
}

static void accept_reply(struct inspector *in, json_t *reply)
{
        const json_t *findings = json_object_get(reply, "findings");

        for (size_t i = 0; i < json_array_size(findings); i++) {
                json_t *finding = json_array_get(findings, i);
                bool repeated = has_finding(in->reply, finding);
                json_object_set_new(finding, "repeated", json_boolean(repeated));
                if (!repeated)
                        repeat_soon(in, REPEAT_DELAY);
        }
        json_decref(in->reply);
        in->reply = reply;
        in->readiness.interval = span_min(
                span_max(INTERVAL, span_multiply(span_us(json_get_integer(reply, "cpu_us")), CPU_SHARE)),
                INTERVAL_MAX);
        readiness_record_success(&in->readiness, instant_now());
        publish_description(in, json_object_get(reply, "description"));
}

static void on_inspection_exit(void *user, int status)
{
        struct inspector *in = user;
        FILE *from = status == 0 && lseek(in->reply_fd, 0, SEEK_SET) == 0 ? fdopen(in->reply_fd, "r") : NULL;
        json_t *reply = from ? json_loadf(from, 0, NULL) : NULL;
        char text[CHILD_STATUS_TEXT_SIZE];

        if (from) {
                fclose(from);
                in->reply_fd = -1;
        }
        close_files(in);
        in->child = NULL;
        if (reply) {
                accept_reply(in, reply);
                return;
        }
        json_decref(in->reply);
        in->reply = NULL;
        readiness_record_failure(&in->readiness, instant_now(), &problem_inspection_failed,
                                 "haven-inspect has failed: %s", child_status_format(status, text));
}

static int start_inspection(struct core *core, instant now)
{
        struct inspector *in = core->inspector;
        json_t *request = core_build_inspection_request(core, in->descriptions, now);
        char *text = json_dumps(request, JSON_COMPACT), program[PATH_SIZE];
        const char *bus = secure_getenv(SYSTEMD_BUS_VARIABLE);
        char variable[PATH_SIZE],
                *environment[] = {CHILD_PATH_VARIABLE, "LC_ALL=C", bus ? variable : NULL, NULL};
        int error = text ? path_find_program("haven-inspect", program) : -ENOMEM;

        if (bus)
                text_format(variable, sizeof(variable), "%s=%s", SYSTEMD_BUS_VARIABLE, bus);
        in->request_fd = memfd_create("request", MFD_CLOEXEC);
        in->reply_fd = memfd_create("reply", MFD_CLOEXEC);
        if (!error)
                error = in->request_fd == -1 || in->reply_fd == -1
                                ? -errno
                                : io_pwrite_all(in->request_fd, text, strlen(text), 0);
        if (!error)
                error = child_start(&(struct child_setup){.loop = core->loop,
                                                          .argv = (char *[]){program, NULL},
                                                          .environment = environment,
                                                          .stdin_fd = in->request_fd,
                                                          .extra_fd = in->reply_fd,
                                                          .on_exit = on_inspection_exit,
                                                          .user = in},
                                    &in->child);
        if (error)
                close_files(in);
        json_decref(request);
        free(text);
        return error;
}

static uint32_t compute_situation(const struct core *core, instant now)
{
        uint32_t digest = 0;

        for (int g = 0; g < (int)core->config->group_count; g++)
                digest = digest * 67 + (uint32_t)(core_group_running_node(core, g, now) + 1) * 2 +
                         core_is_standby_for(core, g);
        for (int node = 0; node < (int)core->config->node_count; node++)
                digest = digest * 3 + core_is_online_peer(core, node, now);
        return digest;
}

static void schedule_inspection(struct core *core, const struct problem_sink *to)
{
        struct inspector *in = core->inspector;
        uint32_t situation = compute_situation(core, to->now);

        if (situation != in->situation)
                repeat_soon(in, REPEAT_DELAY);
        in->situation = situation;
        if (in->child && instant_reached(to->now, instant_add(in->readiness.started, RUN_TIMEOUT)))
                child_signal(in->child, SIGKILL);
        if (!in->child && instant_reached(to->now, in->repeat_at))
                in->readiness.recheck_generation = to->recheck_generation - 1;
        if (core->exiting || !readiness_begin_if_due(&in->readiness, to))
                return;
        in->repeat_at = INSTANT_NEVER;
        int error = start_inspection(core, to->now);
        if (error)
                readiness_record_failure(&in->readiness, to->now, &problem_inspection_failed,
                                         "cannot run haven-inspect: %s", strerror(-error));
}

/* --- Problems --- */

bool core_inspection_node_answers_ping(const struct core *core, int node)
{
        return json_object_get(json_object_get(core->inspector->reply, "answering"),
                               core->config->node[node].name);
}

const char *core_inspection_find_silent_node(const struct core *core, struct mac mac)
{
        const json_t *answering = json_object_get(core->inspector->reply, "answering");
        char text[MAC_TEXT_SIZE];

        for (size_t i = 0; answering && i < core->config->node_count; i++)
                if (json_has_string(answering, core->config->node[i].name, mac_format(mac, text)))
                        return core->config->node[i].name;
        return "";
}

/* Returns whether a problem was raised. */
static bool raise_finding(const struct core *core, const struct problem_sink *to,
                          const struct problem_type *type, const json_t *finding)
{
        struct problem_sink about = *to;
        bool repeated = json_get_bool(finding, "repeated");
        char cause[PROBLEM_TEXT_SIZE];

        about.group = json_get_string(finding, "group");
        about.object = json_get_string(finding, "object");
        about.warnings_only = json_get_bool(finding, "optional");
        int group = about.group[0] ? config_find_group(core->config, about.group) : -1;
        if ((about.group[0] && group < 0) || (type->disqualifies && !core_is_standby_for(core, group)) ||
            (type->severity == SEVERITY_WARNING &&
             problem_is_accepted(to->accepted, type->code, about.object)))
                return false;
        text_copy(cause, sizeof(cause), json_get_string(finding, "cause"));
        struct problem *p = problem_raise(&about, type, "%s", redact_secrets(cause));
        p->confirmed &= repeated;
        if (type->delay_s == COMPARISON_DELAY_S)
                problem_set_remedy(p,
                                   "%s; if this is intended, add \"%s %s\" to the cluster's 'accept' setting",
                                   type->remedy, type->code, about.object + strcspn(about.object, " ") + 1);
        return true;
}

static void raise_clock_problems(const struct core *core, const struct problem_sink *to)
{
        struct problem_sink about = *to;
        char object[PROBLEM_OBJECT_SIZE];

        about.node = "";
        about.object = object;
        for (int i = 0; i < (int)core->config->node_count; i++) {
                int64_t seconds = core->inspector->clock_offset[i].us / span_s(1).us;
                const char *other = core->config->node[i].name;
                /* The node that is ahead reports the difference. */
                if (-seconds <= CLOCK_DIFFERENCE_MAX.us / span_s(1).us)
                        continue;
                text_format(object, sizeof(object), "clock of %s and %s", to->node, other);
                problem_raise(&about, &problem_clock_differs,
                              "the clock of %s is about %lld %s ahead of that of %s", to->node,
                              (long long)(-seconds < 120 ? -seconds : (30 - seconds) / 60),
                              -seconds < 120 ? "s" : "min", other);
        }
}

/* Until the first result, a failback does not know whether a group's programs could start. */
static void report_readiness(const struct core *core, const struct problem_sink *to)
{
        const struct readiness_check *readiness = &core->inspector->readiness;
        struct problem_sink about = *to;

        readiness_report(readiness, to);
        for (size_t g = 0; !readiness->has_result && g < core->config->group_count; g++) {
                about.group = core->config->group[g].name;
                if (core_is_standby_for(core, (int)g) &&
                    instant_before(to->now, instant_add(readiness->started, readiness->expected_duration)))
                        readiness_report(readiness, &about);
        }
}

void core_raise_inspection_problems(struct core *core, const struct problem_sink *to)
{
        schedule_inspection(core, to);
        const json_t *findings = json_object_get(core->inspector->reply, "findings");
        for (size_t t = 0; t < ARRAY_SIZE(finding_types); t++)
                for (size_t i = 0, listed = 0; i < json_array_size(findings); i++)
                        if (json_has_string(json_array_get(findings, i), "code", finding_types[t]->code) &&
                            (listed < LISTED_MAX || finding_types[t]->disqualifies))
                                listed += raise_finding(core, to, finding_types[t],
                                                        json_array_get(findings, i));
        report_readiness(core, to);
        raise_clock_problems(core, to);
}
