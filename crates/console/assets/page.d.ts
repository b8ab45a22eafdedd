// The types that only the page has. Those of the responses are in types.d.ts.

type Target = Pick<ObjectKey, "namespace" | "name">;
type Diff = Hunk[];
/** The time, lane, object, outcome and owner of a write. */
type Mark = TimelineAdditions["marks"][number];
type TimelineData = TimelineAdditions & { report?: TraceReport | null };
