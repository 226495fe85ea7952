/* Colours, columns and short phrases that the text output of several commands shares. */
#include "api/print.h"

#include "base/duration.h"
#include "base/text.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

static const char *const style_escapes[] = {"", "\033[32m", "\033[33m", "\033[1;31m", "\033[1m"};

static const struct {
        const char *state;
        enum text_style tint;
} state_styles[] = {
        {"online", STYLE_GOOD},    {"standby", STYLE_WARN}, {"offline", STYLE_BAD},
        {"leaving", STYLE_WARN},   {"started", STYLE_GOOD}, {"starting", STYLE_WARN},
        {"stopping", STYLE_WARN},  {"stopped", STYLE_NONE}, {"failed", STYLE_BAD},
        {"blocked", STYLE_BAD},    {"up", STYLE_GOOD},      {"late", STYLE_WARN},
        {"one-way-in", STYLE_BAD}, {"down", STYLE_BAD},     {"one-way-out", STYLE_BAD},
        {"waiting", STYLE_WARN},   {"unknown", STYLE_WARN},
};

enum text_style print_style_for_state(const char *state)
{
        for (size_t i = 0; i < ARRAY_SIZE(state_styles); i++)
                if (strcmp(state, state_styles[i].state) == 0)
                        return state_styles[i].tint;
        return STYLE_NONE;
}

const char *print_role_label(const char *role)
{
        return strcmp(role, "leads") == 0 ? "primary" : strcmp(role, "follows") == 0 ? "replica" : role;
}

const char *print_sync_mode_label(const struct view_replica *replica)
{
        if (strcmp(replica->role, "leads") == 0)
                return "";
        if (replica->counts)
                return replica->never_promoted ? ", synchronous, never promoted" : ", synchronous";
        return replica->asynchronous ? ", asynchronous" : ", not synchronous";
}

void print_styled(const struct styled_output *out, enum text_style tint, const char *text)
{
        if (out->colour && tint != STYLE_NONE)
                fputs(style_escapes[tint], out->to);
        text_print_sanitized(out->to, text);
        if (out->colour && tint != STYLE_NONE)
                fputs("\033[0m", out->to);
}

__attribute__((format(printf, 2, 0))) static void print_text_va(FILE *to, const char *format, va_list args)
{
        char *text;

        if (vasprintf(&text, format, args) == -1)
                abort();
        text_print_sanitized(to, text);
        free(text);
}

void print_text(FILE *to, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        print_text_va(to, format, args);
        va_end(args);
}

void print_line(FILE *to, int indent, const char *format, ...)
{
        va_list args;

        fprintf(to, "%*s", indent, "");
        va_start(args, format);
        print_text_va(to, format, args);
        va_end(args);
        fputc('\n', to);
}

void print_line_end(FILE *to, const char *separator, const char *text)
{
        print_line(to, 0, "%s%s", text[0] ? separator : "", text);
}

void print_spaces(const struct styled_output *out, int n)
{
        fprintf(out->to, "%*s", n > 0 ? n : 0, "");
}

void print_cell(const struct styled_output *out, enum text_style tint, const char *text, int width)
{
        print_styled(out, tint, text);
        print_spaces(out, MAX(width - (int)strlen(text) + 2, 1)); /* A longer text still ends in a space. */
}

void print_heading(const struct styled_output *out, const char *text)
{
        print_styled(out, STYLE_HEADING, text);
        fputc('\n', out->to);
}

int print_widen_column(int width, const char *text)
{
        int n = (int)strlen(text);

        return n > width ? n : width;
}

const char *view_format_age(int64_t us, char text[static AGE_TEXT_SIZE])
{
        return duration_format(span_us(us), text);
}

const char *print_format_last_heartbeat(int64_t silent_us, char *text, size_t size)
{
        char age[AGE_TEXT_SIZE];

        if (silent_us < 0)
                text_copy(text, size, "no heartbeat received");
        else
                snprintf(text, size, "last heartbeat %s ago", view_format_age(silent_us, age));
        return text;
}
