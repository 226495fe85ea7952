/* Validates the contents of a password or token file and extracts its first line. */
#include "base/secret.h"

#include "base/parse.h"

#include <assert.h>
#include <string.h>

const char *secret_extract_first_line(char *text, size_t n, size_t size)
{
        assert(n < size);
        text[n] = '\0';
        size_t mark = encoding_bom_size(text), end = strcspn(text, "\r\n");

        if (encoding_is_utf16(text, n))
                return "is encoded in UTF-16; save it as UTF-8";
        if (end < n && text[end] == '\0')
                return "contains a NUL byte and is not a text file; write the secret as text on the first line";
        if (end == n && n == size - 1)
                return "has a first line that is too long for a secret; check that this is the right file";
        if (end == mark)
                return "is empty or begins with an empty line; write the secret on the first line";
        memmove(text, text + mark, end - mark);
        text[end - mark] = '\0';
        return nullptr;
}
