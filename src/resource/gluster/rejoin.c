/* The part of haven-gluster that restores the pool membership of a reinstalled node.
 *
 * After a reinstallation, the local glusterd knows no peers, while the other nodes still know this node's
 * address under its old UUID. Once this node uses that UUID again, the other nodes accept it and send it
 * their volume definitions. Its brick is then reset. Only a reset makes gluster record all files as missing
 * from the brick, so that the empty brick is not mistaken for a complete one. */
#include "resource/gluster/gluster.h"

#include "resource/agent/agent.h"
#include "base/file.h"
#include "base/text.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define ANEW      OWN "/haven-anew" /* Marker file: the pool membership has been restored. */
#define UUID_TEXT 37
#define PAUSE     500000 /* Microseconds between queries. */
#define ENDS      6      /* Attempts to stop glusterd. */
#define SURE      6      /* Number of queries that must suggest a different pool before the start fails. */

/* What the other nodes report about the volume and this node. */
struct place {
        size_t having;      /* Number of other nodes that have the volume. */
        size_t agreeing;    /* How many of the `having` nodes know this node by the UUID `self`. */
        size_t strange;     /* How many of the `having` nodes do not list this node in their pool. */
        const char *silent; /* A node that did not respond, or NULL if all did. */
        char self[UUID_TEXT];
        char copy[COPIES][UUID_TEXT]; /* UUID of each brick's node, or empty if unknown. */
};

static bool is_empty(const char *path)
{
        DIR *d = opendir(path);
        bool empty = true;

        if (!d)
                return errno == ENOENT;
        for (struct dirent *e; empty && (e = readdir(d));)
                empty = strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0 ||
                        strcmp(e->d_name, "lost+found") == 0;
        closedir(d);
        return empty;
}

/* --- Querying the other nodes --- */

/* Returns true if `text` has the form of a UUID. The check is necessary because the text comes from another
 * machine and is used as a file name. */
static bool is_uuid(const char *text)
{
        return strlen(text) == UUID_TEXT - 1 && strspn(text, "0123456789abcdef-") == UUID_TEXT - 1;
}

/* Extracts the UUID that directly precedes `mark`. `mark` must be followed by a space, a tab or '<'. Returns
 * false if there is none. */
static bool uuid_before(const char *text, const char *mark, char uuid[static UUID_TEXT])
{
        size_t n = strlen(mark);

        for (const char *at = text; (at = strstr(at, mark)); at += n)
                if (at - text >= UUID_TEXT - 1 && at[n] && strchr(" \t<", at[n])) {
                        text_format(uuid, UUID_TEXT, "%s", at - (UUID_TEXT - 1));
                        if (is_uuid(uuid))
                                return true;
                }
        uuid[0] = '\0';
        return false;
}

/* Finds the UUID of the node that has the brick of `node`. `info` is the volume information in XML. */
static bool find_copy(const struct work *w, const char *info, size_t node, char uuid[static UUID_TEXT])
{
        char mark[640];

        text_format(mark, sizeof(mark), "\">%s:%s", w->address[node], w->brick);
        return uuid_before(info, mark, uuid);
}

/* Finds the UUID under which another node knows this node. `other` is the --remote-host option for that node,
 * and `info` is its volume information. If this node should have a brick, the UUID must be found with that
 * brick in `info`. Otherwise the UUID is taken from the other node's pool list. Returns true if the UUID was
 * found. Sets `ret_strange` if the other node does not know this node at all. */
static bool find_self(const struct work *w, char *other, const char *info, char uuid[static UUID_TEXT],
                      bool *ret_strange)
{
        static char list[ANSWER_TEXT];
        char mark[64];

        *ret_strange = false;
        if (w->self < COPIES && find_copy(w, info, w->self, uuid))
                return true;
        text_format(mark, sizeof(mark), "\t%s", w->address[w->self]);
        if (ASK(list, other, "pool", "list") != 0)
                return false;
        *ret_strange = !uuid_before(list, mark, uuid);
        return !*ret_strange && w->self >= COPIES;
}

static void ask_others(const struct work *w, struct place *ret)
{
        static char info[ANSWER_TEXT];
        char other[64], uuid[UUID_TEXT];
        bool strange;

        *ret = (struct place){0};
        for (size_t i = 0; i < w->count; i++) {
                if (i == w->self)
                        continue;
                text_format(other, sizeof(other), "--remote-host=%s", w->address[i]);
                (void)ASK(info, other, "--xml", "volume", "info", (char *)w->volume);
                if (!strstr(info, "<hostUuid>")) {
                        if (!strstr(info, "does not exist"))
                                ret->silent = w->name[i];
                        continue;
                }
                ret->having++;
                for (size_t k = 0; k < COPIES; k++)
                        (void)find_copy(w, info, k, ret->copy[k]);
                bool found = find_self(w, other, info, uuid, &strange);
                ret->strange += strange;
                if (!found || (ret->agreeing && strcmp(uuid, ret->self) != 0))
                        continue;
                text_copy(ret->self, sizeof(ret->self), uuid);
                ret->agreeing++;
        }
}

/* --- Restoring the membership --- */

static void put(const char *path, const char *text)
{
        int error = file_replace(path, text, strlen(text), 0600);

        if (error)
                fail(AGENT_FAILED, "cannot write %s: %s", path, strerror(-error));
}

static int version(void)
{
        static char text[ANSWER_TEXT];
        const char *number = ASK(text, "--version") == 0 ? strstr(text, "glusterfs ") : NULL;

        return number ? (int)strtol(number + strlen("glusterfs "), NULL, 10) * 10000 : 0;
}

/* Stops the glusterd that haven has started. Returns false if a glusterd still responds afterwards, which
 * means that something other than haven has started it. */
static bool end_daemon(void)
{
        for (int i = 0; i < ENDS && !daemon_end(); i++)
                progress("waiting for glusterd to exit");
        return !daemon_answers();
}

/* Writes this node's previous UUID and its peers into glusterd's state directory, and restarts glusterd. The
 * peers are written last, because place_known() takes their presence as proof that the node is in a pool. If
 * this function is interrupted before that step, the next start therefore runs it again. */
static void take(const struct work *w, const struct place *p)
{
        char path[128], text[192];

        if (!end_daemon())
                fail(AGENT_FAILED,
                     "cannot restore this reinstalled node's membership in the gluster pool, because glusterd is started outside haven; run 'systemctl disable --now glusterd'");
        (void)mkdir(OWN "/peers", 0755);
        put(ANEW, "");
        text_format(text, sizeof(text), "UUID=%s\noperating-version=%d\n", p->self, version());
        put(OWN "/glusterd.info", text);
        for (size_t i = 0; i < COPIES; i++)
                if (i != w->self && p->copy[i][0]) {
                        text_format(path, sizeof(path), OWN "/peers/%s", p->copy[i]);
                        text_format(text, sizeof(text), "uuid=%s\nstate=3\nhostname1=%s\n", p->copy[i],
                                    w->address[i]);
                        put(path, text);
                }
        tell("this node was reinstalled; restored its membership in the gluster pool");
        daemon_start_locked();
}

/* Restores the pool membership unless that has already been done. Several volumes may be starting at once,
 * and the lock ensures that only the first of them does the work. */
static void take_once(const struct work *w, const struct place *p)
{
        int lock = daemon_lock();

        if (!place_known())
                take(w, p);
        close(lock);
}

static void fail_for_files(const struct work *w)
{
        fail(AGENT_FAILED,
             "this node was reinstalled, so its brick must be empty, but %s contains files; move the files away so that the other nodes can copy the volume's data to this brick",
             w->brick);
}

static bool is_self(const char *uuid)
{
        char text[4096];
        ssize_t n = file_read(OWN "/glusterd.info", text, sizeof(text) - 1);

        text[n > 0 ? n : 0] = '\0';
        return uuid[0] && strstr(text, uuid);
}

bool place_known(void)
{
        return !is_empty(OWN "/peers") || !is_empty(OWN "/vols");
}

bool place_take(const struct work *w)
{
        /* Number of calls in which this node seemed to belong to a different pool than the other nodes. */
        static int foreign;
        /* Examine the local state before asking the other nodes. If `known` is true, this node joined its
         * pool before the query, so the other nodes' answers already include this node. In the opposite
         * order, a node that joins in between would seem to be in a different pool. */
        bool known = place_known();
        struct place p;

        ask_others(w, &p);
        if (p.having == 0 && !p.silent)
                return false;
        if (p.having == 0)
                progress("waiting for glusterd on %s", p.silent);
        else if (known && is_self(p.self))
                progress("waiting for the definition of volume %s from the other nodes", w->volume);
        /* The other nodes do not know this node's UUID. Ask again a few times before failing, because a node
         * that has just joined the pool is not listed with its UUID immediately. */
        else if (known && ++foreign < SURE)
                progress(
                        "checking whether the local glusterd is in the same gluster pool as the other nodes");
        else if (known)
                fail(AGENT_FAILED,
                     "the other nodes have volume %s, but the local glusterd belongs to a different pool or has its own volumes; see 'gluster pool list' and 'gluster volume list'",
                     w->volume);
        else if (p.strange == p.having)
                progress("waiting for the other nodes to add this new node to the pool");
        else if (p.agreeing * 2 < w->count && p.silent)
                progress(
                        "this node was reinstalled; waiting for glusterd on %s to confirm this node's previous identity (UUID)",
                        p.silent);
        else if (p.agreeing < p.having || p.agreeing * 2 < w->count)
                fail(AGENT_FAILED,
                     "this reinstalled node cannot rejoin the volume, because most other nodes have no brick at %s:%s; compare this node's address and the setting 'brick' with 'gluster volume info %s' on another node",
                     w->address[w->self], w->brick, w->volume);
        else if (w->self < COPIES && !is_empty(w->brick))
                fail_for_files(w);
        else
                take_once(w, &p);
        return true;
}

/* Resets this node's brick. glusterd must be restarted first, because it looks for brick directories only at
 * startup and otherwise refuses the reset. */
static void declare_new(const struct work *w)
{
        static char text[ANSWER_TEXT];
        char copy[640], *volume = (char *)w->volume;
        int lock = daemon_lock();

        text_format(copy, sizeof(copy), "%s:%s", w->address[w->self], w->brick);
        do {
                progress("the brick is new and is being filled with the data from the other nodes");
                (void)end_daemon();
                daemon_start_locked();
                while (pool_connected() * 2 <= w->count)
                        usleep(PAUSE);
                /* Ignore a failure, because an earlier attempt may already have done this step. */
                (void)ASK(text, "volume", "reset-brick", volume, copy, "start");
        } while (ASK(text, "volume", "reset-brick", volume, copy, copy, "commit", "force") != 0);
        close(lock);
}

/* A marker file ensures that the brick is reset only once per volume. If the brick directory is found empty
 * at a later start, its disk may simply not be mounted, and a reset would copy the data to the wrong file
 * system. */
void place_fill(const struct work *w)
{
        char done[128];

        text_format(done, sizeof(done), ANEW "-%s", w->volume);
        if (w->self >= COPIES || access(ANEW, F_OK) == -1 || access(done, F_OK) == 0)
                return;
        if (copy_lost(w) && !is_empty(w->brick))
                fail_for_files(w);
        if (copy_lost(w))
                declare_new(w);
        put(done, "");
}
