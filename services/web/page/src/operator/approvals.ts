// The instructions that wait for a second operator.

import { errorText, sentence } from '../api';
import { make } from '../dom';
import { ask, type Form } from '../form';
import { dateTime, withLocalTimes } from '../format';
import { actions, button, note, panel, table } from '../parts';
import { admin, announce, give, outcomeText, submissionOf } from './admin';
import { describeEffects, type Effects } from './effects';

interface Approval {
  id: string;
  operator: string;
  reason: string;
  summary: string;
  /** The symbols of the contracts that it would settle. */
  settles: string[];
  /** Whether the operator who is signed in may approve or discard it. */
  permitted: boolean;
  expireTime: number;
}

export const loadApprovals = async () => (await admin<{ approvals: Approval[] }>('GET', 'approvals')).approvals;

const about = ({ summary, operator, reason }: Approval) => [make('p', {}, sentence(withLocalTimes(summary))), note(`Given by ${operator}: ${reason}`)];

/** The dialog opens only with the instruction's effects, so that nobody approves without having been shown them. */
async function askToApprove(approval: Approval) {
  const path = `approvals/${approval.id}`;
  const send: Form['send'] = async (_, sending) => announce(outcomeText(await give('POST', path, undefined, sending), sending.isRepeated));
  try {
    const effects = await admin<Effects>('GET', `${path}/effects`);
    // A second click may have come while they were loaded.
    if (!document.querySelector('dialog[open]')) ask({ title: 'Approve', content: [...about(approval), ...describeEffects(effects)], once: submissionOf(path), send });
  } catch (error) {
    announce(errorText(error));
  }
}

function askToDiscard(approval: Approval) {
  const path = `approvals/${approval.id}`;
  const send: Form['send'] = async (_, sending) => {
    await give('DELETE', path, undefined, sending);
    announce(`Discarded: ${withLocalTimes(approval.summary)}.`);
  };
  ask({ title: 'Discard', content: about(approval), once: submissionOf(`discard ${path}`), send, isDangerous: true });
}

/** `own` is the operator who is signed in, and who cannot approve its own instructions. */
export async function approvals(own: string, needsTwo: string[]) {
  const rows = (await loadApprovals()).map((approval) => {
    const { operator, reason, summary, expireTime } = approval;
    const approve = operator === own ? undefined : button('Approve', () => void askToApprove(approval), summary);
    const discard = button('Discard', () => askToDiscard(approval), summary);
    return [withLocalTimes(summary), operator, reason, dateTime(expireTime), approval.permitted ? actions(approve, discard) : ''];
  });
  const rule = needsTwo.length > 0 ? `A second operator is needed for: ${needsTwo.join(', ')}.` : 'This cluster needs no second operator for anything.';
  return [panel('Approvals', [], table(['What', 'Operator', 'Reason', 'Expires', ''], rows, 'Nothing waits.'), note(rule))];
}
