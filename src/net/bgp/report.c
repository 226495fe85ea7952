/* Formats and parses the report of haven-bgp. It has one line for each member of struct bgp_report. */
#include "net/bgp/report.h"

#include "base/text.h"

#include <stdarg.h>
#include <string.h>

bool bgp_report_fail(struct bgp_report *report, enum bgp_daemon_status contact, const char *format, ...)
{
        va_list args;

        *report = (struct bgp_report){.status = contact};
        va_start(args, format);
        vsnprintf(report->cause, sizeof(report->cause), format, args);
        va_end(args);
        text_trim_partial_utf8(report->cause);
        text_sanitize(report->cause);
        return false;
}

const char *bgp_report_format(const struct bgp_report *report, char text[static BGP_REPORT_SIZE])
{
        const struct bgp_session_names *s = report->sessions;

        text_format(text, BGP_REPORT_SIZE, "%c\n%s\n%s\n%s\n%s\n%s\n%s\n", report->status, report->cause,
                    s[0].up, s[0].down, s[1].up, s[1].down, report->routes);
        return text;
}

static bool copy_next_line(const char **text, char *to, size_t size)
{
        size_t length = strcspn(*text, "\n");

        if ((*text)[length] != '\n' || length >= size)
                return false;
        memcpy(to, *text, length);
        to[length] = '\0';
        *text += length + 1;
        return text_is_sanitized(to);
}

bool bgp_report_parse(const char *text, struct bgp_report *ret_report)
{
        char contact[2];

        if (!copy_next_line(&text, contact, sizeof(contact)) || strspn(contact, "ode") != 1 ||
            !copy_next_line(&text, ret_report->cause, sizeof(ret_report->cause)))
                return false;
        ret_report->status = (enum bgp_daemon_status)contact[0];
        for (size_t i = 0; i < ARRAY_SIZE(ret_report->sessions); i++)
                if (!copy_next_line(&text, ret_report->sessions[i].up, BGP_SESSION_LIST_SIZE) ||
                    !copy_next_line(&text, ret_report->sessions[i].down, BGP_SESSION_LIST_SIZE))
                        return false;
        return copy_next_line(&text, ret_report->routes, sizeof(ret_report->routes)) &&
               ret_report->routes[strspn(ret_report->routes, "-mp+")] == '\0';
}

uint32_t bgp_report_hash(const struct bgp_report *report)
{
        char text[BGP_REPORT_SIZE];

        return text_hash(bgp_report_format(report, text));
}
