<?xml version="1.0"?>
<cib validate-with="pacemaker-3.0" epoch="9">
  <configuration>
    <crm_config>
      <cluster_property_set id="b">
        <nvpair id="b1" name="stonith-enabled" value="true"/>
        <nvpair id="b2" name="migration-threshold" value="3"/>
      </cluster_property_set>
    </crm_config>
    <nodes><node id="1" uname="alpha-x"/><node id="2" uname="beta-x"/></nodes>
    <resources>
      <group id="db">
        <primitive id="data" class="ocf" provider="heartbeat" type="Filesystem">
          <instance_attributes id="data-i">
            <nvpair id="d1" name="device" value="/dev/sdb1"/>
            <nvpair id="d2" name="directory" value="/srv/M&#252;ller &amp; S&#246;hne"/>
            <nvpair id="d3" name="fstype" value="ext4"/>
          </instance_attributes>
          <operations><op id="o1" name="monitor" interval="20s" timeout="40s"/></operations>
        </primitive>
        <primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr2">
          <instance_attributes id="ip-i">
            <nvpair id="i1" name="ip" value="10.9.0.130"/>
            <nvpair id="i2" name="cidr_netmask" value="24"/>
          </instance_attributes>
        </primitive>
        <primitive id="pg" class="systemd" type="postgresql"/>
      </group>
      <primitive id="web" class="lsb" type="nginx"/>
      <clone id="everywhere"><primitive id="sync" class="systemd" type="chrony"/></clone>
      <master id="ms"><primitive id="copies" class="ocf" provider="heartbeat" type="Stateful"/></master>
      <primitive id="power" class="stonith" type="fence_virsh">
        <instance_attributes id="p-i">
          <nvpair id="p1" name="ipaddr" value="10.9.0.7"/>
          <nvpair id="p2" name="passwd" value="S3cr3t"/>
          <nvpair id="p3" name="pcmk_host_list" value="alpha-x,beta-x"/>
        </instance_attributes>
      </primitive>
    </resources>
    <constraints>
      <rsc_location id="l1" rsc="db" node="beta-x" score="100"/>
      <rsc_location id="l2" rsc="web" node="alpha-x" score="-INFINITY"/>
      <rsc_order id="o1" first="db" then="web"/>
      <rsc_order id="o2" first="web" first-action="stop" then="db" then-action="stop"/>
      <rsc_colocation id="c1" rsc="web" with-rsc="everywhere" score="INFINITY"/>
    </constraints>
  </configuration>
  <status><node_state uname="alpha-x"/></status>
</cib>
