/* Validation and masking that apply to every URL in the configuration. */
#pragma once

#include "base/redact.h"

#include <stddef.h>
#include <stdio.h>

/* Prints the first `length` bytes of a URL, which may be invalid, without its password, query and fragment. A
 * user name without a password is hidden too, because it is usually a token. With `hide_path`, the path is a
 * secret as well. */
void url_print_masked(const char *url, size_t length, bool hide_path, FILE *to);

/* Validates the host and the port of a URL. `rest` follows the "://". Returns false with the reason in
 * `why`. */
bool url_host_is_valid(const char *rest, char *why, size_t size);
