/* Builds the generated haven.conf as a tree in memory, and provides the helpers for names, quoting and
 * commands that all importers use. See import.h. */
#include "tools/import/import.h"

#include "base/text.h"
#include "config/config.h"

#include <ctype.h>
#include <stdarg.h>
#include <string.h>

#define NAME_LENGTH_MAX (NAME_SIZE - 5) /* leaves space for a number that makes the name unique */

void import_init(struct import *im)
{
        *im = (struct import){0};
        im->titles.arena = im->remarks_by_text.arena = im->machine.hosts.arena = &im->arena;
        im->remark_tail = &im->remark;
        im->root.is_section = true;
}

void import_free(struct import *im)
{
        arena_free(&im->arena);
}

static struct import_item *add_item(struct import *im, struct import_item *in, const char *word)
{
        struct import_item *i = arena_alloc(&im->arena, sizeof(*i));

        if (!in)
                in = &im->root;
        i->keyword = word;
        i->value_tail = &i->value;
        if (in->last)
                in->last->next = i;
        else
                in->first = i;
        in->last = i;
        return i;
}

struct import_item *import_add_section(struct import *im, struct import_item *in, const char *word,
                                       const char *title)
{
        struct import_item *i = add_item(im, in, word);

        i->is_section = true;
        i->title = title;
        return i;
}

void import_move_items(struct import_item *in, struct import_item *from)
{
        import_insert_items(in, in->last, from);
}

void import_insert_items(struct import_item *in, struct import_item *after, struct import_item *from)
{
        struct import_item *rest = after ? after->next : in->first;

        if (!from->first)
                return;
        if (after)
                after->next = from->first;
        else
                in->first = from->first;
        from->last->next = rest;
        if (!rest)
                in->last = from->last;
        from->first = from->last = nullptr;
}

void import_item_signature(struct arena_string *to, const struct import_item *in)
{
        for (const struct import_item *i = in->first; i; i = i->next) {
                arena_string_append(to, "%s %s {", i->keyword, i->title ? i->title : "");
                for (const struct item_value *v = i->value; v; v = v->next)
                        arena_string_append(to, "%s;", v->text);
                if (i->is_section)
                        import_item_signature(to, i);
        }
}

struct import_item *import_find_item(const struct import_item *in, const char *word)
{
        for (struct import_item *i = in->first; i; i = i->next)
                if (strcmp(i->keyword, word) == 0)
                        return i;
        return nullptr;
}

bool import_has_value(const struct import_item *in, const char *word, const char *value)
{
        const struct import_item *i = import_find_item(in, word);

        for (const struct item_value *v = i ? i->value : nullptr; v; v = v->next)
                if (strcmp(v->text, value) == 0)
                        return true;
        return false;
}

static void add_value(struct import *im, struct import_item *i, const char *text)
{
        struct item_value *v = arena_alloc(&im->arena, sizeof(*v));

        v->text = text_sanitize(arena_strdup(&im->arena, text));
        if (strcmp(v->text, text) != 0)
                import_add_remark(
                        im, REMARK_NEEDS_EDIT, (struct input_location){"", 0}, i,
                        "correct the value of '%.50s': the original contains a control character or an invalid "
                        "character, which the importer has replaced",
                        i->keyword);
        *i->value_tail = v;
        i->value_tail = &v->next;
}

struct import_item *import_add_empty_list(struct import *im, struct import_item *in, const char *word)
{
        struct import_item *i = add_item(im, in, word);

        i->is_list = true;
        return i;
}

struct import_item *import_set_value(struct import *im, struct import_item *in, const char *word,
                                     const char *format, ...)
{
        struct import_item *i = import_find_item(in, word);
        va_list args;

        va_start(args, format);
        char *text = arena_format_va(&im->arena, format, args);
        va_end(args);
        if (!i)
                i = add_item(im, in, word);
        i->value = nullptr;
        i->value_tail = &i->value;
        add_value(im, i, text);
        return i;
}

struct import_item *import_append_value(struct import *im, struct import_item *in, const char *word,
                                        const char *value)
{
        struct import_item *i = import_find_item(in, word);

        if (!i)
                i = add_item(im, in, word);
        i->is_list = true;
        add_value(im, i, value);
        return i;
}

const char *import_unique_name(struct import *im, const char *word, const char *text)
{
        char name[NAME_SIZE];
        size_t n = 0;

        for (; *text && n < NAME_LENGTH_MAX; text++) {
                bool is_good =
                        isascii(*text) && (isalnum((unsigned char)*text) || (n && strchr("._-", *text)));
                if (is_good)
                        name[n++] = *text;
                else if (n && name[n - 1] != '-')
                        name[n++] = '-';
        }
        while (n && name[n - 1] == '-')
                n--;
        name[n] = '\0';
        const char *key = arena_format(&im->arena, "%s %s", word, n ? name : word);
        int *next = arena_map_get(&im->titles, key);
        if (!next) {
                next = arena_alloc(&im->arena, sizeof(*next));
                arena_map_put(&im->titles, key, next);
                if (++*next == 1)
                        return key + strlen(word) + 1;
        }
        const char *numbered;
        do
                numbered = arena_format(&im->arena, "%s %.22s-%d", word, n ? name : word, ++*next);
        while (arena_map_get(&im->titles, numbered));
        arena_map_put(&im->titles, numbered, arena_alloc(&im->arena, sizeof(int)));
        return numbered + strlen(word) + 1;
}

const char *import_unique_node_name(struct import *im, const char *host, struct input_location at)
{
        size_t length = strlen(host) > NAME_LENGTH_MAX ? strcspn(host, ".") : strlen(host);
        const char *name = import_unique_name(im, "node", arena_strndup(&im->arena, host, length));

        if (!config_hostname_matches(name, host))
                import_add_remark(
                        im, REMARK_CHANGED, at, nullptr,
                        "node %.100s is renamed to %s, which does not match its host name; start havend on that node with '--node %s'",
                        host, name, name);
        return name;
}

const char *import_interface_label(const char *text)
{
        const char *colon = strchr(text, ':');

        return colon ? colon + 1 : "";
}

const char *import_templatize_host_and_port(struct import *im, const char *text, const char *address,
                                            const char *port)
{
        struct arena_string result = {.arena = &im->arena};
        size_t n = strlen(address), m = strlen(port);

        for (const char *c = text; *c; c++) {
                bool begins = c == text || strchr(" \t=:/'\"[", c[-1]);
                bool is_address =
                        begins && n && strncmp(c, address, n) == 0 && (!c[n] || strchr(" \t:/'\"]", c[n]));
                bool is_port = begins && m && strncmp(c, port, m) == 0 && (!c[m] || strchr(" \t/'\"", c[m]));
                if (is_address || is_port) {
                        arena_string_append(&result, is_address ? "%%h" : "%%p");
                        c += (is_address ? n : m) - 1;
                } else {
                        arena_string_append(&result, "%c", *c);
                }
        }
        return result.text ? result.text : "";
}

const char *import_shell_quote(struct import *im, const char *text)
{
        size_t quotes = 0;

        for (const char *c = text; *c; c++)
                quotes += *c == '\'';
        char *result = arena_alloc(&im->arena, strlen(text) + 3 * quotes + 3), *to = result;
        *to++ = '\'';
        for (; *text; text++) {
                if (*text == '\'')
                        to = stpcpy(to, "'\\'");
                *to++ = *text;
        }
        *to = '\'';
        return result;
}

void import_append_argument(struct import *im, struct arena_string *command, const char *word)
{
        bool plain = *word && !strpbrk(word, SHELL_SPECIAL_CHARS " \t\n\\'\"");

        for (const char *c = word; *c; c++)
                plain = plain &&
                        /* Quote any non-ASCII word, because haven rejects some of these characters outside
                         * quotes. */
                        isascii(*c);
        arena_string_append(command, "%s%s", command->text ? " " : "",
                            plain ? word : import_shell_quote(im, word));
}

void import_warn_literal_placeholders(struct import *im, const char *text, struct input_location at)
{
        if (strstr(text, "%h") || strstr(text, "%p"))
                import_add_remark(
                        im, REMARK_NEEDS_EDIT, at, nullptr,
                        "this check contains %%h or %%p, which haven would replace with the host or port, although "
                        "the original configuration meant them literally; move the command into a script, or remove "
                        "these characters");
}

/* Returns whether a shell would interpret the text differently from haven's own word splitting. */
static bool needs_shell(const char *text)
{
        char quote = 0;

        for (; *text; text++) {
                bool is_quote = (*text == '\'' && quote != '"') || (*text == '"' && quote != '\'');
                if (is_quote)
                        quote = quote ? 0 : *text;
                else if ((quote != '\'' && strchr("$`\\\n", *text)) ||
                         (!quote && strchr("|&;<>()*?[]{}~#", *text)))
                        return true;
        }
        return quote;
}

const char *import_convert_command(struct import *im, const char *text)
{
        text += strspn(text, " \t");
        if (text[0] == '/' && !needs_shell(text))
                return text;
        /* Use bash if the command has syntax that only bash supports. */
        const char *shell = strstr(text, "/dev/tcp/") || strstr(text, "[[") ? "bash" : "sh";
        return arena_format(&im->arena, "/bin/%s -c %s", shell, import_shell_quote(im, text));
}

struct import_item *import_add_node(struct import *im, const char *name, const char *known,
                                    struct input_location at)
{
        struct import_item *node = import_add_section(im, nullptr, "node", name);
        struct ip parsed;
        bool is_known = known && ip_parse(known, &parsed) == 0;
        const struct ip *ip = is_known ? &parsed : import_resolve_host(im, name);

        if (ip) {
                import_append_value(im, node, "address", import_format_ip(im, ip));
                return node;
        }
        struct import_item *i =
                import_append_value(im, node, "address", arena_format(&im->arena, "the address of %s", name));
        import_add_remark(
                im, REMARK_NEEDS_EDIT, at, i,
                "enter the IP address of node %s; the address was found neither in the imported files nor in "
                "/etc/hosts",
                name);
        return node;
}
