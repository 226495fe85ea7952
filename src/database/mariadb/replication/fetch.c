/* Completes the data of a new primary from another replica (fetch.h). Clients are waiting, so each step has a
 * short time limit. */
#include "database/mariadb/replication/fetch.h"

#include "base/text.h"

#define SURVIVOR_RESPONSE_TIMEOUT_MS 300
#define FETCH_TIMEOUT_MS             1000

uint64_t maria_fetch_update_survivors(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        struct maria_fetch *f = &m->fetch;

        if (d->desired.goal != DATA_GOAL_PRIMARY || d->observed.role != DATA_ROLE_REPLICA)
                return f->awaited = 0;
        if (!epoch_equal(f->epoch, d->desired.epoch)) {
                *f = (struct maria_fetch){.epoch = d->desired.epoch,
                                          .source = DATA_NO_NODE,
                                          .deadline = data_now_ms() + SURVIVOR_RESPONSE_TIMEOUT_MS};
                bool possible = d->desired.begin == DATA_START_VERIFIED && m->state.slave.configured &&
                                m->primary.server_id != 0;
                for (uint8_t i = 0; possible && i < DATA_NODES_MAX; i++)
                        if (d->settings.node[i].name[0] != '\0' && i != d->settings.self &&
                            !maria_replicates_from(d, i))
                                f->awaited |= UINT64_C(1) << i;
        }
        if (data_now_ms() >= f->deadline)
                f->awaited = 0;
        return f->awaited;
}

/* Only the last primary's transactions are fetched. Any other may be a local write on that replica, or may
 * have been discarded in an earlier failover. */
static bool continues_local_history(const struct maria_engine *m, const struct gtid_set *written,
                                    const struct gtid_set *applied)
{
        for (uint8_t i = 0; i < written->count; i++) {
                struct gtid g = written->entry[i];

                if (!gtid_set_covers(&m->state.current_pos, g) &&
                    (g.server != m->primary.server_id || !gtid_set_covers(applied, g)))
                        return false;
        }
        return true;
}

void maria_fetch_store_position(struct data_context *d, uint8_t node, const char *written,
                                const char *applied)
{
        struct maria_engine *m = maria_get_engine(d);
        struct maria_fetch *f = &m->fetch;
        struct gtid_set theirs, replicated;

        if ((f->awaited >> node & 1) == 0)
                return;
        f->awaited &= ~(UINT64_C(1) << node);
        if (!gtid_set_parse(written, &theirs) || !gtid_set_parse(applied, &replicated) ||
            !continues_local_history(m, &theirs, &replicated) || gtid_set_includes(&f->target, &theirs))
                return;
        f->source = node;
        f->target = theirs;
}

bool maria_fetch_begin(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        struct maria_fetch *f = &m->fetch;
        char user[64];

        if (f->awaited != 0)
                return true;
        if (f->begun || f->source == DATA_NO_NODE || m->relay_lost ||
            gtid_set_includes(&m->state.current_pos, &f->target) ||
            !gtid_set_includes(&m->state.slave_pos, &m->state.binlog_pos))
                return false;
        f->begun = true;
        f->deadline = data_now_ms() + FETCH_TIMEOUT_MS;
        text_format(user, sizeof(user), MARIA_ASYNC_USER_PREFIX "%s",
                    d->settings.node[d->settings.self].name);
        data_log_event(d, "fetching the last transactions of the former primary from %s before the promotion",
                       d->settings.node[f->source].name);
        if (maria_execute(m, "stop slave") && maria_execute(m, "set global rpl_semi_sync_slave_enabled = 0"))
                (void)maria_change_source(d, f->source, user, 0);
        return true;
}

bool maria_fetch_is_receiving(struct data_context *d)
{
        const struct maria_engine *m = maria_get_engine(d);
        const struct maria_slave_status *s = &m->state.slave;

        return m->fetch.begun && data_now_ms() < m->fetch.deadline && s->io_running && s->io_error == 0 &&
               !gtid_set_includes(&s->received, &m->fetch.target);
}
