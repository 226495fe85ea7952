/* Implements `haven reload --confirm`: the previous configuration is restored automatically unless an
 * operator confirms the new one in time.
 *
 * The previous configuration is saved in a file in the run directory. The first line of that file (format
 * ROLLBACK_HEADER_FORMAT) holds the deadline for the confirmation, and a digest of the new, unconfirmed
 * configuration. With this file, a restarted haven-core keeps waiting for the same deadline, and does not
 * load the new configuration again if it has already been reverted. The saved file is ignored as soon as the
 * configuration file has a different digest, which means that it was edited again. */
#include "daemon/core/core.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/log.h"
#include "base/text.h"
#include "config/node_overrides.h"
#include "config/output/diff.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Minimum time that a restarted haven-core waits before it reverts a reload, so that it can first adopt the
 * running resources. */
#define REVERT_DELAY_MIN       span_s(1)
#define ROLLBACK_HEADER_FORMAT "# until %" PRId64 " instead of %" PRIx64 "\n"

static void save_rollback_file(const struct core *core)
{
        auto_free char *before = config_reparsable_text(core->rollback_config);
        char *text = nullptr;
        int n = asprintf(&text, ROLLBACK_HEADER_FORMAT "%s", core->confirm_deadline.us, core->config->digest,
                         before);
        int error = n < 0 ? -ENOMEM
                          : file_replace(CORE_RUN_PATH(core, PATH_ROLLBACK_CONFIG), text, (size_t)n, 0600);

        if (error)
                log_warning(
                        "cannot write %s/%s: %s; if the haven-core process restarts before you run 'haven confirm', the reload will not be reverted",
                        core->options.run_dir, PATH_ROLLBACK_CONFIG, strerror(-error));
        if (n >= 0)
                free(text);
}

static void log_reload_reverted(struct core *core)
{
        core_log_event(core, "config", CODE_RELOAD_REVERTED, "", 0,
                       "the reload was not confirmed in time; reverted to the previous configuration");
}

static void on_confirm_timeout(uv_timer_t *timer)
{
        struct core *core = timer->data;
        struct config *before = core->rollback_config;
        bool fits = core_locks_allow_reload(core, before, nullptr);
        char why[CLUSTER_TEXT_SIZE];

        if (engine_refuses_reload(core->engine, before, why, sizeof(why))) {
                /* The previous configuration cannot be applied at the moment, for example because of
                 * maintenance. Try again in a second. */
                uv_timer_start(&core->confirm_timer, on_confirm_timeout, 1000, 0);
                return;
        }
        core->rollback_config = nullptr;
        struct config *unconfirmed = core_apply_config(core, before, nullptr, nullptr);
        if (!unconfirmed) {
                unlink(CORE_RUN_PATH(core, PATH_ROLLBACK_CONFIG));
                core_log_event(
                        core, "config", CODE_REVERT_FAILED, "", ALERT_BLOCKED,
                        fits ? "no operator confirmed the reload in time, but the new configuration stays in effect, because groups that it added are running; to revert it, stop those groups, restore the previous file and run 'haven reload'"
                             : "no operator confirmed the reload in time, but it cannot be reverted: there would be too many groups and cluster locks in total. To revert it, release some locks ('haven unlock NAME'), restore the previous file and run 'haven reload'");
                config_free(before);
                return;
        }
        config_free(unconfirmed);
        log_reload_reverted(core);
}

static void set_confirm_deadline(struct core *core, instant at)
{
        core->confirm_deadline = at;
        uv_timer_start(&core->confirm_timer, on_confirm_timeout,
                       (uint64_t)span_to_ms(span_between(instant_now(), at)), 0);
}

void core_confirm_prepare_rollback(struct core *core, struct config *old, span confirm)
{
        if (confirm.us && !core->rollback_config) {
                core->rollback_config = old;
                core->confirm_deadline = instant_add(instant_now(), confirm);
        }
        if (core->rollback_config)
                save_rollback_file(core);
        else
                unlink(CORE_RUN_PATH(core, PATH_ROLLBACK_CONFIG));
}

const char *core_confirm_finish_reload(struct core *core, struct config *old)
{
        if (core->rollback_config == old)
                set_confirm_deadline(core, core->confirm_deadline);
        else
                config_free(old);
        return core->rollback_config
                       ? "reloaded; run 'haven confirm' before the --confirm timeout expires, or the reload is reverted"
                       : "reloaded";
}

int core_confirm_reload(struct core *core)
{
        if (!core->rollback_config)
                return -ENOENT;
        /* If a restart of haven-core is scheduled, this timer triggers the restart and must keep running (see
         * core_schedule_restart()). */
        if (!core->restart_scheduled)
                uv_timer_stop(&core->confirm_timer);
        config_free(core->rollback_config);
        core->rollback_config = nullptr;
        unlink(CORE_RUN_PATH(core, PATH_ROLLBACK_CONFIG));
        core_log_event(core, "config", CODE_RELOAD_CONFIRMED, "", 0, "the reload was confirmed");
        return 0;
}

static void on_config_error(void *user, const char *file, int line, const char *text)
{
        log_warning("%s:%d: %s", file, line, text);
}

/* Reads the first line of the file that holds the previous configuration. Stores the deadline for `haven
 * confirm`, which may be in the past, in *ret_at. Returns false if there is no such file, or if the
 * configuration file has been edited since the unconfirmed reload. */
static bool read_rollback_header(const struct core *core, instant *ret_at)
{
        auto_fclose FILE *file = file_open_stream(CORE_RUN_PATH(core, PATH_ROLLBACK_CONFIG));
        uint64_t digest;

        return file && fscanf(file, "# until %" SCNd64 " instead of %" SCNx64, &ret_at->us, &digest) == 2 &&
               digest == core->config->digest;
}

bool core_confirm_has_expired(const struct core *core)
{
        instant at;

        return read_rollback_header(core, &at) && instant_reached(instant_now(), at);
}

/* Loads the previous configuration that an earlier haven-core saved for an unconfirmed reload, and gives its
 * nodes the indices that this process uses. Stores the deadline in *ret_at. Returns NULL if nothing was
 * saved, or if the saved configuration differs so much from the current one that a reload could not restore
 * it. */
static struct config *load_rollback_config(const struct core *core, instant *ret_at)
{
        const char *path = CORE_RUN_PATH(core, PATH_ROLLBACK_CONFIG);
        bool good;
        struct config *before = read_rollback_header(core, ret_at)
                                        ? config_load_lenient(path, on_config_error, nullptr, &good)
                                        : nullptr;

        if (!before)
                return nullptr;
        text_copy(before->path, sizeof(before->path), core->config->path);
        config_apply_interface_names(before, core->options.node);
        if (config_can_reload(core->config, before, on_config_error, nullptr) &&
            config_links_equal(core->config, before) &&
            !config_diff_membership(core->config, before, nullptr) && core_renumber_nodes(core, before) == 0)
                return before;
        config_free(before);
        return nullptr;
}

void core_confirm_resume_waiting(struct core *core)
{
        struct config *before = nullptr;
        instant at = INSTANT_NEVER;

        if (core->reload_reverted) {
                log_reload_reverted(core);
                return;
        }
        /* Only a restarted haven-core resumes the wait for `haven confirm`. If havend as a whole was
         * restarted, the configuration file counts as confirmed. */
        if (core->inherited.shared->core > 1)
                before = load_rollback_config(core, &at);
        core->rollback_config = before;
        if (before)
                set_confirm_deadline(core, instant_max(at, instant_add(instant_now(), REVERT_DELAY_MIN)));
        else
                unlink(CORE_RUN_PATH(core, PATH_ROLLBACK_CONFIG));
}
