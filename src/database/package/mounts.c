/* Finds the missing mounts of a database (mounts.h). A mount is expected if it has held the data, or if
 * /etc/fstab lists it for the data directory. */
#include "database/package/mounts.h"

#include "base/path.h"
#include "base/system/mount_table.h"
#include "base/text.h"

#include <limits.h>
#include <mntent.h>
#include <stdlib.h>
#include <string.h>

static char missing[DATA_TEXT_SIZE];

/* Resolves the symbolic links in the part of `path` that exists. */
static void resolve_path(const char *path, char real[static PATH_MAX])
{
        char existing[PATH_MAX];

        text_copy(existing, sizeof(existing), path);
        for (char *slash; !realpath(existing, real); *slash = '\0')
                if ((slash = strrchr(existing, '/')) == nullptr || slash == existing) {
                        text_copy(real, PATH_MAX, path);
                        return;
                }
        text_copy(real + strlen(real), PATH_MAX - strlen(real), path + strlen(existing));
}

static void record_mount_point(struct data_context *d, const struct mount_table *t, const char *data)
{
        const char *point = "";

        for (const struct mount_entry *e = t->entry; e < t->entry + t->count; e++)
                if (strcmp(e->point, "/") != 0 && path_is_within(data, e->point) &&
                    strlen(e->point) > strlen(point))
                        point = e->point;
        if (strcmp(point, d->persistent.mount) != 0 && strlen(point) < sizeof(d->persistent.mount)) {
                text_copy(d->persistent.mount, sizeof(d->persistent.mount), point);
                (void)data_state_save(&d->settings, &d->persistent);
        }
}

static void find_missing_fstab_entry(const struct mount_table *t, const char *data)
{
        FILE *fstab = setmntent("/etc/fstab", "re");
        char point[PATH_MAX];

        for (const struct mntent *e; fstab && !missing[0] && (e = getmntent(fstab)) != nullptr;) {
                text_copy(point, sizeof(point), e->mnt_dir);
                for (size_t n = strlen(point); n > 0 && point[n - 1] == '/'; n--)
                        point[n - 1] = '\0';
                if (point[0] != '/' || mount_find_by_path(t, point) || !path_is_within(data, point))
                        continue;
                text_format(missing, sizeof(missing),
                            "waiting for %s, which is not mounted; mount it, or remove it from /etc/fstab",
                            point);
        }
        if (fstab)
                endmntent(fstab);
}

void data_mounts_inspect(struct data_context *d)
{
        static pid_t examined; /* The server whose verified data needs no further examination. */
        bool verified = d->observed.data == DATA_REPLICA_VERIFIED;
        char data[PATH_MAX];
        struct mount_table t;

        if (d->settings.disk[0] || (verified && examined != 0 && examined == d->inspection.pid) ||
            mount_table_read("/proc/self/mountinfo", &t) != 0)
                return;
        examined = verified ? d->inspection.pid : 0;
        missing[0] = '\0';
        resolve_path(d->settings.data, data);
        if (verified)
                record_mount_point(d, &t, data);
        /* A server that is running is left alone, unless it has lost its disk. Verified data is the right
         * data, whatever /etc/fstab says about its directory. */
        if (d->inspection.pid == 0 && !verified)
                find_missing_fstab_entry(&t, data);
        if (!missing[0] && d->persistent.mount[0] && !mount_find_by_path(&t, d->persistent.mount))
                text_format(
                        missing, sizeof(missing),
                        "waiting for %s, which held the data and is not mounted; mount it, or run 'haven database rebuild %s %s'",
                        d->persistent.mount, d->settings.group, d->settings.node[d->settings.self].name);
        mount_table_free(&t);
        /* The missing disk might have the database with which the cluster should begin. */
        if (missing[0] && !data_state_node_ever_had_data(&d->persistent))
                d->observed.data = DATA_REPLICA_UNKNOWN;
}

bool data_mounts_are_missing(struct data_context *d)
{
        if (missing[0])
                data_set_status(d, "%s", missing);
        return missing[0] != '\0';
}

bool data_mounts_forget(struct data_context *d)
{
        const struct data_persistent_state before = d->persistent;

        if (!missing[0])
                return true;
        d->persistent.mount[0] = '\0';
        data_mounts_inspect(d);
        if (data_mounts_are_missing(d))
                d->persistent = before;
        else
                (void)data_state_save(&d->settings, &d->persistent);
        return missing[0] == '\0';
}
