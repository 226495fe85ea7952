/* The director's nftables backend (backend.h). The helper program haven-nft reads and changes the table, one
 * call at a time. A request to start or stop the director that arrives during a call is carried out
 * afterwards. Changes by other programs are detected by comparing a digest of the kernel's table,
 * periodically and whenever the kernel reports an nftables change. */
#include "director/director_internal.h"

#include "base/file.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/parse.h"
#include "base/text.h"
#include "director/nft/digest.h"
#include "director/nft/events.h"
#include "director/nft/protocol.h"
#include "director/nft/ruleset.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define HELPER_PROGRAM "haven-nft"
/* Traffic counters are read from nftables every TABLE_VERIFY_INTERVAL. After a call of director_read_table(), they are
 * refreshed every COUNTER_REFRESH_INTERVAL until COUNTER_REFRESH_DURATION has passed. */
#define COUNTER_REFRESH_INTERVAL span_s(1)
#define COUNTER_REFRESH_DURATION span_s(5)
/* When the kernel reports an nftables change, the director verifies its table, but at most once in this
 * interval. This limits the load if another program keeps making changes. */
#define VERIFY_MIN_INTERVAL span_ms(200)

/* State that is saved for a restarted daemon: the digest of the kernel's table after the last change, and a
 * hash of the services and servers from which the table was built. */
struct saved_state {
        char digest[NFT_DIGEST_SIZE];
        uint64_t table_hash;
};

static void init_backend(struct director *d)
{
        const char *name = strrchr(d->state_prefix, '/'), *end = strrchr(d->checker_path, '/');

        name = name ? name + 1 : d->state_prefix;
        snprintf(d->nft.table, sizeof(d->nft.table), "haven.%s",
                 text_starts_with(name, "director.") ? name + 9 : name);
        /* haven-nft is in the same directory as haven-checker. */
        snprintf(d->nft.program, sizeof(d->nft.program), "%.*s%s", end ? (int)(end + 1 - d->checker_path) : 0,
                 d->checker_path, HELPER_PROGRAM);
}

/* --- saved state --- */

static bool load_saved_state(const struct director *d, struct saved_state *ret_state)
{
        char path[DIRECTOR_PATH_SIZE], text[64];
        ssize_t n = file_read_text(director_state_path(d, "nft", path), text, sizeof(text));

        *ret_state = (struct saved_state){0};
        sscanf(text, "%16s %" SCNx64, ret_state->digest, &ret_state->table_hash);
        return n >= 0;
}

static uint64_t hash_table_contents(const struct lb_table *t)
{
        char *text = nullptr;
        size_t n = 0;
        FILE *to = open_memstream(&text, &n);

        if (!to)
                return 0;
        nft_protocol_write_table(t, to);
        uint64_t digest = fclose(to) == 0 ? hash_bytes(HASH_INITIAL, text, n) : 0;
        free(text);
        return digest;
}

static void save_state(struct director *d)
{
        char path[DIRECTOR_PATH_SIZE], text[64];
        int n = snprintf(text, sizeof(text), "%s %016" PRIx64 "\n", d->nft.digest[0] ? d->nft.digest : "-",
                         hash_table_contents(&d->actual));

        if (file_replace(director_state_path(d, "nft", path), text, (size_t)n, 0600) < 0)
                log_warning(
                        "director: cannot write the state file %s; load balancing continues, but the nftables table "
                        "will be rebuilt when havend restarts",
                        path);
}

bool director_nft_was_used(const struct director *d)
{
        struct saved_state saved;

        return load_saved_state(d, &saved);
}

/* --- calls to haven-nft --- */

static void on_job_finished(void *user, int error, const char *text);

static void report_spawn_failure(struct director *d, int error)
{
        char text[sizeof(d->error_text)];

        text_format(text, sizeof(text), "cannot run " HELPER_PROGRAM ", which updates nftables: %s",
                    strerror(-error));
        director_fail_task(d, text);
}

static void start_helper_job(struct director *d, enum nft_job_type what, const char *text, size_t n)
{
        int error = nft_job_start(d->setup.loop, d->nft.program, d->nft.table, what, text, n, on_job_finished,
                                  d, &d->nft.job);

        d->nft.job_type = what;
        d->nft.task_serial = d->task_serial;
        if (error == -ENOENT && d->task == TASK_STOP && d->actual.count == 0)
                director_finish_task(d, DIRECTOR_EV_STOPPED,
                                     ""); /* Without haven-nft, nothing was ever set up. */
        else if (error == -ENOENT)
                director_fail_task(d, HELPER_PROGRAM
                                   " is missing; install it, or rebuild haven with libnftables");
        else if (error)
                report_spawn_failure(d, error);
}

/* Runs `haven-nft apply`. `how` is "whole" to replace the table, "changes" to update it, or "nothing" to
 * delete it. The program's input is the desired table, followed by the current table for "changes". */
static void start_apply_job(struct director *d, const char *how)
{
        char path[DIRECTOR_PATH_SIZE], *text = nullptr;
        size_t n = 0;
        FILE *to = open_memstream(&text, &n);

        if (to) {
                fprintf(to, "%s %d\n", how, d->setup.masquerade);
                nft_protocol_write_table(&d->desired, to);
                if (strcmp(how, "changes") == 0)
                        nft_protocol_write_table(&d->actual, to);
        }
        if (!to || fclose(to) != 0) {
                director_fail_task(d, strerror(ENOMEM));
        } else {
                if (d->task == TASK_START && !director_nft_was_used(d))
                        /* Create the state file first, so that a process that starts after a crash knows that
                         * a table might exist. */
                        (void)file_replace(director_state_path(d, "nft", path), "-\n", 2, 0600);
                start_helper_job(d, NFT_JOB_APPLY, text, n);
        }
        free(text);
}

/* Fails the task and returns false if the table cannot be built, or nftables does not support it. */
static bool build_desired_table(struct director *d)
{
        char why[NFT_ERROR_SIZE];
        int error = director_build_desired_table(d);
        bool supported = true;

        for (size_t i = 0; !error && supported && i < d->desired.count; i++)
                supported = nft_supports_service(&d->desired.service[i], why);
        if (error || !supported)
                director_fail_task(d, error ? strerror(-error) : why);
        return !error && supported;
}

/* --- results --- */

/* Copies the counters of the servers that exist in both tables. */
static void copy_counters(const struct lb_table *from, struct lb_table *to)
{
        for (size_t i = 0; i < to->count; i++) {
                const struct virtual_service *old = lb_table_find_service(from, &to->service[i].key);
                for (size_t k = 0; old && k < to->service[i].count; k++) {
                        struct real_server *r = &to->service[i].server[k];
                        const struct real_server *was = lb_service_find_server(old, &r->ip, r->port);
                        if (!was)
                                continue;
                        r->active = was->active;
                        r->inactive = was->inactive;
                        r->traffic = was->traffic;
                        r->unanswered = r->weight ? was->unanswered : 0;
                }
        }
}

static void update_cached_table(struct director *d)
{
        struct lb_change_list c = {0};

        if (lb_table_diff(&d->desired, &d->actual, &d->actual, false, &c) == 0)
                director_note_removals(d, &c);
        lb_change_list_free(&c);
        copy_counters(&d->actual, &d->desired);
        lb_table_free(&d->actual);
        d->actual = d->desired;
        d->desired = (struct lb_table){0};
        if (!d->nft.cache_valid)
                d->nft.counters_due = instant_add(instant_now(), TABLE_VERIFY_INTERVAL);
        d->nft.cache_valid = true;
}

static void on_nftables_changed(void *user)
{
        struct director *d = user;

        d->nft.notified = true;
        director_reschedule(d);
}

/* Subscribes to the kernel's notifications of nftables changes. Errors are ignored, because the periodic
 * verification of the table still finds changes. */
static void listen_for_changes(struct director *d)
{
        if (!d->nft.events &&
            nft_events_new(d->setup.loop, d->nft.table, on_nftables_changed, d, &d->nft.events) == 0)
                /* Act as if notified, because the table might have changed before the notification socket was
                 * open. */
                d->nft.notified = true;
}

static void stop_listening(struct director *d)
{
        nft_events_free(d->nft.events);
        d->nft.events = nullptr;
        d->nft.notified = false;
}

static void complete_task(struct director *d)
{
        char path[DIRECTOR_PATH_SIZE];

        d->error_text[0] = '\0';
        d->plan_changed = false;
        d->verify_due = instant_add(instant_now(), TABLE_VERIFY_INTERVAL);
        if (d->task == TASK_STOP) {
                unlink(director_state_path(d, "nft", path));
                stop_listening(d);
                lb_table_free(&d->actual);
                d->nft.cache_valid = false;
                director_finish_task(d, DIRECTOR_EV_STOPPED, "");
                return;
        }
        update_cached_table(d);
        save_state(d);
        listen_for_changes(d);
        if (d->task == TASK_START)
                d->active = d->changes_pending = true;
        director_check_ip_forwarding(d);
        if (d->task == TASK_START)
                director_finish_task(d, DIRECTOR_EV_STARTED, "");
        else
                director_begin_task(d, TASK_NONE);
}

static void apply_changes(struct director *d)
{
        struct lb_change_list c = {0};
        int error = lb_table_diff(&d->desired, &d->actual, &d->actual, false, &c);

        if (error) {
                director_fail_task(d, strerror(-error));
        } else if (c.count) {
                director_report_changes(d, &c);
                start_apply_job(d, "changes");
        } else {
                complete_task(d);
        }
        lb_change_list_free(&c);
}

/* Returns true if no nftables table in the kernel has changed since the director last read its own. */
static bool is_ruleset_unchanged(const struct director *d)
{
        uint32_t now;

        return d->nft.cache_valid && nft_read_generation(&now) == 0 && now == d->nft.generation;
}

/* Handles the result of `haven-nft look`. `digest` describes the kernel's table, and is "" if the table does
 * not exist. */
static void handle_probe_result(struct director *d, const char *digest)
{
        struct saved_state saved;
        bool known = d->nft.cache_valid && strcmp(digest, d->nft.digest) == 0;

        if (d->task == TASK_PROBE && !digest[0]) {
                director_finish_task(
                        d, DIRECTOR_EV_TABLE_ABSENT,
                        "the load balancer is not running on this node (its nftables table does not exist)");
                return;
        }
        if (d->task == TASK_PROBE) {
                d->active = d->plan_changed = true;
                d->task = TASK_VERIFY;
                d->setup.on_event(d->setup.user, DIRECTOR_EV_TABLE_PRESENT, "");
        }
        if (!build_desired_table(d))
                return;
        if (!d->nft.cache_valid && load_saved_state(d, &saved) && strcmp(digest, saved.digest) == 0 &&
            hash_table_contents(&d->desired) == saved.table_hash) {
                text_copy(d->nft.digest, sizeof(d->nft.digest), digest);
                complete_task(d);
        } else if (known) {
                apply_changes(d);
        } else {
                if (!d->plan_changed && d->nft.cache_valid)
                        d->setup.on_event(
                                d->setup.user, DIRECTOR_EV_MESSAGE,
                                "the nftables table was modified outside haven and has been restored");
                start_apply_job(d, "whole");
        }
}

/* Parses haven-nft's output, "digest HEX GENERATION" or "none". Returns `digest`, which is "" for "none". */
static const char *parse_digest_output(const char *text, char digest[static NFT_DIGEST_SIZE],
                                       uint32_t *ret_generation)
{
        digest[0] = '\0';
        *ret_generation = 0;
        sscanf(text, "digest %16s %" SCNu32, digest, ret_generation);
        return digest;
}

/* --- counters --- */

struct named_server {
        char name[NFT_OBJECT_NAME_SIZE];
        struct real_server *server;
};

static int compare_by_name(const void *a, const void *b)
{
        return strcmp(((const struct named_server *)a)->name, ((const struct named_server *)b)->name);
}

static struct named_server *index_servers_by_name(struct lb_table *t, size_t *ret_count)
{
        size_t count = 0, n = 0;

        for (size_t i = 0; i < t->count; i++)
                count += t->service[i].count;
        struct named_server *all = calloc(count + 1, sizeof(*all));
        for (size_t i = 0; all && i < t->count; i++)
                for (size_t k = 0; k < t->service[i].count; k++) {
                        struct virtual_service *s = &t->service[i];
                        struct real_server *r = &s->server[k];
                        all[n].server = r;
                        nft_server_name(&s->key, &r->ip, r->port ? r->port : s->key.port, all[n++].name);
                }
        if (all)
                qsort(all, n, sizeof(*all), compare_by_name);
        *ret_count = n;
        return all;
}

static void parse_counter_line(const struct named_server *all, size_t count, const char *line, uint64_t ms)
{
        struct named_server sought = {0};
        unsigned long long made;
        unsigned active, inactive, unanswered = 0;

        if (sscanf(line, "%127s %llu %u %u %u", sought.name, &made, &active, &inactive, &unanswered) < 4)
                return;
        const struct named_server *one = bsearch(&sought, all, count, sizeof(*all), compare_by_name);
        if (!one)
                return;
        struct traffic_counters *t = &one->server->traffic;
        uint64_t added = ms && made >= t->connections ? made - t->connections : 0;
        t->connections_s = added ? added * 1000 / ms : 0;
        one->server->unanswered = added > unanswered ? 0 : one->server->unanswered + added;
        t->connections = made;
        one->server->active = active;
        one->server->inactive = inactive;
}

static void handle_counter_output(struct director *d, const char *text)
{
        instant now = instant_now();
        size_t count;
        struct named_server *all = index_servers_by_name(&d->actual, &count);
        bool first = d->counters_read_at.us == INSTANT_LONG_AGO.us;
        uint64_t ms = first ? 0 : (uint64_t)span_to_ms(span_between(d->counters_read_at, now));

        for (const char *line = text; all && *line; line += strcspn(line, "\n") + 1) {
                parse_counter_line(all, count, line, ms);
                if (!strchr(line, '\n'))
                        break;
        }
        for (size_t i = 0; i < d->actual.count; i++) {
                struct virtual_service *s = &d->actual.service[i];
                s->traffic = (struct traffic_counters){0};
                for (size_t k = 0; k < s->count; k++) {
                        s->traffic.connections += s->server[k].traffic.connections;
                        s->traffic.connections_s += s->server[k].traffic.connections_s;
                }
        }
        free(all);
        d->counters_read_at = now;
}

static void on_counters_read(void *user, int error, const char *text)
{
        struct director *d = user;

        d->nft.counter_job = nullptr;
        handle_counter_output(d, error ? "" : text);
        director_reschedule(d);
}

static void start_counter_job(struct director *d)
{
        d->nft.counters_due = instant_add(instant_now(), TABLE_VERIFY_INTERVAL);
        if (nft_job_start(d->setup.loop, d->nft.program, d->nft.table, NFT_JOB_READ_COUNTERS, nullptr, 0,
                          on_counters_read, d, &d->nft.counter_job) < 0)
                d->counters_read_at = instant_now(); /* Try again at the next interval. */
}

/* --- event loop steps --- */

static void on_job_finished(void *user, int error, const char *text)
{
        struct director *d = user;
        bool late = d->nft.task_serial != d->task_serial;
        char digest[NFT_DIGEST_SIZE];

        d->now = instant_now();
        d->nft.job = nullptr;
        if (late) {
                /* The director began another task while haven-nft was running, so the result of this call is
                 * discarded. If the call might have changed the table, the cached copy is invalid. */
                d->nft.cache_valid = d->nft.cache_valid && d->nft.job_type == NFT_JOB_READ_DIGEST;
        } else if (error) {
                d->nft.cache_valid = false;
                director_fail_task(d, text);
        } else if (d->nft.job_type == NFT_JOB_READ_DIGEST) {
                handle_probe_result(d, parse_digest_output(text, digest, &d->nft.generation));
        } else {
                parse_digest_output(text, d->nft.digest, &d->nft.generation);
                complete_task(d);
        }
        director_reschedule(d);
}

/* Performs the next step of the task. No step is scheduled while haven-nft is running. */
static void step_task(struct director *d)
{
        switch (d->task) {
        case TASK_START:
                if (build_desired_table(d))
                        start_apply_job(d, "whole");
                break;
        case TASK_STOP: start_apply_job(d, "nothing"); break;
        case TASK_PROBE: start_helper_job(d, NFT_JOB_READ_DIGEST, nullptr, 0); break;
        case TASK_VERIFY:
                if (!is_ruleset_unchanged(d))
                        start_helper_job(d, NFT_JOB_READ_DIGEST, nullptr, 0);
                else if (build_desired_table(d))
                        apply_changes(d);
                break;
        case TASK_NONE: break;
        }
}

static bool is_busy(const struct director *d)
{
        return d->nft.job != nullptr;
}

static instant counter_refresh_deadline(const struct director *d)
{
        instant end = instant_add(d->nft.counters_requested_at, COUNTER_REFRESH_DURATION),
                due = instant_add(d->counters_read_at, COUNTER_REFRESH_INTERVAL);

        if (!d->nft.cache_valid || d->nft.counter_job)
                return INSTANT_NEVER;
        return instant_reached(end, due) ? due : d->nft.counters_due;
}

static instant verify_after_change_deadline(const struct director *d)
{
        return d->nft.notified ? d->nft.verify_not_before : INSTANT_NEVER;
}

static instant next_deadline(const struct director *d)
{
        return instant_min(counter_refresh_deadline(d), verify_after_change_deadline(d));
}

/* Schedules a verification of the nftables table after the kernel has reported a change, unless the director
 * made that change itself. If the cached table is invalid, an update has failed, and a verification is
 * already scheduled. */
static void handle_change_notification(struct director *d, instant now)
{
        d->nft.notified = false;
        if (!d->nft.cache_valid || is_ruleset_unchanged(d))
                return;
        d->nft.verify_not_before = instant_add(now, VERIFY_MIN_INTERVAL);
        d->verify_due = now;
}

static void maintain_table(struct director *d)
{
        instant now = instant_now();
        bool changed = false;

        while (farm_pop_changed_service(d->farm) != SIZE_MAX)
                changed = true;
        if (instant_reached(now, verify_after_change_deadline(d)))
                handle_change_notification(d, now);
        if (instant_reached(now, d->verify_due) || (changed && !d->nft.cache_valid)) {
                director_begin_task(d, TASK_VERIFY);
        } else if (changed) {
                director_begin_task(d, TASK_VERIFY);
                if (build_desired_table(d))
                        apply_changes(d);
        } else if (instant_reached(now, counter_refresh_deadline(d))) {
                start_counter_job(d);
        }
}

/* Returns a copy of the cached table, for director_read_table(). If the counters are more than a second old,
 * this call also starts refreshing them in the background for a few seconds. */
static int read_table(struct director *d, struct lb_table *ret_table, size_t *ret_foreign, span *ret_age)
{
        instant now = instant_now();
        int error = 0;

        *ret_foreign = 0;
        *ret_age = span_between(d->counters_read_at, now);
        if (ret_age->us > span_s(1).us)
                d->nft.counters_requested_at = now;

        for (size_t i = 0; i < d->actual.count && !error; i++) {
                const struct virtual_service *s = &d->actual.service[i];
                struct virtual_service *copy = lb_table_add_service(ret_table, s);
                error = copy ? 0 : -ENOMEM;
                for (size_t k = 0; k < s->count && !error; k++)
                        error = lb_service_add_server(copy, &s->server[k]);
        }
        return error;
}

static void free_backend(struct director *d)
{
        nft_job_free(d->nft.job);
        nft_job_free(d->nft.counter_job);
        stop_listening(d);
}

const struct director_backend_ops director_nft_backend = {
        .name = "nft",
        .counts_bytes = false,
        .init = init_backend,
        .free = free_backend,
        .step_task = step_task,
        .maintain_table = maintain_table,
        .is_busy = is_busy,
        .next_deadline = next_deadline,
        .read_table = read_table,
};
