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
static bool is_bare(const char *text, size_t n)
{
        const char *at = memchr(text, '@', n);

        for (size_t i = 0; i < n; i++)
                if (isspace((unsigned char)text[i]) || iscntrl((unsigned char)text[i]) ||
                    strchr("\"'(),;<>\\", text[i]))
                        return false;
        return n > 0 && at != text &&
               (!at || (at + 1 < text + n && !memchr(at + 1, '@', (size_t)(text + n - at - 1))));
}

/* Returns true if the email address contains a misleading character, which `trap` then describes. `open`
 * points to the '<' in "Name <address>", or is NULL. The display name before the '<' is free text, so only
 * invisible characters count there. */
static bool address_misleads(const char *text, const char *open, char trap[static TRAP_TEXT])
{
        for (const char *c = text; open && c < open; c++)
                if (character_misleads(c, trap) && trap[0] == 'U')
                        return true;
        return text_misleads(open ? open : text, trap);
}

/* Validates an address such as "ops@example.org", "root" or "Night Shift <night@example.org>". */
static int check_address(const char *text, const char *several_is, char *why, size_t size)
{
        const char *open = strrchr(text, '<'), *end = text + strlen(text), *from = open ? open + 1 : text;
        const char *at = strchr(text, '@');
        bool several = at && strchr(at + 1, '@') && strpbrk(at, ",; ");
        char trap[TRAP_TEXT];

        if (!strict())
                return 0;
        if (several)
                snprintf(why, size, "contains more than one address; %s", several_is);
        else if (address_misleads(text, open, trap))
                snprintf(why, size, "contains a misleading character: %s", trap);
        else if ((open && end[-1] != '>') || !is_bare(from, (size_t)(end - from) - (open ? 1 : 0)))
                snprintf(why, size,
                         "is not a valid email address; write, for example, ops@example.org or \"Night Shift "
                         "<night@example.org>\"");
        else
                return 0;
        return -EINVAL;
}

static int mails_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        return check_address(text, "use a list, as in {\"a@example.org\", \"b@example.org\"}", why, size)
                       ? -EINVAL
                       : type_texts.set(w, to, text, why, size);
}

static void mails_put(const struct word *w, const struct target *from, struct texts *to)
{
        type_texts.put(w, from, to);
}

const struct value_type type_mails = {"email addresses", mails_set, mails_put};

static int mail_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        return text[0] && check_address(text, "specify only one sender", why, size)
                       ? -EINVAL
                       : type_text.set(w, to, text, why, size);
}

static void mail_put(const struct word *w, const struct target *from, struct texts *to)
{
        type_text.put(w, from, to);
}

const struct value_type type_mail = {"an email address", mail_set, mail_put};

static int mail_server_set(const struct word *w, const struct target *to, const char *text, char *why,
                           size_t size)
{
        size_t scheme = strncmp(text, "smtp://", 7) == 0 ? 7 : strncmp(text, "smtps://", 8) == 0 ? 8 : 0;

        if (scheme == 0 || text[scheme] == '\0' || strpbrk(text + scheme, "/@ \t")) {
                snprintf(why, size,
                         "is not a valid mail server; write smtp://HOST[:PORT] or smtps://HOST[:PORT]");
                return -EINVAL;
        }
        if (strict() && !url_host_is_valid(text + scheme, why, size))
                return -EINVAL;
        return type_text.set(w, to, text, why, size);
}

static void mail_server_put(const struct word *w, const struct target *from, struct texts *to)
{
        texts_add(to, "%s", FIELD(char, w, from));
}

const struct value_type type_mail_server = {"a mail server", mail_server_set, mail_server_put};
