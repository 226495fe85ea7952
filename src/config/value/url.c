/* Masks the credentials in a URL, and validates its host and port. */
#include "config/value/url.h"

#include "config/strict.h"

#include <ctype.h>
#include <string.h>

/* Returns the first of `characters` between `text` and `end`, or `end`. */
static const char *find_first_of(const char *text, const char *end, const char *characters)
{
        while (text < end && !strchr(characters, *text))
                text++;
        return text;
}

/* Returns whether the URL seems to have a password with an unescaped '/'. In http://anna:a/b@host/, the first
 * part of the password looks like an invalid port. */
static bool has_unescaped_password(const char *host, const char *path, const char *end)
{
        const char *port = find_first_of(host, path, ":");

        return *host != '[' && port < path && port + 1 + strspn(port + 1, "0123456789") < path &&
               find_first_of(path, end, "@") < end;
}

void url_print_masked(const char *url, size_t length, bool hide_path, FILE *to)
{
        const char *end = url + length, *scheme_end = memmem(url, length, "://", 3);
        const char *host = scheme_end ? scheme_end + 3 : url, *path = find_first_of(host, end, "/?#");
        const char *at = memrchr(host, '@', (size_t)(path - host));

        if (!at && has_unescaped_password(host, path, end)) {
                at = memrchr(path, '@', (size_t)(end - path));
                path = find_first_of(at, end, "/?#");
        }
        const char *query = find_first_of(path, end, "?#");

        fprintf(to, "%.*s", (int)(host - url), url);
        if (at) {
                const char *colon = find_first_of(host, at, ":");
                fprintf(to, "%.*s%s", colon + 1 < at ? (int)(colon + 1 - host) : 0, host,
                        at > host ? REDACT_PLACEHOLDER : "");
                host = at;
        }
        if (hide_path && path < end)
                fprintf(to, "%.*s/" REDACT_PLACEHOLDER, (int)(path - host), host);
        else
                fprintf(to, "%.*s%s", (int)(query - host), host,
                        query < end && *query == '?' ? "?" REDACT_PLACEHOLDER : "");
}

/* Returns true for an IPv4 address with a leading zero. The C library reads 127.0.0.010 as 127.0.0.8, whereas
 * the user probably means 127.0.0.10. */
static bool has_octal_part(const char *host, size_t n)
{
        bool begins = true;

        if (strspn(host, "0123456789.") < n)
                return false;
        for (size_t i = 0; i + 1 < n; i++) {
                if (begins && host[i] == '0' && host[i + 1] != '.')
                        return true;
                begins = host[i] == '.';
        }
        return false;
}

/* Returns true for a mistyped address such as 1o.0.0.111. A host name cannot end in a number (RFC 1123,
 * section 2.1). */
static bool is_mistyped_address(const char *host, size_t n)
{
        const char *last = memrchr(host, '.', n);
        size_t rest = last ? n - (size_t)(last + 1 - host) : 0;

        return rest > 0 && strspn(last + 1, "0123456789") >= rest && strspn(host, "0123456789.") < n;
}

/* Returns the text after the ':' that follows the host, or NULL. The colons in [2001:db8::1] do not count. */
static const char *find_url_port(const char *host, size_t n)
{
        const char *bracket = memrchr(host, ']', n);
        const char *from = bracket ? bracket : host;
        const char *colon = memrchr(from, ':', n - (size_t)(from - host));

        return colon ? colon + 1 : nullptr;
}

static bool is_valid_port(const char *text, size_t n)
{
        unsigned long port = 0;

        for (size_t i = 0; i < n; i++) {
                if (!isdigit((unsigned char)text[i]))
                        return false;
                port = port > 65535 ? port : port * 10 + (unsigned long)(text[i] - '0');
        }
        return port >= 1 && port <= 65535;
}

bool url_host_is_valid(const char *rest, char *why, size_t size)
{
        size_t authority = strcspn(rest, "/?#");
        const char *at = memrchr(rest, '@', authority), *host = at ? at + 1 : rest;
        size_t n = (size_t)(rest + authority - host);
        const char *port = find_url_port(host, n);
        size_t name = port ? (size_t)(port - 1 - host) : n;

        if (port && !is_valid_port(port, (size_t)(host + n - port)))
                snprintf(why, size, "has an invalid port after the ':'; use a number from 1 to 65535");
        else if (config_is_strict() && has_octal_part(host, name))
                snprintf(why, size, "has an IP address with leading zeros; write 10.0.0.8, not 10.0.0.008");
        else if (config_is_strict() && is_mistyped_address(host, name))
                snprintf(
                        why, size,
                        "has a host that is neither a valid IP address nor a valid host name; correct the host");
        else
                return true;
        return false;
}
