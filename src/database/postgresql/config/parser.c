/* A parser for PostgreSQL's configuration file syntax, which lets haven-data read settings without a running
 * server. */
#include "database/postgresql/config/parser.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/memory_file.h"
#include "base/text.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define FILE_SIZE_MAX     (4 * 1024 * 1024)
#define INCLUDE_DEPTH_MAX 10 /* Maximum include depth, as in PostgreSQL. */
#define WHITESPACE        " \t\r"

/* Parameters that earlier haven releases wrote to postgresql.auto.conf at each start. In a file from such a
 * release, these entries are obsolete.
 *
 * Those releases wrote other parameters too, which are deliberately not listed and so are kept. The entry for
 * a limit such as max_connections might be the only record of the user's value. listen_addresses = '*' stays
 * because clients might depend on any of the addresses. */
static const char *const legacy_names[] = {"hba_file",
                                           "port",
                                           "hot_standby",
                                           "wal_log_hints",
                                           "wal_keep_size",
                                           "max_slot_wal_keep_size",
                                           "wal_sender_timeout",
                                           "wal_receiver_timeout",
                                           "full_page_writes",
                                           "wal_receiver_status_interval",
                                           "wal_retrieve_retry_interval",
                                           "wal_init_zero",
                                           "restart_after_crash",
                                           "recovery_target_timeline"};

char *pg_conf_load_text(const char *path)
{
        char *text;
        ssize_t n = file_read_all(path, FILE_SIZE_MAX, &text);

        if (n < 0)
                errno = (int)-n;
        return text;
}

int pg_conf_write_if_changed(const char *path, const char *text)
{
        auto_free char *old = pg_conf_load_text(path);

        /* A file that another user has replaced stays unreadable. */
        if (old == nullptr && errno != ENOENT && errno != EACCES && errno != EFBIG)
                return -errno;
        if (old != nullptr && strcmp(old, text) == 0)
                return 0;
        int r = file_replace(path, text, strlen(text), 0600);
        return r == 0 ? 1 : r;
}

void pg_conf_print_setting(FILE *to, const char *name, const char *value)
{
        fprintf(to, "%s = '", name);
        for (; *value != '\0'; value++) {
                if (*value == '\n') {
                        fputs("\\n", to);
                        continue;
                }
                if (*value == '\'' || *value == '\\')
                        fputc(*value, to);
                fputc(*value, to);
        }
        fputs("'\n", to);
}

/* Decodes an escape sequence and advances `*at`, which points to the character after the backslash. */
static char decode_escape(char **at)
{
        static const char letters[] = "bfnrt", meanings[] = "\b\f\n\r\t";
        const char *letter = strchr(letters, **at);
        int octal = 0, digits = 0;

        for (; digits < 3 && **at >= '0' && **at <= '7'; digits++)
                octal = octal * 8 + *(*at)++ - '0';
        if (digits > 0)
                return (char)octal;
        char c = *(*at)++;
        if (letter != nullptr)
                c = meanings[letter - letters];
        return c;
}

static void unquote_value(char *value)
{
        char *to = value;

        for (char *at = value + 1; *at != '\0' && (*at != '\'' || at[1] == '\'');) {
                char c = *at++;

                if (c == '\'')
                        at++;
                else if (c == '\\' && *at != '\0')
                        c = decode_escape(&at);
                *to++ = c;
        }
        *to = '\0';
}

/* Splits NAME [=] VALUE in place. */
static bool split_name_value(char *line, char **ret_name, char **ret_value)
{
        char *name = line + strspn(line, WHITESPACE), *end = name + strcspn(name, WHITESPACE "='#");
        char *value = end + strspn(end, WHITESPACE);

        if (*value == '=')
                value += 1 + strspn(value + 1, WHITESPACE);
        if (end == name || *value == '\0' || *value == '#')
                return false;
        if (*value == '\'')
                unquote_value(value);
        else
                value[strcspn(value, WHITESPACE "#")] = '\0';
        if (value == end) { /* No separator, as in name'value'. */
                memmove(value + 1, value, strlen(value) + 1);
                value++;
        }
        *end = '\0';
        *ret_name = name;
        *ret_value = value;
        return true;
}

static void add_entry(struct pg_conf *conf, const char *name, const char *value, const char *file,
                      unsigned int line)
{
        struct pg_conf_entry *more = reallocarray(conf->entry, conf->count + 1, sizeof(*more));
        struct pg_conf_entry e = {
                .name = strdup(name), .value = strdup(value), .file = strdup(file), .line = line};

        if (more == nullptr || e.name == nullptr || e.value == nullptr || e.file == nullptr)
                abort();
        conf->entry = more;
        conf->entry[conf->count++] = e;
}

static void read_file(struct pg_conf *conf, const char *path, bool optional, int depth);

static int is_conf_file(const struct dirent *entry)
{
        return entry->d_name[0] != '.' && entry->d_type != DT_DIR && text_ends_with(entry->d_name, ".conf");
}

static int compare_by_name(const struct dirent **a, const struct dirent **b)
{
        return strcmp((*a)->d_name, (*b)->d_name);
}

static void read_directory(struct pg_conf *conf, const char *directory, int depth)
{
        auto_free struct dirent **names = nullptr;
        int n = scandir(directory, &names, is_conf_file, compare_by_name);

        conf->incomplete |= n == -1;
        for (int i = 0; i < n; i++) {
                read_file(conf, PATH_FORMAT("%s/%s", directory, names[i]->d_name), false, depth);
                free(names[i]);
        }
}

static void parse_line(struct pg_conf *conf, char *text, const char *file, unsigned int line, int depth)
{
        const char *slash = strrchr(file, '/');
        char path[PATH_MAX], *name, *value;

        if (!split_name_value(text, &name, &value))
                return;
        for (char *c = name; *c != '\0' && !conf->keeps_case; c++)
                *c = (char)tolower((unsigned char)*c);
        text_format(path, sizeof(path), "%.*s%s",
                    value[0] == '/' || slash == nullptr ? 0 : (int)(slash + 1 - file), file, value);
        if (strcmp(name, "include_dir") == 0)
                read_directory(conf, path, depth + 1);
        else if (strcmp(name, "include") == 0 || strcmp(name, "include_if_exists") == 0)
                read_file(conf, path, strcmp(name, "include") != 0, depth + 1);
        else
                add_entry(conf, name, value, file, line);
}

static void read_file(struct pg_conf *conf, const char *path, bool optional, int depth)
{
        conf->incomplete |= depth > INCLUDE_DEPTH_MAX;
        /* Follow no further includes after an error. This also stops files that include each other. */
        if (conf->incomplete && depth > 0)
                return;
        char *text = pg_conf_load_text(path), *at = text, *line;

        conf->incomplete |= text == nullptr && !optional;
        conf->digest = (conf->digest * 31 + text_hash(path)) * 31 + (text == nullptr ? 0 : text_hash(text));
        for (unsigned int number = 1; (line = strsep(&at, "\n")) != nullptr; number++)
                parse_line(conf, line, path, number, depth);
        free(text);
}

bool pg_conf_is_role_parameter(const char *name)
{
        return strcmp(name, "synchronous_standby_names") == 0 || strcmp(name, "primary_conninfo") == 0 ||
               strcmp(name, "primary_slot_name") == 0 || strcmp(name, PG_SYNC_SLOTS_PARAMETER) == 0;
}

void pg_conf_read(struct pg_conf *conf, const char *file, const char *data)
{
        pg_conf_free(conf);
        read_file(conf, file, false, 0);
        size_t first = conf->count;
        read_file(conf, PATH_FORMAT("%s/" PG_AUTO_CONF_FILE, data), true, 0);
        conf->digest += conf->incomplete;
        for (size_t i = first; i < conf->count; i++)
                conf->legacy |= strcmp(conf->entry[i].name, "hba_file") == 0 &&
                                strstr(conf->entry[i].value, "/haven_hba.conf") != nullptr;
        for (size_t i = first; i < conf->count; i++) {
                struct pg_conf_entry *e = &conf->entry[i];

                e->in_auto_conf = true;
                e->obsolete =
                        pg_conf_is_role_parameter(e->name) ||
                        (conf->legacy && text_index(e->name, legacy_names, ARRAY_SIZE(legacy_names)) >= 0);
        }
}

static bool is_obsolete_line(const struct pg_conf *conf, const char *path, unsigned int line)
{
        for (size_t i = 0; i < conf->count; i++)
                if (conf->entry[i].obsolete && conf->entry[i].line == line &&
                    strcmp(conf->entry[i].file, path) == 0)
                        return true;
        return false;
}

int pg_conf_remove_obsolete(const struct pg_conf *conf, const char *data)
{
        const char *path = PATH_FORMAT("%s/" PG_AUTO_CONF_FILE, data);
        auto_free char *old = pg_conf_load_text(path), *new = nullptr;
        char *at = old, *line;
        size_t size;

        if (old == nullptr)
                return errno == ENOENT ? 0 : -errno;
        FILE *to = memory_stream_open(&new, &size);
        for (unsigned int number = 1; (line = strsep(&at, "\n")) != nullptr; number++)
                if (!is_obsolete_line(conf, path, number))
                        fprintf(to, "%s%s", line, at == nullptr ? "" : "\n");
        return fclose(to) == 0 ? pg_conf_write_if_changed(path, new) : -ENOMEM;
}

void pg_conf_read_variables(struct pg_conf *conf, const char *file)
{
        pg_conf_free(conf);
        conf->keeps_case = true;
        read_file(conf, file, true, 0);
}

void pg_conf_free(struct pg_conf *conf)
{
        for (size_t i = 0; i < conf->count; i++) {
                free(conf->entry[i].name);
                free(conf->entry[i].value);
                free(conf->entry[i].file);
        }
        free(conf->entry);
        *conf = (struct pg_conf){0};
}

const struct pg_conf_entry *pg_conf_find(const struct pg_conf *conf, const char *name)
{
        for (size_t i = conf->count; i > 0; i--)
                if (!conf->entry[i - 1].obsolete && strcasecmp(conf->entry[i - 1].name, name) == 0)
                        return &conf->entry[i - 1];
        return nullptr;
}

const char *pg_conf_value(const struct pg_conf *conf, const char *name, const char *fallback)
{
        const struct pg_conf_entry *e = pg_conf_find(conf, name);

        return e == nullptr ? fallback : e->value;
}

uint32_t pg_conf_number(const struct pg_conf *conf, const char *name, uint32_t fallback)
{
        const struct pg_conf_entry *e = pg_conf_find(conf, name);
        char *end;

        if (e == nullptr)
                return fallback;
        unsigned long number = strtoul(e->value, &end, 0);
        if (*end != '.' && *end != 'e' && *end != 'E')
                return (uint32_t)number;
        double real = strtod(e->value, nullptr);
        return real >= 0 && real < INT_MAX ? (uint32_t)(real + 0.5) : fallback;
}

/* PostgreSQL accepts any unique prefix of a Boolean value. */
bool pg_conf_is_on(const char *value)
{
        return strcasecmp(value, "on") == 0 || (value[0] != '\0' && strchr("tTyY1", value[0]) != nullptr);
}

double pg_conf_parse_megabytes(const char *value)
{
        char *unit;
        double number = strtod(value, &unit);

        switch (unit[strspn(unit, WHITESPACE)]) {
        case 'B': return number / (1024 * 1024);
        case 'k': return number / 1024;
        case 'G': return number * 1024;
        case 'T': return number * 1024 * 1024;
        default: return number;
        }
}

bool pg_conf_next_item(const char **at, char *to, size_t size)
{
        const char *item = *at + strspn(*at, WHITESPACE ",");
        size_t n = *item == '"' ? strcspn(item + 1, "\"") : strcspn(item, ",");

        if (*item == '\0')
                return false;
        item += *item == '"';
        *at = item + n + (item[n] == '"');
        while (n > 0 && strchr(WHITESPACE, item[n - 1]) != nullptr)
                n--;
        text_format(to, size, "%.*s", (int)n, item);
        return true;
}
