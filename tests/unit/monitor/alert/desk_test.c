/* Desks tell by real commands: shell scripts that write down what they were told. */
#include "monitor/alert/alert_queue.h"
#include "monitor/alert/delivery.h"
#include "monitor/alert/delivery_history.h"

#include "base/file.h"
#include "base/problem/table.h"
#include "base/text.h"
#include "config/alert.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define PATIENCE_MS 20000
#define HEAD                                                                                                 \
        "cluster shop { key = /k }\nnode alpha { address = 10.0.0.1 }\nnode beta { address = 10.0.0.2 }\n"   \
        "group web { nodes = {alpha, beta}  service nginx { } }\n"                                           \
        "watch farm { hosts = {10.1.0.1, 10.1.0.2} service http { check tcp { port = 80 } } }\n"

static uv_loop_t loop;
static struct config *config;
static struct alert_state *board;
static struct alert_queue *desk;
static char directory[] = "/tmp/haven-desk-XXXXXX";
static char trouble[2000];

/* Queues a notification for every alert that subscribes to it. */
static void notify_subscribers(struct alert_queue *queue, unsigned on, const char *kind, const char *subject,
                               const char *text, const char *id)
{
        for (int i = 0; i < (int)config->alert_count; i++) {
                const struct config_alert *a = &config->alert[i];
                char own[160];

                text_format(own, sizeof(own), "%s %s", a->name, id ? id : "");
                if (config_alert_get_types(a) & on && alert_matches_subject(a, subject) &&
                    a->unacknowledged.us == 0)
                        alert_queue_add(queue, i, on, kind, subject, text, id ? own : nullptr);
        }
}

static void on_mistake(void *user, const char *file, int line, const char *text)
{
        fail_msg("%s:%d: %s", file, line, text);
}

static void on_trouble(void *user, const char *alert, const char *text)
{
        size_t n = strlen(trouble);

        snprintf(trouble + n, sizeof(trouble) - n, "%s: %s\n", alert, text);
}

static void on_change(void *user)
{
}

static struct alert_queue *make_desk(struct alert_state *on)
{
        const struct alert_queue_hooks hooks = {.on_delivery_event = on_trouble, .on_change = on_change};
        char program[64];
        struct alert_queue *d;

        snprintf(program, sizeof(program), "%s/haven-alert", directory);
        assert_int_equal(alert_queue_new(&loop, config, 1, on, program, &hooks, &d), 0);
        alert_queue_set_retry_delay(d, span_ms(5));
        return d;
}

static void begin(const char *alerts)
{
        char text[4000];

        unlink("told");
        trouble[0] = '\0';
        snprintf(text, sizeof(text), HEAD "%s", alerts);
        config = config_parse(text, "text", on_mistake, nullptr);
        assert_non_null(config);
        assert_int_equal(uv_loop_init(&loop), 0);
        board = alert_state_new(2, 22);
        desk = make_desk(board);
        alert_queue_set_role(desk, ALERT_QUEUE_LEADER);
}

static void end(void)
{
        alert_queue_free(desk);
        uv_run(&loop, UV_RUN_DEFAULT);
        assert_int_equal(uv_loop_close(&loop), 0);
        alert_state_free(board);
        config_free(config);
}

static const char *told(void)
{
        static char text[65536];
        ssize_t n = file_read("told", text, sizeof(text) - 1);

        text[n < 0 ? 0 : n] = '\0';
        return text;
}

static void on_impatient(uv_timer_t *timer)
{
        *(bool *)timer->data = true;
}

static bool are_told(size_t lines)
{
        size_t n = 0;

        for (const char *at = told(); *at; at++)
                n += *at == '\n';
        return n >= lines;
}

static bool are_left(size_t waiting)
{
        struct alert_queue_status v;

        alert_queue_get_status(desk, &v);
        return v.waiting <= waiting;
}

static void run_until(bool (*is_so)(size_t), size_t n)
{
        bool over = false;
        uv_timer_t timer;

        uv_timer_init(&loop, &timer);
        timer.data = &over;
        uv_update_time(&loop);
        uv_timer_start(&timer, on_impatient, PATIENCE_MS, 0);
        while (!over && !is_so(n))
                uv_run(&loop, UV_RUN_ONCE);
        uv_close((uv_handle_t *)&timer, nullptr);
        uv_run(&loop, UV_RUN_NOWAIT);
        assert_false(over);
}

/* Until nothing waits, or the file holds so many lines: who wrote the last one has not ended yet. */
static void until(size_t lines)
{
        run_until(lines > 0 ? are_told : are_left, lines);
}

/* What is raised from here on and until it leads again comes together, however slow the computer is. */
static void hold_back(void)
{
        alert_queue_set_role(desk, ALERT_QUEUE_STANDBY);
}

static void command_gets_environment_and_input(void **state)
{
        begin("alert exec { on = {down, up}  command = \"/bin/sh -c '{ env | grep ^HAVEN_ | grep -v -e TIME "
              "-e "
              "_ID | sort; echo --; grep -v -e TIME -e _ID; } >>told'\" }");
        notify_subscribers(desk, ALERT_DOWN, "group-failed", "web", "status 503,\nwanted 200-399", nullptr);
        notify_subscribers(desk, ALERT_MOVED, "group-moved", "web", "nobody asked for this", nullptr);
        until(0);
        assert_string_equal(told(), "HAVEN_ALERT=down\nHAVEN_CLUSTER=shop\nHAVEN_DROPPED=0\n"
                                    "HAVEN_EVENT=group-failed\nHAVEN_NODE=beta\nHAVEN_SUBJECT=web\n"
                                    "HAVEN_TEXT=status 503, wanted 200-399\n--\n"
                                    "HAVEN_ALERT=down\nHAVEN_EVENT=group-failed\nHAVEN_SUBJECT=web\n"
                                    "HAVEN_TEXT=status 503, wanted 200-399\nHAVEN_CLUSTER=shop\n"
                                    "HAVEN_NODE=beta\nHAVEN_DROPPED=0\n");
        end();
}

static void alerts_are_delivered_in_order(void **state)
{
        begin("alert exec { command = \"/bin/sh -c 'test ! -e busy && touch busy && echo $HAVEN_SUBJECT "
              ">>told; "
              "rm busy'\" }");
        for (int i = 0; i < 5; i++) {
                notify_subscribers(desk, ALERT_DOWN, "node-down",
                                   (const char *[]){"a", "b", "c", "d", "e"}[i], "", nullptr);
                usleep(10); /* the order is that of the clock */
        }
        until(0);
        assert_string_equal(told(), "a\nb\nc\nd\ne\n");
        end();
}

static bool is_troubled(size_t n)
{
        return trouble[0] != '\0';
}

static void missing_program_is_reported(void **state)
{
        begin("alert exec { command = /nowhere/page-me }");
        notify_subscribers(desk, ALERT_DOWN, "node-down", "a", "text", nullptr);
        run_until(is_troubled, 0);
        assert_non_null(strstr(trouble, "exec: /nowhere/page-me: No such file or directory; not delivered"));
        end();
}

static void failed_delivery_is_retried(void **state)
{
        struct alert_queue_status v;

        begin("alert exec { command = \"/bin/sh -c 'echo $HAVEN_SUBJECT $HAVEN_ID >>told; test -e works'\" "
              "}");
        unlink("works");
        notify_subscribers(desk, ALERT_DOWN, "node-down", "a", "text", nullptr);
        until(3);
        alert_queue_get_status(desk, &v);
        assert_int_equal(v.waiting, 1);
        assert_string_equal(v.delivery_problem, "alert exec: exit status 1");
        assert_non_null(strstr(trouble, "exec: exit status 1; not delivered, retrying in 5 ms\n"));
        assert_null(strstr(strchr(trouble, '\n') + 1, "exit")); /* said once, not at each try */
        close(open("works", O_CREAT | O_WRONLY, 0600));
        until(0);
        assert_non_null(strstr(trouble, "exec: delivered after retrying\n"));
        alert_queue_get_status(desk, &v);
        assert_string_equal(v.delivery_problem, "");
        /* each try has told the same under the same name */
        char *first = strdup(told());
        size_t line = strcspn(first, "\n") + 1;
        for (const char *at = told(); *at; at += line)
                assert_memory_equal(at, first, line);
        free(first);
        end();
}

static void failing_destination_does_not_block_others(void **state)
{
        begin("alert exec { command = \"/bin/sh -c 'echo $HAVEN_SUBJECT >>told; test $HAVEN_SUBJECT != "
              "bad'\" }");
        notify_subscribers(desk, ALERT_DOWN, "node-down", "bad", "", nullptr);
        usleep(10);
        notify_subscribers(desk, ALERT_DOWN, "node-down", "good", "", nullptr);
        until(4);
        assert_non_null(strstr(told(), "good\n"));
        assert_null(strstr(strstr(told(), "good\n") + 1, "good"));
        end();
}

static void hung_command_is_killed(void **state)
{
        begin("alert exec { timeout = 100ms  command = \"/bin/sh -c 'echo try >>told; sleep 1000 & wait'\" "
              "}");
        notify_subscribers(desk, ALERT_DOWN, "node-down", "a", "", nullptr);
        until(2);
        assert_non_null(strstr(trouble, "timed out and was killed"));
        end();
}

static void alert_gets_only_matching_notifications(void **state)
{
        begin("alert exec { name = web  for = web  on = {moved, down}  command = \"/bin/sh -c 'echo web "
              "$HAVEN_SUBJECT >>told'\" }\n"
              "alert exec { name = boss  unacknowledged = 1h  command = \"/bin/sh -c 'echo boss >>told'\" }");
        notify_subscribers(desk, ALERT_MOVED, "group-moved", "web", "", nullptr);
        notify_subscribers(desk, ALERT_UP, "group-started", "web", "", nullptr);
        notify_subscribers(desk, ALERT_DOWN, "node-down", "alpha", "", nullptr);
        until(0);
        assert_string_equal(told(), "web web\n");
        end();
}

static void duplicate_is_delivered_once(void **state)
{
        begin("alert exec { command = \"/bin/sh -c 'echo $HAVEN_SUBJECT >>told'\" }");
        alert_queue_add(desk, 0, ALERT_DOWN, "watch", "farm:http@10.1.0.1", "refused", "one id");
        alert_queue_add(desk, 0, ALERT_DOWN, "watch", "farm:http@10.1.0.1", "refused", "one id");
        until(0);
        alert_queue_add(desk, 0, ALERT_DOWN, "watch", "farm:http@10.1.0.1", "refused", "one id");
        alert_queue_add(desk, 0, ALERT_DOWN, "watch", "farm:http@10.1.0.1", "refused", "another");
        until(0);
        assert_string_equal(told(), "farm:http@10.1.0.1\nfarm:http@10.1.0.1\n");
        end();
}

static void rate_limit_delays_messages(void **state)
{
        struct alert_queue_status v;

        begin("alert exec { most = \"3 in 1h\"  command = \"/bin/sh -c 'echo x >>told'\" }");
        for (int i = 0; i < 6; i++)
                notify_subscribers(desk, ALERT_DOWN, "node-down", "a", "", nullptr);
        run_until(are_left, 3);
        usleep(100000);
        uv_run(&loop, UV_RUN_NOWAIT);
        alert_queue_get_status(desk, &v);
        assert_int_equal(v.waiting, 3);
        assert_string_equal(told(), "x\nx\nx\n");
        end();
}

static void all_deliveries_are_counted(void **state)
{
        struct delivery_history s = {0}, read;
        uint8_t bytes[DELIVERY_HISTORY_RECORD_MAX];
        int64_t now = 1700000000000000;
        span hour = span_s(3600);

        for (int i = 0; i < 1000; i++) { /* one a second */
                assert_int_equal(delivery_history_wait_time(&s, 1000, hour, now).us, 0);
                delivery_history_add(&s, now, hour);
                now += 1000000;
        }
        assert_int_equal(s.count, DELIVERY_HISTORY_ENTRIES);
        span wait = delivery_history_wait_time(&s, 1000, hour, now);
        assert_true(wait.us >= span_s(2600).us && wait.us <= span_s(2700).us); /* never too early */
        size_t n = delivery_history_encode(&s, bytes);
        assert_int_equal(delivery_history_decode(bytes, n, &read), 0);
        assert_int_equal(delivery_history_wait_time(&read, 1000, hour, now).us, wait.us);
        for (size_t cut = 0; cut < n; cut++)
                assert_int_equal(delivery_history_decode(bytes, cut, &read), -EBADMSG);
        assert_int_equal(delivery_history_wait_time(&s, 1000, hour, now - span_s(5000).us).us,
                         0); /* the clock was set back */
        delivery_history_add(&s, now - span_s(5000).us, hour);
        assert_int_equal(s.count, 1);
        now += hour.us;
        assert_int_equal(delivery_history_wait_time(&s, 1, hour, now).us, 0);
}

static void full_queue_drops_the_oldest_and_reports_it(void **state)
{
        struct alert_queue_status v;
        char name[32];

        begin("alert exec { command = \"/bin/sh -c 'echo $HAVEN_SUBJECT $HAVEN_DROPPED >>told'\" }");
        alert_queue_set_role(desk, ALERT_QUEUE_STANDBY);
        for (int i = 0; i < ALERT_QUEUE_CAPACITY + 3; i++) {
                snprintf(name, sizeof(name), "n%03d", i);
                notify_subscribers(desk, ALERT_DOWN, "node-down", name, "", nullptr);
                usleep(2);
        }
        alert_queue_get_status(desk, &v);
        assert_int_equal(v.waiting, ALERT_QUEUE_CAPACITY);
        assert_int_equal(v.dropped, 3);
        alert_queue_set_role(desk, ALERT_QUEUE_LEADER);
        until(1);
        assert_memory_equal(told(), "n003 3\n", 7);
        end();
}

/* --- several nodes --- */

static void talk(struct alert_state *a, struct alert_state *b)
{
        uint8_t post[4000];

        for (int i = 0; i < 20; i++) {
                size_t n = alert_state_encode_update(a, 1, post, sizeof(post));
                if (n > 0)
                        assert_int_equal(alert_state_merge_update(b, 0, post, n, nullptr, nullptr), 0);
                n = alert_state_encode_update(b, 0, post, sizeof(post));
                if (n > 0)
                        assert_int_equal(alert_state_merge_update(a, 1, post, n, nullptr, nullptr), 0);
        }
}

static void leader_delivers_for_other_nodes_once(void **state)
{
        struct alert_state *other = alert_state_new(1, 11);

        begin("alert exec { command = \"/bin/sh -c 'echo $HAVEN_NODE $HAVEN_SUBJECT >>told'\" }");
        struct alert_queue *elsewhere = make_desk(other); /* does not lead */
        notify_subscribers(elsewhere, ALERT_DOWN, "node-down", "a", "", nullptr);
        assert_string_equal(told(), "");
        talk(other, board);
        alert_queue_deliver_due(desk);
        until(0);
        assert_string_equal(told(), "beta a\n");
        talk(other, board);
        alert_queue_set_role(desk, ALERT_QUEUE_STANDBY);
        alert_queue_set_role(elsewhere, ALERT_QUEUE_LEADER); /* a takeover */
        for (int i = 0; i < 3; i++)
                uv_run(&loop, UV_RUN_NOWAIT);
        assert_string_equal(told(), "beta a\n");
        alert_queue_free(elsewhere);
        alert_state_free(other);
        end();
}

static void rate_limit_survives_a_change_of_sender(void **state)
{
        struct alert_state *other = alert_state_new(1, 11);
        struct alert_queue_status v;

        begin("alert exec { most = \"2 in 1h\"  command = \"/bin/sh -c 'echo $HAVEN_SUBJECT >>told'\" }");
        for (const char *const *name = (const char *const[]){"a", "b", "c", nullptr}; *name; name++) {
                notify_subscribers(desk, ALERT_DOWN, "node-down", *name, "", nullptr);
                usleep(2);
        }
        run_until(are_left, 1);
        struct alert_queue *elsewhere = make_desk(other);
        talk(other, board);
        alert_queue_set_role(desk, ALERT_QUEUE_STANDBY);
        alert_queue_set_role(elsewhere, ALERT_QUEUE_LEADER);
        usleep(50000);
        for (int i = 0; i < 3; i++)
                uv_run(&loop, UV_RUN_NOWAIT);
        alert_queue_get_status(elsewhere, &v);
        assert_int_equal(v.waiting, 1);
        assert_string_equal(told(), "a\nb\n");
        alert_queue_free(elsewhere);
        alert_state_free(other);
        end();
}

static void isolated_node_delivers_its_unshared_alerts(void **state)
{
        struct alert_state *other = alert_state_new(1, 11);

        begin("alert exec { command = \"/bin/sh -c 'echo $HAVEN_SUBJECT >>told'\" }");
        alert_queue_set_role(desk, ALERT_QUEUE_STANDBY);
        notify_subscribers(desk, ALERT_DOWN, "node-down", "shared", "", nullptr);
        talk(other, board);
        notify_subscribers(desk, ALERT_QUORUM_LOST, "quorum-lost", "mine", "", nullptr);
        alert_queue_set_role(desk, ALERT_QUEUE_LEADERLESS);
        until(1);
        for (int i = 0; i < 3; i++)
                uv_run(&loop, UV_RUN_NOWAIT);
        assert_string_equal(told(), "mine\n");
        alert_state_free(other);
        end();
}

static struct alert_state *follower_state;

static bool has_turn_record(size_t count)
{
        return alert_state_count(board, ALERT_RECORD_DELIVERY_TURN) == count;
}

static bool follower_has_delivered(size_t unused)
{
        return alert_state_count(follower_state, ALERT_RECORD_NOTIFICATION) == 0;
}

/* The program fails at its first call only. */
static void another_node_delivers_once_if_the_leader_fails(void **state)
{
        const struct alert_queue_hooks hooks = {.on_delivery_event = on_trouble, .on_change = on_change};
        struct alert_queue *follower;

        begin("alert exec { command = \"/bin/sh -c 'echo $HAVEN_SUBJECT >>told; test $(wc -l <told) != 1'\" }");
        follower_state = alert_state_new(1, 11);
        assert_int_equal(alert_queue_new(&loop, config, 0, follower_state, "/none", &hooks, &follower), 0);
        alert_queue_set_peers(desk, 1U << 0, 1);
        alert_queue_set_peers(follower, 1U << 1, 1);
        notify_subscribers(desk, ALERT_DOWN, "node-down", "a", "", nullptr);
        run_until(has_turn_record, 1);
        talk(follower_state, board);
        alert_queue_deliver_due(follower);
        run_until(follower_has_delivered, 0);
        talk(follower_state, board);
        assert_true(has_turn_record(0) && are_left(0));
        assert_string_equal(told(), "a\na\n");
        alert_queue_free(follower);
        alert_state_free(follower_state);
        end();
}

static void leader_takes_the_turn_back_from_a_silent_node(void **state)
{
        begin("alert exec { timeout = 1s  command = \"/bin/sh -c 'echo $HAVEN_SUBJECT >>told; test $(wc -l <told) != 1'\" }");
        alert_queue_set_peers(desk, 1U << 0, 1);
        notify_subscribers(desk, ALERT_DOWN, "node-down", "a", "", nullptr);
        run_until(has_turn_record, 1);
        until(0);
        assert_true(has_turn_record(0));
        end();
}

/* Stands in for haven-alert: does so with the message $m, which it has written down. */
static void make_server(const char *answer)
{
        FILE *script = fopen("haven-alert", "w");

        fprintf(script, "#!/bin/sh\nm=$(cat); printf '%%s\\n' \"$m\" >>told; %s\n", answer);
        fchmod(fileno(script), 0755);
        fclose(script);
}

/* It works once the file is there. */
static void make_program(void)
{
        make_server("test -e works || { echo the server is down; exit 1; }");
        unlink("works");
}

/* The message of that line: its id, and how many things it tells. */
static size_t message_of(size_t line, char id[static 32])
{
        const char *at = told();
        json_error_t error;

        for (; line > 0; line--)
                at = strchr(at, '\n') + 1;
        json_t *json = json_loadb(at, strcspn(at, "\n"), 0, &error);
        assert_non_null(json);
        text_copy(id, 32, json_string_value(json_object_get(json, "id")));
        size_t n = json_array_size(json_object_get(json_object_get(json, "message"), "alerts"));
        json_decref(json);
        return n;
}

static void gathered_notifications_stay_one_message(void **state)
{
        char first[32], again[32];
        struct alert_queue_status v;

        begin("alert mail { to = root  gather = 200ms }");
        make_program();
        hold_back();
        alert_queue_add(desk, 0, ALERT_DOWN, "watch", "farm:http@10.1.0.1", "refused", "1");
        alert_queue_add(desk, 0, ALERT_DOWN, "watch", "farm:http@10.1.0.2", "refused", "2");
        notify_subscribers(desk, ALERT_DOWN, "node-down", "alpha", "silent", nullptr);
        alert_queue_set_role(desk, ALERT_QUEUE_LEADER);
        until(1);
        assert_int_equal(message_of(0, first), 3);
        alert_queue_add(desk, 0, ALERT_UP, "watch", "farm:http@10.1.0.1", "works",
                        "3"); /* while it cannot be told */
        until(2);
        assert_int_equal(message_of(1, again), 3);
        assert_string_equal(first, again);
        alert_queue_get_status(desk, &v);
        assert_int_equal(v.waiting, 4);
        assert_string_equal(v.delivery_problem, "alert mail: the server is down");
        close(open("works", O_CREAT | O_WRONLY, 0600));
        until(0);
        size_t last = 0;
        for (const char *at = told(); *at; at++)
                last += *at == '\n';
        assert_int_equal(message_of(last - 1, again), 1);
        assert_string_not_equal(first, again);
        end();
}

static void slow_delivery_ends_when_another_node_has_delivered(void **state)
{
        begin("alert mail { to = root  gather = 0s  timeout = 1h }");
        make_server("case $m in *slow*) exec sleep 1d;; esac");
        alert_queue_add(desk, 0, ALERT_DOWN, "node-down", "alpha", "slow", "1");
        for (int ms = 0; ms < PATIENCE_MS && !are_told(1); ms++) {
                uv_run(&loop, UV_RUN_NOWAIT); /* No event follows the helper's line. */
                uv_sleep(1);
        }
        assert_true(are_told(1));
        alert_state_erase(board, alert_state_key(ALERT_RECORD_NOTIFICATION, "1"), 0);
        alert_queue_add(desk, 0, ALERT_UP, "node-up", "alpha", "online", "2");
        run_until(are_left, 0);
        end();
}

/* A cut within a letter, a letter of another encoding and a line end: each costs itself at most. */
static void invalid_utf8_does_not_lose_a_mail(void **state)
{
        char text[NOTIFICATION_TEXT_SIZE + 40] = "x";

        begin("alert mail { to = root  gather = 100ms }");
        make_program();
        close(open("works", O_CREAT | O_WRONLY, 0600));
        while (strlen(text) < sizeof(text) - 2)
                strcat(text, "д");
        hold_back();
        notify_subscribers(desk, ALERT_DOWN, "group-failed", "web", text, nullptr);
        notify_subscribers(desk, ALERT_DOWN, "group-failed", "shop",
                           "L\366sung für Kühlung\n\nforged  up  web", nullptr);
        alert_queue_set_role(desk, ALERT_QUEUE_LEADER);
        until(0);
        json_t *json = json_loadb(told(), strcspn(told(), "\n"), 0, nullptr);
        assert_non_null(json);
        const char *body = json_string_value(json_object_get(json, "body"));
        assert_non_null(strstr(body, "xдддддд"));
        assert_non_null(strstr(body, "дд\n"));
        assert_non_null(strstr(body, "L?sung für Kühlung  forged  up  web\n"));
        json_decref(json);
        end();
}

static size_t count_of(const char *text, const char *what)
{
        size_t n = 0;

        for (; (text = strstr(text, what)) != nullptr; text++)
                n++;
        return n;
}

/* A content filter, a webhook that does not like one text: the others are told, and that one in bare words.
 */
static void permanent_rejection_does_not_block_the_queue(void **state)
{
        static const char *const names[] = {"one", "two", "bad", "four", "five"};

        begin("alert mail { to = root  gather = 50ms }");
        make_server("case $m in *poison*) echo 554 no such words; exit 3;; esac; echo taken >>told");
        for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
                notify_subscribers(desk, ALERT_DOWN, "group-failed", names[i], i == 2 ? "poison" : "",
                                   nullptr);
                usleep(2);
        }
        until(0);
        /* what was taken: messages that are followed by that word */
        char *text = strdup(told()), *line = text;
        size_t seen[ARRAY_SIZE(names)] = {0};
        for (char *end; (end = strchr(line, '\n')) != nullptr; line = end + 1) {
                *end = '\0';
                for (size_t i = 0; strncmp(end + 1, "taken", 5) == 0 && i < ARRAY_SIZE(names); i++) {
                        char subject[32];
                        snprintf(subject, sizeof(subject), "\"subject\":\"%s\"", names[i]);
                        seen[i] += count_of(line, subject);
                }
        }
        free(text);
        for (size_t i = 0; i < ARRAY_SIZE(names); i++)
                assert_int_equal(seen[i], 1);
        assert_non_null(strstr(
                trouble,
                "delivered in shortened form, without the details, because the recipient rejected the full alert"));
        end();
}

static void only_the_failed_recipient_is_retried(void **state)
{
        struct alert_queue_status v;

        begin("alert mail { to = {ops, full}  gather = 0s }");
        make_server("case $m in *'\"to\":[\"ops\",\"full\"]'*) echo 'mail: <full>: 452 full'; echo full;; "
                    "*) test -e works || { echo 452 full; exit 1; };; esac");
        unlink("works");
        notify_subscribers(desk, ALERT_DOWN, "node-down", "a", "", nullptr);
        until(2);
        notify_subscribers(desk, ALERT_DOWN, "node-down", "b", "",
                           nullptr); /* the others do not wait for it */
        for (int i = 0; i < 500 && count_of(told(), "[\"ops\",\"full\"]") < 2; i++)
                uv_run(&loop, UV_RUN_ONCE);
        assert_int_equal(count_of(told(), "[\"ops\",\"full\"]"), 2);
        assert_non_null(strstr(trouble, "mail: <full>: 452 full"));
        alert_queue_get_status(desk, &v);
        assert_true(v.waiting >= 1);
        close(open("works", O_CREAT | O_WRONLY, 0600));
        until(0);
        assert_int_equal(count_of(told(), "[\"ops\",\"full\"]"), 2);
        assert_true(count_of(told(), "\"to\":[\"full\"]") >= 2);
        end();
}

/* The start of a large cluster is news; a node that dies then is told at once, and the status says what
 * waits. */
static void notices_leave_room_for_failures(void **state)
{
        struct alert_queue_status v;

        begin("alert exec { most = \"12 in 1h\"  command = \"/bin/sh -c 'echo $HAVEN_ALERT $HAVEN_SUBJECT "
              ">>told'\" }");
        for (int i = 0; i < 20; i++)
                notify_subscribers(desk, i % 2 ? ALERT_UP : ALERT_MOVED, "group-started", "web", "", nullptr);
        run_until(are_left, 11);
        alert_queue_get_status(desk, &v);
        assert_int_equal(v.waiting, 11);
        assert_non_null(strstr(
                v.delivery_problem,
                "alert exec: rate limit of 12 messages in 1 h reached for informational alerts; next delivery at "));
        notify_subscribers(desk, ALERT_DOWN, "node-down", "beta", "", nullptr);
        until(10);
        assert_non_null(strstr(told(), "down beta\n"));
        /* what was said of the same thing before it failed comes before that */
        notify_subscribers(desk, ALERT_UP, "node-up", "gamma", "", nullptr);
        usleep(2);
        notify_subscribers(desk, ALERT_DOWN, "node-down", "gamma", "", nullptr);
        until(12);
        assert_non_null(strstr(told(), "up gamma\ndown gamma\n"));
        end();
}

#define DAY_S 86400

/* Stores a notification of this age for the first alert. Its subject also names its incident. */
static void plant(unsigned event, const char *subject, enum problem_severity severity, int age_s,
                  const char *recipient)
{
        struct notification n = {.event = event,
                                 .kind = "problem",
                                 .severity = severity,
                                 .incident = text_hash(subject),
                                 .wall_us = instant_wall_clock_us() - span_s(age_s).us};
        uint8_t bytes[NOTIFICATION_RECORD_MAX];

        text_copy(n.alert, sizeof(n.alert), config->alert[0].name);
        text_copy(n.subject, sizeof(n.subject), subject);
        text_copy(n.recipient, sizeof(n.recipient), recipient);
        assert_int_equal(alert_state_put(board, alert_state_sequence(board) + 1, ALERT_RECORD_NOTIFICATION,
                                         bytes, notification_encode(&n, bytes), 0),
                         0);
}

static void deliver_all_but(size_t waiting)
{
        alert_queue_deliver_due(desk);
        run_until(are_left, waiting);
}

#define RECORD "echo $HAVEN_ALERT $HAVEN_SUBJECT >>told"

static void outage_overtakes_all_but_its_own_history(void **state)
{
        begin("alert exec { most = \"1 in 1h\"  command = \"/bin/sh -c '" RECORD "'\" }");
        plant(ALERT_PROBLEM, "clock", SEVERITY_WARNING, 5, "");
        plant(ALERT_PROBLEM, "web", SEVERITY_WARNING, 4, "");
        plant(ALERT_RESOLVED, "web", SEVERITY_WARNING, 3, "");
        plant(ALERT_DOWN, "web", SEVERITY_SERVICE_DOWN, 2, "");
        deliver_all_but(1);
        assert_string_equal(told(), "problem web\nresolved web\ndown web\n");
        end();
}

static void rejected_notifications_stay_queued_in_order(void **state)
{
        begin("alert mail { to = root  gather = 0s }");
        make_server("test -e works || { echo 554 wrong sender; exit 3; }");
        unlink("works");
        plant(ALERT_DOWN, "web", SEVERITY_SERVICE_DOWN, 2, "");
        plant(ALERT_UP, "web", SEVERITY_SERVICE_DOWN, 1, "");
        alert_queue_deliver_due(desk);
        until(9);
        assert_false(are_left(1));
        assert_int_equal(count_of(told(), "\"alert\":\"up\""), 1); /* only in the first batch */
        close(open("works", O_CREAT | O_WRONLY, 0600));
        until(0);
        assert_int_equal(count_of(told(), "\"alert\":\"up\""), 2);
        end();
}

static void refused_recovery_is_superseded(void **state)
{
        begin("alert exec { command = \"/bin/sh -c 'test $HAVEN_ALERT = down && " RECORD "'\" }");
        plant(ALERT_UP, "web", SEVERITY_SERVICE_DOWN, 2, "");
        plant(ALERT_DOWN, "web", SEVERITY_SERVICE_DOWN, 1, "");
        deliver_all_but(0);
        assert_string_equal(told(), "down web\n");
        end();
}

static void refused_failure_holds_its_recovery_back_for_15_minutes(void **state)
{
        begin("alert exec { command = \"/bin/sh -c 'test $HAVEN_ALERT = up && " RECORD "'\" }");
        plant(ALERT_DOWN, "old", SEVERITY_WARNING, 901, "");
        plant(ALERT_DOWN, "recent", SEVERITY_WARNING, 870, "");
        plant(ALERT_UP, "recent", SEVERITY_WARNING, 2, "");
        plant(ALERT_UP, "old", SEVERITY_WARNING, 1, "");
        deliver_all_but(2);
        assert_string_equal(told(), "up old\n");
        end();
}

static bool is_retrying(size_t unused)
{
        return strstr(trouble, "retrying");
}

static void rejected_notifications_expire_unless_the_incident_is_open(void **state)
{
        static const struct {
                int age_s;
                bool has_ended;
                size_t kept;
        } cases[] = {{5 * DAY_S - 60, true, 2}, {5 * DAY_S + 60, true, 0}, {50 * DAY_S, false, 1}};
        struct alert_queue_status v;

        for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
                begin("alert mail { to = root }");
                make_server("echo 554 no; exit 3");
                plant(ALERT_DOWN, "web", SEVERITY_SERVICE_DOWN, cases[i].age_s, "");
                if (cases[i].has_ended)
                        plant(ALERT_UP, "web", SEVERITY_SERVICE_DOWN, cases[i].age_s - 1, "");
                alert_queue_deliver_due(desk);
                run_until(cases[i].kept ? is_retrying : are_left, 0);
                alert_queue_get_status(desk, &v);
                assert_int_equal(v.waiting, cases[i].kept);
                assert_int_equal(v.dropped, cases[i].kept ? 0 : 2);
                end();
        }
}

static void recipient_is_retried_for_five_days(void **state)
{
        begin("alert mail { to = {ops, full} }");
        make_server("true");
        plant(ALERT_DOWN, "expired", SEVERITY_WARNING, 5 * DAY_S + 60, "full");
        plant(ALERT_DOWN, "recent", SEVERITY_WARNING, 5 * DAY_S - 60, "full");
        deliver_all_but(0);
        assert_true(strstr(told(), "recent") && !strstr(told(), "expired"));
        end();
}

static bool is_drop_reported_after(span delay)
{
        struct problem_sink to = {.table = problem_table_new(),
                                  .group = "",
                                  .node = "beta",
                                  .now = instant_add(instant_now(), delay)};
        struct problem_list list = {0};
        bool found = false;

        alert_queue_report_problems(desk, &to);
        assert_true(problem_table_end_pass(&to, &list) >= 0);
        for (size_t i = 0; i < list.count; i++)
                found |= strcmp(list.item[i].code, "alert-dropped") == 0;
        problem_list_free(&list);
        problem_table_free(to.table);
        return found;
}

static void full_queue_keeps_outages_and_other_alerts(void **state)
{
        begin("alert exec { name = a  most = \"1 in 1h\"  command = \"/bin/sh -c '" RECORD "'\" }\n"
              "alert exec { name = b  command = \"/bin/sh -ec '" RECORD "'\" }");
        hold_back();
        plant(ALERT_DOWN, "web", SEVERITY_SERVICE_DOWN, 60, "");
        alert_queue_add(desk, 1, ALERT_UP, "node-up", "alpha", "", nullptr);
        for (int i = 0; i < ALERT_QUEUE_CAPACITY; i++)
                alert_queue_add(desk, 0, ALERT_DOWN, "watch", "farm:http@10.1.0.1", "", nullptr);
        assert_true(is_drop_reported_after(span_s(880)) && !is_drop_reported_after(span_s(900)));
        alert_queue_set_role(desk, ALERT_QUEUE_LEADER);
        deliver_all_but(ALERT_QUEUE_CAPACITY - 2);
        assert_true(strstr(told(), "down web\n") && strstr(told(), "up alpha\n"));
        end();
}

static void pause_matches_its_sample(void **state)
{
        static const uint8_t sample[] = {1, 0, 0x00, 0x06, 0x64, 0x29, 0x92, 0x3f, 0x90, 0x1d};
        uint8_t bytes[DELIVERY_HISTORY_RECORD_MAX];
        struct delivery_history history;

        assert_int_equal(delivery_history_decode(sample, sizeof(sample), &history), 0);
        assert_int_equal(history.paused_until_us, 0x66429923f901d);
        assert_int_equal(delivery_history_encode(&history, bytes), sizeof(sample));
        assert_memory_equal(bytes, sample, sizeof(sample));
        assert_int_equal(delivery_parse_retry_after("retry-after 60\n").us, span_s(60).us);
}

static void a_mon_script_is_called_as_mon_calls_it(void **state)
{
        char alerts[200];
        FILE *script;

        snprintf(alerts, sizeof(alerts), "alert mon { command = \"%s/show oncall -x\" }", directory);
        begin(alerts);
        script = fopen("show", "w");
        fputs("#!/bin/sh\n{ echo \"$@\" | sed 's/-t [0-9]*/-t T/'; cat; env | grep -e MON_ALERTTYPE -e "
              "MON_GROUP -e MON_SERVICE -e MON_LAST_SUMMARY -e MON_RETVAL -e MON_OPSTATUS | sort; } >>told\n",
              script);
        fchmod(fileno(script), 0755);
        fclose(script);
        alert_queue_add(desk, 0, ALERT_DOWN, "watch", "farm:http@10.1.0.2", "refused", "1");
        until(0);
        assert_string_equal(told(), "-s http -g farm -h 10.1.0.1 10.1.0.2 -t T oncall -x\n10.1.0.2\nrefused\n"
                                    "MON_ALERTTYPE=failure\nMON_GROUP=farm\nMON_LAST_SUMMARY=10.1.0.2\n"
                                    "MON_OPSTATUS=0\nMON_RETVAL=1\nMON_SERVICE=http\n");
        unlink("told");
        alert_queue_add(desk, 0, ALERT_UP, "watch", "farm:http@10.1.0.2", "works", "2");
        until(0);
        assert_non_null(strstr(told(), "-t T -u oncall -x\n"));
        assert_non_null(strstr(told(), "MON_ALERTTYPE=up\n"));
        end();
}

static int make_directory(void **state)
{
        return mkdtemp(directory) == nullptr || chdir(directory) == -1 ? -1 : 0;
}

static int remove_directory(void **state)
{
        char command[96];

        snprintf(command, sizeof(command), "rm -rf %s", directory);
        return chdir("/") == 0 && system(command) == 0 ? 0 : -1;
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(command_gets_environment_and_input),
                cmocka_unit_test(alerts_are_delivered_in_order),
                cmocka_unit_test(missing_program_is_reported),
                cmocka_unit_test(failed_delivery_is_retried),
                cmocka_unit_test(failing_destination_does_not_block_others),
                cmocka_unit_test(hung_command_is_killed),
                cmocka_unit_test(alert_gets_only_matching_notifications),
                cmocka_unit_test(duplicate_is_delivered_once),
                cmocka_unit_test(rate_limit_delays_messages),
                cmocka_unit_test(all_deliveries_are_counted),
                cmocka_unit_test(rate_limit_survives_a_change_of_sender),
                cmocka_unit_test(full_queue_drops_the_oldest_and_reports_it),
                cmocka_unit_test(leader_delivers_for_other_nodes_once),
                cmocka_unit_test(another_node_delivers_once_if_the_leader_fails),
                cmocka_unit_test(leader_takes_the_turn_back_from_a_silent_node),
                cmocka_unit_test(isolated_node_delivers_its_unshared_alerts),
                cmocka_unit_test(gathered_notifications_stay_one_message),
                cmocka_unit_test(slow_delivery_ends_when_another_node_has_delivered),
                cmocka_unit_test(invalid_utf8_does_not_lose_a_mail),
                cmocka_unit_test(permanent_rejection_does_not_block_the_queue),
                cmocka_unit_test(only_the_failed_recipient_is_retried),
                cmocka_unit_test(notices_leave_room_for_failures),
                cmocka_unit_test(outage_overtakes_all_but_its_own_history),
                cmocka_unit_test(rejected_notifications_stay_queued_in_order),
                cmocka_unit_test(refused_recovery_is_superseded),
                cmocka_unit_test(refused_failure_holds_its_recovery_back_for_15_minutes),
                cmocka_unit_test(rejected_notifications_expire_unless_the_incident_is_open),
                cmocka_unit_test(recipient_is_retried_for_five_days),
                cmocka_unit_test(full_queue_keeps_outages_and_other_alerts),
                cmocka_unit_test(pause_matches_its_sample),
                cmocka_unit_test(a_mon_script_is_called_as_mon_calls_it),
        };

        return cmocka_run_group_tests(tests, make_directory, remove_directory);
}
