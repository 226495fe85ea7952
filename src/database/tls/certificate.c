/* Implements certificate.h with OpenSSL. */
#include "database/tls/certificate.h"

#include "base/file.h"

#include <openssl/pem.h>
#include <openssl/x509.h>
#include <unistd.h>

static bool fill_certificate(X509 *certificate, EVP_PKEY *key, const char *node)
{
        X509_NAME *name = X509_get_subject_name(certificate);

        /* The end is the date by which RFC 5280 means "never". */
        return ASN1_INTEGER_set(X509_get_serialNumber(certificate), 1) &&
               ASN1_TIME_set(X509_getm_notBefore(certificate), 0) &&
               ASN1_TIME_set_string_X509(X509_getm_notAfter(certificate), "99991231235959Z") &&
               X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8, (const unsigned char *)node, -1, -1,
                                          0) &&
               X509_set_issuer_name(certificate, name) && X509_set_pubkey(certificate, key) &&
               X509_sign(certificate, key, EVP_sha256()) > 0;
}

static bool write_certificate(const char *path, const char *node)
{
        EVP_PKEY *key = EVP_EC_gen("P-256");
        X509 *certificate = X509_new();
        BIO *text = BIO_new(BIO_s_secmem());
        bool good = key && certificate && text && fill_certificate(certificate, key, node) &&
                    PEM_write_bio_X509(text, certificate) &&
                    PEM_write_bio_PrivateKey(text, key, nullptr, nullptr, 0, nullptr, nullptr);

        if (good) {
                char *bytes;
                long size = BIO_get_mem_data(text, &bytes);

                good = file_replace(path, bytes, (size_t)size, 0600) == 0;
        }
        BIO_free(text);
        X509_free(certificate);
        EVP_PKEY_free(key);
        return good;
}

const char *data_provide_certificate(const struct data_context *d)
{
        static char path[DATA_PATH_SIZE + 16];
        const struct data_settings *s = &d->settings;

        if (!s->needs_tls)
                return nullptr;
        data_state_path(s, "server.pem", path, sizeof(path));
        return access(path, R_OK) == 0 || write_certificate(path, s->node[s->self].name) ? path : nullptr;
}
