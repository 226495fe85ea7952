/* What haven(8) and libhaven of one release exchange with havend of another, and the event log. */
#include "recording.h"

#include "api/journal.h"
#include "api/library/status_file.h"
#include "api/request.h"
#include "api/view_json.h"
#include "base/cleanup.h"
#include "base/json.h"
#include "base/system/boot_id.h"

#include <string.h>

static struct request parse(const char *command, enum request_type type)
{
        struct recording line = recording_get("4301bd2a/control-requests.txt", command);
        char error[REQUEST_ERROR_SIZE];
        struct request r;

        assert_int_equal(request_parse(line.text, line.size - 1, &r, error), API_ERROR_NONE);
        assert_int_equal(r.type, type);
        return r;
}

static void test_requests(void **state)
{
        struct request r = parse("test-alert", REQUEST_TEST_ALERT);
        assert_string_equal(r.about, "chat");
        assert_string_equal(r.who, "root");

        r = parse("disable", REQUEST_DISABLE);
        assert_string_equal(r.about, "night:mail");
        assert_string_equal(r.text, "moving the rack");

        r = parse("maintenance", REQUEST_MAINTENANCE);
        assert_true(r.on);
        assert_string_equal(r.group, "page");
        assert_string_equal(r.text, "new kernel");

        r = parse("move", REQUEST_MOVE);
        assert_string_equal(r.group, "web");
        assert_string_equal(r.node, "beta");

        r = parse("events", REQUEST_EVENTS);
        assert_true(r.count == 2 && r.all && !r.follow);
        parse("checks", REQUEST_CHECKS);
        parse("restart", REQUEST_RESTART);
        parse("status", REQUEST_STATUS);
        parse("watch", REQUEST_WATCH);
}

static void assert_written_as_recorded(struct recording r, json_t *json)
{
        auto_free char *text = json_dumps(json, 0);

        assert_json_as_recorded(r, text, strlen(text));
        json_decref(json);
}

static void test_status(void **state)
{
        struct recording r = recording_get("4301bd2a/status.txt", "view");
        json_auto_t *json = json_loadb(r.text, r.size, 0, nullptr);
        static struct view v;

        assert_int_equal(view_from_json(json, &v), 0);
        assert_string_equal(v.leader, "beta");
        assert_true(v.node_count == 2 && v.group_count == 2 && v.group[1].drill.outage_us == 110800);
        assert_string_equal(v.group[1].epoch, "2.129");
        assert_written_as_recorded(r, view_to_json(&v));
}

static void compare_event(void *user, const struct view_event *e)
{
        const char **rest = user;
        size_t n = strcspn(*rest, "\n");

        assert_written_as_recorded((struct recording){.text = *rest, .size = n}, view_event_to_json(e));
        *rest += n + 1;
}

static void test_event_log(void **state)
{
        struct recording r = recording_get("4301bd2a/state.txt", "alpha/events.log");
        const char *rest = r.text;
        struct view_event next;
        struct journal *j;

        assert_int_equal(journal_open(recording_save(r, "events.log"), &j), 0);
        journal_read(j, 0, JOURNAL_READ_MAX, compare_event, (void *)&rest);
        assert_string_equal(rest, "");
        assert_int_equal(journal_append(j, &(struct journal_entry){1, "order", "", "", "", nullptr}, &next),
                         0);
        assert_int_equal(next.number, 46);
        journal_close(j);
}

/* The library ignores the file of another boot and an expired lease, so the test replaces those members. */
static void test_status_file(void **state)
{
        static struct status_file file;
        struct haven_role role;
        struct haven *h;

        memcpy(&file, recording_get_struct("4301bd2a/roles.txt", "roles", sizeof(file)), sizeof(file));
        assert_string_equal(file.boot, "edc1f8f8-7fa7-46ad-a9e7-124b4c4a1e29");
        assert_string_equal(file.cgroup_root, "/sys/fs/cgroup/haven.36f3507f");
        assert_true(file.until_us == 0x4094ba46 && file.awake_until_us == 0x403de7df);
        assert_true(boot_id_read(file.boot) > 0);
        file.boot[BOOT_ID_LENGTH] = '\0';
        file.until_us = file.awake_until_us = INT64_MAX;
        recording_save((struct recording){.bytes = (const uint8_t *)&file, .size = sizeof(file)}, "roles");

        assert_int_equal(haven_open(recording_directory(), &h), 0);
        assert_true(haven_role(h, "web", &role) >= 0);
        assert_true(role.state == HAVEN_ACTIVE && role.token == (UINT64_C(1) << 32 | 384) &&
                    !role.everywhere);
        assert_string_equal(role.node, "alpha");
        assert_true(haven_role(h, "page", &role) >= 0);
        assert_true(role.state == HAVEN_ACTIVE && role.token == (UINT64_C(1) << 32 | 128));
        haven_close(h);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_requests),
                cmocka_unit_test(test_status),
                cmocka_unit_test(test_event_log),
                cmocka_unit_test(test_status_file),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
