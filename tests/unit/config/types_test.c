/* Pins the configuration digest of every resource type, and which changes replace a running resource. Nodes
 * of different releases compare these digests, so an existing value must never change. */
#include "files.h"

#include "base/text.h"
#include "config/resource_type.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define PAIR       "nodes = {a, b}"
#define EVERYWHERE "nodes = {a, b, c}  everywhere = yes"

struct example {
        const char *group, *section, *required;
        const char *reloadable;   /* Settings that a running resource adopts. */
        const char *replacing[8]; /* Settings of which each one replaces a running resource. */
        uint64_t digest[2];       /* With the required settings, and with all of the above. */
};

static const struct example examples[] = {
        {PAIR,
         "address 10.0.0.9/24",
         "",
         "probe = no  broadcast = 10.0.0.127  announce-interval = 5s  announce-repeat = 2  table = 7 "
         "route = \"10.1.0.0/16 via 10.0.0.254\"",
         {"device = eth1", "mac = 02:00:00:00:01:01", "verify = 10.0.0.254"},
         {0x52edb083b375058e, 0x32c5dd71ecc21ff4}},
        {PAIR,
         "address 10.0.0.9/24",
         "",
         "label = v",
         {"provider = aws-private  provider-region = r"},
         {0x52edb083b375058e, 0xb339eec6fe71f1d3}},
        {PAIR,
         "address 10.9.0.9/32",
         "device = lo",
         "",
         {"bgp = frr  bgp-sessions = up"},
         {0x069df3bcf3c4729c, 0xaca57f2fcc14795b}},
        {PAIR,
         "service web",
         "",
         "start-timeout = 5s  stop-timeout = 6s",
         {"warm = yes"},
         {0xc3c9ae1df581dde3, 0x6c26659202591ede}},
        {PAIR,
         "process p",
         "command = /bin/p",
         "ready-after = 1s",
         {"user = u", "directory = /srv", "environment = \"A=b\"", "stop-signal = INT", "resumable = yes"},
         {0x522802c74a703c23, 0xdbad9e84be6725cb}},
        {PAIR,
         "script s",
         "command = /bin/s",
         "status-interval = 3s  status-timeout = 2s",
         {"style = heartbeat"},
         {0x0b5229cf0d327818, 0x0ab9b275f87360e9}},
        {PAIR,
         "director d",
         "pool p { real 10.0.1.1:80 { } }  virtual 10.0.0.9:80 { pool = p }",
         "virtual 10.0.0.9:81 { pool = p }",
         {"sync-interface = eth1", "sync-id = 3", "sweep = yes"},
         {0x442c45941e51a666, 0xbc08fd5d968515fd}},
        {PAIR,
         "postgresql db",
         "data = /srv/db",
         "port = 5433  config = /etc/db  programs = /opt/db  synchronous-strict = yes",
         {"user = u"},
         {0xbf1740b458559125, 0x5a64c98b01d1eaf6}},
        {"nodes = {a, b, c}",
         "mariadb db",
         "data = /srv/db",
         "replication-tls = verify  replication-ca = /etc/ca  delay = \"c=1h\"",
         {"user = u"},
         {0x2e6b2bf345dd1c68, 0x6a9001840cf295ce}},
        {"nodes = {a, b, c}",
         "mysql db",
         "data = /srv/db",
         "replication-tls = verify  replication-ca = /etc/ca  delay = \"c=1h\"",
         {"user = u"},
         {0x332468b665957106, 0x3df75b4b35995998}},
        {PAIR,
         "drbd r",
         "disk = /dev/sdb",
         "device = /dev/drbd1  port = 7790  keep = no",
         {nullptr},
         {0x61384580b14e5715, 0xab80a87ab28fa70c}},
        {PAIR,
         "volume v",
         "paths = {/srv/a, /srv/b}",
         "size = 2G  volume-group = vg0  port = 7790",
         {nullptr},
         {0xd2b04be023714f41, 0xdb40e70c145b1cef}},
        {PAIR,
         "compose shop",
         "file = /srv/shop/compose.yaml",
         "start-timeout = 5s  stop-timeout = 6s",
         {nullptr},
         {0xe1197ee7faf3d31d, 0x5dcf9e80321518fe}},
        {PAIR,
         "ocf o",
         "agent = heartbeat:Dummy",
         "check-level = 10  migration-timeout = 9s",
         {"fake = x", "promotable = yes"},
         {0x53b0e5ed9ccaba66, 0xee9dd298901c02a7}},
        {PAIR,
         "filesystem /srv/f",
         "device = /dev/sdb",
         "key-command = /bin/k",
         {"type = xfs", "options = noatime", "guard = lease  lease = /dev/sdc"},
         {0xfda13643de7d044c, 0xc25c9f40b7ad091c}},
        {PAIR,
         "mirror /srv/m",
         "",
         "loss = 9s  port = 7000  rate = 2M  receivers = r  exclude = x  on-change = /bin/c",
         {nullptr},
         {0x72ad4f4c3bcedd82, 0x1dc362c7de232bae}},
        {EVERYWHERE,
         "gluster v",
         "",
         "arbiter = yes",
         {"mount = /srv/g", "brick = /srv/b", "options = acl"},
         {0x00e0217c5942f778, 0x0919aeff2e092591}},
        {"nodes = a",
         "nfs n",
         "export = /srv/e",
         "monitor-interval = 3s  clients = 10.0.0.0/24  read-only = yes  squash = all",
         {"address = 10.0.0.1", "port = 2050", "state = /srv/s", "lease = 9s"},
         {0xddbebe97077b29b5, 0x03f4b7975aba65ea}},
        {EVERYWHERE,
         "realserver 10.0.0.9",
         "",
         "",
         {"device = eth1"},
         {0x053bce1e44d1cf4b, 0x1d8e929a301f967a}},
        {EVERYWHERE,
         "anycast 10.9.0.9",
         "bgp = bird",
         "bgp-socket = /run/b  bgp-sessions = up",
         {nullptr},
         {0x70333f44e2876f63, 0xa8b2e94daef75643}},
};

static struct config *parse_example(const struct example *e, const char *settings)
{
        char text[2048];

        text_format(text, sizeof(text),
                    "cluster c { }\nnode a { address = 10.0.0.1 }\nnode b { address = 10.0.0.2 }\n"
                    "node c { address = 10.0.0.3 }\ngroup g { %s\n%s { %s\n%s } }\n",
                    e->group, e->section, e->required, settings);
        return parsed(text);
}

static void every_type_keeps_its_digest(void **state)
{
        bool covered[RESOURCE_TYPE_COUNT] = {false};

        for (const struct example *e = examples; e < examples + ARRAY_SIZE(examples); e++) {
                char all[512];
                size_t used = text_format(all, sizeof(all), "%s", e->reloadable);

                for (const char *const *setting = e->replacing; *setting; setting++)
                        used += text_format(all + used, sizeof(all) - used, "\n%s", *setting);
                for (size_t i = 0; i < ARRAY_SIZE(e->digest); i++) {
                        struct config *c = parse_example(e, i ? all : "");

                        assert_int_equal(c->digest, e->digest[i]);
                        covered[c->group[0].resource[0].kind] = true;
                        config_free(c);
                }
        }
        for (size_t k = 0; k < ARRAY_SIZE(covered); k++)
                assert_true(covered[k]);
}

static void assert_reload(const struct example *e, const char *settings, bool keeps_running)
{
        struct config *old = parse_example(e, ""), *changed = parse_example(e, settings);
        const struct config_resource *a = old->group[0].resource, *b = changed->group[0].resource;

        if ((a->warm == b->warm && resource_type_of(a)->same_instance(a, b)) != keeps_running)
                fail_msg("%s: wrong result for %s", e->section, settings);
        config_free(old);
        config_free(changed);
}

static void only_some_settings_replace_a_resource(void **state)
{
        for (const struct example *e = examples; e < examples + ARRAY_SIZE(examples); e++) {
                assert_reload(e, e->reloadable, true);
                for (const char *const *setting = e->replacing; *setting; setting++)
                        assert_reload(e, *setting, false);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(every_type_keeps_its_digest),
                cmocka_unit_test(only_some_settings_replace_a_resource),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
