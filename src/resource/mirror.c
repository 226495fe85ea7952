/* mirror.c - the kind `mirror`: a tree of files that each node of the group has, and its owner changes.
 *
 * haven-mirror (src/mirror) keeps it, on every node of the group and as long as havend runs. Here it is told who the
 * owner is, and from what it says follows whether this node could take over: `unfit` is one whose copy is none, or
 * older than the user allows. `started` is the copy that is written; elsewhere it is `stopped`, and follows. */
#include "base/log.h"
#include "base/text.h"
#include "child/child.h"
#include "child/talk.h"
#include "mirror/secret.h"
#include "mirror/talk.h"
#include "resource/kind.h"
#include "resource/program.h"

#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define PAUSE_FIRST span_ms(100) /* before it is started again, */
#define PAUSE_MOST  span_s(10)   /* longer each time */
#define ENDS_WITHIN 5000         /* ms from the end of its socket to its own */
#define AT_ONCE     16           /* messages taken in one turn of the loop */
#define TALKS_EVERY span_s(2) /* a copy that is level was so by its last word, which is younger than this */

struct mirrored {
        struct resource r;
        struct child *child; /* NULL: it does not run */
        struct child_talk talk;
        struct loop_timer *again;
        span pause;
        bool wanted; /* this node is to have the tree */
        int owner;   /* whom to follow: index into config.node; -1: nobody */
        struct engine_epoch owner_epoch;
        struct mirror_settings settings; /* that it was started with */
        struct mirror_want want;         /* as it was said last */
        struct mirror_said said;
        bool heard;
        instant level;        /* when this copy had everything last; LONG_AGO: not since we know */
        instant owner_was;    /* when the owner was heard last */
        instant lesser_since; /* LONG_AGO: nobody has newer files */
        bool compares;        /* its owner is late, and copies say how far they are */
        char text[RESOURCE_TEXT];
        char lacks[RESOURCE_TEXT / 2]; /* why it is not fit */
};

static struct mirrored *of(struct resource *r)
{
        return (struct mirrored *)r;
}

/* --- whether this node could take over --- */

static bool is_owner_silent(const struct mirrored *m)
{
        const struct engine_setup *setup = &m->r.world->setup;

        return m->owner < 0 ||
               (m->owner != setup->self && setup->is_silent && setup->is_silent(setup->user, m->owner));
}

/* "mirror GROUP PATH NODE": what that node has, for those who have none themselves. */
static void note_name(const struct mirrored *m, int node, char name[static 192])
{
        text_format(name, 192, "mirror %s %s %s", m->r.group, m->r.config.name,
                    m->r.world->setup.config->node[node].name);
}

static const char *own_note(const struct mirrored *m)
{
        switch (m->said.mark) {
        case MIRROR_EMPTY: return "empty";
        case MIRROR_FOUND: return "found";
        case MIRROR_COPY: return "copy";
        case MIRROR_UNKNOWN:
        case MIRROR_LOST:
        case MIRROR_MARKS: break;
        }
        return NULL;
}

/* A tree that was no copy before begins as what its first owner has, once all others have said that none has one: who
 * is away may have it. Who has files goes before who has none. */
static bool may_begin(const struct mirrored *m, char *why, size_t size)
{
        const struct engine_setup *setup = &m->r.world->setup;
        int g = config_find_group(setup->config, m->r.group);
        char name[192];

        for (size_t i = 0; g >= 0 && i < setup->config->group[g].node_count; i++) {
                int node = setup->config->group[g].node[i];
                if (node == setup->self)
                        continue;
                note_name(m, node, name);
                const char *has = setup->notes ? setup->notes->get(setup->user, name) : NULL;
                if (has && (strcmp(has, "empty") == 0 ||
                            (strcmp(has, "found") == 0 && m->said.mark == MIRROR_FOUND)))
                        continue;
                text_format(why, size,
                            has ? "%s has the files, and this node has none yet"
                                : "%s has not said yet whether it has the files",
                            setup->config->node[node].name);
                return false;
        }
        return true;
}

static void tell_others(struct mirrored *m)
{
        const struct engine_setup *setup = &m->r.world->setup;
        const char *has = own_note(m);
        char name[192];

        if (!has || !setup->notes)
                return;
        note_name(m, setup->self, name);
        const char *said = setup->notes->get(setup->user, name);
        size_t n = strlen(has);
        if (!said || strncmp(said, has, n) != 0 || (said[n] != '\0' && said[n] != ' '))
                (void)setup->notes->put(setup->user, name, has);
}

/* --- who is furthest (M19) --- */

/* "copy LINE VERSION": told when its owner is late, for a note is written by all nodes. */
static void tell_position(const struct mirrored *m)
{
        const struct engine_setup *setup = &m->r.world->setup;
        char name[192], now[64];

        text_format(now, sizeof(now), "copy %llu %llu", (unsigned long long)m->said.line,
                    (unsigned long long)m->said.version);
        note_name(m, setup->self, name);
        const char *said = setup->notes->get(setup->user, name);
        if (!said || strcmp(said, now) != 0)
                (void)setup->notes->put(setup->user, name, now);
}

static bool is_further(const struct mirrored *m, int node)
{
        const struct engine_setup *setup = &m->r.world->setup;
        unsigned long long line, version;
        char name[192];

        if (node == setup->self || node == m->owner || setup->is_late(setup->user, node))
                return false;
        note_name(m, node, name);
        const char *has = setup->notes->get(setup->user, name);
        return has && sscanf(has, "copy %llu %llu", &line, &version) == 2 &&
               (line != m->said.line ? line > m->said.line : version > m->said.version);
}

static void ask_position(struct mirrored *m);

/* Before the others act on the owner's silence: whoever has less gives way, if the other one can take over. */
static void compare(struct mirrored *m)
{
        const struct engine_setup *setup = &m->r.world->setup;
        int g = config_find_group(setup->config, m->r.group), further = -1;
        const struct config_group *group = g < 0 ? NULL : &setup->config->group[g];
        bool late = group && group->node_count > 2 && setup->notes && setup->is_late && m->heard &&
                    m->said.mark == MIRROR_COPY && !resource_is_to_lead(&m->r) && m->owner >= 0 &&
                    m->owner != setup->self && setup->is_late(setup->user, m->owner);

        if (late && !m->compares)
                ask_position(m); /* what it said last may be a second old */
        m->compares = late;
        if (late)
                tell_position(m);
        for (size_t i = 0; late && i < group->node_count && further < 0; i++)
                if (is_further(m, group->node[i]))
                        further = group->node[i];
        if (m->r.lesser == (further >= 0))
                return;
        /* once another one has it, this copy is not fit for the way back before it has come level */
        if (further < 0 && m->lesser_since.us && !resource_is_to_lead(&m->r) &&
            !instant_before(m->lesser_since, m->level))
                return;
        m->lesser_since = further >= 0 ? instant_now() : INSTANT_LONG_AGO;
        if (further >= 0)
                resource_say(&m->r, RESOURCE_EV_LESSER, "%s has newer files",
                             setup->config->node[further].name);
        else
                resource_say(&m->r, RESOURCE_EV_EQUAL, "%s", "nobody has newer files");
}

/* By how much it was behind when its owner was heard last. */
static span loss_of(const struct mirrored *m)
{
        return m->level.us == INSTANT_LONG_AGO.us ? SPAN_FOREVER
                                                  : span_max(span_between(m->level, m->owner_was), SPAN_ZERO);
}

/* Nobody was the owner after this node: it says so as long as it has heard of none, which the cluster may have. */
static bool is_own(const struct mirrored *m)
{
        return m->said.own && (m->owner < 0 || m->owner == m->r.world->setup.self);
}

static bool is_fit(const struct mirrored *m, char *why, size_t size)
{
        char loss[SPAN_TEXT], most[SPAN_TEXT];

        if (resource_is_to_lead(&m->r))
                return true;
        if (!m->heard && m->owner == m->r.world->setup.self)
                return true; /* a former core of ours had it, and it has not been adopted yet */
        if (!m->heard) {
                text_copy(why, size, "has not looked at its files yet");
                return false;
        }
        if (m->said.chosen && m->said.mark != MIRROR_LOST && m->said.mark != MIRROR_UNKNOWN)
                return true;
        if (m->said.mark == MIRROR_EMPTY || m->said.mark == MIRROR_FOUND)
                return may_begin(m, why, size);
        if (m->said.mark != MIRROR_COPY || m->said.role == MIRROR_FAILED) {
                text_copy(why, size, m->said.text);
                return false;
        }
        /* while the owner is there, a copy is not behind for having said nothing since */
        span young = is_owner_silent(m) ? SPAN_ZERO : TALKS_EVERY;
        if (is_own(m) || span_sub(loss_of(m), young).us <= m->r.config.loss.us)
                return true;
        /* what comes first may be all that is shown where the group is said to wait */
        if (m->level.us == INSTANT_LONG_AGO.us)
                text_format(why, size,
                            "files may be old: start the other nodes; if lost, haven files --accept-loss %s",
                            m->r.config.name);
        else
                text_format(
                        why, size,
                        "files are %s behind, loss = %s: start the other nodes; if lost, haven files --accept-loss %s",
                        span_format(loss_of(m), loss), span_format(m->r.config.loss, most), m->r.config.name);
        if (m->said.lacks[0])
                text_format(why + strlen(why), size - strlen(why), "; cannot have %s", m->said.lacks);
        return false;
}

static void judge(struct mirrored *m)
{
        char why[RESOURCE_TEXT / 2] = "";

        if (!is_owner_silent(m) && m->owner != m->r.world->setup.self)
                m->owner_was = instant_now();
        compare(m);
        if (is_fit(m, why, sizeof(why))) {
                m->lacks[0] = '\0';
                resource_say(&m->r, RESOURCE_EV_FIT, "%s", "can be the owner");
                return;
        }
        text_copy(m->text, sizeof(m->text), why);
        if (strcmp(m->lacks, why) != 0) {
                text_copy(m->lacks, sizeof(m->lacks), why);
                m->r.unfit = false; /* the reason is another one, and has to be told */
                resource_say(&m->r, RESOURCE_EV_UNFIT, "%s", why);
        }
}

/* --- what it is told --- */

static void name_others(const struct mirrored *m, char others[static MIRROR_COPIES])
{
        const struct engine_setup *setup = &m->r.world->setup;
        int g = config_find_group(setup->config, m->r.group);
        size_t used = 0;

        for (size_t i = 0; g >= 0 && i < setup->config->group[g].node_count; i++) {
                int node = setup->config->group[g].node[i];
                if (node != setup->self)
                        used += text_format(others + used, MIRROR_COPIES - used, "%s ",
                                            setup->config->node[node].name);
        }
}

static struct mirror_want wanted(const struct mirrored *m)
{
        const struct engine_setup *setup = &m->r.world->setup;
        struct engine_epoch epoch = resource_is_to_lead(&m->r) ? m->r.epoch : m->owner_epoch;
        /* the rest of the time is for the last look, and for a machine that is slow */
        struct mirror_want w = {.goal = MIRROR_FOLLOW,
                                .settle_ms = (uint32_t)(m->r.config.stop_timeout.us / 3000),
                                .rate = (uint64_t)m->r.config.rate};
        char why[RESOURCE_TEXT];

        text_format(w.epoch, sizeof(w.epoch), "%u.%u", epoch.term, epoch.n);
        if (resource_is_to_lead(&m->r)) {
                w.goal = MIRROR_LEAD;
                name_others(m, w.others);
                w.begin = m->heard && m->said.mark != MIRROR_COPY &&
                          (m->said.chosen || may_begin(m, why, sizeof(why)));
                return w;
        }
        const struct ip *ip = m->owner >= 0 && m->owner != setup->self
                                      ? config_node_ip(&setup->config->node[m->owner])
                                      : NULL;
        if (ip)
                ip_format(ip, w.owner);
        return w;
}

static void send_text(struct mirrored *m, const char *text, size_t n)
{
        if (n == 0 || send(m->talk.socket, text, n, MSG_DONTWAIT | MSG_NOSIGNAL) != (ssize_t)n)
                log_warning("mirror %s: haven-mirror cannot be told anything", m->r.config.name);
}

static void pass_on(struct mirrored *m)
{
        static char text[MIRROR_TALK_MAX];
        struct mirror_want w = wanted(m);

        if (m->talk.socket == -1 ||
            (m->want.order && w.goal == m->want.goal && w.begin == m->want.begin &&
             w.settle_ms == m->want.settle_ms && w.rate == m->want.rate &&
             strcmp(w.epoch, m->want.epoch) == 0 && strcmp(w.owner, m->want.owner) == 0 &&
             strcmp(w.others, m->want.others) == 0))
                return;
        w.order = m->want.order + 1;
        m->want = w;
        send_text(m, text, mirror_want_write(&w, text, sizeof(text)));
}

/* It answers each order at once. */
static void ask_position(struct mirrored *m)
{
        static char text[MIRROR_TALK_MAX];

        if (m->talk.socket == -1 || m->want.order == 0)
                return;
        m->want.order++;
        send_text(m, text, mirror_want_write(&m->want, text, sizeof(text)));
}

/* --- what it says --- */

static bool is_there(const struct mirror_said *s, const char *receiver)
{
        for (size_t i = 0; i < s->count; i++)
                if (strcmp(s->receiver[i].node, receiver) == 0)
                        return true;
        return false;
}

/* How far a copy is behind. */
static size_t put_lag(char *text, size_t size, uint64_t unfinished, int64_t behind_ms)
{
        char age[SPAN_TEXT];
        size_t n = 0;

        if (unfinished > 0)
                n = text_format(text, size, "lacks %llu file%s%s", (unsigned long long)unfinished,
                                unfinished > 1 ? "s" : "", behind_ms < 0 ? "" : ", and ");
        else if (behind_ms < 0)
                n = text_format(text, size, "is being filled");
        if (behind_ms >= 0)
                n += text_format(text + n, size - n, "had everything %s ago",
                                 span_format(span_ms(behind_ms), age));
        return n;
}

static void describe(struct mirrored *m)
{
        const struct mirror_said *s = &m->said;
        size_t n = text_format(m->text, sizeof(m->text), "%s", s->text);

        if (s->role == MIRROR_FOLLOWS && s->unfinished > 0) {
                n += text_format(m->text + n, sizeof(m->text) - n, "%s", n ? "; " : "");
                n += put_lag(m->text + n, sizeof(m->text) - n, s->unfinished, s->behind_ms);
        }
        for (size_t i = 0; i < s->count; i++) {
                const struct mirror_receiver *r = &s->receiver[i];
                n += text_format(m->text + n, sizeof(m->text) - n, "%s%s ", n ? "; " : "", r->node);
                n += put_lag(m->text + n, sizeof(m->text) - n, r->unfinished, r->behind_ms);
        }
        for (char **name = m->r.config.argv; name && *name && s->role == MIRROR_LEADS; name++)
                if (!is_there(s, *name))
                        n += text_format(m->text + n, sizeof(m->text) - n, "%s%s does not ask for them",
                                         n ? "; " : "", *name);
}

static void take(struct mirrored *m, const struct mirror_said *said)
{
        struct resource *r = &m->r;
        bool current = said->order >= m->want.order;

        if (m->heard && said->aside > m->said.aside)
                resource_say(r, RESOURCE_EV_NOTE,
                             "%llu files that no owner had are kept aside: 'haven files' on %s lists them",
                             (unsigned long long)(said->aside - m->said.aside),
                             r->world->setup.config->node[r->world->setup.self].name);
        m->said = *said;
        m->heard = true;
        if (said->behind_ms >= 0 && (said->role == MIRROR_FOLLOWS || said->role == MIRROR_LEADS))
                m->level = instant_max(m->level, instant_sub(instant_now(), span_ms(said->behind_ms)));
        describe(m);
        tell_others(m);
        if (current && r->state == RESOURCE_STARTING && said->role == MIRROR_LEADS)
                resource_say(r, RESOURCE_EV_STARTED, "%s", m->text);
        else if (current && r->state == RESOURCE_LOOKING && said->role == MIRROR_LEADS)
                resource_say(r, RESOURCE_EV_PRESENT, "%s", m->text);
        else if (current && r->state == RESOURCE_STARTING && said->role == MIRROR_FAILED)
                resource_say(r, RESOURCE_EV_START_REFUSED, "%s", said->text);
        else if (current && r->state == RESOURCE_STARTED && said->role == MIRROR_FAILED)
                resource_say(r, RESOURCE_EV_FAILED, "%s", said->text);
        else if (current && r->state == RESOURCE_STOPPING && said->role != MIRROR_LEADS)
                resource_say(r, RESOURCE_EV_STOPPED, "%s", said->text);
        judge(m);
}

static void on_socket(uv_poll_t *poll, int status, int events)
{
        static char text[MIRROR_TALK_MAX];
        static struct mirror_said said;
        struct mirrored *m = poll->data;

        for (int i = 0; i < AT_ONCE && m->talk.socket != -1; i++) {
                ssize_t n = recv(m->talk.socket, text, sizeof(text), MSG_DONTWAIT);
                if (n == -1 && (errno == EAGAIN || errno == EINTR))
                        return;
                if (n <= 0) {
                        child_talk_close(&m->talk); /* it is about to end */
                        return;
                }
                if (mirror_said_read(text, (size_t)n, &said))
                        take(m, &said);
                else
                        log_warning("mirror %s: haven-mirror says what nobody understands", m->r.config.name);
        }
}

/* --- its life --- */

static void make_settings(const struct mirrored *m, struct mirror_settings *s)
{
        const struct engine_setup *setup = &m->r.world->setup;
        const struct ip *ip = config_node_ip(&setup->config->node[setup->self]);
        uint8_t secret[SECRET_BYTES];
        size_t n = 0;

        *s = (struct mirror_settings){.port = (uint16_t)m->r.config.port};
        text_copy(s->cluster, sizeof(s->cluster), setup->config->cluster);
        text_copy(s->node, sizeof(s->node), setup->config->node[setup->self].name);
        text_copy(s->path, sizeof(s->path), m->r.config.name);
        mirror_name(setup->config->cluster, m->r.group, m->r.config.name, s->name);
        text_format(s->manifest, sizeof(s->manifest), "%s/mirror.%s.%08x", setup->data_dir, m->r.group,
                    text_id(m->r.config.name));
        if (ip)
                ip_format(ip, s->address);
        for (char **name = m->r.config.argv; name && *name; name++)
                n += text_format(s->receivers + n, sizeof(s->receivers) - n, "%s ", *name);
        secret_of_mirrors(setup->data_secret, secret);
        sodium_bin2hex(s->secret, sizeof(s->secret), secret, sizeof(secret));
        sodium_memzero(secret, sizeof(secret));
}

static void plan_again(struct mirrored *m)
{
        m->pause = span_min(span_max(span_times(m->pause, 2), PAUSE_FIRST), PAUSE_MOST);
        loop_timer_set(m->again, m->pause);
}

/* The tree is still there, and so is who writes it; the next one tells what has changed meanwhile. */
static void on_ended(void *user, int status)
{
        struct mirrored *m = user;
        char how[CHILD_STATUS_TEXT];

        m->child = NULL;
        m->heard = false;
        child_talk_close(&m->talk);
        log_warning("mirror %s: haven-mirror ended: %s; starting it again", m->r.config.name,
                    child_status_format(status, how));
        plan_again(m);
}

static void let_go(struct mirrored *m)
{
        child_talk_close(&m->talk);
        if (m->child)
                child_forget(m->child, ENDS_WITHIN);
        m->child = NULL;
        m->heard = false;
}

static void launch(void *user);

/* As they would be sent. */
static bool is_same(const struct mirror_settings *a, const struct mirror_settings *b)
{
        char x[MIRROR_SETTINGS], y[MIRROR_SETTINGS];
        size_t n = mirror_settings_write(a, x, sizeof(x)), m = mirror_settings_write(b, y, sizeof(y));
        bool same = n == m && memcmp(x, y, n) == 0;

        explicit_bzero(x, sizeof(x)); /* the secret */
        explicit_bzero(y, sizeof(y));
        return same;
}

/* The file has another port or address, or the cluster another key. */
static void renew_settings(struct mirrored *m)
{
        struct mirror_settings now;

        make_settings(m, &now);
        bool same = is_same(&now, &m->settings);
        explicit_bzero(&now, sizeof(now));
        if (same || !m->child)
                return;
        let_go(m);
        launch(m);
}

static int begin(struct mirrored *m)
{
        static char path_variable[] = "PATH=/usr/sbin:/usr/bin:/sbin:/bin", lang[] = "LANG=C.UTF-8",
                    text[MIRROR_TALK_MAX];
        char path[PROGRAM_PATH], *argv[] = {path, NULL}, *env[] = {path_variable, lang, NULL};
        int its_end;

        if (!program_find_helper(&m->r.world->setup, "haven-mirror", path))
                return -ENOENT;
        int error = child_talk_open(&m->talk, m->r.world->setup.loop, on_socket, m, &its_end);
        if (error)
                return error;
        struct child_setup setup = {.loop = m->r.world->setup.loop,
                                    .argv = argv,
                                    .environment = env,
                                    .stdin_fd = -1,
                                    .extra_fd = its_end,
                                    .on_exit = on_ended,
                                    .user = m};
        error = child_start(&setup, &m->child);
        close(its_end);
        if (error) {
                child_talk_close(&m->talk);
                return error;
        }
        make_settings(m, &m->settings);
        send_text(m, text, mirror_settings_write(&m->settings, text, sizeof(text)));
        explicit_bzero(text, sizeof(text));
        m->want.order = 0;
        pass_on(m);
        return 0;
}

static void launch(void *user)
{
        struct mirrored *m = user;

        if (m->child || !m->wanted)
                return;
        int error = begin(m);
        if (!error)
                return;
        text_format(m->text, sizeof(m->text), "haven-mirror cannot be started: %s", strerror(-error));
        log_error("mirror %s: %s", m->r.config.name, m->text);
        if (m->r.state == RESOURCE_STARTING)
                resource_say(&m->r, RESOURCE_EV_START_REFUSED, "%s", m->text);
        plan_again(m);
}

/* --- the kind --- */

static int init(struct resource *r)
{
        struct mirrored *m = of(r);

        m->talk = CHILD_TALK_NONE;
        m->owner = -1;
        m->level = INSTANT_LONG_AGO;
        r->unfit = true;  /* until it has looked */
        r->lesser = true; /* an earlier one of this name may have said so */
        m->again = loop_timer_new(r->world->setup.loop, launch, m);
        return m->again ? 0 : -ENOMEM;
}

static void done(struct resource *r)
{
        let_go(of(r));
        loop_timer_free(of(r)->again);
}

static void start(struct resource *r)
{
        of(r)->wanted = true;
        if (!of(r)->child)
                launch(of(r));
        pass_on(of(r));
}

static void stop(struct resource *r)
{
        pass_on(of(r));
        if (!of(r)->child)
                resource_say(r, RESOURCE_EV_STOPPED, "%s", "");
}

/* The haven-mirror of a former core has ended with it. */
static void look(struct resource *r)
{
        r->unfit = false;
        start(r);
}

static void withdraw(struct resource *r)
{
        of(r)->wanted = false;
        let_go(of(r));
}

static void follow(struct resource *r, int owner, struct engine_epoch epoch, bool planned)
{
        struct mirrored *m = of(r);

        m->owner = owner;
        m->owner_epoch = epoch;
        m->wanted = true;
        if (!m->child && m->pause.us == 0) {
                m->pause = PAUSE_FIRST;
                launch(m);
        }
        renew_settings(m);
        pass_on(m);
        judge(m);
}

static int renew(struct resource *r, const struct config_resource *config)
{
        r->config.loss = config->loss;
        r->config.rate = config->rate; /* follow() tells it */
        r->config.port = config->port; /* follow() sees to it, */
        char **receivers = strings_copy(config->argv);
        if (!receivers)
                return -ENOMEM;
        strings_free(r->config.argv);
        r->config.argv = receivers; /* and to these */
        return 0;
}

static const char *shown(const struct resource *r)
{
        const struct mirrored *m = (const struct mirrored *)r;

        return r->state == RESOURCE_STOPPED && m->heard && m->said.role == MIRROR_FOLLOWS ? "follows" : NULL;
}

const char *mirror_text(const struct resource *r)
{
        return r->config.kind == RESOURCE_MIRROR ? ((const struct mirrored *)r)->text : NULL;
}

const struct kind kind_mirror = {.name = "mirror",
                                 .size = sizeof(struct mirrored),
                                 .init = init,
                                 .done = done,
                                 .start = start,
                                 .stop = stop,
                                 .look = look,
                                 .withdraw = withdraw,
                                 .follow = follow,
                                 .renew = renew,
                                 .shown = shown};
