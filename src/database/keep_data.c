/* Records which of the operator's choices the local data derives from (keep_data.h). */
#include "database/keep_data.h"

#include "base/text.h"

bool data_keep_is_undecided(struct data_context *d)
{
        if (d->desired.stale)
                data_set_status(d, "waiting for the current cluster state before resynchronizing the data");
        return d->desired.stale;
}

void data_keep_release(struct data_context *d, struct epoch choice)
{
        if (!d->persistent.restored && epoch_equal(d->persistent.choice, choice))
                return;
        d->persistent.choice = choice;
        d->persistent.restored = false;
        /* A failure is harmless: at worst, the new data is kept too when it is replaced. */
        (void)data_save_persistent_state(d);
}

int data_keep_restored(struct data_context *d)
{
        d->persistent.restored = true;
        return data_invalidate_replica(d);
}

void data_keep_offer_deletion(struct data_context *d)
{
        char cause[DATA_TEXT_SIZE];

        text_copy(cause, sizeof(cause), d->observed.text);
        data_set_status(
                d, "%s. To delete this node's data instead, run 'haven database rebuild %s %s --accept-loss'",
                cause, d->settings.group, d->settings.node[d->settings.self].name);
}
