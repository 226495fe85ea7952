/* Decides whether haven may take control of a MySQL server, and describes for `haven check` what it would change. */
#include "database/mysql_family/config/compatibility.h"
#include "database/mysql/mysqld.h"
#include "database/mysql/persisted.h"
#include "database/mysql/table_scan.h"
#include "database/mysql_family/config/validate.h"

#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "database/error_text.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The first release that can execute DDL statements during a full copy, and has the present names of the plugins. */
#define VERSION_MIN 80027

static bool has_data_file(const struct data_settings *s, const char *name)
{
        return access(PATH_FORMAT("%s/%s", s->data, name), F_OK) == 0;
}

/* MySQL would convert the data of an older release at once, and irreversibly. */
static bool has_data_of_other_server(const struct data_settings *s, char why[static DATA_TEXT_SIZE])
{
        if (has_data_file(s, "aria_log_control"))
                text_format(why, DATA_TEXT_SIZE,
                            "%s is a data directory of MariaDB; use a mariadb section instead", s->data);
        else if (has_data_file(s, "mysql/user.frm"))
                text_format(why, DATA_TEXT_SIZE,
                            "%s is a data directory of MySQL 5; upgrade it to MySQL 8 first", s->data);
        else
                return false;
        return true;
}

bool mysqld_accept_installation(const struct data_settings *s, const char *server, const char *banner,
                                unsigned version, char why[static DATA_TEXT_SIZE])
{
        if (strstr(banner, "MariaDB") != nullptr)
                text_format(why, DATA_TEXT_SIZE, "%s is MariaDB; use a mariadb section instead", server);
        else if (version < VERSION_MIN || (version / 100 != 800 && version / 100 != 804))
                text_format(why, DATA_TEXT_SIZE,
                            "%s is MySQL %u.%u.%u, but haven supports only MySQL 8.0 from 8.0.27 on, and 8.4",
                            server, version / 10000, version / 100 % 100, version % 100);
        else
                return !has_data_of_other_server(s, why);
        return false;
}

static bool has_only_innodb_tables(const struct data_settings *s, char why[static DATA_TEXT_SIZE])
{
        struct maria_table_counts tables;
        char names[240];
        int r = mysqld_find_nontransactional_tables(s->data, &tables, names, sizeof(names));

        if (tables.on_disk > 0)
                text_format(
                        why, DATA_TEXT_SIZE,
                        "tables that do not use InnoDB are not supported, because a replica would get them without their rows: %s; convert them with ALTER TABLE ... ENGINE=InnoDB",
                        names);
        else if (r != 0 && r != -ENOENT)
                text_format(why, DATA_TEXT_SIZE, "cannot search %s for tables that do not use InnoDB: %s",
                            s->data, data_error_text(-r));
        else
                return true;
        return false;
}

bool mysqld_accept_restored_data(struct data_context *d)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        char why[DATA_TEXT_SIZE];

        if (has_data_of_other_server(&d->settings, why) || !has_only_innodb_tables(&d->settings, why))
                return data_fail(d, "%s", why);
        y->executed_known = false;
        return true;
}

static bool is_option_on(const struct maria_file_options *file, const char *name)
{
        const char *value = maria_option_value(file, name);

        return value != nullptr && maria_value_is_on(value);
}

/* Returns why haven cannot work with the option, or NULL. */
static const char *find_objection(const struct maria_file_options *file, const char *name, const char *value)
{
        static const char *const switches[][2] = {
                {"skip-grant-tables", "haven needs accounts for replication"},
                {"innodb-read-only", "the server could neither replicate nor accept writes"},
                {"transaction-read-only", "clients could not write to the primary"},
                {"skip-ssl", "replication needs TLS"},
                {"disable-ssl", "replication needs TLS"},
        };
        bool loads = text_starts_with(name, "plugin-load");

        for (size_t i = 0; i < ARRAY_SIZE(switches); i++)
                if (strcmp(name, switches[i][0]) == 0 && is_option_on(file, name))
                        return switches[i][1];
        if ((strcmp(name, "ssl") == 0 && !is_option_on(file, name)) ||
            (strcmp(name, "tls-version") == 0 && value[0] == '\0'))
                return "replication needs TLS";
        if (strcmp(name, "innodb-force-recovery") == 0 && atoi(maria_option_value(file, name)) > 0)
                return "it prevents crash recovery";
        if (strcmp(name, "innodb-directories") == 0)
                return "a replica receives only the files in the data directory";
        if (strcmp(name, "default-storage-engine") == 0 &&
            strcasecmp(maria_option_value(file, name), "InnoDB") != 0)
                return "only InnoDB tables can be replicated without loss";
        if (text_starts_with(name, "group-replication") ||
            (loads && strstr(value, "group_replication") != nullptr))
                return "Group Replication manages replication itself";
        if (strstr(name, "semi-sync-master") != nullptr || strstr(name, "semi-sync-slave") != nullptr ||
            (loads &&
             (strstr(value, "semisync_master") != nullptr || strstr(value, "semisync_slave") != nullptr)))
                return "haven loads the plugins semisync_source and semisync_replica, which exclude their predecessors";
        return nullptr;
}

static void find_network_conflicts(const struct data_settings *s, struct maria_conflicts *conflicts)
{
        for (uint8_t i = 0; i < DATA_NODES_MAX; i++)
                if (strchr(s->node[i].address, ':') != nullptr) {
                        maria_add_conflict(
                                conflicts,
                                "the first address of node %s is an IPv6 address, which the clone plugin cannot connect to; list an IPv4 address first",
                                s->node[i].name);
                        break;
                }
        if (s->tls == DATA_TLS_VERIFY && access(s->ca, R_OK) == -1)
                maria_add_conflict(conflicts, "user %s cannot read the replication-ca file %s: %s", s->user,
                                   s->ca, data_error_text(errno));
}

void mysqld_find_conflicts(struct data_context *d, const struct maria_file_options *file,
                           struct maria_conflicts *conflicts)
{
        const struct maria_config *c = &maria_get_engine(d)->config;
        char why[DATA_TEXT_SIZE];

        for (size_t i = 0; i < file->count; i++) {
                const struct maria_file_option *each = &file->option[i];
                const char *objection = find_objection(file, each->name, each->value);

                if (objection != nullptr)
                        maria_add_conflict(conflicts,
                                           "%s = %s is not supported, because %s; remove that option",
                                           each->name, each->value, objection);
        }
        if (c->external_data_option[0] != '\0')
                maria_add_conflict(
                        conflicts,
                        "%s is not supported, because a replica receives only the files in the data directory %s; move the files into the data directory, and remove that option",
                        c->external_data_option, d->settings.data);
        if (!maria_validate_options(d, why))
                maria_add_conflict(conflicts, "%s", why);
        if (!has_only_innodb_tables(&d->settings, why))
                maria_add_conflict(conflicts, "%s", why);
        find_network_conflicts(&d->settings, conflicts);
}

void mysqld_print_changes(struct data_context *d, const struct maria_file_options *file)
{
        static struct maria_cmdline o;
        struct mysqld_persisted persisted;
        const char *path = PATH_FORMAT("%s/" MYSQLD_PERSISTED_FILE, d->settings.data);

        mysqld_build_command_line(d, &o, false, false);
        if (mysqld_persisted_examine(path, o.argv + 1, false, &persisted) == 0 &&
            persisted.overriding[0] != '\0')
                printf("haven removes these variables from %s, because they would override its options: %s\n",
                       path, text_sanitize(persisted.overriding));
        printf("haven removes the server's own replication settings (CHANGE REPLICATION SOURCE), if it has any\n");
        printf("haven enables GTIDs, so run mysqldump with --set-gtid-purged=OFF; otherwise a loaded dump is not replicated\n");
        printf("haven creates the accounts " MARIA_SYNC_USER_PREFIX "NODE, " MARIA_ASYNC_USER_PREFIX
               "NODE and " MYSQLD_CLONE_USER
               " (only the nodes can use them), and the account '%s'@'localhost' if it does not exist\n",
               d->settings.user);
}
