/* Calls the EC2 API and the instance metadata service (IMDSv2) of AWS. */
#pragma once

#include "net/cloud/helper/http.h"

enum aws_mode {
        AWS_READ,
        /* The call changes an assignment, so haven-core must first confirm that the node has a lease. */
        AWS_WRITE,
        AWS_DRY_RUN, /* Changes nothing, and succeeds if AWS would authorize the call. */
};

/* Calls an EC2 API action. `parameters` is a query string that begins with '&'. Returns the response (xml.h),
 * or NULL after cloud_job_fail(). */
json_t *aws_call(struct cloud_job *j, enum aws_mode mode, const char *action, const char *parameters);
/* Reads a key of the metadata that describes the address's interface, such as "interface-id". */
bool aws_interface_metadata(struct cloud_job *j, const char *key, char *text, size_t size);
