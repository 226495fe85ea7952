/* Heuristics that find passwords and tokens in settings, URLs, option lists and command lines. */
#include "config/output/secret.h"

#include "base/cleanup.h"
#include "base/parse.h"
#include "base/system/memory_file.h"
#include "base/text.h"
#include "config/output/print_internal.h"
#include "config/parser/syntax_tree.h"
#include "config/resource/mirror.h"

#include <stdlib.h>
#include <string.h>

#define SECRET_PART_LENGTH_MIN 8
#define QUOTES                 "'\"\\"

typedef void mask_fn(const char *text, FILE *to);

static void mask_whole_text(const char *text, FILE *to)
{
        fputs(text[0] ? REDACT_PLACEHOLDER : "\"\"", to);
}

/* Masks the value in NAME=VALUE, or in a header of the form "Name: value". */
static void mask_pair_value(const char *text, FILE *to)
{
        size_t name = strcspn(text, "=:");

        fprintf(to, "%.*s%s" REDACT_PLACEHOLDER, (int)name, text, text[name] == ':' ? ": " : "=");
}

static void mask_url_credentials(const char *text, FILE *to)
{
        url_print_masked(text, strlen(text), false, to);
}

/* Masks the password in sip:USER:PASSWORD@HOST. */
static void mask_sip_password(const char *text, FILE *to)
{
        const char *user = strchr(text, ':'), *colon = user ? strchr(user + 1, ':') : nullptr;
        const char *at = colon ? strrchr(colon, '@') : nullptr;

        if (at)
                fprintf(to, "%.*s" REDACT_PLACEHOLDER "%s", (int)(colon + 1 - text), text, at);
        else
                fputs(text, to);
}

static void mask_url_path(const char *text, FILE *to)
{
        url_print_masked(text, strlen(text), true, to);
}

bool secret_is_sensitive_name(const char *name)
{
        static const char *const names[] = {"pass",   "secret",  "token",   "pwd",        "community",
                                            "apikey", "api_key", "api-key", "access_key", "access-key"};

        for (size_t i = 0; i < ARRAY_SIZE(names); i++)
                if (strcasestr(name, names[i]))
                        return true;
        return false;
}

/* Returns the length of NAME if the text starts with "NAME=" and the name indicates a secret, otherwise 0. */
static size_t secret_option_name_length(const char *text)
{
        char name[64];
        size_t n = strcspn(text, "=,;& \t");

        snprintf(name, sizeof(name), "%.*s", (int)n, text);
        return text[n] == '=' && secret_is_sensitive_name(name) ? n : 0;
}

/* Masks a list of options such as "username=app,password=secret", or a URL with a login. Everything after the
 * first secret is hidden, because a password may itself contain the separator. */
static void mask_options(const char *text, FILE *to)
{
        while (*text) {
                size_t n = secret_option_name_length(text), length = strcspn(text, "=,;&? \t");
                const char *host = memmem(text, length, "://", 3), *at = host ? strchr(host, '@') : nullptr;
                const char *colon = at ? memchr(host + 3, ':', (size_t)(at - host - 3)) : nullptr;
                if (n > 0 || colon) {
                        fprintf(to, "%.*s" REDACT_PLACEHOLDER, (int)(colon ? (size_t)(colon - text) : n) + 1,
                                text);
                        return;
                }
                length += text[length] != '\0';
                fprintf(to, "%.*s", (int)length, text);
                text += length;
        }
}

static char *masked_copy(mask_fn *hide, const char *text)
{
        char *result = nullptr;
        size_t size;
        FILE *to = memory_stream_open(&result, &size);

        hide(text, to);
        fclose(to);
        return result;
}

char *secret_mask_parameter(const char *name, const char *value)
{
        return secret_is_sensitive_name(name) ? config_xstrdup(REDACT_PLACEHOLDER)
                                              : masked_copy(mask_options, value);
}

/* Returns true if the command-line option at `option` (`n` bytes long) probably takes a secret as its
 * argument, as --password and --auth-token do. `value` is that argument. A number after -p is taken to be a
 * port, not a password. */
static bool option_takes_secret(const char *option, size_t n, const char *value)
{
        char name[64];

        snprintf(name, sizeof(name), "%.*s", (int)n, option);
        if (name[0] == '-' && name[1] == '-' && secret_is_sensitive_name(name))
                return true;
        /* Nagios plugins use -p PASSWORD (or a port), -C COMMUNITY (or a number of days) and -a
         * USER:PASSWORD. ipmitool uses -P, and curl uses -u. */
        size_t number = strspn(value, "0123456789"), length = strcspn(value, " \t");
        bool login = memchr(value, ':', length) != nullptr;
        return number < length && !strchr(name, ',') &&
               (text_list_contains("-p,-P,-C", name) || (login && text_list_contains("-a,-u,--user", name)));
}

/* Returns the offset of a secret within an argument, or 0 if there is none. Recognizes -pPASSWORD,
 * --password=PASSWORD, PGPASSWORD=PASSWORD, and headers such as 'Authorization: ...'. */
static size_t find_secret_offset(const char *word, size_t n)
{
        size_t name = strcspn(word, "=:/ \t");
        char text[64];

        if (n > 2 && word[0] == '-' && word[1] == 'p' && strspn(word + 2, "0123456789") < n - 2)
                return 2;
        snprintf(text, sizeof(text), "%.*s", (int)name, word);
        if (word[name] == '=' &&
            (secret_is_sensitive_name(text) || option_takes_secret(word, name, word + name + 1)))
                return name + 1;
        return word[name] == ':' && (secret_is_sensitive_name(text) || strcasecmp(text, "Authorization") == 0)
                       ? name + 1
                       : 0;
}

/* Returns the end of a command-line argument, which may contain quoted spaces. If a quote is not closed, it
 * is taken to end an enclosing string, as in sh -c '...', and the argument ends at the first space. */
static const char *find_argument_end(const char *word)
{
        bool in_single = false, in_double = false;

        for (const char *at = word;; at++) {
                if (!in_single && !in_double && strchr(" \t", *at))
                        return at;
                if (*at == '\0')
                        return word + strcspn(word, " \t");
                in_single ^= *at == '\'';
                in_double ^= *at == '"';
        }
}

/* Prints an argument, and masks the secrets in it if it contains a URL. */
static void mask_url_argument(const char *word, size_t n, FILE *to)
{
        const char *scheme_end = memmem(word, n, "://", 3);
        size_t length = n;

        while (scheme_end && strchr(QUOTES, word[length - 1]))
                length--;
        if (scheme_end)
                url_print_masked(word, length, false, to);
        else
                length = 0;
        fprintf(to, "%.*s", (int)(n - length), word + length);
}

/* Masks everything in a command line that looks like a password. The words of a quoted script, as in sh -c
 * '...', are examined too. */
static void mask_arguments(const char *text, FILE *to)
{
        bool secret = false; /* The next argument is a secret. */

        while (*text) {
                const char *word = text + strspn(text, " \t"), *bare = word + strspn(word, QUOTES);
                size_t n = strcspn(bare, " \t"), offset = find_secret_offset(bare, n);

                fprintf(to, "%.*s", (int)(word - text), text);
                if (*word && (secret || offset > 0)) {
                        fprintf(to, "%.*s" REDACT_PLACEHOLDER, secret ? 0 : (int)(bare + offset - word),
                                word);
                        text = find_argument_end(word);
                        secret = false;
                        continue;
                }
                text = bare + n;
                secret = option_takes_secret(bare, n, text + strspn(text, " \t"));
                mask_url_argument(word, (size_t)(text - word), to);
        }
}

char *secret_mask_stray_token(const char *setting, const char *word)
{
        return masked_copy(secret_is_sensitive_name(setting) ? mask_whole_text : mask_arguments, word);
}

static mask_fn *select_mask_function(const struct config_setting *setting)
{
        if (TEXT_IS_ONE_OF(setting->name, "password", "secret", "send", "body"))
                return mask_whole_text;
        if (strcmp(setting->name, "header") == 0 || setting->type == &value_type_environment)
                return mask_pair_value;
        if (strcmp(setting->name, "options") == 0)
                return mask_options;
        if (strcmp(setting->section, "alert webhook") == 0 && strcmp(setting->name, "url") == 0)
                return mask_url_path; /* With many services, the URL's path is the credential. */
        if (setting->type == &value_type_allocated_url || setting->type == &value_type_url ||
            setting->type == &value_type_endpoints || setting->type == &value_type_mail_server)
                return mask_url_credentials;
        if (setting->type == &value_type_sip_uri)
                return mask_sip_password;
        return setting->type == &value_type_command || setting->type == &value_type_mirror_command
                       ? mask_arguments
                       : nullptr;
}

/* Copies one value in the format of config_print_quoted() to `raw`, without quotes and escapes. Returns the
 * text that follows the value. */
static const char *unquote_value(const char *text, char *raw)
{
        bool quoted = *text == '"';

        for (text += quoted; *text && (quoted ? *text != '"' : !strchr(",}", *text)); text++) {
                bool escaped = quoted && *text == '\\';
                text += escaped;
                *raw++ = escaped && *text == 'n' ? '\n' : escaped && *text == 't' ? '\t' : *text;
        }
        *raw = '\0';
        return text + (quoted && *text == '"');
}

char *secret_mask_raw_value(const struct config_setting *setting, const char *value)
{
        mask_fn *hide = select_mask_function(setting);

        bool is_url = hide == mask_url_credentials || (hide == mask_url_path && !strstr(value, "://"));
        if (!hide || (hide == mask_pair_value && !strpbrk(value, "=:")) || (is_url && !strpbrk(value, "@?")))
                return config_xstrdup(value);
        return masked_copy(hide, value);
}

char *secret_mask_setting(const struct config_setting *setting, const char *text)
{
        mask_fn *hide = select_mask_function(setting);
        char *result = nullptr, *raw;
        size_t size;

        if (!hide)
                return config_xstrdup(text);
        FILE *to = memory_stream_open(&result, &size);
        raw = config_xcalloc(strlen(text) + 1, 1);
        while (*text) {
                if (setting->is_list && strchr("{}, ", *text)) {
                        fputc(*text++, to);
                        continue;
                }
                text = unquote_value(text, raw);
                auto_free char *hidden = masked_copy(hide, raw);
                if (strstr(hidden, REDACT_PLACEHOLDER))
                        /* Print without quotes, so that the parser rejects the masked value if this output is
                         * loaded. */
                        fputs(hidden, to);
                else
                        config_print_quoted(raw, to);
        }
        fclose(to);
        free(raw);
        return result;
}

/* Masking a whole configuration. */

static char *copy_value(const struct config_line *line)
{
        return config_xasprintf("%.*s", (int)(line->text + line->length - line->value), line->value);
}

/* Prints a parameter of an OCF agent with its secret masked. Returns false, and prints nothing, if the
 * parameter has no secret. */
static bool print_masked_ocf_parameter(const struct config_line *line, FILE *to)
{
        auto_free char *name = config_xasprintf("%.*s", (int)(line->value - line->text), line->text);
        auto_free char *value = copy_value(line);
        auto_free char *shown = secret_mask_parameter(name, value + (value[0] == '"'));
        bool secret = strcmp(shown, value + (value[0] == '"')) != 0 || secret_is_sensitive_name(name);
        if (secret)
                /* Print without quotes, so that the parser rejects the masked value if this output is
                 * loaded. */
                fprintf(to, "%s%s\n", name, shown);
        return secret;
}

static void print_masked_line(void *user, const struct config_line *line)
{
        FILE *to = user;

        if (!line->setting && line->value && print_masked_ocf_parameter(line, to))
                return;
        if (!line->setting) {
                fprintf(to, "%.*s\n", (int)line->length, line->text);
                return;
        }
        auto_free char *value = copy_value(line), *hidden = secret_mask_setting(line->setting, value);
        fprintf(to, "%.*s%s\n", (int)(line->value - line->text), line->text, hidden);
}

void config_print_masked(const struct config *c, FILE *to)
{
        config_for_each_line(c->text, print_masked_line, to);
}

/* Registering the secrets that other programs might print. */

/* Registers the parts of a secret for masking in the output of other programs, because a program may print
 * only one part, such as the token in "Bearer TOKEN". A part must have at least SECRET_PART_LENGTH_MIN bytes,
 * and must either come first or not look like an ordinary word. The host name after a login is not
 * registered. */
static void register_secret_parts(const char *text, size_t length)
{
        const char *at = memrchr(text, '@', length), *end = at ? at : text + length;

        for (const char *part = text; part < end; part++) {
                size_t n = strcspn(part, " \t\r\n&=,;/?:" QUOTES);
                n = part + n < end ? n : (size_t)(end - part);
                bool is_first = part == text && part[n] != '/';
                if (n >= SECRET_PART_LENGTH_MIN && part[n] != '=' &&
                    (is_first || strspn(part + 1, "abcdefghijklmnopqrstuvwxyz._-") < n - 1))
                        redact_add_secret(part, n);
                part += n;
        }
}

static void register_secret(const char *text, size_t length)
{
        static const char padding[] = " \t\r\n" QUOTES;

        for (; length > 0 && strchr(padding, *text); length--)
                text++;
        while (length > 0 && strchr(padding, text[length - 1]))
                length--;
        redact_add_secret(text, length);
        register_secret_parts(text, length);
}

/* Registers the secrets in `raw` with redact_add_secret(). They are found by masking `raw` with `hide`, and
 * then locating the text that each *** has replaced. */
static void register_secrets_found_by_mask(mask_fn *hide, const char *raw)
{
        char *hidden = masked_copy(hide, raw), *kept = hidden;

        for (char *sign; (sign = strstr(kept, REDACT_PLACEHOLDER));) {
                for (; kept < sign; kept++)
                        raw += *raw == *kept;
                kept = sign + strlen(REDACT_PLACEHOLDER);
                const char *next = strstr(kept, REDACT_PLACEHOLDER);
                size_t left = strlen(raw), n = next ? (size_t)(next - kept) : strlen(kept);
                const char *end = next ? memmem(raw, left, kept, n) : raw + (left > n ? left - n : 0);
                if (!end)
                        end = raw + left;
                /* Skip an absolute path, such as the argument of "mkdir -p", because error messages must be
                 * able to name the file. */
                if (hide != mask_arguments || raw[strspn(raw, QUOTES)] != '/')
                        register_secret(raw, (size_t)(end - raw));
                raw = end;
        }
        free(hidden);
}

/* Registers for masking the whole value of a variable, header or parameter if its name suggests a secret, and
 * otherwise only the secrets within the value. Most such values are not secret, and masking them would make a
 * program's output hard to understand. */
static void register_value_if_secret(const char *name, size_t length, const char *value)
{
        char text[64];

        snprintf(text, sizeof(text), "%.*s", (int)length, name);
        if (secret_is_sensitive_name(text) || strcasestr(text, "authorization") ||
            strcasestr(text, "cookie") || strcasestr(text, "_key") || strcasestr(text, "-key")) {
                if (value[0] != '/')
                        register_secret(value, strlen(value));
        } else {
                register_secrets_found_by_mask(mask_options, value);
        }
}

static void register_line_secrets(void *user, const struct config_line *line)
{
        mask_fn *hide = line->setting ? select_mask_function(line->setting) : nullptr;

        if (!line->value || (line->setting && !hide))
                return;
        size_t head = (size_t)(line->value - line->text);
        auto_free char *value = copy_value(line), *raw = config_xcalloc(line->length + 1, 1);
        for (const char *at = value; *(at += strspn(at, "{}, "));) {
                at = unquote_value(at, raw);
                size_t name = strcspn(raw, "=:");
                if (!hide)
                        register_value_if_secret(line->text, head, raw);
                else if (hide == mask_pair_value)
                        register_value_if_secret(raw, name, raw + name + (raw[name] != '\0'));
                else
                        register_secrets_found_by_mask(hide, raw);
        }
}

void secret_register_for_redaction(const struct config *c)
{
        config_for_each_line(c->text, register_line_secrets, nullptr);
}
