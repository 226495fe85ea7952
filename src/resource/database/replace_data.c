/* The engine-independent steps of replacing a replica's data (replace_data.h). */
#include "resource/database/replace_data.h"

#include "resource/database/error_text.h"
#include "resource/database/keep_data.h"
#include "resource/database/role.h"

#include <assert.h>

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
                data_set_status(d, "cannot write the state file %s: %s", d->settings.memory,
                                data_error_text(-r));
        return r == 0;
}

void data_replacement_begin(struct data_context *d)
{
        assert(d->desired.owner != DATA_NO_NODE);
        d->replacement.source = d->desired.owner;
        d->replacement.choice = d->desired.choice;
}

void data_replacement_finish(struct data_context *d)
{
        data_keep_release(d, d->replacement.choice);
}
