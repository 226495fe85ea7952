/* pg.h - what the files of the PostgreSQL engine share.
 *
 * Every start is a start as a follower: standby.signal is there before each, and again as soon as a promotion
 * has removed it. So neither a reboot, nor systemd's own unit, nor PostgreSQL's own restart after a crash of
 * one process brings up a server that takes writes. Our settings lie in postgresql.auto.conf, which is read
 * last: the user's own files stay as they are, and a server that somebody else starts runs with them, too. */
#pragma once

#include "data/engine.h"

#include <libpq-fe.h>

#define PG_VERSION_LEAST 13
#define PG_ROLE          "haven_replica"
#define PG_STANDBY_NAME  "haven-" /* and the node's name: application_name of a follower */
#define PG_SLOT_NAME     "haven_"
#define PG_HBA_FILE      "haven_hba.conf"
#define PG_NOBODY        "FIRST 1 (\"-\")" /* while nobody has said whom to wait for, nothing is acknowledged */
#define PG_SAID          2048

/* Where things are. */
struct pg_place {
        int version;                 /* 15; 0: no data and no programs */
        char programs[DATA_PATH];    /* "": none found */
        char config[DATA_PATH + 32]; /* "": none */
        char log[DATA_PATH + 64];
        char passfile[DATA_PATH + 32];
};

/* What pg_controldata says of a server that does not run. */
struct pg_control {
        bool known;
        uint64_t system; /* identifier */
        uint32_t next_oid;
        uint64_t checkpoint;
        uint32_t timeline; /* of that */
        uint64_t least;    /* how far it has to recover before it is whole; 0: it is, or by its own log */
        uint32_t least_timeline;
        bool in_production; /* was written when it ended, and did not end cleanly */
        uint32_t connections, workers, senders, prepared, locks;
        bool wal_minimal;
};

/* From postmaster.pid. */
struct pg_running {
        pid_t pid;      /* 0: no server runs on this directory */
        bool leftovers; /* no server, but processes of one */
        uint16_t port;
        char socket[DATA_PATH]; /* directory */
};

/* The last look. */
struct pg_seen {
        bool up;        /* has answered */
        bool recovery;  /* follows, or follows nobody */
        bool ours;      /* runs with our settings */
        bool exhausted; /* has replayed all that it has, and waits for more */
        bool streams;
        char from[64];      /* whom: address */
        uint64_t silent_ms; /* since when it has said nothing */
        uint64_t position, replayed;
        bool whole; /* no record is half written */
        char names[4096], conninfo[2048], started[40];
};

struct pg {
        struct pg_place place;
        struct pg_control control; /* known only while no server runs */
        uint16_t port;             /* by the user's files; 0: not asked yet */
        uint64_t system;           /* identifier of the one that runs; 0: not asked yet */
        struct pg_running running;
        struct pg_seen seen;
        PGconn *conn; /* to our server, NULL: none */
        PGconn *side; /* for what takes long: a checkpoint */
        bool side_proves;

        uint8_t start_owner;  /* whom it was started to follow */
        uint64_t start_began; /* when the server was started, data_now_ms(); 0: not by us, or seen up since */
        off_t log_before;     /* size of its log then */
        pid_t stopping;       /* was told to end, */
        uint64_t stop_began, flush_began; /* then; and to write out its pages before that, 0: not yet */
        int starts_failed;

        /* Whom the server waits for (wait.c). */
        bool defined;                   /* it is proven that sessions look at the list at all */
        uint64_t asked;                 /* by the last list that was wanted here; */
        bool asked_any;                 /* there was one */
        uint64_t waits;                 /* in force */
        char proven[4096];              /* the list that every sender of WAL has read */
        uint64_t since[DATA_NODES_MAX]; /* position that a follower must have confirmed to be complete */
        uint64_t heard[DATA_NODES_MAX]; /* when it last confirmed something */
        char reply[DATA_NODES_MAX][48];

        /* What the note in the memory holds. */
        uint64_t position;
        bool replacing; /* a rewind has begun and not ended: what is there cannot be started */
        char defined_for[40];

        uint64_t mark, mark_at; /* what had been received at that time, and is replayed later */
        uint64_t position_saved, position_next;
        bool position_proven;
        bool prepared;       /* leader: role, slots, checkpoint are seen to */
        char careless[192];  /* a setting of the user's by which acknowledged writes can be lost */
        char sorting[256];   /* why texts are not sorted here as in the indexes; "": they are */
        bool restart;        /* the server has to end first */
        char why[DATA_TEXT]; /* it cannot be asked */
        uint64_t house_due, ask_due;
        uint64_t house_from;    /* before, what can wait does: it has just begun to lead */
        uint64_t hurries_until; /* then the user's wal_init_zero counts again; UINT64_MAX: it does */
        bool marked;            /* as it was when the server last ran */
        bool was_marked;  /* the data that has gone back counted, and does again as soon as it is whole */
        bool diverged;    /* has to go back before it can follow */
        bool worthless;   /* the owner has all that this data has */
        bool needs_clone; /* cannot follow as it is, nor go back */
        bool lacks_room;  /* for a copy beside */
        bool swapping;    /* the new copy is whole, and is put into its place */
        uint8_t copied_from;
        uint64_t last_position; /* of the server that ran last */
};

static inline struct pg *pg_of(const struct data *d)
{
        return d->own;
}

/* Whether there is somebody else to follow. */
static inline bool pg_has_owner(const struct data *d)
{
        return d->want.goal == DATA_FOLLOW && d->want.owner != DATA_NOBODY &&
               d->want.owner != d->settings.self;
}

/* sql.c. Everything is bounded by `ms`. */
struct pg_option {
        const char *name, *value;
};
/* While something can be read there, waits end at once: for what is asked of another machine, while the core
 * may want something else. -1: nothing does so. */
void pg_interrupt_by(int fd);
/* Ends with a NULL name. NULL, and `why` says it. */
PGconn *pg_connect(const struct pg_option *options, uint32_t ms, char *why, size_t why_size);
#define PG_SIMPLE (-1) /* for `n`: by the protocol that a replication connection knows */
/* NULL: no answer in time, or an error; PQerrorMessage() says which, and `state` (may be NULL) its SQLSTATE.
 */
PGresult *pg_ask(PGconn *conn, uint32_t ms, const char *sql, int n, const char *const *values, char state[6]);
bool pg_do(PGconn *conn, uint32_t ms, const char *sql);
const char *pg_value(const PGresult *result, int row, int column); /* "" for null */
uint64_t pg_number(const PGresult *result, int row, int column);
/* The first line of an error, without "ERROR:  ". */
void pg_reason(const PGconn *conn, char *to, size_t size);
/* name='value' for a connection string; backslashes and quotes are quoted. */
void pg_conninfo_add(char *to, size_t size, const char *name, const char *value);

/* place.c */
void pg_place_find(struct data *d);
/* Says why if the programs that were found are none for the data here. */
bool pg_programs_fit(struct data *d);
void pg_control_read(struct data *d);
void pg_running_read(struct data *d);
bool pg_has_data(const struct data *d);
/* What is there is neither data nor nothing: an errno, ENOTEMPTY for something else; 0: it is one of both. */
int pg_data_error(const struct data *d);
/* The same in words, for a step: true when it has to end there. */
bool pg_data_refuses(struct data *d);
/* A server that was made and never used: no object was ever created by anybody. */
bool pg_is_fresh(const struct data *d);
/* Runs a program and keeps what it says on standard output. False: it failed, or took longer. */
bool pg_capture(char *const argv[], char *to, size_t size, uint32_t ms);

/* settings.c */
/* Writes what a start needs: postgresql.auto.conf, the host based authentication, the password file,
 * standby.signal. False: data_text() says why. */
bool pg_settings_write(struct data *d);
/* The user's pg_hba.conf has changed: writes ours anew. Whether it did. */
bool pg_hba_follow(struct data *d);
/* Copies a line of pg_hba.conf; names of files that are relative to its directory become absolute. */
void pg_hba_line(const char *line, const char *directory, char *to, size_t size);
bool pg_signal_write(const struct data *d); /* standby.signal, on disk */
bool pg_passfile_write(struct data *d);

/* server.c */
enum data_step pg_start(struct data *d); /* as a follower; AGAIN until it answers */
enum data_step pg_stop(struct data *d);  /* AGAIN until it is gone, DONE then */
/* Of one that was told to: it serves nobody any more, though it may still be there. */
bool pg_has_ended(const struct data *d);
/* A setting in postgresql.auto.conf, and a reload. */
bool pg_set(struct data *d, const char *name, const char *value);

/* wait.c */
/* The list for these nodes; NOBODY for a follower. Its order differs from the present one's in each place, so
 * that the priorities show which sender of WAL has read it. */
void pg_wait_list(const struct data *d, uint64_t nodes, char *to, size_t size);
uint64_t pg_wait_nodes(const struct data *d, const char *list);
/* Fills waits, complete, answers and the followers of d->is. */
void pg_wait_look(struct data *d);
/* Ends the connections of followers that are silent: before a stop. */
void pg_wait_give_up(struct data *d);
/* Beside the loop; `proves`: that commits look at the list, which was empty before. */
void pg_checkpoint(struct data *d, bool proves);
/* Sees to it that the server waits for `nodes`. True: in force. */
bool pg_wait_set(struct data *d, uint64_t nodes);

/* owner.c: what a follower finds out from the owner. */
PGconn *pg_owner_connect(struct data *d, bool replication, char *why, size_t why_size);
void pg_owner_conninfo(const struct data *d, char *to, size_t size);
enum pg_verdict {
        PG_OWNER_SILENT,  /* cannot be asked now; data_text() says why */
        PG_OWNER_NOT_YET, /* does not lead yet, or has not written down that it does */
        PG_CAN_FOLLOW,    /* would send what we need */
        PG_HAS_DIVERGED,  /* we have what it has not */
        PG_LOG_IS_GONE,   /* it no longer has what we need */
        PG_IS_ANOTHER,    /* is of another database system */
};
enum pg_verdict pg_owner_judge(struct data *d);
/* For one that does not start since it knows the owner's history already, and has itself gone another way before
 * its last checkpoint: forgets what it knows, so that it can start, and then go back. Whether it was so. */
bool pg_owner_forget(struct data *d);

/* clone.c */
/* A new copy, made beside the old one; a server is ended only to put it into its place. DONE: it is there. */
enum data_step pg_clone(struct data *d);
/* Back to where the histories part. DONE: can follow. A clone comes next when that is not possible. */
enum data_step pg_rewind(struct data *d);
/* Ends a copying that nobody wants any more. False: something has to come to its end first. */
bool pg_clone_end(struct data *d);

/* slots.c: places in the log that the server keeps for its followers, on all nodes: whoever leads next has
 * them at once. One of a follower keeps nothing. */
void pg_slot_name(const struct data *d, uint8_t node, char *to, size_t size);
void pg_slots_keep(struct data *d);

/* lead.c */
enum data_step pg_lead(struct data *d);
void pg_careless_find(struct data *d);

/* postgresql.c */
void pg_note_write(struct data *d);
void pg_disconnect(struct data *d);
