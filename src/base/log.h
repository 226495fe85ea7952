/* Logging to standard error or syslog. Write each message for an operator who is handling an incident: name
 * the subject first, then the event, the evidence and the consequence.
 *
 * Lower-level modules return errors. The caller that knows the purpose of the operation logs the error, once.
 * The messages up to level info must be enough to follow what happened in the cluster. */
#pragma once

#include <stdarg.h>

enum log_level { LOG_LEVEL_ERROR, LOG_LEVEL_WARNING, LOG_LEVEL_INFO, LOG_LEVEL_DEBUG };

/* Selects the destination of the log. With `to_stderr`, messages go to standard error, with a timestamp
 * unless standard error is connected to the journal (JOURNAL_STREAM). Otherwise they go to syslog.
 * `threshold` is the most verbose level that is logged, and `name` must remain valid.
 *
 * After this call, logging does not wait for the receiver. A message that cannot be written immediately is
 * buffered and written before the next one. If the buffer is full, the message is dropped. */
void log_open(const char *name, bool to_stderr, enum log_level threshold);
/* Writes the buffered log messages, as far as syslog or standard error accepts them without blocking. */
void log_flush(void);
void log_line(enum log_level level, const char *format, ...) __attribute__((format(printf, 2, 3)));
void log_line_va(enum log_level level, const char *format, va_list args)
        __attribute__((format(printf, 2, 0)));

#define log_error(...)   log_line(LOG_LEVEL_ERROR, __VA_ARGS__)
#define log_warning(...) log_line(LOG_LEVEL_WARNING, __VA_ARGS__)
#define log_info(...)    log_line(LOG_LEVEL_INFO, __VA_ARGS__)
#define log_debug(...)   log_line(LOG_LEVEL_DEBUG, __VA_ARGS__)
