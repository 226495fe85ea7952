/* What haven reads in ldirectord's files: `ldirectord-dump FILE...` prints for each what
 * tests/guest/ldirectord/dump.pl prints of ldirectord. */
#include "director/ldirectord/parser.h"
#include "director/plan.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int host(void *user, const char *name, sa_family_t family, struct ip *ret_ip)
{
        static const struct {
                const char *name, *address;
        } known[] = {{"www", "192.0.2.240"},
                     {"web1", "192.0.2.11"},
                     {"web2", "192.0.2.12"},
                     {"localhost", "127.0.0.1"}};

        for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
                if (strcmp(known[i].name, name) == 0 && family == AF_INET)
                        return ip_parse(known[i].address, ret_ip);
        return -ENOENT;
}

static const char *or_empty(const char *text)
{
        return text ? text : "";
}

static void print_endpoint(const struct ip *ip, unsigned port)
{
        char text[IP_TEXT_SIZE];

        printf(ip->family == AF_INET6 ? "[%s]:%u" : "%s:%u", ip_format(ip, text), port);
}

static void print_flags(const struct ldirectord_service *s)
{
        uint32_t mask = s->mask_bits ? UINT32_MAX << (32 - s->mask_bits % 33) : 0;

        printf("virtual -%c ", s->mark ? 'f' : s->protocol == IPPROTO_TCP ? 't' : 'u');
        if (s->mark)
                printf("%u%s", s->mark, s->family == AF_INET6 ? " -6" : "");
        else
                print_endpoint(&s->ip, s->port);
        printf("%s -s %s", s->ops && s->protocol == IPPROTO_UDP ? " -o" : "", s->scheduler);
        if (s->persistent)
                printf(" -p %u", s->persistent);
        if (s->persistent && s->mask_bits && s->family == AF_INET6)
                printf(" -M %u", s->mask_bits);
        else if (s->persistent && s->mask_bits)
                printf(" -M %u.%u.%u.%u", mask >> 24, mask >> 16 & 255, mask >> 8 & 255, mask & 255);
        if (s->schedflags)
                printf(" -b %s", s->schedflags);
}

static void print_service(const struct ldirectord_service *s)
{
        static const char *const types[] = {[LD_CHECK_NEGOTIATE] = "negotiate",
                                            [LD_CHECK_CONNECT] = "connect",
                                            [LD_CHECK_PING] = "ping",
                                            [LD_CHECK_EXTERNAL] = "external",
                                            [LD_CHECK_ON] = "on",
                                            [LD_CHECK_EXTERNAL_PERL] = "external-perl",
                                            [LD_CHECK_OFF] = "off",
                                            [LD_CHECK_CONNECT_AND_NEGOTIATE] = "combined"};
        static const char *const forwards[] = {
                [FORWARD_MASQ] = "masq", [FORWARD_DIRECT] = "gate", [FORWARD_TUNNEL] = "ipip"};
        const struct ldirectord_common_settings *c = &s->common;

        print_flags(s);
        printf(" check=%s/%u service=%s method=%s host=%s timeouts=%u/%u fails=%u quiescent=%s clean=%s "
               "fallback=",
               types[s->checktype], s->connects, s->service, s->head ? "HEAD" : "GET",
               or_empty(s->virtualhost), c->checktimeout, c->negotiatetimeout, c->failurecount,
               c->quiescent ? "yes" : "no", c->cleanstop ? "yes" : "no");
        if (c->has_fallback) {
                print_endpoint(&c->fallback.ip, c->fallback.port ? c->fallback.port : s->port);
                printf(" %s", forwards[c->fallback.forward]);
        }
        putchar('\n');
        for (size_t i = 0; i < s->server_count; i++) {
                const struct ldirectord_server *r = &s->server[i];
                unsigned port = s->checkport ? s->checkport
                                : r->port    ? r->port
                                             : ldirectord_default_port(s->service);
                fputs(" real ", stdout);
                print_endpoint(&r->ip, r->port);
                printf(" %s %u l=%u u=%u request=%s receive=%s checkport=", forwards[r->forward], r->weight,
                       r->lower, r->upper,
                       r->request   ? r->request
                       : s->request ? s->request
                                    : "/",
                       or_empty(r->receive ? r->receive : s->receive));
                if (port)
                        printf("%u", port);
                putchar('\n');
        }
}

static void print_file(const char *path)
{
        struct ldirectord_callbacks lookup = plan_parser_callbacks(path);
        struct ldirectord_error mistake = {0};
        struct ldirectord_file file = {0};
        struct director_plan plan = {0};
        uint32_t digest;
        char *text;

        lookup.resolve_host = host;
        lookup.warn = nullptr;
        printf("== %s\n", path);
        int error = plan_read_file(path, &text, &digest, &mistake);
        if (!error)
                error = ldirectord_parse(text, &lookup, &file, &mistake);
        if (!error)
                error = ldirectord_build_plan(&file, &lookup, &plan, &mistake);
        if (error)
                printf("refused %d: %s\n", mistake.line, mistake.text);
        for (size_t i = 0; i < file.service_count && !error; i++)
                print_service(&file.service[i]);
        plan_free(&plan);
        ldirectord_free(&file);
        free(text);
}

int main(int argc, char **argv)
{
        for (int i = 1; i < argc; i++)
                print_file(argv[i]);
        return 0;
}
