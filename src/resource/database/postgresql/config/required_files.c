/* Finds files that the PostgreSQL configuration names and that this node lacks. PostgreSQL opens them only
 * when it starts, so its own check of the configuration does not notice that they are missing. */
#include "resource/database/postgresql/config/settings.h"

#include "base/text.h"
#include "resource/database/error_text.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#define PROGRAM_MS 2000
#define LIBDIR     "$libdir/"

static bool lacks_tls_file(const struct data *d, char to[static DATA_TEXT])
{
        static const struct {
                const char *name, *fallback;
        } files[] = {{"ssl_cert_file", "server.crt"},
                     {"ssl_key_file", "server.key"},
                     {"ssl_ca_file", ""},
                     {"ssl_crl_file", ""}};
        const struct pg_conf *conf = &pg_of(d)->files.conf;
        char inside[PG_PATH];

        for (size_t i = 0; i < COUNT(files) && pg_conf_is_on(pg_conf_value(conf, "ssl", "off")); i++) {
                const char *value = pg_conf_value(conf, files[i].name, files[i].fallback);
                const char *path = value[0] == '/' ? value : pg_path(d, value, inside);

                if (value[0] != '\0' && access(path, R_OK) == -1) {
                        text_format(to, DATA_TEXT, "user %s cannot read the %s %s: %s", d->settings.user,
                                    files[i].name, path, data_error_text(errno));
                        return true;
                }
        }
        return false;
}

/* Returns PostgreSQL's library directory, or "" if it is unknown. Some distributions ship pg_config in a
 * separate package. */
static const char *library_directory(const struct data *d)
{
        static char asked[PG_PATH], directory[DATA_PATH];
        char program[PG_PATH];
        char *argv[] = {program, (char[]){"--pkglibdir"}, NULL};

        text_format(program, sizeof(program), "%s/pg_config", pg_of(d)->place.programs);
        if (strcmp(program, asked) == 0)
                return directory;
        text_copy(asked, sizeof(asked), program);
        if (access(program, X_OK) == -1 || !pg_capture(argv, directory, sizeof(directory), PROGRAM_MS))
                directory[0] = '\0';
        directory[strcspn(directory, "\n")] = '\0';
        return directory;
}

static bool library_is_absent(const struct data *d, const char *name)
{
        const char *search = pg_conf_value(&pg_of(d)->files.conf, "dynamic_library_path", "$libdir");
        bool in_libdir = strncmp(name, LIBDIR, strlen(LIBDIR)) == 0;
        char path[PG_PATH], with_suffix[PG_PATH + 4];

        if (name[0] == '/')
                text_copy(path, sizeof(path), name);
        else if ((in_libdir || (strchr(name, '/') == NULL && strcmp(search, "$libdir") == 0)) &&
                 library_directory(d)[0] != '\0')
                text_format(path, sizeof(path), "%s/%s", library_directory(d),
                            in_libdir ? name + strlen(LIBDIR) : name);
        else
                return false;
        text_format(with_suffix, sizeof(with_suffix), "%s.so", path);
        return pg_is_absent(path) && pg_is_absent(with_suffix);
}

bool pg_lacks_file(const struct data *d, char to[static DATA_TEXT])
{
        const struct pg_entry *e = pg_conf_find(&pg_of(d)->files.conf, "shared_preload_libraries");
        char name[DATA_PATH];

        if (e == NULL)
                return lacks_tls_file(d, to);
        for (const char *at = e->value; pg_conf_next_item(&at, name, sizeof(name));)
                if (library_is_absent(d, name)) {
                        text_format(
                                to, DATA_TEXT,
                                "shared_preload_libraries in %s line %u names %s, which is not installed on this node; install that extension, or remove it from the list",
                                e->file, e->line, name);
                        return true;
                }
        return lacks_tls_file(d, to);
}
