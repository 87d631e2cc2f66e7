// The operator's key signs a challenge to sign in, and then each instruction. It is kept in memory only, because browsers write even
// sessionStorage to their profile on disk.

import { connect, request, signIn } from '../api';

/** What the web node has prepared for a signature. */
export interface Unsigned {
  instruction: string;
  bytes: string;
  operator: string;
}

/** `lockstep operator` writes PKCS #8 version 2, which not every browser reads. Version 1 is this header and the same 32 bytes. */
const HEADER = '302e020100300506032b657004220420';
const KEY_FILE = /^30[0-9a-f]{2}020101300506032b657004220420([0-9a-f]{64})[0-9a-f]+$/i;

/** The signer's `name` is a hash of the key, which tells the operators of one tab apart. */
let signer: { key: CryptoKey; name: string; token?: string } | undefined;
let renewal: Promise<void> | undefined;

/** False in a cluster that lists no operators. */
export const isSigning = () => signer !== undefined;

async function sign(key: CryptoKey, bytes: string): Promise<string> {
  const signature = await crypto.subtle.sign('Ed25519', key, Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)));
  return btoa(String.fromCharCode(...new Uint8Array(signature)));
}

const newChallenge = async () => (await request<{ challenge: string | null }>('GET', '/admin/v1/signIn?session=true')).challenge;

async function startSession(challenge: string | null) {
  const own = signer;
  if (!own || !challenge) return;
  const token = `${challenge}.${await sign(own.key, `lockstep sign-in\0${challenge}`)}`;
  // The operator may have signed out meanwhile.
  if (own === signer) signIn((own.token = token), own.name);
}

/** Concurrent calls share one new session. */
export const renewSession = () => (renewal ??= newChallenge().then(startSession).finally(() => (renewal = undefined)));

/** Drops the key at once, and then ends the session at the web node. Throws if the node cannot be told. */
export async function signOut() {
  const token = signer?.token;
  signer = undefined;
  signIn(undefined);
  if (token) await connect(token).call({ name: 'signOut', method: 'DELETE', path: '/admin/v1/signIn' });
}

/** Signs in with the last line of a key file, or with a name where the cluster lists no operators. */
export async function signInWith(typed: string) {
  signer = undefined;
  const challenge = await newChallenge();
  const secret = KEY_FILE.exec(typed)?.[1];
  if (!challenge && !secret) return signIn(typed);
  if (!challenge) throw new Error('This cluster lists no operators: sign in with your name.');
  if (!secret) throw new Error('Paste the last line of the key file of an operator.');
  const bytes = Uint8Array.from((HEADER + secret).match(/../g)!, (digits) => parseInt(digits, 16));
  try {
    const name = new Uint8Array(await crypto.subtle.digest('SHA-256', bytes)).join();
    signer = { key: await crypto.subtle.importKey('pkcs8', bytes, 'Ed25519', false, ['sign']), name };
  } catch {
    throw new Error('This browser cannot sign with Ed25519 here: use a current one, over HTTPS or at localhost.');
  }
  await startSession(challenge);
}

/** Signs an instruction, and sends it. */
export async function send<T>({ instruction, bytes, operator }: Unsigned): Promise<T> {
  if (!signer) throw new Error('You have signed out.');
  return request<T>('POST', '/admin/v1/instructions', { instruction, signature: { operator, value: await sign(signer.key, atob(bytes)) } });
}
