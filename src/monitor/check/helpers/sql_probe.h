/* Code that haven-look-postgresql and haven-look-mysql share. Each of these helper programs performs one
 * probe of one database server, and exits.
 *
 * They are separate programs because the client libraries do things that would endanger the other checks in
 * haven-checker. The libraries derive a key with as many rounds as the server requests (SCRAM, RFC 5802),
 * load any plugin that the server names, and read files. haven-checker abandons a helper at its timeout like
 * any other command, and the helper's memory is limited.
 *
 * A helper receives its settings, including the password, through a socket on standard input. Arguments would
 * be visible to all users, and the environment to all processes of the same user, which other daemons and
 * plugins share. The helper first makes its memory unreadable to other processes, prints "ready", and only
 * then reads the settings. It prints "connected" on a separate line once it is connected, and then the result
 * on one line. Its exit status is SQL_PROBE_EXIT_BASE plus an `enum probe_reason`. */
#pragma once

#include "monitor/check/reason.h"

#include <poll.h>

/* Added to the reason code to form the exit status. The offset keeps the result apart from the exit statuses
 * of shells, sanitizers and a failed exec. */
#define SQL_PROBE_EXIT_BASE      64
#define SQL_PROBE_OTHER_RESULT   PROBE_REASON_COUNT /* REASON_MISMATCH of a query that has succeeded */
#define SQL_PROBE_READY_LINE     "ready\n"
#define SQL_PROBE_CONNECTED_LINE "connected\n"

struct sql_probe_settings {
        const char *address, *port;
        const char *source;                     /* Source address, or NULL to let the kernel choose. */
        const char *user, *password, *database; /* NULL if not configured. */
        bool tls;
        const char *verify; /* The name or address that the certificate must match, or NULL to accept any. */
        const char *ca;     /* File of trusted CA certificates, or NULL for the system's trust store. */
        const char *query;
        const char *expect; /* Regular expression for the result, or NULL to accept any. */
};

/* Receives the check's settings from haven-checker, reads the password file and sets the memory limit. Exits
 * on failure. */
struct sql_probe_settings sql_probe_init(void);
/* Tells haven-checker that the connection to the database server is established. Call this once, as early as
 * possible. */
void sql_probe_report_connected(void);
/* Waits until the socket is ready for `events` (POLLIN, POLLOUT), for at most `timeout_ms` (-1 for no limit).
 * Returns the events that occurred, or 0 on timeout. */
short sql_probe_wait_socket(int fd, short events, int timeout_ms);

/* Prints the result and exits with the status for `reason`. */
[[noreturn]] void sql_probe_exit(int reason, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Evaluates the query result and exits. `value` is the first column of the first row, or NULL if there are no
 * rows. */
[[noreturn]] void sql_probe_evaluate_and_exit(const struct sql_probe_settings *settings, const char *value);
