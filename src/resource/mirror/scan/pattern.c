/* Implements gitignore(5) pattern matching for the setting `exclude`. */
#include "resource/mirror/scan/pattern.h"

#include "base/text.h"

#include <ctype.h>
#include <string.h>

/* A substring of a pattern or of a path; `end` is exclusive. */
struct range {
        const char *at, *end;
};

static bool class_has(const char *name, size_t n, unsigned char c)
{
        static const struct {
                const char *name;
                int (*has)(int c);
        } classes[] = {{"alnum", isalnum}, {"alpha", isalpha}, {"blank", isblank}, {"cntrl", iscntrl},
                       {"digit", isdigit}, {"graph", isgraph}, {"lower", islower}, {"print", isprint},
                       {"punct", ispunct}, {"space", isspace}, {"upper", isupper}, {"xdigit", isxdigit}};

        for (size_t i = 0; i < COUNT(classes); i++)
                if (strlen(classes[i].name) == n && memcmp(classes[i].name, name, n) == 0)
                        return c < 128 && classes[i].has(c);
        return false;
}

static unsigned char take_literal(struct range *p)
{
        if (*p->at == '\\' && p->at + 1 < p->end)
                p->at++;
        return (unsigned char)*p->at++;
}

/* Matches `c` against a bracket expression. `p` begins after the opening bracket, and is advanced past the
 * closing one. An unclosed expression matches nothing. */
static bool match_set(struct range *p, unsigned char c)
{
        bool negated = p->at < p->end && (*p->at == '!' || *p->at == '^'), found = false;

        p->at += negated;
        for (const char *first = p->at; p->at < p->end && (*p->at != ']' || p->at == first);) {
                const char *close = p->end - p->at > 2 && memcmp(p->at, "[:", 2) == 0
                                            ? memchr(p->at + 2, ']', (size_t)(p->end - p->at - 2))
                                            : NULL;
                if (close && close > p->at + 2 && close[-1] == ':') {
                        found |= class_has(p->at + 2, (size_t)(close - p->at - 3), c);
                        p->at = close + 1;
                        continue;
                }
                unsigned char low = take_literal(p);
                found |= c == low;
                if (p->end - p->at > 1 && p->at[0] == '-' && p->at[1] != ']') {
                        p->at++;
                        unsigned char high = take_literal(p);
                        found |= c >= low && c <= high;
                }
        }
        if (p->at == p->end)
                return false;
        p->at++;
        return found != negated;
}

static bool match_byte(struct range *p, unsigned char c)
{
        if (*p->at == '\\' && p->at + 1 == p->end)
                return false;
        if (*p->at != '?' && *p->at != '[')
                return take_literal(p) == c;
        return *p->at++ == '?' || match_set(p, c);
}

/* Matches one path component. Only the last asterisk is ever retried, so no name can make the time grow
 * exponentially. */
static bool match_name(struct range p, struct range name)
{
        const char *star = NULL, *retry = NULL;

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
static struct range take_component(struct range *r)
{
        const char *slash = memchr(r->at, '/', (size_t)(r->end - r->at));
        struct range first = {r->at, slash ? slash : r->end};

        r->at = slash ? slash + 1 : r->end;
        return first;
}

static bool is_any_depth(struct range component)
{
        return component.end - component.at >= 2 && component.at + strspn(component.at, "*") >= component.end;
}

/* Matches a whole path in the same way as match_name(), with components in place of bytes. */
static bool match_path(struct range p, struct range path)
{
        const char *star = NULL;
        struct range retry = path;

        while (path.at < path.end) {
                struct range component = take_component(&p);
                if (is_any_depth(component)) {
                        if (p.at == p.end)
                                return true;
                        star = p.at;
                        retry = path;
                } else if (!match_name(component, take_component(&path))) {
                        if (!star)
                                return false;
                        p.at = star;
                        (void)take_component(&retry);
                        path = retry;
                }
        }
        return p.at == p.end;
}

/* Removes trailing spaces, unless they are escaped with a backslash. */
static struct range trim(struct range p)
{
        struct range kept = {p.at, p.at};

        while (p.at < p.end) {
                bool space = *p.at == ' ';
                (void)take_literal(&p);
                kept.end = space ? kept.end : p.at;
        }
        return kept;
}

static bool match(struct range p, struct range path, bool is_directory)
{
        p = trim(p);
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
        return match_name(p, (struct range){slash ? slash + 1 : path.at, path.end});
}

static struct range take_line(const char **list)
{
        struct range line = {*list, strchrnul(*list, '\n')};

        *list = line.end + (*line.end != '\0');
        return line;
}

static bool decide(const char *list, struct range path, bool is_directory)
{
        bool excluded = false;

        while (*list) {
                struct range p = take_line(&list);
                bool negated = *p.at == '!';
                if (*p.at == '#' || negated != excluded)
                        continue;
                p.at += negated;
                if (match(p, path, is_directory))
                        excluded = !negated;
        }
        return excluded;
}

bool pattern_excludes_entry(const char *list, const char *path, bool is_directory)
{
        return decide(list, (struct range){path, path + strlen(path)}, is_directory);
}

bool pattern_excludes(const char *list, const char *path, bool is_directory)
{
        for (const char *slash = path; *list && (slash = strchr(slash, '/')); slash++)
                if (decide(list, (struct range){path, slash}, true))
                        return true;
        return pattern_excludes_entry(list, path, is_directory);
}

bool pattern_covers(const char *after, const char *before)
{
        while (*after && *before) {
                const char *rest = before;
                struct range new = take_line(&after), old = take_line(&rest);
                if (new.end - new.at == old.end - old.at &&
                    memcmp(new.at, old.at, (size_t)(new.end - new.at)) == 0)
                        before = rest;
                else if (*new.at == '!')
                        return false;
        }
        return !*before && after[0] != '!' && !strstr(after, "\n!");
}
