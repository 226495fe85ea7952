/* Implements gitignore(5) pattern matching for the setting `exclude`. */
#include "mirror/scan/pattern.h"

#include "base/text.h"

#include <ctype.h>
#include <string.h>

/* A substring of a pattern or of a path; `end` is exclusive. */
struct substring {
        const char *at, *end;
};

static bool is_in_char_class(const char *name, size_t n, unsigned char c)
{
        static const struct {
                const char *name;
                int (*has)(int c);
        } classes[] = {{"alnum", isalnum}, {"alpha", isalpha}, {"blank", isblank}, {"cntrl", iscntrl},
                       {"digit", isdigit}, {"graph", isgraph}, {"lower", islower}, {"print", isprint},
                       {"punct", ispunct}, {"space", isspace}, {"upper", isupper}, {"xdigit", isxdigit}};

        for (size_t i = 0; i < ARRAY_SIZE(classes); i++)
                if (strlen(classes[i].name) == n && memcmp(classes[i].name, name, n) == 0)
                        return c < 128 && classes[i].has(c);
        return false;
}

static unsigned char consume_literal(struct substring *p)
{
        if (*p->at == '\\' && p->at + 1 < p->end)
                p->at++;
        return (unsigned char)*p->at++;
}

/* Matches `c` against a bracket expression. `p` begins after the opening bracket, and is advanced past the
 * closing one. An unclosed expression matches nothing. */
static bool match_bracket_expression(struct substring *p, unsigned char c)
{
        bool negated = p->at < p->end && (*p->at == '!' || *p->at == '^'), found = false;

        p->at += negated;
        for (const char *first = p->at; p->at < p->end && (*p->at != ']' || p->at == first);) {
                const char *close = p->end - p->at > 2 && memcmp(p->at, "[:", 2) == 0
                                            ? memchr(p->at + 2, ']', (size_t)(p->end - p->at - 2))
                                            : nullptr;
                if (close && close > p->at + 2 && close[-1] == ':') {
                        found |= is_in_char_class(p->at + 2, (size_t)(close - p->at - 3), c);
                        p->at = close + 1;
                        continue;
                }
                unsigned char low = consume_literal(p);
                found |= c == low;
                if (p->end - p->at > 1 && p->at[0] == '-' && p->at[1] != ']') {
                        p->at++;
                        unsigned char high = consume_literal(p);
                        found |= c >= low && c <= high;
                }
        }
        if (p->at == p->end)
                return false;
        p->at++;
        return found != negated;
}

static bool match_byte(struct substring *p, unsigned char c)
{
        if (*p->at == '\\' && p->at + 1 == p->end)
                return false;
        if (*p->at != '?' && *p->at != '[')
                return consume_literal(p) == c;
        return *p->at++ == '?' || match_bracket_expression(p, c);
}

/* Matches one path component against a pattern. Backtracking returns only to the most recent asterisk, so
 * matching never takes exponential time. */
static bool match_name(struct substring p, struct substring name)
{
        const char *star = nullptr, *retry = nullptr;

        while (name.at < name.end) {
                if (p.at < p.end && *p.at == '*') {
                        star = ++p.at;
                        retry = name.at;
                } else if (p.at < p.end && match_byte(&p, (unsigned char)*name.at)) {
                        name.at++;
                } else if (star) {
                        p.at = star;
                        name.at = ++retry;
                } else {
                        return false;
                }
        }
        while (p.at < p.end && *p.at == '*')
                p.at++;
        return p.at == p.end;
}

/* Removes the first component and its slash from `r`, and returns the component. */
static struct substring consume_component(struct substring *r)
{
        const char *slash = memchr(r->at, '/', (size_t)(r->end - r->at));
        struct substring first = {r->at, slash ? slash : r->end};

        r->at = slash ? slash + 1 : r->end;
        return first;
}

static bool is_double_star(struct substring component)
{
        return component.end - component.at >= 2 && component.at + strspn(component.at, "*") >= component.end;
}

/* Matches a whole path against a pattern, one component at a time. A double asterisk matches any number of
 * components, with the same backtracking as in match_name(). */
static bool match_path(struct substring p, struct substring path)
{
        const char *star = nullptr;
        struct substring retry = path;

        while (path.at < path.end) {
                struct substring component = consume_component(&p);
                if (is_double_star(component)) {
                        if (p.at == p.end)
                                return true;
                        star = p.at;
                        retry = path;
                } else if (!match_name(component, consume_component(&path))) {
                        if (!star)
                                return false;
                        p.at = star;
                        (void)consume_component(&retry);
                        path = retry;
                }
        }
        return p.at == p.end;
}

/* Removes trailing spaces, unless they are escaped with a backslash. */
static struct substring trim_trailing_spaces(struct substring p)
{
        struct substring kept = {p.at, p.at};

        while (p.at < p.end) {
                bool space = *p.at == ' ';
                (void)consume_literal(&p);
                kept.end = space ? kept.end : p.at;
        }
        return kept;
}

static bool match_pattern(struct substring p, struct substring path, bool is_directory)
{
        p = trim_trailing_spaces(p);
        if (p.at < p.end && p.end[-1] == '/') {
                if (!is_directory)
                        return false;
                p.end--;
        }
        if (memchr(p.at, '/', (size_t)(p.end - p.at))) {
                p.at += *p.at == '/';
                return match_path(p, path);
        }
        const char *slash = memrchr(path.at, '/', (size_t)(path.end - path.at));
        return match_name(p, (struct substring){slash ? slash + 1 : path.at, path.end});
}

static struct substring consume_line(const char **list)
{
        struct substring line = {*list, strchrnul(*list, '\n')};

        *list = line.end + (*line.end != '\0');
        return line;
}

static bool evaluate_patterns(const char *list, struct substring path, bool is_directory)
{
        bool excluded = false;

        while (*list) {
                struct substring p = consume_line(&list);
                bool negated = *p.at == '!';
                if (*p.at == '#' || negated != excluded)
                        continue;
                p.at += negated;
                if (match_pattern(p, path, is_directory))
                        excluded = !negated;
        }
        return excluded;
}

bool pattern_excludes_entry(const char *list, const char *path, bool is_directory)
{
        return evaluate_patterns(list, (struct substring){path, path + strlen(path)}, is_directory);
}

bool pattern_excludes(const char *list, const char *path, bool is_directory)
{
        for (const char *slash = path; *list && (slash = strchr(slash, '/')); slash++)
                if (evaluate_patterns(list, (struct substring){path, slash}, true))
                        return true;
        return pattern_excludes_entry(list, path, is_directory);
}

bool pattern_excludes_superset(const char *after, const char *before)
{
        while (*after && *before) {
                const char *rest = before;
                struct substring new = consume_line(&after), old = consume_line(&rest);
                if (new.end - new.at == old.end - old.at &&
                    memcmp(new.at, old.at, (size_t)(new.end - new.at)) == 0)
                        before = rest;
                else if (*new.at == '!')
                        return false;
        }
        return !*before && after[0] != '!' && !strstr(after, "\n!");
}

bool pattern_next_directory(const char *list, const char **at, char *dir, size_t size)
{
        while (**at == '!' || **at == '#')
                (void)consume_line(at);
        if (!**at)
                return false;
        struct substring p = trim_trailing_spaces(consume_line(at));
        bool anchored = p.at < p.end && memchr(p.at, '/', (size_t)(p.end - p.at - 1));
        p.at += *p.at == '/';
        for (const char *start = p.at; anchored && p.at < p.end;) {
                size_t n = (size_t)(consume_component(&p).end - start);

                if (strcspn(start, "*?[\\") < n || n + sizeof(PATTERN_ANY_NAME) >= size)
                        break;
                text_format(dir, size, "%.*s/" PATTERN_ANY_NAME, (int)n, start);
                if (pattern_excludes(list, dir, false)) {
                        dir[n] = '\0';
                        return true;
                }
        }
        dir[0] = '\0';
        return true;
}
