/* Splits canonical configuration text into lines, and tracks the enclosing sections. */
#include "config/output/line_iterator.h"

#include "config/parser/scanner.h"

#include <assert.h>
#include <string.h>

/* The stack of enclosing sections. For "check http", the name is "check" and the type is "http". */
struct section_stack {
        int depth;
        char name[SCAN_DEPTH_MAX + 1][NAME_SIZE], type[SCAN_DEPTH_MAX + 1][NAME_SIZE];
};

static void push_section(struct section_stack *s, const char *line)
{
        char word[NAME_SIZE] = "", head[2 * NAME_SIZE + 1];

        s->depth++;
        assert(s->depth <= SCAN_DEPTH_MAX);
        s->type[s->depth][0] = '\0';
        /* Copy the line first. sscanf() calls strlen() on its input, which here would be all the remaining
         * text. */
        snprintf(head, sizeof(head), "%.*s", (int)strcspn(line, "{\n"), line);
        sscanf(head, "%31s %31[^ ]", word, s->type[s->depth]);
        strcpy(s->name[s->depth], schema_subsection_name(s->name[s->depth - 1], word));
}

static const struct config_setting *find_setting(const struct section_stack *s, const char *name, size_t n)
{
        const struct config_setting *setting;

        for (size_t i = 0; (setting = schema_next_setting(s->name[s->depth], s->type[s->depth], &i));)
                if (strncmp(setting->name, name, n) == 0 && setting->name[n] == '\0')
                        return setting;
        return NULL;
}

void config_for_each_line(const char *text, config_line_fn *on_line, void *user)
{
        struct section_stack s = {.depth = 0};

        while (*text) {
                struct config_line line = {.text = text, .length = strcspn(text, "\n")};
                const char *end = text + line.length, *word = text + strspn(text, " ");
                size_t n = strcspn(word, " \n");
                if (word < end && *word == '}') {
                        s.depth--;
                } else if (strncmp(word + n, " = ", 3) == 0) {
                        line.setting = find_setting(&s, word, n);
                        line.value = word + n + 3;
                } else if (word < end && end[-1] == '{') {
                        push_section(&s, word);
                }
                on_line(user, &line);
                text = end + (*end == '\n');
        }
}
