/* The settings that haven-cloud gets. The default URLs are compared as text; nothing contacts them. */
#include "net/cloud/account.h"

#include "base/text.h"
#include "config/output/diff.h"
#include "files.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct config *config_with(const char *settings)
{
        char text[1024];

        text_format(
                text, sizeof(text),
                "cluster c { }\nnode a { address = 10.0.0.1 }\ngroup g { nodes = a\n address 10.0.0.9/24 { %s } }\n",
                settings);
        return parsed(text);
}

static struct cloud_request request_for(const char *settings)
{
        struct config *c = config_with(settings);
        struct cloud_request request;

        cloud_request_from_config(&c->group[0].resource[0], "a", &request);
        config_free(c);
        return request;
}

static void the_default_urls_are_those_of_the_providers(void **state)
{
        struct cloud_request r = request_for("provider = hetzner-alias  provider-credentials = /token");

        assert_string_equal(r.account.url, "https://api.hetzner.cloud/v1");
        assert_string_equal(r.account.metadata_url, "http://169.254.169.254/hetzner/v1/metadata");
        r = request_for("provider = aws-private");
        assert_string_equal(r.account.url, "");
        assert_string_equal(r.account.metadata_url, "http://169.254.169.254/latest");
}

static void addresses_with_the_same_api_share_an_account(void **state)
{
        struct cloud_request a = request_for(
                                     "provider = aws-private  provider-url = https://ec2.example.org/"),
                             b = request_for(
                                     "provider = aws-route  provider-route-tables = {rtb-1, rtb-2}  "
                                     "provider-url = https://ec2.example.org  provider-interval = 1m");

        assert_memory_equal(&a.account, &b.account, sizeof(a.account));
        assert_int_equal(b.vip.route_table_count, 2);
        assert_string_equal(b.vip.route_table[1], "rtb-2");
}

static void a_command_keeps_its_words(void **state)
{
        struct cloud_request r = request_for("provider = script  provider-command = \"/bin/move 'a b' c\"");

        assert_int_equal(r.account.command_argc, 3);
        assert_memory_equal(r.account.command, "/bin/move\0a b\0c", 16);
}

static void the_settings_change_the_digest_only_if_they_are_used(void **state)
{
        struct config *plain = config_with(""), *aws = config_with("provider = aws-private"),
                      *stated =
                              config_with("provider = none  provider-interval = 15s  provider-timeout = 2m"),
                      *region = config_with("provider = aws-private  provider-region = eu-west-1"),
                      *printed = parsed(region->text);

        assert_null(strstr(plain->text, "provider"));
        assert_true(plain->digest == stated->digest && plain->digest != aws->digest);
        assert_true(region->digest == printed->digest && region->digest != aws->digest);
        assert_int_equal(config_diff(aws, region, nullptr), 1);
        struct config *all[] = {plain, aws, stated, region, printed};
        for (size_t i = 0; i < ARRAY_SIZE(all); i++)
                config_free(all[i]);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(the_default_urls_are_those_of_the_providers),
                cmocka_unit_test(addresses_with_the_same_api_share_an_account),
                cmocka_unit_test(a_command_keeps_its_words),
                cmocka_unit_test(the_settings_change_the_digest_only_if_they_are_used),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
