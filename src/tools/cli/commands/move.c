/* `haven move`: requests a switchover of a group, and reports its progress until the group has started on the
 * new node. */
#include "tools/cli/connection.h"

#include "api/view_json.h"
#include "base/instant.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define PATIENCE_S 600 /* timeout for the whole move; services may take minutes to stop and to start */
/* If the group is neither starting nor stopping for this long, the move has stalled. */
#define STILL_MS 2000

/* The requested move. */
struct wish {
        const char *group;
        const char *node; /* target node; NULL for any node except `owner` */
        char owner[NAME_SIZE];
};

#define STEP_TEXT (2 * NAME_SIZE + 384)

struct progress {
        instant start;
        instant moving;       /* last time at which the group was seen starting or stopping */
        bool given;           /* the group has been assigned to the target node at some point */
        bool explained;       /* the reason for a delay has been printed */
        char told[STEP_TEXT]; /* the last step that was printed */
};

static struct view *read_view(const json_t *answer, enum cli_status *ret_status)
{
        struct view *v = calloc(1, sizeof(*v));

        assert(v);
        *ret_status = CLI_DONE;
        if (view_from_json(json_object_get(answer, "view"), v) == 0)
                return v;
        *ret_status =
                cli_fail("the response from havend contains no status; run 'haven version' to check whether "
                         "haven and havend are of different versions");
        free(v);
        return NULL;
}

/* Waits for the next status from havend, which sends one immediately, on every change, and every second. The
 * caller frees the result. Returns NULL on failure, and sets *ret_status. */
static struct view *next_view(struct connection *c, enum cli_status *ret_status)
{
        json_t *line;
        bool bad;

        while (!(line = connection_next(c, &bad)) && !bad) {
                int error = connection_fill(c);
                if (error) {
                        *ret_status = say_lost(error, PATIENCE_LOOK_S);
                        return NULL;
                }
        }
        const char *refusal = json_string_value(json_object_get(line, "error"));
        struct view *v = NULL;
        if (refusal)
                *ret_status = cli_fail("%s", refusal);
        else
                v = read_view(line, ret_status);
        json_decref(line);
        return v;
}

/* Returns true if the group is assigned to the target node, whether or not it has started there. */
static bool is_given(const struct wish *w, const struct view_group *g)
{
        return g->node[0] && (w->node ? strcmp(g->node, w->node) == 0 : strcmp(g->node, w->owner) != 0);
}

static bool is_started(const struct view_group *g)
{
        return strcmp(g->state, "started") == 0;
}

static bool is_still(const struct view_group *g)
{
        return strcmp(g->state, "starting") != 0 && strcmp(g->state, "stopping") != 0;
}

/* Prints the group's state and what the group is waiting for. `told` holds the line that was printed last;
 * the same line is not printed twice in a row. */
static void tell(const struct view_group *g, char told[static STEP_TEXT])
{
        char text[STEP_TEXT];
        bool waits = !is_still(g) && g->text[0];

        snprintf(text, sizeof(text), "%s: %s%s%s%s%s", g->name, g->state, g->node[0] ? " on " : "", g->node,
                 waits ? ": " : "", waits ? g->text : "");
        if (strcmp(text, told) == 0)
                return;
        memcpy(told, text, sizeof(text));
        printf("%s\n", text);
        fflush(stdout);
}

/* Returns true if there is no point in waiting for the move any longer, and writes the reason to `text`. One
 * such case is a target node that stops responding during the move. The cluster then gives the group back to
 * its previous node and drops the move request. */
static bool is_hopeless(const struct view *v, const struct wish *w, const struct view_group *g,
                        const struct progress *p, char *text, size_t size)
{
        bool still = span_to_ms(span_between(p->moving, instant_now())) > STILL_MS;

        if (!g)
                snprintf(
                        text, size,
                        "group %s is no longer in the configuration: a reload removed the group before the move was complete",
                        w->group);
        else if (v->maintenance)
                snprintf(text, size, "%s will move when maintenance ends ('haven maintenance off')", g->name);
        else if (still && !p->given && g->maintenance[0] && strcmp(g->maintenance, "resource") != 0)
                snprintf(text, size, "%s will move when its maintenance ends; see 'haven status'", g->name);
        else if (w->node && cli_has_word(g->failed_on, w->node))
                snprintf(text, size,
                         "%s failed to start on %s; see 'haven events --all' for the cause, fix it, then "
                         "run 'haven clear %s'",
                         g->name, w->node, g->name);
        else if (still && !is_started(g))
                snprintf(text, size, "%s is %s: %.200s", g->name, g->state,
                         g->text[0] ? g->text : "see 'haven events' for the cause");
        else if (still && p->given)
                snprintf(text, size,
                         "%s is back on %s because %s did not take it over; see 'haven events' "
                         "for the cause",
                         g->name, g->node, w->node ? w->node : "the other node");
        else
                return false;
        return true;
}

/* Evaluates one status update. Returns true if the move has succeeded or failed, and stores the result in
 * *ret_status. */
static bool is_over(const struct view *v, const struct wish *w, struct progress *p,
                    enum cli_status *ret_status)
{
        const struct view_group *g = view_find_group(v, w->group);
        instant now = instant_now();
        char why[400];

        if (!g || !is_still(g))
                p->moving = now;
        if (g)
                tell(g, p->told);
        *ret_status = CLI_DONE;
        if (g && is_given(w, g) && is_started(g))
                return true;
        p->given |= g && is_given(w, g);
        if (is_hopeless(v, w, g, p, why, sizeof(why)))
                *ret_status = cli_fail("%s", why);
        else if (span_between(p->start, now).us >= span_s(PATIENCE_S).us)
                *ret_status = cli_fail("%s has not moved after %d s; see 'haven explain %s'", w->group,
                                       PATIENCE_S, w->group);
        return *ret_status != CLI_DONE;
}

/* Tells the user why the move is delayed, by printing the output of `haven explain`. This is done at most
 * once, when the group has been neither starting nor stopping for STILL_MS. */
static void explain(const struct arguments *a, const struct wish *w, struct progress *p)
{
        json_t *answer;

        if (p->explained || span_to_ms(span_between(p->moving, instant_now())) <= STILL_MS)
                return;
        p->explained = true;
        if (ask(a->socket, json_pack("{s:s, s:s}", "command", "explain", "group", w->group), PATIENCE_LOOK_S,
                &answer) != CLI_DONE)
                return;
        const char *text = json_string_value(json_object_get(answer, "text"));
        printf("%s has not started to move yet:\n%s\n", w->group, text ? text : "");
        fflush(stdout);
        json_decref(answer);
}

static enum cli_status wait_for(const struct arguments *a, const struct wish *w)
{
        struct progress p = {.start = instant_now()};
        struct connection c;
        enum cli_status status = connection_open(&c, a->socket, false);
        bool over = false;

        if (status != CLI_DONE)
                return status;
        p.moving = p.start;
        connection_set_patience(&c, PATIENCE_LOOK_S);
        /* If sending fails, the next read reports the error. */
        connection_send(&c, json_pack("{s:s}", "command", "watch"));
        while (!over) {
                struct view *v = next_view(&c, &status);
                over = !v || is_over(v, w, &p, &status);
                if (!over)
                        explain(a, w, &p);
                free(v);
        }
        connection_close(&c);
        return status;
}

/* Records the group's owner before the move, so that a change of owner can be detected. */
static enum cli_status note_owner(const struct arguments *a, struct wish *w)
{
        json_t *answer;
        enum cli_status status =
                ask(a->socket, json_pack("{s:s}", "command", "status"), PATIENCE_LOOK_S, &answer);
        struct view *v = status == CLI_DONE ? read_view(answer, &status) : NULL;
        const struct view_group *g = v ? view_find_group(v, w->group) : NULL;

        if (g)
                snprintf(w->owner, sizeof(w->owner), "%s", g->node);
        json_decref(answer);
        free(v);
        return status;
}

enum cli_status command_move(const struct command *command, const struct arguments *a)
{
        /* Also accept "haven move GROUP to NODE". */
        bool has_to = a->count == 3 && strcmp(a->word[1], "to") == 0;
        struct wish w = {.group = a->word[0], .node = a->count > 1 ? a->word[1 + has_to] : NULL};
        json_t *answer, *request;

        if (a->count == 3 && !has_to)
                return command_usage_error(command, "unexpected argument '%s'", a->word[2]);
        if (a->given[OPTION_ACCEPT_LOSS] && !w.node)
                return command_usage_error(
                        command,
                        "--accept-loss requires the NODE whose data is to be kept: haven move GROUP NODE --accept-loss");
        enum cli_status status = a->given[OPTION_NO_WAIT] ? CLI_DONE : note_owner(a, &w);

        if (status != CLI_DONE)
                return status;
        request = json_pack("{s:s, s:s, s:s*}", "command", "move", "group", w.group, "node", w.node);
        if (a->given[OPTION_ACCEPT_LOSS])
                json_object_set_new(request, "accept_loss", json_true());
        status = ask(a->socket, request, PATIENCE_ORDER_S, &answer);
        if (status != CLI_DONE)
                return status;
        const char *text = json_string_value(json_object_get(answer, "text"));
        if (a->given[OPTION_NO_WAIT] && text && *text)
                printf("%s\n", text);
        json_decref(answer);
        return a->given[OPTION_NO_WAIT] ? CLI_DONE : wait_for(a, &w);
}
