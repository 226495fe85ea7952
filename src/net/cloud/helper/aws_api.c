/* Obtains the credentials and the region for AWS, and makes signed calls to EC2. */
#include "net/cloud/helper/aws_api.h"

#include "base/json.h"
#include "base/redact.h"
#include "base/text.h"
#include "net/cloud/helper/xml.h"

#define API_VERSION "2016-11-15"
/* How often the IAM role's credentials are fetched again. This is always in time, because AWS publishes new
 * credentials at least five minutes before the current ones expire. */
#define CREDENTIALS_REFRESH_INTERVAL span_s(120)
#define CREDENTIALS_RETRY_INTERVAL   span_s(30)

static struct {
        char metadata_token[512];
        instant metadata_token_due;
        instant key_due;
} aws_session;

static bool get_metadata(struct cloud_job *j, const char *path, const char *what, char *text, size_t size)
{
        char url[HTTP_URL_SIZE];
        struct http_request login = {.method = "PUT",
                                     .url = url,
                                     .body = "",
                                     .header = "X-aws-ec2-metadata-token-ttl-seconds",
                                     .header_value = "600"};
        struct http_request get = {
                .url = url, .header = "X-aws-ec2-metadata-token", .header_value = aws_session.metadata_token};

        if (instant_reached(instant_now(), aws_session.metadata_token_due)) {
                text_format(url, sizeof(url), "%s/api/token", j->account->metadata_url);
                if (!cloud_http_get_metadata(j, &login, "a session token", aws_session.metadata_token,
                                             sizeof(aws_session.metadata_token)))
                        return false;
                aws_session.metadata_token_due = instant_add(instant_now(), CREDENTIALS_REFRESH_INTERVAL);
        }
        text_format(url, sizeof(url), "%s/meta-data/%s", j->account->metadata_url, path);
        return cloud_http_get_metadata(j, &get, what, text, size);
}

bool aws_interface_metadata(struct cloud_job *j, const char *key, char *text, size_t size)
{
        char mac[CLOUD_MAC_TEXT_SIZE], path[128], what[64];

        if (!cloud_job_get_mac(j, mac))
                return false;
        text_format(path, sizeof(path), "network/interfaces/macs/%s/%s", mac, key);
        text_format(what, sizeof(what), "the %s of %s", key, j->vip->device);
        return get_metadata(j, path, what, text, size);
}

static bool find_region(struct cloud_job *j)
{
        char region[PROVIDER_ID_SIZE];

        if (j->account->region[0])
                text_copy(j->session->region, sizeof(j->session->region), j->account->region);
        return j->session->region[0] ||
               (get_metadata(j, "placement/region", "the region", region, sizeof(region)) &&
                cloud_job_store_id(j, j->session->region, region, "region"));
}

static bool fetch_role_credentials(struct cloud_job *j)
{
        char role[128], path[192], text[CREDENTIALS_SIZE];

        if (!get_metadata(j, "iam/security-credentials/", "an IAM role; attach one to the instance", role,
                          sizeof(role)))
                return false;
        text_format(path, sizeof(path), "iam/security-credentials/%s", role);
        if (!get_metadata(j, path, "the credentials of the IAM role", text, sizeof(text)))
                return false;
        json_t *json = json_loads(text, 0, NULL);
        const char *key_id = json_get_string(json, "AccessKeyId"),
                   *key = json_get_string(json, "SecretAccessKey");
        bool complete = key_id[0] && key[0];
        if (complete) {
                text_copy(j->session->key_id, sizeof(j->session->key_id), key_id);
                text_copy(j->session->key, sizeof(j->session->key), key);
                text_copy(j->session->token, sizeof(j->session->token), json_get_string(json, "Token"));
        }
        json_decref(json);
        if (!complete)
                return cloud_job_fail(j, CLOUD_REFUSED,
                                      "the metadata service has no credentials for the IAM role %s", role);
        redact_add_secret(j->session->key, strlen(j->session->key));
        redact_add_secret(j->session->token, strlen(j->session->token));
        aws_session.key_due = instant_add(instant_now(), CREDENTIALS_REFRESH_INTERVAL);
        return true;
}

/* A key is kept until there is a new one, because it is valid for hours. An assignment does not wait for the
 * metadata service. If the key has expired, the read that follows the refusal renews it. */
static bool find_role_key(struct cloud_job *j)
{
        if (!j->session->key[0])
                return fetch_role_credentials(j);
        if (j->operation == CLOUD_ASSIGN || j->refusal[0] ||
            instant_before(instant_now(), aws_session.key_due) || fetch_role_credentials(j))
                return true;
        if (j->reply.result != CLOUD_REFUSED)
                aws_session.key_due = instant_add(instant_now(), CREDENTIALS_RETRY_INTERVAL);
        return cloud_job_tolerate_failure(j);
}

static bool find_access_key(struct cloud_job *j)
{
        if (!j->account->credentials[0])
                return find_role_key(j);
        if (!credentials_find(j->credentials, "AWS_SESSION_TOKEN", j->session->token))
                j->session->token[0] = '\0';
        return (credentials_find(j->credentials, "AWS_ACCESS_KEY_ID", j->session->key_id) &&
                credentials_find(j->credentials, "AWS_SECRET_ACCESS_KEY", j->session->key)) ||
               cloud_job_fail(j, CLOUD_REFUSED,
                              "the credentials file %s must set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
                              j->account->credentials);
}

static enum cloud_result classify_error(long status, const char *code)
{
        if (strcmp(code, "RequestLimitExceeded") == 0 || strncmp(code, "Throttling", 10) == 0)
                return CLOUD_THROTTLED;
        if (status == 200 || strcmp(code, "IncorrectState") == 0 ||
            strcmp(code, "IncorrectInstanceState") == 0)
                return CLOUD_FAILED;
        return cloud_http_classify_status(status);
}

/* Returns the response if it reports a success, and otherwise NULL. */
static json_t *parse_response(struct cloud_job *j, enum aws_mode mode, const char *action,
                              const struct http_response *response)
{
        json_t *xml = cloud_xml_to_json(response->body, response->size);
        const json_t *error = json_object_get(json_object_get(xml, "Errors"), "Error");
        const char *code = json_get_string(error, "Code");

        if (mode == AWS_DRY_RUN ? strcmp(code, "DryRunOperation") == 0
                                : response->status == 200 && json_get_string(xml, "requestId")[0])
                return xml;
        cloud_job_fail(j, classify_error(response->status, code), "AWS answered %s with status %ld: %s: %s",
                       action, response->status, code[0] ? code : "invalid response",
                       json_get_string(error, "Message"));
        json_decref(xml);
        return NULL;
}

json_t *aws_call(struct cloud_job *j, enum aws_mode mode, const char *action, const char *parameters)
{
        char url[HTTP_URL_SIZE], body[2048], signature[PROVIDER_ID_SIZE + 16];
        struct http_response response;

        if (!find_region(j) || !find_access_key(j))
                return NULL;
        if (j->account->url[0])
                text_format(url, sizeof(url), "%s/", j->account->url);
        else
                text_format(url, sizeof(url), "https://ec2.%s.amazonaws.com%s/", j->session->region,
                            strncmp(j->session->region, "cn-", 3) == 0 ? ".cn" : "");
        text_format(body, sizeof(body), "Action=%s&Version=" API_VERSION "%s%s", action, parameters,
                    mode == AWS_DRY_RUN ? "&DryRun=true" : "");
        text_format(signature, sizeof(signature), "aws:amz:%s:ec2", j->session->region);
        struct http_request request = {.url = url,
                                       .body = body,
                                       .content_type = "application/x-www-form-urlencoded",
                                       .header = "X-Amz-Security-Token",
                                       .header_value = j->session->token[0] ? j->session->token : NULL,
                                       .signature = signature,
                                       .key_id = j->session->key_id,
                                       .key = j->session->key,
                                       .assigns = mode == AWS_WRITE};
        return cloud_http_call(j, &request, &response) ? parse_response(j, mode, action, &response) : NULL;
}
