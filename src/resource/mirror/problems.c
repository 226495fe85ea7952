/* Keeps the process-wide list of problems, which the main thread includes in each status message. */
#include "resource/mirror/problems.h"

#include "base/text.h"
#include "resource/mirror/lock.h"

#include <stdarg.h>
#include <string.h>

static struct {
        pthread_mutex_t lock;
        size_t count;
        struct mirror_problem problem[MIRROR_PROBLEMS_MAX];
} active_problems = {.lock = PTHREAD_MUTEX_INITIALIZER};

static size_t find_problem(const char *code)
{
        size_t i = 0;

        while (i < active_problems.count && strcmp(active_problems.problem[i].code, code) != 0)
                i++;
        return i;
}

void mirror_problem_set(const char *code, const char *format, ...)
{
        struct mirror_problem p;
        va_list args;

        va_start(args, format);
        vsnprintf(p.cause, sizeof(p.cause), format, args);
        va_end(args);
        text_trim_partial_utf8(p.cause);
        text_sanitize(p.cause);
        text_copy(p.code, sizeof(p.code), code);
        LOCK_SCOPE(&active_problems.lock);
        size_t i = find_problem(code);
        if (i < MIRROR_PROBLEMS_MAX) {
                active_problems.problem[i] = p;
                active_problems.count += i == active_problems.count;
        }
}

void mirror_problem_clear(const char *code)
{
        LOCK_SCOPE(&active_problems.lock);
        size_t i = find_problem(code);
        if (i < active_problems.count)
                active_problems.problem[i] = active_problems.problem[--active_problems.count];
}

bool mirror_problem_get(const char *code, char *cause, size_t size)
{
        LOCK_SCOPE(&active_problems.lock);
        size_t i = find_problem(code);
        bool found = i < active_problems.count;
        if (found)
                text_copy(cause, size, active_problems.problem[i].cause);
        return found;
}

void mirror_problems_report(struct mirror_status *s)
{
        LOCK_SCOPE(&active_problems.lock);
        s->problem_count = active_problems.count;
        memcpy(s->problem, active_problems.problem,
               active_problems.count * sizeof(active_problems.problem[0]));
}
