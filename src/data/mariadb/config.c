#include "data/mariadb/config.h"

#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

bool maria_program(const struct data_settings *s, const char *const names[], char path[static DATA_PATH],
                   char why[static DATA_TEXT])
{
        static const char *const places[] = {"/usr/sbin",       "/usr/bin",       "/usr/libexec",
                                             "/usr/local/sbin", "/usr/local/bin", "/usr/local/mysql/bin",
                                             "/opt/mariadb/bin"};

        for (size_t n = 0; names[n] != NULL; n++) {
                if (s->programs[0] != '\0') {
                        text_format(path, DATA_PATH, "%s/%s", s->programs, names[n]);
                        if (access(path, X_OK) == 0)
                                return true;
                }
                for (size_t i = 0; s->programs[0] == '\0' && i < COUNT(places); i++) {
                        text_format(path, DATA_PATH, "%s/%s", places[i], names[n]);
                        if (access(path, X_OK) == 0)
                                return true;
                }
        }
        text_format(why, DATA_TEXT, "program %s is not %s%s: is MariaDB's package installed?", names[0],
                    s->programs[0] != '\0' ? "in " : "on this machine", s->programs);
        return false;
}

/* "--log_bin=x" and "--log-bin=x" are one; "loose" means that a server may not know it. */
static const char *value_of(char *line, const char *key)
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
                return NULL;
        return *end == '=' ? end + 1 : "";
}

static bool is_yes(const char *value)
{
        return value[0] == '\0' || strcasecmp(value, "on") == 0 || strcmp(value, "1") == 0;
}

static void whole_path(char to[static DATA_PATH], const char *directory, const char *name)
{
        if (name[0] == '/')
                text_copy(to, DATA_PATH, name);
        else
                text_format(to, DATA_PATH, "%s/%s", directory, name);
}

static bool is_within(const char *path, const char *directory)
{
        size_t n = strlen(directory);

        return path[0] != '/' || (strncmp(path, directory, n) == 0 && (path[n] == '/' || path[n] == '\0'));
}

/* These two are no databases that anybody writes into. */
static bool is_written(const char *database)
{
        return strcasecmp(database, "information_schema") != 0 &&
               strcasecmp(database, "performance_schema") != 0;
}

struct reading {
        const struct data_settings *s;
        struct maria_config *config;
        char socket[DATA_PATH], data[DATA_PATH];
};

static void take_line(struct reading *r, char *line)
{
        static const char *const places[] = {"innodb-data-home-dir", "innodb-log-group-home-dir",
                                             "innodb-undo-directory", "aria-log-dir-path"};
        static const char *const leave_out[] = {"binlog-do-db", "binlog-ignore-db"};
        struct maria_config *c = r->config;
        const char *value;

        if ((value = value_of(line, "port")) != NULL && atoi(value) > 0 && atoi(value) <= UINT16_MAX)
                c->port = (uint16_t)atoi(value);
        else if ((value = value_of(line, "socket")) != NULL)
                text_copy(r->socket, sizeof(r->socket), value);
        else if ((value = value_of(line, "datadir")) != NULL)
                text_copy(r->data, sizeof(r->data), value);
        else if ((value = value_of(line, "bind-address")) != NULL)
                text_copy(c->address, sizeof(c->address), value);
        else if ((value = value_of(line, "log-error")) != NULL && value[0] != '\0')
                whole_path(c->log_error, r->s->data, value);
        else if ((value = value_of(line, "expire-logs-days")) != NULL ||
                 (value = value_of(line, "binlog-expire-logs-seconds")) != NULL)
                c->expires = true;
        else if ((value = value_of(line, "slave-parallel-threads")) != NULL)
                c->workers = (unsigned)atoi(value);
        else if ((value = value_of(line, "log-bin")) != NULL && value[0] != '\0') {
                whole_path(c->log_bin, r->s->data, value);
        } else if ((value = value_of(line, "event-scheduler")) != NULL)
                c->events = is_yes(value);
        else if ((value = value_of(line, "binlog-format")) != NULL)
                c->statements = strcasecmp(value, "statement") == 0 || strcmp(value, "1") == 0;
        else if ((value = value_of(line, "wsrep-on")) != NULL)
                c->galera = is_yes(value);
        else if ((value = value_of(line, "binlog-storage-engine")) != NULL)
                text_copy(c->log_engine, sizeof(c->log_engine), value);
        for (size_t i = 0; i < COUNT(leave_out); i++)
                if ((value = value_of(line, leave_out[i])) != NULL && is_written(value))
                        text_format(c->unlogged, sizeof(c->unlogged), "%s = %s", leave_out[i], value);
        for (size_t i = 0; i < COUNT(places); i++)
                if ((value = value_of(line, places[i])) != NULL && !is_within(value, r->s->data))
                        text_format(c->outside, sizeof(c->outside), "%s = %s", places[i], value);
}

/* The socket that local programs know, if the files are those of this data; a second server on the machine
 * has its own. */
static int choose_socket(struct reading *r, char why[static DATA_TEXT])
{
        static const char usual[] = "/run/mysqld/mysqld.sock";
        const char *known = r->socket[0] != '\0' ? r->socket : usual;
        const char *data = r->data[0] != '\0' ? r->data : "/var/lib/mysql";
        char directory[DATA_PATH], here[PATH_MAX], there[PATH_MAX];

        text_copy(directory, sizeof(directory), known);
        char *slash = strrchr(directory, '/');
        if (slash != NULL)
                *slash = '\0';
        bool same = realpath(data, there) != NULL && realpath(r->s->data, here) != NULL &&
                    strcmp(here, there) == 0;
        if (same && slash != NULL && access(directory, W_OK | X_OK) == 0 &&
            text_copy(r->config->socket, sizeof(r->config->socket), known))
                return 0;
        if (text_format(here, sizeof(here), "%s/haven.sock", r->s->data) >= sizeof(r->config->socket)) {
                text_format(why, DATA_TEXT, "%s: is longer than the kernel takes for a socket below it (%zu)",
                            r->s->data, sizeof(r->config->socket) - sizeof("/haven.sock"));
                return -ENAMETOOLONG;
        }
        text_copy(r->config->socket, sizeof(r->config->socket), here);
        return 0;
}

/* Starts the program that prints the options; its output, or a negative errno. */
static int ask_options(const char *program, const char *file, pid_t *ret_pid)
{
        char option[DATA_PATH + 32];
        char *argv[] = {(char *)program, option, (char *)"--mariadbd", NULL};
        posix_spawn_file_actions_t actions;
        int ends[2];

        text_format(option, sizeof(option), "--defaults-file=%s", file);
        if (pipe2(ends, O_CLOEXEC) == -1)
                return -errno;
        posix_spawn_file_actions_init(&actions);
        posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
        posix_spawn_file_actions_adddup2(&actions, ends[1], STDERR_FILENO);
        int r = posix_spawn(ret_pid, program, &actions, NULL, argv, environ);
        posix_spawn_file_actions_destroy(&actions);
        close(ends[1]);
        if (r != 0) {
                close(ends[0]);
                return -r;
        }
        return ends[0];
}

static int read_options(struct reading *r, const char *program, char why[static DATA_TEXT])
{
        char line[4096], last[DATA_TEXT] = "";
        int status = 0;
        pid_t pid = 0;
        int fd = ask_options(program, r->config->file, &pid);

        if (fd < 0) {
                text_format(why, DATA_TEXT, "%s: %s", program, strerror(-fd));
                return fd;
        }
        FILE *from = fdopen(fd, "r");
        while (from != NULL && fgets(line, sizeof(line), from) != NULL) {
                line[strcspn(line, "\r\n")] = '\0';
                if (line[0] != '\0')
                        text_copy(last, sizeof(last), line);
                take_line(r, line);
        }
        if (from != NULL)
                fclose(from);
        while (waitpid(pid, &status, 0) == -1 && errno == EINTR)
                ;
        if (status == 0)
                return 0;
        text_format(why, DATA_TEXT, "%s cannot be read: %s", r->config->file, last);
        return -EINVAL;
}

static int choose_file(const struct data_settings *s, struct maria_config *c, char why[static DATA_TEXT])
{
        static const char *const usual[] = {"/etc/mysql/my.cnf", "/etc/my.cnf"};

        if (s->config[0] != '\0') {
                text_copy(c->file, sizeof(c->file), s->config);
                if (access(c->file, R_OK) == 0)
                        return 0;
                text_format(why, DATA_TEXT, "%s cannot be read by user %s: %s", s->config, s->user,
                            strerror(errno));
                return -errno;
        }
        for (size_t i = 0; i < COUNT(usual) && c->file[0] == '\0'; i++)
                if (access(usual[i], R_OK) == 0)
                        text_copy(c->file, sizeof(c->file), usual[i]);
        return 0;
}

int maria_config_read(const struct data_settings *s, struct maria_config *ret_config,
                      char why[static DATA_TEXT])
{
        static const char *const names[] = {"my_print_defaults", NULL};
        struct reading r = {.s = s, .config = ret_config};
        char program[DATA_PATH];

        *ret_config = (struct maria_config){.port = 3306, .workers = 4};
        whole_path(ret_config->log_bin, s->data, "haven-bin");
        int e = choose_file(s, ret_config, why);
        if (e == 0 && ret_config->file[0] != '\0') {
                if (!maria_program(s, names, program, why))
                        return -ENOENT;
                e = read_options(&r, program, why);
        }
        if (e != 0)
                return e;
        if (ret_config->galera) {
                text_format(why, DATA_TEXT, "%s: wsrep_on = ON: Galera has a way of its own to keep copies",
                            ret_config->file);
                return -EINVAL;
        }
        /* with that, MariaDB 12.3 waits for no follower */
        if (ret_config->log_engine[0] != '\0') {
                text_format(
                        why, DATA_TEXT,
                        "%s: binlog_storage_engine = %s: no other copy could confirm what is written; take "
                        "that line out",
                        ret_config->file, ret_config->log_engine);
                return -EINVAL;
        }
        if (s->port != 0)
                ret_config->port = s->port;
        return choose_socket(&r, why);
}
