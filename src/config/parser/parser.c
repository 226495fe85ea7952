/* The tokenizer and the recursive descent parser for configuration files, with the handling of
 * include("FILE"). */
#include "config/parser/parser.h"

#include "base/cleanup.h"
#include "base/parse.h"
#include "config/output/secret.h"
#include "config/parser/scanner.h"
#include "config/parser/source_file.h"
#include "config/schema/schema.h"

#include <assert.h>
#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* Maximum number of values per file, which limits memory use. No real configuration comes near this limit,
 * even at the maximum file size of 8 MiB. */
#define VALUES_MAX 1000000

#define PUNCTUATION "{}()=,"

enum token_type {
        TOKEN_END,
        TOKEN_WORD,
        TOKEN_APPEND,     /* The operator +=. */
        TOKEN_PUNCTUATION /* One of PUNCTUATION, which is stored in `token_text`. */
};

/* The parser state for one file. config_scan_text() has already verified that quotes and braces are closed,
 * and has replaced comments with spaces. */
struct config_parser {
        struct config_tree *tree;
        int file;
        const char *at;
        int line;              /* The line of `at`. */
        enum token_type token; /* The current token. */
        int token_line;        /* The line of the current token. */
        char *token_text;      /* The text of the current token; large enough for the whole file. */
        size_t value_count;
        bool failed;
        const char *setting; /* name of the last setting; its value is on line `setting_line` */
        int setting_line;
};

/* Records a syntax error and stops parsing, because the rest of the file cannot be interpreted reliably. */
__attribute__((format(printf, 3, 4))) static void report_syntax_error(struct config_parser *parser, int line,
                                                                      const char *format, ...)
{
        char text[512];
        va_list args;

        if (parser->failed)
                return;
        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        config_error(parser->tree, (struct config_location){parser->file, line}, "%s", text);
        parser->failed = parser->tree->incomplete = true;
}

/* Tokens. */

static char unescape_char(char c)
{
        return c == 'n' ? '\n' : c == 't' ? '\t' : c;
}

static void read_quoted_string(struct config_parser *parser)
{
        char quote = *parser->at++, *to = parser->token_text;

        for (; *parser->at != quote; parser->at++) {
                if (*parser->at != '\\') {
                        *to++ = *parser->at;
                } else if (quote == '\'') { /* Only \' and \\ are escapes; any other backslash is kept. */
                        if (!strchr("'\\", *++parser->at))
                                *to++ = '\\';
                        *to++ = *parser->at;
                } else {
                        parser->at += 1 + (parser->at[1] == '\r');
                        if (*parser->at == '\n')
                                parser->line++; /* A line continuation. */
                        else
                                *to++ = unescape_char(*parser->at);
                }
        }
        *to = '\0';
        parser->at++;
}

static void next_token(struct config_parser *parser)
{
        for (; *parser->at && strchr(" \t\r\n", *parser->at); parser->at++)
                parser->line += *parser->at == '\n';
        parser->token_line = parser->line;
        if (*parser->at == '\0') {
                parser->token = TOKEN_END;
                parser->token_text[0] = '\0';
        } else if (*parser->at == '"' || *parser->at == '\'') {
                parser->token = TOKEN_WORD;
                read_quoted_string(parser);
        } else if (*parser->at == '+') { /* config_scan_text() allows '+' only in "+=". */
                parser->token = TOKEN_APPEND;
                strcpy(parser->token_text, "+=");
                parser->at += 2;
        } else {
                size_t n = strcspn(parser->at, " \t\r\n\"'+" PUNCTUATION);
                parser->token = n ? TOKEN_WORD : TOKEN_PUNCTUATION;
                n = n ? n : 1;
                memcpy(parser->token_text, parser->at, n);
                parser->token_text[n] = '\0';
                parser->at += n;
        }
}

static bool is_punctuation(const struct config_parser *parser, char sign)
{
        return parser->token == TOKEN_PUNCTUATION && parser->token_text[0] == sign;
}

/* Syntax errors. */

/* Returns a copy of `word`, with secrets masked, for quoting in an error message. If the word is on the same
 * line as the most recent setting, it may be the unquoted rest of that setting's value. The caller frees the
 * result. */
static char *mask_token(const struct config_parser *parser, const char *word, int line)
{
        return secret_mask_stray_token(parser->setting && line == parser->setting_line ? parser->setting : "",
                                       word);
}

static void report_unexpected_token(struct config_parser *parser)
{
        auto_free char *word = parser->token == TOKEN_WORD
                                       ? mask_token(parser, parser->token_text, parser->token_line)
                                       : config_xstrdup(parser->token_text);

        if (parser->token == TOKEN_END)
                report_syntax_error(parser, parser->token_line,
                                    "unexpected end of file in the middle of a setting");
        else if (is_punctuation(parser, ','))
                report_syntax_error(parser, parser->token_line,
                                    "unexpected ','; enclose a list of values in braces, as in {a, b}");
        else if (is_punctuation(parser, '=') || parser->token == TOKEN_APPEND)
                report_syntax_error(
                        parser, parser->token_line,
                        "unexpected '%s'; add the missing value before this character, or put the whole value "
                        "in quotes if the character is part of the value",
                        word);
        else if (is_punctuation(parser, '{') || is_punctuation(parser, '}'))
                report_syntax_error(parser, parser->token_line,
                                    "unexpected '%s'; a value is missing before this character", word);
        else
                report_syntax_error(
                        parser, parser->token_line,
                        "unexpected '%.200s'; separate list items with commas, and quote a value that contains "
                        "spaces",
                        word);
}

static bool has_setting(const char *section, const char *word)
{
        const char *known[SECTION_SETTINGS_MAX];
        size_t count = schema_list_settings(section, known);

        return text_index(word, known, count) >= 0;
}

static bool has_section(const char *section, const char *word)
{
        const char *known[SECTION_SETTINGS_MAX];
        size_t count = schema_list_subsections(section, known);

        return text_index(word, known, count) >= 0;
}

/* Returns true for a known setting followed by a colon, as in YAML. */
static bool is_setting_with_colon(const char *section, const char *word)
{
        char bare[64];
        size_t n = strlen(word);

        if (n < 2 || n > sizeof(bare) || word[n - 1] != ':')
                return false;
        snprintf(bare, sizeof(bare), "%.*s", (int)n - 1, word);
        return has_setting(section, bare);
}

/* Reports a keyword that is followed by neither "=" nor "[TITLE] {". The advice depends on the keyword.
 * `section` is the enclosing section's name in the settings table, or NULL for a file that does not use that
 * table, such as a witness configuration. */
static void report_incomplete_entry(struct config_parser *parser, const char *section, const char *word,
                                    int line, bool has_title)
{
        auto_free char *shown = mask_token(parser, word, line);

        if (strcmp(word, "include") == 0)
                report_syntax_error(
                        parser, line,
                        "include is allowed only outside sections, in the form include(\"FILE\")");
        else if (section && has_setting(section, word))
                report_syntax_error(parser, line, "%s is a setting and requires '='; write %s = VALUE", word,
                                    word);
        else if (section && has_section(section, word) && !has_title && schema_section_has_title(word))
                report_syntax_error(parser, line,
                                    "the %s section requires a name or type; write %s NAME { ... }", word,
                                    word);
        else if (section && has_section(section, word))
                report_syntax_error(
                        parser, parser->token_line,
                        "the %s section has no opening '{' on or before this line; write %s%s { ... }", word,
                        word, schema_section_has_title(word) ? " NAME" : "");
        else if (section && is_setting_with_colon(section, word))
                report_syntax_error(parser, line, "settings use '=' instead of ':'; write %.*s = VALUE",
                                    (int)strlen(word) - 1, word);
        else
                report_syntax_error(
                        parser, line,
                        "syntax error at '%.200s'; write a setting as NAME = VALUE, and quote a value that "
                        "contains spaces",
                        shown);
}

/* The grammar. */

static struct config_entry *add_entry(struct config_parser *parser, struct config_entry *parent,
                                      const char *word, const char *title, int line)
{
        struct config_entry *e = config_entry_new(word, title, (struct config_location){parser->file, line});

        config_entry_add_child(parent, e);
        return e;
}

static void add_value(struct config_parser *parser, struct config_entry *e)
{
        if (++parser->value_count > VALUES_MAX)
                report_syntax_error(parser, parser->token_line, "too many values; the maximum is %d per file",
                                    VALUES_MAX);
        else
                config_entry_add_value(e, parser->token_text, parser->token_line);
}

static void parse_list(struct config_parser *parser, struct config_entry *e)
{
        for (next_token(parser); !is_punctuation(parser, '}') && !parser->failed; next_token(parser)) {
                if (parser->token != TOKEN_WORD) {
                        report_unexpected_token(parser);
                        return;
                }
                add_value(parser, e);
                next_token(parser);
                if (is_punctuation(parser, '}'))
                        return;
                if (!is_punctuation(parser, ','))
                        report_unexpected_token(parser);
        }
}

/* Parses the value or list that follows '=' or '+='. With '+=', the values are appended to the immediately
 * preceding entry if that entry is the same setting. Otherwise a new entry is added. */
static void parse_values(struct config_parser *parser, struct config_entry *parent, const char *word,
                         int line)
{
        struct config_entry *last = parent->child_count ? parent->child[parent->child_count - 1] : nullptr;
        bool goes_on = parser->token == TOKEN_APPEND && last && !last->is_section &&
                       strcmp(last->keyword, word) == 0;

        next_token(parser);
        if (parser->token != TOKEN_WORD && !is_punctuation(parser, '{')) {
                report_unexpected_token(parser);
                return;
        }
        struct config_entry *e = goes_on ? last : add_entry(parser, parent, word, nullptr, line);
        parser->setting = e->keyword;
        parser->setting_line = parser->token_line;
        if (parser->token == TOKEN_WORD)
                add_value(parser, e);
        else
                parse_list(parser, e);
}

static void parse_include(struct config_tree *t, int file, int line, const char *path);

/* Skips to the closing '}' of an unknown section, so that the section causes only one error. */
static void skip_section(struct config_parser *parser)
{
        for (int depth = 1; depth > 0 && parser->token != TOKEN_END;) {
                next_token(parser);
                depth += is_punctuation(parser, '{') - is_punctuation(parser, '}');
        }
}

static void parse_section(struct config_parser *parser, struct config_entry *parent, const char *section);

/* Parses one setting, section or include("FILE") directive. The current token is its keyword. */
static void parse_entry(struct config_parser *parser, struct config_entry *parent, const char *section)
{
        auto_free char *word = config_xstrdup(parser->token_text), *title = nullptr;
        bool is_include = strcmp(word, "include") == 0;
        int line = parser->token_line;

        next_token(parser);
        if (!is_include && (parser->token == TOKEN_APPEND || is_punctuation(parser, '='))) {
                parse_values(parser, parent, word, line);
        } else if (is_include && parent == parser->tree->root && is_punctuation(parser, '(')) {
                /* config_scan_text() has verified that a quoted file name and a ')' follow. */
                next_token(parser);
                parse_include(parser->tree, parser->file, line, parser->token_text);
                next_token(parser);
        } else {
                if (parser->token == TOKEN_WORD) {
                        title = config_xstrdup(parser->token_text);
                        next_token(parser);
                }
                if (is_include || !is_punctuation(parser, '{')) {
                        report_incomplete_entry(parser, section, word, line, title != nullptr);
                } else {
                        struct config_entry *e = add_entry(parser, parent, word, title, line);
                        e->is_section = true;
                        if (!section)
                                parse_section(parser, e, nullptr);
                        else if (has_section(section, word))
                                parse_section(parser, e, schema_subsection_name(section, word));
                        else
                                skip_section(parser);
                }
        }
}

/* Parses entries up to the closing '}', or at the top level up to the end of the file. */
static void parse_section(struct config_parser *parser, struct config_entry *parent, const char *section)
{
        for (next_token(parser); parser->token == TOKEN_WORD && !parser->failed; next_token(parser))
                parse_entry(parser, parent, section);
        if (!parser->failed && parser->token != TOKEN_END && !is_punctuation(parser, '}'))
                report_unexpected_token(parser);
}

static void parse_file_text(struct config_tree *t, int file, const char *text)
{
        auto_free char *copy = config_xstrdup(text);

        if (config_scan_text(copy, t, file)) {
                struct config_parser r = {.tree = t, .file = file, .at = copy, .line = 1};
                r.token_text = config_xcalloc(strlen(copy) + 3, 1);
                parse_section(&r, t->root, t->schema_root);
                free(r.token_text);
        } else {
                t->incomplete = true;
        }
}

void config_tree_parse_text(struct config_tree *t, const char *name, const char *text)
{
        int file = config_tree_add_file(t, name);

        assert(file >= 0);
        parse_file_text(t, file, text);
}

void config_tree_parse_file(struct config_tree *t, const char *path)
{
        char why[SOURCE_REASON_SIZE];
        auto_free char *text = config_source_read_file(path, why);

        if (text) {
                config_tree_parse_text(t, path, text);
                if (why[0])
                        config_warning(t, (struct config_location){0}, "%s", why);
                return;
        }
        config_tree_add_file(t, path);
        config_error(t, (struct config_location){0}, "cannot read this file: %s", why);
        t->incomplete = true;
}

/* Resolves a relative path against the directory of the including file. */
static void resolve_include_path(const char *from, const char *path, char *to, size_t size)
{
        const char *slash = strrchr(from, '/');

        if (path[0] == '/' || !slash)
                snprintf(to, size, "%s", path);
        else
                snprintf(to, size, "%.*s/%s", (int)(slash - from), from, path);
}

static bool is_same_file(const char *a, const char *b)
{
        struct stat x, y;

        if (strcmp(a, b) == 0)
                return true;
        return stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

/* Parses an included file as if its contents were at the position of the include directive. */
static void include_file(struct config_tree *t, struct config_location place, const char *name,
                         const char *path)
{
        char why[SOURCE_REASON_SIZE];

        for (size_t i = 0; i < t->file_count; i++) {
                if (is_same_file(t->file[i], path)) {
                        config_error(t, place, "%s is already included; include each file only once", name);
                        return;
                }
        }
        auto_free char *text = config_source_read_file(path, why);
        if (!text) {
                config_error(t, place, "cannot include %s: %s", path, why);
                t->incomplete = true;
                return;
        }
        int file = config_tree_add_file(t, path);
        if (file < 0)
                config_error(t, place, "too many included files; a configuration can have at most %d files",
                             CONFIG_FILES_MAX);
        else
                parse_file_text(t, file, text);
        if (file >= 0 && why[0])
                config_warning(t, (struct config_location){.file = file}, "%s", why);
}

/* Includes all files that match the pattern, in alphabetical order. It is not an error if none matches,
 * provided that the directory can be read. */
static void include_matching_files(struct config_tree *t, struct config_location place, const char *pattern)
{
        glob_t found = {0};

        int e = glob(pattern, GLOB_ERR, nullptr, &found);
        if (e != 0 && e != GLOB_NOMATCH) {
                config_error(t, place, "cannot include %s: %s", pattern, strerror(errno));
                t->incomplete = true;
        }
        for (size_t i = 0; e == 0 && i < found.gl_pathc && !config_error_limit_reached(t); i++)
                include_file(t, place, found.gl_pathv[i], found.gl_pathv[i]);
        globfree(&found);
}

static void parse_include(struct config_tree *t, int from, int line, const char *name)
{
        struct config_location place = {from, line};
        char path[PATH_MAX];

        resolve_include_path(t->file[from], name, path, sizeof(path));
        if (strpbrk(name, "*?["))
                include_matching_files(t, place, path);
        else
                include_file(t, place, name, path);
}
