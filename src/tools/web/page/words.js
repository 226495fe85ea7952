/* Times and numbers as people read them. */

const UNITS = [["d", 86400], ["h", 3600], ["min", 60], ["s", 1]];

/* "3 d 4 h", "12 s"; "" for what nobody knows. */
export function age(us) {
    if (!(us >= 0))
        return "";
    const seconds = Math.floor(us / 1e6);
    const first = UNITS.findIndex(([, size]) => seconds >= size);
    if (first === -1)
        return "now";
    const [unit, size] = UNITS[first];
    const next = UNITS[first + 1];
    const rest = next && first < 2 ? Math.floor(seconds % size / next[1]) : 0;
    return `${Math.floor(seconds / size)} ${unit}` + (rest ? ` ${rest} ${next[0]}` : "");
}

const two = (n) => String(n).padStart(2, "0");

/* The time of the day; with the date if that is another one. */
export function clock(us) {
    const t = new Date(us / 1000);
    const time = [t.getHours(), t.getMinutes(), t.getSeconds()].map(two).join(":");
    return t.toDateString() === new Date().toDateString()
        ? time : `${t.getFullYear()}-${two(t.getMonth() + 1)}-${two(t.getDate())} ${time}`;
}

/* Of bytes or transactions. */
export function amount(n, unit) {
    if (unit !== "bytes")
        return `${n} ${unit}`;
    const power = n < 1024 ? 0 : Math.min(4, Math.floor(Math.log2(n) / 10));
    return `${power ? (n / 1024 ** power).toFixed(1) : n} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

export const many = (n, one, more = one + "s") => `${n} ${n === 1 ? one : more}`;

/* The value of "quiet" for a monitored service, in words. */
export const suppression = (quiet) => quiet === "behind a failure" ? "caused by another failure" : quiet;

/* The value of "role" for a copy of the data, in words. */
export const role = (name) => ({ leads: "primary", follows: "replica", none: "no data" })[name] ?? name;

/* "alpha", "alpha and beta", "alpha, beta and gamma" */
export function list(names) {
    return names.length < 2 ? names.join("") : `${names.slice(0, -1).join(", ")} and ${names[names.length - 1]}`;
}
