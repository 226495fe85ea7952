/* Finds incompatible and overridden MariaDB options, for `haven check` and for the first start. The overrides
 * are derived from the command line with which haven would start the server. */
#include "database/mysql_family/config/compatibility.h"
#include "database/mysql_family/config/command_line.h"
#include "database/mysql_family/config/validate.h"
#include "database/mysql_family/family.h"

#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "database/error_text.h"

#include <errno.h>
#include <glob.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define CONFLICTS_MAX 16

struct maria_conflicts {
        size_t count;
        char text[CONFLICTS_MAX][DATA_TEXT_SIZE];
};

void maria_add_conflict(struct maria_conflicts *conflicts, const char *format, ...)
{
        char *text =
                conflicts->text[conflicts->count < CONFLICTS_MAX ? conflicts->count++ : CONFLICTS_MAX - 1];
        va_list args;

        va_start(args, format);
        vsnprintf(text, DATA_TEXT_SIZE, format, args);
        va_end(args);
        text_trim_partial_utf8(text);
}

static bool is_option_on(const char *value)
{
        return value != nullptr && maria_value_is_on(value);
}

static void find_option_conflicts(const struct maria_file_options *file, struct maria_conflicts *conflicts)
{
        static const char *const switches[][2] = {
                {"skip-grant-tables", "haven needs accounts for replication"},
                {"innodb-read-only", "the server could neither replicate nor accept writes"},
                {"transaction-read-only", "clients could not write to the primary"},
        };
        const char *recovery = maria_option_value(file, "innodb-force-recovery");

        for (size_t i = 0; i < ARRAY_SIZE(switches); i++)
                if (is_option_on(maria_option_value(file, switches[i][0])))
                        maria_add_conflict(conflicts, "%s is not supported, because %s; remove that option",
                                           switches[i][0], switches[i][1]);
        if (recovery != nullptr && atoi(recovery) > 0)
                maria_add_conflict(
                        conflicts,
                        "innodb-force-recovery = %s is not supported, because it prevents crash recovery; remove that option",
                        recovery);
}

static void find_tls_conflicts(const struct data_context *d, const struct maria_file_options *file,
                               struct maria_conflicts *conflicts)
{
        const struct maria_engine *m = d->engine_state;
        const char *ssl = maria_option_value(file, "ssl");
        bool has_certificate = maria_option_value(file, "ssl-cert") != nullptr;
        bool generates = m->config.version >= 110400 && d->settings.tls == DATA_TLS_REQUIRE;

        if (d->settings.tls != DATA_TLS_PREFER &&
            ((ssl != nullptr && !is_option_on(ssl)) || !(has_certificate || generates)))
                maria_add_conflict(
                        conflicts,
                        "the setting 'replication-tls' requires TLS, but MariaDB's option files do not enable it; set ssl_cert and ssl_key in an option file");
        if (d->settings.tls == DATA_TLS_VERIFY && access(d->settings.ca, R_OK) == -1)
                maria_add_conflict(conflicts, "user %s cannot read the replication-ca file %s: %s",
                                   d->settings.user, d->settings.ca, data_error_text(errno));
}

static bool has_other_nodes(const struct data_settings *s)
{
        for (uint8_t i = 0; i < DATA_NODES_MAX; i++)
                if (i != s->self && s->node[i].name[0] != '\0')
                        return true;
        return false;
}

/* Finds tables that were created with DATA DIRECTORY. For such a table, the database directory has only an
 * .isl file with the path. */
static void find_external_tables(const struct data_settings *s, struct maria_conflicts *conflicts)
{
        glob_t found;

        if (glob(PATH_FORMAT("%s/*/*.isl", s->data), 0, nullptr, &found) != 0)
                return;
        maria_add_conflict(
                conflicts,
                "tables with DATA DIRECTORY are not supported, because a replica keeps all files in %s. Recreate these tables without that option. Each has an .isl file, such as %s (tables affected: %zu)",
                s->data, found.gl_pathv[0], found.gl_pathc);
        globfree(&found);
}

void maria_find_conflicts(struct data_context *d, const struct maria_file_options *file,
                          struct maria_conflicts *conflicts)
{
        const struct maria_config *c = &maria_get_engine(d)->config;
        char why[DATA_TEXT_SIZE];

        if (!maria_config_is_supported(c, why))
                maria_add_conflict(conflicts, "%s", why);
        if (!maria_validate_options(d, why))
                maria_add_conflict(conflicts, "%s", why);
        find_option_conflicts(file, conflicts);
        find_tls_conflicts(d, file, conflicts);
        if (c->external_data_option[0] != '\0' && has_other_nodes(&d->settings))
                maria_add_conflict(
                        conflicts,
                        "%s is not supported, because a replica receives only the files in the data directory %s; move the files into the data directory, and remove that option",
                        c->external_data_option, d->settings.data);
        if (has_other_nodes(&d->settings))
                find_external_tables(&d->settings, conflicts);
        if (maria_bind_needs_wildcard(&d->settings, c))
                maria_add_conflict(conflicts,
                                   "%s prevents connections from the other nodes or to the virtual IP, and "
                                   "MariaDB before 10.11 cannot listen on a list of addresses; set "
                                   "bind-address = * and restrict access with a firewall",
                                   c->skip_networking ? "skip-networking" : "bind-address");
}

bool maria_is_compatible(struct data_context *d, char why[static DATA_TEXT_SIZE])
{
        struct maria_file_options file;
        struct maria_conflicts conflicts = {0};

        if (maria_options_read(&d->settings, &maria_get_engine(d)->config, &file, why) != 0)
                return false;
        maria_flavor.find_conflicts(d, &file, &conflicts);
        maria_options_free(&file);
        text_copy(why, DATA_TEXT_SIZE, conflicts.text[0]);
        return conflicts.count == 0;
}

static bool is_same_value(const char *a, const char *b)
{
        if (strcmp(b, "1") == 0 || strcmp(b, "ON") == 0)
                return maria_value_is_on(a);
        if (strcmp(b, "0") == 0 || strcmp(b, "OFF") == 0)
                return strcmp(a, "0") == 0 || strcasecmp(a, "off") == 0 || strcasecmp(a, "false") == 0;
        return strcasecmp(a, b) == 0;
}

/* Returns the value that `haven check` shows as haven's override of the option `name`. `value` is from
 * haven's command line, and `configured` is from the option files or NULL. Returns NULL if the configured
 * value stays in effect. */
static const char *describe_option_override(const char *name, const char *value, const char *configured)
{
        if (TEXT_IS_ONE_OF(name, "defaults-file", "no-defaults", "ignore-db-dirs", "slave-parallel-threads",
                           "plugin-load-add"))
                return nullptr;
        if (TEXT_IS_ONE_OF(name, "read-only", "init-rpl-role", "rpl-semi-sync-master-enabled",
                           "rpl-semi-sync-slave-enabled", "super-read-only", "rpl-semi-sync-source-enabled",
                           "rpl-semi-sync-replica-enabled"))
                return "a value that depends on the node's role";
        if (strcmp(name, "server-id") == 0)
                return "a random number";
        if (strcmp(name, "event-scheduler") == 0)
                return is_option_on(configured) ? "OFF on replicas" : nullptr;
        /* If the option files name the binary log or its index, haven passes the same path in its complete
         * form. That is not an override. */
        if (text_starts_with(name, "log-bin") && configured != nullptr && !is_option_on(configured) &&
            !is_same_value(configured, "OFF"))
                return nullptr;
        return value;
}

/* Prints how the command line of the server overrides the option files. */
static void print_overrides(struct data_context *d, const struct maria_file_options *file)
{
        static struct maria_cmdline o;
        static char others[sizeof(o.text)];
        size_t n = 0;

        maria_flavor.build_command_line(d, &o, false, false);
        for (size_t i = 1; i < o.argc; i++) {
                char *value = o.argv[i] + strlen(strncmp(o.argv[i], "--loose-", 8) == 0 ? "--loose-" : "--");
                const char *name = strsep(&value, "="), *configured = maria_option_value(file, name);
                const char *ours =
                        describe_option_override(name, value == nullptr ? "ON" : value, configured);

                if (ours != nullptr && configured == nullptr)
                        n += text_format(others + n, sizeof(others) - n, "%s%s = %s", n > 0 ? "; " : "", name,
                                         ours);
                else if (ours != nullptr && !is_same_value(configured, ours))
                        printf("haven overrides %s = %s with %s\n", name, configured, ours);
        }
        for (size_t i = 0; i < file->count; i++)
                if (file->option[i].ignored)
                        printf("haven ignores %s = %s, because with that option a failover could lose changes\n",
                               file->option[i].name, file->option[i].value);
        printf("haven also sets these options, which the option files do not mention: %s\n", others);
}

static bool has_binary_log(const struct maria_file_options *file)
{
        const char *value = maria_option_value(file, "log-bin");

        return value != nullptr && !is_same_value(value, "OFF");
}

void maria_print_changes(struct data_context *d, const struct maria_file_options *file)
{
        const struct data_settings *s = &d->settings;
        const char *address = maria_find_address_needing_dns(s, &maria_get_engine(d)->config);

        if (address != nullptr)
                printf("haven limits the server's DNS lookups to one second for each name server, so that a DNS outage does not stop replication. To avoid these lookups, add the nodes' "
                       "addresses (such as %s) to /etc/hosts, or set skip-name-resolve\n",
                       address);
        if (!has_binary_log(file) &&
            !is_option_on(maria_option_value(file, "log-bin-trust-function-creators")))
                printf("haven enables the binary log, so accounts without the SUPER privilege can no "
                       "longer create triggers or stored functions; if an application needs to "
                       "create them, set log_bin_trust_function_creators = 1\n");
        if (is_option_on(maria_option_value(file, "server-audit-logging")))
                printf("haven adds its own accounts to server_audit_excl_users if the audit log would otherwise record its periodic queries\n");
        if (access(PATH_FORMAT("%s/master.info", s->data), F_OK) == 0)
                printf("haven removes the server's own replication settings (CHANGE MASTER), so the server stops replicating from its present source\n");
        printf("haven creates the accounts " MARIA_SYNC_USER_PREFIX "NODE and " MARIA_ASYNC_USER_PREFIX
               "NODE for each node (only that node can use them), and the account '%s'@'localhost' if it does not exist\n",
               s->user);
}

/* The options that haven overrides are not listed for a server that haven already controls. */
void maria_print_compatibility(struct data_context *d)
{
        struct maria_file_options file;
        struct maria_conflicts conflicts = {0};
        char why[DATA_TEXT_SIZE];

        if (!maria_flavor.detect_installation(d, why) ||
            maria_options_read(&d->settings, &maria_get_engine(d)->config, &file, why) != 0) {
                printf("incompatible: %s\n", text_sanitize(why));
                return;
        }
        maria_flavor.find_conflicts(d, &file, &conflicts);
        maria_get_engine(d)->may_try = conflicts.count == 0;
        for (size_t i = 0; i < conflicts.count; i++)
                printf("incompatible: %s\n", text_sanitize(conflicts.text[i]));
        if (!maria_data_belongs_to_group(&d->settings)) {
                print_overrides(d, &file);
                maria_flavor.print_changes(d, &file);
        }
        maria_options_free(&file);
}

/* Options with these words concern files, storage, memory or the network, and not the execution of statements. */
static bool is_for_real_server_only(const struct maria_file_option *o)
{
        static const char *const words[] = {
                "innodb",         "aria-",       "rocksdb",    "encrypt",      "keyring",
                "key-management", "audit",       "feedback",   "bind-address", "extra-port",
                "memlock",        "large-pages", "ssl",        "chroot",       "secure-transport",
                "admin-",         "mysqlx",      "cache-size", "buffer-size",  "performance-schema"};

        if (text_has_word("plugin-dir basedir", o->name))
                return false;
        for (size_t i = 0; i < ARRAY_SIZE(words); i++)
                if (strstr(o->name, words[i]) != nullptr)
                        return true;
        return o->ignored || strpbrk(o->value, "/\\\"") != nullptr;
}

bool maria_write_trial_options(struct data_context *d, FILE *to, const char *directory)
{
        const struct maria_engine *m = maria_get_engine(d);
        struct maria_file_options file;
        char why[DATA_TEXT_SIZE];

        if (!m->may_try || maria_data_belongs_to_group(&d->settings) ||
            maria_options_read(&d->settings, &m->config, &file, why) != 0)
                return false;
        fputs("[mysqld]\n", to);
        for (const struct maria_file_option *o = file.option; o < file.option + file.count; o++) {
                if (is_for_real_server_only(o))
                        continue;
                fprintf(to, "loose-%s", o->name);
                if (o->has_value)
                        fprintf(to, "=\"%s\"", o->value);
                fputc('\n', to);
        }
        fprintf(to,
                "datadir=%s/data\nsocket=%s/socket\nbind-address=127.0.0.1\ninnodb-buffer-pool-size=16M\n"
                "loose-innodb-log-file-size=8M\nloose-mysqlx=0\n",
                directory, directory);
        maria_options_free(&file);
        return true;
}
