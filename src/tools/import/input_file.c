/* Reads the input files of `haven import`, and normalizes their encoding and line endings. */
#include "tools/import/import.h"

#include "config/parser/source_file.h"
#include "config/parser/unicode.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int line_number_at(const char *bytes, const char *at)
{
        int line = 1;

        for (; bytes < at; bytes++)
                line += *bytes == '\n';
        return line;
}

static void strip_carriage_returns(char *text)
{
        char *to = text;

        for (; *text; text++)
                if (text[0] != '\r' || (text[1] && text[1] != '\n'))
                        *to++ = *text;
        *to = '\0';
}

/* Converts bytes that are not valid UTF-8 from Latin-1, the usual encoding of old configuration files. */
static char *convert_to_utf8(struct import *im, const char *path, char *text)
{
        size_t strange = 0, n;
        const char *first = NULL;
        uint32_t code;

        for (char *c = text; *c; c += n ? n : 1)
                if ((n = unicode_decode_utf8(c, &code)) == 0 && strange++ == 0)
                        first = c;
        if (!first)
                return text;
        import_add_remark(
                im, REMARK_CHANGED, (struct input_location){path, line_number_at(text, first)}, NULL,
                "the file is not valid UTF-8 and was read as Latin-1; check any non-ASCII characters in the "
                "new configuration");
        char *result = arena_alloc(&im->arena, strlen(text) + strange + 1), *to = result;
        for (char *c = text; *c; c += n ? n : 1) {
                n = unicode_decode_utf8(c, &code);
                if (n == 0) {
                        *to++ = (char)(0xc0 | (unsigned char)*c >> 6);
                        *to++ = (char)(0x80 | ((unsigned char)*c & 0x3f));
                } else {
                        memcpy(to, c, n);
                        to += n;
                }
        }
        return result;
}

char *import_read_fd(struct import *im, int fd, const char *name)
{
        char why[SOURCE_REASON_SIZE], *text = config_source_read_fd(fd, why);

        if (!text) {
                import_reject_input(im, (struct input_location){name, 0}, "%s", why);
                return NULL;
        }
        char *copy = arena_strndup(&im->arena, text, strlen(text));
        free(text);
        strip_carriage_returns(copy);
        return convert_to_utf8(im, name, copy);
}

char *import_read_file(struct import *im, const char *path)
{
        if (strcmp(path, "-") == 0)
                return import_read_fd(im, STDIN_FILENO, "standard input");
        /* O_NONBLOCK keeps a FIFO without a writer from blocking the open. */
        int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
        if (fd == -1) {
                import_reject_input(im, (struct input_location){path, 0}, "%s", strerror(errno));
                return NULL;
        }
        char *text = import_read_fd(im, fd, path);
        close(fd);
        return text;
}
