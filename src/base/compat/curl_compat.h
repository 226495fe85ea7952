/* libcurl options whose form depends on the library's version. RHEL 9 has libcurl 7.76. */
#pragma once

#include <curl/curl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

/* Specifies a set of protocols both as a string of names and as a bit mask, and expands to the form that this
 * version of libcurl expects. Example: `CURL_PROTOCOLS("http,https", CURLPROTO_HTTP | CURLPROTO_HTTPS)`. */
#if CURL_AT_LEAST_VERSION(7, 85, 0)
#define CURL_PROTOCOLS(names, bits) (names)
#define CURL_OPTION_PROTOCOLS       CURLOPT_PROTOCOLS_STR
#define CURL_OPTION_REDIR_PROTOCOLS CURLOPT_REDIR_PROTOCOLS_STR
#else
#define CURL_PROTOCOLS(names, bits) ((long)(bits))
#define CURL_OPTION_PROTOCOLS       CURLOPT_PROTOCOLS
#define CURL_OPTION_REDIR_PROTOCOLS CURLOPT_REDIR_PROTOCOLS
#endif

#define CURL_PROTOCOLS_HTTP CURL_PROTOCOLS("http,https", CURLPROTO_HTTP | CURLPROTO_HTTPS)

/* Makes `easy` trust the certificates in `pem`. They are passed in memory because an unprivileged process
 * might be unable to read their file. If this function fails, the certificates are not trusted. A process can
 * use only one set of certificates at a time. */
static inline void compat_curl_trust_certificates(CURL *easy, const struct curl_blob *pem)
{
#if CURL_AT_LEAST_VERSION(7, 77, 0)
        curl_easy_setopt(easy, CURLOPT_CAINFO_BLOB, pem);
#else
        static int fd = -1;
        char path[32] = "/dev/null";

        if (fd >= 0)
                close(fd);
        fd = memfd_create("certificates", MFD_CLOEXEC);
        if (fd >= 0 && write(fd, pem->data, pem->len) == (ssize_t)pem->len)
                snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
        curl_easy_setopt(easy, CURLOPT_CAINFO, path);
#endif
}
