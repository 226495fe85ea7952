/* The checks of a director's pool: what contradicts itself is refused where somebody writes it, what only works
 * otherwise than it looks is told, and no node that has run with a file stays away after an upgrade. */
#include "config/strict.h"
#include "files.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static const char *with_check(const char *check)
{
        static char text[512];

        snprintf(text, sizeof(text),
                 "cluster c { }\nnode a { address = 10.0.0.1 }\n"
                 "group g { nodes = a  director d { pool p { real 10.0.0.9:80 { }  real 10.0.0.10:80 { }\n"
                 "check %s } virtual 10.0.0.8:80 { pool = p } } }\n",
                 check);
        return text;
}

static void unusual_check_timing_causes_a_warning(void **state)
{
        static const char *const cases[][2] = {
                {"tcp { interval = 2s  timeout = 5s  fall = 3 }",
                 "f:4: check tcp: timeout 5s is longer than interval 2s, so an unresponsive server is "
                 "checked only every 5s and stays in the pool for 15s before it is marked down; decrease "
                 "'timeout' to detect the failure sooner\n"},
                {"tcp { interval = 2s  quick = 5s }",
                 "f:4: check tcp: the recheck interval (quick = 5s) has no effect, because it is longer "
                 "than the normal interval (2s); decrease or remove 'quick'\n"},
                {"tcp { interval = 5s  timeout = 5s  quick = 1s }", nullptr},
        };

        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                struct config *c = config_parse(with_check(cases[i][0]), "f", mistakes_to, stderr);
                assert_non_null(c);
                if (cases[i][1])
                        assert_string_equal(c->warnings, cases[i][1]);
                else
                        assert_null(c->warnings);
                config_free(c);
        }
}

static void contradiction_is_refused_in_strict_mode(void **state)
{
        const char *text = with_check("smtp { verify = yes }");
        char *said = nullptr;
        size_t size = 0;
        FILE *to = open_memstream(&said, &size);

        assert_null(config_parse(text, "f", mistakes_to, to));
        fclose(to);
        assert_string_equal(
                said, "f:4: check smtp: the 'verify' setting requires TLS, because it validates the server's "
                      "certificate; add tls = starttls\n");
        free(said);
        config_set_strict(false);
        struct config *c = parsed(text);
        config_set_strict(true);
        config_free(c);
}

/* The errors for a director with `count` real servers in two pools. The caller frees them. */
static char *errors_of_director(const char *backend, const char *settings, int count)
{
        char *text = nullptr, *errors = nullptr;
        size_t size = 0;
        FILE *to = open_memstream(&text, &size);

        fprintf(to,
                "cluster c { }\nnode a { address = 10.0.0.1 }\ngroup g { nodes = a  director d { backend = %s\n"
                "virtual 10.0.0.8:80 { pool = {p, q}  %s }\npool p { real 10.2.0.1:80 { } }\npool q {\n",
                backend, settings);
        for (int i = 1; i < count; i++)
                fprintf(to, "real 10.1.%d.%d:80 { }\n", i / 250, i % 250 + 1);
        fputs("} } }\n", to);
        fclose(to);
        to = open_memstream(&errors, &size);
        config_free(config_parse(text, "f", mistakes_to, to));
        fclose(to);
        free(text);
        return errors;
}

static void nft_limits_the_servers_of_a_service(void **state)
{
        static const struct {
                const char *backend, *settings;
                int count;
                const char *error;
        } cases[] = {
                {"nft", "scheduler = mh", 508, nullptr},
                {"nft", "scheduler = mh", 509,
                 "f:4: virtual 10.0.0.8:80 has 509 real servers, but backend = nft supports at most 508 with "
                 "scheduler = mh; remove servers or use backend = ipvs\n"},
                {"nft", "scheduler = sh  fallback = 127.0.0.1:80", 507, nullptr},
                {"nft", "scheduler = sh  fallback = 127.0.0.1:80", 508,
                 "509 real servers including the fallback"},
                {"nft", "", 1023, nullptr},
                {"nft", "", 1024, "at most 1023 with scheduler = wrr"},
                {"ipvs", "scheduler = mh", 1024, nullptr},
                {"auto", "scheduler = mh", 1024, nullptr},
        };

        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                char *errors = errors_of_director(cases[i].backend, cases[i].settings, cases[i].count);
                if (cases[i].error ? !strstr(errors, cases[i].error) : errors[0] != '\0')
                        fail_msg("case %zu: '%s'", i, errors);
                free(errors);
        }
}

/* Earlier releases accepted such a file, so havend must still start with it. */
static void the_nft_limit_does_not_prevent_a_start(void **state)
{
        config_set_strict(false);
        char *errors = errors_of_director("nft", "scheduler = mh", 509);
        config_set_strict(true);
        assert_string_equal(errors, "");
        free(errors);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(unusual_check_timing_causes_a_warning),
                cmocka_unit_test(contradiction_is_refused_in_strict_mode),
                cmocka_unit_test(nft_limits_the_servers_of_a_service),
                cmocka_unit_test(the_nft_limit_does_not_prevent_a_start),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
