/* What a type of problem means. Each type is defined once, by its entry in problems.def. */
#pragma once

/* These values are sent to other nodes, so they must not change. */
enum problem_severity { SEVERITY_WARNING, SEVERITY_REDUNDANCY_LOST, SEVERITY_SERVICE_DOWN };

/* The effect on placement and on the forecast of a failover. A problem without a group affects every group. */
enum problem_effect {
        EFFECT_NO_EFFECT,
        EFFECT_UNFIT,         /* A start on the node would probably fail, but a running group stays. */
        EFFECT_UNFIT_AT_ONCE, /* Likewise, but the source ranks the node itself, without a delay. */
        /* The next three apply only if the source sets `disqualifies` in the problem. */
        EFFECT_MAY_BE_UNFIT,
        EFFECT_CUT_OFF,  /* The node serves no clients, so a running group leaves too. */
        EFFECT_NO_ROUTE, /* The node serves only some clients, so a running group leaves too. */
        /* A failover to the node fails, or to any node if the problem names none. A switchover can work. */
        EFFECT_NO_FAILOVER,
        EFFECT_NO_VOTE,    /* A failover fails if it needs the arbiter. */
        EFFECT_NO_FENCING, /* A failover fails if it needs fencing. */
        EFFECT_UNVERIFIED, /* Nothing shows whether the node could take over. */
        EFFECT_LOSES_DATA, /* A failover leaves data behind. */
};

/* The incident to which a problem belongs (haven-alerts(7)). */
enum problem_incident {
        INCIDENT_SEPARATE,      /* Its own, with the notifications `problem` and `resolved`. */
        INCIDENT_GROUP_DOWN,    /* The failure of its group. */
        INCIDENT_INSTANCE_DOWN, /* Likewise if the group runs everywhere, and otherwise separate. */
        INCIDENT_NODE_DETACHED, /* The failure of its node, whose groups keep running. */
        /* The next four explain other problems that begin at about the same time. */
        INCIDENT_NODE_DOWN,
        INCIDENT_NODE_CHECK_DOWN,
        INCIDENT_INTERFACE_DOWN,
        INCIDENT_NETWORK_DOWN,
        INCIDENT_DISK_DOWN,
        INCIDENT_SERVER_DOWN, /* A real server or a virtual service. */
        INCIDENT_QUORUM_LOST,
        INCIDENT_OF_WATCH, /* None, because a watch has its own incidents. */
};

/* What keeps a problem unannounced for a limited time. Each value includes the first. */
enum problem_excuse {
        /* Maintenance of its group. Unless clients are affected, also a standby or shutdown of its node. */
        EXCUSE_PLANNED_WORK,
        EXCUSE_FIRST_START,     /* The nodes of a new cluster do not all run and have the data yet. */
        EXCUSE_ANY_STANDBY,     /* That, or work on any node of its group. */
        EXCUSE_WHOLE_STANDBY,   /* A standby of its node, for the whole duration that was given. */
        EXCUSE_WITNESS_REBOOT,  /* The witness might be rebooting. */
        EXCUSE_OWN_DURATION,    /* The problem is the maintenance itself. */
        EXCUSE_UNFINISHED_WORK, /* The problem appears between two steps of an operator's routine work. */
        EXCUSE_NEW_NODE,        /* Its node has never joined. */
        EXCUSE_NEW_GROUP,       /* Its group has never run. */
        EXCUSE_NEW_CLUSTER,     /* This node has never joined. */
};

/* The helper program that may report a problem by its code. */
enum problem_helper {
        PROBLEM_HELPER_NONE,
        PROBLEM_HELPER_INSPECT,
        PROBLEM_HELPER_MIRROR,
        PROBLEM_HELPER_STORAGE
};

struct problem_type {
        const char *code;
        enum problem_severity severity;
        enum problem_effect effect;
        enum problem_incident incident;
        enum problem_excuse excuse;
        enum problem_helper helper;
        int delay_s; /* Seconds for which the condition must last before the problem counts as confirmed. */
        /* The condition is a lack of information, such as a missing check result. The cluster does not count
 * as healthy while it lasts, even before the problem is confirmed. */
        bool unknown;
        bool names_subject; /* The cause names the group or the node, so a message need not add it. */
        bool lacks_network; /* The node cannot probe other hosts. */
        /* The types that explain this one, with the best explanation first and NULL last, or NULL. They must
 * not form a cycle. A problem whose own remedy can end an outage has none. */
        const struct problem_type *const *causes;
        const char *remedy;
};

/* All types, sorted by code, and then NULL. */
extern const struct problem_type *const problem_types[];
/* In `causes`: any problem that keeps a node from starting the group. */
extern const struct problem_type problem_any_unfit;

/* Returns the type with this code. An unknown code, which another release can send, has a type with an empty
 * code and the first value of each column. */
const struct problem_type *problem_type_of(const char *code);
/* Returns whether a problem of the type makes its node unfit, unless the source decides otherwise. */
bool problem_type_disqualifies(const struct problem_type *type);
