/* The director's nftables backend (backend.h). The helper program haven-nft reads and changes the table, one
 * call at a time. A command that arrives during a call is carried out afterwards. Changes by other programs
 * are detected by comparing a digest of the kernel's table, periodically and after a notification. */
#include "resource/director/director_internal.h"

#include "base/file.h"
#include "base/log.h"
#include "base/text.h"
#include "resource/director/nft/digest.h"
#include "resource/director/nft/events.h"
#include "resource/director/nft/object_names.h"
#include "resource/director/nft/ruleset.h"
#include "resource/director/nft/protocol.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PROGRAM "haven-nft"
/* Counters are read only while someone is interested in them: every COUNT_EACH, for the time ASKED_FOR after
 * the most recent request. */
#define COUNT_EACH span_s(1)
#define ASKED_FOR  span_s(5)
/* The minimum interval between comparisons that notifications cause. It limits the load if another program
 * keeps changing the table. */
#define REACT_EVERY span_ms(200)

/* State that is saved for a restarted daemon: the digest of the kernel's table after the last change, and a
 * hash of the services and servers from which the table was built. */
struct kept {
        char digest[NFT_DIGEST];
        uint64_t text;
};

static void init(struct director *d)
{
        const char *name = strrchr(d->keep_path, '/'), *end = strrchr(d->checker_path, '/');

        name = name ? name + 1 : d->keep_path;
        snprintf(d->nft.table, sizeof(d->nft.table), "haven.%s",
                 strncmp(name, "director.", 9) == 0 ? name + 9 : name);
        /* haven-nft is in the same directory as haven-checker. */
        snprintf(d->nft.program, sizeof(d->nft.program), "%.*s%s", end ? (int)(end + 1 - d->checker_path) : 0,
                 d->checker_path, PROGRAM);
}

/* --- saved state --- */

static bool kept_read(const struct director *d, struct kept *ret_kept)
{
        char path[DIRECTOR_PATH], text[64];
        ssize_t n = file_read(director_file(d, "nft", path), text, sizeof(text) - 1);

        *ret_kept = (struct kept){0};
        if (n < 0)
                return false;
        text[n] = '\0';
        sscanf(text, "%16s %" SCNx64, ret_kept->digest, &ret_kept->text);
        return true;
}

static uint64_t digest_of(const char *text, size_t n)
{
        uint64_t digest = UINT64_C(0xcbf29ce484222325);

        for (size_t i = 0; i < n; i++)
                digest = (digest ^ (unsigned char)text[i]) * UINT64_C(0x100000001b3); /* FNV-1a */
        return digest;
}

static uint64_t digest_of_table(const struct table *t)
{
        char *text = NULL;
        size_t n = 0;
        FILE *to = open_memstream(&text, &n);

        if (!to)
                return 0;
        nft_wire_put(t, to);
        uint64_t digest = fclose(to) == 0 ? digest_of(text, n) : 0;
        free(text);
        return digest;
}

static void keep(struct director *d)
{
        char path[DIRECTOR_PATH], text[64];
        int n = snprintf(text, sizeof(text), "%s %016" PRIx64 "\n", d->nft.digest[0] ? d->nft.digest : "-",
                         digest_of_table(&d->actual));

        if (file_replace(director_file(d, "nft", path), text, (size_t)n, 0600) < 0)
                log_warning(
                        "director: cannot write the state file %s; load balancing continues, but the nftables table "
                        "will be rebuilt when havend restarts",
                        path);
}

bool backend_nft_was_used(const struct director *d)
{
        struct kept kept;

        return kept_read(d, &kept);
}

/* --- calls to haven-nft --- */

static void on_end(void *user, int error, const char *text);

static void fail_to_run(struct director *d, int error)
{
        char text[sizeof(d->trouble)];

        text_format(text, sizeof(text), "cannot run " PROGRAM ", which updates nftables: %s",
                    strerror(-error));
        director_failed(d, text);
}

static void call(struct director *d, enum nft_what what, const char *text, size_t n)
{
        int error = nft_job_start(d->setup.loop, d->nft.program, d->nft.table, what, text, n, on_end, d,
                                  &d->nft.job);

        d->nft.what = what;
        d->nft.order = d->order;
        if (error && what == NFT_COUNTS)
                d->counted = instant_now(); /* Try again at the next interval. */
        else if (error == -ENOENT && d->task == TASK_STOP && d->actual.count == 0)
                director_end(d, DIRECTOR_EV_STOPPED, ""); /* Without haven-nft, nothing was ever set up. */
        else if (error == -ENOENT)
                director_failed(d, PROGRAM " is missing; install it, or rebuild haven with libnftables");
        else if (error)
                fail_to_run(d, error);
}

/* Runs `haven-nft apply`. `how` is "whole" to replace the table, "changes" to update it, or "nothing" to
 * delete it. The program's input is the desired table, followed by the current table for "changes". */
static void apply(struct director *d, const char *how)
{
        char path[DIRECTOR_PATH], *text = NULL;
        struct kept kept;
        size_t n = 0;
        FILE *to = open_memstream(&text, &n);

        if (to) {
                fprintf(to, "%s %d\n", how, d->setup.masquerade);
                nft_wire_put(&d->wanted, to);
                if (strcmp(how, "changes") == 0)
                        nft_wire_put(&d->actual, to);
        }
        if (!to || fclose(to) != 0) {
                director_failed(d, strerror(ENOMEM));
        } else {
                if (d->task == TASK_START && !kept_read(d, &kept))
                        /* Create the state file first, so that a process that starts after a crash knows that
                         * a table might exist. */
                        file_replace(director_file(d, "nft", path), "-\n", 2, 0600);
                call(d, NFT_APPLY, text, n);
        }
        free(text);
}

static bool can_all(struct director *d)
{
        char why[NFT_WHY];

        for (size_t i = 0; i < d->wanted.count; i++)
                if (!nft_can(&d->wanted.service[i], why)) {
                        director_failed(d, why);
                        return false;
                }
        return true;
}

static bool want(struct director *d)
{
        int error = director_want(d);

        if (error)
                director_failed(d, strerror(-error));
        return !error && can_all(d);
}

/* --- results --- */

/* Copies the counters of the servers that exist in both tables. */
static void carry_counts(const struct table *from, struct table *to)
{
        for (size_t i = 0; i < to->count; i++) {
                const struct virtual_service *old = table_service(from, &to->service[i].key);
                for (size_t k = 0; old && k < to->service[i].count; k++) {
                        struct real_server *r = &to->service[i].server[k];
                        const struct real_server *was = service_server(old, &r->ip, r->port);
                        if (!was)
                                continue;
                        r->active = was->active;
                        r->inactive = was->inactive;
                        r->traffic = was->traffic;
                }
        }
}

static void now_it_is(struct director *d)
{
        carry_counts(&d->actual, &d->wanted);
        table_free(&d->actual);
        d->actual = d->wanted;
        d->wanted = (struct table){0};
        d->nft.known = true;
}

static void on_notification(void *user)
{
        struct director *d = user;

        d->nft.notified = true;
        director_turn_soon(d);
}

/* Errors are ignored, because the periodic comparison still finds changes. */
static void listen_for_changes(struct director *d)
{
        if (!d->nft.events &&
            nft_events_new(d->setup.loop, d->nft.table, on_notification, d, &d->nft.events) == 0)
                d->nft.notified = true; /* A change might have come before the socket was open. */
}

static void stop_listening(struct director *d)
{
        nft_events_free(d->nft.events);
        d->nft.events = NULL;
        d->nft.notified = false;
}

static void made(struct director *d)
{
        char path[DIRECTOR_PATH];

        d->trouble[0] = '\0';
        d->renewed = false;
        d->look_again = instant_add(instant_now(), LOOK_AGAIN);
        if (d->task == TASK_STOP) {
                unlink(director_file(d, "nft", path));
                stop_listening(d);
                table_free(&d->actual);
                d->nft.known = false;
                director_end(d, DIRECTOR_EV_STOPPED, "");
                return;
        }
        now_it_is(d);
        keep(d);
        listen_for_changes(d);
        if (d->task == TASK_START)
                d->active = d->more = true;
        director_look_at_forwarding(d);
        if (d->task == TASK_START)
                director_end(d, DIRECTOR_EV_STARTED, "");
        else
                director_begin(d, TASK_NONE);
}

static void make_changes(struct director *d)
{
        struct changes c = {0};
        int error = changes_between(&d->wanted, &d->actual, &d->actual, false, &c);

        if (error) {
                director_failed(d, strerror(-error));
        } else if (c.count) {
                director_tell(d, &c);
                apply(d, "changes");
        } else {
                made(d);
        }
        changes_free(&c);
}

/* Returns true if no nftables table in the kernel has changed since the director last read its own. */
static bool is_untouched(const struct director *d)
{
        uint32_t now;

        return d->nft.known && nft_generation(&now) == 0 && now == d->nft.generation;
}

/* Handles the result of `haven-nft look`. `digest` describes the kernel's table, and is "" if the table does
 * not exist. */
static void looked(struct director *d, const char *digest)
{
        struct kept kept;
        bool known = d->nft.known && strcmp(digest, d->nft.digest) == 0;

        if (d->task == TASK_LOOK && !digest[0]) {
                director_end(
                        d, DIRECTOR_EV_ABSENT,
                        "the load balancer is not running on this node (its nftables table does not exist)");
                return;
        }
        if (d->task == TASK_LOOK) {
                d->active = d->renewed = true;
                d->task = TASK_VERIFY;
                d->setup.on_event(d->setup.user, DIRECTOR_EV_PRESENT, "");
        }
        if (!want(d))
                return;
        if (!d->nft.known && kept_read(d, &kept) && strcmp(digest, kept.digest) == 0 &&
            digest_of_table(&d->wanted) == kept.text) {
                text_copy(d->nft.digest, sizeof(d->nft.digest), digest);
                made(d);
        } else if (known) {
                make_changes(d);
        } else {
                if (!d->renewed && d->nft.known)
                        d->setup.on_event(
                                d->setup.user, DIRECTOR_EV_NOTE,
                                "the nftables table was modified outside haven and has been restored");
                apply(d, "whole");
        }
}

/* Parses haven-nft's output, "digest HEX GENERATION" or "none". Returns `digest`, which is "" for "none". */
static const char *digest_in(const char *text, char digest[static NFT_DIGEST], uint32_t *ret_generation)
{
        digest[0] = '\0';
        *ret_generation = 0;
        sscanf(text, "digest %16s %" SCNu32, digest, ret_generation);
        return digest;
}

/* --- counters --- */

struct named {
        char name[NFT_NAME];
        struct real_server *server;
};

static int compare_named(const void *a, const void *b)
{
        return strcmp(((const struct named *)a)->name, ((const struct named *)b)->name);
}

static int by_name(const void *name, const void *one)
{
        return strcmp(name, ((const struct named *)one)->name);
}

static struct named *name_all(struct table *t, size_t *ret_count)
{
        size_t count = 0, n = 0;

        for (size_t i = 0; i < t->count; i++)
                count += t->service[i].count;
        struct named *all = calloc(count + 1, sizeof(*all));
        for (size_t i = 0; all && i < t->count; i++)
                for (size_t k = 0; k < t->service[i].count; k++) {
                        struct virtual_service *s = &t->service[i];
                        struct real_server *r = &s->server[k];
                        all[n].server = r;
                        nft_server_name(&s->key, &r->ip, r->port ? r->port : s->key.port, all[n++].name);
                }
        if (all)
                qsort(all, n, sizeof(*all), compare_named);
        *ret_count = n;
        return all;
}

static void count_one(const struct named *all, size_t count, const char *line, uint64_t ms)
{
        char name[NFT_NAME];
        unsigned long long made;
        unsigned active, inactive;

        if (sscanf(line, "%127s %llu %u %u", name, &made, &active, &inactive) != 4)
                return;
        const struct named *one = bsearch(name, all, count, sizeof(*all), by_name);
        if (!one)
                return;
        struct traffic *t = &one->server->traffic;
        t->connections_s = ms && made >= t->connections ? (made - t->connections) * 1000 / ms : 0;
        t->connections = made;
        one->server->active = active;
        one->server->inactive = inactive;
}

static void counted(struct director *d, const char *text)
{
        instant now = instant_now();
        size_t count;
        struct named *all = name_all(&d->actual, &count);
        bool first = d->counted.us == INSTANT_LONG_AGO.us;
        uint64_t ms = first ? 0 : (uint64_t)span_to_ms(span_between(d->counted, now));

        for (const char *line = text; all && *line; line += strcspn(line, "\n") + 1) {
                count_one(all, count, line, ms);
                if (!strchr(line, '\n'))
                        break;
        }
        for (size_t i = 0; i < d->actual.count; i++) {
                struct virtual_service *s = &d->actual.service[i];
                s->traffic = (struct traffic){0};
                for (size_t k = 0; k < s->count; k++) {
                        s->traffic.connections += s->server[k].traffic.connections;
                        s->traffic.connections_s += s->server[k].traffic.connections_s;
                }
        }
        free(all);
        d->counted = now;
}

/* --- event loop steps --- */

static void on_end(void *user, int error, const char *text)
{
        struct director *d = user;
        bool late = d->nft.order != d->order;
        char digest[NFT_DIGEST];

        d->now = instant_now();
        d->nft.job = NULL;
        if (d->nft.what == NFT_COUNTS) {
                if (!error)
                        counted(d, text);
                else
                        d->counted = instant_now();
        } else if (late) {
                /* Another task began during the call, so the result is discarded. If the call might have
                 * changed the table, the cached copy is invalid. */
                d->nft.known = d->nft.known && d->nft.what == NFT_LOOK;
        } else if (error) {
                d->nft.known = false;
                director_failed(d, text);
        } else if (d->nft.what == NFT_LOOK) {
                looked(d, digest_in(text, digest, &d->nft.generation));
        } else {
                digest_in(text, d->nft.digest, &d->nft.generation);
                made(d);
        }
        director_turn_soon(d);
}

/* Performs the next step of the task. No step is scheduled while haven-nft is running. */
static void turn(struct director *d)
{
        switch (d->task) {
        case TASK_START:
                if (want(d))
                        apply(d, "whole");
                break;
        case TASK_STOP: apply(d, "nothing"); break;
        case TASK_LOOK: call(d, NFT_LOOK, NULL, 0); break;
        case TASK_VERIFY:
                if (!is_untouched(d))
                        call(d, NFT_LOOK, NULL, 0);
                else if (want(d))
                        make_changes(d);
                break;
        case TASK_NONE: break;
        }
}

static bool busy(const struct director *d)
{
        return d->nft.job != NULL;
}

static instant counts_due(const struct director *d)
{
        instant end = instant_add(d->nft.asked, ASKED_FOR), due = instant_add(d->counted, COUNT_EACH);

        if (!d->nft.known || !instant_reached(end, due))
                return INSTANT_NEVER;
        return due;
}

static instant notification_due(const struct director *d)
{
        return d->nft.notified ? d->nft.react_at : INSTANT_NEVER;
}

static instant next_due(const struct director *d)
{
        return instant_min(counts_due(d), notification_due(d));
}

/* Makes the comparison due, unless the notification was about the director's own change. After a failure the
 * table is unknown, and the comparison is already scheduled. */
static void react(struct director *d, instant now)
{
        d->nft.notified = false;
        if (!d->nft.known || is_untouched(d))
                return;
        d->nft.react_at = instant_add(now, REACT_EVERY);
        d->look_again = now;
}

static void tend(struct director *d)
{
        instant now = instant_now();
        bool changed = false;

        while (farm_next_changed(d->farm) != SIZE_MAX)
                changed = true;
        if (instant_reached(now, notification_due(d)))
                react(d, now);
        if (instant_reached(now, d->look_again) || (changed && !d->nft.known)) {
                director_begin(d, TASK_VERIFY);
        } else if (changed) {
                director_begin(d, TASK_VERIFY);
                if (want(d))
                        make_changes(d);
        } else if (instant_reached(now, counts_due(d))) {
                call(d, NFT_COUNTS, NULL, 0);
        }
}

/* Returns a copy of the cached table, for director_read(). If the counters are more than a second old, this
 * call also starts refreshing them in the background for a few seconds. */
static int read_table(struct director *d, struct table *ret_table, size_t *ret_foreign, span *ret_age)
{
        instant now = instant_now();
        int error = 0;

        *ret_foreign = 0;
        *ret_age = span_between(d->counted, now);
        if (ret_age->us > span_s(1).us)
                d->nft.asked = now;

        for (size_t i = 0; i < d->actual.count && !error; i++) {
                const struct virtual_service *s = &d->actual.service[i];
                struct virtual_service *copy = table_add(ret_table, s);
                error = copy ? 0 : -ENOMEM;
                for (size_t k = 0; k < s->count && !error; k++)
                        error = service_add(copy, &s->server[k]);
        }
        return error;
}

static void done(struct director *d)
{
        nft_job_free(d->nft.job);
        stop_listening(d);
}

static void stand_by(struct director *d)
{
        (void)d;
}

static void withdraw(struct director *d)
{
        (void)d; /* A standby node has no nftables table. */
}

const struct backend backend_nft = {
        .name = "nft",
        .counts_bytes = false,
        .init = init,
        .free = done,
        .stand_by = stand_by,
        .withdraw = withdraw,
        .turn = turn,
        .tend = tend,
        .busy = busy,
        .due = next_due,
        .read = read_table,
};
