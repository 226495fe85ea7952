/* Parses and filters MariaDB's option files for haven-data, by running my_print_defaults. */
#include "database/mysql_family/config/option_files.h"

#include "base/child/run.h"
#include "base/file.h"
#include "base/log.h"
#include "base/parse.h"
#include "base/text.h"
#include "database/error_text.h"
#include "database/mysql_family/flavor.h"
#include "database/package/unit.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PROGRAM_TIMEOUT span_s(30)
#define OPTION_SIZE_MAX 8192 /* Twice the longest line of an option file. */

bool maria_find_program(const struct data_settings *s, const char *const names[],
                        char path[static DATA_PATH_SIZE], char why[static DATA_TEXT_SIZE])
{
        static const char *const places[] = {"/usr/sbin",       "/usr/bin",       "/usr/libexec",
                                             "/usr/local/sbin", "/usr/local/bin", "/usr/local/mysql/bin",
                                             "/opt/mariadb/bin"};

        for (size_t n = 0; names[n] != nullptr; n++) {
                if (s->programs[0] != '\0') {
                        text_format(path, DATA_PATH_SIZE, "%s/%s", s->programs, names[n]);
                        if (access(path, X_OK) == 0)
                                return true;
                }
                for (size_t i = 0; s->programs[0] == '\0' && i < ARRAY_SIZE(places); i++) {
                        text_format(path, DATA_PATH_SIZE, "%s/%s", places[i], names[n]);
                        if (access(path, X_OK) == 0)
                                return true;
                }
        }
        text_format(why, DATA_TEXT_SIZE,
                    "cannot find the program %s %s%s; install the %s package that provides it", names[0],
                    s->programs[0] != '\0' ? "in " : "on this machine", s->programs, maria_flavor.name);
        return false;
}

/* Returns the value if `line` sets the option `key`, or else NULL. Underscores in the name are equivalent to
 * hyphens, and are replaced in place. The prefix "loose-", which marks an option that the server may not
 * know, is ignored. */
static const char *match_option(char *line, const char *key)
{
        char *at = line + (strncmp(line, "--", 2) == 0 ? 2 : 0);
        size_t n = strlen(key);
        char *end = at + strcspn(at, "=");

        for (char *c = at; c < end; c++)
                if (*c == '_')
                        *c = '-';
        if (strncmp(at, "loose-", 6) == 0)
                at += 6;
        if (strncmp(at, key, n) != 0 || at + n != end)
                return nullptr;
        return *end == '=' ? end + 1 : "";
}

static bool is_tls_option(char *line)
{
        const char *ssl = match_option(line, "ssl");

        return (ssl != nullptr && !maria_value_is_on(ssl)) || match_option(line, "skip-ssl") != nullptr ||
               match_option(line, "disable-ssl") != nullptr || match_option(line, "ssl-cert") != nullptr;
}

bool maria_value_is_on(const char *value)
{
        return value[0] == '\0' || strcasecmp(value, "on") == 0 || strcasecmp(value, "true") == 0 ||
               strcmp(value, "1") == 0;
}

static void make_absolute_path(char to[static DATA_PATH_SIZE], const char *directory, const char *name)
{
        if (name[0] == '/')
                text_copy(to, DATA_PATH_SIZE, name);
        else
                text_format(to, DATA_PATH_SIZE, "%s/%s", directory, name);
}

static bool is_inside_directory(const char *path, const char *directory)
{
        size_t n = strlen(directory);

        return path[0] != '/' || (strncmp(path, directory, n) == 0 && (path[n] == '/' || path[n] == '\0'));
}

/* Returns false for the two system databases that clients never write to. */
static bool is_writable_database(const char *database)
{
        return strcasecmp(database, "information_schema") != 0 &&
               strcasecmp(database, "performance_schema") != 0;
}

struct option_parser {
        const struct data_settings *s;
        struct maria_config *config;
        char socket[DATA_PATH_SIZE], data[DATA_PATH_SIZE];
        /* The filtered option file, which receives every option that must_omit_option() does not reject; may
         * be NULL. */
        FILE *filtered;
        bool differs; /* The server cannot read the option files themselves. */
        /* List to which every option is added; NULL if no list is needed or memory ran out. */
        struct maria_file_options *list;
};

/* Like match_option(), but also accepts abbreviations down to `shortest`, because the server accepts any
 * unambiguous prefix of an option's name. */
static const char *match_abbreviated_option(char *line, const char *key, const char *shortest)
{
        char name[64];
        const char *value = nullptr;

        text_copy(name, sizeof(name), key);
        for (size_t n = strlen(name); value == nullptr && n >= strlen(shortest); n--) {
                name[n] = '\0';
                value = match_option(line, name);
        }
        return value;
}

/* Returns true for an option that makes replication incomplete or commits less durable, and that a later
 * option cannot cancel. */
static bool must_omit_option(struct maria_config *c, char *line)
{
        static const char *const filters[][2] = {{"binlog-do-db", "binlog-do"},
                                                 {"binlog-ignore-db", "binlog-ig"}};
        const char *value;

        for (size_t i = 0; i < ARRAY_SIZE(filters); i++) {
                if ((value = match_abbreviated_option(line, filters[i][0], filters[i][1])) == nullptr)
                        continue;
                if (is_writable_database(value))
                        text_format(c->binlog_filter_option, sizeof(c->binlog_filter_option), "%s = %s",
                                    filters[i][0], value);
                return true;
        }
        value = match_abbreviated_option(line, "innodb-flush-method", "innodb-flush-m");
        return (value != nullptr &&
                (strcasecmp(value, "nosync") == 0 || strcasecmp(value, "littlesync") == 0)) ||
               match_abbreviated_option(line, "replicate-rewrite-db", "replicate-r") != nullptr;
}

/* Writes "--name=value" in the syntax of an option file. */
static void write_option(FILE *to, const char *line)
{
        size_t name = strcspn(line, "=");

        fprintf(to, "%.*s", (int)name - 2, line + 2);
        if (line[name] == '=') {
                fputs("=\"", to);
                for (const char *c = line + name + 1; *c != '\0'; c++) {
                        if (*c == '\\' || *c == '"' || *c == '\n')
                                fputc('\\', to);
                        fputc(*c == '\n' ? 'n' : *c, to);
                }
                fputc('"', to);
        }
        fputc('\n', to);
}

/* Returns the extension of a path. The server treats everything from the first dot of the file name as the
 * extension. */
static char *find_extension(char *path)
{
        char *name = strrchr(path, '/') + 1;

        return name + strcspn(name, ".");
}

/* Derives the names of the binary log and its index in the same way as the server. haven passes both names on
 * the server's command line, so the server is certain to use them. */
static void derive_binlog_paths(struct maria_config *c)
{
        *find_extension(c->log_bin) = '\0';
        if (c->log_index[0] == '\0')
                text_copy(c->log_index, sizeof(c->log_index), c->log_bin);
        if (*find_extension(c->log_index) == '\0')
                text_copy(c->log_index + strlen(c->log_index), sizeof(c->log_index) - strlen(c->log_index),
                          ".index");
}

/* Appends an option to r->list. must_omit_option() has already replaced the underscores in the option's name
 * with hyphens. */
static void append_to_option_list(struct option_parser *r, const char *line, bool omitted)
{
        static const char *const filters[] = {"replicate-do-", "replicate-ignore-", "replicate-wild-"};
        struct maria_file_option *all = reallocarray(r->list->option, r->list->count + 1, sizeof(*all));
        char *value = strdup(line + strlen(strncmp(line, "--loose-", 8) == 0 ? "--loose-" : "--"));

        if (all != nullptr)
                r->list->option = all;
        if (all == nullptr || value == nullptr) {
                free(value);
                r->list = nullptr;
                return;
        }
        struct maria_file_option *o = &all[r->list->count++];
        o->name = strsep(&value, "=");
        o->has_value = value != nullptr;
        o->value = value == nullptr ? "ON" : text_sanitize(value);
        o->ignored = omitted;
        for (size_t i = 0; i < ARRAY_SIZE(filters); i++)
                o->ignored |= text_starts_with(o->name, filters[i]);
}

static void parse_option_line(struct option_parser *r, char *line)
{
        static const char *const places[] = {"innodb-data-home-dir", "innodb-log-group-home-dir",
                                             "innodb-undo-directory", "aria-log-dir-path"};
        struct maria_config *c = r->config;
        const char *value;
        bool omitted = must_omit_option(c, line);

        if (r->list != nullptr)
                append_to_option_list(r, line, omitted);
        if (omitted)
                r->differs = true;
        else if (r->filtered != nullptr)
                write_option(r->filtered, line);
        if ((value = match_option(line, "port")) != nullptr && atoi(value) > 0 && atoi(value) <= UINT16_MAX)
                c->port = (uint16_t)atoi(value);
        else if ((value = match_option(line, "socket")) != nullptr)
                text_copy(r->socket, sizeof(r->socket), value);
        else if ((value = match_option(line, "datadir")) != nullptr)
                text_copy(r->data, sizeof(r->data), value);
        else if ((value = match_abbreviated_option(line, "bind-address", "bind")) != nullptr)
                text_copy(c->bind_address, sizeof(c->bind_address), value);
        else if ((value = match_abbreviated_option(line, "skip-networking", "skip-net")) != nullptr)
                c->skip_networking = maria_value_is_on(value);
        else if ((value = match_abbreviated_option(line, "skip-name-resolve", "skip-na")) != nullptr)
                c->skip_name_resolve = maria_value_is_on(value);
        else if ((value = match_option(line, "log-error")) != nullptr && value[0] != '\0')
                make_absolute_path(c->log_error, r->s->data, value);
        else if ((value = match_option(line, "expire-logs-days")) != nullptr ||
                 (value = match_option(line, "binlog-expire-logs-seconds")) != nullptr)
                c->has_binlog_expiry = true;
        else if ((value = match_option(line, "slave-parallel-threads")) != nullptr)
                c->parallel_threads = (unsigned)atoi(value);
        else if ((value = match_option(line, "log-bin")) != nullptr && value[0] != '\0') {
                make_absolute_path(c->log_bin, r->s->data, value);
        } else if ((value = match_abbreviated_option(line, "log-bin-index", "log-bin-i")) != nullptr &&
                   value[0] != '\0') {
                make_absolute_path(c->log_index, r->s->data, value);
        } else if ((value = match_option(line, "log-basename")) != nullptr && c->log_index[0] == '\0') {
                text_format(c->log_index, sizeof(c->log_index), "%s/%s-bin.index", r->s->data, value);
        } else if ((value = match_option(line, "event-scheduler")) != nullptr)
                c->event_scheduler = maria_value_is_on(value);
        else if (is_tls_option(line))
                c->has_tls_options = true;
        else if ((value = match_option(line, "wsrep-on")) != nullptr)
                c->galera = maria_value_is_on(value);
        else if ((value = match_option(line, "binlog-storage-engine")) != nullptr)
                text_copy(c->log_engine, sizeof(c->log_engine), value);
        for (size_t i = 0; i < ARRAY_SIZE(places); i++)
                if ((value = match_option(line, places[i])) != nullptr &&
                    !is_inside_directory(value, r->s->data))
                        text_format(c->external_data_option, sizeof(c->external_data_option), "%s = %s",
                                    places[i], value);
}

bool maria_config_update_socket(const struct data_settings *s, struct maria_config *c)
{
        const char *slash = strrchr(c->expected_socket, '/');
        char path[PATH_MAX] = "";

        if (slash != nullptr)
                text_format(path, sizeof(path), "%.*s", (int)(slash - c->expected_socket),
                            c->expected_socket);
        if (access(path, W_OK | X_OK) == 0)
                return text_copy(c->socket, sizeof(c->socket), c->expected_socket);
        return text_format(path, sizeof(path), "%s/haven.sock", s->data) < sizeof(c->socket) &&
               text_copy(c->socket, sizeof(c->socket), path);
}

/* Chooses the path of the server's Unix socket. If the option files describe this data directory, the socket
 * goes where local clients expect it. Otherwise this is a second server on the machine, and the socket goes
 * into its data directory. */
static int choose_socket_path(struct option_parser *r, char why[static DATA_TEXT_SIZE])
{
        static const char usual[] = "/run/mysqld/mysqld.sock";
        const char *known = r->socket[0] != '\0' ? r->socket : usual;
        const char *data = r->data[0] != '\0' ? r->data : "/var/lib/mysql";
        char here[PATH_MAX], there[PATH_MAX];

        /* The strings are compared first, because realpath() fails if a new replica does not have the
         * directory yet. */
        bool same = strcmp(data, r->s->data) == 0 ||
                    (realpath(data, there) != nullptr && realpath(r->s->data, here) != nullptr &&
                     strcmp(here, there) == 0);
        if (same && strlen(known) < sizeof(r->config->socket))
                text_copy(r->config->expected_socket, sizeof(r->config->expected_socket), known);
        if (!maria_config_update_socket(r->s, r->config)) {
                text_format(
                        why, DATA_TEXT_SIZE,
                        "the path %s is too long to hold the server's socket; use a data directory whose path has at most %zu characters",
                        r->s->data, sizeof(r->config->socket) - sizeof("/haven.sock"));
                return -ENAMETOOLONG;
        }
        return 0;
}

/* Parses the output of my_print_defaults, and stores its last line in `last` for error messages. */
static void parse_options(struct option_parser *r, char *text, char last[static DATA_TEXT_SIZE])
{
        char option[OPTION_SIZE_MAX] = "";

        while (text != nullptr && text[0] != '\0') {
                char *line = strsep(&text, "\n");

                line[strcspn(line, "\r\n")] = '\0';
                if (line[0] != '\0')
                        text_copy(last, DATA_TEXT_SIZE, line);
                if (strncmp(line, "--", 2) == 0) {
                        if (option[0] != '\0')
                                parse_option_line(r, option);
                        text_copy(option, sizeof(option), line);
                } else if (option[0] != '\0' && r->filtered != nullptr) {
                        /* This line continues the previous option, whose value contains a newline. */
                        text_format(option + strlen(option), sizeof(option) - strlen(option), "\n%s", line);
                }
        }
        if (option[0] != '\0')
                parse_option_line(r, option);
}

/* The distribution's unit passes MYSQLD_OPTS to the server. They reach it through the filtered option file. */
static void parse_unit_options(struct option_parser *r)
{
        char word[OPTION_SIZE_MAX];
        int n;

        for (const char *at = data_unit_getenv("MYSQLD_OPTS");
             at != nullptr && sscanf(at, "%8191s%n", word, &n) == 1; at += n)
                if (strncmp(word, "--", 2) == 0 && strncmp(word, "--defaults", 10) != 0 &&
                    strcmp(word, "--no-defaults") != 0) {
                        parse_option_line(r, word);
                        r->differs = true;
                } else if (r->filtered != nullptr) {
                        log_warning(
                                "ignoring %s in MYSQLD_OPTS; write it as --NAME=VALUE, or name an option file in the setting 'config'",
                                word);
                }
}

static bool append_output(void *stream, const char *bytes, size_t n)
{
        return fwrite(bytes, 1, n, stream) == n;
}

static int read_options(struct option_parser *r, char why[static DATA_TEXT_SIZE])
{
        static const char *const names[] = {"my_print_defaults", nullptr};
        char program[DATA_PATH_SIZE], option[DATA_PATH_SIZE + 32], last[DATA_TEXT_SIZE] = "", *text = nullptr;
        size_t size;

        if (!maria_find_program(r->s, names, program, why))
                return -ENOENT;
        FILE *output = open_memstream(&text, &size);
        char *const *group = maria_flavor.option_groups;
        struct child_run run = {
                .argv = (char *[]){program, option, group[0], group[1], group[2], group[3], nullptr},
                .env = environ,
                .limit = PROGRAM_TIMEOUT,
                .foreground = true,
                .errors = r->filtered == nullptr,
                .on_output = append_output,
                .user = output};

        text_format(option, sizeof(option), "--defaults-file=%s", r->config->file);
        int error = output != nullptr ? child_run(&run) : -ENOMEM;
        if (output != nullptr && (fclose(output) != 0 || text == nullptr))
                error = -ENOMEM;
        if (error == 0)
                error = run.status == -1 ? -ETIMEDOUT : -run.exec_error;
        if (error == 0) {
                parse_options(r, text, last);
                parse_unit_options(r);
        }
        free(text);
        if (error != 0) {
                text_format(why, DATA_TEXT_SIZE, "cannot run %s: %s", program,
                            error == -ETIMEDOUT ? "the program timed out" : data_error_text(-error));
                return error;
        }
        if (run.status == 0)
                return 0;
        text_format(why, DATA_TEXT_SIZE, "cannot read the option file %s: %s", r->config->file, last);
        return -EINVAL;
}

static int choose_option_file(const struct data_settings *s, struct maria_config *c,
                              char why[static DATA_TEXT_SIZE])
{
        static const char *const usual[] = {"/etc/mysql/my.cnf", "/etc/my.cnf"};

        if (s->config[0] != '\0') {
                text_copy(c->file, sizeof(c->file), s->config);
                if (access(c->file, R_OK) == 0)
                        return 0;
                text_format(why, DATA_TEXT_SIZE, "cannot read the option file %s as user %s: %s", s->config,
                            s->user, data_error_text(errno));
                return -errno;
        }
        for (size_t i = 0; i < ARRAY_SIZE(usual) && c->file[0] == '\0'; i++)
                if (access(usual[i], R_OK) == 0)
                        text_copy(c->file, sizeof(c->file), usual[i]);
        return 0;
}

int maria_config_read(const struct data_settings *s, struct maria_config *ret_config,
                      char why[static DATA_TEXT_SIZE])
{
        struct option_parser r = {.s = s, .config = ret_config};

        *ret_config = (struct maria_config){
                .port = 3306, .parallel_threads = 4, .event_scheduler = maria_flavor.default_event_scheduler};
        make_absolute_path(ret_config->log_bin, s->data, maria_flavor.default_binlog);
        int e = choose_option_file(s, ret_config, why);
        if (e == 0 && ret_config->file[0] != '\0')
                e = read_options(&r, why);
        if (e != 0)
                return e;
        derive_binlog_paths(ret_config);
        if (s->port != 0)
                ret_config->port = s->port;
        return choose_socket_path(&r, why);
}

bool maria_config_is_supported(const struct maria_config *c, char why[static DATA_TEXT_SIZE])
{
        if (c->galera) {
                text_format(
                        why, DATA_TEXT_SIZE,
                        "%s: wsrep_on = ON is not supported, because Galera manages replication itself; disable Galera or remove the mariadb section",
                        c->file);
                return false;
        }
        /* With binlog_storage_engine, MariaDB 12.3 does not wait for any replica to acknowledge a commit. */
        if (c->log_engine[0] != '\0') {
                text_format(
                        why, DATA_TEXT_SIZE,
                        "%s: binlog_storage_engine = %s is not supported, because it is incompatible with semi-synchronous replication; remove that option",
                        c->file, c->log_engine);
                return false;
        }
        return true;
}

/* Reads the option files into `now`, and filters out the options that must_omit_option() rejects. Writes the
 * remaining options to `path` if any was rejected or `always` is set. Returns 1 if any was rejected, 0 if
 * none was, or a negative errno with a message in `why`. */
static int filter_options(const struct data_settings *s, struct maria_config *now, const char *path,
                          bool always, char why[static DATA_TEXT_SIZE])
{
        struct option_parser r = {.s = s, .config = now};
        char *text = nullptr;
        size_t size = 0;

        r.filtered = open_memstream(&text, &size);
        if (r.filtered == nullptr) {
                text_format(why, DATA_TEXT_SIZE, "cannot read %s: out of memory", now->file);
                return -ENOMEM;
        }
        fprintf(r.filtered, "# Generated by haven from %s. Changes are overwritten.\n[mysqld]\n", now->file);
        int e = read_options(&r, why);
        int written = fclose(r.filtered) == 0 ? 0 : -ENOMEM;
        if (e == 0 && (always || r.differs)) {
                e = written != 0 ? written : file_replace_preallocated(path, text, size, size, 0600);
                if (e != 0)
                        text_format(why, DATA_TEXT_SIZE, "cannot write %s: %s", path, data_error_text(-e));
        }
        free(text);
        return e != 0 ? e : r.differs;
}

int maria_config_write_filtered(const struct data_settings *s, struct maria_config *config, const char *path,
                                char why[static DATA_TEXT_SIZE])
{
        struct maria_config now = {0};

        if (config->file[0] == '\0')
                return 0;
        text_copy(now.file, sizeof(now.file), config->file);
        int omitted = filter_options(s, &now, path, false, why);
        if (omitted < 0)
                return omitted;
        text_copy(config->binlog_filter_option, sizeof(config->binlog_filter_option),
                  now.binlog_filter_option);
        text_copy(config->bind_address, sizeof(config->bind_address), now.bind_address);
        config->skip_networking = now.skip_networking;
        config->skip_name_resolve = now.skip_name_resolve;
        config->has_binlog_expiry = now.has_binlog_expiry;
        return omitted;
}

bool maria_config_write_server_options(const struct data_settings *s, const struct maria_config *config,
                                       const char *path, char why[static DATA_TEXT_SIZE])
{
        struct maria_config now = {0};

        text_copy(now.file, sizeof(now.file), config->file);
        return filter_options(s, &now, path, true, why) >= 0;
}

int maria_options_read(const struct data_settings *s, const struct maria_config *c,
                       struct maria_file_options *ret_options, char why[static DATA_TEXT_SIZE])
{
        struct maria_config now = {0};
        struct option_parser r = {.s = s, .config = &now, .list = ret_options};

        *ret_options = (struct maria_file_options){0};
        if (c->file[0] == '\0')
                return 0;
        text_copy(now.file, sizeof(now.file), c->file);
        int e = read_options(&r, why);
        if (e == 0 && r.list == nullptr) {
                text_format(why, DATA_TEXT_SIZE, "cannot read %s: out of memory", c->file);
                e = -ENOMEM;
        }
        if (e != 0)
                maria_options_free(ret_options);
        return e;
}

void maria_options_free(struct maria_file_options *options)
{
        for (size_t i = 0; i < options->count; i++)
                free(options->option[i].name);
        free(options->option);
        *options = (struct maria_file_options){0};
}

static bool equals_prefixed_name(const char *option, const char *prefix, const char *name)
{
        return text_starts_with(option, prefix) && strcmp(option + strlen(prefix), name) == 0;
}

const char *maria_option_value(const struct maria_file_options *options, const char *name)
{
        for (size_t i = options->count; i-- > 0;) {
                const struct maria_file_option *o = &options->option[i];

                if (strcmp(o->name, name) == 0 || equals_prefixed_name(o->name, "enable-", name))
                        return o->value;
                if (equals_prefixed_name(o->name, "skip-", name) ||
                    equals_prefixed_name(o->name, "disable-", name))
                        return maria_value_is_on(o->value) ? "OFF" : "ON";
        }
        return nullptr;
}

/* Parses the output of --version, such as "mariadbd Ver 10.11.19-MariaDB-0+deb12u1 for ..." or "mysqld Ver
 * 8.4.0 for Linux on x86_64 (MySQL Community ...". */
int maria_detect_version(const struct data_settings *s, const char *server, unsigned *ret_version,
                         char why[static DATA_TEXT_SIZE])
{
        char output[1024];
        unsigned major, minor, patch;
        struct child_run run = {.argv = (char *[]){(char *)server, "--no-defaults", "--version", nullptr},
                                .limit = PROGRAM_TIMEOUT,
                                .errors = true,
                                .output = output,
                                .size = sizeof(output)};
        int r = child_run(&run);
        const char *at = r == 0 ? strstr(output, " Ver ") : nullptr;

        if (at == nullptr || sscanf(at, " Ver %4u.%2u.%3u", &major, &minor, &patch) != 3) {
                text_format(
                        why, DATA_TEXT_SIZE,
                        "cannot determine the version of %s: %s; check that this program runs with --version",
                        server,
                        r != 0              ? strerror(-r)
                        : output[0] != '\0' ? output
                                            : "the program printed nothing");
                return -EINVAL;
        }
        if (!maria_flavor.accept_installation(s, server, at, major * 10000 + minor * 100 + patch, why))
                return -ENOTSUP;
        *ret_version = major * 10000 + minor * 100 + patch;
        return 0;
}
