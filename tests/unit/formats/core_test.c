/* Recorded files, records and heartbeats that only haven-core reads. This program contains all of haven-core. It
 * includes the files whose readers have no visible result, and replaces a few functions. */
#include "recording.h"

/* NOLINTBEGIN(bugprone-suspicious-include) */
#include "daemon/core/group/connections.c"
#include "daemon/core/group/keep.c"
#include "daemon/core/monitoring/incidents.c"
#include "daemon/core/status/gather_events.c"
#include "daemon/core/status/group_uptime.c"
/* NOLINTEND(bugprone-suspicious-include) */

#include "cluster/timing/restart_cost.h"
#include "net/heartbeat/packet.h"

#define STATE   "4301bd2a/state.txt"
#define RUN     "4301bd2a/run-directory.txt"
#define CONFIGS "4301bd2a/saved-configurations.txt"
#define BOOT    1798979569

enum { ALPHA, BETA };
enum { PAGE, WEB };

static uv_loop_t test_loop;
static struct shared_state test_shared = {.core = 2};
static struct core alpha = {.loop = &test_loop, .inherited.shared = &test_shared};
static struct monitoring test_monitoring = {.core = &alpha};
static instant test_now = {1100000000};
static struct incarnation beta = {.boot = BOOT, .core = 1};
static struct restart_times restored[2];
static span keeps_for;

instant instant_now(void)
{
        return test_now;
}
uint8_t cluster_leader(const struct cluster *c)
{
        return BETA;
}
struct incarnation cluster_incarnation(const struct cluster *c, uint8_t node)
{
        return beta;
}
void cluster_restart_times_restore(struct cluster *c, uint8_t group, struct restart_times times)
{
        restored[group] = times;
}
void engine_keep_connections(struct engine *e, int group, span time)
{
        keeps_for = time;
}

struct mac address_interface_mac(const struct address *a)
{
        return (struct mac){{0x36, 0x84, 0xc8, 0xdf, 0xd2, 0xb5}};
}
struct ip vip_host_address_on_interface(const struct address *a)
{
        struct ip ip;

        assert_int_equal(ip_parse("10.77.0.1", &ip), 0);
        return ip;
}
void monitoring_schedule_save(struct monitoring *mon)
{
        fail_msg("the alert state has changed");
}

static void fail_on_error(void *user, const char *file, int line, const char *text)
{
        fail_msg("%s:%d: %s", file, line, text);
}

static struct config *load_config(const char *name)
{
        return config_parse(recording_get(CONFIGS, name).text, name, fail_on_error, nullptr);
}

static int start(void **state)
{
        struct recording r = recording_get(STATE, "alpha/watch");

        alpha.config = load_config("running.conf");
        alpha.monitoring = &test_monitoring;
        text_copy(alpha.options.run_dir, sizeof(alpha.options.run_dir), recording_directory());
        test_monitoring.alert_state = alert_state_new(text_hash("alpha"), 1);
        return alert_state_decode(test_monitoring.alert_state, r.bytes, r.size) ||
               core_event_collector_open(&alpha);
}

static int stop(void **state)
{
        core_event_collector_close(&alpha);
        alert_state_free(test_monitoring.alert_state);
        config_free(alpha.config);
        return 0;
}

static struct recording get_piggyback(const char *sample, const char *label)
{
        struct recording body = recording_get(sample, label), r;
        static struct message message;

        assert_int_equal(packet_decode(body.bytes, body.size, &message), PACKET_ACCEPTED);
        r.bytes = packet_find_piggyback(body.bytes, body.size, &r.size);
        return r;
}

static void test_announcement_of_haven_tcp(void **state)
{
        struct recording r = get_piggyback("4301bd2a/heartbeat-connections.txt", "body");

        core_piggyback_read(&alpha, BETA, r.bytes, r.size);
        assert_true(tcp.peer[BETA].tracks.boot == BOOT && tcp.peer[BETA].tracks.core == 1);
}

/* The events that beta has sent are the last two of its first eight. */
static void test_events_of_another_node(void **state)
{
        struct recording request = get_piggyback("4301bd2a/heartbeat-events.txt", "request");
        struct recording reply = get_piggyback("4301bd2a/heartbeat-events.txt", "reply");
        struct recording log = recording_get(STATE, "beta/events.log");
        uint8_t bytes[1200];

        log.size = (size_t)(strstr(log.text, "{\"number\":9,") - log.text);
        assert_int_equal(journal_open(recording_save(log, "events.log"), &alpha.journal), 0);
        core_piggyback_read(&alpha, BETA, request.bytes, request.size);
        alpha.event_collector->next_type[BETA] = PIGGYBACK_EVENTS_REPLY;
        assert_bytes_as_recorded(reply, bytes, core_piggyback_write(&alpha, BETA, bytes, sizeof(bytes)));
        journal_close(alpha.journal);

        struct timeline_entry entries[2];
        struct events_request waiting = {.core = &alpha,
                                         .number = 0xa9570743,
                                         .count = 2,
                                         .answer[BETA].wanted = true,
                                         .timeline.entry = entries};
        alpha.event_collector->request = &waiting;
        core_piggyback_read(&alpha, BETA, reply.bytes, reply.size);
        alpha.event_collector->request = nullptr;
        assert_true(waiting.answer[BETA].complete && waiting.timeline.n == 2);
        assert_string_equal(entries[0].event.code, "arbiter-vote-granted");
        assert_string_equal(entries[1].event.text, "elected cluster leader (election 2)");
        free(waiting.answer[BETA].text);
}

static void test_saved_configurations(void **state)
{
        auto_config struct config *last = load_config("last.conf");
        auto_config struct config *before = load_config("unconfirmed.conf");
        const instant now = test_now;

        assert_int_equal(alpha.config->digest, 0x75b82c4f97b54422);
        assert_true(last->group_count == 2 && last->watch_count == 1 && last->alert_count == 2);
        assert_true(before->group_count == 2 && before->digest != alpha.config->digest);
        recording_save(recording_get(CONFIGS, "unconfirmed.conf"), PATH_ROLLBACK_CONFIG);
        test_now.us = 4681541000;
        assert_false(core_confirm_has_expired(&alpha));
        test_now.us++;
        assert_true(core_confirm_has_expired(&alpha));
        test_now = now;
}

static void test_start_and_restart_times(void **state)
{
        recording_save(recording_get(RUN, "started"), "started");
        recording_save(recording_get(RUN, "restart-times"), "restart-times");
        core_start_times_load(&alpha);
        core_restart_times_load(&alpha);
        assert_true(alpha.started[PAGE].at.us == 1057758430 && alpha.started[WEB].at.us == 1054856967);
        assert_true(restored[PAGE].start.us == 3004122 && restored[PAGE].stop.us == 0 &&
                    restored[WEB].start.us == 0);
}

static void test_end_of_kept_connections(void **state)
{
        recording_save(recording_get(RUN, "kept-0fd9bc91"), "kept-0fd9bc91");
        core_keep_prepare_stop(&alpha, &(struct cluster_action){.group = WEB, .epoch = {1, 384}});
        assert_int_equal(keeps_for.us, 1674964166 - test_now.us);
}

static void test_addresses_of_the_new_owner(void **state)
{
        const struct config_resource *address = &alpha.config->group[WEB].resource[1];
        struct mac mac;

        assert_string_equal(get_note(&alpha, "ip", address, BETA), "10.77.0.2");
        assert_true(get_mac(&alpha, address, BETA, &mac));
        assert_memory_equal(mac.bytes, "\xfe\x8f\x26\x75\x07\x15", sizeof(mac.bytes));
        publish_addresses(&alpha, address, nullptr); /* alpha's own notes are there already */
}

static void test_watched_services(void **state)
{
        const struct alert_record *r = alert_state_next(
                &(struct alert_cursor){test_monitoring.alert_state, ALERT_RECORD_SERVICE_STATE});
        struct watches *w = watches_new(alpha.config);
        uint8_t bytes[WATCH_RECORD_MAX];
        struct watch_summary summary;

        int i = watch_apply_target_record(w, r->bytes, r->size,
                                          &(struct watch_time){.now = test_now, .wall_us = 1798979590000000});
        assert_int_equal(i, watches_find_target(w, "night:ssh@10.77.0.200"));
        const struct watch_target *t = watches_get_target(w, (size_t)i);
        assert_true(t->state == WATCH_TARGET_DOWN && t->since_wall_us == 1798979570273595);
        assert_string_equal(t->text, "tcp 10.77.0.200:22: connection refused");
        assert_bytes_as_recorded((struct recording){.bytes = r->bytes, .size = r->size}, bytes,
                                 watch_encode_target(w, (size_t)i, bytes));
        watches_free(w);

        assert_true(monitoring_get_watch_summary(&test_monitoring, 0, &summary));
        assert_string_equal(summary.node, "alpha");
        assert_true(summary.up == 0 && summary.down == 3 && summary.unknown == 0);
}

static void test_start_of_a_group(void **state)
{
        struct start_record r = {0};

        assert_true(read_start_record(
                alert_state_get(test_monitoring.alert_state, start_record_key("web", "beta")), &r));
        assert_string_equal(r.group, "web");
        assert_string_equal(r.node, "beta");
        assert_true(epoch_equal(r.epoch, (struct epoch){2, 129}) && r.wall_us == 1798979588704014);
}

static void test_drill(void **state)
{
        struct view_drill drill = {0};

        core_drill_view(&alpha, "web", &drill);
        assert_string_equal(drill.from, "alpha");
        assert_string_equal(drill.to, "beta");
        assert_true(drill.since_us == 1798979580825815 && drill.outage_us == 110800);
}

static void test_announcer(void **state)
{
        const struct alert_record *r =
                alert_state_get(test_monitoring.alert_state, alert_state_key(ALERT_RECORD_ANNOUNCER, ""));

        assert_non_null(r);
        assert_int_equal(r->size, strlen("beta 1798979569.1"));
        assert_memory_equal(r->bytes, "beta 1798979569.1", r->size);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_announcement_of_haven_tcp),
                cmocka_unit_test(test_events_of_another_node),
                cmocka_unit_test(test_saved_configurations),
                cmocka_unit_test(test_start_and_restart_times),
                cmocka_unit_test(test_end_of_kept_connections),
                cmocka_unit_test(test_addresses_of_the_new_owner),
                cmocka_unit_test(test_watched_services),
                cmocka_unit_test(test_start_of_a_group),
                cmocka_unit_test(test_drill),
                cmocka_unit_test(test_announcer),
        };

        return cmocka_run_group_tests(tests, start, stop);
}
