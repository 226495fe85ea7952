/* What somebody has to know now. Each finding: what is wrong, in havend's own words why, where its details are, and
 * whether somebody has to act (`grave`) or has merely wanted it so. */

import { list, suppression } from "/page/words.js";

/* The codes of the events in which a node reports why it could not run a group. */
const FAILURE_CODES = ["start-failed", "run-failed"];
/* The codes of a group that is stopped on purpose. */
const INTENDED_CODES = ["stopped-by-operator", "dependency-stopped"];
const LINKS = { "down": "is down", "late": "has delayed heartbeats", "one-way-in": "is one-way: that node does not receive this node's heartbeats",
                "one-way-out": "is one-way: no heartbeats arrive from that node" };

function judgeNode(n, found) {
    const at = `#node/${n.name}`;

    if (n.state === "offline")
        found.push({ grave: true, at, what: `${n.name} is offline`, why: n.text });
    else if (n.state !== "online")
        found.push({ at, what: `${n.name} is ${n.state === "standby" ? "in standby" : n.state}`, why: n.text });
    else if (n.text)
        found.push({ grave: true, at, what: `${n.name} has a problem`, why: n.text });
    if (n.config_differs)
        found.push({ at, what: `${n.name} has a different configuration`, why: "use the same file on all nodes, then run 'haven reload'" });
    for (const link of n.state === "offline" ? [] : n.links)
        if (LINKS[link.state])
            found.push({ grave: true, at, what: `Link ${link.name} to ${n.name} ${LINKS[link.state]}`, why: "" });
}

function judgeCopies(g, found) {
    const behind = g.copies.filter((c) => !c.counts && c.role !== "leads");

    if (behind.length)
        found.push({ grave: true, at: `#group/${g.name}`,
                     what: `${g.name}: replica not in sync on ${behind.map((c) => c.node).join(", ")}`,
                     why: behind.map((c) => c.text).filter(Boolean).join("; ") });
}

const runsNowhere = (g) => g.state === "failed" && !g.everywhere;

/* Each node has told its own reason, as far back as events go. */
function judgeFailures(g, events, found) {
    const nodes = g.failed_on.split(" ");
    const told = nodes.map((node) => events.find((e) => FAILURE_CODES.includes(e.code) && e.subject === g.name && e.nodes.includes(node))?.text);
    const why = [...new Set(told.filter(Boolean))].join("; ") || `'haven events --all ${g.name}' shows the cause`;

    found.push({ grave: true, at: `#group/${g.name}`, what: `${g.name} ${runsNowhere(g) ? "is not running: it has failed" : "has failed"} on ${list(nodes)}`,
                 why: `${why}. Fix the cause, then run 'haven clear ${g.name}'` });
}

function judgeGroup(g, events, found) {
    const at = `#group/${g.name}`;
    const wanted = INTENDED_CODES.includes(g.code);

    if (["failed", "blocked", "stopped"].includes(g.state) && !(g.failed_on && runsNowhere(g)))
        found.push({ grave: !wanted, at, what: `${g.name} is ${g.state}`, why: g.text });
    if (g.failed_on)
        judgeFailures(g, events, found);
    for (const r of g.resources)
        if (r.state === "failed")
            found.push({ grave: true, at, what: `${g.name}: ${r.name} has failed`, why: r.text });
    for (const c of g.checks)
        if (c.state === "down")
            found.push({ grave: true, at, what: `${g.name}: check ${c.name} is down`, why: c.text });
    if (g.copies)
        judgeCopies(g, found);
}

/* Of the node that serves: others know no connections. */
function judgeDirector(d, found) {
    if (d.trouble)
        found.push({ grave: true, at: "#directors", what: `Director ${d.name || d.group}`, why: d.trouble });
    for (const v of d.state === "active" ? d.services : [])
        if (v.state !== "up")
            found.push({ grave: true, at: "#directors", what: `${v.service} is unavailable`,
                         why: `${v.working} of ${v.servers.length} servers are healthy, ${v.quorum} required` });
}

/* "acknowledged", when of all that is down in this watch somebody knows, or knows what is before it; else "". */
export function takenCareOf(w, checks) {
    const down = (checks?.watched ?? []).filter((t) => t.watch === w.name && t.state === "down");
    return down.every((t) => t.quiet && t.quiet !== "flapping") ? list([...new Set(down.map((t) => suppression(t.quiet)))]) : "";
}

function judgeWatch(w, checks, found) {
    const taken = takenCareOf(w, checks);

    if (w.down)
        found.push({ grave: !taken, at: "#checks", what: `Watch ${w.name}: ${w.down} down${taken && `, ${taken}`}`, why: w.text });
}

/* `events`: as merge() makes them, the newest first. */
export function judge(view, { lvs, checks }, events) {
    const found = [];

    if (!view.quorum.held)
        found.push({ grave: true, what: "This node has no quorum", why: view.quorum.survives });
    if (view.maintenance.on)
        found.push({ what: "Maintenance mode: no failover or switchover", why: view.maintenance.text });
    for (const n of view.nodes)
        judgeNode(n, found);
    for (const g of view.groups)
        judgeGroup(g, events, found);
    for (const w of view.watches)
        judgeWatch(w, checks, found);
    for (const d of lvs?.directors ?? [])
        judgeDirector(d, found);
    if (view.alerts.text)
        found.push({ grave: true, what: "Alerts are not being delivered", why: view.alerts.text });
    return found.sort((a, b) => Boolean(b.grave) - Boolean(a.grave));
}
