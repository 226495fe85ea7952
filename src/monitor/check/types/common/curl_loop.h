/* Runs libcurl's multi-socket interface on haven-checker's event loop, and keeps a pool of easy handles. All
 * check types that use libcurl share this code.
 *
 * A handle takes tens of KiB, so a check borrows one only while a probe is running. */
#pragma once

#include "monitor/check/probe.h"

#include <curl/curl.h>

struct probe_curl_loop;

/* Called when a transfer has ended. Its results can still be read from `easy`. */
typedef void probe_curl_done_fn(void *user, CURL *easy, CURLcode code);

/* Implementations of `open` and `close` for struct probe_ops (probe.h). The shared object is a struct
 * probe_curl_loop. All transfers must have ended before it is closed. */
int probe_curl_open(const struct probe_context *context, void **ret_shared);
void probe_curl_close(void *shared);

/* Returns a handle with the defaults for all checks: no proxy, no signals, no connection reuse, no redirects
 * and no certificate verification. Returns NULL if out of memory. */
CURL *probe_curl_acquire_handle(struct probe_curl_loop *c);
/* Starts the transfer. `on_done` is called once from the event loop, unless the handle is released or
 * destroyed before the transfer ends. Returns 0 or a negative errno. */
[[nodiscard]] int probe_curl_start_transfer(struct probe_curl_loop *c, CURL *easy,
                                            probe_curl_done_fn *on_done, void *user);
/* Lets all transfers make progress even though no socket is ready. */
void probe_curl_perform(struct probe_curl_loop *c);
/* Returns the handle to the pool, and aborts its transfer if one is in progress. */
void probe_curl_release_handle(struct probe_curl_loop *c, CURL *easy);
/* Like probe_curl_release_handle(), but destroys the handle together with its cached TLS sessions. */
void probe_curl_destroy_handle(struct probe_curl_loop *c, CURL *easy);

/* Sets the source address, and the address to connect to instead of the URL's host. An address with family 0
 * leaves the default. Returns a list that the caller must free after the transfer, or NULL. */
struct curl_slist *probe_curl_set_addresses(CURL *easy, const struct ip *source, const struct ip *to);

/* Sets whether the server's certificate is verified. `ca` is the file of trusted certificates, or NULL for
 * the system's trust store. */
void probe_curl_set_tls_verify(CURL *easy, bool verify, const char *ca);

/* Converts libcurl's result `code` to the `reason` and `detail` of a probe result. For TLS, certificate,
 * login and protocol errors, libcurl's `error_text` becomes the result's message. */
void probe_curl_convert_result(CURL *easy, CURLcode code, const char *error_text,
                               struct probe_result *ret_result);
/* Checks the expiry date of the server's certificate after a successful transfer. Changes `ret_result` to a
 * failure if the certificate is missing, has expired, or expires in fewer than `days` days. The transfer must
 * have been made with CURLOPT_CERTINFO. */
void probe_curl_check_cert_expiry(CURL *easy, int days, struct probe_result *ret_result);
/* Returns the reason code for a transfer that has timed out. The code names the step that did not finish: the
 * name lookup, the connection or the response. */
enum probe_reason probe_curl_timeout_reason(CURL *easy);
