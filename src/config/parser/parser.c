/* The tokenizer and the recursive descent parser for configuration files, including include(). */
#include "config/parser/parser.h"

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

#define SIGNS "{}()=,"

enum token {
        TOKEN_END,
        TOKEN_WORD,
        TOKEN_ADD, /* The operator +=. */
        TOKEN_SIGN /* One of SIGNS, which is stored in `word`. */
};

/* The parser state for one file. scan() has already verified that quotes and braces are closed, and has
 * replaced comments with spaces. */
struct reader {
        struct tree *tree;
        int file;
        const char *at;
        int line;         /* The line of `at`. */
        enum token token; /* The current token. */
        int token_line;   /* The line of the current token. */
        char *word;       /* The text of the current token; large enough for the whole file. */
        size_t values;
        bool failed;
        const char *setting; /* name of the last setting; its value is on line `setting_line` */
        int setting_line;
};

static void fail(struct reader *r, int line, const char *format, ...) __attribute__((format(printf, 3, 4)));

/* Records a syntax error and stops parsing, because the rest of the file cannot be interpreted reliably. */
static void fail(struct reader *r, int line, const char *format, ...)
{
        char text[512];
        va_list args;

        if (r->failed)
                return;
        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        tree_mistake(r->tree, (struct config_place){r->file, line}, "%s", text);
        r->failed = r->tree->cut_short = true;
}

/* Tokens. */

static char escaped(char c)
{
        return c == 'n' ? '\n' : c == 't' ? '\t' : c;
}

static void take_quoted(struct reader *r)
{
        char quote = *r->at++, *to = r->word;

        for (; *r->at != quote; r->at++) {
                if (*r->at != '\\') {
                        *to++ = *r->at;
                } else if (quote == '\'') { /* Only \' and \\ are escapes; any other backslash is kept. */
                        if (!strchr("'\\", *++r->at))
                                *to++ = '\\';
                        *to++ = *r->at;
                } else {
                        r->at += 1 + (r->at[1] == '\r');
                        if (*r->at == '\n')
                                r->line++; /* A line continuation. */
                        else
                                *to++ = escaped(*r->at);
                }
        }
        *to = '\0';
        r->at++;
}

static void next(struct reader *r)
{
        for (; *r->at && strchr(" \t\r\n", *r->at); r->at++)
                r->line += *r->at == '\n';
        r->token_line = r->line;
        if (*r->at == '\0') {
                r->token = TOKEN_END;
                r->word[0] = '\0';
        } else if (*r->at == '"' || *r->at == '\'') {
                r->token = TOKEN_WORD;
                take_quoted(r);
        } else if (*r->at == '+') { /* scan() allows '+' only in "+=". */
                r->token = TOKEN_ADD;
                strcpy(r->word, "+=");
                r->at += 2;
        } else {
                size_t n = strcspn(r->at, " \t\r\n\"'+" SIGNS);
                r->token = n ? TOKEN_WORD : TOKEN_SIGN;
                n = n ? n : 1;
                memcpy(r->word, r->at, n);
                r->word[n] = '\0';
                r->at += n;
        }
}

static bool is_sign(const struct reader *r, char sign)
{
        return r->token == TOKEN_SIGN && r->word[0] == sign;
}

/* Syntax errors. */

/* Returns a copy of `word`, with secrets masked, for quoting in an error message. If the word is on the same
 * line as the most recent setting, it may be the unquoted rest of that setting's value. The caller frees the
 * result. */
static char *shown_word(const struct reader *r, const char *word, int line)
{
        return secret_stray_word(r->setting && line == r->setting_line ? r->setting : "", word);
}

static void fail_at_token(struct reader *r)
{
        char *word = r->token == TOKEN_WORD ? shown_word(r, r->word, r->token_line) : memory_text(r->word);

        if (r->token == TOKEN_END)
                fail(r, r->token_line, "unexpected end of file in the middle of a setting");
        else if (is_sign(r, ','))
                fail(r, r->token_line, "unexpected ','; enclose a list of values in braces, as in {a, b}");
        else if (is_sign(r, '=') || r->token == TOKEN_ADD)
                fail(r, r->token_line,
                     "unexpected '%s'; add the missing value before this character, or put the whole value "
                     "in quotes if the character is part of the value",
                     word);
        else if (is_sign(r, '{') || is_sign(r, '}'))
                fail(r, r->token_line, "unexpected '%s'; a value is missing before this character", word);
        else
                fail(r, r->token_line,
                     "unexpected '%.200s'; separate list items with commas, and quote a value that contains "
                     "spaces",
                     word);
        free(word);
}

static bool is_among(const char *word, const char *const *known, size_t count)
{
        for (size_t i = 0; i < count; i++)
                if (strcmp(known[i], word) == 0)
                        return true;
        return false;
}

static bool has_setting(const char *section, const char *word)
{
        const char *known[WORDS_MAX];
        size_t count = words_of(section, known);

        return is_among(word, known, count);
}

static bool has_section(const char *section, const char *word)
{
        const char *known[WORDS_MAX];
        size_t count = sections_of(section, known);

        return is_among(word, known, count);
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
 * `section` is the enclosing section's name in the settings table, or NULL if the table does not apply. */
static void fail_after(struct reader *r, const char *section, const char *word, int line, bool has_title)
{
        char *shown = shown_word(r, word, line);

        if (strcmp(word, "include") == 0)
                fail(r, line, "include is allowed only outside sections, in the form include(\"FILE\")");
        else if (section && has_setting(section, word))
                fail(r, line, "%s is a setting and requires '='; write %s = VALUE", word, word);
        else if (section && has_section(section, word) && !has_title && section_has_title(word))
                fail(r, line, "the %s section requires a name or type; write %s NAME { ... }", word, word);
        else if (section && has_section(section, word))
                fail(r, r->token_line,
                     "the %s section has no opening '{' on or before this line; write %s%s { ... }", word,
                     word, section_has_title(word) ? " NAME" : "");
        else if (section && is_setting_with_colon(section, word))
                fail(r, line, "settings use '=' instead of ':'; write %.*s = VALUE", (int)strlen(word) - 1,
                     word);
        else
                fail(r, line,
                     "syntax error at '%.200s'; write a setting as NAME = VALUE, and quote a value that "
                     "contains spaces",
                     shown);
        free(shown);
}

/* The grammar. */

static struct entry *add(struct reader *r, struct entry *parent, const char *word, const char *title,
                         int line)
{
        struct entry *e = entry_new(word, title, (struct config_place){r->file, line});

        entry_add(parent, e);
        return e;
}

static void add_value(struct reader *r, struct entry *e)
{
        if (++r->values > VALUES_MAX)
                fail(r, r->token_line, "too many values; the maximum is %d per file", VALUES_MAX);
        else
                entry_add_value(e, r->word, r->token_line);
}

static void read_list(struct reader *r, struct entry *e)
{
        for (next(r); !is_sign(r, '}') && !r->failed; next(r)) {
                if (r->token != TOKEN_WORD) {
                        fail_at_token(r);
                        return;
                }
                add_value(r, e);
                next(r);
                if (is_sign(r, '}'))
                        return;
                if (!is_sign(r, ','))
                        fail_at_token(r);
        }
}

/* Parses the value or list that follows '=' or '+='. With '+=', the values are appended to the immediately
 * preceding entry if that entry is the same setting. Otherwise a new entry is added. */
static void read_values(struct reader *r, struct entry *parent, const char *word, int line)
{
        struct entry *last = parent->child_count ? parent->child[parent->child_count - 1] : NULL;
        bool goes_on = r->token == TOKEN_ADD && last && !last->section && strcmp(last->word, word) == 0;

        next(r);
        if (r->token != TOKEN_WORD && !is_sign(r, '{')) {
                fail_at_token(r);
                return;
        }
        struct entry *e = goes_on ? last : add(r, parent, word, NULL, line);
        r->setting = e->word;
        r->setting_line = r->token_line;
        if (r->token == TOKEN_WORD)
                add_value(r, e);
        else
                read_list(r, e);
}

static void read_include(struct tree *t, int file, int line, const char *path);

/* Skips to the closing '}' of an unknown section, so that the section causes only one error. */
static void skip_section(struct reader *r)
{
        for (int depth = 1; depth > 0 && r->token != TOKEN_END;) {
                next(r);
                depth += is_sign(r, '{') - is_sign(r, '}');
        }
}

static void read_section(struct reader *r, struct entry *parent, const char *section);

/* Parses one setting, section or include(). The current token is its keyword. */
static void read_entry(struct reader *r, struct entry *parent, const char *section)
{
        char *word = memory_text(r->word), *title = NULL;
        bool is_include = strcmp(word, "include") == 0;
        int line = r->token_line;

        next(r);
        if (!is_include && (r->token == TOKEN_ADD || is_sign(r, '='))) {
                read_values(r, parent, word, line);
        } else if (is_include && parent == r->tree->root && is_sign(r, '(')) {
                next(r); /* scan() has verified that a quoted file name and a ')' follow. */
                read_include(r->tree, r->file, line, r->word);
                next(r);
        } else {
                if (r->token == TOKEN_WORD) {
                        title = memory_text(r->word);
                        next(r);
                }
                if (is_include || !is_sign(r, '{')) {
                        fail_after(r, section, word, line, title != NULL);
                } else {
                        struct entry *e = add(r, parent, word, title, line);
                        e->section = true;
                        if (!section)
                                read_section(r, e, NULL);
                        else if (has_section(section, word))
                                read_section(r, e, section_inside(section, word));
                        else
                                skip_section(r);
                }
        }
        free(word);
        free(title);
}

/* Parses entries up to the closing '}', or at the top level up to the end of the file. */
static void read_section(struct reader *r, struct entry *parent, const char *section)
{
        for (next(r); r->token == TOKEN_WORD && !r->failed; next(r))
                read_entry(r, parent, section);
        if (!r->failed && r->token != TOKEN_END && !is_sign(r, '}'))
                fail_at_token(r);
}

static void read_file_text(struct tree *t, int file, const char *text)
{
        char *copy = memory_text(text);

        if (scan(copy, t, file)) {
                struct reader r = {.tree = t, .file = file, .at = copy, .line = 1};
                r.word = memory_new(strlen(copy) + 3, 1);
                read_section(&r, t->root, t->vocabulary);
                free(r.word);
        } else {
                t->cut_short = true;
        }
        free(copy);
}

void read_text(struct tree *t, const char *name, const char *text)
{
        int file = tree_add_file(t, name);

        assert(file >= 0);
        read_file_text(t, file, text);
}

void read_path(struct tree *t, const char *path)
{
        char why[SOURCE_WHY];
        char *text = source_read(path, why);

        if (text) {
                read_text(t, path, text);
                free(text);
                if (why[0])
                        tree_note(t, (struct config_place){0}, "%s", why);
                return;
        }
        tree_add_file(t, path);
        tree_mistake(t, (struct config_place){0}, "cannot read this file: %s", why);
        t->cut_short = true;
}

/* Resolves a relative path against the directory of the including file. */
static void include_path(const char *from, const char *path, char *to, size_t size)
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

/* Parses an included file as if its contents were at the position of the include(). */
static void include_file(struct tree *t, struct config_place place, const char *name, const char *path)
{
        char why[SOURCE_WHY];

        for (size_t i = 0; i < t->file_count; i++) {
                if (is_same_file(t->file[i], path)) {
                        tree_mistake(t, place, "%s is already included; include each file only once", name);
                        return;
                }
        }
        char *text = source_read(path, why);
        if (!text) {
                tree_mistake(t, place, "cannot include %s: %s", path, why);
                t->cut_short = true;
                return;
        }
        int file = tree_add_file(t, path);
        if (file < 0)
                tree_mistake(t, place, "too many included files; a configuration can have at most %d files",
                             CONFIG_FILES_MAX);
        else
                read_file_text(t, file, text);
        if (file >= 0 && why[0])
                tree_note(t, (struct config_place){.file = file}, "%s", why);
        free(text);
}

/* Includes all files that match the pattern, in alphabetical order. It is not an error if none matches,
 * provided that the directory can be read. */
static void include_pattern(struct tree *t, struct config_place place, const char *pattern)
{
        glob_t found = {0};

        int e = glob(pattern, GLOB_ERR, NULL, &found);
        if (e != 0 && e != GLOB_NOMATCH) {
                tree_mistake(t, place, "cannot include %s: %s", pattern, strerror(errno));
                t->cut_short = true;
        }
        for (size_t i = 0; e == 0 && i < found.gl_pathc && !tree_is_full(t); i++)
                include_file(t, place, found.gl_pathv[i], found.gl_pathv[i]);
        globfree(&found);
}

static void read_include(struct tree *t, int from, int line, const char *name)
{
        struct config_place place = {from, line};
        char path[PATH_MAX];

        include_path(t->file[from], name, path, sizeof(path));
        if (strpbrk(name, "*?["))
                include_pattern(t, place, path);
        else
                include_file(t, place, name, path);
}
