/* The tokenizer and parser for keepalived.conf, used by the keepalived importer. */
#include "tools/import/keepalived/keepalived_internal.h"

#include "base/parse.h"
#include "base/system/memory_file.h"
#include "config/parser/syntax_tree.h"

#include <ctype.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FILES_MAX         256
#define INCLUDE_DEPTH_MAX 16
#define BLOCK_DEPTH_MAX   64
/* limit in bytes on the total text that substituting $NAME parameters may produce */
#define EXPANDED_SIZE_MAX (16 * 1024 * 1024)
#define EXPAND_DEPTH_MAX  8

struct ka_parser {
        struct import *im;
        const char *id;
        struct arena_map parameters; /* maps each parameter defined by a line "$NAME=VALUE" to its value */
        struct directive *current_block; /* the innermost open block */
        int depth, files, include_depth;
        size_t expanded;
        struct arena_string comment;
        char *word_buffer; /* scratch buffer for the word being parsed; large enough for the whole line */
        size_t word_buffer_size;
        const char **word; /* the words of the current line */
};

static void parse_file(struct ka_parser *parser, const char *path);

/* Returns the start of a comment outside quotes, or the end of the line if there is none. */
static char *find_comment(char *line)
{
        char quote = 0;

        for (; *line; line++) {
                if (*line == '\\' && line[1])
                        line++;
                else if (quote)
                        quote = *line == quote ? 0 : quote;
                else if (*line == '"' || *line == '\'')
                        quote = *line;
                else if (*line == '#' || *line == '!')
                        break;
        }
        return line;
}

/* Writes `text` with the parameters "$NAME" and "${NAME}" replaced, recursively. */
static void write_expanded_text(struct ka_parser *parser, const char *text, int depth, FILE *to)
{
        while (*text && parser->expanded < EXPANDED_SIZE_MAX) {
                bool braced = text[0] == '$' && text[1] == '{';
                const char *name = text + 1 + braced, *value = nullptr;
                size_t n = text[0] == '$' ? 0 : strcspn(text, "$");
                if (n) {
                        parser->expanded += n;
                        fwrite(text, 1, n, to);
                        text += n;
                        continue;
                }
                while (isalnum((unsigned char)name[n]) || name[n] == '_')
                        n++;
                if (n && depth < EXPAND_DEPTH_MAX && (!braced || name[n] == '}'))
                        value = arena_map_get(&parser->parameters,
                                              arena_strndup(&parser->im->arena, name, n));
                if (value)
                        write_expanded_text(parser, value, depth + 1, to);
                else
                        fputc('$', to);
                text = value ? name + n + braced : text + 1;
                parser->expanded++;
        }
}

static char *expand_parameters(struct ka_parser *parser, char *line, struct input_location at)
{
        char *text = nullptr;
        size_t size;

        if (!strchr(line, '$') || !parser->parameters.count)
                return line;
        FILE *to = memory_stream_open(&text, &size);
        write_expanded_text(parser, line, 0, to);
        fclose(to);
        if (parser->expanded >= EXPANDED_SIZE_MAX)
                import_reject_input(parser->im, at,
                                    "the file is larger than %d MiB after parameter substitution",
                                    EXPANDED_SIZE_MAX >> 20);
        line = arena_strndup(&parser->im->arena, text, size);
        free(text);
        return line;
}

/* Handles a definition $NAME=VALUE at the beginning of a line. Returns false for any other line. */
static bool parse_parameter_definition(struct ka_parser *parser, const char *line)
{
        size_t n = 1;

        if (line[0] != '$')
                return false;
        while (isalnum((unsigned char)line[n]) || line[n] == '_')
                n++;
        if (n == 1 || line[n] != '=')
                return false;
        arena_map_put(&parser->parameters, arena_strndup(&parser->im->arena, line + 1, n - 1),
                      arena_strndup(&parser->im->arena, line + n + 1, strlen(line + n + 1)));
        return true;
}

static char unescape_number(const char **at, size_t digits, int base)
{
        unsigned value = 0;

        for (size_t i = 0; i < digits; i++)
                value = value * (unsigned)base + (unsigned)strtol((char[]){(*at)[i], '\0'}, nullptr, base);
        *at += digits - 1;
        return (char)value;
}

char keepalived_unescape(const char **at)
{
        static const char from[] = "abEfnrtv", to[] = "\a\b\033\f\n\r\t\v";
        const char *c = ++*at, *named = strchr(from, *c);
        size_t octal = strspn(c, "01234567");

        if (*c == 'x' && isxdigit((unsigned char)c[1])) {
                ++*at;
                return unescape_number(at, strspn(*at, "0123456789abcdefABCDEF"), 16);
        }
        if (octal)
                return unescape_number(at, octal < 3 ? octal : 3, 8);
        if (*c == 'c' && c[1])
                return (char)(*++*at & 0x1f);
        return named ? to[named - from] : *c;
}

/* Returns the next word without its quotes, or NULL at the end of the line. A brace at the start or end of a
 * word is a separate word. */
static char *next_word(struct ka_parser *parser, const char **at, bool *ret_quoted)
{
        char *to = parser->word_buffer, quote = 0;
        const char *c = *at;
        bool has_brace = false;

        while (isspace((unsigned char)*c))
                c++;
        *ret_quoted = false;
        const char *template = text_starts_with(c, "{{") ? strstr(c, "}}") : nullptr;
        /* Treat a leftover template placeholder, such as Ansible's "{{ name }}", as one word instead of as
         * braces. */
        if (template) {
                *at = template + 2;
                *ret_quoted = true;
                return arena_strndup(&parser->im->arena, c, (size_t)(*at - c));
        }
        if (*c == '{' || *c == '}') {
                *at = c + 1;
                return arena_strndup(&parser->im->arena, c, 1);
        }
        for (; *c && (quote || !isspace((unsigned char)*c)); c++) {
                bool at_edge = !quote && (!c[1] || isspace((unsigned char)c[1]));
                if (at_edge && (*c == '{' || (*c == '}' && !has_brace)))
                        break;
                if (*c == '\\' && c[1]) {
                        *to++ = keepalived_unescape(&c);
                } else if ((quote && *c == quote) || (!quote && (*c == '"' || *c == '\''))) {
                        quote = quote ? 0 : *c;
                        *ret_quoted = true;
                } else {
                        has_brace |= *c == '{';
                        *to++ = *c;
                }
        }
        if (c == *at + strspn(*at, " \t\f\v\r") && !*c)
                return nullptr;
        *at = c;
        return arena_strndup(&parser->im->arena, parser->word_buffer, (size_t)(to - parser->word_buffer));
}

/* Returns true if it is harmless that an include matches no file. That is the case for a wildcard pattern
 * whose directory exists. In any other case, a file that the configuration needs is missing on this
 * machine. */
static bool is_optional_include(struct ka_parser *parser, const char *pattern)
{
        const char *slash = strrchr(pattern, '/'), *file = slash ? slash + 1 : pattern;

        return strpbrk(file, "*?[") &&
               (!slash ||
                access(arena_strndup(&parser->im->arena, pattern, (size_t)(slash - pattern)), F_OK) == 0);
}

static void process_include(struct ka_parser *parser, const struct directive *d, struct input_location at)
{
        const char *pattern = directive_word(d, 1), *slash = strrchr(at.file, '/');
        glob_t found;

        if (pattern[0] != '/' && slash)
                pattern =
                        arena_format(&parser->im->arena, "%.*s/%s", (int)(slash - at.file), at.file, pattern);
        if (parser->include_depth >= INCLUDE_DEPTH_MAX) {
                import_reject_input(parser->im, at, "includes are nested more than %d levels deep",
                                    INCLUDE_DEPTH_MAX);
                return;
        }
        if (glob(pattern, GLOB_BRACE, nullptr, &found) != 0) {
                import_add_remark(
                        parser->im,
                        is_optional_include(parser, pattern) ? REMARK_NOT_IMPORTED : REMARK_NEEDS_EDIT, at,
                        nullptr,
                        "%.40s %.200s: no such file on this machine; copy the included file from the "
                        "keepalived node to this machine and repeat the import",
                        directive_word(d, 0), pattern);
                return;
        }
        size_t top = strcspn(pattern + 1, "/") + 1;
        /* Warn about an absolute include outside the main file's top-level directory. The main file might be
         * a copy from another node, whereas the included file is this machine's own. */
        if (pattern[0] == '/' && strncmp(pattern, at.file, top) != 0)
                import_add_remark(
                        parser->im, REMARK_CHANGED, at, nullptr,
                        "%.40s %.200s was read from this machine; verify that the included files are the same "
                        "as those on the keepalived node",
                        directive_word(d, 0), pattern);
        parser->include_depth++;
        for (size_t i = 0; i < found.gl_pathc && !parser->im->failed; i++)
                parse_file(parser, arena_strdup(&parser->im->arena, found.gl_pathv[i]));
        parser->include_depth--;
        globfree(&found);
}

static void open_block(struct ka_parser *parser, struct directive *d, struct input_location at)
{
        if (parser->depth >= BLOCK_DEPTH_MAX) {
                import_reject_input(parser->im, at, "blocks are nested more than %d levels deep",
                                    BLOCK_DEPTH_MAX);
                return;
        }
        if (!d) { /* A brace on its own line belongs to the previous line. */
                d = parser->current_block->last;
                if (!d || d->is_block)
                        d = directive_new(parser->im, parser->current_block, at, 0, nullptr);
        }
        d->is_block = true;
        parser->current_block = d;
        parser->depth++;
}

static void close_block(struct ka_parser *parser, struct input_location at)
{
        if (parser->current_block->parent) {
                parser->current_block = parser->current_block->parent;
                parser->depth--;
        } else {
                import_add_remark(parser->im, REMARK_NOT_IMPORTED, at, nullptr, "unmatched closing brace");
        }
}

static struct directive *add_directive(struct ka_parser *parser, struct input_location at, size_t count)
{
        const char **copy = arena_alloc(&parser->im->arena, count * sizeof(*copy));

        memcpy(copy, parser->word, count * sizeof(*copy));
        struct directive *d = directive_new(parser->im, parser->current_block, at, count, copy);
        d->comment = directive_take_comments(&parser->comment);
        return d;
}

/* Enlarges the buffers for the words of a line of `size` bytes. */
static void grow_word_buffers(struct ka_parser *parser, size_t size)
{
        if (size + 1 <= parser->word_buffer_size)
                return;
        parser->word_buffer_size = 2 * size + 256;
        parser->word_buffer = config_xreallocarray(parser->word_buffer, parser->word_buffer_size, 1);
        parser->word = config_xreallocarray(parser->word, parser->word_buffer_size, sizeof(*parser->word));
}

static void parse_directives(struct ka_parser *parser, const char *line, struct input_location at,
                             const char *inline_comment)
{
        struct directive *d = nullptr;
        const char *next;
        size_t count = 0;
        bool quoted;

        grow_word_buffers(parser, strlen(line));
        while ((next = next_word(parser, &line, &quoted)) && !parser->im->failed) {
                if (quoted || !TEXT_IS_ONE_OF(next, "{", "}")) {
                        parser->word[count++] = next;
                        continue;
                }
                if (count)
                        d = add_directive(parser, at, count);
                if (*next == '{')
                        open_block(parser, count ? d : nullptr, at);
                else
                        close_block(parser, at);
                count = 0;
        }
        if (count)
                d = add_directive(parser, at, count);
        if (d)
                d->inline_comment = inline_comment;
        if (d && !d->is_block && text_starts_with(directive_word(d, 0), "include")) {
                d->used = true;
                process_include(parser, d, at);
        }
}

/* Evaluates the conditions "@ID ..." and "@^ID ...". Returns the rest of the line if it applies to this node,
 * or else NULL. */
static char *apply_node_condition(const struct ka_parser *parser, char *line)
{
        if (line[strspn(line, " \t")] != '@')
                return line;
        line += strspn(line, " \t");
        bool other = line[1] == '^';
        char *id = line + 1 + other;
        size_t n = strcspn(id, " \t");
        bool is_it = strlen(parser->id) == n && strncmp(parser->id, id, n) == 0;
        return is_it != other ? id + n : nullptr;
}

static void parse_line(struct ka_parser *parser, char *line, struct input_location at)
{
        char *comment, *inline_comment = nullptr;

        if (!(line = apply_node_condition(parser, line)))
                return;
        comment = find_comment(line);
        if (*comment) {
                *comment = '\0';
                inline_comment = comment + 1;
                while (isspace((unsigned char)*inline_comment) || *inline_comment == '#' ||
                       *inline_comment == '!')
                        inline_comment++;
        }
        if (parse_parameter_definition(parser, line))
                return;
        if (line[strspn(line, " \t\f\v")] == '\0') {
                if (inline_comment)
                        directive_collect_comment(&parser->comment, inline_comment);
                else
                        /* Discard comments that a blank line follows, because they do not describe the next
                         * setting. */
                        directive_take_comments(&parser->comment);
                return;
        }
        if (text_starts_with(line + strspn(line, " \t"), "~SEQ") ||
            text_starts_with(line + strspn(line, " \t"), "~LST")) {
                import_add_remark(
                        parser->im, REMARK_UNSAFE, at, nullptr,
                        "lines with ~SEQ or ~LST are not imported, so any virtual IPs or servers that they "
                        "define are missing; expand those lines by hand and repeat the import");
                return;
        }
        parse_directives(parser, expand_parameters(parser, line, at), at,
                         inline_comment && *inline_comment ? inline_comment : nullptr);
}

static void parse_file(struct ka_parser *parser, const char *path)
{
        char *text = import_read_file(parser->im, path), *next;
        struct input_location at = {path, 0};

        if (text && ++parser->files > FILES_MAX) {
                import_reject_input(parser->im, at, "more than %d files are included", FILES_MAX);
                return;
        }
        for (char *line = text; line && *line && !parser->im->failed; line = next) {
                size_t n = strcspn(line, "\n");
                at.line++;
                next = line + n + (line[n] == '\n');
                line[n] = '\0';
                parse_line(parser, line, at);
        }
        directive_take_comments(&parser->comment);
}

struct directive *keepalived_parse_config(struct import *im, const char *path, const char *id)
{
        struct ka_parser parser = {
                .im = im, .id = id, .parameters.arena = &im->arena, .comment.arena = &im->arena};
        struct directive *root = directive_new(im, nullptr, (struct input_location){path, 0}, 0, nullptr);

        parser.current_block = root;
        grow_word_buffers(&parser, 256);
        parse_file(&parser, path);
        free(parser.word_buffer);
        free(parser.word);
        if (parser.current_block != root && !im->failed)
                import_add_remark(
                        im, REMARK_CHANGED, parser.current_block->location, nullptr,
                        "this block has no closing brace; the importer assumes that the block ends at the end "
                        "of the file");
        return im->failed ? nullptr : root;
}
