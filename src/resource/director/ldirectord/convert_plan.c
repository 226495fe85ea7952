/* Converts a parsed ldirectord.cf file to a director's plan (plan.h). */
#include "resource/director/plan.h"
#include "resource/director/ldirectord/convert_checks.h"

#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct making {
        const struct ldirectord_file *file;
        const struct ldirectord_service *from; /* the service being converted */
        const struct ldirectord_lookup *lookup;
        struct plan *to;
        struct plan_service *service;   /* the corresponding service in the plan */
        struct ldirectord_tried *tried; /* validation state of that service's checks */
        struct ldirectord_mistake *mistake;
};

static int wrong(const struct making *m, int line, const char *format, const char *what)
{
        m->mistake->line = line;
        snprintf(m->mistake->text, sizeof(m->mistake->text), "%s%s", format, what);
        return -EINVAL;
}

/* Parses `schedflags`, a comma-separated list of flag names, as for ipvsadm's option -b
 * (parse_sched_flags()). */
static int take_flags(const struct making *m, const char *text, uint32_t *ret_flags)
{
        static const struct {
                const char *name;
                uint32_t flag;
        } known[] = {
                {"flag-1", SERVICE_FLAG_1},      {"flag-2", SERVICE_FLAG_2},  {"flag-3", SERVICE_FLAG_3},
                {"sh-fallback", SERVICE_FLAG_1}, {"sh-port", SERVICE_FLAG_2}, {"mh-fallback", SERVICE_FLAG_1},
                {"mh-port", SERVICE_FLAG_2},
        };

        for (; text && *text; text += strcspn(text, ",") + (text[strcspn(text, ",")] == ',')) {
                size_t n = strcspn(text, ", \t"), i = 0;
                while (i < COUNT(known) &&
                       (strlen(known[i].name) != n || strncmp(text, known[i].name, n) != 0))
                        i++;
                if (i == COUNT(known))
                        return wrong(m, m->from->line, "unknown scheduler flag: ", text);
                *ret_flags |= known[i].flag;
        }
        return 0;
}

static int make_service(const struct making *m, struct virtual_service *s)
{
        const struct ldirectord_service *f = m->from;

        *s = (struct virtual_service){
                .key = {.family = f->family,
                        .protocol = f->protocol,
                        .port = f->port,
                        .mark = f->mark,
                        .ip = f->ip},
                .persistence_s = f->persistent,
                .mask_bits = f->family == AF_INET6 ? 128 : 32,
        };
        if (f->persistent && f->mask_bits)
                s->mask_bits = f->mask_bits; /* The mask applies only with persistence. */
        if (f->ops && f->protocol == IPPROTO_UDP)
                s->flags |= SERVICE_ONE_PACKET;
        text_copy(s->scheduler, sizeof(s->scheduler), f->scheduler);
        return take_flags(m, f->schedflags, &s->flags);
}

/* Returns the service's existing server with the same address and port as `r`, or NULL. The caller overwrites
 * that entry, so that the last of several lines for one server wins. */
static struct plan_server *find_twin(const struct plan_service *s, const struct real_server *r)
{
        for (size_t i = 0; i < s->server_count; i++)
                if (s->server[i].real.port == r->port && ip_equal(&s->server[i].real.ip, &r->ip))
                        return &s->server[i];
        return NULL;
}

static void take_checks(const struct making *m, const struct ldirectord_server *s,
                        struct config_check check[static LDIRECTORD_CHECKS], size_t count,
                        struct plan_server *to)
{
        const struct virtual_key k = m->service->service.key;
        char key[VIRTUAL_TEXT], endpoint[SERVER_TEXT];
        struct plan *p = m->to;

        for (size_t i = 0; i < count; i++) {
                struct plan_check *c = &p->check[p->check_count];
                snprintf(c->name, sizeof(c->name), i ? "%s %s again" : "%s %s", virtual_key_format(&k, key),
                         endpoint_format(&s->ip, s->port, endpoint));
                c->check = check[i];
                check[i] = (struct config_check){0};
                to->check[to->check_count++] = p->check_count++;
        }
}

static int make_checks(const struct making *m, const struct ldirectord_server *s, struct plan_server *to)
{
        struct config_check check[LDIRECTORD_CHECKS] = {0};
        size_t count = 0;
        int error = ldirectord_checks(m->from, s, m->tried, check, &count, m->mistake);

        to->check_count = 0;
        if (!error)
                take_checks(m, s, check, count, to);
        for (size_t i = 0; i < count; i++)
                check_done(&check[i]);
        return error;
}

static void warn(const struct making *m, int line, const char *text)
{
        if (m->lookup && m->lookup->warn)
                m->lookup->warn(m->lookup->user, line, text);
}

static int make_server(const struct making *m, const struct ldirectord_server *s)
{
        const struct ldirectord_service *f = m->from;
        struct real_server real = {.ip = s->ip,
                                   .port = s->port,
                                   .forward = s->forward,
                                   .weight = s->weight,
                                   .upper = s->upper,
                                   .lower = s->lower};
        struct plan_server *to;

        if (real.lower > real.upper) {
                real.lower = 0; /* The kernel would reject the server. */
                warn(m, s->line,
                     "the real server's lower connection threshold (l:) is ignored, because it is above the upper threshold (u:)");
        }
        if (!f->mark && (real.forward != FORWARD_MASQ || real.port == 0))
                real.port = f->port; /* Use the port that the kernel's table will show. */
        to = find_twin(m->service, &real);
        if (!to) {
                to = &m->service->server[m->service->server_count++];
                *to = (struct plan_server){.check = calloc(LDIRECTORD_CHECKS, sizeof(*to->check))};
        }
        if (!to->check)
                return -ENOMEM;
        to->real = real;
        to->own_port = s->port;
        to->use = f->checktype == LD_OFF ? USE_NEVER : USE_PROVEN;
        return make_checks(m, s, to);
}

static int set_text(char **field, const char *text)
{
        *field = text ? strdup(text) : NULL;
        return text && !*field ? -ENOMEM : 0;
}

/* Sets the features that only ldirectord files use: the fallback command, `cleanstop` and the maintenance
 * directory. */
static int make_manners(const struct making *m)
{
        const struct ldirectord_service *f = m->from;
        struct plan_service *s = m->service;
        char endpoint[SERVER_TEXT];
        int error = set_text(&s->fallback_command, f->common.fallbackcommand);

        if (f->mark)
                text_copy(s->fallback_words, sizeof(s->fallback_words), ":0 fwm");
        else
                snprintf(s->fallback_words, sizeof(s->fallback_words), "%s %s",
                         endpoint_format(&f->ip, f->port, endpoint), protocol_name(f->protocol));
        s->stays = !f->common.cleanstop;
        return error ? error : set_text(&s->maintenance, m->file->maintenancedir);
}

static void make_fallback(const struct making *m)
{
        const struct ldirectord_service *f = m->from;
        const struct config_real *b = &f->common.fallback;

        if (!f->common.has_fallback)
                return;
        m->service->has_fallback = true;
        m->service->fallback = (struct real_server){
                .ip = b->ip, .port = b->port ? b->port : f->port, .forward = b->forward, .weight = 1};
}

static int make_one(struct making *m)
{
        const struct ldirectord_service *f = m->from;
        char text[160];
        int error;

        *m->tried = (struct ldirectord_tried){0};
        m->service = &m->to->service[m->to->service_count++];
        *m->service = (struct plan_service){.failed = f->common.quiescent ? FAILED_QUIESCE : FAILED_REMOVE,
                                            .quorum = 1,
                                            .quorum_down = 1,
                                            .file = SIZE_MAX,
                                            .line = f->line,
                                            .place = (size_t)(f - m->file->service)};
        error = make_service(m, &m->service->service);
        if (!error)
                error = make_manners(m);
        if (error)
                return error;
        make_fallback(m);
        m->service->server = calloc(f->server_count + 1, sizeof(*m->service->server));
        if (!m->service->server)
                return -ENOMEM;
        for (size_t i = 0; i < f->server_count && !error; i++)
                error = make_server(m, &f->server[i]);
        if (!error && ldirectord_check_lack(f)[0]) {
                snprintf(text, sizeof(text), "service %s: %s", f->service, ldirectord_check_lack(f));
                warn(m, f->line, text);
        }
        return error;
}

/* Allocates the plan's arrays for the largest possible number of services and checks. */
static int make_room(const struct ldirectord_file *f, struct plan *to)
{
        size_t servers = 0;

        for (size_t i = 0; i < f->service_count; i++)
                servers += f->service[i].server_count;
        to->service = calloc(f->service_count + 1, sizeof(*to->service));
        to->check = calloc(servers * LDIRECTORD_CHECKS + 1, sizeof(*to->check));
        return to->service && to->check ? 0 : -ENOMEM;
}

int ldirectord_plan(const struct ldirectord_file *f, const struct ldirectord_lookup *lookup,
                    struct plan *ret_plan, struct ldirectord_mistake *ret_mistake)
{
        struct ldirectord_tried tried;
        struct making m = {
                .file = f, .lookup = lookup, .to = ret_plan, .tried = &tried, .mistake = ret_mistake};
        int error;

        *ret_plan = (struct plan){0};
        error = make_room(f, ret_plan);
        for (size_t i = 0; i < f->service_count && !error; i++) {
                m.from = &f->service[i];
                error = make_one(&m);
        }
        if (error) {
                plan_free(ret_plan);
                return error;
        }
        const struct plan_service *twin = plan_sort(ret_plan);
        assert(!twin); /* The parser rejects duplicate services. */
        return 0;
}
