/* Implements `haven reload --confirm`: the previous configuration is restored automatically unless an
 * operator confirms the new one in time.
 *
 * The previous configuration is saved in a file in the run directory. The first line of that file (format
 * HEAD) holds the deadline for the confirmation, and a digest of the new, unconfirmed configuration. With
 * this file, a restarted haven-core keeps waiting for the same deadline, and does not load the new
 * configuration again if it has already been reverted. The saved file is ignored as soon as the configuration
 * file has a different digest, which means that it was edited again. */
#include "daemon/core/core.h"

#include "base/file.h"
#include "base/log.h"
#include "base/text.h"
#include "config/output/diff.h"
#include "config/node_overrides.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Minimum time that a restarted haven-core waits before it reverts a reload, so that it can first adopt the
 * running resources. */
#define SETTLED span_s(1)
#define HEAD    "# until %" PRId64 " instead of %" PRIx64 "\n"

static void keep(const struct core *core)
{
        char path[PATH_SIZE], *text = NULL, *before = config_text_as_meant(core->before);
        int error = path_join(core->options.run_dir, PATH_UNCONFIRMED, path);
        int n = error ? -1 : asprintf(&text, HEAD "%s", core->before_at.us, core->config->digest, before);

        free(before);
        if (!error)
                error = n < 0 ? -ENOMEM : file_replace(path, text, (size_t)n, 0600);
        if (error)
                log_warning(
                        "cannot write %s/%s: %s; if the haven-core process restarts before you run 'haven confirm', the reload will not be reverted",
                        core->options.run_dir, PATH_UNCONFIRMED, strerror(-error));
        if (n >= 0)
                free(text);
}

static void forget(const struct core *core)
{
        char path[PATH_SIZE];

        if (path_join(core->options.run_dir, PATH_UNCONFIRMED, path) == 0)
                unlink(path);
}

static void tell_taken_back(struct core *core)
{
        core_tell(core, "config", CODE_RELOAD_REVERTED, "", 0,
                  "the reload was not confirmed in time; reverted to the previous configuration");
}

static void go_back(uv_timer_t *timer)
{
        struct core *core = timer->data;
        struct config *before = core->before;
        bool fits = core_locks_leave_room(core, before, NULL);
        char why[NOTE_TEXT];

        if (engine_refuses_reload(core->engine, before, why, sizeof(why))) {
                /* The previous configuration cannot be applied at the moment, for example because of
                 * maintenance. Try again in a second. */
                uv_timer_start(&core->confirm, go_back, 1000, 0);
                return;
        }
        core->before = NULL;
        struct config *unconfirmed = core_put_in_place(core, before, NULL, NULL);
        if (!unconfirmed) {
                forget(core);
                core_tell(
                        core, "config", CODE_REVERT_FAILED, "", ALERT_BLOCKED,
                        fits ? "no operator confirmed the reload in time, but the new configuration stays in effect, because groups that it added are running; to revert it, stop those groups, restore the previous file and run 'haven reload'"
                             : "no operator confirmed the reload in time, but it cannot be reverted: there would be too many groups and cluster locks in total. To revert it, release some locks ('haven unlock NAME'), restore the previous file and run 'haven reload'");
                config_free(before);
                return;
        }
        config_free(unconfirmed);
        tell_taken_back(core);
}

static void wait_until(struct core *core, instant at)
{
        instant now = instant_now();

        core->before_at = at;
        uv_timer_start(&core->confirm, go_back,
                       instant_reached(now, at) ? 0 : (uint64_t)span_to_ms(span_between(now, at)), 0);
}

void core_confirm_note(struct core *core, struct config *old, span confirm)
{
        if (confirm.us && !core->before) {
                core->before = old;
                core->before_at = instant_add(instant_now(), confirm);
        }
        if (core->before)
                keep(core);
        else
                forget(core);
}

const char *core_confirm_reloaded(struct core *core, struct config *old)
{
        if (core->before == old)
                wait_until(core, core->before_at);
        else
                config_free(old);
        return core->before
                       ? "reloaded; run 'haven confirm' before the --confirm timeout expires, or the reload is reverted"
                       : "reloaded";
}

int core_confirm(struct core *core)
{
        if (!core->before)
                return -ENOENT;
        if (!core->ends) /* core_again() has taken the timer over for its restart. */
                uv_timer_stop(&core->confirm);
        config_free(core->before);
        core->before = NULL;
        forget(core);
        core_tell(core, "config", CODE_RELOAD_CONFIRMED, "", 0, "the reload was confirmed");
        return 0;
}

static void on_mistake(void *user, const char *file, int line, const char *text)
{
        log_warning("%s:%d: %s", file, line, text);
}

/* Reads the first line of the file that holds the previous configuration. Stores the deadline for `haven
 * confirm`, which may be in the past, in *ret_at, and the file's name in `path`. Returns false if there is no
 * such file, or if the configuration file has been edited since the unconfirmed reload. */
static bool read_head(const struct core *core, char path[static PATH_SIZE], instant *ret_at)
{
        FILE *file = path_join(core->options.run_dir, PATH_UNCONFIRMED, path) == 0 ? fopen(path, "re") : NULL;
        uint64_t digest;
        bool known =
                file && fscanf(file, "# until %" SCNd64 " instead of %" SCNx64, &ret_at->us, &digest) == 2;

        if (file)
                fclose(file);
        return known && digest == core->config->digest;
}

bool core_confirm_is_over(const struct core *core, char path[static PATH_SIZE])
{
        instant at;

        return read_head(core, path, &at) && instant_reached(instant_now(), at);
}

/* Loads the previous configuration that an earlier haven-core saved for an unconfirmed reload, and gives its
 * nodes the indices that this process uses. Stores the deadline in *ret_at. Returns NULL if nothing was
 * saved, or if the saved configuration differs so much from the current one that a reload could not restore
 * it. */
static struct config *find_before(const struct core *core, instant *ret_at)
{
        char path[PATH_SIZE];
        bool good;
        struct config *before =
                read_head(core, path, ret_at) ? config_load_at_start(path, on_mistake, NULL, &good) : NULL;

        if (!before)
                return NULL;
        text_copy(before->path, sizeof(before->path), core->config->path);
        config_localize(before, core->options.node);
        if (config_reload_possible(core->config, before, on_mistake, NULL) &&
            config_links_equal(core->config, before) &&
            !config_nodes_difference(core->config, before, NULL) && core_number_alike(core, before) == 0)
                return before;
        config_free(before);
        return NULL;
}

void core_confirm_go_on(struct core *core)
{
        struct config *before = NULL;
        instant at = INSTANT_NEVER;

        if (core->taken_back) {
                tell_taken_back(core);
                return;
        }
        /* Only a restarted haven-core resumes the wait. If havend as a whole was restarted, the configuration
         * file counts as confirmed. */
        if (core->inherited.ledger->core > 1)
                before = find_before(core, &at);
        core->before = before;
        if (before)
                wait_until(core, instant_max(at, instant_add(instant_now(), SETTLED)));
        else
                forget(core);
}
