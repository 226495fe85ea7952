haven-director(5)

# NAME

haven-director - load balancing: virtual services in front of pools of real servers

# DESCRIPTION

A *director* is a load balancer. You configure it as a resource of a group in *haven.conf*(5), with the settings that are listed under
*SETTINGS* below. Clients connect to a *virtual* service. The kernel of the node that runs the group distributes these connections over the
backend servers (*real* servers) of the service, using IPVS or nftables. Real servers are configured in named sets, called pools.

The director on the node that runs the group is the _active director_. The directors on the other nodes of the group are _standby
directors_. The _table_ is the kernel's list of virtual services and their real servers.

Every node of the group runs health checks on the real servers continuously. A node that takes over therefore already knows which servers
are healthy. By default, haven removes a server that fails its checks from the kernel's table, so that the server receives no more
connections. A server that has not been checked yet is treated as healthy.

In the configuration file, list the director before the *address* resources of the group, so that the kernel's table is in place before
packets arrive at the virtual IP addresses. With IPVS, each standby node that could take over the group sets up the virtual services in its
own kernel in advance (see *FAILOVER*).

# FORWARDING METHODS

*masq*
	This method uses NAT. The director rewrites the destination of each packet to the address and port of the server, and reverses the
	translation in the replies. The replies must therefore pass through the director. Add a second *address* resource to the group, with a
	virtual IP on the network of the real servers. Make that address the gateway of the real servers. In the first example under *EXAMPLES*,
	the gateway is 192.168.0.1. The nodes need *net.ipv4.ip_forward = 1*.

*direct*
	This method uses direct routing. The director forwards packets unchanged to a server on the same network. The server replies to the
	client directly, from the virtual IP address. The server must have the virtual IP address on its loopback interface and must not answer
	ARP requests for it. If haven also runs on the server, the *realserver* resource configures the loopback address and the ARP settings.
	The server must use the same port as the virtual service.

*tunnel*
	The director encapsulates the packets (*ipip*, *gue* or *gre*), so the server can be on any network. The server decapsulates the packets
	and replies to the client directly. The server must have the virtual IP address on its loopback interface, must not answer ARP requests
	for it, and must use the same port as the virtual service.

# DIRECTORS THAT ARE ALSO REAL SERVERS

Two machines can be both the load balancers and the real servers: both serve requests, and either one can take over as the director. This
setup requires two groups. The first group runs on both nodes at once (*everywhere = yes*). It contains the resource *realserver* _ADDRESS_
and the service to be balanced, such as a web server. The second group contains the *director*, with *forward = direct*, and the *address*
resource for the virtual IP.

Both the active and the standby director then act as real servers. The virtual IP address is always on the loopback interface of both
nodes. On the active director, the address is also on the network interface, and only that node answers ARP requests and neighbor
solicitations.

On the standby director, the kernel's table lists only the local node as a real server of the virtual service. This prevents a loop in which
the active director forwards a packet to the standby director, and the standby director forwards it back. A node knows that it is a real
server if one of its own addresses is listed as a real server. Both the addresses of the node's network interfaces and those of its
*realserver* resources count as its own.

Before the *realserver* resource adds the virtual IP address, haven raises *net.ipv4.conf.all.arp_ignore* to 1 and *arp_announce* to 2. When
the last *realserver* resource on a node stops, haven restores the previous values of both kernel settings, even if haven crashed in
between. If another program removes the address or lowers either setting while the resource runs, haven undoes that change within 10
seconds. For tunnels, the tunnel interface (*tunl0*) must also be up, with *rp_filter* 0 or 2.

# HEALTH CHECKS AND QUORUM

A server is healthy as long as it passes all health checks of its pool. With the setting *failed = remove*, haven removes a failed server
from the kernel's list of real servers. With *failed = quiesce*, a failed server is _quiesced_: it stays in the kernel's list with weight 0,
and receives no new connections.

A virtual service goes down when the number of its healthy servers falls below the *quorum-down* setting. The service comes up again when
the number of healthy servers reaches the *quorum* setting. A server that you have taken out of service with *haven drain* does not count as
a healthy server. The settings *quorum* and *quorum-down* are unrelated to the quorum of the cluster nodes.

While a virtual service is down, its fallback server (setting *fallback*) receives the new connections, and the remaining healthy servers
finish their open connections. If the service has no fallback server, the remaining healthy servers continue to receive new connections.

Before maintenance on a server, run *haven drain* to stop sending new connections to it. *haven lvs* shows how many connections the server
still has. *haven drain* affects only the director on the node where you run the command. Run it on the standby directors too, so that the
server stays drained after a failover.

# PERSISTENT AND UDP CLIENTS

IPVS remembers the server to which it sent a client. For a persistent service, IPVS keeps this assignment for the time given by the
*persistence* setting. For a UDP client that always uses the same source port, IPVS keeps the assignment for five minutes after the last
packet. With the kernel's default settings, persistent clients and UDP clients stay on their server even if that server has failed or is
drained.

A director therefore sets *net.ipv4.vs.expire_nodest_conn* and *net.ipv4.vs.expire_quiescent_template* to *1*. These kernel settings let
persistent clients and UDP clients move away from a failed or drained server. The effects are:

- When a server is removed from the table, both persistent clients and UDP clients move to another server immediately.
- When a server is drained or quiesced, a persistent client moves with its next connection. Open connections continue.
- A UDP client stays on a drained server as long as it continues to send from the same port.

In a UDP service, haven removes a failed server from the kernel's IPVS table even with *failed = quiesce*, which normally only sets the
weight to 0. Weight 0 stops only new connections. A UDP client never opens a new connection, so it would stay on the failed server. If the
UDP service has *one-packet = yes*, IPVS chooses a server for each packet, so weight 0 is enough to stop the traffic. In that case, *failed
= quiesce* leaves the failed server in the table.

The kernel settings *expire_nodest_conn* and *expire_quiescent_template* affect every program that uses IPVS in the network namespace. haven
changes these two kernel settings when it first sets up virtual services, and not again as long as the IPVS module stays loaded. haven does
not reset them when it exits. To keep persistent clients on a drained server until their session ends, set *expire_quiescent_template* to
*0* after haven has set it. haven does not overwrite your value until the machine is rebooted or the IPVS module is reloaded.

# TABLE OWNERSHIP

haven manages the virtual services that are named in its configuration. Every ten seconds, haven checks that the kernel still has these
virtual services as configured. If another program has changed them, haven undoes the change and logs it. With *backend = nft*, the
kernel notifies haven of such a change, for example of *nft flush ruleset*, and haven restores its table at once. haven does not
touch virtual services that are not in its configuration, unless the director has *sweep = yes*, which removes them.

When the group is stopped with *haven stop*, its virtual services are removed from the kernel on all nodes. Virtual services that do not
belong to the group remain. A node also removes the group's virtual services from its kernel when you run *haven standby* for the node, or
when haven stops there. When the group moves to another node, the previous node becomes a standby director. With IPVS, a standby director
keeps the virtual services in its kernel.

A configuration reload changes only those entries of the kernel's table that differ from the new configuration. Connections to servers that
remain in the configuration are not affected.

# LDIRECTORD FILES

The *ldirectord* setting names files in the format of *ldirectord*(8). The director serves their virtual services in addition to those in
*haven.conf*(5). A real server that is defined in an ldirectord file is added to the kernel's table only after its health check has
succeeded.

Each file is checked for changes every two seconds. If a changed file contains *autoreload = yes*, the director reads the file again at
once. Otherwise, the change takes effect at the next *haven reload*. The maximum file size is 8 MiB.

A running director continues to work if an ldirectord file is invalid or was damaged by a power failure. The virtual services in the kernel
stay unchanged, and the log and *haven events* report the location of the error. If the director has never been able to read a valid version
of the file, the director does not start, and its group moves to another node. After you have corrected an invalid file, the director reads
it again.

*haven-ldirectord*(8) runs a load balancer from the same files without a cluster. Its manual page describes the differences from ldirectord.

# FAILOVER

With IPVS, every standby node that could take over the group keeps the virtual services set up in its kernel. The node updates its IPVS
table according to its own health checks of the real servers. On such a node, *haven lvs* reports that the director is ready to take over.
The standby node receives no packets from clients, because the virtual IP addresses are on another node. However, if a program on the
standby node connects to a virtual service, that node's kernel sends the connection straight to a real server. The connection does not pass
through the active director.

If the IP address of a virtual service is already configured on a standby node, that node does not set up the virtual service in advance.
*haven lvs* on the standby node reports which virtual services were not set up because their address is local. There is one exception: a
standby node does set up the virtual service if the node is also one of its real servers and uses direct routing or a tunnel (see *DIRECTORS
THAT ARE ALSO REAL SERVERS*).

If *sync-interface* is set, the active director sends its connection state to the standby directors. Open connections then continue through
the director that takes over, with any forwarding method. The kernel sends the state unencrypted by multicast (224.0.0.81, UDP port 8848),
so use a network that is dedicated to the directors.

The state of a connection is sent to the standby directors as soon as the connection is established, so that even new connections survive a
failover. The state is sent again every ten seconds while the connection is in use. Each of these synchronization updates is about 40 bytes
long. To make the kernel send the state when a connection is established and every ten seconds afterwards, haven sets
*net.ipv4.vs.sync_threshold* to *0 0*, *sync_refresh_period* to *10* and *sync_retries* to *1*.

When a standby director comes back after an outage, it does not receive the updates that it missed. The standby director learns of a
connection that was opened during its outage the next time that connection carries traffic. If you use automatic failback, set
*failback = after 15s* in the group. The delay lets the returning node receive the state of the active connections before the group moves
back to it.

The schedulers *sh* and *mh* choose the same server for the same client on every director. If any service uses *sh* or *mh*, haven sets
*net.ipv4.vs.sloppy_tcp* and *sloppy_sctp* to *1*. With these settings, a director that takes over accepts packets of connections that were
opened through the previous director. With *sh* or *mh*, connections therefore survive a failover even without *sync-interface*, provided
that the old and the new director consider the same servers healthy.

# NFTABLES BACKEND

With *backend = nft*, nftables balances the load instead of IPVS. This backend supports only NAT (*forward = masq*), and uses a dedicated
nftables table, _haven.GROUP.DIRECTOR_. It requires a kernel with nftables and conntrack, and haven must be built with libnftables. The
settings, health checks and commands are the same as with IPVS, with these exceptions:

- The only available schedulers are *rr*, *wrr* (the default), *sh* and *mh*, because nftables cannot choose a server by its number of
  connections. *sh* and *mh* are identical: both use a consistent hash of the client address, so adding or removing a server moves only a
  few clients between the other servers.
- Firewall marks, services on all ports, direct routing, tunnels, and the settings *one-packet*, *persistence-engine* and *connections* are
  not supported. With *backend = nft*, *haven check* rejects a configuration that uses any of these features. With *backend = auto*, *haven
  check* accepts these features, because the backend is not chosen until the director starts. If the director then chooses nftables, it
  rejects the unsupported features at that point. If *backend = auto* selects nftables, you can still configure the schedulers *lc*, *wlc*,
  *sed* and *nq*. They then ignore the servers' connection counts, and distribute connections only by weight.
- A virtual service can have at most 1023 real servers, or 508 with the scheduler *sh* or *mh*. A fallback server counts toward this limit.
- A server keeps its open connections when *haven drain* or *failed = quiesce* sets its weight to 0. The connections of a removed server are
  terminated, and the client notices this when it sends its next packet. If a server is removed or gets weight 0, its persistent clients are
  assigned to another server.
- The setting *sync-interface* is rejected, because this backend cannot synchronize connections. After a failover, the new director instead
  tries to reconstruct each open connection from the first packet that it sees. If that packet comes from the real server, the connection
  survives the failover only if the server belongs to exactly one virtual service. If that packet comes from the client, the connection
  survives with the scheduler *sh* or *mh*. These schedulers hash the client address, and therefore select the same server as before the
  failover. As a result, most TCP connections survive a failover with *sh* and *mh*, and many survive with the other schedulers. Connections
  do not survive a failover if the setting *masquerade* or *persistence* is in use.
- If the *fallback* setting of a virtual service is a loopback address, the connections for the fallback server go to the node that runs the
  director. The program that serves these connections must then listen on all addresses of that node.
- The nftables backend provides no packet or byte counters. haven takes the connection counts from the conntrack table (*net.netfilter*).
  Make sure that *nf_conntrack_max* is large enough for the conntrack table to hold all connections.

# SETTINGS

## director

*director* _NAME_ { } defines a load balancer. The director sets up the kernel's table of virtual services on the node that runs the group,
and updates the table according to the health checks of the pools. List the director before the *address* resources of the group. The
director then starts before the virtual IP addresses are added, and stops only after they have been removed.

*backend* = _WORD_
	Kernel facility that distributes the connections. *ipvs* selects IPVS. *nft* selects nftables, which is intended for kernels without
	IPVS and supports only *forward = masq* (see *NFTABLES BACKEND*). *auto* selects IPVS if the kernel has it when the director starts,
	and nftables otherwise. Default: ipvs.

*masquerade* = *yes*|*no*
	Enables source NAT in the nftables backend. With source NAT, the real servers see the director's address as the client address, so they
	do not need the director as their gateway. This setting is not allowed with *backend = ipvs*. Default: no.

*sync-interface* = _NAME_
	Network interface for connection synchronization. The active director sends its connection state over this interface, so that open
	connections survive a failover (see *FAILOVER*). Only one *director* resource in the configuration can have *sync-interface*, because
	the kernel cannot synchronize the connections of different virtual services separately. Default: none. Connections are not synchronized.

*sync-id* = _NUMBER_
	Identifier in the connection synchronization messages. If several pairs of directors share a network, give each pair a different value.
	Range: 0 to 255. Default: 0.

*ldirectord* = _LIST_
	Absolute paths of files in *ldirectord.cf* format, whose virtual services this director also serves (see *LDIRECTORD FILES*). The files
	can use the same health check types as with *haven-ldirectord*(8). The files are read at startup, by *haven check*, and by each *haven
	reload*, which reports what has changed in them. If a file is invalid, the virtual services in the kernel stay unchanged. Host names in
	the files are resolved through _/etc/hosts_ only. Each file can be at most 8 MiB. Default: none.

*sweep* = *yes*|*no*
	Whether to remove virtual services that other programs have set up in this kernel. This option can be enabled only if the configuration
	has no other director. Default: no.

## realserver

The resource *realserver* _ADDRESS_ { } prepares a node to be a real server for the virtual IP _ADDRESS_. Use it if the director forwards
packets by direct routing or through a tunnel. The resource adds the address to the loopback interface, and prevents the node from
advertising the address on the network.

To keep the node from advertising an IPv4 address through ARP, *net.ipv4.conf.*_DEVICE_*.arp_ignore* must be at least 1, and *arp_announce*
must be at least 2. haven raises both kernel settings to these values. It restores the original values when the last *realserver* resource
on the node has stopped. A group with a *realserver* resource usually runs on all of its nodes at once (*everywhere = yes*). The same
virtual IP address can also be an *address* resource in another group, such as the group of the director.

*device* = _NAME_
	Network interface on which ARP replies for the address are suppressed. This setting does not apply to IPv6.
	Default: none. If no device is set, ARP replies for the address are suppressed on all interfaces.

## pool

A pool is a set of real servers that provide the same service. A pool can contain up to 1024 servers. The forwarding, tunnel, weight and
connection settings of a pool apply to every server of the pool, unless the server's *real* section overrides them.

A pool accepts the same health checks as a group (*check tcp* and so on), but you write each check only once, and haven runs it against
every server of the pool. Omit the address from the check, because haven supplies each server's address. Also omit the port, unless the
check must use a different port than the server. In the other settings of the check, *%h* is replaced by the address of the server and *%p*
by its port, as in url = "http://%h:%p/health". A server is healthy as long as it passes all checks. A server that has not been checked yet
is treated as healthy.

*forward* = _WORD_
	Forwarding method. With *masq*, the director rewrites packets to the address and port of the server, and replies pass through the
	director. With *direct*, the director forwards packets unchanged, and the server replies to the client directly. With *tunnel*, the
	director encapsulates the packets, so the server can be on another network, and the server replies to the client directly. See
	*FORWARDING METHODS*. Default: masq.

*tunnel* = _WORD_
	Encapsulation used with *forward = tunnel*: *ipip*, *gue* or *gre*. Default: ipip.

*tunnel-port* = _NUMBER_
	UDP port of a *gue* tunnel. You must set a port other than 0 for a *gue* tunnel. With the other tunnel types, the value must be 0.
	Range: 0 to 65535. Default: 0.

*tunnel-checksum* = _WORD_
	Checksum mode of *gue* and *gre* tunnels: *none*, *full* or *remote*. Default: none.

*weight* = _NUMBER_
	The server's share of new connections, relative to the other servers. A server with weight 0 receives no new connections.
	Range: 0 to 65535. Default: 1.

*connections* = _NUMBER_
	Upper connection threshold. A server that has this many concurrent connections receives no new ones. 0 means no limit.
	Range: 0 to 1000000000. Default: 0.

*connections-again* = _NUMBER_
	Lower connection threshold. A server that has reached the upper threshold (the *connections* setting) receives new connections again
	when its connection count has fallen to this value. The value must not exceed the *connections* setting. The value 0 means three
	quarters of *connections*.
	Range: 0 to 1000000000. Default: 0.

*on-down* = _COMMAND_
	Command to run when a health check marks a server of the pool as down. See *STATE CHANGE COMMANDS*. Default: none.

*on-up* = _COMMAND_
	Command to run when a server that was down passes all its checks again. Default: none.

## real

*real* _ADDRESS_[:_PORT_] { } defines one server of a pool. If the port is omitted, the server uses the port of the virtual service. The
server's port can differ from the virtual service's port only with *forward = masq*. A setting that the *real* section omits is inherited
from the pool. If neither the *real* section nor the pool has the setting, its default applies.

*forward* = _WORD_
	Forwarding method. With *masq*, the director rewrites packets to the address and port of the server, and replies pass through the
	director. With *direct*, the director forwards packets unchanged, and the server replies to the client directly. With *tunnel*, the
	director encapsulates the packets, so the server can be on another network, and the server replies to the client directly. See
	*FORWARDING METHODS*. Default: masq.

*tunnel* = _WORD_
	Encapsulation used with *forward = tunnel*: *ipip*, *gue* or *gre*. Default: ipip.

*tunnel-port* = _NUMBER_
	UDP port of a *gue* tunnel. You must set a port other than 0 for a *gue* tunnel. With the other tunnel types, the value must be 0.
	Range: 0 to 65535. Default: 0.

*tunnel-checksum* = _WORD_
	Checksum mode of *gue* and *gre* tunnels: *none*, *full* or *remote*. Default: none.

*weight* = _NUMBER_
	The server's share of new connections, relative to the other servers. A server with weight 0 receives no new connections.
	Range: 0 to 65535. Default: 1.

*connections* = _NUMBER_
	Upper connection threshold. A server that has this many concurrent connections receives no new ones. 0 means no limit.
	Range: 0 to 1000000000. Default: 0.

*connections-again* = _NUMBER_
	Lower connection threshold. A server that has reached the upper threshold (the *connections* setting) receives new connections again
	when its connection count has fallen to this value. The value must not exceed the *connections* setting. The value 0 means three
	quarters of *connections*.
	Range: 0 to 1000000000. Default: 0.

*on-down* = _COMMAND_
	Command to run when a health check marks the server as down. See *STATE CHANGE COMMANDS*. Default: none.

*on-up* = _COMMAND_
	Command to run when the server was down and passes all its checks again. Default: none.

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
	Algorithm that chooses the server for a new connection, given as the name of a kernel scheduler: *wlc*, *wrr*, *lc*, *rr*, *sed*,
	*nq*, *sh*, *mh*, *dh*, *fo*, *ovf*, *lblc* or *lblcr*. The schedulers *sh*, *mh* and *dh* choose the server by a hash. If the hash
	selects a server with weight 0, such as a drained server, the client's connection fails. With *sh* and *mh*, set the scheduler flag
	*fallback* to send these clients to another server.
	Default: wlc; wrr with backend = nft.

*scheduler-flags* = _LIST_
	Options of the *sh* and *mh* schedulers. These schedulers choose a server by hashing the client's address. If that server has weight 0
	or accepts no more connections, the flag *fallback* sends the client to another server. With the flag *port*, the client's port is
	included in the hash. haven also accepts *flag-3*, the third scheduler flag of IPVS, but that flag has no effect because no scheduler
	uses it.
	Default: none.

*one-packet* = *yes*|*no*
	Whether to choose a server separately for each packet. Requires *protocol = udp*. Default: no.

*persistence* = _TIME_
	Persistence timeout, in whole seconds. A client that has no open connections stays assigned to its server for this long. If the server
	is drained or quiesced, the client moves to another server with its next connection (see *PERSISTENT AND UDP CLIENTS*). 0s disables
	persistence. Range: 0s to 744h. Default: 0s.

*persistence-mask* = _NUMBER_
	Prefix length by which clients are grouped for persistence. All clients in one network of this size are sent to the same server, as if
	they were one client. With the value 0, clients are not grouped: each client address is assigned to a server separately. The maximum for
	IPv4 is 32. Range: 0 to 128. Default: 0.

*persistence-engine* = _NAME_
	Alternative way to identify clients for persistence. The value *sip* identifies clients by their SIP Call-ID. Default: none.

*fallback* = _ADDRESS_:_PORT_
	Server that receives the new connections while the virtual service is down, that is, while too few of its real servers are healthy.
	Default: none. Without a fallback server, the real servers that are still healthy continue to receive connections while the service is
	down.

*fallback-forward* = _WORD_
	Forwarding method for the fallback server: *masq*, *direct* or *tunnel*. Default: masq.

*failed* = _WORD_
	Action for a server that fails its health checks. With *remove*, haven removes the server from the kernel's list of real servers, and
	the server's connections end. With *quiesce*, the server stays in the kernel's list with weight 0 and receives no new connections. In a
	UDP service, haven removes a failed server even with *quiesce*, unless the service has *one-packet = yes*. Default: remove.

*slow-start* = _TIME_
	When a failed server becomes healthy again, its weight rises gradually to the configured value over this time.
	Range: 0s to 1h. Default: 0s.

*quorum* = _NUMBER_
	Number of real servers that must be healthy before the virtual service is marked as up. Range: 1 to 1024. Default: 1.

*quorum-down* = _NUMBER_
	Minimum number of healthy real servers that the virtual service needs to stay up. The service goes down when fewer than this many
	servers are healthy. The value must not exceed the *quorum* setting. The value 0 means that *quorum-down* is equal to *quorum*.
	Range: 0 to 1024. Default: 0.

*on-down* = _COMMAND_
	Command to run when the virtual service goes down, because too many of its real servers have failed or are drained. See *STATE CHANGE
	COMMANDS*. Default: none.

*on-up* = _COMMAND_
	Command to run when the virtual service comes up: when haven starts, and when the service reaches its *quorum* again. Default: none.

# STATE CHANGE COMMANDS

Every node of the director's group checks the real servers, and runs the *on-down* and *on-up* commands according to its own results. The
commands run as root and without a shell. The load balancer does not wait for the commands to finish. haven adds no arguments, and sets
these environment variables:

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

When haven starts or restarts, it runs one command for each virtual service: normally *on-up*, or *on-down* if the service is down. haven
also runs this initial command for a virtual service that a reload adds. The *on-up* command of a real server does not run at startup, but
only when the server recovers from a failure. A reload runs no command for an existing service or server whose state has not changed. After
a restart of haven, *on-down* runs again for a server that is still down. haven does not run a server's commands while that server is
drained. If several virtual services share a pool, a server's command still runs only once for each change of the server's state.

A director runs at most 8 commands at a time, and only one for each server or service. Further commands wait for their turn. haven skips a
waiting command if the server or service returns to its previous state before the command can start. haven kills a command after 60 seconds.
A command that fails is reported in *haven events* and is not retried.

# KERNEL MODULES

With *backend = ipvs*, the kernel loads the *ip_vs* module and the scheduler modules (such as *ip_vs_wlc*) on demand. If a module is
missing, the director fails to start and reports the reason, and the group moves to another node.

# EXAMPLES

Two directors balance HTTP over two real servers with NAT. Clients connect to 10.0.0.111, and the servers use 192.168.0.1 as their
gateway. Connections are synchronized over eth1. If both servers fail, a local server on port 8080 receives the new connections.

```
group lb {
    nodes = {alpha, beta}
    director front {
        sync-interface = eth1
        pool farm {
            real 192.168.0.11:80 { }
            real 192.168.0.12:80 { weight = 2 }
            check http { url = "http://%h:%p/health" }
        }
        virtual 10.0.0.111:80 { pool = farm  fallback = 127.0.0.1:8080 }
    }
    address 10.0.0.111/24 { device = eth0 }
    address 192.168.0.1/24 { device = eth1 }
}
```

Two nodes, with the addresses 10.0.0.1 and 10.0.0.2, are both directors and real servers:

```
group servers {
    nodes = {alpha, beta}
    everywhere = yes
    realserver 10.0.0.111 { }
    service nginx { }
}
group lb {
    nodes = {alpha, beta}
    director web {
        pool both {
            forward = direct
            real 10.0.0.1:80 { }
            real 10.0.0.2:80 { }
            check http { url = "http://%h:%p/" }
        }
        virtual 10.0.0.111:80 { pool = both  scheduler = sh }
    }
    address 10.0.0.111/24 { device = eth0 }
}
```

# SEE ALSO

*haven.conf*(5), *haven-checks*(7), *haven-ldirectord*(8), *haven*(8), *ipvsadm*(8)
