/* Checks the lexical structure of a configuration file and removes its comments. Called by the parser in
 * parser.c. */
#include "config/parser/scanner.h"

#include "base/parse.h"
#include "config/output/secret.h"
#include "config/parser/unicode.h"
#include "config/strict.h"

#include <ctype.h>
#include <string.h>

struct scanner {
        const char *text; /* The start of the text. */
        char *at;
        int line;
        struct config_tree *tree;
        int file;
        bool valid;
        bool in_word; /* The previous character belongs to an unquoted word. */
        /* The last line for which a look-alike Unicode character was reported. Only one is reported per
         * line. */
        int confusable_line;
        int invisible_char_line; /* Last line with a warning about an invisible character. */
        int depth;
        int open_brace_line[SCAN_DEPTH_MAX]; /* The line of each open brace. */
        /* Last line on which a '#' within a word has turned a later '}' into part of a comment, or 0. */
        int hidden_brace_line;
};

__attribute__((format(printf, 3, 4))) static void report_scan_error(struct scanner *s, int line,
                                                                    const char *format, ...)
{
        va_list args;
        char text[512];

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        config_error(s->tree, (struct config_location){s->file, line}, "%s", text);
        s->valid = false;
}

static void blank_to_line_end(struct scanner *s)
{
        while (*s->at && *s->at != '\n')
                *s->at++ = ' ';
}

static void blank_c_comment(struct scanner *s)
{
        int line = s->line;
        char *end = strstr(s->at + 2, "*/");

        if (!end)
                report_scan_error(s, line, "unterminated comment; close it with */");
        for (end = end ? end + 2 : s->at + strlen(s->at); s->at < end; s->at++) {
                if (*s->at == '\n')
                        s->line++;
                else
                        *s->at = ' ';
        }
}

/* Scans a backslash escape inside double quotes. */
static void scan_escape(struct scanner *s)
{
        char c = s->at[1];

        if (c == '\r' && s->at[2] == '\n')
                c = *(++s->at + 1); /* Accept a Windows line ending. */
        if (c == '\n')
                s->line++;
        else if (c != '\0' && !strchr("\"'\\$nt", c))
                report_scan_error(s, s->line,
                                  "'\\%c' is not a valid escape sequence; write \\\\ for a backslash", c);
        s->at += c == '\0' ? 1 : 2;
}

/* Warns about an invisible character inside quotes, which is rarely intended. Visible characters such as
 * typographic quotes are accepted there. */
static void warn_invisible_character(struct scanner *s)
{
        char trap[CONFUSABLE_TEXT_SIZE];

        if (s->invisible_char_line != s->line && unicode_is_confusable(s->at, trap) && trap[0] == 'U') {
                s->invisible_char_line = s->line;
                config_warning(
                        s->tree, (struct config_location){s->file, s->line},
                        "%s; this character is part of the quoted value, so remove the character unless you "
                        "intended it",
                        trap);
        }
}

static void scan_quoted(struct scanner *s)
{
        char quote = *s->at++;
        int line = s->line;

        while (*s->at && *s->at != quote) {
                if (*s->at == '\\' && quote == '"') {
                        scan_escape(s);
                } else if (*s->at == '\\' && s->at[1] != '\n') {
                        s->at += s->at[1] ? 2 : 1;
                } else if (*s->at == '\n' || *s->at == '\\') {
                        break;
                } else if (quote == '"' && s->at[0] == '$' && s->at[1] == '{') {
                        report_scan_error(
                                s, s->line,
                                "variable substitution is not supported; write \\$ for a literal dollar sign");
                        s->at += 2;
                } else {
                        if ((unsigned char)*s->at >= 0x80)
                                warn_invisible_character(s);
                        s->at++;
                }
        }
        if (*s->at != quote) {
                report_scan_error(s, line, "unterminated string; close it with %c on the same line", quote);
                return;
        }
        s->at++;
}

static void scan_open_brace(struct scanner *s)
{
        if (s->depth == SCAN_DEPTH_MAX)
                report_scan_error(s, s->line,
                                  "braces are nested more than %d levels deep; check for a missing '}'",
                                  SCAN_DEPTH_MAX);
        else
                s->open_brace_line[s->depth] = s->line;
        s->depth++;
        s->at++;
}

static void scan_close_brace(struct scanner *s)
{
        if (s->depth == 0)
                report_scan_error(s, s->line,
                                  "this '}' has no matching '{'; remove the '}' or add the missing '{'");
        else
                s->depth--;
        s->at++;
}

/* Scans the parenthesized argument of include("FILE"). */
static void scan_include_argument(struct scanner *s)
{
        int line = s->line;

        s->at += 1 + strspn(s->at + 1, " \t");
        bool good = *s->at == '"' || *s->at == '\'';
        if (good) {
                scan_quoted(s);
                s->at += strspn(s->at, " \t");
                good = *s->at == ')';
        }
        if (good)
                s->at++;
        else if (s->valid)
                report_scan_error(s, line,
                                  "parentheses must contain one quoted file name, as in include(\"FILE\")");
}

/* Scans a non-ASCII byte outside quotes. */
static void scan_non_ascii(struct scanner *s)
{
        char trap[CONFUSABLE_TEXT_SIZE];

        if (config_is_strict() && s->confusable_line != s->line && unicode_is_confusable(s->at, trap)) {
                s->confusable_line = s->line;
                report_scan_error(s, s->line,
                                  "%s; replace the character with plain ASCII, or put the whole value in "
                                  "double quotes if the character is intended",
                                  trap);
        }
        s->at++;
}

/* Returns whether the unquoted value at `word` belongs to a setting such as `password`, or is a URL with a
 * login or a query. */
static bool may_be_secret(const struct scanner *s, const char *word)
{
        const char *end = word, *name;
        char text[256];

        while (end > s->text && strchr(" \t=", end[-1]))
                end--;
        for (name = end; name > s->text && !strchr(" \t\r\n{}", name[-1]);)
                name--;
        snprintf(text, sizeof(text), "%.*s", (int)(end - name), name);
        if (secret_is_sensitive_name(text))
                return true;
        snprintf(text, sizeof(text), "%.*s", (int)strcspn(word, " \t\r\n"), word);
        return strstr(text, "://") && strpbrk(text, "@?");
}

/* Warns about a '#' within a word, as in `expect = Ticket#42`. It starts a comment, which is valid but rarely
 * intended. */
static void warn_comment_inside_word(struct scanner *s)
{
        const char *word = s->at;
        size_t rest = strcspn(s->at, " \t\r\n}");

        while (word > s->text && !strchr(" \t\r\n\"'{}()=+,*", word[-1]))
                word--;
        if (memchr(s->at, '}', strcspn(s->at, "\n")))
                s->hidden_brace_line = s->line;
        if (rest > 1 && may_be_secret(s, word))
                config_warning(
                        s->tree, (struct config_location){s->file, s->line},
                        "'#' starts a comment even within a word, so the value ends there; to include the "
                        "rest, put the whole value in double quotes");
        else if (rest > 1)
                config_warning(
                        s->tree, (struct config_location){s->file, s->line},
                        "'#' starts a comment even within a word, so the value is only '%.*s'; to include "
                        "the rest, write \"%.*s\"",
                        (int)(s->at - word), word, (int)(s->at - word + (ptrdiff_t)rest), word);
}

/* Scans the next character, comment or quoted string. */
static void scan_next_element(struct scanner *s)
{
        char c = *s->at;
        bool was_in_word = s->in_word;

        s->in_word = !strchr(" \t\r\n#\"'{}()=+,*", c);
        if (c == '#' && was_in_word)
                warn_comment_inside_word(s);
        if (c == '#' || (c == '/' && s->at[1] == '/' && !was_in_word)) {
                blank_to_line_end(s);
                s->in_word = false;
        } else if (c == '/' && s->at[1] == '*' && !was_in_word) {
                blank_c_comment(s);
                s->in_word = false;
        } else if (c == '"' || c == '\'') {
                scan_quoted(s);
        } else if (c == '(') {
                scan_include_argument(s);
        } else if (c == '{') {
                scan_open_brace(s);
        } else if (c == '}') {
                scan_close_brace(s);
        } else if (c == '\n') {
                s->line++;
                s->at++;
        } else if (c == ';') {
                report_scan_error(s, s->line,
                                  "unexpected ';'; settings do not end with a semicolon, so remove it; if "
                                  "it is part of a value, put the whole value in quotes");
                s->at++;
        } else if (text_starts_with(s->at, "***")) {
                report_scan_error(
                        s, s->line,
                        "*** is a placeholder for a hidden secret; replace *** with the real value, which "
                        "'haven check --print --secrets' prints from the original configuration");
                blank_to_line_end(s);
        } else if (c == '*' || (c == '+' && s->at[1] != '=') || (c == '$' && s->at[1] == '{')) {
                report_scan_error(
                        s, s->line,
                        "'%c' is not allowed in an unquoted value; put the whole value in double quotes", c);
                blank_to_line_end(s);
        } else if ((unsigned char)c >= 0x80) {
                scan_non_ascii(s);
        } else {
                s->at++;
        }
}

/* Rejects invalid UTF-8. This runs after comments have been blanked, so the remaining bytes belong to values,
 * which may appear in emails and messages. */
static void validate_utf8(struct scanner *s, const char *text)
{
        int line = 1, refused = 0;
        uint32_t code;

        for (const char *c = text; *c; c++) {
                line += *c == '\n';
                if ((unsigned char)*c < 0x80)
                        continue;
                size_t n = unicode_decode_utf8(c, &code);
                if (n) {
                        c += n - 1;
                } else if (config_is_strict() && refused != line) {
                        refused = line;
                        report_scan_error(s, line,
                                          "the byte 0x%02x is not valid UTF-8; convert the file to UTF-8",
                                          (unsigned char)*c);
                }
        }
}

bool config_scan_text(char *text, struct config_tree *t, int file)
{
        struct scanner s = {.text = text, .at = text, .line = 1, .tree = t, .file = file, .valid = true};
        int line = 1;

        for (const char *c = text; *c; c++) {
                if (*c == '\n')
                        line++;
                else if (iscntrl((unsigned char)*c) && *c != '\t' && *c != '\r') {
                        report_scan_error(
                                &s, line,
                                "found the control character 0x%02x; the configuration must be a plain text "
                                "file",
                                *c);
                        return false;
                }
        }
        while (*s.at && s.depth <= SCAN_DEPTH_MAX)
                scan_next_element(&s);
        validate_utf8(&s, text);
        while (s.valid && s.depth > 0) {
                int opened = s.open_brace_line[--s.depth];
                if (s.hidden_brace_line)
                        report_scan_error(
                                &s, opened,
                                "this '{' is never closed; the '}' on line %d is ignored because the '#' "
                                "before it starts a comment",
                                s.hidden_brace_line);
                else
                        report_scan_error(&s, opened, "this '{' is never closed; add the missing '}'");
        }
        return s.valid;
}
