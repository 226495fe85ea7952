/* The part of `haven check` that reports which settings of an existing database server on this machine haven
 * would change. The database helper program haven-data does the analysis. */
#include "tools/cli/offline.h"

#include "base/child/environment.h"
#include "base/child/run.h"
#include "base/text.h"
#include "config/resource_type.h"
#include "resource/database/settings.h"
#include "state/paths.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define HAVEN_DATA_TIMEOUT span_s(60)

/* Builds the settings that are passed to haven-data. The state file and the secret are set to dummy values.
 * haven-data does not use them for a check, but rejects settings that lack them. */
static void build_haven_data_settings(struct data_settings *s, const struct config *c,
                                      const struct config_group *g, int self)
{
        memset(s, 0, sizeof(*s));
        data_settings_from_config(s, c, g, config_replicated_resource(g));
        text_copy(s->group, sizeof(s->group), g->name);
        text_copy(s->memory, sizeof(s->memory), "/nonexistent/memory");
        text_copy(s->secret, sizeof(s->secret), "-");
        s->self = (uint8_t)self;
        for (size_t i = 0; i < g->node_count; i++) {
                const struct config_node *n = &c->node[g->node[i]];

                text_copy(s->node[g->node[i]].name, DATA_NAME_SIZE, n->name);
                if (config_node_ip(n) != NULL)
                        ip_format(config_node_ip(n), s->node[g->node[i]].address);
        }
}

static int run_haven_data_check(const struct data_settings *s, const char *engine, struct child_run *run)
{
        static char text[DATA_MESSAGE_SIZE_MAX];
        char path[PATH_SIZE];
        char *argv[] = {path, (char *)engine, "check", NULL};
        size_t n = data_settings_encode(s, text, sizeof(text));
        int r = path_find_program("haven-data", path);

        if (r != 0)
                return r;
        run->input = memfd_create("settings", MFD_CLOEXEC);
        if (run->input == -1)
                return -errno;
        run->argv = argv;
        r = pwrite(run->input, text, n, 0) == (ssize_t)n ? child_run(run) : -EIO;
        run->argv = NULL;
        close(run->input);
        return r;
}

void cli_check_database_settings(const struct config *c, const struct config_group *g, int self)
{
        static struct data_settings settings;
        static char output[65536];
        const struct config_resource *r = config_replicated_resource(g);
        const char *engine = config_resource_type_name(r->kind);
        struct child_run run = {.env = (char *[]){CHILD_PATH_VARIABLE, "LANG=C.UTF-8", NULL},
                                .limit = HAVEN_DATA_TIMEOUT,
                                .errors = true,
                                .output = output,
                                .size = sizeof(output)};

        if (access(config_replicated_path(r), F_OK) == -1 && errno == ENOENT)
                return;
        if (geteuid() != 0) {
                fprintf(stderr,
                        "on this machine: %s %s: run haven check as root to check the server's configuration\n",
                        engine, r->name);
                return;
        }
        build_haven_data_settings(&settings, c, g, self);
        int error = run_haven_data_check(&settings, engine, &run);
        char *rest = error == 0 ? output : NULL, *line;
        while ((line = strsep(&rest, "\n")) != NULL)
                if (line[0] != '\0')
                        fprintf(stderr, "on this machine: %s %s: %s\n", engine, r->name, text_sanitize(line));
        if (error != 0 || run.status != 0)
                fprintf(stderr, "on this machine: %s %s: cannot check the server's configuration: %s\n",
                        engine, r->name,
                        error != 0
                                ? strerror(-error)
                                : "the helper program haven-data failed or timed out; run 'haven check' again");
}
