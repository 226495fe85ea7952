/* The part of haven-gluster that restores the pool membership of a reinstalled node.
 *
 * After a reinstallation, the local glusterd knows no peers, while the other nodes still know this node's
 * address under its old UUID. Once this node uses that UUID again, the other nodes accept it and send it
 * their volume definitions. Its brick is then reset. Only a reset makes gluster record all files as missing
 * from the brick, so that the empty brick is not mistaken for a complete one. */
#include "storage/gluster/gluster.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/text.h"
#include "resource/agent/agent.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Marker file: this reinstalled node has rejoined the gluster pool. */
#define REJOINED_MARKER_PATH GLUSTERD_STATE_DIR "/haven-anew"
#define UUID_TEXT_SIZE       37
#define POLL_INTERVAL_US     500000 /* Microseconds between queries. */
#define STOP_ATTEMPTS        6      /* Attempts to stop glusterd. */
/* The start fails after this many queries have suggested that this node is in a different gluster pool than
 * the others. */
#define POOL_MISMATCH_QUERIES_MAX 6

/* What the other nodes report about the volume and this node. */
struct peer_query_result {
        size_t with_volume;   /* Number of other nodes that have the volume. */
        size_t matching_uuid; /* How many of the `with_volume` nodes know this node by the UUID `own_uuid`. */
        size_t not_peered;    /* How many of the `with_volume` nodes do not list this node in their pool. */
        const char *unreachable_node; /* A node that did not respond, or NULL if all did. */
        char own_uuid[UUID_TEXT_SIZE];
        char brick_uuid[BRICK_COUNT][UUID_TEXT_SIZE]; /* UUID of each brick's node, or empty if unknown. */
};

static bool is_directory_empty(const char *path)
{
        auto_closedir DIR *d = opendir(path);

        if (!d)
                return errno == ENOENT;
        for (const struct dirent *e; (e = directory_next(d));)
                if (strcmp(e->d_name, "lost+found") != 0)
                        return false;
        return true;
}

/* --- Querying the other nodes --- */

/* Returns true if `text` has the form of a UUID. The check is necessary because the text comes from another
 * machine and is used as a file name. */
static bool is_uuid(const char *text)
{
        return strlen(text) == UUID_TEXT_SIZE - 1 && strspn(text, "0123456789abcdef-") == UUID_TEXT_SIZE - 1;
}

/* Extracts the UUID that directly precedes `mark`. `mark` must be followed by a space, a tab or '<'. Returns
 * false if there is none. */
static bool extract_uuid_before(const char *text, const char *mark, char uuid[static UUID_TEXT_SIZE])
{
        size_t n = strlen(mark);

        for (const char *at = text; (at = strstr(at, mark)); at += n)
                if (at - text >= UUID_TEXT_SIZE - 1 && at[n] && strchr(" \t<", at[n])) {
                        text_format(uuid, UUID_TEXT_SIZE, "%s", at - (UUID_TEXT_SIZE - 1));
                        if (is_uuid(uuid))
                                return true;
                }
        uuid[0] = '\0';
        return false;
}

/* Finds the UUID of the node that has the brick of `node`. `info` is the volume information in XML. */
static bool find_brick_uuid(const struct gluster_params *params, const char *info, size_t node,
                            char uuid[static UUID_TEXT_SIZE])
{
        char mark[640];

        text_format(mark, sizeof(mark), "\">%s:%s", params->address[node], params->brick);
        return extract_uuid_before(info, mark, uuid);
}

/* Finds the UUID under which another node knows this node. `other` is the --remote-host option for that node,
 * and `info` is its volume information. If this node should have a brick, the UUID must be found with that
 * brick in `info`. Otherwise the UUID is taken from the other node's pool list. Returns true if the UUID was
 * found. Sets `ret_strange` if the other node does not know this node at all. */
static bool find_own_uuid(const struct gluster_params *params, char *other, const char *info,
                          char uuid[static UUID_TEXT_SIZE], bool *ret_strange)
{
        static char list[GLUSTER_OUTPUT_SIZE];
        char mark[64];

        *ret_strange = false;
        if (params->self < BRICK_COUNT && find_brick_uuid(params, info, params->self, uuid))
                return true;
        text_format(mark, sizeof(mark), "\t%s", params->address[params->self]);
        if (GLUSTER_CLI(list, other, "pool", "list") != 0)
                return false;
        *ret_strange = !extract_uuid_before(list, mark, uuid);
        return !*ret_strange && params->self >= BRICK_COUNT;
}

static void query_peers(const struct gluster_params *params, struct peer_query_result *ret)
{
        static char info[GLUSTER_OUTPUT_SIZE];
        char other[64], uuid[UUID_TEXT_SIZE];
        bool strange;

        *ret = (struct peer_query_result){0};
        for (size_t i = 0; i < params->count; i++) {
                if (i == params->self)
                        continue;
                text_format(other, sizeof(other), "--remote-host=%s", params->address[i]);
                (void)GLUSTER_CLI(info, other, "--xml", "volume", "info", (char *)params->volume);
                if (!strstr(info, "<hostUuid>")) {
                        if (!strstr(info, "does not exist"))
                                ret->unreachable_node = params->name[i];
                        continue;
                }
                ret->with_volume++;
                for (size_t k = 0; k < BRICK_COUNT; k++)
                        (void)find_brick_uuid(params, info, k, ret->brick_uuid[k]);
                bool found = find_own_uuid(params, other, info, uuid, &strange);
                ret->not_peered += strange;
                if (!found || (ret->matching_uuid && strcmp(uuid, ret->own_uuid) != 0))
                        continue;
                text_copy(ret->own_uuid, sizeof(ret->own_uuid), uuid);
                ret->matching_uuid++;
        }
}

/* --- Restoring the membership --- */

static void write_file_or_fail(const char *path, const char *text)
{
        int error = file_replace(path, text, strlen(text), 0600);

        if (error)
                agent_fail(AGENT_FAILED, "cannot write %s: %s", path, strerror(-error));
}

static int get_gluster_operating_version(void)
{
        static char text[GLUSTER_OUTPUT_SIZE];
        const char *number = GLUSTER_CLI(text, "--version") == 0 ? strstr(text, "glusterfs ") : nullptr;

        return number ? (int)strtol(number + strlen("glusterfs "), nullptr, 10) * 10000 : 0;
}

/* Stops the glusterd that haven has started. Returns false if a glusterd still responds afterwards, which
 * means that something other than haven has started it. */
static bool stop_glusterd(void)
{
        for (int i = 0; i < STOP_ATTEMPTS && !gluster_daemon_stop(); i++)
                gluster_report_progress("waiting for glusterd to exit");
        return !gluster_daemon_is_responding();
}

/* Writes this node's previous UUID and its peers into glusterd's state directory, and restarts glusterd. The
 * peers are written last, because gluster_has_peers_or_volumes() takes their presence as proof that the node
 * is in a pool. If this function is interrupted before that step, the next start therefore runs it again. */
static void restore_pool_membership(const struct gluster_params *params, const struct peer_query_result *p)
{
        char path[128], text[192];

        if (!stop_glusterd())
                agent_fail(
                        AGENT_FAILED,
                        "cannot restore this reinstalled node's membership in the gluster pool, because glusterd is started outside haven; run 'systemctl disable --now glusterd'");
        (void)mkdir(GLUSTERD_STATE_DIR "/peers", 0755);
        write_file_or_fail(REJOINED_MARKER_PATH, "");
        text_format(text, sizeof(text), "UUID=%s\noperating-version=%d\n", p->own_uuid,
                    get_gluster_operating_version());
        write_file_or_fail(GLUSTERD_STATE_DIR "/glusterd.info", text);
        for (size_t i = 0; i < BRICK_COUNT; i++)
                if (i != params->self && p->brick_uuid[i][0]) {
                        text_format(path, sizeof(path), GLUSTERD_STATE_DIR "/peers/%s", p->brick_uuid[i]);
                        text_format(text, sizeof(text), "uuid=%s\nstate=3\nhostname1=%s\n", p->brick_uuid[i],
                                    params->address[i]);
                        write_file_or_fail(path, text);
                }
        agent_log_event("this node was reinstalled; restored its membership in the gluster pool");
        gluster_daemon_start_locked();
}

/* Restores this reinstalled node's membership in the gluster pool, unless that has already been done. Several
 * volumes may be starting at once, and the lock ensures that only the first of them does the work. */
static void restore_pool_membership_once(const struct gluster_params *params,
                                         const struct peer_query_result *p)
{
        int lock = gluster_daemon_lock();

        if (!gluster_has_peers_or_volumes())
                restore_pool_membership(params, p);
        close(lock);
}

static void fail_brick_not_empty(const struct gluster_params *params)
{
        agent_fail(
                AGENT_FAILED,
                "this node was reinstalled, so its brick must be empty, but %s contains files; move the files away so that the other nodes can copy the volume's data to this brick",
                params->brick);
}

static bool is_own_uuid(const char *uuid)
{
        char text[4096];

        (void)file_read_text(GLUSTERD_STATE_DIR "/glusterd.info", text, sizeof(text));
        return uuid[0] && strstr(text, uuid);
}

bool gluster_has_peers_or_volumes(void)
{
        return !is_directory_empty(GLUSTERD_STATE_DIR "/peers") ||
               !is_directory_empty(GLUSTERD_STATE_DIR "/vols");
}

bool gluster_rejoin_pool(const struct gluster_params *params)
{
        /* Number of calls in which this node seemed to belong to a different pool than the other nodes. */
        static int foreign;
        /* Examine the local state before asking the other nodes. If `known` is true, this node joined its
         * pool before the query, so the other nodes' answers already include this node. In the opposite
         * order, a node that joins in between would seem to be in a different pool. */
        bool known = gluster_has_peers_or_volumes();
        struct peer_query_result p;

        query_peers(params, &p);
        if (p.with_volume == 0 && !p.unreachable_node)
                return false;
        if (p.with_volume == 0)
                gluster_report_progress("waiting for glusterd on %s", p.unreachable_node);
        else if (known && is_own_uuid(p.own_uuid))
                gluster_report_progress("waiting for the definition of volume %s from the other nodes",
                                        params->volume);
        /* The other nodes do not know this node's UUID. Ask again a few times before failing, because a node
         * that has just joined the pool is not listed with its UUID immediately. */
        else if (known && ++foreign < POOL_MISMATCH_QUERIES_MAX)
                gluster_report_progress(
                        "checking whether the local glusterd is in the same gluster pool as the other nodes");
        else if (known)
                agent_fail(
                        AGENT_FAILED,
                        "the other nodes have volume %s, but the local glusterd belongs to a different pool or has its own volumes; see 'gluster pool list' and 'gluster volume list'",
                        params->volume);
        else if (p.not_peered == p.with_volume)
                gluster_report_progress("waiting for the other nodes to add this new node to the pool");
        else if (p.matching_uuid * 2 < params->count && p.unreachable_node)
                gluster_report_progress(
                        "this node was reinstalled; waiting for glusterd on %s to confirm this node's previous identity (UUID)",
                        p.unreachable_node);
        else if (p.matching_uuid < p.with_volume || p.matching_uuid * 2 < params->count)
                agent_fail(
                        AGENT_FAILED,
                        "this reinstalled node cannot rejoin the volume, because most other nodes have no brick at %s:%s; compare this node's address and the setting 'brick' with 'gluster volume info %s' on another node",
                        params->address[params->self], params->brick, params->volume);
        else if (params->self < BRICK_COUNT && !is_directory_empty(params->brick))
                fail_brick_not_empty(params);
        else
                restore_pool_membership_once(params, &p);
        return true;
}

/* Resets this node's brick. glusterd must be restarted first, because it looks for brick directories only at
 * startup and otherwise refuses the reset. */
static void reset_brick(const struct gluster_params *params)
{
        static char text[GLUSTER_OUTPUT_SIZE];
        char copy[640], *volume = (char *)params->volume;
        int lock = gluster_daemon_lock();

        text_format(copy, sizeof(copy), "%s:%s", params->address[params->self], params->brick);
        do {
                gluster_report_progress(
                        "the brick is new and is being filled with the data from the other nodes");
                (void)stop_glusterd();
                gluster_daemon_start_locked();
                while (gluster_count_connected_nodes() * 2 <= params->count)
                        usleep(POLL_INTERVAL_US);
                /* Ignore a failure, because an earlier attempt may already have done this step. */
                (void)GLUSTER_CLI(text, "volume", "reset-brick", volume, copy, "start");
        } while (GLUSTER_CLI(text, "volume", "reset-brick", volume, copy, copy, "commit", "force") != 0);
        close(lock);
}

/* A marker file ensures that the brick is reset only once per volume. If the brick directory is found empty
 * at a later start, its disk may simply not be mounted, and a reset would copy the data to the wrong file
 * system. */
void gluster_refill_brick(const struct gluster_params *params)
{
        char done[128];

        text_format(done, sizeof(done), REJOINED_MARKER_PATH "-%s", params->volume);
        if (params->self >= BRICK_COUNT || access(REJOINED_MARKER_PATH, F_OK) == -1 ||
            access(done, F_OK) == 0)
                return;
        if (gluster_is_brick_lost(params) && !is_directory_empty(params->brick))
                fail_brick_not_empty(params);
        if (gluster_is_brick_lost(params))
                reset_brick(params);
        write_file_or_fail(done, "");
}
