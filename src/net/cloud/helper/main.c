/* haven-cloud, the helper process that calls a cloud provider's API for haven-core (ipc.h). The
 * process reads the credentials that the first request names, and then gives up root. */
#include "base/child/sandbox.h"
#include "base/system/privilege.h"
#include "base/text.h"
#include "net/cloud/helper/http.h"

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

static const struct cloud_provider_ops *const providers[PROVIDER_TYPE_COUNT] = {
        [PROVIDER_HETZNER_FLOATING] = &hetzner_floating_ip_ops,
        [PROVIDER_HETZNER_ALIAS] = &hetzner_alias_ip_ops,
        [PROVIDER_AWS_PRIVATE] = &aws_private_ip_ops,
        [PROVIDER_AWS_ELASTIC] = &aws_elastic_ip_ops,
        [PROVIDER_AWS_ROUTE] = &aws_route_ops,
        [PROVIDER_OPENSTACK_FLOATING] = &openstack_floating_ip_ops,
        [PROVIDER_SCRIPT] = &script_provider_ops,
};

/* The cached provider IDs of one virtual IP for which this process has handled a request. */
struct cached_address {
        struct cached_address *next;
        enum provider_type type;
        struct ip ip;
        char device[sizeof(((struct cloud_vip *)NULL)->device)];
        struct cloud_id_cache cache;
};

static struct cloud_id_cache *find_or_add_cache(struct cached_address **list, const struct cloud_vip *s)
{
        struct cached_address *k = *list;

        while (k && (k->type != s->type || !ip_equal(&k->ip, &s->ip) || strcmp(k->device, s->device) != 0))
                k = k->next;
        if (k)
                return &k->cache;
        k = malloc(sizeof(*k));
        if (!k)
                abort();
        *k = (struct cached_address){.next = *list, .type = s->type, .ip = s->ip};
        text_copy(k->device, sizeof(k->device), s->device);
        *list = k;
        return &k->cache;
}

static void run_operation(struct cloud_job *j, enum cloud_operation operation)
{
        const struct cloud_provider_ops *p = providers[j->vip->type];

        ip_format(&j->vip->ip, j->ip);
        if (j->credentials->error[0]) {
                cloud_job_fail(j, CLOUD_REFUSED, "%s", j->credentials->error);
        } else if (operation == CLOUD_ASSIGN) {
                p->assign(j);
                j->reply.location = CLOUD_LOCATION_UNKNOWN;
        } else if (!p->read(j)) {
                j->reply.location = CLOUD_LOCATION_UNKNOWN;
        } else if (operation == CLOUD_CHECK_ASSIGNABLE) {
                p->check(j);
        }
}

/* Reads the credentials and CA files, and then drops root privileges. If either step fails,
 * `credentials->error` is set, and every request is refused with that error. */
static void load_files_and_drop_root(struct credentials *credentials,
                                     const struct cloud_account_settings *account)
{
        char cause[PRIVILEGE_TEXT_SIZE];

        credentials_load(credentials, account);
        int error = sandbox_enter();
        if (error)
                text_format(credentials->error, sizeof(credentials->error),
                            "haven-cloud cannot give up root: %s",
                            privilege_explain_user_switch(error, cause));
        /* Other helpers run as the same user, and must not be able to read this process's memory. */
        prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
}

/* Receives the next request from haven-core. Returns false if the connection has ended or haven-core uses a
 * different message format. */
static bool receive_request(struct cloud_request *request)
{
        ssize_t n = recv(CLOUD_IPC_FD, request, sizeof(*request), MSG_TRUNC);

        return n == (ssize_t)sizeof(*request) && request->version == CLOUD_IPC_VERSION;
}

int main(int argc, char **argv)
{
        static struct credentials credentials;
        struct cloud_request request;
        struct cached_address *known = NULL;
        int type = 0;
        socklen_t size = sizeof(type);

        if (argc != 1 || getsockopt(CLOUD_IPC_FD, SOL_SOCKET, SO_TYPE, &type, &size) == -1 ||
            type != SOCK_SEQPACKET) {
                fprintf(stderr, "haven-cloud is an internal helper of havend; do not run it directly\n");
                return 2;
        }
        if (fcntl(CLOUD_IPC_FD, F_SETFD, FD_CLOEXEC) < 0 || !receive_request(&request) || !cloud_http_init())
                return 1;
        load_files_and_drop_root(&credentials, &request.account);
        do {
                struct cloud_job j = {.account = &request.account,
                                      .credentials = &credentials,
                                      .vip = &request.vip,
                                      .cache = find_or_add_cache(&known, &request.vip),
                                      .deadline = instant_add(instant_now(), CLOUD_REQUEST_TIMEOUT)};
                run_operation(&j, request.operation);
                if (send(CLOUD_IPC_FD, &j.reply, sizeof(j.reply), MSG_NOSIGNAL) < 0 && j.reply.restart)
                        /* haven-core has exited and cannot kill the script, so kill this whole process
                         * group. */
                        kill(0, SIGKILL);
        } while (receive_request(&request));
        for (struct cached_address *next; known; known = next) {
                next = known->next;
                free(known);
        }
        cloud_http_cleanup();
        return 0;
}
