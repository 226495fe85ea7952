/* Parses and formats the command strings in a configuration file. */
#include "config/parser/argv.h"

#include "base/parse.h"
#include "base/system/memory_file.h"
#include "config/parser/syntax_tree.h"
#include "config/parser/unicode.h"
#include "config/strict.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

struct argv_splitter {
        const char *at;
        char *word; /* The current argument; large enough for the whole input. */
        size_t length;
        char **argv;
        size_t argc;
        char *why;
        size_t why_size;
};

static bool set_split_error(struct argv_splitter *s, const char *text)
{
        snprintf(s->why, s->why_size, "%s", text);
        return false;
}

static bool reject_shell_syntax(struct argv_splitter *s, char c)
{
        snprintf(s->why, s->why_size,
                 "contains '%c', but commands are not run by a shell; to pass the character literally, quote "
                 "it as '%c'; to use shell syntax, run the command with /bin/sh -c '...'",
                 c, c);
        return false;
}

#define TYPOGRAPHIC_DASHES "\u2010\0\u2011\0\u2012\0\u2013\0\u2014\0\u2212\0"

/* Tests whether the current character is a typographic quote, a non-ASCII space, or a typographic dash at the
 * start of an argument. Editors and web pages insert such characters. If so, writes the error to `s->why` and
 * returns true. */
static bool reject_lookalike_character(struct argv_splitter *s)
{
        char trap[CONFUSABLE_TEXT_SIZE];

        for (const char *dash = TYPOGRAPHIC_DASHES; *dash && s->length == 0; dash += strlen(dash) + 1)
                if (text_starts_with(s->at, dash)) {
                        snprintf(s->why, s->why_size,
                                 "has an option that starts with the typographic dash '%s'; use the ASCII "
                                 "character -",
                                 dash);
                        return true;
                }
        if (!unicode_is_confusable(s->at, trap))
                return false;
        snprintf(s->why, s->why_size,
                 "contains a misleading character: %s; replace the character with plain ASCII, or put quotes "
                 "around the character if it is intended",
                 trap);
        return true;
}

static bool parse_single_quoted(struct argv_splitter *s)
{
        const char *end = strchr(++s->at, '\'');

        if (!end)
                return set_split_error(s, "has an unterminated single quote ('); add the closing quote");
        memcpy(s->word + s->length, s->at, (size_t)(end - s->at));
        s->length += (size_t)(end - s->at);
        s->at = end + 1;
        return true;
}

static bool parse_double_quoted(struct argv_splitter *s)
{
        for (s->at++; *s->at != '"'; s->at++) {
                if (*s->at == '\0')
                        return set_split_error(
                                s, "has an unterminated double quote (\"); add the closing quote");
                if (*s->at == '$' || *s->at == '`')
                        return reject_shell_syntax(s, *s->at);
                if (*s->at == '\\' && s->at[1] && strchr("\"\\$`", s->at[1]))
                        s->at++;
                s->word[s->length++] = *s->at;
        }
        s->at++;
        return true;
}

static bool parse_argument(struct argv_splitter *s)
{
        s->length = 0;
        while (*s->at && !isspace((unsigned char)*s->at)) {
                if (*s->at == '\'') {
                        if (!parse_single_quoted(s))
                                return false;
                } else if (*s->at == '"') {
                        if (!parse_double_quoted(s))
                                return false;
                } else if (strchr("$`|&;<>", *s->at)) {
                        return reject_shell_syntax(s, *s->at);
                } else if (*s->at == '\\' && s->at[1] == '\0') {
                        return set_split_error(
                                s, "ends with a backslash; remove the backslash, or write two backslashes "
                                   "for a literal backslash");
                } else if ((unsigned char)*s->at >= 0x80 && config_is_strict() &&
                           reject_lookalike_character(s)) {
                        return false;
                } else {
                        s->at += *s->at == '\\';
                        s->word[s->length++] = *s->at++;
                }
        }
        s->word[s->length] = '\0';
        s->argv = config_xreallocarray(s->argv, s->argc + 2, sizeof(char *));
        s->argv[s->argc++] = config_xstrdup(s->word);
        s->argv[s->argc] = nullptr;
        return true;
}

char **argv_split(const char *text, char *why, size_t why_size)
{
        struct argv_splitter s = {.at = text, .why = why, .why_size = why_size};
        bool good = true;

        s.word = config_xcalloc(strlen(text) + 1, 1);
        s.argv = config_xcalloc(1, sizeof(char *));
        while (good) {
                while (isspace((unsigned char)*s.at))
                        s.at++;
                if (*s.at == '\0')
                        break;
                good = parse_argument(&s);
        }
        free(s.word);
        if (good && s.argc == 0)
                good = set_split_error(
                        &s, "is an empty command; specify the absolute path of a program and its arguments");
        else if (good && s.argv[0][0] != '/')
                good = set_split_error(&s, "does not start with an absolute path, such as /usr/sbin/nginx");
        if (good)
                return s.argv;
        argv_free(s.argv);
        return nullptr;
}

void argv_free(char **argv)
{
        for (char **a = argv; a && *a; a++)
                free(*a);
        free(argv);
}

char *argv_join(char *const *argv)
{
        char *text = nullptr;
        size_t size;
        FILE *to = memory_stream_open(&text, &size);

        for (size_t i = 0; argv[i]; i++) {
                bool plain = argv[i][0] != '\0';
                for (const char *c = argv[i]; *c; c++)
                        plain = plain && (isalnum((unsigned char)*c) || strchr("._-/:@%=,+", *c));
                fputs(i > 0 ? " " : "", to);
                fputs(plain ? "" : "'", to);
                for (const char *c = argv[i]; *c; c++)
                        if (*c == '\'')
                                fputs("'\\''", to);
                        else
                                fputc(*c, to);
                fputs(plain ? "" : "'", to);
        }
        fclose(to);
        return text;
}
