/* Edits the text of a configuration to add a node for `haven invite`, using the line numbers of the syntax
 * tree to find the places. */
#include "tools/cli/join/config_edit.h"

#include "config/parser/parser.h"
#include "config/parser/syntax_tree.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* The text being edited. Insertions into lists add no lines, so the line numbers of the syntax tree stay
 * valid. */
struct edit {
        char *text;
};

static char *line_at(const struct edit *e, int line)
{
        char *at = e->text;

        for (; line > 1 && at; line--) {
                at = strchr(at, '\n');
                at = at ? at + 1 : NULL;
        }
        return at;
}

static void insert(struct edit *e, const char *at, const char *what)
{
        size_t before = (size_t)(at - e->text), n = strlen(what), length = strlen(e->text);

        e->text = memory_grow(e->text, length + n + 1, 1);
        memmove(e->text + before + n, e->text + before, length - before + 1);
        memcpy(e->text + before, what, n);
}

/* Returns the first occurrence of `word` as a whole word between `from` and the end of that line, or NULL. */
static char *find_word(char *from, const char *word)
{
        static const char *const parts = " \t\r\n{},=+()\"'";
        size_t n = strlen(word), line = strcspn(from, "\n");

        for (char *at = from; (at = strstr(at, word)) && at < from + line; at += n)
                if ((at == from || strchr(parts, at[-1])) && strchr(parts, at[n]))
                        return at;
        return NULL;
}

/* Appends `name` to a list setting. A single value is turned into a list in braces. */
static void add_to_list(struct edit *e, const struct entry *list, const char *name)
{
        const struct value *last = &list->value[list->value_count - 1];
        char *from = line_at(e, last->line), more[NAME_SIZE + 8];

        /* If the last value is on the same line as the setting's name, search only after that name. The same
         * word might also occur earlier on the line. */
        if (from && last->line == list->place.line) {
                from = find_word(from, list->word);
                from = from ? from + strlen(list->word) : NULL;
        }
        char *word = from ? find_word(from, last->text) : NULL;
        if (!word)
                /* The value was not found, because the list is written in an unusual way. Leave the list
                 * alone; the configuration is valid without the new node in it. */
                return;
        char *end = word + strlen(last->text), *begin = word;
        end += *end == '"' || *end == '\'';
        begin -= begin > e->text && (begin[-1] == '"' || begin[-1] == '\'');
        char *before = begin;
        while (before > e->text && strchr(" \t", before[-1]))
                before--;
        bool alone = before > e->text && before[-1] == '=';
        snprintf(more, sizeof(more), ", %s%s", name, alone ? "}" : "");
        size_t at = (size_t)(begin - e->text);
        insert(e, end, more);
        if (alone)
                insert(e, e->text + at, "{");
}

static void add_to_groups(struct edit *e, const struct config *c, const struct tree *t, const char *name)
{
        for (size_t i = 0; i < t->root->child_count; i++) {
                const struct entry *group = t->root->child[i];
                int known = group->section && strcmp(group->word, "group") == 0 && group->place.file == 0
                                    ? config_find_group(c, group->title ? group->title : "")
                                    : -1;
                const struct entry *nodes = known < 0 ? NULL : entry_find(group, "nodes");
                if (nodes && nodes->value_count > 0 && c->group[known].node_count == c->node_count)
                        add_to_list(e, nodes, name);
        }
}

/* Inserts the text `what` of the new node section. If the last existing node section is written on a single
 * line, the text goes directly below that line. Otherwise it goes at the end of the file. */
static void add_node(struct edit *e, const struct tree *t, const char *what)
{
        const struct entry *last = NULL;
        char *line = NULL, *end = NULL;

        for (size_t i = 0; i < t->root->child_count; i++)
                if (strcmp(t->root->child[i]->word, "node") == 0 && t->root->child[i]->place.file == 0)
                        last = t->root->child[i];
        if (last)
                line = line_at(e, last->place.line);
        if (line)
                end = strchr(line, '\n');
        assert(e->text);
        int depth = 0, braces = 0;
        for (const char *at = line; end && at < end && *at != '#'; at++) {
                depth += (*at == '{') - (*at == '}');
                braces += *at == '{';
        }
        if (end && braces > 0 && depth == 0) {
                insert(e, end + 1, what);
                return;
        }
        size_t length = strlen(e->text);
        if (length > 0 && e->text[length - 1] != '\n')
                insert(e, e->text + length, "\n");
        insert(e, e->text + strlen(e->text), what);
}

char *join_edit(const struct config *c, const char *text, const char *node, char *const *address,
                size_t count)
{
        struct edit e = {memory_text(text)};
        char *what = NULL;
        struct tree t;
        size_t size;
        FILE *to = open_memstream(&what, &size);

        if (!to)
                abort();
        fprintf(to, "node %s { address = {", node);
        for (size_t i = 0; i < count; i++)
                fprintf(to, "%s%s", i ? ", " : "", address[i]);
        fputs("} }\n", to);
        fclose(to);
        tree_init(&t, "root");
        read_text(&t, c->path, text);
        add_to_groups(&e, c, &t, node);
        add_node(&e, &t, what);
        tree_done(&t);
        free(what);
        return e.text;
}
