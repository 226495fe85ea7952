/* Elements made of texts. Nothing that a cluster says is ever read as markup, and what has not changed stays as it is:
 * the focus, what is selected, and what a screen reader has read. */

const SVG = "http://www.w3.org/2000/svg";

function fill(element, attributes, children) {
    for (const [name, value] of Object.entries(attributes))
        if (value !== undefined && value !== null && value !== false)
            element.setAttribute(name, value === true ? "" : value);
    for (const child of children.flat(Infinity))
        if (child instanceof Node)
            element.append(child);
        else if (child !== undefined && child !== null && child !== false && child !== "")
            element.append(document.createTextNode(String(child)));
    return element;
}

/* An element; `data-key` names it among its neighbours, whose order may change. */
export function h(name, attributes, ...children) {
    return fill(document.createElement(name), attributes, children);
}

export function svg(name, attributes, ...children) {
    return fill(document.createElementNS(SVG, name), attributes, children);
}

/* A sentence of havend's: the commands in it, 'haven clear web', stand out. */
export function sentence(text) {
    return text.replaceAll("->", "→").split(/'(haven [^']+)'/).map((part, i) => i % 2 ? h("code", {}, part) : part);
}

function copyAttributes(old, fresh) {
    for (const { name } of [...old.attributes])
        if (!fresh.hasAttribute(name) && name !== "open")
            old.removeAttribute(name);
    for (const { name, value } of fresh.attributes)
        if (old.getAttribute(name) !== value)
            old.setAttribute(name, value);
}

function morph(old, fresh) {
    if (old.nodeName !== fresh.nodeName) {
        old.replaceWith(fresh);
    } else if (old.nodeType === Node.TEXT_NODE) {
        if (old.data !== fresh.data)
            old.data = fresh.data;
    } else {
        copyAttributes(old, fresh);
        /* what somebody is typing is theirs */
        if (!old.matches("input, select"))
            morphChildren(old, [...fresh.childNodes]);
    }
}

function morphChildren(old, fresh) {
    const keyed = new Map([...old.children].filter((e) => e.dataset.key).map((e) => [e.dataset.key, e]));
    let at = old.firstChild;

    for (const wanted of fresh) {
        const key = wanted.dataset?.key;
        let same = key ? keyed.get(key) : at;
        while (!key && same?.dataset?.key)
            same = same.nextSibling;
        if (!same) {
            old.insertBefore(wanted, at);
            continue;
        }
        if (same === at)
            at = at.nextSibling;
        else
            old.insertBefore(same, at);
        morph(same, wanted);
    }
    while (at) {
        const next = at.nextSibling;
        at.remove();
        at = next;
    }
}

/* Makes the element hold these children. */
export function show(element, ...children) {
    morphChildren(element, [...fill(document.createElement("div"), {}, children).childNodes]);
}
