/* The headline and the list below it. havend decides what is a problem; this module only displays the result. */

import { h, sentence } from "./dom.js";
import { clock, many } from "./words.js";

/* The codes of a group that is stopped on purpose. */
const INTENDED_CODES = ["stopped-by-operator", "dependency-stopped"];
const SEVERITIES = { "service-down": "Service down", "redundancy-lost": "Redundancy lost", "warning": "Warning" };

const confirmed = (view) => view.problems ?? [];
const unconfirmed = (view) => view.unconfirmed ?? [];

const causes = (view) => confirmed(view).filter((p) => !p.caused_by);
const isSame = (a, b) => ["code", "object", "group", "node"].every((key) => a[key] === b[key]);

export const hasProblems = (view) => confirmed(view).length > 0;

export function headline(view) {
    if (view.health === "ok")
        return "Healthy";
    if (hasProblems(view))
        return many(causes(view).length + (unconfirmed(view).length ? 0 : view.problems_omitted), "problem");
    const moving = view.groups.filter((g) => g.state === "starting" || g.state === "stopping");
    if (moving.length)
        return `${moving.map((g) => g.name).join(", ")} in transition`;
    return unconfirmed(view).length ? "Checking" : "Health unknown";
}

/* The object with its group and node, as 'haven health' writes it. */
function place(p) {
    const group = p.group && p.object !== `group ${p.group}` ? ` of group ${p.group}` : "";
    const node = p.node && p.object !== `node ${p.node}` ? ` on ${p.node}` : "";

    if (p.object.startsWith("arbiter "))
        return `${p.object.slice("arbiter ".length)} arbiter${p.node ? ` as seen by ${p.node}` : ""}`;
    if (p.node && p.object.startsWith("fence ") && p.code.startsWith("fence-"))
        return `${p.object} (used to fence ${p.node})`;
    if (p.node && p.object.startsWith("ping-target "))
        return `${p.object} as seen by ${p.node}`;
    return p.object + group + node;
}

function detailsLink(p) {
    if (p.object.startsWith("watch "))
        return "#checks";
    return p.group ? `#group/${p.group}` : p.node && `#node/${p.node}`;
}

const drawTitle = (href, text) => href ? h("a", { href }, text) : h("b", {}, text);

/* Draws a problem with its consequences. `severity` is the highest among them. */
function drawProblem(p, severity, consequences) {
    return h("li", { "data-key": `${p.code} ${place(p)}`, class: `grave ${severity}` },
        drawTitle(detailsLink(p), `${SEVERITIES[severity] ?? severity}: ${place(p)}`),
        h("small", {}, ` since ${clock(p.since_us)} · ${p.code}`),
        h("p", {}, sentence(p.cause)),
        h("p", { class: "remedy" }, "Remedy: ", sentence(p.remedy)),
        consequences.map((c) => h("p", { class: "consequence" }, c.code === p.code ? "Also: " : "Affects: ",
            place(c), h("small", {}, ` · ${c.code}`))));
}

/* A cause is listed at the place of its most severe consequence. */
function drawConfirmed(view) {
    const families = new Map();

    for (const p of confirmed(view)) {
        const cause = p.caused_by && causes(view).find((c) => isSame(c, p.caused_by)) || p;
        families.set(cause, [...families.get(cause) ?? [], p]);
    }
    return [...families].map(([cause, all]) => drawProblem(cause, all[0].severity, all.filter((p) => p !== cause)));
}

function drawNotice(key, href, title, text) {
    return h("li", { "data-key": key }, drawTitle(href, title), text && h("span", {}, " ", sentence(text)));
}

/* States that an operator has asked for. They are not problems, but they are easily forgotten. */
function drawIntended(view) {
    const nodes = view.nodes.filter((n) => n.state === "standby" || n.state === "leaving");
    const groups = view.groups.filter((g) => g.state === "stopped" && INTENDED_CODES.includes(g.code));
    const reason = view.maintenance.on && view.maintenance.text;

    return [...reason ? [drawNotice("maintenance", "", "Maintenance mode", reason)] : [],
            ...nodes.map((n) => drawNotice(`node ${n.name}`, `#node/${n.name}`,
                                           `${n.name} is ${n.state === "standby" ? "in standby" : n.state}`, n.text)),
            ...groups.map((g) => drawNotice(`group ${g.name}`, `#group/${g.name}`, `${g.name} is stopped`, g.text))];
}

export function drawProblems(view) {
    const items = [...drawConfirmed(view), ...drawIntended(view),
                   ...unconfirmed(view).map((p) => drawNotice(`${p.code} ${place(p)}`, detailsLink(p), `Unconfirmed: ${place(p)}`, p.cause))];

    if (view.problems_omitted > 0)
        items.push(drawNotice("omitted", "", `${view.problems_omitted} more not shown`, ""));
    return items.length > 0 && h("ul", { "aria-label": "Problems and notices" }, items);
}
