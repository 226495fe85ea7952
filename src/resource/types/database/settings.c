/* The settings and the descriptors of the resource types `postgresql` and `mariadb`, which differ only in
 * their default user. See config/resource_type.h. */
#include "base/text.h"
#include "config/resource/replicas.h"
#include "config/resource_section.h"

#include <string.h>

static const char *const replication_tls[] = {"prefer", "require", "verify", NULL};

#define DATABASE_WORDS(section, owner)                                                                          \
        {section,                                                                                               \
         "data",                                                                                                \
         &type_path,                                                                                            \
         .required = true,                                                                                      \
         .offset = RESOURCE_FIELD(database.data),                                                               \
         .most = 256,                                                                                           \
         .help = "the data directory, which is the same on every node"},                                        \
                OPTIONAL_WORD(section, "port", type_int, database.port, "0", .least = 0, .most = 65535,         \
                              .help = "TCP port; 0 uses the server's own configuration"),                       \
                OPTIONAL_WORD(                                                                                  \
                        section, "config", type_path, database.config_file, "", .most = 256,                    \
                        .help = "server configuration file; default: derived from the data directory"),         \
                OPTIONAL_WORD(                                                                                  \
                        section, "programs", type_path, database.programs, "", .most = 256,                     \
                        .help = "directory of the server programs; default: chosen by data directory version"), \
                OPTIONAL_WORD(section, "user", type_user, database.user, owner, .most = 32,                     \
                              .help = "user that runs the server"),                                             \
                OPTIONAL_WORD(section, "replication-tls", type_later_choice, database.replication_tls, "",      \
                              .choices = replication_tls,                                                       \
                              .help = "encryption of replication connections; default: prefer"),                \
                OPTIONAL_WORD(section, "replication-ca", type_path, database.replication_ca, "",                \
                              .most = 256, .help = "trusted certificates for replication-tls = verify"),        \
                OPTIONAL_WORD(                                                                                  \
                        section, "hang-timeout", type_span, status_timeout, "20s", .least = 0, .most = HOUR,    \
                        .help = "time without a response from the primary before a failover; 0s: never"),       \
                DURATION_WORD(section, "start-timeout", start_timeout, HOUR, "1m",                              \
                              "timeout for becoming writable"),                                                 \
                DURATION_WORD(section, "stop-timeout", stop_timeout, HOUR, "1m", "timeout for stopping")

#define REPLICA_WORDS(section)                                                                               \
        OPTIONAL_WORD(section, "asynchronous", type_asynchronous, database.replica, "", .list = true,        \
                      .help = "nodes whose replicas are always asynchronous"),                               \
                OPTIONAL_WORD(section, "delay", type_delays, database.replica, "", .list = true,             \
                              .help = "NODE=DURATION pairs: replicas that apply changes later"),             \
                OPTIONAL_WORD(section, "never-promote", type_never_promote, database.replica, "",            \
                              .list = true, .help = "nodes that are never promoted automatically"),          \
                OPTIONAL_WORD(section, "synchronous-strict", type_later_bool, database.synchronous_strict,   \
                              "no", .help = "whether commits wait while there is no synchronous replica")

static const struct word postgresql_words[] = {
        DATABASE_WORDS("postgresql", "postgres"),
        REPLICA_WORDS("postgresql"),
};

static const struct word mariadb_words[] = {
        DATABASE_WORDS("mariadb", "mysql"),
        REPLICA_WORDS("mariadb"),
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

const struct resource_type resource_type_postgresql = {
        .name = "postgresql",
        .words = postgresql_words,
        .word_count = COUNT(postgresql_words),
        .data_directory = data_directory,
        .same_instance = same_instance,
        .same_server = same_server,
        .freeze = FREEZE_NOT_NEEDED,
        .is_replicated = true,
        .ignores_addresses = true,
};

const struct resource_type resource_type_mariadb = {
        .name = "mariadb",
        .words = mariadb_words,
        .word_count = COUNT(mariadb_words),
        .data_directory = data_directory,
        .same_instance = same_instance,
        .same_server = same_server,
        .freeze = FREEZE_NOT_NEEDED,
        .is_replicated = true,
        .ignores_addresses = true,
};
