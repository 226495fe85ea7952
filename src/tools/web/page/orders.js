/* Who is logged in, and what they may do: each order is shown with what it will bring before it is given. */

import { h, sentence } from "./dom.js";

export const desk = { me: null, wish: null, said: "" };
let changed;

async function post(path, body) {
    const answer = await fetch(path, { method: "POST", body: JSON.stringify(body),
                                       headers: { "Content-Type": "application/json", "X-Haven": "page" } });
    if (!answer.ok)
        throw new Error((await answer.text()).trim());
    return answer.json();
}

async function askWho() {
    try {
        desk.me = await (await fetch("me")).json();
    } catch {
        desk.me = null;
    }
    changed();
}

/* --- what the page shows --- */

export function drawWho() {
    const me = desk.me;

    if (!me?.logins || (!me.tls && !me.tls_port))
        return "";
    if (!me.tls)
        return h("a", { href: `https://${location.hostname.includes(":") ? `[${location.hostname}]` : location.hostname}:${me.tls_port}/#login` }, "log in");
    return me.user
        ? [`${me.user} `, me.read_only ? "(read-only)" : h("a", { href: "#maintenance" }, "maintenance"), " ", h("button", { type: "button", class: "plain", "data-do": "logout" }, "log out")]
        : h("a", { href: "#login" }, "log in");
}

/* Nothing is told to who has not. */
export const mustLogIn = () => Boolean(desk.me?.logins && desk.me.tls && !desk.me.user);

export function drawLogin() {
    return [h("h2", {}, "Log in"),
            h("form", { id: "login" },
                h("label", {}, "User name", h("input", { name: "user", autocomplete: "username", required: true, autofocus: true })),
                h("label", {}, "Password", h("input", { name: "password", type: "password", autocomplete: "current-password", required: true })),
                h("button", { type: "submit", class: "main" }, "Log in"), h("p", { role: "alert", class: "broken" }, desk.said))];
}

const button = (title, order) => h("button", { type: "button", "data-key": title, "data-title": title, "data-order": JSON.stringify(order) }, title);

function drawMoves(wish) {
    if (wish.refused)
        return h("p", { class: "broken" }, `Not possible: ${wish.refused}`);
    if (!wish.moves)
        return h("p", {}, wish.text ?? "…");
    return h("ul", {}, wish.moves.length === 0 && h("li", {}, "Nothing moves."),
        wish.moves.map((m) => h("li", {}, h("b", {}, m.group), m.to ? ` ${m.from || "no node"} → ${m.to}` : " stops", h("small", {}, ` ${m.why}`),
            m.leaves_behind && h("p", { class: "broken" }, `The data in ${m.leaves_behind.join(", ")} stays behind.`))));
}

function drawWish() {
    const wish = desk.wish;

    return wish && h("div", { class: "wish", "data-key": "wish" }, h("h3", {}, wish.said ? wish.title : `${wish.title}: what will happen`), drawMoves(wish),
        wish.said ? h("p", { role: "status" }, sentence(wish.said))
                  : h("p", {}, !wish.refused && h("button", { type: "button", class: "main", "data-do": "order", disabled: wish.sent }, wish.title), " ",
                      h("button", { type: "button", "data-do": "cancel" }, "Cancel")));
}

export const mayOrder = () => Boolean(desk.me?.user && !desk.me.read_only);

const drawOrders = (buttons) => mayOrder() && h("section", { class: "orders", "data-key": "orders" }, buttons, drawWish());

export function groupOrders(g, view) {
    const nodes = g.everywhere ? [] : view.nodes.filter((n) => n.name !== g.node && n.state === "online");
    const order = (title, command) => button(title, { command, group: g.name });

    return drawOrders(g.code === "stopped-by-operator" ? [order("Start", "start"), order("Clear", "clear")]
        : [nodes.map((n) => button(`Move to ${n.name}`, { command: "move", group: g.name, node: n.name })), order("Stop", "stop"), order("Clear", "clear")]);
}

/* `about` is WATCH or WATCH:SERVICE@HOST. */
export function drawAlerts(about, checks) {
    const marks = (checks?.marks ?? []).filter((m) => m.about === about);

    return [h("h2", {}, about), h("p", {}, marks.map((m) => `${m.kind} by ${m.who}`).join("; ")),
            drawOrders([button("Acknowledge", { command: "ack", about }), marks.length > 0 && button("Resume alerts", { command: "enable", about })])];
}

export function drawRealServer(server, lvs) {
    const places = (lvs?.directors ?? []).flatMap((d) => d.services).flatMap((v) => v.servers.filter((s) => s.address === server).map((s) => [v, s]));

    return [h("h2", {}, server), h("ul", {}, places.map(([v, s]) => h("li", {}, `${v.service}: ${s.state}, ${s.active ?? 0} active`))),
            drawOrders([places.some(([, s]) => s.state !== "drained") && button("Drain", { command: "drain", server }),
                        places.some(([, s]) => s.state === "drained") && button("Undrain", { command: "undrain", server })])];
}

export function nodeOrders(n) {
    return drawOrders(n.state === "standby"
        ? button("Bring online", { command: "online", node: n.name })
        : [button("Put in standby", { command: "standby", node: n.name }), button("Standby for 2 h", { command: "standby", node: n.name, for: "2h" })]);
}

export function drawMaintenance(view) {
    return [h("h2", {}, "Maintenance"), h("p", {}, view.maintenance.on ? view.maintenance.text : "Maintenance mode is off."),
            drawOrders(view.maintenance.on
                ? button("End maintenance", { command: "maintenance", on: false })
                : [button("Enable for 1 h", { command: "maintenance", on: true, for: "1h" }), button("Enable indefinitely", { command: "maintenance", on: true })])];
}

/* --- what people do --- */

const MAINTENANCE = { true: "haven will not start, stop or move any group, even after a failure. Monitoring continues.",
                      false: "haven will manage groups and perform failovers again." };

/* The commands that havend does not simulate. */
const EFFECTS = {
    maintenance: (o) => MAINTENANCE[o.on],
    online: (o) => `${o.node} can run groups again. Groups that prefer it move back if failback is enabled.`,
    stop: (o) => `${o.group} and the groups that depend on it stop, and stay stopped until ${o.group} is started again.`,
    start: (o) => `${o.group} starts on the best eligible node.`,
    clear: (o) => `${o.group} may run again on the nodes where it has failed. An earlier move is canceled, so the group might move at once.`,
    ack: () => "No further alerts are sent about the current failures until the services have recovered.",
    enable: () => "Alerts are sent again.",
    drain: (o) => `No node sends new connections to ${o.server}.`,
    undrain: (o) => `${o.server} receives connections again if its health checks succeed.`,
};

async function wishFor(title, order) {
    const wish = desk.wish = { title, order };

    if (EFFECTS[order.command]) {
        wish.text = EFFECTS[order.command](order);
    } else {
        const query = new URLSearchParams(order.group ? { group: order.group, node: order.node } : { node: order.node });
        const answer = await (await fetch(`foresee?${query}`)).json();
        const found = answer.cases?.find((c) => c.what === order.command);
        Object.assign(wish, { moves: found?.moves, refused: found?.refused ?? answer.error });
    }
    changed();
}

async function give() {
    const wish = desk.wish;

    wish.sent = true;
    changed();
    try {
        const answer = await post("order", wish.order);
        /* havend says "done" when it has recorded a command, before any group has stopped or started. */
        wish.said = answer.ok ? (answer.text || "done").replace(/^done/, "Accepted") : answer.error;
    } catch (error) {
        wish.said = error.message;
        askWho();
    }
    changed();
}

async function logIn(form) {
    desk.said = "…";
    changed();
    try {
        await post("login", Object.fromEntries(new FormData(form)));
        location.replace("./");
    } catch (error) {
        desk.said = error.message;
        changed();
    }
}

const DEEDS = {
    order: give,
    cancel: () => { desk.wish = null; changed(); },
    logout: async () => { await post("logout", {}); location.reload(); },
};

export function open(onChange) {
    changed = onChange;
    askWho();
    document.addEventListener("click", (event) => {
        const { order, title, do: deed } = event.target.closest("button")?.dataset ?? {};
        if (order)
            wishFor(title, JSON.parse(order));
        else if (deed)
            DEEDS[deed]();
    });
    document.addEventListener("submit", (event) => {
        event.preventDefault();
        logIn(event.target);
    });
    window.addEventListener("hashchange", () => { desk.wish = null; });
}
