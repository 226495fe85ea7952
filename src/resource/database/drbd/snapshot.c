/* Preserves the data that only this node has after a split brain. If the backing disk is a logical volume,
 * haven-data creates a snapshot before DRBD overwrites the disk. Only an operator removes the snapshot. */
#include "resource/database/drbd/drbd.h"

#include "base/text.h"
#include "resource/database/error_text.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define AGAIN_MS 10000
#define MB       (UINT64_C(1) << 20)

/* Keeps LVM from scanning DRBD devices, because a read can block for as long as DRBD waits for its peer. */
#define FILTER "devices { filter=[\"r|/dev/drbd.*|\"] }"

/* The note in the state file holds the data generation, followed by the name of its snapshot:
 * "f1c4d0b9a3e2c450 vg0/files.haven-7.1-20261224-040000". The separator is a question mark until the snapshot
 * is known to exist, because haven-data may be restarted while lvcreate is running. */
#define KEPT  ' '
#define BEGUN '?'

bool drbd_is_kept(const struct data_memory *m)
{
        return strchr(m->note, KEPT) != NULL;
}

/* The snapshot must be forgotten explicitly. DRBD keeps the same data generation until the peer reconnects,
 * so comparing generations would not reveal that the device was written after the snapshot was taken. */
void drbd_keep_again(struct data *d)
{
        char *snapshot = strpbrk(d->memory.note, (char[]){KEPT, BEGUN, '\0'});

        if (snapshot == NULL)
                return;
        *snapshot = '\0';
        data_memory_save(&d->settings, &d->memory);
}

static int note_begun(struct data *d, const struct drbd_keep *k)
{
        char note[DATA_NOTE];

        drbd_keep_again(d);
        text_format(note, sizeof(note), "%s%c%s/%s", d->memory.note[0] ? d->memory.note : "0", BEGUN,
                    k->volume.group, k->name);
        text_copy(d->memory.note, sizeof(d->memory.note), note);
        return data_memory_save(&d->settings, &d->memory);
}

static void note_kept(struct data *d, struct drbd_keep *k)
{
        char *snapshot = strchr(d->memory.note, BEGUN);

        k->told = false;
        /* The device was written in the meantime, so the snapshot is already outdated. */
        if (snapshot == NULL)
                return;
        *snapshot = KEPT;
        data_memory_save(&d->settings, &d->memory);
        data_event(
                d,
                "the data that only this node has is kept as snapshot /dev/%s; 'haven files' shows how to inspect and remove the snapshot",
                snapshot + 1);
}

static enum data_step run(struct data *d, const char *name, char *const argv[])
{
        char *environment[] = {"LC_ALL=C", "LVM_SUPPRESS_FD_WARNINGS=1", NULL};
        int r = data_job_start(d, name, argv, environment);

        if (r == 0)
                return DATA_AGAIN;
        data_text(d, "cannot create a snapshot of the data that only this node has: cannot run %s: %s",
                  argv[0], data_error_text(-r));
        return DATA_FAILED;
}

static enum data_step ask(struct data *d, char *lvm, const struct stat *at)
{
        char which[96];
        char *argv[] = {lvm,
                        "lvs",
                        "--config",
                        FILTER,
                        "--noheadings",
                        "--nosuffix",
                        "--units",
                        "b",
                        "--separator",
                        "/",
                        "-o",
                        "vg_name,lv_name,lv_size,vg_free,pool_lv",
                        "-S",
                        which,
                        NULL};

        snprintf(which, sizeof(which), "lv_kernel_major=%u && lv_kernel_minor=%u", major(at->st_rdev),
                 minor(at->st_rdev));
        return run(d, "lvs", argv);
}

/* Looks for a snapshot that an earlier haven-data process began to create. The snapshot is selected with -S
 * instead of being named, so that lvs does not fail merely because the snapshot is missing. */
static enum data_step ask_for(struct data *d, char *lvm, const char *snapshot)
{
        char which[2 * DRBD_VOLUME_NAME + 32];
        int group = (int)strcspn(snapshot, "/");
        char *argv[] = {lvm, "lvs", "--config",       FILTER, "--noheadings", "--separator",
                        "/", "-o",  "lv_name,origin", "-S",   which,          NULL};

        snprintf(which, sizeof(which), "vg_name=\"%.*s\" && lv_name=\"%s\"", group, snapshot,
                 snapshot + group + (snapshot[group] == '/'));
        return run(d, "lvs of it", argv);
}

static void fail(struct data *d, struct drbd_keep *k, const char *why)
{
        data_text(
                d,
                "split brain: this node has data that the primary lacks, and is not resynchronized because the snapshot of that data failed: %s",
                why);
        if (!k->told)
                data_event(d, "%s", d->is.text);
        k->told = true;
}

/* Processes the result of ask_for(): a line such as "files.haven-7.1-20261224-040000/files", possibly among
 * warnings. A snapshot without an origin is incomplete. */
static void take_begun(struct data *d, struct drbd_keep *k)
{
        if (!WIFEXITED(d->job.status) || WEXITSTATUS(d->job.status) != 0) {
                k->next = data_now_ms() + AGAIN_MS;
                fail(d, k,
                     d->job.said[0] ? d->job.said : "the LVM command 'lvs' failed to list the snapshots");
                return;
        }
        const char *snapshot = strchr(d->memory.note, BEGUN);
        const char *name = snapshot ? strchr(snapshot, '/') : NULL;
        const char *line = name ? strstr(d->job.said, name + 1) : NULL;
        const char *origin = line ? line + strlen(name + 1) : "";

        if (origin[0] == '/' && origin[1] != '\0' && strchr(" \n", origin[1]) == NULL)
                note_kept(d, k);
        else
                drbd_keep_again(d);
}

/* Names the snapshot after the last epoch in which this node was the primary, and the current time. */
static void name_it(const struct data *d, struct drbd_keep *k)
{
        char epoch[DATA_EPOCH_TEXT], date[32];
        time_t now = time(NULL);
        struct tm at;

        strftime(date, sizeof(date), "%Y%m%d-%H%M%S", gmtime_r(&now, &at));
        text_format(k->name, sizeof(k->name), "%.60s.haven-%s-%s", k->volume.name,
                    data_epoch_format(d->memory.led, epoch), date);
}

static enum data_step make(struct data *d, char *lvm, struct drbd_keep *k)
{
        char size[32], origin[2 * DRBD_VOLUME_NAME];
        bool thin = k->volume.pool[0] != '\0';
        char *argv[] = {lvm,
                        "lvcreate",
                        "--config",
                        FILTER,
                        "-y",
                        "-s",
                        "--addtag",
                        "haven",
                        "-n",
                        k->name,
                        thin ? "--setactivationskip" : "-L",
                        thin ? "n" : size,
                        origin,
                        NULL};

        name_it(d, k);
        snprintf(size, sizeof(size), "%" PRIu64 "m", k->room / MB + 1);
        snprintf(origin, sizeof(origin), "%s/%s", k->volume.group, k->volume.name);
        int r = note_begun(d, k);
        if (r != 0) {
                data_text(d, "cannot write the state file %s: %s", d->settings.memory, data_error_text(-r));
                return DATA_FAILED;
        }
        data_text(d, "creating snapshot %s/%s of the data that only this node has", k->volume.group, k->name);
        return run(d, "lvcreate", argv);
}

static enum data_step wait_for_operator(struct data *d, struct drbd_keep *k)
{
        char why[DATA_TEXT];

        text_format(
                why, sizeof(why),
                "%s is not an LVM volume. Back up any data that you need from this node, then run 'drbdadm invalidate %s' here to overwrite the disk with the primary's data",
                d->settings.disk, d->settings.resource);
        fail(d, k, why);
        return DATA_FAILED;
}

enum data_step drbd_keep(struct data *d, struct drbd_keep *k, bool invalidated)
{
        char *lvm = access("/sbin/lvm", X_OK) == 0 ? "/sbin/lvm" : "/usr/sbin/lvm";
        struct stat at;

        if (!d->settings.keep || drbd_is_kept(&d->memory))
                return DATA_DONE;
        if (!drbd_volume_find(d->settings.disk, &at)) {
                k->told &= !invalidated;
                return invalidated ? DATA_DONE : wait_for_operator(d, k);
        }
        char *begun = strchr(d->memory.note, BEGUN);
        if (begun == NULL && k->room != 0)
                return make(d, lvm, k);
        if (data_now_ms() < k->next)
                return DATA_FAILED; /* The status text already has the reason. */
        if (begun != NULL)
                return ask_for(d, lvm, begun + 1);
        k->next = data_now_ms() + AGAIN_MS;
        return ask(d, lvm, &at);
}

static void take_volume(struct data *d, struct drbd_keep *k, uint64_t differs)
{
        char why[DATA_TEXT];

        if (!drbd_volume_read(d->job.said, &k->volume)) {
                fail(d, k,
                     d->job.said[0]
                             ? d->job.said
                             : "the LVM command 'lvs' does not list the DRBD backing disk as a logical volume");
                return;
        }
        k->room = k->volume.pool[0] ? 1 : drbd_volume_room(&k->volume, differs);
        if (k->room != 0)
                return;
        text_format(
                why, sizeof(why),
                "volume group %s has %" PRIu64 " MB free, and %" PRIu64
                " MB are needed. Free some space in the volume group, or set 'keep = no' in haven.conf to overwrite this node's data without a snapshot",
                k->volume.group, k->volume.spare / MB, drbd_volume_least(&k->volume, differs) / MB + 1);
        fail(d, k, why);
}

void drbd_keep_take(struct data *d, struct drbd_keep *k, uint64_t differs)
{
        if (strcmp(d->job.name, "lvs") == 0) {
                take_volume(d, k, differs);
                return;
        }
        if (strcmp(d->job.name, "lvs of it") == 0) {
                take_begun(d, k);
                return;
        }
        k->room = 0;
        if (WIFEXITED(d->job.status) && WEXITSTATUS(d->job.status) == 0) {
                note_kept(d, k);
                return;
        }
        drbd_keep_again(d);
        fail(d, k, d->job.said[0] ? d->job.said : "lvcreate failed");
}
