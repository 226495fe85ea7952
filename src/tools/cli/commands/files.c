/* `haven files`: lists the quarantined files of the mirrored directories on this node. With --force or
 * --accept-loss, the command instead records the operator's decision in the mirror's directory, where
 * haven-mirror reads it. The command therefore does not require a running havend. */
#include "tools/cli/offline.h"

#include "base/text.h"
#include "tools/cli/json_result.h"
#include "resource/mirror/fs/private_mount.h"
#include "resource/mirror/request/format.h"

#include <errno.h>
#include <fts.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PLACES 2

/* Builds the two possible paths of the quarantine directory for the mirrored directory `path`. The quarantine
 * is inside the mirrored directory if that is a mount point, and otherwise next to it (src/resource/mirror/fs/tree.h).
 * Both paths can exist, for example if the directory's disk was not mounted for some time. */
static void name_places(const char *path, char aside[static PLACES][PATH_MAX])
{
        const char *name = strrchr(path, '/') + 1;

        text_format(aside[0], PATH_MAX, "%s/.haven/aside", path);
        text_format(aside[1], PATH_MAX, "%.*s.haven/%s/aside", (int)(name - path), path, name);
}

static int by_name(const FTSENT **a, const FTSENT **b)
{
        return strcmp((*a)->fts_name, (*b)->fts_name);
}

struct found {
        unsigned long long files, bytes;
};

static void list(const char *aside, json_t *to, struct found *found)
{
        char *paths[] = {(char *)aside, NULL};
        FTS *walk = fts_open(paths, FTS_PHYSICAL | FTS_NOCHDIR, by_name);

        for (FTSENT *e; walk && (e = fts_read(walk));) {
                if (e->fts_info == FTS_D || e->fts_info == FTS_DP || e->fts_level < 1)
                        continue;
                long long size = e->fts_statp ? (long long)e->fts_statp->st_size : 0;
                found->files++;
                found->bytes += (unsigned long long)size;
                if (to) {
                        json_array_append_new(to,
                                              request_set_name(json_pack("{s:I}", "size", (json_int_t)size),
                                                               "path", e->fts_path));
                        continue;
                }
                printf("  %12lld  ", size);
                text_print(stdout, e->fts_path);
                fputc('\n', stdout);
        }
        if (walk)
                fts_close(walk);
}

static enum cli_status show(const struct config_resource *r, json_t *all)
{
        char aside[PLACES][PATH_MAX];
        json_t *files = all ? json_array() : NULL;
        struct found found = {0};
        const char *first = "";

        if (!all)
                printf("%s\n", r->name);
        name_places(r->name, aside);
        for (int i = 0; i < PLACES; i++) {
                if (access(aside[i], R_OK | X_OK) == 0) {
                        list(aside[i], files, &found);
                        first = first[0] ? first : aside[i];
                } else if (errno == EACCES) {
                        json_decref(files);
                        return cli_fail("cannot read %s: permission denied; run as root", aside[i]);
                }
        }
        if (all)
                json_array_append_new(
                        all, json_pack("{s:s, s:s, s:o}", "mirror", r->name, "aside", first, "files", files));
        else if (found.files)
                printf("  %llu quarantined files, %llu bytes. These files contain changes that never reached the active node.\n"
                       "  To restore a file, copy it into %s on the active node. You can delete the files "
                       "that you do not need.\n",
                       found.files, found.bytes, r->name);
        else
                puts("  no quarantined files (files with changes that never reached the active node) on this node");
        return CLI_DONE;
}

static enum cli_status order(const char *path, const char *word)
{
        int error = apart_order(path, word);

        return error ? cli_fail("cannot apply --force or --accept-loss to mirror %s: %s%s", path,
                                strerror(-error), error == -EPERM ? "; run as root" : "")
                     : CLI_DONE;
}

static bool is_order(const struct arguments *a)
{
        return a->given[OPTION_FORCE] || a->given[OPTION_ACCEPT_LOSS];
}

static bool is_wanted(const struct arguments *a, const struct config_resource *r)
{
        size_t n = a->count ? strlen(a->word[0]) : 0;

        while (n > 1 && a->word[0][n - 1] == '/')
                n--;
        return (r->kind == RESOURCE_MIRROR || (r->kind == RESOURCE_DRBD && !is_order(a))) &&
               (a->count == 0 || (strlen(r->name) == n && strncmp(r->name, a->word[0], n) == 0));
}

enum cli_status command_files(const struct command *command, const struct arguments *a)
{
        bool orders = is_order(a);
        enum cli_status status = CLI_DONE;
        size_t count = 0;

        if (orders && a->count == 0)
                return command_usage_error(
                        command,
                        "--force and --accept-loss require a DIRECTORY: specify the path of the mirrored directory");
        if (a->given[OPTION_JSON] && (orders || a->given[OPTION_RECEIVER]) && !result_begin())
                return CLI_NOT_DONE;
        struct config *c = offline_config_at(NULL);
        if (c && a->given[OPTION_RECEIVER]) {
                status = files_print_receiver(c, a->value[OPTION_RECEIVER]);
                config_free(c);
                return status;
        }
        json_t *all = a->given[OPTION_JSON] && !orders ? json_array() : NULL;
        for (size_t g = 0; c && g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++) {
                        const struct config_resource *r = &c->group[g].resource[i];
                        if (!is_wanted(a, r))
                                continue;
                        count++;
                        if (orders)
                                status = result_changed_if_done(
                                        order(r->name, a->given[OPTION_FORCE] ? "new" : "take"));
                        else if ((r->kind == RESOURCE_DRBD ? files_show_snapshots(&c->group[g], r, all)
                                                           : show(r, all)) != CLI_DONE)
                                status = CLI_NOT_DONE;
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
                                          c->path, orders ? "" : " or drbd", a->word[0])
                                : cli_fail(
                                          "%s has no mirror (replicated directory); to add one, write 'mirror /srv/www { }' in a group",
                                          c->path);
        config_free(c);
        return c ? status : CLI_NOT_DONE;
}
