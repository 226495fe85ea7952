/* Keeps the PostgreSQL engine's warnings about conditions that endanger data. Each is logged as an event when
 * it appears, and most are part of the status text for as long as they last. */
#include "resource/database/postgresql/postgresql_internal.h"

#include "base/text.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

void pg_warn(struct data *d, enum pg_warning kind, const char *format, ...)
{
        char *text = pg_of(d)->warning[kind];
        bool is_new = text[0] == '\0';
        va_list args;

        va_start(args, format);
        vsnprintf(text, PG_WARNING_TEXT, format, args);
        va_end(args);
        text_cut(text);
        if (is_new)
                data_event(d, "%s", text);
}

void pg_warn_clear(struct data *d, enum pg_warning kind)
{
        pg_of(d)->warning[kind][0] = '\0';
}

void pg_warnings_report(struct data *d)
{
        const struct pg *pg = pg_of(d);

        data_warn(d, DATA_WARN_PROMOTION, pg->warning[PG_WARN_PROMOTION]);
        data_warn(d, DATA_WARN_CONFIG, pg->warning[PG_WARN_CONFIG]);
        data_warn(d, DATA_WARN_RESTART, pg->warning[PG_WARN_RESTART]);
        data_warn(d, DATA_WARN_DIFFERENT, pg->warning[PG_WARN_DIFFERENT]);
        data_warn(d, DATA_WARN_COMMITS, pg->warning[PG_WARN_COMMIT]);
        data_warn(d, DATA_WARN_ARCHIVE, pg->warning[PG_WARN_ARCHIVE]);
        data_warn(d, DATA_WARN_SLOTS_STALE, pg->warning[PG_WARN_SLOTS_STALE]);
        data_warn(d, DATA_WARN_SLOTS_MISSING, pg->warning[PG_WARN_SLOTS_MISSING]);
        data_warn(d, DATA_WARN_TABLES, pg->warning[PG_WARN_UNLOGGED]);
        data_warn(
                d, DATA_WARN_INDEXES,
                pg->warning[pg->warning[PG_WARN_COLLATION][0] != '\0' ? PG_WARN_COLLATION : PG_WARN_REINDEX]);
}

void pg_status(struct data *d, const char *state)
{
        char text[DATA_TEXT];
        size_t n = text_format(text, sizeof(text), "%s", state);

        for (int i = 0; i < PG_WARNINGS; i++)
                if (pg_of(d)->warning[i][0] != '\0' && i != PG_WARN_RESTART && i != PG_WARN_DIFFERENT)
                        n += text_format(text + n, sizeof(text) - n, "; %s", pg_of(d)->warning[i]);
        data_text(d, "%s", text);
}

void pg_names_add(struct pg_names *names, const char *name)
{
        size_t n = strlen(names->text);

        if (n == 0 || n + strlen(name) + 2 < sizeof(names->text))
                text_format(names->text + n, sizeof(names->text) - n, "%s%s", n == 0 ? "" : ", ", name);
        else
                names->more++;
}

const char *pg_names_text(const struct pg_names *names, char to[static PG_WARNING_TEXT])
{
        size_t n = text_format(to, PG_WARNING_TEXT, "%s", names->text);

        if (names->more != 0)
                text_format(to + n, PG_WARNING_TEXT - n, " and %u more", names->more);
        return to;
}
