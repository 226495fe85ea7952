/* `haven rotate-key`: takes all nodes through the three steps of a key rotation (net/heartbeat/key.h).
 *
 * A step begins only when all nodes and the witness have finished the previous one. Any two nodes are therefore at most one
 * step apart, and always have a key in common. Before the first step, the command sends this node's keys to
 * all nodes. If an earlier rotation was interrupted, this brings all nodes to the same step, from which the
 * rotation continues. */
#include "tools/admin/admin.h"

#include "base/json.h"
#include "net/heartbeat/key.h"
#include "tools/admin/session.h"

#include <sodium.h>
#include <time.h>

static json_t *keyring_to_json(const struct keyring *keys)
{
        char hex[2 * KEY_BYTES + 1];
        json_t *array = json_array();

        for (size_t i = 0; i < keys->count; i++)
                json_array_append_new(
                        array, json_pack("{s:I, s:s}", "number", (json_int_t)keys->key[i].number, "secret",
                                         sodium_bin2hex(hex, sizeof(hex), keys->key[i].secret, KEY_BYTES)));
        sodium_memzero(hex, sizeof(hex));
        return array;
}

static bool keyring_from_json(const json_t *array, struct keyring *ret_keys)
{
        ret_keys->count = json_array_size(array);
        if (ret_keys->count < 1 || ret_keys->count > KEYS_MAX)
                return false;
        for (size_t i = 0; i < ret_keys->count; i++) {
                const char *hex = json_get_string(json_array_get(array, i), "secret");
                size_t n = 0;
                ret_keys->key[i].number = (uint32_t)json_get_integer(json_array_get(array, i), "number");
                if (sodium_hex2bin(ret_keys->key[i].secret, KEY_BYTES, hex, strlen(hex), nullptr, &n,
                                   nullptr) != 0 ||
                    n != KEY_BYTES)
                        return false;
        }
        return true;
}

static bool replace_keys(const char *run_dir, const char *path, const struct keyring *old,
                         const struct keyring *fresh, char why[static ADMIN_ERROR_SIZE])
{
        int error = key_save(path, fresh);

        if (error)
                return admin_fail(why, "cannot write %s: %s", path, strerror(-error));
        json_auto_t *response = admin_daemon_request(run_dir, json_pack("{s:s}", "command", "reload"), why);
        if (!response)
                (void)key_save(path, old);
        return response != nullptr;
}

bool admin_install_keys(const char *run_dir, const json_t *keys, char why[static ADMIN_ERROR_SIZE])
{
        auto_config struct config *c = admin_load_running_config(run_dir, why);
        struct keyring old = {0}, fresh = {0};
        bool good = c && key_load(c->key_path, &old, why) == 0 &&
                    (keyring_from_json(keys, &fresh) || admin_fail(why, "the received keys are malformed")) &&
                    replace_keys(run_dir, c->key_path, &old, &fresh, why);

        key_wipe(&old);
        key_wipe(&fresh);
        return good;
}

/* Checks that every node is online, and that its configuration files match its running configuration. The
 * rotation reloads each node, and these reloads must not put pending edits into effect. */
static bool check_nodes_ready_for_rotation(const struct admin_session *s, char why[static ADMIN_ERROR_SIZE])
{
        for (int i = 0; i < s->count; i++) {
                const struct session_node *n = &s->node[i];
                if (!n->response)
                        return admin_fail(
                                why, "node %s is offline and would be locked out; all nodes must be online",
                                n->name);
                if (strcmp(json_get_string(n->response, "running"),
                           json_get_string(json_object_get(n->response, "disk"), "digest")) != 0)
                        return admin_fail(
                                why,
                                "node %s: %s has changes that are not in effect; apply or undo them first",
                                n->name, json_get_string(n->response, "path"));
        }
        return true;
}

static bool distribute_keys(struct admin_session *s, const struct keyring *keys,
                            char why[static ADMIN_ERROR_SIZE])
{
        return admin_session_request_all(
                       s, json_pack("{s:s, s:o}", "op", "keys", "keys", keyring_to_json(keys)), why) ||
               admin_fail(
                       why,
                       "%s\nthe rotation is incomplete, but all nodes still have a key in common; run 'haven rotate-key' again",
                       why);
}

/* Waits until the old cluster key can be removed. A node keeps sending with the old key until a heartbeat in
 * each direction has shown that its peer has the new one (net/heartbeat/key_choice.h). If the old key were
 * removed earlier, the peer would drop those heartbeats. With an arbiter disk or a poison pill device, each
 * node also needs time to rewrite its record there with the new key. */
static void wait_until_old_key_is_unused(const struct config *c)
{
        bool disk = c->arbiter.type == ARBITER_DISK || config_poison_pill_device(c);
        span wait = span_add(span_multiply(c->heartbeat, 4), span_s(disk ? 2 : 1));

        nanosleep(&(struct timespec){wait.us / 1000000, wait.us % 1000000 * 1000}, nullptr);
}

/* Waits until the witness has saved this node's voting keys, which the leader sends (net/heartbeat/voting_key.h). */
static bool wait_for_witness(const struct admin_session *s, char why[static ADMIN_ERROR_SIZE])
{
        instant deadline =
                instant_add(instant_now(), span_add(span_s(10), span_multiply(s->config->heartbeat, 10)));

        if (s->config->arbiter.type != ARBITER_WITNESS)
                return true;
        while (!admin_request_daemon_operation(s->run_dir, "witness-keys", why)) {
                if (instant_reached(instant_now(), deadline))
                        return admin_fail(
                                why,
                                "%s\nthe cluster keeps working; correct that, and run 'haven rotate-key' again",
                                why);
                nanosleep(&(struct timespec){.tv_nsec = 50'000'000}, nullptr);
        }
        return true;
}

static bool run_rotation_steps(struct admin_session *s, struct keyring *keys, bool quiet,
                               char why[static ADMIN_ERROR_SIZE])
{
        if (!distribute_keys(s, keys, why) || !wait_for_witness(s, why))
                return false;
        do {
                const char *step = key_rotate(keys);
                if (keys->count == 1)
                        wait_until_old_key_is_unused(s->config);
                if (!distribute_keys(s, keys, why) || !wait_for_witness(s, why))
                        return false;
                if (!quiet)
                        puts(step);
        } while (keys->count > 1);
        return true;
}

bool admin_rotate_key_main(const char *run_dir, const json_t *a, char why[static ADMIN_ERROR_SIZE])
{
        struct admin_session *s = admin_session_new(run_dir, why);
        struct keyring keys = {0};
        bool good = s && admin_session_connect(s, true, why) && admin_session_lock(s, why) &&
                    check_nodes_ready_for_rotation(s, why) &&
                    key_load(s->config->key_path, &keys, why) == 0 &&
                    run_rotation_steps(s, &keys, json_get_bool(a, "json"), why);

        if (good && json_get_bool(a, "json")) {
                json_auto_t *result = json_pack("{s:b, s:b}", "changed", true, "complete", true);
                admin_print_json(result);
        }
        key_wipe(&keys);
        admin_session_free(s);
        return good;
}
