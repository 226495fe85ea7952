/* What the page knows, and how it comes to know it: the view and this node's events as they happen; the rest is asked
 * for when something has happened, and now and then. */

const ASKED = { timeline: 15000, foresee: 15000, checks: 5000, lvs: 3000 }; /* and how often, in ms */
const SOON = 400; /* from an event to the questions */
const TIMEOUT = 20000; /* of a request */
const LONG = 4000; /* without a view: what is shown is of the past */

export const known = { view: null, at: 0, wall: 0, live: false, trouble: "", events: [], timeline: null, foresee: null, checks: null, lvs: null };

let changed;
let soon;
let stream;

async function get(path) {
    const answer = await fetch(path, { headers: { Accept: "application/json" }, signal: AbortSignal.timeout?.(TIMEOUT) });
    if (!answer.ok)
        throw Object.assign(new Error((await answer.text()).trim()), { status: answer.status });
    return answer.json();
}

async function ask(what) {
    if (document.hidden)
        return;
    try {
        known[what] = await get(`${what}`);
    } catch {
        /* An old answer must not be shown beside a current view. Past events remain true. */
        if (known.live && what !== "timeline")
            known[what] = null;
    }
    changed();
}

function askAll() {
    clearTimeout(soon);
    soon = setTimeout(() => Object.keys(ASKED).forEach(ask), known.timeline ? SOON : 0);
}

function take(message) {
    if (message.view) {
        known.view = message.view;
        known.at = performance.now();
        known.wall = Date.now() * 1000;
        known.live = true;
        known.trouble = "";
    } else if (message.event) {
        known.events = [...known.events.slice(-200), message.event];
        askAll();
    } else {
        known.live = false;
        known.trouble = message.error ?? "havend does not respond";
    }
    changed();
}

/* A stream that was refused is not tried again by the browser: then one asks, and tries later. */
async function refused() {
    try {
        take({ view: await get("status") });
    } catch (error) {
        if (known.view && error.status === 401)
            location.reload(); /* the login is over */
        known.live = false;
        known.trouble = error.message;
        changed();
    }
}

function listen() {
    stream = new EventSource("live");
    stream.onopen = askAll;
    stream.onmessage = (message) => take(JSON.parse(message.data));
    stream.onerror = () => {
        if (stream.readyState !== EventSource.CLOSED)
            return;
        refused();
        setTimeout(listen, 2000);
    };
}

export function follow(onChange) {
    changed = onChange;
    listen();
    for (const [what, each] of Object.entries(ASKED))
        setInterval(ask, each, what);
    setInterval(() => {
        if (known.live && performance.now() - known.at > LONG) {
            known.live = false;
            known.trouble = "the connection was lost";
            changed();
        }
    }, 1000);
    document.addEventListener("visibilitychange", askAll);
}

export async function explain(group) {
    return (await get(`explain?group=${encodeURIComponent(group)}`)).text;
}
