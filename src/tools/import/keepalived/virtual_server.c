/* Imports keepalived's virtual_server blocks as directors, with their pools, real servers and health checks.
 * Called from keepalived.c. */
#include "tools/import/keepalived/keepalived_internal.h"

#include "base/text.h"

#include <stdlib.h>
#include <string.h>

/* The state of the virtual_server that is being imported. */
struct lvs {
        struct ka *k;
        int node; /* the node whose file defines the virtual_server */
        struct directive *server;
        struct item *director;
        const struct directive *method; /* the forwarding method's directive, or NULL */
        const char *forward;            /* the forwarding method as haven names it */
        const char *port;               /* the virtual service's port; "" for all, NULL for a mark */
        struct names pools;             /* pools, indexed by the signature of their checks */
        struct item *pool[64];
        size_t pool_count;
};

static const char *forward_word(const char *method)
{
        return strcmp(method, "DR") == 0 ? "direct" : strcmp(method, "TUN") == 0 ? "tunnel" : "masq";
}

/* Imports a forwarding method: NAT|DR|TUN [type ipip|gue port N|gre] [nocsum|csum|remcsum]. */
static void draft_forward(struct import *im, struct item *in, const struct directive *d)
{
        const char *forward = forward_word(directive_word(d, 1));

        item_set(im, in, "forward", "%s", forward);
        for (size_t w = 2; w < d->count; w++) {
                if (strcmp(d->word[w], "type") == 0)
                        item_set(im, in, "tunnel", "%s", directive_word(d, ++w));
                else if (strcmp(d->word[w], "port") == 0)
                        item_set(im, in, "tunnel-port", "%s", directive_word(d, ++w));
                else if (strcmp(d->word[w], "csum") == 0)
                        item_set(im, in, "tunnel-checksum", "full");
                else if (strcmp(d->word[w], "remcsum") == 0)
                        item_set(im, in, "tunnel-checksum", "remote");
        }
}

/* Returns the real server's port in the kernel's table. Except with NAT, this is the virtual service's
 * port. */
static const char *real_port(const struct lvs *l, const struct directive *real)
{
        const struct directive *method = directive_use((struct directive *)real, "lvs_method");
        const char *forward = method ? forward_word(directive_word(method, 1)) : l->forward;

        return (strcmp(forward, "masq") == 0 && real->count > 2) || !l->port ? directive_word(real, 2)
                                                                             : l->port;
}

/* Returns the port that a keepalived health check (checker) connects to, or NULL if that is the same as
 * real_port(). The two can differ with direct routing and tunneling. Connections then go to the virtual
 * service's port, but keepalived still checks the port on the real_server line. */
static const char *check_port(const struct lvs *l, const struct directive *real, struct directive *checker)
{
        const struct directive *port = directive_use(checker, "connect_port");

        if (port)
                return directive_word(port, 1);
        return real->count > 2 && strcmp(real->word[2], real_port(l, real)) != 0 &&
                               strcmp(real->word[2], "0") != 0
                       ? real->word[2]
                       : NULL;
}

/* Looks up a setting that is common to all checkers: first in the checker, then in the real server, then in
 * the virtual server. */
static struct directive *anywhere(struct lvs *l, struct directive *real, struct directive *checker,
                                  const char *word)
{
        struct directive *inner = directive_use(checker, word), *middle = directive_use(real, word),
                         *outer = directive_use(l->server, word);

        return inner ? inner : middle ? middle : outer;
}

static void draft_rhythm(struct lvs *l, struct item *check, struct directive *real, struct directive *checker,
                         int retries, int64_t again)
{
        struct import *im = l->k->im;
        int64_t interval = ka_time(anywhere(l, real, checker, "delay_loop"), 60000000);
        bool is_misc = strcmp(directive_word(checker, 0), "MISC_CHECK") == 0;
        int64_t timeout = is_misc ? ka_time(directive_use(checker, "misc_timeout"), 0)
                                  : ka_time(anywhere(l, real, checker, "connect_timeout"), 5000000);
        struct directive *get = directive_use(checker, "nb_get_retry"),
                         *retry = anywhere(l, real, checker, "retry");

        retries = ka_number(get ? get : retry, retries);
        again = ka_time(anywhere(l, real, checker, "delay_before_retry"), again);
        interval = interval < 50000 ? 50000 : interval;
        timeout = timeout ? timeout : interval; /* In a pool, the timeout may exceed the interval. */
        item_set(im, check, "interval", "%s", ka_time_text(im, interval));
        item_set(im, check, "timeout", "%s", ka_time_text(im, timeout < 10000 ? 10000 : timeout));
        item_set(im, check, "fall", "%d", (retries < 0 ? 0 : retries > 63 ? 63 : retries) + 1);
        item_set(im, check, "rise", "1");
        if (retries > 0 && again < interval)
                item_set(im, check, "quick", "%s", ka_time_text(im, again < 50000 ? 50000 : again));
        if (retries > 0 && again > interval)
                remark(im, REMARK_OTHER, checker->at, check,
                       "delay_before_retry is longer than delay_loop, but haven never waits longer than the check "
                       "interval before a retry, so a failing real server is removed sooner; to allow more retries, "
                       "increase 'fall' in the check");
}

static struct item *new_check(struct lvs *l, struct item *in, struct directive *checker, const char *kind)
{
        struct item *check = item_section(l->k->im, in, "check", kind);
        size_t same = 0;

        for (const struct item *i = in->first; i; i = i->next)
                same += strcmp(i->word, "check") == 0 && strcmp(i->title, kind) == 0;
        if (same > 1)
                item_set(l->k->im, check, "name", "%s-%zu", kind, same);
        check->comment = checker->comment;
        return check;
}

static void set_place(struct lvs *l, struct item *check, struct directive *checker, const char *port)
{
        const struct directive *ip = directive_use(checker, "connect_ip"),
                               *source = directive_use(checker, "bindto");

        if (source)
                item_set(l->k->im, check, "source", "%s", directive_word(source, 1));
        if (source && l->k->node_count > 1)
                remark(l->k->im, REMARK_OTHER, source->at, check,
                       "bindto became 'source', which applies to all nodes; if only one node has this address, remove "
                       "the setting, because the other nodes could not run the check");
        if (ip)
                remark(l->k->im, REMARK_LEFT, ip->at, NULL,
                       "connect_ip: in haven, the health check of a real server always connects to the real "
                       "server itself; to test another address, use a 'check command' instead");
        if (port)
                item_set(l->k->im, check, "port", "%s", port);
}

static void draft_url(struct lvs *l, struct item *in, struct directive *real, struct directive *checker,
                      struct directive *url)
{
        struct import *im = l->k->im;
        bool tls = strcmp(directive_word(checker, 0), "SSL_GET") == 0;
        struct item *check = new_check(l, in, checker, "http");
        struct directive *path = directive_use(url, "path"), *digest = directive_use(url, "digest"),
                         *status = directive_use(url, "status_code"), *regex = directive_use(url, "regex"),
                         *host = directive_use(url, "virtualhost");
        const char *port = check_port(l, real, checker);

        url->used = true;
        import_report_placeholders(im, path ? directive_word(path, 1) : "", url->at);
        host = host ? host : anywhere(l, real, checker, "virtualhost");
        const char *known = *real_port(l, real) ? "%p" : "";
        const char *where = port ? port : known;
        item_set(im, check, "url", "%s://%%h%s%s%s", tls ? "https" : "http", *where ? ":" : "", where,
                 path ? directive_word(path, 1) : "/");
        if (host)
                item_set(im, check, "host", "%s", directive_word(host, 1));
        for (struct directive *d = status; d; d = directive_next(d, "status_code"))
                for (size_t w = 1; w < d->count; w++)
                        item_add(im, check, "status", d->word[w]);
        if (!status)
                item_set(im, check, "status", "200-299");
        if (regex)
                item_set(im, check, "expect", "(*PERL)%s", directive_text(im, regex));
        if (digest)
                item_set(im, check, "digest", "%s", directive_word(digest, 1));
        set_place(l, check, checker, NULL);
        draft_rhythm(l, check, real, checker, 1, 3000000);
}

static void draft_get(struct lvs *l, struct item *in, struct directive *real, struct directive *checker)
{
        struct directive *url = directive_use(checker, "url");

        for (struct directive *d = url; d; d = directive_next(d, "url"))
                draft_url(l, in, real, checker, d);
        if (url)
                return;
        draft_url(l, in, real, checker, checker);
        remark(l->k->im, REMARK_OTHER, checker->at, NULL,
               "%s has no url block, which keepalived 2 does not accept; the new check requests the path /, so check "
               "that the real server answers there",
               directive_word(checker, 0));
}

static void draft_tcp(struct lvs *l, struct item *in, struct directive *real, struct directive *checker)
{
        struct item *check = new_check(l, in, checker, "tcp");

        set_place(l, check, checker, check_port(l, real, checker));
        draft_rhythm(l, check, real, checker, 1, 1000000);
}

static void draft_smtp(struct lvs *l, struct item *in, struct directive *real, struct directive *checker)
{
        struct item *check = new_check(l, in, checker, "smtp");
        struct directive *host = directive_use(checker, "host");

        set_place(l, check, host ? host : checker, check_port(l, real, host ? host : checker));
        draft_rhythm(l, check, real, checker, 1, 1000000);
}

static void draft_dns(struct lvs *l, struct item *in, struct directive *real, struct directive *checker)
{
        struct item *check = new_check(l, in, checker, "dns");
        const struct directive *name = directive_use(checker, "name"), *type = directive_use(checker, "type");

        set_place(l, check, checker, check_port(l, real, checker));
        item_set(l->k->im, check, "query", "%s", name ? directive_word(name, 1) : ".");
        item_set(l->k->im, check, "type", "%s", type ? directive_word(type, 1) : "SOA");
        draft_rhythm(l, check, real, checker, 3, ka_time(anywhere(l, real, checker, "delay_loop"), 60000000));
}

static void draft_ping(struct lvs *l, struct item *in, struct directive *real, struct directive *checker)
{
        draft_rhythm(l, new_check(l, in, checker, "icmp"), real, checker, 1, 1000000);
}

static void draft_misc(struct lvs *l, struct item *in, struct directive *real, struct directive *checker)
{
        struct import *im = l->k->im;
        struct item *check = new_check(l, in, checker, "command");
        const struct directive *path = directive_use(checker, "misc_path"),
                               *dynamic = directive_use(checker, "misc_dynamic");
        const char *command = path ? directive_word(path, 1) : "";

        import_report_placeholders(im, command, checker->at);
        item_set(im, check, "command", "%s",
                 ka_command(l->k,
                            import_for_any_server(im, command, directive_word(real, 1), real_port(l, real)),
                            checker->at));
        if (!strstr(item_find(check, "command")->value->text, "%h"))
                item_empty(im, check, "hosts");
        draft_rhythm(l, check, real, checker, 0, 1000000);
        ka_draft_user(l->k, l->node, checker, check);
        if (dynamic)
                remark(im, REMARK_LEFT, dynamic->at, check,
                       "misc_dynamic: haven treats an exit status of 2 or more as a failure, not as a "
                       "weight; to adjust the weight, set 'weight = yes' in the check and make the script "
                       "print a percentage, such as 75%%, on its first line");
}

static const struct {
        const char *word;
        void (*draft)(struct lvs *l, struct item *in, struct directive *real, struct directive *checker);
} checkers[] = {
        {"TCP_CHECK", draft_tcp},   {"HTTP_GET", draft_get},  {"SSL_GET", draft_get},
        {"SMTP_CHECK", draft_smtp}, {"DNS_CHECK", draft_dns}, {"PING_CHECK", draft_ping},
        {"MISC_CHECK", draft_misc},
};

static struct item *draft_pool(struct lvs *l, struct directive *real)
{
        struct import *im = l->k->im;
        struct growing signature = {.arena = &im->arena};
        struct item checks = {.section = true};

        for (size_t i = 0; i < sizeof(checkers) / sizeof(checkers[0]); i++)
                for (struct directive *c = directive_use(real, checkers[i].word); c;
                     c = directive_next(c, checkers[i].word))
                        checkers[i].draft(l, &checks, real, c);
        item_sign(&signature, &checks);
        const char *key = signature.text ? signature.text : "";
        struct item *pool = names_find(&l->pools, key);
        if (pool)
                return pool;
        if (l->pool_count == sizeof(l->pool) / sizeof(l->pool[0])) {
                remark(im, REMARK_LEFT, real->at, NULL,
                       "the checks of this real server are not imported, because a virtual server can have "
                       "at most %zu different sets of checks; haven uses the checks of the first real server "
                       "instead",
                       l->pool_count);
                return l->pool[0];
        }
        pool = item_section(im, l->director, "pool",
                            import_name(im, l->director->title, directive_text(im, l->server)));
        if (strcmp(l->forward, "masq") != 0)
                draft_forward(im, pool, l->method);
        if (!checks.first)
                remark(im, REMARK_OTHER, real->at, pool,
                       "this real server has no health check in the keepalived configuration, so haven does "
                       "not monitor it and always sends it connections");
        item_adopt(pool, &checks);
        names_put(&l->pools, key, pool);
        l->pool[l->pool_count++] = pool;
        return pool;
}

static const char *endpoint(struct import *im, const char *address, const char *port)
{
        bool six = strchr(address, ':');

        if (!*port || strcmp(port, "0") == 0)
                return address;
        return arena_format(&im->arena, "%s%s%s:%s", six ? "[" : "", address, six ? "]" : "", port);
}

static void draft_hooks(struct lvs *l, struct directive *from, const char *up, const char *down,
                        struct item *to)
{
        const struct directive *on_up = directive_use(from, up), *on_down = directive_use(from, down),
                               *any = on_down ? on_down : on_up;

        ka_draft_hook(l->k, l->node, on_up, to, "on-up");
        ka_draft_hook(l->k, l->node, on_down, to, "on-down");
        if (!any)
                return;
        remark(l->k->im, REMARK_OTHER, any->at, NULL,
               "haven runs this script on every node when the state changes, as keepalived did. A script that stops "
               "keepalived in order to cause a failover has no effect; add a check to the node section instead");
        if (directive_use(l->server, "ha_suspend"))
                remark(l->k->im, REMARK_OTHER, any->at, NULL,
                       "%s: because of ha_suspend, keepalived ran this script only on the node that has the virtual IP; "
                       "make the script exit unless HAVEN_ACTIVE is 'yes'",
                       directive_word(any, 0));
        if (from == l->server && strcmp(directive_word(from, 1), "group") == 0)
                remark(l->k->im, REMARK_OTHER, any->at, NULL,
                       "%s: haven runs this script once for each address of the virtual_server_group; to run it only "
                       "once, keep the setting in only one 'virtual' section",
                       directive_word(any, 0));
}

static void draft_real(struct lvs *l, struct directive *real)
{
        static const struct {
                const char *from, *to;
        } words[] = {
                {"weight", "weight"}, {"uthreshold", "connections"}, {"lthreshold", "connections-again"}};
        struct import *im = l->k->im;
        struct item *pool = draft_pool(l, real);
        const struct directive *method = directive_use(real, "lvs_method");
        const char *forward = method ? forward_word(directive_word(method, 1)) : l->forward;
        bool masq = strcmp(forward, "masq") == 0;

        if (!masq && l->port && real->count > 2 && strcmp(directive_word(real, 2), l->port) != 0)
                remark(im, REMARK_OTHER, real->at, NULL,
                       "real_server: the port of the virtual server is used instead of the real server's "
                       "port, because direct routing and tunneling cannot change the destination port");
        if (real->count < 3 && l->port && *l->port)
                remark(im, REMARK_OTHER, real->at, NULL,
                       "this real_server has no port, so haven uses the port of the virtual server, also for the checks; "
                       "keepalived checked port 0 unless connect_port was set");
        struct item *r =
                item_section(im, pool, "real", endpoint(im, directive_word(real, 1), real_port(l, real)));
        r->comment = real->comment;
        r->beside = real->beside;
        for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
                const struct directive *d = directive_use(real, words[i].from);
                if (d && strcmp(directive_word(d, 1), i ? "0" : "1") != 0)
                        item_set(im, r, words[i].to, "%s", directive_word(d, 1));
        }
        if (method && strcmp(forward, l->forward) != 0)
                draft_forward(im, r, method);
        draft_hooks(l, real, "notify_up", "notify_down", r);
}

static void draft_scheduler(struct lvs *l, struct item *v)
{
        struct directive *d = anywhere(l, NULL, NULL, "lvs_sched");
        struct import *im = l->k->im;

        d = d ? d : anywhere(l, NULL, NULL, "lb_algo");
        if (!d)
                return;
        if (!text_has_word("rr,wrr,lc,wlc,lblc,lblcr,sh,mh,dh,fo,ovf,sed,nq,twos", directive_word(d, 1))) {
                remark(im, REMARK_LEFT, d->at, v,
                       "scheduler %.50s is unknown; keepalived ignores an unknown scheduler, so the new "
                       "configuration uses the default scheduler",
                       directive_word(d, 1));
                return;
        }
        item_set(im, v, "scheduler", "%s", directive_word(d, 1));
        for (size_t w = 2; w < d->count; w++) {
                const char *flag = d->word[w], *dash = strchr(flag, '-');
                if (strcmp(flag, "ops") == 0)
                        item_set(im, v, "one-packet", "yes");
                else
                        item_add(im, v, "scheduler-flags",
                                 strcmp(flag, "flag-3") == 0 || !dash ? flag : dash + 1);
        }
}

/* Imports the scheduler options that are written as separate keywords instead of after the scheduler's
 * name. */
static void draft_flags(struct lvs *l, struct item *v)
{
        static const char *const flags[][2] = {{"sh-port", "port"},
                                               {"sh-fallback", "fallback"},
                                               {"mh-port", "port"},
                                               {"mh-fallback", "fallback"}};

        if (directive_use(l->server, "ops"))
                item_set(l->k->im, v, "one-packet", "yes");
        for (size_t i = 0; i < COUNT(flags); i++)
                if (directive_use(l->server, flags[i][0]) && !item_has(v, "scheduler-flags", flags[i][1]))
                        item_add(l->k->im, v, "scheduler-flags", flags[i][1]);
}

static void draft_persistence(struct lvs *l, struct item *v)
{
        struct import *im = l->k->im;
        struct directive *d = directive_use(l->server, "persistence_timeout"),
                         *mask = directive_use(l->server, "persistence_granularity"),
                         *engine = directive_use(l->server, "persistence_engine");

        if (d && ka_time(d, 360000000) > 0)
                item_set(im, v, "persistence", "%s",
                         ka_time_text(im, ka_time(d, 360000000) / 1000000 * 1000000));
        if (mask) {
                struct ip ip;
                bool dotted = ip_parse(directive_word(mask, 1), &ip) == 0;
                item_set(im, v, "persistence-mask", "%d", dotted ? ip_mask_bits(&ip) : ka_number(mask, 0));
        }
        if (engine)
                item_set(im, v, "persistence-engine", "%s", directive_word(engine, 1));
}

static void draft_quorum(struct lvs *l, struct item *v)
{
        struct import *im = l->k->im;
        struct directive *sorry = directive_use(l->server, "sorry_server"),
                         *quorum = directive_use(l->server, "quorum"),
                         *method = directive_use(l->server, "sorry_server_lvs_method");
        int need = ka_number(quorum, 1), slack = ka_number(directive_use(l->server, "hysteresis"), 0);

        slack = slack < need ? slack : need - 1; /* keepalived applies the same limit. */
        if (need + slack > 1)
                item_set(im, v, "quorum", "%d", need + slack);
        if (slack > 0 && need > slack)
                item_set(im, v, "quorum-down", "%d", need - slack);
        if (quorum)
                remark(im, REMARK_OTHER, quorum->at, v,
                       "quorum: haven compares this value with the number of healthy real servers, whereas "
                       "keepalived compares it with the sum of their weights; unless all weights are 1, change the "
                       "imported value to the number of servers that you require");
        if (sorry) {
                const char *port = directive_word(sorry, 2);
                const char *forward = method ? forward_word(directive_word(method, 1)) : l->forward;
                item_set(im, v, "fallback", "%s",
                         endpoint(im, directive_word(sorry, 1), *port || !l->port ? port : l->port));
                if (strcmp(forward, "masq") != 0)
                        item_set(im, v, "fallback-forward", "%s", forward);
        }
}

static void draft_virtual(struct lvs *l, struct place at, const char *title, bool inhibit)
{
        const struct directive *protocol = directive_use(l->server, "protocol");
        const char *name = protocol ? directive_word(protocol, 1) : "TCP";
        struct import *im = l->k->im;
        struct item *v = item_section(im, l->director, "virtual", title);

        v->comment = l->server->comment;
        if (strncmp(title, "mark:", 5) != 0 && strcasecmp(name, "TCP") != 0)
                item_set(im, v, "protocol", "%s", strcasecmp(name, "UDP") == 0 ? "udp" : "sctp");
        if (l->pool_count == 0) {
                const char *pool = import_name(im, l->director->title, "nobody");
                l->pool[l->pool_count++] = item_section(im, l->director, "pool", pool);
                remark(im, REMARK_WRITE, at, l->pool[0],
                       "add real servers for %.100s: the keepalived configuration has none", title);
        }
        for (size_t i = 0; i < l->pool_count; i++)
                item_add(im, v, "pool", l->pool[i]->title);
        draft_scheduler(l, v);
        draft_flags(l, v);
        draft_persistence(l, v);
        draft_quorum(l, v);
        draft_hooks(l, l->server, "quorum_up", "quorum_down", v);
        if (inhibit)
                item_set(im, v, "failed", "quiesce");
}

/* Imports "lvs_sync_daemon IF [INSTANCE] [id N]". Older files use lvs_sync_daemon_interface in an instance
 * instead. */
static void draft_sync(struct ka *k, struct item *director)
{
        struct directive *d = directive_use(k->node[0].global, "lvs_sync_daemon");

        for (int n = 1; n < k->node_count; n++)
                directive_use(k->node[n].global, "lvs_sync_daemon");
        for (const struct ka_instance *i = k->instance; i; i = i->next)
                for (int n = 0; n < k->node_count; n++) {
                        struct directive *old = directive_use(i->of[n], "lvs_sync_daemon_interface");
                        d = d ? d : old;
                }
        if (!d || d->count < 2)
                return;
        item_set(k->im, director, "sync-interface", "%s", d->word[1]);
        for (size_t w = 2; w + 1 < d->count; w++)
                if (strcmp(d->word[w], "id") == 0)
                        item_set(k->im, director, "sync-id", "%s", d->word[w + 1]);
}

/* Returns the director of the group that has the address, or of the first group if none has it. Creates the
 * director if necessary. */
static struct item *director_of(struct ka *k, struct directive *server, const char *address)
{
        struct ka_group *g = names_find(&k->owners, address);

        const struct ka_group *first = k->group;
        while (first && !first->item) /* Skip sync groups that have no instance. */
                first = first->next;
        if (!g && !first) {
                g = arena_new(&k->im->arena, sizeof(*g));
                g->item = item_section(k->im, NULL, "group", import_name(k->im, "group", "lvs"));
                for (int n = 0; n < k->node_count; n++)
                        item_add(k->im, g->item, "nodes", k->node[n].name);
                *k->group_end = g;
                k->group_end = &g->next;
        }
        if (!g) {
                g = (struct ka_group *)first;
                remark(k->im, REMARK_OTHER, server->at, g->item,
                       "%.100s is not a virtual_ipaddress of any vrrp_instance, so the importer put the "
                       "virtual server with that address into group %s",
                       address, g->item->title);
        }
        struct item *d = item_find(g->item, "director");
        if (d)
                return d;
        d = item_section(k->im, g->item, "director", import_name(k->im, "director", g->item->title));
        draft_sync(k, d);
        return d;
}

/* Imports ADDRESS[-LAST] [PORT] or "fwmark N". An address range becomes several virtual services. */
static void draft_entry(struct lvs *l, const struct directive *d, size_t w, bool inhibit)
{
        struct import *im = l->k->im;
        const char *word = directive_word(d, w), *next = directive_word(d, w + 1), *dash = strchr(word, '-');
        struct ip ip;

        if (strcmp(word, "fwmark") == 0) {
                draft_virtual(l, d->at, arena_format(&im->arena, "mark:%s", next), inhibit);
                return;
        }
        l->port = next;
        int last = dash && !strchr(dash, '.') ? atoi(dash + 1) : 0;
        const char *first = dash ? arena_text(&im->arena, word, (size_t)(dash - word)) : word;
        if (!dash || ip_parse(first, &ip) != 0 || ip.family != AF_INET || last > 255) {
                draft_virtual(l, d->at, endpoint(im, word, next), inhibit);
                return;
        }
        for (int i = ip.bytes[3]; i <= last; i++) {
                char text[IP_TEXT];
                ip.bytes[3] = (uint8_t)i;
                draft_virtual(l, d->at,
                              endpoint(im, arena_format(&im->arena, "%s", ip_format(&ip, text)), next),
                              inhibit);
        }
}

static void draft_server(struct lvs *l)
{
        struct ka *k = l->k;
        const struct directive *method = anywhere(l, NULL, NULL, "lvs_method"),
                               *kind = anywhere(l, NULL, NULL, "lb_kind");
        const char *first = directive_word(l->server, 1);
        struct directive *entries = NULL;
        bool all = directive_flag(l->server, "inhibit_on_failure"), inhibit = false, removes = false;

        /* Mark delay_loop as used, so that it is not reported as unimported if there are no checks. */
        directive_use(l->server, "delay_loop");
        l->method = method ? method : kind;
        l->forward = l->method ? forward_word(directive_word(l->method, 1)) : "masq";
        l->port = directive_word(l->server, 2);
        if (strcmp(first, "fwmark") == 0)
                l->port = NULL;
        if (strcmp(first, "group") == 0) {
                struct directive *g = directive_use(k->node[l->node].conf, "virtual_server_group");
                while (g && strcmp(directive_word(g, 1), directive_word(l->server, 2)) != 0)
                        g = directive_next(g, "virtual_server_group");
                entries = g ? g->first : NULL;
                if (!entries) {
                        remark(k->im, REMARK_LEFT, l->server->at, NULL,
                               "this virtual_server is not imported, because virtual_server_group %.100s is "
                               "not defined or is empty",
                               directive_word(l->server, 2));
                        return;
                }
                l->port =
                        strcmp(directive_word(entries, 0), "fwmark") == 0 ? NULL : directive_word(entries, 1);
        }
        l->director = director_of(k, l->server, entries ? directive_word(entries, 0) : first);
        for (struct directive *d = directive_use(l->server, "real_server"); d;
             d = directive_next(d, "real_server")) {
                bool own = directive_use(d, "inhibit_on_failure") ? directive_flag(d, "inhibit_on_failure")
                                                                  : all;
                inhibit |= own;
                removes |= !own;
                draft_real(l, d);
        }
        if (inhibit && removes)
                remark(k->im, REMARK_OTHER, l->server->at, NULL,
                       "inhibit_on_failure is set for only some real servers, but haven keeps all failed servers of "
                       "this virtual server in the table with weight 0; to remove failed servers from the IPVS "
                       "table instead, delete 'failed = quiesce' from the new configuration");
        for (struct directive *d = entries; d; d = d->next) {
                d->used = true;
                draft_entry(l, d, 0, inhibit);
        }
        if (!entries)
                draft_entry(l, l->server, 1, inhibit);
}

static bool same(const struct directive *a, const struct directive *b)
{
        if (!a != !b)
                return false;
        for (; a && b; a = a->next, b = b->next) {
                if (a->count != b->count || !a->first != !b->first)
                        return false;
                for (size_t w = 0; w < a->count; w++)
                        if (strcmp(a->word[w], b->word[w]) != 0)
                                return false;
                if (!same(a->first, b->first))
                        return false;
        }
        return !a && !b;
}

void ka_lvs(struct ka *k)
{
        struct names seen = {.arena = &k->im->arena};

        for (int n = 0; n < k->node_count; n++)
                for (struct directive *d = directive_use(k->node[n].conf, "virtual_server"); d;
                     d = directive_next(d, "virtual_server")) {
                        const struct directive *protocol = directive_use(d, "protocol");
                        const char *key = arena_format(&k->im->arena, "%s %s", directive_text(k->im, d),
                                                       protocol ? directive_word(protocol, 1) : "");
                        struct directive *before = names_find(&seen, key);
                        if (before) {
                                if (!same(before->first, d->first))
                                        remark(k->im, REMARK_LEFT, d->at, NULL,
                                               "this definition of virtual_server %.100s is not imported, because "
                                               "it differs from the definition at %.200s:%d; haven uses that other "
                                               "definition on all nodes",
                                               directive_text(k->im, d), before->at.file, before->at.line);
                                directive_use_all(d);
                                continue;
                        }
                        names_put(&seen, key, d);
                        struct lvs l = {.k = k, .node = n, .server = d, .pools.arena = &k->im->arena};
                        draft_server(&l);
                }
        for (int n = 1; n < k->node_count; n++)
                for (struct directive *d = directive_use(k->node[n].conf, "virtual_server_group"); d;
                     d = directive_next(d, "virtual_server_group"))
                        directive_use_all(d);
}
