/* The record must outlive the binary log, because a GTID never leaves the history. MARIA_LOCAL_GTIDS_FILE has two kinds
 * of lines, oldest first:
 *
 *   server ID                                 The server has had this ID since it was last the primary.
 *   maintenance DOMAIN-SERVER-SEQUENCE BASE   The transactions of this domain and server ID are maintenance statements
 *                                             from after the sequence number BASE up to SEQUENCE. */
#include "database/mariadb/replication/local_gtids.h"

#include "base/file.h"
#include "base/parse.h"
#include "base/text.h"
#include "database/mysql_family/replication/maintenance.h"

#include <stdlib.h>

#define SERVER_IDS_MAX 64
#define RUNS_MAX       1024
#define LINE_SIZE      96

/* Consecutive maintenance statements of one domain and server ID. */
struct run {
        struct gtid last;
        uint64_t base;
};

static struct {
        pid_t pid; /* The server process for which the file was read. */
        bool unsaved;
        size_t id_count, run_count;
        uint32_t id[SERVER_IDS_MAX];
        struct run run[RUNS_MAX];
} record;

/* What maria_engine.search refers to. Transactions up to `known` need no examination. */
static struct target {
        uint32_t primary;
        struct run run;
        uint64_t known;
} target;

static char file_text[(SERVER_IDS_MAX + RUNS_MAX) * LINE_SIZE];

static bool is_own_id(uint32_t id)
{
        for (size_t i = 0; i < record.id_count; i++)
                if (record.id[i] == id)
                        return true;
        return false;
}

static void add_id(uint32_t id)
{
        if (is_own_id(id))
                return;
        if (record.id_count == SERVER_IDS_MAX)
                memmove(record.id, record.id + 1, --record.id_count * sizeof(record.id[0]));
        record.id[record.id_count++] = id;
        record.unsaved = true;
}

static struct run *find_run(struct gtid of)
{
        for (struct run *r = record.run; r < record.run + record.run_count; r++)
                if (r->last.domain == of.domain && r->last.server == of.server)
                        return r;
        return nullptr;
}

/* Returns the run that includes `g`, or NULL. */
static const struct run *find_run_with(struct gtid g)
{
        const struct run *r = find_run(g);

        return r != nullptr && r->base < g.sequence && g.sequence <= r->last.sequence ? r : nullptr;
}

/* A run that is dropped for lack of room is examined again, or causes a full copy. */
static void store_run(const struct run *run)
{
        struct run *r = find_run(run->last);

        if (r == nullptr && record.run_count == RUNS_MAX)
                memmove(record.run, record.run + 1, --record.run_count * sizeof(record.run[0]));
        *(r != nullptr ? r : &record.run[record.run_count++]) = *run;
        record.unsaved = true;
}

static void load(const struct data_settings *s, pid_t pid)
{
        const char *path = MARIA_PRIVATE_PATH(s, MARIA_LOCAL_GTIDS_FILE);
        char *rest = file_text;

        record.id_count = record.run_count = 0;
        if (data_file_note_error(path, file_read_text(path, file_text, sizeof(file_text))))
                return;
        for (const char *line; (line = strsep(&rest, "\n")) != nullptr;) {
                const char *id = text_skip_prefix(line, "server "),
                           *at = text_skip_prefix(line, "maintenance ");
                struct run run;
                uint32_t number;

                if (id != nullptr && number_parse_u32(id, &number))
                        add_id(number);
                else if (at != nullptr && gtid_history_next(&at, &run.last) && *at == ' ' &&
                         number_parse(at + 1, 0, UINT64_MAX, &run.base))
                        store_run(&run);
        }
        record.pid = pid;
        record.unsaved = false;
}

/* After an error, the next inspection tries again. */
static void save(const struct data_settings *s)
{
        size_t n = 0;

        for (size_t i = 0; i < record.id_count; i++)
                n += text_format(file_text + n, LINE_SIZE, "server %u\n", record.id[i]);
        for (const struct run *r = record.run; r < record.run + record.run_count; r++)
                n += text_format(file_text + n, LINE_SIZE, "maintenance %u-%u-%llu %llu\n", r->last.domain,
                                 r->last.server, (unsigned long long)r->last.sequence,
                                 (unsigned long long)r->base);
        record.unsaved = file_replace(MARIA_PRIVATE_PATH(s, MARIA_LOCAL_GTIDS_FILE), file_text, n, 0600) != 0;
}

bool maria_local_gtids_find_own(const char *history, const char *primary, struct gtid *ret_own)
{
        while (history != nullptr && gtid_history_next(&history, ret_own))
                if (is_own_id(ret_own->server) && !gtid_history_contains(primary, *ret_own))
                        return true;
        return false;
}

static bool has_written(const char *history, uint32_t id)
{
        for (struct gtid g; history != nullptr && gtid_history_next(&history, &g);)
                if (g.server == id)
                        return true;
        return false;
}

/* A session keeps the ID with which it began, even across a promotion. The IDs are therefore forgotten if the server may
 * have used them as the primary, which is possible only while it follows no other node. */
void maria_local_gtids_update(struct data_context *d)
{
        const struct maria_engine *m = maria_get_engine(d);
        bool follows = m->state.slave.configured && text_starts_with(m->state.slave.user, "haven:");

        if (!m->state.responsive || !m->state.managed)
                return;
        if (record.pid != m->state.pid)
                load(&d->settings, m->state.pid);
        if (record.pid != m->state.pid || (m->state.is_primary && d->desired.goal != DATA_GOAL_PRIMARY))
                return;
        bool may_have_led = m->state.is_primary;
        for (size_t i = 0; !follows && i < record.id_count; i++)
                may_have_led |= has_written(m->history.local, record.id[i]);
        if (may_have_led && record.id_count > 0) {
                record.id_count = 0;
                record.unsaved = true;
        }
        if (follows || (!m->state.is_primary && !has_written(m->history.local, m->state.server_id)))
                add_id(m->state.server_id);
        if (record.unsaved)
                save(&d->settings);
}

static bool includes_wanted(void *context, const char *gtids)
{
        const struct target *t = context;
        struct gtid_set valid;

        return !gtid_set_parse(gtids, &valid) || gtid_history_sequence(gtids, t->run.last) > t->known;
}

static bool accept_gtid(void *context, const char *gtid)
{
        const struct target *t = context;

        return gtid_history_contains(gtid, t->run.last);
}

void maria_local_gtids_set_checkpoint(struct maria_engine *m)
{
        target.primary = m->primary.server_id;
        m->search = (struct maria_log_search){.checkpoint = m->compared_log_end};
}

enum data_step_result maria_local_gtids_examine(struct data_context *d, struct gtid g)
{
        struct maria_engine *m = maria_get_engine(d);
        const struct run *earlier = find_run(g);
        uint64_t base = gtid_history_sequence(m->primary.history, g);
        struct target wanted = {.primary = m->primary.server_id, .run = {g, base}, .known = base};

        if (record.pid != m->state.pid)
                return DATA_STEP_PENDING;
        if (earlier != nullptr && earlier->base <= base && base <= earlier->last.sequence) {
                wanted.run.base = earlier->base;
                wanted.known = earlier->last.sequence;
        } else if (earlier != nullptr && earlier->base == g.sequence) {
                wanted.run.last = earlier->last; /* This primary lacks even the transaction before the run. */
        }
        if (g.sequence <= wanted.known)
                return DATA_STEP_FAILED;
        if (wanted.primary != target.primary)
                m->search = (struct maria_log_search){0};
        else if (g.domain != target.run.last.domain || g.server != target.run.last.server ||
                 wanted.known != target.known)
                m->search = (struct maria_log_search){.checkpoint = m->search.checkpoint};
        target = wanted;
        enum data_step_result step = maria_search_maintenance(
                d, &(struct maria_log_filter){includes_wanted, accept_gtid, &target});
        if (step == DATA_STEP_DONE) {
                store_run(&target.run);
                save(&d->settings);
        } else if (step == DATA_STEP_PENDING) {
                data_set_status(d, "checking whether a transaction that the primary lacks has changed data");
        }
        return step;
}

char *maria_local_gtids_strip_history(const char *history)
{
        size_t size = strlen(history) + 2, n = 0;
        char *stripped = calloc(1, size);

        if (stripped == nullptr)
                abort();
        for (struct gtid g; gtid_history_next(&history, &g);) {
                const struct run *r = find_run_with(g);

                if (r == nullptr || r->base != 0)
                        n += text_format(stripped + n, size - n, "%s%u-%u-%llu", n == 0 ? "" : ",", g.domain,
                                         g.server, (unsigned long long)(r == nullptr ? g.sequence : r->base));
        }
        return stripped;
}

bool maria_local_gtids_strip_position(struct gtid_set *position, const char *history, const char *kept)
{
        char *stripped = maria_local_gtids_strip_history(history);
        struct gtid_set highest, result = {0};
        bool changed = false;

        gtid_set_parse(stripped, &highest);
        free(stripped);
        for (uint8_t i = 0; i < position->count; i++) {
                struct gtid g = position->entry[i];

                if (find_run_with(g) != nullptr && !gtid_history_contains(kept, g)) {
                        g = gtid_set_get(&highest, g.domain);
                        changed = true;
                }
                if (g.sequence != 0)
                        gtid_set_add(&result, g);
        }
        *position = result;
        return changed;
}
