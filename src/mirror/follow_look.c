/* A replica scans its own tree for changes that the primary has not sent (M3, M11). */
#include "mirror/follow.h"

#include "base/text.h"

#define REST       1000    /* ms until busy files are looked at again */
#define TURN_EVERY 200     /* ms of a periodic scan between two requests to the primary */
#define SHARE      10      /* the pause after a full scan is so many times what the scan took; */
#define SHARE_TOLD 500     /* with change notification so many times, */
#define LONGEST    1800000 /* up to this many ms */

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
        int64_t turn_at, turns_took; /* ms */
        bool disconnected;
};

/* Replication continues during a periodic scan. Otherwise the scan of a large tree would make the lag exceed `loss`. */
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

/* The periodic scan. A read error is reported, and does not stop replication. False: the connection has ended. */
static bool rescan(struct follow *f)
{
        struct mirror *m = f->m;
        struct rescan s = {.f = f};
        int64_t began = mirror_now_ms();
        /* look_whole() fills an empty manifest in a mode that is not meant for other writers */
        bool whole = look_whole(&f->look, manifest_is_empty(m->manifest) ? NULL : replicate_meanwhile, &s);

        f->all |= f->look.changes > 0;
        text_copy(f->unread, sizeof(f->unread), f->look.errors > 0 ? f->look.why : "");
        schedule_scan(f, whole ? mirror_now_ms() - began - s.turns_took : 0);
        if (!whole && !s.disconnected && !atomic_load(&m->stop))
                m->looked = false;
        return !s.disconnected;
}

/* Nobody else should write here. Who has done so all the same is put right by being told everything (M11). */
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
