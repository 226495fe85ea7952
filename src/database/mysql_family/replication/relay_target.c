/* Applies a delayed replica's relay log up to a point in time (relay_target.h). The servers stop only at a position, so
 * this file searches the headers of the events (binlog.c). */
#include "database/mysql_family/replication/relay_target.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/path.h"
#include "base/text.h"
#include "database/mysql_family/family.h"
#include "database/operation.h"
#include "database/replay_target.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define MAGIC                                                                                                \
        "\xfe"                                                                                               \
        "bin"
#define EVENTS_PER_STEP 500000

enum {
        EVENT_MYSQL_GTID = 33,
        EVENT_MYSQL_TAGGED_GTID = 42,
        EVENT_MARIADB_GTID = 162,
        EVENT_ENCRYPTION = 164
};

struct __attribute__((packed)) event_header {
        uint32_t time;
        uint8_t type;
        uint32_t server, size;
};

static struct {
        pid_t server;
        uint32_t target;
        enum { STOPPING, SEARCHING, APPLYING, REACHED } phase;
        /* The next event to examine, and finally the first that must not be applied. */
        unsigned long file;
        uint64_t offset;
        bool has_work; /* A transaction before that event is not applied yet. */
} search;

const char *maria_check_target(struct data_context *d, uint32_t target)
{
        bool is_applying = d->replay_target == 0 && !data_pause_is_active();

        return is_applying && (int64_t)target + d->desired.delay <= (int64_t)time(nullptr)
                       ? DATA_TARGET_PASSED
                       : nullptr;
}

static unsigned long applier_file(const struct maria_slave_status *s)
{
        const char *dot = strrchr(s->relay_file, '.');

        return dot == nullptr ? 0 : strtoul(dot + 1, nullptr, 10);
}

static bool is_applied(const struct maria_slave_status *s)
{
        return search.file != applier_file(s) ? search.file < applier_file(s)
                                              : search.offset < s->relay_offset;
}

/* Returns DATA_STEP_NEXT at the first transaction that is not earlier than the target. */
static enum data_step_result search_file(struct data_context *d, const char *name)
{
        const struct maria_slave_status *s = &maria_get_engine(d)->state.slave;
        auto_fclose FILE *file = file_open_stream(PATH_FORMAT("%s/%s", d->settings.data, name));
        char magic[sizeof(MAGIC)] = "";
        struct event_header h;

        if (file == nullptr)
                return data_fail_step(d, "cannot read the relay log %s: %s", name, strerror(errno));
        /* A file is complete if it had a successor before it was read. */
        bool is_last = !data_file_may_exist(
                PATH_FORMAT("%s/" MARIA_RELAY_LOG_NAME ".%06lu", d->settings.data, search.file + 1));
        bool is_plain = fread(magic, strlen(MAGIC), 1, file) == 1 && strcmp(magic, MAGIC) == 0;
        for (int i = 0;
             fseeko(file, (off_t)search.offset, SEEK_SET) == 0 && fread(&h, sizeof(h), 1, file) == 1; i++) {
                bool begins = h.type == EVENT_MARIADB_GTID || h.type == EVENT_MYSQL_GTID ||
                              h.type == EVENT_MYSQL_TAGGED_GTID;

                if (!is_plain || h.type == EVENT_ENCRYPTION || le32toh(h.size) < sizeof(h))
                        return data_fail_step(
                                d, "cannot search the relay log %s, which is encrypted or damaged", name);
                if (begins && le32toh(h.time) >= search.target)
                        return is_applied(s) ? data_fail_step(d, DATA_TARGET_PASSED) : DATA_STEP_NEXT;
                if (i == EVENTS_PER_STEP)
                        return DATA_STEP_PENDING;
                search.has_work |= begins && !is_applied(s);
                search.offset += le32toh(h.size);
        }
        if (ferror(file))
                return data_fail_step(d, "cannot read the relay log %s: %s", name, strerror(errno));
        if (is_last)
                return data_fail_step(
                        d,
                        "the replica has received no transaction of that time or later; choose an earlier time");
        search.file++;
        search.offset = strlen(MAGIC);
        return DATA_STEP_PENDING;
}

static enum data_step_result search_and_apply(struct data_context *d)
{
        char name[64];

        text_format(name, sizeof(name), MARIA_RELAY_LOG_NAME ".%06lu", search.file);
        enum data_step_result step = search_file(d, name);
        if (step != DATA_STEP_NEXT)
                return step;
        if (search.has_work && !maria_flavor.apply_until(d, name, search.offset))
                return data_fail_step(d, "cannot apply the relay log: %s", maria_get_engine(d)->sql_error);
        search.phase = search.has_work ? APPLYING : REACHED;
        return DATA_STEP_PENDING;
}

enum data_step_result maria_replay_to_target(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        const struct maria_slave_status *s = &m->state.slave;

        if (m->state.pid <= 0)
                return maria_start_as_replica(d) == DATA_STEP_FAILED ? DATA_STEP_FAILED : DATA_STEP_PENDING;
        if (!m->state.responsive)
                return maria_wait_for_server(d);
        if (search.server != m->state.pid || search.target != d->replay_target)
                search = (typeof(search)){.server = m->state.pid, .target = d->replay_target};
        data_set_status(d, "applying the relay log");
        if (s->sql_running) {
                if (search.phase != APPLYING) {
                        search.phase = STOPPING;
                        (void)maria_execute(m, "stop %s sql_thread", maria_flavor.replica);
                }
                return DATA_STEP_PENDING;
        }
        if (search.phase == APPLYING && s->sql_error != 0)
                return data_fail_step(d, "cannot apply the relay log: %s", s->sql_error_text);
        /* The search is repeated after the applier has stopped, to verify where it did. */
        if (search.phase == STOPPING || search.phase == APPLYING)
                search = (typeof(search)){search.server,   search.target, SEARCHING,
                                          applier_file(s), strlen(MAGIC), false};
        return search.phase == REACHED ? DATA_STEP_DONE : search_and_apply(d);
}
