/* `haven lock`: runs a command while holding a named, cluster-wide lock (src/daemon/core/control/locks.c).
 * The lock is released when the command exits. If the lock is lost, the command is terminated before the lock
 * can be granted to another holder. */
#include "tools/cli/local_role.h"
#include "tools/cli/run/run.h"

#include "base/parse.h"
#include "base/text.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

/* How long `haven lock` waits for an answer without --wait. The cluster leader grants locks, so the time must
 * allow for a leader election. */
#define LEADER_ELECTION_TIMEOUT span_s(10)
/* A shorter --wait is raised to this value. Even a free lock takes time to acquire, because the leader saves
 * the cluster state to disk before granting it. */
#define GRANT_TIMEOUT_MIN    span_s(1)
#define LOCK_NAME_LENGTH_MAX 30

/* Parses the value of --wait. A plain number means seconds, as in flock(1). */
static bool parse_wait_option(const char *text, span *ret_wait)
{
        uint64_t seconds;

        if (!text)
                return true;
        if (!number_parse(text, 0, 86400 * 365 - 1, &seconds))
                return span_parse(text, ret_wait) == 0;
        *ret_wait = span_s((int64_t)seconds);
        return true;
}

/* Explains why the lock was not acquired, and returns the exit status. If the lock is merely held by another
 * program, the message is printed only if stderr is a terminal. That outcome is normal for a scheduled job
 * that starts on every node, and should not fill the logs. */
static int report_lock_failure(const struct run_context *r, const char *directory, int error)
{
        const char *name = r->name + 1;
        bool conflict = !error && r->role.node[0] && run_node_has_lease(directory);

        if (error == -EPERM)
                cli_fail("%s", haven_lock_refusal(r->haven, name));
        else if (error == -ENOTCONN)
                cli_fail(
                        "cannot request the lock: havend is not running (checked in %s), or is too old to support locks; start havend, or see its version with 'haven version'",
                        directory);
        else if (!r->role.node[0])
                cli_fail(
                        "timed out waiting for lock %s; the cluster grants locks only while it has a quorum, so check the quorum with 'haven status'",
                        name);
        else if (isatty(STDERR_FILENO))
                cli_fail("lock %s is held on node %s; the command was not run", name, r->role.node);
        return conflict ? run_report_conflict(r) : CLI_PROGRAM_NOT_RUN;
}

/* Tries to acquire the lock until the deadline `due`, and then runs the command. If another program holds the
 * lock, gives up at once unless `waits` is set. Returns the exit status. */
static int acquire_lock_and_run(struct run_context *r, const char *directory, bool waits, instant due)
{
        struct haven_role here;

        for (;;) {
                int error = run_refresh_ownership(r);
                if (r->role.state == HAVEN_ACTIVE)
                        return run_supervise_command(r, directory);
                if (r->role.state == HAVEN_AWAY &&
                    !error) { /* The lock was granted, but was lost before the command started. */
                        haven_unlock(r->haven, r->name + 1);
                        continue;
                }
                bool gone = error == -ENOTCONN && haven_role(r->haven, "", &here) == -ENOTCONN;
                if (error == -EPERM || (!waits && (r->role.node[0] || gone)) ||
                    instant_reached(instant_now(), due))
                        return report_lock_failure(r, directory, error);
                run_wait_for_event(r, due);
                if (run_was_interrupted(r))
                        return CLI_PROGRAM_NOT_RUN;
        }
}

enum cli_status command_lock(const struct command *command, const struct arguments *a)
{
        char directory[512], name[LOCK_NAME_LENGTH_MAX + 2];
        struct run_context r = {.name = name, .child.argv = a->positional + 1};
        const char *wait = a->value[OPTION_WAIT_FOR_LOCK];
        span timeout = SPAN_ZERO;

        if (!text_is_valid_name(a->positional[0]) || strlen(a->positional[0]) > LOCK_NAME_LENGTH_MAX)
                return command_usage_error(
                        command,
                        "'%s' is not a valid lock name: use up to %d letters, digits, '.', '_' and '-'",
                        a->positional[0], LOCK_NAME_LENGTH_MAX);
        if (!parse_wait_option(wait, &timeout))
                return command_usage_error(
                        command, "--wait: '%s' is not a duration, such as 30 (seconds) or 5m", wait);
        enum cli_status usage = run_parse_options(&r, command, a);
        if (usage != CLI_OK)
                return usage;
        snprintf(name, sizeof(name), "@%s", a->positional[0]);
        if (!cli_get_run_dir(a->socket, directory, sizeof(directory)) || !run_context_open(&r, directory))
                return CLI_PROGRAM_NOT_RUN;
        bool waits = timeout.us > 0;
        instant due = instant_add(instant_now(),
                                  waits ? span_max(timeout, GRANT_TIMEOUT_MIN) : LEADER_ELECTION_TIMEOUT);
        int status = acquire_lock_and_run(&r, directory, waits, due);
        run_context_close(&r);
        return (enum cli_status)status;
}
