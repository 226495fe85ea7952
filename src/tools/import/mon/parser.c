/* Parses mon.cf into a tree of directives for the mon importer, after expanding m4 macros if the file uses
 * them. */
#include "tools/import/mon/mon_internal.h"

#include "base/child/run.h"
#include "base/parse.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#define M4_CPU_LIMIT_S  5
#define M4_MEMORY_LIMIT (512 << 20)
/* maximum bytes accepted from m4; this only stops endless output, because import_read_fd() enforces a lower
 * limit afterwards */
#define M4_OUTPUT_SIZE_MAX (32 << 20)

static bool needs_m4(const char *path, const char *text)
{
        size_t n = strlen(path);

        return (n > 3 && strcmp(path + n - 3, ".m4") == 0) || text_starts_with(text, "define(") ||
               strstr(text, "\ndefine(");
}

static void set_m4_resource_limits(void)
{
        struct rlimit time = {M4_CPU_LIMIT_S, M4_CPU_LIMIT_S}, memory = {M4_MEMORY_LIMIT, M4_MEMORY_LIMIT};

        setrlimit(RLIMIT_CPU, &time);
        setrlimit(RLIMIT_AS, &memory);
}

static bool store_m4_output(void *user, const char *bytes, size_t n)
{
        const int *fd = user;

        return write(*fd, bytes, n) == (ssize_t)n && lseek(*fd, 0, SEEK_CUR) <= M4_OUTPUT_SIZE_MAX;
}

/* Expands the file with m4. The macros that run programs or write files are disabled, and CPU time and memory
 * are limited. The output has "#line" markers that give the original line numbers. */
static char *run_m4(struct import *im, const char *path)
{
        struct input_location at = {path, 0};
        char *argv[] = {"m4",        "-s",         "-Usyscmd", "-Uesyscmd",  "-Ubuiltin", "-Udebugfile",
                        "-Umkstemp", "-Umaketemp", "--",       (char *)path, nullptr};
        int output = memfd_create("m4", MFD_CLOEXEC);
        struct child_run run = {.argv = argv,
                                .search_path = true,
                                .env = environ,
                                .limit = SPAN_FOREVER,
                                .foreground = true,
                                .prepare = set_m4_resource_limits,
                                .on_output = store_m4_output,
                                .user = &output};

        if (output == -1)
                abort();
        int error = child_run(&run);
        lseek(output, 0, SEEK_SET);
        char *text = error ? nullptr : import_read_fd(im, output, path);
        close(output);
        if (error || run.status == W_EXITCODE(127, 0))
                import_reject_input(
                        im, at, "the file uses m4 macros, but m4 could not be run; install the package m4");
        else if (run.status != 0)
                import_reject_input(
                        im, at,
                        "m4 failed on this file, or exceeded its time or memory limit; expand the "
                        "macros with m4 yourself, and import the result");
        if (!im->failed && text && strstr(text, "syscmd("))
                import_add_remark(
                        im, REMARK_NEEDS_EDIT, at, nullptr,
                        "the file runs a program with the m4 macro syscmd or esyscmd, which the importer does not do; "
                        "if you trust the file, expand the macros with m4 yourself, and import the result");
        return im->failed ? nullptr : text;
}

/* Returns the block to which a line with this keyword belongs. */
static struct directive *find_parent_block(struct directive *at, const char *keyword)
{
        static char *const outer[] = {"watch", "hostgroup", "view", "alias", nullptr};
        static char *const of_period[] = {
                "alert",       "upalert",           "startupalert",   "ackalert",  "disablealert",
                "alertevery",  "alertafter",        "upalertafter",   "numalerts", "no_comp_alerts",
                "comp_alerts", "alerts_dont_count", "alertexitrange", nullptr};
        const char *stop = text_is_listed(keyword, outer)       ? nullptr
                           : strcmp(keyword, "service") == 0    ? "watch"
                           : text_is_listed(keyword, of_period) ? "period"
                                                                : "service";

        while (at->parent && (!stop || strcmp(directive_word(at, 0), stop) != 0)) {
                if (stop && strcmp(stop, "service") == 0 && strcmp(directive_word(at, 0), "watch") == 0)
                        /* The line is in a `watch` block but in no service, so it sets a variable for the
                         * whole watch. */
                        break;
                if (stop && strcmp(stop, "period") == 0 && strcmp(directive_word(at, 0), "service") == 0)
                        break;
                at = at->parent;
        }
        return at;
}

struct mon_parser {
        struct import *im;
        struct directive *root, *current_block;
        /* the `hostgroup` whose member list is being read, or NULL; the list continues until a blank line */
        struct directive *open_hostgroup;
        struct arena_string comment;
};

/* Returns the next argument of a command and advances `*at`, or returns NULL at the end. Quotes are handled
 * as in Perl's quotewords(), which mon uses. The string is modified in place. */
static char *next_argument(char **at)
{
        char *from = *at + strspn(*at, " \t"), *word = from, *to = from, quote = 0;

        if (!*from)
                return nullptr;
        for (; *from && (quote || !strchr(" \t", *from)); from++)
                if (*from == '\\' && from[1]) {
                        if (quote == '\'')
                                *to++ = '\\';
                        *to++ = *++from;
                } else if (quote ? *from == quote : *from == '"' || *from == '\'') {
                        quote = quote ? 0 : *from;
                } else {
                        *to++ = *from;
                }
        *at = from + (*from != '\0');
        *to = '\0';
        return word;
}

static struct directive *split_into_directive(struct import *im, struct directive *in, char *line,
                                              struct input_location at)
{
        static char *const commands[] = {"monitor", "alert", "upalert", "ackalert", nullptr};
        const char **word = arena_alloc(&im->arena, (strlen(line) / 2 + 2) * sizeof(*word));
        size_t count = 0;
        char *rest = nullptr;

        for (char *w = strtok_r(line, " \t", &rest); w;
             w = text_is_listed(word[0], commands) ? next_argument(&rest) : strtok_r(nullptr, " \t", &rest))
                word[count++] = w;
        return directive_new(im, in, at, count, word);
}

static void parse_line(struct mon_parser *p, char *line, struct input_location at)
{
        static char *const records[] = {"watch", "hostgroup", "view", "alias", "service", "period", nullptr};
        char *equals = strchr(line, '=');
        size_t n = strcspn(line, " \t=");
        const char *keyword = arena_strndup(&p->im->arena, line, n);

        if (p->open_hostgroup && !text_is_listed(keyword, records)) {
                split_into_directive(p->im, p->open_hostgroup, line, at)->used = true;
                return;
        }
        p->open_hostgroup = nullptr;
        if (equals && line + n + strspn(line + n, " \t") == equals && islower((unsigned char)line[0])) {
                *equals = ' ';
                split_into_directive(p->im, p->root, line, at);
                return;
        }
        struct directive *d =
                split_into_directive(p->im, find_parent_block(p->current_block, keyword), line, at);
        d->comment = directive_take_comments(&p->comment);
        if (text_is_listed(keyword, records))
                p->current_block = d;
        if (TEXT_IS_ONE_OF(keyword, "hostgroup", "view", "alias")) {
                p->open_hostgroup = d;
                p->current_block = p->root;
        }
}

/* Handles an m4 marker such as `#line 7 "file"`, which means that the next line is line 7. Returns false for
 * any other line. */
static bool parse_line_marker(const char *line, struct input_location *at)
{
        int number;

        if (sscanf(line, "#line %d", &number) != 1)
                return false;
        at->line = number - 1;
        return true;
}

struct directive *mon_parse_config(struct import *im, const char *path)
{
        struct mon_parser p = {
                .im = im, .root = directive_new(im, nullptr, (struct input_location){path, 0}, 0, nullptr)};
        char *text = import_read_file(im, path);
        struct input_location at = {path, 0}, begun = at;
        struct arena_string joined = {.arena = &im->arena};

        p.current_block = p.root;
        p.comment.arena = &im->arena;
        if (text && strcmp(path, "-") != 0 && needs_m4(path, text))
                text = run_m4(im, path);
        for (char *line; text && (line = strsep(&text, "\n"));) {
                if (parse_line_marker(line, &at))
                        continue;
                at.line++;
                line += strspn(line, " \t");
                size_t n = strlen(line);
                while (n && isspace((unsigned char)line[n - 1]))
                        line[--n] = '\0';
                if (line[0] == '#') {
                        directive_collect_comment(&p.comment, line + strspn(line, "#"));
                        continue;
                }
                if (n == 0 && !joined.length) {
                        p.open_hostgroup = nullptr;
                        /* Discard comments that a blank line follows, because they do not describe the next
                         * setting. */
                        directive_take_comments(&p.comment);
                        continue;
                }
                if (!joined.length)
                        begun = at;
                bool goes_on = n && line[n - 1] == '\\';
                arena_string_append(&joined, "%.*s", (int)(n - goes_on), line);
                if (goes_on && text)
                        continue;
                parse_line(&p, arena_strndup(&im->arena, joined.text, joined.length), begun);
                joined.length = 0;
        }
        return im->failed ? nullptr : p.root;
}
