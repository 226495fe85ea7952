/* Reads and writes the MariaDB engine's private string (`note`) in the state file.
 *
 * The format is "BOOT ROLE GTIDS". BOOT is the first part of the kernel's boot ID. ROLE is 'l' for a primary,
 * 'f' for a replica, and 's' for a replica that syncs each transaction to disk before it acknowledges it
 * (sync_relay_log = 1). */
#include "database/mysql_family/saved_state.h"

#include "base/log.h"
#include "base/system/boot_id.h"
#include "base/text.h"
#include "database/error_text.h"

#include <stdio.h>
#include <string.h>

#define UNKNOWN_BOOT_ID  "unknown"
#define SAVE_INTERVAL_MS 2000

struct saved_state {
        char boot_id[MARIA_BOOT_ID_SIZE], role;
        struct gtid_set position;
};

static struct saved_state parse_saved_state(const struct data_persistent_state *memory)
{
        struct saved_state n = {0};
        int at = 0;

        if (sscanf(memory->note, "%8s %c %n", n.boot_id, &n.role, &at) != 2 || at == 0 ||
            !gtid_set_parse(memory->note + at, &n.position))
                return (struct saved_state){0};
        return n;
}

void maria_read_boot_id(char boot[static MARIA_BOOT_ID_SIZE])
{
        char id[BOOT_ID_SIZE];

        text_copy(boot, MARIA_BOOT_ID_SIZE, boot_id_read(id) < MARIA_BOOT_ID_SIZE ? UNKNOWN_BOOT_ID : id);
}

bool maria_is_behind_saved_position(struct data_context *d, const struct gtid_set *position)
{
        struct saved_state n = parse_saved_state(&d->persistent);

        return d->observed.role != DATA_ROLE_PRIMARY && !gtid_set_includes(position, &n.position);
}

static int write_saved_state(struct data_context *d, const struct saved_state *n)
{
        char end[DATA_ENGINE_NOTE_SIZE - MARIA_BOOT_ID_SIZE - 4], text[DATA_ENGINE_NOTE_SIZE];

        text_format(text, sizeof(text), "%s %c %s", n->boot_id, n->role,
                    gtid_set_format(&n->position, end, sizeof(end)));
        if (strcmp(text, d->persistent.note) == 0)
                return 0;
        struct data_persistent_state memory = d->persistent;
        text_copy(memory.note, sizeof(memory.note), text);
        int r = data_state_save(&d->settings, &memory);
        if (r != 0)
                log_error("cannot write the state file %s: %s", d->settings.memory, data_error_text(-r));
        else
                d->persistent = memory;
        return r;
}

/* Returns true if the server may have commits that await an acknowledgment, and that would be rolled back
 * after a crash. */
static bool may_have_unacked_commits(const struct maria_engine *m)
{
        return !m->state.read_only || m->state.semisync_enabled;
}

static char current_role_letter(struct maria_engine *m)
{
        if (may_have_unacked_commits(m))
                return 'l';
        return maria_query_has_row(m, "select 1 from dual where @@global.sync_relay_log = 1") ? 's' : 'f';
}

/* Records the position of a server that has shut down cleanly. Its binary log gives the exact position. */
static void save_shutdown_position(struct data_context *d, struct saved_state *n)
{
        const struct maria_engine *m = maria_get_engine(d);

        if (!m->on_disk_known || m->unclean_shutdown || n->position.count == 0)
                return;
        n->position = m->on_disk_position;
        write_saved_state(d, n);
}

void maria_update_saved_state(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        struct saved_state old = parse_saved_state(&d->persistent), new = {0};

        /* Forget the recorded position once the data is marked as invalid. Such a replica can become
         * synchronous again as soon as it has received everything. Its applied position may then still be
         * behind the recorded one, which would make the data look like an old backup. */
        if (d->persistent.unproven && old.position.count > 0) {
                (void)maria_clear_saved_position(d);
                return;
        }
        if (d->observed.data != DATA_REPLICA_UNVERIFIED)
                return;
        if (m->state.pid <= 0) {
                save_shutdown_position(d, &old);
                return;
        }
        /* Record only a stable position. Waiting commits may be rolled back, and a replica that has just
         * started may be behind a position that it had before. */
        if (!m->state.responsive || !m->state.managed || m->prepared_pid == 0 ||
            m->state.waiting_commits > 0 || m->state.disk_full_threads > 0 || d->previous.full)
                return;
        maria_read_boot_id(new.boot_id);
        bool changed =
                strcmp(new.boot_id, old.boot_id) != 0 || (old.role == 'l') != may_have_unacked_commits(m);
        if (!changed && data_now_ms() < m->recorded_at + SAVE_INTERVAL_MS)
                return;
        new.role = current_role_letter(m);
        /* The server reports a transaction before it is on disk. Record the position from the previous update
         * instead of the current one, because that position is on disk by now. */
        new.position =
                m->next_recorded_position.count == 0 ? m->state.current_pos : m->next_recorded_position;
        m->next_recorded_position = m->state.current_pos;
        m->recorded_at = data_now_ms();
        write_saved_state(d, &new);
}

static int save_primary_role(struct data_context *d)
{
        struct saved_state n = {.role = 'l', .position = maria_get_engine(d)->state.current_pos};

        maria_get_engine(d)->next_recorded_position = n.position;
        maria_read_boot_id(n.boot_id);
        return write_saved_state(d, &n);
}

bool maria_record_promotion(struct data_context *d)
{
        int r = maria_write_group_marker(&d->settings);

        if (r == 0)
                r = save_primary_role(d);
        if (r != 0)
                data_set_status(
                        d,
                        "cannot promote the server, because the promotion cannot be recorded in %s or %s: %s",
                        d->settings.data, d->settings.memory, data_error_text(-r));
        return r == 0 && data_role_enter_epoch(d);
}

int maria_save_replica_role(struct data_context *d)
{
        struct saved_state n = parse_saved_state(&d->persistent);

        n.role = current_role_letter(maria_get_engine(d)) == 's' ? 's' : 'f';
        maria_read_boot_id(n.boot_id);
        return write_saved_state(d, &n);
}

bool maria_was_primary(const struct data_context *d)
{
        return parse_saved_state(&d->persistent).role == 'l';
}

int maria_clear_saved_position(struct data_context *d)
{
        struct saved_state n = {.role = 'f'};

        maria_get_engine(d)->next_recorded_position = n.position;
        maria_read_boot_id(n.boot_id);
        return write_saved_state(d, &n);
}

void maria_invalidate_if_crashed(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        struct saved_state n = parse_saved_state(&d->persistent);
        char boot[MARIA_BOOT_ID_SIZE];

        maria_read_boot_id(boot);
        bool may_have_replicated =
                n.role == 'f' || (n.role == '\0' && data_state_node_ever_had_data(&d->persistent));
        if (!may_have_replicated || !m->unclean_shutdown ||
            (strcmp(n.boot_id, boot) == 0 && strcmp(boot, UNKNOWN_BOOT_ID) != 0))
                return;
        log_warning(
                "data directory %s: this node crashed while it was a replica, so its relay log might be incomplete. The node cannot be promoted until it has caught up with the primary",
                d->settings.data);
        (void)data_invalidate_replica(d);
}
