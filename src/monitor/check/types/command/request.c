/* Builds the arguments and the environment of check commands and helper programs. Runs in haven-checker. */
#include "monitor/check/types/command/request.h"

#include "base/child/environment.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

static void append_string(struct command_request_buffer *r, uint16_t *count, const char *text)
{
        size_t n = strlen(text) + 1;

        if (r->used + n <= sizeof(r->bytes))
                memcpy(r->bytes + r->used, text, n);
        r->used += n;
        (*count)++;
}

/* Adds the environment variables that the monitoring daemon `mon` passes to its monitor scripts. The check's
 * own environment settings override them. */
static void append_mon_environment(struct command_request_buffer *r, const struct config_check *c,
                                   const struct command_history *history)
{
        const struct check_command *command = &c->command;
        assert(command->argv[0]);
        const char *program = basename(command->argv[0]);
        char text[320];

        append_string(r, &r->header.env_count, "MON_STATEDIR=/var/lib/mon");
        append_string(r, &r->header.env_count, "MON_LOGDIR=/var/log/mon");
        append_string(r, &r->header.env_count, "MON_CFBASEDIR=/etc/mon");
        append_string(r, &r->header.env_count, "MON_DESCRIPTION=");
        append_string(r, &r->header.env_count, "MON_DEPEND_STATUS=");
        snprintf(text, sizeof(text), "MON_GROUP=%s", command->hosts == nullptr ? "" : command->hosts[0]);
        append_string(r, &r->header.env_count, text);
        snprintf(text, sizeof(text), "MON_SERVICE=%.*s", (int)strcspn(program, "."), program);
        append_string(r, &r->header.env_count, text);
        for (size_t i = 0; command_history_env_var(history, c, i) != nullptr; i++)
                append_string(r, &r->header.env_count, command_history_env_var(history, c, i));
}

static bool is_variable_configured(const struct check_command *command, const char *setting)
{
        size_t n = strcspn(setting, "=") + 1;

        for (char **e = command->environment; e != nullptr && *e != nullptr; e++)
                if (strncmp(*e, setting, n) == 0)
                        return true;
        return false;
}

/* Removes a default environment variable from the request if the check's configuration sets the same
 * variable. The defaults begin at offset `from`. Duplicates must be avoided, because programs differ in which
 * value they use. */
static void drop_overridden_variables(struct command_request_buffer *r, const struct check_command *command,
                                      size_t from)
{
        size_t to = from;

        for (size_t at = from; at < r->used;) {
                size_t n = strlen(r->bytes + at) + 1;
                if (is_variable_configured(command, r->bytes + at)) {
                        r->header.env_count--;
                } else {
                        memmove(r->bytes + to, r->bytes + at, n);
                        to += n;
                }
                at += n;
        }
        r->used = to;
}

static void append_user_command(struct command_request_buffer *r, const struct config_check *c,
                                const struct command_history *history)
{
        const struct check_command *command = &c->command;
        size_t settings;

        if (command->user != nullptr)
                append_string(r, &r->header.user_count, command->user);
        for (char **a = command->argv; *a != nullptr; a++)
                append_string(r, &r->header.argument_count, *a);
        for (char **h = command->hosts; h != nullptr && *h != nullptr; h++)
                append_string(r, &r->header.argument_count, *h);
        settings = r->used;
        append_string(r, &r->header.env_count, CHILD_PATH_VARIABLE);
        append_string(r, &r->header.env_count, "LANG=C");
        if (command->style == COMMAND_MON)
                append_mon_environment(r, c, history);
        if (r->used > sizeof(r->bytes))
                return;
        drop_overridden_variables(r, command, settings);
        for (char **e = command->environment; e != nullptr && *e != nullptr; e++)
                append_string(r, &r->header.env_count, *e);
}

static void append_local_check_command(struct command_request_buffer *r, const char *directory,
                                       const struct config_check *c)
{
        char program[560], number[24];
        long long numbers[3] = {0};
        const char *of = "";

        switch (c->type) {
        case CHECK_FILE:
                of = c->file.path;
                numbers[0] = c->file.age_max.us / 1000000;
                numbers[1] = c->file.size_min;
                break;
        case CHECK_HEARTBEAT:
                of = c->heartbeat.path;
                numbers[0] = c->heartbeat.age_max.us / 1000;
                break;
        case CHECK_DISK:
                of = c->disk.path;
                numbers[0] = c->disk.free_min;
                numbers[1] = c->disk.inodes_min;
                numbers[2] = c->disk.space_min;
                break;
        case CHECK_LOAD:
                numbers[0] = c->load.percent_max;
                numbers[1] = c->load.minutes;
                break;
        case CHECK_SYSTEMD: of = c->systemd.unit; break;
        case CHECK_INTERFACE:
                of = c->interface.device;
                numbers[0] = c->interface.speed_min;
                break;
        default:
                of = c->process.program;
                numbers[0] = c->process.least;
                break;
        }
        snprintf(program, sizeof(program), "%s/haven-look", directory);
        append_string(r, &r->header.argument_count, program);
        append_string(r, &r->header.argument_count, config_check_type_name(c->type));
        append_string(r, &r->header.argument_count, of == nullptr ? "/" : of);
        for (size_t i = 0; i < 3; i++) {
                snprintf(number, sizeof(number), "%lld", numbers[i]);
                append_string(r, &r->header.argument_count, number);
        }
        append_string(r, &r->header.env_count, "LANG=C");
}

static void append_name_value(struct command_request_buffer *r, const char *name, const char *value)
{
        char text[640]; /* Large enough for the SQL query, which has at most 511 characters. */

        if (value == nullptr)
                return;
        snprintf(text, sizeof(text), "%s=%s", name, value);
        append_string(r, &r->header.env_count, text);
}

/* Adds the command line of a database helper to the request. The connection settings include the password, so
 * they are not put into the environment, which other processes of the same user can read. They are sent over
 * a socket later (command_build_sql_settings()). */
static void append_sql_helper_command(struct command_request_buffer *r, const char *directory,
                                      const struct config_check *c)
{
        char program[560];

        snprintf(program, sizeof(program), "%s/haven-look-%s", directory, config_check_type_name(c->type));
        append_string(r, &r->header.argument_count, program);
        append_string(r, &r->header.env_count, "LANG=C");
}

void command_build_sql_settings(const struct config_check *c, struct command_request_buffer *r)
{
        char address[IP_TEXT_SIZE], port[8];

        r->header = (struct command_request){0};
        r->used = 0;
        snprintf(port, sizeof(port), "%u", c->port);
        append_name_value(r, "address", ip_format(&c->ip, address));
        append_name_value(r, "port", port);
        append_name_value(r, "source", c->source.family == 0 ? nullptr : ip_format(&c->source, address));
        append_name_value(r, "user", c->sql.user);
        append_name_value(r, "password", c->sql.password);
        append_name_value(r, "password-file", c->sql.password_file);
        append_name_value(r, "database", c->sql.database);
        append_name_value(r, "tls", c->sql.tls == LOGIN_TLS_NONE ? nullptr : "yes");
        append_name_value(r, "verify",
                          !c->sql.verify       ? nullptr
                          : c->host != nullptr ? c->host
                                               : ip_format(&c->ip, address));
        append_name_value(r, "ca", c->sql.ca);
        append_name_value(r, "query", c->sql.query);
        append_name_value(r, "expect", c->sql.expect);
}

void command_build_request(const struct config_check *check, const struct command_history *history,
                           const char *directory, struct command_request_buffer *ret_request)
{
        ret_request->header = (struct command_request){.key = (uintptr_t)check};
        ret_request->used = 0;
        switch (check->type) {
        case CHECK_COMMAND: append_user_command(ret_request, check, history); break;
        case CHECK_POSTGRESQL:
        case CHECK_MYSQL: append_sql_helper_command(ret_request, directory, check); break;
        default: append_local_check_command(ret_request, directory, check); break;
        }
}

size_t command_request_size(const struct command_request_buffer *request)
{
        return sizeof(request->header) + request->used;
}
