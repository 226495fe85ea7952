/* The haven-gluster helper program, which implements the `gluster` resource: a GlusterFS volume that every
 * node of its group mounts.
 *
 * haven-core calls the program like an OCF agent. The gluster commands can hang on the network or on a disk,
 * and then block only this process. */
#include "base/child/run.h"
#include "base/system/mount_table.h"
#include "base/text.h"
#include "resource/agent/agent.h"
#include "storage/gluster/gluster.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define GLUSTER_CLI_PATH  "/usr/sbin/gluster"
#define MOUNT_HELPER_PATH "/sbin/mount.glusterfs"
#define ARGUMENTS_MAX     14
#define RETRY_INTERVAL_US 500000 /* Microseconds between retries. */
#define MOUNT_RETRIES     30     /* Number of times that a failed mount is retried. */
#define UNMOUNT_ATTEMPTS  10     /* Attempts to unmount a busy directory before a lazy unmount. */

#define BRICK_EMPTY_MESSAGE                                                                                  \
        ": the brick directory is empty. Check that its disk is mounted. For a new disk, see "               \
        "gluster in haven-mirror(5)"

void gluster_report_progress(const char *format, ...)
{
        static char before[256];
        char text[256];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        if (strcmp(text, before) != 0)
                fprintf(stderr, "%s\n", text_sanitize(text));
        text_copy(before, sizeof(before), text);
}

int gluster_run_cli(char text[static GLUSTER_OUTPUT_SIZE], char *const *words)
{
        char *argv[ARGUMENTS_MAX + 1] = {GLUSTER_CLI_PATH, "--mode=script"};

        for (size_t i = 0; words[i] && i + 2 < ARGUMENTS_MAX; i++)
                argv[i + 2] = words[i];
        return child_run_tool(argv, span_s(60), text, GLUSTER_OUTPUT_SIZE);
}

/* --- The mount point --- */

static bool is_mounted(const struct gluster_params *params)
{
        struct mount_table t;
        int error = mount_table_read("/proc/self/mountinfo", &t);

        if (error)
                agent_fail(AGENT_FAILED, "cannot read the mount table: %s", strerror(-error));
        const struct mount_entry *e = mount_find_by_path(&t, params->mount);
        bool mounted = e && strcmp(e->type, "fuse.glusterfs") == 0;
        mount_table_free(&t);
        return mounted;
}

/* Returns true if the mounted volume responds. Uses a child process, because the call can block for as long
 * as a node is unresponsive. */
static bool is_mount_responding(const struct gluster_params *params)
{
        static char text[GLUSTER_OUTPUT_SIZE];

        return child_run_tool((char *[]){"/usr/bin/stat", "-f", (char *)params->mount, nullptr}, span_s(15),
                              text, GLUSTER_OUTPUT_SIZE) == 0;
}

static void make_directory(const char *path)
{
        char part[512];

        for (const char *at = path + 1; at; at = strchr(at, '/') ? strchr(at, '/') + 1 : nullptr) {
                text_format(part, sizeof(part), "%.*s", (int)(at - path) + (int)strcspn(at, "/"), path);
                if (mkdir(part, 0755) == -1 && errno != EEXIST)
                        agent_fail(AGENT_FAILED, "cannot create %s: %s", part, strerror(errno));
        }
}

static void mount_volume(const struct gluster_params *params)
{
        static char text[GLUSTER_OUTPUT_SIZE];
        char from[128], options[512] = "log-level=WARNING,backup-volfile-servers=";
        size_t n = strlen(options);
        bool more = false;

        if (is_mounted(params))
                return;
        for (size_t i = 0; i < BRICK_COUNT; i++)
                if (i != params->self) {
                        n += text_format(options + n, sizeof(options) - n, "%s%s", more ? ":" : "",
                                         params->address[i]);
                        more = true;
                }
        if (params->options[0])
                text_format(options + n, sizeof(options) - n, ",%s", params->options);
        text_format(from, sizeof(from), "%s:/%s", params->address[params->self], params->volume);
        char *argv[] = {"/bin/mount", "-t", "glusterfs", "-o", options, from, (char *)params->mount, nullptr};
        /* Retry, because the volume's servers may still be starting. */
        for (int i = 0; child_run_tool(argv, span_s(60), text, GLUSTER_OUTPUT_SIZE) != 0; i++) {
                if (i == MOUNT_RETRIES)
                        agent_fail(AGENT_FAILED, "cannot mount %s: %.300s", params->volume, text);
                usleep(RETRY_INTERVAL_US);
        }
}

/* Unmounts the volume, lazily if it stays busy. Processes that still use it get errors, as if a disk had been
 * removed. */
static void unmount_volume(const struct gluster_params *params)
{
        for (int i = 0; is_mounted(params); i++) {
                if (umount2(params->mount, i < UNMOUNT_ATTEMPTS ? 0 : MNT_DETACH) == 0)
                        continue;
                if (errno != EBUSY)
                        agent_fail(AGENT_FAILED, "cannot unmount %s: %s", params->mount, strerror(errno));
                gluster_report_progress("%s is busy; retrying the unmount", params->mount);
                usleep(RETRY_INTERVAL_US);
        }
}

/* --- Actions --- */

static void start_resource(struct gluster_params *params)
{
        if (access(GLUSTER_CLI_PATH, X_OK) == -1 || access(MOUNT_HELPER_PATH, X_OK) == -1)
                agent_fail(AGENT_NOT_INSTALLED, "GlusterFS is not installed; install glusterfs-server");
        make_directory(params->mount);
        if (params->self < BRICK_COUNT)
                make_directory(params->brick);
        /* A glusterd without peers or volumes may belong to a reinstalled node. Restore the node's pool
         * membership before starting glusterd, because doing so later would require a restart of glusterd. */
        if (!gluster_has_peers_or_volumes())
                (void)gluster_rejoin_pool(params);
        gluster_daemon_start();
        gluster_prepare_volume(params);
        mount_volume(params);
        while (!is_mount_responding(params)) {
                gluster_report_progress("waiting for a quorum of bricks to come online");
                usleep(RETRY_INTERVAL_US);
        }
}

/* Delays a stop until all bricks are connected and up to date, but at most until `params->heal_deadline`. If this
 * node stopped while another brick is outdated or offline, the volume could lose its last complete replica or
 * its quorum. */
static void wait_for_heal(const struct gluster_params *params)
{
        char text[512];
        struct heal_status h;

        while (gluster_query_heal_status(params, &h) &&
               gluster_describe_heal_status(params, &h, text, sizeof(text))) {
                if (instant_reached(instant_now(), params->heal_deadline)) {
                        printf("haven-event:stopping before the volume has healed, because the stop timeout is about to expire: %s\n",
                               text);
                        return;
                }
                gluster_report_progress("waiting for the volume to heal before stopping: %s", text);
                usleep(2 * RETRY_INTERVAL_US);
        }
}

static void stop_resource(struct gluster_params *params)
{
        gluster_query_brick_nodes(params);
        if (params->self < BRICK_COUNT)
                wait_for_heal(params);
        unmount_volume(params);
        gluster_stop_or_move_processes();
}

bool gluster_is_brick_lost(const struct gluster_params *params)
{
        return params->self < BRICK_COUNT &&
               getxattr(params->brick, "trusted.glusterfs.volume-id", nullptr, 0) == -1 && errno == ENODATA;
}

/* Reports offline bricks, files that need healing, and files in split brain as problems. Files that need
 * healing are reported only if all bricks are online, because they are an expected consequence of an offline
 * brick. */
static void report_health(const struct gluster_params *params, const struct heal_status *h)
{
        bool all_online = true;

        for (size_t i = 0; i < params->count; i++)
                if (h->offline[i]) {
                        agent_report_problem(
                                "gluster-brick-offline", params->name[i],
                                "the brick %s on %s is not connected%s", params->brick, params->name[i],
                                i == params->self && gluster_is_brick_lost(params) ? BRICK_EMPTY_MESSAGE
                                                                                   : "");
                        all_online = false;
                }
        if (all_online && h->unhealed_files > h->split_brain_files)
                agent_report_problem("gluster-heal-pending", "*",
                                     "files that are missing or outdated on a brick: %llu",
                                     h->unhealed_files - h->split_brain_files);
        if (h->split_brain_files > 0)
                agent_report_problem("gluster-split-brain", "*",
                                     "files in split brain, which clients cannot use: %llu",
                                     h->split_brain_files);
}

static void monitor_resource(struct gluster_params *params)
{
        char text[512];
        struct heal_status h;

        if (!is_mounted(params))
                exit(AGENT_NOT_RUNNING);
        if (!is_mount_responding(params))
                agent_fail(
                        AGENT_FAILED,
                        "the gluster mount %s does not respond; check with 'gluster volume status' that at least two bricks are online",
                        params->mount);
        gluster_query_brick_nodes(params);
        gluster_add_missing_peers(params);
        if (!gluster_query_heal_status(params, &h))
                agent_exit_degraded(
                        "gluster-status-unknown",
                        "glusterd does not report the heal status of the volume, so haven cannot tell whether all bricks are up to date");
        gluster_trigger_heal(params, &h);
        report_health(params, &h);
        if (gluster_describe_heal_status(params, &h, text, sizeof(text)))
                agent_fail(AGENT_DEGRADED, "%s%s", text,
                           h.offline[params->self] && gluster_is_brick_lost(params) ? BRICK_EMPTY_MESSAGE
                                                                                    : "");
}

/* --- Parameters and main() --- */

/* Parses the node list "NAME ADDRESS NAME ADDRESS...", which is in the order of the group. */
static void parse_node_list(struct gluster_params *params, const char *self)
{
        static char text[GLUSTER_NODES_MAX * 96];
        char *rest;

        text_copy(text, sizeof(text), agent_get_parameter("OCF_RESKEY_nodes"));
        for (char *name = strtok_r(text, " ", &rest); name && params->count < GLUSTER_NODES_MAX;
             name = strtok_r(nullptr, " ", &rest)) {
                const char *address = strtok_r(nullptr, " ", &rest);
                if (!address)
                        break;
                if (strcmp(name, self) == 0)
                        params->self = params->count;
                params->name[params->count] = name;
                params->address[params->count++] = address;
        }
}

int main(int argc, char **argv)
{
        const char *action = argc == 2 ? argv[1] : "";
        struct gluster_params params = {.volume = agent_get_parameter("OCF_RESKEY_volume"),
                                        .mount = agent_get_parameter("OCF_RESKEY_mount"),
                                        .brick = agent_get_parameter("OCF_RESKEY_brick"),
                                        .ping_timeout = agent_get_parameter("OCF_RESKEY_ping"),
                                        .options = agent_get_parameter("OCF_RESKEY_options"),
                                        .has_arbiter_brick =
                                                agent_get_parameter("OCF_RESKEY_arbiter")[0] == '1'};
        long long ms = strtoll(agent_get_parameter("OCF_RESKEY_CRM_meta_timeout"), nullptr, 10);

        parse_node_list(&params, agent_get_parameter("OCF_RESKEY_CRM_meta_on_node"));
        if (!params.volume[0] || params.count < BRICK_COUNT) {
                fprintf(stderr, "haven-gluster is an internal helper of havend; do not run it directly (see "
                                "gluster in haven-mirror(5))\n");
                return 2;
        }
        /* A stop may wait for healing during the first two thirds of its timeout. The last third is reserved
         * for unmounting and for stopping the gluster processes. */
        params.heal_deadline = instant_add(instant_now(), span_ms(ms * 2 / 3));
        umask(022);
        if (strcmp(action, "start") == 0)
                start_resource(&params);
        else if (strcmp(action, "stop") == 0)
                stop_resource(&params);
        else if (strcmp(action, "monitor") == 0)
                monitor_resource(&params);
        else
                agent_fail(AGENT_NOT_IMPLEMENTED, "unsupported action; use start, stop or monitor");
        return 0;
}
