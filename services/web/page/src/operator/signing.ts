// The operator's key signs a challenge to sign in, and then each instruction. It is kept in memory only, because browsers write even
// sessionStorage to their profile on disk.

import { request, signIn } from '../api';

/** What the web node has prepared for a signature. */
export interface Unsigned {
  instruction: string;
  bytes: string;
  operator: string;
}

/** `lockstep operator` writes PKCS #8 version 2, which not every browser reads. Version 1 is this header and the same 32 bytes. */
const HEADER = '302e020100300506032b657004220420';
const KEY_FILE = /^30[0-9a-f]{2}020101300506032b657004220420([0-9a-f]{64})[0-9a-f]+$/i;

let key: CryptoKey | undefined;

async function sign(bytes: string): Promise<string> {
  const signature = await crypto.subtle.sign('Ed25519', key!, Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)));
  return btoa(String.fromCharCode(...new Uint8Array(signature)));
}

export function signOut() {
  key = undefined;
  signIn(undefined);
}

/** Signs in with the last line of a key file, or with a name where the cluster lists no operators. */
export async function signInWith(typed: string) {
  signOut();
  const { challenge } = await request<{ challenge: string | null }>('GET', '/admin/v1/signIn');
  const secret = KEY_FILE.exec(typed)?.[1];
  if (!challenge && !secret) return signIn(typed);
  if (!challenge) throw new Error('This cluster lists no operators: sign in with your name.');
  if (!secret) throw new Error('Paste the last line of the key file of an operator.');
  const bytes = Uint8Array.from((HEADER + secret).match(/../g)!, (digits) => parseInt(digits, 16));
  try {
    key = await crypto.subtle.importKey('pkcs8', bytes, 'Ed25519', false, ['sign']);
  } catch {
    throw new Error('This browser cannot sign with Ed25519 here: use a current one, over HTTPS or at localhost.');
  }
  signIn(`${challenge}.${await sign(`lockstep sign-in\0${challenge}`)}`);
}

/** Signs an instruction, and sends it. */
export async function send<T>({ instruction, bytes, operator }: Unsigned): Promise<T> {
  return request<T>('POST', '/admin/v1/instructions', { instruction, signature: { operator, value: await sign(atob(bytes)) } });
}
