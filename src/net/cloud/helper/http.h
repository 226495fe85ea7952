/* Makes the HTTP requests of haven-cloud with libcurl. Connections are reused. Redirects are not followed,
 * and no proxy is used, so credentials go only to the configured servers. */
#pragma once

#include "net/cloud/helper/job.h"

#include <jansson.h>

#define HTTP_URL_SIZE   1024
#define HTTP_TOKEN_SIZE CREDENTIAL_VALUE_SIZE

struct http_request {
        const char *method; /* NULL means GET. */
        const char *url;
        const char *body, *content_type;   /* NULL if there is no body. */
        const char *header, *header_value; /* One more header, or NULL. */
        /* For AWS: the value of CURLOPT_AWS_SIGV4 and the access key, or NULL. */
        const char *signature, *key_id, *key;
        /* The request goes to the instance metadata service, so it does not count against the API's rate
         * limit. */
        bool is_metadata;
        /* The request moves the address, so haven-core must first confirm that this node has a lease. */
        bool assigns;
};

/* An HTTP response. Its strings are valid until the next request. */
struct http_response {
        long status;
        const char *body; /* NUL-terminated. */
        size_t size;
        const char *subject_token; /* The header X-Subject-Token, or "". */
};

/* Initializes libcurl. Returns false if memory runs out. */
bool cloud_http_init(void);
void cloud_http_cleanup(void);
/* Performs the HTTP request. Returns true if the server has responded, with any status. */
bool cloud_http_call(struct cloud_job *j, const struct http_request *request,
                     struct http_response *ret_response);
/* Classifies an HTTP status as success, throttling, a temporary failure or a refusal. */
enum cloud_result cloud_http_classify_status(long status);
/* Makes a request to a metadata service, and stores the response without its final newline. `what` names the
 * value in the error. */
bool cloud_http_get_metadata(struct cloud_job *j, struct http_request *request, const char *what, char *text,
                             size_t size);

/* Sends `body` as JSON unless it is NULL, and takes over the reference to it. Sets `*ret_json` to the parsed
 * response, or to NULL if the response is not JSON. */
bool cloud_http_call_json(struct cloud_job *j, struct http_request *request, json_t *body,
                          struct http_response *ret_response, json_t **ret_json);
