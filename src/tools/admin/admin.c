/* Helpers for all parts of haven-admin: requests to the local havend, and running other programs. */
#include "tools/admin/admin.h"

#include "base/child/environment.h"
#include "base/child/run.h"
#include "base/cleanup.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "config/parser/syntax_tree.h"
#include "state/connection.h"

#include <assert.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#define BASE64_VARIANT sodium_base64_VARIANT_ORIGINAL
#define OUTPUT_MAX     (8 << 20)
#define CLI_ARGS_MAX   8

#define RESPONSE_TIMEOUT_S 120

bool admin_fail(char why[static ADMIN_ERROR_SIZE], const char *format, ...)
{
        char text[ADMIN_ERROR_SIZE]; /* A temporary buffer, because an argument may be `why` itself. */
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        text_trim_partial_utf8(text);
        text_copy(why, ADMIN_ERROR_SIZE, text);
        return false;
}

json_t *admin_encode_base64(const char *text)
{
        size_t n = strlen(text), size = sodium_base64_encoded_len(n, BASE64_VARIANT);
        auto_free char *encoded = config_xcalloc(size, 1);

        return json_string(sodium_bin2base64(encoded, size, (const uint8_t *)text, n, BASE64_VARIANT));
}

char *admin_decode_base64(const json_t *value)
{
        size_t n = json_string_length(value);
        char *text = config_xcalloc(n + 1, 1);

        if (n > 0 && sodium_base642bin((uint8_t *)text, n, json_string_value(value), n, nullptr, nullptr,
                                       nullptr, BASE64_VARIANT) != 0)
                text[0] = '\0';
        return text;
}

json_t *admin_sanitize_text(const char *text)
{
        auto_free char *copy = config_xstrdup(text), *clean = config_xcalloc(strlen(text) + 1, 1);
        char *rest = copy, *end = clean;

        for (char *line; (line = strsep(&rest, "\n"));) {
                end = stpcpy(end, text_sanitize(line));
                if (rest && *rest)
                        *end++ = '\n';
        }
        return json_string(clean);
}

void admin_print_error(const char *why)
{
        auto_free char *copy = config_xstrdup(why);

        fflush(stdout);
        for (char *line, *rest = copy; (line = strsep(&rest, "\n"));)
                if (line[0])
                        fprintf(stderr, "haven: %s\n", text_sanitize(line));
}

void admin_print_json(const json_t *result)
{
        json_dumpf(result, stdout, JSON_INDENT(1));
        putchar('\n');
}

json_t *admin_daemon_request(const char *run_dir, json_t *request, char why[static ADMIN_ERROR_SIZE])
{
        struct control_connection c;
        int error = connection_open(&c, PATH_FORMAT("%s/%s", run_dir, PATH_SOCKET), span_s(10));
        json_t *response = error ? nullptr : connection_request(&c, json_incref(request), RESPONSE_TIMEOUT_S);
        json_decref(request);
        connection_close(&c);
        if (json_get_bool(response, "ok"))
                return response;
        if (error)
                admin_fail(why, "cannot connect to havend in %s: %s", run_dir, strerror(error));
        else if (!response)
                admin_fail(why, "havend did not respond");
        else
                admin_fail(why, "%s", json_get_string(response, "error"));
        json_decref(response);
        return nullptr;
}

bool admin_request_daemon_operation(const char *run_dir, const char *operation,
                                    char why[static ADMIN_ERROR_SIZE])
{
        json_auto_t *response = admin_daemon_request(
                run_dir, json_pack("{s:s, s:s}", "command", "admin", "operation", operation), why);

        return response != nullptr;
}

static void on_config_error(void *user, const char *file, int line, const char *text)
{
        admin_fail(user, "cannot read the configuration in effect from %s: %s", file, text);
}

struct config *admin_load_running_config(const char *run_dir, char why[static ADMIN_ERROR_SIZE])
{
        char path[PATH_SIZE];
        bool good;

        if (path_join(run_dir, PATH_RUNNING_CONFIG, path) == 0)
                return config_load_lenient(path, on_config_error, why, &good);
        admin_fail(why, "the path %s is too long", run_dir);
        return nullptr;
}

char *admin_run_program(char *const *argv, bool *ret_success)
{
        char *environment[] = {CHILD_PATH_VARIABLE, nullptr};
        struct child_run run = {.argv = argv,
                                .env = environment,
                                .limit = span_s(60),
                                .errors = true,
                                .output = config_xcalloc(OUTPUT_MAX, 1),
                                .size = OUTPUT_MAX};
        int error = child_run(&run);

        if (error || run.status == -1)
                text_format(run.output, OUTPUT_MAX, "%s: %s\n", argv[0],
                            error ? strerror(-error) : "timed out after 60 s");
        *ret_success = !error && run.status == 0;
        return run.output;
}

char *admin_run_haven_cli(const char *run_dir, const char *const *words, bool *ret_success)
{
        char program[PATH_SIZE], socket[2 * PATH_SIZE], *argv[CLI_ARGS_MAX + 4] = {program, "-s", socket};

        if (path_find_program("haven", program) != 0)
                text_copy(program, sizeof(program), HAVEN_SBINDIR "/haven");
        text_format(socket, sizeof(socket), "%s/%s", run_dir, PATH_SOCKET);
        for (size_t i = 0; words[i]; i++) {
                assert(i < CLI_ARGS_MAX);
                argv[3 + i] = (char *)words[i];
        }
        return admin_run_program(argv, ret_success);
}
