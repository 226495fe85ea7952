/* Implements two director features that only ldirectord files can request: maintenance directories
 * (`maintenancedir`) and fallback commands (`fallbackcommand`). A server is "closed" while a file in the
 * maintenance directory names it. */
#include "resource/director/director_internal.h"

#include "base/log.h"
#include "base/text.h"
#include "base/child/worker.h"
#include "base/child/child.h"
#include "base/child/environment.h"

#include <dirent.h>
#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CLOSE_EVERY span_s(2)
#define CLOSED_MAX  256 /* maximum number of servers read from one directory */

/* The argument with which a service's fallback command was last run. */
enum told { TOLD_NOTHING, TOLD_START, TOLD_STOP };

/* --- servers in maintenance --- */

/* The servers that are named in one maintenance directory. */
struct closed {
        char *directory;
        bool unknown; /* the directory is unreadable, so its servers keep their state */
        size_t count;
        struct {
                struct ip ip;
                uint16_t port; /* 0 matches every port */
        } server[CLOSED_MAX];
};

/* Adds the server that a file name denotes: "ADDRESS", "ADDRESS:PORT" or "[ADDRESS]:PORT". A host name from
 * /etc/hosts can replace the address. Other file names are ignored. */
static void add_closed(const char *file, struct closed *to)
{
        struct ldirectord_lookup lookup = plan_lookup(file);
        const char *colon = strrchr(file, ':');
        unsigned long port = 0;
        char host[256], *rest = NULL;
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
        if ((rest && (*rest || port == 0)) || port > UINT16_MAX || to->count == CLOSED_MAX)
                return;
        if (ip_parse(host + brackets, &ip) < 0 && lookup.host(NULL, host, AF_INET, &ip) < 0 &&
            lookup.host(NULL, host, AF_INET6, &ip) < 0)
                return;
        to->server[to->count].ip = ip;
        to->server[to->count++].port = (uint16_t)port;
}

static void read_closed(struct closed *to)
{
        DIR *dir = opendir(to->directory);
        const struct dirent *entry;

        to->unknown = !dir && errno != ENOENT;
        while (dir && (entry = readdir(dir)))
                if (entry->d_name[0] != '.')
                        add_closed(entry->d_name, to);
        if (dir)
                closedir(dir);
}

struct directories {
        size_t count;
        struct closed *in;
};

/* The maintenance directories are read in a worker thread, because their disk might hang. */
struct closing {
        struct director *d;
        struct beside *beside;
        struct directories known; /* result of the last read; also applied to a new plan */
        struct directories asked; /* owned by the worker thread while it is busy */
};

static void read_all(void *user)
{
        struct closing *c = user;

        for (size_t i = 0; i < c->asked.count; i++)
                read_closed(&c->asked.in[i]);
}

static struct closed *find_directory(const struct directories *all, const char *directory)
{
        for (size_t i = 0; i < all->count; i++)
                if (strcmp(all->in[i].directory, directory) == 0)
                        return &all->in[i];
        return NULL;
}

static void forget_closed(struct directories *all)
{
        for (size_t i = 0; i < all->count; i++)
                free(all->in[i].directory);
        free(all->in);
        *all = (struct directories){0};
}

static void release_closing(void *user)
{
        struct closing *c = user;

        forget_closed(&c->known);
        forget_closed(&c->asked);
        free(c);
}

static bool is_closed(const struct closed *c, const struct plan_server *s)
{
        uint16_t port = s->own_port ? s->own_port : s->real.port;

        for (size_t i = 0; i < c->count; i++)
                if (ip_equal(&c->server[i].ip, &s->real.ip) &&
                    (c->server[i].port == 0 || c->server[i].port == port))
                        return true;
        return false;
}

static void tell_closed(const struct director *d, const struct plan_server *s, bool closed)
{
        char endpoint[SERVER_TEXT], text[SERVER_TEXT + 64];

        snprintf(text, sizeof(text), "%s is %s",
                 endpoint_format(&s->real.ip, s->own_port ? s->own_port : s->real.port, endpoint),
                 closed ? "in maintenance" : "no longer in maintenance");
        d->setup.on_event(d->setup.user, DIRECTOR_EV_NOTE, text);
}

/* Applies the last known contents of the directories to the farm. Returns whether any server changed. */
static bool close_known(struct director *d, bool tell)
{
        bool any = false;

        for (size_t i = 0; i < d->plan->service_count; i++) {
                const struct plan_service *p = &d->plan->service[i];
                const struct closed *closed =
                        p->maintenance ? find_directory(&d->closing->known, p->maintenance) : NULL;
                for (size_t j = 0; closed && !closed->unknown && j < p->server_count; j++) {
                        bool is = is_closed(closed, &p->server[j]);
                        if (!farm_close(d->farm, i, j, is))
                                continue;
                        if (tell)
                                tell_closed(d, &p->server[j], is);
                        any = true;
                }
        }
        return any;
}

static void on_all_read(void *user)
{
        struct closing *c = user;

        for (size_t i = 0; i < c->asked.count; i++) {
                struct closed *now = &c->asked.in[i], *before = find_directory(&c->known, now->directory);
                if (!now->unknown || !before)
                        continue;
                struct closed swap = *now;
                *now = *before;
                *before = swap;
        }
        forget_closed(&c->known);
        c->known = c->asked;
        c->asked = (struct directories){0};
        if (close_known(c->d, true))
                director_look_soon(c->d);
}

static struct closing *new_closing(struct director *d)
{
        struct closing *c = calloc(1, sizeof(*c));

        if (!c)
                return NULL;
        c->d = d;
        if (beside_new(&(struct beside_setup){.loop = d->setup.loop,
                                              .policy = SCHED_OTHER,
                                              .work = read_all,
                                              .on_done = on_all_read,
                                              .user = c},
                       &c->beside) == 0)
                return c;
        free(c);
        return NULL;
}

static void add_directory(struct directories *all, const char *directory)
{
        if (find_directory(all, directory))
                return;
        struct closed *in = reallocarray(all->in, all->count + 1, sizeof(*in));
        if (!in)
                return;
        all->in = in;
        in[all->count] = (struct closed){.directory = strdup(directory)};
        all->count += in[all->count].directory != NULL;
}

void director_close_servers(struct director *d)
{
        if (!instant_reached(d->now, d->close_due))
                return;
        d->close_due = instant_add(d->now, CLOSE_EVERY);
        if (!d->closing)
                d->closing = new_closing(d);
        if (!d->closing || beside_busy(d->closing->beside))
                return;
        for (size_t i = 0; i < d->plan->service_count; i++)
                if (d->plan->service[i].maintenance)
                        add_directory(&d->closing->asked, d->plan->service[i].maintenance);
        beside_ask(d->closing->beside);
}

void director_take_manners(struct director *d, unsigned char *told)
{
        free(d->told);
        d->told = told;
        d->close_due = INSTANT_NEVER;
        d->commands = false;
        for (size_t i = 0; i < d->plan->service_count; i++) {
                if (d->plan->service[i].maintenance)
                        d->close_due = INSTANT_LONG_AGO;
                d->commands |= d->plan->service[i].fallback_command != NULL;
        }
        if (d->closing) /* Servers in maintenance stay there under the new plan. */
                close_known(d, false);
}

/* Frees the state of both features. A fallback command that is still running is allowed to finish. */
void director_end_manners(struct director *d)
{
        free(d->told);
        if (d->closing)
                beside_leave(d->closing->beside, release_closing);
        if (d->command)
                child_release(d->command);
}

/* --- fallback commands --- */

static void on_command_end(void *user, int status)
{
        struct director *d = user;
        char text[CHILD_STATUS_TEXT];

        d->command = NULL;
        if (status != 0)
                log_warning(
                        "director: the fallback command failed: %s. Load balancing continues, but the command is not "
                        "retried; check the program named by 'fallbackcommand'",
                        child_status_format(status, text));
        director_look_soon(d);
}

static void run_command(struct director *d, const struct plan_service *p, enum told told)
{
        static char *environment[] = {CHILD_PATH_VARIABLE, (char *)"LANG=C", NULL};
        char *line, *argv[] = {(char *)"/bin/sh", (char *)"-c", NULL, NULL};

        if (asprintf(&line, "%s %s %s", p->fallback_command, told == TOLD_START ? "start" : "stop",
                     p->fallback_words) == -1)
                return;
        argv[2] = line;
        const struct child_setup setup = {.loop = d->setup.loop,
                                          .argv = argv,
                                          .environment = environment,
                                          .stdin_fd = -1,
                                          .extra_fd = -1,
                                          .on_exit = on_command_end,
                                          .user = d};
        int error = child_start(&setup, &d->command);
        if (error)
                log_warning(
                        "director: cannot run the fallback command '%s': %s; load balancing continues without the command",
                        p->fallback_command, strerror(-error));
        free(line);
}

void director_tell_fallbacks(struct director *d)
{
        for (size_t i = 0; d->commands && i < d->plan->service_count && !d->command; i++) {
                const struct plan_service *p = &d->plan->service[i];
                enum told told = farm_service_up(d->farm, i) ? TOLD_STOP : TOLD_START;
                if (!p->fallback_command || d->told[i] == told)
                        continue;
                d->told[i] = (unsigned char)told;
                run_command(d, p, told);
        }
}
