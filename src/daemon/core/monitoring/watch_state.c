/* Keeps the watches (watch.c) and the replicated alert state consistent. Publishes this node's service
 * states and suppressions, and applies the records that arrive with heartbeats or are loaded from disk. */
#include "daemon/core/monitoring/watch.h"

#include "base/bytes.h"
#include "base/child/worker.h"
#include "base/file.h"
#include "base/log.h"

#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#define ALERT_STATE_FILE_NAME "watch"
#define ALERT_STATE_FILE_MAX  (16 * 1024 * 1024)

static uint32_t wall_clock_seconds(void)
{
        return (uint32_t)(instant_wall_clock_us() / 1000000);
}

int monitoring_put_record(struct monitoring *mon, uint64_t key, enum alert_record_type type,
                          const void *bytes, size_t n)
{
        return alert_state_put(mon->alert_state, key, type, bytes, n, wall_clock_seconds());
}

void monitoring_erase_record(struct monitoring *mon, uint64_t key)
{
        alert_state_erase(mon->alert_state, key, wall_clock_seconds());
}

static int find_service_by_key(const struct monitoring *mon, uint64_t key)
{
        for (size_t i = 0; i < watches_target_count(mon->watches); i++)
                if (mon->key[i] == key)
                        return (int)i;
        return -ENOENT;
}

static void publish_service_state(struct monitoring *mon, size_t i)
{
        uint8_t bytes[WATCH_RECORD_MAX];
        size_t n = watch_encode_target(mon->watches, i, bytes);

        if (n == 0)
                monitoring_erase_record(mon, mon->key[i]);
        else if (monitoring_put_record(mon, mon->key[i], ALERT_RECORD_SERVICE_STATE, bytes, n) == -ENOSPC)
                log_warning(
                        "watch: too many monitored services are down to report them all to the other nodes; run 'haven checks' on this node for the complete list");
}

/* Publishes how many services of a watch that runs on this node are in each state. The record consists of the
 * node's name (text), and the counts for up, down and unknown (u16 each). */
static void publish_watch_summary(struct monitoring *mon, int watch)
{
        const struct config_watch *c = &mon->core->config->watch[watch];
        uint16_t count[3] = {0};
        uint8_t bytes[NAME_SIZE + 8];
        struct writer out;

        for (size_t i = 0; i < watches_target_count(mon->watches); i++)
                if (watches_get_target(mon->watches, i)->watch == watch)
                        /* The modulo maps WATCH_TARGET_UNCHECKABLE (cannot be checked) to
                         * WATCH_TARGET_UNKNOWN. */
                        count[watches_get_target(mon->watches, i)->state % WATCH_TARGET_UNCHECKABLE]++;
        writer_init(&out, bytes, sizeof(bytes));
        writer_put_text(&out, mon->core->config->node[mon->core->self].name);
        writer_put_u16(&out, count[WATCH_TARGET_UP]);
        writer_put_u16(&out, count[WATCH_TARGET_DOWN]);
        writer_put_u16(&out, count[WATCH_TARGET_UNKNOWN]);
        monitoring_put_record(mon, alert_state_key(ALERT_RECORD_WATCH_SUMMARY, c->name),
                              ALERT_RECORD_WATCH_SUMMARY, bytes, (size_t)(out.at - bytes));
}

bool monitoring_get_watch_summary(const struct monitoring *mon, int watch, struct watch_summary *ret_summary)
{
        const struct alert_record *r =
                alert_state_get(mon->alert_state, alert_state_key(ALERT_RECORD_WATCH_SUMMARY,
                                                                  mon->core->config->watch[watch].name));
        struct reader in;

        if (!r)
                return false;
        reader_init(&in, r->bytes, r->size);
        reader_get_text(&in, ret_summary->node, sizeof(ret_summary->node));
        ret_summary->up = reader_get_u16(&in);
        ret_summary->down = reader_get_u16(&in);
        ret_summary->unknown = reader_get_u16(&in);
        return !in.failed;
}

void monitoring_publish_changed_services(struct monitoring *mon)
{
        uint32_t before = alert_state_sequence(mon->alert_state);
        bool any[WATCHES_MAX] = {false};

        for (size_t i = 0; i < watches_target_count(mon->watches); i++) {
                int watch = watches_get_target(mon->watches, i)->watch;
                if (!watches_is_run_locally(mon->watches, watch) ||
                    !watches_test_and_clear_changed(mon->watches, i))
                        continue;
                publish_service_state(mon, i);
                any[watch] = true;
        }
        for (int i = 0; i < (int)mon->core->config->watch_count; i++)
                if (any[i])
                        publish_watch_summary(mon, i);
        if (alert_state_sequence(mon->alert_state) != before)
                monitoring_schedule_save(mon);
}

static uint64_t suppression_key(enum watch_suppression_type kind, const char *about)
{
        char name[WATCH_TARGET_NAME_SIZE + 8];

        snprintf(name, sizeof(name), "%d %s", kind, about);
        return alert_state_key(ALERT_RECORD_SUPPRESSION, name);
}

int monitoring_add_suppression(struct monitoring *mon, const struct watch_suppression *mark)
{
        struct watch_time time = monitoring_now();
        uint8_t bytes[WATCH_RECORD_MAX];
        int error = watches_add_suppression(mon->watches, mark);

        if (!error)
                error = monitoring_put_record(mon, suppression_key(mark->type, mark->about),
                                              ALERT_RECORD_SUPPRESSION, bytes,
                                              watch_encode_suppression(mark, &time, bytes));
        monitoring_schedule_save(mon);
        monitoring_schedule_notifications(mon);
        return error == -EALREADY ? 0 : error;
}

void monitoring_remove_suppression(struct monitoring *mon, enum watch_suppression_type kind,
                                   const char *about)
{
        monitoring_erase_record(mon, suppression_key(kind, about));
        watches_remove_suppression(mon->watches, kind, about);
        monitoring_schedule_save(mon);
        monitoring_schedule_notifications(mon);
}

/* Applies a record that adds or removes an alert suppression (an acknowledgment, a silence or a disabled
 * check). `ago` is the time since the record was written. */
static void apply_suppression_record(struct monitoring *mon, const struct alert_record *r, span ago)
{
        struct watch_time time = monitoring_now();
        struct watch_suppression m;

        if (!r->erased) {
                if (watch_decode_suppression(r->bytes, r->size, ago, &time, &m) == 0)
                        watches_add_suppression(mon->watches, &m);
                return;
        }
        for (size_t i = 0; i < watches_suppression_count(mon->watches); i++) {
                m = *watches_get_suppression(mon->watches, i);
                if (suppression_key(m.type, m.about) == r->key) {
                        watches_remove_suppression(mon->watches, m.type, m.about);
                        return;
                }
        }
}

static void apply_service_record(struct monitoring *mon, const struct alert_record *r)
{
        struct watch_time time = monitoring_now();
        int i = r->erased ? find_service_by_key(mon, r->key)
                          : watch_apply_target_record(mon->watches, r->bytes, r->size, &time);

        if (i >= 0 && r->erased)
                watch_reset_target_to_up(mon->watches, (size_t)i, &time);
        if (i == -EBUSY)
                i = find_service_by_key(mon, r->key);
        /* If this node checks the service itself, the record comes from another node that also believed it
         * was responsible for the checks. This node's results are newer, so publish them again to replace
         * that record. */
        if (i >= 0 &&
            watches_is_run_locally(mon->watches, watches_get_target(mon->watches, (size_t)i)->watch))
                watches_mark_changed(mon->watches, (size_t)i);
}

static void on_alert_state_record(void *user, const struct alert_record *r)
{
        struct monitoring *mon = user;

        switch ((enum alert_record_type)r->type) {
        case ALERT_RECORD_SERVICE_STATE: apply_service_record(mon, r); break;
        case ALERT_RECORD_SUPPRESSION: apply_suppression_record(mon, r, SPAN_ZERO); break;
        case ALERT_RECORD_WATCH_SUMMARY:
        case ALERT_RECORD_NOTIFICATION:
        case ALERT_RECORD_DELIVERY_TURN:
        case ALERT_RECORD_LAST_TRAP:
        case ALERT_RECORD_DELIVERY_HISTORY:
        case ALERT_RECORD_GROUP_PLACEMENT:
        case ALERT_RECORD_MAINTENANCE_REASON:
        case ALERT_RECORD_FAILOVER_TEST: break;
        case ALERT_RECORD_DRAIN: core_apply_drains(mon->core, r); return;
        case ALERT_RECORD_PROBLEM:
        case ALERT_RECORD_INCIDENT:
        case ALERT_RECORD_ANNOUNCER:
        case ALERT_RECORD_CHECK_RESULT:
        case ALERT_RECORD_AGENT_SHARED_DATA: return; /* These records cause no notifications. */
        }
        monitoring_schedule_notifications(mon);
}

size_t core_alert_state_write(void *user, int node, uint8_t *bytes, size_t size)
{
        struct core *core = user;

        return core->monitoring ? alert_state_encode_update(core->monitoring->alert_state, node, bytes, size)
                                : 0;
}

void core_alert_state_read(void *user, int node, const uint8_t *bytes, size_t n)
{
        struct core *core = user;
        struct monitoring *mon = core->monitoring;

        if (!mon)
                return;
        uint32_t before = alert_state_sequence(mon->alert_state);
        if (alert_state_merge_update(mon->alert_state, node, bytes, n, on_alert_state_record, mon) < 0)
                log_debug("watch: received invalid alert state from node %s", core->config->node[node].name);
        if (alert_state_sequence(mon->alert_state) != before)
                monitoring_schedule_save(mon);
}

/* --- The file --- */

static void write_file(void *user)
{
        struct alert_state_file *f = &((struct monitoring *)user)->file;

        f->error = file_replace(f->path, f->bytes, f->n, 0600);
}

/* Returns whether the file must be written. */
static bool encode_if_outdated(struct monitoring *mon)
{
        if (!mon->file.is_outdated ||
            alert_state_encode(mon->alert_state, &mon->file.bytes, &mon->file.n) != 0)
                return false;
        mon->file.is_outdated = false;
        return true;
}

static void finish_write(struct alert_state_file *f)
{
        free(f->bytes);
        f->bytes = nullptr;
        if (f->error && f->error != f->logged_error)
                log_error(
                        "cannot write %s: %s; its contents are kept in memory only; check that the directory is writable and has free space",
                        f->path, strerror(-f->error));
        f->logged_error = f->error;
}

static void on_write_done(void *user)
{
        struct monitoring *mon = user;

        finish_write(&mon->file);
        if (mon->file.is_outdated)
                monitoring_schedule_save(mon);
}

void monitoring_schedule_save(struct monitoring *mon)
{
        mon->file.is_outdated = true;
        if (!worker_is_busy(mon->file.worker) && encode_if_outdated(mon))
                worker_request_run(mon->file.worker);
}

int monitoring_open_file(struct monitoring *mon)
{
        const struct worker_setup setup = {.loop = mon->core->loop,
                                           .policy = SCHED_OTHER,
                                           .work = write_file,
                                           .on_done = on_write_done,
                                           .user = mon};
        int error = path_join(mon->core->options.state_dir, ALERT_STATE_FILE_NAME, mon->file.path);

        return error ? error : worker_new(&setup, &mon->file.worker);
}

void monitoring_close_file(struct monitoring *mon)
{
        if (!mon->file.worker)
                return;
        if (!worker_free(mon->file.worker)) {
                mon->file.is_outdated = true;
                free(mon->file.bytes);
        }
        if (encode_if_outdated(mon)) {
                write_file(mon);
                finish_write(&mon->file);
        }
}

/* Returns the time since the file was written, by the wall clock. */
static span get_file_age(const char *path)
{
        struct stat st;
        int64_t us = stat(path, &st) == 0 ? monitoring_now().wall_us - st.st_mtim.tv_sec * 1000000LL : 0;

        return span_max(span_us(us), SPAN_ZERO);
}

void monitoring_load_alert_state(struct monitoring *mon)
{
        const char *path = mon->file.path;
        uint8_t *bytes = malloc(ALERT_STATE_FILE_MAX);
        ssize_t n = bytes ? file_read(path, bytes, ALERT_STATE_FILE_MAX) : -ENOMEM;
        const struct alert_record *r;
        span ago = get_file_age(path);

        if (n >= 0 && alert_state_decode(mon->alert_state, bytes, (size_t)n) < 0)
                log_error("%s is damaged; the recorded check failures and undelivered alerts are lost", path);
        else if (n < 0 && n != -ENOENT)
                log_error("cannot read %s: %s", path, strerror((int)-n));
        free(bytes);
        for (struct alert_cursor at = {mon->alert_state, ALERT_RECORD_SERVICE_STATE};
             (r = alert_state_next(&at));)
                apply_service_record(mon, r);
        for (struct alert_cursor at = {mon->alert_state, ALERT_RECORD_SUPPRESSION};
             (r = alert_state_next(&at));)
                apply_suppression_record(mon, r, ago);
}
