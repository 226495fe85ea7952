/* The control socket under clients that do all they should not. Clients are plain non-blocking sockets in the
 * same thread; the loop turns until what is waited for is there, so nothing sleeps. */
#include "api/api.h"
#include "base/text.h"
#include "situations.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define TURNS_MAX 30000 /* of the loop, a millisecond each, before a wait counts as failed */

static uv_loop_t loop;
static struct api *api;
static struct journal *journal;
static char directory[64], path[128], log_path[128];
static struct api_reply *owed[API_CLIENTS_MAX + 8];
static int owed_count, order_count;
static struct request last_order;
static bool answer_at_once;

static void give_view(void *user, struct view *ret_view)
{
        situation_calm(ret_view);
}

static int give_explanation(void *user, const char *group, char *text, size_t size)
{
        bool known = strcmp(group, "web") == 0;

        snprintf(text, size, known ? "web is on alpha: preferred and well" : "there is no group %s", group);
        return known ? 0 : -ENOENT;
}

static void take_order(void *user, const struct request *c, struct api_reply *reply)
{
        last_order = *c;
        order_count++;
        if (answer_at_once)
                api_reply_send(reply, 0, "done");
        else
                owed[owed_count++] = reply;
}

/* More than what may stay unread, and what the kernel takes at once. */
#define LARGE (API_UNREAD_BYTES_MAX + (1 << 20))

static json_t *give_large_table(void *user)
{
        size_t n = LARGE;
        char *text = malloc(n + 1);

        assert_non_null(text);
        memset(text, 't', n);
        text[n] = '\0';
        json_t *json = json_pack("{s:s}", "table", text);
        free(text);
        return json;
}

static const struct api_hooks hooks = {give_view, give_explanation, take_order, .lvs = give_large_table};

static int begin(void **state)
{
        strcpy(directory, "/tmp/haven-api-XXXXXX");
        if (!mkdtemp(directory))
                return -1;
        snprintf(path, sizeof(path), "%s/haven.sock", directory);
        snprintf(log_path, sizeof(log_path), "%s/events.log", directory);
        owed_count = order_count = 0;
        answer_at_once = false;
        uv_loop_init(&loop);
        if (journal_open(log_path, &journal) != 0)
                return -1;
        return api_new(&loop, path, &hooks, nullptr, journal, &api);
}

static int end(void **state)
{
        api_free(api);
        uv_run(&loop, UV_RUN_DEFAULT);
        int error = uv_loop_close(&loop);
        for (int i = 0; i < owed_count; i++)
                api_reply_send(owed[i], 0, "too late"); /* leads nowhere */
        journal_close(journal);
        unlink(log_path);
        return error || rmdir(directory) == -1 ? -1 : 0; /* the socket must be gone */
}

static void turn(void)
{
        uv_run(&loop, UV_RUN_NOWAIT);
}

static int connected(void)
{
        struct sockaddr_un address = {.sun_family = AF_UNIX};
        int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);

        strcpy(address.sun_path, path);
        assert_int_equal(connect(fd, (struct sockaddr *)&address, sizeof(address)), 0);
        turn();
        return fd;
}

static void say(int fd, const char *text)
{
        assert_int_equal(send(fd, text, strlen(text), MSG_NOSIGNAL), strlen(text));
}

/* Turns the loop until a whole line has come; "" if the connection ended instead. */
static const char *hear(int fd)
{
        static char line[65536];
        size_t n = 0;

        for (int turns = 0; turns < TURNS_MAX;) {
                ssize_t r = recv(fd, line + n, 1, 0);
                if (r == 1 && line[n++] == '\n') {
                        line[n] = '\0';
                        return line;
                }
                if (r == 0 || (r == -1 && errno != EAGAIN))
                        return "";
                if (r == -1) {
                        struct pollfd soon = {.fd = fd, .events = POLLIN};
                        turn();
                        turns++;
                        poll(&soon, 1, 1);
                }
                assert_true(n < sizeof(line) - 1);
        }
        fail_msg("no answer came");
        return nullptr;
}

static void hears(int fd, const char *part)
{
        const char *line = hear(fd);

        if (!strstr(line, part))
                print_message("instead of '%s': %s\n", part, line);
        assert_non_null(strstr(line, part));
}

static void is_closed(int fd)
{
        assert_string_equal(hear(fd), "");
        close(fd);
}

/* The server works: a new client gets a status. */
static void all_is_well(void)
{
        int fd = connected();

        say(fd, "{\"command\":\"status\"}\n");
        hears(fd, "\"leader\":\"alpha\"");
        close(fd);
        for (int i = 0; i < 10; i++)
                turn();
}

static void queries_are_answered_in_order(void **state)
{
        int fd = connected();

        say(fd, "{\"command\":\"explain\",\"group\":\"web\"}\n{\"command\":\"explain\",\"group\":\"nix\"}\n"
                "{\"command\":\"status\"}\n");
        hears(fd, "web is on alpha");
        hears(fd,
              "{\"ok\":false,\"error\":\"there is no group nix\",\"code\":\"not-found\",\"version\":\"" HAVEN_VERSION
              "\"}");
        hears(fd, "\"ok\":true,\"view\"");
        close(fd);
}

static void command_is_answered_on_completion(void **state)
{
        int fd = connected();

        say(fd, "{\"command\":\"move\",\"group\":\"web\",\"node\":\"beta\"}\n{\"command\":\"confirm\"}\n");
        while (owed_count == 0)
                turn();
        assert_int_equal(last_order.type, REQUEST_MOVE);
        assert_string_equal(last_order.group, "web");
        assert_string_equal(last_order.node, "beta");
        for (int i = 0; i < 10; i++)
                turn();
        assert_int_equal(order_count, 1); /* the second waits for the first */
        api_reply_send(owed[0], 0, "web is on beta now");
        hears(fd, "{\"ok\":true,\"text\":\"web is on beta now\",\"version\":");
        assert_int_equal(order_count, 2);
        assert_int_equal(last_order.type, REQUEST_CONFIRM);
        api_reply_send(owed[1], -EINVAL, "");
        hears(fd, "{\"ok\":false,\"error\":\"Invalid argument\",\"code\":\"failed\",\"version\":");
        owed_count = 0;
        close(fd);
}

static void immediate_replies_do_not_accumulate(void **state)
{
        int fd = connected();

        answer_at_once = true;
        for (int i = 0; i < 200; i++)
                say(fd, "{\"command\":\"clear\",\"group\":\"web\"}\n");
        for (int i = 0; i < 200; i++)
                hears(fd, "done");
        assert_int_equal(order_count, 200);
        close(fd);
}

#define AHEAD 20000 /* requests, more than what is taken in and what the kernel holds */

/* A client may go on asking while an order takes its time: it is not read from then, and loses nothing. */
static void pipelined_requests_wait_for_a_slow_command(void **state)
{
        static const char line[] = "{\"command\":\"explain\",\"group\":\"web\"}\n";
        static char all[AHEAD * (sizeof(line) - 1)];
        int fd = connected();
        size_t said = 0;

        for (size_t i = 0; i < AHEAD; i++)
                memcpy(all + i * (sizeof(line) - 1), line, sizeof(line) - 1);
        say(fd, "{\"command\":\"stop\",\"group\":\"web\"}\n");
        while (owed_count == 0)
                turn();
        for (int idle = 0; idle < 100; turn()) { /* until it would wait */
                ssize_t n = send(fd, all + said, sizeof(all) - said, MSG_NOSIGNAL);
                said += n > 0 ? (size_t)n : 0;
                idle = n > 0 ? 0 : idle + 1;
        }
        assert_true(said > API_REQUEST_SIZE_MAX && said < sizeof(all));
        assert_int_equal(order_count, 1);
        api_reply_send(owed[0], 0, "stopped");
        owed_count = 0;
        hears(fd, "stopped");
        for (int i = 0; i < AHEAD; i++) {
                ssize_t n = said < sizeof(all) ? send(fd, all + said, sizeof(all) - said, MSG_NOSIGNAL) : 0;
                said += n > 0 ? (size_t)n : 0;
                hears(fd, "web is on alpha");
        }
        close(fd);
}

static size_t hear_all(int fd, size_t most)
{
        static char block[65536];
        size_t heard = 0;

        for (int turns = 0; turns < TURNS_MAX && heard < most; turns++) {
                struct pollfd soon = {.fd = fd, .events = POLLIN};
                ssize_t n = recv(fd, block, sizeof(block), 0);
                if (n == 0 || (n == -1 && errno != EAGAIN))
                        return heard;
                heard += n > 0 ? (size_t)n : 0;
                turn();
                if (n == -1)
                        poll(&soon, 1, 1);
        }
        return heard;
}

static void large_reply_delays_the_next_until_read(void **state)
{
        const char *ask = "{\"command\":\"lvs\"}\n";
        size_t size =
                LARGE + strlen("{\"ok\":true,\"lvs\":{\"table\":\"\"},\"version\":\"" HAVEN_VERSION "\"}\n");
        int good = connected(), greedy = connected();

        say(good, ask);
        turn();
        assert_int_equal(hear_all(good, size), size);
        say(good, ask);
        turn();
        assert_int_equal(hear_all(good, size), size);
        say(greedy, ask);
        say(greedy, ask);
        for (int i = 0; i < 10; i++)
                turn();
        assert_true(hear_all(greedy, 2 * size) < size); /* dropped, with what it had not fetched */
        close(greedy);
        close(good);
        all_is_well();
}

static void disconnect_before_reply_is_harmless(void **state)
{
        int fd = connected();

        say(fd, "{\"command\":\"stop\",\"group\":\"web\"}\n");
        while (owed_count == 0)
                turn();
        close(fd);
        for (int i = 0; i < 10; i++)
                turn();
        api_reply_send(owed[0], 0, "stopped");
        owed_count = 0;
        all_is_well();
}

static void half_closed_client_gets_its_reply(void **state)
{
        int fd = connected();

        say(fd, "{\"command\":\"stop\",\"group\":\"web\"}"); /* no newline either, as printf | socat */
        shutdown(fd, SHUT_WR);
        while (owed_count == 0)
                turn();
        api_reply_send(owed[0], 0, "stopped");
        owed_count = 0;
        hears(fd, "stopped");
        is_closed(fd);
}

static void partial_line_is_ignored(void **state)
{
        int fd = connected();

        say(fd, "{\"command\":\"stop\",\"gro");
        for (int i = 0; i < 10; i++)
                turn();
        assert_int_equal(order_count, 0);
        all_is_well();
        shutdown(fd, SHUT_WR);
        hears(fd, "not valid JSON");
        is_closed(fd);
        assert_int_equal(order_count, 0);
}

static void a_line_in_single_bytes_is_one_request(void **state)
{
        const char *line = "{\"command\":\"explain\",\"group\":\"web\"}\n";
        int fd = connected();

        for (const char *p = line; *p; p++) {
                assert_int_equal(send(fd, p, 1, 0), 1);
                turn();
        }
        hears(fd, "web is on alpha");
        close(fd);
}

static void bad_json_gets_a_reason_and_the_next_line_works(void **state)
{
        int fd = connected();

        say(fd, "{{{\n\n[1]\n{\"command\":\"explain\",\"group\":\"web\"}\n");
        hears(fd, "not valid JSON");
        hears(fd, "not valid JSON");
        hears(fd, "member 'command'");
        hears(fd, "web is on alpha");
        assert_int_equal(order_count, 0);
        close(fd);
}

static void a_line_of_a_megabyte_is_refused(void **state)
{
        char block[4096];
        int fd = connected();

        memset(block, 'x', sizeof(block));
        for (int i = 0; i < 256; i++) {
                if (send(fd, block, sizeof(block), MSG_NOSIGNAL) == -1 && errno != EAGAIN)
                        break; /* it has closed already, rightly */
                turn();
        }
        hears(fd, "at most 64 KiB");
        is_closed(fd);
        all_is_well();
}

static void clients_are_limited_to_32(void **state)
{
        int fds[100];
        int served = 0;

        for (int i = 0; i < 100; i++)
                fds[i] = connected();
        for (int i = 0; i < 100; i++) {
                if (send(fds[i], "{\"command\":\"status\"}\n", 21, MSG_NOSIGNAL) == -1)
                        assert_int_equal(errno, EPIPE);
                const char *line = hear(fds[i]);
                served += strstr(line, "\"ok\":true") != nullptr;
                assert_true(strstr(line, "\"ok\":true") || strstr(line, "\"code\":\"busy\""));
        }
        assert_int_equal(served, API_CLIENTS_MAX);
        for (int i = 0; i < 100; i++)
                close(fds[i]);
        for (int i = 0; i < 100; i++)
                turn();
        all_is_well();
}

static void subscriber_gets_past_and_new_events(void **state)
{
        int fd = connected(), other = connected();
        struct view_event e;

        (void)journal_append(journal,
                             &(struct journal_entry){.wall_us = 1,
                                                     .kind = "node-up",
                                                     .code = "node-online",
                                                     .subject = "beta",
                                                     .text = "before"},
                             &e);
        say(fd, "{\"command\":\"events\",\"follow\":true}\n");
        hears(fd, "before");
        (void)journal_append(journal,
                             &(struct journal_entry){.wall_us = 2,
                                                     .kind = "node-down",
                                                     .code = "node-unreachable",
                                                     .subject = "beta",
                                                     .text = "after"},
                             &e);
        api_broadcast_event(api, &e);
        hears(fd, "{\"event\":{\"number\":2,\"wall_us\":2,\"kind\":\"node-down\","
                  "\"code\":\"node-unreachable\",\"subject\":\"beta\","
                  "\"text\":\"after\"}}");
        say(other, "{\"command\":\"events\",\"count\":1}\n");
        hears(other, "after");
        hears(other, "{\"ok\":true,\"version\":");
        close(fd);
        close(other);
}

static void a_watcher_gets_a_view_at_once_and_after_an_event(void **state)
{
        int fd = connected();
        struct view_event e = {.number = 1};

        say(fd, "{\"command\":\"watch\"}\n");
        hears(fd, "{\"view\":{\"cluster\":\"shop\"");
        /* each second makes one, too: of the event's it was when that second was not over */
        for (int tries = 0; tries < 30; tries++) {
                char more[16];
                uint64_t start = uv_hrtime();
                for (int i = 0; i < 100; i++)
                        api_broadcast_event(api, &e); /* a burst makes one view */
                hears(fd, "{\"view\":{\"cluster\":\"shop\"");
                turn();
                bool one = recv(fd, more, sizeof(more), MSG_PEEK) == -1;
                if (one && uv_hrtime() - start < 900000000) {
                        close(fd);
                        return;
                }
                if (!one)
                        hear(fd);
        }
        fail_msg("an event makes no view, or each of a burst one");
}

static void stalled_subscriber_is_dropped(void **state)
{
        int lazy = connected(), good = connected();
        struct view_event e = {.number = 1};

        memset(e.text, 'x', sizeof(e.text) - 1);
        say(lazy, "{\"command\":\"events\",\"follow\":true,\"count\":0}\n");
        say(good, "{\"command\":\"events\",\"follow\":true,\"count\":0}\n");
        for (int i = 0; i < 10; i++)
                turn();
        for (int i = 0; i < 12000; i++) {
                api_broadcast_event(api, &e);
                hears(good, "\"number\":1");
        }
        /* what was on its way is read, then it ends: far less than was said */
        int lines = 0;
        while (*hear(lazy))
                lines++;
        assert_true(lines < 11000);
        close(lazy);
        close(good);
}

static void the_socket_is_for_root_and_its_group(void **state)
{
        struct stat st;

        assert_int_equal(stat(path, &st), 0);
        assert_int_equal(st.st_mode & 07777, 0660);
}

static void only_a_stale_socket_is_replaced(void **state)
{
        struct api *second = nullptr;

        assert_int_equal(api_new(&loop, path, &hooks, nullptr, nullptr, &second), -EADDRINUSE);
        turn();
        all_is_well();
        api_free(api);
        turn();
        turn();

        struct sockaddr_un address = {.sun_family = AF_UNIX};
        int dead = socket(AF_UNIX, SOCK_STREAM, 0);
        strcpy(address.sun_path, path);
        assert_int_equal(bind(dead, (struct sockaddr *)&address, sizeof(address)), 0);
        close(dead);
        assert_int_equal(api_new(&loop, path, &hooks, nullptr, journal, &api), 0);
        all_is_well();
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, begin, end)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(queries_are_answered_in_order),
                TEST(command_is_answered_on_completion),
                TEST(immediate_replies_do_not_accumulate),
                TEST(pipelined_requests_wait_for_a_slow_command),
                TEST(large_reply_delays_the_next_until_read),
                TEST(disconnect_before_reply_is_harmless),
                TEST(half_closed_client_gets_its_reply),
                TEST(partial_line_is_ignored),
                TEST(a_line_in_single_bytes_is_one_request),
                TEST(bad_json_gets_a_reason_and_the_next_line_works),
                TEST(a_line_of_a_megabyte_is_refused),
                TEST(clients_are_limited_to_32),
                TEST(subscriber_gets_past_and_new_events),
                TEST(a_watcher_gets_a_view_at_once_and_after_an_event),
                TEST(stalled_subscriber_is_dropped),
                TEST(the_socket_is_for_root_and_its_group),
                TEST(only_a_stale_socket_is_replaced),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
