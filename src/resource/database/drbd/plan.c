/* Chooses the next action for a DRBD device from its observed and desired state. The functions have no side
 * effects; drbd.c carries out the actions. */
#include "resource/database/drbd/drbd.h"

static struct drbd_plan do_it(enum drbd_deed deed)
{
        return (struct drbd_plan){.deed = deed};
}

static struct drbd_plan wait_for(const char *why)
{
        return (struct drbd_plan){.deed = DRBD_WAIT, .why = why};
}

/* Returns the reason why the local data does not permit a promotion, or NULL if it does. */
static const char *lacks(const struct drbd_state *s, const struct drbd_wish *w)
{
        switch (s->disk) {
        case DRBD_NO_DISK:
                return "cannot become primary: the backing disk is detached or has failed; see dmesg";
        case DRBD_COMING: return "attaching the backing disk";
        case DRBD_INCONSISTENT:
                return w->chosen && s->fresh
                               ? NULL
                               : "cannot become primary: the data on this node is incomplete; make sure that the other node is online, so that DRBD can resynchronize the data";
        case DRBD_OUTDATED:
                return w->chosen
                               ? NULL
                               : "cannot become primary: the data on this node is outdated; the other node might have newer data, so bring that node online";
        default: return NULL;
        }
}

static struct drbd_plan take(const struct drbd_state *s, const struct drbd_wish *w)
{
        const char *why = lacks(s, w);

        if (why)
                return wait_for(why);
        if (s->link == DRBD_LINKED && s->peer_primary)
                return w->alone ? do_it(DRBD_CUT)
                                : wait_for("waiting for the other node to give up the primary role");
        if (s->link != DRBD_LINKED && !w->alone)
                return s->link == DRBD_ALONE
                               ? do_it(DRBD_CONNECT)
                               : wait_for(
                                         "waiting to become primary until the other node connects or the cluster stops counting that node as a synchronous replica");
        if (s->disk >= DRBD_CONSISTENT)
                return do_it(DRBD_PRIMARY);
        /* The promotion must be forced, which changes the disk state and the data generation. If DRBD is
         * trying to connect, disconnect first. During a handshake, the two nodes could otherwise compare
         * values from before and after the change, and each could decide to be the source of the
         * resynchronization. */
        return do_it(s->link == DRBD_SEEKING ? DRBD_CUT : DRBD_PRIMARY_CHOSEN);
}

/* Makes the writes that are waiting for the peer fail, by detaching the disk and then resuming I/O. The
 * detach is forced, because a normal detach would block too. However, DRBD crashes the kernel if the disk
 * completes a request after a forced detach, so the disk must be idle first.
 *
 * A forced detach completes in the background. Until then, resuming I/O starts a new data generation on the
 * disk, which DRBD reports as a split brain when the nodes reconnect. */
static struct drbd_plan fail_writes(const struct drbd_state *s, const struct drbd_wish *w)
{
        if (s->detaching && !w->detach_overdue)
                return wait_for("waiting for DRBD to detach the backing disk");
        if (s->disk == DRBD_NO_DISK)
                return do_it(DRBD_RESUME);
        return s->busy ? wait_for("waiting for the backing disk to complete pending writes")
                       : do_it(DRBD_DETACH);
}

static struct drbd_plan keep(const struct drbd_state *s, const struct drbd_wish *w)
{
        if (s->frozen && s->link != DRBD_LINKED) {
                if (w->lost)
                        return fail_writes(s, w);
                if (w->alone && w->unasked)
                        return do_it(DRBD_RESUME);
                return wait_for(
                        "writes are suspended until the replica reconnects or the cluster decides to continue without the replica");
        }
        if (s->link == DRBD_LINKED && w->alone && w->dropped)
                return do_it(DRBD_CUT);
        return do_it(s->link == DRBD_ALONE ? DRBD_CONNECT : DRBD_REST);
}

/* Demotes the device. Nothing is mounted when this is called, so no application depends on the writes that
 * are still suspended. */
static struct drbd_plan give(const struct drbd_state *s, const struct drbd_wish *w)
{
        return s->frozen && s->link != DRBD_LINKED ? fail_writes(s, w) : do_it(DRBD_SECONDARY);
}

/* Returns true if the replica must not reconnect yet (K2). A replica that was down may lack writes that it
 * had confirmed but not yet stored. If it reconnected, DRBD would at once resume a primary that is waiting
 * for it, although the cluster still considers the replica synchronous. The replica therefore reconnects only
 * after it has been removed from the synchronous set. */
static bool stays_away(const struct drbd_state *s, const struct drbd_wish *w)
{
        return w->counted && s->link == DRBD_ALONE && s->disk != DRBD_UP_TO_DATE;
}

static struct drbd_plan follow(const struct drbd_state *s, const struct drbd_wish *w)
{
        if (s->primary)
                return give(s, w);
        if (s->disk ==
            /* The next start attaches the disk again, which is the only way to undo DRBD_DETACH. */
            DRBD_NO_DISK)
                return do_it(DRBD_DOWN);
        if (stays_away(s, w))
                return wait_for(
                        "this replica might lack recent writes; it reconnects to the primary as soon as the cluster stops counting it as synchronous");
        if (s->link == DRBD_ALONE)
                return do_it(w->yields ? DRBD_YIELD : DRBD_CONNECT);
        return do_it(DRBD_REST);
}

struct drbd_plan drbd_plan(const struct drbd_state *s, const struct drbd_wish *w)
{
        if (!s->known)
                return do_it(w->goal == DATA_DOWN ? DRBD_REST : w->counted ? DRBD_UP_ALONE : DRBD_UP);
        switch (w->goal) {
        case DATA_LEAD: return s->primary ? keep(s, w) : take(s, w);
        case DATA_FOLLOW: return follow(s, w);
        default: return s->primary ? give(s, w) : do_it(DRBD_DOWN);
        }
}

int drbd_answer(const struct drbd_state *s, const struct drbd_wish *w, bool entered)
{
        if (w->goal != DATA_LEAD || !entered || s->link == DRBD_LINKED)
                return DRBD_NOT_KNOWN;
        return w->alone ? DRBD_COUNTS_NOT : DRBD_NOT_YET;
}
