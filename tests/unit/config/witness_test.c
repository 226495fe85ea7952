/* witness.conf as people write it: taken whole, or refused with the lines that are wrong. */
#include "config/witness_config.h"
#include "files.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define NAME "witness.conf"

/* What is said of such a file, each on a line; the caller's to free. */
static char *read_as(const char *text, struct witness_config *ret_config)
{
        char directory[] = "/tmp/haven-witness-XXXXXX", *said = nullptr;
        size_t size = 0;
        FILE *to = open_memstream(&said, &size);

        assert_non_null(mkdtemp(directory));
        assert_int_equal(chdir(directory), 0);
        FILE *file = fopen(NAME, "we");
        assert_non_null(file);
        fputs(text, file);
        fclose(file);
        int error = witness_config_load(NAME, ret_config, mistakes_to, to);
        fclose(to);
        assert_int_equal(error != 0, size > 0);
        unlink(NAME);
        assert_int_equal(chdir("/"), 0);
        rmdir(directory);
        return said;
}

static void all_settings_are_parsed(void **state)
{
        struct witness_config c;
        char *said = read_as("\xef\xbb\xbf# saved by Notepad\r\n"
                             "address = {10.0.0.9, \"fd00::9\"}\r\nport = 6942\r\n"
                             "cluster shop { key = /etc/haven/shop.key } // the first\r\n"
                             "cluster mail { key = /etc/haven/mail.key }\r\n",
                             &c);

        assert_string_equal(said, "");
        assert_int_equal(c.port, 6942);
        assert_int_equal(c.address_count, 2);
        assert_int_equal(c.cluster_count, 2);
        assert_string_equal(c.cluster[1].name, "mail");
        assert_string_equal(c.cluster[1].key_path, "/etc/haven/mail.key");
        free(said);
        said = read_as("cluster shop { key = /etc/haven/shop.key }\n", &c);
        assert_string_equal(said, "");
        assert_int_equal(c.port, WITNESS_PORT);
        free(said);
}

static void errors_have_line_numbers(void **state)
{
        static const struct {
                const char *text, *said;
        } cases[] = {
                {"# one\n# two\n\ncluster shop { key = /etc/haven/shop.key }\ncluster mail { kye = "
                 "/etc/m.key }\n",
                 NAME ":5: unknown setting 'kye'; the cluster section of a witness accepts only 'key'\n" NAME
                      ":5: cluster mail: the 'key' setting must be set to the absolute path of "
                      "the cluster's key file "
                      "(mode 0600)\n"},
                {"port = 010\ncluster a { key = /k }\nport = 1\n",
                 NAME ":1: port: '010' is not a valid port; use a number from 1 to 65535\n" NAME
                      ":3: port is set twice; remove one of the two settings\n"},
                {"cluster a {\n key = /k\n", NAME ":1: this '{' is never closed; add the missing '}'\n"},
                {"address = {10.0.0.9,\n witness}\ncluster a { key = /k }\ncluster a { key = /k }\n",
                 NAME ":2: address: 'witness' is not a valid IP address; write, for example, 10.0.0.9\n" NAME
                      ":4: cluster a is defined twice; remove one of the sections\n"},
                {"port 6941\n", NAME ":1: syntax error at 'port'; write a setting as NAME = VALUE, and quote "
                                     "a value that contains spaces\n"},
                {"listen = 10.0.0.9\n", NAME ":1: unknown keyword 'listen'; a witness configuration accepts "
                                             "only address, port and cluster\n"},
                {"", NAME ":0: no clusters are defined; add cluster NAME { key = /etc/haven/NAME.key }\n"},
        };
        struct witness_config c;

        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                char *said = read_as(cases[i].text, &c);
                assert_string_equal(said, cases[i].said);
                free(said);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(all_settings_are_parsed),
                cmocka_unit_test(errors_have_line_numbers),
        };

        return cmocka_run_group_tests_name("witness.conf", tests, nullptr, nullptr);
}
