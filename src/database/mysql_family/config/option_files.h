/* Reads the option files of a MariaDB server, and locates its programs. */
#pragma once

#include "database/protocol.h"

struct maria_config {
        char file[DATA_PATH_SIZE]; /* Main option file; "" if there is none. */
        char socket[108];          /* Path of the server's Unix socket. */
        char expected_socket[108]; /* Where local clients look for this server; "" for a second server. */
        /* Absolute path of the binary log, without the suffix such as ".000001". */
        char log_bin[DATA_PATH_SIZE];
        char log_index[DATA_PATH_SIZE];    /* Path of the binary log index. */
        char log_error[DATA_PATH_SIZE];    /* Error log; "" if the server logs to standard error. */
        char bind_address[DATA_TEXT_SIZE]; /* bind-address; "" means all addresses. */
        /* An option that stores part of the data outside the data directory, or "". */
        char external_data_option[DATA_TEXT_SIZE];
        /* An option that excludes changes from the binary log, or "". */
        char binlog_filter_option[DATA_TEXT_SIZE];
        uint16_t port;
        unsigned version;          /* Server version, such as 101119 for 10.11.19. */
        bool skip_networking;      /* skip-networking is set. */
        bool skip_name_resolve;    /* skip-name-resolve is set. */
        bool has_binlog_expiry;    /* The option files set an expiry time for binary logs. */
        bool event_scheduler;      /* The option files enable the event scheduler. */
        bool has_tls_options;      /* The option files name a certificate, or turn TLS off. */
        unsigned parallel_threads; /* Number of parallel replication threads. */
        bool galera;
        char log_engine[32]; /* binlog-storage-engine; "" if the binary log uses ordinary files. */
};

/* Reads the option files with my_print_defaults. Returns 0, or a negative errno with a message in `why`. */
[[nodiscard]] int maria_config_read(const struct data_settings *s, struct maria_config *ret_config,
                                    char why[static DATA_TEXT_SIZE]);
/* Sets `socket` for the next start, which depends on a directory that systemd removes with the package's unit. Returns
 * false, and keeps the old value, if the path is too long. */
bool maria_config_update_socket(const struct data_settings *s, struct maria_config *c);

/* Determines the version of the server program. Rejects the programs and data of another flavor.
 * Returns 0, or a negative errno with a message in `why`. */
[[nodiscard]] int maria_detect_version(const struct data_settings *s, const char *server,
                                       unsigned *ret_version, char why[static DATA_TEXT_SIZE]);

/* Returns false, with a message in `why`, if an option makes semi-synchronous replication impossible. */
bool maria_config_is_supported(const struct maria_config *c, char why[static DATA_TEXT_SIZE]);

/* All options of the option files, in order. */
struct maria_file_options {
        size_t count;
        struct maria_file_option {
                /* Option name, spelled with hyphens instead of underscores, and without the prefix
                 * "loose-". */
                char *name;
                const char *value; /* "ON" if the option has no value. */
                bool has_value;
                bool ignored; /* haven cancels the effect of this option. */
        } *option;
};

/* Reads all options. The caller must free them with maria_options_free(). Returns 0, or a negative errno with
 * a message in `why`. */
[[nodiscard]] int maria_options_read(const struct data_settings *s, const struct maria_config *c,
                                     struct maria_file_options *ret_options, char why[static DATA_TEXT_SIZE]);
void maria_options_free(struct maria_file_options *options);
/* Returns the last value of the option `name`, or NULL if the option files do not set it. */
const char *maria_option_value(const struct maria_file_options *options, const char *name);
bool maria_value_is_on(const char *value);

/* Writes a filtered option file if the server needs one. Some harmful options, such as binlog_do_db, cannot
 * be overridden on the command line. If the option files contain any of these, or the unit has MYSQLD_OPTS, the function writes all other
 * options to `path` and returns 1. Returns 0 if they contain none, or a negative errno with a message in
 * `why`. Also updates the members of `config` that may change while haven-data runs. */
[[nodiscard]] int maria_config_write_filtered(const struct data_settings *s, struct maria_config *config,
                                              const char *path, char why[static DATA_TEXT_SIZE]);
/* Writes an option file that has the server's options, but not the sections for other programs, such as
 * [client]. Returns false with a message in `why` on failure. */
bool maria_config_write_server_options(const struct data_settings *s, const struct maria_config *config,
                                       const char *path, char why[static DATA_TEXT_SIZE]);

/* Finds a MariaDB program by trying each name in the NULL-terminated list `names`. Returns false with a
 * message in `why` if none exists. */
bool maria_find_program(const struct data_settings *s, const char *const names[],
                        char path[static DATA_PATH_SIZE], char why[static DATA_TEXT_SIZE]);
