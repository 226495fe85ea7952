/* The parser of untrusted mon trap datagrams, for haven-checker's `trap` check type. */
#include "monitor/check/types/trap_parser.h"

#include "base/text.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

static int hex_digit_value(char c)
{
        return isdigit((unsigned char)c) ? c - '0' : c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

/* Copies a value without its quotes and escapes. Returns false if the value was too long and has been
 * truncated. */
static bool unescape_value(const char *from, size_t n, char *to, size_t size)
{
        size_t used = 0;

        if (n >= 2 && from[0] == '\'' && from[n - 1] == '\'') {
                from++;
                n -= 2;
        }
        for (size_t i = 0; i < n; i++) {
                char c = from[i];
                int high = c == '\\' && i + 2 < n ? hex_digit_value(from[i + 1]) : -1;
                int low = high < 0 ? -1 : hex_digit_value(from[i + 2]);

                if (low >= 0) {
                        c = (char)(high * 16 + low);
                        i += 2;
                } else if (c == '\\' && i + 1 < n && from[i + 1] == '\\') {
                        i++;
                }
                if (used + 1 == size) {
                        to[used] = '\0';
                        return false;
                }
                to[used++] = c == '\0' ? '?' : c;
        }
        to[used] = '\0';
        return true;
}

static bool parse_status_number(const char *text, int *ret_number)
{
        char *end;
        long number = strtol(text, &end, 10);

        *ret_number = number < 0 || number > 255 ? 255 : (int)number;
        return isdigit((unsigned char)text[0]) && *end == '\0';
}

/* Parses one "tag=value" line of a trap. Returns false if the line makes the trap invalid. */
static bool parse_trap_line(struct trap *t, const char *line, size_t n, bool *ret_has_status)
{
        const struct {
                const char *tag;
                char *to;
        } names[] = {{"grp=", t->group}, {"svc=", t->service}, {"usr=", t->user}, {"pas=", t->password}};
        char number[24];

        for (size_t i = 0; i < ARRAY_SIZE(names); i++)
                if (n >= 4 && memcmp(line, names[i].tag, 4) == 0)
                        return unescape_value(line + 4, n - 4, names[i].to, TRAP_NAME_SIZE);
        if (n >= 4 && memcmp(line, "sta=", 4) == 0) {
                *ret_has_status = unescape_value(line + 4, n - 4, number, sizeof(number)) &&
                                  parse_status_number(number, &t->status);
                return *ret_has_status;
        }
        if (n >= 4 && memcmp(line, "sum=", 4) == 0) {
                /* The result is ignored, because a summary that is too long may be truncated. */
                unescape_value(line + 4, n - 4, t->summary, sizeof(t->summary));
                t->summary[strcspn(t->summary, "\r\n")] = '\0';
        }
        return true;
}

int trap_parse(const char *bytes, size_t n, struct trap *ret_trap)
{
        bool has_status = false;

        *ret_trap = (struct trap){0};
        while (n > 0) {
                const char *end = memchr(bytes, '\n', n);
                size_t line = end == nullptr ? n : (size_t)(end - bytes);

                if (!parse_trap_line(ret_trap, bytes, line, &has_status))
                        return -EBADMSG;
                line += end == nullptr ? 0 : 1;
                bytes += line;
                n -= line;
        }
        return has_status && ret_trap->group[0] != '\0' && ret_trap->service[0] != '\0' ? 0 : -EBADMSG;
}
