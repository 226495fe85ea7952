/* Saves copies of valid ldirectord files in the run directory, and rebuilds a director's list of services and
 * real servers from those copies. */
#include "resource/types/director/file_cache.h"

#include "base/file.h"
#include "state/paths.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Returns the path at which a copy of an ldirectord file is saved, or NULL if the path is too long. The first
 * line of a saved file is a comment with the path of the original. */
static const char *cached_file_path(const struct resource *r, size_t number, char path[static PATH_SIZE])
{
        int n = snprintf(path, PATH_SIZE, "%s/director.%s.%s.file%zu", r->context->setup.run_dir, r->group,
                         r->config.name, number);

        return n < PATH_SIZE ? path : NULL;
}

static int write_cached_file(const struct plan_file *f, const char *to)
{
        char *whole;
        int n = asprintf(&whole, "# %s\n%s", f->path, f->text);

        if (n < 0)
                return -ENOMEM;
        int error = file_replace(to, whole, (size_t)n, 0600);
        free(whole);
        return error;
}

void director_file_cache_save(const struct resource *r, struct director_plan *p)
{
        size_t left = PLAN_KEPT_FILE_TEXT_MAX;
        char path[PATH_SIZE];

        for (size_t i = 0; i < p->file_count; i++) {
                struct plan_file *f = &p->file[i];
                size_t size = f->text ? strlen(f->text) : SIZE_MAX;
                if (cached_file_path(r, i, path) && (size > left || write_cached_file(f, path) < 0))
                        unlink(path);
                left -= size > left ? 0 : size;
                free(f->text);
                f->text = NULL;
        }
}

static bool is_cached_copy_of(const char *path, const char *of_path)
{
        char line[PATH_SIZE + 4];

        (void)file_read_line(path, line, sizeof(line));
        return strncmp(line, "# ", 2) == 0 && strcmp(line + 2, of_path) == 0;
}

/* Parses the saved copies of the ldirectord files. The resulting plan then gets the paths of the original
 * files, so that the originals and not the copies are monitored for changes. */
bool director_file_cache_load(const struct resource *r, const struct config_director *config,
                              struct director_plan *plan)
{
        struct config_director before = *config;
        char path[PATH_SIZE], why[PLAN_ERROR_SIZE];
        struct director_plan kept = {0};
        size_t count = plan->file_count, n = 0;
        bool good = count > 0;

        before.prepared_plan = NULL;
        before.ldirectord = calloc(count + 1, sizeof(*before.ldirectord));
        for (; before.ldirectord && good && n < count; n += good) {
                good = cached_file_path(r, n, path) && is_cached_copy_of(path, plan->file[n].path);
                before.ldirectord[n] = good ? strdup(path) : NULL;
                good = before.ldirectord[n] != NULL;
        }
        good = before.ldirectord && good && plan_use_prebuilt_or_build(&before, &kept, why) == 0 &&
               kept.file_count == count;
        for (size_t i = 0; i < n; i++)
                free(before.ldirectord[i]);
        free(before.ldirectord);
        if (!good) {
                plan_free(&kept);
                return false;
        }
        for (size_t i = 0; i < count; i++) {
                struct plan_file was = kept.file[i];
                kept.file[i] = plan->file[i];
                kept.file[i].autoreload = was.autoreload;
                plan->file[i] = was;
        }
        plan_free(plan);
        *plan = kept;
        return true;
}
