/* `haven files`: lists the quarantined files of this node's mirrored directories, that is, files whose
 * changes never reached the active node. With --force or --accept-loss, the command instead stores that
 * instruction in an extended attribute of the mirrored directory, where haven-mirror reads it. The command
 * therefore does not require a running havend. */
#include "tools/cli/offline.h"

#include "api/print.h"
#include "base/text.h"
#include "resource/mirror/fs/private_mount.h"
#include "resource/mirror/request/format.h"
#include "tools/cli/json_result.h"

#include <errno.h>
#include <fts.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define QUARANTINE_PATH_COUNT 2

/* Builds the two possible paths of the quarantine directory for the mirrored directory `path`. The quarantine
 * holds files whose changes never reached the active node. It is inside the mirrored directory if that is a
 * mount point, and otherwise next to it (src/resource/mirror/fs/tree.h). Both paths can exist, for example if
 * the directory's disk was not mounted for some time. */
static void build_quarantine_paths(const char *path, char quarantine[static QUARANTINE_PATH_COUNT][PATH_MAX])
{
        const char *name = strrchr(path, '/') + 1;

        text_format(quarantine[0], PATH_MAX, "%s/.haven/aside", path);
        text_format(quarantine[1], PATH_MAX, "%.*s.haven/%s/aside", (int)(name - path), path, name);
}

static int compare_by_name(const FTSENT **a, const FTSENT **b)
{
        return strcmp((*a)->fts_name, (*b)->fts_name);
}

struct file_totals {
        unsigned long long files, bytes;
};

static void list_quarantined_files(const char *quarantine, json_t *to, struct file_totals *found)
{
        char *paths[] = {(char *)quarantine, NULL};
        FTS *walk = fts_open(paths, FTS_PHYSICAL | FTS_NOCHDIR, compare_by_name);

        for (FTSENT *e; walk && (e = fts_read(walk));) {
                if (e->fts_info == FTS_D || e->fts_info == FTS_DP || e->fts_level < 1)
                        continue;
                long long size = e->fts_statp ? (long long)e->fts_statp->st_size : 0;
                found->files++;
                found->bytes += (unsigned long long)size;
                if (to) {
                        json_array_append_new(
                                to, request_set_file_name(json_pack("{s:I}", "size", (json_int_t)size),
                                                          "path", e->fts_path));
                        continue;
                }
                print_line(stdout, 0, "  %12lld  %s", size, e->fts_path);
        }
        if (walk)
                fts_close(walk);
}

static enum cli_status show_mirror_quarantine(const struct config_resource *r, json_t *all)
{
        char quarantine[QUARANTINE_PATH_COUNT][PATH_MAX];
        json_t *files = all ? json_array() : NULL;
        struct file_totals found = {0};
        const char *first = "";

        if (!all)
                printf("%s\n", r->name);
        build_quarantine_paths(r->name, quarantine);
        for (int i = 0; i < QUARANTINE_PATH_COUNT; i++) {
                if (access(quarantine[i], R_OK | X_OK) == 0) {
                        list_quarantined_files(quarantine[i], files, &found);
                        first = first[0] ? first : quarantine[i];
                } else if (errno == EACCES) {
                        json_decref(files);
                        return cli_fail("cannot read %s: permission denied; run as root", quarantine[i]);
                }
        }
        if (all)
                json_array_append_new(
                        all, json_pack("{s:s, s:s, s:o}", "mirror", r->name, "aside", first, "files", files));
        else if (found.files)
                printf("  %llu quarantined files, %llu bytes. These files contain changes that never reached the active node.\n"
                       "  Run 'haven mirror restore --quarantined %s' or 'haven mirror discard %s'.\n",
                       found.files, found.bytes, r->name, r->name);
        else
                puts("  no quarantined files on this node");
        return CLI_OK;
}

static enum cli_status store_mirror_command(const char *path, const char *word)
{
        int error = mirror_set_command_xattr(path, word);

        return error ? cli_fail("cannot apply --force or --accept-loss to mirror %s: %s%s", path,
                                strerror(-error), error == -EPERM ? "; run as root" : "")
                     : CLI_OK;
}

static bool has_force_or_accept_loss(const struct arguments *a)
{
        return a->given[OPTION_FORCE] || a->given[OPTION_ACCEPT_LOSS];
}

static bool is_resource_selected(const struct arguments *a, const struct config_resource *r)
{
        size_t n = a->count ? strlen(a->positional[0]) : 0;

        while (n > 1 && a->positional[0][n - 1] == '/')
                n--;
        return (r->kind == RESOURCE_MIRROR || (r->kind == RESOURCE_DRBD && !has_force_or_accept_loss(a))) &&
               (a->count == 0 || (strlen(r->name) == n && strncmp(r->name, a->positional[0], n) == 0));
}

enum cli_status command_files(const struct command *command, const struct arguments *a)
{
        bool orders = has_force_or_accept_loss(a);
        enum cli_status status = CLI_OK;
        size_t count = 0;

        if (orders && a->count == 0)
                return command_usage_error(
                        command,
                        "--force and --accept-loss require a DIRECTORY: specify the path of the mirrored directory");
        if (a->given[OPTION_JSON] && (orders || a->given[OPTION_RECEIVER]) && !cli_result_begin())
                return CLI_FAILED;
        struct config *c = cli_load_config_file(NULL);
        if (c && a->given[OPTION_RECEIVER]) {
                status = cli_print_receiver_config(c, a->value[OPTION_RECEIVER]);
                config_free(c);
                return status;
        }
        json_t *all = a->given[OPTION_JSON] && !orders ? json_array() : NULL;
        for (size_t g = 0; c && g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++) {
                        const struct config_resource *r = &c->group[g].resource[i];
                        if (!is_resource_selected(a, r))
                                continue;
                        count++;
                        if (orders)
                                status = cli_result_mark_changed_if_ok(store_mirror_command(
                                        r->name, a->given[OPTION_FORCE] ? "new" : "take"));
                        else if ((r->kind == RESOURCE_DRBD ? cli_show_drbd_snapshots(&c->group[g], r, all)
                                                           : show_mirror_quarantine(r, all)) != CLI_OK)
                                status = CLI_FAILED;
                }
        if (all) {
                json_dumpf(all, stdout, JSON_INDENT(2));
                fputc('\n', stdout);
        }
        json_decref(all);
        if (c && count == 0)
                status =
                        a->count
                                ? cli_fail(
                                          "%s has no mirror%s section named %s; 'haven files' without an argument lists the names",
                                          c->path, orders ? "" : " or drbd", a->positional[0])
                                : cli_fail(
                                          "%s has no mirror; to add one, write 'mirror /srv/www { }' in a group",
                                          c->path);
        config_free(c);
        return c ? status : CLI_FAILED;
}
