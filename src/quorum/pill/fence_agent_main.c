/* The haven-fence-disk program, which fences a node by writing a poison pill (format.h). It follows the
 * calling convention of the fence-agents package, and haven-core runs it for `agent = disk`.
 *
 * The action "off" succeeds in only two cases: the node has accepted the pill and its watchdog has had time
 * to reset it, or the node was seen running and then shows a different boot ID. A node that does not read its
 * pills cannot be fenced in this way. The pill is then withdrawn, and the action fails. */
#include "base/duration.h"
#include "base/text.h"
#include "quorum/disk/device.h"
#include "quorum/pill/format.h"

#include "cluster/timing/timing.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

#define LOOK_MS 200
/* How long to wait for the target to update its status block. A running haven-pill does so every second. */
#define ALIVE_FOR span_s(4)

/* The parameters from standard input. */
struct told {
        char action[16], device[256], cluster[DISK_CLUSTER], node[64], lock[256];
        int self, slot, nodes;
        span reset, timeout;
        struct disk_keys keys;
};

struct giver {
        const struct told *told;
        struct area area;
        struct disk_header header;
};

static _Alignas(DISK_BLOCK) uint8_t block[DISK_BLOCK];

/* Prints a line and returns `status`. haven-core reports the last line of the output. */
static int say(int status, const char *format, ...) __attribute__((format(printf, 2, 3)));
static int say(int status, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        vprintf(format, args);
        va_end(args);
        putchar('\n');
        return status;
}

/* --- Parameters --- */

static void take_key(struct told *t, const char *hex)
{
        size_t n;

        if (t->keys.count < DISK_KEYS_MAX &&
            sodium_hex2bin(t->keys.key[t->keys.count], DISK_KEY, hex, strlen(hex), NULL, &n, NULL) == 0 &&
            n == DISK_KEY)
                t->keys.count++;
}

static void take_line(struct told *t, const char *key, const char *value)
{
        const struct {
                const char *key;
                char *to;
                size_t size;
        } texts[] = {
                {"action", t->action, sizeof(t->action)},    {"device", t->device, sizeof(t->device)},
                {"cluster", t->cluster, sizeof(t->cluster)}, {"nodename", t->node, sizeof(t->node)},
                {"lock", t->lock, sizeof(t->lock)},
        };

        for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
                if (strcmp(key, texts[i].key) == 0)
                        text_copy(texts[i].to, texts[i].size, value);
        if (strcmp(key, "self") == 0)
                t->self = atoi(value);
        else if (strcmp(key, "slot") == 0)
                t->slot = atoi(value);
        else if (strcmp(key, "nodes") == 0)
                t->nodes = atoi(value);
        else if (strcmp(key, "reset_ms") == 0)
                t->reset = span_ms(atoll(value));
        else if (strcmp(key, "timeout_ms") == 0)
                t->timeout = span_ms(atoll(value));
        else if (strcmp(key, "seal") == 0)
                take_key(t, value);
}

static bool listen_to(struct told *t)
{
        char line[512];

        t->self = t->slot = -1;
        while (fgets(line, sizeof(line), stdin)) {
                line[strcspn(line, "\n")] = '\0';
                char *value = strchr(line, '=');
                if (!value)
                        continue;
                *value = '\0';
                take_line(t, line, value + 1);
        }
        sodium_memzero(line, sizeof(line));
        return t->device[0] && t->cluster[0] && t->keys.count && t->self >= 0 && t->self < DISK_NODES_MAX &&
               t->slot >= 0 && t->slot < DISK_NODES_MAX && t->slot != t->self && t->nodes > 0;
}

/* --- Disk access --- */

static enum disk_refusal life_read(const struct giver *g, struct disk_life *ret_life)
{
        const struct told *t = g->told;

        if (area_read(&g->area, disk_life_place((uint8_t)t->slot), block, sizeof(block)) != 0)
                return DISK_BAD;
        return disk_life_decode(block, g->header.uuid, (uint8_t)t->slot, &t->keys, ret_life);
}

/* Stores `pill` as this node's pill for the target node. The block also holds this node's pills for all other
 * nodes, and several fence agents may run at once, so the update is made under a lock. If `pill` is NULL, the
 * block is written back unchanged, which tests write access. */
static int pill_write(const struct giver *g, const struct disk_pill *pill)
{
        const struct told *t = g->told;
        struct disk_pills pills;
        int lock = open(t->lock, O_RDWR | O_CREAT | O_CLOEXEC, 0600), error = 0;

        if (lock == -1 || flock(lock, LOCK_EX) == -1)
                error = -errno;
        if (!error)
                error = area_read(&g->area, disk_pills_place((uint8_t)t->self), block, sizeof(block));
        if (!error && pill) {
                if (disk_pills_decode(block, g->header.uuid, (uint8_t)t->self, &t->keys, &pills) != DISK_OK)
                        pills = (struct disk_pills){.node = (uint8_t)t->self};
                pills.to[t->slot] = *pill;
                disk_pills_encode(&pills, g->header.uuid, &t->keys, block);
        }
        if (!error)
                error = area_write(&g->area, disk_pills_place((uint8_t)t->self), block, sizeof(block));
        if (lock != -1)
                close(lock);
        return error;
}

static void pause_ms(long ms)
{
        struct timespec t = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000};

        nanosleep(&t, NULL);
}

/* --- The action "off" --- */

/* What a new read of the target's status block shows:
 *
 *     SIGN_NONE     nothing conclusive
 *     SIGN_TAKEN    the target has accepted the pill, and has an armed watchdog
 *     SIGN_BOOTED   the target was seen running, and has since rebooted
 *     SIGN_ANOTHER  the boot ID has changed, but the previous boot was never seen running
 *
 * SIGN_ANOTHER does not prove a reset, because the new boot may have begun before the pill was written. */
enum sign { SIGN_NONE, SIGN_TAKEN, SIGN_BOOTED, SIGN_ANOTHER };

/* Reads the target's status block again and compares it with `life`, the content seen earlier. Sets `*alive`
 * once the block's counter has changed, which shows that the target is running under that boot ID.
 *
 * Only a change that is observed here says anything about the present. The content that was read first may be
 * left over from an earlier boot, if the current boot cannot reach the disk or has not written yet. */
static enum sign look(const struct giver *g, struct disk_life *life, bool *alive)
{
        struct disk_life now;

        if (life_read(g, &now) != DISK_OK)
                return SIGN_NONE; /* The block may be torn, so wait for the next read. */
        if (memcmp(now.boot, life->boot, PILL_BOOT) != 0)
                return *alive ? SIGN_BOOTED : SIGN_ANOTHER;
        if (now.count == life->count)
                return SIGN_NONE;
        *alive = true;
        life->count = now.count;
        life->watchdog = span_max(life->watchdog, now.watchdog);
        /* Without an armed watchdog, accepting the pill does not guarantee a reset, so keep waiting. The node
         * may still reset itself, and then shows another boot ID. */
        return now.taken && now.watchdog.us ? SIGN_TAKEN : SIGN_NONE;
}

/* Waits until the target is certain to have been reset, after it has accepted the pill. The target stops the
 * watchdog keepalives before it acknowledges a pill, so the watchdog fires within its timeout from this
 * moment. Returns earlier if the target shows a new boot ID. Always returns 0 (success). */
static int wait_for_the_watchdog(const struct giver *g, struct disk_life *life)
{
        bool alive = true;
        span wait = span_add(timing_stretched(life->watchdog), g->told->reset);
        instant over = instant_add(instant_now(), span_add(wait, span_s(1)));
        char text[DURATION_TEXT];

        while (instant_before(instant_now(), over)) {
                if (look(g, life, &alive) == SIGN_BOOTED)
                        return say(0, "the node accepted the poison pill and has rebooted");
                pause_ms(LOOK_MS);
        }
        return say(0, "the node accepted the poison pill, and its watchdog has expired (waited %s)",
                   duration_readable(wait, text));
}

/* Returns the time from the acknowledgment of a pill until the reset is certain. */
static span reset_time(const struct giver *g, const struct disk_life *life)
{
        return span_add(span_add(timing_stretched(life->watchdog), g->told->reset), span_s(3));
}

/* Returns true if a pill can fence the node reliably: the node has an armed watchdog, and the fence device's
 * timeout is long enough to wait for that watchdog. Otherwise prints the reason. */
static bool watchdog_suffices(const struct giver *g, const struct disk_life *life)
{
        span needs = span_add(reset_time(g, life), ALIVE_FOR);
        char text[DURATION_TEXT], least[SPAN_TEXT];

        if (life->watchdog.us == 0)
                say(1,
                    "the node has no armed watchdog, so a poison pill cannot guarantee a reset; check the watchdog section and the watchdog device of that node");
        else if (g->told->timeout.us <= needs.us)
                say(1, "the node's watchdog timeout is %s; set the timeout of the fence device to %s or more",
                    duration_readable(life->watchdog, text),
                    span_format(span_s(needs.us / 1000000 + 2), least));
        else
                return true;
        return false;
}

static int give(const struct giver *g, struct disk_life *life)
{
        const struct told *t = g->told;
        struct disk_pill pill = {.written = (uint64_t)time(NULL)};
        instant until = instant_add(instant_now(), span_sub(t->timeout, reset_time(g, life)));
        enum sign sign = SIGN_NONE;
        bool alive = false;

        while (pill.number == 0)
                randombytes_buf(&pill.number, sizeof(pill.number));
        memcpy(pill.boot, life->boot, PILL_BOOT);
        int error = pill_write(g, &pill);
        if (error)
                return say(1, "cannot write the poison pill: %s", strerror(-error));
        while (sign != SIGN_ANOTHER && instant_before(instant_now(), until)) {
                sign = look(g, life, &alive);
                if (sign == SIGN_BOOTED)
                        return say(0, "the node has rebooted");
                if (sign == SIGN_TAKEN)
                        return wait_for_the_watchdog(g, life);
                pause_ms(LOOK_MS);
        }
        pill_write(g, &(struct disk_pill){.number = 0});
        if (sign == SIGN_ANOTHER)
                return say(
                        1,
                        "cannot confirm that the node was reset, because the poison pill (reset request) was addressed to a different boot ID; the pill was erased from the disk");
        return say(1, "the node did not accept the poison pill (reset request), so it is down or cannot "
                      "reach the disk; the request was erased from the disk");
}

static int off(const struct giver *g)
{
        struct disk_life life;
        enum disk_refusal is = life_read(g, &life);

        if (is != DISK_OK)
                return say(1,
                           "cannot confirm that the node checks the disk for poison pills (reset requests), "
                           "because its status block on the disk is not valid: %s",
                           disk_refusal_text(is));
        return watchdog_suffices(g, &life) ? give(g, &life) : 1;
}

/* Implements the action "status". Succeeds if a pill would work: this node can write to the disk, the target
 * is updating its status block, and the target's watchdog is sufficient. The action never reports that the
 * target is off, because a target that writes nothing may merely be cut off from the disk. */
static int status(const struct giver *g)
{
        struct disk_life first, now;
        int error = pill_write(g, NULL);

        if (error)
                return say(1, "cannot write to %s: %s", g->told->device, strerror(-error));
        enum disk_refusal is = life_read(g, &first);
        if (is != DISK_OK)
                return say(1,
                           "cannot confirm that the node checks the disk for poison pills (reset requests), "
                           "because its status block on the disk is not valid: %s",
                           disk_refusal_text(is));
        instant until = instant_add(instant_now(), ALIVE_FOR);
        while (instant_before(instant_now(), until)) {
                pause_ms(LOOK_MS);
                if (life_read(g, &now) == DISK_OK && now.count != first.count)
                        return watchdog_suffices(g, &now)
                                       ? say(0,
                                             "the node can be fenced: it is checking the disk for poison pills (reset requests)")
                                       : 1;
        }
        return say(
                1,
                "no disk heartbeat from the node: haven-pill is not running there, or cannot read and write the disk");
}

int main(void)
{
        static struct told told;
        struct giver g = {.told = &told};
        char why[AREA_TEXT];

        if (!listen_to(&told))
                return say(1, "haven-fence-disk is an internal helper of havend for fence { agent = disk "
                              "}; do not run it directly");
        if (area_open(&g.area, told.device, true, why) != 0 ||
            area_identify(&g.area, told.cluster, (uint8_t)told.nodes, &g.header, why) != 0)
                return say(1, "%s %s", told.device, why);
        if (strcmp(told.action, "off") == 0)
                return off(&g);
        if (strcmp(told.action, "status") == 0)
                return status(&g);
        return say(1, "unsupported action '%s'; use 'off' or 'status'", told.action);
}
