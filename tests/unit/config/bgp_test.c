/* The settings for BGP: what is accepted, how it is printed, and what is refused. */
#include "base/text.h"
#include "config/resource_type.h"
#include "files.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static const char *with_group(const char *body)
{
        static char text[1024];

        text_format(text, sizeof(text),
                    "cluster c { }\nnode a { address = 10.0.0.1 }\ngroup g { nodes = a\n%s }\n", body);
        return text;
}

static void the_settings_survive_printing(void **state)
{
        static const char *const bodies[] = {
                "address 192.0.2.1/32 { bgp = frr  bgp-socket = /run/x  bgp-sessions = {eth0, fd00::1} }",
                "everywhere = yes  anycast 2001:db8::1 { bgp = frr  bgp-socket = /run/x  bgp-sessions = {eth0, fd00::1} }",
        };

        for (size_t i = 0; i < ARRAY_SIZE(bodies); i++) {
                struct config *first = parsed(with_group(bodies[i])), *again = parsed(first->text);
                const struct config_bgp *bgp = config_resource_bgp(&again->group[0].resource[0]);

                assert_int_equal(bgp->daemon, BGP_FRR);
                assert_string_equal(config_bgp_socket(bgp), "/run/x");
                assert_string_equal(bgp->sessions, "eth0,fd00::1");
                assert_true(first->digest == again->digest);
                config_free(first);
                config_free(again);
        }
}

static void an_address_without_bgp_is_printed_as_before(void **state)
{
        struct config *plain = parsed(with_group("address 10.0.0.9/24 { }"));
        struct config *stated = parsed(with_group("address 10.0.0.9/24 { bgp = no }"));

        assert_null(strstr(plain->text, "bgp"));
        assert_true(plain->digest == stated->digest);
        config_free(plain);
        config_free(stated);
}

static void errors_name_their_cause(void **state)
{
        static const char *const cases[][2] = {
                {"address 192.0.2.1/24 { bgp = bird }", "use the prefix length /32"},
                {"address 2001:db8::1/64 { bgp = bird }", "use the prefix length /128"},
                {"address 192.0.2.1/32 { bgp = bird  device = eth0 }", "remove the 'device' setting"},
                {"address 192.0.2.1/32 { bgp = bird  table = 7 }", "'table' does not apply"},
                {"address 192.0.2.1/32 { bgp = quagga }", "use no, bird or frr"},
                {"address 192.0.2.1/32 { bgp-socket = /run/x }", "'bgp-socket' requires bgp"},
                {"address 192.0.2.1/32 { bgp = bird  bgp-sessions = \"a' all\" }",
                 "not a valid session name"},
                {"address 192.0.2.1/32 { bgp = bird  bgp-sessions = {a, a} }", "is listed twice"},
                {"address fe80::1/128 { bgp = bird }", "is link-local"},
                {"anycast 192.0.2.1 { bgp = bird }", "set everywhere = yes"},
                {"everywhere = yes  anycast 192.0.2.1 { }", "'bgp'"},
                {"everywhere = yes  anycast 192.0.2.1 { bgp = no }", "use bird or frr"},
                {"everywhere = yes  anycast 192.0.2.1/32 { bgp = bird }", "without a prefix length"},
                {"everywhere = yes  anycast 10.0.0.1 { bgp = bird }", "is the address of a node"},
                {"everywhere = yes  anycast 127.0.0.2 { bgp = bird }", "is a loopback address"},
                {"everywhere = yes  anycast 192.0.2.1 { bgp = bird }  realserver 192.0.2.1 { }",
                 "manages the same address"},
                {"everywhere = yes  address 192.0.2.1/32 { bgp = bird }", "use an 'anycast' resource"},
        };

        for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
                char *said = nullptr;
                size_t size = 0;
                FILE *to = open_memstream(&said, &size);

                assert_null(config_parse(with_group(cases[i][0]), "f", mistakes_to, to));
                fclose(to);
                if (!strstr(said, "f:4: ") || !strstr(said, cases[i][1]))
                        fail_msg("%s: %s", cases[i][0], said);
                free(said);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(the_settings_survive_printing),
                cmocka_unit_test(an_address_without_bgp_is_printed_as_before),
                cmocka_unit_test(errors_name_their_cause),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
