/* haven-cloud, the helper process that calls a cloud provider's API for haven-core (ipc.h). The
 * process reads the credentials that the first request names, and then gives up root. */
#include "base/child/sandbox.h"
#include "base/redact.h"
#include "base/system/privilege.h"
#include "base/text.h"
#include "net/cloud/helper/http.h"

#include <fcntl.h>
#include <signal.h>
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

#define TERMINATE(text) ((text)[sizeof(text) - 1] = '\0')

/* Makes the data that an earlier process has left with haven-core safe to use. */
static void prepare_cached_data(struct cloud_request_message *m)
{
        const char *device = m->request.vip.device;

        TERMINATE(m->ids.device);
        TERMINATE(m->ids.own_id);
        TERMINATE(m->ids.network);
        TERMINATE(m->ids.address_id);
        TERMINATE(m->ids.subnet);
        TERMINATE(m->ids.action);
        TERMINATE(m->session.file);
        TERMINATE(m->session.key_id);
        TERMINATE(m->session.key);
        TERMINATE(m->session.token);
        TERMINATE(m->session.region);
        TERMINATE(m->session.network_url);
        if (device[0] && strcmp(m->ids.device, device) != 0) {
                m->ids = (struct cloud_id_cache){0};
                text_copy(m->ids.device, sizeof(m->ids.device), device);
        }
}

static void keep_id(char id[static PROVIDER_ID_SIZE], const char *known)
{
        if (!id[0])
                text_copy(id, PROVIDER_ID_SIZE, known);
}

/* Reads the assignment. Stale IDs are looked up again, and are kept if that fails. */
static bool read_assignment(struct cloud_job *j, const struct cloud_provider_ops *p)
{
        struct cloud_id_cache *ids = j->cache, known = *ids;

        if (!ids->stale)
                return p->read(j);
        ids->stale = false;
        ids->own_id[0] = ids->network[0] = ids->address_id[0] = '\0';
        bool ok = p->read(j);
        keep_id(ids->own_id, known.own_id);
        keep_id(ids->network, known.network);
        keep_id(ids->address_id, known.address_id);
        /* If the API was not even called, it is the metadata service that has failed. */
        return ok || (j->reply.calls == 0 && known.own_id[0] && cloud_job_tolerate_failure(j) && p->read(j));
}

static void run_operation(struct cloud_job *j)
{
        const struct cloud_provider_ops *p = providers[j->vip->type];

        ip_format(&j->vip->ip, j->ip);
        text_copy(j->refusal, sizeof(j->refusal), j->credentials->file_error);
        if (j->credentials->error[0]) {
                cloud_job_fail(j, CLOUD_REFUSED, "%s", j->credentials->error);
        } else if (j->operation == CLOUD_ASSIGN) {
                p->assign(j);
                j->reply.location = CLOUD_LOCATION_UNKNOWN;
        } else if (!read_assignment(j, p)) {
                j->reply.location = CLOUD_LOCATION_UNKNOWN;
        } else if (j->operation == CLOUD_CHECK_ASSIGNABLE) {
                p->check(j);
        }
        if (j->operation == CLOUD_CHECK_ASSIGNABLE && j->refusal[0]) {
                cloud_job_tolerate_failure(j);
                cloud_job_fail(j, CLOUD_REFUSED, "%s", j->refusal);
        }
}

static void serve_request(struct cloud_request_message *m, const struct credentials *credentials)
{
        struct cloud_job j = {.operation = m->request.operation,
                              .account = &m->request.account,
                              .credentials = credentials,
                              .vip = &m->request.vip,
                              .companion = m->companion,
                              .companion_count = m->companion_count,
                              .cache = &m->ids,
                              .session = &m->session,
                              .deadline = instant_add(instant_now(), CLOUD_REQUEST_TIMEOUT)};

        run_operation(&j);
        const struct cloud_reply_message answer = {.reply = j.reply, .ids = m->ids, .session = m->session};
        if (send(CLOUD_IPC_FD, &answer, sizeof(answer), MSG_NOSIGNAL) < 0 && j.reply.restart)
                /* haven-core has exited and cannot kill the script, so kill this whole process group. */
                kill(0, SIGKILL);
}

/* Reads the credentials and CA files, and then drops root privileges. If `credentials->error` is set
 * afterward, every request is refused with that error. */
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
static bool receive_request(struct cloud_request_message *m)
{
        ssize_t n = recv(CLOUD_IPC_FD, m, sizeof(*m), MSG_TRUNC);

        if (n != (ssize_t)sizeof(*m) || m->request.version != CLOUD_IPC_VERSION)
                return false;
        prepare_cached_data(m);
        return true;
}

int main(int argc, char **argv)
{
        static struct credentials credentials;
        static struct cloud_request_message m;
        int type = 0;
        socklen_t size = sizeof(type);

        if (argc != 1 || getsockopt(CLOUD_IPC_FD, SOL_SOCKET, SO_TYPE, &type, &size) == -1 ||
            type != SOCK_SEQPACKET) {
                fprintf(stderr, "haven-cloud is an internal helper of havend; do not run it directly\n");
                return 2;
        }
        if (fcntl(CLOUD_IPC_FD, F_SETFD, FD_CLOEXEC) < 0 || !receive_request(&m) || !cloud_http_init())
                return 1;
        load_files_and_drop_root(&credentials, &m.request.account);
        credentials_save_or_restore(&credentials, &m.session);
        redact_add_secret(m.session.key, strlen(m.session.key));
        redact_add_secret(m.session.token, strlen(m.session.token));
        do
                serve_request(&m, &credentials);
        while (receive_request(&m));
        cloud_http_cleanup();
        return 0;
}
