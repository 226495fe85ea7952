/* Obtains the credentials and the region for AWS, and makes signed calls to EC2. */
#include "net/cloud/helper/aws_api.h"

#include "base/json.h"
#include "base/redact.h"
#include "base/text.h"
#include "net/cloud/helper/xml.h"

#define API_VERSION "2016-11-15"
/* AWS publishes a role's next credentials at least five minutes before the current ones expire. */
#define REFRESH_AFTER span_s(120)

static struct {
        char metadata_token[512];
        instant metadata_token_due;
        char region[PROVIDER_ID_SIZE];
        char key_id[CREDENTIAL_VALUE_SIZE], key[CREDENTIAL_VALUE_SIZE], session[CREDENTIAL_VALUE_SIZE];
        instant key_due;
} aws;

static bool get_metadata(struct job *j, const char *path, const char *what, char *text, size_t size)
{
        char url[HTTP_URL_SIZE];
        struct http_request login = {.method = "PUT",
                                     .url = url,
                                     .body = "",
                                     .header = "X-aws-ec2-metadata-token-ttl-seconds",
                                     .header_value = "600"};
        struct http_request get = {
                .url = url, .header = "X-aws-ec2-metadata-token", .header_value = aws.metadata_token};

        if (instant_reached(instant_now(), aws.metadata_token_due)) {
                text_format(url, sizeof(url), "%s/api/token", j->account->metadata_url);
                if (!http_metadata(j, &login, "a session token", aws.metadata_token,
                                   sizeof(aws.metadata_token)))
                        return false;
                aws.metadata_token_due = instant_add(instant_now(), REFRESH_AFTER);
        }
        text_format(url, sizeof(url), "%s/meta-data/%s", j->account->metadata_url, path);
        return http_metadata(j, &get, what, text, size);
}

bool aws_interface_metadata(struct job *j, const char *key, char *text, size_t size)
{
        char mac[JOB_MAC_SIZE], path[128], what[64];

        if (!job_mac(j, mac))
                return false;
        text_format(path, sizeof(path), "network/interfaces/macs/%s/%s", mac, key);
        text_format(what, sizeof(what), "the %s of %s", key, j->subject->device);
        return get_metadata(j, path, what, text, size);
}

static bool find_region(struct job *j)
{
        char region[PROVIDER_ID_SIZE];

        if (j->account->region[0])
                text_copy(aws.region, sizeof(aws.region), j->account->region);
        return aws.region[0] || (get_metadata(j, "placement/region", "the region", region, sizeof(region)) &&
                                 job_keep_id(j, aws.region, region, "region"));
}

static bool get_role_key(struct job *j)
{
        char role[128], path[192], text[CREDENTIALS_SIZE];

        if (!get_metadata(j, "iam/security-credentials/", "an IAM role; attach one to the instance", role,
                          sizeof(role)))
                return false;
        text_format(path, sizeof(path), "iam/security-credentials/%s", role);
        if (!get_metadata(j, path, "the credentials of the IAM role", text, sizeof(text)))
                return false;
        json_t *json = json_loads(text, 0, NULL);
        text_copy(aws.key_id, sizeof(aws.key_id), json_get_string(json, "AccessKeyId"));
        text_copy(aws.key, sizeof(aws.key), json_get_string(json, "SecretAccessKey"));
        text_copy(aws.session, sizeof(aws.session), json_get_string(json, "Token"));
        json_decref(json);
        if (!aws.key_id[0] || !aws.key[0])
                return job_fail(j, CLOUD_REFUSED,
                                "the metadata service has no credentials for the IAM role %s", role);
        redact_add(aws.key, strlen(aws.key));
        redact_add(aws.session, strlen(aws.session));
        aws.key_due = instant_add(instant_now(), REFRESH_AFTER);
        return true;
}

static bool find_key(struct job *j)
{
        if (!j->account->credentials[0])
                return instant_before(instant_now(), aws.key_due) || get_role_key(j);
        credentials_find(j->credentials, "AWS_SESSION_TOKEN", aws.session);
        return (credentials_find(j->credentials, "AWS_ACCESS_KEY_ID", aws.key_id) &&
                credentials_find(j->credentials, "AWS_SECRET_ACCESS_KEY", aws.key)) ||
               job_fail(j, CLOUD_REFUSED,
                        "the credentials file %s must set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
                        j->account->credentials);
}

static enum cloud_result classify(long status, const char *code)
{
        if (strcmp(code, "RequestLimitExceeded") == 0 || strncmp(code, "Throttling", 10) == 0)
                return CLOUD_THROTTLED;
        if (status == 200 || strcmp(code, "IncorrectState") == 0 ||
            strcmp(code, "IncorrectInstanceState") == 0)
                return CLOUD_FAILED;
        return http_classify(status);
}

/* Returns the response if it reports a success, and otherwise NULL. */
static json_t *evaluate(struct job *j, enum aws_mode mode, const char *action,
                        const struct http_response *response)
{
        json_t *xml = xml_parse(response->body, response->size);
        const json_t *error = json_object_get(json_object_get(xml, "Errors"), "Error");
        const char *code = json_get_string(error, "Code");

        if (mode == AWS_DRY_RUN ? strcmp(code, "DryRunOperation") == 0
                                : response->status == 200 && json_get_string(xml, "requestId")[0])
                return xml;
        job_fail(j, classify(response->status, code), "AWS answered %s with status %ld: %s: %s", action,
                 response->status, code[0] ? code : "invalid response", json_get_string(error, "Message"));
        json_decref(xml);
        return NULL;
}

json_t *aws_call(struct job *j, enum aws_mode mode, const char *action, const char *parameters)
{
        char url[HTTP_URL_SIZE], body[2048], signature[PROVIDER_ID_SIZE + 16];
        struct http_response response;

        if (!find_region(j) || !find_key(j))
                return NULL;
        if (j->account->url[0])
                text_format(url, sizeof(url), "%s/", j->account->url);
        else
                text_format(url, sizeof(url), "https://ec2.%s.amazonaws.com%s/", aws.region,
                            strncmp(aws.region, "cn-", 3) == 0 ? ".cn" : "");
        text_format(body, sizeof(body), "Action=%s&Version=" API_VERSION "%s%s", action, parameters,
                    mode == AWS_DRY_RUN ? "&DryRun=true" : "");
        text_format(signature, sizeof(signature), "aws:amz:%s:ec2", aws.region);
        struct http_request request = {.url = url,
                                       .body = body,
                                       .content_type = "application/x-www-form-urlencoded",
                                       .header = "X-Amz-Security-Token",
                                       .header_value = aws.session[0] ? aws.session : NULL,
                                       .signature = signature,
                                       .key_id = aws.key_id,
                                       .key = aws.key,
                                       .assigns = mode == AWS_WRITE};
        return http_call(j, &request, &response) ? evaluate(j, mode, action, &response) : NULL;
}
