/* Shuts down the primary role in an orderly way: publishes the last changes and waits for the replicas
 * (M21). */
#include "resource/mirror/primary/primary.h"

#define PASSES    200  /* maximum number of scans, because programs outside the group may keep writing */
#define PAUSE     8    /* ms between two of these scans */
#define SLICE     50   /* ms between two scans while the replicas catch up */
#define RECONNECT 2000 /* ms that a replica may need to connect to a new timeline */

/* Scans until all changes that were made before the call are published, or until a limit is reached. Returns
 * true if they are all published. File events do not report all changes, so a switchover begins with a scan
 * of the whole tree. A restart or a failover does not wait for that scan. */
static bool publish_all(struct lead *l)
{
        struct mirror *m = l->m;
        int64_t began = mirror_now_ms();
        bool switchover = serve_has_heir(m->serve);

        l->look.awaited = true;
        for (int i = 0; i < PASSES && !atomic_load(&m->stop); i++) {
                if (i == 0 || lead_unpublished(l) < began) {
                        busy_wake(m->busy);
                        l->rest_at = 0;
                }
                if ((i == 0 && switchover) || !m->watch || l->whole_at == 0)
                        lead_look_whole(l);
                bool any = lead_look(l);
                if (lead_end_timeline_if_needed(l) && lead_open(l) != 0)
                        return false;
                l->look.awaited = true;
                bool calm = !any && !marks_any(&l->look.again) && l->sight == l->look.version;
                if (calm || l->unread[0] ||
                    mirror_now_ms() - began > l->took + atomic_load(&m->settle_ms) + RECONNECT)
                        break;
                mirror_wait(m, PAUSE);
        }
        l->look.awaited = false;
        return lead_unpublished(l) >= began;
}

/* Returns true while the primary should keep waiting for the replicas. It waits up to `settle_ms` for the
 * connected replicas to catch up. For the node that is named as the next primary, it waits as long as that
 * node's transfer makes progress. */
static bool keeps_waiting(const struct lead *l, const struct serve_settled *s, int64_t began)
{
        int64_t now = mirror_now_ms(), timeout = atomic_load(&l->m->settle_ms);

        if (!s->connected && now < began + timeout)
                return true;
        return s->heir_named && !s->heir &&
               ((!s->heir_any && now < s->heir_active_ms + timeout) || now < l->begun_ms + RECONNECT);
}

void lead_finish(struct lead *l)
{
        struct mirror *m = l->m;
        bool complete = publish_all(l);
        uint64_t version = l->look.version, sight = l->sight;
        int64_t began = mirror_now_ms();
        struct serve_settled s = serve_settle(m->serve, version, sight, 0);

        while (keeps_waiting(l, &s, began) && !atomic_load(&m->stop) && tree_is_there(&m->tree)) {
                /* Keep scanning, because a file that has changed again can be fetched only in its new
                 * version. */
                lead_look(l);
                int64_t active_ms = s.heir_active_ms;
                s = serve_settle(m->serve, version, sight, SLICE);
                if (s.heir_active_ms < active_ms)
                        s.heir_active_ms = active_ms;
        }
        m->handover = (struct mirror_handover){.line = l->look.line,
                                               .version = complete ? version : MIRROR_UNPUBLISHED,
                                               .heir = complete && s.heir,
                                               .all = complete && s.all};
        if (!m->handover.heir)
                lead_sync(l); /* This node may have the only copy of the last changes. */
}
