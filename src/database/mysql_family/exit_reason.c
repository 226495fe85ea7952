/* Explains why a MariaDB server that haven started has exited. Quotes the server's log, and suggests a fix
 * for known errors. */
#include "database/mysql_family/family.h"

#include "base/text.h"

#include <stdio.h>
#include <string.h>

/* Returns the message of a log line such as "2026-12-23 12:34:54 0 [ERROR] InnoDB: ...", or NULL if the line
 * is not an error. */
static const char *extract_error_message(const char *line)
{
        const char *at = strstr(line, "[ERROR] ");

        return at == nullptr ? nullptr : at + strlen("[ERROR] ");
}

static const struct {
        const char *pattern, *explanation;
} known_errors[] = {
        {"Address already in use", "port %u is in use"},
        {"No space left on device", "the disk is full; free space on it"},
        {"Disk is full", "the disk is full; free space on it"},
        {"Permission denied",
         "the database server's system user lacks permission to access a file or directory; correct its owner or mode"},
        {"unknown variable",
         "the option file contains an option that this server version does not support; remove or correct that option"},
        {"unknown option",
         "the option file contains an option that this server version does not support; remove or correct that option"},
        {"Can't lock aria control file", "another server is using the data directory; stop that server"},
};

static void explain_error(struct data_context *d, const char *message, const char *log,
                          char why[static DATA_TEXT_SIZE])
{
        const struct maria_engine *m = maria_get_engine(d);
        char means[DATA_TEXT_SIZE] = "";

        for (size_t i = 0; i < ARRAY_SIZE(known_errors) && means[0] == '\0'; i++)
                if (strcasestr(message, known_errors[i].pattern) != nullptr) {
                        if (strstr(known_errors[i].explanation, "%u") != nullptr)
                                text_format(
                                        means, sizeof(means),
                                        "port %u is in use; stop the program that uses it, or configure another port",
                                        m->config.port);
                        else
                                text_copy(means, sizeof(means), known_errors[i].explanation);
                }
        if (means[0] == '\0' && m->damaged)
                text_copy(means, sizeof(means), "the data is damaged");
        text_format(why, DATA_TEXT_SIZE, "%s%s%s (see %s)", means,
                    means[0] != '\0' ? ". The server logged: " : "", message, log);
}

void maria_explain_exit(struct data_context *d, char why[static DATA_TEXT_SIZE])
{
        struct maria_engine *m = maria_get_engine(d);
        const char *log = m->config.log_error[0] != '\0' ? m->config.log_error : m->log_path;
        char line[1024], first[DATA_TEXT_SIZE] = "", last[DATA_TEXT_SIZE] = "";
        FILE *file = fopen(log, "re");

        if (file != nullptr) {
                /* In the log file that haven has set up, read from the offset at which this start began. In
                 * the server's own error log, that offset is unknown, so read the last 16 kB. */
                if (fseeko(file, log == m->log_path ? d->server.log_start : -16384,
                           log == m->log_path ? SEEK_SET : SEEK_END) == -1)
                        (void)fseek(file, 0, SEEK_SET);
                while (fgets(line, sizeof(line), file) != nullptr) {
                        const char *error_text = extract_error_message(line);

                        line[strcspn(line, "\r\n")] = '\0';
                        text_copy(last, sizeof(last), line);
                        /* The lines before this one belong to an earlier start. */
                        if (strstr(line, " as process ") != nullptr) {
                                first[0] = '\0';
                                m->damaged = m->keep_unacked = false;
                        }
                        if (error_text != nullptr && first[0] == '\0')
                                text_copy(first, sizeof(first), error_text);
                        /* Crash recovery failed, because the unacknowledged transactions include a statement
                         * that cannot be rolled back. The next start must keep them. */
                        if (strstr(line, "Cannot trim the binary log") != nullptr ||
                            strstr(line, "Cannot truncate the binary log") != nullptr)
                                m->keep_unacked = true;
                        if (strcasestr(line, "InnoDB") != nullptr && strcasestr(line, "corrupt") != nullptr)
                                m->damaged = true;
                }
                fclose(file);
        }
        explain_error(d,
                      first[0] != '\0'  ? first
                      : last[0] != '\0' ? last
                                        : "the server logged no error",
                      log, why);
}
