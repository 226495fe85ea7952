<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>haven witness</short>
  <description>The quorum tiebreaker for haven clusters.</description>
  <port protocol="udp" port="6941"/>
</service>
