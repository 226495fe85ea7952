/* `haven disk clear`: removes the pending poison pills (reset requests, as in SBD) for one node from the
 * shared disk. */
#include "tools/cli/offline.h"

#include "net/heartbeat/key.h"
#include "quorum/disk/device.h"
#include "quorum/pill/format.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

static _Alignas(DISK_BLOCK_SIZE) uint8_t block_buffer[DISK_BLOCK_SIZE];

static bool derive_disk_auth_keys(const struct config *c, struct disk_keys *ret_keys)
{
        char reason[KEY_ERROR_SIZE];
        struct keyring keys;

        if (key_load(c->key_path, &keys, reason) < 0) {
                cli_fail("%s", reason);
                return false;
        }
        *ret_keys = (struct disk_keys){.count = keys.count};
        for (size_t i = 0; i < keys.count; i++)
                disk_key_derive(keys.key[i].secret, c->cluster, ret_keys->key[i]);
        key_wipe(&keys);
        return true;
}

/* Removes the poison pill (reset request) that node `sender` has written for node `to`. Returns 1 if there
 * was one, 0 if not, or a negative errno. */
static int clear_poison_pill_from_sender(const struct disk_device *a, const struct disk_header *h,
                                         const struct disk_keys *keys, uint8_t sender, uint8_t to)
{
        struct pill_table pills;
        int error = disk_device_read(a, pill_table_offset(sender), block_buffer, sizeof(block_buffer));

        if (error)
                return error;
        if (pill_table_decode(block_buffer, h->uuid, sender, keys, &pills) != DISK_OK ||
            pills.to[to].number == 0)
                return 0;
        pills.to[to] = (struct poison_pill){.number = 0};
        pill_table_encode(&pills, h->uuid, keys, block_buffer);
        error = disk_device_write(a, pill_table_offset(sender), block_buffer, sizeof(block_buffer));
        return error ? error : 1;
}

static enum cli_status clear_poison_pills_for_node(const struct config *c, const char *path, int node)
{
        struct disk_header h;
        struct disk_keys keys;
        char why[DISK_ERROR_SIZE];
        struct disk_device area;
        int count = 0, n = 0;

        if (!derive_disk_auth_keys(c, &keys))
                return CLI_FAILED;
        if (disk_device_open(&area, path, true, why) != 0)
                return cli_fail("%s %s", path, why);
        if (disk_device_verify_header(&area, c->cluster, (uint8_t)c->node_count, &h, why) != 0 ||
            node > h.node_count) {
                disk_device_close(&area);
                return why[0] ? cli_fail("%s %s", path, why)
                              : cli_fail(
                                        "%s is initialized for %u nodes, so node %d does not exist; 'haven disk show' lists the node numbers",
                                        path, h.node_count, node);
        }
        for (uint8_t i = 0; i < h.node_count && n >= 0; i++) {
                n = clear_poison_pill_from_sender(&area, &h, &keys, i, (uint8_t)(node - 1));
                count += n > 0;
        }
        disk_device_close(&area);
        sodium_memzero(&keys, sizeof(keys));
        if (n < 0)
                return cli_fail("%s: %s", path, strerror(-n));
        printf("%s: removed %d poison pill%s\n", path, count, count == 1 ? "" : "s");
        return CLI_OK;
}

enum cli_status command_disk_clear(const struct arguments *a, const char *path)
{
        bool number = a->count == 3 && a->positional[2][strspn(a->positional[2], "0123456789")] == '\0';
        int node = number ? atoi(a->positional[2]) : 0;

        if (node < 1 || node > DISK_NODES_MAX)
                return cli_fail(
                        "a node number is required: haven disk clear DEVICE NUMBER; 'haven disk show' "
                        "lists the numbers");
        struct config *c = cli_load_config_file(a->given[OPTION_CONFIG] ? a->value[OPTION_CONFIG] : NULL);
        if (!c)
                return CLI_FAILED;
        enum cli_status status = clear_poison_pills_for_node(c, path, node);
        config_free(c);
        return status;
}
