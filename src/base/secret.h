/* Extracts a password or token from the contents of a secret file. The secret is the first line, regardless
 * of the byte-order mark and line ending that an editor has added. */
#pragma once

#include <stddef.h>

/* Reduces `text` to its first line, without byte-order mark and line ending. `text` is a buffer of `size`
 * bytes that holds `n` bytes of the file, and `n` must be less than `size`. Returns NULL on success.
 * Otherwise returns an error message that continues a sentence about the file, such as "is encoded in UTF-16;
 * save it as UTF-8". */
const char *secret_extract_first_line(char *text, size_t n, size_t size);
