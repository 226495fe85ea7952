/* Colours, columns and short phrases that the text output of several commands shares. */
#include "api/print.h"

#include "base/duration.h"
#include "base/text.h"

#include <string.h>

static const char *const tint_start[] = {"", "\033[32m", "\033[33m", "\033[1;31m", "\033[1m"};

static const struct {
        const char *state;
        enum tint tint;
} state_tints[] = {
        {"online", TINT_GOOD},    {"standby", TINT_WARN},  {"offline", TINT_BAD},     {"leaving", TINT_WARN},
        {"started", TINT_GOOD},   {"starting", TINT_WARN}, {"stopping", TINT_WARN},   {"stopped", TINT_NONE},
        {"failed", TINT_BAD},     {"blocked", TINT_BAD},   {"up", TINT_GOOD},         {"late", TINT_WARN},
        {"one-way-in", TINT_BAD}, {"down", TINT_BAD},      {"one-way-out", TINT_BAD}, {"waiting", TINT_WARN},
        {"unknown", TINT_WARN},
};

enum tint tint_of(const char *state)
{
        for (size_t i = 0; i < COUNT(state_tints); i++)
                if (strcmp(state, state_tints[i].state) == 0)
                        return state_tints[i].tint;
        return TINT_NONE;
}

const char *role_text(const char *role)
{
        return strcmp(role, "leads") == 0 ? "primary" : strcmp(role, "follows") == 0 ? "replica" : role;
}

const char *synchronous_text(const struct view_copy *c)
{
        if (strcmp(c->role, "leads") == 0)
                return "";
        if (c->counts)
                return c->never_promoted ? ", synchronous, never promoted" : ", synchronous";
        return c->asynchronous ? ", asynchronous" : ", not synchronous";
}

void print_tinted(const struct page *p, enum tint tint, const char *text)
{
        if (p->colour && tint != TINT_NONE)
                fputs(tint_start[tint], p->to);
        text_print(p->to, text);
        if (p->colour && tint != TINT_NONE)
                fputs("\033[0m", p->to);
}

void print_blanks(const struct page *p, int n)
{
        fprintf(p->to, "%*s", n > 0 ? n : 0, "");
}

void print_cell(const struct page *p, enum tint tint, const char *text, int width)
{
        print_tinted(p, tint, text);
        print_blanks(p, width - (int)strlen(text) + 2);
}

void print_head(const struct page *p, const char *text)
{
        print_tinted(p, TINT_HEAD, text);
        fputc('\n', p->to);
}

int wider(int width, const char *text)
{
        int n = (int)strlen(text);

        return n > width ? n : width;
}

const char *age_format(int64_t us, char text[static AGE_TEXT])
{
        return duration_readable(span_us(us), text);
}

const char *heard_text(int64_t silent_us, char *text, size_t size)
{
        char age[AGE_TEXT];

        if (silent_us < 0)
                text_copy(text, size, "no heartbeat received");
        else
                snprintf(text, size, "last heartbeat %s ago", age_format(silent_us, age));
        return text;
}
