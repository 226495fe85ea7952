haven-director(5)

# NAME

haven-director - load balancing: virtual services in front of pools of real servers

# DESCRIPTION

A *director* is a resource of a group in *haven.conf*(5). It distributes the connections of *virtual* services over *pools* of *real*
servers, with IPVS or nftables. The _active director_ runs on the group's owner, and _standby directors_ run on its other nodes. The _table_
is the kernel's list of virtual services and their real servers. _load-balancing.md_ is the guide.

Every node of the group checks the real servers continuously, so a node that takes over already knows which are healthy.

# FORWARDING METHODS

*masq*
	NAT. Replies must pass through the director, so make a second *address* of the group the gateway of the real servers. The nodes need
	*net.ipv4.ip_forward = 1*.

*direct*
	Direct routing to a server on the same network. The server must use the port of the virtual service, and must have the virtual IP on its
	loopback interface without answering ARP requests for it; see *realserver*.

*tunnel*
	Like *direct*, but the director encapsulates the packets, so the server can be on any network. The server's tunnel interface (*tunl0*)
	must be up, with *rp_filter* 0 or 2.

# DIRECTORS THAT ARE ALSO REAL SERVERS

This setup requires two groups, as in _examples/two-directors-that-serve.conf_. One has *everywhere = yes*, and contains *realserver* and
the service. The other contains the *director*, with *forward = direct*, and the *address*.

A node of an *everywhere* group is drained for two seconds before *haven standby* or a shutdown stops that group, if a real server has an
address of its *node* section. That server then gets new connections only if too few others are left. This ends when the node's groups run
again and the checks have had time to fail, or 30 s after it is back online.

In the table of the standby director, only the local node has a weight. A node counts as a real server if an address of one of its
interfaces or *realserver* resources is listed as one.

# HEALTH CHECKS AND QUORUM

A server is healthy while it passes all checks of its pool, or has not been checked yet. Before its first check, it gets clients only if too
few other servers are left. A _quiesced_ server (see *failed*) has weight 0. A drained server does not count as healthy.

A slow server stays in use. A hung one is replaced sooner if another server is healthy; see *Slow services* in *haven-checks*(7).

If all servers fail and there is no *fallback*, those that accept connections stay in use, and the service is reported as down. That would
be unsafe if a check selects a database role or current files. A server is therefore never used while it is down if it comes from an
ldirectord file, or if its pool has one of these checks:

- A check with *strict = yes*.
- A check that does not connect to the server's own port, such as *mirror* and *command*.
- A *postgresql* or *mysql* check with *query* or *expect*, or a *tcp* check with both *send* and *expect*.

*haven health* does not report a server that merely has another role: its query has a result other than *expect*, or it answers a *strict*
check with another text or with status 503.

The *quorum* of a virtual service is unrelated to that of the cluster. While the service is down, its *fallback* server receives the new
connections, and the healthy servers finish their open ones. After the recovery, the fallback server has 5 s to finish its own, except with
UDP, *dh* and ldirectord files. It then leaves the table, which ends the remaining ones.

When a server leaves the table, haven resets its TCP connections, even if their clients only wait; see *reset-connections* in
*haven-groups*(5). With direct routing or a tunnel, the director does not see the replies. It therefore cannot tell a closed connection from
one whose client has only finished sending, and resets neither. Such a client needs a timeout.

# PERSISTENT AND UDP CLIENTS

IPVS keeps a persistent client on its server for the *persistence* time, and a UDP client with a fixed source port for five minutes after
its last packet. So that such clients leave a failed or drained server, a director sets *net.ipv4.vs.expire_nodest_conn* and
*net.ipv4.vs.expire_quiescent_template* to *1*:

- When a server is removed from the table, persistent and UDP clients move immediately.
- When a server is drained or quiesced, a persistent client moves with its next connection. Open connections continue.
- A UDP client stays on a drained server while it sends from the same port. haven therefore removes a failed UDP server even with *failed =
  quiesce*, unless the service has *one-packet = yes*.

These sysctls affect all users of IPVS in the network namespace. haven sets them once after the IPVS module has been loaded, and never
resets them. To keep persistent clients on a drained server, set *expire_quiescent_template* to *0* afterwards.

# TABLE OWNERSHIP

If another program changes a configured virtual service, haven undoes and logs the change within ten seconds. With *backend = nft*, haven
restores its table at once, for example after *nft flush ruleset*. Other virtual services are left alone, unless the director has *sweep =
yes*.

*haven stop* removes the group's virtual services on all nodes. *haven standby* and stopping havend remove them on one node. A reload
changes only the entries that differ, and does not affect the connections to the remaining servers.

# LDIRECTORD FILES

The services of *ldirectord* files supplement those in *haven.conf*(5). A real server from such a file enters the table only after its
health check has succeeded. Each file is checked for changes every two seconds. A changed file is read at once if it contains *autoreload =
yes*, and otherwise at the next *haven reload*.

If a file is invalid, the table stays unchanged, and the log and *haven events* report the location of the error. The corrected file is read
again. A node that has never read a valid version ranks last, and runs the group without that file's services, unless the group has no
others. *haven health* reports nodes that have read different versions. See also *haven-ldirectord*(8).

# FAILOVER

With IPVS, every standby node that could take over keeps the table in its kernel, and *haven lvs* reports it as ready. A program on that
node that connects to a virtual service therefore reaches a real server directly. A service whose address is configured on the standby node
is not set up in advance, unless the node is one of its real servers with direct routing or a tunnel. *haven lvs* lists such services.

With *sync-interface*, open connections and persistent clients continue through the director that takes over, with any forwarding method.
Their state is sent unencrypted by multicast (224.0.0.81, UDP port 8848), so use a dedicated network. The kernel sends a new connection
within three seconds, and repeats it every ten seconds while it is in use. For this, haven sets *net.ipv4.vs.sync_threshold* to *0 0*,
*sync_refresh_period* to *10* and *sync_retries* to *1*.

A director that has been away gets all connections from the active one. A switchover or failback to it waits for that, for at most 30
seconds. A director that stops sends them again, for at most half a second. After a move, open connections no longer prolong the
*persistence* of their client.

The kernel cannot change the server of a persistent client on a standby director. The standby therefore drops and requests again all entries
of a server that has had weight 0: when the server returns to service, and before a switchover, which takes about two seconds longer. After
a failover during a drain, the scheduler chooses a server again for each client that had left the drained server.

haven ignores the messages of other clusters' directors, except just after a node of the group has started. The kernel's own protocol has
no authentication, and adds every connection that arrives with the same *sync-id*.

A connection that the new director does not know is reset. With the scheduler *sh* or *mh*, it survives if both directors happen to choose
the same server, because haven sets *net.ipv4.vs.sloppy_tcp* and *sloppy_sctp* to *1*. See also _known-faults.md_.

# NFTABLES BACKEND

This backend supports only NAT (*forward = masq*), and uses the nftables table _haven.GROUP.DIRECTOR_. It requires a kernel with nftables
and conntrack, and haven must be built with libnftables. It differs from IPVS as follows:

- The schedulers are *rr*, *wrr* (the default), *sh* and *mh*. The last two are identical: a consistent hash of the client address, so
  adding or removing a server moves only a few clients.
- Firewall marks, services on all ports, direct routing, tunnels, *one-packet*, *persistence-engine* and *connections* are not supported.
  With *backend = auto*, they are rejected only when the director starts and selects nftables; the schedulers *lc*, *wlc*, *sed* and *nq*
  then distribute by weight only.
- A virtual service can have at most 1023 real servers, or 508 with *sh* or *mh*, including the fallback server.
- A drained or quiesced server keeps its open connections. The connections of a removed server are terminated when the client sends its next
  packet. In both cases, persistent clients are assigned to another server.
- *sync-interface* is rejected. After a failover, the new director reconstructs each connection from its first packet. A packet from the
  real server is sufficient if the server belongs to only one virtual service, and a packet from the client is sufficient with *sh* or *mh*.
  No connection survives with *masquerade* or *persistence*.
- There are no packet or byte counters. Connections are counted in the conntrack table, so *nf_conntrack_max* must be large enough for all
  of them.

# SETTINGS

## director

*director* _NAME_ { } defines a load balancer. List it before the *address* resources of the group, so that the table exists whenever the
virtual IPs do.

*backend* = _WORD_
	With *ipvs*, IPVS distributes the connections, and with *nft*, nftables (see *NFTABLES BACKEND*). *auto* selects IPVS if the kernel has
	it when the director starts, and nftables otherwise. Default: ipvs.

*masquerade* = *yes*|*no*
	Enables source NAT in the nftables backend, so that the real servers need not use the director as their gateway. They then see its
	address instead of the client's. This setting is not allowed with *backend = ipvs*. Default: no.

*sync-interface* = _NAME_
	Network interface over which the active director sends its connection state; see *FAILOVER*. Only one director in the configuration can
	have this setting, because the kernel synchronizes all virtual services together. Default: none.

*sync-id* = _NUMBER_
	Identifier in the synchronization messages. Each pair of directors on a network needs its own. Range: 0 to 255. Default: 0.

*ldirectord* = _LIST_
	Absolute paths of files in *ldirectord.cf* format, each of at most 8 MiB; see *LDIRECTORD FILES*. *haven check* validates the files, and
	*haven reload* reports their changes. Host names are resolved through _/etc/hosts_ only. Default: none.

*sweep* = *yes*|*no*
	Whether to remove virtual services that other programs have set up in this kernel. The configuration must then have no other director.
	Default: no.

## realserver

The resource *realserver* _ADDRESS_ { } prepares a node to be a real server with direct routing or a tunnel. It adds the virtual IP
_ADDRESS_ to the loopback interface. Its group usually has *everywhere = yes*, and the same address can be an *address* resource of another
group.

For IPv4, haven first raises *net.ipv4.conf.*_DEVICE_*.arp_ignore* to 1 and *arp_announce* to 2. It restores both when the last *realserver*
resource on the node stops, even after a crash. If another program removes the address or lowers a setting, haven undoes that within 10
seconds.

*device* = _NAME_
	Network interface on which ARP replies for an IPv4 address are suppressed. Default: all interfaces.

## pool

A pool is a set of up to 1024 real servers that provide the same service.

A check in a pool runs against every server. Omit its address, and its port unless that differs from the server's. In the other settings of
the check, *%h* stands for the server's address and *%p* for its port, as in url = "http://%h:%p/health".

*forward* = _WORD_
	*masq*, *direct* or *tunnel*; see *FORWARDING METHODS*. Default: masq.

*tunnel* = _WORD_
	Encapsulation used with *forward = tunnel*: *ipip*, *gue* or *gre*. Default: ipip.

*tunnel-port* = _NUMBER_
	UDP port of a *gue* tunnel, which requires one. Other tunnels require 0. Range: 0 to 65535. Default: 0.

*tunnel-checksum* = _WORD_
	Checksum mode of *gue* and *gre* tunnels: *none*, *full* or *remote*. Default: none.

*weight* = _NUMBER_
	The server's share of new connections, relative to the other servers. A server with weight 0 receives no new connections.
	Range: 0 to 65535. Default: 1.

*connections* = _NUMBER_
	A server that has this many connections receives no new ones. 0 means no limit. Range: 0 to 1000000000. Default: 0.

*connections-again* = _NUMBER_
	The number of connections, at most *connections*, at which a full server receives new ones again. 0 means three quarters of
	*connections*. Range: 0 to 1000000000. Default: 0.

*on-down* = _COMMAND_
	Command to run when a health check marks a server of the pool as down. See *STATE CHANGE COMMANDS*. Default: none.

*on-up* = _COMMAND_
	Command to run when a server that was down passes all its checks again. Default: none.

## real

*real* _ADDRESS_[:_PORT_] { } defines one server of a pool. The port defaults to that of the virtual service, and can differ from it only
with *forward = masq*. The following settings override those of the *pool*, and have the same defaults.

*forward* = _WORD_
	*masq*, *direct* or *tunnel*. Default: masq.

*tunnel* = _WORD_
	*ipip*, *gue* or *gre*. Default: ipip.

*tunnel-port* = _NUMBER_
	Range: 0 to 65535. Default: 0.

*tunnel-checksum* = _WORD_
	*none*, *full* or *remote*. Default: none.

*weight* = _NUMBER_
	Range: 0 to 65535. Default: 1.

*connections* = _NUMBER_
	Range: 0 to 1000000000. Default: 0.

*connections-again* = _NUMBER_
	Range: 0 to 1000000000. Default: 0.

*on-down* = _COMMAND_
	Default: none.

*on-up* = _COMMAND_
	Default: none.

## virtual

*virtual* _ADDRESS_:_PORT_ { } defines a virtual service, the address and port to which clients connect. *virtual mark:*_NUMBER_ defines a
service that matches all packets with that firewall mark. Write an IPv6 address in brackets and in quotes. A service without a port matches
all ports, and must have the *persistence* setting.

*protocol* = _WORD_
	Transport protocol of a service that is defined by an address: *tcp*, *udp* or *sctp*. Default: tcp.

*family* = _WORD_
	Address family of a service that is defined by a firewall mark: *ipv4* or *ipv6*. Default: ipv4.

*pool* = _LIST_
	Pools whose servers handle this service. Several services can share a pool. Required.

*scheduler* = _NAME_
	The kernel's scheduler: *wlc*, *wrr*, *lc*, *rr*, *sed*, *nq*, *sh*, *mh*, *dh*, *fo*, *ovf*, *lblc* or *lblcr*. If the hash of *dh*
	selects a server with weight 0, such as a drained one, the connection fails. Default: wlc; wrr with backend = nft.

*scheduler-flags* = _LIST_
	Options of *sh* and *mh*. *fallback*, which is always set, sends the client to another server if the hashed one has weight 0 or is full.
	*port* includes the client's port in the hash. *flag-3* is accepted, but no scheduler uses it. Default: none.

*one-packet* = *yes*|*no*
	Whether to choose a server separately for each packet. Requires *protocol = udp*. Default: no.

*persistence* = _TIME_
	Whole seconds for which a client without open connections stays assigned to its server. 0s disables persistence. Range: 0s to 744h.
	Default: 0s.

*persistence-mask* = _NUMBER_
	Prefix length of the networks whose clients count as one client for persistence. With 0, each address counts separately. The maximum for
	IPv4 is 32. Range: 0 to 128. Default: 0.

*persistence-engine* = _NAME_
	Alternative way to identify clients for persistence. The value *sip* identifies clients by their SIP Call-ID. Default: none.

*fallback* = _ADDRESS_:_PORT_
	Server for new connections while the virtual service is down. Without one, the remaining healthy servers receive them. A loopback
	address means the active node, whose program must listen on all addresses; for a firewall mark, give the virtual IP. Default: none.

*fallback-forward* = _WORD_
	Forwarding method for the fallback server: *masq*, *direct* or *tunnel*. Default: masq.

*failed* = _WORD_
	With *remove*, a server that fails its checks is removed from the table, and its connections end. With *quiesce*, it only receives no
	new connections; but see *PERSISTENT AND UDP CLIENTS*. Default: remove.

*slow-start* = _TIME_
	When a failed server becomes healthy again, its weight rises gradually to the configured value over this time.
	Range: 0s to 1h. Default: 0s.

*quorum* = _NUMBER_
	Number of real servers that must be healthy before the virtual service is marked as up. Range: 1 to 1024. Default: 1.

*quorum-down* = _NUMBER_
	The service goes down when fewer than this many servers are healthy. The value must not exceed *quorum*; 0 means the same as *quorum*.
	Range: 0 to 1024. Default: 0.

*on-down* = _COMMAND_
	Command to run when the virtual service goes down. See *STATE CHANGE COMMANDS*. Default: none.

*on-up* = _COMMAND_
	Command to run when the virtual service comes up. Default: none.

# STATE CHANGE COMMANDS

Every node of the group runs the *on-down* and *on-up* commands according to its own checks, as root and without waiting. The environment
has these variables:

*HAVEN_STATE*
	*up* or *down*.

*HAVEN_ACTIVE*
	*yes* on the node that runs the director, and *no* on a standby node. Test this variable if only one node should act.

*HAVEN_DIRECTOR*
	Name of the director.

*HAVEN_POOL*, *HAVEN_SERVER*
	For a real server: the name of the pool, and the server, such as 10.0.0.11:80.

*HAVEN_VIRTUAL*
	For a virtual service: its protocol and address, such as tcp 10.0.0.111:80.

When haven starts or restarts, or a reload adds a virtual service, haven runs that service's *on-up* or *on-down* according to its state.
After a restart, *on-down* also runs again for each server that is still down; the *on-up* of a server runs only on recovery. A server's
command runs once for each change, even if several services share its pool, and never while the server is drained.

A director runs at most 8 commands at a time, and one for each server or service. A waiting command is skipped if the state changes back.
haven kills a command after 60 seconds. A command that fails is reported in *haven events* and is not retried.

# KERNEL MODULES

With *backend = ipvs*, the kernel loads the *ip_vs* module and the scheduler modules (such as *ip_vs_wlc*) on demand. If a module is
missing, the director fails to start.

# SEE ALSO

*haven.conf*(5), *haven-checks*(7), *haven-ldirectord*(8), *haven*(8), *ipvsadm*(8)
