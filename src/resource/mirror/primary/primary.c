/* The main loop of the primary role: scans the parts of the tree that have changed, and publishes the changes
 * to the replicas. */
#include "resource/mirror/primary/primary.h"

#include "base/text.h"
#include "resource/mirror/primary/busy_problem.h"
#include "resource/mirror/apply/apply.h"
#include "resource/mirror/apply/rename.h"
#include "resource/mirror/scan/growing_files.h"
#include "resource/mirror/primary/requests.h"
#include "resource/mirror/integrity/repair.h"
#include "resource/mirror/snapshot/snapshot.h"
#include "resource/mirror/snapshot/scan.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* ms until a postponed file is tried again, and between scans during sustained writing */
#define SOON       8
#define AT_ONCE    1       /* ms between scans at the start of a burst of writes */
#define BURST      50      /* ms for which AT_ONCE applies; most writers have finished by then */
#define CALM       1       /* ms without a file event after which the changes are published */
#define TOGETHER   20      /* maximum ms for which changes are collected before they are published */
#define REST       1000    /* ms between scans of the busy files */
#define WHOLE      60000   /* minimum ms between full scans */
#define WHOLE_POLL 1000    /* replaces WHOLE if file events are unavailable */
#define FILES_A_MS 250     /* estimated files per ms for a scan that reads no contents */
#define SHARE      10      /* pause after a full scan, as a multiple of the scan's duration */
#define SHARE_TOLD 500     /* replaces SHARE if file events are available */
#define LONGEST    1800000 /* upper limit in ms of the pause that SHARE_TOLD gives; see haven-mirror(5) */
#define YOUNG      60000   /* ms that the creation of a database directory may take */
/* number of deletions to remember; a replica that missed more gets the full listing */
#define KEEP 100000

#define UPKEEP 200 /* ms between two checks of the files that change continuously */

#define UNKNOWN_AGE UINT32_MAX /* assumed age in ms of a change that the first scan finds */

static int64_t earlier(int64_t a, int64_t b)
{
        return a < b ? a : b;
}

int64_t lead_unpublished(const struct lead *l)
{
        const struct pending_file *oldest = pending_oldest(&l->look.pending);

        return earlier(l->unscanned_ms, oldest ? oldest->since_ms : SERVE_NOTHING);
}

/* Reports the age of the oldest unpublished change to the replicas (M20). `idle` means that no file events
 * are queued, and that this thread is about to wait for the next one. Without `idle`, events may be waiting
 * unread, so everything since they were last read counts as possibly unpublished. */
static void tell_unpublished(struct lead *l, bool idle)
{
        const struct pending_file *oldest = pending_oldest(&l->look.pending);
        int64_t since = earlier(lead_unpublished(l), idle ? SERVE_NOTHING : l->events_ms);
        char why[TREE_WHY];

        if (oldest && oldest->since_ms == since)
                text_format(why, sizeof(why), "the primary has not read the latest changes to %s yet",
                            oldest->path);
        else if (l->unread[0])
                text_format(why, sizeof(why), "on the primary: %s", l->unread);
        else
                text_copy(
                        why, sizeof(why),
                        "the primary has not scanned the mirrored directory for recently changed files yet");
        serve_unpublished(l->m->serve, since, why);
}

static void read_events(struct lead *l)
{
        if (l->m->watch)
                watch_read(l->m->watch, &l->m->marks);
}

/* Updates the primary's status for haven-core. */
static void show(struct lead *l)
{
        struct mirror_is is = {.reach = {.line = l->look.line, .version = l->look.version},
                               .files = l->look.files,
                               .kept_aside = l->kept_aside};

        if (l->look.errors > 0 && !l->begun)
                text_format(is.text, sizeof(is.text), "%s; replication cannot start until this is resolved",
                            l->look.why);
        else if (!l->begun)
                text_copy(is.text, sizeof(is.text), "scanning all files before replication starts");
        else
                text_copy(is.text, sizeof(is.text), l->unread);
        text_copy(is.left, sizeof(is.left), l->look.left);
        is.level_ms = mirror_now_ms();
        mirror_set(l->m, &is);
}

/* Records that every file that vanished from its name up to `version` is accounted for (M6). If such a file
 * had only been moved, a scan would have found it by now. The replicas may then release the files that they
 * have held back for this reason (M14). */
static void see_up_to(struct lead *l, uint64_t version)
{
        if (version <= l->sight)
                return;
        l->sight = version;
        manifest_content_drop(l->m->manifest, CONTENT_LEFT, version);
}

/* Schedules an early full scan after a read error. Only a full scan retries an unreadable file. If that file
 * was renamed, the replicas may remove its old name before they can get it under the new one. */
static void look_soon(struct lead *l)
{
        /* Retry sooner after the first error, which may be transient. */
        int64_t least = l->unscanned_ms == SERVE_NOTHING ? REST : WHOLE;
        int64_t pause = SHARE * l->took, soon = mirror_now_ms() + (pause > least ? pause : least);

        if (!l->among && l->whole_at > soon)
                l->whole_at = soon;
}

/* Runs up to two more scans after a renamed file was found, because the deletion of its old name takes
 * further scans to confirm (M6). These scans belong to the caller's transaction, so that the new name and the
 * deletion are published together (M26). */
static void look_for_old_names(struct lead *l)
{
        struct look *k = &l->look;

        k->postpones = true;
        for (int i = 0; i < 2 && k->renamed && k->again.count > 0; i++) {
                struct marks marks = {0};
                usleep(SOON * 1000);
                read_events(l);
                marks_move(&k->again, &marks);
                marks_move(&l->m->marks, &marks);
                if (marks.whole)
                        l->whole_at = 0;
                marks.whole = false;
                look_at_marked(k, &marks);
        }
        k->postpones = k->renamed = false;
}

/* Scans all marked paths once, without the postponed ones if `l->quick` is set. Returns false if nothing was
 * marked. */
static bool look_once(struct lead *l)
{
        struct mirror *m = l->m;
        struct look *k = &l->look;
        uint64_t before = k->version, sight = l->sight;
        int64_t since = earlier(lead_unpublished(l), l->events_ms), after = k->after_ms;
        unsigned deferred = l->quick ? 0 : PENDING_AGAIN;
        struct marks marks = {0};

        k->after_ms = l->events_ms;
        l->events_ms = mirror_now_ms();
        read_events(l);
        if (!l->quick)
                marks_move(&k->again, &marks);
        marks_move(&m->marks, &marks);
        if (mirror_now_ms() >= l->rest_at) {
                marks_move(&k->resting, &marks);
                deferred |= PENDING_RESTING;
                l->rest_at = mirror_now_ms() + REST;
        }
        if (marks.whole) /* that is another look's */
                l->whole_at = 0;
        marks.whole = false;
        bool any = marks.count > 0;
        uint64_t put_off = k->put_off, errors = k->errors;
        k->put_off = k->errors = 0;
        manifest_begin(m->manifest);
        pending_scan_begin(&k->pending, deferred);
        look_at_marked(k, &marks);
        look_for_old_names(l);
        pending_scan_end(&k->pending);
        k->after_ms = after;
        if (!l->quick && m->watch && k->put_off == 0 && k->errors == 0 && !k->again.whole &&
            l->whole_at != 0 && !l->among)
                see_up_to(l, before);
        if (k->version != before ||
            /* A running full scan may have assigned versions, too. Store them; otherwise their entries would
             * be sent to the replicas repeatedly. */
            l->among)
                manifest_set_number(m->manifest, "version", k->version);
        /* If the commit fails, the scan's results are lost. Schedule a full scan, and undo see_up_to(),
         * because the moved files that this scan found are not recorded. */
        if (manifest_commit(m->manifest) < 0) {
                l->whole_at = 0;
                l->sight = sight;
        }
        if (k->errors > 0) {
                text_copy(l->unread, sizeof(l->unread), k->why);
                look_soon(l);
        }
        if (k->errors > 0 || l->whole_at == 0)
                l->unscanned_ms = earlier(l->unscanned_ms, since);
        atomic_store(&m->scanned_ms, mirror_now_ms());
        if (l->among) {
                k->put_off += put_off;
                k->errors += errors;
        }
        return any;
}

/* Publishes the committed changes to the replicas. */
static void tell(struct lead *l)
{
        if (!l->begun)
                return;
        serve_news(l->m->serve, l->look.version, l->sight);
        tell_unpublished(l, false);
        l->told = l->look.version;
}

/* Clears the list of contents that this primary has lost, once every replica has caught up completely (M9).
 * The list tells the replicas which older files to keep. By then, each replica has checked all its older
 * files against the list, and has only files that this primary has published. */
static void lack_no_more(struct lead *l)
{
        struct manifest *m = l->m->manifest;

        if (!l->lacks || !l->begun || l->look.needs_timeline || !serve_had_all(l->m->serve))
                return;
        manifest_begin(m);
        manifest_content_drop(m, CONTENT_LACKED, INT64_MAX);
        l->lacks = manifest_commit(m) < 0;
}

bool lead_look(struct lead *l)
{
        bool any = look_once(l);

        tell(l);
        lack_no_more(l);
        return any;
}

/* Scans and publishes current changes between two portions of a full scan. */
static bool between(void *user)
{
        struct lead *l = user;

        atomic_store(&l->m->scanned_ms, mirror_now_ms());
        if (l->begun) {
                int64_t due = l->whole_at;
                l->whole_at = INT64_MAX;
                lead_look(l);
                l->whole_at = l->whole_at == 0 ? 0 : due;
        }
        return !atomic_load(&l->m->stop);
}

/* Returns the pause in ms before the next full scan. With file events, a full scan finds only the rare
 * changes that cause no event, such as a write through a hard link outside the tree. The pause grows with the
 * scan's duration, so that these scans use only a small share of a processor. */
static int64_t pause_after(const struct lead *l)
{
        int64_t pause = SHARE * l->took, told = SHARE_TOLD * l->took;

        /* Errors stay in the status until the next full scan, so use the shorter pause. */
        if (!l->m->watch || l->look.errors > 0 || told < pause)
                return pause;
        return told < LONGEST ? told : pause > LONGEST ? pause : LONGEST;
}

/* Returns the pause after a full scan with read errors. Replicas lag until a scan succeeds (M20). A read
 * error may be transient, so the first retry comes soon. */
static int64_t pause_after_error(struct lead *l, int64_t pause)
{
        bool first = l->retry_ms == 0;

        l->retry_ms = first ? REST : earlier(2 * l->retry_ms, l->m->watch ? WHOLE : WHOLE_POLL);
        return first || pause < l->retry_ms ? l->retry_ms : pause;
}

bool lead_look_whole(struct lead *l)
{
        struct mirror *m = l->m;
        int64_t began = mirror_now_ms();
        uint64_t before = l->look.version, sight = l->sight;
        int64_t since = earlier(l->unscanned_ms, l->events_ms);

        l->look.after_ms = since;
        l->look.files = 0;
        read_events(l); /* Paths that are marked from here on are scanned after this full scan (M3). */
        l->whole_at = INT64_MAX;
        l->look.errors = l->look.put_off = 0;
        l->among = true;
        bool scanned = look_whole(&l->look, between, l);
        /* `whole_at` is 0 if file events or the results of a scan were lost in the meantime. */
        bool whole = scanned && l->whole_at != 0;
        l->among = false;
        text_copy(l->unread, sizeof(l->unread), l->look.errors > 0 ? l->look.why : "");
        manifest_begin(m->manifest);
        if (whole && l->look.errors == 0 && l->look.put_off == 0)
                see_up_to(l, before);
        manifest_set_number(m->manifest, "version", l->look.version);
        if (l->look.version != before) {
                uint64_t pruned = manifest_prune(m->manifest, l->look.line, KEEP);
                if (pruned > manifest_number(m->manifest, "pruned"))
                        manifest_set_number(m->manifest, "pruned", pruned);
                if (pruned > 0)
                        manifest_content_drop(m->manifest, CONTENT_NAMES, pruned);
                manifest_former_prune(m->manifest);
        }
        if (manifest_commit(m->manifest) < 0) {
                whole = scanned = false;
                l->sight = sight;
        }
        manifest_relax(m->manifest);
        if (!scanned || l->look.errors > 0)
                l->unscanned_ms = earlier(l->unscanned_ms, since);
        else
                l->unscanned_ms = m->watch && whole ? SERVE_NOTHING : began;
        int64_t now = mirror_now_ms(), each = (int64_t)l->look.files / FILES_A_MS;
        l->took = now - began;
        /* The pause before the next full scan depends on `took`. The first scan also reads all contents,
         * which later scans do not, so estimate their duration from the number of files. */
        if (!l->begun && l->took > each)
                l->took = each;
        int64_t pause = pause_after(l), least = !whole ? REST : m->watch ? WHOLE : WHOLE_POLL;
        if (l->look.errors > 0)
                pause = least = pause_after_error(l, pause);
        else
                l->retry_ms = 0;
        l->whole_at = atomic_load(&m->stop) ? 0 : now + (pause > least ? pause : least);
        return whole;
}

static void tend_busy_files(struct lead *l)
{
        if (mirror_now_ms() < l->upkeep_at)
                return;
        l->upkeep_at = mirror_now_ms() + UPKEEP;
        busy_problem_update(&l->look, atomic_load(&l->m->loss_ms), &l->busy_until);
        snapshot_sweep(&l->look);
}

/* Performs the first scan. No replica is served until the whole tree has been read, without errors and
 * without postponed files (M8). */
static bool look_first(struct lead *l)
{
        struct mirror *m = l->m;

        l->look.awaited = true;
        while (!atomic_load(&m->stop)) {
                bool whole = lead_look_whole(l) && l->look.errors == 0;
                show(l);
                for (int i = 0; whole && i < 1000 && (marks_any(&l->look.again) || l->look.put_off) &&
                                !atomic_load(&m->stop);
                     i++) {
                        mirror_wait(m, SOON);
                        look_once(l);
                        tend_busy_files(l);
                        whole = l->look.errors == 0 && l->whole_at != 0;
                }
                if (whole && !marks_any(&l->look.again) && !l->look.put_off)
                        break;
                /* An unreadable file must not prevent the group from leaving this node. */
                if (atomic_load(&m->finish))
                        return false;
                mirror_wait(m, REST);
        }
        l->look.awaited = l->look.inherits = false;
        return !atomic_load(&m->stop);
}

void lead_recover(struct mirror *m)
{
        struct copy c = {.tree = &m->tree, .manifest = m->manifest};

        copy_recover(&c);
        manifest_begin(m->manifest);
        move_settle(&c, true);
        (void)manifest_commit(m->manifest);
        pthread_mutex_lock(&m->lock);
        m->is.kept_aside += c.kept_aside;
        pthread_mutex_unlock(&m->lock);
}

/* Quarantines the files that this node held back as a replica, because the former primary can no longer
 * report where they went (M14). */
static void put_aside(struct lead *l)
{
        struct copy c = {.tree = &l->m->tree, .manifest = l->m->manifest};

        copy_recover(&c);
        copy_hold_no_more(&c);
        l->kept_aside += c.kept_aside;
}

int lead_open(struct lead *l)
{
        struct mirror *m = l->m;
        int error = exclude_apply(&m->exclude, m->manifest, m->options.exclude, m->options.exclude);

        if (error < 0)
                return error;
        error = account_open(m, serve_heard(m->serve), &l->look.line, &l->past, &l->before);
        put_aside(l);

        l->look.inherits = !l->before;
        l->look.version = 1;
        l->begun = l->unpublished = false;
        l->sight = l->synced = l->checkpoint = 0;
        l->sync_at = 0;
        l->events_ms = mirror_now_ms();
        l->unscanned_ms = l->events_ms - UNKNOWN_AGE;
        if (error)
                return error;
        serve_prepare(m->serve, m->seed);
        l->look.needs_timeline = false;
        l->look.opening = true;
        bool scanned = look_first(l);
        l->look.opening = false;
        if (!scanned)
                return -ECANCELED;
        manifest_begin(m->manifest);
        account_publish_rebuilt(m, &l->past);
        manifest_content_found(m->manifest);
        manifest_forget_gone(m->manifest, l->look.line);
        /* Expire the old names of vanished files only if this is a new run as primary. After a mere restart
         * of haven-mirror they are still needed, because a power failure may yet undo part of this run. */
        if (!l->before)
                manifest_names_age(m->manifest);
        manifest_content_drop(m->manifest, CONTENT_LEFT, INT64_MAX);
        manifest_content_drop(m->manifest, CONTENT_REPLACING, INT64_MAX);
        manifest_set_number(m->manifest, "version", l->look.version);
        manifest_set_number(m->manifest, "floor", l->look.version);
        error = manifest_commit(m->manifest);
        if (error)
                return error;
        l->sight = l->look.version;
        l->begun_ms = mirror_now_ms();
        tell_unpublished(l, false);
        serve_begin(m->serve, &m->tree, m->epoch, m->seed, l->look.line, l->look.version, &l->past,
                    l->before);
        l->begun = l->lacks = true;
        tell(l);
        show(l);
        return 0;
}

bool lead_end_timeline_if_needed(struct lead *l)
{
        if (!l->look.needs_timeline)
                return false;
        serve_end(
                l->m->serve,
                "is restarting replication, because a damaged file was changed; this replica reconnects automatically");
        /* Let the first scan of the new timeline read the changed file, even if it is busy. */
        busy_wake(l->m->busy);
        l->begun = false;
        return true;
}

static int pause_of(const struct lead *l)
{
        int64_t now = mirror_now_ms(), next = l->whole_at < l->sync_at ? l->whole_at : l->sync_at;

        if (marks_any(&l->look.again) || l->sight < l->look.version)
                return l->again_at > now ? (int)(l->again_at - now) : 1;
        if (l->look.resting.count > 0 && l->rest_at < next)
                next = l->rest_at;
        return next > now ? (int)(next - now < 1000 ? next - now : 1000) : 0;
}

void lead_prepare(struct lead *l, struct mirror *m)
{
        *l = (struct lead){.m = m,
                           .kept_aside = m->is.kept_aside,
                           .look = {.tree = &m->tree,
                                    .manifest = m->manifest,
                                    .hash = m->hash,
                                    .watch = m->watch,
                                    .events = &m->marks,
                                    .stop = &m->stop,
                                    .exclude = &m->exclude,
                                    .busy = m->busy,
                                    .snapshots = serve_snapshots(m->serve),
                                    .young = YOUNG * 1000000LL}};
}

void lead_end(struct lead *l)
{
        struct mirror *m = l->m;

        serve_end(m->serve, "has stopped sending files; this replica reconnects automatically");
        snapshot_forget_all(&l->look);
        marks_move(&l->look.again, &m->marks); /* Leave the marks for the next role's scans. */
        marks_move(&l->look.resting, &m->marks);
        pending_clear(&l->look.pending);
        growth_forget();
        busy_problem_clear(&l->busy_until);
        m->looked = l->begun && m->watch && l->whole_at != 0;
}

/* Runs one scan of the marked paths. Scans are at least AT_ONCE ms apart, or SOON ms during sustained
 * writing.
 *
 * Returns false without scanning if another directory has replaced the tree, so that the removal of the old
 * directory is not published as deletions. One check per scan suffices, because a deletion is published only
 * by the second scan after the name has disappeared. */
static bool look_in_turn(struct lead *l)
{
        instant now = instant_now();

        if (!tree_is_there(&l->m->tree))
                return false;
        if (span_between(l->looked, now).us > 2 * span_ms(SOON).us)
                l->busy = now;
        span least = span_between(l->busy, now).us < span_ms(BURST).us ? span_ms(AT_ONCE) : span_ms(SOON);
        int64_t early = least.us - span_between(l->looked, now).us;
        if (early > 0)
                usleep((useconds_t)early);
        bool waits = marks_any(&l->look.again);
        l->quick = mirror_now_ms() < l->again_at;
        if (look_once(l))
                l->looked = instant_now();
        if (!l->quick || (!waits && marks_any(&l->look.again)))
                l->again_at = mirror_now_ms() + SOON;
        l->quick = false;
        return true;
}

/* Scans until the writes pause, and then publishes all changes together. A program that writes many files is
 * not done after the first, and a replica needs only one disk sync for changes that are published together.
 * The files are scanned as they appear, so that the last one does not wait behind the others. */
static void look_and_tell(struct lead *l)
{
        struct mirror *m = l->m;
        instant began = instant_now(), looks;
        bool more;

        do {
                looks = instant_now();
                if (!look_in_turn(l))
                        return;
                span left = span_sub(span_ms(CALM), span_between(looks, instant_now()));
                more = m->watch && l->look.version != l->told && watch_wait(m->watch, left);
        } while (more && span_between(began, instant_now()).us < span_ms(TOGETHER).us &&
                 !atomic_load(&m->stop));
        tell(l);
}

static void wait_for_events(struct lead *l)
{
        struct mirror *m = l->m;
        bool idle = !marks_any(&m->marks) && (!m->watch || watch_pending(m->watch) == 0);

        tell_unpublished(l, idle);
        mirror_wait(m, pause_of(l));
        if (idle)
                l->events_ms = mirror_now_ms();
        tell_unpublished(l, false);
}

/* Runs one iteration of the primary's loop. Returns false when the role has ended. */
static bool go_on(struct lead *l)
{
        struct mirror *m = l->m;
        int error = l->begun ? 0 : lead_open(l);

        if (error && error != -ECANCELED) {
                mirror_say(
                        m,
                        "cannot write the manifest (file index) %s: %s; replication is interrupted until that disk is writable and has free space",
                        m->manifest_path, strerror(-error));
                mirror_wait(m, REST);
        }
        if (error)
                return !atomic_load(&m->finish);
        if (lead_end_timeline_if_needed(l))
                return true;
        if (atomic_load(&m->finish)) {
                lead_finish(l);
                show(l); /* Report the final position. A later start on this node is checked against it. */
                return false;
        }
        /* A replica knows a newer timeline: a split brain has healed, and this node remains the primary. */
        if (serve_heard(m->serve) > l->look.line) {
                serve_end(
                        m->serve,
                        "is restarting replication after a split brain; this replica reconnects automatically");
                l->begun = false;
                return true;
        }
        repair_on_primary(l);
        if (!l->begun)
                return true;
        if (mirror_now_ms() >= l->whole_at && tree_is_there(&m->tree))
                lead_look_whole(l);
        lead_serve_requests(l);
        look_and_tell(l);
        lack_no_more(l);
        show(l);
        lead_sync_when_due(l);
        tend_busy_files(l);
        wait_for_events(l);
        return true;
}

void lead_run(struct mirror *m)
{
        struct lead l;

        lead_prepare(&l, m);
        atomic_store(&m->scanned_ms, mirror_now_ms());
        while (!atomic_load(&m->stop) && go_on(&l))
                ;
        lead_end(&l);
}
