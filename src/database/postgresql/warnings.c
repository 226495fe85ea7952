/* Keeps the PostgreSQL engine's warnings about conditions that endanger data. Each is logged as an event when
 * it appears, and most are part of the status text for as long as they last. */
#include "database/postgresql/postgresql_internal.h"

#include "base/text.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

void pg_set_warning(struct data_context *d, enum pg_warning kind, const char *format, ...)
{
        char *text = pg_get_engine(d)->warning[kind];
        bool is_new = text[0] == '\0';
        va_list args;

        va_start(args, format);
        vsnprintf(text, PG_WARNING_SIZE, format, args);
        va_end(args);
        text_trim_partial_utf8(text);
        if (is_new)
                data_log_event(d, "%s", text);
}

void pg_clear_warning(struct data_context *d, enum pg_warning kind)
{
        pg_get_engine(d)->warning[kind][0] = '\0';
}

void pg_warnings_report(struct data_context *d)
{
        const struct pg_engine *pg = pg_get_engine(d);

        data_set_warning(d, DATA_WARN_CANNOT_BE_PRIMARY, pg->warning[PG_WARN_CANNOT_PROMOTE]);
        data_set_warning(d, DATA_WARN_CONFIG, pg->warning[PG_WARN_CONFIG_INVALID]);
        data_set_warning(d, DATA_WARN_RESTART_NEEDED, pg->warning[PG_WARN_RESTART_NEEDED]);
        data_set_warning(d, DATA_WARN_CONFIG_MISMATCH, pg->warning[PG_WARN_CONFIG_MISMATCH]);
        data_set_warning(d, DATA_WARN_UNSAFE_COMMITS, pg->warning[PG_WARN_UNSAFE_COMMITS]);
        data_set_warning(d, DATA_WARN_LOG_NOT_ARCHIVED, pg->warning[PG_WARN_ARCHIVE]);
        data_set_warning(d, DATA_WARN_SLOTS_STALE, pg->warning[PG_WARN_SLOTS_STALE]);
        data_set_warning(d, DATA_WARN_SLOTS_MISSING,
                         pg->warning[d->observed.role == DATA_ROLE_PRIMARY ? PG_WARN_SLOTS_BOUND
                                                                           : PG_WARN_SLOTS_MISSING]);
        data_set_warning(d, DATA_WARN_SLOTS_LOST, pg->warning[PG_WARN_SLOTS_LOST]);
        data_set_warning(d, DATA_WARN_VOLATILE_TABLES, pg->warning[PG_WARN_UNLOGGED]);
        data_set_warning(
                d, DATA_WARN_INDEXES,
                pg->warning[pg->warning[PG_WARN_COLLATION][0] != '\0' ? PG_WARN_COLLATION : PG_WARN_REINDEX]);
}

void pg_set_status_with_warnings(struct data_context *d, const char *state)
{
        char text[DATA_TEXT_SIZE];
        size_t n = text_format(text, sizeof(text), "%s", state);

        for (int i = 0; i < PG_WARNING_COUNT; i++)
                if (pg_get_engine(d)->warning[i][0] != '\0' && i != PG_WARN_RESTART_NEEDED &&
                    i != PG_WARN_CONFIG_MISMATCH)
                        n += text_format(text + n, sizeof(text) - n, "; %s", pg_get_engine(d)->warning[i]);
        data_set_status(d, "%s", text);
}

void pg_name_list_add(struct pg_name_list *names, const char *name)
{
        size_t n = strlen(names->text);

        if (n == 0 || n + strlen(name) + 2 < sizeof(names->text))
                text_format(names->text + n, sizeof(names->text) - n, "%s%s", n == 0 ? "" : ", ", name);
        else
                names->omitted++;
}

const char *pg_name_list_format(const struct pg_name_list *names, char to[static PG_WARNING_SIZE])
{
        size_t n = text_format(to, PG_WARNING_SIZE, "%s", names->text);

        if (names->omitted != 0)
                text_format(to + n, PG_WARNING_SIZE - n, " and %u more", names->omitted);
        return to;
}

void pg_set_list_warning(struct data_context *d, enum pg_warning kind, const char *subject,
                         const struct pg_name_list *names)
{
        char text[PG_WARNING_SIZE];

        if (names->text[0] == '\0')
                pg_clear_warning(d, kind);
        else
                pg_set_warning(d, kind, "%s: %s", subject, pg_name_list_format(names, text));
}
