/* The part of `haven check` that scans a mirrored directory and warns about content that cannot be replicated
 * like ordinary files, such as databases and disk images that are in use. */
#include "tools/cli/offline.h"

#include "base/cleanup.h"
#include "base/path.h"
#include "base/system/mount_table.h"
#include "base/text.h"
#include "resource/mirror/ipc.h"
#include "resource/mirror/scan/detect.h"
#include "resource/mirror/scan/pattern.h"

#include <fcntl.h>
#include <fts.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Maximum number of files and directories that `haven check` examines in a mirrored directory, so that a
 * large tree does not keep the user waiting. */
#define SCAN_ENTRIES_MAX 10000
/* disk images and SQLite files smaller than this many bytes cause no warning */
#define WARN_FILE_SIZE_MIN 1048576

static bool is_disk_image_in_use(const FTSENT *e)
{
        if (!S_ISREG(e->fts_statp->st_mode) || e->fts_statp->st_size < WARN_FILE_SIZE_MIN)
                return false;
        auto_close int fd = open(e->fts_accpath, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

        return fd != -1 && detect_active_vm_image(fd);
}

static bool is_sqlite_database(const FTSENT *e)
{
        static const char magic[] = "SQLite format 3";
        char header[sizeof(magic)];

        if (e->fts_statp->st_size < WARN_FILE_SIZE_MIN)
                return false;
        auto_close int fd = open(e->fts_accpath, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

        return fd != -1 && read(fd, header, sizeof(header)) == sizeof(header) &&
               memcmp(header, magic, sizeof(magic)) == 0;
}

static void print_file_warning(const char *tree, const char *path, const char *what)
{
        char text[PATH_MAX];

        text_copy(text, sizeof(text), path);
        text_sanitize(text);
        fprintf(stderr, "on this machine: mirror %s: %s %s\n", tree, text, what);
}

/* The mount table is used, because the walk of a large tree ends before it has seen every entry. */
static void check_mount_points(const char *tree, const char *exclude)
{
        char root[PATH_MAX], inside[2 * PATH_MAX];
        struct mount_table t;

        if (!realpath(tree, root) || mount_table_read("/proc/self/mountinfo", &t) < 0)
                return;
        size_t n = strlen(root);
        for (const struct mount_entry *e = t.entry; e < t.entry + t.count; e++) {
                if (!path_is_within(e->point, root) || !e->point[n] || e != mount_find_by_path(&t, e->point))
                        continue;
                text_format(inside, sizeof(inside), "%s/" PATTERN_ANY_NAME, e->point + n + 1);
                if (!pattern_excludes(exclude, inside, false))
                        print_file_warning(tree, e->point,
                                           MOUNT_POINT_MESSAGE
                                           "; unmount it, or add it to the setting exclude");
        }
        mount_table_free(&t);
}

/* Names the patterns for which write_protect_is_possible() fails. */
static void check_write_protection(const char *tree, const char *exclude)
{
        char dir[PATH_MAX];
        struct stat st;

        for (const char *at = exclude; pattern_next_directory(exclude, &at, dir, sizeof(dir));) {
                if (dir[0] && (!pattern_excludes(exclude, dir, true) ||
                               (lstat(PATH_FORMAT("%s/%s", tree, dir), &st) == 0 && S_ISDIR(st.st_mode))))
                        continue;
                const char *pattern = at - 1;
                while (pattern > exclude && pattern[-1] != '\n')
                        pattern--;
                print_file_warning(
                        tree, PATH_FORMAT("exclude \"%.*s\"", (int)(at - 1 - pattern), pattern),
                        "turns off the replica's write protection, so local changes are only undone afterward; prefer patterns such as \"/logs/*\"");
        }
}

void cli_check_mirror_contents(const struct config_resource *mirror)
{
        const char *path = mirror->name;
        struct mirror_options options;
        char *const paths[] = {(char *)path, NULL};
        FTS *tree = fts_open(paths, FTS_PHYSICAL | FTS_XDEV | FTS_NOCHDIR, NULL);
        FTSENT *e;

        mirror_options_from_config(&mirror->mirror.options, &options);
        check_mount_points(path, options.exclude);
        check_write_protection(path, options.exclude);
        for (int i = 0; tree && i < SCAN_ENTRIES_MAX && (e = fts_read(tree)) != NULL; i++) {
                bool directory = e->fts_info == FTS_D;
                if ((directory && strcmp(e->fts_name, ".haven") == 0) || /* skip haven's own working files */
                    (e->fts_level > 0 &&
                     pattern_excludes_entry(options.exclude, e->fts_path + strlen(path) + 1, directory))) {
                        fts_set(tree, e, FTS_SKIP);
                } else if (e->fts_info == FTS_F && is_disk_image_in_use(e)) {
                        print_file_warning(path, e->fts_path, ACTIVE_VM_IMAGE_MESSAGE);
                } else if (e->fts_info == FTS_F && is_sqlite_database(e)) {
                        print_file_warning(
                                path, e->fts_path,
                                "is an SQLite database; haven replicates it from temporary snapshots, which need free "
                                "disk space; see BUSY FILES in haven-mirror(5)");
                } else if (e->fts_info == FTS_D && detect_database_directory(AT_FDCWD, e->fts_path)) {
                        print_file_warning(path, e->fts_path, DATABASE_DIRECTORY_MESSAGE);
                        fts_set(tree, e, FTS_SKIP);
                }
        }
        if (tree)
                fts_close(tree);
}
