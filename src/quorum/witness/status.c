/* Builds the status report that haven-witness returns to `haven status`. */
#include "quorum/witness/witness_internal.h"

#include <assert.h>
#include <jansson.h>
#include <stdio.h>
#include <unistd.h>

static json_t *cluster_status_json(const struct served_cluster *s, instant now)
{
        const struct witness_state *k = &s->witness.state;
        char document[40];

        snprintf(document, sizeof(document), "%u.%u.%u", k->version.term, k->version.author, k->version.n);
        json_t *cluster = json_pack(
                "{s:s, s:s, s:s, s:I, s:s, s:I, s:I, s:I, s:I}", "name", s->name, "state",
                k->voter ? "voter" : "lost", "text",
                s->write_error[0] ? s->write_error
                : k->voter
                        ? ""
                        : "no saved state, so the witness cannot vote; the cluster initializes it automatically once more than half of the cluster's nodes are online and connected",
                "term", (json_int_t)k->term, "document", document, "asked", (json_int_t)s->asked, "overtaken",
                (json_int_t)s->stale_requests, "too_many", (json_int_t)s->too_many, "silent_us",
                (json_int_t)(s->last_request.us ? span_between(s->last_request, now).us : -1));
        assert(cluster);
        return cluster;
}

json_t *witness_status_json(void *user)
{
        const struct witness_process *p = user;
        json_t *clusters = json_array(), *refused = json_array();
        char host[256] = "";

        gethostname(host, sizeof(host) - 1);
        for (size_t i = 0; i < p->served_count; i++)
                json_array_append_new(clusters, cluster_status_json(&p->served[i], instant_now()));
        for (int why = PACKET_ACCEPTED + 1; why < PACKET_RESULT_COUNT; why++)
                if (p->refused[why].count)
                        json_array_append_new(refused, json_pack("{s:s, s:I, s:s}", "reason",
                                                                 packet_result_name((enum packet_result)why),
                                                                 "count", (json_int_t)p->refused[why].count,
                                                                 "last_from", p->refused[why].from));
        json_t *report = json_pack("{s:s, s:i, s:o, s:o}", "self", host, "port", (int)p->config.port,
                                   "clusters", clusters, "refused", refused);
        assert(report);
        return report;
}
