/* Maps the operation names in requests to their handlers in haven-mirror. */
#include "resource/mirror/request/request.h"

#include "base/text.h"
#include "resource/mirror/trash/requests.h"
#include "resource/mirror/request/list.h"
#include "resource/mirror/integrity/repair.h"
#include "resource/mirror/request/verify.h"
#include "resource/mirror/request/wait.h"

#include <string.h>

static const struct {
        const char *name;
        request_operation_fn *run;
} operations[] = {
        {"content", repair_serve_content},  {"list", list_serve},
        {"verify", verify_serve},           {"wait", wait_serve},
        {"deleted", deleted_serve_list},    {"fetch-deleted", deleted_serve_fetch},
        {"restore", deleted_serve_restore},
};

request_operation_fn *request_find_operation(const char *name)
{
        for (size_t i = 0; i < COUNT(operations); i++)
                if (strcmp(operations[i].name, name) == 0)
                        return operations[i].run;
        return NULL;
}
