/* Imports the monitors of mon's services as health checks. Called from mon.c. */
#include "tools/import/mon/mon_internal.h"

#include "base/text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The mon monitors that have an equivalent among haven's check types. A monitor is converted only if
 * take_arguments() understands all of its arguments. Otherwise it is run as a command. */
static const struct {
        const char *monitor, *kind;
        const char *port; /* default port of a tcp check */
} monitors[] = {
        {"ping.monitor", "icmp", NULL},  {"fping.monitor", "icmp", NULL}, {"http.monitor", "http", NULL},
        {"phttp.monitor", "http", NULL}, {"tcp.monitor", "tcp", NULL},    {"telnet.monitor", "tcp", "23"},
        {"smtp.monitor", "smtp", NULL},  {"ftp.monitor", "ftp", NULL},    {"pop3.monitor", "pop3", NULL},
        {"imap.monitor", "imap", NULL},  {"nntp.monitor", "tcp", "119"},
};

const char *mon_program(struct mon *m, const char *kind, const char *name)
{
        const struct directive *d = strcmp(kind, "mon.d") == 0 ? m->monitors : m->programs;
        const char *found = NULL;
        char *save = NULL;

        if (name[0] == '/')
                return name;
        const char *said = d ? directive_word(d, 1) : "";
        char *directories = arena_text(&m->im->arena, said, strlen(said));
        for (char *w = strtok_r(directories, ":", &save); w; w = strtok_r(NULL, ":", &save)) {
                const char *path =
                        arena_format(&m->im->arena, "%s%s/%s", w[0] == '/' ? "" : "/usr/lib/mon/", w, name);
                if (access(path, X_OK) == 0)
                        return path;
                found = found ? found : path;
        }
        return found ? found : arena_format(&m->im->arena, "/usr/lib/mon/%s/%s", kind, name);
}

/* Converts a time such as "5m" to seconds, or returns 0 if it is invalid. mon requires a unit; a number
 * without one is read as seconds here. */
static int64_t seconds_of(const char *text)
{
        char *end;
        double n = strtod(text, &end);

        if (!(n > 0 && n < 1e7))
                return 0;
        return (int64_t)(n * (*end == 'd' ? 86400 : *end == 'h' ? 3600 : *end == 'm' ? 60 : 1) + 0.5);
}

/* Imports the monitor's options "-p PORT" and "-u PATH". Returns false if there are other arguments, or if a
 * TCP check has no port. */
static bool take_arguments(struct mon *m, struct item *check, const char *kind, const struct directive *d,
                           const char *port)
{
        const char *path = "/";

        for (size_t w = 2; w < d->count; w++) {
                if (strcmp(d->word[w], "-p") == 0 && w + 1 < d->count)
                        port = d->word[++w];
                else if (strcmp(kind, "http") == 0 && strcmp(d->word[w], "-u") == 0 && w + 1 < d->count)
                        path = d->word[++w];
                else
                        return false;
        }
        if (strcmp(kind, "http") == 0)
                item_set(m->im, check, "url", "http://%%h%s%s%s%s", port ? ":" : "", port ? port : "",
                         *path == '/' ? "" : "/", path);
        else if (port && strcmp(kind, "icmp") != 0)
                item_set(m->im, check, "port", "%s", port);
        return port || strcmp(kind, "tcp") != 0;
}

static bool draft_known(struct mon *m, struct item *service, const struct directive *d,
                        struct item **ret_check)
{
        for (size_t i = 0; i < COUNT(monitors); i++) {
                struct item here = {.section = true};
                if (strcmp(directive_word(d, 1), monitors[i].monitor) != 0)
                        continue;
                struct item *check = item_section(m->im, &here, "check", monitors[i].kind);
                if (!take_arguments(m, check, monitors[i].kind, d, monitors[i].port))
                        return false;
                item_adopt(service, &here);
                *ret_check = check;
                return true;
        }
        return false;
}

static void draft_command(struct mon *m, struct item *service, const struct directive *d,
                          const struct directive *watch, const char *odd_hosts)
{
        struct import *im = m->im;
        struct item *check = item_section(im, service, "check", "command");
        struct growing command = {.arena = &im->arena};
        bool no_hosts = false;

        import_argument(im, &command, mon_program(m, "mon.d", directive_word(d, 1)));
        for (size_t w = 2; w < d->count; w++)
                if (strcmp(d->word[w], ";;") == 0)
                        no_hosts = true;
                else
                        import_argument(im, &command, d->word[w]);
        if (strstr(command.text, "%h"))
                import_report_placeholders(im, command.text, d->at);
        if (odd_hosts && !no_hosts)
                grow_text(&command, " %s", odd_hosts);
        item_set(im, check, "command", "%s", command.text);
        item_set(im, check, "style", no_hosts || odd_hosts ? "exit" : "mon");
        if (no_hosts || odd_hosts)
                item_empty(im, check, "hosts");
        for (struct directive *v = watch->first; v; v = v->next) {
                const char *equals = strchr(directive_word(v, 0), '=');
                if (!equals || directive_word(v, 0)[0] < 'A' || directive_word(v, 0)[0] > 'Z')
                        continue;
                v->used = true;
                const char *rest = directive_text(im, v);
                item_add(im, check, "environment",
                         arena_format(&im->arena, "%s%s%s", directive_word(v, 0), *rest ? " " : "", rest));
        }
        remark(im, REMARK_OTHER, d->at, check,
               "mon ran this monitor as the user of the mon daemon, whereas haven runs it as the unprivileged user "
               "haven (or nobody); if the monitor needs mon's files or privileges, set 'user' in the check");
}

bool mon_is_local(const struct directive *watch)
{
        bool all = true;

        for (const struct directive *s = watch->first; s; s = s->next)
                for (const struct directive *d = s->first; d; d = d->next)
                        if (strcmp(directive_word(d, 0), "monitor") == 0)
                                all = all && strcmp(directive_word(d, d->count - 1), ";;") == 0;
        return all;
}

/* Imports freespace.monitor, which Debian's mon does not include, as disk checks. Its arguments
 * "PATH:KILOBYTES ..." give the space that must be free on this machine. */
static bool draft_space(struct mon *m, struct item *service, const struct directive *d,
                        const struct directive *watch)
{
        char path[256], end;
        unsigned long long kib;

        if (strcmp(directive_word(d, 1), "freespace.monitor") != 0 || d->count < 3 || !mon_is_local(watch))
                return false;
        for (size_t w = 2; w < d->count; w++)
                if (strcmp(d->word[w], ";;") != 0 &&
                    sscanf(d->word[w], "%255[^:]:%llu%c", path, &kib, &end) != 2)
                        return false;
        for (size_t w = 2; w < d->count; w++) {
                if (sscanf(d->word[w], "%255[^:]:%llu", path, &kib) != 2)
                        continue;
                struct item *check = item_section(m->im, service, "check", "disk");
                item_set(m->im, check, "name", "%s",
                         import_name(m->im, service->title, path[1] ? path + 1 : "root"));
                item_set(m->im, check, "path", "%s", path);
                item_set(m->im, check, "free", "0");
                item_set(m->im, check, "space", "%lluK", kib);
        }
        return true;
}

static void draft_rhythm(struct import *im, struct item *check, const struct directive *interval)
{
        int64_t seconds = interval ? seconds_of(directive_word(interval, 1)) : 0;

        if (seconds > 0) {
                int64_t most = strcmp(check->title, "command") == 0 ? 60 : 10;
                item_set(im, check, "interval", "%s", directive_word(interval, 1));
                item_set(im, check, "timeout", "%llds", (long long)(seconds < most ? seconds : most));
        }
        item_set(im, check, "fall", "1");
        item_set(im, check, "rise", "1");
}

void mon_check(struct mon *m, struct item *service, struct directive *d, const struct directive *watch,
               const char *odd_hosts)
{
        struct import *im = m->im;
        const struct directive *monitor = directive_use(d, "monitor"),
                               *interval = directive_use(d, "interval"),
                               *within = directive_use(d, "traptimeout"),
                               *lasts = directive_use(d, "trapduration");
        struct item *check = NULL;

        if (!monitor) {
                check = item_section(im, service, "check", "trap");
                item_set(im, check, "group", "%s", directive_word(watch, 1));
                item_set(im, check, "service", "%s", directive_word(d, 1));
                if (within)
                        item_set(im, check, "within", "%llds",
                                 (long long)seconds_of(directive_word(within, 1)));
                if (lasts)
                        item_set(im, check, "lasts", "%llds",
                                 (long long)seconds_of(directive_word(lasts, 1)));
                return;
        }
        if (!draft_space(m, service, monitor, watch) &&
            (odd_hosts || !draft_known(m, service, monitor, &check)))
                draft_command(m, service, monitor, watch, odd_hosts);
        for (struct item *c = service->first; c; c = c->next)
                if (c->section && strcmp(c->word, "check") == 0)
                        draft_rhythm(im, c, interval);
}
