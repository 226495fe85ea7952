/* Produces the output of `haven import`: collects the remarks, writes and validates the new configuration
 * file, and prints the report. See import.h. */
#include "tools/import/import.h"

#include "base/text.h"
#include "config/config.h"
#include "config/schema/schema.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#define PLACES_MAX 4   /* locations listed per remark; the rest are only counted */
#define LINE_WIDTH 114 /* a section that fits in this width is written on one line */
#define DEPTH_MAX  8

struct remark {
        enum remark_kind kind;
        const struct item *about;
        const char *text;
        size_t count;
        struct place at[PLACES_MAX];
        struct remark *next;
};

static void remark_text(struct import *im, enum remark_kind kind, struct place at, const struct item *about,
                        const char *text)
{
        const char *key = arena_format(&im->arena, "%d %s", kind, text);
        struct remark *r = names_find(&im->said, key);

        if (!r) {
                r = arena_new(&im->arena, sizeof(*r));
                *r = (struct remark){.kind = kind, .about = about, .text = strchr(key, ' ') + 1};
                text_clean((char *)r->text);
                names_put(&im->said, arena_format(&im->arena, "%d %s", kind, text), r);
                *im->remark_end = r;
                im->remark_end = &r->next;
        }
        for (size_t i = 0; i < r->count && i < PLACES_MAX; i++)
                if (r->at[i].line == at.line && strcmp(r->at[i].file, at.file) == 0)
                        return;
        if (r->count < PLACES_MAX)
                r->at[r->count] = at;
        r->count++;
}

void remark(struct import *im, enum remark_kind kind, struct place at, const struct item *about,
            const char *format, ...)
{
        va_list args;

        va_start(args, format);
        char *text = arena_format_va(&im->arena, format, args);
        va_end(args);
        remark_text(im, kind, at, about, text);
}

/* --- writing the new file --- */

struct print {
        FILE *to;
        int line;
};

static void print_end(struct print *p)
{
        fputc('\n', p->to);
        p->line++;
}

/* Writes each line of `text` with a leading '#', so that no part of the text can escape the comment. */
static void print_comment(struct print *p, const char *text, int depth)
{
        for (; text && *text; text += strcspn(text, "\n"), text += *text == '\n') {
                int n = (int)strcspn(text, "\n");
                fprintf(p->to, "%*s#%s%.*s", 4 * depth, "", n ? " " : "", n, text);
                print_end(p);
        }
}

static void print_value(const struct item *i, FILE *to)
{
        /* An agent's parameter name comes from the input, and might need quotes. */
        quoted_print(i->word, to);
        fputs(" = ", to);
        if (i->list)
                fputc('{', to);
        for (const struct item_value *v = i->value; v; v = v->next) {
                quoted_print(v->text, to);
                fputs(v->next ? ", " : "", to);
        }
        if (i->list)
                fputc('}', to);
}

static void print_head(const struct item *i, FILE *to)
{
        quoted_print(i->word, to);
        if (i->title) {
                fputc(' ', to);
                quoted_print(i->title, to);
        }
        fputs(" {", to);
}

/* Writes a section on one line, as in "service nginx { }". Returns false, without writing, if that is not
 * possible. */
static bool print_short(const struct item *i, FILE *to, int depth)
{
        char *text = NULL;
        size_t size = 0;

        for (const struct item *c = i->first; c; c = c->next)
                if (c->section || c->comment || c->beside || !c->word)
                        return false;
        FILE *line = open_memstream(&text, &size);
        if (!line)
                abort();
        print_head(i, line);
        for (const struct item *c = i->first; c && ftell(line) <= LINE_WIDTH; c = c->next) {
                fputs(c == i->first ? " " : "  ", line);
                print_value(c, line);
        }
        fputs(" }", line);
        fclose(line);
        bool fits = size + 4 * (size_t)depth <= LINE_WIDTH;
        if (fits)
                fputs(text, to);
        free(text);
        return fits;
}

static void mark_lines(struct item *in, int line)
{
        for (struct item *c = in->first; c; c = c->next)
                c->line = line;
}

static void print_items(struct print *p, struct item *in, int depth)
{
        bool was_long = false;

        for (struct item *i = in->first; i; i = i->next) {
                int begun = p->line;
                if (depth == 0 && i != in->first &&
                    (was_long || i->comment || !i->word || strcmp(i->word, "group") == 0))
                        print_end(p);
                print_comment(p, i->comment, depth);
                i->line = p->line;
                if (!i->word)
                        continue;
                fprintf(p->to, "%*s", 4 * depth, "");
                if (!i->section) {
                        print_value(i, p->to);
                } else if (print_short(i, p->to, depth)) {
                        mark_lines(i, p->line);
                } else if (depth < DEPTH_MAX) {
                        print_head(i, p->to);
                        print_end(p);
                        print_items(p, i, depth + 1);
                        fprintf(p->to, "%*s}", 4 * depth, "");
                }
                if (i->beside)
                        fprintf(p->to, "  # %.*s", (int)strcspn(i->beside, "\n"), i->beside);
                print_end(p);
                was_long = p->line > begun + 1 + (depth == 0 && was_long);
        }
}

/* --- validating the new file with the configuration parser --- */

struct judge {
        struct import *im;
        const char *name;
        bool found;
};

static bool is_expected(const struct import *im, int line)
{
        for (const struct remark *r = im->remark; r; r = r->next)
                if (r->kind == REMARK_WRITE && r->about && r->about->line == line)
                        return true;
        return false;
}

static void on_mistake(void *user, const char *file, int line, const char *text)
{
        struct judge *j = user;

        j->found = true;
        if (!is_expected(j->im, line))
                remark(j->im, REMARK_WRITE, (struct place){j->name, line}, NULL, "%s", text);
}

/* --- printing the remarks --- */

static void print_places(const struct remark *r, const char *name, FILE *to)
{
        if (r->kind == REMARK_WRITE && r->about) {
                fprintf(to, "%s:%d: ", name, r->about->line);
                return;
        }
        for (size_t i = 0; i < r->count && i < PLACES_MAX; i++) {
                bool same_file = i && strcmp(r->at[i].file, r->at[i - 1].file) == 0;
                fputs(i ? ", " : "", to);
                if (!same_file)
                        text_print(to, r->at[i].file);
                if (r->at[i].line)
                        fprintf(to, "%s%d", same_file ? "" : ":", r->at[i].line);
        }
        if (r->count > PLACES_MAX)
                fprintf(to, " and %zu more places", r->count - PLACES_MAX);
        fputs(": ", to);
}

static void print_remarks(const struct import *im, const char *name, FILE *to)
{
        static const char *const heads[REMARK_KINDS] = {
                [REMARK_WRITE] = "To be completed before the new configuration can be used:",
                [REMARK_UNSAFE] = "Less safe than the original configuration:",
                [REMARK_OTHER] = "Imported with changes:",
                [REMARK_LEFT] = "Not imported:",
        };

        for (int kind = 0; kind < REMARK_KINDS; kind++) {
                const char *head = heads[kind];
                for (const struct remark *r = im->remark; r; r = r->next) {
                        if ((int)r->kind != kind)
                                continue;
                        if (head)
                                fprintf(to, "%s\n", head);
                        head = NULL;
                        fputs("  ", to);
                        print_places(r, name, to);
                        fprintf(to, "%s\n", r->text);
                }
        }
}

void refuse(struct import *im, struct place at, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        char *text = arena_format_va(&im->arena, format, args);
        va_end(args);
        remark_text(im, REMARK_WRITE, at, NULL, text);
        im->failed = true;
}

static void print_refusals(const struct import *im, FILE *to)
{
        for (const struct remark *r = im->remark; r; r = r->next)
                if (r->kind == REMARK_WRITE && !r->about) {
                        fputs("haven: ", to);
                        print_places(r, "", to);
                        fprintf(to, "%s\n", r->text);
                }
}

enum import_result import_finish(struct import *im, const char *name, FILE *to, FILE *report)
{
        struct judge judge = {im, name, false};
        char *text = NULL;
        size_t size = 0;

        if (im->failed) {
                print_refusals(im, report);
                return IMPORT_FAILED;
        }
        FILE *memory = open_memstream(&text, &size);
        if (!memory)
                abort();
        print_items(&(struct print){memory, 1}, &im->root, 0);
        fclose(memory);
        config_free(config_parse(text, name, on_mistake, &judge));
        fwrite(text, 1, size, to);
        free(text);
        print_remarks(im, name, report);
        for (const struct remark *r = im->remark; r; r = r->next)
                judge.found |= r->kind == REMARK_WRITE || r->kind == REMARK_UNSAFE;
        return judge.found ? IMPORT_INCOMPLETE : IMPORT_GOOD;
}
