/* The cluster as people draw it: networks as lines, nodes that hang on them, and on each node the groups that are there. */

import { h, svg } from "./dom.js";
import { isFiltering, matches } from "./filter.js";
import { age, amount, list, role } from "./words.js";

const ROW = 18; /* of a network's line, in pixels; */
const STEP = 14; /* and between the legs of a node */

/* Networks by the interface of this node, "eth0 10.0.0.2" -> "eth0"; by number where it has no name. */
const networkOf = (link, i) => link.name.includes(" ") ? link.name.split(" ")[0] : `link ${i + 1}`;

function networksOf(view) {
    const names = new Set();
    for (const n of view.nodes)
        n.links.forEach((link, i) => names.add(networkOf(link, i)));
    return [...names];
}

/* This node hangs on every network by which it hears somebody. Whoever is off says nothing of it. */
function legState(view, node, network) {
    const of = (n) => n.links.find((link, i) => networkOf(link, i) === network);
    if (!node.self)
        return of(node)?.state;
    const states = view.nodes.filter((n) => n.state !== "offline").map((n) => of(n)?.state).filter(Boolean);
    return states.includes("up") ? "up" : states[0] ?? "up";
}

function drawLegs(view, node, networks) {
    const height = networks.length * ROW + 12;
    const parts = networks.map((network, i) => {
        const x = 20 + i * STEP, y = 12 + i * ROW;
        const state = legState(view, node, network);
        const link = node.links.find((l, k) => networkOf(l, k) === network);
        const name = link ? link.name.slice(link.name.indexOf(" ") + 1) : node.self ? network : "";
        const broken = state && state !== "up";
        return [svg("line", { class: "net", x1: 0, x2: "100%", y1: y, y2: y }),
                state && svg("line", { class: broken ? "leg broken" : "leg", x1: x, x2: x, y1: y, y2: height }),
                state && svg("circle", { class: broken ? "joint broken" : "joint", cx: x, cy: y, r: 3 }),
                svg("text", { x: 20 + networks.length * STEP, y: y - 4, class: broken ? "broken" : "" },
                    broken ? `${name} ${state}` : name)];
    });
    const said = node.links.map((link) => `${link.name} ${link.state}`).join(", ");
    return svg("svg", { class: "legs", height, role: "img", "aria-label": said ? `Links: ${said}` : "Links of this node" }, parts);
}

const MARKS = { unknown: "rests", started: "runs", starting: "moves", stopping: "moves", stopped: "rests", failed: "broken", blocked: "broken" };

export const mark = (state) => h("i", { class: `mark ${MARKS[state] ?? state}`, "aria-hidden": "true" });

function drawGroup(g, state, ageUs) {
    const parts = g.resources.map((r) => r.name).join(" · ");
    const fresh = state === "started" && ageUs >= 0 && ageUs < 15e6;

    return h("li", { "data-key": `group ${g.name}`, class: fresh ? "group fresh" : "group" },
        h("a", { href: `#group/${g.name}` }, mark(state), h("b", {}, g.name), " ",
            h("span", { class: "state" }, state === "started" ? age(ageUs) : state)),
        parts && h("small", { title: parts }, parts));
}

function lag(copy) {
    if (copy.behind_seconds > 0)
        return `${age(copy.behind_seconds * 1e6)} behind`;
    if (copy.behind > 0)
        return `${amount(copy.behind, copy.unit)} behind`;
    return copy.counts ? "in sync" : copy.asynchronous ? "asynchronous" : "not in sync";
}

function drawCopy(g, copy) {
    const well = copy.role === "follows" && (copy.counts || copy.asynchronous);

    return h("li", { "data-key": `copy ${g.name}`, class: "group" },
        h("a", { href: `#group/${g.name}` }, mark(well ? "follows" : "broken"), h("b", {}, g.name), " ",
            h("span", { class: "state" }, ["leads", "follows"].includes(copy.role) ? role(copy.role) : `replica: ${role(copy.role)}`)),
        h("small", {}, lag(copy)));
}

const isShown = (g, node = "") => matches(g.name, g.state, node, ...g.resources.map((r) => r.name));

function groupsOn(view, node) {
    const rows = [];

    for (const g of view.groups.filter((one) => isShown(one, node.name))) {
        const place = g.everywhere?.find((p) => p.node === node.name);
        const copy = g.copies?.find((c) => c.node === node.name);
        if (place && node.state !== "offline")
            rows.push(drawGroup(g, place.state, place.age_us));
        else if (!g.everywhere && g.node === node.name)
            rows.push(drawGroup(g, g.state, g.age_us));
        else if (copy)
            rows.push(drawCopy(g, copy));
    }
    return rows;
}

/* "If it fails: web, mail -> beta; db stops" */
function drawForesight(node, foresight) {
    const loss = foresight?.find((c) => c.what === "loss" && c.node === node.name);
    const ends = new Map();

    if (!loss || node.state === "offline")
        return null;
    for (const m of loss.moves)
        ends.set(m.to, [...ends.get(m.to) ?? [], m.group]);
    const parts = [...ends].map(([to, groups]) => to
        ? `${list(groups)} → ${to}`
        : h("b", {}, `${list(groups)} ${groups.length === 1 ? "stops" : "stop"}`));
    return h("p", { class: "foresight" }, "If it fails: ",
        parts.length ? parts.flatMap((p, i) => i ? ["; ", p] : [p]) : "nothing moves");
}

function drawNode(view, node, networks, foresight) {
    const roles = [node.self && "this node", node.name === view.leader && "leader"].filter(Boolean).join(", ");
    const groups = groupsOn(view, node);

    return h("li", { "data-key": node.name, class: `node ${node.state}` },
        networks.length > 0 && drawLegs(view, node, networks),
        h("article", { "aria-label": `Node ${node.name}` },
            h("h3", {}, h("a", { href: `#node/${node.name}` }, node.name), " ", h("small", {}, roles),
                h("span", { class: node.state === "offline" ? "state broken" : "state" }, node.state)),
            node.text && h("p", { class: "why" }, node.text),
            h("ul", { class: "groups" }, groups.length ? groups : h("li", { class: "none" }, isFiltering() ? "no matching groups" : "no groups")),
            drawForesight(node, foresight)));
}

/* Those that run on no node have a place beside them. */
function drawNowhere(view) {
    const lost = view.groups.filter((g) => !g.node && !g.everywhere && isShown(g));

    return lost.length > 0 && h("li", { "data-key": "(nowhere)", class: "node nowhere" },
        h("article", { "aria-label": "Groups that are not assigned to a node" }, h("h3", {}, "Not assigned"),
            h("ul", { class: "groups" }, lost.map((g) => drawGroup(g, g.state, -1)))));
}

export function drawCluster(view, foresight) {
    const networks = networksOf(view);

    return [h("h2", { class: "hidden" }, "Nodes"),
            h("ul", { class: "nodes" }, view.nodes.map((n) => drawNode(view, n, networks, foresight)), drawNowhere(view))];
}
