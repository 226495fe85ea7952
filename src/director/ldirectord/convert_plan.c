/* Converts a parsed ldirectord.cf file to a director's plan (plan.h). */
#include "director/ldirectord/convert_checks.h"
#include "director/plan.h"

#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct plan_builder {
        const struct ldirectord_file *file;
        const struct ldirectord_service *from; /* the service being converted */
        const struct ldirectord_callbacks *lookup;
        struct director_plan *to;
        struct plan_service *service; /* the corresponding service in the plan */
        /* Records which health checks of the current service have already been validated. */
        struct ldirectord_validation_cache *validated;
        struct ldirectord_error *error;
};

/* Parses `schedflags`, a comma-separated list of flag names, as for ipvsadm's option -b
 * (parse_sched_flags()). */
static int parse_scheduler_flags(const struct plan_builder *builder, const char *text, uint32_t *ret_flags)
{
        static const struct {
                const char *name;
                uint32_t flag;
        } known[] = {
                {"flag-1", SERVICE_SCHED_FLAG_1},  {"flag-2", SERVICE_SCHED_FLAG_2},
                {"flag-3", SERVICE_SCHED_FLAG_3},  {"sh-fallback", SERVICE_SCHED_FLAG_1},
                {"sh-port", SERVICE_SCHED_FLAG_2}, {"mh-fallback", SERVICE_SCHED_FLAG_1},
                {"mh-port", SERVICE_SCHED_FLAG_2},
        };

        for (; text && *text; text += strcspn(text, ",") + (text[strcspn(text, ",")] == ',')) {
                size_t n = strcspn(text, ", \t"), i = 0;
                while (i < ARRAY_SIZE(known) &&
                       (strlen(known[i].name) != n || strncmp(text, known[i].name, n) != 0))
                        i++;
                if (i == ARRAY_SIZE(known)) {
                        builder->error->line = builder->from->line;
                        snprintf(builder->error->text, sizeof(builder->error->text),
                                 "unknown scheduler flag: %s", text);
                        return -EINVAL;
                }
                *ret_flags |= known[i].flag;
        }
        return 0;
}

static int build_virtual_service(const struct plan_builder *builder, struct virtual_service *s)
{
        const struct ldirectord_service *service = builder->from;

        *s = (struct virtual_service){
                .key = {.family = service->family,
                        .protocol = service->protocol,
                        .port = service->port,
                        .mark = service->mark,
                        .ip = service->ip},
                .persistence_s = service->persistent,
                .mask_bits = service->family == AF_INET6 ? 128 : 32,
        };
        if (service->persistent && service->mask_bits)
                s->mask_bits = service->mask_bits; /* The mask applies only with persistence. */
        if (service->ops && service->protocol == IPPROTO_UDP)
                s->flags |= SERVICE_ONE_PACKET;
        text_copy(s->scheduler, sizeof(s->scheduler), service->scheduler);
        return parse_scheduler_flags(builder, service->schedflags, &s->flags);
}

/* Returns the service's existing server with the same address and port as `r`, or NULL. The caller overwrites
 * that entry, so that the last of several lines for one server wins. */
static struct plan_server *find_duplicate_server(const struct plan_service *s, const struct real_server *r)
{
        for (size_t i = 0; i < s->server_count; i++)
                if (s->server[i].real.port == r->port && ip_equal(&s->server[i].real.ip, &r->ip))
                        return &s->server[i];
        return nullptr;
}

static void move_checks_to_plan(const struct plan_builder *builder, const struct ldirectord_server *s,
                                struct config_check check[static LDIRECTORD_CHECKS_MAX], size_t count,
                                struct plan_server *to)
{
        const struct lb_service_key k = builder->service->service.key;
        char key[SERVICE_KEY_TEXT_SIZE], endpoint[SERVER_TEXT_SIZE];
        struct director_plan *p = builder->to;

        for (size_t i = 0; i < count; i++) {
                struct plan_check *c = &p->check[p->check_count];
                snprintf(c->name, sizeof(c->name), i ? "%s %s again" : "%s %s",
                         lb_service_key_format(&k, key), lb_endpoint_format(&s->ip, s->port, endpoint));
                c->check = check[i];
                check[i] = (struct config_check){0};
                to->check[to->check_count++] = p->check_count++;
        }
}

static int build_server_checks(const struct plan_builder *builder, const struct ldirectord_server *s,
                               struct plan_server *to)
{
        struct config_check check[LDIRECTORD_CHECKS_MAX] = {0};
        size_t count = 0;
        int error =
                ldirectord_build_checks(builder->from, s, builder->validated, check, &count, builder->error);

        to->check_count = 0;
        if (!error)
                move_checks_to_plan(builder, s, check, count, to);
        for (size_t i = 0; i < count; i++)
                config_check_destroy(&check[i]);
        return error;
}

static void report_warning(const struct plan_builder *builder, int line, const char *text)
{
        if (builder->lookup && builder->lookup->warn)
                builder->lookup->warn(builder->lookup->user, line, text);
}

static int convert_server(const struct plan_builder *builder, const struct ldirectord_server *s)
{
        const struct ldirectord_service *service = builder->from;
        struct real_server real = {.ip = s->ip,
                                   .port = s->port,
                                   .forward = s->forward,
                                   .weight = s->weight,
                                   .upper = s->upper,
                                   .lower = s->lower};
        struct plan_server *to;

        if (real.lower > real.upper) {
                /* The kernel would reject a server whose lower threshold is above its upper one. */
                real.lower = 0;
                report_warning(
                        builder, s->line,
                        "the real server's lower connection threshold (l:) is ignored, because it is above the upper threshold (u:)");
        }
        if (!service->mark && (real.forward != FORWARD_MASQ || real.port == 0))
                real.port = service->port; /* Use the port that the kernel's table will show. */
        to = find_duplicate_server(builder->service, &real);
        if (!to) {
                to = &builder->service->server[builder->service->server_count++];
                *to = (struct plan_server){.check = calloc(LDIRECTORD_CHECKS_MAX, sizeof(*to->check))};
        }
        if (!to->check)
                return -ENOMEM;
        to->real = real;
        to->configured_port = s->port;
        to->use = service->checktype == LD_CHECK_OFF ? USE_NEVER : USE_ONCE_HEALTHY;
        return build_server_checks(builder, s, to);
}

static int duplicate_string(char **field, const char *text)
{
        *field = text ? strdup(text) : nullptr;
        return text && !*field ? -ENOMEM : 0;
}

/* Sets the features that only ldirectord files use: the fallback command, `cleanstop` and the maintenance
 * directory. */
static int convert_ldirectord_only_settings(const struct plan_builder *builder)
{
        const struct ldirectord_service *service = builder->from;
        struct plan_service *s = builder->service;
        char endpoint[SERVER_TEXT_SIZE];
        int error = duplicate_string(&s->fallback_command, service->common.fallbackcommand);

        if (service->mark)
                text_copy(s->fallback_args, sizeof(s->fallback_args), ":0 fwm");
        else
                snprintf(s->fallback_args, sizeof(s->fallback_args), "%s %s",
                         lb_endpoint_format(&service->ip, service->port, endpoint),
                         lb_protocol_name(service->protocol));
        s->keep_on_stop = !service->common.cleanstop;
        return error ? error : duplicate_string(&s->maintenance_dir, builder->file->maintenancedir);
}

static void convert_fallback(const struct plan_builder *builder)
{
        const struct ldirectord_service *service = builder->from;
        const struct config_real_server *b = &service->common.fallback;

        if (!service->common.has_fallback)
                return;
        builder->service->has_fallback = true;
        builder->service->fallback = (struct real_server){
                .ip = b->ip, .port = b->port ? b->port : service->port, .forward = b->forward, .weight = 1};
}

static int convert_service(struct plan_builder *builder)
{
        const struct ldirectord_service *service = builder->from;
        char text[160];
        int error;

        *builder->validated = (struct ldirectord_validation_cache){0};
        builder->service = &builder->to->service[builder->to->service_count++];
        *builder->service = (struct plan_service){
                .on_server_failure = service->common.quiescent ? ON_FAILURE_QUIESCE : ON_FAILURE_REMOVE,
                .quorum = 1,
                .quorum_down = 1,
                .file = SIZE_MAX,
                .line = service->line,
                .index_in_file = (size_t)(service - builder->file->service)};
        error = build_virtual_service(builder, &builder->service->service);
        if (!error)
                error = convert_ldirectord_only_settings(builder);
        if (error)
                return error;
        convert_fallback(builder);
        builder->service->server = calloc(service->server_count + 1, sizeof(*builder->service->server));
        if (!builder->service->server)
                return -ENOMEM;
        for (size_t i = 0; i < service->server_count && !error; i++)
                error = convert_server(builder, &service->server[i]);
        if (!error && ldirectord_describe_check_limitation(service)[0]) {
                snprintf(text, sizeof(text), "service %s: %s", service->service,
                         ldirectord_describe_check_limitation(service));
                report_warning(builder, service->line, text);
        }
        return error;
}

/* Allocates the plan's arrays for the largest possible number of services and checks. */
static int allocate_plan_arrays(const struct ldirectord_file *f, struct director_plan *to)
{
        size_t servers = 0;

        for (size_t i = 0; i < f->service_count; i++)
                servers += f->service[i].server_count;
        to->service = calloc(f->service_count + 1, sizeof(*to->service));
        to->check = calloc(servers * LDIRECTORD_CHECKS_MAX + 1, sizeof(*to->check));
        return to->service && to->check ? 0 : -ENOMEM;
}

int ldirectord_build_plan(const struct ldirectord_file *f, const struct ldirectord_callbacks *lookup,
                          struct director_plan *ret_plan, struct ldirectord_error *ret_error)
{
        struct ldirectord_validation_cache tried;
        struct plan_builder builder = {
                .file = f, .lookup = lookup, .to = ret_plan, .validated = &tried, .error = ret_error};
        int error;

        *ret_plan = (struct director_plan){0};
        error = allocate_plan_arrays(f, ret_plan);
        for (size_t i = 0; i < f->service_count && !error; i++) {
                builder.from = &f->service[i];
                error = convert_service(&builder);
        }
        if (error) {
                plan_free(ret_plan);
                return error;
        }
        const struct plan_service *twin = plan_sort_services(ret_plan);
        assert(!twin); /* The parser rejects duplicate services. */
        return 0;
}
