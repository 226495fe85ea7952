/* The value types for email addresses and mail servers. */
#include "config/schema/schema.h"

#include "config/parser/unicode.h"
#include "config/strict.h"
#include "config/value/url.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

/* Returns true for a plain address, which is passed to the mail server unchanged. The quoted forms of RFC
 * 5321 are not supported, because they are not used in practice. */
static bool is_plain_email_address(const char *text, size_t n)
{
        const char *at = memchr(text, '@', n);

        for (size_t i = 0; i < n; i++)
                if (isspace((unsigned char)text[i]) || iscntrl((unsigned char)text[i]) ||
                    strchr("\"'(),;<>\\", text[i]))
                        return false;
        return n > 0 && at != text &&
               (!at || (at + 1 < text + n && !memchr(at + 1, '@', (size_t)(text + n - at - 1))));
}

/* Returns true if the email address contains an invisible or look-alike Unicode character, which `trap` then
 * describes. `open` points to the '<' in "Name <address>", or is NULL. The display name before the '<' is
 * free text, so only invisible characters count there. */
static bool email_has_lookalike_character(const char *text, const char *open,
                                          char trap[static CONFUSABLE_TEXT_SIZE])
{
        for (const char *c = text; open && c < open; c++)
                if (unicode_is_confusable(c, trap) && trap[0] == 'U')
                        return true;
        return unicode_has_confusable(open ? open : text, trap);
}

/* Validates an address such as "ops@example.org", "root" or "Night Shift <night@example.org>". */
static int validate_mail_address(const char *text, const char *several_is, char *why, size_t size)
{
        const char *open = strrchr(text, '<'), *end = text + strlen(text), *from = open ? open + 1 : text;
        const char *at = strchr(text, '@');
        bool several = at && strchr(at + 1, '@') && strpbrk(at, ",; ");
        char trap[CONFUSABLE_TEXT_SIZE];

        if (!config_is_strict())
                return 0;
        if (several)
                snprintf(why, size, "contains more than one address; %s", several_is);
        else if (email_has_lookalike_character(text, open, trap))
                snprintf(why, size, "contains a misleading character: %s", trap);
        else if ((open && end[-1] != '>') ||
                 !is_plain_email_address(from, (size_t)(end - from) - (open ? 1 : 0)))
                snprintf(why, size,
                         "is not a valid email address; write, for example, ops@example.org or \"Night Shift "
                         "<night@example.org>\"");
        else
                return 0;
        return -EINVAL;
}

static int parse_recipients(const struct config_setting *w, const struct setting_target *to, const char *text,
                            char *why, size_t size)
{
        return validate_mail_address(text, "use a list, as in {\"a@example.org\", \"b@example.org\"}", why,
                                     size)
                       ? -EINVAL
                       : value_type_string_list.parse(w, to, text, why, size);
}

static void format_recipients(const struct config_setting *w, const struct setting_target *from,
                              struct value_strings *to)
{
        value_type_string_list.format(w, from, to);
}

const struct value_type value_type_mail_recipients = {"email addresses", parse_recipients, format_recipients};

static int parse_sender(const struct config_setting *w, const struct setting_target *to, const char *text,
                        char *why, size_t size)
{
        return text[0] && validate_mail_address(text, "specify only one sender", why, size)
                       ? -EINVAL
                       : value_type_text.parse(w, to, text, why, size);
}

static void format_sender(const struct config_setting *w, const struct setting_target *from,
                          struct value_strings *to)
{
        value_type_text.format(w, from, to);
}

const struct value_type value_type_mail_sender = {"an email address", parse_sender, format_sender};

static int parse_mail_server(const struct config_setting *w, const struct setting_target *to,
                             const char *text, char *why, size_t size)
{
        size_t scheme = strncmp(text, "smtp://", 7) == 0 ? 7 : strncmp(text, "smtps://", 8) == 0 ? 8 : 0;

        if (scheme == 0 || text[scheme] == '\0' || strpbrk(text + scheme, "/@ \t")) {
                snprintf(why, size,
                         "is not a valid mail server; write smtp://HOST[:PORT] or smtps://HOST[:PORT]");
                return -EINVAL;
        }
        if (config_is_strict() && !url_host_is_valid(text + scheme, why, size))
                return -EINVAL;
        return value_type_text.parse(w, to, text, why, size);
}

static void format_mail_server(const struct config_setting *w, const struct setting_target *from,
                               struct value_strings *to)
{
        value_strings_add(to, "%s", SETTING_FIELD(char, w, from));
}

const struct value_type value_type_mail_server = {"a mail server", parse_mail_server, format_mail_server};
