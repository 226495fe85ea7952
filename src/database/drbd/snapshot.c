/* Preserves the data that only this node has after a split brain or an operator's choice of other data.
 * If the backing disk is a logical volume, haven-data creates a snapshot before DRBD overwrites the disk. Only an operator removes the snapshot. */
#include "database/drbd/drbd.h"

#include "base/text.h"
#include "database/error_text.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <time.h>
#include <unistd.h>

#define RETRY_DELAY_MS 10000
#define MB             (UINT64_C(1) << 20)

/* Keeps LVM from scanning DRBD devices, because a read can block for as long as DRBD waits for its peer. */
#define LVM_DEVICE_FILTER "devices { filter=[\"r|/dev/drbd.*|\"] }"

/* The field `note` of the state file holds DRBD's generation identifier of the data, followed by the name of
 * the LVM snapshot of that data: "f1c4d0b9a3e2c450 vg0/files.haven-7.1-20261224-040000". The separator is a
 * question mark until the snapshot is known to exist, because haven-data may be restarted while lvcreate is
 * running. */
#define SEPARATOR_SNAPSHOT_DONE    ' '
#define SEPARATOR_SNAPSHOT_STARTED '?'

bool drbd_snapshot_exists(const struct data_persistent_state *m)
{
        return strchr(m->note, SEPARATOR_SNAPSHOT_DONE) != nullptr;
}

/* The snapshot's name must be removed from the state file as soon as the device is writable. DRBD keeps the
 * same data generation until the peer reconnects, so comparing generations would not reveal that the device
 * was written after the snapshot was taken. */
void drbd_snapshot_forget(struct data_context *d)
{
        char *snapshot = strpbrk(d->persistent.note,
                                 (char[]){SEPARATOR_SNAPSHOT_DONE, SEPARATOR_SNAPSHOT_STARTED, '\0'});

        if (snapshot == nullptr)
                return;
        *snapshot = '\0';
        (void)data_state_save(&d->settings, &d->persistent);
}

static int record_snapshot_started(struct data_context *d, const struct drbd_snapshot *snapshot)
{
        char note[DATA_ENGINE_NOTE_SIZE];

        drbd_snapshot_forget(d);
        text_format(note, sizeof(note), "%s%c%s/%s", d->persistent.note[0] ? d->persistent.note : "0",
                    SEPARATOR_SNAPSHOT_STARTED, snapshot->volume.group, snapshot->name);
        text_copy(d->persistent.note, sizeof(d->persistent.note), note);
        return data_state_save(&d->settings, &d->persistent);
}

static void record_snapshot_created(struct data_context *d, struct drbd_snapshot *k)
{
        char *snapshot = strchr(d->persistent.note, SEPARATOR_SNAPSHOT_STARTED);

        k->failure_logged = false;
        /* drbd_snapshot_forget() has removed the name, because the device became writable meanwhile. The
         * snapshot is already outdated. */
        if (snapshot == nullptr)
                return;
        *snapshot = SEPARATOR_SNAPSHOT_DONE;
        (void)data_state_save(&d->settings, &d->persistent);
        data_log_event(
                d,
                "the data that only this node has is kept as snapshot /dev/%s; 'haven files' shows how to inspect and remove the snapshot",
                snapshot + 1);
}

static enum data_step_result start_lvm_job(struct data_context *d, const char *name, char *const argv[])
{
        char *environment[] = {"LC_ALL=C", "LVM_SUPPRESS_FD_WARNINGS=1", nullptr};
        int r = data_job_start(d, name, argv, environment);

        if (r == 0)
                return DATA_STEP_PENDING;
        return data_fail_step(
                d, "cannot create a snapshot of the data that only this node has: cannot run %s: %s", argv[0],
                data_error_text(-r));
}

static enum data_step_result query_volume(struct data_context *d, char *lvm, const struct stat *at)
{
        char which[96];
        char *argv[] = {lvm,
                        "lvs",
                        "--config",
                        LVM_DEVICE_FILTER,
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
                        nullptr};

        snprintf(which, sizeof(which), "lv_kernel_major=%u && lv_kernel_minor=%u", major(at->st_rdev),
                 minor(at->st_rdev));
        return start_lvm_job(d, "lvs", argv);
}

/* Looks for a snapshot that an earlier haven-data process began to create. The snapshot is selected with -S
 * instead of being named, so that lvs does not fail merely because the snapshot is missing. */
static enum data_step_result query_snapshot(struct data_context *d, char *lvm, const char *snapshot)
{
        char which[2 * DRBD_VOLUME_NAME_SIZE + 32];
        int group = (int)strcspn(snapshot, "/");
        char *argv[] = {lvm,           "lvs",  "--config", LVM_DEVICE_FILTER, "--noheadings",
                        "--separator", "/",    "-o",       "lv_name,origin",  "-S",
                        which,         nullptr};

        snprintf(which, sizeof(which), "vg_name=\"%.*s\" && lv_name=\"%s\"", group, snapshot,
                 snapshot + group + (snapshot[group] == '/'));
        return start_lvm_job(d, "lvs of it", argv);
}

static void report_snapshot_failure(struct data_context *d, struct drbd_snapshot *snapshot, const char *why)
{
        data_set_status(d, "%s, and is not resynchronized because the snapshot of that data failed: %s",
                        snapshot->whole ? "this node has data from before an operator chose the group's data"
                                        : "split brain: this node has data that the primary lacks",
                        why);
        if (!snapshot->failure_logged)
                data_log_event(d, "%s", d->observed.text);
        snapshot->failure_logged = true;
}

/* Processes the result of query_snapshot(): a line such as "files.haven-7.1-20261224-040000/files", possibly
 * among warnings. A snapshot without an origin is incomplete. */
static void handle_snapshot_query_result(struct data_context *d, struct drbd_snapshot *k)
{
        if (d->job.status != 0) {
                k->retry_at = data_now_ms() + RETRY_DELAY_MS;
                report_snapshot_failure(d, k,
                                        d->job.output_tail[0]
                                                ? d->job.output_tail
                                                : "the LVM command 'lvs' failed to list the snapshots");
                return;
        }
        const char *snapshot = strchr(d->persistent.note, SEPARATOR_SNAPSHOT_STARTED);
        const char *name = snapshot ? strchr(snapshot, '/') : nullptr;
        const char *line = name ? strstr(d->job.output_tail, name + 1) : nullptr;
        const char *origin = line ? line + strlen(name + 1) : "";

        if (origin[0] == '/' && origin[1] != '\0' && strchr(" \n", origin[1]) == nullptr)
                record_snapshot_created(d, k);
        else
                drbd_snapshot_forget(d);
}

/* Names the snapshot after the last epoch in which this node was the primary, and the current time. */
static void choose_snapshot_name(const struct data_context *d, struct drbd_snapshot *snapshot)
{
        char epoch[DATA_EPOCH_TEXT_SIZE], date[32];
        time_t now = time(nullptr);
        struct tm at;

        strftime(date, sizeof(date), "%Y%m%d-%H%M%S", gmtime_r(&now, &at));
        text_format(snapshot->name, sizeof(snapshot->name), "%.60s.haven-%s-%s", snapshot->volume.name,
                    data_epoch_format(d->persistent.led, epoch), date);
}

static enum data_step_result start_lvcreate(struct data_context *d, char *lvm, struct drbd_snapshot *snapshot)
{
        char size[32], origin[2 * DRBD_VOLUME_NAME_SIZE];
        bool thin = snapshot->volume.pool[0] != '\0';
        char *argv[] = {lvm,
                        "lvcreate",
                        "--config",
                        LVM_DEVICE_FILTER,
                        "-y",
                        "-s",
                        "--addtag",
                        "haven",
                        "-n",
                        snapshot->name,
                        thin ? "--setactivationskip" : "-L",
                        thin ? "n" : size,
                        origin,
                        nullptr};

        choose_snapshot_name(d, snapshot);
        snprintf(size, sizeof(size), "%" PRIu64 "m", snapshot->size / MB + 1);
        snprintf(origin, sizeof(origin), "%s/%s", snapshot->volume.group, snapshot->volume.name);
        int r = record_snapshot_started(d, snapshot);
        if (r != 0)
                return data_fail_state_write(d, r);
        data_set_status(d, "creating snapshot %s/%s of the data that only this node has",
                        snapshot->volume.group, snapshot->name);
        return start_lvm_job(d, "lvcreate", argv);
}

static enum data_step_result report_snapshot_needs_lvm(struct data_context *d, struct drbd_snapshot *snapshot)
{
        data_set_status(
                d,
                "%sthis copy might have writes that the primary lacks. Save them as haven-volume(8) describes, then run 'haven volume rebuild %s %s --accept-loss'",
                snapshot->whole ? "" : "split brain: ", d->settings.group,
                d->settings.node[d->settings.self].name);
        if (!snapshot->failure_logged)
                data_log_event(d, "%s", d->observed.text);
        snapshot->failure_logged = true;
        return DATA_STEP_FAILED;
}

enum data_step_result drbd_snapshot_create(struct data_context *d, struct drbd_snapshot *snapshot,
                                           bool invalidated)
{
        char *lvm = access("/sbin/lvm", X_OK) == 0 ? "/sbin/lvm" : "/usr/sbin/lvm";
        struct stat at;

        if (!d->settings.keep || drbd_snapshot_exists(&d->persistent))
                return DATA_STEP_DONE;
        if (!drbd_disk_is_lvm_volume(d->settings.disk, &at)) {
                snapshot->failure_logged &= !invalidated;
                return invalidated ? DATA_STEP_DONE : report_snapshot_needs_lvm(d, snapshot);
        }
        char *begun = strchr(d->persistent.note, SEPARATOR_SNAPSHOT_STARTED);
        if (begun == nullptr && snapshot->size != 0)
                return start_lvcreate(d, lvm, snapshot);
        if (data_now_ms() < snapshot->retry_at)
                return DATA_STEP_FAILED; /* The status text already has the reason. */
        if (begun != nullptr)
                return query_snapshot(d, lvm, begun + 1);
        snapshot->retry_at = data_now_ms() + RETRY_DELAY_MS;
        return query_volume(d, lvm, &at);
}

static void handle_volume_query_result(struct data_context *d, struct drbd_snapshot *snapshot,
                                       uint64_t differs)
{
        char why[DATA_TEXT_SIZE];

        if (!drbd_volume_parse(d->job.output_tail, &snapshot->volume)) {
                report_snapshot_failure(
                        d, snapshot,
                        d->job.output_tail[0]
                                ? d->job.output_tail
                                : "the LVM command 'lvs' does not list the DRBD backing disk as a logical volume");
                return;
        }
        if (snapshot->whole)
                differs = snapshot->volume.size;
        snapshot->size = snapshot->volume.pool[0] ? 1 : drbd_snapshot_size(&snapshot->volume, differs);
        if (snapshot->size != 0)
                return;
        text_format(
                why, sizeof(why),
                "volume group %s has %" PRIu64 " MB free, and %" PRIu64
                " MB are needed. Free some space in the volume group, or set 'keep = no' in haven.conf to overwrite this node's data without a snapshot",
                snapshot->volume.group, snapshot->volume.group_free_bytes / MB,
                drbd_snapshot_min_size(&snapshot->volume, differs) / MB + 1);
        report_snapshot_failure(d, snapshot, why);
}

void drbd_snapshot_handle_job_result(struct data_context *d, struct drbd_snapshot *snapshot, uint64_t differs)
{
        if (strcmp(d->job.name, "lvs") == 0) {
                handle_volume_query_result(d, snapshot, differs);
                return;
        }
        if (strcmp(d->job.name, "lvs of it") == 0) {
                handle_snapshot_query_result(d, snapshot);
                return;
        }
        snapshot->size = 0;
        if (d->job.status == 0) {
                record_snapshot_created(d, snapshot);
                return;
        }
        drbd_snapshot_forget(d);
        report_snapshot_failure(d, snapshot, d->job.output_tail[0] ? d->job.output_tail : "lvcreate failed");
}
