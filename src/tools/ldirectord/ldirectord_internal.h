/* Declarations shared by the files of haven-ldirectord, a drop-in replacement for ldirectord that runs
 * haven's director without a cluster.
 *
 * main.c          the command line, and the commands that control the running daemon
 * daemon.c        the daemon: the director, its configuration file, and signals
 * log.c           the log and the monitor files, in ldirectord's format
 * mail_alerts.c   the mails that the configuration requests
 * havend_query.c  detects whether a director in havend uses the same file */
#pragma once

#include "director/director.h"
#include "director/ldirectord/parser.h"

#include <stdio.h>

#define LDIRECTORD_PATH_SIZE 256

struct ldirectord_instance {
        char config[LDIRECTORD_PATH_SIZE]; /* absolute path of the configuration file */
        char name[64]; /* the configuration file's base name, used in the pid file's name and in the log */
        char pid_path[LDIRECTORD_PATH_SIZE];
        bool debug;                  /* -d: run in the foreground and log to standard error */
        struct ldirectord_file file; /* the parsed file */
        /* the virtual services, real servers and checks derived from the file; emptied when the load balancer
         * takes ownership of them */
        struct director_plan plan;
        uint32_t digest; /* hash of the configuration file's contents, used to detect changes */
};

/* Reads the configuration file, and replaces `file`, `plan` and `digest`. Returns 0, or -EINVAL with nothing
 * changed. Errors go to standard error if `to_stderr` is set, and otherwise to the log. */
int ldirectord_load_config(struct ldirectord_instance *instance, bool to_stderr);
/* Returns a hash of the configuration file's current contents, or 0 if the file is unreadable. */
uint32_t ldirectord_config_digest(const struct ldirectord_instance *instance);
/* Runs the daemon, and returns its exit status. `ready` is a pipe to the parent process, or -1. One byte is
 * written to the pipe after the first attempt to set up the kernel's IPVS table. */
int ldirectord_run_daemon(struct ldirectord_instance *instance, int ready);
/* Removes this daemon's pid file once it no longer manages the IPVS table. A new daemon can then start, even
 * while this one is still delivering mail. */
void ldirectord_remove_pid_file(const struct ldirectord_instance *instance);
/* Runs haven-ldirectord with a `command` such as "start" for another configuration file, which an `execute`
 * line names, and waits for it. Returns its exit status, or a nonzero value if it could not run. */
int ldirectord_run_child_instance(const char *config, const char *command);
void ldirectord_run_child_instances(const struct ldirectord_file *f, const char *command);

/* --- log.c --- */

/* Selects the log destination: standard error with `debug`, standard output if ldirectord.cf has the
 * directive `supervised`, and otherwise the file or syslog facility that `logfile` names. Must be called
 * again after each ldirectord_load_config(). */
void ldirectord_log_open(const struct ldirectord_instance *instance);
void ldirectord_log(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Flushes the lines that are buffered for the log file. Must be called before the process waits, forks or
 * exits. */
void ldirectord_log_flush(void);
/* Buffer size for a log message about a change to the IPVS table, such as "Added real server: 192.0.2.11:80
 * (192.0.2.240:80) (Weight set to 1)". */
#define LDIRECTORD_CHANGE_TEXT_SIZE 256
const char *ldirectord_format_table_change(const struct lb_change *c, const struct director_plan *p,
                                           const char *tag, char text[static LDIRECTORD_CHANGE_TEXT_SIZE]);
/* Returns true if the IPVS table change `c` concerns the virtual service's fallback server, which is used
 * when no real server is up. */
bool ldirectord_is_fallback_change(const struct lb_change *c, const struct director_plan *p);
/* Formats a service as ldirectord does: "192.0.2.240:80", or "7" for a firewall mark. */
const char *ldirectord_format_service(const struct lb_service_key *k,
                                      char text[static SERVICE_KEY_TEXT_SIZE]);

/* Appends a line with the result of the server's check to the service's `monitorfile`. */
void ldirectord_write_monitor_file(const struct ldirectord_service *service,
                                   const struct plan_server *planned, const struct check_result *result);

/* --- mail_alerts.c --- */

enum ldirectord_state { LDIRECTORD_STARTING, LDIRECTORD_RUNNING, LDIRECTORD_STOPPING, LDIRECTORD_RELOADING };

/* Sends a mail to the recipients of service `service` when the IPVS table change `c` adds, removes or updates one
 * of its servers. A mere change of weight causes no mail. A server that goes down is also recorded for the
 * reminders of ldirectord_mail_reminders(), until it recovers or is removed from the file. */
void ldirectord_mail_server_change(uv_loop_t *loop, const struct ldirectord_file *f,
                                   const struct ldirectord_service *service, enum ldirectord_state state,
                                   const struct lb_change *c, bool fallback, const char *subject);
/* Sends one mail about a real server that has been down from the start. Such a server is never removed from
 * the IPVS table, so ldirectord_mail_server_change() does not report it. */
void ldirectord_mail_initially_down(uv_loop_t *loop, const struct ldirectord_file *f,
                                    const struct ldirectord_service *service, enum ldirectord_state state,
                                    const struct real_server *server);
/* Sends reminder mails about real servers that are still down, at the interval `emailalertfreq`. Must be
 * called periodically. */
void ldirectord_mail_reminders(uv_loop_t *loop, const struct ldirectord_file *f, enum ldirectord_state state);

#define SENDMAIL_PATH "/usr/sbin/sendmail"

/* Tells the queue that the daemon is exiting. From then on, one failed delivery discards the remaining
 * mails. */
void ldirectord_mail_shutdown(void);

/* --- havend_query.c --- */

enum havend_config_usage {
        HAVEND_USAGE_NONE,
        /* A load balancer in havend uses this ldirectord.cf, but has nothing in the kernel's IPVS table,
         * because its group is stopped or never runs on this node. */
        HAVEND_USAGE_STOPPED,
        /* A standby load balancer in havend uses this ldirectord.cf, and has preloaded the kernel's IPVS
         * table. */
        HAVEND_USAGE_STANDBY,
        HAVEND_USAGE_ACTIVE,
        HAVEND_USAGE_UNKNOWN /* havend is running, but gave no answer */
};
/* Asks the local havend whether one of its directors (load balancers) uses the ldirectord file `config`.
 * `who` receives the director's description, such as "director web of group shop", or havend's error message
 * if there is one. */
enum havend_config_usage ldirectord_query_havend_config_use(const char *config, char who[static 128]);
/* Returns whether havend is running on this machine. This test is cheap. */
bool ldirectord_is_havend_running(void);
