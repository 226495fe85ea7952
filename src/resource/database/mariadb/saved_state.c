/* Reads and writes the MariaDB engine's note in the state file.
 *
 * The format is "BOOT ROLE GTIDS". BOOT is the first part of the kernel's boot ID. ROLE is 'l' for a primary,
 * 'f' for a replica, and 's' for a replica that syncs each transaction to disk before it acknowledges it
 * (sync_relay_log = 1). */
#include "resource/database/mariadb/saved_state.h"

#include "base/boot_id.h"
#include "base/log.h"
#include "base/text.h"
#include "resource/database/error_text.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define UNKNOWN  "unknown"
#define EVERY_MS 2000

struct note {
        char boot[MARIA_BOOT], role;
        struct gtid_set end;
};

static struct note read_note(const struct data_memory *memory)
{
        struct note n = {0};
        int at = 0;

        if (sscanf(memory->note, "%8s %c %n", n.boot, &n.role, &at) != 2 || at == 0 ||
            !gtid_set_read(memory->note + at, &n.end))
                return (struct note){0};
        return n;
}

void maria_boot_id(char boot[static MARIA_BOOT])
{
        char id[BOOT_ID_SIZE];

        text_copy(boot, MARIA_BOOT, boot_id_read(id) < MARIA_BOOT ? UNKNOWN : id);
}

bool maria_note_is_older(struct data *d, const struct gtid_set *position)
{
        struct note n = read_note(&d->memory);

        return d->is.role != DATA_ROLE_LEADER && !gtid_set_reaches(position, &n.end);
}

static int write_note(struct data *d, const struct note *n)
{
        char end[DATA_NOTE - MARIA_BOOT - 4], text[DATA_NOTE];

        text_format(text, sizeof(text), "%s %c %s", n->boot, n->role,
                    gtid_set_write(&n->end, end, sizeof(end)));
        if (strcmp(text, d->memory.note) == 0)
                return 0;
        struct data_memory memory = d->memory;
        text_copy(memory.note, sizeof(memory.note), text);
        int r = data_memory_save(&d->settings, &memory);
        if (r != 0)
                log_error("cannot write the state file %s: %s", d->settings.memory, data_error_text(-r));
        else
                d->memory = memory;
        return r;
}

/* Returns true if the server may have commits that await an acknowledgment, and that would be rolled back
 * after a crash. */
static bool is_owner(const struct maria *m)
{
        return !m->now.read_only || m->now.enabled;
}

static char role_now(struct maria *m)
{
        MYSQL_RES *result = !is_owner(m) ? maria_ask(m, "select @@global.sync_relay_log = 1") : NULL;
        MYSQL_ROW row = result == NULL ? NULL : mysql_fetch_row(result);
        char role = row != NULL && row[0] != NULL && row[0][0] == '1' ? 's' : 'f';

        mysql_free_result(result);
        return is_owner(m) ? 'l' : role;
}

/* Records the position of a server that has shut down cleanly. Its binary log gives the exact position. */
static void note_rest(struct data *d, struct note *n)
{
        const struct maria *m = maria_of(d);

        if (!m->on_disk_known || m->unclean || n->end.n == 0)
                return;
        n->end = m->on_disk;
        write_note(d, n);
}

void maria_note_keep(struct data *d)
{
        struct maria *m = maria_of(d);
        struct note old = read_note(&d->memory), new = {0};

        /* Forget the recorded position once the data is marked as invalid. Such a replica can become
         * synchronous again as soon as it has received everything. Its applied position may then still be
         * behind the recorded one, which would make the data look like an old backup. */
        if (d->memory.unproven && old.end.n > 0) {
                maria_note_forget(d);
                return;
        }
        if (d->is.data != DATA_COPY_FOUND)
                return;
        if (m->now.pid <= 0) {
                note_rest(d, &old);
                return;
        }
        /* Record only a stable position. Waiting commits may be rolled back, and a replica that has just
         * started may be behind a position that it had before. */
        if (!m->now.answers || !m->now.ours || m->settled == 0 || m->now.waiting > 0 || m->now.sleeping > 0 ||
            d->was.full)
                return;
        maria_boot_id(new.boot);
        bool changed = strcmp(new.boot, old.boot) != 0 || (old.role == 'l') != is_owner(m);
        if (!changed && data_now_ms() < m->noted_at + EVERY_MS)
                return;
        new.role = role_now(m);
        /* The server reports a transaction before it is on disk. Record the position from the previous update
         * instead of the current one, because that position is on disk by now. */
        new.end = m->note_next.n == 0 ? m->now.all : m->note_next;
        m->note_next = m->now.all;
        m->noted_at = data_now_ms();
        write_note(d, &new);
}

int maria_note_leads(struct data *d)
{
        struct note n = {.role = 'l', .end = maria_of(d)->now.all};

        maria_of(d)->note_next = n.end;
        maria_boot_id(n.boot);
        return write_note(d, &n);
}

int maria_note_follows(struct data *d)
{
        struct note n = read_note(&d->memory);

        n.role = role_now(maria_of(d)) == 's' ? 's' : 'f';
        maria_boot_id(n.boot);
        return write_note(d, &n);
}

bool maria_note_led(const struct data *d)
{
        return read_note(&d->memory).role == 'l';
}

int maria_note_forget(struct data *d)
{
        struct note n = {.role = 'f'};

        maria_of(d)->note_next = n.end;
        maria_boot_id(n.boot);
        return write_note(d, &n);
}

void maria_note_judge_crash(struct data *d)
{
        struct maria *m = maria_of(d);
        struct note n = read_note(&d->memory);
        char boot[MARIA_BOOT];

        maria_boot_id(boot);
        bool may_have_replicated = n.role == 'f' || (n.role == '\0' && data_memory_knows(&d->memory));
        if (!may_have_replicated || !m->unclean || (strcmp(n.boot, boot) == 0 && strcmp(boot, UNKNOWN) != 0))
                return;
        log_warning(
                "data directory %s: this node crashed while it was a replica, so its relay log might be incomplete. The node cannot be promoted until it has caught up with the primary",
                d->settings.data);
        data_copy_void(d);
}
