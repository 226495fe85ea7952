<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>haven cluster node</short>
  <description>Heartbeats, joining of new nodes, and distribution of the configuration between the nodes of a haven cluster.</description>
  <port protocol="udp" port="694"/>
  <port protocol="tcp" port="694"/>
  <port protocol="tcp" port="695"/>
</service>
