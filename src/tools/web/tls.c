/* Loads the TLS certificate and key of haven-web with GnuTLS, and supplies them to each handshake. */
#include "tools/web/tls.h"

#include <gnutls/abstract.h>
#include <gnutls/gnutls.h>
#include <stdio.h>
#include <string.h>

#define CERT_CHAIN_MAX 10
/* Number of TLS certificates kept in memory, including the current one. A replaced certificate cannot be
 * freed at once, because a handshake in progress may still use it. */
#define RETAINED_CERTIFICATE_COUNT 4

struct tls_credentials {
        unsigned count;
        gnutls_pcert_st chain[CERT_CHAIN_MAX];
        gnutls_privkey_t key;
};

static struct tls_credentials credentials[RETAINED_CERTIFICATE_COUNT];
static unsigned current_index; /* index of the current certificate; initially that of an empty entry */

static gnutls_datum_t string_to_datum(const char *text)
{
        return (gnutls_datum_t){.data = (unsigned char *)text, .size = (unsigned)strlen(text)};
}

static void free_credentials(struct tls_credentials *i)
{
        for (unsigned k = 0; k < i->count; k++)
                gnutls_pcert_deinit(&i->chain[k]);
        if (i->key)
                gnutls_privkey_deinit(i->key);
        *i = (struct tls_credentials){0};
}

/* Has GnuTLS verify that the certificate and the key are valid and belong together. Returns 0 or a GnuTLS
 * error code. */
static int validate_key_pair(const gnutls_datum_t *certificate, const gnutls_datum_t *key)
{
        gnutls_certificate_credentials_t both;
        int error = gnutls_certificate_allocate_credentials(&both);

        if (error < 0)
                return error;
        error = gnutls_certificate_set_x509_key_mem(both, certificate, key, GNUTLS_X509_FMT_PEM);
        gnutls_certificate_free_credentials(both);
        return error < 0 ? error : 0;
}

static int load_credentials(struct tls_credentials *i, const gnutls_datum_t *certificate,
                            const gnutls_datum_t *key)
{
        unsigned count = CERT_CHAIN_MAX;
        int error = gnutls_pcert_list_import_x509_raw(i->chain, &count, certificate, GNUTLS_X509_FMT_PEM, 0);

        if (error < 0)
                return error;
        i->count = count;
        error = gnutls_privkey_init(&i->key);
        return error < 0 ? error : gnutls_privkey_import_x509_raw(i->key, key, GNUTLS_X509_FMT_PEM, NULL, 0);
}

bool web_tls_install_certificate(const char *certificate, const char *key, char *why, size_t size)
{
        const gnutls_datum_t c = string_to_datum(certificate), k = string_to_datum(key);
        unsigned place = (current_index + 1) % RETAINED_CERTIFICATE_COUNT;
        int error = validate_key_pair(&c, &k);

        if (!error) {
                free_credentials(&credentials[place]);
                error = load_credentials(&credentials[place], &c, &k);
        }
        if (error) {
                snprintf(why, size, "%s", gnutls_strerror(error));
                return false;
        }
        current_index = place;
        return true;
}

bool web_tls_is_ready(void)
{
        return credentials[current_index].count > 0;
}

static int on_certificate_request(gnutls_session_t session, const gnutls_datum_t *ca, int ca_count,
                                  const gnutls_pk_algorithm_t *algorithms, int algorithm_count,
                                  gnutls_pcert_st **ret_chain, unsigned *ret_count, gnutls_privkey_t *ret_key)
{
        struct tls_credentials *i = &credentials[current_index];

        if (i->count == 0)
                return -1;
        *ret_chain = i->chain;
        *ret_count = i->count;
        *ret_key = i->key;
        return 0;
}

void *const web_tls_certificate_callback = (void *)on_certificate_request;
