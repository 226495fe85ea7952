/* The part of `haven check` that describes file systems on shared disks: how each is protected against being
 * mounted on two nodes, and which protection its disk supports. */
#include "tools/cli/offline.h"

#include "base/child/run.h"
#include "base/text.h"
#include "state/paths.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define HAVEN_MOUNT_TIMEOUT span_s(20) /* timeout for haven-mount, because a disk may hang */

static const char *describe_disk_protection(const struct config_resource *r)
{
        switch (r->filesystem.guard) {
        case DISK_GUARD_RESERVATION:
                return "protected by a SCSI reservation, which lets only the active node write to the disk";
        case DISK_GUARD_LEASE:
                return "haven mounts it on only one node at a time, and a heartbeat written to the disk shows whether another node is still using it";
        default:
                return "haven mounts it on only one node at a time, but nothing on the disk prevents another node from mounting it too";
        }
}

/* Prints haven-mount's description of the disk, if the disk is attached to this machine and this user may
 * read it. */
static void print_disk_description(const struct config_resource *r)
{
        char path[PATH_SIZE], device[300], output[512];

        if (access(r->filesystem.device, R_OK) == -1 || path_find_program("haven-mount", path) != 0)
                return;
        text_format(device, sizeof(device), "OCF_RESKEY_device=%s", r->filesystem.device);
        struct child_run run = {.argv = (char *[]){path, "describe", NULL},
                                .env = (char *[]){device, "OCF_RESKEY_record=none", NULL},
                                .limit = HAVEN_MOUNT_TIMEOUT,
                                .output = output,
                                .size = sizeof(output)};
        if (child_run(&run) == 0 && run.status == 0)
                printf("; %.*s", (int)strcspn(output, "\n"), output);
}

void cli_describe_filesystems(const struct config_group *g)
{
        for (size_t i = 0; i < g->resource_count; i++) {
                const struct config_resource *r = &g->resource[i];
                if (r->kind != RESOURCE_FILESYSTEM)
                        continue;
                if (config_replicated_resource(g)) {
                        printf("  filesystem %s: on drbd %s, which is replicated to each node\n", r->name,
                               config_replicated_resource(g)->name);
                        continue;
                }
                printf("  filesystem %s: %s", r->name, describe_disk_protection(r));
                fflush(stdout);
                print_disk_description(r);
                putchar('\n');
        }
}
