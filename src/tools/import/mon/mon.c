/* Imports the watches of mon.cf with their hosts, services, dependencies, monitors and alerts. */
#include "tools/import/import.h"

#include "base/parse.h"
#include "base/text.h"
#include "config/config.h"
#include "tools/import/mon/mon_internal.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* --- Monitors --- */

/* Imports the monitors of mon's services as health checks. */

/* The mon monitors that have an equivalent among haven's check types. A monitor is converted only if
 * convert_monitor_arguments() understands all of its arguments. Otherwise it is run as a command. */
static const struct {
        const char *monitor, *kind;
        const char *port; /* default port of a tcp check */
} known_monitors[] = {
        {"ping.monitor", "icmp", nullptr}, {"fping.monitor", "icmp", nullptr},
        {"http.monitor", "http", nullptr}, {"phttp.monitor", "http", nullptr},
        {"tcp.monitor", "tcp", nullptr},   {"telnet.monitor", "tcp", "23"},
        {"smtp.monitor", "smtp", nullptr}, {"ftp.monitor", "ftp", nullptr},
        {"pop3.monitor", "pop3", nullptr}, {"imap.monitor", "imap", nullptr},
        {"nntp.monitor", "tcp", "119"},
};

/* Returns the absolute path of a monitor or alert program. `kind` is "mon.d" or "alert.d". */
static const char *mon_find_program(struct mon_importer *m, const char *kind, const char *name)
{
        const struct directive *d = strcmp(kind, "mon.d") == 0 ? m->mondir : m->alertdir;
        const char *found = nullptr;
        char *save = nullptr;

        if (name[0] == '/')
                return name;
        const char *message = d ? directive_word(d, 1) : "";
        char *directories = arena_strdup(&m->im->arena, message);
        for (char *w = strtok_r(directories, ":", &save); w; w = strtok_r(nullptr, ":", &save)) {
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
                                  const struct directive *d)
{
        for (size_t i = 0; i < ARRAY_SIZE(known_monitors); i++) {
                struct import_item here = {.is_section = true};
                if (strcmp(directive_word(d, 1), known_monitors[i].monitor) != 0)
                        continue;
                struct import_item *check = import_add_section(m->im, &here, "check", known_monitors[i].kind);
                if (!convert_monitor_arguments(m, check, known_monitors[i].kind, d, known_monitors[i].port))
                        return false;
                import_move_items(service, &here);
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

/* Returns true if mon passes no host names to any monitor program of this `watch` block. In mon.cf, a monitor
 * line suppresses the host names by ending in ";;". */
static bool mon_watch_passes_no_hosts(const struct directive *watch)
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

static void mon_convert_monitor(struct mon_importer *m, struct import_item *service, struct directive *d,
                                const struct directive *watch, const char *odd_hosts)
{
        struct import *im = m->im;
        const struct directive *monitor = directive_lookup(d, "monitor"),
                               *interval = directive_lookup(d, "interval"),
                               *within = directive_lookup(d, "traptimeout"),
                               *duration = directive_lookup(d, "trapduration");

        if (!monitor) {
                struct import_item *check = import_add_section(im, service, "check", "trap");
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
            (odd_hosts || !convert_known_monitor(m, service, monitor)))
                convert_to_command_check(m, service, monitor, watch, odd_hosts);
        for (struct import_item *c = service->first; c; c = c->next)
                if (c->is_section && strcmp(c->keyword, "check") == 0)
                        convert_check_timing(im, c, interval);
}

/* --- Alerts --- */

/* Imports the alerts of mon's services as alert sections. */

/* --- Time periods --- */

/* Converts mon's time periods, such as "wd {Mon-Fri} hr {7am-10pm}", to the `period` setting of an alert. */

/* The set of weekdays, or of hours, that a period names. */
struct time_bitset {
        unsigned bits; /* one bit per day or hour; 0 if unrestricted */
        int count;
};

static int parse_weekday(const char *text)
{
        static const char days[] = "sumotuwethfrsa";

        if (isdigit((unsigned char)text[0]))
                return (atoi(text) + 6) % 7; /* In mon, 1 is Sunday. */
        for (int i = 0; i < 7; i++)
                if (strncasecmp(text, days + 2 * i, 2) == 0)
                        return i;
        return -1;
}

static int parse_hour(const char *text)
{
        char *end;
        long hour = strtol(text, &end, 10);

        if (end == text || hour < 0 || hour > 23)
                return -1;
        if (strncasecmp(end, "am", 2) == 0 || strncasecmp(end, "pm", 2) == 0 ||
            strncasecmp(end, "noon", 4) == 0)
                return (int)(hour % 12) + (tolower((unsigned char)*end) == 'a' ? 0 : 12);
        return (int)hour;
}

/* Parses ranges such as "Mon-Fri Sun" or "7am-10pm". Returns false if the text is invalid. */
static bool parse_ranges(char *text, int (*value_of)(const char *), struct time_bitset *set)
{
        char *save = nullptr;

        for (char *w = strtok_r(text, " \t", &save); w; w = strtok_r(nullptr, " \t", &save)) {
                char *dash = strchr(w, '-');
                int from = value_of(w), to = dash ? value_of(dash + 1) : from;
                if (from < 0 || to < 0)
                        return false;
                for (int i = from;; i = (i + 1) % set->count) {
                        set->bits |= 1U << i;
                        if (i == to)
                                break;
                }
        }
        return true;
}

static void print_days(const struct time_bitset *set, struct arena_string *to)
{
        static const char *const days[] = {"sun", "mon", "tue", "wed", "thu", "fri", "sat"};

        if (set->bits == 0 || set->bits == 0x7f)
                return;
        for (int i = 1; i <= 7; i++) {
                int last = i;
                if (!(set->bits & 1U << i % 7))
                        continue;
                while (last < 7 && set->bits & 1U << (last + 1) % 7)
                        last++;
                arena_string_append(to, "%s%s", to->length ? " " : "", days[i % 7]);
                if (last > i)
                        arena_string_append(to, "-%s", days[last % 7]);
                i = last;
        }
}

/* Writes the ranges of consecutive hours, which can span midnight. A range includes the whole of its last
 * hour. */
static void print_hours(const struct time_bitset *set, struct arena_string *to)
{
        if (set->bits == 0 || set->bits == 0xffffff)
                return;
        for (int i = 0; i < 24; i++) {
                int end = i;
                if (!(set->bits & 1U << i) || set->bits & 1U << (i + 23) % 24)
                        continue;
                while (set->bits & 1U << end)
                        end = (end + 1) % 24;
                arena_string_append(to, "%s%d:00-%d:00", to->length ? " " : "", i, end ? end : 24);
        }
}

/* Converts the days and hours of a mon period to haven's syntax. Returns NULL if the period is unrestricted
 * or cannot be imported. */
static const char *mon_convert_period(struct import *im, const struct directive *period)
{
        struct time_bitset days = {0, 7}, hours = {0, 24};
        struct arena_string text = {.arena = &im->arena};
        const char *message = directive_join_args(im, period);
        char *at = arena_strdup(&im->arena, message), *label = strchr(at, ':');

        if (label && !memchr(at, '{', (size_t)(label - at)))
                at = label + 1;
        while (*(at += strspn(at, " \t"))) {
                char *open = strchr(at, '{'), *close = open ? strchr(open, '}') : nullptr;
                bool is_day = strncasecmp(at, "wd", 2) == 0 || strncasecmp(at, "wday", 4) == 0,
                     is_hour = strncasecmp(at, "hr", 2) == 0 || strncasecmp(at, "hour", 4) == 0;
                if (close)
                        *close = '\0';
                if (!close || !(is_day || is_hour) ||
                    !parse_ranges(open + 1, is_day ? parse_weekday : parse_hour, is_day ? &days : &hours) ||
                    close[1] == ',') {
                        import_add_remark(
                                im, REMARK_NOT_IMPORTED, period->location, nullptr,
                                "period %.100s is not imported, because haven supports only days of the week and times of "
                                "day; this alert will be sent at any time of any day, unless you set 'period' in its alert section",
                                message);
                        return nullptr;
                }
                at = close + 1;
        }
        print_days(&days, &text);
        print_hours(&hours, &text);
        return text.text;
}

/* The settings of a `period` block in mon.cf, which apply to all alerts in it: the time window, alertafter
 * and alertevery. */
struct period_settings {
        const char *period, *after, *every;
};

static const struct {
        const char *word, *event;
} alert_keywords[] = {{"alert", "down"}, {"upalert", "up"}, {"ackalert", "acknowledged"}};

static const char *convert_alertafter(struct import *im, struct directive *period)
{
        const struct directive *d = directive_lookup(period, "alertafter");

        if (!d)
                return nullptr;
        return d->count > 2 ? arena_format(&im->arena, "%s in %s", d->word[1], d->word[2])
                            : directive_word(d, 1);
}

/* Returns whether the arguments of mail.alert, from index `from`, are one or more addresses without any
 * options. */
static bool has_only_mail_addresses(const struct directive *d, size_t from)
{
        for (size_t w = from; w < d->count; w++)
                if (d->word[w][0] == '-')
                        return false;
        return d->count > from;
}

/* Returns the generated `alert` section for the mon.cf alert line `d`, and creates it if necessary. Identical
 * alerts of different services share a section, because haven supports only ALERTS_MAX alerts. Returns NULL
 * if that limit is reached. */
static struct import_item *find_or_add_alert(struct mon_importer *m, const struct directive *d,
                                             const struct period_settings *settings, unsigned events)
{
        size_t from = 1 + (text_starts_with(directive_word(d, 1), "exit="));
        const char *program = directive_word(d, from);
        bool is_mail = strcmp(program, "mail.alert") == 0 && has_only_mail_addresses(d, from + 1);
        struct arena_string key = {.arena = &m->im->arena};

        if (from == 2)
                import_add_remark(
                        m->im, REMARK_NOT_IMPORTED, d->location, nullptr,
                        "alert exit=...: haven sends the alert regardless of the monitor's exit status");
        if (events & 1 && !settings->every)
                import_add_remark(
                        m->im, REMARK_CHANGED, d->location, nullptr,
                        "without alertevery, mon alerts after every failed run, whereas haven alerts once; set "
                        "'every' in the alert section to repeat the alert");
        arena_string_append(&key, "%u;%s;%s;%s", events, settings->period ? settings->period : "",
                            settings->after ? settings->after : "", settings->every ? settings->every : "");
        for (size_t w = from; w < d->count; w++)
                import_append_argument(m->im, &key, d->word[w]);
        struct import_item *alert = arena_map_get(&m->alerts, key.text);
        if (alert)
                return alert;
        if (m->alert_count == ALERTS_MAX) {
                import_add_remark(m->im, REMARK_UNSAFE, d->location, nullptr,
                                  "alert %.100s is not imported: haven supports at most %d different alerts",
                                  program, ALERTS_MAX);
                return nullptr;
        }
        m->alert_count++;
        alert = import_add_section(m->im, nullptr, "alert", is_mail ? "mail" : "mon");
        for (size_t w = from + 1; is_mail && w < d->count; w++)
                import_append_value(m->im, alert, "to",
                                    strchr(d->word[w], '@')
                                            ? d->word[w]
                                            : arena_format(&m->im->arena, "%s@localhost", d->word[w]));
        if (!is_mail) {
                struct arena_string command = {.arena = &m->im->arena};
                import_append_argument(m->im, &command, mon_find_program(m, "alert.d", program));
                for (size_t w = from + 1; w < d->count; w++)
                        /* Drop ";;". mon gives it a meaning only at the end of a monitor line, but some files
                         * add it to alert lines too. */
                        if (strcmp(d->word[w], ";;") != 0)
                                import_append_argument(m->im, &command, d->word[w]);
                import_set_value(m->im, alert, "command", "%s", command.text);
        }
        if (settings->period)
                import_set_value(m->im, alert, "period", "%s", settings->period);
        if (settings->after)
                import_set_value(m->im, alert, "after", "%s", settings->after);
        if (settings->every)
                import_set_value(m->im, alert, "every", "%s", settings->every);
        for (size_t i = 0; i < ARRAY_SIZE(alert_keywords); i++)
                if (events & 1U << i)
                        import_append_value(m->im, alert, "on", alert_keywords[i].event);
        if (events & 1 && settings->every)
                import_append_value(m->im, alert, "on", "failing");
        arena_map_put(&m->alerts, key.text, alert);
        return alert;
}

/* Imports the alerts of one `period` block of mon.cf. Lines that run the same command for different events,
 * such as alert and upalert, become one alert section. */
static void convert_period_alerts(struct mon_importer *m, struct directive *period, const char *about)
{
        const struct directive *every = directive_lookup(period, "alertevery");
        struct period_settings terms = {.after = convert_alertafter(m->im, period),
                                        .every = every ? directive_word(every, 1) : nullptr};
        struct arena_map events = {.arena = &m->im->arena};

        terms.period = strcmp(directive_word(period, 0), "period") == 0 ? mon_convert_period(m->im, period)
                                                                        : nullptr;
        for (size_t i = 0; i < ARRAY_SIZE(alert_keywords); i++)
                for (struct directive *d = directive_lookup(period, alert_keywords[i].word); d;
                     d = directive_lookup_next(d)) {
                        const char *text = directive_join_args(m->im, d);
                        unsigned *bits = arena_map_get(&events, text);
                        if (!bits)
                                arena_map_put(&events, text,
                                              bits = arena_alloc(&m->im->arena, sizeof(*bits)));
                        *bits |= 1U << i;
                }
        for (size_t i = 0; i < ARRAY_SIZE(alert_keywords); i++)
                for (const struct directive *d = directive_lookup(period, alert_keywords[i].word); d;
                     d = directive_lookup_next(d)) {
                        struct import_item *alert = find_or_add_alert(
                                m, d, &terms,
                                *(unsigned *)arena_map_get(&events, directive_join_args(m->im, d)));
                        const char *key = arena_format(&m->im->arena, "%p %s", (void *)alert, about);
                        if (alert && !arena_map_get(&m->alerts, key))
                                import_append_value(m->im, alert, "for", about);
                        arena_map_put(&m->alerts, key, m);
                }
}

static void mon_convert_alerts(struct mon_importer *m, struct directive *service, const char *about)
{
        for (struct directive *d = service->first; d; d = d->next)
                if (strcmp(directive_word(d, 0), "period") == 0) {
                        d->used = true;
                        convert_period_alerts(m, d, about);
                }
        convert_period_alerts(m, service, about); /* Import the alerts that are outside any period. */
}

/* --- Watches --- */

static bool is_host_name(const char *text)
{
        return isalnum((unsigned char)text[0]) &&
               !text[strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:")];
}

/* The enabled members of a hostgroup. */
struct hostgroup_members {
        struct arena_string text;
        bool has_non_host; /* at least one member is not a host name */
};

static void add_host(struct mon_importer *m, struct import_item *watch, const char *host,
                     struct input_location at, struct hostgroup_members *members)
{
        if (host[0] == '*')
                import_add_remark(
                        m->im, REMARK_NOT_IMPORTED, at, nullptr,
                        "disabled host %.100s is not imported; to keep it as a disabled host, add it to the "
                        "'hosts' setting of the watch and run 'haven disable @HOST'",
                        host);
        else if (is_host_name(host))
                import_append_value(m->im, watch, "hosts", host);
        if (host[0] != '*')
                import_append_argument(m->im, &members->text, host);
        members->has_non_host |= host[0] != '*' && !is_host_name(host);
}

/* Adds the members of the watch's hostgroup to its `hosts` setting, and normally returns NULL. A mon
 * hostgroup can also have members that are not hosts, such as file systems. In that case, returns all members
 * as a string of arguments, which the caller must put on the monitor's command line. */
static const char *convert_hostgroup(struct mon_importer *m, struct import_item *watch,
                                     const struct directive *d)
{
        struct directive *group = arena_map_get(&m->hostgroups, directive_word(d, 1));
        struct hostgroup_members members = {.text.arena = &m->im->arena};

        if (!group) {
                import_append_value(m->im, watch, "hosts", directive_word(d, 1));
                return nullptr;
        }
        group->used = true;
        if (mon_watch_passes_no_hosts(d)) {
                import_add_remark(
                        m->im, REMARK_CHANGED, d->location, watch,
                        "watch %.100s: mon passes no host names to any monitor of this watch, so the "
                        "imported watch lists only localhost",
                        directive_word(d, 1));
                import_append_value(m->im, watch, "hosts", "localhost");
                return nullptr;
        }
        for (size_t w = 2; w < group->count; w++)
                add_host(m, watch, group->word[w], group->location, &members);
        for (const struct directive *more = group->first; more; more = more->next)
                for (size_t w = 0; w < more->count; w++)
                        add_host(m, watch, more->word[w], more->location, &members);
        if (!import_find_item(watch, "hosts"))
                import_append_value(m->im, watch, "hosts", "localhost");
        return members.has_non_host ? members.text.text : nullptr;
}

/* Imports dependencies such as "SELF:ping && routers:ping". Only "&&" is supported, not "||" or "!". */
static void convert_dependencies(struct mon_importer *m, struct import_item *service, struct directive *d,
                                 const char *self)
{
        static const char *const words[] = {"depend", "alertdepend", "monitordepend", "hostdepend"};

        for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
                const struct directive *depend = directive_lookup(d, words[i]);
                if (!depend)
                        continue;
                const char *text = directive_join_args(m->im, depend);
                char *copy = arena_strdup(&m->im->arena, text), *save = nullptr;
                if (strpbrk(text, "|!")) {
                        import_add_remark(
                                m->im, REMARK_NOT_IMPORTED, depend->location, nullptr,
                                "%s with 'or' or 'not' is not imported, because haven's 'depends' setting "
                                "supports only a list of services that must all be up",
                                words[i]);
                        continue;
                }
                for (char *w = strtok_r(copy, " \t&()", &save); w; w = strtok_r(nullptr, " \t&()", &save)) {
                        char *colon = strchr(w, ':');
                        if (!colon) {
                                import_add_remark(
                                        m->im, REMARK_NOT_IMPORTED, depend->location, nullptr,
                                        "%s %.100s is not imported, because a dependency must have the form "
                                        "WATCH:SERVICE",
                                        words[i], w);
                                continue;
                        }
                        *colon = '\0';
                        const char *watch = strcmp(w, "SELF") == 0 ? self : arena_map_get(&m->watches, w);
                        import_append_value(
                                m->im, service, "depends",
                                arena_format(&m->im->arena, "%s:%s", watch ? watch : w, colon + 1));
                }
        }
}

static void convert_watch(struct mon_importer *m, struct directive *d)
{
        struct import *im = m->im;
        const char *name = arena_map_get(&m->watches, directive_word(d, 1));
        struct import_item *watch = import_add_section(im, nullptr, "watch", name);
        const char *odd = convert_hostgroup(m, watch, d);

        watch->comment = d->comment;
        for (struct directive *s = directive_lookup(d, "service"); s; s = directive_lookup_next(s)) {
                const char *title = import_unique_name(im, name, directive_word(s, 1));
                struct import_item *service = import_add_section(im, watch, "service", title);
                const struct directive *description = directive_lookup(s, "description");
                service->comment = description ? directive_join_args(im, description) : s->comment;
                convert_dependencies(m, service, s, name);
                mon_convert_monitor(m, service, s, d, odd);
                mon_convert_alerts(m, s, arena_format(&im->arena, "%s:%s", name, title));
        }
}

static const struct skip_reason skip_reasons[] = {
        {"cfbasedir", nullptr},
        {"basedir", nullptr},
        {"pidfile", nullptr},
        {"statedir", nullptr},
        {"logdir", nullptr},
        {"dtlogfile", nullptr},
        {"dtlogging", nullptr},
        {"maxprocs", nullptr},
        {"histlength", nullptr},
        {"randstart", nullptr},
        {"randskew", nullptr},
        {"authtype", nullptr},
        {"authfile", nullptr},
        {"userfile", nullptr},
        {"alertdir", nullptr},
        {"mondir", nullptr},
        {"serverport", nullptr},
        {"allow_empty_group", nullptr},
        {"comp_alerts", nullptr},
        {"trapport", "set 'port' in each 'check trap' section instead"},
        {"hostgroup", "no watch uses this hostgroup, or a later hostgroup has the same name"},
        {"numalerts", "haven does not limit how many times an alert is sent; if the alert section "
                      "sets a repeat interval ('every'), haven repeats the alert until the failure "
                      "is acknowledged with 'haven ack'"},
        {"startupalert", "haven sends no alert at startup; 'haven events' shows when a node has started"},
        {"disablealert", "haven sends no alert when you disable a check with 'haven disable'"},
        {"exclude_hosts", "haven cannot exclude hosts from one service of a watch; move the excluded "
                          "hosts to a separate watch section that does not define this service"},
        {"exclude_period", "haven does not pause checks; set 'period' in an alert section to choose the "
                           "times at which alerts are sent"},
        {"failure_interval",
         "the closest equivalent is the 'quick' setting of a check, which is the check interval while haven "
         "confirms a failure or a recovery"},
        {"redistribute",
         "haven cannot run a program after every check; programs can read the check results with "
         "'haven checks --json'"},
        {"upalertafter", "regardless of how long the failure lasted, haven sends a recovery alert to every "
                         "recipient of the failure alert"},
        {"dep_behavior",
         "haven's behavior is fixed: while a dependency is down, haven continues to check the dependent "
         "service but sends no alert for that service"},
        {"view", "haven has no equivalent of mon's views (named subsets of the status display); "
                 "'haven checks' always lists all services"},
        {"alias", nullptr},
        {nullptr, nullptr},
};

void import_mon(struct import *im, int count, char *const *word)
{
        struct mon_importer m = {.im = im, .conf = mon_parse_config(im, word[0])};

        m.hostgroups.arena = m.alerts.arena = m.watches.arena = &im->arena;
        if (!m.conf)
                return;
        if (count > 1)
                import_reject_input(im, (struct input_location){word[1], 0},
                                    "too many files: specify a single mon.cf");
        m.mondir = directive_lookup(m.conf, "mondir");
        m.alertdir = directive_lookup(m.conf, "alertdir");
        import_add_section(im, nullptr, "cluster", "mon");
        const char *host = im->machine.host[0] ? im->machine.host : "localhost";
        import_add_node(im, import_unique_node_name(im, host, m.conf->location), nullptr, m.conf->location);
        for (struct directive *d = m.conf->first; d; d = d->next)
                if (strcmp(directive_word(d, 0), "hostgroup") == 0)
                        arena_map_put(&m.hostgroups, directive_word(d, 1), d);
                else if (strcmp(directive_word(d, 0), "watch") == 0 &&
                         !arena_map_get(&m.watches, directive_word(d, 1)))
                        arena_map_put(&m.watches, directive_word(d, 1),
                                      (void *)import_unique_name(im, "watch", directive_word(d, 1)));
        struct directive *first = directive_lookup(m.conf, "watch");
        if (!first)
                import_add_remark(
                        im, REMARK_NEEDS_EDIT, m.conf->location,
                        import_add_section(im, nullptr, "watch", "NAME"),
                        "add a watch section to the new configuration: the mon configuration defines no watch");
        for (struct directive *d = first; d; d = directive_lookup_next(d))
                convert_watch(&m, d);
        directive_report_unused(im, m.conf, skip_reasons);
        import_add_remark(im, REMARK_CHANGED, m.conf->location, nullptr,
                          "the new configuration runs on this machine alone; if you copy its watch and "
                          "alert sections into the haven.conf of a cluster, one node at a time (the "
                          "cluster leader) runs the checks and sends the alerts");
}
