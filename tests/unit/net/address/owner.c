#include "owner.h"

#include <stdlib.h>
#include <string.h>

void on_event(void *user, struct address *a, enum address_event event, const char *text)
{
        struct lab *lab = user;

        lab->seen[event]++;
        text_copy(lab->text[event], sizeof(lab->text[event]), text);
}

instant in_s(int64_t s)
{
        return instant_add(instant_now(), span_s(s));
}

static void on_patience(uv_timer_t *timer)
{
        ((struct lab *)timer->data)->out_of_patience = true;
}

bool awaited(struct lab *lab, enum address_event event, unsigned times, uint64_t ms)
{
        lab->out_of_patience = false;
        uv_timer_start(&lab->patience, on_patience, ms, 0);
        while (lab->seen[event] < times && !lab->out_of_patience)
                uv_run(&lab->loop, UV_RUN_ONCE);
        uv_timer_stop(&lab->patience);
        return lab->seen[event] >= times;
}

void await(struct lab *lab, enum address_event event, unsigned times)
{
        if (!awaited(lab, event, times, PATIENCE_MS))
                fail_msg("event %d did not come %u times; the address: %s", event, times,
                         address_status_text(lab->address));
}

void await_true(struct lab *lab, bool (*is_true)(void *))
{
        lab->out_of_patience = false;
        uv_timer_start(&lab->patience, on_patience, PATIENCE_MS, 0);
        while (!is_true(lab) && !lab->out_of_patience)
                uv_run(&lab->loop, UV_RUN_ONCE);
        uv_timer_stop(&lab->patience);
        assert_true(is_true(lab));
}

bool is_proven(void *user)
{
        return address_state(((struct lab *)user)->address) == ADDRESS_VERIFIED;
}

void assert_said(struct lab *lab, enum address_event event, const char *part)
{
        if (!strstr(lab->text[event], part))
                fail_msg("'%s' does not say '%s'", lab->text[event], part);
}

void want(struct lab *lab, const char *text, const char *device)
{
        struct address_spec w = {.device = device};

        assert_int_equal(ip_parse_prefix(text, &w.ip, &w.prefix), 0);
        assert_int_equal(address_new(lab->takeover, &w, on_event, lab, &lab->address), 0);
}

int setup(void **state)
{
        struct lab *lab = calloc(1, sizeof(*lab));

        lab_plug();
        uv_loop_init(&lab->loop);
        uv_timer_init(&lab->loop, &lab->patience);
        uv_timer_init(&lab->loop, &lab->renewal);
        lab->patience.data = lab->renewal.data = lab;
        int r = vip_manager_new(&lab->loop, &lab->takeover);
        *state = lab;
        return r;
}

int teardown(void **state)
{
        struct lab *lab = *state;

        address_free(lab->address);
        vip_manager_free(lab->takeover);
        uv_close((uv_handle_t *)&lab->patience, nullptr);
        uv_close((uv_handle_t *)&lab->renewal, nullptr);
        uv_run(&lab->loop, UV_RUN_DEFAULT);
        int r = uv_loop_close(&lab->loop);
        free(lab);
        lab_unplug();
        return r;
}
