/* A recursive descent through JSON. Each function advances `*at`, and leaves it at the error if it returns false. */
#include "config/value/json_syntax.h"

#include <string.h>

#define DEPTH_MAX 100
#define DIGITS    "0123456789"
#define BLANKS    " \t\r\n"

static bool skip_text(const char **at, const char *text)
{
        bool found = strncmp(*at, text, strlen(text)) == 0;

        *at += found ? strlen(text) : 0;
        return found;
}

static bool skip_one_of(const char **at, const char *characters)
{
        bool found = **at && strchr(characters, **at);

        *at += found;
        return found;
}

static bool skip_all(const char **at, const char *characters)
{
        size_t n = strspn(*at, characters);

        *at += n;
        return n > 0;
}

static bool skip_token(const char **at, const char *token)
{
        skip_all(at, BLANKS);
        return skip_text(at, token);
}

static bool skip_string(const char **at)
{
        if (!skip_token(at, "\""))
                return false;
        while ((unsigned char)**at >= ' ' && **at != '"') {
                if (!skip_text(at, "\\"))
                        (*at)++;
                else if (skip_text(at, "u") ? strspn(*at, DIGITS "abcdefABCDEF") < 4
                                            : !skip_one_of(at, "\"\\/bfnrt"))
                        return false;
        }
        return skip_text(at, "\"");
}

static bool skip_number(const char **at)
{
        skip_text(at, "-");
        if (!skip_text(at, "0") && !skip_all(at, DIGITS))
                return false;
        if (skip_text(at, ".") && !skip_all(at, DIGITS))
                return false;
        if (!skip_one_of(at, "eE"))
                return true;
        skip_one_of(at, "+-");
        return skip_all(at, DIGITS);
}

static bool skip_value(const char **at, int depth)
{
        bool is_object = skip_token(at, "{");
        const char *end = is_object ? "}" : "]";

        if (!is_object && !skip_text(at, "["))
                return **at == '"' ? skip_string(at)
                                   : skip_text(at, "true") || skip_text(at, "false") ||
                                             skip_text(at, "null") || skip_number(at);
        if (skip_token(at, end))
                return true;
        do {
                if (is_object && !(skip_string(at) && skip_token(at, ":")))
                        return false;
                if (depth == DEPTH_MAX || !skip_value(at, depth + 1))
                        return false;
        } while (skip_token(at, ","));
        return skip_token(at, end);
}

const char *json_syntax_find_error(const char *text)
{
        if (!skip_value(&text, 0))
                return text;
        skip_all(&text, BLANKS);
        return *text ? text : nullptr;
}
