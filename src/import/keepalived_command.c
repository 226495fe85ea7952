/* keepalived executes a script directly, so characters that are special to a shell are ordinary arguments. */
#include "import/keepalived_inside.h"

#include "base/text.h"

#include <string.h>

#define SHELL_SPECIAL "|&;<>()$`*?[]{}~#"

/* The next word without its quotes; NULL at the end. */
static const char *next_word(struct import *im, const char **at)
{
        const char *c = *at + strspn(*at, " \t");
        struct growing word = {.arena = &im->arena};
        char quote = 0;

        if (!*c)
                return NULL;
        for (; *c && (quote || !strchr(" \t", *c)); c++)
                if (quote ? *c == quote : *c == '"' || *c == '\'')
                        quote = quote ? 0 : *c;
                else
                        grow_text(&word, "%c", *c == '\\' && c[1] ? *++c : *c);
        *at = c;
        return word.text ? word.text : "";
}

/* Whether the word can only be the beginning of a shell command. */
static bool is_shell_syntax(const char *word)
{
        return strpbrk(word, SHELL_SPECIAL "=") ||
               text_has_word("if,for,while,case,exit,exec,cd,!,:,.", word);
}

const char *ka_command(struct ka *k, const char *text, struct place at)
{
        struct import *im = k->im;
        struct growing command = {.arena = &im->arena};
        const char *rest = text, *word = next_word(im, &rest);
        bool special = false;

        if (!word || is_shell_syntax(word))
                return import_command(im, text);
        if (word[0] != '/')
                grow_text(&command, "/usr/bin/env");
        for (; word; word = next_word(im, &rest)) {
                bool plain = *word && !strpbrk(word, SHELL_SPECIAL " \t\n\\'\"");
                special |= *word && strchr("|&;<>$`", *word);
                grow_text(&command, "%s%s", command.text ? " " : "", plain ? word : shell_quote(im, word));
        }
        if (special)
                remark(im, REMARK_OTHER, at, NULL,
                       "shell operators in this command are passed as ordinary arguments, as in keepalived "
                       "2; if a shell should interpret the operators, run the command with /bin/sh -c '...'");
        return command.text;
}
