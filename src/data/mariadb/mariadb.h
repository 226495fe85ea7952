/* mariadb.h - what the files of the MariaDB engine share (engine.h says what an engine owes).
 *
 * MariaDB can wait for the confirmation of one follower, whichever confirms first. So exactly one may: each
 * node has two accounts at each server, `haven:confirm:NODE` and `haven:follow:NODE`. A follower confirms
 * only when it comes by the first, and the owner keeps all of those locked but the one of the node that it
 * waits for. Accounts are made on each server by its own haven-data, and never written into a binary log.
 *
 * Server numbers are drawn anew each time a server begins to lead or to follow somebody else. So no server
 * takes a foreign transaction for its own and passes it over, and a number-for-number equal position is the
 * same transaction, even where the same node has led twice. */
#pragma once

#include "data/engine.h"
#include "data/mariadb/accounts.h"
#include "data/mariadb/config.h"
#include "data/mariadb/gtid.h"
#include "data/mariadb/readiness.h"
#include "data/mariadb/tables.h"

#include <mysql.h>

#define MARIA_OWN     ".haven" /* in the data directory: what is ours; the server passes it over */
#define MARIA_CONFIRM "haven:confirm:"
#define MARIA_FOLLOW  "haven:follow:"
#define MARIA_CLONE   "haven:clone:"
#define MARIA_RELAY   "haven-relay" /* name of the relay log */
#define MARIA_PATH    (DATA_PATH + 300)

/* The recovery ID of a server's data (crash.c); "" if it has none. */
#define MARIA_RECOVERY 32
#define MARIA_RESTORED "restored-" /* begins the ID of restored data */
#define MARIA_RECOVERY_SQL                                                                                   \
        "ifnull((select table_comment from information_schema.tables"                                        \
        " where table_schema = 'mysql' and table_name = 'haven_recovery'), '')"

/* Undoes the global values that would change the results of haven's queries. Needs no privileges. */
#define MARIA_SESSION_SQL                                                                                             \
        "set session autocommit = 1, sql_mode = '', slow_query_log = 0, max_statement_time = 0, sql_big_selects = 1," \
        " sql_select_limit = 18446744073709551615, group_concat_max_len = 65536"

/* Errors of a server that cannot use its replication state. */
#define MARIA_NO_MASTER_INFO 1201
#define MARIA_RELAY_LOG_INIT 1380

/* The replication threads of this server; `set` is false when it follows nobody. */
struct maria_slave {
        bool set, io_runs, io_connected, sql_runs;
        bool drained; /* has executed all that it has received */
        bool by_gtid;
        unsigned io_error, sql_error;
        char io_text[DATA_TEXT], sql_text[DATA_TEXT];
        char host[IP_TEXT], user[64];
        uint16_t port;
        bool uses_tls, verifies;
        char ca[DATA_PATH];
        char relay_file[256];
        uint64_t relay_at;
        struct gtid_set received;
        bool received_unknown; /* the position has more domains than a set can hold */
        const char *filter;    /* name of a replication filter that is in effect; NULL: none */
        uint32_t behind_seconds;
        uint32_t delay; /* MASTER_DELAY */
};

/* What a look has seen of this node's server. */
struct maria_server {
        pid_t pid;   /* who has the data open; 0: nobody */
        bool hidden; /* somebody whose number cannot be seen from here */
        bool answers;
        bool ours;        /* runs with the options that we start it with */
        char changed[32]; /* a variable that no longer has the value that haven requires; "": none */
        bool read_only;
        bool leads; /* takes writes, or has not let go yet of those that it took */
        uint32_t number;
        struct gtid_set written, applied, all; /* its binary log; what it applied; the later of both */
        /* confirmations */
        bool enabled, holds;         /* it waits; nothing but a confirmation, or a person, ends the waiting */
        bool gave_up;                /* enabled, and waits for nothing since a timeout was over */
        uint32_t confirming_clients; /* whoever they are */
        bool foreign_confirms;       /* one of them is not the synchronous replica */
        uint32_t waiting;            /* commits that wait */
        uint64_t confirmed, alone;   /* commits, since it was enabled */
        uint64_t allowed;            /* nodes whose account for confirmations is open */
        uint64_t confirms, follows;  /* nodes that are connected by either account */
        uint64_t clone_wanted;       /* nodes that ask for a copy of the data */
        uint32_t sleeping;           /* threads that wait for room on the disk, */
        bool oversleeps;             /* which is there again */
        struct maria_slave slave;
};

/* What another node's server says, asked without waiting for it. */
struct maria_peer {
        MYSQL *sql;
        int state;  /* peer.c */
        int wanted; /* what the library waits for */
        uint64_t began, next;
        uint64_t heard; /* data_now_ms() of the last answer; 0: none on this connection */
        /* of a follower */
        struct gtid_set received;
        uint64_t written; /* transactions of our server when it was asked */
        uint32_t behind_seconds;
        bool receives;
        uint64_t connection, connected; /* its own to our server, by number, and since when it is seen */
        /* of the owner */
        bool leads, lets_confirm, narrow, asked_events, asked_end, asked_settings;
        uint64_t events_next, settings_next;
};

/* Another node's server does not let this node in. */
struct maria_refusal {
        unsigned code; /* 0: it does */
        uint64_t since;
        char text[DATA_TEXT]; /* "" until the refusal has lasted some seconds */
};

struct maria {
        struct maria_config config;
        char server[DATA_PATH];  /* program */
        char log[DATA_PATH];     /* what a server says that we start */
        char options[DATA_PATH]; /* for maria_config_filter() */
        char account[64];        /* by which we look at other servers */
        char password[33];       /* of all accounts */
        MYSQL *sql;              /* to our own server */
        MYSQL *spare;            /* replaces `sql` when the primary refuses a new connection */
        uint64_t spare_due;
        char sql_error[DATA_TEXT]; /* of the last question */
        unsigned sql_code;
        struct maria_server now;
        struct maria_peer peer[DATA_NODES_MAX];
        struct maria_refusal refusal[DATA_NODES_MAX];
        struct maria_accounts accounts;
        struct maria_readiness readiness;

        /* our own server, as long as it is the same process */
        MYSQL *lock; /* a connection that keeps all clients from writing, whatever they may; NULL: none does */
        bool pauses_writes;  /* the primary holds `lock` because of `foreign_confirms` */
        bool killed_commits; /* by strict.c, since the previous look */
        uint64_t unlocking;  /* since when it is to let go; 0: it is not */
        pid_t watched;       /* whose end wakes the loop */
        pid_t settled;       /* accounts and position were seen to */
        bool account_lacks;  /* we are not let in: the next start makes an account */
        bool keep_tail;      /* the next start keeps what was never confirmed */
        bool starts_full;    /* its disk was full since this start began */
        bool was_full;       /* somebody may still sleep in it since its disk was full */
        uint64_t since;      /* since when it starts, ends, or is being made read-only; 0: it is not */
        off_t log_from;      /* where in the log this start begins */
        unsigned failed;     /* starts in a row */
        uint64_t failed_at;  /* the last of them */
        bool damaged;        /* for its server says that the data is */

        /* leading */
        uint64_t waits;                   /* as is.waits in the last look */
        uint64_t invited[DATA_NODES_MAX]; /* when each replica was asked to acknowledge commits; or 0 */
        struct gtid_set waits_from;       /* what the server had when it began to wait for them */
        uint64_t confirmed, confirmed_at; /* progress of confirmations */
        uint64_t alone;

        /* following */
        uint8_t owner; /* whom we have been told to follow when `confirm` was tried */
        bool confirm;
        bool owner_led;        /* when it was last asked for what comes after our data */
        uint64_t began;        /* when it was last told whom to follow */
        uint32_t follows_as;   /* number of this server since it follows; 0: not known */
        struct gtid stray;     /* the last write of somebody else here */
        struct {               /* the primary's last answer; valid while its peer has `leads` */
                char *history; /* gtid_binlog_state */
                char recovery[MARIA_RECOVERY];
        } primary;
        char recovery[MARIA_RECOVERY];    /* of the data here */
        char cloned_for[MARIA_RECOVERY];  /* the primary's recovery ID that last caused a copy */
        bool primary_recovered;           /* the two IDs differ */
        char differs[DATA_TEXT];          /* why the data must be replaced; "": no reason is known */
        bool conflicts;                   /* the tables differ in a way that the binary log does not show */
        bool relay_pending;               /* the relay log has transactions that could not be applied */
        bool relay_lost;                  /* the relay log is unusable */
        bool idempotent;                  /* slave_exec_mode is IDEMPOTENT, */
        struct gtid_set idempotent_until; /* until these transactions are applied */
        bool tail_saved; /* keep.c has saved the transactions that the primary lacks since the last crash */
        bool redundant;  /* the data that the current copy replaces also exists on the primary */
        bool may_discard; /* an operator allows the next copy to delete data that is not redundant, if it needs the space */
        bool want_clone;
        struct { /* of a copy that has come; clone.c asks, peer.c takes the answer */
                uint8_t owner;
                char file[256]; /* of the owner's binary log; "": not read yet */
                uint64_t at;
                struct gtid_set position; /* as mariabackup has it, then with what the owner says */
                bool answered, known;
        } end;
        struct {                     /* a copy that the programs here could not read */
                char why[DATA_TEXT]; /* "": none */
                uint8_t owner;
                struct timespec program; /* when that was installed */
        } too_new;
        unsigned clones; /* lately */
        uint64_t cloned_at, give_next;
        unsigned sql_tries;
        uint64_t sql_tried;

        struct gtid_set on_disk; /* while no server runs: how far the data goes */
        bool on_disk_read, on_disk_known, unclean;
        struct gtid_set note_next; /* note.c */
        uint64_t noted_at;

        struct maria_tables tables; /* non-transactional ones */
        char table_names[240];
        bool tables_unknown;
        uint64_t scan_next;
};

static inline struct maria *maria_of(struct data *d)
{
        return d->own;
}

/* A delayed replica has acknowledged nothing. It must not apply its relay log early, and fetches the log again instead. */
static inline bool maria_is_delayed(struct data *d)
{
        return d->want.delay != 0 || maria_of(d)->now.slave.delay != 0;
}

/* sql.c: our own server. Nothing that is said here enters its binary log or general log. Texts pasted
 * into statements are names (text_is_name), numbers, addresses and positions; none can end a quote. */
bool maria_connect(struct data *d);
/* Another connection to our own server. NULL, with sql_error and sql_code. */
MYSQL *maria_open(struct data *d);
void maria_disconnect(struct maria *m);
/* After each look: opens or closes `spare`. */
void maria_keep_spare(struct data *d);
/* Locks out all who write, by a connection of its own: one that answers late, and is closed for that, lets nobody in.
 * Waits for what is under way, a second at most. */
bool maria_lock(struct data *d);
void maria_lock_end(struct maria *m);
/* False, with sql_error and sql_code. */
bool maria_do(struct maria *m, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* All rows, to be freed by mysql_free_result(); NULL: failed, as above. */
MYSQL_RES *maria_ask(struct maria *m, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Row by row, for what is long or may end with an error after good rows. No other question before it is
 * freed.
 */
MYSQL_RES *maria_read(struct maria *m, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Frees the result of maria_read(), which may be NULL. False if an error ended it. */
bool maria_read_end(struct maria *m, MYSQL_RES *result);
/* The first column of the first row; "" for NULL. False if there is no row. */
bool maria_ask_text(struct maria *m, const char *question, char *ret_text, size_t size);
/* Quotes a string (') or an identifier (`). False if it is too long. */
bool maria_quote(const char *name, char quote, char *to, size_t size);
/* A column of the row by name; "" for NULL and for what is not there. */
const char *maria_column(MYSQL_RES *result, MYSQL_ROW row, const char *name);

/* look.c */
void maria_look(struct data *d);
/* full.c */
void maria_look_at_room(struct data *d);
/* Whether it had to be ended: it is started anew. */
bool maria_wake(struct data *d);
/* Of one that does not answer yet: whether it waits for room, or has done so and was ended. */
bool maria_starts_asleep(struct data *d);
/* The last lines of trouble of the server that we started, and what to do about them. */
void maria_why_ended(struct data *d, char why[static DATA_TEXT]);

/* peer.c: one turn with the server of each node in `peers`; the others are hung up on. */
void maria_peers(struct data *d, uint64_t peers);
/* Whether something waits for its next answer: a follower has not shown yet that it is complete, or the owner
 * that we may confirm. */
bool maria_peer_is_awaited(const struct data *d, uint8_t node);

/* server.c: one step each. */
enum data_step maria_start(struct data *d, bool keep_tail);
/* Whether the next maria_start() only reports that the server has ended, and starts nothing. */
bool maria_start_failed(const struct data *d);
enum data_step maria_await(struct data *d); /* it runs and does not answer yet */
enum data_step maria_end(struct data *d);   /* a clean end */
void maria_kill(struct data *d);            /* as if power was lost: what nobody has confirmed stays open */
/* Accounts, and what it has received before it ended. DATA_DONE: it can follow or lead. */
enum data_step maria_settle(struct data *d);
/* A server that takes writes takes none any more; DATA_DONE: it is read-only and nobody waits in it. It stays
 * locked, against clients that may write all the same, until maria_unlock(): false, not yet. */
enum data_step maria_demote(struct data *d);
bool maria_unlock(struct data *d);
/* Disconnects all clients, and returns their number. */
unsigned maria_end_clients(struct maria *m);
uint32_t maria_number(void);
/* Without waiting for the owner, whom the server would like to tell. */
bool maria_stop_receiving(struct maria *m);

/* Executes all that comes, whatever the files leave out (replicate_do_db and its like). To be asked while it executes
 * nothing. */
bool maria_leave_nothing_out(struct maria *m);

/* relay.c */
/* Whether the replica has applied every transaction that it is known to have received. */
bool maria_relay_is_applied(const struct maria *m);
/* To be called before a statement that deletes the relay log. Invalidates the data if acknowledged transactions would
 * be lost. False, with data_text(), if that fails. */
bool maria_relay_may_discard(struct data *d);
/* Whether the error of the SQL thread concerns a table that is expected to differ: a MEMORY table, or a table that a
 * crash has affected. The thread then overlooks missing and duplicate rows until maria_relay_end_tolerance() finds that
 * it has caught up. */
bool maria_relay_tolerate(struct data *d);
void maria_relay_end_tolerance(struct maria *m);
/* What it has received and confirmed, and not executed: DATA_DONE when nothing is left. To be asked while it
 * receives nothing; it follows nobody afterwards, though it looks so. */
enum data_step maria_execute_received(struct data *d);

/* crash.c */
/* Sets on_disk, on_disk_known and unclean. */
void maria_read_files(struct data *d);
/* Updates `tables`; unless `now` is set, only if the last scan is old enough. */
void maria_scan_tables(struct data *d, bool now);
/* 0, or a negative errno: then the server must not be started. */
int maria_crash_before_start(struct data *d);
void maria_crash_after_stop(struct data *d);
/* Whether a crash may have damaged non-transactional tables. */
bool maria_tables_crashed(const struct data_settings *s);
void maria_crash_forget(const struct data_settings *s);
/* Records that the data was restored from a backup. 0 or a negative errno. */
int maria_crash_mark_restored(const struct data_settings *s);
/* Before promotion: if tables may be damaged or the data was restored, makes all replicas take a new copy. False, with sql_error. */
bool maria_crash_announce(struct data *d);

/* keep.c. The functions that return bool set data_text() when they fail. */
/* Before crash recovery truncates the binary log: saves the transactions that the primary does not have. */
bool maria_keep_tail(struct data *d);
/* Whether each change in the data is on the primary or was saved by maria_keep_tail(). The server must be stopped. */
bool maria_data_is_redundant(struct data *d);
/* Records that result for MARIA_OWN/before. */
void maria_keep_mark_redundant(const struct data_settings *s);
/* Before a copy is received: renames MARIA_OWN/before unless it is marked as redundant. */
bool maria_keep_earlier(struct data *d);
/* After the data has moved to `kept`: sets aside binary logs outside the data directory. 0 or a negative errno. */
int maria_keep_outside_logs(const struct maria_config *c, const char *kept);
bool maria_keep_relay_log(struct data *d);
bool maria_is_relay_file(const char *file);

/* events.c */
/* Rows of database, name, status at the owner. */
void maria_events_take(struct data *d, MYSQL_RES *result);
/* This server takes writes now. */
void maria_events_begin(struct data *d);

/* lead.c */
enum data_step maria_lead(struct data *d);
/* follow.c */
enum data_step maria_follow(struct data *d);
/* The step while d->want.owner has not been seen to accept writes. */
enum data_step maria_wait_for_promotion(struct data *d);

/* data.c */
enum maria_data { MARIA_NONE, MARIA_FRESH, MARIA_DATA, MARIA_FOREIGN, MARIA_UNREADABLE };
/* What lies in the data directory: nothing, a database that nobody has put anything into, data, something
 * that is no database at all. `why` for the last two. */
enum maria_data maria_data_is(const struct data_settings *s, char why[static DATA_TEXT]);
/* Whether it was made as a copy of this group's data, or led it once. */
bool maria_data_belongs(const struct data_settings *s);
int maria_data_belongs_now(const struct data_settings *s);
/* The path of `name` in MARIA_OWN. Returns `path`. */
const char *maria_own(const struct data_settings *s, const char *name, char path[static MARIA_PATH]);
/* data_copy_void(). False, with data_text(). */
bool maria_invalidate(struct data *d);
#define MARIA_TMPDIR (DATA_PATH + 48)
/* For the environment of a server: a directory of its own for temporary files, which is made. NULL: there is
 * none, and it takes the machine's. Files of options may name another. */
char *maria_tmpdir(const struct data_settings *s, char text[static MARIA_TMPDIR]);
/* A new, empty database. */
enum data_step maria_create(struct data *d);
/* clone.c */
/* Replaces the data by the owner's; what was there is kept in MARIA_OWN/before. */
enum data_step maria_clone(struct data *d, const char *why);
/* At the begin: goes on with a replacement that was interrupted. */
int maria_clone_resume(struct data *d);
/* MARIA_OWN/new becomes the data; what was there is moved to MARIA_OWN/`name`. 0, or a negative errno and
 * data_text(). */
int maria_take_new(struct data *d, const char *name);
/* Whether the data is a copy whose position has not been set in the server yet. */
bool maria_clone_is_fresh(const struct data_settings *s);
/* That position. False if it cannot be read. */
bool maria_clone_position(const struct data_settings *s, struct gtid_set *ret_position);
void maria_clone_settled(const struct data_settings *s);

/* Whether an earlier haven made it by MariaDB 11.1 or later, and did not find where it ends: what the owner had written before
 * was executed once more. */
bool maria_clone_is_doubtful(const struct data_settings *s);
/* The owner gives copies to who asks. */
void maria_give_copies(struct data *d);
