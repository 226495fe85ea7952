/* Applies the replication delay from haven.conf to a PostgreSQL replica, as recovery_min_apply_delay. */
#include "resource/database/postgresql/replication/apply_delay.h"

#include "base/text.h"
#include "resource/database/postgresql/config/settings.h"

#include <stdlib.h>
#include <string.h>

const char *pg_delay_value(const struct data *d, char to[static PG_DELAY_TEXT])
{
        text_format(to, PG_DELAY_TEXT, "%us", d->want.delay);
        return d->want.delay == 0 ? NULL : to;
}

/* Returns true if haven's role file sets the delay. A delay in the user's own files is left unchanged. */
static bool is_set_by_haven(const struct data *d)
{
        char path[PG_PATH], *text = pg_conf_load(pg_path(d, PG_ROLE_FILE, path));
        bool found = text != NULL && strstr(text, PG_DELAY) != NULL;

        free(text);
        return found;
}

void pg_delay_keep(struct data *d)
{
        struct pg *pg = pg_of(d);

        if (pg->seen.delay == d->want.delay || (d->want.delay == 0 && !is_set_by_haven(d)))
                return;
        /* The delay belongs in haven's role file (config/settings.h), because a value set with ALTER SYSTEM would be
         * copied to other nodes. A server that an earlier haven release started does not read that file, so
         * it must be restarted. */
        if (!pg_uses_main_file(d))
                pg->restart = !d->want.alone;
        else
                pg_set(d, PG_DELAY, pg_delay_value(d, (char[PG_DELAY_TEXT]){0}));
}

bool pg_delay_holds(const struct data *d)
{
        return d->want.delay != 0 && pg_of(d)->seen.delaying;
}
