/* Shows that a resource type needs only its own directory (marker/) and a line in the table of types. This
 * test links the same libraries as haven-core; only the two arrays that the table generates are compiled
 * again. */
#include "../../config/files.h"
#include "stage.h"

#include "base/text.h"
#include "config/output/diff.h"
#include "config/resource_type.h"
#include "resource/engine/resource_ops.h"

#include <stdlib.h>
#include <string.h>

static const char *with_marker(const char *settings)
{
        static char text[512];

        text_format(text, sizeof(text),
                    "cluster test { }\nnode alpha { address = 10.0.0.1 }\n"
                    "group g { nodes = alpha\nmarker m { %s } }\n",
                    settings);
        return text;
}

static void is_parsed_and_printed(void **state)
{
        struct config *c = parsed(with_marker("path = /srv/m  lines = {a, b}")), *again = parsed(c->text);

        assert_int_equal(c->group[0].resource[0].kind, RESOURCE_MARKER);
        assert_non_null(strstr(c->text, "    marker m {\n        path = /srv/m\n        lines = {a, b}\n"));
        assert_int_equal(c->digest, again->digest);
        config_free(c);
        config_free(again);
}

static void assert_rejected(const char *settings, const char *message)
{
        char errors[1024] = "";
        FILE *to = fmemopen(errors, sizeof(errors), "w");

        assert_null(config_parse(with_marker(settings), "test", mistakes_to, to));
        fclose(to);
        assert_non_null(strstr(errors, message));
}

static void is_validated(void **state)
{
        assert_rejected("", "test:4: marker m: the required setting 'path' is missing");
        assert_rejected("path = /srv/m  line = a", "did you mean lines?");
        assert_rejected("path = /proc/m", "test:4: marker m: cannot create a file in /proc");
}

static void assert_change(const char *settings, const char *difference, bool keeps_running)
{
        struct config *a = parsed(with_marker("path = /srv/m")), *b = parsed(with_marker(settings));
        char text[256] = "";
        FILE *to = fmemopen(text, sizeof(text), "w");

        assert_int_equal(config_diff(a, b, to), 1);
        fclose(to);
        assert_string_equal(text, difference);
        assert_int_not_equal(a->digest, b->digest);
        assert_int_equal(resource_configs_compatible(a->group[0].resource, b->group[0].resource),
                         keeps_running);
        config_free(a);
        config_free(b);
}

static void is_compared(void **state)
{
        assert_change("path = /srv/n", "group g, marker m: path /srv/m -> /srv/n\n", false);
        assert_change("path = /srv/m  stop-timeout = 5s", "group g, marker m: stop-timeout 1m -> 5s\n", true);
}

static void is_started_and_stopped(void **state)
{
        static struct stage s;
        char settings[128];

        stage_init(&s, false);
        text_format(settings, sizeof(settings), "path = %s/m  lines = {a, b}", s.directory);
        struct config *c = parsed(with_marker(settings));
        s.resource[s.group.resource_count++] = c->group[0].resource[0];
        stage_open(&s);
        config_free(c); /* The driver has its own copy of the list. */
        engine_start_group(s.engine, 0, (struct engine_epoch){1, 1}, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_STARTED);
        assert_string_equal(stage_read(&s, "m"), "a, b");
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        assert_false(stage_flagged(&s, "m"));
        stage_done(&s);
}

static void every_driver_matches_its_descriptor(void **state)
{
        for (size_t k = 0; k < resource_type_count; k++) {
                const struct resource_type *type = resource_types[k];

                assert_string_equal(type->name, resource_drivers[k]->name);
                assert_non_null(type->same_instance);
                assert_int_equal(type->freeze == FREEZE_BY_CGROUP, resource_drivers[k]->freeze != nullptr);
                assert_int_equal(type->is_replicated, resource_drivers[k]->set_replication != nullptr);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(is_parsed_and_printed),
                cmocka_unit_test(is_validated),
                cmocka_unit_test(is_compared),
                cmocka_unit_test_teardown(is_started_and_stopped, stage_clear),
                cmocka_unit_test(every_driver_matches_its_descriptor),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
