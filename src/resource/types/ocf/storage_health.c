/* Raises the problems that the helpers of `filesystem`, `nfs` and `gluster` resources report, and runs the
 * readiness checks of these resources on standby nodes. */
#include "resource/types/ocf/storage_health.h"

#include "base/parse.h"
#include "base/path.h"
#include "base/problem/readiness.h"
#include "base/problem/types.h"
#include "base/redact.h"
#include "base/text.h"
#include "config/resource/nfs.h"
#include "resource/engine/prerequisites.h"
#include "resource/types/filesystem/filesystem.h"
#include "resource/types/nfs/nfs.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define PROBLEM_LINE_PREFIX    "haven-problem:"
#define HELPER_PROBLEMS_MAX    6
#define PROBE_INTERVAL         span_s(25)
#define RETRY_INTERVAL         span_s(10)
#define HANG_THRESHOLD         span_s(25)
#define SLOW_FAILURE_THRESHOLD span_s(12)

/* A problem that a helper program has printed. */
struct helper_problem {
        const struct problem_type *type;
        char node[PROBLEM_NAME_SIZE]; /* The affected node: "" for this node, or "*" for the whole cluster. */
        char cause[PROBLEM_TEXT_SIZE];
};

struct storage_health {
        struct program_resource *p;
        const char *helper;
        struct prerequisites *prerequisites;
        /* The periodic check whether this standby could start the resource (the helper's action "ready"). */
        struct readiness_check standby;
        struct action *probe;
        size_t count;
        /* The problems that the last health check reported. */
        struct helper_problem finding[HELPER_PROBLEMS_MAX];
        /* For each entry of `finding`: the health check before the last one reported it too. */
        bool repeated[HELPER_PROBLEMS_MAX];
        instant repeat_at;  /* When to run an extra health check to confirm a newly reported problem. */
        instant overdue_at; /* When the running health check counts as hung. */
};

/* --- Output of the helper programs --- */

/* Parses a problem that a helper program has printed in the form "CODE:NODE:CAUSE". */
static bool parse_helper_problem(const char *text, struct helper_problem *ret_problem)
{
        char line[PROBLEM_CODE_SIZE + PROBLEM_NAME_SIZE + PROBLEM_TEXT_SIZE], *cause = line;

        text_format(line, sizeof(line), "%.*s", (int)strcspn(text, "\n"), text);
        const char *code = strsep(&cause, ":");
        const char *node = strsep(&cause, ":");
        if (!cause || problem_type_of(code)->helper != PROBLEM_HELPER_STORAGE)
                return false;
        ret_problem->type = problem_type_of(code);
        text_copy(ret_problem->node, sizeof(ret_problem->node), node);
        text_copy(ret_problem->cause, sizeof(ret_problem->cause), cause);
        redact_secrets(ret_problem->cause);
        return true;
}

static size_t parse_helper_problems(const char *output, struct helper_problem *list, size_t capacity)
{
        size_t count = 0;

        for (const char *at = output; at && count < capacity;
             at = strchr(at, '\n') ? strchr(at, '\n') + 1 : nullptr)
                if (text_starts_with(at, PROBLEM_LINE_PREFIX) &&
                    parse_helper_problem(at + strlen(PROBLEM_LINE_PREFIX), &list[count]))
                        count++;
        return count;
}

/* --- Running resources --- */

void storage_health_record_check(struct storage_health *s, const struct action_result *result)
{
        struct helper_problem now[HELPER_PROBLEMS_MAX];
        size_t count = parse_helper_problems(result->output, now, HELPER_PROBLEMS_MAX);

        s->repeat_at = s->overdue_at = INSTANT_NEVER;
        for (size_t i = 0; i < count; i++) {
                s->repeated[i] = false;
                for (size_t k = 0; k < s->count; k++)
                        s->repeated[i] |= s->finding[k].type == now[i].type &&
                                          strcmp(s->finding[k].node, now[i].node) == 0;
                if (!s->repeated[i] && now[i].type->delay_s > 0)
                        s->repeat_at = instant_min(s->repeat_at,
                                                   instant_add(instant_now(), span_s(now[i].type->delay_s)));
        }
        memcpy(s->finding, now, count * sizeof(*now));
        s->count = count;
}

static bool is_offline(const struct engine_setup *setup, const char *node)
{
        int index = config_find_node(setup->config, node);

        return index >= 0 && index != setup->self && setup->is_offline &&
               setup->is_offline(setup->user, index);
}

/* Raises the problems that the last health check has found. A problem type that has a delay (`delay_s`) can
 * be transient, so such a problem is marked as confirmed only if two health checks in a row have found it. */
static void raise_helper_problems(const struct storage_health *s, const struct problem_sink *to)
{
        for (size_t i = 0; i < s->count; i++) {
                const struct helper_problem *f = &s->finding[i];
                struct problem_sink about = *to;

                if (is_offline(&s->p->r.context->setup, f->node))
                        continue;
                if (f->node[0])
                        about.node = strcmp(f->node, "*") == 0 ? "" : f->node;
                problem_raise(&about, f->type, "%s", f->cause)->confirmed &=
                        f->type->delay_s == 0 || s->repeated[i];
        }
}

/* Does two things so that problems are reported sooner. It runs the health check ahead of schedule to confirm
 * a new problem, instead of waiting for the next regular check. It also reports a hung health check of a
 * GlusterFS volume without waiting for the check's timeout. */
static void supervise_health_check(struct storage_health *s, const struct problem_sink *to)
{
        struct program_resource *p = s->p;

        if (p->step == PROGRAM_MONITORING) {
                s->overdue_at = instant_min(s->overdue_at, instant_add(to->now, HANG_THRESHOLD));
        } else if (instant_reached(to->now, s->repeat_at)) {
                s->repeat_at = INSTANT_NEVER;
                program_run_health_check_now(&p->r);
        }
        if (p->r.config.kind == RESOURCE_GLUSTER && instant_reached(to->now, s->overdue_at))
                problem_raise(to, &problem_gluster_status_unknown,
                              "the health check of the volume has returned no result for more than 25 s")
                        ->confirmed = true;
}

/* --- Stopped resources --- */

/* Returns true if another group, or a resource that runs a user's program, starts before the resource `own`.
 * That program might attach the disk or create the mount point, so a standby node cannot check either. */
static bool starts_after_external_program(const struct config_group *g, const struct config_resource *own)
{
        if ((g->after && g->after[0]) || (g->with && g->with[0]))
                return true;
        for (const struct config_resource *c = g->resource; c < g->resource + g->resource_count; c++) {
                if (c->kind == own->kind && strcmp(c->name, own->name) == 0)
                        break;
                if (resource_type_of(c)->runs_user_program)
                        return true;
        }
        return false;
}

/* Returns true if another configured file system is mounted on or above the mount point. */
static bool is_on_other_filesystem(const struct config *config, const struct resource *r)
{
        for (const struct config_group *g = config->group; g < config->group + config->group_count; g++)
                for (const struct config_resource *c = g->resource; c < g->resource + g->resource_count; c++)
                        if (c->kind == RESOURCE_FILESYSTEM && path_is_within(r->config.name, c->name) &&
                            (strcmp(g->name, r->group) != 0 || strcmp(c->name, r->config.name) != 0))
                                return true;
        return false;
}

static bool is_on_drbd(const struct config_group *g)
{
        const struct config_resource *copy = config_replicated_resource(g);

        return copy && copy->kind == RESOURCE_DRBD;
}

/* Returns true if a standby node can test the LUKS key. A standby node cannot read a DRBD device, a logical
 * volume, or a key file on a file system of a group. A `key-command` is never run, because it might have side
 * effects. */
static bool can_test_luks_key(const struct config *config, const struct config_group *own,
                              const struct config_resource *fs)
{
        if (fs->kind != RESOURCE_FILESYSTEM)
                return false;
        for (const struct config_group *g = config->group; g < config->group + config->group_count; g++)
                for (const struct config_resource *c = g->resource; c < g->resource + g->resource_count; c++)
                        if (c->kind == RESOURCE_FILESYSTEM && path_is_within(fs->filesystem.key, c->name))
                                return false;
        return fs->filesystem.key[0] && !is_on_drbd(own) &&
               config_lvm_prefix_length(fs->filesystem.device) == 0;
}

const char *storage_health_untestable_parts(const struct config *config, const struct config_group *g,
                                            const struct config_resource *fs)
{
        bool is_encrypted =
                fs->filesystem.key[0] || (fs->filesystem.key_command && fs->filesystem.key_command[0]);

        if (starts_after_external_program(g, fs))
                return is_encrypted ? "the device, LUKS key and mount point" : "the device and mount point";
        return is_encrypted && !can_test_luks_key(config, g, fs) ? "the LUKS key" : nullptr;
}

static void on_probe_done(void *user, const struct action_result *result)
{
        struct storage_health *s = user;
        struct helper_problem f;

        s->probe = nullptr;
        /* Ignore the result, because the resource has been started in the meantime. */
        if (!s->standby.running)
                return;
        if (action_succeeded(result))
                readiness_record_success(&s->standby, instant_now());
        else if (parse_helper_problems(result->output, &f, 1) == 1)
                readiness_record_failure(&s->standby, instant_now(), f.type, "%s", f.cause);
        else
                readiness_record_failure(&s->standby, instant_now(), &problem_storage_check_failed,
                                         "cannot check whether this node could start the resource: %s",
                                         result->text);
}

/* Returns true if the NFS server of another group uses one of this server's ports on all addresses. The two
 * servers never run on the same node at once, so it is not a problem if the readiness check finds that port
 * in use by the other server. */
static bool shares_nfs_port(const struct config *config, const struct resource *r)
{
        for (const struct config_group *g = config->group; g < config->group + config->group_count; g++)
                for (const struct config_resource *c = g->resource; c < g->resource + g->resource_count; c++)
                        if (c->kind == RESOURCE_NFS &&
                            ((c->nfs.port == r->config.nfs.port && !c->nfs.ip.family) ||
                             (c->nfs.nfsv3 && r->config.nfs.nfsv3)) &&
                            strcmp(g->name, r->group) != 0)
                                return true;
        return false;
}

/* Returns the environment for the helper's action "ready", which checks whether this node could start the
 * resource. Returns NULL if memory runs out. */
static char **build_probe_environment(const struct program_resource *p, const struct config_group *g)
{
        const struct engine_setup *setup = &p->r.context->setup;
        char *flags[4] = {nullptr};
        const struct agent_call call = {.resource = &p->r.config,
                                        .action = "ready",
                                        .node = setup->config->node[setup->self].name,
                                        .extra_env = flags};
        size_t n = 0;

        if (p->r.config.kind == RESOURCE_NFS) {
                flags[0] = shares_nfs_port(setup->config, &p->r) ? "HAVEN_PORT_SHARED=1" : nullptr;
                return nfs_build_environment(p, &call);
        }
        bool foreign = starts_after_external_program(g, &p->r.config);
        if (foreign || is_on_drbd(g))
                flags[n++] = "HAVEN_DEVICE_LATER=1";
        if (foreign || is_on_other_filesystem(setup->config, &p->r))
                flags[n++] = "HAVEN_MOUNT_POINT_LATER=1";
        if (can_test_luks_key(setup->config, g, &p->r.config))
                flags[n++] = "HAVEN_TEST_KEY=1";
        return filesystem_build_environment(p, &call);
}

/* Starts the helper's action "ready", which checks whether this node could start the resource. The action has
 * no timeout and is never killed. A process that hangs in a disk read would survive the kill, and each new
 * probe would add another hung process. */
static void start_readiness_probe(struct storage_health *s, const struct config_group *g)
{
        char **environment = build_probe_environment(s->p, g);
        const struct action_request want = {
                .argv = (char *[]){(char *)s->helper, "ready", nullptr}, .env = environment, .cgroup = ""};
        int error = environment ? action_run(s->p->r.context->setup.loop, &want, on_probe_done, s, &s->probe)
                                : -ENOMEM;

        argv_free(environment);
        if (error)
                readiness_record_failure(&s->standby, instant_now(), &problem_storage_check_failed,
                                         "cannot run %s: %s", s->helper, strerror(-error));
}

/* Runs the readiness check of a stopped resource. While the resource is running, its health check is used
 * instead. */
static void check_standby_readiness(struct storage_health *s, const struct problem_sink *to)
{
        const struct resource *r = &s->p->r;
        const struct config_group *g = resource_find_group(r);

        if (!g || (r->state != RESOURCE_STOPPED && r->state != RESOURCE_UNKNOWN)) {
                readiness_reset(&s->standby);
                return;
        }
        if (readiness_begin_if_due(&s->standby, to) && !s->probe)
                start_readiness_probe(s, g);
        if (r->config.kind == RESOURCE_FILESYSTEM && s->standby.running &&
            instant_reached(to->now, instant_add(s->standby.started, HANG_THRESHOLD)))
                problem_raise(to, &problem_filesystem_device_unusable,
                              "the check of %s and its mount point hangs; the disk might not be responding",
                              config_as_filesystem(&r->config)->device);
        else
                readiness_report(&s->standby, to);
}

/* --- Programs and files --- */

static void check_prerequisites(struct storage_health *s, const struct problem_sink *to)
{
        const struct resource *r = &s->p->r;
        const struct config_resource *c = &r->config;
        struct prerequisite list[5] = {{PREREQUISITE_PROGRAM, s->helper}};
        const char *packages = nullptr;
        size_t count = 1;

        if (c->kind == RESOURCE_NFS) {
                list[count++] = (struct prerequisite){PREREQUISITE_PROGRAM, "/usr/bin/ganesha.nfsd"};
                packages = "the packages nfs-ganesha and nfs-ganesha-vfs";
        } else if (c->kind == RESOURCE_GLUSTER) {
                list[count++] = (struct prerequisite){PREREQUISITE_PROGRAM, "/usr/sbin/gluster"};
                list[count++] = (struct prerequisite){PREREQUISITE_PROGRAM, "/usr/sbin/glusterd"};
                list[count++] = (struct prerequisite){PREREQUISITE_PROGRAM, "/sbin/mount.glusterfs"};
                list[count++] = (struct prerequisite){PREREQUISITE_DEVICE, "/dev/fuse"};
                packages = "the package glusterfs-server";
        } else {
                const char *key_command = c->filesystem.key_command ? c->filesystem.key_command[0] : nullptr;
                list[count++] = (struct prerequisite){PREREQUISITE_PROGRAM, "/bin/mount"};
                list[count++] = (struct prerequisite){PREREQUISITE_PROGRAM,
                                                      c->filesystem.key[0] || key_command ? "/sbin/cryptsetup"
                                                                                          : nullptr};
                list[count++] = (struct prerequisite){PREREQUISITE_PROGRAM, key_command};
                list[count++] = (struct prerequisite){PREREQUISITE_FILE, c->filesystem.key};
        }
        struct problem *p = prerequisites_check(&s->prerequisites, r, list, count, to);
        if (p && packages && problem_is(p, &problem_program_unusable))
                problem_set_remedy(p, "install %s on that node", packages);
}

static void raise_mirrored_export_problem(const struct resource *r, struct problem_sink to)
{
        const struct config_group *g = r->config.kind == RESOURCE_NFS ? resource_find_group(r) : nullptr;
        const char *path = g ? config_nfs_mirrored_export(g, &r->config) : nullptr;

        to.node = "";
        if (path)
                problem_raise(&to, &problem_nfs_export_mirrored,
                              "%s is mirrored, so NFS clients must mount it again after every move", path);
}

void storage_health_report_problems(struct storage_health *s, const struct problem_sink *to)
{
        if (s->p->r.state == RESOURCE_STARTED) {
                supervise_health_check(s, to);
        } else {
                s->count = 0;
                s->repeat_at = s->overdue_at = INSTANT_NEVER;
        }
        raise_helper_problems(s, to);
        raise_mirrored_export_problem(&s->p->r, *to);
        check_prerequisites(s, to);
        if (s->p->r.config.kind != RESOURCE_GLUSTER)
                check_standby_readiness(s, to);
}

struct storage_health *storage_health_new(struct program_resource *p, const char *helper)
{
        struct storage_health *s = malloc(sizeof(*s));

        if (s)
                *s = (struct storage_health){.p = p,
                                             .helper = helper,
                                             .standby = {.subject = "the storage resource",
                                                         .interval = PROBE_INTERVAL,
                                                         .retry_interval = RETRY_INTERVAL,
                                                         .conclusive_after = SLOW_FAILURE_THRESHOLD},
                                             .repeat_at = INSTANT_NEVER,
                                             .overdue_at = INSTANT_NEVER};
        return s;
}

void storage_health_free(struct storage_health *s)
{
        if (!s)
                return;
        action_free(s->probe);
        prerequisites_free(s->prerequisites);
        free(s);
}
