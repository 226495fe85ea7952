/* The engine-independent steps of replacing a replica's data (replace_data.h). */
#include "database/replace_data.h"

#include "database/keep_data.h"
#include "database/role.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

bool data_replacement_awaits_removal(struct data_context *d)
{
        bool synchronous = (d->desired.set >> d->settings.self & 1) != 0;

        if (synchronous)
                data_set_status(d, "waiting until %s no longer counts this replica as synchronous",
                                data_primary_name(d));
        return synchronous;
}

bool data_replacement_invalidate(struct data_context *d)
{
        int r = data_invalidate_replica(d);

        if (r != 0)
                (void)data_fail_state_write(d, r);
        return r == 0;
}

void data_replacement_begin(struct data_context *d)
{
        assert(d->desired.owner != DATA_NO_NODE);
        d->replacement.source = d->desired.owner;
        d->replacement.choice = d->desired.choice;
}

void data_replacement_fail(struct data_context *d, const char *format, ...)
{
        bool is_first = d->replacement.error[0] == '\0';
        va_list args;

        va_start(args, format);
        vsnprintf(d->replacement.error, sizeof(d->replacement.error), format, args);
        va_end(args);
        data_set_status(d, "cannot copy the data from %s: %s", d->settings.node[d->replacement.source].name,
                        d->replacement.error);
        if (is_first)
                data_log_event(d, "%s", d->observed.text);
}

void data_replacement_finish(struct data_context *d)
{
        d->replacement.error[0] = '\0';
        data_keep_release(d, d->replacement.choice);
}
