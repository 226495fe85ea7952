/* The haven-fence-disk program, which fences a node by writing a poison pill (format.h). It follows the
 * calling convention of the fence-agents package, and haven-core runs it for `agent = disk`.
 *
 * The action "off" succeeds in only two cases: the node has accepted the pill and its watchdog has had time
 * to reset it, or the node was seen running and then shows a different boot ID, which proves that it has
 * rebooted. A node that does not read its pills cannot be fenced in this way. The pill is then withdrawn, and
 * the action fails. */
#include "base/duration.h"
#include "base/text.h"
#include "quorum/disk/device.h"
#include "quorum/pill/format.h"

#include "base/cleanup.h"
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

#define POLL_INTERVAL_MS 200
/* How long to wait for the node that is to be fenced to update its status block on the shared disk. A running
 * haven-pill does so every second. */
#define STATUS_UPDATE_TIMEOUT span_s(4)

/* The parameters from standard input. */
struct pill_agent_params {
        char action[16], device[256], cluster[DISK_CLUSTER_NAME_SIZE], node[64], lock[256];
        int self, slot, nodes;
        span reset, timeout;
        struct disk_keys keys;
};

struct pill_agent {
        const struct pill_agent_params *params;
        struct disk_device device;
        struct disk_header header;
};

static alignas(DISK_BLOCK_SIZE) uint8_t io_block[DISK_BLOCK_SIZE];

/* Prints a line and returns `status`. haven-core reports the last line of the output. */
__attribute__((format(printf, 2, 3))) static int print_result(int status, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        vprintf(format, args);
        va_end(args);
        putchar('\n');
        return status;
}

/* --- Parameters --- */

static void add_hex_key(struct pill_agent_params *params, const char *hex)
{
        size_t n;

        if (params->keys.count < DISK_KEYS_MAX &&
            sodium_hex2bin(params->keys.key[params->keys.count], DISK_KEY_SIZE, hex, strlen(hex), nullptr, &n,
                           nullptr) == 0 &&
            n == DISK_KEY_SIZE)
                params->keys.count++;
}

static void set_parameter(struct pill_agent_params *params, const char *key, const char *value)
{
        const struct {
                const char *key;
                char *to;
                size_t size;
        } texts[] = {
                {"action", params->action, sizeof(params->action)},
                {"device", params->device, sizeof(params->device)},
                {"cluster", params->cluster, sizeof(params->cluster)},
                {"nodename", params->node, sizeof(params->node)},
                {"lock", params->lock, sizeof(params->lock)},
        };

        for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
                if (strcmp(key, texts[i].key) == 0)
                        text_copy(texts[i].to, texts[i].size, value);
        if (strcmp(key, "self") == 0)
                params->self = atoi(value);
        else if (strcmp(key, "slot") == 0)
                params->slot = atoi(value);
        else if (strcmp(key, "nodes") == 0)
                params->nodes = atoi(value);
        else if (strcmp(key, "reset_ms") == 0)
                params->reset = span_ms(atoll(value));
        else if (strcmp(key, "timeout_ms") == 0)
                params->timeout = span_ms(atoll(value));
        else if (strcmp(key, "seal") == 0)
                add_hex_key(params, value);
}

static bool read_parameters(struct pill_agent_params *params)
{
        char line[512];

        params->self = params->slot = -1;
        while (fgets(line, sizeof(line), stdin)) {
                line[strcspn(line, "\n")] = '\0';
                char *value = strchr(line, '=');
                if (!value)
                        continue;
                *value = '\0';
                set_parameter(params, line, value + 1);
        }
        sodium_memzero(line, sizeof(line));
        return params->device[0] && params->cluster[0] && params->keys.count && params->self >= 0 &&
               params->self < DISK_NODES_MAX && params->slot >= 0 && params->slot < DISK_NODES_MAX &&
               params->slot != params->self && params->nodes > 0;
}

/* --- Disk access --- */

static enum disk_decode_result read_target_status(const struct pill_agent *agent,
                                                  struct pill_node_status *ret_status)
{
        const struct pill_agent_params *params = agent->params;

        if (disk_device_read(&agent->device, pill_status_offset((uint8_t)params->slot), io_block,
                             sizeof(io_block)) != 0)
                return DISK_BAD_VALUE;
        return pill_status_decode(io_block, agent->header.uuid, (uint8_t)params->slot, &params->keys,
                                  ret_status);
}

/* Stores `pill` as this node's pill for the target node. The same disk block holds this node's pills for all
 * other nodes, and several fence agents may run at once, so the update is made under a lock. If `pill` is
 * NULL, the block is written back unchanged, which tests write access. */
static int pill_write(const struct pill_agent *agent, const struct poison_pill *pill)
{
        const struct pill_agent_params *params = agent->params;
        struct pill_table pills;
        auto_close int lock = open(params->lock, O_RDWR | O_CREAT | O_CLOEXEC, 0600);

        if (lock == -1 || flock(lock, LOCK_EX) == -1)
                return -errno;
        int error = disk_device_read(&agent->device, pill_table_offset((uint8_t)params->self), io_block,
                                     sizeof(io_block));
        if (!error && pill) {
                if (pill_table_decode(io_block, agent->header.uuid, (uint8_t)params->self, &params->keys,
                                      &pills) != DISK_OK)
                        pills = (struct pill_table){.node = (uint8_t)params->self};
                pills.to[params->slot] = *pill;
                pill_table_encode(&pills, agent->header.uuid, &params->keys, io_block);
        }
        if (!error)
                error = disk_device_write(&agent->device, pill_table_offset((uint8_t)params->self), io_block,
                                          sizeof(io_block));
        return error;
}

static void sleep_ms(long ms)
{
        struct timespec t = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000};

        nanosleep(&t, nullptr);
}

/* --- The action "off" --- */

/* What a new read of the target's status block shows:
 *
 *     TARGET_UNCHANGED        nothing conclusive
 *     TARGET_ACCEPTED_PILL    the target has accepted the pill, and has an armed watchdog
 *     TARGET_REBOOTED         the target was seen running, and has since rebooted
 *     TARGET_BOOT_ID_DIFFERS  the boot ID has changed, but the previous boot was never seen running
 *
 * TARGET_BOOT_ID_DIFFERS does not prove a reset, because the new boot may have begun before the pill was
 * written. */
enum target_change { TARGET_UNCHANGED, TARGET_ACCEPTED_PILL, TARGET_REBOOTED, TARGET_BOOT_ID_DIFFERS };

/* Reads the target's status block again and compares it with `status`, the content seen earlier. Sets
 * `*alive` once the block's counter has changed, which shows that the target is running under that boot ID.
 *
 * Only a change that is observed here says anything about the present. The content that was read first may be
 * left over from an earlier boot, if the current boot cannot reach the disk or has not written yet. */
static enum target_change poll_target_status(const struct pill_agent *agent, struct pill_node_status *status,
                                             bool *alive)
{
        struct pill_node_status now;

        if (read_target_status(agent, &now) != DISK_OK)
                /* The target may be in the middle of writing the block, so wait for the next read. */
                return TARGET_UNCHANGED;
        if (memcmp(now.boot, status->boot, PILL_BOOT_ID_SIZE) != 0)
                return *alive ? TARGET_REBOOTED : TARGET_BOOT_ID_DIFFERS;
        if (now.count == status->count)
                return TARGET_UNCHANGED;
        *alive = true;
        status->count = now.count;
        status->watchdog = span_max(status->watchdog, now.watchdog);
        /* Without an armed watchdog, accepting the pill does not guarantee a reset, so keep waiting. The node
         * may still reset itself, and then shows another boot ID. */
        return now.taken && now.watchdog.us ? TARGET_ACCEPTED_PILL : TARGET_UNCHANGED;
}

/* Waits until the target is certain to have been reset, after it has accepted the pill. The target stops the
 * watchdog keepalives before it acknowledges a pill, so the watchdog fires within its timeout from this
 * moment. Returns earlier if the target shows a new boot ID. Always returns 0 (success). */
static int wait_for_watchdog_reset(const struct pill_agent *agent, struct pill_node_status *status)
{
        bool alive = true;
        span wait = span_add(timing_add_drift(status->watchdog), agent->params->reset);
        instant over = instant_add(instant_now(), span_add(wait, span_s(1)));
        char text[DURATION_TEXT_SIZE];

        while (instant_before(instant_now(), over)) {
                if (poll_target_status(agent, status, &alive) == TARGET_REBOOTED)
                        return print_result(0, "the node accepted the poison pill and has rebooted");
                sleep_ms(POLL_INTERVAL_MS);
        }
        return print_result(0, "the node accepted the poison pill, and its watchdog has expired (waited %s)",
                            duration_format(wait, text));
}

/* Returns how long to wait, after the target has acknowledged a poison pill, until its watchdog has certainly
 * reset it. */
static span time_until_reset(const struct pill_agent *agent, const struct pill_node_status *status)
{
        return span_add(span_add(timing_add_drift(status->watchdog), agent->params->reset), span_s(3));
}

/* Returns true if a pill can fence the node reliably: the node has an armed watchdog, and the fence device's
 * timeout is long enough to wait for that watchdog. Otherwise prints the reason. */
static bool can_watchdog_guarantee_reset(const struct pill_agent *agent,
                                         const struct pill_node_status *status)
{
        span needs = span_add(time_until_reset(agent, status), STATUS_UPDATE_TIMEOUT);
        char text[DURATION_TEXT_SIZE], minimum[SPAN_TEXT_SIZE];

        if (status->watchdog.us == 0)
                print_result(
                        1,
                        "the node has no armed watchdog, so a poison pill cannot guarantee a reset; check the watchdog section and the watchdog device of that node");
        else if (agent->params->timeout.us <= needs.us)
                print_result(
                        1,
                        "the node's watchdog timeout is %s; set the timeout of the fence device to %s or more",
                        duration_format(status->watchdog, text),
                        span_format(span_s(needs.us / 1000000 + 2), minimum));
        else
                return true;
        return false;
}

static int send_pill_and_await_reset(const struct pill_agent *agent, struct pill_node_status *status)
{
        const struct pill_agent_params *params = agent->params;
        struct poison_pill pill = {.written = (uint64_t)time(nullptr)};
        instant until =
                instant_add(instant_now(), span_sub(params->timeout, time_until_reset(agent, status)));
        enum target_change sign = TARGET_UNCHANGED;
        bool alive = false;

        while (pill.number == 0)
                randombytes_buf(&pill.number, sizeof(pill.number));
        memcpy(pill.boot, status->boot, PILL_BOOT_ID_SIZE);
        int error = pill_write(agent, &pill);
        if (error)
                return print_result(1, "cannot write the poison pill: %s", strerror(-error));
        while (sign != TARGET_BOOT_ID_DIFFERS && instant_before(instant_now(), until)) {
                sign = poll_target_status(agent, status, &alive);
                if (sign == TARGET_REBOOTED)
                        return print_result(0, "the node has rebooted");
                if (sign == TARGET_ACCEPTED_PILL)
                        return wait_for_watchdog_reset(agent, status);
                sleep_ms(POLL_INTERVAL_MS);
        }
        pill_write(agent, &(struct poison_pill){.number = 0});
        if (sign == TARGET_BOOT_ID_DIFFERS)
                return print_result(
                        1,
                        "cannot confirm that the node was reset, because the poison pill was addressed to a different boot ID; the pill was erased from the disk");
        return print_result(1, "the node did not accept the poison pill, so it is down or cannot "
                               "reach the disk; the request was erased from the disk");
}

static int run_off_action(const struct pill_agent *agent)
{
        struct pill_node_status status;
        enum disk_decode_result is = read_target_status(agent, &status);

        if (is != DISK_OK)
                return print_result(1,
                                    "cannot confirm that the node checks the disk for poison pills, "
                                    "because its status block on the disk is not valid: %s",
                                    disk_decode_result_text(is));
        return can_watchdog_guarantee_reset(agent, &status) ? send_pill_and_await_reset(agent, &status) : 1;
}

/* Implements the action "status". Succeeds if a pill would work: this node can write to the disk, the target
 * is updating its status block, and the target's watchdog is sufficient. The action never reports that the
 * target is off, because a target that writes nothing may merely be cut off from the disk. */
static int run_status_action(const struct pill_agent *agent)
{
        struct pill_node_status first, now;
        int error = pill_write(agent, nullptr);

        if (error)
                return print_result(1, "cannot write to %s: %s", agent->params->device, strerror(-error));
        enum disk_decode_result is = read_target_status(agent, &first);
        if (is != DISK_OK)
                return print_result(1,
                                    "cannot confirm that the node checks the disk for poison pills, "
                                    "because its status block on the disk is not valid: %s",
                                    disk_decode_result_text(is));
        instant until = instant_add(instant_now(), STATUS_UPDATE_TIMEOUT);
        while (instant_before(instant_now(), until)) {
                sleep_ms(POLL_INTERVAL_MS);
                if (read_target_status(agent, &now) == DISK_OK && now.count != first.count)
                        return can_watchdog_guarantee_reset(agent, &now)
                                       ? print_result(
                                                 0,
                                                 "the node can be fenced: it is checking the disk for poison pills")
                                       : 1;
        }
        return print_result(
                1,
                "no disk heartbeat from the node: haven-pill is not running there, or cannot read and write the disk");
}

int main(void)
{
        static struct pill_agent_params params;
        struct pill_agent agent = {.params = &params};
        char why[DISK_ERROR_SIZE];

        if (!read_parameters(&params))
                return print_result(
                        1, "haven-fence-disk is an internal helper of havend for fence { agent = disk "
                           "}; do not run it directly");
        if (disk_device_open(&agent.device, params.device, true, why) != 0 ||
            disk_device_verify_header(&agent.device, params.cluster, (uint8_t)params.nodes, &agent.header,
                                      why) != 0)
                return print_result(1, "%s %s", params.device, why);
        if (strcmp(params.action, "off") == 0)
                return run_off_action(&agent);
        if (strcmp(params.action, "status") == 0)
                return run_status_action(&agent);
        return print_result(1, "unsupported action '%s'; use 'off' or 'status'", params.action);
}
