<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>haven file mirroring</short>
  <description>Replication of mirrored directories between the servers of a haven cluster.</description>
  <port protocol="tcp" port="6694"/>
</service>
