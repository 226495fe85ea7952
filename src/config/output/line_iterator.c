/* Splits canonical configuration text into lines, and tracks the enclosing sections. */
#include "config/output/line_iterator.h"

#include "config/parser/scanner.h"

#include <assert.h>
#include <string.h>

/* The stack of enclosing sections. For "check http", the name is "check" and the kind is "http". */
struct sections {
        int depth;
        char name[SCAN_DEPTH_MAX + 1][NAME_SIZE], kind[SCAN_DEPTH_MAX + 1][NAME_SIZE];
};

static void enter(struct sections *s, const char *line)
{
        char word[NAME_SIZE] = "", head[2 * NAME_SIZE + 1];

        s->depth++;
        assert(s->depth <= SCAN_DEPTH_MAX);
        s->kind[s->depth][0] = '\0';
        /* Copy the line first. sscanf() calls strlen() on its input, which here would be all the remaining
         * text. */
        snprintf(head, sizeof(head), "%.*s", (int)strcspn(line, "{\n"), line);
        sscanf(head, "%31s %31[^ ]", word, s->kind[s->depth]);
        strcpy(s->name[s->depth], section_inside(s->name[s->depth - 1], word));
}

static const struct word *find_word(const struct sections *s, const char *name, size_t n)
{
        const struct word *w;

        for (size_t i = 0; (w = word_next(s->name[s->depth], s->kind[s->depth], &i));)
                if (strncmp(w->name, name, n) == 0 && w->name[n] == '\0')
                        return w;
        return NULL;
}

void walk(const char *text, walk_fn *on_line, void *user)
{
        struct sections s = {.depth = 0};

        while (*text) {
                struct walk_line line = {.text = text, .length = strcspn(text, "\n")};
                const char *end = text + line.length, *word = text + strspn(text, " ");
                size_t n = strcspn(word, " \n");
                if (word < end && *word == '}') {
                        s.depth--;
                } else if (strncmp(word + n, " = ", 3) == 0) {
                        line.word = find_word(&s, word, n);
                        line.value = word + n + 3;
                } else if (word < end && end[-1] == '{') {
                        enter(&s, word);
                }
                on_line(user, &line);
                text = end + (*end == '\n');
        }
}
