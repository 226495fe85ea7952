/* Makes a standby director forget the persistent clients that may have left their server.
 *
 * The active director reassigns the clients of a server with weight 0, but synchronization never changes the server of a
 * client that the standby knows. The kernel can only drop all entries of a server, when the server is removed. The
 * standby therefore removes such a server briefly, and then requests a replay. It does so when the server gets its weight
 * back, and before a switchover. */
#include "director/director_internal.h"

#include <errno.h>

/* Remove, add, remove, add. On a former active director, the first removal spares the clients that have connections. */
#define FORGET_STEPS 4

static struct real_server *find_server(const struct lb_table *t, const struct virtual_service *s,
                                       const struct real_server *r)
{
        const struct virtual_service *found = lb_table_find_service(t, &s->key);

        return found ? lb_service_find_server(found, &r->ip, r->port) : nullptr;
}

/* Appends the service's servers that have weight 0 to `idle`, and those that have had it to `returned`. */
static int classify_servers(const struct director *d, const struct virtual_service *s, struct lb_table *idle,
                            struct lb_table *returned)
{
        int error = 0;

        for (const struct real_server *r = s->server; !error && r < s->server + s->count; r++) {
                struct lb_table *t = r->weight == 0                     ? idle
                                     : find_server(&d->ipvs.idle, s, r) ? returned
                                                                        : nullptr;
                if (!t)
                        continue;
                bool has_service =
                        t->count && lb_service_key_compare(&t->service[t->count - 1].key, &s->key) == 0;
                struct virtual_service *to =
                        has_service ? &t->service[t->count - 1] : lb_table_add_service(t, s);
                error = to ? lb_service_add_server(to, r) : -ENOMEM;
        }
        return error;
}

/* A server without a first check result has weight 0 only on this node, so its clients have not left it. */
static void weight_unchecked_servers(const struct director *d, size_t service, struct virtual_service *s)
{
        const struct plan_service *p = &d->plan->service[service];

        for (size_t j = 0; j < p->server_count; j++) {
                struct real_server *r =
                        lb_service_find_server(s, &p->server[j].real.ip, p->server[j].real.port);
                if (r && farm_server_state(d->farm, service, j) == SERVER_UNKNOWN)
                        r->weight = 1;
        }
}

/* Updates `idle`, and begins to forget the clients of the servers that have left it. Before a switchover, those that are
 * still in it count too. */
static void review_servers(struct director *d)
{
        struct director_ipvs *v = &d->ipvs;
        struct lb_table idle = {0};
        int error = 0;

        for (size_t i = 0; i < d->plan->service_count && !error; i++) {
                struct virtual_service s;
                if (!d->plan->service[i].service.persistence_s ||
                    farm_build_service(d->farm, i, instant_now(), &s) < 0)
                        continue;
                if (!v->is_switchover_due)
                        weight_unchecked_servers(d, i, &s);
                error = classify_servers(d, &s, v->is_switchover_due ? &v->forgotten : &idle, &v->forgotten);
                lb_service_free_servers(&s);
        }
        lb_table_sort(&v->forgotten, nullptr);
        v->forget_steps = v->forgotten.count && director_has_standby_table(d) ? FORGET_STEPS : 0;
        v->has_changed = v->is_switchover_due;
        v->is_switchover_due = false;
        lb_table_free(&v->idle);
        lb_table_sort(&idle, nullptr);
        v->idle = idle;
}

void director_step_forgetting(struct director *d)
{
        struct director_ipvs *v = &d->ipvs;

        if (d->active || d->task == TASK_START || !d->eligible)
                v->forget_steps = 0;
        if (v->forget_steps == 0) {
                lb_table_free(&v->forgotten);
                if (v->has_changed || v->is_switchover_due)
                        review_servers(d);
        }
        if (v->forget_steps == 0 || d->task != TASK_NONE)
                return;
        v->forget_steps--;
        v->parts = v->has_connections = false;
        d->plan_changed = true;
        director_begin_task(d, TASK_VERIFY);
        director_reschedule(d);
}

void director_omit_forgotten_servers(const struct director *d, struct lb_table *t)
{
        size_t kept_services = 0;

        if (d->ipvs.forget_steps % 2 == 0)
                return;
        for (struct virtual_service *s = t->service; s < t->service + t->count; s++) {
                size_t kept = 0, weighted = 0;
                for (size_t i = 0; i < s->count; i++)
                        if (!find_server(&d->ipvs.forgotten, s, &s->server[i])) {
                                weighted += s->server[i].weight > 0;
                                s->server[kept++] = s->server[i];
                        }
                /* A service without a usable server would refuse the clients that this node serves itself. */
                if (kept < s->count && weighted == 0) {
                        lb_service_free_servers(s);
                        continue;
                }
                s->count = kept;
                t->service[kept_services++] = *s;
        }
        t->count = kept_services;
}
