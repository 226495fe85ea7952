/* The mode `serve` of haven-admin: answers the requests of one session. haven-core passes the accepted
 * connection as standard input. */
#include "tools/admin/channel.h"
#include "tools/admin/config_files.h"
#include "tools/admin/install.h"
#include "tools/admin/support_report.h"
#include "tools/admin/rotate_key.h"
#include "base/file.h"
#include "base/json.h"
#include "base/log.h"
#include "base/text.h"

#include <fcntl.h>
#include <unistd.h>

struct server {
        const struct options *o;
        /* The descriptor from store_lock(), or -1 until a request needs the lock. The lock is held until the
         * session ends. */
        int lock;
        json_t *prepared; /* the version that is staged, or NULL */
};

/* --- queries --- */

static json_t *op_status(struct server *s, const json_t *request, char why[static WHY_SIZE])
{
        char path[2 * PATH_SIZE], failure[WHY_SIZE + 64] = "";
        json_t *current = store_current(s->o);
        bool installed = current && install_is_done(s->o, current);

        text_format(path, sizeof(path), "%s/%s", s->o->run_dir, PATH_APPLY_FAILURE);
        if (installed || file_read(path, failure, sizeof(failure) - 1) < 0)
                failure[0] = '\0';
        json_t *response = json_pack("{s:o*, s:b, s:o}", "version", version_summary(current), "installed",
                                     installed, "failure", display_text(failure));
        json_decref(current);
        return response;
}

static json_t *op_history(struct server *s, const json_t *request, char why[static WHY_SIZE])
{
        return json_pack("{s:o}", "history", store_history(s->o));
}

static json_t *op_snapshot(struct server *s, const json_t *request, char why[static WHY_SIZE])
{
        json_t *snapshot = store_snapshot(s->o, json_get_integer(request, "number"));

        if (!snapshot)
                admin_fail(why, "there is no version %lld; see 'haven apply --list'",
                           (long long)json_get_integer(request, "number"));
        return snapshot ? json_pack("{s:o}", "snapshot", snapshot) : NULL;
}

static json_t *op_report(struct server *s, const json_t *request, char why[static WHY_SIZE])
{
        return report_collect(s->o->run_dir, why);
}

/* --- requests that hold the lock --- */

static json_t *op_lock(struct server *s, const json_t *request, char why[static WHY_SIZE])
{
        struct config *running = havend_config(s->o->run_dir, why);

        if (!running)
                return NULL;
        json_t *response =
                json_pack("{s:s, s:o, s:o, s:o*}", "path", s->o->config, "running", snapshot_digest(running),
                          "disk", snapshot_of_disk(s->o->config), "version", store_current(s->o));
        config_free(running);
        return response;
}

static void discard(struct server *s)
{
        if (!s->prepared)
                return;
        files_discard(s->o->config, version_target(s->prepared));
        store_discard(s->o);
        json_decref(s->prepared);
        s->prepared = NULL;
}

static json_t *version_of(const json_t *request, char why[static WHY_SIZE])
{
        json_t *version = json_object_get(request, "version");

        if (!version_is_valid(version))
                admin_fail(why,
                           "the configuration version has an unknown format; upgrade haven on this node");
        return version_is_valid(version) ? version : NULL;
}

static json_t *op_prepare(struct server *s, const json_t *request, char why[static WHY_SIZE])
{
        json_t *version = version_of(request, why), *notes = json_array(), *response = NULL;
        json_t *check = version ? install_check(s->o, version, json_get_bool(request, "force"),
                                                version_state(version) == VERSION_UNCONFIRMED, notes, why)
                                : NULL;
        bool good = check != NULL;

        discard(s);
        if (good && !json_get_bool(request, "dry_run")) {
                s->prepared = json_incref(version);
                good = store_stage(s->o, version, why) && install_stage(s->o, version, notes, why);
        }
        if (good)
                response = json_pack("{s:O, s:O}", "check", check, "notes", notes);
        else
                discard(s);
        json_decref(check);
        json_decref(notes);
        return response;
}

/* Makes the staged version the current one. Before that, asks havend to run the `sync` mode (sync.c), which
 * finishes the installation if this process dies after recording the version. */
static bool record(struct server *s, const json_t *version, const json_t *request, char why[static WHY_SIZE])
{
        return havend_admin(s->o->run_dir, "sync", why) &&
               store_commit(s->o, version, span_ms(json_get_integer(request, "remaining_ms")), why);
}

static json_t *op_commit(struct server *s, const json_t *request, char why[static WHY_SIZE])
{
        json_t *notes = json_array(), *response = NULL;

        if (!s->prepared)
                admin_fail(why, "no version was prepared");
        else if (record(s, s->prepared, request, why) && install_publish(s->o, s->prepared, notes, why))
                response = json_pack("{s:O}", "notes", notes);
        json_decref(notes);
        discard(s);
        return response;
}

/* Handles the request "offer", which passes on a version that some node has already committed. Records and
 * installs the version if it is newer than this node's. A failure to install the version is reported in the
 * member "failure" of the response, but does not fail the request. */
static json_t *op_offer(struct server *s, const json_t *request, char why[static WHY_SIZE])
{
        json_t *version = version_of(request, why), *current = store_current(s->o);
        bool newer = version_order(version, current) > 0;

        json_decref(current);
        discard(s);
        if (!version || (newer && !(store_stage(s->o, version, why) && record(s, version, request, why))))
                return NULL;
        bool failed = newer && !install_catch_up(s->o, version, why);
        return json_pack("{s:o}", "failure", display_text(failed ? why : ""));
}

static json_t *op_keys(struct server *s, const json_t *request, char why[static WHY_SIZE])
{
        return rotate_install(s->o->run_dir, json_object_get(request, "keys"), why) ? json_object() : NULL;
}

static const struct operation {
        const char *name;
        bool locks;
        json_t *(*run)(struct server *s, const json_t *request, char why[static WHY_SIZE]);
} operations[] = {
        {"status", false, op_status}, {"history", false, op_history}, {"snapshot", false, op_snapshot},
        {"report", false, op_report}, {"lock", true, op_lock},        {"prepare", true, op_prepare},
        {"commit", true, op_commit},  {"offer", true, op_offer},      {"keys", true, op_keys},
};

static json_t *respond(struct server *s, const json_t *request)
{
        char why[WHY_SIZE] = "the request is unknown to the release of haven on this node; upgrade it";
        json_t *response = NULL;

        for (const struct operation *op = operations; op < operations + COUNT(operations); op++) {
                if (strcmp(op->name, json_get_string(request, "op")) != 0)
                        continue;
                if (op->locks && s->lock == -1)
                        s->lock = store_lock(s->o, why);
                if (!op->locks || s->lock != -1)
                        response = op->run(s, request, why);
        }
        return response ? response : json_pack("{s:o}", "error", display_text(why));
}

int serve_main(const struct options *o)
{
        struct server s = {.o = o, .lock = -1};
        char why[WHY_SIZE];
        struct config *c = havend_config(o->run_dir, why);
        struct wire *w = c ? channel_accept(c, fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 3), why) : NULL;

        config_free(c);
        if (!w) {
                log_warning("rejected a connection to the administration port: %s", why);
                return 1;
        }
        for (json_t *request; (request = channel_receive(w)); json_decref(request)) {
                json_t *response = respond(&s, request);
                channel_send(w, response);
                json_decref(response);
        }
        discard(&s);
        wire_close(w);
        if (s.lock != -1)
                close(s.lock);
        return 0;
}
