/* Builds the command line of the MariaDB server. */
#pragma once

#include "resource/database/engine.h"
#include "resource/database/mariadb/config/network.h"

#define MARIA_OPTIONS_MAX 72

struct maria_options {
        char *argv[MARIA_OPTIONS_MAX + 1];
        char text[MARIA_OPTIONS_MAX * (DATA_PATH + 64) + MARIA_BIND];
        size_t n, used;
};

/* Builds the command line in `o`. With `keep_tail`, crash recovery keeps unacknowledged transactions. With
 * `filtered`, the server reads the copy of the option files that maria_config_filter() has written. */
void maria_options_make(const struct data *d, struct maria_options *o, bool keep_tail, bool filtered);
void maria_options_add(struct maria_options *o, const char *format, ...)
        __attribute__((format(printf, 2, 3)));
