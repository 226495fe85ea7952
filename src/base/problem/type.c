/* Defines the types of problems.def, and finds them by their codes. */
#include "base/problem/types.h"

#include "base/text.h"

#include <stdlib.h>
#include <string.h>

#define CAUSES(...) ((const struct problem_type *const[]){__VA_ARGS__, nullptr})
#define PROBLEM(name, code, severity, effect, incident, excuse, ...)                                         \
        const struct problem_type name = {                                                                   \
                code,       SEVERITY_##severity, EFFECT_##effect, INCIDENT_##incident, EXCUSE_##excuse,      \
                __VA_ARGS__};
#include "base/problem/problems.def"
#undef PROBLEM

const struct problem_type *const problem_types[] = {
#define PROBLEM(name, ...) &(name),
#include "base/problem/problems.def"
        nullptr};

const struct problem_type problem_any_unfit = {.code = "", .effect = EFFECT_UNFIT};

static int compare_code(const void *code, const void *item)
{
        return strcmp(code, (*(const struct problem_type *const *)item)->code);
}

const struct problem_type *problem_type_of(const char *code)
{
        static const struct problem_type unknown = {.code = "", .remedy = ""};
        const struct problem_type *const *found =
                bsearch(code, problem_types, ARRAY_SIZE(problem_types) - 1, sizeof(void *), compare_code);

        return found ? *found : &unknown;
}

bool problem_type_disqualifies(const struct problem_type *type)
{
        return type->effect == EFFECT_UNFIT || type->effect == EFFECT_UNFIT_AT_ONCE;
}
