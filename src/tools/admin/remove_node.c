/* Deletes a node from the text of a configuration file, for haven-admin. The text is edited token by token,
 * so that the remaining comments and the layout are preserved.
 * The editor first overwrites the bytes to delete with a
 * marker, and then removes all marked bytes in one pass. */
#include "tools/admin/remove_node.h"

#include "base/parse.h"
#include "config/parser/scanner.h"

#include <stdlib.h>
#include <string.h>

#define BLANKS      " \t\r"
#define PUNCTUATION "{}()=,+"
/* marks a byte of `text` for deletion; config_scan_text() rejects files that already contain this byte */
#define DELETED_MARKER '\1'

struct node_removal_editor {
        char *text;
        char *without_comments; /* a copy of `text` with spaces in place of comments */
        const char *node;
};

/* Returns the position after the token. A token is a pointer into `without_comments`; at the end of the text,
 * it points to the terminating NUL. */
static const char *token_end(const char *token)
{
        if (*token == '"' || *token == '\'') {
                const char *at = token + 1;
                while (*at != *token)
                        at += *at == '\\' ? 2 : 1;
                return at + 1;
        }
        size_t length = strcspn(token, BLANKS "\n\"'" PUNCTUATION);
        return token + (length == 0 && *token ? 1 : length);
}

static const char *skip_space(const char *at)
{
        return at + strspn(at, BLANKS "\n");
}

static const char *next_token(const char *token)
{
        return skip_space(token_end(token));
}

/* Returns whether the token, without its quotes, is `word` or has the form `word`=VALUE. */
static bool token_matches(const char *token, const char *word)
{
        bool quoted = *token == '"' || *token == '\'';
        size_t length = strlen(word);

        return strncmp(token + quoted, word, length) == 0 &&
               (token + length + 2 * quoted == token_end(token) || token[quoted + length] == '=');
}

/* Returns the last token of a block in braces, or the token itself if it does not begin a block. */
static const char *find_block_end(const char *token)
{
        for (int depth = 0; *token; token = next_token(token)) {
                depth += (*token == '{') - (*token == '}');
                if (depth <= 0)
                        break;
        }
        return token;
}

/* Returns the token after the next "`word` =" or "`word` +=" in the same section, or NULL. */
static const char *find_setting(const char *token, const char *word)
{
        for (; *token && *token != '}'; token = next_token(find_block_end(token))) {
                const char *sign = next_token(token);
                if (*sign == '+')
                        sign = next_token(sign);
                if (*sign == '=' && token_matches(token, word))
                        return next_token(sign);
        }
        return nullptr;
}

/* Returns the value with the given index of the setting `word` in the section that begins at `body`, or
 * NULL. */
static const char *find_value(const char *body, const char *word, int index)
{
        for (const char *list = find_setting(body, word); list; list = find_setting(list, word))
                for (const char *at = list, *last = find_block_end(list); *at && at <= last;
                     at = next_token(at))
                        if (!strchr(PUNCTUATION, *at) && index-- == 0)
                                return at;
        return nullptr;
}

/* Returns the position of the node that is being removed in the list setting `word`, or -1 if it is not
 * listed. */
static int find_node_in_list(const struct node_removal_editor *e, const char *body, const char *word)
{
        const char *value;

        for (int i = 0; (value = find_value(body, word, i)); i++)
                if (token_matches(value, e->node))
                        return i;
        return -1;
}

static void delete_range(struct node_removal_editor *e, const char *from, const char *to)
{
        for (; from < to; from++)
                if (*from != '\n')
                        e->text[from - e->without_comments] = DELETED_MARKER;
}

/* Deletes a value and one adjacent comma. A value without an adjacent comma is the only one in its list, and
 * is not deleted. */
static void delete_value(struct node_removal_editor *e, const char *value)
{
        if (!value)
                return;
        const char *after = next_token(value), *before = value - 1;
        while (strchr(BLANKS "\n", *before))
                before--;
        if (*after == ',') {
                delete_range(e, value,
                             after + 1 + strspn(e->text + (after + 1 - e->without_comments), " \t"));
        } else if (*before == ',') {
                bool adjacent =
                        before + 1 + strspn(e->text + (before + 1 - e->without_comments), " \t") == value;
                delete_range(e, before, adjacent ? value : before + 1);
                delete_range(e, value, token_end(value));
        }
}

/* Deletes the node's name from the list setting `word`. Also deletes the node's value, at position `index`,
 * from the related list setting `other` (`plug` or `preference`), if that value exists. */
static void delete_from_lists(struct node_removal_editor *e, const char *body, const char *word,
                              const char *other, int index)
{
        delete_value(e, find_value(body, word, find_node_in_list(e, body, word)));
        delete_value(e, find_value(body, other, index));
}

/* Deletes the node from one section, or deletes the whole section. `type` is the section's first token, and
 * `brace` is its opening brace. */
static void remove_node_from_section(struct node_removal_editor *e, const char *type, const char *brace)
{
        const char *body = next_token(brace);
        bool fence = token_matches(type, "fence");

        if ((token_matches(type, "node") && token_matches(next_token(type), e->node)) ||
            (fence && find_node_in_list(e, body, "node") == 0 && !find_value(body, "node", 1)))
                delete_range(e, type, token_end(find_block_end(brace)));
        else if (fence)
                delete_from_lists(e, body, "node", "plug", find_node_in_list(e, body, "plug"));
        else if (token_matches(type, "group"))
                delete_from_lists(e, body, "nodes", "preference", find_node_in_list(e, body, "nodes"));
}

/* Returns whether a deletion has left nothing on the line except, at most, a comment. Such a comment
 * described the deleted text. C-style comments are kept, because they can span lines. */
static bool is_line_emptied(const char *line, size_t length)
{
        const char *rest = line + strspn(line, BLANKS "\1");

        return memchr(line, DELETED_MARKER, length) && (strchr("\n#", *rest) || text_starts_with(rest, "//"));
}

static void remove_marked_bytes(char *text, bool keep_lines)
{
        char *to = text;

        for (const char *line = text, *end; *line; line = end) {
                end = strchrnul(line, '\n');
                end += *end == '\n';
                if (!keep_lines && is_line_emptied(line, (size_t)(end - line)))
                        continue;
                for (; line < end; line++)
                        if (*line != DELETED_MARKER)
                                *to++ = *line;
        }
        *to = '\0';
}

static void remove_node_from_sections(struct node_removal_editor *e)
{
        for (const char *type = skip_space(e->without_comments), *at = type; *at; at = next_token(at)) {
                if (*at == '{') {
                        remove_node_from_section(e, type, at);
                        at = find_block_end(at);
                }
                if (*at == '}' || *at == ')')
                        type = next_token(at);
        }
}

char *remove_node_from_text(const char *text, const char *node, bool keep_lines)
{
        struct node_removal_editor e = {
                .text = config_xstrdup(text), .without_comments = config_xstrdup(text), .node = node};
        struct config_tree t;

        config_tree_init(&t, "root");
        if (config_scan_text(e.without_comments, &t, config_tree_add_file(&t, "configuration"))) {
                remove_node_from_sections(&e);
                remove_marked_bytes(e.text, keep_lines);
        }
        config_tree_destroy(&t);
        free(e.without_comments);
        return e.text;
}
