/* The page: what is known is drawn anew whenever it changes; where one looks stands in the address, so that it can be
 * sent to somebody. */

import { h, show } from "./dom.js";
import { clock, many } from "./words.js";
import { drawProblems, hasProblems, headline } from "./problems.js";
import { drawCluster } from "./cluster.js";
import { drawTimeline, merge } from "./timeline.js";
import { drawChecks, drawDirectors, drawLocks } from "./panels.js";
import { drawGroupDetails, drawNodeDetails } from "./details.js";
import { explain, follow, known } from "./feed.js";
import { matches, openFilter, showFilter } from "./filter.js";
import { drawAlerts, drawLogin, drawMaintenance, drawRealServer, drawWho, groupOrders, mustLogIn, nodeOrders, open } from "./orders.js";

const part = (id) => document.getElementById(id);
const explained = { of: "", text: "" }; /* why a group is where it is, as long as it is there */
const DETAILS = /^#(group|node|login|maintenance|alerts|server)(?:\/(.+))?$/;
let drawn;

/* If a group is meant to fail over, but could not, havend includes `stops` in `survives`. */
function tolerance({ quorum: { survives, stops }, groups }) {
    const included = groups.some((g) => g.survives === false && !g.everywhere && g.eligibility.length > 1);
    return stops && !included ? `${survives}; but ${stops}` : survives;
}

function drawHead(view) {
    const online = view.nodes.filter((n) => n.state === "online").length;
    const running = view.groups.filter((g) => g.state === "started").length;
    const title = known.live ? headline(view) : "No response";
    const bad = !known.live || hasProblems(view);

    document.title = `${bad ? "! " : ""}${title} – ${view.cluster}`;
    part("icon").href = bad ? "page/trouble.svg" : "page/well.svg";
    return [h("p", { class: "name" }, h("b", {}, view.cluster), h("small", {}, ` as seen by ${view.self} `), drawWho()),
            h("h1", { role: "status", class: bad ? "broken" : "" }, title),
            h("p", { class: "sum" }, known.live
                ? `${online} of ${many(view.nodes.length, "node")} online, ${running} of ${many(view.groups.length, "group")} started; ${tolerance(view)}; ${view.promise}`
                : `${known.trouble}; showing the state as of ${clock(known.wall)}`)];
}

/* Asked for anew when the group has moved; until then the last one stands. */
function explanation(group) {
    const of = `${group.name} ${group.epoch} ${group.state}`;

    if (explained.of !== of) {
        explained.text = explained.of.startsWith(`${group.name} `) ? explained.text : "";
        explained.of = of;
        explain(group.name).then((text) => { explained.text = text; drawSoon(); }, () => { explained.of = ""; });
    }
    return explained.text;
}

/* The simulated node failures. The simulation covers only placement, so a group that havend expects not to survive is corrected. */
function forecast(view) {
    const correct = (node, move) => {
        const group = view.groups.find((g) => g.name === move.group);
        return move.to && group?.node === node && group.survives === false ? { ...move, to: "", why: group.survives_text } : move;
    };

    return known.foresee?.cases?.map((c) => c.what === "loss" ? { ...c, moves: c.moves.map((m) => correct(c.node, m)) } : c);
}

/* What the address names; nothing: the whole alone. */
function detailsOf(view) {
    const [, kind, name] = location.hash.match(DETAILS) ?? [];
    const one = name && view?.[`${kind}s`]?.find((x) => x.name === decodeURIComponent(name));

    if (kind === "login")
        return drawLogin();
    if (kind === "maintenance")
        return view && drawMaintenance(view);
    if (kind === "alerts" && name)
        return drawAlerts(decodeURIComponent(name), known.checks);
    if (kind === "server" && name)
        return drawRealServer(decodeURIComponent(name), known.lvs);
    if (!one)
        return null;
    return kind === "group" ? drawGroupDetails(one, explanation(one), groupOrders(one, view))
                            : drawNodeDetails(one, view, forecast(view), nodeOrders(one));
}

function drawDetails(view) {
    const dialog = part("details");
    const content = detailsOf(view);

    if (!content) {
        dialog.close();
        return;
    }
    show(dialog, h("button", { class: "close", type: "button", "aria-label": "Close" }, "×"),
         view && !known.live && h("p", { "data-key": "outdated", class: "broken" }, `No response; showing the state as of ${clock(known.wall)}`),
         content);
    if (!dialog.open)
        dialog.showModal();
}

/* Before the first view: nobody answers, or not to everybody. */
function drawNothing() {
    const asked = mustLogIn();

    show(part("head"), h("h1", { role: "status", class: known.trouble && !asked ? "broken" : "" }, known.trouble && !asked ? "No response" : "haven"),
         !asked && h("p", { class: "sum" }, known.trouble), !asked && h("p", { class: "name" }, drawWho()));
    show(part("trouble"), asked && h("div", { class: "gate" }, drawLogin()));
}

function draw() {
    const view = known.view;

    drawn = null;
    if (!view) {
        drawNothing();
        return;
    }
    const timeline = merge(known.timeline?.events ?? [], known.events, view.self).filter((e) => matches(e.subject, e.kind, e.text, ...e.nodes));
    showFilter();
    document.body.classList.toggle("old", !known.live);
    show(part("head"), drawHead(view));
    show(part("trouble"), drawProblems(view));
    show(part("cluster"), drawCluster(view, forecast(view)));
    show(part("timeline"), drawTimeline(timeline, known.timeline?.silent ?? [], location.hash === "#timeline"));
    show(part("checks"), drawChecks(view, known.checks, location.hash === "#checks"));
    show(part("locks"), drawLocks(view));
    show(part("directors"), drawDirectors(view, known.lvs));
    drawDetails(view);
}

/* Many changes at once are drawn once; a window that nobody sees has its title at least. */
function drawSoon() {
    drawn ??= document.hidden ? setTimeout(draw) : requestAnimationFrame(draw);
}

/* Closed by the Escape key, too. */
part("details").addEventListener("close", () => {
    if (DETAILS.test(location.hash))
        history.replaceState(null, "", location.pathname);
});
part("details").addEventListener("click", (event) => {
    if (event.target === part("details") || event.target.closest(".close"))
        part("details").close();
});
window.addEventListener("hashchange", drawSoon);
open(drawSoon);
openFilter(drawSoon);
follow(drawSoon);
drawSoon();
