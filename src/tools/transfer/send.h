/* The sending side of a transfer (stage.h). */
#pragma once

#include "tools/transfer/stage.h"

/* Passes the contents of the `wanted` paths to `send`, in pieces of up to 1 MiB. Refuses a path that is no file of `tree`.
 * If `send` fails, it must write the reason to `why`. */
bool file_transfer_send(const json_t *tree, const json_t *wanted,
                        bool (*send)(const void *bytes, size_t n, void *user), void *user,
                        char why[static FILE_TRANSFER_ERROR_SIZE]);
