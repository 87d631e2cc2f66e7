// Which instructions the page offers to the operator who is signed in. The supervisors decide on each one, whatever the page offers.

type Permission = 'market' | 'money' | 'members' | 'nodes';

/** By path: what every such instruction needs. Some also need `money` for what they contain, such as fees or a key that trades. */
const NEEDED = {
  instruments: ['market'],
  'instruments/change': ['market'],
  'instruments/phase': ['market'],
  'instruments/reference': ['market'],
  'orders/cancel': ['market'],
  contracts: ['market'],
  'contracts/events': ['market'],
  'contracts/halt': ['market'],
  'contracts/resume': ['market'],
  'contracts/clarify': ['market'],
  'contracts/end': ['market'],
  'contracts/settle': ['money'],
  'contracts/stop': ['money'],
  'trades/bust': ['market', 'money'],
  'trades/correct': ['market', 'money'],
  assets: ['money'],
  movements: ['money'],
  participants: ['members'],
  'participants/verification': ['members'],
  'participants/trading': ['market'],
  'participants/feeTier': ['money'],
  'customers/terms': ['members'],
  accounts: ['members', 'money'],
  'accounts/status': ['money'],
  'accounts/limits': ['money'],
  'accounts/permission': ['members'],
  sessions: ['members'],
  keys: ['members'],
  'keys/revoke': ['members'],
  trust: ['members', 'money'],
  limits: ['nodes'],
} satisfies Record<string, Permission[]>;

export type Path = keyof typeof NEEDED;

let granted: string[] = [];

export function setPermissions(permissions: string[]) {
  granted = permissions;
}

export const may = (path: Path) => NEEDED[path].every((permission) => granted.includes(permission)) || (path === 'participants' && granted.includes('signup'));

/** An operator who may only sign customers up must not see the data of others. */
export const isStaff = () => granted.some((permission) => permission !== 'signup');
