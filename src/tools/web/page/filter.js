/* The text in the filter field, which limits the lists of the dashboard. Problems are never filtered. */

const field = document.getElementById("filter");

export const isFiltering = () => field.value.trim() !== "";

/* Whether each word of the filter occurs in one of the texts, ignoring case. */
export function matches(...texts) {
    const all = texts.join(" ").toLowerCase();

    return field.value.toLowerCase().split(" ").every((word) => all.includes(word));
}

export function openFilter(onChange) {
    field.addEventListener("input", onChange);
}

export function showFilter() {
    field.hidden = false;
}
