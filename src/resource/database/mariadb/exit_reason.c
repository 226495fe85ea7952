/* Explains why a MariaDB server that haven started has exited. Quotes the server's log, and suggests a fix
 * for known errors. */
#include "resource/database/mariadb/mariadb.h"

#include "base/text.h"

#include <stdio.h>
#include <string.h>

/* Returns the message of a log line such as "2026-12-23 12:34:54 0 [ERROR] InnoDB: ...", or NULL if the line
 * is not an error. */
static const char *trouble_in(const char *line)
{
        const char *at = strstr(line, "[ERROR] ");

        return at == NULL ? NULL : at + strlen("[ERROR] ");
}

struct known {
        const char *said, *means;
};

static const struct known known[] = {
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

static void explain(struct data *d, const char *said, const char *log, char why[static DATA_TEXT])
{
        const struct maria *m = maria_of(d);
        char means[DATA_TEXT] = "";

        for (size_t i = 0; i < COUNT(known) && means[0] == '\0'; i++)
                if (strcasestr(said, known[i].said) != NULL) {
                        if (strstr(known[i].means, "%u") != NULL)
                                text_format(
                                        means, sizeof(means),
                                        "port %u is in use; stop the program that uses it, or configure another port",
                                        m->config.port);
                        else
                                text_copy(means, sizeof(means), known[i].means);
                }
        if (means[0] == '\0' && m->damaged)
                text_copy(means, sizeof(means), "the data is damaged");
        text_format(why, DATA_TEXT, "%s%s%s (see %s)", means, means[0] != '\0' ? ". The server logged: " : "",
                    said, log);
}

void maria_why_ended(struct data *d, char why[static DATA_TEXT])
{
        struct maria *m = maria_of(d);
        const char *log = m->config.log_error[0] != '\0' ? m->config.log_error : m->log;
        char line[1024], first[DATA_TEXT] = "", last[DATA_TEXT] = "";
        FILE *file = fopen(log, "re");

        if (file != NULL) {
                /* In the log file that haven has set up, read from the offset at which this start began. In
                 * the server's own error log, that offset is unknown, so read the last 16 kB. */
                if (fseeko(file, log == m->log ? m->log_from : -16384, log == m->log ? SEEK_SET : SEEK_END) ==
                    -1)
                        (void)fseek(file, 0, SEEK_SET);
                while (fgets(line, sizeof(line), file) != NULL) {
                        const char *trouble = trouble_in(line);

                        line[strcspn(line, "\r\n")] = '\0';
                        text_copy(last, sizeof(last), line);
                        if (strstr(line, " as process ") !=
                            NULL) { /* The preceding lines belong to an earlier start. */
                                first[0] = '\0';
                                m->damaged = m->keep_tail = false;
                        }
                        if (trouble != NULL && first[0] == '\0')
                                text_copy(first, sizeof(first), trouble);
                        /* Crash recovery failed, because the unacknowledged transactions include a statement
                         * that cannot be rolled back. The next start must keep them. */
                        if (strstr(line, "Cannot trim the binary log") != NULL ||
                            strstr(line, "Cannot truncate the binary log") != NULL)
                                m->keep_tail = true;
                        if (strcasestr(line, "InnoDB") != NULL && strcasestr(line, "corrupt") != NULL)
                                m->damaged = true;
                }
                fclose(file);
        }
        explain(d,
                first[0] != '\0'  ? first
                : last[0] != '\0' ? last
                                  : "the server logged no error",
                log, why);
}
