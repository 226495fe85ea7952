/* Captures the output of a `haven` command in memory files, and wraps it in a JSON object for --json. */
#include "tools/cli/json_result.h"

#include "api/view_json.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

/* One captured stream. The descriptor itself is redirected, so that the output of child processes is captured
 * too. */
struct capture {
        int original, memory;
};

static json_t *result; /* NULL while no result is open */
static struct capture out, err;

static bool capture_open(struct capture *c, int fd)
{
        c->original = fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
        c->memory = memfd_create("haven-output", MFD_CLOEXEC);
        return c->original != -1 && c->memory != -1;
}

/* Restores the descriptor. Returns the collected text, which the caller frees. */
static char *capture_close(const struct capture *c, int fd)
{
        struct stat st;
        size_t size = fstat(c->memory, &st) == 0 ? (size_t)st.st_size : 0;
        char *text = calloc(size + 1, 1);

        if (!text || pread(c->memory, text, size, 0) == -1)
                abort();
        dup2(c->original, fd);
        close(c->original);
        close(c->memory);
        return text;
}

bool result_begin(void)
{
        if (!capture_open(&out, STDOUT_FILENO) || !capture_open(&err, STDERR_FILENO)) {
                cli_fail("cannot collect the output for --json: %s; nothing was done", strerror(errno));
                return false;
        }
        dup2(out.memory, STDOUT_FILENO);
        dup2(err.memory, STDERR_FILENO);
        result = json_pack("{s:b, s:b}", "ok", 0, "changed", 0);
        return true;
}

bool result_is_open(void)
{
        return result != NULL;
}

void result_set(const char *key, json_t *value)
{
        if (result)
                json_object_set_new(result, key, value);
        else
                json_decref(value);
}

void result_changed(void)
{
        result_set("changed", json_true());
}

enum cli_status result_changed_if_done(enum cli_status status)
{
        if (status == CLI_DONE)
                result_changed();
        return status;
}

void result_leave(void)
{
        if (!result)
                return;
        dup2(err.original, STDOUT_FILENO);
        dup2(err.original, STDERR_FILENO);
}

void result_progress(json_t *object)
{
        if (result && json_dumpfd(object, out.original, JSON_COMPACT) == 0)
                dprintf(out.original, "\n");
        json_decref(object);
}

void result_prompt(FILE *usual, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        if (result)
                vdprintf(err.original, format, args);
        else
                vfprintf(usual, format, args);
        va_end(args);
        fflush(usual);
}

static json_t *split_lines(char *text)
{
        json_t *lines = json_array();

        for (const char *line; (line = strsep(&text, "\n"));)
                if (*line)
                        json_array_append_new(lines, text_to_json(line));
        return lines;
}

/* Sets the members "error" and "code". If the command has not called cli_fail(), the first line of its
 * standard error serves as the error. */
static void describe_failure(enum cli_status status, const json_t *messages)
{
        const char *first = json_string_value(json_array_get(messages, 0));

        if (!json_object_get(result, "error"))
                result_set("error", json_string(first ? first : "the command failed; see the member 'text'"));
        /* The member "exit_status" is present for `haven run` and `haven lock`. Their status comes from the
         * user's program or from --conflict-exit-code, so it must not be interpreted as one of haven's own
         * statuses. */
        if ((status == CLI_USAGE || status == CLI_NO_DAEMON) && !json_object_get(result, "exit_status"))
                result_set("code", json_string(status == CLI_USAGE ? "usage" : "no-daemon"));
        else if (!json_object_get(result, "code"))
                result_set("code", json_string("failed"));
}

enum cli_status result_end(enum cli_status status)
{
        if (!result)
                return status;
        fflush(stdout);
        char *text = capture_close(&out, STDOUT_FILENO), *messages = capture_close(&err, STDERR_FILENO);
        size_t n = strlen(text);

        fputs(messages, stderr);
        if (n > 0 && text[n - 1] == '\n')
                text[n - 1] = '\0';
        result_set("ok", json_boolean(status == CLI_DONE));
        result_set("text", text_to_json(text));
        result_set("messages", split_lines(messages));
        if (status != CLI_DONE) {
                describe_failure(status, json_object_get(result, "messages"));
        } else {
                json_object_del(result, "error");
                json_object_del(result, "code");
        }
        json_dumpf(result, stdout, JSON_COMPACT);
        putchar('\n');
        json_decref(result);
        result = NULL;
        free(text);
        free(messages);
        return status;
}
