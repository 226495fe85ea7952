/* `haven checks --try`: runs one health check in a real haven-checker process, and prints the result. Does
 * not require a running havend. */
#include "tools/cli/cli.h"

#include "base/child/connect.h"
#include "base/duration.h"
#include "config/config.h"
#include "config/output/secret.h"
#include "monitor/check/protocol.h"
#include "state/paths.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

/* how long to wait for haven-checker's result after the health check's own timeout has expired */
#define CHECK_RESULT_GRACE_MS 5000
/* how often a passive ("trap") health check tests whether the message that it waits for has arrived */
#define TRAP_POLL_INTERVAL span_ms(50)

static void on_config_error(void *user, const char *file, int line, const char *text)
{
        fprintf(stderr, "haven: %s\n", text);
}

/* Parses a single check by wrapping it in a minimal configuration. */
static struct config *parse_check_section(const char *text)
{
        char *whole = NULL;
        struct config *c;

        if (asprintf(&whole,
                     "cluster try { } node here { address = 192.0.2.1 } group try { nodes = here "
                     "process try { command = /bin/true } check %s }",
                     text) == -1)
                abort();
        c = config_parse(whole, "--try", on_config_error, NULL);
        free(whole);
        return c;
}

/* Returns true if this is a trap check that has not received a message yet. A trap check does not probe
 * anything, but waits for a message from outside, so it is worth waiting for a later report. */
static bool is_waiting_for_trap(const struct config_check *check, const struct checker_packet *report)
{
        return check->type == CHECK_TRAP && report->outcome.trap_at.us == 0;
}

/* Starts the health check in the haven-checker process connected to `fd`, and waits for its first result. A
 * passive ("trap") check depends on a message from outside, so for such a check the wait continues until that
 * message has arrived or the check times out. Returns 0 or a negative errno. */
static int run_single_probe(int fd, const struct config_check *check, struct checker_packet *ret_report)
{
        struct checker_packet start = {.type = PACKET_START, .health = check_health_new(instant_now())};
        uint8_t bytes[CHECKER_PACKET_MAX], definition[CHECK_ENCODED_MAX];
        instant trap_end = instant_add(instant_now(), check->timeout);
        instant end = instant_add(trap_end, span_ms(CHECK_RESULT_GRACE_MS));
        bool reported = false;
        size_t common_size;
        int size = config_check_encode(check, definition, &common_size);

        if (size < 0)
                return size;
        start.check = definition;
        start.check_size = (size_t)size;
        if (send(fd, bytes, checker_packet_encode(&start, bytes), MSG_NOSIGNAL) == -1)
                return -errno;
        for (;;) {
                struct pollfd p = {.fd = fd, .events = POLLIN};
                span left = span_between(instant_now(), reported ? trap_end : end);
                if (left.us <= 0 || poll(&p, 1, (int)span_to_ms(left)) == 0)
                        return reported ? 0 : -ETIMEDOUT;
                ssize_t n = recv(fd, bytes, sizeof(bytes), 0);
                if (n <= 0)
                        return n == 0 ? -EPIPE : -errno;
                if (checker_packet_decode(bytes, (size_t)n, ret_report) != 0)
                        return -EBADMSG;
                if (ret_report->type == PACKET_REPORT && !is_waiting_for_trap(check, ret_report))
                        return 0;
                reported |= ret_report->type == PACKET_REPORT;
        }
}

static const char *probe_result_text(enum probe_status finding)
{
        switch (finding) {
        case PROBE_SUCCEEDED: return "works";
        case PROBE_FAILED: return "broken";
        case PROBE_INCONCLUSIVE: return "unknown";
        }
        return "unknown";
}

static void print_probe_report(const struct config_check *check, const struct checker_packet *report,
                               bool as_json)
{
        struct probe_outcome o = report->outcome;
        char target[CHECK_TARGET_SIZE], text[REASON_TEXT_SIZE], took[DURATION_TEXT_SIZE];
        const char *finding = probe_result_text(reason_to_probe_status(o.reason));

        o.message = report->message[0] != '\0' ? report->message : NULL;
        config_check_format_target(check, target);
        probe_format_outcome(&o, target, check->timeout, text);
        if (as_json) {
                json_t *j = json_pack("{s:s, s:s, s:s, s:s, s:i, s:I, s:s, s:s}", "kind",
                                      config_check_type_name(check->type), "target", target, "finding",
                                      finding, "reason", reason_name(o.reason), "detail", o.detail, "took_us",
                                      (json_int_t)o.duration.us, "said", report->message, "text", text);
                json_dumpf(j, stdout, JSON_INDENT(2));
                putchar('\n');
                json_decref(j);
                return;
        }
        if (reason_to_probe_status(o.reason) == PROBE_FAILED)
                printf("check failed after %s: ", duration_format(o.duration, took));
        else if (reason_to_probe_status(o.reason) == PROBE_INCONCLUSIVE)
                fputs("check has no result: ", stdout);
        fputs(text, stdout);
        if (check->type == CHECK_HTTP && o.reason == REASON_OK)
                printf(", status %d", o.detail);
        putchar('\n');
}

enum cli_status command_try_check(const char *text, bool as_json)
{
        struct config *c = parse_check_section(text);
        char program[PATH_SIZE];
        struct checker_packet report = {0};
        int fd, error;
        pid_t pid = -1;

        if (!c)
                return CLI_FAILED;
        secret_register_for_redaction(c);
        struct config_check *check = &c->group[0].check[0];
        enum cli_status status = CLI_FAILED;
        error = path_find_program("haven-checker", program);
        char *argv[] = {program, checker_needs_user_switch(check) ? CHECKER_AS_USERS_OPTION : NULL, NULL};
        fd = error ? error : child_spawn_with_socket(program, argv, SOCK_SEQPACKET, -1, &pid);
        if (fd < 0) {
                cli_fail("cannot run haven-checker: %s; check that haven is installed completely",
                         strerror(-fd));
                config_free(c);
                return status;
        }
        if (check->type == CHECK_TRAP)
                check->interval = check->quick = TRAP_POLL_INTERVAL;
        error = run_single_probe(fd, check, &report);
        close(fd); /* haven-checker exits when the socket is closed. */
        redact_secrets(report.message);
        if (error == -EPIPE || error == -ECONNRESET)
                cli_fail("haven-checker exited before the check had a result; run the command again");
        else if (error)
                cli_fail(
                        "no response from haven-checker: %s; the check was not completed; run the command again",
                        strerror(-error));
        else
                print_probe_report(check, &report, as_json);
        if (error)
                kill(pid, SIGKILL);
        waitpid(pid, NULL, 0);
        if (!error && reason_to_probe_status(report.outcome.reason) == PROBE_SUCCEEDED)
                status = CLI_OK;
        config_free(c);
        return status;
}
