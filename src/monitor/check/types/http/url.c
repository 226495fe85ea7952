/* The URL parser of haven-checker's built-in HTTP client (builtin_client.c). */
#include "monitor/check/types/http/url.h"

#include <string.h>
#include <strings.h>

#define SCHEME       "http://"
#define DEFAULT_PORT 80

static bool is_host_char(char c)
{
        return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '.' ||
               c == '-' || c == '_';
}

/* Returns the first character after the host, or NULL if the host is invalid. */
static const char *parse_host(const char *p, struct ip *ret_ip)
{
        bool bracketed = *p == '[';
        const char *start = p + bracketed;
        char host[IP_TEXT_SIZE];
        size_t n = 0;

        while (is_host_char(start[n]) || (bracketed && (start[n] == ':' || start[n] == '%')))
                n++;
        if (n == 0 || (bracketed && (start[n] != ']' || memchr(start, ':', n) == nullptr)))
                return nullptr;
        if (n < sizeof(host)) {
                memcpy(host, start, n);
                host[n] = '\0';
                if (ip_parse(host, ret_ip) != 0)
                        *ret_ip = (struct ip){0};
        }
        return start + n + bracketed;
}

/* Returns the first character after the port, or NULL if the port is invalid. */
static const char *parse_port(const char *p, uint16_t *ret_port)
{
        unsigned port = 0;

        for (; *p >= '0' && *p <= '9' && port <= UINT16_MAX; p++)
                port = port * 10 + (unsigned)(*p - '0');
        if (port == 0 || port > UINT16_MAX)
                return nullptr;
        *ret_port = (uint16_t)port;
        return p;
}

bool http_url_parse(const char *text, struct http_url *ret_url)
{
        struct http_url url = {.port = DEFAULT_PORT};
        const char *p;

        if (strncasecmp(text, SCHEME, strlen(SCHEME)) != 0)
                return false;
        url.authority = text + strlen(SCHEME);
        p = parse_host(url.authority, &url.ip);
        if (p != nullptr && *p == ':')
                p = parse_port(p + 1, &url.port);
        if (p == nullptr || (*p != '\0' && *p != '/' && *p != '?' && *p != '#'))
                return false;
        url.authority_size = (int)(p - url.authority);
        url.target = p;
        url.target_size = (int)strcspn(p, "#");
        for (; *p != '\0'; p++)
                if ((unsigned char)*p <= ' ' || *p == 0x7f)
                        return false;
        *ret_url = url;
        return true;
}
