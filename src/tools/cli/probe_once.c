/* A single probe of a health check (probe_once.h). */
#include "tools/cli/probe_once.h"

#include "base/child/connect.h"
#include "config/output/secret.h"
#include "state/paths.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

/* how long to wait for haven-checker's result after the health check's own timeout has expired */
#define CHECK_RESULT_GRACE_MS 5000
/* how often a passive ("trap") health check tests whether the message that it waits for has arrived */
#define TRAP_POLL_INTERVAL span_ms(50)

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
        instant end = instant_add(instant_now(),
                                  span_add(config_check_time_limit(check), span_ms(CHECK_RESULT_GRACE_MS)));
        bool reported = false;
        size_t common_size;
        int size = config_check_encode(check, definition, &common_size);

        if (size < 0)
                return size;
        start.outcome.condition = CONDITION_SLOW; /* This prevents reports before the probe has ended. */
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

int cli_probe_once(const struct config_check *check, struct checker_packet *ret_report)
{
        struct config_check probed = *check;
        char program[PATH_SIZE];
        char *argv[] = {program, checker_needs_user_switch(check) ? CHECKER_AS_USERS_OPTION : nullptr,
                        nullptr};
        pid_t pid = -1;
        int error = path_find_program("haven-checker", program);
        int fd = error ? error : child_spawn_with_socket(program, argv, SOCK_SEQPACKET, -1, &pid);

        *ret_report = (struct checker_packet){0};
        if (fd < 0)
                return fd;
        if (check->type == CHECK_TRAP)
                probed.interval = probed.quick = TRAP_POLL_INTERVAL;
        error = run_single_probe(fd, &probed, ret_report);
        close(fd); /* haven-checker exits when the socket is closed. */
        redact_secrets(ret_report->message);
        if (error)
                kill(pid, SIGKILL);
        waitpid(pid, nullptr, 0);
        return error;
}

void cli_format_probe_report(const struct config_check *check, const struct checker_packet *report,
                             char text[static REASON_TEXT_SIZE])
{
        struct probe_outcome o = report->outcome;
        char target[CHECK_TARGET_SIZE];

        o.message = report->message[0] != '\0' ? report->message : nullptr;
        config_check_format_target(check, target);
        probe_format_outcome(&o, target, config_check_time_limit(check), text);
}
