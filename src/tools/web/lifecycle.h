/* How haven-web reports its state to haven-core, and how it hands over to the next haven-web process (its
 * successor).
 *
 * haven-web sends a packet on descriptor 3 every few seconds: "ok", or the reason why it does not serve all
 * its ports. If haven-core sends any packet on that descriptor, haven-web exits at once. If haven-core closes
 * the descriptor without sending a packet, as in a restart, a new haven-web is expected. The old process then
 * keeps serving until its successor listens on the same ports. */
#pragma once

#define LIFECYCLE_FD 3

/* Opens the PID file. A new haven-web writes its PID there to tell this process that it has taken over. Call
 * before dropping privileges. If this call is omitted or fails, this process exits on a restart without
 * waiting for the new haven-web. */
void web_lifecycle_init(const char *run_dir);
/* Logs an error, and reports it to haven-core at once. The periodic status reports then contain the error
 * instead of "ok". If there are several errors, haven-core is told only the first. */
void web_lifecycle_report_error(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Writes this process's PID to the PID file, which tells the previous haven-web that it can exit. */
void web_lifecycle_announce_ready(void);
/* Handles the end of the connection to haven-core. Call when LIFECYCLE_FD is readable, and do not poll the
 * descriptor afterwards. */
void web_lifecycle_on_core_closed(void);
/* Sends the periodic status report to haven-core. Once haven-core has disconnected, checks instead whether a
 * new haven-web has taken over. Returns the time in ms until the next call is due, or -1 if the process must
 * end. */
int web_lifecycle_poll(void);
/* Returns true if the process is ending because a new haven-web process has taken over. */
bool web_lifecycle_is_handing_over(void);
