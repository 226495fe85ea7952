/* Loads the TLS certificate and key of haven-web with GnuTLS, and supplies them to each handshake. */
#include "tools/web/tls.h"

#include <gnutls/abstract.h>
#include <gnutls/gnutls.h>
#include <stdio.h>
#include <string.h>

#define CHAIN_MAX 10
/* Number of certificates that are kept, because a handshake in progress may still use an older one. */
#define KEPT 4

struct identity {
        unsigned count;
        gnutls_pcert_st chain[CHAIN_MAX];
        gnutls_privkey_t key;
};

static struct identity identities[KEPT];
static unsigned newest; /* index of the current certificate; initially that of an empty entry */

static gnutls_datum_t datum(const char *text)
{
        return (gnutls_datum_t){.data = (unsigned char *)text, .size = (unsigned)strlen(text)};
}

static void forget(struct identity *i)
{
        for (unsigned k = 0; k < i->count; k++)
                gnutls_pcert_deinit(&i->chain[k]);
        if (i->key)
                gnutls_privkey_deinit(i->key);
        *i = (struct identity){0};
}

/* Has GnuTLS verify that the certificate and the key are valid and belong together. Returns 0 or a GnuTLS
 * error code. */
static int judge(const gnutls_datum_t *certificate, const gnutls_datum_t *key)
{
        gnutls_certificate_credentials_t both;
        int error = gnutls_certificate_allocate_credentials(&both);

        if (error < 0)
                return error;
        error = gnutls_certificate_set_x509_key_mem(both, certificate, key, GNUTLS_X509_FMT_PEM);
        gnutls_certificate_free_credentials(both);
        return error < 0 ? error : 0;
}

static int load(struct identity *i, const gnutls_datum_t *certificate, const gnutls_datum_t *key)
{
        unsigned count = CHAIN_MAX;
        int error = gnutls_pcert_list_import_x509_raw(i->chain, &count, certificate, GNUTLS_X509_FMT_PEM, 0);

        if (error < 0)
                return error;
        i->count = count;
        error = gnutls_privkey_init(&i->key);
        return error < 0 ? error : gnutls_privkey_import_x509_raw(i->key, key, GNUTLS_X509_FMT_PEM, NULL, 0);
}

bool tls_take(const char *certificate, const char *key, char *why, size_t size)
{
        const gnutls_datum_t c = datum(certificate), k = datum(key);
        unsigned place = (newest + 1) % KEPT;
        int error = judge(&c, &k);

        if (!error) {
                forget(&identities[place]);
                error = load(&identities[place], &c, &k);
        }
        if (error) {
                snprintf(why, size, "%s", gnutls_strerror(error));
                return false;
        }
        newest = place;
        return true;
}

bool tls_ready(void)
{
        return identities[newest].count > 0;
}

static int retrieve(gnutls_session_t session, const gnutls_datum_t *ca, int ca_count,
                    const gnutls_pk_algorithm_t *algorithms, int algorithm_count, gnutls_pcert_st **ret_chain,
                    unsigned *ret_count, gnutls_privkey_t *ret_key)
{
        struct identity *i = &identities[newest];

        if (i->count == 0)
                return -1;
        *ret_chain = i->chain;
        *ret_count = i->count;
        *ret_key = i->key;
        return 0;
}

void *const tls_callback = (void *)retrieve;
