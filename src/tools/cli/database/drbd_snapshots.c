/* The part of `haven files` that deals with DRBD. Before a resynchronization overwrites changes that only
 * this node has, haven saves them in an LVM snapshot (src/resource/database/drbd/snapshot.c). This file lists those
 * snapshots. */
#include "tools/cli/offline.h"

#include "base/text.h"
#include "base/child/run.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LIMIT span_s(20)
#define SAID  (256 * 1024)
#define NAME  128
#define MARK  ".haven-"

struct snapshot {
        char group[NAME], name[NAME], origin[NAME], used[32];
        uint64_t size;
};

/* Parses a line of `lvs` output, such as "  vg0/files.haven-7.129-20261224-023100/files/33554432/12.50".
 * Returns false unless the line describes one of haven's snapshots. */
static bool read_line(const char *line, struct snapshot *ret)
{
        struct snapshot s = {0};

        if (sscanf(line, " %127[^/ \n]/%127[^/ \n]/%127[^/ \n]/%" SCNu64 "/%31[^/ \n]", s.group, s.name,
                   s.origin, &s.size, s.used) < 4 ||
            strstr(s.name, MARK) == NULL)
                return false;
        *ret = s;
        return true;
}

/* Returns true if the snapshot's origin is the backing device of the DRBD resource. Device numbers are
 * compared, because a device can have many names. */
static bool is_of(const struct config_resource *r, const struct snapshot *s)
{
        char path[2 * NAME + 16];
        struct stat a, b;

        text_format(path, sizeof(path), "/dev/%s/%s", s->group, s->origin);
        return stat(path, &a) == 0 && stat(r->drbd.disk, &b) == 0 && a.st_rdev == b.st_rdev;
}

static void show_one(const struct snapshot *s, json_t *to)
{
        char path[2 * NAME + 16];

        text_format(path, sizeof(path), "/dev/%s/%s", s->group, s->name);
        if (to)
                json_array_append_new(to,
                                      json_pack("{s:s, s:I, s:f}", "path", path, "size", (json_int_t)s->size,
                                                "used_percent", strtod(s->used, NULL)));
        else
                printf("  %12" PRIu64 "  %s, %s %% used\n", s->size, path, s->used[0] ? s->used : "0");
}

static size_t list(const struct config_resource *r, const char *said, json_t *to, struct snapshot *ret_last)
{
        struct snapshot s;
        size_t count = 0;

        for (const char *at = said; *at; at += strcspn(at, "\n"), at += *at == '\n') {
                if (!read_line(at, &s) || !is_of(r, &s))
                        continue;
                show_one(&s, to);
                *ret_last = s;
                count++;
        }
        return count;
}

static void explain(const struct config_group *g, const struct snapshot *s)
{
        const struct config_resource *mounted = config_filesystem(g);
        const char *type = mounted && mounted->filesystem.fstype[0] ? mounted->filesystem.fstype : "ext4";

        printf("  A snapshot holds changes that only this node had before DRBD resynchronized the node.\n"
               "  To inspect a snapshot and then remove it:\n"
               "    mount -t %s -o ro%s /dev/%s/%s /mnt\n"
               "    lvremove %s/%s\n"
               "  A snapshot that is 100 %% used has overflowed, and its contents are lost.\n",
               type, strcmp(type, "xfs") == 0 ? ",nouuid" : "", s->group, s->name, s->group, s->name);
}

/* Runs `lvs`, and stores its output in `said`. Returns NULL on success, or the reason for the failure. */
static const char *ask_lvm(char said[static SAID])
{
        char *lvm = access("/sbin/lvm", X_OK) == 0 ? "/sbin/lvm" : "/usr/sbin/lvm";
        struct child_run run = {.argv = (char *[]){lvm, "lvs", "--config",
                                                   "devices { filter=[\"r|/dev/drbd.*|\"] }", "--noheadings",
                                                   "--nosuffix", "--units", "b", "--separator", "/", "-o",
                                                   "vg_name,lv_name,origin,lv_size,data_percent", NULL},
                                .limit = LIMIT,
                                .output = said,
                                .size = SAID};

        if (geteuid() != 0)
                return "permission denied; run as root";
        if (access(lvm, X_OK) == -1)
                return NULL; /* Without LVM, there are no snapshots. */
        return child_run(&run) == 0 && run.status == 0
                       ? NULL
                       : "the LVM command 'lvs' failed; run it to see the error";
}

enum cli_status files_show_snapshots(const struct config_group *g, const struct config_resource *r,
                                     json_t *all)
{
        json_t *snapshots = all ? json_array() : NULL;
        struct snapshot last = {0};
        char *said = calloc(1, SAID);

        if (!said)
                abort();
        if (!all)
                printf("drbd %s\n", r->name);
        const char *unknown = ask_lvm(said);
        size_t count = list(r, said, snapshots, &last);
        free(said);
        if (unknown && count == 0) {
                json_decref(snapshots);
                return cli_fail("cannot list the snapshots of %s: %s", r->drbd.disk, unknown);
        }
        if (all)
                json_array_append_new(all, json_pack("{s:s, s:o}", "drbd", r->name, "snapshots", snapshots));
        else if (count > 0)
                explain(g, &last);
        else
                puts("  no snapshots on this node");
        return CLI_DONE;
}
