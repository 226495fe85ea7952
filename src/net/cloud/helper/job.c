/* Records the result of a request, and provides the services that all providers need. */
#include "net/cloud/helper/job.h"

#include "base/redact.h"
#include "base/text.h"

#include <errno.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <stdarg.h>
#include <sys/ioctl.h>
#include <unistd.h>

bool job_fail(struct job *j, enum cloud_result result, const char *format, ...)
{
        char text[8192];
        va_list args;

        if (j->reply.result != CLOUD_OK)
                return false;
        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        j->reply.result = result;
        text_copy(j->reply.error, sizeof(j->reply.error), text_clean(redact(text)));
        return false;
}

bool job_found(struct job *j, enum cloud_place place, const char *holder)
{
        j->reply.place = place;
        text_copy(j->reply.holder, sizeof(j->reply.holder), holder);
        redact(j->reply.holder);
        return true;
}

bool job_found_at(struct job *j, const char *holder)
{
        return job_found(j,
                         !holder[0]                             ? CLOUD_NOWHERE
                         : strcmp(holder, j->memory->self) == 0 ? CLOUD_HERE
                                                                : CLOUD_ELSEWHERE,
                         holder);
}

bool job_permit(struct job *j)
{
        struct cloud_reply question = {.result = CLOUD_ASKS};
        struct cloud_permission permission;

        if (send(CLOUD_FD, &question, sizeof(question), MSG_NOSIGNAL) < 0 ||
            recv(CLOUD_FD, &permission, sizeof(permission), 0) != (ssize_t)sizeof(permission) ||
            instant_reached(instant_now(), permission.until))
                return job_fail(j, CLOUD_FAILED, "this node is no longer permitted to assign the address");
        return true;
}

bool job_keep_id(struct job *j, char to[static PROVIDER_ID_SIZE], const char *id, const char *what)
{
        if (!text_is_name(id) || strlen(id) >= PROVIDER_ID_SIZE)
                return job_fail(j, CLOUD_FAILED, "the provider sent '%.40s', which is not a valid %s", id,
                                what);
        return text_copy(to, PROVIDER_ID_SIZE, id);
}

bool job_mac(struct job *j, char mac[static JOB_MAC_SIZE])
{
        struct ifreq request = {0};
        const char *device = j->subject->device;

        if (!device[0])
                return job_fail(j, CLOUD_FAILED, "the network interface of the address does not exist");
        text_copy(request.ifr_name, sizeof(request.ifr_name), device);
        int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        int error = fd < 0 || ioctl(fd, SIOCGIFHWADDR, &request) < 0 ? errno : 0;
        if (fd >= 0)
                close(fd);
        if (error)
                return job_fail(j, CLOUD_FAILED, "cannot read the MAC address of %s: %s", device,
                                strerror(error));
        if (request.ifr_hwaddr.sa_family != ARPHRD_ETHER)
                return job_fail(j, CLOUD_REFUSED,
                                "%s is not one of the provider's network interfaces; set 'device' to the "
                                "interface on which the traffic arrives",
                                device);
        const unsigned char *b = (const unsigned char *)request.ifr_hwaddr.sa_data;
        text_format(mac, JOB_MAC_SIZE, "%02x:%02x:%02x:%02x:%02x:%02x", b[0], b[1], b[2], b[3], b[4], b[5]);
        return true;
}

bool job_is_address(const struct job *j, const char *text)
{
        struct ip ip;

        return text && ip_parse(text, &ip) == 0 && ip_equal(&ip, &j->subject->ip);
}
