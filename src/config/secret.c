#include "config/secret.h"

#include "base/text.h"
#include "config/walk.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

typedef void hide_fn(const char *text, FILE *to);

static void hide_all(const char *text, FILE *to)
{
        fputs(text[0] ? SECRET_SIGN : "\"\"", to);
}

/* NAME=VALUE, or a header's Name: value. */
static void hide_value(const char *text, FILE *to)
{
        size_t name = strcspn(text, "=:");

        fprintf(to, "%.*s%s" SECRET_SIGN, (int)name, text, text[name] == ':' ? ": " : "=");
}

/* A URL among the arguments of a command. Returns what follows the URL. */
static const char *hide_in_url(const char *url, FILE *to)
{
        size_t length = strcspn(url, " \t'\"");

        if (memmem(url, length, "://", 3))
                url_print_masked(url, length, false, to);
        else
                fprintf(to, "%.*s", (int)length, url);
        return url + length;
}

static void hide_login(const char *text, FILE *to)
{
        url_print_masked(text, strlen(text), false, to);
}

static void hide_path(const char *text, FILE *to)
{
        url_print_masked(text, strlen(text), true, to);
}

bool secret_is_named(const char *name)
{
        static const char *const names[] = {"pass", "secret", "token", "pwd", "community"};

        for (size_t i = 0; i < COUNT(names); i++)
                if (strcasestr(name, names[i]))
                        return true;
        return false;
}

/* The length of NAME in "NAME=" at the start of the text, if the name indicates a secret; otherwise 0. */
static size_t secret_option(const char *text)
{
        char name[64];
        size_t n = strcspn(text, "=,;& \t");

        snprintf(name, sizeof(name), "%.*s", (int)n, text);
        return text[n] == '=' && secret_is_named(name) ? n : 0;
}

/* A list of options such as "username=app,password=secret", or a URL with a login. Everything after the first secret is
 * hidden, because a password may itself contain the separator. */
static void hide_options(const char *text, FILE *to)
{
        while (*text) {
                size_t n = secret_option(text), length = strcspn(text, "=,;&? \t");
                const char *host = memmem(text, length, "://", 3), *at = host ? strchr(host, '@') : NULL;
                const char *colon = at ? memchr(host + 3, ':', (size_t)(at - host - 3)) : NULL;
                if (n > 0 || colon) {
                        fprintf(to, "%.*s" SECRET_SIGN, (int)(colon ? (size_t)(colon - text) : n) + 1, text);
                        return;
                }
                length += text[length] != '\0';
                fprintf(to, "%.*s", (int)length, text);
                text += length;
        }
}

char *secret_parameter(const char *name, const char *value)
{
        char *result = NULL;
        size_t size;
        FILE *to = open_memstream(&result, &size);

        if (!to)
                abort();
        if (secret_is_named(name))
                fputs(SECRET_SIGN, to);
        else
                hide_options(value, to);
        fclose(to);
        return result;
}

/* Whether such an option is followed by a secret: --password, --auth-token; -p of many is a port. */
static bool asks_for_secret(const char *option, size_t n, const char *value)
{
        char name[64];

        snprintf(name, sizeof(name), "%.*s", (int)n, option);
        if (name[0] == '-' && name[1] == '-' && secret_is_named(name))
                return true;
        /* of the plugins of nagios: -p PASSWORD (or a port), -C COMMUNITY (or days), -a USER:PASSWORD */
        size_t number = strspn(value, "0123456789"), length = strcspn(value, " \t");
        bool login = memchr(value, ':', length) != NULL;
        return number < length &&
               (strcmp(name, "-p") == 0 || strcmp(name, "-C") == 0 || (strcmp(name, "-a") == 0 && login));
}

/* mysqladmin -pPASSWORD */
static bool holds_secret(const char *word, size_t n)
{
        return n > 2 && word[0] == '-' && word[1] == 'p' && strspn(word + 2, "0123456789") < n - 2;
}

/* What looks like a password among the arguments. */
static void hide_arguments(const char *text, FILE *to)
{
        bool secret = false; /* the next word is */

        while (*text) {
                size_t blank = strspn(text, " \t"), n = strcspn(text + blank, " \t"), name;
                const char *word = text + blank;
                fprintf(to, "%.*s", (int)blank, text);
                text = word + n;
                if (secret && n) {
                        fputs(SECRET_SIGN, to);
                        secret = false;
                        continue;
                }
                if (holds_secret(word, n)) {
                        fputs("-p" SECRET_SIGN, to);
                        continue;
                }
                name = strcspn(word, "= \t");
                if (name < n && asks_for_secret(word, name, "x")) {
                        fprintf(to, "%.*s=" SECRET_SIGN, (int)name, word);
                        continue;
                }
                secret = asks_for_secret(word, n, text + strspn(text, " \t"));
                for (const char *at = word; at < text;)
                        if (strncmp(at, "http", 4) == 0)
                                at = hide_in_url(at, to);
                        else
                                fputc(*at++, to);
        }
}

static hide_fn *hide_of(const struct word *w)
{
        static const char *const secrets[] = {"password", "secret", "send", "body"};

        for (size_t i = 0; i < COUNT(secrets); i++)
                if (strcmp(w->name, secrets[i]) == 0)
                        return hide_all;
        if (strcmp(w->name, "header") == 0 || w->type == &type_environment)
                return hide_value;
        if (strcmp(w->name, "options") == 0)
                return hide_options;
        if (strcmp(w->section, "alert webhook") == 0 && strcmp(w->name, "url") == 0)
                return hide_path; /* with many services whoever knows it may post */
        if (w->type == &type_own_url || w->type == &type_url || w->type == &type_endpoints)
                return hide_login;
        return w->type == &type_command ? hide_arguments : NULL;
}

/* One value as quoted_print() wrote it, from `text` on: without quotes in `raw`. Returns what follows it. */
static const char *unquote(const char *text, char *raw)
{
        bool quoted = *text == '"';

        for (text += quoted; *text && (quoted ? *text != '"' : !strchr(",}", *text)); text++) {
                bool escaped = quoted && *text == '\\';
                text += escaped;
                *raw++ = escaped && *text == 'n' ? '\n' : escaped && *text == 't' ? '\t' : *text;
        }
        *raw = '\0';
        return text + (quoted && *text == '"');
}

char *secret_open(const struct word *w, const char *value)
{
        hide_fn *hide = hide_of(w);
        char *result = NULL;
        size_t size;

        bool is_url = hide == hide_login || hide == hide_path, is_pair = hide == hide_value;
        if (!hide || (is_pair && !strpbrk(value, "=:")) || (is_url && !strpbrk(value, "@?")))
                return memory_text(value);
        FILE *to = open_memstream(&result, &size);
        if (!to)
                abort();
        hide(value, to);
        fclose(to);
        return result;
}

char *secret_hide(const struct word *w, const char *text)
{
        hide_fn *hide = hide_of(w);
        char *result = NULL, *raw, *hidden;
        size_t size;

        if (!hide)
                return memory_text(text);
        FILE *to = open_memstream(&result, &size);
        if (!to)
                abort();
        raw = memory_new(strlen(text) + 1, 1);
        while (*text) {
                if (w->list && strchr("{}, ", *text)) {
                        fputc(*text++, to);
                        continue;
                }
                text = unquote(text, raw);
                FILE *one = open_memstream(&hidden, &size);
                if (!one)
                        abort();
                hide(raw, one);
                fclose(one);
                if (strstr(hidden, SECRET_SIGN))
                        fputs(hidden, to); /* without quotes: it must not be read back */
                else
                        quoted_print(raw, to);
                free(hidden);
        }
        fclose(to);
        free(raw);
        return result;
}

/* --- a whole configuration --- */

/* A parameter of an OCF agent. False: it holds no secret, and nothing was printed. */
static bool print_secret_parameter(const struct walk_line *line, FILE *to)
{
        size_t head = (size_t)(line->value - line->text);
        char *name = strndup(line->text, head), *value = strndup(line->value, line->length - head);

        if (!name || !value)
                abort();
        char *shown = secret_parameter(name, value + (value[0] == '"'));
        bool secret = strcmp(shown, value + (value[0] == '"')) != 0 || secret_is_named(name);
        if (secret)
                fprintf(to, "%s%s\n", name, shown); /* without quotes: it must not be read back */
        free(name);
        free(value);
        free(shown);
        return secret;
}

static void print_line(void *user, const struct walk_line *line)
{
        FILE *to = user;

        if (!line->word && line->value && print_secret_parameter(line, to))
                return;
        if (!line->word) {
                fprintf(to, "%.*s\n", (int)line->length, line->text);
                return;
        }
        char *value = strndup(line->value, line->length - (size_t)(line->value - line->text));
        char *hidden = value ? secret_hide(line->word, value) : NULL;
        if (!hidden)
                abort();
        fprintf(to, "%.*s%s\n", (int)(line->value - line->text), line->text, hidden);
        free(value);
        free(hidden);
}

void config_print_for_all(const struct config *c, FILE *to)
{
        walk(c->text, print_line, to);
}
