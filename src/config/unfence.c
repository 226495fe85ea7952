/* Derives SCSI reservation keys, and validates fence sections with `unfence = yes`. */
#include "config/unfence.h"

#include "base/parse.h"
#include "base/text.h"
#include "config/fence_agents.h"

#include <inttypes.h>
#include <string.h>

#define RESERVATION_KEY_DIGITS_MAX 16

static bool uses_agent(const struct config_fence *f, const char *name)
{
        return strcmp(fence_agent_name(f->agent), name) == 0;
}

bool config_fence_uses_reservations(const struct config_fence *f)
{
        return uses_agent(f, "fence_scsi") || uses_agent(f, "fence_mpath");
}

const char *config_reservation_key(const struct config *c, const struct config_fence *f, int node,
                                   char generated[static UNFENCE_KEY_SIZE])
{
        const char *key = config_pair_value(f->option, "key");

        key = key ? key : config_pair_value(f->plug, c->node[node].name);
        /* Generate a key only for fence_scsi. The key of fence_mpath must match multipath.conf. */
        if (key || !uses_agent(f, "fence_scsi"))
                return key;
        /* The agent compares keys as text, so the first digit must not be 0. */
        text_format(generated, UNFENCE_KEY_SIZE, "%08" PRIx32 "%08" PRIx32,
                    text_hash(c->cluster) | 0x10000000, text_hash(c->node[node].name));
        return generated;
}

bool config_unfence_is_required(const struct config_fence *f, int node)
{
        return f->unfence && memchr(f->node, node, f->node_count);
}

static bool option_affects_storage_access(const struct config_fence *f, const char *option)
{
        char name[64];

        text_format(name, sizeof(name), "%.*s", (int)strcspn(option, "="), option);
        return config_fence_uses_reservations(f) ? text_list_contains("devices,key,aptpl", name)
                                                 : !text_starts_with(name, "passw");
}

uint32_t config_unfence_digest(const struct config *c, const struct config_fence *f, int node)
{
        const char *plug = config_pair_value(f->plug, c->node[node].name);
        uint32_t digest = text_hash(f->agent) + (plug ? 3 * text_hash(plug) : 0);

        for (char **o = f->option; o && *o; o++)
                if (option_affects_storage_access(f, *o))
                        digest += text_hash(*o);
        return digest;
}

/* Validation. */

static bool is_valid_reservation_key(const char *key)
{
        size_t n = strspn(key, "0123456789abcdef");

        return n > 0 && n <= RESERVATION_KEY_DIGITS_MAX && key[n] == '\0' && key[0] != '0';
}

/* Returns the index of another node that also uses `key`, or -1. `key` belongs to the node at position
 * `index` in `f`. Only earlier nodes of `f` and earlier fence sections are searched. */
static int find_node_with_same_key(const struct config *c, const struct config_fence *f, size_t index,
                                   const char *key)
{
        char generated[UNFENCE_KEY_SIZE];

        for (const struct config_fence *e = c->fence; e <= f; e++) {
                size_t count = !e->unfence || !config_fence_uses_reservations(e) ? 0
                               : e == f                                          ? index
                                                                                 : e->node_count;
                for (size_t i = 0; i < count; i++) {
                        const char *other = config_reservation_key(c, e, e->node[i], generated);
                        if (other && e->node[i] != f->node[index] && strcmp(key, other) == 0)
                                return e->node[i];
                }
        }
        return -1;
}

static void validate_reservation_key(struct config_tree *t, const struct config *c,
                                     const struct config_fence *f, size_t index)
{
        char generated[UNFENCE_KEY_SIZE];
        const char *node = c->node[f->node[index]].name,
                   *key = config_reservation_key(c, f, f->node[index], generated);
        int other = key ? find_node_with_same_key(c, f, index, key) : -1;

        if (!key)
                config_error(
                        t, f->place,
                        "fence %s: node %s has no reservation key; add \"%s=KEY\" to the 'plug' setting, with the reservation_key of that node's multipath.conf",
                        f->name, node, node);
        else if (!is_valid_reservation_key(key))
                config_error(
                        t, f->place,
                        "fence %s: the reservation key '%s' of node %s is not valid; write up to 16 lowercase hexadecimal digits, without 0x or leading zeros",
                        f->name, key, node);
        else if (other >= 0)
                config_error(
                        t, f->place,
                        "fence %s: nodes %s and %s have the same reservation key %s; give each node its own key in the 'plug' setting",
                        f->name, c->node[other].name, node, key);
}

static bool has_device(const char *devices, const char *device)
{
        for (const char *at = devices; *at; at += strspn(at, ", ")) {
                size_t n = strcspn(at, ", ");
                if (n == strlen(device) && strncmp(at, device, n) == 0)
                        return true;
                at += n;
        }
        return false;
}

static void validate_reservations(struct config_tree *t, const struct config *c, const struct config_fence *f)
{
        const char *devices = config_pair_value(f->option, "devices");

        for (size_t i = 0; i < f->node_count; i++)
                validate_reservation_key(t, c, f, i);
        if (!devices || !devices[strspn(devices, ", ")]) {
                config_error(
                        t, f->place,
                        "fence %s: unfence = yes requires the list of shared disks; add \"devices=/dev/disk/by-id/...\" to the 'option' setting",
                        f->name);
                return;
        }
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        if (r->kind == RESOURCE_FILESYSTEM && r->filesystem.guard == DISK_GUARD_RESERVATION &&
                            has_device(devices, r->filesystem.device))
                                config_error(
                                        t, f->place,
                                        "fence %s: filesystem %s already reserves %s (guard = reservation), and a disk has only one reservation; remove the guard setting, or remove the disk from 'devices'",
                                        f->name, r->name, r->filesystem.device);
}

bool config_fence_level_cuts_power(const struct config *c, int level, int node)
{
        for (const struct config_fence *f = c->fence; f < c->fence + c->fence_count; f++)
                if (f->level == level && memchr(f->node, node, f->node_count) && !f->unfence &&
                    !fence_agent_is_fabric(f->agent) && !fence_agent_is_test_only(f->agent))
                        return true;
        return false;
}

static bool leaves_node_running(const struct config *c, const struct config_fence *f, int node)
{
        return config_unfence_is_required(f, node) && !config_fence_level_cuts_power(c, f->level, node);
}

bool config_fences_storage_only(const struct config *c, int node)
{
        for (const struct config_fence *f = c->fence; f < c->fence + c->fence_count; f++)
                if (leaves_node_running(c, f, node))
                        return true;
        return false;
}

bool config_fence_only_isolates(const struct config *c, int node)
{
        for (const struct config_fence *f = c->fence; f < c->fence + c->fence_count; f++)
                if (memchr(f->node, node, f->node_count) && (f->unfence || fence_agent_is_fabric(f->agent)) &&
                    !config_fence_level_cuts_power(c, f->level, node))
                        return true;
        return false;
}

/* Rejects a fencing level that only cuts off the storage, if both sides of a network partition can have a
 * quorum. The fenced node would keep running its groups, or would start them again once it has been
 * unfenced. */
static void reject_storage_fence_split_brain(struct config_tree *t, const struct config *c,
                                             const struct config_fence *f)
{
        for (size_t i = 0; config_risks_split_brain(c) && i < f->node_count; i++) {
                if (!leaves_node_running(c, f, f->node[i]))
                        continue;
                config_error(
                        t, f->place,
                        "fence %s: storage fencing leaves node %s running. With an even number of nodes and arbiter %s, both sides of a network partition would then run the same group (split brain). Do one of the following: add a node; use arbiter witness, disk or etcd; or add a fence section with level = %d that cuts the power",
                        f->name, c->node[f->node[i]].name, config_arbiter_type_name(c->arbiter.type),
                        f->level);
                return;
        }
}

/* Rejects storage fencing alone for replicated data. The node would count as fenced, although its own copy of
 * the data is still writable. */
static void reject_storage_fence_for_replicas(struct config_tree *t, const struct config *c,
                                              const struct config_fence *f)
{
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++) {
                bool exposed = false;
                for (size_t i = 0; i < g->node_count; i++)
                        exposed |= leaves_node_running(c, f, g->node[i]);
                for (size_t i = 0; exposed && i < g->resource_count; i++)
                        if (config_type_is_replicated(g->resource[i].kind))
                                config_error(
                                        t, f->place,
                                        "fence %s: storage fencing leaves the node running, so it does not protect the replicated data of group %s; add a fence section with level = %d that cuts the power",
                                        f->name, g->name, f->level);
        }
}

void config_validate_unfence(struct config_tree *t, const struct config *c)
{
        for (const struct config_fence *f = c->fence; f < c->fence + c->fence_count; f++) {
                reject_storage_fence_split_brain(t, c, f);
                reject_storage_fence_for_replicas(t, c, f);
                if (f->unfence && (config_fence_is_poison_pill(f) || fence_agent_plugin(f->agent) ||
                                   fence_agent_is_bmc(f->agent)))
                        config_error(
                                t, f->place,
                                "fence %s: unfence = yes is for agents that cut a node off from its storage, but agent %s resets or powers off the node; remove the setting",
                                f->name, f->agent);
                else if (f->unfence && !f->confirm)
                        config_error(
                                t, f->place,
                                "fence %s: unfence = yes requires the status query, to notice that a node has been fenced; remove confirm = no",
                                f->name);
                else if (f->unfence && config_fence_uses_reservations(f))
                        validate_reservations(t, c, f);
                else if (config_fence_uses_reservations(f))
                        config_warning(
                                t, f->place,
                                "fence %s: %s can fence only nodes that have registered their keys; set unfence = yes, unless another program registers them",
                                f->name, fence_agent_name(f->agent));
        }
}
