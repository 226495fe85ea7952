/* The command lines with which haven-data runs the MySQL server program. */
#include "database/mysql/mysqld.h"
#include "database/mysql_family/config/network.h"

#include "base/text.h"

#include <string.h>

/* The command line overrides the option files, so haven does not have to edit them. The server always starts
 * read-only. haven-databases(5) lists these options. */
static const char *const required_options[] = {
        "daemonize=0",
        "read-only=1",
        "super-read-only=1",
        "event-scheduler=OFF",
        "skip-replica-start=1",
        "gtid-mode=ON",
        "enforce-gtid-consistency=ON",
        "log-replica-updates=1",
        "binlog-format=ROW",
        "binlog-error-action=ABORT_SERVER",
        "binlog-order-commits=1",
        "sync-binlog=1",
        "innodb-flush-log-at-trx-commit=1",
        ("relay-log=" MARIA_RELAY_LOG_NAME),
        ("relay-log-index=" MARIA_RELAY_LOG_NAME ".index"),
        /* Relay log recovery would discard transactions that this replica has acknowledged. */
        "relay-log-recovery=0",
        "replica-skip-errors=OFF",
        "replica-exec-mode=STRICT",
        "replica-net-timeout=5",
        /* The clone plugin copies the tables of these engines without their rows. */
        "disabled-storage-engines=MyISAM,MRG_MYISAM,MEMORY,ARCHIVE,CSV",
        /* One option for each plugin, because the server abandons a list at a plugin that it already has. */
        "plugin-load-add=auth_socket.so",
        "plugin-load-add=mysql_clone.so",
        "plugin-load-add=semisync_source.so",
        "plugin-load-add=semisync_replica.so",
        /* The predecessors of those plugins may have been installed with INSTALL PLUGIN, and would keep them out. */
        "loose-rpl-semi-sync-master=OFF",
        "loose-rpl-semi-sync-slave=OFF",
        "rpl-semi-sync-source-enabled=0",
        "rpl-semi-sync-replica-enabled=0",
        "rpl-semi-sync-source-wait-point=AFTER_SYNC",
        "rpl-semi-sync-source-wait-no-replica=1",
        "rpl-semi-sync-source-wait-for-replica-count=1",
        "rpl-semi-sync-source-timeout=9223372036854775807",
};

static bool is_wildcard(const char *address)
{
        return strncmp(address, "0.0.0.0", strlen("0.0.0.0")) == 0 ||
               strncmp(address, "::,", strlen("::,")) == 0;
}

void mysqld_build_command_line(const struct data_context *d, struct maria_cmdline *o, bool keep_tail,
                               bool filtered)
{
        const struct maria_engine *m = d->engine_state;
        const struct maria_config *c = &m->config;
        char bind[MARIA_BIND_ADDRESS_SIZE];

        o->argc = o->used = 0;
        maria_cmdline_add(o, "%s", m->server_path);
        /* --no-defaults would also make the server ignore the values of SET PERSIST. */
        maria_cmdline_add(o, "--defaults-file=%s",
                          filtered             ? m->options_path
                          : c->file[0] != '\0' ? c->file
                                               : "/dev/null");
        maria_cmdline_add(o, "--datadir=%s", d->settings.data);
        maria_cmdline_add(o, "--socket=%s", c->socket);
        maria_cmdline_add(o, "--port=%u", c->port);
        maria_cmdline_add(o, "--pid-file=%s/haven.pid", d->settings.data);
        maria_cmdline_add(o, "--server-id=%u", maria_random_id());
        maria_cmdline_add(o, "--log-bin=%s", c->log_bin);
        maria_cmdline_add(o, "--log-bin-index=%s", c->log_index);
        for (size_t i = 0; i < ARRAY_SIZE(required_options); i++)
                maria_cmdline_add(o, "--%s", required_options[i]);
        if (c->version < 80400) {
                maria_cmdline_add(o, "--master-info-repository=TABLE");
                maria_cmdline_add(o, "--relay-log-info-repository=TABLE");
        }
        if (c->skip_networking)
                maria_cmdline_add(o, "--skip-networking=0");
        /* This option comes last, because haven reads only the beginning of a server's command line. A list cannot
         * contain a wildcard. */
        if (maria_build_bind_address(&d->settings, c, bind))
                maria_cmdline_add(o, "--bind-address=%s", is_wildcard(bind) ? "*" : bind);
}

/* --validate-config loads neither the installed plugins nor the components, and would reject their options. The
 * script therefore marks those as loose. */
char *const *mysqld_build_validation_command(const struct data_context *d)
{
        static const char script[] =
                "cd / && server=$1 && shift && options=$(\"$@\") || exit 1\n"
                "printf '%s\\n' \"$options\" | sed -En -e 's/^--([^=]*[.]|audit.log|authentication.|clone|connection.control|"
                "keyring|rewriter|rpl.semi.sync|thread.pool|validate.password|version.tokens)/--loose-\\1/' -e '/^--/p' |\n"
                "xargs -d '\\n' sh -c 'exec \"$0\" --no-defaults \"$@\" --datadir=/nonexistent --log-error-verbosity=1"
                " --validate-config' \"$server\"";
        static const char *const names[] = {"my_print_defaults", nullptr};
        static struct maria_cmdline o;
        const struct maria_engine *m = d->engine_state;
        char program[DATA_PATH_SIZE], why[DATA_TEXT_SIZE];

        maria_cmdline_begin_script(&o, "sh", script);
        maria_cmdline_add(&o, "%s", m->server_path);
        maria_cmdline_add(&o, "%s",
                          maria_find_program(&d->settings, names, program, why) ? program : names[0]);
        maria_cmdline_add(&o, "--defaults-file=%s", m->config.file);
        /* Without the first argument, --show, passwords stay off the command line. */
        for (size_t i = 1; i < 4; i++)
                maria_cmdline_add(&o, "%s", maria_flavor.option_groups[i]);
        return o.argv;
}

bool mysqld_add_scratch_command(struct data_context *d, struct maria_cmdline *o, const char *directory)
{
        /* These determine the format of the data, or where the server finds its parts and its keys. */
        static const char *const inherited[] = {"basedir",
                                                "plugin-dir",
                                                "lc-messages-dir",
                                                "character-sets-dir",
                                                "character-set-server",
                                                "character-set-filesystem",
                                                "collation-server",
                                                "lower-case-table-names",
                                                "innodb-page-size",
                                                "innodb-data-file-path",
                                                "early-plugin-load",
                                                "keyring-file-data"};
        static const char *const own[] = {"skip-networking",
                                          "skip-log-bin",
                                          "loose-mysqlx=0",
                                          "performance-schema=0",
                                          "innodb-buffer-pool-size=32M",
                                          "loose-innodb-redo-log-capacity=8M",
                                          "auto-generate-certs=0",
                                          "sha256-password-auto-generate-rsa-keys=0",
                                          "caching-sha2-password-auto-generate-rsa-keys=0",
                                          "log-error-verbosity=1"};
        const struct maria_engine *m = maria_get_engine(d);
        struct maria_file_options file;
        char why[DATA_TEXT_SIZE];

        if (maria_options_read(&d->settings, &m->config, &file, why) != 0)
                return data_fail(d, "%s", why);
        maria_cmdline_add(o, "%s", m->server_path);
        maria_cmdline_add(o, "--no-defaults");
        maria_cmdline_add(o, "--datadir=%s", directory);
        for (size_t i = 0; i < ARRAY_SIZE(inherited); i++)
                if (maria_option_value(&file, inherited[i]) != nullptr)
                        maria_cmdline_add(o, "--loose-%s=%.*s", inherited[i], DATA_PATH_SIZE,
                                          maria_option_value(&file, inherited[i]));
        for (size_t i = 0; i < ARRAY_SIZE(own); i++)
                maria_cmdline_add(o, "--%s", own[i]);
        maria_options_free(&file);
        return true;
}
