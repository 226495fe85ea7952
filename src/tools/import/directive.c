/* Builds and searches the directive tree of an imported file, and reports unused directives. See
 * directive.h. */
#include "tools/import/directive.h"

#include "base/parse.h"
#include "config/output/secret.h"

#include <ctype.h>
#include <string.h>

#define COMMENT_MAX 4096 /* maximum bytes of comment lines before one directive */

struct directive *directive_new(struct import *im, struct directive *in, struct input_location at,
                                size_t count, const char **word)
{
        struct directive *d = arena_alloc(&im->arena, sizeof(*d));

        *d = (struct directive){.location = at, .count = count, .word = word, .parent = in};
        if (in && in->last)
                in->last->next = d;
        else if (in)
                in->first = d;
        if (in)
                in->last = d;
        return d;
}

static struct directive *find_and_mark_used(struct directive *d, const char *keyword)
{
        while (d && strcmp(directive_word(d, 0), keyword) != 0)
                d = d->next;
        if (d)
                d->used = true;
        return d;
}

struct directive *directive_lookup(struct directive *in, const char *keyword)
{
        return in ? find_and_mark_used(in->first, keyword) : nullptr;
}

const struct directive *directive_peek(const struct directive *in, const char *keyword)
{
        const struct directive *d = in ? in->first : nullptr;

        while (d && strcmp(directive_word(d, 0), keyword) != 0)
                d = d->next;
        return d;
}

struct directive *directive_lookup_next(const struct directive *d)
{
        return find_and_mark_used(d->next, directive_word(d, 0));
}

const char *directive_word(const struct directive *d, size_t i)
{
        return i < d->count ? d->word[i] : "";
}

const char *directive_join_args(struct import *im, const struct directive *d)
{
        size_t size = 1;

        for (size_t i = 1; i < d->count; i++)
                size += strlen(d->word[i]) + 1;
        char *text = arena_alloc(&im->arena, size), *to = text;
        for (size_t i = 1; i < d->count; i++)
                to = stpcpy(stpcpy(to, i > 1 ? " " : ""), d->word[i]);
        return text;
}

bool directive_is_enabled(struct directive *in, const char *keyword)
{
        const struct directive *d = directive_lookup(in, keyword);
        const char *message = d ? directive_word(d, 1) : "no";

        return !TEXT_IS_ONE_OF(message, "no", "off", "false");
}

/* Returns true if a comment line might contain a password. A commented-out setting can still hold a valid
 * password, which must not be copied to the generated file. */
static bool may_hold_secret(const char *line)
{
        if (strstr(line, "stonith_host") || strstr(line, "auth_pass"))
                return true;
        return strchr(line, '=') &&
               (secret_is_sensitive_name(line) || strcasestr(line, "key") || strstr(line, "stonith:"));
}

void directive_collect_comment(struct arena_string *waiting, const char *text)
{
        size_t n = strcspn(text, "\n");

        while (n && isspace((unsigned char)*text))
                text++, n--;
        while (n && isspace((unsigned char)text[n - 1]))
                n--;
        if (n && waiting->length + n < COMMENT_MAX &&
            !may_hold_secret(arena_strndup(waiting->arena, text, n)))
                arena_string_append(waiting, "%.*s\n", (int)n, text);
}

const char *directive_take_comments(struct arena_string *waiting)
{
        const char *comment =
                waiting->length ? arena_strndup(waiting->arena, waiting->text, waiting->length) : nullptr;

        waiting->length = 0;
        return comment;
}

/* Returns the next directive in file order, or NULL at the end of `root`. Descends into the block of `d` only
 * if `into` is set. */
static struct directive *next_in_file_order(const struct directive *root, struct directive *d, bool into)
{
        if (into && d->first)
                return d->first;
        while (d != root && !d->next)
                d = d->parent;
        return d == root ? nullptr : d->next;
}

void directive_mark_all_used(struct directive *d)
{
        d->used = true;
        for (struct directive *c = d->first; c; c = next_in_file_order(d, c, true))
                c->used = true;
}

/* Appends the keyword of `d` to `text`, the list of input keywords that haven does not need. The import
 * report prints that list as one message. `listed` holds the keywords that are already listed. */
static void add_unneeded_keyword(struct import *im, const struct directive *root, struct arena_map *listed,
                                 struct arena_string *text, const struct directive *d)
{
        if (arena_map_get(listed, directive_word(d, 0)))
                return;
        arena_map_put(listed, directive_word(d, 0), im);
        arena_string_append(text, "%s%s (line %d%s%s)", text->text ? ", " : "", directive_word(d, 0),
                            d->location.line, d->location.file == root->location.file ? "" : " of ",
                            d->location.file == root->location.file ? "" : d->location.file);
}

void directive_report_unused(struct import *im, struct directive *root, const struct skip_reason *reasons)
{
        struct arena_string needless = {.arena = &im->arena};
        struct arena_map listed = {.arena = &im->arena};

        for (struct directive *d = root->first, *next; d; d = next) {
                const struct skip_reason *r = reasons;
                /* Do not descend into a block that was not imported; one message covers the whole block. */
                next = next_in_file_order(root, d, d->used);
                if (d->used)
                        continue;
                while (r->keyword && strcmp(r->keyword, directive_word(d, 0)) != 0)
                        r++;
                if (!r->keyword)
                        import_add_remark(
                                im, REMARK_NOT_IMPORTED, d->location, nullptr,
                                "%.100s: the importer does not know this keyword, or haven has no equivalent; if you rely on "
                                "it, look for a similar setting in haven.conf(5)",
                                directive_word(d, 0));
                else if (r->explanation)
                        import_add_remark(im, REMARK_NOT_IMPORTED, d->location, nullptr, "%s: %s", r->keyword,
                                          r->explanation);
                else
                        add_unneeded_keyword(im, root, &listed, &needless, d);
        }
        if (needless.text)
                import_add_remark(im, REMARK_NOT_IMPORTED, (struct input_location){root->location.file, 0},
                                  nullptr, "not needed with haven: %s", needless.text);
}
