/* The settings and the descriptors of the resource types `postgresql`, `mariadb` and `mysql`, which differ only in
 * their default user. See config/resource_type.h. */
#include "base/text.h"
#include "config/resource/replicas.h"
#include "config/resource_section.h"

#include <string.h>

static const char *const replication_tls_modes[] = {"prefer", "require", "verify", nullptr};

#define DATABASE_SETTINGS(section, owner)                                                                       \
        {section,                                                                                               \
         "data",                                                                                                \
         &value_type_path,                                                                                      \
         .required = true,                                                                                      \
         .offset = RESOURCE_FIELD(database.data),                                                               \
         .max = 256,                                                                                            \
         .help = "the data directory, which is the same on every node"},                                        \
                OPTIONAL_SETTING(section, "port", value_type_int, database.port, "0", .min = 0,                 \
                                 .max = 65535, .help = "TCP port; 0 uses the server's own configuration"),      \
                OPTIONAL_SETTING(                                                                               \
                        section, "config", value_type_path, database.config_file, "", .max = 256,               \
                        .help = "server configuration file; default: derived from the data directory"),         \
                OPTIONAL_SETTING(                                                                               \
                        section, "programs", value_type_path, database.programs, "", .max = 256,                \
                        .help = "directory of the server programs; default: chosen by data directory version"), \
                OPTIONAL_SETTING(section, "user", value_type_user, database.user, owner, .max = 32,             \
                                 .help = "user that runs the server"),                                          \
                OPTIONAL_SETTING(section, "replication-tls", value_type_optional_choice,                        \
                                 database.replication_tls, "", .choices = replication_tls_modes,                \
                                 .help = "encryption of replication connections; default: prefer"),             \
                OPTIONAL_SETTING(section, "replication-ca", value_type_path, database.replication_ca, "",       \
                                 .max = 256, .help = "trusted certificates for replication-tls = verify"),      \
                OPTIONAL_SETTING(                                                                               \
                        section, "hang-timeout", value_type_span, status_timeout, "20s", .min = 0,              \
                        .max = HOUR,                                                                            \
                        .help = "time without a response from the primary before a failover; 0s: never"),       \
                OPTIONAL_SETTING(                                                                               \
                        section, "manual-restart", value_type_optional_bool, database.manual_restart, "no",     \
                        .help = "whether an operator restarts the servers after a package upgrade"),            \
                OPTIONAL_SETTING(                                                                               \
                        section, "local", value_type_optional_bool, database.is_local, "no",                    \
                        .help = "whether all clients run on the active node, and need no virtual IP"),          \
                DURATION_SETTING(section, "start-timeout", start_timeout, HOUR, "1m",                           \
                                 "timeout for becoming writable"),                                              \
                DURATION_SETTING(section, "stop-timeout", stop_timeout, HOUR, "1m", "timeout for stopping")

#define REPLICA_SETTINGS(section)                                                                            \
        OPTIONAL_SETTING(section, "asynchronous", value_type_asynchronous, database.replica, "",             \
                         .is_list = true, .help = "nodes whose replicas are always asynchronous"),           \
                OPTIONAL_SETTING(section, "delay", value_type_delays, database.replica, "", .is_list = true, \
                                 .help = "NODE=DURATION pairs: replicas that apply changes later"),          \
                OPTIONAL_SETTING(section, "never-promote", value_type_never_promote, database.replica, "",   \
                                 .is_list = true, .help = "nodes that are never promoted automatically"),    \
                OPTIONAL_SETTING(section, "synchronous-strict", value_type_optional_bool,                    \
                                 database.synchronous_strict, "no",                                          \
                                 .help = "whether commits wait while there is no synchronous replica")

static const struct config_setting postgresql_settings[] = {
        DATABASE_SETTINGS("postgresql", "postgres"),
        REPLICA_SETTINGS("postgresql"),
};

static const struct config_setting mariadb_settings[] = {
        DATABASE_SETTINGS("mariadb", "mysql"),
        REPLICA_SETTINGS("mariadb"),
};

static const struct config_setting mysql_settings[] = {
        DATABASE_SETTINGS("mysql", "mysql"),
        REPLICA_SETTINGS("mysql"),
};

static void data_directory(const struct config_resource *r, char path[static RESOURCE_PATH_SIZE])
{
        text_copy(path, RESOURCE_PATH_SIZE, r->database.data);
}

static bool same_instance(const struct config_resource *a, const struct config_resource *b)
{
        return strcmp(a->database.user, b->database.user) == 0;
}

static bool same_server(const struct config_resource *a, const struct config_resource *b)
{
        const struct config_database_resource *x = &a->database, *y = &b->database;

        return strcmp(x->data, y->data) == 0 && strcmp(x->config_file, y->config_file) == 0 &&
               strcmp(x->programs, y->programs) == 0 && x->port == y->port;
}

#define DATABASE_TYPE(called, table)                                                                         \
        {                                                                                                    \
                .name = (called),                                                                            \
                .settings = (table),                                                                         \
                .setting_count = ARRAY_SIZE(table),                                                          \
                .data_directory = data_directory,                                                            \
                .same_instance = same_instance,                                                              \
                .same_server = same_server,                                                                  \
                .freeze = FREEZE_NOT_NEEDED,                                                                 \
                .is_replicated = true,                                                                       \
                .ignores_addresses = true,                                                                   \
        }

const struct resource_type resource_type_postgresql = DATABASE_TYPE("postgresql", postgresql_settings);
const struct resource_type resource_type_mariadb = DATABASE_TYPE("mariadb", mariadb_settings);
const struct resource_type resource_type_mysql = DATABASE_TYPE("mysql", mysql_settings);
