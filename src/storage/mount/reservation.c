/* The part of haven-mount that acquires, maintains and releases a SCSI persistent reservation on all paths of
 * a disk. */
#include "storage/mount/reservation.h"

#include "base/text.h"
#include "resource/agent/agent.h"
#include "storage/mount/claim.h"
#include "storage/mount/scsi.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#define WRITE_DRAIN_US 200000 /* Microseconds for a preempted node's writes in progress to finish. */
/* Attempts to acquire the reservation. An attempt can fail if another node registers its key at the same
 * time. */
#define ACQUIRE_ATTEMPTS 10

/* --- Operations on all paths --- */

/* Reads the disk's registered reservation keys through the first SCSI path that responds. */
static int read_registered_keys(const struct scsi_paths *p, struct scsi_keys *ret_keys)
{
        int error = -ENODEV;

        ret_keys->count = 0;
        for (size_t i = 0; i < p->count && error; i++)
                error = scsi_read_keys(p->fd[i], ret_keys);
        return error;
}

static int read_reservation_holder(const struct scsi_paths *p, struct scsi_reservation *ret_holder)
{
        int error = -ENODEV;

        *ret_holder = (struct scsi_reservation){0};
        for (size_t i = 0; i < p->count && error; i++)
                error = scsi_read_reservation(p->fd[i], ret_holder);
        return error;
}

/* Sends the reservation command `what` through the first SCSI path that responds. */
static int change_reservation(const struct scsi_paths *p, enum scsi_service_action what, uint64_t key,
                              uint64_t other)
{
        int error = -ENODEV;

        for (size_t i = 0; i < p->count && error; i++) {
                error = scsi_change_reservation(p->fd[i], what, key, other);
                if (error == -EBADE || error == -EOPNOTSUPP)
                        break;
        }
        return error;
}

static int register_all_paths(const struct scsi_paths *p, uint64_t key)
{
        int error = -ENODEV;

        for (size_t i = 0; i < p->count; i++) {
                int e = scsi_change_reservation(p->fd[i], SCSI_REGISTER_IGNORE_EXISTING, 0, key);
                error = error ? e : 0;
        }
        return error;
}

static void unregister_all_paths(const struct scsi_paths *p, uint64_t key)
{
        for (size_t i = 0; i < p->count; i++)
                (void)scsi_change_reservation(p->fd[i], SCSI_REGISTER, key, 0);
}

/* --- Acquiring --- */

[[noreturn]] static void fail_to_reserve(const struct mount_params *params, int error)
{
        if (error == -EOPNOTSUPP)
                agent_fail(
                        AGENT_INVALID_ARGUMENTS,
                        "%s does not support SCSI persistent reservations; to mount it without a reservation, set 'guard = cluster' (a failover then waits until the failed node is confirmed to be off)",
                        params->device);
        agent_fail(AGENT_FAILED, "cannot reserve %s: %s", params->device, strerror(-error));
}

/* If the disk has a key from a later assignment of the group, or from outside the cluster, removes this
 * node's key and exits with an error. */
static void fail_on_conflicting_key(const struct mount_params *params, const struct scsi_paths *p,
                                    const struct scsi_keys *keys)
{
        char who[RESERVATION_OWNER_NAME_SIZE];

        for (size_t i = 0; i < keys->count; i++) {
                enum claim_type kind = claim_classify(params->claim, keys->key[i]);
                if (kind == CLAIM_OURS || kind == CLAIM_OLDER)
                        continue;
                unregister_all_paths(p, params->claim);
                claim_node_name(keys->key[i], params->nodes, who, sizeof(who));
                if (kind == CLAIM_NEWER)
                        agent_fail(
                                AGENT_FAILED,
                                "%s is reserved by %s, which was assigned the group more recently than this node. If the reservation is left over from before the cluster was reinitialized, remove the reservation key 0x%" PRIx64
                                " with sg_persist(8)",
                                params->device, who, keys->key[i]);
                agent_fail(AGENT_INVALID_ARGUMENTS,
                           "%s is reserved by a machine outside this cluster (key 0x%" PRIx64
                           "); if that machine no longer uses the disk, remove the key with sg_persist(8)",
                           params->device, keys->key[i]);
        }
}

/* Takes one step towards the goal that this node holds the reservation and no older key is registered. A step
 * reserves the disk, preempts one older key, or clears a reservation of the wrong type. Returns 0 if the goal
 * is reached, and -EAGAIN if the caller must read the keys and call again. Returns -EACCES if a newer or
 * foreign key holds the reservation, or another negative errno. */
static int run_acquire_step(const struct mount_params *params, const struct scsi_paths *p,
                            const struct scsi_keys *keys)
{
        struct scsi_reservation holder;
        int error = read_reservation_holder(p, &holder);

        if (error)
                return error;
        enum claim_type kind = claim_classify(params->claim, holder.key);
        if (holder.key != 0 && kind != CLAIM_OURS && kind != CLAIM_OLDER)
                return -EACCES;
        if (holder.key == 0)
                error = change_reservation(p, SCSI_RESERVE, params->claim, 0);
        else if (holder.key != params->claim)
                error = change_reservation(p, SCSI_PREEMPT, params->claim, holder.key);
        else if (holder.type != SCSI_WRITE_EXCLUSIVE_REG_ONLY)
                error = change_reservation(p, SCSI_CLEAR, params->claim, 0);
        if (error && error != -EBADE)
                return error;
        if (error || holder.key != params->claim || holder.type != SCSI_WRITE_EXCLUSIVE_REG_ONLY)
                return -EAGAIN;
        for (size_t i = 0; i < keys->count; i++)
                if (claim_classify(params->claim, keys->key[i]) == CLAIM_OLDER) {
                        error = change_reservation(p, SCSI_PREEMPT, params->claim, keys->key[i]);
                        return error && error != -EBADE ? error : -EAGAIN;
                }
        return 0;
}

static bool has_key(const struct scsi_keys *keys, uint64_t key)
{
        for (size_t i = 0; i < keys->count; i++)
                if (keys->key[i] == key)
                        return true;
        return false;
}

static bool log_previous_owner(const struct mount_params *params, const struct scsi_keys *keys)
{
        char who[RESERVATION_OWNER_NAME_SIZE];

        for (size_t i = 0; i < keys->count; i++)
                if (claim_classify(params->claim, keys->key[i]) == CLAIM_OLDER) {
                        claim_node_name(keys->key[i], params->nodes, who, sizeof(who));
                        agent_log_event(
                                "%s was reserved by %s; preempting that reservation, so that the previous holder can no longer write to the disk",
                                params->device, who);
                        return true;
                }
        return false;
}

void reservation_acquire(const struct mount_params *params)
{
        struct scsi_paths p;
        struct scsi_keys keys;
        char why[SCSI_PATHS_ERROR_SIZE];

        if (scsi_paths_open(params->device_number, &p, why) != 0)
                agent_fail(
                        AGENT_INVALID_ARGUMENTS,
                        "cannot reserve %s: %s; to mount it without a SCSI reservation, set 'guard = cluster' (a failover then waits until the failed node is confirmed to be off)",
                        params->device, why);
        int error = read_registered_keys(&p, &keys);
        if (error)
                fail_to_reserve(params, error);
        fail_on_conflicting_key(params, &p, &keys);
        bool was_there = log_previous_owner(params, &keys);
        error = -EAGAIN;
        for (int i = 0; i < ACQUIRE_ATTEMPTS && error == -EAGAIN; i++) {
                error = has_key(&keys, params->claim) && i > 0 ? 0 : register_all_paths(&p, params->claim);
                error = error ? error : read_registered_keys(&p, &keys);
                if (error)
                        fail_to_reserve(params, error);
                fail_on_conflicting_key(params, &p, &keys);
                error = run_acquire_step(params, &p, &keys);
                /* -EACCES means that a later owner of the group, or a machine outside the cluster, holds the
                 * reservation. Go through the loop once more, so that fail_on_conflicting_key() fails with a
                 * message that names the holder. */
                error = error == -EACCES ? -EAGAIN : error;
        }
        if (error)
                fail_to_reserve(params, error == -EAGAIN ? -EBUSY : error);
        if (was_there)
                usleep(WRITE_DRAIN_US);
        scsi_paths_close(&p);
}

/* --- Maintaining and releasing --- */

/* Registers this node's key on the paths that have appeared since the first registration, and stores the
 * number of registered paths in `ret_count`. Returns false if the reservation is lost; the caller must then
 * unregister on all paths.
 *
 * Another node may preempt this one while the function runs, and a new registration would then wrongly
 * restore this node's write access. The function therefore reads the keys again at the end, and returns false
 * if it finds a newer one. */
static bool register_new_paths(const struct mount_params *params, const struct scsi_paths *p,
                               size_t *ret_count)
{
        struct scsi_keys keys;

        *ret_count = 0;
        for (size_t i = 0; i < p->count; i++) {
                int error = scsi_change_reservation(p->fd[i], SCSI_REGISTER, params->claim, params->claim);
                if (error == -EBADE &&
                    (read_registered_keys(p, &keys) != 0 || !has_key(&keys, params->claim)))
                        return false;
                if (error == -EBADE)
                        error = scsi_change_reservation(p->fd[i], SCSI_REGISTER_IGNORE_EXISTING, 0,
                                                        params->claim);
                /* A path that failed is not counted, so the next call of reservation_maintain() tries
                 * again. */
                *ret_count += error == 0;
        }
        if (read_registered_keys(p, &keys) != 0)
                return true;
        for (size_t i = 0; i < keys.count; i++)
                if (claim_classify(params->claim, keys.key[i]) == CLAIM_NEWER)
                        return false;
        return true;
}

static void describe_owner(const struct mount_params *params, const struct scsi_paths *p,
                           char who[static RESERVATION_OWNER_NAME_SIZE])
{
        struct scsi_reservation holder;

        if (read_reservation_holder(p, &holder) != 0 || holder.key == 0)
                text_copy(who, RESERVATION_OWNER_NAME_SIZE,
                          "another machine, which has since released its reservation");
        else if (claim_classify(params->claim, holder.key) == CLAIM_FOREIGN)
                text_copy(who, RESERVATION_OWNER_NAME_SIZE, "a machine outside this cluster");
        else
                claim_node_name(holder.key, params->nodes, who, RESERVATION_OWNER_NAME_SIZE);
}

enum reservation_state reservation_maintain(const struct mount_params *params, size_t *paths_seen,
                                            char who[static RESERVATION_OWNER_NAME_SIZE])
{
        struct scsi_paths p;
        struct scsi_keys keys;
        char why[SCSI_PATHS_ERROR_SIZE];
        enum reservation_state state = RESERVATION_OURS;

        if (scsi_paths_open(params->device_number, &p, why) != 0)
                return RESERVATION_UNKNOWN;
        if (read_registered_keys(&p, &keys) != 0)
                state = RESERVATION_UNKNOWN;
        else if (!has_key(&keys, params->claim) ||
                 (p.count != *paths_seen && !register_new_paths(params, &p, paths_seen)) ||
                 run_acquire_step(params, &p, &keys) == -EACCES)
                state = RESERVATION_LOST;
        if (state == RESERVATION_LOST) {
                unregister_all_paths(&p, params->claim);
                describe_owner(params, &p, who);
        }
        scsi_paths_close(&p);
        return state;
}

bool reservation_is_shared_by_devices(dev_t device, dev_t other, uint64_t key)
{
        struct scsi_paths p, q;
        struct scsi_keys keys;
        char why[SCSI_PATHS_ERROR_SIZE];
        bool same = false;

        if (scsi_paths_open(device, &p, why) != 0)
                return false;
        (void)scsi_paths_open(other, &q, why);
        for (size_t i = 0; i < p.count; i++)
                for (size_t k = 0; k < q.count; k++)
                        same |= strcmp(p.name[i], q.name[k]) == 0;
        same = same && read_registered_keys(&p, &keys) == 0 && has_key(&keys, key);
        scsi_paths_close(&p);
        scsi_paths_close(&q);
        return same;
}

void reservation_release(const struct mount_params *params)
{
        struct scsi_paths p;
        struct scsi_keys keys;
        char why[SCSI_PATHS_ERROR_SIZE];

        if (scsi_paths_open(params->device_number, &p, why) != 0)
                return;
        /* CLEAR, below, removes the keys of all nodes. That is safe even if the next owner has just
         * registered its key, because reservation_acquire() on that node notices that its key is gone, and
         * registers again. */
        if (params->unconfirmed_node[0] && read_registered_keys(&p, &keys) == 0 &&
            has_key(&keys, params->claim))
                agent_log_event(
                        "%s stays reserved by this node, because it is not confirmed that %s has unmounted the file system; the next node that starts the group takes over the reservation",
                        params->device, params->unconfirmed_node);
        else if (!params->unconfirmed_node[0] && change_reservation(&p, SCSI_CLEAR, params->claim, 0) != 0)
                unregister_all_paths(&p, params->claim);
        scsi_paths_close(&p);
}
