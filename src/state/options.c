/* Parses and rebuilds the command line of havend and haven-core. */
#include "state/options.h"

#include "base/text.h"

#include <errno.h>
#include <getopt.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char usage[] =
        "Usage: havend [-c FILE] [-n NODE] [-f] [--run-dir DIR] [--state-dir DIR]\n"
        "       havend --witness [-c FILE] [-f] [--run-dir DIR] [--state-dir DIR]\n\n"
        "Runs a node of a haven high-availability cluster.\n\n"
        "  -c, --config FILE    configuration file, identical on all nodes (default: " PATH_CONFIG_DEFAULT
        ")\n"
        "  -n, --node NODE      name of this node (default: the host name)\n"
        "  -f, --foreground     stay in the foreground and log to standard error\n"
        "      --run-dir DIR    directory for the lock file and control socket (default: " PATH_RUN_DEFAULT
        ")\n"
        "      --state-dir DIR  directory for persistent state (default: " PATH_STATE_DEFAULT ")\n"
        "      --can-take-over LAYOUT  only test whether this havend can replace the running havend\n"
        "  -h, --help           show this help and exit\n"
        "      --version        show the version and exit\n\n"
        "See havend(8), haven(8) and haven.conf(5).\n";

enum { OPTION_RUN_DIR = 256, OPTION_STATE_DIR, OPTION_VERSION, OPTION_CAN_TAKE_OVER };

static const struct option long_options[] = {
        {"config", required_argument, nullptr, 'c'},
        {"node", required_argument, nullptr, 'n'},
        {"foreground", no_argument, nullptr, 'f'},
        {"run-dir", required_argument, nullptr, OPTION_RUN_DIR},
        {"state-dir", required_argument, nullptr, OPTION_STATE_DIR},
        {"can-take-over", required_argument, nullptr, OPTION_CAN_TAKE_OVER},
        {"help", no_argument, nullptr, 'h'},
        {"version", no_argument, nullptr, OPTION_VERSION},
        {0},
};

static bool parse_path_option(const char *given, const char *what, char path[static PATH_SIZE], FILE *errors)
{
        int error = given[0] == '\0' ? -ENOENT : path_make_absolute(given, path);

        if (error)
                fprintf(errors, "havend: %s '%s': %s\n", what, given, strerror(-error));
        return error == 0;
}

static bool parse_node_option(const char *given, char node[static NAME_SIZE], FILE *errors)
{
        if (text_is_valid_name(given) && text_copy(node, NAME_SIZE, given))
                return true;
        fprintf(errors,
                "havend: '%s' is not a valid node name (up to %d letters, digits, '.', '_' or '-'); "
                "specify the configured name with -n\n",
                given, NAME_SIZE - 1);
        return false;
}

static bool parse_layout_version_option(const char *given, unsigned *ret_layout, FILE *errors)
{
        char *end;
        unsigned long layout = strtoul(given, &end, 10);

        *ret_layout = (unsigned)layout;
        if (*end == '\0' && layout > 0 && layout < 1000)
                return true;
        fprintf(errors,
                "havend: '%s' is not a valid shared memory layout version; this option is used by "
                "'haven restart' and is not meant to be given manually\n",
                given);
        return false;
}

static bool use_hostname_as_node(char node[static NAME_SIZE], FILE *errors)
{
        char host[HOST_NAME_MAX + 1] = "";

        gethostname(host, sizeof(host) - 1); /* This fails only if the buffer is too small. */
        if (strlen(host) >= NAME_SIZE)
                host[strcspn(host, ".")] = '\0'; /* A node can be named without its domain. */
        return parse_node_option(host, node, errors);
}

enum options_result options_parse(int argc, char **argv, FILE *out, FILE *errors,
                                  struct daemon_options *ret_options)
{
        struct daemon_options o = {
                .config = PATH_CONFIG_DEFAULT, .run_dir = PATH_RUN_DEFAULT, .state_dir = PATH_STATE_DEFAULT};
        bool good = true;
        int option;

        optind = 0; /* Resets glibc's parser, for tests that parse more than once. */
        opterr = 0;
        while ((option = getopt_long(argc, argv, ":c:n:fh", long_options, nullptr)) != -1) {
                switch (option) {
                case 'c': good = parse_path_option(optarg, "configuration", o.config, errors) && good; break;
                case 'n': good = parse_node_option(optarg, o.node, errors) && good; break;
                case 'f': o.foreground = true; break;
                case OPTION_RUN_DIR:
                        good = parse_path_option(optarg, "run directory", o.run_dir, errors) && good;
                        break;
                case OPTION_STATE_DIR:
                        good = parse_path_option(optarg, "state directory", o.state_dir, errors) && good;
                        break;
                case OPTION_CAN_TAKE_OVER:
                        good = parse_layout_version_option(optarg, &o.shared_state_version, errors) && good;
                        break;
                case 'h': fputs(usage, out); return OPTIONS_DONE;
                case OPTION_VERSION: fprintf(out, "havend %s\n", HAVEN_VERSION); return OPTIONS_DONE;
                case ':':
                        fprintf(errors, "havend: option '%s' requires a value; see havend --help\n",
                                argv[optind - 1]);
                        return OPTIONS_INVALID;
                default:
                        fprintf(errors, "havend: unknown option '%s'; see havend --help\n", argv[optind - 1]);
                        return OPTIONS_INVALID;
                }
        }
        if (optind < argc) {
                fprintf(errors, "havend: unexpected argument '%s'; see havend --help\n", argv[optind]);
                return OPTIONS_INVALID;
        }
        if (!good || (!o.node[0] && !use_hostname_as_node(o.node, errors)))
                return OPTIONS_INVALID;
        *ret_options = o;
        return OPTIONS_RUN;
}

void options_to_argv(const struct daemon_options *o, const char *program,
                     char *argv[static OPTIONS_ARGV_SIZE])
{
        static char layout[16];
        int n = 0;

        argv[n++] = (char *)program;
        argv[n++] = (char *)"-c";
        argv[n++] = (char *)o->config;
        argv[n++] = (char *)"-n";
        argv[n++] = (char *)o->node;
        argv[n++] = (char *)"--run-dir";
        argv[n++] = (char *)o->run_dir;
        argv[n++] = (char *)"--state-dir";
        argv[n++] = (char *)o->state_dir;
        if (o->foreground)
                argv[n++] = (char *)"-f";
        if (o->shared_state_version) {
                snprintf(layout, sizeof(layout), "%u", o->shared_state_version);
                argv[n++] = (char *)"--can-take-over";
                argv[n++] = layout;
        }
        argv[n] = nullptr;
}
