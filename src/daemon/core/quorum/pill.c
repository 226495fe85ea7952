/* Fencing with poison pills: messages on a shared disk that make a node reset itself, as in SBD. Provides the
 * data that haven-fence-disk needs to write a pill for another node, and runs haven-pill, which reads the
 * pills for this node. */
#include "daemon/core/core.h"

#include "base/child/supervised.h"
#include "base/file.h"
#include "base/log.h"
#include "base/text.h"
#include "daemon/core/quorum/quorum.h"
#include "quorum/pill/format.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

/* File in the run directory that records the receipt of a poison pill (a fencing request). It contains the
 * kernel's boot ID at that time. */
#define PILL_MARKER_FILE   "pill.taken"
#define PILL_LOCK_FILE     "pill.lock"
#define PILL_RESTART_DELAY span_s(2)

/* --- Sending pills --- */

void core_pill_configure_fencer(struct core *core)
{
        struct fencer_pill_params pill = {.self = core->self, .keys = core->pill_keys};
        char path[PATH_SIZE];

        if (!core->fencer || path_find_program("haven-fence-disk", path) != 0)
                return;
        text_copy(pill.program, sizeof(pill.program), path);
        if (path_join(core->options.run_dir, PILL_LOCK_FILE, pill.lock) == 0)
                fencer_set_pill_params(core->fencer, &pill);
        sodium_memzero(&pill, sizeof(pill));
}

/* --- Receiving pills --- */

/* Requests a reset of the machine if the file `mark` shows that a poison pill was received since the machine
 * booted. The machine is still running in that case only because the supervisor was killed before it could
 * reset it. The reset must still happen, because the other nodes rely on it. */
static void reset_if_pill_received(struct core *core, const char *mark)
{
        uint8_t noted[PILL_BOOT_ID_SIZE], boot[PILL_BOOT_ID_SIZE];

        if (file_read_at(mark, noted, sizeof(noted), 0) == 0 && pill_read_boot_id(boot) == 0 &&
            memcmp(noted, boot, PILL_BOOT_ID_SIZE) == 0) {
                log_error(
                        "pill: this machine must be reset, because it has received a poison pill since it booted");
                atomic_store(&core->inherited.shared->reset_wanted, RESET_REASON_POISON_PILL);
        }
}

static void send_keys_to_pill_helper(struct core *core)
{
        (void)supervised_send(&core->pill, &core->pill_keys, sizeof(core->pill_keys));
}

static void on_helper_exit(void *user, int status)
{
        struct core *core = user;
        char how[CHILD_STATUS_TEXT_SIZE];

        log_warning(
                "pill: haven-pill, which watches the shared disk for fencing requests, exited (%s); restarting it",
                child_status_format(status, how));
        supervised_restart_later(&core->pill);
}

static int spawn_helper(struct core *core)
{
        char *mark = (char *)CORE_RUN_PATH(core, PILL_MARKER_FILE);
        char program[PATH_SIZE], nodes[8], self[8];
        char *argv[] = {program, core->pill_device, (char *)core->config->cluster, nodes, self, mark,
                        nullptr};
        char *environment[] = {nullptr};
        const struct child_setup setup = {
                .argv = argv, .environment = environment, .stdin_fd = core->inherited.shared_fd};
        int error = path_find_program("haven-pill", program);

        if (error)
                return error;
        snprintf(nodes, sizeof(nodes), "%zu", core->config->node_count);
        snprintf(self, sizeof(self), "%d", core->self);
        return supervised_start(&core->pill, &setup);
}

static void start_helper(struct core *core)
{
        int error = spawn_helper(core);

        if (error) {
                log_error(
                        "pill: haven-pill, which watches the shared disk for fencing requests, cannot be started: %s",
                        strerror(-error));
                supervised_restart_later(&core->pill);
                return;
        }
        send_keys_to_pill_helper(core);
}

static void stop_helper(struct core *core)
{
        supervised_stop(&core->pill, 2000); /* haven-pill exits when its socket is closed. */
}

/* Reads haven-pill's report of a received poison pill, if there is one, logs an event and wakes the
 * supervisor. This only speeds up the reset: haven-pill requests the reset through shared memory, so it also
 * happens if haven-core hangs. */
static void receive_pill_report(struct core *core)
{
        uint8_t from;

        if (supervised_receive(&core->pill, &from, sizeof(from), 0) != sizeof(from))
                return;
        core_log_event(
                core, "fence", CODE_POISON_PILL, core->config->node[core->self].name, ALERT_DOWN,
                "resetting this node: another node has written a poison pill for this node to the shared disk");
        shared_state_wake_supervisor(core->inherited.shared);
}

void core_pill_update(struct core *core)
{
        const char *device = config_poison_pill_device(core->config);

        if (!device)
                device = "";
        if (core->pill.running && strcmp(core->pill_device, device) != 0)
                stop_helper(core);
        if (core->pill.running) {
                receive_pill_report(core);
                return;
        }
        if (!device[0] || !core_is_node_index_final(core) || !supervised_may_start(&core->pill))
                return;
        text_copy(core->pill_device, sizeof(core->pill_device), device);
        start_helper(core);
}

/* --- Setup and shutdown --- */

int core_pill_open(struct core *core, const struct keyring *keys)
{
        core_derive_disk_keys(core, keys, &core->pill_keys);
        reset_if_pill_received(core, CORE_RUN_PATH(core, PILL_MARKER_FILE));
        const struct supervised_setup helper = {
                .loop = core->loop,
                .backoff = {.first = PILL_RESTART_DELAY, .max = PILL_RESTART_DELAY},
                .on_exit = on_helper_exit,
                .user = core};
        return supervised_init(&core->pill, &helper);
}

void core_pill_set_keys(struct core *core, const struct keyring *keys)
{
        core_derive_disk_keys(core, keys, &core->pill_keys);
        core_pill_configure_fencer(core);
        send_keys_to_pill_helper(core);
}

void core_pill_close(struct core *core)
{
        stop_helper(core);
        supervised_destroy(&core->pill);
        sodium_memzero(&core->pill_keys, sizeof(core->pill_keys));
}
