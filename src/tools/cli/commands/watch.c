/* `haven watch`: shows the cluster status continuously. On a terminal it redraws the screen; otherwise it
 * prints each change as a line, or each status as JSON. */
#include "tools/cli/connection.h"

#include "base/io.h"
#include "tools/cli/lvs_format.h"

#include "api/view_json.h"
#include "api/view_text.h"
#include "base/system/memory_file.h"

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

/* If the node has no load balancer, its load-balancing tables ("lvs") are requested only once per this many
 * status updates. Polling does not stop entirely, because a reload may add a load balancer. */
#define UPDATES_PER_IDLE_LVS_POLL 10
#define RECONNECT_INTERVAL_MS     1000 /* reconnection interval; havend may be restarting */

/* Escape codes that switch to the alternate screen without cursor and line wrapping, and back. */
#define ALT_SCREEN_ENTER "\033[?1049h\033[?25l\033[?7l"
#define ALT_SCREEN_LEAVE "\033[?7h\033[?25h\033[?1049l"

struct watch_session {
        const char *socket;
        bool full_screen; /* redraw the screen, instead of printing changes as lines */
        bool json;        /* print each status as one line of JSON */
        struct control_connection connection;
        struct view *current;
        /* the status that was printed last; used only when changes are printed as lines */
        struct view *previous;
        bool has_status; /* at least one status has been received */

        /* A second connection to havend, used to request the load balancers' tables ("lvs") after a status
         * update. */
        struct control_connection lvs_connection;
        bool lvs_pending; /* a response on `lvs_connection` is outstanding */
        /* number of status updates to skip before the load-balancing tables are requested again */
        int lvs_countdown;
        json_t *lvs; /* the load-balancing tables that havend sent last, or NULL */
};

static volatile sig_atomic_t quit_requested;

static void on_signal(int number)
{
        if (number != SIGWINCH) /* A resize only interrupts poll(), which causes a redraw. */
                quit_requested = 1;
}

/* Like poll(), but also returns at once if a termination signal arrived just before the call. */
static int poll_unless_quitting(struct pollfd *fds, nfds_t n, int ms)
{
        const struct timespec timeout = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000L};
        sigset_t ending, before;

        sigemptyset(&ending);
        sigaddset(&ending, SIGINT);
        sigaddset(&ending, SIGTERM);
        sigaddset(&ending, SIGHUP);
        sigprocmask(SIG_BLOCK, &ending, &before);
        int ready = quit_requested ? -1 : ppoll(fds, n, ms == -1 ? nullptr : &timeout, &before);
        sigprocmask(SIG_SETMASK, &before, nullptr);
        return ready;
}

static void write_terminal(const char *text, size_t n)
{
        /* Ignore errors. A write fails only if the terminal is gone, and poll() in the main loop detects
         * that. */
        (void)io_write_all(STDOUT_FILENO, text, n);
}

/* Redraws the screen by overwriting it, because clearing it first would flicker. Lines that do not fit are
 * left out. */
static void redraw_screen(const struct watch_session *w, const char *note)
{
        struct winsize size = {0};
        char *text = nullptr, *frame = nullptr;
        size_t n = 0, frame_size = 0;
        time_t wall = time(nullptr);
        struct tm tm;
        char clock[16];

        ioctl(STDOUT_FILENO, TIOCGWINSZ, &size);
        if (size.ws_row == 0)
                size.ws_row = 24; /* A serial console does not report its size. */
        FILE *to = memory_stream_open(&text, &n);
        if (w->has_status)
                view_print_status(w->current, cli_use_color(), to);
        if (w->has_status && lvs_has_directors(w->lvs)) {
                putc('\n', to);
                lvs_print(w->lvs, to);
        }
        fclose(to);

        localtime_r(&wall, &tm);
        strftime(clock, sizeof(clock), "%H:%M:%S", &tm);
        FILE *out = memory_stream_open(&frame, &frame_size);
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
static void print_timestamped_lines(char *text)
{
        time_t wall = time(nullptr);
        struct tm tm;
        char clock[16];

        localtime_r(&wall, &tm);
        strftime(clock, sizeof(clock), "%H:%M:%S", &tm);
        for (char *rest, *line = strtok_r(text, "\n", &rest); line; line = strtok_r(nullptr, "\n", &rest))
                printf("%s  %s\n", clock, line);
        free(text);
}

/* Prints the differences from the status that was printed last. */
static void print_changes(struct watch_session *w)
{
        char *text = nullptr;
        size_t n = 0;

        FILE *to = memory_stream_open(&text, &n);
        view_print_changes(w->previous, w->current, to);
        fclose(to);
        print_timestamped_lines(text);
        *w->previous = *w->current;
}

/* --- the directors' tables --- */

static void close_lvs_connection(struct watch_session *w)
{
        connection_close(&w->lvs_connection);
        w->lvs_pending = false;
}

static void send_lvs_request(struct watch_session *w)
{
        if (w->lvs_pending || w->lvs_countdown-- > 0)
                return;
        if (w->lvs_connection.fd == -1 && cli_connection_open(&w->lvs_connection, w->socket, true) != CLI_OK)
                return;
        w->lvs_pending = connection_send(&w->lvs_connection, json_pack("{s:s}", "command", "lvs")) == 0;
        if (!w->lvs_pending)
                close_lvs_connection(w);
}

/* Stores the load-balancing tables that havend has sent, and prints what has changed unless the whole screen
 * is redrawn. Consumes `lvs`. */
static void handle_lvs_response(struct watch_session *w, json_t *lvs)
{
        char *text = nullptr;
        size_t n = 0;

        if (!w->full_screen) {
                FILE *to = memory_stream_open(&text, &n);
                lvs_print_changes(w->lvs, lvs, to);
                fclose(to);
                print_timestamped_lines(text);
        }
        json_decref(w->lvs);
        w->lvs = lvs;
        w->lvs_countdown = lvs_has_directors(lvs) ? 0 : UPDATES_PER_IDLE_LVS_POLL;
}

/* Reads havend's responses to the request for the load-balancing tables ("lvs"). After an error, the request
 * is simply repeated later; the main connection detects whether havend is gone. */
static void read_lvs_responses(struct watch_session *w)
{
        bool bad = false;
        json_t *answer, *lvs;

        if (connection_read_into_buffer(&w->lvs_connection) != 0) {
                close_lvs_connection(w);
                return;
        }
        while ((answer = connection_next_line(&w->lvs_connection, &bad))) {
                lvs = json_object_get(answer, "lvs");
                if (lvs)
                        handle_lvs_response(w, json_incref(lvs));
                json_decref(answer);
                w->lvs_pending = false;
        }
        if (bad)
                close_lvs_connection(w);
}

/* --- status updates --- */

/* Processes the status updates that have arrived. Returns CLI_OK to continue, or the exit status after an
 * error. */
static enum cli_status handle_status_updates(struct watch_session *w)
{
        bool bad;

        for (json_t *line; (line = connection_next_line(&w->connection, &bad));) {
                const char *refusal = json_string_value(json_object_get(line, "error"));
                enum cli_status status = refusal ? cli_fail("%s", refusal) : CLI_OK;
                if (status == CLI_OK && view_from_json(json_object_get(line, "view"), w->current) == 0) {
                        w->has_status = true;
                        send_lvs_request(w);
                        if (w->json) {
                                cli_print_json(json_object_get(line, "view"), JSON_COMPACT);
                                fflush(stdout);
                        } else if (!w->full_screen) {
                                print_changes(w);
                        }
                }
                json_decref(line);
                if (status != CLI_OK)
                        return status;
        }
        return bad ? cli_fail("invalid response on %s; check that this path is the control socket of havend",
                              w->socket)
                   : CLI_OK;
}

static enum cli_status subscribe_to_status(struct watch_session *w, bool quiet)
{
        enum cli_status status = cli_connection_open(&w->connection, w->socket, quiet);

        if (status == CLI_OK)
                connection_send(&w->connection, json_pack("{s:s}", "command", "watch"));
        return status;
}

/* Waits for a key press, a status update or the time to reconnect. Returns CLI_OK to continue, or the exit
 * status after an error. */
static enum cli_status run_watch_iteration(struct watch_session *w)
{
        struct pollfd fds[] = {{.fd = w->connection.fd, .events = POLLIN},
                               {.fd = w->full_screen ? STDIN_FILENO : -1, .events = POLLIN},
                               {.fd = w->lvs_pending ? w->lvs_connection.fd : -1, .events = POLLIN}};
        char key;

        if (poll_unless_quitting(fds, 3, w->connection.fd == -1 ? RECONNECT_INTERVAL_MS : -1) == -1)
                return CLI_OK;
        if (fds[1].revents && (read(STDIN_FILENO, &key, 1) != 1 || key == 'q' || key == 'Q' || key == 3))
                quit_requested = 1;
        if (fds[2].revents)
                read_lvs_responses(w);
        if (w->connection.fd == -1) {
                subscribe_to_status(w, true);
                return CLI_OK;
        }
        if (!fds[0].revents)
                return CLI_OK;
        if (connection_read_into_buffer(&w->connection) == 0)
                return handle_status_updates(w);
        connection_close(&w->connection);
        close_lvs_connection(w);
        if (w->full_screen)
                return CLI_OK;
        enum cli_status status = cli_connection_reconnect(&w->connection, w->socket);
        if (status == CLI_OK)
                connection_send(&w->connection, json_pack("{s:s}", "command", "watch"));
        return status;
}

static enum cli_status watch_loop(struct watch_session *w)
{
        enum cli_status status = CLI_OK;

        while (!quit_requested && status == CLI_OK) {
                if (w->full_screen && w->connection.fd == -1)
                        redraw_screen(
                                w, "no response from havend, retrying; the status below is outdated. Press q "
                                   "to quit");
                else if (w->full_screen && w->has_status)
                        redraw_screen(w, "Press q to quit");
                status = run_watch_iteration(w);
                if (!w->full_screen && status == CLI_OK)
                        status = cli_flush();
        }
        return status;
}

static enum cli_status watch_full_screen(struct watch_session *w)
{
        struct termios before, raw;
        bool keys = tcgetattr(STDIN_FILENO, &before) == 0;

        if (keys) {
                raw = before;
                raw.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
                tcsetattr(STDIN_FILENO, TCSANOW, &raw);
        }
        write_terminal(ALT_SCREEN_ENTER, strlen(ALT_SCREEN_ENTER));
        enum cli_status status = watch_loop(w);
        write_terminal(ALT_SCREEN_LEAVE, strlen(ALT_SCREEN_LEAVE));
        if (keys)
                tcsetattr(STDIN_FILENO, TCSANOW, &before);
        return status;
}

enum cli_status command_watch(const struct command *command, const struct arguments *a)
{
        struct watch_session w = {.socket = a->socket,
                                  .json = a->given[OPTION_JSON],
                                  .full_screen = !a->given[OPTION_JSON] && cli_is_ansi_terminal() &&
                                                 isatty(STDIN_FILENO),
                                  .lvs_connection = {.fd = -1}};
        const struct sigaction action = {.sa_handler = on_signal}; /* no SA_RESTART: poll() must return */

        enum cli_status status = subscribe_to_status(&w, false);
        if (status != CLI_OK)
                return status;
        w.current = calloc(1, sizeof(*w.current));
        w.previous = calloc(1, sizeof(*w.previous));
        assert(w.current && w.previous);
        sigaction(SIGINT, &action, nullptr);
        sigaction(SIGTERM, &action, nullptr);
        sigaction(SIGHUP, &action, nullptr);
        sigaction(SIGWINCH, &action, nullptr);
        status = w.full_screen ? watch_full_screen(&w) : watch_loop(&w);
        connection_close(&w.connection);
        close_lvs_connection(&w);
        json_decref(w.lvs);
        free(w.current);
        free(w.previous);
        return status;
}
