/* Imports keepalived's script commands and the accounts under which they run. keepalived executes a script
 * directly, so characters that are special to a shell are ordinary arguments. */
#include "tools/import/keepalived/keepalived_internal.h"

#include "base/text.h"
#include "tools/import/keepalived/parser.h"

#include <pwd.h>
#include <string.h>

/* Returns the next word without its quotes, or NULL at the end. */
static const char *next_word(struct import *im, const char **at)
{
        const char *c = *at + strspn(*at, " \t\n");
        struct arena_string word = {.arena = &im->arena};
        char quote = 0;

        if (!*c)
                return NULL;
        for (; *c && (quote || !strchr(" \t\n", *c)); c++)
                if (quote ? *c == quote : *c == '"' || *c == '\'')
                        quote = quote ? 0 : *c;
                else if (*c == '\\' && c[1])
                        arena_string_append(&word, "%c", keepalived_unescape(&c));
                else
                        arena_string_append(&word, "%c", *c);
        *at = c;
        return word.text ? word.text : "";
}

/* Returns true if a command that starts with this word can only be meant for a shell, because the word is a
 * shell keyword or contains shell syntax. */
static bool is_shell_syntax(const char *word)
{
        return word[0] != '/' && (strpbrk(word, SHELL_SPECIAL_CHARS "=") ||
                                  text_list_contains("if,for,while,case,exit,exec,cd,!,:,.", word));
}

const char *ka_convert_command(struct keepalived_importer *k, const char *text, struct input_location at)
{
        struct import *im = k->im;
        struct arena_string command = {.arena = &im->arena};
        const char *rest = text, *word = next_word(im, &rest);
        bool special = false;

        if (word && word[0] != '<' && is_shell_syntax(word))
                import_add_remark(
                        im, REMARK_CHANGED, at, NULL,
                        "this command begins with shell syntax; keepalived 1 ran such commands, but keepalived 2 "
                        "does not. haven runs the command with a shell; remove it from the new configuration if it should not run");
        if (!word || is_shell_syntax(word))
                return import_convert_command(im, text);
        if (word[0] != '/')
                arena_string_append(&command, "/usr/bin/env");
        for (; word; word = next_word(im, &rest)) {
                special |= *word && strchr("|&;<>$`", *word);
                import_append_argument(im, &command, word);
        }
        if (special)
                import_add_remark(
                        im, REMARK_CHANGED, at, NULL,
                        "shell operators in this command are passed as ordinary arguments, as in keepalived "
                        "2; if a shell should interpret the operators, run the command with /bin/sh -c '...'");
        return command.text;
}

/* Returns whether enable_script_security is set. Does not mark the line as used, so that the import report
 * still warns that haven has no such option. */
static bool has_script_security(const struct keepalived_importer *k, int node)
{
        const struct directive *d = k->node[node].global ? k->node[node].global->first : NULL;

        while (d && strcmp(directive_word(d, 0), "enable_script_security") != 0)
                d = d->next;
        return d;
}

struct ka_account ka_get_script_account(struct keepalived_importer *k, int node, const struct directive *d,
                                        size_t word)
{
        const struct directive *global = directive_lookup(k->node[node].global, "script_user");

        if (d && word < d->count)
                return (struct ka_account){d->word[word], directive_word(d, word + 1), true};
        if (global && global->count > 1)
                return (struct ka_account){global->word[1], directive_word(global, 2), true};
        /* No user is configured. With enable_script_security, keepalived then uses keepalived_script and
         * never falls back to root. */
        if (has_script_security(k, node))
                return (struct ka_account){"keepalived_script", "", false};
        return (struct ka_account){getpwnam("keepalived_script") ? "keepalived_script" : "root", "", false};
}

void ka_convert_script_user(struct keepalived_importer *k, int node, struct directive *script,
                            struct import_item *check)
{
        struct ka_account a = ka_get_script_account(k, node, directive_lookup(script, "user"), 1);

        import_set_value(k->im, check, "user", "%s%s%s", a.user, *a.group ? ":" : "", a.group);
        if (!a.is_explicit && has_script_security(k, node))
                import_add_remark(
                        k->im, REMARK_CHANGED, script->location, check,
                        "the script names no user and enable_script_security is set, so haven runs the script as "
                        "user keepalived_script, as keepalived did; create that user on every node, or change 'user' "
                        "in the new check");
        else if (!a.is_explicit)
                import_add_remark(
                        k->im, REMARK_CHANGED, script->location, check,
                        "the script names no user, so keepalived ran it as keepalived_script if that user exists, "
                        "and otherwise as root. The new check has 'user = %s'; change that setting if the script "
                        "must run as another user",
                        a.user);
        import_add_remark(
                k->im, REMARK_CHANGED, script->location, check,
                "haven uses only the exit status of the script, and kills the processes that it leaves "
                "behind. To cause a failover, the script must exit with status 1 instead of stopping "
                "keepalived. To start a daemon, the script must use systemctl");
}
