/* `haven checks --try`: runs one health check in a real haven-checker process, and prints the result. Does
 * not require a running havend. */
#include "tools/cli/cli.h"

#include "base/duration.h"
#include "base/child/connect.h"
#include "config/config.h"
#include "config/output/secret.h"
#include "state/paths.h"
#include "monitor/check/protocol.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define GRACE_MS   5000        /* extra wait beyond the check's own timeout */
#define TRAP_LOOKS span_ms(50) /* interval at which a trap check looks for a received message */

static void on_mistake(void *user, const char *file, int line, const char *text)
{
        fprintf(stderr, "haven: %s\n", text);
}

/* Parses a single check by wrapping it in a minimal configuration. */
static struct config *read_check(const char *text)
{
        char *whole = NULL;
        struct config *c;

        if (asprintf(&whole,
                     "cluster try { } node here { address = 192.0.2.1 } group try { nodes = here "
                     "process try { command = /bin/true } check %s }",
                     text) == -1)
                abort();
        c = config_parse(whole, "--try", on_mistake, NULL);
        free(whole);
        return c;
}

/* Returns true if this is a trap check that has not received a message yet. A trap check does not probe
 * anything, but waits for a message from outside, so it is worth waiting for a later report. */
static bool waits_for_trap(const struct config_check *check, const struct packet *report)
{
        return check->kind == CHECK_TRAP && report->outcome.told.us == 0;
}

/* Starts the check, and waits for its first report. For a trap, waits for the first report after a message
 * has arrived, or until the check's timeout. Returns 0 or a negative errno. */
static int look_once(int fd, const struct config_check *check, struct packet *ret_report)
{
        struct packet start = {.type = PACKET_START, .verdict = verdict_new(instant_now())};
        uint8_t bytes[PACKET_MAX], definition[CHECK_BYTES_MAX];
        instant trap_end = instant_add(instant_now(), check->timeout);
        instant end = instant_add(trap_end, span_ms(GRACE_MS));
        bool reported = false;
        size_t rhythm;
        int size = check_encode(check, definition, &rhythm);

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
                if (ret_report->type == PACKET_REPORT && !waits_for_trap(check, ret_report))
                        return 0;
                reported |= ret_report->type == PACKET_REPORT;
        }
}

static const char *finding_name(enum finding finding)
{
        switch (finding) {
        case FINDING_WORKS: return "works";
        case FINDING_BROKEN: return "broken";
        case FINDING_NONE: return "unknown";
        }
        return "unknown";
}

static void show(const struct config_check *check, const struct packet *report, bool as_json)
{
        struct outcome o = report->outcome;
        char target[CHECK_TARGET], text[REASON_TEXT], took[DURATION_TEXT];
        const char *finding = finding_name(reason_finding(o.reason));

        o.said = report->said[0] != '\0' ? report->said : NULL;
        check_target(check, target);
        outcome_format(&o, target, check->timeout, text);
        if (as_json) {
                json_t *j = json_pack("{s:s, s:s, s:s, s:s, s:i, s:I, s:s, s:s}", "kind",
                                      check_kind_name(check->kind), "target", target, "finding", finding,
                                      "reason", reason_name(o.reason), "detail", o.detail, "took_us",
                                      (json_int_t)o.took.us, "said", report->said, "text", text);
                json_dumpf(j, stdout, JSON_INDENT(2));
                putchar('\n');
                json_decref(j);
                return;
        }
        if (reason_finding(o.reason) == FINDING_BROKEN)
                printf("check failed after %s: ", duration_readable(o.took, took));
        else if (reason_finding(o.reason) == FINDING_NONE)
                fputs("check has no result: ", stdout);
        fputs(text, stdout);
        if (check->kind == CHECK_HTTP && o.reason == REASON_WORKS)
                printf(", status %d", o.detail);
        putchar('\n');
}

enum cli_status command_try(const char *text, bool as_json)
{
        struct config *c = read_check(text);
        char program[PATH_SIZE];
        struct packet report = {0};
        int fd, error;
        pid_t pid = -1;

        if (!c)
                return CLI_NOT_DONE;
        secret_register(c);
        struct config_check *check = &c->group[0].check[0];
        enum cli_status status = CLI_NOT_DONE;
        error = path_program("haven-checker", program);
        char *argv[] = {program, check_names_user(check) ? CHECKER_AS_USERS : NULL, NULL};
        fd = error ? error : child_connect(program, argv, SOCK_SEQPACKET, -1, &pid);
        if (fd < 0) {
                cli_fail("cannot run haven-checker: %s; check that haven is installed completely",
                         strerror(-fd));
                config_free(c);
                return status;
        }
        if (check->kind == CHECK_TRAP)
                check->interval = check->quick = TRAP_LOOKS;
        error = look_once(fd, check, &report);
        close(fd); /* haven-checker exits when the socket is closed. */
        redact(report.said);
        if (error == -EPIPE || error == -ECONNRESET)
                cli_fail("haven-checker exited before the check had a result; run the command again");
        else if (error)
                cli_fail(
                        "no response from haven-checker: %s; the check was not completed; run the command again",
                        strerror(-error));
        else
                show(check, &report, as_json);
        if (error)
                kill(pid, SIGKILL);
        waitpid(pid, NULL, 0);
        if (!error && reason_finding(report.outcome.reason) == FINDING_WORKS)
                status = CLI_DONE;
        config_free(c);
        return status;
}
