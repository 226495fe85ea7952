/* The SIP response parser of haven-checker's `sip` check type. */
#include "monitor/check/types/sip_response.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define SIP_VERSION_PREFIX "SIP/2.0 "
#define BODY_MAX           65535

/* A part of a SIP header line. It points into the response and is not NUL-terminated. */
struct text_slice {
        const char *start;
        size_t n;
};

static struct text_slice trim_slice(const char *at, size_t n)
{
        for (; n > 0 && (*at == ' ' || *at == '\t'); at++)
                n--;
        while (n > 0 && (at[n - 1] == ' ' || at[n - 1] == '\t'))
                n--;
        return (struct text_slice){at, n};
}

static bool header_name_equals(struct text_slice name, const char *full, const char *compact)
{
        return (name.n == strlen(full) && strncasecmp(name.start, full, name.n) == 0) ||
               (compact && name.n == strlen(compact) && strncasecmp(name.start, compact, name.n) == 0);
}

/* Returns true if the first entry of a Via header has this branch parameter, which identifies the transaction
 * (RFC 3261 8.1.1.7). */
static bool via_header_has_branch(struct text_slice via, const char *branch)
{
        size_t n = strlen(branch);

        for (size_t i = 0; i < via.n; i++) {
                struct text_slice p;
                if (via.start[i] == ',')
                        return false; /* A comma ends the first Via entry, and the branch was not in it. */
                if (via.start[i] != ';')
                        continue;
                p = trim_slice(via.start + i + 1, via.n - i - 1);
                if (p.n >= 7 + n && strncasecmp(p.start, "branch=", 7) == 0 &&
                    memcmp(p.start + 7, branch, n) == 0)
                        return p.n == 7 + n || strchr(";, \t", p.start[7 + n]);
        }
        return false;
}

static bool parse_status_line(const char *line, size_t n, struct sip_response *response)
{
        size_t at = strlen(SIP_VERSION_PREFIX);
        int status = 0;

        if (n < at + 3 || memcmp(line, SIP_VERSION_PREFIX, at) != 0)
                return false;
        for (size_t end = at + 3; at < end; at++) {
                if (!isdigit((unsigned char)line[at]))
                        return false;
                status = 10 * status + (line[at] - '0');
        }
        if (status < 100 || status > 699 || (at < n && line[at] != ' '))
                return false;
        struct text_slice phrase = trim_slice(line + at, n - at);
        snprintf(response->phrase, sizeof(response->phrase), "%.*s", (int)phrase.n, phrase.start);
        response->status = status;
        return true;
}

/* What has been found so far in the Via, CSeq and Content-Length headers of a SIP response. */
struct parsed_headers {
        bool via, branch_matches, options;
        size_t body_size;
};

static bool parse_content_length(struct text_slice value, size_t *ret_size)
{
        size_t size = 0;

        for (size_t i = 0; i < value.n; i++) {
                if (!isdigit((unsigned char)value.start[i]))
                        return false;
                size = 10 * size + (size_t)(value.start[i] - '0');
                if (size > BODY_MAX)
                        return false;
        }
        *ret_size = size;
        return value.n > 0;
}

static bool parse_header_field(const char *line, size_t n, const char *branch, struct parsed_headers *seen)
{
        const char *colon = memchr(line, ':', n);

        if (n > 0 && (line[0] == ' ' || line[0] == '\t'))
                return true; /* Skip a line that continues the previous header. */
        if (!colon)
                return false;
        struct text_slice name = trim_slice(line, (size_t)(colon - line));
        struct text_slice value = trim_slice(colon + 1, n - (size_t)(colon + 1 - line));
        if (header_name_equals(name, "Via", "v") && !seen->via) {
                seen->via = true;
                seen->branch_matches = via_header_has_branch(value, branch);
        } else if (header_name_equals(name, "CSeq", nullptr)) {
                static const char method[] = "OPTIONS";
                size_t m = strlen(method);
                seen->options = value.n > m && memcmp(value.start + value.n - m, method, m) == 0;
        } else if (header_name_equals(name, "Content-Length", "l")) {
                return parse_content_length(value, &seen->body_size);
        }
        return true;
}

int sip_parse_response(const char *bytes, size_t n, const char *branch, struct sip_response *ret_answer)
{
        static const char end[] = "\r\n\r\n";
        struct sip_response a = {0};
        struct parsed_headers seen = {0};
        const char *head_end = memmem(bytes, n, end, 4), *line = bytes;
        size_t known = n < strlen(SIP_VERSION_PREFIX) ? n : strlen(SIP_VERSION_PREFIX);

        if (memcmp(bytes, SIP_VERSION_PREFIX, known) != 0)
                return -EBADMSG;
        if (!head_end)
                return n < SIP_HEADERS_MAX ? -EAGAIN : -EBADMSG;
        while (line < head_end + 2) {
                const char *line_end = memmem(line, (size_t)(head_end + 2 - line), "\r\n", 2);
                assert(line_end); /* The headers end with CRLF. */
                size_t size = (size_t)(line_end - line);
                if (line == bytes ? !parse_status_line(line, size, &a)
                                  : !parse_header_field(line, size, branch, &seen))
                        return -EBADMSG;
                line = line_end + 2;
        }
        a.matches_request = seen.branch_matches && seen.options;
        a.size = (size_t)(head_end + 4 - bytes) + seen.body_size;
        *ret_answer = a;
        return 0;
}
