haven-director(5)

# NAME

haven-director - load balancing: virtual services in front of pools of real servers

# DESCRIPTION

A *director* is a resource of a group in *haven.conf*(5); its words stand below (SETTINGS). While the group runs on a node, that
node's kernel (IPVS, or nftables) spreads the connections to the *virtual* services over the *real* servers of their pools. The servers
are checked all the time, by every node of the group: a server that fails leaves the table, and who takes over knows
already who works. A server that nobody has looked at yet is used.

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

The director stands before the addresses: its table is in place before packets come to them. On a node that may take
over, IPVS has it already (see *FAILING OVER*).

# HOW PACKETS REACH THE SERVERS

*masq*
	The director rewrites the packets to the server's address and port, and the answers back. The answers must come
	through it: its inner address (192.168.0.1 above) belongs into the group too, and is the servers' gateway. The nodes
	need *net.ipv4.ip_forward = 1*.

*direct*
	The packets go to the server as they are, in the same network; it answers the client itself, from the virtual
	address, which it has on its loopback interface and tells nobody of: that is what the resource *realserver* does, where haven
	runs on the server, too. Ports cannot differ.

*tunnel*
	As *direct*, wrapped (*ipip*, *gue* or *gre*), so that the server may be anywhere. It unwraps them, and has the virtual
	address as above.

# REAL SERVERS THAT ARE DIRECTORS

Two machines can share the load and back each other up: a group that runs *everywhere* has the resource *realserver*
_ADDRESS_ and the service; another group has the *director* with *forward = direct*, and the *address*. The standby
director serves as a real server; the active one serves, too. The address is on the loopback interface of both all the
time, and on the active one's network interface as well: only there ARP and neighbour solicitations are answered.

On standby, the kernel of such a node has nobody but the node itself in the table of that service: else it would
balance once more what the active director sends to it, and so would the active one. It knows itself by the addresses of
its interfaces, and by its *realserver* resources.

*realserver* raises *net.ipv4.conf.all.arp_ignore* to 1 and *arp_announce* to 2, before the address is added, and when the
last one of a node has stopped, puts back what was there before, also after a crash. What somebody takes away meanwhile
is restored within 10 seconds. For a tunnel, the tunnel's interface (*tunl0*) must be up besides, with *rp_filter* 0 or 2.

# WHO WORKS

A server *works* while all checks of its pool are up for it. With *failed = remove* one that does not leaves the table,
with *failed = quiesce* it stays with weight 0. A service is down when fewer than *quorum-down* of its servers work, and up
again with *quorum*. While it is down, and has a *fallback*, that gets the new connections, and the servers that still
work end what they have begun; without one, they go on.

Before a server is worked on, *haven drain* gives it no new connections, and *haven lvs* shows those that are left.

# CLIENTS THAT IPVS REMEMBERS

The kernel remembers where a client was sent: a persistent one for *persistence* seconds, one that sends by UDP from one port for
five minutes after its last packet. By itself it goes on sending it there when that server is dead or drained. So a
director sets *net.ipv4.vs.expire_nodest_conn* and *net.ipv4.vs.expire_quiescent_template* to *1*, and both go elsewhere: at once when
their server has left the table, a persistent one with its next connection when its server is drained or quiet. What is
open goes on. A server that fails leaves a table for UDP also with *failed = quiesce*, since by UDP nobody begins anew. A drained one keeps a
client that goes on sending from one port.

Both settings are for all that use IPVS in this network namespace. They are set once, when the first table is made after IPVS was
loaded, and stay when haven ends. Who wants persistent clients to stay with a drained server until their session is
over sets the second one to *0* afterwards, and haven leaves it so until the machine, or the module, starts anew.

# WHOSE TABLE IT IS

What the configuration names is haven's: every ten seconds the kernel's table is compared with it, and what somebody
has changed is restored, with a line in the log. Other virtual services are left alone, unless *sweep = yes*. When the
group stops for good (*haven stop*), its services are removed on all nodes, and nothing else; likewise on a node that is
put on standby (*haven standby*), or on which haven stops. A director that gives its group away keeps them.

A reload changes what differs: connections to servers that stay are not touched.

# FILES OF LDIRECTORD

*ldirectord* names files as *ldirectord*(8) has them. Their services stand beside those of the configuration. A server of
such a file comes into the table once its check has found it up, not before. Each file is looked at every two seconds: with
*autoreload = yes* it is read anew when it has changed, else with the next reload; 8 MiB are the most. A file that is wrong stops nobody, nor one
that a power cut has damaged: the table stays as it was, and the log and *haven events* say where. A director that never had a good file does not start, so
that its group goes to another node, and reads the file once it is mended. *haven-ldirectord*(8) does the same without a
cluster, and says what is different from ldirectord.

# FAILING OVER

Every node that may have to take over has the table in its kernel, with what its own checks say, and *haven lvs* says there
that it is ready to. No packet comes to it, for the addresses are elsewhere, but for connections that this node itself
makes to a virtual service: they go straight to a server. Where the virtual address is on a standby node for any other
reason than a *realserver* resource of its own, the service is not in its table; *haven lvs* says so.

With *sync-interface*, the active director tells the others which connections there are, and they go on through the one
that takes over, whatever the mode. The kernel does that by multicast (224.0.0.81, UDP port 8848) in clear text:
use a network of the directors' own. A connection is told of once it is made, so that young ones survive too, and then
every ten seconds while it is in use: *net.ipv4.vs.sync_threshold* is set to *0 0*, *sync_refresh_period* to *10*,
*sync_retries* to *1*. That costs about 40 bytes each time.

Nobody is told of the past. A connection that began while a standby was away is told of once it is used again: so that
those in use survive the way back too, let 15 seconds pass before it (*failback = after 15s*).

The schedulers *sh* and *mh* find the same server for the same client on every director. With one of them in the plan
*net.ipv4.vs.sloppy_tcp* and *sloppy_sctp* are set to *1*, so that the kernel takes up a connection from a packet in its midst,
and connections go on without *sync-interface*, too, while the servers that work are the same.

# WITHOUT IPVS

With *backend = nft* nftables does the work, by NAT alone (*forward = masq*), in a table of its own, _haven.GROUP.DIRECTOR_.
It needs a kernel with nftables and conntrack, and haven built with libnftables. The words, checks and commands are the
same, but for these:

- Schedulers are *rr*, *wrr* (the default), *sh* and *mh*; nftables does not count connections. *sh* and *mh* are one: a hash
  of the client's address that moves few other clients when a server comes or goes.
- Firewall marks, all ports at once, *one-packet*, *persistence-engine*, *connections*, direct routing and tunnels are
  refused, by *haven check*; with *backend = auto* by the start, as far as it comes to nftables, where *lc*, *wlc*, *sed*
  and *nq* then go by the weights.
- A server with weight 0, drained or quiet, keeps its connections; of one that is removed they are ended, and the
  client hears of it with its next packet. A persistent client of such a server gets another one.
- *sync-interface* is refused: connections are told to nobody. Who takes over learns of each from its next packet: from a
  server's, if that server stands behind one service only, and with *sh* and *mh* from the client's, too. So TCP
  connections mostly go on with these two, and many with the others; not with *masquerade*, nor persistent ones.
- A fallback on a loopback address is the director itself, which has to listen on all its addresses.
- Packets and bytes are not counted, and connections by *net.netfilter*'s conntrack table: see that it is large enough
  (*nf_conntrack_max*).

# SETTINGS

## director

*director* _NAME_ { } balances load: the kernel's IPVS table of this node is set up while the group runs here, and follows
what the checks of its pools say. Write it before the group's addresses:
then the table is in place before packets come, and is taken away after they have ceased.

*backend* = _WORD_
	What spreads the connections: *ipvs*; *nft*, nftables, for kernels without IPVS, which only rewrites addresses
	(forward = masq), see WITHOUT IPVS; *auto*, IPVS where the kernel has it at the start. Default: ipvs.

*masquerade* = *yes*|*no*
	With nftables: whether the servers see the director as the client, so that they need not have it as their gateway.
	Default: no.

*sync-interface* = _NAME_
	The network over which the active director tells the others of its connections, so that these go on there when it
	fails. Default: none, connections are not told.

*sync-id* = _NUMBER_
	Tells several pairs of directors in one network apart. 0 to 255. Default: 0.

*ldirectord* = _LIST_
	Absolute paths of files as *ldirectord.cf* has them: their virtual services are served too, with checks of the types
	connect, ping, on, off, and negotiate for http, https, dns and none. 8 MiB each at most. Read at the start, by each
	*haven reload*, which says what has changed in them, and by *haven check*; a wrong file leaves the table as it is. Hosts
	stand in them as addresses. Default: none.

*sweep* = _YES_
	Whether virtual services that others have set up in this kernel are removed. Default: no.

## realserver

*realserver* _ADDRESS_ { } in a group makes the node a real server of that address, for directors that send packets on as
they are or through a tunnel: the address is on the loopback interface, and the network is told nothing of it. IPv4
needs *net.ipv4.conf.*_DEVICE_*.arp_ignore* of 1 and *arp_announce* of 2 at least; they are raised, and are as they were
found when the last of these resources has stopped here. The group mostly runs *everywhere*; an *address* resource of
the same address may stand in another group.

*device* = _NAME_
	The network interface that does not answer for the address. Not for IPv6. Default: no interface does.

## pool

Real servers that do the same. What a pool says of *forward*, *tunnel*, *weight* and connections goes for all servers in
it that say nothing else. Its checks, *check tcp* and so on, are those of a group, except that they are written once for
all servers: the address that they connect to is left out, and the port where it is the server's; in any other value,
*%h* is replaced by the server's address, and *%p* by its port, as in url = "http://%h:%p/health". A server works while
all its checks are up; before it has been looked at, it is used. There may be 1024 servers in a pool.

*forward* = _WORD_
	How packets reach the server: *masq*, rewritten to its address and port, and its answers pass through the director;
	*direct*, sent on as they are, and it answers the client itself; *tunnel*, the same through a tunnel. Default: masq.

*tunnel* = _WORD_
	With forward = tunnel: *ipip*, *gue* or *gre*. Default: ipip.

*tunnel-port* = _NUMBER_
	The UDP port of a *gue* tunnel. 0 to 65535. Default: 0.

*tunnel-checksum* = _WORD_
	Of *gue* and *gre* tunnels: *none*, *full* or *remote*. Default: none.

*weight* = _NUMBER_
	Its share of the new connections; with 0 it gets none. 0 to 65535. Default: 1.

*connections* = _NUMBER_
	So many at once, and it gets no more. 0 is without limit. 0 to 1000000000. Default: 0.

*connections-again* = _NUMBER_
	When it has no more than so many, it gets some again. 0 is three quarters of *connections*. 0 to 1000000000.
	Default: 0.

## real

*real* _ADDRESS_[:_PORT_] { } is one server of a pool. Without a port it has that of the virtual service; without
forward = masq it has to. What is not written here is as the pool says.

*forward* = _WORD_
	How packets reach the server: *masq*, rewritten to its address and port, and its answers pass through the director;
	*direct*, sent on as they are, and it answers the client itself; *tunnel*, the same through a tunnel. Default: masq.

*tunnel* = _WORD_
	With forward = tunnel: *ipip*, *gue* or *gre*. Default: ipip.

*tunnel-port* = _NUMBER_
	The UDP port of a *gue* tunnel. 0 to 65535. Default: 0.

*tunnel-checksum* = _WORD_
	Of *gue* and *gre* tunnels: *none*, *full* or *remote*. Default: none.

*weight* = _NUMBER_
	Its share of the new connections; with 0 it gets none. 0 to 65535. Default: 1.

*connections* = _NUMBER_
	So many at once, and it gets no more. 0 is without limit. 0 to 1000000000. Default: 0.

*connections-again* = _NUMBER_
	When it has no more than so many, it gets some again. 0 is three quarters of *connections*. 0 to 1000000000.
	Default: 0.

## virtual

*virtual* _ADDRESS_:_PORT_ { } is what clients connect to; *virtual mark:*_NUMBER_ is all that the firewall has given that
mark. An IPv6 address stands in brackets, and in quotes. Without a port, and with persistence, it is all ports.

*protocol* = _WORD_
	Of an address: *tcp*, *udp* or *sctp*. Default: tcp.

*family* = _WORD_
	Of a mark: *ipv4* or *ipv6*. Default: ipv4.

*pool* = _LIST_
	Pools whose servers stand behind it. Several services may share one. Required.

*scheduler* = _NAME_
	How the next server is found, by the name of a scheduler in the kernel: *wlc*, *wrr*, *lc*, *rr*, *sed*, *nq*, *sh*, *mh*,
	*dh*, *fo*, *ovf*, *lblc*, *lblcr*. With *sh*, *mh* and *dh* IPVS gives nobody to those clients whose server has
	weight 0, drained or quiet; with the flag *fallback* of *sh* and *mh* it gives them another. Default: wlc; wrr with backend = nft.

*scheduler-flags* = _LIST_
	Of *sh* and *mh*: *fallback*, a client whose server takes no more, or has weight 0, gets another; *port*, the client's port counts, too.
	*flag-3* is nobody's yet. Default: none.

*one-packet* = _YES_
	With protocol = udp: each packet finds its own server. Default: no.

*persistence* = _TIME_
	How long a client without connections stays with its server, in whole seconds. A client whose server is drained or
	quiet goes elsewhere with its next connection (CLIENTS THAT IPVS REMEMBERS). 0s to 744h.
	Default: 0s.

*persistence-mask* = _NUMBER_
	All clients of one network of so many bits are one; 0 is each by itself. 0 to 128. Default: 0.

*persistence-engine* = _NAME_
	What else tells clients apart: *sip*, by their Call-ID. Default: none.

*fallback* = _ADDRESS_:_PORT_
	A server that takes the new connections while the service is down. Default: none; whoever is left goes on.

*fallback-forward* = _WORD_
	How packets reach that: *masq*, *direct* or *tunnel*. Default: masq.

*failed* = _WORD_
	What becomes of a server that does not work: *remove*, it leaves the table and its connections end; *quiesce*, it
	stays with weight 0 and gets no new ones, but by UDP it leaves the table all the same. Default: remove.

*slow-start* = _TIME_
	How long the weight of a server that works again takes to rise to its own. 0s to 1h. Default: 0s.

*quorum* = _NUMBER_
	So many working servers make the service up. 1 to 1024. Default: 1.

*quorum-down* = _NUMBER_
	Fewer than so many make it down; 0 is fewer than *quorum*. 0 to 1024. Default: 0.

# KERNEL

With *backend = ipvs* the module *ip_vs* and those of the schedulers (*ip_vs_wlc*) are loaded by the kernel as needed. Where they are missing,
the start fails with a word about it, and the group goes to another node.

# SEE ALSO

*haven.conf*(5), *haven-checks*(7), *haven-ldirectord*(8), *haven*(8), *ipvsadm*(8)
