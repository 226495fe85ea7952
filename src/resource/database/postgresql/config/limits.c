/* Lets the user lower max_connections and the other limits that must be at least as high on a PostgreSQL
 * standby as on its primary.
 *
 * A standby does not start with a lower limit than the one in pg_control, and only a server that starts as a
 * primary records a lower one there. haven starts every server as a standby, and raises the limits on the
 * command line as far as necessary. A lower value would therefore never take effect.
 *
 * To solve this, a server with raised limits is restarted once as a primary, right after its promotion and
 * before haven reports it as the primary. That takes time, so it is done only after a clean shutdown of the
 * previous primary, never in a failover. */
#include "resource/database/postgresql/config/settings.h"

#include "base/text.h"

#include <stdlib.h>
#include <string.h>

#define RESTART_PAUSE_MS 60000
#define LAST_RECORDS     512 /* Bytes of WAL to examine; more than a checkpoint record and a page header. */

unsigned int pg_limits_raised(const struct data *d)
{
        unsigned int raised = 0;
        char text[16];

        for (int i = 0; i < PG_LIMITS; i++)
                if (pg_option_read(d, pg_limit_name(i), text, sizeof(text)) &&
                    strtoul(text, NULL, 10) > pg_limit_wanted(d, i))
                        raised |= 1U << i;
        return raised;
}

static bool is_below_primary(struct data *d)
{
        struct pg *pg = pg_of(d);
        bool below = false;

        for (int i = 0; i < PG_LIMITS && !below; i++) {
                const char *name = pg_limit_name(i);
                PGresult *r =
                        pg_ask(pg->conn, DATA_PATIENCE_MS, "select current_setting($1)", 1, &name, NULL);

                below = r != NULL && pg_number(r, 0, 0) < pg_limit_recorded(&pg->control, i);
                PQclear(r);
        }
        return below;
}

bool pg_limits_need_restart(struct data *d, bool paused)
{
        struct pg *pg = pg_of(d);
        unsigned int raised = data_now_ms() >= pg->limits.restart_from ? pg_limits_raised(d) : 0;

        if (raised == 0 && !paused)
                return false;
        pg_control_read(d);
        if (!pg->control.known)
                return false;
        if (paused)
                return is_below_primary(d);
        for (int i = 0; i < PG_LIMITS; i++)
                if (raised >> i & 1 && pg_limit_recorded(&pg->control, i) <= pg_limit_wanted(d, i)) {
                        pg->limits.restart_from = data_now_ms() + RESTART_PAUSE_MS;
                        return true;
                }
        return false;
}

/* Returns true if the last record that this standby has received is a shutdown checkpoint. */
static bool primary_was_shut_down(struct data *d)
{
        static const char sql[] =
                "select ('x' || left(max(name), 8))::bit(32)::int, (select bytes_per_wal_segment from pg_control_init()) "
                "from pg_ls_waldir() where name ~ '^[0-9A-F]{24}$'";
        const struct pg *pg = pg_of(d);
        PGresult *r = pg_ask(pg->conn, DATA_PATIENCE_MS, sql, 0, NULL, NULL);
        uint64_t end = pg->seen.position, segment = pg_number(r, 0, 1);
        char program[PG_PATH], wal[PG_PATH], timeline[32], from[48], to[48], output[16384];
        char *argv[] = {program, (char[]){"-p"}, pg_path(d, "pg_wal", wal), timeline, from, to, NULL};

        text_format(timeline, sizeof(timeline), "--timeline=%s", pg_value(r, 0, 0));
        PQclear(r);
        if (segment == 0 || end == 0)
                return false;
        uint64_t into = (end - 1) % segment + 1, start = end - (into < LAST_RECORDS ? into : LAST_RECORDS);
        text_format(program, sizeof(program), "%s/pg_waldump", pg->place.programs);
        text_format(from, sizeof(from), "--start=%X/%X", (unsigned int)(start >> 32), (unsigned int)start);
        text_format(to, sizeof(to), "--end=%X/%X", (unsigned int)(end >> 32), (unsigned int)end);
        if (!pg_capture(argv, output, sizeof(output), DATA_PATIENCE_MS))
                return false;
        const char *last = NULL;
        for (const char *at = output; (at = strstr(at, "rmgr: ")) != NULL; at++)
                last = at;
        return last != NULL && strstr(last, "desc: CHECKPOINT_SHUTDOWN") != NULL;
}

/* No restart is planned if the configuration files are known to be invalid, or if a restart has already
 * failed with the same files. */
void pg_limits_plan(struct data *d)
{
        struct pg *pg = pg_of(d);
        bool lowers = pg->warning[PG_WARN_CONFIG][0] == '\0' && pg_limits_raised(d) != 0 &&
                      pg_settings_read(d) && pg_limits_raised(d) != 0 &&
                      pg->limits.tried != pg->files.conf.digest && primary_was_shut_down(d);

        pg->limits.phase = lowers ? PG_LIMITS_PROMOTING : PG_LIMITS_IDLE;
        pg->limits.epoch = d->want.epoch;
}

bool pg_limits_restarting(const struct data *d)
{
        enum pg_limits_phase phase = pg_of(d)->limits.phase;

        return phase == PG_LIMITS_STOPPING || phase == PG_LIMITS_LAUNCHING;
}

void pg_limits_before_look(struct data *d)
{
        struct pg *pg = pg_of(d);

        if (!d->leading || d->want.goal != DATA_LEAD || !epoch_equal(d->want.epoch, pg->limits.epoch))
                pg->limits.phase = PG_LIMITS_IDLE;
        if (!pg_limits_restarting(d))
                return;
        pg_running_read(d);
        if (pg->limits.phase == PG_LIMITS_LAUNCHING && (pg->running.pid != 0 || d->server.pid == 0))
                pg->limits.phase = PG_LIMITS_STARTING;
}

void pg_limits_after_look(struct data *d)
{
        struct pg_limits *l = &pg_of(d)->limits;

        if (d->is.role == DATA_ROLE_LEADER && l->phase == PG_LIMITS_STARTING) {
                l->phase = PG_LIMITS_IDLE;
                l->tried = 0;
        } else if (d->is.role == DATA_ROLE_LEADER && l->phase == PG_LIMITS_PROMOTING) {
                l->phase = PG_LIMITS_STOPPING;
                l->tried = pg_of(d)->files.conf.digest;
                data_event(
                        d,
                        "restarting the new primary to apply a lowered value of max_connections or a similar limit");
        }
        if (!pg_limits_restarting(d))
                return;
        d->seen.restarting = true;
        d->is.role = DATA_ROLE_STARTING;
        d->is.data = d->was.data;
        d->is.position = d->was.position;
        d->is.waits = d->is.complete = d->is.answers = d->is.told = 0;
}

enum data_step pg_limits_restart(struct data *d)
{
        struct pg *pg = pg_of(d);

        if (pg->limits.phase == PG_LIMITS_LAUNCHING || pg_stop(d) != DATA_DONE)
                return DATA_AGAIN;
        pg->seen = (struct pg_seen){0};
        pg->waits = 0;
        pg->proven[0] = '\0';
        enum data_step step = pg_start_as_primary(d);
        pg->limits.phase = step == DATA_FAILED ? PG_LIMITS_IDLE : PG_LIMITS_LAUNCHING;
        return step;
}
