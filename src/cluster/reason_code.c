/* The names of the codes in reason_code.h, as they appear in JSON output.
 *
 * `make reference` copies the comments into docs/events-and-metrics.md. A code has one description for each
 * of its uses, which begins with the tag of its table: "@event KIND:", "@notice:", "@node:", "@group:",
 * "@eligibility:", "@quorum:" or "@arbiter:". That of a node or a group can end with "Remedy: ...". */
#include "cluster/reason_code.h"

static const char *const code_names[CODE_COUNT] = {
        [CODE_NONE] = "",
        /* Manual: @event node-up: Heartbeats pass in both directions between this node and the named node. */
        [CODE_NODE_ONLINE] = "node-online",
        /* Manual: @event node-down: No heartbeat has arrived on any link within the failure timeout.
         * @node: No heartbeat has arrived within the failure timeout. Remedy: Check the node's power,
         * havend and the network. */
        [CODE_NODE_UNREACHABLE] = "node-unreachable",
        /* Manual: @event node-down: havend was stopped cleanly on the node.
         * @node: havend was stopped cleanly. Remedy: Start havend on the node. */
        [CODE_NODE_LEFT] = "node-left",
        /* Manual: @event node-down: havend was restarted on the named node, and has not yet received a
         * heartbeat from this node. */
        [CODE_NODE_RESTARTED] = "node-restarted",
        /* Manual: @event node-down: Heartbeats arrive from the node, but that node receives no heartbeats
         * from this node.
         * @node: The node does not receive this node's heartbeats. Remedy: Check the firewalls. */
        [CODE_NODE_ONE_WAY] = "node-one-way",
        /* Manual: @event link: One link has carried no heartbeat for longer than the warning threshold
         * (`warn`). */
        [CODE_LINK_LATE] = "link-late",
        /* Manual: @event link: The link carries heartbeats again. */
        [CODE_LINK_UP] = "link-up",
        /* Manual: @event link: The node's heartbeats are rejected because it uses a different cluster key.
         * @node: The node uses a different cluster key. Remedy: Make the key file identical on all nodes. */
        [CODE_KEY_MISMATCH] = "key-mismatch",
        /* Manual: @event link: The node's heartbeats are rejected because it is configured with a
         * different cluster name.
         * @node: The node uses a different cluster name. Remedy: Make the configuration identical on all
         * nodes. */
        [CODE_CLUSTER_MISMATCH] = "cluster-mismatch",
        /* Manual: @event link: The sum of the `penalty` settings of this node's failing health checks has
         * changed. The higher the sum, the less the node is preferred for all groups. */
        [CODE_NODE_PENALTY] = "node-penalty",
        /* Manual: @event link: This node can run the group again. */
        [CODE_GROUP_ELIGIBLE] = "group-eligible",
        /* Manual: @event link: This node is not eligible to run the group, or will run it only if no
         * better node is available. */
        [CODE_GROUP_INELIGIBLE] = "group-ineligible",
        /* Manual: @event leader: This node has become the cluster leader. */
        [CODE_LEADER_ELECTED] = "leader-elected",
        /* Manual: @event leader: This node is no longer the cluster leader. */
        [CODE_LEADER_STEPPED_DOWN] = "leader-stepped-down",
        /* Manual: @event leader: The leader has resigned, and an election follows. */
        [CODE_LEADER_RESIGNED] = "leader-resigned",
        /* Manual: @event quorum-lost: The leader did not receive responses from a majority of the voters
         * in time, so it has lost quorum. */
        [CODE_QUORUM_LOST] = "quorum-lost",
        /* Manual: @event quorum: A majority responds to the leader again. */
        [CODE_QUORUM_RESTORED] = "quorum-restored",
        /* Manual: @event quorum: An operator has confirmed that all missing nodes are off, and the remaining
         * nodes continue without their votes. */
        [CODE_QUORUM_FORCED] = "quorum-forced",
        /* Manual: @event quorum: The arbiter has given this node the vote that it needs for quorum. */
        [CODE_ARBITER_VOTE_GRANTED] = "arbiter-vote-granted",
        /* Manual: @event quorum: The arbiter refuses its vote to this node. */
        [CODE_ARBITER_VOTE_DENIED] = "arbiter-vote-denied",
        /* Manual: @event quorum: The arbiter does not respond.
         * @arbiter: The arbiter does not respond. */
        [CODE_ARBITER_UNREACHABLE] = "arbiter-unreachable",
        /* Manual: @event quorum: The arbiter responds again. */
        [CODE_ARBITER_REACHABLE] = "arbiter-reachable",
        /* Manual: @event quorum: The arbiter has lost its record of earlier votes. It cannot vote until
         * the cluster leader accepts it as a voter again, which is automatic.
         * @arbiter: The arbiter has lost its record of earlier votes. */
        [CODE_ARBITER_STATE_LOST] = "arbiter-state-lost",
        /* Manual: @event quorum: The arbiter reports an older record of votes than it did before, for
         * example because it was restored from a backup.
         * @arbiter: The arbiter reports an older record of votes than it did before. */
        [CODE_ARBITER_STATE_OUTDATED] = "arbiter-state-outdated",
        /* Manual: @event quorum: The arbiter is allowed to vote again. */
        [CODE_ARBITER_READMITTED] = "arbiter-readmitted",
        /* Manual: @event lease-lost: This node's lease was not renewed, so the node stops or
         * [freezes](disturbances.md) its groups. */
        [CODE_LEASE_EXPIRED] = "lease-expired",
        /* Manual: @event paused: haven was paused on this node for longer than the failure timeout, for
         * example because the machine hung. */
        [CODE_NODE_PAUSED] = "node-paused",
        /* Manual: @event held: haven itself was so busy that it sent heartbeats late. The delay was more
         * than a quarter of the lease. */
        [CODE_HEARTBEATS_DELAYED] = "heartbeats-delayed",
        /* Manual: @event timing: Auto-tuning has adjusted the heartbeat interval and the failure timeout. */
        [CODE_TIMING_TUNED] = "timing-tuned",
        /* Manual: @event group-moved: The leader has assigned the group to a node, or has decided that no
         * node runs the group. */
        [CODE_GROUP_ASSIGNED] = "group-assigned",
        /* Manual: @event group-moved: The node that ran the group is unreachable, and its lease has
         * expired. The group can now be assigned to another node. */
        [CODE_FAILOVER] = "failover",
        /* Manual: @event group-moved: The target node could not take the group, so the group stays on its
         * current node. */
        [CODE_MOVE_CANCELED] = "move-canceled",
        /* Manual: @event group-moved: A live migration has begun.
         * @group: A live migration is in progress. */
        [CODE_MIGRATING] = "migrating",
        /* Manual: @event group-moved: The resource was migrated without a restart. */
        [CODE_MIGRATED] = "migrated",
        /* Manual: @event group-moved: A live migration has failed. The text says whether the resource
         * keeps running or is restarted. */
        [CODE_MIGRATION_FAILED] = "migration-failed",
        /* Manual: @event group-started: The group has started on this node. The event has the JSON member
         * `epoch`. */
        [CODE_GROUP_STARTED] = "group-started",
        /* Manual: @event group-stopped: The group has stopped on this node. */
        [CODE_GROUP_STOPPED] = "group-stopped",
        /* Manual: @event group-stopped: This node has lost its network or its lease. The node removes the
         * group's virtual IPs and freezes its processes.
         * @group: The group is frozen, and its node is waiting for permission to resume it. */
        [CODE_GROUP_FROZEN] = "group-frozen",
        /* Manual: @event group-started: The group was frozen, and continues on this node without a
         * restart. The JSON member `epoch` has the same value as before. */
        [CODE_GROUP_RESUMED] = "group-resumed",
        /* Manual: @event group-stopped: This node could not freeze the group or keep it frozen, so it
         * stops the group. */
        [CODE_FREEZE_FAILED] = "freeze-failed",
        /* Manual: @event group-moved: The group's previous node had frozen the group, and is reachable
         * again before another node has finished starting the group. The group therefore resumes on the
         * previous node. */
        [CODE_FAILOVER_CANCELED] = "failover-canceled",
        /* Manual: @group: The node that runs the group is unreachable, and the cluster waits for that node
         * (setting `failover-delay`). Remedy: Run `haven move` to fail over now. */
        [CODE_FAILOVER_DELAYED] = "failover-delayed",
        /* Manual: @group: The group stops or moves when the programs started by `haven run` have exited.
         * @event group-waits: The group is waiting for the programs started by `haven run` to exit before it
         * stops. */
        [CODE_WAITING_FOR_PROGRAMS] = "waiting-for-programs",
        /* Manual: @event group-waits: A start, stop or move of the group has waited for a second. The text has the
 * reason and the time limit. */
        [CODE_WAITING] = "waiting",
        /* Manual: @event group-broken: A resource or a health check of the group has failed on this node.
         * The text says whether haven attempts a restart. */
        [CODE_RESOURCE_FAILED] = "resource-failed",
        /* Manual: @event group-restarted: The group was restarted on the same node. */
        [CODE_GROUP_RESTARTED] = "group-restarted",
        /* Manual: @event group-failed: The group could not start on this node. The text gives the cause. */
        [CODE_START_FAILED] = "start-failed",
        /* Manual: @event group-failed: The group failed on this node, and has reached its restart limit.
         * The text gives the cause. */
        [CODE_RUN_FAILED] = "run-failed",
        /* Manual: @event group-failed: The primary database server has exited, or haven has killed it
         * because it hung, or a mirror has refused its promotion. A node with an up-to-date copy becomes the
         * primary.
         * @eligibility: The database server has just exited or become read-only on the node. */
        [CODE_PRIMARY_EXITED] = "primary-exited",
        /* Manual: @event group-failed: The group has failed on a node, which is now its last choice until
         * you run `haven clear`.
         * @group: The group has failed on all nodes that could run it. For a group with `everywhere =
         * yes`, a failure on one node is enough for this code. Remedy: Fix the cause. `haven clear` tries
         * again at once.
         * @eligibility: The group has failed on the node. */
        [CODE_MARKED_FAILED] = "marked-failed",
        /* Manual: @event group-failed: The nodes' configuration files have different values for the
         * group's `everywhere` setting. */
        [CODE_EVERYWHERE_MISMATCH] = "everywhere-mismatch",
        /* Manual: @event group-blocked: The group could not be stopped, so it is not started elsewhere.
         * @group: The group could not be stopped. Remedy: Stop the resource manually. */
        [CODE_STOP_FAILED] = "stop-failed",
        /* Manual: @event group-blocked: The node that last ran the group has not confirmed that it stopped
         * the group.
         * @group: The node that last ran the group has not confirmed that it stopped the group. Remedy:
         * Start that node, fence it, or run `haven confirm-off`. */
        [CODE_RELEASE_UNCONFIRMED] = "release-unconfirmed",
        /* Manual: @event group-blocked: The group's `everywhere` setting was turned off. The group must
         * stop on all nodes before it starts on one.
         * @group: The group's `everywhere` setting was turned off, and a node might still be running the
         * group. Remedy: Start that node, or remove it and run `haven confirm-off`. */
        [CODE_LEAVING_EVERYWHERE] = "leaving-everywhere",
        /* Manual: @event group-blocked: The named node could not be powered off.
         * @node: The node could not be powered off. Only the leader reports this code. Remedy: Repair the
         * fence device, or power the node off and run `haven confirm-off`. */
        [CODE_FENCE_FAILED] = "fence-failed",
        /* Manual: @event group-blocked: haven has reached the limit of attempts to fence the named node,
         * and no longer retries automatically. */
        [CODE_FENCE_LIMIT] = "fence-limit",
        /* Manual: @event group-blocked: The cluster state that the nodes share has reached its size limit,
         * so the group cannot be added to it. */
        [CODE_STATE_FULL] = "state-full",
        /* Manual: @event group-blocked: A group that is no longer in the configuration still runs on this
         * node.
         * @group: The node that last ran the group no longer has the group in its configuration. Remedy:
         * Add the group to that node's configuration, and reload.
         * @eligibility: The group is not in the node's configuration. */
        [CODE_GROUP_NOT_CONFIGURED] = "group-not-configured",
        /* Manual: @event split: Another host uses a virtual IP of the group.
         * @group: Another host uses a virtual IP of the group. Remedy: Remove the address from that host.
         * @eligibility: The node found another host using a virtual IP of the group. */
        [CODE_ADDRESS_CONFLICT] = "address-conflict",
        /* Manual: @event split: A network partition has ended. Both sides had a leader during the
         * partition. */
        [CODE_SPLIT_HEALED] = "split-healed",
        /* Manual: @event split: A node that was reported to be powered off is still sending heartbeats. */
        [CODE_FENCED_NODE_ALIVE] = "fenced-node-alive",
        /* Manual: @event fence: The node is being fenced.
         * @node: The node is being fenced. */
        [CODE_FENCE_STARTED] = "fence-started",
        /* Manual: @event fence: The fence device confirms that the node is off. */
        [CODE_FENCE_SUCCEEDED] = "fence-succeeded",
        /* Manual: @event fence: The event reports the state of a node after fencing, for example powered
         * on again or cut off from its storage. The event is also recorded when a node obtains access to
         * its storage (unfencing) or loses that access. */
        [CODE_FENCE_OUTCOME] = "fence-outcome",
        /* Manual: @event fence: An operator has confirmed that the node is off. */
        [CODE_CONFIRMED_OFF] = "confirmed-off",
        /* Manual: @event fence: This node resets itself because a group could not be stopped. */
        [CODE_SELF_RESET] = "self-reset",
        /* Manual: @event fence: This node resets itself because it has received a poison pill. */
        [CODE_POISON_PILL] = "poison-pill",
        /* Manual: @event watchdog: The watchdog of this node is armed. */
        [CODE_WATCHDOG_ARMED] = "watchdog-armed",
        /* Manual: @event watchdog: The watchdog is not armed, or would be disarmed if havend were killed. */
        [CODE_WATCHDOG_UNRELIABLE] = "watchdog-unreliable",
        /* Manual: @event disk-down: The node cannot write its persistent state, and therefore cannot vote.
         * @node: The node cannot write its persistent state. Remedy: Free space on the disk, or repair it. */
        [CODE_STATE_UNWRITABLE] = "state-unwritable",
        /* Manual: @event disk-up: The node can write its persistent state again. */
        [CODE_STATE_WRITABLE] = "state-writable",
        /* Manual: @event member: haven-core was restarted. Running groups are not affected. */
        [CODE_CORE_RESTARTED] = "core-restarted",
        /* Manual: @event member: This node has no valid persistent state.
         * @node: The node has no valid persistent state. Remedy: In a new cluster, run `haven init`. */
        [CODE_STATE_INVALID] = "state-invalid",
        /* Manual: @event member: This machine was [reverted to a snapshot](backup.md#reverting-a-virtual-machine),
         * restored or cloned. It rejoins automatically, and its replicated data must catch up before it counts.
         * @node: The node was reverted to a snapshot, restored or cloned, and cannot vote yet. */
        [CODE_STATE_OUTDATED] = "state-outdated",
        /* Manual: @event member: The leader has accepted this node as a voter again, after the node had
         * lost its persistent state. */
        [CODE_NODE_READMITTED] = "node-readmitted",
        /* Manual: @event member: havend is stopping on this node and first moves its groups away.
         * @eligibility: havend is stopping on the node. */
        [CODE_NODE_LEAVING] = "node-leaving",
        /* Manual: @event member: This node has stopped its groups and left the cluster. */
        [CODE_SHUTDOWN_COMPLETE] = "shutdown-complete",
        /* Manual: @event node-down: havend was stopped on the node with `haven detach`, and its groups
         * were left running.
         * @event member: havend exits on this node and leaves the groups running.
         * @node: havend was stopped with `haven detach`. Remedy: Start havend on the node.
         * @group: The group's node is detached, so the state of the group is unknown. In the state
         * `blocked`: a detached node runs a group that is missing from the configuration. Remedy: If a
         * group is missing from the configuration, add it back. Then start havend on the detached node. */
        [CODE_NODE_DETACHED] = "node-detached",
        /* Manual: @event member: havend has started again on this node after `haven detach`, and is taking
         * control of the groups that were left running. */
        [CODE_NODE_RETURNING] = "node-returning",
        /* Manual: @event member: haven manages the node's groups again, after `haven detach` had left them
         * running without havend. */
        [CODE_NODE_ATTACHED] = "node-attached",
        /* Manual: @event member: This node joins an existing cluster. */
        [CODE_CLUSTER_JOINED] = "cluster-joined",
        /* Manual: @event member: The node has become a voting member. */
        [CODE_VOTER_ADDED] = "voter-added",
        /* Manual: @event member: The node has been removed from the cluster.
         * @node: This node was removed from the cluster. Remedy: Stop havend, or add the node again. */
        [CODE_VOTER_REMOVED] = "voter-removed",
        /* Manual: @event member: All nodes now run a release that supports certain new cluster features,
         * so the cluster has enabled those features. */
        [CODE_FEATURE_LEVEL_RAISED] = "feature-level-raised",
        /* Manual: @event member: This node's release is too old for the cluster, or havend stops because the
         * release of the named node is too old for this node. */
        [CODE_UPGRADE_REQUIRED] = "upgrade-required",
        /* Manual: @event config: The node's configuration differs from this node's. */
        [CODE_CONFIG_DIFFERS] = "config-differs",
        /* Manual: @event config: The node's configuration matches this node's again. */
        [CODE_CONFIG_MATCHES] = "config-matches",
        /* Manual: @event config: A change of the heartbeat timing or of the voting members is postponed,
         * because the named node is not ready. The text gives the reason. haven makes the change
         * automatically once the node is ready. */
        [CODE_CONFIG_CHANGE_DEFERRED] = "config-change-deferred",
        /* Manual: @event config: A new heartbeat interval or failure timeout is being applied or has taken
         * effect. */
        [CODE_TIMING_CHANGED] = "timing-changed",
        /* Manual: @event config: The configured arbiter has replaced the former one. */
        [CODE_ARBITER_CHANGED] = "arbiter-changed",
        /* Manual: @arbiter: No arbiter votes, because a change of the arbiter is not complete. */
        [CODE_ARBITER_CHANGING] = "arbiter-changing",
        /* Manual: @event config: The configuration was reloaded. The text lists the first changes. After
         * `haven apply`, it also names the version and its author. */
        [CODE_CONFIG_RELOADED] = "config-reloaded",
        /* Manual: @event config: The configuration file has a change that cannot be applied to the running
         * groups, such as the removal of a running group. The previous configuration stays in effect.
         * `haven reload` explains what to do. */
        [CODE_CONFIG_REJECTED] = "config-rejected",
        /* Manual: @event config: The cluster keys were reloaded. */
        [CODE_KEYS_CHANGED] = "keys-changed",
        /* Manual: @event config: An operator has confirmed the reload. */
        [CODE_RELOAD_CONFIRMED] = "reload-confirmed",
        /* Manual: @event config: No operator ran `haven confirm` in time after `haven reload --confirm`,
         * so haven has restored the previous configuration. */
        [CODE_RELOAD_REVERTED] = "reload-reverted",
        /* Manual: @event config: No operator ran `haven confirm` in time after `haven reload --confirm`,
         * but haven could not restore the previous configuration. */
        [CODE_REVERT_FAILED] = "revert-failed",
        /* Manual: @event copies: The cluster has decided which node's data the group uses. */
        [CODE_DATA_SOURCE_CHOSEN] = "data-source-chosen",
        /* Manual: @event copies: The node's copy of the data has all acknowledged writes and can be
         * promoted to primary. */
        [CODE_REPLICA_IN_SYNC] = "replica-in-sync",
        /* Manual: @event copies: The node's copy of the data might lack acknowledged writes and cannot be
         * promoted to primary.
         * @eligibility: The node's copy might lack acknowledged writes. */
        [CODE_REPLICA_OUT_OF_SYNC] = "replica-out-of-sync",
        /* Manual: @event copies: It is unknown which copy has the latest writes.
         * @group: It is unknown which copy has the latest writes. Remedy: Start the missing nodes, or run
         * `haven move --accept-loss`. */
        [CODE_DATA_IN_DOUBT] = "data-in-doubt",
        /* Manual: @event check-up: A health check of a group or a node succeeds. */
        [CODE_CHECK_PASSED] = "check-passed",
        /* Manual: @event check-down: A health check of a group or a node fails.
         * @node: A health check of this node fails. */
        [CODE_CHECK_FAILED] = "check-failed",
        /* Manual: @event check-unknown: A health check of a group has no result. */
        [CODE_CHECK_UNKNOWN] = "check-unknown",
        /* Manual: @event watch-up: A monitored service has recovered. */
        [CODE_WATCH_RECOVERED] = "watch-recovered",
        /* Manual: @event watch-down: A monitored service has failed. */
        [CODE_WATCH_FAILED] = "watch-failed",
        /* Manual: @event watch-unknown: A monitored service cannot be checked. */
        [CODE_WATCH_UNKNOWN] = "watch-unknown",
        /* Manual: @event alert: Delivery of an alert has failed or has resumed. The subject is the alert's
         * name. */
        [CODE_ALERT_DELIVERY] = "alert-delivery",
        /* Manual: @event problem: A [problem](problems.md) was confirmed, or has become more severe. The
         * text begins with the problem's code. Normally, only the cluster leader records this event. A
         * node that has had no leader for 10 s records the event itself. */
        [CODE_PROBLEM_CONFIRMED] = "problem-confirmed",
        /* Manual: @event problem: The problem has cleared. The leader records this event. */
        [CODE_PROBLEM_CLEARED] = "problem-cleared",
        /* Manual: @event order: A user has issued a command. The text names the user and the command. */
        [CODE_COMMAND_RECEIVED] = "command-received",
        /* Manual: @event order: A command was refused or has failed. The text gives the reason. */
        [CODE_COMMAND_REFUSED] = "command-refused",
        /* Manual: @event order: The node is in standby. */
        [CODE_STANDBY_STARTED] = "standby-started",
        /* Manual: @event order: The node is no longer in standby. */
        [CODE_STANDBY_ENDED] = "standby-ended",
        /* Manual: @event order: Maintenance is on for the group or node in `subject`, or else for the
         * cluster. */
        [CODE_MAINTENANCE_STARTED] = "maintenance-started",
        /* Manual: @event order: Maintenance is off again. */
        [CODE_MAINTENANCE_ENDED] = "maintenance-ended",
        /* Manual: @event order: An operator has suppressed alerts with `haven ack`, `haven silence` or
         * `haven disable`. */
        [CODE_ALERTS_SUPPRESSED] = "alerts-suppressed",
        /* Manual: @event order: Alerts are no longer suppressed. */
        [CODE_ALERTS_RESUMED] = "alerts-resumed",
        /* Manual: @event drill: A failover drill has begun. */
        [CODE_DRILL_STARTED] = "drill-started",
        /* Manual: @event drill: A failover drill has ended. The text gives the duration of the outage. */
        [CODE_DRILL_FINISHED] = "drill-finished",
        /* Manual: @event lock: A program on this node has acquired the lock. */
        [CODE_LOCK_ACQUIRED] = "lock-acquired",
        /* Manual: @event lock: The program has released the lock. */
        [CODE_LOCK_RELEASED] = "lock-released",
        /* Manual: @event lock: haven has revoked the lock, so the program no longer holds it. */
        [CODE_LOCK_REVOKED] = "lock-revoked",
        /* Manual: @event director: A real server is being drained. */
        [CODE_SERVER_DRAINED] = "server-drained",
        /* Manual: @event director: A drained real server receives connections again. */
        [CODE_SERVER_UNDRAINED] = "server-undrained",
        /* Manual: @event connections-reset: The active node has reset the TCP connections that a failover or a
         * restart had broken. The text gives their number. */
        [CODE_CONNECTIONS_RESET] = "connections-reset",
        /* Manual: @notice: A resource reports something that does not change the state of its group, for
         * example that a virtual IP was verified or that a service was started outside haven. */
        [CODE_RESOURCE_NOTICE] = "resource-notice",
        /* Manual: @event program-killed: haven has killed a resource's program or a job, or systemd has killed a
         * service that haven was stopping. The text names the program and the reason. */
        [CODE_PROGRAM_KILLED] = "program-killed",
        /* Manual: @node: No heartbeat has arrived from the node since havend started on this node. Remedy:
         * Start havend on the node, or check the network. */
        [CODE_NODE_NEVER_SEEN] = "node-never-seen",
        /* Manual: @node: The node was fenced, or is confirmed to be off. */
        [CODE_NODE_OFF] = "node-off",
        /* Manual: @node: The node's configuration lists different nodes or has a different arbiter, or
         * `haven init` has given the node a new cluster state. Remedy: Make the configuration identical on
         * all nodes, or follow `haven health`. */
        [CODE_MEMBERS_DIFFER] = "members-differ",
        /* Manual: @node: This node has had no contact with any other node since havend started. Remedy:
         * Check the network and the other nodes. */
        [CODE_NODE_ISOLATED] = "node-isolated",
        /* Manual: @node: The node is new and has no vote yet. Remedy: Add the node to the configuration of
         * every node. */
        [CODE_VOTE_PENDING] = "vote-pending",
        /* Manual: @node: The node is in standby for a limited time. */
        [CODE_STANDBY_TIMED] = "standby-timed",
        /* Manual: @node: No network interface has the address given in this node's `node` section. Remedy:
         * Add the address to an interface. */
        [CODE_ADDRESS_MISSING] = "address-missing",
        /* Manual: @group: This node has no quorum, so the group cannot start or fail over. Remedy: Start
         * the missing nodes, or repair the network. If they are lost, run `haven confirm-off NODE` for each.
         * @quorum: Fewer votes are available than required. */
        [CODE_NO_QUORUM] = "no-quorum",
        /* Manual: @group: The node that runs the group is unreachable. The group fails over when that
         * node's lease has expired. */
        [CODE_OWNER_UNREACHABLE] = "owner-unreachable",
        /* Manual: @group: The cluster leader has not yet assigned the group to a node. */
        [CODE_NOT_PLACED] = "not-placed",
        /* Manual: @group: The group was stopped with `haven stop`, or has `initial-state = stopped`.
         * Remedy: Run `haven start`. */
        [CODE_STOPPED_BY_OPERATOR] = "stopped-by-operator",
        /* Manual: @group: A file system has errors that the automatic check cannot repair.
         * Remedy: Run the command that `haven status` shows on the group's node, and then `haven clear GROUP`. */
        [CODE_REPAIR_REQUIRED] = "repair-required",
        /* Manual: @group: A group named in this group's `after` or `stop-with` setting was stopped with `haven stop`.
         * Remedy: Run `haven start` for the stopped group. */
        [CODE_DEPENDENCY_STOPPED] = "dependency-stopped",
        /* Manual: @group: The group is in maintenance, and haven has not assigned it to a node. Remedy:
         * Run `haven maintenance group GROUP off`. */
        [CODE_IN_MAINTENANCE] = "in-maintenance",
        /* Manual: @group: The group has stopped or its node is offline, and maintenance of the group or
         * node prevents recovery. Remedy: End the maintenance. */
        [CODE_RECOVERY_SUSPENDED] = "recovery-suspended",
        /* Manual: @group: A group named in this group's `after` setting has not started. */
        [CODE_WAITING_FOR_DEPENDENCY] = "waiting-for-dependency",
        /* Manual: @group: A required network interface is missing or has no carrier, or the node's own
         * address is not configured. Remedy: Repair the network. */
        [CODE_WAITING_FOR_NETWORK] = "waiting-for-network",
        /* Manual: @group: The node does not have the group's files yet. */
        [CODE_WAITING_FOR_FILES] = "waiting-for-files",
        /* Manual: @group: The node has not been unfenced yet, or has lost its access to the storage.
         * Remedy: Run `haven health` to see the cause. */
        [CODE_WAITING_FOR_STORAGE] = "waiting-for-storage",
        /* Manual: @group: The target node must first stop other groups to free capacity for this group. */
        [CODE_WAITING_FOR_CAPACITY] = "waiting-for-capacity",
        /* Manual: @group: No eligible node has enough free capacity for the group. Remedy: Run `haven
         * explain` to see the reason for each node. */
        [CODE_NO_CAPACITY] = "no-capacity",
        /* Manual: @group: No node is eligible to run the group. Remedy: Run `haven explain` to see the
         * reason for each node. */
        [CODE_NO_ELIGIBLE_NODE] = "no-eligible-node",
        /* Manual: @group: The group's `everywhere` setting was turned on. The group starts on all its
         * nodes after the node that currently runs it has stopped it. */
        [CODE_ENTERING_EVERYWHERE] = "entering-everywhere",
        /* Manual: @group: The group has never run, and cannot start because a node has not yet reported
         * what data it has. Remedy: Start havend on that node.
         * @eligibility: The node has not reported what data it has. */
        [CODE_WAITING_FOR_DATA_REPORT] = "waiting-for-data-report",
        /* Manual: @group: The group has never run, and an operator must choose which node's existing data
         * it starts with. Remedy: Run `haven move GROUP NODE --accept-loss` with the node whose data you
         * want to keep. */
        [CODE_DATA_CHOICE_REQUIRED] = "data-choice-required",
        /* Manual: @group: No node with the latest writes is available. Remedy: Start that node, or run
         * `haven move --accept-loss`. */
        [CODE_WAITING_FOR_LATEST_DATA] = "waiting-for-latest-data",
        /* Manual: @quorum: The cluster keeps its quorum if another node fails. */
        [CODE_QUORUM_REDUNDANT] = "quorum-redundant",
        /* Manual: @quorum: The cluster loses its quorum if another vote is lost. */
        [CODE_QUORUM_MINIMAL] = "quorum-minimal",
        /* Manual: @quorum: Too few nodes can write their persistent state to disk. Groups keep running,
         * but cannot move or fail over. */
        [CODE_QUORUM_READ_ONLY] = "quorum-read-only",
        /* Manual: @eligibility: The node can run the group. */
        [CODE_ELIGIBLE] = "eligible",
        /* Manual: @eligibility: The node is offline. */
        [CODE_NODE_OFFLINE] = "node-offline",
        /* Manual: @eligibility: The node is in standby. */
        [CODE_NODE_STANDBY] = "node-standby",
        /* Manual: @eligibility: The node is in maintenance. */
        [CODE_NODE_MAINTENANCE] = "node-maintenance",
        /* Manual: @eligibility: The node has no valid persistent state, or is not a voting member. */
        [CODE_NODE_NO_VOTE] = "node-no-vote",
        /* Manual: @eligibility: A group named in this group's `with` setting has failed on the node. */
        [CODE_COMPANION_FAILED] = "companion-failed",
        /* Manual: @eligibility: The node is not in the group's list of nodes. */
        [CODE_NODE_NOT_LISTED] = "node-not-listed",
        /* Manual: @eligibility: The node runs the group only if no better node is available, because a
         * health check or [readiness check](problems.md) of the node fails, its database disk is full, or
         * the node is the database primary and the group prefers a replica. */
        [CODE_NODE_DEGRADED] = "node-degraded",
        /* Manual: @eligibility: The node lacks something that the group needs: a network interface, a
         * carrier on that interface, the node's own address, or up-to-date data. */
        [CODE_NODE_NOT_READY] = "node-not-ready",
        /* Manual: @eligibility: The database's setting `asynchronous`, `delay` or `never-promote` names
         * the node. */
        [CODE_REPLICA_NEVER_PROMOTED] = "replica-never-promoted",
};

const char *reason_code_name(enum reason_code code)
{
        return code_names[code];
}
