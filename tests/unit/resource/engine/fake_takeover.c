/* fake_takeover.c - addresses that exist in this file only, so that orders and reports can be tested alone.
 */
#include "net/address/reachability.h"
#include "stage.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct address {
        struct ip ip;
        enum address_state state;
        address_event_fn *on_event;
        void *user;
};

int fake_release_error;
bool fake_refuse;
bool fake_rests;
int fake_asked;
char fake_log[512];

static void note(const char *verb)
{
        size_t n = strlen(fake_log);

        snprintf(fake_log + n, sizeof(fake_log) - n, "%s%s", n ? ", " : "", verb);
}

void fake_event(struct address *a, int event, const char *text)
{
        a->on_event(a->user, a, (enum address_event)event, text);
}

int address_new(struct vip_manager *t, const struct address_spec *want, address_event_fn *on_event,
                void *user, struct address **ret_address)
{
        struct address *a = calloc(1, sizeof(*a));

        a->ip = want->ip;
        a->state = ADDRESS_ABSENT;
        a->on_event = on_event;
        a->user = user;
        *ret_address = a;
        if (want->device && !strcmp(want->device, "none0")) {
                a->state = ADDRESS_WAITING;
                on_event(user, a, ADDRESS_EV_CARRIER_LOST, "waiting for none0");
        }
        return 0;
}

void address_free(struct address *a)
{
        free(a);
}

void address_acquire(struct address *a, bool probe, instant lease_end)
{
        note(probe ? "probe" : "take");
        a->state = fake_refuse ? ADDRESS_DUPLICATE : ADDRESS_HELD;
        if (fake_refuse)
                fake_event(a, ADDRESS_EV_REFUSED, "02:00:00:00:00:01 has it");
        else
                fake_event(a, ADDRESS_EV_ACQUIRED, "");
}

bool address_is_in_kernel(const struct address *a)
{
        return false;
}

void address_adopt(struct address *a, instant lease_end)
{
        note("adopt");
        a->state = ADDRESS_HELD;
}

void address_renew_lease(struct address *a, instant lease_end)
{
        note("renew");
}

void address_expire_lease(struct address *a)
{
        note("lapse");
}

void address_start_early_probe(struct address *a)
{
}

bool address_keep_connections(struct address *a, instant until)
{
        return false;
}

uint32_t address_kept_connections(const struct address *a)
{
        return 0;
}

void address_cancel_early_probe(struct address *a)
{
}

/* On a machine where this takes its time. */
bool vip_should_yield(struct vip_manager *t)
{
        if (fake_rests) {
                assert_in_range(++fake_asked, 1, 100);
                usleep(1500);
        }
        return fake_rests;
}

void address_announce(struct address *a)
{
        note("announce");
}

void address_set_options(struct address *a, const struct address_options *options)
{
}

void address_set_outgoing(struct address *a, struct address_outgoing outgoing)
{
        free(outgoing.exempt);
}

void address_set_routes(struct address *a, const struct address_routes *routes)
{
}

void address_set_isolation_callback(struct address *a, address_isolation_fn *on_cut_off)
{
}

void address_set_skip_probe(struct address *a, bool skip)
{
}

void address_get_problems(const struct address *a, struct address_problems *ret_findings)
{
        *ret_findings = (struct address_problems){0};
}

void address_clear_routes(struct address *a)
{
}

int address_release(struct address *a)
{
        note("release");
        if (fake_release_error)
                return fake_release_error;
        a->state = ADDRESS_ABSENT;
        fake_event(a, ADDRESS_EV_RELEASED, "");
        return 0;
}

enum address_state address_state(const struct address *a)
{
        return a->state;
}

const char *address_device(const struct address *a)
{
        return "";
}

bool address_has_carrier(const struct address *a)
{
        return a->state != ADDRESS_WAITING;
}

const char *address_status_text(const struct address *a)
{
        return a->state == ADDRESS_WAITING ? "waiting for none0" : "";
}
