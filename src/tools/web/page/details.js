/* One group or one node with all that is known of it. */

import { h, sentence } from "./dom.js";
import { age, amount, clock, list, role } from "./words.js";
import { mark } from "./cluster.js";

const facts = (pairs) => h("dl", {}, pairs.filter(([, value]) => value).map(([name, value]) =>
    h("div", { "data-key": name }, h("dt", {}, name), h("dd", {}, value))));

const state = (name) => [mark(name), " ", name];

const rows = (title, all, draw) => all.length > 0 && h("section", { "data-key": title }, h("h3", {}, title),
    h("ul", { class: "rows" }, all.map(draw)));

const row = (key, name, how, text, since) => h("li", { "data-key": key }, mark(how),
    h("span", { class: "what" }, h("b", {}, name), " ", h("small", {}, text)), h("span", { class: "state" }, since));

const CHECK_MARKS = { up: "started", down: "failed", unknown: "stopped" };

function drawCopy(c) {
    const behind = c.role === "leads" ? "accepts writes" : c.behind >= 0 ? `${amount(c.behind, c.unit)} behind` : "";

    return row(c.node, c.node, c.role === "leads" ? "started" : c.counts || (c.asynchronous && c.role === "follows") ? "follows" : "failed",
               [role(c.role), c.counts ? "has all acknowledged writes" : c.asynchronous ? "asynchronous" : "cannot be promoted",
                c.delay_us > 0 && `delayed by ${age(c.delay_us)}`, c.never_promoted && c.role !== "leads" && "never promoted automatically",
                c.text].filter(Boolean).join("; "), behind);
}

function failover(g) {
    if (g.survives)
        return g.failover_node && `to ${g.failover_node}`;
    return g.survives_text && `${g.survives === false ? "not possible" : "uncertain"}: ${g.survives_text}`;
}

export function drawGroupDetails(g, explanation, moves) {
    const drill = g.drill && `${clock(g.drill.since_us)}: ${g.drill.from} → ${g.drill.to}, outage of ${(g.drill.outage_us / 1e6).toFixed(1)} s`;

    return [h("h2", {}, g.name),
            facts([["State", state(g.state)], ["Node", g.node], ["Since", g.since_us && `${clock(g.since_us)}, ${age(g.age_us)}`],
                   ["Reason", g.text && sentence(g.text)], ["Failed on", g.failed_on.replaceAll(" ", ", ")],
                   ["Last error here", g.failure], ["Failover", failover(g)], ["Not verified", g.survives_unverified],
                   ["Data at risk", g.failover_loss],
                   ["Cannot be frozen", !g.everywhere && g.freeze_text && sentence(g.freeze_text)],
                   ["Epoch", g.epoch], ["Last drill", drill]]),
            moves,
            rows("Nodes", g.everywhere ?? [], (p) => row(p.node, p.node, p.state, p.state, age(p.age_us))),
            rows("Resources", g.resources, (r) => row(r.name, r.name, r.state, r.text || r.kind, r.state === "unknown" ? "" : r.state)),
            rows("Checks", g.checks, (c) => row(c.name, c.name, CHECK_MARKS[c.state], c.text, `${c.state} ${age(c.age_us)}`)),
            rows("Replication", g.copies ?? [], drawCopy),
            explanation && h("section", { "data-key": "why" }, h("h3", {}, "Placement"), h("pre", {}, explanation))];
}

export function drawNodeDetails(n, view, foresight, orders) {
    const loss = foresight?.find((c) => c.what === "loss" && c.node === n.name);
    const here = view.groups.filter((g) => g.node === n.name).map((g) => g.name);
    const would = loss && (loss.moves.length
        ? loss.moves.map((m) => h("span", { class: "line" }, m.to ? `${m.group} → ${m.to}: ${m.why}` : h("b", {}, `${m.group} stops: ${m.why}`)))
        : "nothing moves");

    return [h("h2", {}, n.name),
            facts([["State", [mark({ online: "started", offline: "failed" }[n.state] ?? "stopped"), " ", n.state]], ["Reason", n.text],
                   ["Groups", list(here)], ["If it fails", n.state !== "offline" && would], ["Watchdog", n.watchdog],
                   ["Power", n.power], ["Configuration", n.config_differs && "differs from this node's"]]),
            orders,
            rows("Heartbeat links", n.links, (l) => row(l.name, l.name, l.state === "up" ? "started" : "failed", "",
                l.state === "up" ? "up" : `${l.state}, ${l.silent_us < 0 ? "no heartbeat received" : `last heartbeat: ${age(l.silent_us)}`}`))];
}
