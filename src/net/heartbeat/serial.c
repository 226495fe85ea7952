/* The medium for serial lines (medium.h), each of which connects two nodes.
 *
 * A serial line is slow, and transmits everything that is written to it, however late. This code therefore
 * writes one frame, and writes the next one only when the first must have been transmitted at the line's
 * speed. Of the packets that are submitted in the meantime, only the newest is kept. A heartbeat thus waits
 * for at most the duration of one frame. If a device is missing or disappears, opening it is retried at
 * increasing intervals. */
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/log.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "net/heartbeat/frame.h"
#include "net/heartbeat/medium.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <termios.h>
#include <unistd.h>

/* --- The serial device --- */

/* Opens a serial device for exclusive use, in raw mode and at a given speed (termios(3), ioctl_tty(2)). */

/* The size of the buffer for the name of another program that has the device open. */
#define TTY_OWNER_SIZE 64

/* Returns the termios constant for a baud rate, or B0. The table has the rates that config/value/cluster.c
 * accepts. */
static speed_t baud_to_speed(int baud)
{
        static const struct {
                int baud;
                speed_t speed;
        } speeds[] = {{1200, B1200},     {2400, B2400},     {4800, B4800},     {9600, B9600},
                      {19200, B19200},   {38400, B38400},   {57600, B57600},   {115200, B115200},
                      {230400, B230400}, {460800, B460800}, {921600, B921600}, {1000000, B1000000}};

        for (size_t i = 0; i < ARRAY_SIZE(speeds); i++)
                if (speeds[i].baud == baud)
                        return speeds[i].speed;
        return B0;
}

/* --- Finding other users of the device --- */

static bool process_has_device_open(pid_t pid, dev_t device)
{
        auto_closedir DIR *dir = proc_open_files(pid);
        struct stat st;

        for (const struct dirent *e; (e = directory_next(dir));)
                if (fstatat(dirfd(dir), e->d_name, &st, 0) == 0 && S_ISCHR(st.st_mode) &&
                    st.st_rdev == device)
                        return true;
        return false;
}

/* Names the first other process that has the device open. This scans all of /proc, which takes
 * milliseconds. */
static void find_process_using_device(dev_t device, char owner[static TTY_OWNER_SIZE])
{
        auto_closedir DIR *proc = proc_open_all();
        char name[32];

        for (pid_t pid; (pid = proc_next_pid(proc));)
                if (pid != getpid() && process_has_device_open(pid, device)) {
                        snprintf(owner, TTY_OWNER_SIZE, "%s (pid %d)",
                                 proc_read_name(pid, name, sizeof(name)) ? name : "a program", pid);
                        return;
                }
}

/* --- Exclusive access --- */

/* Locks the device. TIOCEXCL makes later opens fail, except for root, so programs that run as root are
 * expected to respect flock(2). */
static int lock_device(int fd)
{
        if (flock(fd, LOCK_EX | LOCK_NB) == -1)
                return errno == EWOULDBLOCK ? -EBUSY : -errno;
        return ioctl(fd, TIOCEXCL) == -1 ? -errno : 0;
}

static int set_raw_mode(int fd, speed_t speed)
{
        struct termios t;

        if (tcgetattr(fd, &t) == -1)
                return -errno;
        cfmakeraw(&t);
        t.c_cflag |= CLOCAL | CREAD; /* A three-wire cable has no modem control lines. */
        /* No hangup on close, which could reset an attached device. */
        t.c_cflag &= ~(CRTSCTS | HUPCL | CSTOPB);
        t.c_iflag |= IGNBRK;
        /* With VMIN = 1, a read without data fails with EAGAIN, so a result of 0 always means a hangup. */
        t.c_cc[VMIN] = 1;
        t.c_cc[VTIME] = 0;
        if (cfsetispeed(&t, speed) == -1 || cfsetospeed(&t, speed) == -1 || tcsetattr(fd, TCSANOW, &t) == -1)
                return -errno;
        /* Discard stale data from before the device was opened. */
        return tcflush(fd, TCIOFLUSH) == -1 ? -errno : 0;
}

/* Opens the device for non-blocking reading and writing. The modem control lines are ignored, and the device
 * does not become the controlling terminal. Returns the descriptor or a negative errno: -EBUSY if another
 * program has locked the device, and -ENOTTY if it is not a serial device.
 *
 * `owner` receives the name of another program that has the device open, such as "minicom (pid 812)", or "".
 * It can be nonempty even on success, so that the caller can warn about a program such as getty, which takes
 * no lock but consumes part of the input. */
static int tty_open(const char *path, int baud, char owner[static TTY_OWNER_SIZE])
{
        struct stat st;

        owner[0] = '\0';
        auto_close int fd = open(path, O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
        int error = fd == -1 ? -errno : isatty(fd) ? lock_device(fd) : -ENOTTY;
        if (!error)
                error = set_raw_mode(fd, baud_to_speed(baud));
        if ((!error || error == -EBUSY) && stat(path, &st) == 0)
                find_process_using_device(st.st_rdev, owner);
        return error ? error : take_fd(&fd);
}

/* --- The link --- */

#define BITS_PER_BYTE    10 /* one start bit, eight data bits, one stop bit */
#define REOPEN_DELAY_MIN span_ms(250)
#define REOPEN_DELAY_MAX span_s(5)
/* The maximum number of reads per event loop iteration, so that a noisy line does not starve the timers. */
#define READS_PER_ITERATION 4
#define READ_SIZE           4096

/* An open device. It is allocated separately from struct serial_line, because libuv closes its handle
 * asynchronously. */
struct serial_port {
        uv_poll_t poll;
        struct serial_line *line;
        int fd;
};

struct serial_line {
        struct serial_links *links;
        int link, node;
        char device[sizeof(((struct config_serial *)0)->device)];
        int baud;
        struct serial_port *port; /* NULL: the device is not open */
        int error;
        span retry;
        /* While the device is closed, fires to retry the open. While it is open, fires when the next frame
         * may be sent. */
        uv_timer_t timer;
        instant idle_at; /* when everything that was written will have been transmitted */
        /* Length of the packet in `next`, which is waiting to be sent, or 0 if there is none. */
        size_t next_size;
        size_t frame_n, frame_written;
        /* The newest packet that is waiting to be sent. The buffer has hooks.max_size bytes. */
        uint8_t *next;
        /* The frame that is being written. The buffer has FRAME_SIZE(hooks.max_size) bytes. */
        uint8_t *frame;
        struct frame_reader *reader;
};

struct serial_links {
        struct medium medium;
        uv_loop_t *loop;
        struct medium_hooks hooks;
        int handles; /* open libuv handles; this structure is freed when the last one closes */
        bool freed;
        size_t line_count;
        struct serial_line line[LINKS_MAX * NODES_MAX];
};

static void on_timer(uv_timer_t *timer);
static void close_and_schedule_retry(struct serial_line *l, int error);

static void set_error(struct serial_line *l, int error)
{
        const struct medium_hooks *hooks = &l->links->hooks;

        if (l->error == error)
                return;
        l->error = error;
        if (hooks->on_error_change)
                hooks->on_error_change(hooks->user, MEDIUM_NODE_SELF, l->link, error);
}

static void start_timer(struct serial_line *l, span after)
{
        uv_timer_start(&l->timer, on_timer, (uint64_t)(after.us + 999) / 1000, 0);
}

/* --- Writing --- */

static span transmission_time(const struct serial_line *l, size_t bytes)
{
        return span_us((int64_t)bytes * BITS_PER_BYTE * 1000000 / l->baud);
}

/* Writes the rest of the current frame. Returns 0 if it is complete or must wait for buffer space, otherwise
 * a negative errno. */
static int write_frame(struct serial_line *l)
{
        while (l->frame_written < l->frame_n) {
                ssize_t n = write(l->port->fd, l->frame + l->frame_written, l->frame_n - l->frame_written);
                if (n == -1 && errno == EAGAIN)
                        return 0;
                if (n == -1)
                        return -errno;
                l->frame_written += (size_t)n;
        }
        l->frame_n = l->frame_written = 0;
        return 0;
}

/* Returns whether the kernel's output queue for the device is empty. The computed transmission time is not
 * enough to know that, because a device may transmit more slowly than its baud rate implies. */
static bool is_output_drained(const struct serial_line *l)
{
        int left = 0;

        return ioctl(l->port->fd, TIOCOUTQ, &left) == -1 || left == 0;
}

static void on_port_ready(uv_poll_t *poll, int status, int events);

/* Continues writing the current frame, and starts the next one if the line is idle. Arms the poll handle or
 * the timer for whatever remains. */
static void send_pending_frame(struct serial_line *l)
{
        instant now = instant_now();
        int error = write_frame(l);

        if (!error && l->frame_n == 0 && l->next_size > 0 && instant_reached(now, l->idle_at) &&
            is_output_drained(l)) {
                l->frame_n = frame_encode(l->next, l->next_size, l->frame);
                l->next_size = 0;
                l->idle_at = instant_add(now, transmission_time(l, l->frame_n));
                error = write_frame(l);
        }
        if (error) {
                close_and_schedule_retry(l, error);
                return;
        }
        uv_poll_start(&l->port->poll, l->frame_n ? UV_READABLE | UV_WRITABLE : UV_READABLE, on_port_ready);
        if (l->frame_n == 0 && l->next_size > 0)
                start_timer(l, span_max(span_between(now, l->idle_at), span_ms(1)));
}

/* --- Reading --- */

static void process_received_byte(struct serial_line *l, uint8_t byte, instant received)
{
        const struct medium_hooks *hooks = &l->links->hooks;
        size_t n;

        switch (frame_reader_feed(l->reader, byte, &n)) {
        case FRAME_INCOMPLETE: break;
        case FRAME_PACKET:
                hooks->on_packet(hooks->user, l->node, l->link, nullptr, l->reader->bytes, n, received);
                break;
        case FRAME_NOISE:
                if (hooks->on_rejected)
                        hooks->on_rejected(hooks->user, l->node, l->link, PACKET_NOISE, nullptr, received);
                break;
        }
}

/* Reads and processes one buffer of input. Returns false if no more input is available. */
static bool read_input(struct serial_line *l)
{
        uint8_t bytes[READ_SIZE];
        ssize_t n = read(l->port->fd, bytes, sizeof(bytes));

        if (n == -1 && errno == EAGAIN)
                return false;
        if (n <= 0) {
                close_and_schedule_retry(l, n == 0 ? -EIO : -errno);
                return false;
        }
        instant received = instant_now();
        for (ssize_t i = 0; i < n; i++)
                process_received_byte(l, bytes[i], received);
        return n == sizeof(bytes);
}

static void on_port_ready(uv_poll_t *poll, int status, int events)
{
        struct serial_line *l = ((struct serial_port *)poll->data)->line;

        if (status < 0) {
                close_and_schedule_retry(l, -EIO);
                return;
        }
        for (int i = 0; i < READS_PER_ITERATION && !l->links->freed && l->port && read_input(l); i++)
                ;
        if (!l->links->freed && l->port && l->frame_n)
                send_pending_frame(l);
}

/* --- Opening and closing devices --- */

static void unref_medium(struct serial_links *s)
{
        if (--s->handles > 0)
                return;
        for (size_t i = 0; i < s->line_count; i++) {
                free(s->line[i].next);
                free(s->line[i].frame);
                free(s->line[i].reader);
        }
        free(s);
}

static void on_port_closed(uv_handle_t *handle)
{
        struct serial_port *p = handle->data;
        struct serial_links *s = p->line->links;

        free(p);
        unref_medium(s);
}

static void on_timer_closed(uv_handle_t *handle)
{
        unref_medium(((struct serial_line *)handle->data)->links);
}

static void port_close(struct serial_line *l)
{
        struct serial_port *p = l->port;

        l->port = nullptr;
        uv_close((uv_handle_t *)&p->poll, on_port_closed);
        close(p->fd);
}

static int port_open(struct serial_line *l, int fd)
{
        struct serial_port *p = calloc(1, sizeof(*p));

        if (!p)
                return -ENOMEM;
        p->line = l;
        p->fd = fd;
        int error = uv_poll_init(l->links->loop, &p->poll, fd);
        if (error) {
                free(p);
                return error;
        }
        p->poll.data = p;
        l->links->handles++;
        l->port = p;
        error = uv_poll_start(&p->poll, UV_READABLE, on_port_ready);
        assert(error == 0); /* uv_poll_start() fails only for a handle that is closing. */
        return 0;
}

static void line_open(struct serial_line *l)
{
        char owner[TTY_OWNER_SIZE];
        int fd = tty_open(l->device, l->baud, owner);
        int error = fd < 0 ? fd : port_open(l, fd);

        if (error && fd >= 0)
                close(fd);
        if (error == -EBUSY && l->error != error)
                log_warning(
                        "serial %s: in use by %s; haven sends no heartbeats over this serial line until the device is free",
                        l->device, owner[0] ? owner : "another program");
        else if (!error && owner[0])
                log_warning(
                        "serial %s: also opened by %s, which reads some of the heartbeats before haven can; stop that program, or use another serial line",
                        l->device, owner);
        if (error) {
                start_timer(l, l->retry);
                l->retry = span_min(span_multiply(l->retry, 2), REOPEN_DELAY_MAX);
        } else {
                l->retry = REOPEN_DELAY_MIN;
                l->idle_at = instant_now();
                l->next_size = l->frame_n = l->frame_written = 0;
                frame_reader_init(l->reader, l->links->hooks.max_size);
        }
        set_error(l, error);
}

/* Closes a device that has failed, and schedules a retry. The device may have been unplugged, or the other
 * end of a pseudoterminal may have been closed. */
static void close_and_schedule_retry(struct serial_line *l, int error)
{
        port_close(l);
        start_timer(l, l->retry);
        set_error(l, error);
}

static void on_timer(uv_timer_t *timer)
{
        struct serial_line *l = timer->data;

        if (l->port)
                send_pending_frame(l);
        else
                line_open(l);
}

/* --- Creation and destruction --- */

static int line_init(struct serial_links *s, const struct config_serial *from, int link, int node)
{
        struct serial_line *l = &s->line[s->line_count];
        size_t max_size = s->hooks.max_size;

        *l = (struct serial_line){
                .links = s, .link = link, .node = node, .baud = from->baud, .retry = REOPEN_DELAY_MIN};
        memcpy(l->device, from->device, sizeof(l->device));
        int error = uv_timer_init(s->loop, &l->timer);
        if (error)
                return error;
        l->timer.data = l;
        s->handles++;
        s->line_count++;
        l->next = malloc(max_size);
        l->frame = malloc(FRAME_SIZE(max_size));
        l->reader = malloc(FRAME_READER_SIZE(max_size));
        return l->next && l->frame && l->reader ? 0 : -ENOMEM;
}

static struct serial_links *to_serial_links(struct medium *m)
{
        assert(m->ops == &medium_serial);
        return (struct serial_links *)m;
}

static void serial_free(struct medium *m)
{
        struct serial_links *s = to_serial_links(m);

        s->freed = true;
        for (size_t i = 0; i < s->line_count; i++) {
                if (s->line[i].port)
                        port_close(&s->line[i]);
                uv_close((uv_handle_t *)&s->line[i].timer, on_timer_closed);
        }
        unref_medium(s); /* Drop the reference that the medium itself holds. */
}

static int init_lines(struct serial_links *s, const struct config *config, int self)
{
        for (int link = 0; link < (int)config->link_count; link++) {
                if (config->link[link].type != LINK_SERIAL)
                        continue;
                for (int node = 0; node < (int)config->node_count; node++) {
                        if (node == self || !config_link_is_shared(config, link, self, node))
                                continue;
                        int error = line_init(s, config_link_serial(config, link, self, node), link, node);
                        if (error)
                                return error;
                }
        }
        return 0;
}

static int serial_create(uv_loop_t *loop, const struct config *config, int self,
                         const struct medium_hooks *hooks, struct medium **ret_medium)
{
        struct serial_links *s = calloc(1, sizeof(*s));

        if (!s)
                return -ENOMEM;
        s->medium.ops = &medium_serial;
        s->loop = loop;
        s->hooks = *hooks;
        s->handles = 1;
        int error = init_lines(s, config, self);
        if (error) {
                serial_free(&s->medium);
                return error;
        }
        for (size_t i = 0; i < s->line_count; i++)
                line_open(&s->line[i]);
        *ret_medium = &s->medium;
        return 0;
}

static struct serial_line *find_line(struct serial_links *s, int node, int link)
{
        for (size_t i = 0; i < s->line_count; i++)
                if (s->line[i].node == node && s->line[i].link == link)
                        return &s->line[i];
        assert(!"a line of ours");
        return nullptr;
}

static int serial_send(struct medium *m, int node, int link, const uint8_t *bytes, size_t n)
{
        struct serial_line *l = find_line(to_serial_links(m), node, link);

        assert(n > 0 && n <= l->links->hooks.max_size);
        if (!l->port)
                return l->error;
        memcpy(l->next, bytes, n);
        l->next_size = n;
        send_pending_frame(l);
        return l->error;
}

static int serial_get_error(const struct medium *m, int node, int link)
{
        return find_line(to_serial_links((struct medium *)m), node, link)->error;
}

const struct medium_ops medium_serial = {
        .link_types = 1U << LINK_SERIAL,
        .create = serial_create,
        .free = serial_free,
        .send = serial_send,
        .error = serial_get_error,
};
