/* Helper functions for the provider modules of haven-cloud. They record a request's result, ask haven-core
 * for permission to assign an address, validate IDs and read MAC addresses. */
#include "net/cloud/helper/job.h"

#include "base/cleanup.h"
#include "base/redact.h"
#include "base/text.h"

#include <errno.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <stdarg.h>
#include <sys/ioctl.h>
#include <unistd.h>

bool cloud_job_fail(struct cloud_job *j, enum cloud_result result, const char *format, ...)
{
        char text[8192];
        va_list args;

        if (j->reply.result != CLOUD_OK)
                return false;
        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        j->reply.result = result;
        text_copy(j->reply.error, sizeof(j->reply.error), text_sanitize(redact_secrets(text)));
        return false;
}

bool cloud_job_tolerate_failure(struct cloud_job *j)
{
        if (j->reply.result == CLOUD_REFUSED && !j->refusal[0])
                text_copy(j->refusal, sizeof(j->refusal), j->reply.error);
        j->reply.result = CLOUD_OK;
        j->reply.error[0] = '\0';
        return true;
}

bool cloud_job_set_location(struct cloud_job *j, enum cloud_location place, const char *holder)
{
        j->reply.location = place;
        text_copy(j->reply.holder, sizeof(j->reply.holder), holder);
        redact_secrets(j->reply.holder);
        return true;
}

bool cloud_job_set_assigned_machine(struct cloud_job *j, const char *holder)
{
        return cloud_job_set_location(j,
                                      !holder[0]                              ? CLOUD_UNASSIGNED
                                      : strcmp(holder, j->cache->own_id) == 0 ? CLOUD_ASSIGNED_HERE
                                                                              : CLOUD_ASSIGNED_ELSEWHERE,
                                      holder);
}

bool cloud_job_ask_permission_to_assign(struct cloud_job *j)
{
        struct cloud_reply question = {.result = CLOUD_NEEDS_PERMISSION};
        struct cloud_permission permission;

        if (send(CLOUD_IPC_FD, &question, sizeof(question), MSG_NOSIGNAL) < 0 ||
            recv(CLOUD_IPC_FD, &permission, sizeof(permission), 0) != (ssize_t)sizeof(permission) ||
            instant_reached(instant_now(), permission.until))
                return cloud_job_fail(j, CLOUD_FAILED,
                                      "this node is no longer permitted to assign the address");
        return true;
}

bool cloud_job_store_id(struct cloud_job *j, char to[static PROVIDER_ID_SIZE], const char *id,
                        const char *what)
{
        if (!text_is_valid_name(id) || strlen(id) >= PROVIDER_ID_SIZE)
                return cloud_job_fail(j, CLOUD_FAILED, "the provider sent '%.40s', which is not a valid %s",
                                      id, what);
        return text_copy(to, PROVIDER_ID_SIZE, id);
}

bool cloud_job_get_mac(struct cloud_job *j, char mac[static CLOUD_MAC_TEXT_SIZE])
{
        struct ifreq request = {0};
        const char *device = j->vip->device;

        if (!device[0])
                return cloud_job_fail(j, CLOUD_FAILED, "the network interface of the address does not exist");
        text_copy(request.ifr_name, sizeof(request.ifr_name), device);
        auto_close int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        if (fd < 0 || ioctl(fd, SIOCGIFHWADDR, &request) < 0)
                return cloud_job_fail(j, CLOUD_FAILED, "cannot read the MAC address of %s: %s", device,
                                      strerror(errno));
        if (request.ifr_hwaddr.sa_family != ARPHRD_ETHER)
                return cloud_job_fail(
                        j, CLOUD_REFUSED,
                        "%s is not one of the provider's network interfaces; set 'device' to the "
                        "interface on which the traffic arrives",
                        device);
        const unsigned char *b = (const unsigned char *)request.ifr_hwaddr.sa_data;
        text_format(mac, CLOUD_MAC_TEXT_SIZE, "%02x:%02x:%02x:%02x:%02x:%02x", b[0], b[1], b[2], b[3], b[4],
                    b[5]);
        return true;
}

bool cloud_job_matches_address(const struct cloud_job *j, const char *text)
{
        struct ip ip;

        return text && ip_parse(text, &ip) == 0 && ip_equal(&ip, &j->vip->ip);
}
