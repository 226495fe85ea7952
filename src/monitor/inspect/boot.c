/* Tests whether havend would start after a reboot, and keeps the copy of the configuration with which it
 * starts if the file is invalid.
 *
 * The member `boot` of the request has the path of the file (`config`), the `digest` of the configuration in
 * effect, and the ID of the `havend` process. Unless a change awaits confirmation, it also has the path of the
 * configuration in effect (`running`) and that of the `copy`. */
#include "monitor/inspect/inspect.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "config/config.h"
#include "net/heartbeat/key.h"

#include <limits.h>
#include <unistd.h>

#define ERROR_SIZE 512

static void keep_first_error(void *user, const char *file, int line, const char *text)
{
        char *error = user;

        if (!error[0])
                text_format(error, ERROR_SIZE, "%s%s%.0d: %s", file, line > 0 ? ":" : "", line, text);
}

/* havend runs in the cgroup of its unit, or in one below it. */
static bool runs_as_unit(const json_t *boot)
{
        return proc_cgroup_contains((pid_t)json_get_integer(boot, "havend"), "/havend.service");
}

/* Returns whether the host name selects the node at the next boot. The command line of the process does not
 * show that, because `haven restart` adds the node's name to it. */
static bool is_named_by_hostname(const json_t *boot)
{
        json_auto_t *words = runs_as_unit(boot) ? unit_command_line("havend.service") : nullptr;
        bool by_hostname = words;

        for (size_t i = 0; i < json_array_size(words); i++) {
                const char *word = json_string_value(json_array_get(words, i));
                by_hostname &= word && word[0] != '$' && !text_starts_with(word, "-n") &&
                               !text_starts_with(word, "--node");
        }
        return by_hostname;
}

/* Returns the host name after the next boot. */
static void read_hostname(char host[static HOST_NAME_MAX + 1])
{
        char text[1024] = "";

        if (file_read("/etc/hostname", text, sizeof(text) - 1) > 0 && text[0] != '#' && text[0] != '\n')
                text_format(host, HOST_NAME_MAX + 1, "%.*s", (int)strcspn(text, " \t\r\n"), text);
        else
                (void)gethostname(host, HOST_NAME_MAX);
}

static void check_configuration(struct inspection *in, const json_t *boot, const char *object)
{
        char error[ERROR_SIZE] = "", reason[KEY_ERROR_SIZE], host[HOST_NAME_MAX + 1] = "", digest[24];
        const char *path = json_get_string(boot, "config");
        struct keyring keys = {0};
        bool good;
        struct config *c = config_load_lenient(path, keep_first_error, error, &good);

        if (!c) {
                inspect_report(in, "config-file-invalid", nullptr, object, "%s", error);
                return;
        }
        read_hostname(host);
        bool by_hostname =
                config_find_node_by_hostname(c, host) != config_find_node_by_hostname(c, in->self) &&
                is_named_by_hostname(boot);
        int self = config_find_node_by_hostname(c, by_hostname ? host : in->self);
        text_format(digest, sizeof(digest), "%llx", (unsigned long long)c->digest);
        if (self < 0 || strcmp(c->node[self].name, in->self) != 0)
                inspect_report(in, "havend-would-not-start", nullptr, object,
                               "%s %s does not select the node %s in %s",
                               by_hostname ? "the host name" : "the name", by_hostname ? host : in->self,
                               in->self, path);
        else if (key_load(c->key_path, &keys, reason) < 0)
                inspect_report(in, "havend-would-not-start", nullptr, object, "%s", reason);
        else if (!json_has_string(boot, "digest", digest))
                inspect_report(
                        in, "config-file-pending", nullptr, object,
                        "%s differs from the configuration in effect, and takes effect at the next start",
                        path);
        key_wipe(&keys);
        config_free(c);
}

static void check_enabled(struct inspection *in, const json_t *boot, const char *object)
{
        const char *state = runs_as_unit(boot) ? unit_state("havend.service", "UnitFileState") : "";

        if (text_has_word("disabled masked enabled-runtime", state))
                inspect_report(in, "havend-not-enabled", nullptr, object,
                               "havend.service is %s, so %s does not rejoin the cluster after a reboot",
                               state, in->self);
}

/* haven-core reports a state directory that cannot be written. */
static void update_copy(const json_t *boot)
{
        const char *copy = json_get_string(boot, "copy");
        auto_free char *running = nullptr;
        ssize_t n = file_read_all(json_get_string(boot, "running"), SIZE_MAX, &running);

        if (n >= 0 && !file_has_content(copy, running, (size_t)n))
                (void)file_replace(copy, running, (size_t)n, 0600);
}

void inspect_boot(struct inspection *in)
{
        const json_t *boot = json_object_get(in->request, "boot");
        char object[64];

        text_format(object, sizeof(object), "node %s", in->self);
        check_configuration(in, boot, object);
        check_enabled(in, boot, object);
        update_copy(boot);
}
