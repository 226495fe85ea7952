/* The DRBD engine of haven-data: reads the device's state and runs drbdadm for each action of plan.c. */
#include "resource/database/drbd/drbd.h"

#include "base/text.h"
#include "resource/database/error_text.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define CONNECT_MS 2000  /* Interval between connection attempts. */
#define REFUSED_MS 10000 /* Interval between attempts after DRBD has refused the replica. */
#define UP_MS      5000
#define PROBE_MS   3000 /* Interval between probes of an unusable disk. */
#define UNASKED_MS 2000
#define DETACH_MS  30000 /* Longest wait for a detach, which never completes if the disk hangs. */
#define TRIES      5     /* Failures in a row before haven gives up on an action. */

struct drbd {
        struct drbd_setup at;
        struct drbd_ask ask;

        struct drbd_state now;
        bool seen; /* The last attempt to read `now` succeeded. */
        struct data_is last;
        bool waited, dropped;  /* The last look had to wait for the peer; see also drbd_wish.dropped. */
        uint64_t frozen_since; /* Start of a needless I/O suspension without a handler request, or 0. */
        uint64_t detach_until; /* End of the wait for the detach that is in progress, or 0. */

        bool adjust;             /* The kernel uses an outdated configuration. */
        bool probed;             /* get-gi has read the metadata, so the next four fields are valid. */
        bool made;               /* The disk has DRBD metadata. */
        bool fresh;              /* The disk was never synchronized. */
        bool holds;              /* The disk was never synchronized, but contains data. */
        bool older;              /* The data is older than the generation in the state file. */
        struct drbd_state noted; /* State at the time of the last probe. */
        bool attached;           /* The disk has been attached since the device was created. */
        uint64_t connect_next, up_next, probe_next;
        unsigned failed;  /* Consecutive failed commands. */
        unsigned refused; /* Consecutive failed promotions. */
        bool detached;    /* haven detached the disk; the disk has not failed. */
        bool formats;     /* A file system must be created before the device is used. */
        bool searched;    /* check-resize has run since the last get-gi. */
        struct drbd_keep keep;
        struct drbd_refusal refusal;
};

static struct drbd *drbd_of(struct data *d)
{
        return d->own;
}

static const char *peer_name(const struct data *d)
{
        const struct drbd *m = d->own;

        return m->at.peer == DATA_NOBODY ? "the other node" : d->settings.node[m->at.peer].name;
}

static uint64_t peer_bit(const struct drbd *m)
{
        return m->at.peer == DATA_NOBODY ? 0 : UINT64_C(1) << m->at.peer;
}

static int begin(struct data *d)
{
        struct drbd *m = calloc(1, sizeof(*m));

        if (m == NULL)
                abort();
        d->own = m;
        if (drbd_set_up(d, &m->at) != 0)
                return -1;
        m->adjust = m->at.changed;
        int r = drbd_ask_open(&m->ask, m->at.socket);
        if (r != 0) {
                data_text(d, "cannot create socket %s: %s", m->at.socket, data_error_text(-r));
                return -1;
        }
        d->gone = m->ask.listens;
        drbd_refusal_open(&m->refusal);
        /* Assume that a primary is still the primary after a restart of haven-data. */
        if (!epoch_none(d->memory.led) && !d->memory.left)
                m->last.role = DATA_ROLE_LEADER;
        return 0;
}

/* Observing the device. */

static void see(struct data *d, struct drbd *m)
{
        m->seen = drbd_query(&m->at, d->settings.resource, &m->now);
        if (!m->seen)
                return;
        m->now.fresh = m->fresh;
        if (!m->now.detaching)
                m->detach_until = 0;
        else if (m->detach_until == 0)
                m->detach_until = data_now_ms() + DETACH_MS;
        m->ask.split &= m->now.link != DRBD_LINKED;
        m->attached = m->now.known && (m->attached || m->now.disk >= DRBD_INCONSISTENT);
        if (m->now.primary)
                drbd_keep_again(d);
}

static bool is_linked(const struct drbd *m)
{
        return m->now.link == DRBD_LINKED && m->now.peer_disk >= DRBD_INCONSISTENT &&
               m->now.peer_disk != DRBD_UNSEEN;
}

static bool is_given(const struct data *d)
{
        return d->want.goal == DATA_LEAD && (epoch_compare(d->want.epoch, d->memory.led) > 0 ||
                                             (epoch_equal(d->want.epoch, d->memory.led) && !d->memory.left));
}

static struct drbd_wish wish_of(const struct data *d, enum data_goal goal)
{
        const struct drbd *m = d->own;

        return (struct drbd_wish){
                .goal = goal,
                .detach_overdue = m->detach_until != 0 && data_now_ms() > m->detach_until,
                .alone = goal == DATA_LEAD && !(d->want.wait & ~(UINT64_C(1) << d->settings.self)),
                .dropped = m->dropped,
                .chosen = d->want.begin != DATA_KEPT,
                .unasked = m->frozen_since != 0 && data_now_ms() - m->frozen_since > UNASKED_MS,
                .lost = d->want.lost,
                .yields = m->ask.split && m->at.peer != DATA_NOBODY && d->want.owner == m->at.peer,
                .counted = goal == DATA_FOLLOW && d->want.committed && m->at.peer != DATA_NOBODY &&
                           d->want.owner == m->at.peer && d->want.set >> d->settings.self & 1};
}

/* Replies to fence-peer requests, in which DRBD asks whether it may continue without the peer. It may do so
 * only after the cluster has committed the peer's removal from the synchronous set (K2). */
static void answer(struct data *d, struct drbd *m)
{
        struct drbd_wish wish = wish_of(d, d->want.goal);
        bool entered = epoch_equal(d->want.epoch, d->memory.led) && !d->memory.left;
        bool waits = d->want.goal == DATA_LEAD && !wish.alone;
        int said = drbd_answer(&m->now, &wish, entered);

        m->dropped = d->want.goal == DATA_LEAD && m->now.link == DRBD_LINKED &&
                     (m->dropped || (m->waited && !waits));
        m->waited = waits;
        if (m->ask.count > 0 && said != DRBD_NOT_YET) {
                if (said == DRBD_COUNTS_NOT)
                        data_event(
                                d,
                                "continuing without %s, which is no longer a synchronous replica; writes are now stored on this node only",
                                peer_name(d));
                drbd_ask_answer(&m->ask, said);
                m->frozen_since = data_now_ms();
        }
        if (!m->now.primary || !m->now.frozen || !wish.alone || m->ask.count > 0)
                m->frozen_since = 0;
        else if (m->frozen_since == 0)
                m->frozen_since = data_now_ms();
}

/* Returns whether a disk that DRBD has never synchronized has data. It does if it was written before DRBD was
 * set up, or if the first promotion was interrupted after haven had written its marker file but before it had
 * recorded DRBD's data generation. */
static enum data_copy fresh_copy(const struct data *d, const struct drbd *m)
{
        bool begun = data_memory_knows(&d->memory) && d->memory.note[0] == '\0';

        return m->holds || begun ? DATA_COPY_FOUND : DATA_COPY_NONE;
}

static enum data_copy copy_of(const struct data *d, const struct drbd *m)
{
        if (!m->probed || !m->made)
                return DATA_COPY_UNKNOWN;
        if (!m->now.known)
                return m->fresh ? fresh_copy(d, m) : DATA_COPY_UNKNOWN;
        switch (m->now.disk) {
        case DRBD_COMING: return DATA_COPY_UNKNOWN;
        case DRBD_NO_DISK: return m->detached || !m->attached ? DATA_COPY_UNKNOWN : DATA_COPY_STALE;
        case DRBD_INCONSISTENT: /* Incomplete data without a peer counts as no data. */
                return m->fresh ? fresh_copy(d, m) : is_linked(m) ? DATA_COPY_STALE : DATA_COPY_NONE;
        case DRBD_OUTDATED: return DATA_COPY_STALE;
        default: return m->older && !m->now.primary ? DATA_COPY_STALE : DATA_COPY_FOUND;
        }
}

/* Returns true while `drbdadm resume-io` runs. The command lets writes continue without the peer and may take
 * effect late, so the peer must not become synchronous until the command has exited (K1). */
static bool is_resuming(const struct data *d)
{
        return data_job_runs(d) && strcmp(d->job.name, "resume-io") == 0;
}

static void tell_peer(struct data *d, const struct drbd *m)
{
        const uint64_t peer = peer_bit(m);
        const bool linked = is_linked(m);
        struct data_follower *f = &d->is.follower[m->at.peer];

        if (linked || (m->now.primary && m->now.frozen) || (!m->now.primary && d->want.wait & peer))
                d->is.waits = peer;
        if (linked && m->now.peer_disk == DRBD_UP_TO_DATE && !is_resuming(d))
                d->is.complete = peer;
        if (linked)
                d->is.answers = peer;
        if (!m->now.primary)
                return;
        d->is.told = peer;
        f->stream = !linked ? DATA_AWAY : d->is.complete ? DATA_STREAMING : DATA_CATCHING_UP;
        f->behind_bytes = m->now.missing;
}

/* Handles a failed disk. The data is marked as invalid, because the disk could come back with its old
 * contents and look up to date (K7). A primary also gives up its role (K5), although DRBD could keep serving
 * from the peer's disk. Otherwise this node could later remove the peer, which has the only remaining copy,
 * from the synchronous set. */
static void lose_disk(struct data *d, const struct drbd *m)
{
        if (!d->memory.unproven && data_memory_knows(&d->memory))
                data_copy_void(d);
        if (!m->now.primary || d->memory.left)
                return;
        data_text(d, "the backing disk %s is detached or has failed; see dmesg", d->settings.disk);
        data_lead_failed(d);
}

static void tell(struct data *d, const struct drbd *m)
{
        d->is.role = !m->now.known     ? DATA_ROLE_DOWN
                     : !m->now.primary ? DATA_ROLE_FOLLOWER
                     : m->formats      ? DATA_ROLE_STARTING
                                       : DATA_ROLE_LEADER;
        d->is.data = copy_of(d, m);
        if (d->is.data == DATA_COPY_STALE && m->now.disk == DRBD_NO_DISK)
                lose_disk(d, m);
        if (m->at.peer != DATA_NOBODY)
                tell_peer(d, m);
}

static void look(struct data *d)
{
        struct drbd *m = drbd_of(d);

        drbd_ask_hear(&m->ask);
        see(d, m);
        if (m->seen) {
                answer(d, m);
                tell(d, m);
                m->last = d->is;
        } else { /* A failed query, as on a busy machine, must not change the reported state. */
                memcpy(m->last.text, d->is.text, sizeof(d->is.text));
                d->is = m->last;
        }
        drbd_refusal_look(d, &m->refusal, m->at.minor, peer_name(d), is_linked(m));
        /* If the data is usable, report the epoch even before the promotion, because DRBD may not be
         * promotable until the cluster has removed the peer from the synchronous set. */
        if (d->is.role != DATA_ROLE_LEADER && d->is.data == DATA_COPY_FOUND && is_given(d))
                d->is.epoch = d->want.epoch;
}

/* Running DRBD's programs. */

static const struct {
        const char *word, *option;
} deeds[DRBD_DEEDS] = {
        [DRBD_UP] = {"adjust", NULL}, /* Also completes a partly configured device. */
        [DRBD_DOWN] = {"down", NULL},
        [DRBD_CONNECT] = {"connect", NULL},
        [DRBD_YIELD] = {"connect", "--discard-my-data"},
        [DRBD_CUT] = {"disconnect", "--force"},
        [DRBD_PRIMARY] = {"primary", NULL},
        [DRBD_PRIMARY_CHOSEN] = {"primary", "--force"},
        [DRBD_SECONDARY] = {"secondary", NULL},
        [DRBD_RESUME] = {"resume-io", NULL},
        [DRBD_DETACH] = {"detach", "--force"},
};

static enum data_step start(struct data *d, char *const argv[], const char *name)
{
        int r = data_job_start(d, name, argv, NULL);

        if (r == 0)
                return DATA_AGAIN;
        data_text(d, "cannot run %s: %s", argv[0], data_error_text(-r));
        return DATA_FAILED;
}

/* Sets up everything except the network, which `adjust` adds later. DRBD 8.4 has no `--skip-net`. */
static enum data_step attach(struct data *d, const struct drbd *m)
{
        char *adm = (char *)m->at.adm, *config = (char *)m->at.config, *resource = d->settings.resource;
        char *steps = "\"$0\" -c \"$1\" new-resource \"$2\"; \"$0\" -c \"$1\" new-minor \"$2\"; "
                      "exec \"$0\" -c \"$1\" attach \"$2\"";
        char *eight[] = {"/bin/sh", "-c", steps, adm, config, resource, NULL};
        char *nine[] = {adm, "-c", config, "adjust", "--skip-net", resource, NULL};

        return start(d, m->at.version >= 9 ? nine : eight, "attach");
}

static enum data_step order(struct data *d, const char *word, const char *option)
{
        struct drbd *m = drbd_of(d);
        char *argv[] = {m->at.adm,
                        "-c",
                        m->at.config,
                        (char *)word,
                        (char *)(option ? option : d->settings.resource),
                        option ? d->settings.resource : NULL,
                        NULL};

        return start(d, argv, word);
}

/* Returns the last line of the job's output, which states the result. */
static const char *last_words(struct data_job *job)
{
        size_t n = strlen(job->said);

        while (n > 0 && (job->said[n - 1] == '\n' || job->said[n - 1] == ' '))
                job->said[--n] = '\0';
        char *line = strrchr(job->said, '\n');
        return line ? line + 1 : job->said[0] ? job->said : "no error output";
}

/* Sets m->holds if a disk that DRBD has never synchronized has older data on it. The check is skipped if the
 * device is already up and DRBD may have written to the disk. Returns false if the disk is unreadable, so
 * that it is not reported as empty. */
static bool find_earlier_data(struct data *d, struct drbd *m)
{
        bool receives = is_linked(m) && m->now.peer_disk > DRBD_INCONSISTENT;

        if (!m->fresh || receives || m->now.primary)
                return true;
        int blank = drbd_disk_is_blank(d->settings.disk, false);
        if (blank < 0)
                data_text(d, "cannot read %s: %s", d->settings.disk, data_error_text(-blank));
        m->holds = blank != 1;
        return blank >= 0;
}

static void note_generation(struct data *d, struct drbd *m,
                            const uint64_t generation[static DRBD_GENERATIONS])
{
        bool whole = m->now.known && (m->now.primary || (is_linked(m) && m->now.disk == DRBD_UP_TO_DATE));
        uint64_t remembered = strtoull(d->memory.note, NULL, 16);
        char text[DATA_NOTE];

        m->fresh = generation[0] == DRBD_JUST_MADE;
        m->older = !whole && remembered != 0;
        for (size_t i = 0; i < DRBD_GENERATIONS; i++)
                m->older &= generation[i] != remembered;
        if (!whole || m->fresh || generation[0] == remembered)
                return;
        snprintf(text, sizeof(text), "%016" PRIx64, generation[0]);
        text_copy(d->memory.note, sizeof(d->memory.note), text);
        data_memory_save(&d->settings, &d->memory);
}

/* Processes the output of `get-gi`: the generation identifiers, or nothing if there is no metadata. */
static bool take_probe(struct data *d, struct drbd *m)
{
        uint64_t generation[DRBD_GENERATIONS];

        m->noted = m->now;
        m->searched = false;
        m->probe_next = data_now_ms() + PROBE_MS;
        for (const char *at = d->job.said; *at; at += strcspn(at, "\n"), at += *at == '\n')
                if (drbd_generations_read(at, generation)) {
                        note_generation(d, m, generation);
                        m->made = true;
                        return m->probed = find_earlier_data(d, m);
                }
        if (m->now.known) /* The device came up or lost its disk meanwhile; rest() probes again. */
                return true;
        m->made = false;
        /* get-gi prints nothing if the disk has no metadata. */
        m->probed = WIFEXITED(d->job.status) && d->job.said[strspn(d->job.said, " \n")] == '\0';
        if (!m->probed)
                data_text(d, "cannot read the DRBD metadata on %s: %s", d->settings.disk,
                          last_words(&d->job));
        return m->probed;
}

static bool take_result(struct data *d, struct drbd *m)
{
        const char *name = d->job.name;
        bool good = WIFEXITED(d->job.status) && WEXITSTATUS(d->job.status) == 0;

        m->seen = false; /* The command may have changed the state. */
        if (strcmp(name, "get-gi") == 0)
                return take_probe(d, m);
        if (strcmp(name, "check-resize") == 0) { /* The next get-gi shows the result. */
                m->searched = true;
                m->probe_next = 0;
                return true;
        }
        if (strncmp(name, "lv", 2) == 0) {
                drbd_keep_take(d, &m->keep, m->now.missing);
                return true;
        }
        if (!good) {
                /* Demotion is expected to fail until the users of the device have been stopped. */
                m->failed += strcmp(name, "secondary") != 0;
                m->refused += strcmp(name, "primary") == 0;
                m->detached &= strcmp(name, "detach") != 0;
                data_text(d, "%s%s failed: %s", strcmp(name, "mkfs") == 0 ? "" : "drbdadm ", name,
                          last_words(&d->job));
                return false;
        }
        m->failed = 0;
        if (strcmp(name, "primary") == 0)
                m->refused = 0;
        else if (strcmp(name, "adjust") == 0)
                m->detached = m->adjust = false;
        else if (strcmp(name, "attach") == 0)
                m->detached = false, m->adjust = true;
        else if (strcmp(name, "create-md") == 0)
                m->probed = false, m->probe_next = 0;
        else if (strcmp(name, "mkfs") == 0)
                m->formats = false;
        else if (strcmp(name, "connect") == 0)
                m->ask.split = false;
        return true;
}

/* Steps toward the desired state. */

/* Creates DRBD metadata, but only on a blank disk. An operator must decide about a disk with data. */
static enum data_step prepare(struct data *d, struct drbd *m)
{
        char *argv[] = {m->at.adm, "-c",        m->at.config,         "--",
                        "--force", "create-md", d->settings.resource, NULL};
        int blank = drbd_disk_is_blank(d->settings.disk, true);

        if (blank == 1) {
                data_text(d, "creating DRBD metadata on the empty disk %s", d->settings.disk);
                return start(d, argv, "create-md");
        }
        m->probed = false; /* Probe again: an operator may create the metadata manually. */
        if (blank < 0)
                data_text(d, "cannot read %s: %s", d->settings.disk, data_error_text(-blank));
        else if (data_memory_knows(&d->memory))
                data_text(
                        d,
                        "%s contains data but no DRBD metadata at its end. If the disk was "
                        "enlarged, see \"Growing a disk\" in haven-databases(5). Run 'drbdadm create-md %s' only if it is a replacement disk",
                        d->settings.disk, d->settings.resource);
        else
                data_text(
                        d,
                        "%s contains data but no DRBD metadata. To create the metadata, run 'drbdadm create-md %s'; that command explains the effect on the data before it writes to the disk",
                        d->settings.disk, d->settings.resource);
        return DATA_FAILED;
}

/* Creates a file system on a blank device, so that the device can be mounted. */
static enum data_step format(struct data *d, struct drbd *m)
{
        char program[DATA_PATH];
        char *argv[] = {program, "-q", m->at.device, NULL};

        text_format(program, sizeof(program), "/sbin/mkfs.%s", d->settings.filesystem);
        data_text(d, "creating an empty %s file system", d->settings.filesystem);
        return start(d, argv, "mkfs");
}

static bool is_early(uint64_t *next, unsigned pause)
{
        uint64_t now = data_now_ms();

        if (now < *next)
                return true;
        *next = now + pause;
        return false;
}

static enum data_step promote(struct data *d, struct drbd *m, enum drbd_deed deed)
{
        if (m->refused >= TRIES) { /* End the epoch; the cluster must reassign the group (K5). */
                m->refused = 0;
                data_lead_failed(d);
                return DATA_FAILED;
        }
        int r = d->leading ? 0 : data_lead_begin(d);
        if (r != 0) {
                data_text(d, "cannot write the state file %s: %s", d->settings.memory, data_error_text(-r));
                return DATA_FAILED;
        }
        m->formats = d->want.begin == DATA_EMPTY && d->settings.filesystem[0] != '\0' &&
                     drbd_disk_is_blank(d->settings.disk, false) == 1;
        data_text(d, "promoting to primary");
        return order(d, deeds[deed].word, deeds[deed].option);
}

static bool has_changed(const struct drbd *m)
{
        const struct drbd_state *a = &m->now, *b = &m->noted;

        return a->known != b->known || a->primary != b->primary || a->disk != b->disk || a->link != b->link ||
               a->peer_disk != b->peer_disk || a->frozen != b->frozen;
}

static enum data_step rest(struct data *d, struct drbd *m)
{
        const char *peer = peer_name(d);
        unsigned long long missing = (unsigned long long)(m->now.missing >> 20);

        if (m->now.disk >= DRBD_INCONSISTENT && has_changed(m))
                return order(d, "get-gi", NULL);
        /* The data was marked as invalid, but DRBD has resynchronized it so quickly that this node never left
         * the synchronous set. Mark the data as valid again. */
        if (d->memory.unproven && !m->now.primary && is_linked(m) && m->now.disk == DRBD_UP_TO_DATE &&
            d->want.set >> d->settings.self & 1)
                data_copy_restore(d);
        if (!m->now.known)
                data_text(d, "DRBD device is down");
        else if (m->refusal.text[0] != '\0')
                data_text(d, "%s; %s", m->now.primary ? "primary; no synchronous replica" : "replica",
                          m->refusal.text);
        else if (!is_linked(m) && m->now.primary)
                data_text(d, "primary; no synchronous replica: %s is not connected", peer);
        else if (!is_linked(m) && m->now.disk == DRBD_INCONSISTENT && !m->fresh)
                data_text(d, "replica with incomplete data; not connected to %s, which has the complete data",
                          peer);
        else if (!is_linked(m))
                data_text(
                        d,
                        "DRBD is not connected to %s; check that %s is online and that its DRBD port is reachable",
                        peer, peer);
        else if (m->now.primary && m->now.peer_disk == DRBD_UP_TO_DATE)
                data_text(d, "primary; synchronous replica: %s", peer);
        else if (m->now.primary)
                data_text(d, "primary; %s is catching up, %llu MB remaining", peer, missing);
        else if (m->now.disk == DRBD_UP_TO_DATE)
                data_text(d, "replicating from %s", peer);
        else
                data_text(d, "replica; resynchronizing from %s, %llu MB remaining", peer, missing);
        return DATA_DONE;
}

static enum data_step yield(struct data *d, struct drbd *m)
{
        enum data_step kept = drbd_keep(d, &m->keep, m->now.disk == DRBD_INCONSISTENT);

        if (kept != DATA_DONE)
                return kept;
        if (is_early(&m->connect_next, CONNECT_MS))
                return rest(d, m);
        data_event(d, "split brain: replacing the data of this node with the data of %s%s", peer_name(d),
                   drbd_is_kept(&d->memory) ? "" : ", without keeping a snapshot of the replaced data");
        return order(d, deeds[DRBD_YIELD].word, deeds[DRBD_YIELD].option);
}

static enum data_step carry_out(struct data *d, struct drbd *m, const struct drbd_plan *plan)
{
        switch (plan->deed) {
        case DRBD_REST: return rest(d, m);
        case DRBD_WAIT: data_text(d, "%s", plan->why); return DATA_AGAIN;
        case DRBD_PRIMARY:
        case DRBD_PRIMARY_CHOSEN: return promote(d, m, plan->deed);
        case DRBD_YIELD: return yield(d, m);
        case DRBD_CONNECT:
                if (is_early(&m->connect_next,
                             m->now.primary && m->refusal.text[0] != '\0' ? REFUSED_MS : CONNECT_MS))
                        return rest(d, m);
                break;
        case DRBD_UP:
        case DRBD_UP_ALONE:
                if (is_early(&m->up_next, UP_MS))
                        return DATA_AGAIN;
                if (plan->deed == DRBD_UP_ALONE)
                        return attach(d, m);
                break;
        case DRBD_DETACH:
                data_event(
                        d,
                        "this node no longer runs the group; writes that are still waiting for an acknowledgment from %s fail with an I/O error",
                        peer_name(d));
                m->detached = true; /* Set in advance, or the detach would look like a disk failure. */
                break;
        default: break;
        }
        return order(d, deeds[plan->deed].word, deeds[plan->deed].option);
}

/* Records a new epoch on a device that stayed primary while haven was not running. If the peer is synchronous
 * in that epoch, DRBD must be connected to it or have suspended I/O. Otherwise DRBD is acknowledging writes
 * that the peer lacks, and the node gives up the primary role. */
static enum data_step enter_next(struct data *d, const struct drbd *m, const struct drbd_wish *w)
{
        if (!w->alone && m->now.link != DRBD_LINKED && !m->now.frozen) {
                data_lead_failed(d);
                data_text(
                        d,
                        "cannot remain primary: DRBD is not replicating to %s, which the cluster still counts as a synchronous replica. A failover could lose writes, so haven stops the group on this node",
                        peer_name(d));
                return DATA_FAILED;
        }
        int r = data_lead_begin(d);
        if (r == 0)
                return DATA_AGAIN;
        data_text(d, "cannot write the state file %s: %s", d->settings.memory, data_error_text(-r));
        return DATA_FAILED;
}

static enum data_step act(struct data *d, enum data_goal goal)
{
        struct drbd *m = drbd_of(d);
        struct drbd_wish wish = wish_of(d, goal);

        if (data_job_runs(d))
                return DATA_AGAIN;
        if (d->job.name != NULL) {
                bool good = take_result(d, m);
                data_job_clear(d);
                return good || m->failed < TRIES ? DATA_AGAIN : DATA_FAILED;
        }
        if (!m->seen) {
                data_text(d, "cannot read the state of the DRBD device; retrying");
                return DATA_AGAIN;
        }
        if (goal == DATA_DOWN && !m->now.known)
                return rest(d, m);
        if (m->adjust && m->now.known && !(wish.counted && m->now.link == DRBD_ALONE))
                return order(d, "adjust", NULL);
        if ((!m->now.known || m->fresh) && !m->probed && data_now_ms() < m->probe_next)
                return DATA_FAILED; /* The status text already has the reason. */
        /* DRBD expects its metadata at the end of the disk. check-resize moves it there if the disk has
         * grown. */
        if (!m->probed && !m->now.known && !m->searched)
                return order(d, "check-resize", NULL);
        if (!m->probed && (!m->now.known || m->now.disk >= DRBD_INCONSISTENT))
                return order(d, "get-gi", NULL);
        if (!m->made && !m->now.known)
                return prepare(d, m);
        if (goal == DATA_LEAD && m->now.primary && m->formats)
                return format(d, m);
        if (goal == DATA_LEAD && m->now.primary && epoch_compare(d->want.epoch, d->memory.led) > 0)
                return enter_next(d, m, &wish);
        struct drbd_plan plan = drbd_plan(&m->now, &wish);
        return carry_out(d, m, &plan);
}

static enum data_step follow(struct data *d)
{
        return act(d, DATA_FOLLOW);
}

static enum data_step lead(struct data *d)
{
        return act(d, DATA_LEAD);
}

static enum data_step down(struct data *d)
{
        return act(d, DATA_DOWN);
}

const struct data_engine data_engine = {
        .name = "drbd",
        .set_max = 0,
        .begin = begin,
        .look = look,
        .follow = follow,
        .lead = lead,
        .down = down,
};
