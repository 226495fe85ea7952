haven-cloud(7)

# NAME

haven-cloud - virtual IPs that a cloud provider's API moves between the nodes

# DESCRIPTION

If an *address* section of *haven.conf*(5) has a *provider*, haven asks that provider's API to route the address to the active node, and
keeps verifying the result. _cloud.md_ is the guide, and says what has been tested.

## Start and stop

The node adds the address to its interface, assigns it, and reads the assignment until the provider confirms the change. The address is then
started, and the resources that are listed after it start. If the provider has accepted the assignment but the reads fail, the address
starts without the confirmation. Consecutive addresses of a group are assigned at the same time. The node sends no ARP probes or
announcements for the address.

A failover does not involve the previous node. A stop removes the address from the interface but does not unassign it at the provider,
because the next active node might already have it.

Before a switchover, the target node checks the API. If the check fails twice, the switchover is canceled and the group keeps running,
unless no other node can run the group. That is the case after *haven standby* on one of two nodes; with *--wait*, that command undoes the
standby when the address has not been assigned for 15 s. A failback waits until a start that is in progress has finished.

## The last known holder

The cluster remembers the node for which the provider last accepted or confirmed an assignment. That node presumably still gets the traffic,
so it can start the address while the API is down, and verifies the assignment later. If another node tries in vain to assign the address
for 10 s while the last known holder is online, the group returns to the holder. *haven move* to the holder needs no check of the API.

## Verification

A node begins an assignment only while it has a lease, but a request can complete after another node has taken over. The active node
therefore keeps reading the assignment, and assigns the address again if it has moved. *haven events* reports each such repair.

After a start, the interval between reads begins at 1 s and doubles until it reaches *provider-interval*. The node reads at once and begins
this sequence again when another node comes online or stops the group, when a frozen group resumes, and after a restart of
haven-core. A group that resumes, or is adopted by a new haven-core, does not wait for that read. During maintenance, the node reads the
assignment but does not change it.

## Errors

An error of the API does not affect a running group whose address is in place. Other errors are handled as follows:

- If the API does not answer or reports a temporary error, the node retries with pauses of up to 8 s. This does not count against the
  group's *restart* setting. After *provider-timeout*, the group moves to another node if one is healthy, and otherwise the node keeps
  trying. A node that has given way is avoided for five times *provider-timeout*, until its readiness check recovers from a failure, or
  until you run *haven clear* there.
- If the API reports that its rate limit is exceeded, the node pauses its reads or its assignments, whichever was throttled. The pause
  follows the header Retry-After, up to 5 minutes, and is longer if the error persists.
- If the provider refuses four assignments in a row, for example because of a missing permission, the node gives way to a healthy node, if
  there is one, without waiting for *provider-timeout*.

A node keeps the provider's identifiers, the contents of the credentials file, and its temporary key or token until it has obtained new
ones, or until havend restarts. A failover therefore works while the metadata service or the identity service is down.

## Readiness check

Every node of the group checks the API at twice *provider-interval*. The check reads the assignment and tests as much of an assignment as is
possible without changing anything. If the check fails, *haven health* lists the problem *provider-refused* or *provider-unreachable*, and
haven prefers other nodes.

## Rate limits

haven limits the requests of all nodes together to the rates below. Half of the rate is reserved for assignments. If a cluster has so many
addresses that the other half does not suffice, haven lengthens *provider-interval* automatically. Other programs that use the same
account share the provider's limit, and haven does not know about them.

[[ *Provider*
:[ *Requests*
:[ *Shortest interval*
|  Hetzner Cloud
:  3600, refilled at 1 per second
:  4 s for each address and node
|  AWS, OpenStack
:  50, refilled at 5 per second
:  0.8 s for each address and node
|  script
:  not limited
:  *provider-interval*

For a script, the pauses between retries grow to an eighth of *provider-interval* if that exceeds 8 s, and to 2 minutes after throttling.

# PROVIDERS

*hetzner-floating*
	A floating IP of Hetzner Cloud, IPv4 or IPv6. An IPv6 floating IP is a /64 network, so all addresses in it must be in one group. The
	check tests the token with an update of the floating IP that changes nothing.

*hetzner-alias*
	An alias IP in a private network of Hetzner Cloud. haven removes the alias from the server that has it, and then adds it to the active
	node. The servers' other aliases are kept. The check tests the token with an update of the network that changes nothing.

*aws-private*
	A secondary private IPv4 address of an EC2 network interface. All nodes must be in one subnet. The check cannot test the permission to
	assign the address.

*aws-elastic*
	An Elastic IP, which haven associates with the primary private address of the node's interface. An interface can have only one such
	address. The check makes a dry run.

*aws-route*
	An address outside the VPC's range, IPv4 or IPv6, for which each table in *provider-route-tables* has a host route. haven points these
	routes to the node's interface. If a table cannot be changed, haven changes the others and lists a problem.
	The check makes a dry run, and verifies that the interface's source/destination check is disabled.

*openstack-floating*
	A floating IP of OpenStack, which haven associates with the first fixed IPv4 address of the node's port. A port can have only one such
	address. The check logs in and rejects a credential that has only the role *reader*, but cannot test the permission to update the
	floating IP.

*script*
	Any other provider. See *PROVIDER SCRIPTS*.

A node finds its own identity at the provider from the metadata service (Hetzner Cloud, AWS) and from the MAC address of the virtual IP's
interface.

# CREDENTIALS

The file that *provider-credentials* names must exist on every node of the group, with the mode 0600. Its contents depend on the provider:

Hetzner Cloud
	The API token, on the first line.

AWS
	The lines *AWS_ACCESS_KEY_ID=*_ID_ and *AWS_SECRET_ACCESS_KEY=*_KEY_, and optionally *AWS_SESSION_TOKEN=*_TOKEN_. Prefer the instance's
	IAM role.

OpenStack
	The lines *OS_APPLICATION_CREDENTIAL_ID=*_ID_ and *OS_APPLICATION_CREDENTIAL_SECRET=*_SECRET_.

The case of the names, a leading *export*, quotes and other lines are ignored. The file is read again by the first readiness check after
ten minutes, and whenever the provider has refused a request. To replace a credential, write the new one to the file on all nodes, and then
revoke the old one.

# PROVIDER SCRIPTS

With *provider = script*, haven runs *provider-command* with two more arguments: an action, and the virtual IP without its prefix length.
The program runs as the user *haven* or *nobody*, and gets the contents of *provider-credentials* on its standard input. Its environment
consists of *PATH*, *LC_ALL*, *HAVEN_NODE* (the name of this node) and *HAVEN_DEVICE* (the interface of the virtual IP).

*status*
	Prints where the provider routes the address, as one word: *here*, *elsewhere*, *nowhere*, or *moving* while an assignment is in
	progress. A space and the provider's name for the machine that has the address may follow. The program must ask the provider, and must
	not report a remembered result.

*assign*
	Asks the provider to route the address to this node, and need not wait for the result. haven may repeat this action, and kills the
	program when the group stops or the lease expires. The action must therefore work from any state, and without the previous node. In a
	failover, *assign* runs before *status*, and can run although the address is already here.

*check*
	Runs after *status* in the readiness check. Tests that *assign* would work, without changing anything.

*assign* may run for *provider-timeout*. *status* and *check* together may run for 25 s. The exit status has the following meaning. After a
failure, haven quotes the program's standard error.

[[ *Exit status*
:[ *Meaning*
|  0
:  Success.
|  75
:  The provider's rate limit is exceeded.
|  77
:  The provider refuses the request, and an operator must act.
|  any other
:  A temporary error.

See _examples/cloud/hetzner-robot_.

# LIMITS

With *aws-elastic* and *openstack-floating*, the provider translates the traffic to the node's own address, on which the services must
listen. The lease filter has no effect on such traffic, which reaches the previous node until the provider has moved the address. Let haven
start and stop the service, so that the service does not answer there.

haven connects to the API directly, and does not use an HTTP proxy.

# SEE ALSO

*haven*(8), *haven.conf*(5), *haven-web*(5)
