/* Edits the text of a configuration to add a node for `haven invite`, using the line numbers of the syntax
 * tree to find the insertion points. */
#include "tools/cli/join/config_edit.h"

#include "base/system/memory_file.h"
#include "config/parser/parser.h"
#include "config/parser/syntax_tree.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* The configuration text being edited. Appending a node to a group's node list never adds a line, so the line
 * numbers recorded by the parser stay valid. */
struct edit_buffer {
        char *text;
};

static char *find_line_start(const struct edit_buffer *e, int line)
{
        char *at = e->text;

        for (; line > 1 && at; line--) {
                at = strchr(at, '\n');
                at = at ? at + 1 : nullptr;
        }
        return at;
}

static void insert_text(struct edit_buffer *e, const char *at, const char *what)
{
        size_t before = (size_t)(at - e->text), n = strlen(what), length = strlen(e->text);

        e->text = config_xreallocarray(e->text, length + n + 1, 1);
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
        return nullptr;
}

/* Appends `name` to a list setting. A single value is turned into a list in braces. */
static void append_to_list_setting(struct edit_buffer *e, const struct config_entry *list, const char *name)
{
        const struct config_value *last = &list->value[list->value_count - 1];
        char *from = find_line_start(e, last->line), more[NAME_SIZE + 8];

        /* If the last value is on the same line as the setting's name, search only after that name. The same
         * word might also occur earlier on the line. */
        if (from && last->line == list->place.line) {
                from = find_word(from, list->keyword);
                from = from ? from + strlen(list->keyword) : nullptr;
        }
        char *word = from ? find_word(from, last->text) : nullptr;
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
        insert_text(e, end, more);
        if (alone)
                insert_text(e, e->text + at, "{");
}

static void add_node_to_groups(struct edit_buffer *e, const struct config *c, const struct config_tree *t,
                               const char *name)
{
        for (size_t i = 0; i < t->root->child_count; i++) {
                const struct config_entry *group = t->root->child[i];
                int known =
                        group->is_section && strcmp(group->keyword, "group") == 0 && group->place.file == 0
                                ? config_find_group(c, group->title ? group->title : "")
                                : -1;
                const struct config_entry *nodes = known < 0 ? nullptr : config_entry_find(group, "nodes");
                if (nodes && nodes->value_count > 0 && c->group[known].node_count == c->node_count)
                        append_to_list_setting(e, nodes, name);
        }
}

/* Inserts the text `what` of the new node section. If the last existing node section is written on a single
 * line, the text goes directly below that line. Otherwise it goes at the end of the file. */
static void insert_node_section(struct edit_buffer *e, const struct config_tree *t, const char *what)
{
        const struct config_entry *last = nullptr;
        char *line = nullptr, *end = nullptr;

        for (size_t i = 0; i < t->root->child_count; i++)
                if (strcmp(t->root->child[i]->keyword, "node") == 0 && t->root->child[i]->place.file == 0)
                        last = t->root->child[i];
        if (last)
                line = find_line_start(e, last->place.line);
        if (line)
                end = strchr(line, '\n');
        assert(e->text);
        int depth = 0, braces = 0;
        for (const char *at = line; end && at < end && *at != '#'; at++) {
                depth += (*at == '{') - (*at == '}');
                braces += *at == '{';
        }
        if (end && braces > 0 && depth == 0) {
                insert_text(e, end + 1, what);
                return;
        }
        size_t length = strlen(e->text);
        if (length > 0 && e->text[length - 1] != '\n')
                insert_text(e, e->text + length, "\n");
        insert_text(e, e->text + strlen(e->text), what);
}

char *join_add_node_to_config(const struct config *c, const char *text, const char *node,
                              char *const *address, size_t count)
{
        struct edit_buffer e = {config_xstrdup(text)};
        char *what = nullptr;
        struct config_tree t;
        size_t size;
        FILE *to = memory_stream_open(&what, &size);

        fprintf(to, "node %s { address = {", node);
        for (size_t i = 0; i < count; i++)
                fprintf(to, "%s%s", i ? ", " : "", address[i]);
        fputs("} }\n", to);
        fclose(to);
        config_tree_init(&t, "root");
        config_tree_parse_text(&t, c->path, text);
        add_node_to_groups(&e, c, &t, node);
        insert_node_section(&e, &t, what);
        config_tree_destroy(&t);
        free(what);
        return e.text;
}
