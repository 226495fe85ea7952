/* Imports the health checks (checkers) of keepalived's real servers. Real servers with the same checks
 * share a pool. Called from virtual_server.c. */
#include "tools/import/keepalived/virtual_server_internal.h"

#include <string.h>

/* Returns the port that a keepalived health check (checker) connects to, or NULL if that is the same as
 * ka_get_real_server_port(). The two can differ with direct routing and tunneling. Connections then go to the
 * virtual service's port, but keepalived still checks the port on the real_server line. */
static const char *get_checker_port(const struct lvs_context *l, const struct directive *real,
                                    struct directive *checker)
{
        const struct directive *port = directive_lookup(checker, "connect_port");

        if (port)
                return directive_word(port, 1);
        return real->count > 2 && strcmp(real->word[2], ka_get_real_server_port(l, real)) != 0 &&
                               strcmp(real->word[2], "0") != 0
                       ? real->word[2]
                       : NULL;
}

static void convert_check_timing(struct lvs_context *l, struct import_item *check, struct directive *real,
                                 struct directive *checker, int retries, int64_t again)
{
        struct import *im = l->importer->im;
        int64_t interval =
                ka_parse_time_us(ka_find_inherited_setting(l, real, checker, "delay_loop"), 60000000);
        bool is_misc = strcmp(directive_word(checker, 0), "MISC_CHECK") == 0;
        int64_t timeout =
                is_misc ? ka_parse_time_us(directive_lookup(checker, "misc_timeout"), 0)
                        : ka_parse_time_us(ka_find_inherited_setting(l, real, checker, "connect_timeout"),
                                           5000000);
        struct directive *get = directive_lookup(checker, "nb_get_retry"),
                         *retry = ka_find_inherited_setting(l, real, checker, "retry");

        retries = ka_parse_int(get ? get : retry, retries);
        again = ka_parse_time_us(ka_find_inherited_setting(l, real, checker, "delay_before_retry"), again);
        interval = interval < 50000 ? 50000 : interval;
        /* The timeout need not be capped, because haven allows a real server's check to have a timeout longer
         * than its interval. */
        timeout = timeout ? timeout : interval;
        import_set_value(im, check, "interval", "%s", ka_format_time_us(im, interval));
        import_set_value(im, check, "timeout", "%s",
                         ka_format_time_us(im, timeout < 10000 ? 10000 : timeout));
        import_set_value(im, check, "fall", "%d", (retries < 0 ? 0 : retries > 63 ? 63 : retries) + 1);
        import_set_value(im, check, "rise", "1");
        if (retries > 0 && again < interval)
                import_set_value(im, check, "quick", "%s",
                                 ka_format_time_us(im, again < 50000 ? 50000 : again));
        if (retries > 0 && again > interval)
                import_add_remark(
                        im, REMARK_CHANGED, checker->location, check,
                        "delay_before_retry is longer than delay_loop, but haven never waits longer than the check "
                        "interval before a retry, so a failing real server is removed sooner; to allow more retries, "
                        "increase 'fall' in the check");
}

static struct import_item *add_check_section(struct lvs_context *l, struct import_item *in,
                                             struct directive *checker, const char *kind)
{
        struct import_item *check = import_add_section(l->importer->im, in, "check", kind);
        size_t same = 0;

        for (const struct import_item *i = in->first; i; i = i->next)
                same += strcmp(i->keyword, "check") == 0 && strcmp(i->title, kind) == 0;
        if (same > 1)
                import_set_value(l->importer->im, check, "name", "%s-%zu", kind, same);
        check->comment = checker->comment;
        return check;
}

static void set_check_source_and_port(struct lvs_context *l, struct import_item *check,
                                      struct directive *checker, const char *port)
{
        const struct directive *ip = directive_lookup(checker, "connect_ip"),
                               *source = directive_lookup(checker, "bindto");

        if (source)
                import_set_value(l->importer->im, check, "source", "%s", directive_word(source, 1));
        if (source && l->importer->node_count > 1)
                import_add_remark(
                        l->importer->im, REMARK_CHANGED, source->location, check,
                        "bindto became 'source', which applies to all nodes; if only one node has this address, remove "
                        "the setting, because the other nodes could not run the check");
        if (ip)
                import_add_remark(
                        l->importer->im, REMARK_NOT_IMPORTED, ip->location, NULL,
                        "connect_ip: in haven, the health check of a real server always connects to the real "
                        "server itself; to test another address, use a 'check command' instead");
        if (port)
                import_set_value(l->importer->im, check, "port", "%s", port);
}

static void convert_url_check(struct lvs_context *l, struct import_item *in, struct directive *real,
                              struct directive *checker, struct directive *url)
{
        struct import *im = l->importer->im;
        bool tls = strcmp(directive_word(checker, 0), "SSL_GET") == 0;
        struct import_item *check = add_check_section(l, in, checker, "http");
        struct directive *path = directive_lookup(url, "path"), *digest = directive_lookup(url, "digest"),
                         *status = directive_lookup(url, "status_code"),
                         *regex = directive_lookup(url, "regex"),
                         *host = directive_lookup(url, "virtualhost");
        const char *port = get_checker_port(l, real, checker);

        url->used = true;
        import_warn_literal_placeholders(im, path ? directive_word(path, 1) : "", url->location);
        host = host ? host : ka_find_inherited_setting(l, real, checker, "virtualhost");
        const char *known = *ka_get_real_server_port(l, real) ? "%p" : "";
        const char *where = port ? port : known;
        import_set_value(im, check, "url", "%s://%%h%s%s%s", tls ? "https" : "http", *where ? ":" : "", where,
                         path ? directive_word(path, 1) : "/");
        if (host)
                import_set_value(im, check, "host", "%s", directive_word(host, 1));
        for (struct directive *d = status; d; d = directive_lookup_next(d, "status_code"))
                for (size_t w = 1; w < d->count; w++)
                        import_append_value(im, check, "status", d->word[w]);
        if (!status)
                import_set_value(im, check, "status", "200-299");
        if (regex)
                import_set_value(im, check, "expect", "(*PERL)%s", directive_join_args(im, regex));
        if (digest)
                import_set_value(im, check, "digest", "%s", directive_word(digest, 1));
        set_check_source_and_port(l, check, checker, NULL);
        convert_check_timing(l, check, real, checker, 1, 3000000);
}

static void convert_http_get(struct lvs_context *l, struct import_item *in, struct directive *real,
                             struct directive *checker)
{
        struct directive *url = directive_lookup(checker, "url");

        for (struct directive *d = url; d; d = directive_lookup_next(d, "url"))
                convert_url_check(l, in, real, checker, d);
        if (url)
                return;
        convert_url_check(l, in, real, checker, checker);
        import_add_remark(
                l->importer->im, REMARK_CHANGED, checker->location, NULL,
                "%s has no url block, which keepalived 2 does not accept; the new check requests the path /, so check "
                "that the real server answers there",
                directive_word(checker, 0));
}

static void convert_tcp_check(struct lvs_context *l, struct import_item *in, struct directive *real,
                              struct directive *checker)
{
        struct import_item *check = add_check_section(l, in, checker, "tcp");

        set_check_source_and_port(l, check, checker, get_checker_port(l, real, checker));
        convert_check_timing(l, check, real, checker, 1, 1000000);
}

static void convert_smtp_check(struct lvs_context *l, struct import_item *in, struct directive *real,
                               struct directive *checker)
{
        struct import_item *check = add_check_section(l, in, checker, "smtp");
        struct directive *host = directive_lookup(checker, "host");

        set_check_source_and_port(l, check, host ? host : checker,
                                  get_checker_port(l, real, host ? host : checker));
        convert_check_timing(l, check, real, checker, 1, 1000000);
}

static void convert_dns_check(struct lvs_context *l, struct import_item *in, struct directive *real,
                              struct directive *checker)
{
        struct import_item *check = add_check_section(l, in, checker, "dns");
        const struct directive *name = directive_lookup(checker, "name"),
                               *type = directive_lookup(checker, "type");

        set_check_source_and_port(l, check, checker, get_checker_port(l, real, checker));
        import_set_value(l->importer->im, check, "query", "%s", name ? directive_word(name, 1) : ".");
        import_set_value(l->importer->im, check, "type", "%s", type ? directive_word(type, 1) : "SOA");
        convert_check_timing(
                l, check, real, checker, 3,
                ka_parse_time_us(ka_find_inherited_setting(l, real, checker, "delay_loop"), 60000000));
}

static void convert_ping_check(struct lvs_context *l, struct import_item *in, struct directive *real,
                               struct directive *checker)
{
        convert_check_timing(l, add_check_section(l, in, checker, "icmp"), real, checker, 1, 1000000);
}

static void convert_misc_check(struct lvs_context *l, struct import_item *in, struct directive *real,
                               struct directive *checker)
{
        struct import *im = l->importer->im;
        struct import_item *check = add_check_section(l, in, checker, "command");
        const struct directive *path = directive_lookup(checker, "misc_path"),
                               *dynamic = directive_lookup(checker, "misc_dynamic");
        const char *command = path ? directive_word(path, 1) : "";

        import_warn_literal_placeholders(im, command, checker->location);
        import_set_value(
                im, check, "command", "%s",
                ka_convert_command(l->importer,
                                   import_templatize_host_and_port(im, command, directive_word(real, 1),
                                                                   ka_get_real_server_port(l, real)),
                                   checker->location));
        if (!strstr(import_find_item(check, "command")->value->text, "%h"))
                import_add_empty_list(im, check, "hosts");
        convert_check_timing(l, check, real, checker, 0, 1000000);
        ka_convert_script_user(l->importer, l->node, checker, check);
        if (dynamic)
                import_add_remark(
                        im, REMARK_NOT_IMPORTED, dynamic->location, check,
                        "misc_dynamic: haven treats an exit status of 2 or more as a failure, not as a "
                        "weight; to adjust the weight, set 'weight = yes' in the check and make the script "
                        "print a percentage, such as 75%%, on its first line");
}

static const struct {
        const char *word;
        void (*draft)(struct lvs_context *l, struct import_item *in, struct directive *real,
                      struct directive *checker);
} checker_converters[] = {
        {"TCP_CHECK", convert_tcp_check},   {"HTTP_GET", convert_http_get},
        {"SSL_GET", convert_http_get},      {"SMTP_CHECK", convert_smtp_check},
        {"DNS_CHECK", convert_dns_check},   {"PING_CHECK", convert_ping_check},
        {"MISC_CHECK", convert_misc_check},
};

struct import_item *ka_find_or_add_pool(struct lvs_context *l, struct directive *real)
{
        struct import *im = l->importer->im;
        struct arena_string signature = {.arena = &im->arena};
        struct import_item checks = {.is_section = true};

        for (size_t i = 0; i < sizeof(checker_converters) / sizeof(checker_converters[0]); i++)
                for (struct directive *c = directive_lookup(real, checker_converters[i].word); c;
                     c = directive_lookup_next(c, checker_converters[i].word))
                        checker_converters[i].draft(l, &checks, real, c);
        import_item_signature(&signature, &checks);
        const char *key = signature.text ? signature.text : "";
        struct import_item *pool = arena_map_get(&l->pools, key);
        if (pool)
                return pool;
        if (l->pool_count == sizeof(l->pool) / sizeof(l->pool[0])) {
                import_add_remark(
                        im, REMARK_NOT_IMPORTED, real->location, NULL,
                        "the checks of this real server are not imported, because a virtual server can have "
                        "at most %zu different sets of checks; haven uses the checks of the first real server "
                        "instead",
                        l->pool_count);
                return l->pool[0];
        }
        pool = import_add_section(
                im, l->director, "pool",
                import_unique_name(im, l->director->title, directive_join_args(im, l->server)));
        if (strcmp(l->forward, "masq") != 0)
                ka_convert_forward_method(im, pool, l->method);
        if (!checks.first)
                import_add_remark(
                        im, REMARK_CHANGED, real->location, pool,
                        "this real server has no health check in the keepalived configuration, so haven does "
                        "not monitor it and always sends it connections");
        import_move_items(pool, &checks);
        arena_map_put(&l->pools, key, pool);
        l->pool[l->pool_count++] = pool;
        return pool;
}
