/* Maps the operation names in requests to their handlers in haven-mirror. */
#include "resource/mirror/request/request.h"

#include "base/text.h"
#include "resource/mirror/integrity/repair.h"
#include "resource/mirror/request/list.h"
#include "resource/mirror/request/verify.h"
#include "resource/mirror/request/wait.h"
#include "resource/mirror/trash/requests.h"

#include <string.h>

static const struct {
        const char *name;
        request_operation_fn *run;
} operations[] = {
        {"content", repair_handle_content_request}, {"list", request_handle_list},
        {"verify", request_handle_verify},          {"wait", request_handle_wait},
        {"deleted", trash_handle_list_request},     {"fetch-deleted", trash_handle_fetch_request},
        {"restore", trash_handle_restore_request},  {"restore-quarantined", trash_handle_restore_request},
        {"quarantined", trash_handle_list_request}, {"discard", trash_handle_discard_request},
};

request_operation_fn *request_find_operation(const char *name)
{
        for (size_t i = 0; i < ARRAY_SIZE(operations); i++)
                if (strcmp(operations[i].name, name) == 0)
                        return operations[i].run;
        return NULL;
}
