/* Builds and searches the directive tree of an imported file, and reports unused directives. See
 * directive.h. */
#include "tools/import/directive.h"

#include "config/output/secret.h"

#include <ctype.h>
#include <string.h>

#define COMMENT_MAX 4096 /* maximum bytes of comment lines before one directive */

struct directive *directive_new(struct import *im, struct directive *in, struct place at, size_t count,
                                const char **word)
{
        struct directive *d = arena_new(&im->arena, sizeof(*d));

        *d = (struct directive){.at = at, .count = count, .word = word, .in = in};
        if (in && in->last)
                in->last->next = d;
        else if (in)
                in->first = d;
        if (in)
                in->last = d;
        return d;
}

static struct directive *find(struct directive *d, const char *keyword)
{
        while (d && strcmp(directive_word(d, 0), keyword) != 0)
                d = d->next;
        if (d)
                d->used = true;
        return d;
}

struct directive *directive_use(struct directive *in, const char *keyword)
{
        return in ? find(in->first, keyword) : NULL;
}

struct directive *directive_next(struct directive *d, const char *keyword)
{
        return find(d->next, keyword);
}

const char *directive_word(const struct directive *d, size_t i)
{
        return i < d->count ? d->word[i] : "";
}

const char *directive_text(struct import *im, const struct directive *d)
{
        size_t size = 1;

        for (size_t i = 1; i < d->count; i++)
                size += strlen(d->word[i]) + 1;
        char *text = arena_new(&im->arena, size), *to = text;
        for (size_t i = 1; i < d->count; i++)
                to = stpcpy(stpcpy(to, i > 1 ? " " : ""), d->word[i]);
        return text;
}

bool directive_flag(struct directive *in, const char *keyword)
{
        const struct directive *d = directive_use(in, keyword);
        const char *said = d ? directive_word(d, 1) : "no";

        return strcmp(said, "no") != 0 && strcmp(said, "off") != 0 && strcmp(said, "false") != 0;
}

/* Returns true if a comment line might contain a password. A setting that was commented out may still have a
 * valid one. */
static bool may_hold_secret(const char *line)
{
        if (strstr(line, "stonith_host") || strstr(line, "auth_pass"))
                return true;
        return strchr(line, '=') &&
               (secret_is_named(line) || strcasestr(line, "key") || strstr(line, "stonith:"));
}

void comment_keep(struct growing *waiting, const char *text)
{
        size_t n = strcspn(text, "\n");

        while (n && isspace((unsigned char)*text))
                text++, n--;
        while (n && isspace((unsigned char)text[n - 1]))
                n--;
        if (n && waiting->length + n < COMMENT_MAX && !may_hold_secret(arena_text(waiting->arena, text, n)))
                grow_text(waiting, "%.*s\n", (int)n, text);
}

const char *comment_take(struct growing *waiting)
{
        const char *comment =
                waiting->length ? arena_text(waiting->arena, waiting->text, waiting->length) : NULL;

        waiting->length = 0;
        return comment;
}

/* Returns the next directive in file order, or NULL at the end of `root`. Descends into the block of `d` only
 * if `into` is set. */
static struct directive *walk_next(const struct directive *root, struct directive *d, bool into)
{
        if (into && d->first)
                return d->first;
        while (d != root && !d->next)
                d = d->in;
        return d == root ? NULL : d->next;
}

void directive_use_all(struct directive *d)
{
        d->used = true;
        for (struct directive *c = d->first; c; c = walk_next(d, c, true))
                c->used = true;
}

/* Adds the keyword, once, to the list of unneeded keywords, which are reported in a single remark. */
static void report_needless(struct import *im, const struct directive *root, struct names *told,
                            struct growing *text, const struct directive *d)
{
        if (names_find(told, directive_word(d, 0)))
                return;
        names_put(told, directive_word(d, 0), im);
        grow_text(text, "%s%s (line %d%s%s)", text->text ? ", " : "", directive_word(d, 0), d->at.line,
                  d->at.file == root->at.file ? "" : " of ", d->at.file == root->at.file ? "" : d->at.file);
}

void directive_report(struct import *im, struct directive *root, const struct reason *reasons)
{
        struct growing needless = {.arena = &im->arena};
        struct names told = {.arena = &im->arena};

        for (struct directive *d = root->first, *next; d; d = next) {
                const struct reason *r = reasons;
                next = walk_next(root, d, d->used); /* An unused block is reported as a whole. */
                if (d->used)
                        continue;
                while (r->keyword && strcmp(r->keyword, directive_word(d, 0)) != 0)
                        r++;
                if (!r->keyword)
                        remark(im, REMARK_LEFT, d->at, NULL,
                               "%.100s: the importer does not know this keyword, or haven has no equivalent; if you rely on "
                               "it, look for a similar setting in haven.conf(5)",
                               directive_word(d, 0));
                else if (r->why)
                        remark(im, REMARK_LEFT, d->at, NULL, "%s: %s", r->keyword, r->why);
                else
                        report_needless(im, root, &told, &needless, d);
        }
        if (needless.text)
                remark(im, REMARK_LEFT, (struct place){root->at.file, 0}, NULL, "not needed with haven: %s",
                       needless.text);
}
