/* The ldirectord importer. It parses ldirectord.cf files with the same parser that haven's load balancer uses
 * (director/ldirectord), and generates one `director` section for each file. */
#include "tools/import/import.h"

#include "base/perl_regex.h"
#include "config/schema/schema.h"
#include "director/ldirectord/convert_checks.h"

#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

struct ldirectord_importer {
        struct import *im;
        const char *path;
        const struct ldirectord_file *file;
        const struct ldirectord_service *service; /* the service being imported */
        struct ldirectord_validation_cache validation_cache;
        struct ldirectord_error error;
        struct import_item *director;
        /* the `pool` sections generated for this virtual service; real servers with the same forwarding
         * method and health checks share one */
        struct arena_map pools;
};

static const char *const forward_method_names[] = {
        [FORWARD_MASQ] = "masq", [FORWARD_DIRECT] = "direct", [FORWARD_TUNNEL] = "tunnel"};

static void on_warning(void *user, int line, const char *text)
{
        const struct ldirectord_importer *l = user;

        import_add_remark(l->im, REMARK_CHANGED, (struct input_location){l->path, line}, nullptr, "%s", text);
}

static const char *format_endpoint(struct import *im, const struct ip *ip, uint16_t port)
{
        const char *text = import_format_ip(im, ip);
        bool six = ip->family == AF_INET6;

        if (!port)
                return text;
        return arena_format(&im->arena, "%s%s%s:%u", six ? "[" : "", text, six ? "]" : "", port);
}

/* Keeps passwords out of the generated haven.conf. If `setting` is the setting `password` and this type of health
 * check also supports `password-file`, adds `password-file` instead, asks the operator to create that file,
 * and returns false. Otherwise returns true, and the caller copies the setting. */
static bool filter_password_setting(struct ldirectord_importer *l, struct import_item *check,
                                    const struct config_setting *setting)
{
        const struct config_setting *file;
        bool has_file = false;

        for (size_t i = 0; (file = schema_next_setting("check", check->title, &i));)
                has_file |= strcmp(file->name, "password-file") == 0;
        if (!has_file || strcmp(setting->name, "password") != 0)
                return true;
        struct import_item *i = import_set_value(l->im, check, "password-file", "/etc/haven/%s-%s.password",
                                                 l->director->title, check->title);
        import_add_remark(
                l->im, REMARK_NEEDS_EDIT, (struct input_location){l->path, l->service->line}, i,
                "the password that %s defines for this service was not copied; write the password to the file "
                "named by 'password-file' in the new configuration, and make that file readable only by user "
                "haven",
                l->path);
        return false;
}

/* Adds a check section with those settings of `c` that differ from the defaults. The settings table
 * (config/schema/schema.h) formats the values. */
static void convert_check(struct ldirectord_importer *l, struct import_item *in, const struct config_check *c,
                          const struct ldirectord_server *s)
{
        struct import *im = l->im;
        const char *kind = config_check_type_name(c->type),
                   *port = l->service->port || s->port
                                   ? arena_format(&im->arena, "%u",
                                                  s->port && (s->forward == FORWARD_MASQ || l->service->mark)
                                                          ? s->port
                                                          : l->service->port)
                                   : "";
        struct import_item *check = import_add_section(im, in, "check", kind);
        struct config_check plain = {0};
        const struct config_setting *setting;
        const char *address = import_format_ip(im, &s->ip);

        config_check_init(&plain, c->type);
        for (size_t i = 0; (setting = schema_next_setting("check", kind, &i));) {
                char *text = config_format_setting(setting, &(struct setting_target){.object = (void *)c}),
                     *usual = config_format_setting(setting, &(struct setting_target){.object = &plain});
                /* An omitted timeout would not mean its default, but patience. */
                bool is_plain =
                        !text ||
                        (usual && strcmp(text, usual) == 0 && strcmp(setting->name, "timeout") != 0) ||
                        setting->defaults_to_host || strcmp(setting->name, "name") == 0 ||
                        (strcmp(setting->name, "port") == 0 && strcmp(text, port) == 0);
                free(usual);
                if (!is_plain && filter_password_setting(l, check, setting)) {
                        struct value_strings values = {0};
                        setting->type->format(setting, &(struct setting_target){.object = (void *)c},
                                              &values);
                        for (size_t v = 0; v < values.count; v++) {
                                import_warn_literal_placeholders(im, values.text[v],
                                                                 (struct input_location){l->path, 0});
                                const char *value =
                                        import_templatize_host_and_port(im, values.text[v], address, port);
                                size_t bytes = strlen(PERL_REGEX_BYTES_PREFIX);
                                /* The ldirectord parser gives regular expressions a prefix that makes them
                                 * match bytes. In the generated file, use the ordinary Perl prefix instead,
                                 * which matches characters. */
                                if (strncmp(value, PERL_REGEX_BYTES_PREFIX, bytes) == 0)
                                        value = arena_format(&im->arena, "%s%s", PERL_REGEX_PREFIX,
                                                             value + bytes);
                                if (setting->is_list)
                                        import_append_value(im, check, setting->name, value);
                                else
                                        import_set_value(im, check, setting->name, "%s", value);
                        }
                        value_strings_free(&values);
                }
                free(text);
        }
        config_check_destroy(&plain);
        if (c->type != CHECK_COMMAND)
                return;
        import_set_value(im, check, "user", "root");
        import_add_remark(
                im, REMARK_CHANGED, (struct input_location){l->path, 0}, check,
                "checkcommand: the new check runs the command as root, as ldirectord did; if the command needs no "
                "privileges, remove 'user = root' from the check");
}

static struct import_item *find_or_add_pool(struct ldirectord_importer *l, const struct ldirectord_server *s)
{
        struct config_check check[LDIRECTORD_CHECKS_MAX] = {0};
        struct arena_string signature = {.arena = &l->im->arena};
        struct import_item checks = {.is_section = true};
        size_t count = 0;

        if (ldirectord_build_checks(l->service, s, &l->validation_cache, check, &count, &l->error) != 0)
                import_reject_input(l->im, (struct input_location){l->path, l->error.line}, "%s",
                                    l->error.text);
        for (size_t i = 0; i < count && !l->im->failed; i++)
                convert_check(l, &checks, &check[i], s);
        for (size_t i = 0; i < LDIRECTORD_CHECKS_MAX; i++)
                config_check_destroy(&check[i]);
        arena_string_append(&signature, "%s ", forward_method_names[s->forward]);
        import_item_signature(&signature, &checks);
        struct import_item *pool = arena_map_get(&l->pools, signature.text);
        if (pool)
                return pool;
        const char *name = l->service->mark ? arena_format(&l->im->arena, "mark-%u", l->service->mark)
                                            : format_endpoint(l->im, &l->service->ip, l->service->port);
        pool = import_add_section(l->im, l->director, "pool",
                                  import_unique_name(l->im, l->director->title, name));
        if (s->forward != FORWARD_MASQ)
                import_set_value(l->im, pool, "forward", "%s", forward_method_names[s->forward]);
        import_move_items(pool, &checks);
        arena_map_put(&l->pools, signature.text, pool);
        return pool;
}

static void convert_real_server(struct ldirectord_importer *l, struct import_item *virtual,
                                const struct ldirectord_server *s)
{
        struct import_item *pool = find_or_add_pool(l, s);

        if (!import_has_value(virtual, "pool", pool->title))
                import_append_value(l->im, virtual, "pool", pool->title);
        struct import_item *real = import_add_section(
                l->im, pool, "real",
                format_endpoint(l->im, &s->ip,
                                s->forward == FORWARD_MASQ || l->service->mark ? s->port : l->service->port));
        if (s->weight != 1)
                import_set_value(l->im, real, "weight", "%u", s->weight);
        if (s->upper)
                import_set_value(l->im, real, "connections", "%u", s->upper);
        if (s->lower && s->lower <= s->upper)
                import_set_value(l->im, real, "connections-again", "%u", s->lower);
}

static void convert_scheduler_flags(struct ldirectord_importer *l, struct import_item *v)
{
        const char *text = l->service->schedflags;
        char *copy = text ? arena_strdup(&l->im->arena, text) : nullptr, *save = nullptr;

        for (char *w = copy ? strtok_r(copy, ",", &save) : nullptr; w; w = strtok_r(nullptr, ",", &save)) {
                bool fallback = strstr(w, "fallback") || strcmp(w, "flag-1") == 0,
                     port = strstr(w, "port") || strcmp(w, "flag-2") == 0;
                import_append_value(l->im, v, "scheduler-flags", fallback ? "fallback" : port ? "port" : w);
        }
}

static void report_unimported_options(struct ldirectord_importer *l)
{
        const struct ldirectord_service *f = l->service;
        struct input_location at = {l->path, f->line};

        if (f->common.fallbackcommand)
                import_add_remark(
                        l->im, REMARK_NOT_IMPORTED, at, nullptr,
                        "fallbackcommand: to run a program on failure, add an 'alert exec' section instead");
        if (f->monitorfile)
                import_add_remark(
                        l->im, REMARK_NOT_IMPORTED, at, nullptr,
                        "monitorfile: haven writes no such file; programs can read the state of the real "
                        "servers with 'haven lvs --json'");
        if (ldirectord_describe_check_limitation(f)[0])
                import_add_remark(l->im, REMARK_CHANGED, at, nullptr, "service %s: %s", f->service,
                                  ldirectord_describe_check_limitation(f));
}

/* Adds an `alert mail` section about the group, unless an equal one exists. */
static void convert_email_alert(struct import *im, const char *path, const struct ldirectord_file *file,
                                const struct ldirectord_service *f, const char *group)
{
        struct import_item settings = {.is_section = true};
        struct arena_string signature = {.arena = &im->arena};
        char *list = arena_strdup(&im->arena, f->common.emailalert ? f->common.emailalert : ""), *rest;
        const char *separators = strchr(list, '<') ? "," : ", \t";

        for (char *to = strtok_r(list, separators, &rest); to; to = strtok_r(nullptr, separators, &rest))
                import_append_value(im, &settings, "to", to + strspn(to, " \t"));
        if (!settings.first)
                return;
        import_append_value(im, &settings, "for", group);
        if (file->emailalertfrom)
                import_set_value(im, &settings, "from", "%s", file->emailalertfrom);
        if (f->common.smtp)
                import_set_value(im, &settings, "server", "smtp://%s", f->common.smtp);
        if (f->common.emailalertfreq)
                import_set_value(im, &settings, "every", "%us", f->common.emailalertfreq);
        import_item_signature(&signature, &settings);
        if (arena_map_get(&im->titles, signature.text))
                return;
        struct import_item *alert = import_add_section(im, nullptr, "alert", "mail");
        arena_map_put(&im->titles, signature.text, alert);
        import_move_items(alert, &settings);
        import_add_remark(
                im, REMARK_CHANGED, (struct input_location){path, 0}, alert,
                "emailalert became 'alert mail', which reports the failures of the whole group by SMTP");
}

void import_ldirectord_alerts(struct import *im, const char *path, const char *group)
{
        struct ldirectord_callbacks lookup = plan_parser_callbacks(path);
        struct ldirectord_file file = {0};
        struct ldirectord_error error;
        uint32_t digest;
        char *text;

        lookup.warn = nullptr;
        if (plan_read_file(path, &text, &digest, &error) != 0 ||
            ldirectord_parse(text, &lookup, &file, &error) != 0)
                import_add_remark(im, REMARK_NOT_IMPORTED, (struct input_location){path, error.line}, nullptr,
                                  "%s; if the file has 'emailalert', add an 'alert mail' section",
                                  error.text);
        else
                for (size_t i = 0; i < file.service_count; i++)
                        convert_email_alert(im, path, &file, &file.service[i], group);
        ldirectord_free(&file);
        free(text);
}

static void convert_virtual_service(struct ldirectord_importer *l)
{
        const struct ldirectord_service *f = l->service;
        struct import *im = l->im;
        const char *title =
                f->mark ? arena_format(&im->arena, "mark:%u", f->mark) : format_endpoint(im, &f->ip, f->port);
        struct import_item here = {.is_section = true}, *v = import_add_section(im, &here, "virtual", title);

        l->validation_cache = (struct ldirectord_validation_cache){0};
        l->pools = (struct arena_map){.arena = &im->arena};
        const char *comment = f->comment ? f->comment : f->servicename;
        v->comment = comment ? arena_strdup(&im->arena, comment) : nullptr;
        if (!f->mark && f->protocol == IPPROTO_UDP)
                import_set_value(im, v, "protocol", "udp");
        if (f->mark && f->family == AF_INET6)
                import_set_value(im, v, "family", "ipv6");
        for (size_t i = 0; i < f->server_count && !im->failed; i++)
                convert_real_server(l, v, &f->server[i]);
        if (!f->server_count) {
                struct import_item *pool = import_add_section(
                        im, l->director, "pool", import_unique_name(im, l->director->title, "nobody"));
                import_append_value(im, v, "pool", pool->title);
                import_add_remark(im, REMARK_NEEDS_EDIT, (struct input_location){l->path, f->line}, pool,
                                  "add real servers for %s: the ldirectord configuration has none", title);
        }
        import_set_value(im, v, "scheduler", "%s", f->scheduler);
        convert_scheduler_flags(l, v);
        if (f->persistent)
                import_set_value(im, v, "persistence", "%us", f->persistent);
        if (f->persistent && f->mask_bits)
                import_set_value(im, v, "persistence-mask", "%u", f->mask_bits);
        if (f->ops && f->protocol == IPPROTO_UDP)
                import_set_value(im, v, "one-packet", "yes");
        if (f->common.has_fallback) {
                const struct config_real_server *b = &f->common.fallback;
                import_set_value(im, v, "fallback", "%s",
                                 format_endpoint(im, &b->ip, b->port ? b->port : f->port));
                if (b->forward != FORWARD_MASQ)
                        import_set_value(im, v, "fallback-forward", "%s", forward_method_names[b->forward]);
        }
        if (f->common.quiescent)
                import_set_value(im, v, "failed", "quiesce");
        import_move_items(l->director, &here);
        report_unimported_options(l);
}

/* Adds `address` sections for the virtual services' IPs, which ldirectord does not manage itself. The prefix
 * length and interface are taken from this machine's address in the same subnet. If there is no such address,
 * the report asks the operator to add the section. */
static void add_virtual_ips(struct ldirectord_importer *l, struct import_item *group, struct arena_map *done)
{
        for (size_t i = 0; i < l->file->service_count; i++) {
                const struct ldirectord_service *f = &l->file->service[i];
                const char *name = f->mark ? "" : format_endpoint(l->im, &f->ip, 0);
                const struct machine_address *network =
                        f->mark ? nullptr : import_find_local_network(l->im, &f->ip);
                if (f->mark || arena_map_get(done, name))
                        continue;
                arena_map_put(done, name, l);
                if (network)
                        import_set_value(l->im,
                                         import_add_section(l->im, group, "address",
                                                            arena_format(&l->im->arena, "%s/%u", name,
                                                                         network->prefix_length)),
                                         "device", "%s", network->device);
                else
                        import_add_remark(
                                l->im, REMARK_CHANGED, (struct input_location){l->path, f->line}, group,
                                "the ldirectord configuration does not say how the address %s is assigned to "
                                "a node; to let haven manage that address as a virtual IP, add this line to "
                                "the group: address %s/24 { }",
                                name, name);
        }
}

static void convert_ldirectord_file(struct import *im, const char *path, struct import_item *group,
                                    struct arena_map *done)
{
        struct ldirectord_importer l = {.im = im, .path = path};
        struct ldirectord_callbacks lookup = plan_parser_callbacks(path);
        struct ldirectord_file file = {0};
        char *text = import_read_file(im, path);
        const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;

        if (!text)
                return;
        lookup.warn = on_warning;
        lookup.user = &l;
        l.file = &file;
        if (ldirectord_parse(text, &lookup, &file, &l.error) != 0)
                import_reject_input(im, (struct input_location){path, l.error.line}, "%s", l.error.text);
        else {
                l.director = import_add_section(
                        im, group, "director",
                        import_unique_name(im, "director",
                                           arena_strndup(&im->arena, name, strcspn(name, "."))));
                for (size_t i = 0; i < file.service_count && !im->failed; i++) {
                        l.service = &file.service[i];
                        convert_virtual_service(&l);
                        convert_email_alert(im, path, &file, l.service, group->title);
                }
                add_virtual_ips(&l, group, done);
                if (file.maintenancedir)
                        import_add_remark(
                                im, REMARK_NOT_IMPORTED, (struct input_location){path, 0}, nullptr,
                                "maintenancedir: to take a real server out of service, use 'haven drain "
                                "SERVER' instead");
                if (file.execute_count)
                        import_add_remark(
                                im, REMARK_NOT_IMPORTED, (struct input_location){path, 0}, nullptr,
                                "execute: this line starts ldirectord with another configuration file, which is not imported; repeat the import with that file as an additional argument");
                if (file.callback)
                        import_add_remark(
                                im, REMARK_NOT_IMPORTED, (struct input_location){path, 0}, nullptr,
                                "callback: haven runs no command when its configuration changes; haven.conf "
                                "must be the same on all nodes, so copy it with scp after a change");
        }
        ldirectord_free(&file);
}

void import_ldirectord(struct import *im, int count, char *const *word)
{
        struct arena_map done = {.arena = &im->arena};
        const char *host = im->machine.host[0] ? im->machine.host : "localhost";

        import_add_section(im, nullptr, "cluster", "lb");
        struct import_item *node = import_add_node(im, import_unique_name(im, "node", host), nullptr,
                                                   (struct input_location){word[0], 0});
        struct import_item *group = import_add_section(im, nullptr, "group", "lb");
        import_append_value(im, group, "nodes", node->title);
        for (int i = 0; i < count && !im->failed; i++)
                convert_ldirectord_file(im, word[i], group, &done);
        import_add_remark(
                im, REMARK_CHANGED, (struct input_location){word[0], 0}, nullptr,
                "at startup, haven sends connections to a real server until a check reports it down, whereas "
                "ldirectord sends no connections until a check reports the server up");
        import_add_remark(im, REMARK_CHANGED, (struct input_location){word[0], 0}, nullptr,
                          "this machine is the only node of the imported group; for failover, add the "
                          "second load balancer to the group's 'nodes' setting. If you already have a "
                          "haven cluster, copy the group into its haven.conf instead");
}
