/* `haven keygen`: creates the cluster key file, or performs one step of a manual key rotation. */
#include "tools/cli/cli.h"

#include "net/heartbeat/key.h"
#include "tools/cli/json_result.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

static enum cli_status report_write_error(const char *path, int error)
{
        if (error == -ENOENT)
                return cli_fail("cannot write %s: its directory does not exist; create it with 'mkdir -p'",
                                path);
        if (error == -EACCES || error == -EPERM)
                return cli_fail("cannot write %s: %s; try again with sudo", path, strerror(-error));
        return cli_fail("cannot write %s: %s", path, strerror(-error));
}

static enum cli_status rotate_key_file(const char *path)
{
        char why[KEY_ERROR_SIZE];
        struct keyring keys;

        if (key_load(path, &keys, why) < 0)
                return cli_fail("%s", why);
        const char *step = key_rotate(&keys);
        bool last = keys.count == 1;
        int error = key_save(path, &keys);
        key_wipe(&keys);
        if (error)
                return report_write_error(path, error);
        printf("%s: %s\n"
               "now copy the file to every node and run 'haven reload' on each%s\n",
               path, step, last ? "" : "; then run 'haven keygen --rotate' here again");
        return CLI_OK;
}

static enum cli_status keep_existing_key(const char *path)
{
        char why[KEY_ERROR_SIZE];
        struct keyring keys;

        if (key_load(path, &keys, why) < 0)
                return cli_fail("%s", why);
        key_wipe(&keys);
        printf("%s already contains a key\n", path);
        return CLI_OK;
}

enum cli_status command_keygen(const struct command *command, const struct arguments *a)
{
        const char *path = a->count ? a->positional[0] : CLI_DEFAULT_KEY_FILE;
        struct keyring keys = {.count = 1};

        if (a->given[OPTION_ROTATE] && a->given[OPTION_IF_MISSING])
                return command_usage_error(command, "--if-missing cannot be combined with --rotate");
        if (a->given[OPTION_ROTATE])
                return cli_result_mark_changed_if_ok(rotate_key_file(path));
        if (a->given[OPTION_IF_MISSING] && access(path, F_OK) == 0)
                return keep_existing_key(path);
        if (access(path, F_OK) == 0)
                return cli_fail(
                        "%s already exists and might be in use as the cluster key; rename that file first, or "
                        "specify another file",
                        path);
        key_generate(1, &keys.key[0]);
        int error = key_save(path, &keys);
        key_wipe(&keys);
        if (error)
                return report_write_error(path, error);
        cli_result_mark_changed();
        printf("created %s; copy it to every node, and keep it readable only by root\n", path);
        return CLI_OK;
}
