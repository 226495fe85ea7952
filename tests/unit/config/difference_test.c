/* What a reload would change, in the words of `haven reload`, and what a running cluster refuses to take. */
#include "config/output/diff.h"

#include "base/text.h"
#include "config/schema/schema.h"
#include "files.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define CLUSTER "cluster c { }\n"
#define NODES   "node a { address = 10.0.0.1 }\nnode b { address = 10.0.0.2 }\n"
#define GROUP   "group g {\nnodes = {a, b}\naddress 10.0.0.9/24 { }\nservice s { }\n"
#define CHECK   "check http { url = http://10.0.0.9/ }\n"
#define ALERT   "alert exec { command = /bin/page }\n"
#define WATCH   "watch w {\nhosts = 10.0.0.7\nservice s {\ncheck tcp { port = 1 }\n}\n}\n"
#define ALL     CLUSTER NODES GROUP CHECK "}\n" ALERT

static const struct row {
        const char *fresh;
        const char *told;    /* against ALL */
        const char *refused; /* what cannot change; NULL: it can be reloaded */
} rows[] = {
        {ALL, "", nullptr},
        {"# another\n" ALERT GROUP CHECK "}" NODES CLUSTER, "", nullptr},
        {"cluster c { start-wait = 5s }" NODES GROUP CHECK "}" ALERT, "cluster: start-wait 10s -> 5s\n",
         nullptr},
        {"cluster c { key = /k }" NODES GROUP CHECK "}" ALERT, "cluster: key /etc/haven/key -> /k\n",
         nullptr},
        {"cluster d { }" NODES GROUP CHECK "}" ALERT, "cluster: name c -> d\n", "the cluster name"},
        {"cluster c { port = 7000 }" NODES GROUP CHECK "}" ALERT, "cluster: port 694 -> 7000\n",
         "the cluster port"},
        {"cluster c { profile = fast }" NODES GROUP CHECK "}" ALERT,
         "cluster: heartbeat 100ms -> 20ms\ncluster: dead 500ms -> 100ms\ncluster: warn 300ms -> 60ms\n",
         nullptr},
        {CLUSTER NODES "arbiter ping { target = 10.0.0.254 }" GROUP CHECK "}" ALERT,
         "arbiter: none -> ping\narbiter: target {} -> {10.0.0.254}\n", nullptr},
        {CLUSTER NODES "node x { address = 10.0.0.3 }" GROUP CHECK "}" ALERT, "node x: added\n", nullptr},
        {CLUSTER "node a { address = 10.0.0.1 }\nnode b { address = 10.0.0.7 }" GROUP CHECK "}" ALERT,
         "node b: address {10.0.0.2} -> {10.0.0.7}\n", nullptr},
        {CLUSTER NODES GROUP CHECK "initial-state = maintenance }" ALERT,
         "group g: initial-state (none) -> maintenance\n", nullptr},
        {CLUSTER NODES GROUP CHECK "failback = manual }" ALERT, "group g: failback auto -> manual\n",
         nullptr},
        {CLUSTER NODES "group g {\nnodes = {b, a}\naddress 10.0.0.9/24 { }\nservice s { }\n" CHECK "}" ALERT,
         "group g: nodes {a, b} -> {b, a}\n", nullptr},
        {CLUSTER NODES "group g {\nnodes = {a, b}\nservice s { }\naddress 10.0.0.9/24 { }\n" CHECK "}" ALERT,
         "group g: address 10.0.0.9/24 moved in the start order\n", nullptr},
        {CLUSTER NODES "group g {\nnodes = {a, b}\nservice s { warm = yes }\naddress 10.0.0.9/24 { }\n" CHECK
                       "}" ALERT,
         "group g, service s: warm no -> yes\ngroup g: address 10.0.0.9/24 moved in the start order\n",
         nullptr},
        {CLUSTER NODES "group g {\nnodes = {a, b}\naddress 10.0.0.8/24 { }\nservice s { }\n" CHECK "}" ALERT,
         "group g: address 10.0.0.9/24 removed\ngroup g: address 10.0.0.8/24 added\n", nullptr},
        {CLUSTER NODES GROUP "check http {\nurl = http://10.0.0.9/\nfall = 5\n} }" ALERT,
         "group g, check http: fall 3 -> 5\n", nullptr},
        {CLUSTER NODES GROUP "check tcp {\naddress = 10.0.0.9\nport = 80\n} }" ALERT,
         "group g: check http removed\ngroup g: check tcp added\n", nullptr},
        {CLUSTER NODES GROUP CHECK "}\ngroup h {\nnodes = a\nservice h { }\n}" ALERT, "group h: added\n",
         nullptr},
        {CLUSTER NODES ALERT, "group g: removed\n", nullptr},
        {CLUSTER "node a {\naddress = 10.0.0.1\ncheck tcp {\naddress = 10.0.0.5\nport = 1\n}\n}\n"
                 "node b { address = 10.0.0.2 }\n" GROUP CHECK "}\n" ALERT,
         "node a: check tcp added\n", nullptr},
        {ALL WATCH, "watch w: added\n", nullptr},
        {ALL "alert mail { to = root }", "alert mail: added\n", nullptr},
        {CLUSTER NODES GROUP CHECK "}", "alert exec: removed\n", nullptr},
        {CLUSTER NODES GROUP CHECK "}\nalert exec {\ncommand = /bin/page\non = split\n}",
         "alert exec: on {down, up, moved, split, blocked, failing, flapping, fenced, quorum, acknowledged, "
         "unknown} "
         "-> "
         "{split}\n",
         nullptr},
};

#define SECRETS(n)                                                                                           \
        CLUSTER "node a { address = 10.0.0.1 }\n"                                                            \
                "fence f { agent = fence_apc  node = a  option = {\"ip=10.0.0.1\", \"passwd=Hid" n "\"} }\n" \
                "group g {\nnodes = a\n"                                                                     \
                "process p { command = /bin/p  environment = \"PGPASSWORD=Hid" n "\" }\n"                    \
                "check smtp { address = 10.0.0.9  user = u  password = \"Hid, " n " }\" }\n"                 \
                "check radius { address = 10.0.0.9  user = u  password = Hid" n "  secret = Hid" n " }\n"    \
                "check http { url = \"http://u:Hid" n "@10.0.0.9/?token=Hid" n "\""                          \
                "  header = \"X-Key: Hid" n "\" }\n"                                                         \
                "check command { command = \"/bin/look -H 10.0.0." n " --password Hid" n                     \
                " -pHid -p 80 -C Hid -a u:Hid\" }\n}\n"                                                      \
                "alert webhook { url = https://hooks.example.org/Hid" n                                      \
                "  header = \"Authorization: Bearer Hid" n "\" }\n"

static void secrets_are_masked(void **state)
{
        struct config *old = parsed(SECRETS("1")), *fresh = parsed(SECRETS("2"));
        char *told = nullptr, *shown = nullptr;
        size_t size;
        FILE *to = open_memstream(&told, &size);

        assert_int_equal(config_diff(old, fresh, to), 10);
        fclose(to);
        assert_string_equal(told, "fence f: option: changed\n"
                                  "group g, process p: environment: changed\n"
                                  "group g, check command: command /bin/look -H 10.0.0.1 --password *** "
                                  "-p*** -p 80 -C *** -a *** -> "
                                  "/bin/look -H 10.0.0.2 --password *** -p*** -p 80 -C *** -a ***\n"
                                  "group g, check http: url: changed\n"
                                  "group g, check http: header: changed\n"
                                  "group g, check radius: password: changed\n"
                                  "group g, check radius: secret: changed\n"
                                  "group g, check smtp: password: changed\n"
                                  "alert webhook: url: changed\n"
                                  "alert webhook: header: changed\n");
        to = open_memstream(&shown, &size);
        config_print_masked(fresh, to);
        fclose(to);
        assert_null(strstr(shown, "Hid"));
        assert_non_null(strstr(shown, "option = {ip=***, passwd=***}"));
        free(told);
        free(shown);
        config_free(old);
        config_free(fresh);
}

#define OPTIONS(n)                                                                                           \
        "cluster c { }\nnode a { address = 10.0.0.1 }\ngroup g { nodes = {a}\n"                              \
        "ocf share { agent = heartbeat:Filesystem  fstype = cifs  directory = /mnt\n"                        \
        "options = \"username=app" n ",password=Hid,Hid" n "\"  device = \"smb://app:Hid" n "@files/x\"\n"   \
        "other = \"http://files:80/a,b=c\" }\n"                                                              \
        "filesystem /srv { device = /dev/sdb  options = \"noatime,passwd=Hid" n "\" } }\n"

static void secrets_among_options_are_hidden(void **state)
{
        struct config *old = parsed(OPTIONS("1")), *fresh = parsed(OPTIONS("2"));
        char *shown = nullptr;
        size_t size;
        FILE *to = open_memstream(&shown, &size);

        assert_int_equal(config_diff(old, fresh, to), 3);
        config_print_masked(fresh, to);
        fclose(to);
        assert_null(strstr(shown, "Hid"));
        assert_non_null(strstr(shown, "ocf share: device: changed\n"));
        assert_non_null(strstr(shown, "options = username=app2,password=***\n"));
        assert_non_null(strstr(shown, "options = noatime,passwd=***\n"));
        assert_non_null(strstr(shown, "other = \"http://files:80/a,b=c\"\n"));
        free(shown);
        config_free(old);
        config_free(fresh);
}

/* Nodes of both releases form a cluster only while they agree on this. released/digests was written by the
 * first one (0.1.0), and is never written anew. */
static void the_first_release_has_the_same_digests(void **state)
{
        char name[128];
        unsigned long long digest;
        unsigned members, arbiter;
        size_t count = 0;

        assert_int_equal(chdir(SOURCE "/released"), 0);
        FILE *from = fopen("digests", "re");
        assert_non_null(from);
        for (; fscanf(from, "%127s %llx %x %x", name, &digest, &members, &arbiter) == 4; count++) {
                struct config *c = loaded(name);
                if (c->digest != digest)
                        fail_msg("%s: another digest: see words.h", name);
                assert_int_equal(c->members_digest, members);
                assert_int_equal(c->arbiter_digest, arbiter);
                config_free(c);
        }
        fclose(from);
        assert_int_equal(count, 11);
}

/* What a newer setting or default is compared with must be what is printed. */
static void defaults_of_newer_settings_are_written_as_they_are_printed(void **state)
{
        const struct config_setting *w;

        for (size_t i = 0; (w = schema_setting_at(i)); i++) {
                static char object[65536];
                char why[256];
                struct setting_target at = {.object = object};
                if (!w->original_default || w->default_value[0] == '\0' || w->default_value[0] == '<')
                        continue;
                memset(object, 0, sizeof(object));
                assert_int_equal(w->type->parse(w, &at, w->default_value, why, sizeof(why)), 0);
                char *text = config_format_setting(w, &at);
                if (strcmp(text, w->original_default) !=
                    0) /* some are printed only beside the word that they go with */
                        assert_string_equal(text, w->default_value);
                free(text);
                if (w->type->destroy)
                        w->type->destroy(w, &at);
        }
}

static size_t lines(const char *text)
{
        size_t n = 0;

        for (; *text; text++)
                n += *text == '\n';
        return n;
}

static void each_change_is_reported_in_one_line(void **state)
{
        struct config *old = parsed(ALL);

        for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
                struct config *fresh = parsed(rows[i].fresh);
                char *told = nullptr;
                size_t size = 0;
                FILE *to = open_memstream(&told, &size);
                int count = config_diff(old, fresh, to);
                fclose(to);
                assert_string_equal(told, rows[i].told);
                assert_int_equal(count, lines(told));
                assert_int_equal(count == 0, fresh->digest == old->digest);
                free(told);
                config_free(fresh);
        }
        config_free(old);
}

/* An earlier release has one digest for all of these, so it is one. */
static void naming_the_default_times_is_a_change(void **state)
{
        static const char *const named[] = {"profile = default", "heartbeat = 100ms", "dead = 500ms",
                                            "warn = 300ms"};
        struct config *old = parsed(ALL);
        char text[1024];

        assert_true(old->timing_unset);
        for (size_t i = 0; i < ARRAY_SIZE(named); i++) {
                text_format(text, sizeof(text), "cluster c { %s }" NODES GROUP CHECK "}" ALERT, named[i]);
                struct config *fresh = parsed(text);
                char *told = nullptr;
                size_t size = 0;
                FILE *to = open_memstream(&told, &size);
                assert_int_equal(config_diff(old, fresh, to), 1);
                assert_int_equal(config_diff(fresh, old, to), 1);
                fclose(to);
                assert_string_equal(told, "cluster: heartbeat and dead are now set explicitly\ncluster: "
                                          "heartbeat and dead are no longer set explicitly\n");
                assert_true(fresh->digest == old->digest);
                free(told);
                config_free(fresh);
        }
        config_free(old);
}

static void saved_configuration_is_identical(void **state)
{
        static const char *const files[] = {ALL, "cluster c { profile = default }" NODES,
                                            "cluster c { profile = auto }" NODES};

        for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
                struct config *c = parsed(files[i]);
                char *text = config_reparsable_text(c);
                struct config *back = parsed(text);
                assert_int_equal(config_diff(c, back, stderr), 0);
                assert_true(back->digest == c->digest);
                free(text);
                config_free(back);
                config_free(c);
        }
}

static void configuration_is_saved_after_the_removal_of_a_node(void **state)
{
        struct config *c = parsed(ALL);
        const uint32_t ids[] = {c->node[1].id, 12345, c->node[0].id};

        assert_int_equal(config_renumber_nodes(c, ids, ARRAY_SIZE(ids)), 0);
        char *text = config_reparsable_text(c);
        struct config *back = parsed(text);
        assert_string_equal(back->text, c->text);
        free(text);
        config_free(back);
        config_free(c);
}

#define TIMED(timeout)                                                                                       \
        CLUSTER NODES GROUP "check tcp { address = 10.0.0.9  port = 1 " timeout "} director d {"             \
                            "pool p { real 10.1.0.1:80 { } check tcp { " timeout                             \
                            "} } virtual 10.0.0.9:80 { pool = p } } }" WATCH

static void default_timeout_is_saved_and_has_the_same_digest(void **state)
{
        struct config *unset = parsed(TIMED("")), *set = parsed(TIMED("timeout = 1s "));
        char *text = config_reparsable_text(unset);
        struct config *back = parsed(text);

        assert_true(unset->digest == set->digest && unset->group[0].digest == set->group[0].digest);
        assert_true(back->group[0].check[0].patient && !set->group[0].check[0].patient);
        assert_false(unset->watch[0].service[0].check[0].check[0]->patient);
        assert_int_equal(config_diff(unset, back, stderr), 0);
        assert_int_equal(config_diff(unset, set, stderr), 2);
        free(text);
        config_free(back);
        config_free(set);
        config_free(unset);
}

static void change_that_needs_a_restart_is_refused(void **state)
{
        struct config *old = parsed(ALL);

        for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
                struct config *fresh = parsed(rows[i].fresh);
                char *said = nullptr;
                size_t size = 0;
                FILE *to = open_memstream(&said, &size);
                bool possible = config_can_reload(old, fresh, mistakes_to, to);
                fclose(to);
                assert_int_equal(possible, rows[i].refused == nullptr);
                if (rows[i].refused) {
                        assert_non_null(strstr(said, rows[i].refused));
                        assert_non_null(strstr(said, "stop havend on all nodes"));
                } else {
                        assert_string_equal(said, "");
                }
                free(said);
                config_free(fresh);
        }
        config_free(old);
}

static void a_link_stays_if_both_ends_and_its_number_do(void **state)
{
#define TWO(a, b) "cluster c { }\nnode a { address = {" a "} }\nnode b { address = {" b "} }\n"
        static const struct {
                const char *fresh;
                bool stays[2];
        } cases[] = {
                {TWO("10.0.0.1, 10.1.0.1", "10.0.0.2, 10.1.0.2"), {true, true}},
                {TWO("10.0.0.7, 10.1.0.1", "10.0.0.2, 10.1.0.2"), {false, true}},
                {TWO("10.0.0.1, 10.1.0.1", "10.0.0.2, 10.1.0.7"), {true, false}},
                {TWO("10.0.0.1", "10.0.0.2"), {true, false}},
                {TWO("10.1.0.1", "10.1.0.2"), {false, false}},
                {TWO("10.0.0.1, 10.1.0.1, 10.2.0.1", "10.0.0.2, 10.1.0.2, 10.2.0.2"), {true, true}},
        };
        struct config *old = parsed(cases[0].fresh);

        for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
                struct config *fresh = parsed(cases[i].fresh);
                assert_int_equal(config_links_equal(old, fresh), i == 0);
                for (int link = 0; link < 2; link++) {
                        assert_int_equal(config_link_is_unchanged(old, fresh, link, 0, 1),
                                         cases[i].stays[link]);
                        assert_int_equal(config_link_is_unchanged(old, fresh, link, 1, 0),
                                         cases[i].stays[link]);
                }
                config_free(fresh);
        }
        config_free(old);
}

static void changed_groups_and_resources_are_detected(void **state)
{
        struct config *old = parsed(ALL), *same = parsed(ALL),
                      *other = parsed(CLUSTER NODES GROUP CHECK "restart = \"1 in 5m\" }" ALERT),
                      *warm = parsed(CLUSTER NODES "group g {\nnodes = {a, b}\naddress 10.0.0.9/24 { }\n"
                                                   "service s { warm = yes }\n" CHECK "}" ALERT);
        const struct config_group *g = &old->group[0];

        assert_int_equal(config_diff(old, same, nullptr), 0);
        assert_int_not_equal(config_diff(old, other, nullptr), 0);
        assert_int_not_equal(config_diff(old, warm, nullptr), 0);
        assert_true(config_resource_equal(&g->resource[0], &warm->group[0].resource[0]));
        assert_false(config_resource_equal(&g->resource[1], &warm->group[0].resource[1]));
        assert_false(config_resource_equal(&g->resource[0], &g->resource[1]));
        config_free(old);
        config_free(same);
        config_free(other);
        config_free(warm);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(each_change_is_reported_in_one_line),
                cmocka_unit_test(naming_the_default_times_is_a_change),
                cmocka_unit_test(saved_configuration_is_identical),
                cmocka_unit_test(configuration_is_saved_after_the_removal_of_a_node),
                cmocka_unit_test(default_timeout_is_saved_and_has_the_same_digest),
                cmocka_unit_test(change_that_needs_a_restart_is_refused),
                cmocka_unit_test(secrets_are_masked),
                cmocka_unit_test(secrets_among_options_are_hidden),
                cmocka_unit_test(the_first_release_has_the_same_digests),
                cmocka_unit_test(defaults_of_newer_settings_are_written_as_they_are_printed),
                cmocka_unit_test(a_link_stays_if_both_ends_and_its_number_do),
                cmocka_unit_test(changed_groups_and_resources_are_detected),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
