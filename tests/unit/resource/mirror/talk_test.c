/* What the core and haven-mirror say to each other arrives as it was meant, and nothing else does. */
#include "mirror/ipc.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static char text[MIRROR_IPC_MESSAGE_MAX];

static void pauses_and_databases_keep_their_format(void **state)
{
        static const char status
                [] = "{\"role\":\"leads\",\"mark\":\"copy\",\"text\":\"\",\"pause\":3,\"database\":\"db\","
                     "\"database_is_known\":true,\"database_on_primary\":true}",
          desired[] =
                  "{\"want\":\"lead\",\"epoch\":\"1.64\",\"owner\":\"\",\"pause\":3,\"services\":\"failed\",\"pause_error\":\"why\"}";
        static struct mirror_status s;
        struct mirror_desired_state w;

        assert_true(mirror_status_decode(status, sizeof(status) - 1, &s));
        assert_true(s.pause == 3 && s.database.is_known && s.database.on_primary);
        assert_string_equal(s.database.text, "db");
        assert_true(mirror_desired_state_decode(desired, sizeof(desired) - 1, &w));
        assert_true(w.pause.request == 3 && w.pause.services == MIRROR_SERVICES_FAILED);
        assert_string_equal(w.pause.why, "why");
}

static void the_clients_of_checks_keep_their_format(void **state)
{
        static const char desired[] =
                "{\"want\":\"follow\",\"epoch\":\"1.64\",\"owner\":\"\",\"cluster_addresses\":\"10.0.0.1 fd00::2 \"}";
        static struct mirror_settings s = {.path = "/srv/www", .options.check_from = "10.1.0.0/24\n"};
        struct mirror_desired_state w;

        assert_true(mirror_desired_state_decode(desired, sizeof(desired) - 1, &w));
        assert_string_equal(w.cluster_addresses, "10.0.0.1 fd00::2 ");
        size_t n = mirror_settings_encode(&s, text, sizeof(text));
        assert_non_null(strstr(text, "\"check_from\":\"10.1.0.0/24\\n\""));
        s.options.check_from[0] = '\0';
        assert_true(mirror_settings_decode(text, n, &s));
        assert_string_equal(s.options.check_from, "10.1.0.0/24\n");
}

static void what_is_said_is_heard(void **state)
{
        struct mirror_settings s = {.cluster = "shop",
                                    .node = "alpha",
                                    .path = "/srv/www",
                                    .name = "shop web /srv/www",
                                    .manifest = "/var/lib/haven-data/mirror.web",
                                    .address = "10.0.0.1",
                                    .port = 6694,
                                    .secret = "00ff",
                                    .options = {.exclude = "*.log\n/cache/\n",
                                                .scrub_ms = 1,
                                                .scrub_rate = 2,
                                                .keep_deleted_ms = 3,
                                                .keep_deleted_size = 4,
                                                .on_change = "/bin/true\n",
                                                .on_change_delay_ms = 5,
                                                .owners = MIRROR_OWNERS_NAME,
                                                .security_attributes = MIRROR_SECURITY_REPLICATE}};
        struct mirror_settings s2 = {0};
        struct mirror_desired_state w = {.goal = MIRROR_GOAL_REPLICA,
                                         .epoch = "7.129",
                                         .owner = "10.0.0.2",
                                         .settle_ms = 10000,
                                         .successor = "beta",
                                         .rate = 2 << 20,
                                         .others = "beta gamma ",
                                         .order = 31},
                                    w2 = {0};
        struct mirror_status is = {.role = MIRROR_ROLE_PRIMARY,
                                   .order = 31,
                                   .mark = MIRROR_TREE_REPLICATED,
                                   .line = 1ULL << 40,
                                   .version = 12,
                                   .opened = 1ULL << 40,
                                   .reboot = {.damaged = true, .unpublished = true},
                                   .handover = {.line = 7,
                                                .version = MIRROR_VERSION_UNPUBLISHED,
                                                .successor = true,
                                                .all = true},
                                   .connected = true,
                                   .sent_ms = 99,
                                   .idle_ms = -1,
                                   .chosen = true,
                                   .behind_ms = -1,
                                   .text = "looks",
                                   .lacks = "a/b: too long",
                                   .replica_count = 1,
                                   .replicas = {{.node = "beta", .unfinished = 3, .behind_ms = -1}}};
        struct mirror_status is2 = {0};

        assert_true(mirror_settings_decode(text, mirror_settings_encode(&s, text, sizeof(text)), &s2));
        assert_memory_equal(&s, &s2, sizeof(s));
        assert_true(
                mirror_desired_state_decode(text, mirror_desired_state_encode(&w, text, sizeof(text)), &w2));
        assert_memory_equal(&w, &w2, sizeof(w));
        assert_true(mirror_status_decode(text, mirror_status_encode(&is, text, sizeof(text)), &is2));
        assert_memory_equal(&is, &is2, sizeof(is));
}

static void anything_else_is_refused(void **state)
{
        static const char *const wrong[] = {
                "",
                "{}",
                "[]",
                "{\"want\": \"steal\", \"epoch\": \"\", \"owner\": \"\"}",
                "{\"role\": \"leads\", \"mark\": \"none at all\", \"text\": \"\"}",
                "{\"settings\": {\"path\": \"relative\"}}"};
        struct mirror_settings s;
        struct mirror_desired_state w;
        struct mirror_status is;

        for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
                assert_false(mirror_settings_decode(wrong[i], strlen(wrong[i]), &s));
                assert_false(mirror_desired_state_decode(wrong[i], strlen(wrong[i]), &w));
                assert_false(mirror_status_decode(wrong[i], strlen(wrong[i]), &is));
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(the_clients_of_checks_keep_their_format),
                cmocka_unit_test(what_is_said_is_heard),
                cmocka_unit_test(pauses_and_databases_keep_their_format),
                cmocka_unit_test(anything_else_is_refused),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
