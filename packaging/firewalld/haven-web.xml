<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>haven dashboard</short>
  <description>The dashboard, health endpoints and metrics of a haven node, by HTTP and HTTPS.</description>
  <port protocol="tcp" port="6942"/>
  <port protocol="tcp" port="6943"/>
</service>
