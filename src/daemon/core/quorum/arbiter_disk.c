/* Connects haven-core to the disk arbiter (src/quorum/disk). Passes the state machine's requests to the disk
 * and the replies back, and uses the disk's message slots as an additional heartbeat link. */
#include "daemon/core/quorum/quorum.h"

#include "base/log.h"
#include "base/text.h"
#include "net/heartbeat/disk_relay.h"
#include "quorum/disk/fault.h"

#include <errno.h>
#include <sodium.h>

static void on_arbiter_reply(void *user, const struct arbiter_reply *a, instant asked, const char *text)
{
        struct core *core = user;

        if (a->type != ARBITER_PROBE)
                text_format(core->arbiter_text, sizeof(core->arbiter_text),
                            "%s this node in leader election %u; %.150s",
                            a->granted ? "voted for" : "did not vote for", a->term, text);
        core_dispatch_event(
                core, &(struct cluster_event){
                              .type = CLUSTER_EV_ARBITER, .requested_at = asked, .arbiter = a, .text = text});
}

static void on_disk_message(void *user, uint8_t from, const uint8_t *bytes, size_t n, instant received)
{
        struct core *core = user;
        struct medium *relay = transport_get_disk_relay(core->transport);

        if (relay)
                disk_relay_receive(relay, from, bytes, n, received);
}

static void on_disk_state_change(void *user, bool works, const char *text)
{
        struct core *core = user;
        struct medium *relay = transport_get_disk_relay(core->transport);

        if (works)
                log_info("disk %s: accessible", core->config->arbiter.device);
        else
                log_warning("disk %s: %s", core->config->arbiter.device, text);
        if (relay)
                disk_relay_set_error(relay, works ? 0 : -EIO);
}

static int send_disk_message(void *user, int node, const uint8_t *bytes, size_t n)
{
        struct core *core = user;

        return core->disk ? disk_arbiter_send_packet(core->disk, (uint8_t)node, bytes, n) : -EIO;
}

void core_derive_disk_keys(const struct core *core, const struct keyring *keys, struct disk_keys *ret_keys)
{
        *ret_keys = (struct disk_keys){.count = keys->count};
        for (size_t i = 0; i < keys->count; i++)
                disk_key_derive(keys->key[i].secret, core->config->cluster, ret_keys->key[i]);
}

void core_arbiter_disk_set_keys(struct core *core, const struct keyring *keys)
{
        struct disk_keys derived;

        core_derive_disk_keys(core, keys, &derived);
        if (core->disk)
                disk_arbiter_set_keys(core->disk, &derived);
        sodium_memzero(&derived, sizeof(derived));
}

/* On a shared disk, each node writes to the slot that has its node index. The index is final once the
 * replicated state lists this node under it; before that, the slot might belong to another node. A new
 * cluster has no replicated state yet. Its nodes take their indices from the configuration file, which is
 * safe because all of them have the same file. */
bool core_is_node_index_final(const struct core *core)
{
        const struct document *d = cluster_document(core->cluster);

        if (d->version.n == 0)
                return core->bootstrapping;
        return core->self < d->member_count &&
               d->member[core->self].name == core->config->node[core->self].id;
}

int core_arbiter_disk_open(struct core *core, const struct keyring *keys)
{
        const struct config *config = core->config;
        char program[PATH_SIZE];
        struct disk_setup setup = {.loop = core->loop,
                                   .program = program,
                                   .device = config->arbiter.device,
                                   .lock = CORE_RUN_PATH(core, "disk.lock"),
                                   .cluster = config->cluster,
                                   .self = (uint8_t)core->self,
                                   .node_count = (uint8_t)config->node_count,
                                   .writer = core_own_incarnation(core),
                                   .interval = config->heartbeat,
                                   .on_reply = on_arbiter_reply,
                                   .on_packet = on_disk_message,
                                   .on_state = on_disk_state_change,
                                   .user = core};
        int error = path_find_program("haven-disk", program);

        if (error)
                return error;
        core_derive_disk_keys(core, keys, &setup.keys);
        error = disk_arbiter_new(&setup, &core->disk);
        sodium_memzero(&setup.keys, sizeof(setup.keys));
        struct medium *relay = transport_get_disk_relay(core->transport);
        if (!error && relay)
                disk_relay_set_send_callback(relay, send_disk_message, core);
        return error;
}

void core_arbiter_disk_request(struct core *core, const struct arbiter_request *request)
{
        if (!core->disk)
                return;
        if (core_is_node_index_final(core))
                disk_arbiter_start(core->disk);
        if (!disk_arbiter_is_healthy(core->disk)) {
                char text[128];
                core_dispatch_event(core, &(struct cluster_event){.type = CLUSTER_EV_ARBITER,
                                                                  .requested_at = instant_now(),
                                                                  .text = disk_arbiter_describe(
                                                                          core->disk, text, sizeof(text))});
        }
        /* A reload may have changed the heartbeat interval. */
        disk_arbiter_set_read_interval(core->disk, core->config->heartbeat);
        disk_arbiter_submit_request(core->disk, request);
}

void core_arbiter_disk_diagnose(const struct core *core, struct arbiter_diagnosis *ret)
{
        switch (disk_arbiter_get_fault(core->disk, ret->cause, sizeof(ret->cause))) {
        case DISK_FAULT_NONE: break;
        case DISK_FAULT_ACCESS:
                ret->fault = ARBITER_FAULT_UNREACHABLE;
                ret->remedy =
                        "fix the reported error on that node, then test access to the arbiter disk with 'haven disk show DEVICE'; haven keeps retrying";
                break;
        case DISK_FAULT_KEY:
                ret->fault = ARBITER_FAULT_KEY;
                ret->remedy =
                        "use the same key file on all nodes; if the old key is lost, stop havend on all nodes and "
                        "run 'haven disk init DEVICE --force'";
                break;
        case DISK_FAULT_CONTENT:
                ret->fault = ARBITER_FAULT_INVALID;
                ret->remedy =
                        "if the disk was reinitialized, restart havend. Otherwise, make sure that nothing else writes to the disk. If 'haven disk show DEVICE' reports damage, stop havend on all nodes and run 'haven disk init DEVICE --force'";
                break;
        case DISK_FAULT_WRITE:
                ret->fault = ARBITER_FAULT_UNWRITABLE;
                ret->remedy =
                        "give the node write access to the device, and check that no SCSI reservation or lack of space blocks writes";
                break;
        }
}

void core_arbiter_disk_view(const struct core *core, char *text, size_t size)
{
        char disk[PROBLEM_TEXT_SIZE];

        text_format(text, size, "%s; %s", core->arbiter_text[0] ? core->arbiter_text : "not needed yet",
                    disk_arbiter_describe(core->disk, disk, sizeof(disk)));
}
