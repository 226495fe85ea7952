/* Keeps the process-wide list of problems, which the main thread includes in each status message. */
#include "resource/mirror/problems.h"

#include "base/text.h"

#include <pthread.h>
#include <stdarg.h>
#include <string.h>

static struct {
        pthread_mutex_t lock;
        size_t count;
        struct mirror_problem problem[MIRROR_PROBLEMS];
} current = {.lock = PTHREAD_MUTEX_INITIALIZER};

static size_t find(const char *code)
{
        size_t i = 0;

        while (i < current.count && strcmp(current.problem[i].code, code) != 0)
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
        text_cut(p.cause);
        text_clean(p.cause);
        text_copy(p.code, sizeof(p.code), code);
        pthread_mutex_lock(&current.lock);
        size_t i = find(code);
        if (i < MIRROR_PROBLEMS) {
                current.problem[i] = p;
                current.count += i == current.count;
        }
        pthread_mutex_unlock(&current.lock);
}

void mirror_problem_clear(const char *code)
{
        pthread_mutex_lock(&current.lock);
        size_t i = find(code);
        if (i < current.count)
                current.problem[i] = current.problem[--current.count];
        pthread_mutex_unlock(&current.lock);
}

void mirror_problems_report(struct mirror_said *s)
{
        pthread_mutex_lock(&current.lock);
        s->problem_count = current.count;
        memcpy(s->problem, current.problem, current.count * sizeof(current.problem[0]));
        pthread_mutex_unlock(&current.lock);
}
