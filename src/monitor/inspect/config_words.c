/* Finds the paths and the servers that a configuration file names. The syntax of the file is unknown, so any
 * word counts that looks like an absolute path or like HOST:PORT. A wrong guess is harmless, because only what
 * exists on the owner is compared. */
#include "monitor/inspect/inspect.h"

#include "base/text.h"

#include <stdlib.h>

#define SEPARATORS      " \t\r;\"',=(){}<>"
#define HOST_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"
#define PATHS_MAX       100
#define BACKENDS_MAX    16

void program_add_path(struct program *p, const char *word)
{
        char path[512];
        size_t n = strcspn(word, "*?[$%");

        while (word[n] && n > 0 && word[n] != '/') /* A pattern stands for its directory. */
                n--;
        while (n > 0 && word[n - 1] == '/')
                n--;
        if (word[0] != '/' || n == 0 || n >= sizeof(path) || json_object_size(p->paths) == PATHS_MAX)
                return;
        text_format(path, sizeof(path), "%.*s", (int)n, word);
        if (!strstr(path, "/.") && !strstr(path, "//") && text_is_sanitized(path))
                json_object_set_new(p->paths, path, json_true());
}

/* Returns the length of the host at the start of `text`, or 0. A number is not a host, but a time or a size. */
static size_t measure_host(const char *text)
{
        size_t n = text[0] == '[' ? strspn(text, "[0123456789abcdefABCDEF:") : strspn(text, HOST_CHARACTERS);

        if (text[0] == '[')
                return text[n] == ']' ? n + 1 : 0;
        return n < 200 && n > strspn(text, "0123456789") ? n : 0;
}

static void add_word(struct program *p, char *word)
{
        char *scheme = strstr(word, "://"), *host = scheme ? scheme + strlen("://") : word, *end;
        char *slash = strchr(host, '/');

        /* A path can have a prefix, such as "unix:" or "hash:". */
        if (slash && (slash == host || strchr(":@", slash[-1]))) {
                slash[strcspn(slash, ":")] = '\0';
                program_add_path(p, slash);
                return;
        }
        size_t n = measure_host(host);
        if (n == 0 || host[n] != ':' || json_object_size(p->backends) == BACKENDS_MAX)
                return;
        unsigned long port = strtoul(host + n + 1, &end, 10);
        if (port == 0 || port > UINT16_MAX || (*end && *end != '/'))
                return;
        *end = '\0';
        json_object_set_new(p->backends, host, json_true());
}

void program_scan_configuration(struct program *p, char *text)
{
        char *lines, *words;

        for (char *line = strtok_r(text, "\n", &lines); line; line = strtok_r(NULL, "\n", &lines)) {
                line += strspn(line, " \t");
                if (line[0] == ';' || strncmp(line, "//", 2) == 0 || !strpbrk(line, "/:"))
                        continue;
                for (char *word = strtok_r(line, SEPARATORS, &words); word && word[0] != '#';
                     word = strtok_r(NULL, SEPARATORS, &words))
                        add_word(p, word);
        }
}
