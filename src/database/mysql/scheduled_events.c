/* Ensures that scheduled statements (CREATE EVENT) run on the primary, and only there.
 *
 * MySQL marks each replicated event as disabled on a replica, and so loses track of which events an administrator
 * disabled. A replica therefore keeps the primary's list of those in a file. */
#include "database/mysql/mysqld.h"
#include "database/mysql/persisted.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/path.h"
#include "base/text.h"

#include <limits.h>
#include <string.h>

#define DISABLED_EVENTS_FILE "disabled-events" /* In MARIA_PRIVATE_DIR; has no newline. */

char *mysqld_events_read_disabled(const struct data_settings *s)
{
        const char *path = MARIA_PRIVATE_PATH(s, DISABLED_EVENTS_FILE);
        char *list;

        data_file_note_error(path, file_read_all(path, SSIZE_MAX, &list));
        return list;
}

/* After a failure, the next response of the primary causes another attempt. */
void mysqld_events_save_disabled(struct data_context *d, const char *list)
{
        auto_free char *saved = mysqld_events_read_disabled(&d->settings);

        if (strcmp(saved == nullptr ? "" : saved, list) != 0)
                (void)file_replace(MARIA_PRIVATE_PATH(&d->settings, DISABLED_EVENTS_FILE), list, strlen(list),
                                   0600);
}

static bool is_scheduler_wanted(struct data_context *d)
{
        struct mysqld_persisted persisted;

        (void)mysqld_persisted_examine(PATH_FORMAT("%s/" MYSQLD_PERSISTED_FILE, d->settings.data),
                                       (char *[]){nullptr}, false, &persisted);
        return maria_get_engine(d)->config.event_scheduler && !persisted.disables_events;
}

void mysqld_events_enable(struct data_context *d, const char *disabled)
{
        auto_free_result MYSQL_RES *result = maria_query(
                maria_get_engine(d),
                "select event_schema, event_name, definer, concat(hex(event_schema), '.', hex(event_name))"
                " from information_schema.events where status not in ('ENABLED', 'DISABLED')");

        for (MYSQL_ROW row; result != nullptr && (row = mysql_fetch_row(result)) != nullptr;)
                if (disabled == nullptr || !text_list_contains(disabled, row[3]))
                        maria_event_enable(d, row);
        if (is_scheduler_wanted(d) && maria_connect(d))
                maria_events_start_scheduler(d);
}
