/* The entry point of haven-admin, which selects one of the modes that admin.h describes:
 *
 *     haven-admin serve|sync OPTIONS-OF-HAVEND
 *     haven-admin COMMAND RUN-DIR ARGUMENTS-AS-JSON */
#include "tools/admin/admin.h"

#include "base/log.h"
#include "base/text.h"

#include <signal.h>
#include <sodium.h>

static const struct {
        const char *name;
        bool (*run)(const char *run_dir, const json_t *a, char why[static ADMIN_ERROR_SIZE]);
} commands[] = {
        {"apply", admin_apply_main},     {"confirm", admin_confirm_main},
        {"history", admin_history_main}, {"rotate-key", admin_rotate_key_main},
        {"report", admin_report_main},   {"edit", admin_edit_main},
        {"copy", admin_copy_main},       {"teardown", admin_teardown_main},
};

static int run_command(size_t i, const char *run_dir, const char *arguments)
{
        char why[ADMIN_ERROR_SIZE];
        json_auto_t *a = json_loads(arguments, 0, nullptr);
        bool good = commands[i].run(run_dir, a, why);

        if (fflush(stdout) != 0 && good)
                good = admin_fail(why, "the command succeeded, but its output could not be written");
        if (!good)
                admin_print_error(why);
        return good ? 0 : 1;
}

int main(int argc, char **argv)
{
        struct daemon_options o;

        signal(SIGPIPE, SIG_IGN);
        if (sodium_init() < 0)
                return 1;
        for (size_t i = 0; argc == 4 && i < ARRAY_SIZE(commands); i++)
                if (strcmp(argv[1], commands[i].name) == 0)
                        return run_command(i, argv[2], argv[3]);
        bool serve = argc > 1 && strcmp(argv[1], "serve") == 0,
             sync = argc > 1 && strcmp(argv[1], "sync") == 0;
        if ((!serve && !sync) || options_parse(argc - 1, argv + 1, stdout, stderr, &o) != OPTIONS_RUN) {
                fputs("haven-admin is started by haven and havend, and cannot be run directly\n", stderr);
                return 2;
        }
        log_open("haven-admin", o.foreground, LOG_LEVEL_INFO);
        return serve ? admin_serve_main(&o) : admin_sync_main(&o);
}
