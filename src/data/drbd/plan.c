/* plan.c - the next deed, from what is seen and what is wanted. */
#include "data/drbd/drbd.h"

static struct drbd_plan do_it(enum drbd_deed deed)
{
        return (struct drbd_plan){.deed = deed};
}

static struct drbd_plan wait_for(const char *why)
{
        return (struct drbd_plan){.deed = DRBD_WAIT, .why = why};
}

/* Whether the copy here may be written as it is. */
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
        /* A forced promotion changes the disk state and the data generation. During a handshake, the nodes would compare
         * different versions of them, and both could become the source of the resynchronization. */
        return do_it(s->link == DRBD_SEEKING ? DRBD_CUT : DRBD_PRIMARY_CHOSEN);
}

/* What waits for the other copy fails without a disk. That is taken away by force, or it would wait, too: but DRBD ends
 * the kernel if the disk then completes what it was given before. */
static struct drbd_plan fail_writes(const struct drbd_state *s)
{
        if (s->disk == DRBD_NO_DISK)
                return do_it(DRBD_RESUME);
        return s->busy ? wait_for("waiting for the backing disk to complete pending writes")
                       : do_it(DRBD_DETACH);
}

static struct drbd_plan keep(const struct drbd_state *s, const struct drbd_wish *w)
{
        if (s->frozen && s->link != DRBD_LINKED) {
                if (w->lost)
                        return fail_writes(s);
                if (w->alone && w->unasked)
                        return do_it(DRBD_RESUME);
                return wait_for(
                        "writes are suspended until the replica reconnects or the cluster decides to continue without the replica");
        }
        if (s->link == DRBD_LINKED && w->alone && w->dropped)
                return do_it(DRBD_CUT);
        return do_it(s->link == DRBD_ALONE ? DRBD_CONNECT : DRBD_REST);
}

/* Nothing that is mounted is left when this is called: what still waits belongs to nobody. */
static struct drbd_plan give(const struct drbd_state *s)
{
        return s->frozen && s->link != DRBD_LINKED ? fail_writes(s) : do_it(DRBD_SECONDARY);
}

/* K2: a copy that was away may lack what it had confirmed and not yet written. When it comes back, DRBD lets an owner
 * that waits for it go on at once, though the cluster still counts on it. So it comes back when that is over. */
static bool stays_away(const struct drbd_state *s, const struct drbd_wish *w)
{
        return w->counted && s->link == DRBD_ALONE && s->disk != DRBD_UP_TO_DATE;
}

static struct drbd_plan follow(const struct drbd_state *s, const struct drbd_wish *w)
{
        if (s->primary)
                return give(s);
        if (s->disk ==
            DRBD_NO_DISK) /* it is attached anew with the next start, and only so after a DRBD_DETACH */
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
        default: return s->primary ? give(s) : do_it(DRBD_DOWN);
        }
}

int drbd_answer(const struct drbd_state *s, const struct drbd_wish *w, bool entered)
{
        if (w->goal != DATA_LEAD || !entered || s->link == DRBD_LINKED)
                return DRBD_NOT_KNOWN;
        return w->alone ? DRBD_COUNTS_NOT : DRBD_NOT_YET;
}
