/* Saves the states of the health checks in a file, so that a restarted haven-core can resume them within the
 * same boot.
 *
 * The format is big-endian: STATE_FILE_MAGIC, the boot ID, the time at which the states were last current,
 * the number of checks, and then the ID, identity hash and state of each check. haven-core keeps updating the
 * time in place while it runs. A state can stay unchanged for weeks, so its age must be measured from the
 * moment when haven-core stopped. */
#include "monitor/check/checker_internal.h"

#include "base/bytes.h"
#include "base/file.h"
#include "base/system/boot_id.h"
#include "base/text.h"
#include "monitor/check/protocol.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define STATE_FILE_MAGIC    0x68766b33 /* "hvk3" */
#define STATE_FILE_MAGIC_V2 0x68766b32 /* "hvk2", written by older releases, has no time field. */
#define TIMESTAMP_OFFSET    (4 + BOOT_ID_LENGTH)
#define HEADER_SIZE         (TIMESTAMP_OFFSET + 8 + 4)
#define ENTRY_SIZE          (4 + 8 + 19)
#define AUTOSAVE_DELAY_MS   100 /* Delay before saving, so that a burst of changes becomes one write. */

/* How long saved check states remain valid. This covers a restart of haven-core by the supervisor, by an
 * operator or for an upgrade. If a check's interval is longer, its state remains valid for that interval. */
static const span saved_state_lifetime = {15 * 1000 * 1000};

/* Reads the kernel's boot ID, which is stored with the saved states. The saved times (`instant`) count from
 * boot, so the file must not be used after a reboot. Returns 0 or a negative errno. */
static int read_boot_id(char id[static BOOT_ID_SIZE])
{
        ssize_t n = boot_id_read(id);

        return n < 0 ? (int)n : n < BOOT_ID_LENGTH ? -EIO : 0;
}

static struct checker *get_main_checker(struct checker *c)
{
        return c->parent != NULL ? c->parent : c;
}

static int write_state_file(const struct checker *c, const char *path)
{
        size_t count = c->checks.count + (c->user_checker != NULL ? c->user_checker->checks.count : 0);
        size_t size = HEADER_SIZE + count * ENTRY_SIZE;
        char boot[BOOT_ID_SIZE];
        struct checker_entry *entry;
        struct writer to;
        uint8_t *bytes;
        int r = read_boot_id(boot);

        if (r != 0)
                return r;
        bytes = malloc(size);
        if (bytes == NULL)
                return -ENOMEM;
        writer_init(&to, bytes, size);
        writer_put_u32(&to, STATE_FILE_MAGIC);
        writer_put_bytes(&to, boot, BOOT_ID_LENGTH);
        writer_put_u64(&to, (uint64_t)instant_now().us);
        writer_put_u32(&to, (uint32_t)count);
        for (const struct checker *each = c; each != NULL; each = each->user_checker)
                for (uint32_t id = 0; (entry = check_map_next(&each->checks, &id)) != NULL; id++) {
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

void checker_refresh_state_file(struct checker *c)
{
        uint8_t bytes[8];
        struct writer to;
        int fd;

        c = get_main_checker(c);
        if (c->saved_path[0] == '\0')
                return;
        if (c->dirty) {
                c->dirty = write_state_file(c, c->saved_path) != 0;
                return;
        }
        fd = open(c->saved_path, O_WRONLY | O_CLOEXEC);
        if (fd == -1)
                return;
        writer_init(&to, bytes, sizeof(bytes));
        writer_put_u64(&to, (uint64_t)instant_now().us);
        /* An error is ignored. At worst, the next haven-core starts with all checks unknown. */
        (void)!pwrite(fd, bytes, sizeof(bytes), TIMESTAMP_OFFSET);
        close(fd);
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

void checker_schedule_save(struct checker *c)
{
        c = get_main_checker(c);
        c->dirty = true;
        if (c->autosave_path[0] != '\0' && !uv_is_active((uv_handle_t *)c->autosave_timer))
                uv_timer_start(c->autosave_timer, on_autosave_timer, AUTOSAVE_DELAY_MS, 0);
}

void checker_free_saved_states(struct checker *c)
{
        for (uint32_t id = 0; check_map_next(&c->saved, &id) != NULL;)
                free(check_map_remove(&c->saved, id));
        check_map_free(&c->saved);
}

struct check_health checker_take_saved_state(struct checker *c, const struct checker_entry *entry,
                                             span interval)
{
        struct saved_check_state *saved = check_map_remove(&get_main_checker(c)->saved, entry->id);
        instant now = instant_now();
        struct check_health health = check_health_new(now);

        if (saved != NULL && saved->identity == checker_hash_check_definition(entry) &&
            instant_before(now, instant_add(get_main_checker(c)->saved_at,
                                            span_max(saved_state_lifetime, interval))))
                health = saved->health;
        free(saved);
        return health;
}

void checker_discard_stale_state(struct checker *c, uint32_t id, bool fails)
{
        const struct saved_check_state *saved = check_map_find(&c->saved, id);

        if (saved != NULL && (saved->health.state == CHECK_STATE_DOWN) != fails)
                free(check_map_remove(&c->saved, id));
}

static int decode_saved_state(struct checker *c, struct reader *from)
{
        struct saved_check_state *saved = calloc(1, sizeof(*saved));
        uint32_t id;
        int r = -EBADMSG;

        if (saved == NULL)
                return -ENOMEM;
        id = reader_get_u32(from);
        saved->identity = reader_get_u64(from);
        check_health_decode(from, &saved->health);
        if (!from->failed && id != UINT32_MAX && check_map_find(&c->saved, id) == NULL &&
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
        instant now = instant_now(), at = now;

        if (magic == STATE_FILE_MAGIC)
                at = (instant){(int64_t)reader_get_u64(from)};
        uint32_t count = reader_get_u32(from);
        int r = read_boot_id(boot);

        if (r != 0)
                return r;
        if ((magic != STATE_FILE_MAGIC && magic != STATE_FILE_MAGIC_V2) || from->failed)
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
        uint8_t *bytes = malloc(size);
        struct reader from;
        ssize_t n;
        int r;

        checker_free_saved_states(c);
        if (bytes == NULL)
                return -ENOMEM;
        n = file_read(path, (char *)bytes, size);
        r = (int)n;
        if (n >= 0) {
                reader_init(&from, bytes, (size_t)n);
                r = decode_state_file(c, &from);
        }
        free(bytes);
        if (r != 0)
                checker_free_saved_states(c);
        else
                text_copy(c->saved_path, sizeof(c->saved_path), path);
        /* Have the file rewritten, because it may list checks that this haven-core never starts. */
        c->dirty = true;
        return r;
}
