/* Selects the administrator's options for the temporary server (trial_options.h). It must not touch anything of
 * the real server, which may be running. */
#include "resource/database/mariadb/config/trial_options.h"
#include "resource/database/mariadb/mariadb.h"

#include "base/text.h"

#include <string.h>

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
                if (strstr(o->name, words[i]) != NULL)
                        return true;
        return o->ignored || strpbrk(o->value, "/\\\"") != NULL;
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
