/* Queries FRR's bgpd through the socket that vtysh uses.
 *
 * A command ends with a zero byte. A reply ends with three zero bytes and the command's status. */
#include "net/bgp/query.h"

#include "base/json.h"
#include "base/text.h"

#include <errno.h>
#include <jansson.h>
#include <string.h>

#define REPLY_MAX (1 << 20)

static const char *const family_names[] = {"ipv4", "ipv6"};

/* Runs a command that prints a JSON object. Returns NULL after a failure. The caller releases the result. */
static json_t *run_json_command(struct bgp_query *q, const char *command)
{
        static char reply[REPLY_MAX];
        size_t size = 0;

        if (!bgp_query_send(q, command, '\0'))
                return nullptr;
        while (size < 4 || memcmp(reply + size - 4, "\0\0\0", 3) != 0) {
                int c = getc(q->stream);
                if (c == EOF || size == sizeof(reply)) {
                        bgp_query_fail_io(q, c != EOF ? EMSGSIZE : ferror(q->stream) ? errno : 0);
                        return nullptr;
                }
                reply[size++] = (char)c;
        }
        json_t *object = json_loads(reply, 0, nullptr);
        if (json_is_object(object))
                return object;
        json_decref(object);
        bgp_report_fail(&q->report, BGP_STATUS_ERROR, "FRR replied to '%s' with \"%.80s\"", command, reply);
        return nullptr;
}

/* Returns true if the BGP session is usable for this address family. FRR shows "Established" even if the peer
 * has not accepted the family, so the peer state "NoNeg" must be ruled out too. */
static bool is_established(const json_t *peer)
{
        return json_has_string(peer, "state", "Established") && !json_has_string(peer, "peerState", "NoNeg");
}

static bool query_sessions(struct bgp_query *q)
{
        bool good = true;

        for (int family = 0; good && family < (int)ARRAY_SIZE(family_names); family++) {
                char command[64];
                const char *name;
                json_t *peer;

                text_format(command, sizeof(command), "show bgp %s unicast summary json",
                            family_names[family]);
                json_auto_t *summary = run_json_command(q, command);
                good = summary != nullptr;
                json_object_foreach (json_object_get(summary, "peers"), name, peer)
                        good = good && bgp_query_add_session(q, name, family, is_established(peer));
        }
        return good;
}

/* Returns the best path, provided that this node originates it. FRR announces only the best path. */
static const json_t *find_local_best_path(const json_t *route)
{
        const json_t *path;
        size_t i;

        json_array_foreach (json_object_get(route, "paths"), i, path)
                if (json_get_bool(path, "sourced") && json_object_get(path, "bestpath"))
                        return path;
        return nullptr;
}

static bool query_route(struct bgp_query *q, const struct ip *ip, uint32_t med,
                        struct bgp_route_export *ret_export)
{
        char command[128], text[IP_TEXT_SIZE];

        text_format(command, sizeof(command), "show bgp %s unicast %s/%zu json",
                    family_names[bgp_family_index(ip)], ip_format(ip, text), 8 * ip_size(ip));
        json_auto_t *reply = run_json_command(q, command);
        if (!reply)
                return false;
        const json_t *path = find_local_best_path(reply), *peers = json_object_get(reply, "advertisedTo");
        if (!peers) /* With ADD-PATH, FRR lists the peers in each path. */
                peers = json_object_get(path, "advertisedTo");
        for (const struct bgp_session *s = q->session; path && s < q->session + q->session_count; s++)
                ret_export->sessions += s->established && s->family == bgp_family_index(ip) &&
                                        json_object_get(peers, s->name);
        ret_export->wrong_med = json_get_integer(path, "metric") != med;
        return true;
}

const struct bgp_daemon_ops bgp_frr_ops = {.sessions = query_sessions, .route = query_route};
