/* Queries BIRD through its control socket.
 *
 * Each line of a reply begins with a four-digit code, or with a space if it has the code of the previous
 * line. A space after the code marks the last line, and a hyphen any other. Codes from 8000 up are errors. */
#include "net/bgp/query.h"

#include "base/parse.h"
#include "base/text.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define CODE_PROTOCOL    1002
#define CODE_FIRST_ERROR 8000
#define CODE_NO_ROUTE    8001

struct reply_line {
        int code;
        bool last;
        const char *text; /* Points into `buffer`, after the code and the indentation. */
        char buffer[4096];
};

static bool read_line(struct bgp_query *q, struct reply_line *l)
{
        if (!fgets(l->buffer, sizeof(l->buffer), q->stream))
                return bgp_query_fail_io(q, ferror(q->stream) ? errno : 0);
        size_t length = strcspn(l->buffer, "\n");
        bool coded = strspn(l->buffer, "0123456789") == 4 && (l->buffer[4] == ' ' || l->buffer[4] == '-');
        bool complete = l->buffer[length] == '\n';

        l->buffer[length] = '\0';
        if (!complete || (!coded && l->buffer[0] != ' '))
                return bgp_report_fail(&q->report, BGP_STATUS_ERROR, "BIRD sent the malformed line \"%.80s\"",
                                       l->buffer);
        if (coded)
                l->code = (int)strtol(l->buffer, nullptr, 10);
        l->last = coded && l->buffer[4] == ' ';
        l->text = l->buffer + (coded ? 5 : 0);
        l->text += strspn(l->text, " \t");
        if (l->code < CODE_FIRST_ERROR || l->code == CODE_NO_ROUTE)
                return true;
        q->refused = l->last;
        return bgp_report_fail(&q->report, BGP_STATUS_ERROR, "BIRD refused a query: %s", l->text);
}

static bool skip_reply(struct bgp_query *q)
{
        struct reply_line l = {0};

        while (!l.last)
                if (!read_line(q, &l))
                        return false;
        return true;
}

/* Reads BIRD's greeting, and irreversibly restricts the connection to read-only commands. */
static bool init_connection(struct bgp_query *q)
{
        return skip_reply(q) && bgp_query_send(q, "restrict", '\n') && skip_reply(q);
}

/* Returns the rest of the line if it begins with `label`, and otherwise NULL. */
static const char *value_after_label(const struct reply_line *l, const char *label)
{
        size_t length = strlen(label);

        return strncmp(l->text, label, length) == 0 ? l->text + length + strspn(l->text + length, " ")
                                                    : nullptr;
}

/* Reads the state of BIRD's BGP sessions. BIRD lists one "channel" for each address family of a session. The
 * channel is up only if the session is established and the peer has accepted the family. */
static bool query_sessions(struct bgp_query *q)
{
        char name[256] = "", type[16] = "";
        struct reply_line l = {0};
        int family = -1;

        if (!bgp_query_send(q, "show protocols all", '\n'))
                return false;
        while (!l.last) {
                if (!read_line(q, &l))
                        return false;
                const char *channel = value_after_label(&l, "Channel "),
                           *state = value_after_label(&l, "State:");
                if (l.code == CODE_PROTOCOL) {
                        family = -1;
                        if (sscanf(l.text, "%255s %15s", name, type) != 2)
                                type[0] = '\0';
                } else if (channel && strcmp(type, "BGP") == 0) {
                        family = strcmp(channel, "ipv4") == 0 ? 0 : strcmp(channel, "ipv6") == 0 ? 1 : -1;
                } else if (state && family >= 0) {
                        if (!bgp_query_add_session(q, name, family, strcmp(state, "UP") == 0))
                                return false;
                        family = -1;
                }
        }
        return true;
}

/* Reads BIRD's reply to `show route ... export`. If this node's route is exported to the session, counts the
 * session in `export` and checks the route's MED. A route that BIRD has learned by BGP leads to another node,
 * so it does not count. BIRD 2 and BIRD 3 label the attributes differently. */
static bool read_exported_route(struct bgp_query *q, uint32_t med, struct bgp_route_export *export)
{
        bool found = false, learned = false, has_med = false;
        struct reply_line l = {0};

        while (!l.last) {
                if (!read_line(q, &l))
                        return false;
                const char *source = value_after_label(&l, "Type:"),
                           *value = value_after_label(&l, "BGP.med:");
                source = source ? source : value_after_label(&l, "source:");
                value = value ? value : value_after_label(&l, "bgp_med:");
                found |= source != nullptr;
                learned |= source && text_starts_with(source, "BGP");
                has_med |= value && strtoul(value, nullptr, 10) == med;
        }
        if (found && !learned) {
                export->sessions++;
                export->wrong_med |= !has_med;
        }
        return true;
}

static bool query_route(struct bgp_query *q, const struct ip *ip, uint32_t med,
                        struct bgp_route_export *ret_export)
{
        char command[200], text[IP_TEXT_SIZE];

        for (const struct bgp_session *s = q->session; s < q->session + q->session_count; s++) {
                if (!s->established || s->family != bgp_family_index(ip))
                        continue;
                text_format(command, sizeof(command), "show route %s/%zu export '%s' all",
                            ip_format(ip, text), 8 * ip_size(ip), s->name);
                if (!bgp_query_send(q, command, '\n') || !read_exported_route(q, med, ret_export))
                        return false;
        }
        return true;
}

const struct bgp_daemon_ops bgp_bird_ops = {
        .init = init_connection, .sessions = query_sessions, .route = query_route};
