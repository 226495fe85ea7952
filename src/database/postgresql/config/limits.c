/* Lets the user lower max_connections and the other limits that must be at least as high on a PostgreSQL
 * standby as on its primary.
 *
 * A standby does not start with a lower limit than the one in global/pg_control, and only a server that
 * starts as a primary records a lower one there. haven starts every server as a standby, and raises the
 * limits on the command line as far as necessary. A lower value would therefore never take effect.
 *
 * To solve this, a server with raised limits is restarted once as a primary, right after its promotion and
 * before haven reports it as the primary. That takes time, so it is done only after a clean shutdown of the
 * previous primary, never in a failover. */
#include "database/postgresql/config/settings.h"

#include "base/text.h"

#include <stdlib.h>
#include <string.h>

#define RESTART_INTERVAL_MS 60000
/* Bytes of WAL to examine; more than a checkpoint record and a page header. */
#define WAL_TAIL_BYTES 512

unsigned int pg_limits_above_configured_mask(const struct data_context *d)
{
        unsigned int raised = 0;
        char text[16];

        for (int i = 0; i < PG_LIMIT_COUNT; i++)
                if (pg_read_cmdline_option(d, pg_limit_name(i), text, sizeof(text)) &&
                    strtoul(text, nullptr, 10) > pg_limit_configured_value(d, i))
                        raised |= 1U << i;
        return raised;
}

static bool has_limit_below_primary(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        bool below = false;

        for (int i = 0; i < PG_LIMIT_COUNT && !below; i++) {
                const char *name = pg_limit_name(i);
                auto_pqclear PGresult *r =
                        pg_query(pg->conn, DATA_TIMEOUT_MS, "select current_setting($1)", 1, &name, nullptr);

                below = r != nullptr && pg_get_number(r, 0, 0) < pg_limit_in_control_file(&pg->control, i);
        }
        return below;
}

bool pg_limits_need_restart(struct data_context *d, bool paused)
{
        struct pg_engine *pg = pg_get_engine(d);
        unsigned int raised =
                data_now_ms() >= pg->limits.restart_not_before ? pg_limits_above_configured_mask(d) : 0;

        if (raised == 0 && !paused)
                return false;
        pg_control_read(d);
        if (!pg->control.valid)
                return false;
        if (paused)
                return has_limit_below_primary(d);
        for (int i = 0; i < PG_LIMIT_COUNT; i++)
                if (raised >> i & 1 &&
                    pg_limit_in_control_file(&pg->control, i) <= pg_limit_configured_value(d, i)) {
                        pg->limits.restart_not_before = data_now_ms() + RESTART_INTERVAL_MS;
                        return true;
                }
        return false;
}

/* Returns true if the last record that this standby has received is a shutdown checkpoint. */
static bool primary_was_shut_down(struct data_context *d)
{
        static const char sql[] =
                "select ('x' || left(max(name), 8))::bit(32)::int, (select bytes_per_wal_segment from pg_control_init()) "
                "from pg_ls_waldir() where name ~ '^[0-9A-F]{24}$'";
        const struct pg_engine *pg = pg_get_engine(d);
        auto_pqclear PGresult *r = pg_select(pg->conn, sql);
        uint64_t end = pg->state.position, segment = pg_get_number(r, 0, 1);
        char timeline[32], from[48], to[48], output[16384];
        char *argv[] = {PG_PROGRAM_PATH(d, "pg_waldump"),
                        "-p",
                        PG_DATA_PATH(d, "pg_wal"),
                        timeline,
                        from,
                        to,
                        nullptr};

        text_format(timeline, sizeof(timeline), "--timeline=%s", pg_get_string(r, 0, 0));
        if (segment == 0 || end == 0)
                return false;
        uint64_t into = (end - 1) % segment + 1,
                 start = end - (into < WAL_TAIL_BYTES ? into : WAL_TAIL_BYTES);
        text_format(from, sizeof(from), "--start=%X/%X", (unsigned int)(start >> 32), (unsigned int)start);
        text_format(to, sizeof(to), "--end=%X/%X", (unsigned int)(end >> 32), (unsigned int)end);
        if (!pg_run_and_capture(argv, output, sizeof(output), DATA_TIMEOUT_MS))
                return false;
        const char *last = nullptr;
        for (const char *at = output; (at = strstr(at, "rmgr: ")) != nullptr; at++)
                last = at;
        return last != nullptr && strstr(last, "desc: CHECKPOINT_SHUTDOWN") != nullptr;
}

/* No restart is planned if the configuration files are known to be invalid, or if a restart has already
 * failed with the same files. */
void pg_limits_plan_restart(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        bool lowers = pg->warning[PG_WARN_CONFIG_INVALID][0] == '\0' &&
                      pg_limits_above_configured_mask(d) != 0 && pg_settings_read(d) &&
                      pg_limits_above_configured_mask(d) != 0 &&
                      pg->limits.attempted_digest != pg->files.conf.digest && primary_was_shut_down(d);

        pg->limits.phase = lowers ? PG_LIMITS_PROMOTING : PG_LIMITS_IDLE;
        pg->limits.epoch = d->desired.epoch;
}

bool pg_limits_is_restarting(const struct data_context *d)
{
        enum pg_limits_phase phase = pg_get_engine(d)->limits.phase;

        return phase == PG_LIMITS_STOPPING || phase == PG_LIMITS_LAUNCHING;
}

void pg_limits_before_inspect(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);

        if (!d->promoting || d->desired.goal != DATA_GOAL_PRIMARY ||
            !epoch_equal(d->desired.epoch, pg->limits.epoch))
                pg->limits.phase = PG_LIMITS_IDLE;
        if (!pg_limits_is_restarting(d))
                return;
        pg_read_pid_file(d);
        if (pg->limits.phase == PG_LIMITS_LAUNCHING && (pg->postmaster.pid != 0 || d->server.pid == 0))
                pg->limits.phase = PG_LIMITS_STARTING;
}

void pg_limits_after_inspect(struct data_context *d)
{
        struct pg_limits_state *l = &pg_get_engine(d)->limits;

        if (d->observed.role == DATA_ROLE_PRIMARY && l->phase == PG_LIMITS_STARTING) {
                l->phase = PG_LIMITS_IDLE;
                l->attempted_digest = 0;
        } else if (d->observed.role == DATA_ROLE_PRIMARY && l->phase == PG_LIMITS_PROMOTING) {
                l->phase = PG_LIMITS_STOPPING;
                l->attempted_digest = pg_get_engine(d)->files.conf.digest;
                data_log_event(
                        d,
                        "restarting the new primary to apply a lowered value of max_connections or a similar limit");
        }
        if (!pg_limits_is_restarting(d))
                return;
        d->inspection.restarting = true;
        d->observed.role = DATA_ROLE_STARTING;
        d->observed.data = d->previous.data;
        d->observed.position = d->previous.position;
        d->observed.waits = d->observed.complete = d->observed.answers = d->observed.reported_replicas = 0;
}

enum data_step_result pg_limits_continue_restart(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);

        if (pg->limits.phase == PG_LIMITS_LAUNCHING || pg_stop_server(d) != DATA_STEP_DONE)
                return DATA_STEP_PENDING;
        pg->state = (struct pg_server_state){0};
        pg->sync_nodes = 0;
        pg->verified_sync_names[0] = '\0';
        enum data_step_result step = data_server_await_unit(d);
        if (step == DATA_STEP_PENDING)
                return step;
        if (step == DATA_STEP_NEXT)
                step = pg_start_as_primary(d);
        pg->limits.phase = step == DATA_STEP_FAILED ? PG_LIMITS_IDLE : PG_LIMITS_LAUNCHING;
        return step;
}
