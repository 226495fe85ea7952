/* Tells the nodes' health checks how far this replica lags (lag_server.h). */
#include "mirror/net/lag_server.h"

#include "base/log.h"
#include "base/text.h"
#include "mirror/mirror.h"
#include "monitor/check/types/mirror_lag.h"

#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static_assert(LAG_REQUEST_SIZE == CHANNEL_HELLO_SIZE, "the listener reads the same size for both");

static struct {
        pthread_mutex_t lock;
        struct lag_response lag;
        /* times of the latest and the first call of lag_server_update(); 0 before the first */
        int64_t at_ms, began_ms;
        bool owned;
        char clients[2 *
                     MIRROR_CLUSTER_ADDRESSES_SIZE]; /* addresses and networks, each followed by a blank */
} lag_state = {.lock = PTHREAD_MUTEX_INITIALIZER, .lag = {.role = LAG_NO_REPLICA}};

static enum lag_role replica_state_from_status(const struct mirror_status *s)
{
        if (s->role == MIRROR_ROLE_PRIMARY)
                return LAG_PRIMARY;
        if (s->mark != MIRROR_TREE_REPLICATED || s->role == MIRROR_ROLE_FAILED)
                return LAG_NO_REPLICA;
        return s->behind_ms < 0 ? LAG_NEW_REPLICA : LAG_REPLICA;
}

void lag_server_update(const struct mirror_status *s, int64_t heard_ms, bool owned)
{
        int64_t now = mirror_now_ms();

        LOCK_SCOPE(&lag_state.lock);
        if (!lag_state.began_ms)
                lag_state.began_ms = now;
        lag_state.at_ms = now;
        lag_state.owned = owned;
        lag_state.lag =
                (struct lag_response){.role = replica_state_from_status(s),
                                      .missing_files = s->unfinished,
                                      .behind_ms = s->behind_ms < 0 ? now - lag_state.began_ms : s->behind_ms,
                                      .since_contact_ms = now - (heard_ms ? heard_ms : lag_state.began_ms)};
}

/* A haven-core of an earlier release names only the peers. */
void lag_server_set_clients(const struct mirror_settings *settings,
                            const struct mirror_desired_state *desired)
{
        LOCK_SCOPE(&lag_state.lock);
        text_format(lag_state.clients, sizeof(lag_state.clients), "%s%s%s%s", settings->options.check_from,
                    settings->owners, desired->peers, desired->cluster_addresses);
        for (char *at = lag_state.clients; (at = strchr(at, '\n'));)
                *at = ' ';
}

static bool is_listed(const struct ip *ip)
{
        char word[IP_TEXT_SIZE + 4];
        struct ip network;
        uint8_t bits;

        LOCK_SCOPE(&lag_state.lock);
        for (const char *at = lag_state.clients; mirror_next_word(&at, word, sizeof(word));)
                if (ip_parse_prefix(word, &network, &bits) == 0 && ip_same_network(&network, ip, bits))
                        return true;
        return false;
}

/* Only the first refusal is logged, because any host can cause one. */
static bool is_allowed(int fd)
{
        static atomic_bool has_logged;
        struct sockaddr_storage local, remote;
        char text[IP_TEXT_SIZE];
        struct ip own, client;

        if (getsockname(fd, (struct sockaddr *)&local, &(socklen_t){sizeof(local)}) == -1 ||
            getpeername(fd, (struct sockaddr *)&remote, &(socklen_t){sizeof(remote)}) == -1 ||
            !ip_from_sockaddr((struct sockaddr *)&local, &own) ||
            !ip_from_sockaddr((struct sockaddr *)&remote, &client))
                return false;
        if (ip_equal(&client, &own) || ip_is_loopback(&client) || is_listed(&client))
                return true;
        if (!atomic_exchange(&has_logged, true))
                log_warning(
                        "refused a mirror check from %s, which is not a node; to allow it, add the address to the mirror's setting 'check-from'",
                        ip_format(&client, text));
        return false;
}

void lag_server_handle_connection(void *user, int fd)
{
        uint8_t question[LAG_REQUEST_SIZE];
        char line[LAG_RESPONSE_SIZE];

        if (recv(fd, question, sizeof(question), MSG_WAITALL) == sizeof(question) &&
            lag_is_request(question) && is_allowed(fd)) {
                pthread_mutex_lock(&lag_state.lock);
                struct lag_response l = lag_state.lag;
                int64_t since = mirror_now_ms() - lag_state.at_ms;
                l.behind_ms += since;
                l.since_contact_ms = lag_state.owned ? l.since_contact_ms + since : 0;
                pthread_mutex_unlock(&lag_state.lock);
                (void)send(fd, line, lag_format_response(&l, line), MSG_NOSIGNAL);
        }
        close(fd);
}
