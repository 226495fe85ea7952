/* Searches the index that mkdocs writes. Unlike the script of mkdocs, this one needs no web server, accepts names such as --wait, and
 * lists the guides before the internals. Sections are ranked by BM25. */
"use strict";

const RESULTS_MAX = 25;

/* Returns a pattern for the start of a word, without a common English suffix. */
function wordPattern(word) {
    const stem = word.replace(/(?<=[a-z]{4})(able|ing|ed|es|s|e)$/, "");
    return new RegExp("(?<![a-z0-9])" + stem.replace(/[^a-z0-9]/g, "\\$&"), "gi");
}

function rank(sections, patterns) {
    for (const pattern of patterns) {
        const counts = sections.map(s => (`${s.title} ${s.text}`.match(pattern) || []).length);
        const rarity = Math.log(1 + sections.length / (1 + counts.filter(Boolean).length));
        sections.forEach((s, i) => {
            s.score += rarity * (counts[i] / (counts[i] + 0.7 + s.text.length / 2000) + (s.title.search(pattern) >= 0 ? 0.6 : 0));
        });
    }
    for (const section of sections)
        section.score *= /^(internals|source|examples)\//.test(section.location) ? 0.6 : section.location.startsWith("man/") ? 0.9 : 1;
    return sections.filter(s => s.score > 0).sort((a, b) => b.score - a.score).slice(0, RESULTS_MAX);
}

function showResults(query) {
    const pages = new Map(searchIndex.filter(d => !d.location.includes("#")).map(d => [d.location, d.title]));
    const sections = searchIndex.filter(d => d.location.includes("#")).map(d => ({...d, score: 0}));
    const patterns = (query.toLowerCase().match(/[\w-]+(\.[\w-]+)*/g) || []).map(wordPattern);
    const results = document.getElementById("results");

    results.replaceChildren();
    for (const section of rank(sections, patterns)) {
        const page = pages.get(section.location.split("#")[0]);
        const first = Math.min(...patterns.map(p => section.text.search(p)).filter(at => at >= 0), section.text.length);
        const start = first < 100 || first === section.text.length ? 0 : section.text.lastIndexOf(" ", first - 60) + 1;
        const link = Object.assign(document.createElement("a"), {
            href: section.location, textContent: page === section.title ? page : `${page}: ${section.title}`});
        results.appendChild(document.createElement("p")).append(link, document.createElement("br"), section.text.substr(start, 240));
    }
    if (!results.firstChild)
        results.textContent = "Nothing was found.";
}

const query = new URLSearchParams(location.search).get("q") || "";
document.querySelector("nav input").value = query;
showResults(query);
