/* What Debian's pg_ctlcluster provides for a server: the variables of the file `environment` beside
 * postgresql.conf, and the directories that a reboot removes. */
#include "database/postgresql/config/settings.h"

#include "base/parse.h"
#include "base/text.h"
#include "database/package/unit.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define FREEBIND_LIBRARY "haven-freebind.so"

static struct {
        char **item;
        size_t count;
} variables;

static void add_variable(const char *name, const char *value)
{
        variables.item = reallocarray(variables.item, variables.count + 2, sizeof(*variables.item));
        if (variables.item == nullptr ||
            asprintf(&variables.item[variables.count++], "%s=%s", name, value) < 0)
                abort();
        variables.item[variables.count] = nullptr;
}

/* The library lets the server listen on a virtual IP that this node does not have yet. */
static void preload_freebind(const char *configured)
{
        char preload[2 * PG_PATH_SIZE];

        text_format(preload, sizeof(preload), "%s/" FREEBIND_LIBRARY " %s", data_program_directory(),
                    configured ? configured : "");
        add_variable("LD_PRELOAD", preload);
}

static void read_debian_file(const struct data_context *d, const char *name, struct pg_conf *ret_file)
{
        const char *config = pg_get_engine(d)->install.config, *slash = strrchr(config, '/');
        char path[PG_PATH_SIZE];

        assert(slash != nullptr);
        text_format(path, sizeof(path), "%.*s/%s", (int)(slash - config), config, name);
        if (text_starts_with(path, "/etc/"))
                pg_conf_read_variables(ret_file, path);
}

bool pg_find_pg_ctl_options(const struct data_context *d, char text[static DATA_TEXT_SIZE])
{
        struct pg_conf file = {0};

        read_debian_file(d, "pg_ctl.conf", &file);
        const struct pg_conf_entry *e = pg_conf_find(&file, "pg_ctl_options");
        bool found = e != nullptr && e->value[0] != '\0';
        if (found) {
                text_format(
                        text, DATA_TEXT_SIZE,
                        "haven ignores pg_ctl_options = '%s' in %s, because it does not use pg_ctl; set server parameters in postgresql.conf, and limits in the unit",
                        e->value, e->file);
                text_sanitize(text);
        }
        pg_conf_free(&file);
        return found;
}

char *const *pg_build_environment(const struct data_context *d, bool for_postmaster)
{
        const struct pg_engine *pg = pg_get_engine(d);
        struct pg_conf file = {0};

        while (variables.count > 0)
                free(variables.item[--variables.count]);
        read_debian_file(d, "environment", &file);
        for (size_t i = 0; i < file.count; i++)
                add_variable(file.entry[i].name, file.entry[i].value);
        /* Its unit protects the postmaster from the OOM killer. This makes its children give that up. */
        if (for_postmaster)
                add_variable("PG_OOM_ADJUST_FILE", "/proc/self/oom_score_adj");
        if (for_postmaster && strcmp(pg_conf_value(&pg->files.conf, "listen_addresses", ""), "*") != 0)
                preload_freebind(pg_conf_value(&file, "LD_PRELOAD", data_unit_getenv("LD_PRELOAD")));
        pg_conf_free(&file);
        return variables.count > 0 ? variables.item : nullptr;
}

void pg_create_runtime_directories(const struct data_context *d)
{
        const struct pg_conf *conf = &pg_get_engine(d)->files.conf;
        const char *statistics = pg_conf_value(conf, "stats_temp_directory", "");
        const char *sockets = pg_conf_value(conf, "unix_socket_directories", "");
        char directory[DATA_PATH_SIZE];

        if (statistics[0] == '/')
                (void)mkdir(statistics, 0700);
        while (pg_conf_next_item(&sockets, directory, sizeof(directory)))
                if (directory[0] == '/' && mkdir(directory, 0700) == 0)
                        (void)chmod(directory, 02775);
}
