/* The mode `sync` of haven-admin, which finishes the work that `haven apply` (apply.c) could not finish
 * itself. This mode reverts an unconfirmed version when its deadline passes, installs the current version on
 * this node, and offers the version to the nodes that lack it. Exit status 0 means that all nodes have the
 * version; otherwise haven-core runs this mode again later. */
#include "base/cleanup.h"
#include "base/json.h"
#include "base/log.h"
#include "tools/admin/install.h"
#include "tools/admin/session.h"
#include "tools/admin/snapshot.h"

#include <unistd.h>

static bool revert_version(const struct daemon_options *o, json_t *version, char why[static ADMIN_ERROR_SIZE])
{
        version_set_state(version, VERSION_REVERTED);
        if (!version_store_stage(o, version, why) || !version_store_commit(o, version, SPAN_ZERO, why)) {
                log_error("cannot revert the unconfirmed configuration: %s", why);
                return false;
        }
        log_warning(
                "configuration version %lld was not confirmed in time; reverting to the previous configuration",
                (long long)json_get_integer(version, "number"));
        return true;
}

/* Installs the current configuration version on this node. If the version is unconfirmed and its deadline has
 * passed, marks it as reverted first, so that the previous configuration is installed. Sets *ret_version to
 * the current version, or to NULL if there is none. Returns true if nothing remains to be installed. */
static bool install_on_local_node(const struct daemon_options *o, json_t **ret_version)
{
        char why[ADMIN_ERROR_SIZE];
        auto_close int lock = version_store_lock(o, why);

        *ret_version = nullptr;
        if (lock == -1)
                return false;
        json_t *version = *ret_version = version_store_current(o);
        bool expired = version_get_state(version) == VERSION_UNCONFIRMED &&
                       version_confirm_time_left(o, version).us == 0;
        /* On a full disk, the installation can succeed without being recorded. */
        return !version || ((!expired || revert_version(o, version, why)) &&
                            install_version_if_needed(o, version, why) && install_is_done(o, version));
}

static bool offer_version_to_node(const struct daemon_options *o, struct admin_session *s, int node,
                                  json_t *version)
{
        char why[ADMIN_ERROR_SIZE];
        const json_t *status = admin_session_request(s, node, json_pack("{s:s}", "op", "status"), why);

        /* There is nothing to do if the node has this version or a newer one. A node with a newer version
         * will offer it to this node. */
        if (status && admin_compare_versions(json_object_get(status, "version"), version) >= 0)
                return true;
        return status &&
               admin_session_request(s, node,
                                     json_pack("{s:s, s:O, s:I}", "op", "offer", "version", version,
                                               "remaining_ms",
                                               (json_int_t)span_to_ms(version_confirm_time_left(o, version))),
                                     why);
}

static bool offer_version_to_peers(const struct daemon_options *o, json_t *version)
{
        char why[ADMIN_ERROR_SIZE];
        struct admin_session *s = admin_session_new(o->run_dir, why);
        bool done = s != nullptr;
        /* Do not pass the configuration version on to other nodes if it was installed here, but this node now
         * runs a different configuration. An operator has then reloaded this node by hand, so the version may
         * be obsolete. */
        bool wanted = s && (snapshot_matches_config(version_snapshot_to_install(version), s->config) ||
                            !install_is_done(o, version));

        if (wanted)
                (void)admin_session_connect(s, false, why);
        for (int i = 0; wanted && i < s->count; i++)
                done &= i == s->self || offer_version_to_node(o, s, i, version);
        /* With the setting 'apply = no', nodes that have this configuration refuse connections. Failures to
         * connect are then expected, so report success to prevent endless retries. */
        if (wanted && s->config->apply == APPLY_NO)
                done = true;
        admin_session_free(s);
        return done;
}

int admin_sync_main(const struct daemon_options *o)
{
        pid_t core = getppid();

        for (;;) {
                json_t *version;
                bool done = install_on_local_node(o, &version);

                done &= !version || offer_version_to_peers(o, version);
                bool unconfirmed = version_get_state(version) == VERSION_UNCONFIRMED;
                /* If the version is unconfirmed, sleep until its deadline passes or a confirmation removes
                 * the deadline. If some node still lacks the version, wake up after two seconds to try again.
                 * Also stop waiting if haven-core has exited. */
                for (int i = 0; unconfirmed && (done || i < 20) && getppid() == core &&
                                version_confirm_time_left(o, version).us > 0;
                     i++)
                        usleep(100000);
                json_decref(version);
                if (!unconfirmed || getppid() != core)
                        return done ? 0 : 1;
        }
}
