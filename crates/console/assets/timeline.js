// The timeline of a trace: unresolved work, findings, lanes, the list of writes and the fields of one write.

import { h } from "./dom.js";
import { currentRoute, hrefOf, hrefWith, setQuery } from "./route.js";
import { lanesView } from "./timeline-lanes.js";
import {
  clientName,
  dependents,
  memoized,
  objectNames,
  selectWrites,
  timeOfDay,
  traceObjectName,
} from "./timeline-model.js";
import {
  badge,
  choiceField,
  counted,
  facts,
  notice,
  placeholder,
  readable,
  searchField,
  section,
  table,
} from "./widgets.js";

/** @import {Child} from "./dom.js" */
/**
 * Returns the details of the writes that are loaded, and redraws when the others are.
 * @typedef {(writes: number[]) => (TraceWrite | undefined)[]} DetailsOf
 */

const WRITES_PER_PAGE = 100;
const MAX_SUGGESTIONS = 200;
const MAX_FINDING_OBJECTS = 3;
const MAX_UNRESOLVED = 200;

/** @type {Record<string, [import("./widgets.js").Tone, string]>} */
const OUTCOMES = {
  created: ["good", "Created"],
  updated: ["busy", "Updated"],
  deleted: ["idle", "Deleted"],
  unchanged: ["warn", "No-op"],
  rejected: ["bad", "Rejected"],
};

/**
 * The write that was last scrolled into view.
 * @type {number | undefined}
 */
let revealed;

/**
 * @param {TimelineData} data
 * @param {DetailsOf} detailsOf
 * @returns {Child}
 */
export function timelineScreen(data, detailsOf) {
  const { query } = currentRoute();
  const selection = selectWrites(data, query);
  const position = query.write ? selection.writes.indexOf(Number(query.write)) : -1;
  const selected = selection.writes[position];
  const legend = h(
    "span.legend.muted",
    null,
    h("span.busy", null, "❙"),
    " change ",
    h("span.warn", null, "○"),
    " no-op ",
    h("span.bad", null, "✕"),
    " rejected",
  );
  const dropped = data.report?.dropped ?? 0;
  return [
    h(
      "div.title",
      null,
      h("h1", null, "Timeline"),
      h(
        "span.muted",
        null,
        `${selection.writes.length.toLocaleString("en")} of ${counted(data.marks.length, "write")}`,
      ),
      timelineFilters(data),
    ),
    dropped > 0 &&
      notice("warn", `The trace lacks ${counted(dropped, "request")}, because of its size limit or a write error.`),
    data.report && unresolvedSection(data.report),
    data.report && findingsSection(data.report),
    selection.writes.length === 0
      ? h(
          "div.card",
          null,
          placeholder(data.marks.length ? "No write matches the filter" : "The trace has no writes yet"),
        )
      : [
          section(
            "Clients",
            h("span.tools", null, h("span.muted", null, counted(selection.lanes.length, "client")), legend),
            lanesView(data, selection, selected),
          ),
          h(
            "div.split.writes",
            { key: "writes" },
            writesSection(data, selection.writes, position, detailsOf),
            writeSection(data, selected, detailsOf),
          ),
        ],
  ];
}

const filterChoices = memoized((/** @type {Mark[]} */ marks, /** @type {TraceObject[]} */ objects) => ({
  namespaces: [...new Set(objects.map(({ namespace }) => namespace))].filter(Boolean).sort().slice(0, MAX_SUGGESTIONS),
  owners: [...dependents(marks).keys()].slice(0, MAX_SUGGESTIONS).map((owner) => objectNames(objects)[owner]),
}));

/** @param {TimelineData} data */
function timelineFilters({ marks, objects, lanes }) {
  const { namespaces, owners } = filterChoices(marks, objects);
  const asOptions = (/** @type {string[]} */ values) =>
    values.map((value) => /** @type {[string, string]} */ ([value, value]));
  const { path, query } = currentRoute();
  return h(
    "div.tools.wide",
    null,
    query.from && h("a", { key: "zoom", href: hrefWith({ from: undefined, to: undefined }) }, "Zoom out"),
    Object.keys(query).some((name) => name !== "write") &&
      h("a", { key: "clear", href: hrefOf(path, { write: query.write }) }, "Clear"),
    searchField("object", "Object"),
    searchField("owner", "Owner", { list: "owners" }),
    h(
      "datalist",
      { id: "owners" },
      owners.map((value) => h("option", { value })),
    ),
    choiceField("namespace", "Namespace", [["", "All namespaces"], ...asOptions(namespaces)]),
    choiceField("client", "Client", [
      ["", "All clients"],
      ["external", "Not built in"],
      ...asOptions(lanes.slice(0, MAX_SUGGESTIONS).map(clientName)),
    ]),
    choiceField("show", "Outcome", [
      ["", "All writes"],
      ["changes", "Changes"],
      ["no-ops", "No-ops"],
      ["rejected", "Rejected"],
    ]),
  );
}

/** @param {(TraceObject & {count?: number})[]} objects */
function traceObjectLinks(objects) {
  const links = objects.slice(0, MAX_FINDING_OBJECTS).map((object) => {
    const name = traceObjectName(object);
    return h(
      "div",
      null,
      h("a", { href: hrefOf(["timeline"], { object: name.replace(/\/?\*$/, "") }) }, name),
      object.count !== undefined && h("span.muted", null, ` ×${object.count.toLocaleString("en")}`),
    );
  });
  const others = objects.length - links.length;
  return [links, others > 0 && h("div.muted", null, `and ${counted(others, "other object")}`)];
}

/** @param {TraceReport} report */
function unresolvedSection({ unresolved }) {
  const rows = unresolved.slice(0, MAX_UNRESOLVED).map(({ kind, subject, client, objects, details, advice }) =>
    h(
      "tr",
      null,
      h("td.short", null, badge("warn", kind)),
      h("td", null, traceObjectLinks(objects), h("code", null, subject)),
      h("td", null, client && clientName(client)),
      h(
        "td",
        null,
        details.map((detail) => h("div", null, detail)),
        h("div.muted", null, advice),
      ),
    ),
  );
  return (
    rows.length > 0 &&
    section(
      "Unresolved",
      h("span.muted", null, counted(unresolved.length, "item")),
      h("div.findings", null, table(["Kind", "Objects", "Client", "Cause"], rows)),
    )
  );
}

/** @param {TraceReport} report */
function findingsSection({ findings, busyObjects }) {
  const rows = findings.map(({ kind, clients, fields, objects, advice }) =>
    h(
      "tr",
      null,
      h("td.short", null, badge("bad", kind)),
      h("td", null, traceObjectLinks(objects), h("code", null, fields.join(", "))),
      h(
        "td",
        null,
        clients.map((client) =>
          h(
            "div",
            null,
            clientName(client),
            client.fieldManager && h("span.muted", null, ` as ${client.fieldManager}`),
          ),
        ),
      ),
      h("td.muted", null, advice),
    ),
  );
  const notes = busyObjects
    .slice(0, MAX_FINDING_OBJECTS)
    .map((busy) =>
      h(
        "tr",
        null,
        h("td.short", null, badge("idle", "note")),
        h("td", null, traceObjectLinks([{ ...busy, count: busy.writes }])),
        h("td", null, clientName(busy.client)),
        h("td.muted", null, `Written for ${busy.seconds.toFixed(1)} s without a pause.`),
      ),
    );
  const total = findings.length ? h("span.muted", null, counted(findings.length, "finding")) : badge("good", "None");
  return section(
    "Findings",
    total,
    rows.length + notes.length > 0 &&
      h("div.findings", null, table(["Kind", "Objects", "Clients", "Advice"], [rows, notes])),
  );
}

/**
 * @param {TimelineData} data
 * @param {number[]} writes
 * @param {number} position
 * @param {DetailsOf} detailsOf
 */
function writesSection({ marks, objects, lanes }, writes, position, detailsOf) {
  const first = Math.floor(Math.max(position, 0) / WRITES_PER_PAGE) * WRITES_PER_PAGE;
  const page = writes.slice(first, first + WRITES_PER_PAGE);
  const details = detailsOf(page);
  const rows = page.map((write, row) => {
    const [time, lane, object, outcome] = marks[write];
    const isSelected = first + row === position;
    const summary =
      outcome === "rejected"
        ? details[row]?.message
        : outcome === "updated" && details[row]?.changes.map(({ path }) => path).join(", ");
    const { pruned = [], ignored = [] } = details[row]?.remarks ?? {};
    const discarded = [...pruned, ...ignored.map(({ path }) => path)].join(", ");
    return h(
      "tr.linked",
      {
        key: write,
        class: isSelected && "selected",
        ref: isSelected ? (element) => reveal(element, write) : undefined,
      },
      h(
        "td.short",
        null,
        h(
          "a.row",
          { href: hrefWith({ write }), "aria-current": isSelected && "true", onfocus: () => setQuery({ write }) },
          timeOfDay(time),
        ),
      ),
      h("td.short", null, badge(...OUTCOMES[outcome])),
      h(
        "td.main",
        null,
        h(
          "div.clip",
          null,
          objectNames(objects)[object],
          " ",
          discarded && h("span.warn", null, `discarded ${discarded} `),
          h("span.muted", null, summary),
        ),
      ),
      h("td.short.muted", null, h("div.clip.narrow", null, clientName(lanes[lane]))),
    );
  });
  const turn = (/** @type {string} */ label, /** @type {number} */ to) =>
    h(
      "button",
      {
        key: label,
        type: "button",
        disabled: writes[to] === undefined,
        onclick: () => setQuery({ write: writes[to] }),
      },
      label,
    );
  const pager = h(
    "span.tools",
    null,
    h("span.muted", null, `${(first + 1).toLocaleString("en")}–${(first + page.length).toLocaleString("en")}`),
    turn("Earlier", first - 1),
    turn("Later", first + WRITES_PER_PAGE),
    turn("Last", writes.length - 1),
  );
  return section("Writes", pager, table(["Time", "Outcome", "Object", "Client"], rows));
}

/**
 * Scrolls the list, but not the page, to a newly selected row.
 * @param {HTMLElement} row
 * @param {number} write
 */
function reveal(row, write) {
  const list = row.closest(".scroll");
  if (!list || revealed === write) return;
  revealed = write;
  const [top, height] = [row.offsetTop - list.scrollTop, row.offsetHeight];
  if (top < height || top > list.clientHeight - height) list.scrollTop = row.offsetTop - list.clientHeight / 2;
}

/**
 * @param {TimelineData} data
 * @param {number | undefined} write
 * @param {DetailsOf} detailsOf
 */
function writeSection({ marks, objects, lanes }, write, detailsOf) {
  if (write === undefined) return section("Write", null, placeholder("Select a write to see its fields"));
  const [time, lane, object, outcome, owner] = marks[write];
  const [details] = detailsOf([write]);
  const filterLink = (/** @type {string} */ filter, /** @type {number} */ index) =>
    h(
      "a",
      { href: hrefOf(["timeline"], { [filter]: objectNames(objects)[index], write }) },
      objectNames(objects)[index],
    );
  return section(
    "Write",
    badge(...OUTCOMES[outcome]),
    h(
      "div.scroll",
      null,
      facts({
        Object: filterLink("object", object),
        Owner: owner !== null && filterLink("owner", owner),
        Client: clientName(lanes[lane]),
        "Field manager": details?.fieldManager,
        "Impersonated by": details?.impersonator,
        Request:
          details &&
          [details.verb, details.subresource, "→", details.code, "at", timeOfDay(time)].filter(Boolean).join(" "),
        "Injected fault": details?.fault,
      }),
      details?.message && notice("bad", details.message),
      details && fieldChanges(details),
      details && writeRemarks(details),
    ),
  );
}

/** @param {TraceWrite} write */
function writeRemarks({ remarks: { pruned, ignored, warnings = [], truncated } = {} }) {
  return [
    pruned && notice("warn", `Pruned, because the schema lacks them: ${pruned.join(", ")}`),
    ignored && [notice("warn", "The server ignored these changes:"), fieldChanges({ changes: ignored, omitted: 0 })],
    warnings.map((warning) => notice("warn", `Warning: ${warning}`)),
    truncated && h("p.padded.muted", null, "The trace omits further discarded fields or warnings."),
  ];
}

/** @param {Pick<TraceWrite, "changes" | "omitted">} write */
function fieldChanges({ changes, omitted }) {
  const line = (/** @type {string} */ op, /** @type {string} */ sign, /** @type {string | undefined} */ text) =>
    text !== undefined && h("tr", null, h("td.sign", { class: op }, sign), h("td.code", { class: op }, readable(text)));
  const fields = changes.map((change) =>
    h(
      "tbody",
      null,
      h("tr", null, h("th.code", { colspan: 2, scope: "rowgroup" }, change.path)),
      line("remove", "−", change.old),
      line("add", "+", change.new),
    ),
  );
  return [
    h("table.diff", null, h("colgroup", null, h("col.sign"), h("col")), fields),
    omitted > 0 && h("p.padded.muted", null, `The trace omits ${counted(omitted, "further change")}.`),
  ];
}
