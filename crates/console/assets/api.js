// Requests to the console's process. The token lives in this tab's sessionStorage, and is sent as a header.

const TOKEN = "stanchion-token";
/** How long a new tab waits for another one to share the token, in milliseconds. */
const SHARING_TIME = 400;
/** Reaches only the tabs of this origin, which includes the port. */
const tabs = new BroadcastChannel(TOKEN);

export class ApiError extends Error {
  /** @param {Failure} failure The code is 0 if the console did not respond. */
  constructor({ code, message }) {
    super(message);
    this.code = code;
  }
}

/**
 * @param {unknown} error
 * @returns {Failure}
 */
export const failureOf = (error) =>
  error instanceof ApiError ? error : { code: 0, message: "The console's process does not respond." };

/**
 * @param {string} route
 * @param {object} parameters
 * @param {AbortSignal} [signal]
 */
export async function post(route, parameters, signal) {
  const headers = { "Content-Type": "application/json", "X-Stanchion-Token": sessionStorage.getItem(TOKEN) ?? "" };
  const response = await fetch(`/api/${route}`, {
    method: "POST",
    headers,
    body: JSON.stringify(parameters),
    credentials: "omit",
    signal,
  });
  if (!response.ok) throw new ApiError(await response.json());
  return response;
}

/**
 * @template T
 * @param {string} route
 * @param {object} parameters
 * @returns {Promise<T>}
 */
export const call = async (route, parameters = {}) => (await post(route, parameters)).json();

/**
 * Redeems the secret in the URL, or else obtains the token from another tab.
 * @returns {Promise<Session>}
 */
export async function signIn() {
  const secret = new URLSearchParams(location.hash.slice(1)).get("secret");
  if (secret) {
    history.replaceState(null, "", "#/");
    try {
      sessionStorage.setItem(TOKEN, /** @type {{token: string}} */ (await call("sign-in", { secret })).token);
    } catch (error) {
      if (!(await hasToken())) throw error;
    }
  }
  await hasToken();
  return call("session");
}

/** @returns {Promise<boolean>} */
async function hasToken() {
  if (!sessionStorage.getItem(TOKEN)) {
    tabs.postMessage(null);
    await new Promise((resolve) => {
      tabs.addEventListener("message", ({ data }) => data && resolve(undefined));
      setTimeout(resolve, SHARING_TIME);
    });
  }
  return Boolean(sessionStorage.getItem(TOKEN));
}

tabs.addEventListener("message", ({ data }) => {
  const token = sessionStorage.getItem(TOKEN);
  if (token && data === null) tabs.postMessage(token);
  else if (!token && typeof data === "string") sessionStorage.setItem(TOKEN, data);
});
