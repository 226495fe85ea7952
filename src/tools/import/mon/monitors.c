/* Imports the monitors of mon's services as health checks. Called from mon.c. */
#include "tools/import/mon/mon_internal.h"

#include "base/text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The mon monitors that have an equivalent among haven's check types. A monitor is converted only if
 * convert_monitor_arguments() understands all of its arguments. Otherwise it is run as a command. */
static const struct {
        const char *monitor, *kind;
        const char *port; /* default port of a tcp check */
} known_monitors[] = {
        {"ping.monitor", "icmp", NULL},  {"fping.monitor", "icmp", NULL}, {"http.monitor", "http", NULL},
        {"phttp.monitor", "http", NULL}, {"tcp.monitor", "tcp", NULL},    {"telnet.monitor", "tcp", "23"},
        {"smtp.monitor", "smtp", NULL},  {"ftp.monitor", "ftp", NULL},    {"pop3.monitor", "pop3", NULL},
        {"imap.monitor", "imap", NULL},  {"nntp.monitor", "tcp", "119"},
};

const char *mon_find_program(struct mon_importer *m, const char *kind, const char *name)
{
        const struct directive *d = strcmp(kind, "mon.d") == 0 ? m->mondir : m->alertdir;
        const char *found = NULL;
        char *save = NULL;

        if (name[0] == '/')
                return name;
        const char *message = d ? directive_word(d, 1) : "";
        char *directories = arena_strndup(&m->im->arena, message, strlen(message));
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
static int64_t parse_seconds(const char *text)
{
        char *end;
        double n = strtod(text, &end);

        if (!(n > 0 && n < 1e7))
                return 0;
        return (int64_t)(n * (*end == 'd' ? 86400 : *end == 'h' ? 3600 : *end == 'm' ? 60 : 1) + 0.5);
}

/* Imports the monitor's options "-p PORT" and "-u PATH". Returns false if there are other arguments, or if a
 * TCP check has no port. */
static bool convert_monitor_arguments(struct mon_importer *m, struct import_item *check, const char *kind,
                                      const struct directive *d, const char *port)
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
                import_set_value(m->im, check, "url", "http://%%h%s%s%s%s", port ? ":" : "", port ? port : "",
                                 *path == '/' ? "" : "/", path);
        else if (port && strcmp(kind, "icmp") != 0)
                import_set_value(m->im, check, "port", "%s", port);
        return port || strcmp(kind, "tcp") != 0;
}

static bool convert_known_monitor(struct mon_importer *m, struct import_item *service,
                                  const struct directive *d, struct import_item **ret_check)
{
        for (size_t i = 0; i < ARRAY_SIZE(known_monitors); i++) {
                struct import_item here = {.is_section = true};
                if (strcmp(directive_word(d, 1), known_monitors[i].monitor) != 0)
                        continue;
                struct import_item *check = import_add_section(m->im, &here, "check", known_monitors[i].kind);
                if (!convert_monitor_arguments(m, check, known_monitors[i].kind, d, known_monitors[i].port))
                        return false;
                import_move_items(service, &here);
                *ret_check = check;
                return true;
        }
        return false;
}

static void convert_to_command_check(struct mon_importer *m, struct import_item *service,
                                     const struct directive *d, const struct directive *watch,
                                     const char *odd_hosts)
{
        struct import *im = m->im;
        struct import_item *check = import_add_section(im, service, "check", "command");
        struct arena_string command = {.arena = &im->arena};
        bool no_hosts = false;

        import_append_argument(im, &command, mon_find_program(m, "mon.d", directive_word(d, 1)));
        for (size_t w = 2; w < d->count; w++)
                if (strcmp(d->word[w], ";;") == 0)
                        no_hosts = true;
                else
                        import_append_argument(im, &command, d->word[w]);
        if (strstr(command.text, "%h"))
                import_warn_literal_placeholders(im, command.text, d->location);
        if (odd_hosts && !no_hosts)
                arena_string_append(&command, " %s", odd_hosts);
        import_set_value(im, check, "command", "%s", command.text);
        import_set_value(im, check, "style", no_hosts || odd_hosts ? "exit" : "mon");
        if (no_hosts || odd_hosts)
                import_add_empty_list(im, check, "hosts");
        for (struct directive *v = watch->first; v; v = v->next) {
                const char *equals = strchr(directive_word(v, 0), '=');
                if (!equals || directive_word(v, 0)[0] < 'A' || directive_word(v, 0)[0] > 'Z')
                        continue;
                v->used = true;
                const char *rest = directive_join_args(im, v);
                import_append_value(
                        im, check, "environment",
                        arena_format(&im->arena, "%s%s%s", directive_word(v, 0), *rest ? " " : "", rest));
        }
        import_add_remark(
                im, REMARK_CHANGED, d->location, check,
                "mon ran this monitor as the user of the mon daemon, whereas haven runs it as the unprivileged user "
                "haven (or nobody); if the monitor needs mon's files or privileges, set 'user' in the check");
}

bool mon_watch_passes_no_hosts(const struct directive *watch)
{
        bool all = true;

        for (const struct directive *s = watch->first; s; s = s->next)
                for (const struct directive *d = s->first; d; d = d->next)
                        if (strcmp(directive_word(d, 0), "monitor") == 0)
                                all = all && strcmp(directive_word(d, d->count - 1), ";;") == 0;
        return all;
}

/* Converts mon's freespace.monitor to haven's disk checks. The program cannot simply be run, because Debian's
 * mon package lacks it. Its arguments "PATH:KILOBYTES ..." give the space that must be free on this
 * machine. */
static bool convert_freespace_monitor(struct mon_importer *m, struct import_item *service,
                                      const struct directive *d, const struct directive *watch)
{
        char path[256], end;
        unsigned long long kib;

        if (strcmp(directive_word(d, 1), "freespace.monitor") != 0 || d->count < 3 ||
            !mon_watch_passes_no_hosts(watch))
                return false;
        for (size_t w = 2; w < d->count; w++)
                if (strcmp(d->word[w], ";;") != 0 &&
                    sscanf(d->word[w], "%255[^:]:%llu%c", path, &kib, &end) != 2)
                        return false;
        for (size_t w = 2; w < d->count; w++) {
                if (sscanf(d->word[w], "%255[^:]:%llu", path, &kib) != 2)
                        continue;
                struct import_item *check = import_add_section(m->im, service, "check", "disk");
                import_set_value(m->im, check, "name", "%s",
                                 import_unique_name(m->im, service->title, path[1] ? path + 1 : "root"));
                import_set_value(m->im, check, "path", "%s", path);
                import_set_value(m->im, check, "free", "0");
                import_set_value(m->im, check, "space", "%lluK", kib);
        }
        return true;
}

static void convert_check_timing(struct import *im, struct import_item *check,
                                 const struct directive *interval)
{
        int64_t seconds = interval ? parse_seconds(directive_word(interval, 1)) : 0;

        if (seconds > 0) {
                int64_t maximum = strcmp(check->title, "command") == 0 ? 60 : 10;
                import_set_value(im, check, "interval", "%s", directive_word(interval, 1));
                import_set_value(im, check, "timeout", "%llds",
                                 (long long)(seconds < maximum ? seconds : maximum));
        }
        import_set_value(im, check, "fall", "1");
        import_set_value(im, check, "rise", "1");
}

void mon_convert_monitor(struct mon_importer *m, struct import_item *service, struct directive *d,
                         const struct directive *watch, const char *odd_hosts)
{
        struct import *im = m->im;
        const struct directive *monitor = directive_lookup(d, "monitor"),
                               *interval = directive_lookup(d, "interval"),
                               *within = directive_lookup(d, "traptimeout"),
                               *duration = directive_lookup(d, "trapduration");
        struct import_item *check = NULL;

        if (!monitor) {
                check = import_add_section(im, service, "check", "trap");
                import_set_value(im, check, "group", "%s", directive_word(watch, 1));
                import_set_value(im, check, "service", "%s", directive_word(d, 1));
                if (within)
                        import_set_value(im, check, "within", "%llds",
                                         (long long)parse_seconds(directive_word(within, 1)));
                if (duration)
                        import_set_value(im, check, "lasts", "%llds",
                                         (long long)parse_seconds(directive_word(duration, 1)));
                return;
        }
        if (!convert_freespace_monitor(m, service, monitor, watch) &&
            (odd_hosts || !convert_known_monitor(m, service, monitor, &check)))
                convert_to_command_check(m, service, monitor, watch, odd_hosts);
        for (struct import_item *c = service->first; c; c = c->next)
                if (c->is_section && strcmp(c->keyword, "check") == 0)
                        convert_check_timing(im, c, interval);
}
