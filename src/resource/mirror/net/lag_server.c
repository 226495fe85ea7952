/* Stores the latest replication lag, and answers the queries of `check mirror` health checks. */
#include "resource/mirror/net/lag_server.h"

#include "resource/mirror/mirror.h"
#include "resource/mirror/net/channel.h"
#include "monitor/check/types/mirror_lag.h"

#include <sys/socket.h>
#include <unistd.h>

_Static_assert(LAG_QUESTION == WIRE_HELLO, "the door reads as many bytes of either");

static struct {
        pthread_mutex_t lock;
        struct lag lag;
        int64_t at_ms, began_ms; /* times of the latest and the first call of tell(); 0 before the first */
        bool owned;
} told = {.lock = PTHREAD_MUTEX_INITIALIZER, .lag = {.copy = LAG_NONE}};

static enum lag_copy copy_of(const struct mirror_said *s)
{
        if (s->role == MIRROR_LEADS)
                return LAG_OWNER;
        if (s->mark != MIRROR_COPY || s->role == MIRROR_FAILED)
                return LAG_NONE;
        return s->behind_ms < 0 ? LAG_NEW : LAG_COPY;
}

void tell(const struct mirror_said *s, int64_t heard_ms, bool owned)
{
        int64_t now = mirror_now_ms();

        pthread_mutex_lock(&told.lock);
        if (!told.began_ms)
                told.began_ms = now;
        told.at_ms = now;
        told.owned = owned;
        told.lag = (struct lag){.copy = copy_of(s),
                                .missing = s->unfinished,
                                .behind_ms = s->behind_ms < 0 ? now - told.began_ms : s->behind_ms,
                                .silent_ms = now - (heard_ms ? heard_ms : told.began_ms)};
        pthread_mutex_unlock(&told.lock);
}

static struct lag how_it_is(void)
{
        pthread_mutex_lock(&told.lock);
        struct lag l = told.lag;
        int64_t since = mirror_now_ms() - told.at_ms;
        l.behind_ms += since;
        l.silent_ms = told.owned ? l.silent_ms + since : 0;
        pthread_mutex_unlock(&told.lock);
        return l;
}

void tell_connection(void *user, int fd)
{
        uint8_t question[LAG_QUESTION];
        char line[LAG_LINE];

        if (recv(fd, question, sizeof(question), MSG_WAITALL) == sizeof(question) &&
            lag_is_question(question)) {
                struct lag l = how_it_is();
                (void)send(fd, line, lag_write(&l, line), MSG_NOSIGNAL);
        }
        close(fd);
}
