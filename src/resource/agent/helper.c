/* Prints the exit reasons, events and problems of haven's agent-like helper programs in the format that
 * haven-core parses. */
#include "resource/agent/helper.h"

#include "base/directory.h"
#include "base/text.h"
#include "resource/agent/agent.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

void agent_fail(int status, const char *format, ...)
{
        char text[1024];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        fprintf(stderr, "ocf-exit-reason:%s\n", text_sanitize(text));
        exit(status);
}

const char *agent_get_parameter(const char *name)
{
        const char *value = getenv(name);

        return value ? value : "";
}

void agent_log_event(const char *format, ...)
{
        char text[1024];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        printf("haven-event:%s\n", text_sanitize(text));
        fflush(stdout);
}

void agent_report_problem(const char *code, const char *node, const char *format, ...)
{
        char text[512];
        va_list args;

        va_start(args, format);
        text_abridge_vformat(text, sizeof(text), format, args);
        va_end(args);
        printf("haven-problem:%s:%s:%s\n", code, node, text_sanitize(text));
        fflush(stdout);
}

void agent_exit_degraded(const char *code, const char *format, ...)
{
        char text[512];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        agent_report_problem(code, "", "%s", text);
        agent_fail(AGENT_DEGRADED, "%s", text);
}

bool agent_make_directories(const char *path)
{
        struct stat st;

        if (stat(path, &st) == 0 && S_ISDIR(st.st_mode))
                return false;
        directory_create_parents(path);
        if (mkdir(path, 0755) == 0)
                return true;
        agent_fail(AGENT_INVALID_ARGUMENTS, "cannot create directory %s: %s", path,
                   errno == EEXIST ? "a file with this name exists and is not a directory" : strerror(errno));
}
