/* Reads and parses the credentials file. */
#include "net/cloud/helper/credentials.h"

#include "base/file.h"
#include "base/parse.h"
#include "base/redact.h"
#include "base/text.h"

#include <errno.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>

#define CA_FILE_SIZE_MAX ((size_t)1 << 20)
#define TRIM_CHARACTERS  " \t\"'"

/* Returns the value of a line NAME=VALUE, or the whole line if it has no name. */
static const char *get_line_value(const char *line, size_t *ret_length)
{
        const char *end = line + strcspn(line, "\r\n"), *sign = memchr(line, '=', (size_t)(end - line));
        const char *value = sign ? sign + 1 : line;

        value += strspn(value, TRIM_CHARACTERS);
        while (end > value && strchr(TRIM_CHARACTERS, end[-1]))
                end--;
        *ret_length = (size_t)(end - value);
        return value;
}

static const char *first_line(const struct credentials *c)
{
        return c->text + encoding_bom_size(c->text);
}

static const char *next_line(const char *line)
{
        line += strcspn(line, "\r\n");
        return line + strspn(line, "\r\n");
}

static void register_secrets_for_redaction(const struct credentials *c)
{
        for (const char *line = first_line(c); *line; line = next_line(line)) {
                size_t length;
                const char *value = get_line_value(line, &length);
                redact_add_secret(value, length);
                redact_add_secret(line, strcspn(line, "\r\n"));
        }
}

static void load_secrets(struct credentials *c, const char *path)
{
        struct stat st;
        ssize_t n = stat(path, &st) < 0    ? -errno
                    : !S_ISREG(st.st_mode) ? -EINVAL
                                           : file_read(path, c->text, sizeof(c->text) - 1);

        if (n < 0)
                text_format(c->file_error, sizeof(c->file_error), "cannot read the credentials file %s: %s",
                            path, n == -EINVAL ? "not a regular file" : strerror((int)-n));
        else if (st.st_mode & (S_IRWXG | S_IRWXO))
                text_format(c->file_error, sizeof(c->file_error),
                            "other users have access to the credentials file %s; set its mode to 0600", path);
        else if (encoding_is_utf16(c->text, (size_t)n))
                text_format(c->file_error, sizeof(c->file_error),
                            "the credentials file %s is encoded in UTF-16; save it as UTF-8", path);
        c->size = n > 0 ? (size_t)n : 0;
        c->text[c->size] = '\0';
        register_secrets_for_redaction(c);
}

static void load_ca(struct credentials *c, const char *path)
{
        c->ca = malloc(CA_FILE_SIZE_MAX);
        ssize_t n = c->ca ? file_read(path, c->ca, CA_FILE_SIZE_MAX) : -ENOMEM;

        if (n <= 0)
                text_format(c->error, sizeof(c->error), "cannot read the CA file %s: %s", path,
                            n < 0 ? strerror((int)-n) : "the file is empty");
        c->ca_size = n > 0 ? (size_t)n : 0;
}

void credentials_load(struct credentials *c, const struct cloud_account_settings *account)
{
        if (account->credentials[0])
                load_secrets(c, account->credentials);
        if (account->ca[0])
                load_ca(c, account->ca);
}

void credentials_save_or_restore(struct credentials *c, struct cloud_session *session)
{
        if (!c->file_error[0]) {
                memcpy(session->file, c->text, sizeof(session->file));
        } else if (session->file[0]) {
                memcpy(c->text, session->file, sizeof(c->text));
                c->size = strlen(c->text);
                register_secrets_for_redaction(c);
        } else {
                text_copy(c->error, sizeof(c->error), c->file_error);
        }
}

bool credentials_find(const struct credentials *c, const char *name, char value[static CREDENTIAL_VALUE_SIZE])
{
        size_t n = strlen(name), length;

        for (const char *line = first_line(c); *line; line = next_line(line)) {
                const char *word = line + strspn(line, " \t");
                word += text_starts_with(word, "export ") ? 7 : 0;
                if (strncasecmp(word, name, n) != 0 || word[n + strspn(word + n, " \t")] != '=')
                        continue;
                const char *found = get_line_value(word, &length);
                text_format(value, CREDENTIAL_VALUE_SIZE, "%.*s", (int)length, found);
                return length > 0;
        }
        return false;
}
