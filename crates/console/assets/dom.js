// Draws a tree of views into the document. Strings only ever become text nodes and attribute values.

/** @typedef {{tag: string, props: Props, children: (View | string)[]}} View */
/** @typedef {View | string | number | false | null | undefined | Children} Child */
/** @typedef {{[index: number]: Child, length: number, flat: unknown}} Children */
/**
 * Attributes and `on...` handlers. `key` identifies a view among its siblings, and `ref` receives the element after each draw.
 * @typedef {Record<string, unknown> & {key?: string | number, ref?: (element: HTMLElement) => void}} Props
 */

/**
 * The view that each element shows.
 * @type {WeakMap<Node, View>}
 */
const drawn = new WeakMap();
/** @type {(() => void) | undefined} */
let drawPage;
let isScheduled = false;

/**
 * Creates a view.
 * @param {string} selector A tag with optional classes, such as `p.note`.
 * @param {Props | null} [props]
 * @param {Child[]} children
 * @returns {View}
 */
export function h(selector, props, ...children) {
  const [tag, ...classes] = selector.split(".");
  const names = [...classes, props?.class].filter(Boolean).join(" ");
  return { tag, props: { ...props, class: names || undefined }, children: flatten(children) };
}

/**
 * @param {Child[]} children
 * @returns {(View | string)[]}
 */
function flatten(children) {
  const all = /** @type {unknown[]} */ (children).flat(Infinity).filter((child) => child || child === 0);
  return all.map((child) => (typeof child === "object" ? /** @type {View} */ (child) : escaped(String(child))));
}

/**
 * Makes control characters visible, including those that reorder or hide text. Newlines and tabs stay, and so do the
 * joiners within emoji and scripts that need them.
 * @param {string} text
 */
export const escaped = (text) =>
  text.replace(
    /(?![\n\t]|(?<=\P{ASCII})\p{Join_Control})[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu,
    (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`,
  );

/**
 * Shows a page in an element, now and after each `redraw`.
 * @param {HTMLElement} root
 * @param {() => Child} page
 */
export function mount(root, page) {
  drawPage = () => {
    /** @type {(() => void)[]} */
    const refs = [];
    const focused = document.activeElement;
    patchChildren(root, flatten([page()]), refs);
    // Moving a row removes its focus.
    if (focused instanceof HTMLElement && document.activeElement === document.body)
      focused.focus({ preventScroll: true });
    for (const ref of refs) ref();
  };
  drawPage();
}

/** Draws the page before the next frame. Elements are reused, so focus, selection and scrolling survive. */
export function redraw() {
  if (isScheduled) return;
  isScheduled = true;
  requestAnimationFrame(() => {
    isScheduled = false;
    drawNow();
  });
}

/** Draws the page without waiting for a frame. */
export const drawNow = () => drawPage?.();

/** @param {View | string} view */
const identityOf = (view) => (typeof view === "string" ? "" : `${view.tag} ${view.props.key ?? ""}`);

/**
 * @param {HTMLElement} parent
 * @param {(View | string)[]} views
 * @param {(() => void)[]} refs
 */
function patchChildren(parent, views, refs) {
  /** @type {Map<string, ChildNode[]>} */
  const unused = new Map();
  for (const node of [...parent.childNodes].reverse()) {
    const identity = node instanceof Text ? "" : identityOf(drawn.get(node) ?? h("unknown"));
    unused
      .set(identity, unused.get(identity) ?? [])
      .get(identity)
      ?.push(node);
  }
  const nodes = views.map((view) => patchNode(unused.get(identityOf(view))?.pop(), view, refs));
  for (const node of [...unused.values()].flat()) node.remove();
  let next = parent.firstChild;
  for (const node of nodes) {
    if (node === next) next = next.nextSibling;
    else parent.insertBefore(node, next);
  }
}

/**
 * @param {ChildNode | undefined} node
 * @param {View | string} view
 * @param {(() => void)[]} refs
 * @returns {ChildNode}
 */
function patchNode(node, view, refs) {
  if (typeof view === "string") {
    if (node && node.nodeValue !== view) node.nodeValue = view;
    return node ?? document.createTextNode(view);
  }
  const element = node instanceof HTMLElement ? node : document.createElement(view.tag);
  const previous = drawn.get(element)?.props ?? {};
  // The value of a select element needs its options.
  patchChildren(element, view.children, refs);
  for (const name of Object.keys({ ...previous, ...view.props })) {
    if (previous[name] !== view.props[name] || name === "checked") setProp(element, name, view.props[name]);
  }
  drawn.set(element, view);
  const { ref } = view.props;
  if (ref) refs.push(() => ref(element));
  return element;
}

/**
 * @param {HTMLElement} element
 * @param {string} name
 * @param {unknown} value
 */
function setProp(element, name, value) {
  if (name === "key" || name === "ref") return;
  if (name.startsWith("on") || name === "checked") Reflect.set(element, name, value ?? null);
  else if (name === "value") Reflect.set(element, name, value ?? "");
  // The content security policy forbids the attribute, but not the object.
  else if (name === "style") Object.assign(element.style, value);
  else if (value === undefined || value === false) element.removeAttribute(name);
  else element.setAttribute(name, value === true ? "" : escaped(String(value)));
}

/**
 * Returns the text of the field that fired an event.
 * @param {Event} event
 */
export const valueOf = (event) => /** @type {HTMLInputElement} */ (event.target).value;
