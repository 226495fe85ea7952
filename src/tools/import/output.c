/* Produces the output of `haven import`: collects the remarks, writes and validates the new configuration
 * file, and prints the report. See import.h. */
#include "tools/import/import.h"

#include "base/system/memory_file.h"
#include "base/text.h"
#include "config/config.h"
#include "config/schema/schema.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

/* maximum number of input locations printed with one message of the import report; the rest are only
 * counted */
#define REMARK_LOCATIONS_MAX 4
#define LINE_WIDTH           114 /* a section that fits in this width is written on one line */
#define SECTION_DEPTH_MAX    8

struct remark {
        enum remark_type type;
        const struct import_item *item;
        const char *text;
        size_t count;
        struct input_location location[REMARK_LOCATIONS_MAX];
        struct remark *next;
};

static void record_remark(struct import *im, enum remark_type kind, struct input_location at,
                          const struct import_item *about, const char *text)
{
        const char *key = arena_format(&im->arena, "%d %s", kind, text);
        struct remark *r = arena_map_get(&im->remarks_by_text, key);

        if (!r) {
                r = arena_alloc(&im->arena, sizeof(*r));
                *r = (struct remark){.type = kind, .item = about, .text = strchr(key, ' ') + 1};
                text_sanitize((char *)r->text);
                arena_map_put(&im->remarks_by_text, arena_format(&im->arena, "%d %s", kind, text), r);
                *im->remark_tail = r;
                im->remark_tail = &r->next;
        }
        for (size_t i = 0; i < r->count && i < REMARK_LOCATIONS_MAX; i++)
                if (r->location[i].line == at.line && strcmp(r->location[i].file, at.file) == 0)
                        return;
        if (r->count < REMARK_LOCATIONS_MAX)
                r->location[r->count] = at;
        r->count++;
}

void import_add_remark(struct import *im, enum remark_type kind, struct input_location at,
                       const struct import_item *about, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        char *text = arena_format_va(&im->arena, format, args);
        va_end(args);
        record_remark(im, kind, at, about, text);
}

/* --- writing the new file --- */

struct config_printer {
        FILE *to;
        int line;
};

static void print_newline(struct config_printer *p)
{
        fputc('\n', p->to);
        p->line++;
}

/* Writes each line of `text` with a leading '#', so that no part of the text can escape the comment. */
static void print_comment(struct config_printer *p, const char *text, int depth)
{
        for (; text && *text; text += strcspn(text, "\n"), text += *text == '\n') {
                int n = (int)strcspn(text, "\n");
                fprintf(p->to, "%*s#%s%.*s", 4 * depth, "", n ? " " : "", n, text);
                print_newline(p);
        }
}

static void print_setting(const struct import_item *i, FILE *to)
{
        /* The keyword can be the name of an OCF agent's parameter, copied from the imported file, so it might
         * need quotes. */
        config_print_quoted(i->keyword, to);
        fputs(" = ", to);
        if (i->is_list)
                fputc('{', to);
        for (const struct item_value *v = i->value; v; v = v->next) {
                config_print_quoted(v->text, to);
                fputs(v->next ? ", " : "", to);
        }
        if (i->is_list)
                fputc('}', to);
}

static void print_section_header(const struct import_item *i, FILE *to)
{
        config_print_quoted(i->keyword, to);
        if (i->title) {
                fputc(' ', to);
                config_print_quoted(i->title, to);
        }
        fputs(" {", to);
}

/* Writes a section on one line, as in "service nginx { }". Returns false, without writing, if that is not
 * possible. */
static bool print_one_line_section(const struct import_item *i, FILE *to, int depth)
{
        char *text = nullptr;
        size_t size = 0;

        for (const struct import_item *c = i->first; c; c = c->next)
                if (c->is_section || c->comment || c->inline_comment)
                        return false;
        FILE *line = memory_stream_open(&text, &size);
        print_section_header(i, line);
        for (const struct import_item *c = i->first; c && ftell(line) <= LINE_WIDTH; c = c->next) {
                fputs(c == i->first ? " " : "  ", line);
                print_setting(c, line);
        }
        fputs(" }", line);
        fclose(line);
        bool fits = size + 4 * (size_t)depth <= LINE_WIDTH;
        if (fits)
                fputs(text, to);
        free(text);
        return fits;
}

static void set_child_line_numbers(struct import_item *in, int line)
{
        for (struct import_item *c = in->first; c; c = c->next)
                c->line = line;
}

static void print_items(struct config_printer *p, struct import_item *in, int depth)
{
        bool was_long = false;

        for (struct import_item *i = in->first; i; i = i->next) {
                int begun = p->line;
                if (depth == 0 && i != in->first &&
                    (was_long || i->comment || strcmp(i->keyword, "group") == 0))
                        print_newline(p);
                print_comment(p, i->comment, depth);
                i->line = p->line;
                fprintf(p->to, "%*s", 4 * depth, "");
                if (!i->is_section) {
                        print_setting(i, p->to);
                } else if (print_one_line_section(i, p->to, depth)) {
                        set_child_line_numbers(i, p->line);
                } else if (depth < SECTION_DEPTH_MAX) {
                        print_section_header(i, p->to);
                        print_newline(p);
                        print_items(p, i, depth + 1);
                        fprintf(p->to, "%*s}", 4 * depth, "");
                }
                if (i->inline_comment)
                        fprintf(p->to, "  # %.*s", (int)strcspn(i->inline_comment, "\n"), i->inline_comment);
                print_newline(p);
                was_long = p->line > begun + 1 + (depth == 0 && was_long);
        }
}

/* --- validating the new file with the configuration parser --- */

struct output_validation {
        struct import *im;
        const char *name;
        bool has_errors;
};

static bool is_error_already_reported(const struct import *im, int line)
{
        for (const struct remark *r = im->remark; r; r = r->next)
                if (r->type == REMARK_NEEDS_EDIT && r->item && r->item->line == line)
                        return true;
        return false;
}

static void on_config_error(void *user, const char *file, int line, const char *text)
{
        struct output_validation *j = user;

        j->has_errors = true;
        if (!is_error_already_reported(j->im, line))
                import_add_remark(j->im, REMARK_NEEDS_EDIT, (struct input_location){j->name, line}, nullptr,
                                  "%s", text);
}

/* --- printing the remarks --- */

static void print_remark_locations(const struct remark *r, const char *name, FILE *to)
{
        if (r->type == REMARK_NEEDS_EDIT && r->item) {
                fprintf(to, "%s:%d: ", name, r->item->line);
                return;
        }
        for (size_t i = 0; i < r->count && i < REMARK_LOCATIONS_MAX; i++) {
                bool same_file = i && strcmp(r->location[i].file, r->location[i - 1].file) == 0;
                fputs(i ? ", " : "", to);
                if (!same_file)
                        text_print_sanitized(to, r->location[i].file);
                if (r->location[i].line)
                        fprintf(to, "%s%d", same_file ? "" : ":", r->location[i].line);
        }
        if (r->count > REMARK_LOCATIONS_MAX)
                fprintf(to, " and %zu more places", r->count - REMARK_LOCATIONS_MAX);
        fputs(": ", to);
}

static void print_remarks(const struct import *im, const char *name, FILE *to)
{
        static const char *const heads[REMARK_TYPE_COUNT] = {
                [REMARK_NEEDS_EDIT] = "To be completed before the new configuration can be used:",
                [REMARK_UNSAFE] = "Less safe than the original configuration:",
                [REMARK_CHANGED] = "Imported with changes:",
                [REMARK_NOT_IMPORTED] = "Not imported:",
        };

        for (int kind = 0; kind < REMARK_TYPE_COUNT; kind++) {
                const char *head = heads[kind];
                for (const struct remark *r = im->remark; r; r = r->next) {
                        if ((int)r->type != kind)
                                continue;
                        if (head)
                                fprintf(to, "%s\n", head);
                        head = nullptr;
                        fputs("  ", to);
                        print_remark_locations(r, name, to);
                        fprintf(to, "%s\n", r->text);
                }
        }
}

void import_reject_input(struct import *im, struct input_location at, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        char *text = arena_format_va(&im->arena, format, args);
        va_end(args);
        record_remark(im, REMARK_NEEDS_EDIT, at, nullptr, text);
        im->failed = true;
}

static void print_rejected_inputs(const struct import *im, FILE *to)
{
        for (const struct remark *r = im->remark; r; r = r->next)
                if (r->type == REMARK_NEEDS_EDIT && !r->item) {
                        fputs("haven: ", to);
                        print_remark_locations(r, "", to);
                        fprintf(to, "%s\n", r->text);
                }
}

/* Only one director can synchronize connections, and no input says which network is private. */
static void recommend_synchronization(struct import *im, const char *name)
{
        const struct import_item *first = nullptr;

        for (const struct import_item *group = im->root.first; group; group = group->next) {
                const struct import_item *director = import_find_item(group, "director");
                if (director && import_find_item(director, "sync-interface"))
                        return;
                first = first ? first : director;
        }
        if (first)
                import_add_remark(
                        im, REMARK_CHANGED, (struct input_location){name, 0}, first,
                        "open connections are reset whenever this director moves; to keep them, set 'sync-interface' to an interface on a private network of the nodes");
}

enum import_result import_finish(struct import *im, const char *name, FILE *to, FILE *report)
{
        struct output_validation validation = {im, name, false};
        char *text = nullptr;
        size_t size = 0;

        if (im->failed) {
                print_rejected_inputs(im, report);
                return IMPORT_FAILED;
        }
        recommend_synchronization(im, name);
        FILE *memory = memory_stream_open(&text, &size);
        print_items(&(struct config_printer){memory, 1}, &im->root, 0);
        fclose(memory);
        config_free(config_parse(text, name, on_config_error, &validation));
        fwrite(text, 1, size, to);
        free(text);
        print_remarks(im, name, report);
        for (const struct remark *r = im->remark; r; r = r->next)
                validation.has_errors |= r->type == REMARK_NEEDS_EDIT || r->type == REMARK_UNSAFE;
        return validation.has_errors ? IMPORT_INCOMPLETE : IMPORT_OK;
}
