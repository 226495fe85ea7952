/* Checks and load balancing: counts first, what is wrong before what is well. */

import { h } from "./dom.js";
import { age, list, many, suppression } from "./words.js";
import { mark } from "./cluster.js";
import { matches } from "./filter.js";
import { mayOrder } from "./orders.js";

const WORST = { down: 0, unknown: 1, up: 2 };
const worstFirst = (a, b) => WORST[a.state] - WORST[b.state];

/* For a user who may give commands, the name opens a dialog with those commands. */
const drawName = (kind, object, text) => mayOrder() ? h("a", { href: `#${kind}/${encodeURIComponent(object)}`, class: "action" }, text) : text;

/* The node that runs a group checks it, and might not have shared a result yet. */
function verdict(c, group, self) {
    if (c.state === "unknown" && group?.node && group.node !== self)
        return `checked on ${group.node}`;
    return c.state === "up" ? age(c.age_us) : `${c.state} ${age(c.age_us)}`;
}

function drawCheck(c, where, said) {
    return h("li", { "data-key": `${where} ${c.name}`, class: c.state },
        mark(c.state === "up" ? "runs" : c.state === "down" ? "broken" : "rests"),
        h("span", { class: "what" }, h("b", {}, where), ` ${c.name} `, h("small", {}, c.text)),
        h("span", { class: "state" }, said));
}

/* Why no alerts are sent for the failed services of the watch, such as "acknowledged"; "" unless that holds for all of them. */
function takenCareOf(w, checks) {
    const down = (checks?.watched ?? []).filter((t) => t.watch === w.name && t.state === "down");
    return down.every((t) => t.quiet && t.quiet !== "flapping") ? list([...new Set(down.map((t) => suppression(t.quiet)))]) : "";
}

function drawWatch(w, checks) {
    const total = w.up + w.down + w.unknown;
    const taken = takenCareOf(w, checks);
    const counts = [w.down && `${w.down} down`, taken, w.unknown && `${w.unknown} unknown`, `${w.up} of ${total} up`];

    return h("li", { "data-key": `watch ${w.name}`, class: w.down && !taken ? "down" : w.unknown ? "unknown" : "up" },
        mark(w.down && !taken ? "broken" : w.down || w.unknown ? "rests" : "runs"),
        h("span", { class: "what" }, h("b", {}, drawName("alerts", w.name, w.name)), " ", h("small", {}, w.text)),
        h("span", { class: "state" }, counts.filter(Boolean).join(", ")));
}

function drawWatched(t) {
    return h("li", { "data-key": `${t.watch} ${t.service} ${t.host}`, class: t.quiet ? "" : t.state },
        mark(t.state === "up" ? "runs" : t.state === "down" && !t.quiet ? "broken" : "rests"),
        h("span", { class: "what" }, h("b", {}, drawName("alerts", `${t.watch}:${t.service}@${t.host}`, t.host)), ` ${t.service} `, h("small", {}, t.text)),
        h("span", { class: "state" }, [t.state !== "up" && t.state, suppression(t.quiet), age(t.age_us)].filter(Boolean).join(", ")));
}

/* `all`: one by one, what the watches look at. */
export function drawChecks(view, checks, all) {
    const own = (checks?.own ?? []).map((c) => [c, c.node]);
    const others = (checks?.others ?? []).map((c) => [c, c.group ? `${c.group} on ${c.node}` : c.node]);
    const isShown = (c, g) => c.state !== "unknown" || !others.some(([o]) => o.group === g.name && o.name === c.name);
    const groups = view.groups.flatMap((g) => g.checks.filter((c) => isShown(c, g)).map((c) => [c, g.name, g]));
    const rows = [...own, ...others, ...groups].filter(([c, where]) => matches(where, c.name, c.state, c.text))
        .sort((a, b) => worstFirst(a[0], b[0])).map(([c, where, group]) => drawCheck(c, where, verdict(c, group, view.self)));
    const watched = (checks?.watched ?? []).filter((t) => matches(t.watch, t.service, t.host, t.state, t.text));
    const watches = view.watches.filter((w) => matches(w.name, w.text) || watched.some((t) => t.watch === w.name));

    if (!rows.length && !watches.length)
        return [];
    return [h("h2", {}, "Checks"),
            h("ul", { class: "rows" }, rows, watches.map((w) => drawWatch(w, checks))),
            all && h("ul", { class: "rows watched" }, [...watched].sort(worstFirst).slice(0, 500).map(drawWatched)),
            watched.length > 0 && h("a", { class: "more", href: all ? "#" : "#checks" },
                all ? "show fewer" : `show all ${watched.length} monitored services`)];
}

export function drawLocks(view) {
    const locks = (view.locks ?? []).filter((l) => matches(l.name, l.node, l.waiting));
    const state = (l) => !view.quorum.held ? "unknown: no quorum" : l.node ? `held on ${l.node}` : "free";

    return locks.length > 0 && [h("h2", {}, "Locks"), h("ul", { class: "rows" }, locks.map((l) => h("li", { "data-key": l.name },
        mark(l.node && view.quorum.held ? "runs" : "rests"),
        h("span", { class: "what" }, h("b", {}, l.name), " ", h("small", {}, l.waiting && `waiting: ${list(l.waiting.split(" "))}`)),
        h("span", { class: "state" }, state(l)))))];
}

/* How the connections are shared out is seen before it is read. */
function drawServer(s, most, isFallback) {
    const bar = h("meter", { min: 0, max: Math.max(1, most), value: s.active ?? 0, "aria-hidden": "true" });

    return h("tr", { "data-key": s.address, class: s.state === "up" || s.state === "waiting" ? "" : "notable" },
        h("th", { scope: "row" }, isFallback ? s.address : drawName("server", s.address, s.address)),
        h("td", {}, s.state), h("td", { class: "number" }, s.weight ?? "–"),
        h("td", { class: "number" }, bar, s.active ?? "–"), h("td", { class: "number" }, s.inactive ?? "–"));
}

function drawVirtual(v) {
    const servers = [...v.servers, ...v.fallback ? [v.fallback] : []];
    const most = Math.max(0, ...servers.map((s) => s.active ?? 0));
    const head = ["server", "", "weight", "active", "inactive"].map((t, i) =>
        h("th", { scope: "col", class: i > 1 ? "number" : "" }, t));

    return h("table", { "data-key": v.service },
        h("caption", {}, mark(v.state === "up" ? "runs" : "broken"), h("b", {}, v.service),
            ` ${v.working} of ${many(v.servers.length, "server")} in service`,
            v.traffic && `, ${v.traffic.connections_s} connections per second`),
        h("thead", {}, h("tr", {}, head)), h("tbody", {}, servers.map((s) => drawServer(s, most, s === v.fallback))));
}

export function drawDirectors(view, lvs) {
    const directors = lvs?.directors ?? [];

    if (!directors.length)
        return [];
    return [h("h2", {}, "Load balancing"), directors.map((d) => {
        const owner = view.groups.find((g) => g.name === d.group)?.node;
        const elsewhere = d.state !== "active" && owner && owner !== view.self;
        return h("div", { "data-key": `${d.group} ${d.name}`, class: "director" },
            h("h3", {}, d.name || d.group, " ", h("small", {}, elsewhere ? `active on ${owner}; ${d.state} on this node` : `${d.state}, ${d.backend}`)),
            d.trouble && h("p", { class: "why broken" }, d.trouble),
            d.services.filter((v) => matches(d.group, d.name, v.service, ...v.servers.map((s) => s.address))).map(drawVirtual));
    })];
}
