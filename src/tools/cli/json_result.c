/* Captures the output of a `haven` command in memory files, and wraps it in a JSON object for --json. */
#include "tools/cli/json_result.h"

#include "api/view_json.h"
#include "base/cleanup.h"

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
struct stream_capture {
        int original_fd, memfd;
};

/* the --json result being built; NULL except between cli_result_begin() and cli_result_end() */
static json_t *current_result;
static struct stream_capture stdout_capture, stderr_capture;

static bool capture_open(struct stream_capture *c, int fd)
{
        c->original_fd = fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
        c->memfd = memfd_create("haven-output", MFD_CLOEXEC);
        return c->original_fd != -1 && c->memfd != -1;
}

/* Points `fd` back to its original file. Returns the output that was captured, which the caller frees. */
static char *capture_close(const struct stream_capture *c, int fd)
{
        struct stat st;
        size_t size = fstat(c->memfd, &st) == 0 ? (size_t)st.st_size : 0;
        char *text = calloc(size + 1, 1);

        if (!text || pread(c->memfd, text, size, 0) == -1)
                abort();
        dup2(c->original_fd, fd);
        close(c->original_fd);
        close(c->memfd);
        return text;
}

bool cli_result_begin(void)
{
        if (!capture_open(&stdout_capture, STDOUT_FILENO) || !capture_open(&stderr_capture, STDERR_FILENO)) {
                cli_fail("cannot collect the output for --json: %s; nothing was done", strerror(errno));
                return false;
        }
        dup2(stdout_capture.memfd, STDOUT_FILENO);
        dup2(stderr_capture.memfd, STDERR_FILENO);
        current_result = json_pack("{s:b, s:b}", "ok", 0, "changed", 0);
        return true;
}

bool cli_result_is_capturing(void)
{
        return current_result != nullptr;
}

void cli_result_set(const char *key, json_t *value)
{
        if (current_result)
                json_object_set_new(current_result, key, value);
        else
                json_decref(value);
}

void cli_result_mark_changed(void)
{
        cli_result_set("changed", json_true());
}

enum cli_status cli_result_mark_changed_if_ok(enum cli_status status)
{
        if (status == CLI_OK)
                cli_result_mark_changed();
        return status;
}

void cli_result_end_child_capture(void)
{
        if (!current_result)
                return;
        dup2(stderr_capture.original_fd, STDOUT_FILENO);
        dup2(stderr_capture.original_fd, STDERR_FILENO);
}

void cli_result_print_progress(json_t *object)
{
        if (current_result && json_dumpfd(object, stdout_capture.original_fd, JSON_COMPACT) == 0)
                dprintf(stdout_capture.original_fd, "\n");
        json_decref(object);
}

void cli_print_prompt(FILE *usual, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        if (current_result)
                vdprintf(stderr_capture.original_fd, format, args);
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
                        json_array_append_new(lines, view_json_string(line));
        return lines;
}

/* Sets the members "error" and "code" of the --json result. If the command has not called cli_fail(), the
 * first line of its standard error serves as the error. */
static void set_error_members(enum cli_status status, const json_t *messages)
{
        const char *first = json_string_value(json_array_get(messages, 0));

        if (!json_object_get(current_result, "error"))
                cli_result_set("error",
                               json_string(first ? first : "the command failed; see the member 'text'"));
        /* The member "exit_status" is present for `haven run` and `haven lock`. Their status comes from the
         * user's program or from --conflict-exit-code, so it must not be interpreted as one of haven's own
         * statuses. */
        if ((status == CLI_USAGE || status == CLI_NO_DAEMON) &&
            !json_object_get(current_result, "exit_status"))
                cli_result_set("code", json_string(status == CLI_USAGE ? "usage" : "no-daemon"));
        else if (!json_object_get(current_result, "code"))
                cli_result_set("code", json_string("failed"));
}

enum cli_status cli_result_end(enum cli_status status)
{
        if (!current_result)
                return status;
        fflush(stdout);
        auto_free char *text = capture_close(&stdout_capture, STDOUT_FILENO),
                       *messages = capture_close(&stderr_capture, STDERR_FILENO);
        size_t n = strlen(text);

        fputs(messages, stderr);
        if (n > 0 && text[n - 1] == '\n')
                text[n - 1] = '\0';
        cli_result_set("ok", json_boolean(status == CLI_OK));
        cli_result_set("text", view_json_string(text));
        cli_result_set("messages", split_lines(messages));
        if (status != CLI_OK) {
                set_error_members(status, json_object_get(current_result, "messages"));
        } else {
                json_object_del(current_result, "error");
                json_object_del(current_result, "code");
        }
        cli_print_json(current_result, JSON_COMPACT);
        json_decref(current_result);
        current_result = nullptr;
        return status;
}
