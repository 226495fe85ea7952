/* The ldirectord importer. It parses the files with the director's own parser (director/ldirectord), and
 * drafts one director section for each file. */
#include "tools/import/ldirectord.h"

#include "base/perl_regex.h"
#include "base/text.h"
#include "config/schema/schema.h"
#include "resource/director/ldirectord/convert_checks.h"

#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

struct ld {
        struct import *im;
        const char *path;
        const struct ldirectord_file *file;
        const struct ldirectord_service *service; /* the service being imported */
        struct ldirectord_tried tried;
        struct ldirectord_mistake mistake;
        struct item *director;
        struct names pools; /* this service's pools, indexed by forwarding method and checks */
        const char *port;   /* the service's port; "" for a firewall mark */
};

static const char *const forwards[] = {
        [FORWARD_MASQ] = "masq", [FORWARD_DIRECT] = "direct", [FORWARD_TUNNEL] = "tunnel"};

static void on_warning(void *user, int line, const char *text)
{
        const struct ld *l = user;

        remark(l->im, REMARK_OTHER, (struct place){l->path, line}, NULL, "%s", text);
}

static const char *endpoint(struct import *im, const struct ip *ip, uint16_t port)
{
        char text[IP_TEXT];
        bool six = ip->family == AF_INET6;

        ip_format(ip, text);
        if (!port)
                return arena_format(&im->arena, "%s", text);
        return arena_format(&im->arena, "%s%s%s:%u", six ? "[" : "", text, six ? "]" : "", port);
}

/* Returns true if the setting `w` may be copied to the new file. Returns false for `password` if this type of
 * check also has `password-file`. In that case, adds `password-file` to the check instead, and asks the
 * operator to create the file. */
static bool keep_password(struct ld *l, struct item *check, const struct word *w)
{
        const struct word *file;
        bool has_file = false;

        for (size_t i = 0; (file = word_next("check", check->title, &i));)
                has_file |= strcmp(file->name, "password-file") == 0;
        if (!has_file || strcmp(w->name, "password") != 0)
                return true;
        struct item *i = item_set(l->im, check, "password-file", "/etc/haven/%s-%s.password",
                                  l->director->title, check->title);
        remark(l->im, REMARK_WRITE, (struct place){l->path, l->service->line}, i,
               "the password that %s defines for this service was not copied; write the password to the file "
               "named by 'password-file' in the new configuration, and make that file readable only by user "
               "haven",
               l->path);
        return false;
}

/* Adds a check section with those settings of `c` that differ from the defaults. The settings table
 * (config/schema/schema.h) formats the values. */
static void draft_check(struct ld *l, struct item *in, const struct config_check *c,
                        const struct ldirectord_server *s)
{
        struct import *im = l->im;
        const char *kind = check_kind_name(c->kind),
                   *port = l->service->port || s->port
                                   ? arena_format(&im->arena, "%u",
                                                  s->port && (s->forward == FORWARD_MASQ || l->service->mark)
                                                          ? s->port
                                                          : l->service->port)
                                   : "";
        struct item *check = item_section(im, in, "check", kind);
        struct config_check plain = {0};
        const struct word *w;
        char address[IP_TEXT];

        check_init(&plain, c->kind);
        ip_format(&s->ip, address);
        for (size_t i = 0; (w = word_next("check", kind, &i));) {
                char *text = word_text(w, &(struct target){.object = (void *)c}),
                     *usual = word_text(w, &(struct target){.object = &plain});
                bool is_plain = !text || (usual && strcmp(text, usual) == 0) || w->is_host ||
                                strcmp(w->name, "name") == 0 ||
                                (strcmp(w->name, "port") == 0 && strcmp(text, port) == 0);
                free(usual);
                if (!is_plain && keep_password(l, check, w)) {
                        struct texts values = {0};
                        w->type->put(w, &(struct target){.object = (void *)c}, &values);
                        for (size_t v = 0; v < values.count; v++) {
                                import_report_placeholders(im, values.text[v], (struct place){l->path, 0});
                                const char *value = import_for_any_server(im, values.text[v], address, port);
                                size_t bytes = strlen(PERL_MARK_BYTES);
                                /* Write the ordinary prefix for a Perl expression, which matches characters
                                 * instead of bytes. */
                                if (strncmp(value, PERL_MARK_BYTES, bytes) == 0)
                                        value = arena_format(&im->arena, "%s%s", PERL_MARK, value + bytes);
                                if (w->list)
                                        item_add(im, check, w->name, value);
                                else
                                        item_set(im, check, w->name, "%s", value);
                        }
                        texts_free(&values);
                }
                free(text);
        }
        check_done(&plain);
        if (c->kind != CHECK_COMMAND)
                return;
        item_set(im, check, "user", "root");
        remark(im, REMARK_OTHER, (struct place){l->path, 0}, check,
               "checkcommand: the new check runs the command as root, as ldirectord did; if the command needs no "
               "privileges, remove 'user = root' from the check");
}

static struct item *pool_of(struct ld *l, const struct ldirectord_server *s)
{
        struct config_check check[LDIRECTORD_CHECKS] = {0};
        struct growing signature = {.arena = &l->im->arena};
        struct item checks = {.section = true};
        size_t count = 0;

        if (ldirectord_checks(l->service, s, &l->tried, check, &count, &l->mistake) != 0)
                refuse(l->im, (struct place){l->path, l->mistake.line}, "%s", l->mistake.text);
        for (size_t i = 0; i < count && !l->im->failed; i++)
                draft_check(l, &checks, &check[i], s);
        for (size_t i = 0; i < LDIRECTORD_CHECKS; i++)
                check_done(&check[i]);
        grow_text(&signature, "%s ", forwards[s->forward]);
        item_sign(&signature, &checks);
        struct item *pool = names_find(&l->pools, signature.text);
        if (pool)
                return pool;
        const char *name = l->service->mark ? arena_format(&l->im->arena, "mark-%u", l->service->mark)
                                            : endpoint(l->im, &l->service->ip, l->service->port);
        pool = item_section(l->im, l->director, "pool", import_name(l->im, l->director->title, name));
        if (s->forward != FORWARD_MASQ)
                item_set(l->im, pool, "forward", "%s", forwards[s->forward]);
        item_adopt(pool, &checks);
        names_put(&l->pools, signature.text, pool);
        return pool;
}

static void draft_server(struct ld *l, struct item *virtual, const struct ldirectord_server *s)
{
        struct item *pool = pool_of(l, s);
        const struct item *named = item_find(virtual, "pool");
        bool known = false;

        for (const struct item_value *v = named ? named->value : NULL; v; v = v->next)
                known |= strcmp(v->text, pool->title) == 0;
        if (!known)
                item_add(l->im, virtual, "pool", pool->title);
        struct item *real = item_section(
                l->im, pool, "real",
                endpoint(l->im, &s->ip,
                         s->forward == FORWARD_MASQ || l->service->mark ? s->port : l->service->port));
        if (s->weight != 1)
                item_set(l->im, real, "weight", "%u", s->weight);
        if (s->upper)
                item_set(l->im, real, "connections", "%u", s->upper);
        if (s->lower && s->lower <= s->upper)
                item_set(l->im, real, "connections-again", "%u", s->lower);
}

static void draft_flags(struct ld *l, struct item *v)
{
        const char *text = l->service->schedflags;
        char *copy = text ? arena_text(&l->im->arena, text, strlen(text)) : NULL, *save = NULL;

        for (char *w = copy ? strtok_r(copy, ",", &save) : NULL; w; w = strtok_r(NULL, ",", &save)) {
                bool fallback = strstr(w, "fallback") || strcmp(w, "flag-1") == 0,
                     port = strstr(w, "port") || strcmp(w, "flag-2") == 0;
                item_add(l->im, v, "scheduler-flags", fallback ? "fallback" : port ? "port" : w);
        }
}

static void tell_manners(struct ld *l)
{
        const struct ldirectord_service *f = l->service;
        struct place at = {l->path, f->line};

        if (f->common.fallbackcommand)
                remark(l->im, REMARK_LEFT, at, NULL,
                       "fallbackcommand: to run a program on failure, add an 'alert exec' section instead");
        if (f->common.emailalert)
                remark(l->im, REMARK_LEFT, at, NULL,
                       "emailalert: to get mail about each real server, add a 'watch' section that monitors "
                       "the real servers, and an 'alert mail' section");
        if (f->monitorfile)
                remark(l->im, REMARK_LEFT, at, NULL,
                       "monitorfile: haven writes no such file; programs can read the state of the real "
                       "servers with 'haven lvs --json'");
        if (ldirectord_check_lack(f)[0])
                remark(l->im, REMARK_OTHER, at, NULL, "service %s: %s", f->service, ldirectord_check_lack(f));
}

static void draft_service(struct ld *l)
{
        const struct ldirectord_service *f = l->service;
        struct import *im = l->im;
        const char *title =
                f->mark ? arena_format(&im->arena, "mark:%u", f->mark) : endpoint(im, &f->ip, f->port);
        struct item here = {.section = true}, *v = item_section(im, &here, "virtual", title);

        l->tried = (struct ldirectord_tried){0};
        l->pools = (struct names){.arena = &im->arena};
        const char *comment = f->comment ? f->comment : f->servicename;
        v->comment = comment ? arena_text(&im->arena, comment, strlen(comment)) : NULL;
        if (!f->mark && f->protocol == IPPROTO_UDP)
                item_set(im, v, "protocol", "udp");
        if (f->mark && f->family == AF_INET6)
                item_set(im, v, "family", "ipv6");
        for (size_t i = 0; i < f->server_count && !im->failed; i++)
                draft_server(l, v, &f->server[i]);
        if (!f->server_count) {
                struct item *pool =
                        item_section(im, l->director, "pool", import_name(im, l->director->title, "nobody"));
                item_add(im, v, "pool", pool->title);
                remark(im, REMARK_WRITE, (struct place){l->path, f->line}, pool,
                       "add real servers for %s: the ldirectord configuration has none", title);
        }
        item_set(im, v, "scheduler", "%s", f->scheduler);
        draft_flags(l, v);
        if (f->persistent)
                item_set(im, v, "persistence", "%us", f->persistent);
        if (f->persistent && f->mask_bits)
                item_set(im, v, "persistence-mask", "%u", f->mask_bits);
        if (f->ops && f->protocol == IPPROTO_UDP)
                item_set(im, v, "one-packet", "yes");
        if (f->common.has_fallback) {
                const struct config_real *b = &f->common.fallback;
                item_set(im, v, "fallback", "%s", endpoint(im, &b->ip, b->port ? b->port : f->port));
                if (b->forward != FORWARD_MASQ)
                        item_set(im, v, "fallback-forward", "%s", forwards[b->forward]);
        }
        if (f->common.quiescent)
                item_set(im, v, "failed", "quiesce");
        item_adopt(l->director, &here);
        tell_manners(l);
}

/* Adds the virtual IPs, which ldirectord leaves to other software. An address is added only if this machine
 * is on its network; otherwise a remark is added. */
static void draft_addresses(struct ld *l, struct item *group, struct names *done)
{
        for (size_t i = 0; i < l->file->service_count; i++) {
                const struct ldirectord_service *f = &l->file->service[i];
                const char *name = f->mark ? "" : endpoint(l->im, &f->ip, 0);
                const struct machine_address *network = f->mark ? NULL : machine_network(l->im, &f->ip);
                if (f->mark || names_find(done, name))
                        continue;
                names_put(done, name, l);
                if (network)
                        item_set(l->im,
                                 item_section(l->im, group, "address",
                                              arena_format(&l->im->arena, "%s/%u", name, network->bits)),
                                 "device", "%s", network->device);
                else
                        remark(l->im, REMARK_OTHER, (struct place){l->path, f->line}, group,
                               "the ldirectord configuration does not say how the address %s is assigned to "
                               "a node; to let haven manage that address as a virtual IP, add this line to "
                               "the group: address %s/24 { }",
                               name, name);
        }
}

static void read_file(struct import *im, const char *path, struct item *group, struct names *done)
{
        struct ld l = {.im = im, .path = path};
        struct ldirectord_lookup lookup = plan_lookup(path);
        struct ldirectord_file file = {0};
        char *text = import_read(im, path);
        const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;

        if (!text)
                return;
        lookup.warn = on_warning;
        lookup.user = &l;
        l.file = &file;
        if (ldirectord_read(text, &lookup, &file, &l.mistake) != 0)
                refuse(im, (struct place){path, l.mistake.line}, "%s", l.mistake.text);
        else {
                l.director = item_section(
                        im, group, "director",
                        import_name(im, "director", arena_text(&im->arena, name, strcspn(name, "."))));
                for (size_t i = 0; i < file.service_count && !im->failed; i++) {
                        l.service = &file.service[i];
                        draft_service(&l);
                }
                draft_addresses(&l, group, done);
                if (file.maintenancedir)
                        remark(im, REMARK_LEFT, (struct place){path, 0}, NULL,
                               "maintenancedir: to take a real server out of service, use 'haven drain "
                               "SERVER' instead");
                if (file.execute_count)
                        remark(im, REMARK_LEFT, (struct place){path, 0}, NULL,
                               "execute: this line starts ldirectord with another configuration file, which is not imported; repeat the import with that file as an additional argument");
                if (file.callback)
                        remark(im, REMARK_LEFT, (struct place){path, 0}, NULL,
                               "callback: haven runs no command when its configuration changes; haven.conf "
                               "must be the same on all nodes, so copy it with scp after a change");
        }
        ldirectord_free(&file);
}

void import_ldirectord(struct import *im, int count, char *const *word)
{
        struct names done = {.arena = &im->arena};
        const char *host = im->machine.host[0] ? im->machine.host : "localhost";

        item_section(im, NULL, "cluster", "lb");
        struct item *node = import_node(im, import_name(im, "node", host), NULL, (struct place){word[0], 0});
        struct item *group = item_section(im, NULL, "group", "lb");
        item_add(im, group, "nodes", node->title);
        for (int i = 0; i < count && !im->failed; i++)
                read_file(im, word[i], group, &done);
        remark(im, REMARK_OTHER, (struct place){word[0], 0}, NULL,
               "at startup, haven sends connections to a real server until a check reports it down, whereas "
               "ldirectord sends no connections until a check reports the server up");
        remark(im, REMARK_OTHER, (struct place){word[0], 0}, NULL,
               "this machine is the only node of the imported group; for failover, add the "
               "second load balancer to the group's 'nodes' setting. If you already have a "
               "haven cluster, copy the group into its haven.conf instead");
}
