/* The HTTP client of haven-cloud. */
#include "net/cloud/helper/http.h"

#include "base/text.h"

#include <curl/curl.h>
#include <stdlib.h>
#include <strings.h>

#define BODY_SIZE_MAX      ((size_t)8 << 20)
#define CALL_TIMEOUT       span_s(10)
#define METADATA_TIMEOUT   span_s(3)
#define CONNECT_TIMEOUT_MS 5000L

static struct {
        CURL *curl;
        char *body;
        size_t size;
        char subject_token[HTTP_TOKEN_SIZE];
        char error[CURL_ERROR_SIZE];
} client;

bool cloud_http_init(void)
{
        client.curl = curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK ? curl_easy_init() : nullptr;
        return client.curl != nullptr;
}

void cloud_http_cleanup(void)
{
        curl_easy_cleanup(client.curl);
        free(client.body);
        curl_global_cleanup();
}

static size_t on_body(const char *bytes, size_t one, size_t n, void *user)
{
        char *grown = client.size + n <= BODY_SIZE_MAX ? realloc(client.body, client.size + n + 1) : nullptr;

        if (!grown)
                return 0;
        client.body = grown;
        memcpy(grown + client.size, bytes, n);
        client.size += n;
        grown[client.size] = '\0';
        return n;
}

static size_t on_header(const char *line, size_t one, size_t n, void *user)
{
        static const char name[] = "X-Subject-Token:";
        size_t begin = strlen(name), end = n;

        if (n < begin || strncasecmp(line, name, begin) != 0)
                return n;
        while (begin < end && line[begin] == ' ')
                begin++;
        while (end > begin && (unsigned char)line[end - 1] <= ' ')
                end--;
        text_format(client.subject_token, sizeof(client.subject_token), "%.*s", (int)(end - begin),
                    line + begin);
        return n;
}

static bool add_header(struct cloud_job *j, struct curl_slist **headers, const char *name, const char *value)
{
        char line[HTTP_TOKEN_SIZE + 64];

        if (!value)
                return true;
        if (!text_is_sanitized(value))
                return cloud_job_fail(j, CLOUD_REFUSED,
                                      "the value for the header %s contains an invalid character", name);
        text_format(line, sizeof(line), "%s: %s", name, value);
        struct curl_slist *longer = curl_slist_append(*headers, line);
        if (!longer)
                return cloud_job_fail(j, CLOUD_FAILED, "out of memory");
        *headers = longer;
        return true;
}

static void set_curl_options(const struct cloud_job *j, const struct http_request *r,
                             struct curl_slist *headers)
{
        span limit = span_min(r->is_metadata ? METADATA_TIMEOUT : CALL_TIMEOUT,
                              span_between(instant_now(), j->deadline));
        struct curl_blob ca = {j->credentials->ca, j->credentials->ca_size, CURL_BLOB_NOCOPY};
        CURL *c = client.curl;

        curl_easy_reset(c);
        curl_easy_setopt(c, CURLOPT_URL, r->url);
        curl_easy_setopt(c, CURLOPT_PROTOCOLS_STR, "http,https");
        curl_easy_setopt(c, CURLOPT_PROXY, "");
        curl_easy_setopt(c, CURLOPT_NOSIGNAL, 1L);
        curl_easy_setopt(c, CURLOPT_USERAGENT, "haven");
        curl_easy_setopt(c, CURLOPT_TIMEOUT_MS, (long)span_to_ms(span_max(limit, span_ms(1))));
        curl_easy_setopt(c, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_TIMEOUT_MS);
        curl_easy_setopt(c, CURLOPT_HTTPHEADER, headers);
        curl_easy_setopt(c, CURLOPT_WRITEFUNCTION, on_body);
        curl_easy_setopt(c, CURLOPT_HEADERFUNCTION, on_header);
        curl_easy_setopt(c, CURLOPT_ERRORBUFFER, client.error);
        if (ca.data) {
                curl_easy_setopt(c, CURLOPT_CAINFO_BLOB, &ca);
                curl_easy_setopt(c, CURLOPT_CAPATH, (char *)nullptr);
        }
        if (r->body)
                curl_easy_setopt(c, CURLOPT_POSTFIELDS, r->body);
        if (r->method)
                curl_easy_setopt(c, CURLOPT_CUSTOMREQUEST, r->method);
        if (r->signature) {
                curl_easy_setopt(c, CURLOPT_AWS_SIGV4, r->signature);
                curl_easy_setopt(c, CURLOPT_USERNAME, r->key_id);
                curl_easy_setopt(c, CURLOPT_PASSWORD, r->key);
        }
}

static bool perform_request(struct cloud_job *j, const struct http_request *r,
                            struct http_response *ret_response)
{
        curl_off_t retry_after = 0;

        client.size = 0;
        client.error[0] = client.subject_token[0] = '\0';
        j->reply.calls += !r->is_metadata;
        CURLcode code = curl_easy_perform(client.curl);
        if (code != CURLE_OK)
                return cloud_job_fail(j, CLOUD_FAILED, "no response from the %s: %s",
                                      r->is_metadata ? "metadata service" : "provider's API",
                                      code == CURLE_WRITE_ERROR ? "the response is too large"
                                      : client.error[0]         ? client.error
                                                                : curl_easy_strerror(code));
        *ret_response = (struct http_response){.body = client.size ? client.body : "",
                                               .size = client.size,
                                               .subject_token = client.subject_token};
        curl_easy_getinfo(client.curl, CURLINFO_RESPONSE_CODE, &ret_response->status);
        curl_easy_getinfo(client.curl, CURLINFO_RETRY_AFTER, &retry_after);
        j->reply.retry_after_s = retry_after < 0            ? 0
                                 : retry_after > UINT16_MAX ? UINT16_MAX
                                                            : (uint32_t)retry_after;
        return true;
}

bool cloud_http_call(struct cloud_job *j, const struct http_request *request,
                     struct http_response *ret_response)
{
        struct curl_slist *headers = nullptr;
        bool ok = add_header(j, &headers, "Content-Type", request->content_type) &&
                  add_header(j, &headers, request->header, request->header_value) &&
                  (!request->assigns || cloud_job_ask_permission_to_assign(j));

        *ret_response = (struct http_response){.body = "", .subject_token = ""};
        if (ok) {
                set_curl_options(j, request, headers);
                ok = perform_request(j, request, ret_response);
        }
        curl_slist_free_all(headers);
        return ok;
}

enum cloud_result cloud_http_classify_status(long status)
{
        if (status / 100 == 2)
                return CLOUD_OK;
        if (status == 429)
                return CLOUD_THROTTLED;
        /* Request Timeout, Conflict, Precondition Failed and Locked are temporary conditions, so the request
         * can be retried. */
        if (status >= 500 || status == 408 || status == 409 || status == 412 || status == 423)
                return CLOUD_FAILED;
        return CLOUD_REFUSED;
}

bool cloud_http_get_metadata(struct cloud_job *j, struct http_request *request, const char *what, char *text,
                             size_t size)
{
        struct http_response response;

        request->is_metadata = true;
        if (!cloud_http_call(j, request, &response))
                return false;
        if (response.status != 200)
                return cloud_job_fail(
                        j,
                        cloud_http_classify_status(response.status) == CLOUD_REFUSED ? CLOUD_REFUSED
                                                                                     : CLOUD_FAILED,
                        "the metadata service does not provide %s (HTTP status %ld)", what, response.status);
        while (response.size > 0 && (unsigned char)response.body[response.size - 1] <= ' ')
                response.size--;
        if (response.size >= size)
                return cloud_job_fail(j, CLOUD_FAILED, "the metadata service sent too long a value for %s",
                                      what);
        memcpy(text, response.body, response.size);
        text[response.size] = '\0';
        return true;
}

bool cloud_http_call_json(struct cloud_job *j, struct http_request *request, json_t *body,
                          struct http_response *ret_response, json_t **ret_json)
{
        char *text = body ? json_dumps(body, JSON_COMPACT) : nullptr;

        json_decref(body);
        *ret_json = nullptr;
        *ret_response = (struct http_response){.body = "", .subject_token = ""};
        if (request->method && !text)
                return cloud_job_fail(j, CLOUD_FAILED, "cannot encode the request as JSON");
        request->body = text;
        request->content_type = text ? "application/json" : nullptr;
        bool ok = cloud_http_call(j, request, ret_response);
        request->body = nullptr;
        free(text);
        if (ok)
                *ret_json = json_loadb(ret_response->body, ret_response->size, 0, nullptr);
        return ok;
}
