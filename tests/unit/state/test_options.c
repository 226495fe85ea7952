#include "state/options.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <string.h>
#include <unistd.h>

#define ARGS_MAX 12

struct run {
        enum options_result result;
        struct daemon_options options;
        char out[2048];
        char errors[512];
};

static struct run parse(const char *const *args)
{
        struct run r = {0};
        char *argv[ARGS_MAX + 2] = {(char *)"havend"};
        int argc = 1;

        while (args[argc - 1]) {
                argv[argc] = (char *)args[argc - 1];
                argc++;
        }
        FILE *out = fmemopen(r.out, sizeof(r.out), "w"), *errors = fmemopen(r.errors, sizeof(r.errors), "w");
        r.result = options_parse(argc, argv, out, errors, &r.options);
        fclose(out);
        fclose(errors);
        return r;
}

static void options_are_parsed_and_forwarded(void **state)
{
        const char *const args[] = {"-c", "/a/b",           "-n",   "beta", "-f", "--run-dir",
                                    "/r", "--state-dir=/s", nullptr};
        char *handed[OPTIONS_ARGV_SIZE];
        struct run r = parse(args);

        assert_int_equal(r.result, OPTIONS_RUN);
        assert_string_equal(r.options.config, "/a/b");
        assert_string_equal(r.options.node, "beta");
        assert_true(r.options.foreground);
        assert_string_equal(r.options.run_dir, "/r");
        assert_string_equal(r.options.state_dir, "/s");

        options_to_argv(&r.options, "havend", handed);
        struct run again = parse((const char *const *)handed + 1);
        assert_memory_equal(&again.options, &r.options, sizeof(r.options));
}

static void defaults_are_the_host_name_and_standard_paths(void **state)
{
        const char *const args[] = {nullptr};
        char host[256] = "";
        struct run r = parse(args);

        gethostname(host, sizeof(host) - 1);
        if (r.result == OPTIONS_INVALID) { /* this host's name cannot be a node's: then it must say so */
                assert_non_null(strstr(r.errors, "-n"));
                return;
        }
        assert_string_equal(r.options.node, host);
        assert_string_equal(r.options.config, PATH_CONFIG_DEFAULT);
        assert_string_equal(r.options.run_dir, PATH_RUN_DEFAULT);
        assert_string_equal(r.options.state_dir, PATH_STATE_DEFAULT);
        assert_false(r.options.foreground);
}

static void a_relative_path_becomes_absolute(void **state)
{
        const char *const args[] = {"-n", "a", "-c", "my.conf", nullptr};
        char here[200], expected[PATH_SIZE];
        struct run r = parse(args);

        assert_non_null(getcwd(here, sizeof(here)));
        snprintf(expected, sizeof(expected), "%s/my.conf", here);
        assert_string_equal(r.options.config, expected);
}

static void invalid_argument_is_named(void **state)
{
        static const struct {
                const char *args[4];
                const char *says;
        } rows[] = {
                {{"-n", "a b", nullptr}, "'a b'"},
                {{"-n", "-x", nullptr}, "'-x'"},
                {{"-n", "abcdefghijklmnopqrstuvwxyz0123456789", nullptr}, "31 letters"},
                {{"-c", nullptr}, "'-c' requires a value"},
                {{"-c", "", nullptr}, "configuration ''"},
                {{"--run-dri", "x", nullptr}, "unknown option '--run-dri'"},
                {{"-z", nullptr}, "unknown option '-z'"},
                {{"-f", "web", nullptr}, "unexpected argument 'web'"},
        };

        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                struct run r = parse(rows[i].args);
                assert_int_equal(r.result, OPTIONS_INVALID);
                if (!strstr(r.errors, rows[i].says))
                        fail_msg("expected '%s' in: %s", rows[i].says, r.errors);
        }
}

static void help_and_version_are_answered(void **state)
{
        const char *const help[] = {"--help", nullptr}, *const version[] = {"--version", nullptr};
        struct run r = parse(help);

        assert_int_equal(r.result, OPTIONS_DONE);
        assert_non_null(strstr(r.out, "--state-dir"));
        r = parse(version);
        assert_int_equal(r.result, OPTIONS_DONE);
        assert_string_equal(r.out, "havend " HAVEN_VERSION "\n");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(options_are_parsed_and_forwarded),
                cmocka_unit_test(defaults_are_the_host_name_and_standard_paths),
                cmocka_unit_test(a_relative_path_becomes_absolute),
                cmocka_unit_test(invalid_argument_is_named),
                cmocka_unit_test(help_and_version_are_answered),
        };

        return cmocka_run_group_tests_name("options", tests, nullptr, nullptr);
}
