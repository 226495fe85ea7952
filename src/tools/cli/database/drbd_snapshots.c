/* The part of `haven files` that deals with DRBD. Before a resynchronization overwrites changes that only
 * this node has, haven saves them in an LVM snapshot (src/resource/database/drbd/snapshot.c). This file lists
 * those snapshots. */
#include "tools/cli/offline.h"

#include "base/child/run.h"
#include "base/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LVM_TIMEOUT          span_s(20)
#define LVM_OUTPUT_SIZE      (256 * 1024)
#define LVM_NAME_SIZE        128
#define SNAPSHOT_NAME_MARKER ".haven-"

struct lvm_snapshot {
        char volume_group[LVM_NAME_SIZE], name[LVM_NAME_SIZE], origin[LVM_NAME_SIZE], used_percent[32];
        uint64_t size;
};

/* Parses a line of `lvs` output, such as "  vg0/files.haven-7.129-20261224-023100/files/33554432/12.50".
 * Returns false unless the line describes one of haven's snapshots. */
static bool parse_snapshot_line(const char *line, struct lvm_snapshot *ret)
{
        struct lvm_snapshot s = {0};

        if (sscanf(line, " %127[^/ \n]/%127[^/ \n]/%127[^/ \n]/%" SCNu64 "/%31[^/ \n]", s.volume_group,
                   s.name, s.origin, &s.size, s.used_percent) < 4 ||
            strstr(s.name, SNAPSHOT_NAME_MARKER) == NULL)
                return false;
        *ret = s;
        return true;
}

/* Returns true if the snapshot's origin is the backing device of the DRBD resource. Device numbers are
 * compared, because a device can have many names. */
static bool is_snapshot_of_resource(const struct config_resource *r, const struct lvm_snapshot *s)
{
        char path[2 * LVM_NAME_SIZE + 16];
        struct stat a, b;

        text_format(path, sizeof(path), "/dev/%s/%s", s->volume_group, s->origin);
        return stat(path, &a) == 0 && stat(r->drbd.disk, &b) == 0 && a.st_rdev == b.st_rdev;
}

static void print_snapshot(const struct lvm_snapshot *s, json_t *to)
{
        char path[2 * LVM_NAME_SIZE + 16];

        text_format(path, sizeof(path), "/dev/%s/%s", s->volume_group, s->name);
        if (to)
                json_array_append_new(to,
                                      json_pack("{s:s, s:I, s:f}", "path", path, "size", (json_int_t)s->size,
                                                "used_percent", strtod(s->used_percent, NULL)));
        else
                printf("  %12" PRIu64 "  %s, %s %% used\n", s->size, path,
                       s->used_percent[0] ? s->used_percent : "0");
}

static size_t list_snapshots(const struct config_resource *r, const char *message, json_t *to,
                             struct lvm_snapshot *ret_last)
{
        struct lvm_snapshot s;
        size_t count = 0;

        for (const char *at = message; *at; at += strcspn(at, "\n"), at += *at == '\n') {
                if (!parse_snapshot_line(at, &s) || !is_snapshot_of_resource(r, &s))
                        continue;
                print_snapshot(&s, to);
                *ret_last = s;
                count++;
        }
        return count;
}

static void print_snapshot_advice(const struct config_group *g, const struct lvm_snapshot *s)
{
        const struct config_resource *mounted = config_first_filesystem(g);
        const char *type = mounted && mounted->filesystem.fstype[0] ? mounted->filesystem.fstype : "ext4";

        printf("  A snapshot holds changes that only this node had before DRBD resynchronized the node.\n"
               "  To inspect a snapshot and then remove it:\n"
               "    mount -t %s -o ro%s /dev/%s/%s /mnt\n"
               "    lvremove %s/%s\n"
               "  A snapshot that is 100 %% used has overflowed, and its contents are lost.\n",
               type, strcmp(type, "xfs") == 0 ? ",nouuid" : "", s->volume_group, s->name, s->volume_group,
               s->name);
}

/* Runs `lvs`, and stores its output in `message`. Returns NULL on success, or the reason for the failure. */
static const char *query_logical_volumes(char message[static LVM_OUTPUT_SIZE])
{
        char *lvm = access("/sbin/lvm", X_OK) == 0 ? "/sbin/lvm" : "/usr/sbin/lvm";
        struct child_run run = {.argv = (char *[]){lvm, "lvs", "--config",
                                                   "devices { filter=[\"r|/dev/drbd.*|\"] }", "--noheadings",
                                                   "--nosuffix", "--units", "b", "--separator", "/", "-o",
                                                   "vg_name,lv_name,origin,lv_size,data_percent", NULL},
                                .limit = LVM_TIMEOUT,
                                .output = message,
                                .size = LVM_OUTPUT_SIZE};

        if (geteuid() != 0)
                return "permission denied; run as root";
        if (access(lvm, X_OK) == -1)
                return NULL; /* Without LVM, there are no snapshots. */
        return child_run(&run) == 0 && run.status == 0
                       ? NULL
                       : "the LVM command 'lvs' failed; run it to see the error";
}

enum cli_status cli_show_drbd_snapshots(const struct config_group *g, const struct config_resource *r,
                                        json_t *all)
{
        json_t *snapshots = all ? json_array() : NULL;
        struct lvm_snapshot last = {0};
        char *message = calloc(1, LVM_OUTPUT_SIZE);

        if (!message)
                abort();
        if (!all)
                printf("drbd %s\n", r->name);
        const char *unknown = query_logical_volumes(message);
        size_t count = list_snapshots(r, message, snapshots, &last);
        free(message);
        if (unknown && count == 0) {
                json_decref(snapshots);
                return cli_fail("cannot list the snapshots of %s: %s", r->drbd.disk, unknown);
        }
        if (all)
                json_array_append_new(all, json_pack("{s:s, s:o}", "drbd", r->name, "snapshots", snapshots));
        else if (count > 0)
                print_snapshot_advice(g, &last);
        else
                puts("  no snapshots on this node");
        return CLI_OK;
}
