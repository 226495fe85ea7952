/* The haven-gluster helper program, which implements the `gluster` resource: a GlusterFS volume that every
 * node of its group mounts.
 *
 * haven-core calls the program like an OCF agent. The gluster commands can hang on the network or on a disk,
 * and then block only this process. */
#include "resource/agent/agent.h"
#include "base/system/mount_table.h"
#include "base/text.h"
#include "base/child/run.h"
#include "resource/gluster/gluster.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define COMMAND "/usr/sbin/gluster"
#define CLIENT  "/sbin/mount.glusterfs"
#define WORDS   14
#define PAUSE   500000 /* Microseconds between retries. */
#define MOUNTS  30     /* Number of times that a failed mount is retried. */
#define BUSY    10     /* Attempts to unmount a busy directory before a lazy unmount. */

#define LOST                                                                                                 \
        ": the brick directory is empty. Check that its disk is mounted. For a new disk, see "               \
        "gluster in haven-mirror(5)"

void progress(const char *format, ...)
{
        static char before[256];
        char text[256];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        if (strcmp(text, before) != 0)
                fprintf(stderr, "%s\n", text_clean(text));
        text_copy(before, sizeof(before), text);
}

int ask(char text[static ANSWER_TEXT], char *const *words)
{
        char *argv[WORDS + 1] = {COMMAND, "--mode=script"};

        for (size_t i = 0; words[i] && i + 2 < WORDS; i++)
                argv[i + 2] = words[i];
        return child_run_tool(argv, span_s(60), text, ANSWER_TEXT);
}

/* --- The mount point --- */

static bool is_mounted(const struct work *w)
{
        struct mount_table t;
        int error = mount_table_read("/proc/self/mountinfo", &t);

        if (error)
                fail(AGENT_FAILED, "cannot read the mount table: %s", strerror(-error));
        const struct mount_entry *e = mount_at(&t, w->mount);
        bool mounted = e && strcmp(e->type, "fuse.glusterfs") == 0;
        mount_table_free(&t);
        return mounted;
}

/* Returns true if the mounted volume responds. Uses a child process, because the call can block for as long
 * as a node is unresponsive. */
static bool is_served(const struct work *w)
{
        static char text[ANSWER_TEXT];

        return child_run_tool((char *[]){"/usr/bin/stat", "-f", (char *)w->mount, NULL}, span_s(15), text,
                              ANSWER_TEXT) == 0;
}

static void make_directory(const char *path)
{
        char part[512];

        for (const char *at = path + 1; at; at = strchr(at, '/') ? strchr(at, '/') + 1 : NULL) {
                text_format(part, sizeof(part), "%.*s", (int)(at - path) + (int)strcspn(at, "/"), path);
                if (mkdir(part, 0755) == -1 && errno != EEXIST)
                        fail(AGENT_FAILED, "cannot create %s: %s", part, strerror(errno));
        }
}

static void attach(const struct work *w)
{
        static char text[ANSWER_TEXT];
        char from[128], options[512] = "log-level=WARNING,backup-volfile-servers=";
        size_t n = strlen(options);
        bool more = false;

        if (is_mounted(w))
                return;
        for (size_t i = 0; i < COPIES; i++)
                if (i != w->self) {
                        n += text_format(options + n, sizeof(options) - n, "%s%s", more ? ":" : "",
                                         w->address[i]);
                        more = true;
                }
        if (w->options[0])
                text_format(options + n, sizeof(options) - n, ",%s", w->options);
        text_format(from, sizeof(from), "%s:/%s", w->address[w->self], w->volume);
        char *argv[] = {"/bin/mount", "-t", "glusterfs", "-o", options, from, (char *)w->mount, NULL};
        /* Retry, because the volume's servers may still be starting. */
        for (int i = 0; child_run_tool(argv, span_s(60), text, ANSWER_TEXT) != 0; i++) {
                if (i == MOUNTS)
                        fail(AGENT_FAILED, "cannot mount %s: %.300s", w->volume, text);
                usleep(PAUSE);
        }
}

/* Unmounts the volume, lazily if it stays busy. Processes that still use it get errors, as if a disk had been
 * removed. */
static void detach(const struct work *w)
{
        for (int i = 0; is_mounted(w); i++) {
                if (umount2(w->mount, i < BUSY ? 0 : MNT_DETACH) == 0)
                        continue;
                if (errno != EBUSY)
                        fail(AGENT_FAILED, "cannot unmount %s: %s", w->mount, strerror(errno));
                progress("%s is busy; retrying the unmount", w->mount);
                usleep(PAUSE);
        }
}

/* --- Actions --- */

static void start(struct work *w)
{
        if (access(COMMAND, X_OK) == -1 || access(CLIENT, X_OK) == -1)
                fail(AGENT_NOT_INSTALLED, "GlusterFS is not installed; install glusterfs-server");
        make_directory(w->mount);
        if (w->self < COPIES)
                make_directory(w->brick);
        /* A glusterd without peers or volumes may belong to a reinstalled node. Restore the node's pool
         * membership before starting glusterd, because doing so later would require a restart of glusterd. */
        if (!place_known())
                (void)place_take(w);
        daemon_start();
        volume_prepare(w);
        attach(w);
        while (!is_served(w)) {
                progress("waiting for a quorum of bricks to come online");
                usleep(PAUSE);
        }
}

/* Delays a stop until all bricks are connected and up to date, but at most until `w->end`. If this node
 * stopped while another brick is outdated or offline, the volume could lose its last complete replica or its
 * quorum. */
static void await_healing(const struct work *w)
{
        char text[512];
        struct heal h;

        while (heal_ask(w, &h) && heal_describe(w, &h, text, sizeof(text))) {
                if (instant_reached(instant_now(), w->end)) {
                        printf("haven-event:stopping before the volume has healed, because the stop timeout is about to expire: %s\n",
                               text);
                        return;
                }
                progress("waiting for the volume to heal before stopping: %s", text);
                usleep(2 * PAUSE);
        }
}

static void stop(struct work *w)
{
        volume_look(w);
        if (w->self < COPIES)
                await_healing(w);
        detach(w);
        daemon_leave();
}

bool copy_lost(const struct work *w)
{
        return w->self < COPIES && getxattr(w->brick, "trusted.glusterfs.volume-id", NULL, 0) == -1 &&
               errno == ENODATA;
}

/* Reports offline bricks, files that need healing, and files in split brain as problems. Files that need
 * healing are reported only if all bricks are online, because they are an expected consequence of an offline
 * brick. */
static void report_health(const struct work *w, const struct heal *h)
{
        bool all_online = true;

        for (size_t i = 0; i < w->count; i++)
                if (h->away[i]) {
                        report_problem("gluster-brick-offline", w->name[i],
                                       "the brick %s on %s is not connected%s", w->brick, w->name[i],
                                       i == w->self && copy_lost(w) ? LOST : "");
                        all_online = false;
                }
        if (all_online && h->files > h->split)
                report_problem("gluster-heal-pending", "*",
                               "files that are missing or outdated on a brick: %llu", h->files - h->split);
        if (h->split > 0)
                report_problem("gluster-split-brain", "*",
                               "files in split brain, which clients cannot use: %llu", h->split);
}

static void monitor(struct work *w)
{
        char text[512];
        struct heal h;

        if (!is_mounted(w))
                exit(AGENT_NOT_RUNNING);
        if (!is_served(w))
                fail(AGENT_FAILED,
                     "the gluster mount %s does not respond; check with 'gluster volume status' that at least two bricks are online",
                     w->mount);
        volume_look(w);
        pool_complete(w);
        if (!heal_ask(w, &h))
                fail_degraded(
                        "gluster-status-unknown",
                        "glusterd does not report the heal status of the volume, so haven cannot tell whether all bricks are up to date");
        heal_hurry(w, &h);
        report_health(w, &h);
        if (heal_describe(w, &h, text, sizeof(text)))
                fail(AGENT_DEGRADED, "%s%s", text, h.away[w->self] && copy_lost(w) ? LOST : "");
}

/* --- Parameters and main() --- */

/* Parses the node list "NAME ADDRESS NAME ADDRESS...", which is in the order of the group. */
static void take_nodes(struct work *w, const char *self)
{
        static char text[NODES_MOST * 96];
        char *rest;

        text_copy(text, sizeof(text), parameter("OCF_RESKEY_nodes"));
        for (char *name = strtok_r(text, " ", &rest); name && w->count < NODES_MOST;
             name = strtok_r(NULL, " ", &rest)) {
                const char *address = strtok_r(NULL, " ", &rest);
                if (!address)
                        break;
                if (strcmp(name, self) == 0)
                        w->self = w->count;
                w->name[w->count] = name;
                w->address[w->count++] = address;
        }
}

int main(int argc, char **argv)
{
        const char *action = argc == 2 ? argv[1] : "";
        struct work w = {.volume = parameter("OCF_RESKEY_volume"),
                         .mount = parameter("OCF_RESKEY_mount"),
                         .brick = parameter("OCF_RESKEY_brick"),
                         .ping = parameter("OCF_RESKEY_ping"),
                         .options = parameter("OCF_RESKEY_options"),
                         .names_only = parameter("OCF_RESKEY_arbiter")[0] == '1'};
        long long ms = strtoll(parameter("OCF_RESKEY_CRM_meta_timeout"), NULL, 10);

        take_nodes(&w, parameter("OCF_RESKEY_CRM_meta_on_node"));
        if (!w.volume[0] || w.count < COPIES) {
                fprintf(stderr, "haven-gluster is an internal helper of havend; do not run it directly (see "
                                "gluster in haven-mirror(5))\n");
                return 2;
        }
        /* A stop may wait for healing during the first two thirds of its timeout. The last third is reserved
         * for unmounting and for stopping the gluster processes. */
        w.end = instant_add(instant_now(), span_ms(ms * 2 / 3));
        umask(022);
        if (strcmp(action, "start") == 0)
                start(&w);
        else if (strcmp(action, "stop") == 0)
                stop(&w);
        else if (strcmp(action, "monitor") == 0)
                monitor(&w);
        else
                fail(AGENT_NOT_IMPLEMENTED, "unsupported action; use start, stop or monitor");
        return 0;
}
