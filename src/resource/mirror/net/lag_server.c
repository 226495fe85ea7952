/* Stores the latest replication lag, and answers the queries of `check mirror` health checks. */
#include "resource/mirror/net/lag_server.h"

#include "monitor/check/types/mirror_lag.h"
#include "resource/mirror/mirror.h"
#include "resource/mirror/net/channel.h"

#include <sys/socket.h>
#include <unistd.h>

_Static_assert(LAG_REQUEST_SIZE == CHANNEL_HELLO_SIZE, "the door reads as many bytes of either");

static struct {
        pthread_mutex_t lock;
        struct lag_response lag;
        /* times of the latest and the first call of lag_server_update(); 0 before the first */
        int64_t at_ms, began_ms;
        bool owned;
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

        pthread_mutex_lock(&lag_state.lock);
        if (!lag_state.began_ms)
                lag_state.began_ms = now;
        lag_state.at_ms = now;
        lag_state.owned = owned;
        lag_state.lag =
                (struct lag_response){.role = replica_state_from_status(s),
                                      .missing_files = s->unfinished,
                                      .behind_ms = s->behind_ms < 0 ? now - lag_state.began_ms : s->behind_ms,
                                      .since_contact_ms = now - (heard_ms ? heard_ms : lag_state.began_ms)};
        pthread_mutex_unlock(&lag_state.lock);
}

static struct lag_response get_current_lag(void)
{
        pthread_mutex_lock(&lag_state.lock);
        struct lag_response l = lag_state.lag;
        int64_t since = mirror_now_ms() - lag_state.at_ms;
        l.behind_ms += since;
        l.since_contact_ms = lag_state.owned ? l.since_contact_ms + since : 0;
        pthread_mutex_unlock(&lag_state.lock);
        return l;
}

void lag_server_handle_connection(void *user, int fd)
{
        uint8_t question[LAG_REQUEST_SIZE];
        char line[LAG_RESPONSE_SIZE];

        if (recv(fd, question, sizeof(question), MSG_WAITALL) == sizeof(question) &&
            lag_is_request(question)) {
                struct lag_response l = get_current_lag();
                (void)send(fd, line, lag_format_response(&l, line), MSG_NOSIGNAL);
        }
        close(fd);
}
