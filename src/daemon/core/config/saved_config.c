/* Saves a copy of the current configuration in the run directory, and falls back to that copy if a restarted
 * haven-core cannot use the configuration file.
 *
 * A restarted haven-core reads the configuration file again, and the file may have been edited in the
 * meantime. `haven reload` and `haven restart` can refuse an unsuitable file, but a restart after a crash
 * cannot. The saved copy is used in these cases:
 *
 * - A group that runs on this node was removed from the file, or its `everywhere` setting was changed.
 *   haven-core needs the old definition to adopt the group and to stop it.
 * - A group's resources were changed in the file during maintenance, when nothing may be stopped.
 * - havend itself has crashed, and the file lacks a group with `exclusive = data` that the previous
 *   havend may have left running. The first haven-core must stop that group. */
#include "daemon/core/core.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/log.h"
#include "base/text.h"
#include "cluster/groups/maintenance.h"
#include "config/node_overrides.h"
#include "config/output/secret.h"
#include "config/resource_type.h"
#include "resource/engine/resource_ops.h"
#include "state/state_file.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

static void on_config_error(void *user, const char *file, int line, const char *text)
{
        log_error("%s:%d: %s", file, line, text);
}

/* Returns whether the configuration `c` still defines the running group `g`, with an unchanged `everywhere`
 * setting. The old value of that setting is inferred from shared memory. A group that runs on all its nodes
 * needs no lease, so it is the only type of running group whose entry is SHARED_ENTRY_FREE. */
static bool defines_group(const struct config *c, struct shared_group *g)
{
        int i = core_group_index(c, g->group);

        return i >= 0 && c->group[i].everywhere == (shared_entry_get_state(&g->state) == SHARED_ENTRY_FREE);
}

static bool defines_running_groups(const struct config *c, struct shared_state *shared)
{
        for (size_t i = 0; i < GROUPS_MAX; i++)
                if (shared->group[i].group && shared->group[i].ownership > OWNERSHIP_WARM &&
                    !defines_group(c, &shared->group[i]))
                        return false;
        return true;
}

/* Loads a saved configuration, with this node's interface names. Returns NULL if the file is invalid. */
static struct config *load_saved_config(const struct core *core, const char *path, config_error_fn *report)
{
        bool good;
        struct config *saved = config_load_lenient(path, report, nullptr, &good);

        if (saved)
                config_apply_interface_names(saved, core->options.node);
        return saved;
}

/* Replaces the configuration with the one saved at `path`. Returns false, and changes nothing, if that file
 * cannot be read or lacks this node or a running group. */
static bool switch_to_saved_config(struct core *core, const char *path)
{
        struct config *before = load_saved_config(core, path, on_config_error);
        int self = before ? config_find_node(before, core->options.node) : -1;

        if (self < 0 || !defines_running_groups(before, core->inherited.shared)) {
                config_free(before);
                return false;
        }
        text_copy(before->path, sizeof(before->path), core->config->path);
        config_free(core->config);
        core->config = before;
        secret_register_for_redaction(before);
        core->self = self;
        return true;
}

static void ignore_config_error(void *user, const char *file, int line, const char *text)
{
}

static bool resources_changed_in_maintenance(const struct core *core, const char *path)
{
        char text[STATE_ERROR_SIZE];
        struct persistent_state s;

        if (state_load(core->options.state_dir, &s, text) != 0 ||
            !(s.document.maintenance || maintenance_any_active(&s.document)))
                return false;
        struct config *before = load_saved_config(core, path, ignore_config_error);
        int self = before ? config_find_node(before, core->options.node) : -1;
        bool changed = self >= 0 && engine_find_changed_group(before, self, core->config);

        config_free(before);
        return changed;
}

static bool may_still_run_on_node(const struct document *d, const struct assignment *a, uint32_t node_id)
{
        bool found = (a->owner != NODE_NONE && d->member[a->owner].name == node_id) ||
                     (a->from != NODE_NONE && d->member[a->from].name == node_id);

        for (uint8_t i = 0; i < a->unconfirmed_count; i++)
                found |= d->member[a->unconfirmed[i].node].name == node_id;
        return found;
}

static bool has_resource(const struct config_group *g, const struct config_resource *r)
{
        for (size_t i = 0; i < g->resource_count; i++)
                if (resource_configs_compatible(&g->resource[i], r) &&
                    strcmp(config_replicated_path(&g->resource[i]), config_replicated_path(r)) == 0)
                        return true;
        return false;
}

/* Returns whether `config` still defines the group `old` and all its resources. haven-core needs these
 * definitions to stop the resources. Virtual IPs may be missing from `config`, because they expire with the
 * lease. */
static bool config_defines_group_resources(const struct config *config, const struct config_group *old)
{
        int g = config_find_group(config, old->name);

        for (size_t i = 0; g >= 0 && i < old->resource_count; i++)
                if (old->resource[i].kind != RESOURCE_ADDRESS &&
                    !has_resource(&config->group[g], &old->resource[i]))
                        return false;
        return g >= 0;
}

static bool is_running_locally(const struct shared_state *shared, uint32_t group_id)
{
        for (size_t i = 0; i < GROUPS_MAX; i++)
                if (shared->group[i].group == group_id && shared->group[i].ownership > OWNERSHIP_WARM)
                        return true;
        return false;
}

static bool runs_data_group(const struct shared_state *shared)
{
        for (size_t i = 0; i < GROUPS_MAX; i++)
                if (shared->exclusive_data[i] && shared->group[i].ownership > OWNERSHIP_WARM)
                        return true;
        return false;
}

/* Returns whether the configuration file lacks a group with `exclusive = data`, or a resource of such a
 * group, that the previous haven-core may have left running. With that file, this process would never stop
 * the resource, yet would report the group as released and keep the watchdog from resetting the machine. That
 * would violate safety rule 15. After a crash of havend the shared memory is new, so only the state file
 * shows what may be running. `path` is the configuration that the previous haven-core saved; it does not
 * exist after a reboot or a clean shutdown. */
static bool config_lacks_running_data_group(const struct core *core, const char *path)
{
        char text[STATE_ERROR_SIZE];
        struct persistent_state s;
        const struct shared_state *shared = core->inherited.shared;
        bool lacks = false, first = shared->core <= 1;

        /* A successor has little time before the lease expires, so it reads the file only if it must. */
        if (access(path, F_OK) == -1 ||
            (first ? state_load(core->options.state_dir, &s, text) != 0 : !runs_data_group(shared)))
                return false;
        struct config *before = load_saved_config(core, path, ignore_config_error);
        for (size_t i = 0; before && i < before->group_count; i++) {
                const struct config_group *g = &before->group[i];
                if (g->exclusive != EXCLUSIVE_DATA || config_defines_group_resources(core->config, g))
                        continue;
                const struct assignment *a = first ? document_find_group_const(&s.document, g->id) : nullptr;
                lacks |= a ? may_still_run_on_node(&s.document, a, core->config->node[core->self].id)
                           : is_running_locally(shared, g->id);
        }
        config_free(before);
        return lacks;
}

void core_select_startup_config(struct core *core)
{
        struct shared_state *shared = core->inherited.shared;
        const char *path = CORE_RUN_PATH(core, PATH_RUNNING_CONFIG);

        if (shared->core <= 1) {
                if (config_lacks_running_data_group(core, path))
                        core->config_file_rejected = switch_to_saved_config(core, path);
                return;
        }
        if (core_confirm_has_expired(core) &&
            switch_to_saved_config(core, CORE_RUN_PATH(core, PATH_ROLLBACK_CONFIG))) {
                core->reload_reverted = true;
                return;
        }
        /* If the saved configuration does not match the running groups either, the configuration file stays
         * in effect. The supervisor then stops the unknown groups when the lease expires. */
        if (!defines_running_groups(core->config, shared) || resources_changed_in_maintenance(core, path) ||
            config_lacks_running_data_group(core, path))
                core->config_file_rejected = switch_to_saved_config(core, path);
}

void core_saved_config_write(struct core *core)
{
        auto_free char *text = config_reparsable_text(core->config);
        int error = file_replace(CORE_RUN_PATH(core, PATH_RUNNING_CONFIG), text, strlen(text), 0600);

        if (error)
                log_warning("cannot write %s/%s: %s", core->options.run_dir, PATH_RUNNING_CONFIG,
                            strerror(-error));
}

void core_saved_config_remove(const struct core *core)
{
        unlink(CORE_RUN_PATH(core, PATH_RUNNING_CONFIG));
        /* Delete the deadline file of `haven apply --confirm`. If the change is still unconfirmed and this
         * file is missing, the next havend rolls the change back as soon as it starts. */
        unlink(CORE_RUN_PATH(core, PATH_APPLY_DEADLINE));
}

void core_log_config_fallback(struct core *core)
{
        char text[2 * PATH_SIZE];

        if (!core->config_file_rejected)
                return;
        core->config_file_rejected = false;
        snprintf(
                text, sizeof(text),
                "the previous configuration stays in effect, because %s removes a running group or makes another change that cannot be applied now; run 'haven reload' to see which group is affected and what to do",
                core->config->path);
        core_log_event(core, "config", CODE_CONFIG_REJECTED, "", ALERT_BLOCKED, text);
}
