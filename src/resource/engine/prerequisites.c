/* Schedules the probes of prerequisites on worker threads, and determines which paths other resources
 * provide. */
#include "resource/engine/prerequisites.h"

#include "base/child/worker.h"
#include "base/problem/readiness.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "resource/engine/group/group.h"
#include "resource/engine/prerequisites_probe.h"
#include "resource/types/volume/settings.h"

#include <limits.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#define PROBE_INTERVAL         span_s(20)
#define HEALTH_CHECK_USERS_MAX 64
#define THREADS_MAX            8 /* A hung disk or name service cannot tie up more threads than this. */

struct probe_job {
        struct probe_job *next;      /* The next job in the queue. */
        struct prerequisites *owner; /* NULL if the resource has been freed. */
        uv_loop_t *loop;
        struct worker_thread *thread; /* NULL while the job is queued. */
        struct prerequisites_probe probe;
};

struct prerequisites {
        struct readiness_check readiness;
        struct probe_job *job;
};

/* The queue and the thread count are global, because a hung thread can outlive its resource and its
 * engine. */
static struct probe_job *job_queue;
static int thread_count;

static const struct problem_type *const prerequisite_problem_types[] = {
        [PREREQUISITE_PROGRAM] = &problem_program_unusable,
        [PREREQUISITE_USER] = &problem_user_missing,
        [PREREQUISITE_RUN_AS] = &problem_user_missing,
        [PREREQUISITE_DIRECTORY] = &problem_path_unusable,
        [PREREQUISITE_DEVICE] = &problem_device_missing,
        [PREREQUISITE_FILE] = &problem_path_unusable,
        [PREREQUISITE_SYSTEMD_PROGRAM] = &problem_program_unusable,
};

/* ---- Paths that other resources provide ---- */

/* Writes the mount point of a systemd mount unit to `path`. For example, "srv-my\x2ddata.mount" mounts
 * /srv/my-data. Does nothing for other units. */
static void get_systemd_unit_mount_point(const char *unit, char path[static PATH_MAX])
{
        const char *end = strrchr(unit, '.');

        if (!end || strcmp(end, ".mount") != 0)
                return;
        *path++ = '/';
        for (; unit < end; unit++) {
                if (end - unit >= 4 && strncmp(unit, "\\x", 2) == 0) {
                        *path++ = (char)strtol((char[]){unit[2], unit[3], '\0'}, nullptr, 16);
                        unit += 3;
                } else {
                        *path++ = (char)(*unit == '-' ? '/' : *unit);
                }
        }
        *path = '\0';
}

bool resource_provides_directory(const struct config_resource *c, char path[static PATH_MAX])
{
        path[0] = '\0';
        if (c->kind == RESOURCE_MIRROR) {
                text_copy(path, PATH_MAX, c->name);
        } else if (c->kind == RESOURCE_SERVICE) {
                get_systemd_unit_mount_point(c->service.unit, path);
        } else if (c->kind == RESOURCE_SCRIPT) {
                if (strcmp(basename(c->script.argv[0]), "Filesystem") == 0 && c->script.argv[1] &&
                    c->script.argv[2])
                        text_copy(path, PATH_MAX, c->script.argv[2]);
        } else if (resource_type_of(c)->mount_point) {
                resource_type_of(c)->mount_point(c, path);
        }
        return path[0] == '/';
}

/* Sets earlier[g] for every group g that must start before `group` because of the `after` setting, directly
 * or indirectly. */
static void mark_groups_started_before(const struct config *config, int group,
                                       bool earlier[static GROUPS_MAX])
{
        for (bool added = true; added;) {
                added = false;
                for (int g = 0; g < (int)config->group_count; g++)
                        for (char **name = config->group[g].after;
                             (g == group || earlier[g]) && name && *name; name++) {
                                int first = config_find_group(config, *name);
                                if (first >= 0 && !earlier[first])
                                        added = earlier[first] = true;
                        }
        }
}

static bool add_mount_point(struct prerequisites_probe *probe, size_t *count, const char *path)
{
        char **list = reallocarray(probe->mount_points, *count + 2, sizeof(*list));

        if (!list)
                return false;
        probe->mount_points = list;
        list[*count + 1] = nullptr;
        list[*count] = strdup(path);
        return list[(*count)++];
}

/* Records in `probe` the directories that other resources mount or mirror, so that paths in them are not
 * reported as missing. Considers the resources before `r` in its group, and those of all other groups.
 * Returns false if memory runs out. */
static bool collect_provided_directories(struct prerequisites_probe *probe, const struct resource *r)
{
        const struct config *config = r->context->setup.config;
        int own = config_find_group(config, r->group);
        bool earlier[GROUPS_MAX] = {false};
        char path[PATH_MAX];
        size_t count = 0;

        mark_groups_started_before(config, own, earlier);
        for (int g = 0; g < (int)config->group_count; g++)
                probe->is_active |= (g == own || earlier[g]) &&
                                    !resource_group_is_idle(r->context, config->group[g].name);
        for (int g = 0; g < (int)config->group_count; g++)
                for (size_t i = 0; i < config->group[g].resource_count; i++) {
                        const struct config_resource *c = &config->group[g].resource[i];
                        if (g == own && c->kind == r->config.kind && strcmp(c->name, r->config.name) == 0)
                                break;
                        for (char *const *held = config_volume_paths(c); *held; held++)
                                if (!add_mount_point(probe, &count, *held))
                                        return false;
                        if (!resource_provides_directory(c, path))
                                probe->may_have_unknown_mounts |=
                                        (g == own || earlier[g]) && resource_type_of(c)->runs_user_program;
                        else if (!add_mount_point(probe, &count, path))
                                return false;
                }
        return true;
}

/* ---- Jobs ---- */

static void job_free(void *user)
{
        struct probe_job *job = user;

        for (size_t i = 0; i < job->probe.count; i++)
                free((char *)job->probe.list[i].name);
        free(job->probe.list);
        argv_free(job->probe.mount_points);
        argv_free(job->probe.environment);
        free(job);
}

static struct probe_job *job_new(const struct resource *r, const struct prerequisite *list, size_t count)
{
        struct probe_job *job = calloc(1, sizeof(*job));

        if (!job)
                return nullptr;
        struct prerequisites_probe *probe = &job->probe;
        job->loop = r->context->setup.loop;
        probe->list = calloc(count + 1, sizeof(*list));
        probe->mount_points = resource_strv_copy(nullptr);
        probe->environment = resource_build_environment(r, false);
        bool complete = probe->list && probe->mount_points && probe->environment &&
                        collect_provided_directories(probe, r);
        for (size_t i = 0; complete && i < count; i++) {
                if (!list[i].name || !list[i].name[0])
                        continue;
                char *name = strdup(list[i].name);
                probe->list[probe->count++] = (struct prerequisite){list[i].type, name};
                complete = name;
        }
        if (complete)
                return job;
        job_free(job);
        return nullptr;
}

static void run_probe(void *user)
{
        prerequisites_probe_run(&((struct probe_job *)user)->probe);
}

static void start_queued_jobs(void);

static void on_probe_done(void *user)
{
        struct probe_job *job = user;
        const struct prerequisite *unmet = job->probe.unmet;

        if (job->owner) {
                job->owner->job = nullptr;
                if (unmet)
                        readiness_record_failure(&job->owner->readiness, instant_now(),
                                                 prerequisite_problem_types[unmet->type], "%s",
                                                 job->probe.cause);
                else
                        readiness_record_success(&job->owner->readiness, instant_now());
        }
        worker_abandon(job->thread, job_free);
        thread_count--;
        start_queued_jobs();
}

/* Starts queued jobs, up to THREADS_MAX. A job for which no thread can be created stays in the queue, and the
 * result of its check becomes unknown. */
static void start_queued_jobs(void)
{
        while (job_queue && thread_count < THREADS_MAX) {
                struct probe_job *job = job_queue;
                if (worker_new(&(struct worker_setup){.loop = job->loop,
                                                      .policy = SCHED_OTHER,
                                                      .work = run_probe,
                                                      .on_done = on_probe_done,
                                                      .user = job},
                               &job->thread) < 0)
                        return;
                job_queue = job->next;
                thread_count++;
                worker_request_run(job->thread);
        }
}

struct problem *prerequisites_check(struct prerequisites **check, const struct resource *r,
                                    const struct prerequisite *list, size_t count,
                                    const struct problem_sink *to)
{
        static const struct readiness_check initial = {.subject = "the required programs, users and paths"};

        if (!*check) {
                *check = malloc(sizeof(**check));
                if (!*check)
                        return readiness_report(&initial, to);
                **check = (struct prerequisites){.readiness = initial};
                (*check)->readiness.interval = PROBE_INTERVAL;
        }
        struct prerequisites *p = *check;
        if (readiness_begin_if_due(&p->readiness, to)) {
                p->job = job_new(r, list, count);
                if (p->job) {
                        p->job->owner = p;
                        LL_APPEND(job_queue, p->job);
                } else {
                        readiness_reset(&p->readiness);
                }
        }
        start_queued_jobs();
        return readiness_report(&p->readiness, to);
}

/* Checks prerequisites that do not keep a group from running, and therefore raises only a warning. The check
 * uses a dummy resource that counts as the last one in the group, so that paths provided by any of the
 * group's resources are not reported as missing. */
static void check_optional_prerequisites(struct prerequisites **check, struct resource_context *world,
                                         const char *group, const struct prerequisite *list, size_t count,
                                         const struct problem_sink *to)
{
        if (count == 0) {
                prerequisites_free(*check);
                *check = nullptr;
                return;
        }
        struct resource last = {.context = world, .config = {.kind = RESOURCE_NONE}};
        text_copy(last.group, sizeof(last.group), group);
        struct problem *p = prerequisites_check(check, &last, list, count, to);
        if (p) {
                p->severity = SEVERITY_WARNING;
                p->disqualifies = false;
        }
}

void prerequisites_check_group(struct prerequisites **check, struct resource_context *world,
                               const struct config_group *group, const struct problem_sink *to)
{
        struct prerequisite list[2 * CHECKS_MAX + 1];
        size_t count = 0;

        if (group->notify)
                list[count++] = (struct prerequisite){PREREQUISITE_PROGRAM, group->notify[0]};
        /* A PREREQUISITE_RUN_AS entry applies to all entries after it. The checks that have no `user` setting
         * must therefore be added first. */
        for (int with_user = 0; with_user <= 1; with_user++)
                for (size_t i = 0; i < group->check_count; i++) {
                        const struct check_command *c = &group->check[i].command;
                        if (group->check[i].type != CHECK_COMMAND || (c->user != nullptr) != with_user)
                                continue;
                        if (c->user)
                                list[count++] = (struct prerequisite){PREREQUISITE_RUN_AS, c->user};
                        if (!strchr(c->argv[0], '%'))
                                list[count++] = (struct prerequisite){PREREQUISITE_PROGRAM, c->argv[0]};
                }
        check_optional_prerequisites(check, world, group->name, list, count, to);
}

struct user_list {
        struct prerequisite item[HEALTH_CHECK_USERS_MAX];
        size_t count;
};

static void add_health_check_user(struct user_list *users, const struct config_check *c)
{
        if (c->type != CHECK_COMMAND || !c->command.user || users->count == HEALTH_CHECK_USERS_MAX)
                return;
        for (size_t i = 0; i < users->count; i++)
                if (strcmp(users->item[i].name, c->command.user) == 0)
                        return;
        users->item[users->count++] = (struct prerequisite){PREREQUISITE_USER, c->command.user};
}

static void add_pool_check_users(struct user_list *users, const struct config_director *d)
{
        for (size_t p = 0; d && p < d->pool_count; p++)
                for (size_t i = 0; d->pool[p].server_count > 0 && i < d->pool[p].check_count; i++)
                        add_health_check_user(users, d->pool[p].check[i].check[0]);
}

static void add_watch_check_users(struct user_list *users, const struct config_watch *w)
{
        for (size_t s = 0; w->host_count > 0 && s < w->service_count; s++)
                for (size_t i = 0; i < w->service[s].check_count; i++)
                        add_health_check_user(users, w->service[s].check[i].check[0]);
}

static bool can_node_run_group(const struct config *config, int group, int node)
{
        return group < 0 || memchr(config->group[group].node, node, config->group[group].node_count);
}

void prerequisites_check_users(struct prerequisites **check, struct resource_context *world,
                               const struct problem_sink *to)
{
        const struct config *config = world->setup.config;
        int self = world->setup.self;
        struct problem_sink about = *to;
        struct user_list users = {0};

        for (size_t i = 0; (size_t)self < config->node_count && i < config->node[self].check_count; i++)
                add_health_check_user(&users, &config->node[self].check[i]);
        for (int g = 0; g < (int)config->group_count; g++)
                for (size_t i = 0; can_node_run_group(config, g, self) && i < config->group[g].resource_count;
                     i++)
                        add_pool_check_users(&users, config_director_of(&config->group[g].resource[i]));
        for (size_t w = 0; w < config->watch_count; w++)
                if (can_node_run_group(config, config_find_group(config, config->watch[w].group), self))
                        add_watch_check_users(&users, &config->watch[w]);
        about.object = "health checks";
        check_optional_prerequisites(check, world, "", users.item, users.count, &about);
}

bool prerequisites_are_met(const struct prerequisites *check)
{
        return check && check->readiness.has_result && check->readiness.failures == 0;
}

void prerequisites_free(struct prerequisites *check)
{
        struct probe_job *job = check ? check->job : nullptr;

        if (job && job->thread) {
                job->owner = nullptr;
        } else if (job) {
                LL_DELETE(job_queue, job);
                job_free(job);
        }
        free(check);
}
