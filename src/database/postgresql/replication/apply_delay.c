/* Applies the replication delay from haven.conf to a PostgreSQL replica, as recovery_min_apply_delay. */
#include "database/postgresql/replication/apply_delay.h"

#include "base/cleanup.h"
#include "base/text.h"
#include "database/postgresql/config/settings.h"

#include <string.h>

const char *pg_format_apply_delay(const struct data_context *d, char to[static PG_DELAY_TEXT_SIZE])
{
        text_format(to, PG_DELAY_TEXT_SIZE, "%us", d->desired.delay);
        return d->desired.delay == 0 ? nullptr : to;
}

/* Returns true if the generated haven_replication.conf sets recovery_min_apply_delay. A delay in the user's
 * own files is left unchanged. */
static bool is_delay_set_by_haven(const struct data_context *d)
{
        auto_free char *text = pg_conf_load_text(PG_DATA_PATH(d, PG_REPLICATION_CONF_FILE));

        return text != nullptr && strstr(text, PG_DELAY_PARAMETER) != nullptr;
}

void pg_update_apply_delay(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);

        if (d->replay_target != 0 || pg->state.delay == d->desired.delay ||
            (d->desired.delay == 0 && !is_delay_set_by_haven(d)))
                return;
        /* The delay belongs in the generated haven_replication.conf (config/settings.h), because a value set
         * with ALTER SYSTEM would be copied to other nodes. A server that an earlier haven release started
         * does not read that file, so it must be restarted. */
        if (!pg_uses_generated_config(d))
                pg->needs_restart = !d->desired.alone;
        else
                pg_set_parameter(d, PG_DELAY_PARAMETER,
                                 pg_format_apply_delay(d, (char[PG_DELAY_TEXT_SIZE]){0}));
}

bool pg_is_replay_delayed(const struct data_context *d)
{
        return d->desired.delay != 0 && pg_get_engine(d)->state.delaying;
}
