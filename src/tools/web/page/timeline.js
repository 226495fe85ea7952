/* What happened, on all nodes, the newest first. What several nodes tell of one moment stands once. */

import { h, sentence } from "./dom.js";
import { clock } from "./words.js";

const SAME_US = 3e6;
const SHOWN = 40;
const GRAVE = /^(node-down|group-failed|group-blocked|group-broken|quorum-lost|lease-lost|split|check-down|watch-down|fence|disk-down)$/;
const GRAVE_CODES = ["key-mismatch", "cluster-mismatch", "arbiter-unreachable", "problem-confirmed"];
const MINOR = /^(link|leader|address|trace)$/;

/* Lists of events, those of this node as they come and those of all that were gathered: one list. */
export function merge(gathered, live, self) {
    const known = new Set(gathered.map((e) => `${e.node} ${e.number}`));
    const fresh = live.map((e) => ({ node: self, ...e })).filter((e) => !known.has(`${e.node} ${e.number}`));
    const all = [...gathered, ...fresh].sort((a, b) => b.wall_us - a.wall_us);
    const lines = [];

    for (const e of all) {
        const same = lines.find((l, i) => i > lines.length - 12 && l.kind === e.kind && l.subject === e.subject &&
                                l.text === e.text && l.wall_us - e.wall_us < SAME_US);
        if (same && !same.nodes.includes(e.node))
            same.nodes.push(e.node);
        else if (!same)
            lines.push({ ...e, nodes: [e.node] });
    }
    return lines;
}

function drawEvent(e) {
    const weight = GRAVE.test(e.kind) || GRAVE_CODES.includes(e.code) ? "grave" : MINOR.test(e.kind) ? "minor" : "";

    return h("li", { "data-key": `${e.nodes[0]} ${e.number}`, class: weight },
        h("time", { datetime: new Date(e.wall_us / 1000).toISOString() }, clock(e.wall_us)),
        h("span", { class: "what" }, h("b", {}, e.subject || e.kind), " ", sentence(e.text),
            h("small", {}, ` ${e.kind} · ${e.nodes.join(", ")}`)));
}

export function drawTimeline(lines, silent, all) {
    return [h("h2", {}, "Events"),
            silent.length > 0 && h("p", { class: "note" }, `No response from: ${silent.join(", ")}`),
            h("ol", { class: "events", tabindex: "0", "aria-label": "Events, newest first" },
                lines.slice(0, all ? undefined : SHOWN).map(drawEvent)),
            lines.length > SHOWN && h("a", { class: "more", href: all ? "#" : "#timeline" }, all ? "show fewer" : `show all ${lines.length}`)];
}
