/* The haven-core side of the health checks. It supervises the haven-checker process, sends it the check
 * definitions and passes its reports to the caller. */
#include "monitor/check/checker_internal.h"

#include "base/bytes.h"
#include "base/child/environment.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/file.h"
#include "base/handle.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/redact.h"
#include "base/system/boot_id.h"
#include "base/text.h"
#include "monitor/check/protocol.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* haven-checker is killed as hung if it sends no packet for this many timer ticks (CHECKER_TICK_MS). */
#define MISSED_KEEPALIVES_MAX       4
#define EXIT_GRACE_MS               1000 /* Time that haven-checker has to exit after its socket is closed. */
#define CHECK_REPORTS_PER_ITERATION 64

#define CHECKER_RESTART_BACKOFF                                                                              \
        ((struct supervised_backoff){.first = span_ms(100), .max = span_s(10), .reset_after = span_s(60)})

/* Saves the states of the health checks in a file, so that a restarted haven-core can resume them within the
 * same boot.
 *
 * The format is big-endian: STATE_FILE_MAGIC, the boot ID, the time at which the states were last current,
 * the number of checks, and then the ID, identity hash and state of each check. haven-core keeps updating the
 * time in place while it runs. A state can stay unchanged for weeks, so its age must be measured from the
 * moment when haven-core stopped. */

#define STATE_FILE_MAGIC  0x68766b33 /* "hvk3" */
#define TIMESTAMP_OFFSET  (4 + BOOT_ID_LENGTH)
#define HEADER_SIZE       (TIMESTAMP_OFFSET + 8 + 4)
#define ENTRY_SIZE        (4 + 8 + 19)
#define AUTOSAVE_DELAY_MS 100 /* Delay before saving, so that a burst of changes becomes one write. */

/* How long saved check states remain valid. This covers a restart of haven-core by the supervisor, by an
 * operator or for an upgrade. If a check's interval is longer, its state remains valid for that interval. */
static const span saved_state_lifetime = {15 * 1000 * 1000};

/* Returns a hash of the settings that must be equal for a saved state to apply: all except the timing. */
static uint64_t checker_hash_check_definition(const struct checker_entry *entry)
{
        return hash_bytes(HASH_INITIAL, entry->check + entry->timing_size,
                          entry->check_size - entry->timing_size);
}

/* Reads the kernel's boot ID, which is stored with the saved states. The saved times (`instant`) count from
 * boot, so the file must not be used after a reboot. Returns 0 or a negative errno. */
static int read_boot_id(char id[static BOOT_ID_SIZE])
{
        ssize_t n = boot_id_read(id);

        return n < 0 ? (int)n : n < BOOT_ID_LENGTH ? -EIO : 0;
}

static struct checker *get_main_checker(struct checker *c)
{
        return c->parent != nullptr ? c->parent : c;
}

static int write_state_file(const struct checker *c, const char *path)
{
        size_t count = c->checks.count + (c->user_checker != nullptr ? c->user_checker->checks.count : 0);
        size_t size = HEADER_SIZE + count * ENTRY_SIZE;
        char boot[BOOT_ID_SIZE];
        struct checker_entry *entry;
        struct writer to;
        uint8_t *bytes;
        int r = read_boot_id(boot);

        if (r != 0)
                return r;
        bytes = malloc(size);
        if (bytes == nullptr)
                return -ENOMEM;
        writer_init(&to, bytes, size);
        writer_put_u32(&to, STATE_FILE_MAGIC);
        writer_put_bytes(&to, boot, BOOT_ID_LENGTH);
        writer_put_u64(&to, (uint64_t)instant_now().us);
        writer_put_u32(&to, (uint32_t)count);
        for (const struct checker *each = c; each != nullptr; each = each->user_checker)
                for (uint32_t id = 0; (entry = check_map_next(&each->checks, &id)) != nullptr; id++) {
                        writer_put_u32(&to, entry->id);
                        writer_put_u64(&to, checker_hash_check_definition(entry));
                        check_health_encode(&to, &entry->health);
                }
        r = file_replace(path, bytes, (size_t)(to.at - bytes), 0600);
        free(bytes);
        return r;
}

int checker_save_states(struct checker *c, const char *path)
{
        int r = write_state_file(c, path);

        if (r != 0)
                return r;
        text_copy(c->saved_path, sizeof(c->saved_path), path);
        c->dirty = false;
        return 0;
}

/* Updates the timestamp in the file of saved check states, to show that they are still current. Rewrites the
 * whole file if a state has changed. */
static void checker_refresh_state_file(struct checker *c)
{
        uint8_t bytes[8];
        struct writer to;

        c = get_main_checker(c);
        if (c->saved_path[0] == '\0')
                return;
        if (c->dirty) {
                c->dirty = write_state_file(c, c->saved_path) != 0;
                return;
        }
        auto_close int fd = open(c->saved_path, O_WRONLY | O_CLOEXEC);
        if (fd == -1)
                return;
        writer_init(&to, bytes, sizeof(bytes));
        writer_put_u64(&to, (uint64_t)instant_now().us);
        /* An error is ignored. At worst, the next haven-core starts with all checks unknown. */
        (void)!pwrite(fd, bytes, sizeof(bytes), TIMESTAMP_OFFSET);
}

static void on_autosave_timer(uv_timer_t *timer)
{
        struct checker *c = timer->data;

        /* An error is ignored. At worst, the next haven-core starts with all checks unknown. */
        (void)checker_save_states(c, c->autosave_path);
}

void checker_enable_autosave(struct checker *c, const char *path)
{
        text_copy(c->autosave_path, sizeof(c->autosave_path), path);
}

/* Schedules a rewrite of the file of saved check states. Call this when the state of a check has changed. */
static void checker_schedule_save(struct checker *c)
{
        c = get_main_checker(c);
        c->dirty = true;
        if (c->autosave_path[0] != '\0' && !uv_is_active((uv_handle_t *)&c->autosave_timer))
                uv_timer_start(&c->autosave_timer, on_autosave_timer, AUTOSAVE_DELAY_MS, 0);
}

static void checker_free_saved_states(struct checker *c)
{
        for (uint32_t id = 0; check_map_next(&c->saved, &id) != nullptr;)
                free(check_map_remove(&c->saved, id));
        check_map_free(&c->saved);
}

/* Returns the initial state of a new check: the saved state if it is recent enough, and otherwise unknown. */
static struct check_health checker_take_saved_state(struct checker *c, const struct checker_entry *entry,
                                                    span interval)
{
        struct saved_check_state *saved = check_map_remove(&get_main_checker(c)->saved, entry->id);
        instant now = instant_now();
        struct check_health health = check_health_new(now);

        if (saved != nullptr && saved->identity == checker_hash_check_definition(entry) &&
            instant_before(now, instant_add(get_main_checker(c)->saved_at,
                                            span_max(saved_state_lifetime, interval))))
                health = saved->health;
        free(saved);
        return health;
}

void checker_discard_stale_state(struct checker *c, uint32_t id, bool fails)
{
        const struct saved_check_state *saved = check_map_find(&c->saved, id);

        if (saved != nullptr && (saved->health.state == CHECK_STATE_DOWN) != fails)
                free(check_map_remove(&c->saved, id));
}

static int decode_saved_state(struct checker *c, struct reader *from)
{
        struct saved_check_state *saved = calloc(1, sizeof(*saved));
        uint32_t id;
        int r = -EBADMSG;

        if (saved == nullptr)
                return -ENOMEM;
        id = reader_get_u32(from);
        saved->identity = reader_get_u64(from);
        check_health_decode(from, &saved->health);
        if (!from->failed && id != UINT32_MAX && check_map_find(&c->saved, id) == nullptr &&
            instant_reached(instant_now(), saved->health.since))
                r = check_map_put(&c->saved, id, saved);
        if (r != 0)
                free(saved);
        return r;
}

static int decode_state_file(struct checker *c, struct reader *from)
{
        char boot[BOOT_ID_SIZE];
        uint32_t magic = reader_get_u32(from);
        const uint8_t *saved_boot = reader_get_bytes(from, BOOT_ID_LENGTH);
        instant now = instant_now(), at = {(int64_t)reader_get_u64(from)};
        uint32_t count = reader_get_u32(from);
        int r = read_boot_id(boot);

        if (r != 0)
                return r;
        if (magic != STATE_FILE_MAGIC || from->failed)
                return -EBADMSG;
        if (memcmp(boot, saved_boot, BOOT_ID_LENGTH) != 0)
                return -ESTALE;
        if (at.us < 0 || !instant_reached(now, at))
                return -EBADMSG;
        c->saved_at = at;
        for (; r == 0 && count > 0; count--)
                r = decode_saved_state(c, from);
        return r == 0 && reader_remaining(from) != 0 ? -EBADMSG : r;
}

int checker_load_states(struct checker *c, const char *path)
{
        size_t size = HEADER_SIZE + CHECK_MAP_ENTRIES_MAX * ENTRY_SIZE + 1;
        auto_free char *bytes = nullptr;
        struct reader from;

        checker_free_saved_states(c);
        int r = (int)file_read_all(path, size, &bytes);
        if (r >= 0) {
                reader_init(&from, bytes, (size_t)r);
                r = decode_state_file(c, &from);
        }
        if (r != 0)
                checker_free_saved_states(c);
        else
                text_copy(c->saved_path, sizeof(c->saved_path), path);
        /* Have the file rewritten, because it may list checks that this haven-core never starts. */
        c->dirty = true;
        return r;
}

static void free_last_trap(struct probe_outcome *past)
{
        if (past != nullptr)
                free((char *)past->message);
        free(past);
}

/* Stores the last result that an outside program sent to a passive (`trap`) check. If allocation fails, the
 * previous result is kept. */
static void set_last_trap(struct checker_entry *entry, instant received_at, int detail, const char *message)
{
        struct probe_outcome *past = calloc(1, sizeof(*past));

        if (past == nullptr)
                return;
        past->trap_at = received_at;
        past->detail = detail;
        past->message = message == nullptr ? nullptr : strdup(message);
        free_last_trap(entry->last_trap);
        entry->last_trap = past;
}

static void free_check_entry(struct checker_entry *entry)
{
        if (entry == nullptr)
                return;
        free((char *)entry->outcome.message);
        free_last_trap(entry->last_trap);
        free(entry->target);
        free(entry->check);
        free(entry);
}

static void set_outcome(struct checker_entry *entry, const struct probe_outcome *o, const char *message)
{
        free((char *)entry->outcome.message);
        entry->outcome = *o;
        entry->outcome.message = message == nullptr || message[0] == '\0' ? nullptr : strdup(message);
}

static void fill_result(const struct checker_entry *entry, bool changed, struct check_result *ret_result,
                        char text[static REASON_TEXT_SIZE])
{
        *ret_result = (struct check_result){
                .state = entry->health.state,
                .changed = changed,
                .cannot_probe = entry->health.state == CHECK_STATE_UNKNOWN &&
                                entry->health.inconclusive_count >= entry->fall,
                .since = entry->health.since,
                .probed_at = entry->probed_at,
                .reason = entry->outcome.reason,
                .condition = entry->outcome.condition,
                .failing_since = entry->failing_since,
                .detail = entry->outcome.detail,
                .duration = entry->outcome.duration,
                .trap_at = entry->outcome.trap_at,
                .failures = entry->outcome.failures,
                .message = entry->outcome.message,
                .text = probe_format_outcome(&entry->outcome, entry->target, entry->timeout, text)};
}

static void deliver_result(struct checker *c, const struct checker_entry *entry, bool changed)
{
        struct check_result result;
        char text[REASON_TEXT_SIZE];

        if (changed)
                checker_schedule_save(c);
        fill_result(entry, changed, &result, text);
        c->on_result(c->user, entry->id, &result);
}

static void discard_unsent_stop_packets(struct checker *c)
{
        struct checker_entry *entry;

        for (uint32_t id = 0; (entry = check_map_next(&c->stopping, &id)) != nullptr;)
                free_check_entry(check_map_remove(&c->stopping, id));
}

/* Sets all checks to unknown because haven-checker is not running. The next haven-checker starts without
 * their earlier probe results. */
static void mark_all_checks_unknown(struct checker *c, int error)
{
        bool at_max_backoff = supervised_next_restart_delay(&c->helper).us == CHECKER_RESTART_BACKOFF.max.us;
        instant now = instant_now();
        struct checker_entry *entry;

        for (uint32_t id = 0; (entry = check_map_next(&c->checks, &id)) != nullptr; id++) {
                bool changed = entry->health.state != CHECK_STATE_UNKNOWN;
                bool reported = entry->outcome.reason == REASON_NO_CHECKER &&
                                entry->outcome.detail == error &&
                                (!at_max_backoff || entry->health.inconclusive_count >= entry->fall);

                entry->health = changed ? check_health_new(now) : check_health_new(entry->health.since);
                entry->health.inconclusive_count = at_max_backoff ? CHECK_HISTORY_MAX : 0;
                set_outcome(entry, &(struct probe_outcome){.reason = REASON_NO_CHECKER, .detail = error},
                            nullptr);
                entry->start_sent = entry->needs_stop = false;
                if (changed || !reported)
                        deliver_result(c, entry, changed);
        }
        c->first_unsent_id = 0;
}

/* Handles a haven-checker process that has exited or could not be started: logs the error and schedules a
 * restart. */
static void handle_checker_process_failure(struct checker *c, const char *why, int error)
{
        char wait[DURATION_TEXT_SIZE];
        span delay = supervised_restart_later(&c->helper);

        log_error(
                "checker: %s; haven restarts the haven-checker process in %s; until then, health check results are unknown",
                why, duration_format(delay, wait));
        loop_timer_cancel(c->timer);
        discard_unsent_stop_packets(c);
        mark_all_checks_unknown(c, error);
}

static void handle_spawn_failure(struct checker *c, int error)
{
        char why[700];

        snprintf(why, sizeof(why), "cannot run %s: %s", c->program, strerror(error));
        handle_checker_process_failure(c, why, error);
}

static void on_child_exit(void *user, int status)
{
        struct checker *c = user;
        char how[CHILD_STATUS_TEXT_SIZE], why[CHILD_STATUS_TEXT_SIZE + 32];

        if (child_status_exec_errno(status)) {
                handle_spawn_failure(c, child_status_exec_errno(status));
                return;
        }
        snprintf(why, sizeof(why), "haven-checker exited (%s)", child_status_format(status, how));
        handle_checker_process_failure(c, why, 0);
}

static void kill_checker_process(struct checker *c, const char *why)
{
        supervised_stop(&c->helper, 0);
        handle_checker_process_failure(c, why, 0);
}

static void start_checker_process(struct checker *c)
{
        char *argv[] = {c->program, c->parent != nullptr ? CHECKER_AS_USERS_OPTION : nullptr, nullptr};
        char *environment[] = {CHILD_PATH_VARIABLE, nullptr};
        struct child_setup setup = {.argv = argv, .environment = environment, .stdin_fd = -1};
        int r = supervised_start(&c->helper, &setup);

        if (r != 0) {
                handle_spawn_failure(c, -r);
                return;
        }
        c->first_unsent_id = 0;
        c->missed_keepalives = 0;
        loop_timer_start(c->timer, span_ms((int64_t)c->tick_ms), span_ms((int64_t)c->tick_ms));
        supervised_poll_writable(&c->helper, true);
}

static void on_timer(void *user)
{
        struct checker *c = user;

        if (++c->missed_keepalives >= MISSED_KEEPALIVES_MAX)
                kill_checker_process(c, "haven-checker hung and was killed");
        else
                checker_refresh_state_file(c);
}

/* Sends a packet to haven-checker. Returns false if the socket is full or broken. A broken socket is handled
 * later, when the exit of haven-checker is reported. */
static bool send_packet(struct checker *c, const struct checker_packet *p)
{
        uint8_t bytes[CHECKER_PACKET_MAX];
        size_t n = checker_packet_encode(p, bytes);

        return supervised_send(&c->helper, bytes, n) == 0;
}

/* Sends the queued requests to stop and start checks to haven-checker. Returns true if all were sent. */
static bool send_pending_packets(struct checker *c)
{
        struct checker_entry *entry;

        for (uint32_t id = 0; (entry = check_map_next(&c->stopping, &id)) != nullptr;) {
                struct checker_packet p = {.type = PACKET_STOP, .id = id};

                if (!send_packet(c, &p))
                        return false;
                free_check_entry(check_map_remove(&c->stopping, id));
        }
        for (; (entry = check_map_next(&c->checks, &c->first_unsent_id)) != nullptr; c->first_unsent_id++) {
                struct checker_packet p = {.type = PACKET_START,
                                           .id = entry->id,
                                           .generation = entry->generation,
                                           .health = entry->health,
                                           .failures_to_report = entry->failures_to_report,
                                           .check = entry->check,
                                           .check_size = entry->check_size};

                if (entry->start_sent)
                        continue;
                if (entry->last_trap != nullptr)
                        p.outcome = *entry->last_trap;
                if (entry->last_trap != nullptr && entry->last_trap->message != nullptr)
                        text_copy(p.message, sizeof(p.message), entry->last_trap->message);
                p.outcome.failures = entry->outcome.failures;
                p.outcome.condition = entry->outcome.condition;
                if (!send_packet(c, &p))
                        return false;
                entry->start_sent = entry->needs_stop = true;
        }
        c->first_unsent_id = UINT32_MAX;
        return true;
}

/* Starts haven-checker if there are checks to run, and stops it if there are none. Also arranges for queued
 * packets to be sent. */
static void start_or_stop_checker_process(struct checker *c)
{
        if (c->checks.count == 0) {
                discard_unsent_stop_packets(c);
                supervised_stop(&c->helper, EXIT_GRACE_MS); /* haven-checker exits on EOF. */
                supervised_cancel_restart(&c->helper);
                loop_timer_cancel(c->timer);
                return;
        }
        if (c->helper.running)
                supervised_poll_writable(&c->helper, true);
        else if (supervised_may_start(&c->helper))
                start_checker_process(c);
}

static void on_restart(void *user)
{
        start_or_stop_checker_process(user);
}

static bool has_valid_type_and_timestamps(const struct checker_packet *p, instant now)
{
        for (size_t i = 0; i < p->unchanged_count; i++)
                if (!instant_reached(now, p->unchanged[i].probed_at))
                        return false;
        switch (p->type) {
        case PACKET_KEEPALIVE:
        case PACKET_UNCHANGED: return true;
        case PACKET_REPORT:
                return instant_reached(now, p->probed_at) && instant_reached(now, p->outcome.trap_at) &&
                       instant_reached(p->probed_at, p->health.since);
        case PACKET_START:
        case PACKET_STOP: break;
        }
        return false;
}

static void handle_report(struct checker *c, const struct checker_packet *p)
{
        struct checker_entry *entry = check_map_find(&c->checks, p->id);
        bool changed;

        if (entry == nullptr || entry->generation != p->generation)
                /* The report is outdated: the check was stopped or redefined after the probe began. */
                return;
        changed = entry->health.state != p->health.state;
        entry->health = p->health;
        if (entry->outcome.failures == 0)
                entry->failing_since = instant_sub(p->probed_at, p->outcome.duration);
        set_outcome(entry, &p->outcome, p->message);
        if (p->outcome.trap_at.us != 0)
                set_last_trap(entry, p->outcome.trap_at, p->outcome.detail, p->message);
        entry->probed_at = p->probed_at;
        deliver_result(c, entry, changed);
}

/* Processes one entry of a batch of "result unchanged" reports. Batches are sent with a delay, so the entry
 * is ignored if a newer report for the check has already arrived, or if the check has been replaced. */
static void handle_unchanged_report(struct checker *c, const struct unchanged_report *report)
{
        struct checker_entry *entry = check_map_find(&c->checks, report->id);

        if (entry == nullptr || entry->generation != report->generation ||
            instant_before(report->probed_at, entry->probed_at))
                return;
        entry->probed_at = report->probed_at;
        entry->outcome.duration = report->duration;
        deliver_result(c, entry, false);
}

/* Processes a packet from haven-checker. Returns the number of checks that it reports on, but at least 1, so
 * that the caller can limit the work per event loop iteration. */
static int handle_packet(struct checker *c, unsigned connection, const struct checker_packet *p)
{
        if (p->type == PACKET_REPORT)
                handle_report(c, p);
        for (size_t i = 0; i < p->unchanged_count && c->helper.generation == connection; i++)
                handle_unchanged_report(c, &p->unchanged[i]);
        return p->unchanged_count > 0 ? (int)p->unchanged_count : 1;
}

static void on_socket(void *user, int events)
{
        struct checker *c = user;
        unsigned connection = c->helper.generation;
        uint8_t bytes[CHECKER_PACKET_MAX];
        struct checker_packet p;

        if ((events & UV_WRITABLE) != 0 && send_pending_packets(c))
                supervised_poll_writable(&c->helper, false);
        for (int checks = 0; checks < CHECK_REPORTS_PER_ITERATION;) {
                size_t n = supervised_receive(&c->helper, bytes, sizeof(bytes), 0);

                if (n == 0)
                        return;
                if (checker_packet_decode(bytes, n, &p) != 0 ||
                    !has_valid_type_and_timestamps(&p, instant_now())) {
                        kill_checker_process(
                                c,
                                "the health check process haven-checker sent an invalid report and was killed");
                        return;
                }
                c->missed_keepalives = 0;
                if (p.type == PACKET_REPORT)
                        redact_secrets(p.message);
                checks += handle_packet(c, connection, &p);
                if (c->helper.generation != connection)
                        /* The `on_result` callback has stopped the last check, which closed this
                         * connection. */
                        return;
        }
}

int checker_new(uv_loop_t *loop, const char *program, check_result_fn *on_result, void *user,
                struct checker **ret_checker)
{
        struct checker *c = calloc(1, sizeof(*c));
        const struct supervised_setup helper = {.loop = loop,
                                                .backoff = CHECKER_RESTART_BACKOFF,
                                                .child_socket_nonblocking = true,
                                                .on_socket = on_socket,
                                                .on_exit = on_child_exit,
                                                .on_restart = on_restart,
                                                .user = c};

        if (c == nullptr)
                return -ENOMEM;
        c->timer = loop_timer_new(loop, on_timer, c);
        if (c->timer == nullptr || !text_copy(c->program, sizeof(c->program), program) ||
            supervised_init(&c->helper, &helper) != 0) {
                loop_timer_free(c->timer);
                free(c);
                return -ENOMEM;
        }
        uv_timer_init(loop, &c->autosave_timer);
        c->autosave_timer.data = c;
        c->loop = loop;
        c->tick_ms = CHECKER_TICK_MS;
        c->on_result = on_result;
        c->user = user;
        c->first_unsent_id = UINT32_MAX;
        *ret_checker = c;
        return 0;
}

void checker_free(struct checker *c)
{
        struct checker_entry *entry;

        if (c == nullptr)
                return;
        if (uv_is_active((uv_handle_t *)&c->autosave_timer))
                checker_save_states(c, c->autosave_path);
        checker_free(c->user_checker);
        for (uint32_t id = 0; (entry = check_map_next(&c->checks, &id)) != nullptr;)
                free_check_entry(check_map_remove(&c->checks, id));
        supervised_stop(&c->helper, 0);
        start_or_stop_checker_process(c);
        supervised_destroy(&c->helper);
        checker_free_saved_states(c);
        check_map_free(&c->checks);
        check_map_free(&c->stopping);
        loop_timer_free(c->timer);
        uv_close((uv_handle_t *)&c->autosave_timer, loop_free_handle_data);
}

static bool is_same_except_timing(const struct checker_entry *a, const struct checker_entry *b)
{
        size_t n = a->check_size - a->timing_size;

        return n == b->check_size - b->timing_size &&
               memcmp(a->check + a->timing_size, b->check + b->timing_size, n) == 0;
}

static bool has_same_timing(const struct checker_entry *a, const struct checker_entry *b)
{
        return a->timing_size == b->timing_size && memcmp(a->check, b->check, a->timing_size) == 0;
}

static int new_check_entry(uint32_t id, const struct config_check *check, struct checker_entry **ret_entry)
{
        uint8_t bytes[CHECK_ENCODED_MAX];
        char target[CHECK_TARGET_SIZE];
        struct checker_entry *entry;
        size_t common_size;
        int n = config_check_encode(check, bytes, &common_size);

        if (n < 0)
                return n;
        if (check->rise < 1 || check->rise > CHECK_HISTORY_MAX || check->fall < 1 ||
            check->fall > CHECK_HISTORY_MAX)
                return -EINVAL;
        entry = calloc(1, sizeof(*entry));
        if (entry == nullptr)
                return -ENOMEM;
        entry->id = id;
        entry->check = malloc((size_t)n);
        entry->target = strdup(config_check_format_target(check, target));
        if (entry->check == nullptr || entry->target == nullptr) {
                free_check_entry(entry);
                return -ENOMEM;
        }
        memcpy(entry->check, bytes, (size_t)n);
        entry->check_size = (size_t)n;
        entry->timing_size = common_size;
        entry->timeout = config_check_time_limit(check);
        entry->fall = check->fall;
        entry->outcome.reason = REASON_PENDING;
        entry->probed_at = INSTANT_LONG_AGO;
        *ret_entry = entry;
        return 0;
}

/* Adds the check `entry`, replacing any check with the same ID. The old check's state is kept if only the timing
 * settings differ. */
static int replace_check_entry(struct checker *c, struct checker_entry *entry, span interval)
{
        struct checker_entry *old = check_map_remove(&c->checks, entry->id);
        /* If a STOP packet for this ID is still pending, cancel it. The coming START packet replaces the old
         * check anyway. */
        struct checker_entry *stopping = check_map_remove(&c->stopping, entry->id);

        entry->needs_stop = stopping != nullptr || (old != nullptr && old->needs_stop);
        entry->failures_to_report = old != nullptr ? old->failures_to_report : 0;
        free_check_entry(stopping);
        if (old == nullptr) {
                entry->health = checker_take_saved_state(c, entry, interval);
        } else if (is_same_except_timing(old, entry)) {
                entry->health = old->health;
                entry->outcome = old->outcome;
                entry->probed_at = old->probed_at;
                entry->failing_since = old->failing_since;
                entry->last_trap = old->last_trap;
                old->outcome.message = nullptr;
                old->last_trap = nullptr;
        } else {
                entry->health = check_health_new(instant_now());
        }
        free_check_entry(old);
        return check_map_put(&c->checks, entry->id, entry);
}

/* Schedules a START packet for the check. The check gets a new generation number, which haven-checker repeats
 * in its reports, so that late reports about the previous definition can be recognized and ignored. */
static void queue_start_packet(struct checker *c, struct checker_entry *entry)
{
        entry->start_sent = false;
        entry->generation = ++c->last_generation;
        if (entry->id < c->first_unsent_id)
                c->first_unsent_id = entry->id;
        start_or_stop_checker_process(c);
}

static int start_check(struct checker *c, uint32_t id, const struct config_check *check)
{
        struct checker_entry *entry = nullptr;
        const struct checker_entry *old = check_map_find(&c->checks, id);
        int r = new_check_entry(id, check, &entry);

        if (r != 0)
                return r;
        if (old != nullptr && is_same_except_timing(old, entry) && has_same_timing(old, entry)) {
                free_check_entry(entry);
                return 0;
        }
        r = replace_check_entry(c, entry, check->interval);
        if (r != 0) {
                free_check_entry(entry);
                return r;
        }
        queue_start_packet(c, entry);
        return 0;
}

static void stop_check(struct checker *c, uint32_t id)
{
        struct checker_entry *entry = c == nullptr ? nullptr : check_map_remove(&c->checks, id);

        if (entry == nullptr)
                return;
        /* Rewrite the file of saved states without this check. Its state would be wrong later, because
         * another node may run the check in the meantime. */
        checker_schedule_save(c);
        /* Queue a STOP packet only if a running haven-checker knows the check. If that queue is full, the
         * packet is omitted. That is safe, because reports about a stopped check are ignored. */
        if (!c->helper.running || !entry->needs_stop || check_map_put(&c->stopping, id, entry) != 0)
                free_check_entry(entry);
        start_or_stop_checker_process(c);
}

int checker_start_check(struct checker *c, uint32_t id, const struct config_check *check)
{
        bool as_user = checker_needs_user_switch(check);

        if (as_user && c->user_checker == nullptr) {
                int r = checker_new(c->loop, c->program, c->on_result, c->user, &c->user_checker);
                if (r != 0)
                        return r;
                c->user_checker->parent = c;
        }
        /* Checks with a `user` setting run in a second haven-checker. A reload may have added or removed that
         * setting, so stop the check in the process that should not run it. */
        stop_check(as_user ? c : c->user_checker, id);
        return start_check(as_user ? c->user_checker : c, id, check);
}

void checker_restore_trap(struct checker *c, uint32_t id, instant received_at, int detail,
                          const char *message)
{
        struct checker_entry *entry = check_map_find(&c->checks, id);

        if (entry != nullptr && !entry->start_sent &&
            (entry->last_trap == nullptr || instant_before(entry->last_trap->trap_at, received_at)))
                set_last_trap(entry, received_at, detail, message);
}

void checker_report_each_failure(struct checker *c, uint32_t id, int failures)
{
        struct checker_entry *entry = check_map_find(&c->checks, id);

        if (entry == nullptr && c->user_checker != nullptr)
                checker_report_each_failure(c->user_checker, id, failures);
        if (entry == nullptr || entry->failures_to_report == failures)
                return;
        entry->failures_to_report = failures;
        if (entry->start_sent)
                queue_start_packet(c, entry);
}

void checker_stop_check(struct checker *c, uint32_t id)
{
        stop_check(c, id);
        stop_check(c->user_checker, id);
}

bool checker_get_result(const struct checker *c, uint32_t id, struct check_result *ret_result,
                        char text[static REASON_TEXT_SIZE])
{
        const struct checker_entry *entry = check_map_find(&c->checks, id);

        if (entry == nullptr)
                return c->user_checker != nullptr &&
                       checker_get_result(c->user_checker, id, ret_result, text);
        fill_result(entry, false, ret_result, text);
        return true;
}

int checker_pid(const struct checker *c)
{
        return supervised_pid(&c->helper);
}
