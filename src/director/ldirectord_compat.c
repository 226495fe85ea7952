/* Implements two director features that only ldirectord files can request: maintenance directories
 * (`maintenancedir`) and fallback commands (`fallbackcommand`). A server is "closed" while a file in the
 * maintenance directory names it. */
#include "director/director_internal.h"

#include "base/array.h"
#include "base/child/child.h"
#include "base/child/environment.h"
#include "base/child/worker.h"
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/log.h"
#include "base/text.h"

#include <dirent.h>
#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MAINTENANCE_SCAN_INTERVAL span_s(2)
#define MAINTENANCE_SERVERS_MAX   256 /* maximum number of servers read from one directory */

/* The argument with which a service's fallback command was last run. */
enum fallback_state { FALLBACK_NOT_RUN, FALLBACK_STARTED, FALLBACK_STOPPED };

/* --- servers in maintenance --- */

/* The servers that are named in one maintenance directory. */
struct maintenance_dir {
        char *directory;
        bool unreadable; /* the directory is unreadable, so its servers keep their state */
        size_t count;
        struct {
                struct ip ip;
                uint16_t port; /* 0 matches every port */
        } server[MAINTENANCE_SERVERS_MAX];
};

/* Adds the server that a file name denotes: "ADDRESS", "ADDRESS:PORT" or "[ADDRESS]:PORT". A host name from
 * /etc/hosts can replace the address. Other file names are ignored. */
static void add_maintenance_entry(const char *file, struct maintenance_dir *to)
{
        struct ldirectord_callbacks lookup = plan_parser_callbacks(file);
        const char *colon = strrchr(file, ':');
        unsigned long port = 0;
        char host[256], *rest = nullptr;
        struct ip ip;

        text_copy(host, sizeof(host), file);
        if (colon && (file[0] != '[' || colon[-1] == ']')) {
                port = strtoul(colon + 1, &rest, 10);
                host[colon - file] = '\0';
        }
        size_t n = strlen(host);
        bool brackets = n > 2 && host[0] == '[' && host[n - 1] == ']';
        if (brackets)
                host[n - 1] = '\0';
        if ((rest && (*rest || port == 0)) || port > UINT16_MAX || to->count == MAINTENANCE_SERVERS_MAX)
                return;
        if (ip_parse(host + brackets, &ip) < 0 && lookup.resolve_host(nullptr, host, AF_INET, &ip) < 0 &&
            lookup.resolve_host(nullptr, host, AF_INET6, &ip) < 0)
                return;
        to->server[to->count].ip = ip;
        to->server[to->count++].port = (uint16_t)port;
}

static void read_maintenance_dir(struct maintenance_dir *to)
{
        auto_closedir DIR *dir = opendir(to->directory);

        to->unreadable = !dir && errno != ENOENT;
        for (const struct dirent *entry; (entry = directory_next(dir));)
                if (entry->d_name[0] != '.')
                        add_maintenance_entry(entry->d_name, to);
}

struct maintenance_dir_list {
        size_t count;
        struct maintenance_dir *entry;
};

/* The maintenance directories are read in a worker thread, because their disk might hang. */
struct maintenance_scanner {
        struct director *d;
        struct worker_thread *worker;
        /* Contents of the maintenance directories at the last read. Kept so that they can be applied again
         * after a reload. */
        struct maintenance_dir_list current;
        struct maintenance_dir_list pending; /* owned by the worker thread while it is busy */
};

static void read_maintenance_dirs(void *user)
{
        struct maintenance_scanner *scanner = user;

        for (size_t i = 0; i < scanner->pending.count; i++)
                read_maintenance_dir(&scanner->pending.entry[i]);
}

static struct maintenance_dir *find_directory(const struct maintenance_dir_list *all, const char *directory)
{
        for (size_t i = 0; i < all->count; i++)
                if (strcmp(all->entry[i].directory, directory) == 0)
                        return &all->entry[i];
        return nullptr;
}

static void free_directory_list(struct maintenance_dir_list *all)
{
        for (size_t i = 0; i < all->count; i++)
                free(all->entry[i].directory);
        free(all->entry);
        *all = (struct maintenance_dir_list){0};
}

static void free_scanner(void *user)
{
        struct maintenance_scanner *scanner = user;

        free_directory_list(&scanner->current);
        free_directory_list(&scanner->pending);
        free(scanner);
}

static bool is_in_maintenance(const struct maintenance_dir *dir, const struct plan_server *s)
{
        uint16_t port = s->configured_port ? s->configured_port : s->real.port;

        for (size_t i = 0; i < dir->count; i++)
                if (ip_equal(&dir->server[i].ip, &s->real.ip) &&
                    (dir->server[i].port == 0 || dir->server[i].port == port))
                        return true;
        return false;
}

static void report_maintenance_change(const struct director *d, const struct plan_server *s, bool closed)
{
        char endpoint[SERVER_TEXT_SIZE], text[SERVER_TEXT_SIZE + 64];

        snprintf(text, sizeof(text), "%s is %s",
                 lb_endpoint_format(&s->real.ip, s->configured_port ? s->configured_port : s->real.port,
                                    endpoint),
                 closed ? "in maintenance" : "no longer in maintenance");
        d->setup.on_event(d->setup.user, DIRECTOR_EV_MESSAGE, text);
}

/* Takes real servers into or out of maintenance, according to the last known contents of the maintenance
 * directories. With `report`, reports each change to operators. Returns whether any server changed. */
static bool apply_maintenance_state(struct director *d, bool report)
{
        bool any = false;

        for (size_t i = 0; i < d->plan->service_count; i++) {
                const struct plan_service *p = &d->plan->service[i];
                const struct maintenance_dir *closed =
                        p->maintenance_dir ? find_directory(&d->maintenance->current, p->maintenance_dir)
                                           : nullptr;
                for (size_t j = 0; closed && !closed->unreadable && j < p->server_count; j++) {
                        bool is = is_in_maintenance(closed, &p->server[j]);
                        if (!farm_set_maintenance(d->farm, i, j, is))
                                continue;
                        if (report)
                                report_maintenance_change(d, &p->server[j], is);
                        any = true;
                }
        }
        return any;
}

static void on_scan_done(void *user)
{
        struct maintenance_scanner *scanner = user;

        for (size_t i = 0; i < scanner->pending.count; i++) {
                struct maintenance_dir *now = &scanner->pending.entry[i],
                                       *before = find_directory(&scanner->current, now->directory);
                if (!now->unreadable || !before)
                        continue;
                struct maintenance_dir swap = *now;
                *now = *before;
                *before = swap;
        }
        free_directory_list(&scanner->current);
        scanner->current = scanner->pending;
        scanner->pending = (struct maintenance_dir_list){0};
        if (apply_maintenance_state(scanner->d, true))
                director_schedule_update(scanner->d);
}

static struct maintenance_scanner *create_scanner(struct director *d)
{
        struct maintenance_scanner *scanner = calloc(1, sizeof(*scanner));

        if (!scanner)
                return nullptr;
        scanner->d = d;
        if (worker_new(&(struct worker_setup){.loop = d->setup.loop,
                                              .policy = SCHED_OTHER,
                                              .work = read_maintenance_dirs,
                                              .on_done = on_scan_done,
                                              .user = scanner},
                       &scanner->worker) == 0)
                return scanner;
        free(scanner);
        return nullptr;
}

static void add_directory(struct maintenance_dir_list *all, const char *directory)
{
        struct maintenance_dir *added =
                find_directory(all, directory) ? nullptr : ARRAY_APPEND(all->entry, all->count);

        if (added && !(added->directory = strdup(directory)))
                all->count--;
}

void director_scan_maintenance_dirs(struct director *d)
{
        if (!instant_reached(d->now, d->maintenance_due))
                return;
        d->maintenance_due = instant_add(d->now, MAINTENANCE_SCAN_INTERVAL);
        if (!d->maintenance)
                d->maintenance = create_scanner(d);
        if (!d->maintenance || worker_is_busy(d->maintenance->worker))
                return;
        for (size_t i = 0; i < d->plan->service_count; i++)
                if (d->plan->service[i].maintenance_dir)
                        add_directory(&d->maintenance->pending, d->plan->service[i].maintenance_dir);
        worker_request_run(d->maintenance->worker);
}

void director_ldirectord_compat_init(struct director *d, unsigned char *fallback_state)
{
        free(d->fallback_state);
        d->fallback_state = fallback_state;
        d->maintenance_due = INSTANT_NEVER;
        d->has_fallback_commands = false;
        for (size_t i = 0; i < d->plan->service_count; i++) {
                if (d->plan->service[i].maintenance_dir)
                        d->maintenance_due = INSTANT_LONG_AGO;
                d->has_fallback_commands |= d->plan->service[i].fallback_command != nullptr;
        }
        if (d->maintenance) /* Servers in maintenance stay there under the new plan. */
                apply_maintenance_state(d, false);
}

/* Frees the state of the maintenance directories and the fallback commands. A fallback command that is still
 * running is allowed to finish. */
void director_ldirectord_compat_free(struct director *d)
{
        free(d->fallback_state);
        if (d->maintenance)
                worker_abandon(d->maintenance->worker, free_scanner);
        if (d->fallback_child)
                child_detach(d->fallback_child);
}

/* --- fallback commands --- */

static void on_fallback_command_exit(void *user, int status)
{
        struct director *d = user;
        char text[CHILD_STATUS_TEXT_SIZE];

        d->fallback_child = nullptr;
        if (status != 0)
                log_warning(
                        "director: the fallback command failed: %s. Load balancing continues, but the command is not "
                        "retried; check the program named by 'fallbackcommand'",
                        child_status_format(status, text));
        director_schedule_update(d);
}

static void run_fallback_command(struct director *d, const struct plan_service *p,
                                 enum fallback_state fallback_state)
{
        static char *environment[] = {CHILD_PATH_VARIABLE, (char *)"LANG=C", nullptr};
        char *line, *argv[] = {(char *)"/bin/sh", (char *)"-c", nullptr, nullptr};

        if (asprintf(&line, "%s %s %s", p->fallback_command,
                     fallback_state == FALLBACK_STARTED ? "start" : "stop", p->fallback_args) == -1)
                return;
        argv[2] = line;
        const struct child_setup setup = {.loop = d->setup.loop,
                                          .argv = argv,
                                          .environment = environment,
                                          .stdin_fd = -1,
                                          .extra_fd = -1,
                                          .on_exit = on_fallback_command_exit,
                                          .user = d};
        int error = child_start(&setup, &d->fallback_child);
        if (error)
                log_warning(
                        "director: cannot run the fallback command '%s': %s; load balancing continues without the command",
                        p->fallback_command, strerror(-error));
        free(line);
}

void director_run_fallback_commands(struct director *d)
{
        for (size_t i = 0; d->has_fallback_commands && i < d->plan->service_count && !d->fallback_child;
             i++) {
                const struct plan_service *p = &d->plan->service[i];
                enum fallback_state fallback_state =
                        farm_is_service_up(d->farm, i) ? FALLBACK_STOPPED : FALLBACK_STARTED;
                if (!p->fallback_command || d->fallback_state[i] == fallback_state)
                        continue;
                d->fallback_state[i] = (unsigned char)fallback_state;
                run_fallback_command(d, p, fallback_state);
        }
}
