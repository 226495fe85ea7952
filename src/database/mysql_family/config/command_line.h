/* Builds the command line of the MariaDB server. */
#pragma once

#include "database/engine.h"
#include "database/mysql_family/config/network.h"

#define MARIA_CMDLINE_ARGS_MAX 72

struct maria_cmdline {
        char *argv[MARIA_CMDLINE_ARGS_MAX + 1];
        char text[MARIA_CMDLINE_ARGS_MAX * (DATA_PATH_SIZE + 64) + MARIA_BIND_ADDRESS_SIZE];
        size_t argc, used;
};

/* Builds the command line in `o`. With `keep_tail`, crash recovery keeps unacknowledged transactions. With
 * `filtered`, the server reads the copy of the option files that maria_config_write_filtered() has
 * written. */
void maria_cmdline_build(const struct data_context *d, struct maria_cmdline *o, bool keep_tail,
                         bool filtered);
/* Begins a command line that runs `script` in a shell, with `name` as $0. */
void maria_cmdline_begin_script(struct maria_cmdline *o, const char *name, const char *script);
void maria_cmdline_add(struct maria_cmdline *o, const char *format, ...)
        __attribute__((format(printf, 2, 3)));
