/* haven-crm emulates the Pacemaker tools that OCF agents call. It is invoked under the names of
 * seven programs (crm_master, crm_attribute, attrd_updater, crm_node, crm_mon, crm_resource and pacemakerd),
 * and implements the options that agents use. It gets its answers from haven-core, through a socket in the
 * same directory as these tools (src/resource/types/ocf/crm_tools.h).
 *
 * A failed query has its own exit status, so that an agent never mistakes the failure for an attribute that
 * is not set. */
#include "base/cleanup.h"
#include "base/net/socket.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define EXIT_NO_ATTRIBUTE 6   /* Pacemaker's exit status for an attribute that does not exist. */
#define EXIT_TIMEOUT      124 /* Pacemaker's exit status for a timeout. */
#define REPLY_SIZE        8192
#define QUERY_TIMEOUT_MS  30000 /* The query timeout in milliseconds; haven-core's own timeout is shorter. */

enum attribute_action { ATTRIBUTE_GET, ATTRIBUTE_SET, ATTRIBUTE_DELETE };

struct crm_tool_invocation {
        const char *tool;
        char directory[PATH_MAX];
        enum attribute_action action;
        bool quiet, cluster_wide, permanent;
        char name[256];
        const char *node, *value, *default_value, *parameter, *resource;
        /* Which query crm_node was asked for: 'n' (name), 'p' (partition), 'q' (quorum), 'l' (list) or 'i'
         * (ID). */
        char node_option;
        bool locate;
};

static const char *getenv_or_empty(const char *name)
{
        const char *value = getenv(name);

        return value ? value : "";
}

/* --- Queries to haven-core --- */

[[noreturn]] static void fail_query(const struct crm_tool_invocation *c, const char *why)
{
        fprintf(stderr, "%s: cannot query havend: %s\n", c->tool, why);
        exit(EXIT_TIMEOUT);
}

/* Sends a query and waits for the reply, whose first line is "ok", "none" or "error". Returns the rest of the
 * reply in a static buffer for "ok", and NULL for "none". Exits on any error. */
static char *query_core(const struct crm_tool_invocation *c, const char *question)
{
        static char text[REPLY_SIZE + 1];
        auto_close int fd =
                socket_connect_unix(PATH_FORMAT("%s/socket", c->directory), SOCK_SEQPACKET, SPAN_ZERO);

        if (fd < 0 || send(fd, question, strlen(question), MSG_NOSIGNAL) == -1)
                fail_query(c, strerror(fd < 0 ? -fd : errno));
        struct pollfd p = {.fd = fd, .events = POLLIN};
        ssize_t n = poll(&p, 1, QUERY_TIMEOUT_MS) == 1 ? recv(fd, text, REPLY_SIZE, 0) : 0;
        if (n <= 0)
                fail_query(c, n == 0 ? "timed out" : strerror(errno));
        text[n] = '\0';
        char *rest = text, *first = strsep(&rest, "\n");
        if (strcmp(first, "none") == 0)
                return nullptr;
        if (strcmp(first, "ok") != 0)
                fail_query(c, rest ? rest : first);
        return rest ? rest : first + strlen(first);
}

/* --- Attributes --- */

static int run_attribute_action(struct crm_tool_invocation *c)
{
        static const char *const verbs[] = {
                [ATTRIBUTE_GET] = "get", [ATTRIBUTE_SET] = "put", [ATTRIBUTE_DELETE] = "drop"};
        const char *node = c->cluster_wide ? "*"
                           : c->node       ? c->node
                                           : getenv_or_empty("OCF_RESKEY_CRM_meta_on_node");
        char question[1024];

        if (!c->name[0]) {
                fprintf(stderr, "%s: no attribute name given; use --name\n", c->tool);
                return 64;
        }
        text_format(question, sizeof(question), "%s\n%s\n%s\n%s\n%s", verbs[c->action], node, c->name,
                    c->permanent || c->cluster_wide ? "ever" : "boot", c->value ? c->value : "");
        const char *value = query_core(c, question);
        if (c->action != ATTRIBUTE_GET)
                return 0;
        value = value ? value : c->default_value;
        if (!value) {
                if (!c->quiet)
                        fprintf(stderr, "%s: attribute %s is not set for %s\n", c->tool, c->name, node);
                return EXIT_NO_ATTRIBUTE;
        }
        if (strcmp(c->tool, "attrd_updater") == 0)
                printf("name=\"%s\" host=\"%s\" value=\"%s\"\n", c->name, node, value);
        else if (c->quiet)
                printf("%s\n", value);
        else
                printf("scope=%s  name=%s value=%s\n", c->cluster_wide ? "crm_config" : "status", c->name,
                       value);
        return 0;
}

/* --- Cluster status --- */

static int emulate_crm_node(const struct crm_tool_invocation *c)
{
        char *rest, *line, name[64];
        int online, number = 0;

        if (c->node_option == 'n') {
                puts(getenv_or_empty("OCF_RESKEY_CRM_meta_on_node"));
                return 0;
        }
        if (c->node_option == 'q' || c->node_option == 'i') {
                puts("1");
                return 0;
        }
        rest = query_core(c, "view");
        while ((line = strsep(&rest, "\n")))
                if (sscanf(line, "node %63s %d", name, &online) == 2 && ++number && online) {
                        if (c->node_option == 'p')
                                printf("%s ", name);
                        else
                                printf("%d %s member\n", number, name);
                }
        if (c->node_option == 'p')
                putchar('\n');
        return 0;
}

static void print_nodes(const char *text)
{
        char name[64];
        int online, number = 0;

        puts("  <nodes>");
        for (const char *at = text; at && *at; at = strchr(at, '\n') ? strchr(at, '\n') + 1 : nullptr)
                if (sscanf(at, "node %63s %d", name, &online) == 2)
                        printf("    <node name=\"%s\" id=\"%d\" online=\"%s\" standby=\"false\" maintenance=\"false\" "
                               "pending=\"false\" unclean=\"false\" type=\"member\"/>\n",
                               name, ++number, online ? "true" : "false");
        puts("  </nodes>");
}

/* Prints the cluster status like `crm_mon --output-as=xml`. The line layout matters, because agents search
 * the output line by line. */
static int emulate_crm_mon(const struct crm_tool_invocation *c)
{
        const char *text = query_core(c, "view");
        char resource[128], agent[128], node[64], role;

        puts("<pacemaker-result api-version=\"2.25\" request=\"crm_mon\">");
        print_nodes(text);
        puts("  <resources>");
        for (const char *at = text; at && *at; at = strchr(at, '\n') ? strchr(at, '\n') + 1 : nullptr)
                if (sscanf(at, "role %127s %127s %63s %c", resource, agent, node, &role) == 4 && role != '-')
                        printf("    <resource id=\"%s\" resource_agent=\"ocf:%s\" role=\"%s\" active=\"true\" "
                               "orphaned=\"false\" blocked=\"false\" managed=\"true\" failed=\"false\" "
                               "failure_ignored=\"false\" nodes_running_on=\"1\"><node name=\"%s\" cached=\"true\"/>"
                               "</resource>\n",
                               resource, agent, role == 'p' ? "Promoted" : "Unpromoted", node);
        puts("  </resources>\n</pacemaker-result>");
        return 0;
}

static int emulate_crm_resource(const struct crm_tool_invocation *c)
{
        const char *text, *wanted = c->resource ? c->resource : getenv_or_empty("OCF_RESOURCE_INSTANCE");
        char resource[128], agent[128], node[64], role;

        if (c->parameter) {
                bool one = strstr(c->parameter, "-max") && strcmp(c->parameter, "clone-max") != 0;
                puts(strcmp(c->parameter, "notify") == 0 ? "true"
                     : strcmp(c->parameter, "clone-max") == 0
                             ? getenv_or_empty("OCF_RESKEY_CRM_meta_clone_max")
                     : one ? "1"
                           : "");
                return 0;
        }
        text = c->locate ? query_core(c, "view") : "";
        for (const char *at = text; at && *at; at = strchr(at, '\n') ? strchr(at, '\n') + 1 : nullptr)
                if (sscanf(at, "role %127s %127s %63s %c", resource, agent, node, &role) == 4 &&
                    role != '-' && strcmp(resource, wanted) == 0)
                        printf("resource %s is running on: %s%s\n", resource, node,
                               role == 'p' ? " Promoted" : "");
        return 0;
}

/* --- Options --- */

static const struct option_spec {
        const char *tool;      /* The tool that has this option, or "" for all tools. */
        const char *spellings; /* The spellings of the option, each surrounded by spaces. */
        char code;
        bool has_value;
} options[] = {
        {"attrd_updater", " -p --private ", ' ', false},
        {"attrd_updater", " -Q --query ", 'G', false},
        {"attrd_updater", " -d --delay -S --section ", ' ', true},
        {"crm_node", " -n --name ", 'n', false},
        {"crm_node", " -p --partition ", 'p', false},
        {"crm_node", " -q --quorum ", 'q', false},
        {"crm_node", " -l --list ", 'l', false},
        {"crm_node", " -i --cluster-id ", 'i', false},
        {"crm_resource", " -r --resource ", 'r', true},
        {"crm_resource", " -g --get-parameter ", 'g', true},
        {"crm_resource", " -W --locate ", 'W', false},
        {"crm_attribute", " -p --promotion ", 'P', false},
        {"crm_master", " -r --resource ", 'r', true},
        {"", " -v -U --update --attr-value ", 'v', true},
        {"", " -n --name --attr-name ", 'N', true},
        {"", " -N --node --node-uname ", 'h', true},
        {"", " -l --lifetime ", 'L', true},
        {"", " -t --type ", 't', true},
        {"", " -s --set-name ", ' ', true},
        {"", " -d --default ", 'd', true},
        {"", " -D --delete ", 'D', false},
        {"", " -G --query --get-value ", 'G', false},
        {"", " -q -Q --quiet ", 'Q', false},
};

static const struct option_spec *find_option(const char *tool, const char *word, size_t n)
{
        char between[128];

        text_format(between, sizeof(between), " %.*s ", (int)n, word);
        for (size_t i = 0; i < ARRAY_SIZE(options); i++)
                if ((!options[i].tool[0] || strcmp(options[i].tool, tool) == 0) &&
                    strstr(options[i].spellings, between))
                        return &options[i];
        return nullptr;
}

static void select_promotion_attribute(struct crm_tool_invocation *c)
{
        const char *own = c->resource ? c->resource : getenv_or_empty("OCF_RESOURCE_INSTANCE");

        text_format(c->name, sizeof(c->name), "master-%.*s", (int)strcspn(own, ":"), own);
}

static void apply_option(struct crm_tool_invocation *c, char means, const char *value)
{
        switch (means) {
        case 'v':
                c->action = ATTRIBUTE_SET;
                c->value = value;
                break;
        case 'D': c->action = ATTRIBUTE_DELETE; break;
        case 'N': text_copy(c->name, sizeof(c->name), value); break;
        case 'h': c->node = value; break;
        case 'L': c->permanent = strcmp(value, "forever") == 0; break;
        case 't': c->cluster_wide = strcmp(value, "crm_config") == 0; break;
        case 'd': c->default_value = value; break;
        case 'Q': c->quiet = true; break;
        case 'P': select_promotion_attribute(c); break;
        case 'r': c->resource = value; break;
        case 'g': c->parameter = value; break;
        case 'W': c->locate = true; break;
        case 'n':
        case 'p':
        case 'q':
        case 'l':
        case 'i': c->node_option = means; break;
        default: break; /* The option is ignored, or selects ATTRIBUTE_GET, which is the default. */
        }
}

static void parse_options(struct crm_tool_invocation *c, int argc, char **argv)
{
        for (int i = 1; i < argc; i++) {
                size_t n = text_starts_with(argv[i], "--") ? strcspn(argv[i], "=") : strlen(argv[i]);
                const struct option_spec *o = find_option(c->tool, argv[i], n);
                const char *value = "";
                if (!o)
                        continue;
                if (o->has_value && argv[i][n] == '=')
                        value = argv[i] + n + 1;
                else if (o->has_value && i + 1 < argc)
                        value = argv[++i];
                apply_option(c, o->code, value);
        }
}

int main(int argc, char **argv)
{
        const char *tool = strrchr(argv[0], '/') ? strrchr(argv[0], '/') + 1 : argv[0];
        struct crm_tool_invocation c = {.tool = tool};

        text_copy(c.directory, sizeof(c.directory), getenv_or_empty("HA_SBIN_DIR"));
        if (strcmp(tool, "pacemakerd") == 0) {
                /* Agents check the Pacemaker version. With this version, they call crm_node, which this
                 * program emulates, to get the node name. */
                puts("Pacemaker 2.1.5");
                return 0;
        }
        if (strcmp(tool, "haven-crm") == 0 || !c.directory[0]) {
                fprintf(stderr,
                        "haven-crm is called by OCF agents that havend runs and cannot be used directly; "
                        "see haven-agents(5)\n");
                return 64;
        }
        parse_options(&c, argc, argv);
        if (strcmp(tool, "crm_master") == 0)
                select_promotion_attribute(&c);
        if (strcmp(tool, "crm_node") == 0)
                return emulate_crm_node(&c);
        if (strcmp(tool, "crm_mon") == 0)
                return emulate_crm_mon(&c);
        if (strcmp(tool, "crm_resource") == 0)
                return emulate_crm_resource(&c);
        return run_attribute_action(&c);
}
