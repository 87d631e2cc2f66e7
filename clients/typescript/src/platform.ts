// Ids and timers that work alike in Node.js and in browsers.

/** A browser resends a request by itself when a reused connection breaks, so the client does not see every attempt there. */
export const resendsUnseen = () => 'location' in globalThis && 'navigator' in globalThis;

/** A random UUID. Browsers offer `crypto.randomUUID` only to pages that are served over TLS. */
export function newId(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  // These bits state the version and the variant of RFC 9562.
  bytes[6] = 0x40 | (bytes[6]! >> 4);
  bytes[8] = 0x80 | (bytes[8]! >> 2);
  return Array.from(bytes, (byte, at) => ([4, 6, 8, 10].includes(at) ? '-' : '') + byte.toString(16).padStart(2, '0')).join('');
}

/** Milliseconds, spread so that clients do not return all at once. */
export const backoff = (failures: number) => Math.min(10 * 2 ** failures, 1_000) * (0.5 + Math.random() / 2);

/** Calls `listener` when the signal is aborted, or now if it already is. Returns the function that removes the listener. */
export function onAbort(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (signal?.aborted) listener();
  else signal?.addEventListener('abort', listener);
  return () => signal?.removeEventListener('abort', listener);
}

/** Waits until the promise is settled or the signal is aborted, and never throws. */
export async function settled(promise: Promise<unknown>, signal?: AbortSignal): Promise<void> {
  let unlisten = () => {};
  await Promise.race([promise.catch(() => {}), new Promise<void>((resolve) => (unlisten = onAbort(signal, resolve)))]);
  unlisten();
}

/** Waits for the given time, or until the signal is aborted. */
export async function sleep(milliseconds: number, signal?: AbortSignal): Promise<void> {
  let timer;
  await settled(new Promise((resolve) => (timer = setTimeout(resolve, milliseconds))), signal);
  clearTimeout(timer);
}
