/* Saves the states of the health checks in a file, so that a restarted haven-core can resume them within the
 * same boot.
 *
 * The format is big-endian: SAVED_MAGIC, the boot ID, the time at which the states were last current, the
 * number of checks, and then the ID, identity hash and state of each check. haven-core keeps updating the
 * time in place while it runs. A state can stay unchanged for weeks, so its age must be measured from the
 * moment when haven-core stopped. */
#include "monitor/check/checker_internal.h"

#include "base/boot_id.h"
#include "base/bytes.h"
#include "base/file.h"
#include "base/text.h"
#include "monitor/check/protocol.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SAVED_MAGIC 0x68766b33 /* "hvk3" */
#define TIMELESS    0x68766b32 /* "hvk2", written by older releases, has no time field. */
#define TIME_AT     (4 + BOOT_ID_LENGTH)
#define HEAD_SIZE   (TIME_AT + 8 + 4)
#define ENTRY_SIZE  (4 + 8 + 19)
#define KEEP_MS     100 /* Delay before saving, so that a burst of changes becomes one write. */

/* How long saved states remain valid. This covers a restart of haven-core by the supervisor, by an operator
 * or for an upgrade. A check with a longer interval remains valid for that interval. */
static const span good_for = {15 * 1000 * 1000};

/* Reads the kernel's boot ID, which is stored with the saved states. The saved times (`instant`) count from
 * boot, so the file must not be used after a reboot. Returns 0 or a negative errno. */
static int read_boot_id(char id[static BOOT_ID_SIZE])
{
        ssize_t n = boot_id_read(id);

        return n < 0 ? (int)n : n < BOOT_ID_LENGTH ? -EIO : 0;
}

static struct checker *keeper_of(struct checker *c)
{
        return c->owner != NULL ? c->owner : c;
}

static int write_all(const struct checker *c, const char *path)
{
        size_t count = c->wanted.count + (c->as_users != NULL ? c->as_users->wanted.count : 0);
        size_t size = HEAD_SIZE + count * ENTRY_SIZE;
        char boot[BOOT_ID_SIZE];
        struct wanted *w;
        struct writer to;
        uint8_t *bytes;
        int r = read_boot_id(boot);

        if (r != 0)
                return r;
        bytes = malloc(size);
        if (bytes == NULL)
                return -ENOMEM;
        writer_init(&to, bytes, size);
        put_u32(&to, SAVED_MAGIC);
        put_bytes(&to, boot, BOOT_ID_LENGTH);
        put_u64(&to, (uint64_t)instant_now().us);
        put_u32(&to, (uint32_t)count);
        for (const struct checker *each = c; each != NULL; each = each->as_users)
                for (uint32_t id = 0; (w = table_next(&each->wanted, &id)) != NULL; id++) {
                        put_u32(&to, w->id);
                        put_u64(&to, wanted_identity(w));
                        put_verdict(&to, &w->verdict);
                }
        r = file_replace(path, bytes, (size_t)(to.at - bytes), 0600);
        free(bytes);
        return r;
}

int checker_save(struct checker *c, const char *path)
{
        int r = write_all(c, path);

        if (r != 0)
                return r;
        text_copy(c->saved_path, sizeof(c->saved_path), path);
        c->saved_others = false;
        return 0;
}

void saved_renew(struct checker *c)
{
        uint8_t bytes[8];
        struct writer to;
        int fd;

        c = keeper_of(c);
        if (c->saved_path[0] == '\0')
                return;
        if (c->saved_others) {
                c->saved_others = write_all(c, c->saved_path) != 0;
                return;
        }
        fd = open(c->saved_path, O_WRONLY | O_CLOEXEC);
        if (fd == -1)
                return;
        writer_init(&to, bytes, sizeof(bytes));
        put_u64(&to, (uint64_t)instant_now().us);
        /* On failure, the next haven-core starts with unknown states. */
        (void)!pwrite(fd, bytes, sizeof(bytes), TIME_AT);
        close(fd);
}

static void on_keep(uv_timer_t *timer)
{
        struct checker *c = timer->data;

        (void)checker_save(c, c->keep_path); /* On failure, the next haven-core starts with unknown states. */
}

void checker_keep(struct checker *c, const char *path)
{
        text_copy(c->keep_path, sizeof(c->keep_path), path);
}

void saved_due(struct checker *c)
{
        c = keeper_of(c);
        c->saved_others = true;
        if (c->keep_path[0] != '\0' && !uv_is_active((uv_handle_t *)c->keep_timer))
                uv_timer_start(c->keep_timer, on_keep, KEEP_MS, 0);
}

void saved_free(struct checker *c)
{
        for (uint32_t id = 0; table_next(&c->saved, &id) != NULL;)
                free(table_take(&c->saved, id));
        table_done(&c->saved);
}

struct verdict saved_take(struct checker *c, const struct wanted *w, span interval)
{
        struct saved *saved = table_take(&keeper_of(c)->saved, w->id);
        instant now = instant_now();
        struct verdict verdict = verdict_new(now);

        if (saved != NULL && saved->identity == wanted_identity(w) &&
            instant_before(now, instant_add(keeper_of(c)->saved_at, span_max(good_for, interval))))
                verdict = saved->verdict;
        free(saved);
        return verdict;
}

void checker_doubt(struct checker *c, uint32_t id, bool fails)
{
        const struct saved *saved = table_find(&c->saved, id);

        if (saved != NULL && (saved->verdict.state == VERDICT_DOWN) != fails)
                free(table_take(&c->saved, id));
}

static int take_saved(struct checker *c, struct reader *from)
{
        struct saved *saved = calloc(1, sizeof(*saved));
        uint32_t id;
        int r = -EBADMSG;

        if (saved == NULL)
                return -ENOMEM;
        id = get_u32(from);
        saved->identity = get_u64(from);
        get_verdict(from, &saved->verdict);
        if (!from->failed && id != UINT32_MAX && table_find(&c->saved, id) == NULL &&
            instant_reached(instant_now(), saved->verdict.since))
                r = table_put(&c->saved, id, saved);
        if (r != 0)
                free(saved);
        return r;
}

static int take_all(struct checker *c, struct reader *from)
{
        char boot[BOOT_ID_SIZE];
        uint32_t magic = get_u32(from);
        const uint8_t *saved_boot = get_bytes(from, BOOT_ID_LENGTH);
        instant now = instant_now(), at = now;

        if (magic == SAVED_MAGIC)
                at = (instant){(int64_t)get_u64(from)};
        uint32_t count = get_u32(from);
        int r = read_boot_id(boot);

        if (r != 0)
                return r;
        if ((magic != SAVED_MAGIC && magic != TIMELESS) || from->failed)
                return -EBADMSG;
        if (memcmp(boot, saved_boot, BOOT_ID_LENGTH) != 0)
                return -ESTALE;
        if (at.us < 0 || !instant_reached(now, at))
                return -EBADMSG;
        c->saved_at = at;
        for (; r == 0 && count > 0; count--)
                r = take_saved(c, from);
        return r == 0 && reader_left(from) != 0 ? -EBADMSG : r;
}

int checker_load(struct checker *c, const char *path)
{
        size_t size = HEAD_SIZE + TABLE_MAX * ENTRY_SIZE + 1;
        uint8_t *bytes = malloc(size);
        struct reader from;
        ssize_t n;
        int r;

        saved_free(c);
        if (bytes == NULL)
                return -ENOMEM;
        n = file_read(path, (char *)bytes, size);
        r = (int)n;
        if (n >= 0) {
                reader_init(&from, bytes, (size_t)n);
                r = take_all(c, &from);
        }
        free(bytes);
        if (r != 0)
                saved_free(c);
        else
                text_copy(c->saved_path, sizeof(c->saved_path), path);
        /* Have the file rewritten, because it may list checks that this haven-core never starts. */
        c->saved_others = true;
        return r;
}
