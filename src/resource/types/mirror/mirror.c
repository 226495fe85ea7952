/* The resource type `mirror`: a directory tree that is replicated from the group's owner to its other
 * nodes.
 *
 * haven-mirror (src/resource/mirror) does the replication, on every node of the group and for as long as havend runs.
 * This file tells haven-mirror which node is the owner, and uses its reports to determine whether this node
 * could take over. A node is ineligible (`unfit`) if it has no valid copy, or if its lag exceeds the setting
 * `loss`. The resource is `started` on the primary, and `stopped` on the replicas. */
#include "resource/types/mirror/mirror_internal.h"

#include "base/duration.h"
#include "base/log.h"
#include "base/text.h"
#include "base/child/environment.h"
#include "config/node_overrides.h"
#include "resource/mirror/net/keys.h"
#include "resource/engine/exec/program.h"

#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BACKOFF ((struct supervised_backoff){.first = span_ms(100), .max = span_s(10)})

#define ENDS_WITHIN 5000 /* Milliseconds for haven-mirror to exit after its socket is closed. */
#define AT_ONCE     16   /* The maximum number of messages read in one loop iteration. */

static struct mirrored *of(struct resource *r)
{
        return (struct mirrored *)r;
}

/* --- Commands to haven-mirror --- */

static void name_others(const struct mirrored *m, struct mirror_want *w)
{
        const struct engine_setup *setup = &m->r.world->setup;
        int g = config_find_group(setup->config, m->r.group);
        size_t named = 0, addressed = 0;
        char address[IP_TEXT];

        for (size_t i = 0; g >= 0 && i < setup->config->group[g].node_count; i++) {
                int node = setup->config->group[g].node[i];
                if (node == setup->self)
                        continue;
                named += text_format(w->others + named, sizeof(w->others) - named, "%s ",
                                     setup->config->node[node].name);
                const struct ip *ip = config_node_ip(&setup->config->node[node]);
                if (!ip)
                        continue;
                ip_format(ip, address);
                addressed += text_format(w->peers + addressed, sizeof(w->peers) - addressed, "%s ", address);
        }
}

static struct mirror_want wanted(const struct mirrored *m)
{
        const struct engine_setup *setup = &m->r.world->setup;
        bool leads = resource_is_to_lead(&m->r) && m->admitted;
        struct engine_epoch epoch = leads ? m->r.epoch : m->owner_epoch;
        /* When the primary stops, the replicas get a third of the stop timeout to catch up (`settle_ms`). The
         * rest of the timeout is for the primary's final scan of the directory, and is a margin for a slow
         * machine. */
        struct mirror_want w = {.goal = MIRROR_FOLLOW,
                                .settle_ms = (uint32_t)(m->r.config.stop_timeout.us / 3000),
                                .loss_ms = m->r.config.mirror.loss.us / 1000,
                                .rate = (uint64_t)m->r.config.mirror.rate};
        char why[RESOURCE_TEXT];

        text_format(w.epoch, sizeof(w.epoch), "%u.%u", epoch.term, epoch.n);
        name_others(m, &w);
        if (leads) {
                w.goal = MIRROR_LEAD;
                w.begin = m->heard && m->said.mark != MIRROR_COPY &&
                          (m->said.chosen || mirror_may_begin(m, why, sizeof(why)));
                return w;
        }
        const struct ip *ip = m->owner >= 0 && m->owner != setup->self
                                      ? config_node_ip(&setup->config->node[m->owner])
                                      : NULL;
        if (ip)
                ip_format(ip, w.owner);
        /* In a switchover, name the next primary (`heir`), which must receive the last changes. Use `named`
         * instead of `owner`: if the target has lost its assignment because it was lagging, the group has no
         * owner but is still waiting for that node. */
        bool any = m->named < 0 || m->named == setup->self;
        if (m->stop.planned && m->owner != setup->self)
                text_copy(w.heir, sizeof(w.heir), any ? MIRROR_ANY_HEIR : setup->config->node[m->named].name);
        return w;
}

static void send_text(struct mirrored *m, const char *text, size_t n)
{
        int error = n == 0 ? -EMSGSIZE : supervised_send(&m->helper, text, n);

        if (error)
                log_warning(
                        "mirror %s: cannot send to haven-mirror: %s; if this helper process has ended, haven restarts it automatically",
                        m->r.config.name, strerror(-error));
}

static void pass_on(struct mirrored *m)
{
        static char text[MIRROR_TALK_MAX];
        struct mirror_want w = wanted(m);

        if (m->helper.socket == -1 ||
            (m->want.order && w.goal == m->want.goal && w.begin == m->want.begin &&
             w.settle_ms == m->want.settle_ms && w.rate == m->want.rate && w.loss_ms == m->want.loss_ms &&
             strcmp(w.epoch, m->want.epoch) == 0 && strcmp(w.owner, m->want.owner) == 0 &&
             strcmp(w.others, m->want.others) == 0 && strcmp(w.peers, m->want.peers) == 0 &&
             strcmp(w.heir, m->want.heir) == 0))
                return;
        w.order = m->want.order + 1;
        m->want = w;
        send_text(m, text, mirror_want_write(&w, text, sizeof(text)));
}

/* Asks haven-mirror for a report by resending the current command with a new sequence number. There is no
 * separate request for this, because haven-mirror answers every command immediately with a report. */
void mirror_ask_position(struct mirrored *m)
{
        static char text[MIRROR_TALK_MAX];

        if (m->helper.socket == -1 || m->want.order == 0)
                return;
        m->want.order++;
        send_text(m, text, mirror_want_write(&m->want, text, sizeof(text)));
}

/* --- Reports from haven-mirror --- */

bool mirror_is_connected(const struct mirror_said *s, const char *receiver)
{
        for (size_t i = 0; i < s->count; i++)
                if (strcmp(s->receiver[i].node, receiver) == 0)
                        return true;
        return false;
}

/* Describes the lag of a replica in `text`, and returns the length. */
static size_t put_lag(char *text, size_t size, uint64_t unfinished, int64_t behind_ms)
{
        char age[DURATION_TEXT];
        size_t n = 0;

        if (unfinished > 0)
                n = text_format(text, size, "is missing %llu file%s%s", (unsigned long long)unfinished,
                                unfinished > 1 ? "s" : "", behind_ms < 0 ? "" : ", and ");
        else if (behind_ms < 0)
                n = text_format(text, size, "is synchronizing");
        if (behind_ms >= 0)
                n += text_format(text + n, size - n, "was last up to date %s ago",
                                 duration_readable(span_ms(behind_ms), age));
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
        for (char **name = m->r.config.mirror.receivers; name && *name && s->role == MIRROR_LEADS; name++)
                if (!mirror_is_connected(s, *name))
                        n += text_format(
                                m->text + n, sizeof(m->text) - n,
                                "%sreceiver %s is not connected (a receiver is a host outside the cluster that gets a copy of the files)",
                                n ? "; " : "", *name);
}

/* Decides during the start whether this node's files are recent enough to become the primary, and sets
 * `admitted` if they are. This is checked again here because the leader might have assigned the group based
 * on outdated information. */
static void admit(struct mirrored *m)
{
        char why[RESOURCE_TEXT / 2];

        if (m->r.state != RESOURCE_STARTING || m->admitted || !m->heard)
                return;
        if (!mirror_is_current(m, why, sizeof(why))) {
                mirror_judge(m);
                resource_say(&m->r, RESOURCE_EV_ENDED, "cannot become the primary: %s", why);
                return;
        }
        m->admitted = true;
        pass_on(m);
        if (m->said.mark == MIRROR_COPY && m->said.unfinished > 0)
                resource_say(
                        &m->r, RESOURCE_EV_NOTE,
                        "becomes the primary without the latest changes to %llu file%s, which did not arrive from the previous primary. When the previous primary is back, run 'haven files' on it to find the newer versions",
                        (unsigned long long)m->said.unfinished, m->said.unfinished > 1 ? "s" : "");
}

static void note_level(struct mirrored *m)
{
        const struct mirror_said *s = &m->said;
        instant sent = {.us = s->sent_ms * 1000}; /* Use the send time, because delivery can be delayed. */

        if (s->role == MIRROR_LEADS) {
                m->level = instant_max(m->level, sent);
                m->has_led = true;
                m->successor = -1;
        } else if (s->role == MIRROR_FOLLOWS && s->behind_ms >= 0) {
                m->level = instant_max(m->level, instant_sub(sent, span_ms(s->behind_ms)));
        }
        if (s->role == MIRROR_FOLLOWS && s->received_ms > 0)
                m->received = instant_max(m->received, (instant){.us = s->received_ms * 1000});
}

static void take(struct mirrored *m, const struct mirror_said *said)
{
        struct resource *r = &m->r;

        if (m->heard && said->aside > m->said.aside)
                resource_say(
                        r, RESOURCE_EV_NOTE,
                        "has quarantined files that the primary does not have (%llu new); run 'haven files' on %s to list them",
                        (unsigned long long)(said->aside - m->said.aside),
                        r->world->setup.config->node[r->world->setup.self].name);
        m->said = *said;
        m->heard = true;
        note_level(m);
        describe(m);
        admit(m);
        bool current = said->order >= m->want.order;
        if (current && r->state == RESOURCE_STARTING && said->role == MIRROR_LEADS)
                resource_say(r, RESOURCE_EV_STARTED, "%s", m->text);
        else if (current && r->state == RESOURCE_LOOKING && said->role == MIRROR_LEADS)
                resource_say(r, RESOURCE_EV_PRESENT, "%s", m->text);
        else if (current && r->state == RESOURCE_STARTING && said->role == MIRROR_FAILED)
                resource_say(r, RESOURCE_EV_START_REFUSED, "%s", said->text);
        else if (current && r->state == RESOURCE_STARTED && said->role == MIRROR_FAILED)
                resource_say(r, RESOURCE_EV_FAILED, "%s", said->text);
        else
                mirror_stop_step(m, current && said->role != MIRROR_LEADS);
        if (r->state == RESOURCE_STARTED && said->role == MIRROR_LEADS)
                mirror_stop_forget(m);
        mirror_judge(m);
}

static void on_socket(void *user, int events)
{
        static char text[MIRROR_TALK_MAX];
        static struct mirror_said said;
        struct mirrored *m = user;
        size_t n;

        for (int i = 0; i < AT_ONCE && (n = supervised_receive(&m->helper, text, sizeof(text), 0)) > 0; i++) {
                if (mirror_said_read(text, n, &said))
                        take(m, &said);
                else
                        log_warning(
                                "mirror %s: ignoring an invalid message from haven-mirror; this is a bug, or the two programs are of different releases",
                                m->r.config.name);
        }
}

/* --- Starting and restarting haven-mirror --- */

static void make_settings(const struct mirrored *m, struct mirror_settings *s)
{
        const struct engine_setup *setup = &m->r.world->setup;
        const struct ip *ip = config_node_local_ip(&setup->config->node[setup->self]);
        uint8_t secret[SECRET_BYTES];
        size_t n = 0;

        *s = (struct mirror_settings){.port = (uint16_t)m->r.config.mirror.port, .options = m->options};
        text_copy(s->cluster, sizeof(s->cluster), setup->config->cluster);
        text_copy(s->node, sizeof(s->node), setup->config->node[setup->self].name);
        text_copy(s->path, sizeof(s->path), m->r.config.name);
        mirror_name(setup->config->cluster, m->r.group, m->r.config.name, s->name);
        text_format(s->manifest, sizeof(s->manifest), "%s/mirror.%s.%08x", setup->data_dir, m->r.group,
                    text_id(m->r.config.name));
        text_copy(s->run_dir, sizeof(s->run_dir), setup->run_dir);
        if (ip)
                ip_format(ip, s->address);
        for (char **name = m->r.config.mirror.receivers; name && *name; name++)
                n += text_format(s->receivers + n, sizeof(s->receivers) - n, "%s ", *name);
        secret_of_mirrors(setup->data_secret, secret);
        sodium_bin2hex(s->secret, sizeof(s->secret), secret, sizeof(secret));
        sodium_memzero(secret, sizeof(secret));
}

/* Schedules a restart of haven-mirror. Its exit is not a resource failure, because the files and their
 * writers are unaffected. The next haven-mirror finds the changes made in the meantime. */
static void on_ended(void *user, int status)
{
        struct mirrored *m = user;
        char how[CHILD_STATUS_TEXT];

        m->heard = false;
        log_warning("mirror %s: the helper process haven-mirror ended: %s; restarting it", m->r.config.name,
                    child_status_format(status, how));
        supervised_restart_later(&m->helper);
}

static void let_go(struct mirrored *m)
{
        supervised_stop(&m->helper, ENDS_WITHIN);
        m->heard = false;
}

static void launch(void *user);

/* Compares two sets of settings in their serialized form. */
static bool is_same(const struct mirror_settings *a, const struct mirror_settings *b)
{
        char x[MIRROR_SETTINGS], y[MIRROR_SETTINGS];
        size_t n = mirror_settings_write(a, x, sizeof(x)), m = mirror_settings_write(b, y, sizeof(y));
        bool same = n == m && memcmp(x, y, n) == 0;

        explicit_bzero(x, sizeof(x)); /* The settings contain the secret. */
        explicit_bzero(y, sizeof(y));
        return same;
}

/* Restarts haven-mirror if its settings have changed, such as the port, an address, an option or the cluster
 * key. */
static void renew_settings(struct mirrored *m)
{
        struct mirror_settings now;

        make_settings(m, &now);
        bool same = is_same(&now, &m->settings);
        explicit_bzero(&now, sizeof(now));
        if (same || !m->helper.running)
                return;
        let_go(m);
        launch(m);
}

static int begin(struct mirrored *m)
{
        static char text[MIRROR_TALK_MAX];
        char path[PROGRAM_PATH], *argv[] = {path, NULL}, *env[] = {CHILD_PATH_VARIABLE, "LANG=C.UTF-8", NULL};
        const struct child_setup program = {.argv = argv, .environment = env, .stdin_fd = -1};

        if (!program_find_helper(&m->r.world->setup, "haven-mirror", path))
                return -ENOENT;
        int error = supervised_start(&m->helper, &program);
        if (error)
                return error;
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

        if (m->helper.running || !m->wanted)
                return;
        int error = begin(m);
        if (!error)
                return;
        text_format(
                m->text, sizeof(m->text),
                "cannot start haven-mirror: %s; check that this helper program of haven is installed; haven keeps trying",
                strerror(-error));
        log_error("mirror %s: %s", m->r.config.name, m->text);
        if (m->r.state == RESOURCE_STARTING)
                resource_say(&m->r, RESOURCE_EV_START_REFUSED, "%s", m->text);
        supervised_restart_later(&m->helper);
}

/* --- Resource operations --- */

static int init(struct resource *r)
{
        struct mirrored *m = of(r);

        mirror_options_from_config(&r->config.mirror.options, &m->options);
        /* Clear the copied options, because their pointers refer to memory of the configuration, which a
         * reload frees. */
        r->config.mirror.options = (struct config_mirror){0};
        m->owner = m->named = m->successor = -1;
        m->level = m->received = m->attempted = INSTANT_LONG_AGO;
        r->unfit = true; /* The node is ineligible until haven-mirror has scanned the files. */
        /* A resource that this one replaces might have reported RESOURCE_EV_LESSER. Assume that it did, so
         * that RESOURCE_EV_EQUAL is reported if the condition does not apply. */
        r->lesser = true;
        const struct supervised_setup helper = {.loop = r->world->setup.loop,
                                                .backoff = BACKOFF,
                                                .on_socket = on_socket,
                                                .on_exit = on_ended,
                                                .on_restart = launch,
                                                .user = m};
        return supervised_init(&m->helper, &helper);
}

static void done(struct resource *r)
{
        let_go(of(r));
        supervised_done(&of(r)->helper);
}

static void start(struct resource *r)
{
        of(r)->wanted = true;
        of(r)->stop = (struct mirror_stop){0};
        if (!of(r)->helper.running)
                launch(of(r));
        admit(of(r));
        pass_on(of(r));
}

static void stop(struct resource *r)
{
        mirror_stop_begin(of(r));
        pass_on(of(r));
        mirror_stop_step(of(r), !of(r)->helper.running);
}

/* Extends the stop timeout while the primary is making progress with its final scan or with sending its last
 * changes. */
static bool expired(struct resource *r)
{
        const struct mirrored *m = of(r);
        instant scanned = {.us = (m->said.sent_ms - m->said.idle_ms) * 1000};
        span left = span_sub(r->config.stop_timeout, span_between(scanned, instant_now()));

        if (r->state != RESOURCE_STOPPING || !m->heard || m->said.role != MIRROR_LEADS || left.us <= 0)
                return false;
        resource_timer(r, left);
        return true;
}

/* Adopts the mirror after a restart of haven-core. This is the same as a start, except that the files are not
 * checked again. A new haven-mirror is needed, because the previous one exited together with the previous
 * haven-core. */
static void look(struct resource *r)
{
        r->unfit = false;
        of(r)->admitted = true;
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
        bool changed = owner != m->owner || epoch.term != m->owner_epoch.term || epoch.n != m->owner_epoch.n;

        if (owner >= 0 && owner != r->world->setup.self) {
                m->successor = owner;
                m->successor_heard &= !changed;
        }
        m->planned = planned;
        m->owner = owner;
        m->named = owner >= 0 ? owner : m->named;
        m->owner_epoch = epoch;
        m->wanted = true;
        if (!m->helper.running && m->helper.delay.us == 0) {
                supervised_set_delay(&m->helper, BACKOFF.first);
                launch(m);
        }
        renew_settings(m);
        pass_on(m);
        mirror_stop_step(m, !m->helper.running);
        mirror_judge(m);
}

static int renew(struct resource *r, const struct config_resource *config)
{
        r->config.mirror.loss = config->mirror.loss;
        r->config.mirror.rate = config->mirror.rate; /* follow() sends the new rate to haven-mirror. */
        r->config.mirror.port =
                config->mirror.port; /* follow() restarts haven-mirror if the port or options differ. */
        mirror_options_from_config(&config->mirror.options, &of(r)->options);
        char **receivers = strings_copy(config->mirror.receivers);
        if (!receivers)
                return -ENOMEM;
        strings_free(r->config.mirror.receivers);
        r->config.mirror.receivers = receivers; /* follow() also applies changed receivers. */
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
                                 .expired = expired,
                                 .catches_up = mirror_catches_up,
                                 .withdraw = withdraw,
                                 .follow = follow,
                                 .renew = renew,
                                 .readiness = mirror_readiness,
                                 .shown = shown};
