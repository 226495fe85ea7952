/* Imports keepalived's virtual_server blocks as load balancer (`director`) sections, with their virtual
 * services and real servers. Called from keepalived.c. */
#include "base/parse.h"
#include "base/text.h"
#include "tools/import/keepalived/keepalived_internal.h"

#include <stdlib.h>
#include <string.h>

/* The state of the virtual_server that is being imported. */
struct lvs_context {
        struct keepalived_importer *importer;
        int node; /* the node whose file defines the virtual_server */
        struct directive *server;
        struct import_item *director;
        /* the lvs_method or lb_kind line, which selects NAT, direct routing or tunneling; NULL if absent */
        const struct directive *method;
        const char *forward; /* the forwarding method as haven names it */
        /* the virtual service's port; "" for all ports; NULL if a firewall mark identifies the service */
        const char *port;
        /* the generated `pool` sections, keyed by their health check settings, so that real servers with the
         * same checks share a pool */
        struct arena_map pools;
        struct import_item *pool[64];
        size_t pool_count;
};

/* --- Health checks --- */

/* Imports the health checks (checkers) of keepalived's real servers. Real servers with the same checks
 * share a pool. */

static const char *forward_method_name(const char *method)
{
        return strcmp(method, "DR") == 0 ? "direct" : strcmp(method, "TUN") == 0 ? "tunnel" : "masq";
}

/* Returns the real server's port for the kernel's IPVS table. Except with NAT, this is the virtual service's
 * port. */
static const char *ka_get_real_server_port(const struct lvs_context *l, const struct directive *real)
{
        const struct directive *method = directive_lookup((struct directive *)real, "lvs_method");
        const char *forward = method ? forward_method_name(directive_word(method, 1)) : l->forward;

        return (strcmp(forward, "masq") == 0 && real->count > 2) || !l->port ? directive_word(real, 2)
                                                                             : l->port;
}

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
                       : nullptr;
}

/* Looks up the health check setting `word` as keepalived inherits it: first in the check's own block
 * (`checker`), then in the real_server, then in the virtual_server. */
static struct directive *ka_find_inherited_setting(struct lvs_context *l, struct directive *real,
                                                   struct directive *checker, const char *word)
{
        struct directive *inner = directive_lookup(checker, word), *middle = directive_lookup(real, word),
                         *outer = directive_lookup(l->server, word);

        return inner ? inner : middle ? middle : outer;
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
                        l->importer->im, REMARK_NOT_IMPORTED, ip->location, nullptr,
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
        for (struct directive *d = status; d; d = directive_lookup_next(d))
                for (size_t w = 1; w < d->count; w++)
                        import_append_value(im, check, "status", d->word[w]);
        if (!status)
                import_set_value(im, check, "status", "200-299");
        if (regex)
                import_set_value(im, check, "expect", "(*PERL)%s", directive_join_args(im, regex));
        if (digest)
                import_set_value(im, check, "digest", "%s", directive_word(digest, 1));
        set_check_source_and_port(l, check, checker, nullptr);
        convert_check_timing(l, check, real, checker, 1, 3000000);
}

static void convert_http_get(struct lvs_context *l, struct import_item *in, struct directive *real,
                             struct directive *checker)
{
        struct directive *url = directive_lookup(checker, "url");

        for (struct directive *d = url; d; d = directive_lookup_next(d))
                convert_url_check(l, in, real, checker, d);
        if (url)
                return;
        convert_url_check(l, in, real, checker, checker);
        import_add_remark(
                l->importer->im, REMARK_CHANGED, checker->location, nullptr,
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

/* Imports a forwarding method: NAT|DR|TUN [type ipip|gue port N|gre] [nocsum|csum|remcsum]. */
static void ka_convert_forward_method(struct import *im, struct import_item *in, const struct directive *d)
{
        const char *forward = forward_method_name(directive_word(d, 1));

        import_set_value(im, in, "forward", "%s", forward);
        for (size_t w = 2; w < d->count; w++) {
                if (strcmp(d->word[w], "type") == 0)
                        import_set_value(im, in, "tunnel", "%s", directive_word(d, ++w));
                else if (strcmp(d->word[w], "port") == 0)
                        import_set_value(im, in, "tunnel-port", "%s", directive_word(d, ++w));
                else if (strcmp(d->word[w], "csum") == 0)
                        import_set_value(im, in, "tunnel-checksum", "full");
                else if (strcmp(d->word[w], "remcsum") == 0)
                        import_set_value(im, in, "tunnel-checksum", "remote");
        }
}

/* Imports the health checks of the real server `real`. Returns the `pool` section for servers with those
 * checks, and creates it if necessary. If there are too many pools, warns in the import report and returns
 * the first pool. */
static struct import_item *ka_find_or_add_pool(struct lvs_context *l, struct directive *real)
{
        struct import *im = l->importer->im;
        struct arena_string signature = {.arena = &im->arena};
        struct import_item checks = {.is_section = true};

        for (size_t i = 0; i < ARRAY_SIZE(checker_converters); i++)
                for (struct directive *c = directive_lookup(real, checker_converters[i].word); c;
                     c = directive_lookup_next(c))
                        checker_converters[i].draft(l, &checks, real, c);
        import_item_signature(&signature, &checks);
        const char *key = signature.text ? signature.text : "";
        struct import_item *pool = arena_map_get(&l->pools, key);
        if (pool)
                return pool;
        if (l->pool_count == ARRAY_SIZE(l->pool)) {
                import_add_remark(
                        im, REMARK_NOT_IMPORTED, real->location, nullptr,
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

/* --- Virtual servers --- */

static const char *format_endpoint(struct import *im, const char *address, const char *port)
{
        bool six = strchr(address, ':');

        if (!*port || strcmp(port, "0") == 0)
                return address;
        return arena_format(&im->arena, "%s%s%s:%s", six ? "[" : "", address, six ? "]" : "", port);
}

static void convert_notify_hooks(struct lvs_context *l, struct directive *from, const char *up,
                                 const char *down, struct import_item *to)
{
        const struct directive *on_up = directive_lookup(from, up), *on_down = directive_lookup(from, down),
                               *any = on_down ? on_down : on_up;

        ka_convert_notify_hook(l->importer, l->node, on_up, to, "on-up");
        ka_convert_notify_hook(l->importer, l->node, on_down, to, "on-down");
        if (!any)
                return;
        import_add_remark(
                l->importer->im, REMARK_CHANGED, any->location, nullptr,
                "haven runs this script on every node when the state changes, as keepalived did. A script that stops "
                "keepalived in order to cause a failover has no effect; add a check to the node section instead");
        if (directive_lookup(l->server, "ha_suspend"))
                import_add_remark(
                        l->importer->im, REMARK_CHANGED, any->location, nullptr,
                        "%s: because of ha_suspend, keepalived ran this script only on the node that has the virtual IP; "
                        "make the script exit unless HAVEN_ACTIVE is 'yes'",
                        directive_word(any, 0));
        if (from == l->server && strcmp(directive_word(from, 1), "group") == 0)
                import_add_remark(
                        l->importer->im, REMARK_CHANGED, any->location, nullptr,
                        "%s: haven runs this script once for each address of the virtual_server_group; to run it only "
                        "once, keep the setting in only one 'virtual' section",
                        directive_word(any, 0));
}

static void convert_real_server(struct lvs_context *l, struct directive *real)
{
        static const struct {
                const char *from, *to;
        } words[] = {
                {"weight", "weight"}, {"uthreshold", "connections"}, {"lthreshold", "connections-again"}};
        struct import *im = l->importer->im;
        struct import_item *pool = ka_find_or_add_pool(l, real);
        const struct directive *method = directive_lookup(real, "lvs_method");
        const char *forward = method ? forward_method_name(directive_word(method, 1)) : l->forward;
        bool masq = strcmp(forward, "masq") == 0;

        if (!masq && l->port && real->count > 2 && strcmp(directive_word(real, 2), l->port) != 0)
                import_add_remark(
                        im, REMARK_CHANGED, real->location, nullptr,
                        "real_server: the port of the virtual server is used instead of the real server's "
                        "port, because direct routing and tunneling cannot change the destination port");
        if (real->count < 3 && l->port && *l->port)
                import_add_remark(
                        im, REMARK_CHANGED, real->location, nullptr,
                        "this real_server has no port, so haven uses the port of the virtual server, also for the checks; "
                        "keepalived checked port 0 unless connect_port was set");
        struct import_item *r = import_add_section(
                im, pool, "real",
                format_endpoint(im, directive_word(real, 1), ka_get_real_server_port(l, real)));
        r->comment = real->comment;
        r->inline_comment = real->inline_comment;
        for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
                const struct directive *d = directive_lookup(real, words[i].from);
                if (d && strcmp(directive_word(d, 1), i ? "0" : "1") != 0)
                        import_set_value(im, r, words[i].to, "%s", directive_word(d, 1));
        }
        if (method && strcmp(forward, l->forward) != 0)
                ka_convert_forward_method(im, r, method);
        convert_notify_hooks(l, real, "notify_up", "notify_down", r);
}

static void convert_scheduler(struct lvs_context *l, struct import_item *v)
{
        struct directive *d = ka_find_inherited_setting(l, nullptr, nullptr, "lvs_sched");
        struct import *im = l->importer->im;

        d = d ? d : ka_find_inherited_setting(l, nullptr, nullptr, "lb_algo");
        if (!d)
                return;
        if (!text_list_contains("rr,wrr,lc,wlc,lblc,lblcr,sh,mh,dh,fo,ovf,sed,nq,twos",
                                directive_word(d, 1))) {
                import_add_remark(
                        im, REMARK_NOT_IMPORTED, d->location, v,
                        "scheduler %.50s is unknown; keepalived ignores an unknown scheduler, so the new "
                        "configuration uses the default scheduler",
                        directive_word(d, 1));
                return;
        }
        import_set_value(im, v, "scheduler", "%s", directive_word(d, 1));
        for (size_t w = 2; w < d->count; w++) {
                const char *flag = d->word[w], *dash = strchr(flag, '-');
                if (strcmp(flag, "ops") == 0)
                        import_set_value(im, v, "one-packet", "yes");
                else
                        import_append_value(im, v, "scheduler-flags",
                                            strcmp(flag, "flag-3") == 0 || !dash ? flag : dash + 1);
        }
}

/* Imports the scheduler options that are written as separate keywords instead of after the scheduler's
 * name. */
static void convert_scheduler_flags(struct lvs_context *l, struct import_item *v)
{
        static const char *const flags[][2] = {{"sh-port", "port"},
                                               {"sh-fallback", "fallback"},
                                               {"mh-port", "port"},
                                               {"mh-fallback", "fallback"}};

        if (directive_lookup(l->server, "ops"))
                import_set_value(l->importer->im, v, "one-packet", "yes");
        for (size_t i = 0; i < ARRAY_SIZE(flags); i++)
                if (directive_lookup(l->server, flags[i][0]) &&
                    !import_has_value(v, "scheduler-flags", flags[i][1]))
                        import_append_value(l->importer->im, v, "scheduler-flags", flags[i][1]);
}

static void convert_persistence(struct lvs_context *l, struct import_item *v)
{
        struct import *im = l->importer->im;
        struct directive *d = directive_lookup(l->server, "persistence_timeout"),
                         *mask = directive_lookup(l->server, "persistence_granularity"),
                         *engine = directive_lookup(l->server, "persistence_engine");

        if (d && ka_parse_time_us(d, 360000000) > 0)
                import_set_value(im, v, "persistence", "%s",
                                 ka_format_time_us(im, ka_parse_time_us(d, 360000000) / 1000000 * 1000000));
        if (mask) {
                struct ip ip;
                bool dotted = ip_parse(directive_word(mask, 1), &ip) == 0;
                import_set_value(im, v, "persistence-mask", "%d",
                                 dotted ? ip_mask_bits(&ip) : ka_parse_int(mask, 0));
        }
        if (engine)
                import_set_value(im, v, "persistence-engine", "%s", directive_word(engine, 1));
}

static void convert_quorum_and_fallback(struct lvs_context *l, struct import_item *v)
{
        struct import *im = l->importer->im;
        struct directive *sorry = directive_lookup(l->server, "sorry_server"),
                         *quorum = directive_lookup(l->server, "quorum"),
                         *method = directive_lookup(l->server, "sorry_server_lvs_method");
        int need = ka_parse_int(quorum, 1),
            slack = ka_parse_int(directive_lookup(l->server, "hysteresis"), 0);

        /* Like keepalived, keep the hysteresis (`slack`) below the quorum of real servers (`need`). */
        slack = slack < need ? slack : need - 1;
        if (need + slack > 1)
                import_set_value(im, v, "quorum", "%d", need + slack);
        if (slack > 0 && need > slack)
                import_set_value(im, v, "quorum-down", "%d", need - slack);
        if (quorum)
                import_add_remark(
                        im, REMARK_CHANGED, quorum->location, v,
                        "quorum: haven compares this value with the number of healthy real servers, whereas "
                        "keepalived compares it with the sum of their weights; unless all weights are 1, change the "
                        "imported value to the number of servers that you require");
        if (sorry) {
                const char *port = directive_word(sorry, 2);
                const char *forward = method ? forward_method_name(directive_word(method, 1)) : l->forward;
                import_set_value(
                        im, v, "fallback", "%s",
                        format_endpoint(im, directive_word(sorry, 1), *port || !l->port ? port : l->port));
                if (strcmp(forward, "masq") != 0)
                        import_set_value(im, v, "fallback-forward", "%s", forward);
        }
}

/* Only a check that reads a response can fail while its server accepts connections. */
static void report_use_of_failed_servers(struct lvs_context *l, struct input_location at,
                                         struct import_item *v)
{
        bool reads_response = false;

        for (size_t i = 0; i < l->pool_count; i++)
                for (const struct import_item *item = l->pool[i]->first; item; item = item->next)
                        reads_response |= strcmp(item->keyword, "check") == 0 &&
                                          text_has_word("http smtp dns", item->title);
        if (reads_response && !import_find_item(v, "fallback"))
                import_add_remark(
                        l->importer->im, REMARK_CHANGED, at, v,
                        "if all real servers fail, haven keeps using those that accept connections, whereas keepalived removes them; "
                        "set 'strict = yes' in the pool's check if it selects a database role");
}

static void add_virtual_service(struct lvs_context *l, struct input_location at, const char *title,
                                bool inhibit)
{
        const struct directive *protocol = directive_lookup(l->server, "protocol");
        const char *name = protocol ? directive_word(protocol, 1) : "TCP";
        struct import *im = l->importer->im;
        struct import_item *v = import_add_section(im, l->director, "virtual", title);

        v->comment = l->server->comment;
        if (!text_starts_with(title, "mark:") && strcasecmp(name, "TCP") != 0)
                import_set_value(im, v, "protocol", "%s", strcasecmp(name, "UDP") == 0 ? "udp" : "sctp");
        if (l->pool_count == 0) {
                const char *pool = import_unique_name(im, l->director->title, "nobody");
                l->pool[l->pool_count++] = import_add_section(im, l->director, "pool", pool);
                import_add_remark(im, REMARK_NEEDS_EDIT, at, l->pool[0],
                                  "add real servers for %.100s: the keepalived configuration has none",
                                  title);
        }
        for (size_t i = 0; i < l->pool_count; i++)
                import_append_value(im, v, "pool", l->pool[i]->title);
        convert_scheduler(l, v);
        convert_scheduler_flags(l, v);
        convert_persistence(l, v);
        convert_quorum_and_fallback(l, v);
        report_use_of_failed_servers(l, at, v);
        convert_notify_hooks(l, l->server, "quorum_up", "quorum_down", v);
        if (inhibit)
                import_set_value(im, v, "failed", "quiesce");
}

/* Imports "lvs_sync_daemon IF [INSTANCE] [id N]". Older files use lvs_sync_daemon_interface in an instance
 * instead. */
static void convert_sync_daemon(struct keepalived_importer *k, struct import_item *director)
{
        struct directive *d = directive_lookup(k->node[0].global, "lvs_sync_daemon");

        for (int n = 1; n < k->node_count; n++)
                directive_lookup(k->node[n].global, "lvs_sync_daemon");
        for (const struct ka_instance *i = k->instance; i; i = i->next)
                for (int n = 0; n < k->node_count; n++) {
                        struct directive *old = directive_lookup(i->block[n], "lvs_sync_daemon_interface");
                        d = d ? d : old;
                }
        if (!d || d->count < 2)
                return;
        import_set_value(k->im, director, "sync-interface", "%s", d->word[1]);
        for (size_t w = 2; w + 1 < d->count; w++)
                if (strcmp(d->word[w], "id") == 0)
                        import_set_value(k->im, director, "sync-id", "%s", d->word[w + 1]);
}

/* Returns the load balancer (`director`) section of the group that has `address` as a virtual IP, or that of
 * the first group if no group has it. Creates the section if necessary. */
static struct import_item *find_or_add_director(struct keepalived_importer *k, struct directive *server,
                                                const char *address)
{
        struct ka_group *g = arena_map_get(&k->group_by_vip, address);

        const struct ka_group *first = k->group;
        while (first && !first->item) /* Skip sync groups that have no instance. */
                first = first->next;
        if (!g && !first) {
                g = arena_alloc(&k->im->arena, sizeof(*g));
                g->item = import_add_section(k->im, nullptr, "group",
                                             import_unique_name(k->im, "group", "lvs"));
                for (int n = 0; n < k->node_count; n++)
                        import_append_value(k->im, g->item, "nodes", k->node[n].name);
                *k->group_tail = g;
                k->group_tail = &g->next;
        }
        if (!g) {
                g = (struct ka_group *)first;
                import_add_remark(
                        k->im, REMARK_CHANGED, server->location, g->item,
                        "%.100s is not a virtual_ipaddress of any vrrp_instance, so the importer put the "
                        "virtual server with that address into group %s",
                        address, g->item->title);
        }
        struct import_item *d = import_find_item(g->item, "director");
        if (d)
                return d;
        d = import_add_section(k->im, g->item, "director",
                               import_unique_name(k->im, "director", g->item->title));
        convert_sync_daemon(k, d);
        return d;
}

/* Imports ADDRESS[-LAST] [PORT] or "fwmark N". An address range becomes several virtual services. */
static void convert_service_address(struct lvs_context *l, const struct directive *d, size_t w, bool inhibit)
{
        struct import *im = l->importer->im;
        const char *word = directive_word(d, w), *next = directive_word(d, w + 1), *dash = strchr(word, '-');
        struct ip ip;

        if (strcmp(word, "fwmark") == 0) {
                add_virtual_service(l, d->location, arena_format(&im->arena, "mark:%s", next), inhibit);
                return;
        }
        l->port = next;
        int last = dash && !strchr(dash, '.') ? atoi(dash + 1) : 0;
        const char *first = dash ? arena_strndup(&im->arena, word, (size_t)(dash - word)) : word;
        if (!dash || ip_parse(first, &ip) != 0 || ip.family != AF_INET || last > 255) {
                add_virtual_service(l, d->location, format_endpoint(im, word, next), inhibit);
                return;
        }
        for (int i = ip.bytes[3]; i <= last; i++) {
                ip.bytes[3] = (uint8_t)i;
                add_virtual_service(l, d->location, format_endpoint(im, import_format_ip(im, &ip), next),
                                    inhibit);
        }
}

static void convert_virtual_server(struct lvs_context *l)
{
        struct keepalived_importer *k = l->importer;
        const struct directive *method = ka_find_inherited_setting(l, nullptr, nullptr, "lvs_method"),
                               *kind = ka_find_inherited_setting(l, nullptr, nullptr, "lb_kind");
        const char *first = directive_word(l->server, 1);
        struct directive *entries = nullptr;
        bool all = directive_is_enabled(l->server, "inhibit_on_failure"), inhibit = false, removes = false;

        /* Looking up delay_loop marks it as used. Otherwise, a virtual server without health checks would
         * have it reported as "not imported". */
        directive_lookup(l->server, "delay_loop");
        l->method = method ? method : kind;
        l->forward = l->method ? forward_method_name(directive_word(l->method, 1)) : "masq";
        l->port = directive_word(l->server, 2);
        if (strcmp(first, "fwmark") == 0)
                l->port = nullptr;
        if (strcmp(first, "group") == 0) {
                struct directive *g = directive_lookup(k->node[l->node].conf, "virtual_server_group");
                while (g && strcmp(directive_word(g, 1), directive_word(l->server, 2)) != 0)
                        g = directive_lookup_next(g);
                entries = g ? g->first : nullptr;
                if (!entries) {
                        import_add_remark(
                                k->im, REMARK_NOT_IMPORTED, l->server->location, nullptr,
                                "this virtual_server is not imported, because virtual_server_group %.100s is "
                                "not defined or is empty",
                                directive_word(l->server, 2));
                        return;
                }
                l->port = strcmp(directive_word(entries, 0), "fwmark") == 0 ? nullptr
                                                                            : directive_word(entries, 1);
        }
        l->director = find_or_add_director(k, l->server, entries ? directive_word(entries, 0) : first);
        for (struct directive *d = directive_lookup(l->server, "real_server"); d;
             d = directive_lookup_next(d)) {
                bool own = directive_lookup(d, "inhibit_on_failure")
                                   ? directive_is_enabled(d, "inhibit_on_failure")
                                   : all;
                inhibit |= own;
                removes |= !own;
                convert_real_server(l, d);
        }
        if (inhibit && removes)
                import_add_remark(
                        k->im, REMARK_CHANGED, l->server->location, nullptr,
                        "inhibit_on_failure is set for only some real servers, but haven keeps all failed servers of "
                        "this virtual server in the table with weight 0; to remove failed servers from the IPVS "
                        "table instead, delete 'failed = quiesce' from the new configuration");
        for (struct directive *d = entries; d; d = d->next) {
                d->used = true;
                convert_service_address(l, d, 0, inhibit);
        }
        if (!entries)
                convert_service_address(l, l->server, 1, inhibit);
}

static bool directive_trees_equal(const struct directive *a, const struct directive *b)
{
        for (; a && b; a = a->next, b = b->next) {
                if (a->count != b->count)
                        return false;
                for (size_t w = 0; w < a->count; w++)
                        if (strcmp(a->word[w], b->word[w]) != 0)
                                return false;
                if (!directive_trees_equal(a->first, b->first))
                        return false;
        }
        return !a && !b;
}

void ka_convert_virtual_servers(struct keepalived_importer *k)
{
        struct arena_map seen = {.arena = &k->im->arena};

        for (int n = 0; n < k->node_count; n++)
                for (struct directive *d = directive_lookup(k->node[n].conf, "virtual_server"); d;
                     d = directive_lookup_next(d)) {
                        const struct directive *protocol = directive_lookup(d, "protocol");
                        const char *key = arena_format(&k->im->arena, "%s %s", directive_join_args(k->im, d),
                                                       protocol ? directive_word(protocol, 1) : "");
                        struct directive *before = arena_map_get(&seen, key);
                        if (before) {
                                if (!directive_trees_equal(before->first, d->first))
                                        import_add_remark(
                                                k->im, REMARK_NOT_IMPORTED, d->location, nullptr,
                                                "this definition of virtual_server %.100s is not imported, because "
                                                "it differs from the definition at %.200s:%d; haven uses that other "
                                                "definition on all nodes",
                                                directive_join_args(k->im, d), before->location.file,
                                                before->location.line);
                                directive_mark_all_used(d);
                                continue;
                        }
                        arena_map_put(&seen, key, d);
                        struct lvs_context l = {
                                .importer = k, .node = n, .server = d, .pools.arena = &k->im->arena};
                        convert_virtual_server(&l);
                }
        for (int n = 1; n < k->node_count; n++)
                for (struct directive *d = directive_lookup(k->node[n].conf, "virtual_server_group"); d;
                     d = directive_lookup_next(d))
                        directive_mark_all_used(d);
}
