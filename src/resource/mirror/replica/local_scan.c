/* Scans a replica's own tree for local changes, which did not come from the primary (M3, M11). */
#include "resource/mirror/replica/replica.h"

#include "base/text.h"

#define REST       1000    /* ms between scans of the busy files */
#define TURN_EVERY 200     /* ms between requests to the primary during a periodic scan */
#define SHARE      10      /* pause after a full scan, as a multiple of the scan's duration */
#define SHARE_TOLD 500     /* replaces SHARE if file events are available */
#define LONGEST    1800000 /* upper limit of the pause that SHARE_TOLD gives, in ms */

static void schedule_scan(struct follow *f, int64_t took)
{
        int64_t pause = SHARE * took, told = SHARE_TOLD * took;

        if (f->m->watch && pause < LONGEST)
                pause = told < LONGEST ? told : LONGEST;
        f->look_at = mirror_now_ms() + (pause > FOLLOW_SCAN_EVERY ? pause : FOLLOW_SCAN_EVERY);
}

static bool look_at_all(struct follow *f)
{
        int64_t began = mirror_now_ms();
        bool whole = look_whole(&f->look, NULL, NULL) && f->look.errors == 0;

        schedule_scan(f, mirror_now_ms() - began);
        f->unread[0] = '\0';
        return whole;
}

static void read_events(struct follow *f)
{
        struct mirror *m = f->m;

        if (m->watch)
                watch_read(m->watch, &m->marks);
        if (m->marks.whole || f->look.again.whole)
                m->looked = false;
}

static void look_at_events(struct follow *f)
{
        struct mirror *m = f->m;
        struct look *k = &f->look;
        struct marks marks = {0};

        marks_move(&m->marks, &marks);
        marks_move(&k->again, &marks);
        if (mirror_now_ms() >= f->rest_at) {
                marks_move(&k->resting, &marks);
                f->rest_at = mirror_now_ms() + REST;
        }
        if (marks.count > 0) {
                manifest_begin(m->manifest);
                look_at_marked(k, &marks);
                if (manifest_commit(m->manifest) < 0)
                        m->looked = false;
        }
        f->all |= k->changes > 0;
        k->changes = 0;
}

struct rescan {
        struct follow *f;
        int64_t turn_at, turns_took; /* time of the next request, and total time spent replicating, in ms */
        bool disconnected;
};

/* Continues replication during a periodic scan. Otherwise the scan of a large tree would make the lag exceed
 * `loss`. */
static bool replicate_meanwhile(void *user)
{
        struct rescan *s = user;
        struct follow *f = s->f;
        uint32_t patience = f->patience;
        int64_t began = mirror_now_ms();

        if (began < s->turn_at)
                return true;
        read_events(f);
        if (!f->m->looked)
                return false;
        look_at_events(f);
        f->patience = 0;
        s->disconnected = follow_turn(f) != 0;
        f->patience = patience;
        s->turns_took += mirror_now_ms() - began;
        s->turn_at = mirror_now_ms() + TURN_EVERY;
        return !s->disconnected && f->m->looked;
}

/* Runs the periodic full scan. A read error is reported, but does not stop replication. Returns false if the
 * connection has ended. */
static bool rescan(struct follow *f)
{
        struct mirror *m = f->m;
        struct rescan s = {.f = f};
        int64_t began = mirror_now_ms();
        /* Do not replicate while the manifest is empty: look_whole() then fills it in a mode that allows no
         * other writer. */
        bool whole = look_whole(&f->look, manifest_is_empty(m->manifest) ? NULL : replicate_meanwhile, &s);

        f->all |= f->look.changes > 0;
        text_copy(f->unread, sizeof(f->unread), f->look.errors > 0 ? f->look.why : "");
        schedule_scan(f, whole ? mirror_now_ms() - began - s.turns_took : 0);
        if (!whole && !s.disconnected && !atomic_load(&m->stop))
                m->looked = false;
        return !s.disconnected;
}

/* No other process should write to a replica's tree. If one has done so anyway, the replica requests the full
 * listing, which corrects the differences (M11). */
bool follow_look(struct follow *f)
{
        struct mirror *m = f->m;
        struct look *k = &f->look;

        read_events(f);
        k->hash = f->copy.hash = m->hash;
        k->changes = k->put_off = k->errors = 0;
        if (m->looked && f->wire && mirror_now_ms() >= f->look_at && !rescan(f))
                return false;
        if (!m->looked) {
                marks_clear(&m->marks);
                marks_clear(&k->again);
                k->errors = 0;
                if (!f->wire)
                        mirror_say(m, "scanning the local files before replication starts");
                m->looked = look_at_all(f);
                if (!m->looked) {
                        mirror_say(m, "%s", k->why);
                        return false;
                }
        }
        look_at_events(f);
        return true;
}
