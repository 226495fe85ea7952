/* Writes an entry to the system log and reports whether it was accepted. Used by haven-alert.
 *
 * The entry goes to the systemd journal with searchable fields (https://systemd.io/JOURNAL_NATIVE_PROTOCOL),
 * or to syslog if that fails. sd_journal_send(3) and syslog(3) are not used, because they report no error
 * when no log daemon is listening. */
#pragma once

/* Logs `text` under the identifier `program`, with a syslog(3) `priority`. `fields` is a NULL-terminated list
 * of alternating names and values, which only the journal receives. Returns 0 or a negative errno. */
int system_log_write(const char *program, int priority, const char *text, const char *const *fields);
/* Checks that the journal or syslog is listening, without writing anything. Returns 0 or a negative errno. */
int system_log_probe(void);
