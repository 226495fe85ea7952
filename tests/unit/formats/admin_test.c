/* The coordinator of `haven apply` reads a recorded response. The lab replays the requests. */
#include "recording.h"

#include "base/json.h"
#include "tools/admin/change/prediction.h"

#include <string.h>

#define GROUP(nodes)                                                                                         \
        "cluster lab { }\nnode alpha { address = 10.0.0.1 }\nnode beta { address = 10.0.0.2 }\n"             \
        "group web { nodes = {" nodes "}  address 10.0.0.111/24 { } }\n"

static void ignore_error(void *user, const char *file, int line, const char *text)
{
}

static void test_predicted_placement(void **state)
{
        json_auto_t *response =
                json_loads(recording_get_nth("4301bd2a/admin-apply.txt", "response", 2).text, 0, nullptr);
        auto_config struct config *both =
                config_parse(GROUP("alpha, beta"), "haven.conf", ignore_error, nullptr);
        auto_config struct config *on_beta = config_parse(GROUP("beta"), "haven.conf", ignore_error, nullptr);
        static struct service_watch watch = {.count = 1, .group[0].name = "web"};
        json_auto_t *status = json_pack("{s:[{s:s, s:s, s:s}]}", "groups", "name", "web", "node", "beta",
                                        "running_on", "beta");
        json_auto_t *unchanged = json_object();
        static struct admin_session s = {.count = 2};
        char why[ADMIN_ERROR_SIZE];

        s.config = both;
        s.status = status;
        s.node[1].response = response;
        assert_true(admin_judge_start_obstacles(&s, both, &watch, why));
        assert_false(admin_judge_start_obstacles(&s, on_beta, &watch, why));
        assert_non_null(strstr(why, "on beta: in standby"));

        json_auto_t *effects = admin_predict_effects(&s, both, unchanged);
        assert_string_equal(json_get_string(json_array_get(effects, 0), "effect"), "moves");
        assert_non_null(strstr(json_get_string(json_array_get(effects, 0), "text"), "to alpha"));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_predicted_placement),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
