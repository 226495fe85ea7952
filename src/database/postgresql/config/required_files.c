/* Finds files that the PostgreSQL configuration names and that are missing or unusable on this node. PostgreSQL opens them only
 * when it starts, so its own check of the configuration does not notice that they are missing. */
#include "database/postgresql/config/settings.h"

#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "database/error_text.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PROGRAM_TIMEOUT_MS 2000
#define LIBDIR_PREFIX      "$libdir/"

static int refuse_passphrase(char *buffer, int size, int writing, void *user)
{
        return -1;
}

/* Applies PostgreSQL's rules for the key file. A key that cannot be read might only need a passphrase. */
static bool find_unusable_key(const struct data_context *d, char to[static DATA_TEXT_SIZE])
{
        const struct pg_conf *conf = &pg_get_engine(d)->files.conf;
        const char *certificate_path = pg_conf_value(conf, "ssl_cert_file", "server.crt");
        const char *key_path = pg_conf_value(conf, "ssl_key_file", "server.key");
        char inside[2][PG_PATH_SIZE];
        struct stat st;

        certificate_path =
                certificate_path[0] == '/' ? certificate_path : pg_data_path(d, certificate_path, inside[0]);
        key_path = key_path[0] == '/' ? key_path : pg_data_path(d, key_path, inside[1]);
        BIO *certificate_file = BIO_new_file(certificate_path, "r"), *key_file = BIO_new_file(key_path, "r");
        X509 *certificate = certificate_file
                                    ? PEM_read_bio_X509(certificate_file, nullptr, refuse_passphrase, nullptr)
                                    : nullptr;
        EVP_PKEY *key =
                key_file ? PEM_read_bio_PrivateKey(key_file, nullptr, refuse_passphrase, nullptr) : nullptr;

        to[0] = '\0';
        if (stat(key_path, &st) == 0 && st.st_mode & (st.st_uid == 0 ? 037 : 077))
                text_format(to, DATA_TEXT_SIZE,
                            "other users have access to the ssl_key_file %s; give it mode 600", key_path);
        else if (certificate == nullptr)
                text_format(to, DATA_TEXT_SIZE, "the ssl_cert_file %s contains no certificate",
                            certificate_path);
        else if (key != nullptr && X509_check_private_key(certificate, key) != 1)
                text_format(to, DATA_TEXT_SIZE, "the ssl_key_file %s does not belong to the certificate %s",
                            key_path, certificate_path);
        EVP_PKEY_free(key);
        X509_free(certificate);
        BIO_free(key_file);
        BIO_free(certificate_file);
        ERR_clear_error(); /* libpq shares the error queue. */
        return to[0] != '\0';
}

static bool find_missing_tls_file(const struct data_context *d, char to[static DATA_TEXT_SIZE])
{
        static const struct {
                const char *name, *fallback;
        } files[] = {{"ssl_cert_file", "server.crt"},
                     {"ssl_key_file", "server.key"},
                     {"ssl_ca_file", ""},
                     {"ssl_crl_file", ""}};
        const struct pg_conf *conf = &pg_get_engine(d)->files.conf;

        for (size_t i = 0; i < ARRAY_SIZE(files) && pg_conf_is_on(pg_conf_value(conf, "ssl", "off")); i++) {
                const char *value = pg_conf_value(conf, files[i].name, files[i].fallback);
                const char *path = value[0] == '/' ? value : PG_DATA_PATH(d, value);

                if (value[0] != '\0' && access(path, R_OK) == -1) {
                        text_format(to, DATA_TEXT_SIZE, "user %s cannot read the %s %s: %s", d->settings.user,
                                    files[i].name, path, data_error_text(errno));
                        return true;
                }
        }
        return pg_conf_is_on(pg_conf_value(conf, "ssl", "off")) && find_unusable_key(d, to);
}

/* Returns PostgreSQL's library directory, or "" if it is unknown. Some distributions ship pg_config in a
 * separate package. */
static const char *library_directory(const struct data_context *d)
{
        static char asked[PG_PATH_SIZE], directory[DATA_PATH_SIZE];
        char program[PG_PATH_SIZE];
        char *argv[] = {program, "--pkglibdir", nullptr};

        text_format(program, sizeof(program), "%s/pg_config", pg_get_engine(d)->install.bin_dir);
        if (strcmp(program, asked) == 0)
                return directory;
        text_copy(asked, sizeof(asked), program);
        if (access(program, X_OK) == -1 ||
            !pg_run_and_capture(argv, directory, sizeof(directory), PROGRAM_TIMEOUT_MS))
                directory[0] = '\0';
        directory[strcspn(directory, "\n")] = '\0';
        return directory;
}

static bool is_library_missing(const struct data_context *d, const char *name)
{
        const char *search = pg_conf_value(&pg_get_engine(d)->files.conf, "dynamic_library_path", "$libdir");
        bool in_libdir = text_starts_with(name, LIBDIR_PREFIX);
        char path[PG_PATH_SIZE];

        if (name[0] == '/')
                text_copy(path, sizeof(path), name);
        else if ((in_libdir || (strchr(name, '/') == nullptr && strcmp(search, "$libdir") == 0)) &&
                 library_directory(d)[0] != '\0')
                text_format(path, sizeof(path), "%s/%s", library_directory(d),
                            in_libdir ? name + strlen(LIBDIR_PREFIX) : name);
        else
                return false;
        return pg_is_file_absent(path) && pg_is_file_absent(PATH_FORMAT("%s.so", path));
}

bool pg_find_missing_file(const struct data_context *d, char to[static DATA_TEXT_SIZE])
{
        const struct pg_conf_entry *e =
                pg_conf_find(&pg_get_engine(d)->files.conf, "shared_preload_libraries");
        char name[DATA_PATH_SIZE];

        if (e == nullptr)
                return find_missing_tls_file(d, to);
        for (const char *at = e->value; pg_conf_next_item(&at, name, sizeof(name));)
                if (is_library_missing(d, name)) {
                        text_format(
                                to, DATA_TEXT_SIZE,
                                "shared_preload_libraries in %s line %u names %s, which is not installed on this node; install that extension, or remove it from the list",
                                e->file, e->line, name);
                        return true;
                }
        return find_missing_tls_file(d, to);
}
