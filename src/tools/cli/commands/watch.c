/* `haven watch`: shows the cluster status continuously. On a terminal it redraws the screen; otherwise it
 * prints each change as a line, or each status as JSON. */
#include "tools/cli/connection.h"

#include "base/io.h"
#include "tools/cli/lvs_format.h"

#include "api/view_json.h"
#include "api/view_text.h"

#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <time.h>
#include <unistd.h>

/* If the node has no director (load balancer), the request "lvs" is sent only once per this many status
 * updates. It is still sent, because a reload may add a director. */
#define LVS_RARELY 10
#define RETRY_MS   1000 /* reconnection interval; havend may be restarting */

/* Escape codes that switch to the alternate screen without cursor and line wrapping, and back. */
#define SCREEN_ENTER "\033[?1049h\033[?25l\033[?7l"
#define SCREEN_LEAVE "\033[?7h\033[?25h\033[?1049l"

struct watch {
        const char *socket;
        bool screen; /* redraw the screen, instead of printing changes as lines */
        bool json;   /* print each status as one line of JSON */
        struct connection connection;
        struct view *now;
        struct view *old; /* in line mode, the status that was printed last */
        bool seen;        /* at least one status has been received */

        /* A second connection to havend, used to request the load balancers' tables ("lvs") after a status
         * update. */
        struct connection asking;
        bool asked;   /* a response on `asking` is outstanding */
        int patience; /* number of status updates to let pass before the next "lvs" request */
        json_t *lvs;  /* the last response to "lvs", or NULL */
};

static volatile sig_atomic_t ended;

static void on_signal(int number)
{
        if (number != SIGWINCH) /* A resize only interrupts poll(), which causes a redraw. */
                ended = 1;
}

/* Like poll(), but also returns at once if a termination signal arrived just before the call. */
static int wait_unless_ended(struct pollfd *fds, nfds_t n, int ms)
{
        const struct timespec patience = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000L};
        sigset_t ending, before;

        sigemptyset(&ending);
        sigaddset(&ending, SIGINT);
        sigaddset(&ending, SIGTERM);
        sigaddset(&ending, SIGHUP);
        sigprocmask(SIG_BLOCK, &ending, &before);
        int ready = ended ? -1 : ppoll(fds, n, ms == -1 ? NULL : &patience, &before);
        sigprocmask(SIG_SETMASK, &before, NULL);
        return ready;
}

static void write_terminal(const char *text, size_t n)
{
        /* After an error the terminal is gone, which poll() will report. */
        (void)io_write_all(STDOUT_FILENO, text, n);
}

/* Redraws the screen by overwriting it, because clearing it first would flicker. Lines that do not fit are
 * left out. */
static void draw(const struct watch *w, const char *note)
{
        struct winsize size = {0};
        char *text = NULL, *frame = NULL;
        size_t n = 0, frame_size = 0;
        time_t wall = time(NULL);
        struct tm tm;
        char clock[16];

        ioctl(STDOUT_FILENO, TIOCGWINSZ, &size);
        if (size.ws_row == 0)
                size.ws_row = 24; /* A serial console does not report its size. */
        FILE *to = open_memstream(&text, &n);
        assert(to);
        if (w->seen)
                view_print_status(w->now, cli_colour(), to);
        if (w->seen && lvs_has_directors(w->lvs)) {
                putc('\n', to);
                lvs_print(w->lvs, to);
        }
        fclose(to);

        localtime_r(&wall, &tm);
        strftime(clock, sizeof(clock), "%H:%M:%S", &tm);
        FILE *out = open_memstream(&frame, &frame_size);
        assert(out);
        fprintf(out, "\033[H%s  %s\033[K\n\033[K\n", clock, note);
        int row = 2;
        for (const char *line = text; *line && row < size.ws_row - 1; row++) {
                const char *end = strchrnul(line, '\n');
                fprintf(out, "%.*s\033[K\n", (int)(end - line), line);
                line = *end ? end + 1 : end;
        }
        fputs("\033[J", out);
        fclose(out);
        write_terminal(frame, frame_size);
        free(frame);
        free(text);
}

/* Prints each line of `text` with the current time in front. Frees `text`. */
static void print_lines(char *text)
{
        time_t wall = time(NULL);
        struct tm tm;
        char clock[16];

        localtime_r(&wall, &tm);
        strftime(clock, sizeof(clock), "%H:%M:%S", &tm);
        for (char *rest, *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest))
                printf("%s  %s\n", clock, line);
        free(text);
}

/* Prints the differences from the status that was printed last. */
static void print_changes(struct watch *w)
{
        char *text = NULL;
        size_t n = 0;

        FILE *to = open_memstream(&text, &n);
        assert(to);
        view_print_changes(w->old, w->now, to);
        fclose(to);
        print_lines(text);
        *w->old = *w->now;
}

/* --- the directors' tables --- */

static void lvs_close(struct watch *w)
{
        connection_close(&w->asking);
        w->asked = false;
}

static void lvs_ask(struct watch *w)
{
        if (w->asked || w->patience-- > 0)
                return;
        if (w->asking.fd == -1 && connection_open(&w->asking, w->socket, true) != CLI_DONE)
                return;
        w->asked = connection_send(&w->asking, json_pack("{s:s}", "command", "lvs")) == 0;
        if (!w->asked)
                lvs_close(w);
}

/* Stores a new response to "lvs", and prints what has changed unless the whole screen is redrawn. Consumes
 * `lvs`. */
static void lvs_take(struct watch *w, json_t *lvs)
{
        char *text = NULL;
        size_t n = 0;

        if (!w->screen) {
                FILE *to = open_memstream(&text, &n);
                assert(to);
                lvs_print_changes(w->lvs, lvs, to);
                fclose(to);
                print_lines(text);
        }
        json_decref(w->lvs);
        w->lvs = lvs;
        w->patience = lvs_has_directors(lvs) ? 0 : LVS_RARELY;
}

/* Reads responses to "lvs". After an error, the request is simply repeated later; the main connection detects
 * whether havend is gone. */
static void lvs_read(struct watch *w)
{
        bool bad = false;
        json_t *answer, *lvs;

        if (connection_fill(&w->asking) != 0) {
                lvs_close(w);
                return;
        }
        while ((answer = connection_next(&w->asking, &bad))) {
                lvs = json_object_get(answer, "lvs");
                if (lvs)
                        lvs_take(w, json_incref(lvs));
                json_decref(answer);
                w->asked = false;
        }
        if (bad)
                lvs_close(w);
}

/* --- status updates --- */

/* Processes the status updates that have arrived. Returns CLI_DONE to continue, or the exit status after an
 * error. */
static enum cli_status take_views(struct watch *w)
{
        bool bad;

        for (json_t *line; (line = connection_next(&w->connection, &bad));) {
                const char *refusal = json_string_value(json_object_get(line, "error"));
                enum cli_status status = refusal ? cli_fail("%s", refusal) : CLI_DONE;
                if (status == CLI_DONE && view_from_json(json_object_get(line, "view"), w->now) == 0) {
                        w->seen = true;
                        lvs_ask(w);
                        if (w->json) {
                                json_dumpf(json_object_get(line, "view"), stdout, JSON_COMPACT);
                                putchar('\n');
                                fflush(stdout);
                        } else if (!w->screen) {
                                print_changes(w);
                        }
                }
                json_decref(line);
                if (status != CLI_DONE)
                        return status;
        }
        return bad ? cli_fail("invalid response on %s; check that this path is the control socket of havend",
                              w->socket)
                   : CLI_DONE;
}

static enum cli_status connect_and_ask(struct watch *w, bool quiet)
{
        enum cli_status status = connection_open(&w->connection, w->socket, quiet);

        if (status == CLI_DONE)
                connection_send(&w->connection, json_pack("{s:s}", "command", "watch"));
        return status;
}

/* Waits for a key press, a status update or the time to reconnect. Returns CLI_DONE to continue, or the exit
 * status after an error. */
static enum cli_status watch_turn(struct watch *w)
{
        struct pollfd fds[] = {{.fd = w->connection.fd, .events = POLLIN},
                               {.fd = w->screen ? STDIN_FILENO : -1, .events = POLLIN},
                               {.fd = w->asked ? w->asking.fd : -1, .events = POLLIN}};
        char key;

        if (wait_unless_ended(fds, 3, w->connection.fd == -1 ? RETRY_MS : -1) == -1)
                return CLI_DONE;
        if (fds[1].revents && (read(STDIN_FILENO, &key, 1) != 1 || key == 'q' || key == 'Q' || key == 3))
                ended = 1;
        if (fds[2].revents)
                lvs_read(w);
        if (w->connection.fd == -1) {
                connect_and_ask(w, true);
                return CLI_DONE;
        }
        if (!fds[0].revents)
                return CLI_DONE;
        if (connection_fill(&w->connection) == 0)
                return take_views(w);
        connection_close(&w->connection);
        lvs_close(w);
        if (w->screen)
                return CLI_DONE;
        enum cli_status status = connection_again(&w->connection, w->socket);
        if (status == CLI_DONE)
                connection_send(&w->connection, json_pack("{s:s}", "command", "watch"));
        return status;
}

static enum cli_status watch_loop(struct watch *w)
{
        enum cli_status status = CLI_DONE;

        while (!ended && status == CLI_DONE) {
                if (w->screen && w->connection.fd == -1)
                        draw(w, "no response from havend, retrying; the status below is outdated. Press q "
                                "to quit");
                else if (w->screen && w->seen)
                        draw(w, "Press q to quit");
                status = watch_turn(w);
                if (!w->screen && status == CLI_DONE)
                        status = cli_flush();
        }
        return status;
}

static enum cli_status watch_on_screen(struct watch *w)
{
        struct termios before, raw;
        bool keys = tcgetattr(STDIN_FILENO, &before) == 0;

        if (keys) {
                raw = before;
                raw.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
                tcsetattr(STDIN_FILENO, TCSANOW, &raw);
        }
        write_terminal(SCREEN_ENTER, strlen(SCREEN_ENTER));
        enum cli_status status = watch_loop(w);
        write_terminal(SCREEN_LEAVE, strlen(SCREEN_LEAVE));
        if (keys)
                tcsetattr(STDIN_FILENO, TCSANOW, &before);
        return status;
}

enum cli_status command_watch(const struct command *command, const struct arguments *a)
{
        struct watch w = {.socket = a->socket,
                          .json = a->given[OPTION_JSON],
                          .screen = !a->given[OPTION_JSON] && cli_screen() && isatty(STDIN_FILENO),
                          .asking = {.fd = -1}};
        const struct sigaction action = {.sa_handler = on_signal}; /* no SA_RESTART: poll() must return */

        enum cli_status status = connect_and_ask(&w, false);
        if (status != CLI_DONE)
                return status;
        w.now = calloc(1, sizeof(*w.now));
        w.old = calloc(1, sizeof(*w.old));
        assert(w.now && w.old);
        sigaction(SIGINT, &action, NULL);
        sigaction(SIGTERM, &action, NULL);
        sigaction(SIGHUP, &action, NULL);
        sigaction(SIGWINCH, &action, NULL);
        status = w.screen ? watch_on_screen(&w) : watch_loop(&w);
        connection_close(&w.connection);
        lvs_close(&w);
        json_decref(w.lvs);
        free(w.now);
        free(w.old);
        return status;
}
