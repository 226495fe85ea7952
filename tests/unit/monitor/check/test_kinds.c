/* What every kind of check makes of servers that misbehave: those of hostile.py.
 * Arguments: haven-checker, python, hostile.py. */
#include "hostile.h"
#include "stage.h"

#include "base/file.h"
#include "base/text.h"
#include "config/schema/schema.h"
#include "monitor/check/icmp_socket.h"

#include <dirent.h>
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

static const char *checker_path;
static struct stage stage;

static int open_stage(void **state)
{
        stage_open(&stage, checker_path);
        return 0;
}

static int close_stage(void **state)
{
        stage_close(&stage);
        return 0;
}

static void start(uint32_t id, const struct config_check *check)
{
        assert_int_equal(checker_start_check(stage.checker, id, check), 0);
}

static void test_each_server_fault_has_its_reason(void **state)
{
        static const struct {
                const char *server;
                const char *expect;
                enum probe_reason reason;
        } rows[] = {
                {"silent", "", REASON_RESPONSE_TIMEOUT},
                {"drip", "", REASON_RESPONSE_TIMEOUT},
                {"headers", "", REASON_BAD_RESPONSE},
                {"body", "", REASON_OK},
                {"body", "^the beg", REASON_OK},
                {"body", "the end", REASON_MISMATCH},
                {"reset", "", REASON_RESET},
                {"closed", "", REASON_CLOSED},
                {"short", "", REASON_CLOSED},
                {"noise", "", REASON_BAD_RESPONSE},
                {"status", "", REASON_BAD_STATUS},
                {"redirect", "", REASON_OK},
                {"gone", "", REASON_REFUSED},
                {"bomb", "", REASON_OK},
                {"bomb", "   ", REASON_MISMATCH},
                {"hundreds", "", REASON_BAD_RESPONSE},
        };
        struct config_check endless = http_check("127.0.0.1", hostile_port("chunks"), "/");
        char target[96];

        start(ARRAY_SIZE(rows), &endless);
        for (uint32_t i = 0; i < ARRAY_SIZE(rows); i++) {
                struct config_check c = http_check("127.0.0.1", hostile_port(rows[i].server), "/");
                c.timeout = c.interval = c.quick = span_s(2); /* enough for a busy machine, too */

                c.http.expect = rows[i].expect[0] == '\0' ? nullptr : stage_text("%s", rows[i].expect);
                start(i, &c);
        }
        for (uint32_t i = 0; i < ARRAY_SIZE(rows); i++) {
                stage_until_reason(&stage, i, rows[i].reason);
                assert_true(stage.last[i].duration.us <
                            5 * 1000 * 1000); /* of servers that would go on for ever */
        }
        /* libcurl goes on to the timeout, our own reader has enough before */
        stage_until_state(&stage, ARRAY_SIZE(rows), CHECK_STATE_DOWN);
        snprintf(target, sizeof(target), "http://127.0.0.1:%d/: unexpected status 503, expected 200-399",
                 hostile_port("status"));
        assert_string_equal(stage.text[10], target);
}

/* As servers are reported to answer, and clients agree to read. */
static void test_unusual_valid_responses_pass(void **state)
{
        static const struct {
                const char *path, *expect;
        } rows[] = {{"/chunked-length", "^hello$"},
                    {"/two-lengths", "^hello$"},
                    {"/204"},
                    {"/304"},
                    {"/101"},
                    {"/long", "^hello$"},
                    {"/long", "(*PERL)more</p>\\s+hello\\z"},
                    {"/portal", "^hello$"}};

        for (uint32_t i = 0; i < 2 * ARRAY_SIZE(rows); i++) {
                struct config_check c = http_check(i % 2 == 0 ? "127.0.0.1" : "localhost",
                                                   hostile_port("odd"), rows[i / 2].path);
                c.timeout = c.interval = c.quick = span_s(2); /* enough for a busy machine, too */

                c.http.status.range[0].from = 100;
                if (strcmp(rows[i / 2].path, "/portal") == 0)
                        c.http.redirect = HTTP_REDIRECT_FOLLOW;
                c.http.expect =
                        rows[i / 2].expect == nullptr ? nullptr : stage_text("%s", rows[i / 2].expect);
                start(i, &c);
        }
        for (uint32_t i = 0; i < 2 * ARRAY_SIZE(rows); i++)
                stage_until_reason(&stage, i, REASON_OK);
}

static void test_mail_responses_are_evaluated_and_quoted(void **state)
{
        static const struct {
                enum check_type kind;
                const char *server, *password;
                enum probe_reason reason;
                const char *text;
        } rows[] = {
                {CHECK_POP3, "oldpost", nullptr, REASON_OK, ""},
                {CHECK_POP3, "oldpost", "secret", REASON_OK, ""},
                {CHECK_SMTP, "hashes", "secret", REASON_OK, ""},
                {CHECK_SMTP, "hashes", "wrong", REASON_DENIED, "refused: 535 5.7.8 no, Anna"},
                {CHECK_SMTP, "hashes_login", "secret", REASON_OK, ""},
                {CHECK_SMTP, "hashes_login", "wrong", REASON_DENIED, "refused: 535 5.7.8 no, Anna"},
                {CHECK_SMTP, "busy", nullptr, REASON_BAD_RESPONSE, "421 too many of you"},
        };

        for (uint32_t i = 0; i < ARRAY_SIZE(rows); i++) {
                struct config_check c = any_check(rows[i].kind);

                c.timeout = c.interval = c.quick = span_s(2);
                c.port = (uint16_t)hostile_port(rows[i].server);
                if (rows[i].password != nullptr) {
                        c.login.user = stage_text("anna");
                        c.login.password = stage_text("%s", rows[i].password);
                }
                start(i, &c);
        }
        for (uint32_t i = 0; i < ARRAY_SIZE(rows); i++) {
                stage_until_reason(&stage, i, rows[i].reason);
                if (strstr(stage.text[i], rows[i].text) == nullptr)
                        fail_msg("%s", stage.text[i]);
        }
}

static bool has_result(const struct stage *s, int id)
{
        return s->results[id] > 0;
}

/* libcurl before 8.1 appends such a line to a freed header of the handle's previous transfer. */
static void test_a_folded_first_header_does_not_crash_the_checker(void **state)
{
        struct config_check plain = http_check("user@127.0.0.1", hostile_port("status"), "/");
        struct config_check folded = http_check("user@127.0.0.1", hostile_port("folded"), "/");

        start(0, &plain);
        stage_until_reason(&stage, 0, REASON_BAD_STATUS);
        pid_t before = checker_pid(stage.checker);
        for (int id = 1; id <= 20; id++) {
                start(id, &folded);
                stage_until(&stage, has_result, id, "a result");
        }
        assert_int_equal(checker_pid(stage.checker), before);
}

/* What libcurl is for: https, redirects, a user in the url; and it must stand the same servers. */
static void test_libcurl_gives_the_same_results(void **state)
{
        static const struct {
                const char *server, *expect;
                enum probe_reason reason;
        } rows[] = {
                {"silent", nullptr, REASON_RESPONSE_TIMEOUT},
                {"headers", nullptr, REASON_BAD_RESPONSE},
                {"body", nullptr, REASON_OK},
                {"body", "the end", REASON_MISMATCH},
                {"reset", nullptr, REASON_RESET},
                {"closed", nullptr, REASON_CLOSED},
                {"short", nullptr, REASON_CLOSED},
                {"noise", nullptr, REASON_BAD_RESPONSE},
                {"status", nullptr, REASON_BAD_STATUS},
                {"gone", nullptr, REASON_REFUSED},
                {"bomb", "   ", REASON_MISMATCH},
                {"redirect", nullptr, REASON_BAD_RESPONSE},
        };
        struct config_check c, direct;
        uint32_t n = ARRAY_SIZE(rows);

        for (uint32_t i = 0; i < n; i++) {
                c = http_check("user@127.0.0.1", hostile_port(rows[i].server), "/");
                c.timeout = c.interval = c.quick = span_s(2); /* enough for a busy machine, too */
                c.http.expect = rows[i].expect == nullptr ? nullptr : stage_text("%s", rows[i].expect);
                c.http.redirect = HTTP_REDIRECT_FOLLOW;
                start(i, &c);
        }
        /* our own reader hands these on when they come, and not what else it can judge */
        direct = c;
        direct.http.url = stage_text("http://127.0.0.1:%d/", hostile_port("redirect"));
        start(n + 3, &direct);
        direct.http.url = stage_text("http://127.0.0.1:%d/", hostile_port("status"));
        start(n + 4, &direct);
        c.http.expect = nullptr;
        c.http.url = stage_text("https://127.0.0.1:%d/", hostile_port("valid"));
        c.http.expect = stage_text("safe");
        start(n, &c);
        c.http.verify = true;
        start(n + 1, &c);
        c.http.url = stage_text("https://127.0.0.1:%d/", hostile_port("noise"));
        start(n + 2, &c);
        for (uint32_t i = 0; i < n; i++)
                stage_until_reason(&stage, i, rows[i].reason);
        stage_until_reason(&stage, n, REASON_OK);
        stage_until_reason(&stage, n + 1, REASON_CERTIFICATE);
        stage_until_reason(&stage, n + 2, REASON_TLS);
        stage_until_reason(&stage, n + 3, REASON_BAD_RESPONSE);
        stage_until_reason(&stage, n + 4, REASON_BAD_STATUS);
}

static void test_expiring_certificate_fails(void **state)
{
        struct config_check c[8];
        static const enum probe_reason wanted[] = {REASON_OK,     REASON_CERTIFICATE,      REASON_CERTIFICATE,
                                                   REASON_TLS,    REASON_RESPONSE_TIMEOUT, REASON_TLS,
                                                   REASON_CLOSED, REASON_REFUSED};
        static const char *const servers[] = {"valid", "ended",   "valid",  "noise",
                                              "hello", "records", "closed", "gone"};

        for (uint32_t i = 0; i < ARRAY_SIZE(c); i++) {
                c[i] = any_check(CHECK_TLS);
                c[i].port = (uint16_t)hostile_port(servers[i]);
                c[i].tls.name = stage_text("localhost");
                c[i].tls.days = 1000;
                c[i].tls.verify = i == 2; /* who has signed it is trusted by nobody */
                start(i, &c[i]);
        }
        for (uint32_t i = 0; i < ARRAY_SIZE(c); i++) {
                stage_until_reason(&stage, i, wanted[i]);
        }
        assert_non_null(strstr(stage.text[0], "(2099-12-31)"));
}

static void test_dns_answers_are_evaluated(void **state)
{
        static const struct {
                const char *name;
                enum dns_type type;
                const char *expect;
                enum probe_reason reason;
                bool others;
        } rows[] = {
                {"two.example", DNS_TXT, "hello", REASON_MISMATCH},
                {"two.example", DNS_TXT, "hello", REASON_OK, .others = true},
                {"two.example", DNS_TXT, "neither", REASON_MISMATCH, .others = true},
                {"good.example", DNS_A, nullptr, REASON_OK},
                {"good.example", DNS_A, "10.0.0.7", REASON_OK},
                {"good.example", DNS_A, "10.0.0.8", REASON_MISMATCH},
                {"good.example", DNS_MX, "10 MAIL.good.example.", REASON_OK},
                {"good.example", DNS_TXT, "hello", REASON_OK},
                {"good.example", DNS_SOA, "42", REASON_OK},
                {"repeated.example", DNS_A, nullptr, REASON_OK},
                {"none.example", DNS_A, nullptr, REASON_NAME_NOT_FOUND},
                {"empty.example", DNS_A, nullptr, REASON_NAME_NOT_FOUND},
                {"failing.example", DNS_A, nullptr, REASON_BAD_RESPONSE},
                {"broken.example", DNS_A, nullptr, REASON_BAD_RESPONSE},
                {"silent.example", DNS_A, nullptr, REASON_DATAGRAM_TIMEOUT},
                {"liar.example", DNS_A, nullptr, REASON_DATAGRAM_TIMEOUT},
        };

        for (uint32_t i = 0; i < ARRAY_SIZE(rows); i++) {
                struct config_check c = any_check(CHECK_DNS);
                char *expect[] = {(char *)rows[i].expect, nullptr};

                c.port = (uint16_t)hostile_port("names");
                c.dns.name = stage_text("%s", rows[i].name);
                c.dns.type = rows[i].type;
                c.dns.others = rows[i].others;
                if (rows[i].expect != nullptr)
                        c.dns.expect = expect;
                start(i, &c);
        }
        for (uint32_t i = 0; i < ARRAY_SIZE(rows); i++) {
                stage_until_reason(&stage, i, rows[i].reason);
        }
}

static void test_tcp_check_sends_and_matches(void **state)
{
        static const struct {
                const char *server, *send, *expect;
                enum probe_reason reason;
        } rows[] = {
                {"status", "GET / HTTP/1.0\\r\\n\\r\\n", "^HTTP/1.1 503", REASON_OK},
                {"status", "\\x47ET / HTTP/1.0\\r\\n\\r\\n", "^HTTP/1.1 200", REASON_MISMATCH},
                {"silent", "hello", "anything", REASON_RESPONSE_TIMEOUT},
                {"closed", "hello", "anything", REASON_CLOSED},
                {"body", "hello", "never there", REASON_MISMATCH},
                {"gone", "hello", "anything", REASON_REFUSED},
        };

        for (uint32_t i = 0; i < ARRAY_SIZE(rows); i++) {
                struct config_check c = tcp_check(hostile_port(rows[i].server));

                c.tcp.send = stage_text("%s", rows[i].send);
                c.tcp.expect = stage_text("%s", rows[i].expect);
                start(i, &c);
        }
        for (uint32_t i = 0; i < ARRAY_SIZE(rows); i++)
                stage_until_reason(&stage, i, rows[i].reason);
}

static void set_mirror_setting(struct config_check *check, const char *name, const char *value)
{
        const struct config_setting *setting;
        struct setting_target to = {.object = check};
        char why[256];

        for (size_t i = 0; (setting = schema_check_setting_at(i)); i++)
                if (strcmp(setting->section, "check mirror") == 0 && strcmp(setting->name, name) == 0)
                        assert_int_equal(setting->type->parse(setting, &to, value, why, sizeof(why)), 0);
}

static void test_mirror_check_tolerates_limited_lag(void **state)
{
        static const struct {
                const char *server;
                int files;
                enum probe_reason reason;
                const char *text;
        } rows[] = {
                {"owner", 0, REASON_OK, ""},
                {"level", 0, REASON_OK, ""},
                {"late", 0, REASON_THRESHOLD, "3 files have been missing"},
                {"late", 3, REASON_OK, ""},
                {"unheard", 3, REASON_THRESHOLD, "no contact with the active node for 20 s"},
                {"beginner", 0, REASON_PENDING, ""},
                {"empty", 0, REASON_MISSING, "no complete copy of /srv/www"},
                {"closed", 0, REASON_MISSING, "does not mirror /srv/www"},
                {"noise", 0, REASON_BAD_RESPONSE, ""},
        };

        for (uint32_t i = 0; i < ARRAY_SIZE(rows); i++) {
                struct config_check c = any_check(CHECK_MIRROR);

                c.timeout = c.interval = c.quick = span_s(2);
                c.port = (uint16_t)hostile_port(rows[i].server);
                set_mirror_setting(&c, "path", "/srv/www");
                set_mirror_setting(&c, "files", stage_text("%d", rows[i].files));
                start(i, &c);
                config_check_destroy(&c);
        }
        for (uint32_t i = 0; i < ARRAY_SIZE(rows); i++) {
                stage_until_reason(&stage, i, rows[i].reason);
                if (strstr(stage.text[i], rows[i].text) == nullptr)
                        fail_msg("%s", stage.text[i]);
        }
}

/* What a client library makes of a server ends with its own program. */
static void test_faulty_database_affects_only_its_own_probe(void **state)
{
        static const struct {
                enum check_type kind;
                const char *server;
                enum probe_reason reason;
        } rows[] = {
                {CHECK_POSTGRESQL, "gone", REASON_REFUSED},
                {CHECK_POSTGRESQL, "silent", REASON_RESPONSE_TIMEOUT},
                {CHECK_POSTGRESQL, "closed", REASON_CLOSED},
                {CHECK_POSTGRESQL, "reset", REASON_CLOSED},
                {CHECK_POSTGRESQL, "rounds", REASON_RESPONSE_TIMEOUT},
#ifndef SANITIZED /* its memory has no limit then */
                {CHECK_POSTGRESQL, "row", REASON_BAD_RESPONSE},
#endif
                {CHECK_POSTGRESQL, "noise", REASON_BAD_RESPONSE},
                {CHECK_MYSQL, "gone", REASON_REFUSED},
                {CHECK_MYSQL, "silent", REASON_RESPONSE_TIMEOUT},
        };

        for (uint32_t i = 0; i < ARRAY_SIZE(rows); i++) {
                struct config_check c = any_check(rows[i].kind);

                if (!config_check_type_is_supported(rows[i].kind))
                        continue;
                c.port = (uint16_t)hostile_port(rows[i].server);
                c.interval = c.quick = c.timeout = span_s(2);
                c.sql.password = strdup("secret"); /* beside the defaults, which are its own, too */
                start(i, &c);
                config_check_destroy(&c);
        }
        for (uint32_t i = 0; i < ARRAY_SIZE(rows); i++) {
                if (!config_check_type_is_supported(rows[i].kind))
                        continue;
                stage_until_reason(&stage, i, rows[i].reason);
                checker_stop_check(stage.checker, i);
        }
}

static int parent_of(int pid)
{
        char path[40], text[512] = "";
        const char *end;
        int parent = 0;

        snprintf(path, sizeof(path), "/proc/%d/stat", pid);
        (void)file_read(path, text, sizeof(text) - 1);
        end = strrchr(text, ')');
        return end != nullptr && sscanf(end, ") %*c %d", &parent) == 1 ? parent : 0;
}

/* The program that looks at a database for this checker; 0: there is none now. */
static int look_pid(const struct stage *s)
{
        DIR *all = opendir("/proc");
        const struct dirent *entry;
        int found = 0;

        assert_non_null(all);
        while (found == 0 && (entry = readdir(all)) != nullptr) {
                int pid = atoi(entry->d_name), parent = pid > 0 ? parent_of(pid) : 0;
                char path[40], program[128] = "";

                if (parent == 0 || parent_of(parent) != checker_pid(s->checker))
                        continue;
                snprintf(path, sizeof(path), "/proc/%d/exe", pid);
                if (readlink(path, program, sizeof(program) - 1) > 0 &&
                    strstr(program, "haven-look-") != nullptr)
                        found = pid;
        }
        closedir(all);
        return found;
}

/* A server that answers nobody. */
static int listen_somewhere(uint16_t *ret_port)
{
        struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
        socklen_t size = sizeof(at);
        int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

        assert_int_equal(bind(fd, (struct sockaddr *)&at, size), 0);
        assert_int_equal(listen(fd, 1), 0);
        assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &size), 0);
        *ret_port = ntohs(at.sin_port);
        return fd;
}

static int listener;

static bool is_called(const struct stage *s, int id)
{
        return poll(&(struct pollfd){.fd = listener, .events = POLLIN}, 1, 0) == 1;
}

/* Plugins and daemons run as the same user. */
static void test_database_password_is_not_exposed(void **state)
{
        enum check_type kind = config_check_type_is_supported(CHECK_MYSQL) ? CHECK_MYSQL : CHECK_POSTGRESQL;
        struct config_check c;
        static char text[65536];
        struct stat st;
        char path[40];

#ifdef SANITIZED /* which looks into itself */
        skip();
#endif
        if (getuid() != 0 || !config_check_type_is_supported(kind))
                skip();
        c = any_check(kind);
        listener = listen_somewhere(&c.port);
        c.interval = c.quick = c.timeout = span_s(9);
        c.sql.password = strdup("only-for-the-server");
        start(1, &c);
        config_check_destroy(&c);
        /* by then it has the password; in the middle of its exec any process looks closed, and empty */
        stage_until(&stage, is_called, 1, "a look that connects");
        for (int i = 0; i < 2; i++) {
                snprintf(path, sizeof(path), "/proc/%d/%s", look_pid(&stage), i == 0 ? "environ" : "cmdline");
                ssize_t n = file_read(path, text, sizeof(text));
                assert_true(n > 0);
                assert_null(memmem(text, (size_t)n, "only-for", 8));
                /* the kernel gives the files of a process that may not be looked into to root */
                assert_int_equal(stat(path, &st), 0);
                assert_int_equal(st.st_uid, 0);
        }
        close(listener);
}

/* A port of UDP that nobody has at the moment. */
static uint16_t free_port(void)
{
        struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
        socklen_t size = sizeof(at);
        int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

        assert_int_equal(bind(fd, (struct sockaddr *)&at, size), 0);
        assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &size), 0);
        close(fd);
        return ntohs(at.sin_port);
}

static void send_trap(uint16_t port, const char *text)
{
        struct sockaddr_in to = {
                .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK), .sin_port = htons(port)};
        int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

        assert_int_equal(sendto(fd, text, strlen(text), 0, (struct sockaddr *)&to, sizeof(to)), strlen(text));
        close(fd);
}

static bool is_over(const struct stage *s, int id)
{
        return s->last[id].reason == REASON_OK &&
               strstr(s->text[id],
                      "the last reported failure (trap) has expired, because it is older than the setting 'lasts' allows") !=
                       nullptr;
}

static void test_trap_result_lasts_until_the_next_trap(void **state)
{
        static const char from_mon[] =
                "pro='0.3807'\nusr='root'\npas='pw\\27'\nspc='0'\nseq='0'\ntyp='trap'\n"
                "grp='web'\nsvc='http'\nsta='3'\nsum='alpha\\20is\\20bad'\ndtl=''\n";
        struct config_check any = any_check(CHECK_TRAP), secret, other, late, brief;

        any.ip = (struct ip){0};
        any.port = free_port();
        any.trap.group = stage_text("web");
        any.trap.service = stage_text("http");
        secret = other = late = brief = any;
        secret.trap.user = stage_text("root");
        secret.trap.password = stage_text("pw'");
        ip_parse("127.0.0.1", &secret.ip);
        ip_parse("127.0.0.2", &other.ip); /* sends nothing */
        late.trap.service = stage_text("smtp");
        late.trap.within = span_ms(100);
        brief.trap.duration = span_ms(100);
        start(1, &any);
        start(2, &secret);
        start(3, &other);
        start(4, &late);
        start(5, &brief);
        stage_until_reason(&stage, 4, REASON_MISSING);
        assert_non_null(strstr(
                stage.text[4],
                "trap web:smtp: not found: no status report (trap) from the external program within 100 ms"));
        for (uint32_t i = 1; i <= 3; i++)
                stage_until_reason(&stage, i, REASON_PENDING);

        send_trap(any.port, "grp=web\nsvc=http\nsta=0\nsum=all is well\n");
        stage_until_state(&stage, 1, CHECK_STATE_UP);
        assert_non_null(strstr(stage.text[1], "all is well"));
        send_trap(any.port, "grp=web\nsvc=http\nsta=one\n"); /* is none */
        send_trap(any.port, from_mon);
        stage_until_state(&stage, 1, CHECK_STATE_DOWN);
        stage_until_state(&stage, 2, CHECK_STATE_DOWN);
        assert_int_equal(stage.last[2].detail, 3);
        assert_non_null(strstr(stage.text[2], "3, alpha is bad"));
        stage_until(&stage, is_over, 5, "the failure has lasted long enough");
        assert_int_equal(stage.last[3].reason, REASON_PENDING);
}

static void test_trap_result_survives_a_checker_restart(void **state)
{
        struct config_check known = any_check(CHECK_TRAP), told, old;

        known.ip = (struct ip){0};
        known.port = free_port();
        known.trap.group = stage_text("web");
        known.trap.service = stage_text("http");
        told = old = known;
        told.trap.service = stage_text("dns");
        old.trap.service = stage_text("smtp");
        old.trap.within = span_s(1);
        start(1, &known);
        stage_until_reason(&stage, 1, REASON_PENDING);
        send_trap(known.port, "grp=web\nsvc=http\nsta=2\nsum=torn\n");
        stage_until_state(&stage, 1, CHECK_STATE_DOWN);
        instant at = stage.last[1].trap_at;
        assert_true(at.us != 0 && instant_reached(instant_now(), at));

        kill(checker_pid(stage.checker), SIGKILL);
        stage_until_reason(&stage, 1, REASON_NO_CHECKER);
        stage_until_state(&stage, 1, CHECK_STATE_DOWN);
        assert_non_null(strstr(stage.text[1], "2, torn"));
        assert_int_equal(stage.last[1].trap_at.us, at.us);

        start(2, &told); /* what another node was told a while ago */
        checker_restore_trap(stage.checker, 2, instant_now(), 0, "done");
        start(3, &old);
        checker_restore_trap(stage.checker, 3, (instant){instant_now().us - span_s(2).us}, 0, "done");
        stage_until_state(&stage, 2, CHECK_STATE_UP);
        assert_non_null(strstr(stage.text[2], "done"));
        stage_until_reason(&stage, 3, REASON_MISSING);
        send_trap(known.port, "grp=web\nsvc=dns\nsta=1\nsum=gone\n");
        stage_until_state(&stage, 2, CHECK_STATE_DOWN);
        checker_restore_trap(stage.checker, 2, instant_now(), 0, "done"); /* too late: it runs */
        kill(checker_pid(stage.checker), SIGKILL);
        stage_until_reason(&stage, 2, REASON_NO_CHECKER);
        stage_until_state(&stage, 2, CHECK_STATE_DOWN);
        assert_non_null(strstr(stage.text[2], "gone"));
}

static bool may_ping(void)
{
        int fd = icmp_socket_open(AF_INET);

        if (fd >= 0)
                close(fd);
        return fd >= 0;
}

static void test_icmp_check_detects_replies_and_loss(void **state)
{
        struct config_check up, several, late, six, gone;

        if (!may_ping()) {
                print_message("no ICMP socket may be had here\n");
                skip();
        }
        up = any_check(CHECK_ICMP);
        several = late = six = gone = up;
        several.icmp.packets = 5;
        several.source = several.ip;
        late.icmp.packets = 2;
        late.icmp.rtt_max = span_us(1);
        ip_parse("::1", &six.ip);
        ip_parse("240.0.0.1", &gone.ip); /* reserved: nobody has it, and nothing is sent there */
        start(1, &up);
        start(2, &several);
        start(3, &late);
        start(4, &six);
        start(5, &gone);
        stage_until_state(&stage, 1, CHECK_STATE_UP);
        stage_until_state(&stage, 2, CHECK_STATE_UP);
        assert_non_null(strstr(stage.text[2], "0 of 5 packets lost"));
        stage_until_reason(&stage, 3, REASON_THRESHOLD);
        assert_non_null(strstr(stage.text[3], "limit is 1 us"));
        if (access("/proc/net/if_inet6", R_OK) == 0)
                stage_until_state(&stage, 4, CHECK_STATE_UP);
        stage_until_state(&stage, 5, CHECK_STATE_DOWN);
}

int main(int argc, char **argv)
{
#define STAGED(test) cmocka_unit_test_setup_teardown(test, open_stage, close_stage)
        const struct CMUnitTest tests[] = {
                STAGED(test_each_server_fault_has_its_reason),
                STAGED(test_unusual_valid_responses_pass),
                STAGED(test_mail_responses_are_evaluated_and_quoted),
                STAGED(test_libcurl_gives_the_same_results),
                STAGED(test_a_folded_first_header_does_not_crash_the_checker),
                STAGED(test_expiring_certificate_fails),
                STAGED(test_dns_answers_are_evaluated),
                STAGED(test_tcp_check_sends_and_matches),
                STAGED(test_mirror_check_tolerates_limited_lag),
                STAGED(test_trap_result_lasts_until_the_next_trap),
                STAGED(test_trap_result_survives_a_checker_restart),
                STAGED(test_faulty_database_affects_only_its_own_probe),
                STAGED(test_database_password_is_not_exposed),
                STAGED(test_icmp_check_detects_replies_and_loss),
        };

        if (argc != 4)
                return 2;
        checker_path = argv[1];
        hostile_python = argv[2];
        hostile_script = argv[3];
        return cmocka_run_group_tests(tests, hostile_start, hostile_stop);
}
