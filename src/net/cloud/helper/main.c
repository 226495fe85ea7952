/* haven-cloud, the helper process that calls a cloud provider's API for haven-core (ipc.h). The
 * process reads the credentials that the first request names, and then gives up root. */
#include "base/system/privilege.h"
#include "base/text.h"
#include "base/child/sandbox.h"
#include "net/cloud/helper/http.h"

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

static const struct job_provider *const providers[PROVIDER_KINDS] = {
        [PROVIDER_HETZNER_FLOATING] = &hetzner_floating,
        [PROVIDER_HETZNER_ALIAS] = &hetzner_alias,
        [PROVIDER_AWS_PRIVATE] = &aws_private,
        [PROVIDER_AWS_ELASTIC] = &aws_elastic,
        [PROVIDER_AWS_ROUTE] = &aws_route,
        [PROVIDER_OPENSTACK_FLOATING] = &openstack_floating,
        [PROVIDER_SCRIPT] = &script_provider,
};

/* One of the addresses that this process has served. */
struct known {
        struct known *next;
        enum provider_kind kind;
        struct ip ip;
        char device[sizeof(((struct cloud_subject *)NULL)->device)];
        struct job_memory memory;
};

static struct job_memory *memory_of(struct known **list, const struct cloud_subject *s)
{
        struct known *k = *list;

        while (k && (k->kind != s->kind || !ip_equal(&k->ip, &s->ip) || strcmp(k->device, s->device) != 0))
                k = k->next;
        if (k)
                return &k->memory;
        k = malloc(sizeof(*k));
        if (!k)
                abort();
        *k = (struct known){.next = *list, .kind = s->kind, .ip = s->ip};
        text_copy(k->device, sizeof(k->device), s->device);
        *list = k;
        return &k->memory;
}

static void serve(struct job *j, enum cloud_operation operation)
{
        const struct job_provider *p = providers[j->subject->kind];

        ip_format(&j->subject->ip, j->ip);
        if (j->credentials->error[0]) {
                job_fail(j, CLOUD_REFUSED, "%s", j->credentials->error);
        } else if (operation == CLOUD_ASSIGN) {
                p->assign(j);
                j->reply.place = CLOUD_UNKNOWN;
        } else if (!p->read(j)) {
                j->reply.place = CLOUD_UNKNOWN;
        } else if (operation == CLOUD_CHECK) {
                p->check(j);
        }
}

/* Reads the files, and gives up root. After a failure, `credentials` has an error, and no request is served. */
static void set_up(struct credentials *credentials, const struct cloud_account_settings *account)
{
        char cause[PRIVILEGE_TEXT];

        credentials_load(credentials, account);
        int error = sandbox_enter();
        if (error)
                text_format(credentials->error, sizeof(credentials->error),
                            "haven-cloud cannot give up root: %s",
                            privilege_explain_user_switch(error, cause));
        /* Other helpers run as the same user, and must not be able to read this process's memory. */
        prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
}

/* Returns false at the end of the connection, or if haven-core is of another release. */
static bool receive(struct cloud_request *request)
{
        ssize_t n = recv(CLOUD_FD, request, sizeof(*request), MSG_TRUNC);

        return n == (ssize_t)sizeof(*request) && request->version == CLOUD_VERSION;
}

int main(int argc, char **argv)
{
        static struct credentials credentials;
        struct cloud_request request;
        struct known *known = NULL;
        int type = 0;
        socklen_t size = sizeof(type);

        if (argc != 1 || getsockopt(CLOUD_FD, SOL_SOCKET, SO_TYPE, &type, &size) == -1 ||
            type != SOCK_SEQPACKET) {
                fprintf(stderr, "haven-cloud is an internal helper of havend; do not run it directly\n");
                return 2;
        }
        if (fcntl(CLOUD_FD, F_SETFD, FD_CLOEXEC) < 0 || !receive(&request) || !http_open())
                return 1;
        set_up(&credentials, &request.account);
        do {
                struct job j = {.account = &request.account,
                                .credentials = &credentials,
                                .subject = &request.subject,
                                .memory = memory_of(&known, &request.subject),
                                .deadline = instant_add(instant_now(), CLOUD_REQUEST_LIMIT)};
                serve(&j, request.operation);
                if (send(CLOUD_FD, &j.reply, sizeof(j.reply), MSG_NOSIGNAL) < 0 && j.reply.restart)
                        kill(0, SIGKILL); /* haven-core has exited, and cannot kill the script anymore. */
        } while (receive(&request));
        for (struct known *next; known; known = next) {
                next = known->next;
                free(known);
        }
        http_close();
        return 0;
}
