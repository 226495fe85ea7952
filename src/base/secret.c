#include "base/secret.h"

#include <assert.h>
#include <string.h>

#define MARK "\xef\xbb\xbf" /* as Windows puts it before UTF-8 */

const char *secret_line(char *text, size_t n, size_t size)
{
        assert(n < size);
        text[n] = '\0';
        size_t mark = strncmp(text, MARK, strlen(MARK)) == 0 ? strlen(MARK) : 0, end = strcspn(text, "\r\n");

        if (n >= 2 && (memcmp(text, "\xff\xfe", 2) == 0 || memcmp(text, "\xfe\xff", 2) == 0))
                return "is encoded in UTF-16; save it as UTF-8";
        if (end < n && text[end] == '\0')
                return "contains a NUL byte and is not a text file; write the secret as text on the first line";
        if (end == n && n == size - 1)
                return "has a first line that is too long for a secret; check that this is the right file";
        if (end == mark)
                return "is empty or begins with an empty line; write the secret on the first line";
        memmove(text, text + mark, end - mark);
        text[end - mark] = '\0';
        return NULL;
}
